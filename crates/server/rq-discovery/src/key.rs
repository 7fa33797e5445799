//! The key in Consul or etcd through which the nodes of a cluster find each other.
//!
//! # Content
//! The leader writes its own address, those of all members, and the time: when it is elected, when members change, and every
//! [`Timing::report`]. A member that starts and knows no leader updates its own address. So members find each other even if
//! all addresses have changed.
//!
//! # Founding
//! Every write is a compare-and-swap. A new node, one without Raft state, that finds no key tries to create it. The one
//! that succeeds founds the cluster, and the others join it.
//!
//! A store may also lose the key of a running cluster. So the leader checks for it every [`Timing::poll_interval`], and a new
//! node waits [`Timing::absence`] for the leader to restore it.
//!
//! # The key of a dead cluster
//! If the key has not changed for [`Timing::silence`], and no member responds at the addresses in it, which the caller
//! checks, a new node may replace it like a missing one. The time counts from when this process first saw that version;
//! clocks of different machines are never compared.
//!
//! A leader does not overwrite a key that another cluster still updates.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Mutex,
    time::Duration,
};

use jiff::Timestamp;
use rq_sync::lock;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use tokio::time::Instant;

use crate::{
    contact::LookupLog,
    store::{Entry, Store},
};

/// The intervals and timeouts that govern the key.
#[derive(Clone, Copy, Debug)]
pub struct Timing {
    /// The minimum interval between two reads by a node that is searching for its cluster.
    pub poll_interval: Duration,
    /// The time between two writes of the leader.
    pub report: Duration,
    /// How long a key must be unchanged before its cluster may be dead; several times `report`.
    pub silence: Duration,
    /// How long a key must be missing before there may be no cluster; several times `poll_interval`.
    pub absence: Duration,
}

impl Default for Timing {
    fn default() -> Self {
        Self {
            poll_interval: Duration::from_secs(1),
            report: Duration::from_secs(10),
            silence: Duration::from_secs(35),
            absence: Duration::from_secs(3),
        }
    }
}

/// The identity and addresses of this node.
#[derive(Clone, Debug)]
pub struct LocalNode {
    /// The node ID.
    pub id: String,
    /// The URL of its HTTP API.
    pub api_addr: String,
    /// Its internode address.
    pub addr: String,
}

/// The value of the key. The first three fields match rqlite's and describe the node that wrote it, normally the leader.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
struct LeaderRecord {
    id: String,
    api_addr: String,
    addr: String,
    /// The cluster ID, once the cluster is founded.
    #[serde(default)]
    cluster: Option<String>,
    /// The internode addresses of all members, by node ID.
    #[serde(default)]
    nodes: BTreeMap<String, String>,
    #[serde(default)]
    time: String,
}

/// The key's value and version as of one read.
#[derive(Clone, Debug)]
pub struct KeySnapshot {
    record: Option<LeaderRecord>,
    version: u64,
    is_stale: bool,
}

/// The leader's key in Consul or etcd.
#[derive(Debug)]
pub struct LeaderKey {
    store: Store,
    timing: Timing,
    contact: LookupLog,
    state: Mutex<KeyState>,
}

#[derive(Debug, Default)]
struct KeyState {
    /// The last version that was seen, 0 for no key, and when it was seen first.
    version: Option<(u64, Instant)>,
    last_read: Option<Instant>,
}

impl KeySnapshot {
    /// The internode addresses in the key, excluding this node's.
    pub fn others(&self, own: &LocalNode) -> Vec<String> {
        let Some(record) = &self.record else { return Vec::new() };
        let all: BTreeSet<_> = record.nodes.values().chain([&record.addr]).collect();
        all.into_iter().filter(|address| **address != own.addr).cloned().collect()
    }

    /// Whether a new node may claim the key, provided that no cluster member responds at the addresses in it.
    pub fn may_be_claimed(&self, own: &LocalNode) -> bool {
        self.is_stale || (self.record.is_some() && self.others(own).is_empty())
    }

    /// Whether the record belongs to this cluster. A fresh claim has no cluster ID yet, so it is matched by its node.
    fn is_of(&self, cluster: &str, nodes: &BTreeMap<String, String>) -> bool {
        self.record.as_ref().is_none_or(|record| match &record.cluster {
            Some(theirs) => theirs == cluster,
            None => nodes.get(&record.id) == Some(&record.addr),
        })
    }
}

impl LeaderKey {
    pub(crate) fn new(store: Store, timing: Timing) -> Self {
        let contact = LookupLog::new("disco");
        Self { store, timing, contact, state: Mutex::default() }
    }

    /// Reads the files that only a request would read.
    ///
    /// # Errors
    /// A message that names the unreadable file.
    pub fn check_files(&self) -> Result<(), String> {
        match &self.store {
            Store::Consul(consul) => consul.token().map(drop).map_err(|error| error.to_string()),
            Store::Etcd(_) => Ok(()),
        }
    }

    /// Overrides the intervals. For tests.
    #[must_use]
    pub fn with_timing(self, timing: Timing) -> Self {
        Self { timing, ..self }
    }

    /// The intervals, which tell a leader how often to [report](Self::report).
    pub fn timing(&self) -> &Timing {
        &self.timing
    }

    /// Reads the key, at most once per [`Timing::poll_interval`]; `None` if the read fails.
    pub async fn poll(&self) -> Option<KeySnapshot> {
        let last = self.state().last_read;
        if let Some(last) = last {
            tokio::time::sleep_until(last + self.timing.poll_interval).await;
        }
        let seen = self.read().await;
        self.state().last_read = Some(Instant::now());
        if let Some(seen) = &seen {
            let leader = seen.record.as_ref().map(|record| record.addr.clone());
            self.contact.note(leader.as_slice());
        }
        seen
    }

    /// Whether the store confirms that the key does not exist.
    pub async fn is_missing(&self) -> bool {
        matches!(self.store.read().await, Ok(None))
    }

    /// Tries to claim the key for a new node. If this succeeds, the node must found the cluster.
    pub async fn claim(&self, seen: &KeySnapshot, own: &LocalNode) -> bool {
        let nodes = BTreeMap::from([(own.id.clone(), own.addr.clone())]);
        let is_claimed = self.write(seen, own, None, nodes).await;
        let others = seen.others(own);
        if is_claimed && !others.is_empty() {
            tracing::warn!(
                component = "disco",
                "the key {} has not been updated for {:?}, and no member responds at {others:?}: that cluster is presumed dead, and this node founds a new one",
                self.store.key(),
                self.timing.silence
            );
        }
        is_claimed
    }

    /// Stores the address of a member that knows no leader, if the key has another one.
    pub async fn register(&self, seen: &KeySnapshot, own: &LocalNode, cluster: &str) {
        let record = seen.record.clone().unwrap_or_default();
        let is_known = record.nodes.get(&own.id) == Some(&own.addr);
        if is_known || !seen.is_of(cluster, &record.nodes) {
            return;
        }
        let mut nodes = record.nodes;
        nodes.insert(own.id.clone(), own.addr.clone());
        self.write(seen, own, Some(cluster.to_owned()), nodes).await;
    }

    /// Stores this node as the leader, and the addresses of all members, by node ID.
    pub async fn report(&self, own: &LocalNode, cluster: &str, nodes: &BTreeMap<String, String>) {
        let Some(seen) = self.read().await else { return };
        if !seen.is_of(cluster, nodes) && !seen.is_stale {
            let leader = seen.record.map(|record| record.addr).unwrap_or_default();
            self.contact.fail(format!(
                "the key {} belongs to another cluster, with a node at {leader}: new nodes join that one. Give each cluster a \
                 -disco-key of its own",
                self.store.key()
            ));
            return;
        }
        if self.write(&seen, own, Some(cluster.to_owned()), nodes.clone()).await {
            self.contact.note(std::slice::from_ref(&own.addr));
        }
    }

    /// The `disco` section of `/status`.
    pub fn status(&self) -> Value {
        let nanoseconds = |time: Duration| u64::try_from(time.as_nanos()).unwrap_or(u64::MAX);
        self.contact.status(json!({
            "mode": self.store.mode(),
            "key": self.store.key(),
            "register_interval": nanoseconds(self.timing.poll_interval),
            "report_interval": nanoseconds(self.timing.report),
        }))
    }

    fn state(&self) -> std::sync::MutexGuard<'_, KeyState> {
        lock(&self.state)
    }

    async fn read(&self) -> Option<KeySnapshot> {
        let entry = match self.store.read().await {
            Ok(entry) => entry,
            Err(error) => {
                // Restart the staleness timer: the leader may have been unable to write too.
                self.state().version = None;
                self.contact.fail(format!("failed to read the key {}: {error}", self.store.key()));
                return None;
            }
        };
        let Some(Entry { value, version }) = entry else {
            let is_stale = self.age(0) >= self.timing.absence;
            return Some(KeySnapshot { record: None, version: 0, is_stale });
        };
        let Ok(record) = serde_json::from_slice::<LeaderRecord>(&value) else {
            self.contact.fail(format!(
                "the key {} does not hold a leader record: delete it, or use another -disco-key",
                self.store.key()
            ));
            return None;
        };
        let is_stale = self.age(version) >= self.timing.silence;
        Some(KeySnapshot { record: Some(record), version, is_stale })
    }

    /// Returns how long ago this version was first seen.
    fn age(&self, version: u64) -> Duration {
        let now = Instant::now();
        let since = match &mut self.state().version {
            Some((last, since)) if *last == version => *since,
            last => last.insert((version, now)).1,
        };
        now.duration_since(since)
    }

    async fn write(
        &self,
        seen: &KeySnapshot,
        own: &LocalNode,
        cluster: Option<String>,
        nodes: BTreeMap<String, String>,
    ) -> bool {
        let LocalNode { id, api_addr, addr } = own.clone();
        let time = Timestamp::now().to_string();
        let record = json!(LeaderRecord { id, api_addr, addr, cluster, nodes, time });
        self.store.write(&record.to_string(), seen.version).await.unwrap_or_else(|error| {
            self.contact.fail(format!("failed to write the key {}: {error}", self.store.key()));
            false
        })
    }
}
