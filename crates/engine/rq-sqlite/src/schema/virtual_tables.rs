//! Drops the caches of virtual tables, and finds out whether one would reject an entry's commit.

#![expect(unsafe_code, reason = "calls the functions of sqlite.c")]

use std::ffi::{CString, c_char, c_int};

use rusqlite::{Connection, ffi};

use crate::{connection::name_at, error::SqliteError, statement::prepared::error_of};

unsafe extern "C" {
    safe fn rq_take_needs_rollback() -> c_int;
    fn rq_sync_virtual_tables(database: *mut ffi::sqlite3) -> c_int;
    fn rq_disconnect(database: *mut ffi::sqlite3, table: *const c_char);
}

/// The names of the virtual tables.
///
/// # Errors
/// The schema cannot be read.
pub(crate) fn names(connection: &Connection) -> Result<Vec<String>, SqliteError> {
    let mut names = connection
        .prepare("SELECT name FROM sqlite_schema WHERE type = 'table' AND rootpage = 0")?;
    Ok(names.query_map([], |row| name_at(row, 0))?.collect::<Result<_, _>>()?)
}

/// Disconnects virtual tables, which drops their caches. Returns false if a name comes from a
/// damaged row, and may not identify its table.
pub(crate) fn disconnect(connection: &Connection, names: &[String]) -> bool {
    // SAFETY: the handle is used only for the next calls while the connection is borrowed.
    let database = unsafe { connection.handle() };
    for name in names {
        let Ok(name) = CString::new(name.as_str()) else { return false };
        // SAFETY: the connection is alive, used by this thread, and runs no statement. The name
        // outlives the call.
        unsafe { rq_disconnect(database, name.as_ptr()) };
    }
    true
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
