//! Recognizes the numbers in a date column that are neither Unix times nor Julian days, such as 20240131101500.
//!
//! `dates` handles those with eight digits, whose order of day and month is open too.

use rq_rows::date;

use crate::stats::Tally;

/// A way to write dates as numbers.
#[derive(Clone, Copy)]
struct Notation {
    /// The value of `--date-format` that converts it.
    format: &'static str,
    evidence: Evidence,
}

/// Which of a column's numbers must fit a notation for the column to be in doubt.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Evidence {
    /// One is enough, because no Unix time looks like it.
    One,
    /// One, if each number of a different length fits another notation.
    OneOfSameLength,
    /// All that fit no other notation, because some Unix times fit by chance.
    All,
}

const EXCEL: &str = "excel";

/// The number of whole digits in Excel's serial numbers from 1927 to 2173.
const EXCEL_DIGITS: usize = 5;

/// The field of a pattern for an optional fraction of a second.
const FRACTION: &str = "%.f";

const NOTATIONS: [Notation; 12] = {
    const fn of(format: &'static str, evidence: Evidence) -> Notation {
        Notation { format, evidence }
    }
    [
        of("%Y%m%d%H%M%S", Evidence::One),
        of("%Y%m%d%H%M%S%.f", Evidence::One),
        of("%d%m%Y%H%M%S", Evidence::All),
        of("%m%d%Y%H%M%S", Evidence::All),
        of("%Y%m%d%H%M%S%3f", Evidence::All),
        of("%Y%m%d%H%M", Evidence::All),
        of("%Y%m", Evidence::OneOfSameLength),
        of("%y%m%d", Evidence::OneOfSameLength),
        of("%d%m%y", Evidence::OneOfSameLength),
        of("%m%d%y", Evidence::OneOfSameLength),
        of("%Y", Evidence::OneOfSameLength),
        of(EXCEL, Evidence::OneOfSameLength),
    ]
};

impl Notation {
    /// Whether a number is a date of recent centuries in this notation.
    fn fits(self, number: &str) -> bool {
        let date = if self.format == EXCEL {
            number.parse().ok().filter(|serial| *serial >= 10_000.0).and_then(date::from_excel)
        } else if self.has_length_of(number)
            && number.contains('.') == self.format.ends_with(FRACTION)
        {
            date::convert(self.format, number)
        } else {
            None
        };
        date.is_some_and(|date| ("1900".."2200").contains(&date.as_str()))
    }

    /// Whether a number has the length of this notation. Excel's serial numbers before 1927 are shorter.
    fn has_length_of(self, number: &str) -> bool {
        if self.format == EXCEL {
            number.find('.').unwrap_or(number.len()) <= EXCEL_DIGITS
        } else {
            has_length_of_pattern(number, self.format)
        }
    }
}

/// What the numbers of a date column say about each notation.
#[derive(Clone, Debug, Default)]
pub(crate) struct DateNumbers {
    /// The first number that fits.
    first: [Tally; NOTATIONS.len()],
    is_ruled_out: [bool; NOTATIONS.len()],
}

impl DateNumbers {
    /// Records a number. Returns whether it is a date or a placeholder in any notation, including those of eight digits.
    pub(crate) fn note(&mut self, number: &str, line: usize) -> bool {
        if is_placeholder(number) {
            return true;
        }

        // A column may mix notations, so only a number that fits none suggests Unix times.
        let fitting = NOTATIONS.map(|notation| notation.fits(number));
        let may_be_date = fitting.contains(&true) || date::may_be_compact_date(number);
        for (index, notation) in NOTATIONS.into_iter().enumerate() {
            if fitting[index] && self.first[index].count == 0 {
                self.first[index].add(number, line);
            }
            self.is_ruled_out[index] |= match notation.evidence {
                Evidence::One => false,
                Evidence::OneOfSameLength => !may_be_date && !notation.has_length_of(number),
                Evidence::All => !may_be_date,
            };
        }
        may_be_date
    }

    /// The first number that may be a date, and the values of `--date-format` that would convert it.
    pub(crate) fn doubt(&self) -> Option<(&Tally, Vec<&'static str>)> {
        let possible = || {
            let indexes = (0..NOTATIONS.len()).filter(|index| !self.is_ruled_out[*index]);
            indexes.filter_map(|index| Some((self.first[index].any()?, NOTATIONS[index].format)))
        };
        let (first, _) = possible().min_by_key(|(first, _)| first.line)?;
        let formats = possible().filter(|(other, _)| other.line == first.line);
        Some((first, formats.map(|(_, format)| format).collect()))
    }
}

/// Whether a number means "unknown" or "never" in every notation.
fn is_placeholder(number: &str) -> bool {
    number.bytes().all(|digit| digit == b'0')
        || number.starts_with("9999")
        || ["-1", "2958465"].contains(&number)
}

/// Whether a number has as many digits as a pattern writes. A fraction of a second may have any length.
pub(crate) fn has_length_of_pattern(number: &str, pattern: &str) -> bool {
    let (number, pattern) = match pattern.strip_suffix(FRACTION) {
        Some(whole_pattern) => (number.split('.').next().unwrap_or(number), whole_pattern),
        None => (number, pattern),
    };
    // Each field has as many digits as its specifier has characters, except for the year.
    number.len() == pattern.len() + 2 * pattern.matches("%Y").count()
}
