//! Lets concurrent transactions that would conflict run one after the other, on the leader.
//!
//! A coordinator names queues before a statement that keeps causing conflicts (`contention`). The
//! transaction is then their *head* until it ends. It joins queues only once, and in a fixed order,
//! so no deadlock can arise. A transaction that gets no place continues under the write lock.

use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex, Weak},
    time::Duration,
};

use rq_sync::lock;
use tokio::{
    sync::{Mutex as FairMutex, OwnedMutexGuard, Semaphore},
    time::{Instant, timeout, timeout_at},
};

use crate::{Counter, base::options::TransactionLimits};

/// The longest wait, unless `-limit-lock-wait` is lower.
const WAIT_MAX: Duration = Duration::from_secs(5);
/// A head loses its place this long after its last statement began.
const IDLE_MAX: Duration = Duration::from_secs(1);
/// The most waiters in all queues. A follower has 240 slots for calls, and the heads need some.
const WAITERS_MAX: usize = 200;

/// The queues of one node, each identified by a hash.
pub(crate) struct ConflictQueues {
    state: Mutex<State>,
    waiters: Semaphore,
    wait_max: Duration,
}

#[derive(Default)]
struct State {
    queues: BTreeMap<u64, Weak<FairMutex<()>>>,
    /// The heads of the queues, by transaction ID.
    heads: BTreeMap<u64, Head>,
}

struct Head {
    last_call: Instant,
    _places: Vec<OwnedMutexGuard<()>>,
}

impl ConflictQueues {
    pub(crate) fn new(limits: TransactionLimits) -> Self {
        Self {
            state: Mutex::default(),
            waiters: Semaphore::new(WAITERS_MAX.min(limits.lock_waiters / 2)),
            wait_max: WAIT_MAX.min(limits.lock_wait),
        }
    }

    /// Waits until transaction `id` is the head of these queues. Returns false if too many wait, or
    /// at the time limit.
    pub(super) async fn join(&self, id: u64, keys: &[u64], waits: &Counter) -> bool {
        // The call may be a repetition.
        if self.renew(id) {
            return true;
        }
        self.remove_idle_heads();
        let deadline = Instant::now() + self.wait_max;
        let mut places = Vec::new();
        for key in keys {
            let queue = self.queue(*key);
            let mut place = Arc::clone(&queue).try_lock_owned().ok();
            if place.is_none()
                && let Ok(_permit) = self.waiters.try_acquire()
            {
                waits.add(1);
                place = timeout_at(deadline, self.wait_for_place(queue)).await.ok();
            }
            let Some(place) = place else { return false };
            places.push(place);
        }
        lock(&self.state).heads.insert(id, Head { last_call: Instant::now(), _places: places });
        true
    }

    /// Records a call of a transaction, and returns whether the transaction is a head.
    pub(super) fn renew(&self, id: u64) -> bool {
        let mut state = lock(&self.state);
        let Some(head) = state.heads.get_mut(&id) else { return false };
        head.last_call = Instant::now();
        true
    }

    /// Lets the successor of a transaction that has ended continue.
    pub(super) fn leave(&self, id: u64) {
        lock(&self.state).heads.remove(&id);
    }

    fn queue(&self, key: u64) -> Arc<FairMutex<()>> {
        let queues = &mut lock(&self.state).queues;
        queues.retain(|_, queue| queue.strong_count() > 0);
        let queue = queues.get(&key).and_then(Weak::upgrade).unwrap_or_default();
        queues.insert(key, Arc::downgrade(&queue));
        queue
    }

    async fn wait_for_place(&self, queue: Arc<FairMutex<()>>) -> OwnedMutexGuard<()> {
        let mut place = std::pin::pin!(queue.lock_owned());
        loop {
            if let Ok(place) = timeout(IDLE_MAX / 10, &mut place).await {
                return place;
            }
            self.remove_idle_heads();
        }
    }

    fn remove_idle_heads(&self) {
        let now = Instant::now();
        lock(&self.state).heads.retain(|_, head| now < head.last_call + IDLE_MAX);
    }
}
