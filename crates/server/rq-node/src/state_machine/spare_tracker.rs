//! Keeps the page checksums of the consistency checks available for the archive, so that a new
//! leader need not read its whole database before it archives a write.

use std::sync::{
    Mutex,
    atomic::{AtomicBool, Ordering},
};

use rq_sqlite::Tracker;
use rq_sync::lock;

/// A fork of the tracker of the consistency checks. The fork collects the numbers of the written
/// pages, and so stays usable however old it is.
#[derive(Default)]
pub(crate) struct SpareTracker {
    /// Whether a fork is kept. A fork can double the memory of the checksums.
    is_enabled: AtomicBool,
    tracker: Mutex<Option<Tracker>>,
}

impl SpareTracker {
    pub(crate) fn enable(&self) {
        self.is_enabled.store(true, Ordering::Relaxed);
    }

    /// Replaces the spare with a fork of `current`, which has read the database.
    pub(crate) fn update(&self, current: &Tracker) {
        if self.is_enabled.load(Ordering::Relaxed) {
            *lock(&self.tracker) = Some(current.fork());
        }
    }

    /// Returns a fork of the spare; `None` until a check has read the database.
    pub(crate) fn fork(&self) -> Option<Tracker> {
        lock(&self.tracker).as_ref().map(Tracker::fork)
    }
}
