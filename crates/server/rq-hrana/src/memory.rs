//! Charges what streams hold to the node's budget for responses: transcripts, stored SQL, and forwarded responses.
//!
//! Streams may take half of the budget, so that idle transactions cannot starve responses. They get that half even
//! while responses have filled the budget, so that a slow download aborts no transaction.

use std::sync::{
    Arc,
    atomic::{AtomicUsize, Ordering},
};

use bytes::Bytes;
use rq_api::results::{MemoryBudget, Share};

/// The error message for a stream that exceeds the memory limit.
pub(crate) const EXHAUSTED: &str = "the open transactions and stored SQL of this node take too much memory (-limit-all-results-bytes)";

/// The memory of all streams of a node.
pub(crate) struct StreamMemory {
    budget: Arc<MemoryBudget>,
    bytes: AtomicUsize,
}

/// The memory of one stream, which is released when this is dropped.
pub(crate) struct Reservation {
    memory: Arc<StreamMemory>,
    share: Share,
    bytes: usize,
}

/// A response with its share of the budget.
struct ChargedBytes {
    bytes: Bytes,
    _share: Share,
}

/// The part of a limit that a user may fill. The last quarter is kept for users who may write.
pub(crate) fn allowance(limit: usize, may_write: bool) -> usize {
    if may_write { limit } else { limit - limit.div_ceil(4) }
}

/// Counts a response against the budget until the response is dropped; `None` if it does not fit.
pub fn charge(bytes: Bytes, budget: &Arc<MemoryBudget>) -> Option<Bytes> {
    let mut share = Share::new(Arc::clone(budget));
    share.hold(bytes.len()).then(|| Bytes::from_owner(ChargedBytes { bytes, _share: share }))
}

impl StreamMemory {
    pub(crate) fn new(budget: Arc<MemoryBudget>) -> Arc<Self> {
        Arc::new(Self { budget, bytes: AtomicUsize::new(0) })
    }

    pub(crate) fn bytes(&self) -> usize {
        self.bytes.load(Ordering::Relaxed)
    }

    pub(crate) fn reservation(self: &Arc<Self>) -> Reservation {
        Reservation {
            memory: Arc::clone(self),
            share: Share::new(Arc::clone(&self.budget)),
            bytes: 0,
        }
    }
}

impl Reservation {
    /// The bytes that a user's stream may still add.
    pub(crate) fn available(&self, may_write: bool) -> usize {
        allowance(self.memory.budget.limit() / 2, may_write).saturating_sub(self.memory.bytes())
    }

    /// Adds `bytes` to the reservation, if they are available.
    pub(crate) fn grow(&mut self, bytes: usize, may_write: bool) -> bool {
        let fits = bytes <= self.available(may_write);
        if fits {
            self.set(self.bytes + bytes);
        }
        fits
    }

    /// Sets the reservation to `bytes`, even beyond the limit.
    pub(crate) fn set(&mut self, bytes: usize) {
        if bytes != self.bytes {
            self.memory.bytes.fetch_add(bytes.wrapping_sub(self.bytes), Ordering::Relaxed);
            self.share.set(bytes);
            self.bytes = bytes;
        }
    }
}

impl Drop for Reservation {
    fn drop(&mut self) {
        self.set(0);
    }
}

impl AsRef<[u8]> for ChargedBytes {
    fn as_ref(&self) -> &[u8] {
        &self.bytes
    }
}
