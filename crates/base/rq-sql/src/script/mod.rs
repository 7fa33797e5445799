//! What a script needs, so that it means over several requests what it means on one connection.
//!
//! A node forgets temporary objects and counters at the end of a transaction, and the tools check
//! foreign keys there. A [`Survey`] reads a script ahead, and finds the statements that must
//! therefore share a transaction. [`Carryover`] follows the statements as they run, for those that
//! could not be read ahead.

mod carryover;
mod savepoints;
mod survey;

pub use carryover::{Carryover, Need, counter};
pub use savepoints::{BEGIN_OWN_TRANSACTION, END_OWN_TRANSACTION, Savepoints, Transition};
pub use survey::{Plan, Reason, Refusal, Span, Survey};

#[cfg(test)]
mod tests;
