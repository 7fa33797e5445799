//! Changes of rows, and their encoding in the history and in the log entry of an undo.
//!
//! ```text
//! change = table kind count cell*         numbers are protobuf's varints
//! cell   = (2 × column + differs) value [value]
//! value  = 0 | 1 zigzag | 2 eight-bytes | 3 length text | 4 length blob
//! ```

use bytes::Bytes;
use prost::{Message as _, encoding::decode_varint};
use rq_sql::ValueRef;

use crate::Damaged;

/// The stored columns of a table.
#[derive(Clone, PartialEq, prost::Message)]
pub struct Table {
    /// The name, as the schema spells it.
    #[prost(string, tag = "1")]
    pub name: String,
    /// The columns, without those that are computed when they are read.
    #[prost(message, repeated, tag = "2")]
    pub columns: Vec<Column>,
    /// The positions in `columns` of the declared primary key.
    #[prost(uint32, repeated, tag = "3")]
    pub primary_key: Vec<u32>,
    /// Whether the first column is the row ID, for which the table declares no column.
    #[prost(bool, tag = "4")]
    pub has_hidden_rowid: bool,
}

/// A column of a [`Table`].
#[derive(Clone, PartialEq, prost::Message)]
pub struct Column {
    /// The name, as the schema spells it.
    #[prost(string, tag = "1")]
    pub name: String,
    /// Whether SQLite computes the value.
    #[prost(bool, tag = "2")]
    pub is_generated: bool,
    /// SQLite's letter for the affinity: `A` for none, `B` for text, and later letters for numbers.
    #[prost(uint32, tag = "3")]
    pub affinity: u32,
    /// The collation in the primary key, or else that of the column; empty for `BINARY`.
    #[prost(string, tag = "4")]
    pub collation: String,
}

/// How a column converts the values that it stores.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Affinity {
    /// No value is converted.
    Blob,
    /// Numbers become text.
    Text,
    /// Also SQLite's `INTEGER`, which stores the same values.
    Numeric,
    /// Integers, and text that is a number, become floating-point numbers.
    Real,
}

/// A hash of a key, long enough to stand for the key itself.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct KeyHash([u8; 12]);

/// What happened to a row.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Operation {
    /// The row was inserted.
    Insert,
    /// The row was updated.
    Update,
    /// The row was deleted.
    Delete,
}

/// One of the two versions of a changed row.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Side {
    /// The row before the change.
    Before,
    /// The row after the change.
    After,
}

/// A column of a changed row. For an inserted or deleted row, both values are the same.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Cell<'a> {
    /// The position in [`Table::columns`].
    pub column: usize,
    /// The old value.
    pub before: ValueRef<'a>,
    /// The new value.
    pub after: ValueRef<'a>,
}

/// A change of one row. An update has the key and the changed columns, and may omit the others.
#[derive(Clone, Debug, PartialEq)]
pub struct Change<'a> {
    /// The position of the table in the list that accompanies the changes.
    pub table: usize,
    /// What happened to the row.
    pub operation: Operation,
    /// The values, in the order of their columns.
    pub cells: Vec<Cell<'a>>,
}

/// The columns and values that identify a row.
pub type RowKey<'a> = Vec<(usize, ValueRef<'a>)>;

impl Affinity {
    /// The affinity of a declared type, by SQLite's rules.
    pub fn of_type(declared_type: &str, is_strict: bool) -> Self {
        let name = declared_type.to_ascii_uppercase();
        let has_any = |parts: &[&str]| parts.iter().any(|part| name.contains(part));
        if has_any(&["INT"]) {
            Self::Numeric
        } else if has_any(&["CHAR", "CLOB", "TEXT"]) {
            Self::Text
        } else if has_any(&["BLOB"]) || name.is_empty() || (is_strict && name == "ANY") {
            Self::Blob
        } else if has_any(&["REAL", "FLOA", "DOUB"]) {
            Self::Real
        } else {
            Self::Numeric
        }
    }
}

impl Column {
    /// The affinity of the column.
    pub fn affinity(&self) -> Affinity {
        match u8::try_from(self.affinity) {
            Ok(..=b'A') => Affinity::Blob,
            Ok(b'B') => Affinity::Text,
            Ok(b'E') => Affinity::Real,
            _ => Affinity::Numeric,
        }
    }
}

impl KeyHash {
    /// Hashes values. Keys of different domains never match.
    pub fn new<'a>(domain: usize, values: impl IntoIterator<Item = ValueRef<'a>>) -> Self {
        let mut bytes = Vec::with_capacity(64);
        encode_varint(domain as u64, &mut bytes);
        for value in values {
            encode_value(value, &mut bytes);
        }
        let [hash @ .., _, _, _, _] = twox_hash::XxHash3_128::oneshot(&bytes).to_le_bytes();
        Self(hash)
    }

    /// The first 64 bits.
    pub fn short(self) -> u64 {
        let [start @ .., _, _, _, _] = self.0;
        u64::from_le_bytes(start)
    }
}

impl Table {
    /// The encoded table, for [`TableChanges::description`](crate::TableChanges::description).
    pub fn description(&self) -> Bytes {
        self.encode_to_vec().into()
    }

    /// Finds a column by its name.
    pub fn column(&self, name: &str) -> Option<usize> {
        self.columns.iter().position(|column| column.name.eq_ignore_ascii_case(name))
    }

    /// Whether a column is the row ID, for which the table declares no column.
    pub fn is_hidden_rowid(&self, column: usize) -> bool {
        self.has_hidden_rowid && column == 0
    }

    /// Whether a column can be part of a row's key.
    #[inline]
    pub fn identifies_rows(&self, column: usize) -> bool {
        self.is_hidden_rowid(column) || self.primary_key.iter().any(|key| *key as usize == column)
    }

    /// The primary key of a row, or its row ID if that is absent or NULL. `None` if the row does not exist on this side.
    pub fn key<'a>(&self, change: &Change<'a>, side: Side) -> Option<RowKey<'a>> {
        let part = |column: usize| {
            let value = change.value(column, side)?;
            (value != ValueRef::Null).then_some((column, value))
        };
        let declared: Option<RowKey<'a>> =
            self.primary_key.iter().map(|column| part(*column as usize)).collect();
        let rowid = || part(0).filter(|_| self.has_hidden_rowid).map(|rowid| vec![rowid]);
        declared.filter(|key| !key.is_empty()).or_else(rowid)
    }

    /// Whether only its hidden row ID identifies the row before or after a change.
    #[inline]
    pub fn is_keyed_by_rowid(&self, change: &Change<'_>) -> bool {
        let has_null = |column: &u32| {
            let cell = change.cell(*column as usize);
            cell.is_some_and(|cell| cell.before == ValueRef::Null || cell.after == ValueRef::Null)
        };
        self.primary_key.is_empty() || self.primary_key.iter().any(has_null)
    }
}

impl<'a> Cell<'a> {
    /// A cell with the same value on both sides.
    pub fn unchanged(column: usize, value: ValueRef<'a>) -> Self {
        Self { column, before: value, after: value }
    }

    /// Whether an update has changed the value.
    #[inline]
    pub fn differs(&self) -> bool {
        !is_identical(self.before, self.after)
    }
}

impl<'a> Change<'a> {
    /// The cell of a column, if it was recorded.
    #[inline]
    pub fn cell(&self, column: usize) -> Option<&Cell<'a>> {
        let position = self.cells.binary_search_by_key(&column, |cell| cell.column).ok()?;
        self.cells.get(position)
    }

    /// The value of a column, if the row exists on this side and the column was recorded.
    pub fn value(&self, column: usize, side: Side) -> Option<ValueRef<'a>> {
        match (side, self.operation) {
            (Side::Before, Operation::Insert) | (Side::After, Operation::Delete) => None,
            (Side::Before, _) => Some(self.cell(column)?.before),
            (Side::After, _) => Some(self.cell(column)?.after),
        }
    }

    /// Whether this is an update that has changed no value.
    pub fn is_idle(&self) -> bool {
        self.operation == Operation::Update && !self.cells.iter().any(Cell::differs)
    }

    /// Turns the change into the one that reverts it.
    pub fn invert(&mut self) {
        self.operation = match self.operation {
            Operation::Insert => Operation::Delete,
            Operation::Update => Operation::Update,
            Operation::Delete => Operation::Insert,
        };
        for cell in &mut self.cells {
            std::mem::swap(&mut cell.before, &mut cell.after);
        }
    }

    /// Appends the encoded change.
    pub fn encode(&self, bytes: &mut Vec<u8>) {
        self.encode_without_long_values(bytes, usize::MAX);
    }

    /// Appends the encoded change, but returns the texts and BLOBs of at least `long_bytes` instead of copying them.
    pub fn encode_without_long_values(
        &self,
        bytes: &mut Vec<u8>,
        long_bytes: usize,
    ) -> Vec<LongValue<'a>> {
        let mut long_values = Vec::new();
        let mut append = |value: ValueRef<'a>, bytes: &mut Vec<u8>| {
            let content = encode_value_header(value, bytes);
            if content.len() < long_bytes {
                bytes.extend_from_slice(content);
            } else {
                long_values.push(LongValue { offset: bytes.len(), content });
            }
        };
        encode_varint(self.table as u64, bytes);
        bytes.push(self.operation as u8);
        encode_varint(self.cells.len() as u64, bytes);
        for cell in &self.cells {
            let differs = cell.differs();
            encode_varint(2 * cell.column as u64 + u64::from(differs), bytes);
            append(cell.before, bytes);
            if differs {
                append(cell.after, bytes);
            }
        }
        long_values
    }

    /// Decodes the next change.
    ///
    /// # Errors
    /// The bytes are malformed, or name a table or a column that `tables` lacks.
    pub fn decode(bytes: &mut &'a [u8], tables: &[Table]) -> Result<Self, Damaged> {
        let table = decode_size(bytes)?;
        let column_count = tables.get(table).ok_or(Damaged)?.columns.len();
        let operations = [Operation::Insert, Operation::Update, Operation::Delete];
        let operation = *operations.get(decode_size(bytes)?).ok_or(Damaged)?;
        let count = decode_size(bytes)?;
        let mut cells: Vec<Cell<'a>> = Vec::with_capacity(count.min(column_count));
        for _ in 0..count {
            let header = decode_size(bytes)?;
            let column = header / 2;
            if column >= column_count || cells.last().is_some_and(|last| last.column >= column) {
                return Err(Damaged);
            }
            let before = decode_value(bytes)?;
            let after = if header % 2 == 1 { decode_value(bytes)? } else { before };
            cells.push(Cell { column, before, after });
        }
        Ok(Self { table, operation, cells })
    }
}

/// The content of a text or BLOB that was left out of encoded changes.
#[derive(Clone, Copy, Debug)]
pub struct LongValue<'a> {
    /// Where the content belongs in the encoded bytes.
    offset: usize,
    content: &'a [u8],
}

/// The slices of which the complete changes consist, in order.
pub fn with_long_values<'a>(bytes: &'a [u8], long_values: &[LongValue<'a>]) -> Vec<&'a [u8]> {
    let mut slices = Vec::with_capacity(2 * long_values.len() + 1);
    let mut start = 0;
    for value in long_values {
        slices.extend([&bytes[start..value.offset], value.content]);
        start = value.offset;
    }
    slices.push(&bytes[start..]);
    slices
}

/// Decodes a sequence of changes. The iterator ends after an error.
pub fn changes<'a>(
    mut bytes: &'a [u8],
    tables: &[Table],
) -> impl Iterator<Item = Result<Change<'a>, Damaged>> {
    std::iter::from_fn(move || {
        if bytes.is_empty() {
            return None;
        }
        Some(Change::decode(&mut bytes, tables).inspect_err(|_| bytes = &[]))
    })
}

/// Whether two values have the same type and the same bits.
#[inline]
pub fn is_identical(left: ValueRef<'_>, right: ValueRef<'_>) -> bool {
    match (left, right) {
        (ValueRef::Real(left), ValueRef::Real(right)) => left.to_bits() == right.to_bits(),
        // Both sides of an inserted or deleted row are the same slice.
        (ValueRef::Text(left), ValueRef::Text(right))
        | (ValueRef::Blob(left), ValueRef::Blob(right)) => {
            std::ptr::eq(left, right) || left == right
        }
        _ => left == right,
    }
}

/// Appends a value.
pub fn encode_value(value: ValueRef<'_>, bytes: &mut Vec<u8>) {
    let content = encode_value_header(value, bytes);
    bytes.extend_from_slice(content);
}

/// Appends a value, except for the content of a text or BLOB, which is returned.
#[inline]
fn encode_value_header<'a>(value: ValueRef<'a>, bytes: &mut Vec<u8>) -> &'a [u8] {
    match value {
        ValueRef::Null => bytes.push(0),
        ValueRef::Integer(integer) => {
            bytes.push(1);
            encode_varint(((integer << 1) ^ (integer >> 63)).cast_unsigned(), bytes);
        }
        ValueRef::Real(real) => {
            bytes.push(2);
            bytes.extend_from_slice(&real.to_le_bytes());
        }
        ValueRef::Text(content) | ValueRef::Blob(content) => {
            bytes.push(if matches!(value, ValueRef::Text(_)) { 3 } else { 4 });
            encode_varint(content.len() as u64, bytes);
            return content;
        }
    }
    &[]
}

/// Removes a value from the start of `bytes`.
///
/// # Errors
/// The bytes do not begin with a value.
pub fn decode_value<'a>(bytes: &mut &'a [u8]) -> Result<ValueRef<'a>, Damaged> {
    Ok(match decode_size(bytes)? {
        0 => ValueRef::Null,
        1 => {
            let zigzag = decode_varint(bytes).map_err(|_| Damaged)?;
            ValueRef::Integer((zigzag >> 1).cast_signed() ^ -(zigzag & 1).cast_signed())
        }
        2 => {
            let (real, rest) = bytes.split_first_chunk().ok_or(Damaged)?;
            *bytes = rest;
            ValueRef::Real(f64::from_le_bytes(*real))
        }
        tag @ (3 | 4) => {
            let length = decode_size(bytes)?;
            let content = bytes.split_off(..length).ok_or(Damaged)?;
            if tag == 3 { ValueRef::Text(content) } else { ValueRef::Blob(content) }
        }
        _ => return Err(Damaged),
    })
}

/// Replaces prost's function, which copies each byte through `BufMut`.
#[inline]
pub fn encode_varint(mut number: u64, bytes: &mut Vec<u8>) {
    while number >= 0x80 {
        bytes.push(number.to_le_bytes()[0] | 0x80);
        number >>= 7;
    }
    bytes.push(number.to_le_bytes()[0]);
}

#[inline]
fn decode_size(bytes: &mut &[u8]) -> Result<usize, Damaged> {
    decode_varint(bytes).ok().and_then(|number| number.try_into().ok()).ok_or(Damaged)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_encoding_is_stable_and_every_truncation_is_detected() {
        let tables = [Table { columns: vec![Column::default(); 3], ..Table::default() }];
        let cells = vec![
            Cell { column: 0, before: ValueRef::Integer(-2), after: ValueRef::Integer(-2) },
            Cell { column: 1, before: ValueRef::Null, after: ValueRef::Real(-0.0) },
            Cell { column: 2, before: ValueRef::Text(b"\xff"), after: ValueRef::Blob(b"\xff") },
        ];
        let change = Change { table: 0, operation: Operation::Update, cells };
        let mut bytes = Vec::new();
        change.encode(&mut bytes);
        assert_eq!(
            bytes,
            b"\0\x01\x03\0\x01\x03\x03\0\x02\0\0\0\0\0\0\0\x80\x05\x03\x01\xff\x04\x01\xff"
        );
        let mut partial = Vec::new();
        let long_values = change.encode_without_long_values(&mut partial, 1);
        assert_eq!((long_values.len(), partial.len()), (2, bytes.len() - 2));
        assert_eq!(with_long_values(&partial, &long_values).concat(), bytes);
        assert_eq!(changes(&bytes, &tables).collect::<Vec<_>>(), [Ok(change)]);
        for length in 1..bytes.len() {
            assert_eq!(changes(&bytes[..length], &tables).collect::<Vec<_>>(), [Err(Damaged)]);
        }
    }
}
