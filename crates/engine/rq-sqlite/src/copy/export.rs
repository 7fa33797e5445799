//! Copies the database to a plain SQLite file without any of rq's internal data.
//!
//! The copy is made within one read transaction, at the speed of the disk. A slow recipient is served from a file, so
//! that the WAL is not pinned for long. If the disk has no space for that file, an [`Export`] serves it directly.

use std::{
    io::{self, Write},
    path::Path,
    sync::Mutex,
};

use rq_sql::sqlite_messages::needs_extension;
use rq_sync::lock;
use rusqlite::OpenFlags;
use thiserror::Error;

use crate::{
    connection,
    error::LocalError,
    file::header,
    file::state::StoredState,
    read::page_reader::PageReadError,
    read::page_reader::{PageReader, PageReaderHandle, PageSnapshot},
    read::readers::Readers,
    vfs::remote::PageSource,
    vfs::write_back::with_paced_writes,
};

/// How many pages are read at once.
const PAGES_AT_ONCE: u32 = 64;

/// The header bytes that name the journal: both 2 for a WAL, both 1 for a rollback journal.
const FORMAT_VERSIONS: std::ops::Range<usize> = 18..20;
/// The header bytes that hold the schema cookie.
const SCHEMA_CHANGES: std::ops::Range<usize> = 40..44;

/// The journal that programs will use when they open the copy.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Journal {
    /// A write-ahead log.
    Wal,
    /// A rollback journal, SQLite's default.
    Rollback,
}

/// Why a copy could not be made.
#[derive(Debug, Error)]
pub enum ExportError {
    /// The database could not be read.
    #[error(transparent)]
    Read(#[from] PageReadError),
    /// The copy could not be written.
    #[error("writing a copy of the database: {0}")]
    Write(#[from] io::Error),
}

/// The database as of one read transaction. The WAL cannot be reset until this is dropped or cancelled.
#[derive(Debug)]
pub struct Export {
    /// Never locked while output is written, so a slow recipient cannot delay the cancellation.
    reader: Mutex<PageReader>,
    snapshot: PageSnapshot,
    journal: Journal,
}

impl Export {
    /// What the database had applied when the transaction began.
    pub fn state(&self) -> &StoredState {
        &self.snapshot.state
    }

    /// Writes the database file into `out`.
    ///
    /// # Errors
    /// See [`ExportError`]; what was written so far is not a database.
    pub fn write_to(&self, out: &mut dyn Write) -> Result<(), ExportError> {
        let mut pages = Vec::new();
        for first in (1..=self.snapshot.page_count).step_by(PAGES_AT_ONCE as usize) {
            pages.clear();
            self.read(first, PAGES_AT_ONCE, &mut pages)?;
            out.write_all(&pages)?;
        }
        Ok(())
    }

    /// A handle that cancels the export.
    pub fn handle(&self) -> PageReaderHandle {
        lock(&self.reader).handle()
    }

    /// Reads up to `count` pages, from `first` on, into the empty buffer `pages`.
    pub(super) fn read(
        &self,
        first: u32,
        count: u32,
        pages: &mut Vec<u8>,
    ) -> Result<(), PageReadError> {
        let last = first.saturating_add(count - 1).min(self.snapshot.page_count);
        lock(&self.reader).read(first..=last, |_, page| pages.extend_from_slice(page))?;
        if first == 1 {
            clear_internal_data(pages, self.journal);
        }
        Ok(())
    }
}

impl PageSource for Export {
    fn shape(&self) -> (u32, u32) {
        (self.snapshot.page_size, self.snapshot.page_count)
    }

    fn page(&self, number: u32) -> io::Result<Vec<u8>> {
        let mut page = Vec::new();
        self.read(number, 1, &mut page).map_err(io::Error::other)?;
        Ok(page)
    }
}

impl Readers {
    /// Writes the database to `out`, page by page in order, and returns its applied state.
    ///
    /// # Errors
    /// See [`ExportError`]; what was written so far is not a database.
    pub fn export(
        &self,
        journal: Journal,
        out: &mut dyn Write,
    ) -> Result<StoredState, ExportError> {
        let export = self.begin_export(journal)?;
        export.write_to(out)?;
        Ok(export.snapshot.state)
    }

    /// Begins a read transaction from which the database can be exported, any number of times.
    ///
    /// # Errors
    /// The database could not be read.
    pub fn begin_export(&self, journal: Journal) -> Result<Export, PageReadError> {
        let mut reader = self.page_reader()?;
        let snapshot = reader.begin()?;
        Ok(Export { reader: Mutex::new(reader), snapshot, journal })
    }

    /// Whether the database has content and still uses the oldest apply rules.
    ///
    /// # Errors
    /// The database could not be read.
    pub fn has_old_rules(&self) -> Result<bool, PageReadError> {
        let rules = self.page_reader()?.begin()?.state.rules;
        Ok(rules == crate::OLDEST_RULES && !self.is_untouched()?)
    }

    /// Whether nothing was ever created in the database. This relies on the schema cookie, which is never reset.
    ///
    /// # Errors
    /// The database could not be read.
    pub fn is_untouched(&self) -> Result<bool, PageReadError> {
        let mut reader = self.page_reader()?;
        let page_count = reader.begin()?.page_count;
        let mut is_untouched = true;
        reader.read(1..page_count.min(1) + 1, |_, page| {
            is_untouched = page.get(SCHEMA_CHANGES).is_none_or(|count| count == [0; 4]);
        })?;
        Ok(is_untouched)
    }

    /// Whether the database has no tables and no views. Unlike [`Self::is_untouched`], this outlasts a VACUUM.
    ///
    /// # Errors
    /// The database could not be read.
    pub fn is_empty(&self) -> Result<bool, PageReadError> {
        self.page_reader()?.is_empty()
    }

    /// Copies the database file `from` to the new file `to`, without free pages. No other connection may use `from`.
    /// If the indexes need an application's own collations or functions, the copy keeps its free pages.
    ///
    /// # Errors
    /// The disk is full, or `from` is not a valid database.
    pub fn vacuum_copy(&self, from: &Path, to: &Path) -> Result<(), LocalError> {
        let (_, vfs) = self.file();
        let vacuum = || {
            let connection = connection::open(from, OpenFlags::SQLITE_OPEN_READ_WRITE, vfs)?;
            // Indexes may need their collations and functions.
            crate::extension::load_all(&connection)?;
            connection.execute("VACUUM INTO ?1", [to.to_string_lossy()])?;
            Ok(())
        };
        match with_paced_writes(vacuum).and_then(|vacuumed| vacuumed) {
            Err(error) if needs_extension(&error.message) && std::fs::copy(from, to).is_ok() => {
                tracing::warn!(component = "db", "the backup is not vacuumed: {}", error.message);
                Ok(())
            }
            result => result.map_err(|error| error.into_local("vacuuming a copy")),
        }
    }
}

/// Removes rq's internal data from page 1.
fn clear_internal_data(page: &mut [u8], journal: Journal) {
    let version = match journal {
        Journal::Wal => 2,
        Journal::Rollback => 1,
    };
    if let Some(versions) = page.get_mut(FORMAT_VERSIONS) {
        versions.fill(version);
    }
    if let Some(ours) = page.get_mut(header::RESERVED) {
        ours.fill(0);
    }
}
