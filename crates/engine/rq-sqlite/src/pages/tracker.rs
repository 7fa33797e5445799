//! Keeps the checksums of a database's pages up to date, at a cost proportional to the pages written.
//!
//! A [`TrackedSnapshot`], which is a consistent snapshot, is taken in three steps. Only the second delays the writer:
//!
//! 1. [`Tracker::prepare`] opens a connection. If all checksums may be stale, it reads all pages in short transactions.
//! 2. [`Tracker::cut`], between two entries, begins a transaction and takes the set of written pages.
//! 3. [`Tracker::finish`] reads those pages.

use std::{
    mem,
    ops::Range,
    sync::{Arc, Mutex},
    thread,
    time::Instant,
};

use rq_sync::lock;

use crate::{
    apply::writer::Writer,
    entry::EntryId,
    error::SqliteError,
    file::layout,
    file::page_set::PageSet,
    file::sums::{ChangedPage, Sums},
    file::written::WrittenPages,
    read::page_reader::{PageReadError, PageReader, PageSnapshot},
    read::readers::Readers,
};

/// How many pages are read in each short transaction.
const PAGES_AT_ONCE: u32 = 1024;

/// Keeps the checksums of a database's pages current. Memory: 8 bytes for each page.
#[derive(Debug)]
pub struct Tracker {
    readers: Readers,
    /// The pages written since the last cut.
    written: Arc<Mutex<WrittenPages>>,
    /// The pages written before the last cut, and not read since.
    stale: WrittenPages,
    sums: Arc<Sums>,
    /// Whether all pages were reread since the last snapshot.
    was_scanned: bool,
    /// The writer's `data_version` at the last cut. It changes when another program writes.
    version: Option<i64>,
    /// The last page that [`Self::schedule_scrub`] chose.
    last_scrub_page: u32,
    /// The pages that the next snapshot rereads although they were not written.
    scrub: Range<u32>,
    /// Whether the database had the table of rules 1 at the last cut.
    had_state_table: bool,
    reader: Option<PageReader>,
    snapshot: Option<PageSnapshot>,
}

/// A snapshot of a database. The WAL cannot restart until it is dropped.
#[derive(Debug)]
pub struct TrackedSnapshot {
    /// The last entry in the snapshot.
    pub applied: EntryId,
    /// The checksums of the snapshot's pages.
    pub sums: Arc<Sums>,
    /// Reads the pages of the snapshot.
    pub reader: PageReader,
    /// Whether other nodes must have the same pages. Under rules 1 they need not, because a page holds the membership
    /// in the encoding of the version that applied it.
    pub is_comparable: bool,
    /// The pages in use that the scrub has found changed. [`Self::sums`] has their new content.
    pub changed_pages: Vec<ChangedPage>,
    written: WrittenPages,
}

/// Collects the numbers of the pages that commits write. Memory: one bit for each page.
#[derive(Debug)]
pub struct WriteRecorder(Arc<Mutex<WrittenPages>>);

impl WriteRecorder {
    /// Begins to collect the pages that are written to the database of a pool.
    pub fn new(readers: &Readers) -> Self {
        Self(readers.listeners().listen_from_now())
    }

    /// The pages that were written since the previous call; `None` if they are not all known.
    pub fn take(&self) -> Option<PageSet> {
        let written = mem::take(&mut *lock(&self.0));
        if written.all { None } else { Some(written.pages) }
    }
}

impl Tracker {
    /// Begins to track the database of a pool. Nothing is read yet.
    pub fn new(readers: &Readers) -> Self {
        Self {
            readers: readers.clone(),
            written: readers.listeners().listen(),
            stale: WrittenPages::default(),
            sums: Arc::default(),
            was_scanned: false,
            version: None,
            last_scrub_page: 0,
            scrub: 0..0,
            had_state_table: false,
            reader: None,
            snapshot: None,
        }
    }

    /// Returns an independent tracker that starts with the checksums of this one. The fork reads
    /// only the pages that were written since those checksums were computed.
    pub fn fork(&self) -> Self {
        // Listen first, so that a concurrent commit is in at least one of the two sets.
        let written = self.readers.listeners().listen_from_now();
        let mut stale = self.stale.clone();
        stale.add(&lock(&self.written));
        Self {
            readers: self.readers.clone(),
            written,
            stale,
            sums: Arc::clone(&self.sums),
            was_scanned: true,
            version: self.version,
            last_scrub_page: 0,
            scrub: 0..0,
            had_state_table: self.had_state_table,
            reader: None,
            snapshot: None,
        }
    }

    /// Reads the changed pages ahead of a cut. If `gently` is set, sleeps for as long as the reading takes.
    ///
    /// # Errors
    /// See [`PageReadError`]; the call may be retried.
    pub fn prepare(&mut self, gently: bool) -> Result<(), PageReadError> {
        (self.reader, self.snapshot) = (None, None);
        let mut reader = self.readers.page_reader()?;
        self.stale.add(&mem::take(&mut lock(&self.written)));
        if self.stale.all {
            let sums = Arc::make_mut(&mut self.sums);
            let PageSnapshot { page_size, page_count, .. } = reader.begin()?;
            sums.resize(page_size, page_count);
            // A page that is written meanwhile is read again after the cut.
            for first in (1..=page_count).step_by(PAGES_AT_ONCE as usize) {
                let began = Instant::now();
                reader.begin()?;
                let pages = first..first.saturating_add(PAGES_AT_ONCE);
                reader.read(pages, |number, data| sums.set(number, data))?;
                reader.end();
                if gently {
                    thread::sleep(began.elapsed());
                }
            }
            (self.stale, self.was_scanned) = (WrittenPages::default(), true);
        }
        self.reader = Some(reader);
        Ok(())
    }

    /// Schedules a few unwritten pages to be reread, different ones each time. This detects silent disk corruption.
    pub fn schedule_scrub(&mut self) {
        let first = if self.last_scrub_page < self.sums.page_count() {
            self.last_scrub_page + 1
        } else {
            1
        };
        self.last_scrub_page = first.saturating_add(PAGES_AT_ONCE - 1);
        self.scrub = first..self.last_scrub_page.saturating_add(1);
    }

    /// Whether a cut waits for [`Self::finish`].
    pub fn is_cut(&self) -> bool {
        self.snapshot.is_some()
    }

    /// Starts the snapshot at the entry that the writer has applied last.
    ///
    /// # Errors
    /// See [`PageReadError`]; [`Self::prepare`] must follow.
    pub fn cut(&mut self, writer: &Writer) -> Result<(), PageReadError> {
        self.begin()?;
        self.had_state_table = writer.has_state_table();
        let version =
            writer.connection().pragma_query_value(None, "data_version", |row| row.get(0));
        let version = version.map_err(|error| {
            self.snapshot = None;
            SqliteError::from(error).into_local("checking whether another program has written")
        })?;
        self.stale.all |= self.version.replace(version).is_some_and(|before| before != version);
        self.stale.add(&mem::take(&mut lock(&self.written)));
        Ok(())
    }

    /// Starts the snapshot of a database that another program writes, and returns the number of frames in its WAL.
    pub(super) fn cut_external(&mut self) -> Result<u32, PageReadError> {
        let listeners = self.readers.listeners().clone();
        let frames = self.begin()?.report_frames(&listeners)?;
        self.stale.add(&mem::take(&mut lock(&self.written)));
        Ok(frames)
    }

    fn begin(&mut self) -> Result<&mut PageReader, PageReadError> {
        self.snapshot = None;
        let reader = self.reader.as_mut().ok_or(PageReadError::Interrupted)?;
        self.snapshot = Some(reader.begin()?);
        Ok(reader)
    }

    /// Reads what was written before the cut.
    ///
    /// # Errors
    /// See [`PageReadError`]; [`Self::prepare`] must follow.
    pub fn finish(&mut self) -> Result<TrackedSnapshot, PageReadError> {
        let cut = self.reader.take().zip(self.snapshot.take());
        let (mut reader, snapshot) = cut.ok_or(PageReadError::Interrupted)?;
        let PageSnapshot { state, page_size, page_count } = snapshot;
        let sums = Arc::make_mut(&mut self.sums);
        let is_known = !self.stale.all && sums.page_size == page_size;
        let known_pages = if is_known { sums.page_count() } else { 0 };
        self.stale.pages.extend(known_pages + 1..=page_count);
        sums.resize(page_size, page_count);
        let pages = self.stale.pages.iter().filter(|page| *page <= page_count);
        reader.read(pages, |number, data| sums.set(number, data))?;
        let mut written = mem::take(&mut self.stale);
        written.all |= mem::take(&mut self.was_scanned);
        let applied = state.applied.unwrap_or_default();
        let is_comparable = !self.had_state_table;
        let mut tracked = TrackedSnapshot {
            applied,
            sums: Arc::clone(&self.sums),
            reader,
            is_comparable,
            changed_pages: Vec::new(),
            written,
        };
        let changed = tracked.find_changed_pages(mem::take(&mut self.scrub))?;
        for page in &changed {
            Arc::make_mut(&mut self.sums).pages[page.number as usize - 1] = page.after;
        }
        (tracked.sums, tracked.changed_pages) = (Arc::clone(&self.sums), changed);
        Ok(tracked)
    }
}

impl TrackedSnapshot {
    /// Whether a page may have been written since the previous snapshot.
    pub fn was_written(&self, page: u32) -> bool {
        self.written.all || self.written.pages.contains(page)
    }

    /// Rereads pages, and returns those in use that differ from their checksums. No commit has
    /// changed these, because the checksum of a written page was computed within this snapshot.
    ///
    /// # Errors
    /// See [`PageReadError`].
    pub fn find_changed_pages(
        &mut self,
        pages: impl IntoIterator<Item = u32>,
    ) -> Result<Vec<ChangedPage>, PageReadError> {
        let (sums, mut changed) = (&self.sums, Vec::new());
        self.reader.read(pages, |number, data| {
            let after = sums.of(number, data);
            if let Some(before) = sums.get(number)
                && before != after
                && changed.len() < ChangedPage::LISTED_MAX
            {
                changed.push(ChangedPage { number, before, after });
            }
        })?;
        if !changed.is_empty() {
            let free = self.free_pages()?;
            changed.retain(|page| !free.contains(page.number));
        }
        Ok(changed)
    }

    /// The pages that hold no data. Their content may differ between nodes.
    ///
    /// # Errors
    /// See [`PageReadError`].
    pub fn free_pages(&mut self) -> Result<PageSet, PageReadError> {
        layout::free_pages(self.sums.page_count(), |number| {
            let mut page = Vec::new();
            self.reader.read([number], |_, data| page = data.to_vec()).map(|()| page)
        })
    }

    /// The checksum of the pages in use. It is the same on all nodes that have applied the same entries.
    ///
    /// # Errors
    /// See [`PageReadError`].
    pub fn checksum(&mut self) -> Result<u64, PageReadError> {
        let free = self.free_pages()?;
        let free = free.iter().filter_map(|page| self.sums.get(page));
        Ok(free.fold(self.sums.total(), u64::wrapping_sub))
    }
}
