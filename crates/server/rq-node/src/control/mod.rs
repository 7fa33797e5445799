//! Layer 5: the background tasks that keep the cluster and its databases healthy.

pub(crate) mod cancelling;
pub(crate) mod cluster;
pub(crate) mod consistency;
pub(crate) mod damage;
pub(crate) mod leadership;
pub(crate) mod local_time;
pub(crate) mod maintenance;
pub(crate) mod probes;
pub(crate) mod skipping;
pub(crate) mod upgrading;
pub(crate) mod write_waits;

use std::sync::Arc;

/// What this layer offers to the highest one.
pub(crate) struct ControlLayer {
    pub(crate) membership: Arc<cluster::Membership>,
    pub(crate) leadership: Arc<leadership::Leadership>,
    pub(crate) probes: Arc<probes::Probes>,
    pub(crate) checks: Arc<consistency::Checks>,
    pub(crate) maintainer: Arc<maintenance::Maintainer>,
}
