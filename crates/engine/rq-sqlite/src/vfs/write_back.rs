//! Spreads the large disk writes of checkpoints, copies and uploads over time, instead of leaving them to one large
//! sync.
//!
//! The sync of the log waits for whatever the disk is writing, and clients wait for the log. If megabytes of the WAL or
//! of copied pages collect in the system's cache and are synced at once, the log is delayed for tens of milliseconds,
//! and for seconds if the system starts to write gigabytes on its own. So large writes wait for the disk after each
//! small chunk, and syncs of the log come in between.
//!
//! A failed wait counts as a failed sync: [`with_paced_writes`] returns it, and SQLite is told that the write failed, so that it
//! does not consider the pages stored.

#![expect(
    unsafe_code,
    reason = "asks the system to write a file back, for the descriptors that SQLite has"
)]

use std::{
    cell::Cell,
    ffi::c_int,
    fs::File,
    io::{self, Write},
    os::fd::AsRawFd as _,
    path::Path,
};

use rusqlite::ffi;

use crate::error::SqliteError;

/// The number of bytes that are written back at a time. A concurrent sync of the log waits for no more than this.
const CHUNK_BYTES: u64 = 256 << 10;

/// How many bytes of a new file may be queued for the disk while there are no other writers. A disk needs a queue to
/// reach its full speed.
const QUEUED_BYTES_WHEN_IDLE: u64 = 16 << 20;

/// After this many bytes the disk must also flush its own cache.
const SYNCED_AFTER: u64 = 4 << 20;

/// Extra bytes charged for a non-sequential page, which takes a disk longer to write.
const SEEK_COST_BYTES: u64 = 32 << 10;

thread_local! {
    static PACE: Cell<Option<WritePacing>> = const { Cell::new(None) };
}

/// What this thread has written since it last waited for the disk.
#[derive(Clone, Copy, Default)]
struct WritePacing {
    end: u64,
    unwritten: u64,
    unsynced: u64,
    failed: Option<c_int>,
}

/// Runs `work`. Meanwhile SQLite's writes on this thread wait for the disk.
///
/// # Errors
/// A failed sync.
pub(crate) fn with_paced_writes<R>(work: impl FnOnce() -> R) -> Result<R, SqliteError> {
    PACE.set(Some(WritePacing::default()));
    let result = work();
    match PACE.take().and_then(|pace| pace.failed) {
        None => Ok(result),
        Some(number) => Err(SqliteError {
            code: ffi::SQLITE_IOERR_FSYNC,
            message: io::Error::from_raw_os_error(number).to_string(),
        }),
    }
}

/// Accounts for bytes written at `offset`; false if the disk failed to store them.
pub(crate) fn record_write(file: c_int, bytes: u64, offset: u64) -> bool {
    let Some(mut pace) = PACE.get() else { return true };
    let cost = if pace.end == offset { bytes } else { bytes + SEEK_COST_BYTES };
    pace.end = offset + bytes;
    pace.unwritten += cost;
    pace.unsynced += cost;
    let stored = if pace.unsynced >= SYNCED_AFTER {
        (pace.unwritten, pace.unsynced) = (0, 0);
        sync(file)
    } else if pace.unwritten >= CHUNK_BYTES {
        pace.unwritten = 0;
        write_back(file, 0, 0, true)
    } else {
        Ok(())
    };
    if let Err(error) = &stored {
        pace.failed = Some(error.raw_os_error().unwrap_or(libc::EIO));
    }
    PACE.set(Some(pace));
    stored.is_ok()
}

/// Writes the whole file back in chunks, so that the next sync has little to do. That sync also reports any failure.
pub(crate) fn write_back_in_chunks(path: &Path) {
    let Ok(file) = File::open(path) else { return };
    let length = file.metadata().map_or(0, |file| file.len());
    let mut chunks = (0..length.div_ceil(CHUNK_BYTES)).map(|number| number * CHUNK_BYTES);
    drop(chunks.try_for_each(|begin| write_back(file.as_raw_fd(), begin, CHUNK_BYTES, true)));
}

/// A new file that is written sequentially, and to the disk in small chunks. It is not durable until it is synced.
#[derive(Debug)]
pub struct PacedFile {
    file: File,
    end: u64,
    /// Everything before this offset was handed to the disk.
    written_back: u64,
    cached: u64,
    /// How many bytes may be queued for the disk.
    queued: u64,
}

impl PacedFile {
    /// Creates the file; it must not exist yet. Up to a length of `cached` it may stay in the system's cache, so that a short file
    /// that is soon removed is never written to the disk.
    ///
    /// # Errors
    /// The file cannot be created.
    pub fn create(path: &Path, cached: u64) -> io::Result<Self> {
        Ok(Self::new(File::create_new(path)?, cached))
    }

    /// Like [`Self::create`], for an empty file that is already open.
    pub fn new(file: File, cached: u64) -> Self {
        Self { file, end: 0, written_back: 0, cached, queued: CHUNK_BYTES }
    }

    /// Sets whether this is the disk's only writer. If so, the file is written faster.
    pub fn set_sole_writer(&mut self, is_alone: bool) {
        self.queued = if is_alone { QUEUED_BYTES_WHEN_IDLE } else { CHUNK_BYTES };
    }
}

impl Write for PacedFile {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let written = self.file.write(bytes)?;
        self.end += written as u64;
        while self.end > self.cached && self.end >= self.written_back + CHUNK_BYTES {
            // The disk writes one chunk while the caller makes the next.
            if let Some(before) = self.written_back.checked_sub(self.queued) {
                write_back(self.file.as_raw_fd(), before, CHUNK_BYTES, true)?;
            }
            write_back(self.file.as_raw_fd(), self.written_back, CHUNK_BYTES, false)?;
            self.written_back += CHUNK_BYTES;
        }
        Ok(written)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

fn sync(file: c_int) -> io::Result<()> {
    #[cfg(target_os = "linux")]
    // SAFETY: takes only a descriptor; an invalid one causes an error.
    let code = unsafe { libc::fdatasync(file) };
    #[cfg(not(target_os = "linux"))]
    // SAFETY: `fsync` takes no pointer; an invalid descriptor causes an error.
    let code = unsafe { libc::fsync(file) };
    if code == 0 { Ok(()) } else { Err(io::Error::last_os_error()) }
}

/// Starts writing back a range of the file, and waits for that if `waits` is set. A length of 0 means to the end of the
/// file.
#[cfg(target_os = "linux")]
fn write_back(file: c_int, begin: u64, length: u64, waits: bool) -> io::Result<()> {
    const ALL: libc::c_uint = libc::SYNC_FILE_RANGE_WAIT_BEFORE
        | libc::SYNC_FILE_RANGE_WRITE
        | libc::SYNC_FILE_RANGE_WAIT_AFTER;
    let flags = if waits { ALL } else { libc::SYNC_FILE_RANGE_WRITE };
    // SAFETY: `sync_file_range` takes no pointer; an invalid descriptor causes an error.
    if unsafe { libc::sync_file_range(file, begin.cast_signed(), length.cast_signed(), flags) } == 0
    {
        return Ok(());
    }
    match io::Error::last_os_error() {
        // On file systems without this call the next sync does it.
        error
            if matches!(
                error.raw_os_error(),
                Some(libc::ENOSYS | libc::EINVAL | libc::ESPIPE | libc::EOPNOTSUPP)
            ) =>
        {
            Ok(())
        }
        error => Err(error),
    }
}

/// Does nothing on systems without ranged writeback; the next sync writes the data.
#[cfg(not(target_os = "linux"))]
fn write_back(_: c_int, _: u64, _: u64, _: bool) -> io::Result<()> {
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::error::LocalKind;

    #[test]
    fn a_failed_write_back_counts_as_a_failed_sync() {
        // An invalid descriptor, so every wait fails.
        assert_eq!(with_paced_writes(|| record_write(-1, 4096, 0)).ok(), Some(true));
        let mut stored = true;
        let error = with_paced_writes(|| stored = record_write(-1, SYNCED_AFTER, 0)).unwrap_err();
        assert!(!stored);
        assert_eq!(error.local_kind(), Some(LocalKind::Sync));
        assert!(record_write(-1, SYNCED_AFTER, 0), "nobody waits any more");
    }
}
