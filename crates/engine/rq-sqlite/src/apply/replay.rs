//! Runs a transcript again on the writer, and compares the results with those that its client saw.

use rq_sql::{
    Outcome,
    frozen::access::{Access, access},
};

use crate::{
    apply::dry_run::DryRunError,
    apply::execute::{Execution, interactive::Interruption},
    entry::{EntryTransaction, TimedOutcome, TransactionStep},
    ids::order::{OrderConflict, OrderViolation},
    rules::RULES_6,
    transcript::Transcript,
};

/// A failed revalidation.
#[derive(Debug)]
pub struct Conflict {
    /// What has changed.
    pub kind: ConflictKind,
    /// The statement whose result has changed, or whose ID was overtaken.
    pub sql: String,
    /// The position of that statement in the transcript.
    pub step: usize,
}

/// The ways in which a revalidation fails.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ConflictKind {
    /// A result that the client has seen is no longer true.
    Result,
    /// An inserted row no longer gets the rowid that the client was told.
    Rowid,
    /// The same in a concurrent transaction, which cannot reserve every rowid.
    UnreservedRowid,
    /// A recorded ID is taken, or may have been used meanwhile.
    ReservedId,
    /// The transaction depends on the order of its IDs in this table, and was overtaken there.
    IdOrder(String, OrderViolation),
}

impl ConflictKind {
    pub(super) fn at(self, position: usize, step: &TransactionStep) -> DryRunError {
        DryRunError::Conflict(Conflict {
            kind: self,
            sql: step.statement.sql.clone(),
            step: position,
        })
    }
}

/// Checks the order of generated IDs, after a statement of this transaction has run.
pub(super) fn check_order(
    execution: &mut Execution<'_>,
    transcript: &Transcript,
) -> Result<(), DryRunStop> {
    let Some(OrderConflict { violation, table, step }) = execution.ids().check_order() else {
        return Ok(());
    };
    let kind = ConflictKind::IdOrder(table, violation);
    Err(DryRunStop::Mismatch(kind.at(step, &transcript.steps()[step].step)))
}

/// Why one attempt of a dry run has ended early.
pub(super) enum DryRunStop {
    /// A result differs from the one that the client has seen.
    Mismatch(DryRunError),
    Interruption(Interruption),
}

impl<T: Into<Interruption>> From<T> for DryRunStop {
    fn from(interruption: T) -> Self {
        Self::Interruption(interruption.into())
    }
}

/// Runs the statements of a transcript again, and lists those for the log in `writes`. Queries are skipped unless
/// `compares` is set, and also if nothing that they read has changed since they were `valid_at`.
/// Returns whether the hidden rowid of a row has changed.
pub(super) fn replay(
    execution: &mut Execution<'_>,
    transcript: &Transcript,
    compares: bool,
    valid_at: Option<u64>,
    writes: &mut Vec<(usize, bool)>,
) -> Result<bool, DryRunStop> {
    writes.clear();
    let recorded_ids = transcript.steps().iter().map(|record| record.step.ids.as_slice());
    execution.ids().begin_dry_run(&transcript.floors, transcript.id, recorded_ids);
    let mut has_moved_rows = false;
    for (index, record) in transcript.steps().iter().enumerate() {
        let sql = &record.step.statement.sql;
        let mismatch = |kind: ConflictKind| DryRunStop::Mismatch(kind.at(index, &record.step));
        if compares && record.is_unrepeatable() {
            return Err(mismatch(ConflictKind::Result));
        }
        if has_moved_rows && execution.uses_rowids(&record.step) {
            return Err(mismatch(ConflictKind::Rowid));
        }
        let expected =
            if compares || access(sql) == Access::Write { record.expected_digest() } else { None };
        // The entry omits a PRAGMA that failed on a snapshot, and before rules 6 it could take effect here.
        let is_unsafe = execution.rules() < RULES_6 && record.step.may_be_pragma();
        if (expected.is_none() || is_unsafe) && !record.has_effect {
            continue;
        }
        if !record.has_effect
            && access(sql) == Access::Query
            && valid_at.is_some_and(|index| execution.can_skip(sql, index))
        {
            continue;
        }
        let before = execution.total_changes();
        let mut result = match execution.run_step(&record.step) {
            Err(Interruption::Aborted(_)) if execution.ids().has_lost_id() => {
                return Err(mismatch(ConflictKind::ReservedId));
            }
            // The statement did not end the transaction when the client ran it.
            Err(Interruption::Aborted(_)) if compares => {
                return Err(mismatch(ConflictKind::Result));
            }
            result => result?,
        };
        if transcript.reserves_ids && record.rowid.is_none() {
            execution.withhold_hidden_rowid(sql, &mut result);
        }
        let digest = execution.digest(&result, !transcript.hides_rowids && record.rowid.is_none());
        // The entry would lack what a query writes only now.
        let has_new_effect = !record.has_effect && execution.total_changes() != before;
        if expected.is_some_and(|expected| expected != digest) || has_new_effect {
            return Err(mismatch(ConflictKind::Result));
        }
        match (record.rowid, rowid(&result)) {
            // An upsert has become an update.
            (Some(_), None) => return Err(mismatch(ConflictKind::Result)),
            (Some(old), new) if Some(old) != new => {
                if transcript.reserves_ids {
                    return Err(mismatch(ConflictKind::UnreservedRowid));
                }
                if execution.uses_rowids(&record.step) || !execution.inserts_hidden_rowid(sql) {
                    return Err(mismatch(ConflictKind::Rowid));
                }
                has_moved_rows = true;
            }
            _ => {}
        }
        check_order(execution, transcript)?;
        if record.has_effect {
            writes.push((index, has_failed(&result)));
        }
    }
    Ok(has_moved_rows)
}

pub(super) fn rowid(result: &TimedOutcome) -> Option<i64> {
    result.details?.last_insert_id
}

pub(super) fn has_failed(result: &TimedOutcome) -> bool {
    // A result that is too large is an error only where results are collected.
    matches!(&result.outcome, Outcome::Error(error) if error.kind != rq_sql::ErrorKind::ResultTooLarge)
}

/// The log's form of a transcript, given the `writes` that [`replay`] has listed.
pub(super) fn entry_of(
    transcript: &Transcript,
    writes: &[(usize, bool)],
    base: u64,
) -> EntryTransaction {
    let steps =
        writes.iter().map(|(index, failed)| (transcript.steps()[*index].step.clone(), *failed));
    EntryTransaction {
        id: transcript.id,
        base,
        session: transcript.session,
        steps: steps.collect(),
        floors: transcript.floors.clone(),
    }
}
