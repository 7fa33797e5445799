//! Parses recovery targets (`--at`) and the three periods of an archive, in one syntax for all programs.

use std::{str::FromStr, time::Duration};

use jiff::{
    Span, Timestamp,
    civil::{DateTime, Time},
    tz::TimeZone,
};
use rq_text::duration::GoDuration;

/// Three durations in ascending order, like `5m,1h,1d`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Tiers(pub [Duration; 3]);

impl Tiers {
    /// The default intervals of level 2 files, level 3 files and snapshots.
    pub const LEVELS: &str = "5m,1h,1d";
    /// The default retention of level 0, of level 2, and of the higher levels.
    pub const KEEP: &str = "1d,7d,30d";
    /// A retention that keeps all files.
    pub const FOREVER: Self = Self([rq_text::duration::FOREVER; 3]);
}

impl FromStr for Tiers {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let times: Option<Vec<_>> = text.split(',').map(duration).collect();
        let times = times.filter(|times| times.is_sorted()).and_then(|times| times.try_into().ok());
        times.map(Self).ok_or("use three durations in ascending order, such as 30min,7d,6mo")
    }
}

/// A recovery target: selects a restore point.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum At {
    /// The newest point.
    #[default]
    Latest,
    /// The last point at this time or before.
    Time(Timestamp),
    /// The last point up to this entry in the log of the cluster that writes the archive now.
    Index(u64),
    /// The last point up to this txid.
    Txid(u64),
}

impl FromStr for At {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let text = text.trim();
        let at = (text == "latest")
            .then_some(Self::Latest)
            .or_else(|| text.parse().ok().map(Self::Index))
            .or_else(|| text.strip_prefix("tx")?.parse().ok().map(Self::Txid))
            .or_else(|| time(text, Timestamp::now(), TimeZone::system).map(Self::Time));
        if let (None, Some(advice)) = (&at, complete(text, Timestamp::now(), TimeZone::system)) {
            return Err(advice);
        }
        at.ok_or_else(|| match text.parse::<DateTime>() {
            Ok(_) if !text.contains(':') => format!("the time of day and the time zone are missing; use a time such as {text}T10:00Z"),
            Ok(_) if !text.contains(['+', '[']) => format!("the time zone is missing; use \"{text}Z\" for UTC, or an offset as in \"{text}+01:00\""),
            _ => "use a time such as 2026-11-20T10:00Z, \"2026-11-20 11:00:00 +01:00\" or \"10 minutes ago\"; an archive also accepts a Raft index such as 5012, a restore point such as tx5012, or latest".to_owned(),
        })
    }
}

/// The value to use instead of a bare duration or a bare time of day. Neither is accepted, because
/// the first may be the name of a hold, and the second has no zone.
fn complete(text: &str, now: Timestamp, local: impl Fn() -> TimeZone) -> Option<String> {
    if !text.contains(':') {
        let earlier = format!("{text} ago");
        time(&earlier, now, &local)?;
        return Some(format!("for the time that long ago, use \"{earlier}\""));
    }
    let of_day =
        ["%H:%M", "%H:%M:%S"].iter().find_map(|format| Time::strptime(format, text).ok())?;
    let mut latest = now.to_zoned_datetime(local()).with().time(of_day).build().ok()?;
    if latest.timestamp() > now {
        latest = latest.yesterday().ok()?;
    }
    let value = latest.strftime("%Y-%m-%dT%H:%M:%S%:z");
    Some(format!(
        "the date and the time zone are missing; for the last {text} in local time, use {value}"
    ))
}

/// Parses a time with a zone, a time before `now`, or a time as `rqd` logs it, which is in the `local` zone.
fn time(text: &str, now: Timestamp, local: impl Fn() -> TimeZone) -> Option<Timestamp> {
    if let Some(amount) = text.strip_suffix("ago") {
        let in_words =
            || now.to_zoned_datetime(TimeZone::UTC).checked_add(text.parse::<Span>().ok()?).ok();
        // The months of a recovery target are calendar months.
        return duration(amount)
            .filter(|_| !amount.contains("mo"))
            .map_or_else(|| Some(in_words()?.timestamp()), |it| now.checked_sub(it).ok());
    }
    if let Ok(logged) = DateTime::strptime("%Y/%m/%d %H:%M:%S", text) {
        // When clocks are set back, a local time occurs twice. The earlier one precedes the mistake either way.
        return local().to_ambiguous_timestamp(logged).earlier().ok();
    }
    let text = if text.contains('[') { text.to_owned() } else { text.replace('/', "-") };
    let standard = match text.rsplit_once(' ') {
        Some((time, zone)) if ["UTC", "GMT", "Z"].contains(&&*zone.to_uppercase()) => {
            format!("{time}Z")
        }
        Some((time, offset)) if offset.starts_with(['+', '-']) => format!("{time}{offset}"),
        _ => text.clone(),
    };
    standard.parse().ok()
}

fn duration(text: &str) -> Option<Duration> {
    text.trim().parse::<GoDuration>().ok()?.positive()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn times_are_parsed_as_people_and_logs_write_them() {
        let now = "2026-12-26T21:15:00Z".parse().unwrap();
        for text in [
            "10 minutes ago",
            "10m ago",
            "9 min 60 seconds ago",
            "2026-12-26 21:05:00 UTC",
            "2026-12-26 21:05 utc",
            "2026-12-26 16:05:00 -0500",
            "2026-12-26T22:05:00+01:00",
            "2026/12/26 21:05:00 UTC",
            "2026/12/26 23:05:00",
        ] {
            let local = || TimeZone::fixed(jiff::tz::offset(2));
            assert_eq!(time(text, now, local), "2026-12-26T21:05:00Z".parse().ok(), "{text}");
        }
        assert_eq!(time("1mo ago", now, || TimeZone::UTC), "2026-11-26T21:15:00Z".parse().ok());
        for text in ["2026-12-26 21:05:00", "2026-12-26T21:05", "2026-12-26"] {
            assert!(text.parse::<At>().unwrap_err().contains("time zone"), "{text}");
        }
    }

    #[test]
    fn an_incomplete_time_gets_a_value_that_is_accepted() {
        let now = "2026-12-26T09:15:00Z".parse().unwrap();
        let local = || TimeZone::fixed(jiff::tz::offset(2));
        for (text, expected) in [
            ("1h", "2026-12-26T08:15:00Z"),
            ("10:00", "2026-12-26T08:00:00Z"),
            ("12:00", "2026-12-25T10:00:00Z"),
        ] {
            let advice = complete(text, now, local).unwrap();
            let value = advice.rsplit_once("use ").unwrap().1.trim_matches('"');
            assert_eq!(time(value, now, local), expected.parse().ok(), "{advice}");
        }
        assert_eq!(complete("before-upgrade", now, local), None);
    }

    #[test]
    fn ambiguous_input_is_rejected() {
        assert_eq!("90s, 1h,2d".parse(), Ok(Tiers([90, 3600, 172_800].map(Duration::from_secs))));
        for text in ["", "1d", "1d,7d", "7d,1d,30d", "0s,1h,1d", "1,2,3", "1h,1h,2w"] {
            assert!(text.parse::<Tiers>().is_err(), "{text}");
        }
        assert_eq!("12".parse(), Ok(At::Index(12)));
        assert_eq!("tx12".parse(), Ok(At::Txid(12)));
        assert_eq!("1970-01-01 01:00+01:00".parse(), Ok(At::Time(Timestamp::UNIX_EPOCH)));
        assert!(matches!("2d ago".parse(), Ok(At::Time(time)) if time < Timestamp::now()));
        for text in ["", "2026-11-20", "2026-11-20 10:00", "10m", "-3", "tx"] {
            assert!(text.parse::<At>().is_err(), "{text}");
        }
    }
}
