//! The handshake: negotiates version and lane, and proves that both sides know the cluster's secret.
//!
//! ```text
//! client    magic [8] | version u16 | min version u16 | lane u8 | has secret u8 | 0 u16 | nonce [32]
//! server    magic [8] | version u16 | min version u16 | verdict u8 | has secret u8 | 0 u16 | nonce [32]
//! with a secret, on both sides:
//! client    count u8 | 0 [7] | proof [32] | proof [32]
//! server    verdict u8 | 0 [7] | proof [32]
//! ```
//! Numbers are little-endian. The lower of the two `version`s is used. A proof covers both hello messages, the role of
//! the proving side and, with TLS, a value that is unique to the session. The client proves first, so that an attacker
//! gets nothing to test guesses of the secret against. While the secret is being rotated, the client sends proofs for
//! both.
//!
//! A server whose secret is optional treats a client without a secret as if it had none itself. A client whose secret is
//! optional connects again without it, if the server has none. So neither needs any support from its peer.
//!
//! A connection that does not start with the magic bytes gets no response.

use std::{fmt, io};

use rq_security::{PROOF_BYTES, Proof, SecretKeys};
use rq_text::peer::{PeerError, PeerErrorKind};
use thiserror::Error;
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _};
use tokio_rustls::rustls::AlertDescription;

use super::tls;
use crate::Lane;

/// The first bytes of every connection. Neither TLS nor a text protocol starts with the byte 0xf1.
pub(crate) const MAGIC: [u8; 8] = *b"\xf1rq-node";
/// The current protocol version. Each release raises it, so that the handshake tells releases apart.
pub(crate) const VERSION: u16 = 3;
/// The version of the previous release.
const VERSION_MIN: u16 = 2;
/// What to do about a peer whose version is not supported.
const VERSION_ADVICE: &str = "only adjacent releases can share a cluster, so upgrade one release at a time, or take a \
                              backup, stop all nodes and upgrade them together: rqctl runbook upgrade";
const HELLO_BYTES: usize = 48;
const PROOFS_BYTES: usize = 8 + 2 * PROOF_BYTES;
const VERDICT_BYTES: usize = 8 + PROOF_BYTES;
/// The first byte of a TLS record that carries a handshake, and of one that carries an alert.
const TLS_HANDSHAKE: u8 = 0x16;
const TLS_ALERT: u8 = 0x15;

/// The server's decision about a connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Verdict {
    /// The connection is accepted.
    Welcome,
    /// The two sides have no protocol version in common.
    Version,
    /// The lane is unknown.
    Lane,
    /// Too many connections are open.
    Busy,
    /// The server requires TLS.
    TlsRequired,
    /// The server requires the cluster secret, and the client has none.
    SecretRequired,
    /// The client has a cluster secret, and the server has none.
    SecretUnexpected,
    /// The cluster secrets differ.
    SecretWrong,
}

/// Why the handshake failed, as the client sees it.
#[derive(Debug, Error)]
pub(crate) enum HandshakeError {
    /// The server rejected the connection.
    #[error("{}", PeerError::Rejected(&refusal(*.0)))]
    Refused(Verdict),
    /// The server closed the connection without a reason.
    #[error("the peer closed the connection during the handshake")]
    Closed,
    /// The connection broke.
    #[error("the connection broke during the handshake: {0}")]
    Broken(io::Error),
    /// The server rejected this node's certificate.
    #[error("{}", certificate_refusal(*.0))]
    Certificate(AlertDescription),
    /// The server responded with TLS.
    #[error("the peer uses TLS, but this node does not (-node-cert)")]
    Tls,
    /// The server responded with HTTP.
    #[error("{}", PeerError::ServesHttp)]
    Http,
    /// The server responded in an unknown protocol.
    #[error("{}", PeerError::ForeignProtocol)]
    ForeignProtocol,
    /// The server's proof of the cluster secret is wrong.
    #[error("{}", PeerError::SecretUnproven)]
    WrongSecret,
}

impl HandshakeError {
    /// The causes that other nodes and the tools distinguish.
    pub(crate) fn kinds(&self) -> &'static [PeerErrorKind] {
        use PeerErrorKind as Kind;

        match self {
            Self::Refused(Verdict::Welcome | Verdict::Lane) => &[Kind::Rejected],
            Self::Refused(Verdict::Version) => &[Kind::Rejected, Kind::Version],
            Self::Refused(Verdict::Busy) => &[Kind::Rejected, Kind::Overloaded],
            Self::Refused(Verdict::TlsRequired) => &[Kind::Rejected, Kind::Tls],
            Self::Refused(
                Verdict::SecretRequired | Verdict::SecretUnexpected | Verdict::SecretWrong,
            ) => &[Kind::Rejected, Kind::Secret],
            Self::Certificate(alert) => tls::alert_kinds(*alert),
            Self::Tls => &[Kind::Tls],
            Self::Http | Self::ForeignProtocol => &[Kind::ForeignProtocol],
            Self::WrongSecret => &[Kind::Secret],
            Self::Closed | Self::Broken(_) => &[],
        }
    }
}

/// Why the handshake failed, as the server sees it.
#[derive(Debug, Error)]
pub(crate) enum Rejection {
    /// The client speaks another protocol.
    #[error("{0}")]
    ForeignProtocol(ForeignProtocol),
    /// The client was sent this verdict.
    #[error("{}", reason(*.0))]
    Refused(Verdict),
    /// The TLS handshake failed.
    #[error("TLS: {}", tls::reason(.0))]
    Tls(io::Error),
    /// The client disconnected during the handshake.
    #[error("the peer disconnected during the handshake")]
    Gone,
}

/// A protocol other than the internode protocol.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ForeignProtocol {
    /// A browser, a probe, or a node that was given the wrong port.
    Http,
    /// Most likely a node that is configured for TLS.
    Tls,
    /// rqlite's internode protocol.
    Rqlite,
    /// Anything else.
    Unknown,
}

impl ForeignProtocol {
    /// Identifies the protocol from the first bytes; `None` while they match the internode protocol.
    pub(crate) fn of(bytes: &[u8]) -> Option<Self> {
        if bytes.iter().zip(MAGIC).all(|(byte, expected)| *byte == expected) {
            return None;
        }
        Some(match bytes {
            [TLS_HANDSHAKE, ..] => Self::Tls,
            [1 | 2, ..] => Self::Rqlite,
            [first, ..] if first.is_ascii_uppercase() => Self::Http,
            _ => Self::Unknown,
        })
    }
}

impl fmt::Display for ForeignProtocol {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(match self {
            Self::Http => "the peer sent HTTP, which the internode port does not serve",
            Self::Tls => "the peer uses TLS, but this node does not (-node-cert)",
            Self::Rqlite => {
                "the peer appears to be an rqlite node, which cannot share a cluster with rq nodes"
            }
            Self::Unknown => "the peer does not speak the internode protocol",
        })
    }
}

impl Verdict {
    fn code(self) -> u8 {
        match self {
            Self::Welcome => 0,
            Self::Version => 1,
            Self::Lane => 2,
            Self::Busy => 3,
            Self::TlsRequired => 4,
            Self::SecretRequired => 5,
            Self::SecretUnexpected => 6,
            Self::SecretWrong => 7,
        }
    }

    fn from_code(code: u8) -> Option<Self> {
        Some(match code {
            0 => Self::Welcome,
            1 => Self::Version,
            2 => Self::Lane,
            3 => Self::Busy,
            4 => Self::TlsRequired,
            5 => Self::SecretRequired,
            6 => Self::SecretUnexpected,
            7 => Self::SecretWrong,
            _ => return None,
        })
    }
}

/// The client's error text for a rejection.
fn refusal(verdict: Verdict) -> String {
    match verdict {
        Verdict::Welcome => "no reason given".to_owned(),
        Verdict::Version => format!("{}; {VERSION_ADVICE}", PeerError::ProtocolVersion),
        Verdict::Lane => "unknown connection type".to_owned(),
        Verdict::Busy => PeerError::TooManyConnections.to_string(),
        Verdict::TlsRequired => "it requires TLS (-node-cert)".to_owned(),
        Verdict::SecretRequired => PeerError::SecretRequired.to_string(),
        Verdict::SecretUnexpected => PeerError::SecretUnexpected.to_string(),
        Verdict::SecretWrong => PeerError::SecretsDiffer.to_string(),
    }
}

/// The server's log text for a rejection.
fn reason(verdict: Verdict) -> &'static str {
    match verdict {
        Verdict::Welcome => "no reason given",
        Verdict::Version => "incompatible internode protocol versions",
        Verdict::Lane => "unknown connection type",
        Verdict::Busy => "too many connections are open",
        Verdict::TlsRequired => "the peer does not use TLS, which this node requires",
        Verdict::SecretRequired => "the peer has no cluster secret (-cluster-secret-file)",
        Verdict::SecretUnexpected => {
            "the peer has a cluster secret, but this node has none (-cluster-secret-file)"
        }
        Verdict::SecretWrong => "the cluster secrets differ (-cluster-secret-file)",
    }
}

/// The first message of either side. `code` is the client's lane or the server's verdict.
#[derive(Clone, Copy, Debug)]
struct Hello {
    version: u16,
    version_min: u16,
    code: u8,
    has_secret: bool,
    nonce: [u8; 32],
}

impl Hello {
    fn new(code: u8, has_secret: bool) -> io::Result<Self> {
        let mut nonce = [0; 32];
        random(&mut nonce)?;
        Ok(Self { version: VERSION, version_min: VERSION_MIN, code, has_secret, nonce })
    }

    fn encode(&self) -> [u8; HELLO_BYTES] {
        let mut bytes = [0; HELLO_BYTES];
        bytes[..8].copy_from_slice(&MAGIC);
        bytes[8..10].copy_from_slice(&self.version.to_le_bytes());
        bytes[10..12].copy_from_slice(&self.version_min.to_le_bytes());
        bytes[12] = self.code;
        bytes[13] = u8::from(self.has_secret);
        bytes[16..].copy_from_slice(&self.nonce);
        bytes
    }

    /// Decodes a hello whose magic bytes were already checked.
    fn decode(bytes: &[u8; HELLO_BYTES]) -> Self {
        let mut nonce = [0; 32];
        nonce.copy_from_slice(&bytes[16..]);
        Self {
            version: u16::from_le_bytes([bytes[8], bytes[9]]),
            version_min: u16::from_le_bytes([bytes[10], bytes[11]]),
            code: bytes[12],
            has_secret: bytes[13] & 1 == 1,
            nonce,
        }
    }

    fn is_supported(&self) -> bool {
        self.version >= VERSION_MIN && self.version_min <= VERSION
    }
}

fn random(buffer: &mut [u8]) -> io::Result<()> {
    getrandom::fill(buffer).map_err(io::Error::other)
}

/// The bytes that a proof authenticates.
fn message(prover: &[u8], client: &[u8], server: &[u8], binding: &[u8]) -> Vec<u8> {
    // This is unambiguous: hellos have a fixed length, neither role name is a prefix of the other, and the binding is
    // last.
    [b"rq internode proof 1 ", prover, client, server, binding].concat()
}

/// Runs the client side of the handshake, and returns the server's protocol version. `binding` is
/// unique to the TLS session, and empty without TLS.
pub(crate) async fn initiate<S>(
    stream: &mut S,
    lane: Lane,
    secrets: Option<&SecretKeys>,
    binding: &[u8],
) -> Result<u16, HandshakeError>
where
    S: AsyncRead + AsyncWrite + Unpin,
{
    let mine = Hello::new(lane_code(lane), secrets.is_some()).map_err(HandshakeError::Broken)?;
    let mine = mine.encode();
    send(stream, &mine).await.map_err(HandshakeError::Broken)?;
    let theirs = read_server_hello(stream).await?;
    let hello = Hello::decode(&theirs);
    let verdict = Verdict::from_code(hello.code).ok_or(HandshakeError::ForeignProtocol)?;
    if verdict != Verdict::Welcome {
        return Err(HandshakeError::Refused(verdict));
    }
    if !hello.is_supported() {
        return Err(HandshakeError::Refused(Verdict::Version));
    }
    match (secrets, hello.has_secret) {
        (None, false) => return Ok(hello.version),
        (None, true) => return Err(HandshakeError::Refused(Verdict::SecretRequired)),
        (Some(_), false) => return Err(HandshakeError::Refused(Verdict::SecretUnexpected)),
        (Some(_), true) => {}
    }
    let Some(secrets) = secrets else { return Ok(hello.version) };
    let proofs = secrets.prove(&message(b"dialler", &mine, &theirs, binding));
    send(stream, &encode_proofs(&proofs).map_err(HandshakeError::Broken)?)
        .await
        .map_err(HandshakeError::Broken)?;
    let mut reply = [0; VERDICT_BYTES];
    stream.read_exact(&mut reply).await.map_err(connection_error)?;
    match Verdict::from_code(reply[0]) {
        Some(Verdict::Welcome) => {}
        Some(verdict) => return Err(HandshakeError::Refused(verdict)),
        None => return Err(HandshakeError::ForeignProtocol),
    }
    let mut proof = [0; PROOF_BYTES];
    proof.copy_from_slice(&reply[8..]);
    match secrets.find(&message(b"accepter", &mine, &theirs, binding), &[proof]) {
        Some(_) => Ok(hello.version),
        None => Err(HandshakeError::WrongSecret),
    }
}

/// Reads the server's hello, and fails at the first byte that does not match the magic.
async fn read_server_hello<S>(stream: &mut S) -> Result<[u8; HELLO_BYTES], HandshakeError>
where
    S: AsyncRead + Unpin,
{
    let mut bytes = [0; HELLO_BYTES];
    let mut length = 0;
    while length < HELLO_BYTES {
        let count = stream.read(&mut bytes[length..]).await.map_err(connection_error)?;
        if count == 0 {
            return Err(HandshakeError::Closed);
        }
        length += count;
        if ForeignProtocol::of(&bytes[..length.min(MAGIC.len())]).is_some() {
            return Err(match bytes[0] {
                TLS_ALERT => HandshakeError::Tls,
                b'H' => HandshakeError::Http,
                _ => HandshakeError::ForeignProtocol,
            });
        }
    }
    Ok(bytes)
}

fn certificate_refusal(alert: AlertDescription) -> String {
    match alert {
        AlertDescription::CertificateExpired => tls::refusal(alert),
        _ => format!("the peer rejected this node's certificate, or requires one: {alert:?}"),
    }
}

fn connection_error(error: io::Error) -> HandshakeError {
    if let Some(alert) = tls::alert(&error) {
        return HandshakeError::Certificate(alert);
    }
    match error.kind() {
        io::ErrorKind::UnexpectedEof | io::ErrorKind::ConnectionReset => HandshakeError::Closed,
        _ => HandshakeError::Broken(error),
    }
}

fn encode_proofs(proofs: &[Proof]) -> io::Result<[u8; PROOFS_BYTES]> {
    let mut bytes = [0; PROOFS_BYTES];
    // Unused slots get random bytes, to hide how many secrets there are.
    random(&mut bytes[8..])?;
    for (slot, proof) in bytes[8..].as_chunks_mut::<PROOF_BYTES>().0.iter_mut().zip(proofs) {
        slot.copy_from_slice(proof);
    }
    Ok(bytes)
}

/// Runs the server side of the handshake. `admit` returns a permit if the lane accepts another connection; the permit
/// is returned with the lane.
pub(crate) async fn receive<S, P>(
    stream: &mut S,
    secrets: Option<&SecretKeys>,
    is_secret_optional: bool,
    binding: &[u8],
    admit: impl FnOnce(Lane) -> Option<P>,
) -> Result<(Lane, P), Rejection>
where
    S: AsyncRead + AsyncWrite + Unpin,
{
    let theirs = read_hello(stream).await?;
    let hello = Hello::decode(&theirs);
    let lane = match (hello.is_supported(), lane_from_code(hello.code)) {
        (false, _) => return refuse(stream, Verdict::Version, secrets).await,
        (true, None) => return refuse(stream, Verdict::Lane, secrets).await,
        (true, Some(lane)) => lane,
    };
    let secrets = if is_secret_optional && !hello.has_secret { None } else { secrets };
    let Some(keys) = secrets else {
        if hello.has_secret {
            return refuse(stream, Verdict::SecretUnexpected, secrets).await;
        }
        let Some(permit) = admit(lane) else {
            return refuse(stream, Verdict::Busy, secrets).await;
        };
        send_hello(stream, Verdict::Welcome, secrets).await?;
        return Ok((lane, permit));
    };
    if !hello.has_secret {
        return refuse(stream, Verdict::SecretRequired, secrets).await;
    }
    let mine = send_hello(stream, Verdict::Welcome, secrets).await?;
    let mut bytes = [0; PROOFS_BYTES];
    stream.read_exact(&mut bytes).await.map_err(|_| Rejection::Gone)?;
    let (proofs, _) = bytes[8..].as_chunks::<PROOF_BYTES>();
    let key = keys.find(&message(b"dialler", &theirs, &mine, binding), proofs);
    let outcome = match key {
        None => Err(Verdict::SecretWrong),
        Some(key) => match admit(lane) {
            None => Err(Verdict::Busy),
            Some(permit) => Ok((key, permit)),
        },
    };
    let mut last = [0; VERDICT_BYTES];
    match outcome {
        Err(verdict) => {
            last[0] = verdict.code();
            // The client is rejected even if it does not receive the verdict.
            drop(send(stream, &last).await);
            Err(Rejection::Refused(verdict))
        }
        Ok((key, permit)) => {
            last[8..].copy_from_slice(&key.prove(&message(b"accepter", &theirs, &mine, binding)));
            send(stream, &last).await.map_err(|_| Rejection::Gone)?;
            Ok((lane, permit))
        }
    }
}

/// Reads the client's hello, and fails at the first byte that does not match the magic.
async fn read_hello<S>(stream: &mut S) -> Result<[u8; HELLO_BYTES], Rejection>
where
    S: AsyncRead + Unpin,
{
    let mut bytes = [0; HELLO_BYTES];
    let mut length = 0;
    while length < HELLO_BYTES {
        match stream.read(&mut bytes[length..]).await {
            Ok(count) if count > 0 => length += count,
            _ => return Err(Rejection::Gone),
        }
        if let Some(protocol) = ForeignProtocol::of(&bytes[..length.min(MAGIC.len())]) {
            return Err(Rejection::ForeignProtocol(protocol));
        }
    }
    Ok(bytes)
}

/// Sends a verdict that rejects the client.
pub(crate) async fn refuse<S, T>(
    stream: &mut S,
    verdict: Verdict,
    secrets: Option<&SecretKeys>,
) -> Result<T, Rejection>
where
    S: AsyncWrite + Unpin,
{
    // The client is rejected even if it does not receive the verdict.
    drop(send_hello(stream, verdict, secrets).await);
    Err(Rejection::Refused(verdict))
}

/// Rejects a client that does not use TLS although it is required. A client that speaks the internode protocol gets the
/// reason.
pub(crate) async fn refuse_plain<S, T>(stream: &mut S) -> Result<T, Rejection>
where
    S: AsyncRead + AsyncWrite + Unpin,
{
    read_hello(stream).await?;
    refuse(stream, Verdict::TlsRequired, None).await
}

async fn send_hello<S>(
    stream: &mut S,
    verdict: Verdict,
    secrets: Option<&SecretKeys>,
) -> Result<[u8; HELLO_BYTES], Rejection>
where
    S: AsyncWrite + Unpin,
{
    let hello = Hello::new(verdict.code(), secrets.is_some()).map_err(|_| Rejection::Gone)?;
    let hello = hello.encode();
    send(stream, &hello).await.map_err(|_| Rejection::Gone)?;
    Ok(hello)
}

async fn send<S: AsyncWrite + Unpin>(stream: &mut S, bytes: &[u8]) -> io::Result<()> {
    stream.write_all(bytes).await?;
    stream.flush().await
}

fn lane_code(lane: Lane) -> u8 {
    match lane {
        Lane::Control => 1,
        Lane::Append => 2,
        Lane::Service => 3,
        Lane::Bulk => 4,
    }
}

fn lane_from_code(code: u8) -> Option<Lane> {
    Lane::ALL.into_iter().find(|lane| lane_code(*lane) == code)
}
