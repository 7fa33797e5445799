//! The `REGEXP` operator, whose time is linear in the length of the text.
//!
//! The syntax, the Unicode tables and the size limit of the `regex-syntax` and `regex-automata` crates decide results
//! and costs on the writer. A version that changes one of them needs new apply rules.

mod cache;
mod charges;
mod pattern;

use std::{ffi::c_int, ptr, slice};

use rusqlite::{Connection, ffi};

use self::cache::PatternCache;
pub(crate) use self::charges::ChargedPatterns;
use crate::error::SqliteError;

/// The memory for the compiled patterns of all connections.
const CACHE_BYTES_MAX: usize = 128 << 20;

static PATTERNS: PatternCache = PatternCache::new(CACHE_BYTES_MAX);

/// Defines `regexp(pattern, text)`. An extension that is loaded later may replace the function.
///
/// # Errors
/// SQLite reports an error.
pub(crate) fn install(connection: &Connection) -> Result<(), SqliteError> {
    super::define(
        connection,
        c"regexp",
        2,
        ffi::SQLITE_DETERMINISTIC,
        ptr::null_mut(),
        regexp,
        None,
    )
}

unsafe extern "C" fn regexp(
    context: *mut ffi::sqlite3_context,
    _: c_int,
    arguments: *mut *mut ffi::sqlite3_value,
) {
    // SAFETY: the function is defined with two arguments, so SQLite passes an array of two values.
    let arguments = unsafe { *arguments.cast::<[*mut ffi::sqlite3_value; 2]>() };
    // SAFETY: both values are valid and unchanged until this call returns.
    let [Some(pattern), Some(text)] = arguments.map(|value| unsafe { text_of(value) }) else {
        return;
    };
    match PATTERNS.is_match(pattern, text) {
        // SAFETY: `context` belongs to the running call.
        Ok(is_match) => unsafe { ffi::sqlite3_result_int(context, is_match.into()) },
        Err(message) => {
            let length = c_int::try_from(message.len()).unwrap_or_default();
            // SAFETY: `context` belongs to the running call, and SQLite copies the `length` bytes of the message.
            unsafe { ffi::sqlite3_result_error(context, message.as_ptr().cast(), length) };
        }
    }
}

/// A value as text; `None` for NULL.
///
/// # Safety
/// The value stays valid and unchanged for `'a`.
unsafe fn text_of<'a>(value: *mut ffi::sqlite3_value) -> Option<&'a [u8]> {
    // SAFETY: the caller guarantees that the value is valid.
    let text = unsafe { ffi::sqlite3_value_text(value) };
    // SAFETY: the value is valid, and is UTF-8 text by now, so this call does not move its bytes.
    let length = usize::try_from(unsafe { ffi::sqlite3_value_bytes(value) }).ok()?;
    // SAFETY: a pointer that is not null points to `length` bytes, which live as long as the value.
    (!text.is_null()).then(|| unsafe { slice::from_raw_parts(text, length) })
}
