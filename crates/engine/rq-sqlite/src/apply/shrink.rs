//! Applies a step of a shrink; see [`crate::shrink`].

use std::time::Instant;

use rq_sql::{ErrorKind, Origin, Outcome, SqlError};

use crate::{
    apply::writer::{ApplyError, Writer},
    entry::{Applied, Entry, RequestOutcome, TimedOutcome, shrink_step::ShrinkStep},
    error::{LocalKind, SqliteError},
    file::raw::RawPages,
    shrink::{
        check::{Check, StepError},
        edit::Edit,
        omission::ShrinkRule,
        pages::{Pages, ShrinkRefusal},
    },
};

impl Writer {
    /// Applies a step. Its result is the number of moved pages, or the reason why it had no effect.
    ///
    /// Damage is a result here, although it may be in this node's file alone. The node then differs
    /// from the others, and the consistency checks repair it. Stopping at the entry instead would
    /// block all writes for the sake of optional work.
    pub(super) fn apply_shrink(
        &mut self,
        entry: &Entry<'_>,
        step: &ShrinkStep,
    ) -> Result<Applied, ApplyError> {
        let started = Instant::now();
        let result = self.attempt(entry.id, |writer| {
            writer.session.lift_page_limit()?;
            writer.session.begin()?;
            let result = match writer.run_step(step, writer.step_budget(entry)) {
                Ok(moves) => Ok(moves),
                Err(error) => {
                    let refusal = refusal(error)?;
                    writer.session.roll_back()?;
                    writer.session.begin()?;
                    Err(refusal)
                }
            };
            writer.finish(entry.id)?;
            Ok(result)
        })?;
        let outcome = match result {
            Ok(moves) => Outcome::Done { last_insert_id: None, rows_affected: Some(moves) },
            Err(refusal) => {
                tracing::error!(component = "db", "entry {}: {refusal}", entry.id.index);
                let (kind, message) = (ErrorKind::Other, refusal.to_string());
                Outcome::Error(SqlError::new(kind, message, Origin::Write))
            }
        };
        let results = vec![TimedOutcome::new(outcome, started.elapsed())];
        Ok(Applied { requests: vec![RequestOutcome { results, ..RequestOutcome::default() }] })
    }

    /// How many pages a step may write; 0 means no limit. A step never fails because of its budget:
    /// it moves fewer pages.
    fn step_budget(&self, entry: &Entry<'_>) -> u64 {
        let page_limit = entry.settings.budget.pages;
        let Some(space) = entry.space else { return page_limit };
        let page_size = RawPages::of(self.connection()).page_size();
        let fitting_pages = space.budget(self.database_bytes()) / u64::from(page_size);
        if page_limit == 0 { fitting_pages } else { fitting_pages.min(page_limit) }
    }

    /// Computes, writes and checks a step in the open transaction. Returns the number of moves.
    fn run_step(&mut self, step: &ShrinkStep, budget: u64) -> Result<u64, StepError> {
        let pages = RawPages::of(self.connection());
        let mut source = |page| pages.read(page).map_err(StepError::from);
        let mut snapshot = Pages::open(pages.count(), pages.page_size(), &mut source)?;
        let edit = Edit::compute(&mut snapshot, step, budget)?;
        let mut check = None;
        if !ShrinkRule::CheckStep.is_omitted() {
            check = Some(Check::before(self.connection(), step, &edit)?);
        }
        if edit.moves_roots {
            self.session.schema_changed();
        }
        let pages = RawPages::of(self.connection());
        for (page, data) in &edit.writes {
            pages.write(*page, data)?;
        }
        if edit.moves_roots {
            pages.finish(edit.page_count)?;
        } else {
            pages.set_count(edit.page_count)?;
        }
        if let Some(check) = check {
            check.after(self.connection())?;
        }
        Ok(edit.moves.len() as u64)
    }
}

/// The result of a step that has failed, unless the failure is local and the entry must be retried.
fn refusal(error: StepError) -> Result<ShrinkRefusal, SqliteError> {
    match error {
        StepError::Refused(refusal) => Ok(refusal),
        StepError::Sqlite(error)
            if matches!(error.local_kind(), None | Some(LocalKind::Corrupt)) =>
        {
            Ok(ShrinkRefusal::FailedCheck(error.message))
        }
        StepError::Sqlite(error) => Err(error),
    }
}
