//! The mount's copy of the database, with the checksum of each page.

use std::{
    collections::BTreeMap,
    fs::{self, File},
    io,
    os::unix::fs::FileExt as _,
    path::Path,
    thread,
    time::Duration,
};

use rq_mount_protocol::{PageStreamHeader, Position};
use rq_sqlite::{LocalError, LocalKind, MountedDatabase, PageRecord, PageTransaction, Sums};
use rq_supervisor::{Error, ErrorKind};

use super::{
    link::Download,
    pages::{CachedPages, IndexHeader},
};
use crate::{cache::Cache, channel::CommitFrame};

/// A larger WAL file is truncated after a checkpoint.
const WAL_BYTES_KEPT: u64 = 16 << 20;

/// The copy before it is mounted. Its file is written in place, since a crash only leads to another comparison.
pub(super) struct UnmountedCopy {
    file: File,
    pub(super) sums: Sums,
}

impl UnmountedCopy {
    pub(super) fn open(cache: &Cache) -> io::Result<Self> {
        // Whatever cannot be recovered from the WAL is fetched again.
        if cache.open("-wal")?.metadata()?.len() > 0
            && let Ok(mut database) = MountedDatabase::open(&cache.database(""))
            && database.begin().is_ok()
        {
            drop(database.checkpoint(true));
        }
        drop(fs::remove_file(cache.database("-shm")));
        let pages = CachedPages::open(cache)?;
        pages.wal.set_len(0)?;
        Ok(Self { sums: pages.scan()?, file: pages.database })
    }

    /// Like [`Self::open`], but fails rather than discard a commit, because the copy may be the only one.
    pub(super) fn open_complete(cache: &Cache) -> Result<Self, Error> {
        if cache.open("-wal")?.metadata()?.len() > 0 {
            let mut database = connect(&cache.database(""))?;
            drop(database.begin().map_err(sqlite_error)?);
            database.checkpoint(true).map_err(sqlite_error)?;
        }
        Ok(Self::open(cache)?)
    }

    /// Whether the pages of a download would change any data.
    pub(super) fn differs(&self, mut download: Download) -> io::Result<bool> {
        let mut stream = download.read()?;
        let PageStreamHeader { page_size, page_count, .. } = stream.header;
        if (page_size, page_count) != (self.sums.page_size, self.sums.page_count()) {
            return Ok(true);
        }
        let mut own = vec![0; page_size as usize];
        while let Some((number, data)) = stream.next_page()? {
            self.file.read_exact_at(&mut own, u64::from(number - 1) * u64::from(page_size))?;
            // A restore rewrites the counters in the database's header, but not `user_version`.
            let start = if number == 1 { 100 } else { 0 };
            if own[start..] != data[start..] || own[60..64] != data[60..64] {
                return Ok(true);
            }
        }
        Ok(false)
    }

    pub(super) fn apply(&mut self, mut download: Download) -> io::Result<Position> {
        let mut stream = download.read()?;
        let PageStreamHeader { position, page_size, page_count } = stream.header;
        self.sums.resize(page_size, page_count);
        self.file.set_len(self.sums.bytes())?;
        while let Some((number, data)) = stream.next_page()? {
            self.file.write_all_at(data, u64::from(number - 1) * u64::from(page_size))?;
            self.sums.set(number, data);
        }
        Ok(position)
    }
}

/// The mounted copy.
pub(super) struct LocalCopy {
    pub(super) database: MountedDatabase,
    /// The WAL index, opened through the mount: only the kernel's cache has its current content.
    index: File,
    pages: CachedPages,
    pub(super) sums: Sums,
    /// The version of the WAL index that `sums` describes; `None` if a scan is needed.
    pub(super) version: Option<(u32, [u32; 2])>,
}

/// How a transaction changes the checksums.
pub(super) struct SumChanges {
    page_count: u32,
    sums: Vec<(u32, u64)>,
}

impl LocalCopy {
    /// Opens the database in the mount. Without `sums`, its pages are scanned.
    pub(super) fn open(path: &Path, cache: &Cache, sums: Option<Sums>) -> Result<Self, Error> {
        let database = connect(path)?;
        let index = File::open(format!("{}-shm", path.display()))?;
        let mut copy = Self {
            database,
            index,
            pages: CachedPages::open(cache)?,
            sums: Sums::default(),
            version: None,
        };
        // The connection opens the WAL with its first transaction.
        copy.recover()?;
        if let Some(sums) = sums {
            copy.sums = sums;
            copy.version = Some(copy.header()?.version);
        }
        copy.verify()?;
        Ok(copy)
    }

    /// Rebuilds the WAL index if a process has died while writing it.
    pub(super) fn recover(&mut self) -> Result<(), Error> {
        self.database.begin().map(drop).map_err(sqlite_error)
    }

    pub(super) fn header(&mut self) -> Result<IndexHeader, Error> {
        for _ in 0..1000 {
            if let Some(header) = IndexHeader::read(&self.index)? {
                return Ok(header);
            }
            self.recover()?;
            thread::sleep(Duration::from_millis(1));
        }
        Err(Error::new(
            ErrorKind::Local,
            "a stopped application keeps the WAL index from being recovered; kill it",
        ))
    }

    /// Makes the next [`Self::verify`] scan the pages.
    pub(super) fn distrust(&mut self) {
        self.version = None;
    }

    /// Scans the pages if the WAL has changed without this agent's knowledge. Returns false if the data has changed too.
    pub(super) fn verify(&mut self) -> Result<bool, Error> {
        let mut header = self.header()?;
        if Some(header.version) == self.version {
            return Ok(true);
        }
        loop {
            let sums = self.pages.follow(header).and_then(|()| self.pages.scan());
            let before = std::mem::replace(&mut header, self.header()?);
            // An application's checkpoint may have restarted the WAL meanwhile.
            if (before.version, before.salt) == (header.version, header.salt) {
                let old = std::mem::replace(&mut self.sums, sums?);
                self.version = Some(header.version);
                return Ok(old == self.sums);
            }
        }
    }

    /// Writes the pages that differ in one transaction, or nothing if none does. False while an application writes.
    ///
    /// `is_writing` holds until the agent has seen the end of the application's transaction. The lock may be free sooner,
    /// while the agent has yet to read the frames of an abandoned commit.
    pub(super) fn apply(
        &mut self,
        download: &mut Download,
        is_writing: bool,
    ) -> Result<bool, Error> {
        let mut stream = download.read()?;
        let PageStreamHeader { page_size, page_count, .. } = stream.header;
        if page_size != self.sums.page_size {
            return Err(Error::new(
                ErrorKind::Damaged,
                "the page size of the database has changed; mount again",
            ));
        }
        let new_sum = |number, data: &[u8]| {
            Some(self.sums.of(number, data)).filter(|sum| self.sums.get(number) != Some(*sum))
        };
        let mut page = stream.next_page()?;
        while page.is_some_and(|(number, data)| new_sum(number, data).is_none()) {
            page = stream.next_page()?;
        }
        if page.is_none() && page_count == self.sums.page_count() {
            return Ok(true);
        }
        if is_writing {
            return Ok(false);
        }
        let Some(mut transaction) =
            begin(&mut self.database, &self.index, &mut self.pages, self.version)?
        else {
            return Ok(false);
        };
        let mut sums = Vec::new();
        while let Some((number, data)) = page {
            if let Some(sum) = new_sum(number, data) {
                transaction.write(number, data).map_err(sqlite_error)?;
                sums.push((number, sum));
            }
            page = stream.next_page()?;
        }
        transaction.commit(page_count).map_err(sqlite_error)?;
        self.record(&SumChanges { page_count, sums })
    }

    /// Makes every connection drop its cached pages, by a transaction that changes no data. False while an application
    /// writes. The agent's own connection is replaced, because SQLite also keeps what it has read from the header.
    pub(super) fn reset_caches(&mut self, path: &Path) -> Result<bool, Error> {
        self.database = connect(path)?;
        let Some(transaction) =
            begin(&mut self.database, &self.index, &mut self.pages, self.version)?
        else {
            return Ok(false);
        };
        let page_count = self.sums.page_count();
        transaction.commit(page_count).map_err(sqlite_error)?;
        self.record(&SumChanges { page_count, sums: Vec::new() })
    }

    /// Updates the checksums after a transaction; false if the WAL index does not show exactly one more commit.
    pub(super) fn record(&mut self, changes: &SumChanges) -> Result<bool, Error> {
        let version = self.header()?.version;
        if self.version.map(|(commits, _)| commits.wrapping_add(1)) != Some(version.0) {
            return Ok(false);
        }
        self.version = Some(version);
        self.sums.resize(self.sums.page_size, changes.page_count);
        for (number, sum) in &changes.sums {
            self.sums.pages[*number as usize - 1] = *sum;
        }
        Ok(true)
    }

    /// The last frame of each page of an application's transaction.
    pub(super) fn frames_of(&mut self, commit: &CommitFrame) -> Result<BTreeMap<u32, u32>, Error> {
        let header = self.header()?;
        if Some(header.version) != self.version || commit.frame <= header.frames {
            return Err(Error::new(ErrorKind::Local, "the WAL has changed during the transaction"));
        }
        self.pages.follow(header)?;
        let mut frames = self.pages.uncommitted_before(commit.frame)?;
        frames.insert(commit.page, commit.frame);
        frames.retain(|page, _| (1..=commit.page_count).contains(page));
        Ok(frames)
    }

    /// The encoded size of this many pages.
    pub(super) fn record_bytes(&self, pages: usize) -> usize {
        pages * (PageRecord::HEADER_BYTES + self.sums.page_size as usize)
    }

    /// Encodes these frames for the cluster. The replaced pages are read again, so that the leader notices a damaged cache.
    pub(super) fn encode(
        &self,
        frames: &BTreeMap<u32, u32>,
        page_count: u32,
    ) -> io::Result<(Vec<u8>, SumChanges)> {
        let mut records = Vec::with_capacity(self.record_bytes(frames.len()));
        let mut sums = Vec::with_capacity(frames.len());
        let mut data = vec![0; self.sums.page_size as usize];
        for (&number, &frame) in frames {
            self.pages.read_page(number, &mut data)?;
            let before = self.sums.of(number, &data);
            self.pages.read_frame(frame, &mut data)?;
            PageRecord { number, before, data: &data }.append_to(&mut records);
            sums.push((number, self.sums.of(number, &data)));
        }
        Ok((records, SumChanges { page_count, sums }))
    }

    /// Checkpoints if the WAL has at least `frames` frames that the database file lacks. Returns how many it still lacks.
    pub(super) fn checkpoint(&mut self, frames: u32, may_truncate: bool) -> Result<u32, Error> {
        let backlog =
            |header: IndexHeader| header.frames.saturating_sub(header.checkpointed_frames);
        let header = self.header()?;
        // SQLite would take the read barrier for damage, and remove it.
        if backlog(header) < frames || header.has_barrier {
            return Ok(backlog(header));
        }
        self.database
            .checkpoint(may_truncate && self.pages.wal.metadata()?.len() > WAL_BYTES_KEPT)
            .map_err(sqlite_error)?;
        self.header().map(backlog)
    }

    /// Whether the schema is not empty.
    pub(super) fn has_tables(&mut self) -> Result<bool, Error> {
        let header = self.header()?;
        let first = self.pages.first_page(header)?;
        // The page type and the number of cells of an empty leaf.
        Ok((first[100], first[103], first[104]) != (13, 0, 0))
    }
}

fn connect(path: &Path) -> Result<MountedDatabase, Error> {
    MountedDatabase::open(path).map_err(|error| Error::new(ErrorKind::Local, error.to_string()))
}

/// Begins a transaction; `None` while an application writes, or if the WAL index is no longer at `version`.
///
/// Every commit includes the first page. SQLite has read that page from the kernel's cache, which may show a rejected
/// write, so it is replaced with the stored one.
fn begin<'a>(
    database: &'a mut MountedDatabase,
    index: &File,
    pages: &mut CachedPages,
    version: Option<(u32, [u32; 2])>,
) -> Result<Option<PageTransaction<'a>>, Error> {
    let Some(mut transaction) = database.begin().map_err(sqlite_error)? else { return Ok(None) };
    let Some(header) = IndexHeader::read(index)?.filter(|it| Some(it.version) == version) else {
        return Ok(None);
    };
    transaction.write(1, &pages.first_page(header)?).map_err(sqlite_error)?;
    Ok(Some(transaction))
}

#[expect(clippy::needless_pass_by_value, reason = "for `map_err`")]
fn sqlite_error(error: LocalError) -> Error {
    match error.kind {
        LocalKind::Corrupt => {
            Error::new(ErrorKind::Damaged, format!("{error}; mount again to repair the cache"))
        }
        _ => Error::new(ErrorKind::Local, error.to_string()),
    }
}
