//! Produces the stored form of a backup: optionally compressed and encrypted, in chunks, with a digest of the whole.

use std::{
    fs::File,
    io::{self, BufWriter, ErrorKind, Write},
    path::{Path, PathBuf},
};

use bytes::Bytes;
use rq_blob::codec::{Compression, Digest, Hasher};
use tokio::{sync::mpsc, task::JoinHandle};

use crate::{config::BackupConfig, error::Error};

/// The usual size of a chunk.
const CHUNK_BYTES: usize = 1 << 20;

/// The chunks of a backup, which a thread reads and compresses during the upload. Dropping this stops the thread.
pub(crate) struct Chunks {
    /// The size of the database.
    pub(crate) uncompressed_bytes: u64,
    path: PathBuf,
    receiver: mpsc::Receiver<Bytes>,
    producer: JoinHandle<io::Result<Digest>>,
}

impl Chunks {
    /// Starts reading a file.
    ///
    /// # Errors
    /// The file cannot be opened.
    pub(crate) fn of(path: &Path, config: &BackupConfig) -> Result<Self, Error> {
        let mut file = File::open(path).map_err(Error::file(path))?;
        let length = file.metadata().map_err(Error::file(path))?.len();
        let write = move |out: &mut dyn Write| io::copy(&mut file, out).map(drop);
        Ok(Self::written_by(write, length, path, config))
    }

    /// Starts a thread on which `write` produces `length` bytes. Its errors are reported with `path`.
    pub(crate) fn written_by(
        write: impl FnOnce(&mut dyn Write) -> io::Result<()> + Send + 'static,
        length: u64,
        path: &Path,
        config: &BackupConfig,
    ) -> Self {
        let compression = if config.compress { Compression::Gzip } else { Compression::None };
        let recipients = config.recipients.clone();
        let (sender, receiver) = mpsc::channel(4);
        let producer = tokio::task::spawn_blocking(move || {
            let out = ChunkSender { hasher: Hasher::default(), sender };
            let out = recipients.encrypt(BufWriter::with_capacity(CHUNK_BYTES, out))?;
            let out = compression.compress(out, write)?.finish()?;
            Ok(out.into_inner().map_err(io::IntoInnerError::into_error)?.hasher.finish())
        });
        Self { uncompressed_bytes: length, path: path.to_owned(), receiver, producer }
    }

    /// The next chunk; `None` after the last one, or after a read error.
    pub(crate) async fn next(&mut self) -> Option<Bytes> {
        self.receiver.recv().await
    }

    /// Returns the digest of all chunks. Call it after the last chunk and before committing the upload.
    ///
    /// # Errors
    /// Reading failed, so the chunks are incomplete.
    pub(crate) async fn digest(self) -> Result<Digest, Error> {
        let digest = self.producer.await.unwrap_or_else(|panic| Err(io::Error::other(panic)));
        digest.map_err(Error::file(self.path))
    }
}

/// Hashes each write and sends it as a chunk.
struct ChunkSender {
    hasher: Hasher,
    sender: mpsc::Sender<Bytes>,
}

impl Write for ChunkSender {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let chunk = &bytes[..bytes.len().min(CHUNK_BYTES)];
        self.hasher.update(chunk);
        let sent = self.sender.blocking_send(Bytes::copy_from_slice(chunk));
        sent.map(|()| chunk.len()).map_err(|_| ErrorKind::BrokenPipe.into())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}
