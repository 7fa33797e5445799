//! Reads from the database to show that the node can serve reads.
//!
//! On a dead disk the read never returns. So it runs on a thread of its own, and all callers share
//! the one that is running.

use std::{
    sync::{Arc, Mutex},
    time::Duration,
};

use futures_util::{FutureExt as _, future::Shared};
use rq_sql::{Rights, Statement};
use rq_sqlite::Query;
use rq_storage::Execution;
use rq_sync::lock;
use tokio::{
    sync::oneshot,
    time::{Instant, timeout_at},
};

use crate::{Node, serving::read::gather::ValueCollector};

/// A test read that has run for this long makes the node unready.
const TEST_READ_TIMEOUT: Duration = Duration::from_secs(3);
/// The VM steps allowed for the read. With an allowance, it waits for no connection.
const TEST_READ_STEPS: u64 = 1_000;

type Outcome = Shared<oneshot::Receiver<Result<(), String>>>;

/// The test read that is running, and when it is overdue.
#[derive(Default)]
pub(super) struct TestRead(Arc<Mutex<Option<(Instant, Outcome)>>>);

impl TestRead {
    pub(super) fn is_overdue(&self) -> bool {
        lock(&self.0).as_ref().is_some_and(|(deadline, _)| Instant::now() >= *deadline)
    }
}

impl Node {
    /// Checks that the database can be read. Connections that are all busy are no fault.
    ///
    /// # Errors
    /// Why the read has failed.
    #[crate::boxed]
    pub async fn check_reads(&self, timeout: Duration) -> Result<(), String> {
        let (deadline, outcome) = self.start_test_read();
        match timeout_at(deadline.min(Instant::now() + timeout), outcome).await {
            Ok(Ok(result)) => result,
            Ok(Err(_)) => Err("cannot start a thread".to_owned()),
            Err(_) => Err("timeout waiting for a read".to_owned()),
        }
    }

    /// Starts a test read, unless one is running.
    pub(super) fn start_test_read(&self) -> (Instant, Outcome) {
        let inner = self.inner();
        let mut running = lock(&inner.test_read.0);
        if let Some(read) = &*running {
            return read.clone();
        }
        let (sender, outcome) = oneshot::channel();
        let read = running.insert((Instant::now() + TEST_READ_TIMEOUT, outcome.shared())).clone();
        drop(running);

        let running = Arc::clone(&inner.test_read.0);
        let readers = inner.state.engine.readers.clone();
        let work = move || {
            let statements = [Statement::new("SELECT 1")];
            let step_allowance = Some(TEST_READ_STEPS);
            let query = Query { step_allowance, ..Query::new(&statements, &Rights::Unrestricted) };
            let result = readers.query(&query, &mut ValueCollector::default());
            *lock(&running) = None;
            drop(sender.send(result.map(drop).map_err(|error| error.to_string())));
        };

        // A blocking task of the runtime would wait behind long reads, and delay the shutdown.
        match inner.base.environment.execution {
            Execution::Inline => work(),
            Execution::Threads => {
                if std::thread::Builder::new().name("rq-test-read".to_owned()).spawn(work).is_err()
                {
                    *lock(&inner.test_read.0) = None;
                }
            }
        }
        read
    }
}
