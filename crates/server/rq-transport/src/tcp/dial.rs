//! Opens a connection: resolves the name, then TCP, TLS and the handshake. Never done while holding a lock.
//!
//! The host name is resolved for each attempt. All its addresses are tried in parallel with staggered starts, so that
//! an unreachable address does not hide a reachable one. Without DNS, a remembered address is used once the peer there
//! has been identified.

use std::{
    fmt::Debug,
    future::{pending, ready},
    io,
    net::{IpAddr, SocketAddr},
    time::Duration,
};

use bytes::Bytes;
use futures_util::{
    FutureExt as _, StreamExt as _, TryFutureExt as _, future::BoxFuture, stream::FuturesUnordered,
};
use rq_resolver::guess::{self, Occupant};
use rq_security::ClusterSecret;
use rq_text::peer::{PeerError, PeerErrorKind, PeerFailure};
use thiserror::Error;
use tokio::{
    net::TcpStream,
    time::{Instant, sleep, timeout},
};

use super::{
    PeerSocket, Shared,
    frame::{Frame, FrameLimits, FrameReader, Kind, Outgoing, Side},
    handshake::{self, HandshakeError, Verdict},
    limits::{
        ADDRESS_HEAD_START, ADDRESSES_MAX, BACKOFF_MAX, CONNECT_ROUND_TRIPS, TCP_USER_TIMEOUT,
        URGENT_CONNECT_TIMEOUT,
    },
    meter::Meter,
    tls::{self, TlsError},
    user_timeout,
};
use crate::{Call, CallError, Lane};

/// A new connection, and the address of its peer.
type Dialled = (Box<dyn PeerSocket>, SocketAddr);

/// Resolves host names.
pub(crate) trait Resolve: Send + Sync + Debug {
    /// Returns the addresses of a host, in the order in which to try them.
    fn resolve(&self, host: &str, port: u16) -> BoxFuture<'static, io::Result<Vec<SocketAddr>>>;

    /// The last known addresses of a host.
    fn remembered(&self, _host: &str, _port: u16) -> Vec<SocketAddr> {
        Vec::new()
    }
}

/// The operating system's resolver, with the fallback of `rq-resolver`.
#[derive(Debug)]
pub(crate) struct SystemResolver;

impl Resolve for SystemResolver {
    fn resolve(&self, host: &str, port: u16) -> BoxFuture<'static, io::Result<Vec<SocketAddr>>> {
        let address = format!("{host}:{port}");
        async move { rq_resolver::lookup(&address).await }.boxed()
    }

    fn remembered(&self, host: &str, port: u16) -> Vec<SocketAddr> {
        rq_resolver::remembered(&format!("{host}:{port}"))
    }
}

/// Why connecting failed. No request was sent.
#[derive(Debug, Error)]
pub(crate) enum DialError {
    /// The address is not `host:port`.
    #[error("the address is not of the form host:port")]
    Address,
    /// The host name does not resolve.
    #[error("{}: {}", PeerError::UnresolvedName, .0)]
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
    /// The peer at a remembered address did not identify itself.
    #[error("at its last known address: {0}")]
    Probe(PeerFailure),
    /// The peer's release is not supported, or could not be checked.
    #[error("{0}")]
    Release(PeerFailure),
    /// The attempt timed out.
    #[error("connection timed out after {:?}", .0)]
    Slow(Duration),
    /// The peer's host accepted the connection, but the handshakes timed out.
    #[error("connection timed out after {:?}", .0)]
    SlowHandshake(Duration),
}

impl DialError {
    /// The causes that other nodes and the tools distinguish.
    pub(crate) fn kinds(&self) -> &[PeerErrorKind] {
        match self {
            Self::Name(_) => &[PeerErrorKind::Dns],
            Self::Refused(error) if error.kind() == io::ErrorKind::ConnectionRefused => {
                &[PeerErrorKind::ConnectionRefused]
            }
            Self::Refused(error) => {
                let cause = error.get_ref().and_then(|cause| cause.downcast_ref().copied());
                cause.map(PeerError::kinds).unwrap_or_default()
            }
            Self::Tls(error) => error.kinds(),
            Self::Greet(error) => error.kinds(),
            Self::Probe(failure) | Self::Release(failure) => &failure.kinds,
            Self::Address | Self::Slow(_) | Self::SlowHandshake(_) => &[],
        }
    }
}

/// Connects to a node for one lane.
pub(crate) async fn dial(shared: &Shared, to: &str, lane: Lane) -> Result<Dialled, DialError> {
    shared.counters.dials.add(1);
    let dialled = resolve_and_connect(shared, to, lane).await;
    if let Err(error) = &dialled {
        shared.counters.dials_failed.add(1);
        shared.peer_log.unreachable(to, &error.to_string());
    }
    dialled
}

/// See [`Network::call_on_new_connection`](crate::Network::call_on_new_connection). Failures are not
/// logged, because the caller expects some.
pub(crate) async fn call_on_new_connection(
    shared: &Shared,
    call: Call,
) -> Result<Bytes, CallError> {
    let Call { to, lane, request, timeout: limit, revocable: _ } = call;
    let timed_out = || CallError::NoResponse(format!("{to}: timed out waiting for a response"));
    let stream = match resolve_and_connect(shared, &to, lane).await {
        Ok((stream, _)) => stream,
        Err(DialError::SlowHandshake(_)) => return Err(timed_out()),
        Err(error) => {
            let failure = PeerFailure::new(error.to_string(), error.kinds());
            return Err(CallError::NotSent(failure.at(&to)));
        }
    };

    match timeout(limit, call_once(shared, lane, stream, request)).await {
        Ok(Ok(response)) => Ok(response),
        Ok(Err(failure)) if failure.is(PeerErrorKind::Starting) => {
            Err(CallError::NotSent(failure.at(&to)))
        }
        Ok(Err(failure)) => Err(CallError::NoResponse(failure.at(&to).text)),
        Err(_) => Err(timed_out()),
    }
}

/// Checks that the host name resolves, or has resolved before.
pub(crate) fn resolve(
    resolver: &dyn Resolve,
    address: &str,
) -> BoxFuture<'static, Result<(), String>> {
    let Some((host, port)) = split(address) else {
        return ready(Err(DialError::Address.to_string())).boxed();
    };
    if host.parse::<IpAddr>().is_ok() || !resolver.remembered(host, port).is_empty() {
        return ready(Ok(())).boxed();
    }
    let resolving = resolver.resolve(host, port);
    async move {
        match resolving.await {
            Ok(addresses) if addresses.is_empty() => Err(PeerError::NoAddress.to_string()),
            Ok(_) => Ok(()),
            Err(error) => Err(error.to_string()),
        }
    }
    .boxed()
}

/// Returns when the connection to `address` turns out not to lead to the node that advertises `to`.
pub(crate) async fn until_outdated(shared: &Shared, to: &str, address: SocketAddr) {
    let Some((host, port)) = split(to).filter(|(host, _)| rq_resolver::needs_dns(host)) else {
        return pending().await;
    };
    // Without a handler, every peer would count as a stranger.
    while shared.handler().is_none() {
        sleep(BACKOFF_MAX).await;
    }
    let lookup = || shared.resolver.resolve(host, port).map_err(DialError::Name);
    guess::until_outdated(address, lookup, || identify(shared, to, address).boxed()).await;
}

async fn resolve_and_connect(shared: &Shared, to: &str, lane: Lane) -> Result<Dialled, DialError> {
    let (host, port) = split(to).ok_or(DialError::Address)?;
    if let Ok(ip) = host.parse() {
        return connect(shared, host, vec![SocketAddr::new(ip, port)], lane).await;
    }
    let lookup =
        timeout(time_limit(shared, lane), shared.resolver.resolve(host, port)).map(|result| {
            result.unwrap_or_else(|elapsed| Err(elapsed.into())).map_err(DialError::Name)
        });
    let mut remembered = shared.resolver.remembered(host, port);
    remembered.truncate(ADDRESSES_MAX);
    let probe = |address| identify(shared, to, address).boxed();
    connect(shared, host, guess::choose(lookup, remembered, probe).await?, lane).await
}

/// Checks whether the node that advertises `to` is at `address`. This takes a connection of its own, because not every
/// lane can carry the probe.
async fn identify(shared: &Shared, to: &str, address: SocketAddr) -> Result<Occupant, DialError> {
    let Some(probe) = shared.handler().and_then(|handler| handler.identity_probe(to)) else {
        return Ok(Occupant::Stranger);
    };
    let (host, _) = split(to).ok_or(DialError::Address)?;
    let (stream, _) = connect(shared, host, vec![address], Lane::Control).await?;
    let limit = time_limit(shared, Lane::Control);
    let response = timeout(limit, call_once(shared, Lane::Control, stream, probe.request)).await;
    response.map_err(|_| DialError::Slow(limit))?.map(probe.identify).map_err(DialError::Probe)
}

/// Sends the only request of a connection, and returns its response.
async fn call_once(
    shared: &Shared,
    lane: Lane,
    mut stream: Box<dyn PeerSocket>,
    request: Bytes,
) -> Result<Bytes, PeerFailure> {
    let meter = Meter::new(shared.counters.lane(lane).clone());
    let mut outgoing = Outgoing::default();
    outgoing.push(Frame { kind: Kind::Request, call: 1, payload: request });
    outgoing.write_to(&mut stream, &meter).await.map_err(|error| error.to_string())?;
    let limits = FrameLimits { side: Side::Client, payload_bytes_max: lane.request_bytes_max() };
    let mut reader = FrameReader::new(stream, limits);
    loop {
        let frame = reader.next(&meter).await.map_err(|error| error.to_string())?;
        match frame.kind {
            Kind::Response => return Ok(frame.payload),
            Kind::Refusal => return Err(frame.refused().1),
            Kind::Pong | Kind::Ping | Kind::Request | Kind::Cancel => {}
        }
    }
}

fn time_limit(shared: &Shared, lane: Lane) -> Duration {
    let configured = shared.options.connect_timeout;
    match lane {
        Lane::Control | Lane::Append | Lane::Service => configured.min(URGENT_CONNECT_TIMEOUT),
        Lane::Bulk => configured,
    }
}

/// Connects to a peer whose release is supported.
async fn connect(
    shared: &Shared,
    host: &str,
    addresses: Vec<SocketAddr>,
    lane: Lane,
) -> Result<Dialled, DialError> {
    let (dialled, version) = open(shared, host, addresses, lane).await?;
    if version < handshake::VERSION {
        let starting = || DialError::Release("this node is still starting".into());
        let handler = shared.handler().ok_or_else(starting)?;
        handler.check_previous_release().map_err(DialError::Release)?;
    }
    Ok(dialled)
}

/// Connects and runs the handshakes. Also returns the peer's protocol version.
///
/// If the cluster secret is optional and the peer has none, connects again without it.
async fn open(
    shared: &Shared,
    host: &str,
    addresses: Vec<SocketAddr>,
    lane: Lane,
) -> Result<(Dialled, u16), DialError> {
    let secret = shared.options.secret.as_deref();
    match open_with_secret(shared, host, addresses.clone(), lane, secret).await {
        Err(DialError::Greet(HandshakeError::Refused(Verdict::SecretUnexpected)))
            if shared.options.is_secret_optional => {}
        result => return result,
    }
    open_with_secret(shared, host, addresses, lane, None).await
}

async fn open_with_secret(
    shared: &Shared,
    host: &str,
    addresses: Vec<SocketAddr>,
    lane: Lane,
    secret: Option<&ClusterSecret>,
) -> Result<(Dialled, u16), DialError> {
    let limit = time_limit(shared, lane);
    let began = Instant::now();
    let opened = timeout(limit, connect_any(addresses)).await;
    let (socket, address) =
        opened.map_err(|_| DialError::Slow(limit))?.map_err(DialError::Refused)?;
    prepare(&socket);
    let round_trip = began.elapsed();
    // The handshakes take several round trips, so a distant peer needs more time.
    let limit = limit.max(round_trip * CONNECT_ROUND_TRIPS).min(shared.options.connect_timeout);
    let handshakes = async {
        let secrets = secret.map(ClusterSecret::keys);
        let (mut stream, binding) = tls::connect(shared.options.tls.as_ref(), socket, host).await?;
        let version = handshake::initiate(&mut stream, lane, secrets.as_ref(), &binding).await?;
        Ok(((stream, address), version))
    };
    let connected = timeout(limit.saturating_sub(began.elapsed()), handshakes).await;
    connected.unwrap_or(Err(DialError::SlowHandshake(limit)))
}

/// Splits an address at its last colon; an IPv6 address may have brackets.
fn split(address: &str) -> Option<(&str, u16)> {
    let (host, port) = address.rsplit_once(':')?;
    let host = host.strip_prefix('[').and_then(|host| host.strip_suffix(']')).unwrap_or(host);
    let port = port.parse().ok()?;
    (!host.is_empty()).then_some((host, port))
}

/// Returns the first connection that succeeds, or the first error if none does.
async fn connect_any(mut addresses: Vec<SocketAddr>) -> io::Result<(TcpStream, SocketAddr)> {
    addresses.truncate(ADDRESSES_MAX);
    let mut attempts = FuturesUnordered::new();
    for (position, address) in (0..).zip(addresses) {
        attempts.push(async move {
            sleep(ADDRESS_HEAD_START * position).await;
            TcpStream::connect(address).await.map(|socket| (socket, address))
        });
    }
    let mut failure = None;
    while let Some(attempt) = attempts.next().await {
        match attempt {
            Ok(connected) => return Ok(connected),
            Err(error) => failure = failure.or(Some(error)),
        }
    }
    Err(failure.unwrap_or_else(|| io::Error::other(PeerError::NoAddress)))
}

/// Sets the socket options of an internode connection. They are optional, so errors are ignored.
pub(crate) fn prepare(socket: &TcpStream) {
    drop(socket.set_nodelay(true));
    drop(user_timeout::set(socket, TCP_USER_TIMEOUT));
}

#[cfg(test)]
mod tests {
    use tokio_rustls::rustls::{AlertDescription, CertificateError};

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

    #[test]
    fn errors_of_tls_and_the_system_have_a_kind() {
        let refused = DialError::Refused(rustix::io::Errno::CONNREFUSED.into());
        for (error, kind) in [
            (refused, PeerErrorKind::ConnectionRefused),
            (HandshakeError::Tls.into(), PeerErrorKind::Tls),
            (HandshakeError::Refused(Verdict::TlsRequired).into(), PeerErrorKind::Tls),
            (TlsError::Closed.into(), PeerErrorKind::Tls),
            (TlsError::Plain.into(), PeerErrorKind::Tls),
            (TlsError::Certificate(CertificateError::UnknownIssuer).into(), PeerErrorKind::Tls),
            (TlsError::Certificate(CertificateError::NotValidYet).into(), PeerErrorKind::Clock),
            (TlsError::Alert(AlertDescription::UnknownCA).into(), PeerErrorKind::Tls),
            (TlsError::Alert(AlertDescription::BadCertificate).into(), PeerErrorKind::Rejected),
            (TlsError::Alert(AlertDescription::CertificateExpired).into(), PeerErrorKind::Clock),
        ] {
            assert!(error.kinds().contains(&kind), "{kind:?}: {error}");
        }
    }
}
