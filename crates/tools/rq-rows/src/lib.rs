//! Files of rows as people save them: CSV, TSV and JSON, in their encodings, with their separators and numbers.
//!
//! [`FileFormat::find`] detects a file's format from its beginning, and [`FileFormat::examine`] settles what needs the whole file; a
//! [`Reader`] returns its rows; [`number`] and [`date`] parse localized values. Nothing is guessed silently: a decision
//! is recorded in [`FileFormat::notes`] with the option that overrides it, and ambiguous input is an error that names its position.
//! [`exact`] is the CSV dialect that keeps types, and [`script`] reads SQL scripts in the same encodings.
//! [`migration`] selects the statements to run from the file of a migration tool.

mod envelope;
mod form;
mod json;
mod list;
mod reader;
mod separated;
mod tabs;
mod text;

pub mod date;
pub mod exact;
pub mod migration;
pub mod number;
pub mod script;

use std::{fmt, sync::Arc};

use rq_sql::Value;

pub use self::{
    form::{FileFormat, Format, FormatOptions},
    reader::Reader,
    text::{Encoding, encoding},
};

/// The error for JSON that holds a table in a layout that is not supported.
pub const NOT_OBJECTS: &str = "this JSON seems to hold a table, but not as one object per row; convert it to \
                               [{\"column\": value, ...}, ...], in pandas with orient=\"records\", or use \
                               --json-key '' if the object is one row";

/// A row of a file.
#[derive(Clone, Debug, PartialEq)]
pub struct Row {
    /// The line it begins on, from 1.
    pub line: usize,
    /// The names of its values, if it has its own.
    pub names: Option<Arc<[String]>>,
    /// A number that only rows with the same `names` have, unless the file has too many different ones.
    pub shape: Option<usize>,
    /// Its values.
    pub values: Vec<Value>,
    /// The JSON numbers that have more digits than their `values`: the position and the text of each.
    pub rounded: Vec<(usize, String)>,
    /// Its original text, converted to UTF-8.
    pub text: String,
}

impl Row {
    /// Whether it is an empty line.
    pub fn is_empty_line(&self) -> bool {
        self.text.is_empty()
    }

    /// Whether it has no value at all, as spreadsheets write rows that look empty.
    pub fn is_blank(&self) -> bool {
        self.names.is_none() && self.values.iter().all(|value| *value == Value::Null)
    }
}

/// What is wrong with a file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FileError {
    /// The line number, from 1; the first line of a multi-line row.
    pub line: usize,
    /// The column of the row, from 1, if it is one value that is wrong.
    pub column: Option<usize>,
    /// The problem, and how to fix it.
    pub reason: String,
    /// The row's original text, if reading can continue after it.
    pub text: Option<String>,
}

impl FileError {
    /// Creates an error for a line.
    pub fn line(line: usize, reason: impl Into<String>) -> Self {
        Self { line, column: None, reason: reason.into(), text: None }
    }

    /// Creates an error for a value.
    pub fn value(line: usize, column: usize, reason: impl Into<String>) -> Self {
        Self { column: Some(column), ..Self::line(line, reason) }
    }
}

impl fmt::Display for FileError {
    /// Formats the part of the message after `FILE:`.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        // The reason may quote a value of any length.
        let reason = rq_text::shortened(&self.reason);
        match self.column {
            Some(column) => write!(f, "{}: column {column}: {reason}", self.line),
            None => write!(f, "{}: {reason}", self.line),
        }
    }
}
