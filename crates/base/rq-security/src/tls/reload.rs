//! Keeps the TLS configuration of a server or a client up to date with its files.

use std::{
    path::Path,
    sync::{
        Arc, PoisonError, RwLock, RwLockReadGuard,
        atomic::{AtomicU64, Ordering},
    },
    time::Duration,
};

use rustls::{
    crypto::{CryptoProvider, aws_lc_rs},
    time_provider::TimeProvider,
};

use super::{Pair, TlsCounts, load};
use crate::{
    error::Error,
    watch::{Refresh, Watch},
};

/// The options of a server or a client: its files, and how they become a configuration.
pub(super) trait Endpoint {
    /// Verifies the certificates of peers.
    type Verifier: Clone;
    type Config;

    /// The files of the endpoint's own certificate and key.
    fn pair_files(&self) -> Option<(&Path, &Path)>;

    /// The CA file, if peers are verified against one.
    fn authority(&self) -> Option<&Path>;

    fn load_verifier(&self, provider: &Arc<CryptoProvider>) -> Result<Self::Verifier, Error>;

    fn build(
        pair: Option<&Pair>,
        verifier: Self::Verifier,
        provider: &Arc<CryptoProvider>,
        time: &Arc<dyn TimeProvider>,
    ) -> Self::Config;
}

/// The configuration of an endpoint. Its certificate and its CA file are reloaded independently.
pub(super) struct Reloader<E: Endpoint> {
    pub(super) options: E,
    pub(super) time: Arc<dyn TimeProvider>,
    provider: Arc<CryptoProvider>,
    pair_watch: Watch,
    authority_watch: Watch,
    current: RwLock<ActiveConfig<E>>,
    fetched: AtomicU64,
    reloaded: AtomicU64,
    failed: AtomicU64,
}

/// The configuration currently in use.
pub(super) struct ActiveConfig<E: Endpoint> {
    pub(super) pair: Option<Pair>,
    pub(super) verifier: E::Verifier,
    config: Arc<E::Config>,
}

impl<E: Endpoint> Reloader<E> {
    /// Loads the files, which are then checked at most once per `interval`.
    pub(super) fn open(
        options: E,
        interval: Duration,
        time: Arc<dyn TimeProvider>,
    ) -> Result<Self, Error> {
        let files = options.pair_files();
        let paths = files.into_iter().flat_map(|(certificate, key)| [certificate, key]);
        let pair_watch = Watch::new(paths.map(Path::to_owned).collect(), interval);
        let authority = options.authority().map(Path::to_owned);
        let authority_watch = Watch::new(authority.into_iter().collect(), interval);

        let provider = Arc::new(aws_lc_rs::default_provider());
        let pair = files.map(|(certificate, key)| load::load_pair(certificate, key, &provider));
        let pair = pair.transpose()?;
        let verifier = options.load_verifier(&provider)?;
        let config = Arc::new(E::build(pair.as_ref(), verifier.clone(), &provider, &time));
        Ok(Self {
            options,
            time,
            provider,
            pair_watch,
            authority_watch,
            current: RwLock::new(ActiveConfig { pair, verifier, config }),
            fetched: AtomicU64::new(0),
            reloaded: AtomicU64::new(0),
            failed: AtomicU64::new(0),
        })
    }

    pub(super) fn current(&self) -> RwLockReadGuard<'_, ActiveConfig<E>> {
        self.current.read().unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns the configuration for one handshake, after checking the files.
    pub(super) fn fetch(&self) -> Arc<E::Config> {
        self.fetched.fetch_add(1, Ordering::Relaxed);
        self.refresh();
        Arc::clone(&self.current().config)
    }

    /// Reloads changed files.
    pub(super) fn refresh(&self) {
        if let Some((certificate, key)) = self.options.pair_files() {
            let refresh = self.pair_watch.refresh(|| {
                let pair =
                    load::load_unexpired_pair(certificate, key, &self.provider, &*self.time)?;
                self.replace(|current| current.pair = Some(pair));
                let (certificate, key) = (certificate.display(), key.display());
                tracing::info!(
                    component = "cert-reloader",
                    "reloading certificate at {certificate} and key at {key}"
                );
                Ok(())
            });
            self.record(refresh, "certificate", "one stays");
        }

        if let Some(authority) = self.options.authority() {
            let refresh = self.authority_watch.refresh(|| {
                let verifier = self.options.load_verifier(&self.provider)?;
                self.replace(|current| current.verifier = verifier);
                let authority = authority.display();
                tracing::info!(
                    component = "cert-reloader",
                    "reloading CA certificates at {authority}"
                );
                Ok(())
            });
            self.record(refresh, "CA certificates", "ones stay");
        }
    }

    /// The error of the last reload, if it failed.
    pub(super) fn failure(&self) -> Option<String> {
        self.pair_watch.failure().or_else(|| self.authority_watch.failure())
    }

    pub(super) fn counts(&self) -> TlsCounts {
        TlsCounts {
            fetched: self.fetched.load(Ordering::Relaxed),
            reloaded: self.reloaded.load(Ordering::Relaxed),
            failed: self.failed.load(Ordering::Relaxed),
        }
    }

    /// Changes the certificate or the verifier, and rebuilds the configuration.
    pub(super) fn replace(&self, change: impl FnOnce(&mut ActiveConfig<E>)) {
        let mut current = self.current.write().unwrap_or_else(PoisonError::into_inner);
        change(&mut current);
        let verifier = current.verifier.clone();
        current.config =
            Arc::new(E::build(current.pair.as_ref(), verifier, &self.provider, &self.time));
    }

    /// Counts a reload of `subject`, and logs its failure.
    fn record(&self, refresh: Refresh<Error>, subject: &str, stays: &str) {
        match refresh {
            Refresh::Unchanged => {}
            Refresh::Loaded => {
                self.reloaded.fetch_add(1, Ordering::Relaxed);
            }
            Refresh::Failed(error) => {
                self.failed.fetch_add(1, Ordering::Relaxed);
                tracing::error!(
                    component = "cert-reloader",
                    "failed to reload {subject} ({error}), the previous {stays} in use"
                );
            }
        }
    }
}
