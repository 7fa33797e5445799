//! Recognizes SQLite's errors that share a result code, and so differ only in their text, and the
//! findings of its integrity check.
//!
//! An upgrade of SQLite must check these phrases. The tests in `rq-sqlite/src/error/message_tests.rs`
//! provoke each of them in the real SQLite.
//!
//! The functions that decide the result or the effect of a log entry are frozen, and only re-exported here.

pub use crate::frozen::messages::{
    is_missing_column_in_expression, is_not_authorized, is_unexpected_token,
};

/// The kind of a name that SQLite could not resolve.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum NameKind {
    /// A table or view.
    Table,
    /// A column.
    Column,
    /// An index.
    Index,
    /// A function.
    Function,
}

/// Whether the text of a statement cannot be parsed, whatever the database holds.
pub fn is_syntax_error(message: &str) -> bool {
    offending_token(message).is_some() || message == "incomplete input"
}

/// The token at which a syntax error was found.
pub fn offending_token(message: &str) -> Option<&str> {
    let rest = message.strip_prefix("near \"").or(message.strip_prefix("unrecognized token: \""))?;
    Some(rest.rsplit_once('"')?.0)
}

/// The name of a table that does not exist.
pub fn missing_table(message: &str) -> Option<&str> {
    message.strip_prefix("no such table: ")
}

/// The name of a column that does not exist. An INSERT has a wording of its own.
pub fn missing_column(message: &str) -> Option<&str> {
    match message.split_once(" has no column named ") {
        Some((table, column)) if table.starts_with("table ") => Some(column),
        _ => message.strip_prefix("no such column: "),
    }
}

/// The name of a function that does not exist. The schema has a wording of its own.
pub fn missing_function(message: &str) -> Option<&str> {
    let name = message
        .strip_prefix("no such function: ")
        .or_else(|| message.strip_prefix("unknown function: "));
    name.map(|name| name.trim_end_matches("()"))
}

/// The name in a statement that does not exist or is ambiguous, and the kind of that name.
pub fn unresolved_name(message: &str) -> Option<(&str, NameKind)> {
    if let Some(column) = missing_column(message) {
        return Some((column, NameKind::Column));
    }

    let prefixes = [
        ("ambiguous column name: ", NameKind::Column),
        ("no such table: ", NameKind::Table),
        ("no such view: ", NameKind::Table),
        ("no such index: ", NameKind::Index),
        ("no such function: ", NameKind::Function),
    ];
    prefixes.iter().find_map(|(prefix, kind)| Some((message.strip_prefix(prefix)?, *kind)))
}

/// The name of a collation that does not exist.
pub fn missing_collation(message: &str) -> Option<&str> {
    message.strip_prefix("no such collation sequence: ")
}

/// Whether the tokenizer of an FTS5 table does not exist.
pub fn is_missing_tokenizer(message: &str) -> bool {
    message.starts_with("no such tokenizer")
}

/// Whether the planner has found no way to read a table, as when the index that holds the rows has
/// an unknown collation.
pub fn has_no_query_plan(message: &str) -> bool {
    message.starts_with("no query solution")
}

/// Whether SQLite lacks something that an extension or an application provides.
pub fn needs_extension(message: &str) -> bool {
    missing_function(message).is_some()
        || missing_collation(message).is_some()
        || message.starts_with("no such module")
        || is_missing_tokenizer(message)
        || has_no_query_plan(message)
}

/// Whether an object with the name of a new one exists.
pub fn is_name_taken(message: &str) -> bool {
    message.contains("already exists")
}

/// Whether a statement has failed to add a table, index, view, trigger or column that exists.
pub fn is_already_added(message: &str) -> bool {
    is_name_taken(message)
        || message.starts_with("duplicate column name: ")
        || message.starts_with("there is already a")
}

/// Whether a statement has named a table, index, view, trigger or column that does not exist.
pub fn is_missing_object(message: &str) -> bool {
    let kinds = ["table", "index", "view", "trigger", "column"];
    message
        .strip_prefix("no such ")
        .is_some_and(|rest| kinds.iter().any(|kind| rest.starts_with(kind)))
}

/// Whether only SQLite may create an object with the name of a new one.
pub fn is_reserved_name(message: &str) -> bool {
    message.contains("reserved for internal use")
}

/// Whether a constraint of any kind was violated.
pub fn is_constraint_violation(message: &str) -> bool {
    message.contains("constraint failed")
}

/// Whether the message of a violated constraint ends with `column`, which is written as
/// `table.column`. That of a NOT NULL constraint does.
pub fn names_constrained_column(message: &str, column: &str) -> bool {
    message.ends_with(column)
}

/// Whether the parent columns of a foreign key do not exist, or have no unique index.
pub fn is_foreign_key_mismatch(message: &str) -> bool {
    message.starts_with("foreign key mismatch")
}

/// Whether a foreign key was violated.
pub fn is_foreign_key_violation(message: &str) -> bool {
    message.contains("FOREIGN KEY constraint failed")
}

/// Whether the error may only mean that a child row precedes its parent row, table or unique index.
pub fn is_missing_parent(message: &str) -> bool {
    is_foreign_key_violation(message)
        || message.contains("no such table: main.")
        || message.contains("foreign key mismatch")
}

/// Whether the error is that of a search for orphans at the end of a transaction, which no order of its statements avoids.
pub fn is_orphan_report(message: &str) -> bool {
    is_foreign_key_violation(message) && message.contains(" without their parent in ")
}

/// Whether a statement may have failed only because foreign keys are enforced.
pub fn is_caused_by_foreign_keys(message: &str) -> bool {
    is_missing_parent(message) || message.contains("Cannot add a REFERENCES column")
}

/// Whether SQLite has reported corruption. SQL can provoke that on an intact file.
pub fn is_corruption(message: &str) -> bool {
    message.contains("database disk image is malformed")
        || message.contains("malformed database schema")
}

/// Whether memory or the disk has failed, which says nothing about the database.
pub fn is_lack_of_resources(message: &str) -> bool {
    ["database or disk is full", "disk I/O error", "unable to open database file", "out of memory"]
        .iter()
        .any(|cause| message.contains(cause))
}

/// The first problem in a row of the integrity check. SQLite reports all problems of the B-trees in
/// one row, below a heading.
pub fn first_problem(row: &str) -> &str {
    row.lines().find(|line| !line.starts_with("***")).unwrap_or(row)
}

/// The name of the table, if a problem of the integrity check comes from a full-text module. The
/// pages of its index are checked like those of any table.
pub fn stale_search_table(problem: &str) -> Option<&str> {
    if let Some(message) = problem.strip_prefix("fts5: ") {
        let name = message.split_once("table \"").and_then(|(_, name)| name.strip_suffix('"'));
        return Some(name.unwrap_or(message));
    }
    if let Some(message) = problem.strip_prefix("malformed inverted index for FTS") {
        return Some(message.split_once(" table main.")?.1);
    }
    let message = problem.strip_prefix("unable to validate the inverted index for FTS")?;
    Some(message.split_once(" table main.")?.1.rsplit_once(": ")?.0)
}

/// Whether the integrity check of a full-text module could not read the rows, as when they need an
/// application's function. A rebuild would fail in the same way.
pub fn is_unchecked_search_table(problem: &str) -> bool {
    problem.starts_with("unable to validate ")
        && !problem.ends_with(": database disk image is malformed")
}

/// The name of the index, if the integrity check has found that its entries do not match the rows.
pub fn mismatched_index(problem: &str) -> Option<&str> {
    let starts = ["wrong # of entries in index ", "non-unique entry in index "];
    starts
        .iter()
        .find_map(|start| problem.strip_prefix(start))
        .or_else(|| Some(problem.strip_prefix("row ")?.split_once(" from index ")?.1))
        .or_else(|| Some(problem.strip_prefix("index ")?.rsplit_once(" stores an imprecise ")?.0))
}

/// Whether the integrity check has found two rows with the same key in a unique index.
pub fn is_duplicate_entry(problem: &str) -> bool {
    problem.starts_with("non-unique entry in index ")
}

/// Whether the integrity check has only found a row that violates a constraint or a type, as a row
/// older than the constraint may.
pub fn is_nonconforming_row(problem: &str) -> bool {
    problem.starts_with("CHECK constraint failed in ")
        || ["NULL", "NUMERIC", "TEXT"]
            .iter()
            .any(|kind| problem.starts_with(&format!("{kind} value in ")))
        || problem.starts_with("non-") && problem.contains(" value in ")
}
