//! TLS for both sides of an internode connection, and the value that binds a handshake's proof to its TLS session.

use std::io;

use rq_text::peer::PeerErrorKind;
use thiserror::Error;
use tokio::{
    io::{AsyncReadExt as _, AsyncWriteExt as _},
    net::TcpStream,
    time::timeout,
};
use tokio_rustls::{
    TlsAcceptor, TlsConnector,
    rustls::{self, AlertDescription, ConnectionCommon},
};

use super::{
    PeerSocket,
    handshake::{self, ForeignProtocol, Rejection},
    limits::{DRAIN_BYTES_MAX, SHUTDOWN_TIMEOUT},
    options::TcpTls,
};

/// The size of the channel binding, a value that only the two ends of a TLS session know.
const BINDING_BYTES: usize = 32;
/// The label under which the channel binding is exported.
const BINDING_LABEL: &[u8] = b"EXPORTER-rq-internode";

/// Why the TLS handshake of an outgoing connection failed.
#[derive(Debug, Error)]
pub(crate) enum TlsError {
    /// The host is not a valid server name.
    #[error("TLS: {0}")]
    Name(rq_security::Error),
    /// The peer closed the connection, as a node without TLS does.
    #[error("the peer closed the connection during the TLS handshake: perhaps it does not use TLS")]
    Closed,
    /// The peer does not speak TLS.
    #[error("the peer does not use TLS, but this node does (-node-cert)")]
    Plain,
    /// The peer's certificate is invalid.
    #[error("the peer's certificate is invalid: {}", rq_security::explain_certificate(.0))]
    Certificate(rustls::CertificateError),
    /// The peer sent a TLS alert.
    #[error("{}", refusal(*.0))]
    Alert(AlertDescription),
    /// Anything else.
    #[error("TLS: {0}")]
    Failed(io::Error),
}

/// The causes of an alert with which the peer has rejected this node's certificate.
pub(crate) fn alert_kinds(alert: AlertDescription) -> &'static [PeerErrorKind] {
    if alert == AlertDescription::CertificateExpired {
        &[PeerErrorKind::Rejected, PeerErrorKind::Clock, PeerErrorKind::Tls]
    } else {
        &[PeerErrorKind::Rejected, PeerErrorKind::Tls]
    }
}

/// Explains an alert of the peer.
pub(crate) fn refusal(alert: AlertDescription) -> String {
    match alert {
        AlertDescription::UnknownCA => {
            "the peer does not trust the CA of this node's certificate (see its -node-ca-cert)"
                .to_owned()
        }
        AlertDescription::CertificateExpired => format!(
            "the peer rejected this node's certificate: {}",
            rq_security::INVALID_AT_PEERS_TIME
        ),
        AlertDescription::CertificateRequired => {
            "the peer requires a client certificate (-node-cert)".to_owned()
        }
        AlertDescription::BadCertificate
        | AlertDescription::UnsupportedCertificate
        | AlertDescription::CertificateUnknown
        | AlertDescription::AccessDenied => "the peer rejected this node's certificate".to_owned(),
        other => format!("the peer rejected the TLS handshake ({other:?})"),
    }
}

/// Wraps an outgoing connection in TLS if configured. Also returns the channel binding, which is empty without TLS.
pub(crate) async fn connect(
    tls: Option<&TcpTls>,
    socket: TcpStream,
    host: &str,
) -> Result<(Box<dyn PeerSocket>, Vec<u8>), TlsError> {
    let Some(tls) = tls else { return Ok((Box::new(socket), Vec::new())) };
    let (config, name) = tls.client.handshake(host).map_err(TlsError::Name)?;
    let stream = TlsConnector::from(config).connect(name, socket).await.map_err(TlsError::of)?;
    let binding = binding(stream.get_ref().1).map_err(TlsError::Failed)?;
    Ok((Box::new(stream), binding))
}

/// Like [`connect`], for an incoming connection. If TLS is configured, clients without it are rejected.
pub(crate) async fn accept(
    tls: Option<&TcpTls>,
    mut socket: TcpStream,
) -> Result<(Box<dyn PeerSocket>, Vec<u8>), Rejection> {
    let Some(tls) = tls else { return Ok((Box::new(socket), Vec::new())) };
    let mut first = [0];
    match socket.peek(&mut first).await {
        Ok(1) => {}
        _ => return Err(Rejection::Gone),
    }
    match ForeignProtocol::of(&first) {
        Some(ForeignProtocol::Tls) => {}
        Some(protocol) => return Err(Rejection::ForeignProtocol(protocol)),
        None => return handshake::refuse_plain(&mut socket).await,
    }
    let handshake = TlsAcceptor::from(tls.server.handshake_config()).accept(socket);
    let stream = match handshake.into_fallible().await {
        Ok(stream) => stream,
        Err((error, socket)) => {
            close_gracefully(socket).await;
            return Err(match error.kind() {
                io::ErrorKind::UnexpectedEof | io::ErrorKind::ConnectionReset => Rejection::Gone,
                _ => Rejection::Tls(error),
            });
        }
    };
    let binding = binding(stream.get_ref().1).map_err(Rejection::Tls)?;
    Ok((Box::new(stream), binding))
}

/// Explains why a TLS handshake failed.
pub(crate) fn reason(error: &io::Error) -> String {
    let inner = error.get_ref().and_then(|inner| inner.downcast_ref::<rustls::Error>());
    inner.map_or_else(|| error.to_string(), rq_security::explain)
}

/// Drains and closes the socket. Closing with unread data would reset the connection and discard the alert.
async fn close_gracefully(mut socket: TcpStream) {
    drop(socket.shutdown().await);
    let (mut rest, mut closed_address) = (socket.take(DRAIN_BYTES_MAX), tokio::io::sink());
    drop(timeout(SHUTDOWN_TIMEOUT, tokio::io::copy(&mut rest, &mut closed_address)).await);
}

fn binding<Data>(session: &ConnectionCommon<Data>) -> io::Result<Vec<u8>> {
    session
        .export_keying_material(vec![0; BINDING_BYTES], BINDING_LABEL, None)
        .map_err(io::Error::other)
}

impl TlsError {
    /// The causes that other nodes and the tools distinguish.
    pub(crate) fn kinds(&self) -> &'static [PeerErrorKind] {
        use rustls::CertificateError::{ExpiredContext, NotValidYet, NotValidYetContext};

        match self {
            Self::Certificate(ExpiredContext { .. } | NotValidYet | NotValidYetContext { .. }) => {
                &[PeerErrorKind::Clock, PeerErrorKind::Tls]
            }
            Self::Alert(
                alert @ (AlertDescription::CertificateExpired
                | AlertDescription::BadCertificate
                | AlertDescription::UnsupportedCertificate
                | AlertDescription::CertificateUnknown
                | AlertDescription::AccessDenied),
            ) => alert_kinds(*alert),
            _ => &[PeerErrorKind::Tls],
        }
    }

    fn of(error: io::Error) -> Self {
        if matches!(error.kind(), io::ErrorKind::UnexpectedEof | io::ErrorKind::ConnectionReset) {
            return Self::Closed;
        }
        match error.get_ref().and_then(|inner| inner.downcast_ref::<rustls::Error>()) {
            Some(rustls::Error::InvalidCertificate(reason)) => Self::Certificate(reason.clone()),
            Some(rustls::Error::InvalidMessage(_)) => Self::Plain,
            Some(rustls::Error::AlertReceived(alert)) => Self::Alert(*alert),
            _ => Self::Failed(error),
        }
    }
}

/// Returns the TLS alert that caused the error, if any.
pub(crate) fn alert(error: &io::Error) -> Option<AlertDescription> {
    match error.get_ref()?.downcast_ref::<rustls::Error>()? {
        rustls::Error::AlertReceived(alert) => Some(*alert),
        _ => None,
    }
}
