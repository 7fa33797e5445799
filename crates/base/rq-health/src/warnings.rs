//! The configuration warnings of a node, and their kinds.

use std::fmt;

use serde::{Deserialize, Serialize};

use crate::Check;

const OPEN_ADDRESS: &str = "anybody who can reach this address";

/// A setting that an operator may have overlooked.
#[derive(Clone, Copy, Debug)]
pub enum Warning<'a> {
    /// The HTTP port has no authentication.
    OpenApi,
    /// The internode port has no authentication.
    OpenInternode,
    /// The node has a cluster secret, but accepts peers without it.
    SecretWaived,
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
            Self::SecretWaived => f.write_str(
                "peers without the cluster secret are still accepted: once every node has the \
                 secret, unset RQ_ALLOW_OPEN_RAFT and restart the nodes one at a time",
            ),
            Self::NoPassword(user) => write!(
                f,
                "user {user:?} of the -auth file has no password: anyone can log in as that user"
            ),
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
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum WarningKind {
    /// A port without authentication.
    OpenAddress,
    /// A certificate.
    Certificate,
    /// A cluster secret that peers need not have.
    SecretWaived,
    /// A user without a password, or a kind that only a later release knows.
    #[serde(other)]
    Other,
}

impl Warning<'_> {
    /// The warning as a node reports it.
    pub fn report(self) -> ReportedWarning {
        let kind = match self {
            Self::OpenApi | Self::OpenInternode => WarningKind::OpenAddress,
            Self::SecretWaived => WarningKind::SecretWaived,
            Self::NoPassword(_) => WarningKind::Other,
            Self::CertificateNotLoaded(_) | Self::CertificateRefused(_) => WarningKind::Certificate,
        };
        ReportedWarning { kind, text: self.to_string() }
    }
}

/// A warning in the status of a node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ReportedWarning {
    /// The subject.
    pub kind: WarningKind,
    /// The message.
    pub text: String,
}

impl ReportedWarning {
    /// Separates the texts from the kinds, which `/status` lists side by side.
    pub fn split(warnings: Vec<Self>) -> (Vec<String>, Vec<WarningKind>) {
        warnings.into_iter().map(|warning| (warning.text, warning.kind)).unzip()
    }

    /// The inverse of [`Self::split`].
    pub(crate) fn join(texts: &[String], kinds: &[WarningKind]) -> Vec<Self> {
        let mut kinds = kinds.iter().copied();
        let read = |text: &String| Self {
            kind: kinds.next().unwrap_or(WarningKind::Other),
            text: text.clone(),
        };
        texts.iter().map(read).collect()
    }

    /// The check that reports the warning.
    pub fn check(&self) -> Check {
        match self.kind {
            WarningKind::Certificate => Check::Certificates,
            WarningKind::OpenAddress | WarningKind::SecretWaived | WarningKind::Other => {
                Check::Auth
            }
        }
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
            (Warning::NoPassword("certificate-bot"), WarningKind::Other),
            (Warning::CertificateNotLoaded("no key"), WarningKind::Certificate),
            (Warning::CertificateRefused("expired"), WarningKind::Certificate),
        ] {
            let reported = vec![warning.report()];
            assert_eq!(reported[0].kind, kind);
            let (texts, kinds) = ReportedWarning::split(reported.clone());
            assert_eq!(ReportedWarning::join(&texts, &kinds), reported);
            assert_eq!(ReportedWarning::join(&["reworded".to_owned()], &kinds)[0].kind, kind);
        }
    }
}
