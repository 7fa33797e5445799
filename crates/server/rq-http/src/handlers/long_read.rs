//! Runs a long read on another thread, and streams its response if that is large.
//!
//! Up to [`WHOLE_BYTES`] a response is sent as a whole. A larger one is sent in parts as they are produced. The query never
//! waits for the client, because the WAL cannot be emptied while it runs: what the client has not taken yet stays in
//! memory, and counts towards the limit for all responses.

use std::time::Instant;

use http::{HeaderMap, HeaderValue, StatusCode};
use rq_api::{
    error::Outcome,
    results::{Envelope, Results},
};
use rq_node::{Error, LongRead};
use rq_sql::{Column, End, ErrorKind, ResultSink, SinkError, ValueRef};
use tokio::sync::oneshot;

use crate::{
    handlers::results::{self, ExecutionSummary, counted_body},
    server::{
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
    Whole(Result<Results, Error>),
    /// The first part is on its way.
    Sending,
}

/// Sends results as they are produced.
struct Sender {
    results: Results,
    parts: Parts,
    /// Notified once; `None` after the first part has been sent.
    progress: Option<oneshot::Sender<ReadProgress>>,
}

/// Runs the read, and replies when it has ended or its first part is ready.
pub(crate) async fn reply(
    call: &HttpCall<'_>,
    read: LongRead,
    results: Results,
    done: ExecutionSummary,
) -> Reply {
    let (parts, stream) = Parts::new(Some(read.cancel_on_drop()));
    let (sender, progress) = oneshot::channel();
    let (began, raft_index) = (call.began, done.index.filter(|_| call.params.raft_index));
    let sender = Sender { results, parts, progress: Some(sender) };
    tokio::task::spawn_blocking(move || sender.run(&read, began, raft_index));
    match progress.await {
        Ok(ReadProgress::Whole(Ok(results))) => results::reply(call, results, done),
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
            drop(progress.send(ReadProgress::Whole(completion.map(|()| results))));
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
        self.results.row(row)?;
        self.send()
    }

    fn end(&mut self, end: End, elapsed: std::time::Duration) {
        self.results.end(end, elapsed);
        // A disconnected client is detected at the next row, or at the end of the response.
        drop(self.send());
    }

    fn reset(&mut self) {
        self.results.reset();
    }
}
