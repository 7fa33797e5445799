//! One side of a comparison: its definitions, and the columns and keys of its tables.

use std::{collections::BTreeMap, fmt::Display, path::Path};

use rq_sql::{
    quote_identifier,
    schema::{Evidence, ObjectKind, SchemaObject, TableDefinition, VirtualTables},
};
use rusqlite::{Connection, Params, functions::FunctionFlags};

use super::DiffError;
use crate::{
    connection::{Access, VfsConnection, name_at, open_copy},
    library::prepare_library,
    schema::definitions::read_definitions,
};

/// The modules whose tables can store their own rows, under stable row IDs.
const COMPARABLE_MODULES: [&str; 6] = ["fts3", "fts4", "fts5", "rtree", "rtree_i32", "geopoly"];

#[derive(Debug)]
pub(super) struct DatabaseFile {
    pub(super) connection: VfsConnection,
    name: String,
    /// The definitions in the order of their creation, without the shadow tables of built-in
    /// modules. Those of extensions stay, because only they can show that the virtual table has
    /// changed. The field `table` is in lowercase.
    pub(super) objects: Vec<SchemaObject>,
    pub(super) virtual_tables: VirtualTables,
    /// The name and value of each field of the header that applications set.
    pub(super) header: Vec<(&'static str, i64)>,
    /// The position in `objects` by type and lowercase name.
    positions: BTreeMap<(ObjectKind, String), usize>,
    /// The tables by their lowercase names.
    pub(super) tables: BTreeMap<String, Table>,
    pub(super) is_utf8: bool,
}

#[derive(Debug, Default)]
pub(super) struct Table {
    pub(super) name: String,
    pub(super) sql: String,
    pub(super) definition: TableDefinition,
    /// The columns, without those that are generated.
    pub(super) columns: Vec<String>,
    /// A name under which the row ID can be read, if there is one.
    pub(super) rowid: Option<String>,
    pub(super) is_virtual: bool,
    /// Why the rows cannot be compared.
    pub(super) obstacle: Option<String>,
}

impl DatabaseFile {
    pub(super) fn open(path: &Path, name: &str, access: Access) -> Result<Self, DiffError> {
        let unreadable = |reason: String| DiffError::Read(format!("{name}: {reason}"));
        prepare_library().map_err(|error| unreadable(error.to_string()))?;
        let connection = open_copy(path, access).map_err(|error| unreadable(error.message))?;
        Self::describe(connection, name).map_err(|error| unreadable(error.to_string()))
    }

    fn describe(connection: VfsConnection, name: &str) -> rusqlite::Result<Self> {
        let flags = FunctionFlags::SQLITE_UTF8 | FunctionFlags::SQLITE_DETERMINISTIC;
        connection.create_scalar_function("utf8_bytes", 1, flags, |call| {
            Ok(call.get_raw(0).as_bytes().unwrap_or_default().to_vec())
        })?;
        // A name in double quotes must never be read as a string.
        connection.set_db_config(rusqlite::config::DbConfig::SQLITE_DBCONFIG_DQS_DML, false)?;
        // All reads see one state, even if the database is in use.
        connection.execute_batch("BEGIN")?;

        let mut objects = read_definitions(&connection)?;
        let virtual_tables = VirtualTables::of(&objects);
        objects.retain(|object| {
            virtual_tables
                .owner(&object.table)
                .is_none_or(|owner| owner.evidence != Evidence::BuiltIn)
        });
        for object in &mut objects {
            object.table.make_ascii_lowercase();
        }

        let positions = objects
            .iter()
            .enumerate()
            .map(|(position, object)| (identity(object), position))
            .collect();
        let tables = objects.iter().filter(|object| object.kind == ObjectKind::Table);
        let tables = tables
            .map(|object| (object.table.clone(), Table::describe(&connection, object)))
            .collect();
        let is_utf8 = texts(&connection, "PRAGMA encoding", [])? == ["UTF-8"];
        let mut header = Vec::new();
        for field in ["user_version", "application_id"] {
            header.push((field, connection.pragma_query_value(None, field, |row| row.get(0))?));
        }
        Ok(Self {
            connection,
            name: name.to_owned(),
            objects,
            virtual_tables,
            header,
            positions,
            tables,
            is_utf8,
        })
    }

    pub(super) fn table(&self, name: &str) -> Option<&Table> {
        self.tables.get(&name.to_ascii_lowercase())
    }

    /// This side's definition of an object of either side.
    pub(super) fn definition(&self, object: &SchemaObject) -> Option<&str> {
        self.positions.get(&identity(object)).map(|position| self.objects[*position].sql.as_str())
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

    /// Whether one of the first few rows of a table meets a condition.
    pub(super) fn begins_with(&self, table: &Table, condition: &str) -> Result<bool, DiffError> {
        let sql = format!(
            "SELECT 1 IN (SELECT {condition} FROM {} NOT INDEXED LIMIT 100) IS TRUE",
            quote_identifier(&table.name)
        );
        self.connection
            .query_row(&sql, [], |row| row.get(0))
            .map_err(|error| self.unreadable(table, error))
    }

    /// The `AUTOINCREMENT` counter of a table, if there is one.
    pub(super) fn counter(&self, table: &Table) -> Option<i64> {
        let sql = "SELECT seq FROM sqlite_sequence WHERE name = ?";
        self.connection.query_row(sql, [&table.name], |row| row.get(0)).ok()
    }

    /// The first page of a table, which `ALTER TABLE` keeps and a rebuild normally does not.
    pub(super) fn root_page(&self, table: &Table) -> Option<i64> {
        let sql = "SELECT rootpage FROM sqlite_schema WHERE type = 'table' AND name = ?";
        self.connection.query_row(sql, [&table.name], |row| row.get(0)).ok()
    }

    pub(super) fn unreadable(&self, table: &Table, reason: impl Display) -> DiffError {
        DiffError::Read(format!("{}: table {}: {reason}", self.name, table.name))
    }
}

fn identity(object: &SchemaObject) -> (ObjectKind, String) {
    (object.kind, object.name.to_ascii_lowercase())
}

impl Table {
    fn describe(connection: &Connection, object: &SchemaObject) -> Self {
        let definition = TableDefinition::parse(&object.sql).unwrap_or_default();
        let is_virtual = definition.module.is_some();
        let mut table = Self {
            name: object.name.clone(),
            sql: object.sql.clone(),
            definition,
            is_virtual,
            ..Self::default()
        };
        table.obstacle = match table.read_columns(connection) {
            Err(error) => Some(error.to_string()),
            Ok(()) if is_virtual && !stores_rows(&table.definition) => {
                Some("the virtual table stores no rows of its own".to_owned())
            }
            Ok(()) if table.definition.primary_key.is_empty() && table.rowid.is_none() => {
                Some("its columns hide the row ID".to_owned())
            }
            Ok(()) => None,
        };
        table
    }

    /// Queries SQLite, because only the module of a virtual table knows its columns.
    fn read_columns(&mut self, connection: &Connection) -> rusqlite::Result<()> {
        let names = |clause: &str| {
            texts(
                connection,
                &format!("SELECT name FROM pragma_table_xinfo(?) {clause}"),
                [&self.name],
            )
        };
        self.columns = names("WHERE hidden = 0")?;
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

fn stores_rows(table: &TableDefinition) -> bool {
    table.module.as_deref().is_some_and(|module| COMPARABLE_MODULES.contains(&module))
        && table.module_option("content").is_none()
}

fn texts(
    connection: &Connection,
    sql: &str,
    parameters: impl Params,
) -> rusqlite::Result<Vec<String>> {
    connection.prepare(sql)?.query_map(parameters, |row| name_at(row, 0))?.collect()
}
