//! Handles the calls of concurrent transactions on the leader.
//!
//! A statement revalidates its transaction on the last applied state, without the write lock. It
//! waits for a turn (`turns`) only if another writer holds that lock, or if it must reserve IDs
//! while an ordinary write is in flight. A commit always waits for a turn (`group`).

use std::{
    sync::{Arc, OnceLock, atomic::Ordering},
    time::Duration,
};

use rq_sql::Rights;
use rq_sqlite::{CancelFlag, DryRunError, Writer};
use tokio::time::{Instant, sleep};

use super::{
    Transactions,
    error::SessionError,
    leader::{WriterContext, WriterOutcome, advance},
    protocol::{Action, ConcurrentCall, LeaderCall, Reply},
    short_calls,
    writer_use::InterruptOnDrop,
};
use crate::{Error, base::observe::shapes::Shape};

/// A transaction whose statements need more VM steps together continues under the write lock.
pub(super) const STEPS_MAX: u64 = 250_000;

/// The same limit for the work within steps. This is the cost of storing 8 MiB.
pub(super) const COST_MAX: u64 = 64 << 20;

/// A call that occupies the writer for this long is preempted. A lower limit would send
/// transactions to the lock whenever the machine is busy.
const TIME_MAX: Duration = Duration::from_millis(500);

/// How many calls may be queued for the writer, where they delay the next entry.
pub(crate) const QUEUED_CALLS_MAX: usize = 4;

impl Transactions {
    /// Handles an admitted call. Dropping the future is safe at any point.
    pub(super) async fn serve_concurrent(
        self: &Arc<Self>,
        call: LeaderCall,
        ConcurrentCall { needs_confirmation, tag, wait }: ConcurrentCall,
        rights: Rights,
        shape: Option<&Shape>,
    ) -> Result<Reply, SessionError> {
        let arrival = self.freshness.now();
        if let Some(wait) = wait {
            let keys: Vec<_> = wait.shape_queue.into_iter().chain([wait.values_queue]).collect();
            let waits = &self.base.metrics.transactions.conflict_waits;
            if !self.queues.join(call.id, &keys, waits).await || wait.takes_lock {
                return Ok(Reply::TakeLock);
            }
        }
        if let Action::Run(step) = &call.action
            && !call.releases_lock
            && self.starvation.claims_lock(&step.statement)
        {
            return Ok(Reply::TakeLock);
        }
        // In a queue, the commits of the earlier transactions are usually the confirmation.
        let needs_confirmation = needs_confirmation && !self.freshness.covers(arrival);
        self.writes.hosting.before_write().await;
        let applied = self.state.progress.applied();
        // A follower can apply an entry before the leader does.
        let is_behind = call.valid_at.is_some_and(|index| index > applied.index);
        if needs_confirmation || is_behind || applied.term != self.replication.consensus.term() {
            self.confirm_leadership().await?;
        }
        if call.action == Action::Commit {
            let (Some(transcript), Some(tag)) = (call.transcript, tag) else {
                return Err(Error::internal("the commit lacks its transcript or tag").into());
            };
            return self.commit_in_group(transcript, call.valid_at, tag, rights).await;
        }
        let mut outcome = self.advance_without_lock(&call, &rights, shape).await?;
        if matches!(outcome, Ok(WriterOutcome::NeedsTurn | WriterOutcome::Unprepared)) {
            let _turn = self.wait_for_turn().await?;
            outcome = self.advance_without_lock(&call, &rights, shape).await?;
            if matches!(outcome, Ok(WriterOutcome::Unprepared)) {
                return self.reply_to(outcome).await;
            }
        }
        match outcome {
            Err(DryRunError::Yielded) => Ok(Reply::TakeLock),
            outcome => self.reply_to(outcome).await,
        }
    }

    /// Executes a short call on this async worker; `None` if it must go to the applier's thread.
    fn advance_short_call(
        &self,
        call: &LeaderCall,
        shape: Option<&Shape>,
        context: &WriterContext,
    ) -> Option<Result<WriterOutcome, DryRunError>> {
        // No call overtakes a queued one, so the workers cannot keep the writer from the applier.
        let has_queue = self.writer_queue.available_permits() < QUEUED_CALLS_MAX;
        if has_queue || !short_calls::is_short_without_lock(call, shape) {
            return None;
        }
        let outcome = self.try_advance(call, context, |writer| {
            !self.lock.is_held_outside_turns() && short_calls::is_dry_run_small(writer)
        })?;
        if let Err(DryRunError::Yielded) = outcome {
            shape?.is_long.store(true, Ordering::Relaxed);
            return None;
        }
        Some(outcome)
    }

    async fn advance_without_lock(
        &self,
        call: &LeaderCall,
        rights: &Rights,
        shape: Option<&Shape>,
    ) -> Result<Result<WriterOutcome, DryRunError>, Error> {
        if self.lock.is_held_outside_turns() {
            return Ok(Ok(WriterOutcome::NeedsTurn));
        }
        // A request with many short statements must not keep its async worker.
        tokio::task::coop::consume_budget().await;
        let interrupter = InterruptOnDrop(CancelFlag::new());
        let context = self.writer_context(&interrupter, rights);
        if let Some(outcome) = self.advance_short_call(call, shape, &context) {
            return Ok(outcome);
        }
        let place = Arc::clone(&self.writer_queue).acquire_owned().await;
        let call = call.clone();
        let started_at = Arc::new(OnceLock::new());
        let start = Arc::clone(&started_at);
        let work = move |writer: &mut Writer| {
            let _place = place;
            // The call would destroy the dry run of a holder that has arrived meanwhile.
            if context.lock.is_held_outside_turns() {
                return Ok(WriterOutcome::NeedsTurn);
            }
            start.get_or_init(Instant::now);
            writer.with_step_allowance(STEPS_MAX, |writer| advance(writer, call, &context))
        };
        let preemption = async {
            while started_at.get().is_none_or(|start| start.elapsed() < TIME_MAX) {
                sleep(TIME_MAX).await;
            }
        };
        tokio::select! {
            biased;
            outcome = self.state.engine.applier.borrow_writer(work) => outcome.ok_or(Error::ShuttingDown),
            () = preemption => Ok(Err(DryRunError::Yielded)),
        }
    }
}
