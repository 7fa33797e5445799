//! Limits what one request may use: VM steps of all its statements, pages added to the database.
//!
//! Both limits stop a statement at the same point on every node, because they count work and never time. SQLite's
//! progress handler counts the steps. It is called every [`STEP_QUANTUM`] steps of a statement, but never within a
//! step. From rules 6 on, the work within steps is counted too (`cost`), and a statement is charged the larger of the
//! two counts. So a statement on short values can take as many steps as under older rules.
//!
//! Compiling takes no VM steps. It is charged to a separate budget of the same size, by the number and length of the
//! statements and by the compiler's work (`meter`), so that a script with very many statements also terminates.
//!
//! Pages are limited by `max_page_count`, which must be the page count at the start of the request plus the budget.
//! Setting it requires compiling a PRAGMA, so most entries keep an earlier, lower value, called a *guard*. If a
//! statement reaches the guard, the entry is run again with the exact limits. Guards depend on the connection's
//! history, but thus never determine a result.

use std::sync::{
    Arc, Mutex,
    atomic::{AtomicBool, AtomicU64, Ordering},
};

use rq_sql::{ErrorKind, Origin, SqlError};
use rq_sync::lock;
use rusqlite::Connection;

use crate::{error::SqliteError, limits::cost::ALLOWANCE_COST, read::readers::CancelFlag};

/// Steps between two calls of the progress handler. A budget of steps takes effect at the first call after it is
/// exceeded, so it is rounded up to the next multiple.
pub(crate) const STEP_QUANTUM: u64 = 1000;

/// The steps charged for compiling a statement, however short it is.
pub(crate) const STEPS_PER_COMPILATION: u64 = 100;

/// How many bytes of a statement's text are charged as one step.
const BYTES_PER_STEP: usize = 8;

/// SQLite's own upper bound of `max_page_count`.
const PAGES_UNLIMITED: u64 = 4_294_967_294;

/// Counts the steps of the running statement.
///
/// Steps of the statements that virtual tables (FTS, R*Tree) run for a client's statement count too. They are the same
/// on all nodes, because those tables start each entry with empty caches; see
/// [`WriterConnection::begin`](crate::apply::session::WriterConnection::begin).
#[derive(Debug, Default)]
pub(crate) struct StepBudget {
    is_armed: AtomicBool,
    is_exceeded: AtomicBool,
    checks_left: AtomicU64,
    calls: AtomicU64,
    /// Interrupts a dry run, or an entry that is being cancelled. Never set during a commit.
    cancel: Mutex<Option<CancelFlag>>,
    /// Whether a client's statement is running, with or without a budget.
    is_running: AtomicBool,
    /// Whether a client's statement is interrupted after `calls_before_yield`. Never set while an entry
    /// is applied.
    yields: AtomicBool,
    calls_before_yield: AtomicU64,
    has_yielded: AtomicBool,
}

impl StepBudget {
    /// Installs the progress handler of `writer`. Nothing is limited until [`arm`](Self::arm).
    ///
    /// # Errors
    /// SQLite is out of memory.
    pub(crate) fn install(writer: &mut Connection) -> Result<Arc<Self>, SqliteError> {
        let budget = Arc::new(Self::default());
        let handler = Arc::clone(&budget);
        let quantum = i32::try_from(STEP_QUANTUM).expect("the quantum is small");
        writer.progress_handler(
            quantum,
            Some(move || handler.is_cancelled() || handler.must_yield() || !handler.count_call()),
        )?;
        Ok(budget)
    }

    /// Lets `cancel` interrupt all statements, until this is called with `None`.
    pub(crate) fn set_cancel(&self, cancel: Option<CancelFlag>) {
        *lock(&self.cancel) = cancel;
    }

    /// Interrupts clients' statements once they have exceeded this many steps together. Only the
    /// whole multiples of [`STEP_QUANTUM`] of each statement count. Work within steps has its own
    /// limit, [`ALLOWANCE_COST`].
    pub(crate) fn set_allowance(&self, steps: Option<u64>) {
        self.yields.store(steps.is_some(), Ordering::Relaxed);
        self.calls_before_yield.store(steps.unwrap_or(0) / STEP_QUANTUM, Ordering::Relaxed);
        self.has_yielded.store(false, Ordering::Relaxed);
    }

    /// Whether a statement was interrupted because of [`Self::set_allowance`].
    pub(crate) fn has_yielded(&self) -> bool {
        self.has_yielded.load(Ordering::Relaxed)
    }

    /// The cost, in steps, at which a statement with this limit must be interrupted.
    pub(crate) fn allowed_cost(&self, limit: u64) -> u64 {
        if self.yields.load(Ordering::Relaxed) { limit.min(ALLOWANCE_COST) } else { limit }
    }

    /// Records the cost of a statement that has ended, in steps.
    pub(crate) fn record_cost(&self, cost: u64) {
        if cost > self.allowed_cost(u64::MAX) {
            self.has_yielded.store(true, Ordering::Relaxed);
        }
    }

    fn must_yield(&self) -> bool {
        if !self.yields.load(Ordering::Relaxed) || !self.is_running.load(Ordering::Relaxed) {
            return false;
        }
        match self.calls_before_yield.load(Ordering::Relaxed).checked_sub(1) {
            Some(calls) => self.calls_before_yield.store(calls, Ordering::Relaxed),
            None => self.has_yielded.store(true, Ordering::Relaxed),
        }
        self.has_yielded()
    }

    /// Whether the flag of [`Self::set_cancel`] is set.
    pub(crate) fn is_cancelled(&self) -> bool {
        lock(&self.cancel).as_ref().is_some_and(CancelFlag::is_cancelled)
    }

    /// Limits the statement that is about to run, whose step counter must be 0; 0 means no limit.
    pub(crate) fn arm(&self, steps: u64) {
        self.is_exceeded.store(false, Ordering::Relaxed);
        self.checks_left.store(steps.div_ceil(STEP_QUANTUM), Ordering::Relaxed);
        self.calls.store(0, Ordering::Relaxed);
        self.is_armed.store(steps > 0, Ordering::Relaxed);
        self.is_running.store(true, Ordering::Relaxed);
    }

    /// Removes the limit, and returns whether it was exceeded.
    pub(crate) fn disarm(&self) -> bool {
        self.is_armed.store(false, Ordering::Relaxed);
        self.is_running.store(false, Ordering::Relaxed);
        self.is_exceeded.load(Ordering::Relaxed)
    }

    /// The steps that a statement has used since [`arm`](Self::arm): `own`, from its counter, plus those of nested
    /// statements. Known only for a statement that had a limit.
    pub(crate) fn steps_used(&self, own: u64) -> u64 {
        let counted = self.calls.load(Ordering::Relaxed).saturating_mul(STEP_QUANTUM);
        counted.saturating_add(own % STEP_QUANTUM)
    }

    /// Counts a call of the progress handler; returns false if the statement must stop. Only one thread at a time uses
    /// the connection, so the load and the store need not be one atomic operation.
    fn count_call(&self) -> bool {
        if !self.is_armed.load(Ordering::Relaxed) {
            return true;
        }
        self.calls.store(self.calls.load(Ordering::Relaxed) + 1, Ordering::Relaxed);
        let left = self.checks_left.load(Ordering::Relaxed);
        self.checks_left.store(left.saturating_sub(1), Ordering::Relaxed);
        if left == 0 {
            self.is_exceeded.store(true, Ordering::Relaxed);
        }
        left > 0
    }
}

/// The steps charged for compiling a statement of this many bytes, in addition to [`STEPS_PER_COMPILATION`].
pub(crate) fn compile_steps(bytes: usize) -> u64 {
    (bytes / BYTES_PER_STEP) as u64
}

/// Tracks and sets the writer's `max_page_count`.
#[derive(Debug)]
pub(crate) struct PageLimit {
    /// The connection's current `max_page_count`.
    current: u64,
}

impl PageLimit {
    /// Creates the tracker for a connection that has no limit yet.
    pub(crate) fn new() -> Self {
        Self { current: PAGES_UNLIMITED }
    }

    /// Ensures that the limit is no higher than any request of the next entry may reach. Each request may add `budget`
    /// pages to a database of at least `pages`.
    ///
    /// # Errors
    /// A local failure.
    pub(crate) fn guard(
        &mut self,
        writer: &Connection,
        pages: u64,
        budget: u64,
    ) -> Result<(), SqliteError> {
        if budget == 0 {
            return self.lift(writer);
        }
        let allowed = pages.saturating_add(budget);
        if self.current <= allowed && self.current > pages.saturating_add(budget / 2) {
            return Ok(());
        }
        self.set(writer, allowed)
    }

    /// Removes the limit.
    ///
    /// # Errors
    /// A local failure.
    pub(crate) fn lift(&mut self, writer: &Connection) -> Result<(), SqliteError> {
        self.set(writer, PAGES_UNLIMITED)
    }

    /// Sets the limit.
    ///
    /// # Errors
    /// A local failure.
    pub(crate) fn set(&mut self, writer: &Connection, limit: u64) -> Result<(), SqliteError> {
        let limit = limit.min(PAGES_UNLIMITED);
        if limit != self.current {
            writer.execute_batch(&format!("PRAGMA max_page_count={limit}"))?;
            self.current = limit;
        }
        Ok(())
    }
}

/// The error for a statement that used more steps than were left of its request's budget `steps`.
pub(crate) fn steps_exceeded(steps: u64, origin: Origin) -> SqlError {
    let message = rq_sql::frozen::messages::StepsExceeded(steps).to_string();
    SqlError::new(ErrorKind::StepLimit, message, origin)
}

/// The error for a statement that did not start because its request had used up its budget `steps`.
pub(crate) fn step_budget_exhausted(steps: u64, origin: Origin) -> SqlError {
    let message = format!(
        "statement not run: those before it used up {steps} steps, the limit of one request's work"
    );
    SqlError::new(ErrorKind::Budget, message, origin)
}

/// The error for a statement whose compilation, together with that of earlier ones, exceeds the budget `steps`.
pub(crate) fn compile_budget_exhausted(steps: u64) -> SqlError {
    let message = format!(
        "statement not run: compiling the statements of its request takes more than {steps} steps, \
         the limit of one request's work"
    );
    SqlError::new(ErrorKind::Budget, message, Origin::Write)
}

/// The error for a statement that failed with `SQLITE_FULL` although the disk is not full.
pub(crate) fn pages_exceeded(pages: u64, origin: Origin) -> SqlError {
    let message = format!(
        "database or disk is full: the request would add more than {pages} pages, its limit \
         (or the table has no rowid left)"
    );
    SqlError::new(ErrorKind::Budget, message, origin)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn checks_until_stopped(steps: u64) -> u64 {
        let budget = StepBudget::default();
        budget.arm(steps);
        (1..).find(|_| !budget.count_call()).unwrap()
    }

    #[test]
    fn a_statement_stops_at_the_first_check_beyond_its_step_budget() {
        assert_eq!(checks_until_stopped(1), 2);
        assert_eq!(checks_until_stopped(STEP_QUANTUM), 2);
        assert_eq!(checks_until_stopped(STEP_QUANTUM + 1), 3);
    }

    #[test]
    fn used_steps_include_checks_and_the_partial_quantum() {
        let budget = StepBudget::default();
        budget.arm(10 * STEP_QUANTUM);
        assert_eq!(budget.steps_used(999), 999);
        // Two progress handler calls for the statement itself, and one for a nested statement.
        assert!((0..3).all(|_| budget.count_call()));
        assert_eq!(budget.steps_used(2 * STEP_QUANTUM + 7), 3 * STEP_QUANTUM + 7);
        budget.arm(10 * STEP_QUANTUM);
        assert_eq!(budget.steps_used(1), 1);
    }

    #[test]
    fn without_a_limit_or_disarmed_nothing_is_stopped() {
        let budget = StepBudget::default();
        budget.arm(0);
        assert!((0..1000).all(|_| budget.count_call()));
        budget.arm(1);
        assert!(!budget.disarm());
        assert!((0..1000).all(|_| budget.count_call()));
    }
}
