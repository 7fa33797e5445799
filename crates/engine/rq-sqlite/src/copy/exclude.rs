//! Removes tables, or their rows, from a private copy of a database, for a partial backup.

use std::path::Path;

use rq_sql::{quote_identifier, tables::LIST_TABLES};
use rusqlite::config::DbConfig;
use thiserror::Error;

use crate::{
    connection::{Access, open_copy},
    error::SqliteError,
    library::prepare_library,
};

/// Why tables or rows cannot be excluded.
#[derive(Debug, Error)]
pub enum ExcludeError {
    /// A table does not exist.
    #[error("no table named {name}; the tables are: {}", tables.join(", "))]
    NoTable {
        /// The name that was given.
        name: String,
        /// The tables of the database.
        tables: Vec<String>,
    },
    /// SQLite refuses the change, or cannot write the copy.
    #[error("{0}")]
    Sqlite(String),
}

/// Drops the tables `dropped` and empties the tables `emptied`. Triggers and foreign keys have no effect. The file is
/// then rebuilt, so that its free pages keep none of the data.
///
/// # Errors
/// See [`ExcludeError`]. The copy is then unusable.
pub fn exclude(copy: &Path, dropped: &[String], emptied: &[String]) -> Result<(), ExcludeError> {
    let failed = |error: rusqlite::Error| ExcludeError::Sqlite(SqliteError::from(error).message);
    prepare_library().map_err(|error| ExcludeError::Sqlite(error.to_string()))?;
    let connection =
        open_copy(copy, Access::Write).map_err(|error| ExcludeError::Sqlite(error.message))?;
    let list = |sql| -> rusqlite::Result<Vec<String>> {
        connection.prepare(sql)?.query_map([], |row| row.get(0))?.collect()
    };
    let tables = list(LIST_TABLES).map_err(failed)?;
    let is_missing = |name: &&String| !tables.iter().any(|table| table.eq_ignore_ascii_case(name));
    if let Some(name) = dropped.iter().chain(emptied).find(is_missing) {
        return Err(ExcludeError::NoTable { name: name.clone(), tables });
    }
    let change = || {
        connection.set_db_config(DbConfig::SQLITE_DBCONFIG_ENABLE_TRIGGER, false)?;
        connection.set_db_config(DbConfig::SQLITE_DBCONFIG_ENABLE_FKEY, false)?;
        // This protects the shadow tables of virtual tables.
        connection.set_db_config(DbConfig::SQLITE_DBCONFIG_DEFENSIVE, true)?;
        connection.execute_batch("PRAGMA synchronous = OFF")?;
        let has_samples =
            !list("SELECT name FROM sqlite_schema WHERE name = 'sqlite_stat4'")?.is_empty();
        let search_tables = list(
            "SELECT name FROM sqlite_schema WHERE sql LIKE 'CREATE VIRTUAL TABLE%USING%fts%'",
        )?;
        for name in emptied {
            let table = quote_identifier(name);
            connection.execute_batch(&format!("DELETE FROM {table}"))?;
            // The statistics and a full-text index keep values of deleted rows.
            if has_samples {
                connection
                    .execute("DELETE FROM sqlite_stat4 WHERE tbl = ?1 COLLATE NOCASE", [name])?;
            }
            if search_tables.iter().any(|search| search.eq_ignore_ascii_case(name)) {
                connection
                    .execute_batch(&format!("INSERT INTO {table} ({table}) VALUES ('optimize')"))?;
            }
        }
        for name in dropped {
            connection
                .execute_batch(&format!("DROP TABLE IF EXISTS {}", quote_identifier(name)))?;
        }
        connection.execute_batch("VACUUM")?;
        connection.query_row("PRAGMA wal_checkpoint(TRUNCATE)", [], |_| Ok(()))
    };
    change().map_err(failed)
}
