//! Finds the writes that an undo is to revert, and refuses those that cannot be reverted.

use std::{collections::BTreeSet, ops::ControlFlow};

use crate::{
    Damaged, Definition, Filter, NoteKind, Page, Viewer, Write, WriteId,
    document::{Refusal, UndoOutcome, UndoReport, UndoRequest, WriteDocument},
    has_name,
    landmarks::Landmarks,
    listing::{Coverage, Visitor},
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
}

impl Selection {
    /// Begins the search. `shape` is that of the write which the request names as `like`.
    pub fn new(request: UndoRequest, shape: Option<u64>, viewer: Viewer) -> Self {
        let mut filter = request.writes.filter(shape);
        if !filter.ids.is_empty() {
            // A named write is examined even if its tables are unknown.
            filter.tables.clear();
        }
        let missing = filter.ids.iter().copied().collect();
        Self { filter, request, viewer, missing, ..Self::default() }
    }

    /// Ends the search, and returns the index of the first chosen write.
    ///
    /// # Errors
    /// There is nothing to plan. The report says why.
    pub fn finish(&mut self) -> Result<u64, Box<UndoReport>> {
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
        match (self.chosen.first(), &self.report.refusal) {
            (Some(first), None) => return Ok(first.index),
            (None, None) => self.report.outcome = UndoOutcome::NothingToUndo,
            (_, Some(_)) => {}
        }
        Err(Box::new(std::mem::take(&mut self.report)))
    }

    /// A refusal that advises restoring the chosen tables.
    pub fn refusal_with_restore(&self, message: String) -> Refusal {
        Refusal {
            restore_index: self.chosen.first().map(|first| first.index - 1),
            restore_tables: self.tables.clone(),
            ..message.into()
        }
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
        if let Some(undo) =
            self.landmarks.undone_by.get(&id).filter(|undo| !self.chosen.contains(undo))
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
        if let Some(obstacle) = self.landmarks.obstacle(write, &self.request.writes.tables) {
            return Err(self.refusal_of(write, &obstacle));
        }
        if !write.table_names().any(|name| self.wants_table(name)) {
            self.warn(format!(
                "write {id} has not changed {}",
                self.request.writes.tables.join(" or ")
            ));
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
        let mut names: BTreeSet<_> =
            write.changed_tables().map(|table| table.name.clone()).collect();
        let is_undoable = |name: &&String| {
            write.notes.iter().all(|note| note.table != **name)
                && self.landmarks.obstacle(write, std::slice::from_ref(name)).is_none()
        };
        let candidates: BTreeSet<_> = names.iter().chain(&self.tables).collect();
        let undoable_tables = candidates.into_iter().filter(is_undoable).cloned().collect();
        names.extend(
            write.notes.iter().map(|note| note.table.clone()).filter(|name| !name.is_empty()),
        );
        Refusal {
            message: format!("write {} cannot be undone, because it {obstacle}", write.id),
            restore_index: (!write.has_note(NoteKind::Vacuum)).then(|| write.id.index - 1),
            restore_tables: names.into_iter().collect(),
            undoable_tables,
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
            self.report.writes.push(WriteDocument::new(write, &self.landmarks));
        }
        for table in write.changed_tables() {
            if self.wants_table(&table.name) {
                self.add_table(&table.name);
            } else {
                self.is_partial = true;
                self.warn(format!("the changes to {} stay", table.name));
            }
        }
        for note in &write.notes {
            if !(note.is_reversible() && self.wants_table(&note.table)) {
                self.is_partial = true;
                self.warn(format!("write {} also {}; that stays", write.id, note.predicate()));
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

    fn add_table(&mut self, name: &str) {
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
