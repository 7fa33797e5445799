//! Reads the header of a WAL index (the `-shm` file), whose layout is part of SQLite's file format.

#![expect(unsafe_code, reason = "queries a POSIX lock")]

use std::{
    fs::{self, File},
    io,
    os::{
        fd::AsRawFd as _,
        unix::fs::{FileExt as _, MetadataExt as _},
    },
    path::Path,
    sync::{Arc, Mutex},
};

use rq_sync::lock;

use crate::file::sibling_path;

/// The byte on which every process that uses the index holds a shared lock.
const USERS_LOCK: libc::off_t = 128;

/// The byte that a process locks during a write transaction.
const WRITER_LOCK: libc::off_t = 120;

/// Closing a descriptor would drop this process's SQLite locks on the file, so each stays open until its file is deleted
/// or released.
static OPEN_FILES: Mutex<Vec<Arc<File>>> = Mutex::new(Vec::new());

/// The WAL index of a database.
#[derive(Debug)]
pub(super) struct WalIndex(Arc<File>);

/// The state of a WAL.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct WalState {
    /// Changes when the WAL restarts.
    pub(super) salt: [u8; 8],
    /// The number of committed frames.
    pub(super) frames: u32,
    /// The size of the database at the last commit; 0 in a new index.
    pub(super) page_count: u32,
    /// The number of frames that checkpoints have copied.
    pub(super) copied: u32,
    /// The number of frames that a checkpoint has set out to copy.
    pub(super) attempted: u32,
}

impl WalIndex {
    /// Opens the index of a database to which this process has a connection.
    pub(super) fn open(database: &Path) -> io::Result<Self> {
        let path = sibling_path(database, "-shm");
        let identity = |metadata: fs::Metadata| (metadata.dev(), metadata.ino());
        let wanted = identity(fs::metadata(&path)?);
        let mut files = lock(&OPEN_FILES);
        files.retain(|file| !file.metadata().is_ok_and(|metadata| metadata.nlink() == 0));
        if let Some(file) =
            files.iter().find(|file| file.metadata().ok().map(identity) == Some(wanted))
        {
            return Ok(Self(Arc::clone(file)));
        }
        let file = Arc::new(File::open(path)?);
        files.push(Arc::clone(&file));
        Ok(Self(file))
    }

    pub(super) fn state(&self) -> io::Result<WalState> {
        let mut header = [0; 132];
        self.0.read_exact_at(&mut header, 0)?;
        let number = |offset: usize| u32::from_ne_bytes(header.as_chunks().0[offset / 4]);
        Ok(WalState {
            frames: number(16),
            page_count: number(20),
            salt: header[32..].as_chunks().0[0],
            copied: number(96),
            attempted: number(128),
        })
    }

    /// Whether another process has the database open. Unlike `/proc/locks`, this also covers other containers.
    pub(super) fn has_other_user(&self) -> bool {
        self.is_locked_by_other(USERS_LOCK)
    }

    /// Whether another process is in a write transaction.
    pub(super) fn has_other_writer(&self) -> bool {
        self.is_locked_by_other(WRITER_LOCK)
    }

    /// Closes the descriptor, unless it is shared. This process must have no other connection to the database.
    pub(super) fn release(self) {
        let mut files = lock(&OPEN_FILES);
        if Arc::strong_count(&self.0) == 2 {
            files.retain(|file| !Arc::ptr_eq(file, &self.0));
        }
    }

    fn is_locked_by_other(&self, byte: libc::off_t) -> bool {
        // SAFETY: the structure consists of integers.
        let mut query: libc::flock = unsafe { std::mem::zeroed() };
        query.l_type = libc::F_WRLCK.try_into().expect("lock types are small");
        (query.l_start, query.l_len) = (byte, 1);
        // SAFETY: the descriptor is open, and the call writes only to `query`.
        let code = unsafe { libc::fcntl(self.0.as_raw_fd(), libc::F_GETLK, &raw mut query) };
        code != 0 || i64::from(query.l_type) != i64::from(libc::F_UNLCK)
    }
}
