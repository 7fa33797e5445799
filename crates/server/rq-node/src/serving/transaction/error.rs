//! The error of a session's statement. The same value travels from the leader to the client's protocol.

use std::time::Duration;

use rq_sql::{ErrorKind, Origin, Outcome, SqlError};
use rq_sqlite::OrderViolation;
use thiserror::Error;

use crate::TimedOutcome;

/// SQLite's result codes.
const SQLITE_ABORT: i32 = 4;
const SQLITE_BUSY: i32 = 5;
const SQLITE_BUSY_SNAPSHOT: i32 = 517;

/// Why a statement of a session failed.
#[derive(Clone, Debug, PartialEq, Error)]
pub enum SessionError {
    /// The statement failed, as it could on a SQLite connection. An open transaction continues.
    #[error(transparent)]
    Statement(StatementError),
    /// The statement failed, and its transaction is over.
    #[error(transparent)]
    Aborted(StatementError),
    /// The cluster could not run the statement. [`crate::Error::outcome`] says whether it may have taken effect.
    #[error(transparent)]
    Node(#[from] crate::Error),
}

/// An error in SQLite's terms.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
#[error("{message}")]
pub struct StatementError {
    /// SQLite's extended result code.
    pub code: i32,
    /// The kind of failure.
    pub kind: ErrorKind,
    /// SQLite's message, if the error is SQLite's.
    pub message: String,
}

impl SessionError {
    /// The error of a statement whose transaction continues.
    pub(crate) fn statement(kind: ErrorKind, message: impl Into<String>) -> Self {
        Self::Statement(StatementError::new(kind, message.into()))
    }
}

impl StatementError {
    /// An error whose result code follows from its kind.
    pub(super) fn new(kind: ErrorKind, message: String) -> Self {
        Self::of(Self { code: 0, kind, message }.into_result())
    }

    /// An error with the code `SQLITE_ABORT`.
    pub(super) fn abort(message: String) -> Self {
        with_code(SQLITE_ABORT, message)
    }

    /// The error in the result of a failed statement.
    pub(super) fn of(result: TimedOutcome) -> Self {
        let code = result.code();
        match result.outcome {
            Outcome::Error(SqlError { kind, message, .. }) => Self { code, kind, message },
            _ => Self::abort("the statement failed without a message".to_owned()),
        }
    }

    /// Whether a revalidation has failed.
    pub(crate) fn is_conflict(&self) -> bool {
        self.code == SQLITE_BUSY_SNAPSHOT
    }

    /// The inverse of [`Self::of`].
    pub(super) fn into_result(self) -> TimedOutcome {
        let Self { code, kind, message } = self;
        TimedOutcome::failure(SqlError::new(kind, message, Origin::Write), code)
    }
}

fn with_code(code: i32, message: String) -> StatementError {
    StatementError { code, kind: ErrorKind::Transaction, message }
}

fn lock_hold_limit(message: String) -> SessionError {
    let kind = ErrorKind::LockHoldLimit;
    SessionError::Aborted(StatementError { code: SQLITE_BUSY, kind, message })
}

/// The error for a failed revalidation. Applications search for SQLite's words, "database is locked".
pub(super) fn conflict() -> SessionError {
    let message = "database is locked: another write changed data that this transaction had read, so it was rolled \
                   back; run it again";
    SessionError::Aborted(with_code(SQLITE_BUSY_SNAPSHOT, message.to_owned()))
}

/// The error for a transaction one of whose earlier statements is now refused for this reason.
pub(super) fn no_longer_allowed(reason: &str) -> SessionError {
    let message = format!(
        "database is locked: the schema or the grants do not allow an earlier statement of this \
         transaction now, so it was rolled back ({reason})"
    );
    SessionError::Aborted(with_code(SQLITE_BUSY_SNAPSHOT, message))
}

/// The error for a revalidation that failed only because a generated rowid changed.
pub(super) fn rowid_changed() -> SessionError {
    let message = "database is locked: while this transaction was paused, another write changed the rowid that one of \
                   its inserts had returned, so it was rolled back; run it again (see -limit-lock-idle)";
    SessionError::Aborted(with_code(SQLITE_BUSY_SNAPSHOT, message.to_owned()))
}

/// The error for a concurrent transaction that cannot keep a generated ID.
pub(super) fn id_taken() -> SessionError {
    let message = "database is locked: another write may have used an ID that this transaction \
                   had generated, so the transaction was rolled back; run it again";
    SessionError::Aborted(with_code(SQLITE_BUSY_SNAPSHOT, message.to_owned()))
}

/// The error for a concurrent transaction that has reported a rowid without reserving it.
pub(super) fn unreserved_rowid_changed() -> SessionError {
    let message = "database is locked: another write changed the rowid that an insert of this \
                   transaction had returned, so the transaction was rolled back; run it again \
                   (computed rowids and those of a virtual table are not reserved)";
    SessionError::Aborted(with_code(SQLITE_BUSY_SNAPSHOT, message.to_owned()))
}

/// The error for a concurrent transaction that depends on the order of its IDs in `table`.
pub(super) fn overtaken(table: &str, violation: &OrderViolation) -> SessionError {
    let overtaking = format!("another write has stored a higher ID in {table}");
    let cause = match violation {
        OrderViolation::Search => {
            format!("{overtaking}, where this transaction searches and inserts")
        }
        OrderViolation::SharedRow => format!(
            "{overtaking}, and has also changed a row that this transaction changed before its insert"
        ),
        OrderViolation::UnknownRows => format!(
            "{overtaking}, and the leader no longer knows whether that write changed the same rows \
             as this transaction"
        ),
        OrderViolation::Descending => format!(
            "after another write, the IDs of this transaction in {table} would no longer ascend"
        ),
    };
    let message =
        format!("database is locked: {cause}, so the transaction was rolled back; run it again");
    SessionError::Aborted(with_code(SQLITE_BUSY_SNAPSHOT, message))
}

/// The error for a timeout while waiting for the write lock.
pub(super) fn lock_timeout(limit: Duration) -> SessionError {
    let message = format!(
        "database is locked: the statement was not run, because other transactions held the write lock for {limit:?} \
         (-limit-lock-wait)"
    );
    SessionError::Statement(with_code(SQLITE_BUSY, message))
}

/// The error for a transaction that held the write lock for too long while others waited.
pub(super) fn held_too_long(limit: Duration) -> SessionError {
    let message = format!(
        "the transaction was rolled back, because it held the write lock for {limit:?} while other writes waited \
         (-limit-lock-hold); split it into shorter ones, or add /lock/hold/ to the URL of a migration"
    );
    lock_hold_limit(message)
}

/// Like [`held_too_long`], for a transaction with `/lock/hold/`.
pub(super) fn held_beyond_idle_limit(limit: Duration) -> SessionError {
    let message = format!(
        "the transaction was rolled back, because it held the write lock for {limit:?} while other \
         writes waited, the limit of /lock/hold/; split it, or raise -limit-transaction-idle"
    );
    SessionError::Aborted(with_code(SQLITE_BUSY, message))
}

/// The error for a transaction whose repeated revalidation kept others waiting for too long.
pub(super) fn revalidated_too_long(limit: Duration) -> SessionError {
    let message = format!(
        "the transaction was rolled back, because running its statements again after other writes has taken \
         {limit:?} (-limit-lock-hold); run slow queries outside of it, or add /lock/hold/ to the URL"
    );
    lock_hold_limit(message)
}

/// The error for a transaction that an operator has aborted.
pub(super) fn aborted_by_operator() -> SessionError {
    SessionError::Aborted(with_code(
        SQLITE_ABORT,
        "the transaction was aborted by an operator".to_owned(),
    ))
}

#[cfg(test)]
mod tests {
    use rq_sql::messages::LoggedError;

    use super::*;

    #[test]
    fn only_errors_of_the_limit_on_holding_the_lock_are_logged_with_its_code() {
        let limit = Duration::from_secs(1);
        for (error, has_code) in [
            (held_too_long(limit), true),
            (revalidated_too_long(limit), true),
            (held_beyond_idle_limit(limit), false),
            (lock_timeout(limit), false),
        ] {
            let (SessionError::Aborted(error) | SessionError::Statement(error)) = error else {
                panic!("not the error of a statement")
            };
            assert_eq!(
                LoggedError::code(error.kind) == LoggedError::LOCK_HOLD,
                has_code,
                "{error}"
            );
        }
    }
}
