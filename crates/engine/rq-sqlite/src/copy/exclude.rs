//! Removes tables, or their rows, from a private copy of a database, for a partial backup.

use std::path::Path;

use rq_sql::{
    quote_identifier,
    schema::{ObjectKind, SchemaObject, TableDefinition, VirtualTables, user_tables},
    token::{Token, tokens},
};
use rusqlite::{Connection, config::DbConfig};
use thiserror::Error;

use crate::{
    connection::{Access, open_copy},
    copy::survey::with_dependent_views,
    definitions::read_definitions,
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
    /// A table cannot be changed without its extension.
    #[error(
        "table {0} needs an extension, so it cannot be excluded; keep it in the backup, or \
         name the other tables with --format sql --tables"
    )]
    NeedsExtension(String),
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

    let schema = read_definitions(&connection).map_err(failed)?;
    let tables = user_tables(&schema);
    let virtual_tables = VirtualTables::of(&schema);
    for name in dropped.iter().chain(emptied) {
        if !contains(&tables, name) {
            return Err(ExcludeError::NoTable { name: name.clone(), tables });
        }
        if virtual_tables.needs_extension(name) {
            return Err(ExcludeError::NeedsExtension(name.clone()));
        }
    }

    let change = || {
        connection.set_db_config(DbConfig::SQLITE_DBCONFIG_ENABLE_TRIGGER, false)?;
        connection.set_db_config(DbConfig::SQLITE_DBCONFIG_ENABLE_FKEY, false)?;
        // This protects the shadow tables of virtual tables.
        connection.set_db_config(DbConfig::SQLITE_DBCONFIG_DEFENSIVE, true)?;
        connection.execute_batch("PRAGMA synchronous = OFF")?;
        let cleared = clear_search_indexes(&connection, &schema, &[dropped, emptied].concat())?;
        for name in emptied.iter().filter(|name| !contains(&cleared, name)) {
            connection.execute_batch(&format!("DELETE FROM {}", quote_identifier(name)))?;
        }

        // The statistics keep values of deleted rows, also of those in shadow tables.
        let samples = "SELECT 1 FROM sqlite_schema WHERE name = 'sqlite_stat4'";
        if connection.prepare(samples)?.exists([])? {
            for SchemaObject { name, .. } in &schema {
                let owner = virtual_tables.owner(name);
                if contains(emptied, name)
                    || owner.is_some_and(|owner| contains(&cleared, owner.name))
                {
                    connection.execute(
                        "DELETE FROM sqlite_stat4 WHERE tbl = ?1 COLLATE NOCASE",
                        [name],
                    )?;
                }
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

/// Empties the full-text tables that are excluded or whose content is, and returns their names.
///
/// A `DELETE` would remove only the words that the content still has, and would leave them in the
/// index until its segments are merged.
fn clear_search_indexes(
    connection: &Connection,
    objects: &[SchemaObject],
    excluded: &[String],
) -> rusqlite::Result<Vec<String>> {
    let sources = with_dependent_views(excluded, objects);
    let mut cleared = Vec::new();
    for object in objects {
        let Some(definition) = TableDefinition::parse(&object.sql) else { continue };
        if definition.module.is_none() {
            continue;
        }
        let content = definition.module_option("content");
        if !contains(excluded, &object.name)
            && content.as_ref().is_none_or(|name| !contains(&sources, name))
            && !is_filled_only_from(&object.name, excluded, objects)
        {
            continue;
        }
        let table = quote_identifier(&object.name);
        let command = |name| format!("INSERT INTO {table} ({table}) VALUES ('{name}')");
        connection.execute_batch(&match definition.module.as_deref() {
            Some("fts5") if content.is_some() => command("delete-all"),
            Some("fts5") => format!("DELETE FROM {table}; {}", command("rebuild")),
            Some("fts3" | "fts4") => format!("DROP TABLE {table}; {}", object.sql),
            _ => continue,
        })?;
        cleared.push(object.name.clone());
    }
    Ok(cleared)
}

/// Whether triggers insert into a table, and all of them belong to these sources.
fn is_filled_only_from(table: &str, sources: &[String], objects: &[SchemaObject]) -> bool {
    let mut triggers = objects
        .iter()
        .filter(|object| object.kind == ObjectKind::Trigger && inserts_into(&object.sql, table))
        .peekable();
    triggers.peek().is_some() && triggers.all(|trigger| contains(sources, &trigger.table))
}

fn inserts_into(sql: &str, table: &str) -> bool {
    let words = || tokens(sql).filter(Token::is_significant);
    words().zip(words().skip(1)).any(|(keyword, target)| {
        keyword.is_word("into")
            && target.name().is_some_and(|name| name.eq_ignore_ascii_case(table))
    })
}

fn contains(names: &[String], name: &str) -> bool {
    names.iter().any(|candidate| candidate.eq_ignore_ascii_case(name))
}
