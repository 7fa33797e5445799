//! Prepares segment files, full of zeros, before they are needed.
//!
//! Writing 16 MiB of zeros takes several milliseconds; in the middle of an append it would
//! delay every request. So the flusher requests the next segment as soon as it begins one, and a
//! helper (a thread, or the caller of an inline log) creates it. If it is not ready when needed, the
//! flusher waits for it or creates it itself: slower, but equally correct.
//!
//! Written zeros make small appends faster, because their syncs change no metadata. For large appends they only double
//! the bytes written, so the file is then allocated instead. Both kinds of file read as zeros. If small appends
//! follow after all, the flusher writes zeros ahead of them (`batch`).
//!
//! On a nearly full disk the segments are smaller, so that the log takes its space in small parts.
//!
//! A prepared file is complete and synced, and its name is durable, before it is handed to the flusher.

use std::{
    io,
    path::{Path, PathBuf},
    sync::{
        Arc, Condvar, Mutex, MutexGuard, PoisonError,
        atomic::{AtomicBool, AtomicU64, Ordering},
    },
};

use rq_sync::lock;

use super::segment;
use crate::{
    Error,
    files::{File, Files},
};

/// Zeros are written in chunks of this many bytes. Linux caches the data of one write in chunks of the same size, and
/// each later append has to process the whole chunk it falls into, so small ones make appends cheaper.
pub(super) const ZEROS_BYTES: usize = 64 << 10;

/// Zeros are synced each time this many bytes are written. With more at once, the flusher's own syncs would wait
/// longer.
const SYNCED_BYTES: u64 = 256 << 10;

/// Records are large if a segment holds at most this many of them: from 64 KiB, by default.
const LARGE_RECORDS_PER_SEGMENT: u64 = 256;

/// A segment takes at most the available disk space divided by this, but at least the minimum.
const AVAILABLE_PER_SEGMENT_BYTE: u64 = 8;
const SEGMENT_BYTES_MIN: u64 = 256 << 10;

/// A preallocated segment file, filled with zeros.
#[derive(Debug)]
pub(super) struct PreparedSegment {
    pub(super) number: u64,
    pub(super) path: PathBuf,
    pub(super) file: Arc<dyn File>,
    pub(super) length: u64,
    /// Whether the zeros were only allocated, and not written.
    pub(super) is_allocated: bool,
}

/// Preallocates segment files on a helper thread, and passes them to the flusher.
#[derive(Debug)]
pub(super) struct Preparer {
    files: Arc<dyn Files>,
    directory: PathBuf,
    segment_bytes: u64,
    /// The free space that no new segment may take.
    spared_bytes: AtomicU64,
    expects_large_records: AtomicBool,
    slot: Mutex<Slot>,
    changed: Condvar,
}

#[derive(Debug)]
enum Slot {
    /// No segment is requested.
    Idle,
    /// A segment with this number is requested.
    Requested(u64),
    /// The helper is creating the segment.
    Working,
    /// The segment is ready.
    Ready(PreparedSegment),
    /// The segment could not be created, perhaps for lack of space (`full`); the number is free again. This is
    /// harmless:
    /// creation is retried when the segment is needed.
    Failed { number: u64, full: bool },
    /// The log is closed.
    Stopped,
}

/// The state of the next segment.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum NextSegment {
    /// The segment is prepared, with this length.
    Ready(u64),
    /// The segment is being prepared.
    Preparing,
    /// There was no space for the next segment.
    NoSpace,
    /// The segment could not be created for another reason; the error is reported when the segment is needed.
    Broken,
}

impl Preparer {
    pub(super) fn new(files: Arc<dyn Files>, directory: PathBuf, segment_bytes: u64) -> Self {
        let segment_bytes = segment::length_for(0, segment_bytes);
        let slot = Mutex::new(Slot::Idle);
        let expects_large_records = AtomicBool::new(false);
        Self {
            files,
            directory,
            segment_bytes,
            spared_bytes: AtomicU64::new(0),
            expects_large_records,
            slot,
            changed: Condvar::new(),
        }
    }

    /// Prepares later segments for records of about this size.
    pub(super) fn expect_records_of(&self, bytes: usize) {
        let is_large = bytes as u64 >= self.segment_bytes / LARGE_RECORDS_PER_SEGMENT;
        self.expects_large_records.store(is_large, Ordering::Relaxed);
    }

    /// Requests a segment from the helper, which must not hold one already.
    pub(super) fn request(&self, number: u64) {
        let mut slot = self.lock();
        match *slot {
            Slot::Stopped => return,
            Slot::Idle => *slot = Slot::Requested(number),
            Slot::Requested(_) | Slot::Working | Slot::Ready(_) | Slot::Failed { .. } => {
                panic!("one segment is prepared at a time")
            }
        }
        self.changed.notify_all();
    }

    /// Takes the requested segment. Creates it if the helper could not, or creates one with `number` if none was
    /// requested. Every error except a full disk is final.
    pub(super) fn take(&self, number: u64) -> Result<PreparedSegment, Error> {
        let mut slot = self.lock();
        while matches!(*slot, Slot::Working) {
            slot = self.changed.wait(slot).unwrap_or_else(PoisonError::into_inner);
        }
        let number = match std::mem::replace(&mut *slot, Slot::Idle) {
            Slot::Ready(prepared) => return Ok(prepared),
            Slot::Failed { number, .. } | Slot::Requested(number) => number,
            Slot::Stopped => {
                *slot = Slot::Stopped;
                number
            }
            Slot::Idle | Slot::Working => number,
        };
        drop(slot);
        self.create_segment(number)
    }

    /// Returns the state of the next segment.
    pub(super) fn next(&self) -> NextSegment {
        match &*self.lock() {
            Slot::Ready(prepared) => NextSegment::Ready(prepared.length),
            Slot::Failed { full: true, .. } => NextSegment::NoSpace,
            Slot::Idle | Slot::Requested(_) | Slot::Working => NextSegment::Preparing,
            Slot::Failed { full: false, .. } | Slot::Stopped => NextSegment::Broken,
        }
    }

    /// Sets the free space that no new segment may take.
    pub(super) fn leave_free(&self, bytes: u64) {
        self.spared_bytes.store(bytes, Ordering::Relaxed);
    }

    /// Whether the file system may have space for this many bytes.
    pub(super) fn has_space(&self, bytes: u64) -> bool {
        self.available_bytes().is_none_or(|available| available >= bytes)
    }

    /// The free space that the log may take, if the file system reports it.
    fn available_bytes(&self) -> Option<u64> {
        let free = self.files.free_space(&self.directory).ok()?;
        Some(free.saturating_sub(self.spared_bytes.load(Ordering::Relaxed)))
    }

    /// The length of a segment that is created now.
    fn next_length(&self) -> u64 {
        let affordable = self.available_bytes().unwrap_or(u64::MAX) / AVAILABLE_PER_SEGMENT_BYTE;
        segment::length_for(0, affordable.max(SEGMENT_BYTES_MIN).min(self.segment_bytes))
    }

    /// Retries preparing a segment that found no space, if there may be some now.
    pub(super) fn retry(&self) {
        if self.next() != NextSegment::NoSpace || !self.has_space(self.next_length()) {
            return;
        }
        let mut slot = self.lock();
        if let Slot::Failed { number, full: true } = *slot {
            *slot = Slot::Requested(number);
            self.changed.notify_all();
        }
    }

    /// Returns a segment that could not be started for lack of space.
    pub(super) fn put_back(&self, prepared: PreparedSegment) {
        let mut slot = self.lock();
        if matches!(*slot, Slot::Idle) {
            *slot = Slot::Ready(prepared);
        }
    }

    /// Grows a prepared segment, for a record larger than the segment size.
    pub(super) fn grow(&self, prepared: &mut PreparedSegment, length: u64) -> Result<(), Error> {
        if length > prepared.length {
            zero(&*prepared.file, &prepared.path, prepared.length, length)?;
            prepared.length = length;
        }
        Ok(())
    }

    /// Creates the requested segment, if any, and returns whether it did anything.
    pub(super) fn work(&self) -> bool {
        let mut slot = self.lock();
        let Slot::Requested(number) = *slot else { return false };
        *slot = Slot::Working;
        drop(slot);
        let result = self.create_segment(number);
        let mut slot = self.lock();
        if !matches!(*slot, Slot::Stopped) {
            *slot = match result {
                Ok(prepared) => Slot::Ready(prepared),
                Err(error) => {
                    let full = error.is_disk_full();
                    if !full {
                        tracing::warn!("cannot prepare the next segment of the log: {error}");
                    }
                    Slot::Failed { number, full }
                }
            };
        }
        self.changed.notify_all();
        true
    }

    /// Works until [`stop`](Self::stop); the body of the helper's thread.
    pub(super) fn run(&self) {
        loop {
            while self.work() {}
            let mut slot = self.lock();
            while !matches!(*slot, Slot::Requested(_) | Slot::Stopped) {
                slot = self.changed.wait(slot).unwrap_or_else(PoisonError::into_inner);
            }
            if matches!(*slot, Slot::Stopped) {
                return;
            }
        }
    }

    /// Ends [`run`](Self::run). A prepared segment stays on disk; opening the log removes it.
    pub(super) fn stop(&self) {
        *self.lock() = Slot::Stopped;
        self.changed.notify_all();
    }

    fn create_segment(&self, number: u64) -> Result<PreparedSegment, Error> {
        let path = segment::path(&self.directory, number);
        let result = self.fill(number, &path);
        if result.as_ref().is_err_and(Error::is_disk_full) {
            // Remove the partial file, which would take the last free space. If even this fails, the next
            // attempt or the next start removes it.
            if let Err(error) = self.files.remove(&path) {
                tracing::debug!(path = %path.display(), %error, "cannot remove a partial segment");
            }
        }
        result
    }

    fn fill(&self, number: u64, path: &Path) -> Result<PreparedSegment, Error> {
        let exists =
            self.files.exists(path).map_err(|error| Error::io("check for", path, error))?;
        if exists {
            self.files.remove(path).map_err(|error| Error::io("remove", path, error))?;
        }
        let length = self.next_length();
        if self.spared_bytes.load(Ordering::Relaxed) > 0 && !self.has_space(length) {
            return Err(Error::io("create", path, io::ErrorKind::StorageFull.into()));
        }
        let file = self.files.create(path).map_err(|error| Error::io("create", path, error))?;

        // If the allocation fails, writing the zeros either works or reports the cause.
        let is_allocated =
            self.expects_large_records.load(Ordering::Relaxed) && file.allocate(length).is_ok();
        let prepared =
            PreparedSegment { number, path: path.to_owned(), file, length, is_allocated };
        let zeroed_bytes = if is_allocated { length } else { 0 };
        // Report a failed sync as an ordinary error, not a fatal one: the file holds no records yet.
        zero(&*prepared.file, path, zeroed_bytes, length).map_err(|error| match error {
            Error::Io { operation, path, source } => {
                Error::io(operation, &path, io::Error::new(source.kind(), source))
            }
            other => other,
        })?;
        self.files
            .sync_directory(&self.directory)
            .map_err(|error| Error::io("sync", &self.directory, error))?;
        Ok(prepared)
    }

    fn lock(&self) -> MutexGuard<'_, Slot> {
        lock(&self.slot)
    }
}

/// Writes zeros over `from..to` of a file, and syncs them in chunks. The file is synced even if the range is empty.
pub(super) fn zero(file: &dyn File, path: &Path, from: u64, to: u64) -> Result<(), Error> {
    let chunk = usize::try_from(to.saturating_sub(from)).unwrap_or(ZEROS_BYTES).min(ZEROS_BYTES);
    let zeros = vec![0; chunk];
    let mut offset = from;
    while offset < to {
        let chunk_bytes = usize::try_from(to - offset).unwrap_or(ZEROS_BYTES).min(zeros.len());
        file.write_at(&zeros[..chunk_bytes], offset)
            .map_err(|error| Error::io("fill", path, error))?;
        offset += chunk_bytes as u64;
        if offset < to && offset.is_multiple_of(SYNCED_BYTES) {
            file.sync_data().map_err(|error| Error::sync(path, error))?;
        }
    }
    file.sync_data().map_err(|error| Error::sync(path, error))
}
