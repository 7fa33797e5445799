//! Applies entries on the writer connection.

use std::sync::{Arc, mpsc};

use rq_sqlite::{Applied, ApplyError, Entry, Operation, Replacer, RequestOutcome, Writer};
use rq_transport::handoff;
use tokio::sync::mpsc::UnboundedSender;

use super::{
    ApplierParts, ApplyEvent, Borrower, Message,
    attempts::Attempts,
    backlog::WaitingEntries,
    check_entries::CheckEntries,
    full_disk::SpaceRecovery,
    install::LoadStepEffect,
    job::{Content, DeferredEntries, Job},
    respond_to_client,
    stall::StallGuard,
};
use crate::{
    base::{environment::Clock, observe::metrics::Metrics},
    state_machine::{
        apply::{commits::Commits, durability::Durability, incoming_loads::IncomingLoads},
        cdc::Changes,
        health::Health,
        history::History,
        parking::{Admission, Obstacle, Parking},
        progress::Progress,
    },
};

/// Holds the writer connection and applies entries on it.
pub(super) struct Worker {
    /// `None` only if replacing the file failed and left no database open; the node has stopped then.
    pub(super) writer: Option<Writer>,
    pub(super) replacer: Replacer,
    pub(super) progress: Arc<Progress>,
    pub(super) health: Arc<Health>,
    pub(super) clock: Arc<dyn Clock>,
    pub(super) metrics: Arc<Metrics>,
    pub(super) durability: Arc<Durability>,
    pub(super) incoming_loads: Arc<IncomingLoads>,
    pub(super) changes: Arc<Changes>,
    pub(super) history: Arc<History>,
    commits: Arc<Commits>,
    pub(super) check_entries: Arc<CheckEntries>,
    pub(super) attempts: Arc<Attempts>,
    /// The last entry contained in a repaired database. Entries up to it are skipped.
    pub(super) skips_up_to: Option<u64>,
    pub(super) parking: Arc<Parking>,
    /// The entries that wait while the applier is parked.
    pub(super) backlog: Vec<WaitingEntries>,
    /// Whether this node is a member at the next entry; `None` after the membership has changed.
    pub(super) is_decider: Option<bool>,
    /// The encoded membership at the next entry, unless `is_decider` is `None`.
    pub(super) deciders: Arc<[u8]>,
    /// An error if an entry could not be applied: no later entry may be applied then.
    last_result: Result<(), String>,
    borrowers: mpsc::Receiver<Borrower>,
}

/// How the applier handles a local fault.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum FaultPolicy {
    /// Wait and try again, until the node stops.
    Retry,
    /// Give up at once: a simulation decides what happens next.
    Report,
}

/// The outcome of a job that did not stop the node.
enum JobOutcome {
    Applied(Applied),
    Parked(Obstacle),
}

/// The last events of a run of jobs.
pub(super) struct Completion {
    reports: UnboundedSender<ApplyEvent>,
    last_outcome: Option<ApplyEvent>,
    result: Result<(), String>,
}

impl Completion {
    /// Sends the events, and runs the tasks of Raft that wait for them.
    pub(super) fn deliver(self) {
        let events = self.last_outcome.into_iter().chain([ApplyEvent::Finished(self.result)]);
        handoff::scope(|| events.for_each(|event| drop(self.reports.send(event))));
    }
}

impl Worker {
    pub(super) fn new(core: ApplierParts, borrowers: mpsc::Receiver<Borrower>) -> Self {
        let ApplierParts {
            writer,
            replacer,
            health,
            clock,
            metrics,
            durability,
            incoming_loads,
            changes,
            history,
            commits,
            parking,
        } = core;
        let writer = Some(writer);
        let (last_result, check_entries, skips_up_to) = (Ok(()), Arc::default(), None);
        Self {
            writer,
            replacer,
            progress: Arc::clone(&health.progress),
            health,
            clock,
            metrics,
            durability,
            incoming_loads,
            changes,
            history,
            commits,
            check_entries,
            attempts: Arc::default(),
            parking,
            backlog: Vec::new(),
            is_decider: None,
            deciders: Arc::default(),
            skips_up_to,
            last_result,
            borrowers,
        }
    }

    pub(super) fn close(&mut self) {
        if let Some(Err(error)) = self.writer.take().map(Writer::close) {
            tracing::warn!(
                component = "db",
                "{error}; if another program rebuilds the database before the next start, it will not be recognised"
            );
        }
    }

    pub(super) fn handle(&mut self, message: Message) -> Option<Completion> {
        match message {
            Message::Apply(jobs, reports) => {
                // Sending fails if the runtime was shut down; then nobody waits any more.
                let send = |event| drop(reports.send(event));
                // With a single job, nothing waits for this thread, so it delivers the outcome itself.
                let (is_single, mut last_outcome) = (jobs.len() == 1, None);
                let report = &mut |event| match event {
                    ApplyEvent::Applied(..) if is_single => last_outcome = Some(event),
                    event => send(event),
                };
                if self.last_result.is_ok() {
                    self.last_result = self.apply(jobs, FaultPolicy::Retry, report);
                }
                if let Err(reason) = &self.last_result {
                    self.health.set_stopped(reason.clone());
                }
                return Some(Completion {
                    reports,
                    last_outcome,
                    result: self.last_result.clone(),
                });
            }
            Message::DeferredEntries(entries) => {
                self.run_unless_failed(|worker| worker.apply_later(entries, FaultPolicy::Retry));
            }
            Message::Resume => self.resume(FaultPolicy::Retry),
            Message::Close => self.close(),
            Message::Lend => self.lend(),
            Message::Pause(pause_start, pause_end) => {
                if self.last_result.is_ok() && pause_start.send(()).is_ok() {
                    self.pause(&pause_end);
                }
            }
            Message::Install(arrival, done) => {
                let installed = self.last_result.clone();
                let result =
                    installed.and_then(|()| self.install_received(&arrival, FaultPolicy::Retry));
                if let Err(reason) = &result {
                    self.health.set_stopped(reason.clone());
                }
                drop(done.send(result));
            }
        }
        None
    }

    /// Applies entries for which openraft does not wait, and stops the node if that fails.
    pub(super) fn run_unless_failed(
        &mut self,
        apply: impl FnOnce(&mut Self) -> Result<(), String>,
    ) {
        if let Err(reason) = self.last_result.clone().and_then(|()| apply(self)) {
            if !self.health.is_stopping() {
                self.health.set_stopped(reason.clone());
            }
            self.last_result = Err(reason);
        }
    }

    /// Lends the writer to the next borrower, if one waits.
    fn lend(&mut self) {
        // Without a writer the work is dropped, which tells the waiting caller.
        if let (Ok(work), Some(writer)) = (self.borrowers.try_recv(), &mut self.writer) {
            work(writer);
        }
    }

    pub(super) fn apply(
        &mut self,
        jobs: Vec<Job>,
        faults: FaultPolicy,
        report: &mut dyn FnMut(ApplyEvent),
    ) -> Result<(), String> {
        if self.is_parked() {
            self.backlog.push(WaitingEntries::Jobs(jobs));
            return Ok(());
        }
        let mut jobs = jobs.into_iter();
        while let Some(job) = jobs.next() {
            self.lend();
            if Some(job.id.index) <= self.skips_up_to {
                // A client that still waits for a command gets *outcome unknown*. Other entries have no results.
                self.attempts.skip(job.id);
                let respond = job.respond.filter(|_| !matches!(job.content, Content::Command(_)));
                self.record_applied(Job { respond, ..job }, Applied::default(), report);
                continue;
            }
            let applied = match self.apply_or_skip(&job, faults, report)? {
                JobOutcome::Applied(applied) => applied,
                JobOutcome::Parked(obstacle) => {
                    self.park(job, jobs, obstacle);
                    break;
                }
            };
            if matches!(job.content, Content::Membership(_)) {
                self.is_decider = None;
            }
            self.attempts.record(job.id, job.tags(), &applied);
            self.commits.record(job.id.index, job.committed_transaction(&applied));
            self.record_applied(job, applied, report);
        }
        Ok(())
    }

    fn record_applied(&self, job: Job, applied: Applied, report: &mut dyn FnMut(ApplyEvent)) {
        let now_ms = self.clock.now_ms();
        if let Content::Command(command) = &job.content {
            self.progress.record_lag(now_ms.saturating_sub(command.clock_ms()));
            if command.may_change_data() {
                self.progress.record_change(job.id.index);
            }
            if let Some(writer) = &self.writer {
                self.check_entries.applied(writer, command.clock_ms());
            }
        }
        if let Some(writer) = &self.writer {
            self.health.gauge.set_database_bytes(writer.database_bytes());
        }
        self.progress.set_applied(job.id, now_ms);
        if let Some(respond) = job.respond {
            report(ApplyEvent::Applied(respond, applied));
        }
    }

    /// See [`Applier::apply_later`](super::Applier::apply_later).
    pub(super) fn apply_later(
        &mut self,
        entries: Arc<dyn DeferredEntries>,
        faults: FaultPolicy,
    ) -> Result<(), String> {
        while !self.is_parked() {
            if !self.apply_next_batch(&*entries, faults)? {
                return Ok(());
            }
        }
        self.backlog.push(WaitingEntries::Deferred(entries));
        Ok(())
    }

    /// Applies the next batch of `entries`; false once there are none left.
    fn apply_next_batch(
        &mut self,
        entries: &dyn DeferredEntries,
        faults: FaultPolicy,
    ) -> Result<bool, String> {
        if self.health.is_stopping() {
            return Err("stopped while entries waited to be applied".to_owned());
        }
        let jobs = entries.next()?;
        let has_more = !jobs.is_empty();
        self.apply(jobs, faults, &mut respond_to_client)?;
        Ok(has_more)
    }

    fn apply_or_skip(
        &mut self,
        job: &Job,
        faults: FaultPolicy,
        report: &mut dyn FnMut(ApplyEvent),
    ) -> Result<JobOutcome, String> {
        self.record_maintenance_times(job);
        match self.admit(job) {
            Admission::Run => self.apply_one(job, &job.entry(), faults, report),
            Admission::Park(obstacle) => Ok(JobOutcome::Parked(obstacle)),
            Admission::Skip => {
                // The entry keeps its rules and extensions, which a failed attempt has already put into effect.
                let empty = Entry { operation: Operation::Batch(&[]), ..job.entry() };
                if let parked @ JobOutcome::Parked(_) =
                    self.apply_one(job, &empty, faults, report)?
                {
                    return Ok(parked);
                }
                let (index, excerpt) = (job.id.index, job.excerpt());
                if self.parking.was_cancelled(index) {
                    self.metrics.writes_cancelled.add(1);
                    tracing::info!(component = "store", "entry {index} ({excerpt}) was cancelled");
                } else {
                    self.metrics.entries_skipped.add(1);
                    tracing::warn!(component = "store", "entry {index} ({excerpt}) was skipped");
                }
                Ok(JobOutcome::Applied(job.skipped(self.parking.skip_error(index))))
            }
        }
    }

    /// Follows the cluster's schedule of maintenance. An entry counts before it is applied, so that
    /// a `VACUUM` that fails or is skipped is not repeated at once by the next leader.
    fn record_maintenance_times(&self, job: &Job) {
        let (Some(writer), Some(command)) = (&self.writer, job.command()) else { return };
        // The schedule must not stop the applier. At worst, this node starts a run too early.
        if let Err(error) = writer.record_maintenance_times(&command.entry(job.id)) {
            tracing::debug!(component = "store", "{error}");
        }
    }

    /// Makes the history forget, if the entry says so. Returns whether it does.
    fn forget_history(
        &self,
        job: &Job,
        faults: FaultPolicy,
        report: &mut dyn FnMut(ApplyEvent),
    ) -> Result<bool, String> {
        let Content::Command(command) = &job.content else { return Ok(false) };
        let Some(until_ms) = command.forgets_until_ms() else { return Ok(false) };
        let writer = self.writer.as_ref().ok_or("the database is not open")?;
        let mut stall = StallGuard::new(&self.health, job.id.index);
        while let Err(fault) = writer.forget_history(until_ms) {
            if faults == FaultPolicy::Report {
                return Err(fault.to_string());
            }
            report(ApplyEvent::Stalled);
            stall.wait(&fault, "applying")?;
        }
        stall.end();
        self.history.forget(Some(until_ms));
        Ok(true)
    }

    fn apply_one(
        &mut self,
        job: &Job,
        entry: &Entry<'_>,
        faults: FaultPolicy,
        report: &mut dyn FnMut(ApplyEvent),
    ) -> Result<JobOutcome, String> {
        let (id, wanted) = (job.id, job.respond.is_some() || self.attempts.watches_any(job.tags()));
        #[cfg(test)]
        crate::testing::simulator::history::note(id, &job.content);
        let (command, mut refused) = (job.command(), None);
        if let Some(command) = command
            && let Some(step) = command.step()
        {
            match self
                .apply_load_step(id, command, step, faults, &mut || report(ApplyEvent::Stalled))?
            {
                LoadStepEffect::Replaced(applied) => return Ok(JobOutcome::Applied(applied)),
                LoadStepEffect::Refused(reason) => refused = Some(reason),
                LoadStepEffect::Unchanged => {}
            }
        }
        let has_forgotten = self.forget_history(job, faults, report)?;
        if self.writer.as_ref().is_some_and(|writer| writer.has_extension_beyond(entry)) {
            self.reopen_database(id.index)?;
        }
        let mut applied = match self.apply_with_retries(job, entry, wanted, faults, report)? {
            JobOutcome::Applied(applied) => applied,
            parked @ JobOutcome::Parked(_) => return Ok(parked),
        };
        if has_forgotten || command.is_some_and(|command| command.step().is_some()) {
            let outcome =
                refused.map(|reason| RequestOutcome::failure(rq_sql::ErrorKind::Other, reason));
            applied.requests = vec![outcome.unwrap_or_default()];
        }
        Ok(JobOutcome::Applied(applied))
    }

    /// Applies an entry on the writer, and repeats that after local faults.
    fn apply_with_retries(
        &mut self,
        job: &Job,
        entry: &Entry<'_>,
        wanted: bool,
        faults: FaultPolicy,
        report: &mut dyn FnMut(ApplyEvent),
    ) -> Result<JobOutcome, String> {
        let (id, command) = (job.id, job.command());
        let interrupt = self.begin_applying(job);
        let writer = self.writer.as_mut().ok_or("the database is not open")?;
        writer.set_interrupt(interrupt);
        let mut stall = StallGuard::new(&self.health, id.index);
        // The members may have erased the records of the entries from before this node joined.
        let is_recorded = self.is_decider != Some(false) || command.is_none();
        writer.set_history(if is_recorded {
            self.history.begin_entry(entry, command)
        } else {
            self.history.skip_entry();
            None
        });
        let (mut recovery, stores) =
            (SpaceRecovery::default(), (&*self.history, &*self.durability, &*self.health.gauge));
        loop {
            self.parking.begin_attempt(id.index);
            writer.set_capacity(self.health.gauge.capacity_with_wal());
            #[cfg(not(test))]
            let apply = || writer.apply(entry, wanted);
            #[cfg(test)]
            let apply =
                || crate::testing::simulator::poison::apply(&self.parking, writer, entry, wanted);
            let attempt = self.progress.visible.raise_at_commit(id.index, apply);
            if attempt.is_err() {
                self.parking.forget_crashes();
            }
            match attempt {
                Ok(applied) => {
                    stall.end();
                    writer.set_history(None);
                    self.history.commit(id.index);
                    return Ok(JobOutcome::Applied(applied));
                }
                Err(ApplyError::Interrupted) => {
                    stall.end();
                    writer.set_history(None);
                    return Ok(JobOutcome::Parked(Obstacle::Cancelled));
                }
                Err(ApplyError::Persistent(fault)) => {
                    stall.end();
                    return Ok(JobOutcome::Parked(self.parking.obstacle(id.index, fault.message)));
                }
                Err(ApplyError::Local(fault))
                    if recovery.free_space(&fault, entry, writer, stores) =>
                {
                    self.metrics.apply_retries.add(1);
                }
                Err(ApplyError::Local(fault)) if faults == FaultPolicy::Retry => {
                    self.metrics.apply_retries.add(1);
                    report(ApplyEvent::Stalled);
                    stall.wait(&fault, "applying")?;
                }
                Err(error) => return Err(format!("applying entry {}: {error}", id.index)),
            }
        }
    }
}
