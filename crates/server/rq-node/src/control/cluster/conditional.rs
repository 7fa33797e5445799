//! Changes a member only on the version of the membership that the client has rated.
//!
//! Roles and drains are all stored in the membership, so of two concurrent changes only the first
//! finds the version that it expects.

use std::time::Duration;

use crate::{
    Error,
    base::observe::status::Member,
    control::cluster::{Membership, membership::Absence},
    replication::raft::{change::MembershipVersion, consensus},
};

/// A change of one member.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MemberChange {
    /// Makes the member a voter, once it has caught up.
    Promote,
    /// Makes the member a read replica.
    Demote,
    /// Removes the member.
    Remove,
    /// Removes the member without checking the quorum.
    ForceRemove,
    /// Drains the member for at most this long.
    Drain(Duration),
    /// Ends the member's drain.
    Resume,
}

/// One version of the membership.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct VersionedMembers {
    /// An opaque value that identifies the membership.
    pub version: String,
    /// Each member, and when its drain expires, in milliseconds since 1970.
    pub members: Vec<(Member, Option<i64>)>,
}

impl Membership {
    /// See [`crate::Node::versioned_members`].
    pub(crate) fn versioned_members(&self) -> VersionedMembers {
        let version = self.replication.consensus.membership_version().to_string();
        let members = self.replication.consensus.members().into_iter().map(|member| {
            let expiry = member
                .peer
                .drain
                .map(|drain| drain.since_ms.saturating_add_unsigned(drain.hold_ms));
            (consensus::member(&member.peer, member.voter), expiry)
        });
        VersionedMembers { version, members: members.collect() }
    }

    /// See [`crate::Node::change_member`].
    pub(crate) async fn change_member(
        &self,
        name: &str,
        change: MemberChange,
        rated_version: &str,
    ) -> Result<(), Error> {
        let consensus = &self.replication.consensus;
        let _one_at_a_time = self.joins.lock().await;
        if !consensus.leads() {
            return Err(consensus.not_leader(&self.base.identity));
        }
        let version = consensus.membership_version();
        if version.to_string() != rated_version {
            return Err(MembershipVersion::outdated());
        }
        let refuse = |reason: &str| Err(Error::Membership(format!("node {name} {reason}")));
        let members = consensus.members();
        let Some(member) = members.iter().find(|member| member.peer.name == name) else {
            return refuse("is not in the cluster");
        };
        match change {
            MemberChange::Promote => self.set_vote(name, true, Some(version)).await,
            MemberChange::Demote => self.set_vote(name, false, Some(version)).await,
            MemberChange::Remove if member.raft_id == self.base.identity.raft_id => {
                refuse("is the leader: transfer leadership first")
            }
            MemberChange::Remove => {
                self.require_quorum(member, Absence::Permanent).await?;
                self.remove_member(member, &members, Some(version)).await
            }
            MemberChange::ForceRemove => self.remove_member(member, &members, Some(version)).await,
            MemberChange::Drain(hold) => self.begin_drain(member, hold, version).await,
            MemberChange::Resume => self.end_drain(member, version, "an operator resumed it").await,
        }
    }
}
