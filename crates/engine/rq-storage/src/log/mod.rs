//! The durable log of a node: records in segment files, plus vote and purge marker.
//!
//! [`Log`] is a handle that may be cloned and shared. A call that *changes* the log takes effect in memory at once.
//! It is made durable in the background, in the order of the calls, and its [`Completion`] is called then. So a
//! record can be read, and sent to other nodes, before it is on disk.
//!
//! | file | what |
//! |---|---|
//! | `record.rs`, `segment.rs`, `state.rs` | the bytes on disk, without any I/O in the first two |
//! | `shared.rs` | the log in memory, and the queue |
//! | `flusher.rs`, `batch.rs`, `prepare.rs`, `driver.rs` | making it durable, and on which thread |
//! | `reader.rs` | reading what is no longer in memory |
//! | `repair.rs` | opening after a crash |

mod batch;
mod driver;
mod flusher;
mod prepare;
mod reader;
mod record;
mod repair;
mod segment;
mod shared;
mod state;

#[cfg(test)]
mod crash;
#[cfg(test)]
mod tests;

use std::{
    collections::VecDeque,
    hash::{BuildHasher as _, RandomState},
    ops::Range,
    path::{Path, PathBuf},
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
};

use self::segment::HEADER_BYTES;
#[cfg(feature = "testing")]
pub use self::segment::decode_records;
use self::{
    driver::Driver,
    flusher::Flusher,
    prepare::{NextSegment, Preparer},
    shared::{Operation, ReadBudget, Shared, State},
};
pub use self::{
    driver::Execution,
    record::{Defect, Position, RECORD_BYTES_MAX, RECORD_HEADER_BYTES, Record},
    state::Vote,
};
use crate::{Error, files::Files};

/// Whether a directory holds a log, complete or not.
pub(crate) fn exists(files: &dyn Files, directory: &Path) -> Result<bool, Error> {
    repair::exists(files, directory)
}

/// Called exactly once: when an operation is durable, or when it has failed (it may still have
/// reached the disk then). Runs on the flusher's thread, so it must be quick and must not block.
/// Completions are called in the order of their operations, except that a purge may overtake others
/// while the log waits for disk space.
pub type Completion = Box<dyn FnOnce(Result<(), Error>) + Send>;

/// The default memory for durable records. Followers that keep up need far less; for those that lag, records are read
/// from the operating system's cache.
const CACHE_BYTES: usize = 4 << 20;

/// The settings of a log.
#[derive(Clone, Debug)]
pub struct LogOptions {
    /// The length of a segment file, in bytes; rounded up to whole pages. A record that needs more
    /// gets a segment of its own size. The log takes at least two segments of disk space.
    pub segment_bytes: u64,
    /// Memory for records that are already durable, in bytes. Older ones are read from disk.
    /// Records that are not durable yet stay in memory even beyond this limit, so callers of `append` must watch
    /// [`LogState::unflushed_bytes`].
    pub cache_bytes: usize,
    /// Which threads do the work.
    pub execution: Execution,
    /// Where the salts of segments come from.
    pub salts: Salts,
}

impl Default for LogOptions {
    /// 16 MiB segments, 4 MiB cache, threads, random salts.
    fn default() -> Self {
        Self {
            segment_bytes: 16 << 20,
            cache_bytes: CACHE_BYTES,
            execution: Execution::Threads,
            salts: Salts::Random,
        }
    }
}

/// A source of salts. A salt distinguishes the records of a segment from older data left in its disk blocks.
#[derive(Clone, Debug, Default)]
pub enum Salts {
    /// Salts come from the process's random hash keys. They guard against accidents, not against attackers.
    #[default]
    Random,
    /// Salts come from a counter that advances each time, for reproducible simulations.
    Seeded(Arc<AtomicU64>),
}

impl Salts {
    fn next(&self) -> u64 {
        match self {
            Self::Random => RandomState::new().hash_one(0_u8),
            Self::Seeded(seed) => seed
                .fetch_add(1, Ordering::Relaxed)
                .wrapping_add(1)
                .wrapping_mul(0x9e37_79b9_7f4a_7c15),
        }
    }
}

/// The current extent and size of a log.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct LogState {
    /// The index of the first record that can be read; equal to `next` if there is none.
    pub first: u64,
    /// The index that the next record must have. (A log that never held a record accepts any index.)
    pub next: u64,
    /// The last record, durable or not; the purged position if there is none.
    pub last: Option<Position>,
    /// The newest record that was purged.
    pub purged: Option<Position>,
    /// The length of all segment files in use, in bytes.
    pub bytes_on_disk: u64,
    /// The bytes of records that are not durable yet.
    pub unflushed_bytes: u64,
    /// How many batches of records became durable since the log was opened. If this does not change while
    /// `unflushed_bytes` is not 0, the disk does not respond.
    pub flushes: u64,
    /// The number of segment files in use, without the prepared one.
    pub segments: usize,
}

/// Whether a log is operational.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Health {
    /// The log is working normally.
    Working,
    /// The disk is full. Queued operations wait, and the log retries ten times a second.
    WaitingForSpace,
    /// A write or sync failed. Nothing is accepted any more; the process must be restarted.
    Failed,
}

/// Whether the log has disk space for more records.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LogSpace {
    /// There is enough space.
    Enough,
    /// The space is not known yet; the next segment is still being prepared.
    Soon,
    /// The disk is full.
    None,
}

/// The bytes of a segment reserved for records that must be stored; in a small segment, a quarter of it.
const RESERVE_BYTES: u64 = 64 << 10;

/// The state in which a log was found when it was opened.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Recovery {
    /// The index of the first record; equal to `next` if there is none.
    pub first: u64,
    /// The index after the last record.
    pub next: u64,
    /// The last record; the purged position if there is none.
    pub last: Option<Position>,
    /// The newest record that was purged.
    pub purged: Option<Position>,
    /// The number of segment files with records.
    pub segments: usize,
    /// The total length of the segment files with records, in bytes.
    pub bytes_on_disk: u64,
    /// The unfinished write that was cut off, if there was one.
    pub torn_tail: Option<TornTail>,
}

/// An unfinished write at the end of the log. It had never been reported as durable.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TornTail {
    /// The last segment.
    pub path: PathBuf,
    /// The offset at which the segment was cut.
    pub offset: u64,
    /// How many bytes were overwritten with zeros.
    pub bytes: u64,
}

/// A handle to an open log.
///
/// Calls that change the log must come from a single logical writer. They may come from any thread, but two concurrent
/// calls would race for the next index, and one would be refused. Dropping the last handle closes the log.
#[derive(Clone)]
pub struct Log {
    inner: Arc<Inner>,
}

impl std::fmt::Debug for Log {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.debug_struct("Log").field("state", &self.state()).finish_non_exhaustive()
    }
}

struct Inner {
    shared: Arc<Shared>,
    preparer: Arc<Preparer>,
    driver: Driver,
}

impl Drop for Inner {
    fn drop(&mut self) {
        self.driver.stop(&self.shared, &self.preparer);
    }
}

impl Log {
    /// Opens the log in a directory, creating it if there is none, and repairs what a crash left.
    ///
    /// Fails with [`Error::Corrupt`] or [`Error::Missing`] if stored records are gone or changed,
    /// with [`Error::NewerFormat`] if a newer program wrote them.
    pub fn open(
        files: Arc<dyn Files>,
        directory: &Path,
        options: LogOptions,
    ) -> Result<(Self, Recovery), Error> {
        let repair::RepairedLog { opened, segments, recovery } = repair::open(&*files, directory)?;
        let shared = Arc::new(Shared::new(State {
            queue: VecDeque::new(),
            closing: false,
            failure: None,
            health: Health::Working,
            is_refusing_records: false,
            purged: recovery.purged,
            first: recovery.first,
            next: recovery.next,
            last: recovery.last,
            tail: VecDeque::new(),
            tail_first: recovery.next,
            tail_bytes: 0,
            cache_bytes: options.cache_bytes,
            flushed: recovery.next,
            generation: 0,
            removals: 0,
            unflushed_bytes: 0,
            flushes: 0,
            segments,
            vote: opened.state_file.vote(),
        }));
        let preparer = Arc::new(Preparer::new(
            Arc::clone(&files),
            directory.to_owned(),
            options.segment_bytes,
        ));
        let execution = options.execution;
        let flusher = Flusher::new(
            files,
            directory,
            options,
            Arc::clone(&shared),
            Arc::clone(&preparer),
            opened,
        );
        let driver = Driver::start(execution, flusher, &shared, &preparer)
            .map_err(|error| Error::io("start a thread for", directory, error))?;
        Ok((Self { inner: Arc::new(Inner { shared, preparer, driver }) }, recovery))
    }

    /// Appends records; they can be read when this returns, and are durable when `done` is called.
    ///
    /// The first must follow the last one of the log, terms must not decrease. If this returns an
    /// error, nothing was changed and `done` is not called. That holds for all calls below.
    pub fn append(&self, records: Vec<Record>, done: Completion) -> Result<(), Error> {
        self.inner.shared.lock().append(records, done)?;
        self.process_queue();
        Ok(())
    }

    /// Removes all records after `index`, or all records for `None`. The removal is durable before any record appended
    /// later is. Purged records cannot be removed.
    pub fn truncate_after(&self, index: Option<u64>, done: Completion) -> Result<(), Error> {
        loop {
            let removals = self.inner.shared.lock().removals;
            let last_position = match index {
                Some(index) => self.position_of(index)?,
                None => None,
            };
            let mut state = self.inner.shared.lock();
            if state.removals == removals {
                state.truncate(index, last_position, done)?;
                break;
            }
        }
        self.process_queue();
        Ok(())
    }

    /// Removes all records up to `upto` and frees the disk space of whole segments. The snapshot that
    /// replaces them must already be durable. If `upto` is beyond the last record, all records are removed, and the log
    /// continues after `upto`.
    pub fn purge(&self, upto: Position, done: Completion) -> Result<(), Error> {
        self.inner.shared.lock().purge(upto, done)?;
        self.process_queue();
        Ok(())
    }

    /// Stores the vote, in order with the other calls. The vote must not be sent before `done` is called.
    pub fn save_vote(&self, vote: Vote, done: Completion) -> Result<(), Error> {
        let mut state = self.inner.shared.lock();
        state.check_usable()?;
        state.queue.push_back(Operation::Vote { vote, done });
        drop(state);
        self.process_queue();
        Ok(())
    }

    /// Reads the records of a range, as far as the log holds them, in order and without gaps.
    pub fn read(&self, range: Range<u64>) -> Result<Vec<Record>, Error> {
        self.read_limited(range, u64::MAX)
    }

    /// Like [`read`](Self::read), but stops before the result exceeds `bytes_max`. The first record is always included.
    pub fn read_limited(&self, range: Range<u64>, bytes_max: u64) -> Result<Vec<Record>, Error> {
        loop {
            let mut budget = ReadBudget::new(bytes_max);
            let mut records = Vec::new();
            let removals = self.inner.shared.lock().removals;
            let result = self.read_once(range.clone(), &mut budget, &mut records);
            if self.inner.shared.lock().removals == removals {
                return result.map(|()| records);
            }
            // Records were removed during the read, so the result may mix old and new ones.
        }
    }

    /// Whether the records in a range are in memory, and have at most `bytes_max` together.
    pub fn is_cached(&self, range: Range<u64>, bytes_max: usize) -> bool {
        let state = self.inner.shared.lock();
        let Some(Ok(skipped)) = range.start.checked_sub(state.tail_first).map(usize::try_from)
        else {
            return false;
        };
        let mut records = state.tail.iter().skip(skipped).take_while(|it| it.index < range.end);
        records
            .try_fold(bytes_max, |left, record| left.checked_sub(record.stored_bytes()))
            .is_some()
    }

    /// Returns the log's current extent and size.
    pub fn state(&self) -> LogState {
        let state = self.inner.shared.lock();
        LogState {
            first: state.first,
            next: state.next,
            last: state.last,
            purged: state.purged,
            bytes_on_disk: state.segments.iter().map(|segment| segment.length).sum(),
            unflushed_bytes: state.unflushed_bytes,
            flushes: state.flushes,
            segments: state.segments.len(),
        }
    }

    /// Returns the newest durable vote.
    pub fn vote(&self) -> Option<Vote> {
        self.inner.shared.lock().vote
    }

    /// Returns whether the log is operational.
    pub fn health(&self) -> Health {
        let state = self.inner.shared.lock();
        match state.health {
            Health::Working if state.is_refusing_records => Health::WaitingForSpace,
            health => health,
        }
    }

    /// Returns whether this many bytes of records can be appended without waiting for disk space.
    ///
    /// A waiting append blocks everything queued after it, including votes. So check this before appending records that
    /// can be refused. A reserve is kept for records that must be stored (a new leader's first entry, a membership).
    pub fn space_for(&self, bytes: u64) -> LogSpace {
        let (needed, left) = {
            let state = self.inner.shared.lock();
            let left = state.segments.last().map(|view| (view.length - view.end, view.length));
            (state.unflushed_bytes + bytes, left)
        };
        let fits = |(left, length): (u64, u64)| needed + RESERVE_BYTES.min(length / 4) <= left;
        let preparer = &self.inner.preparer;
        let space = match preparer.next() {
            _ if left.is_some_and(fits) => LogSpace::Enough,
            NextSegment::Ready(length) if fits((length - HEADER_BYTES as u64, length)) => {
                LogSpace::Enough
            }
            // Several segments are needed, or a large one.
            NextSegment::Ready(_) if preparer.has_space(needed.saturating_mul(2)) => {
                LogSpace::Enough
            }
            NextSegment::Preparing => LogSpace::Soon,
            NextSegment::Broken => LogSpace::Enough,
            NextSegment::Ready(_) | NextSegment::NoSpace => LogSpace::None,
        };
        if space == LogSpace::None {
            self.set_refusing_records(true);
        }
        space
    }

    fn set_refusing_records(&self, is_refusing_records: bool) {
        let before = std::mem::replace(
            &mut self.inner.shared.lock().is_refusing_records,
            is_refusing_records,
        );
        if is_refusing_records && !before {
            tracing::warn!("the disk is full: the log takes no more records");
        } else if before && !is_refusing_records {
            tracing::info!("the log takes records again");
        }
    }

    /// Returns the bytes of records that are not durable yet.
    #[cfg(feature = "testing")]
    pub fn unflushed_bytes(&self) -> u64 {
        self.inner.shared.lock().unflushed_bytes
    }

    /// Keeps new segments from taking the last `bytes` of the free space, which another file needs.
    pub fn leave_free(&self, bytes: u64) {
        self.inner.preparer.leave_free(bytes);
    }

    /// Checks whether a full disk has space again. Call this from time to time. With [`Execution::Inline`], queued
    /// operations are then executed.
    pub fn poll(&self) {
        self.inner.preparer.retry();
        self.process_queue();
        if matches!(self.inner.preparer.next(), NextSegment::Ready(_)) {
            self.set_refusing_records(false);
        }
    }

    /// Makes everything queued durable, calls the completions and stops the threads. Operations still waiting for disk
    /// space fail with [`Error::Closed`], as does every later change.
    pub fn close(&self) {
        self.inner.driver.stop(&self.inner.shared, &self.inner.preparer);
    }

    fn process_queue(&self) {
        self.inner.driver.process_queue(&self.inner.shared, &self.inner.preparer);
    }

    /// Returns the position of a record, or nothing if the log does not hold it.
    fn position_of(&self, index: u64) -> Result<Option<Position>, Error> {
        let end = index.saturating_add(1);
        let records = self.read_limited(index..end, 0)?;
        Ok(records.first().map(Record::position))
    }

    fn read_once(
        &self,
        mut range: Range<u64>,
        budget: &mut ReadBudget,
        records: &mut Vec<Record>,
    ) -> Result<(), Error> {
        loop {
            let (view, end) = {
                let state = self.inner.shared.lock();
                if let Some(failure) = &state.failure {
                    return Err(Error::Failed(Arc::clone(failure)));
                }
                range = range.start.max(state.first)..range.end.min(state.next);
                if range.is_empty() {
                    return Ok(());
                }
                if range.start >= state.tail_first {
                    records.extend(state.read_tail(&range, budget));
                    return Ok(());
                }
                // The disk may still hold truncated records where memory has newer ones.
                (state.segment_of(range.start), range.end.min(state.tail_first))
            };
            let part = range.start..end.min(view.next_index);
            let (read, exhausted) = reader::read(&view, &part, budget)?;
            range.start += read.len() as u64;
            records.extend(read);
            if exhausted {
                return Ok(());
            }
        }
    }
}
