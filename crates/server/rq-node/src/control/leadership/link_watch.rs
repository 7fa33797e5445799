//! Probes this node's links, and makes a leader that lacks a majority fall silent.
//!
//! During a silence the leader sends no append, not even a heartbeat. Its lease expires, and
//! `failover` starts an election on the other voters. If none of them wins, the leader resumes.
//! `replication/raft/links` has the rules.

use std::{
    collections::BTreeMap,
    future::poll_fn,
    sync::{Arc, Weak},
    task::Poll,
    time::Duration,
};

use futures_util::{FutureExt as _, future::BoxFuture};
use rq_recorder::Cause;
use tokio::time::Instant;

use super::Leadership;
use crate::{
    base::observe::events::Events,
    replication::raft::links::{Links, Target},
};

/// How often the membership and the members' reports are checked. A link that changes is noticed
/// immediately.
const CHECK_INTERVAL: Duration = Duration::from_secs(1);
/// The length of a silence, in election timeouts. It allows an election, but ends before a hosted
/// application with the default lease is stopped.
const SILENCE_TIMEOUTS: f64 = 2.5;
/// The pause after the first silence, in election timeouts. It doubles with each further silence.
const PAUSE_TIMEOUTS_MIN: u32 = 10;
/// The longest pause between two silences, in election timeouts.
const PAUSE_TIMEOUTS_MAX: u32 = 60;

/// Probes the links, and starts and ends silences. Runs until the node stops.
pub(super) async fn watch(leadership: Weak<Leadership>) {
    let mut probes: BTreeMap<Target, BoxFuture<'static, ()>> = BTreeMap::new();
    let mut silences = None;
    loop {
        let Some(node) = leadership.upgrade() else { return };
        let consensus = &node.replication.consensus;
        if node.state.health.is_stopping()
            || node.state.health.is_retired()
            || consensus.has_ended()
        {
            return;
        }
        let links = Arc::clone(&consensus.links);
        let election_timeout = node.base.options.timing.election_timeout;
        let metrics = Arc::clone(&node.base.metrics);
        drop(node);

        // Probe the links that are needed now. Dropping a probe forgets the state of its link.
        let targets = links.targets();
        probes.retain(|target, _| targets.contains(target));
        for target in targets {
            let probe = || Arc::clone(&links).watch(target.clone()).boxed();
            probes.entry(target.clone()).or_insert_with(probe);
        }

        update_silence(&links, &mut silences, election_timeout, &metrics.events);

        let probing = poll_fn(|context| {
            probes.retain(|_, probe| probe.poll_unpin(context).is_pending());
            Poll::<()>::Pending
        });
        tokio::select! {
            biased;
            () = probing => {}
            () = links.changed.notified() => {}
            () = tokio::time::sleep(CHECK_INTERVAL) => {}
        }
    }
}

/// Starts a silence if one is due, or ends it if this leader has a majority again.
fn update_silence(
    links: &Links,
    silences: &mut Option<Silences>,
    election_timeout: Duration,
    events: &Events,
) {
    let Some(term) = links.leading_term() else { return };
    let now = Instant::now();
    silences.take_if(|silences| silences.term != term);
    let silences = silences.get_or_insert_with(|| Silences::new(term, election_timeout, now));

    if !links.lacks_majority() {
        links.set_silence(None);
        silences.reset_pause();
    } else if links.may_be_replaced()
        && let Some(until) = silences.begin(now)
    {
        tracing::warn!(
            component = "store",
            "this leader cannot send entries to a majority of the voters; suspending heartbeats \
             for {:?}, so that another voter can be elected",
            until - now
        );
        events.succession(term, Cause::CutOff);
        links.set_silence(Some((term, until)));
    }
}

/// The schedule of the silences in one term.
struct Silences {
    term: u64,
    election_timeout: Duration,
    /// When the last silence ends. In a new term, no silence begins before this time.
    last_end: Instant,
    /// The pause after `last_end`, in election timeouts; `None` before the first silence.
    pause: Option<u32>,
}

impl Silences {
    /// A new leader waits for the length of a silence, because what it knows about its links may be
    /// older than the proof with which it was elected.
    fn new(term: u64, election_timeout: Duration, now: Instant) -> Self {
        let last_end = now + election_timeout.mul_f64(SILENCE_TIMEOUTS);
        Self { term, election_timeout, last_end, pause: None }
    }

    /// Begins a silence and returns its end, unless the last one is too recent.
    fn begin(&mut self, now: Instant) -> Option<Instant> {
        if now < self.last_end + self.election_timeout * self.pause.unwrap_or(0) {
            return None;
        }
        self.last_end = now + self.election_timeout.mul_f64(SILENCE_TIMEOUTS);
        self.pause = Some(match self.pause {
            Some(pause) => (pause * 2).min(PAUSE_TIMEOUTS_MAX),
            None => PAUSE_TIMEOUTS_MIN,
        });
        Some(self.last_end)
    }

    /// Returns to the shortest pause, because the fault is over.
    fn reset_pause(&mut self) {
        self.pause = self.pause.and(Some(PAUSE_TIMEOUTS_MIN));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn silences_become_rare_and_never_run_back_to_back() {
        let begin = Instant::now();
        let mut silences = Silences::new(1, Duration::from_secs(1), begin);
        let mut begins_at = |second: &u64| {
            if *second == 160 {
                silences.reset_pause();
            }
            silences.begin(begin + Duration::from_secs(*second)).is_some()
        };
        let seconds: Vec<_> = (0..200).filter(&mut begins_at).collect();
        assert_eq!(seconds, [3, 16, 39, 82, 145, 160, 183]);
    }
}
