//! The history of writes as data. No I/O.
//!
//! Each node records the rows that each write changes, with who sent it.
//!
//! 1. `rq-sqlite` observes the changes, and encodes them as [`row`] describes.
//! 2. `rq-node` adds the [`Origin`], and stores each [`Write`] in a file that a [`SegmentSummary`] describes.
//! 3. A search reads [`Page`]s of the writes that match a [`Filter`].
//! 4. `rq-undo` lists those writes or plans their undo, and returns a [`document`].
//!
//! The protobuf messages of this crate are stored and sent between nodes, so field numbers are never reused.

pub mod document;
pub mod frame;
mod id;
pub mod row;
mod schema_event;
mod search;
mod shape;
pub mod status;
mod viewer;
mod write;

pub use id::WriteId;
pub use schema_event::{CopySource, SchemaEvent, StoredObject, is_virtual_table};
pub use search::{Filter, Page, SegmentSummary};
pub use shape::Shape;
pub use viewer::Viewer;
pub use write::{
    Chunk, Definition, Note, NoteKind, Origin, TableChanges, UNDO_BYTES_MAX, UndoMark, Write,
    shorten_statements,
};

/// Stored or received bytes cannot be decoded.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("a record of the history is damaged")]
pub struct Damaged;

/// A hash that never changes, because summaries of segments store it.
#[expect(clippy::cast_possible_truncation, reason = "a collision only costs a read or a conflict")]
pub fn hash(bytes: &[u8]) -> u64 {
    twox_hash::XxHash3_128::oneshot(bytes) as u64
}

/// Whether a list has the name, as SQL compares names.
pub fn has_name(names: &[String], name: &str) -> bool {
    names.iter().any(|candidate| candidate.eq_ignore_ascii_case(name))
}
