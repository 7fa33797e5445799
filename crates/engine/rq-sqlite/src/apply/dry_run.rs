//! Runs an interactive transaction on the leader's writer before it is in the log, and applies it once it is.
//!
//! A *dry run* is a SQLite transaction that is never committed. It gives the client real results. To commit, the leader
//! rolls it back and proposes its writes as one entry, which takes effect only directly after the entry on which the
//! dry run was based.
//!
//! The dry run is only a cache of its [`Transcript`]. Whatever else needs the writer rolls it back, and the transaction
//! is revalidated when it continues.

use rq_sql::{
    Outcome,
    frozen::access::{Access, access},
};
use rusqlite::ffi;

use crate::{
    apply::execute::{
        Execution,
        interactive::{Interruption, SuspendedExecution},
    },
    apply::plan::{Plan, Stop},
    apply::replay::{
        Conflict, ConflictKind, DryRunStop, check_order, entry_of, has_failed, replay, rowid,
    },
    apply::rows::Collector,
    apply::session::WriterConnection,
    apply::writer::Writer,
    entry::{
        Counters, EntryRequest, EntryTransaction, Mode, RequestOutcome, SessionState, Settings,
        TimedOutcome, TransactionStep,
    },
    error::{LocalError, SqliteError},
    ids::{IdRange, raise_floors},
    limits::meter::Meter,
    read::readers::CancelFlag,
    rules::{PLAIN_SQL, RULES_5, statement_rules},
    transcript::{RecordedStep, Transcript},
    vfs::disk_full,
};

/// Why a dry run cannot do what was requested. The database is unchanged.
#[derive(Debug)]
pub enum DryRunError {
    /// Revalidation failed.
    Conflict(Conflict),
    /// No dry run is open.
    Closed,
    /// COMMIT would violate a deferred foreign key. After this error alone, the dry run stays open.
    Violation(Box<TimedOutcome>),
    /// A statement failed in a way that ends its transaction.
    Aborted(Box<TimedOutcome>),
    /// The call was cancelled. The transaction may be continued later.
    Interrupted,
    /// A statement was too long for [`Writer::with_step_allowance`]. The transaction may be continued later.
    Yielded,
    /// A local failure. The transaction may be continued later.
    Local(LocalError),
}

/// An open dry run.
#[derive(Debug)]
pub(crate) struct DryRun {
    transcript: Transcript,
    /// An index up to the base at which the results of the transcript were valid.
    valid_at: Option<u64>,
    /// The statements for the log, each with whether it failed.
    writes: Vec<(usize, bool)>,
    settings: Settings,
    plan: Plan,
    suspended: Option<SuspendedExecution>,
    /// Whether a row has another hidden rowid than the client was told, so that no statement may use rowids.
    has_moved_rows: bool,
}

/// The result of one statement of a dry run.
#[derive(Clone, Debug, PartialEq)]
pub struct StepResult {
    /// The result that is returned to the client.
    pub result: TimedOutcome,
    /// See [`RecordedStep::digest`].
    pub digest: u64,
    /// See [`RecordedStep::rowid`].
    pub rowid: Option<i64>,
    /// See [`RecordedStep::has_effect`].
    pub has_effect: bool,
    /// See [`TransactionStep::ids`]. The caller must reserve these IDs, or end the dry run.
    pub ids: Vec<IdRange>,
}

impl StepResult {
    /// Builds the transcript's record of `step` from this result.
    pub fn record(&self, step: TransactionStep) -> RecordedStep {
        RecordedStep {
            step: TransactionStep { ids: self.ids.clone(), ..step },
            digest: Some(self.digest),
            rowid: self.rowid,
            has_effect: self.has_effect,
        }
    }
}

impl Writer {
    /// Whether a dry run would see what the next entry will see. Rules and extensions change only with an entry, so
    /// otherwise an empty batch must be applied first.
    pub fn can_dry_run(&self, rules: u32, extensions: &[String]) -> bool {
        // Statements behave alike under rules 2 to 4, and under rules 6 and 7.
        self.session.rules() >= (if rules >= RULES_5 { statement_rules(rules) } else { PLAIN_SQL })
            && !self.has_state_table()
            && self.session.extensions() == extensions
    }

    /// The transcript of the open dry run.
    pub fn dry_run(&self) -> Option<&Transcript> {
        self.dry_run.as_ref().map(|run| &run.transcript)
    }

    /// The index of the last applied entry, on which a dry run is based.
    pub fn base(&self) -> u64 {
        self.applied.map_or(0, |id| id.index)
    }

    /// The clock of the last entry that ran SQL, in milliseconds since 1970; 0 if that is not known.
    pub fn last_clock_ms(&self) -> i64 {
        self.last_clock_ms
    }

    /// The session's counters in the open dry run.
    pub fn counters(&self) -> Counters {
        self.session.counters()
    }

    /// Runs `calls` of a dry run that must not occupy the writer for long. Once their statements
    /// exceed `steps`, the dry run ends with [`DryRunError::Yielded`]. Statements of less than a
    /// thousand steps do not count. Costly work within steps also ends the dry run, at a fixed
    /// limit.
    pub fn with_step_allowance<T>(&mut self, steps: u64, calls: impl FnOnce(&mut Self) -> T) -> T {
        self.session.steps.set_allowance(Some(steps));
        let result = calls(self);
        self.session.steps.set_allowance(None);
        result
    }

    /// Replaces the open dry run by that of `transcript`. Its results are compared unless they are known to be
    /// `valid_at` the current base.
    ///
    /// # Errors
    /// See [`DryRunError`].
    pub fn begin_dry_run(
        &mut self,
        mut transcript: Transcript,
        valid_at: Option<u64>,
        settings: Settings,
        cancel: &CancelFlag,
    ) -> Result<(), DryRunError> {
        self.end_dry_run().map_err(DryRunError::Local)?;
        let has_new_floors = raise_floors(&mut transcript.floors, self.id_reservations().floors());
        let compares = valid_at != Some(self.base()) || has_new_floors;
        let mut plan = Plan::default();
        plan.spares_savepoints = transcript.reserves_ids;
        let run = DryRun {
            transcript,
            valid_at: valid_at.filter(|index| *index <= self.base()),
            settings,
            writes: Vec::new(),
            plan,
            suspended: None,
            has_moved_rows: false,
        };
        self.continue_dry_run(run, compares, cancel, |_| Ok(()))
    }

    /// Runs the next statement of the open dry run, and appends it to the transcript.
    ///
    /// # Errors
    /// See [`DryRunError`].
    pub fn dry_run_step(
        &mut self,
        step: TransactionStep,
        cancel: &CancelFlag,
    ) -> Result<StepResult, DryRunError> {
        let position = self.dry_run().map_or(0, |transcript| transcript.steps().len());
        if let Some(run) = self.dry_run.take_if(|run| run.has_moved_rows)
            && self.continue_dry_run(run, false, cancel, |execution| {
                Ok(execution.uses_rowids(&step))
            })?
        {
            self.end_dry_run().map_err(DryRunError::Local)?;
            return Err(ConflictKind::Rowid.at(position, &step));
        }
        let run = self.dry_run.take().ok_or(DryRunError::Closed)?;
        let shows_rowids = !run.transcript.hides_rowids;
        // Members that do not know rules 5 expect the rowid in the digest.
        let separates_rowid = shows_rowids && self.session.rules() >= RULES_5;
        let reserves_ids = run.transcript.reserves_ids;
        let is_query = access(&step.statement.sql) == Access::Query;
        let result = self.continue_dry_run(run, false, cancel, |execution| {
            let before = execution.total_changes();
            if reserves_ids {
                execution.ids().start_recording();
            }
            let mut result = execution.run_step(&step)?;
            let is_withheld =
                reserves_ids && execution.withhold_hidden_rowid(&step.statement.sql, &mut result);
            let digest = execution.digest(&result, shows_rowids && !separates_rowid);
            let reported_rowid = rowid(&result).filter(|_| separates_rowid);
            // Without a rowid, libSQL's drivers would report that of the previous insert.
            if is_withheld && let Some(details) = &mut result.details {
                details.last_insert_id = Some(0);
            }
            Ok(StepResult {
                ids: execution.ids().finish_recording(),
                digest,
                rowid: reported_rowid,
                has_effect: !is_query || execution.total_changes() != before,
                result,
            })
        })?;
        if let Some(run) = &mut self.dry_run {
            if result.has_effect {
                run.writes.push((run.transcript.steps().len(), has_failed(&result.result)));
            }
            run.transcript.push(result.record(step));
        }
        Ok(result)
    }

    /// Returns the columns that a statement would have in the open dry run. The statement must not be a PRAGMA.
    ///
    /// # Errors
    /// See [`DryRunError`].
    pub fn dry_run_describe(
        &mut self,
        sql: &str,
        cancel: &CancelFlag,
    ) -> Result<TimedOutcome, DryRunError> {
        let run = self.dry_run.take().ok_or(DryRunError::Closed)?;
        self.continue_dry_run(run, false, cancel, |execution| execution.describe(sql))
    }

    /// Rolls the dry run back, and returns the content of its log entry.
    ///
    /// # Errors
    /// See [`DryRunError`].
    pub fn finish_dry_run(&mut self, cancel: &CancelFlag) -> Result<EntryTransaction, DryRunError> {
        let run = self.dry_run.take().ok_or(DryRunError::Closed)?;
        let (violation, effect) = self.continue_dry_run(run, false, cancel, |execution| {
            Ok((execution.commit_error()?, execution.effect()?))
        })?;
        if let Some(error) = violation {
            return Err(DryRunError::Violation(Box::new(TimedOutcome::failure(error, 0))));
        }
        let DryRun { transcript, writes, .. } = self.dry_run.as_ref().ok_or(DryRunError::Closed)?;
        let transaction = entry_of(transcript, writes, self.base());
        self.end_dry_run().map_err(DryRunError::Local)?;
        self.expected_effect = effect.map(|effect| (transaction.clone(), effect));
        Ok(transaction)
    }

    /// Rolls back the open dry run, if there is one.
    ///
    /// # Errors
    /// A local failure.
    pub fn end_dry_run(&mut self) -> Result<(), LocalError> {
        if self.dry_run.is_none() {
            return Ok(());
        }
        self.session.roll_back().map_err(local)?;
        self.dry_run = None;
        Ok(())
    }

    /// Runs `action` after the statements of the transcript. They are run again if the dry run is not open, and
    /// whenever the [`Plan`] changes. On success the dry run is open afterwards.
    fn continue_dry_run<T>(
        &mut self,
        mut run: DryRun,
        mut compares: bool,
        cancel: &CancelFlag,
        mut action: impl FnMut(&mut Execution<'_>) -> Result<T, Interruption>,
    ) -> Result<T, DryRunError> {
        loop {
            let refused_writes = disk_full::refused_writes();
            let mut collector = Collector::new(self.options.results);
            self.session.steps.set_cancel(Some(cancel.clone()));
            let attempt = run.attempt(&mut self.session, &mut collector, compares, &mut action);
            self.session.steps.set_cancel(None);
            // A virtual table may have turned the interruption into an ordinary result.
            if self.session.steps.has_yielded() {
                self.session.abandon().map_err(|error| DryRunError::Local(local(error)))?;
                return Err(DryRunError::Yielded);
            }
            let halt = match attempt {
                Ok(value) => {
                    self.dry_run = Some(run);
                    return Ok(value);
                }
                Err(halt) => halt,
            };
            self.session.abandon().map_err(|error| DryRunError::Local(local(error)))?;
            let stop = match halt {
                _ if cancel.is_cancelled() => return Err(DryRunError::Interrupted),
                DryRunStop::Mismatch(error) => return Err(error),
                DryRunStop::Interruption(Interruption::Aborted(result)) => {
                    return Err(DryRunError::Aborted(result));
                }
                DryRunStop::Interruption(Interruption::Stop(stop)) => stop,
            };
            match stop {
                // Under another plan, earlier statements may have other results.
                Stop::Retry => compares |= run.plan.statement_savepoints,
                // An internal write hit the page guard.
                Stop::Failed(error)
                    if error.primary() == ffi::SQLITE_FULL
                        && disk_full::refused_writes() == refused_writes
                        && !run.plan.exact_pages =>
                {
                    run.plan.exact_pages = true;
                }
                Stop::Failed(error) => {
                    return Err(DryRunError::Local(local(error)));
                }
            }
        }
    }
}

impl DryRun {
    /// One attempt of [`Writer::continue_dry_run`].
    fn attempt<T>(
        &mut self,
        session: &mut WriterConnection,
        collector: &mut Collector,
        compares: bool,
        action: &mut impl FnMut(&mut Execution<'_>) -> Result<T, Interruption>,
    ) -> Result<T, DryRunStop> {
        let Self { transcript, valid_at, writes, settings, plan, suspended, has_moved_rows } = self;
        let request = request(transcript.session);
        let _rules = Meter::follow(session.rules());
        session.enter_thread();
        if suspended.is_none() {
            session.changes.listen(false);
            session.begin_for_sql()?;
            if !plan.exact_pages {
                session.guard_pages(settings.budget)?;
            }
        }
        let mut execution = Execution::new(session, plan, &request, 0, *settings, Some(collector));
        if let Some(suspended) = suspended.take() {
            execution = execution.resume(suspended);
        } else {
            execution.begin_transaction()?;
            *has_moved_rows = replay(&mut execution, transcript, compares, *valid_at, writes)?;
        }
        let value = action(&mut execution)?;
        check_order(&mut execution, transcript)?;
        *suspended = Some(execution.suspend());
        Ok(value)
    }
}

/// Runs transaction `number` of an entry, inside the entry's SQLite transaction. If a statement
/// does not end as in the dry run, the entry has no effect.
pub(crate) fn run_transaction(
    session: &mut WriterConnection,
    plan: &mut Plan,
    transaction: &EntryTransaction,
    number: usize,
    settings: Settings,
    expected_effect: Option<u64>,
) -> Result<Vec<RequestOutcome>, Stop> {
    let request = request(transaction.session);
    let mut execution = Execution::new(session, plan, &request, number, settings, None);
    execution.ids().begin(&transaction.floors, Some(transaction.id));
    let mut run = || {
        execution.begin_transaction()?;
        for (step, failed) in &transaction.steps {
            let result = execution.run_step(step)?;
            if has_failed(&result) != *failed {
                return Err(Interruption::Aborted(Box::new(result)));
            }
        }
        if let Some(expected) = expected_effect
            && let Some(effect) = execution.effect()?
        {
            debug_assert_eq!(
                effect, expected,
                "the entry differs from its dry run: {transaction:?}"
            );
        }
        execution.commit_transaction()
    };
    let result = match run() {
        Ok(()) => return Ok(vec![RequestOutcome::default()]),
        Err(Interruption::Stop(stop)) => return Err(stop),
        Err(Interruption::Aborted(result)) => result,
    };
    match &result.outcome {
        Outcome::Error(error) => plan.fail(error.kind, &error.message),
        _ => plan.fail(rq_sql::ErrorKind::Other, "a statement that had failed would now succeed"),
    }
    Err(Stop::Retry)
}

pub(super) fn request(session: SessionState) -> EntryRequest {
    EntryRequest { mode: Mode::Session(session), transaction: false, statements: Vec::new() }
}

fn local(error: SqliteError) -> LocalError {
    error.into_local("running a transaction")
}
