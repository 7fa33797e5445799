//! Archives a plain SQLite file that another program writes.
//!
//! Such a file has no Raft log. Its snapshots are numbered in place of log indexes, each before it is taken.

use std::{
    path::{Path, PathBuf},
    sync::{
        Arc, Mutex,
        atomic::{AtomicU64, Ordering::SeqCst},
    },
    thread,
    time::Duration,
};

use rq_sqlite::{FileReplacement, WatchedDatabase};
use rq_sync::lock;

use super::{Database, Leadership, Moments, POLL_INTERVAL, signal::Signal};
use crate::Error;

/// Free space that is left to the other program.
const FREE_BYTES_MIN: u64 = 256 << 20;

/// A SQLite file in WAL mode that another program writes.
#[derive(Debug)]
pub struct PlainFile {
    path: PathBuf,
    scratch: PathBuf,
    next: Arc<AtomicU64>,
    /// Set from the replacement of the file until the new file has been checked.
    replacement: Arc<Mutex<Option<FileReplacement>>>,
    awaited: AtomicU64,
    archived: AtomicU64,
    /// Notified when `archived` increases.
    progress: Signal,
}

impl PlainFile {
    /// Checks that the file can be archived. `scratch` is the directory for temporary files.
    ///
    /// # Errors
    /// The file is missing, is not a database, or is not in WAL mode.
    pub fn open(path: &Path, scratch: &Path) -> Result<Self, Error> {
        let path = path.canonicalize().map_err(Error::file(path))?;
        WatchedDatabase::open(&path, scratch)?;
        let (awaited, archived, progress) = Default::default();
        Ok(Self {
            path,
            scratch: scratch.to_owned(),
            next: Arc::new(1.into()),
            replacement: Arc::default(),
            awaited,
            archived,
            progress,
        })
    }

    fn open_current_file(&self) -> Result<WatchedDatabase, Error> {
        let mut replacement = lock(&self.replacement);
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
        format!("file {}", self.path.display())
    }

    fn is_ready(&self) -> bool {
        true
    }

    fn is_alone(&self) -> bool {
        true
    }

    fn applied(&self) -> u64 {
        self.next.load(SeqCst)
    }

    /// Does nothing: the index increases with each snapshot.
    fn advance(&self) {}

    /// Never throttled, because the WAL grows while the pages are read.
    fn track(&self, _: bool) -> Result<Moments, Error> {
        let watched = Arc::new(Mutex::new(self.open_current_file()?));
        let (polled, replacement) = (Arc::downgrade(&watched), Arc::clone(&self.replacement));
        let poll = move || {
            while polled.upgrade().map(|watched| lock(&watched).poll()).is_some() {
                thread::sleep(POLL_INTERVAL);
            }
        };
        thread::Builder::new()
            .name("rq-arch-poll".to_owned())
            .spawn(poll)
            .map_err(Error::file(&self.path))?;
        let next = Arc::clone(&self.next);
        Ok(Box::new(move || {
            let index = next.fetch_add(1, SeqCst);
            let mut watched = lock(&watched);
            let moment = watched.moment();
            if let Some(found) = watched.replacement() {
                *lock(&replacement) = Some(found);
            }
            let mut moment = moment?;
            moment.applied.index = index;
            Ok(moment)
        }))
    }

    fn has_space_for(&self, bytes: u64) -> bool {
        let free = rustix::fs::statvfs(&self.scratch)
            .map(|disk| disk.f_bavail.saturating_mul(disk.f_frsize));
        // Small files are always tried.
        free.unwrap_or(u64::MAX) >= bytes + FREE_BYTES_MIN.min(bytes * 16)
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
        self.progress.wait_until(timeout, || self.archived.load(SeqCst) >= index)
    }
}
