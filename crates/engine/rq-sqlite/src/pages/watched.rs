//! Tracks the pages of a database that another program writes.
//!
//! A read transaction, the *guard*, is always open, and is never newer than the frames that have been examined. SQLite
//! therefore cannot checkpoint a frame and restart the WAL before this module knows its page number. For the same
//! reason the other program's checkpoints never complete, so this module runs them, and holds the write lock during
//! their last step.

use std::{
    fs,
    os::unix::fs::MetadataExt as _,
    path::Path,
    time::{Duration, Instant},
};

use rusqlite::{OpenFlags, ffi};

use crate::{
    checkpoint::checkpoint,
    connection::{self, VfsConnection},
    error::{LocalError, LocalKind, SqliteError, local_error},
    pages::tracker::{TrackedSnapshot, Tracker},
    read::page_reader::{PageReadError, PageReader},
    read::readers::Readers,
};

/// From this many frames on the WAL is checkpointed, as SQLite does by default.
const CHECKPOINT_FRAMES: u32 = 1000;
/// A larger WAL file is truncated after a checkpoint. SQLite itself only reuses its space.
const WAL_BYTES_KEPT: u64 = 16 << 20;
/// How long a checkpoint tries to get the write lock.
const LOCK_TIMEOUT: Duration = Duration::from_millis(200);
/// The pause between two tries. Short, because a busy writer leaves only short gaps.
const LOCK_PAUSE: Duration = Duration::from_micros(100);

const OPERATION: &str = "watching the database";

/// A database in WAL mode that another program writes. Its content is never changed from here.
#[derive(Debug)]
pub struct WatchedDatabase {
    readers: Readers,
    tracker: Tracker,
    guard: PageReader,
    locker: VfsConnection,
    checkpointer: VfsConnection,
    inode: u64,
    /// The number of frames in the WAL at the last snapshot.
    frames: u32,
    /// The number of frames in the WAL after the last complete checkpoint.
    checkpointed: u32,
}

impl WatchedDatabase {
    /// Opens the database.
    ///
    /// # Errors
    /// The file is missing, is not a database, or is not in WAL mode.
    pub fn open(path: &Path, scratch: &Path) -> Result<Self, PageReadError> {
        let inode = inode(path)?;
        let readers = Readers::of_file(path, scratch)?;
        let open = || connection::open(path, OpenFlags::SQLITE_OPEN_READ_WRITE, readers.file().1);
        let connect = || {
            let (locker, checkpointer) = (open()?, open()?);
            locker.busy_timeout(Duration::ZERO)?;
            let mode: String =
                checkpointer.pragma_query_value(None, "journal_mode", |row| row.get(0))?;
            checkpointer.busy_timeout(Duration::ZERO)?;
            Ok((locker, checkpointer, mode))
        };
        let (locker, checkpointer, mode) = connect().map_err(local)?;
        if mode != "wal" {
            return Err(refusal("it is not in WAL mode: run PRAGMA journal_mode = WAL on it once"));
        }
        let mut guard = readers.page_reader()?;
        guard.begin()?;
        let frames = guard.report_frames(readers.listeners())?;
        let tracker = Tracker::new(&readers);
        Ok(Self { readers, tracker, guard, locker, checkpointer, inode, frames, checkpointed: 0 })
    }

    /// Takes a snapshot of the database. Call this often, and drop the result soon, because the WAL grows meanwhile.
    ///
    /// # Errors
    /// The file cannot be read, or has been replaced. Open it again.
    pub fn moment(&mut self) -> Result<TrackedSnapshot, PageReadError> {
        if inode(self.readers.file().0)? != self.inode {
            return Err(refusal("the file has been replaced"));
        }
        self.advance_guard()?;
        let mut wal = self.readers.file().0.as_os_str().to_owned();
        wal.push("-wal");
        let is_large = fs::metadata(wal).is_ok_and(|file| file.len() > WAL_BYTES_KEPT);
        if (self.frames >= CHECKPOINT_FRAMES || is_large) && self.frames != self.checkpointed {
            self.checkpoint()?;
        }
        if is_large && self.frames == self.checkpointed {
            // This never waits. It has no effect if there are new frames, which the guard keeps from being copied.
            if checkpoint(&self.checkpointer, ffi::SQLITE_CHECKPOINT_TRUNCATE).map_err(local)?
                == (0, 0)
            {
                self.checkpointed = 0;
            }
        }
        self.tracker.prepare(false)?;
        self.frames = self.tracker.cut_external()?;
        self.tracker.finish()
    }

    fn advance_guard(&mut self) -> Result<(), PageReadError> {
        let mut next = self.readers.page_reader()?;
        next.begin()?;
        self.frames = next.report_frames(self.readers.listeners())?;
        self.guard = next;
        Ok(())
    }

    /// Copies the whole WAL into the database file, so that the next commit starts it over.
    fn checkpoint(&mut self) -> Result<(), PageReadError> {
        // Copy most of the WAL before the other program has to wait.
        self.copy_frames()?;
        let began = Instant::now();
        while self.locker.execute_batch("BEGIN IMMEDIATE").is_err() {
            if began.elapsed() > LOCK_TIMEOUT {
                return Ok(());
            }
            std::thread::sleep(LOCK_PAUSE);
        }
        let mut locked = || {
            self.advance_guard()?;
            if self.copy_frames()? == u64::from(self.frames) {
                self.checkpointed = self.frames;
            }
            // A transaction that begins when all is copied does not use the WAL.
            self.advance_guard()
        };
        let done = locked();
        self.locker.execute_batch("ROLLBACK").map_err(|error| local(error.into()))?;
        done
    }

    fn copy_frames(&self) -> Result<u64, PageReadError> {
        let copied = checkpoint(&self.checkpointer, ffi::SQLITE_CHECKPOINT_PASSIVE);
        Ok(copied.map_err(local)?.1)
    }
}

fn inode(path: &Path) -> Result<u64, LocalError> {
    Ok(fs::metadata(path).map_err(|error| local_error(OPERATION, &error))?.ino())
}

fn local(error: SqliteError) -> PageReadError {
    error.into_local(OPERATION).into()
}

fn refusal(message: &str) -> PageReadError {
    let (doing, message) = (OPERATION.to_owned(), message.to_owned());
    LocalError { kind: LocalKind::Io, doing, message, code: ffi::SQLITE_CANTOPEN }.into()
}
