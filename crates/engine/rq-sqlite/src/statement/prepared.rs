//! Wraps compiled statements, and caches them for readers. (The writer's cache, in `apply/statements.rs`, has stricter
//! rules; see there.)
//!
//! A thin, safe wrapper of `sqlite3_stmt` for what the engine needs and `rusqlite` does not offer
//! together: the tail of a multi-statement string, values without copies, column descriptions that
//! are kept with the statement, and statements stored beside their connection.
//!
//! Invariant of this crate: a [`PreparedStatement`] is stored in the same value as the connection that compiled it, so only one
//! thread at a time uses both, and it is dropped first. (If it were dropped later it would keep the connection open:
//! `sqlite3_close` refuses while statements exist, so no pointer dangles.)

#![expect(unsafe_code, reason = "wraps sqlite3_stmt, see the module's documentation")]

use std::{
    collections::HashMap,
    ffi::{CStr, c_char, c_int, c_void},
    fmt, ptr,
    ptr::NonNull,
    slice,
};

use rq_sql::{Column, Value, ValueRef};
use rusqlite::{Connection, ffi};

use crate::{error::SqliteError, memory, statement::text::SqlText};

/// SQL texts longer than this are compiled again each time, so that a cache cannot hold much memory.
const LONGEST_CACHED_TEXT: usize = 16 * 1024;

/// A statement for which more than this many bytes were allocated is compiled again each time, so that a cache cannot
/// hold much memory.
const CACHED_STATEMENT_BYTES_MAX: u64 = 1 << 20;

unsafe extern "C" {
    fn rq_empties_table(statement: *mut ffi::sqlite3_stmt) -> c_int;
    fn rq_has_statement_journal(statement: *mut ffi::sqlite3_stmt) -> c_int;
    fn rq_keeps_changes(statement: *mut ffi::sqlite3_stmt) -> c_int;
    fn rq_visit_trees(
        statement: *mut ffi::sqlite3_stmt,
        visit: unsafe extern "C" fn(*mut c_void, u32, bool),
        context: *mut c_void,
    ) -> c_int;
}

/// A SQLite function that returns a string describing a column.
type ColumnText = unsafe extern "C" fn(*mut ffi::sqlite3_stmt, c_int) -> *const c_char;

/// A compiled statement.
pub(crate) struct PreparedStatement {
    statement: NonNull<ffi::sqlite3_stmt>,
    /// The number of parameter slots, which the SQL text determines.
    parameters: usize,
    /// The parameter slots by name; built on first use.
    names: Option<HashMap<Box<[u8]>, usize>>,
    /// The columns as they were when the statement had been recompiled `columns_generation` times.
    columns: Vec<Column>,
    columns_generation: Option<c_int>,
}

// SAFETY: SQLite's objects are not bound to a thread, only to one thread at a time; a `PreparedStatement` stays next to its
// connection (the module's invariant), so both move together.
unsafe impl Send for PreparedStatement {}

/// The first statement of a text, compiled, and the offset of the next one.
#[derive(Debug)]
pub(crate) struct CompiledStatement {
    /// The whole text that the statement was compiled from, if the statement may be cached.
    text: Option<Box<str>>,
    /// Whether the statement must not be cached, because it takes too much memory or its compilation is charged.
    pub(crate) is_uncacheable: bool,
    /// The statement; `None` if the text begins with nothing but blanks and comments up to `tail`.
    pub(crate) statement: Option<PreparedStatement>,
    /// The offset in bytes of what follows the statement.
    pub(crate) tail: usize,
}

impl CompiledStatement {
    /// Compiles the first statement of the rest of `text`, without advancing it. The memory is charged to the thread's
    /// [`Account`](memory::Account).
    ///
    /// # Errors
    /// SQLite rejects the text, or it contains a NUL byte.
    pub(crate) fn new(
        connection: &Connection,
        text: &mut SqlText<'_>,
    ) -> Result<Self, SqliteError> {
        let rest = text.rest();
        let cacheable = rest.len() <= LONGEST_CACHED_TEXT;
        let charged = memory::charged();
        let (statement, tail) = PreparedStatement::new(connection, text)?;
        text.release_copy(tail);
        let is_uncacheable = memory::charged().saturating_sub(charged) > CACHED_STATEMENT_BYTES_MAX;
        let text = (cacheable && !is_uncacheable).then(|| rest.into());
        Ok(Self { text, is_uncacheable, statement, tail })
    }
}

impl PreparedStatement {
    /// Compiles the first statement of what is left of `text` and returns the offset of what follows it.
    fn new(
        connection: &Connection,
        text: &mut SqlText<'_>,
    ) -> Result<(Option<Self>, usize), SqliteError> {
        let sql = text.terminated()?;
        debug_assert_eq!(sql.last(), Some(&0), "SQLite copies what does not end in a NUL byte");
        let Ok(length) = c_int::try_from(sql.len()) else {
            let message = "statement too long".to_owned();
            return Err(SqliteError { code: ffi::SQLITE_TOOBIG, message });
        };
        // With this flag all memory comes from the allocator, which counts it, and none from the connection's reserve
        // for small allocations (lookaside), whose free part depends on its history.
        let flags = ffi::SQLITE_PREPARE_PERSISTENT;
        // SAFETY: the handle is used only for this call while the connection is borrowed.
        let database = unsafe { connection.handle() };
        let mut statement = ptr::null_mut();
        let mut tail = ptr::null();
        let start = sql.as_ptr().cast::<c_char>();
        // SAFETY: `start` is valid for `length` bytes, both results are written before the return.
        let code = unsafe {
            ffi::sqlite3_prepare_v3(
                database,
                start,
                length,
                flags,
                &raw mut statement,
                &raw mut tail,
            )
        };
        if code != ffi::SQLITE_OK {
            return Err(error_of(database, code));
        }
        // If `tail` lies within the text it follows a whole token, so it is at a character boundary.
        let tail = (tail as usize).saturating_sub(start as usize).min(sql.len() - 1);
        let Some(statement) = NonNull::new(statement) else { return Ok((None, tail)) };
        // SAFETY: `statement` was just prepared and has not been finalized.
        let parameters = unsafe { ffi::sqlite3_bind_parameter_count(statement.as_ptr()) };
        let parameters = usize::try_from(parameters).unwrap_or_default();
        let names = None;
        Ok((
            Some(Self {
                statement,
                parameters,
                names,
                columns: Vec::new(),
                columns_generation: None,
            }),
            tail,
        ))
    }

    /// Compiles a text that is known to be exactly one statement, kept for the connection's life.
    ///
    /// # Errors
    /// SQLite reports an error.
    pub(crate) fn internal(connection: &Connection, sql: &str) -> Result<Self, SqliteError> {
        let (statement, _) = Self::new(connection, &mut SqlText::new(sql))?;
        statement.ok_or_else(|| SqliteError {
            code: ffi::SQLITE_MISUSE,
            message: format!("not a statement: {sql}"),
        })
    }

    /// How many parameter slots the statement has: the highest index in it.
    pub(crate) fn parameter_count(&self) -> usize {
        self.parameters
    }

    /// The slot of the parameter written as `name` (with its prefix character), counted from 1.
    pub(crate) fn parameter_index(&mut self, name: &str) -> Option<usize> {
        self.names().get(name.as_bytes()).copied()
    }

    /// The name of each parameter that has one, with its prefix character, and its slot. The order is arbitrary.
    pub(crate) fn named_slots(&mut self) -> impl Iterator<Item = (&[u8], usize)> {
        self.names().iter().map(|(name, slot)| (&**name, *slot))
    }

    fn names(&mut self) -> &HashMap<Box<[u8]>, usize> {
        let names = self.names.take().unwrap_or_else(|| self.parameter_names());
        self.names.insert(names)
    }

    /// Reads all names at once: SQLite searches through all of them for each single lookup.
    fn parameter_names(&self) -> HashMap<Box<[u8]>, usize> {
        let name = |slot: usize| {
            let index = c_int::try_from(slot).ok()?;
            // SAFETY: the statement is alive; SQLite returns null for a slot without a name.
            let name = unsafe { ffi::sqlite3_bind_parameter_name(self.raw(), index) };
            // SAFETY: the name lives as long as the statement and ends with a NUL byte.
            let name = (!name.is_null()).then(|| unsafe { CStr::from_ptr(name) })?;
            Some((name.to_bytes().into(), slot))
        };
        (1..=self.parameters).filter_map(name).collect()
    }

    /// Binds a value (copied) to a slot, counted from 1. The statement must not be running.
    ///
    /// # Errors
    /// No such slot; a text or blob longer than SQLite's limit.
    pub(crate) fn bind(&mut self, index: usize, value: ValueRef<'_>) -> Result<(), SqliteError> {
        let index = c_int::try_from(index).unwrap_or(c_int::MAX);
        let statement = self.raw();
        let code = match value {
            // SAFETY: the statement is alive; SQLite checks the index.
            ValueRef::Null => unsafe { ffi::sqlite3_bind_null(statement, index) },
            // SAFETY: the statement is alive; SQLite checks the index.
            ValueRef::Integer(integer) => unsafe {
                ffi::sqlite3_bind_int64(statement, index, integer)
            },
            // SAFETY: the statement is alive; SQLite checks the index.
            ValueRef::Real(real) => unsafe { ffi::sqlite3_bind_double(statement, index, real) },
            ValueRef::Text(text) => bind_text(statement, index, text),
            // SAFETY: the statement is alive. An empty slice's pointer, which may dangle, is not passed.
            ValueRef::Blob([]) => unsafe { ffi::sqlite3_bind_zeroblob(statement, index, 0) },
            ValueRef::Blob(blob) => bind_blob(statement, index, blob),
        };
        if code == ffi::SQLITE_OK { Ok(()) } else { Err(self.error(code)) }
    }

    /// Makes all slots NULL.
    pub(crate) fn clear_bindings(&mut self) {
        // SAFETY: the statement is alive. The call cannot fail.
        unsafe { ffi::sqlite3_clear_bindings(self.raw()) };
    }

    /// Runs to the next row (`true`) or to the end (`false`).
    ///
    /// # Errors
    /// The statement fails, which ends its execution.
    pub(crate) fn step(&mut self) -> Result<bool, SqliteError> {
        // SAFETY: the statement is alive and its connection is used by this thread.
        match unsafe { ffi::sqlite3_step(self.raw()) } {
            ffi::SQLITE_ROW => Ok(true),
            ffi::SQLITE_DONE => Ok(false),
            code => Err(self.error(code)),
        }
    }

    /// Resets the statement if it is running. (The return code only repeats the error of the last step.)
    pub(crate) fn reset(&mut self) {
        // SAFETY: `self` owns the statement, which is finalized only on drop.
        unsafe { ffi::sqlite3_reset(self.raw()) };
    }

    /// How many columns the statement yields; 0 for one that yields none.
    pub(crate) fn column_count(&self) -> usize {
        // SAFETY: `self` owns the statement, which is finalized only on drop.
        usize::try_from(unsafe { ffi::sqlite3_column_count(self.raw()) }).unwrap_or_default()
    }

    /// Describes the columns. After a change of the schema the first step recompiles the statement, so call this after
    /// that step.
    pub(crate) fn columns(&mut self) -> &[Column] {
        let recompiled = self.recompilations();
        if self.columns_generation != Some(recompiled) {
            self.columns = (0..self.column_count()).map(|index| self.describe(index)).collect();
            self.columns_generation = Some(recompiled);
        }
        &self.columns
    }

    /// How often SQLite has compiled the statement again, as it does after a change of the schema.
    pub(crate) fn recompilations(&self) -> c_int {
        self.status(ffi::SQLITE_STMTSTATUS_REPREPARE, false)
    }

    /// The value of a column of the current row.
    pub(crate) fn value(&self, column: usize) -> ValueRef<'_> {
        let column = c_int::try_from(column).unwrap_or(c_int::MAX);
        let statement = self.raw();
        // SAFETY: the statement is alive; out of range or without a row SQLite returns NULL.
        match unsafe { ffi::sqlite3_column_type(statement, column) } {
            ffi::SQLITE_INTEGER => {
                // SAFETY: the statement is alive; SQLite checks the column number.
                let integer = unsafe { ffi::sqlite3_column_int64(statement, column) };
                ValueRef::Integer(integer)
            }
            ffi::SQLITE_FLOAT => {
                // SAFETY: the statement is alive; SQLite checks the column number.
                let real = unsafe { ffi::sqlite3_column_double(statement, column) };
                ValueRef::Real(real)
            }
            ffi::SQLITE_TEXT => {
                // SAFETY: the statement is alive; SQLite checks the column number.
                let text = unsafe { ffi::sqlite3_column_text(statement, column) };
                ValueRef::Text(self.bytes(text.cast(), column))
            }
            ffi::SQLITE_BLOB => {
                // SAFETY: the statement is alive; SQLite checks the column number.
                let blob = unsafe { ffi::sqlite3_column_blob(statement, column) };
                ValueRef::Blob(self.bytes(blob, column))
            }
            _ => ValueRef::Null,
        }
    }

    /// Copies the current row.
    pub(crate) fn owned_row(&self) -> Vec<Value> {
        (0..self.column_count()).map(|column| self.value(column).to_owned()).collect()
    }

    /// Whether the statement has ever scanned a table or an index without a constraint.
    pub(crate) fn has_scanned(&self) -> bool {
        self.status(ffi::SQLITE_STMTSTATUS_FULLSCAN_STEP, false) != 0
    }

    /// The rows visited by full scans, and to build automatic indexes, since the last call. SQLite counts the moves from
    /// one row to the next, so a scan that is repeated lacks one row for each repetition.
    pub(crate) fn take_scanned_rows(&mut self) -> u64 {
        let counters = [ffi::SQLITE_STMTSTATUS_FULLSCAN_STEP, ffi::SQLITE_STMTSTATUS_AUTOINDEX];
        let moves = counters.map(|counter| u64::from(self.status(counter, true).cast_unsigned()));
        moves.into_iter().map(|moves| moves + u64::from(moves > 0)).sum()
    }

    /// Reads the current row only for the side effects: for instance, SQLite expands a blob of zeros when it is first
    /// read.
    pub(crate) fn read_row(&self) {
        for column in 0..self.column_count() {
            self.value(column);
        }
    }

    /// Whether SQLite reports that the statement makes no direct changes to the database file.
    pub(crate) fn is_read_only(&self) -> bool {
        // SAFETY: `self` owns the statement, which is finalized only on drop.
        unsafe { ffi::sqlite3_stmt_readonly(self.raw()) != 0 }
    }

    /// Whether the statement is EXPLAIN or EXPLAIN QUERY PLAN.
    pub(crate) fn is_explain(&self) -> bool {
        // SAFETY: `self` owns the statement, which is finalized only on drop.
        unsafe { ffi::sqlite3_stmt_isexplain(self.raw()) != 0 }
    }

    /// Whether the statement is a DELETE that truncates its table without visiting the rows.
    pub(crate) fn empties_table(&self) -> bool {
        // SAFETY: `self` owns the statement, which is finalized only on drop.
        !self.is_explain() && unsafe { rq_empties_table(self.raw()) != 0 }
    }

    /// Calls `visit` with the root page of each b-tree that the statement and its triggers can open
    /// in the main database, and with whether they can write it. Returns whether the statement
    /// reads nothing else, apart from its parameters and the clock.
    pub(crate) fn visit_trees<F: FnMut(u32, bool)>(&self, mut visit: F) -> bool {
        unsafe extern "C" fn call<F: FnMut(u32, bool)>(
            visit: *mut c_void,
            root_page: u32,
            is_written: bool,
        ) {
            // SAFETY: the context is the closure of `visit_trees`, which nothing else uses now.
            let visit = unsafe { &mut *visit.cast::<F>() };
            visit(root_page, is_written);
        }
        // SAFETY: `self` owns the statement, and the context is used only during the call.
        unsafe { rq_visit_trees(self.raw(), call::<F>, (&raw mut visit).cast()) != 0 }
    }

    /// Whether a failed statement keeps its earlier changes, as with `OR FAIL` and `RAISE(FAIL)`. Valid only before
    /// [`reset`](Self::reset).
    pub(crate) fn keeps_changes(&self) -> bool {
        // SAFETY: `self` owns the statement, which is finalized only on drop.
        unsafe { rq_keeps_changes(self.raw()) != 0 }
    }

    /// Whether some of this statement's writes may remain after `error`. Within a transaction SQLite can undo a statement
    /// only if it expected it to fail: it expects failed constraints, but not a value of the wrong type.
    pub(crate) fn may_leave_partial_changes(&self, error: &SqliteError) -> bool {
        let is_expected = error.primary() == ffi::SQLITE_CONSTRAINT
            && error.code != ffi::SQLITE_CONSTRAINT_DATATYPE;
        // SAFETY: `self` owns the statement, which is finalized only on drop.
        !is_expected && !self.is_read_only() && unsafe { rq_has_statement_journal(self.raw()) } == 0
    }

    /// Sets the counter of VM steps to 0. A progress handler counts from it, so a budget is only
    /// exact if this is called before the statement runs.
    pub(crate) fn reset_steps(&mut self) {
        self.status(ffi::SQLITE_STMTSTATUS_VM_STEP, true);
    }

    /// How many VM steps were taken since [`reset_steps`](Self::reset_steps), modulo 2³².
    pub(crate) fn steps(&self) -> u64 {
        u64::from(self.status(ffi::SQLITE_STMTSTATUS_VM_STEP, false).cast_unsigned())
    }

    /// How many VM steps were taken since [`steps`](Self::steps) returned `earlier`, modulo 2³².
    pub(crate) fn steps_since(&self, earlier: u64) -> u64 {
        self.steps().wrapping_sub(earlier) & u64::from(u32::MAX)
    }

    fn status(&self, counter: c_int, reset: bool) -> c_int {
        // SAFETY: `self` owns the statement, which is finalized only on drop.
        unsafe { ffi::sqlite3_stmt_status(self.raw(), counter, c_int::from(reset)) }
    }

    fn describe(&self, index: usize) -> Column {
        let index = c_int::try_from(index).unwrap_or(c_int::MAX);
        let statement = self.raw();
        let text = |call: ColumnText| {
            // SAFETY: the statement is alive; out of range SQLite returns null.
            let text = unsafe { call(statement, index) };
            // SAFETY: the string lives until the statement is recompiled or finalized.
            unsafe { copy_string(text) }
        };
        let name = text(ffi::sqlite3_column_name);
        let declared_type = text(ffi::sqlite3_column_decltype);
        let table = text(ffi::sqlite3_column_table_name);
        Column { name: name.unwrap_or_default(), declared_type, table }
    }

    /// The bytes at a pointer that SQLite returned for a column, valid until the statement is stepped or reset.
    fn bytes(&self, start: *const c_void, column: c_int) -> &[u8] {
        // SAFETY: the statement is alive; the length is requested after the pointer, as SQLite requires.
        let length = unsafe { ffi::sqlite3_column_bytes(self.raw(), column) };
        let length = usize::try_from(length).unwrap_or_default();
        if start.is_null() || length == 0 {
            return &[];
        }
        // SAFETY: SQLite guarantees that `length` bytes are readable; the borrow of `self` prevents stepping or
        // resetting the statement meanwhile.
        unsafe { slice::from_raw_parts(start.cast(), length) }
    }

    fn error(&self, code: c_int) -> SqliteError {
        // SAFETY: `self` owns the statement, which is finalized only on drop.
        let database = unsafe { ffi::sqlite3_db_handle(self.raw()) };
        error_of(database, code)
    }

    fn raw(&self) -> *mut ffi::sqlite3_stmt {
        self.statement.as_ptr()
    }
}

impl Drop for PreparedStatement {
    fn drop(&mut self) {
        // SAFETY: the statement is alive and not used after this.
        unsafe { ffi::sqlite3_finalize(self.raw()) };
    }
}

impl fmt::Debug for PreparedStatement {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("PreparedStatement")
            .field("parameters", &self.parameters)
            .finish_non_exhaustive()
    }
}

fn bind_text(statement: *mut ffi::sqlite3_stmt, index: c_int, text: &[u8]) -> c_int {
    let (start, length) = (text.as_ptr().cast(), text.len() as u64);
    // SAFETY: SQLite copies `length` bytes before it returns; a slice's pointer is never null.
    unsafe {
        ffi::sqlite3_bind_text64(
            statement,
            index,
            start,
            length,
            ffi::SQLITE_TRANSIENT(),
            TEXT_ENCODING,
        )
    }
}

/// `SQLITE_UTF8`, in the type that the call expects.
#[expect(clippy::cast_possible_truncation, reason = "the constant is 1")]
const TEXT_ENCODING: u8 = ffi::SQLITE_UTF8 as u8;

fn bind_blob(statement: *mut ffi::sqlite3_stmt, index: c_int, blob: &[u8]) -> c_int {
    let (start, length) = (blob.as_ptr().cast(), blob.len() as u64);
    // SAFETY: SQLite copies `length` bytes before it returns.
    unsafe { ffi::sqlite3_bind_blob64(statement, index, start, length, ffi::SQLITE_TRANSIENT()) }
}

/// Copies a string SQLite owns.
///
/// # Safety
/// `text` is null or ends with a NUL byte and stays valid during the call.
unsafe fn copy_string(text: *const c_char) -> Option<String> {
    if text.is_null() {
        return None;
    }
    // SAFETY: the pointer is not null, so it points to a valid NUL-terminated string.
    let text = unsafe { CStr::from_ptr(text) };
    Some(text.to_string_lossy().into_owned())
}

/// The error a connection has just reported.
pub(crate) fn error_of(database: *mut ffi::sqlite3, code: c_int) -> SqliteError {
    // SAFETY: the handle is alive; it may be null, SQLite then reports "out of memory".
    let message = unsafe { ffi::sqlite3_errmsg(database) };
    // SAFETY: the message ends with a NUL byte and is valid until the next call on the connection.
    let message = unsafe { copy_string(message) }.unwrap_or_default();
    // SAFETY: the connection is open and used by this thread.
    let extended = unsafe { ffi::sqlite3_extended_errcode(database) };
    let code = if extended & 0xff == code & 0xff { extended } else { code };
    SqliteError::from_last_call(code, message)
}

/// Caches compiled statements of one connection by their text; the least recently used is dropped first.
pub(crate) struct StatementCache {
    entries: HashMap<Box<str>, CacheEntry>,
    capacity: usize,
    uses: u64,
}

struct CacheEntry {
    statement: Option<PreparedStatement>,
    tail: usize,
    last_use: u64,
}

impl StatementCache {
    /// An empty cache that keeps at most `capacity` statements.
    pub(crate) fn new(capacity: usize) -> Self {
        Self { entries: HashMap::new(), capacity, uses: 0 }
    }

    /// Takes the first statement of the rest of `text` out of the cache, or compiles it. Return it with
    /// [`put`](Self::put) to have it cached.
    ///
    /// # Errors
    /// Like [`CompiledStatement::new`].
    pub(crate) fn take(
        &mut self,
        connection: &Connection,
        text: &mut SqlText<'_>,
    ) -> Result<CompiledStatement, SqliteError> {
        // A text too long to be kept is not looked up: hashing it takes time.
        let cache_key = Some(text.rest()).filter(|rest| rest.len() <= LONGEST_CACHED_TEXT);
        match cache_key.and_then(|rest| self.entries.remove_entry(rest)) {
            Some((text, CacheEntry { statement, tail, .. })) => {
                Ok(CompiledStatement { text: Some(text), is_uncacheable: false, statement, tail })
            }
            None => CompiledStatement::new(connection, text),
        }
    }

    /// Returns a statement to the cache after use, resetting it and clearing its bindings.
    pub(crate) fn put(&mut self, compiled: CompiledStatement) {
        let CompiledStatement { text: Some(text), mut statement, tail, .. } = compiled else {
            return;
        };
        if let Some(statement) = &mut statement {
            statement.reset();
            statement.clear_bindings();
        }
        if self.entries.len() >= self.capacity {
            self.evict_oldest();
        }
        self.uses += 1;
        self.entries.insert(text, CacheEntry { statement, tail, last_use: self.uses });
    }

    /// Evicts the least recently used statement. This scans a few dozen entries, but only when the cache is full.
    fn evict_oldest(&mut self) {
        let oldest = self.entries.iter().min_by_key(|(_, entry)| entry.last_use);
        if let Some(text) = oldest.map(|(text, _)| text.clone()) {
            self.entries.remove(&text);
        }
    }
}

impl fmt::Debug for StatementCache {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("StatementCache")
            .field("entries", &self.entries.len())
            .finish_non_exhaustive()
    }
}
