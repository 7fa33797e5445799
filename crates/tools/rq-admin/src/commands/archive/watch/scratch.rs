//! The watcher's temporary directory, whose lock keeps a second watcher out.

use std::{
    fs,
    path::{Path, PathBuf},
};

use rq_terminal::failure::{Exit, Failure};

/// The temporary directory next to the databases. It is locked while this value exists, and removed on drop.
pub(super) struct Scratch {
    path: PathBuf,
    _lock: fs::File,
}

impl Scratch {
    pub(super) fn take(path: &Path) -> Result<Self, Failure> {
        use std::os::unix::fs::DirBuilderExt as _;
        let failed = |error| Failure::new(Exit::Failed, format!("{}: {error}", path.display()));
        rq_blob::create_parents(path).map_err(failed)?;
        fs::DirBuilder::new().recursive(true).mode(0o700).create(path).map_err(failed)?;
        let lock = fs::File::open(path).map_err(failed)?;
        if let Err(fs::TryLockError::WouldBlock) = lock.try_lock() {
            return Err(Failure::new(
                Exit::Locked,
                "another rqctl archive watch is already running for this file or directory",
            ));
        }
        // Remove the files that a killed run left.
        for left in fs::read_dir(path).map_err(failed)?.flatten().map(|entry| entry.path()) {
            fs::remove_file(&left).or_else(|_| fs::remove_dir_all(&left)).map_err(failed)?;
        }
        Ok(Self { path: path.to_owned(), _lock: lock })
    }
}

impl Drop for Scratch {
    fn drop(&mut self) {
        // The next run removes what is left.
        drop(fs::remove_dir_all(&self.path));
    }
}
