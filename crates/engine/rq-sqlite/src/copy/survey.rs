//! Checks an immutable SQLite file, and counts its rows. A private copy with a WAL is checkpointed first.

use std::path::Path;

use rq_sql::{
    schema::{ObjectKind, SchemaObject, user_tables},
    tables::count_of,
    token::tokens,
};

use crate::{
    apply::foreign_keys::query_texts,
    connection::{Access, open_copy},
    copy::{
        adopt::{self, AdoptError},
        integrity::CheckReport,
    },
    error::SqliteError,
    library::prepare_library,
    schema::definitions::read_definitions,
};

/// A table and its number of rows; `None` if the module that stores them is missing here.
pub type TableRows = (String, Option<u64>);

/// Moves the committed content of the WAL into a database that no other process uses.
///
/// # Errors
/// The files are corrupt, or cannot be written.
pub fn checkpoint_file(path: &Path) -> Result<(), AdoptError> {
    prepare_library()?;
    let checkpoint = || -> Result<bool, SqliteError> {
        Ok(open_copy(path, Access::Write)?.query_row(
            "PRAGMA wal_checkpoint(TRUNCATE)",
            [],
            |row| row.get(0),
        )?)
    };
    let is_busy = checkpoint().map_err(|error| AdoptError::Sqlite(error.message))?;
    if is_busy { Err(AdoptError::Sqlite("database is locked".to_owned())) } else { Ok(()) }
}

/// Makes SQLite check the whole file, including indexes and constraints.
///
/// # Errors
/// The file is corrupt, or is not a database.
pub fn check_file(path: &Path) -> Result<(), AdoptError> {
    examine_file(path).map(|report| report.log())
}

/// Like [`check_file`], but returns what could not be verified instead of logging it.
///
/// # Errors
/// The file is corrupt, or is not a database.
pub fn examine_file(path: &Path) -> Result<CheckReport, AdoptError> {
    prepare_library()?;
    adopt::check(path)
}

/// Counts the rows of all tables.
///
/// # Errors
/// The file cannot be read.
pub fn count_rows(path: &Path) -> Result<Vec<TableRows>, AdoptError> {
    count_rows_if(path, |_| true)
}

/// Lists all tables like [`count_rows`], but counts the rows only of those with these names.
///
/// # Errors
/// The file cannot be read.
pub fn count_rows_of(path: &Path, tables: &[String]) -> Result<Vec<TableRows>, AdoptError> {
    count_rows_if(path, |name| tables.iter().any(|table| table.eq_ignore_ascii_case(name)))
}

fn count_rows_if(
    path: &Path,
    is_counted: impl Fn(&str) -> bool,
) -> Result<Vec<TableRows>, AdoptError> {
    let names = user_tables(&list_definitions(path)?);
    let connection = adopt::open(path)?;
    let count = |name: String| {
        if !is_counted(&name) {
            return (name, None);
        }
        let rows = connection.query_row(&count_of(&name), [], |row| row.get::<_, i64>(0));
        (name, rows.ok().and_then(|rows| u64::try_from(rows).ok()))
    };
    Ok(names.into_iter().map(count).collect())
}

/// Lists the objects in the schema.
///
/// # Errors
/// The file cannot be read.
pub fn list_definitions(path: &Path) -> Result<Vec<SchemaObject>, AdoptError> {
    prepare_library()?;
    let connection = adopt::open(path)?;
    read_definitions(&connection)
        .map_err(|error| AdoptError::Sqlite(SqliteError::from(error).message))
}

/// Runs a query whose values are all text.
///
/// # Errors
/// The file cannot be read, or the query fails.
pub fn query_file(path: &Path, sql: &str) -> Result<Vec<Vec<String>>, AdoptError> {
    prepare_library()?;
    let connection = adopt::open(path)?;
    query_texts(&connection, sql).map_err(|error| AdoptError::Sqlite(error.message))
}

/// The lowercase names of some tables, and of the views that name them, directly or through views.
pub(super) fn with_dependent_views(tables: &[String], schema: &[SchemaObject]) -> Vec<String> {
    let mut names: Vec<_> = tables.iter().map(|table| table.to_ascii_lowercase()).collect();
    loop {
        let is_listed = |name: &str| names.contains(&name.to_ascii_lowercase());
        let view = schema.iter().find(|object| {
            object.kind == ObjectKind::View
                && !is_listed(&object.name)
                && tokens(&object.sql)
                    .any(|token| token.name().is_some_and(|name| is_listed(&name)))
        });
        let Some(view) = view else { return names };
        names.push(view.name.to_ascii_lowercase());
    }
}

#[cfg(test)]
mod tests {
    use std::fs;

    use rusqlite::Connection;

    use super::*;

    #[test]
    fn the_shadow_tables_of_built_in_modules_are_those_that_sqlite_names() {
        let connection = crate::testing::plain_connection();
        let texts = |sql: &str| -> Vec<String> {
            let mut statement = connection.prepare(sql).unwrap();
            statement.query_map([], |row| row.get(0)).unwrap().map(Result::unwrap).collect()
        };
        let suffixes =
            "archive config content data docsize idx node parent rowid segdir segments stat";
        for module in texts("SELECT name FROM pragma_module_list") {
            // Some modules cannot be used in `CREATE VIRTUAL TABLE` at all.
            let create = |arguments: &str| {
                let sql = format!("CREATE VIRTUAL TABLE [T {module}] USING {module}({arguments})");
                connection.execute_batch(&sql).is_ok()
            };
            if !["a, b, c", "a, row", "a", ""].into_iter().any(create) {
                continue;
            }
            for suffix in suffixes.split(' ') {
                let sql = format!("CREATE TABLE IF NOT EXISTS [t {module}_{suffix}] (a)");
                connection.execute_batch(&sql).unwrap();
            }
        }

        let schema = read_definitions(&connection).unwrap();
        assert_eq!(user_tables(&schema), texts(rq_sql::tables::LIST_TABLES));
        let virtual_tables = rq_sql::schema::VirtualTables::of(&schema);
        for object in &schema {
            assert!(!virtual_tables.needs_extension(&object.name), "{}", object.name);
        }
    }

    #[test]
    fn a_file_is_checked_and_counted() {
        prepare_library().unwrap();
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("a?b%20.db");
        let connection = Connection::open(&path).unwrap();
        connection
            .execute_batch(
                "CREATE TABLE \"t \"\"1\"(a); INSERT INTO \"t \"\"1\" VALUES(1), (2);
                 CREATE INDEX i ON \"t \"\"1\"(a); CREATE TABLE sqliteish(a INTEGER PRIMARY KEY AUTOINCREMENT);
                 CREATE VIRTUAL TABLE f USING fts5(x); INSERT INTO f VALUES('hello');
                 CREATE VIEW v AS SELECT 1;",
            )
            .unwrap();
        drop(connection);
        check_file(&path).unwrap();
        let rows = |name: &str, rows| (name.to_owned(), Some(rows));
        let expected = [rows("f", 1), rows("sqliteish", 0), rows("t \"1", 2)];
        assert_eq!(count_rows(&path).unwrap(), expected);
        let counted = count_rows_of(&path, &["F".to_owned()]).unwrap();
        assert_eq!(counted[..2], [rows("f", 1), ("sqliteish".to_owned(), None)]);

        // Make one index entry point to a missing row.
        let mut bytes = fs::read(&path).unwrap();
        let length = bytes.len();
        bytes[length / 2..].fill(0);
        fs::write(&path, bytes).unwrap();
        check_file(&path).unwrap_err();
    }
}
