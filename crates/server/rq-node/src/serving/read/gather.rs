//! Collects results in memory, within the size limits of a result.

use std::time::Duration;

use rq_sql::{
    Column, End, ErrorKind, Origin, Outcome, ResultSink, Rows, SinkError, SqlError, Value, ValueRef,
};

use crate::{Limits, TimedOutcome, base::memory::Reservation};

/// The memory of a row or a value beyond its counted size.
const OVERHEAD_BYTES: u64 = 32;

/// Collects results. A statement that exceeds the limits ends with an error, but its effects remain.
#[derive(Debug)]
pub(crate) struct ResultCollector {
    /// The results of the statements that have finished.
    pub(crate) outcomes: Vec<TimedOutcome>,
    open: Option<Rows>,
    rows: u64,
    bytes: u64,
    rows_max: u64,
    bytes_max: u64,
    /// The memory of the rows, and its reservation if the node limits it.
    memory: u64,
    reservation: Option<Reservation>,
}

impl ResultCollector {
    pub(crate) fn new(limits: &Limits) -> Self {
        Self {
            outcomes: Vec::new(),
            open: None,
            rows: 0,
            bytes: 0,
            rows_max: limits.result_rows_max,
            bytes_max: limits.result_bytes_max,
            memory: 0,
            reservation: None,
        }
    }

    /// Makes a statement fail if its rows do not fit into the pool of this reservation.
    pub(crate) fn within(self, reservation: Reservation) -> Self {
        Self { reservation: Some(reservation), ..self }
    }
}

impl ResultSink for ResultCollector {
    fn columns(&mut self, columns: &[Column]) {
        self.open = Some(Rows { columns: columns.to_vec(), rows: Vec::new() });
    }

    fn row(&mut self, row: &[ValueRef<'_>]) -> Result<(), SinkError> {
        let row_bytes = row.iter().map(size).sum::<u64>();
        self.rows += 1;
        self.bytes += row_bytes;
        if self.rows > self.rows_max || self.bytes > self.bytes_max {
            let (rows, bytes) = (self.rows_max, self.bytes_max);
            let message = format!("result too large: more than {rows} rows or {bytes} bytes");
            return Err(SinkError { kind: ErrorKind::ResultTooLarge, message });
        }
        self.memory += row_bytes + (row.len() as u64 + 1) * OVERHEAD_BYTES;
        if let Some(reservation) = &mut self.reservation
            && !reservation.grow_to(usize::try_from(self.memory).unwrap_or(usize::MAX))
        {
            // Freeing the rows takes long enough for all concurrent queries to fail too, so the
            // reservation goes first.
            if self.outcomes.is_empty() {
                reservation.release();
                self.open = None;
                self.memory = 0;
            }
            let message = "result too large for the memory that is free now: try again later, or select fewer rows";
            return Err(SinkError { kind: ErrorKind::ResultTooLarge, message: message.to_owned() });
        }
        if let Some(open) = &mut self.open {
            open.rows.push(row.iter().copied().map(ValueRef::to_owned).collect());
        }
        Ok(())
    }

    fn end(&mut self, end: End, elapsed: Duration) {
        let open = self.open.take();
        let outcome = match (end, open) {
            (End::Empty, _) => Outcome::Empty,
            (End::Done { last_insert_id, rows_affected }, _) => {
                Outcome::Done { last_insert_id, rows_affected }
            }
            (End::Rows, Some(rows)) => Outcome::Rows(rows),
            (End::Error(error), _) => Outcome::Error(error),
            (End::Rows, None) => Outcome::Error(SqlError::new(
                ErrorKind::Other,
                "rows without columns".to_owned(),
                Origin::Read,
            )),
        };
        self.outcomes.push(TimedOutcome::new(outcome, elapsed));
    }

    fn reset(&mut self) {
        self.outcomes.clear();
        self.open = None;
        (self.rows, self.bytes, self.memory) = (0, 0, 0);
        if let Some(reservation) = &mut self.reservation {
            reservation.release();
        }
    }
}

fn size(value: &ValueRef<'_>) -> u64 {
    match value {
        ValueRef::Text(bytes) | ValueRef::Blob(bytes) => bytes.len() as u64 + 8,
        ValueRef::Null | ValueRef::Integer(_) | ValueRef::Real(_) => 8,
    }
}

/// Collects all values and the first error, for internal queries.
#[derive(Debug, Default)]
pub(crate) struct ValueCollector {
    pub(crate) values: Vec<Value>,
    pub(crate) error: Option<String>,
}

impl ResultSink for ValueCollector {
    fn columns(&mut self, _columns: &[Column]) {}

    fn row(&mut self, row: &[ValueRef<'_>]) -> Result<(), SinkError> {
        self.values.extend(row.iter().copied().map(ValueRef::to_owned));
        Ok(())
    }

    fn end(&mut self, end: End, _elapsed: Duration) {
        if let End::Error(error) = end {
            self.error.get_or_insert(error.message);
        }
    }

    fn reset(&mut self) {
        *self = Self::default();
    }
}
