//! What later writes have done to the tables of a migration: rules 7 and 8, and the warnings.

use std::collections::{BTreeMap, BTreeSet, HashMap};

use rq_history::{
    WriteId,
    document::{SchemaConflict, literal, to_json},
    row::{Change, Operation, Side},
};
use rq_sql::{
    Value, ValueRef,
    schema::{ObjectKind, is_migration_journal},
};

use super::{
    goal::Goal,
    planner::Planner,
    schema::{Footprint, ForeignKey, Link, row_hash, values_of},
    selection::SHOWN_MAX,
    trial::Misfit,
};
use crate::migration::{MigratedTable, Placement, Storage};

/// The maximum number of later rows whose last write is remembered, to explain a misfit.
const REMEMBERED_ROWS_MAX: usize = 200_000;
/// The estimated memory of a key in one of the hash tables.
const KEY_BYTES: usize = 88;

/// The first few writes that have done something.
#[derive(Clone, Debug, Default)]
pub(super) struct Culprits(BTreeSet<WriteId>);

/// The later writes to one migrated table.
#[derive(Debug, Default)]
struct TableWrites {
    all: Culprits,
    /// The writes that have updated or deleted something in a created table or an added column.
    overwriting: Culprits,
    to_new_table: Culprits,
    to_temporary_table: Culprits,
    /// For each added slot, the writes that have set a value.
    setting: BTreeMap<usize, Culprits>,
    /// For each added slot, the writes that have deleted a row with a value.
    deleting: BTreeMap<usize, Culprits>,
}

/// A summary of the later changes.
#[derive(Debug, Default)]
pub(super) struct LaterChanges {
    /// By the position in the migration's tables.
    migrated: BTreeMap<usize, TableWrites>,
    /// By the position in the schema: the writes to a table, and those that refer to its rows.
    pub(super) written: BTreeMap<usize, Culprits>,
    referring: BTreeMap<usize, Culprits>,
    /// The tables and columns in which values were inserted or set.
    filled_columns: BTreeSet<(usize, usize)>,
    /// The net changes that bring back what other writes did between a copy and its `DROP`.
    pub(super) concurrent_changes: BTreeSet<usize>,
    /// Whether the keys below are collected. Net changes need them, because they are chosen last.
    pub(super) tracks_keys: bool,
    pub(super) new_parents: HashMap<u64, WriteId>,
    pub(super) new_references: HashMap<u64, WriteId>,
    pub(super) lost_parents: HashMap<u64, WriteId>,
    rows: HashMap<u64, WriteId>,
    /// The rows and columns that were assigned, as far as some may have kept their values.
    pub(super) assignments: HashMap<(u64, usize), WriteId>,
    /// The migrated tables to set aside, each with the added slots, or with none for all columns.
    pub(super) set_aside: BTreeMap<usize, Vec<usize>>,
}

impl Culprits {
    fn add(&mut self, write: WriteId) {
        if self.0.len() <= SHOWN_MAX {
            self.0.insert(write);
        }
    }

    pub(super) fn first(&self) -> Option<WriteId> {
        self.0.first().copied()
    }

    fn include(&mut self, others: Option<&Self>) {
        for write in others.iter().flat_map(|others| &others.0) {
            self.add(*write);
        }
    }

    /// The subject of a sentence.
    fn subject(&self) -> String {
        let ids = WriteId::list(self.0.iter().take(SHOWN_MAX));
        match self.0.len() {
            1 => format!("write {ids}"),
            ..=SHOWN_MAX => format!("writes {ids}"),
            _ => format!("writes {ids} and others"),
        }
    }
}

impl LaterChanges {
    pub(super) fn memory_bytes(&self) -> usize {
        let maps = [&self.new_parents, &self.new_references, &self.lost_parents, &self.rows];
        KEY_BYTES * (maps.into_iter().map(HashMap::len).sum::<usize>() + self.assignments.len())
    }

    /// Adds a later change as it was recorded.
    pub(super) fn add_migrated_row(
        &mut self,
        table: &MigratedTable,
        placement: &Placement,
        write: WriteId,
        change: &Change<'_>,
    ) {
        let writes = self.migrated.entry(placement.table).or_default();
        writes.all.add(write);
        if table.before.is_none() && change.operation != Operation::Insert {
            writes.overwriting.add(write);
        }
        if !placement.sides.is_old {
            writes.to_new_table.add(write);
        }
        if placement.is_temporary {
            writes.to_temporary_table.add(write);
        }
        for cell in &change.cells {
            let Some(number) = table.slot_of(placement, cell.column) else { continue };
            let slot = &table.slots[number];
            if !slot.is_added || slot.is_rowid {
                continue;
            }
            let has_value =
                cell.after != slot.default.as_ref().map_or(ValueRef::Null, Value::as_ref);
            let culprits = match change.operation {
                Operation::Update if cell.differs() => &mut writes.setting,
                Operation::Insert if has_value => &mut writes.setting,
                Operation::Delete if has_value => &mut writes.deleting,
                _ => continue,
            };
            culprits.entry(number).or_default().add(write);
            if change.operation != Operation::Insert {
                writes.overwriting.add(write);
            }
        }
    }

    /// Adds a later change with the table and the columns of the schema.
    pub(super) fn add_row(
        &mut self,
        links: &[Link],
        write: WriteId,
        change: &Change<'_>,
        footprint: &Footprint,
    ) {
        self.written.entry(change.table).or_default().add(write);
        let filled = change
            .cells
            .iter()
            .filter(|cell| cell.after != ValueRef::Null)
            .filter(|cell| change.operation == Operation::Insert || cell.differs());
        self.filled_columns.extend(filled.map(|cell| (change.table, cell.column)));
        if !self.tracks_keys {
            return;
        }
        for link in links.iter().filter(|link| link.child == change.table) {
            let [old, new] = [Side::Before, Side::After]
                .map(|side| values_of(change, &link.child_columns, side));
            if new.is_some() && new != old {
                self.referring.entry(link.parent).or_default().add(write);
            }
        }
        self.new_parents.extend(footprint.new_parent_keys.iter().map(|key| (*key, write)));
        self.new_references.extend(footprint.new_references.iter().map(|key| (*key, write)));
        self.lost_parents.extend(footprint.old_parent_keys.iter().map(|key| (*key, write)));
        if self.rows.len() < REMEMBERED_ROWS_MAX {
            self.rows.extend(footprint.new_key.map(|key| (key, write)));
        }
    }
}

impl Planner {
    /// Finds the conflicts that cannot be skipped, and warns of what an undo cannot repair.
    pub(super) fn review_later_changes(&mut self) {
        for number in 0..self.selection.migration.tables.len() {
            let writes = self.later.migrated.remove(&number).unwrap_or_default();
            let table = &self.selection.migration.tables[number];
            let name = table.name().to_owned();
            if table.storage == Storage::Unchanged || !self.selection.wants_table(&name) {
                continue;
            }
            if table.is_unmatched {
                let mut culprits = writes.to_new_table.clone();
                culprits.include(
                    self.target_position(table).and_then(|table| self.later.referring.get(&table)),
                );
                let predicate = format!(
                    "changed or referred to {name}, whose rows cannot be matched with the old ones: \
                     they have no common key, or were renumbered"
                );
                self.add_later_conflict(&culprits, &predicate, false);
            }
            let predicate = format!("changed the copy of {name} during its rebuild");
            self.add_later_conflict(&writes.to_temporary_table, &predicate, false);
            self.review_additions(number, &writes);
        }
        let mut names = self.selection.overview.names.iter();
        if self.selection.goal != Goal::Rows || names.any(|name| is_migration_journal(name)) {
            self.warn_of_conversions();
            self.warn_of_later_migrations();
        }
        if self.selection.goal == Goal::Rollback {
            self.warn_of_idle_triggers();
        }
    }

    /// Rule 7. If the schema stays, only the columns count that are already gone again: the
    /// migration may have copied their values to a column that is reverted.
    fn review_additions(&mut self, number: usize, writes: &TableWrites) {
        let table = &self.selection.migration.tables[number];
        let name = table.name();
        let (mut culprits, mut slots) = (writes.all.clone(), Vec::new());
        let mut predicate = format!("changed the table {name}, which the migration created");
        let is_rollback = self.selection.goal == Goal::Rollback;
        if table.before.is_some() || !is_rollback {
            // The deleted value may have been moved from another table, where it would return.
            let has_other_losses =
                self.selection.report.damaged_tables.iter().any(|other| other != name);
            let touched =
                writes.setting.iter().chain(writes.deleting.iter().filter(|_| has_other_losses));
            culprits = Culprits::default();
            for (slot, writes) in touched.filter(|(slot, _)| {
                let slot = &table.slots[**slot];
                slot.renamed_from.is_none() && (is_rollback || slot.after.is_none())
            }) {
                culprits.include(Some(writes));
                slots.extend((!slots.contains(slot)).then_some(*slot));
            }
            let columns: Vec<_> =
                slots.iter().map(|slot| format!("{name}.{}", table.slots[*slot].name)).collect();
            predicate = format!("changed {}, which the migration added", columns.join(" and "));
        }
        let can_set_aside =
            table.after.is_some() && slots.iter().all(|slot| table.slots[*slot].after.is_some());
        if !can_set_aside {
            predicate += " and dropped again; undo the writes in two steps, newest first";
        }
        if can_set_aside && self.selection.request.set_aside && !culprits.0.is_empty() {
            self.later.set_aside.insert(number, slots);
            self.warn_of_revived_data(number, &writes.overwriting);
        } else {
            self.add_later_conflict(&culprits, &predicate, can_set_aside);
        }
    }

    /// The migration may have moved data into what is set aside. The rollback then restores that
    /// data in its old place, without the later updates and deletions.
    fn warn_of_revived_data(&mut self, number: usize, culprits: &Culprits) {
        if culprits.0.is_empty() {
            return;
        }
        let restored = self.restored.iter().filter(|(_, values)| !values.columns.is_empty());
        let mut tables: BTreeSet<_> = restored.map(|(table, _)| *table).collect();
        for change in (0..self.changes.count()).map(|number| self.changes.get(number, &self.schema))
        {
            let has_old_value =
                change.cells.iter().any(|cell| cell.differs() && cell.before != ValueRef::Null);
            if change.operation == Operation::Delete || has_old_value {
                tables.insert(change.table);
            }
        }
        let names = tables.into_iter().map(|table| self.schema.tables[table].name.as_str());
        let names: Vec<_> = names.filter(|name| !is_migration_journal(name)).collect();
        if !names.is_empty() {
            self.selection.report.warnings.push(format!(
                "{} later deleted or changed data of {} that is set aside. If the migration had moved \
                 that data from {}, the deleted rows and old values come back there; repeat those \
                 changes after the undo",
                culprits.subject(),
                self.selection.migration.tables[number].name(),
                names.join(" or ")
            ));
        }
    }

    fn add_later_conflict(&mut self, culprits: &Culprits, predicate: &str, can_set_aside: bool) {
        if !culprits.0.is_empty() {
            let reason = format!("{} later {predicate}", culprits.subject());
            self.add_schema_conflict(culprits, reason, can_set_aside);
        }
    }

    fn add_schema_conflict(&mut self, culprits: &Culprits, reason: String, can_set_aside: bool) {
        let writes = culprits.0.iter().copied().collect();
        self.selection.report.schema_conflicts.push(SchemaConflict {
            reason,
            writes,
            can_set_aside,
        });
    }

    /// Rule 8.
    pub(super) fn report_misfits(&mut self, misfits: Vec<Misfit>) {
        for Misfit { table: name, key, write, reason } in misfits {
            let position = self.schema.table(&name);
            let key: Vec<_> = key.iter().map(|(column, value)| (*column, value.as_ref())).collect();
            let mut culprits = Culprits::default();
            match write.or_else(|| self.later.rows.get(&row_hash(position?, &key)).copied()) {
                Some(write) => culprits.add(write),
                None => culprits.include(position.and_then(|table| self.later.written.get(&table))),
            }
            let mut row = "a row".to_owned();
            if !key.is_empty() && !self.selection.hides_values {
                let values: Vec<_> =
                    key.iter().map(|(_, value)| literal(&to_json(*value))).collect();
                row = format!("row {}", values.join(", "));
            }
            let cause = if culprits.0.is_empty() {
                String::new()
            } else {
                format!(" after {}", culprits.subject())
            };
            let remedy = self.remedy_for_misfit(&name, &reason);
            let reason = format!(
                "{row} of {name} does not fit the old definition{cause}: {reason}. {remedy}"
            );
            self.add_schema_conflict(&culprits, reason, false);
        }
    }

    /// An unmatched table is replaced as a whole, so a skipped row would be lost.
    pub(super) fn forbid_skipping_unmatched_rows(&mut self) {
        let unmatched = self.selection.migration.tables.iter().filter(|table| table.is_unmatched);
        let unmatched: Vec<_> = unmatched.filter_map(|table| self.target_position(table)).collect();
        for table in unmatched {
            let mut rows = self.conflicts.rows.keys();
            if self.selection.report.schema_conflicts.is_empty()
                && rows.any(|number| self.changes.get(*number, &self.schema).table == table)
            {
                let reason = format!(
                    "no row of {} can be skipped, because its rows cannot be matched with the old ones",
                    self.schema.tables[table].name
                );
                self.add_schema_conflict(&Culprits::default(), reason, false);
            }
        }
    }

    /// The foreign keys that a rollback declares again, and that later writes may have violated.
    pub(super) fn returning_keys(&self) -> Vec<(&Link, &HashMap<u64, WriteId>)> {
        let is_returning = |link: &&Link| {
            let layout = |table: usize| self.selection.current_layout(&self.schema.tables[table]);
            let Some((child, positions)) = layout(link.child) else { return false };
            let Some((parent, _)) = layout(link.parent) else { return true };
            let is_same = |key: &ForeignKey| {
                let columns = key.child_columns.iter().map(|name| child.column(name));
                key.child == child.name
                    && key.parent.eq_ignore_ascii_case(&parent.name)
                    && columns.eq(link.child_columns.iter().map(|column| positions[*column]))
            };
            !self.schema.current_foreign_keys.iter().any(is_same)
        };
        let links = self
            .links
            .iter()
            .filter(|_| self.selection.goal == Goal::Rollback)
            .filter(is_returning);
        let checks = links.flat_map(|link| {
            [(link, &self.later.new_references), (link, &self.later.lost_parents)]
        });
        checks.filter(|(_, keys)| !keys.is_empty()).collect()
    }

    fn warn_of_later_migrations(&mut self) {
        for (table, writes) in &self.later.written {
            let journal = &self.schema.tables[*table].name;
            if is_migration_journal(journal) {
                self.selection.warn(format!(
                    "{} later changed the journal {journal}; unless later migrations are undone too, the tool may not run this one again",
                    writes.subject()
                ));
            }
        }
    }

    fn warn_of_conversions(&mut self) {
        if self.later.filled_columns.is_empty() {
            return;
        }
        let mut converted = BTreeSet::new();
        for number in (0..self.changes.count())
            .filter(|number| !self.later.concurrent_changes.contains(number))
        {
            let change = self.changes.get(number, &self.schema);
            for cell in change
                .cells
                .iter()
                .filter(|cell| self.later.filled_columns.contains(&(change.table, cell.column)))
            {
                if cell.differs() && ![cell.before, cell.after].contains(&ValueRef::Null) {
                    converted.insert((change.table, cell.column));
                }
            }
        }
        for (table, column) in converted {
            let table = &self.schema.tables[table];
            if is_migration_journal(&table.name) {
                continue;
            }
            self.selection.warn(format!(
                "the migration converted the values of {}.{}, and later writes have inserted or set others; those stay, so check them",
                table.name, table.columns[column].name
            ));
        }
    }

    fn warn_of_idle_triggers(&mut self) {
        let mut warnings = Vec::new();
        for trigger in &self.selection.migration.definitions.dropped {
            let is_unchanged = self
                .selection
                .migration
                .definitions
                .after
                .iter()
                .any(|current| rq_sql::schema::same_definition(&current.sql, &trigger.sql));
            let writes =
                self.schema.table(&trigger.table).and_then(|table| self.later.written.get(&table));
            if let Some(writes) =
                writes.filter(|_| trigger.kind == ObjectKind::Trigger && !is_unchanged)
            {
                warnings.push(format!(
                    "the trigger {} comes back, but has missed the later {} to {}",
                    trigger.name,
                    writes.subject(),
                    trigger.table
                ));
            }
        }
        self.selection.report.warnings.extend(warnings);
    }
}
