//! Layer 5: the background tasks that keep the cluster and its databases healthy.

pub(crate) mod cluster;
pub(crate) mod consistency;
pub(crate) mod maintenance;
pub(crate) mod skipping;
