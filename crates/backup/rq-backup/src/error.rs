//! Errors of configurations, backups and downloads.

use std::{error, io, path::PathBuf};

use rq_text::json::JsonError;
use thiserror::Error;

/// Why a configuration cannot be used. Never shows a value that may be a secret.
#[derive(Debug, Error)]
pub enum ConfigError {
    /// The version is newer than this program supports.
    #[error(r#"invalid version: "version" must be 1"#)]
    Version,
    /// An unknown `type`.
    #[error(r#"unsupported storage type: "type" must be "s3", "gcs", "azure", "sftp", "webdav" or "file""#)]
    Type,
    /// The duration under this key is missing, zero or negative.
    #[error(r#"invalid interval: "{0}" must be a positive duration such as "30s" or "1h""#)]
    Interval(&'static str),
    /// A duration is a number so small that its author cannot have meant nanoseconds.
    #[error("{0}")]
    MissingUnit(String),
    /// Invalid JSON, or a value of the wrong type.
    #[error(transparent)]
    Json(#[from] JsonError),
    /// A required key of the destination is missing.
    #[error("\"{0}\" is missing or empty in \"sub\"")]
    Missing(&'static str),
    /// The directory is a relative path.
    #[error(r#""sub.dir": directory path must be absolute: {0:?}"#)]
    Relative(String),
    /// The file name contains a path.
    #[error(r#""sub.name": invalid file parameter: {0:?} (must be a simple filename without path separators)"#)]
    FileName(String),
    /// The backup would be taken for one of rq's own files, or be replaced by one.
    #[error(
        "{0} cannot be the name of a backup, because rq uses such names for its own files; choose another, like db.sqlite.gz"
    )]
    ReservedName(String),
    /// Retention is configured, but each backup overwrites the previous one.
    #[error(
        "\"keep\" needs \"timestamp\": true; without it, each backup overwrites the previous one"
    )]
    KeepWithoutTimestamp,
    /// The directory is not writable.
    #[error("{path} is not writable: {source}")]
    Folder {
        /// The directory.
        path: PathBuf,
        /// The operating system's error.
        source: io::Error,
    },
    /// The settings of the object store are invalid.
    #[error(transparent)]
    Store(#[from] rq_blob::OpenError),
}

/// Why a backup or a download failed.
#[derive(Debug, Error)]
pub enum Error {
    /// The database was not copied.
    #[error("copying the database: {0}")]
    Copy(Box<dyn error::Error + Send + Sync>),
    /// A local file cannot be read or written.
    #[error("{path}: {source}")]
    File {
        /// The file or directory.
        path: PathBuf,
        /// The operating system's error.
        source: io::Error,
    },
    /// The directory or object store of the backups failed.
    #[error(transparent)]
    Store(#[from] rq_blob::Error),
    /// The credentials allow no way to keep the backup that an upload would replace.
    #[error(
        "{name} is not replaced, because it may be the only backup of another cluster; check the credentials, and \
         allow them either to read {name} and list its bucket, or to write {name}.by-*: {source}"
    )]
    Unprotected {
        /// The name of the backup.
        name: String,
        /// The store's refusal of the second copy.
        source: rq_blob::Error,
    },
    /// What was stored is not what was sent.
    #[error("verification of {0} failed: the stored backup differs from the uploaded data")]
    Differs(String),
    /// The node is shutting down.
    #[error("cancelled because the node is shutting down")]
    Stopped,
    /// This node lost leadership during the backup.
    #[error("cancelled because this node is no longer the leader")]
    LostLeadership,
    /// The node began to report damage during the backup.
    #[error("cancelled because the database was found to be damaged")]
    DamageReported,
    /// The download timed out.
    #[error("timed out after {0:?}; raise \"timeout\" in the -auto-restore file")]
    Timeout(std::time::Duration),
    /// The download has stopped making progress.
    #[error(
        "the store has sent nothing for {0:?}; check the store, or set a longer \"timeout\" in the -auto-restore file"
    )]
    Stalled(std::time::Duration),
    /// The key for the download is missing or wrong.
    #[error("{0}")]
    Key(rq_blob::encryption::DecryptError),
    /// The database has a journal or a WAL, without which it is not the committed data.
    #[error("{0}")]
    Incomplete(String),
    /// The download cannot be decrypted or decompressed.
    #[error("the backup cannot be restored: {0}")]
    Undecodable(io::Error),
    /// The location has a backup in the format of another program.
    #[error("{0}")]
    UnknownFormat(rq_blob::UnknownData),
    /// The download is neither a SQLite database nor a SQL dump.
    #[error(
        "file {0} is not a valid SQLite file or SQL dump; restore any other SQL script with rqctl restore run"
    )]
    NotSqlite(PathBuf),
}

impl Error {
    /// Returns a function that attaches the path of a local file to an I/O error.
    pub(crate) fn file(path: impl Into<PathBuf>) -> impl FnOnce(io::Error) -> Self {
        let path = path.into();
        |source| Self::File { path, source }
    }
}
