//! Runs reads that take too long for an async worker on a blocking thread.

use std::{sync::Arc, time::Instant};

use rq_sql::ResultSink;
use rq_sqlite::{CancelFlag, Readers};
use tokio::task::JoinHandle;

use super::{query, read_error, running::RunningReads};
use crate::{
    Error, Request,
    base::{
        memory::Reservation,
        observe::shapes::{CountingSink, Shapes},
    },
    serving::admission::Admission,
};

/// A read whose consistency level is met, and which has yet to run on a blocking thread.
#[derive(Debug)]
pub struct LongRead {
    pub(super) readers: Readers,
    pub(super) read: Request,
    pub(super) deadline: Option<Instant>,
    pub(super) cancel: CancelFlag,
    /// Whether the pages come from an archive. The read then waits for the network, not for a core.
    pub(super) is_remote: bool,
    pub(super) shapes: Arc<Shapes>,
    pub(super) admission: Arc<Admission>,
    pub(super) running: Arc<RunningReads>,
    pub(super) _memory: Option<Reservation>,
}

/// Cancels a read when dropped.
#[derive(Debug)]
pub struct CancelOnDrop(pub(super) CancelFlag);

impl LongRead {
    /// Runs the read on a thread that may block, and returns `sink`. Dropping the future cancels the read.
    pub(crate) async fn finish<S>(self, mut sink: S) -> Result<S, Error>
    where
        S: ResultSink + Send + 'static,
    {
        let _guard = self.cancel_on_drop();
        let task = self.spawn(move |read| read.run(&mut sink).map(|()| sink)).await?;
        task.await.map_err(|_| Error::ShuttingDown)?
    }

    /// Waits until the read is admitted, and then starts `work` on a thread that may block.
    ///
    /// # Errors
    /// The read's timeout has expired, or too many reads wait.
    pub async fn spawn<T: Send + 'static>(
        self,
        work: impl FnOnce(&Self) -> T + Send + 'static,
    ) -> Result<JoinHandle<T>, Error> {
        let demand = (!self.is_remote).then(|| self.shapes.demand(&self.read.statements));
        let admission = Arc::clone(&self.admission);
        let deadline = self.deadline;
        let scope = crate::ClientScope::current();
        let begin = move || {
            let listing = self.running.add(&self.read, &self.cancel);
            move || {
                let _listing = listing;
                scope.run_blocking(|| work(&self))
            }
        };
        admission.read(demand, deadline, begin).await
    }

    /// Runs the statements and passes their results to `sink`. Blocks until the last one has ended.
    ///
    /// # Errors
    /// The request as a whole failed. If results were passed on before, each statement after them has an error.
    pub fn run(&self, sink: &mut (dyn ResultSink + Send)) -> Result<(), Error> {
        let query = query(&self.read, self.deadline, &self.cancel, None);
        let mut counting = CountingSink::new(&self.shapes, &self.read.statements, sink);
        let query_result = self.readers.query(&query, &mut counting);
        counting.finish();
        query_result.map(drop).map_err(read_error)
    }

    /// Returns a value that cancels this read when dropped. Keep it as long as somebody waits for the results.
    pub fn cancel_on_drop(&self) -> CancelOnDrop {
        CancelOnDrop(self.cancel.clone())
    }
}

impl Drop for CancelOnDrop {
    fn drop(&mut self) {
        self.0.cancel();
    }
}
