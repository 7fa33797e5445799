//! The mount's side of the cluster's write lock. The mount keeps the lock until the leader recalls it.
//!
//! A mistaken belief to hold the lock is safe: the leader checks every commit.

use std::{sync::Arc, time::Duration};

use rq_mount_protocol::{Action, Outcome, POLL_TIME};
use rq_supervisor::Error;
use tokio::{
    task::JoinHandle,
    time::{Instant, sleep},
};

use super::link::Link;

/// How long an application's lock request waits for another writer. SQLite holds a process-wide mutex meanwhile.
pub(super) const BUSY_WAIT: Duration = Duration::from_millis(50);
/// How long the mount then keeps its place in the queue, while the application's busy handler retries.
const QUEUE_WAIT: Duration = Duration::from_secs(15);
/// How long a new lock is kept for its first use. Catching up outdates the application's snapshot, so it has to retry,
/// and SQLite's busy handler sleeps for up to 100 ms first.
const KEEP_UNUSED: Duration = Duration::from_millis(150);
/// How long a recalled lock is kept after a transaction, for the next one.
const KEEP_AFTER_USE: Duration = Duration::from_millis(2);
/// How long a recalled lock is kept at most, unless a transaction is open.
const KEEP_RECALLED_MAX: Duration = Duration::from_millis(500);
const CALL_TIMEOUT: Duration = Duration::from_secs(20);
const RETRY_PAUSE: Duration = Duration::from_millis(25);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum LockState {
    Free,
    Requested,
    /// Another writer has the lock.
    Queued,
    Held,
    /// Held, and recalled at this time.
    Recalled(Instant),
    Releasing,
}

/// The state of the lock, and the one call about it that is in progress.
pub(super) struct ClusterLock {
    link: Arc<Link>,
    state: LockState,
    call: Option<JoinHandle<Result<Outcome, Error>>>,
    /// A recalled lock is not released before this time.
    keep_until: Instant,
    /// Whether no transaction has been admitted since the lock was granted.
    is_unused: bool,
}

impl ClusterLock {
    pub(super) fn new(link: Arc<Link>) -> Self {
        Self {
            link,
            state: LockState::Free,
            call: None,
            keep_until: Instant::now(),
            is_unused: false,
        }
    }

    pub(super) fn is_held(&self) -> bool {
        matches!(self.state, LockState::Held | LockState::Recalled(_))
    }

    pub(super) fn is_queued(&self) -> bool {
        self.state == LockState::Queued
    }

    /// Requests the lock, unless it is held or requested.
    pub(super) fn request(&mut self) {
        if self.state == LockState::Free {
            self.send(LockState::Requested, lock_action(BUSY_WAIT));
        }
    }

    /// Listens for the recall of a held lock.
    pub(super) fn listen(&mut self) {
        if self.state == LockState::Held && self.call.is_none() {
            self.send(LockState::Held, Action::AwaitRecall(()));
        }
    }

    /// When the lock must be released, unless a transaction is open.
    pub(super) fn release_time(&self) -> Option<Instant> {
        let LockState::Recalled(recall) = self.state else { return None };
        Some(self.keep_until.min(recall + KEEP_RECALLED_MAX))
    }

    pub(super) fn release(&mut self) {
        self.send(LockState::Releasing, Action::Unlock(()));
    }

    /// Keeps a new lock while its first transaction waits for the copy to catch up, and then for that transaction's retry.
    pub(super) fn keep_for_waiter(&mut self) {
        if self.is_unused {
            self.keep_until = Instant::now() + KEEP_UNUSED;
        }
    }

    pub(super) fn after_admission(&mut self) {
        self.is_unused = false;
    }

    /// Records what the leader did with the lock at a commit.
    pub(super) fn after_commit(&mut self, keeps_lock: bool) {
        self.keep_until = Instant::now() + KEEP_AFTER_USE;
        if !keeps_lock || !self.is_held() {
            self.call = None;
            self.state = if keeps_lock { LockState::Held } else { LockState::Free };
        }
    }

    /// Waits for the response to the call in progress, and acts on it. Dropping the future loses nothing.
    pub(super) async fn advance(&mut self) {
        let Some(call) = &mut self.call else { return std::future::pending().await };
        let outcome = call.await.ok().and_then(Result::ok);
        self.call = None;
        self.state = match (self.state, outcome) {
            (LockState::Requested, Some(Outcome::NotLocked(()))) => {
                return self.send(LockState::Queued, lock_action(QUEUE_WAIT));
            }
            (_, Some(Outcome::Locked(index))) => {
                let mut state = self.link.shared.state();
                state.needed_index = state.needed_index.max(index);
                self.keep_until = Instant::now() + KEEP_UNUSED;
                self.is_unused = true;
                LockState::Held
            }
            (LockState::Held, Some(Outcome::Recalled(()))) => LockState::Recalled(Instant::now()),
            // After a failover, the next renewal takes the lock back.
            (LockState::Held, Some(Outcome::Done(())) | None) => LockState::Held,
            _ => LockState::Free,
        };
    }

    fn send(&mut self, state: LockState, action: Action) {
        let link = Arc::clone(&self.link);
        self.state = state;
        let is_poll = matches!(state, LockState::Queued | LockState::Held);
        let expected = if is_poll { POLL_TIME } else { Duration::ZERO };
        self.call = Some(tokio::spawn(async move {
            let outcome = link.call(link.encode(action), expected, CALL_TIMEOUT).await;
            if matches!(outcome, Err(_) | Ok(Outcome::Rejected(_))) {
                sleep(RETRY_PAUSE).await;
            }
            outcome
        }));
    }
}

fn lock_action(wait: Duration) -> Action {
    Action::Lock(wait.as_millis().try_into().unwrap_or(u32::MAX))
}
