//! The settings of one import, and the messages that its steps share.

use std::io;

use rq_client::Statement;
use rq_rows::{FileError, FileFormat};
use rq_terminal::{
    failure::{Exit, Failure},
    progress::ProgressMode,
};
use rq_text::counted;

use crate::cli::{self, Existing};

/// A file to import, with its format and options.
#[derive(Clone, Debug)]
pub(crate) struct Job {
    /// The file's name in messages.
    pub(crate) name: String,
    pub(crate) form: FileFormat,
    pub(crate) rows: cli::Rows,
    /// Sent before each batch.
    pub(crate) pragmas: Vec<Statement>,
    pub(crate) is_quiet: bool,
    pub(crate) progress: ProgressMode,
}

pub(crate) fn unreadable(error: &io::Error) -> FileError {
    FileError::line(1, format!("cannot read the file: {error}"))
}

/// Reports an error in the file that was found before anything changed.
pub(crate) fn failure(name: &str, wrong: &FileError) -> Failure {
    invalid(&format!("{name}:{wrong}"))
}

/// Reports that the file cannot be imported as requested, before anything changed.
pub(crate) fn invalid(reason: &str) -> Failure {
    Failure::new(Exit::Invalid, format!("{reason}. Nothing was changed"))
}

/// Describes the rows that were inserted.
pub(crate) fn inserted(count: u64, table: &str, existing: Option<Existing>) -> String {
    let how = if existing == Some(Existing::Update) { "or updated in" } else { "into" };
    format!("{} inserted {how} table {table}", counted(count, "row"))
}

/// Describes the rows that were not inserted because the table skipped them, or because they have no value.
pub(crate) fn omitted(skipped: u64, blank: u64, existing: Option<Existing>) -> String {
    let mut text = String::new();
    if skipped > 0 {
        let skipped = counted(skipped, "other row");
        text.push_str(&match existing {
            Some(_) => format!("; {skipped} already existed"),
            None => format!("; the table's ON CONFLICT clause or trigger skipped {skipped}"),
        });
    }
    if blank > 0 {
        let blank = counted(blank, "row");
        text.push_str(&format!(
            "; skipped {blank} without any value, which --keep-empty would insert"
        ));
    }
    text
}
