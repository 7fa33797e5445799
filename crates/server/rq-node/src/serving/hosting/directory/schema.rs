//! The tables that store directories. They are a stored format, which `crates/hosting/README.md` describes.
//!
//! The triggers in `tables.sql` count the used space, and keep one rule: *a chunk that begins at or after the end of its
//! file is garbage, and is deleted before the file grows over it.* So a large file can be truncated or removed at once,
//! and its inode number reused, while `sweep.rs` frees its chunks in steps.

use rq_mount_protocol::directory::{
    APPLICATION_ID, CHUNK_BYTES, FORMAT_VERSION, RECORD_BYTES, Version,
};
use rq_sql::{Statement, Value};

const _: () = assert!(CHUNK_BYTES == 16384 && RECORD_BYTES == 512, "tables.sql has these numbers");

/// Selects the rows of [`ControlRow`]. The argument says whether the table `deployment` exists.
pub(super) fn control_rows(has_deployments: bool) -> String {
    let revision = if has_deployments {
        "(SELECT revision FROM deployment WHERE directory = id)"
    } else {
        "0"
    };
    format!(
        "SELECT number, name, state, id, epoch, serial, previous_epoch, quota, used, local, {revision} FROM directory"
    )
}

/// The life cycle of a directory's tables.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum State {
    Staged,
    Active,
    /// The tables are being emptied, and are then dropped.
    Removed,
}

/// A row of the table `directory`.
#[derive(Clone, Debug)]
pub(super) struct ControlRow {
    pub(super) tables: Tables,
    pub(super) name: String,
    pub(super) state: State,
    pub(super) id: u64,
    pub(super) version: Version,
    pub(super) previous_epoch: u64,
    pub(super) limit: u64,
    pub(super) used: u64,
    /// The local patterns, one per line.
    pub(super) local: String,
    /// The revision of the deployment; 0 for none.
    pub(super) deployment: u64,
}

impl ControlRow {
    pub(super) fn parse(mut row: Row) -> Self {
        Self {
            tables: Tables(row.small()),
            name: row.text(),
            state: match row.text().as_str() {
                "staged" => State::Staged,
                "removed" => State::Removed,
                _ => State::Active,
            },
            id: row.number(),
            version: Version { epoch: row.number(), serial: row.number() },
            previous_epoch: row.number(),
            limit: row.size(),
            used: row.size(),
            local: row.text(),
            deployment: row.number(),
        }
    }
}

/// The values of a result row, which are read from left to right. A value of another type reads as zero or as empty.
pub(super) struct Row(pub(super) std::vec::IntoIter<Value>);

impl Row {
    pub(super) fn number(&mut self) -> u64 {
        if let Some(Value::Integer(it)) = self.0.next() { it.cast_unsigned() } else { 0 }
    }

    /// Reads a number of bytes, capped so that sums cannot overflow even if a loaded database is damaged.
    pub(super) fn size(&mut self) -> u64 {
        self.number().min(1 << 52)
    }

    pub(super) fn small(&mut self) -> u32 {
        self.number().try_into().unwrap_or_default()
    }

    pub(super) fn bytes(&mut self) -> Vec<u8> {
        if let Some(Value::Blob(it) | Value::Text(it)) = self.0.next() { it } else { Vec::new() }
    }

    fn text(&mut self) -> String {
        String::from_utf8(self.bytes()).unwrap_or_default()
    }
}

/// The number in the names of one directory's tables.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Tables(pub(super) u32);

impl Tables {
    /// Builds a statement in which `#` means the number.
    pub(super) fn sql(self, template: &str, values: impl IntoIterator<Item = Value>) -> Statement {
        Statement::with(template.replace('#', &self.0.to_string()), values)
    }

    /// Builds a statement that fails its transaction unless the query `SELECT 1 FROM {rows}` returns a row.
    pub(super) fn require(self, rows: &str, values: impl IntoIterator<Item = Value>) -> Statement {
        self.sql(
            &format!("INSERT INTO garbage SELECT NULL, 0 WHERE NOT EXISTS (SELECT 1 FROM {rows})"),
            values,
        )
    }

    pub(super) fn create(self) -> Statement {
        self.sql(include_str!("tables.sql"), [])
    }
}

/// Stores the bits of an unsigned number.
pub(super) fn integer(number: impl Into<u64>) -> Value {
    Value::Integer(number.into().cast_signed())
}

/// The ID of the chunk that holds a byte of a file.
pub(super) fn chunk_id(inode: u32, offset: u64) -> u64 {
    u64::from(inode) << 32 | (offset / u64::from(CHUNK_BYTES))
}

/// Whether a database can become one of directories. Chunks are spliced as text, which keeps their bytes only in UTF-8.
pub(super) fn is_vacant(own_tables: u32) -> String {
    format!(
        "(SELECT count(*) FROM sqlite_schema WHERE name NOT GLOB 'sqlite_*') = {own_tables} AND hex('a') = '61'"
    )
}

/// The statements that make an empty database one of directories.
pub(super) fn initialize() -> Vec<Statement> {
    vec![
        Statement::new(
            "CREATE TABLE garbage(number, inode, PRIMARY KEY(number, inode)) WITHOUT ROWID",
        ),
        Tables(0).require(&format!("sqlite_schema WHERE {}", is_vacant(1)), []),
        Statement::new(
            "CREATE TABLE directory(number INTEGER PRIMARY KEY, name, state, id UNIQUE, epoch, serial NOT NULL, \
             previous_epoch, quota NOT NULL, used NOT NULL, files, local)",
        ),
        Statement::new(
            "CREATE UNIQUE INDEX directory_name ON directory(name) WHERE state = 'active'",
        ),
        Statement::new(format!("PRAGMA application_id = {APPLICATION_ID}")),
        Statement::new(format!("PRAGMA user_version = {FORMAT_VERSION}")),
    ]
}
