//! Decides when a query must stop, and explains its errors.

use std::{
    sync::{
        Mutex, MutexGuard,
        atomic::{AtomicBool, Ordering},
    },
    time::{Duration, Instant},
};

use rq_sql::{ErrorKind, Origin, ResultSink, SqlError};
use rq_sync::lock;
use rusqlite::ffi;

use super::Query;
use crate::{
    error::SqliteError, limits::cost, memory, read::readers::CancelFlag,
    statement::prepared::PreparedStatement, vfs::disk_full,
};

/// The minimum number of VM steps charged for each statement against the allowance: compiling and encoding cost time as
/// well.
const STEPS_PER_STATEMENT: u64 = 500;

/// The VM steps between two calls of the progress handler, as installed by the pool.
const STEPS_PER_CHECK: u64 = 1000;

/// A step allowance also ends after this time, because [`cost`] does not count all work.
const ALLOWANCE_TIME: Duration = Duration::from_millis(100);

/// How often a query that waits for its client checks whether it must stop.
const PAUSE_POLL_INTERVAL: Duration = Duration::from_millis(50);

/// Why a query was stopped from outside.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum StopReason {
    /// The query's deadline has passed.
    Deadline,
    /// The query's client has cancelled it.
    Cancelled,
    /// The query kept the WAL from restarting for too long, or the pool is being drained or closed.
    Revoked,
    /// A large write needs the query's memory.
    Displaced,
    /// The query used up its allowance.
    Allowance,
}

impl StopReason {
    pub(super) fn into_sql_error(self) -> SqlError {
        let (kind, message) = match self {
            Self::Deadline => (ErrorKind::Timeout, "query timeout"),
            Self::Cancelled => (ErrorKind::Cancelled, "query cancelled"),
            Self::Revoked => (
                ErrorKind::Cancelled,
                "query cancelled by the server: it held up the write-ahead log for too long, or the \
                 database is being replaced or closed",
            ),
            Self::Displaced => (
                ErrorKind::Cancelled,
                "query cancelled by the server: a large write needs its memory; try again later",
            ),
            Self::Allowance => (ErrorKind::Cancelled, "query yielded"),
        };
        SqlError::new(kind, message.to_owned(), Origin::Read)
    }
}

/// Decides when to stop the query on one connection. The progress handler calls it while a statement runs.
#[derive(Debug, Default)]
pub(crate) struct QueryControl {
    limits: Mutex<Limits>,
    revoked: AtomicBool,
}

#[derive(Debug, Default)]
struct Limits {
    deadline: Option<Instant>,
    /// The time from the start of the query to its first deadline.
    timeout: Option<Duration>,
    cancel: Option<CancelFlag>,
    allowance: Option<u64>,
    /// When the progress handler was first called with an allowance.
    first_check: Option<Instant>,
    stopped: Option<StopReason>,
    /// How many allocations of this thread had failed when the query began.
    failed_allocations: u64,
    /// How many writes of this thread had found no space when the query began.
    refused_writes: u64,
    /// The maximum number of bytes that the query may write to temporary files; 0 means no limit.
    temporary_bytes: u64,
}

impl QueryControl {
    /// Begins a query under its limits.
    pub(super) fn start(&self, query: &Query<'_>, temporary_bytes: u64) {
        *self.limits() = Limits {
            deadline: query.deadline,
            timeout: query.deadline.map(|end| end.saturating_duration_since(Instant::now())),
            cancel: query.cancel.clone(),
            allowance: query.step_allowance,
            first_check: None,
            stopped: None,
            failed_allocations: memory::failed_allocations(),
            refused_writes: disk_full::refused_writes(),
            temporary_bytes,
        };
    }

    /// Ends the query, and removes its limits from the connection.
    pub(crate) fn clear(&self) {
        *self.limits() = Limits::default();
        self.revoked.store(false, Ordering::Relaxed);
    }

    /// Stops the query from another thread.
    pub(crate) fn revoke(&self) {
        self.revoked.store(true, Ordering::Relaxed);
    }

    /// Whether [`Self::revoke`] was called.
    pub(crate) fn is_revoked(&self) -> bool {
        self.revoked.load(Ordering::Relaxed)
    }

    /// The progress handler: whether the running statement must stop.
    pub(crate) fn must_stop(&self) -> bool {
        self.check_limits(STEPS_PER_CHECK).is_some()
    }

    /// Checks whether the next statement may start.
    pub(super) fn check(&self) -> Option<StopReason> {
        self.check_limits(STEPS_PER_STATEMENT)
    }

    /// Ends the allowance if the work within steps has exceeded its limit.
    pub(super) fn check_cost(&self) {
        if cost::is_exhausted() {
            self.limits().stopped.get_or_insert(StopReason::Allowance);
        }
    }

    pub(super) fn stopped(&self) -> Option<StopReason> {
        self.limits().stopped
    }

    fn check_limits(&self, steps: u64) -> Option<StopReason> {
        let mut limits = self.limits();
        if limits.stopped.is_none() {
            limits.stopped = if self.revoked.load(Ordering::Relaxed) {
                Some(StopReason::Revoked)
            } else if limits.cancel.as_ref().is_some_and(CancelFlag::is_cancelled) {
                Some(StopReason::Cancelled)
            } else if limits.deadline.is_some_and(|deadline| Instant::now() >= deadline) {
                Some(StopReason::Deadline)
            } else if memory::must_yield_to_write() {
                Some(StopReason::Displaced)
            } else {
                limits.spend(steps)
            };
        }
        limits.stopped
    }

    /// Locks the limits.
    fn limits(&self) -> MutexGuard<'_, Limits> {
        lock(&self.limits)
    }

    /// Waits for a slow client. The query keeps its snapshot and its memory meanwhile, so every
    /// reason to stop still applies, except for the deadline.
    pub(super) fn pause(&self, sink: &mut dyn ResultSink) -> Result<(), StopReason> {
        self.limits().deadline = None;
        while !sink.wait_for_client(PAUSE_POLL_INTERVAL) {
            if let Some(reason) = self.check() {
                return Err(reason);
            }
        }
        let mut limits = self.limits();
        limits.deadline = limits.timeout.map(|timeout| Instant::now() + timeout);
        Ok(())
    }

    /// Adapts the error of a statement's first step. VACUUM begins by attaching a database, which the authorizer
    /// refuses; the client should see the error of any other write.
    pub(super) fn explain_start(
        &self,
        statement: &PreparedStatement,
        mut error: SqliteError,
    ) -> SqlError {
        if error.primary() == ffi::SQLITE_AUTH && !statement.is_read_only() {
            error.code = ffi::SQLITE_READONLY;
        }
        self.explain(error)
    }

    /// Converts SQLite's error to the one that the client sees.
    pub(super) fn explain(&self, error: SqliteError) -> SqlError {
        if error.primary() == ffi::SQLITE_INTERRUPT
            && let Some(stop) = self.stopped()
        {
            return stop.into_sql_error();
        }
        let limits = self.limits();
        let failed_allocations = limits.failed_allocations;
        let bytes = limits.temporary_bytes;
        let disk_is_full = limits.refused_writes != disk_full::refused_writes();
        drop(limits);
        if error.primary() == ffi::SQLITE_FULL && !disk_is_full && bytes > 0 {
            return temporary_files_exceed(bytes);
        }
        let mut error = error.with_refused_size(failed_allocations).into_sql_error(Origin::Read);
        if error.kind == ErrorKind::ReadOnly {
            "attempt to change database via query operation".clone_into(&mut error.message);
        }
        error
    }
}

impl Limits {
    fn spend(&mut self, steps: u64) -> Option<StopReason> {
        let allowance = self.allowance.as_mut()?;
        if steps == STEPS_PER_CHECK
            && self.first_check.get_or_insert_with(Instant::now).elapsed() > ALLOWANCE_TIME
        {
            return Some(StopReason::Allowance);
        }
        match allowance.checked_sub(steps) {
            Some(left) => {
                *allowance = left;
                None
            }
            None => Some(StopReason::Allowance),
        }
    }
}

/// The error for a statement that wrote more to temporary files than its request may.
fn temporary_files_exceed(bytes: u64) -> SqlError {
    let message = format!(
        "query stopped: its request needs more than {bytes} bytes of temporary files, the limit of one request"
    );
    SqlError::new(ErrorKind::Budget, message, Origin::Read)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_allowance_ends_when_its_steps_are_slow() {
        let mut limits = Limits {
            allowance: Some(u64::MAX),
            first_check: Instant::now().checked_sub(2 * ALLOWANCE_TIME),
            ..Limits::default()
        };
        assert!(matches!(limits.spend(STEPS_PER_CHECK), Some(StopReason::Allowance)));
    }
}
