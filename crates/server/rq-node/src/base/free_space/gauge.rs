//! Measures the disk of the data directory, and remembers the result.

use std::{
    io,
    path::{Path, PathBuf},
    sync::{
        Arc, OnceLock,
        atomic::{AtomicBool, AtomicU64, Ordering::Relaxed},
    },
};

use rq_storage::Files;

use super::policy::{Disk, RELEASE_BYTES_MIN, Upload, is_shared_disk};

/// The value of a size that could not be measured.
const UNKNOWN: u64 = u64::MAX;

/// The only part of this crate that asks the file system for its free space.
///
/// Lower crates cannot use the gauge. `rq-storage` measures the disk to size the log's segments and
/// to decide how it removes a large file, and `rq-sqlite` to explain a fault in a mapped file.
#[derive(Debug)]
pub(crate) struct DiskGauge {
    files: Arc<dyn Files>,
    directory: PathBuf,
    limit: u64,
    directory_reserve: AtomicU64,
    free: AtomicU64,
    /// The free space, plus what the files of the database and the WAL take.
    capacity: AtomicU64,
    database_bytes: AtomicU64,
    history_bytes: AtomicU64,
    /// What the database, the WAL and the history took at the last [`Self::settle_after_release`].
    releasable_bytes: [AtomicU64; 3],
    is_wal_held: AtomicBool,
    /// Each reader that has its own limit for the WAL holds a clone.
    limited_readers: Arc<()>,
}

impl DiskGauge {
    pub(crate) fn new(files: Arc<dyn Files>, directory: &Path, limit: u64) -> Arc<Self> {
        Arc::new(Self {
            files,
            directory: directory.to_owned(),
            limit,
            directory_reserve: AtomicU64::new(0),
            free: AtomicU64::new(UNKNOWN),
            capacity: AtomicU64::new(UNKNOWN),
            database_bytes: AtomicU64::new(0),
            history_bytes: AtomicU64::new(0),
            releasable_bytes: Default::default(),
            is_wal_held: AtomicBool::new(false),
            limited_readers: Arc::default(),
        })
    }

    /// A gauge whose disk is never full.
    #[cfg(test)]
    pub(crate) fn unlimited() -> Arc<Self> {
        Self::new(Arc::new(rq_storage::RealFiles), Path::new("/nonexistent"), 0)
    }

    /// The disk as of the last measurement.
    pub(crate) fn last(&self) -> Disk {
        let free = self.free.load(Relaxed);
        let beside_database = self.capacity.load(Relaxed).saturating_sub(self.database_bytes());
        Disk {
            free,
            limit: self.limit,
            directory_reserve: self.directory_reserve.load(Relaxed),
            wal: beside_database.saturating_sub(free),
            is_wal_held: self.is_wal_held.load(Relaxed),
            history: self.history_bytes.load(Relaxed),
        }
    }

    /// Measures the free space. The files take more system calls, so they are measured only after
    /// a notable change.
    pub(crate) fn now(&self) -> Disk {
        let Ok(free) = self.files.free_space(&self.directory) else { return self.last() };
        if self.free.load(Relaxed).abs_diff(free) >= free / 256 {
            return self.measure();
        }
        Disk { free, ..self.last() }
    }

    /// Measures the free space and the files.
    pub(crate) fn measure(&self) -> Disk {
        let before = self.file_bytes("db.sqlite") + self.file_bytes("db.sqlite-wal");
        let Ok(free) = self.files.free_space(&self.directory) else { return self.last() };
        let wal_file_bytes = self.file_bytes("db.sqlite-wal");
        // If a file changes its size meanwhile, the difference must not count twice.
        let files = before.min(self.file_bytes("db.sqlite") + wal_file_bytes);
        let capacity = free.saturating_add(files);
        self.capacity.store(capacity, Relaxed);
        self.free.store(free, Relaxed);
        if wal_file_bytes < RELEASE_BYTES_MIN {
            self.set_wal_held(false);
        }
        // Another thread may be recording its own measurement.
        Disk { free, wal: files.saturating_sub(self.database_bytes()), ..self.last() }
    }

    /// Waits until the file system has returned the space that this node has given up, and measures
    /// it. Until then, that space is in neither the files nor the free space. This may block.
    pub(crate) fn settle(&self) {
        let before = self.files.free_space(&self.directory).unwrap_or(UNKNOWN);
        match self.files.settle_free_space(&self.directory) {
            Ok(true) => {
                let after = self.measure().free;
                if after >= before.saturating_add(RELEASE_BYTES_MIN) {
                    let message = "a sync of the file system has returned freed space";
                    tracing::info!(component = "store", before, after, "{message}");
                }
            }
            Ok(false) => {}
            Err(error) => tracing::debug!(component = "store", "cannot sync the disk: {error}"),
        }
    }

    /// Calls [`Self::settle`] if space is short, and the node's files have shrunk since the last call.
    pub(crate) fn settle_after_release(&self) {
        let disk = self.last();
        let sizes = [self.file_bytes("db.sqlite"), self.file_bytes("db.sqlite-wal"), disk.history];

        // Each is compared on its own, because a checkpoint grows the database while it empties the WAL.
        let mut released = 0;
        for (earlier, bytes) in self.releasable_bytes.iter().zip(sizes) {
            released += earlier.swap(bytes, Relaxed).saturating_sub(bytes);
        }

        if released >= RELEASE_BYTES_MIN && disk.free < disk.growth_floor() {
            self.settle();
        }
    }

    /// The free space as of the last measurement, if that has succeeded.
    pub(crate) fn free_bytes(&self) -> Option<u64> {
        Some(self.free.load(Relaxed)).filter(|free| *free != UNKNOWN)
    }

    /// The size of the file system, if it reports one.
    pub(crate) fn total_bytes(&self) -> Option<u64> {
        self.files.total_space(&self.directory).ok()
    }

    /// What the database and the WAL may take together, if the node can empty the WAL.
    pub(crate) fn capacity_with_wal(&self) -> Option<u64> {
        let capacity = self.capacity.load(Relaxed);
        if capacity == UNKNOWN || self.is_wal_held.load(Relaxed) { None } else { Some(capacity) }
    }

    /// The size that the database could have if the node gave up all that it can. The budget of an
    /// entry follows from this.
    pub(crate) fn capacity(&self) -> Option<u64> {
        let disk = self.last();
        let free = self.free_bytes()?;
        let without_wal = free.saturating_add(self.database_bytes());
        Some(self.capacity_with_wal().unwrap_or(without_wal).saturating_add(disk.history))
    }

    /// The size of the database with its free pages, including what is still in the WAL.
    pub(crate) fn database_bytes(&self) -> u64 {
        self.database_bytes.load(Relaxed)
    }

    pub(crate) fn set_database_bytes(&self, bytes: u64) {
        self.database_bytes.store(bytes, Relaxed);
    }

    pub(crate) fn set_history_bytes(&self, bytes: u64) {
        self.history_bytes.store(bytes, Relaxed);
    }

    pub(crate) fn set_directory_reserve(&self, bytes: u64) {
        self.directory_reserve.store(bytes, Relaxed);
    }

    /// Records whether the WAL has stayed although the node has cancelled its own reads.
    pub(crate) fn set_wal_held(&self, is_held: bool) {
        self.is_wal_held.store(is_held, Relaxed);
    }

    /// Records a reader, such as a backup, that is cancelled at its own limit for the WAL. The
    /// reader counts until the result is dropped.
    pub(crate) fn add_limited_reader(&self) -> Arc<()> {
        Arc::clone(&self.limited_readers)
    }

    pub(crate) fn has_limited_reader(&self) -> bool {
        Arc::strong_count(&self.limited_readers) > 1
    }

    /// Begins to watch an upload. The result is called before each part, with the upload's
    /// directory, the bytes written so far, and the size of the part. It may block.
    pub(crate) fn guard_upload(
        self: &Arc<Self>,
    ) -> impl Fn(&Path, u64, u64) -> io::Result<()> + use<> {
        let gauge = Arc::clone(self);
        let most_free = AtomicU64::new(self.measure().free);
        let was_shared = OnceLock::new();
        move |directory, written, next| {
            // The node's own writes continue, so its free space is measured on both sides.
            let before = gauge.now().free;
            let there = gauge.files.free_space(directory).ok();
            let disk = gauge.measure();
            let is_shared = there.is_some_and(|free| is_shared_disk(free, [before, disk.free]));

            // As another disk fills up, its free space may pass that of the node.
            let is_guarded = *was_shared.get_or_init(|| is_shared) && is_shared;
            let most_free = most_free.fetch_max(disk.free, Relaxed).max(disk.free);
            if !is_guarded || disk.admit_upload(Upload { most_free, written, next }).is_ok() {
                return Ok(());
            }
            let message = "not enough free disk space: the upload would take the node below \
                           -limit-free-space; add space, or move the directory to another disk";
            Err(io::Error::new(io::ErrorKind::StorageFull, message))
        }
    }

    /// No file is opened, so SQLite keeps its locks.
    fn file_bytes(&self, name: &str) -> u64 {
        self.directory.join(name).metadata().map_or(0, |file| file.len())
    }
}
