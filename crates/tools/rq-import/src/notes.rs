//! Describes what was decided about each column's values, and how to override it.

use rq_client::Value;
use rq_rows::{
    Format,
    number::{self, Mark},
};
use rq_text::command_line;

use crate::{
    dates::DateStats,
    job::Job,
    stats::{ColumnStats, Tally},
    table::{Column, Kind, Origin},
};

/// Common spellings of a missing value. Suggesting `--null` for any other text could discard data.
const NULL_MARKERS: [&str; 10] =
    ["NA", "N/A", "#N/A", "NaN", "NULL", "None", "nil", "\\N", "-", "?"];

/// Returns the notes about a column. Values that are stored as they are written need none.
pub(crate) fn about(job: &Job, column: &Column, found: &ColumnStats, mark: Mark) -> Vec<String> {
    let subject = Subject { job, column, found, mark };
    let decision = match column.origin {
        Origin::Inferred if job.form.is_typed() => subject.typed(),
        Origin::Inferred if column.kind == Kind::Plain => subject.text(),
        Origin::Inferred => subject.numeric(),
        Origin::Declared => subject.declared(),
        Origin::Chosen => None,
    };
    let notes = [
        decision,
        subject.truths(),
        subject.bytes(),
        subject.rounding(),
        subject.dropped_zeros(),
        subject.kept_prefix(),
    ];
    notes.into_iter().flatten().map(|note| format!("{}: {note}", column.name)).collect()
}

/// Returns the note about a column whose dates are stored in another spelling.
pub(crate) fn about_dates(column: &Column, found: &DateStats) -> Option<String> {
    if !column.dates.formats.is_empty() {
        return None;
    }
    let first = found.converted.any()?;
    let Ok(Value::Text(date)) = column.dates.convert(Value::text(&*first.text)) else {
        return None;
    };
    Some(format!(
        "{}: read as dates ({:?} in line {} is {}); use --date-format keep to keep the text",
        column.name,
        first.text,
        first.line,
        String::from_utf8_lossy(&date)
    ))
}

/// A column, with what was found in it.
struct Subject<'a> {
    job: &'a Job,
    column: &'a Column,
    found: &'a ColumnStats,
    mark: Mark,
}

impl Subject<'_> {
    /// The flag that gives the column this type.
    fn flag(&self, type_name: &str) -> String {
        command_line(&["--type", &format!("{}={type_name}", self.column.name)])
    }

    /// Explains the type of a new column in a file that tells strings from numbers.
    fn typed(&self) -> Option<String> {
        let Self { found, column, .. } = self;
        let is_json = self.job.form.format == Format::Ndjson;
        let are_all = |count| is_json && count > 0 && count == found.values;
        Some(match column.type_name.as_str() {
            "" => format!(
                "no type, so that its values keep their different types; use {} to convert them",
                self.flag("TYPE")
            ),
            "TEXT" if found.oversized.count > 0 => self.long_number()?,
            "REAL" if found.integers > 0 => {
                format!("REAL, also for its integers; use {} to keep them", self.flag("ANY"))
            }
            "TEXT" if are_all(found.byte_arrays) => {
                format!("TEXT, holding JSON arrays; use {} if they are bytes", self.flag("BLOB"))
            }
            "TEXT" if found.base64[0] > 0 && are_all(found.base64[0] + found.base64[1]) => {
                format!(
                    "TEXT; its values look like base64: use {} to decode them",
                    self.flag("BLOB")
                )
            }
            _ => return self.numeric(),
        })
    }

    /// Explains why a new column with numbers is TEXT.
    fn text(&self) -> Option<String> {
        let found = self.found;
        let numeric = self.flag("NUMERIC");
        if let Some(first) = found.strings.any().filter(|strings| strings.count == found.amounts) {
            return Some(format!(
                "TEXT, because {}; remove the currency or percent signs to store numbers",
                has(first)
            ));
        }
        if found.numbers == 0 {
            return None;
        }
        let reason = if let Some(first) = found.strings.any() {
            let marker = first.text.as_str();
            if NULL_MARKERS.iter().any(|known| known.eq_ignore_ascii_case(marker)) {
                format!(
                    "{}; use {} if that means NULL",
                    has(first),
                    command_line(&["--null", marker])
                )
            } else if found.numbers >= first.count {
                format!("{}; use {numeric} --mixed to store the numbers as numbers", has(first))
            } else {
                return None;
            }
        } else if let Some(first) = found.codes.any() {
            let mixed = if found.oversized.count > 0 { " --mixed" } else { "" };
            format!(
                "{}, which a number would not keep as it is; use {numeric}{mixed} to convert it",
                has(first)
            )
        } else if let Some((text, line)) = found.commas.first.as_ref().filter(|_| found.has_lists) {
            format!(
                "line {line} has {text:?}, which may be a list; use --decimal comma or --decimal point if it is a number"
            )
        } else if let Some(first) =
            found.only[self.mark.other() as usize].any().filter(|_| !found.has_addresses())
        {
            format!("{}, which is not a number with a decimal {}", has(first), self.mark.name())
        } else if found.oversized.count > 0 {
            return self.long_number();
        } else if found.has_exponent_codes() {
            format!(
                "{}, which may be a code; use {} if it is a number",
                has(&found.bare_exponents),
                self.flag("REAL")
            )
        } else {
            let others = if found.blobs > 0 {
                "it also has BLOBs"
            } else {
                "its values look like IP addresses"
            };
            format!("{others}; use {numeric} to store numbers")
        };
        Some(format!("TEXT, because {reason}"))
    }

    /// Explains that a new column is TEXT because of a number with many digits.
    fn long_number(&self) -> Option<String> {
        let first = self.found.oversized.any()?;
        Some(format!(
            "TEXT, because {}, which a REAL would round; use {} to store numbers",
            has(first),
            self.flag("REAL")
        ))
    }

    /// Explains how the numbers of a new column are read.
    fn numeric(&self) -> Option<String> {
        let mut reasons = Vec::new();
        if self.column.type_name == "NUMERIC" {
            reasons.push(format!(
                "because {}, which a REAL may round",
                has(&self.found.long_integers)
            ));
        }
        reasons.extend(self.localized());
        let advice = format!("use {} to keep the text", self.flag("TEXT"));
        (!reasons.is_empty())
            .then(|| format!("{}, {}; {advice}", self.column.type_name, reasons.join(", and ")))
    }

    /// Describes the first number that is not written as in SQL.
    fn localized(&self) -> Option<String> {
        let first = self.found.localized[self.mark as usize].any()?;
        let reading = number::read(&first.text)?;
        let number = reading.with(self.mark)?;
        let has_comma = self.mark == Mark::Comma && first.text.contains(',');
        let how = if has_comma { "a decimal comma" } else { "thousands separators" };
        Some(format!("read with {how} ({:?} in line {} is {number})", first.text, first.line))
    }

    /// Explains how the values for a column of an existing table are read.
    fn declared(&self) -> Option<String> {
        let Self { found, column, job, .. } = self;
        if column.is_numeric() && job.rows.decimal.is_none() {
            return Some(format!("{}; use --decimal to choose", self.localized()?));
        }
        let has_numbers = found.numbers > 0 && !found.has_text() && !job.form.is_typed();
        (column.type_name.is_empty() && has_numbers).then(|| {
            format!(
                "stored as text, because the column has no type; use {} to store numbers",
                self.flag("ANY")
            )
        })
    }

    /// Reports the strings that a query would not treat as the truth values that they seem to be.
    fn truths(&self) -> Option<String> {
        let Self { found, column, .. } = self;
        let first = found.truth_letters.any().filter(|letters| letters.count == found.values)?;
        (column.origin == Origin::Inferred && !self.job.form.is_typed()).then(|| {
            format!("TEXT, because {}; use {} to store 1 and 0", has(first), self.flag("BOOLEAN"))
        })
    }

    /// Reports what becomes of PostgreSQL's notation for bytes.
    fn bytes(&self) -> Option<String> {
        let Self { found, column, .. } = self;
        let first = found.postgres_bytes.any().filter(|_| !self.job.form.is_typed())?;
        match column.origin {
            Origin::Declared if column.decodes_bytes => Some(format!(
                "{}, which is stored as a BLOB; use {} to keep the text",
                has(first),
                self.flag("TEXT")
            )),
            Origin::Inferred if first.count == found.values => Some(format!(
                "TEXT, because {}; use {} if those are bytes",
                has(first),
                self.flag("BLOB")
            )),
            _ => None,
        }
    }

    /// Reports a number that the column cannot hold exactly.
    fn rounding(&self) -> Option<String> {
        let first = match Kind::of(&self.column.type_name) {
            Kind::Real => self.found.rounded.any(),
            Kind::Numeric => self.found.oversized.any(),
            Kind::Plain | Kind::Truth | Kind::Date | Kind::Any => None,
        }?;
        Some(format!(
            "{} in line {} is rounded; only a TEXT column keeps all digits",
            first.text, first.line
        ))
    }

    /// Reports zeros that a number does not keep, unless the user chose a numeric type.
    fn dropped_zeros(&self) -> Option<String> {
        if !self.column.is_numeric() || self.column.origin == Origin::Chosen {
            return None;
        }
        let (first, which) = match self.found.padded.any() {
            Some(first) => (first, "leading"),
            None => (self.found.decimals[self.mark as usize].significant_zeros()?, "trailing"),
        };
        let advice = match self.column.origin {
            Origin::Inferred => format!("use {} to keep them", self.flag("TEXT")),
            Origin::Declared | Origin::Chosen => "only a TEXT column keeps them".to_owned(),
        };
        Some(format!("{}, and a number drops its {which} zeros; {advice}", has(first)))
    }

    /// Reports a prefix that is stored, although it may not belong to the values.
    fn kept_prefix(&self) -> Option<String> {
        let found = self.found;
        if self.job.form.is_typed() || self.column.rejects_text() {
            return None;
        }
        if found.spaced > 1 && found.spaced == found.values && !self.job.rows.keep_spaces {
            return Some(
                "every value starts with a space, which is kept; use --trim to remove it"
                    .to_owned(),
            );
        }
        let first = found.escaped.any()?;
        Some(format!(
            "{}, and the apostrophe is kept; if it escapes a formula, export with rqsh --exact to have it removed",
            has(first)
        ))
    }
}

fn has(first: &Tally) -> String {
    format!("line {} has {:?}", first.line, first.text)
}
