//! Downloads files in concurrent chunks, and returns their bytes in order.

use std::{
    collections::VecDeque,
    ops::Range,
    sync::Arc,
    thread::{self, JoinHandle},
};

use bytes::Bytes;

use crate::{Archive, Error, File};

/// Bytes that one request fetches.
const CHUNK_BYTES: u32 = 4 << 20;
/// The maximum number of concurrent requests, and their maximum total size.
const REQUESTS_MAX: usize = 48;
const REQUESTED_BYTES_MAX: u64 = 32 << 20;
/// How many items [`in_parallel`] works on at once.
const THREADS: usize = 16;

/// A file, shared by the requests for its chunks.
type Source = Arc<(Archive, File)>;
/// A chunk, and the size of the content of its file.
type Chunk = (Bytes, u64);

/// The concatenated content of a list of files.
#[derive(Default)]
pub(crate) struct Download {
    current: Bytes,
    /// The size of the content of the file that `current` is from.
    file_bytes: u64,
    /// The running requests, each with its size.
    running: VecDeque<(JoinHandle<Result<Chunk, Error>>, u64)>,
    waiting: VecDeque<(Source, Range<u64>)>,
}

impl Download {
    /// Downloads `files`, skipping the first `skip` bytes of the first one.
    pub(crate) fn of(archive: &Archive, files: &[File], mut skip: u64) -> Self {
        let mut waiting = VecDeque::new();
        for file in files {
            let source = Arc::new((archive.clone(), file.clone()));
            for start in (std::mem::take(&mut skip)..file.bytes).step_by(CHUNK_BYTES as usize) {
                let end = file.bytes.min(start + u64::from(CHUNK_BYTES));
                waiting.push_back((Arc::clone(&source), start..end));
            }
        }
        Self { waiting, ..Self::default() }
    }

    /// The size of the content of `file`, from which the next bytes come.
    pub(crate) fn bytes_of(&mut self, file: &File) -> Result<u64, Error> {
        if !file.is_encrypted() || file.bytes == 0 {
            return Ok(file.bytes);
        }
        while self.current.is_empty() {
            self.advance()?;
        }
        Ok(self.file_bytes)
    }

    /// Starts more requests, and waits for the next chunk.
    fn advance(&mut self) -> Result<(), Error> {
        while self.running.len() < REQUESTS_MAX
            && self.running.iter().map(|(_, bytes)| bytes).sum::<u64>() < REQUESTED_BYTES_MAX
            && let Some((source, Range { start, end })) = self.waiting.pop_front()
        {
            let read = move || {
                let content = source.0.content(&source.1)?;
                // The ranges were computed from the stored size, so the last may end beyond the content.
                let bytes = content.bytes();
                Ok((content.read(start.min(bytes)..end.min(bytes))?, bytes))
            };
            self.running.push_back((thread::spawn(read), end - start));
        }
        let (next, _) = self.running.pop_front().expect("reads end within the last file");
        (self.current, self.file_bytes) = next.join().expect("reading does not panic")?;
        Ok(())
    }

    /// Wraps bytes that were already downloaded.
    pub(crate) fn of_bytes(current: Bytes) -> Self {
        Self { current, ..Self::default() }
    }

    /// Returns the next `length` bytes. At least that many must remain.
    pub(crate) fn take(&mut self, length: u64) -> Result<Bytes, Error> {
        let length = usize::try_from(length).expect("reads are small");
        if length <= self.current.len() {
            return Ok(self.current.split_to(length));
        }
        let mut joined = self.current.to_vec();
        while joined.len() < length {
            self.advance()?;
            joined.extend_from_slice(
                &self.current.split_to(self.current.len().min(length - joined.len())),
            );
        }
        Ok(joined.into())
    }
}

/// Maps `work` over `items` on several threads, and stops at the first error.
pub(crate) fn in_parallel<T: Sync, R: Send>(
    items: &[T],
    work: impl Fn(&T) -> Result<R, Error> + Sync,
) -> Result<Vec<R>, Error> {
    let mut results = Vec::with_capacity(items.len());
    for some in items.chunks(THREADS) {
        thread::scope(|scope| {
            let threads: Vec<_> = some.iter().map(|item| scope.spawn(|| work(item))).collect();
            threads.into_iter().try_for_each(|thread| {
                thread.join().expect("the work does not panic").map(|result| results.push(result))
            })
        })?;
    }
    Ok(results)
}
