//! Explains TLS errors in terms that an operator can act on.

use rustls::{AlertDescription, CertificateError, Error};

/// Explains the alert `certificate_expired`, which TLS also uses for a certificate that is not valid yet.
pub const INVALID_AT_PEERS_TIME: &str =
    "by the peer's clock, the certificate is outside its validity period";

/// Explains why a handshake failed.
pub fn explain(error: &Error) -> String {
    match error {
        Error::InvalidCertificate(reason) => explain_certificate(reason),
        Error::AlertReceived(AlertDescription::CertificateExpired) => {
            INVALID_AT_PEERS_TIME.to_owned()
        }
        Error::NoCertificatesPresented => "no certificate was presented".to_owned(),
        Error::InconsistentKeys(_) => "the key does not match the certificate".to_owned(),
        other => other.to_string(),
    }
}

/// Explains why a certificate was rejected.
pub fn explain_certificate(error: &CertificateError) -> String {
    let reason = match error {
        CertificateError::Expired => "it has expired",
        CertificateError::ExpiredContext { .. } => {
            "it has expired, or this machine's clock is ahead"
        }
        CertificateError::NotValidYet | CertificateError::NotValidYetContext { .. } => {
            "it is not valid yet; check the clocks"
        }
        CertificateError::UnknownIssuer => "it was not issued by a trusted CA",
        CertificateError::BadSignature => "its signature is invalid",
        CertificateError::UnsupportedSignatureAlgorithmContext { .. }
        | CertificateError::UnsupportedSignatureAlgorithmForPublicKeyContext { .. } => {
            "its key type is not supported; use P-256, P-384, Ed25519 or RSA"
        }
        CertificateError::Other(other) => match other.0.downcast_ref::<webpki::Error>() {
            Some(webpki::Error::CaUsedAsEndEntity) => {
                "it is a CA certificate; add it to the CA file, or issue a separate certificate for the node"
            }
            Some(webpki::Error::UnsupportedCertVersion) => {
                "it is an X.509 version 1 certificate; issue a version 3 one, for example with `openssl req -x509 -newkey …`"
            }
            _ => return other.to_string(),
        },
        other => return other.to_string(),
    };
    reason.to_owned()
}

/// Whether a certificate was rejected as that of a CA, as a self-signed certificate often is.
pub fn is_ca_certificate(error: &CertificateError) -> bool {
    let CertificateError::Other(other) = error else { return false };
    matches!(other.0.downcast_ref::<webpki::Error>(), Some(webpki::Error::CaUsedAsEndEntity))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reasons_are_sentences() {
        for (error, expected) in [
            (CertificateError::Expired, "it has expired"),
            (CertificateError::UnknownIssuer, "it was not issued by a trusted CA"),
        ] {
            assert_eq!(explain(&Error::InvalidCertificate(error)), expected);
        }
    }

    #[test]
    fn a_ca_certificate_is_recognized_in_the_error_of_rustls() {
        let mut params = rcgen::CertificateParams::default();
        params.is_ca = rcgen::IsCa::Ca(rcgen::BasicConstraints::Unconstrained);
        let certificate = params.self_signed(&rcgen::KeyPair::generate().unwrap()).unwrap();
        let result = rustls::client::verify_server_cert_signed_by_trust_anchor(
            &certificate.der().try_into().unwrap(),
            &rustls::RootCertStore::empty(),
            &[],
            rustls::pki_types::UnixTime::now(),
            &[],
        );
        let Err(Error::InvalidCertificate(error)) = result else { panic!("{result:?}") };
        assert!(is_ca_certificate(&error), "{error}");
        assert!(explain_certificate(&error).starts_with("it is a CA certificate"));
        assert!(!is_ca_certificate(&CertificateError::UnknownIssuer));
    }
}
