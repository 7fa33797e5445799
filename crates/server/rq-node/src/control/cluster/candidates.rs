//! Tracks the nodes that want to bootstrap a cluster with this one.

use std::{collections::BTreeMap, sync::Mutex, time::Duration};

use rq_sync::lock;
use tokio::time::Instant;

use crate::replication::rpc::message::Newcomer;

/// How long a candidate remains registered after its last announcement; several announcement intervals.
const CANDIDATE_TTL: Duration = Duration::from_secs(15);
/// The maximum number of candidates. Further ones are rejected until one expires.
const CANDIDATES_MAX: usize = 256;

/// The bootstrap candidates known to a pristine node (one without a vote, log or membership).
#[derive(Debug, Default)]
pub(crate) struct Candidates {
    pub(super) state: Mutex<BootstrapState>,
}

#[derive(Debug, Default)]
pub(super) struct BootstrapState {
    /// The number of nodes needed to bootstrap; 0 if this node is not configured to bootstrap.
    pub(super) expect: usize,
    /// The candidates by node ID, with the time of their last announcement.
    pub(super) newcomers: BTreeMap<String, (Newcomer, Instant)>,
    /// The founder whose proposal this node has accepted, and until when it rejects others.
    pub(super) accepted_founder: Option<(String, Instant)>,
    /// The cluster ID that this node proposes as the founder, once it has chosen one.
    pub(super) cluster: Option<String>,
    /// The addresses that the last attempt has contacted.
    addresses: Vec<String>,
}

impl Candidates {
    /// Makes this node a candidate for a cluster of `expect` nodes, including itself.
    pub(crate) fn expect(&self, expect: usize) {
        lock(&self.state).expect = expect;
    }

    /// Records the addresses at which this node looks for other candidates.
    pub(super) fn set_addresses(&self, addresses: Vec<String>) {
        lock(&self.state).addresses = addresses;
    }

    /// Names the nodes that are present and those that are missing, unless there are enough.
    pub(crate) fn shortfall(&self) -> Option<String> {
        let mut state = lock(&self.state);
        state.remove_expired(Instant::now());
        // This node registers itself with its first attempt.
        if state.newcomers.is_empty() || state.newcomers.len() >= state.expect {
            return None;
        }

        let mut missing = state.addresses.clone();
        missing
            .retain(|address| state.newcomers.values().all(|(node, _)| node.raft_addr != *address));
        let present: Vec<_> = state.newcomers.keys().map(String::as_str).collect();
        let mut text = format!(
            "waiting for {} nodes with -bootstrap-expect to form a cluster; present: {}",
            state.expect,
            present.join(", ")
        );
        if !missing.is_empty() {
            text.push_str(&format!("; not heard from: {}", missing.join(", ")));
        }
        Some(text)
    }

    /// Whether this node is configured to bootstrap.
    pub(crate) fn is_candidate(&self) -> bool {
        lock(&self.state).expect > 0
    }
}

impl BootstrapState {
    /// Registers a candidate, or renews its registration.
    ///
    /// # Errors
    /// Another candidate has the same node ID, or there are too many.
    pub(super) fn register_candidate(
        &mut self,
        newcomer: Newcomer,
        now: Instant,
    ) -> Result<(), String> {
        self.remove_expired(now);
        let Newcomer { name, raft_id, raft_addr, .. } = &newcomer;
        match self.newcomers.get(name) {
            // The same node, restarted with an empty directory or at another address: it replaces its old entry.
            Some((known, _)) if known.raft_id == *raft_id || known.raft_addr == *raft_addr => {}
            Some((known, _)) => {
                return Err(format!(
                    "node {name} is already at {}; node IDs must be unique",
                    known.raft_addr
                ));
            }
            None if self.newcomers.len() >= CANDIDATES_MAX => {
                return Err(format!("too many bootstrap candidates (at most {CANDIDATES_MAX})"));
            }
            None => {}
        }
        // A node that announced the same address earlier is gone.
        self.newcomers.retain(|other, (known, _)| other == name || known.raft_addr != *raft_addr);
        self.newcomers.insert(name.clone(), (newcomer, now));
        Ok(())
    }

    fn remove_expired(&mut self, now: Instant) {
        self.newcomers.retain(|_, (_, at)| now.saturating_duration_since(*at) < CANDIDATE_TTL);
    }

    /// The initial voters, if enough candidates are present: those with the smallest node IDs, in that order.
    pub(super) fn founders(&mut self, now: Instant) -> Option<Vec<Newcomer>> {
        self.remove_expired(now);
        let enough = self.expect > 0 && self.newcomers.len() >= self.expect;
        let newcomers = self.newcomers.values().take(self.expect);
        enough.then(|| newcomers.map(|(newcomer, _)| newcomer.clone()).collect())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn node(name: &str, raft_id: u64, address: &str) -> Newcomer {
        let (name, raft_addr) = (name.to_owned(), format!("{address}:4002"));
        Newcomer { name, raft_id, raft_addr, ..Newcomer::default() }
    }

    fn names(state: &mut BootstrapState, now: Instant) -> Option<Vec<(String, u64)>> {
        let founders = state.founders(now)?.into_iter();
        Some(founders.map(|founder| (founder.name, founder.raft_id)).collect())
    }

    #[test]
    fn founders_are_the_recent_candidates_with_the_smallest_ids() {
        let begin = Instant::now();
        let mut state = BootstrapState { expect: 3, ..BootstrapState::default() };
        for (name, id) in [("d", 4), ("a", 1), ("b", 2)] {
            state.register_candidate(node(name, id, name), begin).unwrap();
        }
        let of = |all: [(&str, u64); 3]| Some(all.map(|(name, id)| (name.to_owned(), id)).to_vec());
        assert_eq!(names(&mut state, begin), of([("a", 1), ("b", 2), ("d", 4)]));
        // A failed candidate counts until it expires.
        let later = begin + CANDIDATE_TTL / 2;
        for (name, id) in [("c", 3), ("b", 2), ("d", 4)] {
            state.register_candidate(node(name, id, name), later).unwrap();
        }
        assert_eq!(names(&mut state, later), of([("a", 1), ("b", 2), ("c", 3)]));
        assert_eq!(names(&mut state, begin + CANDIDATE_TTL), of([("b", 2), ("c", 3), ("d", 4)]));
        assert_eq!(names(&mut state, later + CANDIDATE_TTL), None);
        assert!(state.newcomers.is_empty());
    }

    #[test]
    fn node_ids_and_addresses_are_unique_among_candidates() {
        let begin = Instant::now();
        let mut state = BootstrapState { expect: 2, ..BootstrapState::default() };
        state.register_candidate(node("a", 1, "x"), begin).unwrap();
        state.register_candidate(node("b", 2, "y"), begin).unwrap();
        let refused = state.register_candidate(node("b", 3, "z"), begin).unwrap_err();
        assert!(refused.contains("node IDs must be unique"), "{refused}");
        // The node returns with a new address, and then with an empty disk.
        for came_back in [node("b", 2, "z"), node("b", 3, "z")] {
            state.register_candidate(came_back, begin).unwrap();
        }
        let of = |name: &str, id| Some(vec![("a".to_owned(), 1), (name.to_owned(), id)]);
        assert_eq!(names(&mut state, begin), of("b", 3));
        // The node at this address has a new node ID, and must not count twice.
        state.register_candidate(node("c", 4, "z"), begin).unwrap();
        assert_eq!(names(&mut state, begin), of("c", 4));
        for number in 0..2 * CANDIDATES_MAX as u64 {
            let name = number.to_string();
            let newcomers = state.register_candidate(node(&name, 10 + number, &name), begin);
            assert_eq!(newcomers.is_ok(), number + 2 < CANDIDATES_MAX as u64, "{number}");
        }
        assert_eq!(state.newcomers.len(), CANDIDATES_MAX);
    }
}
