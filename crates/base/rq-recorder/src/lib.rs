//! The samples, events and statements that a node records, and the report on them. No I/O.
//!
//! 1. A node adds what it observes to its [`Journal`], which encodes it as [`mod@format`] describes.
//!    `rq-http` writes those files to the directory `recorder`, and asks [`retention`] which to remove.
//! 2. A [`Reader`] condenses one node's files into the [`Recording`] of a [`Period`].
//! 3. [`Report::new`] merges the recordings of all members, and finds the [`Incident`]s by fixed rules.
//!
//! Nothing passes through Raft. Times are in milliseconds: since 1970 by the recording node's
//! clock, or since the start of its process where a name says *uptime*.
//!
//! # Invariants
//! - No input makes this crate panic, because a panic would end the node.
//! - Statement texts and the names of users and schema objects are only in the `.texts` files.
//! - A finding says "because" only for a cause that was recorded.

#![cfg_attr(
    not(test),
    deny(
        clippy::arithmetic_side_effects,
        clippy::expect_used,
        clippy::indexing_slicing,
        clippy::panic,
        clippy::string_slice,
        clippy::unwrap_used
    )
)]

mod charts;
mod event;
mod findings;
pub mod format;
mod journal;
mod reading;
mod recording;
mod report;
pub mod retention;
pub mod series;
#[cfg(test)]
mod tests;
pub mod wording;

pub use charts::Charts;
pub use event::{
    Blocker, Cause, Condition, Ending, Event, Membership, Names, SchemaAction, Task, Wait,
};
pub use findings::{Incident, Line};
pub use journal::{FilePair, Journal, SAMPLE_INTERVAL_MS, ShapeTotals};
pub use reading::Reader;
pub use recording::{
    FailedLogins, Failures, Gap, GapReason, Period, Recording, Slowdown, Span, StatementCost,
    TimedEvent, Usage,
};
pub use report::{MemberRecords, Report};
