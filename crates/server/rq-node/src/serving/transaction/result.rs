//! The results of a session's statements, and where their rows go.

use std::time::Duration;

use rq_sql::{Column, End, Outcome, ResultSink, Rows, SinkError, ValueRef};
use rq_sqlite::Details;

use super::error::{SessionError, StatementError};
use crate::{TimedOutcome, base::BaseLayer, serving::read::gather::ResultCollector};

/// The result of a statement that succeeded.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct StatementOutput {
    /// The columns, and the rows unless they were streamed.
    pub rows: Rows,
    /// The number of rows that the statement inserted, changed or deleted.
    pub rows_affected: u64,
    /// The rowid of the row that the statement inserted last.
    pub last_insert_id: Option<i64>,
    /// How long SQLite took.
    pub elapsed: Duration,
}

impl TryFrom<TimedOutcome> for StatementOutput {
    type Error = SessionError;

    fn try_from(result: TimedOutcome) -> Result<Self, SessionError> {
        let Details { rows_affected, last_insert_id, .. } = result.details.unwrap_or_default();
        let rows = match result.outcome {
            Outcome::Rows(rows) => rows,
            Outcome::Empty | Outcome::Done { .. } => Rows::default(),
            Outcome::Error(_) => return Err(SessionError::Statement(StatementError::of(result))),
        };
        Ok(Self { rows, rows_affected, last_insert_id, elapsed: result.elapsed })
    }
}

/// A sink that takes the rows of one statement as they are read.
pub(crate) type RowSink = Box<dyn ResultSink + Send>;

/// Collects the result of a read. Its rows go to a [`RowSink`] instead, if there is one.
pub(crate) struct Output {
    /// How many results come before the statement's own: those of the session's settings.
    to_skip: usize,
    collector: ResultCollector,
    sink: Option<RowSink>,
}

impl Output {
    pub(crate) fn new(to_skip: usize, base: &BaseLayer, sink: Option<RowSink>) -> Self {
        let collector =
            ResultCollector::new(&base.options.limits).within(base.memory.results.reservation());
        Self { to_skip, collector, sink }
    }

    pub(crate) fn finish(self) -> Result<StatementOutput, SessionError> {
        last_result(self.collector.outcomes)
    }
}

impl ResultSink for Output {
    fn columns(&mut self, columns: &[Column]) {
        if self.to_skip == 0 {
            self.collector.columns(columns);
            self.sink.iter_mut().for_each(|sink| sink.columns(columns));
        }
    }

    fn row(&mut self, row: &[ValueRef<'_>]) -> Result<(), SinkError> {
        match &mut self.sink {
            _ if self.to_skip > 0 => Ok(()),
            Some(sink) => sink.row(row),
            None => self.collector.row(row),
        }
    }

    fn end(&mut self, end: End, elapsed: Duration) {
        match self.to_skip.checked_sub(1) {
            Some(left) => self.to_skip = left,
            None => self.collector.end(end, elapsed),
        }
    }

    fn reset(&mut self) {
        debug_assert!(self.sink.is_none(), "streamed rows cannot be taken back");
        self.collector.reset();
    }
}

/// The result of the last statement of a request.
pub(crate) fn last_result(mut results: Vec<TimedOutcome>) -> Result<StatementOutput, SessionError> {
    results.pop().map_or_else(|| Ok(StatementOutput::default()), StatementOutput::try_from)
}
