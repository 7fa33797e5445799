//! Detects that this node has applied entries that differ from the cluster's. This happens if a data directory was
//! copied or restored, so that one Raft ID has two histories.
//!
//! openraft assumes that applied entries are the same everywhere: it does not compare them, and would even truncate
//! them. The database would then keep serving data that no other node has. So these checks run before entries are
//! accepted and before the log is truncated. A node that has diverged stops permanently.

use openraft::raft::AppendEntriesRequest;
use rq_sqlite::EntryId;

use super::{TypeConfig, entry_id};

/// The reason shown when a node stops because the cluster does not have its last `applied` entry.
pub(super) fn stop_reason(applied: EntryId) -> String {
    let EntryId { term, index } = applied;
    format!(
        "applied entry {index} of term {term} is not in the cluster's log: this node has diverged, because a data \
         directory was copied or restored. Move this directory aside, and rejoin with an empty \
         one"
    )
}

/// Whether the request shows that the leader has a different entry at the index of `applied`. False if the request does
/// not cover that index.
pub(super) fn contradicts(request: &AppendEntriesRequest<TypeConfig>, applied: EntryId) -> bool {
    // The default id means that nothing was applied, or only the first entry, which is the same everywhere.
    if applied == EntryId::default() {
        return false;
    }
    let previous = request.prev_log_id.as_ref().map(entry_id);
    let first = previous.map_or(0, |previous| previous.index + 1);
    let theirs = match previous {
        Some(previous) if previous.index == applied.index => Some(previous),
        _ => applied
            .index
            .checked_sub(first)
            .and_then(|at| request.entries.get(usize::try_from(at).ok()?))
            .map(|entry| entry_id(&entry.log_id)),
    };
    theirs.is_some_and(|theirs| theirs != applied)
}

/// Whether a snapshot whose last entry is `theirs` must contain a different entry at the index of `applied`. This
/// follows from the IDs alone, because terms never decrease along a log.
pub(super) fn is_contradicted_by_database(applied: EntryId, theirs: EntryId) -> bool {
    applied != EntryId::default()
        && (theirs.index <= applied.index && theirs.term > applied.term
            || theirs.index == applied.index && theirs.term != applied.term)
}

#[cfg(test)]
mod tests {
    use openraft::entry::RaftEntry as _;

    use super::*;
    use crate::replication::raft::log_id;

    fn request(previous: Option<(u64, u64)>, terms: &[u64]) -> AppendEntriesRequest<TypeConfig> {
        let id = |(term, index)| log_id(EntryId { term, index });
        let first = previous.map_or(0, |(_, index)| index + 1);
        let entries = (first..).zip(terms).map(|(index, term)| {
            openraft::Entry::new(id((*term, index)), openraft::EntryPayload::Blank)
        });
        AppendEntriesRequest {
            vote: openraft::Vote::new_committed(9, 1),
            prev_log_id: previous.map(id),
            entries: entries.collect(),
            leader_commit: None,
        }
    }

    #[test]
    fn a_conflict_with_the_applied_entry_is_detected_at_any_position() {
        let applied = EntryId { term: 3, index: 10 };
        for (previous, terms, expected) in [
            (Some((3, 10)), &[][..], false),
            (Some((4, 10)), &[], true),
            (Some((2, 10)), &[4], true),
            (Some((2, 8)), &[2, 3, 5], false),
            (Some((2, 8)), &[2, 4, 5], true),
            (Some((2, 8)), &[2], false),
            (Some((5, 12)), &[5], false),
            (None, &[], false),
        ] {
            assert_eq!(contradicts(&request(previous, terms), applied), expected, "{previous:?}");
        }
        let nothing = EntryId::default();
        assert!(!contradicts(&request(None, &[0, 1]), nothing));
        assert!(!contradicts(&request(Some((1, 3)), &[]), nothing));
    }

    #[test]
    fn a_snapshot_conflicts_if_terms_would_decrease() {
        let applied = EntryId { term: 3, index: 10 };
        for (term, index, expected) in
            [(3, 10, false), (2, 8, false), (3, 9, false), (4, 11, false), (4, 9, true)]
                .into_iter()
                .chain([(4, 10, true), (2, 10, true)])
        {
            let theirs = EntryId { term, index };
            assert_eq!(is_contradicted_by_database(applied, theirs), expected, "{theirs:?}");
            assert!(!is_contradicted_by_database(EntryId::default(), theirs));
        }
    }
}
