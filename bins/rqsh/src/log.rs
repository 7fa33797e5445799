//! The session log: each statement with its time and outcome, written as a script that can be replayed.

use std::{
    fs::{File, OpenOptions},
    io::Write as _,
    os::unix::fs::OpenOptionsExt as _,
    time::Duration,
};

use jiff::Timestamp;
use rq_sql::token::{Token, TokenKind, tokens};
use rq_terminal::failure::{Exit, Failure};

use crate::{
    output::target::standard_stream,
    script::{Item, ItemKind},
    units::short,
};

/// An open session log.
pub(crate) struct Log {
    file: File,
    path: String,
    entries: u64,
}

impl Log {
    /// Opens a log for appending. A new file is readable only by its owner.
    ///
    /// # Errors
    /// The file cannot be written.
    pub(crate) fn open(path: &str) -> Result<Self, Failure> {
        let open = || OpenOptions::new().append(true).create(true).mode(0o600).open(path);
        let file = standard_stream(path).map_or_else(open, Ok);
        let file = file.map_err(|error| cannot(path, &error))?;
        Ok(Self { file, path: path.to_owned(), entries: 0 })
    }

    /// The log's path.
    pub(crate) fn path(&self) -> &str {
        &self.path
    }

    /// How many entries this shell has added.
    pub(crate) fn entries(&self) -> u64 {
        self.entries
    }

    /// Appends a statement or command. It is commented out unless it should be replayed.
    ///
    /// # Errors
    /// The file cannot be written.
    pub(crate) fn add(
        &mut self,
        item: &Item,
        (elapsed, outcome): (Duration, &str),
        runs_again: bool,
    ) -> Result<(), Failure> {
        let mut text = item.text.clone();
        let last = tokens(&text).filter(Token::is_significant).last();
        if item.kind == ItemKind::Statement
            && last.is_some_and(|it| it.kind != TokenKind::Semicolon)
        {
            // The statement may end in a comment.
            text.push_str(if text.contains("--") { "\n;" } else { ";" });
        }
        if !runs_again {
            text = format!("-- {}", text.replace('\n', "\n-- "));
        }
        let entry = format!("-- {:.3}, {}: {outcome}\n{text}\n", Timestamp::now(), short(elapsed));
        self.entries += 1;
        self.file.write_all(entry.as_bytes()).map_err(|error| cannot(&self.path, &error))
    }
}

fn cannot(path: &str, error: &std::io::Error) -> Failure {
    Failure::new(Exit::Failed, format!("the log {path} cannot be written: {error}"))
}
