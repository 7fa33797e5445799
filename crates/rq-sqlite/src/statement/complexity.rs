//! Limits the memory that compiling one statement may take.

use rusqlite::ffi;

use crate::{error::SqliteError, statement::text::SqlText};

/// The most memory that compiling one statement may request, in bytes, besides what its text adds; freed memory counts
/// too. Subqueries whose expressions are substituted into each other double their memory with each level.
const MOST_COMPILING_BYTES: u64 = 128 << 20;

/// What each byte of the text adds to that. Lists of short values take some dozen times their text; a long literal is
/// held four times.
const COMPILING_BYTES_PER_BYTE: u64 = 64;

/// What a text may add at most.
const MOST_COMPILING_BYTES_FOR_TEXT: u64 = 896 << 20;

/// The most memory that compiling the first statement of the rest of `text` may request, in bytes.
pub(crate) fn most_compiling_bytes(text: &SqlText<'_>) -> u64 {
    let for_text = text.rest().len() as u64 * COMPILING_BYTES_PER_BYTE;
    MOST_COMPILING_BYTES + for_text.min(MOST_COMPILING_BYTES_FOR_TEXT)
}

/// The error of a statement that needs too much memory to be compiled.
pub(crate) fn too_complex() -> SqliteError {
    let message = "statement too complex: compiling it takes more memory than a statement may take"
        .to_owned();
    SqliteError { code: ffi::SQLITE_TOOBIG, message }
}
