//! The work of each [`Task`], and the condition under which it is due.

use std::{
    sync::{Arc, atomic::Ordering::Relaxed},
    time::Duration,
};

use rq_sqlite::TrackedSnapshot;
use rq_sync::lock;

use super::{
    file::{Schedule, Session, Task, WatchedFile},
    life::Event,
    source::{DatabaseStamp, Source},
};
use crate::{
    Database as _, Error,
    service::{
        maintenance::Maintenance, plain::enable_wal, proof, spool::FilePlan,
        temporary::create_scratch_directory,
    },
};

/// SQLite does not report its progress, so reading a database may take as long as at this rate, in
/// bytes per second.
const READ_RATE_MIN: u64 = 1 << 20;

impl WatchedFile {
    /// Whether a task has work. Never blocks: a part that is locked is in use, and is checked again at the next poll.
    pub(super) fn is_due(
        &self,
        task: Task,
        session: &Session,
        stamp: Option<DatabaseStamp>,
    ) -> bool {
        match task {
            Task::Start | Task::Retire => false,
            Task::Record if self.is_closing() => lock(&self.schedule).final_index.is_none(),
            Task::Record => self.source.try_lock().is_ok_and(|source| {
                self.needs_point(&source, session, stamp)
                    || source.has_abandoned_wal()
                    || self.can_close(&source)
            }),
            Task::Upload => session.chain.try_lock().is_ok_and(|mut chain| {
                chain.has_links() || session.uploads.is_head_overdue(&chain)
            }),
            // A file of a higher level cannot be uploaded before the chain.
            Task::Shortcut => {
                self.plain.is_archived(1)
                    && (session.shortcut.try_lock().is_ok_and(|spooled| spooled.is_some())
                        || session
                            .recorder
                            .try_lock()
                            .is_ok_and(|recorder| recorder.due().is_some()))
            }
            Task::Maintain => {
                self.plain.is_archived(1)
                    && !self.is_closing()
                    && (self.needs_restore_test()
                        || self
                            .maintenance
                            .try_lock()
                            .is_ok_and(|last| self.needs_maintenance(&last)))
            }
        }
    }

    pub(super) fn perform(
        self: &Arc<Self>,
        task: Task,
        session: Option<&Arc<Session>>,
    ) -> Result<(), Error> {
        match (task, session) {
            (Task::Start, None) => self.start(),
            (Task::Record, Some(session)) => {
                let has_link = self.record(session)?;
                if has_link {
                    self.request(Task::Upload);
                }
                Ok(())
            }
            (Task::Upload, Some(session)) => self.upload(session),
            (Task::Shortcut, Some(session)) => self.write_shortcut(session),
            (Task::Maintain, Some(_)) => self.maintain(),
            (Task::Retire, _) => self.retire(session),
            // The session has begun or ended since the request.
            _ => Ok(()),
        }
    }

    /// Returns whether a snapshot was taken.
    pub(super) fn record(&self, session: &Session) -> Result<bool, Error> {
        let (mut source, is_final) = (lock(&self.source), self.is_closing());
        let stamp = DatabaseStamp::of(&self.plain.path).ok();
        let needs_point = self.needs_point(&source, session, stamp);
        if needs_point {
            self.take_point(&mut source, session, false)?;
        } else {
            source.empty_abandoned_wal();
        }
        if is_final && source.recorded.is_some() {
            let index = lock(&session.recorder).index;
            lock(&self.schedule).final_index = index;
        } else if is_final
            && session.uploads.waiting.load(Relaxed) == 0
            && let Some(reason) = lock(&self.shared.status).error.clone()
        {
            // The disk has no space for the last point, and no upload will free any.
            return Err(Error::Database(reason));
        }
        self.close_if_idle(&mut source);
        Ok(needs_point)
    }

    pub(super) fn close_if_idle(&self, source: &mut Source) {
        source.settle_if_descriptors_are_scarce();
        if self.can_close(source) && !source.has_changed(DatabaseStamp::of(&self.plain.path).ok()) {
            source.close_expendable();
        }
    }

    fn needs_point(
        &self,
        source: &Source,
        session: &Session,
        stamp: Option<DatabaseStamp>,
    ) -> bool {
        // Polls are not exactly periodic.
        let interval = self
            .shared
            .settings
            .interval
            .saturating_sub(self.resources.options.poll_interval() / 2);
        let is_time =
            self.is_closing() || source.recorded.is_none_or(|(_, time)| time.elapsed() >= interval);
        // The recorder is locked for long only together with the source.
        (is_time && source.has_changed(stamp))
            || Some(self.plain.awaited()) > lock(&session.recorder).index
    }

    pub(super) fn can_close(&self, source: &Source) -> bool {
        self.is_in_directory() && source.is_expendable() && !self.has_other_connections()
    }

    /// Queues a restore point. Returns a higher-level file that is due, with the snapshot from which to write it.
    fn take_point(
        &self,
        source: &mut Source,
        session: &Session,
        allows_shortcut: bool,
    ) -> Result<Option<(FilePlan, TrackedSnapshot)>, Error> {
        // The database, too, may be on a share that hangs.
        let step = self.shared.progress.begin();
        let bytes = self.plain.path.metadata().map_or(0, |file| file.len());
        step.allow(Duration::from_secs(bytes / READ_RATE_MIN));

        let mut recorder = lock(&session.recorder);
        let snapshot = source.snapshot(&self.plain, &self.resources.open_databases);
        source.may_be_new |= snapshot.is_err() && recorder.index.is_some();
        let recorded = snapshot.and_then(|mut moment| {
            if source.may_be_new && recorder.has_shrunk(self.largest_size(source, &moment)) {
                return Err(Error::Shrunk);
            }
            let shortcut = recorder.record(&mut moment, allows_shortcut)?;
            (source.may_be_new, source.initial_bytes) = (false, 0);
            // A full spool postpones the point.
            source.recorded.take_if(|_| recorder.index != Some(moment.applied.index));
            Ok(shortcut.map(|draft| (draft, moment)))
        });
        if let Err(error) = &recorded {
            recorder.begin_gap();
            source.recorded = None;
            source.close(self.has_other_connections());
            if self.resources.options.enables_wal && matches!(error, Error::NotInWalMode(_)) {
                enable_wal(
                    &self.plain.path,
                    &self.shared.settings.scratch,
                    self.resources.options.application,
                )?;
            }
            // The application may have emptied its directory.
            drop(create_scratch_directory(&self.shared.settings.scratch));
        }
        recorded
    }

    /// The size that shows whether a file was lost and recreated. A file that was intact when it was
    /// found may since have been shrunk by a migration.
    fn largest_size(&self, source: &Source, snapshot: &TrackedSnapshot) -> u64 {
        let is_same_file =
            self.plain.file_copy().is_some_and(|copy| copy.is_same_file(&self.found));
        snapshot.sums.bytes().max(if is_same_file { source.initial_bytes } else { 0 })
    }

    /// Uploads one batch, so that a backlog takes turns with the other files.
    pub(super) fn upload(self: &Arc<Self>, session: &Session) -> Result<(), Error> {
        let mut chain = lock(&session.chain);
        let stored = session.uploads.stored();
        session.uploads.advance(&mut chain)?;
        if session.uploads.stored() > stored {
            lock(&self.schedule).life.apply(Event::Uploaded);
        }
        if chain.has_links() {
            self.request(Task::Upload);
        }
        Ok(())
    }

    fn write_shortcut(self: &Arc<Self>, session: &Session) -> Result<(), Error> {
        let mut shortcut = lock(&session.shortcut);
        if shortcut.is_none() {
            let planned = self.take_point(&mut lock(&self.source), session, true)?;
            self.request(Task::Upload);
            if let Some((draft, mut moment)) = planned {
                // The session keeps track of the file from here on.
                self.shared.shortcuts_in_progress.fetch_sub(1, Relaxed);
                *shortcut = Some(draft.spool(&mut moment, &self.shared)?);
            }
        }
        if let Some(spooled) =
            shortcut.as_ref().filter(|spooled| session.uploads.has_reached(spooled))
        {
            session.uploads.shortcut(spooled)?;
            *shortcut = None;
        }
        Ok(())
    }

    fn maintain(&self) -> Result<(), Error> {
        let (shared, mut maintenance) = (&self.shared, lock(&self.maintenance));
        if self.is_closing() {
            return Ok(());
        }
        if self.needs_restore_test() {
            // Closing the source would drop the locks of the test, so wait for a task that is about to do that.
            drop(lock(&self.source));
            proof::run_once(shared, || self.needs_restore_test())?;
        }
        if let Some(keep) = shared.settings.keep.filter(|_| self.needs_maintenance(&maintenance)) {
            maintenance.run(shared, keep);
        }
        Ok(())
    }

    /// A single file is tested and maintained even while it is idle. In a directory, that would cost too many requests.
    fn needs_restore_test(&self) -> bool {
        let status = lock(&self.shared.status);
        status.time.is_some()
            && !(self.is_in_directory() && status.is_verified())
            && self.shared.settings.proof_interval.is_some_and(|every| status.proof.is_due(every))
    }

    fn needs_maintenance(&self, last: &Maintenance) -> bool {
        let status = lock(&self.shared.status);
        self.shared.settings.keep.is_some()
            && !(self.is_in_directory() && last.is_current(&status))
            && last.is_due(&self.shared, &status)
    }

    fn retire(&self, session: Option<&Arc<Session>>) -> Result<(), Error> {
        let mut source = lock(&self.source);
        source.empty_abandoned_wal();
        source.close(false);
        let finish = || {
            if let Some(session) = session {
                let mut chain = lock(&session.chain);
                session.uploads.advance(&mut chain)?;
                while chain.has_links() {
                    session.uploads.advance(&mut chain)?;
                }
            }
            let archive = &self.shared.archive;
            let Schedule { claimed_before, was_stale, .. } = *lock(&self.schedule);
            let is_own = archive.head()?.is_some_and(|(head, _)| {
                head.owner == self.plain.owner()
                    && if claimed_before { head.process == self.shared.started } else { !was_stale }
            });
            if is_own { archive.record_deletion() } else { Ok(()) }
        };
        // Any other error means that this process may not write the archive.
        if let Err(error @ Error::Store(_)) = finish() {
            return Err(error);
        }
        lock(&self.schedule).life.apply(Event::Retired);
        Ok(())
    }

    pub(super) fn is_closing(&self) -> bool {
        self.shared.is_closing.load(Relaxed)
    }
}
