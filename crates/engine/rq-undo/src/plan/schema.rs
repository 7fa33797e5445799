//! The current schema, and the keys and references that a change has under it.

use rq_history::{
    hash,
    row::{Change, Column, RowKey, Side, Table, encode_value},
};
use rq_sql::{ValueRef, schema::SchemaObject};

use super::entry::ExternalIndex;

/// The schema in which an undo changes the rows, with the tables that it creates or rolls back.
#[derive(Debug, Default)]
pub struct Schema {
    /// SQLite's schema version before the undo.
    pub version: i64,
    /// The tables whose rows can be recorded.
    pub tables: Vec<Table>,
    /// The declared foreign keys, enforced or not.
    pub foreign_keys: Vec<ForeignKey>,
    /// The external-content full-text indexes.
    pub indexes: Vec<ExternalIndex>,
    /// All definitions, before any of them is rolled back.
    pub objects: Vec<SchemaObject>,
    /// The foreign keys, before any definition is rolled back.
    pub current_foreign_keys: Vec<ForeignKey>,
}

/// A foreign key as it is declared.
#[derive(Clone, Debug, Default)]
pub struct ForeignKey {
    /// The table that declares the key.
    pub child: String,
    /// The referring columns.
    pub child_columns: Vec<String>,
    /// The table referred to.
    pub parent: String,
    /// The columns referred to; empty for the primary key.
    pub parent_columns: Vec<String>,
}

/// A foreign key between stored columns, as positions in the [`Schema`].
#[derive(Clone, Debug)]
pub struct Link {
    number: usize,
    /// The table that declares the key.
    pub child: usize,
    /// The referring columns.
    pub child_columns: Vec<usize>,
    /// The table referred to.
    pub parent: usize,
    /// The columns referred to.
    pub parent_columns: Vec<usize>,
}

/// What the rules need to know about a change. Keys are hashes, and a parent key equals the references to it.
#[derive(Debug, Default)]
pub(super) struct Footprint {
    pub(super) old_key: Option<u64>,
    pub(super) new_key: Option<u64>,
    /// The columns that an update has set.
    pub(super) columns: Vec<usize>,
    /// All columns of the changed references and parent keys. Reverting only a part would give another parent.
    pub(super) linked_columns: Vec<usize>,
    pub(super) old_parent_keys: Vec<u64>,
    pub(super) new_parent_keys: Vec<u64>,
    pub(super) old_references: Vec<u64>,
    pub(super) new_references: Vec<u64>,
}

impl Schema {
    pub(super) fn table(&self, name: &str) -> Option<usize> {
        self.tables.iter().position(|table| table.name.eq_ignore_ascii_case(name))
    }

    /// Resolves a foreign key; `None` if a table is missing, or a column is missing or not stored.
    pub(super) fn link(&self, number: usize) -> Option<Link> {
        let key = &self.foreign_keys[number];
        let (child, parent) = (self.table(&key.child)?, self.table(&key.parent)?);
        let positions = |table: usize, names: &[String]| -> Option<Vec<usize>> {
            names.iter().map(|name| self.tables[table].column(name)).collect()
        };
        let child_columns = positions(child, &key.child_columns)?;
        let mut parent_columns = positions(parent, &key.parent_columns)?;
        if parent_columns.is_empty() {
            parent_columns
                .extend(self.tables[parent].primary_key.iter().map(|column| *column as usize));
        }
        (child_columns.len() == parent_columns.len()).then_some(Link {
            number,
            child,
            child_columns,
            parent,
            parent_columns,
        })
    }

    pub(super) fn footprint(&self, links: &[Link], change: &Change<'_>) -> Footprint {
        let table = &self.tables[change.table];
        let row_key = |side| Some(row_hash(change.table, &table.key(change, side)?));
        let set_cells = change
            .cells
            .iter()
            .filter(|cell| cell.differs() && !table.columns[cell.column].is_generated);
        let mut footprint = Footprint {
            old_key: row_key(Side::Before),
            new_key: row_key(Side::After),
            columns: set_cells.map(|cell| cell.column).collect(),
            ..Footprint::default()
        };
        for link in links {
            let ends = [
                (
                    link.child,
                    &link.child_columns,
                    &mut footprint.old_references,
                    &mut footprint.new_references,
                ),
                (
                    link.parent,
                    &link.parent_columns,
                    &mut footprint.old_parent_keys,
                    &mut footprint.new_parent_keys,
                ),
            ];
            for (_, columns, old_keys, new_keys) in
                ends.into_iter().filter(|end| end.0 == change.table)
            {
                let key = |side| Some(link.key(self, &values_of(change, columns, side)?));
                let (old, new) = (key(Side::Before), key(Side::After));
                if old != new {
                    old_keys.extend(old);
                    new_keys.extend(new);
                }
                if columns
                    .iter()
                    .any(|column| change.cell(*column).is_some_and(rq_history::row::Cell::differs))
                {
                    footprint.linked_columns.extend(columns);
                }
            }
        }
        footprint
    }
}

impl Link {
    /// A hash that is equal for all values which SQLite would match with the same parent row.
    pub fn key(&self, schema: &Schema, values: &[ValueRef<'_>]) -> u64 {
        let mut bytes = Vec::with_capacity(64);
        bytes.extend(self.number.to_le_bytes());
        for (column, value) in self.parent_columns.iter().zip(values) {
            encode_canonical(&schema.tables[self.parent].columns[*column], *value, &mut bytes);
        }
        hash(&bytes)
    }
}

/// The hash by which the rules know a row.
pub(super) fn row_hash(table: usize, key: &RowKey<'_>) -> u64 {
    let mut bytes = Vec::with_capacity(64);
    bytes.extend(table.to_le_bytes());
    for (column, value) in key {
        bytes.extend(column.to_le_bytes());
        encode_value(*value, &mut bytes);
    }
    hash(&bytes)
}

/// The values of a reference or a parent key; `None` if one is NULL or unknown.
pub(super) fn values_of<'a>(
    change: &Change<'a>,
    columns: &[usize],
    side: Side,
) -> Option<Vec<ValueRef<'a>>> {
    columns
        .iter()
        .map(|column| change.value(*column, side).filter(|value| *value != ValueRef::Null))
        .collect()
}

/// Encodes a value after applying the affinity and the collation of a parent's column.
#[expect(clippy::cast_possible_truncation, reason = "the number is whole and within range")]
fn encode_canonical(column: &Column, value: ValueRef<'_>, bytes: &mut Vec<u8>) {
    let has_text_affinity = column.affinity == u32::from(b'B');
    let number = |text: &[u8]| {
        let text = str::from_utf8(text).ok().filter(|_| column.affinity > u32::from(b'B'))?.trim();
        let real = || text.parse().ok().filter(|real: &f64| real.is_finite()).map(ValueRef::Real);
        text.parse().ok().map(ValueRef::Integer).or_else(real)
    };
    let text = match value {
        ValueRef::Integer(integer) if has_text_affinity => integer.to_string(),
        ValueRef::Real(real) if has_text_affinity => format!("{real:?}"),
        ValueRef::Real(real) if real.fract() == 0.0 && real.abs() < i64::MAX as f64 => {
            return encode_value(ValueRef::Integer(real as i64), bytes);
        }
        ValueRef::Text(text) if let Some(number) = number(text) => {
            return encode_canonical(column, number, bytes);
        }
        // This covers NOCASE and RTRIM. Treating more values as equal can only add conflicts.
        ValueRef::Text(text) if !column.collation.is_empty() => {
            String::from_utf8_lossy(text).trim_end().to_lowercase()
        }
        _ => return encode_value(value, bytes),
    };
    encode_value(ValueRef::Text(text.as_bytes()), bytes);
}
