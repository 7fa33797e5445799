//! Checks, in a dry run, that a transaction does not depend on the order of its recorded IDs.
//!
//! A recorded ID is *late* if SQLite would now generate a higher one. A transaction that stores a
//! late ID is *overtaken* in that table. Searches can precede the insert, so their matches are
//! remembered, and become a conflict once the transaction turns out to be overtaken.

use std::{
    ffi::{CStr, CString},
    ops::RangeInclusive,
};

use super::{IdRange, rows::RowSet};

/// How many rows the checks of one dry run examine. After that, every search is assumed to match.
const EXAMINED_ROWS_MAX: u32 = 20_000;

/// Why a transaction cannot keep an ID that lies below a newer one.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum OrderViolation {
    /// A search could match an overtaking row.
    Search,
    /// The transaction's own IDs no longer ascend.
    Descending,
    /// An overtaking write has changed a row that the transaction had changed before its insert.
    SharedRow,
    /// The leader does not know which rows the overtaking writes have changed.
    UnknownRows,
}

/// A violation, with its table and the number of the first statement that has an ID there.
pub(crate) struct OrderConflict {
    pub(crate) violation: OrderViolation,
    pub(crate) table: String,
    pub(crate) step: usize,
}

/// The state of the checks for one transaction.
#[derive(Debug, Default)]
pub(super) struct OrderCheck {
    tables: Vec<DrawnTable>,
    /// The rows that the transaction has changed, without new rows that have a generated key.
    pub(super) changed_rows: RowSet,
    /// Whether a statement has read `sqlite_sequence`.
    pub(super) reads_counters: bool,
    examined_rows: u32,
}

/// A table in which the transaction has recorded IDs.
#[derive(Debug, Default)]
struct DrawnTable {
    name: String,
    c_name: CString,
    first_step: usize,
    /// Sorted, and never empty.
    recorded: Vec<RangeInclusive<i64>>,
    highest_drawn: Option<i64>,
    /// The highest ID in the table when a late ID was drawn. Higher ones are the transaction's own.
    highest_overtaking: Option<i64>,
    /// The first late ID that the running statement has stored.
    late_in_step: Option<i64>,
    is_overtaken: bool,
    has_counter: bool,
    /// The violation that counts if the transaction is overtaken.
    suspicion: Option<OrderViolation>,
}

impl OrderCheck {
    /// Begins the checks, given the recorded IDs of each statement.
    pub(super) fn new<'a>(steps: impl Iterator<Item = &'a [IdRange]>) -> Self {
        let mut check = Self::default();
        for (step, ranges) in steps.enumerate() {
            for IdRange { table, first, last } in ranges {
                match check.table(table) {
                    Some(known) => known.recorded.push(*first..=*last),
                    None => check.tables.push(DrawnTable {
                        name: table.clone(),
                        c_name: CString::new(table.as_str()).unwrap_or_default(),
                        first_step: step,
                        recorded: std::iter::once(*first..=*last).collect(),
                        ..DrawnTable::default()
                    }),
                }
            }
        }
        for table in &mut check.tables {
            table.recorded.sort_unstable_by_key(|range| *range.start());
        }
        check
    }

    pub(super) fn is_empty(&self) -> bool {
        self.tables.is_empty()
    }

    pub(super) fn watches_searches(&self) -> bool {
        self.tables.iter().any(DrawnTable::is_watched)
    }

    /// The name of a table, and the ID above which its rows must be reported.
    pub(super) fn watched_table(&self, number: usize) -> Option<(&CStr, i64)> {
        let table = self.tables.get(number)?;
        Some((&table.c_name, if table.is_watched() { table.lowest_id() } else { i64::MAX }))
    }

    /// Counts a row that a check has examined. Returns whether it may be an overtaking row.
    pub(super) fn report_row(&mut self, number: usize, id: i64) -> bool {
        self.examined_rows = self.examined_rows.saturating_add(1);
        let table = &self.tables[number];
        let is_own =
            table.is_recorded(id) || table.highest_overtaking.is_some_and(|highest| id > highest);
        (id > table.lowest_id() && !is_own) || self.examined_rows > EXAMINED_ROWS_MAX
    }

    /// Records that a search could match an overtaking row.
    pub(super) fn report_match(&mut self, number: usize) {
        self.tables[number].suspicion = Some(OrderViolation::Search);
    }

    /// Records that a table is scanned, or renamed so that its searches cannot be recognized.
    pub(super) fn report_scan(&mut self, table: &str) {
        if let Some(table) = self.table(table) {
            table.suspicion = Some(OrderViolation::Search);
        }
    }

    /// Records the choice of `id` for a row to which SQLite would give the ID `natural`.
    pub(super) fn report_draw(&mut self, table: &str, id: i64, natural: i64, has_counter: bool) {
        let Some(table) = self.table(table) else { return };
        if id < natural {
            table.highest_overtaking = table.highest_overtaking.max(Some(natural - 1));
            if table.highest_drawn > Some(id) {
                table.suspicion = Some(OrderViolation::Descending);
            }
        }
        table.highest_drawn = table.highest_drawn.max(Some(id));
        table.has_counter = has_counter;
    }

    /// Records an insert. A late ID counts only now, because an upsert may leave its ID unused.
    pub(super) fn report_insert(&mut self, table: &str, id: i64) {
        if let Some(table) = self.table(table)
            && table.highest_overtaking >= Some(id)
            && table.is_recorded(id)
        {
            table.is_overtaken = true;
            table.late_in_step.get_or_insert(id);
        }
    }

    /// Ends a statement. `check_rows` applies rule 7 to a table, a late ID and the changed rows.
    pub(super) fn finish_step(
        &mut self,
        check_rows: impl Fn(&str, i64, &RowSet) -> Option<OrderViolation>,
    ) -> Option<OrderConflict> {
        for table in self.tables.iter_mut().filter(|table| table.is_overtaken) {
            let violation = match table.late_in_step.take() {
                _ if table.suspicion.is_some() => table.suspicion.clone(),
                _ if table.has_counter && self.reads_counters => Some(OrderViolation::Search),
                Some(id) if !self.changed_rows.is_empty() => {
                    check_rows(&table.name, id, &self.changed_rows)
                }
                _ => None,
            };
            if let Some(violation) = violation {
                let (table, step) = (table.name.clone(), table.first_step);
                return Some(OrderConflict { violation, table, step });
            }
        }
        None
    }

    fn table(&mut self, name: &str) -> Option<&mut DrawnTable> {
        self.tables.iter_mut().find(|table| table.name == name)
    }
}

impl DrawnTable {
    fn lowest_id(&self) -> i64 {
        *self.recorded[0].start()
    }

    fn is_recorded(&self, id: i64) -> bool {
        let position = self.recorded.partition_point(|range| *range.end() < id);
        self.recorded.get(position).is_some_and(|range| range.contains(&id))
    }

    /// Whether searches must be checked. After a draw that was not late, no higher row exists.
    fn is_watched(&self) -> bool {
        self.suspicion.is_none()
            && (self.highest_drawn.is_none() || self.highest_overtaking.is_some())
    }
}
