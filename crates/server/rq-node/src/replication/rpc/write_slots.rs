//! Limits the forwarded calls that may wait for the leader's write lock, so that they cannot crowd out reads or the
//! lock's holder: neither on the connection to the leader, nor among this node's HTTP requests.

use std::{
    sync::atomic::{AtomicBool, Ordering},
    time::Duration,
};

use tokio::{
    sync::{Semaphore, SemaphorePermit},
    time::timeout,
};

use crate::{ClientScope, Error};

/// How many forwarded writes may be in flight. A connection carries 256 calls at a time.
const SLOTS: usize = 240;
/// How long a call waits for a place in a full queue before the queue counts as stalled.
const STALL_TIME: Duration = Duration::from_millis(500);

/// The slots for forwarded writes, and the queue for them.
pub(crate) struct WriteSlots {
    slots: Semaphore,
    /// One permit for each call that has or awaits a slot.
    queue_permits: Semaphore,
    /// Whether the queue is full and does not move, so that further calls are rejected at once.
    is_stalled: AtomicBool,
}

impl WriteSlots {
    pub(crate) fn new(waiters_max: usize) -> Self {
        Self {
            slots: Semaphore::new(SLOTS),
            queue_permits: Semaphore::new(waiters_max.min(Semaphore::MAX_PERMITS)),
            is_stalled: AtomicBool::new(false),
        }
    }

    /// Waits for a slot. Keep the result until the call has ended.
    pub(crate) async fn acquire(
        &self,
        time_left: Duration,
    ) -> Result<[SemaphorePermit<'_>; 2], Error> {
        if let (Ok(place), Ok(slot)) = (self.queue_permits.try_acquire(), self.slots.try_acquire())
        {
            self.is_stalled.store(false, Ordering::Relaxed);
            return Ok([place, slot]);
        }

        let wait =
            if self.is_stalled.load(Ordering::Relaxed) { Duration::ZERO } else { STALL_TIME };
        let place = permit(&self.queue_permits, wait).await;
        self.is_stalled.store(place.is_none(), Ordering::Relaxed);
        let place = place.ok_or(Error::Overloaded)?;
        let slot = permit(&self.slots, time_left).await.ok_or(Error::EnqueueTimeout)?;
        ClientScope::current().check_delayed_write()?;
        Ok([place, slot])
    }
}

async fn permit(semaphore: &Semaphore, wait: Duration) -> Option<SemaphorePermit<'_>> {
    match semaphore.try_acquire() {
        // Boxed, to keep the future of every write small.
        Err(_) if !wait.is_zero() => Box::pin(timeout(wait, semaphore.acquire())).await.ok()?.ok(),
        permit => permit.ok(),
    }
}
