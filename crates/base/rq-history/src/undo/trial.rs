//! Builds the log entry, and tries it on the database, which decides rules 5 and 6.

use std::collections::BTreeMap;

use rq_sql::{Value, ValueRef};

use super::{
    conflicts::Cause,
    entry::{ExternalIndex, UndoEntry},
    planner::Planner,
    schema::{Link, Schema, values_of},
};
use crate::{
    UndoMark,
    document::{UndoOutcome, UndoReport},
    row::{Change, Operation, RowKey, Side, Table},
};

/// The maximum number of trials. Each blocks other writes, and each but the last finds further conflicts.
const TRIALS_MAX: usize = 32;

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
        checks: &[ReferenceCheck<'_>],
    ) -> Result<TrialResult, Self::Error>;

    /// Reads all columns of a row.
    ///
    /// # Errors
    /// The table cannot be read.
    fn read(&mut self, table: &Table, key: &RowKey<'_>) -> Result<Option<Vec<Value>>, Self::Error>;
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
        if self.selection.report.refusal.is_some() {
            return Ok(self.selection.report.into());
        }
        if self.has_later_schema_change {
            self.keep_tables(&self.selection.drops.clone(), "the schema was changed later");
        }
        let leaves_stale_index = self.review_indexes();
        let Some(entry) = self.run_trials(base, database)? else {
            let message = format!(
                "each skipped row put further rows in conflict, {TRIALS_MAX} times in a row"
            );
            return Ok(UndoReport::rejected(
                UndoOutcome::Refused,
                self.selection.refusal_with_restore(message),
            )
            .into());
        };
        let request = &self.selection.request;
        let is_empty = entry.rows.is_empty() && entry.creates.is_empty() && entry.drops.is_empty();
        let outcome = if !self.conflicts.rows.is_empty() && (is_empty || !request.skip_conflicts) {
            UndoOutcome::Conflicts
        } else if is_empty {
            UndoOutcome::NothingToUndo
        } else if (leaves_stale_index || !self.selection.report.hidden.is_empty())
            && !request.confirm
        {
            UndoOutcome::Unconfirmed
        } else {
            UndoOutcome::Planned
        };
        let entry = (outcome == UndoOutcome::Planned && !request.dry_run).then_some(entry);
        self.into_plan(outcome, entry, database)
    }

    /// Warns of the full-text indexes that the undo may not bring up to date. Returns whether that is certain for one.
    fn review_indexes(&mut self) -> bool {
        let count = self.indexes.len();
        self.indexes.retain_mut(|history| {
let ExternalIndex { name, content, .. } = history.index.clone();
if history.needs_computed_text() {
self.selection.report.warnings.push(format!("the triggers of the full-text index {name} compute its text, which an undo cannot do. Afterwards, empty {name} and fill it again; until then, searches and writes of the reverted rows of {content} can fail"));
return false; }
if self.has_later_schema_change && history.adopt_deleted_rows() {
self.selection.warn(format!("restored rows of {content} that were not in the full-text index {name} stay out of it; if the index is newer than the write, rebuild it")); }
true });
        self.indexes.len() < count
    }

    fn run_trials<D: Database>(
        &mut self,
        base: u64,
        database: &mut D,
    ) -> Result<Option<UndoEntry>, D::Error> {
        for _ in 0..TRIALS_MAX {
            self.conflicts.settle(|number| {
                self.schema.footprint(&self.links, &self.changes.get(number, &self.schema))
            });
            let numbers: Vec<_> = (0..self.changes.count())
                .rev()
                .filter(|number| !self.conflicts.is_skipped(*number))
                .collect();
            let mut entry = self.entry(base, &numbers);
            let result = database.trial(&entry, &self.schema, &self.reference_checks(&numbers))?;
            if result.failures.is_empty() && result.occupied_tables.is_empty() {
                entry.mark.is_whole &= !result.has_moved_documents;
                return Ok(Some(entry));
            }
            self.keep_tables(&result.occupied_tables, "it has other rows");
            for (position, reason) in result.failures {
                self.conflicts.mark(numbers[position], Cause::Rejected(reason), None);
            }
        }
        Ok(None)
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
    fn entry(&self, base: u64, numbers: &[usize]) -> UndoEntry {
        let is_whole = !self.selection.is_partial && self.conflicts.rows.is_empty();
        let writes = self.selection.chosen.iter().copied().collect();
        let mut entry = UndoEntry {
            base,
            mark: UndoMark { writes, is_whole, token: self.selection.request.token.clone() },
            creates: self.selection.creates.clone(),
            drops: self.selection.drops.clone(),
            indexes: self
                .indexes
                .iter()
                .filter_map(|index| index.update(&self.conflicts, is_whole))
                .collect(),
            ..UndoEntry::default()
        };
        let mut positions = vec![None; self.schema.tables.len()];
        let mut rows = Vec::new();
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

    /// Lists the references that the undo may leave dangling. If all later changes are known, a missing parent that
    /// none of them has removed was missing before the write too, and such a reference may come back.
    fn reference_checks(&self, numbers: &[usize]) -> Vec<ReferenceCheck<'_>> {
        let checks_all = self.has_later_schema_change || !self.selection.report.hidden.is_empty();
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
