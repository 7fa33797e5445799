//! Entry points for the operator's decisions where the members cannot decide (`skipping`, `consistency`).

use std::sync::Arc;

use crate::{
    Error, Node,
    control::{skipping, upgrading},
};

impl Node {
    /// Skips the entry at which this node is parked, although an unreachable or rebooted member may have applied it.
    /// The other nodes follow.
    ///
    /// # Errors
    /// This node is not parked at that entry, or a reachable node has applied it or still may.
    #[crate::boxed]
    pub async fn skip_entry(&self, index: u64) -> Result<(), Error> {
        let checks = Arc::clone(&self.open_inner()?.control.checks);
        run_to_completion(async move { skipping::force(&checks, index).await }).await
    }

    /// Runs the entry of another SQLite version at which this node is parked, although an unreachable member may have
    /// acknowledged it. The other nodes copy the result.
    ///
    /// # Errors
    /// This node is not parked at such an entry, or a reachable node can provide its effect.
    #[crate::boxed]
    pub async fn apply_entry(&self, index: u64) -> Result<(), Error> {
        upgrading::force(&self.open_inner()?.control.checks, index).await.map_err(Error::Membership)
    }

    /// Replaces this node's database with that of the member with this node ID.
    ///
    /// # Errors
    /// There is no such member, a majority has outvoted it, or the transfer fails.
    #[crate::boxed]
    pub async fn repair_from(&self, name: &str) -> Result<(), Error> {
        let inner = self.open_inner()?;
        let members = inner.replication.consensus.members();
        let source = members.into_iter().find(|member| {
            member.peer.name == name && member.raft_id != inner.base.identity.raft_id
        });
        let source = source
            .ok_or_else(|| Error::Membership(format!("no other member has the node ID {name}")))?;
        let checks = Arc::clone(&inner.control.checks);
        run_to_completion(async move { checks.copy_from(&source).await }).await
    }
}

/// Runs `work` to its end, even if the client disconnects.
async fn run_to_completion(
    work: impl Future<Output = Result<(), String>> + Send + 'static,
) -> Result<(), Error> {
    tokio::spawn(work).await.map_err(|_| Error::ShuttingDown)?.map_err(Error::Membership)
}
