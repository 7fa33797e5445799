//! Decides which calls of a transaction use the writer on the async worker that received them.
//!
//! Most statements take less time than the two wake-ups of a trip to the applier's thread. A statement that turns out to
//! be long is interrupted, which costs its transaction the dry run. So the rest of that transaction, and all later
//! statements of that shape, go to the thread.

use std::sync::{Mutex, atomic::Ordering};

use rq_sql::{Statement, classify::begins_with};
use rq_sqlite::Writer;
use rq_sync::lock;

use super::protocol::{Action, LeaderCall};
use crate::base::{command::size, observe::shapes::Shape};

/// Other statements, such as DROP TABLE, do their work in a few steps that cannot be interrupted.
const KEYWORDS: [&str; 8] =
    ["select", "insert", "update", "delete", "replace", "with", "savepoint", "release"];

/// The maximum size of a statement with its parameters. Compiling cannot be interrupted either.
const STATEMENT_BYTES_MAX: usize = 16 * 1024;

/// A dry run with more statements may take long to roll back.
const ROLLBACK_STATEMENTS_MAX: usize = 100;

/// Remembers the last transaction that had a long statement. Only one transaction uses the writer at a time.
#[derive(Debug, Default)]
pub(crate) struct ShortCalls {
    long_transaction: Mutex<Option<u64>>,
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
        let mut long_transaction = lock(&self.long_transaction);
        if is_long {
            *long_transaction = Some(call.id);
        }
        *long_transaction != Some(call.id)
    }

    /// Records that a statement of transaction `id` was interrupted because of its length.
    pub(super) fn record_long(&self, id: u64, shape: Option<&Shape>) {
        *lock(&self.long_transaction) = Some(id);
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

fn looks_short(statement: &Statement) -> bool {
    size(statement) <= STATEMENT_BYTES_MAX && begins_with(&statement.sql, &KEYWORDS)
}
