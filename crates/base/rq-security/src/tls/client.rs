//! Reloadable client-side TLS for dialling other nodes; the counterpart of [`ServerTls`].
//!
//! [`ServerTls`]: super::ServerTls

use std::{
    fmt,
    net::IpAddr,
    path::{Path, PathBuf},
    sync::Arc,
    time::Duration,
};

use rustls::{
    ClientConfig,
    client::{Resumption, danger::ServerCertVerifier},
    crypto::CryptoProvider,
    pki_types::{CertificateDer, ServerName, UnixTime},
    time_provider::{DefaultTimeProvider, TimeProvider},
};

use super::{
    Pair, Pem, load, outbound,
    reload::{Endpoint, Reloader},
    verify::{AcceptedServers, ServerVerifier},
};
use crate::{error::Error, watch::CHECK_INTERVAL};

/// The client's certificate, and how it verifies servers.
#[derive(Clone, Debug)]
pub struct ClientTlsOptions {
    /// The certificate to present to servers that request one.
    pub pair: Option<PairFiles>,
    /// Which server certificates the client trusts.
    pub servers: ServerCertificates,
}

/// The files of a certificate and its key.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PairFiles {
    /// The PEM file of the certificate, followed by its chain.
    pub certificate: PathBuf,
    /// The PEM file of the certificate's private key.
    pub key: PathBuf,
}

/// Which server certificates the client trusts.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ServerCertificates {
    /// Any certificate whose key the server holds. A man in the middle can read and change everything.
    Unverified,
    /// Certificates that are valid and match the server's name.
    Verified {
        /// A PEM file of trusted CAs; the system's if `None`.
        authority: Option<PathBuf>,
        /// The name that the certificate must match. Default: the dialled host.
        name: Option<String>,
    },
}

/// The TLS configuration for outgoing connections.
///
/// - Sessions are not resumed: each handshake is verified against the current CA certificates.
/// - A returned configuration is always consistent, as with [`ServerTls`](super::ServerTls).
pub struct ClientTls(Reloader<ClientTlsOptions>);

impl ClientTls {
    /// Loads the files. If the system's CA certificates are needed and there are none, this succeeds but every handshake fails.
    ///
    /// # Errors
    /// A file is missing or invalid, or the key does not match the certificate.
    pub fn open(options: ClientTlsOptions) -> Result<Self, Error> {
        Self::open_watched(options, CHECK_INTERVAL, Arc::new(DefaultTimeProvider))
    }

    pub(crate) fn open_watched(
        options: ClientTlsOptions,
        interval: Duration,
        time: Arc<dyn TimeProvider>,
    ) -> Result<Self, Error> {
        Reloader::open(options, interval, time).map(Self)
    }

    /// Returns the configuration and the expected server name for one handshake with `host` (a name or an address).
    /// Call it for each connection; it checks the files at most once a second.
    ///
    /// # Errors
    /// The host is not a valid server name.
    pub fn handshake(&self, host: &str) -> Result<(Arc<ClientConfig>, ServerName<'static>), Error> {
        let name = self.0.options.servers.name_of(host)?;
        Ok((self.0.fetch(), name))
    }

    /// Reloads changed files. Checks them at most once a second.
    pub fn refresh(&self) {
        self.0.refresh();
    }

    /// Why this client would reject a server at `host` that presents this certificate; `None` if it would accept it.
    pub(super) fn refusal(
        &self,
        leaf: &CertificateDer<'_>,
        chain: &[CertificateDer<'_>],
        host: &str,
        now: UnixTime,
    ) -> Option<rustls::Error> {
        let name = self.0.options.servers.name_of(host).ok()?;
        self.0.current().verifier.verify_server_cert(leaf, chain, &name, &[], now).err()
    }

    /// Returns the counters.
    #[cfg(test)]
    pub(crate) fn counts(&self) -> super::TlsCounts {
        self.0.counts()
    }
}

impl ServerCertificates {
    fn name_of(&self, host: &str) -> Result<ServerName<'static>, Error> {
        let name = match self {
            Self::Verified { name: Some(name), .. } => name,
            Self::Verified { name: None, .. } | Self::Unverified => host,
        };
        match (ServerName::try_from(name), self) {
            (Ok(name), _) => Ok(name.to_owned()),
            // Use a dummy address: the name is not verified, and IP addresses are not sent in SNI.
            (Err(_), Self::Unverified) => {
                Ok(ServerName::IpAddress(IpAddr::from([0, 0, 0, 0]).into()))
            }
            (Err(error), Self::Verified { .. }) => {
                Err(Error::BadServerName { name: name.to_owned(), reason: error.to_string() })
            }
        }
    }
}

impl fmt::Debug for ClientTls {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter
            .debug_struct("ClientTls")
            .field("options", &self.0.options)
            .finish_non_exhaustive()
    }
}

impl Endpoint for ClientTlsOptions {
    type Verifier = Arc<dyn ServerCertVerifier>;
    type Config = ClientConfig;

    fn pair_files(&self) -> Option<(&Path, &Path)> {
        self.pair.as_ref().map(|files| (&*files.certificate, &*files.key))
    }

    fn authority(&self) -> Option<&Path> {
        match &self.servers {
            ServerCertificates::Unverified => None,
            ServerCertificates::Verified { authority, .. } => authority.as_deref(),
        }
    }

    fn load_verifier(&self, provider: &Arc<CryptoProvider>) -> Result<Self::Verifier, Error> {
        let accepted = match &self.servers {
            ServerCertificates::Unverified => AcceptedServers::KeyHolders,
            ServerCertificates::Verified { authority: Some(path), .. } => {
                load::certified_servers(Some(&Pem::read(path)?), provider)?
            }
            ServerCertificates::Verified { authority: None, .. } => {
                load::certified_servers(None, provider).unwrap_or_else(|error| {
                    // Only warn, so that a node that never dials can still start.
                    tracing::warn!(component = "tls", "cannot connect to other nodes: {error}");
                    AcceptedServers::None(error.to_string())
                })
            }
        };
        Ok(Arc::new(ServerVerifier::new(accepted, provider)))
    }

    fn build(
        pair: Option<&Pair>,
        verifier: Self::Verifier,
        provider: &Arc<CryptoProvider>,
        time: &Arc<dyn TimeProvider>,
    ) -> ClientConfig {
        let mut config = outbound::client_config(pair, verifier, provider, Arc::clone(time));
        config.resumption = Resumption::disabled();
        config
    }
}
