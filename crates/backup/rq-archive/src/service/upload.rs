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
    head::{Gap, HEAD},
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
    pub(super) is_abandoned: AtomicBool,
}

impl Uploads {
    pub(super) fn new(shared: &Arc<ServiceState>, head: &Head) -> Self {
        let (waiting, is_abandoned) = Default::default();
        Self {
            shared: Arc::clone(shared),
            claimed: head.claimed,
            stored: head.txid.into(),
            in_head: head.txid.into(),
            waiting,
            is_abandoned,
        }
    }

    /// The txid of the last file that was uploaded.
    pub(super) fn stored(&self) -> u64 {
        self.stored.load(Ordering::Relaxed)
    }

    /// Stores the links of the chain until there are no more.
    pub(super) fn chain(
        &self,
        head: Head,
        version: Version,
        links: &Receiver<ChainLink>,
    ) -> Result<(), Error> {
        let ServiceState { archive, database, status, .. } = &*self.shared;
        let mut state = HeadState {
            head,
            version,
            written: Instant::now(),
            files: 0,
            uploaded: [None; 2],
            is_confirmed: true,
        };
        // The last entry that is uploaded, and the last one that was reported as archived.
        let (mut index, mut reported) = (None, None);
        loop {
            let first = match links.recv_timeout(if state.head.continues {
                POLL_INTERVAL
            } else {
                Duration::MAX
            }) {
                Err(RecvTimeoutError::Disconnected) => return Ok(()),
                received => received.ok(),
            };
            let (mut sums, mut time, mut bytes, mut updates_head) = (None, None, 0, false);
            let is_idle = first.is_none();
            for link in first.into_iter().chain(links.try_iter()) {
                if let Some(spooled) = link.file {
                    self.store(&spooled)?;
                    (time, bytes) = (Some(spooled.header.time), bytes + spooled.file.bytes);
                    self.add_file(&mut state, spooled.file, link.sums.is_some());
                }
                if let Some(gap) = link.gap {
                    state.head.add_gap(gap);
                }
                (index, sums) =
                    (Some(link.index), link.sums.map(|sums| (state.head.txid, sums)).or(sums));
                updates_head |= link.updates_head;
                if state.files == FILES_AT_ONCE {
                    break;
                }
            }
            self.update_head(&mut state, updates_head)?;
            if time.is_some() {
                self.stored.store(state.head.txid, Ordering::Relaxed);
                self.waiting.fetch_sub(bytes, Ordering::Relaxed);
                let mut status = lock(status);
                (status.txid, status.time) = (state.head.txid, time);
            }
            if !state.is_confirmed && database.awaited() > reported.unwrap_or_default() {
                let found = self.retry(|| Ok(archive.store.get(HEAD)?))?;
                found
                    .filter(|found| found.content == state.version.content)
                    .ok_or(Error::Fenced)?;
                state.is_confirmed = true;
            }
            if let Some((txid, sums)) = sums {
                self.retry(|| archive.store_sums(txid, &sums))?;
            }
            let archived = index.filter(|_| state.is_confirmed && (!is_idle || index > reported));
            if !is_idle || archived.is_some() {
                self.shared.report_writing(None);
            }
            if let Some(archived) = archived {
                database.record_archived(archived);
                reported = index;
            }
        }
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
        head.txid = file.max;
        head.recent.push(file);
        head.recent.drain(..head.recent.len().saturating_sub(RECENT_FILES));
        state.uploaded = [state.uploaded[1], Some(Instant::now())];
        (state.files, state.is_confirmed) = (state.files + 1, false);
    }

    /// Rewrites the head if that is due, or is `needed` and there are new files.
    fn update_head(&self, state: &mut HeadState, is_needed: bool) -> Result<(), Error> {
        let longest = self.shared.settings.interval.saturating_mul(HEAD_INTERVALS);
        let is_closing = self.shared.is_closing.load(Ordering::Relaxed);
        let is_overdue = state.head.continues && (is_closing || state.written.elapsed() >= longest);
        let is_needed = is_needed || !state.head.continues || state.files == FILES_AT_ONCE;
        let has_application = self.shared.database.has_application();
        let has_changed = has_application != state.head.has_application;
        if !(is_overdue || has_changed || is_needed && state.files > 0) {
            return Ok(());
        }
        state.head.has_application = has_application;
        state.head.continues = !is_closing
            && state.uploaded[0].is_some_and(|before_last| before_last.elapsed() < longest / 2);
        state.version =
            self.retry(|| self.shared.archive.swap(HEAD, Some(&state.version), &state.head))?;
        (state.written, state.files, state.is_confirmed) = (Instant::now(), 0, true);
        self.in_head.store(state.head.txid, Ordering::Relaxed);
        self.shared.head_continues.store(state.head.continues, Ordering::Relaxed);
        self.shared.changed.notify();
        Ok(())
    }

    /// Stores a file of a higher level once the chain has reached its end.
    pub(super) fn shortcut(&self, spooled: &SpooledFile) -> Result<(), Error> {
        let is_reached = || self.in_head.load(Ordering::Relaxed) >= spooled.file.max;
        self.shared.changed.wait_until(Duration::MAX, || is_reached() || self.is_cancelled());
        if !is_reached() {
            return Ok(());
        }
        self.store(spooled)?;
        self.shared.report_writing(None);
        Ok(())
    }

    fn store(&self, spooled: &SpooledFile) -> Result<(), Error> {
        let (SpooledFile { file, header, path }, archive) = (spooled, &self.shared.archive);
        self.retry(|| {
            let create = || archive.create(&file.name, &path.0, header.time);
            if create()? {
                return Ok(());
            }
            // The name is taken, either by an attempt whose response was lost or by a previous writer.
            let listed = archive.catalog()?;
            let there = listed.files.iter().find(|there| there.name == file.name);
            match there.map(|there| archive.read_whole(there)) {
                Some(Ok(found)) if found == *header => return Ok(()),
                Some(Err(error @ Error::Store(_))) => return Err(error),
                _ if listed.head.is_none_or(|head| head.claimed != self.claimed) => {
                    return Err(Error::Fenced);
                }
                _ => archive.store.delete(&file.name)?,
            }
            create()?.then_some(()).ok_or(Error::Fenced)
        })?;
        let mut status = lock(&self.shared.status);
        status.files += 1;
        status.bytes += file.bytes;
        status.snapshots += u64::from(file.level == SNAPSHOTS);
        Ok(())
    }

    /// Retries `work` with backoff while the store fails.
    fn retry<T>(&self, work: impl Fn() -> Result<T, Error>) -> Result<T, Error> {
        let mut pause = BACKOFF.0;
        loop {
            match work() {
                Err(error @ Error::Store(_)) if !self.is_cancelled() => {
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
