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
    digits: usize,
    evidence: Evidence,
}

/// Which of a column's numbers must fit a notation for the column to be in doubt.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Evidence {
    /// One is enough, because no Unix time looks like it.
    One,
    /// One, if no other number has a different length.
    OneOfSameLength,
    /// All, because some Unix times fit by chance.
    All,
}

const EXCEL: &str = "excel";

const NOTATIONS: [Notation; 9] = {
    const fn of(format: &'static str, digits: usize, evidence: Evidence) -> Notation {
        Notation { format, digits, evidence }
    }
    [
        of("%Y%m%d%H%M%S", 14, Evidence::One),
        of("%Y%m%d%H%M%S%3f", 17, Evidence::All),
        of("%Y%m%d%H%M", 12, Evidence::All),
        of("%Y%m", 6, Evidence::OneOfSameLength),
        of("%y%m%d", 6, Evidence::OneOfSameLength),
        of("%d%m%y", 6, Evidence::OneOfSameLength),
        of("%m%d%y", 6, Evidence::OneOfSameLength),
        of("%Y", 4, Evidence::OneOfSameLength),
        of(EXCEL, 5, Evidence::OneOfSameLength),
    ]
};

impl Notation {
    /// Whether a number is a date of recent centuries in this notation.
    fn fits(self, number: &str) -> bool {
        let date = if self.format == EXCEL {
            number.parse().ok().filter(|serial| *serial >= 10_000.0).and_then(date::from_excel)
        } else if number.len() == self.digits {
            date::convert(self.format, number)
        } else {
            None
        };
        date.is_some_and(|date| ("1900".."2200").contains(&date.as_str()))
    }

    /// Whether a number has the length of this notation. Excel's serial numbers before 1927 are shorter.
    fn has_length_of(self, number: &str) -> bool {
        if self.format == EXCEL {
            number.find('.').unwrap_or(number.len()) <= self.digits
        } else {
            number.len() == self.digits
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
    /// Records a number.
    pub(crate) fn note(&mut self, number: &str, line: usize) {
        // These mean "unknown" and "never" in every notation.
        if number == "0" || number.starts_with("9999") || number == "2958465" {
            return;
        }

        let states = self.first.iter_mut().zip(&mut self.is_ruled_out);
        for (notation, (first, is_ruled_out)) in NOTATIONS.into_iter().zip(states) {
            if *is_ruled_out {
                continue;
            }
            *is_ruled_out = match notation.evidence {
                Evidence::One => false,
                Evidence::OneOfSameLength => !notation.has_length_of(number),
                Evidence::All => !notation.fits(number),
            };
            if first.count == 0 && notation.fits(number) {
                first.add(number, line);
            }
        }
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
