//! Says which rows, values and objects a migration has lost.

use std::{
    collections::{BTreeMap, BTreeSet, HashMap},
    ops::{ControlFlow, RangeInclusive},
};

use rq_history::{
    Damaged, Filter, NoteKind, Page, Write,
    document::WriteList,
    row::{self, Side},
};
use rq_sql::{
    ValueRef,
    schema::{ObjectKind, SchemaObject, TableDefinition, is_migration_journal},
};

use super::{
    MigratedTable, Migration,
    definitions::{find, table_definition},
    description::renamed_columns,
    image::Image,
    matching::values_hash,
};
use crate::{
    counted,
    equivalence::{KeptTable, LostObject, SchemaPart, lost_objects},
    listing::Visitor,
};

/// What is gone of one row.
pub(crate) struct LostRow<'a> {
    pub(crate) image: Image<'a>,
    /// The slots whose old values are gone; `None` if the whole row is.
    pub(crate) slots: Option<Vec<usize>>,
}

impl MigratedTable {
    /// The rows that have lost anything.
    pub(crate) fn lost_rows(&self) -> impl Iterator<Item = LostRow<'_>> {
        let images = || self.rows.iter().flat_map(|rows| rows.images()).map(|(_, image)| image);
        let (surviving, dropped) = (self.surviving_slots(), self.dropped_slots());
        // Without a key, a row has arrived if a new row has its values.
        let mut arrivals = HashMap::<u64, u32>::new();
        if self.is_unmatched {
            for image in images().filter(|image| image.new.exists()) {
                *arrivals.entry(values_hash(&image.new, &surviving)).or_default() += 1;
            }
        }
        images().filter(|image| image.old.exists()).filter_map(move |image| {
            let mut slots = dropped.clone();
            if self.is_unmatched {
                match arrivals.get_mut(&values_hash(&image.old, &surviving)) {
                    Some(count @ 1..) => *count -= 1,
                    _ => return Some(LostRow { image, slots: None }),
                }
            } else if image.new.exists() {
                slots.extend(&surviving);
            } else {
                return Some(LostRow { image, slots: None });
            }
            slots.retain(|slot| image.differs(&self.slots, *slot));
            slots.sort_unstable();
            (!slots.is_empty()).then_some(LostRow { image, slots: Some(slots) })
        })
    }

    fn describe_losses(&self) -> Vec<String> {
        let (mut rows, mut values) = (0, BTreeMap::<usize, u64>::new());
        for LostRow { image, slots } in self.lost_rows() {
            rows += u64::from(slots.is_none());
            for slot in slots.unwrap_or_default() {
                if image.old.values[slot] != Some(ValueRef::Null) {
                    *values.entry(slot).or_default() += 1;
                }
            }
        }
        let name = self.name();
        let mut losses = Vec::new();
        if self.after.is_none() {
            losses.push(format!("table {name} with {}", counted(rows, "row")));
        } else if rows > 0 {
            losses.push(format!("{} of {name}", counted(rows, "row")));
        }
        for (slot, count) in values {
            losses.push(format!("{} of {name}.{}", counted(count, "value"), self.slots[slot].name));
        }
        losses
    }
}

/// Reads the rows of one migration for a list of writes.
#[derive(Debug)]
pub struct LossSearch {
    /// The filter with which to read the pages. Its IDs are the writes of the migration.
    pub filter: Filter,
    migration: Migration,
    memory_bytes_max: usize,
    is_incomplete: bool,
    /// The objects that the next writes have created again.
    pub(super) recreated: Vec<SchemaObject>,
}

impl LossSearch {
    /// Begins the search for some writes, which are in ascending order.
    pub(crate) fn new(writes: &[&Write], memory_bytes_max: usize) -> Self {
        let mut damaged_tables = Vec::new();
        for write in writes {
            let tables =
                write.described_tables().unwrap_or_default().into_iter().zip(&write.tables);
            let damaged = tables.filter(|(_, changes)| changes.loses_values());
            damaged_tables.extend(damaged.map(|(table, _)| table));
        }
        let effective: Vec<_> = writes.iter().map(|write| (*write, true)).collect();
        let mut migration = Migration::new(&effective, &damaged_tables);
        for table in &mut migration.tables {
            if table.before.is_some() && !is_migration_journal(table.name()) {
                table.track_rows();
            }
        }
        let ids = writes.iter().map(|write| write.id).collect();
        let is_incomplete = writes.iter().any(|write| {
            write.lacks_definitions()
                || write.has_note(NoteKind::TooLarge)
                || write.notes.iter().any(rq_history::Note::hides_all_rows)
        });
        Self {
            filter: Filter { ids, ..Filter::default() },
            migration,
            memory_bytes_max,
            is_incomplete,
            recreated: Vec::new(),
        }
    }

    /// The log entries to read.
    pub fn range(&self) -> RangeInclusive<u64> {
        let ids = &self.filter.ids;
        ids[0].index..=ids[ids.len() - 1].index
    }

    /// Adds the result to the migration's writes in a list.
    pub fn finish(mut self, list: &mut WriteList) {
        let losses = self.losses();
        let ids = &self.filter.ids;
        for write in list.writes.iter_mut().filter(|write| ids.contains(&write.id)) {
            write.lost.clone_from(&losses);
            write.schema = self.migration.describe(Side::After);
            if ids.len() > 1 {
                write.migration.clone_from(ids);
            }
        }
    }

    /// Describes the losses; `None` if they are unknown.
    fn losses(&mut self) -> Option<Vec<String>> {
        if self.is_incomplete {
            return None;
        }
        let mut losses = Vec::new();
        for table in self.migration.tables.iter_mut().filter(|table| table.rows.is_some()) {
            table.complete();
            losses.extend(table.describe_losses());
        }
        let definitions = &self.migration.definitions;
        let after = [&definitions.after[..], &self.recreated].concat();
        let objects = lost_objects(&definitions.before, &after, self.migration.kept_tables());
        losses.extend(objects.iter().filter_map(describe_object));
        Some(losses)
    }
}

/// Describes a lost definition, unless the lost rows or values already do.
fn describe_object(object: &LostObject) -> Option<String> {
    let old = if object.replacement.is_some() { "the old " } else { "" };
    match object.part {
        SchemaPart::Object(ObjectKind::Table) | SchemaPart::Column => None,
        SchemaPart::Object(kind) => Some(format!("{old}{kind} {}", object.name.as_ref()?)),
        SchemaPart::Clause(_) if object.replacement.is_some() => {
            Some(format!("the old definition ({}) in {}", object.definition, object.table))
        }
        SchemaPart::Clause(_) => Some(format!("{} of {}", object.definition, object.table)),
    }
}

impl Migration {
    /// The surviving tables to which the changed definitions belong.
    fn kept_tables(&self) -> Vec<KeptTable> {
        let (before, after) = (&self.definitions.before, &self.definitions.after);
        // Only changed definitions are recorded, so some tables are known by name alone.
        let definition = |objects: &[SchemaObject], name: &str| {
            table_definition(objects, name).unwrap_or_else(|| TableDefinition {
                name: name.to_owned(),
                ..TableDefinition::default()
            })
        };
        let mut kept = Vec::new();
        for name in before.iter().map(|object| &object.table).collect::<BTreeSet<_>>() {
            let migrated = self.changed_tables().find(|table| {
                table.before.as_ref().is_some_and(|old| old.name.eq_ignore_ascii_case(name))
            });
            let is_dropped = migrated.is_some_and(|table| table.after.is_none());
            if is_dropped || find(before, ObjectKind::View, name).is_some() {
                continue;
            }
            let renames = migrated.into_iter().flat_map(renamed_columns);
            kept.push(KeptTable {
                old: definition(before, name),
                new: definition(after, migrated.map_or(name.as_str(), MigratedTable::name)),
                renamed_columns: renames
                    .map(|[old, new]| (old.to_owned(), new.to_owned()))
                    .collect(),
            });
        }
        kept
    }
}

impl Visitor for LossSearch {
    const IS_BACKWARD: bool = false;

    fn page(&mut self, page: &Page) {
        self.is_incomplete |= page.is_gap;
    }

    fn write(&mut self, _write: &Write) -> ControlFlow<(), bool> {
        let has_old_table = self.migration.tables.iter().any(|table| table.rows.is_some());
        ControlFlow::Continue(has_old_table && !self.is_incomplete)
    }

    fn accepts_chunk(&mut self, length: u64) -> bool {
        let needed = self.migration.memory_bytes() as u64 + 4 * length;
        self.is_incomplete |= needed > self.memory_bytes_max as u64;
        !self.is_incomplete
    }

    fn rows(&mut self, write: &Write, bytes: &[u8]) -> Result<bool, Damaged> {
        let placements: Vec<_> =
            write.tables.iter().map(|table| self.migration.place(write.id, table)).collect();
        for change in row::changes(bytes, &write.described_tables()?) {
            let change = change?;
            if let Some(placement) = &placements[change.table]
                && !write.tables[change.table].only_reassigns(&change)
            {
                self.migration.tables[placement.table].add_own_change(placement, write.id, &change);
            }
        }
        Ok(true)
    }
}
