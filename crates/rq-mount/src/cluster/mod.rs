//! The requests of mounts and of the hosts of directories to their cluster.

pub(crate) mod connections;
pub(crate) mod operations;
pub(crate) mod renewals;
