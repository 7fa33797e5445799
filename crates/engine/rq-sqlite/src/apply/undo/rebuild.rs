//! Copies a table's rows into its old definition, and makes the undo's changes on the way.
//!
//! The unchanged rows go first. So a violated constraint is blamed on a change if there is one,
//! and the planner can skip that change.

use std::collections::{BTreeMap, HashMap};

use rq_history::row::{Cell, Change, KeyHash, Operation, Side, Table};
use rq_sql::{ValueRef, frozen::quoting::quote_identifier};
use rq_undo::plan::{Misfit, TableCopy, TrialResult, UndoEntry};
use rusqlite::ffi;

use super::{compile, malformed, query};
use crate::{
    apply::history::{
        catalog::{Catalog, TableKind},
        scan::select_all,
    },
    apply::session::WriterConnection,
    error::SqliteError,
    statement::prepared::PreparedStatement,
};

/// How many rows that do not fit are reported.
const MISFITS_MAX: usize = 10;
/// How many compiled statements are kept. Rows can omit any subset of the dropped columns.
const STATEMENTS_MAX: usize = 256;

/// A value for each column, or `None` for its default.
type Row<'a> = Vec<Option<ValueRef<'a>>>;

/// Encoded changes of one table, found by the keys of their rows.
struct ChangeIndex<'a> {
    bytes: &'a [u8],
    tables: &'a [Table],
    /// The position and the offset of each update and deletion.
    by_key: HashMap<KeyHash, [u32; 2]>,
    inserts: Vec<[u32; 2]>,
}

/// Inserts rows into the rebuilt table.
struct Inserter<'a> {
    table: &'a Table,
    /// The columns whose affinity differs from that of their source.
    converting_columns: Vec<usize>,
    /// The statements by the columns that have a value.
    statements: BTreeMap<Vec<bool>, PreparedStatement>,
    /// No row asks for a hidden row ID above this one.
    highest_rowid: i64,
}

pub(super) fn copy_rows(
    session: &mut WriterConnection,
    copy: &TableCopy,
    undo: &UndoEntry,
    failures_max: usize,
    result: &mut TrialResult,
) -> Result<(), SqliteError> {
    let table = &copy.table;
    let (source, columns, sources) = source_columns(session, copy)?;
    let mut inserter = Inserter::new(session, copy, &source, columns.iter().zip(&sources))?;
    let restored = ChangeIndex::new(&copy.restored_values, std::slice::from_ref(table), table)?;
    let mut changes = ChangeIndex::new(&undo.rows, &undo.tables, table)?;
    for copies_changed_rows in [false, true] {
        if !copy.source.keeps_rows || (copies_changed_rows && changes.by_key.is_empty()) {
            break;
        }
        let mut rows = compile(session, &select_all(&source, &sources))?;
        while result.misfits.len() < MISFITS_MAX
            && result.failures.len() < failures_max
            && rows.step()?
        {
            let cells = columns
                .iter()
                .enumerate()
                .map(|(number, column)| Cell::unchanged(*column, rows.value(number)));
            let current = Change { table: 0, operation: Operation::Update, cells: cells.collect() };
            let key = key_hash(table, &current);
            let mut change = None;
            if copies_changed_rows {
                change = changes.by_key.remove(&key).map(|place| changes.get(place));
                if change.as_ref().is_none_or(|(_, change)| change.operation == Operation::Delete) {
                    continue;
                }
            } else if changes.by_key.contains_key(&key) {
                continue;
            }
            let values = restored.by_key.get(&key).map(|place| restored.get(*place));
            let layers = values.iter().chain(&change).map(|(_, change)| change);
            let Err(reason) =
                inserter.insert(session, overlay(table, [&current].into_iter().chain(layers)))?
            else {
                continue;
            };
            if let Some((position, _)) = change {
                result.failures.push((position, reason));
            } else {
                let key = table.key(&current, Side::Before).unwrap_or_default();
                let key =
                    key.into_iter().map(|(column, value)| (column, value.to_owned())).collect();
                result.misfits.push(Misfit { table: table.name.clone(), key, write: None, reason });
            }
        }
    }
    for place in &changes.inserts {
        let (position, change) = changes.get(*place);
        if result.misfits.is_empty()
            && result.failures.len() < failures_max
            && let Err(reason) = inserter.insert(session, overlay(table, [&change]))?
        {
            result.failures.push((position, reason));
        }
    }
    let missing = changes.by_key.values().take(failures_max);
    result.failures.extend(
        missing.map(|[position, _]| (*position as usize, "the row no longer exists".to_owned())),
    );
    Ok(())
}

/// The source table, the columns that are copied, and the position of each in the source.
fn source_columns(
    session: &WriterConnection,
    copy: &TableCopy,
) -> Result<(Table, Vec<usize>, Vec<usize>), SqliteError> {
    let TableKind::Ordinary(source) = Catalog::of(session.connection()).kind(&copy.source.table)
    else {
        return Err(malformed("a rebuilt table has no source"));
    };
    let numbers = &copy.source.columns;
    if numbers.is_empty()
        || numbers.len() != copy.table.columns.len()
        || numbers.iter().any(|number| *number as usize > source.table.columns.len())
    {
        return Err(malformed("a rebuilt table has other columns than its source"));
    }
    let pairs = numbers.iter().enumerate().filter(|(_, number)| **number > 0);
    let (columns, sources) = pairs.map(|(column, number)| (column, *number as usize - 1)).unzip();
    Ok((source.table, columns, sources))
}

/// Builds a row from the new values of changes, of which the last counts.
fn overlay<'a>(table: &Table, changes: impl IntoIterator<Item = &'a Change<'a>>) -> Row<'a> {
    let mut row = vec![None; table.columns.len()];
    for cell in changes.into_iter().flat_map(|change| &change.cells) {
        row[cell.column] = Some(cell.after);
    }
    row
}

fn key_hash(table: &Table, change: &Change<'_>) -> KeyHash {
    let key = table.key(change, Side::Before).unwrap_or_default();
    KeyHash::new(key.first().map_or(0, |(column, _)| *column), key.iter().map(|(_, value)| *value))
}

impl<'a> ChangeIndex<'a> {
    fn new(bytes: &'a [u8], tables: &'a [Table], table: &Table) -> Result<Self, SqliteError> {
        let mut index = Self { bytes, tables, by_key: HashMap::new(), inserts: Vec::new() };
        let Some(wanted) = tables.iter().position(|other| other == table) else { return Ok(index) };
        let (mut rest, mut position) = (bytes, 0);
        while !rest.is_empty() {
            let offset = u32::try_from(bytes.len() - rest.len())
                .map_err(|_| malformed("it is too large"))?;
            let change =
                Change::decode(&mut rest, tables).map_err(|error| malformed(&error.to_string()))?;
            if change.table == wanted && change.operation == Operation::Insert {
                index.inserts.push([position, offset]);
            } else if change.table == wanted {
                index.by_key.insert(key_hash(table, &change), [position, offset]);
            }
            position += 1;
        }
        // The entry lists the newest change first, but ascending keys fill the pages better.
        index.inserts.reverse();
        Ok(index)
    }

    fn get(&self, [position, offset]: [u32; 2]) -> (usize, Change<'a>) {
        let change = Change::decode(&mut &self.bytes[offset as usize..], self.tables);
        (position as usize, change.expect("the change was decoded before"))
    }
}

impl<'a> Inserter<'a> {
    fn new(
        session: &mut WriterConnection,
        copy: &'a TableCopy,
        source: &Table,
        pairs: impl Iterator<Item = (&'a usize, &'a usize)>,
    ) -> Result<Self, SqliteError> {
        let table = &copy.table;
        let converting = pairs.filter(|(column, origin)| {
            table.columns[**column].affinity != source.columns[**origin].affinity
        });
        let mut highest_rowid = copy.highest_rowid;
        if source.has_hidden_rowid {
            let [rowid, name] =
                [&source.columns[0].name, &source.name].map(|name| quote_identifier(name));
            let mut highest = compile(session, &format!("SELECT max({rowid}) FROM main.{name}"))?;
            if highest.step()?
                && let ValueRef::Integer(rowid) = highest.value(0)
            {
                highest_rowid = highest_rowid.max(rowid);
            }
        }
        let converting_columns = converting.map(|(column, _)| *column).collect();
        Ok(Self { table, converting_columns, statements: BTreeMap::new(), highest_rowid })
    }

    /// Inserts a row, under a new hidden row ID if its own is taken. The inner error says why the
    /// row does not fit.
    fn insert(
        &mut self,
        session: &mut WriterConnection,
        mut row: Row<'_>,
    ) -> Result<Result<(), String>, SqliteError> {
        if self.table.has_hidden_rowid && row[0].is_none() {
            row[0] = Some(self.next_rowid());
        }
        let mut outcome = self.run(session, &row);
        if outcome.as_ref().is_err_and(|error| error.code == ffi::SQLITE_CONSTRAINT_ROWID) {
            row[0] = Some(self.next_rowid());
            outcome = self.run(session, &row);
        }
        match outcome {
            Ok(None) => Ok(Ok(())),
            Ok(Some(column)) => Ok(Err(format!(
                "the old type of {} would change its value",
                self.table.columns[column].name
            ))),
            Err(error) if !error.is_local() && session.is_in_transaction() => {
                Ok(Err(error.message))
            }
            Err(error) => Err(error),
        }
    }

    fn next_rowid(&mut self) -> ValueRef<'static> {
        self.highest_rowid = self.highest_rowid.wrapping_add(1);
        ValueRef::Integer(self.highest_rowid)
    }

    /// Returns the first column whose affinity has changed a value.
    fn run(
        &mut self,
        session: &mut WriterConnection,
        row: &Row<'_>,
    ) -> Result<Option<usize>, SqliteError> {
        let present: Vec<_> = row.iter().map(Option::is_some).collect();
        if !self.statements.contains_key(&present) {
            if self.statements.len() >= STATEMENTS_MAX {
                self.statements.clear();
            }
            let statement = compile(session, &self.insert_statement(&present))?;
            self.statements.insert(present.clone(), statement);
        }
        let statement = self.statements.get_mut(&present).expect("the statement is cached");
        // SQLite chooses random row IDs once the highest possible one is taken.
        let lacks_key = self.table.primary_key.iter().any(|column| {
            row.get(*column as usize).copied().flatten().is_none_or(|value| value == ValueRef::Null)
        });
        let _random = lacks_key.then(|| session.make_random_deterministic());
        let changed = query(statement, row.iter().flatten().copied(), |checks| {
            (0..checks.column_count()).find_map(|check| match checks.value(check) {
                ValueRef::Integer(column) => usize::try_from(column).ok(),
                _ => None,
            })
        })?;
        Ok(changed.flatten())
    }

    /// A converted value counts as unchanged if it is the same number, or has the same text.
    fn insert_statement(&self, present: &[bool]) -> String {
        let (mut names, mut checks) = (Vec::new(), Vec::new());
        for column in (0..present.len()).filter(|column| present[*column]) {
            let (name, slot) =
                (quote_identifier(&self.table.columns[column].name), names.len() + 1);
            if self.converting_columns.contains(&column) {
                checks.push(format!(
                    "iif(+{name} IS ?{slot} OR CAST({name} AS TEXT) IS CAST(?{slot} AS TEXT), NULL, {column})"
                ));
            }
            names.push(name);
        }
        let (table, slots) =
            (quote_identifier(&self.table.name), vec!["?"; names.len()].join(", "));
        let returning = if checks.is_empty() {
            String::new()
        } else {
            format!(" RETURNING {}", checks.join(", "))
        };
        format!(
            "INSERT OR ABORT INTO main.{table} ({}) VALUES ({slots}){returning}",
            names.join(", ")
        )
    }
}
