//! The client's errors, by meaning. Each message says what was wrong, where, and what to do.

use std::{fmt, io, path::PathBuf, time::Duration};

use rq_api::{
    error::{Code, Outcome},
    statement::EncodeError,
};

/// Why a call failed.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// A host's address is invalid.
    #[error(
        "{text:?} is not a valid host address: {reason}; expected host:port or http://host:port"
    )]
    Address {
        /// The address as it was given, without a password.
        text: String,
        /// What is wrong with it.
        reason: String,
    },
    /// The options are inconsistent.
    #[error("{0}")]
    Settings(String),
    /// A certificate or key file cannot be used.
    #[error("{}: {reason}", path.display())]
    File {
        /// The file.
        path: PathBuf,
        /// What is wrong with it.
        reason: String,
    },
    /// A statement cannot be encoded.
    #[error("the statement was not sent: {0}")]
    Statement(#[from] EncodeError),
    /// The request body could not be read to its end. The server ignores a partial body.
    #[error("the data for {host} could not be read: {error}; nothing was changed")]
    Source {
        /// The server that received a partial body.
        host: String,
        /// The underlying cause.
        error: io::Error,
    },
    /// No host accepted the request.
    #[error("{}", unreachable(.0))]
    Unreachable(Vec<Miss>),
    /// The credentials are missing, wrong, or do not permit this.
    #[error("{}", unauthorized(host, user.as_deref(), reason.as_deref()))]
    Unauthorized {
        /// The host that rejected the request.
        host: String,
        /// The user whose credentials were sent.
        user: Option<String>,
        /// What the user lacks, if the server has said that the password is not the cause.
        reason: Option<String>,
    },
    /// The server responded with an error.
    #[error("{host}: {message}")]
    Refused {
        /// The host that rejected the request.
        host: String,
        /// The HTTP status.
        status: u16,
        /// The error code, if known.
        code: Option<Code>,
        /// Whether the request may have had an effect.
        outcome: Outcome,
        /// The server's error message.
        message: String,
    },
    /// A write was sent, and its outcome is unknown.
    #[error("{host}: {reason}; the outcome is unknown: check before you retry")]
    OutcomeUnknown {
        /// The host it was sent to.
        host: String,
        /// Why there was no response.
        reason: String,
    },
    /// The response to a read was truncated.
    #[error("{host}: {reason}")]
    Interrupted {
        /// The host that was responding.
        host: String,
        /// What happened.
        reason: String,
    },
    /// A read exceeded the total timeout.
    #[error("{host}: no complete response within {}; raise the timeout, or request less data", seconds(*limit))]
    TimedOut {
        /// The last host tried.
        host: String,
        /// The timeout that was exceeded.
        limit: Duration,
    },
    /// The response is not from rq or rqlite.
    #[error(
        "{host} does not respond like an rq node ({found}); check the host, port and path prefix"
    )]
    NotRq {
        /// The host that responded.
        host: String,
        /// A description of the response.
        found: String,
    },
    /// A redirect was not followed.
    #[error("{host} redirects to {target}, which is not followed: {reason}")]
    Redirect {
        /// The host that sent the redirect.
        host: String,
        /// The redirect's target.
        target: String,
        /// Why it is not followed, and what to do.
        reason: String,
    },
}

/// A host that did not accept a request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Miss {
    /// The host.
    pub host: String,
    /// What happened.
    pub reason: String,
}

/// The reason of a [`Miss`] whose host has a certificate that no trusted CA has signed.
#[derive(Debug, thiserror::Error)]
#[error("its certificate is not signed by a trusted CA; specify the CA certificate file")]
pub(crate) struct UntrustedCertificate;

impl Miss {
    /// Whether no trusted CA has signed the host's certificate.
    pub fn is_untrusted(&self) -> bool {
        // Programs construct this released type, so it cannot get a field for the cause.
        self.reason.contains(&UntrustedCertificate.to_string())
    }
}

impl Error {
    /// Whether the failed call may have had an effect.
    pub fn outcome(&self) -> Outcome {
        match self {
            Self::OutcomeUnknown { .. } => Outcome::Unknown,
            Self::Refused { outcome, .. } => *outcome,
            Self::Address { .. }
            | Self::Settings(_)
            | Self::File { .. }
            | Self::Statement(_)
            | Self::Source { .. }
            | Self::Unreachable(_)
            | Self::Unauthorized { .. }
            | Self::Interrupted { .. }
            | Self::TimedOut { .. }
            | Self::NotRq { .. }
            | Self::Redirect { .. } => Outcome::NotDone,
        }
    }

    /// The server's error code, if it sent one.
    pub fn code(&self) -> Option<Code> {
        match self {
            Self::Refused { code, .. } => *code,
            _ => None,
        }
    }
}

impl fmt::Display for Miss {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.host, self.reason)
    }
}

fn unreachable(misses: &[Miss]) -> String {
    match misses {
        [only] if only.reason.starts_with("Connection reset") => {
            format!("cannot reach {only}; check that this is the HTTP API port, not the Raft port")
        }
        [only] => format!("cannot reach {only}"),
        several => {
            let list: Vec<_> = several.iter().map(ToString::to_string).collect();
            format!("none of the {} hosts is reachable: {}", several.len(), list.join("; "))
        }
    }
}

fn unauthorized(host: &str, user: Option<&str>, reason: Option<&str>) -> String {
    match (user, reason) {
        (None, None) => format!("{host} requires authentication: provide a user and a password"),
        (None, Some(reason)) => format!("{host} rejected the request: {reason}"),
        (Some(user), Some(reason)) => format!("{host} rejected user {user:?}: {reason}"),
        (Some(user), None) => format!(
            "{host} rejected user {user:?}: the password is wrong, or the user lacks the required permission"
        ),
    }
}

/// Formats a timeout for a message.
pub(crate) fn seconds(limit: Duration) -> String {
    format!("{} s", limit.as_secs_f64())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_untrusted_certificate_is_recognized() {
        let miss = |reason| Miss { host: "db1:4001".to_owned(), reason };
        assert!(miss(UntrustedCertificate.to_string()).is_untrusted());
        assert!(!miss("it requires a client certificate".to_owned()).is_untrusted());
    }
}
