//! Turns the net rows of migrated tables into chosen changes, once all later writes are known.

use std::{collections::BTreeSet, mem::discriminant, sync::Arc};

use rq_history::{
    WriteId,
    document::Refusal,
    row::{Cell, Change, Operation, Side, Table},
};
use rq_sql::ValueRef;

use super::{
    conflicts::{Cause, LaterWrite},
    goal::Goal,
    planner::Planner,
};
use crate::{
    counted,
    landmarks::renumbered,
    migration::{
        MigratedTable, Storage,
        default_value::with_affinity,
        definitions::table_definition,
        image::{Half, Image},
        net::{NetConflict, NetRows},
    },
};

/// The values that a table gets back without any risk of a conflict.
#[derive(Debug, Default)]
pub(super) struct RestoredValues {
    /// See [`TableCopy::restored_values`](super::TableCopy::restored_values).
    pub(super) bytes: Vec<u8>,
    pub(super) columns: BTreeSet<usize>,
    /// The number of rows that get values back, and have no chosen change.
    pub(super) further_rows: u64,
    pub(super) highest_rowid: i64,
    /// Whether the migration has changed a hidden row ID.
    pub(super) has_moved_rows: bool,
}

/// A migrated table, and the table of the schema in which its rows are reverted.
struct Target<'a> {
    migrated: &'a MigratedTable,
    position: usize,
    table: Table,
    /// The side of the migration whose definition `table` has.
    side: Side,
    /// The columns that are not generated, in their order.
    columns: Vec<TargetColumn>,
}

struct TargetColumn {
    position: usize,
    slot: usize,
    is_linked: bool,
    is_kept: bool,
    has_default: bool,
}

impl Planner {
    /// Decides for which tables the net rows are computed.
    pub(super) fn track_net_rows(&mut self) {
        for number in 0..self.selection.migration.tables.len() {
            let table = &self.selection.migration.tables[number];
            let position = self.target_position(table);
            let is_wanted = self.selection.wants_table(table.name());
            let is_parent = self.links.iter().any(|link| Some(link.parent) == position);
            let is_tracked = match self.selection.goal {
                Goal::Copy => is_wanted && table.before.is_some(),
                _ => {
                    table.needs_net_rows()
                        && (is_wanted || is_parent && table.storage == Storage::Rebuilt)
                }
            };
            if !is_tracked {
                continue;
            }
            // From here on, a unique key can stand for the primary key.
            if let Some(target) = self.target(table).filter(|_| !table.key.is_empty()) {
                let key = target.columns.iter().filter(|column| table.key.contains(&column.slot));
                self.schema.tables[target.position].primary_key =
                    key.filter_map(|column| column.position.try_into().ok()).collect();
            }
            self.selection.migration.tables[number].track_rows();
            self.later.tracks_keys = true;
        }
    }

    /// Notes that the last chosen write has been read.
    pub(super) fn complete_migration(&mut self) {
        self.selection.migration.tables.iter_mut().for_each(MigratedTable::complete);
    }

    /// The position in the schema of the table in which a migrated table's rows are reverted.
    pub(super) fn target_position(&self, table: &MigratedTable) -> Option<usize> {
        self.schema.table(&self.selection.target_of(table)?.name)
    }

    pub(super) fn choose_net_changes(&mut self) {
        self.conflicts.has_all_later_changes = true;
        self.conflicts.lost_parents.extend(self.later.lost_parents.keys());
        let tables = &self.selection.migration.tables;
        let mut numbers: Vec<_> =
            (0..tables.len()).filter(|number| tables[*number].rows.is_some()).collect();
        numbers.sort_by_key(|number| !self.selection.wants_table(tables[*number].name()));
        for number in numbers {
            let mut table = std::mem::take(&mut self.selection.migration.tables[number]);
            if let Some((mut rows, target)) = table.rows.take().zip(self.target(&table)) {
                rows.forget_keys();
                if !self.selection.wants_table(table.name()) {
                    self.leave_renumbered_parents(&target, &rows);
                } else if let Some(obstacle) = self.obstacle(&target, &rows) {
                    self.selection.refuse(Refusal::of_obstacle("the migration", &obstacle));
                } else {
                    self.choose_rows(&target, &mut rows);
                    self.warn_of_lasting_losses(&target, &rows);
                }
            }
            self.selection.migration.tables[number] = table;
        }
    }

    fn target<'a>(&self, migrated: &'a MigratedTable) -> Option<Target<'a>> {
        let (position, side) =
            (self.target_position(migrated)?, self.selection.target_side(migrated));
        let (recorded, table) =
            (self.selection.target_of(migrated)?, &self.schema.tables[position]);
        let definition =
            table_definition(&self.selection.migration.definitions.before, &table.name);
        let mut columns = Vec::new();
        for (slot, description) in migrated.slots.iter().enumerate() {
            let Some(name) =
                description.position(side).map(|column| &recorded.columns[column].name)
            else {
                continue;
            };
            let Some(column) = table.column(name) else { continue };
            let declared = definition.as_ref().and_then(|definition| definition.column(name));
            columns.push(TargetColumn {
                position: column,
                slot,
                is_linked: self.links.iter().any(|link| {
                    (link.child == position && link.child_columns.contains(&column))
                        || (link.parent == position && link.parent_columns.contains(&column))
                }),
                is_kept: self.kept_columns.contains(&(position, column)),
                has_default: self.fills.contains_key(&(position, column))
                    || declared.is_none_or(|declared| declared.default.is_some()),
            });
        }
        columns.sort_by_key(|column| column.position);
        Some(Target { migrated, position, table: table.clone(), side, columns })
    }

    /// Why the net changes cannot be reverted. The text completes a sentence about the migration.
    fn obstacle(&self, target: &Target<'_>, rows: &NetRows) -> Option<String> {
        let (table, name) = (target.migrated, &target.table.name);
        let is_rollback = self.selection.goal == Goal::Rollback;
        if (table.is_unmatched && is_rollback)
            || rows.images_where(|[_, is_new]| is_new).next().is_none()
        {
            return None;
        }
        let is_parent = self.links.iter().any(|link| link.parent == target.position);
        if table.is_unmatched && (is_parent || !table.added_slots().is_empty()) {
            return Some(format!(
                "left no key by which the rows of {name} can be matched with the old ones in today's schema"
            ));
        }
        let vacuum = self
            .selection
            .landmarks
            .vacuum
            .filter(|vacuum| Some(vacuum) > self.selection.chosen.first())?;
        rows.has_own_keys.then(|| renumbered(name, vacuum))
    }

    /// The undo runs backward. So it deletes first and inserts last, which keeps unique values free.
    fn choose_rows(&mut self, target: &Target<'_>, rows: &mut NetRows) {
        let is_unmatched = target.migrated.is_unmatched;
        // A rollback discards the rows of an unmatched table without naming them.
        let discards = is_unmatched && self.selection.goal == Goal::Rollback;
        for operation in [Operation::Delete, Operation::Update, Operation::Insert] {
            let is_wanted = |[is_old, is_new]: [bool; 2]| match operation {
                Operation::Delete => is_old && (is_unmatched || !is_new),
                Operation::Update => is_old && is_new && !is_unmatched,
                Operation::Insert => is_new && (is_unmatched || !is_old) && !discards,
            };
            for number in 0..rows.count() {
                if !is_wanted(rows.versions(number)) {
                    continue;
                }
                // The memory of the net rows shrinks as that of the changes grows.
                let bytes = rows.take(number);
                if !self.has_memory_for(rows.memory_bytes() + 2 * bytes.len()) {
                    return;
                }
                let image = rows.decode(number, &bytes);
                if is_unmatched && !discards {
                    rows.store(number, &image);
                }
                let conflict = rows.conflicts.get(&number).filter(|_| !is_unmatched);
                let cells = match operation {
                    Operation::Delete => target.cells(&image.old),
                    Operation::Update => target.updated_cells(&image, conflict),
                    Operation::Insert => target.cells(&image.new),
                };
                let change = Change { table: target.position, operation, cells };
                let is_chosen =
                    operation != Operation::Update || change.cells.iter().any(Cell::differs);
                self.restore_values(target, &image, operation, is_chosen);
                if is_chosen {
                    self.later
                        .concurrent_changes
                        .extend(image.is_concurrent.then(|| self.changes.count()));
                    self.choose_net_change(
                        change,
                        image.since,
                        conflict.and_then(|conflict| target.cause(conflict)),
                    );
                }
            }
        }
    }

    fn warn_of_lasting_losses(&mut self, target: &Target<'_>, rows: &NetRows) {
        let table = target.migrated;
        if self.selection.goal == Goal::MigratedRows && table.after.is_some() {
            for slot in table.dropped_slots() {
                self.selection.warn(format!(
                    "the column {}.{} no longer exists, so its values do not come back; --as puts them into a new table",
                    table.name(),
                    table.slots[slot].name
                ));
            }
        }
        if rows.replaced_count > 0 {
            self.selection.warn(format!(
                "later writes have replaced {} of {} under the same keys; the new rows get no old values",
                counted(rows.replaced_count, "row"),
                target.table.name
            ));
        }
    }

    /// Chooses a change, and applies rules 3 and 4 to it.
    fn choose_net_change(
        &mut self,
        change: Change<'_>,
        since: WriteId,
        mut conflict: Option<(Cause, WriteId)>,
    ) {
        if !self.later.new_parents.is_empty() || !self.later.new_references.is_empty() {
            let footprint = self.schema.footprint(&self.links, &change);
            let mut parents =
                footprint.old_references.iter().filter_map(|key| self.later.new_parents.get(key));
            if let Some(write) = parents.find(|write| **write > since) {
                conflict = Some((Cause::ParentKeyReused, *write));
            }
            if let Some(write) =
                footprint.new_parent_keys.iter().find_map(|key| self.later.new_references.get(key))
            {
                conflict = Some((Cause::RowReferenced, *write));
            }
        }
        let conflict = conflict.or_else(|| self.reassignment_of(&change));
        let number = self.changes.count();
        self.choose(change, &later_write(since));
        if let Some((cause, write)) = conflict.filter(|_| number < self.changes.count()) {
            self.conflicts.mark(number, cause, Some(&later_write(write)));
        }
    }

    /// The conflict of a net update with a later write that has assigned one of its columns without changing it.
    fn reassignment_of(&self, change: &Change<'_>) -> Option<(Cause, WriteId)> {
        if self.later.assignments.is_empty() {
            return None;
        }
        let footprint = self.schema.footprint(&[], change);
        let key = footprint.new_key?;
        let columns = footprint.columns.into_iter();
        let (columns, writes): (Vec<_>, Vec<_>) = columns
            .filter(|column| !self.kept_columns.contains(&(change.table, *column)))
            .filter_map(|column| Some((column, *self.later.assignments.get(&(key, column))?)))
            .unzip();
        Some((Cause::ColumnsReassigned(columns), writes.into_iter().max()?))
    }

    /// Notes a row's old hidden row ID, and its values in dropped columns that no foreign key uses.
    fn restore_values(
        &mut self,
        target: &Target<'_>,
        image: &Image<'_>,
        operation: Operation,
        is_chosen: bool,
    ) {
        let restored = self.restored.entry(target.position).or_default();
        if let Some(column) =
            target.columns.first().filter(|column| target.table.is_hidden_rowid(column.position))
            && let Some(ValueRef::Integer(rowid)) = image.old.values[column.slot]
        {
            restored.highest_rowid = restored.highest_rowid.max(rowid);
        }
        if operation != Operation::Update {
            return;
        }
        let is_keyed_by_rowid = target.is_keyed_by_rowid(image);
        let (mut cells, mut is_needed, mut has_values) = (Vec::new(), false, false);
        for column in &target.columns {
            let slot = &target.migrated.slots[column.slot];
            let (old, new) = (image.old.values[column.slot], image.new.values[column.slot]);
            let value = if slot.is_rowid && !is_keyed_by_rowid {
                let moved = old.filter(|_| old != new);
                restored.has_moved_rows |= moved.is_some();
                is_needed |= moved.is_some();
                moved
            } else if target.table.identifies_rows(column.position) {
                new
            } else if slot.after.is_some() || old == Some(ValueRef::Null) && !column.has_default {
                None
            } else {
                // A reference comes back as a change, and stays NULL if that is skipped.
                let value = old.map(|old| if column.is_linked { ValueRef::Null } else { old });
                is_needed |= value.is_some();
                if value.is_some_and(|value| value != ValueRef::Null) {
                    has_values = true;
                    restored.columns.insert(column.position);
                }
                value
            };
            cells.extend(value.map(|value| Cell::unchanged(column.position, value)));
        }
        if is_needed && self.selection.goal == Goal::Rollback {
            Change { table: 0, operation, cells }.encode(&mut restored.bytes);
            restored.further_rows += u64::from(has_values && !is_chosen);
        }
    }

    /// Keeps restored rows from referring to keys that a rebuild has given to other parents.
    fn leave_renumbered_parents(&mut self, target: &Target<'_>, rows: &NetRows) {
        let table = target.migrated;
        if !table.is_unmatched {
            return;
        }
        let write = later_write(self.selection.report.newest.unwrap_or_default());
        for image in table.rows_without_original(rows) {
            let cells = target.cells(&image.new);
            let change = Change { table: target.position, operation: Operation::Insert, cells };
            self.conflicts.keep(&self.schema.footprint(&self.links, &change), &write, 0);
        }
    }
}

impl Target<'_> {
    fn cells<'a>(&self, half: &Half<'a>) -> Vec<Cell<'a>> {
        let cell = |column: &TargetColumn| {
            Some(Cell::unchanged(column.position, half.values[column.slot]?))
        };
        self.columns.iter().filter_map(cell).collect()
    }

    fn is_keyed_by_rowid(&self, image: &Image<'_>) -> bool {
        let key = &self.migrated.key;
        key.is_empty() || key.iter().any(|slot| image.new.values[*slot] == Some(ValueRef::Null))
    }

    /// The keys and the changed columns of a row that both versions of the table have.
    fn updated_cells<'a>(
        &'a self,
        image: &Image<'a>,
        conflict: Option<&'a NetConflict>,
    ) -> Vec<Cell<'a>> {
        let slots = &self.migrated.slots;
        let mut cells = Vec::new();
        for column in &self.columns {
            let slot = &slots[column.slot];
            if (slot.is_rowid && !self.is_keyed_by_rowid(image))
                || (slot.after.is_none() && !column.is_linked)
            {
                continue;
            }
            let Some(before) = image.old.values[column.slot].or(image.new.values[column.slot])
            else {
                continue;
            };
            let after =
                slot.after.and(image.new_value(slots, column.slot)).unwrap_or(ValueRef::Null);
            let mut cell = Cell { column: column.position, before, after };
            // If today's type stays, it would convert the old value again.
            let affinity = self.table.columns[column.position].affinity();
            if self.side == Side::After
                && after != ValueRef::Null
                && discriminant(&before) != discriminant(&after)
                && with_affinity(before.to_owned(), affinity).as_ref() == after
            {
                cell.before = after;
            }
            if let Some(NetConflict::ValuesSet(values)) = conflict
                && let Some(value) = values.iter().find(|value| value.slot == column.slot)
                && !self.table.identifies_rows(column.position)
            {
                (cell.before, cell.after) = (value.before.as_ref(), value.after.as_ref());
            }
            if cell.differs() || column.is_linked || self.table.identifies_rows(column.position) {
                cells.push(cell);
            }
        }
        cells
    }

    /// Translates a conflict, unless it concerns only columns that are not reverted.
    fn cause(&self, conflict: &NetConflict) -> Option<(Cause, WriteId)> {
        let values = match conflict {
            NetConflict::InsertedRowUpdated(write) => {
                return Some((Cause::InsertedRowUpdated, *write));
            }
            NetConflict::KeyReused(write) => return Some((Cause::KeyReused, *write)),
            NetConflict::RowRemoved(write) => return Some((Cause::RowRemoved, *write)),
            NetConflict::ValuesSet(values) => values,
        };
        let (mut columns, mut write) = (Vec::new(), None);
        for column in self.columns.iter().filter(|column| !column.is_kept) {
            if let Some(value) = values.iter().find(|value| value.slot == column.slot) {
                columns.push(column.position);
                write = write.max(Some(value.write));
            }
        }
        Some((Cause::ColumnsSet(columns), write?))
    }
}

fn later_write(id: WriteId) -> Arc<LaterWrite> {
    Arc::new(LaterWrite { id, user: None })
}
