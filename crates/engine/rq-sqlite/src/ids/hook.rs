//! Connects the [`IdGenerator`] to SQLite.

#![expect(unsafe_code, reason = "calls the functions of ids.c")]

use std::{
    cell::RefCell,
    ffi::{CStr, CString, c_char, c_int, c_void},
    ptr,
};

use rusqlite::{Connection, ffi};

use super::generator::IdGenerator;

type Generator = RefCell<IdGenerator>;

/// As `RqIdHook` in `ids.c`.
#[repr(C)]
struct Callbacks<'a> {
    generator: &'a Generator,
    choose: unsafe extern "C" fn(&Generator, *const c_char, i64, bool) -> i64,
    report_taken: extern "C" fn(&Generator),
    report_counted: unsafe extern "C" fn(&Generator, *const c_char, i64),
}

unsafe extern "C" {
    fn rq_set_id_hook(callbacks: *const c_void);
    fn rq_is_table_without_ids(database: *mut ffi::sqlite3, table: *const c_char) -> c_int;
}

/// Removes the hook of this thread when dropped.
struct InstalledHook;

impl Drop for InstalledHook {
    fn drop(&mut self) {
        // SAFETY: null is a valid hook.
        unsafe { rq_set_id_hook(ptr::null()) };
    }
}

/// Runs one statement, which must not change the schema, with the IDs of `generator`.
pub(crate) fn with_generator<T>(generator: &Generator, statement: impl FnOnce() -> T) -> T {
    if generator.borrow().is_idle() {
        return statement();
    }
    let callbacks = Callbacks { generator, choose, report_taken, report_counted };
    // SAFETY: only this thread uses the pointer, and the guard removes it before `callbacks` ends.
    unsafe { rq_set_id_hook(ptr::from_ref(&callbacks).cast()) };
    let _hook = InstalledHook;
    statement()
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
