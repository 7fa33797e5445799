//! Remembers why members last refused this leader, or were refused by it.
//!
//! A refused member often exits at once. Without the reason, operators would see only that its port is closed.

use std::{collections::BTreeMap, sync::Mutex};

use rq_sync::lock;
use rq_text::peer::PeerFailure;

/// The longest reason that is kept, in characters.
const REASON_CHARACTERS_MAX: usize = 600;

/// The last refusal of each member that has accepted no request since, by Raft ID.
#[derive(Debug, Default)]
pub(crate) struct Refusals(Mutex<BTreeMap<u64, PeerFailure>>);

impl Refusals {
    pub(crate) fn record(&self, member: u64, reason: &PeerFailure) {
        let mut refusals = lock(&self.0);
        let last = refusals.entry(member).or_default();
        last.text = reason.text.chars().take(REASON_CHARACTERS_MAX).collect();
        // A member that this leader has excluded repeats the leader's reason, without its codes.
        if !reason.kinds.is_empty() {
            last.kinds.clone_from(&reason.kinds);
        }
    }

    /// Forgets the refusal of a member that follows this leader again.
    pub(super) fn clear(&self, member: u64) {
        lock(&self.0).remove(&member);
    }

    /// Forgets all refusals. They may become outdated while another node is the leader.
    pub(super) fn clear_all(&self) {
        lock(&self.0).clear();
    }

    pub(crate) fn of(&self, member: u64) -> Option<PeerFailure> {
        lock(&self.0).get(&member).cloned()
    }
}
