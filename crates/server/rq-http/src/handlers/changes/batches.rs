//! Reads and encodes changes for all streams, once for those that want the same bytes.
//!
//! Decoding an entry takes many times its size, so only one stream at a time does that. The result is
//! a [`Batch`], which counts against the budget of the streams until its last client has taken it.
//! While that budget is used up, a stream can only take a batch that exists already.

use std::{
    collections::HashMap,
    io,
    sync::{Arc, Weak},
    time::{Duration, Instant},
};

use bytes::Bytes;
use rq_api::results::{MemoryBudget, Share};
use rq_node::{Bookmark, Subscription};
use tokio::{sync::Mutex, task::spawn_blocking, time::sleep};

use super::format::Format;

/// A batch ends with the entry that brings it to this size.
const BATCH_BYTES: usize = 64 << 10;

/// A batch also ends after this time, so that a stream that skips most entries does not delay the others.
const BATCH_TIME: Duration = Duration::from_millis(10);

/// How often a stream checks whether the others have released memory.
const MEMORY_POLL_INTERVAL: Duration = Duration::from_millis(50);

/// The batches that are in use, by their format and by where they begin.
type BatchIndex = HashMap<(Arc<Format>, Bookmark), Weak<Batch>>;

/// The source of the batches of all streams.
pub(crate) struct Batches {
    memory: Arc<MemoryBudget>,
    /// Locked while a batch is encoded. The streams get their turns in the order of their arrival.
    index: Mutex<BatchIndex>,
}

/// Consecutive changes, as a client gets them.
pub(super) struct Batch {
    bytes: Vec<u8>,
    /// Where the next batch begins.
    end: Bookmark,
    /// Whether any entry or gap was read, even if the format leaves it out.
    pub(super) has_entries: bool,
    _share: Share,
}

/// The owner of the bytes of a batch while they are sent.
struct SharedBatch(Arc<Batch>);

impl Batches {
    /// Creates the source. Its batches count against `memory`.
    pub(crate) fn new(memory: Arc<MemoryBudget>) -> Self {
        Self { memory, index: Mutex::default() }
    }

    /// Returns the batch that follows the bookmark of a subscription, and the subscription at its end.
    ///
    /// # Errors
    /// The node was closed, or its disk fails.
    pub(super) async fn next(
        &self,
        mut subscription: Subscription,
        format: &Arc<Format>,
    ) -> io::Result<(Arc<Batch>, Subscription)> {
        let key = (Arc::clone(format), subscription.bookmark());
        let mut index = loop {
            let index = self.index.lock().await;
            if let Some(batch) = index.get(&key).and_then(Weak::upgrade) {
                subscription.resume_at(batch.end);
                return Ok((batch, subscription));
            }
            if self.memory.has_free_memory() {
                break index;
            }
            drop(index);
            sleep(MEMORY_POLL_INTERVAL).await;
        };

        let format = Arc::clone(format);
        let share = Share::new(Arc::clone(&self.memory));
        let encode = move || {
            Ok::<_, io::Error>((Batch::read(&mut subscription, &format, share)?, subscription))
        };
        let (batch, subscription) = spawn_blocking(encode).await??;

        let batch = Arc::new(batch);
        index.retain(|_, batch| batch.strong_count() > 0);
        index.insert(key, Arc::downgrade(&batch));
        Ok((batch, subscription))
    }
}

impl Batch {
    /// Reads and encodes the changes that are recorded already.
    fn read(
        subscription: &mut Subscription,
        format: &Format,
        mut share: Share,
    ) -> io::Result<Self> {
        let began = Instant::now();
        let mut bytes = Vec::new();
        let mut has_entries = false;
        loop {
            let recorded = match subscription.next(Duration::ZERO) {
                Ok(Some(recorded)) => recorded,
                Ok(None) => break,
                // The client gets what precedes the error.
                Err(_) if has_entries && subscription.is_ended() => break,
                Err(error) => return Err(error),
            };
            has_entries = true;
            format.write(&mut bytes, recorded);
            if bytes.len() >= BATCH_BYTES || began.elapsed() >= BATCH_TIME {
                break;
            }
        }

        // A stream that waits must keep no removed file open.
        let end = subscription.bookmark();
        subscription.resume_at(end);

        share.set(bytes.len());
        Ok(Self { bytes, end, has_entries, _share: share })
    }

    /// The bytes to send, which keep the batch in use. They may be empty.
    pub(super) fn bytes(self: &Arc<Self>) -> Bytes {
        Bytes::from_owner(SharedBatch(Arc::clone(self)))
    }
}

impl AsRef<[u8]> for SharedBatch {
    fn as_ref(&self) -> &[u8] {
        &self.0.bytes
    }
}
