//! An uncompressed temporary copy of a backup. SQLite can only check a plain local file.

use std::io::{self, Write as _};

use tempfile::NamedTempFile;

/// The temporary copy, or why there is none. The backup continues without it.
pub(crate) struct ScratchFile {
    pub(crate) file: io::Result<NamedTempFile>,
    /// The remaining capacity. Half of the free space is left for other programs and for the backup itself.
    pub(super) capacity: u64,
}

impl ScratchFile {
    /// Creates an empty temporary file.
    pub(crate) fn new() -> Self {
        let file = super::leftovers::temporary_file();
        let disk = file.as_ref().ok().and_then(|file| rustix::fs::fstatvfs(file).ok());
        // A file system without a size, such as ramfs, always reports no free blocks.
        let disk = disk.filter(|disk| disk.f_blocks > 0);
        let capacity =
            disk.map_or(u64::MAX, |disk| disk.f_bavail.saturating_mul(disk.f_frsize) / 2);
        Self { file, capacity }
    }

    /// Appends a chunk, or removes the file if that fails.
    pub(crate) fn write(&mut self, chunk: &[u8]) {
        let Ok(file) = &mut self.file else { return };
        let written = match self.capacity.checked_sub(chunk.len() as u64) {
            Some(capacity) => file.write_all(chunk).map(|()| self.capacity = capacity),
            None => Err(io::Error::other("the database needs more than half of the free space")),
        };
        if let Err(error) = written {
            self.file = Err(error);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_file_is_removed_when_it_exceeds_its_capacity() {
        let mut scratch = ScratchFile { capacity: 5, ..ScratchFile::new() };
        scratch.write(b"123");
        scratch.write(b"45");
        let path = scratch.file.as_ref().expect("it fits").path().to_owned();
        assert_eq!(std::fs::read(&path).expect("the file"), b"12345");
        scratch.write(b"6");
        assert!(scratch.file.is_err() && !path.exists());
    }
}
