//! Reads an immutable file in large blocks while SQLite accesses nearby pages.
//!
//! A check reads each page up to three times, and a system call for each would take a quarter of its time.

use std::{fs::File, io, os::unix::fs::FileExt as _, path::Path, sync::Mutex};

use rq_sync::lock;

use crate::vfs::remote::PageSource;

/// The block size in bytes: two pages of the largest size.
const BLOCK_BYTES: u64 = 128 << 10;

/// A page is near the one before if their numbers differ by at most this.
const NEAR: u32 = 4;

/// An immutable file with a read-ahead buffer.
pub(super) struct ReadAhead {
    file: File,
    page_size: u32,
    page_count: u32,
    recent: Mutex<RecentBlock>,
}

#[derive(Default)]
struct RecentBlock {
    page: u32,
    block_begin: u64,
    block: Vec<u8>,
}

impl ReadAhead {
    /// Opens the file; `None` unless it consists of whole pages of this size.
    pub(super) fn open(path: &Path, page_size: u32) -> Option<Self> {
        let file = File::open(path).ok()?;
        let length = file.metadata().ok()?.len();
        let is_whole =
            page_size >= 512 && page_size.is_power_of_two() && length % u64::from(page_size) == 0;
        let page_count = u32::try_from(is_whole.then(|| length / u64::from(page_size))?).ok()?;
        Some(Self { file, page_size, page_count, recent: Mutex::default() })
    }
}

impl PageSource for ReadAhead {
    fn shape(&self) -> (u32, u32) {
        (self.page_size, self.page_count)
    }

    fn page(&self, number: u32) -> io::Result<Vec<u8>> {
        let in_memory = |bytes: u64| usize::try_from(bytes).map_err(io::Error::other);
        let size = u64::from(self.page_size);
        let (offset, length) = (u64::from(number - 1) * size, u64::from(self.page_count) * size);
        let mut recent = lock(&self.recent);
        let is_near = std::mem::replace(&mut recent.page, number).abs_diff(number) <= NEAR;
        let begin = offset - offset % BLOCK_BYTES;
        let is_there = recent.block_begin == begin && !recent.block.is_empty();
        if offset >= length || !(is_there || is_near) {
            let mut page = vec![0; in_memory(size)?];
            return self.file.read_exact_at(&mut page, offset).map(|()| page);
        }
        if !is_there {
            // The buffer stays empty if the read fails.
            let mut block = std::mem::take(&mut recent.block);
            block.resize(in_memory(BLOCK_BYTES.min(length - begin))?, 0);
            self.file.read_exact_at(&mut block, begin)?;
            (recent.block_begin, recent.block) = (begin, block);
        }
        Ok(recent.block[in_memory(offset - begin)?..][..in_memory(size)?].to_vec())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pages_are_read_correctly_in_any_order() {
        let file = tempfile::NamedTempFile::new().unwrap();
        let bytes: Vec<_> = (1..=70).flat_map(|page| [page; 4096]).collect();
        std::fs::write(&file, bytes).unwrap();
        let source = ReadAhead::open(file.path(), 4096).unwrap();
        for page in (1..=70).chain((1..=70).rev()).chain([40, 3, 69, 70, 33, 32]) {
            assert_eq!(source.page(page.into()).unwrap(), [page; 4096]);
        }
        source.page(71).unwrap_err();
        assert!(ReadAhead::open(file.path(), 65_536).is_none());
    }
}
