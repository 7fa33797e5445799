//! Remembers whether anybody reads from this node, so that its leader knows how urgent commit notices are.

use std::sync::atomic::{AtomicU32, Ordering};

/// A read counts for this many appends: about a minute of continuous writing.
const APPENDS_PER_READ: u32 = 100_000;

/// For how many more appends the last read counts.
#[derive(Debug, Default)]
pub(crate) struct ReadDemand(AtomicU32);

impl ReadDemand {
    /// Records a read, or a wait for an entry.
    pub(crate) fn record(&self) {
        // Most reads only load the counter, so that their cores share its cache line.
        if self.0.load(Ordering::Relaxed) < APPENDS_PER_READ {
            self.0.store(APPENDS_PER_READ, Ordering::Relaxed);
        }
    }

    /// Counts an append, and returns whether the node is unread.
    pub(crate) fn count_append(&self) -> bool {
        self.0.try_update(Ordering::Relaxed, Ordering::Relaxed, |left| left.checked_sub(1)).is_err()
    }
}
