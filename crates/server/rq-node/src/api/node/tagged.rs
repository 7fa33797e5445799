//! Writes that survive a failover: if the leader's response is lost, the node that received the write finds out what
//! became of it, and sends it again if it was not committed.
//!
//! 1. Each attempt gets a fresh [`Tag`], which names the current term. The node watches the entries that it applies for
//!    that tag (`apply/attempts.rs`).
//! 2. The leader appends the attempt with its tag, in that term or not at all (`write/batcher.rs`). Normally its
//!    response ends the matter. The node waits for that response even if it has applied the entry first, because a weak
//!    read on the leader must see the write.
//! 3. Otherwise the node waits until it has applied an entry that the attempt cannot follow:
//!    - any entry of a later term; or
//!    - a barrier, which the same leader appends after it has revoked the attempt (`write/revoked.rs`).
//! 4. If the node has met the tag by then, it responds with the results of its own apply. If not, the attempt can never
//!    be committed, and the node makes another.
//!
//! So a write is committed at most once, and nothing is stored in the database. The outcome stays unknown if the node
//! skips entries (snapshot, repair), stops, or reaches the request's timeout first.

use std::time::Duration;

use rq_security::Credentials;
use rq_sqlite::SESSIONS;
use tokio::time::sleep;

use crate::{
    AcceptedRequest, ClientScope, Error, Request, RequestKind, Route,
    api::node::Inner,
    base::{command::tag::Tag, disk_state::DiskState},
    replication::rpc::{
        client::unexpected,
        forward::{Attempt, Leader},
        message::{RpcRequest, RpcResponse},
    },
    serving::write::parts,
    state_machine::apply::attempts::{AttemptStatus, AttemptWatch},
};

/// The pause between two requests to revoke an attempt, and between two checks whether waiting is still useful.
const RETRY_INTERVAL: Duration = Duration::from_millis(100);

impl Inner {
    /// Whether a request may write, fits into one entry, and goes to a leader that knows tags.
    pub(super) fn can_tag(&self, request: &Request) -> bool {
        request.kind != RequestKind::Query
            && self.replication.consensus.rules() >= SESSIONS
            && !parts::is_split(&request.statements, request.transaction)
    }

    /// A tag that is not watched, and only lets status name the client of a write.
    pub(super) fn tag_for_status(&self, route: &Route) -> Tag {
        let attempts = self.state.engine.applier.attempts();
        let tag =
            attempts.new_tag(self.control.membership.process, self.replication.consensus.term());
        attempts.clients.record(tag, route.credentials.as_ref().map(Credentials::username));
        tag
    }

    /// Makes one tagged attempt; see the module documentation.
    ///
    /// # Errors
    /// The leader's error. An attempt that was lost fails as if the leader had changed before it was sent.
    pub(super) async fn send_tagged(
        &self,
        request: &Request,
        leader: &Leader,
        route: &Route,
        attempt: &mut Attempt<'_>,
    ) -> Result<AcceptedRequest<'_>, Error> {
        let attempts = self.state.engine.applier.attempts();
        let watched =
            attempts.watch(self.control.membership.process, self.replication.consensus.term());
        attempts.clients.record(watched.tag, route.credentials.as_ref().map(Credentials::username));
        let served_by = match leader {
            Leader::Local => None,
            Leader::Remote(leader) => Some(&leader.raft_addr),
        };
        let sent = tokio::select! {
            biased;
            sent = self.send(request, Some(watched.tag), leader, route, attempt) => sent,
            () = watched.wait_for_later_term() => {
                Err(Error::OutcomeUnknown("the leader changed while the write was in progress".to_owned()))
            }
        };
        let reason = match (sent, served_by) {
            (Err(Error::OutcomeUnknown(reason)), _) => reason,
            (Err(Error::ShuttingDown), Some(address)) => {
                return Err(Error::Unreachable(format!("{address}: the leader is shutting down")));
            }
            // The leader was downgraded, and the membership does not show that yet.
            (Err(Error::UnknownCall(_)), Some(_)) => {
                return Box::pin(self.send(request, None, leader, route, attempt)).await;
            }
            (sent, _) => return sent,
        };
        // Boxed, to keep the future of every write small.
        let is_final = Box::pin(self.wait_until_final(&watched, attempt.time_left())).await;
        match watched.finish() {
            AttemptStatus::Committed(outcome, id) => {
                let index = id.index;
                self.base.metrics.writes_recovered.add(1);
                self.serving.writes.leases.wait_until_visible(index, None).await;
                match outcome.error {
                    Some(error) => Err(Error::Request(error)),
                    None => {
                        ClientScope::current().add_writes(&[id]);
                        Ok(AcceptedRequest::from_write(outcome.results, index, served_by.cloned()))
                    }
                }
            }
            AttemptStatus::Absent if is_final => {
                self.base.metrics.writes_retried.add(1);
                attempt.forget_failure();
                Err(self.replication.consensus.not_leader(&self.base.identity))
            }
            AttemptStatus::Absent | AttemptStatus::Skipped => Err(Error::OutcomeUnknown(reason)),
        }
    }

    /// Waits until this node has applied an entry that the attempt cannot follow; false if it gave up.
    async fn wait_until_final(&self, watched: &AttemptWatch<'_>, timeout: Duration) -> bool {
        let give_up = async {
            // Without a leader, no weak read can miss a write that is known to be committed.
            while self.can_apply()
                && !(watched.is_committed() && self.replication.consensus.leader().is_none())
            {
                sleep(RETRY_INTERVAL).await;
            }
        };
        let barrier = async {
            loop {
                match self.revoke(watched.tag, timeout).await {
                    Ok(index) => {
                        return self.state.progress.wait_applied(index, timeout).await.is_ok();
                    }
                    Err(_) => sleep(RETRY_INTERVAL).await,
                }
            }
        };
        tokio::select! {
            biased;
            () = watched.wait_for_later_term() => true,
            () = sleep(timeout) => false,
            () = give_up => false,
            is_applied = barrier => is_applied,
        }
    }

    /// Whether this node can expect to apply further entries soon.
    fn can_apply(&self) -> bool {
        !self.state.progress.is_stopping()
            && self.state.progress.stop_reason().is_none()
            && self.state.progress.disk() != DiskState::Stuck
            && !self.replication.consensus.has_ended()
            && !self.replication.consensus.is_stuck_after_transfer()
    }

    /// Has the leader revoke an attempt, and returns the index of the barrier.
    async fn revoke(&self, tag: Tag, timeout: Duration) -> Result<u64, Error> {
        let route = Route { credentials: None, forward: true, timeout, retries: 0 };
        let mut attempt = self.replication.router.attempt(&route);
        let Leader::Remote(leader) = self.replication.router.find_leader(&mut attempt).await?
        else {
            return self.serving.writes.revoke(tag).await;
        };
        match self
            .replication
            .router
            .call_leader(&leader, RpcRequest::Revoke(tag), &attempt)
            .await?
        {
            RpcResponse::Index(index) => Ok(index),
            other => Err(unexpected(&leader.raft_addr, &other)),
        }
    }
}
