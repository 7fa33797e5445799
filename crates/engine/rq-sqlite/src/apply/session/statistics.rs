//! Raises the schema version in an entry that changes the planner's statistics, from rules 10 on.
//!
//! The applications on mounts have connections of their own, which load the statistics again only
//! when that version changes. An entry that leaves the statistics as they were keeps the version.

use super::WriterConnection;
use crate::{
    apply::history::catalog::{Catalog, HeaderField},
    error::SqliteError,
    rules::RULES_10,
    schema::statistics::{digest, raise_schema_version},
};

/// The state with which the end of the open transaction is compared.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct StatisticsBaseline {
    /// The schema version when the transaction began.
    schema_version: u32,
    /// The digest before the first statement that may change the statistics, if one has run.
    digest: Option<u64>,
}

impl WriterConnection {
    /// Sets the baseline for a transaction that has just begun.
    pub(super) fn reset_statistics_baseline(&mut self) {
        self.statistics =
            StatisticsBaseline { schema_version: self.schema_version(), digest: None };
    }

    /// Call this before a statement that may change the statistics.
    pub(super) fn watch_statistics(&mut self) -> Result<(), SqliteError> {
        if self.rules >= RULES_10 && self.statistics.digest.is_none() {
            self.statistics.digest = Some(self.statistics_digest()?);
        }
        Ok(())
    }

    /// Raises the schema version if the transaction has changed the statistics, but not that
    /// version. Call this after the last request.
    pub(crate) fn publish_statistics(&mut self) -> Result<(), SqliteError> {
        let Some(digest_before) = self.statistics.digest.take() else { return Ok(()) };
        if self.schema_version() != self.statistics.schema_version
            || self.statistics_digest()? == digest_before
        {
            return Ok(());
        }
        self.schema_changed();
        raise_schema_version(&self.connection)
    }

    fn schema_version(&self) -> u32 {
        Catalog::of(&self.connection).header(HeaderField::SchemaVersion)
    }

    fn statistics_digest(&self) -> Result<u64, SqliteError> {
        match digest(&self.connection) {
            // The table has other columns, on all nodes alike. SQLite cannot load it either.
            Err(error) if !error.is_local() => Ok(0),
            result => result,
        }
    }
}
