//! Passes each recorded change to the part of the planner that it concerns.

use std::sync::Arc;

use rq_history::{
    Damaged, TableChanges, Write,
    document::Refusal,
    has_name,
    row::{self, Change, Operation, Table},
};

use super::{
    conflicts::LaterWrite,
    goal::Goal,
    mapping::{Mapping, Replacement},
    planner::Planner,
};
use crate::migration::Placement;

/// How the changes of one recorded table are treated.
struct Route {
    placement: Option<Arc<Placement>>,
    /// The recorded table, under the names that the undo finds. `None` if its single changes do not count.
    table: Option<Table>,
    mapping: Option<Arc<Mapping>>,
    fate: Fate,
}

/// What happens to a change.
#[derive(Clone, Copy, Debug)]
enum Fate {
    Reverted,
    /// The change belongs to a chosen write, but not to a chosen table.
    LeftOut,
    /// The change is a later one for the chosen changes from this number on.
    Later(usize),
}

/// A deletion from a full-text table, which may be the first half of an update.
#[derive(Debug)]
pub(super) struct HeldDeletion {
    bytes: Vec<u8>,
    fate: Fate,
    write: Arc<LaterWrite>,
}

impl Planner {
    pub(super) fn route_rows(&mut self, write: &Write, bytes: &[u8]) -> Result<(), Damaged> {
        let tables = write.described_tables()?;
        let is_chosen = self.selection.chosen.contains(&write.id);
        let described = write.tables.iter().zip(&tables);
        let routes: Vec<_> =
            described.map(|(changes, table)| self.route(write, changes, table)).collect();
        let user =
            write.user().filter(|user| !user.is_empty() && self.selection.viewer.may_see(write));
        let later = Arc::new(LaterWrite { id: write.id, user: user.map(str::to_owned) });
        for change in row::changes(bytes, &tables) {
            let mut change = change?;
            let (changes, route) = (&write.tables[change.table], &routes[change.table]);
            if let (Fate::Later(first), Some(mapping)) = (route.fate, &route.mapping) {
                self.keep_assignments(changes, &change, mapping, &later, first);
            }
            if changes.only_reassigns(&change) {
                continue;
            }
            if changes.is_index {
                for history in
                    self.indexes.iter_mut().filter(|history| history.index.name == changes.name)
                {
                    history.add_document(&change, is_chosen);
                }
                continue;
            }
            if let Some(placement) = &route.placement {
                let table = &mut self.selection.migration.tables[placement.table];
                if is_chosen {
                    table.add_own_change(placement, write.id, &change);
                } else {
                    self.later.add_migrated_row(table, placement, write.id, &change);
                    table.add_other_change(placement, write.id, &change);
                }
            }
            let Some(recorded) = &route.table else { continue };
            let mapping = route.mapping.as_deref();
            if matches!(route.fate, Fate::Reverted)
                && let Err(obstacle) = self.check(write.id, recorded, &change, mapping)
            {
                let refusal = Refusal::of_obstacle(&format!("write {}", write.id), &obstacle);
                self.selection.refuse(self.selection.refusal_with_restore(refusal));
                break;
            }
            if let Some(mapping) = mapping {
                mapping.apply(&mut change);
                self.join_halves(change, route.fate, &later);
            }
        }
        Ok(())
    }

    /// Compares the columns that a later update has assigned with the chosen changes from the number `first` on.
    fn keep_assignments(
        &mut self,
        changes: &TableChanges,
        change: &Change<'_>,
        mapping: &Mapping,
        write: &Arc<LaterWrite>,
        first: usize,
    ) {
        let is_unrelated =
            matches!(self.replacements.get(&mapping.table), Some(Replacement::Unrelated));
        if changes.assigned_columns.is_empty()
            || is_unrelated
            || self.selection.request.ignore_reassignments
        {
            return;
        }

        let mut change = change.clone();
        mapping.apply(&mut change);
        let Some(key) = self.schema.footprint(&[], &change).old_key else { return };
        let assigned = changes.assigned_columns.iter();
        let columns: Vec<_> =
            assigned.filter_map(|column| *mapping.columns.get(*column as usize)?).collect();
        self.conflicts.keep_assignments(key, &columns, write, first);

        // Net changes are chosen only after all later writes are known.
        if self.later.tracks_keys && self.selection.chosen.last() < Some(&write.id) {
            self.later.assignments.extend(columns.iter().map(|column| ((key, *column), write.id)));
        }
    }

    fn route(&mut self, write: &Write, changes: &TableChanges, recorded: &Table) -> Route {
        let is_chosen = self.selection.chosen.contains(&write.id);
        let placement = self.selection.migration.place(write.id, changes);
        let mut table = match &placement {
            Some(placement) => self.translate(placement, is_chosen),
            None => Some(recorded.clone()),
        };
        if changes.is_dropped_column || self.selection.goal == Goal::Copy {
            table = None;
        }
        let mapping = table.as_ref().and_then(|table| {
            let key =
                if placement.is_some() { table.description() } else { changes.description.clone() };
            let mapping = self.mappings.entry(key).or_insert_with(|| {
                let mapping = Mapping::new(table, &self.schema)?;
                has_name(&self.relevant_tables, &table.name).then(|| Arc::new(mapping))
            });
            mapping.clone()
        });
        let fate = if !is_chosen {
            Fate::Later(self.first_affected_change(write.id).unwrap_or_default())
        } else if table.as_ref().is_some_and(|table| self.selection.wants_table(&table.name)) {
            Fate::Reverted
        } else {
            Fate::LeftOut
        };
        Route { placement, table, mapping, fate }
    }

    /// Gives a recorded table and its columns the names that they have when the rows are reverted.
    fn translate(&self, placement: &Placement, is_chosen: bool) -> Option<Table> {
        let migrated = &self.selection.migration.tables[placement.table];
        if is_chosen
            && (migrated.needs_net_rows() || !placement.sides.is_new && migrated.before.is_none())
        {
            return None;
        }
        let (target, side) =
            (self.selection.target_of(migrated)?, self.selection.target_side(migrated));
        let mut table = Table { name: target.name.clone(), ..placement.recorded.clone() };
        for (position, column) in table.columns.iter_mut().enumerate() {
            let Some(slot) = migrated.slot_of(placement, position) else { continue };
            let is_replaced = is_chosen
                && migrated.slots[slot].is_added
                && placement.columns[position].is_some_and(|role| !role.sides.is_new);
            if let Some(position) = migrated.slots[slot].position(side).filter(|_| !is_replaced) {
                column.name.clone_from(&target.columns[position].name);
            } else if migrated.slots[slot].is_added {
                // No column has this name, and the values of a generated column are not missed.
                (column.name, column.is_generated) = ("\0".to_owned(), true);
            }
        }
        Some(table)
    }

    /// A full-text table stores an update as a deletion and an insertion, which this joins again.
    fn join_halves(&mut self, change: Change<'_>, fate: Fate, write: &Arc<LaterWrite>) {
        if let Some(held) = self.held_deletion.take() {
            let mut first = held.change(&self.schema.tables);
            let is_second_half = change.operation == Operation::Insert
                && (first.table, first.cell(0), first.cells.len())
                    == (change.table, change.cell(0), change.cells.len());
            if is_second_half {
                first.operation = Operation::Update;
                for (cell, inserted) in first.cells.iter_mut().zip(&change.cells) {
                    cell.after = inserted.after;
                }
                return self.dispatch(first, fate, write);
            }
            self.dispatch(first, held.fate, &held.write);
        }
        if change.operation == Operation::Delete && self.full_text_tables.contains(&change.table) {
            let mut bytes = Vec::new();
            change.encode(&mut bytes);
            self.held_deletion = Some(HeldDeletion { bytes, fate, write: Arc::clone(write) });
        } else {
            self.dispatch(change, fate, write);
        }
    }

    /// Ends the changes of a write.
    pub(super) fn release_deletion(&mut self) {
        if let Some(held) = self.held_deletion.take() {
            self.dispatch(held.change(&self.schema.tables), held.fate, &held.write);
        }
    }

    fn dispatch(&mut self, change: Change<'_>, fate: Fate, write: &Arc<LaterWrite>) {
        match fate {
            Fate::Reverted => self.choose(change, write),
            Fate::LeftOut => {
                self.conflicts.leave_out(&self.schema.footprint(&self.links, &change), write);
            }
            Fate::Later(first) => {
                let replacement = self.replacements.get_mut(&change.table);
                if replacement
                    .is_some_and(|replacement| replacement.explains(write.id, change.operation))
                {
                    return;
                }
                let footprint = self.schema.footprint(&self.links, &change);
                self.conflicts.keep(&footprint, write, first);
                self.later.add_row(&self.links, write.id, &change, &footprint);
                for index in &mut self.indexes {
                    index.add_staying_row(&change);
                }
            }
        }
    }
}

impl HeldDeletion {
    fn change(&self, tables: &[Table]) -> Change<'_> {
        Change::decode(&mut &self.bytes[..], tables).expect("the planner has encoded the change")
    }
}
