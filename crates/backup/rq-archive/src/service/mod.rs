//! Writes, prunes and restore-tests the archive of a database, on dedicated threads.
//!
//! | thread | runs | does |
//! |---|---|---|
//! | `record` | on the leader | checks the store, takes the archive over (`claim`), then writes changed pages to disk (`spool`), or into the store (`stream`) |
//! | `upload` | on the leader | uploads these files in order, and advances the head |
//! | `maintenance` | on the leader | finds losses, prunes |
//! | `access` | on followers | checks the store once, so that a wrong key shows before a failover |
//! | `ownership` | on all nodes | answers challenges while the cluster owns the archive, and makes them for a rebuild (`takeover`) or a possible copy (`copies`) |
//! | `proof` | on all nodes | runs the restore test when it is this node's turn |
//!
//! `watcher` runs the same steps for many plain files, as tasks on shared threads.
//!
//! # Terms
//! - A *moment* is a consistent snapshot of the live database ([`TrackedSnapshot`]), as opposed to
//!   a snapshot file in the archive.
//! - A *shortcut* is a file of a higher level, or a snapshot file. It covers many restore points,
//!   so a restore reads that one file instead of theirs.
//! - A *proof* is a restore test, or the stored result of one. Flags and the status use that word.

mod access;
mod claim;
mod copies;
mod damage;
pub(crate) mod local_files;
mod maintenance;
mod notices;
mod ownership;
pub(crate) mod plain;
pub(crate) mod proof;
mod record;
pub(crate) mod sharing;
mod signal;
mod spool;
pub(crate) mod status;
mod stream;
pub(crate) mod takeover;
pub(crate) mod temporary;
mod upload;
pub(crate) mod watcher;

use std::{
    path::PathBuf,
    sync::{
        Arc, Mutex,
        atomic::{AtomicBool, AtomicUsize, Ordering},
    },
    thread::{self, JoinHandle},
    time::{Duration, Instant},
};

use jiff::Timestamp;
use rq_blob::{JobProgress, Operation, Support};
use rq_sqlite::{ChangedPage, PageReaderHandle, PageSet, TrackedSnapshot};
use rq_sync::lock;

use self::{signal::Signal, status::Status};
use crate::{Archive, Error, FileCopy, Head, Site, Tiers, provenance::Author};

/// How often the [`Database`] is polled for new entries and for a change of leadership.
const POLL_INTERVAL: Duration = Duration::from_millis(25);
/// The initial and the maximum delay before a retry. The delay doubles after each failure.
const BACKOFF: (Duration, Duration) = (Duration::from_millis(200), Duration::from_secs(5));
/// How long a restore test waits for the archive to catch up with the database, and vice versa.
const CATCH_UP_TIMEOUT: Duration = Duration::from_secs(60);

/// How an archive is written.
#[derive(Clone, Debug)]
pub struct Settings {
    /// The minimum time between two points, unless a client waits for one.
    pub interval: Duration,
    /// The time between two files of level 2, of level 3, and between two snapshots.
    pub levels: Tiers,
    /// How long the points of level 0, of level 2, and of the levels above are kept; `None` disables maintenance.
    pub keep: Option<Tiers>,
    /// The interval between restore tests; `None` disables them.
    pub proof_interval: Option<Duration>,
    /// The interval at which a cluster looks for challenges.
    pub poll_interval: Duration,
    /// The maximum size of the spool: files on local disk that await upload.
    pub spool_bytes: u64,
    /// The directory for the spool and for restore tests.
    pub scratch: PathBuf,
}

/// The right to write the archive.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Leadership {
    /// The Raft term; `None` for a plain file.
    pub term: Option<u64>,
}

/// A function that returns a consistent snapshot of the live database on each call.
pub type TakeSnapshot = Box<dyn FnMut() -> Result<TrackedSnapshot, Error> + Send>;

/// The archive's interface to a node or a plain file.
pub trait Database: Send + Sync + 'static {
    /// `Some` while this process should write the archive.
    fn leadership(&self) -> Option<Leadership>;
    /// Whether a quorum confirms, after this call has begun, that no later leader exists.
    fn confirm_leadership(&self, _leadership: &Leadership) -> bool {
        false
    }
    /// The identity of the database: "cluster ID" or "file PATH".
    fn owner(&self) -> String;
    /// Where the node runs; `None` for a plain file.
    fn site(&self) -> Option<Site> {
        None
    }
    /// The directory in which a node remembers its standing towards the archive.
    fn state_directory(&self) -> Option<PathBuf> {
        None
    }
    /// Whether this node leads its cluster or is about to, even if it is not ready.
    fn leads(&self) -> bool {
        false
    }
    /// Whether a rebuild would lose the writes of this node, while this other cluster or a file owns the archive.
    fn needs_archive(&self, _owning_cluster: Option<&str>) -> bool {
        false
    }
    /// Whether its database is complete and current.
    fn is_ready(&self) -> bool;
    /// Whether no other node has a replica of the database.
    fn is_alone(&self) -> bool;
    /// Whether this process is among those that keep the database writable.
    fn is_voter(&self) -> bool {
        true
    }
    /// The applied index. A snapshot at this index contains every write so far.
    fn applied(&self) -> u64;
    /// On a leader, the index of the last entry of earlier terms.
    fn inherited(&self) -> u64 {
        self.applied()
    }
    /// Makes the applied index increase soon, even without a write.
    fn advance(&self);
    /// Starts tracking changed pages. The first snapshot reads all pages, throttled if `gently`.
    fn track(&self, gently: bool) -> Result<TakeSnapshot, Error>;
    /// Like [`Self::track`], but starts with page checksums that this process already has, so that
    /// the first snapshot reads only recently written pages. `None` if there are no such checksums.
    fn resume_tracking(&self) -> Option<TakeSnapshot> {
        None
    }
    /// Whether the disk has this much free space.
    fn has_space_for(&self, bytes: u64) -> bool;
    /// The space that must remain free after a temporary file of this size, if that is known.
    fn reserve_for(&self, _bytes: u64) -> Option<u64> {
        None
    }
    /// The current attributes of a plain file.
    fn file_copy(&self) -> Option<FileCopy> {
        None
    }
    /// Checks that the disk has space for a temporary copy of the database, which is less urgent than its changes.
    ///
    /// # Errors
    /// The copy does not fit.
    fn admit_copy(&self, bytes: u64) -> Result<(), Error> {
        if self.has_space_for(bytes) {
            Ok(())
        } else {
            Err(record::disk_full(bytes, self.reserve_for(bytes)))
        }
    }
    /// The highest index that a client waits for.
    fn awaited(&self) -> u64;
    /// Reports that everything up to `index` is archived.
    fn record_archived(&self, index: u64);
    /// Waits until any process has archived `index`. Returns false on timeout.
    fn wait_archived(&self, index: u64, timeout: Duration) -> bool;
    /// Makes the database refuse all writes with this message, or accept them again.
    fn refuse_writes(&self, _reason: Option<&str>) {}
    /// Whether the application of the exclusive mounts should be running.
    fn has_application(&self) -> bool {
        false
    }
    /// Reports that the archive's previous owner had such an application.
    fn inherit_application(&self) {}
    /// The further abilities of the database's writer, if this process is that writer.
    fn writer(&self) -> Option<&dyn DatabaseWriter> {
        None
    }
}

/// What a process can do because it makes all commits of the database itself, as a node does.
pub trait DatabaseWriter {
    /// The pages in use that are known to have changed without a commit.
    fn changed_pages(&self) -> Vec<ChangedPage>;
    /// Reports such pages as damage. [`Self::changed_pages`] lists them until that is repaired.
    fn report_changed_pages(&self, pages: &[ChangedPage]);
    /// The pages that were written after the entry `index`, if all of them are known.
    fn pages_written_since(&self, index: u64) -> Option<PageSet>;
    /// Closes a reader that stays open during an upload, before the WAL can fill the disk.
    fn limit_reader(&self, reader: PageReaderHandle);
    /// Begins to watch an upload, which must not take the space that the database needs.
    fn guard_upload(&self) -> rq_blob::SpaceGuard;
}

/// The archiving threads. They exit soon after this is dropped.
pub struct Service {
    shared: Arc<ServiceState>,
    recorder: JoinHandle<()>,
}

/// The state that the threads share.
struct ServiceState {
    archive: Archive,
    /// The progress of all work on `archive`.
    progress: JobProgress,
    /// The same archive for restore tests, which are a job of their own.
    tested_archive: Archive,
    test_progress: JobProgress,
    /// The same archive for the polls of ownership, which must not count as the progress of a job.
    unobserved_archive: Archive,
    /// This node's standing at its last poll, unless that has failed.
    verdict: Mutex<Option<ownership::Verdict>>,
    /// Another thread waits for the next poll.
    wants_verdict: AtomicBool,
    /// A [`takeover::Takeover`] exists.
    is_rebuilding: AtomicBool,
    is_store_checked: AtomicBool,
    /// Set from the moment that this node may be a copy of the archive's writer, until its takeover.
    suspicion: Mutex<Option<copies::Suspicion>>,
    site: Option<Site>,
    /// The Raft term in which this process has taken the archive over last.
    claimed_term: Mutex<Option<u64>>,
    database: Arc<dyn Database>,
    settings: Settings,
    started: Timestamp,
    status: Mutex<Status>,
    /// The newest point cannot be relied on, so the next must be a snapshot.
    needs_snapshot: AtomicBool,
    /// The pages that a restore test has found different, until the recorder has reread them.
    doubted_pages: Mutex<Option<PageSet>>,
    /// The archive is a directory on the disk of the node.
    shares_disk: AtomicBool,
    /// The head names another writer.
    is_taken: AtomicBool,
    is_stopped: AtomicBool,
    /// The stored head must be rewritten before a shutdown: it says that files may follow it, or
    /// lacks the latest `unchanged_until`.
    is_head_outdated: AtomicBool,
    /// The process is about to exit, so the head is rewritten after every file.
    is_closing: AtomicBool,
    /// The number of higher-level files being written or uploaded.
    shortcuts_in_progress: AtomicUsize,
    /// Notified when the service stops, the head advances, the recorder ends, or a shortcut ends.
    changed: Signal,
}

impl Service {
    /// Starts the threads. Failures are logged and shown in the status, and the failed step is retried.
    #[expect(clippy::needless_pass_by_value, reason = "the service takes over the archive")]
    pub fn start(archive: Archive, database: Arc<dyn Database>, settings: Settings) -> Self {
        let shared = ServiceState::new(&archive, database, settings);
        lock(&shared.status).access_verified = Some(false);
        shared.spawn("rq-arch-access", |shared| access::run(shared));
        shared.spawn("rq-arch-maint", |shared| maintenance::run(shared));
        shared.spawn("rq-arch-owner", |shared| ownership::run(shared));
        shared.spawn("rq-arch-proof", |shared| proof::run(shared));
        Self { recorder: shared.spawn("rq-arch-record", record::run), shared }
    }

    /// The current status.
    pub fn status(&self) -> Status {
        self.shared.current_status()
    }

    /// When this process found that the archive has writes that its own cluster has lost.
    pub fn went_back(&self) -> Option<Timestamp> {
        lock(&self.shared.status).went_back
    }

    /// Reads the head, and returns whether another cluster owns the archive.
    ///
    /// # Errors
    /// The store cannot be read.
    pub fn is_foreign(&self) -> Result<bool, Error> {
        self.shared.archive.head()?.map_or(Ok(false), |(head, _)| self.shared.record_owner(&head))
    }

    /// Whether it has stopped permanently, because another process owns the plain file's archive.
    pub fn has_ended(&self) -> bool {
        self.recorder.is_finished()
    }

    /// Waits until every write so far is archived. Returns false on timeout.
    pub fn flush(&self, timeout: Duration) -> bool {
        let database = &self.shared.database;
        let began = Instant::now();
        let is_archived = database.wait_archived(database.applied(), timeout);
        // Also wait for a snapshot in progress. Otherwise a process that only ever runs briefly would never finish one.
        let is_idle = || self.shared.shortcuts_in_progress.load(Ordering::Relaxed) == 0;
        self.shared.changed.wait_until(timeout.saturating_sub(began.elapsed()), is_idle);
        is_archived
    }

    /// Brings the head up to date before a shutdown, so that readers know where the chain ends.
    pub fn close(&self, timeout: Duration) {
        let shared = &self.shared;
        shared.is_closing.store(true, Ordering::Relaxed);
        shared.changed.notify();
        shared.changed.wait_until(timeout, || !shared.is_head_outdated.load(Ordering::Relaxed));
    }

    /// Lets a successor take the archive over at once. Call it on a single node, after its last upload.
    /// Returns false on timeout.
    pub fn announce_stop(&self, timeout: Duration) -> bool {
        ownership::announce_stop(&self.shared, Instant::now() + timeout)
    }

    /// Tells the threads to exit. Does not wait for them, because an upload can safely be interrupted.
    pub fn stop(&self) {
        self.shared.is_stopped.store(true, Ordering::Relaxed);
        self.shared.changed.notify();
    }
}

impl Drop for Service {
    fn drop(&mut self) {
        self.stop();
    }
}

impl ServiceState {
    fn new(archive: &Archive, database: Arc<dyn Database>, settings: Settings) -> Arc<Self> {
        let status = Mutex::new(Status {
            url: archive.to_string(),
            encrypted: !archive.recipients.is_empty(),
            ..Status::default()
        });
        let started = Timestamp::now();
        let progress = JobProgress::default();
        let test_progress = JobProgress::default();
        Arc::new(Self {
            archive: archive.observed_by(&progress),
            progress,
            tested_archive: archive.observed_by(&test_progress),
            test_progress,
            unobserved_archive: archive.clone(),
            verdict: Mutex::default(),
            wants_verdict: AtomicBool::new(false),
            is_rebuilding: AtomicBool::new(false),
            is_store_checked: AtomicBool::new(false),
            suspicion: Mutex::new(copies::recall(&*database)),
            site: database.site(),
            claimed_term: Mutex::default(),
            database,
            settings,
            started,
            status,
            needs_snapshot: AtomicBool::new(false),
            doubted_pages: Mutex::default(),
            shares_disk: AtomicBool::new(false),
            is_taken: AtomicBool::new(false),
            is_stopped: AtomicBool::new(false),
            is_head_outdated: AtomicBool::new(false),
            is_closing: AtomicBool::new(false),
            shortcuts_in_progress: AtomicUsize::new(0),
            changed: Signal::default(),
        })
    }

    /// The status, with the verdicts on progress. Never waits for the store.
    fn current_status(&self) -> Status {
        let mut status = lock(&self.status).clone();
        status.stalled_seconds = self.progress.stalled_seconds();
        if self.settings.proof_interval.is_some_and(|every| status.proof.is_due(every)) {
            status.restore_test_stalled_seconds = self.test_progress.stalled_seconds();
        }
        status
    }

    fn spawn<T: Send + 'static>(
        self: &Arc<Self>,
        name: &str,
        work: impl FnOnce(&Arc<Self>) -> T + Send + 'static,
    ) -> JoinHandle<T> {
        let shared = Arc::clone(self);
        let thread = thread::Builder::new().name(name.to_owned());
        thread.spawn(move || work(&shared)).expect("a thread can be started")
    }

    /// Sleeps; false if the service was stopped.
    fn pause(&self, time: Duration) -> bool {
        !self.changed.wait_until(time, || self.is_stopped.load(Ordering::Relaxed))
    }

    /// Records the outcome of `work` in a field of the status. Logs the first failure and the recovery.
    fn report(
        &self,
        work: &str,
        field: fn(&mut Status) -> &mut Option<String>,
        error: Option<&Error>,
    ) {
        let mut status = lock(&self.status);
        status.failures += u64::from(error.is_some());
        let archive = &self.archive;
        match (std::mem::replace(field(&mut status), error.map(Error::to_string)), error) {
            (None, Some(error)) => {
                tracing::warn!(component = "archive", "{work} {archive} failed: {error}");
            }
            (Some(_), None) => {
                tracing::info!(component = "archive", "{work} {archive} succeeds again");
            }
            _ => {}
        }
    }

    /// Tries the operations of the store, which adapts to the results.
    ///
    /// # Errors
    /// Nothing can be archived there.
    fn check_store(&self) -> Result<(), Error> {
        let mut warnings = Vec::new();
        for (operation, support) in self.archive.store.check("rq") {
            match (operation, support) {
                (Operation::Multipart, Support::Failed(error)) => {
                    warnings.push(format!(
                        "multipart uploads fail, so files above 8 MiB cannot be stored: {error}"
                    ));
                }
                (Operation::Delete, Support::Failed(error)) => {
                    warnings
                        .push(format!("deletions fail, so the archive cannot be pruned: {error}"));
                }
                (_, Support::Failed(error)) => return Err(error.into()),
                (_, Support::Limited(warning)) => warnings.push(warning),
                (_, Support::Full | Support::Adapted(_)) => {}
            }
        }
        for warning in &warnings {
            tracing::warn!(component = "archive", "{}: {warning}", self.archive);
        }
        lock(&self.status).store_warnings = warnings;
        self.detect_shared_disk();
        self.is_store_checked.store(true, Ordering::Relaxed);
        Ok(())
    }

    /// Names this process in the head as the one that has claimed the archive. `term` is `None` for a plain file.
    fn record_claim(&self, head: &mut Head, term: Option<u64>) {
        (head.process, head.claimed) = (self.started, Timestamp::now());
        head.site.clone_from(&self.site);
        head.poll_ms = term.and(u32::try_from(self.settings.poll_interval.as_millis()).ok());
        head.heartbeat_ms = None;
        head.fenced = None;
    }

    /// Updates [`Status::foreign`], and returns whether another cluster owns the archive.
    fn record_owner(&self, head: &Head) -> Result<bool, Error> {
        let mut foreign = None;
        let mut is_restored = false;
        if !head.released && head.owner != self.database.owner() {
            let txid = self.archive.newest_txid(head)?;
            foreign = head.position(txid);
            is_restored = self.archive.restoration()?.is_some_and(|restoration| {
                restoration.txid == txid
                    && self.database.owner() == format!("cluster {}", restoration.cluster)
                    && self.database.applied() >= restoration.index
            });
            lock(&self.status).newer_point = (txid, head.index_of(txid).unwrap_or(0));
        }
        let mut status = lock(&self.status);
        if status.foreign.is_some() && foreign.is_none() {
            // The last error names the former owner.
            status.error = None;
        }
        status.foreign.clone_from(&foreign);
        status.restored_from_foreign = is_restored;
        Ok(foreign.is_some())
    }

    /// The highest index that this leader's log can have in common with the archive. The entries of its own term
    /// count only after its takeover; otherwise they could hide that the archive is ahead.
    fn common_index(&self, leadership: &Leadership) -> u64 {
        let has_taken_over = leadership.term == *lock(&self.claimed_term);
        if has_taken_over { self.database.applied() } else { self.database.inherited() }
    }

    fn author(&self) -> Option<Author> {
        self.database.file_copy().map(|file| Author { process: self.started, file })
    }

    fn report_writing(&self, error: Option<&Error>) {
        self.progress.set_failing(error.is_some());
        self.report("writing", |status| &mut status.error, error);
    }
}

/// Whether `time` was at least `age` ago. A time equally far in the future also counts, because it comes from a wrong clock.
fn is_older(time: Timestamp, age: Duration) -> bool {
    Timestamp::now().duration_since(time).unsigned_abs() >= age
}
