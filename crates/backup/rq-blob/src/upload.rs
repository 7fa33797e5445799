//! Writes a blob as a stream: a temporary file locally, a multipart upload in a bucket.
//! An object that fits into one part is sent as a single request, by the commit.

use std::{
    collections::VecDeque,
    fs::File,
    io,
    path::{Path, PathBuf},
    sync::Arc,
};

use bytes::Bytes;
use object_store::{Attributes, MultipartUpload, PutOptions, PutPayload, path::Path as Key};
use tokio::task::JoinSet;

use crate::{
    AtomicFile, Error, Step, TemporaryName,
    atomic_file::directory_of,
    blob::Location,
    cloud::{BUFFERED_BYTES, Bucket},
    durability::sync_file,
    local::{self, CHUNK_BYTES},
    timeout::{bounded, bounded_request},
};

/// An upload of known size is planned with at most this many parts. Stores accept 10,000; the rest is a margin for data
/// that compression or encryption enlarges.
const PARTS_PLANNED: u64 = 9_000;
/// An upload of unknown size doubles the size of its parts after this many, and then after every [`PARTS_PER_SIZE`]. From
/// 16 MiB that reaches 3.9 TB. It begins late, because Cloudflare R2 accepts only parts of one size.
const PARTS_BEFORE_GROWTH: u64 = 5_500;
const PARTS_PER_SIZE: u64 = 600;

/// A file server receives one stream, which is fed in parts of this size.
const STREAM_PART_BYTES: u64 = 1 << 20;

/// A local file is synced after this many parts. A single sync at the end would show no progress
/// for as long as a slow share takes for the whole file.
const PARTS_PER_SYNC: u64 = 16;

/// Is asked before each part of a local file is written, and may block. It gets the directory, the
/// bytes written so far, and the size of the part. Its error ends the upload.
pub type SpaceGuard = Arc<dyn Fn(&Path, u64, u64) -> io::Result<()> + Send + Sync>;

/// The settings of an [`Upload`].
#[derive(Clone, Debug)]
pub struct UploadOptions {
    /// User metadata to store with an object. Ignored for a local file.
    pub metadata: Vec<(&'static str, String)>,
    /// The size of each part of an object: at least 5 MiB. It is raised as needed for a large object. Default: 16 MiB.
    pub part_bytes: u64,
    /// How many parts are uploaded concurrently. These and one more are held in memory. Default: 2.
    pub concurrency: usize,
    /// How the temporary file of a local upload is named.
    pub temporary_name: TemporaryName,
    /// Whether committing replaces an existing local file. An object is always replaced. Default: true.
    pub overwrite: bool,
}

impl Default for UploadOptions {
    fn default() -> Self {
        Self {
            metadata: Vec::new(),
            part_bytes: 16 << 20,
            concurrency: 2,
            temporary_name: TemporaryName::Upload,
            overwrite: true,
        }
    }
}

/// A blob that is being written. It becomes visible only when [`commit`](Self::commit) succeeds.
///
/// After an error or a cancelled call, only [`abort`](Self::abort) is useful. Dropping an upload removes a local temporary
/// file, but leaves uploaded parts in a bucket, where they are invisible and billed.
pub struct Upload {
    sink: Sink,
    /// Data that does not fill a part yet.
    buffer: VecDeque<Bytes>,
    buffered_bytes: usize,
    part_bytes: usize,
    /// The number of parts sent.
    parts: u64,
    has_expected_size: bool,
    space_guard: Option<SpaceGuard>,
}

enum Sink {
    Local {
        path: PathBuf,
        /// `None` once it is committed. It stays here during writes, so that an abort removes it at once.
        file: Option<AtomicFile>,
        /// A second descriptor of the file. `None` while a blocking thread has it, and after a failed or cancelled write.
        writer: Option<File>,
        overwrite: bool,
    },
    Cloud {
        /// `None` until the first part is sent.
        upload: Option<Box<dyn MultipartUpload>>,
        in_flight: JoinSet<object_store::Result<()>>,
        concurrency: usize,
        object: Box<Object>,
    },
}

/// The destination of an upload.
struct Object {
    bucket: Bucket,
    key: Key,
    attributes: Attributes,
}

impl Object {
    fn has_part_limit(&self) -> bool {
        !self.bucket.provider.is_file_server()
    }

    async fn put(&self, content: &PutPayload) -> Result<(), Error> {
        let Self { bucket, key, attributes } = self;
        let stored = bucket.upload_request(content.content_length(), |store| async move {
            store.put_opts(key, content.clone(), PutOptions::from(attributes.clone())).await
        });
        bucket.while_sending(content.content_length(), stored).await.map(drop)
    }

    fn put_part(
        &self,
        upload: &mut Box<dyn MultipartUpload>,
        part: PutPayload,
    ) -> impl Future<Output = object_store::Result<()>> + use<> {
        // In the stream to a file server, a part waits for the earlier ones to leave the buffers.
        let is_streamed = self.bucket.provider.is_file_server();
        let bytes = if is_streamed { BUFFERED_BYTES } else { part.content_length() };
        self.bucket.while_sending(bytes, upload.put_part(part))
    }

    async fn start(&self) -> Result<Box<dyn MultipartUpload>, Error> {
        let Self { bucket, key, attributes } = self;
        bucket
            .upload_request(usize::MAX, |store| async move {
                store.put_multipart_opts(key, attributes.clone().into()).await
            })
            .await
    }

    /// Sends the first part. If the store demands a checksum, starts again, because that is declared at the start.
    async fn send_first(
        &self,
        upload: &mut Box<dyn MultipartUpload>,
        part: PutPayload,
    ) -> Result<(), Error> {
        match bounded_request(self.put_part(upload, part.clone())).await.map_err(Error::from) {
            Err(error) if self.bucket.adopts_checksums(&error) => {
                drop(bounded_request(upload.abort()).await);
                *upload = self.start().await?;
                Ok(bounded_request(self.put_part(upload, part)).await?)
            }
            sent => sent,
        }
    }
}

impl Upload {
    pub(crate) async fn start(location: &Location, options: UploadOptions) -> Result<Self, Error> {
        let UploadOptions { metadata, part_bytes, concurrency, temporary_name, overwrite } =
            options;
        let (sink, part_bytes) = match location {
            Location::Local(path) => {
                let create = move |path: &Path| {
                    let file = AtomicFile::create(path, temporary_name)?;
                    Ok((Some(file.as_file().try_clone()?), Some(file)))
                };
                let (writer, file) = local::run(path, create).await?;
                (Sink::Local { path: path.clone(), file, writer, overwrite }, CHUNK_BYTES)
            }
            Location::Cloud { bucket, key, .. } => {
                let object = Box::new(Object {
                    bucket: bucket.clone(),
                    key: key.clone(),
                    attributes: bucket.data_attributes(metadata),
                });
                let (upload, in_flight) = (None, JoinSet::new());
                let part_bytes =
                    if bucket.provider.is_file_server() { STREAM_PART_BYTES } else { part_bytes };
                let part_bytes = usize::try_from(part_bytes).unwrap_or(usize::MAX);
                (Sink::Cloud { upload, in_flight, concurrency, object }, part_bytes)
            }
        };
        Ok(Self {
            sink,
            buffer: VecDeque::new(),
            buffered_bytes: 0,
            part_bytes,
            parts: 0,
            has_expected_size: false,
            space_guard: None,
        })
    }

    /// Chooses a size for all parts that suffices for a blob of about this many bytes. Call it before the first write.
    pub fn expect(&mut self, bytes: u64) {
        if matches!(&self.sink, Sink::Cloud { object, .. } if object.has_part_limit()) {
            let needed = usize::try_from(bytes.div_ceil(PARTS_PLANNED)).unwrap_or(usize::MAX);
            (self.part_bytes, self.has_expected_size) = (self.part_bytes.max(needed), true);
        }
    }

    /// Lets `guard` stop a local upload before it fills a disk. An upload to a bucket ignores it.
    pub fn set_space_guard(&mut self, guard: SpaceGuard) {
        self.space_guard = Some(guard);
    }

    /// Appends data. Waits while the maximum number of parts is being uploaded.
    pub async fn write(&mut self, chunk: Bytes) -> Result<(), Error> {
        Step::current().advance();
        self.buffered_bytes += chunk.len();
        self.buffer.push_back(chunk);
        if self.is_single_request() && self.buffered_bytes <= self.part_bytes {
            return Ok(());
        }
        while self.buffered_bytes >= self.part_bytes {
            self.send(self.part_bytes).await?;
        }
        Ok(())
    }

    /// Sends the remaining data and waits until it is stored, so that [`commit`](Self::commit) is quick. Do not write
    /// afterwards: only the last part may be short. A [single request](Self::is_single_request) is
    /// left to the commit.
    pub async fn finish_writing(&mut self) -> Result<(), Error> {
        if self.buffered_bytes > 0 && !self.is_single_request() {
            self.send_buffer().await?;
        }
        match &mut self.sink {
            Sink::Local { path, writer, .. } => with_writer(path, writer, sync_file).await,
            Sink::Cloud { upload: None, .. } => Ok(()),
            Sink::Cloud { in_flight, upload: Some(upload), object, .. } => {
                wait_until_fewer(in_flight, 1).await?;
                if object.bucket.provider.is_file_server() {
                    // An empty part ends the stream, which must not stay open until the commit.
                    bounded_request(object.put_part(upload, PutPayload::new())).await?;
                }
                Ok(())
            }
        }
    }

    /// Whether the data so far fits into one request to an object store.
    pub fn is_single_request(&self) -> bool {
        matches!(self.sink, Sink::Cloud { upload: None, .. })
    }

    /// Sends the buffered data as the last part, even if a single request would suffice.
    pub(crate) async fn send_buffer(&mut self) -> Result<(), Error> {
        self.send(self.buffered_bytes).await
    }

    /// The temporary file of a local upload. It is complete after [`finish_writing`](Self::finish_writing).
    pub fn temporary_path(&self) -> Option<&Path> {
        match &self.sink {
            Sink::Local { file, .. } => file.as_ref().map(AtomicFile::temporary_path),
            Sink::Cloud { .. } => None,
        }
    }

    /// The descriptor through which a local upload is written.
    pub fn temporary_file(&self) -> Option<&File> {
        match &self.sink {
            Sink::Local { file, .. } => file.as_ref().map(AtomicFile::as_file),
            Sink::Cloud { .. } => None,
        }
    }

    /// Finishes writing, and makes the blob visible and durable.
    ///
    /// # Errors
    /// Without [`UploadOptions::overwrite`], [`io::ErrorKind::AlreadyExists`] if the file exists.
    pub async fn commit(&mut self) -> Result<(), Error> {
        self.finish_writing().await?;
        match &mut self.sink {
            Sink::Local { path, file, overwrite, .. } => {
                let commit = if *overwrite { AtomicFile::commit } else { AtomicFile::commit_new };
                let file = file.take();
                local::run(path, move |_| commit(file.ok_or_else(failed_earlier)?)).await
            }
            Sink::Cloud { upload: Some(upload), .. } => {
                Ok(bounded_request(upload.complete()).await.map(drop)?)
            }
            Sink::Cloud { object, .. } if self.parts == 0 => {
                object.put(&self.buffer.iter().cloned().collect()).await
            }
            Sink::Cloud { object, .. } => Err(Error::file(object.key.as_ref())(failed_earlier())),
        }
    }

    /// Discards what was written.
    ///
    /// # Errors
    /// The object store may keep the uploaded parts.
    pub async fn abort(mut self) -> Result<(), Error> {
        match &mut self.sink {
            Sink::Local { path, file, .. } => {
                let file = file.take();
                local::run(path, move |_| file.map_or(Ok(()), AtomicFile::discard)).await
            }
            Sink::Cloud { upload: None, .. } => Ok(()),
            Sink::Cloud { upload: Some(upload), in_flight, .. } => {
                in_flight.shutdown().await;
                Ok(bounded_request(upload.abort()).await?)
            }
        }
    }

    /// Sends the first `length` bytes of the buffer as one part.
    async fn send(&mut self, length: usize) -> Result<(), Error> {
        let (mut part, mut missing) = (Vec::new(), length);
        while missing > 0
            && let Some(mut chunk) = self.buffer.pop_front()
        {
            if chunk.len() > missing {
                self.buffer.push_front(chunk.split_off(missing));
            }
            missing -= chunk.len();
            part.push(chunk);
        }
        self.buffered_bytes -= length;
        self.parts += 1;
        match &mut self.sink {
            Sink::Local { path, writer, .. } => {
                let needs_sync = self.parts.is_multiple_of(PARTS_PER_SYNC);
                let (guard, directory) = (self.space_guard.clone(), directory_of(path).to_owned());
                let write = move |file: &File| {
                    if let Some(guard) = guard {
                        guard(&directory, file.metadata()?.len(), length as u64)?;
                    }
                    part.iter().try_for_each(|chunk| local::write_all(file, chunk))?;
                    if needs_sync { sync_file(file) } else { Ok(()) }
                };
                with_writer(path, writer, write).await
            }
            Sink::Cloud { upload, in_flight, concurrency, object } => {
                let Some(upload) = upload else {
                    let upload = upload.insert(object.start().await?);
                    return object.send_first(upload, part.into_iter().collect()).await;
                };
                if object.has_part_limit() && !self.has_expected_size && grows_after(self.parts) {
                    self.part_bytes *= 2;
                }
                wait_until_fewer(in_flight, *concurrency).await?;
                let sending = object.put_part(upload, part.into_iter().collect());
                in_flight.spawn(Step::current().scope(sending));
                Ok(())
            }
        }
    }
}

impl Drop for Upload {
    /// Closes and removes a local file, which can block like any other operation.
    fn drop(&mut self) {
        if let Sink::Local { path, file, writer, .. } = &mut self.sink {
            let files = (file.take(), writer.take());
            let close = move |_: &Path| {
                drop(files);
                Ok(())
            };
            drop(bounded(path, close));
        }
    }
}

/// Whether the parts after this one are twice as large, in an upload of unknown size.
fn grows_after(part: u64) -> bool {
    part.checked_sub(PARTS_BEFORE_GROWTH).is_some_and(|beyond| beyond % PARTS_PER_SIZE == 0)
}

/// Lends the descriptor to a blocking thread. If `work` fails, it is not returned, so the upload cannot be committed.
async fn with_writer(
    path: &Path,
    slot: &mut Option<File>,
    work: impl FnOnce(&File) -> io::Result<()> + Send + 'static,
) -> Result<(), Error> {
    let file = slot.take();
    let lend = move |_: &Path| {
        let file = file.ok_or_else(failed_earlier)?;
        work(&file).map(|()| file)
    };
    *slot = Some(local::run(path, lend).await?);
    Ok(())
}

fn failed_earlier() -> io::Error {
    io::Error::other("the upload has already failed or been committed")
}

/// Waits until fewer than `limit` parts are being uploaded.
async fn wait_until_fewer(
    in_flight: &mut JoinSet<object_store::Result<()>>,
    limit: usize,
) -> Result<(), Error> {
    while in_flight.len() >= limit {
        bounded_request(async { in_flight.join_next().await.unwrap_or(Ok(Ok(())))? }).await?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::BlobStore;

    /// Uploads in parts that begin at one byte, which stands for the default of 16 MiB. Returns their number and last size.
    async fn parts(bytes: usize, is_expected: bool) -> (u64, usize) {
        let blob = BlobStore::root(Bucket::in_memory(), String::new()).blob("large").unwrap();
        let mut upload =
            blob.upload(UploadOptions { part_bytes: 1, ..Default::default() }).await.unwrap();
        if is_expected {
            upload.expect(bytes as u64);
        }
        upload.write(vec![7; bytes].into()).await.unwrap();
        upload.commit().await.unwrap();
        assert_eq!(blob.info().await.unwrap().bytes, bytes as u64);
        (upload.parts, upload.part_bytes)
    }

    #[tokio::test]
    async fn what_fits_into_one_part_is_not_uploaded_in_parts() {
        for (bytes, expected) in [(0, 0), (1, 0), (2, 2)] {
            assert_eq!(parts(bytes, false).await.0, expected);
        }
    }

    #[tokio::test]
    async fn terabytes_fit_into_the_parts_that_stores_allow() {
        let three_terabytes = (3_usize << 20) / 16;
        for is_expected in [false, true] {
            let (count, last) = parts(three_terabytes, is_expected).await;
            assert!(
                count <= 10_000 && last * 16 <= 5 << 10,
                "{count} parts, up to {last} times 16 MiB"
            );
        }
    }
}
