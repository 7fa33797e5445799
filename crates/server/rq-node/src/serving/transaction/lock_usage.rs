//! Accounts for what a holder of the write lock does, and for how long it keeps others waiting.

use std::{sync::Arc, time::Duration};

use rq_recorder::{Blocker, Ending, Names, Wait};
use rq_sql::split::has_several;

use crate::base::observe::{
    events::{RECORDED_DELAY, whole_milliseconds},
    shapes::{Shape, abbreviate},
};

/// One holder's use of the write lock.
#[derive(Debug, Default)]
pub(super) struct LockUsage {
    /// The time between the holder's calls.
    pub(super) idle: Duration,
    /// The number of writes and claimants that have waited for the holder.
    pub(super) waiters: u64,
    /// The longest time that one of those has waited for the holder.
    pub(super) longest_wait: Duration,
    first_statement: Option<Arc<Shape>>,
    last_statement: Option<Arc<Shape>>,
}

impl LockUsage {
    /// The usage of a new holder, for which this many others already wait.
    pub(super) fn new(waiters: usize) -> Self {
        Self { waiters: waiters as u64, ..Self::default() }
    }

    pub(super) fn add_statement(&mut self, shape: &Arc<Shape>) {
        let slot = match self.first_statement {
            None => &mut self.first_statement,
            Some(_) => &mut self.last_statement,
        };
        *slot = Some(Arc::clone(shape));
    }

    /// Describes the wait that the holder has caused, unless that was short.
    pub(super) fn wait(&self, blocker: Blocker, held: Duration, ending: Ending) -> Option<Wait> {
        (self.longest_wait > RECORDED_DELAY).then(|| Wait {
            blocker,
            held_ms: whole_milliseconds(held),
            idle_ms: whole_milliseconds(self.idle),
            waited_ms: whole_milliseconds(self.longest_wait),
            writes: self.waiters,
            ending,
        })
    }

    /// The user and the statements. `running` is how long the holder's current call has run.
    pub(super) fn names(&self, user: Option<String>, running: Duration) -> Names {
        let text = |shape: &Arc<Shape>| shape.recordable_text().map(|sql| abbreviate(&sql));

        // A statement that has run for this long has compiled, although it was never counted.
        let latest = self.last_statement.as_ref().or(self.first_statement.as_ref());
        let latest_text = latest.and_then(|shape| {
            let has_compiled = running > RECORDED_DELAY && !has_several(&shape.sql);
            if has_compiled { Some(abbreviate(&shape.sql)) } else { text(shape) }
        });

        let names = Names { user, ..Names::default() };
        if self.last_statement.is_none() {
            return Names { statement: latest_text, ..names };
        }
        let statement = self.first_statement.as_ref().and_then(text);
        Names { statement, last_statement: latest_text, ..names }
    }
}
