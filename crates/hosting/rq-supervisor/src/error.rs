//! Why a host cannot start or continue.

use std::{fmt, io, path::Path};

use serde::{Deserialize, Serialize};

/// A failure, with its cause and remedy.
#[derive(Clone, Debug, thiserror::Error, Serialize, Deserialize)]
#[error("{message}")]
pub struct Error {
    /// The class of the failure.
    pub kind: ErrorKind,
    /// What is wrong, where, and what to do.
    pub message: String,
}

/// The class of an [`Error`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ErrorKind {
    /// The options are invalid.
    Usage,
    /// Another mount uses the directory.
    InUse,
    /// Continuing would hide or overwrite data, or the cluster rejects the request.
    Refused,
    /// The credentials are wrong, or lack the permission.
    Unauthorized,
    /// No node responds.
    Unreachable,
    /// A node responds, but cannot serve the request now.
    NotReady,
    /// The cluster does not support mounts.
    Incompatible,
    /// The mount's copy is damaged.
    Damaged,
    /// A failure on this host.
    Local,
}

impl Error {
    /// Creates an error.
    pub fn new(kind: ErrorKind, message: impl Into<String>) -> Self {
        Self { kind, message: message.into() }
    }

    /// The failure to do `action` with a file.
    pub fn file(action: &str, path: &Path, error: impl fmt::Display) -> Self {
        Self::new(ErrorKind::Local, format!("cannot {action} {}: {error}", path.display()))
    }

    /// Whether the same request may succeed soon, perhaps on another node.
    pub fn is_transient(&self) -> bool {
        matches!(self.kind, ErrorKind::Unreachable | ErrorKind::NotReady)
    }
}

impl From<io::Error> for Error {
    fn from(error: io::Error) -> Self {
        Self::new(ErrorKind::Local, error.to_string())
    }
}

impl From<rq_client::Error> for Error {
    fn from(error: rq_client::Error) -> Self {
        use rq_client::Error as E;
        let (kind, advice) = match &error {
            E::Address { .. } | E::Settings(_) | E::File { .. } => (ErrorKind::Usage, ""),
            E::Unauthorized { reason: Some(_), .. } => (ErrorKind::Unauthorized, ""),
            E::Unauthorized { .. } => (
                ErrorKind::Unauthorized,
                " (a mount needs the permission \"mount\", and a directory \"app:NAME\")",
            ),
            E::Refused { status: 404, .. } => {
                (ErrorKind::Incompatible, "; the server supports neither mounts nor directories")
            }
            E::Refused { status: 413, .. } => {
                (ErrorKind::Refused, "; raise -limit-body-bytes, or the limit of the proxy")
            }
            E::Refused { .. } => (ErrorKind::NotReady, ""),
            _ => (ErrorKind::Unreachable, ""),
        };
        Self::new(kind, format!("{error}{advice}"))
    }
}
