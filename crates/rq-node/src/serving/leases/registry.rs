//! The replicated state of the mounts.
//!
//! An entry holds the whole registry, and takes effect only if it has the next version. So a proposal that arrives late
//! cannot undo a newer decision.

use prost::Message;
use rq_sqlite::MountState;

/// The mounts that may have a lease. Its encoding is empty if there are none.
#[derive(Clone, PartialEq, Eq, Message)]
pub(crate) struct Registry {
    /// The IDs of the mounts that may have a read lease, ascending.
    #[prost(fixed64, repeated, tag = "1")]
    pub(crate) readers: Vec<u64>,
    #[prost(message, optional, tag = "2")]
    pub(crate) exclusive: Option<Grant>,
}

/// A grant of the exclusive lease.
#[derive(Clone, Copy, PartialEq, Eq, Message)]
pub(crate) struct Grant {
    #[prost(fixed64, tag = "1")]
    pub(crate) mount: u64,
    /// The version of the registry that made the grant.
    #[prost(uint64, tag = "2")]
    pub(crate) epoch: u64,
    #[prost(uint32, tag = "3")]
    pub(crate) lease_ms: u32,
}

impl Registry {
    pub(crate) fn of(state: &MountState) -> Self {
        // Only a leader encodes these bytes, and the log and snapshots have checksums.
        Self::decode(&state.bytes[..]).unwrap_or_default()
    }

    /// The epoch of the exclusive lease if `mount` holds it, otherwise 0.
    pub(crate) fn epoch_of(&self, mount: u64) -> u64 {
        self.exclusive.filter(|grant| grant.mount == mount).map_or(0, |grant| grant.epoch)
    }
}
