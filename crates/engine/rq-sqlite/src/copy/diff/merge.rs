//! Matches the rows of two tables by reading both in the order of a key.

use std::{cmp::Ordering, io};

use rq_history::{
    document::{RowDocument, RowValues, to_json},
    row::is_identical,
};
use rq_sql::{ValueRef, quote_identifier};

use super::{
    Comparison, DiffError,
    file::{DatabaseFile, Table, position},
};
use crate::statement::prepared::PreparedStatement;

/// Two versions of a table, and how their rows are matched. A version is missing if the table was created or dropped.
pub(super) struct TablePair<'a> {
    comparison: &'a Comparison,
    tables: [Option<&'a Table>; 2],
    /// For each side, the columns of the key. Without any, rows are matched by row ID.
    pub(super) keys: [Vec<String>; 2],
    matching: Matching,
    reads_only_key: bool,
    /// The positions on each side of the columns that both have.
    common: Vec<[usize; 2]>,
}

/// When two rows are the same row.
#[derive(Clone, Copy, PartialEq)]
pub(super) enum Matching {
    /// The keys are equal.
    Exact,
    /// The keys are equal as a migration may have converted them: `'1'` matches `1`, and NULL
    /// matches NULL.
    Converted,
    /// The rows have the same position in the order of their keys.
    Position,
}

/// A cursor, whose values are the key, the row ID and the columns.
pub(super) struct Row<'a> {
    statement: PreparedStatement,
    file: &'a DatabaseFile,
    pub(super) table: &'a Table,
    pub(super) key: &'a [String],
}

impl<'a> TablePair<'a> {
    /// Matches by a primary key whose columns both sides have, and otherwise by row ID.
    pub(super) fn new(
        comparison: &'a Comparison,
        before: Option<&'a Table>,
        after: Option<&'a Table>,
    ) -> Self {
        let tables = [before, after];
        let mut keys = tables.map(|table| {
            table.map(|table| table.definition.primary_key.clone()).unwrap_or_default()
        });
        let mut common = Vec::new();
        if let [Some(before), Some(after)] = tables {
            match keys
                .iter()
                .find(|key| !key.is_empty() && before.has_columns(key) && after.has_columns(key))
            {
                Some(key) => keys = [key.clone(), key.clone()],
                // The columns of the key were renamed.
                None if keys[0].len() == keys[1].len() => {}
                None => keys = Default::default(),
            }
            let columns = before.columns.iter().enumerate();
            common.extend(
                columns.filter_map(|(old, name)| Some([old, position(&after.columns, name)?])),
            );
        }
        Self { comparison, tables, keys, matching: Matching::Exact, reads_only_key: false, common }
    }

    /// The same tables with another way to match their rows.
    pub(super) fn matched_by(&self, matching: Matching, keys: [Vec<String>; 2]) -> Self {
        Self { keys, matching, common: self.common.clone(), ..*self }
    }

    pub(super) fn name(&self) -> &str {
        self.tables[1].or(self.tables[0]).map_or("", |table| &table.name)
    }

    /// Counts the old rows that no new row matches in these columns, whatever their types.
    pub(super) fn count_missing(&self, keys: [Vec<String>; 2]) -> Result<u64, DiffError> {
        let mut missing = 0;
        let pair = Self { reads_only_key: true, ..self.matched_by(Matching::Converted, keys) };
        pair.each_row(|_, after| {
            missing += u64::from(after.is_none());
            Ok(())
        })?;
        Ok(missing)
    }

    /// Passes the old and the new version of each row that differs.
    pub(super) fn each_difference(
        &self,
        mut visit: impl FnMut(Option<&Row<'_>>, Option<&Row<'_>>) -> io::Result<()>,
    ) -> Result<(), DiffError> {
        self.each_row(|old, new| match (old, new) {
            (Some(old), Some(new)) if self.changed_columns(old, new).next().is_none() => Ok(()),
            _ => visit(old, new),
        })
    }

    /// Passes the old and the new version of every row.
    pub(super) fn each_row(
        &self,
        mut visit: impl FnMut(Option<&Row<'_>>, Option<&Row<'_>>) -> io::Result<()>,
    ) -> Result<(), DiffError> {
        let (mut before, mut after) = (
            self.first_row(0, &self.comparison.before)?,
            self.first_row(1, &self.comparison.after)?,
        );
        loop {
            let order = match (&before, &after) {
                (None, None) => return Ok(()),
                (Some(_), None) => Ordering::Less,
                (None, Some(_)) => Ordering::Greater,
                _ if self.matching == Matching::Position => Ordering::Equal,
                (Some(before), Some(after)) => self.compare_keys(before, after),
            };
            let (old, new) = (
                before.as_ref().filter(|_| order.is_le()),
                after.as_ref().filter(|_| order.is_ge()),
            );
            visit(old, new)?;
            if order.is_le() {
                advance(&mut before)?;
            }
            if order.is_ge() {
                advance(&mut after)?;
            }
        }
    }

    /// The positions on each side of the columns whose values differ.
    pub(super) fn changed_columns(
        &self,
        before: &Row<'_>,
        after: &Row<'_>,
    ) -> impl Iterator<Item = [usize; 2]> {
        self.common
            .iter()
            .copied()
            .filter(|[old, new]| !is_identical(before.column(*old), after.column(*new)))
    }

    /// Describes a row that differs. An update has only the changed columns.
    pub(super) fn document(
        &self,
        before: Option<&Row<'_>>,
        after: Option<&Row<'_>>,
    ) -> RowDocument {
        let key = after.or(before).map(Row::identity).unwrap_or_default();
        let values = |side: usize, row: &Row<'_>| -> RowValues {
            match before.zip(after) {
                Some((before, after)) => self
                    .changed_columns(before, after)
                    .map(|positions| {
                        (
                            after.table.columns[positions[1]].clone(),
                            to_json(row.column(positions[side])),
                        )
                    })
                    .collect(),
                None => {
                    row.cells().map(|(name, value)| (name.to_owned(), to_json(value))).collect()
                }
            }
        };
        RowDocument {
            table: self.name().to_owned(),
            key: key.into_iter().map(|(name, value)| (name.to_owned(), to_json(value))).collect(),
            before: before.map(|row| values(0, row)),
            after: after.map(|row| values(1, row)),
        }
    }

    fn first_row(&self, side: usize, file: &'a DatabaseFile) -> Result<Option<Row<'_>>, DiffError> {
        let Some(table) = self.tables[side] else { return Ok(None) };
        let key = &self.keys[side];
        let (mut values, mut order) = (Vec::new(), Vec::new());
        for mut value in key.iter().map(|name| quote_identifier(name)) {
            if self.matching == Matching::Converted {
                value = format!(
                    "iif({value} COLLATE BINARY = CAST({value} AS NUMERIC), CAST({value} AS NUMERIC), {value})"
                );
            }
            order.push(if file.is_utf8 {
                format!("{value} COLLATE BINARY")
            } else {
                // UTF-16 has another binary order.
                format!("typeof({value}) = 'blob', iif(typeof({value}) = 'text', utf8_bytes({value}), {value})")
            });
            values.push(value);
        }
        values.push(table.rowid.clone().unwrap_or_else(|| "NULL".to_owned()));
        order.extend(table.rowid.clone());
        values.extend(
            table
                .columns
                .iter()
                .filter(|_| !self.reads_only_key)
                .map(|name| quote_identifier(name)),
        );
        let order =
            if order.is_empty() { String::new() } else { format!("ORDER BY {}", order.join(", ")) };
        let sql =
            format!("SELECT {} FROM {} {order}", values.join(", "), quote_identifier(&table.name));
        let statement = PreparedStatement::internal(&file.connection, &sql)
            .map_err(|error| file.unreadable(table, error.message))?;
        let mut row = Some(Row { statement, file, table, key });
        advance(&mut row).map(|()| row)
    }

    fn compare_keys(&self, before: &Row<'_>, after: &Row<'_>) -> Ordering {
        let mut needs_rowid = before.key.is_empty();
        for part in 0..before.key.len() {
            let value = before.statement.value(part);
            match compare_values(value, after.statement.value(part)) {
                Ordering::Equal => {
                    needs_rowid |= value == ValueRef::Null && self.matching == Matching::Exact;
                }
                order => return order,
            }
        }
        if needs_rowid { compare_values(before.rowid(), after.rowid()) } else { Ordering::Equal }
    }
}

impl Row<'_> {
    pub(super) fn column(&self, position: usize) -> ValueRef<'_> {
        self.statement.value(self.key.len() + 1 + position)
    }

    pub(super) fn cells(&self) -> impl Iterator<Item = (&str, ValueRef<'_>)> {
        self.table
            .columns
            .iter()
            .enumerate()
            .map(|(position, name)| (name.as_str(), self.column(position)))
    }

    /// The key, or the row ID if the key is absent or NULL.
    pub(super) fn identity(&self) -> Vec<(&str, ValueRef<'_>)> {
        let key: Vec<_> = self
            .key
            .iter()
            .enumerate()
            .map(|(part, name)| (name.as_str(), self.statement.value(part)))
            .collect();
        match &self.table.rowid {
            Some(name)
                if key.is_empty() || key.iter().any(|(_, value)| *value == ValueRef::Null) =>
            {
                vec![(name, self.rowid())]
            }
            _ => key,
        }
    }

    pub(super) fn rowid(&self) -> ValueRef<'_> {
        self.statement.value(self.key.len())
    }
}

fn advance(cursor: &mut Option<Row<'_>>) -> Result<(), DiffError> {
    if let Some(row) = cursor
        && !row.statement.step().map_err(|error| row.file.unreadable(row.table, error.message))?
    {
        *cursor = None;
    }
    Ok(())
}

/// The order of SQLite under the collation `BINARY`.
#[expect(
    clippy::cast_possible_truncation,
    reason = "the cast matters only for a real that is a whole number within range"
)]
fn compare_values(left: ValueRef<'_>, right: ValueRef<'_>) -> Ordering {
    use ValueRef::{Blob, Integer, Null, Real, Text};
    let rank = |value| match value {
        Null => 0,
        Integer(_) | Real(_) => 1,
        Text(_) => 2,
        Blob(_) => 3,
    };
    match (left, right) {
        (Integer(left), Integer(right)) => left.cmp(&right),
        (Real(left), Real(right)) => left.partial_cmp(&right).unwrap_or(Ordering::Equal),
        (Integer(integer), Real(real)) => compare_values(Real(integer as f64), right)
            .then(i128::from(integer).cmp(&(real as i128))),
        (Real(_), Integer(_)) => compare_values(right, left).reverse(),
        (Text(left), Text(right)) | (Blob(left), Blob(right)) => left.cmp(right),
        _ => rank(left).cmp(&rank(right)),
    }
}
