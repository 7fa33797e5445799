//! Makes reads give up memory while a large write runs.
//!
//! On a small node, the limits of reads and of writes add up to more than the memory. A committed
//! write must have the same effect on all nodes, so only the reads can yield.

use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};

/// Beside a large write, reads keep their limits divided by this.
const READ_DIVISOR: u64 = 8;

/// The memory from which a write is large, in bytes.
static THRESHOLD_BYTES: AtomicU64 = AtomicU64::new(u64::MAX);

/// The number of [`LargeWrite`] guards.
static RUNNING: AtomicUsize = AtomicUsize::new(0);

/// Makes the reads of this process yield to writes that hold more than this many bytes.
pub fn set_large_write_bytes(bytes: u64) {
    THRESHOLD_BYTES.store(bytes, Ordering::Relaxed);
}

/// The part of a memory limit for reads that the running write leaves to them.
pub fn available_to_reads(limit: u64) -> u64 {
    if is_running() { limit / READ_DIVISOR } else { limit }
}

pub(crate) fn is_running() -> bool {
    RUNNING.load(Ordering::Relaxed) > 0
}

pub(crate) fn is_large(bytes: u64) -> bool {
    bytes > THRESHOLD_BYTES.load(Ordering::Relaxed)
}

/// Lowers the limits of reads until it is dropped.
#[derive(Debug)]
pub struct LargeWrite(());

impl LargeWrite {
    /// Returns a guard if a write of this size is large. Its request and its log entry hold further copies.
    pub fn of_size(bytes: u64) -> Option<Self> {
        is_large(bytes.saturating_mul(3)).then(Self::begin)
    }

    pub(crate) fn begin() -> Self {
        RUNNING.fetch_add(1, Ordering::Relaxed);
        Self(())
    }
}

impl Drop for LargeWrite {
    fn drop(&mut self) {
        RUNNING.fetch_sub(1, Ordering::Relaxed);
    }
}
