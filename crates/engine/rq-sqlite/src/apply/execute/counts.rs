//! The counts of a string that commits its own transaction, such as `BEGIN; INSERT …; COMMIT`.
//!
//! A string has the result of its last statement, and a COMMIT counts nothing. Such a string
//! reports the rowid of its last insert instead, and the rows of its last INSERT, UPDATE or DELETE.

use rq_sql::Outcome;

use crate::apply::facts::Control;

/// What the statements of the current string have counted.
#[derive(Debug, Default)]
pub(super) struct StringCounts {
    last_insert_id: Option<i64>,
    rows_affected: Option<u64>,
    has_committed: bool,
}

impl StringCounts {
    /// Records the counts of a statement that has succeeded.
    pub(super) fn record_counts(&mut self, counters: &Outcome) {
        if let Outcome::Done { last_insert_id, rows_affected } = counters {
            self.last_insert_id = last_insert_id.or(self.last_insert_id);
            self.rows_affected = rows_affected.or(self.rows_affected);
        }
    }

    /// Records a statement of transaction control that has succeeded.
    pub(super) fn record_control(&mut self, control: &Control) {
        match control {
            Control::Commit | Control::Release(_) => self.has_committed = true,
            // The counted statements may be among those that are undone.
            Control::Rollback | Control::RollbackTo(_) => *self = Self::default(),
            Control::Begin | Control::Savepoint(_) => {}
        }
    }

    /// The result of the string, given that of its last statement.
    pub(super) fn into_result(self, last: Outcome) -> Outcome {
        let Self { last_insert_id, rows_affected, has_committed } = self;
        let is_blank = matches!(last, Outcome::Empty | Outcome::Done { rows_affected: None, .. });
        if is_blank && has_committed && rows_affected.is_some() {
            Outcome::Done { last_insert_id, rows_affected }
        } else {
            last
        }
    }
}
