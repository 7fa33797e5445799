//! Layer 3: replicates the log and the database, and carries requests between nodes.

mod notices;
pub(crate) mod raft;
pub(crate) mod rpc;
pub(crate) mod snapshot;
pub(crate) mod stores;

use std::{sync::Arc, time::Duration};

use rq_api::disk::ApplyState;

use self::{raft::change::RaftMember, rpc::message::Metadata};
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
    /// Requests what a member reports about itself; `None` if that member does not respond.
    pub(crate) async fn report_of(
        &self,
        member: &RaftMember,
        timeout: Duration,
    ) -> Option<Metadata> {
        let address = self.router.base.identity.address(member.raft_id, &member.peer.raft_addr);
        let report = self.client.metadata(&address, timeout).await.ok()?;
        (report.raft_id == member.raft_id).then_some(report)
    }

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
