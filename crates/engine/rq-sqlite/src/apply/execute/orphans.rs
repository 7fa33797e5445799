//! Runs a transaction under `PRAGMA defer_orphan_check`, with which rq's tools let a script write its tables in any order.
//!
//! Statements then skip the checks of foreign keys, but run their actions. In return, the transaction fails if it
//! leaves a new orphan in a table that it has written, or in a child of one. Those tables are scanned twice, which
//! counts against the budget of steps.

use std::collections::BTreeSet;

use rq_sql::{
    Origin, SqlError,
    frozen::{drops::TableRemoval, orphans::OrphanCount},
};

use super::Execution;
use crate::{
    apply::{
        budget,
        facts::{Schema, StatementFacts},
        foreign_keys::query_texts,
        plan::Stop,
        transaction::foreign_key_violation,
    },
    error::SqliteError,
};

/// The state of the check within one transaction.
#[derive(Debug, Default)]
pub(super) struct DeferredCheck {
    count: OrphanCount,
    /// The tables that are watched with all the parents that they have in the current schema.
    watched: BTreeSet<String>,
}

/// Why a query of the check has no result.
enum ScanFailure {
    OutOfSteps,
    Failed(SqliteError),
}

/// A query of the check.
type Scan<'a> = &'a mut dyn FnMut(&str) -> Result<Vec<Vec<String>>, ScanFailure>;

impl Execution<'_> {
    /// Runs the PRAGMA. It has an effect only in a transaction that lasts for its request, and only if the client
    /// could have turned foreign keys off instead.
    pub(super) fn defer_orphan_check(&mut self) {
        if self.is_one_transaction()
            && self.session.enforces_foreign_keys()
            && !self.nodes_enforce_keys
        {
            self.deferred_check.get_or_insert_default();
            self.session.skip_key_checks(true);
            // The queries of the check use virtual tables.
            self.session.warm_virtual_tables();
        }
    }

    /// Counts the orphans that the first statement of `sql` could affect, if that drops or renames a table.
    pub(super) fn watch_removal(&mut self, sql: &str) -> Result<Result<(), SqlError>, Stop> {
        match self.deferred_check.as_ref().and_then(|_| TableRemoval::parse(sql)) {
            Some(removal) => self.scan(|check, scan| check.count.before_removal(&removal, scan)),
            None => Ok(Ok(())),
        }
    }

    /// Counts the orphans that a statement could affect, before it runs.
    pub(super) fn watch_writes(
        &mut self,
        facts: &StatementFacts,
    ) -> Result<Result<(), SqlError>, Stop> {
        self.scan(|check, scan| {
            for table in &facts.written_tables {
                if !check.watched.contains(table) {
                    check.count.before_write(table, scan)?;
                    check.watched.insert(table.clone());
                }
            }
            if facts.schema == Schema::Definition {
                check.watched.clear();
            }
            Ok(())
        })
    }

    /// The error of a transaction whose unchecked writes have left a new orphan.
    pub(super) fn run_deferred_check(&mut self) -> Result<Option<SqlError>, Stop> {
        Ok(match self.scan(|check, scan| check.count.find_violation(scan))? {
            Ok(message) => message.map(|message| SqlError { message, ..foreign_key_violation() }),
            Err(error) => Some(error),
        })
    }

    /// Runs the check before the script's own `PRAGMA foreign_keys`, which decides for the remaining statements.
    pub(super) fn end_deferred_check(&mut self) -> Result<Option<SqlError>, Stop> {
        let error = self.run_deferred_check()?;
        self.deferred_check = None;
        self.session.skip_key_checks(false);
        Ok(error)
    }

    /// Runs queries for the check, if there is one, and charges their steps.
    fn scan<T: Default>(
        &mut self,
        action: impl FnOnce(&mut DeferredCheck, Scan<'_>) -> Result<T, ScanFailure>,
    ) -> Result<Result<T, SqlError>, Stop> {
        let Self { deferred_check: Some(check), session, steps_left, settings, .. } = self else {
            return Ok(Ok(T::default()));
        };
        let budget = settings.budget.steps;
        let result = action(check, &mut |sql| {
            if budget > 0 && *steps_left == 0 {
                return Err(ScanFailure::OutOfSteps);
            }
            // Compiling loads the schema if necessary, which must not count as steps.
            drop(session.connection().prepare(sql));

            session.steps.arm(*steps_left);
            let rows = query_texts(session.connection(), sql);
            let is_exceeded = session.steps.disarm();
            *steps_left = steps_left.saturating_sub(session.steps.steps_used(0));
            if is_exceeded {
                Err(ScanFailure::OutOfSteps)
            } else {
                rows.map_err(ScanFailure::Failed)
            }
        });
        match result {
            Ok(value) => Ok(Ok(value)),
            Err(ScanFailure::OutOfSteps) => Ok(Err(budget::steps_exceeded(budget, Origin::Write))),
            Err(ScanFailure::Failed(error)) => Err(error.into()),
        }
    }
}
