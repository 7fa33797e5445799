//! The header that a stopped mount leaves in the WAL index.
//!
//! A transaction begins with a lock, and SQLite takes every error of that lock for contention. Once
//! the mount is gone, a statement would retry for ten seconds, or report "database is locked". But
//! SQLite checks the version of the index before it locks, and fails at once with `SQLITE_CANTOPEN`.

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
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum IndexPhase {
    Open,
    Closing,
    Closed,
}
