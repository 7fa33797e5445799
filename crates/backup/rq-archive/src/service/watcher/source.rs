//! Notices changes to a database without reading its pages, and keeps the database open only while that pays.
//!
//! An open database knows which pages each commit has written, but takes memory and descriptors. A closed one must be
//! read completely after its next change.

use std::{
    fs, io,
    os::unix::fs::MetadataExt as _,
    path::Path,
    sync::Arc,
    thread,
    time::{Duration, Instant, SystemTime},
};

use jiff::Timestamp;
use rq_sqlite::{TrackedSnapshot, WatchedDatabase};
use rustix::process::{Resource, getrlimit};

use crate::{
    Error,
    service::{POLL_INTERVAL, plain::PlainFile},
};

/// A larger database stays open.
const REREAD_BYTES_MAX: u64 = 64 << 20;
/// How long a smaller database stays open after a change.
const LINGER_TIME: Duration = Duration::from_secs(10);
/// With more open databases, the smaller ones are closed as soon as they are idle.
const LINGERING_MAX: usize = 128;
/// An open database takes ten descriptors. As many again are left for uploads and restore tests.
const DESCRIPTORS_PER_DATABASE: u64 = 20;
/// The longest tick of a file system's clock that has fractions of seconds.
const CLOCK_TICK: Duration = Duration::from_millis(50);

/// The attributes that change when a file does.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) struct FileStamp {
    /// The inode number and, because that is reused, the creation time.
    identity: (u64, Option<SystemTime>),
    pub(super) bytes: u64,
    changed: Timestamp,
}

/// The attributes of a database and its WAL. Readers create and delete an empty WAL, which counts as missing.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) struct DatabaseStamp {
    database: FileStamp,
    wal: Option<FileStamp>,
}

/// A database from which snapshots are taken.
#[derive(Default)]
pub(super) struct Source {
    /// The connections, and a token by which open databases are counted.
    open: Option<(Box<WatchedDatabase>, Arc<()>)>,
    /// The attributes just before the last snapshot, and its time; `None` if that snapshot was not recorded.
    pub(super) recorded: Option<(DatabaseStamp, Instant)>,
    last_change: Option<Instant>,
    /// Whether the file may be another than the archived one.
    pub(super) may_be_new: bool,
    /// The size of the database when it was found; 0 once a snapshot has been recorded.
    pub(super) initial_bytes: u64,
}

impl FileStamp {
    pub(super) fn of(path: &Path) -> io::Result<Self> {
        fs::metadata(path).map(|file| Self::new(&file, file.ctime(), file.ctime_nsec()))
    }

    /// Uses the `mtime`, because under root each new connection changes the `ctime` of the WAL.
    fn of_wal(path: &Path) -> io::Result<Self> {
        fs::metadata(path).map(|file| Self::new(&file, file.mtime(), file.mtime_nsec()))
    }

    fn new(file: &fs::Metadata, seconds: i64, nanoseconds: i64) -> Self {
        let changed =
            Timestamp::new(seconds, nanoseconds.try_into().unwrap_or_default()).unwrap_or_default();
        Self { identity: (file.ino(), file.created().ok()), bytes: file.len(), changed }
    }

    pub(super) fn age(&self) -> Duration {
        Timestamp::now().duration_since(self.changed).unsigned_abs()
    }

    /// Whether the file system's clock has advanced, so that the next change will get another time.
    pub(super) fn is_settled(&self) -> bool {
        let is_precise = self.changed.subsec_nanosecond() != 0;
        self.age() > if is_precise { CLOCK_TICK } else { Duration::from_millis(2100) }
    }
}

impl DatabaseStamp {
    pub(super) fn of(path: &Path) -> io::Result<Self> {
        let mut wal = path.as_os_str().to_owned();
        wal.push("-wal");
        // In this order, a checkpoint cannot move a commit out of sight.
        let wal = FileStamp::of_wal(Path::new(&wal)).ok().filter(|wal| wal.bytes > 0);
        Ok(Self { database: FileStamp::of(path)?, wal })
    }
}

impl Source {
    pub(super) fn new(initial_bytes: u64) -> Self {
        Self { initial_bytes, ..Self::default() }
    }

    /// See [`WatchedDatabase::yield_to_checkpoint`].
    pub(super) fn yield_to_checkpoint(&mut self) -> bool {
        self.open.as_mut().is_some_and(|(open, _)| open.yield_to_checkpoint())
    }

    /// Whether the database may differ from the last recorded snapshot. `current` was taken before this call.
    pub(super) fn has_changed(&self, current: Option<DatabaseStamp>) -> bool {
        self.recorded.is_none_or(|(stamp, _)| Some(stamp) != current)
            || self.open.as_ref().is_some_and(|(open, _)| open.has_new_commits())
    }

    pub(super) fn has_abandoned_wal(&self) -> bool {
        self.open.as_ref().is_some_and(|(open, _)| open.has_abandoned_wal())
    }

    /// Whether the database is open, and should be closed unless it has changed.
    pub(super) fn is_expendable(&self) -> bool {
        let (Some((open, token)), Some((stamp, _))) = (&self.open, self.recorded) else {
            return false;
        };
        let lingers = Arc::strong_count(token) <= LINGERING_MAX
            && !self.lacks_descriptors()
            && self.last_change.is_some_and(|time| time.elapsed() < LINGER_TIME);
        // Nothing would empty the WAL of a closed database.
        let awaits_emptying = open.would_leave_wal() && !self.lacks_descriptors();
        !lingers
            && !awaits_emptying
            && open.can_reopen()
            && stamp.database.bytes <= REREAD_BYTES_MAX
            && stamp.database.is_settled()
            && stamp.wal.iter().all(FileStamp::is_settled)
    }

    /// If descriptors are scarce, waits for the last change to settle, so that the database can be closed before the
    /// next one is opened.
    pub(super) fn settle_if_descriptors_are_scarce(&self) {
        if self.lacks_descriptors() && !self.is_expendable() {
            thread::sleep(CLOCK_TICK);
        }
    }

    fn lacks_descriptors(&self) -> bool {
        let count = self.open.as_ref().map_or(0, |(_, token)| Arc::strong_count(token) as u64);
        let limit = getrlimit(Resource::Nofile).current;
        limit.is_some_and(|limit| count * DESCRIPTORS_PER_DATABASE > limit)
    }

    /// Opens the database, unless it is open.
    pub(super) fn open(&mut self, file: &PlainFile, token: &Arc<()>) -> Result<(), Error> {
        if self.open.is_none() {
            let current =
                FileStamp::of(&file.path).map_err(|error| Error::Database(error.to_string()))?;
            if self.recorded.is_some_and(|(stamp, _)| stamp.database.identity != current.identity) {
                self.may_be_new = true;
                file.expect_replacement();
            }
            self.open = Some((Box::new(file.open_current_file()?), Arc::clone(token)));
        }
        Ok(())
    }

    /// Empties a WAL that no other program uses, as SQLite would have done without this process.
    pub(super) fn empty_abandoned_wal(&mut self) {
        /// Two polls empty the WAL, and two more allow for a change in between.
        const POLLS: usize = 4;
        let Some((open, _)) = self.open.as_mut().filter(|(open, _)| open.has_abandoned_wal())
        else {
            return;
        };
        open.poll();
        thread::sleep(POLL_INTERVAL);
        (1..POLLS).for_each(|_| open.poll());
    }

    pub(super) fn snapshot(
        &mut self,
        file: &PlainFile,
        token: &Arc<()>,
    ) -> Result<TrackedSnapshot, Error> {
        let began = Instant::now();
        self.open(file, token)?;
        self.empty_abandoned_wal();
        let stamp = DatabaseStamp::of(&file.path).ok();
        if self.recorded.is_some_and(|(recorded, _)| Some(recorded) != stamp) {
            self.last_change = Some(began);
        }
        self.recorded = stamp.zip(Some(began));
        file.history.moment(&mut self.open.as_mut().expect("the database is open").0)
    }

    /// Closes a database that [`Self::is_expendable`]. If the last other process has closed it in
    /// the meantime, this one has kept it from removing the WAL, so another snapshot becomes due.
    pub(super) fn close_expendable(&mut self) {
        let can_stay_open = !self.lacks_descriptors();
        let has_left_wal = self.open.take().is_some_and(|(open, _)| open.close());
        if has_left_wal && can_stay_open {
            self.recorded = None;
        }
    }

    /// Closes the database. `is_shared` says whether this process may have other connections to it.
    pub(super) fn close(&mut self, is_shared: bool) {
        if let Some((open, _)) = self.open.take().filter(|_| !is_shared) {
            open.close();
        }
    }
}
