//! The table `sqlite_rq_state`, in which a database of rules 1 keeps its applied state.
//!
//! Its reserved name keeps clients from dropping, altering, indexing or triggering on it (SQLite refuses that); the
//! writer's authorizer refuses writing it.

use std::path::Path;

use rq_sql::ValueRef;
use rusqlite::{Connection, OptionalExtension as _, config::DbConfig, types::ValueRef as Stored};

use super::StoredState;
use crate::{
    entry::EntryId,
    error::{OpenError, SqliteError},
    file::header::Mark,
    file::metadata::Rebuilt,
    statement::prepared::PreparedStatement,
};

/// The name of the table.
pub(crate) const TABLE: &str = "sqlite_rq_state";

/// The table's definition. A table with this name and another definition was not created by rq.
const CREATE: &str =
    "CREATE TABLE sqlite_rq_state(name TEXT PRIMARY KEY NOT NULL, value) WITHOUT ROWID";

/// A temporary name under which the state table is dropped: SQLite drops no table whose name begins with `sqlite_`.
const DROP_NAME: &str = "rq state, no longer used";

const ROW_APPLIED_INDEX: &str = "applied_index";
const ROW_APPLIED_TERM: &str = "applied_term";
const ROW_MEMBERSHIP: &str = "membership";
const ROW_MEMBERSHIP_INDEX: &str = "membership_index";
const ROW_MEMBERSHIP_TERM: &str = "membership_term";

/// Reads the applied state from the table; `None` if there is no such table.
///
/// # Errors
/// Another object has the table's name, or the table is corrupt.
pub(crate) fn read(connection: &Connection, path: &Path) -> Result<Option<StoredState>, OpenError> {
    let refuse = |error: rusqlite::Error| {
        SqliteError::from(error).into_open_error(path, "reading the database")
    };
    let sql = "SELECT type, sql FROM sqlite_schema WHERE name = ?1 COLLATE NOCASE";
    let found: Option<(String, Option<String>)> = connection
        .query_row(sql, [TABLE], |row| Ok((row.get(0)?, row.get(1)?)))
        .optional()
        .map_err(refuse)?;
    match found {
        None => return Ok(None),
        Some((kind, Some(sql))) if kind == "table" && sql == CREATE => {}
        Some(_) => {
            let reason = format!("it holds another object named {TABLE}");
            return Err(OpenError::Foreign { path: path.to_owned(), reason });
        }
    }
    let rows = Rows::read(connection).map_err(refuse)?;
    let state = rows.state();
    state.map(Some).map_err(|reason| OpenError::State { path: path.to_owned(), reason })
}

/// Reads the record of an unfinished VACUUM entry, which the first release kept in this table.
///
/// # Errors
/// SQLite reports an error.
pub(crate) fn unfinished_vacuum(connection: &Connection) -> Result<Option<Rebuilt>, SqliteError> {
    let rows = Rows::read(connection)?;
    let number = |name| rows.number(name).ok().flatten();
    let (index, cookie) = (number("vacuum_index"), number("vacuum_cookie"));
    Ok(index.zip(cookie).map(|(index, cookie)| Rebuilt { index: index.cast_unsigned(), cookie }))
}

/// Removes the record of an unfinished VACUUM from the table.
///
/// # Errors
/// SQLite reports an error.
pub(crate) fn forget_vacuum(writer: &Connection) -> Result<(), SqliteError> {
    let sql = format!("DELETE FROM {TABLE} WHERE name LIKE 'vacuum_%'");
    Ok(writer.execute_batch(&sql)?)
}

/// Creates the table with what was applied so far, and clears the header, in one transaction.
///
/// # Errors
/// SQLite reports an error.
pub(super) fn create(writer: &Connection, state: &StoredState) -> Result<Table, SqliteError> {
    with_writable_schema(writer, || {
        // Versions that know only rules 1 expect these rows.
        writer.execute_batch(&format!(
            "{CREATE}; INSERT INTO {TABLE} VALUES ('format', 1), ('engine_epoch', 1)"
        ))?;
        let mut table = Table::new(writer)?;
        if let Some(id) = state.applied {
            table.set_applied(id)?;
        }
        if let Some((id, bytes)) = &state.membership {
            table.set_membership(*id, bytes)?;
        }
        Mark::default().write(writer)?;
        Ok(table)
    })
}

/// Drops the table, fills its pages with zeros and writes the header, in one transaction.
///
/// # Errors
/// SQLite reports an error.
pub(crate) fn drop(writer: &Connection, mark: Mark) -> Result<(), SqliteError> {
    // The table's page differs between nodes, because the first release stores a membership without the fields that it
    // does not know.
    writer.pragma_update(None, "secure_delete", true)?;
    let dropped = with_writable_schema(writer, || {
        let sql = CREATE.replace(TABLE, &format!("\"{DROP_NAME}\""));
        writer.execute(
            "UPDATE sqlite_schema SET name = ?1, tbl_name = ?1, sql = ?2 WHERE name = ?3",
            [DROP_NAME, &sql, TABLE],
        )?;
        writer
            .execute_batch(&format!("PRAGMA writable_schema=RESET; DROP TABLE \"{DROP_NAME}\""))?;
        mark.write(writer)
    });
    writer.pragma_update(None, "secure_delete", false)?;
    dropped
}

/// Makes a change for which the schema must be writable, in a transaction of its own.
fn with_writable_schema<T>(
    writer: &Connection,
    change: impl FnOnce() -> Result<T, SqliteError>,
) -> Result<T, SqliteError> {
    writer.set_db_config(DbConfig::SQLITE_DBCONFIG_DEFENSIVE, false)?;
    writer.set_db_config(DbConfig::SQLITE_DBCONFIG_WRITABLE_SCHEMA, true)?;
    writer.execute_batch("BEGIN IMMEDIATE")?;
    let changed = change().and_then(|value| {
        writer.execute_batch("COMMIT")?;
        Ok(value)
    });
    if changed.is_err() && !writer.is_autocommit() {
        writer.execute_batch("ROLLBACK")?;
    }
    writer.set_db_config(DbConfig::SQLITE_DBCONFIG_WRITABLE_SCHEMA, false)?;
    writer.set_db_config(DbConfig::SQLITE_DBCONFIG_DEFENSIVE, true)?;
    changed
}

/// The rows of the table as they were read.
struct Rows(Vec<(String, Row)>);

enum Row {
    Number(i64),
    Bytes(Vec<u8>),
    Other,
}

impl Rows {
    fn read(connection: &Connection) -> rusqlite::Result<Self> {
        let mut statement = connection.prepare("SELECT name, value FROM sqlite_rq_state")?;
        let rows = statement.query_map([], |row| {
            let value = match row.get_ref(1)? {
                Stored::Integer(number) => Row::Number(number),
                Stored::Blob(bytes) => Row::Bytes(bytes.to_vec()),
                _ => Row::Other,
            };
            Ok((row.get(0)?, value))
        })?;
        Ok(Self(rows.collect::<Result<_, _>>()?))
    }

    fn number(&self, name: &str) -> Result<Option<i64>, String> {
        match self.0.iter().find(|(found, _)| found == name) {
            None => Ok(None),
            Some((_, Row::Number(number))) => Ok(Some(*number)),
            Some(_) => Err(format!("{name} is not a number")),
        }
    }

    fn id(&self, term: &str, index: &str) -> Result<Option<EntryId>, String> {
        match (self.number(term)?, self.number(index)?) {
            (None, None) => Ok(None),
            (Some(term), Some(index)) => {
                Ok(Some(EntryId { term: term.cast_unsigned(), index: index.cast_unsigned() }))
            }
            _ => Err(format!("only one of {term} and {index} is present")),
        }
    }

    fn state(&self) -> Result<StoredState, String> {
        let bytes = self.0.iter().find(|(name, _)| name == ROW_MEMBERSHIP);
        let membership = match (self.id(ROW_MEMBERSHIP_TERM, ROW_MEMBERSHIP_INDEX)?, bytes) {
            (None, None) => None,
            (Some(id), Some((_, Row::Bytes(bytes)))) => Some((id, bytes.clone())),
            _ => return Err("the membership is incomplete".to_owned()),
        };
        let applied = self.id(ROW_APPLIED_TERM, ROW_APPLIED_INDEX)?;
        Ok(StoredState { applied, membership, ..StoredState::default() })
    }
}

/// Writes the table, inside the running transaction of the writer connection.
///
/// These statements are not in the statement cache. When SQLite recompiles one after a schema change, it calls the
/// authorizer, which must allow the engine's internal statements.
#[derive(Debug)]
pub(super) struct Table {
    put: PreparedStatement,
    /// The term stored last by this writer; unknown after a transaction that was rolled back.
    stored_term: Option<u64>,
}

impl Table {
    /// Compiles the statement. The table must exist.
    ///
    /// # Errors
    /// SQLite reports an error.
    pub(super) fn new(writer: &Connection) -> Result<Self, SqliteError> {
        // An existing row is overwritten in place, and one with the same value not touched: the page must depend only
        // on the values, not on their history.
        let put = format!(
            "INSERT INTO {TABLE} VALUES (?1, ?2) ON CONFLICT (name)
             DO UPDATE SET value = excluded.value WHERE value IS NOT excluded.value"
        );
        Ok(Self { put: PreparedStatement::internal(writer, &put)?, stored_term: None })
    }

    pub(super) fn set_applied(&mut self, id: EntryId) -> Result<(), SqliteError> {
        self.put(ROW_APPLIED_INDEX, number(id.index))?;
        if self.stored_term != Some(id.term) {
            self.put(ROW_APPLIED_TERM, number(id.term))?;
            self.stored_term = Some(id.term);
        }
        Ok(())
    }

    pub(super) fn rolled_back(&mut self) {
        self.stored_term = None;
    }

    pub(super) fn set_membership(&mut self, id: EntryId, bytes: &[u8]) -> Result<(), SqliteError> {
        self.put(ROW_MEMBERSHIP, ValueRef::Blob(bytes))?;
        self.put(ROW_MEMBERSHIP_INDEX, number(id.index))?;
        self.put(ROW_MEMBERSHIP_TERM, number(id.term))
    }

    fn put(&mut self, name: &str, value: ValueRef<'_>) -> Result<(), SqliteError> {
        self.put.bind(1, ValueRef::Text(name.as_bytes()))?;
        self.put.bind(2, value)?;
        let step_result = self.put.step();
        self.put.reset();
        step_result.map(std::mem::drop)
    }
}

/// Converts to SQLite's signed integer: IDs from 2^63 on become negative.
fn number(number: u64) -> ValueRef<'static> {
    ValueRef::Integer(number.cast_signed())
}
