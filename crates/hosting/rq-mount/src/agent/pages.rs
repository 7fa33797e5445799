//! Reads the pages of the copy directly from the files in the cache, without FUSE and without SQLite.

use std::{collections::BTreeMap, fs::File, io, os::unix::fs::FileExt as _, thread};

use rq_sqlite::Sums;

use crate::cache::Cache;

/// The lengths of the WAL's header, and of a frame's header.
const WAL_HEADER_BYTES: u64 = 32;
const FRAME_HEADER_BYTES: u64 = 24;
/// How many pages a scan reads at a time, and how many threads it uses at most.
const SCAN_PAGES: usize = 64;
const SCAN_THREADS_MAX: usize = 4;

/// The header of the WAL index.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct IndexHeader {
    /// The count of commits, and the checksum of the last frame. A checkpoint changes neither.
    pub(super) version: (u32, [u32; 2]),
    /// The number of committed frames, and how many of them are in the database file.
    pub(super) frames: u32,
    pub(super) checkpointed_frames: u32,
    pub(super) page_count: u32,
    /// Changes when the WAL restarts.
    pub(super) salt: [u32; 2],
    pub(super) has_barrier: bool,
}

impl IndexHeader {
    /// Reads the header; `None` while it is being written, or needs recovery.
    pub(super) fn read(index: &File) -> io::Result<Option<Self>> {
        let mut bytes = [[0; 4]; 25];
        index.read_exact_at(bytes.as_flattened_mut(), 0)?;
        let mut words = bytes.map(u32::from_ne_bytes);
        let has_barrier = std::mem::take(&mut words[13]) != 0;
        let is_valid = words[0] != 0 && words[..12] == words[12..24];
        Ok(is_valid.then_some(Self {
            version: (words[2], [words[6], words[7]]),
            frames: words[4],
            checkpointed_frames: words[24],
            page_count: words[5],
            salt: [words[8], words[9]],
            has_barrier,
        }))
    }
}

/// The database file and the WAL in the cache.
pub(super) struct CachedPages {
    pub(super) database: File,
    pub(super) wal: File,
    page_size: u32,
    /// The header up to which `frame_of` is complete.
    header: IndexHeader,
    /// The last committed frame of each page, by page number; 0 if the WAL has none.
    frame_of: Vec<u32>,
}

impl CachedPages {
    pub(super) fn open(cache: &Cache) -> io::Result<Self> {
        let database = cache.open("")?;
        let mut field = [0; 2];
        database.read_at(&mut field, 16)?;
        let page_size = u32::from(field[0]) << 8 | u32::from(field[1]) << 16;
        // With a wrong guess for a new or damaged file, all pages are fetched.
        let is_valid = page_size.is_power_of_two() && (512..=65_536).contains(&page_size);
        let page_size = if is_valid { page_size } else { 4096 };
        Ok(Self {
            database,
            wal: cache.open("-wal")?,
            page_size,
            header: IndexHeader::default(),
            frame_of: Vec::new(),
        })
    }

    /// Takes note of the frames that were committed since the last call.
    pub(super) fn follow(&mut self, header: IndexHeader) -> io::Result<()> {
        if header.salt != self.header.salt || header.frames < self.header.frames {
            self.frame_of.clear();
            self.header = IndexHeader::default();
        }
        self.frame_of.resize(header.page_count as usize + 1, 0);
        for frame in self.header.frames + 1..=header.frames {
            let page = self.page_in(frame)?;
            if let Some(slot) = self.frame_of.get_mut(page as usize) {
                *slot = frame;
            }
        }
        self.header = header;
        Ok(())
    }

    /// The last frame of each page among the uncommitted frames before `end`.
    pub(super) fn uncommitted_before(&self, end: u32) -> io::Result<BTreeMap<u32, u32>> {
        let mut frames = BTreeMap::new();
        for frame in self.header.frames + 1..end {
            frames.insert(self.page_in(frame)?, frame);
        }
        Ok(frames)
    }

    /// The first page as of this header.
    pub(super) fn first_page(&mut self, header: IndexHeader) -> io::Result<Vec<u8>> {
        let mut data = vec![0; self.page_size as usize];
        self.follow(header)?;
        self.read_page(1, &mut data)?;
        Ok(data)
    }

    /// Reads the committed content of a page.
    pub(super) fn read_page(&self, number: u32, data: &mut [u8]) -> io::Result<()> {
        match self.frame_of.get(number as usize) {
            Some(frame @ 1..) => self.read_frame(*frame, data),
            _ => self.read_file(number, data),
        }
    }

    pub(super) fn read_frame(&self, frame: u32, data: &mut [u8]) -> io::Result<()> {
        self.wal.read_exact_at(data, self.frame_offset(frame) + FRAME_HEADER_BYTES)
    }

    /// Computes the checksums of all committed pages.
    pub(super) fn scan(&self) -> io::Result<Sums> {
        let in_file = self.database.metadata()?.len() / u64::from(self.page_size);
        let count = if self.header.frames > 0 { self.header.page_count.into() } else { in_file };
        let mut pages = vec![0; usize::try_from(count).map_err(io::Error::other)?];
        let threads = thread::available_parallelism().map_or(1, usize::from).min(SCAN_THREADS_MAX);
        let share = pages.len().div_ceil(threads).max(SCAN_PAGES);
        thread::scope(|scope| {
            let parts = pages.chunks_mut(share).zip((1..=u32::MAX).step_by(share));
            let scans: Vec<_> = parts
                .map(|(sums, first)| scope.spawn(move || self.scan_part(first, sums)))
                .collect();
            scans.into_iter().try_for_each(|scan| scan.join().expect("a scan does not panic"))
        })?;
        Ok(Sums { page_size: self.page_size, pages })
    }

    fn scan_part(&self, first: u32, sums: &mut [u64]) -> io::Result<()> {
        let definition = Sums { page_size: self.page_size, pages: Vec::new() };
        let mut buffer = vec![0; SCAN_PAGES * self.page_size as usize];
        for (sums, first) in sums.chunks_mut(SCAN_PAGES).zip((first..=u32::MAX).step_by(SCAN_PAGES))
        {
            self.read_file(first, &mut buffer)?;
            let pages = buffer.chunks_mut(self.page_size as usize).zip(first..);
            for (sum, (data, number)) in sums.iter_mut().zip(pages) {
                if let Some(frame @ 1..) = self.frame_of.get(number as usize) {
                    self.read_frame(*frame, data)?;
                }
                *sum = definition.of(number, data);
            }
        }
        Ok(())
    }

    /// Reads from the database file, from page `first` on. Beyond its end there are zeros, as for SQLite.
    fn read_file(&self, first: u32, data: &mut [u8]) -> io::Result<()> {
        let length =
            self.database.read_at(data, u64::from(first - 1) * u64::from(self.page_size))?;
        data[length..].fill(0);
        Ok(())
    }

    fn page_in(&self, frame: u32) -> io::Result<u32> {
        let mut number = [0; 4];
        self.wal
            .read_exact_at(&mut number, self.frame_offset(frame))
            .map(|()| u32::from_be_bytes(number))
    }

    fn frame_offset(&self, frame: u32) -> u64 {
        WAL_HEADER_BYTES + u64::from(frame - 1) * (FRAME_HEADER_BYTES + u64::from(self.page_size))
    }
}
