//! Replaces the database file with a received snapshot, or with a database that was loaded.

use std::{sync::Arc, time::Instant};

use rq_sqlite::{Applied, Arrival, EntryId, OpenError, ReplaceError, RequestOutcome, StoredState};

use super::{
    stall::StallGuard,
    worker::{FaultPolicy, Worker},
};
use crate::{
    base::command::{
        Command,
        step::{NO_SUCH_LOAD, ReplacementStep},
    },
    state_machine::apply::{
        durability::Durability,
        incoming_loads::{LoadOutcome, StepOutcome},
    },
};

/// The effect of a load step on the database, which is the same on all nodes.
pub(super) enum LoadStepEffect {
    /// The step succeeded without changing the database. The caller must record the entry as applied.
    Unchanged,
    /// The step was refused for this reason. The caller must record the entry as applied.
    Refused(String),
    /// The loaded file has replaced the database, and already records the entry as applied.
    Replaced(Applied),
}

impl Worker {
    /// Executes one step of a database load.
    pub(super) fn apply_load_step(
        &mut self,
        id: EntryId,
        command: &Command,
        step: &ReplacementStep,
        faults: FaultPolicy,
        on_stall: &mut dyn FnMut(),
    ) -> Result<LoadStepEffect, String> {
        let mut stall = StallGuard::new(&self.health, id.index);
        let step_outcome = loop {
            match self.incoming_loads.take(step, id.index) {
                Ok(result) => break result,
                Err(fault) if faults == FaultPolicy::Retry => {
                    on_stall();
                    stall.wait(&fault, "loading")?;
                }
                Err(fault) => return Err(fault.to_string()),
            }
        };
        stall.end();
        let path = match step_outcome {
            StepOutcome::Done => return Ok(LoadStepEffect::Unchanged),
            StepOutcome::Unknown => return Ok(LoadStepEffect::Refused(NO_SUCH_LOAD.to_owned())),
            StepOutcome::Complete(path) => path,
            StepOutcome::Damaged(path) => {
                return Err(format!(
                    "{} is not the database that was loaded (checksum mismatch): check the disk, then rejoin this \
                     node after moving its data directory aside",
                    path.display()
                ));
            }
        };
        let writer = self.writer.as_ref().ok_or("the database is not open")?;
        let state = writer.state_with(id, command.rules());
        if state.rules >= rq_sqlite::RULES_5 {
            rq_sqlite::raise_schema_cookie(&path, writer)
                .map_err(|error| format!("{}: {error}", path.display()))?;
        }
        rq_sqlite::mark_adopted(&path, id, command.seed())
            .map_err(|error| format!("{}: {error}", path.display()))?;
        self.history.begin_load(id, command);
        self.install(&Arrival { path, state }, faults, on_stall)?;
        self.incoming_loads.end(step.load, LoadOutcome::Committed(id.index));
        Ok(LoadStepEffect::Replaced(Applied { requests: vec![RequestOutcome::default()] }))
    }

    /// See [`Applier::install`](super::Applier::install).
    pub(super) fn install_received(
        &mut self,
        arrival: &Arrival,
        faults: FaultPolicy,
    ) -> Result<StoredState, String> {
        self.attempts.skip(arrival.state.applied.unwrap_or_default());
        // The snapshot contains every entry that has waited.
        drop(self.unpark());
        let state = self.install(arrival, faults, &mut || {})?;
        self.health.set_awaits_copy(false);
        self.incoming_loads.forget_before(state.applied.map_or(0, |applied| applied.index));
        Ok(state)
    }

    /// Replaces the database file, and moves the applied id to its last entry.
    fn install(
        &mut self,
        arrival: &Arrival,
        faults: FaultPolicy,
        on_stall: &mut dyn FnMut(),
    ) -> Result<StoredState, String> {
        let state = self.replace_file(arrival, faults, on_stall)?;
        let applied = arrival.state.applied.unwrap_or_default();
        self.history.commit(applied.index);
        self.progress.set_applied(applied, self.clock.now_ms());
        self.progress.record_change(applied.index);
        self.changes.replaced(applied.index);
        // The file was synced before it was renamed, and has not been written since.
        self.progress.set_durable(applied);
        Ok(state)
    }

    /// Replaces the database file. Calls `on_stall` each time it has to wait for a local fault to clear.
    pub(super) fn replace_file(
        &mut self,
        arrival: &Arrival,
        faults: FaultPolicy,
        on_stall: &mut dyn FnMut(),
    ) -> Result<StoredState, String> {
        self.history.forget(arrival.state.forgotten_until_ms);
        let durability = Arc::clone(&self.durability);
        let began = Instant::now();
        let applied = arrival.state.applied.ok_or("the received database holds no entry")?;
        let index = applied.index;
        self.progress.visible.raise(index);
        let mut stall = StallGuard::new(&self.health, index);
        let former = self.link_old_database();
        self.changes.begin_replacement(index);
        let state = loop {
            let (writer, replacer) = (&mut self.writer, &self.replacer);
            match durability
                .with_checkpointer_slot(|place| replacer.replace(writer, place, arrival))
            {
                Ok(replaced) => {
                    tracing::info!(
                        component = "snapshot",
                        "snapshot up to index {index} installed in {:?}; reads waited {:?}",
                        began.elapsed(),
                        replaced.pause
                    );
                    break replaced.state;
                }
                Err(ReplaceError::NotDone(fault)) if faults == FaultPolicy::Retry => {
                    on_stall();
                    stall.wait(&fault, "installing a snapshot")?;
                }
                Err(ReplaceError::Closed { replaced, source }) if faults == FaultPolicy::Retry => {
                    on_stall();
                    let state = self.reopen(source, &durability, &mut stall)?;
                    if replaced {
                        break state;
                    }
                }
                Err(error) => {
                    return Err(format!("installing the snapshot up to {index}: {error}"));
                }
            }
        };
        // The old file is removed only on success: after a failure, a power cut might bring it back. The next start
        // empties `scratch/`.
        drop(former.map(rq_storage::Disposable));
        stall.end();
        self.is_decider = None;
        self.health.damage.clear();
        self.health.set_possible_damage(None);
        if let Some(writer) = &self.writer {
            self.parking.reload_skips(writer);
            self.health.gauge.set_database_bytes(writer.database_bytes());
        }
        self.metrics.restores.add(1);
        Ok(state)
    }

    /// Creates a temporary hard link to the database file. Otherwise readers would wait while its space is freed.
    fn link_old_database(&self) -> Option<std::path::PathBuf> {
        let options = self.replacer.options();
        let second = options.scratch.join("former.sqlite");
        std::fs::hard_link(&options.path, &second).ok().map(|()| second)
    }

    /// Reopens the database, so that the writer has no extensions loaded.
    pub(super) fn reopen_database(&mut self, index: u64) -> Result<(), String> {
        drop(self.writer.take());
        let durability = Arc::clone(&self.durability);
        let opened = durability
            .with_checkpointer_slot(|place| self.replacer.reopen(&mut self.writer, place));
        match opened {
            Ok(_) => Ok(()),
            Err(error) => {
                let mut stall = StallGuard::new(&self.health, index);
                self.reopen(error, &durability, &mut stall).map(drop)
            }
        }
    }

    /// Retries opening the file after it failed with `error`, until it works.
    fn reopen(
        &mut self,
        mut error: OpenError,
        durability: &Durability,
        stall: &mut StallGuard,
    ) -> Result<StoredState, String> {
        loop {
            let OpenError::Local { source: fault, .. } = &error else {
                return Err(format!("reopening the database: {error}"));
            };
            stall.wait(fault, "reopening the database")?;
            let (writer, replacer) = (&mut self.writer, &self.replacer);
            match durability.with_checkpointer_slot(|place| replacer.reopen(writer, place)) {
                Ok(state) => return Ok(state),
                Err(again) => error = again,
            }
        }
    }
}
