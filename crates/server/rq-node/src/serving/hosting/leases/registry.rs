//! The replicated state of the mounts and applications. This is a stored format.
//!
//! An entry holds the whole registry, and takes effect only if it has the next version. So a proposal that arrives late
//! cannot undo a newer decision.
//!
//! A leader of 0.3.0 keeps only the fields 1 and 2. So nothing else may be needed for safety until all members know
//! apply rules 6, which directories and stopped applications require.

use std::collections::BTreeMap;

use prost::Message;
use rq_mount_protocol::MissingWrites;
use rq_sqlite::MountState;

use super::lineage::Lineage;

/// The name of the application of the exclusive mounts, which no directory can have.
pub(crate) const MOUNTED: &str = "";
/// The first byte of the encoding of [`Registry::readers`].
const READERS_KEY: u8 = 1 << 3 | 2;

/// The mounts that may have a lease, and the applications that should be running.
#[derive(Clone, PartialEq, Eq, Message)]
pub(crate) struct Registry {
    /// The IDs of the mounts that may have a read lease, ascending.
    #[prost(fixed64, repeated, tag = "1")]
    pub(crate) readers: Vec<u64>,
    /// Where the grant of [`MOUNTED`] is stored. In memory, that grant is in `applications`.
    #[prost(message, optional, tag = "2")]
    exclusive: Option<Grant>,
    #[prost(btree_map = "string, message", tag = "3")]
    pub(super) applications: BTreeMap<String, Application>,
    /// The last replacement of the whole database by an operator.
    #[prost(message, optional, tag = "4")]
    pub(super) restore: Option<DataChoice>,
    /// The ends of the logs of earlier clusters whose data this cluster continues.
    #[prost(message, repeated, tag = "5")]
    pub(super) predecessors: Vec<Predecessor>,
    /// The terms since the first exclusive mount.
    #[prost(message, required, tag = "6")]
    pub(crate) lineage: Lineage,
    /// Whether the cluster began with a backup or an archive, and so may replace a lost one.
    #[prost(bool, tag = "7")]
    pub(crate) has_restored_itself: bool,
}

/// A grant of an exclusive lease.
#[derive(Clone, Copy, PartialEq, Eq, Message)]
pub(super) struct Grant {
    /// The random ID of the holder.
    #[prost(fixed64, tag = "1")]
    pub(super) holder: u64,
    /// The version of the registry that made the grant.
    #[prost(uint64, tag = "2")]
    pub(super) epoch: u64,
    #[prost(uint32, tag = "3")]
    pub(super) lease_ms: u32,
    /// Whether the holder may no longer write. The grant stays until the command has certainly exited.
    #[prost(bool, tag = "4")]
    pub(super) is_revoked: bool,
    /// Whether the holder runs `rqctl app exec` instead of the application.
    #[prost(bool, tag = "5")]
    pub(super) is_maintenance: bool,
}

/// What the cluster remembers of an application.
#[derive(Clone, PartialEq, Eq, Message)]
#[expect(clippy::struct_excessive_bools, reason = "each is a field of the stored format")]
pub(super) struct Application {
    #[prost(message, optional, tag = "1")]
    pub(super) grant: Option<Grant>,
    #[prost(enumeration = "Intent", tag = "2")]
    pub(super) intent: i32,
    /// Whether a restore of the directory keeps the application stopped.
    #[prost(bool, tag = "3")]
    pub(super) is_suspended: bool,
    /// The host name and the time of the last grant.
    #[prost(string, tag = "4")]
    pub(super) host: String,
    #[prost(int64, tag = "5")]
    pub(super) granted_ms: i64,
    /// Why the current grant must end; empty if the grant may continue.
    #[prost(string, tag = "6")]
    pub(super) recall: String,
    /// The ID of the host that is to get the next grant.
    #[prost(fixed64, optional, tag = "7")]
    pub(super) successor: Option<u64>,
    /// Why the last grant ended.
    #[prost(string, tag = "8")]
    pub(super) last_end: String,
    /// Whether the last holder has left without a failure.
    #[prost(bool, tag = "9")]
    pub(super) has_left: bool,
    /// How many short runs in a row have ended unrequested, and how long the last run took.
    #[prost(uint32, tag = "10")]
    pub(super) restarts: u32,
    #[prost(int64, tag = "11")]
    pub(super) last_run_ms: i64,
    /// The last restore of this application alone, or acceptance of a loss.
    #[prost(message, optional, tag = "12")]
    pub(super) decision: Option<DataChoice>,
    /// The newest writes that the cluster lacks. Nothing is granted until the next decision.
    #[prost(message, optional, tag = "13")]
    pub(super) missing_writes: Option<MissingWrites>,
    /// The floating IP addresses, sorted.
    #[prost(string, repeated, tag = "14")]
    pub(super) addresses: Vec<String>,
    /// The host of the last run that has ended, and whether no operator had asked for that end.
    #[prost(string, tag = "15")]
    pub(super) previous_host: String,
    #[prost(bool, tag = "16")]
    pub(super) has_failed: bool,
    /// The time of the last grant that followed such an end.
    #[prost(int64, optional, tag = "17")]
    pub(super) failover_ms: Option<i64>,
    /// Whether the directory was removed. This record stays only until its grant ends.
    #[prost(bool, tag = "18")]
    pub(super) is_removed: bool,
    /// How long a suspension lasts unless it is renewed; 0 means without limit.
    #[prost(uint32, tag = "19")]
    pub(super) suspension_ms: u32,
}

/// What the operator wants of an application.
#[derive(Clone, Copy, Debug, PartialEq, Eq, prost::Enumeration)]
pub(super) enum Intent {
    Run = 0,
    Stop = 1,
    /// The application is not reported until a host appears.
    Forget = 2,
}

/// An operator's choice of the data on which applications continue.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Message)]
pub(super) struct DataChoice {
    #[prost(int64, tag = "1")]
    pub(super) time_ms: i64,
    /// The cluster ID at that time.
    #[prost(string, tag = "2")]
    pub(super) cluster: String,
}

/// The end of the log of an earlier cluster.
#[derive(Clone, PartialEq, Eq, Message)]
pub struct Predecessor {
    /// The ID of that cluster.
    #[prost(string, tag = "1")]
    pub cluster: String,
    /// The term of the last entry.
    #[prost(uint64, tag = "2")]
    pub term: u64,
    /// The index of the last entry.
    #[prost(uint64, tag = "3")]
    pub index: u64,
}

impl Registry {
    pub(crate) fn of(state: &MountState) -> Self {
        // Only a leader encodes these bytes, and the log and snapshots have checksums.
        let mut registry = Self::decode(&state.bytes[..]).unwrap_or_default();
        if let Some(grant) = registry.exclusive.take() {
            registry.applications.entry(MOUNTED.to_owned()).or_default().grant = Some(grant);
        }
        registry
    }

    pub(super) fn to_state(&self, version: u64) -> MountState {
        let mut stored = self.clone();
        stored.exclusive = stored.applications.get_mut(MOUNTED).and_then(|it| it.grant.take());
        let state = MountState { version, bytes: stored.encode_to_vec() };
        assert_eq!(Self::has_readers(&state), !self.readers.is_empty(), "the readers come first");
        state
    }

    /// Whether any mount may have a read lease. Every write checks this, so nothing is decoded.
    pub(super) fn has_readers(state: &MountState) -> bool {
        state.bytes.first() == Some(&READERS_KEY)
    }

    /// The grant of an application, if the host with this ID holds it.
    pub(super) fn grant_of(&self, name: &str, host: u64) -> Option<Grant> {
        self.applications.get(name)?.grant.filter(|grant| grant.holder == host)
    }

    /// The epoch of the exclusive lease if `mount` holds it, otherwise 0.
    pub(crate) fn epoch_of(&self, mount: u64) -> u64 {
        self.grant_of(MOUNTED, mount).map_or(0, |grant| grant.epoch)
    }

    /// The last decision that concerns an application.
    pub(super) fn decision(&self, name: &str) -> DataChoice {
        let own = self.applications.get(name).and_then(|it| it.decision.as_ref());
        own.max(self.restore.as_ref()).cloned().unwrap_or_default()
    }
}

impl Application {
    /// Asks the holder, if there is one, to stop its command.
    pub(super) fn recall(&mut self, reason: &str) {
        if self.grant.is_some() {
            reason.clone_into(&mut self.recall);
        }
    }
}
