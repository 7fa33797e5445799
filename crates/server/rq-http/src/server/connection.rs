//! Serves one connection from its first byte to its last: TLS or not, HTTP/1 or HTTP/2.

use std::{
    future::{Future as _, poll_fn},
    io,
    pin::pin,
    sync::Arc,
    task::{Context, Poll},
    time::Duration,
};

use hyper::service::service_fn;
use hyper_util::{
    rt::{TokioExecutor, TokioIo, TokioTimer},
    server::conn::auto,
};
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
        stream::ClientSocket,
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
pub(crate) async fn serve(socket: TcpStream, service: Arc<Service>, tracked: TrackedConnection) {
    let limits = service.limits();
    let result = match service.tls_config() {
        None => http(socket, &service, &tracked).await,
        Some(config) => match handshake(socket, TlsAcceptor::from(config), limits).await {
            Ok(Some(stream)) => http(stream, &service, &tracked).await,
            Ok(None) => Ok(()),
            Err(error) => Err(error.into()),
        },
    };
    if let Err(error) = result {
        // Nearly always caused by the client, so it is logged at debug level only.
        tracing::debug!("connection ended: {error}");
    }
}

/// Does the TLS handshake. If the client speaks plain HTTP, sends it an error and returns `None`.
async fn handshake(
    mut socket: TcpStream,
    acceptor: TlsAcceptor,
    limits: &Limits,
) -> io::Result<Option<TlsStream<TcpStream>>> {
    let limit = if limits.head_time_max.is_zero() { Duration::MAX } else { limits.head_time_max };
    let handshake = async move {
        let mut first = [0];
        // A TLS record begins with a small number, an HTTP method with a letter.
        if socket.peek(&mut first).await? == 1 && first[0].is_ascii_alphabetic() {
            send_and_close(&mut socket, HTTP_ON_TLS).await;
            return Ok(None);
        }
        acceptor.accept(socket).await.map(Some)
    };
    tokio::time::timeout(limit, handshake).await?
}

/// Sends a few bytes, and closes so that the client can still read them.
async fn send_and_close(socket: &mut TcpStream, bytes: &[u8]) {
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
    S: AsyncRead + AsyncWrite + Unpin + Send + 'static,
{
    let (activity, monitor) = (tracked.activity(), tracked.monitor());
    let stash = Arc::new(QueryStash::default());
    let link = Arc::new(ConnectionContext {
        service: Arc::clone(service),
        activity: Arc::clone(activity),
        monitor: Arc::clone(monitor),
        stash: Arc::clone(&stash),
    });
    let head_bytes_max = head_bytes_max(service.limits());
    let stream =
        ClientSocket::new(stream, Arc::clone(activity), Arc::clone(monitor), stash, head_bytes_max);
    let builder = protocols(service.limits());
    let respond = service_fn(move |request| exchange::run(Arc::clone(&link), request));
    let mut connection = pin!(builder.serve_connection(TokioIo::new(stream), respond));
    let mut is_closing = false;
    let serving = poll_fn(|context: &mut Context<'_>| {
        activity.register(context.waker());
        if activity.verdict() == Verdict::Close {
            return Poll::Ready(Ok(()));
        }
        let should_close = match monitor.stage() {
            ShutdownStage::Serving => false,
            // HTTP/1 can announce it only in a response; a request sent while the connection closes is lost.
            ShutdownStage::Draining => activity.phase() == Phase::Streams,
            ShutdownStage::Closing => true,
        };
        if should_close && !is_closing {
            is_closing = true;
            connection.as_mut().graceful_shutdown();
        }
        connection.as_mut().poll(context)
    });
    self_wakes::absorb(pin!(serving)).await
}

/// Configures HTTP/1 and HTTP/2. The connection monitor enforces the timeouts.
fn protocols(limits: &Limits) -> auto::Builder<TokioExecutor> {
    let mut builder = auto::Builder::new(TokioExecutor::new());
    builder.http1().max_buf_size(head_bytes_max(limits)).title_case_headers(true);
    builder
        .http2()
        .timer(TokioTimer::new())
        .keep_alive_interval(HTTP2_PING_INTERVAL)
        .max_concurrent_streams(HTTP2_STREAMS)
        .max_header_list_size(u32::try_from(head_bytes_max(limits)).unwrap_or(u32::MAX));
    builder
}

fn head_bytes_max(limits: &Limits) -> usize {
    limits.head_bytes_max.max(HEAD_BYTES_MIN)
}
