//! Takes the write lock once for all concurrent transactions that wait for it.
//!
//! Together they wait for the lock like one ordinary write. In each *turn*, the waiting statements
//! run and the waiting commits form one group. Whoever arrives later waits for the next turn, so
//! other writers get the lock in between.

use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex},
};

use rq_sync::lock;
use tokio::{
    sync::{mpsc, oneshot},
    time::timeout,
};

use super::{
    Transactions,
    error::{self, SessionError},
    group::{GROUP_BYTES_MAX, GROUP_MEMBERS_MAX, WaitingCommit},
    lock::Claimant,
};
use crate::Error;

/// The queue for the next turn.
#[derive(Default)]
pub(crate) struct Turns(Mutex<Queue>);

#[derive(Default)]
struct Queue {
    /// The waiters, by ticket number in order of arrival.
    waiting: BTreeMap<u64, Waiter>,
    last_ticket: u64,
    /// Whether the task that takes the turns is running.
    is_served: bool,
}

pub(super) enum Waiter {
    Statement(oneshot::Sender<TurnGuard>),
    Commit(Box<WaitingCommit>),
}

/// Keeps a turn from ending until dropped.
#[derive(Clone)]
pub(super) struct TurnGuard {
    _sender: mpsc::Sender<()>,
}

/// A place in the queue, until dropped.
struct Ticket<'a>(&'a Turns, u64);

impl Ticket<'_> {
    /// Leaves the queue; false if a turn has taken the waiter.
    fn withdraw(&self) -> bool {
        lock(&self.0.0).waiting.remove(&self.1).is_some()
    }
}

impl Drop for Ticket<'_> {
    fn drop(&mut self) {
        self.withdraw();
    }
}

impl Turns {
    /// Whether the task needs another turn. If not, the next waiter starts a new task.
    fn continues(&self) -> bool {
        let mut queue = lock(&self.0);
        queue.is_served = !queue.waiting.is_empty();
        queue.is_served
    }

    /// Starts the waiting statements, and takes the commits of one group with their tickets.
    fn begin(&self, guard: &TurnGuard) -> Vec<(u64, WaitingCommit)> {
        let mut queue = lock(&self.0);
        let (mut commits, mut bytes) = (Vec::new(), 0);
        for _ in 0..GROUP_MEMBERS_MAX {
            match queue.waiting.pop_first() {
                Some((_, Waiter::Statement(response))) => drop(response.send(guard.clone())),
                Some((ticket, Waiter::Commit(commit))) => {
                    bytes += commit.bytes;
                    commits.push((ticket, *commit));
                }
                None => break,
            }
            if bytes >= GROUP_BYTES_MAX {
                break;
            }
        }
        commits
    }

    /// Returns a commit to its place in the queue.
    pub(super) fn put_back(&self, ticket: u64, commit: WaitingCommit) {
        lock(&self.0).waiting.insert(ticket, Waiter::Commit(Box::new(commit)));
    }
}

impl Transactions {
    /// Waits until neither an ordinary write nor another holder of the write lock can interfere.
    pub(super) async fn wait_for_turn(self: &Arc<Self>) -> Result<TurnGuard, SessionError> {
        let (sender, response) = oneshot::channel();
        self.wait_in_queue(Waiter::Statement(sender), response).await
    }

    /// Queues a waiter and awaits its `response`. The lock timeout applies until its turn begins.
    pub(super) async fn wait_in_queue<T>(
        self: &Arc<Self>,
        waiter: Waiter,
        mut response: oneshot::Receiver<T>,
    ) -> Result<T, SessionError> {
        let limit = self.base.options.transactions.lock_wait;
        self.writes.batcher.holds.wait_until_released(limit).await?;
        let ticket = self.enqueue(waiter)?;
        loop {
            if let Ok(response) = timeout(limit, &mut response).await {
                let stopped = |_| Error::OutcomeUnknown("the leader has stopped".to_owned()).into();
                return response.map_err(stopped);
            }
            if ticket.withdraw() {
                self.base.metrics.transactions.lock_timeouts.add(1);
                return Err(error::lock_timeout(limit));
            }
        }
    }

    fn enqueue(self: &Arc<Self>, waiter: Waiter) -> Result<Ticket<'_>, Error> {
        let mut queue = lock(&self.turns.0);
        if queue.waiting.len() >= self.base.options.transactions.lock_waiters {
            return Err(Error::Overloaded);
        }
        queue.last_ticket += 1;
        let ticket = queue.last_ticket;
        queue.waiting.insert(ticket, waiter);
        if !queue.is_served {
            queue.is_served = true;
            tokio::spawn(Arc::clone(self).take_turns());
        }
        Ok(Ticket(&self.turns, ticket))
    }

    async fn take_turns(self: Arc<Self>) {
        while self.turns.continues() {
            let Some(_in_use) = self.lock.acquire(Claimant::TURN).await else { continue };
            let (sender, mut guards) = mpsc::channel(1);
            let commits = self.turns.begin(&TurnGuard { _sender: sender });
            if !commits.is_empty() {
                self.commit_group(commits).await;
            }
            // Returns when the last guard is dropped.
            guards.recv().await;
            self.lock.release(Claimant::TURN.id);
        }
    }
}
