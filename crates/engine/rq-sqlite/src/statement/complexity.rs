//! Limits the memory that one statement may take.

use rq_sql::{Statement, Value};
use rusqlite::ffi;

use crate::{
    error::SqliteError,
    memory::{ALLOCATION_OVERHEAD_BYTES, Charge, DEFAULT_MEMORY},
    rules::RULES_8,
    statement::text::SqlText,
};

/// The maximum memory in bytes that compiling one statement may allocate, in addition to the allowance for its text;
/// freed memory counts too. Subqueries whose expressions are substituted into each other double their memory with each
/// level.
const COMPILE_BYTES_MAX: u64 = 128 << 20;

/// The additional allowance for each byte of SQL text. Lists of short values take a few dozen times their length; a
/// long literal is held four times.
const COMPILE_BYTES_PER_SQL_BYTE: u64 = 64;

/// The maximum additional allowance for the text.
const COMPILE_BYTES_FOR_SQL_MAX: u64 = 896 << 20;

/// The least that an entry's limit leaves to the compiler. A cached statement is not charged, and
/// needs far less.
const COMPILE_BYTES_MIN: u64 = 64 << 20;

/// The memory that the writer's compiler may request.
#[derive(Clone, Copy, Debug)]
pub(crate) struct CompileLimit {
    pub(crate) max_bytes: u64,
    /// Whether freed memory stays charged. The rows of a `VALUES` list are freed one by one.
    pub(crate) counts_freed: bool,
}

impl CompileLimit {
    /// The limit for the next statement of `text`, in an entry with these rules and this memory limit.
    pub(crate) fn new(text: &SqlText<'_>, rules: u32, memory: u64) -> Self {
        let max_bytes = compile_memory_limit(text);
        if rules < RULES_8 || memory == 0 || max_bytes <= memory {
            return Self { max_bytes, counts_freed: true };
        }
        Self { max_bytes: memory.max(COMPILE_BYTES_MIN), counts_freed: false }
    }

    pub(crate) fn charge(self) -> Charge {
        let Self { max_bytes, counts_freed } = self;
        if counts_freed {
            Charge::Requested { max_bytes }
        } else {
            Charge::Values { large: 1, max_bytes, overhead: ALLOCATION_OVERHEAD_BYTES }
        }
    }
}

/// The memory for the values that a statement computes, in an entry with these rules and this memory
/// limit. Under a lowered limit, the copies of the statement itself take up to half.
pub(crate) fn values_memory_limit(statement: &Statement, rules: u32, memory: u64) -> u64 {
    if rules < RULES_8 || memory >= DEFAULT_MEMORY {
        return memory;
    }
    memory - copied_bytes(statement).min(memory / 2)
}

/// The size of SQLite's copies of a statement and its parameters.
pub(crate) fn copied_bytes(statement: &Statement) -> u64 {
    let parameters = statement.parameters.iter().map(|parameter| match &parameter.value {
        Value::Text(bytes) | Value::Blob(bytes) => bytes.len(),
        Value::Null | Value::Integer(_) | Value::Real(_) => 0,
    });
    (2 * statement.sql.len() + parameters.sum::<usize>()) as u64
}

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
