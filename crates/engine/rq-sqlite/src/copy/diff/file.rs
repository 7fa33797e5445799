//! One side of a comparison: its definitions, and the columns and keys of its tables.

use std::{collections::BTreeMap, fmt::Display, path::Path};

use rq_sql::{
    quote_identifier,
    token::{Token, tokens},
};
use rusqlite::{Connection, Params, functions::FunctionFlags};

use super::DiffError;
use crate::{
    connection::{Access, VfsConnection, name_at, open_copy},
    library::prepare_library,
};

/// The modules whose tables can store their own rows, under stable row IDs.
const COMPARABLE_MODULES: [&str; 6] = ["fts3", "fts4", "fts5", "rtree", "rtree_i32", "geopoly"];

#[derive(Debug)]
pub(super) struct DatabaseFile {
    pub(super) connection: VfsConnection,
    name: String,
    /// The definitions in the order of their creation, without those of shadow tables.
    pub(super) objects: Vec<Object>,
    /// The position in `objects` by type and lowercase name.
    positions: BTreeMap<(String, String), usize>,
    /// The tables by their lowercase names.
    pub(super) tables: BTreeMap<String, Table>,
    pub(super) is_utf8: bool,
}

/// A row of `sqlite_schema`, or a field of the header with the type `pragma`.
#[derive(Debug)]
pub(super) struct Object {
    pub(super) kind: String,
    pub(super) name: String,
    /// The lowercase name of the table or view to which the object belongs.
    pub(super) table: String,
    pub(super) sql: String,
}

#[derive(Debug, Default)]
pub(super) struct Table {
    pub(super) name: String,
    pub(super) sql: String,
    /// The columns, without those that are generated.
    pub(super) columns: Vec<String>,
    pub(super) primary_key: Vec<String>,
    /// A name under which the row ID can be read, if there is one.
    pub(super) rowid: Option<String>,
    pub(super) is_virtual: bool,
    /// Why the rows cannot be compared.
    pub(super) obstacle: Option<String>,
}

impl DatabaseFile {
    pub(super) fn open(path: &Path, name: &str) -> Result<Self, DiffError> {
        let unreadable = |reason: String| DiffError::Read(format!("{name}: {reason}"));
        prepare_library().map_err(|error| unreadable(error.to_string()))?;
        let connection =
            open_copy(path, Access::Immutable).map_err(|error| unreadable(error.message))?;
        Self::describe(connection, name).map_err(|error| unreadable(error.to_string()))
    }

    fn describe(connection: VfsConnection, name: &str) -> rusqlite::Result<Self> {
        let flags = FunctionFlags::SQLITE_UTF8 | FunctionFlags::SQLITE_DETERMINISTIC;
        connection.create_scalar_function("utf8_bytes", 1, flags, |call| {
            Ok(call.get_raw(0).as_bytes().unwrap_or_default().to_vec())
        })?;
        // A name in double quotes must never be read as a string.
        connection.set_db_config(rusqlite::config::DbConfig::SQLITE_DBCONFIG_DQS_DML, false)?;
        let objects = read_objects(&connection)?;
        let positions = objects
            .iter()
            .enumerate()
            .map(|(position, object)| (object.identity(), position))
            .collect();
        let tables = objects.iter().filter(|object| object.kind == "table");
        let tables = tables
            .map(|object| (object.table.clone(), Table::describe(&connection, object)))
            .collect();
        let is_utf8 = texts(&connection, "PRAGMA encoding", [])? == ["UTF-8"];
        Ok(Self { connection, name: name.to_owned(), objects, positions, tables, is_utf8 })
    }

    pub(super) fn table(&self, name: &str) -> Option<&Table> {
        self.tables.get(&name.to_ascii_lowercase())
    }

    /// This side's definition of an object of either side.
    pub(super) fn definition(&self, object: &Object) -> Option<&str> {
        self.positions.get(&object.identity()).map(|position| self.objects[*position].sql.as_str())
    }

    /// Runs a query about a table, whose name is the only parameter.
    pub(super) fn texts(&self, sql: &str, table: &Table) -> Result<Vec<String>, DiffError> {
        texts(&self.connection, sql, [&table.name]).map_err(|error| self.unreadable(table, error))
    }

    pub(super) fn count(&self, table: &Table, condition: &str) -> Result<u64, DiffError> {
        let sql =
            format!("SELECT count(*) FROM {} WHERE {condition}", quote_identifier(&table.name));
        self.connection
            .query_row(&sql, [], |row| row.get(0))
            .map(i64::unsigned_abs)
            .map_err(|error| self.unreadable(table, error))
    }

    pub(super) fn unreadable(&self, table: &Table, reason: impl Display) -> DiffError {
        DiffError::Read(format!("{}: table {}: {reason}", self.name, table.name))
    }
}

impl Object {
    fn identity(&self) -> (String, String) {
        (self.kind.clone(), self.name.to_ascii_lowercase())
    }
}

impl Table {
    fn describe(connection: &Connection, object: &Object) -> Self {
        let is_virtual = object.sql.starts_with("CREATE VIRTUAL");
        let mut table = Self {
            name: object.name.clone(),
            sql: object.sql.clone(),
            is_virtual,
            ..Self::default()
        };
        table.obstacle = match table.read_columns(connection) {
            Err(error) => Some(error.to_string()),
            Ok(()) if is_virtual && !stores_rows(&object.sql) => {
                Some("the virtual table stores no rows of its own".to_owned())
            }
            Ok(()) if table.primary_key.is_empty() && table.rowid.is_none() => {
                Some("its columns hide the row ID".to_owned())
            }
            Ok(()) => None,
        };
        table
    }

    fn read_columns(&mut self, connection: &Connection) -> rusqlite::Result<()> {
        let names = |clause: &str| {
            texts(
                connection,
                &format!("SELECT name FROM pragma_table_xinfo(?) {clause}"),
                [&self.name],
            )
        };
        self.columns = names("WHERE hidden = 0")?;
        self.primary_key = names("WHERE pk > 0 ORDER BY pk")?;
        let declared = names("")?;
        let select = |columns: &str| {
            connection
                .prepare(&format!("SELECT {columns} FROM {}", quote_identifier(&self.name)))
                .map(drop)
        };
        // This fails if the table needs a collation that is missing here.
        select("1")?;
        let free_name = ["rowid", "_rowid_", "oid"]
            .into_iter()
            .find(|name| position(&declared, name).is_none());
        self.rowid = free_name.filter(|name| select(name).is_ok()).map(str::to_owned);
        Ok(())
    }

    pub(super) fn has_columns(&self, names: &[String]) -> bool {
        names.iter().all(|name| position(&self.columns, name).is_some())
    }
}

/// Finds a name, as SQL compares names.
pub(super) fn position(names: &[String], name: &str) -> Option<usize> {
    names.iter().position(|candidate| candidate.eq_ignore_ascii_case(name))
}

fn stores_rows(definition: &str) -> bool {
    let tokens: Vec<_> = tokens(definition).filter(Token::is_significant).collect();
    let module =
        tokens.windows(2).find(|pair| pair[0].is_word("USING")).and_then(|pair| pair[1].name());
    module.is_some_and(|module| COMPARABLE_MODULES.contains(&module.to_ascii_lowercase().as_str()))
        && !tokens.windows(2).any(|pair| pair[0].is_word("content") && pair[1].text == "=")
}

fn read_objects(connection: &Connection) -> rusqlite::Result<Vec<Object>> {
    let mut query = connection.prepare(
        "SELECT type, name, lower(tbl_name), sql FROM sqlite_schema \
         WHERE sql NOT NULL AND name NOT LIKE 'sqlite\\_%' ESCAPE '\\' \
         AND tbl_name NOT IN (SELECT name FROM pragma_table_list WHERE type = 'shadow') ORDER BY rowid",
    )?;
    let rows = query.query_map([], |row| {
        Ok(Object {
            kind: row.get(0)?,
            name: name_at(row, 1)?,
            table: name_at(row, 2)?,
            sql: name_at(row, 3)?,
        })
    })?;
    let mut objects = rows.collect::<Result<Vec<_>, _>>()?;
    for name in ["user_version", "application_id"] {
        let value: i64 = connection.pragma_query_value(None, name, |row| row.get(0))?;
        let sql = format!("PRAGMA {name} = {value}");
        objects.push(Object {
            kind: "pragma".to_owned(),
            name: name.to_owned(),
            table: String::new(),
            sql,
        });
    }
    Ok(objects)
}

fn texts(
    connection: &Connection,
    sql: &str,
    parameters: impl Params,
) -> rusqlite::Result<Vec<String>> {
    connection.prepare(sql)?.query_map(parameters, |row| name_at(row, 0))?.collect()
}
