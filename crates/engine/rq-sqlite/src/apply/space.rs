//! Limits the disk space that an entry takes, from rules 10 on.
//!
//! An entry carries a [`SpaceLimit`], from which every node derives the same *budget*. Two counts
//! must each stay within that budget (`space.c`):
//!
//! - the distinct pages of the database that the entry writes, which no rollback to a savepoint
//!   lowers. They go into the WAL, and may then enlarge the file;
//! - the size of the statement journal and of the other temporary files.
//!
//! The first write beyond the budget fails, and the entry is run again with another [`Plan`]. If
//! the write belongs to the first request, its statement is replaced by an error. A later request
//! is *deferred* with all that follow it, and the leader proposes them again. So a request fails
//! only when it had the whole budget, and the entry as a whole has no more than that.
//!
//! A statement also fails if it enlarges the database into the last megabyte of the capacity. Even
//! a `DELETE` can do that, through a trigger.
//!
//! The budget assumes an empty WAL. A node whose WAL is in the way fails locally, and calls
//! [`Writer::empty_wal`](crate::Writer::empty_wal).
//!
//! [`Plan`]: crate::apply::plan::Plan

#![expect(unsafe_code, reason = "calls the functions of space.c")]

use std::{ffi::c_int, marker::PhantomData};

use rq_sql::{ErrorKind, Origin, SqlError};
use rusqlite::{Connection, ffi};

use crate::{entry::SpaceLimit, error::SqliteError, file::raw::RawPages, vfs::disk_full};

/// A statement journal of this size stays in memory.
const JOURNAL_IN_MEMORY_BYTES: u64 = 64 << 10;
/// The database never grows into this much of the capacity, so that a deletion always has space.
/// This is part of the apply rules.
const DELETION_RESERVE_BYTES: u64 = 1 << 20;
/// The WAL leaves this fraction of the space beside the database to other files.
const CHECKPOINT_MARGIN_DIVISOR: u64 = 4;

unsafe extern "C" {
    fn rq_limit_space(database: *mut ffi::sqlite3, budget: i64) -> c_int;
    fn rq_enter_space(database: *mut ffi::sqlite3, allowance: i64);
    safe fn rq_leave_space();
    fn rq_is_over_budget(database: *mut ffi::sqlite3) -> c_int;
    fn rq_has_used_budget(database: *mut ffi::sqlite3) -> c_int;
    fn rq_bytes_after_commit(database: *mut ffi::sqlite3) -> i64;
    fn rq_trim_wal(database: *mut ffi::sqlite3) -> c_int;
    #[cfg(feature = "testing")]
    fn rq_set_page_cache(database: *mut ffi::sqlite3, pages: c_int);
}

/// The limits on the disk space of the writer's transactions.
#[derive(Debug, Default)]
pub(crate) struct SpaceLimits {
    /// The limit of the next entry or trial.
    pub(crate) cluster: Option<SpaceLimit>,
    /// What this node's database and WAL may take together, if that is known.
    pub(crate) own_capacity: Option<u64>,
    /// The size of the database when the transaction began.
    database_bytes: u64,
}

impl SpaceLimits {
    /// Starts counting. The writer has just begun a transaction.
    pub(crate) fn start(&mut self, writer: &Connection) -> Result<(), SqliteError> {
        let Some(limit) = &self.cluster else { return Ok(()) };
        self.database_bytes = database_bytes(writer);
        SpaceCounter::of(writer).restart(limit.budget(self.database_bytes))
    }

    /// The error for the running statement, if the transaction has exceeded its budget.
    pub(crate) fn excess(&self, writer: &Connection) -> Option<SqlError> {
        let limit = self.cluster.as_ref()?;
        let exceeded = limit.exceeded(self.database_bytes);
        let size_max = limit.capacity.saturating_sub(DELETION_RESERVE_BYTES);
        let message = if SpaceCounter::of(writer).is_exceeded() {
            exceeded.to_string()
        } else if database_bytes(writer) > size_max.max(self.database_bytes) {
            format!(
                "database or disk is full: the request would enlarge the database, and node {} \
                 keeps its last {} kB for deletions. If a trigger or a full-text index writes \
                 during a DELETE, drop that first; see rqctl runbook full-disk",
                exceeded.node,
                exceeded.free / 1000
            )
        } else {
            return None;
        };
        Some(SqlError::new(ErrorKind::Budget, message, Origin::Write))
    }

    /// Fails as a full disk does if a commit would leave too little space for the next checkpoint,
    /// and an earlier checkpoint would help. After such a commit, the WAL could never be emptied.
    pub(crate) fn check_checkpoint_fits(&self, writer: &Connection) -> Result<(), SqliteError> {
        let needed = SpaceCounter::of(writer).bytes_after_commit();
        let Some(capacity) = self.own_capacity.filter(|_| needed > 0) else { return Ok(()) };
        // The log and the history may grow before that checkpoint runs.
        let margin = capacity.saturating_sub(database_bytes(writer)) / CHECKPOINT_MARGIN_DIVISOR;
        if needed.saturating_add(margin) <= capacity {
            return Ok(());
        }
        disk_full::record_refused_write();
        check(ffi::SQLITE_FULL)
    }
}

/// The size of the database with its free pages, as the connection last saw it.
pub(crate) fn database_bytes(connection: &Connection) -> u64 {
    let pages = RawPages::of(connection);
    u64::from(pages.count()) * u64::from(pages.page_size())
}

/// The error for a statement that follows one for which earlier statements left too little space.
pub(crate) fn budget_exhausted(origin: Origin) -> SqlError {
    let message = "statement not run: those before it used up the disk space that one request may \
                   take; send it in another request";
    SqlError::new(ErrorKind::Budget, message.to_owned(), origin)
}

/// The counts of a connection.
#[derive(Clone, Copy)]
pub(crate) struct SpaceCounter<'a> {
    database: *mut ffi::sqlite3,
    connection: PhantomData<&'a Connection>,
}

/// Counts this thread's temporary files until it is dropped, which must be before the connection.
pub(crate) struct TemporaryFileScope(PhantomData<*const ()>);

impl<'a> SpaceCounter<'a> {
    pub(crate) fn of(connection: &'a Connection) -> Self {
        // SAFETY: the handle is used only while the connection is borrowed, and by this thread.
        Self { database: unsafe { connection.handle() }, connection: PhantomData }
    }

    fn restart(self, budget: u64) -> Result<(), SqliteError> {
        // SAFETY: the connection is alive.
        check(unsafe { rq_limit_space(self.database, budget.try_into().unwrap_or(i64::MAX)) })
    }

    /// Stops counting.
    pub(crate) fn stop(self) {
        // SAFETY: the connection is alive. Without a budget, the call cannot fail.
        unsafe { rq_limit_space(self.database, 0) };
    }

    /// Counts the temporary files of the statement that runs next. The statement also fails with
    /// `SQLITE_FULL` once it has journaled `journal_bytes`; 0 means no such limit.
    pub(crate) fn count_temporary_files(self, journal_bytes: u64) -> TemporaryFileScope {
        let allowance = match journal_bytes {
            0 => i64::MAX,
            bytes => bytes.max(JOURNAL_IN_MEMORY_BYTES).try_into().unwrap_or(i64::MAX),
        };
        // SAFETY: the connection is alive, and the scope ends the reference to its counts.
        unsafe { rq_enter_space(self.database, allowance) };
        TemporaryFileScope(PhantomData)
    }

    fn is_exceeded(self) -> bool {
        // SAFETY: the connection is alive.
        unsafe { rq_is_over_budget(self.database) != 0 }
    }

    /// Whether any of the budget is in use.
    pub(crate) fn is_used(self) -> bool {
        // SAFETY: the connection is alive.
        unsafe { rq_has_used_budget(self.database) != 0 }
    }

    fn bytes_after_commit(self) -> u64 {
        // SAFETY: the connection is alive, and is in a write transaction.
        unsafe { rq_bytes_after_commit(self.database) }.unsigned_abs()
    }

    /// Returns the space of failed attempts to the file system. The connection must have just begun
    /// a write transaction.
    pub(crate) fn trim_wal(self) -> Result<(), SqliteError> {
        // SAFETY: the connection is alive.
        check(unsafe { rq_trim_wal(self.database) })
    }

    /// Resizes the page cache.
    #[cfg(feature = "testing")]
    pub(crate) fn set_page_cache(self, pages: u16) {
        // SAFETY: the connection is alive.
        unsafe { rq_set_page_cache(self.database, pages.into()) };
    }
}

impl Drop for TemporaryFileScope {
    fn drop(&mut self) {
        rq_leave_space();
    }
}

fn check(code: c_int) -> Result<(), SqliteError> {
    if code == ffi::SQLITE_OK {
        return Ok(());
    }
    Err(SqliteError { code, message: ffi::code_to_str(code).to_owned() })
}
