//! Manages the pool of read-only connections.
//!
//! The number of connections is limited; they are opened when needed and closed when idle. A connection is reset after
//! each use, so that nothing a client's statements left behind (an open transaction, a changed setting) outlives the
//! request. While the last step of a checkpoint runs, new reads are paused briefly ([`Readers::hold`]). Otherwise a
//! read waits only when all connections are in use.

mod rules;
pub(crate) mod snapshot;
mod statistics;

use std::{
    collections::VecDeque,
    fmt,
    path::{Path, PathBuf},
    sync::{
        Arc, Condvar, Mutex, MutexGuard, PoisonError,
        atomic::{AtomicBool, AtomicU64, Ordering},
    },
    time::{Duration, Instant},
};

use rq_sql::SqlError;
use rq_sync::lock;
use thiserror::Error;

use self::{rules::ReadRules, statistics::LoadedStatistics};
use crate::{
    connection::{self, ReaderAuthorizer, VfsConnection},
    entry::context::EntryContext,
    error::{LocalError, SqliteError},
    file::{metadata::Metadata, state::MaintenanceTimes, written::Listeners},
    grants::{CatalogReader, GrantChecker},
    ids::reservations::IdReservations,
    local_time::LocalTime,
    options::Options,
    read::{
        page_reader::{PageReader, PageReaderRegistry},
        query::QueryControl,
    },
    schema::schema_memory::{self, SchemaGauge},
    statement::prepared::{PreparedStatement, StatementCache},
    vfs::{FaultDisk, Vfs},
};

/// Statements kept compiled on each connection.
const CACHED_STATEMENTS: usize = 64;

/// How long an idle connection is kept.
const IDLE: Duration = Duration::from_secs(30);

/// How often a read that waits for a connection checks whether it was cancelled.
const CANCEL_POLL_INTERVAL: Duration = Duration::from_millis(50);

/// VM steps between two checks of deadline, cancellation and allowance.
const STEPS_BETWEEN_CHECKS: i32 = 1000;

/// The reader pool. Clones share the same pool.
#[derive(Clone, Debug)]
pub struct Readers {
    pool: Arc<Pool>,
}

/// Cancels a query from another thread. Clones share the same flag.
#[derive(Clone, Debug, Default)]
pub struct CancelFlag(Arc<AtomicBool>);

/// Why a read request failed as a whole. Discard any results already delivered.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
pub enum QueryError {
    /// The deadline passed before there was a connection.
    #[error("context deadline exceeded")]
    NoConnectionInTime,
    /// The query was cancelled before there was a connection.
    #[error("context canceled")]
    Cancelled,
    /// The pool is closed: the database is being closed or replaced.
    #[error("store not open")]
    Closed,
    /// The deadline passed during a requested read transaction.
    #[error("sql: transaction has already been committed or rolled back")]
    TransactionOver,
    /// The read transaction could not be begun or ended; SQLite's message.
    #[error("{0}")]
    Transaction(String),
    /// A statement of the request has ended the read transaction; SQLite's message.
    #[error("{0}")]
    TransactionEnded(String),
    /// The pool has closed the connection of a [`Snapshot`](snapshot::Snapshot).
    #[error("the transaction's snapshot was closed")]
    SnapshotClosed,
    /// A read on a snapshot would exceed its step allowance, or would have to wait.
    #[error("the read must be repeated without a step allowance")]
    Yielded,
    /// A statement of a restricted user is not allowed, or cannot be compiled. Nothing has run.
    #[error("{}", .0.message)]
    Refused(SqlError),
    /// No connection could be opened.
    #[error(transparent)]
    Local(#[from] LocalError),
}

/// The current state of the pool.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ReadersStatus {
    /// The maximum number of connections.
    pub limit: usize,
    /// Connections that are open.
    pub open: usize,
    /// Connections in use.
    pub busy: usize,
}

struct Pool {
    /// The database's metadata.
    metadata: Metadata,
    path: PathBuf,
    vfs: Arc<Vfs>,
    /// The directory for the temporary files of snapshot connections, each of which has its own VFS.
    scratch: PathBuf,
    faults: Option<Arc<FaultDisk>>,
    limit: usize,
    snapshots_max: usize,
    /// A large schema lowers both limits.
    schema_gauge: Arc<SchemaGauge>,
    /// The number of commits that may have changed the planner's statistics.
    statistics_epoch: AtomicU64,
    rules: ReadRules,
    /// Kept here because the pool outlives a writer whose database is replaced.
    id_reservations: Arc<IdReservations>,
    /// The value returned for `PRAGMA foreign_keys`.
    foreign_keys: bool,
    /// The maximum number of bytes that a request may write to temporary files; 0 means no limit.
    temporary_bytes: u64,
    state: Mutex<PoolState>,
    /// Signalled when a connection is returned, a pause ends or the pool closes.
    changed: Condvar,
    /// Connections outside the pool that read pages.
    page_readers: PageReaderRegistry,
    /// The subscribers to written pages.
    listeners: Listeners,
    grant_checker: GrantChecker,
    /// Reads the catalog for the checks of writes, which must not wait for a connection of the pool.
    catalog_page_reader: Mutex<Option<PageReader>>,
}

#[derive(Default)]
struct PoolState {
    /// The idle connections, ordered by last use. The most recently used is taken first, so that few stay warm.
    idle: VecDeque<(Instant, Reader)>,
    /// Connections in use, and since when.
    busy: Vec<(Instant, Arc<QueryControl>)>,
    parked: snapshot::ParkedSnapshots,
    is_paused: bool,
    closed: bool,
    /// How many threads wait for a change. Waking is a system call, so it is skipped when nobody waits.
    waiting: usize,
}

/// A pooled connection with its statement cache and controls.
pub(crate) struct Reader {
    // Statements are declared, and thus dropped, before their connection.
    pub(crate) statements: StatementCache,
    pub(crate) begin: PreparedStatement,
    pub(crate) commit: PreparedStatement,
    pub(crate) rollback: PreparedStatement,
    /// A statement that reads nothing, but makes the connection notice a changed schema.
    pub(crate) schema_probe: PreparedStatement,
    pub(crate) catalog: CatalogReader,
    pub(crate) control: Arc<QueryControl>,
    pub(crate) watch: Arc<ReaderAuthorizer>,
    /// The origin of `total_changes()`. On the connection of a snapshot, also the clock and the randomness of SQL.
    pub(crate) entry_context: Arc<EntryContext>,
    statistics: LoadedStatistics,
    /// The apply rules under which statements are compiled and run.
    pub(crate) rules: u32,
    pub(crate) connection: VfsConnection,
}

/// A borrowed connection. Dropping it returns the connection to the pool.
pub(crate) struct PooledConnection<'a> {
    pool: &'a Pool,
    reader: Option<Reader>,
    /// If the connection holds a snapshot: its ID, and when it began.
    snapshot: Option<(u64, Instant)>,
}

/// How long to wait for a connection.
#[derive(Clone, Copy, Debug)]
pub(crate) enum WaitLimit {
    /// Do not wait.
    None,
    /// Wait until this time.
    Until(Instant),
    /// Wait indefinitely.
    Forever,
}

/// New reads are paused until this guard is dropped.
pub(crate) struct ReadPause<'a> {
    pool: &'a Pool,
    alone: bool,
}

/// Until this guard is dropped, the pool has no connections and new reads are paused.
pub(crate) struct DrainedPool<'a> {
    // Dropped in this order: a thread that waits for the pause to end may read pages next.
    _page_readers: PageReadersClosed<'a>,
    _hold: ReadPause<'a>,
}

/// No page readers can be opened until this guard is dropped.
struct PageReadersClosed<'a>(&'a PageReaderRegistry);

impl CancelFlag {
    /// A flag that is not set.
    pub fn new() -> Self {
        Self::default()
    }

    /// Sets the flag: queries that carry it soon end with an error.
    pub fn cancel(&self) {
        self.0.store(true, Ordering::Relaxed);
    }

    /// Whether the flag is set.
    pub fn is_cancelled(&self) -> bool {
        self.0.load(Ordering::Relaxed)
    }
}

impl Readers {
    /// A pool for the database of `options`.
    pub(crate) fn new(options: &Options, vfs: Arc<Vfs>, metadata: Metadata) -> Self {
        let pool = Pool {
            metadata,
            path: options.path.clone(),
            vfs,
            scratch: options.scratch.clone(),
            faults: options.faults.clone(),
            limit: options.readers_max.max(1),
            snapshots_max: options.snapshots_max.max(1),
            schema_gauge: Arc::default(),
            statistics_epoch: AtomicU64::new(0),
            rules: ReadRules::new(),
            id_reservations: Arc::default(),
            foreign_keys: options.foreign_keys,
            temporary_bytes: options.read_temporary_bytes,
            state: Mutex::default(),
            changed: Condvar::new(),
            page_readers: PageReaderRegistry::default(),
            listeners: Listeners::default(),
            grant_checker: GrantChecker::new(options.foreign_keys),
            catalog_page_reader: Mutex::default(),
        };
        Self { pool: Arc::new(pool) }
    }

    /// The maximum number of bytes that a request may write to temporary files; 0 means no limit.
    pub(crate) fn temporary_bytes(&self) -> u64 {
        self.pool.temporary_bytes
    }

    /// The database file, and the VFS that it is opened through.
    pub(crate) fn file(&self) -> (&Path, &Arc<Vfs>) {
        (&self.pool.path, &self.pool.vfs)
    }

    /// The database's metadata.
    pub(crate) fn metadata(&self) -> &Metadata {
        &self.pool.metadata
    }

    /// The time zone of the database's connections.
    pub fn local_time(&self) -> &Arc<LocalTime> {
        &self.pool.metadata.local_time
    }

    /// The times from which the intervals of the periodic maintenance count.
    pub fn maintenance_times(&self) -> MaintenanceTimes {
        self.pool.metadata.maintenance_times()
    }

    /// The estimated memory that each connection needs for the schema.
    pub fn schema_bytes(&self) -> u64 {
        self.pool.schema_gauge.bytes()
    }

    /// The IDs that are reserved for concurrent transactions.
    pub fn id_reservations(&self) -> &Arc<IdReservations> {
        &self.pool.id_reservations
    }

    pub(crate) fn schema_gauge(&self) -> Arc<SchemaGauge> {
        Arc::clone(&self.pool.schema_gauge)
    }

    pub(crate) fn listeners(&self) -> &Listeners {
        &self.pool.listeners
    }

    pub(crate) fn grant_checker(&self) -> &GrantChecker {
        &self.pool.grant_checker
    }

    pub(super) fn catalog_page_reader(&self) -> &Mutex<Option<PageReader>> {
        &self.pool.catalog_page_reader
    }

    pub(crate) fn page_readers(&self) -> &PageReaderRegistry {
        &self.pool.page_readers
    }

    /// How many connections are open and busy.
    pub fn status(&self) -> ReadersStatus {
        let state = self.pool.state();
        let busy = state.busy.len();
        ReadersStatus { limit: self.pool.limit, open: busy + state.idle.len(), busy }
    }

    /// Closes connections that have been idle for 30 seconds. Returning a connection does this too; call it now and
    /// then in case the pool is not used any more.
    pub fn close_idle(&self) {
        let expired = self.pool.state().take_expired();
        drop(expired);
    }

    /// Cancels the query that has been running longest, if it has run for `at_least` this long; true if there was one.
    /// Used because the WAL cannot restart while a query runs. An idle snapshot of that age is closed first.
    pub fn cancel_oldest(&self, at_least: Duration) -> bool {
        let mut state = self.pool.state();
        if state.parked.take_oldest(at_least).is_some() {
            return true;
        }
        match state.busy.iter().min_by_key(|(since, _)| *since) {
            Some((since, control)) if since.elapsed() >= at_least => {
                control.revoke();
                true
            }
            _ => false,
        }
    }

    /// Cancels every read that may use the WAL, and waits for the queries to end. The caller holds new reads.
    pub(crate) fn cancel_all(&self, timeout: Duration) {
        let deadline = Instant::now() + timeout;
        let mut state = self.pool.state();
        for (_, control) in &state.busy {
            control.revoke();
        }
        while !state.busy.is_empty() {
            let Some(time_left) = deadline.checked_duration_since(Instant::now()) else { break };
            state = self.pool.wait(state, time_left);
        }
        drop(state);
        self.close_snapshots();
        self.pool.page_readers.interrupt_transactions();
    }

    /// Closes the snapshots of all idle transactions, which are revalidated when they continue.
    pub fn close_snapshots(&self) {
        let snapshots = self.pool.state().parked.take_all();
        drop(snapshots);
    }

    /// Refuses new queries, cancels the running ones and closes all connections. True if all were closed within
    /// `timeout`.
    pub fn close(&self, timeout: Duration) -> bool {
        let deadline = Instant::now() + timeout;
        let mut state = self.pool.state();
        state.closed = true;
        self.pool.changed.notify_all();
        for (_, control) in &state.busy {
            control.revoke();
        }
        let idle = (std::mem::take(&mut state.idle), state.parked.take_all());
        while !state.busy.is_empty() {
            let Some(time_left) = deadline.checked_duration_since(Instant::now()) else { break };
            state = self.pool.wait(state, time_left);
        }
        let all_closed = state.busy.is_empty();
        drop(state);
        drop(idle);
        self.pool.page_readers.close_all();
        all_closed
    }

    /// Closes all connections, including those that read pages: holds new reads and gives the running ones `grace` to
    /// end before it cancels them. `None` if a read does not end within `timeout`: then everything continues as
    /// before.
    pub(crate) fn drain(&self, grace: Duration, timeout: Duration) -> Option<DrainedPool<'_>> {
        let hold = self.hold(grace);
        if !hold.is_alone() {
            let deadline = Instant::now() + timeout;
            let mut state = self.pool.state();
            for (_, control) in &state.busy {
                control.revoke();
            }
            while !state.busy.is_empty() {
                let time_left = deadline.checked_duration_since(Instant::now())?;
                state = self.pool.wait(state, time_left);
            }
        }
        let mut state = self.pool.state();
        let idle = (std::mem::take(&mut state.idle), state.parked.take_all());
        drop(state);
        drop(idle);
        self.pool.page_readers.close_all();
        Some(DrainedPool { _page_readers: PageReadersClosed(&self.pool.page_readers), _hold: hold })
    }

    /// Pauses new reads until the returned guard is dropped, and waits at most `timeout` for running ones.
    pub(crate) fn hold(&self, timeout: Duration) -> ReadPause<'_> {
        let deadline = Instant::now() + timeout;
        let mut state = self.pool.state();
        state.is_paused = true;
        while !state.busy.is_empty() {
            let Some(time_left) = deadline.checked_duration_since(Instant::now()) else { break };
            state = self.pool.wait(state, time_left);
        }
        let alone = state.busy.is_empty();
        drop(state);
        ReadPause { pool: &self.pool, alone }
    }

    /// Takes a connection; `Ok(None)` if none is free and `timeout` does not allow waiting.
    pub(crate) fn take(
        &self,
        timeout: WaitLimit,
        cancel: Option<&CancelFlag>,
    ) -> Result<Option<PooledConnection<'_>>, QueryError> {
        let Some(mut state) = self.wait_for_capacity(timeout, cancel)? else { return Ok(None) };
        let Some((_, reader)) = state.idle.pop_back() else {
            return self.pool.open(state, Reader::open).map(Some);
        };
        state.busy.push((Instant::now(), Arc::clone(&reader.control)));
        drop(state);
        let mut loan = PooledConnection { pool: &self.pool, reader: Some(reader), snapshot: None };
        loan.reader().refresh_rules(&self.pool);
        loan.reader().refresh_statistics(&self.pool);
        Ok(Some(loan))
    }

    /// Waits until one more connection may be in use; `Ok(None)` if `timeout` does not allow waiting.
    fn wait_for_capacity(
        &self,
        timeout: WaitLimit,
        cancel: Option<&CancelFlag>,
    ) -> Result<Option<MutexGuard<'_, PoolState>>, QueryError> {
        let mut state = self.pool.state();
        loop {
            if state.closed {
                return Err(QueryError::Closed);
            }
            if cancel.is_some_and(CancelFlag::is_cancelled) {
                return Err(QueryError::Cancelled);
            }
            let limit = self.pool.limit.min(self.pool.schema_gauge.affordable_readers());
            if !state.is_paused && state.busy.len() < limit {
                return Ok(Some(state));
            }
            let wait = match timeout {
                WaitLimit::None => return Ok(None),
                WaitLimit::Forever => CANCEL_POLL_INTERVAL,
                WaitLimit::Until(deadline) => deadline
                    .checked_duration_since(Instant::now())
                    .ok_or(QueryError::NoConnectionInTime)?
                    .min(CANCEL_POLL_INTERVAL),
            };
            state = self.pool.wait(state, wait);
        }
    }
}

impl Pool {
    /// Locks the state.
    fn state(&self) -> MutexGuard<'_, PoolState> {
        lock(&self.state)
    }

    fn wait<'a>(
        &self,
        mut state: MutexGuard<'a, PoolState>,
        time: Duration,
    ) -> MutexGuard<'a, PoolState> {
        state.waiting += 1;
        let waited = self.changed.wait_timeout(state, time);
        let mut state = waited.unwrap_or_else(PoisonError::into_inner).0;
        state.waiting -= 1;
        state
    }

    /// Opens one more connection. It is counted before the lock is released.
    fn open<'a>(
        &'a self,
        mut state: MutexGuard<'_, PoolState>,
        open: fn(&Self, &Arc<QueryControl>) -> Result<Reader, SqliteError>,
    ) -> Result<PooledConnection<'a>, QueryError> {
        let control = Arc::<QueryControl>::default();
        state.busy.push((Instant::now(), Arc::clone(&control)));
        drop(state);
        match open(self, &control) {
            Ok(reader) => Ok(PooledConnection { pool: self, reader: Some(reader), snapshot: None }),
            Err(error) => {
                self.state().forget(&control);
                self.changed.notify_all();
                Err(cannot_open(error))
            }
        }
    }
}

impl PoolState {
    fn forget(&mut self, control: &Arc<QueryControl>) {
        self.busy.retain(|(_, busy)| !Arc::ptr_eq(busy, control));
    }

    fn take_expired(&mut self) -> Vec<Reader> {
        let mut expired: Vec<_> = self.parked.take_expired().collect();
        while self.idle.front().is_some_and(|(since, _)| since.elapsed() >= IDLE) {
            expired.extend(self.idle.pop_front().map(|(_, reader)| reader));
        }
        expired
    }
}

impl Reader {
    fn open(pool: &Pool, control: &Arc<QueryControl>) -> Result<Self, SqliteError> {
        Self::open_through(pool, control, &pool.vfs, EntryContext::new())
    }

    fn open_through(
        pool: &Pool,
        control: &Arc<QueryControl>,
        vfs: &Arc<Vfs>,
        entry_context: Arc<EntryContext>,
    ) -> Result<Self, SqliteError> {
        let statistics = LoadedStatistics::new(pool);
        let (mut connection, watch) = connection::open_reader(&pool.path, vfs, pool.foreign_keys)?;
        // The writer does not measure what a mount has changed.
        pool.schema_gauge.raise_to(schema_memory::estimate(&connection)?);
        crate::functions::install_total_changes(&connection, &entry_context)?;
        pool.metadata.local_time.attach(&connection)?;
        let limits = Arc::clone(control);
        connection.progress_handler(STEPS_BETWEEN_CHECKS, Some(move || limits.must_stop()))?;
        Ok(Self {
            statements: StatementCache::new(CACHED_STATEMENTS),
            begin: PreparedStatement::internal(&connection, "BEGIN")?,
            commit: PreparedStatement::internal(&connection, "COMMIT")?,
            rollback: PreparedStatement::internal(&connection, "ROLLBACK")?,
            schema_probe: PreparedStatement::internal(
                &connection,
                "SELECT 1 FROM sqlite_schema LIMIT 0",
            )?,
            catalog: CatalogReader::default(),
            control: Arc::clone(control),
            watch,
            entry_context,
            statistics,
            rules: pool.rules.current(),
            connection,
        })
    }

    /// Undoes what a request left behind; true if the connection may be used again.
    fn reset(&mut self) -> bool {
        self.control.clear();
        if self.watch.is_altered() {
            return false;
        }
        if !self.connection.is_autocommit() {
            let rolled_back = self.rollback.step();
            self.rollback.reset();
            return rolled_back.is_ok() && self.connection.is_autocommit();
        }
        true
    }
}

fn cannot_open(error: SqliteError) -> QueryError {
    QueryError::Local(error.into_local("opening a read connection"))
}

impl PooledConnection<'_> {
    /// Replaces a used connection with a new one.
    pub(crate) fn renew(&mut self) -> Result<(), QueryError> {
        let control = Arc::clone(&self.reader().control);
        self.reader = Some(Reader::open(self.pool, &control).map_err(cannot_open)?);
        Ok(())
    }

    pub(crate) fn reader(&mut self) -> &mut Reader {
        self.reader.as_mut().expect("taken out only when dropped")
    }
}

impl Drop for PooledConnection<'_> {
    fn drop(&mut self) {
        let Some(mut reader) = self.reader.take() else { return };
        let control = Arc::clone(&reader.control);
        crate::limits::meter::reset_views(&reader.connection);
        let is_reset = match self.snapshot {
            Some(_) => !control.is_revoked() && !reader.connection.is_autocommit(),
            None => reader.reset(),
        };
        let usable = is_reset && !std::thread::panicking();
        let mut state = self.pool.state();
        state.forget(&control);
        // Clear `control` again: the query may have been revoked while it was still on the list.
        control.clear();
        let mut closing = state.take_expired();
        let affordable = self.pool.schema_gauge.affordable_readers();
        match self.snapshot {
            _ if !usable || state.closed => closing.push(reader),
            Some(snapshot) => {
                let limit = self.pool.snapshots_max.min(affordable);
                closing.extend(state.parked.park(snapshot, reader, limit));
            }
            None => state.idle.push_back((Instant::now(), reader)),
        }
        let excess = state.idle.len().saturating_sub(affordable);
        closing.extend(state.idle.drain(..excess).map(|(_, reader)| reader));
        let is_awaited = state.waiting > 0;
        drop(state);
        if is_awaited {
            self.pool.changed.notify_all();
        }
        drop(closing);
    }
}

impl ReadPause<'_> {
    /// Whether no read was running when the wait ended.
    pub(crate) fn is_alone(&self) -> bool {
        self.alone
    }
}

impl Drop for PageReadersClosed<'_> {
    fn drop(&mut self) {
        self.0.allow_new();
    }
}

impl Drop for ReadPause<'_> {
    fn drop(&mut self) {
        self.pool.state().is_paused = false;
        self.pool.changed.notify_all();
    }
}

impl fmt::Debug for Pool {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Pool")
            .field("path", &self.path)
            .field("limit", &self.limit)
            .finish_non_exhaustive()
    }
}

#[cfg(test)]
mod tests;
