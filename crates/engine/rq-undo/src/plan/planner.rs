//! Reads the history from the first chosen write on, and sorts its changes into those to revert and those that stay.

use std::{
    collections::{BTreeMap, BTreeSet, HashMap},
    ops::ControlFlow,
    sync::Arc,
};

use bytes::Bytes;
use rq_history::{
    Damaged, Filter, NoteKind, Page, SchemaEvent, Write, WriteId,
    document::Gap,
    has_name,
    row::{Cell, Change, Operation, Table, is_identical},
};
use rq_sql::Value;

use super::{
    conflicts::{Conflicts, LaterWrite},
    full_text::IndexHistory,
    goal::Goal,
    later::LaterChanges,
    mapping::{Mapping, Replacement},
    net_changes::RestoredValues,
    routing::HeldDeletion,
    schema::{Link, Schema},
    selection::{Selection, add_sentence},
};
use crate::{landmarks::renumbered, listing::Visitor};

/// The forward search. It can be continued until it has reached the last applied entry.
#[derive(Debug, Default)]
pub struct Planner {
    /// The filter with which to read the pages.
    pub filter: Filter,
    /// Whether the entry may be [untried](super::UndoEntry::is_untried). If such an entry fails, the undo must be
    /// planned again without this, to find the rows at fault.
    pub may_skip_trial: bool,
    /// The chosen tables, and those linked to them.
    pub(super) relevant_tables: Vec<String>,
    pub(super) selection: Selection,
    pub(super) schema: Schema,
    /// The foreign keys from and to the chosen tables.
    pub(super) links: Vec<Link>,
    /// The tables of foreign keys whose values are not recorded.
    blind_tables: Vec<String>,
    pub(super) changes: ChosenChanges,
    pub(super) conflicts: Conflicts,
    pub(super) indexes: Vec<IndexHistory>,
    /// See [`Landmarks::cancelled`](crate::landmarks::Landmarks::cancelled).
    cancelled: BTreeMap<WriteId, WriteId>,
    /// The number of the first change of each chosen write that was read.
    pub(super) first_changes: BTreeMap<WriteId, usize>,
    /// The tables and columns of `keep_columns`.
    pub(super) kept_columns: BTreeSet<(usize, usize)>,
    /// The tables and columns whose recorded values the undo uses.
    used_columns: BTreeSet<(usize, usize)>,
    /// The mapping of each encoded description of a table.
    pub(super) mappings: HashMap<Bytes, Option<Arc<Mapping>>>,
    /// The tables that were dropped or renamed, by their position in the schema.
    pub(super) replacements: BTreeMap<usize, Replacement>,
    pub(super) has_later_schema_change: bool,
    has_new_landmarks: bool,
    /// The full-text tables that store their own text.
    pub(super) full_text_tables: BTreeSet<usize>,
    /// The virtual tables that later writes have created.
    pub(super) newer_virtual_tables: BTreeSet<String>,
    pub(super) held_deletion: Option<HeldDeletion>,
    /// What later writes have done to the tables of a migration.
    pub(super) later: LaterChanges,
    /// The values of dropped columns, by the position of the table in the schema.
    pub(super) restored: BTreeMap<usize, RestoredValues>,
    /// The values for later rows in dropped columns, by the positions of the table and the column.
    pub(super) fills: BTreeMap<(usize, usize), Value>,
}

/// The changes to revert, oldest first, with the tables and columns of the current schema.
#[derive(Debug, Default)]
pub(super) struct ChosenChanges {
    pub(super) bytes: Vec<u8>,
    offsets: Vec<usize>,
}

impl ChosenChanges {
    pub(super) fn count(&self) -> usize {
        self.offsets.len()
    }

    pub(super) fn get(&self, number: usize, schema: &Schema) -> Change<'_> {
        Change::decode(&mut &self.bytes[self.offsets[number]..], &schema.tables)
            .expect("the planner has encoded the change")
    }
}

impl Planner {
    /// Begins the search.
    pub fn new(selection: Selection, mut schema: Schema) -> Self {
        selection.complete_preview(&mut schema);
        let mut planner = Self::default();
        let mut tables = selection.tables.clone();
        for (number, key) in schema.foreign_keys.iter().enumerate() {
            let ends = [key.child.clone(), key.parent.clone()];
            if ends.iter().any(|name| has_name(&selection.tables, name)) {
                match schema.link(number) {
                    Some(link) => planner.links.push(link),
                    None if schema.table(&key.parent).is_some() => {
                        planner.blind_tables.extend(ends.clone());
                    }
                    None => {}
                }
                tables.extend(ends);
            }
        }
        let cancelled = selection.landmarks.cancelled(&selection.chosen);
        planner = Self { relevant_tables: tables, selection, schema, cancelled, ..planner };
        planner.find_indexes();
        planner.track_net_rows();
        let mut tables = planner.relevant_tables.clone();
        tables.extend(planner.selection.recorded_names());
        planner.filter = Filter { tables, includes_notes: true, ..Filter::default() };
        for name in planner.selection.request.keep_columns.clone() {
            if let Err(message) = planner.keep_column(&name) {
                planner.selection.refuse(message.into());
            }
        }
        planner
    }

    /// Whether planning must begin again, because of an undo, a restore or a change of the schema since it began.
    pub fn is_outdated(&self, schema_version: i64) -> bool {
        self.has_new_landmarks || self.schema.version != schema_version
    }

    fn keep_column(&mut self, name: &str) -> Result<(), String> {
        let mut is_found = false;
        for position in self.selection.tables.iter().filter_map(|table| self.schema.table(table)) {
            let table = &self.schema.tables[position];
            let qualified =
                name.split_once('.').filter(|(prefix, _)| prefix.eq_ignore_ascii_case(&table.name));
            let Some(column) = table.column(name).or_else(|| table.column(qualified?.1)) else {
                continue;
            };
            let is_linked = |link: &Link| {
                (link.parent == position && link.parent_columns.contains(&column))
                    || (link.child == position
                        && link.child_columns.len() > 1
                        && link.child_columns.contains(&column))
            };
            if table.identifies_rows(column) || self.links.iter().any(is_linked) {
                return Err(format!(
                    "the column {name} cannot be kept, because it is part of a key of {}",
                    table.name
                ));
            }
            self.kept_columns.insert((position, column));
            is_found = true;
        }
        if is_found {
            return Ok(());
        }
        Err(format!("there is no column {name} to keep in {}", self.selection.tables.join(" or ")))
    }

    fn hide(&mut self, reason: String) {
        add_sentence(&mut self.selection.report.hidden, reason);
    }

    /// The number of the first chosen change for which a write that is not chosen counts as a later change.
    pub(super) fn first_affected_change(&self, write: WriteId) -> Option<usize> {
        let since = self.cancelled.get(&write).copied().unwrap_or_default();
        self.first_changes.range(since..).next().map(|(_, first)| *first)
    }

    /// Records the effects of a write that hide later changes of rows.
    fn examine_notes(&mut self, write: &Write, is_chosen: bool) {
        for note in &write.notes {
            // The linked tables of a chosen write are checked by their rows, so that a table rebuild can be undone.
            let tables = if is_chosen { &self.selection.tables } else { &self.relevant_tables };
            let hides = match note.kind() {
                NoteKind::SchemaChanged => {
                    // A rollback also brings back the references that were dangling before.
                    self.has_later_schema_change |=
                        !is_chosen || self.selection.goal != Goal::Rollback;
                    false
                }
                NoteKind::TableRemoved | NoteKind::ColumnRemoved
                    if is_chosen && self.selection.goal != Goal::Rows =>
                {
                    false
                }
                NoteKind::TableDropped | NoteKind::TableRecreated if is_chosen => false,
                NoteKind::ColumnRemoved => {
                    self.schema.table(&note.table).is_some_and(|table| {
                        let column = self.schema.tables[table].column(&note.column);
                        let is_linked = self
                            .links
                            .iter()
                            .any(|link| link.parent == table || link.child == table);
                        is_linked
                            || is_chosen
                            || column
                                .is_some_and(|column| self.used_columns.contains(&(table, column)))
                    }) && has_name(tables, &note.table)
                }
                NoteKind::TooLarge => {
                    write.table_names().any(|name| has_name(&self.filter.tables, name))
                }
                _ => note.hides_all_rows() || has_name(tables, &note.table),
            };
            if hides {
                self.hide(format!("write {} {}", write.id, note.predicate()));
            }
        }
        if !is_chosen
            && let Some(name) =
                write.data_table_names().find(|name| has_name(&self.blind_tables, name))
        {
            self.hide(format!("{name} was changed later, and one of its foreign keys uses a column that is not stored"));
        }
    }

    fn track_replacements(&mut self, write: &Write, is_chosen: bool) {
        for note in &write.notes {
            let Some(table) = self.schema.table(&note.table) else { continue };
            let replacement = match note.kind() {
                NoteKind::TableDropped
                    if is_chosen
                        && self
                            .selection
                            .creates
                            .iter()
                            .any(|definition| definition.table == note.table) =>
                {
                    Replacement::Unrelated
                }
                NoteKind::TableDropped | NoteKind::TableRemoved if !is_chosen => {
                    Replacement::Rebuilt { removal: write.id, copy: None }
                }
                NoteKind::TableRecreated => {
                    self.replacements.remove(&table);
                    continue;
                }
                _ => continue,
            };
            self.replacements.insert(table, replacement);
        }
    }

    /// Checks that a recorded change can be reverted in today's table. The error completes a sentence about the write.
    pub(super) fn check(
        &self,
        id: WriteId,
        recorded: &Table,
        change: &Change<'_>,
        mapping: Option<&Mapping>,
    ) -> Result<(), String> {
        let name = &recorded.name;
        let mapping =
            mapping.ok_or_else(|| format!("changed the table {name}, which no longer exists"))?;
        let lost = change.cells.iter().find(|cell| {
            mapping.columns[cell.column].is_none()
                && (change.operation != Operation::Update || cell.differs())
                && !recorded.is_hidden_rowid(cell.column)
                && !recorded.columns[cell.column].is_generated
        });
        if let Some(cell) = lost {
            return Err(format!(
                "changed the column {name}.{}, which no longer exists",
                recorded.columns[cell.column].name
            ));
        }
        if !mapping.has_same_key {
            return Err(format!("changed the table {name}, which has another primary key now"));
        }
        if let Some(vacuum) = self.selection.landmarks.vacuum.filter(|vacuum| *vacuum > id)
            && recorded.is_keyed_by_rowid(change)
            && !self.selection.recreates(name)
        {
            return Err(renumbered(name, vacuum));
        }
        Ok(())
    }

    /// Whether a migration inserts a row just as it has deleted it, as after saving it from a cascade.
    fn puts_row_back(&self, key: u64, change: &Change<'_>) -> bool {
        if self.selection.goal == Goal::Rows || change.operation != Operation::Insert {
            return false;
        }
        let Some(number) = self.conflicts.sole_change(key) else { return false };
        let deleted = self.changes.get(number, &self.schema);
        let is_same = |(old, new): (&Cell<'_>, &Cell<'_>)| {
            old.column == new.column && is_identical(old.before, new.after)
        };
        deleted.operation == Operation::Delete
            && deleted.cells.len() == change.cells.len()
            && deleted.cells.iter().zip(&change.cells).all(is_same)
    }

    pub(super) fn choose(&mut self, mut change: Change<'_>, write: &Arc<LaterWrite>) {
        let position = change.table;
        let table = &self.schema.tables[position];
        if change.operation == Operation::Update {
            let is_kept = |cell: &Cell<'_>| self.kept_columns.contains(&(position, cell.column));
            if change.cells.iter().any(|cell| is_kept(cell) && cell.differs()) {
                let mut kept = change.clone();
                for cell in kept.cells.iter_mut().filter(|cell| !is_kept(cell)) {
                    cell.after = cell.before;
                }
                self.conflicts.leave_out(&self.schema.footprint(&self.links, &kept), write);
                for index in &mut self.indexes {
                    index.add_staying_row(&kept);
                }
                self.selection.is_partial = true;
            }
            change.cells.retain(|cell| !is_kept(cell));
            if !change
                .cells
                .iter()
                .any(|cell| cell.differs() && !table.columns[cell.column].is_generated)
            {
                return;
            }
        }
        let footprint = self.schema.footprint(&self.links, &change);
        if let Some(key) = footprint.new_key.filter(|key| self.puts_row_back(*key, &change)) {
            return self.conflicts.cancel(key);
        }
        self.used_columns.extend(change.cells.iter().map(|cell| (position, cell.column)));
        for index in &mut self.indexes {
            index.add_row(self.changes.count(), &change);
        }
        self.conflicts.choose(&footprint);
        self.changes.offsets.push(self.changes.bytes.len());
        change.encode(&mut self.changes.bytes);
    }
}

impl Visitor for Planner {
    const IS_BACKWARD: bool = false;

    fn page(&mut self, page: &Page) {
        self.has_new_landmarks |=
            page.landmarks.iter().any(|write| write.id.index > self.selection.last_index);
        if page.is_gap && self.selection.goal != Goal::Copy {
            self.hide(Gap { first: page.first, last: page.last }.to_string());
        }
    }

    fn write(&mut self, write: &Write) -> ControlFlow<(), bool> {
        self.release_deletion();
        if self.selection.report.refusal.is_some() {
            return ControlFlow::Break(());
        }
        self.has_new_landmarks |= self.selection.goal != Goal::Rows
            && write.id.index > self.selection.last_index
            && write.changes_schema();
        if self.selection.chosen.last() < Some(&write.id) {
            self.complete_migration();
        }
        // The selection may have read the write from a member with a higher limit.
        let is_chosen =
            self.selection.chosen.contains(&write.id) && !write.has_note(NoteKind::TooLarge);
        if is_chosen {
            self.first_changes.insert(write.id, self.changes.count());
        } else if self.selection.goal == Goal::Copy
            || self.first_affected_change(write.id).is_none()
        {
            return ControlFlow::Continue(false);
        }
        if !is_chosen {
            let names = write.schema_events.iter().filter_map(SchemaEvent::virtual_table);
            self.newer_virtual_tables.extend(names.map(str::to_owned));
        }
        self.examine_notes(write, is_chosen);
        self.track_replacements(write, is_chosen);
        ControlFlow::Continue(true)
    }

    fn rows(&mut self, write: &Write, bytes: &[u8]) -> Result<bool, Damaged> {
        self.route_rows(write, bytes)?;
        Ok(self.has_memory_for(0))
    }

    fn accepts_chunk(&mut self, length: u64) -> bool {
        self.has_memory_for(usize::try_from(length).unwrap_or(usize::MAX).saturating_mul(3))
    }
}
