//! Makes the changes of an undo, each only if its row has the expected values.

use std::collections::{BTreeMap, btree_map::Entry};

use rq_history::row::{Cell, Change, Column, Operation, RowKey, Side, Table, is_identical};
use rq_sql::{ValueRef, frozen::quoting::quote_identifier};
use rq_undo::plan::UndoEntry;
use rusqlite::ffi;

use super::{compile, execute, malformed, query};
use crate::{
    apply::session::WriterConnection, entry::Budget, error::SqliteError,
    statement::prepared::PreparedStatement,
};

/// How many pairs of compiled statements are kept. Updates can differ in any subset of the columns.
const SHAPES_MAX: usize = 256;

/// The restored rows of one table whose hidden row IDs were taken: the table, and the new ID for each old one.
pub(super) type MovedRows<'a> = (&'a Table, BTreeMap<i64, i64>);

/// The statements for all changes with the same table, operation and columns.
struct ChangeStatements {
    /// Reads the columns of the change; for an insert, the highest row ID.
    read: PreparedStatement,
    write: PreparedStatement,
}

/// Applies changes with cached statements.
pub(super) struct RowWriter<'a> {
    undo: &'a UndoEntry,
    statements: BTreeMap<Vec<usize>, ChangeStatements>,
    moved: Vec<MovedRows<'a>>,
    /// What is left of the budget, if the undo has one.
    budget: Option<Budget>,
}

impl<'a> RowWriter<'a> {
    pub(super) fn new(undo: &'a UndoEntry, budget: Option<Budget>) -> Self {
        let moved = undo.tables.iter().map(|table| (table, BTreeMap::new())).collect();
        Self { undo, statements: BTreeMap::new(), moved, budget }
    }

    pub(super) fn finish(self) -> Vec<MovedRows<'a>> {
        self.moved
    }

    /// Applies a change. The inner error says why the row is in conflict.
    pub(super) fn apply(
        &mut self,
        session: &mut WriterConnection,
        change: &Change<'_>,
    ) -> Result<Result<(), String>, SqliteError> {
        let table = &self.undo.tables[change.table];
        let side = if change.operation == Operation::Insert { Side::After } else { Side::Before };
        let key = table.key(change, side).ok_or_else(|| malformed("a row has no key"))?;
        let header = [change.table, change.operation as usize, key[0].0];
        let columns = change.cells.iter().map(|cell| 2 * cell.column + usize::from(cell.differs()));
        if self.statements.len() >= SHAPES_MAX {
            self.statements.clear();
        }
        let statements = match self.statements.entry(header.into_iter().chain(columns).collect()) {
            Entry::Occupied(entry) => entry.into_mut(),
            Entry::Vacant(entry) => {
                entry.insert(ChangeStatements::new(session, table, change, &key)?)
            }
        };
        let mut write = |session: &WriterConnection| {
            if change.operation != Operation::Insert {
                return statements.compare_and_write(table, change, &key);
            }
            // SQLite chooses random row IDs once the highest possible one is taken.
            let _random = session.make_random_deterministic();
            let highest = self.undo.highest_rowids.get(change.table).copied().unwrap_or_default();
            statements.insert(change, highest, &mut self.moved[change.table]).map(Ok)
        };
        let result = match &mut self.budget {
            Some(budget) => session.within_budget(budget, write),
            None => write(session),
        };
        match result {
            Err(error) if !error.is_local() && session.is_in_transaction() => {
                Ok(Err(error.message))
            }
            result => result,
        }
    }
}

impl ChangeStatements {
    /// `OR ABORT` overrides a column's `ON CONFLICT REPLACE`, which would delete a later row.
    fn new(
        session: &mut WriterConnection,
        table: &Table,
        change: &Change<'_>,
        key: &RowKey<'_>,
    ) -> Result<Self, SqliteError> {
        let name = format!("main.{}", quote_identifier(&table.name));
        let name_of = |cell: &Cell<'_>| quote_identifier(&table.columns[cell.column].name);
        let columns = change.cells.iter().map(name_of).collect::<Vec<_>>().join(", ");
        let condition = key_condition(table, key);
        let mut read = format!("SELECT {columns} FROM {name} WHERE {condition}");
        let write = match change.operation {
            Operation::Insert => {
                read =
                    format!("SELECT max({}) FROM {name}", quote_identifier(&table.columns[0].name));
                let slots = vec!["?"; change.cells.len()].join(", ");
                format!("INSERT OR ABORT INTO {name} ({columns}) VALUES ({slots})")
            }
            Operation::Update => {
                let changed = change.cells.iter().filter(|cell| cell.differs());
                let assignments: Vec<_> =
                    changed.map(|cell| format!("{} = ?", name_of(cell))).collect();
                format!("UPDATE OR ABORT {name} SET {} WHERE {condition}", assignments.join(", "))
            }
            Operation::Delete => format!("DELETE FROM {name} WHERE {condition}"),
        };
        Ok(Self { read: compile(session, &read)?, write: compile(session, &write)? })
    }

    /// Inserts a row. If its hidden row ID is taken and is not its key, the row gets an ID above `highest_rowid`.
    fn insert(
        &mut self,
        change: &Change<'_>,
        highest_rowid: i64,
        (table, moved): &mut MovedRows<'_>,
    ) -> Result<(), SqliteError> {
        let values = || change.cells.iter().map(|cell| cell.after);
        let error = match execute(&mut self.write, values()) {
            Err(error)
                if error.code == ffi::SQLITE_CONSTRAINT_ROWID
                    && !table.is_keyed_by_rowid(change) =>
            {
                error
            }
            result => return result.map(drop),
        };
        let integer = |value: ValueRef<'_>| {
            if let ValueRef::Integer(integer) = value { Some(integer) } else { None }
        };
        let highest = query(&mut self.read, [], |row| integer(row.value(0)))?.flatten();
        let new = highest.and_then(|highest| highest.max(highest_rowid).checked_add(1));
        let (old, new) = values().next().and_then(integer).zip(new).ok_or(error)?;
        execute(&mut self.write, [ValueRef::Integer(new)].into_iter().chain(values().skip(1)))?;
        moved.insert(old, new);
        Ok(())
    }

    fn compare_and_write(
        &mut self,
        table: &Table,
        change: &Change<'_>,
        key: &RowKey<'_>,
    ) -> Result<Result<(), String>, SqliteError> {
        let key_values = || key.iter().map(|(_, value)| *value);
        let first_mismatch = |row: &PreparedStatement| {
            change.cells.iter().enumerate().find_map(|(position, cell)| {
                let is_expected = table.is_hidden_rowid(cell.column)
                    || is_identical(row.value(position), cell.before);
                (!is_expected).then_some(&table.columns[cell.column].name)
            })
        };
        match query(&mut self.read, key_values(), first_mismatch)? {
            None => Ok(Err("the row no longer exists".to_owned())),
            Some(Some(column)) => {
                Ok(Err(format!("{column} no longer has the value that the write left")))
            }
            Some(None) => {
                let new_values =
                    change.cells.iter().filter(|cell| cell.differs()).map(|cell| cell.after);
                execute(&mut self.write, new_values.chain(key_values())).map(|_| Ok(()))
            }
        }
    }
}

/// The condition that finds a row by its key, with one parameter for each part.
pub(super) fn key_condition(table: &Table, key: &RowKey<'_>) -> String {
    equality(key.iter().map(|(column, _)| (&table.columns[*column], &table.columns[*column])))
}

/// A condition that compares the first column of each pair with a parameter, in the collation of the second.
pub(super) fn equality<'a>(pairs: impl Iterator<Item = (&'a Column, &'a Column)>) -> String {
    let terms = pairs.map(|(column, model)| {
        let collation = if model.collation.is_empty() { "BINARY" } else { &model.collation };
        format!("{} = ? COLLATE {}", quote_identifier(&column.name), quote_identifier(collation))
    });
    terms.collect::<Vec<_>>().join(" AND ")
}
