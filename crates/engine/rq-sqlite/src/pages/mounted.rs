//! The connection with which a mount's agent writes the cluster's pages into its copy. It never runs SQL.

use std::{path::Path, time::Duration};

use rusqlite::{Connection, OpenFlags, config::DbConfig, ffi};

use crate::{
    checkpoint::checkpoint,
    error::{LocalError, OpenError, SqliteError},
    file::raw::RawPages,
    library::prepare_library,
};

/// A database in WAL mode that applications use at the same time. No method waits for their locks.
#[derive(Debug)]
pub struct MountedDatabase(Connection);

/// A transaction that writes raw pages. It is rolled back when dropped.
#[derive(Debug)]
pub struct PageTransaction<'a>(RawPages<'a>);

impl MountedDatabase {
    /// Opens an existing database.
    ///
    /// # Errors
    /// The file cannot be opened.
    pub fn open(path: &Path) -> Result<Self, OpenError> {
        prepare_library()?;
        let open = || {
            let flags = OpenFlags::SQLITE_OPEN_READ_WRITE | OpenFlags::SQLITE_OPEN_NO_MUTEX;
            let connection = Connection::open_with_flags(path, flags)?;
            connection.busy_timeout(Duration::ZERO)?;
            connection.set_db_config(DbConfig::SQLITE_DBCONFIG_NO_CKPT_ON_CLOSE, true)?;
            Ok(Self(connection))
        };
        open().map_err(|error: SqliteError| error.into_open_error(path, "opening the database"))
    }

    /// Begins a transaction, after recovering the WAL index if necessary; `None` while another connection writes.
    ///
    /// # Errors
    /// A local failure.
    pub fn begin(&mut self) -> Result<Option<PageTransaction<'_>>, LocalError> {
        let pages = RawPages::of(&self.0);
        match pages.begin() {
            Ok(()) => Ok(Some(PageTransaction(pages))),
            Err(error) if error.primary() == ffi::SQLITE_BUSY => Ok(None),
            Err(error) => Err(local(error)),
        }
    }

    /// Copies as much of the WAL into the database file as readers allow, and then truncates the WAL if requested.
    ///
    /// # Errors
    /// A local failure.
    pub fn checkpoint(&mut self, truncate: bool) -> Result<(), LocalError> {
        let mode =
            if truncate { ffi::SQLITE_CHECKPOINT_TRUNCATE } else { ffi::SQLITE_CHECKPOINT_PASSIVE };
        checkpoint(&self.0, mode).map(drop).map_err(|error| error.into_local("checkpointing"))
    }

    /// Makes every new read transaction request a lock from the file system, even if its process already holds one.
    pub fn set_read_barrier(&mut self) {
        RawPages::of(&self.0).set_read_barrier();
    }
}

impl PageTransaction<'_> {
    /// Overwrites a page, or adds one.
    ///
    /// # Errors
    /// A local failure, or `data` is not a page.
    pub fn write(&mut self, number: u32, data: &[u8]) -> Result<(), LocalError> {
        self.0.write(number, data).map_err(local)
    }

    /// Sets the number of pages, and commits.
    ///
    /// # Errors
    /// A local failure.
    pub fn commit(self, page_count: u32) -> Result<(), LocalError> {
        self.0.finish(page_count).and_then(|()| self.0.end(true)).map_err(local)
    }
}

impl Drop for PageTransaction<'_> {
    fn drop(&mut self) {
        // After a commit this does nothing. A failed rollback is reported by the next transaction.
        drop(self.0.end(false));
    }
}

fn local(error: SqliteError) -> LocalError {
    error.into_local("writing pages")
}
