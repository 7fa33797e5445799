//! What `batch` and `shrink` share: both send many short writes, and continue through a failover.

pub(crate) mod connection;
pub(crate) mod pace;
