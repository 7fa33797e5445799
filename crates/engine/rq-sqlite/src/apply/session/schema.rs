//! Keeps the writer's cached schema and statistics equal to what a new connection would read.

use rusqlite::Connection;

use super::WriterConnection;
use crate::{
    connection::{database_settings, name_at},
    error::{LocalKind, SqliteError},
    rules::{PLAIN_SQL, RULES_6},
    statement::pragma::DatabaseSettings,
    statement::prepared::PreparedStatement,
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
        self.schema_is_stale = true;
        self.transaction_touched_schema = true;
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
        if self.rules >= RULES_6 {
            // Whether a virtual table can be connected must not depend on the setting of the previous request.
            self.set_foreign_keys(false)?;
        }
        self.statements.clear();
        self.changes.history().forget_schema();
        self.connection.execute_batch("PRAGMA writable_schema=RESET")?;
        self.authorizer.set_virtual_tables(&connect_virtual_tables(&self.connection)?);
        let DatabaseSettings { page_size, auto_vacuum, is_utf8, .. } =
            database_settings(&self.connection)?;
        self.authorizer.set_settings(|now| {
            *now = DatabaseSettings { page_size, auto_vacuum, is_utf8, ..*now }
        });
        self.schema_is_stale = false;
        self.virtual_tables_are_warm = false;
        Ok(())
    }
}

/// Connects all virtual tables, and returns their names. Otherwise each would be connected when a client's statement
/// first names it, and the statements that it compiles then would be attributed to the client.
pub(super) fn connect_virtual_tables(connection: &Connection) -> Result<Vec<String>, SqliteError> {
    let mut names = connection
        .prepare("SELECT name FROM sqlite_schema WHERE type = 'table' AND rootpage = 0")?;
    let names: Vec<String> =
        names.query_map([], |row| name_at(row, 0))?.collect::<Result<_, _>>()?;
    for name in &names {
        let sql = format!("SELECT 1 FROM {}", rq_sql::quote_identifier(name));
        match PreparedStatement::internal(connection, &sql) {
            // Other errors concern the table itself, and are reported to the client that uses it. That includes
            // damaged pages from a mount, which must not keep the database from opening.
            Err(error) if error.local_kind().is_some_and(|kind| kind != LocalKind::Corrupt) => {
                return Err(error);
            }
            Ok(_) | Err(_) => {}
        }
    }
    Ok(names)
}
