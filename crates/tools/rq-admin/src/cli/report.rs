//! The arguments of `report`.

use std::path::PathBuf;

use clap::{Args, ValueHint};
use jiff::{Timestamp, ZonedDateTime};

use super::history::{end_time, local_time, time};

/// The arguments of `report`.
#[derive(Args, Clone, Debug)]
pub struct Report {
    /// Start of the period, like 22:00, 12h for twelve hours ago, or 2026-11-20T10:00Z. Without a zone, local time [default: 24 hours before its end]
    #[arg(long, value_name = "TIME", value_parser = past_time)]
    pub since: Option<PastTime>,
    /// End of the period [default: now]
    #[arg(long, value_name = "TIME", value_parser = past_end_time)]
    pub until: Option<PastTime>,
    /// Report on the 15 minutes before and after this time
    #[arg(long, value_name = "TIME", value_parser = past_time, conflicts_with_all = ["since", "until"])]
    pub at: Option<PastTime>,
    /// Also read the data directory of a node that is down, or a file from diag bundle; may be repeated. No cluster is needed then
    #[arg(long = "dir", value_name = "PATH", value_hint = ValueHint::AnyPath)]
    pub directories: Vec<PathBuf>,
}

/// A time as `history` reads it, with its other meaning if it is a time of day that is still to come.
#[derive(Clone, Copy, Debug)]
pub struct PastTime {
    /// The time, on today's date if none was given.
    pub time: Timestamp,
    /// The same time of day yesterday, if `time` is in the future and no date was given.
    pub yesterday: Option<Timestamp>,
}

fn past_time(text: &str) -> Result<PastTime, &'static str> {
    Ok(PastTime { time: time(text)?, yesterday: yesterday(text, &ZonedDateTime::now()) })
}

fn past_end_time(text: &str) -> Result<PastTime, &'static str> {
    Ok(PastTime { time: end_time(text)?, ..past_time(text)? })
}

fn yesterday(text: &str, now: &ZonedDateTime) -> Option<Timestamp> {
    let today = local_time(text.trim(), now)?;
    let yesterday = local_time(text.trim(), &now.yesterday().ok()?)?;
    (today > now.timestamp() && yesterday < today).then_some(yesterday)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_time_of_day_that_is_still_to_come_means_yesterday() {
        let now = "2026-12-31T01:00+02:00[+02:00]".parse().unwrap();
        assert_eq!(yesterday("03:00", &now), "2026-12-30T01:00Z".parse().ok());
        for text in ["00:30", "2026-12-31 03:00", "2h", "now"] {
            assert_eq!(yesterday(text, &now), None, "{text}");
        }
    }
}
