//! Plans the undo of writes and migrations from the records of `rq-history`. No I/O.
//!
//! An undo is a new write with the inverse rows.
//!
//! 1. [`listing`] turns the pages of a search into a list of writes.
//! 2. [`plan`] chooses writes, finds their conflicts with later ones, and builds the log entry.
//!    If the writes have changed the schema, [`migration`] first computes their net effect.
//!
//! [`equivalence`] has the rules for renames and losses, which a rehearsal uses too.
//!
//! The protobuf messages of this crate are stored in the log, so field numbers are never reused.

pub mod equivalence;
mod landmarks;
pub mod listing;
pub mod migration;
pub mod plan;

/// A count with a noun that has a regular plural.
fn counted(count: u64, noun: &str) -> String {
    format!("{count} {noun}{}", if count == 1 { "" } else { "s" })
}
