//! Recognizes the statements with which other programs export a database: `sqlite3`, converters, D1 and DB Browser.

use crate::{
    classify::{Kind, begins_with, kind},
    token::{Token, tokens},
};

/// The dot command with which the output of `.recover` begins. It has no meaning outside `sqlite3`.
pub const RECOVER_PREAMBLE: &str = ".dbconfig defensive off";

/// A PRAGMA that has no bearing on the data, and that a node refuses in a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StorageSetting {
    /// Chooses the layout of a new database file.
    FileFormat,
    /// Changes how a connection uses its files.
    Tuning,
}

/// Recognizes a [`StorageSetting`].
pub fn storage_setting(statement: &str) -> Option<StorageSetting> {
    let Kind::Pragma { name, has_argument, .. } = kind(statement) else { return None };
    let sets = |value| {
        tokens(statement)
            .any(|token| token.name().is_some_and(|name| name.eq_ignore_ascii_case(value)))
    };
    match (name.to_ascii_lowercase().as_str(), has_argument) {
        ("page_size" | "auto_vacuum" | "encoding", true) => Some(StorageSetting::FileFormat),
        ("journal_mode" | "locking_mode", _) if sets("wal") || sets("normal") => None,
        ("journal_mode" | "locking_mode" | "max_page_count" | "temp_store_directory", true)
        | ("wal_checkpoint", _) => Some(StorageSetting::Tuning),
        _ => None,
    }
}

/// Whether a statement creates a table that SQLite itself creates when needed. `.schema` and `.recover` list those.
pub fn creates_internal_table(statement: &str) -> bool {
    created_table(statement).is_some_and(|name| {
        matches!(name.as_str(), "sqlite_sequence" | "sqlite_stat1" | "sqlite_stat4")
    })
}

/// Whether a statement inserts statistics that only other builds of SQLite keep, and dump.
pub fn inserts_unused_statistics(statement: &str) -> bool {
    inserted_table(statement).is_some_and(|name| name == "sqlite_stat3" || name == "sqlite_stat4")
}

/// Whether a statement deletes the counters of `AUTOINCREMENT`. Some dumps do so before they have
/// created a table with such a counter, and therefore before `sqlite_sequence` exists.
pub fn deletes_counters(statement: &str) -> bool {
    name_after(statement, &["DELETE", "FROM"]).is_some_and(|name| name == "sqlite_sequence")
}

/// The table that a `CREATE TABLE` names, in lower case.
pub fn created_table(statement: &str) -> Option<String> {
    name_after(statement, &["CREATE", "TABLE", "IF", "NOT", "EXISTS"])
        .or_else(|| name_after(statement, &["CREATE", "TABLE"]))
}

/// The table that an `INSERT` or `INSERT OR IGNORE` names, in lower case.
pub fn inserted_table(statement: &str) -> Option<String> {
    name_after(statement, &["INSERT", "INTO"])
        .or_else(|| name_after(statement, &["INSERT", "OR", "IGNORE", "INTO"]))
}

/// The table on which a statement creates a trigger, in lower case.
pub fn triggering_table(statement: &str) -> Option<String> {
    let mut words = tokens(statement).filter(Token::is_significant);
    if !begins_with(statement, &["create"])
        || !words.by_ref().take(3).any(|word| word.is_word("TRIGGER"))
    {
        return None;
    }
    name_after(&statement[words.find(|word| word.is_word("ON"))?.start..], &["ON"])
}

/// Whether a text has a keyword outside its strings and comments.
pub fn has_keyword(text: &str, keyword: &str) -> bool {
    tokens(text).any(|token| token.is_word(keyword))
}

/// The name that follows these keywords at the start of a statement, in lower case and without its schema.
pub fn name_after(statement: &str, keywords: &[&str]) -> Option<String> {
    let mut tokens = tokens(statement).filter(Token::is_significant);
    if !keywords.iter().all(|keyword| tokens.next().is_some_and(|token| token.is_word(keyword))) {
        return None;
    }
    let first = tokens.next()?;
    let is_qualified = tokens.next().is_some_and(|token| token.text == ".");
    let name = if is_qualified { tokens.next()? } else { first };
    Some(name.name()?.to_ascii_lowercase())
}
