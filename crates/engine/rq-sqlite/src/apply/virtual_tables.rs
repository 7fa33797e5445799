//! Finds out before the commit of an entry whether a virtual table would reject that commit.

#![expect(unsafe_code, reason = "calls the functions of sqlite.c")]

use std::ffi::c_int;

use rusqlite::{Connection, ffi};

use crate::{error::SqliteError, statement::prepared::error_of};

unsafe extern "C" {
    safe fn rq_take_needs_rollback() -> c_int;
    fn rq_sync_virtual_tables(database: *mut ffi::sqlite3) -> c_int;
}

/// Whether, since this thread's last call, a table has failed so that only a rollback makes the table usable again.
pub(crate) fn take_needs_rollback() -> bool {
    rq_take_needs_rollback() != 0
}

/// Runs the first phase of a commit on all virtual tables that the transaction has written.
///
/// # Errors
/// The commit would fail with this error.
pub(crate) fn sync(writer: &Connection) -> Result<(), SqliteError> {
    // SAFETY: the handle is used only for the next calls while the connection is borrowed.
    let database = unsafe { writer.handle() };
    // SAFETY: the connection is alive and used by this thread, and runs no statement.
    match unsafe { rq_sync_virtual_tables(database) } {
        ffi::SQLITE_OK => Ok(()),
        code => Err(error_of(database, code)),
    }
}
