//! Encodes the results of a forwarded request. They are types of `rq-sql`, which does not depend on protobuf.

use std::time::Duration;

use rq_sql::{Column, ErrorKind, Origin, Outcome, Rows, SqlError, Value};
use rq_sqlite::{Counters, Details};

use super::message::nanoseconds;
use crate::{
    Level, TimedOutcome,
    base::command::{CellMessage, ValueMessage},
};

const LEVELS: [(Level, u32); 5] = [
    (Level::None, 1),
    (Level::Weak, 2),
    (Level::Linearizable, 3),
    (Level::Strong, 4),
    (Level::Auto, 5),
];

pub(super) fn write_level(level: Level) -> u32 {
    LEVELS.iter().find(|(known, _)| *known == level).map_or(0, |(_, number)| *number)
}

pub(super) fn read_level(number: u32) -> Result<Level, String> {
    let known = LEVELS.iter().find(|(_, known)| *known == number);
    known.map(|(level, _)| *level).ok_or_else(|| format!("unknown read level {number}"))
}

/// The results of a forwarded request.
#[derive(Clone, PartialEq, prost::Message)]
pub(crate) struct Results {
    #[prost(message, repeated, tag = "1")]
    results: Vec<OutcomeMessage>,
    #[prost(uint32, tag = "2")]
    level: u32,
    #[prost(uint64, optional, tag = "3")]
    index: Option<u64>,
}

impl Results {
    /// Encodes one result per statement, the consistency level that was used, and the log index if there is one.
    pub(crate) fn new(results: Vec<TimedOutcome>, level: Level, index: Option<u64>) -> Self {
        let results = results.into_iter().map(Into::into).collect();
        Self { results, level: write_level(level), index }
    }

    /// Returns what was passed to [`Self::new`].
    ///
    /// # Errors
    /// A result or the level is malformed.
    pub(crate) fn into_parts(self) -> Result<(Vec<TimedOutcome>, Level, Option<u64>), String> {
        let results = self.results.into_iter().map(TryInto::try_into).collect::<Result<_, _>>()?;
        Ok((results, read_level(self.level)?, self.index))
    }
}

#[derive(Clone, PartialEq, prost::Message)]
pub(crate) struct OutcomeMessage {
    #[prost(uint64, tag = "1")]
    elapsed_ns: u64,
    #[prost(oneof = "OutcomeBody", tags = "2, 3, 4, 5")]
    outcome: Option<OutcomeBody>,
    #[prost(uint64, tag = "6")]
    failed_at: u64,
    /// The additional results for a session. Boxed, because two bytes of input decode to a whole `OutcomeMessage`.
    #[prost(message, optional, boxed, tag = "7")]
    details: Option<Box<DetailsMessage>>,
}

#[derive(Clone, PartialEq, prost::Message)]
struct DetailsMessage {
    #[prost(int32, tag = "1")]
    code: i32,
    #[prost(uint64, tag = "2")]
    rows_affected: u64,
    #[prost(sint64, optional, tag = "3")]
    last_insert_id: Option<i64>,
    #[prost(sint64, tag = "4")]
    last_insert_rowid: i64,
    #[prost(uint64, tag = "5")]
    changes: u64,
    #[prost(int64, tag = "50")]
    total_changes: i64,
}

impl From<Details> for DetailsMessage {
    fn from(Details { code, rows_affected, last_insert_id, counters }: Details) -> Self {
        let Counters { last_insert_rowid, changes, total_changes } = counters;
        Self { code, rows_affected, last_insert_id, last_insert_rowid, changes, total_changes }
    }
}

impl From<DetailsMessage> for Details {
    fn from(message: DetailsMessage) -> Self {
        let DetailsMessage {
            code,
            rows_affected,
            last_insert_id,
            last_insert_rowid,
            changes,
            total_changes,
        } = message;
        Self {
            code,
            rows_affected,
            last_insert_id,
            counters: Counters { last_insert_rowid, changes, total_changes },
        }
    }
}

#[derive(Clone, PartialEq, prost::Oneof)]
enum OutcomeBody {
    #[prost(message, tag = "2")]
    Empty(()),
    #[prost(message, tag = "3")]
    Done(DoneMessage),
    #[prost(message, tag = "4")]
    Rows(RowsMessage),
    #[prost(message, tag = "5")]
    Error(SqlErrorMessage),
}

#[derive(Clone, PartialEq, prost::Message)]
struct DoneMessage {
    #[prost(sint64, optional, tag = "1")]
    last_insert_id: Option<i64>,
    #[prost(uint64, optional, tag = "2")]
    rows_affected: Option<u64>,
}

#[derive(Clone, PartialEq, prost::Message)]
struct RowsMessage {
    #[prost(message, repeated, tag = "1")]
    columns: Vec<ColumnMessage>,
    #[prost(message, repeated, tag = "2")]
    rows: Vec<RowMessage>,
}

#[derive(Clone, PartialEq, prost::Message)]
struct ColumnMessage {
    #[prost(string, tag = "1")]
    name: String,
    #[prost(string, optional, tag = "2")]
    declared_type: Option<String>,
    #[prost(string, optional, tag = "3")]
    table: Option<String>,
}

#[derive(Clone, PartialEq, prost::Message)]
struct RowMessage {
    #[prost(message, repeated, tag = "1")]
    values: Vec<CellMessage>,
}

#[derive(Clone, PartialEq, prost::Message)]
struct SqlErrorMessage {
    #[prost(uint32, tag = "1")]
    kind: u32,
    #[prost(string, tag = "2")]
    message: String,
    #[prost(bool, tag = "3")]
    write: bool,
    #[prost(int32, optional, tag = "4")]
    sqlite_code: Option<i32>,
}

impl From<TimedOutcome> for OutcomeMessage {
    fn from(timed: TimedOutcome) -> Self {
        let outcome = match timed.outcome {
            Outcome::Empty => OutcomeBody::Empty(()),
            Outcome::Done { last_insert_id, rows_affected } => {
                OutcomeBody::Done(DoneMessage { last_insert_id, rows_affected })
            }
            Outcome::Rows(rows) => OutcomeBody::Rows(rows.into()),
            Outcome::Error(error) => OutcomeBody::Error(SqlErrorMessage {
                kind: write_kind(error.kind),
                message: error.message,
                write: error.origin == Origin::Write,
                sqlite_code: error.sqlite_code,
            }),
        };
        Self {
            elapsed_ns: nanoseconds(timed.elapsed),
            outcome: Some(outcome),
            failed_at: timed.failed_at as u64,
            details: timed.details.map(|details| Box::new(details.into())),
        }
    }
}

impl TryFrom<OutcomeMessage> for TimedOutcome {
    type Error = String;

    fn try_from(message: OutcomeMessage) -> Result<Self, String> {
        let outcome = match message.outcome.ok_or("empty result")? {
            OutcomeBody::Empty(()) => Outcome::Empty,
            OutcomeBody::Done(DoneMessage { last_insert_id, rows_affected }) => {
                Outcome::Done { last_insert_id, rows_affected }
            }
            OutcomeBody::Rows(rows) => Outcome::Rows(rows.try_into()?),
            OutcomeBody::Error(error) => Outcome::Error(SqlError {
                kind: read_kind(error.kind).unwrap_or(ErrorKind::Other),
                message: error.message,
                origin: if error.write { Origin::Write } else { Origin::Read },
                sqlite_code: error.sqlite_code,
            }),
        };
        Ok(Self {
            outcome,
            elapsed: Duration::from_nanos(message.elapsed_ns),
            scanned_rows: 0,
            steps: 0,
            failed_at: usize::try_from(message.failed_at).unwrap_or_default(),
            details: message.details.map(|details| (*details).into()),
        })
    }
}

impl From<Rows> for RowsMessage {
    fn from(rows: Rows) -> Self {
        let columns = rows.columns.into_iter().map(|column| {
            let Column { name, declared_type, table } = column;
            ColumnMessage { name, declared_type, table }
        });
        let row = |values: Vec<Value>| RowMessage {
            values: values
                .into_iter()
                .map(|value| CellMessage { value: ValueMessage::write(value) })
                .collect(),
        };
        Self { columns: columns.collect(), rows: rows.rows.into_iter().map(row).collect() }
    }
}

impl TryFrom<RowsMessage> for Rows {
    type Error = String;

    fn try_from(message: RowsMessage) -> Result<Self, String> {
        let columns: Vec<Column> = message
            .columns
            .into_iter()
            .map(|ColumnMessage { name, declared_type, table }| Column {
                name,
                declared_type,
                table,
            })
            .collect();
        let mut rows = Vec::with_capacity(message.rows.len());
        for RowMessage { values } in message.rows {
            if values.len() != columns.len() {
                return Err(format!("a row has the wrong number of values: {}", values.len()));
            }
            rows.push(values.into_iter().map(|cell| ValueMessage::read(cell.value)).collect());
        }
        Ok(Self { columns, rows })
    }
}

/// The wire number of each kind of SQL error. An unknown number comes from a newer version.
const KINDS: [(ErrorKind, u32); 16] = [
    (ErrorKind::Sql, 1),
    (ErrorKind::Constraint, 2),
    (ErrorKind::NotAuthorized, 3),
    (ErrorKind::ReadOnly, 4),
    (ErrorKind::Parameters, 5),
    (ErrorKind::Budget, 6),
    (ErrorKind::ResultTooLarge, 7),
    (ErrorKind::Timeout, 8),
    (ErrorKind::Cancelled, 9),
    (ErrorKind::Value, 10),
    (ErrorKind::Transaction, 11),
    (ErrorKind::TooBig, 12),
    (ErrorKind::Other, 13),
    (ErrorKind::ConstraintKept, 14),
    (ErrorKind::StepLimit, 15),
    (ErrorKind::LockHoldLimit, 16),
];

fn write_kind(kind: ErrorKind) -> u32 {
    KINDS.iter().find(|(known, _)| *known == kind).map_or(0, |(_, number)| *number)
}

fn read_kind(number: u32) -> Option<ErrorKind> {
    KINDS.iter().find(|(_, known)| *known == number).map(|(kind, _)| *kind)
}
