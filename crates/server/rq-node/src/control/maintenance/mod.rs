//! Background work: checkpoints, snapshots, free space.

pub(crate) mod periodic;
mod schedule;

use std::sync::Arc;

use crate::{
    base::BaseLayer, replication::ReplicationLayer, serving::ServingLayer,
    state_machine::StateLayer,
};

/// Keeps the log, the WAL and the disk within their limits.
pub(crate) struct Maintainer {
    pub(crate) base: Arc<BaseLayer>,
    pub(crate) state: Arc<StateLayer>,
    pub(crate) replication: Arc<ReplicationLayer>,
    pub(crate) serving: Arc<ServingLayer>,
}
