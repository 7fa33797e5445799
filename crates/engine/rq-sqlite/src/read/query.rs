//! Runs the statement strings of a read request on a connection of the pool.
//!
//! The connection is read-only: a statement that tries to write fails with the error clients know. All statements of a
//! string are run, and the last one gives the result; an error of any of them is the error of the string. Rows go
//! straight into the caller's sink.
//!
//! A query may be given an *allowance* of VM steps. When that is used up, the query ends with [`QueryEnd::Yielded`].
//! The caller can thus run short queries on its own thread, and repeat long ones, without an allowance, on a thread
//! that may block. A statement may then run twice, which clients cannot notice because it changes nothing.

use std::{
    sync::{
        Arc, Mutex, MutexGuard,
        atomic::{AtomicBool, Ordering},
    },
    time::{Duration, Instant},
};

use rq_sql::{
    End, ErrorKind, Origin, ResultSink, SinkError, SqlError, Statement, ValueRef,
    classify::{Kind, begins_with, kind, mentions},
};
use rq_sync::lock;
use rusqlite::{config::DbConfig, ffi};

use crate::{
    corruption, cost,
    entry::SessionState,
    error::SqliteError,
    functions,
    memory::{self, Account, Charge, LoweredLimit},
    read::readers::{CancelFlag, QueryError, Reader, Readers, WaitLimit},
    statement::bind::Arguments,
    statement::complexity::{compile_memory_limit, too_complex},
    statement::prepared::{CompiledStatement, PreparedStatement},
    statement::text::SqlText,
    vfs::disk_full::{self, Allowance},
};

/// The minimum number of VM steps charged for each statement against the allowance: compiling and encoding cost time as
/// well.
const STEPS_PER_STATEMENT: u64 = 500;

/// How many bytes of SQL text a query with an allowance may compile; with more it yields at once.
const LONGEST_ALLOWED_TEXT: usize = 64 * 1024;

/// The VM steps between two calls of the progress handler, as installed by the pool.
const STEPS_PER_CHECK: u64 = 1000;

/// A step allowance also ends after this time, because [`cost`] does not count all work.
const ALLOWANCE_TIME: Duration = Duration::from_millis(100);

/// How often a query that waits for its client checks whether it must stop.
const PAUSE_POLL_INTERVAL: Duration = Duration::from_millis(50);

/// The PRAGMAs that check the database for corruption.
const INTEGRITY_CHECKS: [&str; 2] = ["integrity_check", "quick_check"];

/// A read request.
#[derive(Clone, Debug, Default)]
pub struct Query<'a> {
    /// The statement strings, in order.
    pub statements: &'a [Statement],
    /// Whether all statements see the same snapshot of the database.
    pub transaction: bool,
    /// At this time the running statement is stopped, and all later ones fail. Also limits the wait for a connection.
    /// `None` means no limit.
    pub deadline: Option<Instant>,
    /// Stops the query when set.
    pub cancel: Option<CancelFlag>,
    /// How many VM steps all statements may take together, to a precision of a thousand. `None` means no limit. With a
    /// limit the call also never waits for a connection.
    pub step_allowance: Option<u64>,
    /// The state that the statements see, if a session sends them.
    pub session: Option<SessionState>,
    /// Whether the last statement is only compiled. Its result has its columns and no rows.
    pub describes: bool,
}

impl Query<'_> {
    fn text_bytes(&self) -> usize {
        self.statements.iter().map(|statement| statement.sql.len()).sum()
    }

    /// The session's setting of foreign keys, if the query reads it. Changing the setting expires all cached statements.
    fn foreign_keys(&self) -> Option<bool> {
        let session = self.session?;
        self.statements
            .iter()
            .any(|it| mentions(&it.sql, "pragma_foreign_keys"))
            .then_some(session.foreign_keys)
    }

    /// Whether the query may run an integrity check. That needs a new connection: FTS5 caches the structure of an index
    /// it has read, and would report an index that changed since as damaged.
    fn checks_integrity(&self) -> bool {
        let checks = |sql| INTEGRITY_CHECKS.iter().any(|it| mentions(sql, it));
        self.statements.iter().any(|statement| checks(&statement.sql))
    }
}

/// How a query ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum QueryEnd {
    /// Every statement string has written its result or error to the sink.
    Done,
    /// The allowance was used up, or there was no free connection. Discard what the sink holds, and run the query again
    /// without an allowance.
    Yielded,
}

/// How `/db/request` treats a statement string.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ReadOrWrite {
    /// The statement string may run on the reader pool.
    Read,
    /// The statement string goes through the log. Includes strings that do not compile.
    Write,
}

impl Readers {
    /// Runs the statements and pushes one result each into the sink.
    ///
    /// Waits for a connection if all are in use, and runs as long as the statements take: call it
    /// where blocking is allowed, or with an allowance.
    ///
    /// # Errors
    /// The request as a whole failed; discard what the sink holds.
    pub fn query(
        &self,
        query: &Query<'_>,
        sink: &mut dyn ResultSink,
    ) -> Result<QueryEnd, QueryError> {
        let checks_integrity = query.checks_integrity();
        let is_long = query.text_bytes() > LONGEST_ALLOWED_TEXT || checks_integrity;
        if query.step_allowance.is_some() && is_long {
            return Ok(QueryEnd::Yielded);
        }
        let timeout = match (query.step_allowance, query.deadline) {
            (Some(_), _) => WaitLimit::None,
            (None, Some(deadline)) => WaitLimit::Until(deadline),
            (None, None) => WaitLimit::Forever,
        };
        let Some(mut loan) = self.take(timeout, query.cancel.as_ref())? else {
            return Ok(QueryEnd::Yielded);
        };
        if checks_integrity {
            loan.renew()?;
        }
        self.run_on(loan.reader(), query, sink)
    }

    /// Runs a query on a connection that the caller has taken.
    pub(super) fn run_on(
        &self,
        reader: &mut Reader,
        query: &Query<'_>,
        sink: &mut dyn ResultSink,
    ) -> Result<QueryEnd, QueryError> {
        let counters = query.session.unwrap_or_default().counters;
        functions::set_counters(&reader.connection, counters);
        functions::set_total_changes(
            &reader.connection,
            &reader.entry_context,
            counters.total_changes,
        );
        let foreign_keys_before =
            query.foreign_keys().map(|on| reader.swap_foreign_keys(on)).transpose()?;
        reader.control.start(query, self.temporary_bytes());
        let spill = Allowance::of(self.temporary_bytes());
        let account = Account::open(Charge::Held);
        let end = if query.step_allowance.is_some() {
            reader.run_with_cost_limit(query, sink)
        } else {
            reader.run(query, sink)
        };
        drop((spill, account));
        foreign_keys_before.map(|on| reader.swap_foreign_keys(on)).transpose()?;
        memory::trim_heap();
        match reader.control.stopped() {
            Some(StopReason::Allowance) => Ok(QueryEnd::Yielded),
            Some(StopReason::Deadline) if query.transaction => Err(QueryError::TransactionOver),
            _ => end.map(|()| QueryEnd::Done),
        }
    }

    /// Whether a statement string of `/db/request` is a read: SQLite considers its first statement read-only, or it is an
    /// EXPLAIN. If it begins with BEGIN, SAVEPOINT or PRAGMA, all statements count. A string that does not compile counts as
    /// a write, and fails there. CREATE, DROP and `PRAGMA optimize` count as writes, whatever SQLite says.
    ///
    /// # Errors
    /// There is no connection (waits up to `deadline` for one).
    pub fn classify(
        &self,
        statement: &Statement,
        deadline: Option<Instant>,
    ) -> Result<ReadOrWrite, QueryError> {
        let timeout = deadline.map_or(WaitLimit::Forever, WaitLimit::Until);
        let loan = self.take(timeout, None)?;
        let mut loan = loan.ok_or(QueryError::NoConnectionInTime)?;
        let _account = Account::open(Charge::Held);
        Ok(loan.reader().classify(&statement.sql))
    }
}

impl Reader {
    /// Turns foreign keys on or off, and returns the previous setting.
    fn swap_foreign_keys(&self, on: bool) -> Result<bool, QueryError> {
        let swap = || {
            let before = self.connection.db_config(DbConfig::SQLITE_DBCONFIG_ENABLE_FKEY)?;
            self.connection.set_db_config(DbConfig::SQLITE_DBCONFIG_ENABLE_FKEY, on).map(|_| before)
        };
        swap().map_err(|error| QueryError::Transaction(error.to_string()))
    }

    /// Like [`Self::run`], but also yields if the steps are expensive. The progress handler is
    /// never called for a statement with few steps.
    fn run_with_cost_limit(
        &mut self,
        query: &Query<'_>,
        sink: &mut dyn ResultSink,
    ) -> Result<(), QueryError> {
        cost::start(cost::ALLOWANCE_COST);
        let end = self.run(query, sink);
        self.control.check_cost();
        cost::finish();
        end
    }

    fn run(&mut self, query: &Query<'_>, sink: &mut dyn ResultSink) -> Result<(), QueryError> {
        if query.transaction {
            step_once(&mut self.begin)?;
        }
        let mut is_lost = false;
        for (number, statement) in query.statements.iter().enumerate() {
            let describes = query.describes && number + 1 == query.statements.len();
            let started = Instant::now();
            let end = match self.control.check() {
                Some(stop) => End::Error(stop.into_sql_error()),
                None if is_lost => End::Error(transaction_lost()),
                None if describes => self.describe(&statement.sql, sink).unwrap_or_else(End::Error),
                None => self.run_string(statement, sink).unwrap_or_else(End::Error),
            };
            self.control.check_cost();
            if self.control.stopped() == Some(StopReason::Allowance) {
                return Ok(());
            }
            // When SQLite runs out of memory or disk space, or an I/O error occurs, it ends the whole transaction.
            // Later statements would see another state of the database.
            is_lost |= query.transaction
                && matches!(end, End::Error(_))
                && self.connection.is_autocommit();
            sink.end(end, started.elapsed());
        }
        if query.transaction && !is_lost {
            let was_ended = self.connection.is_autocommit();
            step_once(&mut self.commit).map_err(|error| {
                if was_ended { QueryError::TransactionEnded(error.to_string()) } else { error }
            })?;
        }
        Ok(())
    }

    /// Passes the columns of a statement to the sink, without running it.
    fn describe(&mut self, sql: &str, sink: &mut dyn ResultSink) -> Result<End, SqlError> {
        let probed = self.schema_probe.step();
        self.schema_probe.reset();
        probed.map_err(|error| self.control.explain(error))?;
        // Not from the cache: a cached statement has the columns of the schema for which it last ran.
        let mut text = SqlText::new(sql);
        let _narrowed = LoweredLimit::to(compile_memory_limit(&text));
        let compiled = CompiledStatement::new(&self.connection, &mut text).map_err(|error| {
            explain_refusal(self.control.explain(error), self.watch.take_refusal())
        })?;
        let Some(mut statement) = compiled.statement else { return Ok(End::Empty) };
        sink.columns(statement.columns());
        Ok(End::Rows)
    }

    /// Runs one statement string. Each statement is compiled before the previous one runs, because only the last one's
    /// rows are returned.
    fn run_string(
        &mut self,
        statement: &Statement,
        sink: &mut dyn ResultSink,
    ) -> Result<End, SqlError> {
        let mut arguments = Arguments::new(&statement.parameters, Origin::Read)?;
        let mut text = SqlText::new(&statement.sql);
        let mut current = self.next(&mut text, &mut arguments)?;
        while let Some(mut compiled) = current {
            let next = match self.next(&mut text, &mut arguments) {
                Ok(next) => next,
                Err(error) => {
                    self.statements.put(compiled);
                    return Err(error);
                }
            };
            let wanted: Option<&mut dyn ResultSink> =
                if next.is_none() { Some(&mut *sink) } else { None };
            let end = match &mut compiled.statement {
                // When an allocation is refused, SQLite sometimes takes another code path, and the result may differ.
                Some(prepared) => match self.control.run(prepared, &statement.sql, wanted) {
                    Ok(_) if memory::has_refused() => Err(self.control.explain(memory::refused())),
                    end => end,
                },
                None => Ok(End::Empty),
            };
            sink.add_scanned_rows(
                compiled.statement.as_mut().map_or(0, PreparedStatement::take_scanned_rows),
            );
            self.statements.put(compiled);
            if next.is_none() || end.is_err() {
                if let Some(next) = next {
                    self.statements.put(next);
                }
                return end;
            }
            current = next;
        }
        Ok(End::Empty)
    }

    /// Compiles and binds the next statement that is not empty, and advances `text` past it.
    fn next(
        &mut self,
        text: &mut SqlText<'_>,
        arguments: &mut Arguments<'_>,
    ) -> Result<Option<CompiledStatement>, SqlError> {
        let watch = Arc::clone(&self.watch);
        let refusal = || watch.take_refusal();
        while !text.is_at_end() {
            // Compiling costs time as well, and the progress handler is not called meanwhile.
            if text.is_begun()
                && let Some(stop) = self.control.check()
            {
                return Err(stop.into_sql_error());
            }
            // Discard an old reason: VACUUM leaves one behind.
            refusal();
            let mut compiled = self
                .compile_for_current_schema(text)
                .map_err(|error| explain_refusal(self.control.explain(error), refusal()))?;
            text.advance(compiled.tail.max(1));
            match &mut compiled.statement {
                Some(statement) => {
                    if let Err(error) = arguments.bind_next(statement) {
                        self.statements.put(compiled);
                        return Err(error);
                    }
                    return Ok(Some(compiled));
                }
                None => self.statements.put(compiled),
            }
        }
        Ok(None)
    }

    /// Takes the next statement out of the cache or compiles it.
    fn compile(&mut self, text: &mut SqlText<'_>) -> Result<CompiledStatement, SqliteError> {
        let narrowed = LoweredLimit::to(compile_memory_limit(text));
        let compiled = self.statements.take(&self.connection, text);
        if compiled.is_err() && memory::has_refused() {
            return Err(too_complex());
        }
        drop(narrowed);
        self.watch.apply_like_pragma(&self.connection)?;
        compiled
    }

    /// Like [`Self::compile`]. A connection learns of a new schema only when a statement reads the database. EXPLAIN
    /// and many PRAGMAs never do, nor does a statement that fails to compile: they are compiled again after such a
    /// read.
    fn compile_for_current_schema(
        &mut self,
        text: &mut SqlText<'_>,
    ) -> Result<CompiledStatement, SqliteError> {
        match self.compile(text) {
            Ok(compiled) if !begins_with(text.rest(), &["explain", "pragma"]) => {
                return Ok(compiled);
            }
            Err(error) if error.primary() != ffi::SQLITE_ERROR || memory::has_refused() => {
                return Err(error);
            }
            // The statement is not returned to the cache.
            outdated => drop(outdated),
        }
        let probed = self.schema_probe.step();
        self.schema_probe.reset();
        probed?;
        self.compile(text)
    }

    fn classify(&mut self, sql: &str) -> ReadOrWrite {
        let mut text = SqlText::new(sql);
        let mut is_script = false;
        while !text.is_at_end() {
            // SQLite calls `DROP TRIGGER IF EXISTS` read-only if it knew no such trigger when it compiled it.
            if begins_with(text.rest(), &["create", "drop"]) {
                return ReadOrWrite::Write;
            }
            let Ok(compiled) = self.compile(&mut text) else {
                return ReadOrWrite::Write;
            };
            is_script |= begins_with(text.rest(), &["begin", "savepoint", "pragma"]);
            let is_optimize =
                matches!(kind(&text.rest()[..compiled.tail]), Kind::PragmaOptimize { .. });
            text.advance(compiled.tail.max(1));
            let reads =
                |statement: &PreparedStatement| statement.is_read_only() || statement.is_explain();
            let reads = compiled.statement.as_ref().map(reads);
            self.statements.put(compiled);
            if is_optimize || reads == Some(false) {
                return ReadOrWrite::Write;
            }
            if reads.is_some() && !is_script {
                break;
            }
        }
        ReadOrWrite::Read
    }
}

/// Runs an internal statement that returns no rows.
fn step_once(statement: &mut PreparedStatement) -> Result<(), QueryError> {
    let step_result = statement.step();
    statement.reset();
    step_result.map(drop).map_err(|error| QueryError::Transaction(error.message))
}

/// The error for a statement that wrote more to temporary files than its request may.
fn temporary_files_exceed(bytes: u64) -> SqlError {
    let message = format!(
        "query stopped: its request needs more than {bytes} bytes of temporary files, the limit of one request"
    );
    SqlError { kind: ErrorKind::Budget, message, origin: Origin::Read }
}

/// The error for a statement that runs after SQLite has rolled back the request's transaction.
fn transaction_lost() -> SqlError {
    let message =
        "not run: the failure of an earlier statement ended the read transaction".to_owned();
    SqlError { kind: ErrorKind::Transaction, message, origin: Origin::Read }
}

/// Adds the reason to the error of a refused statement, if it adds to SQLite's message.
fn explain_refusal(mut error: SqlError, refusal: Option<String>) -> SqlError {
    if let Some(refusal) = refusal.filter(|_| error.kind == ErrorKind::NotAuthorized) {
        error.message = format!("not authorized: {refusal}");
    }
    error
}

/// Why a query was stopped from outside.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum StopReason {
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
    fn into_sql_error(self) -> SqlError {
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
        SqlError { kind, message: message.to_owned(), origin: Origin::Read }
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
    fn start(&self, query: &Query<'_>, temporary_bytes: u64) {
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
    fn check(&self) -> Option<StopReason> {
        self.check_limits(STEPS_PER_STATEMENT)
    }

    /// Ends the allowance if the work within steps has exceeded its limit.
    fn check_cost(&self) {
        if cost::is_exhausted() {
            self.limits().stopped.get_or_insert(StopReason::Allowance);
        }
    }

    fn stopped(&self) -> Option<StopReason> {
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

    /// Runs a compiled statement of `text` to its end and pushes its rows, if they are wanted.
    fn run(
        &self,
        statement: &mut PreparedStatement,
        text: &str,
        sink: Option<&mut dyn ResultSink>,
    ) -> Result<End, SqlError> {
        let mut more = statement.step().map_err(|error| self.explain_start(statement, error))?;
        let Some(sink) = sink else {
            while more {
                more = statement.step().map_err(|error| self.explain(error))?;
            }
            return Ok(End::Empty);
        };
        let columns = statement.columns();
        if columns.is_empty() {
            return Ok(End::Empty);
        }
        let width = columns.len();
        // The PRAGMAs name their only column after themselves.
        let is_check = matches!(columns, [only] if INTEGRITY_CHECKS.contains(&&*only.name));
        if is_check && ends_with_full_check(text) {
            corruption::count_check();
        }
        sink.columns(columns);
        if is_check && more && statement.value(0) != ValueRef::Text(b"ok") {
            corruption::count_error();
        }
        let mut spare: Vec<ValueRef<'static>> = Vec::with_capacity(width);
        while more {
            let mut row = recycle(spare);
            row.extend((0..width).map(|column| statement.value(column)));
            let pushed = sink.row(&row);
            spare = recycle(row);
            pushed.map_err(|SinkError { kind, message }| SqlError {
                kind,
                message,
                origin: Origin::Read,
            })?;
            if sink.must_pause() {
                self.pause(sink).map_err(StopReason::into_sql_error)?;
            }
            more = statement.step().map_err(|error| self.explain(error))?;
        }
        Ok(End::Rows)
    }

    /// Waits for a slow client. The query keeps its snapshot and its memory meanwhile, so every
    /// reason to stop still applies, except for the deadline.
    fn pause(&self, sink: &mut dyn ResultSink) -> Result<(), StopReason> {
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
    fn explain_start(&self, statement: &PreparedStatement, mut error: SqliteError) -> SqlError {
        if error.primary() == ffi::SQLITE_AUTH && !statement.is_read_only() {
            error.code = ffi::SQLITE_READONLY;
        }
        self.explain(error)
    }

    /// Converts SQLite's error to the one that the client sees.
    fn explain(&self, error: SqliteError) -> SqlError {
        if error.primary() == ffi::SQLITE_INTERRUPT
            && let Some(stop) = self.stopped()
        {
            return stop.into_sql_error();
        }
        let limits = self.limits();
        let (failed_allocations, bytes) = (limits.failed_allocations, limits.temporary_bytes);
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

/// Empties a row and reuses its memory for the next one, whose values borrow from another step.
fn recycle<'to>(mut row: Vec<ValueRef<'_>>) -> Vec<ValueRef<'to>> {
    row.clear();
    row.into_iter().map(|_| unreachable!("the row is empty")).collect()
}

/// Whether the last statement is `PRAGMA integrity_check` without an argument.
fn ends_with_full_check(text: &str) -> bool {
    let last = rq_sql::split::statements(text).filter(|span| !span.is_empty).last();
    last.is_some_and(|span| match kind(span.text) {
        Kind::Pragma { name, has_argument, .. } => {
            !has_argument && name.eq_ignore_ascii_case(INTEGRITY_CHECKS[0])
        }
        _ => false,
    })
}

#[cfg(test)]
mod tests;
