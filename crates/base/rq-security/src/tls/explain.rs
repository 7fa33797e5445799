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
        CertificateError::Other(other) => {
            // rustls has no variants for these errors of webpki, so match on their names.
            let name = format!("{other:?}");
            if name.contains("CaUsedAsEndEntity") {
                "it is a CA certificate; add it to the CA file, or issue a separate certificate for the node"
            } else if name.contains("UnsupportedCertVersion") {
                "it is an X.509 version 1 certificate; issue a version 3 one, for example with `openssl req -x509 -newkey …`"
            } else {
                return other.to_string();
            }
        }
        other => return other.to_string(),
    };
    reason.to_owned()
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
}
