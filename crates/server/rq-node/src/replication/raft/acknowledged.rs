//! Remembers what each member has acknowledged to this leader, to detect members that have lost acknowledged entries.
//!
//! openraft assumes that this cannot happen: it would resend the same entries forever, and count the member's
//! heartbeats. Acknowledgements count for one term only: entries acknowledged to an earlier leader may have been
//! replaced since.

use std::{collections::BTreeMap, sync::Mutex};

use rq_sync::lock;
use rq_text::peer::PeerError;

/// The last entry each member has acknowledged, by Raft id, with the leader's term at that time.
#[derive(Debug, Default)]
pub(crate) struct Acknowledgements(Mutex<BTreeMap<u64, (u64, u64)>>);

impl Acknowledgements {
    /// Records that a member has durably stored all entries up to `index`.
    pub(super) fn record(&self, member: u64, term: u64, index: u64) {
        let mut all = lock(&self.0);
        let latest = all.entry(member).or_default();
        *latest = (*latest).max((term, index));
    }

    /// The last entry a member has acknowledged to this node as the leader of `term`, if any.
    pub(super) fn last_index(&self, member: u64, term: u64) -> Option<u64> {
        let all = lock(&self.0);
        all.get(&member).filter(|(of, _)| *of == term).map(|(_, index)| *index)
    }
}

/// The message for a member that is excluded because its log ends at `reach`, although it had acknowledged more.
pub(crate) fn exclusion_reason(reach: u64, acknowledged: u64) -> String {
    format!(
        "{}: its log ends at index {reach}, but it had acknowledged index {acknowledged}. Its data \
         directory was restored from an older copy, or its disk has lost data. Restore the newest \
         data directory, or move this one aside, and let the node join with an empty one",
        PeerError::LostEntries
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn acknowledgements_only_grow_and_count_for_one_term() {
        let all = Acknowledgements::default();
        assert_eq!(all.last_index(1, 3), None);
        for (term, index) in [(3, 10), (3, 8), (2, 20)] {
            all.record(1, term, index);
            assert_eq!(all.last_index(1, 3), Some(10));
        }
        assert_eq!((all.last_index(1, 2), all.last_index(2, 3)), (None, None));
        all.record(1, 4, 7);
        assert_eq!((all.last_index(1, 3), all.last_index(1, 4)), (None, Some(7)));
    }
}
