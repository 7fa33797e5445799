//! Stops Raft on a leader that was removed from its cluster (`-raft-remove-shutdown`).
//!
//! Without this flag, a leader that is removed keeps running but receives no more updates. With it, Raft shuts down on
//! that node. Its data remains readable either way.

use crate::control::cluster::Membership;

impl Membership {
    /// See [`crate::Node::retire_when_removed`].
    pub(crate) async fn retire_when_removed(&self) {
        let mut changes = self.replication.consensus.changes();
        let mut was_leader = false;
        loop {
            let view = self.replication.consensus.view();
            let is_member = view.members.iter().any(|member| member.id == self.base.identity.name);
            if was_leader && !view.leads && !is_member {
                // Wait for the removal to finish, because its caller is still waiting for Raft's response.
                let _done = self.joins.lock().await;
                tracing::info!(
                    component = "store",
                    "this node was removed from its cluster while it was the leader; shutting down Raft"
                );
                self.state.health.retire();
                self.replication.consensus.shutdown().await;
                return;
            }
            // Remember that this node was the leader: once removed, it steps down, and `leads` may already be false.
            was_leader = view.leads || (was_leader && !is_member);
            if !changes.next_throttled().await {
                return;
            }
        }
    }
}
