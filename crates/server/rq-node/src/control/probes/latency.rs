//! Measures the round-trip time and clock skew of the other members, and warns when either is too large.

use std::{
    fmt,
    sync::{Arc, Mutex},
    time::Duration,
};

use rq_sync::lock;
use tokio::time::Instant;

use crate::{
    Error,
    base::environment::Clock,
    control::probes::{LeaderReport, Probes},
    replication::{
        raft::{
            latency::{Latencies, Latency, Sample},
            links::Links,
        },
        rpc::{client::Client, message::Metadata},
    },
};

/// The timeout of a probe.
pub(super) const PROBE_TIMEOUT: Duration = Duration::from_secs(4);
/// A warning needs this many samples, so that a brief stall does not cause one.
const WARNING_SAMPLES_MIN: usize = 3;
/// Clock skew above this, plus the measurement error, causes a warning.
const CLOCK_SKEW_MAX: Duration = Duration::from_secs(1);

/// A latency or clock problem that the operator should fix.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LatencyWarning {
    /// What was measured: [`Self::ROUND_TRIP`] or [`Self::CLOCK_SKEW`].
    pub kind: &'static str,
    /// The problem, with the measured value.
    pub problem: String,
    /// How to fix the cause of the warning.
    pub advice: String,
}

impl LatencyWarning {
    /// The round-trip time between two voters is too large for the Raft timeouts.
    pub const ROUND_TRIP: &str = "rtt";
    /// The clocks of two members disagree.
    pub const CLOCK_SKEW: &str = "clock_skew";

    fn round_trip(own: &str, other: &str, measured: Duration, supported: Duration) -> Self {
        let seconds = (measured * 4).as_millis().div_ceil(1000);
        Self {
            kind: Self::ROUND_TRIP,
            problem: format!(
                "the round-trip time between voters {own} and {other} is {} ms, but the Raft timeouts support at most {} ms",
                measured.as_millis(),
                supported.as_millis()
            ),
            advice: format!(
                "restart all nodes with -raft-heartbeat-timeout={seconds}s -raft-election-timeout={seconds}s, or the cluster \
                 may be unable to keep a leader"
            ),
        }
    }

    fn clock_skew(own: &str, other: &str, skew_ms: i64) -> Self {
        let direction = if skew_ms > 0 { "ahead of" } else { "behind" };
        let seconds = Duration::from_millis(skew_ms.unsigned_abs()).as_secs_f64();
        Self {
            kind: Self::CLOCK_SKEW,
            problem: format!(
                "clock skew: the clock of node {other} is {seconds:.1} s {direction} the clock of node {own}"
            ),
            advice: "synchronize the clocks with NTP, because writes and restore points take their time from the leader"
                .to_owned(),
        }
    }
}

impl fmt::Display for LatencyWarning {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}; {}", self.problem, self.advice)
    }
}

/// Requests a member's metadata, and records its links, and the round-trip time and clock skew of that
/// request.
pub(crate) struct Prober {
    client: Client,
    clock: Arc<dyn Clock>,
    latencies: Arc<Latencies>,
    links: Arc<Links>,
    /// The term and the node ID of the leader when the prober was created.
    leader: Option<(u64, String)>,
    last_leader_report: Arc<Mutex<Option<(u64, LeaderReport)>>>,
}

impl Prober {
    /// Probes the member `node_id`. No sample is recorded if another node responds at the address.
    ///
    /// # Errors
    /// The address is unreachable.
    pub(crate) async fn probe(
        &self,
        node_id: &str,
        address: &str,
        timeout: Duration,
    ) -> Result<Metadata, Error> {
        let sent_at = Instant::now();
        let response = self.client.metadata(address, timeout).await;
        let round_trip = sent_at.elapsed();
        let report = response.as_ref().ok().filter(|metadata| metadata.name == node_id);
        self.links.record_report(node_id, report.map(Metadata::link_report));
        if let Some((term, leader)) = &self.leader
            && leader == node_id
        {
            let outcome = report.cloned().ok_or_else(|| format!("node {leader} has not responded"));
            *lock(&self.last_leader_report) = Some((*term, outcome));
        }

        let metadata = response?;
        if metadata.name == node_id {
            // The member read its clock about half a round trip ago.
            let return_ms = i64::try_from(round_trip.as_millis() / 2).unwrap_or(i64::MAX);
            let own_ms = self.clock.now_ms().saturating_sub(return_ms);
            let clock_skew_ms = metadata.clock_ms.map(|theirs| theirs.saturating_sub(own_ms));
            self.latencies.record(node_id, Sample { round_trip, clock_skew_ms });
        }
        Ok(metadata)
    }

    /// Takes one sample, or two of a new member, because the first may include connecting.
    pub(super) async fn sample(&self, node_id: &str, address: &str) -> Option<Metadata> {
        let is_new = self.latencies.of(node_id, 1).is_none();
        let metadata = self.probe(node_id, address, PROBE_TIMEOUT).await.ok()?;
        if is_new {
            drop(self.probe(node_id, address, PROBE_TIMEOUT).await);
        }
        Some(metadata)
    }
}

/// Logs each kind of warning once when it appears, and once when it clears.
pub(super) fn log_changes(logged: &mut Vec<&'static str>, warnings: &[LatencyWarning]) {
    let kinds = warnings.iter().map(|warning| warning.kind).collect();
    let before = std::mem::replace(logged, kinds);
    for warning in warnings.iter().filter(|warning| !before.contains(&warning.kind)) {
        tracing::warn!(component = "store", "{warning}");
    }
    for kind in before.into_iter().filter(|kind| !logged.contains(kind)) {
        let what =
            if kind == LatencyWarning::ROUND_TRIP { "round-trip time" } else { "clock skew" };
        tracing::info!(component = "store", "the {what} between nodes is within its limit again");
    }
}

impl Probes {
    /// Creates a prober that records into this node's latencies.
    pub(crate) fn prober(&self) -> Prober {
        let consensus = &self.replication.consensus;
        let term = consensus.term();
        Prober {
            leader: consensus.leader().map(|leader| (term, leader.id)),
            last_leader_report: Arc::clone(&self.last_leader_report),
            client: self.replication.client.clone(),
            clock: Arc::clone(&self.base.environment.clock),
            latencies: Arc::clone(self.replication.consensus.latencies()),
            links: Arc::clone(&self.replication.consensus.links),
        }
    }

    /// The latency of each other member that has been measured, sorted by node ID.
    pub(crate) fn latencies(&self, samples_min: usize) -> Vec<(String, Latency)> {
        let measure = |node_id: String| {
            let latency = self.replication.consensus.latencies().of(&node_id, samples_min)?;
            Some((node_id, latency))
        };
        self.replication
            .consensus
            .view()
            .members
            .into_iter()
            .filter_map(|member| measure(member.id))
            .collect()
    }

    /// The current warnings: at most one of each kind, for the member with the worst value.
    pub(crate) fn latency_warnings(&self) -> Vec<LatencyWarning> {
        let (own, supported) =
            (&self.base.identity.name, self.replication.consensus.timeouts().round_trip_max);
        // Read replicas take no part in elections or quorums, so they may be at any distance.
        let too_far = self
            .farthest_voter(WARNING_SAMPLES_MIN)
            .filter(|(_, measured)| {
                *measured > supported && self.replication.consensus.view().voter
            })
            .map(|(other, measured)| LatencyWarning::round_trip(own, &other, measured, supported));
        let skews =
            self.latencies(WARNING_SAMPLES_MIN).into_iter().filter_map(|(other, latency)| {
                let skew_ms = latency.clock_skew_ms?;
                let skew = Duration::from_millis(skew_ms.unsigned_abs());
                (skew > CLOCK_SKEW_MAX + latency.round_trip / 2).then_some((other, skew_ms))
            });
        let skewed = skews
            .max_by_key(|(_, skew_ms)| skew_ms.unsigned_abs())
            .map(|(other, skew_ms)| LatencyWarning::clock_skew(own, &other, skew_ms));
        too_far.into_iter().chain(skewed).collect()
    }

    /// The node ID and round-trip time of the most distant voter.
    pub(super) fn farthest_voter(&self, samples_min: usize) -> Option<(String, Duration)> {
        let voters = self.replication.consensus.members().into_iter().filter(|member| member.voter);
        let measured = voters.filter_map(|voter| {
            let latency =
                self.replication.consensus.latencies().of(&voter.peer.name, samples_min)?;
            Some((voter.peer.name, latency.round_trip))
        });
        measured.max_by_key(|(_, round_trip)| *round_trip)
    }
}
