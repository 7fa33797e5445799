//! The order in which claimants get the write lock: that of `policy`, one at a time.
//!
//! The lock limits the number of its waiters and their time itself, so this is no `Gate`.

use std::{
    sync::{Arc, Mutex},
    time::Duration,
};

use rq_sync::lock;
use tokio::{sync::oneshot, time::Instant};

use super::policy::{Class, Line, Waiting};

/// Whether later requests may pass one that waits for the write lock.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum LockOrder {
    /// A client's transaction: while clients give up, the newest goes first.
    Transaction,
    /// Anything else, such as a mount, the node's own work or an ordinary write.
    KeepsTurn,
}

/// The claimants that wait for their turn, and the one that has it.
#[derive(Debug)]
pub(crate) struct LockQueue(Mutex<State>);

#[derive(Debug)]
struct State {
    line: Line<oneshot::Sender<()>>,
    /// The ticket of the claimant whose turn it is.
    current: Option<u64>,
    last_ticket: u64,
}

/// A claimant's place in the queue. Dropping it gives up the wait, or ends the turn.
#[derive(Debug)]
pub(crate) struct LockPlace {
    queue: Arc<LockQueue>,
    ticket: u64,
    turn: oneshot::Receiver<()>,
}

impl LockOrder {
    pub(super) fn class(self) -> Class {
        match self {
            Self::Transaction => Class::Ordinary,
            Self::KeepsTurn => Class::KeepsTurn,
        }
    }
}

impl LockQueue {
    pub(crate) fn new() -> Arc<Self> {
        Arc::new(Self(Mutex::new(State { line: Line::new(), current: None, last_ticket: 0 })))
    }

    /// Adds a claimant to the queue.
    pub(crate) fn join(self: &Arc<Self>, order: LockOrder) -> LockPlace {
        let (request, turn) = oneshot::channel();
        let mut state = lock(&self.0);
        state.last_ticket += 1;
        let ticket = state.last_ticket;
        state.line.push(ticket, Waiting { class: order.class(), since: Instant::now(), request });

        if state.current.is_none() {
            state.begin_next_turn();
        }
        LockPlace { queue: Arc::clone(self), ticket, turn }
    }
}

impl State {
    fn begin_next_turn(&mut self) {
        self.current = self.line.next(Instant::now()).map(|(ticket, _)| ticket);
        if let Some(ticket) = self.current
            && let Some(waiting) = self.line.admit(ticket, Duration::ZERO)
        {
            waiting.request.send(()).ok();
        }
    }
}

impl LockPlace {
    /// Waits until it is this claimant's turn. Call this only once.
    pub(crate) async fn wait_for_turn(&mut self) {
        (&mut self.turn).await.expect("a place that exists is in line, or has had its signal");
    }

    /// Leaves the queue although the client still waits, so that the order of the others stays.
    pub(crate) fn withdraw(self) {
        lock(&self.queue.0).line.remove(self.ticket);
    }
}

impl Drop for LockPlace {
    fn drop(&mut self) {
        let mut state = lock(&self.queue.0);
        if state.current == Some(self.ticket) {
            state.begin_next_turn();
        } else {
            state.line.abandon(self.ticket, Instant::now());
        }
    }
}
