//! The layout of the cache directory.
//!
//! ```text
//! rq-mount.lock          locked while a mount uses the directory
//! rq-copy/db.sqlite      the copy, with its -wal
//! rq-copy/cluster        the ID of the cluster that the copy belongs to
//! rq-copy/position       term, index, and the checksum of all pages at that entry
//! rq-copy/last-change    term and index of the last write, and the times of the operator's last decision and the last term
//! rq-local-NAME/         the local files of a replicated directory
//! rq-seen-NAME           the newest state of that directory that this host has seen
//! rq-addresses           the last known addresses of the nodes, for when DNS is down
//! rq-containers          a link to the list of a Compose project's containers
//! rq-exec/               the cache of `rqctl app exec`, which may run beside a standby
//! rq-pending-stop        the stop command, from the start of the application until that command has run
//! rq-set-aside-N/        a former copy that may have writes which the cluster lacks
//! ```

use std::{
    fs::{DirBuilder, File, TryLockError},
    io,
    os::unix::fs::DirBuilderExt as _,
    path::{Path, PathBuf},
};

use rustix::fs::{Access, AtFlags, CWD, StatVfsMountFlags, accessat, statvfs};

use crate::{Error, ErrorKind};

/// The subdirectory that holds a mount's copy of the database.
pub const COPY: &str = "rq-copy";
const LOCK_FILE: &str = "rq-mount.lock";
/// A disk with less free space counts as full.
const FREE_BYTES_MIN: u64 = 1 << 20;

/// The directory in which a host keeps its own files.
#[derive(Clone, Debug)]
pub struct CacheDirectory(pub PathBuf);

impl CacheDirectory {
    /// Creates the directory, and locks it until the file is dropped.
    pub fn lock(&self) -> Result<File, Error> {
        let file = create_private(&self.0).and_then(|()| open(&self.0.join(LOCK_FILE)));
        self.try_lock(file.map_err(|error| self.unusable(&error))?)
    }

    /// Makes this process fall back to the addresses that the nodes last had. Call this before creating a client.
    pub fn remember_addresses(&self) {
        rq_resolver::remember_in(self.0.join("rq-addresses"));
    }

    /// Checks that [`Self::lock`] would succeed, without creating anything.
    pub fn check(&self) -> Result<(), Error> {
        match File::options().write(true).open(self.0.join(LOCK_FILE)) {
            Ok(file) => self.try_lock(file).map(drop),
            Err(error) if error.kind() == io::ErrorKind::NotFound => {
                check_writable(&self.0).map_err(|error| self.unusable(&error))
            }
            Err(error) => Err(self.unusable(&error)),
        }
    }

    /// Whether the directory was deleted or emptied after [`Self::lock`].
    pub fn is_deleted(&self) -> bool {
        self.0.join(LOCK_FILE).try_exists().is_ok_and(|exists| !exists)
    }

    fn unusable(&self, error: &io::Error) -> Error {
        Error::file("use the cache", &self.0, format!("{error}; choose another with --cache-dir"))
    }

    fn try_lock(&self, file: File) -> Result<File, Error> {
        match file.try_lock() {
            Ok(()) => Ok(file),
            Err(TryLockError::Error(error)) => Err(self.unusable(&error)),
            Err(TryLockError::WouldBlock) => Err(Error::new(
                ErrorKind::InUse,
                format!(
                    "another mount uses the cache {}; stop it, or choose another with --cache-dir",
                    self.0.display()
                ),
            )),
        }
    }

    /// Why the cache's disk cannot take writes, if that is so.
    pub fn fault(&self) -> Option<String> {
        let disk = statvfs(&self.0).ok()?;
        let blocks =
            if rustix::process::geteuid().is_root() { disk.f_bfree } else { disk.f_bavail };
        let state = if disk.f_flag.contains(StatVfsMountFlags::RDONLY) {
            "read-only; repair that disk"
        } else if disk.f_blocks > 0 && blocks.saturating_mul(disk.f_frsize) < FREE_BYTES_MIN {
            "full; free space there"
        } else {
            return None;
        };
        Some(format!("the disk of the cache {} is {state}", self.0.display()))
    }
}

/// Checks that this process may write to the directory, or create it. The path is absolute.
pub fn check_writable(directory: &Path) -> io::Result<()> {
    let existing = directory.ancestors().find(|path| path.exists()).unwrap_or(directory);
    Ok(accessat(CWD, existing, Access::WRITE_OK | Access::EXEC_OK, AtFlags::EACCESS)?)
}

/// Creates a directory that only this user can enter.
pub fn create_private(directory: &Path) -> io::Result<()> {
    DirBuilder::new().recursive(true).mode(0o700).create(directory)
}

/// Opens or creates a file for reading and writing.
pub fn open(path: &Path) -> io::Result<File> {
    File::options().read(true).write(true).create(true).truncate(false).open(path)
}
