//! Converts the values for a date or time column, and finds out whether its dates begin with the day or the month.

use std::borrow::Cow;

use rq_client::Value;
use rq_rows::{
    FileError,
    date::{self, DateFormat, Reading, YEAR_LAST},
};

use crate::{
    date_numbers::{DateNumbers, has_length_of_pattern},
    stats::Tally,
};

/// How the values for a date or time column are read.
#[derive(Clone, Debug, Default)]
pub(crate) struct Dates {
    /// The values of `--date-format`.
    pub(crate) formats: Vec<DateFormat>,
    /// For each spelling in [`YEAR_LAST`], the index of the pattern that the column's values have proven.
    orders: [Option<usize>; YEAR_LAST.len()],
    /// Whether a date of the file is stored in another spelling.
    pub(crate) has_converted: bool,
}

/// What a value for a date or time column is.
enum Meaning {
    Number,
    Unchanged,
    Date(Reading),
    Unreadable,
}

/// The kinds of values found in a date or time column.
#[derive(Clone, Debug, Default)]
pub(crate) struct DateStats {
    /// For each spelling in [`YEAR_LAST`], the dates that match only one of its patterns, and those whose value depends
    /// on the pattern.
    only: [[Tally; 2]; YEAR_LAST.len()],
    either: [Tally; YEAR_LAST.len()],
    /// The first number that may be a date, such as 20240131.
    compact: Tally,
    /// Whether a number has more or fewer digits than such a date, and is no date in another notation.
    has_other_numbers: bool,
    /// The other numbers that may be dates.
    numbers: DateNumbers,
    /// The dates that are stored in another spelling.
    pub(crate) converted: Tally,
}

impl Dates {
    fn meaning(&self, text: &str) -> Meaning {
        let is_read_by_sqlite = date::is_read_by_sqlite(text);
        if is_read_by_sqlite && self.formats.is_empty() {
            return Meaning::Unchanged;
        }

        let number = text.trim();
        let is_number =
            number.ends_with(|c: char| c.is_ascii_digit()) && number.parse::<f64>().is_ok();
        let mut is_expected_to_match = false;
        for format in &self.formats {
            let DateFormat::Pattern(pattern) = format else { continue };
            // The fields of a pattern accept fewer digits, so that %Y%m%d would match other numbers too.
            let digits = if is_number { compact_digits(number) } else { text.into() };
            if is_number && !has_length_of_pattern(&digits, pattern) {
                continue;
            }
            if let Some(date) = date::convert(pattern, &digits) {
                return Meaning::Date(Reading::Certain(date));
            }
            is_expected_to_match |= pattern.chars().all(|c| c == '%' || c.is_ascii_alphabetic());
        }

        // Zero marks a missing date.
        if self.formats.contains(&DateFormat::Excel)
            && number != "0"
            && let Some(date) = number.replace(',', ".").parse().ok().and_then(date::from_excel)
        {
            return Meaning::Date(Reading::Certain(date));
        }

        if self.formats.contains(&DateFormat::Keep) || is_read_by_sqlite {
            return Meaning::Unchanged;
        }
        if is_number {
            // A spreadsheet saves 20240131101500 as 2.02401E+13, which is neither a date nor a Unix time.
            let is_rounded = number.contains(['e', 'E']) && compact_digits(number).len() == 14;
            let is_unreadable = is_expected_to_match || is_rounded;
            return if is_unreadable { Meaning::Unreadable } else { Meaning::Number };
        }
        let has_pattern = self.formats.iter().any(|it| matches!(it, DateFormat::Pattern(_)));
        match date::read(text) {
            // The user has named the order, and this value contradicts it.
            Some(Reading::YearLast { .. }) if has_pattern => Meaning::Unreadable,
            Some(reading) => Meaning::Date(reading),
            None => Meaning::Unreadable,
        }
    }

    /// Whether this text is a date that would be stored in another spelling.
    pub(crate) fn would_convert(&self, text: &str) -> bool {
        matches!(self.meaning(text), Meaning::Date(_))
    }

    /// Converts a value that is not blank, or returns it as the error if it is no date, time or number.
    pub(crate) fn convert(&self, value: Value) -> Result<Value, Value> {
        let meaning = match &value {
            Value::Text(text) => self.meaning(&String::from_utf8_lossy(text)),
            Value::Integer(integer) if !self.formats.is_empty() => {
                self.meaning(&integer.to_string())
            }
            Value::Real(real) if real.is_finite() && !self.formats.is_empty() => {
                self.meaning(&real.to_string())
            }
            _ => Meaning::Unchanged,
        };
        match meaning {
            Meaning::Number | Meaning::Unchanged => Ok(value),
            Meaning::Date(Reading::Certain(date)) => Ok(Value::text(date)),
            Meaning::Date(Reading::YearLast { spelling, mut dates }) => {
                // Without a proven order, both readings are equal.
                let order = self.orders[spelling].unwrap_or_default();
                dates[order].take().map(Value::text).ok_or(value)
            }
            Meaning::Unreadable => Err(value),
        }
    }

    /// Records a value in the statistics of its column. Returns `false` if it is no date, time or number.
    pub(crate) fn note(&self, found: &mut DateStats, value: &Value, line: usize) -> bool {
        let text = match value {
            Value::Text(text) if !text.trim_ascii().is_empty() => String::from_utf8_lossy(text),
            Value::Integer(integer) => integer.to_string().into(),
            Value::Real(real) if real.is_finite() => real.to_string().into(),
            _ => return true,
        };
        match self.meaning(&text) {
            Meaning::Unreadable => return false,
            Meaning::Unchanged => {}
            Meaning::Number => {
                let digits = compact_digits(text.trim());
                let may_be_date = found.numbers.note(&digits, line);
                found.has_other_numbers |= digits.len() != 8 && !may_be_date;
                let is_open = !found.has_other_numbers && found.compact.count == 0;
                if is_open && date::may_be_compact_date(&digits) {
                    found.compact.add(text.trim(), line);
                }
            }
            Meaning::Date(Reading::Certain(_)) => found.converted.add(&text, line),
            Meaning::Date(Reading::YearLast { spelling, dates }) => {
                found.converted.add(&text, line);
                match dates {
                    [Some(_), None] => found.only[spelling][0].add(&text, line),
                    [None, Some(_)] => found.only[spelling][1].add(&text, line),
                    [one, other] if one != other => found.either[spelling].add(&text, line),
                    _ => {}
                }
            }
        }
        true
    }

    /// Chooses the order of day and month from all values of the column `name`. In a column for times of day, a number
    /// may count seconds.
    ///
    /// # Errors
    /// The values are ambiguous, or contradict each other.
    pub(crate) fn settle(
        &mut self,
        name: &str,
        is_time_of_day: bool,
        found: &DateStats,
    ) -> Result<(), FileError> {
        self.has_converted = found.converted.count > 0;

        let wrong = |first: &Tally, reason: String| {
            Err(FileError::line(first.line, format!("column {name}: {:?} {reason}", first.text)))
        };
        if found.compact.count > 0 && !found.has_other_numbers {
            let reason = "may be a date or a number: use --date-format with a pattern such as %Y%m%d, or --date-format \
                          keep to store the number";
            return wrong(&found.compact, reason.to_owned());
        }

        if !is_time_of_day && let Some((first, formats)) = found.numbers.doubt() {
            let reason = format!(
                "may be a date or a number: use --date-format {} to convert it, or --date-format keep to store the number",
                formats.join(" or ")
            );
            return wrong(first, reason);
        }

        for (spelling, [day_first, month_first]) in YEAR_LAST.into_iter().enumerate() {
            let choice = format!("choose --date-format {day_first} or --date-format {month_first}");
            self.orders[spelling] = match found.only[spelling].each_ref().map(Tally::any) {
                [Some(day), Some(month)] => {
                    let Tally { text, line, .. } = day;
                    let reason = format!(
                        "begins with the month, but {text:?} in line {line} with the day: correct the file, or {choice} \
                         with --rejects"
                    );
                    return wrong(month, reason);
                }
                [Some(_), None] => Some(0),
                [None, Some(_)] => Some(1),
                [None, None] => match found.either[spelling].any() {
                    Some(first) => {
                        return wrong(
                            first,
                            format!("may begin with the day or the month: {choice}"),
                        );
                    }
                    None => None,
                },
            };
        }
        Ok(())
    }
}

/// A number without what programs do to a date such as 01012024: they append `.0`, drop the leading zero, or write
/// an exponent.
fn compact_digits(number: &str) -> Cow<'_, str> {
    if number.contains(['e', 'E'])
        && let Ok(real) = number.parse::<f64>()
        && real.is_finite()
    {
        return compact_digits(&real.to_string()).into_owned().into();
    }

    let digits = number.strip_suffix(".0").unwrap_or(number);
    if digits.len() != 7 {
        return digits.into();
    }
    let padded = format!("0{digits}");
    if date::may_be_compact_date(&padded) { padded.into() } else { digits.into() }
}
