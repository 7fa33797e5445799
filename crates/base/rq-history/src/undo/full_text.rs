//! Decides which documents of an external-content full-text index an undo must index again.
//!
//! Removing a document needs the text that was indexed, and any other text corrupts the index. So a document is touched
//! only if the index is known to have followed its row: a chosen or a later write has indexed or removed it. A rebuild
//! would not do, because it would index the rows that triggers have left out.

use std::collections::BTreeMap;

use rq_sql::ValueRef;

use super::{
    conflicts::Conflicts,
    entry::{ExternalIndex, IndexUpdate, Membership},
    index_triggers::Indexing,
    schema::Schema,
};
use crate::row::{Change, Operation, Side};

/// What the history says about the documents of one index.
#[derive(Debug)]
pub(super) struct IndexHistory {
    pub(super) index: ExternalIndex,
    /// The table and the column with the IDs of the documents; `None` if the content is a view.
    id_column: Option<(usize, usize)>,
    documents: BTreeMap<i64, Document>,
    indexing: Indexing,
}

#[derive(Debug, Default)]
struct Document {
    /// The last chosen change of the document's row.
    change: Option<usize>,
    /// Whether the document was indexed before and after the chosen writes, if they touched the index.
    indexed: Option<(bool, bool)>,
    is_touched_later: bool,
    /// Whether the last chosen change has removed the document's row.
    is_deleted: bool,
}

impl IndexHistory {
    pub(super) fn new(index: ExternalIndex, schema: &Schema) -> Self {
        let id_column = schema.table(&index.content).and_then(|position| {
            let table = &schema.tables[position];
            let rowid = if table.has_hidden_rowid { Some(&0) } else { table.primary_key.first() };
            Some((
                position,
                table.column(&index.id_column).or(rowid.map(|column| *column as usize))?,
            ))
        });
        Self {
            indexing: Indexing::of(&index.name, &schema.triggers),
            index,
            id_column,
            documents: BTreeMap::new(),
        }
    }

    /// Adds a chosen change of any table.
    pub(super) fn add_row(&mut self, number: usize, change: &Change<'_>) {
        let Some((_, column)) = self.id_column.filter(|(table, _)| *table == change.table) else {
            return;
        };
        for side in [Side::Before, Side::After] {
            if let Some(ValueRef::Integer(id)) = change.value(column, side) {
                let document = self.documents.entry(id).or_default();
                document.change = Some(number);
                document.is_deleted = side == Side::Before;
            }
        }
    }

    /// Adds a change of the index itself.
    pub(super) fn add_document(&mut self, change: &Change<'_>, is_chosen: bool) {
        let Some(ValueRef::Integer(id)) = change.cell(0).map(|cell| cell.before) else { return };
        if is_chosen {
            let document = self.documents.entry(id).or_default();
            let before = document
                .indexed
                .map_or(change.operation != Operation::Insert, |(before, _)| before);
            document.indexed = Some((before, change.operation != Operation::Delete));
        } else if let Some(document) = self.documents.get_mut(&id) {
            document.is_touched_later = true;
        }
    }

    /// Whether the index follows the reverted rows with a text that the undo cannot compute. A view can compute it.
    pub(super) fn needs_computed_text(&self) -> bool {
        self.indexing == Indexing::ComputedText
            && self.id_column.is_some()
            && self.documents.values().any(|document| {
                document.indexed.is_some() || document.is_touched_later || document.is_deleted
            })
    }

    /// Handles the rows that were deleted without a change to the index, which may have been created since. Returns
    /// whether the triggers leave it open if they belong in the index.
    pub(super) fn adopt_deleted_rows(&mut self) -> bool {
        let mut unknown = self
            .documents
            .values_mut()
            .filter(|document| document.is_deleted && document.indexed.is_none());
        if self.indexing != Indexing::AllRows {
            return unknown.next().is_some();
        }
        unknown.for_each(|document| document.indexed = Some((true, false)));
        false
    }

    pub(super) fn update(&self, conflicts: &Conflicts, is_whole: bool) -> Option<IndexUpdate> {
        let mut update = IndexUpdate { index: self.index.clone(), ..IndexUpdate::default() };
        for (id, document) in &self.documents {
            let membership = match (document.change, document.indexed) {
                (Some(change), _) if conflicts.is_skipped(change) => continue,
                (_, None) if !document.is_touched_later => continue,
                (_, Some((true, false))) => Membership::Present,
                // A document whose row is unknown may belong to a change that stays.
                (change, Some((false, true))) if change.is_some() || is_whole => Membership::Absent,
                _ => Membership::Unchanged,
            };
            update.documents.push(*id);
            update.memberships.push(membership.into());
        }
        (!update.documents.is_empty()).then_some(update)
    }
}
