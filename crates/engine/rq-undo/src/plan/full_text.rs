//! Decides which documents of an external-content full-text index an undo must index again.
//!
//! Removing a document needs the text that was indexed, and any other text corrupts the index. So a document is touched
//! only if the index is known to have followed its row: a chosen or a later write has indexed or removed it. A rebuild
//! would not do, because it would index the rows that triggers have left out.

use std::collections::BTreeMap;

use rq_history::row::{Change, Operation, Side};
use rq_sql::{ValueRef, schema::SchemaObject};

use super::{
    conflicts::Conflicts,
    entry::{ExternalIndex, IndexUpdate, Membership},
    index_triggers::Indexing,
    schema::Schema,
};

/// What the history says about the documents of one index.
#[derive(Debug)]
pub(super) struct IndexHistory {
    pub(super) index: ExternalIndex,
    /// The table and the column with the IDs of the documents; `None` if the content is a view.
    pub(super) id_column: Option<(usize, usize)>,
    documents: BTreeMap<i64, Document>,
    pub(super) indexing: Indexing,
    /// The columns of the content that decide whether a row is indexed.
    condition_columns: Vec<usize>,
}

#[derive(Debug, Default)]
#[expect(clippy::struct_excessive_bools, reason = "the facts are independent of each other")]
struct Document {
    /// The last chosen change of the document's row.
    change: Option<usize>,
    /// Whether the document was indexed before and after the chosen writes, if they touched the index.
    indexed: Option<(bool, bool)>,
    is_touched_later: bool,
    /// Whether the last chosen change has removed the document's row.
    is_deleted: bool,
    /// Whether a chosen change has set a column of the triggers' condition.
    has_reverted_condition: bool,
    /// Whether a change that stays has set such a column.
    has_staying_condition: bool,
}

impl IndexHistory {
    pub(super) fn new(index: ExternalIndex, schema: &Schema, objects: &[SchemaObject]) -> Self {
        let id_column = schema.table(&index.content).and_then(|position| {
            let table = &schema.tables[position];
            let rowid = if table.has_hidden_rowid { Some(&0) } else { table.primary_key.first() };
            Some((
                position,
                table.column(&index.id_column).or(rowid.map(|column| *column as usize))?,
            ))
        });
        let (indexing, names) = Indexing::of(&index, objects);
        let content = id_column.map(|(table, _)| &schema.tables[table]);
        Self {
            indexing,
            condition_columns: names.iter().filter_map(|name| content?.column(name)).collect(),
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
        let sets_condition = self.sets_condition(change);
        for side in [Side::Before, Side::After] {
            if let Some(ValueRef::Integer(id)) = change.value(column, side) {
                let document = self.documents.entry(id).or_default();
                document.change = Some(number);
                document.has_reverted_condition |= sets_condition;
                document.is_deleted = side == Side::Before;
            }
        }
    }

    /// Adds a change of any table that stays.
    pub(super) fn add_staying_row(&mut self, change: &Change<'_>) {
        if let Some((_, column)) = self.id_column.filter(|(table, _)| *table == change.table)
            && self.sets_condition(change)
            && let Some(ValueRef::Integer(id)) = change.value(column, Side::After)
        {
            self.documents.entry(id).or_default().has_staying_condition = true;
        }
    }

    fn sets_condition(&self, change: &Change<'_>) -> bool {
        change
            .cells
            .iter()
            .any(|cell| cell.differs() && self.condition_columns.contains(&cell.column))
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
            document.is_touched_later |= document.change.is_some();
        }
    }

    pub(super) fn document_count(&self) -> usize {
        self.documents.len()
    }

    /// Whether the chosen writes have changed the index.
    pub(super) fn is_changed(&self) -> bool {
        self.documents.values().any(|document| document.indexed.is_some())
    }

    /// Why the undo cannot do the work of the triggers.
    pub(super) fn obstacle(&self, conflicts: &Conflicts) -> Option<&'static str> {
        let mut reverted = self
            .documents
            .values()
            .filter(|document| document.change.is_none_or(|change| !conflicts.is_skipped(change)));
        if self.indexing == Indexing::Unproven {
            let is_affected = |document: &Document| {
                document.indexed.is_some() || document.is_touched_later || document.is_deleted
            };
            return reverted.any(is_affected).then_some("its triggers compute the text");
        }
        reverted
            .any(|document| document.has_reverted_condition && document.has_staying_condition)
            .then_some("a later change also decides which rows its triggers index")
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
