//! The staging file, to which a database is written while it is received.
//!
//! It is in the scratch directory, so a restart removes it. A second file beside it holds the
//! checksum of each page that the current transfer has stored or read: 16 bytes each, and zeros for
//! the other pages. So a later round need not read the pages again. The sum of the checksums is the
//! checksum of the database, independent of the order in which pages arrive and of repeats.
//!
//! The pages that an earlier transfer has left are always read from the file.

use std::{
    io,
    path::{Path, PathBuf},
    sync::{
        Arc, Mutex,
        atomic::{AtomicU64, Ordering},
    },
};

use rq_sqlite::checksum_of_page;
use rq_storage::{File, Files};
use rq_sync::lock;

const NAME: &str = "incoming.sqlite";
const CHECKSUMS_NAME: &str = "incoming.checksums";

/// Number of bytes read or checksummed at a time.
const CHUNK_BYTES: usize = 256 * 1024;

/// The file is synced after this many bytes. Other syncs on the same disk wait while these are written.
const UNSYNCED_BYTES_MAX: u64 = 1024 * 1024;

/// Bytes of a checksum.
const CHECKSUM_BYTES: u64 = 16;

/// An open staging file.
#[derive(Debug)]
pub(super) struct Staging {
    files: Arc<dyn Files>,
    scratch: PathBuf,
    page_size: u32,
    pages: Arc<dyn File>,
    /// Never shorter than the checksums of all pages in `pages`.
    checksums: Arc<dyn File>,
    /// Held while pages and their checksums are accessed together. A delayed call may concern the
    /// same page as a current one, and must not pair one content with the checksum of another.
    pair_lock: Mutex<()>,
    unsynced: AtomicU64,
}

impl Staging {
    /// Creates an empty file, replacing any existing one.
    pub(super) fn create(
        files: &Arc<dyn Files>,
        scratch: &Path,
        page_size: u32,
    ) -> io::Result<Self> {
        remove(&**files, scratch)?;
        let pages = files.create(&scratch.join(NAME))?;
        let checksums = files.create(&scratch.join(CHECKSUMS_NAME))?;
        Ok(Self {
            files: Arc::clone(files),
            scratch: scratch.to_owned(),
            page_size,
            pages,
            checksums,
            pair_lock: Mutex::default(),
            unsynced: AtomicU64::new(0),
        })
    }

    pub(super) fn page_size(&self) -> u32 {
        self.page_size
    }

    pub(super) fn path(&self) -> PathBuf {
        self.scratch.join(NAME)
    }

    /// Pages in the file, some of which may never have been written.
    pub(super) fn page_count(&self) -> io::Result<u32> {
        let pages = self.pages.length()? / u64::from(self.page_size);
        Ok(u32::try_from(pages).unwrap_or(u32::MAX))
    }

    /// Discards the checksums, so that a new transfer reads the pages that the file already has.
    pub(super) fn forget_checksums(&self) -> io::Result<()> {
        self.checksums.set_length(0)?;
        self.checksums.set_length(u64::from(self.page_count()?) * CHECKSUM_BYTES)
    }

    /// The checksums of `count` pages from `first` on, as far as the file goes.
    pub(super) fn checksums_of(&self, first: u32, count: u32) -> io::Result<Vec<u128>> {
        let end = (self.page_count()?.saturating_add(1)).min(first.saturating_add(count));
        let numbers: Vec<u32> = (first..end).collect();
        let mut sums = Vec::new();
        for run in numbers.chunks(self.chunk_pages()) {
            sums.extend(self.checksums_of_run(run)?);
        }
        Ok(sums)
    }

    /// The number of pages that are read or copied at a time.
    pub(super) fn chunk_pages(&self) -> usize {
        (CHUNK_BYTES / index(self.page_size)).max(1)
    }

    /// The checksums of consecutive pages. Reads the pages unless all their checksums are recorded.
    fn checksums_of_run(&self, run: &[u32]) -> io::Result<Vec<u128>> {
        let _pair = lock(&self.pair_lock);
        let mut words = vec![[0_u8; 16]; run.len()];
        read_exact(&*self.checksums, words.as_flattened_mut(), checksum_offset(run[0]))?;
        let recorded: Vec<u128> = words.into_iter().map(u128::from_le_bytes).collect();
        if !recorded.contains(&0) {
            return Ok(recorded);
        }
        let size = index(self.page_size);
        let mut data = vec![0; run.len() * size];
        read_exact(&*self.pages, &mut data, self.offset(run[0]))?;
        let numbered = run.iter().zip(data.chunks_exact(size));
        let sums: Vec<u128> =
            numbered.map(|(number, page)| checksum_of_page(*number, page)).collect();
        self.record_checksums(run[0], &sums)?;
        Ok(sums)
    }

    /// Writes pages, whose numbers ascend, and their checksums, with as few writes as possible.
    pub(super) fn write(&self, numbers: &[u32], data: &[u8], sums: &[u128]) -> io::Result<()> {
        let size = index(self.page_size);
        let mut at = 0;
        for run in runs(numbers) {
            let end = at + run.len();
            let _pair = lock(&self.pair_lock);
            self.pages.write_at(&data[at * size..end * size], self.offset(run[0]))?;
            self.record_checksums(run[0], &sums[at..end])?;
            at = end;
        }
        let written = self.unsynced.fetch_add(data.len() as u64, Ordering::Relaxed);
        if written + data.len() as u64 >= UNSYNCED_BYTES_MAX {
            self.unsynced.store(0, Ordering::Relaxed);
            self.pages.sync_data()?;
        }
        Ok(())
    }

    /// Begins a held round: truncates the file to this many pages. The file is not extended, because
    /// a resumed transfer would treat the unwritten pages as present.
    pub(super) fn hold(&self, page_count: u32) -> io::Result<()> {
        let retained_pages = page_count.min(self.page_count()?);
        self.pages.set_length(u64::from(retained_pages) * u64::from(self.page_size))?;
        self.checksums.set_length(u64::from(page_count) * CHECKSUM_BYTES)
    }

    /// Records the checksums of consecutive pages.
    fn record_checksums(&self, first: u32, sums: &[u128]) -> io::Result<()> {
        let bytes: Vec<u8> = sums.iter().flat_map(|sum| sum.to_le_bytes()).collect();
        self.checksums.write_at(&bytes, checksum_offset(first))
    }

    /// The sum of the checksums of all pages of the held round; `None` if a page is missing.
    pub(super) fn sum(&self) -> io::Result<Option<u128>> {
        let length = self.checksums.length()?;
        if length != u64::from(self.page_count()?) * CHECKSUM_BYTES {
            return Ok(None);
        }
        let mut buffer = vec![0; CHUNK_BYTES];
        let (mut offset, mut sum) = (0, 0_u128);
        while offset < length {
            let chunk_bytes =
                usize::try_from(length - offset).unwrap_or(CHUNK_BYTES).min(CHUNK_BYTES);
            let chunk = &mut buffer[..chunk_bytes];
            read_exact(&*self.checksums, chunk, offset)?;
            offset += chunk_bytes as u64;
            for word in chunk.as_chunks::<16>().0 {
                match u128::from_le_bytes(*word) {
                    0 => return Ok(None),
                    checksum => sum = sum.wrapping_add(checksum),
                }
            }
        }
        Ok(Some(sum))
    }

    /// Makes the file and its name durable.
    pub(super) fn sync(&self) -> io::Result<()> {
        self.pages.sync_data()?;
        self.files.sync_directory(&self.scratch)
    }

    fn offset(&self, number: u32) -> u64 {
        u64::from(number - 1) * u64::from(self.page_size)
    }
}

/// Removes the staging file and its checksums.
pub(super) fn remove(files: &dyn Files, scratch: &Path) -> io::Result<()> {
    for name in [NAME, CHECKSUMS_NAME] {
        let path = scratch.join(name);
        if files.exists(&path)? {
            files.remove_gradually(&path)?;
        }
    }
    Ok(())
}

fn checksum_offset(number: u32) -> u64 {
    u64::from(number - 1) * CHECKSUM_BYTES
}

/// Splits ascending page numbers into consecutive runs.
fn runs(numbers: &[u32]) -> impl Iterator<Item = &[u32]> {
    numbers.chunk_by(|before, after| before + 1 == *after)
}

fn read_exact(file: &dyn File, buffer: &mut [u8], offset: u64) -> io::Result<()> {
    let mut filled = 0;
    while filled < buffer.len() {
        match file.read_at(&mut buffer[filled..], offset + filled as u64) {
            Ok(0) => return Err(io::ErrorKind::UnexpectedEof.into()),
            Ok(count) => filled += count,
            Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
            Err(error) => return Err(error),
        }
    }
    Ok(())
}

fn index(number: u32) -> usize {
    usize::try_from(number).expect("32 bits fit")
}

#[cfg(test)]
mod tests {
    use rq_storage::RealFiles;

    use super::*;

    #[test]
    fn only_the_pages_of_an_earlier_transfer_are_read_again() {
        let directory = tempfile::tempdir().unwrap();
        let files: Arc<dyn Files> = Arc::new(RealFiles);
        let staging = Staging::create(&files, directory.path(), 512).unwrap();
        let (stored, changed) = ([1_u8; 512], [2_u8; 512]);
        let sums_with = |page: &[u8]| [checksum_of_page(1, page), checksum_of_page(2, page)];
        staging.write(&[1, 2], &stored.repeat(2), &sums_with(&stored)).unwrap();
        std::fs::write(staging.path(), changed.repeat(2)).unwrap();

        staging.hold(2).unwrap();
        assert_eq!(staging.checksums_of(1, 9).unwrap(), sums_with(&stored));

        staging.forget_checksums().unwrap();
        assert_eq!(staging.sum().unwrap(), None);
        let [first, second] = sums_with(&changed);
        assert_eq!(staging.checksums_of(1, 9).unwrap(), [first, second]);
        assert_eq!(staging.sum().unwrap(), Some(first.wrapping_add(second)));
    }
}
