//! Notices that the data directory is a copy, which may be older than what a consumer of changes has received.
//!
//! Each start writes a new file that contains its own time of creation. A copy of that file has
//! another time. A snapshot of a whole disk keeps the time, so only an archive can reveal that.

use std::{
    fs, io,
    path::{Path, PathBuf},
    sync::atomic::{AtomicBool, Ordering},
};

/// The stamp's file in the data directory.
const STAMP_FILE: &str = "raft/changes.stamp";

/// The stamp of a data directory.
pub(super) struct DirectoryStamp {
    path: PathBuf,
    is_copy: AtomicBool,
}

impl DirectoryStamp {
    /// Checks the stamp of `directory`. That of a copy stays until [`Self::accept_copy`], so that a
    /// restart does not hide the copy.
    pub(super) fn check(directory: &Path) -> Self {
        let path = directory.join(STAMP_FILE);
        let is_copy = match (fs::read_to_string(&path), creation_time(&path)) {
            (Ok(recorded), Ok(actual)) => !recorded.is_empty() && recorded != actual,
            _ => false,
        };

        let stamp = Self { path, is_copy: AtomicBool::new(is_copy) };
        if !is_copy {
            stamp.renew();
        }
        stamp
    }

    /// Whether the directory is a copy that has not been accepted yet.
    pub(super) fn is_copy(&self) -> bool {
        self.is_copy.load(Ordering::Relaxed)
    }

    /// Records that the consumer was told of the copy, or need not be.
    pub(super) fn accept_copy(&self) {
        if self.is_copy.swap(false, Ordering::Relaxed) {
            self.renew();
        }
    }

    fn renew(&self) {
        drop(fs::remove_file(&self.path));
        let written = fs::write(&self.path, "")
            .and_then(|()| fs::write(&self.path, creation_time(&self.path)?));
        if let Err(error) = written {
            let path = self.path.display();
            tracing::debug!(component = "cdc-service", "cannot write {path}: {error}");
        }
    }
}

fn creation_time(path: &Path) -> io::Result<String> {
    let created = jiff::Timestamp::try_from(fs::metadata(path)?.created()?);
    Ok(created.map_err(io::Error::other)?.to_string())
}
