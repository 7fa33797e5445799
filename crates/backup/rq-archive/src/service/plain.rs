//! Archives a plain SQLite file that another program writes.
//!
//! Such a file has no Raft log. Its snapshots are numbered in place of log indexes, each before it is taken.

use std::{
    path::{Path, PathBuf},
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering::SeqCst},
    },
    time::Duration,
};

use rq_sqlite::WatchedDatabase;

use super::{Database, Leadership, Moments, signal::Signal};
use crate::Error;

/// Free space that is left to the other program.
const FREE_BYTES_MIN: u64 = 256 << 20;

/// A SQLite file in WAL mode that another program writes.
#[derive(Debug)]
pub struct PlainFile {
    path: PathBuf,
    scratch: PathBuf,
    next: Arc<AtomicU64>,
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
            awaited,
            archived,
            progress,
        })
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
        let (mut watched, next) =
            (WatchedDatabase::open(&self.path, &self.scratch)?, Arc::clone(&self.next));
        Ok(Box::new(move || {
            let index = next.fetch_add(1, SeqCst);
            let mut moment = watched.moment()?;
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
