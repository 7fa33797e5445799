//! Writes raw pages into a database file in WAL mode, as one transaction, while others read it.

use std::time::Duration;

use rusqlite::{OpenFlags, ffi};

use crate::{
    checkpoint::checkpoint,
    connection::{self, VfsConnection},
    error::{LocalError, SqliteError},
    file::checksum::big_endian,
    file::header::RESERVED,
    file::raw::{RawPages, SCHEMA_COOKIE},
    read::readers::Readers,
};

/// How long truncating the WAL waits for readers.
const READERS_TIMEOUT: Duration = Duration::from_millis(100);

/// Caller-defined data, stored in the reserved bytes of page 1.
pub type Label = [u8; RESERVED.end - RESERVED.start];

/// A transaction that writes raw pages. It is rolled back when dropped.
#[derive(Debug)]
pub struct PageWriter {
    connection: VfsConnection,
    /// Page 1. It is written last, with the label.
    first: Vec<u8>,
    cookie: u32,
}

impl PageWriter {
    /// Begins a transaction on the file of a pool that was made by [`Readers::of_file`].
    ///
    /// # Errors
    /// A local failure.
    pub fn begin(readers: &Readers) -> Result<Self, LocalError> {
        attempt(|| {
            let (path, vfs) = readers.file();
            let connection = connection::open(path, OpenFlags::SQLITE_OPEN_READ_WRITE, vfs)?;
            connection::use_wal(&connection)?;
            connection.execute_batch("BEGIN IMMEDIATE")?;
            let first = RawPages::of(&connection).read(1)?;
            Ok(Self { connection, cookie: big_endian(&first, SCHEMA_COOKIE), first })
        })
    }

    /// The page size in bytes.
    pub fn page_size(&self) -> usize {
        self.first.len()
    }

    /// The label of the last transaction. Call this before the first page is written.
    pub fn label(&self) -> Label {
        self.first[RESERVED].try_into().expect("it has this length")
    }

    /// Writes a page.
    ///
    /// # Errors
    /// A local failure.
    pub fn write(&mut self, number: u32, data: &[u8]) -> Result<(), LocalError> {
        if number == 1 {
            self.first = data.to_vec();
            return Ok(());
        }
        attempt(|| RawPages::of(&self.connection).write(number, data))
    }

    /// Truncates the database to `page_count` pages, and commits.
    ///
    /// # Errors
    /// A local failure.
    pub fn commit(mut self, page_count: u32, label: &Label) -> Result<(), LocalError> {
        // The file stays in WAL mode.
        self.first[18..20].fill(2);
        // Force readers to reload the schema: a different database may have the same cookie.
        let cookie = self.cookie.wrapping_add(1).to_be_bytes();
        self.first[SCHEMA_COOKIE..][..4].copy_from_slice(&cookie);
        self.first[RESERVED].copy_from_slice(label);
        attempt(|| {
            let pages = RawPages::of(&self.connection);
            pages.write(1, &self.first)?;
            pages.finish(page_count)?;
            self.connection.execute_batch("COMMIT")?;
            self.connection.busy_timeout(READERS_TIMEOUT)?;
            checkpoint(&self.connection, ffi::SQLITE_CHECKPOINT_TRUNCATE).map(drop)
        })
    }
}

fn attempt<T>(work: impl FnOnce() -> Result<T, SqliteError>) -> Result<T, LocalError> {
    work().map_err(|error| error.into_local("writing pages"))
}
