//! Keeps this node's address in the membership current for as long as the node runs.
//!
//! A member announces its address when it starts (`formation`). The membership can still become outdated later: an
//! entry about an earlier address change may be applied only then, or the node that received the announcement may have
//! lost leadership. So each member checks periodically:
//!
//! | this node | action |
//! |---|---|
//! | knows no leader | announces its address to the other members, because the leader may be using an old one |
//! | knows a leader, and its membership entry has old addresses or rules | requests an update from the leader |
//! | is the leader, and its entry is outdated | updates the entry itself |
//!
//! # Rules
//! - A node requests an update only while it receives heartbeats, which proves that it is a member. A removed node must
//!   not rejoin automatically.

use std::{
    collections::BTreeSet,
    sync::{Arc, Weak},
    time::Duration,
};

use rq_security::Credentials;
use rq_sync::lock;

use crate::{
    Error,
    base::observe::status::Member,
    control::cluster::Membership,
    replication::{
        raft::{Peer, change::RaftMember},
        rpc::client::CONTACT_TIMEOUT,
    },
};

/// The interval between checks of this node's membership entry, plus a random jitter of up to half as much.
const CHECK_INTERVAL: Duration = Duration::from_secs(4);
/// The interval while the entry has another SQLite version or other apply rules. Readiness, writes
/// and the end of an upgrade may wait for the update.
const URGENT_INTERVAL: Duration = Duration::from_millis(250);

/// Runs the checks until the node stops.
pub(crate) async fn watch(membership: Weak<Membership>) {
    loop {
        let Some(node) = membership.upgrade() else { return };
        let announced = node.replication.consensus.sqlite_of(node.base.identity.raft_id);
        let is_urgent = announced.is_some_and(|version| version != node.base.environment.sqlite())
            || node.own_entry().is_some_and(|own| own.peer.rules != node.own_peer().rules);
        let interval = if is_urgent { URGENT_INTERVAL } else { CHECK_INTERVAL };
        let random = node.base.environment.random_below(interval / 2);
        drop(node);
        tokio::time::sleep(interval + random).await;
        let Some(node) = membership.upgrade() else { return };
        if node.state.health.is_stopping() || node.state.health.stop_reason().is_some() {
            return;
        }
        // The cluster may have switched while this node was down.
        if let Some(release) = node.base.options.compatible_with
            && let Err(reason) = release.check_rules(node.replication.consensus.rules())
        {
            node.state.health.set_stopped(reason);
            return;
        }
        node.check_own_entry().await;
    }
}

impl Membership {
    /// Keeps the credentials this node joined with, to announce a new address with them later.
    pub(crate) fn remember_credentials(&self, credentials: Option<&Credentials>) {
        *lock(&self.join_credentials) = credentials.cloned();
    }

    /// Whether this node's addresses differ from those in the membership.
    pub(crate) fn has_moved(&self) -> bool {
        let Peer { raft_addr, api_url, .. } = self.own_peer();
        let differs = |known: &Peer| known.raft_addr != raft_addr || known.api_url != api_url;
        self.own_entry().is_some_and(|own| differs(&own.peer))
    }

    /// This node's entry in the membership, if it is out of date.
    fn outdated_entry(&self) -> Option<RaftMember> {
        let own = self.own_entry()?;
        let peer = self.own_peer().with_role_of(&own.peer);
        (peer != own.peer).then_some(own)
    }

    fn own_entry(&self) -> Option<RaftMember> {
        self.replication
            .consensus
            .members()
            .into_iter()
            .find(|member| member.raft_id == self.base.identity.raft_id)
    }

    async fn check_own_entry(self: Arc<Self>) {
        let Some(leader) = self.replication.consensus.leader() else {
            if self.own_entry().is_none() && !self.replication.consensus.members().is_empty() {
                self.record_removed();
            } else if !self.replication.consensus.is_alone() {
                let credentials = lock(&self.join_credentials).clone();
                self.announce(&[], credentials.as_ref()).await;
            }
            return;
        };
        if self.own_entry().is_some() && self.base.identity.removed_ms().is_some() {
            // The node that reported the removal was no longer the leader.
            if let Err(reason) = self.base.identity.record_removed(None) {
                tracing::warn!(
                    component = "store",
                    "cannot record that this node is a member again: {reason}"
                );
            }
        }
        if leader.id == self.base.identity.name {
            self.compare_settings(&self.base.write_limits.settings());
            return self.refresh_addresses().await;
        }
        let metadata = self.replication.client.metadata(&leader.raft_addr, CONTACT_TIMEOUT).await;
        if let Some(settings) = metadata.ok().and_then(|metadata| metadata.settings) {
            self.compare_settings(&settings.into());
        }
        let Some(RaftMember { peer: known, .. }) = self.outdated_entry() else { return };
        let Peer { raft_addr, api_url, .. } = self.own_peer();
        let is_upgrade = !self.has_moved();
        if let Err(error) = self.request_entry_update(&leader).await {
            let warning = if is_upgrade {
                format!(
                    "the leader did not record this node's upgrade, so the cluster keeps the old version's apply \
                     rules: {error}"
                )
            } else {
                format!(
                    "this node advertises {raft_addr} and {api_url}, but the membership has {} and {}, and the leader \
                     did not update it: {error}",
                    known.raft_addr, known.api_url
                )
            };
            self.base.log_limit.warn("cluster-join", &warning);
        }
    }

    async fn request_entry_update(&self, leader: &Member) -> Result<(), Error> {
        let members = self.replication.consensus.members();
        let known = members.iter().find(|member| member.peer.name == leader.id);
        let at = known.map_or_else(
            || leader.raft_addr.clone(),
            |known| self.base.identity.address(known.raft_id, &known.peer.raft_addr),
        );
        let credentials = lock(&self.join_credentials).clone();
        self.join_at(&at, credentials.as_ref(), &mut BTreeSet::new()).await.map(drop)
    }
}
