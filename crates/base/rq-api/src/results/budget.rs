//! Limits the memory that all responses take together, from their creation until they are sent.
//!
//! Small responses are not counted; the number of connections bounds them. Nothing here waits: a response that exceeds the
//! limit is refused, because the memory may well be held for a slow client.
//!
//! The owner of a budget can declare memory *reclaimable* if its clients have stopped reading. Others may then use that
//! memory at once. The budget records their demand, upon which the owner must close those clients.

use std::sync::{
    Arc,
    atomic::{AtomicBool, AtomicUsize, Ordering},
};

/// Bytes up to which a response is not counted.
const SMALL_RESPONSE_BYTES: usize = 64 << 10;

/// The unit in which a share grows, so that rows rarely touch the shared counter.
const STEP_BYTES: usize = 64 << 10;

/// The memory budget shared by all responses, in bytes.
#[derive(Debug)]
pub struct MemoryBudget {
    most: usize,
    taken: AtomicUsize,
    /// The part of `taken` that the owner would free on demand.
    reclaimable: AtomicUsize,
    /// Whether anyone has needed more than the limit, since the owner last checked.
    has_demand: AtomicBool,
}

impl MemoryBudget {
    /// A budget of `most` bytes; 0 means unlimited.
    pub fn new(most: usize) -> Arc<Self> {
        Arc::new(Self {
            most,
            taken: AtomicUsize::new(0),
            reclaimable: AtomicUsize::new(0),
            has_demand: AtomicBool::new(false),
        })
    }

    /// The size of the budget in bytes; [`usize::MAX`] if it is unlimited.
    pub fn limit(&self) -> usize {
        if self.most == 0 { usize::MAX } else { self.most }
    }

    /// Bytes in use, not counting small responses.
    pub fn taken(&self) -> usize {
        self.taken.load(Ordering::Relaxed)
    }

    /// Whether any memory is left, for a user that learns its size only once it has taken the memory.
    pub fn has_free_memory(&self) -> bool {
        self.admits(self.taken().saturating_add(1))
    }

    /// Declares how many of the bytes in use the owner would free on demand.
    pub fn set_reclaimable(&self, bytes: usize) {
        self.reclaimable.store(bytes.min(self.most), Ordering::Relaxed);
    }

    /// Whether anyone has needed more than the limit since the last call.
    pub fn take_demand(&self) -> bool {
        self.has_demand.swap(false, Ordering::Relaxed)
    }

    /// Whether this many bytes may be in use. Records the demand if they exceed the limit.
    fn admits(&self, total: usize) -> bool {
        if total <= self.limit() {
            return true;
        }
        self.has_demand.store(true, Ordering::Relaxed);
        total - self.most <= self.reclaimable.load(Ordering::Relaxed)
    }
}

/// The memory counted for one response; released when dropped.
#[derive(Debug)]
pub struct Share {
    room: Arc<MemoryBudget>,
    bytes: usize,
}

impl Share {
    /// An empty reservation.
    pub fn new(room: Arc<MemoryBudget>) -> Self {
        Self { room, bytes: 0 }
    }

    /// Grows the reservation to `bytes`, unless that would exceed the limit.
    pub fn hold(&mut self, bytes: usize) -> bool {
        bytes <= self.bytes.max(SMALL_RESPONSE_BYTES)
            || self.hold_exactly(bytes.next_multiple_of(STEP_BYTES))
    }

    /// Like [`Self::hold`], but counts every byte, however few they are.
    pub fn hold_exactly(&mut self, bytes: usize) -> bool {
        if bytes <= self.bytes {
            return true;
        }
        let more = bytes - self.bytes;
        let before = self.room.taken.fetch_add(more, Ordering::Relaxed);
        if !self.room.admits(before.saturating_add(more)) {
            self.room.taken.fetch_sub(more, Ordering::Relaxed);
            return false;
        }
        self.bytes += more;
        true
    }

    /// Splits off a reservation for `bytes` that are leaving the response's buffer.
    pub(super) fn split_off(&mut self, bytes: usize) -> Self {
        let mut part = Self::new(Arc::clone(&self.room));
        part.settle(bytes);
        self.settle(0);
        part
    }

    /// Whether the reservation is empty.
    pub(super) fn is_empty(&self) -> bool {
        self.bytes == 0
    }

    /// Sets the reservation to `bytes`, even beyond the memory limit.
    pub(super) fn settle(&mut self, bytes: usize) {
        self.set(if bytes <= SMALL_RESPONSE_BYTES { 0 } else { bytes });
    }

    /// Sets the reservation to exactly `bytes`, however small, and even beyond the memory limit.
    pub fn set(&mut self, bytes: usize) {
        if bytes == self.bytes {
            return;
        }
        self.room.taken.fetch_add(bytes, Ordering::Relaxed);
        self.room.taken.fetch_sub(self.bytes, Ordering::Relaxed);
        self.bytes = bytes;
    }
}

impl Drop for Share {
    fn drop(&mut self) {
        if self.bytes > 0 {
            self.room.taken.fetch_sub(self.bytes, Ordering::Relaxed);
        }
    }
}
