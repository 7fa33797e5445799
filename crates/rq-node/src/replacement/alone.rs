//! Loads a file into a cluster of one node without sending its pieces through the log: nobody would read them.
//!
//! The log then has the beginning and the end of the load alone, so no other node may ever be sent these entries. They
//! are purged at once, and who joins later is sent the database. In case of a crash in between, a note in `incoming/` is
//! durable before the end is proposed, and nobody joins while it is there.

use std::{io, time::Duration};

use super::ReplacementError;
use crate::{
    Error, Route,
    command::step::{Part, Step},
    replacement::Loads,
};

/// How long a purge may take, and how often it is looked after.
const PURGE_PATIENCE: Duration = Duration::from_secs(10);
const GLANCE: Duration = Duration::from_millis(2);

impl Loads {
    /// Takes the last step of a load whose pieces were not sent. `None` if somebody has joined, who needs them.
    pub(super) async fn commit_alone(
        &self,
        commit: Step,
        unless_changed: Option<u64>,
        route: &Route,
    ) -> Result<Option<u64>, ReplacementError> {
        let _nobody_joins = self.joins.lock().await;
        if !self.consensus.is_alone() {
            return Ok(None);
        }
        self.arrivals.note_unlogged()?;
        let index = self.step(commit, unless_changed, route).await?;
        // The load is done. If this fails, the next join tries again.
        drop(self.purge_unlogged().await);
        Ok(Some(index))
    }

    /// Purges the log if it has a load without its pieces. Called with `joins` held.
    ///
    /// # Errors
    /// It cannot be purged for now.
    pub(crate) async fn purge_unlogged(&self) -> Result<(), Error> {
        let arrivals = &self.arrivals;
        let failed = |error: io::Error| Error::Request(format!("looking after a load: {error}"));
        if !arrivals.has_unlogged().map_err(failed)? {
            return Ok(());
        }
        // Once this entry is applied, whatever was asked of the log before is done and durable.
        let barrier = || self.writes.batcher.step(Step::new(0, Part::Abort), None);
        let upto = barrier().await?.index;
        if arrivals.needed_from().is_some() {
            return Err(Error::NotReady);
        }
        self.consensus.snapshot(upto).await?;
        self.consensus.purge(upto).await?;
        let purged = async {
            while self.log.state().first <= upto {
                tokio::time::sleep(GLANCE).await;
            }
        };
        tokio::time::timeout(PURGE_PATIENCE, purged).await.map_err(|_| Error::NotReady)?;
        barrier().await?;
        arrivals.forget_unlogged().map_err(failed)
    }
}
