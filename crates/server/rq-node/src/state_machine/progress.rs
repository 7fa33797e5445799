//! Shared in-memory state: the last applied entry, and contact with the leader.
//!
//! Written by the applier and by the handler of Raft's requests; used by waiting reads and by
//! status. Nothing here waits for the database or the disk.

use std::{
    collections::VecDeque,
    sync::{
        Arc, Mutex,
        atomic::{AtomicI64, AtomicU64, Ordering},
    },
    time::Duration,
};

use rq_sqlite::{EntryId, Reach};
use rq_sync::lock;
#[cfg(not(test))]
use tokio::sync::watch;
use tokio::time::Instant;

#[cfg(test)]
use crate::testing::simulator::watch;
use crate::{
    Error,
    base::read_demand::ReadDemand,
    state_machine::{current_entry::CurrentEntry, disk_wait::DiskWait, parking::fence::Fence},
};

/// Commits reported within this interval are treated as simultaneous.
const MISSING_STEP: Duration = Duration::from_millis(10);
/// Maximum number of records of committed but unapplied entries.
const UNAPPLIED_COMMITS_MAX: usize = 4096;

/// The applied index of a node, shared by its components; see the module documentation.
#[derive(Debug)]
pub(crate) struct Progress {
    applied: watch::Sender<EntryId>,
    applied_at_ms: AtomicI64,
    /// The index before the first entry of the applied term, or a later one if that entry was not applied here.
    inherited: AtomicU64,
    /// The highest entry that this process may have made visible to readers.
    pub(super) visible: Reach,
    /// The last entry applied that may have changed the database.
    last_change: AtomicU64,
    /// The last entry known to be durable in the database file.
    durable: Mutex<Option<EntryId>>,
    pub(crate) demand: ReadDemand,
    applying: Mutex<Option<CurrentEntry>>,
    pub(crate) disk_wait: DiskWait,
    leader: Mutex<LeaderContact>,
    /// Changes at the first contact with the leader, and when contact resumes after a pause.
    contact_resumptions: watch::Sender<u64>,
    /// Revoked when the node stops: after a failed sync, the database may lose entries without a reboot.
    fence: Option<Arc<Fence>>,
}

/// After this long without contact, the leader may have been considered unreachable.
const SILENCE: Duration = Duration::from_millis(250);

/// What a follower has heard from the leader.
#[derive(Debug, Default)]
struct LeaderContact {
    at: Option<Instant>,
    /// The entry received last.
    last_index: u64,
    /// By how much the clock here was ahead of the leader's stamp when the last entry was applied.
    lag_ms: i64,
    /// Committed entries that are not applied here yet.
    missing: UnappliedCommits,
    /// When this node was told that it was removed, in milliseconds since 1970.
    removed_at_ms: Option<i64>,
}

/// Committed entries that are not applied here yet, each with the time it became known; oldest first.
#[derive(Debug, Default)]
struct UnappliedCommits(VecDeque<(u64, Instant)>);

impl UnappliedCommits {
    /// Removes the records of applied entries.
    fn forget(&mut self, applied: u64) {
        while self.0.front().is_some_and(|(index, _)| *index <= applied) {
            self.0.pop_front();
        }
    }

    /// Records that the entries up to `committed` are committed. If reports arrive in quick succession, or the list is
    /// full, a report is merged into the previous one: the data then seems older than it is, never fresher.
    fn record(&mut self, committed: u64, now: Instant) {
        let full = self.0.len() >= UNAPPLIED_COMMITS_MAX;
        match self.0.back_mut() {
            Some((index, _)) if committed <= *index => {}
            Some((index, at)) if full || now.duration_since(*at) < MISSING_STEP => {
                *index = committed;
            }
            _ => self.0.push_back((committed, now)),
        }
    }

    /// When the oldest unapplied entry became known.
    fn since(&self) -> Option<Instant> {
        self.0.front().map(|(_, at)| *at)
    }
}

/// An entry or a transaction's statement that takes longer than this is reported.
pub(crate) const SLOW_ENTRY: Duration = Duration::from_secs(5);

impl Progress {
    pub(crate) fn new(applied: Option<EntryId>) -> Self {
        Self {
            applied: watch::Sender::new(applied.unwrap_or_default()),
            applied_at_ms: AtomicI64::new(0),
            inherited: AtomicU64::new(applied.unwrap_or_default().index),
            visible: Reach::default(),
            last_change: AtomicU64::new(applied.unwrap_or_default().index),
            durable: Mutex::default(),
            demand: ReadDemand::default(),
            applying: Mutex::default(),
            disk_wait: DiskWait::default(),
            leader: Mutex::default(),
            contact_resumptions: watch::Sender::new(0),
            fence: None,
        }
    }

    /// Sets the fence to revoke when the node stops.
    pub(crate) fn with_fence(self, fence: Arc<Fence>) -> Self {
        Self { fence: Some(fence), ..self }
    }

    /// Revokes the fence, if there is one.
    pub(super) fn revoke_fence(&self) {
        if let Some(fence) = &self.fence {
            fence.revoke();
        }
    }

    /// Records contact with the leader, the last entry it sent, if any, and its commit index.
    pub(crate) fn record_leader_contact(&self, received: Option<u64>, committed: Option<u64>) {
        let now = Instant::now();
        let applied = self.applied().index;
        let mut contact = lock(&self.leader);
        let before = contact.at.replace(now);
        contact.last_index = received.unwrap_or(contact.last_index);
        contact.missing.forget(applied);
        if let Some(committed) = committed.filter(|committed| *committed > applied) {
            contact.missing.record(committed, now);
        }
        drop(contact);
        if before.is_none_or(|before| before.elapsed() >= SILENCE) {
            lock(&self.leader).removed_at_ms = None;
            let next = self.contact_resumptions.borrow().wrapping_add(1);
            self.contact_resumptions.send_replace(next);
        }
    }

    /// Returns a receiver that is notified at the first contact with the leader, and when contact resumes after a
    /// pause.
    pub(crate) fn watch_leader_contact(&self) -> watch::Receiver<u64> {
        self.contact_resumptions.subscribe()
    }

    /// Records that the entry, which is applied, may have changed the database.
    pub(crate) fn record_change(&self, index: u64) {
        self.last_change.store(index, Ordering::Relaxed);
    }

    /// The last entry applied that may have changed the database; at first the last one there was at start.
    pub(crate) fn last_change(&self) -> u64 {
        self.last_change.load(Ordering::Relaxed)
    }

    /// Records how old an entry was when it was applied: the clock here minus the leader's time stamp.
    pub(crate) fn record_lag(&self, lag_ms: i64) {
        lock(&self.leader).lag_ms = lag_ms;
    }

    /// The time since the last contact with the leader; `None` if there was none.
    pub(crate) fn time_since_leader_contact(&self) -> Option<Duration> {
        lock(&self.leader).at.map(|at| at.elapsed())
    }

    /// Whether the data of this node is known to be older than `limit`. That is so if a committed entry has been
    /// missing for longer, or if received entries are not applied yet and the last applied one was older than `limit`
    /// when applied.
    pub(crate) fn lags_by_more_than(&self, limit: Duration) -> bool {
        let applied = self.applied().index;
        let mut contact = lock(&self.leader);
        contact.missing.forget(applied);
        if contact.missing.since().is_some_and(|since| since.elapsed() > limit) {
            return true;
        }
        let limit_ms = i64::try_from(limit.as_millis()).unwrap_or(i64::MAX);
        contact.last_index > 0 && applied != contact.last_index && contact.lag_ms > limit_ms
    }

    /// Whether a committed entry has waited for longer than `limit` while earlier ones were applied.
    pub(crate) fn has_backlog(&self, limit: Duration) -> bool {
        let applied = self.applied().index;
        let missing_since = {
            let mut contact = lock(&self.leader);
            contact.missing.forget(applied);
            contact.missing.since()
        };
        let running = lock(&self.applying).as_ref().map(|entry| entry.since);
        missing_since.is_some_and(|since| running.unwrap_or_else(Instant::now) > since + limit)
    }

    /// Waits until an entry of this term is applied.
    ///
    /// # Errors
    /// The timeout expired, or the node stopped.
    pub(crate) async fn wait_term(&self, term: u64, timeout: Duration) -> Result<(), Error> {
        if self.applied().term >= term {
            return Ok(());
        }
        let mut watch = self.applied.subscribe();
        let reached = watch.wait_for(|applied| applied.term >= term);
        match tokio::time::timeout(timeout, reached).await {
            Ok(Ok(_)) => Ok(()),
            Ok(Err(_)) => Err(Error::ShuttingDown),
            Err(_) => Err(Error::NotReady),
        }
    }

    /// The last entry applied; `EntryId::default()` before the first.
    pub(crate) fn applied(&self) -> EntryId {
        *self.applied.borrow()
    }

    pub(crate) fn applied_at_ms(&self) -> i64 {
        self.applied_at_ms.load(Ordering::Relaxed)
    }

    /// Advances the applied entry ID. Only the applier calls this, after COMMIT.
    pub(crate) fn set_applied(&self, id: EntryId, now_ms: i64) {
        self.applied_at_ms.store(now_ms, Ordering::Relaxed);
        if id.term != self.applied().term {
            self.inherited.store(id.index.saturating_sub(1), Ordering::Relaxed);
        }
        self.end_applying();
        self.applied.send_replace(id);
    }

    /// On a leader that has applied an entry of its term: the index of the last entry of earlier terms.
    pub(crate) fn inherited(&self) -> u64 {
        self.inherited.load(Ordering::Relaxed)
    }

    /// Waits until the entry of this index is applied.
    ///
    /// # Errors
    /// The timeout expired, or the node stopped.
    pub(crate) async fn wait_applied(&self, index: u64, timeout: Duration) -> Result<(), Error> {
        if self.applied().index >= index {
            return Ok(());
        }
        self.demand.record();
        let mut watch = self.applied.subscribe();
        let reached = watch.wait_for(|applied| applied.index >= index);
        match tokio::time::timeout(timeout, reached).await {
            Ok(Ok(_)) => Ok(()),
            Ok(Err(_)) => Err(Error::ShuttingDown),
            Err(_) => Err(Error::WaitTimeout { index }),
        }
    }

    pub(crate) fn durable(&self) -> Option<EntryId> {
        *lock(&self.durable)
    }

    /// Records that the file is durable up to `id`; never moves back.
    pub(crate) fn set_durable(&self, id: EntryId) {
        let mut durable = lock(&self.durable);
        if durable.is_none_or(|before| before.index < id.index) {
            *durable = Some(id);
        }
    }

    /// Records that an entry is being applied. Another attempt at the same entry keeps its start time.
    pub(crate) fn begin_applying(&self, mut entry: CurrentEntry) {
        let mut applying = lock(&self.applying);
        if let Some(earlier) = applying.as_ref().filter(|earlier| earlier.index == entry.index) {
            entry.since = earlier.since;
        }
        *applying = Some(entry);
    }

    /// Records that no entry is being applied.
    pub(crate) fn end_applying(&self) {
        *lock(&self.applying) = None;
    }

    /// The highest entry that this node may have applied, shown or acknowledged, also before a
    /// restart; `None` if that is unknown.
    pub(crate) fn reach(&self) -> Option<u64> {
        let shown = self.visible.index().max(self.applied().index);
        #[cfg(test)]
        if crate::testing::simulator::pace::omits_rule(3) {
            return Some(shown);
        }
        Some(shown.max(self.fence.as_ref()?.index()?))
    }

    /// The entry being applied and its duration so far, if it is slow enough to report.
    pub(crate) fn slow_entry(&self) -> Option<(CurrentEntry, Duration)> {
        self.entry_running_for(SLOW_ENTRY)
    }

    /// The entry being applied and its duration so far, if that is at least `minimum`.
    pub(crate) fn entry_running_for(&self, minimum: Duration) -> Option<(CurrentEntry, Duration)> {
        let applying = lock(&self.applying);
        let applying = applying.as_ref()?;
        let time = applying.since.elapsed();
        (time >= minimum).then(|| (applying.clone(), time))
    }

    /// Records that the leader does not know this node as a member any more; false if that was known.
    pub(crate) fn record_removed(&self, at_ms: i64) -> bool {
        if lock(&self.leader).removed_at_ms.get_or_insert(at_ms) != &at_ms {
            return false;
        }
        tracing::warn!(
            component = "store",
            "this node was removed from its cluster and receives no more data: to rejoin, start it with an empty \
             data directory and -join"
        );
        true
    }

    /// When this node was told that it was removed from its cluster; `None` for a member.
    pub(crate) fn removed_at_ms(&self) -> Option<i64> {
        lock(&self.leader).removed_at_ms
    }
}

#[cfg(test)]
mod tests;
