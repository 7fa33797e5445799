//! Errors of operations on a node's files, classified by meaning.
//!
//! Each message names the file and, where the operator can act, says what to do. The operating system's error is the
//! *source*, and its text is not repeated. Errors are `Clone`, because one failed write fails every append that waited
//! for it.

use std::{
    io,
    path::{Path, PathBuf},
    sync::Arc,
};

/// Data of another program, found in a directory that was given as a data directory.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ForeignData {
    /// The data of an rqlite node.
    #[error("the data of a node of rqlite {version} ({file})")]
    Rqlite {
        /// The version of rqlite.
        version: &'static str,
        /// The file or directory by which the data was recognized.
        file: &'static str,
    },
    /// A SQLite database.
    #[error("the SQLite database {}, which no node has written", path.display())]
    Sqlite {
        /// The path of the file.
        path: PathBuf,
    },
    /// The data of another program.
    #[error("the data of {program} ({file})")]
    Other {
        /// The name of the program that owns the data.
        program: &'static str,
        /// The file by which the data was recognized.
        file: &'static str,
    },
}

/// The failure of an operation on a node's files.
#[derive(Clone, Debug, thiserror::Error)]
pub enum Error {
    /// The operating system refused an operation.
    #[error("cannot {operation} {}", path.display())]
    Io {
        /// The attempted operation, as a verb.
        operation: &'static str,
        /// The file or directory.
        path: PathBuf,
        /// The operating system's error.
        #[source]
        source: Arc<io::Error>,
    },
    /// The disk, or the quota on it, is full.
    #[error("cannot {operation} {}: the disk is full; free some space and start again", path.display())]
    DiskFull {
        /// The attempted operation, as a verb.
        operation: &'static str,
        /// The file or directory.
        path: PathBuf,
        /// The operating system's error.
        #[source]
        source: Arc<io::Error>,
    },
    /// The process lacks the permission for this operation.
    #[error("cannot {operation} {}: permission denied; give the user that runs this process read and write access to \
    it", path.display())]
    NoPermission {
        /// The attempted operation, as a verb.
        operation: &'static str,
        /// The file or directory.
        path: PathBuf,
        /// The operating system's error.
        #[source]
        source: Arc<io::Error>,
    },
    /// The file system is mounted read-only.
    #[error("cannot {operation} {}: the file system is read-only. If it was writable before, the kernel has found an \
    error: check the disk and the kernel's log (dmesg). Otherwise mount it read-write, or under systemd add the path \
    to ReadWritePaths=", path.display())]
    ReadOnly {
        /// The attempted operation, as a verb.
        operation: &'static str,
        /// The file or directory.
        path: PathBuf,
        /// The operating system's error.
        #[source]
        source: Arc<io::Error>,
    },
    /// A file does not hold what was durably written to it.
    #[error(
        "{} is damaged at byte {offset}: {problem}; the disk lost or changed data that had been synced. Keep the \
         data directory, and follow: rqctl runbook damaged-file", path.display()
    )]
    Corrupt {
        /// The damaged file.
        path: PathBuf,
        /// The offset of the first damage, in bytes.
        offset: u64,
        /// A description of the damage.
        problem: String,
    },
    /// A file that must exist does not.
    #[error(
        "{} is missing: {problem}; put it back, or keep the data directory and follow: \
         rqctl runbook damaged-file", path.display()
    )]
    Missing {
        /// The missing file.
        path: PathBuf,
        /// Why the file must exist.
        problem: String,
    },
    /// A file was written by a newer program.
    #[error(
        "{} has format {found}, but this version reads formats up to {supported}: start the newer version that wrote \
         it", path.display()
    )]
    NewerFormat {
        /// The path of the file.
        path: PathBuf,
        /// The format version of the file.
        found: u32,
        /// The newest format this program reads.
        supported: u32,
    },
    /// The data directory belongs to another node ID than the one given.
    #[error(
        "{} belongs to node id \"{stored}\", not \"{given}\": start with node id \"{stored}\" or on \
         another data directory", directory.display()
    )]
    NodeIdDiffers {
        /// The data directory.
        directory: PathBuf,
        /// The node ID stored in the data directory.
        stored: String,
        /// The node ID with which the node was started.
        given: String,
    },
    /// Another process uses the data directory.
    #[error(
        "{} is in use by {}: stop that process first, or start on another data directory",
        directory.display(), holder(*pid, host.as_deref())
    )]
    Locked {
        /// The data directory.
        directory: PathBuf,
        /// The ID of the process that holds the lock, if the ID could be read.
        pid: Option<u32>,
        /// The host or container of the lock's holder, if different from that of this process.
        host: Option<String>,
    },
    /// The path given as the data directory is a file.
    #[error(
        "{} is a file, but a node keeps its data in a directory: specify one that is empty or does not exist yet. If \
         the file is a SQLite database, then load it with `{}`", path.display(), boot_command(path)
    )]
    IsFile {
        /// The path of the file.
        path: PathBuf,
    },
    /// The directory holds the data of another program.
    #[error("{} holds {found}: start on an empty directory{}", directory.display(), import_advice(found))]
    Foreign {
        /// The data directory.
        directory: PathBuf,
        /// The kind of foreign data in the directory.
        found: ForeignData,
    },
    /// The caller asked for something the log's rules forbid; nothing was changed.
    #[error("the Raft log rejected the operation: {0}")]
    Rejected(String),
    /// The log failed earlier and accepts nothing any more; the process must be restarted.
    #[error("the log stopped after a failure")]
    Failed(#[source] Arc<Self>),
    /// The log is closed.
    #[error("the log is closed")]
    Closed,
}

impl Error {
    /// Converts an error of the operating system to the variant that tells the operator what to do.
    pub(crate) fn io(operation: &'static str, path: &Path, source: io::Error) -> Self {
        let path = path.to_owned();
        let kind = source.kind();
        let source = Arc::new(source);
        match kind {
            io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded => {
                Self::DiskFull { operation, path, source }
            }
            io::ErrorKind::PermissionDenied => Self::NoPermission { operation, path, source },
            io::ErrorKind::ReadOnlyFilesystem => Self::ReadOnly { operation, path, source },
            _ => Self::Io { operation, path, source },
        }
    }

    /// The error for a failed sync; never [`Error::DiskFull`], which would be retried. After a failed sync it is
    /// unknown what the disk holds, and a second sync may report success for data the first one lost.
    pub(crate) fn sync(path: &Path, source: io::Error) -> Self {
        Self::Io { operation: "sync", path: path.to_owned(), source: Arc::new(source) }
    }

    /// Builds the error for damage at `offset` of a file.
    pub(crate) fn corrupt(path: &Path, offset: u64, problem: impl Into<String>) -> Self {
        Self::Corrupt { path: path.to_owned(), offset, problem: problem.into() }
    }

    /// Whether freeing disk space resolves the error.
    pub fn is_disk_full(&self) -> bool {
        match self {
            Self::DiskFull { .. } => true,
            Self::Failed(source) => source.is_disk_full(),
            _ => false,
        }
    }

    /// Whether stored data is lost or corrupt, so that a restart cannot help.
    pub fn is_corruption(&self) -> bool {
        match self {
            Self::Corrupt { .. } | Self::Missing { .. } => true,
            Self::Failed(source) => source.is_corruption(),
            _ => false,
        }
    }
}

fn holder(pid: Option<u32>, host: Option<&str>) -> String {
    let process = pid.map_or_else(|| "another process".to_owned(), |pid| format!("process {pid}"));
    host.map_or_else(|| process.clone(), |host| format!("{process} on {host}"))
}

fn boot_command(database: &Path) -> String {
    rq_text::command_line(&["rqctl", "boot", &database.to_string_lossy()])
}

/// Tells the operator how to import the data that was found.
fn import_advice(found: &ForeignData) -> String {
    match found {
        ForeignData::Rqlite { .. } => {
            ". To move the data over: `curl -o data.sqlite http://HOST:4001/db/backup` with a node of the old cluster, and \
             `rqctl boot data.sqlite` with the new one"
                .to_owned()
        }
        ForeignData::Sqlite { path } => format!(", and load the file with `{}`", boot_command(path)),
        ForeignData::Other { .. } => String::new(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_advised_command_quotes_the_path() {
        let advice = import_advice(&ForeignData::Sqlite { path: "my data/app.db".into() });
        assert!(advice.contains("`rqctl boot 'my data/app.db'`"), "{advice}");
    }
}
