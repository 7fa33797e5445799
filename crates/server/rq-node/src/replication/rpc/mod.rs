//! RPCs: the requests between nodes other than Raft's, such as forwarded writes, joins and metadata.
//!
//! This module defines the messages (`message`), sends them (`client`) and forwards requests to the leader (`forward`).
//! `node::dispatch` handles them.

pub(crate) mod client;
mod failure;
pub(crate) mod forward;
#[cfg(feature = "testing")]
pub(crate) mod fuzzing;
mod introduction;
pub(crate) mod long_entry;
pub(crate) mod message;
pub(crate) mod relay;
pub(crate) mod results;
pub(crate) mod shrink;
pub(crate) mod statements;
