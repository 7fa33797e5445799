//! Reads the history from the first chosen write on, and sorts its changes into those to revert and those that stay.

use std::{
    collections::{BTreeMap, BTreeSet, HashMap},
    ops::ControlFlow,
    sync::Arc,
};

use bytes::Bytes;
use prost::Message as _;

use super::{
    conflicts::{Conflicts, LaterWrite},
    full_text::IndexHistory,
    schema::{Link, Schema},
    selection::{Selection, add_sentence},
};
use crate::{
    Damaged, Filter, NoteKind, Page, UNDO_BYTES_MAX, Write, WriteId,
    document::Gap,
    has_name,
    landmarks::renumbered,
    listing::Visitor,
    row::{self, Cell, Change, Operation, Table},
};

/// The forward search. It can be continued until it has reached the last applied entry.
#[derive(Debug, Default)]
pub struct Planner {
    /// The filter with which to read the pages: the chosen tables, and those linked to them.
    pub filter: Filter,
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
    kept_columns: BTreeSet<(usize, usize)>,
    /// The tables and columns whose recorded values the undo uses.
    used_columns: BTreeSet<(usize, usize)>,
    /// The mapping of each encoded description of a table.
    mappings: HashMap<Bytes, Option<Arc<Mapping>>>,
    /// The tables that were dropped or renamed, by their position in the schema.
    replacements: BTreeMap<usize, Replacement>,
    pub(super) has_later_schema_change: bool,
    has_new_landmarks: bool,
}

/// The changes to revert, oldest first, with the tables and columns of the current schema.
#[derive(Debug, Default)]
pub(super) struct ChosenChanges {
    bytes: Vec<u8>,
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

/// How another table has taken a table's name.
#[derive(Clone, Copy, Debug)]
enum Replacement {
    /// A chosen write has dropped the table, so later rows under its name belong to another one.
    Unrelated,
    /// A later write has removed the table, as a rebuild does. The first write that inserts rows has copied them back.
    Rebuilt { removal: WriteId, copy: Option<WriteId> },
}

impl Replacement {
    /// Whether a change only moves a row between tables, or concerns another table. Rules 5 and 6 still apply.
    fn explains(&mut self, write: WriteId, operation: Operation) -> bool {
        match (self, operation) {
            (Self::Unrelated, _) => true,
            (Self::Rebuilt { removal, .. }, Operation::Delete) => *removal == write,
            (Self::Rebuilt { copy, .. }, Operation::Insert) => *copy.get_or_insert(write) == write,
            (Self::Rebuilt { .. }, Operation::Update) => false,
        }
    }
}

/// Where a recorded table and its columns are in the current schema.
#[derive(Debug)]
struct Mapping {
    table: usize,
    columns: Vec<Option<usize>>,
    has_same_key: bool,
}

impl Mapping {
    fn new(recorded: &Table, schema: &Schema) -> Option<Self> {
        let table = schema.table(&recorded.name)?;
        let current = &schema.tables[table];
        let mut columns: Vec<_> = recorded
            .columns
            .iter()
            .map(|column| {
                current.column(&column.name).filter(|column| !current.is_hidden_rowid(*column))
            })
            .collect();
        if recorded.has_hidden_rowid {
            *columns.first_mut()? = current.has_hidden_rowid.then_some(0);
        }
        let key = recorded.primary_key.iter().map(|column| *columns.get(*column as usize)?);
        let has_same_key = key.eq(current.primary_key.iter().map(|column| Some(*column as usize)));
        Some(Self { table, columns, has_same_key })
    }

    fn apply(&self, change: &mut Change<'_>) {
        change.table = self.table;
        change.cells.retain_mut(|cell| {
            let Some(column) = self.columns[cell.column] else { return false };
            cell.column = column;
            true
        });
        change.cells.sort_unstable_by_key(|cell| cell.column);
    }
}

impl Planner {
    /// Begins the search.
    pub fn new(selection: Selection, schema: Schema) -> Self {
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
        for index in &schema.indexes {
            if has_name(&selection.tables, &index.content) || schema.table(&index.content).is_none()
            {
                tables.push(index.name.clone());
                planner.indexes.push(IndexHistory::new(index.clone(), &schema));
            }
        }
        let filter = Filter { tables, includes_notes: true, ..Filter::default() };
        let cancelled = selection.landmarks.cancelled(&selection.chosen);
        planner = Self { filter, selection, schema, cancelled, ..planner };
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
    fn first_affected_change(&self, write: WriteId) -> Option<usize> {
        let since = self.cancelled.get(&write).copied().unwrap_or_default();
        self.first_changes.range(since..).next().map(|(_, first)| *first)
    }

    /// Records the effects of a write that hide later changes of rows.
    fn examine_notes(&mut self, write: &Write, is_chosen: bool) {
        for note in &write.notes {
            // The linked tables of a chosen write are checked by their rows, so that a table rebuild can be undone.
            let tables = if is_chosen { &self.selection.tables } else { &self.filter.tables };
            let hides = match note.kind() {
                NoteKind::SchemaChanged => {
                    self.has_later_schema_change = true;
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
                NoteKind::TooLarge => write.table_names().any(|name| has_name(tables, name)),
                _ => note.hides_all_rows() || has_name(tables, &note.table),
            };
            if hides {
                self.hide(format!("write {} {}", write.id, note.predicate()));
            }
        }
        if !is_chosen
            && let Some(name) = write.table_names().find(|name| has_name(&self.blind_tables, name))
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

    fn mapping(&mut self, description: &Bytes) -> Option<Arc<Mapping>> {
        let mapping = self.mappings.entry(description.clone()).or_insert_with(|| {
            let recorded = Table::decode(&**description)
                .ok()
                .filter(|table| self.filter.matches_table(&table.name))?;
            Mapping::new(&recorded, &self.schema).map(Arc::new)
        });
        mapping.clone()
    }

    /// Checks that a recorded change can be reverted in today's table. The error completes a sentence about the write.
    fn check(
        &self,
        id: WriteId,
        recorded: &Table,
        change: &Change<'_>,
        mapping: Option<&Mapping>,
    ) -> Result<(), String> {
        let name = &recorded.name;
        let mapping =
            mapping.ok_or_else(|| format!("changed the table {name}, which no longer exists; if that table was renamed, rename it back first"))?;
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
            && !self.selection.creates.iter().any(|definition| definition.table == *name)
        {
            return Err(renumbered(name, vacuum));
        }
        if self.changes.bytes.len() as u64 > UNDO_BYTES_MAX {
            return Err(format!("makes the undo larger than {} MiB", UNDO_BYTES_MAX >> 20));
        }
        Ok(())
    }

    fn choose(&mut self, mut change: Change<'_>, write: &Arc<LaterWrite>) {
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
        self.used_columns.extend(change.cells.iter().map(|cell| (position, cell.column)));
        for index in &mut self.indexes {
            index.add_row(self.changes.count(), &change);
        }
        self.conflicts.choose(&self.schema.footprint(&self.links, &change));
        self.changes.offsets.push(self.changes.bytes.len());
        change.encode(&mut self.changes.bytes);
    }
}

impl Visitor for Planner {
    const IS_BACKWARD: bool = false;

    fn page(&mut self, page: &Page) {
        self.has_new_landmarks |=
            page.landmarks.iter().any(|write| write.id.index > self.selection.last_index);
        if page.is_gap {
            self.hide(Gap { first: page.first, last: page.last }.to_string());
        }
    }

    fn write(&mut self, write: &Write) -> ControlFlow<(), bool> {
        if self.selection.report.refusal.is_some() {
            return ControlFlow::Break(());
        }
        // The selection may have read the write from a member with a higher limit.
        let is_chosen =
            self.selection.chosen.contains(&write.id) && !write.has_note(NoteKind::TooLarge);
        if is_chosen {
            self.first_changes.insert(write.id, self.changes.count());
        } else if self.first_affected_change(write.id).is_none() {
            return ControlFlow::Continue(false);
        }
        self.examine_notes(write, is_chosen);
        self.track_replacements(write, is_chosen);
        ControlFlow::Continue(true)
    }

    fn rows(&mut self, write: &Write, bytes: &[u8]) -> Result<bool, Damaged> {
        let tables = write.described_tables()?;
        let mappings: Vec<_> =
            write.tables.iter().map(|table| self.mapping(&table.description)).collect();
        let is_chosen = self.selection.chosen.contains(&write.id);
        let first_affected = self.first_affected_change(write.id).unwrap_or_default();
        let user =
            write.user().filter(|user| !user.is_empty() && self.selection.viewer.may_see(write));
        let later = Arc::new(LaterWrite { id: write.id, user: user.map(str::to_owned) });
        for change in row::changes(bytes, &tables) {
            let mut change = change?;
            let (recorded, mapping) = (&tables[change.table], mappings[change.table].as_deref());
            if write.tables[change.table].is_index {
                if let Some(history) =
                    self.indexes.iter_mut().find(|history| history.index.name == recorded.name)
                {
                    history.add_document(&change, is_chosen);
                }
                continue;
            }
            let is_reverted = is_chosen && self.selection.wants_table(&recorded.name);
            if is_reverted && let Err(obstacle) = self.check(write.id, recorded, &change, mapping) {
                let message = format!("write {} cannot be undone, because it {obstacle}", write.id);
                self.selection.refuse(self.selection.refusal_with_restore(message));
                return Ok(false);
            }
            let Some(mapping) = mapping else { continue };
            mapping.apply(&mut change);
            if is_reverted {
                self.choose(change, &later);
            } else if is_chosen {
                self.conflicts.leave_out(&self.schema.footprint(&self.links, &change), &later);
            } else if !self
                .replacements
                .get_mut(&change.table)
                .is_some_and(|replacement| replacement.explains(write.id, change.operation))
            {
                self.conflicts.keep(
                    &self.schema.footprint(&self.links, &change),
                    &later,
                    first_affected,
                );
            }
        }
        Ok(true)
    }
}
