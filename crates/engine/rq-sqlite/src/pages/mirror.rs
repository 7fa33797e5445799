//! Writes raw pages into a database file in WAL mode, as one transaction, while others read it.

use std::{fs, io, ops::Range, path::Path, time::Duration};

use rusqlite::{OpenFlags, ffi};

use crate::{
    checkpoint::checkpoint,
    connection::{self, VfsConnection},
    error::{LocalError, SqliteError, local_error},
    file::checksum::big_endian,
    file::header::RESERVED,
    file::raw::{RawPages, SCHEMA_COOKIE},
    file::{sibling_path, sync_directory},
    read::readers::Readers,
};

/// How long truncating the WAL waits for readers.
const READERS_TIMEOUT: Duration = Duration::from_millis(100);

/// How long the replacement of the file waits for a canceled read to end.
const READ_CANCEL_TIMEOUT: Duration = Duration::from_secs(5);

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

    /// Commits a database without tables, with an empty label.
    fn commit_empty(mut self) -> Result<(), LocalError> {
        const RESERVED_BYTES_PER_PAGE: usize = 20;
        const FREELIST: Range<usize> = 32..40;
        const SCHEMA_PAGE: usize = 100;
        const TABLE_LEAF: u8 = 13;
        const CONTENT_START: Range<usize> = SCHEMA_PAGE + 5..SCHEMA_PAGE + 7;

        // SQLite stores the offset 65536 as 0.
        let usable_bytes = self.page_size() - usize::from(self.first[RESERVED_BYTES_PER_PAGE]);
        let content_start = u16::try_from(usable_bytes).unwrap_or(0);

        self.first[FREELIST].fill(0);
        self.first[SCHEMA_PAGE..].fill(0);
        self.first[SCHEMA_PAGE] = TABLE_LEAF;
        self.first[CONTENT_START].copy_from_slice(&content_start.to_be_bytes());
        self.commit(1, &Label::default())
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

/// An idle connection that keeps the WAL and its index usable for readers in other processes.
///
/// The first connection to a file rebuilds the index, and a reader without write permission fails
/// meanwhile. The last connection of another program may delete both files.
#[derive(Debug)]
pub struct WalKeeper {
    _connection: VfsConnection,
}

impl WalKeeper {
    /// Opens the file of a pool that was made by [`Readers::of_file`].
    ///
    /// # Errors
    /// A local failure.
    pub fn open(readers: &Readers) -> Result<Self, LocalError> {
        let PageWriter { connection, .. } = PageWriter::begin(readers)?;
        attempt(|| Ok(connection.execute_batch("ROLLBACK; PRAGMA shrink_memory")?))?;
        Ok(Self { _connection: connection })
    }

    /// Renames `replacement` over the pool's file, whose permissions it gets. Connections of other
    /// processes keep the old file, so that file is emptied first: their queries then fail instead
    /// of returning stale rows.
    ///
    /// # Errors
    /// A local failure. The old file may then be empty or missing.
    pub fn replace_file(
        &mut self,
        readers: &Readers,
        replacement: &Path,
    ) -> Result<(), LocalError> {
        let (path, _) = readers.file();
        let failed = |error| local_error(&format!("replacing {}", path.display()), &error);
        let permissions = path.metadata().map_err(failed)?.permissions();
        fs::set_permissions(replacement, permissions).map_err(failed)?;

        let Some(_drained) = readers.drain(READERS_TIMEOUT, READ_CANCEL_TIMEOUT) else {
            return Err(failed(io::Error::other("a running read does not stop")));
        };
        PageWriter::begin(readers)?.commit_empty()?;

        // Neither a reader nor a restart after a crash may find a database with another's WAL.
        for suffix in ["", "-wal", "-shm"] {
            fs::remove_file(sibling_path(path, suffix)).map_err(failed)?;
            sync_directory(path).map_err(failed)?;
        }
        fs::rename(replacement, path).map_err(failed)?;
        sync_directory(path).map_err(failed)?;

        *self = Self::open(readers)?;
        Ok(())
    }
}

fn attempt<T>(work: impl FnOnce() -> Result<T, SqliteError>) -> Result<T, LocalError> {
    work().map_err(|error| error.into_local("writing pages"))
}
