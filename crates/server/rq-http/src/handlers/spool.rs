//! Writes a request body of any length to a file, decompressed. Memory use is constant, and the upload has no overall
//! timeout.

use std::{
    io::{self, Read, Write as _},
    sync::atomic::{AtomicBool, Ordering},
};

use bytes::{Buf as _, Bytes};
use http::Version;
use rq_node::{Compression, Error, Node, RunningChecksum, ScratchFile};
use tokio::sync::{OwnedSemaphorePermit, mpsc, watch};

use crate::server::{
    body::{self, BodyError},
    error,
    respond::Reply,
    service::{HttpCall, TOO_MANY},
};

/// How many chunks may wait to be written.
const CHUNKS_BUFFERED: usize = 16;
/// Bytes written between two checks of the free space.
const SPACE_CHECK_BYTES: usize = 16 << 20;

/// A body in a file.
pub(crate) struct SpooledBody {
    pub(crate) file: ScratchFile,
    pub(crate) bytes: u64,
    /// The file's first bytes.
    pub(crate) beginning: Vec<u8>,
}

/// The state of an upload that is being written to a file.
#[derive(Default)]
pub(crate) struct UploadProgress {
    /// Whether the body starts like gzip or zstd.
    pub(crate) is_compressed: AtomicBool,
    /// The current size of the file.
    pub(crate) bytes: watch::Sender<u64>,
}

/// Why a file was not written.
enum SpoolError {
    DiskFull,
    Overloaded,
    Shortage(rq_node::SpaceShortage),
    Unusable(String),
    Damaged(io::Error),
}

/// Writes the body to a new file. `validate` can reject it by its first bytes, so that a client with HTTP/1 need not
/// send the rest.
///
/// # Errors
/// The reply to send instead.
pub(crate) async fn spool(
    call: &mut HttpCall<'_>,
    (node, file): (Node, ScratchFile),
    validate: fn(&[u8]) -> Result<(), String>,
    progress: &UploadProgress,
) -> Result<SpooledBody, Reply> {
    let length = call.head.headers.get(http::header::CONTENT_LENGTH);
    let length: u64 = length.and_then(|length| length.to_str().ok()?.parse().ok()).unwrap_or(0);
    let written_bytes = progress.bytes.clone();
    let (chunks, waiting) = mpsc::channel(CHUNKS_BUFFERED);
    let writing = tokio::task::spawn_blocking(move || {
        let (_permit, mut decompressed) =
            decompress(&node, ChunkReader { waiting, chunk: Bytes::new() })?;
        let mut out = file.create().map_err(SpoolError::Damaged)?;
        let (mut bytes, mut beginning) = (0, Vec::new());
        let mut checksum = RunningChecksum::default();
        let mut buffer = vec![0; 256 << 10];
        let (mut next_check, last_change) = (0, node.last_change());
        loop {
            let count = decompressed.read(&mut buffer).map_err(SpoolError::Damaged)?;
            let is_validated = beginning.len() >= BEGINNING_BYTES;
            if !is_validated {
                beginning.extend_from_slice(&buffer[..count.min(BEGINNING_BYTES)]);
            }
            if !is_validated && (count == 0 || beginning.len() >= BEGINNING_BYTES) {
                validate(&beginning).map_err(SpoolError::Unusable)?;
            }
            if count == 0 {
                return Ok(SpooledBody { file: file.with_checksum(checksum), bytes, beginning });
            }
            if bytes >= next_check {
                next_check = bytes + SPACE_CHECK_BYTES as u64;
                let needed = length.saturating_sub(bytes).max(SPACE_CHECK_BYTES as u64);
                node.admit_temporary_file(needed).map_err(SpoolError::Shortage)?;
            }
            out.set_sole_writer(node.last_change() == last_change);
            out.write_all(&buffer[..count]).map_err(|error| match error.kind() {
                io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded => SpoolError::DiskFull,
                _ => SpoolError::Damaged(error),
            })?;
            checksum.update(&buffer[..count]);
            bytes += count as u64;
            written_bytes.send_replace(bytes);
        }
    });
    // A client that sends slowly uses a connection and nothing else.
    call.admission.release();
    let received = receive(call, &chunks, &progress.is_compressed).await;
    drop(chunks);
    let written = writing.await.map_err(|_| error::text_reply(call, &Error::ShuttingDown, ""))?;
    received?;
    if !call.admission.take() {
        return Err(error::overloaded(TOO_MANY));
    }
    written.map_err(refusal)
}

/// Returns the permit for the decoder's memory, if it needs one, and the uncompressed body.
fn decompress(
    node: &Node,
    mut body: ChunkReader,
) -> Result<(Option<OwnedSemaphorePermit>, Box<dyn Read + Send>), SpoolError> {
    let mut magic = Vec::new();
    let mut beginning = body.by_ref().take(Compression::MAGIC_BYTES as u64);
    beginning.read_to_end(&mut magic).map_err(SpoolError::Damaged)?;
    let compression = Compression::detect(&magic);
    let permit = if compression == Compression::Zstd {
        Some(node.admit_zstd_upload().ok_or(SpoolError::Overloaded)?)
    } else {
        None
    };
    let reader = compression.reader(Read::chain(io::Cursor::new(magic), body));
    Ok((permit, reader.map_err(SpoolError::Damaged)?))
}

fn refusal(failure: SpoolError) -> Reply {
    match failure {
        SpoolError::Shortage(shortage) => error::disk_full(&format!(
            "the disk has too little free space for the upload: {shortage}"
        )),
        SpoolError::DiskFull => {
            error::disk_full("the disk has too little free space for the upload")
        }
        SpoolError::Overloaded => error::overloaded(
            "too much memory is in use for decompressing other uploads; try again later",
        ),
        SpoolError::Unusable(reason) => error::bad_request(&reason),
        SpoolError::Damaged(problem) => {
            error::bad_request(&format!("decompressing the body: {problem}"))
        }
    }
}

/// The length of [`SpooledBody::beginning`]: enough to recognize the format.
const BEGINNING_BYTES: usize = 512;

/// Passes on the chunks that arrive, until the body ends or the receiver has gone.
async fn receive(
    call: &mut HttpCall<'_>,
    chunks: &mpsc::Sender<Bytes>,
    is_compressed: &AtomicBool,
) -> Result<(), Reply> {
    // With HTTP/2, curl 7 drops a response that comes before it has sent the whole request.
    let reads_to_end = call.head.version == Version::HTTP_2;
    let mut is_first = true;
    loop {
        let next = body::next_chunk(call.body, call.activity, call.service);
        let next = tokio::select! {
            biased;
            () = chunks.closed(), if !reads_to_end => return Ok(()),
            next = next => next,
        };
        match next {
            Ok(None) => return Ok(()),
            Ok(Some(chunk)) => {
                if std::mem::take(&mut is_first) {
                    is_compressed
                        .store(Compression::detect(&chunk) != Compression::None, Ordering::Relaxed);
                }
                if chunks.send(chunk).await.is_err() && !reads_to_end {
                    return Ok(());
                }
            }
            Err(BodyError::Slow) => return Err(error::body_pause(call.service.limits())),
            Err(_) => return Err(error::bad_request("the request body could not be read")),
        }
    }
}

/// A blocking reader over the chunks of a body.
struct ChunkReader {
    waiting: mpsc::Receiver<Bytes>,
    chunk: Bytes,
}

impl Read for ChunkReader {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        while self.chunk.is_empty() {
            match self.waiting.blocking_recv() {
                Some(chunk) => self.chunk = chunk,
                None => return Ok(0),
            }
        }
        let count = self.chunk.len().min(buffer.len());
        self.chunk.copy_to_slice(&mut buffer[..count]);
        Ok(count)
    }
}
