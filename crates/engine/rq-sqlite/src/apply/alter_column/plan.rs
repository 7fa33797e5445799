//! Checks that a column can be altered, and lists the statements that rebuild its table.

use rq_sql::{
    ValueRef,
    frozen::{
        alter_column::AlterColumn,
        classify::begins_with,
        quoting::{quote_identifier, quote_text},
        table::TableDefinition,
    },
};
use rusqlite::{Connection, ffi};

use crate::{
    apply::history::catalog::Catalog, error::SqliteError, statement::prepared::PreparedStatement,
};

/// The temporary table in which the rows wait. Its columns are named after their positions, and
/// have no type, so that they convert nothing.
pub(super) const SAVED_ROWS: &str = "temp.rq_alter_column_rows";

const NOT_ONE_DEFINITION: &str = "syntax error: ALTER COLUMN ... TO takes the name and definition \
                                  of one column, as in: ALTER COLUMN price TO price REAL NOT NULL";

/// The rebuild of one table.
pub(super) struct Rebuild {
    /// The table before the change.
    pub(super) table: TableDefinition,
    /// The position of the altered column.
    position: usize,
    /// The new definition of the table, without the words `CREATE TABLE`.
    pub(super) new_definition: String,
}

impl Rebuild {
    pub(super) fn new(
        connection: &Connection,
        statement: &AlterColumn,
    ) -> Result<Self, SqliteError> {
        let defined_name = statement.defined_name().ok_or_else(|| error(NOT_ONE_DEFINITION))?;
        let sql = stored_definition(connection, statement)?;
        let table = TableDefinition::parse(&sql).ok_or_else(unreadable_schema)?;
        let name = &statement.column;
        let position =
            table.columns.iter().position(|column| column.name.eq_ignore_ascii_case(name));
        let position =
            position.ok_or_else(|| error(format!("no such column: {}.{name}", table.name)))?;
        if !defined_name.eq_ignore_ascii_case(name) {
            return Err(error(format!(
                "the new definition must begin with the name {name}, not {defined_name}; to \
                 rename the column, use RENAME COLUMN"
            )));
        }
        let new_definition = statement.replace_in(&sql, position).ok_or_else(unreadable_schema)?;
        Ok(Self { table, position, new_definition })
    }

    /// The name of the altered column, as the old definition spells it.
    pub(super) fn column(&self) -> &str {
        &self.table.columns[self.position].name
    }

    /// The statements that rebuild the table, and leave its old rows in [`SAVED_ROWS`].
    pub(super) fn statements(&self, connection: &Connection) -> Result<Vec<String>, SqliteError> {
        let create = format!("CREATE TABLE {}", self.new_definition);
        let new = TableDefinition::parse(&create)
            .filter(|new| new.columns.len() == self.table.columns.len())
            .ok_or_else(|| error(NOT_ONE_DEFINITION))?;
        if let Some(reason) = self.refusal(&new) {
            let (table, column) = (&self.table.name, self.column());
            return Err(error(format!("cannot alter {table}.{column}: {reason}")));
        }
        let table = format!("main.{}", quote_identifier(&self.table.name));
        let all_columns: Vec<_> = (0..new.columns.len()).map(saved_column).collect();
        let (sources, saved) = self.copied_columns(self.rowid_name(), Some(self.position));
        let mut statements = vec![
            format!("CREATE TABLE {SAVED_ROWS} ({})", all_columns.join(", ")),
            format!("INSERT INTO {SAVED_ROWS} ({saved}) SELECT {sources} FROM {table} NOT INDEXED"),
            format!("DROP TABLE {table}"),
            create,
        ];
        if new.has_autoincrement {
            statements.extend(self.reinsertions(
                connection,
                "sqlite_sequence",
                &["name", "seq"],
            )?);
        }
        let hidden_rowid = self.rowid_name().filter(|_| new.rowid_alias.is_none());
        let (targets, saved) = self.copied_columns(hidden_rowid, None);
        // `OR ABORT` overrides the table's conflict clauses, which could discard rows.
        statements.push(format!(
            "INSERT OR ABORT INTO {table} ({targets}) SELECT {saved} FROM {SAVED_ROWS} ORDER BY rowid"
        ));
        statements.extend(self.indexes_and_triggers(connection)?);
        statements.extend(self.reinsertions(
            connection,
            "sqlite_stat1",
            &["tbl", "idx", "stat"],
        )?);
        Ok(statements)
    }

    /// A query that returns a row if the rebuild has changed the text of a value.
    pub(super) fn changed_texts_query(&self) -> String {
        let [table, column] = [self.table.name.as_str(), self.column()].map(quote_identifier);
        let (saved_key, key) = self.rowid_name().map_or(("0", "0"), |name| ("rowid", name));
        format!(
            "SELECT {saved_key}, CAST({} AS BLOB) FROM {SAVED_ROWS} \
             EXCEPT SELECT {key}, CAST({column} AS BLOB) FROM main.{table}",
            saved_column(self.position)
        )
    }

    /// Why the table cannot get a definition. Tools leave a column's keys out of the statement, and
    /// rely on it not to drop them.
    fn refusal(&self, new: &TableDefinition) -> Option<&'static str> {
        let old = &self.table;
        if old.primary_key.len() != new.primary_key.len() {
            Some(
                "PRIMARY KEY cannot be added or removed; declare it as in the current definition, \
                 or rebuild the table",
            )
        } else if new.unique_keys.len() != old.unique_keys.len() {
            Some(
                "UNIQUE cannot be added or removed; declare it as in the current definition, and \
                 use CREATE UNIQUE INDEX for a new key",
            )
        } else if old.columns[self.position].is_generated != new.columns[self.position].is_generated
        {
            Some("GENERATED cannot be added or removed; add a new column instead")
        } else if old.rowid_alias.is_none() && new.rowid_alias.is_some() {
            Some("an INTEGER PRIMARY KEY would replace the row IDs; use INT, or rebuild the table")
        } else {
            None
        }
    }

    /// A name of the row ID that no column hides.
    fn rowid_name(&self) -> Option<&'static str> {
        if self.table.is_without_rowid {
            return None;
        }
        ["rowid", "_rowid_", "oid"].into_iter().find(|name| self.table.column(name).is_none())
    }

    /// The list of copied columns as the table names them, and as [`SAVED_ROWS`] does. Generated
    /// columns are left out, except for the one at `included_position`.
    fn copied_columns(
        &self,
        rowid_name: Option<&str>,
        included_position: Option<usize>,
    ) -> (String, String) {
        let (mut names, mut saved_names) = (Vec::new(), Vec::new());
        if let Some(name) = rowid_name {
            names.push(name.to_owned());
            saved_names.push("rowid".to_owned());
        }
        for (position, column) in self.table.columns.iter().enumerate() {
            if !column.is_generated || included_position == Some(position) {
                names.push(quote_identifier(&column.name));
                saved_names.push(saved_column(position));
            }
        }
        (names.join(", "), saved_names.join(", "))
    }

    /// The definitions in the order of their creation, on which the firing order depends.
    fn indexes_and_triggers(&self, connection: &Connection) -> Result<Vec<String>, SqliteError> {
        let query = format!(
            "SELECT sql FROM main.sqlite_schema WHERE type IN ('index', 'trigger') \
             AND tbl_name = {} COLLATE NOCASE AND sql NOT NULL ORDER BY rowid",
            quote_text(&self.table.name)
        );
        let definitions = query_texts::<1>(connection, &query)?.into_flattened();
        // With `writable_schema`, the client may have stored any statement.
        if !definitions.iter().all(|sql| begins_with(sql, &["create"])) {
            return Err(unreadable_schema());
        }
        Ok(definitions)
    }

    /// The statements that restore the rows that `DROP TABLE` deletes from an internal table of
    /// SQLite. The first of its `columns` holds the name of the dropped table.
    fn reinsertions(
        &self,
        connection: &Connection,
        internal_table: &str,
        columns: &[&str],
    ) -> Result<Vec<String>, SqliteError> {
        let lookup = format!("SELECT 1 FROM main.sqlite_schema WHERE name = '{internal_table}'");
        if !exists(connection, &lookup)? {
            return Ok(Vec::new());
        }
        let values: Vec<_> = columns.iter().map(|column| format!("quote({column})")).collect();
        let query = format!(
            "SELECT {} FROM main.{internal_table} WHERE {} = {} ORDER BY rowid",
            values.join(" || ', ' || "),
            columns[0],
            quote_text(&self.table.name)
        );
        let rows = query_texts(connection, &query)?.into_iter();
        Ok(rows.map(|[row]| format!("INSERT INTO main.{internal_table} VALUES ({row})")).collect())
    }
}

/// The definition of the table that a statement names, which must be an ordinary one.
fn stored_definition(
    connection: &Connection,
    statement: &AlterColumn,
) -> Result<String, SqliteError> {
    let (name, literal) = (&statement.table, quote_text(&statement.table));
    let temporary =
        format!("SELECT 1 FROM sqlite_temp_schema WHERE tbl_name = {literal} COLLATE NOCASE");
    if exists(connection, &temporary)? {
        return Err(error(format!(
            "cannot alter {name}: ALTER COLUMN ... TO does not support temporary tables or \
             triggers; drop them first"
        )));
    }
    if let Some(schema) = &statement.schema
        && !schema.eq_ignore_ascii_case("main")
    {
        return Err(error(format!("no such table: {schema}.{name}")));
    }
    let query = format!(
        "SELECT name, sql, iif(type = 'table' AND rootpage = 0, 'virtual table', type) \
         FROM main.sqlite_schema WHERE type IN ('table', 'view') AND name = {literal} COLLATE NOCASE"
    );
    let Some([name, sql, kind]) = query_texts(connection, &query)?.pop() else {
        return Err(error(format!("no such table: {name}")));
    };
    if kind != "table" || Catalog::of(connection).is_internal(&name) {
        return Err(error(format!("{kind} {name} may not be altered")));
    }
    Ok(sql)
}

fn saved_column(position: usize) -> String {
    format!("c{position}")
}

/// Whether an internal query returns a row.
pub(super) fn exists(connection: &Connection, query: &str) -> Result<bool, SqliteError> {
    PreparedStatement::internal(connection, query)?.step()
}

/// Runs an internal query on the schema, all of whose values are texts.
pub(super) fn query_texts<const COLUMNS: usize>(
    connection: &Connection,
    query: &str,
) -> Result<Vec<[String; COLUMNS]>, SqliteError> {
    let mut statement = PreparedStatement::internal(connection, query)?;
    let mut rows = Vec::new();
    while statement.step()? {
        let mut row = [const { String::new() }; COLUMNS];
        for (column, text) in row.iter_mut().enumerate() {
            let ValueRef::Text(bytes) = statement.value(column) else {
                return Err(unreadable_schema());
            };
            text.push_str(str::from_utf8(bytes).map_err(|_| unreadable_schema())?);
        }
        rows.push(row);
    }
    Ok(rows)
}

fn unreadable_schema() -> SqliteError {
    error("a definition in sqlite_schema is malformed or not UTF-8; rebuild the table instead")
}

pub(super) fn error(message: impl Into<String>) -> SqliteError {
    SqliteError { code: ffi::SQLITE_ERROR, message: message.into() }
}
