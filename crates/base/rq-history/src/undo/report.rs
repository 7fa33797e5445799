//! Describes a plan: the rows by table, and the rows in conflict.

use std::collections::{BTreeMap, BTreeSet};

use rq_sql::Value;

use super::{
    conflicts::{Cause, Conflict},
    entry::UndoEntry,
    planner::Planner,
    selection::SHOWN_MAX,
    trial::{Database, Plan},
};
use crate::{
    WriteId,
    document::{
        ConflictDocument, RowDocument, RowValues, TablePlan, UndoOutcome, UndoReport, latest_key,
        literal, row_values,
    },
    row::Table,
};

/// The maximum size of the list of skipped rows, which is part of one response.
const SKIPPED_BYTES_MAX: usize = 200 << 20;

impl Planner {
    pub(super) fn into_plan<D: Database>(
        mut self,
        outcome: UndoOutcome,
        entry: Option<UndoEntry>,
        database: &mut D,
    ) -> Result<Plan, D::Error> {
        let mut report = std::mem::take(&mut self.selection.report);
        report.outcome = outcome;
        report.tables = self.table_plans();
        let mut skipped: Vec<_> =
            (0..self.changes.count()).filter(|number| self.conflicts.is_skipped(*number)).collect();
        skipped.sort_by_key(|number| self.conflicts.row_of(*number));
        let rows = skipped
            .chunk_by(|left, right| self.conflicts.row_of(*left) == self.conflicts.row_of(*right));
        let mut skipped_rows = Vec::new();
        for numbers in rows.take(if entry.is_some() { usize::MAX } else { SHOWN_MAX }) {
            let conflict = self.describe_conflict(numbers, database)?;
            if entry.is_some() {
                serde_json::to_writer(&mut skipped_rows, &conflict)
                    .expect("a document is valid JSON");
                skipped_rows.push(b'\n');
            }
            if skipped_rows.len() > SKIPPED_BYTES_MAX {
                let message = format!(
                    "the skipped rows exceed {} MiB, and could not be saved",
                    SKIPPED_BYTES_MAX >> 20
                );
                return Ok(UndoReport::rejected(
                    UndoOutcome::Refused,
                    self.selection.refusal_with_restore(message),
                )
                .into());
            }
            if report.conflicts.len() < SHOWN_MAX {
                report.conflicts.push(conflict);
            }
        }
        report.advice = report
            .conflicts
            .iter()
            .find_map(|conflict| self.advice_on_partial_undo(conflict.write?));
        Ok(Plan { report, entry, skipped_rows })
    }

    /// A partial undo does not cancel its writes, so all of them stay later changes unless they are chosen too.
    fn advice_on_partial_undo(&self, later: WriteId) -> Option<String> {
        let ((undo, mark), chosen) =
            (self.selection.landmarks.partial_undo(later)?, &self.selection.chosen);
        if chosen.iter().all(|id| mark.writes.binary_search(id).is_ok()) {
            return Some(format!("Write {undo} has already reverted these rows"));
        }
        let missing = mark.writes.iter().chain([undo]).filter(|id| !chosen.contains(id));
        let ids: Vec<_> = missing.take(SHOWN_MAX + 1).map(WriteId::to_string).collect();
        let ids = if ids.len() > SHOWN_MAX {
            format!("{undo} and the writes that it reverted")
        } else {
            ids.join(" ")
        };
        Some(format!(
            "Write {undo} was a partial undo, so it counts as a later change. To go back further, add: {ids}"
        ))
    }

    fn table_plans(&self) -> BTreeMap<String, TablePlan> {
        let mut plans = BTreeMap::<usize, TablePlan>::new();
        let mut columns = BTreeSet::new();
        for number in 0..self.changes.count() {
            let change = self.changes.get(number, &self.schema);
            let plan = plans.entry(change.table).or_default();
            let name_of =
                |column: usize| self.schema.tables[change.table].columns[column].name.clone();
            if let Some(conflict) = self.conflicts.rows.get(&number) {
                plan.conflicts += 1;
                if let Cause::ColumnsSet(shared) = &conflict.cause {
                    for column in shared {
                        *plan.conflicts_by_column.entry(name_of(*column)).or_default() += 1;
                    }
                }
            } else if !self.conflicts.is_skipped(number) {
                plan.rows += u64::from(self.conflicts.row_of(number) == number);
            }
            let new_cells = change
                .cells
                .iter()
                .filter(|cell| cell.differs() && columns.insert((change.table, cell.column)));
            plan.columns.extend(new_cells.map(|cell| name_of(cell.column)));
        }
        let mut plans: BTreeMap<_, _> = plans
            .into_iter()
            .map(|(table, plan)| (self.schema.tables[table].name.clone(), plan))
            .collect();
        for definition in &self.selection.creates {
            plans.entry(definition.table.clone()).or_default().created = true;
        }
        for table in &self.selection.drops {
            plans.entry(table.clone()).or_default().dropped = true;
        }
        plans
    }

    /// Describes a row in conflict, given the numbers of all its changes.
    fn describe_conflict<D: Database>(
        &self,
        numbers: &[usize],
        database: &mut D,
    ) -> Result<ConflictDocument, D::Error> {
        let conflict = &self.conflicts.rows[&numbers[0]];
        let mut change = self.changes.get(numbers[0], &self.schema);
        let table = &self.schema.tables[change.table];
        let mut row = RowDocument::new(table, &change);
        for number in &numbers[1..] {
            change = self.changes.get(*number, &self.schema);
            row = combine(row, RowDocument::new(table, &change));
        }
        let mut now = None;
        if self.selection.hides_values {
            row = RowDocument { table: row.table, ..RowDocument::default() };
        } else if !self.selection.creates.iter().any(|definition| definition.table == table.name) {
            now = database.read(table, &latest_key(table, &change))?.map(|values| {
                let values = values.iter().map(Value::as_ref).enumerate();
                row_values(table, values.filter(|(column, _)| !table.is_hidden_rowid(*column)))
            });
        }
        let reason = reason(conflict, table, now.as_ref());
        Ok(ConflictDocument {
            row,
            now,
            write: conflict.write.as_ref().map(|write| write.id),
            reason,
        })
    }
}

/// The effect of two consecutive changes of one row.
fn combine(first: RowDocument, second: RowDocument) -> RowDocument {
    let overlay = |lower: Option<RowValues>, upper: Option<RowValues>| {
        upper.map(|upper| lower.unwrap_or_default().into_iter().chain(upper).collect())
    };
    RowDocument {
        before: overlay(second.before, first.before),
        after: overlay(first.after, second.after),
        ..second
    }
}

fn reason(conflict: &Conflict, table: &Table, now: Option<&RowValues>) -> String {
    let subject = match conflict.write.as_deref() {
        Some(write) if let Some(user) = &write.user => format!("write {} ({user}) later", write.id),
        Some(write) => format!("write {} later", write.id),
        None => "a change that stays".to_owned(),
    };
    match &conflict.cause {
        Cause::ColumnsSet(columns) => {
            let describe = |column: &usize| {
                let name = &table.columns[*column].name;
                let value = now.and_then(|now| now.get(name));
                value.map_or_else(
                    || name.clone(),
                    |value| format!("{name} (now {})", literal(value)),
                )
            };
            format!("{subject} set {}", columns.iter().map(describe).collect::<Vec<_>>().join(", "))
        }
        Cause::InsertedRowUpdated => {
            format!("{subject} updated the row, which the undo would delete")
        }
        Cause::RowRemoved => format!("{subject} deleted the row or changed its key"),
        Cause::KeyReused => format!("{subject} gave the key to another row"),
        Cause::ParentKeyReused => {
            format!("{subject} gave the key of the row's parent to another row")
        }
        Cause::RowReferenced => format!("{subject} made another row refer to this one"),
        Cause::SharesKey => "the row has exchanged keys with another row in conflict".to_owned(),
        Cause::Rejected(message) => message.clone(),
    }
}
