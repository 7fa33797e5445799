//! Runs a cursor: a batch whose rows are sent as they are read, one JSON object per line.
//!
//! The first line holds the baton, which depends on what the batch does. A small response is therefore held back until
//! the batch has finished. A large one begins with a baton that was prepared from the statements, and the batch
//! continues in a task of its own.
//!
//! If the client drops the response, reads are interrupted but the batch runs to its end, so the stream stays usable.
//! If the client sends its next request first, the rest of the response is kept in memory (`backlog`).

use std::{
    sync::{Arc, Mutex},
    time::Duration,
};

use bytes::Bytes;
use rq_node::{Intent, SessionSql, StatementOutput};
use rq_sql::{Column, End, ErrorKind, ResultSink, SinkError, Value, ValueRef};
use rq_sync::lock;
use tokio::{
    sync::{OwnedSemaphorePermit, Semaphore, mpsc},
    task::AbortHandle,
};

use crate::{
    Body, Limits,
    backlog::Backlog,
    batch::{self, StepOutput},
    encode::Json,
    failure::{HranaError, RESPONSE_TOO_LARGE},
    request::BatchStep,
    runner::{Context, Runner, Sink},
    streams::{EarlyBaton, Lease},
};

/// The size at which a part of the response is sent. It is above the size from which memory is accounted for.
const CHUNK_BYTES: usize = 65 << 10;

/// The parts of a response that is still being produced.
#[derive(Debug)]
pub struct Chunks {
    first: Option<Bytes>,
    rest: mpsc::UnboundedReceiver<Part>,
}

#[derive(Debug)]
struct Part {
    bytes: Bytes,
    is_whole: bool,
}

impl Chunks {
    /// The next part; `None` at the end. The cursor waits while too many parts have not been dropped yet.
    pub async fn next(&mut self) -> Option<Bytes> {
        match self.first.take() {
            None => self.rest.recv().await.map(|part| part.bytes),
            first => first,
        }
    }
}

/// Runs a batch, and returns when its response is complete or its first part is ready. A cursor needs one of `threads`
/// to wait for its client; otherwise its response is buffered.
pub(crate) async fn run(
    steps: Vec<BatchStep>,
    mut lease: Lease,
    context: Context,
    limits: &Limits,
    threads: Option<&Arc<Semaphore>>,
) -> Body {
    let (sender, mut receiver) = mpsc::unbounded_channel();
    let lines = Arc::new(Mutex::new(CursorResponse {
        json: Json::new(limits).with_infinity_as_null(context.nulls_infinity),
        nulls_infinity: context.nulls_infinity,
        limits: limits.clone(),
        early_baton: None,
        sender,
        backlog: Arc::default(),
        threads: threads.cloned(),
        thread: None,
        current_step: None,
        next_step: 0,
    }));
    let task = tokio::spawn(rq_node::ClientScope::current().run(async move {
        let runner = Runner { stream: &mut lease.stream, context };
        let (may_change, may_begin) = effects(&runner, &steps);
        let context = runner.context;
        lock(&lines).early_baton =
            Some(lease.early_baton(may_change, may_begin, context.caller.may_write()));
        let mut runner = Runner { stream: &mut lease.stream, context };
        batch::run(&mut runner, &steps, &mut Output(Arc::clone(&lines))).await;
        lock(&lines).finish(lease);
    }));
    let mut guard = AbortOnDrop(Some(task.abort_handle()));
    let first = receiver.recv().await;
    guard.0 = None;
    match first {
        Some(Part { bytes, is_whole: true }) => Body::Whole(bytes),
        first => Body::Streamed(Chunks { first: first.map(|part| part.bytes), rest: receiver }),
    }
}

/// Whether the steps may change the state of their stream, and whether that state must not be lost unnoticed.
fn effects(runner: &Runner<'_>, steps: &[BatchStep]) -> (bool, bool) {
    let texts = steps.iter().filter_map(|step| runner.text(&step.stmt.sql).ok());
    texts.map(SessionSql::intent).fold((false, false), |(may_change, may_begin), intent| {
        let sets = matches!(
            intent,
            Intent::Setting(..) | Intent::ForeignKeys(Some(_)) | Intent::ForeignKeysExceptDrop
        );
        (may_change || !intent.is_query(), may_begin || sets || intent.may_begin())
    })
}

/// Stops a batch whose client disconnects before it has a baton.
struct AbortOnDrop(Option<AbortHandle>);

impl Drop for AbortOnDrop {
    fn drop(&mut self) {
        self.0.iter().for_each(AbortHandle::abort);
    }
}

/// The response that is being written.
struct CursorResponse {
    /// The lines that have not been sent yet.
    json: Json,
    nulls_infinity: bool,
    limits: Limits,
    /// The baton for the response's first line; `None` once that line has been sent.
    early_baton: Option<EarlyBaton>,
    sender: mpsc::UnboundedSender<Part>,
    backlog: Arc<Backlog>,
    threads: Option<Arc<Semaphore>>,
    thread: Option<OwnedSemaphorePermit>,
    /// The last step whose columns were written.
    current_step: Option<usize>,
    /// The steps before this one have ended. The thread of a read that was aborted may outlive its step.
    next_step: usize,
}

impl CursorResponse {
    fn begin(&mut self, step: usize, columns: &[Column]) {
        if step >= self.next_step && self.current_step.replace(step) != Some(step) {
            self.json.raw(r#"{"type":"step_begin","step":"#).put(&step);
            self.json.raw(r#","cols":"#).columns(columns).raw("}\n");
        }
    }

    /// Writes a row, and returns whether a part was sent.
    fn row<'a>(&mut self, row: impl Iterator<Item = ValueRef<'a>>) -> Result<bool, HranaError> {
        if self.sender.is_closed() {
            return Err(HranaError::new("SQLITE_INTERRUPT", "the client has closed the cursor"));
        }
        self.json.attempt(|json| {
            json.raw(r#"{"type":"row","row":"#).row(row).raw("}\n");
            Ok(())
        })?;
        if !self.send_if_full() {
            return Ok(false);
        }
        match self.limits.result_bytes_max {
            max if self.backlog.bytes() > max && !self.json.waives_limits => Err(HranaError::new(
                RESPONSE_TOO_LARGE,
                format!("more than {max} bytes of the cursor are unread (-limit-result-bytes)"),
            )),
            _ => Ok(true),
        }
    }

    fn send_if_full(&mut self) -> bool {
        if self.json.len() < CHUNK_BYTES {
            return false;
        }
        if let Some(baton) = self.early_baton.take() {
            self.thread = self.threads.take().and_then(|it| it.try_acquire_owned().ok());
            if self.thread.is_none() {
                self.backlog.stop_waiting();
            }
            let head = self.head(&baton.issue(Arc::downgrade(&self.backlog)));
            drop(self.sender.send(Part { bytes: head.into_bytes(), is_whole: false }));
        }
        self.send();
        true
    }

    fn send(&mut self) {
        let mut next = Json::new(&self.limits).with_infinity_as_null(self.nulls_infinity);
        next.waives_limits = self.json.waives_limits;
        let json = std::mem::replace(&mut self.json, next);
        drop(self.sender.send(Part { bytes: self.backlog.add(json), is_whole: false }));
    }

    fn head(&self, baton: &str) -> Json {
        let mut head = Json::new(&self.limits);
        head.raw(r#"{"baton":"#).put(baton).raw(",\"base_url\":null}\n");
        head
    }

    fn finish(&mut self, lease: Lease) {
        if self.early_baton.take().is_none() {
            lease.release();
            return self.send();
        }
        let mut whole = self.head(&lease.finish());
        whole.raw(&self.json);
        drop(self.sender.send(Part { bytes: whole.into_bytes(), is_whole: true }));
    }
}

/// Writes the outcomes of steps.
struct Output(Arc<Mutex<CursorResponse>>);

impl StepOutput for Output {
    const STREAMS: bool = true;

    fn is_within_limits(&mut self) -> bool {
        let lines = lock(&self.0);
        lines.backlog.bytes() <= lines.limits.result_bytes_max
    }

    fn waive_limits(&mut self, waives: bool) {
        lock(&self.0).json.waives_limits = waives;
    }

    fn sink(&mut self, step: usize) -> Option<Sink> {
        Some(Box::new(Rows { lines: Arc::clone(&self.0), step }))
    }

    fn result(&mut self, step: usize, executed: &StatementOutput) -> Result<(), HranaError> {
        let mut lines = lock(&self.0);
        lines.begin(step, &executed.rows.columns);
        for row in &executed.rows.rows {
            // The statement has succeeded, whether or not its client takes the rows.
            if lines.sender.is_closed() {
                break;
            }
            lines.row(row.iter().map(Value::as_ref))?;
        }
        lines.next_step = step + 1;
        lines.json.raw(r#"{"type":"step_end","#).counters(executed).raw("}\n");
        lines.send_if_full();
        Ok(())
    }

    fn failure(&mut self, step: usize, failure: &HranaError) {
        let mut lines = lock(&self.0);
        lines.next_step = step + 1;
        lines.json.raw(r#"{"type":"step_error","step":"#).put(&step);
        lines.json.raw(r#","error":"#).failure(failure).raw("}\n");
        lines.send_if_full();
    }
}

/// Writes the rows of a step as they are read, on a thread that may block.
struct Rows {
    lines: Arc<Mutex<CursorResponse>>,
    step: usize,
}

impl ResultSink for Rows {
    fn columns(&mut self, columns: &[Column]) {
        lock(&self.lines).begin(self.step, columns);
    }

    fn row(&mut self, row: &[ValueRef<'_>]) -> Result<(), SinkError> {
        let mut lines = lock(&self.lines);
        if self.step < lines.next_step {
            return Err(SinkError { kind: ErrorKind::Cancelled, message: String::new() });
        }
        match lines.row(row.iter().copied()) {
            Ok(false) => Ok(()),
            Ok(true) => {
                let backlog = Arc::clone(&lines.backlog);
                drop(lines);
                backlog.wait();
                Ok(())
            }
            Err(HranaError { code: RESPONSE_TOO_LARGE, message, .. }) => {
                Err(SinkError { kind: ErrorKind::ResultTooLarge, message })
            }
            Err(HranaError { message, .. }) => {
                Err(SinkError { kind: ErrorKind::Cancelled, message })
            }
        }
    }

    fn end(&mut self, _: End, _: Duration) {}

    fn reset(&mut self) {}
}
