//! Plans a new table with the values that one table has lost. Nothing else changes.

use std::collections::BTreeSet;

use prost::Message as _;
use rq_history::{
    Definition,
    document::{TablePlan, UndoOutcome},
    row::{Affinity, Cell, Change, Column, Operation, Table},
};
use rq_sql::{ValueRef, quote_identifier};

use super::{
    entry::UndoEntry,
    planner::Planner,
    trial::{Checks, Database, Plan},
};
use crate::migration::{MigratedTable, losses::LostRow};

/// The column that names the columns whose values a row has lost.
const LOST_COLUMNS: &str = "lost_columns";

/// The rows of a copy.
struct LostValues {
    table: Table,
    rows: Vec<u8>,
    plan: TablePlan,
}

impl Planner {
    pub(super) fn plan_copy<D: Database>(
        mut self,
        name: &str,
        mut entry: UndoEntry,
        database: &mut D,
    ) -> Result<Plan, D::Error> {
        self.selection.report.hidden.clear();
        if let Some(object) =
            self.schema.objects.iter().find(|object| object.name.eq_ignore_ascii_case(name))
        {
            let kind = object.kind.as_str();
            self.selection
                .refuse(format!("the {kind} {name} already exists; choose another name").into());
            let names = self.schema.objects.iter().map(|object| object.name.to_ascii_lowercase());
            self.selection.report.free_name = Some(free_name(name, &mut names.collect()));
            return Ok(self.selection.report.into());
        }
        let bytes_max = self.selection.limits.entry_bytes.min(self.free_memory_bytes() / 2);
        let mut tables = self.selection.migration.tables.iter();
        let Some(LostValues { table, rows, plan }) =
            tables.find_map(|table| lost_values(table, name, bytes_max))
        else {
            let warning =
                format!("{} has lost no rows or values", self.selection.request.writes.tables[0]);
            self.selection.warn(warning);
            self.selection.report.outcome = UndoOutcome::NothingToUndo;
            return Ok(self.selection.report.into());
        };
        let statements = vec![create_plain_table(name, &table.columns[1..])];
        entry.creates.push(Definition { table: name.to_owned(), statements, sequence: None });
        // A copy reverts no write.
        entry.mark.writes.clear();
        (entry.tables, entry.rows) = (vec![table], rows.into());
        if !self.fits_log(entry.encoded_len()) || !self.has_memory_for(2 * entry.rows.len()) {
            return Ok(self.selection.report.into());
        }
        // A table without constraints takes all rows, so only its name can be at fault.
        let empty = UndoEntry { creates: entry.creates.clone(), ..UndoEntry::default() };
        database.trial(&empty, &self.schema, &Checks::default())?;
        let mut report = self.selection.report;
        report.tables.insert(name.to_owned(), plan);
        report.outcome = UndoOutcome::Planned;
        Ok(Plan { entry: (!self.selection.request.dry_run).then_some(entry), ..report.into() })
    }
}

/// Encodes the rows of the copy, and stops once they exceed `bytes_max`. `None` if nothing is lost.
fn lost_values(migrated: &MigratedTable, name: &str, bytes_max: usize) -> Option<LostValues> {
    let before = migrated.before.as_ref()?;
    let mut declared = [migrated.surviving_slots(), migrated.dropped_slots()].concat();
    declared.sort_unstable();
    let mut lost = BTreeSet::new();
    for row in migrated.lost_rows() {
        lost.extend(row.slots.as_ref().unwrap_or(&declared).iter().copied());
    }
    lost.first()?;
    // Without a usable key, all values help to find the row.
    let needs_all = migrated.key.is_empty() || migrated.is_unmatched;
    let mut copied = Vec::new();
    for (number, slot) in migrated.slots.iter().enumerate() {
        let is_wanted = if slot.is_rowid {
            migrated.key.is_empty() && before.primary_key.is_empty()
        } else {
            needs_all || lost.contains(&number) || migrated.key.contains(&number)
        };
        copied.extend(
            slot.before.filter(|_| is_wanted).map(|column| (number, &before.columns[column])),
        );
    }
    let mut taken = copied.iter().map(|(_, column)| column.name.to_ascii_lowercase()).collect();
    let list_name = free_name(LOST_COLUMNS, &mut taken);
    let rowid = ["rowid", "_rowid_", "oid"].into_iter().find(|alias| !taken.contains(*alias))?;
    let mut columns = vec![Column { name: rowid.to_owned(), ..Column::default() }];
    columns.extend(copied.iter().map(|(_, column)| (*column).clone()));
    columns.push(Column { name: list_name, affinity: b'B'.into(), ..Column::default() });
    let names_of = |slots: &[usize]| -> Vec<String> {
        let named = copied.iter().filter(|(slot, _)| slots.contains(slot));
        named.map(|(_, column)| column.name.clone()).collect()
    };
    let mut plan = TablePlan {
        created: true,
        columns: names_of(&Vec::from_iter(lost)),
        ..TablePlan::default()
    };
    let mut rows = Vec::new();
    for LostRow { image, slots } in migrated.lost_rows() {
        plan.rows += 1;
        let list = names_of(slots.as_ref().unwrap_or(&declared)).join(",");
        let mut values = vec![ValueRef::Integer(plan.rows.cast_signed())];
        values.extend(
            copied.iter().map(|(slot, _)| image.old.values[*slot].unwrap_or(ValueRef::Null)),
        );
        values.push(ValueRef::Text(list.as_bytes()));
        let cells =
            values.into_iter().enumerate().map(|(column, value)| Cell::unchanged(column, value));
        Change { table: 0, operation: Operation::Insert, cells: cells.collect() }.encode(&mut rows);
        if rows.len() > bytes_max {
            break;
        }
    }
    let table =
        Table { name: name.to_owned(), columns, primary_key: Vec::new(), has_hidden_rowid: true };
    Some(LostValues { table, rows, plan })
}

/// Defines a table without constraints, whose columns store and compare values as these do.
pub(super) fn create_plain_table(name: &str, columns: &[Column]) -> String {
    let define = |column: &Column| {
        let declared_type = match column.affinity() {
            Affinity::Blob => "",
            Affinity::Text => " TEXT",
            Affinity::Numeric => " NUMERIC",
            Affinity::Real => " REAL",
        };
        quote_identifier(&column.name) + declared_type
    };
    let columns: Vec<_> = columns.iter().map(define).collect();
    format!("CREATE TABLE {} ({})", quote_identifier(name), columns.join(", "))
}

/// Takes a name that is not among the lowercase names in use, by appending a number if necessary.
pub(super) fn free_name(wanted: &str, taken: &mut BTreeSet<String>) -> String {
    let (mut name, mut number) = (wanted.to_owned(), 1);
    while !taken.insert(name.to_ascii_lowercase()) {
        number += 1;
        name = format!("{wanted}_{number}");
    }
    name
}
