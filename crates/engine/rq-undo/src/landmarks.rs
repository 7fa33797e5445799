//! The later undos, restores and vacuums, which decide whether a write can be undone.

use std::collections::{BTreeMap, BTreeSet};

use rq_history::{NoteKind, Page, SchemaEvent, UNDO_BYTES_MAX, UndoMark, Write, WriteId, has_name};

/// The landmarks that a search has passed on its way from the newest write to older ones.
#[derive(Debug, Default)]
pub(crate) struct Landmarks {
    restore: Option<WriteId>,
    pub(crate) vacuum: Option<WriteId>,
    /// All undos, newest first.
    undos: Vec<(WriteId, UndoMark)>,
    /// For each write that is wholly undone now, its undo.
    pub(crate) undone_by: BTreeMap<WriteId, WriteId>,
}

impl Landmarks {
    /// Adds the next older page.
    pub(crate) fn add(&mut self, page: &Page) {
        for write in page.landmarks.iter().rev() {
            if let Some(mark) = &write.undo {
                if mark.is_whole && !self.undone_by.contains_key(&write.id) {
                    self.undone_by.extend(mark.writes.iter().map(|undone| (*undone, write.id)));
                }
                self.undos.push((write.id, mark.clone()));
            } else if write.has_note(NoteKind::Restore) {
                self.restore.get_or_insert(write.id);
            } else {
                self.vacuum.get_or_insert(write.id);
            }
        }
    }

    pub(crate) fn undo_with_token(&self, token: &str) -> Option<WriteId> {
        self.undos
            .iter()
            .find(|(_, mark)| !token.is_empty() && mark.token == token)
            .map(|(id, _)| *id)
    }

    /// The newest partial undo that is this write, or has reverted it.
    pub(crate) fn partial_undo(&self, write: WriteId) -> Option<&(WriteId, UndoMark)> {
        self.undos.iter().find(|(undo, mark)| {
            !mark.is_whole
                && !self.undone_by.contains_key(undo)
                && (*undo == write || mark.writes.contains(&write))
        })
    }

    /// The whole undos and their writes that cancel each other, each with the first write of its group. They are no
    /// later changes for the chosen writes before that one. The newest groups are matched first.
    pub(crate) fn cancelled(&self, chosen: &BTreeSet<WriteId>) -> BTreeMap<WriteId, WriteId> {
        let mut cancelled = BTreeMap::new();
        for (undo, mark) in self.undos.iter().filter(|(_, mark)| mark.is_whole) {
            let group = || mark.writes.iter().chain([undo]);
            if let Some(first) = mark.writes.first()
                && Some(first) > chosen.first()
                && !group().any(|id| chosen.contains(id) || cancelled.contains_key(id))
            {
                cancelled.extend(group().map(|id| (*id, *first)));
            }
        }
        cancelled
    }

    /// Why the changes of a write to `tables`, or all its changes, cannot be undone. The text completes a sentence
    /// whose subject is the write.
    pub(crate) fn obstacle(&self, write: &Write, tables: &[String]) -> Option<String> {
        let is_wanted = |name: &str| tables.is_empty() || has_name(tables, name);
        let virtual_table = write.schema_events.iter().find_map(SchemaEvent::virtual_table);
        if let Some(name) = virtual_table.filter(|_| tables.is_empty()) {
            return Some(format!(
                "changed the schema by creating or dropping the virtual table {name}"
            ));
        }
        if tables.is_empty() && write.has_note(NoteKind::SchemaChanged) && write.lacks_definitions()
        {
            return Some("changed the schema, and the old definitions are not recorded".to_owned());
        }
        let note = write.notes.iter().find(|note| match note.kind() {
            NoteKind::SchemaChanged | NoteKind::TableRemoved | NoteKind::ColumnRemoved => false,
            NoteKind::TableUnrecorded => is_wanted(&note.table),
            _ => !note.is_reversible(),
        });
        if let Some(note) = note {
            return Some(note.predicate());
        }
        if let Some(restore) = self.restore.filter(|restore| *restore > write.id) {
            return Some(format!("precedes the restore of the whole database in write {restore}"));
        }
        if write.has_note(NoteKind::SchemaChanged) && !write.lacks_definitions() {
            // Any further obstacle depends on the net effect.
            return None;
        }
        if tables.is_empty() && write.row_bytes() > UNDO_BYTES_MAX {
            return Some(format!("is too large: an undo holds {} MiB", UNDO_BYTES_MAX >> 20));
        }
        if tables.is_empty() && write.row_count() == 0 && write.notes.is_empty() {
            return Some("changed only a full-text index, whose text is not recorded".to_owned());
        }
        let vacuum = self.vacuum.filter(|vacuum| *vacuum > write.id)?;
        let is_dropped = |name: &str| {
            write.notes.iter().any(|note| note.definition.is_some() && note.table == name)
        };
        let table = write.described_tables().ok()?.into_iter().find(|table| {
            table.primary_key.is_empty() && is_wanted(&table.name) && !is_dropped(&table.name)
        })?;
        Some(renumbered(&table.name, vacuum))
    }
}

/// The obstacle of a write whose rows only their row IDs identify.
pub(crate) fn renumbered(table: &str, vacuum: WriteId) -> String {
    format!(
        "changed rows of {table} without a primary key, which the VACUUM in write {vacuum} may have renumbered"
    )
}
