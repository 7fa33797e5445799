//! Change data capture: records the rows that each entry changed, and streams them to subscribers.
//!
//! Each node records what it applies, so a client may resume at any other node from the index it has reached. Recording
//! costs time for each row. So it is active only while there is a subscriber, and for [`LINGER_TIME`] afterwards, unless
//! the operator has enabled it permanently.
//!
//! Where changes are missing, subscribers get a [`Recorded::Gap`]: if nothing was recorded for a while, if the database
//! was replaced as a whole, or if the oldest records had to be removed. A leader that delivers changes first asks the
//! other members for them (`excerpt`).

pub(crate) mod excerpt;
mod record;
mod store;
mod subscription;

use std::{
    io,
    path::{Path, PathBuf},
    sync::{
        Arc, Condvar, Mutex,
        atomic::{AtomicBool, AtomicU64, Ordering},
    },
    time::{Duration, Instant},
};

use rq_sql::RowChange;
use rq_sqlite::{ChangeListener, EntryId};
use rq_storage::{File, Files, read_small, replace_small};
use rq_sync::lock;
use tokio::sync::Notify;

use self::store::Store;
pub use self::subscription::{Bookmark, Subscription};
use crate::base::environment::boot_id;
use crate::base::free_space::{
    DiskGauge,
    policy::{Disk, Record},
};
use crate::base::options::Recording;

/// How long recording continues after the last subscriber has left, so that it can reconnect without a gap.
const LINGER_TIME: Duration = Duration::from_secs(600);

/// The file that stores the last entry whose changes were delivered.
const DELIVERED: &str = "delivered";

/// The file that says whether the records are complete.
const MARKER_FILE: &str = "whole";

/// The reason given for a gap instead of a record that does not fit.
const NO_SPACE: &str = "the disk had no space for the changes";

/// This node's recorder of row changes.
#[derive(Debug)]
pub(crate) struct Changes {
    files: Arc<dyn Files>,
    directory: PathBuf,
    recording: Recording,
    gauge: Arc<DiskGauge>,
    /// Whether entries are to be recorded; checked before each entry.
    wanted: AtomicBool,
    /// Whether undelivered records are removed like all others, despite [`Recording::keeps_undelivered`].
    limits_undelivered: AtomicBool,
    /// Whether the node is about to stop.
    is_stopping: AtomicBool,
    state: Mutex<RecorderState>,
    /// Incremented, with `state` locked, whenever there is something new to read. A task can read it
    /// without waiting for that lock, which is held during writes to the disk.
    generation: AtomicU64,
    /// Notified when something can be read, and when the node is about to stop.
    news: Condvar,
    /// The same for subscribers that have no thread.
    async_news: Notify,
}

#[derive(Debug, Default)]
struct RecorderState {
    /// The stored records; `None` until the first is written.
    store: Option<Store>,
    /// The entry up to which all changes were recorded; `None` if the records are incomplete.
    recorded: Option<u64>,
    /// Whether the marker says that this process is recording.
    has_marker: bool,
    /// Whether writing a record has failed since the last entry.
    has_failed: bool,
    /// Whether the current recording failure has been logged.
    is_failure_logged: bool,
    /// The entry whose record was written last, and whether that entry is being applied again.
    last_attempt: Option<(u64, bool)>,
    followers: usize,
    /// When the last subscriber left.
    last_unsubscribe: Option<Instant>,
    /// The index of the last entry whose changes were delivered.
    delivered: Option<u64>,
    /// The file that stores the index of the last delivered entry.
    delivered_file: Option<Arc<dyn File>>,
}

/// Where a subscriber starts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Start {
    /// At the next change.
    Now,
    /// At the first change after this entry.
    After(u64),
}

/// An event in the change stream.
#[derive(Clone, Debug, PartialEq)]
pub enum Recorded {
    /// An entry changed rows.
    Entry {
        /// The entry's index.
        index: u64,
        /// When the leader proposed the entry, in milliseconds since 1970.
        clock_ms: i64,
        /// The rows, in the order in which they were changed.
        changes: Vec<RowChange>,
    },
    /// Changes are missing. A subscriber that needs them must read the tables again, at this index or a later one.
    Gap {
        /// The last entry whose changes may be missing.
        index: u64,
        /// Why the changes are missing.
        reason: String,
    },
}

impl Changes {
    /// Creates the recorder. Nothing is recorded or read before [`resume`](Self::resume).
    pub(crate) fn new(
        files: Arc<dyn Files>,
        directory: PathBuf,
        recording: Recording,
        gauge: Arc<DiskGauge>,
    ) -> Self {
        let wanted = AtomicBool::new(recording.always);
        let (is_stopping, state, news) = (AtomicBool::new(false), Mutex::default(), Condvar::new());
        let limits_undelivered = AtomicBool::new(false);
        Self {
            files,
            directory,
            recording,
            gauge,
            wanted,
            limits_undelivered,
            is_stopping,
            state,
            generation: AtomicU64::new(0),
            news,
            async_news: Notify::new(),
        }
    }

    /// See [`crate::Node::limit_undelivered_changes`].
    pub(crate) fn limit_undelivered(&self) {
        self.limits_undelivered.store(true, Ordering::Relaxed);
    }

    fn keeps_undelivered(&self) -> bool {
        self.recording.keeps_undelivered && !self.limits_undelivered.load(Ordering::Relaxed)
    }

    /// Whether a replacement of the database must leave a gap. A delivery may not have subscribed yet.
    fn has_consumers(&self, state: &RecorderState) -> bool {
        state.followers > 0 || self.recording.keeps_undelivered
    }

    /// Continues what an earlier process recorded. `applied` is the last entry in the database.
    pub(crate) fn resume(&self, applied: u64) {
        if !self.files.exists(&self.directory).unwrap_or_default() {
            return;
        }
        match Store::open(Arc::clone(&self.files), self.directory.clone(), applied) {
            Ok(store) => {
                let state = &mut *lock(&self.state);
                if !store.is_empty() && are_records_complete(&*self.files, &self.directory, applied)
                {
                    state.recorded = Some(applied);
                    // Subscribers may reconnect.
                    state.last_unsubscribe = Some(Instant::now());
                    self.wanted.store(true, Ordering::Relaxed);
                }
                state.store = Some(store);
            }
            Err(error) => {
                warn(&error);
                // Entries are now applied without being recorded.
                self.set_marker(None);
            }
        }
        let delivered = read_small(&*self.files, &self.directory.join(DELIVERED), 32);
        let delivered = delivered.ok().flatten().unwrap_or_default();
        let delivered = String::from_utf8_lossy(&delivered).trim().parse().ok();
        // Entries that are applied again are delivered again.
        lock(&self.state).delivered = delivered.map(|index: u64| index.min(applied));
    }

    /// Writes the gap for a replacement of the database before it happens, because a crash right after it would lose
    /// the gap. Followers see it only after [`replaced`](Self::replaced).
    pub(crate) fn begin_replacement(&self, index: u64) {
        let state = &mut *lock(&self.state);
        if state.recorded.is_some() || self.has_consumers(state) {
            self.write_replacement(state, index);
        }
    }

    /// Records that the database was replaced by one with all entries up to `index`.
    pub(crate) fn replaced(&self, index: u64) {
        let state = &mut *lock(&self.state);
        if state.recorded.take().is_some() || self.has_consumers(state) {
            self.write_replacement(state, index);
            self.publish(state, index);
        }
    }

    /// Writes the gap for a replacement, unless it is already there.
    fn write_replacement(&self, state: &mut RecorderState, index: u64) {
        if state.store.as_ref().is_none_or(Store::is_empty) {
            // A subscriber that starts now would not see the beginning of the records as a gap.
            self.begin(state, index.saturating_sub(1), "changes were not recorded");
        }
        self.begin(state, index, "the database was replaced as a whole");
    }

    /// Ends all subscriptions.
    pub(crate) fn end_followers(&self) {
        let _state_guard = lock(&self.state);
        self.is_stopping.store(true, Ordering::Relaxed);
        self.wake_subscribers();
    }

    /// The last entry whose changes were delivered by this node or another, as far as this one knows.
    pub(crate) fn delivered(&self) -> Option<u64> {
        lock(&self.state).delivered
    }

    /// The entry after which the records begin; `None` if there are none.
    pub(crate) fn first_recorded_index(&self) -> Option<u64> {
        lock(&self.state).store.as_ref()?.begin()
    }

    /// Records that changes were delivered up to an entry. After a power cut an earlier index may be read back, and some
    /// changes are then delivered twice.
    pub(crate) fn record_delivered(&self, index: u64) {
        let state = &mut *lock(&self.state);
        if state.delivered.is_some_and(|known| known >= index) {
            return;
        }
        state.delivered = Some(index);
        let written = (|| {
            let file = match &state.delivered_file {
                Some(file) => file,
                None => {
                    let path = self.directory.join(DELIVERED);
                    if !self.files.exists(&self.directory)? {
                        self.files.create_directory(&self.directory)?;
                    }
                    let exists = self.files.exists(&path)?;
                    let open =
                        if exists { self.files.open(&path) } else { self.files.create(&path) };
                    state.delivered_file.insert(open?)
                }
            };
            file.write_at(format!("{index:020}\n").as_bytes(), 0)
        })();
        self.warn_on_failure(state, written);
    }

    /// The size of the records that wait for their delivery.
    pub(crate) fn undelivered_bytes(&self) -> u64 {
        self.count_undelivered(&mut lock(&self.state))
    }

    fn count_undelivered(&self, state: &mut RecorderState) -> u64 {
        match &mut state.store {
            Some(store) if self.keeps_undelivered() => {
                store.undelivered_bytes(state.delivered.unwrap_or(0))
            }
            _ => 0,
        }
    }

    /// Removes the records that the disk cannot afford, also while no entries are applied.
    pub(crate) fn release_space(&self) {
        let state = &mut *lock(&self.state);
        if let Err(error) = self.remove_unneeded(state, self.gauge.last()) {
            tracing::debug!(component = "changes", "cannot remove old records: {error}");
        }
    }

    fn remove_unneeded(&self, state: &mut RecorderState, disk: Disk) -> io::Result<()> {
        let last_unneeded =
            if self.keeps_undelivered() { state.delivered.unwrap_or(0) } else { u64::MAX };
        let Some(store) = state.store.as_mut() else { return Ok(()) };
        let allowance = disk.record_allowance(store.bytes());
        // Only whole files can be removed.
        store.limit_file_size(allowance / 2);
        store.limit(self.recording.bytes_max.min(allowance), last_unneeded)
    }

    /// Stores up to which entry the records are complete, and ends all subscriptions.
    pub(crate) fn close(&self, applied: u64) {
        let state = &mut *lock(&self.state);
        self.is_stopping.store(true, Ordering::Relaxed);
        if state.recorded == Some(applied) {
            // The marker is durable and says that the records are complete, so they must be durable first.
            let is_durable = state.store.as_ref().is_some_and(|store| store.sync().is_ok());
            self.set_marker(is_durable.then(|| format!("closed {applied}\n")).as_deref());
        }
        self.wake_subscribers();
    }

    /// Subscribes to the changes from `start`.
    pub(crate) fn follow(self: &Arc<Self>, start: Start, applied: u64) -> Subscription {
        let mut state = lock(&self.state);
        state.followers += 1;
        self.wanted.store(true, Ordering::Relaxed);
        let after = match start {
            Start::After(index) => Some(index),
            Start::Now => {
                let has_history = state.store.as_ref().is_some_and(|store| !store.is_empty());
                state.recorded.or(has_history.then_some(applied))
            }
        };
        let is_behind = matches!(start, Start::After(_)) && state.recorded.is_none();
        drop(state);
        Subscription::new(Arc::clone(self), after, is_behind.then_some(applied))
    }

    /// Continues the records with the entry after `index`, leaving a gap.
    fn begin(&self, state: &mut RecorderState, index: u64, reason: &str) {
        let begun = (|| {
            let store = match &mut state.store {
                Some(store) => store,
                None => {
                    let directory = self.directory.clone();
                    state.store.insert(Store::open(Arc::clone(&self.files), directory, index)?)
                }
            };
            if store.is_empty() {
                return store.begin_file(index);
            }
            if store.last() == Some(index) {
                // The last record is of the entry before: nothing is missing.
                return Ok(());
            }
            store.append(index, &record::encode_gap(0, reason))
        })();
        self.warn_on_failure(state, begun);
    }

    /// Stops recording, because there has been no subscriber for a long time.
    fn stop(&self, state: &mut RecorderState) {
        self.wanted.store(false, Ordering::Relaxed);
        state.recorded = None;
        state.has_marker = false;
        self.set_marker(None);
        let removed = state.store.as_mut().map_or(Ok(()), Store::clear);
        self.warn_on_failure(state, removed);
    }

    fn publish(&self, state: &mut RecorderState, index: u64) {
        if let Some(store) = &mut state.store {
            store.commit();
        }
        let has_failed = std::mem::take(&mut state.has_failed);
        state.is_failure_logged &= has_failed;
        state.recorded = (!has_failed).then_some(index);
        self.generation.fetch_add(1, Ordering::Release);
        self.wake_subscribers();
    }

    fn wake_subscribers(&self) {
        self.news.notify_all();
        self.async_news.notify_waiters();
    }

    /// Replaces the marker beside the records, or removes it.
    fn set_marker(&self, text: Option<&str>) {
        let path = self.directory.join(MARKER_FILE);
        let write_result = match text {
            Some(text) => {
                replace_small(&*self.files, &path, text.as_bytes()).map_err(io::Error::other)
            }
            None if self.files.exists(&path).unwrap_or(true) => self.files.remove(&path),
            None => Ok(()),
        };
        if let Err(error) = write_result {
            warn(&error);
        }
    }

    /// Logs a recording failure. The failure must not stop writes: subscribers are told that changes are missing.
    fn warn_on_failure(&self, state: &mut RecorderState, result: io::Result<()>) {
        let Err(error) = result else { return };
        state.has_failed = true;
        if !std::mem::replace(&mut state.is_failure_logged, true) {
            warn(&error);
        }
        // The marker may also be that of an earlier process.
        state.has_marker = false;
        self.set_marker(None);
    }
}

impl ChangeListener for Changes {
    fn listens(&self, entry: EntryId) -> bool {
        if !self.wanted.load(Ordering::Relaxed) {
            return false;
        }
        let state = &mut *lock(&self.state);
        let is_over = |left: Instant| left.elapsed() > LINGER_TIME;
        if !self.recording.always
            && state.followers == 0
            && state.last_unsubscribe.is_none_or(is_over)
        {
            self.stop(state);
            return false;
        }
        // The record of a failed attempt must not take the space of the next one.
        if state.last_attempt.is_some_and(|(index, _)| index == entry.index) {
            state.last_attempt = Some((entry.index, true));
            let withdrawn =
                state.store.as_mut().map_or(Ok(()), |store| store.withdraw(entry.index));
            self.warn_on_failure(state, withdrawn);
        }
        let before = entry.index.saturating_sub(1);
        if state.recorded != Some(before) {
            state.recorded = None;
            self.begin(state, before, "changes were not recorded");
        }
        if !state.has_marker && !state.is_failure_logged {
            state.has_marker = true;
            self.set_marker(Some(&format!("open {}\n", boot_id().unwrap_or_default())));
        }
        true
    }

    fn changes(&self, entry: EntryId, clock_ms: i64, changes: Result<Vec<RowChange>, &str>) {
        let payload = match changes {
            Ok(changes) if changes.is_empty() => None,
            Ok(changes) => Some(record::encode(clock_ms, changes)),
            Err(reason) => Some(record::encode_gap(clock_ms, reason)),
        };
        let state = &mut *lock(&self.state);
        // If the gap before this entry could not be written, a record here would hide that changes are missing.
        let has_failed = state.has_failed;
        let undelivered = self.count_undelivered(state);
        let Some(store) = state.store.as_mut() else { return };

        // A process that was killed during this entry may have left its record.
        let mut written = if has_failed { Ok(()) } else { store.withdraw(entry.index) };
        let disk = self.gauge.now();
        if !has_failed
            && written.is_ok()
            && let Some(mut payload) = payload
        {
            let record = Record {
                bytes: payload.len() as u64,
                undelivered,
                is_repeated: state.last_attempt == Some((entry.index, true)),
            };
            state.last_attempt = Some((entry.index, false));
            if !disk.admits_record(record, self.recording.bytes_max) {
                payload = record::encode_gap(clock_ms, NO_SPACE);
            }
            written = store.append(entry.index, &payload);
        }
        let removed = self.remove_unneeded(state, disk);
        self.warn_on_failure(state, written.and(removed));
    }

    fn committed(&self, entry: EntryId) {
        self.publish(&mut lock(&self.state), entry.index);
    }
}

/// Whether all entries up to `applied` were recorded. They were if the last process shut down cleanly, or was killed
/// without a reboot, so that no written data was lost.
fn are_records_complete(files: &dyn Files, directory: &Path, applied: u64) -> bool {
    let marker =
        read_small(files, &directory.join(MARKER_FILE), 256).ok().flatten().unwrap_or_default();
    let boot = boot_id().unwrap_or_default();
    let marker = String::from_utf8_lossy(&marker);
    marker == format!("closed {applied}\n")
        || (!boot.is_empty() && marker == format!("open {boot}\n"))
}

fn warn(error: &io::Error) {
    tracing::warn!(
        component = "changes",
        "cannot record row changes; the change stream will have a gap: {error}"
    );
}

#[cfg(test)]
mod tests {
    use std::fs;

    use rq_sql::{ChangeKind, ChangedTable};
    use rq_storage::RealFiles;
    use tempfile::TempDir;

    use super::*;

    fn open(directory: &TempDir, applied: u64) -> Arc<Changes> {
        let path = directory.path().join("changes");
        let changes =
            Changes::new(Arc::new(RealFiles), path, Recording::default(), DiskGauge::unlimited());
        changes.resume(applied);
        Arc::new(changes)
    }

    /// Applies an entry that changes a row, and records it if recording is active.
    fn apply(changes: &Changes, index: u64) {
        let entry = EntryId { term: 1, index };
        if changes.listens(entry) {
            let change = RowChange {
                table: Arc::new(ChangedTable::default()),
                kind: ChangeKind::Delete,
                old_rowid: index.cast_signed(),
                new_rowid: 0,
                before: Vec::new(),
                after: Vec::new(),
                error: None,
            };
            changes.changes(entry, 5, Ok(vec![change]));
            changes.committed(entry);
        }
    }

    /// All available events: the index of each entry, or the negated index of the end of a gap.
    fn read(subscription: &mut Subscription) -> Vec<i64> {
        let next = || subscription.next(Duration::ZERO).unwrap();
        let index = |next_record| match next_record {
            Recorded::Entry { index, changes, .. } => {
                assert_eq!(changes[0].old_rowid, index.cast_signed());
                index.cast_signed()
            }
            Recorded::Gap { index, .. } => -index.cast_signed(),
        };
        std::iter::from_fn(next).map(index).collect()
    }

    #[test]
    fn a_subscriber_resumes_after_a_restart_without_a_gap() {
        let directory = TempDir::new().unwrap();
        let changes = open(&directory, 3);
        apply(&changes, 4);
        let mut now = changes.follow(Start::Now, 0);
        (5..8).for_each(|index| apply(&changes, index));
        assert_eq!(read(&mut now), [5, 6, 7]);
        changes.close(7);
        assert!(now.next(Duration::ZERO).is_err());
        drop(now);
        // The process was killed in the middle of an entry, which is applied again.
        for (applied, expected) in [(7, vec![7, 8]), (7, vec![7, 8])] {
            let changes = open(&directory, applied);
            apply(&changes, 8);
            assert_eq!(read(&mut changes.follow(Start::After(6), 0)), expected);
        }
    }

    #[test]
    fn possibly_lost_records_are_reported_as_a_gap() {
        let directory = TempDir::new().unwrap();
        let marker = directory.path().join("changes").join(MARKER_FILE);
        let changes = open(&directory, 0);
        drop(changes.follow(Start::Now, 0));
        apply(&changes, 1);
        // The machine lost power, or another program has applied entries.
        for (text, applied) in [("open 11111111-0000", 1), ("closed 1\n", 5)] {
            fs::write(&marker, text).unwrap();
            let changes = open(&directory, applied);
            let mut subscription = changes.follow(Start::After(1), 0);
            apply(&changes, applied + 1);
            let expected = if applied == 1 { vec![2] } else { vec![2, -5, 6] };
            assert_eq!(read(&mut subscription), expected);
        }
    }

    #[test]
    fn a_replacement_is_a_gap_also_before_the_first_record() {
        let directory = TempDir::new().unwrap();
        let changes = open(&directory, 3);
        let mut subscription = changes.follow(Start::Now, 3);
        changes.replaced(150);
        apply(&changes, 151);
        assert_eq!(read(&mut subscription), [-150, 151]);
    }

    #[test]
    fn an_excerpt_ends_at_a_gap_and_where_it_is_told_to() {
        let directory = TempDir::new().unwrap();
        let changes = open(&directory, 3);
        let _follower = changes.follow(Start::Now, 3);
        (4..=6).for_each(|index| apply(&changes, index));
        changes.replaced(9);
        apply(&changes, 10);
        changes.committed(EntryId { term: 1, index: 11 });
        for ([after, upto], expected) in [
            ([2, 20], (0, 2, Some(3))),
            ([3, 20], (3, 6, Some(9))),
            ([3, 5], (2, 5, None)),
            ([6, 20], (0, 6, Some(9))),
            ([9, 20], (1, 11, None)),
        ] {
            let found = changes.excerpt(excerpt::Wanted { after, upto }).unwrap();
            let found = (found.entries().unwrap().len(), found.reaches, found.gap_upto);
            assert_eq!(found, expected, "after {after}");
        }
    }

    #[test]
    fn a_failing_disk_does_not_block_writes() {
        let directory = TempDir::new().unwrap();
        // A file blocks the path of the directory.
        fs::write(directory.path().join("changes"), "").unwrap();
        let changes = open(&directory, 0);
        let mut subscription = changes.follow(Start::Now, 0);
        apply(&changes, 1);
        assert!(read(&mut subscription).is_empty());
        fs::remove_file(directory.path().join("changes")).unwrap();
        apply(&changes, 2);
        apply(&changes, 3);
        assert_eq!(read(&mut subscription), [2, 3]);
    }

    #[test]
    fn a_nearly_full_disk_keeps_the_undelivered_records_and_leaves_a_gap() {
        let directory = tempfile::tempdir().unwrap();
        let files = crate::testing::simulator::world::Disks::new().files;
        files.set_free_space(Some(2 << 20));
        let recording = Recording { always: true, keeps_undelivered: true, ..Recording::default() };
        let gauge = DiskGauge::new(Arc::new(files.clone()), directory.path(), 0);
        let path = directory.path().join("changes");
        let changes = Arc::new(Changes::new(Arc::new(files.clone()), path, recording, gauge));
        let record = |index| {
            let entry = EntryId { term: 1, index };
            assert!(changes.listens(entry));
            changes.changes(entry, 0, Err(&"x".repeat(100_000)));
            changes.committed(entry);
        };
        (1..=30).for_each(record);
        files.set_free_space(Some(1 << 20));
        record(31);
        let mut subscription = changes.follow(Start::After(0), 31);
        let reasons = std::iter::from_fn(|| match subscription.next(Duration::ZERO).unwrap()? {
            Recorded::Gap { reason, .. } => Some(reason.len()),
            Recorded::Entry { .. } => None,
        });
        assert_eq!(Vec::from_iter(reasons), [vec![100_000; 30], vec![NO_SPACE.len()]].concat());

        // Only the undelivered part of a file counts.
        for delivered in [1, 2, 29] {
            changes.record_delivered(delivered);
            assert_eq!(changes.undelivered_bytes() / 100_000, 30 - delivered);
        }
        changes.record_delivered(30);
        changes.release_space();
        assert!(lock(&changes.state).store.as_ref().unwrap().bytes() < 1_200_000);
    }
}
