//! Removes tables, or their rows, from a private copy of a database, for a partial backup.

use std::{fs, path::Path};

use rq_sql::{
    quote_identifier,
    schema::{ObjectKind, SchemaObject, TableDefinition, VirtualTables, user_tables},
    token::{Token, tokens},
};
use rusqlite::{Connection, config::DbConfig};
use thiserror::Error;

use crate::{
    connection::{Access, open_copy, uri},
    copy::survey::with_dependent_views,
    error::SqliteError,
    library::prepare_library,
    schema::definitions::read_definitions,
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
    /// These indexes may have data of the excluded rows, and are neither excluded nor kept.
    #[error(
        "the text of those rows may also be in {}. For each such search index, add --exclude-rows \
         INDEX to empty it, or --keep-index INDEX to keep it",
        .0.join(", ")
    )]
    UndecidedIndexes(Vec<String>),
    /// SQLite refuses the change, or cannot write the copy.
    #[error("{0}")]
    Sqlite(String),
}

/// Drops the tables `dropped` and empties the tables `emptied`. Triggers and foreign keys have no effect. The file is
/// then rebuilt, so that its free pages keep none of the data. All other rows keep their row IDs.
///
/// `kept` names the search indexes that stay although they may have excluded data.
///
/// # Errors
/// See [`ExcludeError`]. The copy is then unusable.
pub fn exclude(
    copy: &Path,
    dropped: &[String],
    emptied: &[String],
    kept: &[String],
) -> Result<(), ExcludeError> {
    let failed = |error: rusqlite::Error| ExcludeError::Sqlite(SqliteError::from(error).message);
    prepare_library().map_err(|error| ExcludeError::Sqlite(error.to_string()))?;
    let connection =
        open_copy(copy, Access::Write).map_err(|error| ExcludeError::Sqlite(error.message))?;

    let schema = read_definitions(&connection).map_err(failed)?;
    let tables = user_tables(&schema);
    let virtual_tables = VirtualTables::of(&schema);
    let excluded = [dropped, emptied].concat();
    if let Some(name) = excluded.iter().chain(kept).find(|name| !contains(&tables, name)) {
        return Err(ExcludeError::NoTable { name: name.clone(), tables });
    }
    if let Some(name) = excluded.iter().find(|name| virtual_tables.needs_extension(name)) {
        return Err(ExcludeError::NeedsExtension(name.clone()));
    }

    let mut undecided = undecided_indexes(&schema, &excluded);
    undecided.retain(|name| !contains(kept, name));
    if !undecided.is_empty() {
        return Err(ExcludeError::UndecidedIndexes(undecided));
    }

    let change = || {
        connection.set_db_config(DbConfig::SQLITE_DBCONFIG_ENABLE_TRIGGER, false)?;
        connection.set_db_config(DbConfig::SQLITE_DBCONFIG_ENABLE_FKEY, false)?;
        // This protects the shadow tables of virtual tables.
        connection.set_db_config(DbConfig::SQLITE_DBCONFIG_DEFENSIVE, true)?;
        connection.execute_batch("PRAGMA synchronous = OFF")?;
        let cleared = clear_search_indexes(&connection, &schema, &excluded)?;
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
        Ok(())
    };
    change().map_err(failed)?;

    // Unlike a plain VACUUM, this keeps the row IDs of tables without an INTEGER PRIMARY KEY.
    let rebuilt = copy.with_added_extension("rebuilt");
    connection.execute("VACUUM INTO ?1", [uri(&rebuilt, "").to_string_lossy()]).map_err(failed)?;
    let mode: String =
        connection.pragma_query_value(None, "journal_mode", |row| row.get(0)).map_err(failed)?;
    drop(connection);
    open_copy(&rebuilt, Access::Write)
        .map_err(|error| ExcludeError::Sqlite(error.message))?
        .pragma_update(None, "journal_mode", mode)
        .map_err(failed)?;
    fs::rename(rebuilt, copy).map_err(|error| ExcludeError::Sqlite(error.to_string()))
}

/// Whether a virtual table has data of the excluded tables, as far as the schema shows.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Exposure {
    /// The table is a full-text index that is excluded, or indexes only excluded tables.
    Whole,
    /// Only the user knows.
    Possible,
    Unrelated,
}

/// Judges the virtual table `name`.
fn exposure(
    name: &str,
    definition: &TableDefinition,
    objects: &[SchemaObject],
    excluded: &[String],
) -> Exposure {
    let sources = with_dependent_views(excluded, objects);
    let content = definition.module_option("content").filter(|table| !table.is_empty());
    let fills = |object: &&SchemaObject| {
        object.kind == ObjectKind::Trigger && inserts_into(&object.sql, name)
    };
    let triggers: Vec<_> = objects.iter().filter(fills).collect();
    // A trigger that fills several indexes names them all, without reading any.
    let is_read = |table: &str| {
        let is_it = |object: &SchemaObject| object.name.eq_ignore_ascii_case(table);
        contains(&sources, table) && !virtual_tables(objects).any(|(object, _)| is_it(object))
    };
    let reads_source = |trigger: &&SchemaObject| {
        tokens(&trigger.sql).any(|token| token.name().is_some_and(|it| is_read(&it)))
    };

    let is_full_text = matches!(definition.module.as_deref(), Some("fts3" | "fts4" | "fts5"));
    let is_excluded = contains(excluded, name);
    let has_only_sources = content.as_ref().is_some_and(|table| contains(&sources, table))
        || (!triggers.is_empty() && triggers.iter().all(|it| contains(excluded, &it.table)));
    let is_filled_by_application = is_full_text && content.is_none() && triggers.is_empty();
    if is_full_text && (is_excluded || has_only_sources) {
        Exposure::Whole
    } else if !is_excluded && (is_filled_by_application || triggers.iter().any(reads_source)) {
        Exposure::Possible
    } else {
        Exposure::Unrelated
    }
}

/// The virtual tables with this exposure.
fn tables_with<'a>(
    wanted: Exposure,
    objects: &'a [SchemaObject],
    excluded: &'a [String],
) -> impl Iterator<Item = (&'a SchemaObject, TableDefinition)> {
    virtual_tables(objects).filter(move |(object, definition)| {
        exposure(&object.name, definition, objects, excluded) == wanted
    })
}

fn virtual_tables(
    objects: &[SchemaObject],
) -> impl Iterator<Item = (&SchemaObject, TableDefinition)> {
    objects.iter().filter_map(|object| {
        Some((object, TableDefinition::parse(&object.sql).filter(|it| it.module.is_some())?))
    })
}

/// The names of the indexes that may have data of the excluded tables, and other data too.
fn undecided_indexes(objects: &[SchemaObject], excluded: &[String]) -> Vec<String> {
    tables_with(Exposure::Possible, objects, excluded).map(|(it, _)| it.name.clone()).collect()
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
    let mut cleared = Vec::new();
    for (object, definition) in tables_with(Exposure::Whole, objects, excluded) {
        let content = definition.module_option("content");
        let table = quote_identifier(&object.name);
        let command = |name| format!("INSERT INTO {table} ({table}) VALUES ('{name}')");
        connection.execute_batch(&match definition.module.as_deref() {
            Some("fts5") if content.is_some() => command("delete-all"),
            Some("fts5") => format!("DELETE FROM {table}; {}", command("rebuild")),
            _ => format!("DROP TABLE {table}; {}", object.sql),
        })?;
        cleared.push(object.name.clone());
    }
    Ok(cleared)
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
