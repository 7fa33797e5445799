//! A blocking interface to a [`BlobStore`], for the archive's threads.

use std::{
    fmt, fs,
    io::{self, ErrorKind},
    ops::Range,
    path::Path,
    sync::{Arc, LazyLock},
    time::{Duration, Instant, SystemTime},
};

use bytes::Bytes;
use rq_text::duration::GoDuration;
use tokio::runtime::{Builder, Runtime};

use crate::{
    Blob, BlobInfo, BlobStore, Error, Operation, Provider, Step, Support, UnknownData, Upload,
    Version, local, split_query, sync_file, timeout::bounded,
};

/// Drives the connections of blocking calls, separately from the threads that serve clients.
pub(crate) static RUNTIME: LazyLock<Runtime> = LazyLock::new(|| {
    let mut builder = Builder::new_multi_thread();
    builder.worker_threads(2).thread_name("rq-store").enable_all();
    builder.build().expect("a thread can be started")
});

/// The operations of [`Blob`] by name, as blocking calls. Never call them from an async task.
///
/// Local directories behave like prefixes here: writes create them, and a missing one is empty. This is a trait so that
/// tests can inject faults.
pub trait BlockingStore: fmt::Display + Send + Sync {
    /// See [`BlobStore::provider`].
    fn provider(&self) -> Option<Provider>;

    /// Lists the blobs directly below `prefix`, from the name `first` on.
    fn list(&self, prefix: &str, first: &str) -> Result<Vec<BlobInfo>, Error>;

    /// See [`BlobStore::directories`].
    fn directories(&self) -> Result<Vec<String>, Error>;

    /// See [`BlobStore::child`]. Both stores share their connections.
    fn child(&self, name: &str) -> Result<Arc<dyn BlockingStore>, Error>;

    /// The same store for a file that another machine changes. [`Self::get`] and [`Self::swap`] fail
    /// after `timeout` for each request that they may need, and a network share is not read from its cache.
    fn for_polling(&self, timeout: Duration) -> Arc<dyn BlockingStore>;

    /// See [`BlobStore::find_unknown_data`].
    fn find_unknown_data(&self) -> Result<Option<UnknownData>, Error>;

    /// See [`Blob::read_range`].
    fn read_range(&self, name: &str, range: Range<u64>) -> Result<Bytes, Error>;

    /// See [`Blob::create_from`].
    fn create_from(
        &self,
        name: &str,
        source: &Path,
        modified: SystemTime,
        metadata: Vec<(&'static str, String)>,
    ) -> Result<bool, Error>;

    /// Like [`Self::create_from`], for about `bytes` of content that is written as a stream. `None`
    /// if the name is taken.
    fn begin_creating(
        &self,
        name: &str,
        bytes: u64,
        metadata: Vec<(&'static str, String)>,
    ) -> Result<Option<BlockingUpload>, Error>;

    /// See [`Blob::get`].
    fn get(&self, name: &str) -> Result<Option<Version>, Error>;

    /// See [`Blob::put`].
    fn put(&self, name: &str, content: Bytes) -> Result<(), Error>;

    /// See [`Blob::swap`].
    fn swap(
        &self,
        name: &str,
        expected: Option<&Version>,
        content: Bytes,
    ) -> Result<Option<Version>, Error>;

    /// See [`Blob::delete`].
    fn delete(&self, name: &str) -> Result<(), Error>;

    /// Runs [`BlobStore::check`] below `prefix`. A local directory is not checked.
    fn check(&self, prefix: &str) -> Vec<(Operation, Support)>;

    /// Checks that this process may write below `prefix` of a local directory. Writes nothing, and
    /// succeeds for any other store.
    fn check_local_permission(&self, prefix: &str) -> Result<(), Error>;
}

impl BlobStore {
    /// Wraps the store in its blocking interface. That displays a URL without the final `/`.
    pub fn into_blocking(self) -> impl BlockingStore {
        Blocking(self, None)
    }
}

fn block_on<T>(operation: impl Future<Output = T>) -> T {
    RUNTIME.block_on(local::MAY_BLOCK.scope((), operation))
}

/// A new blob that is being written. Dropping it without a commit discards what was written.
pub struct BlockingUpload {
    /// `None` only during the drop, and after a commit.
    upload: Option<Upload>,
    bytes: u64,
    /// The step in which the upload began. That step lasts as long as the upload.
    step: Step,
}

impl BlockingUpload {
    /// The number of bytes that were written.
    pub fn bytes(&self) -> u64 {
        self.bytes
    }

    /// See [`Upload::set_space_guard`].
    pub fn set_space_guard(&mut self, guard: crate::SpaceGuard) {
        self.upload.as_mut().expect("only a commit takes the upload").set_space_guard(guard);
    }

    /// Makes the blob visible and durable. A local file gets the modification time `modified`.
    /// Returns false if its name has been taken meanwhile; an object is replaced then.
    ///
    /// # Errors
    /// The store fails.
    pub fn commit(mut self, modified: SystemTime) -> Result<bool, Error> {
        let upload = self.upload.as_mut().expect("only a commit takes the upload");
        block_on(self.step.clone().scope(upload.finish_writing()))?;
        if let Some((file, path)) = upload.temporary_file().zip(upload.temporary_path()) {
            file.set_modified(modified).map_err(Error::file(path))?;
        }
        match block_on(self.step.clone().scope(upload.commit())) {
            Err(Error::File { source, .. }) if source.kind() == ErrorKind::AlreadyExists => {
                return Ok(false);
            }
            committed => committed?,
        }
        self.upload = None;
        Ok(true)
    }
}

impl io::Write for BlockingUpload {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let upload = self.upload.as_mut().expect("only a commit takes the upload");
        let writing = upload.write(Bytes::copy_from_slice(bytes));
        block_on(self.step.clone().scope(writing)).map_err(io::Error::other)?;
        // Sync in small steps, so that a Raft log on the same disk never waits behind a large sync.
        let chunks = |bytes: u64| bytes / local::CHUNK_BYTES as u64;
        let before = self.bytes;
        self.bytes += bytes.len() as u64;
        if let Some(file) = upload.temporary_file().filter(|_| chunks(before) < chunks(self.bytes))
        {
            sync_file(file)?;
        }
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

impl Drop for BlockingUpload {
    fn drop(&mut self) {
        if let Some(upload) = self.upload.take() {
            // The error that has ended the upload is the more useful one.
            drop(block_on(upload.abort()));
        }
    }
}

/// A store without conditional writes needs a read, an upload and a rename for one.
const REQUESTS_PER_SWAP: u32 = 3;

/// A store, and the timeout of [`BlockingStore::for_polling`].
struct Blocking(BlobStore, Option<Duration>);

impl Blocking {
    /// Runs an operation of so many requests for a small blob, within the timeout if there is one.
    fn poll<T>(
        &self,
        requests: u32,
        operation: impl Future<Output = Result<T, Error>>,
    ) -> Result<T, Error> {
        let Some(timeout) = self.1.map(|timeout| timeout * requests) else {
            return block_on(operation);
        };
        let began = Instant::now();
        let result = block_on(async { tokio::time::timeout(timeout, operation).await });

        // A call on a local file cannot be cancelled, so its late result is discarded.
        result.ok().filter(|_| began.elapsed() < timeout).unwrap_or_else(|| {
            let reason = format!("no response within {}", GoDuration::from(timeout));
            Err(Error::file(self.to_string())(io::Error::new(ErrorKind::TimedOut, reason)))
        })
    }

    /// Returns the blob to write to, after creating its directory if it is local.
    fn writable(&self, name: &str) -> Result<Blob, Error> {
        let blob = self.0.blob(name)?;
        if let Some(path) = blob.local_path() {
            bounded(path, local::create_parents).map_err(Error::file(path))?;
        }
        Ok(blob)
    }
}

impl BlockingStore for Blocking {
    fn provider(&self) -> Option<Provider> {
        self.0.provider()
    }

    fn list(&self, prefix: &str, first: &str) -> Result<Vec<BlobInfo>, Error> {
        match block_on(self.0.child(prefix)?.list_from(first)) {
            Err(error @ Error::File { .. }) if error.is_missing() => Ok(Vec::new()),
            listed => listed,
        }
    }

    fn directories(&self) -> Result<Vec<String>, Error> {
        block_on(self.0.directories())
    }

    fn child(&self, name: &str) -> Result<Arc<dyn BlockingStore>, Error> {
        Ok(Arc::new(Self(self.0.child(name)?, self.1)))
    }

    fn for_polling(&self, timeout: Duration) -> Arc<dyn BlockingStore> {
        Arc::new(Self(self.0.clone(), Some(timeout)))
    }

    fn find_unknown_data(&self) -> Result<Option<UnknownData>, Error> {
        block_on(self.0.find_unknown_data())
    }

    fn read_range(&self, name: &str, range: Range<u64>) -> Result<Bytes, Error> {
        block_on(self.0.blob(name)?.read_range(range))
    }

    fn create_from(
        &self,
        name: &str,
        source: &Path,
        modified: SystemTime,
        metadata: Vec<(&'static str, String)>,
    ) -> Result<bool, Error> {
        block_on(self.writable(name)?.create_from(source, modified, metadata))
    }

    fn begin_creating(
        &self,
        name: &str,
        bytes: u64,
        metadata: Vec<(&'static str, String)>,
    ) -> Result<Option<BlockingUpload>, Error> {
        let upload = block_on(self.writable(name)?.begin_creating(bytes, metadata))?;
        Ok(upload.map(|upload| BlockingUpload {
            upload: Some(upload),
            bytes: 0,
            step: Step::current(),
        }))
    }

    fn get(&self, name: &str) -> Result<Option<Version>, Error> {
        let blob = self.0.blob(name)?;
        self.poll(1, async {
            // NFS checks whether a name still refers to the same file only when its directory is opened.
            if let Some(directory) = self.1.and(blob.local_path()).and_then(Path::parent) {
                drop(bounded(directory, |directory| fs::File::open(directory).map(drop)));
            }
            blob.get().await
        })
    }

    fn put(&self, name: &str, content: Bytes) -> Result<(), Error> {
        block_on(self.writable(name)?.put(content))
    }

    fn swap(
        &self,
        name: &str,
        expected: Option<&Version>,
        content: Bytes,
    ) -> Result<Option<Version>, Error> {
        self.poll(REQUESTS_PER_SWAP, self.writable(name)?.swap(expected, content))
    }

    fn delete(&self, name: &str) -> Result<(), Error> {
        block_on(self.0.blob(name)?.delete())
    }

    fn check(&self, prefix: &str) -> Vec<(Operation, Support)> {
        let store = self.0.child(prefix).ok().filter(|store| store.provider().is_some());
        store.map(|store| block_on(store.check())).unwrap_or_default()
    }

    fn check_local_permission(&self, prefix: &str) -> Result<(), Error> {
        let directory = self.0.blob(prefix)?;
        let Some(path) = directory.local_path() else { return Ok(()) };
        bounded(path, local::check_writable).map_err(Error::file(path))
    }
}

impl fmt::Display for Blocking {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.0.provider() {
            None => self.0.fmt(f),
            Some(_) => {
                let url = self.0.to_string();
                let (location, query) = split_query(&url);
                write!(f, "{}{query}", location.trim_end_matches('/'))
            }
        }
    }
}
