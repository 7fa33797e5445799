//! The file system of a replicated directory, for one epoch: from a takeover until the unmount. The crate is empty
//! except on Linux. `rq-directory-host` holds the lease, and supervises the application.
//!
//! # Guarantees
//! 1. The successor sees a prefix of the changes. Writes through shared mappings take their place in
//!    that order only when the kernel writes them back.
//! 2. When a *barrier* returns, a quorum has that change and all earlier ones (`rules/barriers`). Other changes are
//!    submitted within 100 ms, or after the commit in progress.
//! 3. Faults of the cluster block the application. The only new error is `ENOSPC`, before a change is accepted.
//! 4. With a WAL or a journal file, no SQLite connection reads a commit that is not replicated.
//!
//! # Threads
//! The *dispatch thread* decodes the kernel's requests (`fuse`), and applies each to the `rules` at once. It never waits
//! for the cluster: only the response is deferred (`server`). The *network thread* sends batches and reads (`link`), and
//! then responds to the kernel itself, so a commit passes between threads once.
//!
//! Every change passes through the kernel, so its caches never go stale, and it keeps the file locks. Its writeback
//! cache must stay disabled, because that would reorder writes.

#![cfg(target_os = "linux")]

mod fuse;
mod link;
mod local;
mod local_failure;
mod mounted;
mod rules;
mod server;
mod view;

use std::path::PathBuf;

pub use local_failure::keep_local_files;
pub use mounted::Mounted;
use rq_client::Client;
use tokio::sync::watch;
pub use view::FOLDER;

/// Where and how a directory is mounted.
pub struct MountTarget {
    /// The mount point, which must exist.
    pub path: PathBuf,
    /// The name of a subdirectory that becomes the root of the mount. All other files are then below [`FOLDER`].
    pub separated: Option<&'static str>,
}

/// What to mount.
pub struct Config {
    /// The directory's name in the cluster.
    pub name: String,

    /// Where the files that are not replicated are kept. Nothing else may use this directory.
    pub local: PathBuf,
    /// The cluster ID.
    pub cluster: String,
    /// The ID under which this process holds the lease.
    pub host: u64,
    /// The grant of the lease.
    pub grant: u64,
    /// Whether other users may access the mount.
    pub allow_other: bool,
    /// A client whose preferred host receives the calls. Each change resends the calls in progress.
    pub nodes: watch::Receiver<Client>,
    /// Receives warnings for the operator, and must not block.
    pub warn: Box<dyn Fn(String) + Send + Sync>,
}

/// Why an epoch could not start, or has ended.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Error {
    /// Another host has taken over, the directory was restored, or the cluster does not answer reads.
    #[error("{0}")]
    Fenced(String),
    /// The cluster rejected a call permanently, or its response is invalid.
    #[error("{0}")]
    Rejected(String),
    /// A resource of this host failed.
    #[error("{0}")]
    Local(String),
    /// The kernel or `fusermount3` refused the mount.
    #[error("{0}")]
    Mount(String),
}
