//! Finds the writes that an undo is to revert, and refuses those that cannot be reverted.

use std::{collections::BTreeSet, ops::ControlFlow};

use rq_history::{
    Damaged, Definition, Filter, NoteKind, Page, Shape, Viewer, Write, WriteId,
    document::{Refusal, UndoOutcome, UndoReport, UndoRequest},
    has_name,
};
use rq_sql::schema::{VirtualTables, is_migration_journal};

use super::{goal::Goal, limits::UndoLimits, overview::Overview};
use crate::{
    landmarks::Landmarks,
    listing::write_document,
    listing::{Coverage, Visitor},
    migration::{Migration, Survey},
};

/// The maximum number of writes in one undo.
const WRITES_MAX: usize = 1_000_000;
/// The maximum length of each list in a report.
pub(super) const SHOWN_MAX: usize = 10;

/// The backward search for the chosen writes. It must begin at the last applied entry.
#[derive(Debug, Default)]
pub struct Selection {
    /// The filter with which to read the pages.
    pub filter: Filter,
    /// The dropped tables that the undo creates again.
    pub creates: Vec<Definition>,
    /// The tables that an earlier undo has created, and this one drops again.
    pub(super) drops: Vec<String>,
    pub(super) request: UndoRequest,
    pub(super) viewer: Viewer,
    pub(super) chosen: BTreeSet<WriteId>,
    /// The tables whose changes are reverted.
    pub(super) tables: Vec<String>,
    pub(super) landmarks: Landmarks,
    pub(super) report: UndoReport,
    /// Whether the user may undo a write that the user may not see.
    pub(super) hides_values: bool,
    /// Whether some effect of the chosen writes stays.
    pub(super) is_partial: bool,
    /// The last entry that was searched.
    pub(super) last_index: u64,
    coverage: Coverage,
    /// The named writes that the search has not found yet.
    missing: BTreeSet<WriteId>,
    shape: Option<Shape>,
    pub(super) limits: UndoLimits,
    pub(super) overview: Overview,
    pub(super) goal: Goal,
    /// The tables that the chosen writes have migrated, or that had other names for a while.
    pub(super) migration: Migration,
}

impl Selection {
    /// Begins the search. `shape` is that of the write which the request names as `like`.
    pub fn new(
        request: UndoRequest,
        shape: Option<Shape>,
        viewer: Viewer,
        limits: UndoLimits,
    ) -> Self {
        let mut filter = request.writes.filter();
        if !filter.ids.is_empty() {
            // A named write is examined even if its tables are unknown.
            filter.tables.clear();
        }
        let missing = filter.ids.iter().copied().collect();
        Self { filter, request, viewer, missing, shape, limits, ..Self::default() }
    }

    /// Ends the search, and returns the survey that [`Self::prepare`] needs, if any.
    ///
    /// # Errors
    /// There is nothing to plan. The report says why.
    pub fn finish(&mut self) -> Result<Option<Survey>, Box<UndoReport>> {
        if let Some(id) = self.landmarks.undo_with_token(&self.request.token) {
            return Err(Box::new(UndoReport {
                outcome: UndoOutcome::Done,
                id: Some(id),
                ..UndoReport::default()
            }));
        }
        for id in std::mem::take(&mut self.missing) {
            if let Some(gap) =
                self.coverage.gaps.iter().find(|gap| (gap.first..=gap.last).contains(&id.index))
            {
                let message = format!("write {id} is not recorded; {gap}");
                self.refuse(Refusal { restore_index: Some(id.index - 1), ..message.into() });
            } else if id.index > self.last_index {
                self.refuse(
                    format!("there is no write {id}: the log ends at entry {}", self.last_index)
                        .into(),
                );
            } else {
                self.warn(format!("write {id} has changed nothing, or does not exist"));
            }
        }
        if self.filter.ids.is_empty() {
            self.report.warnings.extend(self.coverage.warnings());
        }
        self.report.warnings.extend(self.shape.as_ref().and_then(Shape::warning));
        self.report.damaged_tables = self.overview.damaged_tables();
        match (self.chosen.first(), &self.report.refusal) {
            (Some(_), None) => return Ok(self.survey()),
            (None, None) => {
                self.report.warnings.append(&mut self.overview.leftovers);
                self.report.outcome = UndoOutcome::NothingToUndo;
            }
            (_, Some(_)) => {}
        }
        Err(Box::new(std::mem::take(&mut self.report)))
    }

    /// A refusal that advises restoring the chosen tables.
    pub fn refusal_with_restore(&self, refusal: impl Into<Refusal>) -> Refusal {
        let mut restore_tables = self.report.damaged_tables.clone();
        restore_tables.retain(|name| self.wants_table(name));
        for table in self.migration.changed_tables() {
            // No restore point before the migration has a table under its new name.
            let is_renamed = table.before.as_ref().is_none_or(|old| old.name != table.name());
            restore_tables.retain(|name| !is_renamed || name != table.name());
        }
        let first = self.chosen.first().filter(|_| !restore_tables.is_empty());
        Refusal {
            restore_index: first.map(|first| first.index - 1),
            restore_tables,
            ..refusal.into()
        }
    }

    /// The report of an undo that fails with this refusal.
    pub fn rejected(&self, refusal: Refusal) -> UndoReport {
        UndoReport {
            damaged_tables: self.report.damaged_tables.clone(),
            required_writes: self.report.required_writes.clone(),
            ..UndoReport::rejected(UndoOutcome::Refused, refusal)
        }
    }

    /// The size of the recorded rows of the chosen writes.
    pub fn row_bytes(&self) -> u64 {
        self.overview.row_bytes
    }

    pub(super) fn wants_table(&self, name: &str) -> bool {
        let tables = &self.request.writes.tables;
        tables.is_empty() || has_name(tables, name)
    }

    pub(super) fn refuse(&mut self, refusal: Refusal) {
        self.report.refusal.get_or_insert(refusal);
    }

    pub(super) fn warn(&mut self, warning: String) {
        add_sentence(&mut self.report.warnings, warning);
    }

    fn examine(&mut self, write: &Write) -> Result<(), Refusal> {
        let id = write.id;
        let is_named = self.missing.remove(&id);
        if !self.viewer.may_undo(write) {
            self.report.outcome = UndoOutcome::Unauthorized;
            return Err(format!("undoing write {id} needs the permission load: it is not your own write of the last hour. To choose only your writes, add --by").into());
        }
        if let Some(undo) = self
            .landmarks
            .undone_by
            .get(&id)
            .filter(|undo| !self.chosen.contains(undo) && self.request.copy.is_none())
        {
            let message = format!("write {id} was already undone by write {undo}");
            if is_named && self.filter.ids.len() == 1 {
                return Err(message.into());
            }
            self.warn(message);
            return Ok(());
        }
        if !is_named && write.has_note(NoteKind::Vacuum) {
            return Ok(());
        }
        let tables = &self.request.writes.tables;
        self.overview.add(write, &self.request);
        // Nothing that has happened since matters for a copy of the old values.
        let landmarks =
            if self.request.copy.is_some() { &Landmarks::default() } else { &self.landmarks };
        if let Some(obstacle) = landmarks.obstacle(write, tables) {
            return Err(self.refusal_of(write, &obstacle));
        }
        if !is_named && tables.is_empty() && write.has_note(NoteKind::SchemaChanged) {
            let obstacle = "changed the schema, which is rolled back only for writes that are named by their IDs";
            return Err(Refusal { restore_index: None, ..self.refusal_of(write, obstacle) });
        }
        if !write.table_names().any(|name| self.wants_table(name)) {
            let warning = format!("write {id} has not changed {}", tables.join(" or "));
            add_sentence(&mut self.overview.leftovers, warning);
            self.overview.other_writes.push(id);
            return Ok(());
        }
        if self.chosen.len() == WRITES_MAX {
            return Err(format!(
                "more than {WRITES_MAX} writes match; undo shorter periods, newest first"
            )
            .into());
        }
        self.choose(write);
        Ok(())
    }

    fn refusal_of(&self, write: &Write, obstacle: &str) -> Refusal {
        let mut restore_tables = self.overview.damaged_tables();
        let is_undoable = |name: &&String| {
            write.notes.iter().all(|note| note.table != **name)
                && self.landmarks.obstacle(write, std::slice::from_ref(name)).is_none()
        };
        let undoable_tables = restore_tables.iter().filter(is_undoable).cloned().collect();
        for name in write.notes.iter().map(|note| &note.table).filter(|name| !name.is_empty()) {
            let is_old = !self.overview.new_tables.contains(&name.to_ascii_lowercase());
            if is_old && !is_migration_journal(name) && !restore_tables.contains(name) {
                restore_tables.push(name.clone());
            }
        }
        let has_losses =
            !restore_tables.is_empty() || write.notes.iter().any(rq_history::Note::hides_all_rows);

        // A table of an extension cannot be restored alone. Only the history still has the
        // definition of a dropped one; `rqctl` looks up the others.
        let removed = VirtualTables::of(&self.overview.removed_virtual_tables);
        if restore_tables.iter().any(|name| removed.needs_extension(name)) {
            restore_tables.clear();
        }
        Refusal {
            restore_index: has_losses.then(|| write.id.index - 1),
            restore_tables,
            undoable_tables,
            ..Refusal::of_obstacle(&format!("write {}", write.id), obstacle)
        }
    }

    fn choose(&mut self, write: &Write) {
        self.chosen.insert(write.id);
        self.report.newest.get_or_insert(write.id);
        self.report.write_count += 1;
        self.report.request_count +=
            write.origin.as_ref().map_or(1, |origin| origin.queued_requests.max(1));
        if !self.viewer.may_see(write) {
            self.hides_values = true;
        } else if self.report.writes.len() < SHOWN_MAX {
            self.report.writes.push(write_document(write, &self.landmarks));
        }
        for table in write.changed_tables() {
            if self.wants_table(&table.name) {
                self.add_table(&table.name);
            } else {
                self.is_partial = true;
                add_sentence(
                    &mut self.overview.leftovers,
                    format!("the changes to {} stay", table.name),
                );
            }
        }
        for note in &write.notes {
            if !(note.is_reversible() && self.wants_table(&note.table)) {
                self.is_partial = true;
                let warning = format!("write {} also {}; that stays", write.id, note.predicate());
                add_sentence(&mut self.overview.leftovers, warning);
                continue;
            }
            self.add_table(&note.table);
            if let Some(definition) = &note.definition {
                // A drop cancels the later re-creation of its table.
                match self.drops.iter().position(|table| *table == note.table) {
                    Some(position) => drop(self.drops.remove(position)),
                    None => self.creates.push(definition.clone()),
                }
            } else {
                self.drops.push(note.table.clone());
            }
        }
    }

    pub(super) fn add_table(&mut self, name: &str) {
        if !has_name(&self.tables, name) {
            self.tables.push(name.to_owned());
        }
    }
}

impl Visitor for Selection {
    const IS_BACKWARD: bool = true;

    fn page(&mut self, page: &Page) {
        self.last_index = self.last_index.max(page.last);
        self.landmarks.add(page);
        self.coverage.add(page, &self.filter);
    }

    fn write(&mut self, write: &Write) -> ControlFlow<(), bool> {
        if self.request.writes.before.is_none_or(|before| write.id < before)
            && self.shape.as_mut().is_none_or(|shape| shape.matches(write))
            && let Err(refusal) = self.examine(write)
        {
            self.refuse(refusal);
            self.missing.clear();
            return ControlFlow::Break(());
        }
        ControlFlow::Continue(false)
    }

    fn rows(&mut self, _write: &Write, _bytes: &[u8]) -> Result<bool, Damaged> {
        Ok(false)
    }
}

/// Adds a sentence to a list of a report, unless the list has it or is full.
pub(super) fn add_sentence(sentences: &mut Vec<String>, sentence: String) {
    if sentences.len() <= SHOWN_MAX && !sentences.contains(&sentence) {
        let is_full = sentences.len() == SHOWN_MAX;
        sentences.push(if is_full { "further cases are not listed".to_owned() } else { sentence });
    }
}
