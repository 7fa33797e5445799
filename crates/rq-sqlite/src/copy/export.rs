//! Copies the database into a clean SQLite file without any data of rq's own.
//!
//! The copy is made within one read transaction, at the speed of the disk. A slow recipient is served from a file, so
//! that the WAL isn't held back for long.

use std::{
    io::{self, Write},
    path::Path,
};

use rusqlite::OpenFlags;
use thiserror::Error;

use crate::{
    connection, error::LocalError, file::header, file::state::StoredState,
    read::page_reader::PageReadError, read::readers::Readers, vfs::write_back::steadily,
};

/// How many pages are read at once.
const PAGES_AT_ONCE: u32 = 64;

/// The header bytes that name the journal: both 2 for a WAL, both 1 for a rollback journal.
const FORMAT_VERSIONS: std::ops::Range<usize> = 18..20;
/// The header bytes that count changes of the schema.
const SCHEMA_CHANGES: std::ops::Range<usize> = 40..44;

/// The journal that programs will use when they open the copy.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Journal {
    /// A write-ahead log.
    Wal,
    /// A rollback journal, SQLite's default.
    Rollback,
}

/// Why there is no copy.
#[derive(Debug, Error)]
pub enum ExportError {
    /// The database could not be read.
    #[error(transparent)]
    Read(#[from] PageReadError),
    /// The copy could not be written.
    #[error("writing a copy of the database: {0}")]
    Write(#[from] io::Error),
}

impl Readers {
    /// Writes the database into `out`, page by page in order, and returns what it has applied.
    ///
    /// # Errors
    /// See [`ExportError`]; what was written so far is not a database.
    pub fn export(
        &self,
        journal: Journal,
        out: &mut dyn Write,
    ) -> Result<StoredState, ExportError> {
        let mut reader = self.page_reader()?;
        let snapshot = reader.begin()?;
        let mut pages = Vec::new();
        let mut next = 1;
        while next <= snapshot.page_count {
            let end = next.saturating_add(PAGES_AT_ONCE).min(snapshot.page_count.saturating_add(1));
            pages.clear();
            reader.read(next..end, |_, page| pages.extend_from_slice(page))?;
            if next == 1 {
                cleanse(&mut pages, journal);
            }
            out.write_all(&pages)?;
            next = end;
        }
        Ok(snapshot.state)
    }

    /// Whether the database has content, and goes by the oldest rules.
    ///
    /// # Errors
    /// The database could not be read.
    pub fn has_old_rules(&self) -> Result<bool, PageReadError> {
        let rules = self.page_reader()?.begin()?.state.rules;
        Ok(rules == crate::OLDEST_RULES && !self.is_untouched()?)
    }

    /// Whether nothing was ever created in the database: SQLite's count of schema changes never starts over.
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

    /// Writes the content of the database file `from` into the new file `to`, without unused pages. Nobody else may use
    /// `from`.
    ///
    /// # Errors
    /// There is no room, or `from` is no sound database.
    pub fn vacuum_copy(&self, from: &Path, to: &Path) -> Result<(), LocalError> {
        let (_, vfs) = self.file();
        let vacuum = || {
            let connection = connection::open(from, OpenFlags::SQLITE_OPEN_READ_WRITE, vfs)?;
            // Indexes may need their collations and functions.
            crate::extension::load_all(&connection)?;
            connection.execute("VACUUM INTO ?1", [to.to_string_lossy()])?;
            Ok(())
        };
        steadily(vacuum)
            .and_then(|vacuumed| vacuumed)
            .map_err(|error: crate::error::SqliteError| error.into_local("vacuuming a copy"))
    }
}

/// Turns the first page into that of an ordinary file.
fn cleanse(page: &mut [u8], journal: Journal) {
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
