//! Reads the rows that the hook does not report: of `CREATE TABLE … AS`, and of `DROP COLUMN`.

use std::sync::Arc;

use rq_history::row::{Cell, Change, Operation, Table};
use rq_sql::{ValueRef, frozen::quoting::quote_identifier};
use rusqlite::Connection;

use super::{
    HistoryRecorder, RecordedTable,
    catalog::{Catalog, TableKind},
};
use crate::statement::prepared::PreparedStatement;

impl HistoryRecorder {
    /// Records the values of a column that is about to be dropped, or else all rows as inserted.
    pub(super) fn scan_table(
        &mut self,
        connection: &Connection,
        name: &str,
        dropped_column: Option<&str>,
    ) {
        let TableKind::Ordinary(layout) = Catalog::of(connection).kind(name) else { return };
        let dropped = dropped_column.and_then(|name| layout.table.column(name));
        let is_dropped_column = dropped_column.is_some();
        if is_dropped_column
            && dropped.is_none_or(|column| layout.table.columns[column].is_generated)
        {
            return;
        }
        let description = layout.table.description();
        let recorded = Arc::new(RecordedTable { layout, description, is_dropped_column });
        if self.add_all_rows(connection, &recorded, dropped).is_none() {
            self.fail();
        }
    }

    /// Returns `None` after a failure.
    fn add_all_rows(
        &mut self,
        connection: &Connection,
        recorded: &Arc<RecordedTable>,
        dropped: Option<usize>,
    ) -> Option<()> {
        let table = &recorded.layout.table;
        let is_wanted = |column: &usize| {
            dropped.is_none_or(|dropped| dropped == *column)
                || table.primary_key.is_empty()
                || table.identifies_rows(*column)
        };
        let columns: Vec<_> = (0..table.columns.len()).filter(is_wanted).collect();
        let mut rows =
            PreparedStatement::internal(connection, &select_all(table, &columns)).ok()?;
        let operation = if dropped.is_some() { Operation::Update } else { Operation::Insert };
        let position = self.current.position(recorded, &[]);
        while !self.current.is_too_large && rows.step().ok()? {
            let cell = |(number, &column): (usize, &usize)| {
                let before = rows.value(number);
                Cell {
                    column,
                    before,
                    after: if Some(column) == dropped { ValueRef::Null } else { before },
                }
            };
            let cells: Vec<_> = columns.iter().enumerate().map(cell).collect();
            // A NULL is no loss, but tells the row from later ones, which get the column's default.
            if dropped.is_none() || cells.iter().any(Cell::differs) {
                self.current.count(recorded, operation);
            }
            self.current
                .add_change(self.sink.as_deref()?, &Change { table: position, operation, cells })
                .ok()?;
        }
        Some(())
    }
}

/// A query for some columns of all rows.
pub(crate) fn select_all(table: &Table, columns: &[usize]) -> String {
    let names: Vec<_> =
        columns.iter().map(|column| quote_identifier(&table.columns[*column].name)).collect();
    format!("SELECT {} FROM main.{} NOT INDEXED", names.join(", "), quote_identifier(&table.name))
}
