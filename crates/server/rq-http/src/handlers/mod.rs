//! The handlers of the API's endpoints, one file for each, and the code that they share.

pub(crate) mod archived;
pub(crate) mod backup;
pub(crate) mod changes;
pub(crate) mod enqueue;
pub(crate) mod hold;
pub(crate) mod hrana;
pub(crate) mod leader;
pub(crate) mod licenses;
pub(crate) mod load;
pub(crate) mod long_read;
pub(crate) mod mount;
pub(crate) mod nodes;
pub(crate) mod queue;
pub(crate) mod quorum;
pub(crate) mod ready;
pub(crate) mod recover;
pub(crate) mod remove;
pub(crate) mod request;
pub(crate) mod results;
pub(crate) mod running;
pub(crate) mod snapshot;
pub(crate) mod spool;
pub(crate) mod sql;
pub(crate) mod statements;
pub(crate) mod transactions;
pub(crate) mod vote;
