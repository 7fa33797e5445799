//! Runs reads on a pool of read-only connections.

mod grant_check;
pub(crate) mod page_reader;
pub(crate) mod query;
pub(crate) mod readers;
