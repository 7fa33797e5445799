//! Loads a backup into a new cluster, if its database was never written to.
//!
//! Until the backup is in place, the leader accepts no writes. Otherwise an application could find an empty database
//! and fill it.

use std::{
    sync::{Arc, atomic::Ordering},
    time::Duration,
};

use super::{AdoptedFile, LoadCondition, LoadProgress, ReplacementError, STEP_TIMEOUT};
use crate::{
    Error, Route,
    base::command::step::{Part, ReplacementStep},
    serving::load::Loads,
    state_machine::backup::{CopyError, ScratchFile},
};

/// How often a node checks whether it is the leader, or another node has started the load.
const POLL_INTERVAL: Duration = Duration::from_millis(200);
/// How long a leader waits for committed entries to be applied before it inspects the database.
const SYNC_TIMEOUT: Duration = Duration::from_secs(10);

impl Loads {
    /// See [`crate::Node::is_untouched`].
    pub(crate) fn is_untouched(&self) -> Result<bool, ReplacementError> {
        Ok(self
            .state
            .engine
            .readers
            .is_untouched()
            .map_err(|error| CopyError::Export(error.into()))?)
    }

    /// See [`crate::Node::begin_with`].
    pub(crate) async fn begin_with(
        self: &Arc<Self>,
        file: ScratchFile,
    ) -> Result<bool, ReplacementError> {
        let begun = self.begin_when_leading(file).await;
        match &begun {
            Ok(true) => self.base.metrics.initial_loads.add(1),
            Ok(false) => self.base.metrics.initial_loads_skipped.add(1),
            Err(_) => self.base.metrics.initial_loads_failed.add(1),
        }
        if begun.is_ok() {
            self.writes.awaits_initial_database.store(false, Ordering::Relaxed);
        }
        begun
    }

    async fn begin_when_leading(
        self: &Arc<Self>,
        file: ScratchFile,
    ) -> Result<bool, ReplacementError> {
        self.state.health.check_open()?;
        let mut adopted = self.adopt(file).await?;
        adopted.report = Some(adopted.check().await?);
        // The file may be sent more than once.
        adopted.is_kept = false;
        loop {
            if self.state.health.is_stopping() {
                return Err(Error::ShuttingDown.into());
            }
            // The database cannot be read while another node's backup is replacing it.
            if matches!(self.is_untouched(), Ok(false)) {
                return Ok(false);
            }
            if self.replication.consensus.leads() && self.reads.sync(SYNC_TIMEOUT).await.is_ok() {
                match self.begin_here(&adopted).await {
                    Ok(is_done) => return Ok(is_done),
                    // Another node is the leader now, or has written to the database.
                    Err(ReplacementError::Node(Error::DatabaseChanged)) => {}
                    Err(ReplacementError::Node(error))
                        if error.is_retryable() || !self.replication.consensus.leads() => {}
                    Err(error) => return Err(error),
                }
            }
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    }

    async fn begin_here(self: &Arc<Self>, adopted: &AdoptedFile) -> Result<bool, ReplacementError> {
        let route = Route { credentials: None, forward: true, timeout: STEP_TIMEOUT, retries: 0 };
        let mark = self.step(ReplacementStep::new(0, Part::ChangeMark), &route).await?;
        let condition = Some(LoadCondition { mark, is_restore: false });
        // After a failover the mark is the new leader's, and covers writes that this node may not have applied yet.
        self.reads.sync(SYNC_TIMEOUT).await.map_err(|_| Error::NotReady)?;
        if !self.is_untouched().map_err(|_| Error::NotReady)? {
            return Ok(false);
        }
        self.send(adopted, condition, &route, &LoadProgress::default()).await.map(|_| true)
    }
}
