//! Replaces the database file in use with another, complete one.
//!
//! A WAL is not tied to its file: SQLite would replay a stale one into whatever file has the name. So the new file must
//! never be next to the old one's WAL, nor the old file without the frames that belong to it. The order:
//!
//! 1. The incoming file is inspected and synced. Its ID is recorded as pending, so that either file can be opened.
//! 2. New reads are paused, running ones finish or are cancelled, and all connections but one are closed.
//! 3. The WAL is emptied: the old file alone now holds the old state, durably.
//! 4. The last connection is closed and the file locked exclusively: another process that has it open would, when
//!    closing it, delete the WAL of the new one.
//! 5. `-wal` and `-shm` are unlinked, the directory is synced.
//! 6. The incoming file is renamed, the directories are synced, everything is opened again.
//!
//! A file on another file system cannot be renamed. It is copied next to the database, and the steps are repeated with
//! the copy.
//!
//! A process that dies at any point leaves the old state or the new one. A failure before the rename leaves the old
//! file in use. Before step 2 the old data can be read as usual; from then on reads wait.

use std::{
    io,
    path::{Path, PathBuf},
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::{Duration, Instant},
};

use rusqlite::{OpenFlags, ffi};
use thiserror::Error;

use crate::{
    apply::writer::{Writer, WriterOptions, WriterParts},
    checkpoint::{Checkpointer, WalGauge},
    connection::{self, VfsConnection},
    database::open_connections,
    error::{LocalError, LocalKind, OpenError, SqliteError, local_error},
    file::sibling_path,
    file::state::{self, StateLocation, StoredState},
    options::Options,
    read::readers::Readers,
    vfs::outside,
};

/// How long running reads may continue before they are cancelled.
const READS_GRACE: Duration = Duration::from_millis(50);

/// How long a cancelled read may take to stop. After that, this attempt at the replacement is abandoned.
const READ_CANCEL_TIMEOUT: Duration = Duration::from_secs(2);

/// How long to wait for another process that uses the file. After that, this attempt at the replacement is abandoned.
const OTHER_PROCESS_TIMEOUT: Duration = Duration::from_millis(500);

/// Replaces the file of one database. Clones are interchangeable.
#[derive(Clone, Debug)]
pub struct Replacer {
    options: Options,
    writer_options: WriterOptions,
    readers: Readers,
    gauge: WalGauge,
    /// Whether the last attempt failed because another process had the file open.
    was_in_use: Arc<AtomicBool>,
}

/// A database file that is to replace the one in use.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Arrival {
    /// The file: complete and no longer written to. It is gone once it has replaced the database.
    pub path: PathBuf,
    /// The file's applied state.
    pub state: StoredState,
}

/// The outcome of a replacement.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ReplaceReport {
    /// The applied state of the new file.
    pub state: StoredState,
    /// How long reads were paused.
    pub pause: Duration,
}

/// Why a file was not replaced, or what failed after it was.
#[derive(Debug, Error)]
pub enum ReplaceError {
    /// The incoming file cannot be used. Nothing has changed.
    #[error("the received database cannot be used: {0}")]
    Unusable(OpenError),
    /// The old file is in use as before; a retry is possible.
    #[error("the database could not be replaced: {0}")]
    NotDone(LocalError),
    /// No file is open any more; retry [`Replacer::reopen`].
    #[error("the database could not be opened again: {source}")]
    Closed {
        /// Whether the file to be opened is the new one.
        replaced: bool,
        /// Why the file could not be opened.
        source: OpenError,
    },
    /// A sync failed, so it is unknown which file a power cut would leave. Nothing is open, and nothing may be opened.
    #[error("a sync failed while the database was being replaced: {0}")]
    Fatal(io::Error),
}

impl Replacer {
    pub(crate) fn new(parts: &WriterParts, writer_options: WriterOptions) -> Self {
        let WriterParts { options, readers, gauge, .. } = parts;
        Self {
            options: options.clone(),
            writer_options,
            readers: readers.clone(),
            gauge: gauge.clone(),
            was_in_use: Arc::default(),
        }
    }

    /// The options that the database was opened with.
    pub fn options(&self) -> &Options {
        &self.options
    }

    /// The database's reader pool.
    pub fn readers(&self) -> &Readers {
        &self.readers
    }

    /// Replaces the database file with `arrival`. On return, `writer` and `checkpointer` belong to the new file, or to
    /// the old one after a failure; they are `None` if the error says that nothing is open. Call this between entries.
    ///
    /// # Errors
    /// See [`ReplaceError`].
    pub fn replace(
        &self,
        writer: &mut Option<Writer>,
        checkpointer: &mut Option<Checkpointer>,
        arrival: &Arrival,
    ) -> Result<ReplaceReport, ReplaceError> {
        let moved = self.move_into_place(writer, checkpointer, arrival);
        let Err(ReplaceError::NotDone(LocalError { kind: LocalKind::CrossesDevices, .. })) = moved
        else {
            return moved;
        };
        let faults = self.options.faults.as_deref();
        let copy = Arrival { path: local_copy_path(&self.options.path), ..arrival.clone() };
        let moved = outside::copy(&arrival.path, &copy.path, faults)
            .map_err(|error| failed("copying the received database to the data directory", &error))
            .and_then(|()| self.move_into_place(writer, checkpointer, &copy));
        // A file that cannot be removed here is removed at the next start.
        drop(match moved {
            Ok(_) | Err(ReplaceError::Closed { replaced: true, .. }) => {
                outside::remove(&arrival.path, faults)
            }
            Err(_) => outside::remove(&copy.path, faults),
        });
        moved
    }

    /// Replaces the database with a file on the same file system.
    fn move_into_place(
        &self,
        writer: &mut Option<Writer>,
        checkpointer: &mut Option<Checkpointer>,
        arrival: &Arrival,
    ) -> Result<ReplaceReport, ReplaceError> {
        // Retries must not hold up reads while another process keeps the file open.
        if self.was_in_use.swap(false, Ordering::Relaxed) && self.readers.other_user().is_some() {
            return Err(self.in_use());
        }
        let number = self.check(arrival)?;
        let Some(last) = checkpointer.as_mut() else {
            return Err(busy("replacing the database", "it is closed"));
        };
        // An open dry run would keep the WAL from being truncated.
        writer.as_mut().map(Writer::end_dry_run).transpose().map_err(ReplaceError::NotDone)?;
        // Backfill most of the WAL before reads have to wait.
        last.backfill().map_err(ReplaceError::NotDone)?;
        // After a crash either file may be in place; the metadata then covers both.
        let noted = self.readers.metadata().begin_replacement(&arrival.state, number);
        noted.map_err(|error| failed("recording the received database in the metadata", &error))?;
        let began = Instant::now();
        let Some(drain) = self.readers.drain(READS_GRACE, READ_CANCEL_TIMEOUT) else {
            return Err(busy("closing the readers", "a running read does not stop"));
        };
        match last.truncate_wal(OTHER_PROCESS_TIMEOUT) {
            Ok(true) => {}
            Ok(false) => return Err(self.in_use()),
            Err(error) => {
                return Err(ReplaceError::NotDone(error.into_local("truncating the WAL")));
            }
        }
        drop(checkpointer.take());
        drop(writer.take());
        let exchanged = self.swap_files(&arrival.path);
        if let Err(ReplaceError::Fatal(error)) = exchanged {
            return Err(ReplaceError::Fatal(error));
        }
        let replaced = exchanged.is_ok();
        let state = self
            .reopen(writer, checkpointer)
            .map_err(|source| ReplaceError::Closed { replaced, source })?;
        drop(drain);
        exchanged.map(|()| ReplaceReport { state, pause: began.elapsed() })
    }

    /// Opens the current file after [`ReplaceError::Closed`], and returns its applied state.
    ///
    /// # Errors
    /// A retry is possible.
    pub fn reopen(
        &self,
        writer: &mut Option<Writer>,
        checkpointer: &mut Option<Checkpointer>,
    ) -> Result<StoredState, OpenError> {
        let parts = open_connections(&self.options, &self.readers, &self.gauge)?;
        let opened = Writer::new(parts.writer, self.writer_options)
            .map_err(|error| error.into_open_error(&self.options.path, "preparing the writer"))?;
        *writer = Some(opened);
        *checkpointer = Some(parts.checkpointer);
        Ok(parts.opened.state)
    }

    /// Determines the applied state of a received file. Its header holds only the index; the rest is taken from the
    /// sender's `claimed`, unless the file has a state table. The file must be complete and not in use; it is not changed.
    ///
    /// # Errors
    /// The file is not an rq database, cannot be read, or has a different applied index.
    pub fn inspect(&self, path: &Path, claimed: &StoredState) -> Result<StoredState, OpenError> {
        self.inspect_with_id(path, claimed).map(|(state, _)| state)
    }

    /// Like [`Self::inspect`], but also returns the file ID.
    fn inspect_with_id(
        &self,
        path: &Path,
        claimed: &StoredState,
    ) -> Result<(StoredState, u32), OpenError> {
        let refuse = |error: SqliteError| error.into_open_error(path, "inspecting a database");
        let (_, vfs) = self.readers.file();
        let flags = OpenFlags::SQLITE_OPEN_READ_ONLY | OpenFlags::SQLITE_OPEN_URI;
        let connection =
            connection::open(&connection::immutable(path), flags, vfs).map_err(refuse)?;
        let (state, index, number) = match state::inspect(&connection, path)? {
            StateLocation::Table(state) => {
                let index = state.applied.map_or(0, |id| id.index);
                (*state, index, 0)
            }
            StateLocation::Header(mark) => (claimed.clone(), mark.index, mark.file),
            StateLocation::Empty | StateLocation::Unmarked => {
                let reason = "it does not record an applied log index".to_owned();
                return Err(OpenError::Foreign { path: path.to_owned(), reason });
            }
        };
        if state.applied != claimed.applied || claimed.applied.is_none_or(|id| id.index != index) {
            let reason = format!("it ends at entry {index}, not at {:?}", claimed.applied);
            return Err(OpenError::State { path: path.to_owned(), reason });
        }
        Ok((state, number))
    }

    /// Inspects and syncs the incoming file, and returns its ID.
    fn check(&self, arrival: &Arrival) -> Result<u32, ReplaceError> {
        let path = &arrival.path;
        let inspected = self.inspect_with_id(path, &arrival.state);
        let (_, number) = inspected.map_err(ReplaceError::Unusable)?;
        outside::sync_incoming(path, self.options.faults.as_deref()).map_err(|error| {
            ReplaceError::NotDone(LocalError {
                kind: LocalKind::Sync,
                doing: "syncing the received database".to_owned(),
                message: error.to_string(),
                code: ffi::SQLITE_IOERR_FSYNC,
            })
        })?;
        Ok(number)
    }

    /// Performs steps 4 to 6, except for reopening the file. None of this process's connections is open.
    fn swap_files(&self, incoming: &Path) -> Result<(), ReplaceError> {
        let faults = self.options.faults.as_deref();
        let database = &self.options.path;
        // Held until the rename is done: nobody else can open the old file until then.
        let alone = self.lock_exclusively()?;
        let (wal, shared_memory) = (sibling_path(database, "-wal"), sibling_path(database, "-shm"));
        let unlinked =
            outside::remove(&wal, faults).and_then(|()| outside::remove(&shared_memory, faults));
        unlinked.map_err(|error| failed("removing the old WAL", &error))?;
        outside::sync_directories(&[database], faults).map_err(ReplaceError::Fatal)?;
        outside::rename(incoming, database, faults)
            .map_err(|error| failed("renaming the received database", &error))?;
        outside::sync_directories(&[database, incoming], faults).map_err(ReplaceError::Fatal)?;
        drop(alone);
        Ok(())
    }

    /// Opens the old file with an exclusive lock.
    fn lock_exclusively(&self) -> Result<VfsConnection, ReplaceError> {
        let doing = "locking the old database";
        let (path, vfs) = self.readers.file();
        let lock = || {
            let alone = connection::open(path, OpenFlags::SQLITE_OPEN_READ_WRITE, vfs)?;
            alone.busy_timeout(OTHER_PROCESS_TIMEOUT)?;
            alone.pragma_update(None, "locking_mode", "EXCLUSIVE")?;
            // The lock is taken by the first read.
            let read = "SELECT count(*) FROM sqlite_schema";
            let _: i64 = alone.query_row(read, [], |row| row.get(0))?;
            Ok(alone)
        };
        lock().map_err(|error: SqliteError| match error.primary() {
            ffi::SQLITE_BUSY => self.in_use(),
            _ => ReplaceError::NotDone(error.into_local(doing)),
        })
    }

    fn in_use(&self) -> ReplaceError {
        self.was_in_use.store(true, Ordering::Relaxed);
        let other = self.readers.other_user();
        let holder =
            other.map_or("another process".to_owned(), |number| format!("process {number}"));
        busy("replacing the database", &format!("{holder} has it open; it must close it"))
    }
}

/// Where a file from another file system is copied to before it replaces the database.
pub(super) fn local_copy_path(database: &Path) -> PathBuf {
    sibling_path(database, ".incoming")
}

fn busy(doing: &str, message: &str) -> ReplaceError {
    let (doing, message) = (doing.to_owned(), message.to_owned());
    ReplaceError::NotDone(LocalError {
        kind: LocalKind::Busy,
        doing,
        message,
        code: ffi::SQLITE_BUSY,
    })
}

fn failed(doing: &str, error: &io::Error) -> ReplaceError {
    ReplaceError::NotDone(local_error(doing, error))
}

#[cfg(test)]
mod tests;
