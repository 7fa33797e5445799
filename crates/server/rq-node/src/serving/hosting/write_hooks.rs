//! The steps that hosting adds to a write, a transaction or a load.

use std::sync::Arc;

use super::leases::{GrantPause, MountLeases};
use crate::{Error, base::BaseLayer, replication::ReplicationLayer, state_machine::StateLayer};

/// What the paths of writes, transactions and loads call in hosting.
pub(crate) struct WriteHooks {
    pub(super) leases: Arc<MountLeases>,
}

impl WriteHooks {
    pub(crate) fn new(
        base: &Arc<BaseLayer>,
        state: &StateLayer,
        replication: &ReplicationLayer,
    ) -> Self {
        let leases = MountLeases::new(
            state.engine.readers.clone(),
            replication.consensus.clone(),
            Arc::clone(&state.progress),
            Arc::clone(base),
        );
        Self { leases: Arc::new(leases) }
    }

    /// Call this before a write or a transaction begins. On a new leader, it waits for the mounts to reconnect.
    pub(crate) fn before_write(&self) -> impl Future<Output = ()> {
        self.leases.wait_until_reconnected()
    }

    /// Call this before acknowledging a write, without the write lock. It waits until no mount can read data older than
    /// the entry at `index`, which is applied on this node.
    pub(crate) fn wait_until_visible(&self, index: u64) -> impl Future<Output = ()> {
        self.leases.wait_until_visible(index, None)
    }

    /// Call this before a load replaces the database. No directory has a host until the result is dropped.
    pub(crate) fn before_replacement(&self) -> impl Future<Output = Result<GrantPause<'_>, Error>> {
        Box::pin(self.leases.revoke_directories())
    }

    /// Call this after the operator has replaced the whole database, so that applications accept its data.
    pub(crate) fn after_restore(&self) -> impl Future<Output = ()> {
        Box::pin(self.leases.record_restore())
    }
}
