//! Keeps the planner's statistics of the pooled connections current.
//!
//! The writer only counts the commits that *may* have changed the statistics, which include every
//! commit on a mount. A connection that finds a new count compares the statistics themselves, and
//! loads its schema again only if they differ.

use std::sync::atomic::Ordering;

use super::{CACHED_STATEMENTS, Pool, Reader, Readers};
use crate::{error::SqliteError, schema::statistics, statement::prepared::StatementCache};

/// What a connection knows about the statistics that it has loaded.
pub(super) struct LoadedStatistics {
    /// The value of [`Pool::statistics_epoch`] before they were loaded or last compared.
    epoch: u64,
    /// Their digest; `None` before the first comparison, and after one that has failed.
    digest: Option<u64>,
}

impl LoadedStatistics {
    /// The state of a connection that is about to be opened.
    pub(super) fn new(pool: &Pool) -> Self {
        Self { epoch: pool.statistics_epoch.load(Ordering::SeqCst), digest: None }
    }
}

impl Readers {
    /// Makes each connection check its statistics before its next request. Call it after the commit.
    pub(crate) fn expire_statistics(&self) {
        self.pool.statistics_epoch.fetch_add(1, Ordering::SeqCst);
    }
}

impl Reader {
    /// Loads the statistics again if they have changed. No transaction may be open. Errors are
    /// ignored, because the request meets and reports those that concern it.
    pub(super) fn refresh_statistics(&mut self, pool: &Pool) {
        // The epoch is read first, so that a commit during this call causes another comparison.
        let epoch = pool.statistics_epoch.load(Ordering::SeqCst);
        if epoch == self.statistics.epoch {
            return;
        }
        let digest = self.load_schema().and_then(|()| statistics::digest(&self.connection)).ok();
        if digest.is_none() || digest != self.statistics.digest {
            self.statements = StatementCache::new(CACHED_STATEMENTS);
            statistics::unload(&self.connection);
            // Otherwise the schema would count against the limits for compiling the next statement.
            drop(self.load_schema());
        }
        self.statistics = LoadedStatistics { epoch, digest };
    }

    /// Loads the schema, unless the connection has the current one.
    pub(super) fn load_schema(&mut self) -> Result<(), SqliteError> {
        let probed = self.schema_probe.step();
        self.schema_probe.reset();
        probed.map(drop)
    }
}
