//! Checkpoints the WAL into the database file while the writer runs, and makes the file durable. As in SQLite,
//! *backfilling* means copying WAL frames into the database file.
//!
//! When the WAL has grown past a size that the caller chooses, [`Checkpointer::backfill`] backfills frames on its own
//! connection and thread until few are left. Then the writer itself copies the rest, between two entries ([`finish`]).
//! The next commit restarts the WAL only if that last step copies all frames while no reader uses older ones. To make
//! that likely, new readers are paused for a few milliseconds. The last step never waits longer; a later attempt will
//! succeed.
//!
//! Small entries can change many pages, so the writer can outrun the disk. It is then throttled, and at a limit it
//! waits for the backfill ([`Checkpointer::backfill_within`]).
//!
//! SQLite never shrinks the WAL file automatically, and one statement may have made it as large as the page budget. So
//! the last step truncates a file larger than [`WAL_FILE_KEPT`] if it has no readers; it does not wait for them. While
//! the writer is busy, the file is shrunk gradually.
//!
//! Never open the database file a second time here: closing the descriptor would drop SQLite's locks. Syncing goes
//! through SQLite's own files.

#![expect(unsafe_code, reason = "checkpoints and file controls, which rusqlite does not wrap")]

use std::{
    ffi::{c_int, c_void},
    fs, io,
    os::unix::fs::MetadataExt as _,
    path::{Path, PathBuf},
    ptr,
    sync::{
        Arc, Mutex, MutexGuard, TryLockError,
        atomic::{AtomicBool, AtomicU64, Ordering},
    },
    time::{Duration, Instant},
};

use rq_sync::lock;
use rusqlite::{Connection, ffi};

use crate::{
    connection::{self, VfsConnection},
    entry::EntryId,
    error::{LocalError, SqliteError},
    file::metadata::Metadata,
    file::state,
    file::written::Listeners,
    read::readers::Readers,
    vfs::{Vfs, write_back},
};

/// When fewer frames than this are left, the writer copies the rest.
const FINAL_STEP_FRAMES: u64 = 128;

/// How many frames may be left to the writer after the last round, if it writes as fast as the disk.
const FINAL_STEP_FRAMES_MAX: u64 = 2_000;

/// The maximum number of rounds in one call of [`Checkpointer::backfill`]. A writer that is faster than the disk would
/// otherwise keep it busy forever.
const ROUNDS: usize = 16;

/// From this round on, a writer that is about as fast as the disk sleeps for [`THROTTLE_DELAY`] after each commit, until
/// backfilling has caught up. Many short waits replace a long one in the last step.
const THROTTLE_ROUND: usize = 10;
const THROTTLE_DELAY: Duration = Duration::from_millis(4);

/// How long [`finish`] waits for running reads before it continues regardless.
const READERS_TIMEOUT: Duration = Duration::from_millis(3);

/// How long [`empty`] waits for the reads that it has cancelled.
const CANCEL_TIMEOUT: Duration = Duration::from_millis(500);

/// A WAL file larger than this many bytes (64 MiB) is truncated once it is backfilled and the writer is idle. While the
/// writer is busy, it shrinks by [`SHRINK_STEP_BYTES`] at each restart. A smaller file keeps its space for later writes.
pub const WAL_FILE_KEPT: u64 = 64 << 20;

/// How many bytes the WAL file shrinks by at a time. Small, because log syncs wait while a file system frees a lot of
/// space.
const SHRINK_STEP_BYTES: u64 = 4 << 20;

/// The size in bytes of a WAL frame's header.
const FRAME_HEADER: u64 = 24;
/// How the WAL is made durable: on macOS an ordinary fsync leaves it in the drive's cache.
const SYNC: i32 =
    if cfg!(target_os = "macos") { ffi::SQLITE_SYNC_FULL } else { ffi::SQLITE_SYNC_NORMAL };

/// Backfills the WAL into the database file. Owns a connection; use it on its own thread.
#[derive(Debug)]
pub struct Checkpointer {
    connection: VfsConnection,
    metadata: Metadata,
    gauge: WalGauge,
    /// How many frames the WAL had when backfilling fell behind the writer; `None` once it has caught up.
    behind_since: Option<u64>,
}

/// The outcome of [`Checkpointer::backfill`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Backfill {
    /// Frames in the WAL.
    pub frames: u64,
    /// How many of the WAL's frames are durably in the database file.
    pub backfilled: u64,
    /// Whether so few frames are left that the writer can copy the rest (`Writer::finish_checkpoint`).
    pub nearly_done: bool,
    /// Whether the backfill stopped because a reader uses an older frame.
    pub pinned: bool,
}

/// The outcome of the last step of a checkpoint.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct CheckpointOutcome {
    /// Frames in the WAL.
    pub frames: u64,
    /// Whether all frames are backfilled and no reader uses the WAL, so that the next commit restarts the WAL.
    pub restarts: bool,
    /// Whether the WAL file exceeded the size limit and was truncated.
    pub emptied: bool,
    /// How long the writer and new readers were held up.
    pub pause: Duration,
}

/// The size of the WAL as of the writer's last commit, shared by writer and checkpointer. It outlives
/// them when the file is replaced.
#[derive(Clone, Debug)]
pub(crate) struct WalGauge(Arc<Gauge>);

#[derive(Debug)]
struct Gauge {
    frames: AtomicU64,
    frame_bytes: AtomicU64,
    is_throttled: AtomicBool,
    /// When the WAL has more frames than this, the writer waits for the running backfill.
    frames_max: AtomicU64,
    /// Whether the last call of [`finish`] found too much to copy.
    was_deferred: AtomicBool,
    wal: OpenFile,
    database: OpenFile,
    /// Held while VACUUM has cleared the file's header, or is about to: nothing may be backfilled then.
    vacuum_lock: Mutex<()>,
}

/// A file that the writer has open.
#[derive(Debug)]
struct OpenFile {
    path: PathBuf,
    /// The inode number; 0 if unknown.
    inode: AtomicU64,
}

impl OpenFile {
    fn new(path: PathBuf) -> Self {
        Self { path, inode: AtomicU64::new(0) }
    }

    fn record_opened(&self) {
        let inode = fs::metadata(&self.path).map_or(0, |file| file.ino());
        self.inode.store(inode, Ordering::Relaxed);
    }

    /// Whether the path no longer refers to the file that was opened.
    fn is_lost(&self) -> bool {
        let own_inode = self.inode.load(Ordering::Relaxed);
        own_inode != 0
            && match fs::metadata(&self.path) {
                Ok(file) => file.ino() != own_inode,
                Err(error) => error.kind() == io::ErrorKind::NotFound,
            }
    }
}

impl WalGauge {
    /// Creates the gauge for this database's WAL.
    pub(crate) fn new(database: &Path) -> Self {
        let (frames, frame_bytes, is_throttled, was_deferred) = Default::default();
        let vacuum_lock = Mutex::default();
        Self(Arc::new(Gauge {
            frames,
            is_throttled,
            frames_max: AtomicU64::new(u64::MAX),
            was_deferred,
            frame_bytes,
            wal: OpenFile::new(crate::file::sibling_path(database, "-wal")),
            database: OpenFile::new(database.to_owned()),
            vacuum_lock,
        }))
    }

    /// Prevents backfilling until the value returned is dropped.
    pub(crate) fn block_backfill(&self) -> MutexGuard<'_, ()> {
        // The mutex guards no data.
        lock(&self.0.vacuum_lock)
    }

    fn file_bytes(&self) -> u64 {
        fs::metadata(&self.0.wal.path).map_or(0, |file| file.len())
    }

    /// Whether the WAL was removed or replaced.
    pub(crate) fn is_wal_lost(&self) -> bool {
        self.0.wal.is_lost()
    }

    /// The path of the database file, if the file was removed or replaced.
    pub(crate) fn lost_database(&self) -> Option<&Path> {
        self.0.database.is_lost().then_some(&self.0.database.path)
    }

    /// Updates the gauge at each commit of `writer`, and tells the listeners.
    ///
    /// # Errors
    /// SQLite reports an error.
    pub(crate) fn follow(
        &self,
        writer: &mut Connection,
        listeners: &Listeners,
    ) -> Result<(), SqliteError> {
        let page_size: i64 = writer.pragma_query_value(None, "page_size", |row| row.get(0))?;
        let (frames, _) = checkpoint(writer, ffi::SQLITE_CHECKPOINT_NOOP)?;
        self.0.wal.record_opened();
        self.0.database.record_opened();
        self.0.frames.store(frames, Ordering::Relaxed);
        self.0.frame_bytes.store(page_size.unsigned_abs() + FRAME_HEADER, Ordering::Relaxed);
        let gauge = Arc::clone(&self.0);
        Ok(listeners.follow(writer, move |frames| {
            gauge.frames.store(frames, Ordering::Relaxed);
            if gauge.is_throttled.load(Ordering::Relaxed) {
                std::thread::sleep(THROTTLE_DELAY);
            }
            let is_ahead = || frames > gauge.frames_max.load(Ordering::Relaxed);
            if is_ahead() {
                tracing::warn!(
                    component = "db-checkpoint",
                    "writes wait for a checkpoint: they change pages faster than the disk stores them, and the WAL has reached -limit-wal-bytes. Write less, or use a faster disk"
                );
            }
            while is_ahead() {
                std::thread::sleep(THROTTLE_DELAY);
            }
        })?)
    }
}

/// The size of the WAL. Clones show the same WAL.
#[derive(Clone, Debug)]
pub struct WalSize {
    gauge: WalGauge,
}

impl WalSize {
    /// The bytes of the WAL in use as of the last commit. Cheap to read. The file may be larger: it is overwritten from
    /// its start, and it also holds frames of transactions that were not committed.
    pub fn bytes(&self) -> u64 {
        let Gauge { frames, frame_bytes, .. } = &*self.gauge.0;
        frames.load(Ordering::Relaxed) * frame_bytes.load(Ordering::Relaxed)
    }

    /// The bytes a page takes in the WAL, for the database that is currently open.
    pub fn frame_bytes(&self) -> u64 {
        self.gauge.0.frame_bytes.load(Ordering::Relaxed)
    }

    /// The size of the database file in bytes, as the file system reports it.
    pub fn database_file_bytes(&self) -> u64 {
        fs::metadata(&self.gauge.0.database.path).map_or(0, |file| file.len())
    }

    /// The page size of the database that is currently open.
    pub fn page_bytes(&self) -> u64 {
        self.frame_bytes().saturating_sub(FRAME_HEADER)
    }

    /// Whether the WAL or its database seems to be removed. Also true for a moment while the node itself replaces the
    /// database, so confirm it with `Writer::rescue`.
    pub fn seems_lost(&self) -> bool {
        self.gauge.is_wal_lost() || self.gauge.lost_database().is_some()
    }

    /// The size of the WAL file in bytes, as the file system reports it; 0 if there is none.
    pub fn file_bytes(&self) -> u64 {
        self.gauge.file_bytes()
    }
}

impl Checkpointer {
    /// Opens the connection. The database must be in WAL mode.
    ///
    /// # Errors
    /// SQLite reports an error.
    pub(crate) fn open(
        path: &Path,
        vfs: &Arc<Vfs>,
        gauge: &WalGauge,
        metadata: &Metadata,
    ) -> Result<Self, SqliteError> {
        let connection = connection::open_checkpointer(path, vfs)?;
        Ok(Self {
            connection,
            metadata: metadata.clone(),
            gauge: gauge.clone(),
            behind_since: None,
        })
    }

    /// The size of the WAL, for callers that must not wait for a running checkpoint.
    pub fn wal_size(&self) -> WalSize {
        WalSize { gauge: self.gauge.clone() }
    }

    /// See [`WalSize::bytes`].
    #[cfg(test)]
    pub(crate) fn wal_bytes(&self) -> u64 {
        self.wal_size().bytes()
    }

    /// Copies frames into the database file and syncs it, in rounds, until few are left, a reader prevents more, or the
    /// writer is faster. Spreads its writes to the disk over time.
    ///
    /// # Errors
    /// A local failure (disk full, I/O). Nothing is lost: the frames are still in the WAL.
    pub fn backfill(&mut self) -> Result<Backfill, LocalError> {
        self.backfill_within(u64::MAX)
    }

    /// Like [`Self::backfill`], but the writer waits once it has added `growth_max` bytes to the WAL, counted from the
    /// first backfill that did not catch up with it.
    ///
    /// # Errors
    /// Like [`Self::backfill`].
    pub fn backfill_within(&mut self, growth_max: u64) -> Result<Backfill, LocalError> {
        let _backfilling = match self.gauge.0.vacuum_lock.try_lock() {
            Ok(guard) => guard,
            Err(TryLockError::Poisoned(poisoned)) => poisoned.into_inner(),
            // VACUUM runs: try again later.
            Err(TryLockError::WouldBlock) => {
                let frames = self.gauge.0.frames.load(Ordering::Relaxed);
                return Ok(Backfill { frames, backfilled: 0, nearly_done: false, pinned: false });
            }
        };
        let gauge = &self.gauge.0;
        let frames = gauge.frames.load(Ordering::Relaxed);
        let since = self.behind_since.map_or(frames, |since| since.min(frames));
        let growth = growth_max / gauge.frame_bytes.load(Ordering::Relaxed).max(1);
        gauge.frames_max.store(since.saturating_add(growth), Ordering::Relaxed);
        let backfill = self.backfill_in_rounds();
        gauge.frames_max.store(u64::MAX, Ordering::Relaxed);
        gauge.is_throttled.store(false, Ordering::Relaxed);
        let is_behind =
            backfill.as_ref().is_ok_and(|backfill| !backfill.nearly_done && !backfill.pinned);
        self.behind_since = is_behind.then_some(since);
        backfill
    }

    fn backfill_in_rounds(&self) -> Result<Backfill, LocalError> {
        let mut before = None;
        for round in 1..=ROUNDS {
            write_back::write_back_in_chunks(&self.gauge.0.wal.path);
            let passive = || checkpoint(&self.connection, ffi::SQLITE_CHECKPOINT_PASSIVE);
            let (frames, backfilled) = write_back::with_paced_writes(passive)
                .flatten()
                .map_err(|error| error.into_local("checkpointing the write-ahead log"))?;
            // Otherwise the writer's last step would wait for all of this data to reach the disk.
            self.sync(ffi::SQLITE_FCNTL_FILE_POINTER, "syncing the database file")?;
            // The writer has committed more meanwhile.
            let frames = frames.max(self.gauge.0.frames.load(Ordering::Relaxed));
            let few = if round == ROUNDS { FINAL_STEP_FRAMES_MAX } else { FINAL_STEP_FRAMES };
            let nearly_done = frames - backfilled < few;
            let pinned = !nearly_done && before == Some(backfilled);
            before = Some(backfilled);
            let throttles =
                round + 1 >= THROTTLE_ROUND && frames - backfilled < 2 * FINAL_STEP_FRAMES_MAX;
            self.gauge.0.is_throttled.store(throttles, Ordering::Relaxed);
            if nearly_done || pinned || round == ROUNDS {
                return Ok(Backfill { frames, backfilled, nearly_done, pinned });
            }
        }
        unreachable!("the last round returns")
    }

    /// Makes everything durable that is committed at this moment, and returns the last entry covered: the log may be
    /// purged up to it, whatever happens next. `None` if no entry was ever applied.
    ///
    /// # Errors
    /// A local failure: nothing may be purged then.
    pub fn make_durable(&mut self) -> Result<Option<EntryId>, LocalError> {
        let doing = "making the database durable";
        write_back::write_back_in_chunks(&self.gauge.0.wal.path);
        let local = |error: SqliteError| error.into_local(doing);
        // While this read transaction is open, the frames it sees cannot be overwritten. So the syncs below cover what
        // was read.
        let (transaction, state) = state::retry_until_marked(|| {
            let transaction = self.connection.unchecked_transaction()?;
            let state = state::read(&transaction, &self.metadata)?;
            Ok(state.map(|state| (transaction, state)))
        })
        .map_err(local)?;
        // Frames already backfilled are synced in the database file before the WAL may restart; all others are in the
        // WAL.
        self.sync(ffi::SQLITE_FCNTL_JOURNAL_POINTER, doing)?;
        transaction.finish().map_err(|error| local(error.into()))?;
        if let Some(id) = state.applied {
            self.metadata.forget_before(id.index);
        }
        Ok(state.applied)
    }

    /// Copies the whole WAL into the database file, syncs that file, and truncates the WAL. Returns false if a reader
    /// or another process prevents this for longer than `timeout`; nothing is lost then.
    ///
    /// # Errors
    /// A local failure. Nothing is lost.
    pub(crate) fn truncate_wal(&self, timeout: Duration) -> Result<bool, SqliteError> {
        self.connection.busy_timeout(timeout)?;
        let emptied = checkpoint(&self.connection, ffi::SQLITE_CHECKPOINT_TRUNCATE);
        self.connection.busy_timeout(crate::limits::BUSY_TIMEOUT)?;
        // An emptied WAL has no frames. If something prevented it, some are left, or their number is unknown.
        let remaining = checkpoint(&self.connection, ffi::SQLITE_CHECKPOINT_NOOP)?;
        Ok(emptied? == (0, 0) && remaining == (0, 0))
    }

    /// Calls `xSync` of the database file or of the WAL.
    fn sync(&self, which: c_int, doing: &str) -> Result<(), LocalError> {
        sync_file(&self.connection, which).map_err(|error| error.into_local(doing))
    }

    /// Reads all pages in one read transaction, while the writer runs. Memory: 16 bytes for each page and one hash
    /// entry for each free page.
    ///
    /// # Errors
    /// A local failure.
    #[cfg(feature = "testing")]
    pub fn image(&mut self) -> Result<crate::Image, LocalError> {
        let image = crate::file::image::read_image(&self.connection, &self.metadata);
        image.map_err(|error| error.into_local("reading the pages of the database"))
    }
}

/// Runs the last step, on the writer's connection between two transactions: pauses new readers, waits briefly for
/// running ones, and copies the remaining frames. Also truncates a WAL file larger than `file_bytes_max`, if it has no
/// readers.
///
/// # Errors
/// A local failure. Nothing is lost.
pub(crate) fn finish(
    writer: &Connection,
    readers: &Readers,
    gauge: &WalGauge,
    file_bytes_max: u64,
) -> Result<CheckpointOutcome, LocalError> {
    let local = |error: SqliteError| error.into_local("checkpointing the write-ahead log");
    let started = Instant::now();
    // A large entry may have been committed since the backfill. Leave it to the next backfill, which runs concurrently
    // with the writer, but not twice in a row: the WAL must restart even if all entries are large.
    let (frames, backfilled) = checkpoint(writer, ffi::SQLITE_CHECKPOINT_NOOP).map_err(local)?;
    let was_deferred = gauge.0.was_deferred.swap(false, Ordering::Relaxed);
    if frames - backfilled > 2 * FINAL_STEP_FRAMES_MAX && !was_deferred {
        gauge.0.was_deferred.store(true, Ordering::Relaxed);
        return Ok(CheckpointOutcome {
            frames,
            restarts: false,
            emptied: false,
            pause: started.elapsed(),
        });
    }
    let hold = readers.hold(READERS_TIMEOUT);
    let (frames, backfilled) = checkpoint(writer, ffi::SQLITE_CHECKPOINT_PASSIVE).map_err(local)?;
    let restarts = frames == backfilled && hold.is_alone();
    let file = gauge.file_bytes();
    let emptied =
        restarts && file > file_bytes_max && try_truncate_wal(writer, gauge).map_err(local)?;
    if restarts && !emptied && file > WAL_FILE_KEPT {
        // The commit that restarts the WAL truncates its file to this length.
        let length = file.saturating_sub(SHRINK_STEP_BYTES).max(WAL_FILE_KEPT);
        connection::set_number(writer, "journal_size_limit", length.cast_signed())
            .map_err(local)?;
    }
    drop(hold);
    Ok(CheckpointOutcome { frames, restarts, emptied, pause: started.elapsed() })
}

/// Checkpoints the whole WAL on the writer's connection, and truncates the file. Returns whether that has succeeded.
///
/// # Errors
/// A local failure. Nothing is lost.
pub(crate) fn empty(
    writer: &Connection,
    readers: &Readers,
    gauge: &WalGauge,
    cancels_reads: bool,
) -> Result<bool, SqliteError> {
    // Two checkpoints cannot run at once.
    let _backfill_guard = gauge.block_backfill();
    readers.close_snapshots();
    // New reads wait only for what is left after this.
    checkpoint(writer, ffi::SQLITE_CHECKPOINT_PASSIVE)?;
    let _hold = readers.hold(READERS_TIMEOUT);
    if try_truncate_wal(writer, gauge)? {
        return Ok(true);
    }
    if !cancels_reads {
        return Ok(false);
    }
    readers.cancel_all(CANCEL_TIMEOUT);
    let deadline = Instant::now() + CANCEL_TIMEOUT;
    // A page reader ends its transaction on its own thread.
    while !try_truncate_wal(writer, gauge)? {
        if Instant::now() >= deadline {
            return Ok(false);
        }
        std::thread::sleep(READERS_TIMEOUT);
    }
    Ok(true)
}

/// Removes the size limit that [`finish`] has set. The WAL may have grown far beyond it, and may restart during
/// backfilling.
pub(crate) fn remove_size_limit(writer: &Connection) -> Result<(), LocalError> {
    connection::set_number(writer, "journal_size_limit", -1)
        .map_err(|error| error.into_local("beginning a checkpoint"))
}

/// Truncates a fully backfilled WAL, unless another process or a backup is reading from it.
fn try_truncate_wal(writer: &Connection, gauge: &WalGauge) -> Result<bool, SqliteError> {
    writer.busy_timeout(Duration::ZERO)?;
    let emptied = checkpoint(writer, ffi::SQLITE_CHECKPOINT_TRUNCATE);
    writer.busy_timeout(crate::limits::BUSY_TIMEOUT)?;
    emptied?;
    let is_empty = gauge.file_bytes() == 0;
    if is_empty {
        gauge.0.frames.store(0, Ordering::Relaxed);
    }
    Ok(is_empty)
}

/// Runs a checkpoint of the given kind and returns the number of frames in the WAL and of those backfilled. If another
/// connection runs a checkpoint at the same time, this one does nothing and returns no error.
pub(crate) fn checkpoint(connection: &Connection, kind: c_int) -> Result<(u64, u64), SqliteError> {
    // SAFETY: the handle is used below while the connection is borrowed.
    let database = unsafe { connection.handle() };
    let (mut frames, mut backfilled) = (0, 0);
    // SAFETY: both results are written before the return.
    let code = unsafe {
        ffi::sqlite3_wal_checkpoint_v2(
            database,
            c"main".as_ptr(),
            kind,
            &raw mut frames,
            &raw mut backfilled,
        )
    };
    // SQLITE_BUSY also sets the results; -1 means unknown.
    if code != ffi::SQLITE_OK && code & 0xff != ffi::SQLITE_BUSY {
        // SAFETY: the connection is alive.
        let code = unsafe { ffi::sqlite3_extended_errcode(database) };
        return Err(SqliteError { code, message: ffi::code_to_str(code).to_owned() });
    }
    let frames = u64::try_from(frames).unwrap_or_default();
    Ok((frames, u64::try_from(backfilled).unwrap_or_default().min(frames)))
}

/// Copies all of the WAL into the database file, and syncs that. Fails if a reader keeps frames from being copied.
pub(crate) fn checkpoint_all(writer: &Connection) -> Result<(), SqliteError> {
    let (frames, backfilled) = checkpoint(writer, ffi::SQLITE_CHECKPOINT_FULL)?;
    sync_file(writer, ffi::SQLITE_FCNTL_FILE_POINTER)?;
    if backfilled < frames {
        let message = "database is locked".to_owned();
        return Err(SqliteError { code: ffi::SQLITE_BUSY, message });
    }
    Ok(())
}

/// Calls `xSync` of one of a connection's own files.
fn sync_file(connection: &Connection, which: c_int) -> Result<(), SqliteError> {
    let failed = |code: c_int| SqliteError { code, message: ffi::code_to_str(code).to_owned() };
    let mut file: *mut ffi::sqlite3_file = ptr::null_mut();
    // SAFETY: the handle is used below while the connection is borrowed.
    let database = unsafe { connection.handle() };
    let place = (&raw mut file).cast::<c_void>();
    // SAFETY: this file control writes a pointer to the given address.
    let code = unsafe { ffi::sqlite3_file_control(database, c"main".as_ptr(), which, place) };
    if code != ffi::SQLITE_OK {
        return Err(failed(code));
    }
    if file.is_null() {
        return Ok(());
    }
    // SAFETY: a file of the connection, alive as long as it.
    let methods = unsafe { (*file).pMethods };
    if methods.is_null() {
        // Not opened yet, so nothing was written through any connection of this process.
        return Ok(());
    }
    // SAFETY: an open file has methods.
    let Some(sync) = (unsafe { (*methods).xSync }) else { return Ok(()) };
    // SAFETY: the file's own method; syncing takes no lock and may run concurrently with writes.
    let code = unsafe { sync(file, SYNC) };
    if code == ffi::SQLITE_OK { Ok(()) } else { Err(failed(code)) }
}

#[cfg(test)]
mod tests;
