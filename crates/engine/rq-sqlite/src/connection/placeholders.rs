//! Lets a schema compile that uses the functions and collations of another application.

#![expect(unsafe_code, reason = "rusqlite is built without its interface for collations")]

use std::{
    ffi::{CString, c_int, c_void},
    ptr,
};

use rq_sql::sqlite_messages::{missing_collation, missing_function};
use rusqlite::{Connection, ffi, functions::FunctionFlags, types::Null};

use crate::error::SqliteError;

/// Compiles a statement, and gives each function and collation that it lacks a placeholder. The
/// connection must hold no rows.
pub(crate) fn with_placeholders<T>(
    connection: &Connection,
    compile: impl Fn() -> Result<T, SqliteError>,
) -> Result<T, SqliteError> {
    let mut seen = Vec::new();
    loop {
        let error = match compile() {
            Err(error) if !seen.contains(&error.message) => error,
            result => return result,
        };
        if let Some(name) = missing_function(&error.message) {
            let flags = FunctionFlags::SQLITE_DETERMINISTIC | FunctionFlags::SQLITE_INNOCUOUS;
            connection.create_scalar_function(name, -1, flags, |_| Ok(Null))?;
        } else if let Some(name) = missing_collation(&error.message) {
            add_placeholder_collation(connection, name);
        } else {
            return Err(error);
        }
        seen.push(error.message);
    }
}

/// Lets statements that use a collation compile. They must not be run.
pub(crate) fn add_placeholder_collation(connection: &Connection, name: &str) {
    extern "C" fn equal(
        _: *mut c_void,
        _: c_int,
        _: *const c_void,
        _: c_int,
        _: *const c_void,
    ) -> c_int {
        0
    }
    let Ok(name) = CString::new(name) else { return };
    // SAFETY: The handle is used only below, while `connection` is borrowed.
    let handle = unsafe { connection.handle() };
    // SAFETY: The connection is open, SQLite copies the name, and `equal` dereferences none of its arguments.
    unsafe {
        ffi::sqlite3_create_collation_v2(
            handle,
            name.as_ptr(),
            ffi::SQLITE_UTF8,
            ptr::null_mut(),
            Some(equal),
            None,
        )
    };
}
