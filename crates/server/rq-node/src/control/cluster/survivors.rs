//! Keeps empty nodes from bootstrapping a second cluster beside a member that still has the data.
//!
//! An empty node learns of such a survivor in three ways: the survivor responds at one of the addresses to join, it sends
//! Raft requests to this node's earlier incarnation, or it announces itself. From then on the process never bootstraps,
//! even if the survivor disappears: a quorum recovery begins by stopping the survivors.
//!
//! No wait can prove that there is no survivor. So a node that has just bootstrapped stops accepting writes when a
//! request for its earlier incarnation arrives (`raft::handler`).

use std::{sync::Arc, time::Duration};

use rq_sync::lock;
use rq_transport::{Call, Lane};

use crate::{
    Impairment,
    control::cluster::Membership,
    replication::{
        raft::wire::Header,
        rpc::message::{Metadata, RpcRequest},
    },
};

/// The timeout of each call with which a survivor looks for empty nodes.
const ANNOUNCEMENT_TIMEOUT: Duration = Duration::from_secs(1);

impl Membership {
    /// Records the node that has responded at `address`, if it has data.
    pub(super) fn record_if_survivor(&self, address: &str, metadata: &Metadata) {
        if let Some(cluster) = &metadata.cluster
            && metadata.last_index.max(metadata.applied_index) > 0
        {
            self.record_survivor(&metadata.name, address, cluster);
        }
    }

    /// Records a member of a cluster, unless this node is entering that cluster.
    pub(super) fn record_survivor(&self, name: &str, address: &str, cluster: &str) {
        if !self.base.identity.is(cluster) {
            let description =
                format!("node {name:.64} at {address:.64} has the data of cluster {cluster:.64}");
            lock(&self.survivor).get_or_insert(description);
        }
    }

    /// Why this node must not bootstrap a cluster, if it is empty and knows of a survivor.
    pub(crate) fn bootstrap_objection(&self) -> Option<String> {
        if !self.replication.consensus.members().is_empty() {
            return None;
        }
        let evidence = lock(&self.survivor).clone().or_else(|| {
            let cluster = self.state.health.earlier_cluster()?;
            Some(format!("a member of cluster {cluster:.64} still calls this node"))
        })?;
        Some(format!(
            "{evidence}, so this empty node creates no new cluster, and joins once that cluster has a leader. If a \
             majority of its voters has lost its data, follow rqctl runbook lost-quorum. To abandon that cluster \
             instead, stop its nodes and restart this one"
        ))
    }

    /// The impairment of a node that waits for the cluster of a survivor.
    pub(crate) fn waiting_impairment(&self) -> Option<Impairment> {
        let sentence = self.bootstrap_objection().filter(|_| self.base.identity.id().is_none())?;
        Some(Impairment::AwaitsCluster { sentence })
    }

    /// Gives survivors the time to contact this node after its start, and returns [`Self::bootstrap_objection`].
    pub(super) async fn listen_for_survivors(&self) -> Option<String> {
        tokio::time::sleep_until(self.opened_at + self.base.options.listen_before_founding).await;
        self.bootstrap_objection()
    }

    /// Announces this member to the members that have restarted with empty disks. Their flags may not list its address.
    pub(super) async fn announce_to_empty_members(&self) {
        let Ok(own) = self.newcomer().await else { return };
        let members = self.replication.consensus.members().into_iter();
        for member in members.filter(|member| member.raft_id != own.raft_id) {
            let address = self.base.identity.address(member.raft_id, &member.peer.raft_addr);
            let (client, request) =
                (self.replication.client.clone(), RpcRequest::Notify(own.clone()));
            let credentials = lock(&self.join_credentials).clone();
            let network = Arc::clone(&self.base.environment.network);
            let is_removed = self.state.progress.removed_at_ms().is_some();
            let header = Header {
                cluster: own.cluster.clone().unwrap_or_default(),
                to: member.raft_id,
                name: member.peer.name,
                from: own.raft_id,
                leads: false,
                acknowledged: None,
            };
            // An unreachable member must not delay the next announcement to the others.
            tokio::spawn(async move {
                let timeout = ANNOUNCEMENT_TIMEOUT;
                let Ok(other) = client.metadata(&address, timeout).await else { return };
                if other.raft_id == header.to || other.cluster.as_ref() == Some(&header.cluster) {
                    return;
                }
                if other.cluster.is_none() {
                    drop(client.call(&address, request, credentials, timeout).await);
                }
                // A read replica sends no other Raft request, and may lack the permission to announce itself.
                if other.name == header.name && !is_removed {
                    let request = header.encode_alone();
                    let call = Call {
                        to: address,
                        lane: Lane::Control,
                        request,
                        timeout,
                        revocable: false,
                    };
                    drop(network.call(call).await);
                }
            });
        }
    }
}
