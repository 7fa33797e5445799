//! Watches the applied entries for the tagged writes of this node's clients.
//!
//! Every node applies every committed entry, so it can determine locally whether an attempt was committed, and with
//! which results. `node/tagged.rs` describes the protocol.

use std::{collections::BTreeMap, sync::Mutex};

use rq_history::WriteId;
use rq_sqlite::{Applied, EntryId, RequestOutcome};
use rq_sync::lock;
use tokio::sync::Notify;

use crate::base::{client_scope::CancelTarget, command::tag::Tag, observe::clients::RecentClients};

/// Tracks this node's tagged write attempts, to find their outcomes in the applied entries.
#[derive(Debug, Default)]
pub(crate) struct Attempts {
    state: Mutex<State>,
    /// Notified when an entry of a later term is applied. Nothing else wakes a client from the applier's thread.
    term_began: Notify,
    pub(crate) clients: RecentClients,
}

#[derive(Debug, Default)]
struct State {
    last_sequence: u64,
    /// The term of the last applied entry.
    term: u64,
    /// The attempts, by sequence number.
    watched: BTreeMap<u64, (Tag, AttemptStatus)>,
    /// The watched attempts whose entry a cancel has interrupted, by sequence number.
    cancel_targets: BTreeMap<u64, CancelTarget>,
}

/// What the entries applied so far say about an attempt.
#[derive(Debug, PartialEq)]
pub(crate) enum AttemptStatus {
    /// No applied entry contains the attempt.
    Absent,
    /// The attempt had this outcome, in the entry with this index.
    Committed(RequestOutcome, WriteId),
    /// The attempt may be in an entry that this node has skipped.
    Skipped,
}

/// Watches for the outcome of one write attempt until dropped.
pub(crate) struct AttemptWatch<'a> {
    attempts: &'a Attempts,
    pub(crate) tag: Tag,
}

impl Attempts {
    /// Creates a fresh tag without watching for it.
    pub(crate) fn new_tag(&self, origin: u64, term: u64) -> Tag {
        lock(&self.state).new_tag(origin, term)
    }

    /// Creates a fresh tag and watches for it. Call this before the write is sent.
    pub(crate) fn watch(&self, origin: u64, term: u64) -> AttemptWatch<'_> {
        let mut state = lock(&self.state);
        let tag = state.new_tag(origin, term);
        state.watched.insert(tag.sequence, (tag, AttemptStatus::Absent));
        AttemptWatch { attempts: self, tag }
    }

    /// Whether any of these tags is watched, so that the results of their entry are needed.
    pub(super) fn watches_any(&self, tags: &[Tag]) -> bool {
        let mut state = lock(&self.state);
        tags.iter().any(|tag| state.status(tag).is_some())
    }

    /// Records an applied entry. Call this before the applied index is published.
    pub(super) fn record(&self, id: EntryId, tags: &[Tag], applied: &Applied) {
        let mut state = lock(&self.state);
        for (position, tag) in tags.iter().enumerate() {
            // The leader proposes a deferred request again, with the same tag.
            if applied.requests.get(position).is_some_and(|outcome| outcome.is_deferred) {
                continue;
            }
            if let Some(status) = state.status(tag) {
                debug_assert_eq!(tag.term, id.term, "an attempt is appended only in its term");
                debug_assert!(
                    !matches!(status, AttemptStatus::Committed(..)),
                    "a request is committed at most once"
                );
                let outcome = applied.requests.get(position).cloned();
                *status = outcome.map_or(AttemptStatus::Skipped, |outcome| {
                    AttemptStatus::Committed(outcome, WriteId::of_request(id.index, position))
                });
            }
        }
        self.reach_term(&mut state, id.term);
    }

    /// Records that a cancel interrupts the entry with these tags, at a statement of one request.
    pub(crate) fn record_cancel(&self, tags: &[Tag], request: usize, statement: usize) {
        let mut state = lock(&self.state);
        for (position, tag) in tags.iter().enumerate() {
            if state.status(tag).is_some() {
                let target = if position == request {
                    CancelTarget::OwnStatement(statement)
                } else {
                    CancelTarget::OtherRequest
                };
                state.cancel_targets.insert(tag.sequence, target);
            }
        }
    }

    /// Records that entries up to `last` are not applied here, because a snapshot or a repair contains them. Call this
    /// before the applied index is published.
    pub(super) fn skip(&self, last: EntryId) {
        let mut state = lock(&self.state);
        for (tag, status) in state.watched.values_mut() {
            if tag.term <= last.term && *status == AttemptStatus::Absent {
                *status = AttemptStatus::Skipped;
            }
        }
        self.reach_term(&mut state, last.term);
    }

    fn reach_term(&self, state: &mut State, term: u64) {
        if term > state.term {
            state.term = term;
            self.term_began.notify_waiters();
        }
    }
}

impl State {
    fn new_tag(&mut self, origin: u64, term: u64) -> Tag {
        self.last_sequence += 1;
        Tag { origin, sequence: self.last_sequence, term }
    }

    fn status(&mut self, tag: &Tag) -> Option<&mut AttemptStatus> {
        let (watched, status) = self.watched.get_mut(&tag.sequence)?;
        (watched == tag).then_some(status)
    }
}

impl AttemptWatch<'_> {
    /// Waits until an entry of a later term is applied. An attempt that is absent then can never be committed.
    pub(crate) async fn wait_for_later_term(&self) {
        loop {
            // Created before the check, so that a new term in between is not missed.
            let began = self.attempts.term_began.notified();
            if lock(&self.attempts.state).term > self.tag.term {
                return;
            }
            began.await;
        }
    }

    /// Whether this node has applied the attempt.
    pub(crate) fn is_committed(&self) -> bool {
        matches!(lock(&self.attempts.state).status(&self.tag), Some(AttemptStatus::Committed(..)))
    }

    /// What this node was running when a cancel interrupted the attempt's entry.
    pub(crate) fn cancel_target(&self) -> Option<CancelTarget> {
        lock(&self.attempts.state).cancel_targets.get(&self.tag.sequence).copied()
    }

    /// Stops watching the attempt, and returns its status.
    pub(crate) fn finish(self) -> AttemptStatus {
        let watched = lock(&self.attempts.state).watched.remove(&self.tag.sequence);
        watched.map_or(AttemptStatus::Skipped, |(_, status)| status)
    }
}

impl Drop for AttemptWatch<'_> {
    fn drop(&mut self) {
        let mut state = lock(&self.attempts.state);
        state.watched.remove(&self.tag.sequence);
        state.cancel_targets.remove(&self.tag.sequence);
    }
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt as _;

    use super::*;

    fn outcome(error: &str) -> RequestOutcome {
        RequestOutcome::failure(rq_sql::ErrorKind::Other, error)
    }

    #[test]
    fn an_attempt_gets_the_outcome_of_its_own_request() {
        let attempts = Attempts::default();
        let (found, absent) = (attempts.watch(7, 2), attempts.watch(7, 2));
        let tags = [Tag { origin: 8, ..absent.tag }, Tag::default(), found.tag];
        assert!(attempts.watches_any(&tags) && !attempts.watches_any(&tags[..2]));
        let applied = Applied { requests: ["a", "b", "c"].map(outcome).into() };
        attempts.record(EntryId { term: 2, index: 5 }, &tags, &applied);
        assert_eq!(absent.wait_for_later_term().now_or_never(), None);
        attempts.record(EntryId { term: 3, index: 6 }, &[], &Applied::default());
        assert_eq!(absent.wait_for_later_term().now_or_never(), Some(()));
        assert_eq!(
            found.finish(),
            AttemptStatus::Committed(outcome("c"), WriteId::of_request(5, 2))
        );
        assert_eq!(absent.finish(), AttemptStatus::Absent);
        drop(attempts.watch(7, 3));
        assert!(lock(&attempts.state).watched.is_empty());
    }

    #[test]
    fn skipped_entries_may_hold_any_absent_attempt_of_their_terms() {
        let attempts = Attempts::default();
        let [found, hidden, later] = [2, 2, 3].map(|term| attempts.watch(7, term));
        let applied = Applied { requests: vec![outcome("a")] };
        attempts.record(EntryId { term: 2, index: 5 }, &[found.tag], &applied);
        attempts.skip(EntryId { term: 2, index: 9 });
        assert!(found.is_committed());
        assert_eq!(
            (hidden.finish(), later.finish()),
            (AttemptStatus::Skipped, AttemptStatus::Absent)
        );
    }
}
