//! Opens a node's data directory, log and database, in this order, before Raft starts (`node::opening`).
//!
//! If opening fails, nothing was changed, except that an unfinished, never acknowledged write may be cut off the log.

mod ownership;
mod reserve;

use std::{
    io,
    path::{Path, PathBuf},
    sync::{Arc, atomic::AtomicU64},
    time::Instant,
};

use rq_sqlite::{Database, EntryId, ResultLimits, SmallFile, WriterOptions};
use rq_storage::{Execution, Files, Log, LogOptions, LogState, Salts, read_small, replace_small};

use self::reserve::DiskReserve;
use crate::{
    OpenError,
    base::free_space::DiskGauge,
    base::{
        environment::Environment,
        identity::{LocalIdentity, Paths},
        observe::metrics::Metrics,
        options::Options,
    },
    state_machine::{cdc::Changes, history::History},
};

/// The name of the database's metadata file, within `raft/`.
const METADATA_FILE: &str = "database.json";
/// The maximum size of the metadata file. It holds a few memberships, so a larger file is corrupt.
const METADATA_BYTES_MAX: usize = 16 * 1024 * 1024;

/// Everything that is opened before Raft starts.
pub(crate) struct Stores {
    pub(crate) cluster: Arc<LocalIdentity>,
    pub(crate) paths: Paths,
    pub(crate) log: Log,
    pub(crate) database: Database,
    pub(crate) metrics: Arc<Metrics>,
    pub(crate) changes: Arc<Changes>,
    pub(crate) history: Arc<History>,
    pub(crate) gauge: Arc<DiskGauge>,
}

impl Stores {
    /// Opens the data directory, the log and the database.
    ///
    /// # Errors
    /// Each error says what is wrong and what to do; nothing was changed.
    pub(crate) fn open(options: &Options, environment: &Environment) -> Result<Self, OpenError> {
        let (paths, cluster) = crate::base::identity::open(options, environment)?;
        crate::base::identity::log_identity(options, &cluster);
        let metrics = Arc::new(Metrics::default());
        let execution = environment.execution;
        let reserve = DiskReserve::within(&paths.raft);
        let limit = options.limits.free_bytes_min;
        let gauge = DiskGauge::new(Arc::clone(&environment.files), &options.directory, limit);
        let free_bytes = gauge.now().free;
        #[cfg(target_os = "linux")]
        if execution == Execution::Threads {
            rq_sqlite::survive_full_disk(&options.directory);
        }
        if reserve.release_if_needed(free_bytes) {
            tracing::warn!(component = "store", "the disk is full; starting with reserved space");
        }
        let (log, recovery) = Log::open(
            Arc::clone(&environment.files),
            &paths.raft,
            LogOptions { execution, salts: salts(environment), ..options.log.clone() },
        )?;
        log_open_state(&recovery);
        let purged = recovery.purged.map(|at| at.index);
        let path = paths.database.clone();
        // Check first, because opening a missing database would create an empty one.
        if !environment.files.exists(&path).unwrap_or(true) {
            check_purged_entries(&path, None, purged)?;
        }
        let changes = options.directory.join("changes");
        let changes = Changes::new(
            Arc::clone(&environment.files),
            changes,
            options.recording,
            Arc::clone(&gauge),
        );
        let changes = Arc::new(changes);
        let database = open_database(options, environment, &paths, &log, &metrics, &changes)?;
        let applied = database.opened.state.applied.map(|id| id.index);
        check_purged_entries(&path, applied, purged)?;
        log_truncation(&recovery, applied.unwrap_or_default());
        check_agreement(&log, database.opened.state.applied)?;
        changes.resume(applied.unwrap_or_default());
        let files = Arc::clone(&environment.files);
        let history = Arc::new(History::new(
            files,
            &options.directory,
            options.recording,
            Arc::clone(&gauge),
        ));
        history.resume(cluster.raft_id, applied.unwrap_or_default());
        history.forget(database.opened.state.forgotten_until_ms);
        // A simulated disk gains no space from a real file.
        if matches!(execution, Execution::Threads)
            && let Err(error) = reserve.refill(free_bytes)
        {
            tracing::warn!(component = "store", "cannot write raft/reserve: {error}");
        }
        Ok(Self { cluster, paths, log, database, metrics, changes, history, gauge })
    }
}

/// Checks that the database contains all entries that were purged from the log.
pub(crate) fn check_purged_entries(
    path: &Path,
    applied: Option<u64>,
    purged: Option<u64>,
) -> Result<(), OpenError> {
    match purged {
        Some(purged) if applied.is_none_or(|applied| applied < purged) => {
            Err(OpenError::DatabaseBehind { path: path.to_owned(), applied, purged })
        }
        _ => Ok(()),
    }
}

/// Checks that the last applied entry is the same in the log, if the log has an entry there. The log may end before it:
/// a received database has replaced the old one, and the node stopped before the log was purged.
pub(crate) fn check_agreement(log: &Log, applied: Option<EntryId>) -> Result<(), OpenError> {
    let Some(EntryId { term: applied, index }) = applied else { return Ok(()) };
    let LogState { first, next, .. } = log.state();
    if !(first..next).contains(&index) {
        return Ok(());
    }
    match log.read(index..index + 1)?.first() {
        Some(record) if record.term != applied => {
            Err(OpenError::Diverged { index, applied, logged: record.term })
        }
        _ => Ok(()),
    }
}

fn open_database(
    options: &Options,
    environment: &Environment,
    paths: &Paths,
    log: &Log,
    metrics: &Metrics,
    changes: &Arc<Changes>,
) -> Result<Database, OpenError> {
    let began = Instant::now();
    let files = rq_sqlite::Options {
        readers_max: options.readers_max.unwrap_or(usize::MAX),
        snapshots_max: options.transactions.snapshots,
        faults: environment.database_files.clone(),
        foreign_keys: options.foreign_keys,
        listener: Some(Arc::clone(changes) as _),
        notes: Arc::new(MetadataFile::within(&paths.raft, Arc::clone(&environment.files))),
        ..rq_sqlite::Options::new(paths.database.clone(), paths.scratch.clone())
    };
    let results = ResultLimits {
        rows: options.limits.result_rows_max,
        bytes: options.limits.result_bytes_max,
    };
    rq_sqlite::limit_reads(options.limits.query_memory_max);
    rq_sqlite::set_large_write_bytes(options.limits.memory_bytes / 4);
    let writer_options =
        WriterOptions { results, write_memory: options.budget.memory, ..WriterOptions::default() };
    let open = || Database::open(&files, writer_options);
    let is_own = |mismatch: &_| ownership::is_own(mismatch, options, environment, log);
    let database = match open() {
        Err(rq_sqlite::OpenError::Foreign { .. })
            if rq_sqlite::repair_interrupted_replacement(&files, is_own)? =>
        {
            tracing::info!(
                component = "store",
                "an earlier version was interrupted while it replaced the database; continuing with the previous database"
            );
            open()?
        }
        opened => opened?,
    };
    metrics.open_duration_ms.set(crate::base::observe::metrics::milliseconds(began.elapsed()));
    if !database.opened.created {
        metrics.restores_skipped.add(1);
    }
    Ok(database)
}

/// Stores term, membership and rules, which do not fit in the database's header.
#[derive(Debug)]
pub(crate) struct MetadataFile {
    files: Arc<dyn Files>,
    path: PathBuf,
    reserve: DiskReserve,
}

impl MetadataFile {
    /// The metadata file in the directory of the log.
    pub(crate) fn within(raft: &Path, files: Arc<dyn Files>) -> Self {
        Self { files, path: raft.join(METADATA_FILE), reserve: DiskReserve::within(raft) }
    }
}

impl SmallFile for MetadataFile {
    fn read(&self) -> io::Result<Option<Vec<u8>>> {
        read_small(&*self.files, &self.path, METADATA_BYTES_MAX).map_err(into_io)
    }

    fn replace(&self, content: &[u8]) -> io::Result<()> {
        let replace = || replace_small(&*self.files, &self.path, content).map_err(into_io);
        match replace() {
            Err(error) if error.kind() == io::ErrorKind::StorageFull && self.reserve.release() => {
                replace()
            }
            result => result,
        }
    }
}

/// Converts an error, keeping the kind of its cause, so that a full disk is retried.
fn into_io(error: rq_storage::Error) -> io::Error {
    let kind = match &error {
        rq_storage::Error::DiskFull { .. } => io::ErrorKind::StorageFull,
        rq_storage::Error::NoPermission { .. } => io::ErrorKind::PermissionDenied,
        rq_storage::Error::ReadOnly { .. } => io::ErrorKind::ReadOnlyFilesystem,
        _ => io::ErrorKind::Other,
    };
    io::Error::new(kind, error)
}

/// The source of the log's segment salts, which is seeded in simulations.
fn salts(environment: &Environment) -> Salts {
    match environment.execution {
        Execution::Threads => Salts::Random,
        Execution::Inline => {
            let mut seed = [0; 8];
            environment.entropy.fill(&mut seed);
            Salts::Seeded(Arc::new(AtomicU64::new(u64::from_le_bytes(seed))))
        }
    }
}

fn log_open_state(recovery: &rq_storage::Recovery) {
    if recovery.first == recovery.next {
        tracing::info!(component = "store", "raft log is 0 bytes at open, no entries present");
    } else {
        tracing::info!(
            component = "store",
            "raft log is {} bytes, first index is {}, last index is {}",
            recovery.bytes_on_disk,
            recovery.first,
            recovery.next - 1
        );
    }
}

/// Logs what was cut off the log, and what is missing in it. All entries in the database were in the log before. So a
/// log that ends earlier has lost more than an unfinished write, unless a received database was just being installed.
fn log_truncation(recovery: &rq_storage::Recovery, applied: u64) {
    let last = recovery.last.map_or(0, |at| at.index);
    let is_short = last < applied;
    if let Some(torn) = &recovery.torn_tail {
        let (bytes, path, offset) = (torn.bytes, torn.path.display(), torn.offset);
        if is_short {
            tracing::warn!(
                component = "store",
                "{bytes} bytes at the end of the raft log cannot be read and were cut off: {path} from byte {offset}"
            );
        } else {
            tracing::warn!(
                component = "store",
                "an unfinished write of {bytes} bytes at the end of the raft log was cut off: {path} from byte \
                 {offset}; it had not been acknowledged"
            );
        }
    }
    if is_short {
        tracing::warn!(
            component = "store",
            "the raft log ends at entry {last}, the database holds entries up to {applied}: unless this node was \
             stopped while it received a database, the log is damaged or files of it are gone, and entries after \
             {applied} that were acknowledged here may be missing"
        );
    }
}
