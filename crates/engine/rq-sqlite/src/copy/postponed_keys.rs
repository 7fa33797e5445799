//! Lets a script fill its own tables in any order, although the node enforces foreign keys.
//!
//! Many exports list children before their parents. `defer_foreign_keys` does not help them, because the parent table may
//! not exist yet. So an `INSERT` into a table that the script has created runs without enforcement, and the table is checked
//! later. Statements that could cause a foreign key action, such as a cascade, always run with enforcement.

use std::collections::BTreeMap;

use rq_sql::{
    classify::{Kind, begins_with, kind},
    export::{created_table, has_keyword, inserted_table, triggering_table},
};
use rusqlite::{Connection, OptionalExtension as _, config::DbConfig};

use crate::{apply::foreign_keys::has_deferred_violations, error::SqliteError};

/// Unlike the PRAGMA, this option takes effect within a transaction.
pub(super) const ENFORCEMENT: DbConfig = DbConfig::SQLITE_DBCONFIG_ENABLE_FKEY;

/// The tables whose foreign keys a script has yet to check.
pub(super) struct PostponedKeys {
    /// Whether foreign keys are enforced by default, and the script has not made its own choice.
    is_active: bool,
    tables: BTreeMap<String, ChildTable>,
}

/// A table with foreign keys that the script has created.
pub(super) struct ChildTable {
    /// The line on which `definition` starts.
    pub(super) line: usize,
    pub(super) definition: String,
    has_trigger: bool,
}

impl PostponedKeys {
    pub(super) fn new(enforces_foreign_keys: bool) -> Self {
        Self { is_active: enforces_foreign_keys, tables: BTreeMap::new() }
    }

    /// Whether the tables must be checked before a statement, which renames one or changes the enforcement.
    pub(super) fn are_due_before(&self, connection: &Connection, statement: &str) -> bool {
        !self.tables.is_empty()
            && (sets_enforcement(connection, statement)
                || begins_with(statement, &["alter"]) && has_keyword(statement, "RENAME"))
    }

    /// Runs a statement that starts on `line`.
    pub(super) fn execute(
        &mut self,
        connection: &Connection,
        statement: &str,
        line: usize,
    ) -> Result<(), SqliteError> {
        self.is_active = self.is_active && !sets_enforcement(connection, statement);
        if !self.is_active {
            return Ok(connection.execute_batch(statement)?);
        }

        self.record_definition(connection, statement, line)?;
        let table = inserted_table(statement).and_then(|name| self.tables.get(&name));
        // Only an enforced statement can resolve a violation that SQLite has counted.
        if table.is_none_or(|table| table.has_trigger)
            || has_keyword(statement, "UPDATE")
            || has_deferred_violations(connection)
        {
            return Ok(connection.execute_batch(statement)?);
        }
        execute_unenforced(connection, statement)
    }

    /// Checks the tables, whose later rows are then enforced at once. Returns the first table that fails, with the reason.
    pub(super) fn find_violation(
        &mut self,
        connection: &Connection,
    ) -> Option<(ChildTable, String)> {
        std::mem::take(&mut self.tables).into_iter().find_map(|(name, table)| {
            let message = describe_violation(connection, &name)
                .unwrap_or_else(|error| Some(SqliteError::from(error).message))?;
            Some((table, message))
        })
    }

    fn record_definition(
        &mut self,
        connection: &Connection,
        statement: &str,
        line: usize,
    ) -> rusqlite::Result<()> {
        if let Some(name) = created_table(statement)
            && !exists(connection, &name)?
        {
            self.tables.remove(&name);
            if has_keyword(statement, "REFERENCES") && !has_keyword(statement, "REPLACE") {
                self.tables.insert(
                    name,
                    ChildTable { line, definition: statement.to_owned(), has_trigger: false },
                );
            }
        }
        if let Some(table) = triggering_table(statement).and_then(|name| self.tables.get_mut(&name))
        {
            table.has_trigger = true;
        }
        Ok(())
    }
}

pub(super) fn execute_unenforced(
    connection: &Connection,
    statement: &str,
) -> Result<(), SqliteError> {
    connection.set_db_config(ENFORCEMENT, false)?;
    let result = connection.execute_batch(statement);
    connection.set_db_config(ENFORCEMENT, true)?;
    Ok(result?)
}

/// Whether a statement turns foreign keys on or off. SQLite ignores that within a transaction.
pub(super) fn sets_enforcement(connection: &Connection, statement: &str) -> bool {
    connection.is_autocommit()
        && matches!(kind(statement), Kind::Pragma { name, has_argument: true, .. } if name.eq_ignore_ascii_case("foreign_keys"))
}

fn exists(connection: &Connection, table: &str) -> rusqlite::Result<bool> {
    connection
        .prepare("SELECT 1 FROM sqlite_schema WHERE name = ?1 COLLATE NOCASE")?
        .exists([table])
}

fn describe_violation(connection: &Connection, table: &str) -> rusqlite::Result<Option<String>> {
    if !exists(connection, table)? {
        return Ok(None);
    }
    let query = "SELECT format('FOREIGN KEY constraint failed: %s of %s refers to a missing row of %s', \
                 ifnull('rowid ' || rowid, 'a row'), \"table\", parent) FROM pragma_foreign_key_check(?1)";
    connection.query_row(query, [table], |row| row.get(0)).optional()
}
