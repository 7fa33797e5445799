//! Holds the committed entries back while the applier is parked (`skipping`).
//!
//! As after a local fault, openraft is told that the entries are applied, so the node keeps storing entries and voting.
//! The applier's thread stays free for checkpoints, snapshots and repairs.

use std::sync::Arc;

use rq_sqlite::{CancelFlag, EntryId};
use rq_sync::lock;
use tokio::time::Instant;

use super::{
    Applier, Driver, Message,
    job::{DeferredEntries, Job},
    respond_to_client,
    worker::{FaultPolicy, Worker},
};
use crate::state_machine::{
    current_entry::CurrentEntry,
    parking::{Admission, Obstacle, ParkedEntry, Skippable},
};

/// Entries that are queued, in log order, while the applier is parked.
pub(super) enum WaitingEntries {
    Jobs(Vec<Job>),
    Deferred(Arc<dyn DeferredEntries>),
}

impl Applier {
    /// Makes a parked applier retry the admission of the entry at which it stopped.
    pub(crate) fn resume(&self) {
        match &self.driver {
            Driver::Inline(worker) => {
                if let Some(worker) = &mut *lock(worker) {
                    worker.resume(FaultPolicy::Report);
                }
            }
            Driver::Thread(threaded) => drop(threaded.send(Message::Resume)),
        }
    }
}

impl Worker {
    pub(super) fn is_parked(&self) -> bool {
        !self.backlog.is_empty()
    }

    /// Decides whether a job runs.
    pub(super) fn admit(&mut self, job: &Job) -> Admission {
        if self.is_decider.is_none() {
            self.deciders = self.membership().into();
        }
        let is_decider =
            *self.is_decider.get_or_insert_with(|| (self.parking.is_decider)(&self.deciders));
        self.parking.admit(job.id.index, job.skippable(), job.sqlite(), is_decider)
    }

    /// Publishes an admitted job as the current entry. Returns the flag that interrupts it, if any.
    pub(super) fn begin_applying(&self, job: &Job) -> Option<CancelFlag> {
        let index = job.id.index;
        let has_deciders =
            job.skippable() == Skippable::ByPromises && !self.parking.precedes_recovery(index);
        // Only this thread records decisions, so none can be recorded while the entry runs.
        let interrupt = (has_deciders && !self.parking.is_decided(index)).then(CancelFlag::new);
        self.progress.begin_applying(CurrentEntry {
            index,
            command: job.command().cloned(),
            deciders: has_deciders.then(|| Arc::clone(&self.deciders)),
            interrupt: interrupt.clone(),
            position: self.writer.as_ref()?.position(),
            since: Instant::now(),
        });
        interrupt
    }

    /// The encoded membership after the last applied entry.
    fn membership(&self) -> Vec<u8> {
        let state =
            self.writer.as_ref().map(|it| it.state_with(EntryId { term: 0, index: it.base() }, 0));
        state.and_then(|state| state.membership).unwrap_or_default().1
    }

    /// Parks the applier before `job`, and queues `job` and `rest`.
    pub(super) fn park(&mut self, job: Job, rest: impl Iterator<Item = Job>, obstacle: Obstacle) {
        let index = job.id.index;
        if let Obstacle::Failed(failure) | Obstacle::FailedAlone(failure) = &obstacle {
            tracing::error!(
                component = "store",
                "entry {index} ({}) cannot be applied: {failure}",
                job.excerpt()
            );
        }
        if obstacle == Obstacle::Cancelled {
            // Until the members have decided, reads pass the entry, and writes stay out of the log.
            self.begin_applying(&job);
        } else {
            self.progress.end_applying();
        }
        self.health.set_awaits_copy(matches!(obstacle, Obstacle::OtherSqlite(_)));
        let is_half_applied =
            self.writer.as_ref().is_none_or(|writer| writer.is_half_applied(index));
        let skippable = if is_half_applied { Skippable::Never } else { job.skippable() };
        self.backlog.push(WaitingEntries::Jobs([job].into_iter().chain(rest).collect()));
        self.parking.set_parked(Some(ParkedEntry {
            index,
            obstacle,
            skippable,
            membership: self.membership(),
        }));
    }

    /// Leaves the parked state, and returns the queued entries.
    pub(super) fn unpark(&mut self) -> Vec<WaitingEntries> {
        if self.is_parked() {
            self.parking.set_parked(None);
            self.health.set_apply_stalled(None);
        }
        std::mem::take(&mut self.backlog)
    }

    /// Applies the queued entries, until the applier parks again.
    pub(super) fn resume(&mut self, faults: FaultPolicy) {
        for waiting in self.unpark() {
            self.run_unless_failed(|worker| match waiting {
                WaitingEntries::Jobs(jobs) => worker.apply(jobs, faults, &mut respond_to_client),
                WaitingEntries::Deferred(entries) => worker.apply_later(entries, faults),
            });
        }
        if !self.is_parked() {
            self.health.set_awaits_copy(false);
        }
    }
}
