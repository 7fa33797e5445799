//! Background work: checkpoints, snapshots, free space.

pub(crate) mod disk_watch;
pub(crate) mod periodic;

use std::sync::Arc;

use rq_storage::{Execution, Log};

use crate::{
    base::{
        identity::LocalIdentity, log_limit::LogLimit, observe::metrics::Metrics, options::Options,
    },
    replication::{
        raft::consensus::Consensus,
        rpc::client::Client,
        snapshot::{Receiver, Transfers},
    },
    serving::{load::Loads, write::Writes},
    state_machine::{engine::Engine, progress::Progress},
};

/// Keeps the log, the WAL and the disk within their limits.
pub(crate) struct Maintainer {
    pub(crate) writes: Arc<Writes>,
    pub(crate) loads: Arc<Loads>,
    pub(crate) engine: Arc<Engine>,
    pub(crate) transfers: Arc<Transfers>,
    pub(crate) receiver: Receiver,
    pub(crate) log: Log,
    pub(crate) consensus: Consensus,
    pub(crate) cluster: Arc<LocalIdentity>,
    pub(crate) client: Client,
    pub(crate) progress: Arc<Progress>,
    pub(crate) metrics: Arc<Metrics>,
    pub(crate) log_limit: Arc<LogLimit>,
    pub(crate) options: Arc<Options>,
    pub(crate) execution: Execution,
}
