//! Shared in-memory state: the last applied entry, contact with the leader, and the health of the node.
//!
//! Written by the applier, the flusher's watcher and housekeeping; used by waiting reads, by
//! admission checks and by status. Nothing here waits for the database or the disk.

use std::{
    collections::VecDeque,
    sync::{
        Arc, Mutex,
        atomic::{AtomicBool, AtomicI64, AtomicU64, Ordering},
    },
    time::Duration,
};

use rq_api::disk::ApplyState;
use rq_sqlite::{EntryId, Reach};
use rq_sync::lock;
#[cfg(not(test))]
use tokio::sync::watch;
use tokio::time::Instant;

#[cfg(test)]
use crate::testing::simulator::watch;
use crate::{
    Error, Impairment,
    base::{disk_state::DiskState, read_demand::ReadDemand, space::DiskGauge},
    state_machine::{current_entry::CurrentEntry, damage::DamageRecord, parking::fence::Fence},
};

/// Commits reported within this interval are treated as simultaneous.
const MISSING_STEP: Duration = Duration::from_millis(10);
/// Maximum number of records of committed but unapplied entries.
const UNAPPLIED_COMMITS_MAX: usize = 4096;

/// The applied index and the health of a node, shared by its components; see the module documentation.
#[derive(Debug)]
pub(crate) struct Progress {
    applied: watch::Sender<EntryId>,
    applied_at_ms: AtomicI64,
    /// The highest entry that this process may have made visible to readers.
    pub(super) visible: Reach,
    /// The last entry applied that may have changed the database.
    last_change: AtomicU64,
    /// The last entry known to be durable in the database file.
    durable: Mutex<Option<EntryId>>,
    pub(crate) gauge: Arc<DiskGauge>,
    stopping: AtomicBool,
    rejects_reads: AtomicBool,
    pub(crate) demand: ReadDemand,
    is_outvoted: AtomicBool,
    awaits_copy: AtomicBool,
    lacks_initial_database: AtomicBool,
    health: Mutex<Health>,
    pub(crate) damage: DamageRecord,
    applying: Mutex<Option<CurrentEntry>>,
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

#[derive(Debug, Default)]
struct Health {
    apply_stalled: Option<Stall>,
    log_waits_for_space: bool,
    stopped: Option<String>,
    excluded: Option<String>,
    /// The cluster that has a member with this node's ID but with other data.
    earlier_incarnation: Option<String>,
    /// When this node was told that it was removed, in milliseconds since 1970.
    removed_at_ms: Option<i64>,
    /// How this node's settings differ from the leader's.
    settings_mismatch: Option<String>,
    disk: DiskState,
    /// The last skipped entry that may have met a damaged database, and its failure.
    possible_damage: Option<(u64, String)>,
    /// The check entry after which the database differs from those of other voters.
    divergence_index: Option<u64>,
    /// The leader's commit index when this node last rejected entries because its log had no space.
    committed_at_rejection: u64,
}

/// Why no entries can be applied at the moment.
#[derive(Clone, Debug)]
pub(crate) struct Stall {
    /// The index of the entry that cannot be applied.
    pub(crate) index: u64,
    /// Why the entry cannot be applied.
    pub(crate) reason: String,
    /// The end of `reason`, if that names a decision for the operator.
    pub(crate) remedy: Option<String>,
    /// Whether a full disk causes the stall.
    pub(crate) disk_full: bool,
}

impl Progress {
    pub(crate) fn new(applied: Option<EntryId>, gauge: Arc<DiskGauge>) -> Self {
        Self {
            applied: watch::Sender::new(applied.unwrap_or_default()),
            applied_at_ms: AtomicI64::new(0),
            visible: Reach::default(),
            last_change: AtomicU64::new(applied.unwrap_or_default().index),
            durable: Mutex::default(),
            gauge,
            stopping: AtomicBool::new(false),
            rejects_reads: AtomicBool::new(false),
            demand: ReadDemand::default(),
            is_outvoted: AtomicBool::new(false),
            awaits_copy: AtomicBool::new(false),
            lacks_initial_database: AtomicBool::new(false),
            health: Mutex::default(),
            damage: DamageRecord::default(),
            applying: Mutex::default(),
            leader: Mutex::default(),
            contact_resumptions: watch::Sender::new(0),
            fence: None,
        }
    }

    /// Sets the fence to revoke when the node stops.
    pub(crate) fn with_fence(self, fence: Arc<Fence>) -> Self {
        Self { fence: Some(fence), ..self }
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
            lock(&self.health).removed_at_ms = None;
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
        self.end_applying();
        self.applied.send_replace(id);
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

    pub(crate) fn set_apply_stalled(&self, stalled: Option<Stall>) {
        lock(&self.health).apply_stalled = stalled;
    }

    /// Sets the skipped entry whose cause may be a damaged database, with its failure.
    pub(crate) fn set_possible_damage(&self, skipped: Option<(u64, String)>) {
        lock(&self.health).possible_damage = skipped;
    }

    pub(crate) fn has_possible_damage(&self) -> bool {
        lock(&self.health).possible_damage.is_some()
    }

    /// Records that entries were rejected for lack of space, and what the leader had committed by then.
    pub(crate) fn record_rejected_entries(&self, committed: Option<u64>) {
        lock(&self.health).committed_at_rejection = committed.unwrap_or_default();
    }

    /// The local fault that prevents this node from applying committed entries, if any. Heartbeats still arrive in this
    /// state, so contact with the leader says nothing about how fresh the data is.
    pub(crate) fn apply_fault(&self) -> Option<String> {
        let applied = self.applied().index;
        let health = lock(&self.health);
        if let Some(Stall { index, reason, .. }) = &health.apply_stalled {
            return Some(format!("entry {index} cannot be applied: {reason}"));
        }
        (health.log_waits_for_space && applied < health.committed_at_rejection)
            .then(|| "committed entries cannot be stored: the disk is full".to_owned())
    }

    pub(crate) fn set_log_waits_for_space(&self, waits: bool) {
        lock(&self.health).log_waits_for_space = waits;
    }

    /// Marks the node as stopped permanently. Only the first reason is kept.
    pub(crate) fn set_stopped(&self, reason: String) {
        self.end_applying();
        if let Some(fence) = self.fence.as_ref().filter(|_| self.stopped().is_none()) {
            fence.revoke();
        }
        let mut health = lock(&self.health);
        if health.stopped.is_none() {
            tracing::error!(component = "store", "node has stopped: {reason}");
            health.stopped = Some(reason);
        }
    }

    pub(crate) fn stopped(&self) -> Option<String> {
        lock(&self.health).stopped.clone()
    }

    /// Marks the node as excluded from its cluster; false if it no longer participates anyway.
    pub(crate) fn set_excluded(&self, reason: &str) -> bool {
        let mut health = lock(&self.health);
        let is_new = health.excluded.is_none() && health.stopped.is_none();
        if is_new {
            tracing::error!(
                component = "store",
                "this node takes no part in its cluster any more: {reason}"
            );
            health.excluded = Some(reason.to_owned());
        }
        is_new
    }

    /// Records that a cluster addresses this node by its node ID but with an old Raft id, so that it must have lost its
    /// data.
    pub(crate) fn record_earlier_incarnation(&self, cluster: &str) {
        lock(&self.health).earlier_incarnation = Some(cluster.to_owned());
    }

    /// The cluster in which this node was a member before it lost its data.
    pub(crate) fn earlier_cluster(&self) -> Option<String> {
        lock(&self.health).earlier_incarnation.clone()
    }

    /// Refuses all reads from now on, at every level, because the data here belongs to no cluster.
    pub(crate) fn reject_all_reads(&self) {
        self.rejects_reads.store(true, Ordering::Release);
    }

    /// Checks that this node's data may be read at any level.
    ///
    /// # Errors
    /// The reason why it may not.
    pub(crate) fn admit_read(&self) -> Result<(), Error> {
        self.check_has_initial_database()?;
        if !self.rejects_reads.load(Ordering::Acquire) {
            return Ok(());
        }
        Err(Error::Stopped(self.stop_reason().unwrap_or_default()))
    }

    /// Records that the leader does not know this node as a member any more; false if that was known.
    pub(crate) fn record_removed(&self, at_ms: i64) -> bool {
        if lock(&self.health).removed_at_ms.get_or_insert(at_ms) != &at_ms {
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
        lock(&self.health).removed_at_ms
    }

    /// Records how the settings differ from the leader's; returns the message if it is new.
    pub(crate) fn record_settings_mismatch(&self, sentence: Option<String>) -> Option<String> {
        let mut health = lock(&self.health);
        let is_new = health.settings_mismatch != sentence;
        health.settings_mismatch.clone_from(&sentence);
        sentence.filter(|_| is_new)
    }

    /// Records after which entry the database differs from others, and whether from those of most voters. Returns true if
    /// this is new.
    pub(crate) fn set_divergence(&self, divergence: Option<(u64, bool)>) -> bool {
        let (index, is_outvoted) =
            (divergence.map(|(index, _)| index), divergence.is_some_and(|(_, is)| is));
        let before = std::mem::replace(&mut lock(&self.health).divergence_index, index);
        self.is_outvoted.swap(is_outvoted, Ordering::AcqRel) != is_outvoted
            || before.is_some() != index.is_some()
    }

    /// Whether the database differs from others, and the operator must decide which is right.
    pub(crate) fn is_in_conflict(&self) -> bool {
        lock(&self.health).divergence_index.is_some() && !self.is_outvoted()
    }

    /// Whether most voters have another database. This node then neither becomes the leader nor serves reads above
    /// level none.
    pub(crate) fn is_outvoted(&self) -> bool {
        self.is_outvoted.load(Ordering::Acquire)
    }

    /// Whether the applier has stopped at SQL of another SQLite version, and has not caught up since.
    pub(crate) fn awaits_copy(&self) -> bool {
        self.awaits_copy.load(Ordering::Acquire)
    }

    pub(crate) fn set_awaits_copy(&self, awaits: bool) {
        self.awaits_copy.store(awaits, Ordering::Release);
    }

    /// Whether the database is empty only because a new cluster has not restored its backup yet.
    pub(crate) fn lacks_initial_database(&self) -> bool {
        self.lacks_initial_database.load(Ordering::Acquire)
    }

    pub(crate) fn set_lacks_initial_database(&self, lacks: bool) {
        self.lacks_initial_database.store(lacks, Ordering::Release);
    }

    /// Keeps reads and backups from taking the empty database for the one that is being restored.
    pub(crate) fn check_has_initial_database(&self) -> Result<(), Error> {
        if self.lacks_initial_database() { Err(Error::NotReady) } else { Ok(()) }
    }

    /// Why the node no longer participates in its cluster, if so.
    pub(crate) fn stop_reason(&self) -> Option<String> {
        let health = lock(&self.health);
        health.stopped.clone().or_else(|| health.excluded.clone())
    }

    pub(crate) fn begin_stopping(&self) {
        self.stopping.store(true, Ordering::Release);
    }

    /// Refuses new work once the node is stopping.
    pub(crate) fn check_open(&self) -> Result<(), Error> {
        if self.is_stopping() { Err(Error::ShuttingDown) } else { Ok(()) }
    }

    pub(crate) fn is_stopping(&self) -> bool {
        self.stopping.load(Ordering::Acquire)
    }

    /// Checks that a write may be proposed now.
    ///
    /// # Errors
    /// Stopping, stopped, or too little free space.
    pub(crate) fn admit_write(&self) -> Result<(), Error> {
        self.check_writable()?;
        if self.gauge.last().is_below_limit() { Err(self.disk_full()) } else { Ok(()) }
    }

    /// Like [`Self::admit_write`], but ignores the minimum of free space.
    pub(crate) fn check_writable(&self) -> Result<(), Error> {
        if self.is_stopping() {
            return Err(Error::ShuttingDown);
        }
        let health = lock(&self.health);
        if let Some(reason) = health.stopped.as_ref().or(health.excluded.as_ref()) {
            return Err(Error::Stopped(reason.clone()));
        }
        if self.is_outvoted() {
            return Err(Error::LeaderNotFound);
        }
        let for_space = health.apply_stalled.as_ref().is_some_and(|stall| stall.disk_full);
        if health.log_waits_for_space || for_space {
            return Err(self.disk_full());
        }
        match &health.apply_stalled {
            Some(Stall { index, reason, .. }) => {
                Err(Error::ApplyStalled { index: *index, reason: reason.clone() })
            }
            None => Ok(()),
        }
    }

    /// The error for a write that finds the disk full.
    pub(crate) fn disk_full(&self) -> Error {
        let disk = self.gauge.last();
        Error::disk_full(disk.free, disk.limit)
    }

    /// Whether this node can apply writes, apart from the snapshots that it may need.
    pub(crate) fn apply_state(&self) -> ApplyState {
        let health = lock(&self.health);
        let reason = if let Some(reason) = health.stopped.as_ref().or(health.excluded.as_ref()) {
            reason.clone()
        } else if let Some(Stall { index, reason, .. }) = &health.apply_stalled {
            format!("entry {index} cannot be applied: {reason}")
        } else if health.log_waits_for_space {
            "its log waits for disk space".to_owned()
        } else if self.gauge.last().is_below_limit() {
            return ApplyState::BelowLimit;
        } else {
            return ApplyState::Applies;
        };
        ApplyState::CannotApply { reason }
    }

    /// Whether the log waits for space, or a local fault keeps entries from being applied.
    pub(crate) fn is_unwritable(&self) -> bool {
        let health = lock(&self.health);
        health.log_waits_for_space || health.apply_stalled.is_some()
    }

    /// The state of the disk, as of the last check.
    pub(crate) fn disk(&self) -> DiskState {
        lock(&self.health).disk
    }

    pub(crate) fn set_disk(&self, disk: DiskState) {
        lock(&self.health).disk = disk;
    }

    /// Whether nothing is applied at the moment, so that nothing more of the log may be purged.
    pub(crate) fn is_apply_stalled(&self) -> bool {
        lock(&self.health).apply_stalled.is_some()
    }

    /// All current impairments except an oversized log.
    pub(crate) fn impairments(&self) -> Vec<Impairment> {
        let mut impairments = Vec::new();
        let disk = self.gauge.last();
        if disk.is_below_limit() {
            impairments.push(Impairment::DiskFull { free: disk.free, floor: disk.limit });
        }
        let health = lock(&self.health);
        if health.log_waits_for_space {
            impairments.push(Impairment::LogWaitsForSpace);
        }
        if let Some(Stall { index, reason, remedy, .. }) = health.apply_stalled.clone() {
            impairments.push(Impairment::ApplyStalled { index, reason, remedy });
        }
        if health.apply_stalled.is_none()
            && let Some((entry, time)) = self.slow_entry()
        {
            let (index, seconds, statement) = (entry.index, time.as_secs(), entry.statement());
            impairments.push(Impairment::SlowEntry { index, seconds, statement, client: None });
        }
        if let Some(index) = health.divergence_index {
            impairments.push(Impairment::Diverged { index, is_outvoted: self.is_outvoted() });
        }
        if let Some(reason) = self.damage.reason() {
            impairments.push(Impairment::Damaged { reason });
        } else if let Some((index, reason)) = health.possible_damage.clone() {
            impairments.push(Impairment::PossibleDamage { index, reason });
        }
        if let Some(at_ms) = health.removed_at_ms {
            impairments.push(Impairment::Removed { at_ms });
        }
        if let Some(sentence) = &health.settings_mismatch {
            impairments.push(Impairment::SettingsDiffer { sentence: sentence.clone() });
        }
        if let Some(reason) = &health.excluded {
            impairments.push(Impairment::Excluded { reason: reason.clone() });
        }
        if let Some(reason) = &health.stopped {
            impairments.push(Impairment::Stopped { reason: reason.clone() });
        }
        impairments
    }
}

#[cfg(test)]
mod tests;
