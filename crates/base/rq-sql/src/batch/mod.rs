//! Decides whether an `UPDATE` or `DELETE` means the same when it runs in batches of rows.
//!
//! One statement chooses all its rows before it changes any, whereas a batch sees the effects of
//! earlier batches. The two agree if nothing that the statement reads is changed, apart from each
//! row by its own update. [`BatchStatement::parse_clauses`] checks the text, and [`check()`] checks it against
//! the schema. Both work on tokens, and where a name is ambiguous, they refuse.

mod check;
pub(crate) mod effects;
pub(crate) mod references;
pub(crate) mod statement;

pub use check::{Equivalence, check};
pub use statement::BatchStatement;

/// The names by which SQL can refer to the row ID, unless a column has that name.
pub const ROWID_NAMES: [&str; 3] = ["rowid", "_rowid_", "oid"];

const MARKER_START: &str = "/* rq batch ";
const MARKER_END: &str = " */";

/// The comment that begins every write of a job.
pub fn marker(job: &str) -> String {
    format!("{MARKER_START}{job}{MARKER_END}")
}

/// The ID of the job whose [`marker`] begins this statement.
pub fn job_of(sql: &str) -> Option<&str> {
    Some(sql.strip_prefix(MARKER_START)?.split_once(MARKER_END)?.0)
}

/// Whether to suggest batches for a slow statement. The text may have `?` in place of its values.
pub fn would_help(sql: &str) -> bool {
    BatchStatement::parse(sql).is_ok()
}
