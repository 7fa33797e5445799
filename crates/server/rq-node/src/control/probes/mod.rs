//! Requests the state of the other members in rounds, and records what follows from it.
//!
//! The leader probes every member. Other nodes probe the voters, which also keeps the connections
//! for an election open.

pub(crate) mod lag;
pub(crate) mod latency;

use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex, Weak},
    time::Duration,
};

use futures_util::future::join_all;
use rq_sync::lock;

use crate::{
    base::BaseLayer,
    replication::{ReplicationLayer, rpc::message::Metadata},
    state_machine::StateLayer,
};

/// The pause between two rounds of probes.
const PROBE_INTERVAL: Duration = Duration::from_secs(2);

/// What the rounds of probes have found.
pub(crate) struct Probes {
    /// On the leader: an entry that each lagging voter has yet to apply, by node ID.
    pub(crate) awaited_entries: Mutex<BTreeMap<String, lag::AwaitedEntry>>,
    /// The last round, until it is taken.
    pub(crate) survey: Mutex<Option<Survey>>,
    /// The outcome of the last probe of a leader, and that leader's term.
    pub(crate) last_leader_report: Arc<Mutex<Option<(u64, LeaderReport)>>>,

    pub(crate) base: Arc<BaseLayer>,
    pub(crate) state: Arc<StateLayer>,
    pub(crate) replication: Arc<ReplicationLayer>,
}

/// What the leader has reported, or why it has not.
pub(crate) type LeaderReport = Result<Metadata, String>;

/// The result of one round of probes.
pub(crate) struct Survey {
    /// The reports of the members that have responded.
    pub(crate) reports: Vec<Metadata>,
    /// This node's applied index before the round.
    pub(crate) applied: u64,
}

/// Probes the members and logs warnings until the node stops.
pub(crate) async fn watch(probes: Weak<Probes>) {
    let mut logged = Vec::new();
    loop {
        let Some(node) = probes.upgrade() else { return };
        if node.state.health.is_stopping() || node.state.health.is_retired() {
            return;
        }
        let prober = node.prober();
        let targets = node.probe_targets();
        let applied = node.state.progress.applied().index;
        let proposed_bytes = node.base.voter_disks.proposed_bytes();

        let consensus = &node.replication.consensus;
        let is_target = |node_id: &str| targets.iter().any(|(target, _)| target == node_id);
        consensus.latencies().retain(is_target);
        consensus.links.retain_reports(is_target);

        // A slow probe must not keep a stopped node alive.
        drop(node);
        let began = tokio::time::Instant::now();
        let samples = targets.iter().map(|(node_id, address)| prober.sample(node_id, address));
        let reports: Vec<Metadata> = join_all(samples).await.into_iter().flatten().collect();
        let Some(node) = probes.upgrade() else { return };

        // Capped, so that one sample from a stalled member cannot stretch the timeouts of requests without limit.
        let consensus = &node.replication.consensus;
        let farthest = node.farthest_voter(1).map_or(Duration::ZERO, |(_, round_trip)| round_trip);
        consensus.latencies().set_voter_round_trip(farthest.min(consensus.timeouts().lease));

        latency::log_changes(&mut logged, &node.latency_warnings());
        node.track_memory(&reports);
        node.track_disks(&reports, proposed_bytes);
        node.track_lag(&reports, applied);
        *lock(&node.survey) = Some(Survey { reports, applied });
        drop(node);

        // A member that does not respond must not make the leader's report any older.
        if began.elapsed() < latency::PROBE_TIMEOUT {
            tokio::time::sleep(PROBE_INTERVAL).await;
        }
    }
}

impl Probes {
    /// The outcome of the last probe of the current leader, if there was one.
    pub(crate) fn leader_report(&self) -> Option<LeaderReport> {
        let (term, report) = lock(&self.last_leader_report).clone()?;
        (term == self.replication.consensus.term()).then_some(report)
    }

    /// Returns the last round, unless an earlier call has returned it.
    pub(crate) fn take_survey(&self) -> Option<Survey> {
        lock(&self.survey).take()
    }

    /// Adapts the limits on writes to the memory of the voters, and of the members that will vote
    /// once they have caught up.
    fn track_memory(&self, reports: &[Metadata]) {
        let mut members = self.replication.consensus.members();
        members.retain(|member| member.voter || !member.peer.replica);
        let voters: Vec<_> = members.iter().map(|member| member.raft_id).collect();
        let sizes =
            reports.iter().filter_map(|report| Some((report.raft_id, report.memory_bytes?)));
        self.base.write_limits.update(sizes, &voters);
    }

    /// Records the disks of the other voters, from a survey that began at these `proposed_bytes`.
    fn track_disks(&self, reports: &[Metadata], proposed_bytes: u64) {
        let first_index = self.replication.log.state().first;
        let mut voters = self.replication.consensus.members();
        voters.retain(|member| member.voter && member.raft_id != self.base.identity.raft_id);
        let survey = voters.into_iter().map(|voter| {
            // A voter that has stopped or needs a snapshot stores no entries, however much space it has.
            let metadata = reports.iter().find(|metadata| {
                metadata.raft_id == voter.raft_id
                    && metadata.process.is_some()
                    && metadata.last_index.saturating_add(1) >= first_index
            });
            (voter.peer.name, metadata.and_then(|metadata| metadata.disk_report))
        });
        self.base.voter_disks.update(survey.collect(), proposed_bytes);
    }

    /// The node ID and address of each member that this node probes.
    fn probe_targets(&self) -> Vec<(String, String)> {
        let leads = self.replication.consensus.leads();
        let members = self.replication.consensus.members().into_iter();
        members
            .filter(|member| {
                member.raft_id != self.base.identity.raft_id && (leads || member.voter)
            })
            .map(|member| {
                let address = self.base.identity.address(member.raft_id, &member.peer.raft_addr);
                (member.peer.name, address)
            })
            .collect()
    }
}
