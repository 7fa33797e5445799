//! Decides which calls of a transaction use the writer on the async worker that received them.
//!
//! Most statements take less time than the two wake-ups of a trip to the applier's thread. A statement that turns out to
//! be long is interrupted, which costs its transaction the dry run. So the rest of that transaction, and all later
//! statements of that shape, go to the thread.

use std::{
    sync::{Mutex, atomic::Ordering},
    time::Duration,
};

use rq_sql::{Statement, classify::begins_with};
use rq_sqlite::Writer;
use rq_sync::lock;

use super::{
    concurrent::COST_MAX,
    protocol::{Action, LeaderCall},
};
use crate::base::{command::size, observe::shapes::Shape};

/// Other statements, such as DROP TABLE, do their work in a few steps that cannot be interrupted.
const KEYWORDS: [&str; 8] =
    ["select", "insert", "update", "delete", "replace", "with", "savepoint", "release"];

/// The maximum size of a statement with its parameters. Compiling cannot be interrupted either.
const STATEMENT_BYTES_MAX: usize = 16 * 1024;

/// A dry run with more statements may take long to roll back.
const ROLLBACK_STATEMENTS_MAX: usize = 100;

/// A concurrent transaction with more statements takes too long to revalidate.
const REPEATED_STATEMENTS_MAX: usize = 16;

/// A transaction stays on the applier's thread after its calls have taken this long. This bounds the work that an
/// interruption can make the transaction repeat.
const TIME_MAX: Duration = Duration::from_millis(500);

/// A transaction also stays on that thread after one call has taken this long.
const CALL_TIME_MAX: Duration = Duration::from_millis(20);

/// Tracks the transaction that uses the writer.
#[derive(Debug, Default)]
pub(crate) struct ShortCalls {
    /// The ID of the transaction, and the time of its calls so far.
    current: Mutex<(u64, Duration)>,
}

impl ShortCalls {
    /// Whether a call is expected to be short. `shape` is that of its statement.
    pub(super) fn admit(&self, call: &LeaderCall, shape: Option<&Shape>) -> bool {
        let is_long = match &call.action {
            Action::Run(step) => {
                !looks_short(&step.statement)
                    || shape.is_some_and(|shape| shape.is_long.load(Ordering::Relaxed))
            }
            Action::Describe(_) => return false,
            Action::Lock | Action::Commit => false,
        };
        self.add_time(call.id, if is_long { TIME_MAX } else { Duration::ZERO }) < TIME_MAX
    }

    /// Adds to the time of transaction `id`, and returns the total.
    pub(super) fn add_time(&self, id: u64, time: Duration) -> Duration {
        let time = if time >= CALL_TIME_MAX { TIME_MAX } else { time };
        let mut current = lock(&self.current);
        let total = if current.0 == id { current.1 + time } else { time };
        *current = (id, total);
        total
    }

    /// Records that a statement of transaction `id` was interrupted because of its length.
    pub(super) fn record_long(&self, id: u64, shape: Option<&Shape>) {
        self.add_time(id, TIME_MAX);
        if let Some(shape) = shape {
            shape.is_long.store(true, Ordering::Relaxed);
        }
    }
}

/// Whether a call needs neither a transcript to be run again, nor a possibly large dry run to be rolled back.
pub(super) fn is_ready(writer: &Writer, call: &LeaderCall) -> bool {
    match writer.dry_run() {
        None => call.transcript.as_ref().is_none_or(|transcript| transcript.steps().is_empty()),
        Some(open) => {
            open.fingerprint() == call.fingerprint
                && (call.action != Action::Commit || open.steps().len() <= ROLLBACK_STATEMENTS_MAX)
        }
    }
}

/// Whether a call of a concurrent transaction is expected to be short, with its revalidation.
pub(super) fn is_short_without_lock(call: &LeaderCall, shape: Option<&Shape>) -> bool {
    let (Action::Run(step), Some(transcript), Some(shape)) =
        (&call.action, &call.transcript, shape)
    else {
        return false;
    };
    let records = transcript.steps();
    looks_short(&step.statement)
        && !shape.is_long.load(Ordering::Relaxed)
        && records.len() <= REPEATED_STATEMENTS_MAX
        && records.iter().map(|record| size(&record.step.statement)).sum::<usize>()
            <= STATEMENT_BYTES_MAX
}

/// Whether the open dry run, if there is one, is quickly rolled back.
pub(super) fn is_dry_run_small(writer: &Writer) -> bool {
    writer.dry_run().is_none() || writer.last_cost() <= COST_MAX
}

fn looks_short(statement: &Statement) -> bool {
    size(statement) <= STATEMENT_BYTES_MAX && begins_with(&statement.sql, &KEYWORDS)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_transaction_that_has_taken_long_stays_on_the_thread() {
        let commit = |id| LeaderCall {
            id,
            node: String::new(),
            fingerprint: id,
            transcript: None,
            valid_at: None,
            releases_lock: false,
            holds_lock: false,
            concurrent: None,
            action: Action::Commit,
        };
        let calls = ShortCalls::default();
        calls.add_time(1, CALL_TIME_MAX / 2);
        assert!(calls.admit(&commit(1), None));
        (0..50).for_each(|_| _ = calls.add_time(1, CALL_TIME_MAX / 2));
        assert!(!calls.admit(&commit(1), None));
        assert!(calls.admit(&commit(2), None));
        calls.add_time(2, CALL_TIME_MAX);
        assert!(!calls.admit(&commit(2), None));
    }
}
