//! Limits the memory that compiling one statement may take.

use rusqlite::ffi;

use crate::{error::SqliteError, statement::text::SqlText};

/// The maximum memory in bytes that compiling one statement may allocate, in addition to the allowance for its text;
/// freed memory counts too. Subqueries whose expressions are substituted into each other double their memory with each
/// level.
const COMPILE_BYTES_MAX: u64 = 128 << 20;

/// The additional allowance for each byte of SQL text. Lists of short values take a few dozen times their length; a
/// long literal is held four times.
const COMPILE_BYTES_PER_SQL_BYTE: u64 = 64;

/// The maximum additional allowance for the text.
const COMPILE_BYTES_FOR_SQL_MAX: u64 = 896 << 20;

/// The maximum memory that compiling the first statement of the rest of `text` may request, in bytes.
pub(crate) fn compile_memory_limit(text: &SqlText<'_>) -> u64 {
    let for_text = text.rest().len() as u64 * COMPILE_BYTES_PER_SQL_BYTE;
    COMPILE_BYTES_MAX + for_text.min(COMPILE_BYTES_FOR_SQL_MAX)
}

/// The error for a statement that needs too much memory to be compiled.
pub(crate) fn too_complex() -> SqliteError {
    let message = "statement too complex: compiling it takes more memory than a statement may take"
        .to_owned();
    SqliteError { code: ffi::SQLITE_TOOBIG, message }
}
