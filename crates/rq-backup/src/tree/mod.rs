//! Named files below a folder or a prefix of a bucket, with the conditional writes that an archive needs.

mod cloud;
mod local;

use std::{fmt, ops::Range, path::Path, sync::Arc};

use bytes::Bytes;
use jiff::Timestamp;

use crate::{BucketFolder, ConfigError, Error, Object};

/// What a small file held when it was read or written.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Version {
    /// Its content.
    pub content: Bytes,
    /// What a cloud calls this version: its entity tag and its generation.
    tags: (Option<String>, Option<String>),
}

/// Named files below a folder or a prefix of a bucket. All calls block. A file appears whole or not at all.
pub trait Tree: fmt::Display + Send + Sync {
    /// Lists the files of a folder; none if there is no such folder.
    ///
    /// # Errors
    /// Here and below: the store refuses, or cannot be reached.
    fn list(&self, folder: &str) -> Result<Vec<Object>, Error>;

    /// Reads a part of a file; less if the file ends within it.
    fn read(&self, name: &str, range: Range<u64>) -> Result<Bytes, Error>;

    /// Stores a file of this machine, with the time of its content where Litestream looks for it. False if the name is
    /// taken; nothing is changed then.
    fn create(&self, name: &str, from: &Path, time: Timestamp) -> Result<bool, Error>;

    /// Reads a small file, if it is there.
    fn get(&self, name: &str) -> Result<Option<Version>, Error>;

    /// Stores a small file, whatever had its name.
    fn put(&self, name: &str, content: Bytes) -> Result<(), Error>;

    /// Stores a small file if it still is as `before`, or still is missing. `None` if it is not.
    fn swap(
        &self,
        name: &str,
        before: Option<&Version>,
        content: Bytes,
    ) -> Result<Option<Version>, Error>;

    /// Removes a file, if it is there.
    fn delete(&self, name: &str) -> Result<(), Error>;
}

impl dyn Tree {
    /// Reads a path, or a URL with `file://`, `s3://`, `gs://` or `az://`. Nothing is asked or created yet.
    ///
    /// # Errors
    /// The URL has none of these forms, or the cloud settings in the environment are invalid.
    pub fn open(url: &str) -> Result<Arc<Self>, ConfigError> {
        if let Some(folder) = BucketFolder::of(url) {
            return Ok(Arc::new(cloud::Cloud(folder?)));
        }
        let path = match url.split_once("://") {
            None => url,
            Some(("file", path)) => path.strip_prefix("localhost").unwrap_or(path),
            Some(_) => return Err(ConfigError::Scheme),
        };
        let path = std::path::absolute(path).map_err(|_| ConfigError::Scheme)?;
        Ok(Arc::new(local::Local(path.components().collect())))
    }
}
