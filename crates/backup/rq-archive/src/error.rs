//! Why an archive cannot be written or read.

use std::{io, path::Path};

use rq_blob::encryption::DecryptError;
use rq_sqlite::{LocalError, PageReadError};
use thiserror::Error;

/// Why an archive cannot be written or read.
#[derive(Debug, Error)]
pub enum Error {
    /// The store or a local file cannot be read or written.
    #[error(transparent)]
    Store(#[from] rq_blob::Error),
    /// The database cannot be read or written, or is corrupt.
    #[error("{0}")]
    Database(String),
    /// A read of the database was ended, for example by its replacement. It can be repeated.
    #[error("{}", PageReadError::Interrupted)]
    Interrupted,
    /// A plain file has a rollback journal.
    #[error("{0}")]
    NotInWalMode(String),
    /// A file in the archive is corrupt, truncated or missing.
    #[error("{name} is damaged: {reason}")]
    Damaged {
        /// Its name in the archive.
        name: String,
        /// What is wrong with it.
        reason: String,
    },
    /// All files are intact, but applying them does not reproduce the archived database.
    #[error("{0}")]
    Differs(String),
    /// The key for a file is missing or wrong.
    #[error(transparent)]
    Key(DecryptError),
    /// The archive is encrypted, and the writer has no recipients.
    #[error(
        "the archive is encrypted, and unencrypted data is not added to it; set -encrypt-to and -identity (for rqctl, --encrypt-to and --identity), or use a different location"
    )]
    Unencrypted,
    /// Nothing was archived.
    #[error("nothing is archived there")]
    Empty,
    /// The archive has no restore point for the requested time, index or txid.
    #[error("{0}")]
    NoPoint(String),
    /// The restore points around the requested time, or all files, were dated by a wrong clock.
    #[error("{0}")]
    Misdated(String),
    /// The requested restore point was lost to missing or damaged files.
    #[error("{reason}")]
    Lost {
        /// The cause, and the extent of the loss.
        reason: String,
        /// Whether another restore point remains.
        has_other_points: bool,
    },
    /// The archive belongs to another cluster, file or program.
    #[error(
        "it is the archive of {0}. Use a different location, or continue it with rqctl archive release once this database has its data; for a cluster, rqctl status compares the two"
    )]
    Foreign(String),
    /// A contender may not take the archive over yet.
    #[error("{0}")]
    ClaimPending(String),
    /// A plain file is much smaller than the newest point.
    #[error(
        "the file is less than a quarter of its last archived size. If it was lost and recreated, restore it first with rqctl restore run --to. If the new size is intended, run rqctl archive release"
    )]
    Shrunk,
    /// A plain file may lack commits of the newest point, which its next point would supersede.
    #[error(
        "the file is stale: it may lack commits of tx{txid}, which was archived from another copy. To continue with the archived data, stop the application, and run the watcher with --if-stale restore. To continue with the file: {}",
        rq_text::command_line(&["rqctl", "archive", "release", url.as_str()])
    )]
    Stale {
        /// The location of the archive.
        url: String,
        /// The txid of the newest point.
        txid: u64,
    },
    /// Opening a plain file could create a WAL that its application cannot write.
    #[error(
        "the database belongs to user {user} and group {group}, and this process could create -wal and -shm files that make it read-only for them. Run the watcher with that user and group, or as root with CAP_CHOWN"
    )]
    OtherOwner {
        /// The ID of the database's owner.
        user: u32,
        /// The ID of the database's group.
        group: u32,
    },
    /// Another process writes the archive now.
    #[error(
        "another process has taken the archive over; if it is no longer running, run rqctl archive release"
    )]
    Fenced,
    /// Another copy of the plain file has written the newest point.
    #[error(
        "another process has taken the archive over. Archiving resumes when that process has stopped writing and this file has a later commit, or after rqctl archive release"
    )]
    Displaced,
    /// The archive needs a newer program.
    #[error("the archive has format {0}, which needs a newer version of this program")]
    Format(u32),
}

impl Error {
    /// Returns a function that attaches the path of a local file to an I/O error.
    pub(crate) fn file(path: &Path) -> impl Fn(io::Error) -> Self + Copy {
        move |source| rq_blob::Error::File { path: path.to_owned(), source }.into()
    }

    /// Whether the cause is the local database or its disk, rather than the archive.
    #[must_use]
    pub fn is_local(&self) -> bool {
        matches!(self, Self::Database(_) | Self::Interrupted | Self::NotInWalMode(_))
    }

    /// Whether the archive refuses a plain file until the operator acts.
    pub(crate) fn needs_operator(&self) -> bool {
        matches!(
            self,
            Self::Foreign(_)
                | Self::Shrunk
                | Self::Stale { .. }
                | Self::OtherOwner { .. }
                | Self::Unencrypted
                | Self::Format(_)
        )
    }

    pub(crate) fn damaged(name: &str, reason: impl Into<String>) -> Self {
        Self::Damaged { name: name.to_owned(), reason: reason.into() }
    }
}

impl From<PageReadError> for Error {
    fn from(error: PageReadError) -> Self {
        match error {
            PageReadError::NotInWalMode(_) => Self::NotInWalMode(error.to_string()),
            PageReadError::Interrupted => Self::Interrupted,
            PageReadError::Local(_) => Self::Database(error.to_string()),
        }
    }
}

impl From<LocalError> for Error {
    fn from(error: LocalError) -> Self {
        Self::Database(error.to_string())
    }
}
