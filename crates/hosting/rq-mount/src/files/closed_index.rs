//! Makes the transactions that begin after a stop fail at once.
//!
//! A transaction begins with a lock, and SQLite takes every error of that lock for contention. A
//! statement would retry for ten seconds, or report "database is locked". The header of the WAL index
//! is read before that lock, so two headers are stored there in turn:
//!
//! 1. While the file server runs, an invalid one. SQLite gets the locks to recover the index, cannot
//!    get the size of the WAL, and fails with `SQLITE_IOERR`.
//! 2. Before the file server exits, one of an unknown version. SQLite fails with `SQLITE_CANTOPEN`.
//!    No path to `SQLITE_IOERR` remains once no lock can be granted.

const HEADER_WORDS: usize = 12;
/// The positions of the flag that marks the header as initialized, and of the checksum, in words.
const INITIALIZED: usize = 3;
const CHECKSUM: usize = 10;

/// Both copies of a valid header with version 0, which no SQLite supports.
pub(super) fn headers() -> Vec<u8> {
    let mut words = [0_u32; HEADER_WORDS];
    words[INITIALIZED] = u32::from_ne_bytes([1, 0, 0, 0]);
    let (mut first, mut second) = (0_u32, 0_u32);
    for [even, odd] in words[..CHECKSUM].as_chunks().0 {
        first = first.wrapping_add(*even).wrapping_add(second);
        second = second.wrapping_add(*odd).wrapping_add(first);
    }
    words[CHECKSUM..].copy_from_slice(&[first, second]);
    words.map(u32::to_ne_bytes).as_flattened().repeat(2)
}

/// How far the file server has come with closing the index.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum IndexPhase {
    Open,
    /// Waits for the end of a write transaction.
    Closing,
    /// The WAL is unreadable.
    Failing,
    Closed,
}
