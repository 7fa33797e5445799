//! Finds a directory for the backup that undoes a restore. Nothing is created before the user has agreed.

use std::{
    env,
    fs::DirBuilder,
    io,
    os::unix::fs::{DirBuilderExt as _, MetadataExt as _},
    path::PathBuf,
    time::Duration,
};

use rq_api::status::friendly_bytes;
use rustix::{
    fs::{Access, access, statvfs},
    process::geteuid,
};

/// How often the free space is checked while a file of unknown size is written.
const SPACE_POLL_INTERVAL: Duration = Duration::from_millis(100);

/// A directory that this user can create or write to.
pub(super) struct UndoDirectory {
    pub(super) path: PathBuf,
    /// Whether the directory is among the temporary files, because the home directory is unusable.
    pub(super) is_temporary: bool,
}

/// Why no directory can take the backup.
pub(super) struct NoDirectory {
    pub(super) reason: String,
    /// Whether the directory is writable, and only lacks space.
    pub(super) is_full: bool,
}

impl UndoDirectory {
    /// Chooses the directory for a backup of this size. If `XDG_STATE_HOME` is set, no other place is tried.
    pub(super) fn find(bytes: u64) -> Result<Self, NoDirectory> {
        let variable =
            |name| env::var_os(name).filter(|value| !value.is_empty()).map(PathBuf::from);
        let lasting =
            |state: PathBuf| Self { path: state.join("rq/undo"), is_temporary: false }.check(bytes);
        let temporary = |parent: PathBuf| {
            let path = parent.join(format!("rq-undo-{}", geteuid().as_raw()));
            Self { path, is_temporary: true }.check(bytes)
        };
        let fallback = || match variable("TMPDIR") {
            Some(parent) => temporary(parent),
            None => temporary("/var/tmp".into()).or_else(|_| temporary("/tmp".into())),
        };
        match (variable("XDG_STATE_HOME"), variable("HOME")) {
            (Some(state), _) => lasting(state),
            (None, Some(home)) => lasting(home.join(".local/state"))
                .or_else(|problem| fallback().map_err(|_| problem)),
            (None, None) => fallback(),
        }
    }

    pub(super) fn create(&self) -> io::Result<()> {
        DirBuilder::new().recursive(true).mode(0o700).create(&self.path)?;
        self.check_owner()
    }

    /// Completes when half of the space that is free now has been taken.
    pub(super) async fn half_filled(&self) {
        let initial = self.writable_bytes().unwrap_or(0);
        while self.writable_bytes().unwrap_or(u64::MAX) >= initial / 2 {
            tokio::time::sleep(SPACE_POLL_INTERVAL).await;
        }
    }

    fn check(self, bytes: u64) -> Result<Self, NoDirectory> {
        self.check_space(bytes)?;
        Ok(self)
    }

    /// Checks that a backup of this size may be written here.
    pub(super) fn check_space(&self, bytes: u64) -> Result<(), NoDirectory> {
        let path = self.path.display();
        let free = self.writable_bytes().map_err(|error| NoDirectory {
            reason: format!(
                "{path} is not writable: {error}; set XDG_STATE_HOME to a writable directory"
            ),
            is_full: false,
        })?;
        // A node may share the disk, and needs space for the restore.
        if free / 2 < bytes {
            let reason = format!(
                "{} would take more than half of the free space in {path}; set XDG_STATE_HOME to another disk",
                friendly_bytes(bytes)
            );
            return Err(NoDirectory { reason, is_full: true });
        }
        Ok(())
    }

    /// The free space in the directory, or in its nearest existing ancestor, if this user may write there.
    fn writable_bytes(&self) -> io::Result<u64> {
        self.check_owner()?;
        let path = std::path::absolute(&self.path)?;
        let existing = path.ancestors().find(|ancestor| ancestor.symlink_metadata().is_ok());
        let existing =
            existing.filter(|ancestor| ancestor.is_dir()).ok_or(io::ErrorKind::NotADirectory)?;
        access(existing, Access::WRITE_OK | Access::EXEC_OK)?;
        // A file system without a size, such as ramfs, always reports no free blocks.
        let disk = statvfs(existing).ok().filter(|disk| disk.f_blocks > 0);
        Ok(disk.map_or(u64::MAX, |disk| disk.f_bavail.saturating_mul(disk.f_frsize)))
    }

    /// The name of the temporary directory is predictable, so another user may have taken it.
    fn check_owner(&self) -> io::Result<()> {
        let is_foreign = self
            .path
            .symlink_metadata()
            .is_ok_and(|found| !found.is_dir() || found.uid() != geteuid().as_raw());
        if self.is_temporary && is_foreign {
            return Err(io::Error::other("not a directory of this user"));
        }
        Ok(())
    }
}
