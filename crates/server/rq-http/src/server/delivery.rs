//! Closes the clients that do not read, when others need the memory of their responses.
//!
//! A response that counts against a budget is sent in small frames. The HTTP library drops a frame once it has written
//! it, so a [`Delivery`] learns of the client's progress alike over HTTP/1, HTTP/2 and TLS. A client that is closed gets
//! neither the announced length nor the terminator, so it cannot take its response for a complete one.

use std::{
    sync::{Arc, Mutex, Weak},
    time::{Duration, Instant},
};

use bytes::Bytes;
use rq_api::results::MemoryBudget;
use rq_sync::lock;

use crate::server::activity::Activity;

/// The size of a frame, and so the least progress that is noticed.
pub(crate) const FRAME_BYTES: usize = 64 << 10;

/// The budget against which the bytes of a response count.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Budget {
    /// That of all results.
    Results,
    /// That of all change streams.
    Changes,
}

/// The progress of one response on its way to the client.
#[derive(Debug)]
pub(crate) struct Delivery {
    pub(crate) budget: Budget,
    progress: Mutex<Progress>,
}

#[derive(Debug)]
struct Progress {
    unsent_bytes: usize,
    /// When the client last took a frame, or last had none left to take.
    advanced_at: Instant,
}

/// A part of a response, which is unsent until it is dropped.
struct Frame {
    bytes: Bytes,
    delivery: Arc<Delivery>,
}

/// The responses that hold memory of one budget, and their connections.
#[derive(Debug)]
pub(crate) struct Deliveries {
    memory: Arc<MemoryBudget>,
    /// How long a client may take nothing before it can be closed.
    stall_max: Duration,
    open: Mutex<Vec<(Weak<Delivery>, Arc<Activity>)>>,
}

impl Delivery {
    /// Begins a response.
    pub(crate) fn new(budget: Budget) -> Arc<Self> {
        let progress = Progress { unsent_bytes: 0, advanced_at: Instant::now() };
        Arc::new(Self { budget, progress: Mutex::new(progress) })
    }

    /// Divides the next bytes of the response into frames.
    pub(crate) fn frames(self: &Arc<Self>, mut bytes: Bytes) -> Vec<Bytes> {
        let mut progress = lock(&self.progress);
        if progress.unsent_bytes == 0 {
            progress.advanced_at = Instant::now();
        }
        progress.unsent_bytes += bytes.len();
        drop(progress);

        let mut frames = Vec::new();
        while !bytes.is_empty() {
            let head = bytes.split_to(bytes.len().min(FRAME_BYTES));
            frames.push(Bytes::from_owner(Frame { bytes: head, delivery: Arc::clone(self) }));
        }
        frames
    }

    /// The bytes that wait for a client that has taken nothing for `stall_max`; otherwise 0.
    fn stalled_bytes(&self, now: Instant, stall_max: Duration) -> usize {
        let progress = lock(&self.progress);
        let is_stalled = now.saturating_duration_since(progress.advanced_at) >= stall_max;
        if is_stalled { progress.unsent_bytes } else { 0 }
    }
}

impl AsRef<[u8]> for Frame {
    fn as_ref(&self) -> &[u8] {
        &self.bytes
    }
}

impl Drop for Frame {
    fn drop(&mut self) {
        let mut progress = lock(&self.delivery.progress);
        progress.unsent_bytes -= self.bytes.len();
        progress.advanced_at = Instant::now();
    }
}

impl Deliveries {
    /// Watches over the memory of a budget.
    pub(crate) fn new(memory: Arc<MemoryBudget>, stall_max: Duration) -> Self {
        Self { memory, stall_max, open: Mutex::default() }
    }

    /// Adds a response, which is forgotten once it has been sent.
    pub(crate) fn add(&self, delivery: &Arc<Delivery>, connection: &Arc<Activity>) {
        lock(&self.open).push((Arc::downgrade(delivery), Arc::clone(connection)));
    }

    /// Offers the memory of stalled clients to the others. If those have needed it, closes the
    /// stalled clients that hold the most, and returns their number.
    pub(crate) fn check(&self, now: Instant) -> usize {
        let mut stalled = Vec::new();
        lock(&self.open).retain(|(delivery, connection)| {
            let Some(delivery) = delivery.upgrade() else { return false };
            let bytes = delivery.stalled_bytes(now, self.stall_max);
            if bytes > 0 {
                stalled.push((bytes, Arc::clone(connection)));
            }
            true
        });
        let total: usize = stalled.iter().map(|(bytes, _)| bytes).sum();
        self.memory.set_reclaimable(total);
        if !self.memory.take_demand() || stalled.is_empty() {
            return 0;
        }

        // The others are closed at a later check, if the demand persists.
        let mean = total / stalled.len();
        stalled.retain(|(bytes, _)| *bytes >= mean);

        // A connection of HTTP/2 can have many responses.
        stalled.sort_unstable_by_key(|(_, connection)| Arc::as_ptr(connection));
        stalled.dedup_by_key(|(_, connection)| Arc::as_ptr(connection));
        for (_, connection) in &stalled {
            connection.close();
        }
        stalled.len()
    }
}

#[cfg(test)]
mod tests {
    use rq_api::results::Share;

    use super::*;
    use crate::server::activity::Verdict;

    const STALL_MAX: Duration = Duration::from_secs(10);

    #[test]
    fn only_a_stalled_client_whose_memory_is_needed_is_closed() {
        let memory = MemoryBudget::new(10 * FRAME_BYTES);
        let deliveries = Deliveries::new(Arc::clone(&memory), STALL_MAX);
        let [mut large, small, finished] = [8, 2, 0].map(|frames| {
            let delivery = Delivery::new(Budget::Results);
            let connection = Arc::new(Activity::default());
            deliveries.add(&delivery, &connection);
            let mut share = Share::new(Arc::clone(&memory));
            assert!(share.hold(frames * FRAME_BYTES));
            (connection, delivery.frames(vec![0; frames * FRAME_BYTES].into()), delivery, share)
        });
        let is_admitted = || Share::new(Arc::clone(&memory)).hold(2 * FRAME_BYTES);

        // A client that has just taken a frame keeps its memory, whoever needs it.
        let before_reading = Instant::now();
        large.1.remove(0);
        assert!(!is_admitted());
        assert_eq!(deliveries.check(before_reading), 0);

        // So does a stalled client whose memory nobody needs.
        let later = Instant::now() + STALL_MAX;
        assert_eq!(deliveries.check(later), 0);

        assert!(is_admitted());
        assert_eq!(deliveries.check(later), 1);
        let verdicts = [&large, &small, &finished].map(|client| client.0.verdict());
        assert_eq!(verdicts, [Verdict::Close, Verdict::Live, Verdict::Live]);
    }
}
