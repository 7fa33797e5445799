//! The errors of an interactive transaction, by what the caller should do next.

use rq_api::error::Outcome;

use crate::Error;

/// Why a call of a [`Transaction`](crate::Transaction) failed.
///
/// Nothing is committed, except perhaps after [`Self::OutcomeUnknown`]. The transaction is still open only after
/// [`Self::Statement`].
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum TransactionError {
    /// The statement failed, as it could on a SQLite connection. If it was BEGIN, no transaction was opened.
    #[error("{message}")]
    #[non_exhaustive]
    Statement {
        /// The name of the error: SQLite's extended result code if there is one, such as `SQLITE_CONSTRAINT_UNIQUE`.
        code: String,
        /// The error message.
        message: String,
    },
    /// Another write changed data that the transaction had read, so it was rolled back. Run it again.
    #[error("{0}")]
    Conflict(String),
    /// The transaction was rolled back for another reason: a limit, an operator, `OR ROLLBACK`, or an earlier error.
    #[error("{message}")]
    #[non_exhaustive]
    Aborted {
        /// The name of the error.
        code: String,
        /// The error message.
        message: String,
    },
    /// A request failed as a whole, which ends the transaction.
    #[error("{0}; nothing was committed")]
    NotDone(#[source] Error),
    /// COMMIT was sent, and may have succeeded. Check the data before running the transaction again.
    #[error("{0}")]
    OutcomeUnknown(String),
    /// The server is rqlite, or an unsupported release of rq.
    #[error("{0}")]
    Unsupported(String),
}

impl TransactionError {
    /// Whether the transaction may have been committed.
    pub fn outcome(&self) -> Outcome {
        if matches!(self, Self::OutcomeUnknown(_)) { Outcome::Unknown } else { Outcome::NotDone }
    }

    /// A mistake of the caller, found before anything was sent.
    pub(super) fn misuse(message: impl Into<String>) -> Self {
        Self::Statement { code: "SQLITE_MISUSE".to_owned(), message: message.into() }
    }

    /// The error for a transaction that has ended without a reason from the server.
    pub(super) fn ended(message: &str) -> Self {
        Self::Aborted { code: "SQLITE_ABORT".to_owned(), message: message.to_owned() }
    }

    /// Converts the error of a statement after which the transaction is no longer open.
    pub(super) fn into_final(self) -> Self {
        match self {
            Self::Statement { code, message } if code == "SQLITE_BUSY_SNAPSHOT" => {
                Self::Conflict(message)
            }
            Self::Statement { code, message } => Self::Aborted { code, message },
            other => other,
        }
    }

    /// Converts the failure of a request. Only one with COMMIT can have a lasting effect.
    pub(super) fn of_request(mut error: Error, commits: bool) -> Self {
        if let Error::Refused { message, .. } = &mut error
            && let Some(inner) = super::hrana::message_of(message)
        {
            *message = inner;
        }
        Self::NotDone(match error {
            _ if commits && error.outcome() == Outcome::Unknown => {
                return Self::OutcomeUnknown(error.to_string());
            }
            Error::OutcomeUnknown { host, reason } => Error::Interrupted { host, reason },
            Error::Refused { host, status, code, message, .. } => {
                Error::Refused { host, status, code, outcome: Outcome::NotDone, message }
            }
            other => other,
        })
    }
}
