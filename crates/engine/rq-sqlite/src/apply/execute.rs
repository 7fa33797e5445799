//! Runs one request inside the transaction of its entry.
//!
//! A request is a list of statement strings. A string holds any number of statements, which run in order until one
//! fails; it has one result, that of the last statement. This module decides what forms a *transaction unit*: the whole
//! request, or each statement, or the statements between a client's BEGIN and COMMIT. A failed unit leaves no changes,
//! and neither does a failed statement.
//!
//! Everything done here must depend only on the entry and the database. Anything else (a full disk, a page guard that
//! is lower than the exact limit) aborts the attempt with a [`Stop`] and never becomes a result.

mod alter_column;
mod commits;
mod control;
mod counts;
mod drops;
mod failure;
pub(crate) mod interactive;
mod migration;
mod orphans;
mod outcome;
mod schema_limit;
mod step;

use std::time::{Duration, Instant};

use rq_sql::{ErrorKind, Origin, Outcome, SqlError, Statement};
use rusqlite::ffi;

use self::{
    counts::StringCounts, drops::DropException, failure::not_authorized, orphans::DeferredCheck,
};
use crate::{
    apply::{
        budget, column_names, compiling_1,
        facts::{Control, Pragma},
        plan::{Plan, Stop},
        rows::Collector,
        session::WriterConnection,
        statements::{ClientStatement, CompileError, is_blank},
        transaction::{self, ClientTransaction},
    },
    entry::{EntryRequest, Mode, RESULTS_TOO_LARGE, RequestOutcome, Settings, TimedOutcome},
    error::SqliteError,
    functions,
    memory::large_writes::LargeWrite,
    rules::{PLAIN_SQL, RULES_12},
    statement::{
        bind::Arguments,
        complexity::{copied_bytes, values_memory_limit},
        pragma,
        text::SqlText,
    },
};

/// The execution state of one request.
#[expect(clippy::struct_excessive_bools, reason = "the facts are independent of each other")]
pub(crate) struct Execution<'a> {
    session: &'a mut WriterConnection,
    plan: &'a mut Plan,
    request: &'a EntryRequest,
    /// The request's position in the entry.
    number: usize,
    settings: Settings,
    /// How many statements were begun so far. The [`Plan`] identifies a statement by this number.
    statements_begun: usize,
    /// The remaining step budget, if there is one.
    steps_left: u64,
    /// The remaining compilation budget.
    compile_steps_left: u64,
    transaction: ClientTransaction,
    /// Whether the nodes enforce foreign keys, whatever the session of the request has chosen.
    nodes_enforce_keys: bool,
    drops: DropException,
    deferred_check: Option<Box<DeferredCheck>>,
    /// Under `PRAGMA check_each_commit`, the number of open savepoints at which the script has no transaction of its own.
    script_depth: Option<usize>,
    /// The offset of the last statement within its statement string.
    statement_offset: usize,
    /// The memory limit for the values of the current statement.
    values_memory: u64,
    /// Whether the last statement failed and may have left partial changes.
    has_partial_changes: bool,
    /// Whether a string has failed. Unlike the results, this is the same on all nodes.
    has_failed: bool,
    /// Whether the request has used `PRAGMA writable_schema`.
    writes_schema: bool,
    /// SQLite's extended result code if the last statement failed in SQLite, otherwise 0.
    error_code: i32,
    /// The rows that the current statement string has visited in full scans.
    scanned_rows: u64,
    /// The VM steps of the current string, for the statistics. Budgets count separately.
    steps_taken: u64,
    /// The counters of the last statement, if it returned rows.
    returning: Option<Outcome>,
    counts: StringCounts,
    /// Collects the results; `None` if the results are not needed.
    collector: Option<&'a mut Collector>,
}

/// What a statement or statement string returned. An `Ok` that holds an error outcome is a result that could not be
/// delivered; `Err` is a failure.
type StatementResult = Result<Outcome, SqlError>;

impl<'a> Execution<'a> {
    /// Prepares to run request `number` of the entry. Results go to `collector`, if there is one.
    pub(crate) fn new(
        session: &'a mut WriterConnection,
        plan: &'a mut Plan,
        request: &'a EntryRequest,
        number: usize,
        mut settings: Settings,
        mut collector: Option<&'a mut Collector>,
    ) -> Self {
        let nodes_enforce_keys = settings.foreign_keys;
        if let Mode::Session(state) = request.mode {
            settings.foreign_keys = state.foreign_keys;
        }
        if let Some(collector) = &mut collector {
            collector.begin_request();
        }
        Self {
            session,
            plan,
            request,
            number,
            settings,
            statements_begun: 0,
            steps_left: settings.budget.steps,
            compile_steps_left: settings.budget.steps,
            transaction: ClientTransaction::new(request.transaction),
            nodes_enforce_keys,
            drops: DropException::default(),
            deferred_check: None,
            script_depth: None,
            statement_offset: 0,
            values_memory: settings.budget.memory,
            has_partial_changes: false,
            has_failed: false,
            writes_schema: false,
            error_code: 0,
            scanned_rows: 0,
            steps_taken: 0,
            returning: None,
            counts: StringCounts::default(),
            collector,
        }
    }

    /// Runs the request.
    ///
    /// # Errors
    /// The attempt to apply the entry is aborted; see [`Stop`].
    pub(crate) fn run(&mut self) -> Result<RequestOutcome, Stop> {
        if self.plan.first_deferred.is_some_and(|first| first <= self.number) {
            return Ok(RequestOutcome { is_deferred: true, ..RequestOutcome::default() });
        }
        if let Some(reason) = self.plan.exclusion(self.number) {
            let message = format!("{reason}; nothing of the request was done");
            return Ok(RequestOutcome::failure(ErrorKind::Other, message));
        }
        match self.run_request() {
            Err(stop) if let Some(error) = self.session.space_error() => {
                Err(self.replan_for_space(&stop, error))
            }
            Err(Stop::Failed(error))
                if !self.plan.flushes && self.plan.is_deterministic(&error, self.session) =>
            {
                self.plan.flushes = true;
                Err(Stop::Retry)
            }
            Err(Stop::Failed(error)) if self.is_caused_by_request(&error) => {
                self.session.schema_changed();
                self.plan.exclude(self.number, error.message);
                Err(Stop::Retry)
            }
            ran => ran,
        }
    }

    /// Whether a string of the request has failed, or has left a transaction open.
    pub(crate) fn has_failed(&self) -> bool {
        self.has_failed
    }

    /// The steps that were charged to the request's budgets for running and for compiling.
    pub(crate) fn steps_charged(&self) -> u64 {
        let budget = self.settings.budget.steps;
        (budget - self.steps_left).saturating_add(budget - self.compile_steps_left)
    }

    /// Whether the request itself causes this failure, so that it would recur on every node and on every retry.
    fn is_caused_by_request(&self, error: &SqliteError) -> bool {
        match error.primary() {
            _ if self.plan.is_deterministic(error, self.session) => true,
            // SQLite cannot parse the schema that the request modified directly. The file is intact.
            ffi::SQLITE_CORRUPT => self.writes_schema,
            // An internal statement failed. If the transaction is gone, a local failure ended it.
            ffi::SQLITE_ERROR | ffi::SQLITE_CONSTRAINT => {
                self.session.is_in_transaction() && self.session.rules() >= PLAIN_SQL
            }
            _ => false,
        }
    }

    fn run_request(&mut self) -> Result<RequestOutcome, Stop> {
        self.begin_request()?;
        let results =
            if self.request.transaction { self.run_as_unit() } else { self.run_separately() }?;
        self.check_committable()?;
        self.end_request()?;
        let disruptive = self.plan.has_aborting_statements(self.number);
        Ok(RequestOutcome { results, disruptive, ..RequestOutcome::default() })
    }

    fn begin_request(&mut self) -> Result<(), Stop> {
        self.session.position.begin_request(self.number);
        self.session.begin_request(self.number as u64, self.settings)?;
        if let Mode::Session(state) = self.request.mode {
            self.session.set_counters(state.counters);
        } else if self.session.rules() >= RULES_12 {
            functions::guard_counters(self.session.connection(), true);
        }
        if self.plan.exact_pages {
            self.session.limit_pages(self.settings.budget)?;
        }
        Ok(())
    }

    fn end_request(&mut self) -> Result<(), Stop> {
        // A virtual table may have ignored the failure of a write.
        if let Some(SqlError { message, .. }) = self.session.space_error() {
            return Err(SqliteError { code: ffi::SQLITE_FULL, message }.into());
        }
        self.ids().finish_request();
        self.session.restore(self.settings)?;
        if self.writes_schema {
            self.session.check_schema()?;
        }
        Ok(self.session.publish_schema_size()?)
    }

    /// How many rows the connection has changed since it was opened.
    pub(crate) fn total_changes(&self) -> u64 {
        self.session.connection().total_changes()
    }

    /// Runs all statements as one unit: the first failure undoes it and ends the request.
    fn run_as_unit(&mut self) -> Result<Vec<TimedOutcome>, Stop> {
        let mut results = Vec::with_capacity(self.request.statements.len());
        self.session.open_unit()?;
        for statement in &self.request.statements {
            let (ran, elapsed) = self.run_timed(statement)?;
            let is_too_large = matches!(ran, Ok(Outcome::Error(_)))
                && self.collector.as_ref().is_some_and(|collector| collector.is_binding());
            if is_too_large {
                self.error_code = RESULTS_TOO_LARGE;
            }
            let failed = ran.is_err() || is_too_large;
            results.push(self.timed_outcome(ran, elapsed));
            if failed {
                self.session.undo_unit()?;
                return Ok(results);
            }
        }
        if self.session.has_deferred_violations() {
            self.session.undo_unit()?;
            let error = transaction::foreign_key_violation();
            match self.request.mode {
                Mode::Session(_) => results.push(self.timed_outcome(Err(error), Duration::ZERO)),
                _ => replace_last(&mut results, error),
            }
        } else if let Some(error) = self.orphan_error()? {
            self.session.undo_unit()?;
            replace_last(&mut results, error);
            if let Some(last) = results.last_mut() {
                last.failed_at = self.drops.first_offset.unwrap_or_default();
            }
        } else {
            self.session.keep_unit()?;
        }
        Ok(results)
    }

    /// Runs each statement as a unit of its own, except between a client's BEGIN and COMMIT.
    fn run_separately(&mut self) -> Result<Vec<TimedOutcome>, Stop> {
        let mut results = Vec::with_capacity(self.request.statements.len());
        for statement in &self.request.statements {
            let (ran, elapsed) = self.run_timed(statement)?;
            results.push(self.timed_outcome(ran, elapsed));
        }
        if self.transaction.is_open() {
            self.has_failed = true;
            self.transaction.abandon(self.session)?;
            // The statement's own error is more informative.
            if !results.last().is_some_and(|last| matches!(last.outcome, Outcome::Error(_))) {
                replace_last(&mut results, transaction::left_open_error());
            }
        }
        Ok(results)
    }

    fn run_timed(&mut self, statement: &Statement) -> Result<(StatementResult, Duration), Stop> {
        let started = self.collector.is_some().then(Instant::now);
        let was_open = self.transaction.is_open();
        let mut ran = self.run_guarded(statement)?;
        self.has_failed |= ran.is_err();
        let counts = std::mem::take(&mut self.counts);
        if self.session.rules() >= RULES_12 {
            ran = ran.map(|last| counts.into_result(last));
        }
        if ran.as_ref().is_err_and(|error| error.kind.is_refusal()) {
            self.lose_transaction()?;
        }
        if ran.is_err() && !was_open && self.session.rules() >= PLAIN_SQL {
            // A script that failed within its own transaction is finished; the next script is not part of that
            // transaction.
            self.transaction.abandon(self.session)?;
        }
        Ok((ran, started.map(|started| started.elapsed()).unwrap_or_default()))
    }

    /// Runs all statements of a string in order. The result is that of the last one.
    fn run_string(&mut self, statement: &Statement) -> Result<StatementResult, Stop> {
        self.error_code = 0;
        self.scanned_rows = 0;
        self.steps_taken = 0;
        let mut arguments = match Arguments::new(&statement.parameters, Origin::Write) {
            Ok(arguments) => arguments,
            Err(error) => return Ok(Err(error)),
        };
        let mut text = SqlText::new(&statement.sql);
        let mut begins_with_read = None;
        let _large_write = LargeWrite::of_size(copied_bytes(statement));
        self.values_memory =
            values_memory_limit(statement, self.session.rules(), self.settings.budget.memory);
        let is_old = self.session.rules() < PLAIN_SQL;
        loop {
            let rest = text.rest();
            self.statement_offset = statement.sql.len() - rest.len();
            self.session.position.begin_statement(self.statement_offset);
            let parts = if is_old { compiling_1::parts(rest) } else { 0 };
            if let Err(error) =
                self.charge_compilation(budget::STEPS_PER_COMPILATION.saturating_add(parts))
            {
                return Ok(Err(error));
            }
            if let Some(length) = self.begin_drop_exception(rest)? {
                text.advance(length);
                begins_with_read.get_or_insert(false);
                if is_blank(text.rest()) {
                    return Ok(self.done_result());
                }
                continue;
            }
            if let Err(error) = self.watch_removal(rest)? {
                return Ok(Err(error));
            }
            self.apply_drop_exception(rest)?;
            let mut compiled = match self.compile(&mut text) {
                Ok(compiled) => compiled,
                Err(refused) => {
                    let Some(alteration) = self.as_alter_column(rest, &refused) else {
                        return Ok(Err(self.compile_error(refused)?));
                    };
                    text.advance(alteration.end);
                    begins_with_read.get_or_insert(false);
                    let ran = self.run_alter_column(&alteration)?;
                    if ran.is_err() || is_blank(text.rest()) {
                        return Ok(ran);
                    }
                    continue;
                }
            };
            let tail = compiled.compiled.tail;
            text.advance(tail);
            let following = text.rest();
            let Some(prepared) = &compiled.compiled.statement else {
                return Ok(Ok(self.blank_outcome(begins_with_read.unwrap_or(true))));
            };
            let slots = if is_old { prepared.parameter_count() } else { 0 };
            let names = compiling_1::parameters(&rest[..tail], slots);
            if let Err(error) = self.charge_compilation(budget::compile_steps(tail) + names) {
                return Ok(Err(error));
            }
            begins_with_read.get_or_insert(prepared.is_read_only());
            let ran = self.run_statement(&mut compiled, &mut arguments)?;
            let ran = self.end_statement(&compiled, ran)?;
            self.session.return_to_cache(compiled, rest);
            if ran.is_err() || is_blank(following) {
                return Ok(ran);
            }
        }
    }

    /// Compiles the next statement of a text, and charges the work of the compiler.
    fn compile(&mut self, text: &mut SqlText<'_>) -> Result<ClientStatement, CompileError> {
        let compiled = self.session.compile_within(text, self.settings.budget.memory);
        self.compile_steps_left =
            self.compile_steps_left.saturating_sub(self.session.compile_work());
        compiled
    }

    /// Charges the cost of compiling. Compiling has its own budget, as large as the step budget, so that a COMMIT still
    /// runs after earlier statements have used up their steps. Cached statements are charged too, because the cache's
    /// contents differ between nodes.
    ///
    /// # Errors
    /// The budget is used up.
    fn charge_compilation(&mut self, steps: u64) -> Result<(), SqlError> {
        let budget = self.settings.budget.steps;
        match self.compile_steps_left.checked_sub(steps) {
            Some(left) => self.compile_steps_left = left,
            None if budget > 0 => return Err(budget::compile_budget_exhausted(budget)),
            None => {}
        }
        Ok(())
    }

    /// Counts a statement. Returns its number in the request, or the reason why it must not run.
    fn begin_statement(
        &mut self,
        control: Option<&Control>,
    ) -> Result<Result<usize, SqlError>, Stop> {
        // Short statements never reach the progress handler, however many there are.
        if self.session.steps.is_cancelled() {
            return Err(SqliteError::interrupted().into());
        }
        let ordinal = self.statements_begun;
        self.statements_begun += 1;
        self.has_partial_changes = false;
        if let Some(error) = self.recorded_failure(ordinal)? {
            return Ok(Err(error));
        }
        if let Some(error) = self.transaction.refusal(control) {
            return Ok(Err(error));
        }
        Ok(Ok(ordinal))
    }

    /// Runs one statement, as a unit of its own unless it belongs to a larger one.
    fn run_statement(
        &mut self,
        statement: &mut ClientStatement,
        arguments: &mut Arguments<'_>,
    ) -> Result<StatementResult, Stop> {
        let ordinal = match self.begin_statement(statement.facts.control.as_ref())? {
            Ok(ordinal) => ordinal,
            Err(error) => return Ok(Err(error)),
        };
        let Some(prepared) = &mut statement.compiled.statement else {
            return Ok(self.done_result());
        };
        if let Err(error) = arguments.bind_next(prepared) {
            return Ok(Err(error));
        }
        if !prepared.is_explain() {
            if let Some(control) = &statement.facts.control {
                return self.run_control(control);
            }
            if let Some(setting) = statement.facts.setting {
                return self.run_setting(setting);
            }
            match statement.facts.pragma {
                Some(Pragma::Optimizes) => return self.optimize(),
                Some(Pragma::DefersOrphanCheck) => {
                    self.defer_orphan_check();
                    return Ok(self.done_result());
                }
                Some(Pragma::ChecksEachCommit) => return Ok(self.check_each_commit()),
                Some(Pragma::Echoes(name, number)) => {
                    return Ok(Ok(self.echo_outcome(name, number)));
                }
                // Not run as a unit: the end of a unit would turn `defer_foreign_keys` off.
                Some(Pragma::Alters) => return self.step(statement, ordinal),
                Some(Pragma::Plain | Pragma::Shrinks) | None => {}
            }
            if statement.facts.temporary {
                self.session.record_temporary_write();
            }
            if let Err(error) = self.watch_writes(&statement.facts)? {
                return Ok(Err(error));
            }
        }
        if statement.facts.pragma == Some(Pragma::Shrinks) && self.session.has_auto_vacuum()? {
            let origin = self.origin(prepared);
            return Ok(Err(not_authorized(pragma::SHRINKING, origin)));
        }
        if statement.facts.reads_column_names
            && !prepared.is_read_only()
            && let Some(view) =
                self.session.view_with_random_name(&statement.facts, self.values_memory)?
        {
            return Ok(Err(column_names::random_names_in_view_error(&view)));
        }
        if self.transaction.is_open() {
            return self.step_in_transaction(statement, ordinal);
        }
        if self.request.transaction {
            return self.step_checked(statement, ordinal);
        }
        self.step_as_unit(statement, ordinal)
    }

    /// Does what must follow a statement, and returns its final result.
    fn end_statement(
        &mut self,
        statement: &ClientStatement,
        ran: StatementResult,
    ) -> Result<StatementResult, Stop> {
        let writes = statement.compiled.statement.as_ref().is_some_and(|it| !it.is_read_only());
        if writes && statement.facts.counts_rows() {
            functions::record_write(self.session.connection());
        }

        // A query never counts as a commit, because the entry of an interactive transaction omits it.
        if ran.is_ok()
            && (writes || statement.facts.control.is_some())
            && let Some(error) = self.check_commit_of_script()?
        {
            return Ok(Err(error));
        }
        Ok(ran)
    }

    /// Runs `PRAGMA optimize`, which fails as ANALYZE does: on an index with an unknown collation, for instance.
    fn optimize(&mut self) -> Result<StatementResult, Stop> {
        match self.session.optimize() {
            Err(error)
                if error.primary() == ffi::SQLITE_ERROR && self.session.rules() >= PLAIN_SQL =>
            {
                Ok(Err(error.into_sql_error(Origin::Write)))
            }
            optimized => Ok(optimized.map(|()| self.done_result())?),
        }
    }

    /// Ends the client's transaction, because one of its statements was refused.
    fn lose_transaction(&mut self) -> Result<(), Stop> {
        if self.session.rules() >= PLAIN_SQL {
            self.transaction.lose(self.session)?;
        }
        Ok(())
    }
}

fn replace_last(results: &mut [TimedOutcome], error: SqlError) {
    if let Some(last) = results.last_mut() {
        last.outcome = Outcome::Error(error);
    }
}
