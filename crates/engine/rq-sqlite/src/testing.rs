//! Helpers shared by the tests of this crate: databases in temporary directories, a sink that collects. Compiled for
//! tests only.

use std::{path::PathBuf, time::Duration};

use rq_sql::{
    Column, End, Outcome, ResultSink, Rights, Rows, SinkError, Statement, Value, ValueRef,
};
use tempfile::TempDir;

use crate::{
    apply::writer::WriterParts,
    database::{Parts, open_parts},
    entry::EntryId,
    error::SqliteError,
    file::state::{self, StateLocation},
    library::prepare_library,
    options::Options,
    read::query::{Query, QueryEnd},
    read::readers::{QueryError, Readers},
};

/// A database on disk whose writer is used by plain SQL, without entries.
pub(crate) struct BareDatabase {
    pub(crate) parts: Parts,
    pub(crate) options: Options,
    pub(crate) directory: TempDir,
}

impl BareDatabase {
    pub(crate) fn new() -> Self {
        let directory = tempfile::tempdir().unwrap();
        let options = options_in(&directory);
        Self { parts: open_parts(&options).unwrap(), options, directory }
    }

    pub(crate) fn with(sql: &str) -> Self {
        let bare = Self::new();
        bare.write(sql);
        bare
    }

    /// Runs SQL on the writer connection.
    pub(crate) fn write(&self, sql: &str) {
        self.parts.writer.connection.execute_batch(sql).unwrap();
    }

    /// Runs SQL as one transaction that also records an entry.
    pub(crate) fn apply(&mut self, index: u64, sql: &str) {
        self.write("BEGIN IMMEDIATE");
        self.write(sql);
        set_applied(&mut self.parts.writer, index).unwrap();
        self.write("COMMIT");
    }

    /// Runs a query on the writer connection, and returns its single value as text.
    pub(crate) fn ask(&self, sql: &str) -> String {
        let value: rusqlite::types::Value =
            self.parts.writer.connection.query_row(sql, [], |row| row.get(0)).unwrap();
        match value {
            rusqlite::types::Value::Null => "NULL".to_owned(),
            rusqlite::types::Value::Integer(integer) => integer.to_string(),
            rusqlite::types::Value::Real(real) => real.to_string(),
            rusqlite::types::Value::Text(text) => text,
            rusqlite::types::Value::Blob(blob) => format!("{blob:02x?}"),
        }
    }

    /// Closes everything and opens it again.
    pub(crate) fn reopen(mut self) -> Self {
        let found = state::inspect(&self.parts.writer.connection, &self.options.path).unwrap();
        if found == StateLocation::Unmarked {
            self.apply(1, "SELECT 1");
        }
        let Self { parts, options, directory } = self;
        drop(parts);
        Self { parts: open_parts(&options).unwrap(), options, directory }
    }
}

/// Records an entry of term 1 within the running transaction.
pub(crate) fn set_applied(writer: &mut WriterParts, index: u64) -> Result<(), SqliteError> {
    let id = EntryId { term: 1, index };
    writer.readers.metadata().begin(id, None, None, 1).unwrap();
    writer.state.set_applied(&writer.connection, id, 1)
}

pub(crate) fn options_in(directory: &TempDir) -> Options {
    let path = |name: &str| -> PathBuf { directory.path().join(name) };
    Options::new(path("db.sqlite"), path("scratch"))
}

/// A stock in-memory connection.
pub(crate) fn plain_connection() -> rusqlite::Connection {
    prepare_library().unwrap();
    rusqlite::Connection::open_in_memory().unwrap()
}

/// Collects results as data; refuses a row beyond `most_rows` of a statement.
#[derive(Debug)]
pub(crate) struct Collected {
    pub(crate) outcomes: Vec<Outcome>,
    pub(crate) running: Option<Rows>,
    pub(crate) most_rows: usize,
}

impl Default for Collected {
    fn default() -> Self {
        Self { outcomes: Vec::new(), running: None, most_rows: usize::MAX }
    }
}

impl ResultSink for Collected {
    fn columns(&mut self, columns: &[Column]) {
        assert!(self.running.is_none(), "columns twice");
        self.running = Some(Rows { columns: columns.to_vec(), rows: Vec::new() });
    }

    fn row(&mut self, row: &[ValueRef<'_>]) -> Result<(), SinkError> {
        let running = self.running.as_mut().expect("columns come first");
        assert_eq!(row.len(), running.columns.len());
        if running.rows.len() == self.most_rows {
            let kind = rq_sql::ErrorKind::ResultTooLarge;
            return Err(SinkError { kind, message: "too many rows".to_owned() });
        }
        running.rows.push(row.iter().map(|value| (*value).to_owned()).collect());
        Ok(())
    }

    fn end(&mut self, end: End, _: Duration) {
        let rows = self.running.take();
        self.outcomes.push(match end {
            End::Empty => Outcome::Empty,
            End::Done { last_insert_id, rows_affected } => {
                Outcome::Done { last_insert_id, rows_affected }
            }
            End::Rows => Outcome::Rows(rows.expect("rows have columns")),
            End::Error(error) => Outcome::Error(error),
        });
    }

    fn reset(&mut self) {
        *self = Self { most_rows: self.most_rows, ..Self::default() };
    }
}

/// Runs a query to its end and collects the results.
pub(crate) fn collect(readers: &Readers, query: &Query<'_>) -> Result<Vec<Outcome>, QueryError> {
    let mut sink = Collected::default();
    assert_eq!(readers.query(query, &mut sink)?, QueryEnd::Done);
    Ok(sink.outcomes)
}

/// Runs statement strings without parameters.
pub(crate) fn read(readers: &Readers, sql: &[&str]) -> Vec<Outcome> {
    let statements: Vec<_> = sql.iter().copied().map(Statement::new).collect();
    collect(readers, &Query::new(&statements, &Rights::Unrestricted)).unwrap()
}

/// The values of a result, or the message of its error.
pub(crate) fn values(outcome: &Outcome) -> Result<Vec<Vec<Value>>, &str> {
    match outcome {
        Outcome::Rows(rows) => Ok(rows.rows.clone()),
        Outcome::Error(error) => Err(&error.message),
        Outcome::Empty | Outcome::Done { .. } => Ok(Vec::new()),
    }
}

/// The single value of a result.
pub(crate) fn single(outcome: &Outcome) -> Result<Value, &str> {
    values(outcome).map(|rows| rows[0][0].clone())
}

/// The seed of a randomized test, which is printed: 42, or what the environment says.
pub(crate) fn seed() -> u64 {
    let seed = std::env::var("RQ_SEED").ok().and_then(|seed| seed.parse().ok()).unwrap_or(42);
    println!("RQ_SEED={seed}");
    seed
}

/// A seeded pseudo-random number generator.
pub(crate) struct SplitMix(pub(crate) u64);

impl SplitMix {
    pub(crate) fn next(&mut self) -> u64 {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mut word = self.0;
        word = (word ^ (word >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        word = (word ^ (word >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        word ^ (word >> 31)
    }

    pub(crate) fn below(&mut self, bound: u64) -> u64 {
        self.next() % bound
    }
}
