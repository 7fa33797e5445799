//! Keeps a voter from starting an election unless it can send entries to a majority.
//!
//! The proof needs fresh probes. A link counts as good for some seconds after a fault, and a
//! useless winner would append an entry, and then refuse a capable voter its vote. All attempts of
//! the same few seconds share one probe per link, because more would congest a slow link and delay
//! the votes.
//!
//! If no voter can prove its links, a leader is still better than none, because it serves reads and
//! leases. So a candidate needs no proof for a voter that has long been willing to elect it.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use futures_util::{
    FutureExt as _, StreamExt as _,
    future::{BoxFuture, Shared},
    stream::FuturesUnordered,
};
use rq_health::links::Traffic;
use rq_sync::lock;
use tokio::time::Instant;

use super::{Links, Target};

/// After granting pre-votes for this many election timeouts, a voter counts without a proof. That
/// is longer than a leader's silence, so leadership does not alternate if every link is broken.
const UNPROVEN_TIMEOUTS: u32 = 4;

/// Whether a voter has responded to a probe.
type ProbeResult = Shared<BoxFuture<'static, bool>>;

/// The latest probe with which a candidate has tried to prove a link.
pub(super) struct Proof {
    /// When the probe times out. Its success is valid until then too.
    expires: Instant,
    result: ProbeResult,
}

/// Since when each voter has been granting this node's pre-votes.
#[derive(Debug, Default)]
pub(super) struct Grants {
    term: u64,
    /// The first and the last grant of each voter, by Raft ID.
    periods: BTreeMap<u64, (Instant, Instant)>,
}

impl Grants {
    /// Records a grant, and returns whether the voter has been granting for `limit`. A gap of that
    /// length, or another term, shows that there was a leader meanwhile.
    fn record(&mut self, term: u64, voter: u64, limit: Duration) -> bool {
        if self.term != term {
            *self = Self { term, periods: BTreeMap::new() };
        }
        let now = Instant::now();
        let (first, last) = self.periods.entry(voter).or_insert((now, now));
        if now > *last + limit {
            *first = now;
        }
        *last = now;
        now >= *first + limit
    }
}

impl Links {
    /// Probes the other voters, and returns whether a majority responds within `timeout`.
    pub(crate) async fn prove_majority(&self, timeout: Duration) -> bool {
        let voters: BTreeSet<u64> = self.voter_sets().into_iter().flatten().collect();
        let mut probes = FuturesUnordered::new();
        for target in self.targets() {
            if target.traffic != Traffic::Entries || !voters.contains(&target.raft_id) {
                continue;
            }
            let result = self.prove_link(&target);
            probes.push(async move { (target.raft_id, result.await) });
        }

        let deadline = Instant::now() + timeout;
        let mut reached = BTreeSet::new();
        while !self.is_majority(|voter| reached.contains(&voter)) {
            match tokio::time::timeout_at(deadline, probes.next()).await {
                Ok(Some((voter, has_responded))) => reached.extend(has_responded.then_some(voter)),
                Ok(None) | Err(_) => return false,
            }
        }
        true
    }

    /// Probes a link, unless a recent probe has succeeded or is still in flight.
    fn prove_link(&self, target: &Target) -> ProbeResult {
        let now = Instant::now();
        let mut proofs = lock(&self.proofs);
        proofs.retain(|_, proof| now < proof.expires && proof.result.peek() != Some(&false));

        let proof = proofs.entry(target.raft_id).or_insert_with(|| {
            // The task lets the probe end even if no candidacy waits for it any more.
            let probe = tokio::spawn(self.fresh_probe(target));
            let result = probe.map(|response| matches!(response, Ok(Ok(_)))).boxed().shared();
            Proof { expires: now + self.response_timeout(target), result }
        });
        proof.result.clone()
    }

    /// Records that a voter has granted a pre-vote for `term`, and returns whether that grant counts
    /// without a proof.
    pub(in crate::replication::raft) fn record_grant(&self, term: u64, voter: u64) -> bool {
        lock(&self.grants).record(term, voter, self.election_timeout * UNPROVEN_TIMEOUTS)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn only_uninterrupted_grants_of_one_term_replace_the_proof() {
        let mut grants = Grants::default();
        let limit = Duration::from_secs(4);
        // The seconds since the last grant, the term, and whether no proof is needed.
        for (seconds, term, expected) in [
            (0, 2, false),
            (2, 2, false),
            (10, 2, false),
            (3, 2, false),
            (1, 2, true),
            (1, 3, false),
        ] {
            tokio::time::advance(Duration::from_secs(seconds)).await;
            assert_eq!(grants.record(term, 7, limit), expected, "after {seconds} s");
        }
    }
}
