//! Presents an SFTP or WebDAV server as an object store.
//!
//! A file is written under a temporary name and then renamed, so it appears complete or not at all. There are no
//! conditional writes: `bucket` checks each condition with a request of its own.

use std::{
    collections::HashSet,
    fmt,
    sync::{Arc, Mutex},
    time::Duration,
};

use async_trait::async_trait;
use bytes::Bytes;
use futures_util::{
    StreamExt as _, TryStreamExt as _,
    stream::{self, BoxStream},
};
use object_store::{
    CopyOptions, Error, GetOptions, GetResult, GetResultPayload, ListResult, MultipartUpload,
    ObjectMeta, ObjectStore, PutMode, PutMultipartOptions, PutOptions, PutPayload, PutResult,
    Result, RetryConfig, path::Path as Key,
};
use percent_encoding::percent_decode_str;
use rq_sync::lock;
use tokio::sync::OwnedSemaphorePermit;

use super::{
    file_upload::FileUpload,
    silence::{self, ConditionalWrite, Departure, Silence},
};
use crate::{OpenError, progress::sending_time};

/// How long a server may take for an operation, apart from the transfer of data.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(60);

/// The operations of a protocol for remote files.
#[async_trait]
pub(super) trait FileServer: fmt::Debug + Send + Sync + 'static {
    /// Reads a file. A directory counts as missing.
    async fn read(&self, key: &Key, options: GetOptions) -> Result<GetResult>;
    /// Creates a file in an existing directory. `length` is that of the content, if it is known.
    async fn write(
        &self,
        key: &Key,
        content: BoxStream<'static, Bytes>,
        length: Option<usize>,
    ) -> Result<()>;
    /// Renames a file, replacing `to`.
    async fn rename(&self, from: &Key, to: &Key) -> Result<()>;
    async fn remove(&self, key: &Key) -> Result<()>;
    /// Lists a directory. A missing directory is empty.
    async fn list(&self, directory: &Key) -> Result<ListResult>;
    async fn is_directory(&self, key: &Key) -> Result<bool>;
    /// Creates a directory in an existing one.
    async fn create_directory(&self, key: &Key) -> Result<()>;
    /// Waits until another file may be opened, if the server limits their number.
    async fn admit(&self, _: Transfer) -> Option<OwnedSemaphorePermit> {
        None
    }
    /// Closes the connection that the operations share, if there is one.
    async fn disconnect(&self) {}
}

/// The purpose for which a file is opened.
#[derive(Clone, Copy)]
pub(super) enum Transfer {
    /// A part of a file. A restore requests many of those at once.
    RangeDownload,
    Download,
    SmallUpload,
    StreamedUpload,
}

/// The `USER@HOST:PORT` of a URL.
pub(super) struct Address {
    pub(super) user: Option<String>,
    /// An IPv6 address keeps its brackets.
    pub(super) host: String,
    pub(super) port: Option<u16>,
}

impl Address {
    pub(super) fn parse(authority: &str) -> Result<Self, OpenError> {
        let invalid = || {
            OpenError::Setting(
                "the server is not named as in SCHEME://USER@HOST:PORT/PATH".to_owned(),
            )
        };
        let url = reqwest::Url::parse(&format!("server://{authority}")).map_err(|_| invalid())?;
        if url.password().is_some() {
            let problem = "a URL must not contain a password; use an SSH key for SFTP, and WEBDAV_PASSWORD for WebDAV";
            return Err(OpenError::Setting(problem.to_owned()));
        }
        let host = url.host_str().unwrap_or_default().to_owned();
        let user = percent_decode_str(url.username()).decode_utf8_lossy().into_owned();
        // The configuration of `ssh` may pass both names to a shell.
        let is_plain = |name: &str| {
            !name.starts_with('-')
                && name
                    .chars()
                    .all(|character| character.is_alphanumeric() || "-._@+:[]".contains(character))
        };
        if host.is_empty() || !is_plain(&host) || !is_plain(&user) {
            return Err(invalid());
        }
        Ok(Self { user: (!user.is_empty()).then_some(user), host, port: url.port() })
    }
}

/// The object store on a file server.
#[derive(Clone, Debug)]
pub(super) struct FileStore {
    pub(super) server: Arc<dyn FileServer>,
    /// The directories that are known to exist.
    directories: Arc<Mutex<HashSet<Key>>>,
    /// Whether an unanswered operation is made again.
    repeats: bool,
}

impl FileStore {
    pub(super) fn new(server: impl FileServer) -> Self {
        Self { server: Arc::new(server), directories: Arc::default(), repeats: false }
    }

    /// The same store, for a client with these retries.
    pub(super) fn with_retries(&self, retries: &RetryConfig) -> Self {
        Self { repeats: silence::is_repeated(retries), ..self.clone() }
    }

    /// Repeats an operation that may take effect twice, while it gets no response.
    async fn repeat<T, Attempt: Future<Output = Result<T>>>(
        &self,
        attempt: impl FnMut() -> Attempt,
    ) -> Result<T> {
        silence::repeat_while(|error| self.repeats && silence::is_silence(error), attempt).await
    }

    /// Writes a small file under a temporary name, and renames it.
    async fn put_once(&self, key: &Key, payload: PutPayload) -> Result<PutResult> {
        let temporary = self.prepare(key).await?;
        let length = payload.content_length();
        let permit = self.server.admit(Transfer::SmallUpload).await;
        let (departure, chunks) = Departure::observe(payload);
        let writing = self.server.write(&temporary, stream::iter(chunks).boxed(), Some(length));
        let written =
            unless_silent(&*self.server, departure.await_response(RESPONSE_TIMEOUT, writing).await)
                .await;
        drop(permit);

        let stored = match written {
            Ok(()) => self.rename_once(&temporary, key).await,
            Err(error) => Err(error),
        };
        if stored.is_err() {
            // The first error is the more useful one.
            drop(self.discard(&temporary).await);
        }
        stored
    }

    /// Creates the directory of `key`, and returns a temporary name in that directory.
    async fn prepare(&self, key: &Key) -> Result<Key> {
        let directory = parent(key);
        if !lock(&self.directories).contains(&directory) {
            in_time(&*self.server, 0, self.create_directories(directory.clone())).await?;
            lock(&self.directories).insert(directory.clone());
        }
        Ok(Key::parse(format!("{directory}/.upload-{:016x}", fastrand::u64(..)))?)
    }

    async fn create_directories(&self, mut directory: Key) -> Result<()> {
        let mut missing = Vec::new();
        while !directory.as_ref().is_empty() && !self.server.is_directory(&directory).await? {
            missing.push(directory.clone());
            directory = parent(&directory);
        }
        for directory in missing.iter().rev() {
            // Another upload may create the same directory.
            if let Err(error) = self.server.create_directory(directory).await
                && !self.server.is_directory(directory).await?
            {
                return Err(error);
            }
        }
        Ok(())
    }

    /// Gives a complete temporary file of this size its name.
    pub(super) async fn commit(&self, temporary: &Key, key: &Key, bytes: u64) -> Result<PutResult> {
        let mut is_repetition = false;
        self.repeat(|| {
            let may_be_renamed = std::mem::replace(&mut is_repetition, true);
            async move {
                let is_renamed = may_be_renamed
                    && self.size_of(temporary).await?.is_none()
                    && self.size_of(key).await? == Some(bytes);
                if is_renamed {
                    Ok(without_version())
                } else {
                    self.rename_once(temporary, key).await
                }
            }
        })
        .await
    }

    /// The size of a file; `None` if it is missing.
    async fn size_of(&self, key: &Key) -> Result<Option<u64>> {
        let reading = self.server.read(key, GetOptions::new().with_head(true));
        match in_time(&*self.server, 0, reading).await {
            Err(Error::NotFound { .. }) => Ok(None),
            found => Ok(Some(found?.meta.size)),
        }
    }

    async fn rename_once(&self, temporary: &Key, key: &Key) -> Result<PutResult> {
        in_time(&*self.server, 0, self.server.rename(temporary, key)).await?;
        Ok(without_version())
    }

    /// Removes the temporary file of a failed upload.
    pub(super) async fn discard(&self, temporary: &Key) -> Result<()> {
        // The upload may have failed because its directory was deleted.
        lock(&self.directories).clear();
        match in_time(&*self.server, 0, self.server.remove(temporary)).await {
            Err(Error::NotFound { .. }) => Ok(()),
            removed => removed,
        }
    }

    fn not_implemented(&self, operation: &str) -> Error {
        Error::NotImplemented { operation: operation.to_owned(), implementer: self.to_string() }
    }
}

#[async_trait]
impl ObjectStore for FileStore {
    async fn put_opts(
        &self,
        key: &Key,
        payload: PutPayload,
        options: PutOptions,
    ) -> Result<PutResult> {
        if options.mode != PutMode::Overwrite {
            return Err(self.not_implemented("conditional write"));
        }
        let Some(write) = options.extensions.get::<ConditionalWrite>() else {
            return self.repeat(|| self.put_once(key, payload.clone())).await;
        };
        self.put_once(key, payload).await.inspect_err(|_| write.note_doubt())
    }

    async fn put_multipart_opts(
        &self,
        key: &Key,
        _: PutMultipartOptions,
    ) -> Result<Box<dyn MultipartUpload>> {
        let temporary = self.repeat(|| self.prepare(key)).await?;
        let permit = self.server.admit(Transfer::StreamedUpload).await;
        Ok(Box::new(FileUpload::start(self.clone(), temporary, key.clone(), permit)))
    }

    async fn get_opts(&self, key: &Key, options: GetOptions) -> Result<GetResult> {
        let transfer =
            if options.range.is_some() { Transfer::RangeDownload } else { Transfer::Download };
        let permit = self.server.admit(transfer).await;
        let mut result = self
            .repeat(|| in_time(&*self.server, 0, self.server.read(key, options.clone())))
            .await?;
        let (meta, range) = (result.meta.clone(), result.range.clone());
        let attributes = std::mem::take(&mut result.attributes);
        // The file stays open as long as its stream.
        let chunks =
            stream::unfold((result.into_stream(), permit), async |(mut chunks, permit)| {
                Some((chunks.next().await?, (chunks, permit)))
            });
        let payload = GetResultPayload::Stream(chunks.fuse().boxed());
        Ok(GetResult { payload, meta, range, attributes, extensions: Default::default() })
    }

    fn delete_stream(
        &self,
        keys: BoxStream<'static, Result<Key>>,
    ) -> BoxStream<'static, Result<Key>> {
        let store = self.clone();
        let remove = move |key: Key| {
            let store = store.clone();
            async move {
                store.repeat(|| in_time(&*store.server, 0, store.server.remove(&key))).await?;
                Ok(key)
            }
        };
        keys.and_then(remove).boxed()
    }

    /// Lists one directory at a time, because WebDAV servers refuse recursive listings.
    fn list(&self, prefix: Option<&Key>) -> BoxStream<'static, Result<ObjectMeta>> {
        let start = (self.clone(), vec![prefix.cloned().unwrap_or_default()]);
        let listings = stream::try_unfold(start, |(store, mut pending)| async move {
            let Some(directory) = pending.pop() else { return Ok::<_, Error>(None) };
            let listing = store.list_with_delimiter(Some(&directory)).await?;
            pending.extend(listing.common_prefixes);
            Ok(Some((stream::iter(listing.objects).map(Ok), (store, pending))))
        });
        listings.try_flatten().boxed()
    }

    async fn list_with_delimiter(&self, prefix: Option<&Key>) -> Result<ListResult> {
        /// The size of the listing of a day's restore points.
        const LISTING_BYTES: usize = 16 << 20;
        let directory = prefix.cloned().unwrap_or_default();
        self.repeat(|| in_time(&*self.server, LISTING_BYTES, self.server.list(&directory))).await
    }

    async fn copy_opts(&self, _: &Key, _: &Key, _: CopyOptions) -> Result<()> {
        Err(self.not_implemented("copy"))
    }
}

impl fmt::Display for FileStore {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(STORE)
    }
}

/// Marks the errors whose message needs no explanation.
pub(super) const STORE: &str = "file server";

pub(crate) fn failure(message: impl Into<String>) -> Error {
    Error::Generic { store: STORE, source: message.into().into() }
}

pub(super) fn not_found(key: &Key) -> Error {
    Error::NotFound { path: key.to_string(), source: "no such file".into() }
}

/// Limits the duration of an operation that transfers this many bytes.
pub(super) async fn in_time<T>(
    server: &dyn FileServer,
    bytes: usize,
    operation: impl Future<Output = Result<T>>,
) -> Result<T> {
    let timeout = RESPONSE_TIMEOUT + sending_time(bytes);
    let outcome = tokio::time::timeout(timeout, operation).await;
    unless_silent(server, outcome.map_err(|_| Silence::Response(timeout))).await
}

/// Turns silence into an error. A connection on which an operation has timed out is not reused.
async fn unless_silent<T>(
    server: &dyn FileServer,
    outcome: Result<Result<T>, Silence>,
) -> Result<T> {
    if outcome.is_err() {
        server.disconnect().await;
    }
    outcome.map_err(silent)?
}

pub(super) fn silent(silence: Silence) -> Error {
    Error::Generic { store: STORE, source: Box::new(silence) }
}

fn without_version() -> PutResult {
    PutResult { e_tag: None, version: None, extensions: Default::default() }
}

fn parent(key: &Key) -> Key {
    key.parts().take(key.parts().count().saturating_sub(1)).collect()
}
