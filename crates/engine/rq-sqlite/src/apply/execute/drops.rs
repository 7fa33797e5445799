//! Runs a request under `PRAGMA foreign_keys = ON EXCEPT DROP`, with which rq's tools enforce foreign keys.
//!
//! A `DROP TABLE` then runs without enforcement, so that the rebuild of a table keeps its child rows. In return, its
//! transaction fails if it leaves a new orphan.

use rq_sql::{
    SqlError,
    frozen::drops::{OrphanCheck, TableRemoval, drop_exception_length},
};

use super::Execution;
use crate::{
    apply::{foreign_keys::query_texts, plan::Stop, transaction::foreign_key_violation},
    entry::Mode,
    rules::RULES_11,
};

/// The state of the exception within one request.
#[derive(Debug, Default)]
pub(super) struct DropException {
    /// Whether the exception holds. Any other `PRAGMA foreign_keys` ends it.
    pub(super) is_active: bool,
    orphans: OrphanCheck,
    /// The offset of the first drop within its statement string, where a failed check is reported.
    pub(super) first_offset: Option<usize>,
}

impl Execution<'_> {
    /// Runs the PRAGMA and returns its length, if `sql` begins with it.
    pub(super) fn begin_drop_exception(&mut self, sql: &str) -> Result<Option<usize>, Stop> {
        // A session keeps the exception in its own state.
        if self.session.rules() < RULES_11 || matches!(self.request.mode, Mode::Session(_)) {
            return Ok(None);
        }
        let length = drop_exception_length(sql);
        if length.is_some() && !self.transaction.is_open() && !self.session.enforces_foreign_keys()
        {
            self.drops.is_active = true;
            self.session.set_foreign_keys(true)?;
        }
        Ok(length)
    }

    /// Sets the enforcement for the first statement of `sql`, before that is compiled.
    pub(super) fn apply_drop_exception(&mut self, sql: &str) -> Result<(), Stop> {
        if !self.drops.is_active {
            return Ok(());
        }
        let removal = TableRemoval::parse(sql);
        self.session.set_foreign_keys(removal.is_none())?;

        // Outside a transaction, there is nothing that a failed check could roll back.
        if let Some(removal) = removal
            && (self.request.transaction || self.transaction.is_open())
            && self.deferred_check.is_none()
        {
            let connection = self.session.connection();
            self.drops.orphans.before(&removal, &mut |sql| query_texts(connection, sql))?;
            self.drops.first_offset.get_or_insert(self.statement_offset);
        }
        Ok(())
    }

    /// The error of a transaction whose drops or unchecked writes have left a new orphan.
    pub(super) fn orphan_error(&mut self) -> Result<Option<SqlError>, Stop> {
        if let Some(error) = self.run_deferred_check()? {
            return Ok(Some(error));
        }
        let connection = self.session.connection();
        let message = self.drops.orphans.find_violation(&mut |sql| query_texts(connection, sql))?;
        Ok(message.map(|message| SqlError { message, ..foreign_key_violation() }))
    }
}
