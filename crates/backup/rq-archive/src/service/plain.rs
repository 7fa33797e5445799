//! Archives a plain SQLite file that another program writes.
//!
//! Such a file has no Raft log. Its snapshots are numbered in place of log indexes, each before it is taken.

use std::{
    fmt,
    path::{Path, PathBuf},
    sync::{
        Arc, Mutex,
        atomic::{AtomicU64, Ordering::SeqCst},
    },
    thread,
    time::Duration,
};

use rq_sqlite::{FileReplacement, TrackedSnapshot, WatchedDatabase};
use rq_sync::lock;

use super::{
    Database, Leadership, POLL_INTERVAL, TakeSnapshot, sharing::check_sharing, signal::Signal,
};
use crate::{ApplicationUser, Error, FileCopy};

/// The most free space that is left to the other program.
const RESERVE_BYTES_MAX: u64 = 256 << 20;
/// On a small disk, the reserve is its capacity divided by this.
const RESERVE_DIVISOR: u64 = 16;

/// A SQLite file in WAL mode that another program writes.
pub struct PlainFile {
    pub(super) path: PathBuf,
    scratch: PathBuf,
    application: ApplicationUser,
    pub(super) history: Arc<FileHistory>,
    awaited: AtomicU64,
    archived: AtomicU64,
    /// Notified when `archived` increases.
    progress: Signal,
    hurry: Box<dyn Fn() + Send + Sync>,
}

/// What all connections to a plain file have seen.
#[derive(Default)]
pub(super) struct FileHistory {
    snapshots: AtomicU64,
    /// Set from the replacement of the file until the new file has been checked.
    replacement: Mutex<Option<FileReplacement>>,
}

impl FileHistory {
    /// Takes a snapshot, and numbers it.
    pub(super) fn moment(&self, watched: &mut WatchedDatabase) -> Result<TrackedSnapshot, Error> {
        let index = self.snapshots.fetch_add(1, SeqCst) + 1;
        let moment = watched.moment();
        if let Some(found) = watched.replacement() {
            *lock(&self.replacement) = Some(found);
        }
        let mut moment = moment?;
        moment.applied.index = index;
        Ok(moment)
    }
}

impl fmt::Debug for PlainFile {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.path.fmt(f)
    }
}

impl PlainFile {
    /// Checks that the file can be archived. `scratch` is the directory for temporary files.
    ///
    /// # Errors
    /// The file is missing, is not a database, or is not in WAL mode.
    pub fn open(path: &Path, scratch: &Path, application: ApplicationUser) -> Result<Self, Error> {
        let path = path.canonicalize().map_err(Error::file(path))?;
        check_sharing(&path, application)?;
        WatchedDatabase::open(&path, scratch)?;
        Ok(Self::new(path, scratch, application, || {}))
    }

    /// Does not open the file. `hurry` is called when a thread begins to wait for the archive.
    pub(super) fn new(
        path: PathBuf,
        scratch: &Path,
        application: ApplicationUser,
        hurry: impl Fn() + Send + Sync + 'static,
    ) -> Self {
        let (history, awaited, archived, progress) = Default::default();
        Self {
            path,
            scratch: scratch.to_owned(),
            application,
            history,
            awaited,
            archived,
            progress,
            hurry: Box::new(hurry),
        }
    }

    /// Makes the next opening check the file as a new one.
    pub(super) fn expect_replacement(&self) {
        lock(&self.history.replacement).get_or_insert_default();
    }

    /// Ends the waits for the archive of a deleted file.
    pub(super) fn stop_waiting(&self) {
        self.record_archived(u64::MAX);
    }

    pub(super) fn is_archived(&self, index: u64) -> bool {
        self.archived.load(SeqCst) >= index
    }

    pub(super) fn open_current_file(&self) -> Result<WatchedDatabase, Error> {
        check_sharing(&self.path, self.application)?;
        let mut replacement = lock(&self.history.replacement);
        let watched = match *replacement {
            Some(found) => WatchedDatabase::open_after(found, &self.path, &self.scratch)?,
            None => WatchedDatabase::open(&self.path, &self.scratch)?,
        };
        *replacement = None;
        Ok(watched)
    }
}

impl Database for PlainFile {
    fn leadership(&self) -> Option<Leadership> {
        Some(Leadership { term: None })
    }

    fn owner(&self) -> String {
        owner_of(&self.path)
    }

    fn is_ready(&self) -> bool {
        true
    }

    fn is_alone(&self) -> bool {
        true
    }

    fn applied(&self) -> u64 {
        self.history.snapshots.load(SeqCst) + 1
    }

    /// Does nothing: the index increases with each snapshot.
    fn advance(&self) {}

    /// Never throttled, because the WAL grows while the pages are read.
    fn track(&self, _: bool) -> Result<TakeSnapshot, Error> {
        let watched = Arc::new(Mutex::new(self.open_current_file()?));
        let (polled, history) = (Arc::downgrade(&watched), Arc::clone(&self.history));
        let poll = move || {
            while polled.upgrade().map(|watched| lock(&watched).poll()).is_some() {
                thread::sleep(POLL_INTERVAL);
            }
        };
        thread::Builder::new()
            .name("rq-arch-poll".to_owned())
            .spawn(poll)
            .map_err(Error::file(&self.path))?;
        Ok(Box::new(move || history.moment(&mut lock(&watched))))
    }

    fn has_space_for(&self, bytes: u64) -> bool {
        // A file system without a size, such as ramfs, always reports no free blocks.
        let disk = rustix::fs::statvfs(&self.scratch).ok().filter(|disk| disk.f_blocks > 0);
        let free = disk.map(|disk| disk.f_bavail.saturating_mul(disk.f_frsize));
        free.unwrap_or(u64::MAX) >= bytes + self.reserve_for(bytes).unwrap_or(0)
    }

    fn reserve_for(&self, bytes: u64) -> Option<u64> {
        let disk = rustix::fs::statvfs(&self.scratch).ok()?;
        let capacity = disk.f_blocks.saturating_mul(disk.f_frsize);
        // Small files are always tried.
        Some(RESERVE_BYTES_MAX.min(capacity / RESERVE_DIVISOR).min(bytes * 16))
    }

    fn file_copy(&self) -> Option<FileCopy> {
        FileCopy::of(&self.path).ok()
    }

    fn awaited(&self) -> u64 {
        self.awaited.load(SeqCst)
    }

    fn record_archived(&self, index: u64) {
        self.archived.fetch_max(index, SeqCst);
        self.progress.notify();
    }

    fn wait_archived(&self, index: u64, timeout: Duration) -> bool {
        self.awaited.fetch_max(index, SeqCst);
        (self.hurry)();
        self.progress.wait_until(timeout, || self.is_archived(index))
    }
}

/// The name under which a plain file owns its archive.
pub(super) fn owner_of(path: &Path) -> String {
    format!("file {}", path.display())
}

/// Switches a database to WAL mode, unless that could lock its application out.
pub(super) fn enable_wal(
    path: &Path,
    scratch: &Path,
    application: ApplicationUser,
) -> Result<(), Error> {
    check_sharing(path, application)?;
    Ok(WatchedDatabase::enable_wal(path, scratch)?)
}
