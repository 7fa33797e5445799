//! Runs the reads of an interactive transaction on its snapshot.
//!
//! Like other reads, they start on the async worker, and start over on a thread if they take long.
//! One that is known to be costly goes there at once.

use std::sync::Arc;

use rq_sql::{ResultSink, Rights, Statement};
use rq_sqlite::{
    CancelFlag, QueryError, ReadLimits, RecordedStep, Snapshot, TransactionStep, Transcript,
};

use super::{Reads, long::CancelOnDrop, read_error};
use crate::{
    Error, Level, Request,
    base::observe::shapes::{CountingSink, Shapes},
    serving::admission::CHEAP_COST,
};

/// How a statement on a snapshot has ended.
pub(crate) enum SnapshotRead {
    /// The statement has run.
    Ran(RecordedStep),
    /// The statement was only compiled.
    Described,
    /// Nothing was done, because the snapshot has been closed.
    Closed,
}

impl Reads {
    /// Begins a snapshot on which `transcript` continues; `None` if revalidation fails.
    pub(crate) async fn snapshot(
        &self,
        transcript: Transcript,
        valid_at: Option<u64>,
        rights: &Rights,
    ) -> Result<Option<Snapshot>, Error> {
        let readers = self.state.engine.readers.clone();
        let begin = move |limits: &ReadLimits| readers.snapshot(&transcript, valid_at, limits);
        // A revalidation runs any number of statements.
        if valid_at.is_none()
            && let Some(snapshot) = self.run_here(rights, &begin).await?
        {
            return snapshot.map_err(read_error);
        }
        self.run_blocking(Vec::new(), rights, begin).await?.map_err(read_error)
    }

    /// Runs a statement on a snapshot, or only `describes` it, and returns `sink`. A sink that
    /// `is_stream` may block, and cannot be reset.
    pub(crate) async fn read_snapshot<S: ResultSink + Send + 'static>(
        &self,
        snapshot: Arc<Snapshot>,
        step: TransactionStep,
        rights: &Rights,
        describes: bool,
        mut sink: S,
        is_stream: bool,
    ) -> Result<(S, SnapshotRead), Error> {
        if !is_stream && (describes || self.shapes.known_cost(&step.statement.sql) < CHEAP_COST) {
            let read = |limits: &ReadLimits| {
                run_step(&snapshot, step.clone(), describes, &self.shapes, limits, &mut sink)
            };
            if let Some(read) = self.run_here(rights, read).await? {
                return Ok((sink, read.map_err(read_error)?));
            }
            sink.reset();
        }
        let shapes = Arc::clone(&self.shapes);
        let text = Statement::new(&step.statement.sql);
        let read = move |limits: &ReadLimits| {
            let read = run_step(&snapshot, step, describes, &shapes, limits, &mut sink);
            (sink, read)
        };
        let (sink, read) = self.run_blocking(vec![text], rights, read).await?;
        Ok((sink, read.map_err(read_error)?))
    }

    /// Runs `work` on this async worker; `None` if it must be repeated on a thread.
    async fn run_here<T>(
        &self,
        rights: &Rights,
        work: impl FnOnce(&ReadLimits) -> Result<T, QueryError>,
    ) -> Result<Option<Result<T, QueryError>>, Error> {
        self.state.health.admit_read()?;
        self.state.progress.demand.record();
        let Some((_permit, step_allowance)) = self.take_worker().await else { return Ok(None) };
        let limits = ReadLimits {
            rights: rights.clone(),
            deadline: self.deadline(&Request::query(
                Vec::new(),
                Level::Linearizable,
                Rights::Unrestricted,
            )),
            cancel: CancelFlag::new(),
            step_allowance,
        };
        match work(&limits) {
            Err(QueryError::Yielded) => Ok(None),
            result => Ok(Some(result)),
        }
    }

    /// Runs `work` on a thread that may block, as a read that is listed with these statements. Dropping the future
    /// cancels it.
    async fn run_blocking<T: Send + 'static>(
        &self,
        statements: Vec<Statement>,
        rights: &Rights,
        work: impl FnOnce(&ReadLimits) -> T + Send + 'static,
    ) -> Result<T, Error> {
        self.state.health.admit_read()?;
        self.state.progress.demand.record();
        let read = Request::query(statements, Level::Linearizable, rights.clone());
        let cancel = CancelFlag::new();
        let _cancel_on_drop = CancelOnDrop(cancel.clone());
        let deadline = self.deadline(&read);
        let begin = || {
            let listing = self.running.add(&read, &cancel);
            let limits =
                ReadLimits { rights: rights.clone(), deadline, cancel, step_allowance: None };
            move || {
                let _listing = listing;
                work(&limits)
            }
        };

        let demand = self.shapes.demand(&read.statements);
        let task = self.admission.read(Some(demand), deadline, begin).await?;
        task.await.map_err(|_| Error::ShuttingDown)
    }
}

fn run_step(
    snapshot: &Snapshot,
    step: TransactionStep,
    describes: bool,
    shapes: &Shapes,
    limits: &ReadLimits,
    sink: &mut (dyn ResultSink + Send),
) -> Result<SnapshotRead, QueryError> {
    let read = if describes {
        snapshot.describe(&step, limits, sink).map(|()| SnapshotRead::Described)
    } else {
        let mut counting = CountingSink::new(shapes, std::slice::from_ref(&step.statement), sink);
        let read = snapshot.query(step, limits, &mut counting);
        match read {
            Err(QueryError::Yielded) => {}
            _ if limits.step_allowance.is_some() => counting.finish_short(),
            _ => counting.finish(),
        }
        read.map(SnapshotRead::Ran)
    };
    match read {
        Err(QueryError::SnapshotClosed) => Ok(SnapshotRead::Closed),
        read => read,
    }
}
