//! Remembers which recent entries committed which interactive transaction.
//!
//! A transaction can commit only as the entry after its base. So a node whose leader did not respond to a commit learns
//! the outcome by applying that entry itself.

use std::{collections::VecDeque, sync::Mutex};

use rq_sync::lock;

/// How many commits are remembered: far more than can follow one whose outcome is still awaited.
const COMMITS_MAX: usize = 16 * 1024;

/// Remembers which recent entries have committed which transactions.
#[derive(Debug, Default)]
pub(crate) struct Commits(Mutex<RecentCommits>);

#[derive(Debug, Default)]
struct RecentCommits {
    /// The index of each entry and the ID of its transaction, oldest first.
    commits: VecDeque<(u64, u64)>,
    /// `commits` is complete for the entries after `after`, up to `last`.
    after: u64,
    last: u64,
}

impl Commits {
    /// Records that an entry was applied here, and the transaction that it committed, if any.
    pub(crate) fn record(&self, index: u64, transaction: Option<u64>) {
        let mut recent = lock(&self.0);
        if index != recent.last + 1 {
            // A snapshot or a repair has skipped entries.
            recent.after = index.saturating_sub(1);
        }
        recent.last = index;
        let Some(id) = transaction else { return };
        if recent.commits.len() == COMMITS_MAX
            && let Some((forgotten, _)) = recent.commits.pop_front()
        {
            recent.after = recent.after.max(forgotten);
        }
        recent.commits.push_back((index, id));
    }

    /// The index of the entry after `index` that committed transaction `id`, if this node has applied one.
    pub(crate) fn find_after(&self, index: u64, id: u64) -> Option<u64> {
        let recent = lock(&self.0);
        let mut newer = recent.commits.iter().rev().take_while(|(at, _)| *at > index);
        newer.find(|(_, committed)| *committed == id).map(|(at, _)| *at)
    }

    /// Whether this node knows the commits of all entries after `index`, up to `applied`.
    pub(crate) fn covers(&self, index: u64, applied: u64) -> bool {
        let recent = lock(&self.0);
        recent.after <= index && recent.last == applied
    }

    /// Whether entry `index` committed transaction `id`; `None` if this node does not know.
    pub(crate) fn has_committed(&self, index: u64, id: u64) -> Option<bool> {
        let recent = lock(&self.0);
        if recent.commits.contains(&(index, id)) {
            return Some(true);
        }
        (recent.after < index && index <= recent.last).then_some(false)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_outcome_is_unknown_for_skipped_and_forgotten_entries() {
        let commits = Commits::default();
        commits.record(5, Some(50));
        commits.record(6, None);
        let outcomes = |id| [4, 5, 6, 7].map(|index| commits.has_committed(index, id));
        assert_eq!(outcomes(50), [None, Some(true), Some(false), None]);
        commits.record(8, None);
        assert_eq!(outcomes(51), [None; 4]);
        for index in 9..=9 + COMMITS_MAX as u64 {
            commits.record(index, Some(index));
        }
        assert_eq!([9, 10].map(|index| commits.has_committed(index, index)), [None, Some(true)]);
    }
}
