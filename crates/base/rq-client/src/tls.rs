//! Converts [`TlsOptions`] to a TLS configuration.

pub(crate) use rq_security::PresentedChain as PresentedCertificates;
use rq_security::{OutboundTls, Pem, ServerTrust};
use rustls::{ClientConfig, pki_types::ServerName};

use crate::{Error, TlsOptions};

/// Loads the files and builds the configuration. If no host uses HTTPS, no files are read.
pub(crate) fn config(
    options: &TlsOptions,
    is_encrypted: bool,
    shown: Option<PresentedCertificates>,
) -> Result<ClientConfig, Error> {
    if !is_encrypted {
        return OutboundTls::new(ServerTrust::Nobody).build().map_err(convert);
    }
    let trust = match &options.authority {
        _ if options.insecure => ServerTrust::Anyone,
        Some(path) => ServerTrust::CaCertificates(Pem::read(path).map_err(convert)?),
        None => ServerTrust::System,
    };
    let mut tls = OutboundTls::new(trust);
    if let Some((certificate, key)) = &options.identity {
        let read = |path| Pem::read(path).map_err(convert);
        tls = tls.with_identity(read(certificate)?, read(key)?);
    }
    if let Some(name) = &options.server_name {
        let invalid =
            |error| Error::Settings(format!("{name:?} is not a valid server name: {error}"));
        tls = tls.with_server_name(ServerName::try_from(name.clone()).map_err(invalid)?);
    }
    if let Some(shown) = shown {
        tls = tls.recording(shown);
    }
    tls.build().map_err(convert)
}

fn convert(error: rq_security::Error) -> Error {
    use rq_security::Error::{BadCertificate, BadKey, BadPair, Unreadable};
    match error {
        Unreadable { path, reason } | BadCertificate { path, reason } | BadKey { path, reason } => {
            Error::File { path, reason }
        }
        BadPair { certificate, key, reason } => {
            let certificate = certificate.display();
            Error::File {
                path: key,
                reason: format!("does not match the certificate in {certificate}: {reason}"),
            }
        }
        other => Error::Settings(other.to_string()),
    }
}
