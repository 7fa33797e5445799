//! Limits how many async workers run SQLite at the same time.
//!
//! Most reads take SQLite microseconds, less than waking a thread. So they start on the async worker that
//! received them, with an allowance of [`PERMIT_STEPS`]. If they need more, they start over on a thread that may block.
//! The short statements of interactive transactions take the same permits (`serving/transaction/short_calls.rs`).
//!
//! The allowance cannot interrupt a single VM step that takes long, or a file system that hangs. So there are fewer
//! permits than workers, and one worker is always left for everything else.

use std::time::Duration;

use tokio::sync::{Semaphore, SemaphorePermit};

/// VM steps allowed per permit: about a millisecond.
pub(crate) const PERMIT_STEPS: u64 = 20_000;

/// How long to wait for a permit before using a thread: twice the time a permit is normally held.
const PERMIT_TIMEOUT: Duration = Duration::from_millis(2);

/// The pool of permits.
#[derive(Debug)]
pub(crate) struct WorkerPermits(Semaphore);

impl WorkerPermits {
    /// Permits for a runtime with this many workers.
    pub(crate) fn new(workers: usize) -> Self {
        Self(Semaphore::new(workers.saturating_sub(1)))
    }

    /// Takes a permit if one is free.
    pub(crate) fn try_take(&self) -> Option<SemaphorePermit<'_>> {
        self.0.try_acquire().ok()
    }

    /// Waits briefly for a permit; `None` if none becomes free. Waiting pays off: most permits are released sooner than
    /// a thread is ready, and a thread also needs a connection and memory.
    pub(crate) async fn take(&self) -> Option<SemaphorePermit<'_>> {
        if let Some(turn) = self.try_take() {
            return Some(turn);
        }
        tokio::time::timeout(PERMIT_TIMEOUT, self.0.acquire()).await.ok()?.ok()
    }
}
