//! Connects the [`IdGenerator`] to SQLite.

#![expect(unsafe_code, reason = "calls the functions of ids.c and searches.c")]

use std::{
    cell::RefCell,
    ffi::{CStr, CString, c_char, c_int, c_void},
    mem::MaybeUninit,
    ptr,
};

use rusqlite::{Connection, ffi};

use super::{generator::IdGenerator, rows::RowHash};

type Generator = RefCell<IdGenerator>;

/// As `RqIdHook` in `ids.c`.
#[repr(C)]
struct Callbacks<'a> {
    generator: &'a Generator,
    choose: unsafe extern "C" fn(&Generator, *const c_char, i64, bool) -> i64,
    report_taken: extern "C" fn(&Generator),
    report_counted: unsafe extern "C" fn(&Generator, *const c_char, i64),
    report_id: unsafe extern "C" fn(&Generator, *const c_char, u32, i64, bool),
    report_key: extern "C" fn(&Generator, u32, i64, bool),
    report_unknown_rows: extern "C" fn(&Generator),
    report_deletion: extern "C" fn(&Generator, u32),
    report_upsert: extern "C" fn(&Generator, u32),
}

/// As `RqSearchHook` in `searches.c`.
#[repr(C)]
struct SearchCallbacks<'a> {
    generator: &'a Generator,
    watched_table: extern "C" fn(&Generator, usize, &mut MaybeUninit<i64>) -> *const c_char,
    report_row: extern "C" fn(&Generator, usize, i64) -> bool,
    report_match: extern "C" fn(&Generator, usize),
}

unsafe extern "C" {
    fn rq_set_id_hook(callbacks: *const c_void);
    fn rq_set_search_hook(callbacks: *const c_void);
    fn rq_has_overtaking_rows(database: *mut ffi::sqlite3, root_page: u32) -> c_int;
    fn rq_is_table_without_ids(database: *mut ffi::sqlite3, table: *const c_char) -> c_int;
}

/// Removes a hook of this thread when dropped, by the function that has set it.
struct InstalledHook(unsafe extern "C" fn(*const c_void));

impl Drop for InstalledHook {
    fn drop(&mut self) {
        // SAFETY: null is a valid hook.
        unsafe { self.0(ptr::null()) };
    }
}

/// Runs one statement, which must not change the schema, with the IDs of `generator`.
pub(crate) fn with_generator<T>(generator: &Generator, statement: impl FnOnce() -> T) -> T {
    if generator.borrow().is_idle() {
        return statement();
    }
    let callbacks = Callbacks {
        generator,
        choose,
        report_taken,
        report_counted,
        report_id,
        report_key,
        report_unknown_rows,
        report_deletion,
        report_upsert,
    };
    // SAFETY: only this thread uses the pointer, and the guard removes it before `callbacks` ends.
    unsafe { rq_set_id_hook(ptr::from_ref(&callbacks).cast()) };
    let _hook = InstalledHook(rq_set_id_hook);
    statement()
}

/// Runs one statement, and tells `generator` if a search could match an overtaking row.
pub(crate) fn with_search_checks<T>(generator: &Generator, statement: impl FnOnce() -> T) -> T {
    if !generator.borrow().may_be_overtaken() {
        return statement();
    }
    let callbacks = SearchCallbacks { generator, watched_table, report_row, report_match };
    // SAFETY: only this thread uses the pointer, and the guard removes it before `callbacks` ends.
    unsafe { rq_set_search_hook(ptr::from_ref(&callbacks).cast()) };
    let _hook = InstalledHook(rq_set_search_hook);
    statement()
}

/// Whether any search of these b-trees could match a row that has overtaken the transaction.
pub(crate) fn has_overtaking_rows(
    writer: &Connection,
    generator: &Generator,
    root_pages: &[u32],
) -> bool {
    // SAFETY: the handle is used only for the next calls while the connection is borrowed.
    let database = unsafe { writer.handle() };
    // SAFETY: the connection is open and used by this thread, and its transaction is checked below.
    let has_rows = |root_page: &u32| unsafe { rq_has_overtaking_rows(database, *root_page) != 0 };
    writer.is_autocommit() || with_search_checks(generator, || root_pages.iter().any(has_rows))
}

/// Whether an ordinary table of the main database has no `INTEGER PRIMARY KEY`.
pub(crate) fn is_table_without_ids(writer: &Connection, table: &str) -> bool {
    let Ok(table) = CString::new(table) else { return false };
    // SAFETY: the handle is used only for the next call while the connection is borrowed.
    let database = unsafe { writer.handle() };
    // SAFETY: the connection is open and used by this thread; the name ends in a NUL byte.
    unsafe { rq_is_table_without_ids(database, table.as_ptr()) != 0 }
}

unsafe extern "C" fn choose(
    generator: &Generator,
    table: *const c_char,
    natural: i64,
    has_counter: bool,
) -> i64 {
    // SAFETY: the name belongs to the schema, which does not change during this call.
    let table = unsafe { CStr::from_ptr(table) };
    generator.borrow_mut().choose(&table.to_string_lossy(), natural, has_counter)
}

extern "C" fn report_taken(generator: &Generator) {
    generator.borrow_mut().report_taken();
}

unsafe extern "C" fn report_counted(generator: &Generator, table: *const c_char, id: i64) {
    // SAFETY: the name belongs to the schema, which does not change during this call.
    let table = unsafe { CStr::from_ptr(table) };
    generator.borrow().report_counted(&table.to_string_lossy(), id);
}

unsafe extern "C" fn report_id(
    generator: &Generator,
    table: *const c_char,
    root_page: u32,
    id: i64,
    is_insert: bool,
) {
    // SAFETY: the name belongs to the schema, which does not change during this call.
    let table = unsafe { CStr::from_ptr(table) };
    let row = RowHash::new(root_page, id);
    generator.borrow_mut().report_id(&table.to_string_lossy(), id, row, is_insert);
}

extern "C" fn report_key(generator: &Generator, root_page: u32, key: i64, is_generated: bool) {
    generator.borrow_mut().report_change(RowHash::new(root_page, key), is_generated);
}

extern "C" fn report_unknown_rows(generator: &Generator) {
    generator.borrow_mut().report_unknown_rows();
}

extern "C" fn report_deletion(generator: &Generator, root_page: u32) {
    generator.borrow_mut().report_deletion(root_page);
}

extern "C" fn report_upsert(generator: &Generator, root_page: u32) {
    generator.borrow_mut().report_upsert(root_page);
}

/// Returns null after the last table. A name stays valid until the statement ends.
extern "C" fn watched_table(
    generator: &Generator,
    number: usize,
    lowest_id: &mut MaybeUninit<i64>,
) -> *const c_char {
    let generator = generator.borrow();
    let Some((name, id)) = generator.order.watched_table(number) else { return ptr::null() };
    lowest_id.write(id);
    name.as_ptr()
}

extern "C" fn report_row(generator: &Generator, table: usize, id: i64) -> bool {
    generator.borrow_mut().order.report_row(table, id)
}

extern "C" fn report_match(generator: &Generator, table: usize) {
    generator.borrow_mut().order.report_match(table);
}
