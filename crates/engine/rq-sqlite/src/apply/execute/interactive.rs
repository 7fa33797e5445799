//! Runs the statements of an interactive transaction, for its dry run and for its log entry alike.
//!
//! The transaction is one request whose statements arrive one by one, each with its own clock and seed.

use std::time::Instant;

use rq_sql::{ErrorKind, Origin, Outcome, Rows, SqlError, frozen::token::tokens};

use super::{Execution, orphans::DeferredCheck};
use crate::{
    apply::effect,
    apply::facts::{Control, Schema},
    apply::plan::Stop,
    apply::transaction::{self, ClientTransaction, ControlOutcome},
    entry::{Counters, TimedOutcome, TransactionStep},
    error::SqliteError,
    ids::{generator::IdGenerator, hook::is_table_without_ids},
    rules::RULES_5,
    statement::text::SqlText,
    transcript::Digester,
};

/// The state of an [`Execution`] that is kept between two statements of an interactive transaction.
#[derive(Debug)]
pub(crate) struct SuspendedExecution {
    statements_begun: usize,
    steps_left: u64,
    compile_steps_left: u64,
    transaction: ClientTransaction,
    deferred_check: Option<Box<DeferredCheck>>,
    script_depth: Option<usize>,
    writes_schema: bool,
}

/// Why a statement has no ordinary result.
#[derive(Debug)]
pub(crate) enum Interruption {
    /// The statement failed, and the transaction cannot continue.
    Aborted(Box<TimedOutcome>),
    /// The attempt must be repeated, or has failed locally.
    Stop(Stop),
}

impl<T: Into<Stop>> From<T> for Interruption {
    fn from(stop: T) -> Self {
        Self::Stop(stop.into())
    }
}

impl Execution<'_> {
    /// Begins the transaction.
    pub(crate) fn begin_transaction(&mut self) -> Result<(), Interruption> {
        self.plan.write_savepoints = self.session.rules() >= RULES_5;
        self.begin_request()?;
        match self.transaction.control(&Control::Begin, self.session)? {
            ControlOutcome::Done => Ok(()),
            ControlOutcome::Failed(error) => Err(abort_with(error)),
        }
    }

    /// Whether the writer's transaction has exceeded its budget of disk space.
    pub(crate) fn is_out_of_space(&self) -> bool {
        self.session.space_error().is_some()
    }

    /// The apply rules under which statements run.
    pub(crate) fn rules(&self) -> u32 {
        self.session.rules()
    }

    /// The session's counters after the last statement.
    pub(crate) fn session_counters(&self) -> Counters {
        self.session.counters()
    }

    /// Saves the state that [`Self::resume`] needs.
    pub(crate) fn suspend(self) -> SuspendedExecution {
        let Self {
            statements_begun,
            steps_left,
            compile_steps_left,
            transaction,
            deferred_check,
            script_depth,
            writes_schema,
            ..
        } = self;
        SuspendedExecution {
            statements_begun,
            steps_left,
            compile_steps_left,
            transaction,
            deferred_check,
            script_depth,
            writes_schema,
        }
    }

    /// Continues a transaction on the connection on which it was suspended.
    pub(crate) fn resume(self, suspended: SuspendedExecution) -> Self {
        let SuspendedExecution {
            statements_begun,
            steps_left,
            compile_steps_left,
            transaction,
            deferred_check,
            script_depth,
            writes_schema,
        } = suspended;
        Self {
            statements_begun,
            steps_left,
            compile_steps_left,
            transaction,
            deferred_check,
            script_depth,
            writes_schema,
            ..self
        }
    }

    /// Runs the next statement.
    pub(crate) fn run_step(
        &mut self,
        step: &TransactionStep,
    ) -> Result<TimedOutcome, Interruption> {
        self.session.entry_context.begin_entry(step.clock_ms, step.seed);
        self.ids().begin_step(&step.ids);
        if let Some(collector) = &mut self.collector {
            collector.restart();
        }
        let started = Instant::now();
        let ran = self.run_guarded(&step.statement).map_err(|stop| self.interruption(stop))?;
        let result = self.timed_outcome(ran, started.elapsed());
        if self.ids().has_lost_id() {
            return Err(abort_with(SqlError::new(
                ErrorKind::Transaction,
                "another write has taken a generated ID".to_owned(),
                Origin::Write,
            )));
        }
        // The commit omits the queries and so has more budget left: a statement that ran out of it would succeed there.
        // And a write whose result is too large has taken effect, although its client sees an error.
        let is_fatal = |error: &SqlError| match error.kind {
            ErrorKind::Budget | ErrorKind::StepLimit => true,
            ErrorKind::ResultTooLarge => error.origin == Origin::Write,
            // The same holds for a write that fails the check of `PRAGMA check_each_commit`.
            ErrorKind::Constraint => self.script_depth.is_some(),
            _ => false,
        };
        match &result.outcome {
            Outcome::Error(error) if is_fatal(error) => {
                Err(Interruption::Aborted(Box::new(result)))
            }
            _ if self.transaction.is_open() => Ok(result),
            _ => Err(abort_with(SqlError::new(
                ErrorKind::Transaction,
                "the statement ended its transaction, which was rolled back".to_owned(),
                Origin::Write,
            ))),
        }
    }

    /// The digest of the result that [`Self::run_step`] has just returned.
    pub(crate) fn digest(&self, result: &TimedOutcome, includes_rowid: bool) -> u64 {
        let rows_before_error =
            self.collector.as_ref().and_then(|it| it.rows_before_error.as_ref());
        Digester::of(result, rows_before_error, includes_rowid)
    }

    /// See [`effect::digest`].
    pub(crate) fn effect(&self) -> Result<Option<u64>, SqliteError> {
        if self.session.rules() < RULES_5 || self.writes_schema {
            return Ok(None);
        }
        effect::digest(self.session.connection())
    }

    /// Whether a revalidation can skip a query whose result was valid after entry `index`.
    pub(crate) fn can_skip(&mut self, sql: &str, index: u64) -> bool {
        let memory = self.settings.budget.memory;
        let Ok(query) = self.session.compile_within(&mut SqlText::new(sql), memory) else {
            return false;
        };
        let is_unchanged = self.session.is_unchanged_since(&query, index);
        self.session.return_to_cache(query, sql);
        is_unchanged
    }

    /// Removes a hidden rowid from the result of an insert. Such a rowid is not reserved, so a
    /// concurrent transaction would report one that another client's row may get. Returns whether
    /// the result had such a rowid.
    pub(crate) fn withhold_hidden_rowid(&mut self, sql: &str, result: &mut TimedOutcome) -> bool {
        if let Some(details) = &mut result.details
            && details.last_insert_id.is_some()
            && self.inserts_hidden_rowid(sql)
        {
            details.last_insert_id = None;
            return true;
        }
        false
    }

    /// Whether a statement inserts into an ordinary table whose rowid is not one of its columns.
    pub(crate) fn inserts_hidden_rowid(&mut self, sql: &str) -> bool {
        let memory = self.settings.budget.memory;
        let Ok(statement) = self.session.compile_within(&mut SqlText::new(sql), memory) else {
            return false;
        };
        let is_hidden = statement.facts.insert.as_ref().is_some_and(|insert| {
            !insert.temporary && is_table_without_ids(self.session.connection(), &insert.table)
        });
        self.session.return_to_cache(statement, sql);
        is_hidden
    }

    /// Whether a statement may name the rowid of a table that has no column for it. The name `oid`
    /// does not count if it is that of an ordinary column.
    pub(crate) fn uses_rowids(&mut self, step: &TransactionStep) -> bool {
        if step.has_name(&["rowid", "_rowid_"]) {
            return true;
        }
        // A PRAGMA can take effect when it is compiled.
        step.has_name(&["oid"])
            && (step.may_be_pragma() || !self.has_oid_column(&step.statement.sql))
    }

    /// Whether `oid` is an ordinary column in a statement, which then uses no hidden rowid.
    fn has_oid_column(&mut self, sql: &str) -> bool {
        let memory = self.settings.budget.memory;
        let Ok(statement) = self.session.compile_within(&mut SqlText::new(sql), memory) else {
            return false;
        };
        let facts = &statement.facts;
        let mut has_column = facts.uses_oid_column;
        // SQLite does not report the columns of an insert to the authorizer.
        if let Some(insert) = facts.insert.as_ref().filter(|_| lists_oid(sql)) {
            let query = format!(
                "SELECT * FROM {}",
                rq_sql::frozen::quoting::quote_identifier(&insert.table)
            );
            let query = self.session.connection().prepare(&query);
            has_column = query.is_ok_and(|query| query.column_index("oid").is_ok());
        }
        has_column &= !facts.uses_hidden_rowid;
        if facts.schema == Schema::Untouched {
            self.session.return_to_cache(statement, sql);
        }
        has_column
    }

    pub(crate) fn ids(&mut self) -> &mut IdGenerator {
        self.session.ids.get_mut()
    }

    /// Compiles a statement without running it, and returns its columns. The statement must not be a PRAGMA: many take
    /// effect when they are compiled.
    pub(crate) fn describe(&mut self, sql: &str) -> Result<TimedOutcome, Interruption> {
        self.error_code = 0;
        let described = match self
            .session
            .compile_within(&mut SqlText::new(sql), self.settings.budget.memory)
        {
            Ok(mut statement) => {
                let prepared = statement.compiled.statement.as_mut();
                let columns = prepared.map(|it| it.columns().to_vec()).unwrap_or_default();
                if statement.facts.schema == Schema::Untouched {
                    self.session.return_to_cache(statement, sql);
                }
                Ok(Outcome::Rows(Rows { columns, rows: Vec::new() }))
            }
            Err(refused) => Err(self.compile_error(refused)?),
        };
        Ok(self.timed_outcome(described, std::time::Duration::ZERO))
    }

    /// The error that COMMIT would fail with. The transaction stays open after it, as in SQLite.
    pub(crate) fn commit_error(&mut self) -> Result<Option<SqlError>, Interruption> {
        if self.session.has_deferred_violations() {
            return Ok(Some(transaction::foreign_key_violation()));
        }
        self.run_deferred_check().map_err(|stop| self.interruption(stop))
    }

    /// Ends the transaction and keeps its effect.
    pub(crate) fn commit_transaction(&mut self) -> Result<(), Interruption> {
        // Full-text indexes write their buffered rows now, which can fail.
        let result = self.transaction.control(&Control::Commit, self.session);
        match result.map_err(|error| self.commit_failure(error))? {
            ControlOutcome::Done => self.end_request().map_err(|stop| self.interruption(stop)),
            ControlOutcome::Failed(error) => Err(abort_with(error)),
        }
    }

    /// Ends the transaction and removes its effect. After a statement that needs a full rollback,
    /// the writer's transaction ends too.
    pub(crate) fn roll_back_transaction(&mut self) -> Result<(), Stop> {
        if self.plan.has_aborting_statements(self.number) || !self.session.is_in_transaction() {
            return Ok(self.session.abandon()?);
        }
        self.transaction.abandon(self.session)?;
        self.ids().discard_request();
        self.end_request()
    }

    fn commit_failure(&self, error: SqliteError) -> Interruption {
        if let Some(error) = self.session.space_error() {
            abort_with(error)
        } else if self.plan.is_deterministic(&error, self.session) {
            abort_with(error.into_sql_error(Origin::Write))
        } else {
            error.into()
        }
    }

    /// Converts the early end of an attempt. A statement that has rolled back the writer's transaction is not replaced
    /// by its error, as in a batch: the client's transaction is over.
    fn interruption(&self, stop: Stop) -> Interruption {
        match (stop, self.plan.first_aborting_statement(self.number)) {
            (Stop::Retry, Some(aborting)) => Interruption::Aborted(Box::new(
                TimedOutcome::failure(aborting.error.clone(), aborting.code),
            )),
            (Stop::Failed(_), _) if let Some(error) = self.session.space_error() => {
                abort_with(error)
            }
            (Stop::Failed(error), _) if self.is_caused_by_request(&error) => {
                abort_with(error.into_sql_error(Origin::Write))
            }
            (stop, _) => Interruption::Stop(stop),
        }
    }
}

/// Whether an insert names `oid` before its values.
fn lists_oid(sql: &str) -> bool {
    tokens(sql)
        .skip_while(|token| !token.is_word("into"))
        .take_while(|token| !token.is_word("values") && !token.is_word("select"))
        .filter_map(|token| token.name())
        .any(|name| name.eq_ignore_ascii_case("oid"))
}

fn abort_with(error: SqlError) -> Interruption {
    Interruption::Aborted(Box::new(TimedOutcome::failure(error, 0)))
}
