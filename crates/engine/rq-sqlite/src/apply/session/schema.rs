//! Keeps the writer's cached schema and statistics equal to what a new connection would read.

use super::{WriterConnection, parsed_schema::ParsedSchema};
use crate::{
    apply::facts::StatementFacts,
    connection::database_settings,
    error::SqliteError,
    rules::{PLAIN_SQL, RULES_6, RULES_11},
    statement::pragma::DatabaseSettings,
};

/// How many rows of an index [`Maintenance::Optimize`](crate::Maintenance::Optimize) reads for each estimate: enough for a good plan, while the
/// effort does not grow with the table.
pub(crate) const OPTIMIZE_ANALYSIS_LIMIT: u32 = 400;

/// Analyzes tables with indexes that have grown or shrunk tenfold, or were never analyzed. Considers all tables, not
/// only those that this connection has used, because those differ between nodes. The work is bounded.
const OPTIMIZE: &str = "PRAGMA main.optimize(0x10012)";

impl WriterConnection {
    /// Reloads the schema after a request that may have modified it directly. Fails if SQLite cannot parse it.
    pub(crate) fn check_schema(&mut self) -> Result<(), SqliteError> {
        self.schema_changed();
        let read = "PRAGMA writable_schema=RESET; SELECT 1 FROM sqlite_schema LIMIT 0";
        Ok(self.connection.execute_batch(read)?)
    }

    /// Refreshes the planner's statistics with a bounded amount of work.
    pub(crate) fn optimize(&mut self) -> Result<(), SqliteError> {
        self.schema_size.invalidate();
        if self.rules >= PLAIN_SQL {
            self.watch_statistics()?;
            self.schema_changed();
            return Ok(self.connection.execute_batch(OPTIMIZE)?);
        }
        let limit = OPTIMIZE_ANALYSIS_LIMIT;
        self.schema_changed();
        Ok(self.connection.execute_batch(&format!(
            "PRAGMA analysis_limit={limit}; ANALYZE main; PRAGMA analysis_limit=0"
        ))?)
    }

    /// Records that a statement uses a virtual table.
    pub(crate) fn warm_virtual_tables(&mut self) {
        self.virtual_tables_are_warm = true;
    }

    /// Records that the schema or the statistics changed by other means than a client's statement.
    pub(crate) fn schema_changed(&mut self) {
        self.tree_versions.record_unknown_write();
        self.statements.clear();
        self.require_parsing();
        self.transaction_touched_schema = true;
    }

    /// Records that a client's statement may have changed the schema or the statistics.
    pub(crate) fn schema_changed_by(&mut self, facts: &StatementFacts) {
        let has_own_state = self.is_altered || self.has_temporary || self.had_temporary;
        let parsed = self.parsed.take();
        self.schema_changed();
        if let Some(mut parsed) = parsed
            && facts.only_adds_object()
            && !has_own_state
        {
            parsed.has_additions = true;
            self.parsed = Some(parsed);
        }
    }

    /// Makes the next request start by parsing the schema.
    pub(super) fn require_parsing(&mut self) {
        self.schema_is_stale = true;
        self.parsed = None;
    }

    /// How often the schema has been parsed again since the connection was opened.
    pub(crate) fn schema_parses(&self) -> u64 {
        self.schema_parses
    }

    /// Whether the running request changed the schema.
    pub(crate) fn has_new_schema(&self) -> bool {
        self.schema_is_stale
    }

    /// Reloads the schema and statistics, as a new connection would. Otherwise a long-lived connection keeps the
    /// statistics of rows that were edited directly, of dropped indexes or of a rolled-back ANALYZE, and plans queries
    /// differently from a connection opened later.
    pub(crate) fn reload_schema(&mut self) -> Result<(), SqliteError> {
        if self.is_in_transaction() {
            // Full-text tables buffer rows in memory until a savepoint or the commit. The reload gives later statements
            // new table objects, and two objects for one table must not buffer rows at the same time.
            self.flush()?;
        }
        if self.authorizer.take_written_statistics() {
            self.parsed = None;
        }
        let parsed = self.parsed.take();
        if self.rules >= RULES_6 {
            // Whether a virtual table can be connected must not depend on the setting of the previous request.
            self.set_foreign_keys(false)?;
        }
        self.statements.clear();
        if parsed.as_ref().is_none_or(|parsed| parsed.has_additions) {
            self.changes.history().forget_schema();
        }

        if let Some(mut parsed) = parsed
            && self.rules >= RULES_11
            && parsed.renew(&self.connection)?
        {
            self.parsed = Some(parsed);
        } else {
            self.parse_schema()?;
        }
        self.schema_is_stale = false;
        self.virtual_tables_are_warm = false;
        Ok(())
    }

    fn parse_schema(&mut self) -> Result<(), SqliteError> {
        self.schema_parses += 1;
        self.changes.history().forget_schema();
        self.connection.execute_batch("PRAGMA writable_schema=RESET")?;
        let parsed = ParsedSchema::load(&self.connection)?;
        self.authorizer.set_virtual_tables(&parsed.virtual_tables);

        let DatabaseSettings { page_size, auto_vacuum, is_utf8, .. } =
            database_settings(&self.connection)?;
        self.authorizer.set_settings(|now| {
            *now = DatabaseSettings { page_size, auto_vacuum, is_utf8, ..*now }
        });
        self.parsed = Some(parsed);
        Ok(())
    }
}
