//! Makes the history give way to the claims that `base/free_space` admits, and accounts for the files.
//!
//! Temporary files must leave the reserve. In return, the applications of a cluster of directories
//! are told the space that they would have without such files.

mod users;

use std::{
    fs,
    os::unix::fs::MetadataExt as _,
    path::{Path, PathBuf},
    sync::{Arc, Mutex},
    time::Duration,
};

use rq_sqlite::WalSize;
use rq_sync::lock;
use tokio::time::Instant;

use crate::{
    base::free_space::{
        DiskGauge,
        policy::{Claim, SpaceShortage},
    },
    state_machine::{apply::incoming_loads, history::History},
};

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

/// The disk of the data directory.
pub(crate) struct DiskSpace {
    pub(crate) gauge: Arc<DiskGauge>,
    history: Arc<History>,
    wal: WalSize,
    /// The directories of temporary files.
    directories: [PathBuf; 2],
    /// The recent report with the most temporary bytes, and its time.
    peak: Mutex<(SpaceReport, Instant)>,
}

impl DiskSpace {
    pub(crate) fn new(
        gauge: &Arc<DiskGauge>,
        history: &Arc<History>,
        wal: &WalSize,
        directory: &Path,
        scratch: &Path,
    ) -> Self {
        Self {
            gauge: Arc::clone(gauge),
            history: Arc::clone(history),
            wal: wal.clone(),
            directories: [scratch.to_owned(), directory.join(incoming_loads::DIRECTORY)],
            peak: Mutex::new((SpaceReport::default(), Instant::now())),
        }
    }

    /// Whether the node keeps a reserve for directories, which then have their own rules.
    pub(crate) fn stores_directories(&self) -> bool {
        self.gauge.last().directory_reserve > 0
    }

    /// Checks that a claim of this size fits, after the history has given way if it must.
    pub(crate) fn admit(&self, claim: Claim, bytes: u64) -> Result<(), SpaceShortage> {
        match self.gauge.now().admit(claim, bytes) {
            Err(shortage) if claim.displaces_history() => {
                self.history.release_space(shortage.required());
                self.gauge.measure().admit(claim, bytes)
            }
            verdict => verdict,
        }
    }

    pub(crate) fn temporary_bytes(&self) -> u64 {
        let files: u64 = self.directories.iter().map(|path| allocated_bytes(path)).sum();
        files + self.wal.file_bytes().saturating_sub(ORDINARY_WAL_BYTES)
    }

    /// What this node tells the leader of a cluster of directories.
    pub(crate) fn report(&self) -> SpaceReport {
        let disk = self.gauge.now();
        let free = disk.free;
        let mut report =
            SpaceReport { free, temporary: self.temporary_bytes(), reserve: disk.reserve() };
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

/// The size of the files below a directory, without holes.
fn allocated_bytes(directory: &Path) -> u64 {
    sum_of_files(directory, |file| file.len().min(file.blocks() * 512))
}

/// Adds the sizes of the files below a directory. No file is opened, so SQLite keeps its locks.
fn sum_of_files(directory: &Path, size: fn(&fs::Metadata) -> u64) -> u64 {
    let entries = fs::read_dir(directory).into_iter().flatten().flatten();
    let sizes = entries.map(|entry| match entry.metadata() {
        Ok(metadata) if metadata.is_dir() => sum_of_files(&entry.path(), size),
        Ok(metadata) => size(&metadata) / metadata.nlink().max(1),
        Err(_) => 0,
    });
    sizes.sum()
}
