//! Installs the callbacks to which SQLite passes names.
//!
//! Names need not be UTF-8: SQL can compute them, and a loaded file can contain any bytes. The wrappers of `rusqlite`
//! panic on such names, so `.clippy.toml` bans them. Here, invalid bytes become U+FFFD.

#![expect(unsafe_code, reason = "callbacks from C")]

use std::{
    borrow::Cow,
    ffi::{CStr, c_char, c_int, c_void},
    ptr,
};

use rusqlite::{
    Connection, ffi,
    hooks::{AuthAction, AuthContext, Authorization, TransactionOperation},
};

use crate::error::SqliteError;

/// The code of an [`AuthAction::Unknown`] for each call of a scalar function that is compiled; the argument is the
/// function. SQLite's own action omits the expressions in tables and indexes.
pub(crate) const CALL: i32 = 1000;

/// The code of an [`AuthAction::Unknown`] for each scan of a virtual table; the arguments are its module and its name.
/// SQLite's own action omits the module, and columns that only `USING` or `NATURAL` reads.
pub(crate) const SCAN: i32 = 1001;

/// Replaces the connection's authorizer.
///
/// # Errors
/// SQLite is out of memory; the connection then has no authorizer.
pub(crate) fn set_authorizer<F>(
    connection: &mut Connection,
    authorizer: F,
) -> Result<(), SqliteError>
where
    F: Fn(AuthContext<'_>) -> Authorization + Send + 'static,
{
    let database = handle(connection);
    // SAFETY: the connection is alive. The previous callback is removed before its closure is dropped.
    unsafe { ffi::sqlite3_set_authorizer(database, None, ptr::null_mut()) };
    let closure = attach_to_connection(connection, c"rq authorizer", authorizer)?;
    // SAFETY: the connection owns the closure, whose type is `F`.
    unsafe { ffi::sqlite3_set_authorizer(database, Some(authorize::<F>), closure) };
    Ok(())
}

/// Calls `hook` with the table and the rowid of each inserted row, until [`remove_insert_hook`].
///
/// # Errors
/// SQLite is out of memory.
pub(crate) fn set_insert_hook<F>(connection: &mut Connection, hook: F) -> Result<(), SqliteError>
where
    F: Fn(&str, i64) + Send + 'static,
{
    remove_insert_hook(connection);
    let closure = attach_to_connection(connection, c"rq insert hook", hook)?;
    // SAFETY: the connection is alive and owns the closure, whose type is `F`.
    unsafe { ffi::sqlite3_update_hook(handle(connection), Some(report_insert::<F>), closure) };
    Ok(())
}

/// Removes the hook of [`set_insert_hook`].
pub(crate) fn remove_insert_hook(connection: &mut Connection) {
    // SAFETY: the connection is alive.
    unsafe { ffi::sqlite3_update_hook(handle(connection), None, ptr::null_mut()) };
}

fn handle(connection: &Connection) -> *mut ffi::sqlite3 {
    // SAFETY: this module uses the handle only while the connection is borrowed.
    unsafe { connection.handle() }
}

/// Makes a `PRAGMA quick_check` of the whole database skip its scan of the rows, which the caller
/// must then read up to their last column. A table is still scanned if its last column is the rowid,
/// because no query parses the end of such a record.
///
/// # Errors
/// SQLite is out of memory.
pub(crate) fn skip_row_checks(connection: &Connection) -> Result<(), SqliteError> {
    attach_to_connection(connection, c"rq_skips_row_checks", true).map(drop)
}

/// Makes the authorizer see only those columns of a join in parentheses, or after `UPDATE … FROM`,
/// that the statement uses. SQLite reports all of them.
///
/// # Errors
/// SQLite is out of memory.
pub(crate) fn defer_nested_reads(connection: &Connection) -> Result<(), SqliteError> {
    attach_to_connection(connection, c"rq_defers_nested_reads", true).map(drop)
}

/// Makes the connection the owner of `value`, and drops the previous value of this name.
fn attach_to_connection<T>(
    connection: &Connection,
    name: &CStr,
    value: T,
) -> Result<*mut c_void, SqliteError> {
    unsafe extern "C" fn destroy<T>(value: *mut c_void) {
        // SAFETY: the pointer comes from `Box::into_raw`, and SQLite calls this once.
        drop(unsafe { Box::from_raw(value.cast::<T>()) });
    }
    let value = Box::into_raw(Box::new(value)).cast();
    // SAFETY: the connection is alive. SQLite calls `destroy` also if this call fails.
    match unsafe {
        ffi::sqlite3_set_clientdata(handle(connection), name.as_ptr(), value, Some(destroy::<T>))
    } {
        ffi::SQLITE_OK => Ok(value),
        code => Err(SqliteError { code, message: "out of memory".to_owned() }),
    }
}

/// # Safety
/// `name` is null, or ends with a NUL byte and is valid for `'a`.
unsafe fn lossy_string<'a>(name: *const c_char) -> Option<Cow<'a, str>> {
    // SAFETY: the pointer is not null, so it points to a valid NUL-terminated string.
    (!name.is_null()).then(|| unsafe { CStr::from_ptr(name) }.to_string_lossy())
}

unsafe extern "C" fn report_insert<F: Fn(&str, i64)>(
    closure: *mut c_void,
    operation: c_int,
    _database: *const c_char,
    table: *const c_char,
    rowid: i64,
) {
    // SAFETY: the callback was installed with a closure of this type, which the connection owns.
    let hook = unsafe { &*closure.cast::<F>() };
    // SAFETY: SQLite's string is valid during the callback.
    if let (ffi::SQLITE_INSERT, Some(table)) = (operation, unsafe { lossy_string(table) }) {
        hook(&table, rowid);
    }
}

unsafe extern "C" fn authorize<F: Fn(AuthContext<'_>) -> Authorization>(
    closure: *mut c_void,
    code: c_int,
    first: *const c_char,
    second: *const c_char,
    database: *const c_char,
    accessor: *const c_char,
) -> c_int {
    // SAFETY: the callback was installed with a closure of this type, which the connection owns.
    let authorizer = unsafe { &*closure.cast::<F>() };
    // SAFETY: SQLite's strings are valid during the callback.
    let names = [first, second, database, accessor].map(|name| unsafe { lossy_string(name) });
    let [first, second, database_name, accessor] = names.each_ref().map(Option::as_deref);
    match authorizer(AuthContext { action: action(code, first, second), database_name, accessor }) {
        Authorization::Allow => ffi::SQLITE_OK,
        Authorization::Ignore => ffi::SQLITE_IGNORE,
        _ => ffi::SQLITE_DENY,
    }
}

#[rustfmt::skip]
fn action<'a>(code: c_int, first: Option<&'a str>, second: Option<&'a str>) -> AuthAction<'a> {
    let operation = || match first {
        Some("BEGIN") => TransactionOperation::Begin,
        Some("RELEASE") => TransactionOperation::Release,
        Some("ROLLBACK") => TransactionOperation::Rollback,
        _ => TransactionOperation::Unknown,
    };
    match (code, first, second) {
        (ffi::SQLITE_CREATE_INDEX, Some(index_name), Some(table_name)) => AuthAction::CreateIndex { index_name, table_name },
        (ffi::SQLITE_CREATE_TABLE, Some(table_name), _) => AuthAction::CreateTable { table_name },
        (ffi::SQLITE_CREATE_TEMP_INDEX, Some(index_name), Some(table_name)) => AuthAction::CreateTempIndex { index_name, table_name },
        (ffi::SQLITE_CREATE_TEMP_TABLE, Some(table_name), _) => AuthAction::CreateTempTable { table_name },
        (ffi::SQLITE_CREATE_TEMP_TRIGGER, Some(trigger_name), Some(table_name)) => AuthAction::CreateTempTrigger { trigger_name, table_name },
        (ffi::SQLITE_CREATE_TEMP_VIEW, Some(view_name), _) => AuthAction::CreateTempView { view_name },
        (ffi::SQLITE_CREATE_TRIGGER, Some(trigger_name), Some(table_name)) => AuthAction::CreateTrigger { trigger_name, table_name },
        (ffi::SQLITE_CREATE_VIEW, Some(view_name), _) => AuthAction::CreateView { view_name },
        (ffi::SQLITE_CREATE_VTABLE, Some(table_name), Some(module_name)) => AuthAction::CreateVtable { table_name, module_name },
        (ffi::SQLITE_DROP_INDEX, Some(index_name), Some(table_name)) => AuthAction::DropIndex { index_name, table_name },
        (ffi::SQLITE_DROP_TABLE, Some(table_name), _) => AuthAction::DropTable { table_name },
        (ffi::SQLITE_DROP_TEMP_INDEX, Some(index_name), Some(table_name)) => AuthAction::DropTempIndex { index_name, table_name },
        (ffi::SQLITE_DROP_TEMP_TABLE, Some(table_name), _) => AuthAction::DropTempTable { table_name },
        (ffi::SQLITE_DROP_TEMP_TRIGGER, Some(trigger_name), Some(table_name)) => AuthAction::DropTempTrigger { trigger_name, table_name },
        (ffi::SQLITE_DROP_TEMP_VIEW, Some(view_name), _) => AuthAction::DropTempView { view_name },
        (ffi::SQLITE_DROP_TRIGGER, Some(trigger_name), Some(table_name)) => AuthAction::DropTrigger { trigger_name, table_name },
        (ffi::SQLITE_DROP_VIEW, Some(view_name), _) => AuthAction::DropView { view_name },
        (ffi::SQLITE_DROP_VTABLE, Some(table_name), Some(module_name)) => AuthAction::DropVtable { table_name, module_name },
        (ffi::SQLITE_ALTER_TABLE, Some(database_name), Some(table_name)) => AuthAction::AlterTable { database_name, table_name },
        (ffi::SQLITE_DELETE, Some(table_name), _) => AuthAction::Delete { table_name },
        (ffi::SQLITE_INSERT, Some(table_name), _) => AuthAction::Insert { table_name },
        (ffi::SQLITE_READ, Some(table_name), Some(column_name)) => AuthAction::Read { table_name, column_name },
        (ffi::SQLITE_UPDATE, Some(table_name), Some(column_name)) => AuthAction::Update { table_name, column_name },
        (ffi::SQLITE_ATTACH, Some(filename), _) => AuthAction::Attach { filename },
        (ffi::SQLITE_DETACH, Some(database_name), _) => AuthAction::Detach { database_name },
        (ffi::SQLITE_REINDEX, Some(index_name), _) => AuthAction::Reindex { index_name },
        (ffi::SQLITE_ANALYZE, Some(table_name), _) => AuthAction::Analyze { table_name },
        (ffi::SQLITE_PRAGMA, Some(pragma_name), pragma_value) => AuthAction::Pragma { pragma_name, pragma_value },
        (ffi::SQLITE_FUNCTION, _, Some(function_name)) => AuthAction::Function { function_name },
        (ffi::SQLITE_TRANSACTION, ..) => AuthAction::Transaction { operation: operation() },
        (ffi::SQLITE_SAVEPOINT, _, Some(savepoint_name)) => AuthAction::Savepoint { operation: operation(), savepoint_name },
        (ffi::SQLITE_SELECT, ..) => AuthAction::Select,
        (ffi::SQLITE_RECURSIVE, ..) => AuthAction::Recursive,
        (code, arg1, arg2) => AuthAction::Unknown { code, arg1, arg2 },
    }
}
