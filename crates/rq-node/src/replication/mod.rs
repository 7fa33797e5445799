//! Layer 3: replicates the log and the database, and carries requests between nodes.

pub(crate) mod raft;
pub(crate) mod rpc;
pub(crate) mod snapshot;
pub(crate) mod stores;
