//! Finds a recorded table in the current schema, by its name and those of its columns.

use rq_history::{
    WriteId,
    row::{Change, Operation, Table},
};

use super::schema::Schema;

/// How another table has taken a table's name.
#[derive(Clone, Copy, Debug)]
pub(super) enum Replacement {
    /// A chosen write has dropped the table, so later rows under its name belong to another one.
    Unrelated,
    /// A later write has removed the table, as a rebuild does. The first write that inserts rows has copied them back.
    Rebuilt { removal: WriteId, copy: Option<WriteId> },
}

impl Replacement {
    /// Whether a change only moves a row between tables, or concerns another table. Rules 5 and 6 still apply.
    pub(super) fn explains(&mut self, write: WriteId, operation: Operation) -> bool {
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
pub(super) struct Mapping {
    pub(super) table: usize,
    pub(super) columns: Vec<Option<usize>>,
    pub(super) has_same_key: bool,
}

impl Mapping {
    pub(super) fn new(recorded: &Table, schema: &Schema) -> Option<Self> {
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

    pub(super) fn apply(&self, change: &mut Change<'_>) {
        change.table = self.table;
        change.cells.retain_mut(|cell| {
            let Some(column) = self.columns[cell.column] else { return false };
            cell.column = column;
            true
        });
        change.cells.sort_by_key(|cell| cell.column);
        // During a migration, a column and its replacement can exist side by side.
        change.cells.dedup_by_key(|cell| cell.column);
    }
}
