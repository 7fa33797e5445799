//! Divides the free space of the disk between the data and this node's temporary files.
//!
//! A temporary file must fit beside the *reserve*: the minimum of free space and, in a cluster of directories, what the
//! log and the WAL may still need. In return, applications are told the space that they would have without such files.

use std::{
    fs,
    os::unix::fs::MetadataExt as _,
    path::{Path, PathBuf},
    sync::{
        Arc, Mutex,
        atomic::{AtomicU64, Ordering},
    },
    time::Duration,
};

use rq_sync::lock;
use tokio::time::Instant;

use crate::state_machine::{apply::incoming_loads, engine::Engine};

/// The part of the WAL file that the reserve covers. A larger WAL is the temporary effect of a backup or a long read.
const ORDINARY_WAL_BYTES: u64 = 32 << 20;
/// How long a file system may take to free the blocks of a removed file.
const REMOVAL_TIME: Duration = Duration::from_secs(2);

/// The space of one node, in bytes.
#[derive(Clone, Copy, PartialEq, Eq, prost::Message)]
pub(crate) struct SpaceReport {
    #[prost(uint64, tag = "1")]
    pub(crate) free: u64,
    /// What the node's temporary files take.
    #[prost(uint64, tag = "2")]
    pub(crate) temporary: u64,
    #[prost(uint64, tag = "3")]
    pub(crate) reserve: u64,
}

impl SpaceReport {
    /// The free space beyond the reserve; negative within the reserve.
    pub(crate) fn spare_now(self) -> i128 {
        i128::from(self.free.min(1 << 60)) - i128::from(self.reserve)
    }

    /// Like [`Self::spare_now`], once the temporary files are gone.
    pub(crate) fn spare(self) -> i128 {
        self.spare_now() + i128::from(self.temporary.min(1 << 60))
    }
}

/// A temporary file does not fit.
#[derive(Clone, Copy, Debug, thiserror::Error)]
#[error(
    "{} MB are needed beside the node's reserve of {} MB, but {} MB are free; add disk space",
    .needed.div_ceil(1_000_000), .reserve / 1_000_000, .free / 1_000_000
)]
pub struct SpaceShortage {
    needed: u64,
    reserve: u64,
    free: u64,
}

/// The disk of the data directory.
pub(crate) struct DiskSpace {
    engine: Arc<Engine>,
    /// The directories of temporary files.
    directories: [PathBuf; 2],
    free_bytes_min: u64,
    /// What directories add to the reserve; 0 in a SQL cluster.
    directory_reserve: AtomicU64,
    /// The recent report with the most temporary bytes, and its time.
    peak: Mutex<(SpaceReport, Instant)>,
}

impl DiskSpace {
    pub(crate) fn new(engine: &Arc<Engine>, scratch: &Path, options: &crate::Options) -> Self {
        Self {
            engine: Arc::clone(engine),
            directories: [scratch.to_owned(), options.directory.join(incoming_loads::DIRECTORY)],
            free_bytes_min: options.limits.free_bytes_min,
            directory_reserve: AtomicU64::new(0),
            peak: Mutex::new((SpaceReport::default(), Instant::now())),
        }
    }

    pub(crate) fn set_directory_reserve(&self, bytes: u64) {
        self.directory_reserve.store(bytes, Ordering::Relaxed);
    }

    pub(crate) fn directory_reserve(&self) -> u64 {
        self.directory_reserve.load(Ordering::Relaxed)
    }

    pub(crate) fn reserve(&self) -> u64 {
        self.free_bytes_min.saturating_add(self.directory_reserve())
    }

    /// Checks that a temporary file of this size fits beside the reserve.
    pub(crate) fn admit(&self, needed: u64) -> Result<(), SpaceShortage> {
        let reserve = self.reserve();
        let free = self.engine.free_bytes_for(needed.saturating_add(reserve)).unwrap_or(u64::MAX);
        if free < needed.saturating_add(reserve) {
            return Err(SpaceShortage { needed, reserve, free });
        }
        Ok(())
    }

    pub(crate) fn temporary_bytes(&self) -> u64 {
        let files: u64 = self.directories.iter().map(|path| allocated_bytes(path)).sum();
        files + self.engine.wal_file_bytes().saturating_sub(ORDINARY_WAL_BYTES)
    }

    pub(crate) fn measure(&self) -> SpaceReport {
        let free = self.engine.free_bytes().unwrap_or(u64::MAX);
        let mut report =
            SpaceReport { free, temporary: self.temporary_bytes(), reserve: self.reserve() };
        let (peak, since) = &mut *lock(&self.peak);
        if report.temporary >= peak.temporary || since.elapsed() > REMOVAL_TIME {
            (*peak, *since) = (report, Instant::now());
        }
        // A removed file counts until its blocks are free.
        let freed = free.saturating_sub(peak.free);
        report.temporary = report.temporary.max(peak.temporary.saturating_sub(freed));
        report
    }
}

/// The size of the files below a directory, without holes. No file is opened, so SQLite keeps its locks.
fn allocated_bytes(directory: &Path) -> u64 {
    let entries = fs::read_dir(directory).into_iter().flatten().flatten();
    let sizes = entries.map(|entry| match entry.metadata() {
        Ok(metadata) if metadata.is_dir() => allocated_bytes(&entry.path()),
        Ok(metadata) => metadata.len().min(metadata.blocks() * 512) / metadata.nlink().max(1),
        Err(_) => 0,
    });
    sizes.sum()
}
