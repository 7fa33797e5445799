//! Handles the calls of concurrent transactions on the leader.
//!
//! A statement revalidates its transaction on the last applied state, without the write lock. It
//! waits for a turn (`turns`) only if another writer holds that lock, or if it must reserve IDs
//! while an ordinary write is in flight. A commit always waits for a turn (`group`).

use std::{
    sync::{Arc, OnceLock},
    time::Duration,
};

use rq_sqlite::{CancelFlag, DryRunError, Writer};
use tokio::time::{Instant, sleep};

use super::{
    Transactions,
    error::SessionError,
    leader::{WriterOutcome, advance},
    protocol::{Action, ConcurrentCall, LeaderCall, Reply},
    writer_use::InterruptOnDrop,
};
use crate::Error;

/// A transaction whose statements need more VM steps together continues under the write lock.
pub(super) const STEPS_MAX: u64 = 250_000;

/// The same limit for the work within steps. This is the cost of storing 8 MiB.
const COST_MAX: u64 = 64 << 20;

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
        ConcurrentCall { is_first, tag }: ConcurrentCall,
    ) -> Result<Reply, SessionError> {
        self.writes.leases.wait_until_reconnected().await;
        let applied = self.state.progress.applied();
        if is_first || applied.term != self.replication.consensus.term() {
            self.confirm_leadership().await?;
        }
        if call.action == Action::Commit {
            let (Some(transcript), Some(tag)) = (call.transcript, tag) else {
                return Err(
                    Error::Request("the commit lacks its transcript or tag".to_owned()).into()
                );
            };
            return self.commit_in_group(transcript, tag).await;
        }
        let mut outcome = self.advance_without_lock(call.clone()).await?;
        if matches!(outcome, Ok(WriterOutcome::NeedsTurn | WriterOutcome::Unprepared)) {
            let _turn = self.wait_for_turn().await?;
            outcome = self.advance_without_lock(call).await?;
            if matches!(outcome, Ok(WriterOutcome::Unprepared)) {
                return self.reply_to(outcome).await;
            }
        }
        match outcome {
            Err(DryRunError::Yielded) => Ok(Reply::TakeLock),
            outcome => self.reply_to(outcome).await,
        }
    }

    async fn advance_without_lock(
        &self,
        call: LeaderCall,
    ) -> Result<Result<WriterOutcome, DryRunError>, Error> {
        if self.lock.is_held_outside_turns() {
            return Ok(Ok(WriterOutcome::NeedsTurn));
        }
        let place = Arc::clone(&self.writer_queue).acquire_owned().await;
        let interrupter = InterruptOnDrop(CancelFlag::new());
        let context = self.writer_context(&interrupter);
        let started_at = Arc::new(OnceLock::new());
        let start = Arc::clone(&started_at);
        let work = move |writer: &mut Writer| {
            let _place = place;
            // The call would destroy the dry run of a holder that has arrived meanwhile.
            if context.lock.is_held_outside_turns() {
                return Ok(WriterOutcome::NeedsTurn);
            }
            start.get_or_init(Instant::now);
            let outcome =
                writer.with_step_allowance(STEPS_MAX, |writer| advance(writer, call, &context))?;
            if matches!(outcome, WriterOutcome::Reply(_)) && writer.last_cost() > COST_MAX {
                return Err(DryRunError::Yielded);
            }
            Ok(outcome)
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
