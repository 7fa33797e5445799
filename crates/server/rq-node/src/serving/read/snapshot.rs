//! Runs the reads of an interactive transaction on its snapshot.

use std::sync::Arc;

use rq_sql::{ResultSink, Statement};
use rq_sqlite::{
    CancelFlag, QueryError, ReadLimits, RecordedStep, Snapshot, TransactionStep, Transcript,
};
use rq_storage::Execution;

use super::{Reads, long::CancelOnDrop, read_error};
use crate::{Error, Level, Request, base::observe::shapes::CountingSink};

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
    ) -> Result<Option<Snapshot>, Error> {
        let readers = self.state.engine.readers.clone();
        let begin = move |limits: &ReadLimits| readers.snapshot(&transcript, valid_at, limits);
        self.run_blocking(Vec::new(), begin).await?.map_err(read_error)
    }

    /// Runs a statement on a snapshot, or only `describes` it, and returns `sink`.
    pub(crate) async fn read_snapshot<S: ResultSink + Send + 'static>(
        &self,
        snapshot: Arc<Snapshot>,
        step: TransactionStep,
        describes: bool,
        mut sink: S,
    ) -> Result<(S, SnapshotRead), Error> {
        let shapes = Arc::clone(&self.shapes);
        let text = Statement::new(&step.statement.sql);
        let read = move |limits: &ReadLimits| {
            let read = if describes {
                snapshot.describe(&step, limits, &mut sink).map(|()| SnapshotRead::Described)
            } else {
                let statement = std::slice::from_ref(&step.statement);
                let mut counting = CountingSink::new(&shapes, statement, &mut sink);
                let read = snapshot.query(step, limits, &mut counting);
                counting.finish();
                read.map(SnapshotRead::Ran)
            };
            (sink, read)
        };
        match self.run_blocking(vec![text], read).await? {
            (sink, Err(QueryError::SnapshotClosed)) => Ok((sink, SnapshotRead::Closed)),
            (sink, read) => Ok((sink, read.map_err(read_error)?)),
        }
    }

    /// Runs `work` on a thread that may block, as a read that is listed with these statements. Dropping the future
    /// cancels it.
    async fn run_blocking<T: Send + 'static>(
        &self,
        statements: Vec<Statement>,
        work: impl FnOnce(&ReadLimits) -> T + Send + 'static,
    ) -> Result<T, Error> {
        self.state.progress.admit_read()?;
        self.state.progress.demand.record();
        let read = Request::query(statements, Level::Linearizable);
        let cancel = CancelFlag::new();
        let _guards = (self.running.add(&read, &cancel), CancelOnDrop(cancel.clone()));
        let limits = ReadLimits { deadline: self.deadline(&read), cancel };
        if self.base.environment.execution == Execution::Inline {
            return Ok(work(&limits));
        }
        tokio::task::spawn_blocking(move || work(&limits)).await.map_err(|_| Error::ShuttingDown)
    }
}
