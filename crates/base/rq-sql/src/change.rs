//! What statements changed in tables, row by row.

use std::sync::Arc;

use crate::Value;

/// A row that was inserted, updated or deleted.
#[derive(Clone, Debug, PartialEq)]
pub struct RowChange {
    /// Its table.
    pub table: Arc<ChangedTable>,
    /// What happened to it.
    pub kind: ChangeKind,
    /// Its rowid before; 0 if there was none.
    pub old_rowid: i64,
    /// Its rowid afterwards; 0 if there is none.
    pub new_rowid: i64,
    /// Its values before, in the order of the columns; none for an insert.
    pub before: Vec<Value>,
    /// Its values afterwards, in the order of the columns; none for a delete.
    pub after: Vec<Value>,
    /// Why the values are missing, if they are.
    pub error: Option<String>,
}

/// The table metadata that describes a change.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ChangedTable {
    /// Its name.
    pub name: String,
    /// The columns that are stored.
    pub columns: Vec<String>,
}

/// What happened to a row.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ChangeKind {
    /// The row was inserted.
    Insert,
    /// The row was updated.
    Update,
    /// The row was deleted.
    Delete,
}

impl RowChange {
    /// Its approximate size in memory, in bytes.
    pub fn bytes(&self) -> usize {
        let value = |value: &Value| {
            let content = match value {
                Value::Text(bytes) | Value::Blob(bytes) => bytes.len(),
                Value::Null | Value::Integer(_) | Value::Real(_) => 0,
            };
            size_of::<Value>() + content
        };
        size_of::<Self>() + self.before.iter().chain(&self.after).map(value).sum::<usize>()
    }
}
