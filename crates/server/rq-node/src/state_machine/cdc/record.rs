//! The payload of a record of changes.

use std::{collections::HashMap, sync::Arc};

use prost::Message as _;
use rq_sql::{ChangeKind, ChangedTable, RowChange, Value};

use super::Recorded;
use crate::base::command::{CellMessage, ValueMessage};

#[derive(Clone, PartialEq, prost::Message)]
struct RecordMessage {
    #[prost(int64, tag = "1")]
    clock_ms: i64,
    #[prost(message, repeated, tag = "2")]
    tables: Vec<TableMessage>,
    #[prost(message, repeated, tag = "3")]
    changes: Vec<ChangeMessage>,
    /// Why changes are missing up to this entry.
    #[prost(string, optional, tag = "4")]
    gap: Option<String>,
}

#[derive(Clone, PartialEq, prost::Message)]
struct TableMessage {
    #[prost(string, tag = "1")]
    name: String,
    #[prost(string, repeated, tag = "2")]
    columns: Vec<String>,
}

#[derive(Clone, PartialEq, prost::Message)]
struct ChangeMessage {
    /// The index of the changed table in the record.
    #[prost(uint32, tag = "1")]
    table: u32,
    #[prost(uint32, tag = "2")]
    kind: u32,
    #[prost(sint64, tag = "3")]
    old_rowid: i64,
    #[prost(sint64, tag = "4")]
    new_rowid: i64,
    #[prost(message, repeated, tag = "5")]
    before: Vec<CellMessage>,
    #[prost(message, repeated, tag = "6")]
    after: Vec<CellMessage>,
    #[prost(string, optional, tag = "7")]
    error: Option<String>,
}

const KINDS: [ChangeKind; 3] = [ChangeKind::Insert, ChangeKind::Update, ChangeKind::Delete];

/// Encodes the changes of an entry.
pub(super) fn encode(clock_ms: i64, changes: Vec<RowChange>) -> Vec<u8> {
    // Consecutive changes share the description of their table.
    let mut places: HashMap<*const ChangedTable, u32> = HashMap::new();
    let mut tables = Vec::new();
    let mut change = |change: RowChange| {
        let table = *places.entry(Arc::as_ptr(&change.table)).or_insert_with(|| {
            let ChangedTable { name, columns } = (*change.table).clone();
            tables.push(TableMessage { name, columns });
            u32::try_from(tables.len() - 1).unwrap_or(u32::MAX)
        });
        let kind = KINDS.iter().position(|kind| *kind == change.kind).unwrap_or_default();
        let row = |values: Vec<Value>| {
            values
                .into_iter()
                .map(|value| CellMessage { value: ValueMessage::write(value) })
                .collect()
        };
        ChangeMessage {
            table,
            kind: u32::try_from(kind).unwrap_or_default(),
            old_rowid: change.old_rowid,
            new_rowid: change.new_rowid,
            before: row(change.before),
            after: row(change.after),
            error: change.error,
        }
    };
    let changes = changes.into_iter().map(&mut change).collect();
    RecordMessage { clock_ms, tables, changes, gap: None }.encode_to_vec()
}

/// Encodes that changes are missing up to an entry.
pub(super) fn encode_gap(clock_ms: i64, reason: &str) -> Vec<u8> {
    RecordMessage { clock_ms, gap: Some(reason.to_owned()), ..RecordMessage::default() }
        .encode_to_vec()
}

/// Decodes a payload.
///
/// # Errors
/// The payload is not a valid record.
pub(super) fn decode(index: u64, payload: &[u8]) -> Result<Recorded, prost::DecodeError> {
    let RecordMessage { clock_ms, tables, changes, gap } = RecordMessage::decode(payload)?;
    if let Some(reason) = gap {
        return Ok(Recorded::Gap { index, reason });
    }
    let table = |TableMessage { name, columns }| Arc::new(ChangedTable { name, columns });
    let tables: Vec<_> = tables.into_iter().map(table).collect();
    let row = |cells: Vec<CellMessage>| {
        cells.into_iter().map(|cell| ValueMessage::read(cell.value)).collect()
    };
    let change = |change: ChangeMessage| RowChange {
        table: tables.get(change.table as usize).cloned().unwrap_or_default(),
        kind: KINDS.get(change.kind as usize).copied().unwrap_or(ChangeKind::Update),
        old_rowid: change.old_rowid,
        new_rowid: change.new_rowid,
        before: row(change.before),
        after: row(change.after),
        error: change.error,
    };
    let changes = changes.into_iter().map(change).collect();
    Ok(Recorded::Entry { index, clock_ms, changes })
}
