//! The log entry of an undo.

use bytes::Bytes;

use crate::{Definition, UndoMark, row::Table};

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
