//! Watches this node's disk, and transfers leadership if the disk is full or does not respond.
//!
//! | the disk | this node | while it leads |
//! |---|---|---|
//! | has room | stands for election | |
//! | is below the floor of free space: clients' writes are refused | stands, because reads need a leader | hands over to a member that has room |
//! | takes nothing: the log waits for space, applying stands still, nothing becomes durable, or the database must be repaired | stands only if nobody else does for a while | hands over to any member that fares better |
//!
//! Disks of one cluster tend to fill up together. Leadership only goes to a member whose disk is in a better state, so
//! it stays where it is if all are equal.
//!
//! A leader whose SQLite version may not lead hands over in the same way (`upgrading`). So does one for which
//! hosting names successors with more space (`Hosting::successors`).
//!
//! This is a task of its own because the cluster's other background tasks wait for entries to be committed, which a
//! disk that does not respond may prevent.

use std::{sync::Weak, time::Duration};

use futures_util::future::join_all;
use rq_storage::LogState;
use tokio::time::Instant;

use crate::{
    base::disk_state::DiskState, control::maintenance::Maintainer,
    replication::raft::change::RaftMember,
};

/// How often the disk is checked. This plus the election timeout must leave time to elect another leader.
const POLL_INTERVAL: Duration = Duration::from_millis(100);
/// A member that responded this recently can become the leader.
const RECENT: Duration = Duration::from_secs(1);
/// A member that lags by at most this many entries can become the leader: the missing entries are in flight.
const CLOSE_ENTRIES: u64 = 64;
/// Timeout for a member to report its disk state. Short, because the hung disk has delayed writes already.
const DISK_STATE_TIMEOUT: Duration = Duration::from_millis(400);
/// The minimum time between two leadership transfers. Short, because leadership may return to a node whose disk hangs
/// again a moment later.
const TRANSFER_PAUSE: Duration = Duration::from_secs(1);
/// The pause doubles with each transfer, up to this. Otherwise two nodes whose disks hang in turn would keep passing
/// leadership back and forth, and each election delays writes too.
const TRANSFER_PAUSE_MAX: Duration = Duration::from_secs(10);
/// If this much time has passed since the last pause ended, the next one is short again.
const TRANSFER_BACKOFF_RESET: Duration = Duration::from_secs(5);
/// How long a leader with the wrong SQLite version does not hand back to its predecessor, which may be shutting down.
const HAND_BACK_DELAY: Duration = Duration::from_secs(6);
/// The time between two searches for a member with a healthier disk.
const SEARCH_INTERVAL: Duration = Duration::from_millis(500);
/// After this many election timeouts without a leader, a node runs for leader whatever the state of its disk.
const LEADERLESS_ELECTIONS: u32 = 4;
/// The log hangs if it stays stuck for this many further election timeouts, each of at least a second.
const HUNG_ELECTIONS: u32 = 4;
/// A disk that writes at least this fast is not stuck. Otherwise a large entry would depose each leader in turn.
const SLOW_DISK_BYTES_PER_MS: u64 = 8 << 10;
/// After the log, an entry's size is written this many more times: as a new segment of the log, to
/// the WAL and to the database.
const LATER_COPIES: u32 = 3;

/// Monitors the disk, and transfers leadership if another voter's disk is healthier. Runs until the node stops.
pub(crate) async fn watch(maintainer: Weak<Maintainer>) {
    let mut watch = DiskWatch::default();
    loop {
        tokio::time::sleep(POLL_INTERVAL).await;
        let Some(node) = maintainer.upgrade() else { return };
        if node.state.health.is_stopping() {
            return;
        }
        node.check_disk(&mut watch).await;
    }
}

/// The observed state of the disk, and the actions taken.
#[derive(Default)]
struct DiskWatch {
    flushes: u64,
    /// Since when writes have been pending, without any becoming durable.
    pending_since: Option<Instant>,
    /// The time that was allowed for the size of the pending writes, at the last check.
    allowance: Duration,
    /// Until when the disk may be busy with applying the entries that have become durable.
    busy_until: Option<Instant>,
    /// The consecutive checks that have found the log stuck. A paused process makes no checks.
    stuck_checks: u32,
    last_state: DiskState,
    elections_disabled: bool,
    leaderless_since: Option<Instant>,
    /// The Raft ID of the last other leader, and when it was last seen.
    predecessor: Option<(u64, Instant)>,
    handovers: TransferBackoff,
}

/// Rate limit for leadership transfers.
#[derive(Default)]
struct TransferBackoff {
    last: Option<Instant>,
    /// The minimum time from the last transfer to the next.
    pause: Duration,
    /// The time of the last unsuccessful search for a successor.
    last_search: Option<Instant>,
}

impl TransferBackoff {
    fn is_due(&self, now: Instant) -> bool {
        self.last.is_none_or(|last| now >= last + self.pause)
            && self.last_search.is_none_or(|last_search| now >= last_search + SEARCH_INTERVAL)
    }

    /// Records a transfer.
    fn record(&mut self, now: Instant) {
        let forgotten = |last| now >= last + self.pause + TRANSFER_BACKOFF_RESET;
        self.pause = if self.last.is_none_or(forgotten) {
            TRANSFER_PAUSE
        } else {
            (self.pause * 2).min(TRANSFER_PAUSE_MAX)
        };
        self.last = Some(now);
    }
}

impl DiskWatch {
    /// Whether a write has been waiting for the disk for longer than `limit`, plus an allowance for its size.
    fn is_stuck(&mut self, state: &LogState, limit: Duration) -> bool {
        let now = Instant::now();
        let allowance = Duration::from_millis(state.unflushed_bytes / SLOW_DISK_BYTES_PER_MS);
        let last_allowance = std::mem::replace(&mut self.allowance, allowance);
        if state.unflushed_bytes == 0 || state.flushes != self.flushes {
            let write_time = (now - self.pending_since.unwrap_or(now)).min(last_allowance);
            self.busy_until = self.busy_until.max(Some(now + write_time * LATER_COPIES));
            self.flushes = state.flushes;
            self.pending_since = (state.unflushed_bytes > 0).then_some(now);
            return false;
        }

        // A small write may be queued after the copies of an earlier large one.
        let pending_since = *self.pending_since.get_or_insert(now);
        now > pending_since.max(self.busy_until.unwrap_or(pending_since)) + limit + allowance
    }

    /// Counts a check of the log, and returns whether the log hangs.
    fn hangs(&mut self, is_stuck: bool, election_timeout: Duration) -> bool {
        self.stuck_checks = if is_stuck { self.stuck_checks.saturating_add(1) } else { 0 };
        let limit = election_timeout.max(Duration::from_secs(1)) * HUNG_ELECTIONS;
        POLL_INTERVAL * self.stuck_checks >= limit
    }

    /// Whether there has been no leader for longer than `limit`.
    fn is_leaderless(&mut self, leader_known: bool, limit: Duration) -> bool {
        if leader_known {
            self.leaderless_since = None;
            return false;
        }
        self.leaderless_since.get_or_insert_with(Instant::now).elapsed() > limit
    }

    /// Logs a change of the disk's state once.
    fn log_state_change(&mut self, state: DiskState) {
        if std::mem::replace(&mut self.last_state, state) == state {
            return;
        }
        match state {
            DiskState::Healthy => {
                tracing::info!(component = "store", "this node can write again");
            }
            DiskState::Short => tracing::warn!(
                component = "store",
                "free space is below -limit-free-space: writes are refused, reads continue"
            ),
            DiskState::Stuck => tracing::warn!(
                component = "store",
                "this node cannot write its log or its database; it will not run for leader while another can"
            ),
        }
    }
}

impl Maintainer {
    async fn check_disk(&self, watch: &mut DiskWatch) {
        let election = self.base.options.timing.election_timeout;
        let stuck = watch.is_stuck(&self.replication.log.state(), election);
        self.state.health.set_log_hangs(watch.hangs(stuck, election));
        let state = if stuck || self.state.health.is_unwritable() || self.state.health.is_outvoted()
        {
            DiskState::Stuck
        } else if self.state.space.gauge.last().is_below_limit() {
            DiskState::Short
        } else {
            DiskState::Healthy
        };
        self.state.health.set_disk(state);
        if !self.state.health.is_outvoted() {
            watch.log_state_change(state);
        }
        let leader_known = self.replication.consensus.leader().is_some();
        let leaderless = watch.is_leaderless(leader_known, election * LEADERLESS_ELECTIONS);
        let elections_disabled = state == DiskState::Stuck && !leaderless;
        if elections_disabled != watch.elections_disabled {
            watch.elections_disabled = elections_disabled;
            self.replication.consensus.set_elections_enabled(!elections_disabled);
        }
        self.hand_over_if_unfit(watch, state).await;
    }

    async fn hand_over_if_unfit(&self, watch: &mut DiskWatch, state: DiskState) {
        let (now, consensus) = (Instant::now(), &self.replication.consensus);
        let leadership = consensus.leader_state();
        if let Some(leader) = leadership.leader.filter(|_| !leadership.leads) {
            watch.predecessor = Some((leader, now));
        }
        let must_yield = leadership.leads && !consensus.may_lead(self.base.environment.sqlite());
        let excluded = watch
            .predecessor
            .filter(|(_, seen)| must_yield && now < *seen + HAND_BACK_DELAY)
            .map(|(raft_id, _)| raft_id);
        let rating = if must_yield { DiskState::Stuck } else { state };
        let successors =
            if rating == DiskState::Stuck { Vec::new() } else { self.serving.hosting.successors() };
        let rating = if successors.is_empty() { rating } else { DiskState::Short };
        if rating == DiskState::Healthy || !watch.handovers.is_due(now) || !consensus.leads() {
            return;
        }
        let Some(to) = self.healthier_voter(rating, excluded, &successors).await else {
            watch.handovers.last_search = Some(now);
            return;
        };
        watch.handovers.record(now);
        let reason = if must_yield {
            "that node's version of SQLite leads the cluster"
        } else if self.state.health.is_outvoted() {
            "this node's database has diverged"
        } else if self.state.health.is_apply_stalled() {
            "entries cannot be applied here"
        } else {
            "this node's disk is full or unresponsive"
        };
        tracing::warn!(
            component = "store",
            "transferring leadership to node {}: {reason}",
            to.peer.name
        );
        let term = self.replication.consensus.term();
        match self.replication.consensus.transfer(to.raft_id).await {
            // Only if the disk is stuck: otherwise entries already proposed may still complete.
            Ok(()) if state == DiskState::Stuck => {
                self.replication.consensus.mark_transferred(term);
            }
            Ok(()) => {}
            Err(error) => {
                tracing::warn!(component = "store", "the leadership transfer failed: {error}");
            }
        }
    }

    /// The voter whose disk is in the best state, if that is better than this node's; among equals, the one with the
    /// most of the log. Voters that lag are left out: they cannot be elected, and trying would only cost an election.
    /// If there are `successors`, only they are considered.
    async fn healthier_voter(
        &self,
        own_state: DiskState,
        excluded: Option<u64>,
        successors: &[String],
    ) -> Option<RaftMember> {
        let last = self.replication.log.state().last.map_or(0, |last| last.index);
        let others = self.replication.consensus.members().into_iter().filter(|member| {
            member.voter
                && Some(member.raft_id) != excluded
                && (own_state == DiskState::Stuck || member.peer.drain.is_none())
                && (successors.is_empty() || successors.contains(&member.peer.name))
                && self.replication.consensus.may_lead(member.peer.sqlite_version())
                && member.raft_id != self.base.identity.raft_id
                && self.replication.consensus.links.carries_entries(member.raft_id)
                && member.since_response.is_some_and(|elapsed| elapsed < RECENT)
                && member.matched.is_some_and(|matched| matched + CLOSE_ENTRIES >= last)
        });
        let probes = others.map(|member| async move {
            let response =
                self.replication.client.metadata(&member.peer.raft_addr, DISK_STATE_TIMEOUT).await;
            match response {
                // The member has restarted, and has not announced its new version yet.
                Ok(metadata) if metadata.sqlite_version() != member.peer.sqlite_version() => {
                    (DiskState::Stuck, member)
                }
                Ok(metadata) if metadata.raft_id == member.raft_id => {
                    (metadata.disk_state(), member)
                }
                _ if self.state.health.disk() == DiskState::Healthy => (DiskState::Stuck, member),
                // A member that is alive but does not report its disk may still be better than one whose disk is stuck.
                _ => (DiskState::Short, member),
            }
        });
        let responses = join_all(probes).await.into_iter();
        let better = responses.filter(|(disk, _)| *disk < own_state);
        let best = better.min_by_key(|(disk, member)| (*disk, std::cmp::Reverse(member.matched)));
        best.map(|(_, member)| member)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The times, in seconds, at which a node that always wants to transfer leadership does so.
    fn handovers(handovers: &mut TransferBackoff, begin: Instant, until: u64) -> Vec<u64> {
        let due = (0..until).filter(|second| {
            let now = begin + Duration::from_secs(*second);
            let is_due = handovers.is_due(now);
            if is_due {
                handovers.record(now);
            }
            is_due
        });
        due.collect()
    }

    #[tokio::test(start_paused = true)]
    async fn a_small_write_may_wait_until_an_earlier_large_one_is_applied() {
        let mut watch = DiskWatch::default();
        // The seconds since the last check, the flushes, the pending bytes, and the verdict.
        for (seconds, flushes, unflushed_bytes, is_stuck) in [
            (0, 1, 80 << 20, false),
            (8, 2, 100, false),
            (20, 2, 100, false),
            (20, 2, 100, true),
            (1, 3, 100, false),
            (2, 3, 100, true),
        ] {
            tokio::time::advance(Duration::from_secs(seconds)).await;
            let state = LogState { flushes, unflushed_bytes, ..LogState::default() };
            assert_eq!(watch.is_stuck(&state, Duration::from_secs(1)), is_stuck, "{state:?}");
        }
    }

    #[test]
    fn leadership_transfers_back_off_until_a_quiet_period() {
        let (mut history, begin) = (TransferBackoff::default(), Instant::now());
        assert_eq!(handovers(&mut history, begin, 40), [0, 1, 3, 7, 15, 25, 35]);
        let later = begin + Duration::from_secs(35) + TRANSFER_PAUSE_MAX + TRANSFER_BACKOFF_RESET;
        assert_eq!(handovers(&mut history, later, 4), [0, 1, 3]);
    }

    #[test]
    fn a_node_that_regains_leadership_transfers_it_again_at_once() {
        let (mut history, begin) = (TransferBackoff::default(), Instant::now());
        for second in (0..100).step_by(7) {
            let now = begin + Duration::from_secs(second);
            assert!(history.is_due(now), "after {second} s");
            history.record(now);
        }
    }
}
