//! Makes a voluntary transfer of leadership, and waits for its outcome.

use std::time::Duration;

use rq_health::links::Traffic;
use rq_recorder::Cause;
use tokio::time::Instant;

use super::{
    Leadership, Obstacle,
    succession::{self, Voter},
};
use crate::{
    Error,
    control::cluster::membership::ALIVE_TIMEOUT,
    replication::raft::{Peer, change::RaftMember},
    serving::write::gate::WriteGate,
};

/// The timeout for a leadership transfer.
const TRANSFER_TIMEOUT: Duration = Duration::from_secs(5);
/// How long a leadership transfer waits for a membership change in progress.
const CHANGE_GRACE: Duration = Duration::from_millis(500);
/// How long a leadership transfer waits for the transaction that holds the write lock.
const TRANSACTION_GRACE: Duration = Duration::from_secs(1);

impl Leadership {
    /// Transfers leadership, and waits until `target` is the leader, or any other node if there is no target.
    ///
    /// # Errors
    /// Nothing was done if this node is not the leader, or no other node can take over. [`Error::OutcomeUnknown`] if no
    /// node took over in time, or a node other than the target did; this node has stepped down by then.
    pub(crate) async fn step_down_here(&self, target: Option<&str>) -> Result<(), Error> {
        self.step_down_because(Cause::Requested, target).await
    }

    /// Like [`Self::step_down_here`], and records the cause.
    pub(super) async fn step_down_because(
        &self,
        cause: Cause,
        target: Option<&str>,
    ) -> Result<(), Error> {
        // The outcome of a membership change that the transfer interrupts would be unknown.
        let _between_changes =
            tokio::time::timeout(CHANGE_GRACE, self.membership.joins.lock()).await;
        if !self.replication.consensus.leads() {
            return Err(self.replication.consensus.not_leader(&self.base.identity));
        }
        let to = self.successor(target).await?;

        // The lock does not move with leadership, so its holder could conflict on the next leader.
        // A share of the lock waits for that transaction, and keeps the next one from beginning.
        let write_lock: &dyn WriteGate = &*self.serving.transactions.lock;
        let _between_transactions = match write_lock.try_share() {
            Some(shared) => Some(shared),
            None => write_lock.share(Some(TRANSACTION_GRACE)).await.ok(),
        };

        let term = self.replication.consensus.view().term;
        let deadline = Instant::now() + TRANSFER_TIMEOUT;
        let mut changes = self.replication.consensus.changes();
        self.replication.announce_succession(term, cause);
        self.replication.consensus.transfer(to.raft_id).await?;
        loop {
            let view = self.replication.consensus.view();
            if !view.leads
                && view.term > term
                && let Some(leader) = view.leader
            {
                if target.is_none_or(|target| leader.id == target) {
                    return Ok(());
                }
                return Err(Error::OutcomeUnknown(format!(
                    "leadership transfer to node {} failed: node {} was elected instead",
                    to.name, leader.id
                )));
            }
            if !changes.next_before(deadline).await {
                return Err(Error::OutcomeUnknown(format!(
                    "leadership transfer to node {} timed out",
                    to.name
                )));
            }
        }
    }

    /// Chooses the next leader: the target, or else the best voter.
    ///
    /// # Errors
    /// No suitable voter exists.
    async fn successor(&self, target: Option<&str>) -> Result<Voter, Error> {
        let refuse = |reason: &str| Err(Error::Membership(reason.to_owned()));
        let Some(target) = target else {
            let best = succession::best(&self.survey_voters().await).cloned();
            return best.map_or_else(|| refuse("cannot find peer"), Ok);
        };
        if target == self.base.identity.name {
            return refuse("cannot step down to the current Leader");
        }

        let members = self.replication.consensus.members();
        match members.into_iter().find(|member| member.peer.name == target) {
            None => refuse("node not found in cluster"),
            Some(member) if !member.voter => refuse("node is not a voter"),
            Some(member) if member.peer.drain.is_some() => {
                refuse("node is drained; see rqctl node resume")
            }
            Some(member) => self.check_target(&member).await.map(|()| self.rate(member, None)),
        }
    }

    /// Checks that the target of a leadership transfer is reachable and able to lead. A transfer to an unreachable
    /// member would end in an election, which another node may win.
    ///
    /// # Errors
    /// The reason why it cannot become the leader.
    async fn check_target(&self, member: &RaftMember) -> Result<(), Error> {
        let Peer { name, raft_addr, .. } = &member.peer;
        let refuse = |reason: &str| {
            Err(Error::Membership(format!("node {name} cannot become the leader: {reason}")))
        };
        let links = &self.replication.consensus.links;
        match self.replication.client.metadata(raft_addr, ALIVE_TIMEOUT).await {
            Ok(metadata) if metadata.raft_id != member.raft_id => {
                refuse(&format!("a different node is running at {raft_addr}"))
            }
            Ok(_) if let Some(link) = links.broken_link(member.raft_id, Traffic::Entries) => {
                refuse(&link.describe(&self.base.identity.name))
            }
            Ok(metadata) => match Obstacle::reported_by(&metadata) {
                Some(obstacle) if !obstacle.is_lack_of_space() => refuse(&obstacle.to_string()),
                _ => Ok(()),
            },
            Err(error) => refuse(&format!("it is unreachable: {error}")),
        }
    }
}
