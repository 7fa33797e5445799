//! Interactive transactions: their coordinator, the leader's side, the write lock, and their outcomes.
//!
//! # The walk of a transaction
//! 1. The [`Session`](crate::Session) creates a `coordinator` on the client's node, which keeps the transcript.
//!    Until the first write, statements run there on a snapshot (`read/snapshot.rs`).
//! 2. From the first write on, each statement is a call to the leader (`protocol`). The leader takes the
//!    write lock (`lock`), confirms that it has all acknowledged writes (`freshness`), and runs the statement in a dry
//!    run (`leader`), usually without leaving the async worker (`short_calls`).
//! 3. If the leader has no dry run of this transcript (it is new, or the lock was lost), it revalidates the transcript.
//! 4. At COMMIT the leader rolls the dry run back and proposes one entry, which takes effect only directly after the
//!    base of the dry run.
//! 5. If the response to COMMIT is lost, the session's node waits until it has applied that entry itself
//!    (`apply/commits.rs`). If it was another, the transaction is revalidated and committed again.
//! 6. A statement ends in a `result` or an `error`, and the transaction in an `outcome`.
//!
//! # Concurrent transactions
//! These hold nothing between their statements. Each call revalidates the transcript (`concurrent`),
//! and waiting commits share one turn at the lock (`turns`) and one entry (`group`). The session's
//! node does not know the base of that entry, and so finds a lost COMMIT by its tag.
//! Transactions of a kind that keeps conflicting (`contention`) wait for each other (`queues`).
//! A single transaction that keeps losing gets the write lock (`starvation`).

pub(crate) mod concurrent;
pub(crate) mod contention;
pub(crate) mod coordinator;
pub(crate) mod error;
pub(crate) mod freshness;
mod grants;
mod group;
pub(crate) mod held_lock;
mod leader;
pub(crate) mod listing;
pub(crate) mod lock;
mod lock_usage;
pub(crate) mod outcome;
pub(crate) mod protocol;
pub(crate) mod queues;
pub(crate) mod result;
pub(crate) mod short_calls;
pub(crate) mod starvation;
pub(crate) mod turns;
pub(crate) mod writer_use;

use std::{sync::Arc, time::Duration};

use tokio::{sync::Semaphore, task::JoinHandle};

use crate::{
    Error, Route,
    base::{BaseLayer, command::Stamper, observe::cost::Demand},
    replication::{
        ReplicationLayer,
        raft::consensus::LEADERSHIP_INTERVAL,
        rpc::{
            client::unexpected,
            forward::{Attempt, Leader},
            message::{RpcRequest, RpcResponse},
        },
    },
    serving::{
        admission::lock_queue::LockOrder,
        read::Reads,
        transaction::{
            contention::Contention,
            error::SessionError,
            freshness::Freshness,
            listing::Listings,
            lock::WriteLock,
            outcome::TransactionOutcome,
            protocol::{Action, ConcurrentCall, LeaderCall, Reply},
            queues::ConflictQueues,
            short_calls::ShortCalls,
            starvation::Starvation,
            turns::Turns,
            writer_use::WriterUse,
        },
        write::Writes,
    },
    state_machine::{StateLayer, apply::attempts::AttemptStatus, current_entry::LONG_ENTRY},
};

/// The timeout for telling the leader that a transaction has ended. If that fails, its lock times out.
const RELEASE_TIMEOUT: Duration = Duration::from_secs(5);
/// The pause between two requests for an entry that decides a commit.
const BARRIER_RETRY: Duration = Duration::from_millis(100);

/// Runs interactive transactions; see the module documentation.
pub(crate) struct Transactions {
    /// The open transactions of this node's sessions.
    pub(crate) listings: Listings,
    pub(crate) lock: Arc<WriteLock>,
    pub(crate) writer_use: Arc<WriterUse>,
    pub(crate) short_calls: ShortCalls,
    pub(crate) turns: Turns,
    pub(crate) contention: Contention,
    pub(crate) starvation: Starvation,
    pub(crate) queues: ConflictQueues,
    /// Limits the calls of concurrent transactions that are queued for the writer.
    pub(crate) writer_queue: Arc<Semaphore>,
    /// The random number of this process, for tags.
    pub(crate) process: u64,
    pub(crate) freshness: Freshness,
    pub(crate) stamper: Arc<Stamper>,

    pub(crate) writes: Arc<Writes>,
    pub(crate) reads: Arc<Reads>,

    pub(crate) base: Arc<BaseLayer>,
    pub(crate) state: Arc<StateLayer>,
    pub(crate) replication: Arc<ReplicationLayer>,
}

impl Transactions {
    /// Sends a call to the leader, and to its successor if necessary. The call `may_wait` unless its transaction is
    /// expected to hold the write lock.
    ///
    /// # Errors
    /// The action was not done. Only a commit can fail with [`Error::OutcomeUnknown`].
    async fn call(
        self: &Arc<Self>,
        mut call: LeaderCall,
        may_wait: bool,
        route: &Route,
    ) -> Result<Reply, SessionError> {
        let timeout = route.timeout.saturating_add(self.base.options.transactions.lock_wait);
        let route = Route { forward: true, timeout, ..route.clone() };
        let is_commit = call.action == Action::Commit;
        let mut attempt = self.replication.router.attempt(&route);
        attempt.may_write = is_commit;
        loop {
            let leader = self.replication.router.find_leader(&mut attempt).await?;
            let response = if is_commit && call.concurrent.is_some() {
                Box::pin(self.commit_tagged(&leader, &mut call, &route, &attempt)).await
            } else {
                self.exchange(&leader, &call, may_wait, &route, &attempt).await
            };
            let Err(SessionError::Node(error)) = response else { return response };
            let error = match error {
                Error::OutcomeUnknown(_) if is_commit => return Err(error.into()),
                Error::OutcomeUnknown(reason) => Error::Unreachable(reason.into()),
                // The old leader is being stopped, and another one will follow.
                Error::ShuttingDown if matches!(leader, Leader::Remote(_)) => {
                    Error::Unreachable("the leader is shutting down".into())
                }
                error => error,
            };
            if !self.replication.router.wait_to_retry(&mut attempt, &error).await {
                return Err(error.into());
            }
        }
    }

    /// Sends a call once, and waits for the response until the leader changes.
    async fn exchange(
        self: &Arc<Self>,
        leader: &Leader,
        call: &LeaderCall,
        may_wait: bool,
        route: &Route,
        attempt: &Attempt<'_>,
    ) -> Result<Reply, SessionError> {
        let exchange =
            Box::pin(async { Ok(self.send(leader, call, may_wait, route, attempt).await) });
        let response = match leader {
            Leader::Local => self.unless_deposed(exchange).await,
            Leader::Remote(_) => {
                self.replication.router.unless_replaced(Duration::ZERO, exchange).await
            }
        };
        match response {
            Err(error) if call.action == Action::Commit => {
                Err(Error::OutcomeUnknown(error.to_string()).into())
            }
            response => response?,
        }
    }

    /// Makes one attempt to commit a concurrent transaction, as `node/tagged.rs` does for a write.
    async fn commit_tagged(
        self: &Arc<Self>,
        leader: &Leader,
        call: &mut LeaderCall,
        route: &Route,
        attempt: &Attempt<'_>,
    ) -> Result<Reply, SessionError> {
        let consensus = &self.replication.consensus;
        let watched = self.state.engine.applier.attempts().watch(self.process, consensus.term());
        call.concurrent =
            Some(ConcurrentCall { needs_confirmation: false, tag: Some(watched.tag), wait: None });
        let response = self.exchange(leader, call, true, route, attempt).await;
        if !matches!(response, Err(SessionError::Node(Error::OutcomeUnknown(_)))) {
            return response;
        }
        let lock_wait = self.base.options.transactions.lock_wait;
        let is_final =
            self.writes.wait_until_final(&watched, route.timeout.saturating_sub(lock_wait)).await;
        match watched.finish() {
            AttemptStatus::Committed(outcome, id) if outcome.error.is_none() => {
                self.acknowledge(id).await;
                Ok(Reply::Committed(None))
            }
            // The entry has missed its base, or has failed as a whole.
            AttemptStatus::Committed(..) => Ok(Reply::TakeLock),
            AttemptStatus::Absent if is_final => Ok(Reply::SendTranscript),
            AttemptStatus::Absent | AttemptStatus::Skipped => {
                TransactionOutcome::unanswered().commit_result().map(|()| Reply::Committed(None))
            }
        }
    }

    /// Awaits a call to this node, unless another node becomes the leader. This polls, because a subscription to Raft's
    /// state would wake all transactions that wait for the lock several times for each commit.
    async fn unless_deposed<T>(
        &self,
        call: impl Future<Output = Result<T, Error>>,
    ) -> Result<T, Error> {
        let mut call = std::pin::pin!(call);
        loop {
            if let Ok(response) = tokio::time::timeout(LEADERSHIP_INTERVAL, &mut call).await {
                return response;
            }
            if self
                .replication
                .consensus
                .leader()
                .is_some_and(|leader| leader.id != self.base.identity.name)
            {
                return Err(self.replication.consensus.not_leader(&self.base.identity));
            }
        }
    }

    async fn send(
        self: &Arc<Self>,
        leader: &Leader,
        call: &LeaderCall,
        may_wait: bool,
        route: &Route,
        attempt: &Attempt<'_>,
    ) -> Result<Reply, SessionError> {
        let Leader::Remote(leader) = leader else {
            return self.serve(call.clone(), route.credentials.as_ref()).await;
        };
        let exchange = async {
            let request = RpcRequest::Transaction(call.encode());
            self.replication.router.call_leader(leader, request, attempt).await
        };

        // The calls of concurrent transactions are as short as ordinary writes.
        let admission = &self.writes.admission;
        let demand = Demand::default();
        let admit = |order| admission.forward_to_lock(&demand, order, attempt.time_left());
        let response = if !may_wait {
            exchange.await
        } else if call.concurrent.is_some() {
            let _turn = admit(LockOrder::KeepsTurn).await?;
            exchange.await
        } else {
            admit(LockOrder::Transaction).await?.wait_elsewhere(exchange).await
        };

        match response? {
            RpcResponse::Transaction(reply) => Reply::decode(reply, &call.action),
            other => Err(unexpected(&leader.raft_addr, &other).into()),
        }
    }

    /// Finds out whether a commit whose response was lost has taken effect. Once entry `base + 1` exists, that can no
    /// longer change. The outcome is unknown if this node does not apply that entry within `timeout`.
    pub(crate) async fn find_outcome(
        &self,
        id: u64,
        base: u64,
        timeout: Duration,
    ) -> TransactionOutcome {
        let route = Route { credentials: None, forward: true, timeout, retries: 0 };
        let append_barrier = async {
            loop {
                let here = async { self.replication.consensus.barrier().await.map(drop) };
                let barrier =
                    self.replication.router.change_on_leader(&route, RpcRequest::Barrier(()), here);
                if self.replication.router.unless_replaced(Duration::ZERO, barrier).await.is_ok() {
                    return std::future::pending().await;
                }
                tokio::time::sleep(BARRIER_RETRY).await;
            }
        };
        tokio::select! {
            biased;
            _ = self.state.progress.wait_applied(base + 1, timeout) => {}
            () = append_barrier => {}
        }
        let outcome = TransactionOutcome::in_log(&self.state.engine.commits, id, base);
        if matches!(outcome, TransactionOutcome::Committed) {
            self.acknowledge(rq_history::WriteId::of_request(base + 1, 0)).await;
        }
        outcome
    }

    /// Adds the cause to the error of a write that has timed out while a long write was running.
    pub(crate) fn explain_timeout(&self, error: Error) -> Error {
        let is_node_limit = match error {
            Error::DeadlineExceeded => false,
            Error::EnqueueTimeout | Error::WaitTimeout { .. } => true,
            _ => return error,
        };
        let progress = &self.state.progress;
        let (write, time) = match progress.entry_running_for(LONG_ENTRY) {
            Some(_) if self.state.health.is_apply_stalled() => return error,
            Some((entry, time)) => (format!("log entry {}", entry.index), time),
            None => match self.writer_use.running_for(LONG_ENTRY) {
                Some(call) => (format!("transaction {:016x}", call.transaction), call.time),
                None => return error,
            },
        };
        let cause = format!("a long write ({write}) has been running for {time:.1?}");
        Error::BehindLongWrite { is_node_limit, cause }
    }

    /// Tells the leader, in the background, that a transaction has ended without a commit.
    pub(crate) fn release(self: &Arc<Self>, id: u64) -> Option<JoinHandle<()>> {
        let runtime = tokio::runtime::Handle::try_current().ok()?;
        let this = Arc::clone(self);
        let task = runtime.spawn(async move {
            let route =
                Route { credentials: None, forward: true, timeout: RELEASE_TIMEOUT, retries: 0 };
            let here = async {
                this.release_here(id).await;
                Ok(())
            };
            let request = RpcRequest::EndTransaction(id);
            if let Err(error) =
                this.replication.router.change_on_leader(&route, request, here).await
            {
                tracing::debug!(component = "store", "cannot release the write lock: {error}");
            }
        });
        Some(task)
    }
}
