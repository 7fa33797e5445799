//! Advises on a migration that holds up other writes for long.

use std::{collections::BTreeSet, time::Duration};

use rq_client::Client;
use rq_history::document::Criteria;
use rq_sql::{batch::BatchStatement, messages::LoggedError, split::statements};
use rq_terminal::settings::duration;

use crate::{
    cli::HistoryList,
    commands::{
        activity::format_seconds,
        batch::is_worthwhile,
        history::{fetch_writes, text::quantity},
    },
};

const LOCK_HOLD_FLAG: &str = "-limit-lock-hold";
/// The default of that flag, for a rehearsal without a cluster.
const DEFAULT_LOCK_HOLD: &str = "10s";

const REMEDY_WITH_URL: &str =
    "add /lock/hold/ to the path of the tool's URL, and connect as a user with the permission load";
/// A mount cannot get an extended lock.
const REMEDY_ON_MOUNT: &str = "split the transaction, stop all other writers during the migration, \
    or raise -limit-lock-hold on the nodes";

/// Suggests `batch` for each table in which an `UPDATE` or `DELETE` on the copy changed many rows.
pub(super) async fn batch_advice(copy: &Client, longest_wait: Duration) -> Vec<String> {
    let criteria = Criteria { min_rows: 1000, ..Criteria::default() };
    let list = fetch_writes(copy, &criteria, &HistoryList::default(), ("limit", 100)).await;
    let mut advice = Vec::new();
    for write in list.unwrap_or_default().writes {
        let texts = write.statements.iter().flat_map(|sql| statements(sql));
        for statement in texts.filter_map(|span| BatchStatement::parse(span.text).ok()) {
            let found =
                write.tables.iter().find(|(name, _)| name.eq_ignore_ascii_case(&statement.table));
            let Some((table, counts)) = found else { continue };
            let (verb, rows) = if statement.is_delete() {
                ("deletes", counts.deleted)
            } else {
                ("updates", counts.updated)
            };
            let line = format!(
                "The migration {verb} {} of {table} in one write; if that need not be atomic, run \
                 it with rqctl batch, so that other writes continue",
                quantity(rows, "row")
            );
            if is_worthwhile(rows, longest_wait) && !advice.contains(&line) {
                advice.push(line);
            }
        }
    }
    advice
}

/// Suggests `batch` if a tool has exceeded `-limit-write-steps`. Inside a transaction, the error
/// has neither that advice nor the statement.
pub(super) fn steps_advice(error_codes: &BTreeSet<String>) -> Option<String> {
    let advice = "The migration exceeds -limit-write-steps; if an UPDATE or DELETE is the cause, \
                  run it separately with rqctl batch";
    error_codes.contains(LoggedError::WRITE_STEPS).then(|| advice.to_owned())
}

/// Warns if a tool's transaction has exceeded `-limit-lock-hold`, or could on a slower machine.
/// `flags` are those of the copy.
pub(super) fn lock_advice(
    flags: &[String],
    longest_wait: Duration,
    error_codes: &BTreeSet<String>,
    is_on_mount: bool,
) -> Option<String> {
    let remedy = if is_on_mount { REMEDY_ON_MOUNT } else { REMEDY_WITH_URL };
    if error_codes.contains(LoggedError::LOCK_HOLD) {
        return Some(format!("Warning: the migration exceeds {LOCK_HOLD_FLAG}; {remedy}"));
    }
    let limit = flags.iter().find_map(|flag| flag.strip_prefix(LOCK_HOLD_FLAG)?.strip_prefix('='));
    let limit = limit.unwrap_or(DEFAULT_LOCK_HOLD);
    // Zero, which disables the limit, does not parse.
    if longest_wait < duration(limit).ok()? / 2 {
        return None;
    }
    Some(format!(
        "Warning: writes waited for {}, and {LOCK_HOLD_FLAG} aborts a transaction after {limit}; \
         if the tool uses one, {remedy}",
        format_seconds(longest_wait.as_secs_f64())
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_wait_near_the_limit_causes_a_warning() {
        for (limit, seconds, warns) in [("10s", 4, false), ("10s", 6, true), ("0s", 60, false)] {
            let flags = [format!("-limit-lock-hold={limit}")];
            let advice = lock_advice(&flags, Duration::from_secs(seconds), &BTreeSet::new(), false);
            assert_eq!(advice.is_some(), warns);
        }
    }
}
