//! Drains that the cluster remembers: a drained member may be stopped at any moment.
//!
//! A drain is part of the member's entry in the membership, so it survives failovers and snapshots.
//! It counts until the leader has deleted it, which makes the quorum checks independent of clocks.
//! Every node times the drains with its monotonic clock, in case it becomes the leader.

use std::{collections::BTreeMap, sync::Weak, time::Duration};

use futures_util::future::join_all;
use tokio::time::Instant;

use crate::{
    ClientScope, Error,
    base::disk_state::DiskState,
    control::cluster::{
        Membership,
        membership::{ALIVE_TIMEOUT, Absence, CHANGE_TIMEOUT},
    },
    replication::{
        raft::{
            Drain, Peer,
            change::{MemberEdit, MembershipVersion, RaftMember},
        },
        rpc::message::Metadata,
    },
};

/// The interval between checks of the drains.
const CHECK_INTERVAL: Duration = Duration::from_millis(200);

/// Measures the age of one drain.
struct DrainTimer {
    drain: Drain,
    first_seen: Instant,
    /// The part of the drain that preceded this process, which only the wall clock can tell.
    initial_age: Duration,
}

impl DrainTimer {
    fn age(&self) -> Duration {
        self.initial_age.saturating_add(self.first_seen.elapsed())
    }

    /// Whether a report comes from a process that was started after the drain began.
    fn has_restarted(&self, report: &Metadata) -> bool {
        match self.drain.process {
            Some(drained) => report.process.is_some_and(|process| process != drained),
            None => report
                .uptime_ms
                .is_some_and(|uptime| Duration::from_millis(uptime) < self.age() + CHECK_INTERVAL),
        }
    }
}

/// Ends the drains that are over. Runs until the node stops.
pub(crate) async fn watch(membership: Weak<Membership>) {
    let mut timers = BTreeMap::new();
    let mut has_led = false;
    loop {
        let Some(committed) =
            membership.upgrade().map(|node| node.replication.consensus.view().commit_index)
        else {
            return;
        };
        // A member has caught up if it applies `committed` within this pause.
        tokio::time::sleep(CHECK_INTERVAL).await;
        let Some(node) = membership.upgrade() else { return };
        if node.state.health.is_stopping() {
            return;
        }
        let leads = node.replication.consensus.leads();
        node.update_timers(&mut timers, has_led);
        if !leads {
            continue;
        }
        has_led = true;
        join_all(timers.iter().map(|(id, timer)| node.end_drain_if_due(*id, timer, committed)))
            .await;
    }
}

/// Whether an unreachable member must not be reaped: it is drained, or the voters that are not
/// drained would be no quorum without it.
pub(super) fn prevent_reaping(members: &[RaftMember], unreachable: &RaftMember) -> bool {
    let voters =
        members.iter().filter(|member| member.voter && member.raft_id != unreachable.raft_id);
    let undrained = voters.clone().filter(|member| member.peer.drain.is_none()).count();
    unreachable.peer.drain.is_some() || undrained <= voters.count() / 2
}

impl Membership {
    /// Records a drain, replacing any earlier one of the member. Called with `joins` held.
    pub(super) async fn begin_drain(
        &self,
        member: &RaftMember,
        hold: Duration,
        version: MembershipVersion,
    ) -> Result<(), Error> {
        self.require_quorum(member, Absence::Temporary).await?;
        let process = self.report_of(member).await.and_then(|report| report.process);
        let hold_ms = u64::try_from(hold.as_millis()).unwrap_or(u64::MAX);
        self.store_drain(
            member,
            Some(Drain { since_ms: self.now_ms(), hold_ms, process }),
            version,
        )
        .await?;
        tracing::info!(
            component = "store",
            "node {} is drained for up to {hold:?}{}",
            member.peer.name,
            ClientScope::current().signature()
        );
        Ok(())
    }

    /// Deletes a member's drain, if there is one. Called with `joins` held.
    pub(super) async fn end_drain(
        &self,
        member: &RaftMember,
        version: MembershipVersion,
        reason: &str,
    ) -> Result<(), Error> {
        if member.peer.drain.is_some() {
            self.store_drain(member, None, version).await?;
            tracing::info!(
                component = "store",
                "node {} is no longer drained: {reason}{}",
                member.peer.name,
                ClientScope::current().signature()
            );
        }
        Ok(())
    }

    async fn store_drain(
        &self,
        member: &RaftMember,
        drain: Option<Drain>,
        version: MembershipVersion,
    ) -> Result<(), Error> {
        let edit = MemberEdit::Store(Peer { drain, ..member.peer.clone() });
        let deadline = Instant::now() + CHANGE_TIMEOUT;
        self.replication
            .consensus
            .edit_member(member, edit, Some(version), deadline)
            .await
            .map(drop)
    }

    /// Keeps one timer for each current drain, by Raft ID.
    ///
    /// A process that `has_led` has seen every drain that preceded it, so it does not ask the wall
    /// clock, which may jump.
    fn update_timers(&self, timers: &mut BTreeMap<u64, DrainTimer>, has_led: bool) {
        let consensus = &self.replication.consensus;
        timers.retain(|id, timer| consensus.drain_of(*id) == Some(timer.drain));
        for member in consensus.members() {
            let Some(drain) = member.peer.drain else { continue };
            timers.entry(member.raft_id).or_insert_with(|| {
                let age_ms = if has_led {
                    0
                } else {
                    u64::try_from(self.now_ms().saturating_sub(drain.since_ms)).unwrap_or(0)
                };
                let initial_age =
                    Duration::from_millis(age_ms).saturating_sub(self.opened_at.elapsed());
                DrainTimer { drain, first_seen: Instant::now(), initial_age }
            });
        }
    }

    async fn end_drain_if_due(&self, raft_id: u64, timer: &DrainTimer, committed: u64) {
        let version = self.replication.consensus.membership_version();
        let mut members = self.replication.consensus.members().into_iter();
        let Some(member) = members
            .find(|member| member.raft_id == raft_id && member.peer.drain == Some(timer.drain))
        else {
            return;
        };
        let reason = if timer.age() >= Duration::from_millis(timer.drain.hold_ms) {
            "its time has expired"
        } else if let Some(report) = self.report_of(&member).await
            && timer.has_restarted(&report)
            && report.applied_index >= committed
            && !report.is_unfit()
        {
            "it has restarted and caught up"
        } else {
            return;
        };
        let _one_at_a_time = self.joins.lock().await;
        if let Err(error) = self.end_drain(&member, version, reason).await {
            tracing::debug!(component = "store", "could not end a drain, retrying: {error}");
        }
    }

    /// What a member reports about itself; `None` if it does not respond.
    async fn report_of(&self, member: &RaftMember) -> Option<Metadata> {
        if member.raft_id == self.base.identity.raft_id {
            // A node may be unable to reach its own advertised address.
            let is_stuck = self.state.health.disk() == DiskState::Stuck;
            return Some(Metadata {
                process: Some(self.process),
                uptime_ms: self.opened_at.elapsed().as_millis().try_into().ok(),
                applied_index: self.state.progress.applied().index,
                fitness: if is_stuck { Metadata::UNFIT } else { Metadata::FIT },
                ..Metadata::default()
            });
        }
        self.replication.report_of(member, ALIVE_TIMEOUT).await
    }
}
