//! Classifies the failures of statements: as a result, as a reason to run the entry again, or as a local failure.

use rq_sql::{ErrorKind, Origin, SqlError};
use rusqlite::ffi;

use super::{Execution, StatementResult};
use crate::{
    apply::{
        budget,
        plan::{AbortingStatement, Stop},
        space,
        statements::CompileError,
        transaction,
    },
    error::SqliteError,
    memory,
    rules::{RULES_5, RULES_6},
    schema::virtual_tables,
};

/// The meaning of `SQLITE_FULL` from a full-text index while the disk has space.
const TOO_MANY_SEGMENTS: &str = "database or disk is full: a full-text index has too many segments; turn its 'automerge' on and 'rebuild' it";

/// Details of a failed step.
#[expect(clippy::struct_excessive_bools, reason = "the findings are independent of each other")]
pub(super) struct StatementFailure {
    pub(super) error: SqliteError,
    pub(super) refusal: Option<String>,
    pub(super) steps_exceeded: bool,
    pub(super) steps_used: u64,
    pub(super) needs_rollback: bool,
    pub(super) disk_is_full: bool,
    /// Whether rows were changed, and the changes may remain. Before rules 12, this includes the changes of triggers
    /// that were rolled back.
    pub(super) has_changed: bool,
    pub(super) origin: Origin,
}

pub(super) fn not_authorized(refusal: &str, origin: Origin) -> SqlError {
    SqlError::new(ErrorKind::NotAuthorized, format!("not authorized: {refusal}"), origin)
        .with_sqlite_code(ffi::SQLITE_AUTH)
}

impl Execution<'_> {
    /// Classifies a failed step: a result, a reason to run the entry again, or a local failure.
    pub(super) fn classify_failure(
        &mut self,
        failure: StatementFailure,
        ordinal: usize,
    ) -> Result<StatementResult, Stop> {
        let StatementFailure { error, refusal, steps_exceeded, steps_used, .. } = failure;
        let StatementFailure { disk_is_full, has_changed, origin, .. } = failure;
        let budget = self.settings.budget;
        let (primary, code) = (error.primary(), error.code);
        self.error_code = code;
        let ends_transaction = failure.needs_rollback || !self.session.is_in_transaction();
        let result = match (primary, refusal) {
            (ffi::SQLITE_FULL, _) if disk_is_full => return Err(error.into()),
            (ffi::SQLITE_FULL, _) if budget.pages > 0 && !self.plan.exact_pages => {
                self.plan.exact_pages = true;
                return Err(Stop::Retry);
            }
            (ffi::SQLITE_FULL, _) if budget.pages > 0 => {
                budget::pages_exceeded(budget.pages, origin)
            }
            (ffi::SQLITE_FULL, _) => error.into_sql_error(origin),
            (ffi::SQLITE_INTERRUPT, _) if steps_exceeded => {
                budget::steps_exceeded(budget.steps, origin)
            }
            (ffi::SQLITE_INTERRUPT, _) => return Err(error.into()),
            // The pages are intact, but a collation or a function has changed since the index was built. That is true
            // on all nodes, so if they stopped here, none could ever start again.
            _ if error.code == ffi::SQLITE_CORRUPT_INDEX => {
                let message =
                    format!("{}: an index does not match its table; run REINDEX", error.message);
                tracing::warn!(component = "db", "{message}");
                SqliteError { message, ..error }.into_sql_error(origin)
            }
            // In a running statement only an extension's function returns this code, and it does so on all nodes.
            (ffi::SQLITE_MISUSE, _) => error.into_sql_error(origin),
            // The entry holds the write lock, so no other connection is the cause: a function opened a savepoint.
            (ffi::SQLITE_BUSY, _) if self.session.rules() >= RULES_5 => {
                error.into_sql_error(origin)
            }
            _ if error.is_local() => return Err(error.into()),
            (ffi::SQLITE_AUTH, Some(refusal)) => not_authorized(&refusal, origin),
            _ => error.into_sql_error(origin),
        };
        if ends_transaction {
            let ends_client_transaction = primary == ffi::SQLITE_CONSTRAINT;
            let aborting = AbortingStatement {
                ordinal,
                error: result,
                code,
                ends_client_transaction,
                steps_used,
            };
            self.plan.add_aborting_statement(self.number, aborting);
            return Err(Stop::Retry);
        }
        let kind = match result.kind {
            ErrorKind::Constraint if has_changed => ErrorKind::ConstraintKept,
            kind => kind,
        };
        Ok(Err(SqlError { kind, ..result }))
    }

    /// The error for a statement that must not run, because those before it have used up a budget.
    pub(super) fn exhausted_budget(&self, ordinal: usize, origin: Origin) -> Option<SqlError> {
        let steps = self.settings.budget.steps;
        if steps > 0 && self.steps_left == 0 {
            return Some(budget::step_budget_exhausted(steps, origin));
        }
        let is_out_of_space = self.plan.out_of_space_at.is_some_and(|failed| failed < ordinal);
        (is_out_of_space && self.number == 0).then(|| space::budget_exhausted(origin))
    }

    /// Fails the statement that has just run if it has exceeded the budget of disk space, whatever
    /// SQLite made of that. `is_shared` says whether earlier statements had used part of the budget.
    pub(super) fn check_space(
        &mut self,
        ordinal: usize,
        steps_used: u64,
        is_shared: bool,
    ) -> Result<(), Stop> {
        let Some(error) = self.session.space_error() else { return Ok(()) };
        // An attempt that did not flush may have blamed later statements for this one's buffered rows.
        self.plan.forget_failures_from(self.number, ordinal);
        if is_shared && self.number == 0 {
            self.plan.out_of_space_at = Some(ordinal);
        }
        Err(self.replace_by_error(ordinal, error, ffi::SQLITE_FULL, steps_used))
    }

    /// Plans the next attempt after a request of a batch has exceeded the budget of disk space.
    pub(super) fn replan_for_space(&mut self, stop: &Stop, error: SqlError) -> Stop {
        self.session.schema_changed();
        match stop {
            _ if self.number > 0 => self.plan.first_deferred = Some(self.number),
            // The plan already replaces the statement.
            Stop::Retry => {}
            // A full-text index was writing its buffer. The next attempt finds the statement.
            Stop::Failed(_) if !self.plan.flushes => {
                self.plan.flushes = true;
                self.plan.forget_failures_from(self.number, 0);
            }
            Stop::Failed(_) => self.plan.exclude(self.number, error.message),
        }
        Stop::Retry
    }

    /// Fails a statement that SQLite has completed, if its effect must not be kept.
    pub(super) fn confirm_success(
        &mut self,
        ordinal: usize,
        steps_used: u64,
        origin: Origin,
    ) -> Result<(), Stop> {
        if memory::has_refused() {
            // When an allocation is refused, SQLite sometimes takes another code path, and the result may differ.
            let error = memory::refused().into_sql_error(origin);
            return Err(self.replace_by_error(ordinal, error, 0, steps_used));
        }
        if self.plan.flushes { self.flush(ordinal, steps_used) } else { Ok(()) }
    }

    /// Flushes full-text indexes, and fails the statement that has just run if they cannot store its rows.
    fn flush(&mut self, ordinal: usize, steps_used: u64) -> Result<(), Stop> {
        let flushed = self.session.flush();
        self.check_space(ordinal, steps_used, true)?;
        match flushed {
            Err(mut error) if self.plan.is_deterministic(&error, self.session) => {
                let code = error.code;
                if code == ffi::SQLITE_FULL {
                    TOO_MANY_SEGMENTS.clone_into(&mut error.message);
                }
                Err(self.replace_by_error(
                    ordinal,
                    error.into_sql_error(Origin::Write),
                    code,
                    steps_used,
                ))
            }
            flushed => Ok(flushed?),
        }
    }

    /// Ensures that the request leaves nothing that could fail a later request or the commit.
    pub(super) fn check_committable(&mut self) -> Result<(), Stop> {
        if self.session.rules() < RULES_6 {
            return Ok(());
        }
        // Otherwise a later request would write the buffered rows, at the expense of its own budget.
        self.session.flush_if_used()?;
        if self.plan.flushes {
            virtual_tables::sync(self.session.connection())?;
            if self.session.has_deferred_violations() {
                let message = transaction::foreign_key_violation().message;
                return Err(SqliteError { code: ffi::SQLITE_CONSTRAINT_FOREIGNKEY, message }.into());
            }
        }
        Ok(())
    }

    /// Schedules another attempt of the entry, with `error` in place of a statement that SQLite completed.
    pub(super) fn replace_by_error(
        &mut self,
        ordinal: usize,
        error: SqlError,
        code: i32,
        steps_used: u64,
    ) -> Stop {
        let aborting =
            AbortingStatement { ordinal, error, code, ends_client_transaction: false, steps_used };
        self.plan.add_aborting_statement(self.number, aborting);
        Stop::Retry
    }

    /// The failure that an earlier attempt recorded for this statement, if it ended the whole transaction.
    pub(super) fn recorded_failure(&mut self, ordinal: usize) -> Result<Option<SqlError>, Stop> {
        let Some(aborting) = self.plan.failure_of(self.number, ordinal) else { return Ok(None) };
        let error = aborting.error.clone();
        self.error_code = aborting.code;
        self.session.forget_changes();
        self.steps_left = self.steps_left.saturating_sub(aborting.steps_used);
        if aborting.ends_client_transaction && !self.request.transaction {
            self.transaction.abandon(self.session)?;
        }
        Ok(Some(error))
    }

    /// The error for a statement that could not be compiled.
    pub(super) fn compile_error(&mut self, refused: CompileError) -> Result<SqlError, Stop> {
        let CompileError { error, refusal, .. } = refused;
        self.error_code = if refusal.is_some() { ffi::SQLITE_AUTH } else { error.code };
        match refusal {
            Some(refusal) => Ok(not_authorized(&refusal, Origin::Write)),
            None if error.is_local() => Err(error.into()),
            None => Ok(error.into_sql_error(Origin::Write)),
        }
    }
}
