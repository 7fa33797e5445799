//! Scans a file before sending it: validates all rows, detects the decimal separator, and infers the column types of a
//! new table.

use std::{collections::BTreeMap, ops::RangeInclusive};

use rq_client::Value;
use rq_rows::{
    FileError, Format,
    number::{self, Mark},
};
use rq_terminal::failure::Failure;
use rq_text::counted;

use crate::{
    dates::DateStats,
    job::{Job, failure, invalid},
    keys::Keys,
    notes, spellings,
    spool::Input,
    stats::{ColumnStats, Tally, truth},
    table::{Column, Kind, Origin, Table},
    walk::{CANCEL_CHECK_ROWS, Record, Walk},
};

/// The number of rows in a preview.
const PREVIEW_ROWS: usize = 5;

/// The result of checking a file.
#[derive(Clone, Debug)]
pub(crate) struct Checked {
    /// The target table. If it does not exist, its columns are inferred from the file.
    pub(crate) table: Table,
    /// The table's keys, with `--existing`.
    pub(crate) keys: Keys,
    /// With `--existing`, the range of each column's integers that follow a row without a value in it.
    pub(crate) after_gaps: BTreeMap<usize, RangeInclusive<i64>>,
    /// The empty strings of each column, unless the file is typed.
    pub(crate) empty_strings: Vec<Tally>,
    /// The decimal separator.
    pub(crate) mark: Mark,
    /// The number of readable rows.
    pub(crate) rows: u64,
    /// The number of rows without any value.
    pub(crate) blank: u64,
    /// The header line for the rejects file.
    pub(crate) header: String,
    /// The first rows, for the preview.
    pub(crate) first: Vec<Vec<(usize, Value)>>,
    /// What was decided, and how to override it.
    pub(crate) notes: Vec<String>,
}

/// The statistics of each column.
#[derive(Default)]
struct Found {
    columns: Vec<ColumnStats>,
    dates: Vec<DateStats>,
    /// The number of rows so far.
    rows: usize,
    after_gaps: BTreeMap<usize, RangeInclusive<i64>>,
}

/// Validates a file. With `--rejects`, unreadable rows are not an error here: they are rejected while sending.
pub(crate) fn check(
    job: &Job,
    file: &Input,
    mut table: Table,
    is_wanted: &dyn Fn() -> bool,
) -> Result<Checked, Failure> {
    let fail = |wrong: FileError| failure(&job.name, &wrong);
    table.adapt(&job.form, &job.rows).map_err(|reason| invalid(&reason))?;
    let (mut checked, Found { mut columns, dates, .. }) = loop {
        let aliases = table.aliases.len();
        let (checked, found) = scan(job, file, table, is_wanted).map_err(fail)?;
        if checked.table.aliases.len() == aliases {
            break (checked, found);
        }
        // Earlier rows may have used a key before it got its own column.
        table = checked.table;
    };
    let table = &mut checked.table;
    if table.columns.is_empty() {
        let lack = if checked.rows == 0 { "rows" } else { "values" };
        let reason = format!(
            "{} has no {lack}, so there are no columns to create table {} with",
            job.name, table.name
        );
        return Err(invalid(&reason));
    }
    table.expect_typed_columns().map_err(|reason| invalid(&reason))?;
    columns.resize_with(table.columns.len(), ColumnStats::default);
    if job.form.separator == b',' && job.rows.decimal.is_none() {
        find_lists(table, &mut columns);
    }
    checked.mark = mark(job, table, &columns).map_err(fail)?;
    for (key, column) in &table.aliases {
        let name = &table.columns[*column].name;
        checked
            .notes
            .push(format!("{name}: holds the key {key:?}, because column names ignore case"));
    }
    for (column, found) in table.columns.iter_mut().zip(&columns) {
        if column.origin == Origin::Inferred {
            let type_name = found.type_name(checked.mark, &job.form).to_owned();
            *column = Column::new(column.name.clone(), type_name, Origin::Inferred);
        }
        checked.notes.extend(notes::about(job, column, found, checked.mark));
    }
    for (column, found) in table.columns.iter_mut().zip(&dates) {
        let is_time_of_day = column.is_time_of_day();
        column.dates.settle(&column.name, is_time_of_day, found).map_err(fail)?;
        checked.notes.extend(notes::about_dates(column, found));
    }
    spellings::expect_one(job, file, table, &columns, checked.mark, is_wanted).map_err(fail)?;
    checked.empty_strings = columns.into_iter().map(|found| found.empty).collect();
    Ok(checked)
}

/// Reads all rows, and collects the statistics of each column.
fn scan(
    job: &Job,
    file: &Input,
    table: Table,
    is_wanted: &dyn Fn() -> bool,
) -> Result<(Checked, Found), FileError> {
    let mut walk = Walk::begin(job, file, table, "checking")?;
    let mut found = Found::default();
    let (mut rows, mut first) = (0, Vec::new());
    while let Some(record) = walk.next() {
        let record = match record {
            Ok(record) => record,
            Err(wrong) if wrong.text.is_some() && job.rows.rejects.is_some() => continue,
            Err(wrong) => return Err(wrong),
        };
        rows += 1;
        found.note(job, &mut walk.table, &record)?;
        if first.len() < PREVIEW_ROWS {
            first.push(record.cells);
        }
        if rows % CANCEL_CHECK_ROWS == 0 && !is_wanted() {
            break;
        }
    }
    let Walk { table, blank, header, empty_lines, notes, ragged, .. } = walk;
    let mut notes = [job.form.notes.clone(), notes, ragged.notes(&table)].concat();
    if empty_lines > 0 && !job.rows.keep_empty && !job.form.is_exact {
        let lines = counted(empty_lines, "empty line");
        notes.push(format!("the rows include {lines}, because the file has one column; use --skip-empty to skip them"));
    }
    let (keys, mark) = (Keys::default(), Mark::Point);
    let after_gaps = std::mem::take(&mut found.after_gaps);
    Ok((
        Checked {
            table,
            keys,
            after_gaps,
            empty_strings: Vec::new(),
            mark,
            rows,
            blank,
            header,
            first,
            notes,
        },
        found,
    ))
}

impl Found {
    /// Records the values of a row, and checks that they fit their columns.
    fn note(&mut self, job: &Job, table: &mut Table, record: &Record) -> Result<(), FileError> {
        self.columns.resize_with(table.columns.len(), ColumnStats::default);
        self.dates.resize_with(table.columns.len(), DateStats::default);
        let mut later_rounded = record.rounded.iter().peekable();
        for (index, value) in &record.cells {
            let rounded = later_rounded.next_if(|(column, _)| column == index);
            let column = &mut table.columns[*index];
            column.is_imported = true;

            let found = &mut self.columns[*index];
            if job.rows.existing.is_some()
                && found.values < self.rows
                && let Some(number) = integer(value)
            {
                let range = self.after_gaps.entry(*index).or_insert(number..=number);
                *range = number.min(*range.start())..=number.max(*range.end());
            }

            let may_be_invalid = if column.kind == Kind::Date {
                !column.dates.note(&mut self.dates[*index], value, record.line)
            } else if column.kind == Kind::Truth {
                matches!(value, Value::Text(text) if truth(text).is_none())
            } else if let Some((_, number)) = rounded {
                found.note_rounded(number, record.line);
                false
            } else {
                // A string for a numeric column is read as a number in every format.
                found.note(value, record.line, job.form.is_typed() && !column.is_numeric());
                column.is_numeric() && found.strings.count > 0
            };
            let may_be_rounded = [Mark::Point, Mark::Comma]
                .into_iter()
                .any(|mark| column.rounded_whole(value, mark).is_some());
            if !(may_be_invalid || may_be_rounded) || job.rows.rejects.is_some() {
                continue;
            }

            // The decimal separator is not known yet, so try both.
            let read = |mark| column.value(value.clone(), mark, job.rows.mixed);
            if let Err(reason) = read(Mark::Point)
                && read(Mark::Comma).is_err()
            {
                return Err(FileError::line(record.line, reason));
            }
        }
        self.rows += 1;
        Ok(())
    }
}

/// The integer that a value would be as a row ID. Spreadsheets write `7.0` in a column with gaps.
fn integer(value: &Value) -> Option<i64> {
    let text = match value {
        Value::Integer(integer) => return Some(*integer),
        Value::Real(real) => real.to_string(),
        Value::Text(text) => String::from_utf8_lossy(text).into_owned(),
        Value::Null | Value::Blob(_) => return None,
    };
    text.trim().split('.').next()?.parse().ok()
}

/// Whether a column's values are read as numbers.
fn is_numeric(column: &Column, found: &ColumnStats) -> bool {
    if column.origin == Origin::Inferred { !found.has_text() } else { column.is_numeric() }
}

/// Marks the new columns whose values are lists rather than numbers.
fn find_lists(table: &Table, columns: &mut [ColumnStats]) {
    let proven = [Mark::Point, Mark::Comma].map(|mark| {
        let mut pairs = table.columns.iter().zip(&*columns);
        pairs.any(|(column, found)| is_numeric(column, found) && found.commas.proves(mark))
    });
    for found in columns {
        found.has_lists = found.commas.are_lists(|mark| proven[mark as usize]);
    }
}

/// Detects the decimal separator from the values of all numeric columns.
fn mark(job: &Job, table: &Table, columns: &[ColumnStats]) -> Result<Mark, FileError> {
    let pairs =
        || table.columns.iter().zip(columns).filter(|(column, found)| is_numeric(column, found));
    let only = |mark: Mark| {
        pairs().filter_map(move |(column, found)| Some((column, found.only[mark as usize].any()?)))
    };
    let line = |(_, sample): &(&Column, &Tally)| sample.line;
    let wrong = |(column, sample): (&Column, &Tally), reason: String| {
        Err(FileError::line(
            sample.line,
            format!("column {}: {:?} {reason}", column.name, sample.text),
        ))
    };
    if let Some(decimal) = job.rows.decimal {
        let mark: Mark = decimal.into();
        let is_strict = !job.rows.mixed && job.rows.rejects.is_none();
        let refused =
            only(mark.other()).filter(|(column, _)| is_strict && column.origin != Origin::Inferred);
        return match refused.min_by_key(line) {
            Some(foreign) => {
                wrong(foreign, format!("is not a number with a decimal {}", mark.name()))
            }
            None => Ok(mark),
        };
    }
    // Spreadsheets write a byte-order mark, and in a column of integers a point is likelier to separate thousands.
    let may_have_commas = |column: &Column| {
        let is_of_integers = column.type_name.to_ascii_uppercase().contains("INT");
        let is_tabular = job.form.separator != b',' && job.form.format != Format::Ndjson;
        job.form.separator == b';' || is_tabular && (job.form.has_mark || is_of_integers)
    };
    let either = pairs().filter_map(|(column, found)| Some((column, found.either.any()?)));
    let doubtful =
        either.filter(|(column, sample)| may_have_commas(column) || sample.text.contains(','));
    match (only(Mark::Point).min_by_key(line), only(Mark::Comma).min_by_key(line)) {
        (Some((_, point)), Some(comma)) => {
            let reason = format!(
                "has a decimal comma, but {:?} in line {} has a decimal point: choose one with --decimal",
                point.text, point.line
            );
            wrong(comma, reason)
        }
        (None, Some(_)) => Ok(Mark::Comma),
        (Some(_), None) => Ok(Mark::Point),
        // Assume a decimal point unless the file suggests decimal commas.
        (None, None) => doubtful.min_by_key(line).map_or(Ok(Mark::Point), |sample| {
            let reading = number::read(&sample.1.text);
            let number = |mark| reading.as_ref().and_then(|it| it.with(mark)).unwrap_or_default();
            let reason = format!(
                "is {} with a decimal point and {} with a decimal comma: choose one with --decimal",
                number(Mark::Point),
                number(Mark::Comma)
            );
            wrong(sample, reason)
        }),
    }
}
