//! Checks the database when there is a sign of damage, and keeps the report of damage true.
//!
//! | the node has | a check runs |
//! |---|---|
//! | no report | after SQLite has reported corruption, which SQL can also provoke on an intact file |
//! | a report | at startup, after a write, and after a client has run an integrity check |
//!
//! A check reads the whole database. So a pause follows each, whatever clients send.
//!
//! A changed page may hold a wrong value that no check can find, and a write may have copied that
//! value anywhere. So the page stays reported until its content is right again, or until it has
//! changed and the operator has then run `PRAGMA integrity_check`.

use std::{
    collections::BTreeMap,
    sync::{Arc, Weak},
    time::Duration,
};

use rq_sqlite::{ChangedPage, CorruptionSigns, Journal, LocalKind, PageReadError};
use tokio::{
    task::spawn_blocking,
    time::{Instant, sleep},
};

use crate::state_machine::{
    StateLayer,
    damage::{DamageReport, ReportVersion},
};

/// How often the node looks for a reason to check.
const POLL_INTERVAL: Duration = Duration::from_millis(250);
/// The pause after a check is this many times as long as the check took.
const PAUSE_FACTOR: u32 = 10;
const PAUSE_MIN: Duration = Duration::from_secs(3);
/// The length at which SQLite's description of a problem is cut.
const PROBLEM_CHARACTERS_MAX: usize = 300;

const CHECK_CANCELLED: &str = "a check of the database for damage was cancelled, because the WAL grew too much \
    meanwhile. It will be repeated; to let it finish, pause large writes";

/// What can make a check due.
#[derive(Clone, Copy)]
struct Triggers {
    signs: CorruptionSigns,
    /// The last entry that may have changed the database; `None` before the first check.
    last_change: Option<u64>,
    report: ReportVersion,
}

/// Runs the checks that are due, until the node stops.
pub(crate) async fn watch(state: Weak<StateLayer>, signs_at_start: CorruptionSigns) {
    let mut handled =
        Triggers { signs: signs_at_start, last_change: None, report: ReportVersion::default() };
    let mut pause = POLL_INTERVAL;
    loop {
        sleep(pause).await;
        let Some(state) = state.upgrade().filter(|state| !state.health.is_stopping()) else {
            return;
        };
        let began = Instant::now();
        let Ok((now_handled, has_checked)) =
            spawn_blocking(move || check_if_due(&state, handled)).await
        else {
            return;
        };
        handled = now_handled;
        pause =
            if has_checked { PAUSE_MIN.max(began.elapsed() * PAUSE_FACTOR) } else { POLL_INTERVAL };
    }
}

/// Returns the triggers that are now dealt with, and whether a check has run.
fn check_if_due(state: &StateLayer, handled: Triggers) -> (Triggers, bool) {
    let record = &state.health.damage;
    record.store_if_outdated();
    let (signs, last_change) = (CorruptionSigns::current(), Some(state.progress.last_change()));
    let is_requested = signs.checks != handled.signs.checks;
    let is_due = if record.is_reported() {
        is_requested || last_change != handled.last_change || record.version() != handled.report
    } else {
        signs.errors != handled.signs.errors || (is_requested && state.health.has_possible_damage())
    };
    if !is_due {
        return (Triggers { signs, ..handled }, false);
    }
    let (former, version) = record.report();
    let mut report = former.clone();
    match check(state, &mut report, is_requested) {
        Ok(()) => {}
        Err(PageReadError::Local(error)) if error.kind == LocalKind::Corrupt => {
            report.problem = Some(error.message);
        }
        Err(PageReadError::Interrupted) => return (handled, true),
        Err(error) => {
            tracing::warn!(component = "store", "cannot check the database for damage: {error}");
            return (handled, true);
        }
    }
    let is_intact = report.is_empty();
    if !record.conclude(version, report) {
        return (handled, true);
    }
    if is_intact {
        tracing::info!(component = "store", "the database has passed an integrity check");
        if is_requested {
            state.health.set_possible_damage(None);
        }
        if !former.is_empty() {
            // The archive may still remember other contents for the pages that were damaged.
            state.engine.readers.reread_all_pages();
        }
    }
    // The errors that the check itself has met are no reason for another.
    let signs = CorruptionSigns { errors: CorruptionSigns::current().errors, ..signs };
    (Triggers { signs, last_change, report: record.version() }, true)
}

/// Checks the database, and updates the report.
fn check(
    state: &StateLayer,
    report: &mut DamageReport,
    is_requested: bool,
) -> Result<(), PageReadError> {
    let export = Arc::new(state.engine.readers.begin_export(Journal::Wal)?);
    tokio::spawn(state.copier.cancel_at_wal_limit(export.handle(), CHECK_CANCELLED));
    let scratch = &state.engine.applier.replacer().options().scratch;
    let numbers: Vec<_> = report.pages.keys().copied().collect();
    let checksums: BTreeMap<_, _> =
        numbers.iter().copied().zip(export.checksums_in_use(&numbers)?).collect();

    // A page that was written since it was found may have another owner by now.
    if !report.has_owners && !report.pages.is_empty() {
        let is_unwritten = |page: &&ChangedPage| checksums[&page.number] == Some(page.after);
        let unwritten = report.pages.values().filter(is_unwritten).map(|page| page.number);
        let owners = export.owners_of(&unwritten.collect(), scratch)?;
        report.add_owners(owners);
    }

    let problem = export.find_damage(scratch)?;
    report.problem = problem.map(|problem| problem.chars().take(PROBLEM_CHARACTERS_MAX).collect());
    if report.problem.is_none() {
        report.pages.retain(|number, page| is_still_damaged(page, checksums[number], is_requested));
    }
    if report.is_empty() {
        *report = DamageReport::default();
    }
    Ok(())
}

/// Whether a changed page counts as damaged, although the database passes the integrity check.
/// `checksum` is `None` if the page is free now.
fn is_still_damaged(page: &ChangedPage, checksum: Option<u64>, is_requested: bool) -> bool {
    match checksum {
        Some(checksum) if checksum == page.before => false,
        Some(checksum) if checksum == page.after => true,
        // A write may have corrected the value, or only copied it. Only the operator knows.
        Some(_) | None => !is_requested,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_operator_clears_a_changed_page_that_was_written_or_freed_since() {
        let page = ChangedPage { number: 7, before: 1, after: 2 };
        for (checksum, expected) in [
            (None, [true, false]),
            (Some(1), [false, false]),
            (Some(2), [true, true]),
            (Some(3), [true, false]),
        ] {
            let found = [false, true].map(|asked| is_still_damaged(&page, checksum, asked));
            assert_eq!(found, expected, "{checksum:?}");
        }
    }
}
