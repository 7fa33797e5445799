//! The history of writes as data, and the rules for undoing a write. No I/O.
//!
//! Each node records the rows that each write changes, with who sent it. An undo is a new write with the inverse rows.
//!
//! 1. `rq-sqlite` observes the changes, and encodes them as [`row`] describes.
//! 2. `rq-node` adds the [`Origin`], and stores each [`Write`] in a file that a [`SegmentSummary`] describes.
//! 3. A search reads [`Page`]s of the writes that match a [`Filter`], and returns a [`document`].
//! 4. [`undo`] chooses writes, finds their conflicts with later ones, and builds the log entry.
//!    If the writes have changed the schema, [`migration`] first computes their net effect.
//!
//! [`equivalence`] has the rules for renames and losses, which a rehearsal uses too.
//!
//! The protobuf messages of this crate are stored and sent between nodes, so field numbers are never reused.

pub mod document;
pub mod equivalence;
mod id;
mod landmarks;
pub mod listing;
pub mod migration;
pub mod row;
mod schema_event;
mod search;
mod shape;
pub mod status;
pub mod undo;
mod viewer;
mod write;

pub use id::WriteId;
pub use schema_event::{CopySource, SchemaEvent, StoredObject};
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
fn hash(bytes: &[u8]) -> u64 {
    twox_hash::XxHash3_128::oneshot(bytes) as u64
}

/// Whether a list has the name, as SQL compares names.
fn has_name(names: &[String], name: &str) -> bool {
    names.iter().any(|candidate| candidate.eq_ignore_ascii_case(name))
}

/// A count with a noun that has a regular plural.
fn counted(count: u64, noun: &str) -> String {
    format!("{count} {noun}{}", if count == 1 { "" } else { "s" })
}
