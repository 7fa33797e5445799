//! A directory or bucket prefix that holds blobs.

use std::{fmt, path::PathBuf, time::Duration};

use futures_util::TryStreamExt as _;
use object_store::{ObjectMeta, ObjectStoreExt as _, path::Path as Key};

use crate::{
    Blob, BlobInfo, Error, OpenError, Provider, StoreSettings, UploadOptions,
    blob::Location,
    cloud::{self, Bucket},
    local, split_query,
};

/// A local directory, or a prefix in a bucket. Creating one makes no request and no directory.
///
/// Displays as the path, or as a URL whose path ends with `/`.
#[derive(Clone, Debug)]
pub struct BlobStore(pub(crate) Location);

impl BlobStore {
    /// The store in a local directory.
    pub fn directory(path: impl Into<PathBuf>) -> Self {
        Self(Location::Local(path.into()))
    }

    /// Parses `s3://BUCKET/PREFIX`, `gs://BUCKET/PREFIX` or `az://CONTAINER/PREFIX`; `None` for any other text. The prefix
    /// may be empty. Parameters such as `?endpoint=…&region=…` give the [`StoreSettings`].
    ///
    /// # Errors
    /// The bucket is missing, or the settings are invalid.
    pub fn from_cloud_url(url: &str) -> Option<Result<Self, OpenError>> {
        Self::with_secrets(url, StoreSettings::default())
    }

    /// Like [`from_cloud_url`](Self::from_cloud_url), with settings from a configuration file.
    pub fn with_secrets(url: &str, secrets: StoreSettings) -> Option<Result<Self, OpenError>> {
        let opened = cloud::open_url(url, secrets)?;
        let url = format!("{}/", split_query(url).0.trim_end_matches('/'));
        Some(opened.map(|(bucket, key)| Self(Location::Cloud { bucket, key, url })))
    }

    /// Parses a cloud URL, a JSON object of `url` and settings, a `file://` URL or a path. A relative path is made absolute.
    ///
    /// # Errors
    /// The URL has another scheme, or as for [`from_cloud_url`](Self::from_cloud_url).
    pub fn open(url: &str) -> Result<Self, OpenError> {
        if url.trim_start().starts_with('{') {
            let (url, secrets) = StoreSettings::from_json(url)?;
            return Self::with_secrets(&url, secrets).ok_or(OpenError::Scheme)?;
        }
        if let Some(store) = Self::from_cloud_url(url) {
            return store;
        }
        let path = match url.split_once("://") {
            None if crate::is_mistyped_url(url) => return Err(OpenError::Scheme),
            None if url.starts_with('~') => {
                return Err(OpenError::Setting(
                    "~ is not expanded here; write the full path".to_owned(),
                ));
            }
            None => url,
            Some(("file", path)) => path.strip_prefix("localhost").unwrap_or(path),
            Some(_) => return Err(OpenError::Scheme),
        };
        let path = std::path::absolute(path).map_err(|_| OpenError::Scheme)?;
        Ok(Self::directory(path.components().collect::<PathBuf>()))
    }

    /// The root of a bucket that a configuration file names. A failing request is retried for `retry_timeout`.
    ///
    /// # Errors
    /// The settings are invalid.
    pub fn bucket(
        provider: Provider,
        name: &str,
        settings: &StoreSettings,
        retry_timeout: Duration,
    ) -> Result<Self, OpenError> {
        let (bucket, url) = cloud::open_configured(provider, name, settings, retry_timeout)?;
        Ok(Self::root(bucket, url))
    }

    /// The same store, with a client that gives up within seconds.
    pub(crate) fn for_checks(&self) -> Result<Self, OpenError> {
        let mut location = self.0.clone();
        if let Location::Cloud { bucket, .. } = &mut location {
            *bucket = bucket.for_checks()?;
        }
        Ok(Self(location))
    }

    pub(crate) fn root(bucket: Bucket, url: String) -> Self {
        Self(Location::Cloud { bucket, key: Key::default(), url })
    }

    /// The cloud provider; `None` for a local directory.
    pub fn provider(&self) -> Option<Provider> {
        self.0.provider()
    }

    /// The storage class, if its objects must be retrieved before they can be read.
    pub fn cold_storage_class(&self) -> Option<&str> {
        let Location::Cloud { bucket, .. } = &self.0 else { return None };
        bucket.storage_class.as_deref().filter(|class| ["GLACIER", "DEEP_ARCHIVE"].contains(class))
    }

    /// The blob with this name, which may contain `/`.
    ///
    /// # Errors
    /// The name is not a valid object key.
    pub fn blob(&self, name: &str) -> Result<Blob, OpenError> {
        Blob::new(self.join(name, "")?)
    }

    /// The subdirectory or longer prefix with this name. An empty name gives the same store.
    ///
    /// # Errors
    /// The name is not a valid object key.
    pub fn child(&self, name: &str) -> Result<Self, OpenError> {
        if name.is_empty() { Ok(self.clone()) } else { self.join(name, "/").map(Self) }
    }

    fn join(&self, name: &str, url_suffix: &str) -> Result<Location, OpenError> {
        Ok(match &self.0 {
            Location::Local(path) => Location::Local(path.join(name)),
            Location::Cloud { bucket, key, url } => {
                // Not `Key::from`, which would escape `ü` or `~` and so name a different object.
                let name = Key::parse(name)?;
                let key = key.parts().chain(name.parts()).collect();
                let url = format!("{url}{name}{url_suffix}");
                Location::Cloud { bucket: bucket.clone(), key, url }
            }
        })
    }

    /// Lists the blobs directly in this store, in no particular order.
    ///
    /// # Errors
    /// The request fails, or the local directory is missing. A prefix without objects is not an error.
    pub async fn list(&self) -> Result<Vec<BlobInfo>, Error> {
        self.list_from("").await
    }

    /// Like [`list`](Self::list), but skips the names that sort before `first`, without fetching them.
    ///
    /// # Errors
    /// As for [`list`](Self::list).
    pub async fn list_from(&self, first: &str) -> Result<Vec<BlobInfo>, Error> {
        let (bucket, key) = match &self.0 {
            Location::Cloud { bucket, key, .. } => (bucket, key),
            Location::Local(path) => {
                let first = first.to_owned();
                return local::run(path, move |path| local::list(path, &first)).await;
            }
        };
        // The offset is exclusive.
        let before = first.char_indices().last().map_or("", |(last, _)| &first[..last]);
        let offset = &Key::parse(format!("{key}/{before}")).map_err(OpenError::from)?;
        let listing = bucket.request(|store| async move {
            if first.is_empty() {
                return Ok(store.list_with_delimiter(Some(key)).await?.objects);
            }
            store.list_with_offset(Some(key), offset).try_collect::<Vec<ObjectMeta>>().await
        });
        let depth = key.parts().count() + 1;
        let objects = listing.await?.into_iter().filter(|it| it.location.parts().count() == depth);
        Ok(objects.map(BlobInfo::from).filter(|blob| *blob.name >= *first).collect())
    }

    /// Lists the names of the subdirectories or longer prefixes, in no particular order.
    ///
    /// # Errors
    /// The request fails. A missing directory is empty.
    pub async fn directories(&self) -> Result<Vec<String>, Error> {
        match &self.0 {
            Location::Local(path) => local::run(path, local::directories).await,
            Location::Cloud { bucket, key, .. } => {
                let listing = bucket
                    .request(|store| async move { store.list_with_delimiter(Some(key)).await });
                let prefixes = listing.await?.common_prefixes;
                let below = prefixes.iter().filter(|prefix| *prefix != key);
                Ok(below.filter_map(Key::filename).map(str::to_owned).collect())
            }
        }
    }

    /// Copies a blob within this store, replacing `to`. Except on Azure and file servers, an object is copied without downloading it.
    ///
    /// # Errors
    /// `from` is missing, or the store rejects the copy. S3 copies at most 5 GB.
    pub async fn copy(&self, from: &str, to: &str) -> Result<(), Error> {
        match &self.0 {
            Location::Local(path) => {
                let (from, to) = (path.join(from), path.join(to));
                local::run(path, move |_| local::copy(&from, &to)).await
            }
            // Azure copies in the background, and fails if the source is replaced meanwhile.
            Location::Cloud { bucket, .. }
                if bucket.provider == Provider::Azure || bucket.provider.is_file_server() =>
            {
                let mut chunks = self.blob(from)?.stream().await?;
                let mut upload = self.blob(to)?.upload(UploadOptions::default()).await?;
                while let Some(chunk) = chunks.try_next().await? {
                    upload.write(chunk).await?;
                }
                upload.commit().await
            }
            Location::Cloud { bucket, key, .. } => {
                let below = |name| Key::parse(format!("{key}/{name}")).map_err(OpenError::from);
                let (from, to) = (&below(from)?, &below(to)?);
                bucket.request(|store| async move { store.copy(from, to).await }).await
            }
        }
    }
}

impl fmt::Display for BlobStore {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}
