//! Builds the results of statements.

use std::time::Duration;

use rq_sql::{Column, Origin, Outcome, Rows, Value};

use super::{Execution, StatementResult};
use crate::{
    apply::{facts::StatementFacts, rows::CollectedRows, session::InsertProbe},
    entry::{Details, Mode, TimedOutcome},
    statement::prepared::PreparedStatement,
};

impl Execution<'_> {
    /// The result of a string that ends in a comment or a lone `;`.
    pub(super) fn blank_outcome(&self, begins_with_read: bool) -> Outcome {
        if self.request.mode != Mode::Execute && begins_with_read {
            Outcome::Empty
        } else {
            Outcome::Done { last_insert_id: None, rows_affected: None }
        }
    }

    /// The outcome of a statement that has just run to its end.
    pub(super) fn success_outcome(
        &mut self,
        rows: CollectedRows,
        facts: &StatementFacts,
        probe: Option<&InsertProbe>,
    ) -> Outcome {
        let counters =
            self.counters(facts, |rowid| probe.is_none_or(|probe| probe.is_last_insert(rowid)));
        self.counts.record_counts(&counters);
        match rows {
            CollectedRows::Nothing => counters,
            CollectedRows::Rows(outcome) => {
                self.returning = Some(counters);
                outcome
            }
        }
    }

    /// The counters of a statement that has just run.
    fn counters(&self, facts: &StatementFacts, inserted: impl Fn(i64) -> bool) -> Outcome {
        if !facts.counts_rows() {
            return Outcome::Done { last_insert_id: None, rows_affected: None };
        }
        let connection = self.session.connection();
        let changes = connection.changes();
        let rowid = connection.last_insert_rowid();
        let has_rowid = facts.insert.as_ref().is_some_and(|insert| insert.has_rowids);
        let last_insert_id = (has_rowid && changes > 0 && inserted(rowid)).then_some(rowid);
        Outcome::Done { last_insert_id, rows_affected: Some(changes) }
    }

    /// The result of a PRAGMA that is accepted and ignored.
    pub(super) fn echo_outcome(&self, name: &str, number: i64) -> Outcome {
        if self.request.mode == Mode::Execute {
            return Outcome::Done { last_insert_id: None, rows_affected: None };
        }
        let column = Column { name: name.to_owned(), declared_type: None, table: None };
        Outcome::Rows(Rows { columns: vec![column], rows: vec![vec![Value::Integer(number)]] })
    }

    pub(super) fn origin(&self, prepared: &PreparedStatement) -> Origin {
        if self.request.mode != Mode::Execute && prepared.is_read_only() {
            Origin::Read
        } else {
            Origin::Write
        }
    }

    pub(super) fn timed_outcome(
        &mut self,
        ran: StatementResult,
        elapsed: Duration,
    ) -> TimedOutcome {
        let failed_at = if ran.is_err() { self.statement_offset } else { 0 };
        let outcome = ran.unwrap_or_else(Outcome::Error);
        let (rows_affected, last_insert_id) = match (&outcome, &self.returning.take()) {
            (Outcome::Done { rows_affected, last_insert_id }, _)
            | (Outcome::Rows(_), Some(Outcome::Done { rows_affected, last_insert_id })) => {
                (rows_affected.unwrap_or_default(), *last_insert_id)
            }
            _ => (0, None),
        };
        let details = matches!(self.request.mode, Mode::Session(_)).then(|| Details {
            code: self.error_code,
            rows_affected,
            last_insert_id,
            counters: self.session.counters(),
        });
        TimedOutcome {
            outcome,
            elapsed,
            scanned_rows: self.scanned_rows,
            steps: self.steps_taken,
            failed_at,
            details,
        }
    }

    /// The result of a statement that reports nothing.
    #[expect(clippy::unused_self, reason = "reads as the other results do")]
    pub(super) fn done_result(&self) -> StatementResult {
        Ok(Outcome::Done { last_insert_id: None, rows_affected: None })
    }
}
