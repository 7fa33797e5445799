//! Logs once when the quorum is lost, and once when it is restored. Operators need this one line, rather than one for
//! each failed attempt to reach each member. A member without a leader also looks for empty nodes (`survivors`).

use std::{
    sync::{Arc, Weak},
    time::Duration,
};

use futures_util::future::join_all;
use tokio::time::Instant;

use crate::{control::cluster::Membership, replication::raft::change::RaftMember};

/// How often to check whether there is a leader. An empty node listens for survivors for at least two intervals.
const CHECK_INTERVAL: Duration = Duration::from_millis(250);
/// How long there must be no leader before this is logged; elections take less.
const LEADERLESS_GRACE: Duration = Duration::from_secs(4);
/// The timeout for probing a voter.
const PROBE_TIMEOUT: Duration = Duration::from_secs(2);

/// Logs a lost quorum. Runs until the node stops.
pub(crate) async fn watch(membership: Weak<Membership>) {
    let (mut leaderless_since, mut logged) = (None, None);
    loop {
        tokio::time::sleep(CHECK_INTERVAL).await;
        let Some(node) = membership.upgrade() else { return };
        if node.state.health.is_stopping() || node.state.health.stop_reason().is_some() {
            return;
        }
        if node.replication.consensus.leader().is_some() {
            leaderless_since = None;
            if let Some(since) = logged.take() {
                let since: Instant = since;
                let time = since.elapsed().as_secs();
                tracing::info!(
                    component = "store",
                    "quorum restored after {time} s: writes resume"
                );
            }
            continue;
        }
        node.announce_to_empty_members().await;
        let since = *leaderless_since.get_or_insert_with(Instant::now);
        if logged.is_none()
            && since.elapsed() >= LEADERLESS_GRACE
            && node.log_lost_quorum(since).await
        {
            logged = Some(since);
        }
    }
}

impl Membership {
    /// Logs the unreachable voters if the remaining ones are not a majority; returns whether it did.
    async fn log_lost_quorum(self: Arc<Self>, since: Instant) -> bool {
        let members = self.replication.consensus.members();
        let voters: Vec<RaftMember> = members.into_iter().filter(|member| member.voter).collect();
        if voters.is_empty() {
            return false;
        }
        let unreachable = voters.iter().map(|voter| async {
            if voter.raft_id == self.base.identity.raft_id {
                return None;
            }
            let address = self.base.identity.address(voter.raft_id, &voter.peer.raft_addr);
            let is_reachable = self.replication.report_of(voter, PROBE_TIMEOUT).await.is_some();
            (!is_reachable).then(|| format!("{} at {address}", voter.peer.name))
        });
        let unreachable: Vec<String> = join_all(unreachable).await.into_iter().flatten().collect();
        let needed = voters.len() / 2 + 1;
        if voters.len() - unreachable.len() >= needed {
            return false;
        }
        tracing::error!(
            component = "store",
            "quorum lost: {} of {} voters unreachable for {} s ({}); writes are unavailable until {needed} voters are \
             reachable",
            unreachable.len(),
            voters.len(),
            since.elapsed().as_secs(),
            unreachable.join(", ")
        );
        true
    }
}
