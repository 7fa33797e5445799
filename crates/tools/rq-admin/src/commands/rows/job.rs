//! The settings of one import, and the error messages that its steps share.

use std::io;

use rq_client::Statement;
use rq_rows::{FileError, FileFormat};
use rq_terminal::{
    failure::{Exit, Failure},
    progress::ProgressMode,
};

use crate::cli;

/// A file to import, with its format and options.
#[derive(Clone, Debug)]
pub(super) struct Job {
    /// The file's name in messages.
    pub(super) name: String,
    pub(super) form: FileFormat,
    pub(super) rows: cli::Rows,
    /// Sent before each batch.
    pub(super) pragmas: Vec<Statement>,
    pub(super) is_quiet: bool,
    pub(super) progress: ProgressMode,
}

pub(super) fn unreadable(error: &io::Error) -> FileError {
    FileError::line(1, format!("cannot read the file: {error}"))
}

/// Reports an error in the file that was found before anything changed.
pub(super) fn failure(name: &str, wrong: &FileError) -> Failure {
    invalid(&format!("{name}:{wrong}"))
}

/// Reports that the file cannot be imported as requested, before anything changed.
pub(super) fn invalid(reason: &str) -> Failure {
    Failure::new(Exit::Invalid, format!("{reason}. Nothing was changed"))
}
