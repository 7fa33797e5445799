//! The leader's maintenance task for the membership: promotes members that have caught up, and logs and reaps
//! unreachable ones.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Weak,
    time::Duration,
};

use tokio::time::Instant;

use crate::{
    Error,
    control::cluster::{Membership, drains, membership::CHANGE_TIMEOUT},
    replication::raft::{
        Peer,
        change::{MemberEdit, MembershipVersion, RaftMember},
    },
};

/// The maintenance task runs at this interval, and whenever Raft reports a change.
const MAINTENANCE_INTERVAL: Duration = Duration::from_millis(250);
/// A member that lags by at most this many entries counts as caught up. The rest arrives during its promotion.
const CAUGHT_UP_ENTRIES: u64 = 64;

/// The maintenance task, which acts while this node is the leader. It completes changes that an earlier leader left
/// unfinished, promotes members that have caught up, and logs and reaps unreachable members.
pub(crate) async fn maintain(membership: Weak<Membership>) {
    let Some(mut changes) =
        membership.upgrade().map(|membership| membership.replication.consensus.changes())
    else {
        return;
    };
    let mut tracker = ContactTracker::default();
    let mut next_check = Instant::now();
    loop {
        let Some(node) = membership.upgrade() else { return };
        if node.state.health.is_stopping() {
            return;
        }
        let leads = node.replication.consensus.leads();
        if leads {
            node.promote_caught_up().await;
        }
        if Instant::now() >= next_check {
            next_check = Instant::now() + MAINTENANCE_INTERVAL;
            if leads {
                let response_ages = tracker.update(
                    node.replication.consensus.members(),
                    node.leadership_duration(),
                    Instant::now(),
                );
                node.log_reachability(&response_ages, &mut tracker.unreachable);
                node.reap(&response_ages).await;
            }
        }
        drop(node);
        if tokio::time::timeout(MAINTENANCE_INTERVAL, changes.next_throttled()).await == Ok(false) {
            return;
        }
    }
}

/// Tracks how long each member has been unreachable, across runs of the maintenance task.
#[derive(Debug, Default)]
struct ContactTracker {
    /// Members already logged as unreachable.
    unreachable: BTreeSet<u64>,
    /// When each member was first seen by this leader.
    known_since: BTreeMap<u64, Instant>,
    /// Members that have responded to this leader.
    responded: BTreeSet<u64>,
}

impl ContactTracker {
    /// Returns how long each member has not responded to this node, which has been the leader for `tenure`. The time
    /// counts from the election, or from when the member was first seen if that was later: a member that has just
    /// joined, or was removed and has rejoined since the last run, could not respond earlier.
    fn update(
        &mut self,
        members: Vec<RaftMember>,
        tenure: Duration,
        now: Instant,
    ) -> Vec<(RaftMember, Duration)> {
        let ids: BTreeSet<u64> = members.iter().map(|member| member.raft_id).collect();
        self.known_since.retain(|id, _| ids.contains(id));
        self.responded.retain(|id| ids.contains(id));
        let response_age = |member: RaftMember| {
            if member.since_response.is_some() {
                self.responded.insert(member.raft_id);
            } else if self.responded.remove(&member.raft_id) {
                self.known_since.remove(&member.raft_id);
            }
            let known_since = *self.known_since.entry(member.raft_id).or_insert(now);
            let longest = tenure.min(now.saturating_duration_since(known_since));
            let since_response =
                member.since_response.map_or(longest, |unreachable| unreachable.min(longest));
            (member, since_response)
        };
        members.into_iter().map(response_age).collect()
    }
}

impl Membership {
    /// A member counts as unreachable after this long without a response.
    pub(super) fn unreachable_after(&self) -> Duration {
        self.base.options.timing.election_timeout.max(MAINTENANCE_INTERVAL) * 2
    }

    /// Logs once when a member becomes unreachable, and once when it is reachable again.
    fn log_reachability(
        &self,
        response_ages: &[(RaftMember, Duration)],
        unreachable: &mut BTreeSet<u64>,
    ) {
        let limit = self.unreachable_after();
        for (member, since_response) in response_ages {
            let Peer { name, raft_addr, .. } = &member.peer;
            let is_unreachable =
                member.raft_id != self.base.identity.raft_id && *since_response > limit;
            // The age starts again when this leader regains its lease, also without a response.
            let has_responded = member.since_response.is_some_and(|elapsed| elapsed <= limit);
            if is_unreachable && unreachable.insert(member.raft_id) {
                // The announced address is unreachable, so fall back to the one in the membership.
                self.base.identity.record_address(member.raft_id, raft_addr);
                self.base.metrics.failed_heartbeats.add(1);
                tracing::warn!(
                    component = "store",
                    "node {name} at {raft_addr} is unreachable; retrying"
                );
            } else if has_responded && unreachable.remove(&member.raft_id) {
                tracing::info!(
                    component = "store",
                    "node {name} at {raft_addr} is reachable again"
                );
            }
        }
    }

    async fn promote_caught_up(&self) {
        if let Err(error) =
            self.replication.consensus.finish_change(Instant::now() + CHANGE_TIMEOUT).await
        {
            tracing::warn!(
                component = "store",
                "could not complete a change of voters, retrying: {error}"
            );
            return;
        }
        let last = self.replication.log.state().last.map_or(0, |last| last.index);
        let unreachable_after = self.unreachable_after();
        let mut version = self.replication.consensus.membership_version();
        for member in self.replication.consensus.members() {
            let due = is_ready_for_promotion(&member, last, unreachable_after);
            // A member that lacks the chunks of a load receives no entries, so it could not help to commit any.
            if !due || !self.state.engine.incoming_loads.unlogged.permits(member.raft_id) {
                continue;
            }
            let deadline = Instant::now() + CHANGE_TIMEOUT;
            debug_assert!(
                !member.peer.replica && member.matched.is_some(),
                "a node follows before it votes"
            );
            let consensus = &self.replication.consensus;
            match consensus.edit_member(&member, MemberEdit::Promote, Some(version), deadline).await
            {
                Ok(promoted) => {
                    version = promoted;
                    tracing::info!(
                        component = "store",
                        "node {} has caught up and is now a voter",
                        member.peer.name
                    );
                }
                // The next run decides again.
                Err(error) if error == MembershipVersion::outdated() => return,
                Err(error) => {
                    tracing::warn!(
                        component = "store",
                        "could not promote node {} to voter, retrying: {error}",
                        member.peer.name
                    );
                    return;
                }
            }
        }
    }

    /// Removes members that have been unreachable for longer than `-raft-reap-…-timeout`.
    pub(crate) async fn reap(&self, response_ages: &[(RaftMember, Duration)]) {
        for (member, since_response) in response_ages {
            let limit = if member.peer.replica {
                self.base.options.reap.replicas_after
            } else {
                self.base.options.reap.voters_after
            };
            if limit.is_zero()
                || member.raft_id == self.base.identity.raft_id
                || *since_response < limit
            {
                continue;
            }
            let name = &member.peer.name;
            match self.remove_if_unreachable(member, limit).await {
                Ok(false) => {}
                Ok(true) => {
                    self.base.metrics.nodes_reaped.add(1);
                    tracing::info!(
                        component = "store",
                        "node {name} was unreachable for {since_response:.1?} and has been removed"
                    );
                }
                Err(error) => {
                    self.base.metrics.nodes_reaped_failed.add(1);
                    tracing::warn!(component = "store", "node {name} could not be reaped: {error}");
                }
            }
        }
    }

    /// Removes a member that has been unreachable for longer than `limit`, and returns whether it did. Checks again
    /// first, because the member may have responded or rejoined while earlier changes were running. The member is
    /// identified by its Raft ID, because its node ID may have been reused.
    async fn remove_if_unreachable(
        &self,
        seen: &RaftMember,
        limit: Duration,
    ) -> Result<bool, Error> {
        let _one_at_a_time = self.joins.lock().await;
        if !self.replication.consensus.leads() {
            return Err(self.replication.consensus.not_leader(&self.base.identity));
        }
        let members = self.replication.consensus.members();
        let Some(member) = members.iter().find(|member| member.raft_id == seen.raft_id) else {
            return Ok(false);
        };
        let has_joined_again = seen.since_response.is_some() && member.since_response.is_none();
        if has_joined_again || member.since_response.is_some_and(|unreachable| unreachable < limit)
        {
            return Ok(false);
        }
        if drains::prevent_reaping(&members, member) {
            return Ok(false);
        }
        self.remove_member(member, &members, None).await.map(|()| true)
    }
}

/// Whether to promote a member now: it is neither a read replica nor drained, has caught up with
/// the `last` entry, and is reachable.
fn is_ready_for_promotion(member: &RaftMember, last: u64, unreachable_after: Duration) -> bool {
    let caught_up =
        member.matched.is_some_and(|matched| matched > 0 && matched + CAUGHT_UP_ENTRIES >= last);
    let is_present =
        member.since_response.is_some_and(|unreachable| unreachable <= unreachable_after);
    !member.voter && !member.peer.replica && member.peer.drain.is_none() && caught_up && is_present
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_member_is_promoted_once_it_has_caught_up_and_responds() {
        let limit = Duration::from_secs(2);
        let here = Some(Duration::from_millis(100));
        let rows = [
            (false, false, Some(1000), here, true),
            (false, false, Some(1000 - CAUGHT_UP_ENTRIES), here, true),
            (false, false, Some(999 - CAUGHT_UP_ENTRIES), here, false),
            (false, false, Some(1000), Some(limit * 2), false),
            (false, false, Some(1000), None, false),
            (false, false, Some(0), here, false),
            (false, false, None, here, false),
            (false, true, Some(1000), here, false),
            (true, false, Some(1000), here, false),
        ];
        for (voter, replica, matched, since_response, expected) in rows {
            let peer = Peer { replica, ..Peer::default() };
            let member = RaftMember { raft_id: 1, peer, voter, matched, since_response };
            assert_eq!(is_ready_for_promotion(&member, 1000, limit), expected, "{member:?}");
        }
    }

    #[test]
    fn unreachable_time_counts_from_when_the_leader_first_saw_the_member() {
        let second = Duration::from_secs;
        let (mut tracker, begin) = (ContactTracker::default(), Instant::now());
        let mut silences = |members: &[(u64, Option<u64>)], tenure: u64, at: u64| -> Vec<u64> {
            let members = members.iter().map(|(raft_id, unreachable)| RaftMember {
                raft_id: *raft_id,
                peer: Peer::default(),
                voter: true,
                matched: None,
                since_response: unreachable.map(second),
            });
            let silences = tracker.update(members.collect(), second(tenure), begin + second(at));
            silences.into_iter().map(|(_, since_response)| since_response.as_secs()).collect()
        };
        assert_eq!(silences(&[(1, Some(0)), (2, None)], 0, 0), [0, 0]);
        assert_eq!(silences(&[(1, Some(1)), (2, None)], 50, 50), [1, 50]);
        // The third member has just joined, and has not responded yet.
        assert_eq!(silences(&[(1, Some(0)), (2, Some(60)), (3, None)], 90, 90), [0, 60, 0]);
        assert_eq!(silences(&[(1, Some(0)), (2, Some(70)), (3, None)], 100, 100), [0, 70, 10]);
        // The second member was removed, and rejoined before the next run.
        assert_eq!(silences(&[(1, Some(0)), (2, None), (3, None)], 101, 101), [0, 0, 11]);
        assert_eq!(silences(&[(1, Some(0)), (2, None), (3, None)], 104, 104), [0, 3, 14]);
        // After a new election, the times start again.
        assert_eq!(silences(&[(1, Some(0)), (2, None), (3, None)], 5, 110), [0, 5, 5]);
        // The third member is removed, and rejoins later.
        assert_eq!(silences(&[(1, Some(0))], 200, 300), [0]);
        assert_eq!(silences(&[(1, Some(0)), (3, None)], 210, 310), [0, 0]);
    }
}
