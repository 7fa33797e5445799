//! Layer 4: serves the reads, writes, transactions, loads and mounts of clients.

pub(crate) mod leases;
pub(crate) mod load;
pub(crate) mod mount;
pub(crate) mod read;
pub(crate) mod transaction;
pub(crate) mod write;
