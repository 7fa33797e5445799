//! Finds the values that a migration has dropped, emptied or changed in the rows that it has kept.
//!
//! NULL is no value, so filling a column loses nothing. Neither does a renamed column.

use std::{collections::BTreeMap, mem::discriminant};

use rq_history::{
    document::{RowValues, to_json},
    row::is_identical,
};
use rq_sql::{Value, ValueRef};
use rq_undo::equivalence::{RenameSearch, default_value};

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
    /// The other columns that may be this one under a new name, and have had all values so far.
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
        let is_in_place = self.is_altered_in_place(old, new);
        let mut best = trace_columns(&pair, old, new, is_in_place)?;
        if has_key && best.unmatched_rows == lost_rows {
            return Ok(best);
        }
        for alternative in alternatives {
            if cost(&best) == (0, 0) {
                break;
            }
            best = std::cmp::min_by_key(
                best,
                trace_columns(&alternative, old, new, is_in_place)?,
                cost,
            );
        }
        Ok(best)
    }

    /// Whether a table is still stored where it was, and so seems not to have been rebuilt.
    pub(super) fn is_altered_in_place(&self, old: &Table, new: &Table) -> bool {
        self.before.root_page(old) == self.after.root_page(new)
    }
}

fn trace_columns(
    pair: &TablePair<'_>,
    old: &Table,
    new: &Table,
    is_in_place: bool,
) -> Result<ColumnOutcome, DiffError> {
    let (dropped, added) = (own_columns(old, new), own_columns(new, old));
    let mut search = RenameSearch::new(&dropped, &added);
    let mut traces = Vec::new();
    for (column, name) in old.columns.iter().enumerate() {
        let namesake = position(&new.columns, name);
        let copies = (0..new.columns.len()).filter(|copy| {
            // `RENAME COLUMN` keeps the position, but earlier columns may have been dropped.
            let has_same_place = *copy == column
                || (namesake.is_none() && rank(column, &dropped) == rank(*copy, &added));
            let is_altered =
                is_in_place && has_same_place && has_same_type((old, column), (new, *copy));
            let is_same_key =
                key_part(old, column).is_some_and(|part| key_part(new, *copy) == Some(part));
            Some(*copy) != namesake && (is_altered || is_same_key)
        });
        traces.push(ColumnTrace { namesake, copies: copies.collect(), losses: BTreeMap::new() });
    }
    let mut unmatched_rows = 0;
    pair.each_row(|before, after| {
        match (before, after) {
            (Some(before), Some(after)) => {
                search.add_row(
                    |column| Some(before.column(column)),
                    |column| Some(after.column(column)),
                );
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
    let default_of = |column: usize| {
        default_value(&new.definition, new.definition.column(&new.columns[column])?)
    };
    let mut moves = BTreeMap::from_iter(search.finish(default_of));
    for column in dropped {
        if !moves.contains_key(&column) {
            moves.extend(chain_of_renames(column, &traces, &moves).unwrap_or_default());
        }
    }
    for (column, trace) in traces.into_iter().enumerate() {
        if let Some(target) = moves.get(&column) {
            outcome.renamed.insert(old.columns[column].clone(), new.columns[*target].clone());
        } else {
            outcome.losses.extend(trace.losses.into_values());
        }
    }
    Ok(outcome)
}

/// The positions of the columns whose names the other table lacks.
fn own_columns(table: &Table, other: &Table) -> Vec<usize> {
    let is_own = |column: &usize| position(&other.columns, &table.columns[*column]).is_none();
    (0..table.columns.len()).filter(is_own).collect()
}

/// How many of the columns before `column` both tables have. `own` are the [`own_columns`].
fn rank(column: usize, own: &[usize]) -> usize {
    column - own.partition_point(|other| *other < column)
}

fn key_part(table: &Table, column: usize) -> Option<usize> {
    position(&table.definition.primary_key, &table.columns[column])
}

fn has_same_type(old: (&Table, usize), new: (&Table, usize)) -> bool {
    let [old, new] = [old, new].map(|(table, column)| {
        table.definition.column(&table.columns[column]).map(|column| &column.declared_type)
    });
    old == new
}

/// Finds the renames that the history would know from the statements, and not from the values.
///
/// A chain begins with a name that is gone. If the new name is that of another old column, that
/// column must have been renamed too. So values that were swapped or shifted make no chain.
fn chain_of_renames(
    first: usize,
    traces: &[ColumnTrace],
    known: &BTreeMap<usize, usize>,
) -> Option<BTreeMap<usize, usize>> {
    let (mut chain, mut next) = (BTreeMap::new(), Some(first));
    while let Some(column) = next {
        let is_free =
            |copy: &usize| !known.values().chain(chain.values()).any(|taken| taken == copy);
        let owner = |copy: usize| traces.iter().position(|trace| trace.namesake == Some(copy));
        let candidates = traces[column].copies.iter().copied().filter(is_free);
        let target = candidates.min_by_key(|copy| owner(*copy).is_some())?;
        next = owner(target);
        // A column that still has its own values was not renamed.
        if next.is_some_and(|owner| traces[owner].losses.is_empty()) {
            return None;
        }
        chain.insert(column, target);
    }
    Some(chain)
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
