//! Remembers how far this node has archived, and lets clients wait for that.

use std::{
    sync::atomic::{AtomicU64, Ordering},
    time::Duration,
};

use tokio::{sync::watch, time::timeout};

/// How long the leader waits before it responds that an entry is not archived yet. There may be a new leader by then.
pub(crate) const ROUND: Duration = Duration::from_secs(1);

/// How far this node has archived.
#[derive(Default)]
pub(crate) struct ArchivePosition {
    index: watch::Sender<u64>,
    /// The highest index that a client has waited for.
    awaited: AtomicU64,
}

impl ArchivePosition {
    /// Whether this node has archived anything.
    pub(crate) fn is_used(&self) -> bool {
        *self.index.borrow() > 0
    }

    /// Waits briefly for an entry to be archived, and returns the last archived index.
    pub(crate) async fn wait(&self, index: u64) -> u64 {
        self.awaited.fetch_max(index, Ordering::Relaxed);
        let mut archived = self.index.subscribe();
        drop(timeout(ROUND, archived.wait_for(|archived| *archived >= index)).await);
        *self.index.borrow()
    }

    /// The highest index that a client has waited for.
    pub(crate) fn awaited(&self) -> u64 {
        self.awaited.load(Ordering::Relaxed)
    }

    /// Records that everything up to an entry is archived.
    pub(crate) fn record(&self, index: u64) {
        self.index.send_modify(|archived| *archived = index.max(*archived));
    }
}
