//! Validates concurrent transactions that will share one log entry, and applies that entry.
//!
//! Each member is revalidated on top of the members that were accepted before it, through its
//! commit and cleanup. All results are compared, because even those that were valid at the base can
//! be changed by an earlier member. A member that needs another [`Plan`] is committed alone, so no
//! member changes how the others run.

use crate::{
    apply::dry_run::{DryRunError, request, run_transaction},
    apply::effect,
    apply::execute::Execution,
    apply::plan::Plan,
    apply::replay::{DryRunStop, entry_of, replay},
    apply::rows::Collector,
    apply::writer::{ApplyError, Writer},
    entry::{Applied, Counters, Entry, EntryTransaction, RequestOutcome, Settings, TimedOutcome},
    error::{LocalError, SqliteError},
    ids::raise_floors,
    limits::meter::Meter,
    transcript::Transcript,
};

/// A group takes no further member once its statements have this cost, which is that of storing
/// 8 MiB. Short statements can change large rows, and change capture has a limit for each entry.
const GROUP_COST_MAX: u64 = 64 << 20;

/// The result of validating one member of a group.
#[derive(Debug)]
pub enum GroupVerdict {
    /// The member is valid after the members that were accepted before it, and leaves its session
    /// with these counters.
    Accepted(EntryTransaction, Counters),
    /// The member has a conflict, or violates a deferred foreign key.
    Rejected(DryRunError),
    /// The member must be committed alone, under the write lock.
    Alone,
}

impl Writer {
    /// Validates transcripts in order, each within `steps_max` VM steps. The database is unchanged.
    /// Each transcript comes with the index at which it last ran.
    ///
    /// If the group is full, or a member ends the writer's transaction, the later members get no
    /// verdict. Only the floors of the transcripts are changed.
    ///
    /// # Errors
    /// A local failure.
    pub fn validate_group<'a>(
        &mut self,
        transcripts: impl Iterator<Item = (&'a mut Transcript, Option<u64>)>,
        settings: Settings,
        steps_max: u64,
    ) -> Result<Vec<GroupVerdict>, LocalError> {
        self.end_dry_run()?;
        let _rules = Meter::follow(self.session.rules());
        let verdicts = self.validate_members(transcripts, settings, steps_max);
        let rollback = self.session.roll_back();
        rollback.and(verdicts).map_err(|error| error.into_local("validating transactions"))
    }

    fn validate_members<'a>(
        &mut self,
        transcripts: impl Iterator<Item = (&'a mut Transcript, Option<u64>)>,
        settings: Settings,
        steps_max: u64,
    ) -> Result<Vec<GroupVerdict>, SqliteError> {
        self.session.changes.listen(false);
        self.session.begin_for_sql()?;
        self.session.guard_pages(settings.budget)?;
        let mut verdicts = Vec::new();
        for (transcript, valid_at) in transcripts {
            raise_floors(&mut transcript.floors, self.id_reservations().floors());
            let verdict = self.with_step_allowance(steps_max, |writer| {
                let verdict = writer.validate_member(transcript, valid_at, settings);
                verdict.ok().filter(|_| !writer.session.steps.has_yielded())
            });
            let ends_group = verdict.is_none() || !self.session.is_in_transaction();
            verdicts.push(verdict.unwrap_or(GroupVerdict::Alone));
            if ends_group {
                self.session.abandon()?;
                return Ok(verdicts);
            }
            if self.session.entry_cost >= GROUP_COST_MAX {
                break;
            }
        }
        if let Some(GroupVerdict::Accepted(last, _)) = verdicts.last() {
            self.expected_effect =
                effect::digest(self.connection())?.map(|effect| (last.clone(), effect));
        }
        Ok(verdicts)
    }

    /// Leaves the effect of an accepted member in the writer's transaction, and removes any other.
    fn validate_member(
        &mut self,
        transcript: &Transcript,
        valid_at: Option<u64>,
        settings: Settings,
    ) -> Result<GroupVerdict, DryRunStop> {
        let base = self.base();
        let valid_at = valid_at.filter(|index| *index <= base);
        let request = request(transcript.session);
        let mut plan = Plan::default();
        let mut collector = Collector::new(self.options.results);
        let mut execution = Execution::new(
            &mut self.session,
            &mut plan,
            &request,
            0,
            settings,
            Some(&mut collector),
        );
        execution.begin_transaction()?;
        let mut writes = Vec::new();
        let rejection = match replay(&mut execution, transcript, true, valid_at, &mut writes) {
            Ok(_) => execution
                .commit_error()?
                .map(|error| DryRunError::Violation(Box::new(TimedOutcome::failure(error, 0)))),
            // A member that lacks the disk space beside the others may fit into an entry of its own.
            Err(DryRunStop::Mismatch(conflict)) if !execution.is_out_of_space() => Some(conflict),
            Err(stop) => return Err(stop),
        };
        if let Some(rejection) = rejection {
            execution.roll_back_transaction()?;
            return Ok(GroupVerdict::Rejected(rejection));
        }
        let counters = execution.session_counters();
        execution.commit_transaction()?;
        Ok(GroupVerdict::Accepted(entry_of(transcript, &writes, base), counters))
    }

    /// Applies all members of a group if the entry directly follows their base, and otherwise none.
    pub(super) fn apply_group(
        &mut self,
        entry: &Entry<'_>,
        members: &[EntryTransaction],
    ) -> Result<Applied, ApplyError> {
        let mut plan = Plan::default();
        if members.iter().any(|member| member.base != self.base()) {
            plan.fail_as_stale();
        }
        let expected = self.expected_effect.take_if(|(last, _)| members.last() == Some(last));
        self.apply_requests(entry, plan, members.len(), |session, plan| {
            for (number, member) in members.iter().enumerate() {
                run_transaction(session, plan, member, number, entry.settings, None)?;
            }
            if let Some((_, expected)) = expected.as_ref().filter(|_| !plan.flushes)
                && let Some(effect) = effect::digest(session.connection())?
            {
                debug_assert_eq!(effect, *expected, "the entry differs from its validation");
            }
            Ok(vec![RequestOutcome::default(); members.len()])
        })
    }
}
