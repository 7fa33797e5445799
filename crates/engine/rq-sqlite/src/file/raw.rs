//! Reads and writes whole pages inside a write transaction. Nodes, mounts and followers of an archive all use this.

#![expect(unsafe_code, reason = "uses the pager, which SQLite's API does not expose")]

use std::{ffi::c_int, marker::PhantomData};

use rusqlite::{Connection, ffi};

use crate::{error::SqliteError, file::sums::lock_page};

/// The offset of the schema cookie in page 1.
pub(crate) const SCHEMA_COOKIE: usize = 40;

unsafe extern "C" {
    fn rq_page_count(database: *mut ffi::sqlite3) -> u32;
    fn rq_page_size(database: *mut ffi::sqlite3) -> u32;
    fn rq_read_page(database: *mut ffi::sqlite3, number: u32, data: *mut u8) -> c_int;
    fn rq_write_page(database: *mut ffi::sqlite3, number: u32, data: *const u8) -> c_int;
    fn rq_page_pointers(
        database: *mut ffi::sqlite3,
        number: u32,
        found: *mut u32,
        count: *mut u32,
    ) -> c_int;
    fn rq_set_page_count(database: *mut ffi::sqlite3, count: u32) -> c_int;
    fn rq_finish_pages(database: *mut ffi::sqlite3, count: u32) -> c_int;
    fn rq_begin_pages(database: *mut ffi::sqlite3) -> c_int;
    fn rq_end_pages(database: *mut ffi::sqlite3, commit: c_int) -> c_int;
    fn rq_set_read_barrier(database: *mut ffi::sqlite3);
}

/// The pages of a connection's main database. Reading and writing fail outside a write transaction.
#[derive(Clone, Copy, Debug)]
pub(crate) struct RawPages<'a> {
    database: *mut ffi::sqlite3,
    connection: PhantomData<&'a Connection>,
}

/// Where a page holds the number of another page.
#[derive(Clone, Copy, Debug)]
pub(crate) struct PagePointer {
    /// The offset of the four bytes.
    pub(crate) offset: usize,
    /// Whether the other page is an overflow page.
    pub(crate) is_overflow: bool,
}

impl<'a> RawPages<'a> {
    pub(crate) fn of(connection: &'a Connection) -> Self {
        // SAFETY: the handle is used only while the connection is borrowed, and only by this thread.
        Self { database: unsafe { connection.handle() }, connection: PhantomData }
    }

    /// The number of pages. Pages that were written here count only after [`Self::finish`].
    pub(crate) fn count(self) -> u32 {
        // SAFETY: the connection is alive.
        unsafe { rq_page_count(self.database) }
    }

    /// The page size in bytes.
    pub(crate) fn page_size(self) -> u32 {
        // SAFETY: the connection is alive.
        unsafe { rq_page_size(self.database) }
    }

    pub(crate) fn read(self, number: u32) -> Result<Vec<u8>, SqliteError> {
        let mut data = vec![0; self.page_size() as usize];
        // SAFETY: the connection is alive, and the buffer has the size of a page.
        check(unsafe { rq_read_page(self.database, number, data.as_mut_ptr()) }).map(|()| data)
    }

    /// Overwrites a page, or adds one. The lock-byte page is ignored.
    pub(crate) fn write(self, number: u32, data: &[u8]) -> Result<(), SqliteError> {
        if number == 0 || data.len() != self.page_size() as usize {
            return check(ffi::SQLITE_MISUSE);
        }
        if number == lock_page(self.page_size()) {
            return Ok(());
        }
        // SAFETY: the connection is alive, and the data has the size of a page.
        check(unsafe { rq_write_page(self.database, number, data.as_ptr()) })
    }

    /// The pointers in a page of a b-tree, as SQLite itself finds them.
    pub(crate) fn pointers(self, number: u32) -> Result<Vec<PagePointer>, SqliteError> {
        let (mut found, mut count) = (vec![0; self.page_size() as usize / 2], 0);
        let (buffer, length) = (found.as_mut_ptr(), &raw mut count);
        // SAFETY: the connection is alive. SQLite accepts one cell for six bytes of a page, and a cell
        // has at most two pointers, so the buffer suffices.
        check(unsafe { rq_page_pointers(self.database, number, buffer, length) })?;
        let decode =
            |code: &u32| PagePointer { offset: *code as usize / 2, is_overflow: code % 2 == 1 };
        Ok(found[..count as usize].iter().map(decode).collect())
    }

    /// Like [`Self::finish`], after writes that have not changed the schema.
    pub(crate) fn set_count(self, page_count: u32) -> Result<(), SqliteError> {
        // SAFETY: the connection is alive, and runs no statement.
        check(unsafe { rq_set_page_count(self.database, page_count) })
    }

    /// Sets the number of pages, and makes the connection forget its schema. Call this after the last write.
    pub(crate) fn finish(self, page_count: u32) -> Result<(), SqliteError> {
        // SAFETY: the connection is alive, and runs no statement.
        check(unsafe { rq_finish_pages(self.database, page_count) })
    }

    /// Begins a write transaction without SQL, so that the schema is never read. [`Self::end`] must follow.
    pub(crate) fn begin(self) -> Result<(), SqliteError> {
        // SAFETY: the connection is alive, and runs no statement.
        check(unsafe { rq_begin_pages(self.database) })
    }

    /// Commits or rolls back the transaction of [`Self::begin`].
    pub(crate) fn end(self, commit: bool) -> Result<(), SqliteError> {
        // SAFETY: the connection is alive, and runs no statement.
        check(unsafe { rq_end_pages(self.database, commit.into()) })
    }

    /// Makes the two copies of the WAL index's header differ.
    pub(crate) fn set_read_barrier(self) {
        // SAFETY: the connection is alive.
        unsafe { rq_set_read_barrier(self.database) }
    }
}

fn check(code: c_int) -> Result<(), SqliteError> {
    match code {
        ffi::SQLITE_OK => Ok(()),
        _ => Err(SqliteError { code, message: ffi::code_to_str(code).to_owned() }),
    }
}
