//! Iterates over the rows of a file, and maps each value to a table column.

use std::{collections::HashMap, sync::Arc};

use rq_client::Value;
use rq_rows::{FileError, Format, Reader, Row, exact};
use rq_text::counted;

use crate::{
    cli,
    header::{self, name},
    job::{Job, unreadable},
    ragged::RaggedRows,
    spool::Input,
    table::{Origin, REASON, Table},
};

/// The number of rows between checks for cancellation.
pub(crate) const CANCEL_CHECK_ROWS: u64 = 4096;

/// How many rows are searched for a header.
const HEADER_SEARCH_ROWS: usize = 20;

/// A row whose values are mapped to table columns.
#[derive(Clone, Debug)]
pub(crate) struct Record {
    /// The line where it starts.
    pub(crate) line: usize,
    /// Its original text in the file.
    pub(crate) text: String,
    /// Columns of the table and their values.
    pub(crate) cells: Vec<(usize, Value)>,
    /// The columns whose values are JSON numbers that a REAL would round, and those numbers, in the order of `cells`.
    pub(crate) rounded: Vec<(usize, String)>,
}

/// An iterator over the records of a file.
pub(crate) struct Walk {
    reader: Reader,
    pub(crate) table: Table,
    /// The table column for each position in a row, or `None` to skip that position. Absent for JSON, where each row
    /// names its columns.
    layout: Option<Vec<Option<usize>>>,
    /// The column for each key of a JSON object, by its [`Row::shape`].
    named_layouts: HashMap<Option<usize>, Vec<Option<usize>>>,
    options: cli::Rows,
    /// Whether the file is an exact export, which has no accidental empty rows.
    is_exact: bool,
    /// Whether the spaces after delimiters are ignored.
    is_spaced: bool,
    /// In a single-column file: the next empty line and how many are left, and the row after them.
    gap: Option<(Row, u64)>,
    after_gap: Option<Result<Row, FileError>>,
    has_values: bool,
    /// How many empty lines were returned as rows.
    pub(crate) empty_lines: u64,
    /// How many rows without any value were skipped.
    pub(crate) blank: u64,
    /// The header line for the rejects file.
    pub(crate) header: String,
    /// The decisions about the header.
    pub(crate) notes: Vec<String>,
    /// The rows that `--ragged` has accepted.
    pub(crate) ragged: RaggedRows,
}

impl Walk {
    /// Starts reading, and consumes the header if there is one. A new table gets its columns from the header.
    pub(crate) fn begin(
        job: &Job,
        file: &Input,
        table: Table,
        what: &'static str,
    ) -> Result<Self, FileError> {
        let content =
            file.read_with_progress(what, job.progress).map_err(|error| unreadable(&error))?;
        let mut walk = Self {
            reader: Reader::new(content, job.form.clone()),
            table,
            layout: None,
            named_layouts: HashMap::new(),
            options: job.rows.clone(),
            is_exact: job.form.is_exact,
            is_spaced: false,
            gap: None,
            after_gap: None,
            has_values: false,
            empty_lines: 0,
            blank: 0,
            header: String::new(),
            notes: Vec::new(),
            ragged: RaggedRows::default(),
        };
        if job.form.format == Format::Ndjson {
            return Ok(walk);
        }
        walk.reader.skip_rows(job.rows.leading_lines.unwrap_or_default())?;
        let (mut names, mut line) = (job.rows.columns.clone(), 1);
        if !job.rows.no_header {
            (names, line) = walk.read_header()?;
        } else if names.is_empty() {
            if walk.table.is_new && walk.table.columns.is_empty() {
                let reason = "without a header, a new table needs column names: use --columns";
                return Err(FileError::line(1, reason));
            }
            names = walk.table.columns.iter().map(|column| column.name.clone()).collect();
        }
        let separator = char::from(job.form.separator).to_string();
        if walk.is_exact {
            // The rejects file is exact too, and its first column is the reason.
            let all = [REASON].into_iter().chain(names.iter().map(String::as_str));
            walk.header = exact::header(all, &separator, false);
        } else {
            if walk.header.is_empty() {
                let quoted = names.iter().map(|name| match job.form.format {
                    Format::Csv => format!("\"{}\"", name.replace('"', "\"\"")),
                    Format::Tsv | Format::Ndjson => name.clone(),
                });
                walk.header = quoted.collect::<Vec<_>>().join(&separator);
            }
            let space = if walk.is_spaced { " " } else { "" };
            walk.header = format!("{REASON}{separator}{space}{}", walk.header);
        }
        walk.layout = Some(match header::layout(&mut walk.table, &names, line) {
            Ok(layout) => layout,
            Err(wrong) => return Err(walk.with_advice(wrong)),
        });
        if names.len() == 1 {
            walk.reader.keep_empty_lines();
        }
        Ok(walk)
    }

    /// Consumes the header, and returns the column names and the header's line. Keeps its text if it has these names.
    fn read_header(&mut self) -> Result<(Vec<String>, usize), FileError> {
        let mut row = self.header_row(self.options.header.unwrap_or(1))?;
        let first_line = row.line;
        // A spreadsheet saves the empty rows above a table as delimiters.
        while row.values.iter().all(|value| name(value).is_empty()) && !self.is_exact {
            if !self.options.columns.is_empty() {
                let reason = "this line has no column names; give the line of the header with --header, or use --no-header";
                return Err(FileError::line(row.line, reason));
            }
            row = self.header_row(row.line + 1)?;
        }
        let line = row.line;
        if line != first_line {
            self.notes.push(format!(
                "line {line} is the header, because the lines above it are empty; use --no-header if it is data"
            ));
        }
        self.is_spaced =
            !self.options.keep_spaces && !self.options.trim && self.reader.skip_spaces_like(&row);
        if self.is_spaced {
            let note = "spaces after the delimiter are ignored, because the header has them too; use --keep-spaces to keep them";
            self.notes.push(note.to_owned());
        }
        let mut found: Vec<_> = row.values.iter().map(name).collect();
        // Drop the trailing empty columns that spreadsheets write.
        found.truncate(found.iter().rposition(|name| !name.is_empty()).map_or(0, |last| last + 1));
        let given = &self.options.columns;
        if !given.is_empty() {
            let names_extra_values = self.options.ragged && given.len() > found.len();
            if given.len() != found.len() && !names_extra_values {
                let reason =
                    format!("--columns lists {}, but the header has {}", given.len(), found.len());
                return Err(FileError::line(line, reason));
            }
            return Ok((given.clone(), line));
        }
        if self.table.is_new && self.options.header.is_none() && !self.is_exact {
            self.notes.extend(header::doubt(&found, line)?);
        }
        // A resumed load must match the column names of the table that it created.
        let distinct = header::distinct(&found);
        let is_usable =
            self.table.is_new || distinct.iter().all(|name| self.table.position(name).is_some());
        if distinct == found || !is_usable {
            self.header = row.text;
            return Ok((found, line));
        }
        for (new, old) in distinct.iter().zip(&found).filter(|(new, old)| new != old) {
            let reason = if old.is_empty() {
                "it has no name".to_owned()
            } else {
                format!("{old:?} is taken")
            };
            self.notes.push(format!(
                "{new}: named after its position, because {reason}; use --columns to name it"
            ));
        }
        Ok((distinct, line))
    }

    /// Reads the next row. Empty lines in a single-column file are rows, unless its only ones are at its end, where
    /// editors add them.
    fn next_row(&mut self) -> Option<Result<Row, FileError>> {
        if let Some((row, left)) = self.gap.take() {
            self.gap = (left > 1).then(|| (Row { line: row.line + 1, ..row.clone() }, left - 1));
            self.empty_lines += 1;
            return Some(Ok(row));
        }
        let first = match self.after_gap.take().or_else(|| self.reader.next())? {
            Ok(row) if row.is_empty_line() => row,
            other => {
                self.has_values = true;
                return Some(other);
            }
        };
        let mut count = 1;
        self.after_gap = self.reader.find(|row| {
            let is_empty = row.as_ref().is_ok_and(Row::is_empty_line);
            count += u64::from(is_empty);
            !is_empty
        });
        let is_padding = self.after_gap.is_none() && self.has_values && self.empty_lines == 0;
        if self.options.skip_empty || is_padding && !self.options.keep_empty && !self.is_exact {
            self.blank += count;
        } else {
            self.gap = Some((first, count));
        }
        self.next_row()
    }

    /// Whether a row without any value is data. Spreadsheets write such rows by accident, but never as `\N`.
    fn keeps_blank(&self, row: &Row) -> bool {
        let is_single =
            row.values.len() == 1 && self.layout.as_ref().is_some_and(|it| it.len() == 1);
        let is_meant = self.is_exact || is_single || row.text.contains("\\N");
        self.options.keep_empty || is_meant && !self.options.skip_empty
    }

    /// Maps the members of a JSON object to their columns.
    fn arrange_named(&mut self, names: &Arc<[String]>, mut row: Row) -> Result<Record, FileError> {
        let line = row.line;
        if self.holds_table(names, &row.values) {
            return Err(FileError::line(line, rq_rows::NOT_OBJECTS));
        }
        let wrong = |reason| FileError { line, column: None, reason, text: Some(row.text.clone()) };

        // A new alias can change the column of another key.
        let is_known = row.shape.is_some() && self.named_layouts.contains_key(&row.shape);
        if !is_known || !self.table.aliases.is_empty() {
            self.named_layouts.insert(row.shape, self.table.columns_for(names).map_err(wrong)?);
        }
        let columns = &self.named_layouts[&row.shape];

        let mut rounded = Vec::new();
        for (position, number) in row.rounded {
            let Some(column) = columns[position] else { continue };
            if self.table.columns[column].keeps_digits() {
                row.values[position] = Value::text(&*number);
            }
            rounded.push((column, number));
        }

        let mut cells = Vec::with_capacity(row.values.len());
        for (index, mut value) in columns.iter().copied().zip(row.values) {
            let Some(index) = index else { continue };
            let column = &self.table.columns[index];
            if !self.is_exact || column.origin == Origin::Chosen {
                value = column.of_json(value, self.options.mixed).map_err(wrong)?;
            }
            cells.push((index, value));
        }
        Ok(Record { line, text: row.text, cells, rounded })
    }

    /// Whether an object for a new table is itself a result with rows, as in a response of rq.
    fn holds_table(&self, names: &[String], values: &[Value]) -> bool {
        let has_arrays = |(name, value): (&String, &Value)| {
            ["values", "rows", "data"].contains(&name.as_str())
                && matches!(value, Value::Text(text) if text.starts_with(b"[["))
        };
        let may_be_result = self.table.is_new && !self.is_exact && self.options.json_key.is_none();
        may_be_result
            && names.iter().any(|name| name == "columns")
            && names.iter().zip(values).any(has_arrays)
    }

    /// Applies `--null` to a quoted string too, if its column could not hold it as a string.
    fn replace_null_markers(&self, record: &mut Record) {
        let Some(marker) = &self.options.null else { return };
        for (column, value) in &mut record.cells {
            let is_marker = matches!(value, Value::Text(text) if text == marker.as_bytes());
            if is_marker && self.table.columns[*column].rejects_text() {
                *value = Value::Null;
            }
        }
    }

    /// Returns the header row: the first non-empty one at or after this line.
    fn header_row(&mut self, line: usize) -> Result<Row, FileError> {
        for row in self.reader.by_ref() {
            match row {
                // Skip the lines above the table, even malformed ones.
                Ok(row) if row.line < line => {}
                Err(wrong) if wrong.line < line && wrong.text.is_some() => {}
                row => return row,
            }
        }
        Err(FileError::line(
            line,
            if line == 1 { "the file is empty" } else { "there is no such line" },
        ))
    }

    /// Extends an error about the header with a hint, if a later line looks like the real header.
    fn with_advice(mut self, mut wrong: FileError) -> FileError {
        let table = &self.table;
        let is_header = |row: &Row| {
            let names = row.values.iter().map(name).filter(|name| !name.is_empty());
            row.values.len() > 1
                && names.clone().count() > 1
                && names.clone().all(|name| table.position(&name).is_some())
        };
        let found = self.reader.by_ref().take(HEADER_SEARCH_ROWS).flatten().find(is_header);
        if let Some(row) = found.filter(|_| !self.table.is_new) {
            wrong.reason.push_str(&format!(
                ". Line {} looks like the header: --header {}",
                row.line, row.line
            ));
        }
        wrong
    }

    /// Maps the values of a row to their columns.
    fn arrange(&mut self, mut row: Row) -> Result<Record, FileError> {
        if let Some(names) = row.names.take() {
            return self.arrange_named(&names, row);
        }
        let Row { line, mut values, text, .. } = row;
        let wrong =
            |column, reason: String| FileError { line, column, reason, text: Some(text.clone()) };
        let layout = self.layout.as_deref().unwrap_or_default();
        while values.len() > layout.len() && values.last() == Some(&Value::Null) {
            values.pop();
        }
        let (length, expected) = (values.len(), layout.len());
        // A single name above several columns is probably a title, not the header.
        let may_be_title = self.table.is_new && expected == 1;
        let is_header_chosen = self.options.header.is_some() || !self.options.columns.is_empty();
        let accepted = if length == expected {
            Ok(())
        } else if self.options.ragged && (is_header_chosen || !may_be_title) {
            self.ragged.accept(&mut self.table, layout, length, line)
        } else if may_be_title {
            Err(format!(
                "if these are the column names: --header {line}; if the file has one column, name a --delimiter that it does not use"
            ))
        } else {
            Err("use --ragged if the rows differ in length".to_owned())
        };
        if let Err(advice) = accepted {
            let found = counted(length, "value");
            let reason = format!("the row has {found} instead of {expected}; {advice}");
            return Err(wrong((length > expected).then_some(expected + 1), reason));
        }
        let extra_columns = self.ragged.extra_columns.iter().copied().map(Some);
        let columns = layout.iter().copied().chain(extra_columns);
        let mut cells = Vec::with_capacity(values.len());
        cells.extend(columns.zip(values).filter_map(|(column, value)| Some((column?, value))));
        Ok(Record { line, text, cells, rounded: Vec::new() })
    }
}

impl Iterator for Walk {
    type Item = Result<Record, FileError>;

    fn next(&mut self) -> Option<Self::Item> {
        loop {
            let mut row = match self.next_row()? {
                Ok(row) => row,
                Err(wrong) => return Some(Err(wrong)),
            };
            if self.options.trim {
                row.values.iter_mut().for_each(trim);
            }
            if row.is_blank() && !self.keeps_blank(&row) {
                self.blank += 1;
                continue;
            }
            let mut record = self.arrange(row);
            if let Ok(record) = &mut record {
                self.replace_null_markers(record);
            }
            return Some(record);
        }
    }
}

/// Trims whitespace. A value with only whitespace becomes NULL.
fn trim(value: &mut Value) {
    if let Value::Text(text) = value
        && text.first().is_some_and(u8::is_ascii_whitespace)
            | text.last().is_some_and(u8::is_ascii_whitespace)
    {
        let trimmed = text.trim_ascii();
        *value = if trimmed.is_empty() { Value::Null } else { Value::Text(trimmed.to_vec()) };
    }
}
