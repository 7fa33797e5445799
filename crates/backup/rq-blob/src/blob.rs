//! A single file or object, and the operations on it.

use std::{
    collections::BTreeMap,
    fmt,
    fs::{self, File},
    io::Write,
    ops::Range,
    path::{Path, PathBuf},
    time::SystemTime,
};

use bytes::Bytes;
use futures_util::{StreamExt as _, TryStreamExt as _, stream, stream::BoxStream};
use object_store::{
    Attribute, ObjectMeta, ObjectStoreExt as _, PutMode, PutOptions, UpdateVersion,
    path::Path as Key,
};

use crate::{
    AtomicFile, Error, OpenError, Provider, StoreSettings, Upload, UploadOptions,
    cloud::{self, Bucket, Download},
    codec::{Digest, Hasher},
    local::{self, CHUNK_BYTES},
    split_query,
};

/// [`Blob::create_from`] uploads a larger file in parts of at least this size.
const CREATE_PART_BYTES: u64 = 8 << 20;
/// How many of those parts are uploaded concurrently.
const CREATE_CONCURRENCY: usize = 3;

/// A path, or a key in a bucket.
#[derive(Clone, Debug)]
pub(crate) enum Location {
    Local(PathBuf),
    Cloud {
        bucket: Bucket,
        key: Key,
        /// For messages, without the parameters.
        url: String,
    },
}

impl Location {
    pub(crate) fn provider(&self) -> Option<Provider> {
        match self {
            Self::Local(_) => None,
            Self::Cloud { bucket, .. } => Some(bucket.provider),
        }
    }
}

impl fmt::Display for Location {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Local(path) => path.display().fmt(f),
            Self::Cloud { bucket, url, .. } => write!(f, "{url}{}", bucket.query),
        }
    }
}

/// A local file or an object in a bucket. It need not exist. Displays as its path or URL.
///
/// Every operation fails with [`Error::File`] or [`Error::Cloud`] if the file system or the object store does.
#[derive(Clone, Debug)]
pub struct Blob(pub(crate) Location);

/// The name, size and modification time of a blob.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BlobInfo {
    /// The last component of its path or key.
    pub name: String,
    /// Its size.
    pub bytes: u64,
    /// When it was written.
    pub modified: SystemTime,
}

impl From<ObjectMeta> for BlobInfo {
    fn from(meta: ObjectMeta) -> Self {
        let name = meta.location.filename().unwrap_or_default().to_owned();
        Self { name, bytes: meta.size, modified: meta.last_modified.into() }
    }
}

/// The content of a small blob when it was read or written, for use with [`Blob::swap`].
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Version {
    /// The content.
    pub content: Bytes,
    e_tag: Option<String>,
    /// Google's conditional writes use this instead of the `ETag`.
    generation: Option<String>,
}

impl Version {
    fn local(content: Bytes) -> Self {
        Self { content, ..Self::default() }
    }
}

impl Blob {
    /// The local file at `path`.
    pub fn file(path: impl Into<PathBuf>) -> Self {
        Self(Location::Local(path.into()))
    }

    /// Parses `s3://BUCKET/NAME`, `gs://BUCKET/NAME` or `az://CONTAINER/NAME`; `None` for any other text.
    ///
    /// # Errors
    /// The bucket or name is missing, or the settings are invalid.
    pub fn from_cloud_url(url: &str) -> Option<Result<Self, OpenError>> {
        let opened = cloud::open_url(url, StoreSettings::default())?;
        let url = split_query(url).0.to_owned();
        Some(opened.and_then(|(bucket, key)| Self::new(Location::Cloud { bucket, key, url })))
    }

    pub(crate) fn new(location: Location) -> Result<Self, OpenError> {
        match &location {
            Location::Cloud { key, .. } if key.as_ref().is_empty() => {
                Err(OpenError::Missing("name"))
            }
            _ => Ok(Self(location)),
        }
    }

    /// The blob whose name is this one's plus `suffix`.
    ///
    /// # Errors
    /// The result is not a valid object key.
    pub fn with_suffix(&self, suffix: &str) -> Result<Self, OpenError> {
        Ok(Self(match &self.0 {
            Location::Local(path) => {
                let mut path = path.clone().into_os_string();
                path.push(suffix);
                Location::Local(path.into())
            }
            Location::Cloud { bucket, key, url } => Location::Cloud {
                bucket: bucket.clone(),
                key: Key::parse(format!("{key}{suffix}"))?,
                url: format!("{url}{suffix}"),
            },
        }))
    }

    /// The path, if this is a local file.
    pub fn local_path(&self) -> Option<&Path> {
        if let Location::Local(path) = &self.0 { Some(path) } else { None }
    }

    /// Returns the size and modification time.
    ///
    /// # Errors
    /// The blob is missing, or the path is [not a regular file](Error::NotAFile).
    pub async fn info(&self) -> Result<BlobInfo, Error> {
        match &self.0 {
            Location::Local(path) => {
                local::run(path, local::info).await?.ok_or_else(|| Error::NotAFile(path.clone()))
            }
            Location::Cloud { bucket, key, .. } => Ok(bucket.head(key).await?.meta.into()),
        }
    }

    /// Whether the blob exists.
    pub async fn exists(&self) -> Result<bool, Error> {
        Ok(optional(self.info().await)?.is_some())
    }

    /// Returns the [user metadata](UploadOptions::metadata). It is empty for a missing object and for any local file.
    pub async fn metadata(&self) -> Result<BTreeMap<String, String>, Error> {
        let Location::Cloud { bucket, key, .. } = &self.0 else { return Ok(BTreeMap::new()) };
        let Some(head) = optional(bucket.head(key).await)? else { return Ok(BTreeMap::new()) };
        let user = head.attributes.iter().filter_map(|(attribute, value)| match attribute {
            Attribute::Metadata(name) => Some((name.to_string(), value.to_string())),
            _ => None,
        });
        Ok(user.collect())
    }

    /// Reads a small blob into memory; `None` if it is missing.
    pub async fn get(&self) -> Result<Option<Version>, Error> {
        optional(match &self.0 {
            Location::Local(path) => {
                local::run(path, |path| Ok(Version::local(fs::read(path)?.into()))).await
            }
            Location::Cloud { bucket, key, .. } => {
                let read = async {
                    let download = Download::start(bucket, key, None).await?;
                    let ObjectMeta { e_tag, version: generation, .. } = download.version().clone();
                    Ok(Version { content: download.into_bytes().await?, e_tag, generation })
                };
                Box::pin(read).await
            }
        })
    }

    /// Reads a range of bytes. The result is shorter if the blob ends within the range.
    pub async fn read_range(&self, range: Range<u64>) -> Result<Bytes, Error> {
        match &self.0 {
            Location::Local(path) => local::run(path, |path| local::read_range(path, range)).await,
            Location::Cloud { bucket, key, .. } => {
                Download::start(bucket, key, Some(range)).await?.into_bytes().await
            }
        }
    }

    /// Reads the blob as a stream of chunks.
    pub async fn stream(&self) -> Result<BoxStream<'static, Result<Bytes, Error>>, Error> {
        match &self.0 {
            Location::Local(path) => {
                let file = local::run(path, |path| File::open(path)).await?;
                let chunks = stream::try_unfold((file, path.clone()), async |(file, path)| {
                    let (chunk, file) = read_next(file, &path, CHUNK_BYTES as u64).await?;
                    Ok((!chunk.is_empty()).then_some((chunk, (file, path))))
                });
                Ok(chunks.boxed())
            }
            Location::Cloud { bucket, key, .. } => {
                Ok(Download::start(bucket, key, None).await?.into_stream())
            }
        }
    }

    /// Writes the content to `out`, on the calling thread.
    pub async fn download(&self, out: &mut (dyn Write + Send)) -> Result<(), Error> {
        let mut chunks = self.stream().await?;
        while let Some(chunk) = chunks.try_next().await? {
            out.write_all(&chunk).map_err(|error| Error::file(self.to_string())(error))?;
        }
        Ok(())
    }

    /// Reads the whole blob to compute its size and SHA-256.
    pub async fn digest(&self) -> Result<Digest, Error> {
        let mut hasher = Hasher::default();
        self.download(&mut hasher).await?;
        Ok(hasher.finish())
    }

    /// Writes a small blob, replacing any existing one.
    pub async fn put(&self, content: Bytes) -> Result<(), Error> {
        match &self.0 {
            Location::Local(path) => {
                local::run(path, move |path| AtomicFile::with_content(path, &content)?.commit())
                    .await
            }
            Location::Cloud { bucket, key, .. } => {
                bucket.put(key, &content, &PutOptions::default()).await.map(drop)
            }
        }
    }

    /// Compare-and-swap: writes a small blob only if it is still `expected`, or still missing if that is `None`. Returns the
    /// new version, or `None` if the condition failed.
    pub async fn swap(
        &self,
        expected: Option<&Version>,
        content: Bytes,
    ) -> Result<Option<Version>, Error> {
        let old = expected.map(|version| version.content.clone());
        let (bucket, key) = match &self.0 {
            Location::Cloud { bucket, key, .. } => (bucket, key),
            Location::Local(path) => {
                let swap = move |path: &Path| {
                    let is_swapped = local::swap(path, old.as_deref(), &content)?;
                    Ok(is_swapped.then(|| Version::local(content)))
                };
                return local::run(path, swap).await;
            }
        };
        let mode = expected.map_or(PutMode::Create, |Version { e_tag, generation, .. }| {
            PutMode::Update(UpdateVersion { e_tag: e_tag.clone(), version: generation.clone() })
        });
        let old = &old;
        let is_unchanged =
            || async move { Ok(self.get().await?.map(|found| found.content) == *old) };
        let stored = bucket.put_if(key, &content, mode.into(), is_unchanged).await?;
        Ok(stored.map(|stored| Version {
            content,
            e_tag: stored.e_tag,
            generation: stored.version,
        }))
    }

    /// Creates the blob from the local file `source`. Returns false, and changes nothing, if the name is taken.
    ///
    /// A file gets the modification time `modified`; an object gets the user metadata `metadata`.
    pub async fn create_from(
        &self,
        source: &Path,
        modified: SystemTime,
        metadata: Vec<(&'static str, String)>,
    ) -> Result<bool, Error> {
        let open = |path: &Path| File::open(path).and_then(|it| Ok((it.metadata()?.len(), it)));
        let (length, mut file) = local::run(source, open).await?;
        let (bucket, key) = match &self.0 {
            Location::Cloud { bucket, key, .. } => (bucket, key),
            Location::Local(path) => {
                return local::run(path, move |path| local::create_from(path, &file, modified))
                    .await;
            }
        };
        let is_free = || async move { Ok(!self.exists().await?) };
        if length <= CREATE_PART_BYTES {
            let (content, _) = read_next(file, source, length).await?;
            let attributes = bucket.data_attributes(metadata);
            let options = PutOptions { mode: PutMode::Create, attributes, ..PutOptions::default() };
            return Ok(bucket.put_if(key, &content, options, is_free).await?.is_some());
        }
        let Some(mut upload) = self.begin_creating(length, metadata).await? else {
            return Ok(false);
        };
        let send = async {
            for _ in 0..length.div_ceil(CREATE_PART_BYTES) {
                let part;
                (part, file) = read_next(file, source, CREATE_PART_BYTES).await?;
                upload.write(part).await?;
            }
            upload.commit().await
        };
        let sent = send.await;
        if sent.is_err() {
            // The first error is the more useful one.
            drop(upload.abort().await);
        }
        sent.map(|()| true)
    }

    /// Starts writing a new blob of about this many bytes; `None` if the name is taken.
    pub(crate) async fn begin_creating(
        &self,
        bytes: u64,
        metadata: Vec<(&'static str, String)>,
    ) -> Result<Option<Upload>, Error> {
        // The library cannot make a multipart upload conditional.
        if self.exists().await? {
            return Ok(None);
        }
        let options = UploadOptions {
            metadata,
            part_bytes: CREATE_PART_BYTES,
            concurrency: CREATE_CONCURRENCY,
            overwrite: false,
            ..UploadOptions::default()
        };
        let mut upload = self.upload(options).await?;
        upload.expect(bytes);
        Ok(Some(upload))
    }

    /// Starts writing the blob as a stream. Nothing changes until [`Upload::commit`].
    pub async fn upload(&self, options: UploadOptions) -> Result<Upload, Error> {
        Upload::start(&self.0, options).await
    }

    /// Deletes the blob. A missing blob is not an error.
    pub async fn delete(&self) -> Result<(), Error> {
        let deleted = match &self.0 {
            Location::Local(path) => local::run(path, |path| fs::remove_file(path)).await,
            Location::Cloud { bucket, key, .. } => {
                bucket.request(|store| async move { store.delete(key).await }).await
            }
        };
        optional(deleted).map(drop)
    }
}

impl fmt::Display for Blob {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

/// Reads the next `length` bytes of `file` on a blocking thread, and hands the file back.
async fn read_next(file: File, path: &Path, length: u64) -> Result<(Bytes, File), Error> {
    local::run(path, move |_| Ok((local::read_up_to(&file, length)?, file))).await
}

/// Converts "not found" to `None`.
fn optional<T>(result: Result<T, Error>) -> Result<Option<T>, Error> {
    match result {
        Err(error) if error.is_missing() => Ok(None),
        result => result.map(Some),
    }
}
