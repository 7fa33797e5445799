//! Reads the fields of a leaf certificate that rustls does not expose: names and expiry.
//!
//! The certificate may come from an untrusted peer. A field that cannot be parsed is absent, never an error.

use std::net::{Ipv4Addr, Ipv6Addr};

use rustls::{CertificateError, pki_types::CertificateDer};
use x509_cert::{
    Certificate,
    der::{Decode as _, Encode as _, oid::db::rfc4519::COMMON_NAME},
    ext::pkix::{
        BasicConstraints, SubjectAltName, SubjectKeyIdentifier,
        name::{DirectoryString, GeneralName},
    },
    time::Time,
};

/// Subjects in messages are truncated to this many characters.
const SUBJECT_CHARS_MAX: usize = 256;

/// The descriptive fields of a certificate.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct CertificateFacts {
    /// The subject's distinguished name.
    pub subject: String,
    /// The issuer's distinguished name.
    pub issuer: String,
    /// The subject alternative names: DNS names and IP addresses.
    pub names: Vec<String>,
    /// The start of the validity period, in seconds since 1970.
    pub valid_from: i64,
    /// The end of the validity period.
    pub valid_until: i64,
}

impl CertificateFacts {
    /// Reads a certificate; `None` if it cannot be read.
    pub fn read(certificate: &CertificateDer<'_>) -> Option<Self> {
        let certificate = Certificate::from_der(certificate).ok()?;
        let content = certificate.tbs_certificate();
        let names = content.get_extension::<SubjectAltName>().ok().flatten();
        let name = |name: &GeneralName| match name {
            GeneralName::DnsName(name) => Some(name.to_string()),
            GeneralName::IpAddress(bytes) => match *bytes.as_bytes() {
                [a, b, c, d] => Some(Ipv4Addr::new(a, b, c, d).to_string()),
                ref longer => Some(Ipv6Addr::from(<[u8; 16]>::try_from(longer).ok()?).to_string()),
            },
            _ => None,
        };
        let seconds = |time: &Time| i64::try_from(time.to_unix_duration().as_secs()).ok();
        Some(Self {
            subject: content.subject().to_string(),
            issuer: content.issuer().to_string(),
            names: names.iter().flat_map(|(_, names)| names.0.iter().filter_map(name)).collect(),
            valid_from: seconds(&content.validity().not_before)?,
            valid_until: seconds(&content.validity().not_after)?,
        })
    }
}

/// The fields that are needed to renew a certificate, or to sign with it.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct CertificateDetails {
    /// The names and the validity period.
    pub facts: CertificateFacts,
    /// The common name of the subject, if it has exactly one.
    pub common_name: Option<String>,
    /// The subject's distinguished name, in DER.
    pub subject: Vec<u8>,
    /// The issuer's distinguished name, in DER.
    pub issuer: Vec<u8>,
    /// The public key, without its algorithm.
    pub public_key: Vec<u8>,
    /// The subject key identifier.
    pub key_identifier: Option<Vec<u8>>,
    /// Whether it is a CA certificate.
    pub is_ca: bool,
}

impl CertificateDetails {
    pub(super) fn read(der: &CertificateDer<'_>) -> Option<Self> {
        let certificate = Certificate::from_der(der).ok()?;
        let content = certificate.tbs_certificate();
        let identifier = content.get_extension::<SubjectKeyIdentifier>().ok()?;
        let constraints = content.get_extension::<BasicConstraints>().ok()?;
        Some(Self {
            facts: CertificateFacts::read(der)?,
            common_name: common_name(der),
            subject: content.subject().to_der().ok()?,
            issuer: content.issuer().to_der().ok()?,
            public_key: content.subject_public_key_info().subject_public_key.raw_bytes().to_vec(),
            key_identifier: identifier.map(|(_, identifier)| identifier.0.as_bytes().to_vec()),
            is_ca: constraints.is_some_and(|(_, constraints)| constraints.ca),
        })
    }
}

/// Returns the expiry time of a certificate in seconds since 1970.
pub(crate) fn expires_at(leaf: &CertificateDer<'_>) -> Option<u64> {
    let certificate = Certificate::from_der(leaf).ok()?;
    Some(certificate.tbs_certificate().validity().not_after.to_unix_duration().as_secs())
}

/// Whether a certificate is valid at a time, in seconds since 1970.
///
/// # Errors
/// It has expired, is not valid yet, or cannot be read.
pub(crate) fn check_time(leaf: &CertificateDer<'_>, now: u64) -> Result<(), CertificateError> {
    let certificate = Certificate::from_der(leaf).map_err(|_| CertificateError::BadEncoding)?;
    let validity = certificate.tbs_certificate().validity();
    if now < validity.not_before.to_unix_duration().as_secs() {
        Err(CertificateError::NotValidYet)
    } else if now > validity.not_after.to_unix_duration().as_secs() {
        Err(CertificateError::Expired)
    } else {
        Ok(())
    }
}

/// Returns the common name of a certificate's subject; `None` if it has none or several.
pub(crate) fn common_name(leaf: &CertificateDer<'_>) -> Option<String> {
    let certificate = Certificate::from_der(leaf).ok()?;
    let subject = certificate.tbs_certificate().subject();
    let mut names = subject.iter().filter(|attribute| attribute.oid == COMMON_NAME);
    let only = names.next()?;
    if names.next().is_some() {
        return None;
    }
    let name = DirectoryString::try_from(&only.value).ok()?;
    Some(name.value().into_owned())
}

/// Returns the subject for a message: quoted, escaped and truncated.
pub(crate) fn subject(leaf: &CertificateDer<'_>) -> String {
    let Ok(certificate) = Certificate::from_der(leaf) else {
        return "unreadable".to_owned();
    };
    let text = certificate.tbs_certificate().subject().to_string();
    format!("{:?}", text.chars().take(SUBJECT_CHARS_MAX).collect::<String>())
}
