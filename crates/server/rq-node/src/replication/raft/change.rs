//! Changes the membership, one change at a time. A change takes one log entry, or two if it changes the voters.
//!
//! openraft rejects a change while another is in progress. So changes are queued here, and wait for any change that an
//! earlier leader left unfinished.

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt,
    time::Duration,
};

use openraft::{
    ChangeMembers,
    errors::{ChangeMembershipError, ClientWriteError, RaftError},
    rt::{Instant as _, WatchReceiver as _},
    type_config::alias::LogIdOf,
};
use tokio::{sync::MutexGuard, time::Instant};

use super::{Drain, Peer, TypeConfig, consensus::Consensus, entry_id, joint::MembershipStep};
use crate::{EffectKnown, Error};

/// The delay before retrying a change that openraft rejected for a reason that its metrics do not show.
const RETRY_INTERVAL: Duration = Duration::from_millis(20);

/// A member and its replication state, as Raft knows them.
#[derive(Clone, Debug)]
pub(crate) struct RaftMember {
    pub(crate) raft_id: u64,
    pub(crate) peer: Peer,
    /// Whether the member is a voter.
    pub(crate) voter: bool,
    /// The last entry up to which the member's log is known to match the leader's; `None` unless this node leads.
    pub(crate) matched: Option<u64>,
    /// How long ago the member last responded to this leader; `None` if it never did, or if this node is not the
    /// leader.
    pub(crate) since_response: Option<Duration>,
}

/// Identifies one membership by its log entry.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct MembershipVersion(Option<LogIdOf<TypeConfig>>);

impl MembershipVersion {
    /// The error for a change that was decided on an earlier membership.
    pub(crate) fn outdated() -> Error {
        Error::Membership("the membership has changed since this change was rated".to_owned())
    }
}

impl fmt::Display for MembershipVersion {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let entry = self.0.as_ref().map(entry_id).unwrap_or_default();
        write!(formatter, "{}-{}", entry.term, entry.index)
    }
}

/// A change of one existing member.
pub(crate) enum MemberEdit {
    /// Replaces the member's entry.
    Store(Peer),
    /// Gives the member a vote.
    Promote,
    /// Takes the member's vote. The member continues to receive the log.
    Demote,
    /// Removes the member, voter or not.
    Remove,
}

impl MemberEdit {
    /// The change in openraft's form, and whether a former voter remains a member.
    fn into_change(self, member: &RaftMember) -> (ChangeMembers<u64, Peer>, bool) {
        let ids = BTreeSet::from([member.raft_id]);
        match self {
            Self::Store(peer) => (ChangeMembers::SetNodes([(member.raft_id, peer)].into()), true),
            Self::Promote => (ChangeMembers::AddVoterIds(ids), true),
            Self::Demote => (ChangeMembers::RemoveVoters(ids), true),
            Self::Remove if member.voter => (ChangeMembers::RemoveVoters(ids), false),
            Self::Remove => (ChangeMembers::RemoveNodes(ids), true),
        }
    }
}

/// Whether a membership change has been passed to openraft.
enum ChangeProposal {
    /// The change has not been proposed.
    Unsent,
    /// The change was first proposed while the membership had this log ID.
    Sent { membership_id: Option<LogIdOf<TypeConfig>> },
    /// The first of two entries is committed.
    Joint,
}

impl Consensus {
    /// All members.
    pub(crate) fn members(&self) -> Vec<RaftMember> {
        let metrics = self.metrics().borrow_watched();
        let membership = metrics.membership_config.membership();
        let voters: BTreeSet<u64> = membership.voter_ids().collect();
        membership
            .nodes()
            .map(|(id, peer)| RaftMember {
                raft_id: *id,
                peer: peer.clone(),
                voter: voters.contains(id),
                matched: metrics
                    .replication
                    .as_ref()
                    .and_then(|all| all.get(id))
                    .map(|matched| matched.as_ref().map_or(0, |id| id.index())),
                since_response: metrics
                    .heartbeat
                    .as_ref()
                    .and_then(|all| all.get(id))
                    .and_then(|at| at.as_ref())
                    .map(|at| at.elapsed()),
            })
            .collect()
    }

    /// The version of the membership. Read it before [`Self::members`], so that
    /// [`Self::edit_member`] notices a change in between.
    pub(crate) fn membership_version(&self) -> MembershipVersion {
        MembershipVersion(self.membership_id())
    }

    /// The log index and the Raft IDs of the last membership that is known to be committed.
    pub(crate) fn committed_members(&self) -> (u64, Vec<u64>) {
        let metrics = self.metrics().borrow_watched();
        let committed = &metrics.committed_membership_config;
        let ids = committed.membership().nodes().map(|(id, _)| *id).collect();
        (committed.log_id().map_or(0, |id| id.index()), ids)
    }

    /// The drain of the member with this Raft ID, if any.
    pub(crate) fn drain_of(&self, id: u64) -> Option<Drain> {
        self.metrics().borrow_watched().membership_config.membership().get_node(&id)?.drain
    }

    /// Waits until a committed membership includes this Raft ID; false after the deadline. [`Self::members`] also lists a
    /// new member whose entry the next leader may discard.
    pub(crate) async fn wait_for_committed_member(&self, id: u64, deadline: Instant) -> bool {
        let is_committed = || {
            let metrics = self.metrics().borrow_watched();
            metrics.committed_membership_config.membership().get_node(&id).is_some()
        };
        let mut changes = self.changes();
        while !is_committed() {
            if !changes.next_before(deadline).await {
                return false;
            }
        }
        true
    }

    /// Whether the membership is committed, so that it may be changed.
    fn is_membership_committed(&self) -> bool {
        let metrics = self.metrics().borrow_watched();
        *metrics.membership_config.log_id() <= metrics.last_applied
    }

    /// Adds a member that does not vote.
    ///
    /// # Errors
    /// This node is not the leader, or the change was not committed in time.
    pub(crate) async fn add(&self, id: u64, peer: Peer, deadline: Instant) -> Result<(), Error> {
        let _guard = self.begin_change(deadline).await?;
        let change = ChangeMembers::AddNodes(BTreeMap::from([(id, peer)]));
        self.step(change, true, None, deadline).await.map(drop)
    }

    /// Changes a member, and returns the new version. With `expected`, the change is made only on
    /// that version of the membership.
    ///
    /// # Errors
    /// As [`Self::add`], or [`MembershipVersion::outdated`]. The last voter cannot be removed.
    pub(crate) async fn edit_member(
        &self,
        member: &RaftMember,
        edit: MemberEdit,
        expected: Option<MembershipVersion>,
        deadline: Instant,
    ) -> Result<MembershipVersion, Error> {
        let _guard = self.begin_change(deadline).await?;
        let (change, retain) = edit.into_change(member);
        self.step(change, retain, expected, deadline).await
    }

    /// Replaces a member's entry in the membership, except for its drain.
    ///
    /// # Errors
    /// As [`Self::add`].
    pub(crate) async fn update_peer(
        &self,
        id: u64,
        peer: Peer,
        deadline: Instant,
    ) -> Result<(), Error> {
        let _guard = self.begin_change(deadline).await?;
        let version = self.membership_version();
        let peer = Peer { drain: self.drain_of(id), ..peer };
        let change = ChangeMembers::SetNodes(BTreeMap::from([(id, peer)]));
        self.step(change, true, Some(version), deadline).await.map(drop)
    }

    /// Starts a leadership transfer to a voter, and returns immediately. [`Consensus::view`] shows the result.
    ///
    /// # Errors
    /// Raft has stopped.
    pub(crate) async fn transfer(&self, to: u64) -> Result<(), Error> {
        let triggered = self.raft().trigger().transfer_leader(to).await;
        triggered.map_err(|fatal| Error::Stopped(fatal.to_string()))
    }

    /// Takes the change lock, and completes any change that an earlier leader left unfinished.
    async fn begin_change(&self, deadline: Instant) -> Result<MutexGuard<'_, ()>, Error> {
        let locking = tokio::time::timeout_at(deadline, self.change_lock().lock());
        let guard = locking.await.map_err(|_| Error::DeadlineExceeded)?;
        self.finish(deadline).await?;
        Ok(guard)
    }

    /// Completes a change of voters that an earlier leader left in joint consensus. Until then, a quorum also needs a
    /// majority of the old voters, and removed members still belong to the cluster. Does nothing while this node is
    /// making another change.
    ///
    /// # Errors
    /// As [`Self::add`].
    pub(crate) async fn finish_change(&self, deadline: Instant) -> Result<(), Error> {
        match self.change_lock().try_lock() {
            Ok(_guard) => self.finish(deadline).await,
            Err(_) => Ok(()),
        }
    }

    /// Leaves joint consensus, if necessary. The caller holds the change lock.
    async fn finish(&self, deadline: Instant) -> Result<(), Error> {
        if !self.is_joint_consensus() {
            return Ok(());
        }
        // Adding an empty set of voters switches to the new configuration.
        self.step(ChangeMembers::AddVoterIds(BTreeSet::new()), self.is_demoting(), None, deadline)
            .await
            .map(drop)
    }

    /// Whether the voter that leaves in the current change stays as a read replica. A demotion stores that role first.
    fn is_demoting(&self) -> bool {
        let metrics = self.metrics().borrow_watched();
        let membership = metrics.membership_config.membership();
        let [old, new] = &membership.get_joint_config()[..] else { return false };
        old.difference(new).filter_map(|id| membership.get_node(id)).any(|peer| peer.replica)
    }

    /// Whether the cluster is in joint consensus, between an old and a new set of voters.
    pub(crate) fn is_joint_consensus(&self) -> bool {
        let metrics = self.metrics().borrow_watched();
        metrics.membership_config.membership().get_joint_config().len() > 1
    }

    /// Makes a change; the caller holds the change lock. A change of voters takes two entries. Once the first is in the
    /// log, the next leader completes the change even if this node fails before the second.
    ///
    /// # Errors
    /// As [`Self::add`].
    async fn step(
        &self,
        change: ChangeMembers<u64, Peer>,
        retain: bool,
        expected: Option<MembershipVersion>,
        deadline: Instant,
    ) -> Result<MembershipVersion, Error> {
        let mut proposal = ChangeProposal::Unsent;
        let result = self.try_step(change, retain, expected, deadline, &mut proposal).await;
        let has_begun = match proposal {
            ChangeProposal::Unsent => false,
            ChangeProposal::Joint => true,
            ChangeProposal::Sent { membership_id } => membership_id != self.membership_id(),
        };
        match result {
            Err(error) if has_begun && error.outcome() == EffectKnown::NotDone => {
                Err(Error::OutcomeUnknown(format!(
                    "this node started the membership change but did not complete it: {error}"
                )))
            }
            result => result,
        }
    }

    /// The log ID of the current membership, whether committed or not.
    fn membership_id(&self) -> Option<LogIdOf<TypeConfig>> {
        *self.metrics().borrow_watched().membership_config.log_id()
    }

    /// Proposes the change, retrying while another is in progress. Records the first proposal in `proposal`.
    async fn try_step(
        &self,
        mut change: ChangeMembers<u64, Peer>,
        retain: bool,
        mut expected: Option<MembershipVersion>,
        deadline: Instant,
        proposal: &mut ChangeProposal,
    ) -> Result<MembershipVersion, Error> {
        let mut changes = self.changes();
        loop {
            // A leader that has removed itself remains the leader briefly, but must not change the membership again.
            if self.members().iter().all(|member| member.raft_id != *self.raft().node_id()) {
                return Err(Error::LeaderNotFound);
            }
            // openraft would refuse the change, and also log an error.
            if !self.is_membership_committed() {
                if !changes.next_before(deadline).await {
                    return Err(Error::DeadlineExceeded);
                }
                continue;
            }
            if expected.is_some_and(|version| version != self.membership_version()) {
                return Err(MembershipVersion::outdated());
            }
            if matches!(proposal, ChangeProposal::Unsent) {
                *proposal = ChangeProposal::Sent { membership_id: self.membership_id() };
            }
            let changing = self.raft().change_membership(MembershipStep(change.clone()), retain);
            let changed = tokio::time::timeout_at(deadline, changing).await;
            let changed = changed.map_err(|_| {
                Error::OutcomeUnknown("the membership change was not committed in time".to_owned())
            })?;
            match changed {
                Ok(response)
                    if response
                        .membership
                        .as_ref()
                        .is_some_and(|stored| stored.get_joint_config().len() > 1) =>
                {
                    *proposal = ChangeProposal::Joint;
                    expected = None;
                    change = ChangeMembers::AddVoterIds(BTreeSet::new());
                }
                Ok(response) => return Ok(MembershipVersion(Some(response.log_id))),
                Err(RaftError::Fatal(fatal)) => return Err(Error::Stopped(fatal.to_string())),
                Err(RaftError::APIError(ClientWriteError::ChangeMembershipError(
                    ChangeMembershipError::InProgress(_)
                    | ChangeMembershipError::UncommittedLeaderLog(_),
                ))) if Instant::now() < deadline => tokio::time::sleep(RETRY_INTERVAL).await,
                Err(RaftError::APIError(error)) => return Err(refusal(error)),
            }
        }
    }
}

fn refusal(error: ClientWriteError<TypeConfig>) -> Error {
    match error {
        ClientWriteError::ChangeMembershipError(ChangeMembershipError::EmptyMembership(_)) => {
            // Scripts match on this message of HashiCorp's Raft library.
            Error::Membership("need at least one voter in configuration: {[]}".to_owned())
        }
        ClientWriteError::ChangeMembershipError(error) => Error::Membership(error.to_string()),
        other => super::consensus::refusal(other),
    }
}
