//! Keeps the cluster on the old apply rules while a member is downgraded.
//!
//! A member announces at start which rules it supports. It needs the permission to join for that,
//! and may be downgraded just before another member completes the upgrade. So the leader checks.

use futures_util::future::join_all;
use tokio::time::Instant;

use crate::{
    Error,
    control::cluster::Membership,
    replication::{raft::Peer, rpc::client::CONTACT_TIMEOUT},
};

impl Membership {
    /// Probes the members that are recorded with newer rules, and corrects the rules of those that run an older version.
    /// The leader calls this before it records a member's rules, because that may complete the upgrade.
    ///
    /// # Errors
    /// The membership could not be changed.
    pub(crate) async fn record_downgrades(&self, deadline: Instant) -> Result<(), Error> {
        let in_force = self.replication.consensus.rules();
        let mut members = self.replication.consensus.members();
        members.retain(|it| it.peer.rules > in_force && it.raft_id != self.base.identity.raft_id);
        let probes = members.into_iter().map(async |member| {
            let address = self.base.identity.address(member.raft_id, &member.peer.raft_addr);
            let metadata =
                self.replication.client.metadata(&address, CONTACT_TIMEOUT).await.ok()?;
            let rules = metadata.rules;
            (metadata.raft_id == member.raft_id && rules < member.peer.rules)
                .then_some((member, rules))
        });
        for (member, rules) in join_all(probes).await.into_iter().flatten() {
            tracing::info!(
                component = "store",
                "node {} was downgraded to an older version",
                member.peer.name
            );
            self.replication
                .consensus
                .update_peer(member.raft_id, Peer { rules, ..member.peer }, deadline)
                .await?;
        }
        Ok(())
    }
}
