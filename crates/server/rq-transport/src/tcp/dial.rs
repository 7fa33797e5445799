//! Opens a connection: resolves the name, then TCP, TLS and the handshake. Never done while holding a lock.
//!
//! The host name is resolved for each attempt. All its addresses are tried in parallel with staggered starts, so that
//! an unreachable address does not hide a reachable one.

use std::{
    fmt::Debug,
    future::ready,
    io,
    net::{IpAddr, SocketAddr},
    time::Duration,
};

use futures_util::{FutureExt as _, StreamExt as _, future::BoxFuture, stream::FuturesUnordered};
use rustix::net::sockopt;
use thiserror::Error;
use tokio::{
    net::TcpStream,
    time::{Instant, sleep, timeout},
};

use super::{
    PeerSocket, Shared,
    handshake::{self, HandshakeError},
    limits::{
        ADDRESS_HEAD_START, ADDRESSES_MAX, CONNECT_ROUND_TRIPS, TCP_USER_TIMEOUT,
        URGENT_CONNECT_TIMEOUT,
    },
    tls::{self, TlsError},
};
use crate::Lane;

/// Resolves host names.
pub(crate) trait Resolve: Send + Sync + Debug {
    /// Returns the addresses of a host, in the order in which to try them.
    fn resolve(&self, host: &str, port: u16) -> BoxFuture<'static, io::Result<Vec<SocketAddr>>>;
}

/// The operating system's resolver, with the fallback of `rq-resolver`.
#[derive(Debug)]
pub(crate) struct SystemResolver;

impl Resolve for SystemResolver {
    fn resolve(&self, host: &str, port: u16) -> BoxFuture<'static, io::Result<Vec<SocketAddr>>> {
        let address = format!("{host}:{port}");
        async move { rq_resolver::resolve(&address).await }.boxed()
    }
}

/// Why connecting failed. No request was sent.
#[derive(Debug, Error)]
pub(crate) enum DialError {
    /// The address is not `host:port`.
    #[error("the address is not of the form host:port")]
    Address,
    /// The host name does not resolve.
    #[error("cannot resolve the host name: {0}")]
    Name(io::Error),
    /// No address accepted the connection.
    #[error("{0}")]
    Refused(io::Error),
    /// TLS failed.
    #[error("{0}")]
    Tls(#[from] TlsError),
    /// The handshake failed.
    #[error("{0}")]
    Greet(#[from] HandshakeError),
    /// The attempt timed out.
    #[error("connection timed out after {:?}", .0)]
    Slow(Duration),
}

/// Connects to a node for one lane.
pub(crate) async fn dial(
    shared: &Shared,
    to: &str,
    lane: Lane,
) -> Result<Box<dyn PeerSocket>, DialError> {
    shared.counters.dials.add(1);
    let dialled = connect(shared, to, lane).await;
    if let Err(error) = &dialled {
        shared.counters.dials_failed.add(1);
        shared.peer_log.unreachable(to, &error.to_string());
    }
    dialled
}

/// Checks that the host name resolves.
pub(crate) fn resolve(
    resolver: &dyn Resolve,
    address: &str,
) -> BoxFuture<'static, Result<(), String>> {
    let Some((host, port)) = split(address) else {
        return ready(Err(DialError::Address.to_string())).boxed();
    };
    if host.parse::<IpAddr>().is_ok() {
        return ready(Ok(())).boxed();
    }
    let resolving = resolver.resolve(host, port);
    async move {
        match resolving.await {
            Ok(addresses) if addresses.is_empty() => Err("the host name has no address".to_owned()),
            Ok(_) => Ok(()),
            Err(error) => Err(error.to_string()),
        }
    }
    .boxed()
}

async fn connect(shared: &Shared, to: &str, lane: Lane) -> Result<Box<dyn PeerSocket>, DialError> {
    let (host, port) = split(to).ok_or(DialError::Address)?;
    let configured = shared.options.connect_timeout;
    let limit = match lane {
        Lane::Control | Lane::Append | Lane::Service => configured.min(URGENT_CONNECT_TIMEOUT),
        Lane::Bulk => configured,
    };
    let began = Instant::now();
    let opened = timeout(limit, open_socket(shared, host, port)).await;
    let (socket, round_trip) = opened.map_err(|_| DialError::Slow(limit))??;
    // The handshakes take several round trips, so a distant peer needs more time.
    let limit = limit.max(round_trip * CONNECT_ROUND_TRIPS).min(configured);
    let handshakes = async {
        let secrets = shared.options.secret.as_ref().map(|secret| secret.keys());
        let (mut stream, binding) = tls::connect(shared.options.tls.as_ref(), socket, host).await?;
        handshake::initiate(&mut stream, lane, secrets.as_ref(), &binding).await?;
        Ok(stream)
    };
    let connected = timeout(limit.saturating_sub(began.elapsed()), handshakes).await;
    connected.unwrap_or(Err(DialError::Slow(limit)))
}

/// Opens a TCP connection. Also returns how long TCP's handshake took, which is one round trip.
async fn open_socket(
    shared: &Shared,
    host: &str,
    port: u16,
) -> Result<(TcpStream, Duration), DialError> {
    let addresses = match host.parse() {
        Ok(ip) => vec![SocketAddr::new(ip, port)],
        Err(_) => shared.resolver.resolve(host, port).await.map_err(DialError::Name)?,
    };
    let began = Instant::now();
    let socket = connect_any(addresses).await.map_err(DialError::Refused)?;
    prepare(&socket);
    Ok((socket, began.elapsed()))
}

/// Splits an address at its last colon; an IPv6 address may have brackets.
fn split(address: &str) -> Option<(&str, u16)> {
    let (host, port) = address.rsplit_once(':')?;
    let host = host.strip_prefix('[').and_then(|host| host.strip_suffix(']')).unwrap_or(host);
    let port = port.parse().ok()?;
    (!host.is_empty()).then_some((host, port))
}

/// Returns the first connection that succeeds, or the first error if none does.
async fn connect_any(mut addresses: Vec<SocketAddr>) -> io::Result<TcpStream> {
    addresses.truncate(ADDRESSES_MAX);
    let mut attempts = FuturesUnordered::new();
    for (position, address) in (0..).zip(addresses) {
        attempts.push(async move {
            sleep(ADDRESS_HEAD_START * position).await;
            TcpStream::connect(address).await
        });
    }
    let mut failure = None;
    while let Some(attempt) = attempts.next().await {
        match attempt {
            Ok(socket) => return Ok(socket),
            Err(error) => failure = failure.or(Some(error)),
        }
    }
    Err(failure.unwrap_or_else(|| io::Error::other("the host name has no address")))
}

/// Sets the socket options of an internode connection. They are optional, so errors are ignored.
pub(crate) fn prepare(socket: &TcpStream) {
    drop(socket.set_nodelay(true));
    #[cfg(target_os = "linux")]
    {
        let milliseconds = u32::try_from(TCP_USER_TIMEOUT.as_millis()).unwrap_or(u32::MAX);
        let _unsupported = sockopt::set_tcp_user_timeout(socket, milliseconds);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn addresses_are_split_at_the_last_colon() {
        let rows = [
            ("localhost:4002", Some(("localhost", 4002))),
            ("10.0.0.1:1", Some(("10.0.0.1", 1))),
            ("[::1]:4002", Some(("::1", 4002))),
            ("::1:4002", Some(("::1", 4002))),
            ("host", None),
            ("host:", None),
            ("host:x", None),
            ("host:65536", None),
            (":4002", None),
            ("", None),
        ];
        for (address, expected) in rows {
            assert_eq!(split(address), expected, "{address:?}");
        }
    }

    /// Knows one name, and one that has no address.
    #[derive(Debug)]
    struct Table;

    impl Resolve for Table {
        fn resolve(
            &self,
            host: &str,
            port: u16,
        ) -> BoxFuture<'static, io::Result<Vec<SocketAddr>>> {
            let response = match host {
                "known" => Ok(vec![SocketAddr::from(([127, 0, 0, 1], port))]),
                "empty" => Ok(Vec::new()),
                _ => Err(io::Error::other("unknown host")),
            };
            ready(response).boxed()
        }
    }

    #[tokio::test]
    async fn only_addresses_that_can_be_dialled_are_resolved() {
        let rows = [
            ("known:4002", ""),
            ("10.0.0.1:4002", ""),
            ("[::1]:4002", ""),
            ("empty:4002", "the host name has no address"),
            ("unknown:4002", "unknown host"),
            ("known", "the address is not of the form host:port"),
            ("known:65536", "the address is not of the form host:port"),
        ];
        for (address, expected) in rows {
            let resolved = resolve(&Table, address).await.err().unwrap_or_default();
            assert_eq!(resolved, expected, "{address}");
        }
    }
}
