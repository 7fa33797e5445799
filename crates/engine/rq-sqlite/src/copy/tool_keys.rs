//! Enforces foreign keys in a script as rq's tools ask for it, by a PRAGMA before its first statement.
//!
//! Statements run with ordinary enforcement until one fails on a foreign key. That one and the rest then skip the
//! checks, and the script fails at its end if it has left a new orphan. A drop is checked in the same way.

use rq_sql::{
    classify::begins_with,
    foreign_keys::{ENFORCE, OrphanCount, TableRemoval, drop_exception_length},
    sqlite_messages::is_missing_parent,
};
use rusqlite::Connection;

use super::{
    postponed_keys::{ENFORCEMENT, execute_unenforced},
    script::ScriptError,
};
use crate::{
    apply::foreign_keys::{query_texts, skip_checks},
    error::SqliteError,
};

/// Returns a row if a table may have a deferred foreign key.
const DEFERRED_KEY: &str =
    "SELECT name FROM main.sqlite_schema WHERE type = 'table' AND sql LIKE '%deferred%' LIMIT 1";

/// The enforcement that a tool has turned on.
pub(super) struct ToolKeys {
    /// Whether `DROP TABLE` runs without enforcement.
    has_drop_exception: bool,
    /// `None` as long as SQLite has checked every statement.
    unchecked: Option<Unchecked>,
    skips_checks: bool,
}

/// The first statement that SQLite has not checked.
struct Unchecked {
    line: usize,
    statement: String,
    /// The orphans before that statement.
    orphans: OrphanCount,
}

impl ToolKeys {
    /// Whether a statement is the PRAGMA of a tool.
    pub(super) fn is_pragma(statement: &str) -> bool {
        drop_exception_length(statement).is_some() || statement.starts_with(ENFORCE)
    }

    /// Runs that PRAGMA. It does nothing in a transaction, or if foreign keys are enforced already.
    pub(super) fn begin(
        connection: &Connection,
        pragma: &str,
    ) -> Result<Option<Self>, SqliteError> {
        if !connection.is_autocommit() || connection.db_config(ENFORCEMENT)? {
            return Ok(None);
        }
        connection.set_db_config(ENFORCEMENT, true)?;
        let has_drop_exception = drop_exception_length(pragma).is_some();
        Ok(Some(Self { has_drop_exception, unchecked: None, skips_checks: false }))
    }

    /// Runs a statement that starts on `line`.
    pub(super) fn execute(
        &mut self,
        connection: &Connection,
        statement: &str,
        line: usize,
    ) -> Result<(), SqliteError> {
        // A deferred key fails only at the COMMIT, when the statement that caused it cannot be repeated.
        if !self.skips_checks
            && begins_with(statement, &["begin", "savepoint"])
            && !query_texts(connection, DEFERRED_KEY)?.is_empty()
        {
            self.count_orphans(connection, statement, line)?;
            self.skips_checks = true;
            skip_checks(connection, true);
        }

        let removal = TableRemoval::parse(statement);
        let is_exempt = self.has_drop_exception && removal.is_some();
        if is_exempt {
            self.count_orphans(connection, statement, line)?;
        }
        if let Some((unchecked, removal)) = self.unchecked.as_mut().zip(removal) {
            unchecked.orphans.before_removal(&removal, &mut |sql| query_texts(connection, sql))?;
        }
        if is_exempt {
            return execute_unenforced(connection, statement);
        }

        match connection.execute_batch(statement).map_err(SqliteError::from) {
            Err(error) if !self.skips_checks && is_missing_parent(&error.message) => {
                self.count_orphans(connection, statement, line)?;
                self.skips_checks = true;
                skip_checks(connection, true);
                self.execute(connection, statement, line)
            }
            result => result,
        }
    }

    /// Ends the enforcement, at the end of the script or before its own `PRAGMA foreign_keys`.
    ///
    /// # Errors
    /// The script has left a new orphan. The error names the first statement that was not checked.
    pub(super) fn finish(self, connection: &Connection) -> Result<(), ScriptError> {
        skip_checks(connection, false);
        let Some(Unchecked { line, statement, mut orphans }) = self.unchecked else {
            return Ok(());
        };
        let found = orphans.find_violation(&mut |sql| query_texts(connection, sql));
        match found.unwrap_or_else(|error| Some(error.message)) {
            Some(message) => Err(ScriptError::in_statement(line, &statement, message)),
            None => Ok(()),
        }
    }

    /// Counts the existing orphans, unless that was done before an earlier statement.
    fn count_orphans(
        &mut self,
        connection: &Connection,
        statement: &str,
        line: usize,
    ) -> Result<(), SqliteError> {
        if self.unchecked.is_none() {
            let orphans = OrphanCount::of_database(&mut |sql| query_texts(connection, sql))?;
            self.unchecked = Some(Unchecked { line, statement: statement.to_owned(), orphans });
        }
        Ok(())
    }
}
