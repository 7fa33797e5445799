//! Keeps one transaction from occupying the leader's writer: interrupts its statement, and adds up its revalidations.

use std::{collections::VecDeque, sync::Mutex, time::Duration};

use rq_sqlite::CancelFlag;
use rq_sync::lock;

/// The maximum number of transactions whose revalidation time is remembered.
const TRANSACTIONS_MAX: usize = 256;
/// A revalidation that takes less is not counted.
const NEGLIGIBLE: Duration = Duration::from_millis(1);

/// Tracks the running call of a transaction on the writer, and each transaction's revalidation time.
#[derive(Debug, Default)]
pub(crate) struct WriterUse {
    /// The transaction of the latest call, and the flag that interrupts that call.
    latest: Mutex<Option<(u64, CancelFlag)>>,
    /// The total time for which each transaction was revalidated, least recent first.
    revalidations: Mutex<VecDeque<(u64, Duration)>>,
}

/// Interrupts a call when dropped, because nobody waits for it any more.
pub(super) struct InterruptOnDrop(pub(super) CancelFlag);

impl WriterUse {
    /// Registers a call that is about to use the writer.
    pub(super) fn begin(&self, id: u64) -> InterruptOnDrop {
        let cancel = CancelFlag::new();
        *lock(&self.latest) = Some((id, cancel.clone()));
        InterruptOnDrop(cancel)
    }

    /// Interrupts the call of this transaction, if one is running.
    pub(super) fn interrupt(&self, id: u64) {
        if let Some((_, cancel)) = lock(&self.latest).take_if(|(running, _)| *running == id) {
            cancel.cancel();
        }
    }

    /// The total time for which this transaction has been revalidated.
    pub(super) fn revalidation_time(&self, id: u64) -> Duration {
        let times = lock(&self.revalidations);
        times.iter().find(|(known, _)| *known == id).map(|(_, time)| *time).unwrap_or_default()
    }

    pub(super) fn add_revalidation(&self, id: u64, time: Duration) {
        if time < NEGLIGIBLE {
            return;
        }
        let total = self.revalidation_time(id) + time;
        let mut times = lock(&self.revalidations);
        times.retain(|(known, _)| *known != id);
        if times.len() == TRANSACTIONS_MAX {
            times.pop_front();
        }
        times.push_back((id, total));
    }
}

impl Drop for InterruptOnDrop {
    fn drop(&mut self) {
        self.0.cancel();
    }
}
