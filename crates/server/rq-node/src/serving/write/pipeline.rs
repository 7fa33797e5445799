//! Decides when the batcher may propose its next entry.
//!
//! With one entry in flight, a write under load waits for two commits: the one in progress, then its own. That is best
//! when commits are fast, because each entry costs CPU time and a sync on every node. When commits are slow, because of
//! distance or slow disks, the pipeline is deeper: entries are proposed at even intervals, up to [`DEPTH_MAX`] per
//! commit latency. A write then waits for a fraction of that latency before it is proposed.
//!
//! The commit latency is the minimum of the recent samples. An average would include queueing, which grows with the
//! depth and would increase it further.

use std::{
    collections::VecDeque,
    sync::{
        Arc, Mutex,
        atomic::{AtomicUsize, Ordering},
    },
    time::Duration,
};

use rq_sync::lock;
use tokio::{sync::Notify, time::Instant};

/// Maximum number of entries in flight (proposed, not yet committed).
const DEPTH_MAX: u32 = 8;
/// The depth is chosen so that entries are at least this far apart. At shorter intervals, the cost of the additional
/// entries and their syncs lowers the throughput.
const INTERVAL_MIN: Duration = Duration::from_micros(2500);
/// How many commit latencies are remembered.
const SAMPLES_MAX: usize = 32;

/// A batch of this many requests is proposed without waiting for its turn, as long as fewer than [`EARLY_DEPTH`] entries
/// are in flight.
const EARLY_REQUESTS: usize = 256;
const EARLY_DEPTH: u32 = 4;

/// Counts queued requests and entries in flight, to decide when to propose the next entry.
#[derive(Debug, Default)]
pub(super) struct Pipeline {
    queued_requests: AtomicUsize,
    state: Mutex<State>,
    changed: Notify,
}

#[derive(Debug, Default)]
struct State {
    in_flight: u32,
    /// When the last slot was taken.
    last_slot: Option<Instant>,
    /// The recent commit latencies, oldest first.
    samples: VecDeque<Duration>,
}

/// A slot in the pipeline; released when dropped.
pub(super) struct Slot(Arc<Pipeline>);

impl Pipeline {
    pub(super) fn request_queued(&self) {
        if self.queued_requests.fetch_add(1, Ordering::Relaxed) + 1 == EARLY_REQUESTS {
            self.changed.notify_one();
        }
    }

    pub(super) fn requests_taken(&self, requests: usize) {
        self.queued_requests.fetch_sub(requests, Ordering::Relaxed);
    }

    pub(super) fn has_queued_requests(&self) -> bool {
        self.queued_requests.load(Ordering::Relaxed) > 0
    }

    /// Waits until the next entry may be proposed.
    pub(super) async fn slot(self: &Arc<Self>) -> Slot {
        loop {
            let due = {
                let (mut state, now) = (lock(&self.state), Instant::now());
                let due = state.next_slot(self.queued_requests.load(Ordering::Relaxed), now);
                if due.is_some_and(|due| due <= now) {
                    state.in_flight += 1;
                    state.last_slot = Some(now);
                    return Slot(Arc::clone(self));
                }
                due
            };
            match due {
                Some(due) => drop(tokio::time::timeout_at(due, self.changed.notified()).await),
                None => self.changed.notified().await,
            }
        }
    }
}

impl State {
    /// When the next slot is free, given the number of queued requests; `None` if an entry must be committed first.
    fn next_slot(&self, queued_requests: usize, now: Instant) -> Option<Instant> {
        if self.in_flight == 0
            || (queued_requests >= EARLY_REQUESTS && self.in_flight < EARLY_DEPTH)
        {
            return Some(now);
        }
        let latency = *self.samples.iter().min()?;
        let depth = u32::try_from(latency.as_nanos() / INTERVAL_MIN.as_nanos());
        let depth = depth.unwrap_or(DEPTH_MAX).clamp(1, DEPTH_MAX);
        self.last_slot.filter(|_| self.in_flight < depth).map(|last| last + latency / depth)
    }
}

impl Slot {
    /// Releases the slot of an entry that took `latency` to commit.
    pub(super) fn committed(self, latency: Duration) {
        let samples = &mut lock(&self.0.state).samples;
        if samples.len() == SAMPLES_MAX {
            samples.pop_front();
        }
        samples.push_back(latency);
    }
}

impl Drop for Slot {
    fn drop(&mut self) {
        lock(&self.0.state).in_flight -= 1;
        self.0.changed.notify_one();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The times, in milliseconds, at which entries are proposed if none is committed.
    async fn proposals(latencies_us: &[u64], queued_requests: usize) -> Vec<u128> {
        let pipeline = Arc::new(Pipeline::default());
        for latency in latencies_us {
            pipeline.slot().await.committed(Duration::from_micros(*latency));
        }
        (0..queued_requests).for_each(|_| pipeline.request_queued());
        let (began, mut slots) = (Instant::now(), Vec::new());
        while let Ok(slot) = tokio::time::timeout(Duration::from_secs(60), pipeline.slot()).await {
            // The clock is simulated.
            slots.push((slot, began.elapsed().as_millis()));
        }
        slots.iter().map(|(_, at)| *at).collect()
    }

    #[tokio::test(start_paused = true)]
    async fn the_depth_follows_the_shortest_recent_commit_latency() {
        assert_eq!(proposals(&[], 1).await, [0]);
        assert_eq!(proposals(&[4900], 1).await, [0]);
        assert_eq!(proposals(&[9000], 1).await, [0, 3, 6]);
        assert_eq!(proposals(&[80_000, 900_000], 1).await, [0, 10, 20, 30, 40, 50, 60, 70]);
        let mut latencies = vec![500];
        latencies.extend([80_000; SAMPLES_MAX - 1]);
        assert_eq!(proposals(&latencies, 1).await, [0]);
        latencies.push(80_000);
        assert_eq!(proposals(&latencies, 1).await.len(), 8);
    }

    #[tokio::test(start_paused = true)]
    async fn a_large_batch_does_not_wait_for_its_turn() {
        assert_eq!(proposals(&[500], EARLY_REQUESTS).await, [0; 4]);
    }
}
