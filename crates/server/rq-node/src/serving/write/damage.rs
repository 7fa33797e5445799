//! Keeps work that rewrites the whole database from making reported damage permanent.
//!
//! The archive keeps its own copy of a damaged page only while that page is not written. A shrink,
//! a `VACUUM` and a script that runs on a copy would write it, whatever rows they change.

use futures_util::future::join_all;

use super::Writes;
use crate::replication::rpc::client::CONTACT_TIMEOUT;

impl Writes {
    /// The node IDs of the reachable members that report damage.
    pub(crate) async fn damaged_members(&self) -> Vec<String> {
        let Self { base, state, replication, .. } = self;
        let requests = replication.consensus.members().into_iter().map(|member| async move {
            let is_damaged = if member.raft_id == base.identity.raft_id {
                state.health.damage.is_reported()
            } else {
                let address = base.identity.address(member.raft_id, &member.peer.raft_addr);
                let response = replication.client.metadata(&address, CONTACT_TIMEOUT).await;
                response.is_ok_and(|peer| peer.raft_id == member.raft_id && peer.is_damaged)
            };
            is_damaged.then_some(member.peer.name)
        });
        join_all(requests).await.into_iter().flatten().collect()
    }
}

/// The refusal of `work`, because the node with this ID reports damage.
pub(crate) fn refusal(work: &str, node: &str) -> String {
    format!(
        "node {node} reports that its database is damaged, and {work} would make the damage \
         permanent. First follow: rqctl runbook damaged-file"
    )
}

/// The refusal of a shrink or a `VACUUM`. Damage on a full disk needs a way out.
pub(crate) fn refusal_to_compact(work: &str, node: &str) -> String {
    format!("{}. If the disk is too full for that, use rqctl shrink --force", refusal(work, node))
}
