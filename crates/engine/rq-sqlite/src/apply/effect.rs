//! Supports the assertion that the entry of a transaction has exactly the effect of its dry run.
//!
//! Debug builds compare the rows of all tables, including those in which virtual tables keep their content. So every
//! test, simulation and fuzzer that commits a transaction checks this invariant.

use rq_sql::{ResultSink as _, frozen::quoting::quote_identifier};
use rusqlite::Connection;

use crate::{error::SqliteError, statement::prepared::PreparedStatement, transcript::Digester};

/// The size of the largest database that is compared.
const PAGES_MAX: u32 = 400;

/// A digest of all rows, as the open transaction sees them; `None` in a release build, or if the database is large or
/// cannot be read.
///
/// # Errors
/// A local failure has ended the transaction.
pub(super) fn digest(connection: &Connection) -> Result<Option<u64>, SqliteError> {
    if !cfg!(debug_assertions) {
        return Ok(None);
    }
    match read(connection) {
        Err(_) if !connection.is_autocommit() => Ok(None),
        digest => digest,
    }
}

fn read(connection: &Connection) -> Result<Option<u64>, SqliteError> {
    let pages: u32 = connection.pragma_query_value(None, "page_count", |row| row.get(0))?;
    if pages > PAGES_MAX {
        return Ok(None);
    }
    let mut tables = connection.prepare("SELECT name FROM main.sqlite_schema WHERE type = 'table' AND rootpage UNION SELECT 'sqlite_schema'")?;
    let mut digester = Digester::new(None);
    for table in tables.query_map([], |row| row.get::<_, String>(0))? {
        let sql = format!("SELECT * FROM main.{} NOT INDEXED", quote_identifier(&table?));
        let mut rows = PreparedStatement::internal(connection, &sql)?;
        digester.columns(rows.columns());
        while rows.step()? {
            let row: Vec<_> = (0..rows.column_count()).map(|column| rows.value(column)).collect();
            drop(digester.row(&row));
        }
    }
    Ok(Some(digester.finish()))
}
