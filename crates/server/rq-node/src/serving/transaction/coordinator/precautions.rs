//! Applies what the node knows about conflicts to one transaction, and reports its outcome.

use rq_sql::Statement;

use super::{Begin, Caller, Coordinator, Wait};
use crate::serving::transaction::contention::{
    Precaution, StatementKind, hash_of, hash_with_values,
};

impl Coordinator {
    /// Prepares the next statement to wait, if it keeps causing conflicts. Returns whether the
    /// statement may wait, for which even a query must run on the leader.
    pub(super) fn take_precaution(&mut self, statement: &Statement, caller: &Caller) -> bool {
        let may_write = caller.may_write() && self.begin != Begin::ReadOnly;
        // A person's transaction, which releases the lock, must not keep others waiting.
        if !self.is_concurrent || !may_write || caller.releases_lock {
            return false;
        }
        self.prepare_wait(statement) || self.transactions.starvation.is_announced(statement)
    }

    /// Takes the precaution for the statement's kind, and returns whether there is one.
    fn prepare_wait(&mut self, statement: &Statement) -> bool {
        let contention = &self.transactions.contention;
        if contention.is_empty() {
            return false;
        }
        let kind = self.kind_of(statement);
        let Some(assessment) = contention.assess(kind) else { return false };
        self.assessments.entry(kind).or_insert(assessment);
        let precaution = assessment.precaution;
        if precaution == Precaution::None {
            return false;
        }
        let takes_lock = precaution == Precaution::Lock;
        if self.wait.is_none() {
            let wait = Wait {
                shape_queue: (precaution != Precaution::QueueByValues).then_some(kind.shape),
                values_queue: hash_with_values(statement),
                takes_lock,
            };
            self.wait = Some((wait, self.transcript.steps().len()));
        } else if takes_lock {
            self.fall_back_to_lock();
        }
        true
    }

    /// What the next statement waits for.
    pub(super) fn next_wait(&self) -> Option<Wait> {
        let (wait, position) = self.wait?;
        (position == self.transcript.steps().len()).then_some(wait)
    }

    pub(super) fn report_commit(&self) {
        for kind in self.assessments.keys() {
            self.transactions.contention.record_commit(*kind);
        }
    }

    /// Reports a conflict of the statement at this position of the transcript.
    pub(super) fn report_conflict(&self, position: usize) {
        if self.transcript.reserves_ids
            && let Some(record) = self.transcript.steps().get(position)
        {
            let kind = self.kind_of(&record.step.statement);
            let assessment = self.assessments.get(&kind).copied().unwrap_or_default();
            self.transactions.contention.record_conflict(kind, assessment);
        }
    }

    fn kind_of(&self, statement: &Statement) -> StatementKind {
        let shape_of = |statement| {
            hash_of(&self.transactions.writes.shapes.of(std::slice::from_ref(statement))[0].sql)
        };
        // The session's settings and early savepoints have no digest.
        let first = self.transcript.steps().iter().find(|record| record.digest.is_some());
        StatementKind {
            first_shape: shape_of(first.map_or(statement, |record| &record.step.statement)),
            shape: shape_of(statement),
        }
    }
}
