//! Uploads spooled files, retrying for as long as this process is the leader.
//!
//! Every request is billed, so a busy writer rewrites the head only after several files, and says so in it
//! (`Head::continues`). If a client waits for a file in between, the writer reads the head to confirm that it still owns it.

use std::{
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicU64, Ordering},
        mpsc::{Receiver, RecvTimeoutError},
    },
    time::{Duration, Instant},
};

use jiff::Timestamp;
use rq_blob::Version;
use rq_sqlite::Sums;
use rq_sync::lock;

use super::{BACKOFF, POLL_INTERVAL, ServiceState, spool::SpooledFile};
use crate::{
    Error, File, Head,
    archive::SNAPSHOTS,
    clock::MisdatedPeriod,
    head::{Gap, HEAD},
    ltx::Header,
};

/// Up to this many files share one update of the head. So a fenced writer uploads no more than these. At ten points per
/// second, it also keeps within the limit of Google and Cloudflare of one update of an object per second.
pub(super) const FILES_AT_ONCE: u8 = 10;
/// The head is rewritten after this many intervals at the latest. A writer with a file in half that time is busy.
const HEAD_INTERVALS: u32 = 12;
/// How many recent files the head lists for followers.
const RECENT_FILES: usize = 16;

/// The next link of the chain.
pub(super) struct ChainLink {
    /// `None` if no page has changed.
    pub(super) file: Option<SpooledFile>,
    /// The last entry that is archived with it.
    pub(super) index: u64,
    /// The gap that the file closes.
    pub(super) gap: Option<Gap>,
    /// Set if the time of the file is unreliable.
    pub(super) misdated: Option<MisdatedPeriod>,
    /// Checksums to store after it.
    pub(super) sums: Option<Arc<Sums>>,
    /// Whether the head must be rewritten after it.
    pub(super) updates_head: bool,
}

/// The head, and what has been uploaded since it was written.
struct HeadState {
    head: Head,
    version: Version,
    written: Instant,
    /// The number of files since then.
    files: u8,
    /// When the last two files were uploaded.
    uploaded: [Option<Instant>; 2],
    /// Whether this process was still the owner after the last upload.
    is_confirmed: bool,
    /// Whether the last write of the head has failed. It may have taken effect, so it must be repeated unchanged.
    is_unwritten: bool,
}

/// The links that await upload, and the head that they extend.
pub(super) struct Chain {
    links: Receiver<ChainLink>,
    /// The link before those in `links`.
    next: Option<ChainLink>,
    state: HeadState,
    batch: Batch,
    /// The last entry that is uploaded.
    index: Option<u64>,
    /// The last entry that was reported as archived.
    reported: Option<u64>,
}

/// What remains to be done for the links that were just uploaded.
#[derive(Default)]
struct Batch {
    sums: Option<(u64, Arc<Sums>)>,
    /// The time of the last file.
    time: Option<Timestamp>,
    bytes: u64,
    updates_head: bool,
}

/// Who repeats a request that the store has failed.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Retries {
    /// The upload itself, which blocks meanwhile.
    UntilAbandoned,
    /// The caller, whose thread also serves other archives.
    ByCaller,
}

impl Chain {
    pub(super) fn new(head: Head, version: Version, links: Receiver<ChainLink>) -> Self {
        let state = HeadState {
            head,
            version,
            written: Instant::now(),
            files: 0,
            uploaded: [None; 2],
            is_confirmed: true,
            is_unwritten: false,
        };
        Self { links, next: None, state, batch: Batch::default(), index: None, reported: None }
    }

    /// Whether a link awaits upload.
    pub(super) fn has_links(&mut self) -> bool {
        if self.next.is_none() {
            self.next = self.links.try_recv().ok();
        }
        self.next.is_some()
    }
}

/// The uploads under one claim.
pub(super) struct Uploads {
    shared: Arc<ServiceState>,
    claimed: Timestamp,
    /// The txid of the last file that was uploaded.
    stored: AtomicU64,
    /// The txid in the stored head.
    in_head: AtomicU64,
    /// The size of the spooled files that await upload.
    pub(super) waiting: AtomicU64,
    /// Set when the recorder has ended. Failed uploads are then no longer retried.
    is_abandoned: AtomicBool,
    retries: Retries,
}

impl Uploads {
    pub(super) fn new(shared: &Arc<ServiceState>, head: &Head, retries: Retries) -> Self {
        let (waiting, is_abandoned) = Default::default();
        Self {
            shared: Arc::clone(shared),
            claimed: head.claimed,
            stored: head.txid.into(),
            in_head: head.txid.into(),
            waiting,
            is_abandoned,
            retries,
        }
    }

    /// The txid of the last file that was uploaded.
    pub(super) fn stored(&self) -> u64 {
        self.stored.load(Ordering::Relaxed)
    }

    /// Ends the claim: failed uploads are no longer retried.
    pub(super) fn abandon(&self) {
        self.is_abandoned.store(true, Ordering::Relaxed);
        self.shared.is_head_outdated.store(false, Ordering::Relaxed);
        self.shared.changed.notify();
        let mut status = lock(&self.shared.status);
        (status.writing, status.waiting_bytes) = (false, 0);
    }

    /// Stores the links of the chain until the recorder has ended.
    pub(super) fn run(&self, mut chain: Chain) -> Result<(), Error> {
        loop {
            let is_outdated = self.shared.is_head_outdated.load(Ordering::Relaxed);
            let timeout = if is_outdated { POLL_INTERVAL } else { Duration::MAX };
            chain.next = match chain.links.recv_timeout(timeout) {
                Err(RecvTimeoutError::Disconnected) => return Ok(()),
                received => received.ok(),
            };
            self.advance(&mut chain)?;
        }
    }

    /// Stores the links that share the next update of the head. After an error of the store, the next call resumes.
    pub(super) fn advance(&self, chain: &mut Chain) -> Result<(), Error> {
        let ServiceState { archive, database, status, .. } = &*self.shared;
        let is_idle = !chain.has_links();
        if chain.state.is_unwritten {
            self.write_head(&mut chain.state)?;
        }
        self.store_links(chain)?;
        let Chain { state, batch, index, reported, .. } = chain;
        self.update_head(state, batch.updates_head, *index)?;
        if let Some(time) = batch.time.take() {
            self.stored.store(state.head.txid, Ordering::Relaxed);
            self.waiting.fetch_sub(std::mem::take(&mut batch.bytes), Ordering::Relaxed);
            let mut status = lock(status);
            (status.txid, status.time) = (state.head.txid, Some(time));
        }
        if !state.is_confirmed && database.awaited() > reported.unwrap_or_default() {
            self.confirm_claim(state)?;
            state.is_confirmed = true;
        }
        if let Some((txid, sums)) = &batch.sums {
            self.retry(|| archive.store_sums(*txid, sums))?;
        }
        *batch = Batch::default();
        let archived = index.filter(|_| state.is_confirmed && (!is_idle || index > reported));
        if !is_idle || archived.is_some() {
            self.shared.report_writing(None);
        }
        if let Some(archived) = archived {
            database.record_archived(archived);
            *reported = *index;
        }
        Ok(())
    }

    fn confirm_claim(&self, state: &HeadState) -> Result<(), Error> {
        let found = self.retry(|| Ok(self.shared.archive.store.get(HEAD)?))?;
        found.filter(|found| found.content == state.version.content).map(drop).ok_or(Error::Fenced)
    }

    fn store_links(&self, chain: &mut Chain) -> Result<(), Error> {
        while chain.state.files < FILES_AT_ONCE && chain.has_links() {
            let Chain { state, batch, next, index, .. } = &mut *chain;
            if let Some(ChainLink { file: Some(spooled), .. }) = next {
                // The claim of an idle plain file may be long lost. Its first txid may still be the
                // highest, so the upload alone would create the newest point.
                if state.head.term.is_none() && index.is_some() && state.uploaded[1].is_none() {
                    self.confirm_claim(state)?;
                }
                self.store(spooled)?;
            }
            let link = next.take().expect("the chain has a link");
            if let Some(spooled) = link.file {
                batch.time = Some(spooled.header.time);
                batch.bytes += spooled.file.bytes;
                self.add_file(state, spooled.file, link.sums.is_some());
            }
            if let Some(gap) = link.gap {
                state.head.add_gap(gap);
            }
            if let Some(misdated) = link.misdated {
                state.head.add_misdated(misdated);
            }
            if let Some(sums) = link.sums {
                batch.sums = Some((state.head.txid, sums));
            }
            batch.updates_head |= link.updates_head;
            *index = Some(link.index);
        }
        Ok(())
    }

    /// Adds an uploaded file to the head in memory. `has_sums` says whether the checksums of its point will be stored.
    fn add_file(&self, state: &mut HeadState, file: File, has_sums: bool) {
        let (head, is_snapshot) = (&mut state.head, file.level == SNAPSHOTS);
        if has_sums {
            head.sums_from = Some(if is_snapshot { file.max } else { file.min });
        }
        if is_snapshot {
            head.recipients = self.shared.archive.recipient_names();
        }
        head.author = self.shared.author().or(head.author);
        (head.txid, head.unchanged_until) = (file.max, None);
        head.recent.push(file);
        head.recent.drain(..head.recent.len().saturating_sub(RECENT_FILES));
        state.uploaded = [state.uploaded[1], Some(Instant::now())];
        (state.files, state.is_confirmed) = (state.files + 1, false);
    }

    /// Whether the head must be rewritten even without a new link.
    pub(super) fn is_head_overdue(&self, chain: &Chain) -> bool {
        self.is_overdue(&chain.state)
    }

    fn is_overdue(&self, state: &HeadState) -> bool {
        let longest = self.shared.settings.interval.saturating_mul(HEAD_INTERVALS);
        state.head.continues
            && (self.shared.is_closing.load(Ordering::Relaxed)
                || state.written.elapsed() >= longest)
    }

    /// The value of `Head::unchanged_until`, once the entries up to `index` are uploaded.
    fn unchanged_until(&self, head: &Head, index: Option<u64>) -> Option<u64> {
        let Some(index) = index else { return head.unchanged_until };
        let is_single_node = head.term.is_some() && self.shared.database.is_alone();
        let txid = head.base + index;
        (is_single_node && txid > head.txid).then_some(txid)
    }

    /// Rewrites the head if that is due, or is `needed` and there are new files. `index` is the last
    /// entry that is uploaded.
    fn update_head(
        &self,
        state: &mut HeadState,
        is_needed: bool,
        index: Option<u64>,
    ) -> Result<(), Error> {
        let longest = self.shared.settings.interval.saturating_mul(HEAD_INTERVALS);
        let is_closing = self.shared.is_closing.load(Ordering::Relaxed);
        let is_overdue = self.is_overdue(state);
        let is_needed = is_needed || !state.head.continues || state.files == FILES_AT_ONCE;
        let has_application = self.shared.database.has_application();
        let has_changed = has_application != state.head.has_application;
        let unchanged_until = self.unchanged_until(&state.head, index);
        // Entries that change no page are common, so they cause a request only at a shutdown.
        let lacks_entries = unchanged_until > state.head.unchanged_until;
        let is_due = is_overdue || has_changed || (lacks_entries && is_closing);
        if !(is_due || is_needed && state.files > 0) {
            let is_outdated = state.head.continues || lacks_entries;
            self.shared.is_head_outdated.store(is_outdated, Ordering::Relaxed);
            return Ok(());
        }
        state.head.unchanged_until = unchanged_until;
        state.head.has_application = has_application;
        state.head.continues = !is_closing
            && state.uploaded[0].is_some_and(|before_last| before_last.elapsed() < longest / 2);
        self.write_head(state)
    }

    fn write_head(&self, state: &mut HeadState) -> Result<(), Error> {
        state.is_unwritten = true;
        state.version =
            self.retry(|| self.shared.archive.swap(HEAD, Some(&state.version), &state.head))?;
        state.is_unwritten = false;
        (state.written, state.files, state.is_confirmed) = (Instant::now(), 0, true);
        self.in_head.store(state.head.txid, Ordering::Relaxed);
        self.shared.is_head_outdated.store(state.head.continues, Ordering::Relaxed);
        self.shared.changed.notify();
        Ok(())
    }

    /// Whether the stored head has reached the end of a higher-level file.
    pub(super) fn has_reached(&self, spooled: &SpooledFile) -> bool {
        self.in_head.load(Ordering::Relaxed) >= spooled.file.max
    }

    /// Waits until the stored head has reached `txid`. Returns false if the claim has ended, or
    /// `is_wanted` no longer holds.
    pub(super) fn wait_for_head(&self, txid: u64, is_wanted: impl Fn() -> bool) -> bool {
        let is_reached = || self.in_head.load(Ordering::Relaxed) >= txid;
        let has_ended = || is_reached() || self.is_cancelled() || !is_wanted();
        while !self.shared.changed.wait_until(BACKOFF.0, has_ended) {}
        is_reached()
    }

    /// Stores a file of a higher level once the chain has reached its end.
    pub(super) fn shortcut(&self, spooled: &SpooledFile) -> Result<(), Error> {
        if self.wait_for_head(spooled.file.max, || true) {
            self.store(spooled)?;
            self.shared.report_writing(None);
        }
        Ok(())
    }

    fn store(&self, spooled: &SpooledFile) -> Result<(), Error> {
        let SpooledFile { file, header, path: Some(path) } = spooled else { return Ok(()) };
        let create = || super::stream::copy_spooled(&self.shared, &file.name, &path.0, header.time);
        self.retry(|| self.create(&file.name, header, create))?;
        self.count(file);
        Ok(())
    }

    /// Stores a file by calling `create`, which returns false if the name is taken.
    pub(super) fn create(
        &self,
        name: &str,
        header: &Header,
        mut create: impl FnMut() -> Result<bool, Error>,
    ) -> Result<(), Error> {
        if create()? {
            return Ok(());
        }
        // The name is taken, either by an attempt whose response was lost or by a previous writer.
        let archive = &self.shared.archive;
        let listed = archive.catalog()?;
        let there = listed.files.iter().find(|there| there.name == name);
        match there.map(|there| archive.read_whole(there)) {
            Some(Ok(found)) if found == *header => return Ok(()),
            Some(Err(error @ Error::Store(_))) => return Err(error),
            _ if listed.head.is_none_or(|head| head.claimed != self.claimed) => {
                return Err(Error::Fenced);
            }
            _ => archive.store.delete(name)?,
        }
        create()?.then_some(()).ok_or(Error::Fenced)
    }

    /// Adds a stored file to the status.
    pub(super) fn count(&self, file: &File) {
        let mut status = lock(&self.shared.status);
        status.files += 1;
        status.bytes += file.bytes;
        status.snapshots += u64::from(file.level == SNAPSHOTS);
    }

    /// Retries `work` with backoff while the store fails.
    fn retry<T>(&self, work: impl Fn() -> Result<T, Error>) -> Result<T, Error> {
        let mut pause = BACKOFF.0;
        loop {
            match work() {
                Err(error @ Error::Store(_))
                    if self.retries == Retries::UntilAbandoned && !self.is_cancelled() =>
                {
                    self.shared.report_writing(Some(&error));
                    self.shared.changed.wait_until(pause, || self.is_cancelled());
                    pause = BACKOFF.1.min(pause * 2);
                }
                end => return end,
            }
        }
    }

    fn is_cancelled(&self) -> bool {
        self.shared.is_stopped.load(Ordering::Relaxed) || self.is_abandoned.load(Ordering::Relaxed)
    }
}
