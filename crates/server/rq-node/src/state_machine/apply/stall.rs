//! Waits while a local fault keeps an entry from being applied, and shows the fault in status.

use std::{sync::Arc, thread, time::Duration};

use rq_sqlite::{LocalError, LocalKind};

use crate::state_machine::{
    apply::durability,
    progress::{Progress, Stall},
};

/// The pause before an operation that failed with a local fault is retried.
const RETRY_DELAY: Duration = Duration::from_millis(200);

/// Reports a stall in the node's status while a local fault blocks an operation.
pub(super) struct StallGuard {
    progress: Arc<Progress>,
    index: u64,
    stalled: bool,
}

impl StallGuard {
    pub(super) fn new(progress: &Arc<Progress>, index: u64) -> Self {
        Self { progress: Arc::clone(progress), index, stalled: false }
    }

    /// Reports the fault, and waits until the operation may be retried.
    ///
    /// # Errors
    /// The node is stopping, or can no longer trust this disk.
    pub(super) fn wait(&mut self, fault: &LocalError, doing: &str) -> Result<(), String> {
        let index = self.index;
        if fault.kind == LocalKind::Sync {
            return Err(durability::sync_failure_message(fault));
        }
        if !self.stalled {
            tracing::error!(
                component = "store",
                "{doing} is stalled at index {index} and is being retried: {fault}"
            );
            self.stalled = true;
        }
        self.progress.set_apply_stalled(Some(Stall {
            index,
            reason: fault.to_string(),
            remedy: None,
            disk_full: fault.kind == LocalKind::DiskFull,
        }));
        if self.progress.is_stopping() {
            return Err(format!("stopped while entry {index} waited: {fault}"));
        }
        thread::sleep(RETRY_DELAY);
        Ok(())
    }

    /// Clears the reported fault after the operation has succeeded.
    pub(super) fn end(self) {
        if self.stalled {
            self.progress.set_apply_stalled(None);
            tracing::info!(component = "store", "applying resumed at index {}", self.index);
        }
    }
}
