//! SQL functions that replace SQLite's own, because those would differ between nodes.
//!
//! On the writer: randomness from the entry, and counters that start at 0 with each request. On writer and readers: the
//! maths functions ([`maths`]). These functions must never read a clock or use this node's randomness.

#![expect(unsafe_code, reason = "setters and counters of a connection that rusqlite does not wrap")]

mod maths;
mod regexp;

use std::{
    ffi::{CStr, c_int, c_void},
    ptr, slice,
    sync::Arc,
};

use rusqlite::{Connection, ffi};

pub(crate) use maths::install as install_maths;
pub(crate) use regexp::{ChargedPatterns, install as install_regexp};

use crate::{
    entry::{Counters, context::EntryContext},
    error::SqliteError,
    limits::{LONGEST_VALUE, cost},
};

/// Functions of SQLite that no statement on the writer may call, and why. The writer's authorizer
/// refuses them by name (compare without regard to case).
///
/// From rules 5 on, every function that `connection/allowed.rs` does not list is refused too.
pub(crate) const DENIED_FUNCTIONS: &[(&str, &str)] = &[
    ("fts3_tokenizer", "reads and writes pointers of this process"),
    ("fts5_locale", "its value begins with random bytes of this process"),
    ("fts5_source_id", "nodes may run different versions of SQLite"),
    ("load_extension", "loads code of this node"),
    ("sqlite_compileoption_get", "describes this node's program"),
    ("sqlite_compileoption_used", "describes this node's program"),
    ("sqlite_log", "writes to the log of this node"),
    ("sqlite_offset", "tells where on disk a value stands"),
    ("sqlite_source_id", "nodes may run different versions of SQLite"),
    ("sqlite_version", "nodes may run different versions of SQLite"),
];

/// The [`cost`] of one random byte.
const RANDOM_BYTE_UNITS: u64 = 12;

unsafe extern "C" {
    fn rq_reset_temporary(database: *mut ffi::sqlite3) -> c_int;
    fn rq_guard_counters(database: *mut ffi::sqlite3, is_guarded: c_int);
    fn rq_record_write(database: *mut ffi::sqlite3);
    fn rq_refuse_missing_changes(context: *mut ffi::sqlite3_context) -> c_int;
    fn rq_set_changes(database: *mut ffi::sqlite3, changes: i64);
    fn rq_set_case_sensitive_like(database: *mut ffi::sqlite3, on: c_int) -> c_int;
}

/// Implements `PRAGMA case_sensitive_like`. Turning it off restores exactly the connection's previous `LIKE`.
///
/// # Errors
/// SQLite is out of memory.
pub(crate) fn set_case_sensitive_like(
    connection: &Connection,
    on: bool,
) -> Result<(), SqliteError> {
    // SAFETY: the handle is used only for the next call while the connection is borrowed.
    let database = unsafe { connection.handle() };
    // SAFETY: the connection is alive and used by this thread.
    match unsafe { rq_set_case_sensitive_like(database, on.into()) } {
        ffi::SQLITE_OK => Ok(()),
        code => Err(SqliteError { code, message: ffi::code_to_str(code).to_owned() }),
    }
}

/// Puts the temporary database into the state of a new connection, outside a transaction. Returns whether that changed
/// anything.
pub(crate) fn reset_temporary(writer: &Connection) -> bool {
    // SAFETY: the handle is used only for the next call while the connection is borrowed.
    let database = unsafe { writer.handle() };
    // SAFETY: the connection is alive and used by this thread, and no statement uses the temporary database.
    writer.is_autocommit() && unsafe { rq_reset_temporary(database) } != 0
}

/// Sets whether a write fails if it calls `last_insert_rowid()` before an insert has given that a value, or
/// `changes()` or `total_changes()` before [`record_write`].
pub(crate) fn guard_counters(writer: &Connection, is_guarded: bool) {
    // SAFETY: the handle is used only for the next call while the connection is borrowed.
    let database = unsafe { writer.handle() };
    // SAFETY: the connection is alive and used by this thread.
    unsafe { rq_guard_counters(database, is_guarded.into()) };
}

/// Records that a client's statement has given `changes()` a value.
pub(crate) fn record_write(writer: &Connection) {
    // SAFETY: the handle is used only for the next call while the connection is borrowed.
    let database = unsafe { writer.handle() };
    // SAFETY: the connection is alive and used by this thread.
    unsafe { rq_record_write(database) };
}

/// Makes `changes()` return 0.
pub(crate) fn forget_changes(writer: &Connection) {
    // SAFETY: the handle is used only for the next call while the connection is borrowed.
    let database = unsafe { writer.handle() };
    // SAFETY: the connection is alive and used by this thread.
    unsafe { rq_set_changes(database, 0) };
}

/// Sets what `last_insert_rowid()` and `changes()` return.
pub(crate) fn set_counters(connection: &Connection, counters: Counters) {
    // SAFETY: the handle is used only for the next calls while the connection is borrowed.
    let database = unsafe { connection.handle() };
    // SAFETY: the connection is alive and used by this thread.
    unsafe { rq_set_changes(database, counters.changes.cast_signed()) };
    // SAFETY: the connection is open and used by this thread.
    unsafe { ffi::sqlite3_set_last_insert_rowid(database, counters.last_insert_rowid) };
}

/// Sets what `total_changes()` returns.
pub(crate) fn set_total_changes(connection: &Connection, entry_context: &EntryContext, total: i64) {
    entry_context
        .count_changes_from(connection.total_changes().cast_signed().saturating_sub(total));
}

/// Lets [`set_total_changes`] take effect on a reader.
///
/// # Errors
/// SQLite reports an error.
pub(crate) fn install_total_changes(
    reader: &Connection,
    entry_context: &Arc<EntryContext>,
) -> Result<(), SqliteError> {
    let data = Arc::into_raw(Arc::clone(entry_context)).cast_mut().cast();
    define(reader, c"total_changes", 0, 0, data, total_changes, Some(forget_entry_context))
}

/// Begins request `number` of the entry (see [`EntryContext::begin_entry`]): randomness, `changes()`, `total_changes()`
/// and `last_insert_rowid()` start as on a new connection. Call it again before a request is run again.
pub(crate) fn begin_request(writer: &Connection, entry_context: &EntryContext, number: u64) {
    set_counters(writer, Counters::default());
    entry_context.begin_request(number, i64::try_from(writer.total_changes()).unwrap_or(i64::MAX));
}

/// A C implementation of a scalar function.
type Scalar = unsafe extern "C" fn(*mut ffi::sqlite3_context, c_int, *mut *mut ffi::sqlite3_value);

/// Installs deterministic randomness and counters, on the writer or on the connection of a snapshot.
///
/// # Errors
/// SQLite reports an error.
pub(crate) fn install_on_writer(
    writer: &Connection,
    entry_context: &Arc<EntryContext>,
) -> Result<(), SqliteError> {
    let functions: [(&CStr, c_int, Scalar); 4] = [
        (c"random", 0, random),
        (c"randomblob", 1, random_blob),
        (c"changes", 0, changes),
        (c"total_changes", 0, total_changes),
    ];
    for (name, arguments, function) in functions {
        let world = Arc::into_raw(Arc::clone(entry_context)).cast_mut().cast();
        define(writer, name, arguments, 0, world, function, Some(forget_entry_context))?;
    }
    Ok(())
}

/// Defines a scalar function. All are INNOCUOUS: usable in DEFAULTs, triggers and views although
/// the schema is not trusted, as the built-in ones are.
fn define(
    connection: &Connection,
    name: &CStr,
    arguments: c_int,
    flags: c_int,
    data: *mut c_void,
    function: Scalar,
    destroy: Option<unsafe extern "C" fn(*mut c_void)>,
) -> Result<(), SqliteError> {
    let flags = flags | ffi::SQLITE_UTF8 | ffi::SQLITE_INNOCUOUS;
    // SAFETY: the handle is used only for the next call while the connection is borrowed.
    let database = unsafe { connection.handle() };
    let name = name.as_ptr();
    // SAFETY: `function` casts `data` back to its original type; SQLite calls `destroy` even on failure.
    let code = unsafe {
        ffi::sqlite3_create_function_v2(
            database,
            name,
            arguments,
            flags,
            data,
            Some(function),
            None,
            None,
            destroy,
        )
    };
    if code == ffi::SQLITE_OK {
        return Ok(());
    }
    Err(SqliteError { code, message: "defining an SQL function failed".to_owned() })
}

/// The [`EntryContext`] a function was defined with.
///
/// # Safety
/// The function was defined with an `Arc<EntryContext>` as its data.
unsafe fn entry_context_of<'a>(context: *mut ffi::sqlite3_context) -> &'a EntryContext {
    // SAFETY: SQLite passes the context of the running call.
    let data = unsafe { ffi::sqlite3_user_data(context) };
    // SAFETY: guaranteed by the caller; the connection keeps the data while the function is defined.
    unsafe { &*data.cast::<EntryContext>() }
}

unsafe extern "C" fn forget_entry_context(data: *mut c_void) {
    // SAFETY: made by `Arc::into_raw`; SQLite calls this once, when the function is gone.
    drop(unsafe { Arc::from_raw(data.cast::<EntryContext>()) });
}

unsafe extern "C" fn random(
    context: *mut ffi::sqlite3_context,
    _: c_int,
    _: *mut *mut ffi::sqlite3_value,
) {
    let mut bytes = [0; 8];
    // SAFETY: this function was registered with an `EntryContext` as its user data.
    unsafe { entry_context_of(context) }.fill(&mut bytes);
    let number = without_minimum(i64::from_le_bytes(bytes));
    // SAFETY: SQLite passes the context of the running call.
    unsafe { ffi::sqlite3_result_int64(context, number) };
}

/// Like SQLite's own `random()`, never returns the smallest integer, whose `abs()` overflows.
fn without_minimum(number: i64) -> i64 {
    if number < 0 { (number & i64::MAX).wrapping_neg() } else { number }
}

unsafe extern "C" fn random_blob(
    context: *mut ffi::sqlite3_context,
    _: c_int,
    arguments: *mut *mut ffi::sqlite3_value,
) {
    // SAFETY: this function was registered with one argument, so `arguments` points to one value.
    let argument = unsafe { *arguments };
    // SAFETY: the argument is valid during the call; NULL and text read as SQLite reads them.
    let length = unsafe { ffi::sqlite3_value_int64(argument) }.max(1);
    if length > i64::from(LONGEST_VALUE) {
        // SAFETY: SQLite passes the context of the running call.
        unsafe { ffi::sqlite3_result_error_toobig(context) };
        return;
    }
    let length = length.unsigned_abs();
    if !cost::charge(length * RANDOM_BYTE_UNITS) {
        return;
    }
    // SAFETY: `sqlite3_malloc64` accepts any size, and returns null if it cannot allocate.
    let memory = unsafe { ffi::sqlite3_malloc64(length) };
    if memory.is_null() {
        // SAFETY: SQLite passes the context of the running call.
        unsafe { ffi::sqlite3_result_error_nomem(context) };
        return;
    }
    let count = usize::try_from(length).expect("at most the longest value");
    // SAFETY: just allocated, and bytes need no alignment.
    unsafe { ptr::write_bytes(memory.cast::<u8>(), 0, count) };
    // SAFETY: `memory` holds `count` initialized bytes, and nothing else refers to them.
    let bytes = unsafe { slice::from_raw_parts_mut(memory.cast::<u8>(), count) };
    // SAFETY: this function was registered with an `EntryContext` as its user data.
    unsafe { entry_context_of(context) }.fill(bytes);
    // SAFETY: SQLite takes the memory over and frees it.
    unsafe { ffi::sqlite3_result_blob64(context, memory, length, Some(ffi::sqlite3_free)) };
}

unsafe extern "C" fn changes(
    context: *mut ffi::sqlite3_context,
    _: c_int,
    _: *mut *mut ffi::sqlite3_value,
) {
    // SAFETY: SQLite passes the context of the running call.
    if unsafe { rq_refuse_missing_changes(context) } != 0 {
        return;
    }

    // SAFETY: SQLite passes the context of the running call.
    let database = unsafe { ffi::sqlite3_context_db_handle(context) };
    // SAFETY: the connection is open, because it is running this call.
    let count = unsafe { ffi::sqlite3_changes64(database) };
    // SAFETY: `context` belongs to the running call.
    unsafe { ffi::sqlite3_result_int64(context, count) };
}

unsafe extern "C" fn total_changes(
    context: *mut ffi::sqlite3_context,
    _: c_int,
    _: *mut *mut ffi::sqlite3_value,
) {
    // SAFETY: SQLite passes the context of the running call.
    if unsafe { rq_refuse_missing_changes(context) } != 0 {
        return;
    }

    // SAFETY: SQLite passes the context of the running call.
    let database = unsafe { ffi::sqlite3_context_db_handle(context) };
    // SAFETY: `database` is the connection that is running this call, so it is open.
    let total = unsafe { ffi::sqlite3_total_changes64(database) };
    // SAFETY: the function was defined with an `EntryContext` as its user data.
    let before = unsafe { entry_context_of(context) }.total_changes_before();
    // SAFETY: `context` belongs to the running call.
    unsafe { ffi::sqlite3_result_int64(context, total.saturating_sub(before)) };
}

#[cfg(test)]
mod tests;
