//! How a transaction has ended, and the evidence on which that may be said.
//!
//! A client runs a transaction again if it hears that nothing was committed, so that statement needs proof. Only this
//! file constructs [`NotCommitted`], from one of three sources:
//! - the coordinator has no COMMIT outstanding ([`CommitState`]);
//! - the only entry that could hold the commit has been applied, and does not;
//! - an earlier proof was stored with the session ([`StoredOutcome`]).

use serde::{Deserialize, Serialize};

use super::error::{SessionError, StatementError};
use crate::{Error, state_machine::apply::commits::Commits};

/// The length at which a stored reason is cut.
const REASON_CHARACTERS: usize = 400;

/// How a transaction has ended.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum TransactionOutcome {
    /// The transaction is committed.
    Committed,
    /// The transaction is not committed, and never will be.
    NotCommitted(NotCommitted),
    /// The transaction may be committed. The text says why this node cannot tell.
    Unknown(String),
}

/// The proof that a transaction is not committed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NotCommitted {
    reason: String,
}

/// A [`TransactionOutcome`], or none, in the form that clients keep between requests. The keys never change.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct StoredOutcome {
    #[serde(rename = "a", skip_serializing_if = "Option::is_none")]
    reason: Option<String>,
    #[serde(rename = "b", default, skip_serializing_if = "std::ops::Not::not")]
    is_rolled_back: bool,
}

/// What a coordinator knows about its COMMIT calls.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum CommitState {
    /// No COMMIT was sent, or each one is known to have had no effect.
    NoneOutstanding,
    /// A COMMIT was sent, and its result has not arrived.
    InDoubt,
    Committed,
}

impl CommitState {
    /// The outcome of a transaction whose coordinator stops in this state, for `reason`.
    pub(super) fn outcome(self, reason: String) -> TransactionOutcome {
        match self {
            Self::NoneOutstanding => TransactionOutcome::NotCommitted(NotCommitted { reason }),
            Self::InDoubt => TransactionOutcome::Unknown(reason),
            Self::Committed => TransactionOutcome::Committed,
        }
    }
}

impl StoredOutcome {
    /// Stores the outcome of a session's transaction, if the transaction is over and not known to be committed.
    pub fn of(outcome: Option<&TransactionOutcome>) -> Self {
        let (reason, is_rolled_back) = match outcome {
            Some(TransactionOutcome::NotCommitted(NotCommitted { reason })) => (reason, true),
            Some(TransactionOutcome::Unknown(reason)) => (reason, false),
            Some(TransactionOutcome::Committed) | None => return Self::default(),
        };
        Self { reason: Some(reason.chars().take(REASON_CHARACTERS).collect()), is_rolled_back }
    }

    /// Whether an outcome is stored.
    pub fn is_some(&self) -> bool {
        self.reason.is_some()
    }

    /// The outcome that was stored.
    pub fn restore(self) -> Option<TransactionOutcome> {
        let reason = self.reason?;
        Some(if self.is_rolled_back {
            TransactionOutcome::NotCommitted(NotCommitted { reason })
        } else {
            TransactionOutcome::Unknown(reason)
        })
    }
}

impl TransactionOutcome {
    /// The outcome of the commit of transaction `id` on `base`, according to the entries that this node has applied.
    pub(super) fn in_log(commits: &Commits, id: u64, base: u64) -> Self {
        match commits.has_committed(base + 1, id) {
            Some(true) => Self::Committed,
            Some(false) => Self::NotCommitted(NotCommitted {
                reason: "another entry was committed first".to_owned(),
            }),
            None => Self::unanswered(),
        }
    }

    /// The outcome of a COMMIT about which neither the leader nor the log has said anything.
    pub(super) fn unanswered() -> Self {
        Self::Unknown("the leader did not respond to COMMIT".to_owned())
    }

    /// The response to a COMMIT.
    ///
    /// # Errors
    /// The transaction is not known to be committed.
    pub fn commit_result(&self) -> Result<(), SessionError> {
        match self {
            Self::Committed => Ok(()),
            Self::NotCommitted(NotCommitted { reason }) => {
                let message =
                    format!("nothing was committed, because the transaction was aborted: {reason}");
                Err(SessionError::Aborted(StatementError::abort(message)))
            }
            Self::Unknown(reason) => Err(SessionError::Node(Error::OutcomeUnknown(format!(
                "{reason}; check whether the transaction was committed before running it again"
            )))),
        }
    }

    /// The error of any other statement, until the client ends the transaction too.
    pub fn statement_error(&self) -> SessionError {
        let fate = match self {
            Self::Committed => "committed".to_owned(),
            Self::NotCommitted(NotCommitted { reason }) => format!("aborted: {reason}"),
            Self::Unknown(reason) => {
                format!("lost: {reason}; if a COMMIT was sent, its outcome is unknown")
            }
        };
        let message =
            format!("statements are ignored until ROLLBACK, because the transaction was {fate}");
        SessionError::Aborted(StatementError::abort(message))
    }
}
