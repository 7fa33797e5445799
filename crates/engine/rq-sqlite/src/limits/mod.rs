//! Limits of every connection.

pub(crate) mod cost;
pub(crate) mod meter;

use std::time::Duration;

/// The longest text, blob, row or SQL text on any connection, in bytes (128 MiB). For longer ones SQLite reports
/// `string or blob too big`. Values are held in memory several times over while they are computed, stored and returned,
/// so SQLite's own limit of 10⁹ bytes would let one statement use up all memory.
pub(crate) const LONGEST_VALUE: i32 = 128 << 20;

/// The longest SQL text in bytes, however many statements it holds.
pub const LONGEST_TEXT: usize = LONGEST_VALUE.unsigned_abs() as usize;

/// The longest pattern of LIKE and GLOB in bytes, SQLite's own limit. For longer ones SQLite reports `LIKE or GLOB
/// pattern too complex`.
pub(crate) const LONGEST_PATTERN: i32 = 50_000;

/// The longest pattern for entries applied under rules 1.
pub(crate) const LONGEST_PATTERN_OF_RULES_1: i32 = 4096;

/// How long a connection waits for a lock. No connection in this process holds one for long, but another process that
/// reads the file may, while it recovers the WAL.
pub(crate) const BUSY_TIMEOUT: Duration = Duration::from_secs(5);
