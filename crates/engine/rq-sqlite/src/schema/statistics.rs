//! Detects changes of the planner's statistics, and makes a connection load them again.
//!
//! SQLite reads `sqlite_stat1` together with the schema. A change of its rows keeps the schema
//! version, so other connections do not notice that change.

#![expect(unsafe_code, reason = "calls functions of sqlite.c")]

use std::{
    ffi::c_int,
    hash::{DefaultHasher, Hash as _, Hasher as _},
};

use rq_sql::ValueRef;
use rusqlite::{Connection, ffi};

use crate::{error::SqliteError, statement::prepared::PreparedStatement};

unsafe extern "C" {
    fn rq_unload_schema(database: *mut ffi::sqlite3);
    fn rq_raise_schema_version(database: *mut ffi::sqlite3) -> c_int;
}

const ALL_ROWS: &str =
    "SELECT CAST(tbl AS BLOB), CAST(idx AS BLOB), CAST(stat AS BLOB) FROM main.sqlite_stat1";

/// A hash of the statistics, whatever the order of their rows; 0 if there are none. The hash may
/// differ between versions of the program. The connection's schema must be current.
pub(crate) fn digest(connection: &Connection) -> Result<u64, SqliteError> {
    // This also excludes a view of that name, which SQLite ignores.
    if !connection.table_exists(Some("main"), "sqlite_stat1")? {
        return Ok(0);
    }
    let mut rows = PreparedStatement::internal(connection, ALL_ROWS)?;
    let mut sum = 0_u64;
    while rows.step()? {
        let mut hasher = DefaultHasher::new();
        for column in 0..3 {
            let bytes = match rows.value(column) {
                ValueRef::Blob(bytes) => Some(bytes),
                _ => None,
            };
            bytes.hash(&mut hasher);
        }
        sum = sum.wrapping_add(hasher.finish());
    }
    Ok(sum)
}

/// Discards the connection's schema and statistics, so that its next statement loads both again.
pub(crate) fn unload(connection: &Connection) {
    // SAFETY: the handle is used only for the next call while the connection is borrowed.
    let database = unsafe { connection.handle() };
    if connection.is_autocommit() {
        // SAFETY: the connection is alive and used by this thread. The function expires all
        // statements, as `PRAGMA writable_schema=RESET` does.
        unsafe { rq_unload_schema(database) };
    }
}

/// Increments the schema version, which makes every connection of every process load the schema and
/// the statistics again. A write transaction must be open.
pub(crate) fn raise_schema_version(writer: &Connection) -> Result<(), SqliteError> {
    // SAFETY: the handle is used only for the next call while the connection is borrowed.
    let database = unsafe { writer.handle() };
    // SAFETY: the connection is alive and used by this thread, and a write transaction is open.
    let code = unsafe { rq_raise_schema_version(database) };
    if code == ffi::SQLITE_OK {
        return Ok(());
    }
    Err(SqliteError { code, message: "the schema version cannot be written".to_owned() })
}
