//! Builds and parses names of backups: as configured, or with a timestamp before the file name.

use jiff::{Timestamp, civil::DateTime, tz::TimeZone};

/// Digits of a time: year, month, day, hour, minute, second.
const TIME_DIGITS: usize = 14;

/// Prefixes the file name with a timestamp: `a/db.gz` becomes `a/20260102030405_db.gz`.
pub(crate) fn stamped(path: &str, time: Timestamp) -> String {
    let (prefix, last) = split(path);
    let time = time.to_zoned_datetime(TimeZone::UTC).strftime("%Y%m%d%H%M%S");
    format!("{prefix}{time}_{last}")
}

/// The name of the one backup that is made while the database is damaged. No restore chooses that
/// file, and no retention rule counts it.
pub(crate) fn of_damaged(path: &str) -> String {
    format!("{path}.damaged")
}

/// The name of the copy that is kept while the backup `path` is replaced.
pub(crate) fn of_spare(path: &str) -> String {
    format!("{path}.previous")
}

/// The name under which `cluster` keeps the backup of unknown origin that it has found at `path`.
pub(crate) fn of_unidentified(path: &str, cluster: &str) -> String {
    format!("{path}.before-{cluster}")
}

/// The name of the second copy that `cluster` stores if it may not read the backup at `path`.
pub(crate) fn of_own_copy(path: &str, cluster: &str) -> String {
    format!("{path}.by-{cluster}")
}

/// Whether `found` is `path` with a timestamp.
pub(crate) fn is_stamped(found: &str, path: &str) -> bool {
    let ((prefix, last), (found_prefix, found_last)) = (split(path), split(found));
    prefix == found_prefix && digits(found_last).is_some_and(|(_, name)| name == last)
}

/// The timestamp in the name of a backup, if it has one.
pub fn time(found: &str) -> Option<Timestamp> {
    let (digits, _) = digits(split(found).1)?;
    let time = DateTime::strptime("%Y%m%d%H%M%S", digits).ok()?;
    Some(time.to_zoned_datetime(TimeZone::UTC).ok()?.timestamp())
}

/// Splits a file name into its timestamp and the rest.
fn digits(last: &str) -> Option<(&str, &str)> {
    let (time, name) = last.split_once('_')?;
    let is_time = time.len() == TIME_DIGITS && time.bytes().all(|byte| byte.is_ascii_digit());
    is_time.then_some((time, name))
}

/// Splits a path after its last `/`.
pub(crate) fn split(path: &str) -> (&str, &str) {
    path.split_at(path.rfind('/').map_or(0, |slash| slash + 1))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_timestamp_precedes_the_file_name() {
        let time = "2026-01-02T03:04:05.999Z".parse().unwrap();
        for (path, expected) in
            [("db_1.gz", "20260102030405_db_1.gz"), ("a.b/c/db", "a.b/c/20260102030405_db")]
        {
            assert_eq!(stamped(path, time), expected);
            assert!(is_stamped(expected, path));
            assert_eq!(super::time(expected), "2026-01-02T03:04:05Z".parse().ok());
        }
        for other in [
            "a/db",
            "a/2026_db",
            "a/2026010203040x_db",
            "a/20260102030405_db2",
            "20260102030405_db",
        ] {
            assert!(!is_stamped(other, "a/db"), "{other}");
        }
        for other in ["20260102030405.db", "20261302030405_db", "db", "20260102030405_/db"] {
            assert_eq!(super::time(other), None, "{other}");
        }
    }
}
