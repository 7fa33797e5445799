//! Layer 4: serves the reads, writes, transactions and loads of clients, and the hosts of applications.

pub(crate) mod admission;
pub(crate) mod history;
pub(crate) mod hosting;
pub(crate) mod kind;
pub(crate) mod load;
pub(crate) mod read;
pub(crate) mod shrink;
pub(crate) mod transaction;
pub(crate) mod write;

use std::sync::Arc;

/// What this layer offers to the higher ones.
pub(crate) struct ServingLayer {
    pub(crate) writes: Arc<write::Writes>,
    pub(crate) reads: Arc<read::Reads>,
    pub(crate) loads: Arc<load::Loads>,
    pub(crate) transactions: Arc<transaction::Transactions>,
    pub(crate) shrinks: shrink::Shrinks,
    pub(crate) hosting: hosting::Hosting,
}
