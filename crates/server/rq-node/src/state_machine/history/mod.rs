//! Stores this node's history of writes, in the directory `history`.
//!
//! The applier appends each entry to a *journal* just before its commit, without a sync (`recording`). So a killed
//! process loses nothing, and a power cut leaves a gap. A background thread *seals* full journals, which compresses and
//! summarizes them, and removes the oldest *segments* (`retention`). `reading` serves searches.
//! `forgetting` erases writes at the operator's request.
//!
//! # Invariants
//! - A segment holds consecutive entries. It is valid up to the start of the next one, and up to the applied index. Any
//!   other entry is a gap, so a lost record needs no marker, and opening reads no segment.
//! - An entry with a large write is the last of its segment.
//! - No failure here reaches the write.

mod forgetting;
mod format;
mod opening;
pub(crate) mod reading;
mod recording;
mod retention;
mod schema_changes;
mod status;

use std::{
    collections::BTreeMap,
    io,
    path::{Path, PathBuf},
    sync::{
        Arc, Mutex,
        atomic::{AtomicBool, AtomicU64, Ordering},
    },
};

use rq_history::{WriteId, status::HistoryStatus};
use rq_storage::{File, Files};
use rq_sync::lock;

use crate::base::{free_space::DiskGauge, observe::events::Events, options::Recording};

/// The history of one node.
#[derive(Debug)]
pub(crate) struct History {
    files: Arc<dyn Files>,
    directory: PathBuf,
    options: Recording,
    gauge: Arc<DiskGauge>,
    state: Mutex<State>,
    last_status: Mutex<HistoryStatus>,
    /// Held while segments are sealed or removed.
    maintenance: Mutex<()>,
    /// The current limit in bytes; 0 while nothing is recorded.
    limit: AtomicU64,
    stores_directories: AtomicBool,
    /// Whether a failure was logged since the last recorded entry.
    has_warned: AtomicBool,
    /// Reports the schema changes among the writes.
    pub(crate) events: Events,
}

#[derive(Debug, Default)]
struct State {
    /// The segments by their first index.
    segments: BTreeMap<u64, Segment>,
    /// The size of the file of each large write.
    large_writes: BTreeMap<WriteId, u64>,
    /// The file of the last segment, while entries are appended to it.
    journal: Option<Journal>,
    applied: u64,
    /// The time up to which writes are forgotten, and up to which their records are known to be erased.
    forgotten_until_ms: Option<i64>,
    erased_until_ms: Option<i64>,
    /// The applied index when the limit was last set.
    applied_at_last_limit: u64,
    /// The limit while removing the history would not free enough space for writes.
    limit_on_full_disk: Option<u64>,
    /// The cause of the latest removal, unless that was the age of the records.
    shrink_cause: Option<&'static str>,
    /// The files of the large writes in the entry that is being applied.
    open_files: BTreeMap<WriteId, Arc<dyn File>>,
}

#[derive(Clone, Copy, Debug, Default)]
struct Segment {
    bytes: u64,
    is_sealed: bool,
    /// The time of a sealed segment's newest write, or when the maintenance first saw a journal; `None` until needed.
    time_ms: Option<i64>,
    /// The index of the last entry, and the time of the first write; `None` until they are known.
    last: Option<u64>,
    oldest_ms: Option<i64>,
}

#[derive(Debug)]
struct Journal {
    file: Arc<dyn File>,
    first: u64,
    /// The index of the next entry, and the offset of its frame.
    next_index: u64,
    length: u64,
    /// The entry that is written and not committed yet: the length of its frame, and its large writes.
    pending: Option<(u64, BTreeMap<WriteId, u64>)>,
}

impl History {
    /// A history that records nothing until [`Self::resume`].
    pub(crate) fn new(
        files: Arc<dyn Files>,
        data_directory: &Path,
        options: Recording,
        gauge: Arc<DiskGauge>,
    ) -> Self {
        Self {
            files,
            directory: data_directory.join("history"),
            options,
            gauge,
            state: Mutex::default(),
            last_status: Mutex::default(),
            maintenance: Mutex::default(),
            limit: AtomicU64::new(0),
            stores_directories: AtomicBool::new(false),
            has_warned: AtomicBool::new(false),
            events: Events::default(),
        }
    }

    pub(crate) fn is_enabled(&self) -> bool {
        !self.options.history_keep.is_zero()
    }

    /// Finds the stored records, and discards those that do not belong to the database of the member `raft_id`.
    pub(crate) fn resume(&self, raft_id: u64, applied: u64) {
        *lock(&self.state) = State { applied, applied_at_last_limit: applied, ..State::default() };
        if let Err(error) = self.list_files(raft_id, applied) {
            self.warn(&error);
        }
        self.update_limit();
    }

    fn path(&self, stem: impl std::fmt::Display, extension: &str) -> PathBuf {
        self.directory.join(format!("{stem}.{extension}"))
    }

    /// Creates a file in place of any that an interrupted attempt has left.
    fn create(&self, path: &Path) -> io::Result<Arc<dyn File>> {
        match self.files.create(path) {
            Err(error) if error.kind() == io::ErrorKind::AlreadyExists => {
                self.files.remove(path)?;
                self.files.create(path)
            }
            result => result,
        }
    }

    fn remove(&self, path: &Path) {
        match self.files.remove(path) {
            Err(error) if error.kind() != io::ErrorKind::NotFound => self.warn(&error),
            _ => {}
        }
    }

    fn warn(&self, error: &io::Error) {
        if !self.has_warned.swap(true, Ordering::Relaxed) {
            tracing::warn!(
                component = "history",
                "{}: {error}; writes continue, but this node's history may have a gap",
                self.directory.display()
            );
        }
    }
}

impl State {
    /// The last index for which a segment that begins at `index`, or a gap around it, can be valid.
    fn end_of(&self, index: u64) -> u64 {
        let next = self.segments.range(index.saturating_add(1)..).next();
        next.map_or(u64::MAX, |(first, _)| first - 1).min(self.applied)
    }

    fn used_bytes(&self) -> u64 {
        self.segments.values().map(|segment| &segment.bytes).chain(self.large_writes.values()).sum()
    }
}
