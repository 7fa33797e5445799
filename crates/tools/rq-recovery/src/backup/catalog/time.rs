//! Timestamps in the names of backups, and in messages about them.

use jiff::Timestamp;

/// Builds a timestamped file name. It includes microseconds, because cron starts several machines in the same second.
pub(crate) fn name_by_time(time: Timestamp, ending: &str) -> String {
    format!("{}{ending}", time.strftime("%Y%m%dT%H%M%S%.6fZ"))
}

/// Parses the timestamp in a backup's name, as written by [`name_by_time`] or by nodes.
pub(crate) fn time_in_name(path: &str) -> Option<Timestamp> {
    let name = path.rsplit('/').next()?;
    let by_tool = || format!("{}Z", name.split_once('Z')?.0).parse::<Timestamp>().ok();
    rq_backup::time_in_name(name).or_else(by_tool)
}

/// Formats a time in UTC, without fractional seconds.
pub(crate) fn whole_seconds(time: Timestamp) -> String {
    time.strftime("%Y-%m-%dT%H:%M:%SZ").to_string()
}

/// Formats an age in its largest unit. Clock skew can make it negative.
pub(crate) fn age(time: Timestamp, now: Timestamp) -> String {
    let seconds = now.duration_since(time).as_secs();
    match seconds.abs() {
        0..120 => format!("{seconds} s"),
        120..7200 => format!("{} min", seconds / 60),
        7200..172_800 => format!("{} h", seconds / 3600),
        _ => format!("{} days", seconds / 86400),
    }
}

/// The current time.
pub fn now() -> Timestamp {
    Timestamp::now()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ages_use_the_largest_unit() {
        let now: Timestamp = "2026-03-10T12:00:00Z".parse().unwrap();
        for (time, expected) in [
            ("2026-03-10T11:59:00Z", "60 s"),
            ("2026-03-10T11:00:00Z", "60 min"),
            ("2026-03-09T11:00:00Z", "25 h"),
            ("2026-01-01T00:00:00Z", "68 days"),
            ("2026-03-10T14:30:00Z", "-2 h"),
        ] {
            assert_eq!(age(time.parse().unwrap(), now), expected);
        }
        assert_eq!(name_by_time(now, ".sqlite.gz"), "20260310T120000.000000Z.sqlite.gz");
    }

    #[test]
    fn timestamps_are_parsed_from_names() {
        let time = "2026-03-10T12:00:00Z".parse().ok();
        for name in ["a/20260310T120000.000000Z.sqlite.gz", "s3://a/20260310120000_db.gz"] {
            assert_eq!(time_in_name(name), time, "{name}");
        }
        for name in ["20260310120000_a/db", "AZ.db", "20260310.db"] {
            assert_eq!(time_in_name(name), None, "{name}");
        }
    }
}
