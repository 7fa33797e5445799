//! Runs a long read on another thread, and streams its response if that is large.
//!
//! Up to [`WHOLE_BYTES`] a response is sent as a whole. A larger one is sent in parts as they are produced. The query never
//! waits for the client, because the WAL cannot be emptied while it runs: what the client has not taken yet stays in
//! memory, and counts towards the limit for all responses.
//!
//! An [`Export`] is the exception. Its query pauses after each part until the client has caught up,
//! so the response can have any size. `-limit-wal-bytes` cancels it like any other query.

use std::{
    sync::Arc,
    time::{Duration, Instant},
};

use http::{HeaderMap, HeaderValue, StatusCode};
use rq_api::{
    error::Outcome,
    results::{Envelope, Results},
};
use rq_node::{Error, LongRead};
use rq_sql::{Column, End, ErrorKind, ResultSink, SinkError, ValueRef};
use tokio::sync::{OwnedSemaphorePermit, oneshot};

use crate::{
    handlers::results::{self, ExecutionSummary, counted_body},
    server::{
        delivery::Budget,
        error,
        outgoing::{BodyStream, Parts},
        respond::{Reply, StreamedBody, X_RQ_ERROR},
        routes::JSON,
        service::HttpCall,
    },
};

/// The size up to which a response is sent in one buffer.
const WHOLE_BYTES: usize = 1 << 20;

/// The size of each part of a larger response.
const PART_BYTES: usize = 256 << 10;

/// The progress of a read on another thread.
enum ReadProgress {
    /// The read has finished, and nothing has been sent yet.
    Whole(Result<Box<Results>, Error>),
    /// The first part is on its way.
    Sending,
}

/// Sends results as they are produced.
struct Sender {
    results: Results,
    parts: Parts,
    /// Notified once; `None` after the first part has been sent.
    progress: Option<oneshot::Sender<ReadProgress>>,
    export: Option<Export>,
}

/// The state of a read that runs no faster than its client.
pub(super) struct Export {
    /// The maximum size of one part, which limits the size of a row.
    part_bytes_max: usize,
    /// How long the client may accept no data; zero means no timeout.
    write_timeout: Duration,
    /// When the last part was sent, until the client has caught up.
    paused_since: Option<Instant>,
    has_timed_out: bool,
    _permit: OwnedSemaphorePermit,
}

impl Export {
    /// Returns `None` if too many exports are running.
    pub(super) fn admit(call: &HttpCall<'_>) -> Option<Self> {
        let limits = call.service.limits();
        Some(Self {
            part_bytes_max: match limits.result_bytes_max {
                0 => usize::MAX,
                limit => limit.saturating_add(WHOLE_BYTES),
            },
            write_timeout: limits.request_time_max,
            paused_since: None,
            has_timed_out: false,
            _permit: Arc::clone(&call.service.exports).try_acquire_owned().ok()?,
        })
    }
}

/// Runs the read, and replies when it has ended or its first part is ready.
pub(super) async fn reply(
    call: &HttpCall<'_>,
    read: LongRead,
    mut results: Results,
    done: ExecutionSummary,
    export: Option<Export>,
) -> Reply {
    if let Some(export) = &export {
        results.allow_further(export.part_bytes_max);
    }
    let (parts, stream) = Parts::new(Budget::Results, Some(read.cancel_on_drop()));
    let (sender, progress) = oneshot::channel();
    let (began, raft_index) = (call.began, done.index.filter(|_| call.params.raft_index));
    let sender = Sender { results, parts, progress: Some(sender), export };
    if let Err(error) = read.spawn(move |read| sender.run(read, began, raft_index)).await {
        return error::json_reply(call, &error);
    }
    match progress.await {
        Ok(ReadProgress::Whole(Ok(results))) => results::reply(call, *results, done),
        Ok(ReadProgress::Whole(Err(error))) => error::json_reply(call, &error),
        Ok(ReadProgress::Sending) => begin(stream, done),
        Err(_) => error::json_reply(call, &Error::ShuttingDown),
    }
}

fn begin(stream: BodyStream, done: ExecutionSummary) -> Reply {
    let trailer = Some(X_RQ_ERROR);
    let streamed = StreamedBody { trailer, ..StreamedBody::new(stream) };
    Reply {
        content_type: Some(JSON),
        level: done.level,
        streamed: Some(streamed),
        ..Reply::empty(StatusCode::OK).served(done.by)
    }
}

impl Sender {
    fn run(mut self, read: &LongRead, began: Instant, raft_index: Option<u64>) {
        let completion = read.run(&mut self);
        if let Some(progress) = self.progress {
            let results = self.results;
            drop(progress.send(ReadProgress::Whole(completion.map(|()| Box::new(results)))));
            return;
        }
        let error = completion.err().map(|error| error.to_string());
        let (error, elapsed) = (error.as_deref(), Some(began.elapsed()));
        let envelope = Envelope { error, elapsed, raft_index, ..Envelope::default() };
        // Only a response that cannot be split fails here. Returning without its end aborts it.
        let Ok(rest) = self.results.finish(&envelope) else { return };
        if self.parts.send(counted_body(rest.body, rest.share)).is_ok() {
            let code = rest.code.map(|code| code.header_value_with(Outcome::NotDone));
            let code = code.and_then(|code| HeaderValue::try_from(code).ok());
            self.parts.end(HeaderMap::from_iter(code.map(|code| (X_RQ_ERROR, code))));
        }
    }

    /// Sends the buffered results once they are large enough.
    fn send(&mut self) -> Result<(), SinkError> {
        let enough = if self.progress.is_some() { WHOLE_BYTES } else { PART_BYTES };
        if self.results.held_bytes() < enough || !self.results.is_divisible() {
            return Ok(());
        }
        let part = self.results.take_part();
        if let Some(export) = &mut self.export {
            self.results.allow_further(export.part_bytes_max);
            export.paused_since = Some(Instant::now());
        }
        if let Some(progress) = self.progress.take() {
            drop(progress.send(ReadProgress::Sending));
        }
        self.parts
            .send(counted_body(part.bytes, part.share))
            .map_err(|error| SinkError { kind: ErrorKind::Cancelled, message: error.to_string() })
    }
}

impl ResultSink for Sender {
    fn columns(&mut self, columns: &[Column]) {
        self.results.columns(columns);
    }

    fn row(&mut self, row: &[ValueRef<'_>]) -> Result<(), SinkError> {
        if self.export.as_ref().is_some_and(|export| export.has_timed_out) {
            let message = "export cancelled: the client stopped reading (-limit-request-time)";
            return Err(SinkError { kind: ErrorKind::Cancelled, message: message.to_owned() });
        }
        self.results.row(row)?;
        self.send()
    }

    fn must_pause(&self) -> bool {
        self.export.as_ref().is_some_and(|export| export.paused_since.is_some())
    }

    fn wait_for_client(&mut self, timeout: Duration) -> bool {
        let Some(export) = &mut self.export else { return true };
        if self.parts.wait_until_taken(timeout) {
            export.paused_since = None;
            return true;
        }
        // The connection monitor does not watch the streams of HTTP/2.
        export.has_timed_out = !export.write_timeout.is_zero()
            && export.paused_since.is_some_and(|since| since.elapsed() > export.write_timeout);
        export.has_timed_out
    }

    fn end(&mut self, end: End, elapsed: Duration) {
        self.results.end(end, elapsed);
        // A disconnected client is detected at the next row, or at the end of the response.
        drop(self.send());
    }

    fn reset(&mut self) {
        self.results.reset();
    }
}
