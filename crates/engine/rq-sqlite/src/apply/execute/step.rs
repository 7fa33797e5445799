//! Steps a compiled statement within its budgets, and under a savepoint if its failure could leave changes.

use rq_sql::{ErrorKind, SqlError};

use super::{Execution, StatementResult, failure::StatementFailure};
use crate::{
    apply::{
        column_names,
        facts::{Schema, StatementFacts},
        plan::Stop,
        space::SpaceCounter,
        statements::ClientStatement,
        step_mode::{StepMode, collect},
        transaction,
    },
    limits::meter::Meter,
    memory,
    rules::{PLAIN_SQL, RULES_12},
    vfs::disk_full::{self, Allowance},
};

/// The page size used to charge temporary files to the page budget.
const SPILL_PAGE_BYTES: u64 = 4096;

impl Execution<'_> {
    /// Runs a statement within a client's transaction, which may be committed although the statement failed. Savepoints
    /// are used only as the plan says, or after a statement has left partial changes.
    pub(super) fn step_in_transaction(
        &mut self,
        statement: &mut ClientStatement,
        ordinal: usize,
    ) -> Result<StatementResult, Stop> {
        let writes = statement.compiled.statement.as_ref().is_some_and(|it| !it.is_read_only());
        // A savepoint also makes full-text tables write their buffers.
        self.plan.spares_savepoints &=
            !statement.facts.uses_virtual_tables && !self.session.has_new_schema();
        if self.plan.spares_savepoints {
            let ran = self.step_checked(statement, ordinal)?;
            if self.has_partial_changes {
                self.plan.spares_savepoints = false;
                return Err(Stop::Retry);
            }
            return Ok(ran);
        }
        if !(self.plan.statement_savepoints || (self.plan.write_savepoints && writes)) {
            let ran = self.step_checked(statement, ordinal)?;
            if self.has_partial_changes && self.session.rules() >= PLAIN_SQL {
                self.plan.statement_savepoints = true;
                return Err(Stop::Retry);
            }
            return Ok(ran);
        }
        self.session.open_unit()?;
        let ran = self.step_checked(statement, ordinal)?;
        if self.has_partial_changes {
            self.session.undo_unit()?;
        } else {
            self.session.keep_unit()?;
        }
        Ok(ran)
    }

    /// Runs a statement that is its own transaction unit. SQLite usually rolls back a failed statement, so a savepoint
    /// is needed only if a deferred foreign key is violated at its end, or if SQLite or a virtual table left partial
    /// changes. To find that out, the entry is first run without savepoints.
    pub(super) fn step_as_unit(
        &mut self,
        statement: &mut ClientStatement,
        ordinal: usize,
    ) -> Result<StatementResult, Stop> {
        if !self.plan.unit_savepoints {
            let ran = self.step_checked(statement, ordinal)?;
            if self.session.has_deferred_violations()
                || self.may_leave_changes(&ran, &statement.facts)
            {
                self.plan.unit_savepoints = true;
                return Err(Stop::Retry);
            }
            self.session.end_client_transaction()?;
            return Ok(ran);
        }
        self.session.open_unit()?;
        let ran = self.step_checked(statement, ordinal)?;
        let is_violated = self.session.has_deferred_violations();
        self.session.end_client_transaction()?;
        if is_violated {
            self.session.undo_unit()?;
            self.session.forget_changes();
            return Ok(Err(ran.err().unwrap_or_else(transaction::foreign_key_violation)));
        }
        if self.may_leave_changes(&ran, &statement.facts) {
            self.session.undo_unit()?;
        } else {
            self.session.keep_unit()?;
        }
        Ok(ran)
    }

    /// Whether a failed statement may have left changes. That can happen in a virtual table, because a command to a
    /// full-text index consists of several writes. (Only virtual tables that existed when the request started are
    /// known.) A statement stopped by a constraint may also keep the rows it had already changed (`OR FAIL`).
    fn may_leave_changes(&self, ran: &StatementResult, facts: &StatementFacts) -> bool {
        let stopped = |error: &SqlError| {
            !matches!(error.kind, ErrorKind::Constraint | ErrorKind::ConstraintKept)
        };
        let may_be_virtual = facts.uses_virtual_tables || self.session.has_new_schema();
        (self.has_partial_changes || (may_be_virtual && ran.as_ref().is_err_and(stopped)))
            && self.session.rules() >= PLAIN_SQL
    }

    /// Steps a statement. A schema change that fails, or that creates random column names, is rolled back, and so is
    /// the connection's cached schema.
    pub(super) fn step_checked(
        &mut self,
        statement: &mut ClientStatement,
        ordinal: usize,
    ) -> Result<StatementResult, Stop> {
        let table = statement.facts.table_from_select().map(str::to_owned);
        let defines =
            statement.facts.schema == Schema::Definition && self.session.rules() >= PLAIN_SQL;
        if table.is_none() && !defines && !self.is_limited_schema_edit(&statement.facts) {
            return self.step(statement, ordinal);
        }
        self.session.open_unit()?;
        let mut ran = self.step_within_schema_limit(statement, ordinal)?;
        if ran.is_ok()
            && let Some(table) = table
            && let Some(name) =
                column_names::random_name_in_table(self.session.connection(), &table)?
        {
            ran = Err(column_names::random_names_in_table_error(&name));
        }
        if ran.is_ok() {
            self.session.keep_unit()?;
        } else {
            self.session.undo_unit()?;
        }
        Ok(ran)
    }

    /// Steps a statement to its end, or as far as its result needs.
    pub(super) fn step(
        &mut self,
        statement: &mut ClientStatement,
        ordinal: usize,
    ) -> Result<StatementResult, Stop> {
        let ClientStatement { compiled, facts, .. } = statement;
        let Some(prepared) = &mut compiled.statement else { return Ok(self.done_result()) };
        let step_mode = StepMode::of(self.request.mode, prepared, facts);
        let origin = self.origin(prepared);
        if let Some(error) = self.exhausted_budget(ordinal, origin) {
            return Ok(Err(error));
        }
        let probe = match &facts.insert {
            Some(insert) if insert.has_rowids && facts.may_update_instead() => {
                Some(self.session.watch_inserts(&insert.table)?)
            }
            _ => None,
        };
        let refused_writes = disk_full::refused_writes();
        let failed_allocations = memory::failed_allocations();
        self.session.begin_steps(prepared, facts, self.steps_left)?;
        let changes_before = self.session.connection().total_changes();
        // Charged in pages of the default size, regardless of the database's page size.
        let spill_bytes = self.settings.budget.pages.saturating_mul(SPILL_PAGE_BYTES);
        let spill = Allowance::of(spill_bytes);
        let shares_space = SpaceCounter::of(self.session.connection()).is_used();
        let files = SpaceCounter::of(self.session.connection()).count_temporary_files(spill_bytes);
        let random = self.session.make_random_deterministic();
        let account = self.session.open_account(facts, self.values_memory);
        let meter = Meter::start(self.session.connection(), self.session.rules(), 0);
        let collected = self
            .session
            .with_ids(facts, || collect(prepared, step_mode, self.collector.as_deref_mut()));
        drop((spill, random, account, meter));
        self.has_partial_changes =
            collected.as_ref().is_err_and(|error| prepared.may_leave_partial_changes(error));
        let is_undone =
            collected.is_err() && !prepared.keeps_changes() && !self.has_partial_changes;
        prepared.reset();
        drop(files);
        self.scanned_rows += prepared.take_scanned_rows();
        self.steps_taken += prepared.steps();
        let has_changed = self.total_changes() != changes_before;
        self.session.record_written_trees(prepared, facts, has_changed);
        let observations = self.session.end_steps(prepared)?;
        if is_undone {
            self.session.changes.drop_statement();
        }
        self.steps_left = self.steps_left.saturating_sub(observations.steps_used);
        facts.record_schema_effect(observations.schema);
        if facts.schema != Schema::Untouched {
            self.session.schema_changed_by(facts);
        }
        if probe.is_some() {
            self.session.unwatch_inserts();
        }
        self.check_space(ordinal, observations.steps_used, shares_space)?;
        if collected.is_ok() {
            self.confirm_success(ordinal, observations.steps_used, origin)?;
        }
        let failure = match collected {
            Ok(collected) => {
                return Ok(Ok(self.success_outcome(collected, facts, probe.as_deref())));
            }
            Err(error) => StatementFailure {
                error: error.with_refused_size(failed_allocations),
                refusal: observations.refusal,
                steps_exceeded: observations.steps_exceeded,
                steps_used: observations.steps_used,
                needs_rollback: observations.needs_rollback,
                disk_is_full: disk_full::refused_writes() != refused_writes,
                has_changed: has_changed && !(is_undone && self.session.rules() >= RULES_12),
                origin,
            },
        };
        self.classify_failure(failure, ordinal)
    }
}
