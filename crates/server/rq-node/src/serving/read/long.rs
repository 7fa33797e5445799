//! Runs reads that take too long for an async worker on a blocking thread.

use std::{sync::Arc, time::Instant};

use rq_sql::ResultSink;
use rq_sqlite::{CancelFlag, Readers};

use super::{query, read_error, running::Listing};
use crate::{
    Error, Request,
    base::observe::shapes::{CountingSink, Shapes},
};

/// A read whose consistency level is met, and which has yet to run on a blocking thread.
#[derive(Debug)]
pub struct LongRead {
    pub(super) readers: Readers,
    pub(super) read: Request,
    pub(super) deadline: Option<Instant>,
    pub(super) cancel: CancelFlag,
    pub(super) shapes: Arc<Shapes>,
    pub(super) _listing: Listing,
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
        let task = tokio::task::spawn_blocking(move || self.run(&mut sink).map(|()| sink));
        task.await.map_err(|_| Error::ShuttingDown)?
    }

    /// Runs the statements and passes their results to `sink`. Blocks until the last one has ended.
    ///
    /// # Errors
    /// The request as a whole failed. If results were passed on before, each statement after them has an error.
    pub fn run(&self, sink: &mut dyn ResultSink) -> Result<(), Error> {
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
