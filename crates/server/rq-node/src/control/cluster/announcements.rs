//! Announces this node to bootstrap candidates and to members, and handles their announcements.

use std::{collections::BTreeSet, sync::atomic::Ordering};

use futures_util::future::join_all;
use rq_security::Credentials;

use crate::{
    Error,
    control::cluster::{Membership, membership::validate_newcomer},
    replication::{
        raft::Peer,
        rpc::{
            client::CONTACT_TIMEOUT,
            message::{Newcomer, RpcRequest, RpcResponse},
        },
    },
};

impl Membership {
    /// Announces this node to these addresses if it is a member or a bootstrap candidate. A member also announces
    /// itself to the other members.
    pub(crate) async fn announce(&self, addresses: &[String], credentials: Option<&Credentials>) {
        let Ok(own) = self.newcomer().await else { return };
        if own.cluster.is_none() && !self.register_self(own.clone()) {
            // Nothing to announce: this node is neither a member nor a bootstrap candidate.
            return;
        }
        let joins = !addresses.is_empty();
        let members = self.replication.consensus.members().into_iter();
        let members = members.map(|member| self.current_address(member.raft_id, &member.peer));
        let mut to: BTreeSet<String> = addresses.iter().cloned().chain(members).collect();
        to.remove(&own.raft_addr);
        let announcements = to.into_iter().map(|address| {
            let request = RpcRequest::Notify(own.clone());
            async move {
                let response = self
                    .replication
                    .client
                    .call(&address, request, credentials.cloned(), CONTACT_TIMEOUT)
                    .await;
                match response {
                    Err(error @ Error::Membership(_)) => self.base.log_limit.warn(
                        "cluster-bootstrap",
                        &format!("{address} rejected this node's announcement: {error}"),
                    ),
                    Err(error) => tracing::debug!(
                        component = "cluster-bootstrap",
                        "{address} could not be notified: {error}"
                    ),
                    Ok(RpcResponse::Excluded(reason)) => self.exclude_itself(&reason),
                    // With addresses to join, this node joins again instead.
                    Ok(RpcResponse::Removed(())) if !joins => self.record_removed(),
                    Ok(_) => {}
                }
            }
        });
        join_all(announcements).await;
    }

    /// Records that the cluster does not list this node, unless the node is still joining.
    pub(crate) fn record_removed(&self) {
        if self.is_joining.load(Ordering::Relaxed) {
            return;
        }
        let now_ms = self.now_ms();
        if self.state.health.is_stopping() || !self.state.progress.record_removed(now_ms) {
            return;
        }
        if let Err(reason) = self.base.identity.record_removed(Some(now_ms)) {
            tracing::warn!(
                component = "store",
                "cannot record that this node was removed: {reason}"
            );
        }
    }

    fn current_address(&self, raft_id: u64, peer: &Peer) -> String {
        self.base.identity.address(raft_id, &peer.raft_addr)
    }

    /// Handles the announcement of a bootstrap candidate, or of a member that reports its address.
    ///
    /// # Errors
    /// Raft has stopped, the candidate is invalid, or its host name does not resolve.
    pub(crate) async fn notified(&self, newcomer: Newcomer) -> Result<RpcResponse, Error> {
        if !self.replication.consensus.is_initialized().await? {
            if let Some(cluster) = &newcomer.cluster {
                self.record_survivor(&newcomer.name, &newcomer.raft_addr, cluster);
            }
            return self.register_candidate(newcomer).map(|()| RpcResponse::Done(()));
        }
        let same_cluster =
            newcomer.cluster.as_ref().is_some_and(|theirs| self.base.identity.is(theirs));
        let members = self.replication.consensus.members();
        let known = members.iter().find(|member| member.raft_id == newcomer.raft_id);
        let Some(known) = known.filter(|_| same_cluster) else {
            // Only the leader can tell: other nodes may not know yet that the sender is a member.
            let was_removed = same_cluster && self.replication.consensus.leads();
            return Ok(if was_removed { RpcResponse::Removed(()) } else { RpcResponse::Done(()) });
        };
        if self.current_address(known.raft_id, &known.peer) != newcomer.raft_addr {
            validate_newcomer(&newcomer)?;
            self.replication.client.resolve(&newcomer.raft_addr).await?;
            if let Some(reason) = self.find_duplicate(&newcomer, &known.peer).await {
                return Ok(RpcResponse::Excluded(reason));
            }
            tracing::info!(
                component = "store",
                "node {} announced its new address {}",
                known.peer.name,
                newcomer.raft_addr
            );
            self.base.identity.record_address(newcomer.raft_id, &newcomer.raft_addr);
        }
        Ok(RpcResponse::Done(()))
    }
}
