//! Changes the membership: joins, removals and promotions. All of these run on the leader; other
//! nodes forward such requests (`rpc::forward`).
//!
//! # Rules
//! - A node ID has one member. A node that joins with a known node ID but a new Raft ID has lost its disk: it becomes a
//!   new member that replaces the old one, unless the old one is still reachable.
//! - A new member starts as a non-voter, so that joining never reduces availability. Unless it is a read replica, the
//!   leader's maintenance task promotes it once it has caught up.
//! - A voter stays a voter and a read replica stays a read replica, whatever flags the node restarts with, until an
//!   operator changes it.

use std::{collections::BTreeSet, time::Duration};

use futures_util::future::join_all;
use rq_health::links::Links;
use rq_text::peer::{PeerError, PeerErrorKind, PeerFailure};
use tokio::time::Instant;

use crate::{
    ClientScope, Error,
    base::compatibility::PREVIOUS_RULES,
    control::cluster::Membership,
    replication::rpc::client::CONTACT_TIMEOUT,
    replication::{
        raft::{
            Peer,
            change::{MemberEdit, MembershipVersion, RaftMember},
        },
        rpc::message::{Joined, Newcomer, RpcResponse},
    },
};

/// How long a change of the membership may take to be committed.
pub(super) const CHANGE_TIMEOUT: Duration = Duration::from_secs(10);
/// The timeout for probing a member that is being replaced, or the target of a leadership transfer.
pub(crate) const ALIVE_TIMEOUT: Duration = Duration::from_secs(2);
/// The maximum length of a node ID or address, in bytes.
const ID_BYTES_MAX: usize = 1024;
/// The maximum length of an API URL, in bytes.
const URL_BYTES_MAX: usize = 4096;

impl Membership {
    /// Adds a newcomer to the cluster. `may` says which nodes the caller's permissions allow to join.
    ///
    /// # Errors
    /// This node is not the leader, or the new node cannot belong to this cluster.
    pub(crate) async fn join(
        &self,
        newcomer: Newcomer,
        may: JoinPermission,
    ) -> Result<RpcResponse, Error> {
        if !self.replication.consensus.leads() {
            return Err(self.replication.consensus.not_leader(&self.base.identity));
        }
        let cluster = self.base.identity.id().ok_or(Error::LeaderNotFound)?;
        self.admit_newcomer(&newcomer, &cluster)
            .await
            .inspect_err(|refusal| self.record_refusal(&newcomer, refusal))
            .map_err(|refusal| Error::Membership(refusal.text))?;
        let is_present = |member: &RaftMember| {
            member.raft_id == newcomer.raft_id && member.peer.raft_addr == newcomer.raft_addr
        };
        if !self.replication.consensus.members().iter().any(is_present) {
            self.replication.client.resolve(&newcomer.raft_addr).await?;
        }
        let _one_at_a_time = self.joins.lock().await;
        let deadline = Instant::now() + CHANGE_TIMEOUT;
        let members = self.replication.consensus.members();
        let peer = newcomer.peer();
        let same_address = members.iter().find(|member| {
            member.peer.raft_addr == peer.raft_addr && member.peer.name != peer.name
        });
        if let Some(RaftMember { peer: Peer { name, raft_addr, .. }, .. }) = same_address {
            return Err(Error::Membership(format!(
                "found duplicate address in configuration: {raft_addr} belongs to node {name}. If node {} \
                 replaces that node, remove the old member first: {}. Otherwise use another address",
                peer.name,
                rq_text::command_line(&["rqctl", "node", "remove", name].map(str::to_owned))
            )));
        }
        // Checked here because openraft would keep the old name and still report success.
        if let Some(other) = members
            .iter()
            .find(|member| member.raft_id == newcomer.raft_id && member.peer.name != peer.name)
        {
            return Err(Error::Membership(format!(
                "node {} is already a member with the node ID {}",
                peer.name, other.peer.name
            )));
        }
        let known = members.iter().find(|member| member.peer.name == peer.name);
        let votes = |known: &RaftMember| known.voter || !known.peer.replica;
        if may == JoinPermission::Replicas && (!peer.replica || known.is_some_and(votes)) {
            return Err(Error::Unauthorized("join".to_owned()));
        }
        match known {
            Some(known) if known.raft_id == newcomer.raft_id => {
                self.rejoin(known, &newcomer, peer, deadline).await
            }
            known => {
                if let Some(known) = known {
                    self.replace(known, &members, deadline).await?;
                }
                self.replication.consensus.add(newcomer.raft_id, peer.clone(), deadline).await?;
                self.base.metrics.joins.add(1);
                tracing::info!(
                    component = "store",
                    "node with ID {}, at {}, joined successfully as {}{}",
                    peer.name,
                    peer.raft_addr,
                    if peer.replica {
                        "read replica"
                    } else {
                        "voter (promoted once it has caught up)"
                    },
                    ClientScope::current().signature()
                );
                Ok(RpcResponse::Joined(Joined { cluster, already: false }))
            }
        }
    }

    /// Checks that a node can be a member of this cluster, and that its release is supported.
    async fn admit_newcomer(&self, newcomer: &Newcomer, cluster: &str) -> Result<(), PeerFailure> {
        check_newcomer(newcomer, cluster, self.replication.consensus.rules())?;
        if newcomer.rules > PREVIOUS_RULES {
            return Ok(());
        }

        // The newcomer may run the previous release. A call shows whether this node could replicate to it.
        match self.replication.client.metadata(&newcomer.raft_addr, CONTACT_TIMEOUT).await {
            Err(Error::Unreachable(failure)) if failure.is(PeerErrorKind::Version) => Err(failure),
            _ => Ok(()),
        }
    }

    /// Handles a join request of a node that is already a member, perhaps at a new address.
    async fn rejoin(
        &self,
        known: &RaftMember,
        newcomer: &Newcomer,
        peer: Peer,
        deadline: Instant,
    ) -> Result<RpcResponse, Error> {
        if let Some(reason) = self.find_duplicate(newcomer, &known.peer).await {
            return Ok(RpcResponse::Excluded(reason));
        }
        if let Some(reason) = self.detect_lost_entries(newcomer).await {
            return Ok(RpcResponse::Excluded(reason));
        }
        if !self.replication.consensus.wait_for_committed_member(known.raft_id, deadline).await {
            return Err(Error::OutcomeUnknown("the join was not committed in time".to_owned()));
        }
        let cluster = self.base.identity.id().ok_or(Error::LeaderNotFound)?;
        let peer = peer.with_role_of(&known.peer);
        // This replaces any address that the member announced before.
        self.base.identity.record_address(known.raft_id, &peer.raft_addr);
        if peer == known.peer {
            self.base.metrics.ignored_joins.add(1);
            tracing::info!(
                component = "store",
                "node {} at {} already member of cluster, ignoring join request",
                peer.name,
                peer.raft_addr
            );
            return Ok(RpcResponse::Joined(Joined { cluster, already: true }));
        }
        if peer.raft_addr == known.peer.raft_addr && peer.api_url == known.peer.api_url {
            tracing::info!(component = "store", "node {} now runs a different version", peer.name);
        } else {
            tracing::info!(
                component = "store",
                "node {} moved from {} to {}",
                peer.name,
                known.peer.raft_addr,
                peer.raft_addr
            );
        }
        self.record_downgrades(deadline).await?;
        self.replication.consensus.update_peer(known.raft_id, peer, deadline).await?;
        Ok(RpcResponse::Joined(Joined { cluster, already: false }))
    }

    /// Removes the old member when a node that lost its disk rejoins with the same node ID.
    async fn replace(
        &self,
        old: &RaftMember,
        members: &[RaftMember],
        deadline: Instant,
    ) -> Result<(), Error> {
        let name = &old.peer.name;
        if let Some(address) = self.find_alive(old).await {
            return Err(Error::Membership(format!(
                "node {name} is a live member at {address}; node IDs must be unique"
            )));
        }
        let voters = members.iter().filter(|member| member.voter).count();
        if old.voter && voters == 1 {
            return Err(Error::Membership(format!(
                "node {name} is the only voter and has lost its data"
            )));
        }
        tracing::info!(
            component = "store",
            "node {name} rejoined without its data; removing its previous membership"
        );
        self.base.metrics.removed_before_joins.add(1);
        self.replication
            .consensus
            .edit_member(old, MemberEdit::Remove, None, deadline)
            .await
            .map(drop)
    }

    /// The address at which a member responds, if any: the one in the membership, or one that it has announced since.
    async fn find_alive(&self, member: &RaftMember) -> Option<String> {
        let known = &member.peer.raft_addr;
        if member.raft_id == self.base.identity.raft_id {
            return Some(known.clone());
        }
        let dialled = self.base.identity.address(member.raft_id, known);
        let addresses = BTreeSet::from([known.clone(), dialled]);
        let probes = addresses.into_iter().map(|address| async move {
            let metadata = self.replication.client.metadata(&address, ALIVE_TIMEOUT).await.ok()?;
            (metadata.raft_id == member.raft_id).then_some(address)
        });
        join_all(probes).await.into_iter().flatten().next()
    }

    /// Removes the member with this node ID. An unknown ID is not an error.
    ///
    /// # Errors
    /// This node is not the leader, or the member is the last voter.
    pub(crate) async fn remove_here(&self, name: &str) -> Result<(), Error> {
        if !self.replication.consensus.leads() {
            return Err(self.replication.consensus.not_leader(&self.base.identity));
        }
        let _one_at_a_time = self.joins.lock().await;
        let members = self.replication.consensus.members();
        match members.iter().find(|member| member.peer.name == name) {
            Some(member) => self.remove_member(member, &members, None).await,
            None => Ok(()),
        }
    }

    /// Removes a member. Called with `joins` held.
    pub(super) async fn remove_member(
        &self,
        member: &RaftMember,
        members: &[RaftMember],
        expected: Option<MembershipVersion>,
    ) -> Result<(), Error> {
        let voters = members.iter().filter(|member| member.voter).count();
        if member.voter && voters == 1 {
            return Err(Error::Membership(
                "need at least one voter in configuration: {[]}".to_owned(),
            ));
        }
        let deadline = Instant::now() + CHANGE_TIMEOUT;
        self.replication
            .consensus
            .edit_member(member, MemberEdit::Remove, expected, deadline)
            .await?;
        let signature = ClientScope::current().signature();
        tracing::info!(
            component = "store",
            "node {} removed successfully{signature}",
            member.peer.name
        );
        Ok(())
    }

    /// Makes a member a voter or a read replica. The role is stored in the membership, so it overrides the node's
    /// flags. The maintenance task promotes a new voter once it has caught up.
    ///
    /// # Errors
    /// This node is not the leader, the node ID is unknown, or the member is the leader or needed for the quorum.
    pub(crate) async fn set_vote_here(&self, name: &str, votes: bool) -> Result<(), Error> {
        if !self.replication.consensus.leads() {
            return Err(self.replication.consensus.not_leader(&self.base.identity));
        }
        let _one_at_a_time = self.joins.lock().await;
        self.set_vote(name, votes, None).await
    }

    /// Checks that the successor of this leader could demote it, before leadership is transferred.
    ///
    /// # Errors
    /// This node is not the leader, or is the only voter, or is needed for the quorum.
    pub(crate) async fn check_own_demotion(&self) -> Result<(), Error> {
        let consensus = &self.replication.consensus;
        let identity = &self.base.identity;
        let members = consensus.members();
        let own = members.iter().find(|member| member.raft_id == identity.raft_id);
        match own {
            Some(own) if consensus.leads() => self.check_demotion(own, &members).await,
            _ => Err(consensus.not_leader(identity)),
        }
    }

    /// Checks that the cluster can do without the vote of a voter.
    async fn check_demotion(
        &self,
        voter: &RaftMember,
        members: &[RaftMember],
    ) -> Result<(), Error> {
        if members.iter().filter(|member| member.voter).count() == 1 {
            return Err(Error::Membership(format!("node {} is the only voter", voter.peer.name)));
        }
        self.require_quorum(voter, Absence::Permanent).await
    }

    /// Changes a member's role. Called with `joins` held.
    pub(super) async fn set_vote(
        &self,
        name: &str,
        votes: bool,
        mut expected: Option<MembershipVersion>,
    ) -> Result<(), Error> {
        let refuse = |reason: &str| Err(Error::Membership(format!("node {name} {reason}")));
        let members = self.replication.consensus.members();
        let Some(member) = members.iter().find(|member| member.peer.name == name) else {
            return refuse("is not in the cluster");
        };
        let loses_vote = member.voter && !votes;
        if loses_vote {
            self.check_demotion(member, &members).await?;
        }
        if loses_vote && member.raft_id == self.base.identity.raft_id {
            return refuse("is the leader: transfer leadership first");
        }
        let (consensus, deadline) = (&self.replication.consensus, Instant::now() + CHANGE_TIMEOUT);
        // Store the role before demoting the member, or the maintenance task would promote it again.
        if member.peer.replica == votes {
            let edit = MemberEdit::Store(Peer { replica: !votes, ..member.peer.clone() });
            let stored = consensus.edit_member(member, edit, expected, deadline).await?;
            expected = expected.and(Some(stored));
        }
        if loses_vote {
            consensus.edit_member(member, MemberEdit::Demote, expected, deadline).await?;
        }
        let now = if votes { "a voter (promoted once it has caught up)" } else { "a read replica" };
        let signature = ClientScope::current().signature();
        tracing::info!(component = "store", "node {name} is now {now}{signature}");
        Ok(())
    }

    /// Checks that the voters that are reachable and not drained are a quorum without `member`.
    ///
    /// # Errors
    /// The quorum needs the member.
    pub(super) async fn require_quorum(
        &self,
        member: &RaftMember,
        absence: Absence,
    ) -> Result<(), Error> {
        let (consensus, own) = (&self.replication.consensus, self.base.identity.raft_id);
        // A newly elected leader has not received responses from all voters yet.
        let deadline = Instant::now() + ALIVE_TIMEOUT;
        let mut changes = consensus.changes();
        while member.voter
            && !has_quorum_without(
                &consensus.members(),
                member.raft_id,
                absence,
                own,
                self.unreachable_after(),
                &consensus.links.of_cluster(),
            )
        {
            if !changes.next_before(deadline).await {
                return Err(Error::Membership(format!(
                    "node {} is needed for the quorum: too many other voters are unreachable or drained, or cannot \
                     reach each other",
                    member.peer.name
                )));
            }
        }
        Ok(())
    }
}

/// Which nodes a client's permissions allow to join.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum JoinPermission {
    /// Any node.
    Everybody,
    /// Only read replicas, and not with the node ID of a voter, which they would replace.
    Replicas,
}

/// Checks that a node can be a member of this cluster.
///
/// # Errors
/// The reason for rejecting the node.
fn check_newcomer(newcomer: &Newcomer, cluster: &str, rules: u32) -> Result<(), PeerFailure> {
    validate_newcomer(newcomer).map_err(|error| error.to_string())?;
    if let Some(theirs) = &newcomer.cluster
        && theirs != cluster
    {
        let error = PeerError::ForeignData { name: &newcomer.name, theirs, ours: cluster };
        return Err(error.into());
    }
    check_rules(newcomer, rules)
        .map_err(|error| PeerFailure::new(error.to_string(), &[PeerErrorKind::Version]))
}

/// Checks that a node has a node ID, a Raft ID and an address, and that no field is too long.
///
/// # Errors
/// A field is missing or too long.
pub(crate) fn validate_newcomer(newcomer: &Newcomer) -> Result<(), Error> {
    let Newcomer { name, raft_id, raft_addr, api_url, cluster, .. } = newcomer;
    let refuse = |reason: &str| Err(Error::Membership(reason.to_owned()));
    if name.is_empty() || raft_addr.is_empty() || *raft_id == 0 {
        return refuse("a joining node needs a node ID, a Raft ID and an address");
    }
    let cluster_bytes = cluster.as_ref().map_or(0, String::len);
    if name.len().max(raft_addr.len()).max(cluster_bytes) > ID_BYTES_MAX {
        return refuse(&format!("node IDs and addresses are limited to {ID_BYTES_MAX} bytes"));
    }
    if api_url.len() > URL_BYTES_MAX {
        return refuse(&format!("a node's API URL is limited to {URL_BYTES_MAX} bytes"));
    }
    Ok(())
}

/// Checks that a node supports the cluster's current apply rules.
///
/// # Errors
/// The node does not support the rules; the message says what to do.
pub(crate) fn check_rules(newcomer: &Newcomer, rules: u32) -> Result<(), Error> {
    if newcomer.rules >= rules {
        return Ok(());
    }
    let error =
        PeerError::OldRules { name: &newcomer.name, supported: newcomer.rules, required: rules };
    Err(Error::Membership(error.to_string()))
}

/// How a voter ceases to contribute to the quorum.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Absence {
    /// The voter is stopped, and still counts towards the size of the quorum.
    Temporary,
    /// The voter is demoted or removed.
    Permanent,
}

/// Whether a majority of the voters would be connected and not drained in the absence of one.
fn has_quorum_without(
    members: &[RaftMember],
    without: u64,
    absence: Absence,
    leader: u64,
    unreachable_after: Duration,
    links: &Links,
) -> bool {
    let voters = members.iter().filter(|member| member.voter && member.raft_id != without);
    let leader_entry = members.iter().find(|member| member.raft_id == leader);
    let leader_name = leader_entry.map_or("", |member| member.peer.name.as_str());

    // A voter behind a broken link of the leader is present if another voter has a good link to it.
    let is_reached_by_others = |name: &str| {
        let mut others =
            voters.clone().map(|voter| &voter.peer.name).filter(|other| *other != name);
        !links.carries_entries(leader_name, name)
            && others.any(|other| links.0.contains_key(other) && links.carries_entries(other, name))
    };
    let is_present = |member: &&RaftMember| {
        member.raft_id == leader
            || member.since_response.is_some_and(|elapsed| elapsed <= unreachable_after)
            || (without == leader && is_reached_by_others(&member.peer.name))
    };

    let available = voters.clone().filter(is_present).filter(|member| member.peer.drain.is_none());
    let available: Vec<_> = available.map(|member| member.peer.name.as_str()).collect();
    let total = voters.count() + usize::from(absence == Absence::Temporary);
    links.connected_voters(&available, Some(leader_name)) > total / 2
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_voter_is_not_demoted_if_the_quorum_needs_it() {
        let limit = Duration::from_secs(2);
        let member = |raft_id, voter, unreachable: Option<u64>| RaftMember {
            raft_id,
            peer: Peer::default(),
            voter,
            matched: None,
            since_response: unreachable.map(Duration::from_secs),
        };
        for (second, third, expected) in [
            (Some(0), Some(1), true),
            (Some(0), Some(9), false),
            (Some(9), Some(0), true),
            (Some(0), None, false),
        ] {
            let replica = member(4, false, Some(0));
            let all =
                [member(1, true, None), member(2, true, second), member(3, true, third), replica];
            assert_eq!(
                has_quorum_without(&all, 2, Absence::Permanent, 1, limit, &Links::default()),
                expected,
                "{second:?} {third:?}"
            );
        }
    }
}
