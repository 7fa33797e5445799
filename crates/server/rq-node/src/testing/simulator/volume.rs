//! A simulated file system of limited size, which holds a data directory.

use std::{
    fs,
    path::{Path, PathBuf},
};

/// Counts the lengths of the files below a directory against a size.
#[derive(Debug)]
pub(crate) struct Volume {
    root: PathBuf,
    size: u64,
    /// The length of the temporary file that SQLite wrote last. Such a file has no name and its end
    /// is not reported, so it counts until the node turns to its log or to a checkpoint.
    temporary_bytes: u64,
}

impl Volume {
    /// A volume on which this many bytes are free now.
    pub(crate) fn with_free_space(root: &Path, free: u64) -> Self {
        Self { root: root.to_owned(), size: bytes_below(root) + free, temporary_bytes: 0 }
    }

    pub(crate) fn free_bytes(&self) -> u64 {
        self.size.saturating_sub(bytes_below(&self.root))
    }

    /// Whether a file may be written up to the offset `end`.
    pub(crate) fn admits(&mut self, path: &Path, end: u64) -> bool {
        if !path.to_string_lossy().ends_with("-wal") {
            self.temporary_bytes = 0;
        }
        let growth = end.saturating_sub(path.metadata().map_or(0, |file| file.len()));
        growth == 0 || growth + self.temporary_bytes <= self.free_bytes()
    }

    /// Like [`Self::admits`], for a temporary file of SQLite.
    pub(crate) fn admits_temporary(&mut self, offset: u64, end: u64) -> bool {
        if offset == 0 {
            self.temporary_bytes = 0;
        }
        let fits = end <= self.temporary_bytes || end <= self.free_bytes();
        self.temporary_bytes = if fits { self.temporary_bytes.max(end) } else { 0 };
        fits
    }
}

fn bytes_below(directory: &Path) -> u64 {
    let entries = fs::read_dir(directory).into_iter().flatten().flatten();
    let sizes = entries.map(|entry| match entry.metadata() {
        Ok(metadata) if metadata.is_dir() => bytes_below(&entry.path()),
        Ok(metadata) => metadata.len(),
        Err(_) => 0,
    });
    sizes.sum()
}
