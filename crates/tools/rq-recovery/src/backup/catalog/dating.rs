//! Estimates when a backup without a manifest was taken.

use jiff::{
    SignedDuration, Timestamp,
    civil::{Date, Time},
    tz::Offset,
};

use super::time::time_in_name;

/// How far a local time can be ahead of UTC.
pub(super) const ZONE_OFFSET_MAX: SignedDuration = SignedDuration::from_hours(14);

/// The numbers that count as the output of `date +%s`: the years 2017 to 2049.
const UNIX_TIMES: std::ops::Range<i64> = 1_500_000_000..2_500_000_000;

/// Where the time of a backup comes from.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum TimeSource {
    /// The manifest or the name has the time in UTC.
    Recorded,
    /// The name has a date and a time of day, which may be local.
    UnknownZone,
    /// The name has only the date.
    Day,
    /// Only the modification time is known.
    Modification,
}

/// Dates a file by its name, or else by its modification time, which a copy changes.
pub(super) fn estimate(name: &str, modified: Timestamp, now: Timestamp) -> (Timestamp, TimeSource) {
    if let Some(time) = time_in_name(name) {
        return (time, TimeSource::Recorded);
    }
    // The digits of a cluster ID are no date.
    let name = rq_backup::split_preserved_name(name).map_or(name, |(name, _)| name);
    let starts = || name.char_indices().map(|(start, _)| name.split_at(start));
    // Other numbers, as in the name of a host, can look like a date too.
    let iso = starts()
        .filter(|(_, text)| starts_with_iso_date(text))
        .find_map(|(_, text)| civil_time(text));
    let found = iso.or_else(|| {
        let mut numbers = starts().filter(|(before, _)| !before.ends_with(is_digit));
        numbers.find_map(|(_, text)| unix_time(text).or_else(|| civil_time(text)))
    });
    match found {
        None => (modified, TimeSource::Modification),
        Some((day, TimeSource::Day)) if is_same_day(day, modified) => (modified, TimeSource::Day),
        // A script usually names its files in local time.
        Some((time, source)) if time.duration_since(now) <= ZONE_OFFSET_MAX => {
            (time.min(now), source)
        }
        Some(future) => future,
    }
}

/// Whether two times have the same date in UTC.
pub(super) fn is_same_day(one: Timestamp, other: Timestamp) -> bool {
    Offset::UTC.to_datetime(one).date() == Offset::UTC.to_datetime(other).date()
}

fn is_digit(character: char) -> bool {
    character.is_ascii_digit()
}

/// Whether a text begins with `YYYY-MM-DD`, and no further digit.
fn starts_with_iso_date(text: &str) -> bool {
    let shape = text.chars().map(|character| if is_digit(character) { '0' } else { character });
    let shape: String = shape.take("YYYY-MM-DD".len() + 1).collect();
    shape.strip_prefix("0000-00-00").is_some_and(|next| next != "0")
}

fn unix_time(text: &str) -> Option<(Timestamp, TimeSource)> {
    let seconds = text.split(|character| !is_digit(character)).next()?.parse().ok()?;
    // YYYYMMDDHH has ten digits too.
    if !UNIX_TIMES.contains(&seconds) || civil_time(text).is_some() {
        return None;
    }
    Some((Timestamp::from_second(seconds).ok()?, TimeSource::Recorded))
}

/// Parses `YYYYMMDD[HH[MM[SS]]]` at the start of a text. A separator may precede each field, and
/// those of the month and the day must agree: in `14-11-2024_0315`, a time follows the year.
fn civil_time(text: &str) -> Option<(Timestamp, TimeSource)> {
    let (year, mut rest) = text.split_at_checked(4).filter(|(year, _)| year.starts_with("20"))?;
    let mut field = || {
        let separator = rest.chars().next().filter(|first| "-_.: T".contains(*first));
        let field = if separator.is_some() { &rest[1..] } else { rest };
        let (digits, after) =
            field.split_at_checked(2).filter(|(digits, _)| digits.chars().all(is_digit))?;
        rest = after;
        Some((separator, digits.parse::<i8>().ok()?))
    };
    let (before_month, month) = field()?;
    let (before_day, day) = field()?;
    if before_month != before_day {
        return None;
    }
    let date = Date::new(year.parse().ok()?, month, day).ok()?;

    let mut number = || field().map(|(_, number)| number);
    let time = number()
        .and_then(|hour| Time::new(hour, number().unwrap_or(0), number().unwrap_or(0), 0).ok());
    let source = if time.is_some() { TimeSource::UnknownZone } else { TimeSource::Day };
    Some((Offset::UTC.to_timestamp(date.to_datetime(time.unwrap_or_default())).ok()?, source))
}

#[cfg(test)]
mod tests {
    use super::{TimeSource::*, *};

    #[test]
    fn the_usual_dates_in_names_are_recognized() {
        let time = |text: &str| format!("2026-03-{text}Z").parse::<Timestamp>().unwrap();
        for (name, expected, source) in [
            ("app-20260311.sqlite", "11T00:00", Day),
            ("é2_2026-03-11.db.gz", "11T00:00", Day),
            ("2026.03.15.db", "15T12:00", Day),
            ("app_2026-03-11_04-05-06.db", "11T04:05:06", UnknownZone),
            ("app-20260311T0405.db", "11T04:05", UnknownZone),
            ("2026031104.db", "11T04:00", UnknownZone),
            ("app-1773187200.db", "11T00:00", Recorded),
            ("tokyo-20260320-0900.db", "20T00:00", UnknownZone),
            ("20261311.db", "15T12:00", Modification),
            ("tenant-120260311.db", "15T12:00", Modification),
            ("db.of-a20260311f", "15T12:00", Modification),
            ("db-14-01-2026_031502.db", "15T12:00", Modification),
            ("ip-10-0-1-5-2026-03-11.db", "11T00:00", Day),
            ("db4.1.2026-03-11.db", "11T00:00", Day),
            ("web12026-03-11.db", "11T00:00", Day),
            ("may-1-2026-03-11.db", "11T00:00", Day),
            ("host-20010203-2026-03-11.db", "11T00:00", Day),
            ("i-1573187200-2026-03-11.db", "11T00:00", Day),
            ("rack-2001-05-2026-03-11.db", "11T00:00", Day),
            ("db-14Jan2026-0311.db", "15T12:00", Modification),
            ("db January 14, 2026 03.11.db", "15T12:00", Modification),
            ("db-20-01-2026_031502.db", "15T12:00", Modification),
            ("db-14-01-2026_203105.db", "15T12:00", Modification),
            ("db-14012026_031502.db", "15T12:00", Modification),
            ("db-20012026_031502.db", "15T12:00", Modification),
            ("db-20112026_031502.db", "15T12:00", Modification),
            ("db-14-01-2026-1773187200.db", "11T00:00", Recorded),
            ("shard-1-2-1773187200.db", "11T00:00", Recorded),
            ("shard-1-2-20260311.db", "11T00:00", Day),
            ("shard-1-2_2026-03-11.db", "11T00:00", Day),
            ("shard-14-13-2026-03-11.db", "11T00:00", Day),
            ("shard-7-2026-03-11.db", "11T00:00", Day),
        ] {
            let found = estimate(name, time("15T12:00"), time("20T00:00"));
            assert_eq!(found, (time(expected), source), "{name}");
        }
    }
}
