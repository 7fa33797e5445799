//! Observes the bytes of one connection between socket and HTTP library.
//!
//! [`ClientSocket`] passes the bytes through, with the one exception that [`crate::server::target`] describes, and reports
//! three events to the [`ConnectionMonitor`]: request headers have started, a response has been written, the client has closed its
//! sending half. The last is hidden from the HTTP library while a request is being processed, and delivered when the
//! response is out: a client may close its sending half and still want its response.
//!
//! It also bounds the HTTP library's buffer for HTTP/1. That buffer doubles whenever a read fills it, and holds all
//! headers of a request, so reads are kept short, and large headers count against a budget.

use std::{
    io,
    mem::MaybeUninit,
    pin::Pin,
    sync::Arc,
    task::{Context, Poll, ready},
};

use bytes::Bytes;
use rq_api::results::Share;
use tokio::{
    io::{AsyncRead, AsyncReadExt as _, AsyncWrite, ReadBuf},
    sync::{OwnedSemaphorePermit, Semaphore},
};

use crate::{
    limits::{LINGER_BYTES, TINY_INPUT_BYTES},
    server::{
        activity::{Activity, ConnectionMonitor, Phase},
        target::{self, Inspection, QueryStash},
    },
};

/// The longest read of most connections. It does not quite fill the HTTP library's initial buffer.
const SHORT_READ_BYTES: usize = (8 << 10) - 1;

/// The longest read of a connection that has a permit for a large buffer.
const LONG_READ_BYTES: usize = (256 << 10) - 1;

/// How many connections may have a large buffer. The others only read with more system calls.
pub(crate) const LARGE_BUFFERS_MAX: usize = 16;

/// A connection's byte stream that reports its activity.
#[derive(Debug)]
pub(crate) struct ClientSocket<S> {
    inner: S,
    activity: Arc<Activity>,
    monitor: Arc<ConnectionMonitor>,
    end_of_input: bool,
    is_shut: bool,
    lingered_bytes: usize,
    stash: Arc<QueryStash>,
    /// Header bytes that are held back until the request line is complete, or their rewritten form.
    pending_input: Vec<u8>,
    /// How many bytes of `pending_input` have been passed on.
    forwarded_bytes: usize,
    is_gathering: bool,
    head_bytes_max: usize,
    /// Inspected bytes that the HTTP library has yet to see. They precede all other input.
    read_ahead: Bytes,
    buffer: InputBuffer,
}

/// Accounts for the HTTP library's buffer for the input of one connection.
#[derive(Debug)]
pub(crate) struct InputBuffer {
    large_buffers: Arc<Semaphore>,
    large_buffer: Option<OwnedSemaphorePermit>,
    /// The bytes that have arrived for the headers of the current request.
    head_bytes: usize,
    /// The memory of the largest headers so far.
    head_share: Share,
    /// Whether the connection speaks HTTP/2, whose buffer holds only one frame.
    is_fixed: bool,
    /// Whether the headers of a request were refused for lack of memory.
    is_refused: bool,
}

impl InputBuffer {
    /// Takes the permits for large buffers, and an empty share of the budget for headers.
    pub(crate) fn new(large_buffers: Arc<Semaphore>, head_share: Share) -> Self {
        Self {
            large_buffers,
            large_buffer: None,
            head_bytes: 0,
            head_share,
            is_fixed: false,
            is_refused: false,
        }
    }

    fn read_bytes_max(&self, phase: Phase) -> usize {
        // A long read of headers would mostly count the body that follows them.
        let may_be_long = self.large_buffer.is_some() && phase != Phase::Head;
        if may_be_long || self.is_fixed { LONG_READ_BYTES } else { SHORT_READ_BYTES }
    }

    /// Records a read, and fails if the headers that it continues do not fit into the budget.
    fn record_read(&mut self, bytes: usize, phase: Phase) -> io::Result<()> {
        if self.is_fixed {
            return Ok(());
        }
        if bytes == SHORT_READ_BYTES && self.large_buffer.is_none() {
            self.large_buffer = Arc::clone(&self.large_buffers).try_acquire_owned().ok();
        }
        if phase != Phase::Head {
            return Ok(());
        }

        // A buffer that grows by doubling can be twice as large as its content.
        self.head_bytes += bytes;
        self.is_refused = self.head_bytes > TINY_INPUT_BYTES
            && !self.head_share.hold_exactly(2 * self.head_bytes);
        if self.is_refused { Err(io::ErrorKind::OutOfMemory.into()) } else { Ok(()) }
    }
}

impl<S> ClientSocket<S> {
    /// Wraps a stream.
    pub(crate) fn new(
        inner: S,
        activity: Arc<Activity>,
        monitor: Arc<ConnectionMonitor>,
        stash: Arc<QueryStash>,
        head_bytes_max: usize,
        buffer: InputBuffer,
    ) -> Self {
        Self {
            inner,
            activity,
            monitor,
            end_of_input: false,
            is_shut: false,
            lingered_bytes: 0,
            stash,
            pending_input: Vec::new(),
            forwarded_bytes: 0,
            is_gathering: false,
            head_bytes_max,
            read_ahead: Bytes::new(),
            buffer,
        }
    }

    /// The bytes that [`Self::poll_read_ahead`] has read, or that the HTTP library has returned.
    pub(crate) fn read_ahead(&self) -> &[u8] {
        &self.read_ahead
    }

    /// Records that the HTTP library has freed its buffer, and takes back the input that was left in it.
    pub(crate) fn release_buffer(&mut self, unused_input: &[u8]) {
        self.read_ahead = [unused_input, &self.read_ahead].concat().into();
        self.buffer.large_buffer = None;
        self.buffer.head_share.set(0);
    }

    /// Records that the connection speaks HTTP/2.
    pub(crate) fn use_http2(&mut self) {
        self.buffer.large_buffer = None;
        self.buffer.is_fixed = true;
    }

    /// Whether reading has failed because the headers of a request did not fit into their budget.
    pub(crate) fn has_refused_headers(&self) -> bool {
        self.buffer.is_refused
    }

    /// Inspects bytes that start or continue a request line; they follow offset `before` in `buffer`. Returns whether
    /// the contents of `buffer` and `pending_input` may be passed on now.
    fn inspect(&mut self, buffer: &mut ReadBuf<'_>, before: usize) -> bool {
        let received = &buffer.filled()[before..];
        if self.is_gathering {
            self.pending_input.extend_from_slice(received);
            // Over the header limit: let the HTTP library reject it.
            let is_too_long = self.pending_input.len() > self.head_bytes_max;
            if !is_too_long && !received.contains(&b'\n') {
                buffer.set_filled(before);
                return false;
            }
            self.is_gathering = false;
            if let Inspection::Replace(bytes) = target::inspect(&self.pending_input, &self.stash) {
                self.pending_input = bytes;
            }
        } else {
            match target::inspect(received, &self.stash) {
                Inspection::Pass => return true,
                Inspection::Replace(bytes) => self.pending_input = bytes,
                Inspection::More => {
                    self.pending_input.extend_from_slice(received);
                    self.is_gathering = true;
                }
            }
        }
        buffer.set_filled(before);
        !self.is_gathering
    }

    /// Records that the client accepted data.
    fn record_written(&self) {
        if self.activity.phase() == Phase::Stream {
            self.activity.enter(Phase::Stream, self.monitor.now());
        }
    }

    /// Passes on as much of `pending_input` as `buffer` takes.
    fn release(&mut self, buffer: &mut ReadBuf<'_>) {
        let end = self.pending_input.len().min(self.forwarded_bytes + buffer.remaining());
        buffer.put_slice(&self.pending_input[self.forwarded_bytes..end]);
        self.forwarded_bytes = end;
        if end == self.pending_input.len() {
            self.pending_input = Vec::new();
            self.forwarded_bytes = 0;
        }
    }
}

impl<S: AsyncRead + Unpin> AsyncRead for ClientSocket<S> {
    fn poll_read(
        self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let this = self.get_mut();
        if this.read_ahead.is_empty() {
            return this.poll_receive(context, buffer);
        }
        let length = this.read_ahead.len().min(buffer.remaining());
        buffer.put_slice(&this.read_ahead[..length]);

        // Unlike an advance, an empty slice keeps no memory.
        this.read_ahead = this.read_ahead.slice(length..);
        Poll::Ready(Ok(()))
    }
}

impl<S: AsyncRead + Unpin> ClientSocket<S> {
    /// Reads input that the HTTP library will see later. Returns false at the end of the input. While
    /// this waits, the connection needs no buffer.
    pub(crate) fn poll_read_ahead(&mut self, context: &mut Context<'_>) -> Poll<io::Result<bool>> {
        let mut storage = [MaybeUninit::uninit(); SHORT_READ_BYTES];
        let mut buffer = ReadBuf::uninit(&mut storage);
        ready!(self.poll_receive(context, &mut buffer))?;
        self.read_ahead = [&self.read_ahead, buffer.filled()].concat().into();
        Poll::Ready(Ok(!buffer.filled().is_empty()))
    }

    /// Reads from the stream itself.
    fn poll_receive(
        &mut self,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let phase = self.activity.phase();
        if !self.pending_input.is_empty() && !self.is_gathering {
            self.release(buffer);
            return Poll::Ready(Ok(()));
        }
        while !self.end_of_input {
            let before = buffer.filled().len();
            let mut input = (&mut self.inner).take(self.buffer.read_bytes_max(phase) as u64);
            match ready!(Pin::new(&mut input).poll_read(context, buffer)) {
                Ok(()) => {}
                // A TLS client that closes without announcing it.
                Err(error) if error.kind() == io::ErrorKind::UnexpectedEof => {}
                Err(error) => return Poll::Ready(Err(error)),
            }
            if buffer.filled().len() == before {
                self.end_of_input = true;
                self.is_gathering = false;
                self.activity.end_of_input(self.monitor.now());
                break;
            }
            self.buffer.record_read(buffer.filled().len() - before, phase)?;
            if phase != Phase::Head {
                return Poll::Ready(Ok(()));
            }
            let begins = self.activity.head_bytes(self.monitor.now());
            if !begins && !self.is_gathering {
                return Poll::Ready(Ok(()));
            }
            if self.inspect(buffer, before) {
                if !self.pending_input.is_empty() {
                    self.release(buffer);
                }
                return Poll::Ready(Ok(()));
            }
        }
        if !self.pending_input.is_empty() {
            self.release(buffer);
            return Poll::Ready(Ok(()));
        }
        match phase {
            // The HTTP library would drop the request. Code that reads a body asks the activity whether more can come;
            // otherwise the monitor wakes this task when the client's grace period is over.
            Phase::Body | Phase::Work | Phase::Long | Phase::Stream => Poll::Pending,
            Phase::Head | Phase::Reply | Phase::Streams | Phase::Linger => Poll::Ready(Ok(())),
        }
    }
}

impl<S: AsyncRead + AsyncWrite + Unpin> AsyncWrite for ClientSocket<S> {
    fn poll_write(
        self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        let this = self.get_mut();
        this.activity.set_has_unsent_output(true);
        let written = ready!(Pin::new(&mut this.inner).poll_write(context, bytes));
        this.record_written();
        Poll::Ready(written)
    }

    fn poll_write_vectored(
        self: Pin<&mut Self>,
        context: &mut Context<'_>,
        slices: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        let this = self.get_mut();
        this.activity.set_has_unsent_output(true);
        let written = ready!(Pin::new(&mut this.inner).poll_write_vectored(context, slices));
        this.record_written();
        Poll::Ready(written)
    }

    fn is_write_vectored(&self) -> bool {
        self.inner.is_write_vectored()
    }

    fn poll_flush(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        let this = self.get_mut();
        ready!(Pin::new(&mut this.inner).poll_flush(context))?;
        this.activity.set_has_unsent_output(false);
        // The HTTP library flushes an HTTP/1 stream only after it has written the whole response.
        if this.activity.phase() == Phase::Reply {
            this.activity.enter(Phase::Head, this.monitor.now());
            this.buffer.head_bytes = 0;
            if this.end_of_input {
                // The end of input was hidden, so nothing else would make the HTTP library read again.
                context.waker().wake_by_ref();
            }
        }
        Poll::Ready(Ok(()))
    }

    /// Closes the sending half, and then keeps reading briefly if the client may still be sending: closing a socket
    /// with unread input resets it, and the client would lose its response.
    fn poll_shutdown(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        let this = self.get_mut();
        this.activity.set_has_unsent_output(true);
        if !this.is_shut {
            ready!(Pin::new(&mut this.inner).poll_shutdown(context))?;
            this.is_shut = true;
            if this.end_of_input || !this.activity.wants_linger() {
                return Poll::Ready(Ok(()));
            }
            this.activity.enter(Phase::Linger, this.monitor.now());
        }
        let mut scratch = [0; 16 << 10];
        while this.lingered_bytes < LINGER_BYTES {
            let mut buffer = ReadBuf::new(&mut scratch);
            ready!(Pin::new(&mut this.inner).poll_read(context, &mut buffer))?;
            match buffer.filled().len() {
                0 => break,
                read => this.lingered_bytes += read,
            }
        }
        Poll::Ready(Ok(()))
    }
}
