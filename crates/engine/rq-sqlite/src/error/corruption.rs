//! Counts the signs of corruption that this process has met, on any connection.
//!
//! A sign proves nothing: SQL can raise `SQLITE_CORRUPT` on an intact file, and the file may be an
//! upload. It only tells a node when a check of its database is worth the effort. The counters
//! belong to the process, so that they also cover the connections that read copies for backups.

use std::sync::atomic::{AtomicU64, Ordering};

static ERRORS: AtomicU64 = AtomicU64::new(0);
static CHECKS: AtomicU64 = AtomicU64::new(0);

/// The counters at one moment. Only their changes have a meaning.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct CorruptionSigns {
    /// How often SQLite has reported corruption, as an error or as the result of a check.
    pub errors: u64,
    /// How often a client has run `PRAGMA integrity_check` without an argument. Other checks do not
    /// count, because applications and tools run those routinely.
    pub checks: u64,
}

impl CorruptionSigns {
    /// Reads the counters.
    pub fn current() -> Self {
        Self { errors: ERRORS.load(Ordering::Relaxed), checks: CHECKS.load(Ordering::Relaxed) }
    }
}

pub(crate) fn count_error() {
    ERRORS.fetch_add(1, Ordering::Relaxed);
}

pub(crate) fn count_check() {
    CHECKS.fetch_add(1, Ordering::Relaxed);
}
