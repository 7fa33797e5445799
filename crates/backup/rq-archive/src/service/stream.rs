//! Uploads a file straight from the database, if the disk has no space to spool it.
//!
//! The read transaction then lasts as long as the upload, and the WAL grows with every write
//! meanwhile. So the node closes the reader before the WAL can fill the disk, and a failed upload
//! is not repeated from the same state: the recorder plans a new file after a delay.

use std::{
    fs::File,
    io::{self, BufReader, Write},
    path::{self, Path},
    sync::atomic::Ordering,
    time::{Duration, Instant},
};

use jiff::Timestamp;
use rq_blob::BlockingUpload;
use rq_sqlite::TrackedSnapshot;

use super::{
    BACKOFF, ServiceState,
    spool::{FilePlan, SpooledFile},
    upload::Uploads,
};
use crate::{Error, archive::system_time};

/// The initial and the maximum delay after a failed file. The delay doubles after each failure.
const DELAYS: (Duration, Duration) = (Duration::from_secs(1), Duration::from_secs(300));

/// A spooled file is read in chunks of this size.
const COPY_BYTES: usize = 256 << 10;

const CANCELLED: &str = "the disk has no space for a temporary file, and an upload from the live database was \
    cancelled, because the WAL grew too much or the database was replaced; free disk space, or pause large writes";

/// When the next attempt at a large file may begin.
#[derive(Default)]
pub(super) struct RetrySchedule {
    /// When the last attempt has failed, and the delay after it.
    failure: Option<(Instant, Duration)>,
}

impl RetrySchedule {
    pub(super) fn is_waiting(&self) -> bool {
        self.failure.is_some_and(|(failed, delay)| failed.elapsed() < delay)
    }

    /// Whether the last attempt has failed.
    pub(super) fn has_failed(&self) -> bool {
        self.failure.is_some()
    }

    /// Records the outcome of an attempt that has taken `duration`.
    pub(super) fn record(&mut self, error: Option<&Error>, duration: Duration) {
        let former = self.failure.map_or(Duration::ZERO, |(_, delay)| delay);
        self.failure = error.map(|error| {
            let longest = match error {
                // Each attempt fills the disk again, so most of the time passes between attempts.
                Error::Store(rq_blob::Error::File { source, .. })
                    if source.kind() == io::ErrorKind::StorageFull =>
                {
                    (duration * 4).clamp(BACKOFF.1, DELAYS.1)
                }
                // An unreachable store fails early, so asking it often costs little.
                Error::Store(_) => BACKOFF.1,
                _ => DELAYS.1,
            };
            (Instant::now(), (former * 2).max(duration).clamp(DELAYS.0, longest))
        });
    }
}

/// An upload that fails as soon as it must not continue.
struct GuardedUpload<'a> {
    upload: BlockingUpload,
    shared: &'a ServiceState,
}

impl Write for GuardedUpload<'_> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let ServiceState { database, is_stopped, .. } = self.shared;
        if is_stopped.load(Ordering::Relaxed) || database.leadership().is_none() {
            return Err(io::Error::other("this process no longer writes the archive"));
        }
        self.upload.write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.upload.flush()
    }
}

impl ServiceState {
    /// The space that a node needs to spool a file, and then to copy it to a directory on the same
    /// disk, with the margin that such an upload leaves.
    pub(super) fn bytes_to_spool(&self, file: &FilePlan) -> u64 {
        if self.shares_disk.load(Ordering::Relaxed) {
            file.bytes().saturating_mul(5) / 2
        } else {
            file.bytes()
        }
    }

    /// Finds out whether the archive is on the node's disk. Only then would the node refuse an
    /// upload that is larger than any disk.
    pub(super) fn detect_shared_disk(&self) {
        if self.archive.is_directory()
            && let Some(writer) = self.database.writer()
        {
            // The directory of a new archive does not exist yet.
            let directory = path::absolute(self.archive.to_string()).unwrap_or_default();
            let existing = directory.ancestors().find(|path| path.exists()).unwrap_or(&directory);
            let verdict = writer.guard_upload()(existing, 0, u64::MAX);
            self.shares_disk.store(verdict.is_err(), Ordering::Relaxed);
        }
    }
}

/// Begins an upload that stops before it takes the database's space. `None` if the name is taken.
fn begin_upload(
    shared: &ServiceState,
    name: &str,
    bytes: u64,
    time: Timestamp,
) -> Result<Option<BlockingUpload>, Error> {
    let metadata = shared.archive.time_metadata(time);
    let mut upload = shared.archive.store.begin_creating(name, bytes, metadata)?;
    if let Some((upload, writer)) = upload.as_mut().zip(shared.database.writer()) {
        upload.set_space_guard(writer.guard_upload());
    }
    Ok(upload)
}

fn upload_error(name: &str, error: io::Error) -> Error {
    match error.downcast::<rq_blob::Error>() {
        Ok(error) => error.into(),
        Err(error) => Error::file(Path::new(name))(error),
    }
}

/// Copies a spooled file into the store. Returns false if the name is taken.
pub(super) fn copy_spooled(
    shared: &ServiceState,
    name: &str,
    source: &Path,
    time: Timestamp,
) -> Result<bool, Error> {
    if !shared.archive.is_directory() || shared.database.writer().is_none() {
        return shared.archive.create(name, source, time);
    }
    let mut file = File::open(source).map_err(Error::file(source))?;
    let bytes = file.metadata().map_err(Error::file(source))?.len();
    let Some(mut upload) = begin_upload(shared, name, bytes, time)? else { return Ok(false) };
    let mut reader = BufReader::with_capacity(COPY_BYTES, &mut file);
    io::copy(&mut reader, &mut upload).map_err(|error| upload_error(name, error))?;
    Ok(upload.commit(system_time(time))?)
}

impl FilePlan {
    /// Writes the file into the store, reading the pages from `moment`, the state at its last txid.
    /// The caller has limited the reader with `DatabaseWriter::limit_reader`.
    pub(super) fn stream(
        &self,
        moment: &mut TrackedSnapshot,
        shared: &ServiceState,
        uploads: &Uploads,
    ) -> Result<SpooledFile, Error> {
        let (header, mut file) = (self.header(), self.file(shared, 0));
        let name = file.name.clone();
        let create = || {
            let Some(upload) = begin_upload(shared, &name, self.bytes(), header.time)? else {
                return Ok(false);
            };
            let mut guarded = GuardedUpload { upload, shared };
            let failed = |error| upload_error(&name, error);
            self.write(moment, shared, &mut guarded, failed)?;
            file.bytes = guarded.upload.bytes();
            Ok(guarded.upload.commit(system_time(header.time))?)
        };
        match uploads.create(&name, &header, create) {
            Err(Error::Database(_) | Error::Interrupted) if !moment.reader.handle().is_open() => {
                return Err(Error::Database(CANCELLED.to_owned()));
            }
            created => created?,
        }
        uploads.count(&file);
        Ok(SpooledFile { file, header, path: None })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_delay_doubles_until_an_attempt_succeeds() {
        let (mut schedule, cancelled) = (RetrySchedule::default(), Error::Database(String::new()));
        let mut delay_after = |error: Option<&Error>, seconds| {
            schedule.record(error, Duration::from_secs(seconds));
            schedule.failure.map(|(_, delay)| delay.as_secs())
        };
        let delays = [0, 0, 100, 0, 0].map(|seconds| delay_after(Some(&cancelled), seconds));
        assert_eq!(delays, [1, 2, 100, 200, 300].map(Some));
        let unreachable = Error::file(Path::new("store"))(io::ErrorKind::TimedOut.into());
        assert_eq!(delay_after(Some(&unreachable), 0), Some(5));
        let full = Error::file(Path::new("store"))(io::ErrorKind::StorageFull.into());
        let delays = [60, 60, 60, 60, 0].map(|seconds| delay_after(Some(&full), seconds));
        assert_eq!(delays, [60, 120, 240, 240, 5].map(Some));
        assert_eq!(delay_after(None, 0), None);
    }
}
