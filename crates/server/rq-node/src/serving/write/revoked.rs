//! The attempts that the leader must no longer append, because their nodes have given them up.
//!
//! Revoking an attempt also revokes all earlier ones of the same process, so one number per process is enough. Those
//! that are still on their way fail as *not done*, and their node sends them again.
//!
//! The list is kept in memory only. An attempt is bound to one term, and a leader that restarts loses its term.

use std::collections::BTreeMap;

use crate::base::command::tag::Tag;

/// The revoked attempts of the current term.
#[derive(Debug, Default)]
pub(super) struct RevokedAttempts {
    term: u64,
    /// The last revoked sequence number of each process.
    last: BTreeMap<u64, u64>,
}

impl RevokedAttempts {
    pub(super) fn insert(&mut self, tag: Tag) {
        if tag.term > self.term {
            *self = Self { term: tag.term, last: BTreeMap::new() };
        }
        let last = self.last.entry(tag.origin).or_default();
        *last = tag.sequence.max(*last);
    }

    pub(super) fn contains(&self, tag: &Tag) -> bool {
        self.last.get(&tag.origin).is_some_and(|last| (1..=*last).contains(&tag.sequence))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn earlier_attempts_of_the_same_process_are_revoked_too() {
        let tag = |origin, sequence| Tag { origin, sequence, term: 1 };
        let mut revoked = RevokedAttempts::default();
        revoked.insert(tag(0, 5));
        revoked.insert(tag(0, 3));
        let tags = [tag(0, 4), tag(0, 5), tag(0, 6), tag(1, 5), Tag::default()];
        assert_eq!(tags.map(|tag| revoked.contains(&tag)), [true, true, false, false, false]);
        revoked.insert(Tag { term: 2, ..tag(1, 1) });
        assert_eq!(revoked.last.len(), 1, "those of earlier terms are forgotten");
    }
}
