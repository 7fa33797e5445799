//! Handles the calls of interactive transactions on the leader.

use std::{
    sync::Arc,
    time::{Duration, Instant},
};

use rq_recorder::Ending;
use rq_security::{Access, Credentials};
use rq_sql::{ErrorKind, Outcome, Rights};
use rq_sqlite::{
    CancelFlag, Conflict, ConflictKind, DryRunError, EntryTransaction, LocalKind, Readers,
    StepResult, Writer, versioned_extensions,
};

use rq_storage::Execution;

use super::{
    Transactions,
    concurrent::COST_MAX,
    error::{self, SessionError, StatementError},
    grants::{check_action, check_transcript},
    lock::{AbortReason, Claimant, LockUseGuard, WriteLock},
    protocol::{Action, DryRunPosition, LeaderCall, Reply, Stamp},
    short_calls,
    starvation::AttemptedStatements,
    writer_use::{InterruptOnDrop, WriterUse},
};
use crate::{
    Error, Level, Request,
    base::{
        command::{Stamper, Work},
        observe::{
            metrics::Metrics,
            shapes::{Shape, explain_step_limit},
        },
    },
    serving::{
        admission::lock_queue::LockOrder,
        read::{LongEntryPolicy, ROUND_TIMEOUT},
        write::disk_admission::{ClusterSpace, SpaceUse},
    },
};

/// How often a running statement checks whether it keeps a committed entry from being applied.
const PREEMPTION_INTERVAL: Duration = Duration::from_millis(100);

/// How long an idle transaction keeps its IDs if its own timeout is longer, or turned off.
const RESERVATION_MAX: Duration = Duration::from_secs(3600);

/// The outcome of running a transaction's call on the writer connection.
pub(super) enum WriterOutcome {
    Reply(Reply),
    Error(SessionError),
    /// The dry run is rolled back, and this entry must be proposed to commit it.
    Propose(EntryTransaction),
    /// The writer does not have the rules or the extensions of the next entry yet.
    Unprepared,
    /// Nothing was done, because a concurrent transaction must wait for other writers.
    NeedsTurn,
}

/// The inputs that [`advance`] needs.
pub(super) struct WriterContext {
    pub(super) lock: Arc<WriteLock>,
    cancel: CancelFlag,
    rights: Rights,
    readers: Readers,
    /// The rules of the next entry.
    rules: u32,
    /// A transaction that has been revalidated for this long in total is aborted instead of revalidated again.
    revalidation_max: Duration,
    space: Arc<ClusterSpace>,
    writer_use: Arc<WriterUse>,
    stamper: Arc<Stamper>,
    metrics: Arc<Metrics>,
}

impl Transactions {
    /// Handles a call. Dropping the future is safe at any point.
    pub(crate) async fn serve(
        self: &Arc<Self>,
        call: LeaderCall,
        credentials: Option<&Credentials>,
    ) -> Result<Reply, SessionError> {
        let rights = self.base.authorize(credentials, Access::READ_WRITE, "Request").await?;
        let _unsettled =
            (call.action == Action::Commit).then(|| self.writes.admission.unsettled.add());
        self.writes.wait_for_handover(None).await;
        self.writes.admit_as(|| match &call.action {
            Action::Run(step) => SpaceUse::of([&step.statement]),
            // A commit is admitted again when its statements are known.
            Action::Lock | Action::Describe(_) | Action::Commit => SpaceUse::Neutral,
        })?;
        self.writes.kind.check_accepts_sql()?;
        self.base.options.check_own_database()?;
        let id = call.id;
        self.renew_reservations(&call);
        self.queues.renew(id);
        let statements = match &call.action {
            Action::Run(step) => std::slice::from_ref(&step.statement),
            Action::Lock | Action::Describe(_) | Action::Commit => &[],
        };
        let shapes = self.writes.shapes.of(statements);
        let texts = self.writes.shapes.slow.texts(statements);
        let attempt = AttemptedStatements::of(&call);
        let reply = match call.concurrent {
            Some(concurrent) => {
                let shape = shapes.first().map(Arc::as_ref);
                Box::pin(self.serve_concurrent(call, concurrent, rights, shape)).await
            }
            None => self.serve_locking(call, credentials, &rights, shapes.first()).await,
        };
        if let Ok(Reply::Done(_, Some(StepResult { result, .. }))) = &reply {
            self.writes.count(&shapes, texts, std::slice::from_ref(result));
        }
        if let (Ok(Reply::Conflict(_, position)), Some(attempt)) = (&reply, &attempt) {
            self.count_loss(attempt, *position);
        }
        if let Ok(Reply::Committed(_) | Reply::Conflict(..)) | Err(SessionError::Aborted(_)) = reply
        {
            self.queues.leave(id);
            self.state.engine.readers.id_reservations().release(id);
        }
        reply
    }

    /// Keeps the caller's reserved IDs for as long as its transaction may stay idle.
    fn renew_reservations(&self, call: &LeaderCall) {
        // Only a call with a transcript can begin a dry run, which reads the reservations.
        let Some(transcript) = &call.transcript else { return };
        let reservations = self.state.engine.readers.id_reservations();
        let now = tokio::time::Instant::now().into_std();
        if transcript.reserves_ids {
            reservations
                .renew(call.id, now + self.base.options.transactions.idle.min(RESERVATION_MAX));
        }
        reservations.expire(now);
    }

    async fn serve_locking(
        &self,
        call: LeaderCall,
        credentials: Option<&Credentials>,
        rights: &Rights,
        shape: Option<&Arc<Shape>>,
    ) -> Result<Reply, SessionError> {
        let LeaderCall { id, releases_lock, .. } = call;
        let user = credentials.map(|it| it.username().to_owned());
        let claimant = Claimant { id, user: user.clone(), node: call.node.clone() };
        let _in_use = self.take_lock(claimant, LockOrder::Transaction).await?;
        // After a handover, only the new leader's lock keeps other writes away.
        if !self.replication.consensus.leads() {
            self.lock.release(id);
            return Err(self.replication.consensus.not_leader(&self.base.identity).into());
        }
        if call.holds_lock {
            self.lock.lift_limits(id);
        }
        // The first directory may have been created while this call waited for the lock.
        self.writes.kind.check_accepts_sql().inspect_err(|_| self.lock.release(id))?;
        if let Some(shape) = shape {
            self.lock.add_statement(id, shape);
        }
        let interrupter = self.writer_use.begin(id, user, shape.cloned());
        let reply = self.run(call, rights, shape.map(Arc::as_ref), interrupter).await;
        let keeps_lock = match &reply {
            Ok(Reply::SendTranscript | Reply::TakeLock | Reply::Rebased(_)) => true,
            Ok(Reply::Done(..)) | Err(SessionError::Statement(_)) => !releases_lock,
            Ok(Reply::Committed(_) | Reply::Conflict(..))
            | Err(SessionError::Aborted(_) | SessionError::Node(_)) => false,
        };
        if !keeps_lock {
            self.lock.release(id);
        }
        reply
    }

    /// Releases the write lock, the IDs and the dry run of a transaction that has ended.
    pub(crate) async fn release_here(&self, id: u64) {
        self.state.engine.readers.id_reservations().release(id);
        self.queues.leave(id);
        self.writer_use.interrupt(id);
        self.lock.release(id);
        let end = move |writer: &mut Writer| {
            if writer.dry_run().is_some_and(|transcript| transcript.id == id) {
                // After a failure the next entry tries again, and reports it.
                drop(writer.end_dry_run());
            }
        };
        self.state.engine.applier.borrow_writer(end).await;
    }

    /// Takes the write lock, unless the claimant has it already. All acknowledged writes are applied here afterwards.
    pub(crate) async fn take_lock(
        &self,
        claimant: Claimant,
        order: LockOrder,
    ) -> Result<LockUseGuard<'_>, SessionError> {
        self.writes.hosting.before_write().await;
        let holds = &self.writes.batcher.holds;
        let limits = self.base.options.transactions;
        let id = claimant.id;
        // A script that is being loaded would be rejected if this transaction committed meanwhile.
        if holds.is_held() {
            self.lock.release(id);
            holds.wait_until_released(limits.lock_wait).await?;
        }
        if let Some(in_use) = self.lock.enter(id) {
            return Ok(in_use);
        }
        let mut in_use = None;
        if self.lock.abort_reason(id).is_none() {
            in_use = self.wait_for_lock(claimant, order).await?;
        }
        let Some(abort) = self.lock.abort_reason(id) else {
            return in_use.ok_or_else(|| error::lock_timeout(limits.lock_wait));
        };
        self.lock.release(id);
        Err(match abort {
            AbortReason::HeldTooLong => error::held_too_long(limits.lock_hold),
            AbortReason::HeldBeyondIdleLimit => error::held_beyond_idle_limit(limits.idle),
            AbortReason::Operator => error::aborted_by_operator(),
        })
    }

    /// Acquires the write lock, and confirms that this node has every write that was acknowledged before this call.
    async fn wait_for_lock(
        &self,
        claimant: Claimant,
        order: LockOrder,
    ) -> Result<Option<LockUseGuard<'_>>, Error> {
        let arrival = self.freshness.now();
        // In a queue, the commits of the earlier transactions are usually the confirmation.
        if !self.lock.has_waiting_transaction() {
            self.confirm_leadership().await?;
        }
        self.lock.admit_waiter()?;
        let confirmation = async {
            if self.freshness.covers(arrival) {
                Ok(())
            } else {
                Box::pin(self.confirm_leadership()).await
            }
        };
        self.lock.acquire_if(claimant, order, confirmation).await
    }

    pub(super) async fn confirm_leadership(&self) -> Result<(), Error> {
        let barrier = Request::query(Vec::new(), Level::Linearizable, Rights::Unrestricted);
        let barrier = Request { linearizable_timeout: ROUND_TIMEOUT, ..barrier };
        let proof = self.reads.locate(&barrier, ROUND_TIMEOUT, LongEntryPolicy::Wait);
        let confirmed = self.freshness.confirm_by(proof).await;
        confirmed.map(drop).map_err(|error| self.explain_timeout(error))
    }

    /// Executes a call on this async worker; `None` if the call must go to the applier's thread.
    fn advance_here(
        &self,
        call: &LeaderCall,
        shape: Option<&Shape>,
        context: &WriterContext,
    ) -> Option<Result<WriterOutcome, DryRunError>> {
        if !self.short_calls.admit(call, shape) {
            return None;
        }
        self.try_advance(call, context, |writer| short_calls::is_ready(writer, call))
    }

    /// Executes a call on this async worker, if the writer is free and `is_ready`.
    pub(super) fn try_advance(
        &self,
        call: &LeaderCall,
        context: &WriterContext,
        is_ready: impl FnOnce(&Writer) -> bool,
    ) -> Option<Result<WriterOutcome, DryRunError>> {
        let engine = &self.state.engine;
        let _permit = match self.base.environment.execution {
            Execution::Threads => Some(engine.permits.try_take()?),
            Execution::Inline => None,
        };
        engine.applier.try_with_writer(|writer| {
            is_ready(writer).then(|| {
                writer.with_step_allowance(0, |writer| advance(writer, call.clone(), context))
            })
        })?
    }

    /// Executes the action of a call that holds the write lock.
    async fn run(
        &self,
        call: LeaderCall,
        rights: &Rights,
        shape: Option<&Shape>,
        interrupter: InterruptOnDrop,
    ) -> Result<Reply, SessionError> {
        // A request with thousands of short statements must not keep its async worker.
        tokio::task::coop::consume_budget().await;
        let context = self.writer_context(&interrupter, rights);
        let (id, start) = (call.id, tokio::time::Instant::now());
        let advance = if let Some(advance) = self.advance_here(&call, shape, &context) {
            advance
        } else {
            let is_statement = matches!(call.action, Action::Run(_));
            let work = move |writer: &mut Writer| advance(writer, call, &context);
            tokio::select! {
                biased;
                advance = self.state.engine.applier.borrow_writer(work) => advance.ok_or(Error::ShuttingDown)?,
                index = self.blocked_entry() => {
                    drop(interrupter);
                    self.state.progress.wait_applied(index, ROUND_TIMEOUT).await?;
                    return Ok(Reply::SendTranscript);
                }
                // Returning drops the interrupter, which stops the statement.
                () = self.lock.abort_at_hold_limit(id), if is_statement => {
                    return Err(error::held_too_long(self.base.options.transactions.lock_hold));
                }
            }
        };
        self.short_calls.add_time(id, start.elapsed());
        // A proposed commit cannot be interrupted, and is reported as an entry if it is slow.
        drop(interrupter);
        if let Err(DryRunError::Yielded) = advance {
            self.short_calls.record_long(id, shape);
            return Ok(Reply::SendTranscript);
        }
        self.reply_to(advance).await
    }

    pub(super) fn writer_context(
        &self,
        interrupter: &InterruptOnDrop,
        rights: &Rights,
    ) -> WriterContext {
        WriterContext {
            lock: Arc::clone(&self.lock),
            cancel: interrupter.0.clone(),
            rights: rights.clone(),
            readers: self.state.engine.readers.clone(),
            rules: self.replication.consensus.rules(),
            revalidation_max: self.base.options.transactions.lock_hold,
            space: Arc::clone(&self.writes.space),
            writer_use: Arc::clone(&self.writer_use),
            stamper: Arc::clone(&self.stamper),
            metrics: Arc::clone(&self.base.metrics),
        }
    }

    /// Does what the writer's outcome calls for, and returns the response.
    pub(super) async fn reply_to(
        &self,
        outcome: Result<WriterOutcome, DryRunError>,
    ) -> Result<Reply, SessionError> {
        match outcome {
            Ok(WriterOutcome::Reply(reply)) => Ok(reply),
            Ok(WriterOutcome::Error(error)) => Err(error),
            Ok(WriterOutcome::Propose(transaction)) => self.propose(transaction).await,
            Ok(WriterOutcome::Unprepared) => {
                let empty = rq_sqlite::EntryRequest {
                    mode: rq_sqlite::Mode::Execute,
                    transaction: false,
                    statements: Vec::new(),
                };
                self.writes.batcher.propose_locked(Work::Batch(vec![empty]), 0).await?;
                Ok(Reply::SendTranscript)
            }
            Ok(WriterOutcome::NeedsTurn) => Ok(Reply::SendTranscript),
            Err(error) => self.reply_to_failure(error),
        }
    }

    /// The response to a failed dry run. That to a conflict tells the coordinator its statement.
    pub(super) fn reply_to_failure(&self, error: DryRunError) -> Result<Reply, SessionError> {
        let DryRunError::Conflict(Conflict { step, .. }) = error else {
            return Err(self.failure_of(error));
        };
        match self.failure_of(error) {
            SessionError::Aborted(error) => Ok(Reply::Conflict(error, step)),
            error => Err(error),
        }
    }

    /// Records why a dry run has failed, and returns the client's error.
    fn failure_of(&self, error: DryRunError) -> SessionError {
        match error {
            DryRunError::Conflict(Conflict { kind, sql, .. }) => {
                self.writes.shapes.count_conflict(&sql);
                match kind {
                    ConflictKind::Result => error::conflict(),
                    ConflictKind::Rowid => error::rowid_changed(),
                    ConflictKind::ReservedId => error::id_taken(),
                    ConflictKind::UnreservedRowid => error::unreserved_rowid_changed(),
                    ConflictKind::IdOrder(table, violation) => error::overtaken(&table, &violation),
                }
            }
            DryRunError::Closed | DryRunError::Yielded => error::conflict(),
            DryRunError::Violation(error) => SessionError::Statement(StatementError::of(*error)),
            // In every other case of an interruption, nobody waits for the reply.
            DryRunError::Interrupted => error::aborted_by_operator(),
            DryRunError::Aborted(mut result) => {
                if let Outcome::Error(error) = &mut result.outcome {
                    explain_step_limit(error, || false);
                }
                SessionError::Aborted(StatementError::of(*result))
            }
            DryRunError::Local(fault) => {
                self.state.engine.durability.record_failure(&fault);
                match fault.kind {
                    LocalKind::DiskFull => self.state.health.disk_full().into(),
                    _ => Error::local(&fault).into(),
                }
            }
        }
    }

    /// Waits until a committed entry needs the writer, and returns its index. Membership changes and barriers do not
    /// take the write lock. They end the dry run in any case, and linearizable reads wait for them.
    async fn blocked_entry(&self) -> u64 {
        loop {
            tokio::time::sleep(PREEMPTION_INTERVAL).await;
            let index = self.replication.consensus.view().commit_index;
            if index > self.state.progress.applied().index {
                return index;
            }
        }
    }

    async fn propose(&self, transaction: EntryTransaction) -> Result<Reply, SessionError> {
        self.writes.admit_as(|| SpaceUse::of_transaction(&transaction))?;
        let sizes =
            transaction.steps.iter().map(|(step, _)| crate::base::command::size(&step.statement));
        let bytes = sizes.sum();
        let base = transaction.base;
        let id = transaction.id;
        let proposal = self.writes.batcher.propose_locked(Work::Transaction(transaction), bytes);
        let entry = self.freshness.confirm_by(proposal).await?;
        let follows_base = entry.index == base + 1;
        debug_assert!(
            follows_base || entry.outcome.error.is_some(),
            "a commit takes effect only after its base"
        );
        match entry.outcome.error {
            None => {
                self.lock.release_as(id, Ending::Committed);
                self.writes.hosting.wait_until_visible(entry.index).await;
                Ok(Reply::Committed(None))
            }
            Some(_) if !follows_base => Ok(Reply::SendTranscript),
            Some(error) => {
                // The result code of a failed statement would suggest that the transaction continues.
                let is_cancelled = error.kind == ErrorKind::Cancelled;
                let kind = if is_cancelled { ErrorKind::Cancelled } else { ErrorKind::Other };
                Err(SessionError::Aborted(StatementError::new(kind, error.message)))
            }
        }
    }
}

/// Opens the dry run of a call if necessary, and executes the call's action.
pub(super) fn advance(
    writer: &mut Writer,
    mut call: LeaderCall,
    context: &WriterContext,
) -> Result<WriterOutcome, DryRunError> {
    let WriterContext { lock, cancel, rights, readers, writer_use, stamper, .. } = context;

    // If the user's grants have changed, the earlier statements must be checked again.
    if writer_use.have_rights_changed(rights) && rights.grants().is_some() {
        writer.end_dry_run().map_err(DryRunError::Local)?;
    }
    if writer.dry_run().is_none_or(|open| open.fingerprint() != call.fingerprint)
        && let Some(outcome) = begin_dry_run(writer, &mut call, context)?
    {
        return Ok(outcome);
    }
    let session = writer.dry_run().ok_or(DryRunError::Closed)?.session;
    if let Err(error) = check_action(readers, rights, session, &call.action) {
        return Ok(WriterOutcome::Error(error));
    }

    let mut stamp = None;
    let result = match call.action {
        Action::Run(mut step) => {
            // The caller's clock was read before the wait for the lock.
            step = stamper.step(step.statement);
            step.clock_ms = step.clock_ms.max(writer.last_clock_ms());
            stamp = Some(Stamp { clock_ms: step.clock_ms, seed: step.seed });
            let result = writer.dry_run_step(step, cancel)?;
            if !result.ids.is_empty()
                && !writer.id_reservations().reserve_if(call.id, &result.ids, || !lock.is_shared())
            {
                writer.end_dry_run().map_err(DryRunError::Local)?;
                return Ok(WriterOutcome::NeedsTurn);
            }
            Some(result)
        }
        Action::Describe(sql) => {
            let result = writer.dry_run_describe(&sql, cancel)?;
            Some(StepResult { result, digest: 0, rowid: None, has_effect: false, ids: Vec::new() })
        }
        Action::Commit if call.valid_at == Some(writer.base()) => {
            return writer.finish_dry_run(cancel).map(WriterOutcome::Propose);
        }
        Action::Commit => return Ok(WriterOutcome::Reply(Reply::Rebased(position(writer)))),
        Action::Lock => None,
    };
    if call.concurrent.is_some() && writer.last_cost() > COST_MAX {
        return Err(DryRunError::Yielded);
    }
    Ok(WriterOutcome::Reply(Reply::Done(DryRunPosition { stamp, ..position(writer) }, result)))
}

/// Runs the transcript of a call. Returns the outcome of the call if that is not possible.
fn begin_dry_run(
    writer: &mut Writer,
    call: &mut LeaderCall,
    context: &WriterContext,
) -> Result<Option<WriterOutcome>, DryRunError> {
    let WriterContext { cancel, rules, revalidation_max, writer_use, stamper, metrics, .. } =
        context;
    if !writer.can_dry_run(*rules, versioned_extensions()) {
        return Ok(Some(WriterOutcome::Unprepared));
    }
    let Some(transcript) = call.transcript.take() else {
        return Ok(Some(WriterOutcome::Reply(Reply::SendTranscript)));
    };
    if !call.holds_lock && writer_use.revalidation_time(call.id) >= *revalidation_max {
        return Ok(Some(WriterOutcome::Error(error::revalidated_too_long(*revalidation_max))));
    }
    if let Err(error) = check_transcript(&context.readers, &context.rights, &transcript) {
        return Ok(Some(WriterOutcome::Error(error)));
    }

    let revalidates = call.valid_at.is_some_and(|index| index != writer.base());
    metrics.transactions.revalidations.add(revalidates.into());
    // The commit of a concurrent transaction is validated again, with the current free space.
    let disk = context.space.allowance(call.concurrent.is_some());
    let settings = stamper.settings(&disk);
    writer.limit_trials(disk.space);

    let start = Instant::now();
    writer.begin_dry_run(transcript, call.valid_at, settings, cancel)?;
    if call.concurrent.is_none() {
        writer_use.add_revalidation(call.id, start.elapsed());
    }
    Ok(None)
}

fn position(writer: &Writer) -> DryRunPosition {
    let floors = writer.dry_run().map(|transcript| transcript.floors.clone()).unwrap_or_default();
    DryRunPosition { base: writer.base(), floors, counters: writer.counters(), stamp: None }
}
