//! A [`BlockingStore`] whose operations are the steps of a job.

use std::{
    fmt,
    ops::Range,
    path::Path,
    sync::Arc,
    time::{Duration, SystemTime},
};

use bytes::Bytes;

use crate::{
    BlobInfo, BlockingStore, BlockingUpload, Error, JobProgress, Operation, Provider, Support,
    UnknownData, Version,
};

struct JobStore {
    store: Arc<dyn BlockingStore>,
    job: JobProgress,
}

impl JobProgress {
    /// Wraps a store, so that this job is stalled whenever an operation is, on any thread.
    pub fn observe(&self, store: Arc<dyn BlockingStore>) -> Arc<dyn BlockingStore> {
        Arc::new(JobStore { store, job: self.clone() })
    }
}

impl JobStore {
    fn as_step<T>(&self, operation: impl FnOnce() -> T) -> T {
        self.job.begin().blocking_scope(operation)
    }
}

impl BlockingStore for JobStore {
    fn provider(&self) -> Option<Provider> {
        self.store.provider()
    }

    fn child(&self, name: &str) -> Result<Arc<dyn BlockingStore>, Error> {
        Ok(self.job.observe(self.store.child(name)?))
    }

    fn for_polling(&self, timeout: Duration) -> Arc<dyn BlockingStore> {
        self.job.observe(self.store.for_polling(timeout))
    }

    fn list(&self, prefix: &str, first: &str) -> Result<Vec<BlobInfo>, Error> {
        self.as_step(|| self.store.list(prefix, first))
    }

    fn directories(&self) -> Result<Vec<String>, Error> {
        self.as_step(|| self.store.directories())
    }

    fn find_unknown_data(&self) -> Result<Option<UnknownData>, Error> {
        self.as_step(|| self.store.find_unknown_data())
    }

    fn read_range(&self, name: &str, range: Range<u64>) -> Result<Bytes, Error> {
        self.as_step(|| self.store.read_range(name, range))
    }

    fn create_from(
        &self,
        name: &str,
        source: &Path,
        modified: SystemTime,
        metadata: Vec<(&'static str, String)>,
    ) -> Result<bool, Error> {
        self.as_step(|| self.store.create_from(name, source, modified, metadata))
    }

    fn begin_creating(
        &self,
        name: &str,
        bytes: u64,
        metadata: Vec<(&'static str, String)>,
    ) -> Result<Option<BlockingUpload>, Error> {
        self.as_step(|| self.store.begin_creating(name, bytes, metadata))
    }

    fn get(&self, name: &str) -> Result<Option<Version>, Error> {
        self.as_step(|| self.store.get(name))
    }

    fn put(&self, name: &str, content: Bytes) -> Result<(), Error> {
        self.as_step(|| self.store.put(name, content))
    }

    fn swap(
        &self,
        name: &str,
        expected: Option<&Version>,
        content: Bytes,
    ) -> Result<Option<Version>, Error> {
        self.as_step(|| self.store.swap(name, expected, content))
    }

    fn delete(&self, name: &str) -> Result<(), Error> {
        self.as_step(|| self.store.delete(name))
    }

    fn check(&self, prefix: &str) -> Vec<(Operation, Support)> {
        self.as_step(|| self.store.check(prefix))
    }

    fn check_local_permission(&self, prefix: &str) -> Result<(), Error> {
        self.as_step(|| self.store.check_local_permission(prefix))
    }
}

impl fmt::Display for JobStore {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.store.fmt(f)
    }
}
