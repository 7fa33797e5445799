//! The transcript of an interactive transaction: its statements, and a digest of each result that the client has seen.
//!
//! Execution is deterministic, so a transcript can be run again on a later state of the database. If all digests are
//! equal, the client cannot tell the difference, and the transaction continues there. This is called *revalidation*.

use std::{sync::Arc, time::Duration};

use rq_sql::{
    Column, End, Outcome, ResultSink, Rows, SinkError, Value, ValueRef,
    frozen::{
        classify::{begins_with, mentions},
        token::tokens,
    },
};
use twox_hash::XxHash3_128;

use crate::{
    entry::{SessionState, TimedOutcome, TransactionStep},
    ids::IdFloor,
    prng::mix,
    statement::independent::is_independent_of_data,
};

/// The digest of a result that cannot be reproduced, such as that of a cancelled query. No result has it.
const UNREPEATABLE: u64 = 0;

/// The statements of an open transaction.
#[derive(Clone, Debug, PartialEq)]
pub struct Transcript {
    /// The transaction's random ID.
    pub id: u64,
    /// The state of the session when the transaction began.
    pub session: SessionState,
    /// Whether the client is not told the rowids of inserted rows, so that revalidation ignores them.
    pub hides_rowids: bool,
    /// Whether the generated IDs are recorded and reserved, as in a concurrent transaction.
    pub reserves_ids: bool,
    /// The floors with which the statements last ran. Lowering them would change generated IDs.
    pub floors: Vec<IdFloor>,
    /// Shared, because every call of a concurrent transaction passes its transcript on.
    steps: Arc<Vec<RecordedStep>>,
    fingerprint: u64,
}

/// A statement of a transcript.
#[derive(Clone, Debug, PartialEq)]
pub struct RecordedStep {
    /// The statement, with its clock and seed.
    pub step: TransactionStep,
    /// The digest of the statement's result; `None` if the result does not depend on the database.
    pub digest: Option<u64>,
    /// The rowid that the client was told, if the digest does not cover it.
    pub rowid: Option<i64>,
    /// Whether the statement may affect later statements. Only such statements are written to the log.
    pub has_effect: bool,
}

impl Transcript {
    /// Creates an empty transcript.
    pub fn new(id: u64, session: SessionState, hides_rowids: bool) -> Self {
        Self {
            id,
            session,
            hides_rowids,
            reserves_ids: false,
            floors: Vec::new(),
            steps: Arc::default(),
            fingerprint: id,
        }
    }

    /// Appends a statement.
    pub fn push(&mut self, recorded: RecordedStep) {
        let (seed, _) = recorded.step.seed.as_chunks::<8>();
        let parts = seed.iter().map(|half| u64::from_le_bytes(*half)).chain(recorded.digest);
        self.fingerprint = parts.fold(self.fingerprint, |sum, part| mix(sum ^ part));
        Arc::make_mut(&mut self.steps).push(recorded);
    }

    /// The statements, in order.
    pub fn steps(&self) -> &[RecordedStep] {
        &self.steps
    }

    /// Identifies the transaction and all its statements so far. Each statement has a random seed of its own.
    pub fn fingerprint(&self) -> u64 {
        self.fingerprint
    }
}

impl TransactionStep {
    /// Whether the statement may be a PRAGMA. Many take effect when they are compiled, even after EXPLAIN.
    pub(crate) fn may_be_pragma(&self) -> bool {
        let sql = &self.statement.sql;
        begins_with(sql, &["pragma", "explain"]) && mentions(sql, "pragma")
    }

    /// Whether the statement has one of these names, quoted or not.
    pub(crate) fn has_name(&self, candidates: &[&str]) -> bool {
        let mut names = tokens(&self.statement.sql).filter_map(|token| token.name());
        names.any(|name| candidates.iter().any(|candidate| name.eq_ignore_ascii_case(candidate)))
    }
}

impl RecordedStep {
    /// The digest that revalidation must find. A statement that describes the node, not the data, has none.
    pub(crate) fn expected_digest(&self) -> Option<u64> {
        self.digest.filter(|_| !is_independent_of_data(&self.step.statement.sql))
    }

    /// Whether revalidation must fail, because the statement's result cannot be reproduced.
    pub(crate) fn is_unrepeatable(&self) -> bool {
        self.digest == Some(UNREPEATABLE)
    }
}

/// Computes the digest of one result while passing it on.
pub(crate) struct Digester<'a> {
    sink: Option<&'a mut dyn ResultSink>,
    hasher: XxHash3_128,
    is_repeatable: bool,
    has_rows: bool,
    /// Whether the statement failed.
    pub(crate) failed: bool,
}

impl<'a> Digester<'a> {
    pub(crate) fn new(sink: Option<&'a mut dyn ResultSink>) -> Self {
        Self {
            sink,
            hasher: XxHash3_128::new(),
            is_repeatable: true,
            has_rows: false,
            failed: false,
        }
    }

    /// The digest of a result of the writer. For a query it equals the digest of the same result on a reader.
    pub(crate) fn of(
        result: &TimedOutcome,
        rows_before_error: Option<&Rows>,
        includes_rowid: bool,
    ) -> u64 {
        let mut digester = Self::new(None);
        if let Some(Rows { columns, rows }) = rows_before_error {
            digester.columns(columns);
            for row in rows {
                drop(digester.row(&row.iter().map(Value::as_ref).collect::<Vec<_>>()));
            }
        }
        result.outcome.replay(Duration::ZERO, &mut digester);
        let details = result.details.unwrap_or_default();
        if details.rows_affected > 0 && !matches!(result.outcome, Outcome::Error(_)) {
            digester.add(b'c', &details.rows_affected.to_le_bytes());
            if let Some(rowid) = details.last_insert_id.filter(|_| includes_rowid) {
                digester.add(b'l', &rowid.to_le_bytes());
            }
        }
        digester.finish()
    }

    pub(crate) fn finish(&self) -> u64 {
        let low = u64::try_from(self.hasher.finish_128() & u128::from(u64::MAX));
        if self.is_repeatable { low.unwrap_or_default().max(1) } else { UNREPEATABLE }
    }

    fn add(&mut self, tag: u8, bytes: &[u8]) {
        self.hasher.write(&[tag]);
        self.hasher.write(&(bytes.len() as u64).to_le_bytes());
        self.hasher.write(bytes);
    }
}

impl ResultSink for Digester<'_> {
    fn columns(&mut self, columns: &[Column]) {
        for column in columns {
            self.add(b'N', column.name.as_bytes());
            self.add(b'D', column.declared_type.as_deref().unwrap_or_default().as_bytes());
        }
        if let Some(sink) = &mut self.sink {
            sink.columns(columns);
        }
    }

    fn row(&mut self, row: &[ValueRef<'_>]) -> Result<(), SinkError> {
        self.has_rows = true;
        for value in row {
            match value {
                ValueRef::Null => self.add(b'0', &[]),
                ValueRef::Integer(integer) => self.add(b'i', &integer.to_le_bytes()),
                ValueRef::Real(real) => self.add(b'r', &real.to_le_bytes()),
                ValueRef::Text(text) => self.add(b't', text),
                ValueRef::Blob(blob) => self.add(b'b', blob),
            }
        }
        self.sink.as_mut().map_or(Ok(()), |sink| sink.row(row))
    }

    fn add_scanned_rows(&mut self, rows: u64) {
        if let Some(sink) = &mut self.sink {
            sink.add_scanned_rows(rows);
        }
    }

    fn add_steps(&mut self, steps: u64) {
        if let Some(sink) = &mut self.sink {
            sink.add_steps(steps);
        }
    }

    fn end(&mut self, end: End, elapsed: Duration) {
        if let End::Error(error) = &end {
            use rq_sql::ErrorKind::{Cancelled, ResultTooLarge, Timeout, Value};
            // A cursor has sent the rows before an error. Without any, only a reader has reported the columns.
            if !self.has_rows {
                self.hasher = XxHash3_128::new();
            }
            self.add(b'e', error.message.as_bytes());
            // A query that was cut short may have shown any number of rows.
            self.is_repeatable =
                !matches!(error.kind, Cancelled | ResultTooLarge | Timeout | Value);
            self.failed = true;
        }
        if let Some(sink) = &mut self.sink {
            sink.end(end, elapsed);
        }
    }

    fn reset(&mut self) {
        *self = Self::new(self.sink.take());
        if let Some(sink) = &mut self.sink {
            sink.reset();
        }
    }
}
