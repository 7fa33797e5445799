//! The SFTP protocol. A key is an absolute path, unless it begins with `~`, the login directory.

use std::{
    io::{self, SeekFrom},
    ops::Range,
    pin::pin,
    sync::Arc,
    time::SystemTime,
};

use async_trait::async_trait;
use bytes::{Bytes, BytesMut};
use futures_util::{
    StreamExt as _, TryStreamExt as _,
    stream::{self, BoxStream},
};
use object_store::{
    Attributes, Error, GetOptions, GetResult, GetResultPayload, ListResult, ObjectMeta, Result,
    path::Path as Key,
};
use openssh_sftp_client::{
    Error as SftpError, Sftp,
    error::SftpErrorKind,
    file::File,
    fs::{Dir, DirEntry},
    metadata::MetaData,
};
use tokio::{io::AsyncSeekExt as _, sync::OwnedSemaphorePermit};

use super::{
    bucket::Connector,
    file_server::{Address, FileServer, FileStore, Transfer, failure, in_time, not_found},
    settings::{StoreSettings, Variables},
    ssh::{SshClient, Traffic},
};
use crate::{OpenError, Step};

/// The data in one request. Unless the server announces its limits, the library splits a larger
/// block, and sends the rest after later blocks. Some servers accept writes only in order.
const BLOCK_BYTES: u32 = 20 << 10;
/// The requests of a transfer that are in flight, so that latency does not limit its throughput.
const BLOCKS_IN_FLIGHT: usize = 100;
/// The largest transfer that shares the connection of other requests.
const SMALL_FILE_BYTES: usize = 64 << 10;
const FILE_MODE: u16 = 0o600;

/// The connections to a server. Each is made when it is first needed.
#[derive(Clone, Debug)]
struct SftpServer {
    requests: Arc<SshClient>,
    large_files: Arc<SshClient>,
}

/// Returns the function that builds the client.
pub(super) fn connector(
    authority: &str,
    settings: &StoreSettings,
    _: &Variables,
) -> Result<(Connector, Option<String>), OpenError> {
    let address = Address::parse(authority)?;
    let store = FileStore::new(SftpServer {
        requests: SshClient::shared(&address, settings, Traffic::Requests),
        large_files: SshClient::shared(&address, settings, Traffic::LargeFiles),
    });
    Ok((Arc::new(move |_, retries| Ok(Arc::new(store.with_retries(&retries)))), None))
}

/// Runs an operation on the path of `key`. If the connection fails, the next operation makes a new one.
async fn run<T, Response: Future<Output = Result<T, SftpError>>>(
    client: &SshClient,
    key: &Key,
    operation: impl FnOnce(Arc<Sftp>, String) -> Response,
) -> Result<T> {
    let session = client.session().await?;
    let result = operation(Arc::clone(&session), path_of(key)).await;
    if !matches!(result, Ok(_) | Err(SftpError::SftpError(..))) {
        client.disconnect(&session).await;
    }
    result.map_err(|error| explain(key, &error))
}

/// Opens a file for reading. The metadata is that of the open file, because the name may be replaced meanwhile.
async fn open(client: &SshClient, key: &Key) -> Result<(MetaData, File)> {
    let opening = run(client, key, |session, path| async move {
        let mut file = session.open(path).await?;
        Ok((file.metadata().await?, file))
    });
    opening.await
}

impl SftpServer {
    /// The connection for a large transfer.
    ///
    /// A server such as rclone's may cache directories for each connection, and then one connection
    /// misses the files of the other. A server with `fsync` works on a file system directly.
    async fn for_large_file(&self) -> Result<&SshClient> {
        let is_direct = self.requests.session().await?.support_fsync();
        Ok(if is_direct { &self.large_files } else { &self.requests })
    }

    /// Reads a directory. Each response has its own timeout, so that a long listing needs no long one.
    async fn read_entries(&self, key: &Key, directory: Dir) -> Result<Vec<DirEntry>> {
        let mut stream = pin!(directory.read_dir());
        let mut entries = Vec::new();
        loop {
            let reading = async { stream.try_next().await.map_err(|error| explain(key, &error)) };
            match in_time(self, 0, reading).await? {
                Some(entry) => entries.push(entry),
                None => return Ok(entries),
            }
        }
    }

    async fn metadata(&self, key: &Key) -> Result<MetaData> {
        run(&self.requests, key, |session, path| async move { session.fs().metadata(path).await })
            .await
    }
}

#[async_trait]
impl FileServer for SftpServer {
    async fn read(&self, key: &Key, options: GetOptions) -> Result<GetResult> {
        if options.head && self.is_directory(key).await? {
            return Err(not_found(key));
        }
        let (mut metadata, mut file) = open(&self.requests, key).await?;
        let size = metadata.len().unwrap_or(0);
        let wanted = options.range.as_ref().and_then(|range| range.as_range(size).ok());
        let bytes = wanted.map_or(size, |range| range.end - range.start);
        if !options.head && bytes > SMALL_FILE_BYTES as u64 {
            drop(file);
            (metadata, file) = open(self.for_large_file().await?, key).await?;
        }

        let meta = describe(key.clone(), metadata);
        let range = match options.range {
            _ if options.head => 0..0,
            Some(range) => range.as_range(meta.size).map_err(|error| failure(error.to_string()))?,
            None => 0..meta.size,
        };
        let (server, key, end) = (self.clone(), key.clone(), range.end);
        let blocks = stream::iter(range.clone().step_by(BLOCK_BYTES as usize)).map(move |start| {
            let (server, key) = (server.clone(), key.clone());
            let reading = read_block(file.clone(), start..end.min(start + u64::from(BLOCK_BYTES)));
            async move {
                let reading = async { reading.await.map_err(|error| explain(&key, &error)) };
                in_time(&server, BLOCK_BYTES as usize * BLOCKS_IN_FLIGHT, reading).await
            }
        });
        let payload = GetResultPayload::Stream(blocks.buffered(BLOCKS_IN_FLIGHT).boxed());
        Ok(GetResult {
            payload,
            meta,
            range,
            attributes: Attributes::new(),
            extensions: Default::default(),
        })
    }

    async fn write(
        &self,
        key: &Key,
        content: BoxStream<'static, Bytes>,
        length: Option<usize>,
    ) -> Result<()> {
        let is_small = length.is_some_and(|length| length <= SMALL_FILE_BYTES);
        let client = if is_small { &*self.requests } else { self.for_large_file().await? };
        let writing = run(client, key, |session, path| async move {
            let mut file = session.create(path).await?;
            // Some servers have no permissions.
            drop(file.set_permissions(FILE_MODE.into()).await);
            write_blocks(file.clone(), content).try_collect::<()>().await?;
            if session.support_fsync() {
                file.sync_all().await?;
            }
            file.close().await
        });
        writing.await
    }

    async fn rename(&self, from: &Key, to: &Key) -> Result<()> {
        let renamed = run(&self.requests, to, |session, path| async move {
            session.fs().rename(path_of(from), path).await
        })
        .await;
        if renamed.is_err()
            && !self.requests.session().await?.support_posix_rename()
            && self.metadata(to).await.is_ok()
        {
            return Err(failure(
                "the SFTP server cannot replace a file atomically; it needs the extension posix-rename",
            ));
        }
        renamed
    }

    async fn remove(&self, key: &Key) -> Result<()> {
        run(
            &self.requests,
            key,
            |session, path| async move { session.fs().remove_file(path).await },
        )
        .await
    }

    async fn list(&self, directory: &Key) -> Result<ListResult> {
        let opening = run(&self.requests, directory, |session, path| async move {
            session.fs().open_dir(path).await
        });
        let entries = match in_time(self, 0, opening).await {
            Err(Error::NotFound { .. }) => Vec::new(),
            opened => self.read_entries(directory, opened?).await?,
        };
        let (mut common_prefixes, mut objects) = (Vec::new(), Vec::new());
        for entry in entries {
            // `.` and `..` are not valid in a key.
            let Ok(key) = Key::parse(format!("{directory}/{}", entry.filename().display())) else {
                continue;
            };
            match entry.file_type() {
                Some(kind) if kind.is_dir() => common_prefixes.push(key),
                Some(kind) if !kind.is_file() => {}
                _ => objects.push(describe(key, entry.metadata())),
            }
        }
        Ok(ListResult { common_prefixes, objects, extensions: Default::default() })
    }

    async fn is_directory(&self, key: &Key) -> Result<bool> {
        match self.metadata(key).await {
            Err(Error::NotFound { .. }) => Ok(false),
            metadata => Ok(metadata?.file_type().is_some_and(|kind| kind.is_dir())),
        }
    }

    async fn create_directory(&self, key: &Key) -> Result<()> {
        run(&self.requests, key, |session, path| async move { session.fs().create_dir(path).await })
            .await
    }

    async fn admit(&self, transfer: Transfer) -> Option<OwnedSemaphorePermit> {
        Some(self.requests.admit(transfer).await)
    }

    async fn disconnect(&self) {
        self.requests.close().await;
        self.large_files.close().await;
    }
}

async fn read_block(mut file: File, mut range: Range<u64>) -> Result<Bytes, SftpError> {
    let mut block = BytesMut::new();
    while !range.is_empty() {
        // After a short read, the library's own offset is wrong.
        file.seek(SeekFrom::Start(range.start)).await?;
        let length = u32::try_from(range.end - range.start).expect("a block is small");
        let data = file.read(length, BytesMut::with_capacity(length as usize)).await?;
        let data = data
            .filter(|data| !data.is_empty())
            .ok_or(io::Error::from(io::ErrorKind::UnexpectedEof))?;
        Step::current().advance();
        range.start += data.len() as u64;
        block.unsplit(data);
    }
    Ok(block.freeze())
}

/// Writes the content, and yields the result of each block.
fn write_blocks(
    file: File,
    content: BoxStream<'static, Bytes>,
) -> BoxStream<'static, Result<(), SftpError>> {
    let blocks = content.flat_map(|chunk| {
        stream::iter(
            chunk
                .chunks(BLOCK_BYTES as usize)
                .map(|block| chunk.slice_ref(block))
                .collect::<Vec<_>>(),
        )
    });
    let mut end = 0;
    let writes = blocks.map(move |block| {
        let (mut file, start) = (file.clone(), end);
        end += block.len() as u64;
        async move {
            file.seek(SeekFrom::Start(start)).await?;
            file.write_all(&block).await.inspect(|()| Step::current().advance())
        }
    });
    writes.buffered(BLOCKS_IN_FLIGHT).boxed()
}

fn path_of(key: &Key) -> String {
    match key.as_ref().strip_prefix('~') {
        Some(rest) if rest.is_empty() || rest.starts_with('/') => format!(".{rest}"),
        _ => format!("/{key}"),
    }
}

fn describe(location: Key, metadata: MetaData) -> ObjectMeta {
    let modified = metadata.modified().map_or(SystemTime::UNIX_EPOCH, |time| time.as_system_time());
    ObjectMeta {
        location,
        last_modified: modified.into(),
        size: metadata.len().unwrap_or(0),
        e_tag: None,
        version: None,
    }
}

fn explain(key: &Key, error: &SftpError) -> Error {
    let path = path_of(key);
    match error {
        SftpError::SftpError(SftpErrorKind::NoSuchFile, _) => not_found(key),
        SftpError::SftpError(SftpErrorKind::PermDenied, _) => Error::PermissionDenied {
            path,
            source: "permission denied; a path in the login directory begins with /~/".into(),
        },
        // The protocol has no code for a full disk.
        SftpError::SftpError(_, message) => failure(format!(
            "the SFTP server reported \"{}\" for {path}; check the server's free space and quota",
            message.get().0
        )),
        _ => failure(format!("the connection to the SFTP server failed: {error}")),
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use futures_util::{FutureExt as _, future::join_all};
    use object_store::ObjectStoreExt as _;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_read_does_not_queue_behind_ranges_and_its_session_is_not_reused_after_a_timeout() {
        let client = SshClient::stalled().await;
        let store = FileStore::new(SftpServer {
            requests: Arc::clone(&client),
            large_files: Arc::clone(&client),
        });
        let key = Key::from("backup");

        // These keep their permits, because nothing polls them again.
        let mut ranges = pin!(join_all((0..16).map(|_| store.get_range(&key, 0..1))));
        assert!((&mut ranges).now_or_never().is_none());

        let read = tokio::time::timeout(Duration::from_hours(1), store.get(&key));
        let error = read.await.expect("the read has got a permit").unwrap_err();
        assert!(error.to_string().contains("no response within"), "{error}");
        assert!(!client.is_connected().await);
    }
}
