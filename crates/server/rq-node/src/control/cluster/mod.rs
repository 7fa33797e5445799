//! Cluster membership: bootstrap, joining, addresses, drains, and recovery from a lost quorum.

pub(crate) mod address;
mod announcements;
pub(crate) mod bootstrap;
pub(crate) mod candidates;
pub(crate) mod conditional;
pub(crate) mod drains;
pub(crate) mod excluded;
pub(crate) mod formation;
pub(crate) mod inspection;
pub(crate) mod leader_watch;
pub(crate) mod member_watch;
pub(crate) mod membership;
pub(crate) mod quorum_watch;
pub(crate) mod recovery;
pub(crate) mod removed_leader;
pub(crate) mod settings;
mod survivors;
mod upgrade;

use std::{
    sync::{Arc, Mutex, atomic::AtomicBool},
    time::Duration,
};

use rq_security::Credentials;
use rq_sync::lock;

use crate::{
    base::BaseLayer,
    replication::{ReplicationLayer, raft::Peer},
    state_machine::StateLayer,
};

/// Makes this node a member of a cluster, and manages the members while this node is the leader.
pub(crate) struct Membership {
    /// A random number per process. It distinguishes this node from one that runs on a copy of its data directory.
    pub(crate) process: u64,
    /// The nodes that want to bootstrap a cluster with this one.
    pub(crate) candidates: candidates::Candidates,
    /// The credentials that this node joined with.
    pub(crate) join_credentials: Mutex<Option<Credentials>>,
    /// Whether this node is still trying to join or to bootstrap with others.
    pub(crate) is_joining: AtomicBool,
    /// Locked on the leader while a node joins or is removed.
    pub(crate) joins: tokio::sync::Mutex<()>,
    /// The term and start time of this node's leadership, while it is the leader.
    pub(crate) leadership: Mutex<Option<(u64, tokio::time::Instant)>>,
    /// When this node began to accept calls.
    pub(crate) opened_at: tokio::time::Instant,
    /// Describes the first member of another cluster that this node has met.
    pub(crate) survivor: Mutex<Option<String>>,

    pub(crate) base: Arc<BaseLayer>,
    pub(crate) state: Arc<StateLayer>,
    pub(crate) replication: Arc<ReplicationLayer>,
}

impl Membership {
    /// How long this node has been the leader; zero if it is not.
    fn leadership_duration(&self) -> Duration {
        lock(&self.leadership).map_or(Duration::ZERO, |(_, begin)| begin.elapsed())
    }

    pub(crate) fn own_peer(&self) -> Peer {
        Peer {
            name: self.base.identity.name.clone(),
            raft_addr: self.base.options.raft_addr.clone(),
            api_url: self.base.options.api_url.clone(),
            replica: self.base.options.replica,
            rules: self.rules(),
            sqlite: self.base.environment.sqlite_field(),
            drain: None,
        }
    }

    fn new_cluster_id(&self) -> String {
        crate::base::identity::new_cluster_id(&self.base.environment)
    }

    /// The time, in milliseconds since 1970.
    fn now_ms(&self) -> i64 {
        self.base.environment.clock.now_ms()
    }

    /// The newest apply rules that this node supports.
    fn rules(&self) -> u32 {
        self.base.environment.rules
    }
}
