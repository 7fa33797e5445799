//! Gives each machine its own speed for long entries, and omits rules to show that they are needed.

use std::{cell::Cell, time::Duration};

use rq_sqlite::{Entry, Operation};

thread_local! {
    static OMITTED_RULE: Cell<u8> = const { Cell::new(0) };
}

/// Which entries are long, and how long they take on one machine.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Pace {
    /// A write is long if its index is a multiple of this number.
    pub(crate) period: u64,
    pub(crate) duration: Duration,
}

impl Pace {
    pub(crate) fn applies_to(self, entry: &Entry<'_>) -> bool {
        entry.id.index.is_multiple_of(self.period)
            && !matches!(
                entry.operation,
                Operation::Blank | Operation::Membership(_) | Operation::Mounts(_)
            )
    }
}

/// Makes the nodes on this thread break a rule of `serving/read/passing.rs`; 0 means none.
pub(crate) fn omit_rule(rule: u8) {
    OMITTED_RULE.set(rule);
}

pub(crate) fn omits_rule(rule: u8) -> bool {
    OMITTED_RULE.get() == rule
}
