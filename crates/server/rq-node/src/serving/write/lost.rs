//! Settles a tagged attempt whose response was lost. `node/tagged.rs` describes the protocol.

use std::time::Duration;

use tokio::time::sleep;

use super::Writes;
use crate::{
    Error, Route,
    base::{command::tag::Tag, disk_state::DiskState},
    replication::rpc::{
        client::unexpected,
        forward::Leader,
        message::{RpcRequest, RpcResponse},
    },
    state_machine::apply::attempts::AttemptWatch,
};

/// The pause between two requests to revoke an attempt, and between two checks whether waiting is still useful.
const RETRY_INTERVAL: Duration = Duration::from_millis(100);

impl Writes {
    /// Waits until this node has applied an entry that the attempt cannot follow; false if it gave up.
    pub(crate) async fn wait_until_final(
        &self,
        watched: &AttemptWatch<'_>,
        timeout: Duration,
    ) -> bool {
        let give_up = async {
            // Without a leader, no weak read can miss a write that is known to be committed.
            while self.can_apply()
                && !(watched.is_committed() && self.replication.consensus.leader().is_none())
            {
                sleep(RETRY_INTERVAL).await;
            }
        };
        let barrier = async {
            loop {
                match self.revoke_on_leader(watched.tag, timeout).await {
                    Ok(index) => {
                        return self.state.progress.wait_applied(index, timeout).await.is_ok();
                    }
                    Err(_) => sleep(RETRY_INTERVAL).await,
                }
            }
        };
        tokio::select! {
            biased;
            () = watched.wait_for_later_term() => true,
            () = sleep(timeout) => false,
            () = give_up => false,
            is_applied = barrier => is_applied,
        }
    }

    /// Whether this node can expect to apply further entries soon.
    fn can_apply(&self) -> bool {
        !self.state.health.is_stopping()
            && self.state.health.stop_reason().is_none()
            && self.state.health.disk() != DiskState::Stuck
            && !self.state.health.is_outvoted()
            && !self.replication.consensus.has_ended()
            && !self.replication.consensus.is_stuck_after_transfer()
    }

    /// Has the leader revoke an attempt, and returns the index of the barrier.
    async fn revoke_on_leader(&self, tag: Tag, timeout: Duration) -> Result<u64, Error> {
        let route = Route { credentials: None, forward: true, timeout, retries: 0 };
        let mut attempt = self.replication.router.attempt(&route);
        let Leader::Remote(leader) = self.replication.router.find_leader(&mut attempt).await?
        else {
            return self.revoke(tag).await;
        };
        match self
            .replication
            .router
            .call_leader(&leader, RpcRequest::Revoke(tag), &attempt)
            .await?
        {
            RpcResponse::Index(index) => Ok(index),
            other => Err(unexpected(&leader.raft_addr, &other)),
        }
    }
}
