//! Layer 3: replicates the log and the database, and carries requests between nodes.

pub(crate) mod raft;
pub(crate) mod rpc;
pub(crate) mod snapshot;
pub(crate) mod stores;

use std::sync::Arc;

use rq_api::disk::ApplyState;

use crate::state_machine::health::Health;

/// What this layer offers to the higher ones.
pub(crate) struct ReplicationLayer {
    pub(crate) consensus: raft::consensus::Consensus,
    pub(crate) log: rq_storage::Log,
    /// Sends requests to other nodes.
    pub(crate) client: rpc::client::Client,
    /// Sends requests to the leader.
    pub(crate) router: Arc<rpc::forward::Router>,
    /// Sends databases to other members.
    pub(crate) transfers: Arc<snapshot::Transfers>,
    /// Receives a database from another member.
    pub(crate) receiver: snapshot::Receiver,
}

impl ReplicationLayer {
    /// Whether this node can apply writes. Other members and the tools rely on this state.
    pub(crate) fn apply_state(&self, health: &Health) -> ApplyState {
        match self.receiver.obstacle(health.progress.applied().index) {
            Some(cause) => ApplyState::CannotApply {
                reason: format!("it needs a snapshot, and cannot store one: {cause}"),
            },
            None => health.apply_state(),
        }
    }
}
