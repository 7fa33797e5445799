//! Options of a database: its paths and its limits.

use std::{path::PathBuf, sync::Arc};

use crate::{entry::ChangeListener, file::metadata::SmallFile, vfs::FaultDisk};

/// The default maximum number of read connections.
pub const DEFAULT_READERS_MAX: usize = 256;

/// The default for what the reads of one request may write to temporary files, in bytes (4 GiB). Sorts, DISTINCT and
/// materialized views that exceed their cache are written there.
pub const DEFAULT_READ_TEMPORARY_BYTES: u64 = 4 << 30;

/// The default for [`Options::snapshots_max`].
pub const DEFAULT_SNAPSHOTS_MAX: usize = 64;

/// Paths and limits of a database.
#[derive(Clone, Debug)]
pub struct Options {
    /// The database file. Its directory must exist.
    pub path: PathBuf,
    /// A directory for temporary files; created if it is missing.
    pub scratch: PathBuf,
    /// The maximum number of read connections; at least 1. When all are in use, further reads wait.
    pub readers_max: usize,
    /// The maximum number of snapshots kept for idle transactions; at least 1. Beyond it the least recently used is
    /// closed.
    pub snapshots_max: usize,
    /// What the reads of one request may write to temporary files, in bytes, summed over all statements and all writes;
    /// 0 means no limit. When it is exceeded, the running statement fails.
    pub read_temporary_bytes: u64,
    /// A disk that fails on command, for tests and simulations.
    pub faults: Option<Arc<FaultDisk>>,
    /// The value that readers return for `PRAGMA foreign_keys`; the writer takes it from each entry.
    pub foreign_keys: bool,
    /// The metadata file, which holds what does not fit into the database's header.
    pub notes: Arc<dyn SmallFile>,
    /// Receives the row changes of each entry.
    pub listener: Option<Arc<dyn ChangeListener>>,
}

impl Options {
    /// The default options for a file.
    pub fn new(path: impl Into<PathBuf>, scratch: impl Into<PathBuf>) -> Self {
        let path = path.into();
        Self {
            notes: Arc::new(path.with_added_extension("notes")),
            path,
            scratch: scratch.into(),
            readers_max: DEFAULT_READERS_MAX,
            snapshots_max: DEFAULT_SNAPSHOTS_MAX,
            read_temporary_bytes: DEFAULT_READ_TEMPORARY_BYTES,
            faults: None,
            foreign_keys: false,
            listener: None,
        }
    }
}
