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

const MONTHS: &str =
    "january february march april may june july august september october november december";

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
    let mut splits = name.char_indices().map(|(start, _)| name.split_at(start));
    let found = splits.find_map(|(before, text)| {
        if before.ends_with(is_digit) {
            return None;
        }
        unix_time(text).or_else(|| civil_time(text).filter(|_| !ends_other_date(before, text)))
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

/// Whether the year at the start of `text` ends a date such as `14-11-2024` or `Nov-14-2024`. A
/// time of day often follows such a year, and must not be read as a month and a day.
fn ends_other_date(before: &str, text: &str) -> bool {
    if text.chars().nth(4).is_some_and(is_digit) {
        // The year begins a longer number, as in `shard-1-2-20240315`.
        return false;
    }
    let fields = fields_of(before);
    let [.., first, second] = fields.as_slice() else { return false };
    if is_month_name(first) || is_month_name(second) {
        return is_day(first) || is_day(second);
    }
    // In `shard-1-2_2024-03-15`, the separators show that the numbers and the year are unrelated.
    let separator = before.chars().next_back().unwrap_or_default();
    let is_one_date = before.ends_with(&format!("{first}{separator}{second}{separator}"));
    is_one_date && (is_day(first) && is_month(second) || is_month(first) && is_day(second))
}

/// Splits a text into its runs of digits and its runs of letters.
fn fields_of(text: &str) -> Vec<&str> {
    let mut fields = Vec::new();
    let mut rest = text.trim_start_matches(|character: char| !character.is_ascii_alphanumeric());
    while let Some(first) = rest.chars().next() {
        let differs =
            |other: char| !other.is_ascii_alphanumeric() || is_digit(other) != is_digit(first);
        let (field, after) = rest.split_at(rest.find(differs).unwrap_or(rest.len()));
        fields.push(field);
        rest = after.trim_start_matches(|character: char| !character.is_ascii_alphanumeric());
    }
    fields
}

fn is_day(field: &str) -> bool {
    field.len() <= 2 && field.parse().is_ok_and(|day: u8| (1..=31).contains(&day))
}

fn is_month(field: &str) -> bool {
    field.len() <= 2 && field.parse().is_ok_and(|month: u8| (1..=12).contains(&month))
}

/// Whether a field is the English name of a month, or its abbreviation.
fn is_month_name(field: &str) -> bool {
    let field = field.to_ascii_lowercase();
    field.len() >= 3 && MONTHS.split(' ').any(|month| month.starts_with(&field))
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
            ("db-14-01-2026_031502.db", "15T12:00", Modification),
            ("db_01_14_2026_03_11_02.db", "15T12:00", Modification),
            ("db4.1.2026-03-11.db", "15T12:00", Modification),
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
