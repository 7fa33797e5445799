//! Decides which tasks a watched database needs, and retries those that fail.
//!
//! Locks are taken in this order: the shortcut, the source, the recorder, the schedule, the status. Polling waits only for
//! the last two, which are never held during I/O.

use std::{
    io::ErrorKind,
    path::PathBuf,
    sync::{Arc, Mutex, Weak, atomic::Ordering::Relaxed},
    time::{Duration, Instant},
};

use jiff::Timestamp;
use rq_sync::lock;

use super::{
    FileProgress, FileStatus, Resources, Selection,
    life::{Event, Life, Phase},
    origin::FileOrigin,
    source::{DatabaseStamp, Source},
};
use crate::{
    Archive, Error, FileCopy,
    service::{
        BACKOFF, ServiceState,
        maintenance::Maintenance,
        plain::PlainFile,
        record::Recorder,
        spool::SpooledFile,
        upload::{Chain, Uploads},
    },
};

/// The delay before a refused archive is tried again.
const REFUSAL_DELAY: Duration = Duration::from_secs(30);
/// After this many failures in a row, a task counts as failing. A replaced file causes one.
const FAILURES_TOLERATED: u32 = 2;

/// A step of archiving. A file runs at most one task of each kind at a time.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Task {
    /// Decides whether to claim the archive, and if so stores the first restore point.
    Start,
    /// Writes a restore point to the spool.
    Record,
    /// Uploads the spool.
    Upload,
    /// Writes and uploads a higher-level file.
    Shortcut,
    /// Tests a restore, and prunes.
    Maintain,
    /// Records that the database was deleted.
    Retire,
}

impl Task {
    pub(super) const ALL: [Self; 6] =
        [Self::Start, Self::Record, Self::Upload, Self::Shortcut, Self::Maintain, Self::Retire];

    pub(super) fn threads_max(self) -> usize {
        match self {
            Self::Upload => 32,
            Self::Start => 8,
            Self::Record | Self::Shortcut | Self::Retire => 4,
            Self::Maintain => 2,
        }
    }
}

/// A database and its archive.
pub(super) struct WatchedFile {
    pub(super) plain: Arc<PlainFile>,
    /// The attributes with which the file was found.
    pub(super) found: FileCopy,
    /// The checksum of the file before its application started, if that is known.
    pub(super) initial_checksum: Option<u64>,
    pub(super) shared: Arc<ServiceState>,
    pub(super) resources: Arc<Resources>,
    pub(super) source: Mutex<Source>,
    pub(super) maintenance: Mutex<Maintenance>,
    pub(super) schedule: Mutex<Schedule>,
}

/// The writing of an archive under one claim.
pub(super) struct Session {
    pub(super) recorder: Mutex<Recorder>,
    pub(super) chain: Mutex<Chain>,
    /// A higher-level file that awaits upload.
    pub(super) shortcut: Mutex<Option<SpooledFile>>,
    pub(super) uploads: Arc<Uploads>,
}

/// The state of a file's tasks.
pub(super) struct Schedule {
    tasks: [TaskState; Task::ALL.len()],
    pub(super) session: Option<Arc<Session>>,
    pub(super) claimed_before: bool,
    /// Whether the file has been refused because it is stale.
    pub(super) was_stale: bool,
    pub(super) life: Life,
    /// The txid of the newest point at the last decision, and when that point was first seen.
    pub(super) newest_seen: Option<(u64, Instant)>,
    /// When a file on standby checks whether the archive has become vacant.
    pub(super) next_decision: Option<Instant>,
    /// The number of the snapshot that has every commit before the watcher was closed; 0 if there
    /// is nothing to archive.
    pub(super) final_index: Option<u64>,
}

#[derive(Default)]
struct TaskState {
    /// When the task was requested, while it is queued or running.
    requested: Option<Timestamp>,
    is_running: bool,
    /// Whether the task was requested again while it was running.
    repeats: bool,
    failure: Option<TaskFailure>,
}

struct TaskFailure {
    message: String,
    progress: FileProgress,
    /// The number of failures in a row.
    count: u32,
    retry: Instant,
}

impl WatchedFile {
    pub(super) fn new(
        path: PathBuf,
        archive: &Archive,
        origin: Option<FileOrigin>,
        resources: &Arc<Resources>,
    ) -> Arc<Self> {
        let found = FileCopy::to_compare(&path).unwrap_or_default();
        let origin = origin.unwrap_or_else(|| FileOrigin {
            bytes: path.metadata().map_or(0, |file| file.len()),
            ..FileOrigin::default()
        });
        let settings = &resources.options.settings;
        Arc::new_cyclic(|file: &Weak<Self>| {
            let file = file.clone();
            let hurry = move || file.upgrade().iter().for_each(|file| file.request(Task::Record));
            let plain = Arc::new(PlainFile::new(
                path,
                &settings.scratch,
                resources.options.application,
                hurry,
            ));
            let shared = ServiceState::new(archive, Arc::clone(&plain) as _, settings.clone());
            lock(&shared.status).behind_since = Some(Timestamp::now());
            let schedule = Schedule {
                tasks: Default::default(),
                session: None,
                claimed_before: false,
                was_stale: false,
                life: Life::new(shared.started, origin.baseline),
                newest_seen: None,
                next_decision: None,
                final_index: None,
            };
            Self {
                plain,
                found,
                initial_checksum: origin.checksum,
                shared,
                resources: Arc::clone(resources),
                source: Source::new(origin.bytes).into(),
                maintenance: Mutex::default(),
                schedule: schedule.into(),
            }
        })
    }

    /// Requests the tasks that are due. Returns false once the database is deleted and needs no more work.
    pub(super) fn poll(self: &Arc<Self>) -> bool {
        let stamp = DatabaseStamp::of(&self.plain.path);
        let is_missing = stamp.as_ref().is_err_and(|error| {
            matches!(error.kind(), ErrorKind::NotFound | ErrorKind::NotADirectory)
        });
        let mut schedule = lock(&self.schedule);
        if is_missing && self.is_in_directory() && !schedule.life.is_deleted() {
            schedule.life.apply(Event::Deleted);
            self.shared.is_closing.store(true, Relaxed);
            self.shared.is_stopped.store(true, Relaxed);
            self.plain.stop_waiting();
        }
        let phase = schedule.life.phase();
        if schedule.life.is_deleted() {
            let is_idle = !schedule.tasks.iter().any(|task| task.is_running);
            drop(schedule);
            if is_idle && phase == Phase::Deleted {
                self.request(Task::Retire);
            }
            return phase == Phase::Deleted;
        }
        let is_stale = || {
            self.shared.is_taken.swap(false, Relaxed) || self.shared.needs_snapshot.load(Relaxed)
        };
        if schedule.session.is_some() && is_stale() {
            self.end_session(&mut schedule);
        }
        let session = schedule.session.clone();
        let states = schedule
            .tasks
            .each_ref()
            .map(|task| (task.requested.is_some(), task.failure.is_some()));
        drop(schedule);
        for (task, (is_requested, has_failed)) in Task::ALL.into_iter().zip(states) {
            let is_due = || match &session {
                None if task != Task::Start => false,
                None => {
                    phase != Phase::Standby || self.is_standby_over(stamp.as_ref().ok().copied())
                }
                Some(session) => {
                    has_failed || self.is_due(task, session, stamp.as_ref().ok().copied())
                }
            };
            if !is_requested && is_due() {
                self.request(task);
            }
        }
        true
    }

    /// Makes the next snapshot the last, and retries failed tasks at once.
    pub(super) fn close(&self) {
        self.shared.is_closing.store(true, Relaxed);
        for failure in
            lock(&self.schedule).tasks.iter_mut().filter_map(|task| task.failure.as_mut())
        {
            (failure.count, failure.retry) = (0, Instant::now());
        }
    }

    /// Drops the queued tasks. Running ones can safely be interrupted.
    pub(super) fn stop(&self) {
        self.shared.is_stopped.store(true, Relaxed);
    }

    pub(super) fn status(&self) -> FileStatus {
        let session = lock(&self.schedule).session.clone();
        if let Some(mut recorder) =
            session.as_ref().and_then(|session| session.recorder.try_lock().ok())
        {
            recorder.update_status();
        }
        // A process that only ever runs briefly must finish its higher-level files too.
        let has_shortcut = session.is_some_and(|session| {
            self.is_closing() && self.is_due(Task::Shortcut, &session, None)
        });
        let schedule = lock(&self.schedule);
        let task = |task: Task| &schedule.tasks[task as usize];
        let writing: &[Task] = if schedule.life.is_deleted() {
            &[Task::Retire]
        } else {
            &[Task::Start, Task::Record, Task::Upload, Task::Shortcut]
        };
        let is_on_standby = schedule.life.phase() == Phase::Standby;
        let failure = writing.iter().find_map(|kind| task(*kind).failure.as_ref());
        let is_complete = !schedule.life.is_deleted()
            && !has_shortcut
            && schedule.final_index.is_some_and(|index| self.plain.is_archived(index))
            && writing.iter().all(|kind| task(*kind).requested.is_none())
            && !self.shared.is_head_outdated.load(Relaxed);
        let progress = match failure {
            Some(TaskFailure {
                progress: progress @ (FileProgress::Refused | FileProgress::Displaced),
                count: 1..,
                ..
            }) => *progress,
            Some(failure) if failure.count > FAILURES_TOLERATED => failure.progress,
            None if is_complete => FileProgress::Complete,
            _ if is_on_standby || self.plain.is_archived(1) => FileProgress::Running,
            _ => FileProgress::Starting,
        };
        let mut archive = self.shared.current_status();
        let message = |failure: &TaskFailure| failure.message.clone();
        // The next commit of a file on standby will be archived.
        archive.writing |= is_on_standby;
        archive.error = failure.map(message).or(archive.error);
        archive.upkeep_error =
            task(Task::Maintain).failure.as_ref().map(message).or(archive.upkeep_error);
        self.shared.progress.set_failing(archive.error.is_some());
        archive.behind_since = archive.behind_since.or(task(Task::Record).requested);
        let has_database_error =
            failure.is_some_and(|failure| failure.progress == FileProgress::DatabaseFails);
        FileStatus { archive, progress, has_database_error }
    }

    pub(super) fn is_in_directory(&self) -> bool {
        matches!(self.resources.options.selection, Selection::Directory(_))
    }

    /// Whether a task may have its own connection to the database.
    pub(super) fn has_other_connections(&self) -> bool {
        let schedule = lock(&self.schedule);
        [Task::Shortcut, Task::Maintain]
            .iter()
            .any(|task| schedule.tasks[*task as usize].is_running)
    }

    /// Queues a task, unless it is queued already or waits for its retry.
    pub(super) fn request(self: &Arc<Self>, task: Task) {
        let state = &mut lock(&self.schedule).tasks[task as usize];
        if state.requested.is_some() {
            state.repeats |= state.is_running;
        } else if state.failure.as_ref().is_none_or(|failure| failure.retry <= Instant::now()) {
            state.requested = Some(Timestamp::now());
            let file = Arc::clone(self);
            self.resources.pools[task as usize].submit(move || file.run(task));
        }
    }

    fn run(self: &Arc<Self>, task: Task) {
        let mut schedule = lock(&self.schedule);
        if self.shared.is_stopped.load(Relaxed) && task != Task::Retire {
            return;
        }
        schedule.tasks[task as usize].is_running = true;
        let session = schedule.session.clone();
        drop(schedule);
        let result = self.perform(task, session.as_ref());
        self.record_outcome(task, session.as_ref(), result);
        let mut schedule = lock(&self.schedule);
        let state = &mut schedule.tasks[task as usize];
        (state.requested, state.is_running) = (None, false);
        let repeats = std::mem::take(&mut state.repeats);
        drop(schedule);
        if repeats {
            self.request(task);
        }
        if matches!(task, Task::Shortcut | Task::Maintain) {
            // The database can be closed now.
            self.request(Task::Record);
        }
    }

    /// Schedules the retry of a failed task. An error about the archive itself ends the session in which it occurred.
    fn record_outcome(
        &self,
        mut task: Task,
        session: Option<&Arc<Session>>,
        result: Result<(), Error>,
    ) {
        let Err(error) = result else {
            lock(&self.schedule).tasks[task as usize].failure = None;
            return;
        };
        let progress = match &error {
            _ if error.is_local() => FileProgress::DatabaseFails,
            Error::Displaced => FileProgress::Displaced,
            _ if error.needs_operator() => FileProgress::Refused,
            _ => FileProgress::StoreFails,
        };
        let mut schedule = lock(&self.schedule);
        if session.is_some() && task != Task::Retire {
            if session.map(Arc::as_ptr) != schedule.session.as_ref().map(Arc::as_ptr) {
                return;
            }
            if !matches!(error, Error::Store(_)) && !error.is_local() {
                self.end_session(&mut schedule);
                if matches!(error, Error::Fenced) {
                    // The next decision shows whether anything is wrong.
                    return;
                }
                task = Task::Start;
            }
        }
        let failure = &mut schedule.tasks[task as usize].failure;
        let count = failure.as_ref().map_or(0, |failure| failure.count);
        let backoff = BACKOFF.1.min(BACKOFF.0.saturating_mul(2_u32.saturating_pow(count)));
        let retry = Instant::now()
            + if progress == FileProgress::Refused { REFUSAL_DELAY } else { backoff };
        *failure =
            Some(TaskFailure { message: error.to_string(), progress, count: count + 1, retry });
        lock(&self.shared.status).failures += 1;
    }

    fn end_session(&self, schedule: &mut Schedule) {
        schedule.session.take().iter().for_each(|session| session.uploads.abandon());
        schedule.tasks.iter_mut().for_each(|task| task.failure = None);
        schedule.life.apply(Event::ClaimLost);
        schedule.final_index = None;
        lock(&self.shared.status).behind_since.get_or_insert_with(Timestamp::now);
    }
}
