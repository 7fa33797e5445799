//! Streams responses of unlimited length while they are produced.
//!
//! A thread writes into an [`StreamWriter`], which passes chunks to the connection. Only a few may wait there, so memory is
//! constant and the thread goes no faster than the client. If a client accepts no data for as long as a request may
//! last, its connection is closed and the thread ends. An aborted response lacks the terminator that HTTP requires, so
//! no client mistakes it for a complete one.
//!
//! [`Parts`] is for producers that must not wait for the client, or only briefly; their bytes count against a
//! budget, which `delivery` defends against clients that do not read.

use std::{
    io::{self, Write},
    pin::Pin,
    sync::Arc,
    task::{Context, Poll, ready},
    time::Duration,
};

use bytes::Bytes;
use http::HeaderMap;
use http_body_util::Full;
use hyper::body::{Body, Frame, SizeHint};
use rq_node::CancelOnDrop;
use tokio::{
    runtime::Handle,
    sync::{
        Semaphore,
        mpsc::{self, error::SendTimeoutError},
    },
};

use crate::server::{
    activity::{Activity, ConnectionMonitor},
    delivery::{Budget, Delivery, FRAME_BYTES},
};

/// The size of a chunk.
const CHUNK_BYTES: usize = 64 << 10;

/// How many chunks may be buffered for the client.
const CHUNKS_BUFFERED: usize = 4;

/// How long a response stays open before it is aborted, so that its last chunk reaches the client.
const ABORT_DELAY: Duration = Duration::from_secs(1);

/// The body of a response.
#[derive(Debug)]
pub(crate) enum ResponseBody {
    /// The complete body.
    Whole(Full<Bytes>),
    /// A body that is still being produced.
    Stream(BodyStream),
}

/// A body that is still being produced.
#[derive(Debug)]
pub(crate) struct BodyStream {
    chunks: mpsc::Receiver<Chunk>,
    /// The length of the body in bytes, if known.
    length: Option<u64>,
    has_ended: bool,
    /// The connection that writes the body.
    connection: Option<(Arc<Activity>, Arc<ConnectionMonitor>)>,
    /// The client's progress, if the body counts against a budget.
    pub(crate) delivery: Option<Arc<Delivery>>,
    /// Cancels the work on the body if the client disconnects.
    _cancel: Option<CancelOnDrop>,
}

#[derive(Debug)]
enum Chunk {
    Data(Bytes),
    /// The end of the response, with its trailers.
    End(HeaderMap),
}

/// The writer of a streamed response.
#[derive(Debug)]
pub(crate) struct StreamWriter {
    chunks: mpsc::Sender<Chunk>,
    buffer: Vec<u8>,
    runtime: Handle,
    /// How long the client may accept no data; zero means no timeout.
    write_timeout: Duration,
}

/// Sends a response in parts, however slowly the client takes them.
#[derive(Debug)]
pub(crate) struct Parts {
    chunks: mpsc::Sender<Chunk>,
    delivery: Arc<Delivery>,
}

impl ResponseBody {
    /// A complete body. A large one holds memory of the budget for results, so it is sent in frames.
    pub(crate) fn whole(body: Bytes) -> Self {
        if body.len() <= FRAME_BYTES {
            return Self::Whole(body.into());
        }
        let (parts, mut stream) = Parts::new(Budget::Results, None);
        stream.length = Some(body.len() as u64);
        if parts.send(body).is_ok() {
            parts.end(HeaderMap::new());
        }
        Self::Stream(stream)
    }
}

impl Parts {
    /// Creates the sender and the body that it feeds.
    pub(crate) fn new(budget: Budget, cancel: Option<CancelOnDrop>) -> (Self, BodyStream) {
        let (sender, chunks) = mpsc::channel(Semaphore::MAX_PERMITS);
        let delivery = Delivery::new(budget);
        let stream = BodyStream {
            chunks,
            length: None,
            has_ended: false,
            connection: None,
            delivery: Some(Arc::clone(&delivery)),
            _cancel: cancel,
        };
        (Self { chunks: sender, delivery }, stream)
    }

    /// Sends a part.
    ///
    /// # Errors
    /// The client hung up.
    pub(crate) fn send(&self, data: Bytes) -> io::Result<()> {
        for frame in self.delivery.frames(data) {
            self.chunks.try_send(Chunk::Data(frame)).map_err(|_| hung_up())?;
        }
        Ok(())
    }

    /// Waits until only a few frames are left for the client, or the client has hung up.
    pub(crate) async fn taken(&self) {
        drop(self.chunks.reserve_many(self.chunks.max_capacity() - CHUNKS_BUFFERED).await);
    }

    /// Like [`Self::taken`], but blocks, and for at most `timeout`. Returns `false` at the timeout.
    pub(crate) fn wait_until_taken(&self, timeout: Duration) -> bool {
        Handle::current().block_on(tokio::time::timeout(timeout, self.taken())).is_ok()
    }

    /// Waits until the client has hung up, and returns that as an error.
    pub(crate) async fn hung_up(&self) -> io::Error {
        self.chunks.closed().await;
        hung_up()
    }

    /// Ends the response. If this is not called, the response is aborted.
    pub(crate) fn end(self, trailers: HeaderMap) {
        drop(self.chunks.try_send(Chunk::End(trailers)));
    }
}

fn hung_up() -> io::Error {
    io::Error::new(io::ErrorKind::BrokenPipe, "the client hung up")
}

/// Starts a thread that writes the response: `make` is given the writer and returns the trailers. If it fails, the
/// failure is logged with the name `what`, and the response is aborted.
pub(crate) fn start(
    what: &'static str,
    length: Option<u64>,
    write_timeout: Duration,
    make: impl FnOnce(&mut StreamWriter) -> io::Result<HeaderMap> + Send + 'static,
) -> BodyStream {
    let (sender, chunks) = mpsc::channel(CHUNKS_BUFFERED);
    let buffer = Vec::with_capacity(CHUNK_BYTES);
    let mut outlet =
        StreamWriter { chunks: sender, buffer, runtime: Handle::current(), write_timeout };
    tokio::task::spawn_blocking(move || {
        let made = make(&mut outlet).and_then(|trailers| outlet.flush().map(|()| trailers));
        match made {
            // If the length was announced, the client may have gone after the last byte.
            Ok(trailers) => drop(outlet.send(Chunk::End(trailers))),
            Err(error) => tracing::warn!(component = "http", "a {what} was aborted: {error}"),
        }
    });
    BodyStream { chunks, length, has_ended: false, connection: None, delivery: None, _cancel: None }
}

impl StreamWriter {
    /// Replaces the unsent data with the reason for which the caller is about to abort the response.
    pub(crate) fn announce_abort(&mut self, notice: String) {
        self.buffer = notice.into_bytes();
        self.flush_before_abort();
    }

    /// Gives the client time to receive what was written. The HTTP library discards its buffer at an abort.
    pub(crate) fn flush_before_abort(&mut self) {
        self.write_timeout = ABORT_DELAY;
        if self.flush().is_ok() {
            std::thread::sleep(ABORT_DELAY);
        }
    }

    fn send(&self, chunk: Chunk) -> io::Result<()> {
        let write_timeout = match self.write_timeout {
            Duration::ZERO => Duration::MAX,
            limit => limit,
        };
        match self.runtime.block_on(self.chunks.send_timeout(chunk, write_timeout)) {
            Ok(()) => Ok(()),
            Err(SendTimeoutError::Timeout(_)) => {
                let message = "the client stopped reading";
                Err(io::Error::new(io::ErrorKind::TimedOut, message))
            }
            Err(SendTimeoutError::Closed(_)) => Err(hung_up()),
        }
    }
}

impl Write for StreamWriter {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let taken = bytes.len().min(CHUNK_BYTES - self.buffer.len());
        self.buffer.extend_from_slice(&bytes[..taken]);
        if self.buffer.len() == CHUNK_BYTES {
            self.flush()?;
        }
        Ok(taken)
    }

    fn flush(&mut self) -> io::Result<()> {
        if self.buffer.is_empty() {
            return Ok(());
        }
        let chunk = std::mem::replace(&mut self.buffer, Vec::with_capacity(CHUNK_BYTES));
        self.send(Chunk::Data(chunk.into()))
    }
}

impl BodyStream {
    /// Sets the connection that writes the body, so that its timeouts apply until the body ends.
    pub(crate) fn set_connection(
        &mut self,
        activity: &Arc<Activity>,
        monitor: &Arc<ConnectionMonitor>,
    ) {
        activity.body_started();
        self.connection = Some((Arc::clone(activity), Arc::clone(monitor)));
    }
}

impl Drop for BodyStream {
    fn drop(&mut self) {
        if let Some((activity, monitor)) = &self.connection {
            activity.body_ended(monitor.now());
        }
    }
}

impl Body for ResponseBody {
    type Data = Bytes;
    type Error = io::Error;

    fn poll_frame(
        self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Option<io::Result<Frame<Bytes>>>> {
        let stream = match self.get_mut() {
            Self::Whole(body) => {
                return Pin::new(body).poll_frame(context).map_err(|never| match never {});
            }
            Self::Stream(stream) => stream,
        };
        if stream.has_ended {
            return Poll::Ready(None);
        }
        Poll::Ready(match ready!(stream.chunks.poll_recv(context)) {
            Some(Chunk::Data(data)) => Some(Ok(Frame::data(data))),
            Some(Chunk::End(trailers)) => {
                stream.has_ended = true;
                (!trailers.is_empty()).then(|| Ok(Frame::trailers(trailers)))
            }
            None => Some(Err(io::Error::other("the response was aborted"))),
        })
    }

    fn is_end_stream(&self) -> bool {
        match self {
            Self::Whole(body) => body.is_end_stream(),
            Self::Stream(stream) => stream.has_ended,
        }
    }

    fn size_hint(&self) -> SizeHint {
        match self {
            Self::Whole(body) => body.size_hint(),
            Self::Stream(stream) => stream.length.map(SizeHint::with_exact).unwrap_or_default(),
        }
    }
}
