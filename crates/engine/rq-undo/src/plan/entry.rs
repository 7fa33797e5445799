//! The log entry of an undo.

use bytes::Bytes;
use rq_history::{CopySource, Definition, UndoMark, row::Table};

/// An undo, which takes effect whole or not at all.
#[derive(Clone, PartialEq, prost::Message)]
pub struct UndoEntry {
    /// The index of the last entry that the check for conflicts saw. The undo takes effect only as the next entry.
    #[prost(uint64, tag = "1")]
    pub base: u64,
    /// The reverted writes.
    #[prost(message, required, tag = "2")]
    pub mark: UndoMark,
    /// The tables to create before the rows are changed.
    #[prost(message, repeated, tag = "3")]
    pub creates: Vec<Definition>,
    /// The tables to which `rows` refers.
    #[prost(message, repeated, tag = "4")]
    pub tables: Vec<Table>,
    /// For each table, the highest hidden row ID in `rows`. A row whose own ID is taken gets a higher one.
    #[prost(sint64, repeated, tag = "5")]
    pub highest_rowids: Vec<i64>,
    /// The encoded changes to make. The old values of each are those that the row must have.
    #[prost(bytes = "bytes", tag = "6")]
    pub rows: Bytes,
    /// The full-text indexes to bring up to date.
    #[prost(message, repeated, tag = "7")]
    pub indexes: Vec<IndexUpdate>,
    /// The tables to drop at the end, which must be empty by then.
    #[prost(string, repeated, tag = "8")]
    pub drops: Vec<String>,
    /// What to do before the rows are changed.
    #[prost(message, repeated, tag = "9")]
    pub first_steps: Vec<Step>,
    /// What to do after the rows are changed.
    #[prost(message, repeated, tag = "10")]
    pub last_steps: Vec<Step>,
    /// Whether the leader has not run the entry in a trial, so that it needs a budget. Needs apply rules 12.
    #[prost(bool, tag = "11")]
    pub is_untried: bool,
}

impl UndoEntry {
    /// Whether the entry has steps, which need apply rules 8.
    pub fn has_steps(&self) -> bool {
        !self.first_steps.is_empty() || !self.last_steps.is_empty()
    }
}

/// A part of rolling a schema back.
#[derive(Clone, PartialEq, prost::Message)]
pub struct Step {
    /// The table concerned.
    #[prost(string, tag = "1")]
    pub table: String,
    /// What to do.
    #[prost(oneof = "Action", tags = "2, 3, 4, 5, 6")]
    pub action: Option<Action>,
}

/// The kinds of [`Step`]. None changes the definition of another table.
#[derive(Clone, PartialEq, prost::Oneof)]
pub enum Action {
    /// Runs a statement.
    #[prost(string, tag = "2")]
    Run(String),
    /// Drops the column with this name.
    #[prost(string, tag = "3")]
    DropColumn(String),
    /// Replaces the table's definition by one that differs only in names and quotes.
    #[prost(string, tag = "4")]
    Redefine(String),
    /// Creates the table, and fills it from another one.
    #[prost(message, boxed, tag = "5")]
    Rebuild(Box<TableCopy>),
    /// Drops the triggers of the table, and gives it this name.
    #[prost(string, tag = "6")]
    Rename(String),
}

/// How a table is rebuilt. The entry's changes to the table are made while its rows are copied.
#[derive(Clone, PartialEq, prost::Message)]
pub struct TableCopy {
    /// `CREATE TABLE`, and then the other statements that must precede the rows.
    #[prost(string, repeated, tag = "1")]
    pub statements: Vec<String>,
    /// The table to create. Its primary key is the key by which changes find their rows.
    #[prost(message, required, tag = "2")]
    pub table: Table,
    /// Where the rows come from.
    #[prost(message, required, tag = "3")]
    pub source: CopySource,
    /// Encoded updates that hold the values of dropped columns, and old hidden row IDs. Unlike
    /// other changes, they are never in conflict.
    #[prost(bytes = "bytes", tag = "4")]
    pub restored_values: Bytes,
    /// The highest hidden row ID that an old row asks for.
    #[prost(sint64, tag = "5")]
    pub highest_rowid: i64,
}

impl Step {
    pub(super) fn new(table: &str, action: Action) -> Self {
        Self { table: table.to_owned(), action: Some(action) }
    }

    pub(super) fn run(table: &str, sql: String) -> Self {
        Self::new(table, Action::Run(sql))
    }
}

/// An external-content full-text index.
#[derive(Clone, PartialEq, prost::Message)]
pub struct ExternalIndex {
    /// The name of the virtual table.
    #[prost(string, tag = "1")]
    pub name: String,
    /// The table or view that holds the text.
    #[prost(string, tag = "2")]
    pub content: String,
    /// The column of `content` that holds the ID of a document.
    #[prost(string, tag = "3")]
    pub id_column: String,
    /// The columns that both have.
    #[prost(string, repeated, tag = "4")]
    pub columns: Vec<String>,
}

/// The documents that are removed from an index before the rows are changed, and may be added again afterwards.
#[derive(Clone, PartialEq, prost::Message)]
pub struct IndexUpdate {
    /// The index.
    #[prost(message, required, tag = "1")]
    pub index: ExternalIndex,
    /// The IDs of the documents, in ascending order.
    #[prost(sint64, repeated, tag = "2")]
    pub documents: Vec<i64>,
    /// For each document, whether it is added again.
    #[prost(enumeration = "Membership", repeated, tag = "3")]
    pub memberships: Vec<i32>,
}

/// Whether a document is in an index after an undo, provided that its row exists.
#[derive(Clone, Copy, Debug, PartialEq, Eq, prost::Enumeration)]
#[repr(i32)]
pub enum Membership {
    /// The document is indexed if it was just before the undo.
    Unchanged = 0,
    /// The document is indexed.
    Present = 1,
    /// The document is not indexed.
    Absent = 2,
}
