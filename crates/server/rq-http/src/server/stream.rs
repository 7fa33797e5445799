//! Observes the bytes of one connection between socket and HTTP library.
//!
//! [`ClientSocket`] passes the bytes through, with the one exception that [`crate::server::target`] describes, and reports
//! three events to the [`ConnectionMonitor`]: request headers have started, a response has been written, the client has closed its
//! sending half. The last is hidden from the HTTP library while a request is being processed, and delivered when the
//! response is out: a client may close its sending half and still want its response.

use std::{
    io,
    pin::Pin,
    sync::Arc,
    task::{Context, Poll, ready},
};

use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};

use crate::{
    limits::LINGER_BYTES,
    server::{
        activity::{Activity, ConnectionMonitor, Phase},
        target::{self, Inspection, QueryStash},
    },
};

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
}

impl<S> ClientSocket<S> {
    /// Wraps a stream.
    pub(crate) fn new(
        inner: S,
        activity: Arc<Activity>,
        monitor: Arc<ConnectionMonitor>,
        stash: Arc<QueryStash>,
        head_bytes_max: usize,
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
        }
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
        let phase = this.activity.phase();
        if !this.pending_input.is_empty() && !this.is_gathering {
            this.release(buffer);
            return Poll::Ready(Ok(()));
        }
        while !this.end_of_input {
            let before = buffer.filled().len();
            match ready!(Pin::new(&mut this.inner).poll_read(context, buffer)) {
                Ok(()) => {}
                // A TLS client that closes without announcing it.
                Err(error) if error.kind() == io::ErrorKind::UnexpectedEof => {}
                Err(error) => return Poll::Ready(Err(error)),
            }
            if buffer.filled().len() == before {
                this.end_of_input = true;
                this.is_gathering = false;
                this.activity.end_of_input(this.monitor.now());
                break;
            }
            if phase != Phase::Head {
                return Poll::Ready(Ok(()));
            }
            let begins = this.activity.head_bytes(this.monitor.now());
            if !begins && !this.is_gathering {
                return Poll::Ready(Ok(()));
            }
            if this.inspect(buffer, before) {
                if !this.pending_input.is_empty() {
                    this.release(buffer);
                }
                return Poll::Ready(Ok(()));
            }
        }
        if !this.pending_input.is_empty() {
            this.release(buffer);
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
        // The HTTP library flushes an HTTP/1 stream only after it has written the whole response.
        if this.activity.phase() == Phase::Reply {
            this.activity.enter(Phase::Head, this.monitor.now());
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
