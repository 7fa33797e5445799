//! Replaces a leader whose process has exited, without waiting for its lease to expire.
//!
//! A follower starts an early election if all of these hold:
//! 1. It has missed about two heartbeats.
//! 2. A call to the leader fails before its timeout (the connection is refused or reset), or the node there is no
//!    longer the leader. A leader that is merely slow or paused keeps its whole lease.
//! 3. A majority of the voters report that they miss the heartbeats too.
//! 4. It is the best candidate among them, and can send entries to a majority. Only one node runs, so the vote is not
//!    split.
//!
//! In all other cases, and if this election fails, `failover` starts the regular one.
//!
//! # Reads
//! A firewall can refuse connections to a leader that still runs. Linearizable reads never rely on the lease. Weak reads
//! do, so a leader serves them only while a quorum has responded more recently than condition 3 allows
//! (`Consensus::leads_unchallenged`).

use std::{sync::Weak, time::Duration};

use futures_util::future::{join, join_all};

use crate::{
    base::disk_state::DiskState, control::cluster::Membership, replication::rpc::message::Metadata,
};

/// The pause between two checks while the leader is silent.
const POLL_INTERVAL: Duration = Duration::from_millis(20);
/// How long to wait for the other voters' reports, plus two round trips.
const REPORT_TIMEOUT: Duration = Duration::from_millis(100);

/// Starts an early election whenever the leader has exited. Runs until the node stops.
pub(crate) async fn watch(membership: Weak<Membership>) {
    let mut has_exited = false;
    loop {
        let Some(node) = membership.upgrade() else { return };
        if node.state.health.is_stopping() || node.replication.consensus.has_ended() {
            return;
        }
        let delay = node.replication.consensus.early_election_delay();
        let since_contact =
            node.state.progress.time_since_leader_contact().unwrap_or(Duration::MAX);
        let is_early = since_contact < node.replication.consensus.timeouts().lease;
        let pause = match node.replication.consensus.silent_term() {
            Some(term) if is_early => {
                has_exited = has_exited || node.leader_has_exited().await;
                if has_exited && node.is_best_candidate(term).await {
                    tracing::info!(component = "store", "the leader is gone; starting an election");
                    node.replication.consensus.elect_early(term).await;
                }
                POLL_INTERVAL
            }
            _ => {
                has_exited = false;
                delay.checked_sub(since_contact).unwrap_or(delay).max(Duration::from_millis(1))
            }
        };
        drop(node);
        tokio::time::sleep(pause).await;
    }
}

/// Orders candidates: the one with the most of the log is first, because the others could not get its vote.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Rank {
    last_log: (u64, u64),
    is_in_service: bool,
    priority: u64,
    raft_id: u64,
}

impl Membership {
    fn rank(&self, report: &Metadata) -> Rank {
        Rank {
            last_log: report.last_log(),
            is_in_service: !self.is_drained(report.raft_id),
            priority: report.leader_priority,
            raft_id: report.raft_id,
        }
    }

    /// Whether the leader refuses connections or no longer leads (condition 2 of the module documentation).
    async fn leader_has_exited(&self) -> bool {
        let Some(leader) = self.replication.consensus.leader() else { return false };
        let lease = self.replication.consensus.timeouts().lease;
        // The call's own timeout is never reached, so that it cannot be mistaken for a refusal.
        let probe = self.replication.client.metadata(&leader.raft_addr, lease * 2);
        let response = tokio::time::timeout(lease, probe).await;
        response.is_ok_and(|response| !response.is_ok_and(|metadata| metadata.leads))
    }

    /// Whether a majority of the voters misses the leader, and this node is their best candidate (conditions 3 and 4).
    async fn is_best_candidate(&self, term: u64) -> bool {
        let mut voters = self.replication.consensus.members();
        voters.retain(|member| member.voter);
        let known =
            [Some(self.base.identity.raft_id), self.replication.consensus.leader_state().leader];
        let timeout = REPORT_TIMEOUT + self.replication.consensus.round_trips(2);
        let others = voters.iter().filter(|voter| !known.contains(&Some(voter.raft_id)));
        let reports = others.map(|voter| async move {
            let address = self.base.identity.address(voter.raft_id, &voter.peer.raft_addr);
            let report = self.replication.client.metadata(&address, timeout).await.ok()?;
            (report.raft_id == voter.raft_id && report.silent_term == Some(term)).then_some(report)
        });
        let proof = self.replication.consensus.links.prove_majority(timeout);
        let (reports, is_proven) = join(join_all(reports), proof).await;
        let reports: Vec<Metadata> = reports.into_iter().flatten().collect();
        let last_log =
            self.replication.log.state().last.map_or((0, 0), |last| (last.term, last.index));
        let own_rank = Rank {
            last_log,
            is_in_service: !self.is_drained(self.base.identity.raft_id),
            priority: self.base.options.leader_priority,
            raft_id: self.base.identity.raft_id,
        };
        let votes = 1 + reports.iter().filter(|report| report.last_log() <= last_log).count();
        let mut rivals = reports.iter().filter(|report| report.disk_state() != DiskState::Stuck);
        votes > voters.len() / 2
            && is_proven
            && rivals.all(|rival| self.rank(rival) < own_rank)
            && self.state.health.disk() != DiskState::Stuck
            && !self.replication.consensus.is_joint_consensus()
            && self.replication.consensus.silent_term() == Some(term)
    }
}
