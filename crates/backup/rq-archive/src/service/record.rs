//! Decides which files are written, and when.

use std::{
    collections::VecDeque,
    mem,
    sync::{
        Arc, Weak,
        atomic::Ordering,
        mpsc::{self, Sender},
    },
    thread::JoinHandle,
    time::{Duration, Instant},
};

use jiff::Timestamp;
use rq_sqlite::{PageSet, Sums, TrackedSnapshot};
use rq_sync::lock;

use super::{
    BACKOFF, Leadership, POLL_INTERVAL, ServiceState, TakeSnapshot,
    claim::{Claim, ClaimAttempt, NewestPoint, claim},
    damage, is_older,
    ownership::CONTENDER_INTERVAL,
    spool::{FilePlan, SpooledFile},
    stream::RetrySchedule,
    upload::{Chain, ChainLink, Retries, Uploads},
};
use crate::{Error, Head, archive::SNAPSHOTS, clock::ClockWatch, head::Gap};

/// The minimum time between two points while a client waits for one.
const HURRIED_INTERVAL: Duration = Duration::from_millis(100);
/// A period without points is recorded as a gap if it exceeds this many intervals. A failover takes less.
const GAP_INTERVALS: u32 = 4;
/// Checksums are stored again when the next leader would have to fetch this many files after them.
const SUMS_AFTER_FILES: u64 = 300;
/// Checksums are also stored again after this many bytes, or eight times their own size if that is more.
const SUMS_AFTER_BYTES: u64 = 64 << 20;

/// Records whenever this process is the leader, until the service is stopped.
pub(super) fn run(shared: &Arc<ServiceState>) {
    let (mut pause, mut claimed_before) = (Duration::ZERO, false);
    // Followers check too, so that a failover need not wait for it.
    let mut is_checked =
        shared.check_store().inspect_err(|error| shared.report_writing(Some(error))).is_ok();
    while shared.pause(pause) {
        let Some(leadership) = shared.database.leadership() else {
            let is_ready = shared.database.is_ready();
            shared.progress.set_failing(false);
            let mut status = lock(&shared.status);
            (status.behind_since, status.error, status.snapshot_error) = (None, None, None);
            // An empty leader that waits for a restore is not ready, and keeps reporting the owner.
            status.foreign.take_if(|_| is_ready);
            pause = 4 * POLL_INTERVAL;
            continue;
        };
        lock(&shared.status).behind_since.get_or_insert_with(Timestamp::now);
        let checked = if is_checked { Ok(()) } else { shared.check_store() };
        is_checked = checked.is_ok();
        let attempt = if claimed_before { ClaimAttempt::Repeated } else { ClaimAttempt::First };
        let ended = checked.and_then(|()| claim(shared, &leadership, attempt)).and_then(|claim| {
            claimed_before = true;
            let may_shrink = claim.was_released || leadership.term.is_some();
            let former_term = mem::replace(&mut *lock(&shared.claimed_term), leadership.term);
            let is_new_term = former_term != leadership.term;
            // A second claim in a term follows a failure, and a claim without checksums leads to
            // a snapshot. In both cases, only the present content of the file can be relied on.
            let may_resume = is_new_term && !claim.tip.sums.pages.is_empty();
            let resumed = if may_resume { shared.database.resume_tracking() } else { None };
            RecorderThreads::start(shared, claim).run(&leadership, resumed, may_shrink)
        });
        pause = (pause * 2).clamp(BACKOFF.0, BACKOFF.1);
        // Being fenced is expected on a node that has lost leadership.
        let Some(error) = ended.err().filter(|_| shared.database.leadership().is_some()) else {
            continue;
        };
        shared.report_writing(Some(&error));
        if matches!(error, Error::ClaimPending(_)) {
            pause = pause.min(CONTENDER_INTERVAL);
        }
        if leadership.term.is_none() && is_refusal(shared, &error, claimed_before) {
            return;
        }
    }
}

/// Whether an error about a plain file lasts until the operator acts.
fn is_refusal(shared: &ServiceState, error: &Error, claimed_before: bool) -> bool {
    let is_taken =
        |(head, _): (Head, _)| claimed_before && !head.released && head.process != shared.started;
    match error {
        Error::Fenced => shared.archive.head().is_ok_and(|head| head.is_some_and(is_taken)),
        _ => error.needs_operator(),
    }
}

/// Runs a [`Recorder`], with threads for its uploads.
struct RecorderThreads {
    recorder: Recorder,
    /// The threads that upload the chain and the current higher-level file.
    chain: Option<JoinHandle<Result<(), Error>>>,
    shortcut: Option<ShortcutUpload>,
}

/// A higher-level file that is being written.
struct ShortcutUpload {
    thread: JoinHandle<Result<(), Error>>,
    level: u8,
    began: Instant,
}

/// Writes restore points for the duration of one claim.
pub(super) struct Recorder {
    shared: Arc<ServiceState>,
    head: Head,
    /// The newest point that was written to disk.
    tip: NewestPoint,
    /// The last log entry in that point.
    pub(super) index: Option<u64>,
    /// What has changed since the last file of level 2, and of level 3.
    levels: [Option<ChangedPages>; 2],
    snapshot: (u64, Timestamp),
    /// The checksums that were stored last, while they are in use, and the files and bytes since then.
    sums: (Weak<Sums>, u64, u64),
    /// The txids of the points that await upload, each with the time of its oldest change.
    waiting: VecDeque<(u64, Timestamp)>,
    /// The start of the current gap, if there is one.
    gap: Option<Timestamp>,
    clock: ClockWatch,
    /// The delays after a streamed file of the chain, and after a higher-level file, has failed.
    stream_retries: RetrySchedule,
    shortcut_retries: RetrySchedule,
    pub(super) uploads: Arc<Uploads>,
    links: Sender<ChainLink>,
}

/// The pages that have changed since a point.
struct ChangedPages {
    from: u64,
    /// The time of the first change.
    began: Timestamp,
    pages: PageSet,
}

/// Whether a database is much smaller than its newest restore point.
pub(super) fn has_shrunk(bytes: u64, archived_bytes: u64) -> bool {
    bytes * 4 < archived_bytes
}

impl RecorderThreads {
    fn start(shared: &Arc<ServiceState>, claim: Claim) -> Self {
        let (recorder, chain) = Recorder::new(shared, claim, Retries::UntilAbandoned);
        let uploads = Arc::clone(&recorder.uploads);
        let chain = Some(shared.spawn("rq-arch-upload", move |_| uploads.run(chain)));
        Self { recorder, chain, shortcut: None }
    }

    /// Records until the leadership ends, or the archive must be claimed again. Without `resumed`,
    /// the first restore point reads the whole database.
    fn run(
        mut self,
        leadership: &Leadership,
        resumed: Option<TakeSnapshot>,
        may_shrink: bool,
    ) -> Result<(), Error> {
        let shared = Arc::clone(&self.recorder.shared);
        let ServiceState { database, settings, needs_snapshot, is_taken, .. } = &*shared;
        let mut take_snapshot = match resumed {
            Some(take_snapshot) => take_snapshot,
            None => database.track(false)?,
        };
        let mut last: Option<Instant> = None;
        while database.leadership().as_ref() == Some(leadership)
            && !needs_snapshot.load(Ordering::Relaxed)
            && !is_taken.swap(false, Ordering::Relaxed)
            && shared.pause(POLL_INTERVAL.min(settings.interval))
        {
            self.check_uploads()?;
            let (recorder, allows_shortcut) = (&mut self.recorder, self.shortcut.is_none());
            let is_awaited =
                Some(database.awaited()) > recorder.index && recorder.waiting.is_empty();
            let interval = if is_awaited {
                HURRIED_INTERVAL.min(settings.interval)
            } else {
                settings.interval
            };
            let has_work = Some(database.applied()) > recorder.index
                || (allows_shortcut && recorder.due().is_some())
                || lock(&shared.doubted_pages).is_some();
            if !has_work || last.is_some_and(|last| last.elapsed() < interval) {
                continue;
            }
            last = Some(Instant::now());
            // Retry once: a database that is being replaced is unavailable only briefly.
            let mut moment = take_snapshot().or_else(|_| take_snapshot())?;
            // The next leader archives its own entries.
            if leadership.term.is_some_and(|term| term != moment.applied.term) {
                break;
            }
            if !may_shrink && recorder.index.is_none() && recorder.has_shrunk(moment.sums.bytes()) {
                return Err(Error::Shrunk);
            }
            recorder.exclude_damage(&mut moment)?;
            if let Some(draft) = recorder.record(&mut moment, allows_shortcut)? {
                self.write_shortcut(draft, moment);
            }
        }
        Ok(())
    }

    fn check_uploads(&mut self) -> Result<(), Error> {
        if let Some(ended) = self.chain.take_if(|thread| thread.is_finished()) {
            ended.join().expect("uploading does not panic")?;
        }
        if let Some(ended) = self.shortcut.take_if(|shortcut| shortcut.thread.is_finished()) {
            let result = ended.thread.join().expect("uploading does not panic");
            self.recorder.finish_shortcut(ended.level, ended.began.elapsed(), result)?;
        }
        self.recorder.update_status();
        Ok(())
    }

    /// Writes and uploads a higher-level file on another thread, so that the chain continues meanwhile.
    fn write_shortcut(&mut self, draft: FilePlan, moment: TrackedSnapshot) {
        let (uploads, level) = (Arc::clone(&self.recorder.uploads), draft.level);
        let thread = self.recorder.shared.spawn("rq-arch-level", move |shared| {
            let stored = store_shortcut(shared, &uploads, draft, moment);
            shared.shortcuts_in_progress.fetch_sub(1, Ordering::Relaxed);
            shared.changed.notify();
            stored
        });
        self.shortcut = Some(ShortcutUpload { thread, level, began: Instant::now() });
    }
}

/// Stores a higher-level file: through the spool if the disk has space for it, otherwise as a stream.
fn store_shortcut(
    shared: &ServiceState,
    uploads: &Uploads,
    draft: FilePlan,
    mut moment: TrackedSnapshot,
) -> Result<(), Error> {
    let database = &shared.database;
    let needs_stream = database.admit_copy(shared.bytes_to_spool(&draft)).is_err();
    let Some(writer) = database.writer().filter(|_| needs_stream) else {
        let spooled = draft.spool(&mut moment, shared)?;
        drop((moment, draft));
        return uploads.shortcut(&spooled);
    };
    let reader = moment.reader.handle();
    writer.limit_reader(reader.clone());
    if !uploads.wait_for_head(draft.to.txid, || reader.is_open()) {
        return Err(Error::Database(
            "the restore points before it were not stored in time".to_owned(),
        ));
    }
    draft.stream(&mut moment, shared, uploads).map(drop)
}

impl Drop for RecorderThreads {
    fn drop(&mut self) {
        self.recorder.uploads.abandon();
    }
}

impl Recorder {
    /// Returns the recorder, and the chain that receives its restore points.
    pub(super) fn new(shared: &Arc<ServiceState>, claim: Claim, retries: Retries) -> (Self, Chain) {
        let Claim { head, version, tip, snapshot, .. } = claim;
        tracing::info!(
            component = "archive",
            "this process writes the archive at {} now",
            shared.archive
        );
        if tip.sums.pages.is_empty() {
            shared.needs_snapshot.store(false, Ordering::Relaxed);
        }
        let mut status = lock(&shared.status);
        (status.writing, status.txid, status.time) =
            (true, tip.txid, (!tip.sums.pages.is_empty()).then_some(tip.time));
        drop(status);
        let (uploads, (links, queue)) =
            (Arc::new(Uploads::new(shared, &head, retries)), mpsc::channel());
        let chain = Chain::new(head.clone(), version, queue);
        let recorder = Self {
            shared: Arc::clone(shared),
            head,
            tip,
            index: None,
            levels: [None, None],
            snapshot,
            sums: (Weak::new(), SUMS_AFTER_FILES, 0),
            waiting: VecDeque::new(),
            gap: None,
            clock: ClockWatch::default(),
            stream_retries: RetrySchedule::default(),
            shortcut_retries: RetrySchedule::default(),
            uploads,
            links,
        };
        (recorder, chain)
    }

    /// Whether a database of this size is much smaller than the newest point. A plain file has no identity: if the application has
    /// recreated the file, the new one must not become the newest point.
    pub(super) fn has_shrunk(&self, bytes: u64) -> bool {
        has_shrunk(bytes, self.tip.sums.bytes())
    }

    /// Queues a restore point for `moment`. If `allows_shortcut`, also plans a higher-level file that is due, which the
    /// caller must write from `moment`, and then subtract from `ServiceState::shortcuts_in_progress`.
    pub(super) fn record(
        &mut self,
        moment: &mut TrackedSnapshot,
        allows_shortcut: bool,
    ) -> Result<Option<FilePlan>, Error> {
        let Some(mut link) = self.extend_chain(moment)? else { return Ok(None) };
        let level =
            allows_shortcut.then(|| self.due()).flatten().filter(|_| moment.sums == self.tip.sums);
        link.updates_head |= level.is_some();
        let shortcut = level.and_then(|level| self.plan_shortcut(level));
        // A flush that sees the point must also see the higher-level file.
        self.shared.shortcuts_in_progress.fetch_add(shortcut.is_some().into(), Ordering::Relaxed);
        // If the uploads have ended, their next check reports why.
        drop(self.links.send(link));
        Ok(shortcut)
    }

    /// Looks for pages that have changed without a commit, and makes `moment` disregard those changes.
    fn exclude_damage(&self, moment: &mut TrackedSnapshot) -> Result<(), Error> {
        let Some(writer) = self.shared.database.writer() else { return Ok(()) };
        damage::examine_doubted_pages(&self.shared, writer, moment)?;
        if self.index.is_none()
            && let Some(index) = self.head.last_unchanged_index()
        {
            damage::compare_with_newest_point(writer, (&self.tip, index), moment)?;
        }
        let damaged = damage::reported_pages(&self.shared);
        damage::keep_archived_pages(&damaged, &self.tip.sums, &mut moment.sums);
        Ok(())
    }

    /// Handles the outcome of a higher-level file. The chain does not need that file, and so continues
    /// after most failures. A snapshot is then repeated; the next file of another level suffices.
    fn finish_shortcut(
        &mut self,
        level: u8,
        duration: Duration,
        result: Result<(), Error>,
    ) -> Result<(), Error> {
        let error = match result {
            Ok(()) => None,
            Err(error @ (Error::Store(_) | Error::Database(_) | Error::Interrupted)) => Some(error),
            Err(error) => return Err(error),
        };
        // A boot, load or restore interrupts one attempt, which says nothing about the archive.
        let is_harmless =
            matches!(error, Some(Error::Interrupted)) && !self.shortcut_retries.has_failed();
        self.shortcut_retries.record(error.as_ref(), duration);
        if level == SNAPSHOTS {
            if !is_harmless {
                self.shared.report(
                    "a snapshot for",
                    |status| &mut status.snapshot_error,
                    error.as_ref(),
                );
            }
            if error.is_some() {
                self.snapshot = (0, Timestamp::MIN);
            }
        } else if let Some(error) = error {
            let archive = &self.shared.archive;
            tracing::warn!(
                component = "archive",
                "a file of level {level} for {archive} failed: {error}"
            );
        }
        Ok(())
    }

    /// Records that the database cannot be read, and so has no restore points from now on.
    pub(super) fn begin_gap(&mut self) {
        self.gap.get_or_insert_with(Timestamp::now);
    }

    /// Updates the status with the progress of the uploads.
    pub(super) fn update_status(&mut self) {
        while self.waiting.pop_front_if(|(txid, _)| *txid <= self.uploads.stored()).is_some() {}
        let mut status = lock(&self.shared.status);
        status.waiting_bytes = self.uploads.waiting.load(Ordering::Relaxed);
        if self.index.is_some() {
            status.behind_since = self.waiting.front().map(|(_, since)| *since).or(self.gap);
        }
    }

    /// Creates a restore point from `moment`, if it differs from the last one. Returns `None` if that must be postponed.
    fn extend_chain(&mut self, moment: &mut TrackedSnapshot) -> Result<Option<ChainLink>, Error> {
        let (index, sums) = (moment.applied.index, Arc::clone(&moment.sums));
        let txid = match self.head.term {
            Some(_) => self.head.base + index,
            None => self.head.base.max(self.tip.txid) + 1,
        };
        let is_snapshot = sums.page_size != self.tip.sums.page_size;
        let mut link = ChainLink {
            file: None,
            index,
            gap: None,
            misdated: None,
            sums: None,
            updates_head: false,
        };
        if sums != self.tip.sums {
            // Pages differ without an entry: the archive is being repaired, or another program has written. A txid must
            // never identify two different states.
            if txid <= self.tip.txid {
                self.shared.database.advance();
                return Ok(None);
            }
            let (level, from) = if is_snapshot { (SNAPSHOTS, 0) } else { (0, self.tip.txid) };
            let pages = sums.differing(&self.tip.sums);
            let (instant, reading) = (Instant::now(), Timestamp::now());
            let to = NewestPoint { txid, time: self.next_time(reading), sums };
            let draft = FilePlan { layout: self.head.layout, level, from, to, pages };
            let Some(spooled) = self.write_link(&draft, moment)? else { return Ok(None) };
            self.uploads.waiting.fetch_add(spooled.file.bytes, Ordering::Relaxed);
            self.waiting.push_back((txid, self.gap.unwrap_or(draft.to.time)));
            for changes in &mut self.levels {
                let first = || ChangedPages { from, began: reading, pages: PageSet::default() };
                changes.get_or_insert_with(first).pages.add(&draft.pages);
            }
            // After a takeover, the database may have changed at any time since the previous writer's last point.
            let is_first = self.index.is_none() && self.tip.time > Timestamp::UNIX_EPOCH;
            let since = if is_first { Some(self.tip.time) } else { self.gap };
            let least = self.shared.settings.interval * GAP_INTERVALS;
            let is_long =
                |since: &Timestamp| draft.to.time.duration_since(*since).unsigned_abs() > least;
            link.gap = since.filter(is_long).map(|since| Gap { since, until: draft.to.time });
            // A gap caused by a full spool was counted when it began.
            lock(&self.shared.status).gaps += u64::from(is_first && link.gap.is_some());
            if is_snapshot {
                // This file replaces a snapshot that has failed, so that one is not repeated.
                lock(&self.shared.status).snapshot_error = None;
            }
            self.tip = draft.to;
            self.note_level(level);
            link.sums = self.sums_if_due(spooled.file.bytes);
            link.updates_head = is_snapshot || link.gap.is_some() || link.sums.is_some();
            self.check_clock(instant, reading, &mut link);
            link.file = Some(spooled);
        }
        (self.index, self.gap) = (Some(index), None);
        Ok(Some(link))
    }

    /// The time of a point that was just taken, rounded up. Times ascend, whatever the clocks of the leaders say.
    fn next_time(&self, reading: Timestamp) -> Timestamp {
        let time = reading.max(self.tip.time);
        Timestamp::from_millisecond(time.as_millisecond() + 1).unwrap_or(time)
    }

    /// Marks the link of the newest point if its time differs from the clock's `reading`.
    fn check_clock(&mut self, instant: Instant, reading: Timestamp, link: &mut ChainLink) {
        let was_behind = self.clock.is_behind();
        link.misdated = self.clock.observe(instant, reading, self.tip.time);
        link.updates_head |= self.clock.is_behind() != was_behind;
        if self.clock.is_behind() && !was_behind {
            tracing::warn!(
                component = "archive",
                "the newest restore point of {} is dated {:.0}, which is ahead of this clock. Check the clocks. \
                 Until that time, restore points can be chosen only by txid or Raft index",
                self.shared.archive,
                self.tip.time
            );
        }
    }

    /// Writes the next file of the chain. Returns `None` if that must be postponed.
    fn write_link(
        &mut self,
        draft: &FilePlan,
        moment: &mut TrackedSnapshot,
    ) -> Result<Option<SpooledFile>, Error> {
        let shared = Arc::clone(&self.shared);
        // Files must reach the store in order, so only one without a predecessor in the spool can be streamed.
        let needs_stream = self.uploads.waiting.load(Ordering::Relaxed) == 0
            && !shared.database.has_space_for(shared.bytes_to_spool(draft));
        let Some(writer) = shared.database.writer().filter(|_| needs_stream) else {
            return self.has_space_for(draft).then(|| draft.spool(moment, &shared)).transpose();
        };
        if self.stream_retries.is_waiting() {
            return Ok(None);
        }
        let began = Instant::now();
        // A client may watch the status during a long upload.
        lock(&shared.status).behind_since.get_or_insert(draft.to.time);
        writer.limit_reader(moment.reader.handle());
        let streamed = draft.stream(moment, &shared, &self.uploads);
        self.stream_retries.record(streamed.as_ref().err(), began.elapsed());
        match streamed {
            Err(error @ (Error::Store(_) | Error::Database(_) | Error::Interrupted)) => {
                shared.report_writing(Some(&error));
                let is_new_gap = self.gap.is_none() && self.uploads.stored() > 0;
                lock(&shared.status).gaps += u64::from(is_new_gap);
                self.gap.get_or_insert(draft.to.time);
                Ok(None)
            }
            streamed => streamed.map(Some),
        }
    }

    /// Whether the spool has space for this file. If not, a gap begins, which the next spooled file closes.
    fn has_space_for(&mut self, draft: &FilePlan) -> bool {
        let ServiceState { database, settings, status, archive, .. } = &*self.shared;
        let waiting = self.uploads.waiting.load(Ordering::Relaxed);
        // During a gap, drain the spool completely first. Otherwise every finished upload would be followed by a new gap.
        let is_within = waiting == 0 || (self.gap.is_none() && waiting < settings.spool_bytes);
        // A backlog must leave the reserve of the directories alone.
        let is_admitted = || waiting == 0 || database.admit_copy(draft.bytes()).is_ok();
        if is_within && is_admitted() && database.has_space_for(draft.bytes()) {
            return true;
        }
        if waiting == 0 {
            let error = disk_full(draft.bytes(), database.reserve_for(draft.bytes()));
            self.shared.report_writing(Some(&error));
        } else if self.uploads.stored() > 0 && lock(status).error.is_some() {
            // The store is down, so also write a snapshot at the point that closes this gap. A store that is merely
            // slow gets none, because uploading it would cause the next gap.
            self.snapshot.1 = Timestamp::MIN;
        }
        // A first snapshot may exceed the limit; do not count that as a gap.
        if self.gap.is_none() && self.uploads.stored() > 0 {
            lock(status).gaps += 1;
            tracing::warn!(
                component = "archive",
                "the spool for {archive} is full; further changes will be archived later as a single restore point"
            );
        }
        self.gap.get_or_insert(draft.to.time);
        false
    }

    fn sums_if_due(&mut self, file_bytes: u64) -> Option<Arc<Sums>> {
        let (last, files, bytes) = &mut self.sums;
        (*files, *bytes) = (*files + 1, *bytes + file_bytes);
        let worth = SUMS_AFTER_BYTES.max(64 * u64::from(self.tip.sums.page_count()));
        // Keep at most one set of checksums queued in memory.
        ((*files >= SUMS_AFTER_FILES || *bytes >= worth) && last.strong_count() == 0).then(|| {
            self.sums = (Arc::downgrade(&self.tip.sums), 0, 0);
            Arc::clone(&self.tip.sums)
        })
    }

    /// The highest level of which a file is due. Levels 2 and 3 are aligned to the wall clock, so that a new leader
    /// keeps the schedule.
    pub(super) fn due(&self) -> Option<u8> {
        let ServiceState { database, settings, .. } = &*self.shared;
        let [.., snapshots] = settings.levels.0;
        if self.shortcut_retries.is_waiting() {
            return None;
        }
        if self.tip.txid > self.snapshot.0 && is_older(self.snapshot.1, snapshots) {
            if database.writer().is_some() {
                return Some(SNAPSHOTS);
            }
            let bytes = self.tip.sums.bytes();
            let lack = database.admit_copy(bytes).err().map(|error| error.to_string());
            lock(&self.shared.status).snapshot_error.clone_from(&lack);
            if lack.is_none() {
                return Some(SNAPSHOTS);
            }
        }
        let mut levels = [2, 3].into_iter().zip(&self.levels).zip(settings.levels.0);
        let due = levels.rfind(|((_, changes), every)| {
            let period = |time: Timestamp| time.as_nanosecond().unsigned_abs() / every.as_nanos();
            changes
                .as_ref()
                .is_some_and(|changes| period(changes.began) != period(Timestamp::now()))
        });
        due.map(|((level, _), _)| level)
    }

    /// Plans a higher-level file that ends at the newest point; `None` if it can be neither spooled nor streamed.
    fn plan_shortcut(&mut self, level: u8) -> Option<FilePlan> {
        let (from, pages) = match self.levels.get(usize::from(level) - 2) {
            Some(Some(changes)) => (changes.from, changes.pages.clone()),
            _ => (0, (1..=self.tip.sums.page_count()).collect()),
        };
        let draft = FilePlan { layout: self.head.layout, level, from, to: self.tip.clone(), pages };
        if self.shared.database.writer().is_none() {
            self.shared.database.admit_copy(draft.bytes()).ok()?;
        }
        self.note_level(level);
        Some(draft)
    }

    /// Records that a file of this level ends at the newest point. The lower levels restart there.
    fn note_level(&mut self, level: u8) {
        let below = [2, 3].into_iter().zip(&mut self.levels).filter(|(below, _)| *below <= level);
        below.for_each(|(_, changes)| *changes = None);
        if level == SNAPSHOTS {
            self.snapshot = (self.tip.txid, Timestamp::now());
        }
    }
}

pub(super) fn disk_full(bytes: u64, reserve: Option<u64>) -> Error {
    let megabytes = |bytes: u64| bytes.div_ceil(1_000_000);
    let mut message =
        format!("not enough free disk space for a temporary file of {} MB", megabytes(bytes));
    if let Some(reserve) = reserve {
        message.push_str(&format!(
            ", plus {} MB that are left to the application",
            megabytes(reserve)
        ));
    }
    Error::Database(message)
}
