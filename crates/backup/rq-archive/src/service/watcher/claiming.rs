//! [`Task::Start`]: gathers the facts for a [`Decision`] about the claim, and carries it out.
//!
//! The source is unlocked during requests to the store, so the application's checkpoints proceed.

use std::{
    sync::{Arc, Mutex},
    time::Instant,
};

use jiff::Timestamp;
use rq_sync::lock;

use super::{
    file::{Session, Task, WatchedFile},
    life::{Baseline, Decision, Event, FileFacts, Phase, PointFacts},
    origin::{Supersession, binding_head, is_sole_author, newest_point},
    source::DatabaseStamp,
};
use crate::{
    At, Error, FileCopy, Head, Leadership,
    head::HEAD,
    provenance::{ancestor_of, mark_stale, record_ancestor, unmark_stale},
    service::{
        claim::{Claim, ClaimAttempt, claim},
        plain::enable_wal,
        record::{Recorder, has_shrunk},
        upload::Retries,
    },
};

/// A decision, and the facts that have led to it.
#[derive(Clone, Copy)]
struct Comparison {
    file: FileFacts,
    point: PointFacts,
    decision: Decision,
}

impl WatchedFile {
    pub(super) fn start(self: &Arc<Self>) -> Result<(), Error> {
        let started = self.try_start();
        if started.is_err() {
            lock(&self.source).close(self.has_other_connections());
        }
        started
    }

    /// Whether a file on standby needs another decision.
    pub(super) fn is_standby_over(&self, stamp: Option<DatabaseStamp>) -> bool {
        let schedule = lock(&self.schedule);
        if self.is_closing() {
            return schedule.final_index.is_none();
        }
        let is_time = schedule.next_decision.is_some_and(|time| time <= Instant::now());
        drop(schedule);
        is_time
            || self.source.try_lock().is_ok_and(|source| {
                source.has_changed(stamp) || source.has_abandoned_wal() || self.can_close(&source)
            })
    }

    fn try_start(self: &Arc<Self>) -> Result<(), Error> {
        let is_final = self.is_closing();
        if self.continues_standby(is_final) {
            return Ok(());
        }
        self.prepare()?;
        let mut comparison = self.compare_before_claim()?;
        if self.declines_claim(comparison, is_final)? {
            return Ok(());
        }
        let claimed_before = lock(&self.schedule).claimed_before;
        let attempt = if claimed_before { ClaimAttempt::Resumed } else { ClaimAttempt::First };
        let mut claim = claim(&self.shared, &Leadership { term: None }, attempt)?;
        lock(&self.schedule).claimed_before = true;
        // Another watcher may have added a point since the comparison.
        let (tip, author) = (&claim.tip, claim.head.former_author);
        let is_compared = comparison.is_some_and(|compared| compared.point.txid == tip.txid);
        if !is_compared && !claim.was_released && !tip.sums.pages.is_empty() {
            let point =
                PointFacts { txid: tip.txid, checksum: tip.sums.total(), time: tip.time, author };
            comparison = Some(self.compare(point, comparison.is_none())?);
            if self.declines_claim(comparison, is_final)? {
                return Ok(());
            }
        }
        if let Some(comparison) = &comparison {
            self.record_takeover(&mut claim, comparison)?;
        }
        self.begin_session(claim, comparison)
    }

    /// Records in the head how this file relates to the last point of another copy.
    fn record_takeover(&self, claim: &mut Claim, comparison: &Comparison) -> Result<(), Error> {
        let Comparison { file, point, .. } = comparison;
        let is_own = point.author.is_some_and(|author| {
            author.process == self.shared.started || file.copy.continues(&author.file)
        });
        if is_own {
            return Ok(());
        }
        let lineage = &mut claim.head.lineage;
        lineage.record_handover(point.txid, point.checksum);
        if file.is_stale(point) && self.initial_checksum != Some(point.checksum) {
            lineage.record_divergence(point.txid, self.initial_checksum.or(file.ancestor));
            // The record must be stored before the first point that lacks the other copy's commits.
            claim.version = self.shared.archive.swap(HEAD, Some(&claim.version), &claim.head)?;
        }
        Ok(())
    }

    /// Keeps an unchanged file on standby without a request, so that it can end during an outage.
    fn continues_standby(&self, is_final: bool) -> bool {
        if lock(&self.schedule).life.phase() != Phase::Standby {
            return false;
        }
        let mut source = lock(&self.source);
        source.empty_abandoned_wal();
        let is_unchanged = !source.has_changed(DatabaseStamp::of(&self.plain.path).ok());
        if is_unchanged && self.can_close(&source) {
            source.close(false);
        }
        let mut schedule = lock(&self.schedule);
        let is_time =
            !is_final && schedule.next_decision.is_some_and(|time| time <= Instant::now());
        if !is_unchanged || is_time {
            schedule.life.apply(Event::StandbyEnded);
            lock(&self.shared.status).behind_since.get_or_insert_with(Timestamp::now);
            return false;
        }
        schedule.final_index = is_final.then_some(0);
        true
    }

    fn prepare(&self) -> Result<(), Error> {
        let (shared, resources) = (&self.shared, &self.resources);
        if resources.options.enables_wal {
            enable_wal(&self.plain.path, &shared.settings.scratch, resources.options.application)?;
        }
        // A file that cannot be archived gets no archive.
        lock(&self.source).open(&self.plain, &resources.open_databases)?;
        let mut is_checked = lock(&resources.is_store_checked);
        if !*is_checked {
            shared.check_store()?;
            *is_checked = true;
        }
        Ok(())
    }

    /// Returns `None` if no other copy of the file has a part in the archive.
    fn compare_before_claim(&self) -> Result<Option<Comparison>, Error> {
        let archive = &self.shared.archive;
        let Some(head) = binding_head(archive, &self.plain.path)? else { return Ok(None) };
        let is_compared = lock(&self.schedule).life.is_compared();
        if !is_compared && is_sole_author(&head, &self.copy()?) {
            return Ok(None);
        }
        let Some(point) = newest_point(archive, &head)? else { return Ok(None) };
        self.compare(point, self.is_vacant(&head, &point)).map(Some)
    }

    /// Whether the archive has had no new point for a while, or needs a writer at once.
    fn is_vacant(&self, head: &Head, point: &PointFacts) -> bool {
        let mut schedule = lock(&self.schedule);
        schedule.newest_seen.take_if(|(txid, _)| *txid != point.txid);
        let (_, since) = *schedule.newest_seen.get_or_insert((point.txid, Instant::now()));
        let has_new_keys = head.recipients != self.shared.archive.recipient_names();
        since.elapsed() >= self.resources.options.takeover_delay
            || (has_new_keys && !schedule.claimed_before)
            || !schedule.life.is_compared()
    }

    /// The attributes of the file. For the first comparison, they are those with which it was found.
    fn copy(&self) -> Result<FileCopy, Error> {
        let current =
            FileCopy::of(&self.plain.path).map_err(|error| Error::Database(error.to_string()))?;
        let is_first = !lock(&self.schedule).life.is_compared();
        Ok(if is_first && self.found.is_same_file(&current) { self.found } else { current })
    }

    fn compare(&self, point: PointFacts, is_vacant: bool) -> Result<Comparison, Error> {
        let (path, life) = (&self.plain.path, lock(&self.schedule).life);
        let mut file =
            FileFacts { copy: self.copy()?, checksum: None, ancestor: ancestor_of(path) };
        // A displaced file is not read again for each attempt.
        if life.phase() != Phase::Displaced
            || life.decide(&file, &point, is_vacant) != Decision::Wait
        {
            let snapshot =
                lock(&self.source).snapshot(&self.plain, &self.resources.open_databases)?;
            file.checksum = Some(snapshot.sums.total());
        }
        if file.equals(&point)
            && point.author.is_some_and(|author| !file.copy.continues(&author.file))
        {
            record_ancestor(path, point.checksum);
        }
        Ok(Comparison { file, point, decision: life.decide(&file, &point, is_vacant) })
    }

    /// Carries out a decision against the claim, and returns whether there was one.
    fn declines_claim(
        &self,
        comparison: Option<Comparison>,
        is_final: bool,
    ) -> Result<bool, Error> {
        let Some(Comparison { file, point, decision }) = comparison else { return Ok(false) };
        match decision {
            Decision::Claim => return Ok(false),
            Decision::Supersede => return self.refuse_if_stale(&file, &point).map(|()| false),
            Decision::Wait => {
                lock(&self.schedule).life.apply(Event::Waited);
                return Err(Error::Displaced);
            }
            Decision::StandBy => {}
        }
        let proof = self.shared.archive.proof()?;
        self.close_if_idle(&mut lock(&self.source));
        let baseline = file.equals(&point).then(|| Baseline::new(&file, &point));
        let mut schedule = lock(&self.schedule);
        schedule.life.apply(Event::StoodBy(baseline));
        schedule.final_index = is_final.then_some(0);
        schedule.next_decision = baseline
            .and_then(|_| Instant::now().checked_add(self.resources.options.takeover_delay));
        let mut status = lock(&self.shared.status);
        (status.txid, status.proof, status.behind_since) = (point.txid, proof, None);
        Ok(true)
    }

    /// Refuses a file that lacks commits of the newest point when it is first compared.
    fn refuse_if_stale(&self, file: &FileFacts, point: &PointFacts) -> Result<(), Error> {
        if self.resources.options.accepts_stale || lock(&self.schedule).life.is_compared() {
            return Ok(());
        }

        let archive = &self.shared.archive;
        if file.copy.created.unwrap_or(file.copy.modified) > point.time {
            // An application may delete a database, and then create another with the same name.
            if archive.deleted()?.is_some() {
                return Ok(());
            }
            // It may also have recreated a lost one.
            let archived_bytes = archive.catalog()?.plan(At::Latest)?.point.database_bytes;
            let bytes = self.plain.path.metadata().map_or(0, |file| file.len());
            if has_shrunk(bytes, archived_bytes) {
                return Err(Error::Shrunk);
            }
        }

        mark_stale(&self.plain.path);
        lock(&self.schedule).was_stale = true;
        Err(Error::Stale { url: archive.to_string(), txid: point.txid })
    }

    fn begin_session(
        self: &Arc<Self>,
        claim: Claim,
        comparison: Option<Comparison>,
    ) -> Result<(), Error> {
        let mut source = lock(&self.source);
        (source.recorded, source.may_be_new) = (None, !claim.was_released);
        drop(source);
        unmark_stale(&self.plain.path);
        self.shared.archive.forget_deletion()?;
        let (recorder, chain) = Recorder::new(&self.shared, claim, Retries::ByCaller);
        let session = Arc::new(Session {
            uploads: Arc::clone(&recorder.uploads),
            recorder: recorder.into(),
            chain: chain.into(),
            shortcut: Mutex::default(),
        });
        // After any other error, `Task::Record` tries again, and reports a failure.
        if let Err(Error::Shrunk) = self.record(&session) {
            session.uploads.abandon();
            return Err(Error::Shrunk);
        }
        if let Some(Comparison { point, decision: Decision::Supersede, .. }) = comparison {
            let superseded = Supersession::of(&self.shared.archive, &point);
            (self.resources.options.report_supersession)(&self.plain.path, &superseded);
        }
        let baseline = comparison.map(|compared| Baseline::new(&compared.file, &compared.point));
        let mut schedule = lock(&self.schedule);
        schedule.life.apply(Event::Claimed(baseline.unwrap_or_default()));
        schedule.session = Some(Arc::clone(&session));
        drop(schedule);
        // Uploading here limits the number of first snapshots on the disk.
        if self.upload(&session).is_err() {
            self.request(Task::Upload);
        }
        Ok(())
    }
}
