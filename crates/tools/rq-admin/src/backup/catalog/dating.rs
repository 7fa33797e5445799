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
    let mut starts = name.char_indices().filter(|(start, _)| !name[..*start].ends_with(is_digit));
    match starts
        .find_map(|(start, _)| unix_time(&name[start..]).or_else(|| civil_time(&name[start..])))
    {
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

fn unix_time(text: &str) -> Option<(Timestamp, TimeSource)> {
    let seconds = text.split(|character| !is_digit(character)).next()?.parse().ok()?;
    // YYYYMMDDHH has ten digits too.
    if !UNIX_TIMES.contains(&seconds) || civil_time(text).is_some() {
        return None;
    }
    Some((Timestamp::from_second(seconds).ok()?, TimeSource::Recorded))
}

/// Parses `YYYYMMDD[HH[MM[SS]]]` at the start of a text. A separator may precede each field.
fn civil_time(text: &str) -> Option<(Timestamp, TimeSource)> {
    let (year, mut rest) = text.split_at_checked(4).filter(|(year, _)| year.starts_with("20"))?;
    let mut field = || {
        let field = rest.strip_prefix(['-', '_', '.', ':', ' ', 'T']).unwrap_or(rest);
        let (digits, after) =
            field.split_at_checked(2).filter(|(digits, _)| digits.chars().all(is_digit))?;
        rest = after;
        digits.parse::<i8>().ok()
    };
    let date = Date::new(year.parse().ok()?, field()?, field()?).ok()?;
    let time = field()
        .and_then(|hour| Time::new(hour, field().unwrap_or(0), field().unwrap_or(0), 0).ok());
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
        ] {
            let found = estimate(name, time("15T12:00"), time("20T00:00"));
            assert_eq!(found, (time(expected), source), "{name}");
        }
    }
}
