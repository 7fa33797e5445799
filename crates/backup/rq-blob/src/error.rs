//! The errors of this crate.

use std::{io, path::PathBuf};

use crate::cloud::explain::{self, explain};

/// Why a store or blob cannot be opened. Never shows a secret.
#[derive(Debug, thiserror::Error)]
pub enum OpenError {
    /// The URL has no bucket, or no object name.
    #[error("the {0} is missing; use the form s3://BUCKET/NAME")]
    Missing(&'static str),
    /// The URL has an unknown scheme.
    #[error(
        "use a path, or a URL that begins with file://, s3://, gs://, az://, sftp://, webdav:// or webdavs://"
    )]
    Scheme,
    /// A setting is unknown or invalid.
    #[error("{0}")]
    Setting(String),
    /// The name is not a valid object key.
    #[error("invalid object name: {0}")]
    ObjectName(object_store::path::Error),
    /// The key file of a Google service account is unreadable or invalid.
    #[error("{path} is not a valid service account key file: {problem}")]
    KeyFile {
        /// The file.
        path: PathBuf,
        /// What is wrong with it.
        problem: String,
    },
    /// The library rejected the settings.
    #[error("the object store cannot be used: {0}")]
    Client(object_store::Error),
}

impl From<object_store::path::Error> for OpenError {
    fn from(error: object_store::path::Error) -> Self {
        Self::ObjectName(error)
    }
}

impl OpenError {
    /// The message for a user who gave a URL, and so keeps the credentials in the environment.
    pub fn for_url(&self) -> String {
        /// The library's messages about incomplete credentials, each with the variable that is missing.
        const INCOMPLETE: [(&str, &str); 3] = [
            ("Missing SecretAccessKey", "AWS_SECRET_ACCESS_KEY"),
            ("Missing AccessKeyId", "AWS_ACCESS_KEY_ID"),
            ("Account must be specified", "AZURE_STORAGE_ACCOUNT_NAME"),
        ];
        let message = self.to_string();
        let missing = INCOMPLETE.iter().find(|(marker, _)| message.contains(marker));
        missing.map_or(message, |(_, name)| format!("the credentials are incomplete: set {name}"))
    }
}

/// Why an operation on a blob or store failed.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// A local file or directory cannot be read or written.
    #[error("{path}: {source}")]
    File {
        /// The file or directory.
        path: PathBuf,
        /// The operating system's error.
        source: io::Error,
    },
    /// The path is a directory, a device or the like.
    #[error("{0} is not a regular file")]
    NotAFile(PathBuf),
    /// The object store rejected the request, or is unreachable.
    #[error("{}", explain(.0))]
    Cloud(object_store::Error),
    /// The name of the blob is invalid.
    #[error(transparent)]
    Name(#[from] OpenError),
}

/// Not derived: the message already includes the store's error, which would be printed again as its source.
impl From<object_store::Error> for Error {
    fn from(error: object_store::Error) -> Self {
        Self::Cloud(error)
    }
}

impl Error {
    /// Returns a function that attaches `path` to an I/O error.
    pub fn file(path: impl Into<PathBuf>) -> impl FnOnce(io::Error) -> Self {
        let path = path.into();
        |source| Self::File { path, source }
    }

    /// Whether the blob or directory does not exist.
    pub fn is_missing(&self) -> bool {
        matches!(self, Self::Cloud(object_store::Error::NotFound { .. }))
            || matches!(self, Self::File { source, .. } if source.kind() == io::ErrorKind::NotFound)
    }

    /// Whether the bucket does not exist.
    pub fn is_missing_bucket(&self) -> bool {
        self.mentions(explain::MISSING_BUCKET)
    }

    /// Whether the object store rejected the credentials, or they lack a permission.
    pub fn is_unauthorized(&self) -> bool {
        let is_denied = matches!(self, Self::Cloud(object_store::Error::PermissionDenied { .. }))
            || self.mentions(explain::ACCESS_DENIED);
        self.has_invalid_credentials() || (is_denied && !self.is_retained() && !self.is_cold())
    }

    /// Whether the object is in cold storage, and must be retrieved before it can be read.
    pub fn is_cold(&self) -> bool {
        self.mentions(explain::COLD)
    }

    /// Whether a retention policy, a hold or an object lock forbids replacing or deleting the object.
    pub fn is_retained(&self) -> bool {
        matches!(self, Self::Cloud(error) if explain::is_retained(error))
    }

    pub(crate) fn has_invalid_credentials(&self) -> bool {
        matches!(self, Self::Cloud(object_store::Error::Unauthenticated { .. }))
            || self.mentions(explain::INVALID_CREDENTIALS)
    }

    /// Searches the message for error codes. For requests about a whole bucket, only the text shows the cause.
    fn mentions(&self, codes: &[&str]) -> bool {
        let message = self.to_string();
        matches!(self, Self::Cloud(_)) && codes.iter().any(|code| message.contains(code))
    }
}
