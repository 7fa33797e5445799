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

use rq_security::Credentials;

use crate::{
    AcceptedRequest, ClientScope, Error, Request, RequestKind, Route,
    api::node::Inner,
    base::command::tag::Tag,
    replication::rpc::forward::{Attempt, Leader},
    serving::{read::ROUND_TIMEOUT, write::parts},
    state_machine::apply::attempts::AttemptStatus,
};

impl Inner {
    /// Whether a request may write, and fits into one entry.
    pub(super) fn can_tag(request: &Request) -> bool {
        request.kind != RequestKind::Query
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

    /// Runs a batch of the queue on this leader, without a second attempt. After a cancel, the queue
    /// must learn which statement was running, so that it can send the other requests again.
    pub(super) async fn run_queued_batch(
        &self,
        request: Request,
        route: &Route,
    ) -> Result<AcceptedRequest<'_>, Error> {
        let attempts = self.state.engine.applier.attempts();
        let watched =
            attempts.watch(self.control.membership.process, self.replication.consensus.term());
        attempts.clients.record(watched.tag, route.credentials.as_ref().map(Credentials::username));
        let result = self.run_here(request, Some(watched.tag), ROUND_TIMEOUT).await;
        if matches!(result, Err(Error::Cancelled)) {
            ClientScope::current().set_cancel_target(watched.cancel_target());
        }
        result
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
        if matches!(sent, Err(Error::Cancelled)) {
            ClientScope::current().set_cancel_target(watched.cancel_target());
        }
        let reason = match (sent, served_by) {
            (Err(Error::OutcomeUnknown(reason)), _) => reason,
            (Err(Error::ShuttingDown), Some(address)) => {
                return Err(Error::Unreachable(
                    format!("{address}: the leader is shutting down").into(),
                ));
            }
            (sent, _) => return sent,
        };
        // Boxed, to keep the future of every write small.
        let is_final =
            Box::pin(self.serving.writes.wait_until_final(&watched, attempt.time_left())).await;
        ClientScope::current().set_cancel_target(watched.cancel_target());
        match watched.finish() {
            AttemptStatus::Committed(outcome, id) => {
                let index = id.index;
                self.base.metrics.writes_recovered.add(1);
                self.serving.writes.hosting.wait_until_visible(index).await;
                match outcome.error {
                    Some(error) => Err(Error::of_entry(error)),
                    None => {
                        ClientScope::current().add_request(id, &outcome);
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
}
