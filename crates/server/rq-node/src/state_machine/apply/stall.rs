//! Waits while a local fault keeps an entry from being applied, and shows the fault in status.

use std::{sync::Arc, thread, time::Duration};

use rq_sqlite::{LocalError, LocalKind};

use crate::state_machine::{
    apply::durability,
    health::{Health, Stall},
};

/// The pause before an operation that failed with a local fault is retried.
const RETRY_DELAY: Duration = Duration::from_millis(200);

/// Reports a stall in the node's status while a local fault blocks an operation.
pub(super) struct StallGuard {
    health: Arc<Health>,
    index: u64,
    stalled: bool,
}

impl StallGuard {
    pub(super) fn new(health: &Arc<Health>, index: u64) -> Self {
        Self { health: Arc::clone(health), index, stalled: false }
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
        let disk_full = fault.kind == LocalKind::DiskFull;
        let remedy = self.cancel_remedy().filter(|_| disk_full);
        let reason = match &remedy {
            Some(remedy) => format!("{fault}. {remedy}"),
            None => fault.to_string(),
        };
        self.health.set_apply_stalled(Some(Stall { index, reason, remedy, disk_full }));
        if self.health.is_stopping() {
            return Err(format!("stopped while entry {index} waited: {fault}"));
        }
        thread::sleep(RETRY_DELAY);
        Ok(())
    }

    /// The advice for a full disk, if the entry that waits can be cancelled.
    fn cancel_remedy(&self) -> Option<String> {
        let index = self.index;
        let (entry, _) = self.health.progress.entry_running_for(Duration::ZERO)?;
        (entry.index == index && entry.cancel_refusal().is_none()).then(|| {
            format!(
                "Free disk space on that node (rqctl runbook full-disk). If no node has applied \
                 the write, this cancels it: rqctl query cancel {index}"
            )
        })
    }

    /// Clears the reported fault after the operation has succeeded.
    pub(super) fn end(self) {
        if self.stalled {
            self.health.set_apply_stalled(None);
            tracing::info!(component = "store", "applying resumed at index {}", self.index);
        }
    }
}
