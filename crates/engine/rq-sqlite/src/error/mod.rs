//! Errors of the engine: classifies SQLite's codes by what they mean for replication.
//!
//! A statement fails in one of two ways. Either every node sees the same failure (a constraint, a missing table, a
//! budget): then it is a *result* and becomes a [`SqlError`]. Or only this node fails (disk full, I/O, memory): then it
//! is a [`LocalError`] and must never become part of a result. [`SqliteError::is_local`] is the only place that decides
//! this.
//!
//! Out of memory is a local failure, whether SQLite reports `SQLITE_NOMEM` or, from its files, `SQLITE_IOERR_NOMEM`:
//! more memory or a retry helps. The exception is a size that SQLite refuses before it asks the allocator, which is a
//! result. Files never ask for such sizes, so `SQLITE_IOERR_NOMEM` has no exception. On a reader both codes end the
//! read transaction, and the statements that follow report that.

pub(crate) mod corruption;
#[cfg(test)]
mod message_tests;

use std::{
    ffi::c_int,
    fmt, io,
    path::{Path, PathBuf},
};

use rq_sql::{ErrorKind, Origin, SqlError, frozen::messages::is_not_authorized};
use rusqlite::ffi;
use thiserror::Error;

use crate::limits::meter;

/// Why a database could not be opened. Nothing was changed.
#[derive(Debug, Error)]
pub enum OpenError {
    /// The SQLite library in this program is not the one the engine was built for.
    #[error("this program was built incorrectly: {0}")]
    Build(String),
    /// The file is not a database, or is damaged.
    #[error("{path} cannot be read as a SQLite database: {message}")]
    NotADatabase {
        /// The database file.
        path: PathBuf,
        /// SQLite's message.
        message: String,
    },
    /// The file is a database, but not this node's.
    #[error(
        "{path} is a SQLite database that was not made by this program ({reason}); \
         move it out of the data directory and put this node's own database back. If other nodes of the cluster \
         are running, you can instead move the whole directory aside and start the node with -join"
    )]
    Foreign {
        /// The database file.
        path: PathBuf,
        /// The evidence that the file is not this node's.
        reason: String,
    },
    /// Entries were applied by rules that this program does not know.
    #[error(
        "{path} was last written by version {program} of this program, with apply rules {found}; this version ({}) \
         supports rules up to {known}: start version {program} or a newer one",
        env!("CARGO_PKG_VERSION")
    )]
    NewerRules {
        /// The database file.
        path: PathBuf,
        /// The version of the apply rules that the database has used.
        found: u32,
        /// The newest rules this program knows.
        known: u32,
        /// The version of the program that wrote last.
        program: String,
    },
    /// Another program has cleared the header that records the last applied entry.
    #[error(
        "{path} does not record which log entries it holds: another program vacuumed it after this node was killed, \
         or replaced it. If other nodes of the cluster are running, start the node with -join to get a copy from \
        them. If this is the only node, move the data directory away, start the node \
         with an empty one, and load the moved file with `rqctl boot`"
    )]
    Rebuilt {
        /// The database file.
        path: PathBuf,
    },
    /// The file and the WAL next to it belong to different databases.
    #[error(
        "{path} has replaced the database that {path}-wal belongs to; opening them together would corrupt the data. \
         To continue as before, put the old file back. To use the new one, as after a restore, copy \
         it alone, without the -wal file, out of the data directory (do not open it there), start the node with an empty \
         directory, and load the copy with `rqctl boot COPY`"
    )]
    Mixed {
        /// The database file.
        path: PathBuf,
    },
    /// The WAL ends before frames that a checkpoint has already copied into the file.
    #[error(
        "{path}-wal is damaged, or is older than {path}: it lacks transactions that were already copied into that \
         file, so opening them together would corrupt the data. Keep both files as they are"
    )]
    DamagedWal {
        /// The database file.
        path: PathBuf,
    },
    /// The file was replaced by an old copy of itself.
    #[error(
        "{path} holds the entries up to {applied}, but this node had newer ones in it: it was replaced by an older copy. \
         Put the newer one back with its -wal file. If other nodes of the cluster are running, you can instead empty \
         the data directory and start the node with -join to get a copy from them"
    )]
    Older {
        /// The database file.
        path: PathBuf,
        /// The last entry that the database holds.
        applied: u64,
    },
    /// The recorded applied state is incomplete or invalid.
    #[error("cannot determine which log entries {path} has applied: {reason}")]
    State {
        /// The database file.
        path: PathBuf,
        /// What is wrong with the recorded state.
        reason: String,
    },
    /// A local failure: permissions, disk or memory.
    #[error("{path}: {source}")]
    Local {
        /// The database file or directory.
        path: PathBuf,
        /// The underlying failure.
        source: LocalError,
    },
}

/// A local failure: one caused by this node rather than by the SQL. The same statement may succeed elsewhere or later.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
#[error("{doing}: {message} (SQLite code {code})")]
pub struct LocalError {
    /// The kind of failure.
    pub kind: LocalKind,
    /// What was being done, as a phrase: "applying entry 12".
    pub doing: String,
    /// SQLite's message.
    pub message: String,
    /// SQLite's extended result code.
    pub code: i32,
}

/// The kind of a local failure.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LocalKind {
    /// No space is left on the device, or a quota is exceeded.
    DiskFull,
    /// Reading or writing failed.
    Io,
    /// A file cannot be renamed because the target is on another file system.
    CrossesDevices,
    /// A sync failed. What was written may be lost although it can still be read, and a second sync may report success:
    /// this disk must not be relied on any more.
    Sync,
    /// Memory could not be allocated.
    Memory,
    /// The file does not hold what SQLite wrote.
    Corrupt,
    /// A file may not be read or written, or cannot be opened.
    Permission,
    /// Another process or connection holds a lock, or the connection was misused. The cause is a bug or another
    /// program.
    Busy,
}

/// What SQLite reported: the extended result code and the message of the connection.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct SqliteError {
    /// The extended result code.
    pub(crate) code: c_int,
    /// The message, verbatim.
    pub(crate) message: String,
}

impl SqliteError {
    /// The error of a statement that was interrupted.
    pub(crate) fn interrupted() -> Self {
        Self { code: ffi::SQLITE_INTERRUPT, message: "interrupted".to_owned() }
    }

    /// The error that the last call into SQLite has reported.
    pub(crate) fn from_last_call(code: c_int, message: String) -> Self {
        if matches!(code & 0xff, ffi::SQLITE_CORRUPT | ffi::SQLITE_NOTADB) {
            corruption::count_error();
        }
        if code == ffi::SQLITE_NOMEM && meter::has_stopped() {
            let message = "statement too complex: it is nested too deeply or takes too long to compile, \
                           including the views and triggers that it uses";
            return Self { code: ffi::SQLITE_TOOBIG, message: message.to_owned() };
        }
        Self { code, message }
    }

    /// The primary result code.
    pub(crate) fn primary(&self) -> c_int {
        self.code & 0xff
    }

    /// Whether this failure concerns only this node and must not become a result.
    pub(crate) fn is_local(&self) -> bool {
        self.local_kind().is_some()
    }

    /// The kind of local failure, if it is one. `SQLITE_FULL` counts as local. An exceeded page budget reports it too,
    /// and the code that set the limit must tell the two apart. The same holds for `SQLITE_NOMEM`; see
    /// [`with_refused_size`](Self::with_refused_size).
    pub(crate) fn local_kind(&self) -> Option<LocalKind> {
        match self.primary() {
            ffi::SQLITE_FULL => Some(LocalKind::DiskFull),
            ffi::SQLITE_IOERR if self.code == ffi::SQLITE_IOERR_NOMEM => Some(LocalKind::Memory),
            ffi::SQLITE_IOERR
                if matches!(self.code, ffi::SQLITE_IOERR_FSYNC | ffi::SQLITE_IOERR_DIR_FSYNC) =>
            {
                Some(LocalKind::Sync)
            }
            ffi::SQLITE_IOERR => Some(LocalKind::Io),
            ffi::SQLITE_NOMEM => Some(LocalKind::Memory),
            // A virtual table (FTS, R*Tree) uses this extended code for content that a user corrupted by writing to its
            // shadow tables. Every node sees the same.
            ffi::SQLITE_CORRUPT if self.code == ffi::SQLITE_CORRUPT_VTAB => None,
            // A user has added AUTOINCREMENT by editing the schema, without creating `sqlite_sequence`.
            ffi::SQLITE_CORRUPT if self.code == ffi::SQLITE_CORRUPT_SEQUENCE => None,
            ffi::SQLITE_CORRUPT | ffi::SQLITE_NOTADB => Some(LocalKind::Corrupt),
            ffi::SQLITE_CANTOPEN | ffi::SQLITE_PERM => Some(LocalKind::Permission),
            ffi::SQLITE_BUSY | ffi::SQLITE_PROTOCOL | ffi::SQLITE_NOLFS | ffi::SQLITE_MISUSE => {
                Some(LocalKind::Busy)
            }
            _ => None,
        }
    }

    /// The kind of failure that a client sees.
    pub(crate) fn kind(&self) -> ErrorKind {
        match self.primary() {
            // A refused function has no code of its own.
            ffi::SQLITE_ERROR if is_not_authorized(&self.message) => ErrorKind::NotAuthorized,
            ffi::SQLITE_ERROR => ErrorKind::Sql,
            ffi::SQLITE_CONSTRAINT | ffi::SQLITE_MISMATCH => ErrorKind::Constraint,
            ffi::SQLITE_AUTH => ErrorKind::NotAuthorized,
            ffi::SQLITE_READONLY => ErrorKind::ReadOnly,
            ffi::SQLITE_RANGE => ErrorKind::Parameters,
            ffi::SQLITE_INTERRUPT => ErrorKind::Cancelled,
            ffi::SQLITE_TOOBIG => ErrorKind::TooBig,
            _ => ErrorKind::Other,
        }
    }

    /// Converts to the failure of a statement, with SQLite's message verbatim.
    pub(crate) fn into_sql_error(self, origin: Origin) -> SqlError {
        SqlError::new(self.kind(), self.message, origin).with_sqlite_code(self.code)
    }

    /// Converts to the reason why the database at `path` cannot be opened.
    pub(crate) fn into_open_error(self, path: &Path, doing: &str) -> OpenError {
        let path = path.to_owned();
        match self.primary() {
            ffi::SQLITE_NOTADB | ffi::SQLITE_CORRUPT => {
                OpenError::NotADatabase { path, message: self.message }
            }
            _ => OpenError::Local { path, source: self.into_local(doing) },
        }
    }

    /// Converts to a local failure while `doing` something.
    pub(crate) fn into_local(self, doing: impl Into<String>) -> LocalError {
        let message = match self.primary() {
            // The engine's own connections never wait for each other.
            ffi::SQLITE_BUSY => "another program has locked the database file".to_owned(),
            _ => self.message.clone(),
        };
        LocalError {
            kind: self.local_kind().unwrap_or(LocalKind::Busy),
            doing: doing.into(),
            message,
            code: self.code,
        }
    }
}

impl OpenError {
    /// Whether damage to the database or to its metadata file can be the cause.
    pub fn may_be_damage(&self) -> bool {
        match self {
            Self::NotADatabase { .. }
            | Self::Foreign { .. }
            | Self::Rebuilt { .. }
            | Self::Mixed { .. }
            | Self::DamagedWal { .. }
            | Self::Older { .. }
            | Self::State { .. } => true,
            Self::Local { source, .. } => source.kind == LocalKind::Corrupt,
            Self::Build(_) | Self::NewerRules { .. } => false,
        }
    }
}

impl fmt::Display for SqliteError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} (SQLite code {})", self.message, self.code)
    }
}

impl From<rusqlite::Error> for SqliteError {
    fn from(error: rusqlite::Error) -> Self {
        match error {
            rusqlite::Error::SqliteFailure(failure, message) => Self::from_last_call(
                failure.extended_code.get(),
                message.unwrap_or_else(|| failure.to_string()),
            ),
            rusqlite::Error::SqlInputError { error, msg, .. } => {
                Self { code: error.extended_code.get(), message: msg }
            }
            other => Self { code: ffi::SQLITE_MISUSE, message: other.to_string() },
        }
    }
}

/// A local failure outside of SQLite while opening a database.
pub(crate) fn io_error(path: &Path, doing: &str, error: &io::Error) -> OpenError {
    OpenError::Local { path: path.to_owned(), source: local_error(doing, error) }
}

/// A local failure outside of SQLite.
pub(crate) fn local_error(doing: &str, error: &io::Error) -> LocalError {
    let kind = match error.kind() {
        io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded => LocalKind::DiskFull,
        io::ErrorKind::PermissionDenied | io::ErrorKind::NotFound => LocalKind::Permission,
        io::ErrorKind::CrossesDevices => LocalKind::CrossesDevices,
        _ => LocalKind::Io,
    };
    let code = ffi::SQLITE_CANTOPEN;
    LocalError { kind, doing: doing.to_owned(), message: error.to_string(), code }
}
