//! Notices that a watched file was overwritten or replaced without SQLite, as by `cp` or `mv`.
//!
//! In WAL mode only checkpoints write to the database file, and each leaves a trace in the WAL index.

use std::{
    fs::{self, File},
    io::{self, Read as _},
    os::unix::fs::MetadataExt as _,
    path::Path,
};

use super::wal_index::{WalIndex, WalState};
use crate::file::sibling_path;

/// The record that a watched file was overwritten or replaced.
#[derive(Clone, Copy, Debug, Default)]
pub struct FileReplacement {
    /// The salt of the WAL, if that had frames of the former file.
    pub(super) stale_wal: Option<[u8; 8]>,
}

impl FileReplacement {
    /// Whether SQLite would still combine the file with frames of the former file.
    pub(super) fn is_mixed(self, database: &Path) -> bool {
        let mut header = [0; 24];
        let read = File::open(sibling_path(database, "-wal"))
            .and_then(|mut wal| wal.read_exact(&mut header));
        read.is_ok() && self.stale_wal.is_some_and(|salt| header.ends_with(&salt))
    }
}

/// The state of a database's files at one time.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Observation {
    pub(super) database: Option<FileStamp>,
    wal_file: Option<FileStamp>,
    index_inode: Option<u64>,
    /// The WAL before the files were examined.
    earlier_wal: WalState,
    /// The WAL after the files were examined.
    pub(super) wal: WalState,
}

/// The attributes that change when a file does.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct FileStamp {
    pub(super) inode: u64,
    bytes: u64,
    /// The `ctime` in seconds and nanoseconds. Unlike the `mtime`, `cp -p` cannot preserve it.
    changed: (i64, i64),
    modified: (i64, i64),
}

/// What has happened to the database file between two observations.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum FileChange {
    None,
    /// A checkpoint explains the change.
    Checkpointed,
    /// The file was overwritten, or only its attributes have changed.
    Unexplained,
    /// The file was overwritten with another size, or one of the three files is another file or missing.
    Replaced,
}

impl Observation {
    pub(super) fn take(database: &Path, index: &WalIndex) -> io::Result<Self> {
        let stamp = |suffix| {
            fs::metadata(sibling_path(database, suffix)).ok().map(|file| FileStamp {
                inode: file.ino(),
                bytes: file.len(),
                changed: (file.ctime(), file.ctime_nsec()),
                modified: (file.mtime(), file.mtime_nsec()),
            })
        };
        Ok(Self {
            earlier_wal: index.state()?,
            database: stamp(""),
            wal_file: stamp("-wal"),
            index_inode: stamp("-shm").map(|file| file.inode),
            wal: index.state()?,
        })
    }

    pub(super) fn change_since(&self, earlier: &Self) -> FileChange {
        let bytes = |observation: &Self| observation.database.map(|file| file.bytes);
        if self.inodes() != earlier.inodes() {
            FileChange::Replaced
        } else if self.database == earlier.database {
            FileChange::None
        } else if may_have_checkpointed(earlier.earlier_wal, self.wal) {
            FileChange::Checkpointed
        } else if bytes(self) == bytes(earlier) {
            FileChange::Unexplained
        } else {
            FileChange::Replaced
        }
    }

    /// The inode numbers of the database, the WAL and the index.
    pub(super) fn inodes(&self) -> [Option<u64>; 3] {
        [
            self.database.map(|file| file.inode),
            self.wal_file.map(|file| file.inode),
            self.index_inode,
        ]
    }

    /// Whether the WAL has frames, all of which were written before the database file last changed. Equal
    /// times count as that, because the kernel's clock for files advances only every few milliseconds.
    pub(super) fn has_only_older_frames(&self, earlier: &Self) -> bool {
        let files = self.wal_file.zip(self.database);
        self.wal.frames > 0
            && (self.wal == earlier.wal
                || files.is_some_and(|(wal, database)| wal.modified <= database.changed))
    }

    /// Whether the file system's timestamps are finer than a second.
    pub(super) fn has_precise_times(&self) -> bool {
        self.database.is_some_and(|file| file.changed.1 != 0)
    }
}

fn may_have_checkpointed(before: WalState, after: WalState) -> bool {
    if before.salt == after.salt {
        after.attempted > before.copied
    } else {
        after.attempted > 0 || before.frames > before.copied
    }
}
