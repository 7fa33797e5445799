//! Records which rows an entry changes, for change data capture and for the history of writes (`history`).
//!
//! SQLite calls a hook before it changes a row. Other members may have no listener, so recording must not influence
//! results, pages or budgets:
//!
//! - SQLite is patched to compile the same program with and without a hook (`build/patches.rs`).
//! - When SQLite truncates a table, it visits no rows. For change data capture they are read beforehand, and if a
//!   trigger truncates the table, a single change reports that. The history scans the table just before it is cleared.
//! - SQLite reports no rows of a table that it drops or fills from a SELECT. `unlisted` reports those tables.
//! - What the hook allocates is not charged to the statement.

#![expect(unsafe_code, reason = "calls functions of SQLite for which rusqlite needs another build")]

mod unlisted;

use std::{
    ffi::{CStr, CString, c_char, c_int, c_uint, c_void},
    ptr, slice,
    sync::{
        Arc, Mutex, MutexGuard,
        atomic::{AtomicBool, AtomicPtr, Ordering},
    },
};

use rq_history::row::{Operation, Side, is_identical};
use rq_sql::{ChangeKind, ChangedTable, RowChange, Value, ValueRef, frozen::token};
use rq_sync::lock;
use rusqlite::{Connection, ffi};

use self::unlisted::UnlistedRows;
use crate::{
    apply::facts::StatementFacts,
    apply::history::{
        HistoryRecorder,
        catalog::Catalog,
        in_place::{EMPTY_BUFFER, RowInPlace},
        pending::Mark,
        schema_watch::SchemaWatch,
    },
    error::SqliteError,
    memory,
    statement::prepared::PreparedStatement,
};

/// The maximum number of bytes of changes recorded for one entry, or for one write of a chain. If there are more,
/// none of the entry's changes are recorded.
const BYTES_MAX: usize = 64 << 20;

/// The error reported for rows that a trigger deleted by truncating their table.
const TRUNCATED_BY_TRIGGER: &str =
    "a trigger deleted all rows of the table at once; they are not listed";
/// The error reported for a row whose last value is a `zeroblob()`. Its record is not expanded, because the memory
/// would be charged to the statement.
const ZEROBLOB_NOT_LISTED: &str = "the row ends in a zeroblob(); its values are not listed";

/// The operation with which the hook learns that a table is about to be cleared or dropped.
const CLEAR: c_int = 1000;
/// The operation with which the hook learns that a virtual table is about to be written.
const VIRTUAL_WRITE: c_int = 1001;
/// What `sqlite3_preupdate_blobwrite` returns for the rows of a table that is about to be cleared.
const CLEARED_ROW: c_int = c_int::MAX;

type PreUpdateCallback = unsafe extern "C" fn(
    *mut c_void,
    *mut ffi::sqlite3,
    c_int,
    *const c_char,
    *const c_char,
    i64,
    i64,
);

type TraceCallback = unsafe extern "C" fn(c_uint, *mut c_void, *mut c_void, *mut c_void) -> c_int;

type ReadValue =
    unsafe extern "C" fn(*mut ffi::sqlite3, c_int, *mut *mut ffi::sqlite3_value) -> c_int;

unsafe extern "C" {
    fn sqlite3_preupdate_hook(
        database: *mut ffi::sqlite3,
        hook: Option<PreUpdateCallback>,
        argument: *mut c_void,
    ) -> *mut c_void;
    fn sqlite3_preupdate_blobwrite(database: *mut ffi::sqlite3) -> c_int;
    fn sqlite3_preupdate_depth(database: *mut ffi::sqlite3) -> c_int;
    fn sqlite3_preupdate_old(
        database: *mut ffi::sqlite3,
        column: c_int,
        value: *mut *mut ffi::sqlite3_value,
    ) -> c_int;
    fn sqlite3_preupdate_new(
        database: *mut ffi::sqlite3,
        column: c_int,
        value: *mut *mut ffi::sqlite3_value,
    ) -> c_int;
    fn rq_stored_column(
        database: *mut ffi::sqlite3,
        table: *const c_char,
        column: c_int,
        name: *mut *const c_char,
    ) -> c_int;
    fn rq_rowid_name(database: *mut ffi::sqlite3, table: *const c_char) -> *const c_char;
    fn rq_table_name(database: *mut ffi::sqlite3, table: *const c_char) -> *const c_char;
    fn rq_is_shadow_table(database: *mut ffi::sqlite3, table: *const c_char) -> c_int;
    fn rq_may_be_emptied(database: *mut ffi::sqlite3, table: *const c_char) -> c_int;
    fn rq_expand_zeros(database: *mut ffi::sqlite3) -> c_int;
    fn rq_unterminated_text(value: *mut ffi::sqlite3_value) -> *const c_void;
    fn rq_report_all_rows(
        database: *mut ffi::sqlite3,
        table: *const c_char,
        marker: c_int,
    ) -> c_int;
    fn rq_inserts_zeros(database: *mut ffi::sqlite3) -> c_int;
}

/// A savepoint of the writer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Savepoint {
    /// The savepoint around a transaction unit.
    Unit,
    /// A client's savepoint at this depth.
    Client(usize),
}

/// The changes of the entry that is being applied.
#[derive(Debug, Default)]
pub(crate) struct ChangeRecorder {
    hook: Arc<PreUpdateHook>,
    /// The open savepoints, each with what was recorded before it.
    savepoints: Vec<(Savepoint, RecordedLength)>,
    /// What was recorded before the running statement.
    before_statement: RecordedLength,
    schema_watch: Option<SchemaWatch>,
    unlisted_rows: Option<UnlistedRows>,
}

/// How much is recorded at some point.
#[derive(Clone, Copy, Debug, Default)]
struct RecordedLength {
    changes: usize,
    history: Mark,
}

impl ChangeRecorder {
    /// The recorder of the history.
    pub(crate) fn history(&self) -> MutexGuard<'_, HistoryRecorder> {
        lock(&self.hook.history)
    }

    /// Sets whether the changes of the next entry are recorded.
    pub(crate) fn listen(&mut self, on: bool) {
        self.set_listening(on);
        self.clear();
    }

    /// Pauses or resumes the recording for the listener, and keeps the changes so far.
    pub(crate) fn set_listening(&mut self, on: bool) {
        self.hook.has_listener.store(on, Ordering::Relaxed);
    }

    /// Whether changes are recorded for the listener.
    pub(crate) fn is_on(&self) -> bool {
        self.hook.has_listener.load(Ordering::Relaxed)
    }

    /// Discards all recorded changes, because the entry is run again from the start.
    pub(crate) fn clear(&mut self) {
        self.savepoints.clear();
        self.history().restart(None);
        *self.hook.recorded() = ChangeBuffer::default();
    }

    /// Gives the next write of a chain a limit of its own. The chain ends before its earlier writes hold much memory.
    pub(crate) fn renew_limit(&self) {
        self.hook.recorded().bytes = 0;
    }

    /// Returns the recorded changes, or the reason why they are unavailable.
    pub(crate) fn take(&mut self) -> Result<Vec<RowChange>, &'static str> {
        let ChangeBuffer { changes, loss_reason, .. } = std::mem::take(&mut *self.hook.recorded());
        loss_reason.map_or(Ok(changes), Err)
    }

    /// Records that a savepoint was opened.
    pub(crate) fn open(&mut self, savepoint: Savepoint) {
        self.savepoints.push((savepoint, self.length()));
    }

    /// Records that a savepoint was released, with those above it.
    pub(crate) fn release(&mut self, savepoint: Savepoint) {
        if let Some(place) = self.position_of(savepoint) {
            self.savepoints.truncate(place);
        }
    }

    /// Discards the changes undone by a rollback to a savepoint. The savepoint stays open.
    pub(crate) fn roll_back_to(&mut self, savepoint: Savepoint) {
        if let Some(place) = self.position_of(savepoint) {
            self.truncate(self.savepoints[place].1);
            self.savepoints.truncate(place + 1);
        }
    }

    fn length(&self) -> RecordedLength {
        RecordedLength {
            changes: self.hook.recorded().changes.len(),
            history: self.history().mark(),
        }
    }

    fn truncate(&self, length: RecordedLength) {
        self.hook.recorded().changes.truncate(length.changes);
        self.history().roll_back_to(length.history);
    }

    fn position_of(&self, savepoint: Savepoint) -> Option<usize> {
        self.savepoints.iter().rposition(|(open, _)| *open == savepoint)
    }

    /// Remembers the schema before a statement that may change it.
    pub(crate) fn watch_schema(&mut self, connection: &Connection, facts: &StatementFacts) {
        let watch = SchemaWatch::begin(connection, facts, &mut self.history());
        self.schema_watch = watch;
        self.unlisted_rows = self.expect_unlisted_rows(connection, facts);
    }

    /// Records how the schema differs from that at [`Self::watch_schema`].
    pub(crate) fn record_schema_changes(&mut self, connection: &Connection) {
        if let Some(expected) = self.unlisted_rows.take() {
            self.record_unlisted_rows(connection, expected);
        }

        let Some(watch) = self.schema_watch.take() else { return };
        let history = &mut *self.history();
        for note in watch.finish(connection, history) {
            history.add_note(note);
        }
    }

    /// Starts recording a statement's changes. `truncated_table` is the table that the statement truncates, if any.
    pub(crate) fn begin_statement(
        &mut self,
        connection: &Connection,
        truncated_table: Option<&str>,
    ) -> Result<(), SqliteError> {
        self.before_statement = self.length();
        if !self.is_on() && !self.history().is_on() {
            return Ok(());
        }
        let mut recorded = self.hook.recorded();
        // The table's columns may have been altered since it was last described.
        recorded.table = None;
        // SAFETY: the handle is used only by this thread, until `end_statement`.
        let database = unsafe { connection.handle() };
        if let Some(table) = truncated_table.filter(|_| self.is_on()) {
            match recorded.add_all(connection, database, table) {
                // The statement itself may still succeed.
                Err(error) if !error.is_local() => {
                    recorded.lose("a table was emptied whose rows cannot be listed");
                }
                added => added?,
            }
        }
        drop(recorded);
        self.hook.database.store(database, Ordering::Relaxed);
        self.hook.set(true);
        Ok(())
    }

    /// Stops recording the statement's changes.
    pub(crate) fn end_statement(&mut self) {
        self.hook.set(false);
        self.hook.database.store(ptr::null_mut(), Ordering::Relaxed);
    }

    /// Discards the last statement's changes, because SQLite has rolled it back.
    pub(crate) fn drop_statement(&mut self) {
        self.truncate(self.before_statement);
    }
}

/// The state behind SQLite's pre-update hook.
#[derive(Debug, Default)]
struct PreUpdateHook {
    /// The connection, while a statement runs whose changes are recorded.
    database: AtomicPtr<ffi::sqlite3>,
    has_listener: AtomicBool,
    recorded: Mutex<ChangeBuffer>,
    history: Mutex<HistoryRecorder>,
}

impl PreUpdateHook {
    fn set(&self, on: bool) {
        let database = self.database.load(Ordering::Relaxed);
        if database.is_null() {
            return;
        }
        let hook: Option<PreUpdateCallback> = if on { Some(before_change) } else { None };
        // SAFETY: the connection is open, and `self` does not move until the hook is removed.
        unsafe { sqlite3_preupdate_hook(database, hook, self.argument()) };
        let on = on && self.has_listener.load(Ordering::Relaxed);
        let events = if on { ffi::SQLITE_TRACE_STMT } else { 0 };
        let call: Option<TraceCallback> = if on { Some(on_statement_start) } else { None };
        // SAFETY: the connection is open, and `self` does not move until the callbacks are removed.
        unsafe { ffi::sqlite3_trace_v2(database, events, call, self.argument()) };
    }

    /// Passes a call of the hook to the history.
    ///
    /// # Safety
    /// Must be called from within the hook, with its arguments.
    unsafe fn record_history(
        &self,
        database: *mut ffi::sqlite3,
        operation: c_int,
        table: &CStr,
        rowids: [i64; 2],
    ) {
        let mut history = lock(&self.history);
        if !history.is_on() {
            return;
        }
        // SAFETY: SQLite calls the hook from the thread that uses the connection.
        let catalog = unsafe { Catalog::from_handle(database) };
        let operation = match operation {
            CLEAR | VIRTUAL_WRITE => {
                let wants_rows = history.touch(catalog, table) && operation == CLEAR;
                drop(history);
                if !wants_rows {
                    return;
                }
                // SAFETY: a write transaction is open, and the lock is released for the nested calls of the hook.
                let code = unsafe { rq_report_all_rows(database, table.as_ptr(), CLEARED_ROW) };
                if code != ffi::SQLITE_OK {
                    lock(&self.history).fail();
                }
                return;
            }
            ffi::SQLITE_INSERT => Operation::Insert,
            ffi::SQLITE_DELETE => Operation::Delete,
            _ => Operation::Update,
        };
        // SAFETY: called within the hook, for a row.
        if (0..CLEARED_ROW).contains(&unsafe { sqlite3_preupdate_blobwrite(database) }) {
            return;
        }
        // SAFETY: called within the hook, for a row.
        if unsafe { rq_expand_zeros(database) } != ffi::SQLITE_OK {
            return history.fail();
        }
        let mut old_values = EMPTY_BUFFER;
        let mut new_values = EMPTY_BUFFER;
        // SAFETY: called within the hook, for a row that is encoded before the hook returns.
        let old_row = unsafe { RowInPlace::read(database, Side::Before, &mut old_values) };
        // SAFETY: called within the hook, for a row that is encoded before the hook returns.
        let new_row = unsafe { RowInPlace::read(database, Side::After, &mut new_values) };
        // SAFETY: called within the hook, for a row.
        let is_in_trigger =
            operation == Operation::Update && unsafe { sqlite3_preupdate_depth(database) } > 0;
        history.add_row(catalog, table, operation, is_in_trigger, |column, side| {
            let Some(column) = column else {
                return Some(ValueRef::Integer(rowids[side as usize]));
            };
            let read: ReadValue =
                if side == Side::Before { sqlite3_preupdate_old } else { sqlite3_preupdate_new };
            let row = if side == Side::Before { &old_row } else { &new_row };
            let Some(in_place) = row.get(column) else {
                // SAFETY: called within the hook, and the value is encoded before the hook returns.
                return unsafe { value(database, column, read) };
            };
            // In a debug build, every test that writes compares the two ways of reading.
            if cfg!(debug_assertions) {
                // SAFETY: called within the hook, and the value is not kept.
                let copy = unsafe { value(database, column, read) };
                let is_same = copy.is_none_or(|copy| is_identical(copy, in_place));
                debug_assert!(is_same, "SQLite reads {copy:?}, not {in_place:?}");
            }
            Some(in_place)
        });
    }

    fn argument(&self) -> *mut c_void {
        ptr::from_ref(self).cast_mut().cast()
    }

    /// Locks the recorded changes.
    fn recorded(&self) -> MutexGuard<'_, ChangeBuffer> {
        lock(&self.recorded)
    }
}

#[derive(Debug, Default)]
struct ChangeBuffer {
    changes: Vec<RowChange>,
    /// The approximate memory used by the changes that count towards the limit, including those that were rolled back.
    bytes: usize,
    /// The reason why the changes are unavailable, if they are.
    loss_reason: Option<&'static str>,
    /// The table of the last change.
    table: Option<TableInfo>,
}

/// The cached description of a table.
#[derive(Clone, Debug)]
struct TableInfo {
    table: Arc<ChangedTable>,
    /// The indexes of the table's stored columns.
    columns: Arc<[c_int]>,
    /// Whether the table is a shadow table of a virtual table. Changes to those are not reported.
    is_shadow: bool,
}

impl ChangeBuffer {
    fn add(&mut self, change: RowChange) {
        if self.loss_reason.is_some() {
            return;
        }
        let is_emptied = |last: &RowChange| {
            last.error.as_deref() == Some(TRUNCATED_BY_TRIGGER)
                && last.table.name == change.table.name
        };
        // The table is not truncated after all, or is truncated a second time.
        if change.kind == ChangeKind::Delete && self.changes.last().is_some_and(is_emptied) {
            self.changes.pop();
        }
        self.bytes += change.bytes();
        self.changes.push(change);
        if self.bytes > BYTES_MAX {
            self.lose("the entry changed more rows than are recorded for one entry");
        }
    }

    fn lose(&mut self, reason: &'static str) {
        *self = Self { loss_reason: Some(reason), ..Self::default() };
    }

    /// Describes a table of the main database.
    ///
    /// # Safety
    /// The connection is alive and used by this thread.
    unsafe fn describe(&mut self, database: *mut ffi::sqlite3, name: &CStr) -> TableInfo {
        if let Some(described) = &self.table
            && described.table.name.as_bytes() == name.to_bytes()
        {
            return described.clone();
        }
        let (mut columns, mut numbers) = (Vec::new(), Vec::new());
        for number in 0.. {
            let mut column = ptr::null();
            // SAFETY: the connection is open and used by this thread; `name` ends in a NUL byte.
            match unsafe { rq_stored_column(database, name.as_ptr(), number, &raw mut column) } {
                ..0 => break,
                0 => {}
                1.. => {
                    // SAFETY: the name belongs to the schema, which does not change meanwhile.
                    columns.push(unsafe { text(column) }.unwrap_or_default());
                    numbers.push(number);
                }
            }
        }
        // SAFETY: the connection is open and used by this thread; `name` ends in a NUL byte.
        let spelled = unsafe { rq_table_name(database, name.as_ptr()) };
        // SAFETY: the name belongs to the schema.
        let spelled = unsafe { text(spelled) };
        let name_given = || name.to_string_lossy().into_owned();
        let table = ChangedTable { name: spelled.unwrap_or_else(name_given), columns };
        let described = TableInfo {
            table: Arc::new(table),
            columns: numbers.into(),
            // SAFETY: the connection is open and used by this thread; `name` ends in a NUL byte.
            is_shadow: unsafe { rq_is_shadow_table(database, name.as_ptr()) } != 0,
        };
        self.table.insert(described).clone()
    }

    /// Records that all rows of a table are deleted.
    fn add_all(
        &mut self,
        connection: &Connection,
        database: *mut ffi::sqlite3,
        table: &str,
    ) -> Result<(), SqliteError> {
        let Ok(name) = CString::new(table) else { return Ok(()) };
        // SAFETY: the connection is alive and used by this thread.
        let TableInfo { table, is_shadow, .. } = unsafe { self.describe(database, &name) };
        if is_shadow {
            return Ok(());
        }
        // SAFETY: the connection is open and used by this thread; `name` ends in a NUL byte.
        let rowid = unsafe { rq_rowid_name(database, name.as_ptr()) };
        // SAFETY: `rowid` is null or points to a static, NUL-terminated string of SQLite.
        let rowid = unsafe { text(rowid) };
        let mut columns = vec![rowid.unwrap_or_else(|| "0".to_owned())];
        columns.extend(
            table.columns.iter().map(|column| rq_sql::frozen::quoting::quote_identifier(column)),
        );
        let sql = format!(
            "SELECT {} FROM main.{}",
            columns.join(", "),
            rq_sql::frozen::quoting::quote_identifier(&table.name)
        );
        let mut rows = PreparedStatement::internal(connection, &sql)?;
        while self.loss_reason.is_none() && rows.step()? {
            let old_rowid = match rows.value(0) {
                ValueRef::Integer(rowid) => rowid,
                _ => 0,
            };
            self.add(RowChange {
                table: Arc::clone(&table),
                kind: ChangeKind::Delete,
                old_rowid,
                new_rowid: 0,
                before: (1..columns.len()).map(|column| rows.value(column).to_owned()).collect(),
                after: Vec::new(),
                error: None,
            });
        }
        Ok(())
    }
}

/// The pre-update hook: SQLite calls it before it changes a row.
unsafe extern "C" fn before_change(
    argument: *mut c_void,
    database: *mut ffi::sqlite3,
    operation: c_int,
    schema: *const c_char,
    table: *const c_char,
    old_rowid: i64,
    new_rowid: i64,
) {
    let _uncharged = memory::UnchargedScope::begin();
    // SAFETY: the argument is the hook, which lives as long as it is set.
    let hook = unsafe { &*argument.cast::<PreUpdateHook>() };
    // SAFETY: SQLite passes names that end in a NUL byte.
    let schema = unsafe { CStr::from_ptr(schema) };
    // SAFETY: SQLite passes a table name that ends in a NUL byte.
    let name = unsafe { CStr::from_ptr(table) };
    if schema.to_bytes() != b"main" {
        return;
    }
    // SAFETY: this is the hook.
    unsafe { hook.record_history(database, operation, name, [old_rowid, new_rowid]) };
    if !hook.has_listener.load(Ordering::Relaxed) || matches!(operation, CLEAR | VIRTUAL_WRITE) {
        return;
    }
    let mut recorded = hook.recorded();
    if recorded.loss_reason.is_some() {
        return;
    }
    // SQLite reports an incremental BLOB write as a DELETE. Only extensions do such writes, to their own tables.
    // This also skips the rows of a cleared table.
    // SAFETY: called within the hook.
    if unsafe { sqlite3_preupdate_blobwrite(database) } >= 0 {
        return;
    }
    // SAFETY: SQLite calls this from the thread that uses the connection.
    let TableInfo { table, columns, is_shadow } = unsafe { recorded.describe(database, name) };
    if is_shadow {
        return;
    }
    let (kind, old_rowid, new_rowid) = match operation {
        ffi::SQLITE_INSERT => (ChangeKind::Insert, 0, new_rowid),
        ffi::SQLITE_DELETE => (ChangeKind::Delete, old_rowid, 0),
        _ => (ChangeKind::Update, old_rowid, new_rowid),
    };
    // SAFETY: the pre-update hook is running, on the thread that uses the connection.
    let has_zeros = unsafe { rq_inserts_zeros(database) } != 0;
    let row = |wanted: bool, read: ReadValue| {
        if !wanted || has_zeros {
            return Some(Vec::new());
        }
        // SAFETY: the pre-update hook is running, on the thread that uses the connection.
        let values = columns.iter().map(|column| unsafe { value(database, *column, read) });
        values.map(|value| value.map(ValueRef::to_owned)).collect::<Option<Vec<Value>>>()
    };
    let before = row(kind != ChangeKind::Insert, sqlite3_preupdate_old);
    let after = row(kind != ChangeKind::Delete, sqlite3_preupdate_new);
    let (Some(before), Some(after)) = (before, after) else {
        recorded.lose("memory ran out while the changes of the entry were recorded");
        return;
    };
    let error = has_zeros.then(|| ZEROBLOB_NOT_LISTED.to_owned());
    recorded.add(RowChange { table, kind, old_rowid, new_rowid, before, after, error });
}

/// The trace callback: SQLite calls it when a statement or a trigger step starts.
unsafe extern "C" fn on_statement_start(
    _event: c_uint,
    argument: *mut c_void,
    _statement: *mut c_void,
    text: *mut c_void,
) -> c_int {
    let _uncharged = memory::UnchargedScope::begin();
    // SAFETY: the argument is the hook, which lives as long as the callback is set.
    let hook = unsafe { &*argument.cast::<PreUpdateHook>() };
    // SAFETY: SQLite passes the text of the statement, which ends in a NUL byte.
    let text = unsafe { CStr::from_ptr(text.cast()) };
    // SQLite reports a trigger step as an SQL comment.
    let step = text.to_bytes().strip_prefix(b"-- ").and_then(|step| str::from_utf8(step).ok());
    if let Some(name) = step.and_then(truncated_table).and_then(|name| CString::new(name).ok()) {
        let (database, mut recorded) = (hook.database.load(Ordering::Relaxed), hook.recorded());
        // SAFETY: a statement is running on the connection, on this thread.
        if unsafe { rq_may_be_emptied(database, name.as_ptr()) } == 0 {
            return 0;
        }
        // SAFETY: the connection is open and used by this thread.
        let table = unsafe { recorded.describe(database, &name) }.table;
        let error = Some(TRUNCATED_BY_TRIGGER.to_owned());
        let (kind, before, after) = (ChangeKind::Delete, Vec::new(), Vec::new());
        recorded.add(RowChange { table, kind, old_rowid: 0, new_rowid: 0, before, after, error });
    }
    0
}

/// The table that a trigger step truncates, if any.
fn truncated_table(step: &str) -> Option<String> {
    let mut tokens = token::tokens(step).filter(token::Token::is_significant);
    let is_delete = tokens.next()?.is_word("delete") && tokens.next()?.is_word("from");
    let name = tokens.next()?.name()?.into_owned();
    (is_delete && tokens.next().is_none()).then_some(name)
}

/// Reads a value of the row that is being changed; `None` if out of memory.
///
/// # Safety
/// Must be called from within the hook, and `'a` must end before the hook returns.
unsafe fn value<'a>(
    database: *mut ffi::sqlite3,
    column: c_int,
    read: ReadValue,
) -> Option<ValueRef<'a>> {
    let mut value = ptr::null_mut();
    // SAFETY: the pre-update hook is running on this connection.
    if unsafe { read(database, column, &raw mut value) } != ffi::SQLITE_OK {
        return None;
    }
    // SAFETY: SQLite has set `value`, which is valid until the hook returns.
    Some(match unsafe { ffi::sqlite3_value_type(value) } {
        // SAFETY: `value` is valid until the hook returns.
        ffi::SQLITE_INTEGER => ValueRef::Integer(unsafe { ffi::sqlite3_value_int64(value) }),
        // SAFETY: `value` is valid until the hook returns.
        ffi::SQLITE_FLOAT => ValueRef::Real(unsafe { ffi::sqlite3_value_double(value) }),
        ffi::SQLITE_TEXT => {
            // SAFETY: `value` is valid until the hook returns.
            let text = unsafe { rq_unterminated_text(value) };
            // SAFETY: `value` is valid, and SQLite has just returned this pointer to its content.
            ValueRef::Text(unsafe { bytes(value, text) }?)
        }
        ffi::SQLITE_BLOB => {
            // SAFETY: `value` is valid until the hook returns.
            let blob = unsafe { ffi::sqlite3_value_blob(value) };
            // SAFETY: `value` is valid, and SQLite has just returned this pointer to its content.
            ValueRef::Blob(unsafe { bytes(value, blob) }?)
        }
        _ => ValueRef::Null,
    })
}

/// The bytes of a value.
///
/// # Safety
/// `start` is the pointer that SQLite just returned for this value, which is valid for `'a`.
unsafe fn bytes<'a>(value: *mut ffi::sqlite3_value, start: *const c_void) -> Option<&'a [u8]> {
    // SAFETY: the value is alive.
    let length = usize::try_from(unsafe { ffi::sqlite3_value_bytes(value) }).unwrap_or_default();
    if length == 0 {
        return Some(&[]);
    }
    // SAFETY: SQLite guarantees that this many bytes are readable.
    (!start.is_null()).then(|| unsafe { slice::from_raw_parts(start.cast::<u8>(), length) })
}

/// Copies a string that SQLite owns.
///
/// # Safety
/// The pointer is null or points to a NUL-terminated string.
unsafe fn text(text: *const c_char) -> Option<String> {
    // SAFETY: the pointer is not null, so it points to a valid NUL-terminated string.
    (!text.is_null()).then(|| unsafe { CStr::from_ptr(text) }.to_string_lossy().into_owned())
}
