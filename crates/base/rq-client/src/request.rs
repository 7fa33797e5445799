//! A request: method and path, whether it changes anything, and a body that may be a stream.

use std::{
    fmt, io,
    pin::Pin,
    sync::{Arc, Mutex},
    task::{Context, Poll},
    thread,
    time::Duration,
};

use bytes::Bytes;
use http_body::{Body, Frame, SizeHint};
use reqwest::Method;
use rq_sync::lock;
use tokio::{sync::mpsc, time::Instant};

use crate::error::seconds;

/// The chunk size for streamed bodies.
const CHUNK_BYTES: usize = 256 * 1024;

/// How many chunks are read ahead of the network.
const CHUNKS_AHEAD: usize = 4;

/// A request to any path of the API.
#[derive(Debug)]
pub struct Request {
    /// The method.
    pub method: Method,
    /// Path and query below the host's prefix.
    pub target: String,
    /// The type of the body, if it has one.
    pub content_type: Option<String>,
    /// The body.
    pub body: Upload,
    /// Whether it writes.
    pub effect: Effect,
    /// The idle timeout after the whole request has been sent, if it differs from the client's.
    pub patience: Option<Duration>,
}

/// Whether a request changes anything. A write is never sent twice.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Effect {
    /// It only reads.
    Read,
    /// It may change something.
    Write,
}

/// The body of a request.
pub enum Upload {
    /// A body in memory.
    Bytes(Bytes),
    /// The output of a reader. It can be sent only once, so another host is tried only if no connection could be made.
    Stream(Stream),
}

/// A body that a dedicated thread reads from a reader. Clones share it.
#[derive(Clone)]
pub struct Stream {
    source: Arc<Mutex<Source>>,
    length: Option<u64>,
}

struct Source {
    chunks: mpsc::Receiver<io::Result<Bytes>>,
    /// How many bytes have been sent.
    sent: u64,
}

impl Request {
    /// Lets both the server and the client wait this long, if the request queues behind other writes.
    pub(crate) fn allow_waiting(&mut self, timeout: Duration) {
        let (path, query) = self.target.split_once('?').unwrap_or((&self.target, ""));
        let has = |start: &str| query.split('&').any(|pair| pair.starts_with(start));
        let is_strong = has("level=strong");
        if has("timeout=")
            || !(is_strong || self.effect == Effect::Write || path == rq_api::paths::SHRINK)
        {
            return;
        }
        let (separator, millis) =
            (if self.target.contains('?') { '&' } else { '?' }, timeout.as_millis());
        let mut target = format!("{}{separator}timeout={millis}ms", self.target);
        // On the leader, this parameter limits the wait of a strong read.
        if is_strong && !has("db_timeout=") {
            target += &format!("&db_timeout={millis}ms");
        }
        self.target = target;
        self.patience = self.patience.max(Some(timeout));
    }

    /// A read without a body.
    pub fn get(target: impl Into<String>) -> Self {
        Self {
            method: Method::GET,
            target: target.into(),
            content_type: None,
            body: Upload::empty(),
            effect: Effect::Read,
            patience: None,
        }
    }

    /// A write with a body.
    pub fn post(target: impl Into<String>, body: Upload) -> Self {
        Self { method: Method::POST, body, effect: Effect::Write, ..Self::get(target) }
    }

    /// Whether the body is still unconsumed, so that it can be sent to another host.
    pub(crate) fn is_whole(&self) -> bool {
        match &self.body {
            Upload::Bytes(_) => true,
            Upload::Stream(stream) => lock(&stream.source).sent == 0,
        }
    }
}

impl Upload {
    /// No body.
    pub fn empty() -> Self {
        Self::Bytes(Bytes::new())
    }

    /// Streams a body from a reader. A known `length` is announced to the server.
    pub fn stream(mut reader: impl io::Read + Send + 'static, length: Option<u64>) -> Self {
        let (sender, chunks) = mpsc::channel(CHUNKS_AHEAD);
        // Use a detached thread: at shutdown the runtime would wait for a blocking task whose reader never returns.
        thread::spawn(move || {
            loop {
                let mut chunk = vec![0; CHUNK_BYTES];
                let read = match reader.read(&mut chunk) {
                    Ok(0) => return,
                    Ok(read) => read,
                    Err(error) if error.kind() == io::ErrorKind::Interrupted => continue,
                    Err(error) => {
                        drop(sender.blocking_send(Err(error)));
                        return;
                    }
                };
                chunk.truncate(read);
                if sender.blocking_send(Ok(Bytes::from(chunk))).is_err() {
                    return;
                }
            }
        });
        let source = Arc::new(Mutex::new(Source { chunks, sent: 0 }));
        Self::Stream(Stream { source, length })
    }
}

impl<T: Into<Bytes>> From<T> for Upload {
    fn from(bytes: T) -> Self {
        Self::Bytes(bytes.into())
    }
}

impl fmt::Debug for Upload {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Bytes(bytes) => write!(f, "{} bytes", bytes.len()),
            Self::Stream(stream) => write!(f, "a stream of {:?} bytes", stream.length),
        }
    }
}

/// Shares the progress of an upload with the task that waits for the response.
#[derive(Clone, Debug)]
pub(crate) struct Progress(Arc<Mutex<UploadPhase>>);

#[derive(Debug)]
enum UploadPhase {
    /// The last chunk was sent at this time, and more will follow.
    Sending(Instant),
    /// Waiting for the reader to produce data.
    Reading,
    /// The whole body was sent at this time.
    Sent(Instant),
    /// The reader failed.
    Failed(io::Error),
}

impl Progress {
    /// Starts tracking an upload.
    pub(crate) fn new(body: &Upload) -> Self {
        let now = Instant::now();
        Self(Arc::new(Mutex::new(match body {
            Upload::Bytes(_) => UploadPhase::Sent(now),
            Upload::Stream(_) => UploadPhase::Sending(now),
        })))
    }

    /// The time at which the idle timeout expires, unless there is more progress.
    pub(crate) fn idle_deadline(&self, silence: Duration, response_timeout: Duration) -> Instant {
        match &*lock(&self.0) {
            UploadPhase::Sending(moved_at) => *moved_at + silence,
            UploadPhase::Reading | UploadPhase::Failed(_) => Instant::now() + silence,
            UploadPhase::Sent(sent_at) => *sent_at + response_timeout,
        }
    }

    /// Describes the timeout: a stalled upload, or a missing response.
    pub(crate) fn timeout_reason(&self, silence: Duration, response_timeout: Duration) -> String {
        match &*lock(&self.0) {
            UploadPhase::Sent(_) => format!("no response for {}", seconds(response_timeout)),
            UploadPhase::Sending(_) | UploadPhase::Reading | UploadPhase::Failed(_) => {
                format!("the upload stalled for {}", seconds(silence))
            }
        }
    }

    /// Takes the reader's error, if there was one.
    pub(crate) fn take_failure(&self) -> Option<io::Error> {
        let mut state = lock(&self.0);
        match std::mem::replace(&mut *state, UploadPhase::Reading) {
            UploadPhase::Failed(error) => Some(error),
            UploadPhase::Sending(_) | UploadPhase::Reading | UploadPhase::Sent(_) => None,
        }
    }
}

/// Adapts a [`Stream`] to a request body, and records its progress.
pub(crate) struct Sending {
    pub(crate) stream: Stream,
    pub(crate) progress: Progress,
}

impl Body for Sending {
    type Data = Bytes;
    type Error = io::Error;

    fn poll_frame(
        self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Option<io::Result<Frame<Bytes>>>> {
        let mut source = lock(&self.stream.source);
        let polled = source.chunks.poll_recv(context);
        let (state, polled) = match polled {
            Poll::Pending => (UploadPhase::Reading, Poll::Pending),
            Poll::Ready(Some(Ok(chunk))) => {
                source.sent += chunk.len() as u64;
                let now = Instant::now();
                // A body of known length is not polled again after its last byte.
                let is_last = self.stream.length == Some(source.sent);
                let state =
                    if is_last { UploadPhase::Sent(now) } else { UploadPhase::Sending(now) };
                (state, Poll::Ready(Some(Ok(Frame::data(chunk)))))
            }
            Poll::Ready(None) if self.stream.length.is_none_or(|length| length == source.sent) => {
                (UploadPhase::Sent(Instant::now()), Poll::Ready(None))
            }
            Poll::Ready(ended) => {
                let became_shorter =
                    || Err(io::Error::other("the file shrank while it was being read"));
                let error = ended.unwrap_or_else(became_shorter).err();
                let error = error.unwrap_or_else(|| io::ErrorKind::UnexpectedEof.into());
                let kind = error.kind();
                (UploadPhase::Failed(error), Poll::Ready(Some(Err(kind.into()))))
            }
        };
        *lock(&self.progress.0) = state;
        polled
    }

    fn size_hint(&self) -> SizeHint {
        self.stream.length.map_or_else(SizeHint::default, SizeHint::with_exact)
    }
}
