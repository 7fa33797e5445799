//! Finding the other nodes through DNS, Consul or etcd (`-disco-mode`).
//!
//! `rq-discovery` does the lookups. This module connects them with the node: it decides whether the node may bootstrap
//! a cluster, and updates the key in Consul or etcd while the node is the leader.

use std::{env, sync::Arc, sync::Once, time::Duration};

use futures_util::future::{BoxFuture, join_all};
use rq_discovery::{DiscoverySource, LeaderKey, LocalNode};
use rq_http::NodeSlot;
use rq_node::{Directory, Lookup, Node};
use tokio::time::{Instant, sleep};

use crate::config::{Config, Forming};

/// How long a node may take to say whether it belongs to a cluster.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(2);

/// Reads the configuration, if there is one.
///
/// # Errors
/// The configuration is invalid; the message says why.
pub(super) fn read(config: &Config) -> Result<Option<Arc<DiscoverySource>>, String> {
    let Forming::Discovered { mode, key, config: text, .. } = &config.cluster.forming else {
        return Ok(None);
    };
    let port = config.raft_bind.port().parse().unwrap_or_default();
    let source = DiscoverySource::read(*mode, text, key, port, |name| env::var(name).ok());
    let source = source.map_err(|error| format!("failed to read -disco-config: {error}"))?;
    Ok(Some(Arc::new(source)))
}

/// Shows the lookups in `/status`, and starts to update the key.
pub(super) fn start(source: &Arc<DiscoverySource>, config: &Config, node: &Node, slot: &NodeSlot) {
    let shown = Arc::clone(source);
    slot.show_discovery(move || match &*shown {
        DiscoverySource::Dns(names) => names.status(),
        DiscoverySource::Key(key) => key.status(),
    });
    let (source, own, node) = (Arc::clone(source), own(config, node), node.clone());
    tokio::spawn(async move {
        if let DiscoverySource::Key(key) = &*source {
            keep(key, &own, &node).await;
        }
    });
}

fn own(config: &Config, node: &Node) -> LocalNode {
    LocalNode {
        id: node.id().to_owned(),
        api_addr: config.api_url(),
        addr: config.raft_advertised.as_str().to_owned(),
    }
}

/// Writes the key while this node is the leader: after its election, when the membership changes, when the key is
/// missing, and periodically.
async fn keep(key: &LeaderKey, own: &LocalNode, node: &Node) {
    let mut written = None;
    loop {
        let cluster = node.cluster_id().filter(|_| node.is_leader());
        let members = node.members().into_iter().map(|member| (member.id, member.raft_addr));
        let now = cluster.map(|cluster| (cluster, members.collect()));
        if let Some((cluster, nodes)) = &now {
            let is_fresh =
                |(last, at): &(_, Instant)| *last == now && at.elapsed() < key.timing().report;
            if !written.as_ref().is_some_and(is_fresh) || key.is_missing().await {
                key.report(own, cluster, nodes).await;
                written = Some((now, Instant::now()));
            }
        } else {
            written = None;
        }
        sleep(key.timing().poll_interval).await;
    }
}

/// Discovers peers for a node that is joining or forming its cluster.
#[derive(Debug)]
pub(super) struct PeerFinder {
    source: Arc<DiscoverySource>,
    own: LocalNode,
    node: DebugNode,
    /// How many voters bootstrap a cluster; with 0 this node only joins.
    expect: usize,
    warning: Once,
}

/// A node with a `Debug` that shows its ID.
struct DebugNode(Node);

impl std::fmt::Debug for DebugNode {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(self.0.id())
    }
}

impl PeerFinder {
    pub(super) fn new(
        source: &Arc<DiscoverySource>,
        config: &Config,
        node: &Node,
        expect: usize,
    ) -> Self {
        let (source, own) = (Arc::clone(source), own(config, node));
        Self { source, own, node: DebugNode(node.clone()), expect, warning: Once::new() }
    }

    /// How many nodes bootstrap a cluster together. A node that has claimed the key does so alone.
    pub(super) fn expect(&self) -> usize {
        if matches!(*self.source, DiscoverySource::Key(_)) { 0 } else { self.expect }
    }

    async fn read_key(&self, key: &LeaderKey) -> Lookup {
        let (own, node) = (&self.own, &self.node.0);
        let Some(seen) = key.poll().await else { return Lookup::Nodes(Vec::new()) };
        let others = seen.others(own);
        if !node.members().is_empty() {
            if let Some(cluster) = node.cluster_id() {
                key.register(&seen, own, &cluster).await;
            }
        } else if self.expect > 0 && seen.may_be_claimed(own) && !node.knows_of_survivor() {
            let probes = others.iter().map(|address| node.is_cluster_at(address, RESPONSE_TIMEOUT));
            let is_dead = !join_all(probes).await.contains(&true);
            if is_dead && key.claim(&seen, own).await {
                return Lookup::NoCluster;
            }
        }
        Lookup::Nodes(others)
    }

    /// Warns if two groups of the expected size could each bootstrap a cluster. Some of the nodes may be read replicas,
    /// which do not count.
    fn warn_of_split_brain(&self, nodes: usize) {
        if self.expect > 0 && self.expect <= nodes / 2 {
            self.warning.call_once(|| {
                tracing::warn!(
                    component = "cluster-bootstrap",
                    "-bootstrap-expect {} could split the {nodes} discovered nodes into two clusters (split brain) if they cannot reach each other, unless most of them are read replicas",
                    self.expect
                );
            });
        }
    }
}

impl Directory for PeerFinder {
    fn lookup(&self) -> BoxFuture<'_, Lookup> {
        Box::pin(async {
            match &*self.source {
                DiscoverySource::Key(key) => self.read_key(key).await,
                DiscoverySource::Dns(names) => {
                    let addresses = names.addresses().await;
                    self.warn_of_split_brain(addresses.len());
                    Lookup::Nodes(addresses)
                }
            }
        })
    }
}
