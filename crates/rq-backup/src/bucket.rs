//! Stores and reads single objects of a cloud store, named by a URL, for the command-line tools.
//!
//! Keys, region and address come from the environment, under the names that the clouds' own tools use.

use std::{
    env, fmt,
    io::Write,
    sync::Arc,
    time::{Duration, SystemTime},
};

use futures_util::StreamExt as _;
use object_store::{
    ObjectMeta, ObjectStore, ObjectStoreExt as _, RetryConfig, WriteMultipart,
    aws::{AmazonS3Builder, AmazonS3ConfigKey},
    azure::MicrosoftAzureBuilder,
    gcp::GoogleCloudStorageBuilder,
    path::Path,
};

use crate::{
    aws_files,
    error::{ConfigError, Error},
    store::objects::{client_options, object_path, present},
};

/// Bytes of a part that is sent. Stores take 10,000 parts: 160 GB.
const PART_BYTES: usize = 16 << 20;
/// So many parts are sent at once; each is in memory meanwhile.
const PARTS_AT_ONCE: usize = 2;
/// Short, because a person waits: an unreachable store should be reported soon.
const RETRY_TIME: Duration = Duration::from_secs(20);

/// An object, whether it is there or not.
#[derive(Clone, Debug)]
pub struct Bucket {
    store: Arc<dyn ObjectStore>,
    path: Path,
    url: String,
}

impl Bucket {
    /// Reads `s3://BUCKET/NAME`, `gs://BUCKET/NAME` or `az://CONTAINER/NAME`; `None` for everything else.
    ///
    /// # Errors
    /// A name is missing, or what the environment says cannot be used.
    pub fn of(url: &str) -> Option<Result<Self, ConfigError>> {
        let (open, bucket, name) = parts(url)?;
        let opened = || {
            let bucket = present("bucket", bucket.to_owned())?;
            let path = object_path("name", name)?;
            let store = open(&bucket).map_err(ConfigError::Client)?;
            Ok(Self { store, path, url: url.to_owned() })
        };
        Some(opened())
    }

    /// Fetches the object's metadata.
    ///
    /// # Errors
    /// It is not there, or the store refuses.
    pub async fn look(&self) -> Result<Object, Error> {
        Ok(self.store.head(&self.path).await?.into())
    }

    /// Gives the object whose name is this one's with `ending` appended.
    ///
    /// # Errors
    /// No object can be named so.
    pub fn beside(&self, ending: &str) -> Result<Self, ConfigError> {
        let path = object_path("name", &format!("{}{ending}", self.path))?;
        Ok(Self { store: Arc::clone(&self.store), path, url: format!("{}{ending}", self.url) })
    }

    /// Whether it is there.
    ///
    /// # Errors
    /// The store does not say.
    pub async fn exists(&self) -> Result<bool, Error> {
        match self.store.head(&self.path).await {
            Ok(_) => Ok(true),
            Err(object_store::Error::NotFound { .. }) => Ok(false),
            Err(error) => Err(error.into()),
        }
    }

    /// Starts storing the object. It changes only when [`Upload::finish`] has succeeded.
    ///
    /// # Errors
    /// The store refuses.
    pub async fn store(&self) -> Result<Upload, Error> {
        let upload = self.store.put_multipart(&self.path).await?;
        Ok(Upload(WriteMultipart::new_with_chunk_size(upload, PART_BYTES)))
    }

    /// Stores something small in one step.
    ///
    /// # Errors
    /// The store refuses; then it is as before.
    pub async fn put(&self, content: Vec<u8>) -> Result<(), Error> {
        Ok(self.store.put(&self.path, content.into()).await.map(drop)?)
    }

    /// Removes it. It is no error if it is not there.
    ///
    /// # Errors
    /// The store refuses.
    pub async fn delete(&self) -> Result<(), Error> {
        match self.store.delete(&self.path).await {
            Err(object_store::Error::NotFound { .. }) => Ok(()),
            deleted => Ok(deleted?),
        }
    }

    /// Writes its content into `out`.
    ///
    /// # Errors
    /// It is not there, the store refuses, or it cannot be written.
    pub async fn fetch(&self, out: &mut (dyn Write + Send)) -> Result<(), Error> {
        let mut pieces = self.store.get(&self.path).await?.into_stream();
        while let Some(piece) = pieces.next().await {
            out.write_all(&piece?).map_err(Error::file(&self.url))?;
        }
        Ok(())
    }
}

impl fmt::Display for Bucket {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.url)
    }
}

/// An object's properties, as the store reports them.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Object {
    /// Its name, without those of the folders it is in.
    pub name: String,
    /// Its length.
    pub bytes: u64,
    /// When it was stored.
    pub modified: SystemTime,
}

impl From<ObjectMeta> for Object {
    fn from(meta: ObjectMeta) -> Self {
        let name = meta.location.filename().unwrap_or_default().to_owned();
        Self { name, bytes: meta.size, modified: meta.last_modified.into() }
    }
}

/// The objects of a store whose names share a prefix that ends in `/`.
#[derive(Clone, Debug)]
pub struct BucketFolder {
    pub(crate) store: Arc<dyn ObjectStore>,
    pub(crate) path: Path,
    /// Ends in `/`.
    url: String,
}

impl BucketFolder {
    /// Reads `s3://BUCKET/FOLDER/`, or the like as [`Bucket::of`] does. The folder may be missing, and so may the last `/`.
    ///
    /// # Errors
    /// The name of the bucket is missing, or what the environment says cannot be used.
    pub fn of(url: &str) -> Option<Result<Self, ConfigError>> {
        let (open, bucket, name) = parts(url)?;
        let opened = || {
            let bucket = present("bucket", bucket.to_owned())?;
            let path = Path::parse(name)?;
            let store = open(&bucket).map_err(ConfigError::Client)?;
            Ok(Self { store, path, url: format!("{}/", url.trim_end_matches('/')) })
        };
        Some(opened())
    }

    /// Lists the objects in it, those in folders below left out.
    ///
    /// # Errors
    /// The store refuses.
    pub async fn list(&self) -> Result<Vec<Object>, Error> {
        let found = self.store.list_with_delimiter(Some(&self.path)).await?;
        Ok(found.objects.into_iter().map(Object::from).collect())
    }

    /// Gives an object in it, whether it is there or not.
    ///
    /// # Errors
    /// No object can be named so.
    pub fn object(&self, name: &str) -> Result<Bucket, ConfigError> {
        let path = object_path("name", &format!("{}/{name}", self.path))?;
        Ok(Bucket { store: Arc::clone(&self.store), path, url: format!("{}{name}", self.url) })
    }
}

impl fmt::Display for BucketFolder {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.url)
    }
}

/// An object that is being stored.
pub struct Upload(WriteMultipart);

impl Upload {
    /// Sends more of it.
    ///
    /// # Errors
    /// The store refuses.
    pub async fn write(&mut self, piece: &[u8]) -> Result<(), Error> {
        self.0.wait_for_capacity(PARTS_AT_ONCE).await?;
        self.0.write(piece);
        Ok(())
    }

    /// Completes the upload.
    ///
    /// # Errors
    /// The store refuses; no object is created.
    pub async fn finish(self) -> Result<(), Error> {
        Ok(self.0.finish().await.map(drop)?)
    }

    /// Cancels the upload, so that the store discards what was sent.
    ///
    /// # Errors
    /// The store may keep the parts, invisible but charged for.
    pub async fn abandon(self) -> Result<(), Error> {
        Ok(self.0.abort().await?)
    }
}

/// Sets up what speaks to a bucket.
type Open = fn(&str) -> object_store::Result<Arc<dyn ObjectStore>>;

/// Cuts a URL of a cloud into its kind, its bucket and the rest.
fn parts(url: &str) -> Option<(Open, &str, &str)> {
    let (scheme, rest) = url.split_once("://")?;
    let open: Open = match scheme {
        "s3" => s3,
        "gs" => gcs,
        "az" => azure,
        _ => return None,
    };
    let (bucket, name) = rest.split_once('/').unwrap_or((rest, ""));
    Some((open, bucket, name))
}

fn s3(bucket: &str) -> object_store::Result<Arc<dyn ObjectStore>> {
    let builder = aws_files::complete(AmazonS3Builder::from_env())?;
    let endpoints = [AmazonS3ConfigKey::S3Endpoint, AmazonS3ConfigKey::Endpoint];
    let mut endpoints = endpoints.iter().filter_map(|key| builder.get_config_value(key));
    let is_plain = endpoints.any(|url| url.starts_with("http://"));
    let store = builder
        .with_bucket_name(bucket)
        .with_client_options(client_options(is_plain))
        .with_retry(retries())
        .build()?;
    Ok(Arc::new(store))
}

fn gcs(bucket: &str) -> object_store::Result<Arc<dyn ObjectStore>> {
    let is_plain = env::var("GOOGLE_BASE_URL").is_ok_and(|url| url.starts_with("http://"));
    let store = GoogleCloudStorageBuilder::from_env()
        .with_bucket_name(bucket)
        .with_client_options(client_options(is_plain))
        .with_retry(retries())
        .build()?;
    Ok(Arc::new(store))
}

fn azure(container: &str) -> object_store::Result<Arc<dyn ObjectStore>> {
    let is_plain = env::var("AZURE_STORAGE_ENDPOINT").is_ok_and(|url| url.starts_with("http://"));
    let store = MicrosoftAzureBuilder::from_env()
        .with_container_name(container)
        .with_client_options(client_options(is_plain))
        .with_retry(retries())
        .build()?;
    Ok(Arc::new(store))
}

fn retries() -> RetryConfig {
    RetryConfig { retry_timeout: RETRY_TIME, ..RetryConfig::default() }
}
