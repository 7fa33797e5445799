//! Raft. This is the only module that uses openraft.
//!
//! The node calls openraft through [`consensus::Consensus`] to propose entries, confirm leadership and read the state.
//! openraft calls the node through three adapters: [`log`] appends entries with one fsync per batch, [`state_machine`]
//! applies committed entries, and [`network`] sends requests to other nodes. Requests from other nodes arrive in
//! [`handler`]. openraft's tasks run on [`runtime`].
//!
//! # Design choices
//! - Each term has at most one leader, as in standard Raft, so a log ID is just a term and an index.
//! - openraft never starts a snapshot ([`openraft::SnapshotPolicy::Never`]); `maintenance` does. A snapshot is not a
//!   copy: it only records up to which entry the database file is durable.
//! - `enable_leader_restore` is off: a restarted leader must be elected again, so that it never serves
//!   a state machine that has not caught up with what it acknowledged.
//! - The commit index is not stored. A node restarts from the applied index in its database, and applies the rest of
//!   the log as soon as a leader commits its first entry.
//! - Timeouts are derived from the flags in [`timing`].

use std::fmt;

use openraft::{
    EntryPayload, RaftTypeConfig, impls::leader_id_std, raft::responder::Responder,
    vote::RaftLeaderId,
};
use rq_sqlite::{Applied, EntryId};

use crate::base::{command::Payload, sqlite_version::SqliteVersion};

pub(crate) mod acknowledged;
pub(crate) mod change;
mod commit_notices;
pub(crate) mod consensus;
pub(crate) mod deliveries;
mod divergence;
#[cfg(feature = "testing")]
pub(crate) mod fuzzing;
pub(crate) mod handler;
pub(crate) mod installer;
mod joint;
pub(crate) mod latency;
pub(crate) mod links;
pub(crate) mod log;
pub(crate) mod log_capacity;
pub(crate) mod membership;
pub(crate) mod network;
pub(crate) mod refusals;
pub(crate) mod runtime;
pub(crate) mod state_machine;
pub(crate) mod timing;
mod versions;
pub(crate) mod wire;

/// The type parameters of openraft.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct TypeConfig;

impl RaftTypeConfig for TypeConfig {
    type D = Payload;
    type R = Applied;
    type NodeId = u64;
    type Node = Peer;
    type Term = u64;
    type LeaderId = leader_id_std::LeaderId<u64, u64>;
    type Vote = openraft::impls::Vote<Self::LeaderId>;
    type Membership = openraft::impls::Membership<u64, Peer>;
    type MembershipEdit = joint::MembershipStep;
    type Payload = EntryPayload<Payload, Self::Membership>;
    type Entry = openraft::Entry<<Self::LeaderId as RaftLeaderId>::Committed, Self::Payload>;
    type AsyncRuntime = runtime::Runtime;
    type Responder<T>
        = ProposalResponder<T>
    where
        T: Send + 'static;
    type Batch<T>
        = openraft::impls::InlineBatch<T>
    where
        T: Send + 'static;
    type ErrorSource = openraft::impls::BoxedErrorSource;
}

/// A handle to openraft.
type Raft = openraft::Raft<TypeConfig, state_machine::StateMachine>;
/// A log id in openraft's form.
pub(crate) type LogId = openraft::type_config::alias::LogIdOf<TypeConfig>;

/// A member's node ID, addresses and role, as stored in the membership.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Peer {
    /// The node ID.
    pub(crate) name: String,
    /// The member's internode address.
    pub(crate) raft_addr: String,
    /// The URL of the member's HTTP API.
    pub(crate) api_url: String,
    /// Whether the member is a read replica, which never votes. Any other member is promoted to a voter once it has
    /// caught up.
    pub(crate) replica: bool,
    /// The newest apply rules that the member supports; 0 if it did not report them.
    pub(crate) rules: u32,
    /// The member's SQLite version, encoded; see [`SqliteVersion::decode`].
    pub(crate) sqlite: u32,
    /// Set while the member may be stopped for maintenance.
    pub(crate) drain: Option<Drain>,
}

/// The record of a drain that the cluster remembers.
#[derive(Clone, Copy, PartialEq, Eq, prost::Message)]
pub(crate) struct Drain {
    /// When the drain began, by the leader's clock, in milliseconds since 1970.
    #[prost(int64, tag = "1")]
    pub(crate) since_ms: i64,
    /// After how many milliseconds the drain expires.
    #[prost(uint64, tag = "2")]
    pub(crate) hold_ms: u64,
    /// The process that was drained; `None` if the member did not respond.
    #[prost(fixed64, optional, tag = "3")]
    pub(crate) process: Option<u64>,
}

impl Peer {
    /// Takes from `stored` what only an operator changes, and a node does not announce.
    pub(crate) fn with_role_of(self, stored: &Self) -> Self {
        Self { replica: stored.replica, drain: stored.drain, ..self }
    }

    /// The SQLite version that the member has announced.
    pub(crate) fn sqlite_version(&self) -> SqliteVersion {
        SqliteVersion::decode(self.rules, self.sqlite)
    }
}

/// The callbacks of a proposal: one runs when the entry is committed, the other receives its result. Both may run on
/// any thread.
pub(crate) struct ProposalResponder<T> {
    committed: Option<Box<dyn FnOnce() + Send>>,
    on_result: Box<dyn FnOnce(T) + Send>,
}

impl<T> ProposalResponder<T> {
    pub(crate) fn new(
        committed: impl FnOnce() + Send + 'static,
        on_result: impl FnOnce(T) + Send + 'static,
    ) -> Self {
        Self { committed: Some(Box::new(committed)), on_result: Box::new(on_result) }
    }
}

impl<T: Send + 'static> Responder<TypeConfig, T> for ProposalResponder<T> {
    fn on_commit(&mut self, _log_id: LogId) {
        if let Some(committed) = self.committed.take() {
            committed();
        }
    }

    fn on_complete(self, result: T) {
        (self.on_result)(result);
    }
}

impl fmt::Display for Peer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} at {}", self.name, self.raft_addr)
    }
}

/// Converts openraft's log id to an entry id.
pub(crate) fn entry_id(id: &LogId) -> EntryId {
    EntryId { term: **id.committed_leader_id(), index: id.index() }
}

/// Converts an entry id to openraft's log id.
pub(crate) fn log_id(id: EntryId) -> LogId {
    LogId::new(openraft::vote::leader_id_std::CommittedLeaderId::new(id.term), id.index)
}
