//! Excludes a member whose Raft ID has two histories, so that one ID never votes twice.
//!
//! This happens in two ways:
//! - A data directory was copied, and both copies run. The node that receives the new address detects this: it probes
//!   the old address, and a random number per process distinguishes the two.
//! - A data directory was restored from a backup. The member detects this when the leader reports what it had
//!   acknowledged (`raft::acknowledged`), and so does the leader when the member rejoins. Both checks work only until
//!   the next failover, because a new leader does not know what was acknowledged.
//!
//! The node that started later is excluded. It stops its Raft and reports the reason in every response until it is
//! restarted. Its data can still be read at level `none`. To return, it needs an empty data directory, and becomes a
//! new member. The other node with the same Raft ID is unaffected.

use std::{collections::BTreeSet, time::Duration};

use futures_util::future::join_all;
use rq_text::peer::{PeerError, PeerFailure};

use crate::{
    control::cluster::Membership,
    replication::{
        raft::{Peer, acknowledged},
        rpc::message::Newcomer,
    },
};

/// The timeout for probing the old address of a member that reports a new one.
const FORMER_ADDRESS_TIMEOUT: Duration = Duration::from_secs(1);
/// The timeout for requesting the last log index of a rejoining member.
const LOSS_TIMEOUT: Duration = Duration::from_secs(1);

impl Membership {
    /// Checks whether a member that reports a new address still runs at the old one as another process; if so, returns
    /// the reason for excluding it. The member counts as moved if the old address is unreachable, belongs to another
    /// member, or reports no process number, as an excluded node does.
    pub(crate) async fn find_duplicate(&self, newcomer: &Newcomer, known: &Peer) -> Option<String> {
        let process = newcomer.process?;
        let duplicate = |address: &str| {
            format!(
                "node {} is already running at {address}: the data directory of the node at {} is a copy of it. Stop \
                 the duplicate; to make it a new node, move the copy aside and give it another node ID",
                known.name, newcomer.raft_addr
            )
        };
        if newcomer.raft_id == self.base.identity.raft_id {
            let is_other = process != self.process && self.state.health.stop_reason().is_none();
            return is_other.then(|| duplicate(&self.base.options.raft_addr));
        }
        let dialled = self.base.identity.address(newcomer.raft_id, &known.raft_addr);
        let mut former = BTreeSet::from([known.raft_addr.clone(), dialled]);
        former.remove(&newcomer.raft_addr);
        let probes = former.into_iter().map(|address| async move {
            let metadata =
                self.replication.client.metadata(&address, FORMER_ADDRESS_TIMEOUT).await.ok()?;
            let runs_there = metadata.raft_id == newcomer.raft_id
                && metadata.process.is_some_and(|other| other != process);
            runs_there.then_some(address)
        });
        let found = join_all(probes).await.into_iter().flatten().next();
        let reason = duplicate(&found?);
        self.base.log_limit.warn("store", &reason);
        Some(reason)
    }

    /// Checks whether a rejoining member lacks entries that it had acknowledged to this leader; if so, returns the
    /// reason for excluding it. An unreachable member passes, because replication will detect the loss soon.
    pub(crate) async fn detect_lost_entries(&self, newcomer: &Newcomer) -> Option<String> {
        let acknowledged = self.replication.consensus.acknowledged(newcomer.raft_id)?;
        let metadata =
            self.replication.client.metadata(&newcomer.raft_addr, LOSS_TIMEOUT).await.ok()?;
        let reach = metadata.last_index.max(metadata.commit_index);
        if metadata.raft_id != newcomer.raft_id || reach >= acknowledged {
            return None;
        }
        let reason = acknowledged::exclusion_reason(reach, acknowledged);
        let refusal = PeerFailure::new(&reason, PeerError::LostEntries.kinds());
        self.replication.consensus.refusals.record(newcomer.raft_id, &refusal);
        self.base
            .log_limit
            .warn("store", &format!("node {} was rejected: {reason}", newcomer.name));
        Some(reason)
    }

    /// Remembers why a node with the node ID of a member was not allowed to join.
    pub(super) fn record_refusal(&self, newcomer: &Newcomer, refusal: &PeerFailure) {
        let consensus = &self.replication.consensus;
        for member in consensus.members().iter().filter(|member| member.peer.name == newcomer.name)
        {
            consensus.refusals.record(member.raft_id, refusal);
        }
    }

    /// Marks this node as excluded, and stops its Raft.
    pub(crate) fn exclude_itself(&self, reason: &str) {
        if self.state.health.set_excluded(reason) {
            let consensus = self.replication.consensus.clone();
            // In a task of its own, because shutdown waits for the entry being applied.
            tokio::spawn(async move { consensus.shutdown().await });
        }
    }
}
