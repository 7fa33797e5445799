//! Builds the TLS configuration of every outgoing connection except those to object stores, whose library builds its own.

use std::sync::{Arc, Mutex};

use rq_sync::lock;
use rustls::{
    ClientConfig, DigitallySignedStruct, Error as TlsError, SignatureScheme,
    client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier},
    crypto::{CryptoProvider, aws_lc_rs},
    pki_types::{CertificateDer, ServerName, UnixTime},
    sign::SingleCertAndKey,
    time_provider::{DefaultTimeProvider, TimeProvider},
};

use super::{Pair, Pem, reload, verify::RefuseAll};
use crate::error::Error;

/// Receives the certificate chain that the server presented in the latest handshake, leaf first.
pub type PresentedChain = Arc<Mutex<Vec<CertificateDer<'static>>>>;

/// Which servers a client trusts.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub enum ServerTrust {
    /// Those with a certificate from one of the operating system's CAs.
    #[default]
    System,
    /// Those with a certificate from one of these CAs, or with one of these very certificates.
    CaCertificates(Pem),
    /// Every server. A man in the middle can read and change everything.
    Anyone,
    /// No server. For clients that use plain HTTP, and must also work on a system without CA certificates.
    Nobody,
}

/// The TLS settings of an HTTP client. Unlike [`ClientTls`](super::ClientTls), they are never reloaded.
#[derive(Clone, Debug, Default)]
pub struct OutboundTls {
    trust: ServerTrust,
    identity: Option<(Pem, Pem)>,
    server_name: Option<ServerName<'static>>,
    presented: Option<PresentedChain>,
}

impl OutboundTls {
    /// Settings without a client certificate.
    pub fn new(trust: ServerTrust) -> Self {
        Self { trust, ..Self::default() }
    }

    /// Presents this certificate chain to servers that request one (mTLS).
    #[must_use]
    pub fn with_identity(self, certificate: Pem, key: Pem) -> Self {
        Self { identity: Some((certificate, key)), ..self }
    }

    /// Verifies the server's certificate against this name instead of the host in the URL.
    #[must_use]
    pub fn with_server_name(self, name: ServerName<'static>) -> Self {
        Self { server_name: Some(name), ..self }
    }

    /// Records each server's certificate chain in `chain`, whether or not it is trusted.
    #[must_use]
    pub fn recording(self, chain: PresentedChain) -> Self {
        Self { presented: Some(chain), ..self }
    }

    /// Builds the configuration. It offers no ALPN protocols.
    ///
    /// # Errors
    /// A certificate or key is invalid, or the system's CAs are needed and there are none.
    pub fn build(self) -> Result<ClientConfig, Error> {
        let provider = Arc::new(aws_lc_rs::default_provider());
        let inner = match &self.trust {
            ServerTrust::System => Some(reload::server_verifier_for(None, &provider)?),
            ServerTrust::CaCertificates(pem) => {
                Some(reload::server_verifier_for(Some(pem), &provider)?)
            }
            ServerTrust::Anyone => None,
            ServerTrust::Nobody => {
                let reason = "the client is configured for plain HTTP".to_owned();
                let algorithms = provider.signature_verification_algorithms;
                Some(Arc::new(RefuseAll::new(reason, algorithms)) as Arc<dyn ServerCertVerifier>)
            }
        };
        let parse = |(certificate, key)| reload::parse_pair(&certificate, &key, &provider);
        let pair = self.identity.map(parse).transpose()?;
        let verifier = OutboundVerifier {
            inner,
            server_name: self.server_name,
            presented: self.presented,
            schemes: provider.signature_verification_algorithms.supported_schemes(),
        };
        let time = Arc::new(DefaultTimeProvider);
        Ok(client_config(pair.as_ref(), Arc::new(verifier), &provider, time))
    }
}

/// Assembles a client configuration for TLS 1.2 and 1.3.
pub(super) fn client_config(
    pair: Option<&Pair>,
    verifier: Arc<dyn ServerCertVerifier>,
    provider: &Arc<CryptoProvider>,
    time: Arc<dyn TimeProvider>,
) -> ClientConfig {
    let builder = ClientConfig::builder_with_details(Arc::clone(provider), time)
        .with_safe_default_protocol_versions()
        .expect("the default provider supports TLS 1.2 and 1.3")
        .dangerous()
        .with_custom_certificate_verifier(verifier);
    match pair {
        None => builder.with_no_client_auth(),
        Some(pair) => {
            let certified_key = Arc::clone(&pair.certified_key);
            builder.with_client_cert_resolver(Arc::new(SingleCertAndKey::from(certified_key)))
        }
    }
}

/// Applies the options of [`OutboundTls`] around another verifier.
#[derive(Debug)]
struct OutboundVerifier {
    /// `None` trusts anyone. Handshake signatures are then not checked either: any key would do, and the check fails for
    /// certificates that rustls cannot parse, such as X.509 version 1.
    inner: Option<Arc<dyn ServerCertVerifier>>,
    server_name: Option<ServerName<'static>>,
    presented: Option<PresentedChain>,
    schemes: Vec<SignatureScheme>,
}

impl ServerCertVerifier for OutboundVerifier {
    fn verify_server_cert(
        &self,
        end_entity: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        server_name: &ServerName<'_>,
        ocsp_response: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, TlsError> {
        if let Some(presented) = &self.presented {
            let chain = [end_entity].into_iter().chain(intermediates);
            let chain = chain.map(|certificate| certificate.clone().into_owned()).collect();
            *lock(presented) = chain;
        }
        let Some(inner) = &self.inner else { return Ok(ServerCertVerified::assertion()) };
        let name = self.server_name.as_ref().unwrap_or(server_name);
        inner.verify_server_cert(end_entity, intermediates, name, ocsp_response, now)
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, TlsError> {
        let Some(inner) = &self.inner else { return Ok(HandshakeSignatureValid::assertion()) };
        inner.verify_tls12_signature(message, certificate, signature)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, TlsError> {
        let Some(inner) = &self.inner else { return Ok(HandshakeSignatureValid::assertion()) };
        inner.verify_tls13_signature(message, certificate, signature)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.schemes.clone()
    }
}
