//! Serves one connection from its first byte to its last: TLS or not, HTTP/1 or HTTP/2.
//!
//! The HTTP library keeps its buffers for as long as it serves a connection. So it gets a connection of HTTP/1 only
//! when a request begins, and returns it once it is idle. An idle connection then holds little more than its socket.

use std::{
    future::{Future as _, poll_fn},
    io,
    pin::{Pin, pin},
    sync::Arc,
    task::{Context, Poll, ready},
    time::Duration,
};

use hyper::{
    server::conn::{http1, http2},
    service::service_fn,
};
use hyper_util::rt::{TokioExecutor, TokioIo, TokioTimer};
use rq_api::results::Share;
use tokio::{
    io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _},
    net::TcpStream,
};
use tokio_rustls::{TlsAcceptor, server::TlsStream};

use crate::{
    limits::{HEAD_BYTES_MIN, HTTP2_PING_INTERVAL, HTTP2_STREAMS, LINGER_TIME, Limits},
    server::{
        activity::{Phase, ShutdownStage, TrackedConnection, Verdict},
        exchange::{self, ConnectionContext},
        self_wakes,
        service::Service,
        stream::{ClientSocket, InputBuffer},
        target::QueryStash,
    },
};

/// The response to a client that sends plain HTTP to an HTTPS port.
const HTTP_ON_TLS: &[u8] =
    b"HTTP/1.0 400 Bad Request\r\n\r\nClient sent an HTTP request to an HTTPS server.\n";

/// The response when there are too many connections.
const TOO_MANY: &[u8] = b"HTTP/1.1 503 Service Unavailable\r\nContent-Type: text/plain; charset=utf-8\r\n\
    X-Content-Type-Options: nosniff\r\nX-Rq-Error: overloaded; outcome=not-done\r\nRetry-After: 1\r\n\
    Content-Length: 47\r\nConnection: close\r\n\r\ntoo many connections are open; try again later\n";

/// The response when the headers of a request do not fit into their budget.
const TOO_MANY_HEADERS: &[u8] = b"HTTP/1.1 503 Service Unavailable\r\nContent-Type: text/plain; charset=utf-8\r\n\
    X-Content-Type-Options: nosniff\r\nX-Rq-Error: overloaded; outcome=not-done\r\nRetry-After: 1\r\n\
    Content-Length: 63\r\nConnection: close\r\n\r\ntoo much memory is in use for request headers; try again later\n";

/// The first bytes of a connection of HTTP/2.
const HTTP2_PREFACE: &[u8] = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n";

/// Responds that there are too many connections, unless that would need a TLS handshake. Takes at most [`LINGER_TIME`].
pub(crate) async fn refuse(mut socket: TcpStream, is_tls: bool, tracked: TrackedConnection) {
    if !is_tls {
        send_and_close(&mut socket, TOO_MANY).await;
    }
    drop(tracked);
}

/// Like [`refuse`], but releases the descriptor immediately. A client whose request is still in transit may see the
/// connection reset instead of the response.
pub(crate) fn refuse_now(socket: TcpStream, is_tls: bool) {
    if !is_tls && let Ok(mut socket) = socket.into_std() {
        // Closing a socket with unread input resets it. The socket is non-blocking, and errors do not matter.
        drop(io::Read::read(&mut socket, &mut [0; 4096]));
        drop(io::Write::write(&mut socket, TOO_MANY));
    }
}

/// Serves a connection to its end.
pub(crate) async fn serve(
    mut socket: TcpStream,
    service: Arc<Service>,
    tracked: TrackedConnection,
) {
    // The futures are boxed, so that a connection holds only the one that it is running.
    let result = match service.tls_config() {
        None => Box::pin(http(&mut socket, &service, &tracked)).await,
        Some(config) => {
            let handshake = handshake(&mut socket, TlsAcceptor::from(config), service.limits());
            match Box::pin(handshake).await {
                Ok(Some(stream)) => Box::pin(http(stream, &service, &tracked)).await,
                Ok(None) => Ok(()),
                Err(error) => Err(error.into()),
            }
        }
    };
    if let Err(error) = result {
        // Nearly always caused by the client, so it is logged at debug level only.
        tracing::debug!("connection ended: {error}");
    }

    // HTTP/1.0 would take an orderly close for the end of the response. A reset also frees the kernel's buffer.
    // A stream has turned into a reply by now, because its body was dropped.
    let activity = tracked.activity();
    if activity.verdict() == Verdict::Close && activity.phase() == Phase::Reply {
        drop(socket.set_zero_linger());
    }
}

/// Does the TLS handshake. If the client speaks plain HTTP, sends it an error and returns `None`.
async fn handshake<'a>(
    socket: &'a mut TcpStream,
    acceptor: TlsAcceptor,
    limits: &Limits,
) -> io::Result<Option<Box<TlsStream<&'a mut TcpStream>>>> {
    let limit = if limits.head_time_max.is_zero() { Duration::MAX } else { limits.head_time_max };
    let handshake = async move {
        let mut first = [0];
        // A TLS record begins with a small number, an HTTP method with a letter.
        if socket.peek(&mut first).await? == 1 && first[0].is_ascii_alphabetic() {
            send_and_close(socket, HTTP_ON_TLS).await;
            return Ok(None);
        }
        acceptor.accept(socket).await.map(|stream| Some(Box::new(stream)))
    };
    tokio::time::timeout(limit, handshake).await?
}

/// Sends a few bytes, and closes so that the client can still read them.
async fn send_and_close(socket: &mut (impl AsyncRead + AsyncWrite + Unpin), bytes: &[u8]) {
    let sending = async {
        socket.write_all(bytes).await?;
        socket.shutdown().await?;
        let mut scratch = [0; 4096];
        while socket.read(&mut scratch).await? > 0 {}
        Ok::<(), io::Error>(())
    };
    // Best effort: neither a timeout nor an error matters.
    drop(tokio::time::timeout(LINGER_TIME, sending).await);
}

type BoxError = Box<dyn std::error::Error + Send + Sync>;

async fn http<S>(
    stream: S,
    service: &Arc<Service>,
    tracked: &TrackedConnection,
) -> Result<(), BoxError>
where
    S: AsyncRead + AsyncWrite + Unpin,
{
    let link = Arc::new(ConnectionContext {
        service: Arc::clone(service),
        activity: Arc::clone(tracked.activity()),
        monitor: Arc::clone(tracked.monitor()),
        stash: Arc::new(QueryStash::default()),
        has_uncounted_stream: Arc::default(),
    });
    let head_share = Share::new(Arc::clone(&service.input_memory));
    let socket = ClientSocket::new(
        stream,
        Arc::clone(&link.activity),
        Arc::clone(&link.monitor),
        Arc::clone(&link.stash),
        head_bytes_max(service.limits()),
        InputBuffer::new(Arc::clone(&service.large_buffers), head_share),
    );

    // The monitor enforces all timeouts, and wakes this task with its verdict.
    let mut serving = pin!(serve_requests(socket, &link));
    let watched = poll_fn(|context: &mut Context<'_>| {
        link.activity.register(context.waker());
        if link.activity.verdict() == Verdict::Close {
            return Poll::Ready(Ok(()));
        }
        serving.as_mut().poll(context)
    });
    self_wakes::absorb(pin!(watched)).await
}

/// Serves the requests of a connection, in the protocol that its first bytes show.
async fn serve_requests<S>(
    mut socket: ClientSocket<S>,
    link: &Arc<ConnectionContext>,
) -> Result<(), BoxError>
where
    S: AsyncRead + AsyncWrite + Unpin,
{
    let is_undecided =
        |input: &[u8]| input.len() < HTTP2_PREFACE.len() && HTTP2_PREFACE.starts_with(input);
    let mut received = wait_for_input(&mut socket, link, is_undecided).await;
    if socket.read_ahead().starts_with(HTTP2_PREFACE) {
        return Box::pin(serve_http2(socket, link)).await;
    }

    loop {
        if socket.has_refused_headers() {
            link.activity.refuse();
            Box::pin(send_and_close(&mut socket, TOO_MANY_HEADERS)).await;
        }
        received?;

        let (returned, pause) = Box::pin(serve_http1(socket, link)).await;
        socket = returned;
        received = match pause {
            Ok(Pause::Idle) => {
                // The HTTP library may have left the beginning of a request, and would return it again at once.
                let left = socket.read_ahead().len();
                let needs_more = |input: &[u8]| input.len() == left && !has_whole_head(input);
                wait_for_input(&mut socket, link, needs_more).await
            }
            Ok(Pause::Closed) => return Ok(()),
            Err(error) => Err(error.into()),
        };
    }
}

/// Whether the input has the empty line that ends the headers of a request.
fn has_whole_head(input: &[u8]) -> bool {
    let mut lines = input.trim_ascii_start().split_inclusive(|byte| *byte == b'\n');
    lines.any(|line| matches!(line, b"\n" | b"\r\n"))
}

/// Reads ahead for as long as `needs_more` says, unless the input ends or the server closes its connections.
async fn wait_for_input<S: AsyncRead + Unpin>(
    socket: &mut ClientSocket<S>,
    link: &ConnectionContext,
    needs_more: impl Fn(&[u8]) -> bool,
) -> Result<(), BoxError> {
    poll_fn(|context| {
        while needs_more(socket.read_ahead()) && link.monitor.stage() != ShutdownStage::Closing {
            if !ready!(socket.poll_read_ahead(context))? {
                break;
            }
        }
        Poll::Ready(Ok(()))
    })
    .await
}

/// Why the HTTP library has returned a connection.
enum Pause {
    /// The client has taken all responses, and has sent no further request for now.
    Idle,
    /// The connection has ended.
    Closed,
}

/// Serves requests of HTTP/1 until the connection is idle or has ended, and then frees its buffers.
async fn serve_http1<S>(
    socket: ClientSocket<S>,
    link: &Arc<ConnectionContext>,
) -> (ClientSocket<S>, hyper::Result<Pause>)
where
    S: AsyncRead + AsyncWrite + Unpin,
{
    let respond = service_fn(|request| exchange::run(Arc::clone(link), request));
    let mut connection = http1::Builder::new()
        .max_buf_size(head_bytes_max(link.service.limits()))
        .title_case_headers(true)
        .serve_connection(TokioIo::new(socket), respond);

    link.activity.set_has_buffers(true);
    let mut is_closing = false;
    let pause = poll_fn(|context| {
        // Before this stage, HTTP/1 announces the close in a response: a request that is sent meanwhile would be lost.
        if link.monitor.stage() == ShutdownStage::Closing && !is_closing {
            is_closing = true;
            Pin::new(&mut connection).graceful_shutdown();
        }
        match Pin::new(&mut connection).poll(context) {
            Poll::Ready(result) => Poll::Ready(result.map(|()| Pause::Closed)),
            Poll::Pending if !is_closing && link.activity.is_idle(link.monitor.now()) => {
                Poll::Ready(Ok(Pause::Idle))
            }
            Poll::Pending => Poll::Pending,
        }
    })
    .await;
    link.activity.set_has_buffers(false);

    let parts = connection.into_parts();
    let mut socket = parts.io.into_inner();
    socket.release_buffer(&parts.read_buf);
    (socket, pause)
}

/// Serves a connection of HTTP/2 to its end.
async fn serve_http2<S>(
    mut socket: ClientSocket<S>,
    link: &Arc<ConnectionContext>,
) -> Result<(), BoxError>
where
    S: AsyncRead + AsyncWrite + Unpin,
{
    socket.use_http2();
    let respond = service_fn(|request| exchange::run(Arc::clone(link), request));
    let head_bytes_max = u32::try_from(head_bytes_max(link.service.limits())).unwrap_or(u32::MAX);
    let connection = http2::Builder::new(TokioExecutor::new())
        .timer(TokioTimer::new())
        .keep_alive_interval(HTTP2_PING_INTERVAL)
        .max_concurrent_streams(HTTP2_STREAMS)
        .max_header_list_size(head_bytes_max)
        .serve_connection(TokioIo::new(socket), respond);

    // HTTP/2 cannot give up its buffers, so only a limited number of its connections may be idle.
    let idle_permit = link.service.idle_http2.try_acquire().ok();
    link.activity.set_has_buffers(idle_permit.is_none());

    let mut connection = pin!(connection);
    let mut is_closing = false;
    poll_fn(|context| {
        let is_surplus = idle_permit.is_none() && link.activity.is_idle(link.monitor.now());
        if is_surplus {
            // A client that does not respond to the announcement is dropped after this phase.
            link.activity.enter(Phase::Linger, link.monitor.now());
        }
        if (is_surplus || link.monitor.stage() >= ShutdownStage::Draining) && !is_closing {
            is_closing = true;
            connection.as_mut().graceful_shutdown();
        }
        connection.as_mut().poll(context).map_err(Into::into)
    })
    .await
}

fn head_bytes_max(limits: &Limits) -> usize {
    limits.head_bytes_max.max(HEAD_BYTES_MIN)
}
