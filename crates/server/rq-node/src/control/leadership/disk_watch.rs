//! Watches this node's disk, and keeps a node that cannot work as the leader from running for it.
//!
//! A node that is only below its limit of free space does run, because reads need a leader.

use std::{
    sync::{Arc, Weak},
    time::Duration,
};

use rq_storage::LogState;
use tokio::{sync::Notify, time::Instant};

use super::Leadership;
use crate::base::disk_state::DiskState;

/// How often the disk is checked. This plus the election timeout must leave time to elect another leader.
const POLL_INTERVAL: Duration = Duration::from_millis(100);
/// After this many election timeouts without a leader, a node runs for leader whatever the state of its disk.
const LEADERLESS_ELECTIONS: u32 = 4;
/// The log hangs if it stays stuck for this many further election timeouts, each of at least a second.
const HUNG_ELECTIONS: u32 = 4;
/// A disk that writes at least this fast is not stuck. Otherwise a large entry would depose each leader in turn.
const SLOW_DISK_BYTES_PER_MS: u64 = 8 << 10;
/// After the log, an entry's size is written this many more times: as a new segment of the log, to
/// the WAL and to the database.
const LATER_COPIES: u32 = 3;

/// Monitors the disk, and notifies `changed` when its state changes. Runs until the node stops.
pub(super) async fn watch(leadership: Weak<Leadership>, changed: Arc<Notify>) {
    let mut watch = DiskWatch::default();
    loop {
        tokio::time::sleep(POLL_INTERVAL).await;
        let Some(node) = leadership.upgrade() else { return };
        if node.state.health.is_stopping() {
            return;
        }
        node.check_disk(&mut watch, &changed);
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
    elections_disabled: bool,
    leaderless_since: Option<Instant>,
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
}

impl Leadership {
    fn check_disk(&self, watch: &mut DiskWatch, changed: &Notify) {
        let health = &self.state.health;
        let election = self.base.options.timing.election_timeout;
        let is_stuck = watch.is_stuck(&self.replication.log.state(), election);
        health.set_log_hangs(watch.hangs(is_stuck, election));
        health.set_log_stuck_since(if is_stuck { watch.pending_since } else { None });

        let state = if is_stuck || health.is_unwritable() {
            DiskState::Stuck
        } else if self.state.space.gauge.last().is_below_limit() {
            DiskState::Short
        } else {
            DiskState::Healthy
        };
        if state != health.disk() {
            health.set_disk(state);
            log_state(state);
            changed.notify_one();
        }

        // Any leader is better than none.
        let consensus = &self.replication.consensus;
        let leader_known = consensus.leader().is_some();
        let is_leaderless = watch.is_leaderless(leader_known, election * LEADERLESS_ELECTIONS);
        let elections_disabled =
            (state == DiskState::Stuck || health.is_outvoted()) && !is_leaderless;
        if elections_disabled != watch.elections_disabled {
            watch.elections_disabled = elections_disabled;
            consensus.set_elections_enabled(!elections_disabled);
        }
    }
}

fn log_state(state: DiskState) {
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

#[cfg(test)]
mod tests {
    use super::*;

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
}
