//! Builds the TLS configuration of every outgoing connection except those to object stores, whose library builds its own.

use std::sync::Arc;

use rustls::{
    ClientConfig,
    client::danger::ServerCertVerifier,
    crypto::{CryptoProvider, aws_lc_rs},
    pki_types::ServerName,
    sign::SingleCertAndKey,
    time_provider::{DefaultTimeProvider, TimeProvider},
};

use super::{
    Pair, Pem, load,
    verify::{AcceptedServers, PresentedChain, ServerVerifier},
};
use crate::error::Error;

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
        let accepted = match &self.trust {
            ServerTrust::System => load::certified_servers(None, &provider)?,
            ServerTrust::CaCertificates(pem) => load::certified_servers(Some(pem), &provider)?,
            ServerTrust::Anyone => AcceptedServers::All,
            ServerTrust::Nobody => {
                AcceptedServers::None("the client is configured for plain HTTP".to_owned())
            }
        };
        let mut verifier = ServerVerifier::new(accepted, &provider);
        verifier.server_name = self.server_name;
        verifier.presented = self.presented;

        let parse = |(certificate, key)| load::parse_pair(&certificate, &key, &provider);
        let pair = self.identity.map(parse).transpose()?;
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
