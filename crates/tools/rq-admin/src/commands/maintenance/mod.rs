//! Maintains a running cluster: its Raft snapshots and its open transactions.

pub mod snapshot;
pub mod transaction;
