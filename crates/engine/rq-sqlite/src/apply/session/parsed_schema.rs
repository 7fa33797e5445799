//! Brings the writer's parsed schema to the state of a new connection without parsing it again.
//!
//! That is possible after two kinds of statement:
//!
//! - One that uses virtual tables. Their caches change the count of steps, and end when the tables
//!   are disconnected.
//! - One that creates an ordinary table, an index, a view or a trigger. SQLite parses the new row of
//!   `sqlite_schema` as a load would, and a load reads that row last. So even the order of its hash
//!   tables, which decides the order of `ANALYZE`'s rows, is that of a new connection.
//!
//! The second does not hold if the statistics concern the new object, if the new row is not the last
//! one, or if `sqlite_sequence` was created, which SQLite parses before the table that needs it.
//! Nor does it hold if the new object hides a table-valued function, from which a full-text table
//! may have taken its columns: a reconnected table keeps those.
//! Merely compiling `CREATE INDEX` can raise the estimate that the statistics give for its table.

#![expect(unsafe_code, reason = "calls the functions of sqlite.c")]

use std::collections::HashSet;

use rusqlite::{Connection, ffi};

use crate::{
    connection::name_at,
    error::{LocalKind, SqliteError},
    limits::meter,
    schema::virtual_tables,
    statement::prepared::PreparedStatement,
};

unsafe extern "C" {
    fn rq_schema_generation(database: *mut ffi::sqlite3) -> i64;
    fn rq_forget_schema_change(database: *mut ffi::sqlite3);
}

/// What is known of the schema that the connection has parsed.
#[derive(Debug)]
pub(super) struct ParsedSchema {
    /// Differs from the connection's once SQLite itself has discarded the schema, as in a rollback.
    generation: i64,
    /// The last row of `sqlite_schema` at the last renewal.
    last_row: i64,
    /// Whether a statement may have added an object since.
    pub(super) has_additions: bool,
    /// The tables for which `CREATE INDEX` was compiled since, in lower case.
    indexed_tables: HashSet<String>,
    /// The names of the virtual tables.
    pub(super) virtual_tables: Vec<String>,
}

impl ParsedSchema {
    /// Has a connection that has no schema load it, and connects its virtual tables.
    pub(super) fn load(connection: &Connection) -> Result<Self, SqliteError> {
        let virtual_tables = virtual_tables::names(connection)?;
        connect(connection, &virtual_tables)?;

        Ok(Self {
            last_row: last_row(connection)?,
            generation: generation(connection),
            has_additions: false,
            indexed_tables: HashSet::new(),
            virtual_tables,
        })
    }

    /// Records that `CREATE INDEX` was compiled, whether or not it will be run.
    pub(super) fn record_index_on(&mut self, table: &str) {
        self.has_additions = true;
        self.indexed_tables.insert(table.to_ascii_lowercase());
    }

    /// Makes the schema equal to one that was just loaded. Returns false if only a load can do that.
    pub(super) fn renew(&mut self, connection: &Connection) -> Result<bool, SqliteError> {
        if self.has_additions && !self.accept_additions(connection)? {
            return Ok(false);
        }
        if generation(connection) != self.generation {
            return Ok(false);
        }

        meter::reset_views(connection);
        // SAFETY: the handle is used only for the next calls while the connection is borrowed.
        let database = unsafe { connection.handle() };
        // SAFETY: the connection is alive and used by this thread.
        unsafe { rq_forget_schema_change(database) };
        if !virtual_tables::disconnect(connection, &self.virtual_tables) {
            return Ok(false);
        }
        connect(connection, &self.virtual_tables)?;
        Ok(true)
    }

    /// Whether SQLite has parsed the new objects as a load would.
    fn accept_additions(&mut self, connection: &Connection) -> Result<bool, SqliteError> {
        // After the largest rowid, SQLite chooses random ones.
        let last_row = last_row(connection)?;
        if last_row == i64::MAX {
            return Ok(false);
        }

        let mut names = HashSet::new();
        let mut added =
            connection.prepare("SELECT name FROM main.sqlite_schema WHERE rowid > ?")?;
        for name in added.query_map([self.last_row], |row| name_at(row, 0))? {
            names.insert(name?.to_ascii_lowercase());
        }
        if !self.virtual_tables.is_empty() && may_hide_function(connection, &names)? {
            return Ok(false);
        }

        names.extend(self.indexed_tables.drain());
        if connection.table_exists(Some("main"), "sqlite_stat1")? {
            match has_statistics(connection, &names).map_err(SqliteError::from) {
                Ok(false) => {}
                Err(error) if is_failure_of_node(&error) => return Err(error),
                Ok(true) | Err(_) => return Ok(false),
            }
        }

        self.last_row = last_row;
        self.has_additions = false;
        Ok(true)
    }
}

/// Whether one of these lowercase names may be that of a table-valued function.
fn may_hide_function(
    connection: &Connection,
    names: &HashSet<String>,
) -> Result<bool, SqliteError> {
    // SQLite registers the modules of these functions only when they are first used.
    let is_built_in = |name: &String| name.starts_with("json") || name.starts_with("pragma_");
    let mut is_found = names.iter().any(is_built_in);
    connection.pragma_query(None, "module_list", |row| {
        is_found |= names.contains(&name_at(row, 0)?.to_ascii_lowercase());
        Ok(())
    })?;
    Ok(is_found)
}

/// Whether the statistics have one of these lowercase names.
fn has_statistics(connection: &Connection, names: &HashSet<String>) -> rusqlite::Result<bool> {
    // Like SQLite, `printf` ends a name at a NUL character.
    let mut statistics =
        connection.prepare("SELECT printf('%s', tbl), printf('%s', idx) FROM main.sqlite_stat1")?;
    let mut rows = statistics.query([])?;
    while let Some(row) = rows.next()? {
        for column in 0..2 {
            if names.contains(&name_at(row, column)?.to_ascii_lowercase()) {
                return Ok(true);
            }
        }
    }
    Ok(false)
}

fn generation(connection: &Connection) -> i64 {
    // SAFETY: the handle is used only for the next call while the connection is borrowed.
    let database = unsafe { connection.handle() };
    // SAFETY: the connection is alive and used by this thread.
    unsafe { rq_schema_generation(database) }
}

fn last_row(connection: &Connection) -> Result<i64, SqliteError> {
    let sql =
        "SELECT ifnull((SELECT rowid FROM main.sqlite_schema ORDER BY rowid DESC LIMIT 1), 0)";
    Ok(connection.query_row(sql, [], |row| row.get(0))?)
}

/// Connects virtual tables. Otherwise each would be connected when a client's statement first names
/// it, and the statements that it compiles then would be attributed to the client.
fn connect(connection: &Connection, names: &[String]) -> Result<(), SqliteError> {
    for name in names {
        let sql = format!("SELECT 1 FROM {}", rq_sql::frozen::quoting::quote_identifier(name));
        match PreparedStatement::internal(connection, &sql) {
            Err(error) if is_failure_of_node(&error) => return Err(error),
            Ok(_) | Err(_) => {}
        }
    }
    Ok(())
}

/// Other errors concern a table itself, and are reported to the client that uses it. That includes
/// damaged pages from a mount, which must not keep the database from opening.
fn is_failure_of_node(error: &SqliteError) -> bool {
    error.local_kind().is_some_and(|kind| kind != LocalKind::Corrupt)
}
