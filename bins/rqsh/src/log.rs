//! The log of a session: each statement with its time and how it went, as a script that can be run again.

use std::{
    fs::{File, OpenOptions},
    io::Write as _,
    os::unix::fs::OpenOptionsExt as _,
    time::Duration,
};

use jiff::Timestamp;
use rq_terminal::failure::{Exit, Failure};

use crate::statement::short;

/// A log.
pub(crate) struct Log {
    file: File,
    path: String,
}

impl Log {
    /// Opens a log, which only its owner may read. What is in it stays.
    ///
    /// # Errors
    /// It cannot be written.
    pub(crate) fn open(path: &str) -> Result<Self, Failure> {
        let file = OpenOptions::new().append(true).create(true).mode(0o600).open(path);
        let file = file.map_err(|error| cannot(path, &error))?;
        Ok(Self { file, path: path.to_owned() })
    }

    /// Where it is.
    pub(crate) fn path(&self) -> &str {
        &self.path
    }

    /// Adds a statement or command.
    ///
    /// # Errors
    /// It cannot be written.
    pub(crate) fn add(
        &mut self,
        text: &str,
        elapsed: Duration,
        outcome: &str,
    ) -> Result<(), Failure> {
        let now = Timestamp::now();
        let entry = format!("-- {now:.3}, {}: {outcome}\n{text}\n", short(elapsed));
        self.file.write_all(entry.as_bytes()).map_err(|error| cannot(&self.path, &error))
    }
}

fn cannot(path: &str, error: &std::io::Error) -> Failure {
    Failure::new(Exit::Failed, format!("the log {path} cannot be written: {error}"))
}
