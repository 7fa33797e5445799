//! Describes a plan: the rows by table, and the rows in conflict.

use std::collections::{BTreeMap, BTreeSet};

use rq_history::{
    WriteId,
    document::{
        ConflictDocument, RowDocument, RowValues, TablePlan, UndoOutcome, UndoReport, latest_key,
        literal, row_values,
    },
    row::{Change, RowKey, Table},
};
use rq_sql::{Value, ValueRef, schema::is_migration_journal};

use super::{
    conflicts::{Cause, Conflict},
    entry::UndoEntry,
    goal::Goal,
    planner::Planner,
    selection::SHOWN_MAX,
    trial::{Database, Plan},
};

/// The maximum size of the list of skipped rows, which is part of one response.
const SKIPPED_BYTES_MAX: usize = 200 << 20;
/// The size of a row's values above which a report shows only its key.
const SHOWN_ROW_BYTES_MAX: usize = 256 << 10;

impl Planner {
    pub(super) fn into_plan<D: Database>(
        mut self,
        outcome: UndoOutcome,
        entry: Option<UndoEntry>,
        database: &mut D,
    ) -> Result<Plan, D::Error> {
        let mut skipped: Vec<_> = (0..self.changes.count())
            .filter(|number| {
                self.conflicts.is_skipped(*number) && !self.conflicts.is_cancelled(*number)
            })
            .collect();
        skipped.sort_by_key(|number| self.conflicts.row_of(*number));
        let rows = skipped
            .chunk_by(|left, right| self.conflicts.row_of(*left) == self.conflicts.row_of(*right));
        // A dry run lists the rows too, so that it meets the same limit.
        let lists_all = matches!(outcome, UndoOutcome::Planned | UndoOutcome::Unconfirmed);
        let bytes_max = SKIPPED_BYTES_MAX.min(self.free_memory_bytes() / 4);
        let (mut skipped_rows, mut conflicts) = (Vec::new(), Vec::new());
        for numbers in rows.take(if lists_all { usize::MAX } else { SHOWN_MAX }) {
            let row_bytes_max = if lists_all { bytes_max / 4 } else { SHOWN_ROW_BYTES_MAX };
            let (mut conflict, bytes) = self.describe_conflict(numbers, row_bytes_max, database)?;
            if lists_all {
                serde_json::to_writer(&mut skipped_rows, &conflict)
                    .expect("a document is valid JSON");
                skipped_rows.push(b'\n');
            }
            if lists_all && (skipped_rows.len() > bytes_max || bytes > row_bytes_max) {
                let message = format!(
                    "the skipped rows do not fit into {} MiB, and could not be saved",
                    bytes_max >> 20
                );
                let refusal = self.selection.refusal_with_restore(message);
                return Ok(self.selection.rejected(refusal).into());
            }
            if bytes > SHOWN_ROW_BYTES_MAX {
                (conflict.row.before, conflict.row.after, conflict.now) = (None, None, None);
            }
            if conflicts.len() < SHOWN_MAX {
                conflicts.push(conflict);
            }
        }
        let tables = self.table_plans();
        let advice =
            conflicts.iter().find_map(|conflict| self.advise_on_partial_undo(conflict.write?));
        // A later migration has changed the journal's row. Skipping it would leave the journal wrong.
        for (number, conflict) in &self.conflicts.rows {
            let table = &self.schema.tables[self.changes.get(*number, &self.schema).table];
            if let Some(write) =
                conflict.write.as_ref().filter(|_| is_migration_journal(&table.name))
            {
                self.selection.report.required_writes.push(write.id);
            }
        }
        if entry.is_none() {
            skipped_rows = Vec::new();
        }
        let report = UndoReport { outcome, tables, conflicts, advice, ..self.selection.report };
        Ok(Plan { entry, skipped_rows, ..report.into() })
    }

    /// A partial undo does not cancel its writes, so all of them stay later changes unless they are chosen too.
    fn advise_on_partial_undo(&mut self, later: WriteId) -> Option<String> {
        let ((undo, mark), chosen) =
            (self.selection.landmarks.partial_undo(later)?, &self.selection.chosen);
        if chosen.iter().all(|id| mark.writes.binary_search(id).is_ok()) {
            return Some(format!("Write {undo} has already reverted these rows"));
        }
        let missing = mark.writes.iter().chain([undo]).filter(|id| !chosen.contains(id));
        let missing: Vec<_> = missing.copied().take(SHOWN_MAX + 1).collect();
        let mut ids = format!("{undo} and the writes that it reverted");
        if missing.len() <= SHOWN_MAX {
            ids = WriteId::list(&missing);
            self.selection.report.required_writes = missing;
        }
        Some(format!(
            "Write {undo} was a partial undo, so it counts as a later change. To go back further, add: {ids}"
        ))
    }

    fn table_plans(&self) -> BTreeMap<String, TablePlan> {
        let mut plans = BTreeMap::<usize, TablePlan>::new();
        let mut columns = BTreeSet::new();
        for number in
            (0..self.changes.count()).filter(|number| !self.conflicts.is_cancelled(*number))
        {
            let change = self.changes.get(number, &self.schema);
            let plan = plans.entry(change.table).or_default();
            let name_of =
                |column: usize| self.schema.tables[change.table].columns[column].name.clone();
            if let Some(conflict) = self.conflicts.rows.get(&number) {
                plan.conflicts += 1;
                plan.reassigned += u64::from(matches!(conflict.cause, Cause::ColumnsReassigned(_)));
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
        for (table, restored) in
            self.restored.iter().filter(|(_, restored)| !restored.columns.is_empty())
        {
            let plan = plans.entry(*table).or_default();
            plan.rows += restored.further_rows;
            let further =
                restored.columns.iter().filter(|column| columns.insert((*table, **column)));
            plan.columns.extend(
                further.map(|column| self.schema.tables[*table].columns[*column].name.clone()),
            );
        }
        let mut plans: BTreeMap<_, _> = plans
            .into_iter()
            .map(|(table, plan)| (self.schema.tables[table].name.clone(), plan))
            .collect();
        for definition in &self.selection.creates {
            plans.entry(definition.table.clone()).or_default().created = true;
        }
        for table in self.selection.migration.changed_tables() {
            if let Some(plan) =
                plans.get_mut(table.name()).filter(|_| self.selection.goal != Goal::Rollback)
            {
                let added =
                    table.added_slots().into_iter().map(|slot| table.slots[slot].name.clone());
                plan.added_columns = added.filter(|name| plan.columns.contains(name)).collect();
            }
        }
        for table in &self.selection.drops {
            plans.entry(table.clone()).or_default().dropped = true;
        }
        plans
    }

    /// Describes a row in conflict, given the numbers of all its changes, and returns the size of
    /// its values. If those exceed `bytes_max`, only the key is described.
    fn describe_conflict<D: Database>(
        &self,
        numbers: &[usize],
        bytes_max: usize,
        database: &mut D,
    ) -> Result<(ConflictDocument, usize), D::Error> {
        let conflict = &self.conflicts.rows[&numbers[0]];
        let changes = || numbers.iter().map(|number| self.changes.get(*number, &self.schema));
        let last = self.changes.get(numbers[numbers.len() - 1], &self.schema);
        let table = &self.schema.tables[last.table];
        let key = latest_key(table, &last);
        let mut row = RowDocument { table: table.name.clone(), ..RowDocument::default() };
        let (mut now, mut bytes) = (None, 0);
        if !self.selection.hides_values {
            let current = self.read_current_row(table, &key, database)?;
            let current_values =
                || current.iter().flatten().map(|(column, value)| (*column, value.as_ref()));
            let change_bytes = |change: Change<'_>| -> usize {
                change
                    .cells
                    .iter()
                    .map(|cell| value_bytes(cell.before).max(value_bytes(cell.after)))
                    .sum()
            };
            bytes = changes().map(change_bytes).max().unwrap_or_default()
                + current_values().map(|(_, value)| value_bytes(value)).sum::<usize>();
            if bytes <= bytes_max {
                row = changes()
                    .map(|change| RowDocument::new(table, &change))
                    .reduce(combine)
                    .unwrap_or(row);
                now = current.is_some().then(|| row_values(table, current_values()));
            } else {
                row.key = row_values(
                    table,
                    key.into_iter().filter(|(_, value)| value_bytes(*value) <= bytes_max),
                );
            }
        }
        let reason = reason(conflict, table, now.as_ref());
        let write = conflict.write.as_ref().map(|write| write.id);
        Ok((ConflictDocument { row, now, write, reason }, bytes))
    }

    /// Reads the declared columns of a row that exist now, under whatever names.
    fn read_current_row<D: Database>(
        &self,
        table: &Table,
        key: &RowKey<'_>,
        database: &mut D,
    ) -> Result<Option<Vec<(usize, Value)>>, D::Error> {
        let Some((current, positions)) = self.selection.current_layout(table) else {
            return Ok(None);
        };
        let key: Option<RowKey<'_>> =
            key.iter().map(|(column, value)| Some((positions[*column]?, *value))).collect();
        let Some(key) = key.filter(|key| !key.is_empty()) else { return Ok(None) };
        let Some(mut values) = database.read(current, &key)? else { return Ok(None) };
        let declared = (0..positions.len()).filter(|column| !table.is_hidden_rowid(*column));
        let take = |column: usize| Some((column, std::mem::take(&mut values[positions[column]?])));
        Ok(Some(declared.filter_map(take).collect()))
    }
}

fn value_bytes(value: ValueRef<'_>) -> usize {
    match value {
        ValueRef::Text(bytes) | ValueRef::Blob(bytes) => bytes.len(),
        _ => 0,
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
    let describe = |column: &usize| {
        let name = &table.columns[*column].name;
        let value = now.and_then(|now| now.get(name));
        value.map_or_else(|| name.clone(), |value| format!("{name} (now {})", literal(value)))
    };
    let list = |columns: &[usize]| columns.iter().map(describe).collect::<Vec<_>>().join(", ");
    match &conflict.cause {
        Cause::ColumnsSet(columns) => format!("{subject} set {}", list(columns)),
        Cause::ColumnsReassigned(columns) => {
            format!("{subject} set {} again, to the same value", list(columns))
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
        Cause::SharesKey => {
            "the row has exchanged keys with a row in conflict, or shares its indexed text"
                .to_owned()
        }
        Cause::Rejected(message) => message.clone(),
    }
}
