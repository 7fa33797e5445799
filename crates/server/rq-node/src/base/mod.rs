//! Layer 1: the types, settings and counters that all other layers use.

mod access;
pub(crate) mod archiving;
pub(crate) mod call_kind;
pub(crate) mod client_scope;
pub(crate) mod command;
pub(crate) mod compatibility;
pub(crate) mod disk_state;
pub(crate) mod environment;
pub(crate) mod error;
pub(crate) mod error_codes;
pub(crate) mod free_space;
pub(crate) mod identity;
pub(crate) mod log_limit;
pub(crate) mod memory;
pub(crate) mod observe;
pub(crate) mod options;
pub(crate) mod protobuf;
pub(crate) mod read_demand;
pub(crate) mod request;
pub(crate) mod shape_text;
pub(crate) mod sqlite_version;
pub(crate) mod threads;
pub(crate) mod voter_disks;
pub(crate) mod worker_permits;
pub(crate) mod write_limits;

use std::sync::Arc;

/// What this layer offers to the higher ones.
pub(crate) struct BaseLayer {
    pub(crate) options: Arc<options::Options>,
    pub(crate) environment: environment::Environment,
    pub(crate) identity: Arc<identity::LocalIdentity>,
    pub(crate) memory: memory::NodeMemory,
    pub(crate) write_limits: Arc<write_limits::WriteLimits>,
    pub(crate) voter_disks: voter_disks::VoterDisks,
    pub(crate) metrics: Arc<observe::metrics::Metrics>,
    pub(crate) log_limit: Arc<log_limit::LogLimit>,
    pub(crate) archived: archiving::ArchivePosition,
}
