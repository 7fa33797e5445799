//! Decides whether this node can serve writes and linearizable reads.
//!
//! [`Node::is_ready`] judges the node itself. [`Node::check_ready`] also judges its way to the
//! leader, and the leader's way to a majority. Replication lag alone makes no node unready.

use std::{sync::atomic::Ordering, time::Duration};

use rq_health::links::Traffic;

use crate::{Member, Node, api::node::Inner, replication::raft::consensus::View};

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
        let inner = self.inner();
        if let Some(reason) = inner.state.health.stop_reason().or_else(|| self.apply_fault()) {
            return Err(Unready::Fault(reason));
        }
        if let Some(at_ms) = self.removed_at_ms() {
            return Err(Unready::Removed { at_ms });
        }

        let leader = self.leader().ok_or(Unready::NoLeader)?;
        if leader.id != self.id() {
            inner.check_leader(leader, timeout, retries).await?;
        } else if inner.replication.consensus.links.lacks_majority() {
            return Err(leader_lacks_majority(&leader));
        }

        if self.is_ready() {
            return Ok(());
        }
        Err(match inner.control.checks.awaited_copy() {
            Some(explanation) => Unready::Fault(explanation.text),
            None => Unready::NotCaughtUp,
        })
    }

    /// Whether the node is open, has a leader, has applied what it had at start, can apply more and has not stopped.
    pub fn is_ready(&self) -> bool {
        self.inner.is_ready() && self.apply_fault().is_none()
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
    /// Checks that requests reach the leader, and that its entries reach this node and a majority.
    async fn check_leader(
        &self,
        leader: Member,
        timeout: Duration,
        retries: u32,
    ) -> Result<(), Unready> {
        let own = &self.base.identity;
        let consensus = &self.replication.consensus;
        if let Some(raft_id) = consensus.leader_state().leader
            && let Some(link) = consensus.links.broken_link(raft_id, Traffic::Requests)
        {
            return Err(Unready::LeaderUnreachable(link.describe(&own.name)));
        }

        let (contact, metadata) = self.contact(leader, timeout, retries).await;
        if let Err(error) = contact.reached {
            return Err(Unready::LeaderUnreachable(error.text));
        }
        let metadata = metadata.unwrap_or_default();
        if metadata.lacks_initial_database {
            return Err(Unready::NotCaughtUp);
        }
        if metadata.lacks_majority {
            return Err(leader_lacks_majority(&contact.member));
        }
        match metadata.broken_links.iter().find(|link| link.to == own.raft_id) {
            Some(link) => {
                Err(Unready::Fault(link.named(own.name.clone()).describe(&metadata.name)))
            }
            None => Ok(()),
        }
    }

    pub(super) fn is_ready(&self) -> bool {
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
