//! Certificate verifiers that extend the web PKI rules: a required common name, pinned certificates, or no verification.

use std::{
    fmt,
    sync::{Arc, Mutex},
};

use rq_sync::lock;
use rustls::{
    DigitallySignedStruct, DistinguishedName, Error, OtherError, SignatureScheme,
    client::{
        WebPkiServerVerifier,
        danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier},
        verify_server_name,
    },
    crypto::{
        CryptoProvider, WebPkiSupportedAlgorithms, verify_tls12_signature, verify_tls13_signature,
    },
    pki_types::{CertificateDer, ServerName, UnixTime},
    server::{
        ParsedCertificate,
        danger::{ClientCertVerified, ClientCertVerifier},
    },
};

use crate::tls::{explain::explain, leaf};

/// Verifies client certificates by the web PKI rules and, optionally, by common name.
///
/// - The common name is checked only after the chain has been verified.
/// - Every rejected certificate is logged here, because callers cannot see its subject.
#[derive(Debug)]
pub(crate) struct ClientVerifier {
    inner: Arc<dyn ClientCertVerifier>,
    pinned: PinnedCertificates,
    common_name: Option<String>,
}

impl ClientVerifier {
    /// Extends `inner` with pinned certificates and a required common name.
    pub(crate) fn new(
        inner: Arc<dyn ClientCertVerifier>,
        pinned: PinnedCertificates,
        common_name: Option<String>,
    ) -> Self {
        Self { inner, pinned, common_name }
    }
}

impl ClientCertVerifier for ClientVerifier {
    fn offer_client_auth(&self) -> bool {
        self.inner.offer_client_auth()
    }

    fn client_auth_mandatory(&self) -> bool {
        self.inner.client_auth_mandatory()
    }

    fn root_hint_subjects(&self) -> &[DistinguishedName] {
        self.inner.root_hint_subjects()
    }

    fn verify_client_cert(
        &self,
        end_entity: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        now: UnixTime,
    ) -> Result<ClientCertVerified, Error> {
        let verified = self
            .inner
            .verify_client_cert(end_entity, intermediates, now)
            .or_else(|error| {
                self.pinned.check(end_entity, now, error).map(|()| ClientCertVerified::assertion())
            })
            .and_then(|verified| match &self.common_name {
                Some(required) if leaf::common_name(end_entity).as_ref() != Some(required) => {
                    Err(wrong_name(required))
                }
                _ => Ok(verified),
            });
        if let Err(error) = &verified {
            let subject = leaf::subject(end_entity);
            tracing::warn!(
                component = "tls",
                "refused the certificate of a client, subject {subject}: {}",
                explain(error)
            );
        }
        verified
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.inner.verify_tls12_signature(message, certificate, signature)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.inner.verify_tls13_signature(message, certificate, signature)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.inner.supported_verify_schemes()
    }
}

/// The certificates of a CA file. A self-signed one listed there is also trusted directly, as in browsers: that is the
/// simplest setup for a node.
#[derive(Debug, Default)]
pub(crate) struct PinnedCertificates(Vec<CertificateDer<'static>>);

impl PinnedCertificates {
    pub(crate) fn new(certificates: Vec<CertificateDer<'static>>) -> Self {
        Self(certificates)
    }

    /// Overrides the error `refused` if the certificate is pinned and currently valid.
    fn check(
        &self,
        end_entity: &CertificateDer<'_>,
        now: UnixTime,
        refused: Error,
    ) -> Result<(), Error> {
        if !self.0.iter().any(|pinned| pinned == end_entity) {
            return Err(refused);
        }
        leaf::check_time(end_entity, now.as_secs()).map_err(Error::InvalidCertificate)
    }
}

/// Receives the certificate chain that the server presented in the latest handshake, leaf first.
pub type PresentedChain = Arc<Mutex<Vec<CertificateDer<'static>>>>;

/// The servers that a [`ServerVerifier`] accepts.
#[derive(Debug)]
pub(crate) enum AcceptedServers {
    /// Those that the web PKI rules accept, and those that present a pinned certificate for their name.
    Certified(Arc<WebPkiServerVerifier>, PinnedCertificates),
    /// Those that hold the key of their certificate, even of a CA certificate.
    KeyHolders,
    /// All. Handshake signatures are not checked either: any key would do, and the check fails for
    /// certificates that rustls cannot parse, such as X.509 version 1.
    All,
    /// None, for this reason.
    None(String),
}

/// Verifies the servers of all outgoing connections.
#[derive(Debug)]
pub(crate) struct ServerVerifier {
    accepted: AcceptedServers,
    algorithms: WebPkiSupportedAlgorithms,
    /// The name that certificates must match, instead of the dialled host.
    pub(crate) server_name: Option<ServerName<'static>>,
    /// Records each server's chain, whether or not it is accepted.
    pub(crate) presented: Option<PresentedChain>,
}

impl ServerVerifier {
    pub(crate) fn new(accepted: AcceptedServers, provider: &CryptoProvider) -> Self {
        let algorithms = provider.signature_verification_algorithms;
        Self { accepted, algorithms, server_name: None, presented: None }
    }
}

impl ServerCertVerifier for ServerVerifier {
    fn verify_server_cert(
        &self,
        end_entity: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        server_name: &ServerName<'_>,
        ocsp_response: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        if let Some(presented) = &self.presented {
            let chain = [end_entity].into_iter().chain(intermediates);
            *lock(presented) = chain.map(|certificate| certificate.clone().into_owned()).collect();
        }

        let (web_pki, pinned) = match &self.accepted {
            AcceptedServers::Certified(web_pki, pinned) => (web_pki, pinned),
            AcceptedServers::KeyHolders | AcceptedServers::All => {
                return Ok(ServerCertVerified::assertion());
            }
            AcceptedServers::None(reason) => return Err(Error::General(reason.clone())),
        };
        let name = self.server_name.as_ref().unwrap_or(server_name);
        let verified =
            web_pki.verify_server_cert(end_entity, intermediates, name, ocsp_response, now);
        verified.or_else(|error| {
            pinned.check(end_entity, now, error)?;
            verify_server_name(&ParsedCertificate::try_from(end_entity)?, name)?;
            Ok(ServerCertVerified::assertion())
        })
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        if matches!(self.accepted, AcceptedServers::All) {
            return Ok(HandshakeSignatureValid::assertion());
        }
        verify_tls12_signature(message, certificate, signature, &self.algorithms)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        if matches!(self.accepted, AcceptedServers::All) {
            return Ok(HandshakeSignatureValid::assertion());
        }
        verify_tls13_signature(message, certificate, signature, &self.algorithms)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.algorithms.supported_schemes()
    }
}

/// The certificate is valid but has the wrong common name.
#[derive(Debug)]
struct WrongCommonName(String);

impl fmt::Display for WrongCommonName {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self(required) = self;
        write!(
            formatter,
            "client did not provide any valid certificate that matches CN \"{required}\""
        )
    }
}

impl std::error::Error for WrongCommonName {}

fn wrong_name(required: &str) -> Error {
    Error::Other(OtherError(Arc::new(WrongCommonName(required.to_owned()))))
}
