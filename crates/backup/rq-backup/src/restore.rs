//! Fetches a backup for a new cluster to start with.

use std::{
    fs::File,
    io::{self, ErrorKind, Read as _},
    path::Path,
    time::Duration,
};

use futures_util::StreamExt as _;
use rq_blob::{
    codec::{self, Compression},
    encryption::{self, DecryptError, Identities},
};
use tempfile::NamedTempFile;
use tokio::{
    io::AsyncWriteExt as _,
    time::{Instant, sleep},
};

use crate::{
    RestoreSource, SQLITE_MAGIC, SourceError, SourceFile,
    config::{RestoreConfig, STALL_TIMEOUT},
    error::Error,
    is_sql_dump, name, neighbors,
};

/// How often the progress of a download is checked.
const PROGRESS_INTERVAL: Duration = Duration::from_secs(1);

/// The result of a download.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Downloaded {
    /// Bytes that were downloaded.
    pub bytes: u64,
    /// Whether the file is a SQL dump instead of a database.
    pub is_sql_dump: bool,
    /// Identifies the file, if it is an automatic backup whose origin is recorded.
    pub source: Option<RestoreSource>,
}

/// Downloads the backup, and decrypts and decompresses it to `path`, whose directory must exist. On failure, no file is created.
///
/// # Errors
/// The download fails or times out, or the result is [not a SQLite file](Error::NotSqlite).
pub async fn download(config: &RestoreConfig, path: &Path) -> Result<Downloaded, Error> {
    let directory = path.parent().unwrap_or(Path::new("."));
    let temporary = || {
        let file = tempfile::Builder::new().prefix("rq-restore-").tempfile_in(directory);
        file.map_err(Error::file(directory))
    };
    let (downloaded, uncompressed) = (temporary()?, temporary()?);
    let fetched = tokio::select! {
        fetched = fetch(config, &downloaded) => fetched,
        error = expiry(config.timeout, downloaded.as_file()) => return Err(error),
    };
    if let Err(Error::Store(error)) = &fetched
        && (error.is_missing() || matches!(error, rq_blob::Error::File { .. }))
        && let Some(replica) = config.store.find_old_litestream().await
    {
        return Err(Error::UnknownFormat(replica));
    }
    let (name, bytes, source) = fetched?;
    // Credentials that may read one object, but not list, are enough for a restore. An automatic backup has no WAL.
    if source.is_none()
        && let Ok(Ok(Some(objection))) =
            tokio::time::timeout(STALL_TIMEOUT, neighbors::wal_objection(&config.store, &name))
                .await
    {
        return Err(Error::Incomplete(objection));
    }
    drop(tokio::time::timeout(STALL_TIMEOUT, neighbors::log_warnings(&config.store, &name)).await);

    let identities = config.identities.clone();
    let decompressing =
        tokio::task::spawn_blocking(move || decode(downloaded, uncompressed, &identities));
    let file = decompressing.await.unwrap_or_else(|panic| Err(io::Error::other(panic)));
    let failed = |error: io::Error| match DecryptError::of_key(&error) {
        Some(error) => Error::Key(error.clone()),
        None => Error::Undecodable(error),
    };
    let Some(file) = file.map_err(failed)? else {
        return Err(Error::NotSqlite(path.to_owned()));
    };
    let is_sql_dump = is_sql_dump(&read_head(file.path()).map_err(Error::file(path))?);
    file.persist(path).map_err(|error| error.error).map_err(Error::file(path))?;
    Ok(Downloaded { bytes, is_sql_dump, source })
}

/// Reads the recorded origin of the backup to restore.
async fn identify(config: &RestoreConfig) -> Option<RestoreSource> {
    let origin = config.store.last_origin(config.timestamp).await.ok()??;
    let (cluster, index) = origin.position()?;
    Some(RestoreSource::Backup { cluster: cluster.to_owned(), index })
}

/// Returns when the download into `file` has exceeded its timeout, or without one, when it stalls.
async fn expiry(timeout: Option<Duration>, file: &File) -> Error {
    if let Some(timeout) = timeout {
        sleep(timeout).await;
        return Error::Timeout(timeout);
    }
    let (mut known_bytes, mut last_progress) = (0, Instant::now());
    while last_progress.elapsed() < STALL_TIMEOUT {
        sleep(PROGRESS_INTERVAL).await;
        let bytes = file.metadata().map_or(known_bytes, |metadata| metadata.len());
        if bytes != known_bytes {
            (known_bytes, last_progress) = (bytes, Instant::now());
        }
    }
    Error::Stalled(STALL_TIMEOUT)
}

/// Chooses the backup and downloads it. Returns its name, its size and its origin.
async fn fetch(
    config: &RestoreConfig,
    file: &NamedTempFile,
) -> Result<(String, u64, Option<RestoreSource>), Error> {
    let store = &config.store;
    // A failure of the store shows in the download.
    let damaged = store.blob(&name::of_damaged(store.path()))?;
    // The origin is read before the download, so a backup that replaces this one stays protected.
    // The requests run together, or their retries would use up the timeout.
    let (has_damaged, source) = tokio::join!(damaged.exists(), Box::pin(identify(config)));
    if has_damaged.unwrap_or(false) {
        tracing::warn!(
            "auto-restore: {damaged} is not restored, because its node reported damage. It may have \
             later writes, and wrong values. To compare it with the restored data, use rqctl diff"
        );
    }
    let newest = if config.timestamp { store.newest().await? } else { None };
    let name = newest.unwrap_or_else(|| store.path().to_owned());
    let blob = store.blob(&name)?;
    let error = match fetch_blob(&blob, file).await {
        Ok(bytes) => return Ok((name, bytes, source)),
        Err(error) => error,
    };

    // A failed replacement may have left only the spare copy.
    let spare_name = name::of_spare(&name);
    let spare = store.blob(&spare_name)?;
    let may_be_missing = matches!(&error, Error::Store(cause)
        if cause.is_missing() || matches!(cause, rq_blob::Error::File { .. }));
    if may_be_missing
        && spare.exists().await.unwrap_or(false)
        && !blob.exists().await.unwrap_or(true)
    {
        return Ok((spare_name, Box::pin(fetch_blob(&spare, file)).await?, None));
    }
    Err(error)
}

async fn fetch_blob(blob: &rq_blob::Blob, file: &NamedTempFile) -> Result<u64, Error> {
    tracing::info!("auto-restore: downloading {blob}");
    let mut out = file.reopen().map_err(Error::file(file.path()))?;
    if let Some(path) = blob.local_path() {
        let source = path.to_owned();
        let copy = move || Ok(io::copy(&mut SourceFile::open(&source)?, &mut out)?);
        let copied = tokio::task::spawn_blocking(copy).await;
        return copied.unwrap_or_else(|panic| Err(io::Error::other(panic).into())).map_err(
            |error| match error {
                SourceError::Unreadable(error) => rq_blob::Error::file(path)(error).into(),
                SourceError::Incomplete(message) | SourceError::HasWal(message) => {
                    Error::Incomplete(message)
                }
            },
        );
    }
    let mut chunks = blob.stream().await?;
    let mut out = tokio::fs::File::from_std(out);
    let mut bytes = 0;
    while let Some(chunk) = chunks.next().await {
        let chunk = chunk?;
        bytes += chunk.len() as u64;
        out.write_all(&chunk).await.map_err(Error::file(file.path()))?;
    }
    out.flush().await.map_err(Error::file(file.path()))?;
    Ok(bytes)
}

/// Returns the file that holds the uncompressed database or dump; `None` if the content is neither.
fn decode(
    downloaded: NamedTempFile,
    mut uncompressed: NamedTempFile,
    identities: &Identities,
) -> io::Result<Option<NamedTempFile>> {
    let head = read_head(downloaded.path())?;
    if head.is_empty() {
        return Err(io::Error::new(ErrorKind::UnexpectedEof, "the downloaded backup is empty"));
    }
    let database =
        if Compression::detect(&head) == Compression::None && !encryption::is_encrypted(&head) {
            downloaded
        } else {
            let (mut plain, _) = codec::decode(File::open(downloaded.path())?, identities)?;
            io::copy(&mut plain, &mut uncompressed)?;
            uncompressed
        };
    let head = read_head(database.path())?;
    Ok((head.starts_with(SQLITE_MAGIC) || is_sql_dump(&head)).then_some(database))
}

/// Reads enough bytes to detect the format, or fewer if the file is shorter.
fn read_head(path: &Path) -> io::Result<Vec<u8>> {
    let mut head = Vec::new();
    File::open(path)?.take(crate::DUMP_PROBE_BYTES as u64).read_to_end(&mut head)?;
    Ok(head)
}

#[cfg(test)]
mod tests {
    use std::io::Write as _;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn by_default_only_a_download_that_stalls_times_out() {
        for (key, seconds, message) in
            [("", 120, "has sent nothing for 30s"), (r#""timeout": "45s","#, 45, "after 45s")]
        {
            let text = format!(r#"{{{key} "type": "file", "sub": {{"dir": "/a", "name": "b"}}}}"#);
            let timeout = RestoreConfig::read(&text, |_| None).unwrap().timeout;
            let (file, start) = (tempfile::tempfile().unwrap(), Instant::now());
            let slow_download = async {
                for _ in 0..4 {
                    sleep(Duration::from_millis(22_400)).await;
                    (&file).write_all(b"chunk").unwrap();
                }
                std::future::pending().await
            };
            let error = tokio::select! {
                error = expiry(timeout, &file) => error,
                never = slow_download => never,
            };
            assert!(error.to_string().contains(message), "{error}");
            assert_eq!(start.elapsed().as_secs(), seconds);
        }
    }
}
