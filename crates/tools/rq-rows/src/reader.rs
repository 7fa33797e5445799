//! Reads the rows of a file in order.

use std::io::{BufRead, ErrorKind, Read};

use crate::{
    FileError, FileFormat, Format, Row, json,
    list::List,
    separated::{self, At},
    text::Decoded,
};

/// Maximum size of a row in bytes. A larger row indicates a missing quote.
pub(crate) const ROW_BYTES_MAX: usize = 128 << 20;

/// The most values in a row. It exceeds the columns of a table, because a spreadsheet may save thousands of empty ones.
pub(crate) const VALUES_MAX: usize = 20_000;

/// The error for a row with more than [`VALUES_MAX`] values.
pub(crate) const TOO_MANY_VALUES: &str =
    "the row has more than 20,000 values, and a table has at most 2,000 columns";

/// The number of values for which a row reserves space, since growing is slow.
pub(crate) const USUAL_VALUES: usize = 16;

/// Reads the rows of a file.
pub struct Reader {
    source: Box<dyn BufRead + Send>,
    form: FileFormat,
    lines: usize,
    list: List,
    shapes: json::Shapes,
    keeps_empty_lines: bool,
    is_ended: bool,
}

impl Reader {
    /// Creates a reader for a file in this format.
    pub fn new(source: impl Read + Send + 'static, form: FileFormat) -> Self {
        let source = Box::new(Decoded::new(source, form.encoding));
        let list = List::new(form.list_offset);
        Self {
            source,
            form,
            lines: 0,
            list,
            shapes: json::Shapes::default(),
            keeps_empty_lines: false,
            is_ended: false,
        }
    }

    /// From now on, returns empty lines as rows with one value, instead of skipping them.
    pub fn keep_empty_lines(&mut self) {
        self.keeps_empty_lines = true;
    }

    /// If the header has a space after every separator, ignores such spaces from now on. Returns whether it has.
    pub fn skip_spaces_like(&mut self, header: &Row) -> bool {
        let mut ends = separated::separators(&header.text, self.form.separator).peekable();
        let is_spaced =
            ends.peek().is_some() && ends.all(|end| header.text[end + 1..].starts_with(' '));
        self.form.skips_spaces = is_spaced && !self.form.is_exact && self.form.separator != b' ';
        self.form.skips_spaces
    }

    /// Skips rows of CSV or TSV without parsing them. An empty line counts as a row.
    ///
    /// # Errors
    /// The file cannot be read, or a quote is not closed.
    pub fn skip_rows(&mut self, count: usize) -> Result<(), FileError> {
        for _ in 0..count {
            if self.bytes()?.is_none() {
                break;
            }
        }
        Ok(())
    }

    /// Reads the bytes of a row, without its terminator.
    fn bytes(&mut self) -> Result<Option<Vec<u8>>, FileError> {
        let line = self.lines + 1;
        let mut row = Vec::new();
        let mut at = At::Begin;
        loop {
            let begin = row.len();
            let room = (ROW_BYTES_MAX + 1).saturating_sub(begin) as u64;
            let read = self.source.by_ref().take(room).read_until(self.form.line_end, &mut row);
            match read {
                Ok(0) if begin == 0 => return Ok(None),
                Ok(0) if row.len() <= ROW_BYTES_MAX => {
                    return Err(FileError::line(
                        line,
                        "a quote that is opened here is never closed",
                    ));
                }
                Ok(_) => self.lines += 1,
                // Report a decoding error at the line being read, not at the start of the row.
                Err(error) if error.kind() == ErrorKind::InvalidData => {
                    return Err(FileError::line(self.lines + 1, error.to_string()));
                }
                Err(error) => {
                    return Err(FileError::line(line, format!("it cannot be read: {error}")));
                }
            }
            if row.len() > ROW_BYTES_MAX {
                return Err(FileError::line(
                    line,
                    "the row has more than 128 MiB; a quote may be missing",
                ));
            }
            // Without a quote nothing can be open.
            if self.form.format == Format::Csv && (at == At::Quoted || row[begin..].contains(&b'"'))
            {
                at = row[begin..].iter().fold(at, |at, byte| at.pass(*byte, self.form.separator));
            }
            if at != At::Quoted {
                break;
            }
        }
        if row.last() == Some(&self.form.line_end) {
            row.pop();
        }
        if row.last() == Some(&b'\r') {
            row.pop();
        }
        Ok(Some(row))
    }

    /// Whether a row of CSV or TSV exceeds [`VALUES_MAX`]. Its values would take far more memory than its text.
    fn has_too_many_values(&self, text: &str) -> bool {
        let separator = self.form.separator;
        match self.form.format {
            _ if text.len() < VALUES_MAX => false,
            Format::Csv => separated::separators(text, separator).nth(VALUES_MAX - 1).is_some(),
            Format::Tsv => {
                text.bytes().filter(|byte| *byte == separator).nth(VALUES_MAX - 1).is_some()
            }
            Format::Ndjson => false,
        }
    }

    /// Reads the next row.
    fn read(&mut self) -> Result<Option<Row>, FileError> {
        loop {
            let next = if self.form.is_list {
                self.list.element(&mut self.source)?
            } else {
                let line = self.lines + 1;
                self.bytes()?.map(|bytes| (line, bytes))
            };
            let Some((line, bytes)) = next else { return Ok(None) };
            let text = String::from_utf8(bytes).expect("decoded text is split at ASCII characters");
            if line == 1 && self.form.names_separator {
                continue;
            }
            // Where an empty line is a string, so is a line of spaces.
            let is_row = self.keeps_empty_lines && (text.is_empty() || self.form.has_escapes());
            if text.trim_matches(' ').is_empty() && !is_row {
                continue;
            }
            if self.has_too_many_values(&text) {
                return Err(FileError::line(
                    line,
                    format!("{TOO_MANY_VALUES}; check --delimiter, and the line endings"),
                ));
            }

            let mut row = Row {
                line,
                names: None,
                shape: None,
                values: Vec::new(),
                rounded: Vec::new(),
                text,
            };
            let parsed = match self.form.format {
                Format::Csv => {
                    separated::csv(&row.text, &self.form, line == 1).map(|it| row.values = it)
                }
                Format::Tsv => separated::tsv(&row.text, &self.form).map(|it| row.values = it),
                Format::Ndjson => {
                    json::parse(&mut row, &mut self.shapes).map_err(|reason| (None, reason))
                }
            };
            return match parsed {
                Ok(()) => Ok(Some(row)),
                Err((column, reason)) => {
                    Err(FileError { line, column, reason, text: Some(row.text) })
                }
            };
        }
    }
}

impl Iterator for Reader {
    type Item = Result<Row, FileError>;

    fn next(&mut self) -> Option<Self::Item> {
        if self.is_ended {
            return None;
        }
        let read = self.read().transpose();
        self.is_ended = match &read {
            None => true,
            Some(Err(wrong)) => wrong.text.is_none(),
            Some(Ok(_)) => false,
        };
        read
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_row_with_too_many_values_is_refused_before_it_is_parsed() {
        let line = |values: usize, separator: &str| vec!["a"; values].join(separator);
        let object = |values: usize| {
            format!(
                "{{{}}}",
                Vec::from_iter((0..values).map(|key| format!("\"{key}\":1"))).join(",")
            )
        };
        for values in [VALUES_MAX, VALUES_MAX + 1] {
            for (name, text) in [
                ("a.csv", line(values, ",")),
                ("a.tsv", line(values, "\t")),
                ("a.ndjson", object(values)),
            ] {
                let form = FileFormat::find(
                    name.as_ref(),
                    &text.as_bytes()[..100],
                    &crate::FormatOptions::default(),
                )
                .unwrap();
                match Reader::new(std::io::Cursor::new(text), form).next().unwrap() {
                    Ok(row) => assert_eq!(row.values.len(), VALUES_MAX, "{name}"),
                    Err(error) => assert!(
                        values > VALUES_MAX && error.reason.contains(TOO_MANY_VALUES),
                        "{name}: {error}"
                    ),
                }
            }
        }
    }
}
