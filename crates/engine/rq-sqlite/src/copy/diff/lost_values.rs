//! Finds the values that a migration has dropped, emptied or changed in the rows that it has kept.
//!
//! NULL is no value, so filling a column loses nothing. Neither does a column whose values all
//! arrive under another name.

use std::{collections::BTreeMap, mem::discriminant};

use rq_history::{
    document::{RowValues, to_json},
    row::is_identical,
};
use rq_sql::{Value, ValueRef};

use super::{
    Comparison, DiffError,
    file::{Table, position},
    merge::{Matching, Row, TablePair},
};

/// Matching rows by their values selects each column twice, and SQLite allows 2,000 in a result.
const MATCHED_COLUMNS_MAX: usize = 900;

/// What has happened to a value.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum ValueChange {
    /// The column no longer exists.
    Dropped,
    /// The value has become NULL.
    Emptied,
    /// The value was replaced with another of the same storage class.
    Changed,
    /// The value has another storage class.
    Converted,
}

/// The values of one column that have undergone the same kind of change.
#[derive(Clone, Debug)]
pub struct LostValues {
    /// The old name of the table.
    pub table: String,
    /// The old name of the column.
    pub column: String,
    /// What has happened to the values.
    pub change: ValueChange,
    /// The number of values.
    pub rows: u64,
    /// The old key of the first affected row.
    pub example_key: RowValues,
    /// The old and the new value in the first affected row.
    pub example_values: [Value; 2],
}

/// What has become of the columns of one table.
#[derive(Default)]
pub(super) struct ColumnOutcome {
    pub(super) losses: Vec<LostValues>,
    /// The new name of each column whose values have moved, by its old name.
    pub(super) renamed: BTreeMap<String, String>,
    unmatched_rows: u64,
}

/// Follows an old column through the rows. Positions refer to the columns of the new table.
struct ColumnTrace {
    /// The column with the same name.
    namesake: Option<usize>,
    /// The other columns that have had all values so far.
    copies: Vec<usize>,
    /// The differences from the namesake.
    losses: BTreeMap<ValueChange, LostValues>,
}

impl Comparison {
    /// Compares the values of a table and its successor, which lacks `lost_rows` of the rows.
    ///
    /// If the primary key does not find the other rows, the migration has changed keys or row IDs.
    /// The result is then that of the matching which needs the fewest changes to explain the table.
    pub(super) fn compare_columns(
        &self,
        old: &Table,
        new: &Table,
        lost_rows: u64,
    ) -> Result<ColumnOutcome, DiffError> {
        let pair = TablePair::new(self, Some(old), Some(new));
        let has_key = !pair.keys[0].is_empty();
        let mut values = old.columns.clone();
        values.retain(|name| {
            position(&new.columns, name).is_some() && position(&pair.keys[0], name).is_none()
        });
        let mut alternatives = Vec::new();
        if has_key {
            alternatives.push(pair.matched_by(Matching::Converted, pair.keys.clone()));
            alternatives.push(pair.matched_by(Matching::Exact, Default::default()));
        }
        if lost_rows == 0 {
            alternatives.push(pair.matched_by(Matching::Position, Default::default()));
        }
        if !values.is_empty() && old.columns.len().max(new.columns.len()) <= MATCHED_COLUMNS_MAX {
            alternatives.push(pair.matched_by(Matching::Converted, [values.clone(), values]));
        }
        let cost = |outcome: &ColumnOutcome| {
            let changes: u64 = outcome.losses.iter().map(|loss| loss.rows).sum();
            (outcome.unmatched_rows.saturating_sub(lost_rows), changes)
        };
        let mut best = trace_columns(&pair, old, new)?;
        if has_key && best.unmatched_rows == lost_rows {
            return Ok(best);
        }
        for alternative in alternatives {
            if cost(&best) == (0, 0) {
                break;
            }
            best = std::cmp::min_by_key(best, trace_columns(&alternative, old, new)?, cost);
        }
        Ok(best)
    }
}

fn trace_columns(
    pair: &TablePair<'_>,
    old: &Table,
    new: &Table,
) -> Result<ColumnOutcome, DiffError> {
    let has_added_columns = !old.has_columns(&new.columns);
    let mut traces = Vec::new();
    for name in &old.columns {
        let namesake = position(&new.columns, name);
        let copies =
            (0..new.columns.len()).filter(|copy| has_added_columns && Some(*copy) != namesake);
        traces.push(ColumnTrace { namesake, copies: copies.collect(), losses: BTreeMap::new() });
    }
    let mut unmatched_rows = 0;
    pair.each_row(|before, after| {
        match (before, after) {
            (Some(before), Some(after)) => {
                for (column, trace) in traces.iter_mut().enumerate() {
                    trace.add_row(column, before, after);
                }
            }
            (Some(_), None) => unmatched_rows += 1,
            (None, _) => {}
        }
        Ok(())
    })?;
    let mut outcome = ColumnOutcome { unmatched_rows, ..ColumnOutcome::default() };
    let moves = find_moves(&traces, old, new);
    for (column, trace) in traces.into_iter().enumerate() {
        if let Some(target) = moves.get(&column) {
            outcome.renamed.insert(old.columns[column].clone(), new.columns[*target].clone());
        } else {
            outcome.losses.extend(trace.losses.into_values());
        }
    }
    Ok(outcome)
}

/// Maps each old column whose values have moved to the new column that has them.
///
/// The target must be an added column, or one whose own values have moved. So a chain of renames
/// is recognized, but two swapped columns are not.
fn find_moves(traces: &[ColumnTrace], old: &Table, new: &Table) -> BTreeMap<usize, usize> {
    let mut is_free: Vec<_> =
        new.columns.iter().map(|name| position(&old.columns, name).is_none()).collect();
    let mut moves = BTreeMap::new();
    loop {
        let mut candidates = Vec::new();
        for (column, trace) in
            traces.iter().enumerate().filter(|(column, _)| !moves.contains_key(column))
        {
            // Only its position shows that a column without values was renamed.
            let is_plausible =
                |target| !trace.losses.is_empty() || (trace.namesake.is_none() && target == column);
            let targets = trace
                .copies
                .iter()
                .copied()
                .filter(|target| is_free[*target] && is_plausible(*target));
            candidates.extend(targets.map(|target| (column, target)));
        }
        let best = candidates.into_iter().min_by_key(|(column, target)| {
            (traces[*column].losses.is_empty(), column.abs_diff(*target))
        });
        let Some((column, target)) = best else { return moves };
        moves.insert(column, target);
        is_free[target] = false;
        if let Some(vacated) = traces[column].namesake {
            is_free[vacated] = true;
        }
    }
}

impl ColumnTrace {
    fn add_row(&mut self, column: usize, before: &Row<'_>, after: &Row<'_>) {
        let old = before.column(column);
        if old == ValueRef::Null {
            return;
        }
        self.copies.retain(|copy| is_identical(old, after.column(*copy)));
        let new = self.namesake.map(|namesake| after.column(namesake));
        let change = match new {
            None => ValueChange::Dropped,
            Some(ValueRef::Null) => ValueChange::Emptied,
            Some(new) if is_identical(old, new) => return,
            Some(new) if discriminant(&old) == discriminant(&new) => ValueChange::Changed,
            Some(_) => ValueChange::Converted,
        };
        let loss = self.losses.entry(change).or_insert_with(|| LostValues {
            table: before.table.name.clone(),
            column: before.table.columns[column].clone(),
            change,
            rows: 0,
            example_key: declared_key(before),
            example_values: [old, new.unwrap_or(ValueRef::Null)].map(ValueRef::to_owned),
        });
        loss.rows += 1;
    }
}

/// The primary key or else the row ID, however the row was matched.
fn declared_key(row: &Row<'_>) -> RowValues {
    let key = &row.table.definition.primary_key;
    let mut cells: Vec<_> = row.cells().filter(|(name, _)| position(key, name).is_some()).collect();
    if cells.is_empty() {
        cells.push(("rowid", row.rowid()));
    }
    cells.into_iter().map(|(name, value)| (name.to_owned(), to_json(value))).collect()
}
