//! Compiles a client's statement, and limits and observes its execution.

use std::sync::{
    Arc,
    atomic::{AtomicBool, AtomicI64, Ordering},
};

use super::WriterConnection;
use crate::{
    apply::{
        authorizer::{Observations, Phase},
        budget::STEP_QUANTUM,
        column_names,
        facts::{Pragma, Schema, StatementFacts},
        history::catalog::{Catalog, HeaderField},
        statements::{ClientStatement, CompileError},
    },
    connection::hooks,
    entry::Budget,
    error::SqliteError,
    functions::ChargedPatterns,
    ids,
    limits::{cost, meter},
    memory::{self, Account, Charge},
    prng::DeterministicRandom,
    rules::{RULES_6, RULES_8, RULES_11},
    schema::virtual_tables,
    statement::{complexity::CompileLimit, prepared::PreparedStatement, text::SqlText},
};

/// What was recorded while a client's statement ran.
#[derive(Debug)]
pub(crate) struct RunObservations {
    /// Schema changes made by statements that virtual tables compiled.
    pub(crate) schema: Schema,
    /// What the authorizer refused.
    pub(crate) refusal: Option<String>,
    /// Whether the statement was stopped because it needed too many steps.
    pub(crate) steps_exceeded: bool,
    /// How many steps the statement used, if it was limited.
    pub(crate) steps_used: u64,
    /// Whether the statement has left a virtual table unusable for the rest of the transaction.
    pub(crate) needs_rollback: bool,
}

/// Records the inserts of an upsert: whether there was one, and the last rowid.
#[derive(Debug, Default)]
pub(crate) struct InsertProbe {
    inserted: AtomicBool,
    rowid: AtomicI64,
}

impl InsertProbe {
    /// Whether the last row inserted into the watched table has this rowid.
    pub(crate) fn is_last_insert(&self, rowid: i64) -> bool {
        self.inserted.load(Ordering::Relaxed) && self.rowid.load(Ordering::Relaxed) == rowid
    }
}

impl WriterConnection {
    /// Compiles the next statement in `text`, authorized as a client's statement.
    pub(crate) fn compile(
        &mut self,
        text: &mut SqlText<'_>,
    ) -> Result<ClientStatement, CompileError> {
        self.compile_within(text, 0)
    }

    /// Like [`Self::compile`], under an entry's memory limit; 0 means the default.
    pub(crate) fn compile_within(
        &mut self,
        text: &mut SqlText<'_>,
        memory: u64,
    ) -> Result<ClientStatement, CompileError> {
        let limit = CompileLimit::new(text, self.rules, memory);
        let compiled = self.statements.take(&self.connection, &self.authorizer, text, limit);
        // A PRAGMA takes effect as it is compiled, even if a syntax error follows or it is never run.
        let pragma =
            compiled.as_ref().map_or_else(|error| error.pragma, |statement| statement.facts.pragma);
        if pragma == Some(Pragma::Alters) {
            self.record_settings_change();
        }

        // Compiling CREATE INDEX changes the estimates of its table, so the next entry needs a reload.
        let indexed_table = match &compiled {
            Ok(statement) => statement.facts.indexed_table.as_deref(),
            Err(error) => error.indexed_table.as_deref(),
        };
        if let Some(table) = indexed_table
            && self.rules >= RULES_11
        {
            self.warm_virtual_tables();
            self.parsed.iter_mut().for_each(|parsed| parsed.record_index_on(table));
        }
        compiled
    }

    /// The steps to charge for the work of the last [`Self::compile`], whether it succeeded or not.
    pub(crate) fn compile_work(&self) -> u64 {
        self.statements.last_work
    }

    /// Returns a client's statement to the cache after it ran. `sql` is the text it was compiled from.
    pub(crate) fn return_to_cache(&mut self, statement: ClientStatement, sql: &str) {
        if statement.facts.schema == Schema::Untouched {
            // Statements compiled between a change of the schema and the end of its request are not kept: they may
            // refer to something that is rolled back later.
            if !self.schema_is_stale && !self.is_altered && !self.writes_schema {
                self.statements.put(statement, sql);
            }
        } else {
            self.schema_changed_by(&statement.facts);
        }
    }

    /// Switches to running a client's statement, with a step budget; 0 means no limit.
    pub(crate) fn begin_steps(
        &mut self,
        prepared: &mut PreparedStatement,
        facts: &StatementFacts,
        steps: u64,
    ) -> Result<(), SqliteError> {
        if facts.uses_virtual_tables {
            self.warm_virtual_tables();
        }
        if facts.analyzes || facts.schema == Schema::Statistics {
            self.watch_statistics()?;
        }
        let emptied = facts.deletes.as_deref().filter(|_| prepared.empties_table());
        if self.schema_is_stale {
            // A dump has very many inserts after each change. Any change or rollback of the schema changes its
            // version before the next statement, unless the schema is edited directly.
            let version = Catalog::of(&self.connection).header(HeaderField::SchemaVersion);
            let is_plain_write = facts.counts_rows() && !self.writes_schema;
            self.changes.history().expect_schema(is_plain_write.then_some(version));
        }
        self.changes.begin_statement(&self.connection, emptied)?;
        self.changes.history().expect_assignments(facts.assignments.clone());
        self.changes.watch_schema(&self.connection, facts);
        if let Some(limit) = self.request_page_limit {
            self.pages.set(&self.connection, limit)?;
        }
        prepared.reset_steps();
        self.authorizer.begin(Phase::Run);
        self.steps.arm(steps);
        // Another connection of this thread may have set the flag.
        virtual_tables::take_needs_rollback();
        if steps > 0 && self.rules >= RULES_6 {
            // The limit is rounded up like that of the steps.
            let limit = steps.div_ceil(STEP_QUANTUM).saturating_mul(STEP_QUANTUM);
            self.cost_limit = Some(limit);
            cost::start(self.steps.allowed_cost(limit));
            std::mem::take(&mut self.patterns).enter();
        }
        Ok(())
    }

    /// Charges a running statement for memory, up to `max_bytes` bytes.
    pub(crate) fn open_account(&self, facts: &StatementFacts, max_bytes: u64) -> Account {
        // The tables of PRAGMAs and ALTER TABLE expand views while they run.
        let compiles = facts.uses_virtual_tables || facts.alters;
        Account::open(Charge::values(self.page_size as usize, max_bytes))
            .with_compiler(compiles && self.rules >= RULES_8)
    }

    /// Runs compiled statements that change one row and fire no trigger, and subtracts their cost from `budget`.
    ///
    /// Such statements have few steps. But the expressions of constraints and indexes can take any time and memory
    /// within those steps.
    pub(crate) fn within_budget<T>(
        &mut self,
        budget: &mut Budget,
        action: impl FnOnce(&Self) -> Result<T, SqliteError>,
    ) -> Result<T, SqliteError> {
        let failed_allocations = memory::failed_allocations();
        let _account = self.open_account(&StatementFacts::default(), budget.memory);
        let is_counted = budget.steps > 0;
        if is_counted {
            cost::start(budget.steps);
            std::mem::take(&mut self.patterns).enter();
        }

        let result = action(self).map_err(|error| error.with_refused_size(failed_allocations));

        let mut is_exceeded = false;
        if is_counted {
            self.patterns = ChargedPatterns::leave();
            budget.steps =
                budget.steps.saturating_sub(cost::finish().div_ceil(cost::UNITS_PER_STEP));
            is_exceeded = budget.steps == 0;
        }
        match result {
            Ok(_) if memory::has_refused() => Err(memory::refused()),
            Ok(_) if is_exceeded => Err(SqliteError::interrupted()),
            result => result,
        }
    }

    /// Calls [`column_names::view_with_random_name`] within the memory limit of a statement.
    pub(crate) fn view_with_random_name(
        &self,
        facts: &StatementFacts,
        max_bytes: u64,
    ) -> Result<Option<String>, SqliteError> {
        if self.rules < RULES_8 {
            return column_names::view_with_random_name(&self.connection);
        }
        meter::reset_views(&self.connection);
        let _account = self.open_account(facts, max_bytes);
        let view = column_names::view_with_random_name(&self.connection);
        if memory::has_refused() { Err(memory::refused()) } else { view }
    }

    /// Makes SQLite's internal random numbers depend only on the entry, until the returned guard is dropped.
    pub(crate) fn make_random_deterministic(&self) -> DeterministicRandom<'_> {
        let entry_context = &self.entry_context;
        DeterministicRandom::begin(
            &self.connection,
            entry_context.engine_key(),
            entry_context.total_changes_before(),
        )
    }

    /// Calls `run` to step a client's statement, and chooses the IDs that the statement generates.
    pub(crate) fn with_ids<T>(&self, facts: &StatementFacts, run: impl FnOnce() -> T) -> T {
        if facts.reads_counters {
            self.ids.borrow_mut().report_counter_read();
        }
        if let Some(table) = &facts.redefines {
            self.ids.borrow_mut().report_redefinition(table);
        }
        ids::hook::with_search_checks(&self.ids, || {
            if facts.counts_rows() { ids::hook::with_generator(&self.ids, run) } else { run() }
        })
    }

    /// Records which b-trees a statement may have written. A query `has_changed_rows` if it has
    /// called a function that writes.
    pub(crate) fn record_written_trees(
        &mut self,
        prepared: &PreparedStatement,
        facts: &StatementFacts,
        has_changed_rows: bool,
    ) {
        if prepared.is_read_only() && !has_changed_rows {
            return;
        }
        // Virtual tables and the functions of extensions can run statements of their own.
        if !facts.counts_rows() || facts.uses_virtual_tables || !self.extensions.is_empty() {
            self.tree_versions.record_unknown_write();
            return;
        }
        prepared.visit_trees(|root_page, is_written| {
            if is_written {
                self.tree_versions.record_write(root_page);
            }
        });
    }

    /// Whether a query has the result that it had after entry `index`, and need not run for the
    /// checks on the order of IDs either.
    pub(crate) fn is_unchanged_since(&self, query: &ClientStatement, index: u64) -> bool {
        let Some(prepared) = &query.compiled.statement else { return false };
        let mut root_pages = Vec::new();
        prepared.visit_trees(|root_page, _| root_pages.push(root_page))
            && self.tree_versions.are_unchanged_since(&root_pages, index)
            && !query.facts.reads_counters
            && !ids::hook::has_overtaking_rows(&self.connection, &self.ids, &root_pages)
    }

    /// Switches back to internal statements, and returns what was observed while the client's statement ran.
    pub(crate) fn end_steps(
        &mut self,
        prepared: &PreparedStatement,
    ) -> Result<RunObservations, SqliteError> {
        memory::trim_heap();
        let mut steps_exceeded = self.steps.disarm();
        let mut steps_used = self.steps.steps_used(prepared.steps());
        if let Some(limit) = self.cost_limit.take() {
            let units = cost::finish();
            self.entry_cost = self.entry_cost.saturating_add(units);
            let cost = units.div_ceil(cost::UNITS_PER_STEP);
            self.steps.record_cost(cost);
            steps_exceeded |= cost > limit;
            steps_used = steps_used.max(cost);
            self.patterns = ChargedPatterns::leave();
        }
        self.changes.end_statement();
        let needs_rollback = virtual_tables::take_needs_rollback() && self.rules >= RULES_6;
        let Observations { facts, refusal } = self.authorizer.end();
        self.changes.record_schema_changes(&self.connection);
        if self.request_page_limit.is_some() {
            self.pages.lift(&self.connection)?;
        }
        Ok(RunObservations {
            schema: facts.schema,
            refusal,
            steps_exceeded,
            steps_used,
            needs_rollback,
        })
    }

    /// Records what is inserted into `table`, until [`unwatch_inserts`](Self::unwatch_inserts).
    pub(crate) fn watch_inserts(&mut self, table: &str) -> Result<Arc<InsertProbe>, SqliteError> {
        let probe = Arc::new(InsertProbe::default());
        let (hook_probe, target_table) = (Arc::clone(&probe), table.to_owned());
        hooks::set_insert_hook(&mut self.connection, move |table, rowid| {
            if table == target_table {
                hook_probe.rowid.store(rowid, Ordering::Relaxed);
                hook_probe.inserted.store(true, Ordering::Relaxed);
            }
        })?;
        Ok(probe)
    }

    /// Stops recording inserts.
    pub(crate) fn unwatch_inserts(&mut self) {
        hooks::remove_insert_hook(&mut self.connection);
    }
}
