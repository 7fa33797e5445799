//! Tracks the pages of a database that another program writes.
//!
//! A read transaction, the *guard*, is always open, and is never newer than the frames that have been examined. SQLite
//! therefore cannot checkpoint a frame and restart the WAL before this module knows its page number. For the same
//! reason the other program's checkpoints never complete, so this module runs them, and holds the write lock during
//! their last step.
//!
//! The guard also keeps SQLite from removing the WAL when the other program closes the database. A file that is then
//! copied or moved into place would be combined with that WAL, so this module empties it, and resets its index.
//! It disconnects for that, and holds a lease that keeps other connections out (`usage`).

use std::{
    fs,
    os::unix::fs::MetadataExt as _,
    path::Path,
    time::{Duration, Instant},
};

use rq_sql::sqlite_messages::is_nonconforming_row;
use rusqlite::{OpenFlags, ffi};

use crate::{
    checkpoint::checkpoint,
    connection::{self, VfsConnection},
    error::{LocalError, LocalKind, SqliteError, local_error},
    file::sums::Sums,
    pages::{
        replacement::{FileChange, FileReplacement, Observation},
        tracker::{TrackedSnapshot, Tracker},
        usage::FileUsage,
        wal_index::{IndexPin, WalIndex, WalState},
    },
    read::page_reader::{PageReadError, PageReader},
    read::readers::Readers,
};

/// From this many frames on the WAL is checkpointed, as SQLite does by default.
const CHECKPOINT_FRAMES: u32 = 1000;
/// How long a checkpoint tries to get the write lock.
const LOCK_TIMEOUT: Duration = Duration::from_millis(200);
/// The pause between two tries. Short, because a busy writer leaves only short gaps.
const LOCK_PAUSE: Duration = Duration::from_micros(100);

/// A database up to this size is also compared after a checkpoint, which may have hidden another write to the file.
const COMPARED_BYTES_MAX: u64 = 16 << 20;
/// How long a new file must stay unchanged before it is read.
const SETTLING_TIME: Duration = Duration::from_secs(1);
/// How often a database that is open elsewhere without locks is checked again.
const USAGE_INTERVAL: Duration = Duration::from_millis(900);

const OPERATION: &str = "watching the database";
const NOT_IN_WAL_MODE: &str =
    "it is not in WAL mode: run PRAGMA journal_mode = WAL on it once, or use --enable-wal";
const REPLACED: &str = "the file has been replaced or overwritten";
const MIXED: &str = "the file has been replaced or overwritten, but its WAL has changes to the former file, and SQLite \
    would mix the two. Nothing is archived until you stop the application, delete the -wal and -shm files, and put the \
    new file in place again";

/// A database in WAL mode that another program writes. Its content is never changed from here.
#[derive(Debug)]
pub struct WatchedDatabase {
    tracker: Tracker,
    /// The open database, or why it was closed.
    open: Result<OpenDatabase, PageReadError>,
    replacement: Option<FileReplacement>,
}

/// The connections to a watched database, and what they have seen.
#[derive(Debug)]
struct OpenDatabase {
    readers: Readers,
    guard: PageReader,
    /// A former guard, which is reused because opening a connection costs more than a small snapshot.
    spare: Option<PageReader>,
    locker: VfsConnection,
    checkpointer: VfsConnection,
    index: WalIndex,
    observation: Observation,
    /// The observation of the last poll.
    polled: Option<Observation>,
    /// The most serious change since the pages were last known to match their checksums.
    change: FileChange,
    /// The state of the WAL at the last change, in case that was a replacement.
    suspicion: FileReplacement,
    /// The number of frames in the WAL at the last snapshot.
    frames: u32,
    /// The number of frames in the WAL after the last complete checkpoint.
    checkpointed: u32,
    /// The WAL just before the last snapshot.
    recorded: Option<WalState>,
    /// Whether the database had other connections just before these were opened.
    usage: FileUsage,
    /// When a reconnection last found other connections.
    found_in_use: Option<Instant>,
}

impl WatchedDatabase {
    /// Opens the database.
    ///
    /// # Errors
    /// The file is missing, is not a database, or is not in WAL mode.
    pub fn open(path: &Path, scratch: &Path) -> Result<Self, PageReadError> {
        let open = OpenDatabase::new(Readers::of_file(path, scratch)?, &IndexPin::take(path))?;
        Ok(Self { tracker: Tracker::new(&open.readers), open: Ok(open), replacement: None })
    }

    /// Opens the file that has replaced a watched one.
    ///
    /// # Errors
    /// As for [`Self::open`], or the file is incomplete, damaged, or has the WAL of the former file.
    pub fn open_after(
        replacement: FileReplacement,
        path: &Path,
        scratch: &Path,
    ) -> Result<Self, PageReadError> {
        if replacement.is_mixed(path) {
            return Err(refusal(MIXED));
        }
        let mut watched = Self::open(path, scratch)?;
        std::thread::sleep(SETTLING_TIME);
        let open = watched.open.as_mut().map_err(|error| error.clone())?;
        open.check_integrity()?;
        if open.observe()? >= FileChange::Unexplained {
            return Err(refusal(REPLACED));
        }
        Ok(watched)
    }

    /// Switches a database to WAL mode, unless it has that mode.
    ///
    /// # Errors
    /// The file is not a writable database, or another program keeps it locked.
    pub fn enable_wal(path: &Path, scratch: &Path) -> Result<(), PageReadError> {
        let readers = Readers::of_file(path, scratch)?;
        let enable = || -> Result<(), SqliteError> {
            let connection =
                connection::open(path, OpenFlags::SQLITE_OPEN_READ_WRITE, readers.file().1)?;
            Ok(connection.query_row("PRAGMA journal_mode = WAL", [], |_| Ok(()))?)
        };
        let pin = IndexPin::take(path);
        let enabled = enable();
        pin.release();
        enabled.map_err(|error| error.into_local("enabling WAL mode").into())
    }

    /// The size of a database that this process has not opened, with the commits in its WAL.
    ///
    /// # Errors
    /// The file is missing, or is not a database.
    pub fn bytes_of(path: &Path, scratch: &Path) -> Result<u64, PageReadError> {
        read_once(path, scratch, |reader| {
            let snapshot = reader.begin()?;
            Ok(u64::from(snapshot.page_size) * u64::from(snapshot.page_count))
        })
    }

    /// The checksum of a database that this process has not opened. Runs no checkpoint.
    ///
    /// # Errors
    /// The file is missing, or is not a database.
    pub fn checksum_of(path: &Path, scratch: &Path) -> Result<u64, PageReadError> {
        read_once(path, scratch, |reader| {
            let snapshot = reader.begin()?;
            let mut sums = Sums::default();
            sums.resize(snapshot.page_size, snapshot.page_count);
            reader.read(1..=snapshot.page_count, |number, data| sums.set(number, data))?;
            Ok(sums.total())
        })
    }

    /// Whether the database can be closed and opened again without a risk to the other program.
    pub fn can_reopen(&self) -> bool {
        !self.open.as_ref().is_ok_and(|open| open.usage == FileUsage::Unknown)
    }

    /// Advances the guard if another program is running a checkpoint, which may hold the write lock
    /// while it waits for the guard. Returns whether to call this again soon.
    pub fn yield_to_checkpoint(&mut self) -> bool {
        let Ok(open) = &mut self.open else { return false };
        // After a failure the former guard stays, and the next snapshot reports the cause.
        open.index.has_other_checkpointer() && open.advance_guard().is_ok()
    }

    /// Whether a commit has followed the last snapshot, or is in progress. Reads no page.
    pub fn has_new_commits(&self) -> bool {
        let Ok(open) = &self.open else { return true };
        let end = |wal: WalState| (wal.salt, wal.frames);
        // In this order, a transaction that ends between the two checks is noticed.
        open.index.has_other_writer()
            || open.recorded.is_none()
            || open.index.state().ok().map(end) != open.recorded.map(end)
    }

    /// Whether the other programs seem to have left a WAL that [`Self::poll`] would empty.
    pub fn has_abandoned_wal(&self) -> bool {
        self.open.as_ref().is_ok_and(OpenDatabase::may_be_abandoned)
    }

    /// Whether the WAL has commits, and no other process is known to remove it when it closes the database.
    pub fn would_leave_wal(&self) -> bool {
        self.open.as_ref().is_ok_and(|open| open.index.is_left_with_frames())
    }

    /// Closes the database with all its descriptors. This process must have no other connection to the database, not
    /// even that of a snapshot, because that connection would lose its locks.
    ///
    /// Returns whether that has left a WAL, as defined by [`Self::would_leave_wal`].
    pub fn close(self) -> bool {
        drop(self.tracker);
        let Ok(index) = self.open.map(|open| open.index) else { return false };
        let has_left_wal = index.is_left_with_frames();
        index.release();
        has_left_wal
    }

    /// What [`Self::open_after`] needs, once the file has been replaced or overwritten.
    pub fn replacement(&self) -> Option<FileReplacement> {
        self.replacement
    }

    /// Closes a file that was replaced, and empties the WAL if no other process has the database open. That takes
    /// several calls without a change between them. The next snapshot reports any failure.
    pub fn poll(&mut self) {
        self.yield_to_checkpoint();
        let open = std::mem::replace(&mut self.open, Err(PageReadError::Interrupted));
        self.open = open.and_then(|mut open| {
            let is_trusted = open.observe()? < FileChange::Unexplained;
            let is_idle = open.polled.replace(open.observation) == Some(open.observation);
            if !is_trusted || !is_idle || !open.may_be_abandoned() {
                return Ok(open);
            }
            self.empty_wal(open)
        });
        self.close_if_replaced();
    }

    /// Takes a snapshot of the database. Call this often, and drop the result soon, because the WAL grows meanwhile.
    ///
    /// # Errors
    /// The file cannot be read, or has been replaced. Open it again.
    pub fn moment(&mut self) -> Result<TrackedSnapshot, PageReadError> {
        let open = self.open.as_mut().map_err(|error| error.clone())?;
        let snapshot = open.snapshot(&mut self.tracker);
        if snapshot.is_err() && open.observe()? == FileChange::Unexplained {
            open.change = FileChange::Replaced;
        }
        self.close_if_replaced();
        self.open.as_ref().map_err(Clone::clone).and(snapshot)
    }

    /// Checkpoints and empties the WAL, unless the database is open elsewhere.
    fn empty_wal(&mut self, open: OpenDatabase) -> Result<OpenDatabase, PageReadError> {
        let wal = open.observation.wal;
        let mut open = self.reconnect(open)?;
        // A transaction that has begun since the reconnection sees all of these frames, so copying
        // them is safe even if that transaction has lost its locks.
        if open.usage == FileUsage::Unused
            && open.observation.wal == wal
            && open.copy_frames().is_ok()
            && open.observe()? < FileChange::Unexplained
        {
            open = self.reconnect(open)?;
        }
        if open.usage != FileUsage::Unused || open.observation.wal.salt == wal.salt {
            open.found_in_use = Some(Instant::now());
        }
        Ok(open)
    }

    /// Reconnects, which shows whether the database is open elsewhere. If not, a checkpointed WAL
    /// is emptied, and so is its index, which would impose its size on a new file.
    fn reconnect(&mut self, open: OpenDatabase) -> Result<OpenDatabase, PageReadError> {
        let (readers, before, change) = (open.readers.clone(), open.observation, open.change);
        let recorded = open.recorded;
        drop(open);
        let pin = IndexPin::retake(readers.file().0, before.wal);
        let open = OpenDatabase::new(readers, &pin).map_err(|error| {
            self.replacement = Some(FileReplacement::default());
            refusal(&format!("the file may have been replaced or overwritten: {error}"))
        })?;
        let mut open = OpenDatabase { change, ..open };
        if open.observation.wal == before.wal {
            open.recorded = recorded;
            if before.wal.frames > 0 {
                // The WAL is untouched, so it explains no change of the database file.
                open.observation = before;
                open.observe()?;
                return Ok(open);
            }
        } else if pin.is_reset && before.has_precise_times() {
            // The time of the database file shows whether a checkpoint has followed the reset.
        } else if before.wal.frames > 0 && open.observation.wal.salt != before.wal.salt {
            // The WAL has restarted while there was no guard.
            self.tracker = Tracker::new(&open.readers);
        }
        if open.observation.database != before.database {
            let ([database, _, index], [former_database, _, former_index]) =
                (open.observation.inodes(), before.inodes());
            // A program that has written while there was no guard has either used the index or deleted it.
            if database == former_database
                && (index != former_index || open.observation.wal.page_count > 0)
            {
                self.tracker = Tracker::new(&open.readers);
            } else {
                open.change = FileChange::Replaced;
            }
        }
        Ok(open)
    }

    fn close_if_replaced(&mut self) {
        if let Ok(open) = &self.open
            && open.change == FileChange::Replaced
        {
            let is_mixed = open.suspicion.is_mixed(open.readers.file().0);
            self.replacement = Some(open.suspicion);
            open.readers.page_readers().close_all();
            self.open = Err(refusal(if is_mixed { MIXED } else { REPLACED }));
        }
    }
}

impl OpenDatabase {
    fn new(readers: Readers, pin: &IndexPin) -> Result<Self, PageReadError> {
        let path = readers.file().0;
        let inode = inode(path)?;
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
            return Err(PageReadError::NotInWalMode(unusable_file(NOT_IN_WAL_MODE)));
        }
        let mut guard = readers.page_reader()?;
        guard.begin()?;
        let frames = guard.report_frames(readers.listeners())?;
        let failed = |error| local_error(OPERATION, &error);
        let index = WalIndex::open(path).map_err(failed)?;
        let observation = Observation::take(path, &index).map_err(failed)?;
        if observation.inodes()[0] != Some(inode) {
            return Err(refusal(REPLACED));
        }
        let usage =
            if index.usage() == FileUsage::Unknown { FileUsage::Unknown } else { pin.usage };
        Ok(Self {
            readers,
            guard,
            locker,
            checkpointer,
            index,
            observation,
            polled: None,
            change: FileChange::None,
            suspicion: FileReplacement::default(),
            frames,
            checkpointed: 0,
            recorded: None,
            spare: None,
            usage,
            found_in_use: None,
        })
    }

    /// Whether the WAL or its index has content, and it is time to check for other connections.
    fn may_be_abandoned(&self) -> bool {
        let has_content = |wal: WalState| {
            wal.frames > 0 || (wal.page_count > 0 && self.observation.has_precise_times())
        };
        self.usage != FileUsage::Unknown
            && self.found_in_use.is_none_or(|time| time.elapsed() >= USAGE_INTERVAL)
            && !self.index.has_other_user()
            && self.index.state().is_ok_and(has_content)
    }

    /// Examines the files, and returns the updated [`Self::change`].
    fn observe(&mut self) -> Result<FileChange, PageReadError> {
        let now = Observation::take(self.readers.file().0, &self.index)
            .map_err(|error| local_error(OPERATION, &error))?;
        let before = std::mem::replace(&mut self.observation, now);
        let change = now.change_since(&before);
        if change == FileChange::None {
            return Ok(self.change);
        }
        let is_wal_older = now.has_only_older_frames(&before);
        let wal = if is_wal_older { now.wal } else { before.wal };
        self.suspicion.stale_wal = (wal.frames > 0).then_some(wal.salt);
        self.change = self.change.max(change);
        if is_wal_older && now.inodes()[0] != before.inodes()[0] && !self.index.has_other_user() {
            // The connections still have the former file, to which the frames belong. A failure leaves a stale WAL,
            // which is reported.
            self.guard.end();
            drop(checkpoint(&self.checkpointer, ffi::SQLITE_CHECKPOINT_TRUNCATE));
        }
        Ok(self.change)
    }

    fn snapshot(&mut self, tracker: &mut Tracker) -> Result<TrackedSnapshot, PageReadError> {
        match self.observe()? {
            FileChange::None | FileChange::Checkpointed => self.limit_wal()?,
            // A checkpoint could write the frames into another database.
            FileChange::Unexplained => {}
            FileChange::Replaced => return Err(refusal(REPLACED)),
        }
        tracker.prepare(false)?;
        self.recorded = Some(self.observation.wal);
        self.frames = tracker.cut_external()?;
        let mut snapshot = tracker.finish()?;
        let must_compare = match self.observe()? {
            FileChange::None => false,
            FileChange::Checkpointed => snapshot.sums.bytes() <= COMPARED_BYTES_MAX,
            FileChange::Unexplained => true,
            FileChange::Replaced => return Err(refusal(REPLACED)),
        };
        if must_compare && !matches_checksums(&mut snapshot)? {
            self.change = FileChange::Replaced;
            return Err(refusal(REPLACED));
        }
        self.change = FileChange::None;
        Ok(snapshot)
    }

    /// Advances the guard, and checkpoints the WAL if it has grown large. The file keeps its size,
    /// because truncating it would break a transaction that has lost its locks.
    fn limit_wal(&mut self) -> Result<(), PageReadError> {
        self.advance_guard()?;
        if self.observation.wal.attempted > self.observation.wal.copied {
            // A recovered index looks like a checkpoint in progress, which would explain every change.
            self.copy_frames()?;
        }
        if self.frames >= CHECKPOINT_FRAMES && self.frames != self.checkpointed {
            self.checkpoint()?;
        }
        Ok(())
    }

    fn check_integrity(&self) -> Result<(), PageReadError> {
        let check =
            self.locker.query_row("PRAGMA quick_check(1)", [], |row| row.get::<_, String>(0));
        match check.map_err(SqliteError::from) {
            Ok(result) if result == "ok" || is_nonconforming_row(&result) => Ok(()),
            Ok(problem) => Err(refusal(&format!("{REPLACED}, and is damaged: {problem}"))),
            // The schema needs a function or a collation of the application.
            Err(error) if error.code & 0xff == ffi::SQLITE_ERROR => Ok(()),
            Err(error) => Err(local(error)),
        }
    }

    fn advance_guard(&mut self) -> Result<(), PageReadError> {
        let mut next = self.spare.take().map_or_else(|| self.readers.page_reader(), Ok)?;
        next.begin()?;
        self.frames = next.report_frames(self.readers.listeners())?;
        // The new guard allows a checkpoint or a restart, which would erase the traces of the previous one.
        self.observe()?;
        self.spare.insert(std::mem::replace(&mut self.guard, next)).end();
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
        if self.change >= FileChange::Unexplained {
            return Ok(0);
        }
        let copied = checkpoint(&self.checkpointer, ffi::SQLITE_CHECKPOINT_PASSIVE);
        Ok(copied.map_err(local)?.1)
    }
}

/// Runs `read` on a connection of its own, and leaves no descriptor open.
fn read_once<T>(
    path: &Path,
    scratch: &Path,
    read: impl FnOnce(&mut PageReader) -> Result<T, PageReadError>,
) -> Result<T, PageReadError> {
    let pin = IndexPin::take(path);
    let result = read(&mut Readers::of_file(path, scratch)?.page_reader()?);
    pin.release();
    result
}

/// Whether every page has the checksum that the commits imply.
fn matches_checksums(snapshot: &mut TrackedSnapshot) -> Result<bool, PageReadError> {
    let (sums, mut is_equal) = (&snapshot.sums, true);
    snapshot.reader.read(1..=sums.page_count(), |number, data| {
        is_equal &= sums.get(number) == Some(sums.of(number, data));
    })?;
    Ok(is_equal)
}

fn inode(path: &Path) -> Result<u64, LocalError> {
    Ok(fs::metadata(path).map_err(|error| local_error(OPERATION, &error))?.ino())
}

fn local(error: SqliteError) -> PageReadError {
    error.into_local(OPERATION).into()
}

fn refusal(message: &str) -> PageReadError {
    unusable_file(message).into()
}

fn unusable_file(message: &str) -> LocalError {
    let (doing, message) = (OPERATION.to_owned(), message.to_owned());
    LocalError { kind: LocalKind::Io, doing, message, code: ffi::SQLITE_CANTOPEN }
}
