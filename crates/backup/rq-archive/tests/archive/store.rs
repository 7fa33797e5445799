//! A local store whose requests fail or stall on demand.

use std::{
    fmt, io,
    ops::Range,
    path::Path,
    sync::{Arc, Mutex},
    time::{Duration, SystemTime},
};

use bytes::Bytes;
use rq_blob::{BlobInfo, BlobStore, BlockingStore, Error, Operation, Provider, Support, Version};

/// The injected outcome of a request.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Outcome {
    Done,
    Refused,
    /// The request takes effect, but the caller gets an error.
    ResponseLost,
}

type Judge = Arc<dyn Fn(&str) -> Outcome + Send + Sync>;

pub(crate) struct FaultyStore {
    inner: Arc<dyn BlockingStore>,
    judge: Arc<Mutex<Judge>>,
}

impl FaultyStore {
    pub(crate) fn at(path: &Path) -> Arc<Self> {
        let inner = Arc::new(BlobStore::directory(path).into_blocking());
        Arc::new(Self { inner, judge: Arc::new(Mutex::new(Arc::new(|_| Outcome::Done))) })
    }

    /// Sets the function that picks the outcome of each request from its type.
    pub(crate) fn set(&self, judge: impl Fn(&str) -> Outcome + Send + Sync + 'static) {
        *self.judge.lock().unwrap() = Arc::new(judge);
    }

    /// Records the type of each request from now on.
    pub(crate) fn record(&self) -> Arc<Mutex<Vec<String>>> {
        let requests = Arc::<Mutex<Vec<String>>>::default();
        let recorded = Arc::clone(&requests);
        self.set(move |kind| {
            recorded.lock().unwrap().push(kind.to_owned());
            Outcome::Done
        });
        requests
    }

    fn request<T>(&self, kind: &str, work: impl FnOnce() -> Result<T, Error>) -> Result<T, Error> {
        let judge = Arc::clone(&self.judge.lock().unwrap());
        match judge(kind) {
            Outcome::Done => return work(),
            Outcome::ResponseLost => drop(work()),
            Outcome::Refused => {}
        }
        Err(Error::File { path: kind.into(), source: io::Error::other("as planned") })
    }
}

impl BlockingStore for FaultyStore {
    fn provider(&self) -> Option<Provider> {
        None
    }

    fn list(&self, prefix: &str, first: &str) -> Result<Vec<BlobInfo>, Error> {
        self.request(
            if first.is_empty() && prefix == "ltx/0" { "list all" } else { "list" },
            || self.inner.list(prefix, first),
        )
    }

    fn directories(&self) -> Result<Vec<String>, Error> {
        self.request("list", || self.inner.directories())
    }

    fn child(&self, name: &str) -> Result<Arc<dyn BlockingStore>, Error> {
        Ok(Arc::new(Self { inner: self.inner.child(name)?, judge: Arc::clone(&self.judge) }))
    }

    fn for_polling(&self, timeout: Duration) -> Arc<dyn BlockingStore> {
        Arc::new(Self { inner: self.inner.for_polling(timeout), judge: Arc::clone(&self.judge) })
    }

    fn find_unknown_data(&self) -> Result<Option<rq_blob::UnknownData>, Error> {
        self.request("list", || self.inner.find_unknown_data())
    }

    fn read_range(&self, name: &str, range: Range<u64>) -> Result<Bytes, Error> {
        self.request("read", || self.inner.read_range(name, range))
    }

    fn create_from(
        &self,
        name: &str,
        from: &Path,
        time: SystemTime,
        metadata: Vec<(&'static str, String)>,
    ) -> Result<bool, Error> {
        self.request("create", || self.inner.create_from(name, from, time, metadata))
    }

    fn begin_creating(
        &self,
        name: &str,
        bytes: u64,
        metadata: Vec<(&'static str, String)>,
    ) -> Result<Option<rq_blob::BlockingUpload>, Error> {
        self.request("stream", || self.inner.begin_creating(name, bytes, metadata))
    }

    fn get(&self, name: &str) -> Result<Option<Version>, Error> {
        self.request("get", || self.inner.get(name))
    }

    fn put(&self, name: &str, content: Bytes) -> Result<(), Error> {
        self.request("put", || self.inner.put(name, content))
    }

    fn swap(
        &self,
        name: &str,
        before: Option<&Version>,
        content: Bytes,
    ) -> Result<Option<Version>, Error> {
        self.request("swap", || self.inner.swap(name, before, content))
    }

    fn delete(&self, name: &str) -> Result<(), Error> {
        self.request("delete", || self.inner.delete(name))
    }

    fn check(&self, _: &str) -> Vec<(Operation, Support)> {
        Vec::new()
    }

    fn check_local_permission(&self, prefix: &str) -> Result<(), Error> {
        self.inner.check_local_permission(prefix)
    }
}

impl fmt::Display for FaultyStore {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.inner.fmt(f)
    }
}
