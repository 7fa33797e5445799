//! The evidence on which a client may hear that its request had no effect.
//!
//! A client runs such a request again. So the types here have private fields, and each constructor checks its evidence.

use rq_node::{Error, Session};
use serde::{Deserialize, Serialize};

use crate::request::Work;

/// The proof that a stream's next request begins in a transaction, where a write does not commit on its own.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct InTransaction {
    #[serde(skip)]
    _private: (),
}

impl InTransaction {
    /// The proof for a session, unless the rest of the current request `may_change` the session's state.
    pub(crate) fn of(session: &Session, may_change: bool) -> Option<Self> {
        (!session.is_autocommit() && !may_change).then_some(Self { _private: () })
    }
}

/// The proof that forwarding a request has committed nothing.
#[derive(Debug)]
pub(crate) struct NotDone(());

impl NotDone {
    /// The proof for `work` whose forwarding has failed with `error`: the owner did not receive the work, or the work
    /// cannot commit.
    pub(crate) fn of(error: &Error, work: &Work, start: Option<InTransaction>) -> Option<Self> {
        (!matches!(error, Error::OutcomeUnknown(_)) || !work.may_commit(start.is_some()))
            .then_some(Self(()))
    }
}
