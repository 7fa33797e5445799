//! Keeps a read transaction open between the statements of an interactive transaction.
//!
//! While a statement runs, its connection counts as one of the pool's. Between statements it is *parked*. The pool may
//! close a parked connection at any time: to replace the database, to let the WAL restart, or to stay below its limit.
//! The transaction is then revalidated on a new snapshot.

use std::{
    collections::BTreeMap,
    sync::Arc,
    time::{Duration, Instant},
};

use rq_sql::{
    ResultSink, Rights,
    access::{Access, access},
};

use super::{
    CancelFlag, IDLE, Pool, PooledConnection, QueryError, Reader, Readers, WaitLimit, cannot_open,
};
use crate::{
    entry::{SessionState, TransactionStep, context::EntryContext},
    error::SqliteError,
    file::{header::Mark, state},
    functions,
    read::query::{Query, QueryControl, QueryEnd},
    schema::virtual_tables,
    transcript::{Digester, RecordedStep, Transcript},
    vfs::Vfs,
};

/// One state of the database, for the reads of a transaction.
#[derive(Debug)]
pub struct Snapshot {
    readers: Readers,
    id: u64,
    index: u64,
    session: SessionState,
}

/// What a read on a snapshot may do, and when it must stop.
#[derive(Clone, Debug)]
pub struct ReadLimits {
    /// See [`Query::rights`].
    pub rights: Rights,
    /// See [`Query::deadline`].
    pub deadline: Option<Instant>,
    /// See [`Query::cancel`].
    pub cancel: CancelFlag,
    /// See [`Query::step_allowance`]. With an allowance, a read never blocks, but can fail with
    /// [`QueryError::Yielded`].
    pub step_allowance: Option<u64>,
}

/// The connections of snapshots that run no statement.
#[derive(Default)]
pub(super) struct ParkedSnapshots {
    last_id: u64,
    snapshots: BTreeMap<u64, ParkedSnapshot>,
    /// Connections whose transaction has ended, and since when.
    spare: Vec<(Instant, Reader)>,
}

struct ParkedSnapshot {
    began: Instant,
    used: Instant,
    reader: Reader,
}

impl ParkedSnapshots {
    /// Removes all connections.
    pub(super) fn take_all(&mut self) -> Vec<Reader> {
        let snapshots = std::mem::take(&mut self.snapshots).into_values().map(|it| it.reader);
        snapshots.chain(self.spare.drain(..).map(|(_, reader)| reader)).collect()
    }

    /// Removes the spare connections that have been idle for too long.
    pub(super) fn take_expired(&mut self) -> impl Iterator<Item = Reader> {
        self.spare.extract_if(.., |(since, _)| since.elapsed() >= IDLE).map(|(_, reader)| reader)
    }

    /// Removes the oldest snapshot if it is at least this old.
    pub(super) fn take_oldest(&mut self, at_least: Duration) -> Option<Reader> {
        let oldest = self.snapshots.first_entry()?;
        (oldest.get().began.elapsed() >= at_least).then(|| oldest.remove().reader)
    }

    /// Parks a connection, and returns the one that must be closed instead, if any.
    pub(super) fn park(
        &mut self,
        (id, began): (u64, Instant),
        reader: Reader,
        limit: usize,
    ) -> Option<Reader> {
        self.snapshots.insert(id, ParkedSnapshot { began, used: Instant::now(), reader });
        if self.snapshots.len() <= limit {
            return None;
        }
        let unused = self.snapshots.iter().min_by_key(|(_, it)| it.used).map(|(id, _)| *id)?;
        self.snapshots.remove(&unused).map(|parked| parked.reader)
    }
}

impl Readers {
    /// Begins a snapshot of the current state on which `transcript` continues. Its results are compared unless they are
    /// known to be `valid_at` that state; `None` if one differs. May block.
    ///
    /// # Errors
    /// No connection is available.
    pub fn snapshot(
        &self,
        transcript: &Transcript,
        valid_at: Option<u64>,
        limits: &ReadLimits,
    ) -> Result<Option<Snapshot>, QueryError> {
        let mut loan = self.borrow_for_snapshot(None, limits)?;
        let id = loan.snapshot.map_or(0, |(id, _)| id);
        let mut snapshot =
            Snapshot { readers: self.clone(), id, index: 0, session: transcript.session };
        let is_valid = loan.reader().begin_snapshot(&self.pool, limits).and_then(|index| {
            snapshot.index = index;
            snapshot.replay(&mut loan, transcript, valid_at != Some(index), limits)
        });
        // Park the connection first, so that dropping `snapshot` finds it.
        drop(loan);
        Ok(is_valid?.then_some(snapshot))
    }

    /// Takes the connection of snapshot `id`, or one for a new snapshot.
    fn borrow_for_snapshot(
        &self,
        id: Option<u64>,
        limits: &ReadLimits,
    ) -> Result<PooledConnection<'_>, QueryError> {
        let may_block = limits.step_allowance.is_none();
        let timeout = if may_block {
            limits.deadline.map_or(WaitLimit::Forever, WaitLimit::Until)
        } else {
            WaitLimit::None
        };
        let state = self.wait_for_capacity(timeout, Some(&limits.cancel))?;
        let mut state = state.ok_or(QueryError::Yielded)?;
        let parked = &mut state.parked;
        let (id, began, reader) = if let Some(id) = id {
            let found = parked.snapshots.remove(&id).ok_or(QueryError::SnapshotClosed)?;
            (id, found.began, Some(found.reader))
        } else {
            parked.last_id += 1;
            (parked.last_id, Instant::now(), parked.spare.pop().map(|(_, reader)| reader))
        };
        let mut loan = match reader {
            Some(reader) => {
                state.busy.push((began, Arc::clone(&reader.control)));
                PooledConnection { pool: &self.pool, reader: Some(reader), snapshot: None }
            }
            None if may_block => self.pool.open(state, Reader::open_for_snapshots)?,
            None => return Err(QueryError::Yielded),
        };
        loan.snapshot = Some((id, began));
        Ok(loan)
    }
}

impl Snapshot {
    /// The index of the last entry that the snapshot contains.
    pub fn index(&self) -> u64 {
        self.index
    }

    /// Runs a statement that does not write, and returns it as a step of the transcript. May block.
    ///
    /// # Errors
    /// [`QueryError::SnapshotClosed`] before anything was passed to `sink`, or no connection is available.
    pub fn query(
        &self,
        step: TransactionStep,
        limits: &ReadLimits,
        sink: &mut dyn ResultSink,
    ) -> Result<RecordedStep, QueryError> {
        let mut loan = self.readers.borrow_for_snapshot(Some(self.id), limits)?;
        let mut digester = Digester::new(Some(sink));
        self.run(&mut loan, &step, false, limits, &mut digester)?;
        let has_effect = access(&step.statement.sql) != Access::Query && !digester.failed;
        Ok(RecordedStep { step, digest: Some(digester.finish()), rowid: None, has_effect })
    }

    /// Passes the columns of a statement to `sink`, without running it. May block.
    ///
    /// # Errors
    /// As [`Self::query`].
    pub fn describe(
        &self,
        step: &TransactionStep,
        limits: &ReadLimits,
        sink: &mut dyn ResultSink,
    ) -> Result<(), QueryError> {
        let mut loan = self.readers.borrow_for_snapshot(Some(self.id), limits)?;
        self.run(&mut loan, step, true, limits, sink)
    }

    /// Restores the settings of a transcript; if `compares` is set, also returns whether all results are as recorded.
    fn replay(
        &self,
        loan: &mut PooledConnection<'_>,
        transcript: &Transcript,
        compares: bool,
        limits: &ReadLimits,
    ) -> Result<bool, QueryError> {
        for recorded in transcript.steps() {
            let expected = recorded.expected_digest().filter(|_| compares);
            if expected.is_none() && !(recorded.has_effect && recorded.step.may_be_pragma()) {
                continue;
            }
            if compares && recorded.is_unrepeatable() {
                return Ok(false);
            }
            let mut digester = Digester::new(None);
            match self.run(loan, &recorded.step, false, limits, &mut digester) {
                // The schema or the grants have changed since the statement ran.
                Err(QueryError::Refused(_)) => return Ok(false),
                result => result?,
            }
            if expected.is_some_and(|expected| expected != digester.finish()) {
                return Ok(false);
            }
        }
        Ok(true)
    }

    fn run(
        &self,
        loan: &mut PooledConnection<'_>,
        step: &TransactionStep,
        describes: bool,
        limits: &ReadLimits,
        sink: &mut dyn ResultSink,
    ) -> Result<(), QueryError> {
        let reader = loan.reader();
        // After some errors SQLite ends the transaction itself.
        if reader.connection.is_autocommit() {
            return Err(QueryError::SnapshotClosed);
        }
        reader.entry_context.begin_entry(step.clock_ms, step.seed);
        let query = Query {
            deadline: limits.deadline,
            cancel: Some(limits.cancel.clone()),
            session: Some(self.session),
            describes,
            step_allowance: limits.step_allowance,
            ..Query::new(std::slice::from_ref(&step.statement), &limits.rights)
        };
        // A snapshot cannot take a new connection for such a check.
        if query.checks_integrity() {
            let names = virtual_tables::names(&reader.connection).map_err(cannot_open)?;
            virtual_tables::disconnect(&reader.connection, &names);
        }
        match self.readers.run_on(reader, &query, sink)? {
            QueryEnd::Done => Ok(()),
            QueryEnd::Yielded => Err(QueryError::Yielded),
        }
    }
}

impl Drop for Snapshot {
    fn drop(&mut self) {
        // The connection stays under the lock, so that a pool that is being drained cannot miss it.
        let mut state = self.readers.pool.state();
        let Some(ParkedSnapshot { mut reader, .. }) = state.parked.snapshots.remove(&self.id)
        else {
            return;
        };
        let pool = &self.readers.pool;
        let limit = pool.snapshots_max.min(pool.schema_gauge.affordable_readers());
        if reader.reset() && state.parked.spare.len() + state.parked.snapshots.len() < limit {
            state.parked.spare.push((Instant::now(), reader));
        }
    }
}

impl Reader {
    /// Opens a connection that takes its clock and its randomness from each statement, as the writer does.
    fn open_for_snapshots(pool: &Pool, control: &Arc<QueryControl>) -> Result<Self, SqliteError> {
        let context = EntryContext::new();
        let vfs = Vfs::register(&pool.scratch, Some(Arc::clone(&context)), pool.faults.clone())
            .map_err(|error| SqliteError {
                code: rusqlite::ffi::SQLITE_IOERR,
                message: error.to_string(),
            })?;
        let reader = Self::open_through(pool, control, &vfs, context)?;
        functions::install_on_writer(&reader.connection, &reader.entry_context)?;
        Ok(reader)
    }

    /// Begins a read transaction, and returns the index of the last entry that it sees.
    fn begin_snapshot(&mut self, pool: &Pool, limits: &ReadLimits) -> Result<u64, QueryError> {
        self.refresh_rules(pool);
        self.refresh_statistics(pool);
        let began = self.begin.step();
        self.begin.reset();
        began.map_err(cannot_open)?;
        let mark = Mark::read_cached(&self.connection).map_err(cannot_open)?;
        let state = if !mark.is_cleared() {
            pool.metadata.state(mark.index)
        } else if limits.step_allowance.is_some() {
            return Err(QueryError::Yielded);
        } else {
            let read_again = || {
                self.connection.execute_batch("ROLLBACK; BEGIN")?;
                state::read(&self.connection, &pool.metadata)
            };
            state::retry_until_marked(read_again).map_err(cannot_open)?
        };
        Ok(state.applied.map_or(0, |id| id.index))
    }
}
