//! The receiver of a database: handles one transfer at a time.
//!
//! A call may come late, twice or from a sender that has been replaced; it names its transfer and its round, and is
//! refused if another is current. Calls of one transfer are handled concurrently, which is safe because they concern
//! different pages. Finishing excludes all other calls: nobody writes to a file that is about to become the database.
//!
//! The staging file stays when a transfer is interrupted; [`Receiver::discard`] removes it. A disk that fails or is
//! full removes it at once.
//!
//! # Locks
//! - To work on the staging file, take its read lock first, then check whether the call is still current.
//! - To begin a held round, or to finish or remove the file, take its write lock. Late calls are over by then, and
//!   later ones are refused.
//! - If both locks are needed, take the staging file's before the session's.
//! - Do not hold the session's lock during file operations: it is also used where nobody may wait for a disk.

use std::{
    io,
    path::PathBuf,
    sync::{
        Arc, Mutex, PoisonError, RwLock,
        atomic::{AtomicBool, AtomicU64, Ordering},
    },
    time::Duration,
};

use crate::base::free_space::{DiskGauge, policy::Claim};
use bytes::Bytes;
use futures_util::future::BoxFuture;
use rq_sqlite::{Arrival, Replacer, StoredState, checksum_of_page};
use rq_storage::{Execution, Files};
use rq_sync::lock;
use tokio::time::Instant;

use super::{
    CHUNK_BYTES_MAX, Refusal, SILENCE, blocking, compare,
    message::{
        Announcement, Body, Finish, Hold, Offer, Pages, Ready, TransferId, TransferRequest,
        TransferResponse, checksum_bytes,
    },
    staging::{self, Staging},
};

/// Admits and installs a received database; the node implements it.
pub(crate) trait Installer: Send + Sync + 'static {
    /// Whether an offer with this header is for this node, and wanted.
    ///
    /// # Errors
    /// The reason for rejecting it.
    fn admit(&self, header: &[u8]) -> Result<(), String>;

    /// Installs the snapshot. `closing` is what the sender's caller gave as [`SnapshotSource::closing`](super::SnapshotSource::closing);
    /// the response is returned to that caller. When this returns, the received file has been renamed or removed. Runs
    /// to its end, even if the sender is gone.
    ///
    /// # Errors
    /// The reason why the snapshot was not installed.
    fn install(
        &self,
        closing: Bytes,
        arrival: Arrival,
    ) -> BoxFuture<'static, Result<Bytes, String>>;
}

/// The receiving side of a node; cheap to clone.
#[derive(Clone)]
pub(crate) struct Receiver {
    shared: Arc<Shared>,
}

/// A transfer in progress, as its receiver sees it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct ReceiveStatus {
    /// The applied index of the sender when it offered.
    pub(crate) index: u64,
    /// The round, from 1; 0 before the first.
    pub(crate) round: u32,
    /// Pages of the database when it was offered.
    pub(crate) page_count: u32,
    /// Pages compared in all rounds that need not be sent.
    pub(crate) pages_kept: u64,
    /// Pages received in all rounds.
    pub(crate) pages_received: u64,
    /// Whether the snapshot has arrived completely and is being installed.
    pub(crate) installing: bool,
}

struct Shared {
    files: Arc<dyn Files>,
    gauge: Arc<DiskGauge>,
    scratch: PathBuf,
    replacer: Replacer,
    execution: Execution,
    installer: Box<dyn Installer>,
    session: Mutex<Option<IncomingTransfer>>,
    /// The staging file. Written to under the read lock; taken, replaced or removed under the write lock.
    staging: RwLock<Option<Staging>>,
    /// The highest index of a snapshot that a member has said this node needs. It never decreases: those entries are
    /// committed, and will arrive in one way or another.
    needed: AtomicU64,
    /// Whether a file could not be removed.
    leftover: AtomicBool,
    failure: Mutex<Option<LocalFailure>>,
}

/// The last failure to store a snapshot.
#[derive(Clone)]
struct LocalFailure {
    reason: String,
    at: Instant,
    is_disk_full: bool,
}

/// The current transfer.
struct IncomingTransfer {
    transfer: TransferId,
    header: Bytes,
    term: u64,
    last_message_at: Instant,
    /// The held round, and its number of pages.
    held_extent: Option<(u32, u32)>,
    transfer_status: ReceiveStatus,
}

/// Why a call was rejected.
type CallRejection = (Refusal, String);

impl Receiver {
    /// Receives into files in `scratch`, on the file system of the database.
    pub(crate) fn new(
        files: Arc<dyn Files>,
        gauge: Arc<DiskGauge>,
        scratch: PathBuf,
        replacer: Replacer,
        execution: Execution,
        installer: Box<dyn Installer>,
    ) -> Self {
        let (session, staging) = (Mutex::default(), RwLock::default());
        let (needed, leftover) = (AtomicU64::new(0), AtomicBool::new(false));
        let shared = Shared {
            files,
            gauge,
            scratch,
            replacer,
            execution,
            installer,
            session,
            staging,
            needed,
            leftover,
            failure: Mutex::default(),
        };
        Self { shared: Arc::new(shared) }
    }

    /// Why a snapshot could not be stored, if that happened within the last minute.
    pub(crate) fn recent_failure(&self) -> Option<String> {
        let LocalFailure { reason, at, .. } = lock(&self.shared.failure).clone()?;
        (at.elapsed() < Duration::from_secs(60)).then_some(reason)
    }

    /// Like [`Self::recent_failure`], but only while a node that has applied this index needs the snapshot.
    pub(crate) fn obstacle(&self, applied: u64) -> Option<String> {
        if applied < self.shared.needed.load(Ordering::Relaxed) {
            self.recent_failure()
        } else {
            None
        }
    }

    /// Handles one call from a sender.
    pub(crate) fn handle(&self, request: Bytes) -> BoxFuture<'static, Bytes> {
        let shared = Arc::clone(&self.shared);
        Box::pin(async move {
            let call_result = match TransferRequest::decode(request) {
                Ok(TransferRequest { transfer, round, body: Body::Finish(finish) }) => {
                    shared.finish(transfer, round, finish).await
                }
                Ok(request) => shared.handle(request).await,
                Err(reason) => Err((Refusal::Failed, format!("the request: {reason}"))),
            };
            match call_result {
                Ok(reply) => reply,
                Err((refusal, reason)) => TransferResponse::refused(refusal, reason),
            }
            .into_bytes()
        })
    }

    /// The transfer in progress; `None` if there has been no message for a while.
    pub(crate) fn status(&self) -> Option<ReceiveStatus> {
        let session = lock(&self.shared.session);
        let active = session.as_ref().filter(|session| session.is_active());
        active.map(|session| session.transfer_status)
    }

    /// Whether a node at this applied index still needs an announced snapshot, or is installing one.
    pub(crate) fn is_needed(&self, applied: u64) -> bool {
        applied < self.shared.needed.load(Ordering::Relaxed)
            || lock(&self.shared.session)
                .as_ref()
                .is_some_and(|session| session.transfer_status.installing)
    }

    /// Removes the files of a transfer that has been inactive for `idle`. Call it periodically.
    pub(crate) async fn discard(&self, idle: Duration) {
        let shared = Arc::clone(&self.shared);
        let due = match &*lock(&shared.session) {
            Some(session) => session.is_abandoned(idle),
            None => shared.leftover.load(Ordering::Relaxed),
        };
        if due {
            let execution = shared.execution;
            let remove = move || shared.remove_staging(|session| session.is_abandoned(idle));
            blocking(execution, remove).await;
        }
    }
}

impl IncomingTransfer {
    fn is_active(&self) -> bool {
        self.transfer_status.installing || self.last_message_at.elapsed() < SILENCE
    }

    fn is_abandoned(&self, idle: Duration) -> bool {
        !self.transfer_status.installing && self.last_message_at.elapsed() >= idle
    }
}

impl Shared {
    async fn handle(
        self: Arc<Self>,
        request: TransferRequest,
    ) -> Result<TransferResponse, CallRejection> {
        let TransferRequest { transfer, round, body } = request;
        let execution = self.execution;
        blocking(execution, move || match body {
            Body::Announce(Announcement { header, index }) => {
                self.record_needed_index(&header, index).map(|()| TransferResponse::Done(()))
            }
            Body::Offer(offer) => self.begin(transfer, offer),
            Body::Hold(Hold { page_count }) => self.hold(transfer, round, page_count),
            Body::Compare(range) => self.compare(transfer, round, range.first, &range.checksums()),
            Body::Pages(pages) => self.store(transfer, round, &pages),
            Body::Finish(_) => Err(unknown()),
        })
        .await
    }

    /// Records that a member has announced a snapshot for this node.
    fn record_needed_index(&self, header: &[u8], index: u64) -> Result<(), CallRejection> {
        self.installer.admit(header).map_err(|reason| (Refusal::NotAdmitted, reason))?;
        self.needed.fetch_max(index, Ordering::Relaxed);
        Ok(())
    }

    fn begin(&self, transfer: TransferId, offer: Offer) -> Result<TransferResponse, CallRejection> {
        self.record_needed_index(&offer.header, offer.index)?;
        let own = compare::own_pages(self.replacer.readers(), offer.page_size);
        // This lock is held to begin, finish or remove a transfer.
        let mut place = self.staging.write().unwrap_or_else(PoisonError::into_inner);
        if let Some(current) = &*lock(&self.session) {
            let same = current.transfer == transfer || current.header == offer.header;
            let gives_way = same || current.term < offer.term || !current.is_active();
            if current.transfer_status.installing || !gives_way {
                return Err((Refusal::Busy, "another transfer is in progress".to_owned()));
            }
        }
        if place.as_ref().is_some_and(|staging| staging.page_size() != offer.page_size) {
            *place = None;
        }
        let staged = self.reserve_space(&mut place, &offer).map_err(|error| {
            *place = None;
            self.log_failure(&error)
        })?;
        lock(&self.failure).take_if(|failure| failure.is_disk_full);
        let Offer { header, term, page_count, index, .. } = offer;
        let transfer_status = ReceiveStatus { index, page_count, ..ReceiveStatus::default() };
        let last_message_at = Instant::now();
        let session = IncomingTransfer {
            transfer,
            header,
            term,
            last_message_at,
            held_extent: None,
            transfer_status,
        };
        *lock(&self.session) = Some(session);
        Ok(TransferResponse::Ready(Ready { pages: staged.max(own) }))
    }

    /// Creates a staging file if there is none, checks that there is space for it, and returns its number of pages.
    fn reserve_space(&self, place: &mut Option<Staging>, offer: &Offer) -> io::Result<u32> {
        let staging = match place {
            Some(staging) => staging,
            None => place.insert(Staging::create(&self.files, &self.scratch, offer.page_size)?),
        };
        staging.forget_checksums()?;
        let staged = staging.page_count()?;
        let missing = u64::from(offer.page_count.saturating_sub(staged));
        let needed = missing * u64::from(offer.page_size);
        if self.gauge.now().admit(Claim::Snapshot, needed).is_err() {
            let reason = format!("the disk is too full: {needed} bytes more are needed");
            return Err(io::Error::new(io::ErrorKind::StorageFull, reason));
        }
        Ok(staged)
    }

    fn hold(
        &self,
        transfer: TransferId,
        round: u32,
        page_count: u32,
    ) -> Result<TransferResponse, CallRejection> {
        let result = {
            let place = self.staging.write().unwrap_or_else(PoisonError::into_inner);
            let staging = place.as_ref().ok_or_else(unknown)?;
            self.check(transfer, round, |session| session.held_extent = Some((round, page_count)))?;
            staging.hold(page_count).map_err(|error| self.log_failure(&error))
        };
        self.abandon_if_failed(transfer, result.map(|()| TransferResponse::Done(())))
    }

    fn compare(
        &self,
        transfer: TransferId,
        round: u32,
        first: u32,
        checksums: &[u128],
    ) -> Result<TransferResponse, CallRejection> {
        self.with_staging(transfer, |staging| {
            let held_extent = self.check(transfer, round, |_| {})?;
            let last = first + (u32::try_from(checksums.len()).unwrap_or(u32::MAX) - 1);
            check_page_range(held_extent, last)?;
            let own = self.replacer.readers();
            let compared = compare::compare(staging, own, first, checksums)
                .map_err(|error| self.log_failure(&error))?;
            self.check(transfer, round, |session| {
                session.transfer_status.pages_kept += compared.matching_pages;
            })?;
            Ok(TransferResponse::Differ(compared.bitmap.into()))
        })
    }

    fn store(
        &self,
        transfer: TransferId,
        round: u32,
        pages: &Pages,
    ) -> Result<TransferResponse, CallRejection> {
        self.with_staging(transfer, |staging| {
            let held_extent = self.check(transfer, round, |_| {})?;
            check_page_range(held_extent, pages.numbers.last().copied().unwrap_or_default())?;
            let size = usize::try_from(staging.page_size()).expect("32 bits fit");
            let data = decompress(pages, size)?;
            let numbered = pages.numbers.iter().zip(data.chunks_exact(size));
            let sums: Vec<u128> =
                numbered.map(|(number, page)| checksum_of_page(*number, page)).collect();
            let sum = sums.iter().fold(0, |sum: u128, one| sum.wrapping_add(*one));
            if checksum_bytes(sum) != pages.checksum {
                let reason = "pages arrived that are not what was sent";
                return Err((Refusal::Damaged, reason.to_owned()));
            }
            let stored = staging.write(&pages.numbers, &data, &sums);
            stored.map_err(|error| self.log_failure(&error))?;
            let count = pages.numbers.len() as u64;
            self.check(transfer, round, |session| session.transfer_status.pages_received += count)?;
            Ok(TransferResponse::Done(()))
        })
    }

    async fn finish(
        self: Arc<Self>,
        transfer: TransferId,
        round: u32,
        finish: Finish,
    ) -> Result<TransferResponse, CallRejection> {
        let work = async move {
            let (this, execution) = (Arc::clone(&self), self.execution);
            let (checksum, state, closing) = (finish.checksum(), finish.state(), finish.closing);
            let verify = move || this.verify(transfer, round, checksum, &state);
            let arrival = blocking(execution, verify).await?;
            let installed = self.installer.install(closing, arrival).await;
            let clear = move || self.remove_staging(|session| session.transfer == transfer);
            blocking(execution, clear).await;
            match installed {
                Ok(response) => Ok(TransferResponse::Installed(response)),
                Err(reason) => Err((Refusal::Failed, reason)),
            }
        };
        // Continues even if the call is cancelled: an installation must not stop halfway.
        match tokio::spawn(work).await {
            Ok(finished) => finished,
            Err(error) => Err((Refusal::Failed, error.to_string())),
        }
    }

    /// Compares the file with what was sent, syncs and inspects it, and closes it to further writes.
    fn verify(
        &self,
        transfer: TransferId,
        round: u32,
        checksum: u128,
        declared_state: &StoredState,
    ) -> Result<Arrival, CallRejection> {
        let mut place = self.staging.write().unwrap_or_else(PoisonError::into_inner);
        let held_extent =
            self.check(transfer, round, |session| session.transfer_status.installing = true)?;
        let verified = match held_extent {
            Some(_) => self.verify_file(&mut place, checksum, declared_state),
            None => Err((Refusal::Mismatch, "no round was held".to_owned())),
        };
        if verified.is_err()
            && let Some(session) = &mut *lock(&self.session)
        {
            session.transfer_status.installing = false;
        }
        drop(place);
        self.abandon_if_failed(transfer, verified)
    }

    fn verify_file(
        &self,
        place: &mut Option<Staging>,
        checksum: u128,
        declared_state: &StoredState,
    ) -> Result<Arrival, CallRejection> {
        let staging = place.as_ref().ok_or_else(unknown)?;
        let mismatch = |reason: String| (Refusal::Mismatch, reason);
        let path = staging.path();
        let sum = staging.sum().and_then(|sum| staging.sync().map(|()| sum));
        match sum.map_err(|error| self.log_failure(&error))? {
            Some(sum) if Finish::checksum_with(sum, declared_state) == checksum => {}
            Some(_) => return Err(mismatch("the pages are not those that were sent".to_owned())),
            None => return Err(mismatch("pages are missing".to_owned())),
        }
        let inspected = self.replacer.inspect(&path, declared_state);
        let state = inspected.map_err(|error| mismatch(error.to_string()))?;
        // From here on, the `Arrival` owns the file.
        *place = None;
        Ok(Arrival { path, state })
    }

    /// Runs `work` on the staging file under the shared lock.
    fn with_staging(
        &self,
        transfer: TransferId,
        work: impl FnOnce(&Staging) -> Result<TransferResponse, CallRejection>,
    ) -> Result<TransferResponse, CallRejection> {
        let result = {
            let place = self.staging.read().unwrap_or_else(PoisonError::into_inner);
            work(place.as_ref().ok_or_else(unknown)?)
        };
        self.abandon_if_failed(transfer, result)
    }

    /// Discards the staging file after a storage error.
    fn abandon_if_failed<T>(
        &self,
        transfer: TransferId,
        result: Result<T, CallRejection>,
    ) -> Result<T, CallRejection> {
        if let Err((Refusal::NoSpace | Refusal::Failed, _)) = &result {
            self.remove_staging(|session| {
                session.transfer == transfer && !session.transfer_status.installing
            });
        }
        result
    }

    /// Whether a call belongs to the current transfer and round; returns the pages of a held round.
    fn check(
        &self,
        transfer: TransferId,
        round: u32,
        update_session: impl FnOnce(&mut IncomingTransfer),
    ) -> Result<Option<u32>, CallRejection> {
        let mut session = lock(&self.session);
        let session = session
            .as_mut()
            .filter(|session| session.transfer == transfer)
            .filter(|session| {
                session.transfer_status.round <= round && !session.transfer_status.installing
            })
            .ok_or_else(unknown)?;
        session.transfer_status.round = round;
        session.last_message_at = Instant::now();
        update_session(session);
        Ok(session.held_extent.filter(|(number, _)| *number == round).map(|(_, pages)| pages))
    }

    /// Logs a local failure once.
    fn log_failure(&self, error: &io::Error) -> CallRejection {
        tracing::warn!(component = "snapshot", "a snapshot could not be received: {error}");
        let is_disk_full =
            matches!(error.kind(), io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded);
        *lock(&self.failure) =
            Some(LocalFailure { reason: error.to_string(), at: Instant::now(), is_disk_full });
        let refusal = if is_disk_full { Refusal::NoSpace } else { Refusal::Failed };
        (refusal, format!("storing the snapshot failed: {error}"))
    }

    /// Ends the session and removes the staging file, unless there is a session for which `these` returns false.
    fn remove_staging(&self, these: impl FnOnce(&IncomingTransfer) -> bool) {
        let mut place = self.staging.write().unwrap_or_else(PoisonError::into_inner);
        {
            let mut session = lock(&self.session);
            if !session.as_ref().is_none_or(these) {
                return;
            }
            *session = None;
        }
        *place = None;
        let removed = staging::remove(&*self.files, &self.scratch);
        self.leftover.store(removed.is_err(), Ordering::Relaxed);
        if let Err(error) = removed {
            // Removal is retried later, by the next transfer, and at the next start.
            tracing::debug!(component = "snapshot", "cannot remove a staging file: {error}");
        }
    }
}

fn unknown() -> CallRejection {
    (Refusal::Unknown, "this transfer is unknown or has finished".to_owned())
}

/// Checks that a held round refers to no page beyond the last.
fn check_page_range(held_extent: Option<u32>, last: u32) -> Result<(), CallRejection> {
    match held_extent {
        Some(pages) if last > pages => {
            Err((Refusal::Mismatch, format!("page {last} of a database of {pages}")))
        }
        _ => Ok(()),
    }
}

/// Decompresses the pages of a message.
fn decompress(pages: &Pages, page_size: usize) -> Result<Bytes, CallRejection> {
    let length = pages.numbers.len() * page_size;
    let damaged = |reason: String| (Refusal::Damaged, reason);
    if length > CHUNK_BYTES_MAX {
        return Err(damaged(format!("{length} bytes of pages at once")));
    }
    let data = if pages.compressed {
        let data = zstd::bulk::decompress(&pages.data, length);
        data.map_err(|error| damaged(error.to_string()))?.into()
    } else {
        pages.data.clone()
    };
    if data.len() == length {
        return Ok(data);
    }
    Err(damaged(format!("{} bytes instead of {length}", data.len())))
}
