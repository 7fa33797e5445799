//! Stores the index of the last applied entry in page 1 of the database file, where no tool shows it.
//!
//! SQLite reserves bytes 72 to 91 of the file and leaves them unchanged, except that VACUUM clears them. We write bytes
//! 80 to 91, within the transaction of the entry they refer to:
//!
//! | bytes | what |
//! |---|---|
//! | 80–87 | index of the last entry that was applied, big-endian |
//! | 88–91 | the file ID, a random number that is the same on all nodes |

#![expect(unsafe_code, reason = "writes header bytes that SQLite's API does not expose")]

use std::ffi::c_int;

use rusqlite::{Connection, OptionalExtension as _, ffi};

use crate::error::SqliteError;

/// The bytes of the file that SQLite reserves.
pub(crate) const RESERVED: std::ops::Range<usize> = 72..92;

/// SQL expression for the bytes of page 1; SQL counts from 1.
const MARK_BYTES: &str = "substr(data, 81, 12)";

/// SQL expression for SQLite's change counter.
const CHANGE_COUNTER: &str = "substr(data, 25, 4)";

/// The applied index and the file ID, as stored in the header of a database file.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Mark {
    /// The last entry that was applied.
    pub index: u64,
    /// The file ID.
    pub file: u32,
}

unsafe extern "C" {
    fn rq_write_reserved(database: *mut ffi::sqlite3, numbers: *const u32) -> c_int;
}

impl Mark {
    /// Whether the bytes are zero: the file is new, or was rebuilt by VACUUM.
    pub fn is_cleared(self) -> bool {
        self == Self::default()
    }

    /// The offset of the mark in the file.
    pub(crate) const OFFSET: u64 = 80;

    /// Encodes the mark as it is stored in the file.
    pub(crate) fn to_bytes(self) -> [u8; 12] {
        let mut bytes = [0; 12];
        bytes[..8].copy_from_slice(&self.index.to_be_bytes());
        bytes[8..].copy_from_slice(&self.file.to_be_bytes());
        bytes
    }

    /// Reads the mark, within the connection's current transaction if it has one.
    ///
    /// # Errors
    /// SQLite reports an error.
    pub(crate) fn read(connection: &Connection) -> Result<Self, SqliteError> {
        Ok(Self::from_bytes(bytes_at(MARK_BYTES, connection)?))
    }

    /// Like [`Self::read`], and keeps the statement compiled. The connection must not be the writer.
    ///
    /// # Errors
    /// SQLite reports an error.
    pub(crate) fn read_cached(connection: &Connection) -> Result<Self, SqliteError> {
        let mut statement = connection.prepare_cached(&query_for(MARK_BYTES))?;
        Ok(Self::from_bytes(bytes_from(&mut statement)?))
    }

    /// Decodes the mark from page 1, given from its first byte on.
    pub fn from_page(page: &[u8]) -> Self {
        let bytes = page.get(80..).and_then(|bytes| bytes.first_chunk());
        Self::from_bytes(bytes.copied().unwrap_or_default())
    }

    fn from_bytes([a, b, c, d, e, f, g, h, i, j, k, l]: [u8; 12]) -> Self {
        Self {
            index: u64::from_be_bytes([a, b, c, d, e, f, g, h]),
            file: u32::from_be_bytes([i, j, k, l]),
        }
    }

    /// Writes a cleared mark into the WAL, in a separate transaction. This must precede the first mark written to a
    /// cleared header: the header in the database file itself may stay cleared for a long time, and the check in
    /// `pairing` would otherwise reject the WAL. Nothing may be checkpointed in between.
    ///
    /// # Errors
    /// SQLite reports an error; nothing was changed.
    pub(crate) fn write_cleared(writer: &Connection) -> Result<(), SqliteError> {
        writer.execute_batch("BEGIN IMMEDIATE")?;
        let written = Self::default().write(writer);
        let shown = written.and_then(|()| Ok(writer.execute_batch("COMMIT")?));
        if shown.is_err() && !writer.is_autocommit() {
            writer.execute_batch("ROLLBACK")?;
        }
        shown
    }

    /// Writes the mark. A write transaction must be open on the connection.
    ///
    /// # Errors
    /// SQLite reports an error.
    pub(crate) fn write(self, writer: &Connection) -> Result<(), SqliteError> {
        debug_assert!(!writer.is_autocommit(), "it belongs to the transaction of an entry");
        let [a, b, c, d, e, f, g, h] = self.index.to_be_bytes();
        let numbers =
            [u32::from_be_bytes([a, b, c, d]), u32::from_be_bytes([e, f, g, h]), self.file];
        // SAFETY: the handle is used only for the next call while the connection is borrowed.
        let database = unsafe { writer.handle() };
        // SAFETY: the connection is alive and used by this thread; three numbers are read.
        let code = unsafe { rq_write_reserved(database, numbers.as_ptr()) };
        if code == ffi::SQLITE_OK {
            return Ok(());
        }
        Err(SqliteError { code, message: ffi::code_to_str(code).to_owned() })
    }
}

/// Derives a file ID from the seed or the membership of the entry that assigns it. The result is never 0.
pub fn file_id_from(bytes: &[u8]) -> u32 {
    let hash = twox_hash::XxHash3_128::oneshot(bytes);
    u32::try_from(hash >> 96).unwrap_or_default().max(1)
}

/// Reads SQLite's file change counter. Each program that changes the file increments it once, however much it writes.
///
/// # Errors
/// SQLite reports an error.
pub(crate) fn change_counter(connection: &Connection) -> Result<u32, SqliteError> {
    Ok(u32::from_be_bytes(bytes_at(CHANGE_COUNTER, connection)?))
}

/// Bytes of page 1; zeros if there is none.
fn bytes_at<const N: usize>(place: &str, connection: &Connection) -> Result<[u8; N], SqliteError> {
    bytes_from(&mut connection.prepare(&query_for(place))?)
}

fn query_for(place: &str) -> String {
    format!("SELECT {place} FROM sqlite_dbpage WHERE pgno = 1")
}

fn bytes_from<const N: usize>(
    statement: &mut rusqlite::Statement<'_>,
) -> Result<[u8; N], SqliteError> {
    let bytes: Option<Vec<u8>> = statement.query_row([], |row| row.get(0)).optional()?;
    Ok(bytes.and_then(|bytes| bytes.try_into().ok()).unwrap_or([0; N]))
}
