//! Loads certificates, keys and CA certificates into the types of rustls.
//!
//! Everything is read and checked before anything is returned; a half-written file is an error.

use std::{path::Path, sync::Arc};

use rustls::{
    CertificateError, RootCertStore,
    client::WebPkiServerVerifier,
    crypto::CryptoProvider,
    server::{WebPkiClientVerifier, danger::ClientCertVerifier},
    sign::CertifiedKey,
    time_provider::TimeProvider,
};

use crate::{
    error::Error,
    tls::{
        ClientCertificates, Pair, Pem,
        explain::explain,
        leaf,
        verify::{AcceptedServers, ClientVerifier, PinnedCertificates},
    },
};

/// Like [`load_pair`], for a reload: a certificate that has expired or is not valid yet is an error.
pub(crate) fn load_unexpired_pair(
    certificate: &Path,
    key: &Path,
    provider: &CryptoProvider,
    time: &dyn TimeProvider,
) -> Result<Pair, Error> {
    let pair = load_pair(certificate, key, provider)?;
    let checked =
        time.current_time().map(|now| leaf::check_time(&pair.certified_key.cert[0], now.as_secs()));
    let reason = match checked {
        Some(Err(CertificateError::Expired)) => "it has expired",
        Some(Err(CertificateError::NotValidYet)) => {
            "it is not valid yet; it will be loaded once it is"
        }
        _ => return Ok(pair),
    };
    Err(Error::BadCertificate { path: certificate.to_owned(), reason: reason.to_owned() })
}

/// The servers whose certificates `authority` lists or has signed; without it, those of the system's CAs.
pub(super) fn certified_servers(
    authority: Option<&Pem>,
    provider: &Arc<CryptoProvider>,
) -> Result<AcceptedServers, Error> {
    let (roots, pinned) = match authority {
        Some(pem) => load_authority(pem)?,
        None => (system_roots()?, PinnedCertificates::default()),
    };
    let inner = WebPkiServerVerifier::builder_with_provider(Arc::new(roots), Arc::clone(provider))
        .build()
        .map_err(|error| Error::NoAuthority { reason: error.to_string() })?;
    Ok(AcceptedServers::Certified(inner, pinned))
}

/// Loads a certificate chain and its key, and checks that they belong together.
pub(crate) fn load_pair(
    certificate: &Path,
    key: &Path,
    provider: &CryptoProvider,
) -> Result<Pair, Error> {
    parse_pair(&Pem::read(certificate)?, &Pem::read(key)?, provider)
}

/// Like [`load_pair`], for PEM text that was already read.
pub(super) fn parse_pair(
    certificate: &Pem,
    key: &Pem,
    provider: &CryptoProvider,
) -> Result<Pair, Error> {
    let (chain, private_key) = (certificate.certificates()?, key.private_key()?);
    let expires_at = leaf::expires_at(&chain[0]);
    let certified_key =
        CertifiedKey::from_der(chain, private_key, provider).map_err(|error| Error::BadPair {
            certificate: certificate.origin.clone(),
            key: key.origin.clone(),
            reason: explain(&error),
        })?;
    Ok(Pair { certified_key: Arc::new(certified_key), expires_at })
}

/// Builds the verifier of client certificates; `None` if clients need none.
pub(crate) fn load_verifier(
    clients: &ClientCertificates,
    provider: &Arc<CryptoProvider>,
) -> Result<Option<Arc<dyn ClientCertVerifier>>, Error> {
    let (authority, common_name) = match clients {
        ClientCertificates::NotAsked => return Ok(None),
        ClientCertificates::Required { authority, common_name } => (authority, common_name),
    };
    let (roots, pinned) = match authority {
        Some(path) => load_authority(&Pem::read(path)?)?,
        None => (system_roots()?, PinnedCertificates::default()),
    };
    let mut builder =
        WebPkiClientVerifier::builder_with_provider(Arc::new(roots), Arc::clone(provider));
    if authority.is_none() {
        // Listing a hundred public CAs would only make the handshake larger.
        builder = builder.clear_root_hint_subjects();
    }
    let inner =
        builder.build().map_err(|error| Error::NoAuthority { reason: error.to_string() })?;
    Ok(Some(Arc::new(ClientVerifier::new(inner, pinned, common_name.clone()))))
}

fn load_authority(pem: &Pem) -> Result<(RootCertStore, PinnedCertificates), Error> {
    let mut roots = RootCertStore::empty();
    let certificates = pem.certificates()?;
    for certificate in &certificates {
        roots.add(certificate.clone()).map_err(|error| Error::BadCertificate {
            path: pem.origin.clone(),
            reason: error.to_string(),
        })?;
    }
    Ok((roots, PinnedCertificates::new(certificates)))
}

/// Loads the system's CA certificates, or those that `SSL_CERT_FILE` and `SSL_CERT_DIR` name.
fn system_roots() -> Result<RootCertStore, Error> {
    let found = rustls_native_certs::load_native_certs();
    let mut roots = RootCertStore::empty();
    let (usable, _unusable) = roots.add_parsable_certificates(found.certs);
    if usable == 0 {
        let reason = match found.errors.first() {
            Some(error) => error.to_string(),
            None => "the system has no CA certificates".to_owned(),
        };
        return Err(Error::NoAuthority { reason });
    }
    Ok(roots)
}
