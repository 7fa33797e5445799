//! Gives the archive what it needs of a node, and serves reads from an archive.

use std::time::{Duration, Instant};

use rq_sqlite::{
    ChangedPage, PageReadError, PageReaderHandle, PageSet, Readers, TrackedSnapshot, Tracker,
};
use tokio::time::{sleep, timeout};

use crate::{
    Error, Node,
    base::archiving::ROUND,
    replication::rpc::message::{RpcRequest, RpcResponse},
};

/// The delay before retrying a request to the leader.
const RETRY: Duration = Duration::from_millis(100);

const STREAM_CANCELLED: &str = "an upload to the archive was cancelled: the disk has no space for a local copy, and \
    the WAL grew too much while the upload was read from the live database; free disk space, or pause large writes";

impl Node {
    /// The term, if this node is the leader, is ready, and has applied all that its predecessors committed.
    pub fn leading_term(&self) -> Option<u64> {
        let inner = self.inner();
        let term = inner.replication.consensus.term();
        (inner.replication.consensus.leads()
            && inner.state.progress.applied().term == term
            && inner.is_operational())
        .then_some(term)
    }

    /// Asks a quorum whether this node is still the leader.
    #[crate::boxed]
    pub async fn confirm_leadership(&self) -> bool {
        self.inner().replication.consensus.confirm().await.is_ok()
    }

    /// Makes this node refuse all writes and loads with this message, or accept them again. Returns
    /// whether that is a change.
    pub fn refuse_writes(&self, reason: Option<&str>) -> bool {
        let mut refusal = rq_sync::lock(&self.inner().serving.writes.refusal);
        let is_change = refusal.as_deref() != reason;
        *refusal = reason.map(str::to_owned);
        is_change
    }

    /// Whether this node's cluster has no other member.
    pub fn is_alone(&self) -> bool {
        self.inner().replication.consensus.is_alone()
    }

    /// The ID of the machine's current boot, if the system has one.
    pub fn boot_id(&self) -> Option<&str> {
        self.inner().base.environment.boot_id.as_deref()
    }

    /// Whether this node is a voter of its cluster.
    pub fn is_voter(&self) -> bool {
        self.inner().replication.consensus.is_voter()
    }

    /// The last entry applied here.
    pub fn applied_index(&self) -> u64 {
        self.inner().state.progress.applied().index
    }

    /// The last entry that precedes the [`Self::leading_term`].
    pub fn inherited_index(&self) -> u64 {
        self.inner().state.progress.inherited()
    }

    /// Returns a blocking function that captures the current database on each call. Its first call reads all pages,
    /// with pauses if `gently`.
    pub fn track_pages(
        &self,
        gently: bool,
    ) -> impl FnMut() -> Result<TrackedSnapshot, PageReadError> + use<> {
        self.track_pages_with(None, gently)
    }

    /// Makes the consistency checks keep their page checksums for [`Node::resume_page_tracking`].
    pub fn keep_page_checksums(&self) {
        self.inner().state.engine.spare_tracker.enable();
    }

    /// Like [`Node::track_pages`], but starts with the checksums of the consistency checks, and so
    /// reads only recently written pages. Returns `None` if no check has read the database yet.
    pub fn resume_page_tracking(
        &self,
    ) -> Option<impl FnMut() -> Result<TrackedSnapshot, PageReadError> + use<>> {
        let tracker = self.inner().state.engine.spare_tracker.fork()?;
        Some(self.track_pages_with(Some(tracker), false))
    }

    fn track_pages_with(
        &self,
        mut cached_tracker: Option<Tracker>,
        gently: bool,
    ) -> impl FnMut() -> Result<TrackedSnapshot, PageReadError> + use<> {
        let node = self.clone();
        move || {
            let applier = &node.inner().state.engine.applier;
            let mut tracker = cached_tracker.take().unwrap_or_else(|| {
                // Waits for the end of a replacement, which may have been why the last call failed.
                applier.with_writer(|_| ());
                Tracker::new(applier.readers())
            });
            tracker.prepare(gently)?;
            cached_tracker.insert(applier.cut(tracker)?).finish()
        }
    }

    /// The pages in use that are known to have changed without a commit.
    pub fn changed_pages(&self) -> Vec<ChangedPage> {
        self.inner().state.health.damage.changed_pages()
    }

    /// Reports the database as damaged, because these pages in use have changed without a commit.
    /// Waits for the disk.
    pub fn report_changed_pages(&self, pages: &[ChangedPage]) {
        self.inner().state.health.damage.add_pages(pages);
    }

    /// The pages that were written after the entry `index`, if this process has opened the
    /// database in the state of that entry, and still remembers all writes since.
    ///
    /// A node with other members returns `None`, because the state that the caller compares with
    /// may be another member's, and so may be the damaged one.
    pub fn pages_written_since(&self, index: u64) -> Option<PageSet> {
        let inner = self.inner();
        let opened_at = inner.state.engine.opened_at.filter(|_| self.is_alone())?;
        let last_change = *inner.state.engine.last_change_at_opening.get()?;
        if !(last_change..=opened_at).contains(&index) {
            return None;
        }
        let readers = &inner.state.engine.readers;
        let pages =
            readers.page_history(|history| history.pages_since(history.id_at(opened_at)?))?;
        Some(pages.into_iter().collect())
    }

    /// Returns a task that closes the reader of an upload before the WAL can fill the disk.
    pub fn limit_archive_reader(
        &self,
        reader: PageReaderHandle,
    ) -> impl Future<Output = ()> + use<> {
        self.inner().state.copier.cancel_at_wal_limit(reader, STREAM_CANCELLED)
    }

    /// Appends a no-op entry to the log, if this node is the leader.
    #[crate::boxed]
    pub async fn write_blank(&self) {
        drop(self.inner().serving.reads.barriers.join().await);
    }

    /// The highest index that a client is waiting to see archived.
    pub fn awaited_in_archive(&self) -> u64 {
        self.inner().base.archived.awaited()
    }

    /// Records that this node has archived everything up to an entry.
    pub fn record_archived(&self, index: u64) {
        self.inner().base.archived.record(index);
    }

    /// Waits until a leader has archived an entry; false on timeout.
    #[crate::boxed]
    pub async fn wait_archived(&self, index: u64, wait_timeout: Duration) -> bool {
        let inner = self.inner();
        let round = async || {
            if inner.replication.consensus.leads() {
                return Some(inner.base.archived.wait(index).await);
            }
            let leader = inner.replication.consensus.leader()?;
            match inner
                .replication
                .client
                .call(&leader.raft_addr, RpcRequest::Archived(index), None, 2 * ROUND)
                .await
            {
                Ok(RpcResponse::Index(archived)) => Some(archived),
                _ => None,
            }
        };
        let waiting = async {
            while round().await < Some(index) {
                sleep(RETRY).await;
            }
        };
        timeout(wait_timeout, waiting).await.is_ok()
    }

    /// Serves reads from these connections, if [`Options::serves_archive`](crate::Options::serves_archive). Later calls only
    /// say which entry their database has reached, and when that was the newest in the archive.
    pub fn serve_from(&self, readers: &Readers, index: u64, seen: Option<Instant>) {
        if let Some(archive_readers) = &self.inner().serving.reads.archive_readers {
            archive_readers.advance(readers, index, seen);
        }
    }

    /// Rejects operations that need the node's own database.
    ///
    /// # Errors
    /// This node is an archive follower.
    pub fn check_own_database(&self) -> Result<(), Error> {
        self.inner().base.options.check_own_database()
    }
}
