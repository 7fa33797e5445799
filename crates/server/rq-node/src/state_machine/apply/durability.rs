//! Makes the database file durable before entries are purged from the log.
//!
//! Commits to the database are not synced: the durable copy is the log of a quorum. So before
//! entries are purged from the log, the file must be durable up to there. Only this module decides
//! whether it is.

use std::sync::{Arc, Mutex};

use rq_sqlite::{Checkpointer, EntryId, LocalError, LocalKind};
use rq_storage::Execution;
use rq_sync::lock;

use crate::state_machine::health::Health;

/// Makes the database file durable, using the checkpoint connection.
pub(crate) struct Durability {
    checkpointer: Arc<Mutex<Option<Checkpointer>>>,
    health: Arc<Health>,
    execution: Execution,
}

impl Durability {
    pub(crate) fn new(
        checkpointer: Checkpointer,
        health: Arc<Health>,
        execution: Execution,
    ) -> Self {
        Self { checkpointer: Arc::new(Mutex::new(Some(checkpointer))), health, execution }
    }

    /// The last entry known to be durable in the file.
    pub(crate) fn durable(&self) -> Option<EntryId> {
        self.health.progress.durable()
    }

    /// Makes the database file durable up to the last applied entry.
    ///
    /// # Errors
    /// A failed sync; nothing may then be purged.
    pub(crate) async fn make_durable(&self) -> Result<Option<EntryId>, String> {
        let checkpointer = Arc::clone(&self.checkpointer);
        let health = Arc::clone(&self.health);
        let sync = move || match lock(&checkpointer).as_mut() {
            Some(checkpointer) => checkpointer.make_durable().map_err(|error| {
                stop_if_unsynced(&health, &error);
                error.to_string()
            }),
            None => Err("the database has been closed".to_owned()),
        };
        let durable = match self.execution {
            Execution::Inline => sync()?,
            Execution::Threads => {
                tokio::task::spawn_blocking(sync).await.map_err(|error| error.to_string())??
            }
        };
        if let Some(durable) = durable {
            self.health.progress.set_durable(durable);
        }
        Ok(durable)
    }

    /// Makes the file durable at least up to `id`.
    ///
    /// # Errors
    /// A failed sync, or an entry that was never applied.
    pub(crate) async fn ensure(&self, id: EntryId) -> Result<(), String> {
        let is_durable = |durable: Option<EntryId>| durable.is_some_and(|at| at.index >= id.index);
        if is_durable(self.durable()) || is_durable(self.make_durable().await?) {
            return Ok(());
        }
        Err(format!("entry {} is to be purged from the log but is not in the database", id.index))
    }

    /// Runs `work` with the checkpoint connection; `None` once it is closed.
    pub(crate) fn with_checkpointer<R>(
        &self,
        work: impl FnOnce(&mut Checkpointer) -> R,
    ) -> Option<R> {
        lock(&self.checkpointer).as_mut().map(work)
    }

    /// Runs `work` with the slot of the checkpoint connection, so that it can replace the connection.
    pub(crate) fn with_checkpointer_slot<R>(
        &self,
        work: impl FnOnce(&mut Option<Checkpointer>) -> R,
    ) -> R {
        work(&mut lock(&self.checkpointer))
    }

    /// Stops the node if the failure is a failed sync.
    pub(crate) fn record_failure(&self, error: &LocalError) {
        stop_if_unsynced(&self.health, error);
    }

    /// Closes the checkpoint connection.
    pub(crate) fn close(&self) {
        drop(lock(&self.checkpointer).take());
    }
}

/// Stops the node after a failed sync. It must not be retried: unsynced data may be lost from the disk although it can
/// still be read, and the next sync may report success without it.
fn stop_if_unsynced(health: &Health, error: &LocalError) {
    if error.kind == LocalKind::Sync {
        health.set_stopped(sync_failure_message(error));
    }
}

/// The error message for a failed sync.
pub(crate) fn sync_failure_message(error: &LocalError) -> String {
    format!(
        "{error}: the disk failed to store data that it had accepted. Check the disk, and restart the machine before this \
         node: until then, lost data may still appear to be there"
    )
}
