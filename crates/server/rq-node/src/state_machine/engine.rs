//! The parts that work on the database file: the applier, checkpoints, and what they share.

use std::{
    path::Path,
    sync::{
        Arc, Mutex, OnceLock,
        atomic::{AtomicBool, AtomicU64, Ordering},
    },
    time::{Duration, Instant},
};

use rq_sqlite::{
    Checkpointer, Database, LocalError, Readers, Rescue, WAL_FILE_KEPT, WalSize, Writer,
};

use rq_sync::lock;

use crate::{
    Error, OpenError,
    base::{
        command::DiskLimit,
        environment::Environment,
        free_space::{
            DiskGauge,
            policy::{RELEASE_BYTES_MIN, WalRelease},
        },
        observe::metrics::{Metrics, milliseconds},
        worker_permits::WorkerPermits,
    },
    state_machine::{
        apply::{
            Applier, ApplierParts,
            commits::Commits,
            durability::Durability,
            incoming_loads::{self, IncomingLoads},
        },
        cdc::Changes,
        health::Health,
        history::History,
        parking::Parking,
        spare_tracker::SpareTracker,
    },
};

/// A read younger than this is never cancelled to let the WAL shrink.
const READ_CANCEL_AGE: Duration = Duration::from_secs(1);
/// Number of checks that find the WAL file too large between two attempts to truncate it: one second at the checkpoint
/// interval.
const CHECKS_BETWEEN_TRUNCATIONS: u64 = 50;

/// After this many checks without a commit, a large WAL file is truncated at once. Under load, that would delay
/// writers.
const IDLE_CHECKS: u64 = 25;
/// The WAL file may always be this large while there are writes.
const WAL_FILE_BYTES_KEPT: u64 = 256 << 20;

/// How often the node checks whether a checkpoint would return space to the file system.
const RECLAIM_INTERVAL: Duration = Duration::from_secs(1);
/// The minimum interval between two warnings of failed checkpoints.
const CHECKPOINT_WARNING_INTERVAL: Duration = Duration::from_secs(60);

/// The components that work on the database file.
pub(crate) struct Engine {
    pub(crate) applier: Arc<Applier>,
    /// The permits for running reads on async workers.
    pub(crate) permits: Arc<WorkerPermits>,
    pub(crate) durability: Arc<Durability>,
    /// Databases that are being loaded.
    pub(crate) incoming_loads: Arc<IncomingLoads>,
    /// The interactive transactions that were applied recently.
    pub(crate) commits: Arc<Commits>,
    pub(crate) parking: Arc<Parking>,
    gauge: Arc<DiskGauge>,
    pub(crate) readers: Readers,
    pub(crate) wal: WalSize,
    pub(crate) spare_tracker: SpareTracker,
    /// The entry that the database had applied when this process opened it; `None` if another
    /// program may have written to the file before.
    pub(crate) opened_at: Option<u64>,
    /// The last entry up to that one that may have changed the database. Set once the log is open.
    pub(crate) last_change_at_opening: OnceLock<u64>,
    /// When a failed checkpoint was last logged.
    checkpoint_warned_at: Mutex<Option<Instant>>,
    /// How many times the WAL file was found too large.
    checks: AtomicU64,
    /// The size of the WAL at the last check, in bytes.
    last_bytes: AtomicU64,
    /// The number of consecutive checks at which the size of the WAL was unchanged.
    idle_checks: AtomicU64,
    /// Whether the writer was told to truncate the WAL file.
    is_truncating_wal: AtomicBool,
    is_pinned: AtomicBool,
    /// When reclaimable space was last checked for, and the size of the WAL at the last check that found none.
    reclaim_check: Mutex<(tokio::time::Instant, u64)>,
    /// Whether the last attempt to empty the WAL for lack of space has failed.
    has_kept_wal: AtomicBool,
    /// Whether the last checkpoint has failed.
    has_failed_checkpoint: AtomicBool,
    /// The size of the database at the last check for reclaimable space.
    checked_size: AtomicU64,
    /// Whether a shrink waits for the database file to be truncated.
    is_truncation_requested: AtomicBool,
    metrics: Arc<Metrics>,
}

impl Engine {
    pub(crate) fn start(
        database: Database,
        parking: Arc<Parking>,
        (changes, history): (&Arc<Changes>, &Arc<History>),
        health: &Arc<Health>,
        metrics: &Arc<Metrics>,
        environment: &Environment,
        directory: &Path,
    ) -> Result<Arc<Self>, OpenError> {
        let Database { writer, checkpointer, readers, replacer, opened } = database;
        let execution = environment.execution;
        let wal = checkpointer.wal_size();
        health.gauge.set_database_bytes(writer.database_bytes());
        let durability = Arc::new(Durability::new(checkpointer, Arc::clone(health), execution));
        let incoming = directory.join(incoming_loads::DIRECTORY);
        let incoming_loads = IncomingLoads::open(Arc::clone(&environment.files), &incoming)
            .map_err(|error| OpenError::Log(format!("{}: {error}", incoming.display())))?;
        incoming_loads.remove_installed(opened.state.applied.map_or(0, |id| id.index));
        let incoming_loads = Arc::new(incoming_loads);
        let commits = Arc::default();
        let core = ApplierParts {
            parking: Arc::clone(&parking),
            commits: Arc::clone(&commits),
            writer,
            replacer,
            durability: Arc::clone(&durability),
            incoming_loads: Arc::clone(&incoming_loads),
            changes: Arc::clone(changes),
            history: Arc::clone(history),
            health: Arc::clone(health),
            clock: Arc::clone(&environment.clock),
            metrics: Arc::clone(metrics),
        };
        let permits =
            Arc::new(WorkerPermits::new(tokio::runtime::Handle::current().metrics().num_workers()));
        let applier = Applier::start(core, execution)
            .map_err(|error| OpenError::Thread(error.to_string()))?;
        Ok(Arc::new(Self {
            wal,
            spare_tracker: SpareTracker::default(),
            opened_at: opened.state.applied.filter(|_| opened.is_as_left).map(|id| id.index),
            last_change_at_opening: OnceLock::new(),
            checkpoint_warned_at: Mutex::default(),
            incoming_loads,
            commits,
            parking,
            gauge: Arc::clone(&health.gauge),
            checks: AtomicU64::new(0),
            last_bytes: AtomicU64::new(0),
            idle_checks: AtomicU64::new(0),
            is_truncating_wal: AtomicBool::new(false),
            is_pinned: AtomicBool::new(false),
            reclaim_check: Mutex::new((tokio::time::Instant::now(), 0)),
            has_kept_wal: AtomicBool::new(false),
            has_failed_checkpoint: AtomicBool::new(false),
            checked_size: AtomicU64::new(0),
            is_truncation_requested: AtomicBool::new(false),
            applier: Arc::new(applier),
            permits,
            durability,
            readers,
            metrics: Arc::clone(metrics),
        }))
    }

    pub(crate) fn wal_bytes(&self) -> u64 {
        self.wal.bytes()
    }

    /// Why the node must stop, if somebody has removed its database or WAL: further writes would be lost when the
    /// process exits.
    pub(crate) fn lost_file(&self) -> Option<String> {
        if !self.wal.seems_lost() {
            return None;
        }
        let wal = "db.sqlite-wal, a part of the database, was removed or moved while the node ran";
        let database = "db.sqlite was removed, moved or replaced while the node ran";
        let rejoin_advice = "move its data directory aside, and start it with -join or a backup";
        Some(match self.applier.with_writer(Writer::rescue)?? {
            Rescue::Wal(Ok(())) => {
                format!("{wal}; what it held is saved in db.sqlite. Start the node again")
            }
            Rescue::Wal(Err(error)) => {
                format!("{wal}; {error}. If the node does not start, {rejoin_advice}")
            }
            Rescue::Database(Ok(copy)) => format!(
                "{database}; the database is saved in {}. Remove db.sqlite-wal and db.sqlite-shm, rename the copy to \
                 db.sqlite, and start the node again. To bring in another database, use rqctl restore",
                copy.display()
            ),
            Rescue::Directory => format!(
                "the data directory was deleted or moved while the node ran, so no copy of the database was saved. Bring \
                 its files back, or {rejoin_advice}"
            ),
            Rescue::Database(Err(error)) => {
                format!("{database}; {error}. Bring its files back, or {rejoin_advice}")
            }
        })
    }

    /// Derives the page budget of writes from the free disk space, for rules before 10.
    pub(crate) fn disk_limit(&self) -> DiskLimit {
        DiskLimit { wal: self.wal.clone() }
    }

    /// Frees the memory of reader connections that nobody has used for a while.
    pub(crate) fn close_idle_readers(&self) {
        self.readers.close_idle();
    }

    /// Whether something has kept the node from emptying its WAL for lack of space.
    pub(crate) fn has_kept_wal(&self) -> bool {
        self.has_kept_wal.load(Ordering::Relaxed)
    }

    /// Whether the last checkpoint has failed, as it does when the database file cannot grow.
    pub(crate) fn has_failed_checkpoint(&self) -> bool {
        self.has_failed_checkpoint.load(Ordering::Relaxed)
    }

    /// Another process that has the database open.
    pub(crate) fn other_user(&self) -> Option<u32> {
        self.readers.other_user()
    }

    /// Whether a reader blocked the last checkpoint.
    pub(crate) fn is_wal_pinned(&self) -> bool {
        self.is_pinned.load(Ordering::Relaxed)
    }

    /// The size of the database file in bytes.
    pub(crate) fn database_file_bytes(&self) -> u64 {
        self.applier.replacer().options().path.metadata().map_or(0, |file| file.len())
    }

    /// The size of the WAL file in bytes.
    pub(crate) fn wal_file_bytes(&self) -> u64 {
        self.wal.file_bytes()
    }

    /// Runs a checkpoint if the WAL is larger than `due`, or if its file is larger than the size that is always kept.
    /// If the file is still larger than that size and `cap` afterwards, cancels the oldest read. A writer that adds `cap`
    /// to the WAL meanwhile waits.
    pub(crate) fn checkpoint_if_due(&self, cap: u64, due: u64) {
        let bytes = self.wal_bytes();
        if self.last_bytes.swap(bytes, Ordering::Relaxed) != bytes {
            self.idle_checks.store(0, Ordering::Relaxed);
        }
        let is_idle = self.idle_checks.fetch_add(1, Ordering::Relaxed) >= IDLE_CHECKS;
        if bytes < due && !self.should_truncate_wal() {
            return;
        }
        let file_bytes_max = if is_idle { WAL_FILE_KEPT } else { cap.max(WAL_FILE_BYTES_KEPT) };
        self.run_checkpoint(cap.max(due), file_bytes_max);
        let too_large =
            self.wal_bytes() > cap || self.wal_file_bytes() > cap.max(WAL_FILE_BYTES_KEPT);
        if too_large && self.readers.cancel_oldest(READ_CANCEL_AGE) {
            self.metrics.reads_cancelled.add(1);
            tracing::warn!(
                component = "db-checkpoint",
                "the oldest read was cancelled: the WAL has grown beyond {cap} bytes because of it"
            );
        }
    }

    /// Runs a checkpoint if that returns space to the file system. After VACUUM the database file shrinks only at a
    /// checkpoint, and the WAL may be too small for a regular one. On a nearly full disk the WAL is truncated too.
    pub(crate) fn reclaim_space(&self, cap: u64, health: &Health) {
        let (checked_at, checked_bytes) = *lock(&self.reclaim_check);
        if checked_at.elapsed() < RECLAIM_INTERVAL {
            return;
        }
        let (bytes, file_bytes) = (self.wal_bytes(), self.wal_file_bytes());
        let needs_space = self.gauge.last().wal_release(file_bytes) != WalRelease::Keep;
        let is_due = needs_space || (bytes != 0 && bytes != checked_bytes && self.has_shrunk());
        *lock(&self.reclaim_check) = (tokio::time::Instant::now(), if is_due { 0 } else { bytes });
        if is_due {
            // Truncating a large WAL delays writes; regular checkpoints do that gradually.
            let truncates = needs_space || file_bytes <= WAL_FILE_KEPT;
            self.run_checkpoint(cap, if truncates { 0 } else { u64::MAX });
        }
        if !needs_space {
            self.has_kept_wal.store(false, Ordering::Relaxed);
            self.gauge.set_wal_held(false);
            return;
        }

        // The first attempt may only have met a short read, so reads are cancelled after the second.
        let is_kept = self.wal_file_bytes() >= file_bytes;
        let was_kept = self.has_kept_wal.swap(is_kept, Ordering::Relaxed);
        let release = self.gauge.measure().wal_release(file_bytes);
        let is_in_the_way = is_kept && was_kept && release == WalRelease::CancelReads;
        if is_in_the_way && !self.spares_backup(health) {
            self.cancel_reads_for_space();
        }
    }

    /// Whether a backup may keep the WAL although the node is short of space. No write is refused
    /// for that, because the WAL counts as free, and an entry that needs the space empties the WAL.
    fn spares_backup(&self, health: &Health) -> bool {
        let writes_wait = matches!(health.check_writable(), Err(Error::DiskFull { .. }));
        // The hosts of directories hold their writes back until the space is really free.
        let stores_directories = self.gauge.last().directory_reserve > 0;
        self.gauge.has_limited_reader() && !writes_wait && !stores_directories
    }

    /// Empties the WAL at the cost of the reads that use it. If another process keeps the WAL, its
    /// space no longer counts as free.
    fn cancel_reads_for_space(&self) {
        // If that has failed before, cancelling a backup would not help either.
        let cancels_reads = !self.gauge.last().is_wal_held;
        let empty = move |writer: &mut Writer| writer.empty_wal(cancels_reads);
        let Some(emptied) = self.applier.with_writer(empty) else { return };
        self.gauge.set_wal_held(!matches!(emptied, Ok(true)));
        self.gauge.measure();
        match emptied {
            Ok(true) => {
                self.has_kept_wal.store(false, Ordering::Relaxed);
                self.metrics.reads_cancelled.add(1);
                tracing::warn!(
                    component = "db-checkpoint",
                    "long reads were cancelled: their WAL kept the node below -limit-free-space"
                );
            }
            Ok(false) => {}
            Err(error) => self.durability.record_failure(&error),
        }
    }

    /// Whether the database is noticeably smaller than its file, or than at the last call. In the second case a regular
    /// checkpoint may already have truncated the file, but not the WAL.
    fn has_shrunk(&self) -> bool {
        let file = self.database_file_bytes();
        self.readers.size().is_ok_and(|size| {
            let before = self.checked_size.swap(size.total, Ordering::Relaxed);
            file.max(before) >= size.total + RELEASE_BYTES_MIN
        })
    }

    /// Returns whether the database file is no larger than the database. Otherwise requests the
    /// checkpoint that truncates the file, however little that returns.
    pub(crate) fn request_truncation(&self) -> bool {
        let file = self.database_file_bytes();
        let is_truncated = self.readers.size().is_ok_and(|size| file <= size.total);
        self.is_truncation_requested.fetch_or(!is_truncated, Ordering::Relaxed);
        is_truncated
    }

    /// Runs the checkpoint of [`Self::request_truncation`].
    pub(crate) fn truncate_if_requested(&self, cap: u64) {
        if self.is_truncation_requested.swap(false, Ordering::Relaxed) {
            let empties_wal = self.wal_file_bytes() <= WAL_FILE_KEPT;
            self.run_checkpoint(cap, if empties_wal { 0 } else { u64::MAX });
        }
    }

    /// Runs a checkpoint, and records its outcome in the metrics and the log.
    fn run_checkpoint(&self, growth_max: u64, file_bytes_max: u64) {
        let began = Instant::now();
        self.metrics.checkpoints.add(1);
        let result = self.checkpoint(growth_max, file_bytes_max);
        self.has_failed_checkpoint.store(result.is_err(), Ordering::Relaxed);
        if let Err(error) = result {
            self.durability.record_failure(&error);
            self.metrics.checkpoint_errors.add(1);
            // A checkpoint is repeated many times a second, and the log may be on the full disk too.
            let mut warned_at = lock(&self.checkpoint_warned_at);
            if warned_at.is_none_or(|time| time.elapsed() >= CHECKPOINT_WARNING_INTERVAL) {
                *warned_at = Some(began);
                tracing::warn!(component = "db-checkpoint", "checkpoint failed: {error}");
            }
        }
        self.metrics.checkpoint_duration_ms.set(milliseconds(began.elapsed()));
    }

    fn checkpoint(&self, growth_max: u64, file_bytes_max: u64) -> Result<(), LocalError> {
        if self.is_truncating_wal.swap(false, Ordering::Relaxed) {
            self.applier.with_writer(Writer::clear_wal_size_limit).transpose()?;
        }
        // Overlapping snapshots keep the WAL from restarting, however short each one is.
        let closes_snapshots = self.wal_bytes() > growth_max;
        let readers = self.readers.clone();
        let close_snapshots = move || {
            if closes_snapshots {
                readers.close_snapshots();
            }
        };
        close_snapshots();
        let run = |checkpointer: &mut Checkpointer| checkpointer.backfill_within(growth_max);
        let Some(backfill) = self.durability.with_checkpointer(run) else { return Ok(()) };
        let backfill = backfill?;
        self.is_pinned.store(backfill.pinned, Ordering::Relaxed);
        if !backfill.nearly_done {
            return Ok(());
        }
        self.is_truncating_wal.store(self.wal_file_bytes() > WAL_FILE_KEPT, Ordering::Relaxed);
        let finish = move |writer: &mut Writer| {
            close_snapshots();
            let finish = writer.finish_checkpoint(file_bytes_max);
            // The checkpoint has waited for running statements, whose snapshots are idle now.
            close_snapshots();
            finish
        };
        if let Some(finish) = self.applier.with_writer(finish) {
            self.metrics.checkpoint_pause_us_max.raise(micros(finish?.pause));
        }
        Ok(())
    }

    /// Whether the WAL's file is too large, at most once in [`CHECKS_BETWEEN_TRUNCATIONS`] calls: while it has readers,
    /// each attempt to truncate it delays new reads in vain.
    fn should_truncate_wal(&self) -> bool {
        if self.wal_file_bytes() <= WAL_FILE_KEPT {
            return false;
        }
        self.checks.fetch_add(1, Ordering::Relaxed).is_multiple_of(CHECKS_BETWEEN_TRUNCATIONS)
    }
}

fn micros(duration: Duration) -> u64 {
    u64::try_from(duration.as_micros()).unwrap_or(u64::MAX)
}
