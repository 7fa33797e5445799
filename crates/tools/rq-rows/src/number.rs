//! Parses localized numbers, with decimal commas and thousands separators.

use std::borrow::Cow;

/// The decimal separator.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Mark {
    /// As in SQL: `1234.5`, `1,234.5`.
    Point,
    /// As in most of Europe: `1234,5`, `1.234,5`.
    Comma,
}

impl Mark {
    /// The other separator.
    pub fn other(self) -> Self {
        match self {
            Self::Point => Self::Comma,
            Self::Comma => Self::Point,
        }
    }

    /// The name of the separator, for messages.
    pub fn name(self) -> &'static str {
        match self {
            Self::Point => "point",
            Self::Comma => "comma",
        }
    }
}

/// The possible readings of a number.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Reading<'a> {
    /// It has the same value with either decimal separator.
    Same(Cow<'a, str>),
    /// It is valid only with this decimal separator.
    Only(Mark, Cow<'a, str>),
    /// Its value depends on the decimal separator.
    Either {
        /// Its value if the decimal separator is a point.
        point: String,
        /// Its value if the decimal separator is a comma.
        comma: String,
    },
}

impl Reading<'_> {
    /// Returns the number in SQL notation, if it is valid with this decimal separator.
    pub fn with(&self, mark: Mark) -> Option<&str> {
        match (self, mark) {
            (Self::Same(number), _) => Some(number),
            (Self::Either { point: number, .. }, Mark::Point)
            | (Self::Either { comma: number, .. }, Mark::Comma) => Some(number),
            (Self::Only(only, number), mark) => (*only == mark).then_some(number),
        }
    }
}

/// Parses a number; `None` if the text is not one with either decimal separator.
pub fn read(text: &str) -> Option<Reading<'_>> {
    let text = text.trim();
    // Fast path: the first character rules out most texts.
    if !text.starts_with(|c: char| c.is_ascii_digit() || matches!(c, '-' | '+' | '.')) {
        return None;
    }

    // Most numbers are already in SQL notation. Only three places could also be a group of thousands.
    let unsigned = text.strip_prefix('-').unwrap_or(text);
    let (whole, rest) = unsigned.split_at(unsigned.bytes().take_while(u8::is_ascii_digit).count());
    match rest.strip_prefix('.') {
        _ if whole.is_empty() => {}
        None if rest.is_empty() => return Some(Reading::Same(text.into())),
        Some(places) if is_digits(places) && places.len() != 3 => {
            return Some(Reading::Only(Mark::Point, text.into()));
        }
        _ => {}
    }

    match (parse(text, '.', ','), parse(text, ',', '.')) {
        (Some(point), Some(comma)) if point == comma => Some(Reading::Same(point.into())),
        (Some(point), Some(comma)) => Some(Reading::Either { point, comma }),
        (Some(point), None) => Some(Reading::Only(Mark::Point, point.into())),
        (None, Some(comma)) => Some(Reading::Only(Mark::Comma, comma.into())),
        (None, None) => None,
    }
}

/// Whether a number in SQL notation has an exponent.
pub fn has_exponent(number: &str) -> bool {
    number.bytes().any(|byte| byte.eq_ignore_ascii_case(&b'e'))
}

/// Whether a real number in SQL notation has digits that are lost if it is stored as a REAL and printed again.
pub fn is_rounded(number: &str) -> bool {
    // A REAL keeps any 15 digits, unless the exponent is extreme.
    if number.len() <= 15 && !has_exponent(number) {
        return false;
    }
    number.parse().is_ok_and(|real: f64| {
        real.is_finite()
            && digits(&format!("{real:e}")) != digits(number)
            && !is_printed_real(number, real)
    })
}

/// Whether a number is `real` as a program prints it with 17 to 20 digits, as `sqlite3` does. Those
/// digits come from the REAL, so storing it loses none.
fn is_printed_real(number: &str, real: f64) -> bool {
    const WIDTH: usize = 24;

    let given = digits(number);
    let exact = digits(&format!("{real:.*e}", WIDTH - 1));
    if given == exact {
        return true;
    }

    // An amount has few decimal places. A REAL with a short expansion is printed exactly, except in
    // the last of about 20 digits.
    let places = number.split_once('.').map_or(0, |(_, places)| places.len());
    if places <= 4 || given.len() > 20 || (given.len() < 19 && exact.len() <= 15) {
        return false;
    }

    // Printers round twice, or compute with about 19 digits.
    let scaled = |digits: &str| format!("{digits:0<WIDTH$}").parse::<u128>().unwrap_or_default();
    let last_place = scaled(&format!("{:0>1$}", 1, given.len()));
    let tolerance = (last_place * 56 / 100).max(scaled(&exact) / 4_000_000_000_000_000_000);
    scaled(&given).abs_diff(scaled(&exact)) <= tolerance
}

/// The significant digits of a number in SQL notation.
fn digits(number: &str) -> String {
    let mantissa = number.split(['e', 'E']).next().unwrap_or_default();
    mantissa.replace(['.', '-', '+'], "").trim_matches('0').to_owned()
}

/// Converts a number to SQL notation, given its decimal separator. Thousands may be grouped by the given character or a
/// space.
fn parse(text: &str, mark: char, between: char) -> Option<String> {
    let (sign, digits) = match text.strip_prefix(['-', '+']) {
        Some(digits) => (&text[..1], digits),
        None => ("", text),
    };
    let (mantissa, exponent) = digits.split_at(digits.find(['e', 'E']).unwrap_or(digits.len()));
    if let Some(power) = exponent.get(1..)
        && !is_digits(power.strip_prefix(['-', '+']).unwrap_or(power))
    {
        return None;
    }
    let joined = |whole: &str| {
        if is_digits(whole) { Some(whole.to_owned()) } else { thousands(whole, between) }
    };
    match mantissa.split_once(mark) {
        Some((_, places)) if !is_digits(places) => None,
        Some(("", places)) if mark == '.' => Some(format!("{sign}0.{places}{exponent}")),
        Some((whole, places)) => Some(format!("{sign}{}.{places}{exponent}", joined(whole)?)),
        None if exponent.is_empty() => Some(format!("{sign}{}", joined(mantissa)?)),
        None => is_digits(mantissa).then(|| text.to_owned()),
    }
}

fn is_digits(text: &str) -> bool {
    !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit())
}

/// Joins the groups of a number like `1,234,567`.
fn thousands(text: &str, between: char) -> Option<String> {
    let found = text.chars().find(|c| !c.is_ascii_digit())?;
    if found != between && !matches!(found, ' ' | '\'' | '\u{2019}' | '\u{a0}' | '\u{202f}') {
        return None;
    }
    let groups: Vec<_> = text.split(found).collect();
    let (first, others) = groups.split_first()?;
    let is_group =
        |group: &&str| group.len() == 3 && group.bytes().all(|byte| byte.is_ascii_digit());
    let is_first = (1..=3).contains(&first.len()) && !first.starts_with('0');
    (is_first && first.bytes().all(|byte| byte.is_ascii_digit()) && others.iter().all(is_group))
        .then(|| groups.concat())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_real_that_was_printed_with_many_digits_is_not_rounded() {
        for printed in [
            "0.33333333333333332",
            "0.10000000000000001",
            "19.989999999999998436",
            "100.09999999999999431",
            "588.99999999999999998",
            "1700090119.2499999999",
            "-1.2340000000000000437e-05",
            "1234567890123456.75",
        ] {
            assert!(!is_rounded(printed), "{printed}");
        }
        for amount in [
            "1.0000000000000001",
            "1.000000000000000001",
            "0.123456789012345678901",
            "1234567890.123456789",
            "999999999999999.87",
            "12345678901234567.89",
            "1.23456e-400",
        ] {
            assert!(is_rounded(amount), "{amount}");
        }
    }

    #[test]
    fn localized_numbers_are_parsed_or_reported_as_ambiguous() {
        let only = |mark, number: &str| Some(Reading::Only(mark, number.to_owned().into()));
        let same = |number: &str| Some(Reading::Same(number.to_owned().into()));
        let either = |point: &str, comma: &str| {
            Some(Reading::Either { point: point.to_owned(), comma: comma.to_owned() })
        };
        for (text, expected) in [
            ("12", same("12")),
            (" -007 ", same("-007")),
            ("1,5", only(Mark::Comma, "1.5")),
            ("1.5", only(Mark::Point, "1.5")),
            ("-01.2345", only(Mark::Point, "-01.2345")),
            ("1,234", either("1234", "1.234")),
            ("-1.234", either("-1.234", "-1234")),
            ("0,234", only(Mark::Comma, "0.234")),
            ("1.234,5", only(Mark::Comma, "1234.5")),
            ("1,234,567", only(Mark::Point, "1234567")),
            ("1\u{a0}234,50", only(Mark::Comma, "1234.50")),
            ("1'234'567", same("1234567")),
            ("1.5e-7", only(Mark::Point, "1.5e-7")),
            ("1,23,456", None),
            ("01.02.2024", None),
            ("1.2.3", None),
            ("2024-01-02", None),
            ("12 kg", None),
            ("1e5", same("1e5")),
            ("1e-05", same("1e-05")),
            ("-1E+7", same("-1E+7")),
            ("1,5E-7", only(Mark::Comma, "1.5E-7")),
            ("-.25", only(Mark::Point, "-0.25")),
            ("123.456.789.012.345.678", only(Mark::Comma, "123456789012345678")),
            ("1 000e3", None),
            ("1e+-3", None),
            ("1e", None),
            (".", None),
            (",5", None),
            ("5.", None),
            (",", None),
            ("-", None),
            ("", None),
            ("é", None),
        ] {
            assert_eq!(read(text), expected, "{text:?}");
        }
    }
}
