//! Reloadable client-side TLS for dialling other nodes; the counterpart of [`ServerTls`].
//!
//! [`ServerTls`]: super::ServerTls

use std::{
    fmt,
    net::IpAddr,
    path::{Path, PathBuf},
    sync::{
        Arc, PoisonError, RwLock,
        atomic::{AtomicU64, Ordering},
    },
    time::Duration,
};

use rustls::{
    ClientConfig,
    client::{Resumption, danger::ServerCertVerifier},
    crypto::{CryptoProvider, aws_lc_rs},
    pki_types::{CertificateDer, ServerName, UnixTime},
    time_provider::{DefaultTimeProvider, TimeProvider},
};

use super::{
    Pair, outbound,
    reload::{self, Reloads},
    verify::{AcceptAny, RefuseAll},
};
use crate::{
    error::Error,
    watch::{CHECK_INTERVAL, Watch},
};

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
pub struct ClientTls {
    options: ClientTlsOptions,
    provider: Arc<CryptoProvider>,
    time: Arc<dyn TimeProvider>,
    pair_watch: Watch,
    authority_watch: Watch,
    current: RwLock<ActiveConfig>,
    fetched: AtomicU64,
    reloads: Reloads,
}

/// The configuration currently in use.
struct ActiveConfig {
    pair: Option<Pair>,
    verifier: Arc<dyn ServerCertVerifier>,
    config: Arc<ClientConfig>,
}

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
        let provider = Arc::new(aws_lc_rs::default_provider());
        let pair_files =
            options.pair.iter().flat_map(|files| [files.certificate.clone(), files.key.clone()]);
        let pair_watch = Watch::new(pair_files.collect(), interval);
        let authority_files = options.servers.authority().map(Path::to_path_buf);
        let authority_watch = Watch::new(authority_files.into_iter().collect(), interval);
        let load = |files: &PairFiles| reload::load_pair(&files.certificate, &files.key, &provider);
        let pair = options.pair.as_ref().map(load).transpose()?;
        let verifier = load_verifier(&options.servers, &provider)?;
        let config = build(pair.as_ref(), Arc::clone(&verifier), &provider, &time);
        let current = RwLock::new(ActiveConfig { pair, verifier, config });
        Ok(Self {
            options,
            provider,
            time,
            pair_watch,
            authority_watch,
            current,
            fetched: AtomicU64::new(0),
            reloads: Reloads::default(),
        })
    }

    /// Returns the configuration and the expected server name for one handshake with `host` (a name or an address).
    /// Call it for each connection; it checks the files at most once a second.
    ///
    /// # Errors
    /// The host is not a valid server name.
    pub fn handshake(&self, host: &str) -> Result<(Arc<ClientConfig>, ServerName<'static>), Error> {
        let name = self.options.servers.name_of(host)?;
        self.fetched.fetch_add(1, Ordering::Relaxed);
        self.refresh();
        let current = self.current.read().unwrap_or_else(PoisonError::into_inner);
        Ok((Arc::clone(&current.config), name))
    }

    /// Reloads changed files. Checks them at most once a second.
    pub fn refresh(&self) {
        self.refresh_pair();
        self.refresh_authority();
    }

    /// Why this client would reject a server at `host` that presents this certificate; `None` if it would accept it.
    pub(super) fn refusal(
        &self,
        leaf: &CertificateDer<'_>,
        chain: &[CertificateDer<'_>],
        host: &str,
        now: UnixTime,
    ) -> Option<rustls::Error> {
        let name = self.options.servers.name_of(host).ok()?;
        let current = self.current.read().unwrap_or_else(PoisonError::into_inner);
        current.verifier.verify_server_cert(leaf, chain, &name, &[], now).err()
    }

    /// Returns the counters.
    #[cfg(test)]
    pub(crate) fn counts(&self) -> super::TlsCounts {
        super::TlsCounts {
            fetched: self.fetched.load(Ordering::Relaxed),
            reloaded: self.reloads.reloaded(),
            failed: self.reloads.failed(),
        }
    }

    fn refresh_pair(&self) {
        let Some(PairFiles { certificate, key }) = &self.options.pair else { return };
        let refresh = self.pair_watch.refresh(|| {
            let pair = reload::load_unexpired_pair(certificate, key, &self.provider, &*self.time)?;
            self.replace(|current| current.pair = Some(pair));
            Ok(())
        });
        self.reloads.note_pair(refresh, certificate, key);
    }

    fn refresh_authority(&self) {
        let Some(authority) = self.options.servers.authority() else { return };
        let refresh = self.authority_watch.refresh(|| {
            let verifier = load_verifier(&self.options.servers, &self.provider)?;
            self.replace(|current| current.verifier = verifier);
            Ok(())
        });
        self.reloads.note_authority(refresh, authority);
    }

    fn replace(&self, change: impl FnOnce(&mut ActiveConfig)) {
        let mut current = self.current.write().unwrap_or_else(PoisonError::into_inner);
        change(&mut current);
        let verifier = Arc::clone(&current.verifier);
        current.config = build(current.pair.as_ref(), verifier, &self.provider, &self.time);
    }
}

impl ServerCertificates {
    /// The CA file, if servers are verified against one.
    fn authority(&self) -> Option<&Path> {
        match self {
            Self::Unverified => None,
            Self::Verified { authority, .. } => authority.as_deref(),
        }
    }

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
        formatter.debug_struct("ClientTls").field("options", &self.options).finish_non_exhaustive()
    }
}

fn load_verifier(
    servers: &ServerCertificates,
    provider: &Arc<CryptoProvider>,
) -> Result<Arc<dyn ServerCertVerifier>, Error> {
    let algorithms = provider.signature_verification_algorithms;
    match servers {
        ServerCertificates::Unverified => Ok(Arc::new(AcceptAny::new(algorithms))),
        ServerCertificates::Verified { authority: Some(path), .. } => {
            reload::server_verifier(Some(path), provider)
        }
        ServerCertificates::Verified { authority: None, .. } => {
            Ok(reload::server_verifier(None, provider).unwrap_or_else(|error| {
                // Only warn, so that a node that never dials can still start.
                tracing::warn!(component = "tls", "cannot connect to other nodes: {error}");
                Arc::new(RefuseAll::new(error.to_string(), algorithms))
            }))
        }
    }
}

fn build(
    pair: Option<&Pair>,
    verifier: Arc<dyn ServerCertVerifier>,
    provider: &Arc<CryptoProvider>,
    time: &Arc<dyn TimeProvider>,
) -> Arc<ClientConfig> {
    let mut config = outbound::client_config(pair, verifier, provider, Arc::clone(time));
    config.resumption = Resumption::disabled();
    Arc::new(config)
}
