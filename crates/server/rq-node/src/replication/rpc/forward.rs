//! Finds the leader and forwards requests to it.
//!
//! # At most once
//! A request with side effects is sent to a leader once. It is retried only if it was certainly not executed: none of
//! its bytes can have arrived, or the peer responds that it is not the leader. If it was sent and no response arrived,
//! its outcome is unknown, unless it is a tagged write (`node/tagged.rs`).
//!
//! # Waiting for a leader
//! During a failover there is briefly no leader. A request waits for the next one for as long as an election takes,
//! then fails with "leader not found". If a leader does not respond, this wait starts again. If a new leader is known
//! by then, the request goes there, as long as its timeout has not expired.

use std::{
    sync::{Arc, Mutex},
    time::Duration,
};

use rq_security::Credentials;
use rq_sync::lock;
use tokio::time::Instant;

use crate::{
    Error, Member,
    base::BaseLayer,
    replication::{
        raft::consensus::Consensus,
        rpc::{
            client::{Client, unexpected},
            message::{RpcRequest, RpcResponse},
        },
    },
};

/// The timeout for getting a read index. Each waiting read also has its own timeout.
const READ_INDEX_TIMEOUT: Duration = Duration::from_secs(10);

/// The round trips of one attempt to get a read index: one to the leader, and two confirmation rounds there. Each round
/// waits for the heartbeat in flight, then for its own.
const READ_INDEX_ROUND_TRIPS: u32 = 5;
/// The round trips allowed for electing a leader, including a few split votes.
const ELECTION_ROUND_TRIPS: u32 = 12;

/// How a request may be forwarded, and with which credentials.
#[derive(Clone, Debug)]
pub struct Route {
    /// The client's credentials, which the leader checks again.
    pub credentials: Option<Credentials>,
    /// Whether the request may be forwarded to the leader. If not, [`Error::NotLeader`] names the leader.
    pub forward: bool,
    /// How long to wait for another node's response (`timeout`).
    pub timeout: Duration,
    /// How many times to retry a request that was certainly not executed (`retries`).
    pub retries: u32,
}

impl Route {
    /// Do not forward the request.
    pub const HERE: Self =
        Self { credentials: None, forward: false, timeout: Duration::ZERO, retries: 0 };
}

/// Finds the leader and sends requests to it.
pub(crate) struct Router {
    /// Notified when a request begins to wait for a leader.
    pub(crate) leader_missed: tokio::sync::Notify,
    /// When this node, as the leader, last began to settle writes for a strong read.
    pub(crate) last_strong_read: Mutex<Option<Instant>>,

    pub(crate) consensus: Consensus,
    pub(crate) client: Client,

    pub(crate) base: Arc<BaseLayer>,
}

/// Whether the leader is this node or another.
pub(crate) enum Leader {
    Local,
    Remote(Member),
}

/// The state of a request across its attempts to reach the leader.
pub(crate) struct Attempt<'a> {
    route: &'a Route,
    /// The deadline for waiting for a leader.
    election_deadline: Instant,
    deadline: Instant,
    retries: u32,
    pub(crate) forwarded: bool,
    /// Whether the request may write, so that it is not sent late for a client that has gone.
    pub(crate) may_write: bool,
    /// Whether the request has waited for a leader, or for another attempt.
    has_waited: bool,
    /// The node ID of the leader that was tried last.
    last_leader: Option<String>,
    /// The node ID of the last leader that was unreachable or had lost leadership.
    failed_leader: Option<String>,
}

impl Attempt<'_> {
    /// The time until the request's timeout expires.
    pub(crate) fn time_left(&self) -> Duration {
        self.deadline.saturating_duration_since(Instant::now())
    }

    /// Forgets which leader has failed, so that the next failure starts the wait for a leader again.
    pub(crate) fn forget_failure(&mut self) {
        self.failed_leader = None;
    }

    /// Whether a failed request may be retried: it was certainly not executed or has no side effects, and time remains.
    fn may_retry(
        &mut self,
        error: &Error,
        leader: Option<Member>,
        election_wait: Duration,
    ) -> bool {
        let now = Instant::now();
        let elsewhere = error.leader_is_elsewhere();
        let unreached = matches!(error, Error::Unreachable(_));
        if !(elsewhere || unreached) || now >= self.deadline {
            return false;
        }
        if unreached && self.retries > 0 {
            self.retries -= 1;
            return true;
        }
        if !self.route.forward {
            return false;
        }
        // This leader failed for the first time, so an election may only begin now: extend the time to wait for it.
        if self.failed_leader != self.last_leader {
            self.failed_leader.clone_from(&self.last_leader);
            self.election_deadline =
                self.election_deadline.max(now + election_wait).min(self.deadline);
        }
        now < self.election_deadline
            || leader.is_some_and(|leader| Some(leader.id) != self.last_leader)
    }
}

impl Router {
    pub(crate) fn attempt<'a>(&self, route: &'a Route) -> Attempt<'a> {
        let now = Instant::now();
        Attempt {
            route,
            election_deadline: now + self.election_wait().min(route.timeout),
            deadline: now + route.timeout,
            retries: route.retries,
            forwarded: false,
            may_write: false,
            has_waited: false,
            last_leader: None,
            failed_leader: None,
        }
    }

    /// How long to wait for a new leader: long enough to detect the failure of the old one and to hold two elections. A
    /// node without peers does not wait.
    fn election_wait(&self) -> Duration {
        if self.consensus.is_alone() {
            return Duration::ZERO;
        }
        self.base.options.timing.election_timeout.max(Duration::from_millis(500)) * 3
            + self.consensus.round_trips(ELECTION_ROUND_TRIPS)
    }

    /// Returns whether to retry a failed request. If so, pauses first, so that this node can learn of a new leader.
    pub(crate) async fn wait_to_retry(&self, attempt: &mut Attempt<'_>, error: &Error) -> bool {
        const RETRY_PAUSE: Duration = Duration::from_millis(25);
        if self.consensus.is_leader_displaced() {
            // This may take longer than an election, so the request waits until its own timeout.
            attempt.forget_failure();
        }
        if !attempt.may_retry(error, self.consensus.leader(), self.election_wait()) {
            return false;
        }
        attempt.has_waited = true;
        tokio::time::sleep_until((Instant::now() + RETRY_PAUSE).min(attempt.deadline)).await;
        true
    }

    /// Finds the leader, waiting for one if there is none just now.
    pub(crate) async fn find_leader(&self, attempt: &mut Attempt<'_>) -> Result<Leader, Error> {
        let found = self.wait_for_leader(attempt).await?;
        if attempt.may_write && (attempt.has_waited || self.may_have_been_checked(&found)) {
            crate::ClientScope::current().check_delayed_write()?;
        }
        attempt.last_leader = Some(match &found {
            Leader::Local => self.base.identity.name.clone(),
            Leader::Remote(leader) => leader.id.clone(),
        });
        Ok(found)
    }

    /// Records that a client may be checking whether a write of its own has taken effect.
    pub(crate) fn record_strong_read(&self) {
        *lock(&self.last_strong_read) = Some(Instant::now());
    }

    /// Whether a strong read may have come while the earlier statements of this request ran. That
    /// read has not waited for the later ones. Only the leader knows of all such reads.
    pub(crate) fn may_have_been_checked(&self, leader: &Leader) -> bool {
        let Some(began) = crate::ClientScope::current().earlier_statements_began() else {
            return false;
        };
        match leader {
            Leader::Local => lock(&self.last_strong_read).is_some_and(|read| read >= began),
            Leader::Remote(_) => true,
        }
    }

    async fn wait_for_leader(&self, attempt: &mut Attempt<'_>) -> Result<Leader, Error> {
        if self.consensus.leads() {
            return Ok(Leader::Local);
        }
        // Subscribe once, before the loop: the first wait on a new subscription may return at once.
        let mut changes = self.consensus.changes();
        loop {
            if self.consensus.leads() {
                return Ok(Leader::Local);
            }
            match self.consensus.leader() {
                Some(leader) if leader.id != self.base.identity.name => {
                    if !attempt.route.forward {
                        return Err(Error::NotLeader { leader: Some(leader) });
                    }
                    attempt.forwarded = true;
                    return Ok(Leader::Remote(leader));
                }
                _ => {}
            }
            if Instant::now() >= attempt.election_deadline {
                return Err(Error::LeaderNotFound);
            }
            self.leader_missed.notify_one();
            attempt.has_waited = true;
            match tokio::time::timeout_at(attempt.election_deadline, changes.next()).await {
                Ok(true) => {}
                // Raft has stopped, so there will be no leader.
                Ok(false) => return Err(Error::ShuttingDown),
                Err(_) => return Err(Error::LeaderNotFound),
            }
        }
    }

    /// Returns the index that a linearizable read must wait for. The leader confirms its leadership with a quorum;
    /// other nodes request the index from the leader.
    ///
    /// # Errors
    /// No leader is elected in time, or the leader does not respond.
    pub(crate) async fn read_index(&self) -> Result<u64, Error> {
        // The request has no side effects, so it may be retried as long as there is a leader.
        let (timeout, retries) = (READ_INDEX_TIMEOUT, u32::MAX);
        let route = Route { credentials: None, forward: true, timeout, retries };
        let mut attempt = self.attempt(&route);
        loop {
            let leader = self.find_leader(&mut attempt).await?;
            let pending_call = async {
                let pending_call = self.index_of(&leader, &attempt);
                match leader {
                    // Raft fails the confirmation itself when another leader is elected.
                    Leader::Local => pending_call.await,
                    Leader::Remote(_) => self.unless_replaced(Duration::ZERO, pending_call).await,
                }
            };
            let limit = self.base.options.leader_response_timeout()
                + self.consensus.round_trips(READ_INDEX_ROUND_TRIPS);
            let found = match tokio::time::timeout(limit, pending_call).await {
                Ok(found) => found,
                Err(_) => Err(Error::Unreachable(
                    "timed out waiting for a read index from the leader".into(),
                )),
            };
            match found {
                Err(error) if self.wait_to_retry(&mut attempt, &error).await => {}
                found => return found,
            }
        }
    }

    async fn index_of(&self, leader: &Leader, attempt: &Attempt<'_>) -> Result<u64, Error> {
        match leader {
            Leader::Local => self.confirm_leadership().await,
            Leader::Remote(leader) => {
                match self.call_leader(leader, RpcRequest::ReadIndex(()), attempt).await? {
                    RpcResponse::Index(index) => Ok(index),
                    other => Err(unexpected(&leader.raft_addr, &other)),
                }
            }
        }
    }

    /// Waits for the leader's response, but fails `grace` after another leader is elected. Only for requests that may
    /// be retried.
    pub(crate) async fn unless_replaced<T>(
        &self,
        grace: Duration,
        pending_call: impl Future<Output = Result<T, Error>>,
    ) -> Result<T, Error> {
        let replaced = async {
            self.next_leader().await;
            tokio::time::sleep(grace).await;
        };
        tokio::select! {
            biased;
            response = pending_call => response,
            () = replaced => Err(Error::Unreachable("the leader has changed".into())),
        }
    }

    /// Waits at most `timeout` until this node has learned of a later term than `term`.
    pub(crate) async fn wait_for_term_after(&self, term: u64, timeout: Duration) {
        let mut changes = self.consensus.changes();
        let learning = async { while self.consensus.term() <= term && changes.next().await {} };
        drop(tokio::time::timeout(timeout, learning).await);
    }

    /// Waits until there is a leader other than the current one.
    async fn next_leader(&self) {
        let before = self.consensus.leader_state();
        let mut changes = self.consensus.changes();
        loop {
            if !changes.next().await {
                // Raft is gone: nothing will ever change.
                std::future::pending::<()>().await;
            }
            let now = self.consensus.leader_state();
            if now.leader.is_some() && (now.term, now.leader) != (before.term, before.leader) {
                return;
            }
        }
    }

    pub(crate) async fn call_leader(
        &self,
        leader: &Member,
        request: RpcRequest,
        attempt: &Attempt<'_>,
    ) -> Result<RpcResponse, Error> {
        let timeout = attempt.time_left();
        let credentials = attempt.route.credentials.clone();
        self.client.call(&leader.raft_addr, request, credentials, timeout).await
    }

    /// Executes a request on the leader: runs `here` if this node is the leader, and forwards the request otherwise.
    /// Returns the leader's address if the request was forwarded.
    pub(crate) async fn change_on_leader(
        &self,
        route: &Route,
        request: RpcRequest,
        here: impl Future<Output = Result<(), Error>>,
    ) -> Result<Option<String>, Error> {
        let mut attempt = self.attempt(route);
        match self.find_leader(&mut attempt).await? {
            Leader::Local => here.await.map(|()| None),
            Leader::Remote(leader) => match self.call_leader(&leader, request, &attempt).await? {
                RpcResponse::Done(()) => Ok(Some(leader.raft_addr)),
                other => Err(unexpected(&leader.raft_addr, &other)),
            },
        }
    }

    /// Confirms leadership with a quorum, and returns the index that a linearizable read must wait for.
    ///
    /// # Errors
    /// This node is not the leader, or no quorum responds.
    async fn confirm_leadership(&self) -> Result<u64, Error> {
        self.base.metrics.verify_leader.add(1);
        let confirmed = self.consensus.confirm().await;
        if confirmed.is_err() {
            self.base.metrics.verify_leader_failed.add(1);
        }
        confirmed
    }
}
