//! Builds the log entry, and tries it on the database, which decides rules 5 and 6.

use std::collections::{BTreeMap, HashMap};

use prost::Message as _;
use rq_history::{
    UndoMark, WriteId,
    document::{UndoOutcome, UndoReport},
    row::{Change, Operation, RowKey, Side, Table},
};
use rq_sql::{Value, ValueRef};

use super::{
    conflicts::Cause,
    entry::UndoEntry,
    goal::Goal,
    planner::Planner,
    schema::{Link, Schema, values_of},
};

/// The maximum number of trials. Each blocks other writes, and each but the last finds further conflicts.
const TRIALS_MAX: usize = 32;
/// The estimated memory of a key in a [`ReferenceCheck`], and of a change that has failed.
const CHECKED_KEY_BYTES: usize = 256;
const FAILURE_BYTES: usize = 320;

/// The database in the state after the last entry that the planner has read.
pub trait Database {
    /// Why the database cannot be used.
    type Error;

    /// Runs an entry and the checks, and rolls everything back. A change that fails is reported and skipped.
    ///
    /// # Errors
    /// The entry has failed as a whole.
    fn trial(
        &mut self,
        entry: &UndoEntry,
        schema: &Schema,
        checks: &Checks<'_>,
    ) -> Result<TrialResult, Self::Error>;

    /// Reads all columns of a row.
    ///
    /// # Errors
    /// The table cannot be read.
    fn read(&mut self, table: &Table, key: &RowKey<'_>) -> Result<Option<Vec<Value>>, Self::Error>;
}

/// What a trial verifies besides the constraints.
#[derive(Debug, Default)]
pub struct Checks<'a> {
    /// The references that the undo restores, and the parents that it removes.
    pub references: Vec<ReferenceCheck<'a>>,
    /// The foreign keys that come back, each with the [`Link::key`]s that later writes have touched.
    pub returning_keys: Vec<(&'a Link, &'a HashMap<u64, WriteId>)>,
    /// The full-text indexes that must agree with their content, before and after the undo.
    pub indexes: Vec<String>,
    /// The number of failed changes at which the trial ends.
    pub failures_max: usize,
}

/// A row that the old definition of its table does not accept.
#[derive(Debug, Default)]
pub struct Misfit {
    /// The name of the table.
    pub table: String,
    /// The columns and values of the row's key, if the row is known.
    pub key: Vec<(usize, Value)>,
    /// The write at fault, if it is known.
    pub write: Option<WriteId>,
    /// The cause.
    pub reason: String,
}

/// The values of a foreign key to which no row may refer after the undo, unless a parent has them.
#[derive(Debug)]
pub struct ReferenceCheck<'a> {
    /// The foreign key.
    pub link: &'a Link,
    /// For each [`Link::key`], its values and the positions of the entry's changes that would be at fault.
    pub keys: BTreeMap<u64, (Vec<ValueRef<'a>>, Vec<usize>)>,
}

/// What a trial has found.
#[derive(Debug, Default)]
pub struct TrialResult {
    /// The positions of the entry's changes that failed, each with the reason.
    pub failures: Vec<(usize, String)>,
    /// The tables that cannot be dropped, because they still have rows.
    pub occupied_tables: Vec<String>,
    /// Whether an indexed document got another ID, so that older records no longer describe it.
    pub has_moved_documents: bool,
    /// The first few rows that do not fit.
    pub misfits: Vec<Misfit>,
    /// Those of [`Checks::indexes`] that do not agree with their content.
    pub inconsistent_indexes: Vec<String>,
}

impl TrialResult {
    /// Whether nothing has failed.
    pub fn is_clean(&self) -> bool {
        self.failures.is_empty()
            && self.occupied_tables.is_empty()
            && self.misfits.is_empty()
            && self.inconsistent_indexes.is_empty()
    }
}

/// The result of planning.
#[derive(Debug, Default)]
pub struct Plan {
    /// The report for the client.
    pub report: UndoReport,
    /// The entry to propose, if the undo is to be done.
    pub entry: Option<UndoEntry>,
    /// A line of JSON for each row that the entry skips.
    pub skipped_rows: Vec<u8>,
}

impl From<UndoReport> for Plan {
    fn from(report: UndoReport) -> Self {
        Self { report, ..Self::default() }
    }
}

impl Planner {
    /// Completes the plan. `base` is the last entry that the planner has read, and that the database has applied.
    ///
    /// # Errors
    /// The database has failed.
    pub fn finish<D: Database>(mut self, base: u64, database: &mut D) -> Result<Plan, D::Error> {
        if let Some(id) =
            self.selection.chosen.iter().find(|id| !self.first_changes.contains_key(id))
        {
            let message = format!("the rows of write {id} are not in the history");
            self.selection.refuse(self.selection.refusal_with_restore(message));
        }
        self.release_deletion();
        if self.selection.report.refusal.is_some() {
            return Ok(self.selection.report.into());
        }
        self.complete_migration();
        let writes = self.selection.chosen.iter().copied().collect();
        let mark =
            UndoMark { writes, is_whole: false, token: self.selection.request.token.clone() };
        let mut outline = UndoEntry { base, mark, ..UndoEntry::default() };
        if let Some(name) = self.selection.request.copy.clone() {
            return self.plan_copy(&name, outline, database);
        }
        if self.has_later_schema_change {
            self.keep_tables(&self.selection.drops.clone(), "the schema was changed later");
        }
        if let Err(message) = self.resolve_fills() {
            return Ok(UndoReport::rejected(UndoOutcome::Refused, message).into());
        }
        self.choose_net_changes();
        self.check_filled_references();
        self.review_later_changes();
        if self.selection.goal == Goal::Rollback {
            self.plan_rollback(&mut outline);
        }
        self.review_indexes(&mut outline);
        let Some(entry) = self.run_trials(&outline, database)? else {
            return Ok(self.selection.report.into());
        };
        self.forbid_skipping_unmatched_rows();
        let (request, report) = (&self.selection.request, &self.selection.report);
        let is_empty = entry.rows.is_empty()
            && entry.creates.is_empty()
            && entry.drops.is_empty()
            && !entry.has_steps();
        let has_conflicts =
            !self.conflicts.rows.is_empty() && (is_empty || !request.skip_conflicts);
        let needs_confirmation = !report.stale_indexes.is_empty() || !report.hidden.is_empty();
        let outcome = if has_conflicts || !report.schema_conflicts.is_empty() {
            UndoOutcome::Conflicts
        } else if is_empty {
            UndoOutcome::NothingToUndo
        } else if needs_confirmation && !request.confirm {
            UndoOutcome::Unconfirmed
        } else {
            UndoOutcome::Planned
        };
        let entry = (outcome == UndoOutcome::Planned && !request.dry_run).then_some(entry);
        self.into_plan(outcome, entry, database)
    }

    /// Returns the entry of the last trial; `None` after a refusal.
    fn run_trials<D: Database>(
        &mut self,
        outline: &UndoEntry,
        database: &mut D,
    ) -> Result<Option<UndoEntry>, D::Error> {
        for _ in 0..TRIALS_MAX {
            self.settle_conflicts();
            if !self.has_memory_for(self.checked_key_count() * CHECKED_KEY_BYTES) {
                return Ok(None);
            }
            let numbers: Vec<_> = (0..self.changes.count())
                .rev()
                .filter(|number| !self.conflicts.is_skipped(*number))
                .collect();
            let mut entry = self.entry(outline, &numbers);
            if !self.fits_log(entry.encoded_len()) {
                return Ok(None);
            }
            let failures_max = self.free_memory_bytes() / FAILURE_BYTES + 1;
            let checks = Checks {
                references: self.reference_checks(&numbers),
                returning_keys: self.returning_keys(),
                indexes: self.unverified_indexes(&entry),
                failures_max,
            };
            if self.may_skip_trial && !self.needs_trial(&entry, &checks) {
                return Ok(Some(UndoEntry { is_untried: true, ..entry }));
            }

            let result = database.trial(&entry, &self.schema, &checks)?;
            if result.is_clean() || !result.misfits.is_empty() {
                entry.mark.is_whole &= !result.has_moved_documents;
                self.report_misfits(result.misfits);
                return Ok(Some(entry));
            }
            if !self.has_memory_for(result.failures.len() * FAILURE_BYTES) {
                return Ok(None);
            }
            self.keep_tables(&result.occupied_tables, "it has other rows");
            for index in result.inconsistent_indexes {
                self.leave_stale(&index, "the index holds other text than its content");
            }
            for (position, reason) in result.failures {
                self.conflicts.mark(numbers[position], Cause::Rejected(reason), None);
            }
        }
        let message =
            format!("each skipped row put further rows in conflict, {TRIALS_MAX} times in a row");
        self.selection.refuse(self.selection.refusal_with_restore(message));
        Ok(None)
    }

    /// Whether a trial could find anything that does not simply make the entry fail. The entry itself compares each
    /// row, and SQLite checks the constraints.
    fn needs_trial(&self, entry: &UndoEntry, checks: &Checks<'_>) -> bool {
        let report = &self.selection.report;
        let may_only_be_shown = self.selection.request.dry_run
            || !self.conflicts.rows.is_empty()
            || !report.schema_conflicts.is_empty()
            || !report.stale_indexes.is_empty()
            || !report.hidden.is_empty();
        let changes_more_than_rows = !entry.creates.is_empty()
            || !entry.drops.is_empty()
            || !entry.indexes.is_empty()
            || entry.has_steps();
        let has_checks = checks.references.iter().any(|check| !check.keys.is_empty())
            || !checks.returning_keys.is_empty()
            || !checks.indexes.is_empty();
        // A virtual table runs statements of its own, which the budget of an untried entry does not count.
        let changes_virtual_table = self.full_text_tables.iter().any(|virtual_table| {
            entry.tables.iter().any(|table| table.name == self.schema.tables[*virtual_table].name)
        });

        may_only_be_shown || changes_more_than_rows || has_checks || changes_virtual_table
    }

    pub(super) fn settle_conflicts(&mut self) {
        self.conflicts.settle(|number| {
            self.schema.footprint(&self.links, &self.changes.get(number, &self.schema))
        });
    }

    fn keep_tables(&mut self, tables: &[String], reason: &str) {
        for table in tables {
            self.selection.drops.retain(|dropped| dropped != table);
            self.selection.is_partial = true;
            self.selection
                .warn(format!("the table {table} is not dropped again, because {reason}"));
        }
    }

    /// Builds the entry that reverts the changes with these numbers.
    fn entry(&self, outline: &UndoEntry, numbers: &[usize]) -> UndoEntry {
        let is_whole = !self.selection.is_partial && self.conflicts.rows.is_empty();
        let mut entry = UndoEntry {
            creates: self.selection.creates.clone(),
            drops: self.selection.drops.clone(),
            indexes: self
                .indexes
                .iter()
                .filter_map(|index| index.update(&self.conflicts, is_whole))
                .collect(),
            ..outline.clone()
        };
        entry.mark.is_whole = is_whole;
        let mut positions = vec![None; self.schema.tables.len()];
        let mut rows = Vec::with_capacity(self.changes.bytes.len());
        for number in numbers {
            let mut change = self.inverse(*number);
            let table = &self.schema.tables[change.table];
            change.table = *positions[change.table].get_or_insert_with(|| {
                entry.tables.push(table.clone());
                entry.highest_rowids.push(0);
                entry.tables.len() - 1
            });
            if table.has_hidden_rowid
                && let Some(ValueRef::Integer(rowid)) = change.value(0, Side::After)
            {
                entry.highest_rowids[change.table] = entry.highest_rowids[change.table].max(rowid);
            }
            change.encode(&mut rows);
        }
        UndoEntry { rows: rows.into(), ..entry }
    }

    /// The inverse of a change, with only the columns that must be compared or set.
    fn inverse(&self, number: usize) -> Change<'_> {
        let mut change = self.changes.get(number, &self.schema);
        let table = &self.schema.tables[change.table];
        // A hidden change may have given the row ID to another row.
        let needs_all = change.operation != Operation::Update
            || (!self.selection.report.hidden.is_empty() && table.is_keyed_by_rowid(&change));
        change.cells.retain(|cell| {
            !table.columns[cell.column].is_generated
                && (needs_all || cell.differs() || table.identifies_rows(cell.column))
        });
        change.invert();
        change
    }

    fn checks_all_references(&self) -> bool {
        self.has_later_schema_change || !self.selection.report.hidden.is_empty()
    }

    fn checked_key_count(&self) -> usize {
        let count = self.conflicts.parent_key_count();
        if self.checks_all_references() {
            count
        } else {
            count.min(self.conflicts.lost_parents.len())
        }
    }

    /// Lists the references that the undo may leave dangling. If all later changes are known, a missing parent that
    /// none of them has removed was missing before the write too, and such a reference may come back.
    fn reference_checks(&self, numbers: &[usize]) -> Vec<ReferenceCheck<'_>> {
        let checks_all = self.checks_all_references();
        if self.links.is_empty() || (!checks_all && self.conflicts.lost_parents.is_empty()) {
            return Vec::new();
        }
        let mut checks: Vec<_> =
            self.links.iter().map(|link| ReferenceCheck { link, keys: BTreeMap::new() }).collect();
        for (position, number) in numbers.iter().enumerate() {
            let change = self.changes.get(*number, &self.schema);
            for ReferenceCheck { link, keys } in &mut checks {
                let ends = [
                    (link.child, &link.child_columns, Side::Before, Side::After),
                    (link.parent, &link.parent_columns, Side::After, Side::Before),
                ];
                for (_, columns, side, other_side) in
                    ends.into_iter().filter(|end| end.0 == change.table)
                {
                    let Some(values) = values_of(&change, columns, side) else { continue };
                    let key = link.key(&self.schema, &values);
                    if (checks_all || self.conflicts.lost_parents.contains(&key))
                        && values_of(&change, columns, other_side).as_ref() != Some(&values)
                    {
                        keys.entry(key).or_insert((values, Vec::new())).1.push(position);
                    }
                }
            }
        }
        checks
    }
}
