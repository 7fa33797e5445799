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
use rq_recorder::Cause;

use super::{Leadership, Obstacle, succession::Voter};
use crate::replication::rpc::message::Metadata;

/// The pause between two checks while the leader is silent.
const POLL_INTERVAL: Duration = Duration::from_millis(20);
/// How long to wait for the other voters' reports, plus two round trips.
const REPORT_TIMEOUT: Duration = Duration::from_millis(100);

/// Starts an early election whenever the leader has exited. Runs until the node stops.
pub(super) async fn watch(leadership: Weak<Leadership>) {
    let mut has_exited = false;
    loop {
        let Some(node) = leadership.upgrade() else { return };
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
                    node.base.metrics.events.succession(term, Cause::LeaderExited);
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

impl Leadership {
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
        let consensus = &self.replication.consensus;
        let mut others = self.other_voters();
        let voter_count = others.len() + 1;
        let leader = consensus.leader_state().leader;
        others.retain(|voter| Some(voter.raft_id) != leader);

        // Find the voters that miss the leader too, and prove the links meanwhile.
        let timeout = REPORT_TIMEOUT + consensus.round_trips(2);
        let requests = others.into_iter().map(|voter| async move {
            let report = self.replication.report_of(&voter, timeout).await?;
            (report.silent_term == Some(term)).then(|| self.rate(voter, Some(&report)))
        });
        let proof = consensus.links.prove_majority(timeout);
        let (rivals, is_proven) = join(join_all(requests), proof).await;
        let rivals: Vec<Voter> = rivals.into_iter().flatten().collect();

        // The log ranks first, because a voter refuses a candidate that has less of it.
        let own = self.own_candidacy();
        let votes = 1 + rivals.iter().filter(|rival| rival.last_log <= own.last_log).count();
        let runs = |voter: &Voter| voter.obstacle.map(Obstacle::fitness) != Some(Metadata::UNFIT);
        let rank = |voter: &Voter| (voter.last_log, voter.rank());
        votes > voter_count / 2
            && is_proven
            && runs(&own)
            && rivals.iter().all(|rival| !runs(rival) || rank(rival) < rank(&own))
            && !consensus.is_joint_consensus()
            && consensus.silent_term() == Some(term)
    }
}
