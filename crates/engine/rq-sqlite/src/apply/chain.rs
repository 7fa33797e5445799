//! Applies a *chain*: the consecutive writes of a script, in one entry.
//!
//! Each write runs as a request of its own would, with its own budget, random numbers and place in the history. The
//! chain ends after the first write that fails. It also ends once it has done a fixed amount of work, because other
//! writes are waiting. Its client sees that from the number of results, and sends the rest again.

use crate::{
    apply::{
        execute::Execution,
        plan::{Plan, Stop},
        rows::Collector,
        session::WriterConnection,
    },
    entry::{EntryRequest, Mode, RequestOutcome, Settings},
};

/// No write begins after this many steps, including those of compiling, or after this many writes. These constants
/// are part of the apply rules.
const STEPS_MAX: u64 = 500_000;
const WRITES_MAX: usize = 1024;

/// Each changed row and each freed page counts as this many steps. Deleting takes few steps however
/// large the rows are, and the change stream keeps the rows of an entry in memory.
const STEPS_PER_ROW_OR_PAGE: u64 = 128;

/// The budget that replaces an unlimited one, because steps are counted only against a budget.
const UNREACHABLE_STEPS: u64 = 1 << 52;

/// Runs the writes of `chain`. The outcome has the results of the settings, and then one for each write that has run.
///
/// # Errors
/// The attempt to apply the entry is aborted; see [`Stop`].
pub(crate) fn run(
    session: &mut WriterConnection,
    plan: &mut Plan,
    chain: &EntryRequest,
    mut settings: Settings,
    mut collector: Option<&mut Collector>,
) -> Result<RequestOutcome, Stop> {
    if settings.budget.steps == 0 {
        settings.budget.steps = UNREACHABLE_STEPS;
    }

    let mut whole = RequestOutcome::default();
    let mut steps = 0_u64;
    for (number, strings) in (0..WRITES_MAX).map_while(|number| chain.link(number)).enumerate() {
        let statements = strings.cloned().collect();
        let request = EntryRequest { mode: Mode::Execute, transaction: false, statements };
        let (changes_before, pages_before) =
            (session.connection().total_changes(), session.used_pages());
        let mut execution =
            Execution::new(session, plan, &request, number, settings, collector.as_deref_mut());
        let mut outcome = execution.run()?;

        // A write that was deferred or left out has no result. As the first of the next chain, it gets its own error.
        let has_run = !outcome.results.is_empty();
        if number == 0 {
            whole = outcome;
        } else if let Some(result) = outcome.results.pop() {
            whole.results.push(result);
            whole.further_writes = number;
        }

        if !has_run || execution.has_failed() {
            break;
        }

        steps = steps.saturating_add(execution.steps_charged());
        let rows = session.connection().total_changes().saturating_sub(changes_before);
        let freed_pages = pages_before.saturating_sub(session.used_pages());
        steps = steps.saturating_add((rows + freed_pages) * STEPS_PER_ROW_OR_PAGE);
        if steps >= STEPS_MAX {
            break;
        }
        session.changes.renew_limit();
    }
    Ok(whole)
}
