//! Recognizes SQLite's errors that share a result code, and so differ only in their text.
//!
//! An upgrade of SQLite must check these phrases. The tests of each caller produce the real errors.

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

/// Whether an object with the name of a new one exists.
pub fn is_name_taken(message: &str) -> bool {
    message.contains("already exists")
}

/// Whether only SQLite may create an object with the name of a new one.
pub fn is_reserved_name(message: &str) -> bool {
    message.contains("reserved for internal use")
}

/// Whether a constraint of any kind was violated.
pub fn is_constraint_violation(message: &str) -> bool {
    message.contains("constraint failed")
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
