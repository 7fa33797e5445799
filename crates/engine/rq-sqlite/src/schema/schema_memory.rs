//! Limits the memory of the schema, of which every connection holds a parsed copy.
//!
//! The limits apply only where the memory for a write is less than the default.

use std::sync::atomic::{AtomicU64, Ordering};

use rusqlite::{Connection, ffi};

use crate::{
    error::{LocalKind, SqliteError},
    file::{layout, raw::RawPages},
    memory::{self, Account, Charge, DEFAULT_MEMORY},
};

/// The memory of a parsed word or operator, in the densest SQL.
const TOKEN_BYTES: u64 = 64;

/// The number of read connections that any schema leaves.
const READERS_MIN: usize = 2;

/// The latest estimate for one database, which its writer and its readers share.
#[derive(Debug, Default)]
pub(crate) struct SchemaGauge(AtomicU64);

impl SchemaGauge {
    /// Records the estimate of the writer.
    pub(crate) fn set(&self, bytes: u64) {
        self.0.store(bytes, Ordering::Relaxed);
    }

    /// Records the estimate of a reader, which does not see the changes in progress.
    pub(crate) fn raise_to(&self, bytes: u64) {
        self.0.fetch_max(bytes, Ordering::Relaxed);
    }

    pub(crate) fn bytes(&self) -> u64 {
        self.0.load(Ordering::Relaxed)
    }

    /// The number of connections whose schemas fit into half of the memory for reads.
    pub(crate) fn affordable_readers(&self) -> usize {
        let count = memory::all_reads_bytes_max() / 2 / self.bytes().max(1);
        usize::try_from(count).unwrap_or(usize::MAX).max(READERS_MIN)
    }
}

/// The largest [`estimate`] that a write with this memory limit may cause.
pub(crate) fn limit(write_memory: u64) -> Option<u64> {
    (1..DEFAULT_MEMORY).contains(&write_memory).then_some(write_memory / 8)
}

/// Estimates the memory of the parsed schema from its text, so that all nodes agree.
pub(crate) fn estimate(connection: &Connection) -> Result<u64, SqliteError> {
    estimate_from(connection, "main", i64::MIN)
}

/// Like [`estimate`], for the definitions of a database from this row of its schema table on.
pub(crate) fn estimate_from(
    connection: &Connection,
    database: &str,
    first_row: i64,
) -> Result<u64, SqliteError> {
    let query = format!("SELECT sql FROM {database}.sqlite_schema WHERE rowid >= ?");
    zero_if_damaged(connection.prepare(&query).and_then(|mut definitions| {
        definitions
            .query_map([first_row], |row| {
                Ok(row.get_ref(0)?.as_bytes().map_or(0, estimate_definition))
            })?
            .sum()
    }))
}

/// The largest row ID in the schema table of a database.
pub(crate) fn last_row(connection: &Connection, database: &str) -> Result<i64, SqliteError> {
    let query = format!("SELECT ifnull(max(rowid), 0) FROM {database}.sqlite_schema");
    zero_if_damaged(connection.query_row(&query, [], |row| row.get(0)))
}

/// A damaged schema is reported to the client that uses it.
fn zero_if_damaged<T: Default>(result: rusqlite::Result<T>) -> Result<T, SqliteError> {
    match result.map_err(SqliteError::from) {
        Err(error) if error.local_kind().is_none_or(|kind| kind == LocalKind::Corrupt) => {
            Ok(T::default())
        }
        result => result,
    }
}

/// Approximates [`estimate`] without parsing the schema. Names and deleted text count too.
pub(crate) fn estimate_pages(pages: RawPages<'_>) -> Result<u64, SqliteError> {
    let mut bytes = 0;
    for number in layout::schema_pages(pages.count(), |number| pages.read(number))? {
        let page = pages.read(number)?;
        bytes += page.split(u8::is_ascii_control).map(estimate_definition).sum::<u64>();
    }
    Ok(bytes)
}

/// Refuses the memory to parse a schema far beyond `limit`, until the account is dropped.
pub(crate) fn parsing_account(limit: u64) -> Account {
    // A definition is held twice while it is parsed.
    Account::open(Charge::Values { large: 1, max_bytes: 2 * limit, overhead: 0 })
}

/// Counts words and operators without the tokenizer, whose changes must not change the apply rules.
fn estimate_definition(sql: &[u8]) -> u64 {
    let mut tokens = 0;
    let mut follows_word = false;
    for byte in sql {
        let is_word =
            byte.is_ascii_alphanumeric() || matches!(byte, b'_' | b'"' | b'\'' | b'`' | 0x80..);
        let begins_token = if is_word { !follows_word } else { !byte.is_ascii_whitespace() };
        tokens += u64::from(begins_token);
        follows_word = is_word;
    }
    sql.len() as u64 + tokens * TOKEN_BYTES
}

/// The error for a schema that exceeds its limit.
pub(crate) fn too_large() -> SqliteError {
    let message = "schema too large for the memory of the nodes: drop tables, views or triggers, \
                   move long lists of values into tables, or raise -limit-write-memory";
    SqliteError { code: ffi::SQLITE_TOOBIG, message: message.to_owned() }
}
