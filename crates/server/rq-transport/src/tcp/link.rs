//! The link to one node on one lane: its queue of calls, and the connections that carry them.
//!
//! - A call is in exactly one place: queued here, or taken by one connection. A queued call can be cancelled
//!   without effect; once it is taken, its bytes may have been sent.
//! - Calls are taken in the order in which they were made.
//! - At most one connection is being opened at a time. Other calls wait for it, each up to its own timeout.
//! - No connection is opened for a call whose caller no longer waits.

use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex, MutexGuard, Weak, atomic::AtomicU64},
};

use bytes::Bytes;
use rq_sync::lock;
use rq_text::peer::{PeerError, PeerFailure};
use tokio::{
    sync::{Notify, oneshot, watch},
    time::{Instant, sleep_until, timeout_at},
};

use super::{
    Shared,
    connection::{self, ConnectionEnd},
    dial,
    limits::{BACKOFF_MAX, BACKOFF_MIN, WAITING_BYTES_MAX, WAITING_CALLS_MAX, connections_max},
};
use crate::{CallError, Lane};

/// The result of a call.
pub(crate) type Outcome = Result<Bytes, CallError>;

/// An outcome on its way to the caller.
#[derive(Debug)]
pub(crate) struct Delivery {
    pub(crate) outcome: Outcome,
    /// Dropped when the caller takes the outcome, if the connection waits for that.
    pub(crate) _receipt: Option<oneshot::Sender<()>>,
}

impl From<Outcome> for Delivery {
    fn from(outcome: Outcome) -> Self {
        Self { outcome, _receipt: None }
    }
}

/// The queue and connections for one peer and lane.
#[derive(Debug)]
pub(crate) struct Link {
    pub(crate) to: String,
    pub(crate) lane: Lane,
    this: Weak<Self>,
    state: Mutex<PendingCalls>,
    /// Notified when a call is queued.
    pub(crate) ready: Notify,
    /// Signals that a revocable call in flight was abandoned.
    pub(crate) abandoned_signal: watch::Sender<()>,
    /// The bytes that have arrived on all connections, after their handshakes.
    pub(crate) bytes_received: Arc<AtomicU64>,
}

#[derive(Debug, Default)]
struct PendingCalls {
    next_call: u64,
    waiting: BTreeMap<u64, QueuedCall>,
    waiting_bytes: usize,
    /// The number of open or opening connections.
    workers: usize,
    /// How many of the connections could take a call immediately.
    idle: usize,
    /// Whether a connection is being opened.
    is_dialling: bool,
    /// Consecutive failed connection attempts.
    failures: u32,
    /// The earliest time of the next connection attempt.
    not_before: Option<Instant>,
}

/// A call that no connection has taken yet.
#[derive(Debug)]
struct QueuedCall {
    request: Bytes,
    revocable: bool,
    outcome: oneshot::Sender<Delivery>,
}

/// A call that a connection has taken.
#[derive(Debug)]
pub(crate) struct DequeuedCall {
    pub(crate) call: u64,
    pub(crate) request: Bytes,
    /// Whether the call is cancelled when its caller stops waiting.
    pub(crate) revocable: bool,
    pub(crate) outcome: oneshot::Sender<Delivery>,
}

/// The caller's handle to a call. Dropping it abandons the call.
#[derive(Debug)]
pub(crate) struct Ticket {
    shared: Arc<Shared>,
    link: Arc<Link>,
    call: u64,
    outcome: oneshot::Receiver<Delivery>,
    revocable: bool,
    is_over: bool,
}

/// A guard that counts a connection as idle.
#[derive(Debug)]
pub(crate) struct Idle<'a>(&'a Link);

impl Link {
    pub(crate) fn new(to: String, lane: Lane) -> Arc<Self> {
        Arc::new_cyclic(|this| Self {
            to,
            lane,
            this: Weak::clone(this),
            state: Mutex::default(),
            ready: Notify::new(),
            abandoned_signal: watch::Sender::new(()),
            bytes_received: Arc::default(),
        })
    }

    /// Appends a call to the queue, and opens a connection if none can take it. Calls are sent in the order in which
    /// they are submitted.
    pub(crate) fn submit(
        self: &Arc<Self>,
        shared: &Arc<Shared>,
        request: Bytes,
        revocable: bool,
    ) -> Result<Ticket, CallError> {
        let mut state = self.lock();
        let is_full = state.waiting.len() >= WAITING_CALLS_MAX
            || state.waiting_bytes.saturating_add(request.len()) > WAITING_BYTES_MAX;
        if is_full && !state.waiting.is_empty() {
            let reason = PeerFailure::from(PeerError::TooManyQueued).at(&self.to);
            return Err(CallError::NotSent(reason));
        }
        // ID zero is reserved for pings and pongs.
        state.next_call += 1;
        let call = state.next_call;
        let (sender, outcome) = oneshot::channel();
        state.waiting_bytes += request.len();
        state.waiting.insert(call, QueuedCall { request, revocable, outcome: sender });
        self.wake_or_spawn_worker(&mut state, shared);
        drop(state);
        let (shared, link) = (Arc::clone(shared), Arc::clone(self));
        Ok(Ticket { shared, link, call, outcome, revocable, is_over: false })
    }

    /// Takes queued calls while `wants` accepts the size of the next one. If the queue is empty, returns a guard that
    /// marks the connection as idle.
    pub(crate) fn take(
        &self,
        shared: &Arc<Shared>,
        mut wants: impl FnMut(usize) -> bool,
        new_calls: &mut Vec<DequeuedCall>,
    ) -> Option<Idle<'_>> {
        let mut state = self.lock();
        let mut has_capacity = true;
        while let Some(entry) = state.waiting.first_entry() {
            if !wants(entry.get().request.len()) {
                has_capacity = false;
                break;
            }
            let (call, QueuedCall { request, revocable, outcome }) = entry.remove_entry();
            state.waiting_bytes -= request.len();
            new_calls.push(DequeuedCall { call, request, revocable, outcome });
        }
        if !has_capacity {
            self.wake_or_spawn_worker(&mut state, shared);
        }
        if new_calls.is_empty() && has_capacity {
            state.idle += 1;
            return Some(Idle(self));
        }
        None
    }

    /// Wakes an idle connection, or opens another one if the limit allows.
    fn wake_or_spawn_worker(&self, state: &mut PendingCalls, shared: &Arc<Shared>) {
        if state.idle > 0 {
            self.ready.notify_one();
        } else if !state.is_dialling
            && state.workers < connections_max(self.lane)
            && let Some(this) = self.this.upgrade()
        {
            state.workers += 1;
            state.is_dialling = true;
            drop(shared.runtime.spawn(self.lane.run(Box::pin(this.work(Arc::clone(shared))))));
        }
    }

    /// Whether the link has no queued calls and no connections.
    pub(crate) fn is_unused(&self) -> bool {
        let state = self.lock();
        state.workers == 0 && state.waiting.is_empty()
    }

    /// Opens connections and sends calls over them until the queue is empty or the network stops.
    async fn work(self: Arc<Self>, shared: Arc<Shared>) {
        let mut stop = shared.stop.subscribe();
        let stopped = async move { drop(stop.wait_for(|is_stopping| *is_stopping).await) };
        tokio::select! {
            () = self.connect_and_run(&shared) => {}
            () = stopped => self.give_up("this node is stopping"),
        }
    }

    async fn connect_and_run(&self, shared: &Arc<Shared>) {
        loop {
            let pause = self.lock().not_before;
            if let Some(pause) = pause {
                sleep_until(pause).await;
            }
            // The callers may have timed out during the backoff.
            if self.retire() {
                return;
            }
            match dial::dial(shared, &self.to, self.lane).await {
                Err(error) => {
                    self.failed(&PeerFailure::new(error.to_string(), error.kinds()).at(&self.to));
                }
                Ok((stream, address)) => {
                    self.connected(shared);
                    let outdated = Box::pin(dial::until_outdated(shared, &self.to, address));
                    let end_reason = connection::run(shared, self, stream, outdated).await;
                    if !self.handle_end(shared, &end_reason) {
                        return;
                    }
                }
            }
        }
    }

    /// Records a successful connection attempt.
    fn connected(&self, shared: &Shared) {
        let mut state = self.lock();
        state.is_dialling = false;
        let failures = state.failures;
        drop(state);
        if failures > 0 {
            shared.peer_log.reached(&self.to);
        }
    }

    /// Stops a worker that is about to connect if the queue is empty; returns whether it did.
    fn retire(&self) -> bool {
        let mut state = self.lock();
        if !state.waiting.is_empty() {
            return false;
        }
        state.is_dialling = false;
        state.workers -= 1;
        true
    }

    /// Records a failed attempt and fails the waiting calls, unless another connection can take them.
    fn failed(&self, reason: &PeerFailure) {
        let mut state = self.lock();
        state.back_off();
        if state.workers == 1 {
            state.fail_all(reason);
        }
    }

    /// Records that a connection closed, and returns whether to reconnect immediately.
    fn handle_end(&self, shared: &Shared, end_reason: &ConnectionEnd) -> bool {
        let mut state = self.lock();
        if end_reason.received_data {
            state.failures = 0;
            state.not_before = None;
        } else {
            state.back_off();
        }
        if let Some(failure) = &end_reason.failure {
            shared.counters.dropped.add(1);
            shared.peer_log.unreachable(&self.to, failure);
        }
        if !state.waiting.is_empty() && state.idle == 0 && !state.is_dialling {
            state.is_dialling = true;
            shared.counters.replaced.add(1);
            return true;
        }
        state.workers -= 1;
        // The notification for a queued call may have gone to the closed connection.
        if !state.waiting.is_empty() {
            self.ready.notify_one();
        }
        false
    }

    fn give_up(&self, reason: &str) {
        let reason = PeerFailure::from(reason).at(&self.to);
        let mut state = self.lock();
        state.workers -= 1;
        state.fail_all(&reason);
    }

    /// Removes a call if it is still queued; returns whether it was.
    fn withdraw(&self, call: u64) -> bool {
        let mut state = self.lock();
        let waiting = state.waiting.remove(&call);
        if let Some(waiting) = &waiting {
            state.waiting_bytes -= waiting.request.len();
        }
        waiting.is_some()
    }

    fn lock(&self) -> MutexGuard<'_, PendingCalls> {
        lock(&self.state)
    }
}

impl PendingCalls {
    fn back_off(&mut self) {
        let doubled = BACKOFF_MIN * 2_u32.pow(self.failures.min(8));
        self.failures = self.failures.saturating_add(1);
        self.not_before = Some(Instant::now() + doubled.min(BACKOFF_MAX));
    }

    fn fail_all(&mut self, reason: &PeerFailure) {
        self.waiting_bytes = 0;
        for (_, waiting) in std::mem::take(&mut self.waiting) {
            // The caller may have stopped waiting.
            drop(waiting.outcome.send(Err(CallError::NotSent(reason.clone())).into()));
        }
    }
}

impl Ticket {
    /// Waits for the response until the deadline.
    pub(crate) async fn outcome(mut self, deadline: Instant) -> Outcome {
        match timeout_at(deadline, &mut self.outcome).await {
            Ok(Ok(Delivery { outcome, .. })) => {
                self.is_over = true;
                return outcome;
            }
            Ok(Err(_)) => {}
            Err(_) => {
                let to = &self.link.to;
                if self.link.withdraw(self.call) {
                    self.shared.counters.timeouts_unsent.add(1);
                    return Err(CallError::NotSent(
                        format!("{to}: timed out before the request was sent").into(),
                    ));
                }
                // The response may have arrived just now.
                if let Ok(Delivery { outcome, .. }) = self.outcome.try_recv() {
                    return outcome;
                }
                self.shared.counters.timeouts_no_response.add(1);
                return Err(CallError::NoResponse(format!(
                    "{to}: timed out waiting for a response"
                )));
            }
        }
        Err(CallError::NoResponse(format!("{}: the connection was closed", self.link.to)))
    }
}

impl Drop for Ticket {
    fn drop(&mut self) {
        // Lets the connection see that the call is abandoned.
        self.outcome.close();
        if !self.is_over && !self.link.withdraw(self.call) && self.revocable {
            self.link.abandoned_signal.send_replace(());
        }
    }
}

impl Drop for Idle<'_> {
    fn drop(&mut self) {
        self.0.lock().idle -= 1;
    }
}
