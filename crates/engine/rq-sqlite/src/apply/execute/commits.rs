//! Runs a transaction under `PRAGMA check_each_commit`, with which rq's tools enclose a script that enforces foreign keys.
//!
//! The script's own transactions are then savepoints, whose release SQLite does not check. The script must still stop
//! where it would on a connection of its own, although a later statement might repair the violation.

use rq_sql::SqlError;
use rusqlite::ffi;

use super::{Execution, StatementResult};
use crate::{
    apply::{plan::Stop, transaction::foreign_key_violation},
    entry::Mode,
};

impl Execution<'_> {
    /// Runs the PRAGMA. It has an effect only in a transaction that lasts for its request, and that any error ends.
    pub(super) fn check_each_commit(&mut self) -> StatementResult {
        if self.is_one_transaction() {
            self.script_depth.get_or_insert(self.transaction.depth());
        }
        self.done_result()
    }

    /// Whether all statements of the request form one transaction.
    pub(super) fn is_one_transaction(&self) -> bool {
        self.request.transaction
            || matches!(self.request.mode, Mode::Session(_)) && self.transaction.is_open()
    }

    /// Returns the error of the commit that would follow a write or a release on the script's own connection.
    pub(super) fn check_commit_of_script(&mut self) -> Result<Option<SqlError>, Stop> {
        if self.script_depth != Some(self.transaction.depth()) {
            return Ok(None);
        }

        if self.session.has_deferred_violations() {
            self.error_code = ffi::SQLITE_CONSTRAINT_FOREIGNKEY;
            return Ok(Some(foreign_key_violation()));
        }
        self.session.end_client_transaction()?;
        Ok(None)
    }
}
