//! Parses dates and times in their common spellings, and converts them to that of SQLite.

use std::{ops::Range, str::FromStr};

use jiff::{
    SignedDuration, Timestamp, civil,
    fmt::strtime::{self, BrokenDownTime},
    tz::TimeZone,
};

/// The spellings that begin with the year, for each separator.
const YEAR_FIRST: [&str; 3] = ["%Y.%m.%d", "%Y/%m/%d", "%Y-%m-%d"];

/// The spellings that end with the year, for each separator: with the day first, and with the month first.
pub const YEAR_LAST: [[&str; 2]; 3] =
    [["%d.%m.%Y", "%m.%d.%Y"], ["%d/%m/%Y", "%m/%d/%Y"], ["%d-%m-%Y", "%m-%d-%Y"]];

/// The spellings with the English name of the month.
const NAMED: [&str; 13] = [
    "%d %b %Y",
    "%d %B %Y",
    "%d-%b-%Y",
    "%d/%b/%Y",
    "%d. %B %Y",
    "%b %d, %Y",
    "%B %d, %Y",
    "%b %d %Y",
    "%B %d %Y",
    "%Y-%b-%d",
    "%a, %d %b %Y",
    "%A, %d %B %Y",
    "%A, %B %d, %Y",
];

/// The spellings of a time, alone or after a date.
const TIMES: [&str; 4] = ["%H:%M:%S%.f", "%H:%M", "%I:%M:%S%.f %p", "%I:%M %p"];

/// What the user has said about the dates of a file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum DateFormat {
    /// Their text is stored as it is.
    Keep,
    /// They are Excel's serial numbers.
    Excel,
    /// They match this pattern of `strptime`.
    Pattern(String),
}

impl FromStr for DateFormat {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        if text == "keep" {
            return Ok(Self::Keep);
        }
        if text == "excel" {
            return Ok(Self::Excel);
        }

        // A usable pattern reads what it writes.
        let sample = Timestamp::UNIX_EPOCH.to_zoned_datetime(TimeZone::UTC);
        match strtime::format(text, &sample).ok().and_then(|written| convert(text, &written)) {
            Some(_) => Ok(Self::Pattern(text.to_owned())),
            None => Err("expected keep, excel, or the pattern of a whole date or time, such as %d/%m/%Y or '%m/%d/%y %I:%M %p'".to_owned()),
        }
    }
}

/// The possible readings of a date, in SQLite's spelling.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Reading {
    /// It has one meaning.
    Certain(String),
    /// It begins with the day and the month, in an unknown order.
    YearLast {
        /// The index of its separator in [`YEAR_LAST`].
        spelling: usize,
        /// Its value with the day first, and with the month first. At least one is valid.
        dates: [Option<String>; 2],
    },
}

/// Parses a date or time in a common spelling. A year with two digits is ambiguous, and so not accepted.
pub fn read(text: &str) -> Option<Reading> {
    let text = text.trim();
    if is_read_by_sqlite(text) {
        return Some(Reading::Certain(text.to_owned()));
    }

    // The first number and its separator leave few patterns to try.
    let digits = text.bytes().take_while(u8::is_ascii_digit).count();
    let spelling = match text.as_bytes()[digits..] {
        [b':', ..] => return with_time(BrokenDownTime::default(), text).map(Reading::Certain),
        [separator, next, ..] if next.is_ascii_digit() => {
            b"./-".iter().position(|known| *known == separator)
        }
        _ => None,
    };
    match spelling {
        None => NAMED.iter().find_map(|pattern| convert(pattern, text)).map(Reading::Certain),
        Some(spelling) if digits == 4 => convert(YEAR_FIRST[spelling], text).map(Reading::Certain),
        Some(spelling) => {
            let dates = YEAR_LAST[spelling].map(|pattern| convert(pattern, text));
            dates.iter().any(Option::is_some).then_some(Reading::YearLast { spelling, dates })
        }
    }
}

/// Converts a text that matches a pattern. A time may follow, if the pattern has none.
pub fn convert(pattern: &str, text: &str) -> Option<String> {
    let text = text.trim();
    let (mut parsed, length) = BrokenDownTime::parse_prefix(pattern, text).ok()?;
    let (matched, rest) = text.split_at_checked(length)?;

    // `%Y` would take the 24 of 31.01.24 for the year 24.
    if parsed.year().is_some_and(|year| year < 1000 && !matched.contains(&format!("{year:04}"))) {
        return None;
    }
    if rest.is_empty() {
        if is_month_or_year(pattern) {
            parsed.set_month(parsed.month().or(Some(1))).ok()?;
            parsed.set_day(Some(1)).ok()?;
        }
        return spell(&parsed);
    }
    let time = rest.strip_prefix([' ', ',', 'T'])?;
    if parsed.hour().is_some() { None } else { with_time(parsed, time.trim_start()) }
}

/// Whether a pattern has a year, and nothing finer than a month. Its values mean their first day.
fn is_month_or_year(pattern: &str) -> bool {
    pattern.contains("%Y")
        && pattern.split('%').skip(1).all(|field| field.starts_with(['Y', 'm', 'b', 'B']))
}

/// Converts a serial number of Excel's 1900 date system, to the nearest second. One below 1 is a time of day. Numbers as
/// large as Julian days are not converted, except for 9999-12-31.
pub fn from_excel(serial: f64) -> Option<String> {
    const LAST_DAY: f64 = 2_958_465.0;
    const SECONDS_PER_DAY: f64 = 86_400.0;

    // Excel counts a 29 February 1900 as day 60.
    let days = match serial {
        1.0..60.0 => serial + 1.0,
        0.0..1.0 | 61.0..1e6 => serial,
        _ if (LAST_DAY..LAST_DAY + 1.0).contains(&serial) => serial,
        _ => return None,
    };
    let elapsed = SignedDuration::from_secs_f64((days * SECONDS_PER_DAY).round());
    let moment = civil::datetime(1899, 12, 30, 0, 0, 0, 0).checked_add(elapsed).ok()?;
    Some(if serial < 1.0 {
        moment.time().to_string()
    } else if serial.fract() == 0.0 {
        moment.date().to_string()
    } else {
        format!("{} {}", moment.date(), moment.time())
    })
}

/// Adds a time, which may have an offset from UTC, to a date, and returns them in SQLite's spelling.
fn with_time(mut date: BrokenDownTime, text: &str) -> Option<String> {
    let (time, offset) = TIMES.iter().find_map(|pattern| {
        let (time, length) = BrokenDownTime::parse_prefix(pattern, text).ok()?;
        let offset = match text.get(length..)?.trim_start() {
            "" | "Z" | "UTC" | "GMT" => None,
            zone => ["%:::z", "%z"].iter().find_map(|it| strtime::parse(it, zone).ok())?.offset(),
        };
        Some((time.to_time().ok()?, offset))
    })?;
    date.set_hour(Some(time.hour())).ok()?;
    date.set_minute(Some(time.minute())).ok()?;
    date.set_second(Some(time.second())).ok()?;
    date.set_subsec_nanosecond(Some(time.subsec_nanosecond())).ok()?;
    date.set_offset(offset);
    spell(&date)
}

/// Formats a date, a time, or both. A date with a time and an offset is converted to UTC.
fn spell(parsed: &BrokenDownTime) -> Option<String> {
    if parsed.iana_time_zone().is_some() {
        return None;
    }
    if parsed.hour().is_none() {
        return Some(parsed.to_date().ok()?.to_string());
    }
    if parsed.year().is_none() && parsed.month().is_none() && parsed.day().is_none() {
        let offset = parsed.offset().and_then(|_| parsed.to_string("%:z").ok());
        let time = format!("{}{}", parsed.to_time().ok()?, offset.unwrap_or_default());
        return is_sqlite_time(time.as_bytes()).then_some(time);
    }
    let mut moment = parsed.to_datetime().ok()?;
    if let Some(offset) = parsed.offset() {
        moment = TimeZone::UTC.to_datetime(offset.to_timestamp(moment).ok()?);
    }
    Some(format!("{} {}", moment.date(), moment.time()))
}

/// Whether a number, such as 20240131 or 31012024, may be a date of recent centuries.
pub fn may_be_compact_date(number: &str) -> bool {
    let is_date = |pattern: &&str| {
        convert(pattern, number).is_some_and(|date| ("1800".."2200").contains(&date.as_str()))
    };
    number.len() == 8 && ["%Y%m%d", "%d%m%Y", "%m%d%Y"].iter().any(is_date)
}

/// Whether SQLite's date functions read a text that is not a number. Follows `parseDateOrTime` in SQLite's `date.c`.
pub fn is_read_by_sqlite(text: &str) -> bool {
    let bytes = text.as_bytes();
    let unsigned = if let [b'-', rest @ ..] = bytes { rest } else { bytes };
    let after_date = match unsigned {
        [b'0'..=b'9', b'0'..=b'9', b'0'..=b'9', b'0'..=b'9', b'-', rest @ ..] => {
            skip_pair(rest, b'-', 1..13, 1..32)
        }
        _ => None,
    };
    let Some(mut time) = after_date else {
        return is_sqlite_time(bytes) || text.eq_ignore_ascii_case("now");
    };
    while let [b' ' | b'\t' | b'T', rest @ ..] = time {
        time = rest;
    }
    time.is_empty() || is_sqlite_time(time)
}

/// Whether a text is `HH:MM[:SS[.SSS]]`, with an optional `Z` or `±HH:MM`.
fn is_sqlite_time(text: &[u8]) -> bool {
    let Some(mut rest) = skip_pair(text, b':', 0..25, 0..60) else { return false };
    if let [b':', b'0'..=b'5', b'0'..=b'9', after @ ..] = rest {
        rest = after;
        if let [b'.', b'0'..=b'9', fraction @ ..] = rest {
            rest = &fraction[fraction.iter().take_while(|it| it.is_ascii_digit()).count()..];
        }
    }

    // The hour 24 only means the end of a day.
    if let [b'2', b'4', smaller @ ..] = &text[..text.len() - rest.len()]
        && smaller.iter().any(|it| matches!(it, b'1'..=b'9'))
    {
        return false;
    }
    match rest.trim_ascii() {
        [] | [b'Z' | b'z'] => true,
        [b'+' | b'-', offset @ ..] => matches!(skip_pair(offset, b':', 0..15, 0..60), Some([])),
        _ => false,
    }
}

/// Skips two numbers of two digits each, if they have this separator and are in these ranges. Returns the rest.
fn skip_pair(text: &[u8], separator: u8, first: Range<u8>, second: Range<u8>) -> Option<&[u8]> {
    let is_in = |digits: [u8; 2], range: Range<u8>| match digits {
        [tens @ b'0'..=b'9', ones @ b'0'..=b'9'] => {
            let number = (tens - b'0') * 10 + (ones - b'0');
            range.start <= number && number < range.end
        }
        _ => false,
    };
    let [first_tens, first_ones, between, tens, ones, ref rest @ ..] = *text else { return None };
    let is_valid = between == separator
        && is_in([first_tens, first_ones], first)
        && is_in([tens, ones], second);
    is_valid.then_some(rest)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn unambiguous_spellings_are_converted() {
        for (text, expected) in [
            ("2024/01/31", "2024-01-31"),
            ("2024.3.4", "2024-03-04"),
            ("2024-3-4 9:05", "2024-03-04 09:05:00"),
            (" 2024-01-31", "2024-01-31"),
            ("31 Jan 2024", "2024-01-31"),
            ("4 march 2024", "2024-03-04"),
            ("04-MAR-2024", "2024-03-04"),
            ("March 4, 2024, 12:05 AM", "2024-03-04 00:05:00"),
            ("Mar 4 2024 1:05:09.25pm", "2024-03-04 13:05:09.25"),
            ("Wed, 31 Jan 2024 23:30:00 GMT", "2024-01-31 23:30:00"),
            ("2024-01-31 23:30:00-05", "2024-02-01 04:30:00"),
            ("2024-01-31T10:00:00.123456+0530", "2024-01-31 04:30:00.123456"),
            ("9:05", "09:05:00"),
            ("9:05 PM", "21:05:00"),
            ("09:05:00+02", "09:05:00+02:00"),
        ] {
            assert_eq!(read(text), Some(Reading::Certain(expected.to_owned())), "{text}");
        }
    }

    #[test]
    fn the_order_of_day_and_month_is_left_open() {
        let date = |text: &str| Some(text.to_owned());
        for (text, spelling, dates) in [
            ("31.01.2024", 0, [date("2024-01-31"), None]),
            ("1/31/2024 1:00 PM", 1, [None, date("2024-01-31 13:00:00")]),
            ("04-03-2024", 2, [date("2024-03-04"), date("2024-04-03")]),
        ] {
            assert_eq!(read(text), Some(Reading::YearLast { spelling, dates }), "{text}");
        }
    }

    #[test]
    fn incomplete_or_impossible_dates_are_not_read() {
        for text in [
            "",
            "soon",
            "31.01.24",
            "24/01/31",
            "31 Jan 24",
            "Jan 2024",
            "2024-01",
            "30.02.2024",
            "0000-00-00",
            "2024/31/01",
            "31.01.20245",
            "2024-01-31 10:00 CET",
            "25:00",
            "13:00 PM",
            "Mon, 31 Jan 2024",
            "31.01.2024 x",
            "é",
            "1é",
            "2024-01-3é",
        ] {
            assert_eq!(read(text), None, "{text}");
        }
    }

    #[test]
    fn a_pattern_must_describe_a_whole_date_or_time() {
        for pattern in ["keep", "%d.%m.%y", "%Y%m%d", "%m/%d/%Y %I:%M %p", "%H.%M", "%F %T%z"] {
            assert!(pattern.parse::<DateFormat>().is_ok(), "{pattern}");
        }
        for pattern in ["", "DD.MM.YYYY", "%d.%m", "%d/%M/%Y", "%", "%F %T %Z", "%F %T %Q"] {
            assert!(pattern.parse::<DateFormat>().is_err(), "{pattern}");
        }
    }
}
