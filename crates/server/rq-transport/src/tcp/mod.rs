//! Implements [`Network`] with frames over TCP or TLS, on one port.
//!
//! # The path of a call
//! 1. [`TcpNetwork::call`](Network::call) appends the call to the queue of a `link`. There is one link per address and
//!    lane.
//! 2. A `connection` of that link takes the call. If there is none, `dial` opens one and runs the `handshake`.
//! 3. The request is sent as a `frame`, and `serve` on the peer passes it to the handler.
//! 4. The response carries the call's ID. Responses may arrive in any order.
//!
//! # Invariants
//! - A call is written at most once. It is reported as not sent only if none of its bytes were written to the socket.
//! - Input is untrusted: lengths are checked before memory is allocated, and memory grows only with the bytes received.
//!   `limits` bounds every resource that an unauthenticated peer can occupy.
//! - No lock is held while waiting.

mod link;

mod connection;
mod dial;
mod serve;

mod frame;
mod handshake;
mod tls;

#[cfg(feature = "testing")]
pub mod fuzzing;

mod counters;
mod limits;
mod meter;
mod options;
mod peer_log;
mod user_timeout;

#[cfg(test)]
mod tests;

use std::{
    collections::HashMap,
    fmt, io,
    net::SocketAddr,
    sync::{Arc, Mutex, PoisonError, RwLock, atomic::Ordering},
    time::Duration,
};

use bytes::Bytes;
use futures_util::future::BoxFuture;
use rq_resolver::Listener;
use rq_sync::lock;
use thiserror::Error;
use tokio::{
    io::{AsyncRead, AsyncWrite},
    net::TcpListener,
    runtime::Handle,
    sync::watch,
    task::JoinHandle,
    time::{Instant, timeout},
};

pub use self::options::{TcpOptions, TcpTls};
use self::{
    counters::Counters,
    dial::{Resolve, SystemResolver},
    limits::CACHED_LINKS_MAX,
    link::{Link, Ticket},
    peer_log::PeerLog,
    serve::ConnectionCounts,
};
use super::{Call, CallError, Handler, Lane, Network};
use crate::CounterMaps;

/// Replaces a timeout that is too large to add to the current time.
const NO_DEADLINE: Duration = Duration::from_secs(30 * 365 * 24 * 60 * 60);

/// Why the internode port cannot be opened.
#[derive(Debug, Error)]
pub enum BindError {
    /// No address could be bound; the source is the last error.
    #[error("{0}")]
    Listen(#[source] io::Error),
}

/// The internode network over TCP or TLS.
///
/// It accepts connections immediately. Until a handler is set, calls are rejected in a way that tells the caller that
/// they were not executed.
pub struct TcpNetwork {
    shared: Arc<Shared>,
    local_addr: SocketAddr,
    accepting: Mutex<Option<JoinHandle<()>>>,
}

/// The state shared by all tasks of a network.
struct Shared {
    options: TcpOptions,
    resolver: Arc<dyn Resolve>,
    handler: RwLock<Option<Arc<dyn Handler>>>,
    links: Mutex<HashMap<(String, Lane), Arc<Link>>>,
    connection_counts: ConnectionCounts,
    counters: Counters,
    peer_log: PeerLog,
    runtime: Handle,
    /// Set to true at shutdown.
    stop: watch::Sender<bool>,
}

/// A connection, with or without TLS.
trait PeerSocket: AsyncRead + AsyncWrite + Send + Unpin {}

impl<S: AsyncRead + AsyncWrite + Send + Unpin> PeerSocket for S {}

impl TcpNetwork {
    /// Listens on the first `host:port` in `candidates` that can be bound, and starts accepting connections.
    ///
    /// Must be called within a Tokio runtime that has time and I/O enabled. All tasks run on that runtime.
    ///
    /// # Errors
    /// No address can be bound.
    pub async fn bind(candidates: &[String], options: TcpOptions) -> Result<Arc<Self>, BindError> {
        let mut failure = io::Error::other("no address to listen on");
        for candidate in candidates {
            let listen = |addresses: Vec<SocketAddr>| {
                let listener = std::net::TcpListener::bind(&*addresses)?;
                listener.set_nonblocking(true)?;
                TcpListener::from_std(listener)
            };
            match Listener::bind(candidate, listen).await {
                Ok(listener) => return Self::start(listener, options),
                Err(error) => failure = error,
            }
        }
        Err(BindError::Listen(failure))
    }

    /// Like [`Self::bind`], with an existing listener.
    ///
    /// # Errors
    /// Fails if the listener has no address.
    pub fn start(
        listener: impl Into<Listener>,
        options: TcpOptions,
    ) -> Result<Arc<Self>, BindError> {
        Self::start_with(listener, options, Arc::new(SystemResolver))
    }

    fn start_with(
        listener: impl Into<Listener>,
        options: TcpOptions,
        resolver: Arc<dyn Resolve>,
    ) -> Result<Arc<Self>, BindError> {
        let listener = listener.into();
        let local_addr = listener.local_addr().map_err(BindError::Listen)?;
        let (stop, stopped) = watch::channel(false);
        let shared = Arc::new(Shared {
            options,
            resolver,
            handler: RwLock::new(None),
            links: Mutex::default(),
            connection_counts: ConnectionCounts::default(),
            counters: Counters::default(),
            peer_log: PeerLog::default(),
            runtime: Handle::current(),
            stop,
        });
        let accepting = tokio::spawn(serve::accept(listener, Arc::clone(&shared), stopped));
        Ok(Arc::new(Self { shared, local_addr, accepting: Mutex::new(Some(accepting)) }))
    }

    /// Returns the local address of the listener.
    pub fn local_addr(&self) -> SocketAddr {
        self.local_addr
    }

    /// Returns why peers with the same TLS settings would reject this node's certificate at `address`, if they would.
    pub fn refusal_by_peers(&self, address: &str) -> Option<String> {
        let TcpTls { server, client } = self.shared.options.tls.as_ref()?;
        let host = address.rsplit_once(':').map_or(address, |(host, _)| host);
        server.refusal_by_peers(client, host.trim_matches(['[', ']']))
    }

    /// Returns the counters of the `mux` and `cluster` maps in `/debug/vars`.
    pub fn counters(&self) -> CounterMaps {
        let fetched = self.shared.options.tls.as_ref().map_or(0, |tls| tls.server.counts().fetched);
        self.shared.counters.maps(fetched)
    }

    /// Shuts down: new calls fail as not sent, and no more connections or requests are accepted. Requests in progress
    /// get `grace` to finish and send their responses. Then all connections are closed and the port is released. A
    /// second call does nothing.
    pub async fn close(&self, grace: Duration) {
        self.shared.stop.send_replace(true);
        let accepting = lock(&self.accepting).take();
        if let Some(mut accepting) = accepting
            && timeout(grace, &mut accepting).await.is_err()
        {
            accepting.abort();
            // The task was aborted, so an error is expected.
            drop(accepting.await);
        }
    }
}

impl Network for TcpNetwork {
    fn call(&self, call: Call) -> BoxFuture<'static, Result<Bytes, CallError>> {
        let now = Instant::now();
        let deadline = now.checked_add(call.timeout).unwrap_or_else(|| now + NO_DEADLINE);
        // Submit before returning the future, so that the order of calls does not depend on the order of polling.
        let ticket = self.submit(call);
        Box::pin(async move { ticket?.outcome(deadline).await })
    }

    fn call_on_new_connection(&self, call: Call) -> BoxFuture<'static, Result<Bytes, CallError>> {
        let shared = Arc::clone(&self.shared);
        Box::pin(async move { dial::call_on_new_connection(&shared, call).await })
    }

    fn bytes_received(&self, to: &str, lane: Lane) -> u64 {
        let links = lock(&self.shared.links);
        let link = links.get(&(to.to_owned(), lane));
        link.map_or(0, |link| link.bytes_received.load(Ordering::Relaxed))
    }

    fn resolve(&self, address: &str) -> BoxFuture<'static, Result<(), String>> {
        dial::resolve(&*self.shared.resolver, address)
    }

    fn listen(&self, handler: Option<Arc<dyn Handler>>) {
        *self.shared.handler.write().unwrap_or_else(PoisonError::into_inner) = handler;
    }
}

impl TcpNetwork {
    fn submit(&self, call: Call) -> Result<Ticket, CallError> {
        let Call { to, lane, request, timeout: _, revocable } = call;
        if *self.shared.stop.borrow() {
            return Err(CallError::NotSent(format!("{to}: this node is stopping").into()));
        }
        let max = lane.request_bytes_max();
        if request.len() > max {
            let length = request.len();
            let reason =
                format!("{to}: the request is too large: {length} bytes, limit {max} bytes");
            return Err(CallError::NotSent(reason.into()));
        }
        self.shared.counters.lane(lane).calls.add(1);
        let mut links = lock(&self.shared.links);
        if links.len() > CACHED_LINKS_MAX {
            links.retain(|_, link| !link.is_unused());
        }
        let link = links.entry((to.clone(), lane)).or_insert_with(|| Link::new(to, lane));
        link.submit(&self.shared, request, revocable)
    }
}

impl Drop for TcpNetwork {
    fn drop(&mut self) {
        self.shared.stop.send_replace(true);
    }
}

impl fmt::Debug for TcpNetwork {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter
            .debug_struct("TcpNetwork")
            .field("local_addr", &self.local_addr)
            .field("options", &self.shared.options)
            .finish_non_exhaustive()
    }
}

impl Shared {
    fn handler(&self) -> Option<Arc<dyn Handler>> {
        self.handler.read().unwrap_or_else(PoisonError::into_inner).clone()
    }
}

impl fmt::Debug for Shared {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.debug_struct("Shared").field("options", &self.options).finish_non_exhaustive()
    }
}
