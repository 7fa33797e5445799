//! Collects the pages that a mount lacks, from one snapshot of this node's database.
//!
//! The response is complete, in memory or in a scratch file, before its first byte is sent. So a slow mount never keeps
//! the WAL from restarting.

use std::{
    io::Write as _,
    sync::{Arc, Mutex},
    time::Duration,
};

use rq_api::error::Code;
use rq_mount_protocol::{Action, MountCall, POLL_TIME, PageStreamHeader, PagesRequest};
use rq_sqlite::{EntryId, PageReadError, PageReader, PageSnapshot, Sums, lock_page};
use rq_storage::Execution;
use rq_sync::lock;
use tokio::{sync::Semaphore, time::timeout};

use super::{CATCH_UP_TIMEOUT, Mounts, entry_id, position_of};
use crate::{Error, ScratchFile, replication::rpc::forward::Route};

/// A larger response is written to a scratch file.
const MEMORY_BYTES_MAX: usize = 1 << 20;
/// How many pages are read at a time.
const PAGES_AT_ONCE: usize = 64;
/// How many connections are kept for later requests.
const IDLE_READERS_MAX: usize = 4;

/// The response to a [`PagesRequest`].
#[derive(Debug)]
pub enum PageResponse {
    /// A small response, held in memory.
    Memory(Vec<u8>),
    /// A large response, stored in a scratch file.
    File(ScratchFile),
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
        let collect = move || {
            let _permit = permit;
            this.collect(&request, &|| is_wanted.strong_count() > 0)
        };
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
        request: &PagesRequest,
        is_wanted: &dyn Fn() -> bool,
    ) -> Result<PageResponse, Error> {
        let (mut reader, PageSnapshot { state, page_size, page_count }) = self.begin_snapshot()?;
        let applied = state.applied.unwrap_or_default();
        let numbers: Box<dyn Iterator<Item = u32>> = match request.checksums {
            Some(_) => Box::new(1..=page_count),
            None => match self.pages_between(entry_id(request.origin.position), applied) {
                Some(pages) => Box::new(pages.into_iter()),
                None => return Ok(PageResponse::Memory(Vec::new())),
            },
        };
        let mut numbers =
            numbers.filter(|it| *it <= page_count && *it != lock_page(page_size)).peekable();
        let (checksums, _) = request.checksums.as_deref().unwrap_or_default().as_chunks();
        let sums = Sums { page_size, pages: Vec::new() };
        let position = position_of(applied);
        let mut buffer = PageStreamHeader { position, page_size, page_count }.encode();
        let mut spool = None;
        while numbers.peek().is_some() {
            let append = |number: u32, data: &[u8]| {
                let theirs = checksums.get(number as usize - 1);
                if theirs.is_none_or(|sum| u64::from_le_bytes(*sum) != sums.of(number, data)) {
                    buffer.extend_from_slice(&number.to_be_bytes());
                    buffer.extend_from_slice(data);
                }
            };
            reader.read(numbers.by_ref().take(PAGES_AT_ONCE), append).map_err(read_error)?;
            if !is_wanted() {
                return Err(Error::DeadlineExceeded);
            }
            if buffer.len() > MEMORY_BYTES_MAX {
                spool = Some(self.spool(spool, &buffer)?);
                buffer.clear();
            }
        }
        reader.end();
        let mut idle = lock(&self.page_readers.idle);
        idle.truncate(IDLE_READERS_MAX - 1);
        idle.push(reader);
        drop(idle);
        buffer.extend_from_slice(&[0; 4]);
        match spool {
            None => Ok(PageResponse::Memory(buffer)),
            Some(_) => Ok(PageResponse::File(self.spool(spool, &buffer)?.0)),
        }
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

    /// Appends to the scratch file, which is created if there is none yet.
    fn spool(&self, spool: Option<Spool>, bytes: &[u8]) -> Result<Spool, Error> {
        let floor = self.base.options.limits.free_bytes_min.saturating_add(16 * bytes.len() as u64);
        if let Some(free) = self.state.engine.free_bytes_for(floor).filter(|free| *free < floor) {
            return Err(Error::Request(
                Code::DiskFull,
                format!(
                    "only {free} bytes are free for a temporary copy of the pages that the mount lacks; free disk space \
                 on this node"
                ),
            ));
        }
        let failed =
            |error| Error::internal(format!("cannot write the pages for a mount: {error}"));
        let (name, mut file) = match spool {
            Some(spool) => spool,
            None => {
                let name = self.reads.state.copier.new_file();
                name.create().map(|file| (name, file)).map_err(failed)?
            }
        };
        file.write_all(bytes).and_then(|()| file.flush()).map_err(failed)?;
        Ok((name, file))
    }
}

/// A scratch file, and its open handle.
type Spool = (ScratchFile, rq_sqlite::PacedFile);

fn read_error(error: PageReadError) -> Error {
    match error {
        PageReadError::Interrupted => Error::NotReady,
        PageReadError::Local(fault) | PageReadError::NotInWalMode(fault) => Error::local(&fault),
    }
}
