//! Captures the database for a consistency check right after a check entry, before the next entry is applied; see
//! `consistency`.

use std::{sync::Mutex, time::Duration};

use rq_sqlite::{Tracker, Writer};
use rq_sync::lock;
use tokio::sync::Notify;

/// Holds a page tracker until the applier reaches the next entry after which databases are compared (a check entry).
#[derive(Default)]
pub(crate) struct CheckEntries {
    state: Mutex<CheckSchedule>,
    cut: Notify,
}

#[derive(Default)]
struct CheckSchedule {
    /// The leader's clock in the last entry that had one.
    clock_ms: i64,
    /// The tracker, and the check period in milliseconds.
    waiting: Option<(Tracker, i64)>,
}

impl CheckEntries {
    /// Cuts a prepared tracker after the next check entry. If there is none within a period, returns the tracker
    /// unchanged.
    pub(crate) async fn wait(&self, tracker: Tracker, period: Duration) -> Option<Tracker> {
        let cut = self.cut.notified();
        let period_ms = i64::try_from(period.as_millis()).unwrap_or(i64::MAX).max(1);
        lock(&self.state).waiting = Some((tracker, period_ms));
        drop(tokio::time::timeout(period, cut).await);
        lock(&self.state).waiting.take().map(|(tracker, _)| tracker)
    }

    /// Cuts the waiting tracker if the entry that was just applied is a check entry.
    pub(super) fn applied(&self, writer: &Writer, clock_ms: i64) {
        let state = &mut *lock(&self.state);
        let before = std::mem::replace(&mut state.clock_ms, clock_ms);
        if let Some((tracker, period)) = &mut state.waiting
            && before / *period != clock_ms / *period
        {
            // The waiting task retries, and gets the error then.
            drop(tracker.cut(writer));
            self.cut.notify_waiters();
        }
    }
}
