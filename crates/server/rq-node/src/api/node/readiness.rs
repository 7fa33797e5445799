//! Decides whether this node can serve writes and linearizable reads.
//!
//! One function judges the node, its way to the leader, and the leader's way to a majority.
//! [`Node::check_ready`] gives it a new report of the leader, and [`Node::is_ready`] the last one.
//! Replication lag alone makes no node unready.
//!
//! [`Node::is_operational`] judges only the node itself. The archive and the tools' counts of the
//! quorum use that, because a node behind a broken link would work under another leader.

use std::{sync::atomic::Ordering, time::Duration};

use rq_health::links::Traffic;

use crate::{
    Member, Node, api::node::Inner, control::probes::LeaderReport,
    replication::raft::consensus::View,
};

/// Why clients must not be sent to a node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Unready {
    /// A fault of the node or of a link, with its description.
    Fault(String),
    /// The node was removed from its cluster.
    Removed {
        /// When the node was told, in milliseconds since 1970.
        at_ms: i64,
    },
    /// The node knows no leader.
    NoLeader,
    /// Requests do not reach the leader, for this reason.
    LeaderUnreachable(String),
    /// The node or its cluster does not have the data yet.
    NotCaughtUp,
}

impl Node {
    /// Checks that this node can serve clients. A follower contacts the leader for that.
    ///
    /// # Errors
    /// The first reason why the node cannot.
    #[crate::boxed]
    pub async fn check_ready(&self, timeout: Duration, retries: u32) -> Result<(), Unready> {
        // These faults need no response of the leader, which may take the whole timeout.
        let leader = self.check_own_side()?;
        if leader.id == self.id() {
            return self.readiness(None);
        }
        let (contact, metadata) = self.inner().contact(leader, timeout, retries).await;
        let report = contact.reached.map(|_| metadata.unwrap_or_default());
        self.readiness(Some(report.map_err(|error| error.text)))
    }

    /// Whether this node can serve clients, as far as it knows without waiting for anything.
    pub fn is_ready(&self) -> bool {
        let inner = self.inner();
        if inner.state.health.log_hangs() {
            drop(self.start_test_read());
        }
        !inner.test_read.is_overdue()
            && self.readiness(inner.control.probes.leader_report()).is_ok()
    }

    /// Whether the node is open, has a leader, has applied what it had at start, can apply more and has not stopped.
    pub fn is_operational(&self) -> bool {
        self.inner.is_operational() && self.apply_fault().is_none()
    }

    /// Judges this node. `report` is `None` if the leader is this node, or has not been contacted yet.
    fn readiness(&self, report: Option<LeaderReport>) -> Result<(), Unready> {
        let inner = self.inner();
        let leader = self.check_own_side()?;
        if let Some(report) = report {
            let report = report.map_err(Unready::LeaderUnreachable)?;
            if report.lacks_initial_database {
                return Err(Unready::NotCaughtUp);
            }
            if report.lacks_majority {
                return Err(leader_lacks_majority(&leader));
            }
            let own = &inner.base.identity;
            if let Some(link) = report.broken_links.iter().find(|link| link.to == own.raft_id) {
                return Err(Unready::Fault(link.named(own.name.clone()).describe(&report.name)));
            }
        }

        if self.is_operational() {
            return Ok(());
        }
        Err(match inner.control.checks.awaited_copy() {
            Some(explanation) => Unready::Fault(explanation.text),
            None => Unready::NotCaughtUp,
        })
    }

    /// Checks this node's own faults and links, and returns the leader.
    fn check_own_side(&self) -> Result<Member, Unready> {
        let inner = self.inner();
        if let Some(reason) = inner.state.health.stop_reason().or_else(|| self.apply_fault()) {
            return Err(Unready::Fault(reason));
        }
        if let Some(at_ms) = self.removed_at_ms() {
            return Err(Unready::Removed { at_ms });
        }

        let leader = self.leader().ok_or(Unready::NoLeader)?;
        let consensus = &inner.replication.consensus;
        if leader.id == self.id() {
            if consensus.links.lacks_majority() {
                return Err(leader_lacks_majority(&leader));
            }
        } else if let Some(raft_id) = consensus.leader_state().leader
            && let Some(link) = consensus.links.broken_link(raft_id, Traffic::Requests)
        {
            return Err(Unready::LeaderUnreachable(link.describe(self.id())));
        }
        Ok(leader)
    }

    /// The local fault that prevents this node from applying committed entries, if any: a full disk, an I/O error, a lock
    /// held by another program. A hung log counts too, except on the only voter.
    pub fn apply_fault(&self) -> Option<String> {
        let health = &self.inner.state.health;
        let fault = health.apply_fault()?;

        // The only voter keeps serving while its disk is slow, because clients have no other leader.
        let consensus = &self.inner.replication.consensus;
        let voters = consensus.members().iter().filter(|member| member.voter).count();
        health.falls_behind(voters == 1 && consensus.leads()).then_some(fault)
    }
}

fn leader_lacks_majority(leader: &Member) -> Unready {
    Unready::Fault(format!(
        "the leader, node {}, cannot send writes to a majority of the voters; see rqctl status",
        leader.id
    ))
}

impl Inner {
    pub(super) fn is_operational(&self) -> bool {
        let view = self.replication.consensus.view();
        let writes = &self.serving.writes;
        let lacks_initial_database = self.state.health.lacks_initial_database()
            || (view.leads && writes.awaits_initial_database.load(Ordering::Relaxed));
        // The repeated copies during an upgrade must not take a node out of service.
        let needs_snapshot = !self.state.health.awaits_copy()
            && self.replication.receiver.is_needed(self.state.progress.applied().index);
        let archive_readers = self.serving.reads.archive_readers.as_ref();

        view.leader.is_some()
            && !view.pending
            && !lacks_initial_database
            && !writes.awaits_zone()
            && self.has_caught_up(&view)
            && !needs_snapshot
            && self.state.health.stop_reason().is_none()
            && !self.state.health.is_outvoted()
            && archive_readers.is_none_or(|archive| archive.readers().is_ok())
            && !self.state.health.is_stopping()
    }

    /// Whether this node has applied everything that was committed when it came back. A leader has done so once it has
    /// applied an entry of its own term, any other node once it has reached the commit index the leader reports.
    pub(super) fn has_caught_up(&self, view: &View) -> bool {
        if self.caught_up.load(Ordering::Relaxed) {
            return true;
        }
        let applied = self.state.progress.applied();
        let reached = if view.leads {
            applied.term == view.term
        } else {
            view.cluster_committed.is_some_and(|committed| applied.index >= committed)
        };
        let reached = self.control.checks.may_become_ready(view, reached);
        if reached {
            self.caught_up.store(true, Ordering::Relaxed);
        }
        reached
    }
}
