//! Replaces the database on all nodes with one that a client sends, of any size.
//!
//! # The walk of a file
//! 1. The node that receives the file converts it to this program's settings (`rq_sqlite::adopt`). An SQL script is run on a
//!    copy of the database, and the copy is then treated like a received file.
//! 2. The file is sent in [`ReplacementStep`]s: begin, chunks, commit. The first and last go through the log. So do the chunks,
//!    unless all members accept them directly from this node (`direct`). Each other node writes them durably to a file
//!    beside its database (`apply::incoming_loads`). Meanwhile the node that received the file verifies it.
//! 3. If it is valid, the last step makes each node replace its database with that file, in the same way as with a
//!    snapshot from another member (`apply`). Until then reads and writes continue as usual. A client
//!    may postpone this step (`staged`).
//!
//! So a load is replicated, replayed and purged like any other entry. Besides the database it needs the file's size on
//! disk, and twice that if the log keeps the chunks until the end.
//!
//! # Rules
//! - Steps may be repeated, even to another leader: a chunk has a fixed offset in the file, and a load ends only once.
//!   If the response to the last step is lost, the sender learns from its own applier how the load has ended (`steps`).
//! - The last step names the file's length and `sum`. A node whose file differs stops, because it would diverge from
//!   the others.
//! - During a load, no member is sent the whole database, not even by a transfer that was in progress, and the load's
//!   entries are not purged from the log. A member that got the database in the middle would lack the beginning of the
//!   file.
//! - A SQL script runs on a copy, and writes wait meanwhile (`write::holds`). If a write happens anyway, for example
//!   under a new leader, the script is run again, up to [`SCRIPT_ATTEMPTS`] times. On an idle cluster it starts while
//!   it is still being uploaded (`script`).

mod direct;
mod initial;
mod script;
mod staged;
mod steps;

use std::{
    fs::File,
    io,
    pin::pin,
    sync::{
        Arc, Mutex,
        atomic::{AtomicU64, Ordering},
    },
    time::Duration,
};

use bytes::Bytes;
use futures_util::{StreamExt as _, TryFutureExt as _, TryStreamExt as _, future, stream};
use rq_sqlite::{AdoptError, CheckReport, ScriptError};
use rq_sync::lock;
use thiserror::Error;

use self::direct::DirectTransfer;
pub use self::{script::ScriptRun, staged::StagedLoad};
use crate::{
    CopyError, Error, Route,
    base::free_space::policy::bytes_for_load,
    base::{
        BaseLayer,
        command::{
            checksum,
            step::{Part, ReplacementStep, STALE_MARK},
        },
    },
    replication::{ReplicationLayer, rpc::client::CONTACT_TIMEOUT},
    serving::{
        read::Reads,
        write::{Writes, holds},
    },
    state_machine::{StateLayer, backup::ScratchFile},
};

/// Chunk size in bytes: large enough for efficient disk writes, small enough for other writes to get in between.
const CHUNK_BYTES: usize = 8 * checksum::BLOCK_BYTES;
/// Maximum number of chunks in flight.
const CHUNKS_IN_FLIGHT: usize = 3;
/// How long the leader may take for one step; the last one puts the file in place.
const STEP_TIMEOUT: Duration = Duration::from_secs(120);
/// Interval of keep-alive steps while the file of a load is being verified.
const KEEP_ALIVE_INTERVAL: Duration = Duration::from_secs(10);
/// How long a script may block writes, plus one second for each megabyte of the script and of the database.
const SCRIPT_TIME: Duration = Duration::from_secs(300);
/// How many times a script is run if concurrent writes invalidate its copy.
const SCRIPT_ATTEMPTS: usize = 3;

/// The content that replaces the database.
#[derive(Debug)]
pub enum Replacement {
    /// A SQLite file.
    Database(ScratchFile),
    /// The result of running a SQL script on the current database: the script, its timeout, and a run that has already
    /// started.
    Script(ScratchFile, Option<Duration>, Option<ScriptRun>),
}

/// Makes the last step of a load fail if anything was written since the leader issued a change mark.
#[derive(Clone, Copy, Debug)]
pub(crate) struct LoadCondition {
    pub(crate) mark: u64,
    /// Whether an operator has chosen the data. Scripts and automatic restores are no choice of older data.
    pub(crate) is_restore: bool,
}

/// The progress of a load, for the waiting client.
#[derive(Debug, Default)]
pub struct LoadProgress {
    sent: AtomicU64,
    /// The size of the load; zero until the size is known.
    total: AtomicU64,
    warnings: Mutex<Vec<String>>,
}

impl LoadProgress {
    /// What the integrity check of the database has warned of, once the load has succeeded.
    pub fn warnings(&self) -> Vec<String> {
        lock(&self.warnings).clone()
    }

    /// The bytes sent and the total; `None` until the total is known.
    pub fn bytes(&self) -> Option<(u64, u64)> {
        match self.total.load(Ordering::Relaxed) {
            0 => None,
            total => Some((self.sent.load(Ordering::Relaxed), total)),
        }
    }
}

/// Why the database was not replaced. It is unchanged, except after [`Error::OutcomeUnknown`].
#[derive(Debug, Error)]
pub enum ReplacementError {
    /// The cluster rejected the load.
    #[error(transparent)]
    Node(#[from] Error),
    /// The working copy cannot be created, for example because the disk is full.
    #[error(transparent)]
    Copy(#[from] CopyError),
    /// The file cannot be used.
    #[error(transparent)]
    Adopt(#[from] AdoptError),
    /// The script failed.
    #[error(transparent)]
    Script(#[from] ScriptError),
    /// The script timed out.
    #[error(
        "the SQL script did not finish within {0:?}, and was blocking writes: split it, or allow more time with db_timeout (in rqctl: --timeout)"
    )]
    TooSlow(Duration),
    /// The file cannot be read.
    #[error("reading the file: {0}")]
    Read(#[from] io::Error),
    /// A member lacks disk space for the new database.
    #[error("node {node} has {free} MB free on its disk and needs {needed} MB for this")]
    NoRoom {
        /// The node ID of the member that lacks space.
        node: String,
        /// The node's free space in MB.
        free: u64,
        /// The space that the node needs, in MB.
        needed: u64,
    },
    /// A member cannot replace its database, because another program uses it.
    #[error(
        "process {process} on the machine of node {node} has the database open: stop it, and load again"
    )]
    InUse {
        /// The node ID of the member.
        node: String,
        /// The ID of the process that has the database open.
        process: u32,
    },
}

impl ReplacementError {
    /// Whether the cause is a lack of disk space, on this node or another.
    pub fn is_disk_full(&self) -> bool {
        match self {
            Self::NoRoom { .. } | Self::Node(Error::DiskFull { .. }) => true,
            Self::Copy(error) => error.is_out_of_space(),
            Self::Script(error) | Self::Adopt(AdoptError::Script(error)) => error.is_disk_full(),
            Self::Read(error) | Self::Adopt(AdoptError::Io(error)) => {
                matches!(error.kind(), io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded)
            }
            _ => false,
        }
    }
}

/// Aborts a load that has failed or whose client has gone, or ends a hold. If the abort does not reach the leader, the
/// leader expires the load or hold after a timeout.
struct AbortOnDrop {
    loads: Arc<Loads>,
    load: u64,
    /// The route for aborting the load; `None` once the load is complete.
    route: Option<Route>,
}

impl Drop for AbortOnDrop {
    fn drop(&mut self) {
        let Some(route) = self.route.take() else { return };
        let (loads, step) = (Arc::clone(&self.loads), ReplacementStep::new(self.load, Part::Abort));
        tokio::spawn(async move { loads.step(step, &route).await });
    }
}

/// A database file converted to this program's settings.
struct AdoptedFile {
    file: ScratchFile,
    /// The result of checking the whole file, if that has been done.
    report: Option<CheckReport>,
    /// The checksum of the file, if that is known without reading it.
    checksum: Option<u64>,
    /// Whether this node installs the file as its database instead of writing a copy. If so, the file can be sent only
    /// once, because afterwards it may be the live database.
    is_kept: bool,
}

impl AdoptedFile {
    /// Starts verifying the file, unless it has been verified.
    fn check(&self) -> impl Future<Output = Result<CheckReport, ReplacementError>> + use<> {
        let (path, known) = (self.file.path().to_owned(), self.report.clone());
        let check = move || rq_sqlite::examine_file(&path);
        let checking = known.is_none().then(|| tokio::task::spawn_blocking(check));
        async move {
            let Some(checking) = checking else { return Ok(known.unwrap_or_default()) };
            Ok(checking.await.map_err(|_| Error::ShuttingDown)??)
        }
    }
}

/// Sends databases to all members.
pub(crate) struct Loads {
    pub(crate) writes: Arc<Writes>,
    pub(crate) reads: Arc<Reads>,

    pub(crate) base: Arc<BaseLayer>,
    pub(crate) state: Arc<StateLayer>,
    pub(crate) replication: Arc<ReplicationLayer>,
}

impl Loads {
    /// See [`crate::Node::replace_database_unless_changed`].
    pub(crate) async fn replace_database(
        self: &Arc<Self>,
        replacement: Replacement,
        kept: Option<u64>,
        route: &Route,
        progress: &LoadProgress,
    ) -> Result<u64, ReplacementError> {
        self.state.health.check_open()?;
        let (script, limit, early) = match replacement {
            Replacement::Database(file) => {
                let adopted = self.adopt(file).await?;
                let condition = kept.map(|mark| LoadCondition { mark, is_restore: true });
                return match self.send(&adopted, condition, route, progress).await {
                    Err(ReplacementError::Node(Error::DatabaseChanged)) => {
                        Err(Error::conflict(STALE_MARK).into())
                    }
                    sent => sent,
                };
            }
            Replacement::Script(script, limit, early) => (script, limit, early),
        };
        let load = crate::base::identity::random(&self.base.environment);
        let _release = AbortOnDrop { loads: Arc::clone(self), load, route: Some(route.clone()) };
        let hold = ReplacementStep::new(load, Part::ChangeMark);
        self.step(hold.clone(), route).await?;
        let mut run = pin!(self.run_on_copy((&script, limit), early, kept, route, progress));
        tokio::select! {
            done = &mut run => done,
            // The load's last step may be in progress: only the run knows the outcome.
            _ = self.repeat(hold, holds::RENEWAL, route) => run.await,
        }
    }

    async fn run_on_copy(
        self: &Arc<Self>,
        (script, limit): (&ScratchFile, Option<Duration>),
        mut early: Option<ScriptRun>,
        kept: Option<u64>,
        route: &Route,
        progress: &LoadProgress,
    ) -> Result<u64, ReplacementError> {
        let mut attempt = 1;
        loop {
            let mark = self.step(ReplacementStep::new(0, Part::ChangeMark), route).await?;
            if kept.is_some_and(|kept| kept != mark) {
                return Err(Error::conflict(STALE_MARK).into());
            }
            let mut run = match early.take().filter(|early| early.mark == mark) {
                Some(early) => early,
                None => self.begin_run(script.path(), mark).await?,
            };
            let megabytes = (run.copy.bytes + std::fs::metadata(script.path())?.len()) >> 20;
            let limit = limit.unwrap_or(SCRIPT_TIME + Duration::from_secs(megabytes));
            let ran = tokio::time::timeout(limit, run.finish()).await;
            ran.map_err(|_| ReplacementError::TooSlow(limit))??;
            let adopted = self.adopt(run.copy.into_file()).await?;
            let condition = LoadCondition { mark, is_restore: false };
            match self.send(&adopted, Some(condition), route, progress).await {
                Err(ReplacementError::Node(Error::DatabaseChanged))
                    if attempt < SCRIPT_ATTEMPTS =>
                {
                    attempt += 1;
                }
                sent => return sent,
            }
        }
    }

    async fn adopt(&self, file: ScratchFile) -> Result<AdoptedFile, ReplacementError> {
        let copier = self.state.copier.clone();
        let write_memory = self.base.write_limits.settings().budget.memory;
        blocking(move || {
            rq_sqlite::check_schema_memory(file.path(), write_memory)?;
            let adopted = copier.new_file();
            let report = rq_sqlite::adopt(file.path(), adopted.path())?;
            // Without a report only the header has changed, which the checksum excludes.
            let checksum = file.checksum().filter(|_| report.is_none());
            Ok(AdoptedFile { file: adopted, report, checksum, is_kept: true })
        })
        .await
    }

    /// Sends a database to all members and, if it is valid, replaces the current one with it.
    async fn send(
        self: &Arc<Self>,
        adopted: &AdoptedFile,
        condition: Option<LoadCondition>,
        route: &Route,
        progress: &LoadProgress,
    ) -> Result<u64, ReplacementError> {
        let (staged, mut unfinished) = self.distribute(adopted, route, progress).await?;
        let done = self.commit(staged.last_step(), condition, route).await?;
        unfinished.route = None;
        Ok(done)
    }

    /// Sends a database to all members, and verifies it. The load then lacks only its last step.
    async fn distribute(
        self: &Arc<Self>,
        adopted: &AdoptedFile,
        route: &Route,
        progress: &LoadProgress,
    ) -> Result<(StagedLoad, AbortOnDrop), ReplacementError> {
        let path = adopted.file.path();
        let length = std::fs::metadata(path)?.len();
        let is_alone = adopted.is_kept && self.replication.consensus.is_alone();
        self.examine_members(if is_alone { 0 } else { length }).await?;
        let load = crate::base::identity::random(&self.base.environment);
        let unfinished = AbortOnDrop { loads: Arc::clone(self), load, route: Some(route.clone()) };
        let checking = adopted.check().map_ok(|report| {
            report.log();
            *lock(&progress.warnings) = report.warnings();
        });
        if adopted.is_kept {
            let own = path.to_owned();
            blocking::<_, ReplacementError>(move || Ok(rq_sqlite::sync_adopted(&own)?)).await?;
            self.state.engine.incoming_loads.expect(load, path);
        }
        let begun = self.step(ReplacementStep::new(load, Part::Begin), route).await?;
        // A single chunk is not worth a purge of the log.
        let direct = if length > CHUNK_BYTES as u64 {
            Some(self.open_direct(load, begun).await)
        } else {
            None
        };
        progress.sent.store(0, Ordering::Relaxed);
        progress.total.store(length, Ordering::Relaxed);
        let sending = self.send_chunks(load, adopted, direct.as_ref(), route, progress).err_into();
        let sum = self.check_during(sending, checking, load, route).await?;
        Ok((StagedLoad { load, length, sum }, unfinished))
    }

    /// Verifies a file while `work` computes its checksum, and returns the checksum.
    async fn check_during(
        &self,
        work: impl Future<Output = Result<u64, ReplacementError>>,
        checking: impl Future<Output = Result<(), ReplacementError>>,
        load: u64,
        route: &Route,
    ) -> Result<u64, ReplacementError> {
        // An idle load is aborted, and verification may take long, so keep the load alive.
        tokio::select! {
            ready = future::try_join(work, checking) => Ok(ready?.0),
            error = self.repeat(ReplacementStep::keep_alive(load), KEEP_ALIVE_INTERVAL, route) => Err(error.into()),
        }
    }

    /// Repeats a step as a keep-alive. Returns only on an error.
    async fn repeat(&self, step: ReplacementStep, interval: Duration, route: &Route) -> Error {
        loop {
            tokio::time::sleep(interval).await;
            if let Err(error) = self.step(step.clone(), route).await {
                return error;
            }
        }
    }

    /// Checks that all members have disk space for a file, and that no other program uses their databases. Otherwise a
    /// member could apply nothing from the load on, until an operator intervenes.
    async fn examine_members(&self, length: u64) -> Result<(), ReplacementError> {
        for member in self.replication.consensus.members() {
            let address = self.base.identity.address(member.raft_id, &member.peer.raft_addr);
            // An unreachable member catches up later.
            let Ok(metadata) = self.replication.client.metadata(&address, CONTACT_TIMEOUT).await
            else {
                continue;
            };
            let node = member.peer.name;
            let reserve = metadata
                .space
                .map_or(self.base.options.limits.free_bytes_min, |space| space.reserve);
            let needed = bytes_for_load(length).saturating_add(reserve);
            if let Some(free) = metadata.free_bytes.filter(|free| *free < needed) {
                let (free, needed) = (free >> 20, (needed >> 20) + 1);
                return Err(ReplacementError::NoRoom { node, free, needed });
            }
            if let Some(process) = metadata.database_user {
                return Err(ReplacementError::InUse { node, process });
            }
        }
        Ok(())
    }

    /// Sends all chunks of a file, and returns its checksum.
    async fn send_chunks(
        &self,
        load: u64,
        adopted: &AdoptedFile,
        direct: Option<&DirectTransfer>,
        route: &Route,
        progress: &LoadProgress,
    ) -> Result<u64, Error> {
        let path = adopted.file.path();
        let failed =
            |error: io::Error| Error::internal(format!("reading {}: {error}", path.display()));
        if direct.is_some_and(DirectTransfer::is_alone)
            && self.state.engine.incoming_loads.is_whole(load)
        {
            if let Some(checksum) = adopted.checksum {
                return Ok(checksum);
            }
            let file = self.base.environment.files.open(path).map_err(failed)?;
            let summed = tokio::task::spawn_blocking(move || checksum::of_file(&*file)).await;
            return summed.map_err(|_| Error::ShuttingDown)?.map_err(failed);
        }
        let offsets = (0..std::fs::metadata(path).map_err(failed)?.len()).step_by(CHUNK_BYTES);
        let chunks = stream::iter(offsets).map(|offset| async move {
            let bytes = chunk(path.to_owned(), offset).await.map_err(failed)?;
            let (count, sum) = (bytes.len() as u64, checksum::of_chunk(offset, &bytes));
            let step = ReplacementStep::new(load, Part::Bytes { offset, bytes });
            match direct {
                Some(direct) if self.send_direct(direct, &step).await => {}
                _ => drop(self.step(step, route).await?),
            }
            progress.sent.fetch_add(count, Ordering::Relaxed);
            Ok(sum)
        });
        chunks
            .buffer_unordered(CHUNKS_IN_FLIGHT)
            .try_fold(0, |all, sum| future::ok(all + sum))
            .await
    }
}

async fn chunk(path: std::path::PathBuf, offset: u64) -> io::Result<Bytes> {
    let read = move || {
        use std::os::unix::fs::FileExt as _;
        let (file, mut bytes) = (File::open(path)?, vec![0; CHUNK_BYTES]);
        let mut filled = 0;
        while filled < bytes.len() {
            match file.read_at(&mut bytes[filled..], offset + filled as u64)? {
                0 => break,
                count => filled += count,
            }
        }
        bytes.truncate(filled);
        Ok(bytes.into())
    };
    tokio::task::spawn_blocking(read).await.map_err(io::Error::other)?
}

async fn blocking<T, E>(work: impl FnOnce() -> Result<T, E> + Send + 'static) -> Result<T, E>
where
    T: Send + 'static,
    E: From<Error> + Send + 'static,
{
    tokio::task::spawn_blocking(work).await.map_err(|_| Error::ShuttingDown)?
}
