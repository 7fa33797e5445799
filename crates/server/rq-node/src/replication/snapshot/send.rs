//! The sender of a database: runs one transfer from the offer to the installation.

use std::{
    sync::{Arc, atomic::Ordering},
    time::Duration,
};

use bytes::Bytes;
use rq_sqlite::{
    EntryId, PageReadError, PageReader, PageSet, PageSnapshot, Readers, WalSize, WriteRecorder,
};
use rq_sync::lock;
use rq_transport::{Call, Lane, Network};
use tokio::{sync::SemaphorePermit, time::Instant};

use super::{
    Refusal, SendProgress, TransferError, Transfers, blocking,
    message::{
        Announcement, Body, Finish, Offer, Ready, TransferId, TransferRequest, TransferResponse,
    },
    round::Round,
};
use crate::state_machine::apply::incoming_loads::IncomingLoads;

/// Timeout for one message and its response.
const CALL_TIMEOUT: Duration = Duration::from_secs(30);
/// How long the receiver may take to sync, verify and install.
const FINISH_TIMEOUT: Duration = Duration::from_secs(600);
/// How many times a message is retried if it gets no response or arrives corrupted.
const RETRIES_MAX: u32 = 5;
/// The delay before the first retry; it doubles with each further one.
const RETRY_DELAY: Duration = Duration::from_millis(100);
/// Rounds after which a transfer gives up: its database changes faster than it can be sent.
const ROUNDS_MAX: u64 = 32;
/// A held round is started once no more than this many pages differ.
const FEW_PAGES: u64 = 8_192;
/// After a round this short, a held round will find few differences.
const SHORT_ROUND: Duration = Duration::from_secs(10);

/// The snapshot to send, and the metadata for the receiving node.
pub(crate) struct SnapshotSource {
    /// The reader pool of the database to send.
    pub(crate) readers: Readers,
    /// The database's WAL, which a held round keeps from being reset.
    pub(crate) wal: WalSize,
    /// The loads in progress. A snapshot is not sent in the middle of a load.
    pub(crate) incoming_loads: Arc<IncomingLoads>,
    /// Identifies the sender and the receiver, for the receiver's [`admit`](super::Installer::admit). Transfers with
    /// the same header replace each other.
    pub(crate) header: Bytes,
    /// The sender's term: a transfer with a higher one replaces one with a lower. A database with entries of a later
    /// term is not sent.
    pub(crate) term: u64,
    /// The closing message for the receiver's [`install`](super::Installer::install).
    pub(crate) closing: Bytes,
}

/// A completed transfer.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct TransferSummary {
    /// The last entry the receiver holds now.
    pub(crate) applied: EntryId,
    /// What the receiver's [`install`](super::Installer::install) returned.
    pub(crate) response: Bytes,
    /// The number of rounds that the transfer took.
    pub(crate) rounds: u64,
    /// Pages sent.
    pub(crate) pages_sent: u64,
    /// The number of pages in the database.
    pub(crate) page_count: u64,
    /// Bytes of messages with pages.
    pub(crate) bytes_sent: u64,
}

impl Transfers {
    /// Sends a database to the node at `to`, which installs it. Waits for its turn if the concurrency limit is reached.
    /// Stops early when `cancel` completes.
    ///
    /// # Errors
    /// See [`TransferError`]; what arrived is not sent again.
    pub(crate) async fn send(
        &self,
        network: &Arc<dyn Network>,
        to: &str,
        snapshot_source: SnapshotSource,
        cancel: impl Future,
    ) -> Result<TransferSummary, TransferError> {
        tokio::select! {
            biased;
            _ = cancel => Err(TransferError::Cancelled),
            sent = self.send_in_turn(network, to, snapshot_source) => sent,
        }
    }

    async fn send_in_turn(
        &self,
        network: &Arc<dyn Network>,
        to: &str,
        snapshot_source: SnapshotSource,
    ) -> Result<TransferSummary, TransferError> {
        let mut transfer = [0; 16];
        self.entropy.fill(&mut transfer);
        let wire = ReceiverConnection { network: Arc::clone(network), to: to.to_owned(), transfer };
        let _turn = match self.slots.try_acquire() {
            Ok(turn) => turn,
            Err(_) => self.wait_for_turn(&wire, &snapshot_source).await?,
        };
        let (reader, snapshot) = self.open(&snapshot_source).await?;
        let running = self.register(to, &snapshot);
        let source = PageSource { reader: Some(reader), in_transaction: false };
        let (term, wal) = (snapshot_source.term, snapshot_source.wal.clone());
        let incoming_loads = Arc::clone(&snapshot_source.incoming_loads);
        let sending =
            OutgoingTransfer { transfers: self, wire, running, source, term, wal, incoming_loads };
        lock(&self.counters).begun += 1;
        let sent = sending.run(&snapshot_source, &snapshot).await?;
        lock(&self.counters).done += 1;
        Ok(sent)
    }

    /// Waits for a turn, and announces the snapshot meanwhile, so that the receiver does not report itself ready.
    async fn wait_for_turn(
        &self,
        wire: &ReceiverConnection,
        snapshot_source: &SnapshotSource,
    ) -> Result<SemaphorePermit<'_>, TransferError> {
        let (_reader, snapshot) = self.open(snapshot_source).await?;
        let announcement =
            Announcement { header: snapshot_source.header.clone(), index: index(&snapshot) };
        let turn = self.slots.acquire();
        tokio::pin!(turn);
        let turn = tokio::select! {
            biased;
            turn = &mut turn => turn,
            // A receiver that misses the announcement learns of the snapshot from the offer.
            _told = wire.call(0, Body::Announce(announcement)) => turn.await,
        };
        Ok(turn.expect("the semaphore is never closed"))
    }

    /// Opens a connection that reads the database's pages, and returns it with the database's current state.
    async fn open(
        &self,
        snapshot_source: &SnapshotSource,
    ) -> Result<(PageReader, PageSnapshot), TransferError> {
        let readers = snapshot_source.readers.clone();
        let opened = blocking(self.execution, move || -> Result<_, PageReadError> {
            let mut reader = readers.page_reader()?;
            let snapshot = reader.begin()?;
            reader.end();
            Ok((reader, snapshot))
        });
        Ok(opened.await?)
    }

    fn register(&self, to: &str, snapshot: &PageSnapshot) -> Arc<SendProgress> {
        let running = SendProgress { to: to.to_owned(), ..SendProgress::default() };
        running.index.store(index(snapshot), Ordering::Relaxed);
        let running = Arc::new(running);
        lock(&self.running).push(Arc::downgrade(&running));
        running
    }
}

/// A transfer in progress.
pub(super) struct OutgoingTransfer<'a> {
    pub(super) transfers: &'a Transfers,
    pub(super) wire: ReceiverConnection,
    pub(super) running: Arc<SendProgress>,
    pub(super) source: PageSource,
    pub(super) term: u64,
    pub(super) wal: WalSize,
    pub(super) incoming_loads: Arc<IncomingLoads>,
}

/// The connection to the receiver.
#[derive(Clone)]
pub(super) struct ReceiverConnection {
    network: Arc<dyn Network>,
    to: String,
    pub(super) transfer: TransferId,
}

/// The source of the pages.
pub(super) struct PageSource {
    /// The page reader; `None` while a blocking thread is using it.
    pub(super) reader: Option<PageReader>,
    /// Whether the reader keeps one transaction open across calls.
    pub(super) in_transaction: bool,
}

impl OutgoingTransfer<'_> {
    async fn run(
        mut self,
        snapshot_source: &SnapshotSource,
        first: &PageSnapshot,
    ) -> Result<TransferSummary, TransferError> {
        let comparable = self.offer(snapshot_source, first).await?;
        let mut last: Option<Round> = None;
        let writes = WriteRecorder::new(&snapshot_source.readers);
        for number in 1..=ROUNDS_MAX {
            let written = writes.take();
            let hold = may_hold(last.as_ref(), written.as_ref());
            // A held round compares every page, so the result never depends on the recorded writes.
            let selection = if hold { None } else { written };
            let began = Instant::now();
            let mut round = Round::begin(&mut self, number, hold, comparable, selection).await?;
            let before = last.map(|round| round.differing);
            round.run(&mut self).await?;
            tracing::debug!(
                component = "snapshot",
                "round {number} of a snapshot for {}: {} of {} pages differed, in {:?}",
                self.wire.to,
                round.differing,
                round.page_count,
                began.elapsed()
            );
            if round.in_transaction {
                return self.finish(snapshot_source, &round).await;
            }
            round.shrinks = before.is_none_or(|before| round.differing < before / 4 * 3);
            round.duration = began.elapsed();
            last = Some(round);
        }
        Err(TransferError::Overtaken(ROUNDS_MAX))
    }

    /// Offers the database, and returns the number of pages that are worth comparing.
    async fn offer(
        &self,
        snapshot_source: &SnapshotSource,
        snapshot: &PageSnapshot,
    ) -> Result<u32, TransferError> {
        let body = Body::Offer(Offer {
            header: snapshot_source.header.clone(),
            term: snapshot_source.term,
            page_size: snapshot.page_size,
            page_count: snapshot.page_count,
            index: index(snapshot),
        });
        match self.wire.call(0, body).await? {
            TransferResponse::Ready(Ready { pages }) => Ok(pages),
            other => Err(unexpected_response(&other)),
        }
    }

    async fn finish(
        mut self,
        snapshot_source: &SnapshotSource,
        round: &Round,
    ) -> Result<TransferSummary, TransferError> {
        // The WAL may be reset while the receiver syncs and installs.
        self.source.release();
        let checksum = Finish::checksum_with(round.checksum, &round.state);
        let closing = snapshot_source.closing.clone();
        let finish = Finish::new(checksum, round.state.clone(), closing);
        let number = u32::try_from(round.number).unwrap_or(u32::MAX);
        let response = match self.wire.call_once(number, Body::Finish(finish)).await? {
            TransferResponse::Installed(response) => response,
            other => return Err(unexpected_response(&other)),
        };
        let shown = self.running.show();
        Ok(TransferSummary {
            applied: round.state.applied.unwrap_or_default(),
            response,
            rounds: round.number,
            pages_sent: shown.pages_sent,
            page_count: round.page_count.into(),
            bytes_sent: shown.bytes_sent,
        })
    }

    /// Reads within the held transaction, or else in one of its own.
    pub(super) async fn read<T: Send + 'static>(
        &mut self,
        work: impl FnOnce(&mut PageReader) -> Result<T, PageReadError> + Send + 'static,
    ) -> Result<T, TransferError> {
        let mut reader = self.source.reader.take().ok_or(PageReadError::Interrupted)?;
        let in_transaction = self.source.in_transaction;
        let read = move || {
            let result = if in_transaction {
                work(&mut reader)
            } else {
                let result = reader.begin().and_then(|_| work(&mut reader));
                reader.end();
                result
            };
            (reader, result)
        };
        let (reader, result) = blocking(self.transfers.execution, read).await;
        self.source.reader = Some(reader);
        Ok(result?)
    }
}

impl PageSource {
    /// Ends the transaction that was held.
    pub(super) fn release(&mut self) {
        self.in_transaction = false;
        if let Some(reader) = &mut self.reader {
            reader.end();
        }
    }
}

impl ReceiverConnection {
    /// Makes a call, and retries if there is no response.
    pub(super) async fn call(
        &self,
        round: u32,
        body: Body,
    ) -> Result<TransferResponse, TransferError> {
        let request = TransferRequest { transfer: self.transfer, round, body }.encode();
        self.call_encoded(request).await
    }

    /// Makes a call whose request is encoded already.
    pub(super) async fn call_encoded(
        &self,
        request: Bytes,
    ) -> Result<TransferResponse, TransferError> {
        let mut delay = RETRY_DELAY;
        for _ in 0..RETRIES_MAX {
            match self.attempt(request.clone(), CALL_TIMEOUT).await {
                Err(
                    TransferError::Network(_)
                    | TransferError::Refused { refusal: Refusal::Damaged, .. },
                ) => {}
                end => return end,
            }
            tokio::time::sleep(delay).await;
            delay *= 2;
        }
        self.attempt(request, CALL_TIMEOUT).await
    }

    /// Makes a call that must not be repeated, and may take long.
    async fn call_once(&self, round: u32, body: Body) -> Result<TransferResponse, TransferError> {
        let request = TransferRequest { transfer: self.transfer, round, body }.encode();
        self.attempt(request, FINISH_TIMEOUT).await
    }

    pub(super) fn encode(&self, round: u32, body: Body) -> Bytes {
        TransferRequest { transfer: self.transfer, round, body }.encode()
    }

    async fn attempt(
        &self,
        request: Bytes,
        timeout: Duration,
    ) -> Result<TransferResponse, TransferError> {
        let call =
            Call { to: self.to.clone(), lane: Lane::Bulk, request, timeout, revocable: false };
        let call_result = self.network.call(call).await;
        let reply = call_result.map_err(|error| TransferError::Network(error.to_string()))?;
        match TransferResponse::decode(reply).map_err(TransferError::InvalidResponse)? {
            TransferResponse::Refused(refused) => {
                Err(TransferError::Refused { refusal: refused.refusal(), reason: refused.reason })
            }
            reply => Ok(reply),
        }
    }
}

/// Whether the next round may be held: the first, which is the last if little is written meanwhile, and one in which
/// little is expected to differ. If that expectation is wrong, the round turns into an ordinary one.
/// `written` are the pages that were written since the last round began, if they are known.
fn may_hold(last: Option<&Round>, written: Option<&PageSet>) -> bool {
    let Some(last) = last else { return true };
    let expected = written.map_or(last.differing, |pages| pages.iter().count() as u64);
    expected <= FEW_PAGES || last.duration <= SHORT_ROUND || !last.shrinks
}

/// The applied index of a snapshot.
pub(super) fn index(snapshot: &PageSnapshot) -> u64 {
    snapshot.state.applied.map_or(0, |applied| applied.index)
}

pub(super) fn unexpected_response(reply: &TransferResponse) -> TransferError {
    let kind = match reply {
        TransferResponse::Ready(_) => "ready",
        TransferResponse::Done(()) => "done",
        TransferResponse::Differ(_) => "pages that differ",
        TransferResponse::Installed(_) => "installed",
        TransferResponse::Refused(_) => "refused",
    };
    TransferError::InvalidResponse(format!("\"{kind}\" was not expected"))
}
