//! Controls the checks of foreign keys, and reads their state, where SQL offers no way to do so.

#![expect(unsafe_code, reason = "reads counters of SQLite that rusqlite does not wrap")]

use std::ffi::c_int;

use rusqlite::{Connection, ffi};

use crate::{connection::name_at, error::SqliteError};

unsafe extern "C" {
    fn rq_has_negative_violations(database: *mut ffi::sqlite3) -> c_int;
    fn rq_skip_key_checks(database: *mut ffi::sqlite3, skips: c_int);
}

/// Sets whether statements are compiled without the checks of foreign keys. Their actions still run.
pub(crate) fn skip_checks(connection: &Connection, skips: bool) {
    // SAFETY: the handle is used only for the next call while the connection is borrowed.
    let database = unsafe { connection.handle() };
    // SAFETY: the connection is alive and used by this thread.
    unsafe { rq_skip_key_checks(database, skips.into()) };
}

/// Runs a query of an [`OrphanCheck`](rq_sql::frozen::drops::OrphanCheck).
pub(crate) fn query_texts(
    connection: &Connection,
    sql: &str,
) -> Result<Vec<Vec<String>>, SqliteError> {
    let mut query = connection.prepare(sql)?;
    let count = query.column_count();
    let rows =
        query.query_map([], |row| (0..count).map(|column| name_at(row, column)).collect())?;
    Ok(rows.collect::<Result<_, _>>()?)
}

/// Whether the transaction has fixed more violations than it caused, which is possible with rows that predate
/// enforcement. SQLite refuses to commit that too, and the negative count would cancel out a violation by the next
/// request.
pub(crate) fn has_negative_violations(connection: &Connection) -> bool {
    // SAFETY: the handle is used only for the next call while the connection is borrowed.
    let database = unsafe { connection.handle() };
    // SAFETY: the connection is alive and used by this thread.
    unsafe { rq_has_negative_violations(database) != 0 }
}

/// Whether a violated deferred foreign key would prevent the transaction from committing. Releasing a savepoint does
/// not check this.
pub(crate) fn has_deferred_violations(connection: &Connection) -> bool {
    let (mut current, mut highest): (c_int, c_int) = (0, 0);
    // SAFETY: the handle is used only for the next call while the connection is borrowed.
    let database = unsafe { connection.handle() };
    // SAFETY: the connection is open and used by this thread; both output pointers point to local variables.
    let code = unsafe {
        ffi::sqlite3_db_status(
            database,
            ffi::SQLITE_DBSTATUS_DEFERRED_FKS,
            &raw mut current,
            &raw mut highest,
            0,
        )
    };
    debug_assert_eq!(code, ffi::SQLITE_OK, "the status is known to every supported SQLite");
    current != 0
}
