//! TLS with certificate rotation: certificate, key and CA files can be replaced without a restart or a failed connection.
//!
//! [`ServerTls`] returns a configuration for each accepted connection, [`ClientTls`] for each outgoing one. These calls
//! also detect changed files. [`OutboundTls`] builds a fixed configuration for HTTP clients.
//!
//! - TLS 1.2 and 1.3 only, through rustls with its default provider; no process-wide default is
//!   used or installed.
//! - An invalid certificate and key (unreadable, malformed, mismatched or expired) never replace valid ones; neither
//!   does an invalid CA file. Each such failure is logged once.
//! - With client certificates required, every handshake verifies one: sessions are not resumed,
//!   so a certificate that is no longer trusted cannot survive in a session ticket.

mod client;
mod outbound;

mod explain;
mod load;
mod reload;
mod verify;

mod leaf;
mod pem;

use std::{
    fmt,
    path::{Path, PathBuf},
    sync::Arc,
    time::Duration,
};

use rustls::{
    ServerConfig,
    crypto::CryptoProvider,
    server::{NoServerSessionStorage, danger::ClientCertVerifier},
    sign::{CertifiedKey, SingleCertAndKey},
    time_provider::{DefaultTimeProvider, TimeProvider},
};

use self::reload::{Endpoint, Reloader};
pub use self::{
    client::{ClientTls, ClientTlsOptions, PairFiles, ServerCertificates},
    explain::{INVALID_AT_PEERS_TIME, explain, explain_certificate, is_ca_certificate},
    outbound::{OutboundTls, ServerTrust},
    pem::Pem,
    verify::PresentedChain,
};
use crate::{error::Error, watch::CHECK_INTERVAL};
pub use leaf::{CertificateDetails, CertificateFacts};

/// The ALPN protocols, in order of preference.
const PROTOCOLS: [&[u8]; 2] = [b"h2", b"http/1.1"];

/// The files of a TLS server, and its requirements for clients.
#[derive(Clone, Debug)]
pub struct ServerTlsOptions {
    /// The PEM file of the certificate, followed by its chain.
    pub certificate: PathBuf,
    /// The PEM file of the certificate's private key.
    pub key: PathBuf,
    /// What clients must present.
    pub clients: ClientCertificates,
}

/// Whether a TLS server requires client certificates (mTLS).
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ClientCertificates {
    /// No client certificate is requested.
    NotAsked,
    /// The handshake fails unless the client presents a valid certificate.
    Required {
        /// A PEM file of trusted CAs; the system's if `None`.
        authority: Option<PathBuf>,
        /// The exact common name that the client's certificate must have.
        common_name: Option<String>,
    },
}

/// The counters of a [`ServerTls`] or [`ClientTls`] since it was opened.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct TlsCounts {
    /// How often a certificate was fetched for a handshake.
    pub fetched: u64,
    /// How often changed files were loaded.
    pub reloaded: u64,
    /// How often new files could not be used, counting each distinct failure once.
    pub failed: u64,
}

/// The TLS side of one listener.
///
/// - A returned configuration is always consistent: certificate and key match, and the CA file was read completely.
/// - The parts reload independently: a new certificate is used even if the CA file is invalid, and vice versa.
pub struct ServerTls(Reloader<ServerTlsOptions>);

/// A certificate chain with its key, and the expiry time of the leaf.
#[derive(Clone)]
pub(crate) struct Pair {
    pub(crate) certified_key: Arc<CertifiedKey>,
    /// In seconds since 1970; `None` if the leaf cannot be parsed.
    pub(crate) expires_at: Option<u64>,
}

impl ServerTls {
    /// Loads the files. Fails if one is missing or invalid, or the key does not match. An expired certificate is used
    /// with a warning, because there is no alternative.
    pub fn open(options: ServerTlsOptions) -> Result<Self, Error> {
        Self::open_watched(options, CHECK_INTERVAL, Arc::new(DefaultTimeProvider))
    }

    fn open_watched(
        options: ServerTlsOptions,
        interval: Duration,
        time: Arc<dyn TimeProvider>,
    ) -> Result<Self, Error> {
        let tls = Self(Reloader::open(options, interval, time)?);
        if tls.pair().has_expired(&*tls.0.time) {
            let path = tls.options().certificate.display();
            tracing::warn!(component = "cert-reloader", "certificate {path} has expired");
        }
        Ok(tls)
    }

    /// Returns the configuration for one handshake. Call it for each accepted connection; it checks the files at most
    /// once a second.
    pub fn handshake_config(&self) -> Arc<ServerConfig> {
        self.0.fetch()
    }

    /// Reloads changed files. Checks them at most once a second.
    pub fn refresh(&self) {
        self.0.refresh();
    }

    /// The error of the last reload, if it failed.
    pub fn reload_failure(&self) -> Option<String> {
        self.0.failure()
    }

    /// Why a peer with the same settings, dialling `host`, would reject this node's certificate; `None` if it would accept it.
    pub fn refusal_by_peers(&self, client: &ClientTls, host: &str) -> Option<String> {
        let pair = self.pair();
        let (own, chain) = pair.certified_key.cert.split_first()?;
        let now = self.0.time.current_time()?;
        let verifier = self.0.current().verifier.clone();
        let as_client = verifier.and_then(|it| it.verify_client_cert(own, chain, now).err());
        as_client.or_else(|| client.refusal(own, chain, host, now)).map(|error| explain(&error))
    }

    /// The expiry time of the current certificate in seconds since 1970; `None` if it cannot be parsed.
    pub fn certificate_expires_at(&self) -> Option<u64> {
        self.pair().expires_at
    }

    /// The certificates that this server presents, its own first.
    pub fn certificates(&self) -> Vec<CertificateFacts> {
        self.pair().certified_key.cert.iter().filter_map(CertificateFacts::read).collect()
    }

    /// Returns the counters.
    pub fn counts(&self) -> TlsCounts {
        self.0.counts()
    }

    /// The options that it was opened with.
    pub fn options(&self) -> &ServerTlsOptions {
        &self.0.options
    }

    fn pair(&self) -> Pair {
        self.0.current().pair.clone().expect("a server has a certificate")
    }
}

impl fmt::Debug for ServerTls {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.debug_struct("ServerTls").field("options", self.options()).finish_non_exhaustive()
    }
}

impl Endpoint for ServerTlsOptions {
    type Verifier = Option<Arc<dyn ClientCertVerifier>>;
    type Config = ServerConfig;

    fn pair_files(&self) -> Option<(&Path, &Path)> {
        Some((&self.certificate, &self.key))
    }

    fn authority(&self) -> Option<&Path> {
        match &self.clients {
            ClientCertificates::NotAsked => None,
            ClientCertificates::Required { authority, .. } => authority.as_deref(),
        }
    }

    fn load_verifier(&self, provider: &Arc<CryptoProvider>) -> Result<Self::Verifier, Error> {
        load::load_verifier(&self.clients, provider)
    }

    fn build(
        pair: Option<&Pair>,
        verifier: Self::Verifier,
        provider: &Arc<CryptoProvider>,
        time: &Arc<dyn TimeProvider>,
    ) -> ServerConfig {
        let pair = pair.expect("a server has a certificate");
        let builder = ServerConfig::builder_with_details(Arc::clone(provider), Arc::clone(time))
            .with_safe_default_protocol_versions()
            .expect("the default provider serves TLS 1.2 and 1.3");
        let resolver = Arc::new(SingleCertAndKey::from(Arc::clone(&pair.certified_key)));
        let mut config = match verifier {
            None => builder.with_no_client_auth().with_cert_resolver(resolver),
            Some(verifier) => {
                let mut config =
                    builder.with_client_cert_verifier(verifier).with_cert_resolver(resolver);
                config.session_storage = Arc::new(NoServerSessionStorage {});
                config.send_tls13_tickets = 0;
                config
            }
        };
        config.alpn_protocols = PROTOCOLS.iter().map(|protocol| protocol.to_vec()).collect();
        config
    }
}

impl Pair {
    /// Whether the leaf has expired. False if the clock or the expiry time is unavailable.
    fn has_expired(&self, time: &dyn TimeProvider) -> bool {
        match (self.expires_at, time.current_time()) {
            (Some(expires_at), Some(now)) => expires_at < now.as_secs(),
            _ => false,
        }
    }
}

#[cfg(test)]
mod client_tests;
#[cfg(test)]
mod tests;
