//! Reads the header of a WAL index (the `-shm` file), whose layout is part of SQLite's file format.

#![expect(unsafe_code, reason = "queries and takes POSIX locks")]

use std::{
    fs::{self, File},
    io,
    os::{
        fd::AsRawFd as _,
        unix::fs::{FileExt as _, MetadataExt as _, OpenOptionsExt as _},
    },
    path::Path,
    sync::{Arc, Mutex},
    thread,
    time::Duration,
};

use rq_sync::lock;

use super::usage::{self, Descriptors, FileUsage};
use crate::file::sibling_path;

/// The byte on which every process that uses the index holds a shared lock.
const USERS_LOCK: libc::off_t = 128;

/// The byte that a process locks during a write transaction.
const WRITER_LOCK: libc::off_t = 120;

/// The byte that a process locks during a checkpoint.
const CHECKPOINT_LOCK: libc::off_t = 121;

/// How long a process that has just opened the index may take to lock it.
const LOCKING_TIME: Duration = Duration::from_millis(200);

/// Closing a descriptor would drop this process's SQLite locks on the file, so each stays open until its file is deleted
/// or released.
static OPEN_FILES: Mutex<Vec<Arc<File>>> = Mutex::new(Vec::new());

/// The WAL index of a database.
#[derive(Debug)]
pub(super) struct WalIndex(Arc<File>);

/// Protects an index that is in use while this process connects to the database.
///
/// If SQLite finds no lock on the index, it truncates the file, and a process that has mapped the
/// index but lost its locks dies of SIGBUS. The pin is a lock that SQLite takes for another process.
pub(super) struct IndexPin {
    index: Option<WalIndex>,
    /// Whether the pin has opened the descriptor, so that no earlier connection depends on it.
    has_opened: bool,
    /// Whether the index was open when the pin was taken.
    pub(super) usage: FileUsage,
    /// Whether the index was emptied, so that the next connection rebuilds it.
    pub(super) is_reset: bool,
}

impl IndexPin {
    /// Pins an index of unknown age. An unused index is reset first, because it may date from
    /// before a power failure.
    pub(super) fn take(database: &Path) -> Self {
        let is_reset = reset_if_unused(database, None);
        let mut pin = Self::unlocked(database, is_reset);
        let Some(index) = &pin.index else { return pin };
        if pin.usage == FileUsage::Open && !index.is_locked(libc::F_OFD_GETLK, USERS_LOCK) {
            // The other process may be the first user, and about to rebuild the index.
            thread::sleep(LOCKING_TIME);
            pin.usage = index.usage();
        }
        if is_reset || pin.usage == FileUsage::Open || index.has_other_transaction() {
            pin.lock();
        }
        pin
    }

    /// Pins an index that this process has just left in the state `wal`. If the WAL is completely
    /// checkpointed and unused, both files are emptied first.
    pub(super) fn retake(database: &Path, wal: WalState) -> Self {
        let is_reset = wal.copied == wal.frames && reset_if_unused(database, Some(wal));
        let pin = Self::unlocked(database, is_reset);
        pin.lock();
        pin
    }

    fn unlocked(database: &Path, is_reset: bool) -> Self {
        let Ok((index, has_opened)) = WalIndex::find_or_open(database) else {
            return Self { index: None, has_opened: false, usage: FileUsage::Unused, is_reset };
        };
        Self { usage: index.usage(), index: Some(index), has_opened, is_reset }
    }

    fn lock(&self) {
        if let Some(index) = &self.index {
            // This fails only while the index is being rebuilt, for which SQLite waits.
            index.control_lock(libc::F_OFD_SETLK, libc::F_RDLCK, USERS_LOCK);
        }
    }

    /// Unpins the index, and closes a descriptor that only the pin's closed connections needed.
    pub(super) fn release(mut self) {
        if let Some(index) = self.unpin()
            && self.has_opened
        {
            index.release();
        }
    }

    fn unpin(&mut self) -> Option<WalIndex> {
        let index = self.index.take()?;
        index.control_lock(libc::F_OFD_SETLK, libc::F_UNLCK, USERS_LOCK);
        Some(index)
    }
}

impl Drop for IndexPin {
    fn drop(&mut self) {
        self.unpin();
    }
}

/// Empties the index unless the database is open, and returns whether it did. With `checkpointed`,
/// the WAL must still have that state, and is emptied too.
///
/// SQLite opens the WAL before the index, so a lease on the WAL keeps every connection out. A
/// `TRUNCATE` checkpoint would overlook a new transaction that has already lost its locks.
fn reset_if_unused(database: &Path, checkpointed: Option<WalState>) -> bool {
    let open = |suffix| {
        let path = sibling_path(database, suffix);
        File::options().read(true).write(true).custom_flags(libc::O_NOFOLLOW).open(path)
    };
    let Ok(wal) = open("-wal") else { return false };
    let reset = || -> io::Result<bool> {
        let index = WalIndex(Arc::new(open("-shm")?));
        let is_deleted = wal.metadata()?.nlink() == 0;
        if is_deleted || (checkpointed.is_some() && checkpointed != index.state().ok()) {
            return Ok(false);
        }
        index.0.set_len(0)?;
        if checkpointed.is_some_and(|state| state.frames > 0) {
            wal.set_len(0)?;
        }
        Ok(true)
    };
    matches!(usage::while_unused(&wal, Descriptors::All, reset), Ok(Ok(true)))
}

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
    /// Opens the existing index of a database.
    pub(super) fn open(database: &Path) -> io::Result<Self> {
        Ok(Self::find_or_open(database)?.0)
    }

    /// Also returns whether the descriptor is new.
    fn find_or_open(database: &Path) -> io::Result<(Self, bool)> {
        let path = sibling_path(database, "-shm");
        let identity = |metadata: fs::Metadata| (metadata.dev(), metadata.ino());
        let wanted = identity(fs::metadata(&path)?);
        let mut files = lock(&OPEN_FILES);
        files.retain(|file| !file.metadata().is_ok_and(|metadata| metadata.nlink() == 0));
        if let Some(file) =
            files.iter().find(|file| file.metadata().ok().map(identity) == Some(wanted))
        {
            return Ok((Self(Arc::clone(file)), false));
        }
        let file = Arc::new(File::open(path)?);
        files.push(Arc::clone(&file));
        Ok((Self(file), true))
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

    /// Whether any process has a connection to the database, including this one.
    pub(super) fn usage(&self) -> FileUsage {
        usage::probe(&self.0, Descriptors::Writable)
    }

    /// Whether another process is running a checkpoint.
    pub(super) fn has_other_checkpointer(&self) -> bool {
        self.is_locked_by_other(CHECKPOINT_LOCK)
    }

    /// Whether another process holds the lock of a connection. A process can lose that lock, so
    /// only [`Self::usage`] proves that there is no connection.
    pub(super) fn has_other_user(&self) -> bool {
        self.is_locked_by_other(USERS_LOCK)
    }

    /// Whether the WAL has frames, and no other process holds the lock of a connection.
    pub(super) fn is_left_with_frames(&self) -> bool {
        !self.has_other_user() && self.state().is_ok_and(|wal| wal.frames > 0)
    }

    /// The ID of another process that holds any lock on the index. The kernel reports no ID for a
    /// process outside this PID namespace, or for an [`IndexPin`].
    pub(super) fn other_user(&self) -> Option<u32> {
        (WRITER_LOCK..=USERS_LOCK).find_map(|byte| {
            let found = self.control_lock(libc::F_GETLK, libc::F_WRLCK, byte).filter(is_held)?;
            u32::try_from(found.l_pid).ok().filter(|process| *process != 0)
        })
    }

    /// Whether another process is in a write transaction.
    pub(super) fn has_other_writer(&self) -> bool {
        self.is_locked_by_other(WRITER_LOCK)
    }

    /// Whether another process is in a transaction or a checkpoint. Each takes its locks again, so
    /// even without leases this reveals a process that has lost the lock of its connection.
    fn has_other_transaction(&self) -> bool {
        (WRITER_LOCK..USERS_LOCK).any(|byte| self.is_locked_by_other(byte))
    }

    /// Closes the descriptor, unless it is shared. This process must have no other connection to the database.
    pub(super) fn release(self) {
        let mut files = lock(&OPEN_FILES);
        if Arc::strong_count(&self.0) == 2 {
            files.retain(|file| !Arc::ptr_eq(file, &self.0));
        }
    }

    fn is_locked_by_other(&self, byte: libc::off_t) -> bool {
        self.is_locked(libc::F_GETLK, byte)
    }

    /// With the query `F_OFD_GETLK`, the locks of this process's connections count too.
    fn is_locked(&self, query: libc::c_int, byte: libc::off_t) -> bool {
        self.control_lock(query, libc::F_WRLCK, byte).as_ref().is_none_or(is_held)
    }

    /// Runs a lock command on one byte. Returns the resulting lock, or `None` on failure.
    fn control_lock(
        &self,
        command: libc::c_int,
        kind: impl Into<i64>,
        byte: libc::off_t,
    ) -> Option<libc::flock> {
        // SAFETY: the structure consists of integers.
        let mut request: libc::flock = unsafe { std::mem::zeroed() };
        request.l_type = kind.into().try_into().expect("lock types are small");
        (request.l_start, request.l_len) = (byte, 1);
        // SAFETY: the descriptor is open, and the call writes only to `request`.
        let code = unsafe { libc::fcntl(self.0.as_raw_fd(), command, &raw mut request) };
        (code == 0).then_some(request)
    }
}

/// Whether a query has found a conflicting lock.
fn is_held(found: &libc::flock) -> bool {
    i64::from(found.l_type) != i64::from(libc::F_UNLCK)
}
