//! Periodic maintenance: checkpoints, snapshots and log purging, free space, VACUUM and optimize.
//!
//! | what | when | where |
//! |---|---|---|
//! | checkpoint | the WAL is beyond [`CHECKPOINT_WAL_BYTES`] or too large for the disk, or space can be reclaimed | a thread of its own |
//! | stop if the database or its WAL was removed | every [`CHECKPOINT_INTERVAL`] | the same thread |
//! | free space, state of the log | every [`POLL_INTERVAL`] | another thread |
//! | removal of old history and change records | every [`POLL_INTERVAL`] | a third thread |
//! | snapshot (make durable, purge) | `-raft-snap*`, or the log is too large for its limit or for the disk | a task |
//! | VACUUM, optimize | `-auto-vacuum-int`, `-auto-optimize-int` (`schedule`) | the same task, through the log |
//! | end of an upgrade | the database has the layout of the oldest rules | the same task, through the log |
//!
//! With inline execution there is no thread: the task does its work as well, in simulated time.
//!
//! # Invariants
//! - Nothing here delays a write by more than the last step of a checkpoint does, unless writes outrun the disk.
//! - Nothing is purged that the database does not hold durably (`apply::durability`).

use std::{
    sync::Arc,
    time::{Duration, Instant},
};

use rq_sql::{Rights, Statement};
use rq_sqlite::Maintenance;
use rq_storage::{Execution, Log};

use crate::{
    Error, Request,
    base::{
        free_space::policy::CHECKPOINT_WAL_BYTES,
        observe::metrics::milliseconds,
        options::{Limits, Snapshots},
        threads::PeriodicThread,
    },
    control::maintenance::{Maintainer, schedule::Schedule},
    state_machine::{
        apply::unlogged::UnloggedMarker,
        engine::Engine,
        {current_entry::CurrentEntry, health::Health, progress::Progress},
    },
};

/// How often the size of the WAL is checked.
const CHECKPOINT_INTERVAL: Duration = Duration::from_millis(20);
/// How often free space and the state of the log are checked.
const POLL_INTERVAL: Duration = Duration::from_millis(200);
/// A partly received database is removed if nothing more of it arrives for this long.
const ABANDONED_AFTER: Duration = Duration::from_secs(600);
/// An early purge keeps the entries that a member lacks, if they are at most this many.
const CLOSE_ENTRIES: u64 = 1024;
/// How often the task checks for work that is due.
const TASK_INTERVAL: Duration = Duration::from_millis(500);

/// Starts the threads that checkpoint the WAL and watch the disk (with threads), and the task.
///
/// # Errors
/// A thread could not be started.
pub(crate) fn start(maintainer: &Arc<Maintainer>) -> std::io::Result<Vec<PeriodicThread>> {
    let mut threads = Vec::new();
    if maintainer.base.environment.execution == Execution::Threads {
        // Two threads, because the last step of a checkpoint waits for the statement being applied, and the disk must
        // still be watched meanwhile.
        let checkpoints = CheckpointTask::new(maintainer);
        let checkpoint = move || checkpoints.start_maintenance();
        threads.push(PeriodicThread::start("rq-checkpoint", CHECKPOINT_INTERVAL, checkpoint)?);
        let disk = DiskPoller::new(maintainer);
        threads.push(PeriodicThread::start("rq-disk", POLL_INTERVAL, move || disk.poll_disk())?);
        let (history, clock) =
            (Arc::clone(&maintainer.state.history), Arc::clone(&maintainer.base.environment.clock));
        let changes = Arc::clone(&maintainer.state.changes);
        threads.push(PeriodicThread::start("rq-history", POLL_INTERVAL, move || {
            changes.release_space();
            history.maintain(clock.now_ms());
        })?);
    }
    tokio::spawn(MaintenanceTask::new(maintainer).run(Arc::downgrade(maintainer)));
    Ok(threads)
}

/// Checkpoints the WAL when it is due.
struct CheckpointTask {
    parts: Arc<Engine>,
    health: Arc<Health>,
    limits: Limits,
}

impl CheckpointTask {
    fn new(maintainer: &Arc<Maintainer>) -> Self {
        let parts = Arc::clone(&maintainer.state.engine);
        let health = Arc::clone(&maintainer.state.health);
        Self { parts, health, limits: maintainer.base.options.limits }
    }

    fn start_maintenance(&self) {
        if let Some(reason) = self.parts.lost_file() {
            return self.health.set_stopped(reason);
        }
        let due = self.health.gauge.last().checkpoint_threshold();
        self.parts.checkpoint_if_due(self.limits.wal_bytes_max, due);
        let wal_growth_max = self.limits.wal_bytes_max.max(CHECKPOINT_WAL_BYTES);
        self.parts.reclaim_space(wal_growth_max, &self.health);
        self.parts.truncate_if_requested(wal_growth_max);
        self.health.gauge.settle_after_release();
        self.parts.close_idle_readers();
    }
}

/// Watches free space and the state of the log.
struct DiskPoller {
    parts: Arc<Engine>,
    log: Log,
    health: Arc<Health>,
}

impl DiskPoller {
    fn new(maintainer: &Arc<Maintainer>) -> Self {
        let parts = Arc::clone(&maintainer.state.engine);
        let health = Arc::clone(&maintainer.state.health);
        Self { parts, log: maintainer.replication.log.clone(), health }
    }

    fn poll_disk(&self) {
        // The next checkpoint must be able to extend the database file, or the WAL stays forever.
        let file_bytes = self.parts.wal.database_file_bytes();
        let growth = self.health.gauge.database_bytes().saturating_sub(file_bytes);
        self.log.leave_free(growth.min(self.parts.wal_file_bytes()));
        self.log.poll();
        self.health
            .set_log_waits_for_space(self.log.health() == rq_storage::Health::WaitingForSpace);
        self.health.gauge.measure();
    }
}

/// The state of the maintenance task.
struct MaintenanceTask {
    snapshots: Snapshots,
    next_snapshot_check: tokio::time::Instant,
    vacuum: Schedule,
    optimize: Schedule,
    /// The last term in which this node was the leader, and when the task first noticed that.
    leadership: Option<(u64, tokio::time::Instant)>,
    /// The size of an unpurgeable log, in bytes, at which the next warning is logged.
    next_warning_bytes: u64,
    /// The last entry that was logged as slow.
    slow_entry: u64,
    /// The state of `Loads::purge_unlogged`.
    unlogged: Option<(UnloggedMarker, u64)>,
    /// Whether the database is known to have left the oldest rules.
    is_upgraded: bool,
    /// The checkpoint and disk tasks, if execution is inline and they have no threads.
    inline: Option<(CheckpointTask, DiskPoller)>,
}

impl MaintenanceTask {
    fn new(maintainer: &Arc<Maintainer>) -> Self {
        let now = tokio::time::Instant::now();
        Self {
            snapshots: maintainer.base.options.snapshots,
            next_snapshot_check: now + maintainer.base.options.snapshots.interval,
            vacuum: Schedule::new(maintainer.base.options.auto_vacuum_interval),
            optimize: Schedule::new(maintainer.base.options.auto_optimize_interval),
            leadership: None,
            next_warning_bytes: 0,
            slow_entry: 0,
            unlogged: None,
            is_upgraded: false,
            inline: (maintainer.base.environment.execution == Execution::Inline)
                .then(|| (CheckpointTask::new(maintainer), DiskPoller::new(maintainer))),
        }
    }

    async fn run(mut self, maintainer: std::sync::Weak<Maintainer>) {
        loop {
            tokio::time::sleep(TASK_INTERVAL).await;
            let Some(maintainer) = maintainer.upgrade() else { return };
            if maintainer.state.health.is_stopping() {
                return;
            }
            if let Some((checkpoints, disk)) = &self.inline {
                maintainer.state.history.maintain(maintainer.base.environment.clock.now_ms());
                maintainer.state.changes.release_space();
                disk.poll_disk();
                checkpoints.start_maintenance();
            }
            maintainer.replication.receiver.discard(ABANDONED_AFTER).await;
            maintainer.serving.loads.abort_abandoned().await;
            maintainer.serving.shrinks.forget_abandoned();
            if let Err(error) = maintainer.serving.loads.purge_unlogged(&mut self.unlogged).await {
                let sentence =
                    format!("a new member waits until the log is purged of a load: {error}");
                maintainer.base.log_limit.warn("store", &sentence);
            }
            self.warn_of_unpurgeable_log(&maintainer);
            self.warn_of_slow_entry(&maintainer.state.progress);
            if let Some(sentence) = maintainer.wal_holder() {
                maintainer.base.log_limit.warn("db-checkpoint", &sentence);
            }
            self.snapshot_if_due(&maintainer).await;
            self.maintain_if_due(&maintainer).await;
            self.is_upgraded = self.is_upgraded || end_upgrade(&maintainer).await;
        }
    }

    /// Logs once for each slow entry what it does, because the client that sent it may be gone.
    fn warn_of_slow_entry(&mut self, progress: &Progress) {
        let Some((CurrentEntry { index, command, .. }, time)) = progress.slow_entry() else {
            return;
        };
        if std::mem::replace(&mut self.slow_entry, index) == index {
            return;
        }
        let does = command.map_or_else(String::new, |command| format!(" ({})", command.excerpt()));
        tracing::warn!(
            component = "store",
            "entry {index}{does} has been running for {} s, and later writes wait for it",
            time.as_secs()
        );
    }

    /// Warns when the log exceeds its limit and cannot be purged, and again each time it has doubled since.
    fn warn_of_unpurgeable_log(&mut self, maintainer: &Maintainer) {
        let Some(bytes) = maintainer.unpurgeable_log_bytes() else {
            self.next_warning_bytes = 0;
            return;
        };
        if bytes < self.next_warning_bytes {
            return;
        }
        self.next_warning_bytes = bytes.saturating_mul(2);
        tracing::warn!(
            component = "store",
            "the log has {bytes} bytes, {} are allowed, and it cannot be purged while nothing is applied here: it grows \
             until the disk is full",
            self.snapshots.log_bytes_max
        );
    }

    async fn snapshot_if_due(&mut self, maintainer: &Maintainer) {
        let log_bytes = maintainer.replication.log.state().bytes_on_disk;
        let forced = log_bytes > self.snapshots.log_bytes_max || maintainer.log_crowds_disk();
        let now = tokio::time::Instant::now();
        if now < self.next_snapshot_check && !forced {
            return;
        }
        self.next_snapshot_check = now + self.snapshots.interval;
        let durable = maintainer.state.progress.durable().map_or(0, |id| id.index);
        let entries = maintainer.state.progress.applied().index.saturating_sub(durable);
        let by_entries = self.snapshots.entries > 0 && entries >= self.snapshots.entries;
        let by_wal = self.snapshots.wal_bytes > 0
            && entries > 0
            && maintainer.state.engine.wal_bytes() >= self.snapshots.wal_bytes;
        if !(by_entries || by_wal || forced) {
            return;
        }
        if by_wal && !by_entries {
            maintainer.base.metrics.wal_snapshots.add(1);
        }
        let committed = maintainer.replication.consensus.view().commit_index;
        if let Err(error) = maintainer.snapshot(None).await {
            // A snapshot is made between two entries, so a busy applier only postpones it.
            let state = &maintainer.state;
            let is_busy =
                state.progress.applied().index < committed || state.progress.slow_entry().is_some();
            if is_busy && !state.health.is_apply_stalled() {
                return;
            }
            maintainer.base.metrics.snapshots_failed.add(1);
            tracing::warn!(component = "snapshot", "failed to make a snapshot: {error}");
        }
    }

    /// How long this node has been the leader. `None` on a follower, and until the entries of earlier
    /// leaders are applied, because one of them may be the last run of the maintenance.
    fn tenure(&mut self, maintainer: &Maintainer) -> Option<Duration> {
        let consensus = &maintainer.replication.consensus;
        let term = consensus.term();
        if !consensus.leads() || maintainer.state.progress.applied().term != term {
            return None;
        }
        self.leadership.take_if(|(known_term, _)| *known_term != term);
        let (_, since) =
            *self.leadership.get_or_insert_with(|| (term, tokio::time::Instant::now()));
        Some(since.elapsed())
    }

    async fn maintain_if_due(&mut self, maintainer: &Maintainer) {
        let Some(tenure) = self.tenure(maintainer) else { return };
        let times = maintainer.state.engine.readers.maintenance_times();
        let clock = &maintainer.base.environment.clock;
        let metrics = &maintainer.base.metrics;
        // A vacuum would make a new database count as non-empty, and no backup could be restored into it at startup.
        if self.vacuum.take_due(times.vacuum_ms, tenure, &**clock)
            && !maintainer.serving.loads.is_untouched().unwrap_or(false)
        {
            let vacuum = Maintenance::Vacuum { page_size: None, auto_vacuum: None };
            match timed(maintainer, vacuum).await {
                Ok(took) => {
                    metrics.auto_vacuums.add(1);
                    metrics.auto_vacuum_duration.set(milliseconds(took));
                    tracing::info!(component = "store", "database vacuumed in {took:?}");
                }
                Err(error) => {
                    metrics.auto_vacuums_failed.add(1);
                    tracing::warn!(component = "store", "failed to vacuum the database: {error}");
                }
            }
        }
        if self.optimize.take_due(times.optimize_ms, tenure, &**clock) {
            match timed(maintainer, Maintenance::Optimize).await {
                Ok(took) => {
                    metrics.auto_optimizes.add(1);
                    metrics.auto_optimize_duration.set(milliseconds(took));
                    tracing::info!(component = "store", "database optimized in {took:?}");
                }
                Err(error) => {
                    metrics.auto_optimizes_failed.add(1);
                    tracing::warn!(component = "store", "failed to optimize the database: {error}");
                }
            }
        }
    }
}

/// Proposes an entry if the database waits for one to leave the oldest rules: an idle cluster would have no backups
/// otherwise. Returns whether it has left them.
async fn end_upgrade(maintainer: &Maintainer) -> bool {
    if !maintainer.replication.consensus.leads() {
        return false;
    }
    let has_old_rules = maintainer.state.engine.readers.has_old_rules();
    if has_old_rules == Ok(true) {
        let write = Request::execute(vec![Statement::new("SELECT 1")], Rights::Unrestricted);
        // The next check shows whether the write succeeded.
        drop(maintainer.serving.writes.propose(write, None).await);
    }
    has_old_rules == Ok(false)
}

async fn timed(maintainer: &Maintainer, maintenance: Maintenance) -> Result<Duration, Error> {
    maintainer.serving.writes.admit()?;
    let began = Instant::now();
    let proposed = maintainer.serving.writes.maintain(maintenance, None, None).await?;
    let failed = proposed.outcome.results.iter().find_map(|result| match &result.outcome {
        rq_sql::Outcome::Error(error) => Some(error.clone()),
        _ => None,
    });
    match proposed.outcome.error.or(failed) {
        Some(error) => Err(Error::of_entry(error)),
        None => Ok(began.elapsed()),
    }
}

impl Maintainer {
    /// Makes the state machine durable and purges the log; false if nothing was applied since the last time.
    ///
    /// # Errors
    /// A failed sync, or raft has stopped.
    pub(crate) async fn snapshot(&self, trailing_logs: Option<u64>) -> Result<bool, Error> {
        let began = Instant::now();
        let applied = self.state.progress.applied();
        if applied.index == 0 || self.replication.consensus.view().snapshot.index >= applied.index {
            return Ok(false);
        }
        // A repaired database is ahead of entries that the applier still reads from the log.
        if self.state.health.is_outvoted() {
            return Ok(false);
        }
        let snapshot = self.replication.consensus.snapshot(applied.index).await?;
        let keep = trailing_logs.unwrap_or_else(|| self.trailing_logs());
        // A copied database may be ahead of entries that the applier still reads from the log.
        let snapshot = snapshot.min(self.state.progress.applied().index);
        let upto = snapshot.checked_sub(keep).map(|upto| {
            match self.replication.transfers.oldest_index() {
                // A member that is receiving the database needs the entries after it. Keep them, unless the log is too
                // large.
                Some(sent) if !self.log_is_too_large() => upto.min(sent),
                _ => upto,
            }
        });
        // A load whose first entry is already purged was superseded by a snapshot, and a crash has left its file.
        if let Some(purged) = self.replication.log.state().purged {
            self.state.engine.incoming_loads.forget_before(purged.index);
        }
        // Keep the entries of a database being loaded: after a restart it is loaded from its first one.
        let loaded = self.state.engine.incoming_loads.needed_from().unwrap_or(u64::MAX);
        if let Some(upto) = upto.map(|upto| upto.min(loaded)).filter(|upto| *upto > 0) {
            self.replication.consensus.purge(upto).await?;
        }
        self.base.metrics.snapshots.add(1);
        self.base.metrics.snapshot_create_duration.set(milliseconds(began.elapsed()));
        Ok(true)
    }

    /// The bytes of the log, if it is longer than it should be and cannot be purged, because nothing is applied.
    pub(crate) fn unpurgeable_log_bytes(&self) -> Option<u64> {
        let bytes = self.replication.log.state().bytes_on_disk;
        (bytes > self.base.options.snapshots.log_bytes_max
            && (self.state.health.is_apply_stalled() || self.state.health.awaits_copy()))
        .then_some(bytes)
    }

    /// A message about another process that may be preventing a WAL reset, if the WAL exceeds its limit.
    pub(crate) fn wal_holder(&self) -> Option<String> {
        let max = self.base.options.limits.wal_bytes_max.max(CHECKPOINT_WAL_BYTES);
        if self.state.engine.wal_bytes() <= max || !self.state.engine.is_wal_pinned() {
            return None;
        }
        let process = self.state.engine.other_user()?;
        Some(format!(
            "the WAL has grown beyond {max} bytes because a read prevents its reset, and process {process} has the \
             database open: end its transaction, or the WAL grows until the disk is full"
        ))
    }

    /// Whether the log has grown to twice its limit.
    fn log_is_too_large(&self) -> bool {
        self.replication.log.state().bytes_on_disk / 2 > self.base.options.snapshots.log_bytes_max
    }

    /// Number of entries to keep in the log before a snapshot: as configured, but at most half of the log's size limit.
    fn trailing_logs(&self) -> u64 {
        let state = self.replication.log.state();
        let entries = (state.next - state.first).max(1);
        let entry_bytes = (state.bytes_on_disk / entries).max(1);
        let affordable = self.base.options.snapshots.log_bytes_max / 2 / entry_bytes;
        let usual = self.base.options.snapshots.trailing_entries.min(affordable);
        if !self.log_crowds_disk() {
            return usual;
        }
        let affordable = self.state.space.gauge.last().log_allowance() / 2 / entry_bytes;
        usual.min(affordable.max(self.close_members_lag()))
    }

    /// Whether the log takes too much of a nearly full disk, and a purge could remove a segment.
    fn log_crowds_disk(&self) -> bool {
        let log = self.replication.log.state();
        log.segments > 1 && log.bytes_on_disk > self.state.space.gauge.last().log_allowance()
    }

    /// How many applied entries this leader has yet to send to members that follow it closely. Without those entries
    /// they would need a snapshot, which a full disk cannot take.
    fn close_members_lag(&self) -> u64 {
        let applied = self.state.progress.applied().index;
        let members = self.replication.consensus.members().into_iter();
        let lags = members.filter_map(|member| Some(applied.saturating_sub(member.matched?)));
        lags.filter(|lag| *lag <= CLOSE_ENTRIES).max().unwrap_or(0)
    }
}
