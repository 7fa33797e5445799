//! Collects the pages that a mount lacks, from one snapshot of this node's database.
//!
//! If the disk has space, the response is complete before its first byte is sent, so that a slow
//! mount never keeps the WAL from restarting. Otherwise the pages are read while they are sent.

use std::{
    fs::File,
    io::{self, Write},
    sync::{Arc, Mutex},
    time::Duration,
};

use rq_mount_protocol::{Action, MountCall, POLL_TIME, PageStreamHeader, PagesRequest};
use rq_sqlite::{EntryId, PageReadError, PageReader, PageSnapshot, Sums, lock_page};
use rq_storage::Execution;
use rq_sync::lock;
use tokio::{
    sync::{OwnedSemaphorePermit, Semaphore},
    time::timeout,
};

use super::{CATCH_UP_TIMEOUT, Mounts, entry_id, position_of};
use crate::{Error, base::free_space::policy::Claim, replication::rpc::forward::Route};

/// A larger response is streamed.
const MEMORY_BYTES_MAX: usize = 1 << 20;
/// How many pages are read at a time.
const PAGES_AT_ONCE: usize = 64;
/// How many connections are kept for later requests.
const IDLE_READERS_MAX: usize = 4;

const TRANSFER_CANCELLED: &str = "a transfer of pages to a mount was cancelled, and will be repeated: the disk has no \
    space for a copy of them, and the WAL grew too much while they were sent";

/// The response to a [`PagesRequest`].
pub enum PageResponse {
    /// A small response, held in memory.
    Memory(Vec<u8>),
    /// A large response, which this function writes. The function blocks.
    Stream(WritePages),
}

type WritePages = Box<dyn FnOnce(&mut dyn Write) -> io::Result<()> + Send>;

impl std::fmt::Debug for PageResponse {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.write_str("PageResponse")
    }
}

/// Encodes the pages of one snapshot that a mount lacks.
struct PageEncoder {
    reader: PageReader,
    /// The pages that are yet to be read.
    numbers: Box<dyn Iterator<Item = u32> + Send>,
    /// The mount's request, with the checksums of the pages that it has.
    request: PagesRequest,
    page_size: u32,
    /// The part of the response that is not written yet.
    buffer: Vec<u8>,
    is_complete: bool,
    comparison: Option<OwnedSemaphorePermit>,
}

impl PageEncoder {
    /// Reads until the buffer is full, or holds the end of the response.
    fn fill(&mut self, is_wanted: &dyn Fn() -> bool) -> Result<(), Error> {
        let (checksums, _) = self.request.checksums.as_deref().unwrap_or_default().as_chunks();
        let sums = Sums { page_size: self.page_size, pages: Vec::new() };
        while !self.is_complete && self.buffer.len() <= MEMORY_BYTES_MAX {
            let numbers = Vec::from_iter(self.numbers.by_ref().take(PAGES_AT_ONCE));
            self.is_complete = numbers.len() < PAGES_AT_ONCE;
            let append = |number: u32, data: &[u8]| {
                let theirs = checksums.get(number as usize - 1);
                if theirs.is_none_or(|sum| u64::from_le_bytes(*sum) != sums.of(number, data)) {
                    self.buffer.extend_from_slice(&number.to_be_bytes());
                    self.buffer.extend_from_slice(data);
                }
            };
            self.reader.read(numbers, append).map_err(read_error)?;
            if !is_wanted() {
                return Err(Error::DeadlineExceeded);
            }
            if self.is_complete {
                self.buffer.extend_from_slice(&[0; 4]);
                self.reader.end();
            }
        }
        Ok(())
    }

    /// Writes the buffer, and the rest of the response.
    fn write_to(mut self, output: &mut dyn Write, is_wanted: &dyn Fn() -> bool) -> io::Result<()> {
        loop {
            output.write_all(&self.buffer)?;
            if self.is_complete {
                return Ok(());
            }
            self.buffer.clear();
            self.fill(is_wanted).map_err(io::Error::other)?;
        }
    }
}

/// The connections that read pages for mounts.
#[derive(Debug)]
pub(crate) struct PageReaders {
    idle: Mutex<Vec<PageReader>>,
    /// Limits the comparisons that run at once: each reads the whole database.
    comparisons: Arc<Semaphore>,
}

impl Default for PageReaders {
    fn default() -> Self {
        Self { idle: Mutex::default(), comparisons: Arc::new(Semaphore::new(2)) }
    }
}

impl Mounts {
    /// See [`crate::Node::mount_pages`].
    pub(crate) async fn pages(
        self: &Arc<Self>,
        request: PagesRequest,
        route: &Route,
    ) -> Result<PageResponse, Error> {
        if self.admit(&request.origin)?.is_some() || self.writes.kind.stores_directories() {
            // The response to the mount's next renewal gives the reason.
            return Err(Error::NotReady);
        }
        let mut permit = None;
        if request.checksums.is_some() {
            permit = Arc::clone(&self.page_readers.comparisons).acquire_owned().await.ok();
            self.reads.sync(CATCH_UP_TIMEOUT).await?;
        } else {
            self.wait_for_change(&request, route).await?;
        }
        // The work stops when this future is dropped.
        let interest = Arc::new(());
        let is_wanted = Arc::downgrade(&interest);
        let this = Arc::clone(self);
        let collect = move || this.collect(request, permit, &|| is_wanted.strong_count() > 0);
        match self.reads.base.environment.execution {
            Execution::Inline => collect(),
            Execution::Threads => {
                tokio::task::spawn_blocking(collect).await.map_err(|_| Error::ShuttingDown)?
            }
        }
    }

    /// Passes the mount's confirmation to the leader, and waits until there is something to send or the poll is over.
    async fn wait_for_change(&self, request: &PagesRequest, route: &Route) -> Result<(), Error> {
        let position = entry_id(request.origin.position);
        let call = MountCall { origin: request.origin.clone(), action: Some(Action::Confirm(())) };
        // If the confirmation is lost, the next renewal repeats it.
        drop(timeout(POLL_TIME, self.call(call, route)).await);
        self.state.progress.wait_applied(position.index.max(request.min_index), POLL_TIME).await?;
        let change = async {
            let readers = &self.state.engine.readers;
            while let Some(applied) =
                readers.page_history(|it| it.is_current(position).then(|| it.applied().index))
                && self.state.progress.wait_applied(applied + 1, POLL_TIME).await.is_ok()
            {
            }
        };
        if request.waits {
            timeout(POLL_TIME, change).await.ok();
        }
        Ok(())
    }

    fn collect(
        &self,
        request: PagesRequest,
        comparison: Option<OwnedSemaphorePermit>,
        is_wanted: &dyn Fn() -> bool,
    ) -> Result<PageResponse, Error> {
        let (reader, PageSnapshot { state, page_size, page_count }) = self.begin_snapshot()?;
        let applied = state.applied.unwrap_or_default();
        let numbers: Box<dyn Iterator<Item = u32> + Send> = match request.checksums {
            Some(_) => Box::new(1..=page_count),
            None => match self.pages_between(entry_id(request.origin.position), applied) {
                Some(pages) => Box::new(pages.into_iter()),
                None => return Ok(PageResponse::Memory(Vec::new())),
            },
        };
        let bytes_max = numbers.size_hint().0 as u64 * u64::from(page_size);
        let exists = move |number: &u32| *number <= page_count && *number != lock_page(page_size);
        let header = PageStreamHeader { position: position_of(applied), page_size, page_count };
        let mut encoder = PageEncoder {
            reader,
            numbers: Box::new(numbers.filter(exists)),
            request,
            page_size,
            buffer: header.encode(),
            is_complete: false,
            comparison,
        };

        encoder.fill(is_wanted)?;
        if encoder.is_complete {
            let mut idle = lock(&self.page_readers.idle);
            idle.truncate(IDLE_READERS_MAX - 1);
            idle.push(encoder.reader);
            return Ok(PageResponse::Memory(encoder.buffer));
        }

        let copier = &self.state.copier;
        if self.state.space.admit(Claim::OptionalCopy, bytes_max).is_err() {
            tokio::spawn(copier.cancel_at_wal_limit(encoder.reader.handle(), TRANSFER_CANCELLED));
            // A slow mount must not keep the others from comparing their pages.
            encoder.comparison = None;
            let send = move |output: &mut dyn Write| encoder.write_to(output, &|| true);
            return Ok(PageResponse::Stream(Box::new(send)));
        }

        let copy = copier.new_file();
        let write_copy = || {
            let mut file = copy.create()?;
            encoder.write_to(&mut file, is_wanted)?;
            file.flush()
        };
        write_copy().map_err(|error| match error.downcast::<Error>() {
            Ok(error) => error,
            Err(error) => Error::internal(format!("cannot write the pages for a mount: {error}")),
        })?;
        let send =
            move |output: &mut dyn Write| io::copy(&mut File::open(copy.path())?, output).map(drop);
        Ok(PageResponse::Stream(Box::new(send)))
    }

    fn begin_snapshot(&self) -> Result<(PageReader, PageSnapshot), Error> {
        let idle = lock(&self.page_readers.idle).pop();
        // An idle reader is closed if the database has been replaced.
        if let Some(mut reader) = idle
            && let Ok(snapshot) = reader.begin()
        {
            return Ok((reader, snapshot));
        }
        let mut reader = self.state.engine.readers.page_reader().map_err(read_error)?;
        reader.begin().map(|snapshot| (reader, snapshot)).map_err(read_error)
    }

    /// The pages that may differ between two entries, if the history covers both.
    fn pages_between(&self, from: EntryId, to: EntryId) -> Option<Vec<u32>> {
        for _ in 0..1000 {
            let (applied, pages) =
                self.state.engine.readers.page_history(|it| (it.applied(), it.pages_since(from)));
            if applied.index >= to.index {
                return pages;
            }
            // Readers see a commit a moment before the history has it.
            std::thread::sleep(Duration::from_micros(200));
        }
        None
    }
}

fn read_error(error: PageReadError) -> Error {
    match error {
        PageReadError::Interrupted => Error::NotReady,
        PageReadError::Local(fault) | PageReadError::NotInWalMode(fault) => Error::local(&fault),
    }
}
