//! Observes all Raft messages, and checks Raft's safety properties on them.

use std::collections::BTreeMap;

use bytes::Bytes;

use crate::{
    base::call_kind::RAFT,
    replication::raft::wire::{Header, RaftRequest, RaftResponse, RawRequest},
};

/// The leaders and votes observed so far.
#[derive(Debug, Default)]
pub(crate) struct Witness {
    /// The leader of each term.
    leaders: BTreeMap<u64, u64>,
    /// Each member's vote in each term.
    votes: BTreeMap<(u64, u64), u64>,
    /// The first violation.
    violation: Option<String>,
}

impl Witness {
    /// Observes a request when it is sent.
    pub(crate) fn observe_request(&mut self, from: &str, request: &Bytes) {
        let Some((_, RaftRequest::Append(append))) = raft_request(request) else { return };
        if append.vote.committed {
            self.leads(append.vote.leader_id.term, append.vote.leader_id.voted_for, from);
        }
    }

    /// Observes the response to a request.
    pub(crate) fn observe_response(&mut self, by: &str, request: &Bytes, response: &Bytes) {
        let Some((header, RaftRequest::Vote(asked) | RaftRequest::TransferVote(asked))) =
            raft_request(request)
        else {
            return;
        };
        let Ok(RaftResponse::Vote(response)) = RaftResponse::decode(response.clone()) else {
            return;
        };
        if response.vote_granted {
            let asked = asked.vote.leader_id;
            let voted = *self.votes.entry((header.to, asked.term)).or_insert(asked.voted_for);
            if voted != asked.voted_for {
                self.violates(format!(
                    "{by} voted for {voted:x} and for {:x} in term {}",
                    asked.voted_for, asked.term
                ));
            }
        }
    }

    /// Records that a member claims leadership in a term.
    pub(crate) fn leads(&mut self, term: u64, leader: u64, from: &str) {
        let first = *self.leaders.entry(term).or_insert(leader);
        if first != leader {
            self.violates(format!("{from}: {leader:x} leads in term {term}, as did {first:x}"));
        }
    }

    /// The number of terms that have had a leader.
    pub(crate) fn terms(&self) -> u64 {
        self.leaders.len() as u64
    }

    /// The first violation, if any.
    pub(crate) fn violation(&self) -> Option<&str> {
        self.violation.as_deref()
    }

    fn violates(&mut self, what: String) {
        self.violation.get_or_insert(what);
    }
}

fn raft_request(bytes: &Bytes) -> Option<(Header, RaftRequest)> {
    if bytes.first() != Some(&RAFT) {
        return None;
    }
    let sealed = RawRequest::decode(bytes.slice(1..)).ok()?;
    Some((sealed.header.clone(), sealed.open().ok()?))
}
