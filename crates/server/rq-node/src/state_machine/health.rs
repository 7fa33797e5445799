//! Records the faults of this node, and decides which work they prevent.
//!
//! The applier, the log and the background tasks record what they find. Nothing here waits for the
//! database or the disk.
//!
//! | question | answer |
//! |---|---|
//! | May the data be read at any level? | [`Health::admit_read`] |
//! | May a write be proposed? | [`Health::admit_write`] |
//! | Does a fault keep entries from being applied? | [`Health::apply_fault`] |
//! | May the data lack acknowledged writes? | [`Health::falls_behind`] |
//! | May the leader's jobs wait for this node? | [`Health::apply_state`] |
//! | Does the disk accept writes? | [`Health::disk`] |
//!
//! `api/node/readiness.rs` combines these answers with the state of the cluster, and so decides
//! whether the node can serve clients.

use std::{
    fmt,
    sync::{
        Arc, Mutex,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use rq_api::disk::ApplyState;
use rq_sync::lock;
use tokio::time::Instant;

use crate::{
    Error, Impairment,
    base::{disk_state::DiskState, free_space::DiskGauge},
    state_machine::{damage::DamageRecord, progress::Progress},
};

/// The health of a node, shared by its components; see the module documentation.
#[derive(Debug)]
pub(crate) struct Health {
    pub(crate) progress: Arc<Progress>,
    pub(crate) gauge: Arc<DiskGauge>,
    pub(crate) damage: DamageRecord,
    stopping: AtomicBool,
    is_retired: AtomicBool,
    rejects_reads: AtomicBool,
    is_outvoted: AtomicBool,
    awaits_copy: AtomicBool,
    lacks_initial_database: AtomicBool,
    conditions: Mutex<Conditions>,
}

#[derive(Debug, Default)]
struct Conditions {
    apply_stalled: Option<Stall>,
    log_waits_for_space: bool,
    /// Whether the disk has not completed a write to the log for several election timeouts.
    log_hangs: bool,
    /// Since when the disk has completed no write to the log, if that is too long.
    log_stuck_since: Option<Instant>,
    stopped: Option<String>,
    excluded: Option<String>,
    /// The cluster that has a member with this node's ID but with other data.
    earlier_incarnation: Option<String>,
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

/// What keeps a node from storing or applying entries.
enum Fault {
    /// The node no longer participates in its cluster, for this reason.
    Stopped(String),
    ApplyStalled(Stall),
    LogWaitsForSpace,
    LogHangs,
}

impl fmt::Display for Fault {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Stopped(reason) => formatter.write_str(reason),
            Self::ApplyStalled(Stall { index, reason, .. }) => {
                write!(formatter, "entry {index} cannot be applied: {reason}")
            }
            Self::LogWaitsForSpace => formatter.write_str("its log waits for disk space"),
            Self::LogHangs => formatter.write_str("its disk does not complete writes to the log"),
        }
    }
}

/// The recorded conditions.
impl Health {
    pub(crate) fn new(progress: Arc<Progress>, gauge: Arc<DiskGauge>) -> Self {
        Self {
            progress,
            gauge,
            damage: DamageRecord::default(),
            stopping: AtomicBool::new(false),
            is_retired: AtomicBool::new(false),
            rejects_reads: AtomicBool::new(false),
            is_outvoted: AtomicBool::new(false),
            awaits_copy: AtomicBool::new(false),
            lacks_initial_database: AtomicBool::new(false),
            conditions: Mutex::default(),
        }
    }

    pub(crate) fn set_apply_stalled(&self, stalled: Option<Stall>) {
        lock(&self.conditions).apply_stalled = stalled;
    }

    /// Sets the skipped entry whose cause may be a damaged database, with its failure.
    pub(crate) fn set_possible_damage(&self, skipped: Option<(u64, String)>) {
        lock(&self.conditions).possible_damage = skipped;
    }

    pub(crate) fn has_possible_damage(&self) -> bool {
        lock(&self.conditions).possible_damage.is_some()
    }

    /// Records that entries were rejected for lack of space, and what the leader had committed by then.
    pub(crate) fn record_rejected_entries(&self, committed: Option<u64>) {
        lock(&self.conditions).committed_at_rejection = committed.unwrap_or_default();
    }

    pub(crate) fn set_log_waits_for_space(&self, waits: bool) {
        lock(&self.conditions).log_waits_for_space = waits;
    }

    /// Records whether a write to the log has been pending for too long. A log that waits for space
    /// does not hang.
    pub(crate) fn set_log_hangs(&self, is_overdue: bool) {
        let mut conditions = lock(&self.conditions);
        conditions.log_hangs = is_overdue && !conditions.log_waits_for_space;
    }

    pub(crate) fn set_log_stuck_since(&self, since: Option<Instant>) {
        lock(&self.conditions).log_stuck_since = since;
    }

    /// For how long the disk has completed no write to the log, unless another fault explains that.
    pub(crate) fn log_stall(&self) -> Option<Duration> {
        let since = lock(&self.conditions).log_stuck_since?;
        (!self.is_unwritable()).then(|| since.elapsed())
    }

    pub(crate) fn log_hangs(&self) -> bool {
        lock(&self.conditions).log_hangs
    }

    /// Marks the node as stopped permanently. Only the first reason is kept.
    pub(crate) fn set_stopped(&self, reason: String) {
        self.progress.end_applying();
        if self.stopped().is_none() {
            self.progress.revoke_fence();
        }
        let mut conditions = lock(&self.conditions);
        if conditions.stopped.is_none() {
            tracing::error!(component = "store", "node has stopped: {reason}");
            conditions.stopped = Some(reason);
        }
    }

    pub(crate) fn stopped(&self) -> Option<String> {
        lock(&self.conditions).stopped.clone()
    }

    /// Marks the node as excluded from its cluster; false if it no longer participates anyway.
    pub(crate) fn set_excluded(&self, reason: &str) -> bool {
        let mut conditions = lock(&self.conditions);
        let is_new = conditions.excluded.is_none() && conditions.stopped.is_none();
        if is_new {
            tracing::error!(
                component = "store",
                "this node takes no part in its cluster any more: {reason}"
            );
            conditions.excluded = Some(reason.to_owned());
        }
        is_new
    }

    /// Records that a cluster addresses this node by its node ID but with an old Raft id, so that it must have lost its
    /// data.
    pub(crate) fn record_earlier_incarnation(&self, cluster: &str) {
        lock(&self.conditions).earlier_incarnation = Some(cluster.to_owned());
    }

    /// The cluster in which this node was a member before it lost its data.
    pub(crate) fn earlier_cluster(&self) -> Option<String> {
        lock(&self.conditions).earlier_incarnation.clone()
    }

    /// Refuses all reads from now on, at every level, because the data here belongs to no cluster.
    pub(crate) fn reject_all_reads(&self) {
        self.rejects_reads.store(true, Ordering::Release);
    }

    /// Records how the settings differ from the leader's; returns the message if it is new.
    pub(crate) fn record_settings_mismatch(&self, sentence: Option<String>) -> Option<String> {
        let mut conditions = lock(&self.conditions);
        let is_new = conditions.settings_mismatch != sentence;
        conditions.settings_mismatch.clone_from(&sentence);
        sentence.filter(|_| is_new)
    }

    /// Records after which entry the database differs from others, and whether from those of most voters. Returns true if
    /// this is new.
    pub(crate) fn set_divergence(&self, divergence: Option<(u64, bool)>) -> bool {
        let (index, is_outvoted) =
            (divergence.map(|(index, _)| index), divergence.is_some_and(|(_, is)| is));
        let before = std::mem::replace(&mut lock(&self.conditions).divergence_index, index);
        self.is_outvoted.swap(is_outvoted, Ordering::AcqRel) != is_outvoted
            || before.is_some() != index.is_some()
    }

    /// Whether the database differs from others, and the operator must decide which is right.
    pub(crate) fn is_in_conflict(&self) -> bool {
        lock(&self.conditions).divergence_index.is_some() && !self.is_outvoted()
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

    pub(crate) fn begin_stopping(&self) {
        self.stopping.store(true, Ordering::Release);
    }

    pub(crate) fn is_stopping(&self) -> bool {
        self.stopping.load(Ordering::Acquire)
    }

    pub(crate) fn retire(&self) {
        self.is_retired.store(true, Ordering::Release);
    }

    /// Whether Raft was stopped on purpose, because this node was removed from its cluster.
    pub(crate) fn is_retired(&self) -> bool {
        self.is_retired.load(Ordering::Acquire)
    }

    /// The state of the disk, as of the last check.
    pub(crate) fn disk(&self) -> DiskState {
        lock(&self.conditions).disk
    }

    pub(crate) fn set_disk(&self, disk: DiskState) {
        lock(&self.conditions).disk = disk;
    }
}

/// What the conditions prevent.
impl Health {
    /// The most severe fault that keeps this node from storing or applying entries.
    fn fault(&self) -> Option<Fault> {
        let conditions = lock(&self.conditions);
        if let Some(reason) = conditions.stopped.as_ref().or(conditions.excluded.as_ref()) {
            return Some(Fault::Stopped(reason.clone()));
        }
        if let Some(stall) = &conditions.apply_stalled {
            return Some(Fault::ApplyStalled(stall.clone()));
        }
        if conditions.log_waits_for_space {
            return Some(Fault::LogWaitsForSpace);
        }
        conditions.log_hangs.then_some(Fault::LogHangs)
    }

    /// Refuses new work once the node is stopping.
    pub(crate) fn check_open(&self) -> Result<(), Error> {
        if self.is_stopping() { Err(Error::ShuttingDown) } else { Ok(()) }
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

    /// Keeps reads and backups from taking the empty database for the one that is being restored.
    pub(crate) fn check_has_initial_database(&self) -> Result<(), Error> {
        if self.lacks_initial_database() { Err(Error::NotReady) } else { Ok(()) }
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
        self.check_open()?;
        match self.fault() {
            Some(Fault::Stopped(reason)) => Err(Error::Stopped(reason)),
            _ if self.is_outvoted() => Err(Error::LeaderNotFound),
            Some(Fault::LogWaitsForSpace) => Err(self.disk_full()),
            Some(Fault::ApplyStalled(Stall { index, reason, disk_full, .. })) => {
                if disk_full || lock(&self.conditions).log_waits_for_space {
                    return Err(self.disk_full());
                }
                Err(Error::ApplyStalled { index, reason })
            }
            // The only voter has no successor, and completes the write when its disk responds.
            Some(Fault::LogHangs) | None => Ok(()),
        }
    }

    /// The error for a write that finds the disk full.
    pub(crate) fn disk_full(&self) -> Error {
        let disk = self.gauge.last();
        Error::disk_full(disk.free, disk.limit)
    }

    /// The fault that prevents this node from applying entries that are already committed, if any.
    /// Heartbeats still arrive in this state, so contact with the leader says nothing about how
    /// fresh the data is.
    pub(crate) fn apply_fault(&self) -> Option<String> {
        match self.fault()? {
            Fault::Stopped(_) => None,
            Fault::LogWaitsForSpace => {
                let applied = self.progress.applied().index;
                let is_behind = applied < lock(&self.conditions).committed_at_rejection;
                is_behind.then(|| "committed entries cannot be stored: the disk is full".to_owned())
            }
            fault @ (Fault::ApplyStalled(_) | Fault::LogHangs) => Some(fault.to_string()),
        }
    }

    /// Whether this node's data may lack acknowledged writes, although the node has a leader.
    pub(crate) fn falls_behind(&self, is_leader: bool) -> bool {
        // A leader acknowledges nothing that it has not applied. It keeps leading with a hung log
        // only if no other node would do better, so its mounts have nowhere else to go.
        if is_leader && matches!(self.fault(), Some(Fault::LogHangs)) {
            return self.awaits_copy();
        }
        self.apply_fault().is_some() || self.awaits_copy()
    }

    /// Whether this node can apply writes, apart from the snapshots that it may need.
    pub(crate) fn apply_state(&self) -> ApplyState {
        match self.fault() {
            Some(fault) => ApplyState::CannotApply { reason: fault.to_string() },
            None if self.gauge.last().is_below_limit() => ApplyState::BelowLimit,
            None => ApplyState::Applies,
        }
    }

    /// Whether the log waits for space, or a local fault keeps entries from being applied.
    pub(crate) fn is_unwritable(&self) -> bool {
        matches!(self.fault(), Some(Fault::LogWaitsForSpace | Fault::ApplyStalled(_)))
    }

    /// Whether nothing is applied at the moment, so that nothing more of the log may be purged.
    pub(crate) fn is_apply_stalled(&self) -> bool {
        lock(&self.conditions).apply_stalled.is_some()
    }

    /// Why the node no longer participates in its cluster, if so.
    pub(crate) fn stop_reason(&self) -> Option<String> {
        let conditions = lock(&self.conditions);
        conditions.stopped.clone().or_else(|| conditions.excluded.clone())
    }

    /// All current impairments except an oversized log.
    pub(crate) fn impairments(&self) -> Vec<Impairment> {
        let mut impairments = Vec::new();
        let disk = self.gauge.last();
        if disk.is_below_limit() {
            impairments.push(Impairment::DiskFull { free: disk.free, floor: disk.limit });
        }
        let removed_at_ms = self.progress.removed_at_ms();
        let conditions = lock(&self.conditions);
        if conditions.log_waits_for_space {
            impairments.push(Impairment::LogWaitsForSpace);
        }
        if conditions.log_hangs {
            impairments.push(Impairment::LogHangs);
        }
        if let Some(Stall { index, reason, remedy, .. }) = conditions.apply_stalled.clone() {
            impairments.push(Impairment::ApplyStalled { index, reason, remedy });
        }
        if conditions.apply_stalled.is_none()
            && !conditions.log_hangs
            && let Some((entry, time)) = self.progress.slow_entry()
        {
            let (index, seconds, statement) = (entry.index, time.as_secs(), entry.statement());
            impairments.push(Impairment::SlowEntry { index, seconds, statement, client: None });
        }
        if let Some(index) = conditions.divergence_index {
            impairments.push(Impairment::Diverged { index, is_outvoted: self.is_outvoted() });
        }
        if let Some(reason) = self.damage.reason() {
            impairments.push(Impairment::Damaged { reason });
        } else if let Some((index, reason)) = conditions.possible_damage.clone() {
            impairments.push(Impairment::PossibleDamage { index, reason });
        }
        if let Some(at_ms) = removed_at_ms {
            impairments.push(Impairment::Removed { at_ms });
        }
        if let Some(sentence) = &conditions.settings_mismatch {
            impairments.push(Impairment::SettingsDiffer { sentence: sentence.clone() });
        }
        if let Some(reason) = &conditions.excluded {
            impairments.push(Impairment::Excluded { reason: reason.clone() });
        }
        if let Some(reason) = &conditions.stopped {
            impairments.push(Impairment::Stopped { reason: reason.clone() });
        }
        impairments
    }
}
