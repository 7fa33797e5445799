//! Runs batches: evaluates conditions, and recognizes the steps with which clients express one atomic transaction.
//!
//! Such steps are BEGIN, statements and COMMIT, each on condition that the one before succeeded, and a ROLLBACK on
//! condition that COMMIT did not. They run as one request that shares group commit and takes no write lock. All other
//! steps run one by one.
//!
//! Clients take the error of any step for a rollback. So such a request commits only if its results are small, and
//! these are then delivered regardless of the limits of the response.

use rq_node::{AtomicOutcome, Begin, Intent, SessionStatement, StatementOutput};

use crate::{
    failure::HranaError,
    request::{BatchStep, Condition},
    runner::{Runner, Sink},
};

/// The maximum size of the SQL of an atomic batch. Stored texts can make it much larger than its request.
const ATOMIC_BYTES_MAX: usize = 256 << 20;

/// Receives the outcomes of a batch's steps, in order.
pub(crate) trait StepOutput {
    /// Whether rows are passed on as they are read.
    const STREAMS: bool = false;

    /// Returns a sink for the rows of a step that is about to run.
    fn sink(&mut self, _step: usize) -> Option<Sink> {
        None
    }

    /// Whether the response is within its limits so far.
    fn is_within_limits(&mut self) -> bool;

    /// Sets whether results are accepted beyond the limits of the response.
    fn waive_limits(&mut self, waives: bool);

    /// Receives the result of a step.
    ///
    /// # Errors
    /// The result does not fit, so that the step fails.
    fn result(&mut self, step: usize, executed: &StatementOutput) -> Result<(), HranaError>;

    /// Receives the error of a step.
    fn failure(&mut self, step: usize, failure: &HranaError);
}

/// Consecutive steps of a batch that form one transaction.
struct AtomicBatch {
    begin: usize,
    /// The statements between BEGIN and COMMIT.
    statements: Vec<SessionStatement>,
    writes: bool,
}

/// A batch that is running.
struct BatchRun<'a, O> {
    steps: &'a [BatchStep],
    succeeded: Vec<bool>,
    output: &'a mut O,
}

/// Runs a batch.
pub(crate) async fn run<O: StepOutput>(
    runner: &mut Runner<'_>,
    steps: &[BatchStep],
    output: &mut O,
) {
    let mut progress = BatchRun { steps, succeeded: vec![false; steps.len()], output };
    let mut index = 0;
    while let Some(step) = steps.get(index) {
        let is_met =
            |condition| condition_holds(condition, &progress.succeeded, runner.is_autocommit());
        if step.condition.as_ref().is_none_or(is_met) {
            // A large read must not be collected for a client that takes rows as they come.
            if let Some(atomic) = atomic(runner, steps, index).filter(|it| it.writes || !O::STREAMS)
                && progress.output.is_within_limits()
                && let Some(next) = progress.run_atomically(runner, atomic).await
            {
                index = next;
                continue;
            }
            let outcome = runner.execute(&step.stmt, progress.output.sink(index)).await;
            progress.report(index, outcome);
        }
        index += 1;
    }
}

impl<O: StepOutput> BatchRun<'_, O> {
    fn report(&mut self, step: usize, outcome: Result<StatementOutput, HranaError>) {
        match outcome.and_then(|executed| self.output.result(step, &executed)) {
            Ok(()) => self.succeeded[step] = true,
            Err(failure) => self.output.failure(step, &failure),
        }
    }

    /// Runs a transaction, reports its steps as if they had run one by one, and returns the index of the next step.
    /// Returns `None` if nothing was done, and the steps must run one by one.
    async fn run_atomically(
        &mut self,
        runner: &mut Runner<'_>,
        atomic: AtomicBatch,
    ) -> Option<usize> {
        let AtomicBatch { begin, statements, writes } = atomic;
        let commit = begin + statements.len() + 1;
        let results = match runner.execute_atomically(statements, writes).await {
            Ok(AtomicOutcome::Results(results)) => results,
            Ok(AtomicOutcome::RunSeparately) => return None,
            // Clients report the error of the first step that has no result.
            Err(failure) => {
                self.report(begin, Err(failure));
                return Some(commit + 1);
            }
        };
        self.report(begin, Ok(StatementOutput::default()));
        self.output.waive_limits(writes && results.iter().all(Result::is_ok));
        let results = results.into_iter().chain([Ok(StatementOutput::default())]);
        for (step, mut result) in (begin + 1..=commit).zip(results) {
            if let Some(executed) =
                result.as_mut().ok().filter(|_| !self.steps[step].stmt.want_rows)
            {
                executed.rows.rows.clear();
            }
            self.report(step, result.map_err(|error| runner.context.failure(error)));
            if !self.succeeded[step] {
                // The step after COMMIT is the ROLLBACK.
                self.report(commit + 1, Ok(StatementOutput::default()));
                break;
            }
        }
        self.output.waive_limits(false);
        Some(commit + 2)
    }
}

fn condition_holds(condition: &Condition, succeeded: &[bool], is_autocommit: bool) -> bool {
    let is_met = |operand: &Condition| condition_holds(operand, succeeded, is_autocommit);
    match condition {
        Condition::Ok(step) => succeeded[*step],
        Condition::Not(operand) => !is_met(operand),
        Condition::And(operands) => operands.iter().all(is_met),
        Condition::Or(operands) => operands.iter().any(is_met),
        Condition::IsAutocommit => is_autocommit,
    }
}

/// Recognizes a transaction that begins at step `begin`.
fn atomic(runner: &Runner<'_>, steps: &[BatchStep], begin: usize) -> Option<AtomicBatch> {
    if !runner.is_autocommit() || steps.len() < begin + 4 {
        return None;
    }
    let Intent::Begin(mode) = *runner.prepare(&steps[begin].stmt).ok()?.intent() else {
        return None;
    };
    let mut statements = Vec::new();
    let bytes_max =
        runner.stream.memory.available(runner.context.caller.may_write()).min(ATOMIC_BYTES_MAX);
    let mut bytes = 0;
    for (index, step) in steps.iter().enumerate().skip(begin + 1) {
        if !requires(step, &Condition::Ok(index - 1), begin) {
            return None;
        }
        let statement = runner.prepare(&step.stmt).ok()?;
        bytes += statement.memory_bytes();
        match statement.intent() {
            Intent::Commit => break,
            Intent::Begin(_) => return None,
            _ if bytes > bytes_max => return None,
            _ => statements.push(statement),
        }
    }
    let commit = begin + statements.len() + 1;
    let rollback = steps.get(commit + 1)?;
    let writes = statements.iter().any(|statement| statement.intent().is_write());
    let is_atomic = requires(rollback, &Condition::Not(Box::new(Condition::Ok(commit))), begin)
        && *runner.prepare(&rollback.stmt).ok()?.intent() == Intent::Rollback
        && !(writes && mode == Begin::ReadOnly)
        // Unlike a read, BEGIN IMMEDIATE must wait for a running write.
        && (writes || mode != Begin::Immediate)
        && runner.stream.session.can_execute_atomically(&statements, &runner.context.caller);
    is_atomic.then_some(AtomicBatch { begin, statements, writes })
}

/// Whether the condition of a step is `wanted`, alone or with others that hold in the transaction of step `begin`.
fn requires(step: &BatchStep, wanted: &Condition, begin: usize) -> bool {
    let is_implied = |operand: &Condition| match operand {
        Condition::Not(inner) if **inner == Condition::IsAutocommit => true,
        _ => *operand == Condition::Ok(begin) || operand == wanted,
    };
    match &step.condition {
        Some(Condition::And(all)) => all.contains(wanted) && all.iter().all(is_implied),
        condition => condition.as_ref() == Some(wanted),
    }
}
