//! The write queue, which merges many small requests into a few large ones.
//!
//! - Each node has one queue, in memory. Its content is lost with the process, but a graceful stop processes it first.
//! - Requests are run in the order of their arrival. Batches never overlap.
//! - A batch that failed and certainly had no effect is retried for as long as the failure may be temporary. If a batch
//!   can never succeed, its requests are run one by one, so that only the faulty one fails.
//! - A batch is one transaction if one of its requests must be atomic. If a statement rolls it back, the batch is divided
//!   at that statement's request, and the parts are run again.
//! - Only requests of plain statements ([`is_plain`]) share a batch, and with it the budget of one request. Trailing
//!   statements that failed because the budget was exhausted are run again.
//! - A cancel rolls back a whole log entry. Only the request whose statement was running is dropped, and the others are
//!   sent again. If that statement is unknown, the whole batch is dropped.
//! - A batch whose outcome is unknown is never sent twice.

use std::{
    sync::{
        Arc, Mutex,
        atomic::{AtomicBool, AtomicU64, Ordering},
    },
    time::Duration,
};

use rq_history::Origin;
use rq_node::{CancelTarget, ClientScope, EffectKnown, Error, Request, Route, TimedOutcome};
use rq_security::Credentials;
use rq_sql::{
    ErrorKind, Outcome, Rights, SqlError, Statement, classify::begins_with, split::has_several,
};
use rq_sync::lock;
use tokio::{
    sync::{OwnedSemaphorePermit, Semaphore, mpsc, oneshot, watch},
    time::{Instant, sleep, sleep_until},
};

use crate::{observe::metrics::Metrics, options::QueueOptions, slot::NodeSlot};

/// How long the queue waits before it tries a batch again.
const RETRY_INTERVAL: Duration = Duration::from_secs(1);

/// The timeout for a batch that is forwarded to the leader. A failover ends the wait sooner. The
/// batch must outlast a long write in its log entry, so that it can be sent again after a cancel.
const FORWARD_TIMEOUT: Duration = Duration::from_secs(3600);

/// The size at which a batch is closed, so that it stays an ordinary log entry.
const BATCH_BYTES: usize = 4 << 20;

/// The unit in which waiting bytes are counted.
const SHARE_BYTES: usize = 1 << 10;

/// The queue's mode, which changes during shutdown.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd)]
enum Mode {
    /// Normal operation.
    Open,
    /// Batches do not wait for more requests, and are tried once: the server is stopping.
    Draining,
    /// Like `Draining`, and new requests are refused.
    Closed,
}

/// The clients' end of the queue.
#[derive(Debug)]
pub(crate) struct Queue {
    sender: mpsc::Sender<QueuedRequest>,
    /// Free capacity, in units of [`SHARE_BYTES`].
    capacity: Arc<Semaphore>,
    bytes_max: usize,
    sequence: Mutex<u64>,
    processed: Arc<AtomicU64>,
    mode: watch::Sender<Mode>,
}

/// The worker's end of the queue: gathers batches and runs them.
pub(crate) struct Worker {
    receiver: mpsc::Receiver<QueuedRequest>,
    /// The request that ended a batch because it could not join it.
    next_request: Option<QueuedRequest>,
    options: QueueOptions,
    slot: NodeSlot,
    metrics: Arc<Metrics>,
    processed: Arc<AtomicU64>,
    mode: watch::Receiver<Mode>,
}

/// A queued request, as its client sees it.
#[derive(Debug)]
pub(crate) struct Ticket {
    /// The request's sequence number.
    pub(crate) sequence: u64,
    /// Resolves when the request has been processed, or dropped.
    pub(crate) done: oneshot::Receiver<Result<StatementErrors, QueueError>>,
}

/// The error of each statement of a write, or `None` for one that has taken effect.
pub(crate) type StatementErrors = Vec<Option<SqlError>>;

/// Why a queued write was dropped.
#[derive(Clone, Debug, PartialEq, thiserror::Error)]
pub(crate) enum QueueError {
    /// The write failed as a whole.
    #[error("{0}")]
    Node(#[from] Error),
    /// The statement with this index failed, and the transaction was rolled back, so the write had no effect.
    #[error("{1}")]
    Statement(usize, SqlError),
    /// A user cancelled the write's log entry while its statement with this index was running.
    #[error("{}", Error::Cancelled)]
    Cancelled(usize),
}

impl QueueError {
    fn outcome(&self) -> EffectKnown {
        match self {
            Self::Node(error) => error.outcome(),
            Self::Statement(..) | Self::Cancelled(_) => EffectKnown::NotDone,
        }
    }
}

#[derive(Debug)]
struct QueuedRequest {
    statements: Vec<Statement>,
    /// Whether the client has asked for a transaction.
    transaction: bool,
    bytes: usize,
    sequence: u64,
    waiter: Waiter,
    /// The caller; requests of different callers never share a write.
    credentials: Option<Credentials>,
    rights: Rights,
    scope: ClientScope,
    /// Whether all statements are plain, so that the request may share a write with other requests.
    is_plain: bool,
    _capacity: OwnedSemaphorePermit,
}

/// Whether a string is one statement that changes or reads rows. It leaves no transaction or setting to the statements
/// after it, and if it exceeds a budget, it has no effect.
fn is_plain(statement: &Statement) -> bool {
    let keywords = ["insert", "update", "delete", "replace", "with", "select"];
    begins_with(&statement.sql, &keywords) && !has_several(&statement.sql)
}

/// The index of the first trailing statement that failed because the batch had exhausted its budget. Running these
/// again preserves the order. Statements of the first request do not count: they had the whole budget.
fn first_out_of_budget(batch: &[QueuedRequest], results: &[TimedOutcome]) -> usize {
    let is_out_of_budget = |result: &&TimedOutcome| matches!(result.outcome, Outcome::Error(SqlError { kind, .. }) if kind.is_budget());
    let first = results.len() - results.iter().rev().take_while(is_out_of_budget).count();
    first.max(batch.first().map_or(0, |item| item.statements.len()))
}

/// The client that waits for a request. If the worker exits first, the client is told whether the request may have
/// taken effect.
#[derive(Debug)]
struct Waiter {
    done: Option<oneshot::Sender<Result<StatementErrors, QueueError>>>,
    /// Whether the request is being tried, and so may have taken effect.
    in_progress: AtomicBool,
}

impl Waiter {
    fn notify(&mut self, result: Result<StatementErrors, QueueError>) {
        if let Some(done) = self.done.take() {
            // The client may have stopped waiting.
            drop(done.send(result));
        }
    }
}

impl Drop for Waiter {
    fn drop(&mut self) {
        let end = if self.in_progress.load(Ordering::Relaxed) {
            let reason = "the node stopped while the queued write was in progress";
            Error::OutcomeUnknown(reason.to_owned())
        } else {
            Error::ShuttingDown
        };
        self.notify(Err(end.into()));
    }
}

impl Queue {
    /// Creates a queue whose first sequence number follows `epoch`, and its worker, which the caller must run.
    pub(crate) fn new(
        options: QueueOptions,
        bytes_max: usize,
        epoch: u64,
        slot: NodeSlot,
        metrics: Arc<Metrics>,
    ) -> (Self, Worker) {
        let (sender, receiver) = mpsc::channel(options.capacity.max(1));
        let (mode, mode_seen) = watch::channel(Mode::Open);
        let processed = Arc::new(AtomicU64::new(0));
        let queue = Self {
            sender,
            capacity: Arc::new(Semaphore::new(bytes_max / SHARE_BYTES)),
            bytes_max,
            sequence: Mutex::new(epoch),
            processed: Arc::clone(&processed),
            mode,
        };
        let worker = Worker {
            receiver,
            next_request: None,
            options,
            slot,
            metrics,
            processed,
            mode: mode_seen,
        };
        (queue, worker)
    }

    /// Adds a request of about `bytes` bytes, after waiting for capacity if the queue is full.
    ///
    /// # Errors
    /// [`Error::ShuttingDown`] if the queue is closed.
    pub(crate) async fn put(
        &self,
        statements: Vec<Statement>,
        transaction: bool,
        bytes: usize,
        credentials: Option<Credentials>,
        rights: Rights,
    ) -> Result<Ticket, Error> {
        // A request larger than the whole queue takes all of its capacity.
        let shares = (bytes / SHARE_BYTES + 1).min(self.bytes_max / SHARE_BYTES);
        let shares = u32::try_from(shares).unwrap_or(u32::MAX);
        let closed = |_| Error::ShuttingDown;
        let capacity = Arc::clone(&self.capacity).acquire_many_owned(shares).await;
        let capacity = capacity.map_err(|_closed| Error::ShuttingDown)?;
        let permit = self.sender.reserve().await.map_err(closed)?;
        if *self.mode.borrow() == Mode::Closed {
            return Err(Error::ShuttingDown);
        }
        let is_plain = statements.iter().all(is_plain);
        let (done, done_seen) = oneshot::channel();
        // Number and position are assigned together, so that numbers ascend along the queue.
        let mut last = lock(&self.sequence);
        *last += 1;
        let sequence = *last;
        let waiter = Waiter { done: Some(done), in_progress: AtomicBool::new(false) };
        permit.send(QueuedRequest {
            statements,
            transaction,
            bytes,
            sequence,
            waiter,
            credentials,
            rights,
            scope: ClientScope::current(),
            is_plain,
            _capacity: capacity,
        });
        Ok(Ticket { sequence, done: done_seen })
    }

    /// The highest sequence number processed; 0 before the first.
    pub(crate) fn processed(&self) -> u64 {
        self.processed.load(Ordering::Relaxed)
    }

    /// Stops waiting for batches to fill, so that clients get their responses soon.
    pub(crate) fn drain(&self) {
        self.mode.send_replace(Mode::Draining);
    }

    /// Refuses new requests. The worker ends when the queue is empty.
    pub(crate) fn close(&self) {
        self.mode.send_replace(Mode::Closed);
    }
}

impl Worker {
    /// Works until the queue is closed and empty.
    pub(crate) async fn run(mut self) {
        let mut mode = self.mode.clone();
        loop {
            let next_request = self.next_request.take();
            let first = tokio::select! {
                biased;
                first = std::future::ready(next_request), if next_request.is_some() => first,
                first = self.receiver.recv() => first,
                _ = mode.wait_for(|mode| *mode == Mode::Closed), if !self.receiver.is_closed() => {
                    self.receiver.close();
                    continue;
                }
            };
            let Some(first) = first else { return };
            let batch = self.collect_batch(first).await;
            self.flush(batch).await;
        }
    }

    /// Gathers requests after the first until the batch is full or old enough.
    async fn collect_batch(&mut self, first: QueuedRequest) -> Vec<QueuedRequest> {
        let size = self.options.batch_size.max(1);
        let deadline =
            (!self.options.timeout.is_zero()).then(|| Instant::now() + self.options.timeout);
        let mut mode = self.mode.clone();
        let mut bytes = first.bytes;
        let mut batch = vec![first];
        if !batch[0].is_plain {
            return batch;
        }
        while batch.len() < size && bytes < BATCH_BYTES {
            let next = tokio::select! {
                biased;
                next = self.receiver.recv() => next,
                _ = mode.wait_for(|mode| *mode >= Mode::Draining) => return batch,
                () = until(deadline) => {
                    self.metrics.queue_timeouts.increment();
                    return batch;
                }
            };
            let Some(item) = next else { return batch };
            if !item.is_plain
                || item.credentials != batch[0].credentials
                || item.rights != batch[0].rights
            {
                self.next_request = Some(item);
                return batch;
            }
            bytes += item.bytes;
            batch.push(item);
        }
        self.metrics.queue_flushes.increment();
        batch
    }

    async fn flush(&mut self, batch: Vec<QueuedRequest>) {
        self.metrics.queue_sent.add(batch.len() as u64);
        // The part that runs next is the last.
        let mut parts = vec![batch];
        while let Some(mut batch) = parts.pop() {
            match self.run_items(&batch).await {
                Ok(errors) => self.finish_batch(batch, errors).await,
                Err(QueueError::Cancelled(index)) => self.resend_without(batch, index).await,
                Err(QueueError::Statement(index, error)) if batch.len() > 1 => {
                    // Only the failure of the first request is final. Another may have lacked budget.
                    let position = position_of_statement(&batch, index);
                    let rest = batch.split_off(position.max(1));
                    if !rest.is_empty() {
                        parts.push(rest);
                    }
                    if position == 0 && self.is_atomic(&batch) {
                        self.report_outcome(
                            batch.remove(0),
                            Err(QueueError::Statement(index, error)),
                        );
                    } else {
                        parts.push(batch);
                    }
                }
                Err(error)
                    if batch.len() > 1
                        && error.outcome() == EffectKnown::NotDone
                        && !matches!(error, QueueError::Node(Error::Cancelled)) =>
                {
                    // One request makes the whole batch fail.
                    parts.extend(batch.into_iter().rev().map(|item| vec![item]));
                }
                Err(error) => {
                    for item in batch {
                        self.report_outcome(item, Err(error.clone()));
                    }
                }
            }
        }
    }

    /// Whether these requests run as one transaction.
    fn is_atomic(&self, items: &[QueuedRequest]) -> bool {
        self.options.transaction || items.iter().any(|item| item.transaction)
    }

    /// Reports the outcomes of a batch, after running the statements that `errors` does not cover.
    async fn finish_batch(&mut self, batch: Vec<QueuedRequest>, errors: StatementErrors) {
        let mut errors = errors.into_iter();
        for mut item in batch {
            let own: Vec<_> = errors.by_ref().take(item.statements.len()).collect();
            item.statements.drain(..own.len());
            let result = match self.run_items(std::slice::from_ref(&item)).await {
                Ok(later) => Ok([own, later].concat()),
                Err(error) if own.is_empty() => Err(error),
                Err(error) => Err(Error::OutcomeUnknown(error.to_string()).into()),
            };
            self.report_outcome(item, result);
        }
    }

    /// Drops the request that contains the cancelled statement of a batch, and runs the others.
    async fn resend_without(&mut self, batch: Vec<QueuedRequest>, cancelled_index: usize) {
        let mut first_index = 0;
        for item in batch {
            let indexes = first_index..first_index + item.statements.len();
            first_index = indexes.end;
            let result = if indexes.contains(&cancelled_index) {
                Err(Error::Cancelled.into())
            } else {
                self.run_items(std::slice::from_ref(&item)).await
            };
            self.report_outcome(item, result);
        }
    }

    /// Reports the outcome to the client that waits.
    fn report_outcome(&self, mut item: QueuedRequest, result: Result<StatementErrors, QueueError>) {
        if let Err(error) = &result {
            if matches!(error, QueueError::Statement(..)) {
                self.metrics.queued_statements_failed.increment();
            }
            self.metrics.queued_dropped.increment();
            let (sequence, statements) = (item.sequence, item.statements.len());
            let is_clients_fault = is_clients_fault(error);
            let error = error.to_string();
            if is_clients_fault {
                let error = without_quotation(&error);
                tracing::warn!(
                    "queued write {sequence} was dropped (statements: {statements}): {error}"
                );
            } else {
                tracing::error!(
                    "queued write {sequence} was dropped (statements: {statements}): {error}"
                );
            }
        }
        self.processed.fetch_max(item.sequence, Ordering::Relaxed);
        item.waiter.notify(result);
    }

    /// Runs the statements of requests as one write, and retries as long as that may help. Returns the errors of the
    /// statements that were run; see [`first_out_of_budget`] for the others.
    async fn run_items(&mut self, items: &[QueuedRequest]) -> Result<StatementErrors, QueueError> {
        let count: usize = items.iter().map(|item| item.statements.len()).sum();
        if count == 0 {
            return Ok(Vec::new());
        }
        let mut warned = false;
        loop {
            let is_last = *self.mode.borrow() >= Mode::Draining;
            let mark = |in_progress| {
                for item in items {
                    item.waiter.in_progress.store(in_progress, Ordering::Relaxed);
                }
            };
            mark(true);
            let scope = ClientScope::new(common_origin(items));
            let error = match self.attempt(items, &scope).await {
                Ok(written) => {
                    let mut errors: StatementErrors = written.iter().map(failure).collect();
                    let first = errors
                        .iter()
                        .enumerate()
                        .find_map(|(index, error)| Some((index, error.as_ref()?)));
                    if let Some((index, error)) = first
                        && self.is_atomic(items)
                    {
                        // Requests that were rolled back can be run again.
                        mark(false);
                        return Err(QueueError::Statement(index, error.clone()));
                    }
                    self.metrics.queued_ok.increment();
                    let tried = first_out_of_budget(items, &written).min(written.len());
                    self.metrics.queued_statements_sent.add(tried as u64);
                    self.count_statement_failures(&written[..tried]);
                    errors.resize(count - (written.len() - tried), None);
                    return Ok(errors);
                }
                Err(error) => error,
            };
            mark(error.outcome() == EffectKnown::Unknown);
            self.count_failure(&error);
            match scope.cancel_target().filter(|_| error == Error::Cancelled) {
                Some(CancelTarget::OtherRequest) => continue,
                Some(CancelTarget::OwnStatement(index)) => {
                    return Err(QueueError::Cancelled(index));
                }
                None => {}
            }
            if is_last || !is_transient(&error) {
                return Err(error.into());
            }
            if !warned {
                tracing::warn!("queued writes are delayed, retrying every second: {error}");
                warned = true;
            }
            tokio::select! {
                () = sleep(RETRY_INTERVAL) => {}
                _ = self.mode.wait_for(|mode| *mode >= Mode::Draining) => {}
            }
        }
    }

    async fn attempt(
        &self,
        items: &[QueuedRequest],
        scope: &ClientScope,
    ) -> Result<Vec<TimedOutcome>, Error> {
        let node = self.slot.get().ok_or(Error::NotOpen)?;
        let statements = items.iter().flat_map(|item| item.statements.iter().cloned()).collect();
        let transaction = self.is_atomic(items);
        let route = Route {
            credentials: items.first().and_then(|item| item.credentials.clone()),
            forward: true,
            timeout: FORWARD_TIMEOUT,
            retries: 0,
        };
        let rights = items.first().map_or_else(Rights::none, |item| item.rights.clone());
        let write = Request { transaction, ..Request::execute(statements, rights) };
        let accepted = scope.run(node.run(write, &route)).await?;
        let writes = scope.writes();
        for item in items {
            item.scope.add_writes(&writes);
        }
        Ok(accepted.collect().await?.0)
    }

    fn count_statement_failures(&self, written: &[TimedOutcome]) {
        let failed = |result: &TimedOutcome| match &result.outcome {
            Outcome::Error(error) => {
                Some(rq_api::messages::for_client(error.kind, &error.message).into_owned())
            }
            Outcome::Empty | Outcome::Done { .. } | Outcome::Rows(_) => None,
        };
        let mut failures = written.iter().filter_map(failed);
        if let Some(first) = failures.next() {
            let count = failures.count() + 1;
            self.metrics.queued_statements_failed.add(count as u64);
            let first = without_quotation(&first);
            tracing::warn!("queued statements failed (count: {count}); the first error: {first}");
        }
    }

    fn count_failure(&self, error: &Error) {
        self.metrics.queued_failed.increment();
        let counter = match error {
            Error::LeaderNotFound | Error::NotOpen => &self.metrics.queued_no_leader,
            Error::NotLeader { .. } => &self.metrics.queued_not_leader,
            Error::OutcomeUnknown(_) => &self.metrics.queued_leadership_lost,
            _ => &self.metrics.queued_unknown_error,
        };
        counter.increment();
    }
}

/// The error of a statement that has failed.
fn failure(result: &TimedOutcome) -> Option<SqlError> {
    match &result.outcome {
        // Only the result is missing; the statement took effect.
        Outcome::Error(SqlError { kind: ErrorKind::ResultTooLarge | ErrorKind::Value, .. }) => None,
        Outcome::Error(error) => Some(error.clone()),
        Outcome::Empty | Outcome::Done { .. } | Outcome::Rows(_) => None,
    }
}

/// The position in a batch of the request that has the statement with this index.
fn position_of_statement(batch: &[QueuedRequest], index: usize) -> usize {
    let mut end = 0;
    let position = batch.iter().position(|item| {
        end += item.statements.len();
        index < end
    });
    position.unwrap_or(batch.len() - 1)
}

/// The origin of a batch, whose requests have the same credentials but may come from several clients.
fn common_origin(items: &[QueuedRequest]) -> Option<Origin> {
    let mut origins = items.iter().filter_map(|item| item.scope.origin());
    let mut common = Origin { queued_requests: items.len() as u64, ..origins.next()?.clone() };
    for origin in origins {
        if origin.address != common.address {
            "several addresses".clone_into(&mut common.address);
        }
        if origin.program != common.program {
            "several clients".clone_into(&mut common.program);
        }
    }
    Some(common)
}

/// Whether the same batch may succeed later on this node, without the risk of running twice.
fn is_transient(error: &Error) -> bool {
    error.is_retryable() && !matches!(error, Error::ShuttingDown | Error::Stopped(_))
}

/// Replaces what an error quotes with `?`, because SQLite quotes the values that it rejects.
fn without_quotation(message: &str) -> String {
    const QUOTES: [char; 2] = ['\'', '"'];
    let Some(start) = message.find(QUOTES) else { return message.to_owned() };
    let rest = message[start + 1..].rsplit_once(QUOTES).map_or("", |(_, rest)| rest);
    format!("{}?{rest}", &message[..start])
}

/// Whether the request itself is at fault, so that the operator need not act.
fn is_clients_fault(failure: &QueueError) -> bool {
    matches!(
        failure,
        QueueError::Statement(..)
            | QueueError::Node(
                Error::Refused(..)
                    | Error::Request(..)
                    | Error::TooLarge { .. }
                    | Error::Unauthorized(_)
            )
    )
}

async fn until(deadline: Option<Instant>) {
    match deadline {
        Some(deadline) => sleep_until(deadline).await,
        None => std::future::pending().await,
    }
}

#[cfg(test)]
mod tests;
