//! Watches Raft for changes of the leader and of members' addresses, and for Raft stopping.
//!
//! One task reads Raft's metrics whenever they change. It makes no decisions: it logs changes, and records how long
//! this node has been the leader and where members can be reached.

use std::{
    collections::BTreeMap,
    sync::{Arc, Weak},
    time::Duration,
};

use rq_recorder::{Event, Names};
use rq_sync::lock;

use crate::{
    base::observe::status::Member, control::cluster::Membership,
    replication::raft::consensus::LeaderState,
};

/// How long storing this node's new address may take.
const ADDRESS_TIMEOUT: Duration = Duration::from_secs(10);

/// Reacts to changes of the leader and the membership, until the node or its Raft stops.
pub(crate) async fn observe(membership: Weak<Membership>) {
    let Some(mut changes) =
        membership.upgrade().map(|membership| membership.replication.consensus.changes())
    else {
        return;
    };
    let mut observed = ObservedState::default();
    loop {
        match membership.upgrade() {
            Some(membership) if !membership.replication.consensus.has_ended() => {
                observed.update(&membership);
            }
            Some(membership) => return report_raft_stopped(&membership),
            None => return,
        }
        if !changes.next_throttled().await {
            return;
        }
    }
}

/// The state seen last, to detect changes.
#[derive(Default)]
struct ObservedState {
    state: Option<LeaderState>,
    leader: Option<Member>,
    /// The term and the node ID of the last leader that was known.
    elected: Option<(u64, String)>,
    /// The members' addresses, by Raft id.
    addresses: BTreeMap<u64, String>,
}

impl ObservedState {
    fn update(&mut self, membership: &Arc<Membership>) {
        let state = membership.replication.consensus.leader_state();
        if self.state == Some(state) {
            return;
        }
        self.state = Some(state);
        membership.record_leadership(&state);
        self.record_address_changes(membership);
        let leader = membership.replication.consensus.leader();
        if let Some(leader) = &leader {
            self.record_election(membership, &state, &leader.id);
        }
        if leader != self.leader {
            membership.base.metrics.leader_changes.add(1);
            log_leader(membership, leader.as_ref());
            self.leader = leader;
            if state.leads {
                let membership = Arc::clone(membership);
                tokio::spawn(async move { membership.refresh_addresses().await });
            }
        }
    }

    /// Records the leader of a term once, however often this node loses contact with it.
    fn record_election(&mut self, membership: &Membership, state: &LeaderState, leader: &str) {
        // The leader was read after the state, and may be that of a later term.
        let term = state.term;
        let is_new = self.elected.as_ref().is_none_or(|(known, _)| *known < term);
        if is_new && membership.replication.consensus.term() == term {
            let previous = self.elected.replace((term, leader.to_owned()));
            let event = Event::Leader { term, leader: leader.to_owned(), previous };
            membership.base.metrics.events.emit(event, Names::default());
        }
    }

    /// Stores the new addresses of members that have moved. Without this, existing connections would keep dialling the
    /// old ones.
    fn record_address_changes(&mut self, membership: &Membership) {
        let members = membership.replication.consensus.members().into_iter();
        let addresses = members.map(|member| (member.raft_id, member.peer.raft_addr)).collect();
        let before = std::mem::replace(&mut self.addresses, addresses);
        for (id, address) in &self.addresses {
            if before.get(id).is_some_and(|before| before != address) {
                membership.base.identity.record_address(*id, address);
            }
        }
    }
}

impl Membership {
    fn record_leadership(&self, state: &LeaderState) {
        let mut leadership = lock(&self.leadership);
        match *leadership {
            // This node was the leader until now, so its last contact with a leader is now.
            Some(_) if !state.leads => {
                *leadership = None;
                self.state.progress.record_leader_contact(None, None);
            }
            None if !state.leads => {}
            Some((term, _)) if term == state.term => {}
            _ => *leadership = Some((state.term, tokio::time::Instant::now())),
        }
    }

    /// Updates this node's entry in the membership if it is outdated. Must be called on the leader.
    pub(crate) async fn refresh_addresses(&self) {
        let members = self.replication.consensus.members();
        let Some(own) = members.iter().find(|member| member.raft_id == self.base.identity.raft_id)
        else {
            return;
        };
        let peer = self.own_peer().with_role_of(&own.peer);
        if own.peer == peer {
            return;
        }
        let deadline = tokio::time::Instant::now() + ADDRESS_TIMEOUT;
        let store = async {
            self.record_downgrades(deadline).await?;
            self.replication.consensus.update_peer(self.base.identity.raft_id, peer, deadline).await
        };
        if let Err(error) = store.await {
            tracing::warn!(component = "store", "could not store this node's new address: {error}");
        }
    }
}

fn report_raft_stopped(membership: &Membership) {
    let Some(reason) = membership.replication.consensus.view().exit_reason else { return };
    let is_intentional =
        membership.state.health.is_retired() || membership.state.health.stop_reason().is_some();
    if !membership.state.health.is_stopping() && !is_intentional {
        membership.state.health.set_stopped(reason);
    }
}

fn log_leader(membership: &Membership, leader: Option<&Member>) {
    match leader {
        Some(member) if member.id == membership.base.identity.name => tracing::info!(
            component = "store",
            "this node (ID={}, addr={}) is now Leader",
            member.id,
            member.raft_addr
        ),
        Some(member) => tracing::info!(
            component = "store",
            "node {} at {} is now Leader",
            member.id,
            member.raft_addr
        ),
        None => tracing::info!(component = "store", "Leader is now unknown"),
    }
}
