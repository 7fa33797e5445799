//! Handles what other programs write into their exports, when such a file runs as a script.

use rq_sql::{
    export::{created_table, creates_internal_table, inserts_unused_statistics, name_after},
    sqlite_messages::{is_missing_parent, is_reserved_name},
};
use rq_terminal::failure::{Exit, Failure};

/// The last line of a dump during which `sqlite3` could not read everything.
pub(crate) const FAILED_DUMP_END: &str = "ROLLBACK; -- due to errors";

/// The error for a script that has [`FAILED_DUMP_END`] at `location`.
pub(crate) fn failed_dump(location: &str) -> Failure {
    let message = format!(
        "{location}: the dump ends with ROLLBACK, so nothing was loaded: sqlite3 ends a dump that way if the database is \
         corrupt. Salvage the data with sqlite3 FILE .recover, and run the result with .load"
    );
    Failure::new(Exit::Invalid, message)
}

/// Whether a statement only restores statistics that this build of SQLite does not keep. Its failure
/// would end the dump's transaction.
pub(crate) fn is_unneeded(statement: &str) -> bool {
    inserts_unused_statistics(statement)
        || created_table(statement).is_some_and(|name| name == "sqlite_stat4")
}

/// Judges the failure of a statement in a file. `.schema` of `sqlite3` lists the internal and shadow tables, which SQLite
/// creates itself, so the refusal of those is no error.
pub(crate) fn judge_failure(statement: &str, mut failure: Failure) -> Result<(), Failure> {
    let optional_table = name_after(statement, &["CREATE", "TABLE", "IF", "NOT", "EXISTS"]);
    let is_redundant = creates_internal_table(statement)
        || optional_table.is_some_and(|name| !name.starts_with("sqlite_"));
    if is_redundant && is_reserved_name(&failure.message) {
        return Ok(());
    }
    if is_missing_parent(&failure.message) {
        failure.message.push_str("\nIf the script lists children before their parents, run it with .load, or begin it with PRAGMA foreign_keys=OFF;");
    }
    Err(failure)
}
