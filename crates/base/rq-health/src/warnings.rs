//! The configuration warnings of a node, which `/status` has only as text.
//!
//! Released versions send and expect the phrases that identify a kind, so those must not change.

use std::fmt;

use crate::Check;

const OPEN_ADDRESS: &str = "anybody who can reach this address";
const NO_PASSWORD: &str = "has no password: anyone can log in as that user";

/// A setting that an operator may have overlooked.
#[derive(Clone, Copy, Debug)]
pub enum Warning<'a> {
    /// The HTTP port has no authentication.
    OpenApi,
    /// The internode port has no authentication.
    OpenInternode,
    /// The user with this name has no password.
    NoPassword(&'a str),
    /// Changed certificate files were not loaded, for this reason.
    CertificateNotLoaded(&'a str),
    /// Other nodes will refuse the node's certificate, for this reason.
    CertificateRefused(&'a str),
}

impl fmt::Display for Warning<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::OpenApi => {
                write!(f, "{OPEN_ADDRESS} can read and change the database: no -auth file is set")
            }
            Self::OpenInternode => write!(
                f,
                "{OPEN_ADDRESS} can impersonate a node of the cluster: neither -node-verify-client \
                 nor -cluster-secret-file is set"
            ),
            Self::NoPassword(user) => write!(f, "user {user:?} of the -auth file {NO_PASSWORD}"),
            Self::CertificateNotLoaded(reason) => write!(
                f,
                "the changed certificate files could not be loaded; fix them before the next \
                 restart: {reason}"
            ),
            Self::CertificateRefused(reason) => write!(
                f,
                "nodes with the same -node-ca-cert will refuse this node's certificate when they \
                 connect again, so restart none before it is fixed: {reason}"
            ),
        }
    }
}

/// The subject of a [`Warning`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum WarningKind {
    /// A port without authentication.
    OpenAddress,
    /// A user without a password.
    NoPassword,
    /// A certificate.
    Certificate,
}

impl WarningKind {
    /// Recognizes the text of a warning.
    pub fn of(text: &str) -> Option<Self> {
        if text.starts_with(OPEN_ADDRESS) {
            Some(Self::OpenAddress)
        } else if text.ends_with(NO_PASSWORD) {
            Some(Self::NoPassword)
        } else if text.contains("certificate") {
            Some(Self::Certificate)
        } else {
            None
        }
    }
}

/// The check that reports a warning.
pub fn check(warning: &str) -> Check {
    match WarningKind::of(warning) {
        Some(WarningKind::Certificate) => Check::Certificates,
        Some(WarningKind::OpenAddress | WarningKind::NoPassword) | None => Check::Auth,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_warning_is_recognized_whatever_a_user_is_named() {
        for (warning, kind) in [
            (Warning::OpenApi, WarningKind::OpenAddress),
            (Warning::OpenInternode, WarningKind::OpenAddress),
            (Warning::NoPassword("certificate-bot"), WarningKind::NoPassword),
            (Warning::CertificateNotLoaded("no key"), WarningKind::Certificate),
            (Warning::CertificateRefused("expired"), WarningKind::Certificate),
        ] {
            let text = warning.to_string();
            assert_eq!(WarningKind::of(&text), Some(kind), "{text}");
            assert_eq!(check(&text) == Check::Certificates, kind == WarningKind::Certificate);
        }
    }
}
