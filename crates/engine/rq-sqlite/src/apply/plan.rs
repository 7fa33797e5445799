//! Records what failed attempts to apply an entry found out, for the next attempt.
//!
//! Some statements roll back the transaction of the whole entry: `OR ROLLBACK`, `RAISE(ROLLBACK)`, or a budget exceeded
//! in the middle of a write. Such an *aborting statement* can be found only by running it. The entry is then
//! run again from the start, with that statement replaced by its error, until no new one is found. Every node makes
//! the same attempts, because each attempt depends only on the database and the plan, and the plan only on earlier
//! attempts.

use std::collections::BTreeMap;

use rq_sql::{ErrorKind, Origin, SqlError};
use rusqlite::ffi;

use crate::{
    apply::session::WriterConnection, entry::RequestOutcome, error::SqliteError, rules::RULES_5,
};

/// How many statements of one request may end the entry's transaction; each causes the entry to be run once more. The
/// statements after the last of them are not run; each returns an error that says so.
pub(crate) const ABORTING_STATEMENTS_MAX: usize = 16;

/// The adjustments for the next attempt to apply an entry, learned from the earlier attempts.
#[derive(Debug, Default)]
#[expect(clippy::struct_excessive_bools, reason = "the findings are independent of each other")]
pub(crate) struct Plan {
    /// Run each standalone statement under a savepoint. (This depends only on the entry and the database. It must,
    /// because savepoints affect the layout of full-text indexes.)
    pub(crate) unit_savepoints: bool,
    /// Run each statement within a client's transaction under a savepoint.
    pub(crate) statement_savepoints: bool,
    /// Flush full-text indexes after each statement, to find the statement whose rows they cannot store.
    pub(crate) flushes: bool,
    /// Run each write within a client's transaction under a savepoint from the start, because the client of an
    /// interactive transaction has seen the results of the first attempt.
    pub(crate) write_savepoints: bool,
    /// Omit those savepoints as long as that changes no result. A concurrent transaction repeats its
    /// writes for each statement, and their savepoints would spill to a temporary file each time.
    pub(crate) spares_savepoints: bool,
    /// Set the exact page limit for each request. (Depends on the connection's history, but has no visible effect.)
    pub(crate) exact_pages: bool,
    /// The outcome of each request, if the entry cannot be committed. Its index is still recorded as applied.
    pub(crate) failure: Option<RequestOutcome>,
    /// The first request that is not run, because the entry has no disk space left for it.
    pub(crate) first_deferred: Option<usize>,
    /// The statement of the first request for which the earlier ones left too little disk space.
    /// Later statements are not run, so that a client can send the rest again in the same order.
    pub(crate) out_of_space_at: Option<usize>,
    /// The aborting statements, by the request's position in the entry, in the order of their statements.
    aborting_statements: BTreeMap<usize, Vec<AbortingStatement>>,
    /// Requests that are skipped, with SQLite's message: they corrupted the schema, or cleaning up after them failed.
    excluded: BTreeMap<usize, String>,
}

/// A statement that ended the whole transaction.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct AbortingStatement {
    /// The statement's position in its request, counted from 0 across all statement strings.
    pub(crate) ordinal: usize,
    /// The statement's error.
    pub(crate) error: SqlError,
    /// SQLite's extended result code.
    pub(crate) code: i32,
    /// Whether a client with its own connection would have lost its transaction, as by a ROLLBACK conflict. Exceeding a
    /// budget ends only the statement.
    pub(crate) ends_client_transaction: bool,
    /// The VM steps that the failed statement used. The steps are charged although the statement is not run again.
    pub(crate) steps_used: u64,
}

/// Why an attempt to apply an entry ended early.
#[derive(Debug)]
pub(crate) enum Stop {
    /// The plan has changed: roll back and run the entry again.
    Retry,
    /// SQLite reported a local failure, which must not become a result.
    Failed(SqliteError),
}

impl From<SqliteError> for Stop {
    fn from(error: SqliteError) -> Self {
        Self::Failed(error)
    }
}

impl Plan {
    /// Whether the entry causes this failure of an internal statement or of the commit, on every node alike. These
    /// fail when a full-text index cannot store the rows that it has buffered.
    pub(crate) fn is_deterministic(&self, error: &SqliteError, session: &WriterConnection) -> bool {
        session.rules() >= RULES_5
            && match error.primary() {
                ffi::SQLITE_FULL => self.exact_pages && !session.is_disk_full(),
                ffi::SQLITE_INTERRUPT => false,
                // A foreign key on a shadow table makes the index enter itself.
                ffi::SQLITE_MISUSE => true,
                // If the transaction is gone, a local failure may have ended it.
                ffi::SQLITE_ERROR => session.is_in_transaction(),
                _ => !error.is_local(),
            }
    }

    /// Makes the next attempt fail all requests, because the entry cannot be committed.
    pub(crate) fn fail(&mut self, kind: ErrorKind, reason: &str) {
        let message = format!("not done, nothing could be committed: {reason}");
        self.failure = Some(RequestOutcome::failure(kind, message));
    }

    /// Makes the entry fail, because it does not directly follow its base.
    pub(crate) fn fail_as_stale(&mut self) {
        let message = "not done: another entry was committed first";
        self.failure = Some(RequestOutcome::failure(ErrorKind::Other, message));
    }

    /// Leaves a request out of the next attempts.
    pub(crate) fn exclude(&mut self, request: usize, message: String) {
        self.excluded.insert(request, message);
    }

    /// SQLite's message, if a request must not be run.
    pub(crate) fn exclusion(&self, request: usize) -> Option<&str> {
        self.excluded.get(&request).map(String::as_str)
    }

    /// Records a statement that ended the transaction.
    pub(crate) fn add_aborting_statement(&mut self, request: usize, aborting: AbortingStatement) {
        let aborting_statements = self.aborting_statements.entry(request).or_default();
        debug_assert!(
            aborting_statements.last().is_none_or(|last| last.ordinal < aborting.ordinal),
            "culprits before were not run again"
        );
        aborting_statements.push(aborting);
    }

    /// Forgets the failures of a request's statements from `ordinal` on, so that those run again.
    pub(crate) fn forget_failures_from(&mut self, request: usize, ordinal: usize) {
        if let Some(aborting_statements) = self.aborting_statements.get_mut(&request) {
            aborting_statements.retain(|aborting| aborting.ordinal < ordinal);
            if aborting_statements.is_empty() {
                self.aborting_statements.remove(&request);
            }
        }
        if request == 0 {
            self.out_of_space_at.take_if(|failed| *failed >= ordinal);
        }
    }

    /// Whether a statement of this request has rolled back the transaction of the whole entry.
    pub(crate) fn has_aborting_statements(&self, request: usize) -> bool {
        self.aborting_statements.contains_key(&request)
    }

    /// The first statement of a request that aborted the entry's transaction.
    pub(crate) fn first_aborting_statement(&self, request: usize) -> Option<&AbortingStatement> {
        self.aborting_statements.get(&request)?.first()
    }

    /// The recorded failure of a statement that must not be run, if there is one.
    pub(crate) fn failure_of(&self, request: usize, ordinal: usize) -> Option<AbortingStatement> {
        let aborting_statements = self.aborting_statements.get(&request)?;
        if let Some(aborting) =
            aborting_statements.iter().find(|aborting| aborting.ordinal == ordinal)
        {
            return Some(aborting.clone());
        }
        let last = aborting_statements.last()?;
        (aborting_statements.len() >= ABORTING_STATEMENTS_MAX && ordinal > last.ordinal).then(
            || AbortingStatement {
                ordinal,
                error: too_many(),
                code: 0,
                ends_client_transaction: false,
                steps_used: 0,
            },
        )
    }
}

fn too_many() -> SqlError {
    SqlError::new(
        ErrorKind::Budget,
        format!(
            "not run: {ABORTING_STATEMENTS_MAX} statements of this request before this one ended the transaction"
        ),
        Origin::Write,
    )
}
