//! The node's interface to Raft: proposing entries, confirming leadership, reading the state, shutting down.
//!
//! openraft's types are converted here, so that no code outside this module depends on them.
//!
//! # Which node counts as the leader
//! openraft still reports a node as the leader after it has lost its quorum. Here a node is the leader
//! ([`Consensus::leads`]) only while a quorum has responded within the lease, and only if it has not transferred
//! leadership in this term. Likewise, another node counts as the leader only while its heartbeats arrive.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicU64, Ordering},
    },
    time::Duration,
};

use openraft::{
    RaftMetrics, ReadPolicy, ServerState,
    errors::{ClientWriteError, RaftError},
    raft::{ClientWriteResponse, TransferLeaderRequest},
    rt::{Instant as _, WatchReceiver as _},
    type_config::alias::WatchReceiverOf,
    vote::leader_id_std::CommittedLeaderId,
};
use rq_sqlite::{Applied, EntryId};
use rq_storage::Log;
use rq_transport::handoff;
#[cfg(not(test))]
use tokio::sync::watch;

use super::{
    Peer, ProposalResponder, Raft, TypeConfig,
    acknowledged::Acknowledgements,
    deliveries::Deliveries,
    entry_id,
    handler::RaftHandler,
    latency::Latencies,
    links::Links,
    membership,
    network::Connector,
    refusals::Refusals,
    timing::{self, Timeouts},
};
use super::{installer::SnapshotInstaller, log::LogStore, state_machine::StateMachine};
#[cfg(test)]
use crate::testing::simulator::watch;
use crate::{
    Error, OpenError,
    base::{
        command::Payload,
        identity::LocalIdentity,
        observe::status::{Member, Role},
        options::Timing,
    },
    state_machine::{health::Health, parking::Parking, progress::Progress},
};

/// Receives what an entry did and its index, or why it failed. It is closed without a value if the outcome is unknown.
pub(crate) type ProposalResult = tokio::sync::oneshot::Receiver<Result<(Applied, u64), Error>>;

/// The timeout for confirming leadership. When it expires, the waiting reads fail.
const CONFIRMATION_TIMEOUT: Duration = Duration::from_secs(10);
/// The timeout for a barrier entry. It is reached only if applying is blocked.
const BARRIER_TIMEOUT: Duration = Duration::from_secs(30);
/// How often waiting requests check that this node is still the leader.
pub(crate) const LEADERSHIP_INTERVAL: Duration = Duration::from_millis(250);
/// The minimum time between wake-ups of the background tasks that watch Raft.
const THROTTLE_INTERVAL: Duration = Duration::from_millis(20);
/// How often a weak read checks whether a quorum has responded again.
const ACKNOWLEDGEMENT_POLL: Duration = Duration::from_millis(5);
/// How long openraft may take to record a snapshot that is already made.
const SNAPSHOT_REPORT_TIMEOUT: Duration = Duration::from_secs(10);

/// A handle to the running Raft; cheap to clone.
#[derive(Clone)]
pub(crate) struct Consensus {
    raft: Raft,
    metrics: WatchReceiverOf<TypeConfig, RaftMetrics<TypeConfig>>,
    raft_id: u64,
    timeouts: Timeouts,
    latencies: Arc<Latencies>,
    /// Whether this node may start elections.
    elections_enabled: Arc<AtomicBool>,
    /// The last term in which this node transferred leadership but could not store its vote for the new leader.
    transferred_term: Arc<AtomicU64>,
    progress: Arc<Progress>,
    health: Arc<Health>,
    acknowledged: Arc<Acknowledgements>,
    pub(crate) refusals: Arc<Refusals>,
    pub(crate) deliveries: Arc<Deliveries>,
    pub(crate) links: Arc<Links>,
    /// Locked while the membership is being changed.
    change: Arc<tokio::sync::Mutex<()>>,
}

/// Raft's state at one moment.
#[derive(Clone, Debug)]
pub(crate) struct View {
    pub(crate) role: Role,
    pub(crate) term: u64,
    pub(crate) commit_index: u64,
    pub(crate) snapshot: EntryId,
    pub(crate) leader: Option<Member>,
    pub(crate) leads: bool,
    pub(crate) members: Vec<Member>,
    pub(crate) membership_index: u64,
    pub(crate) peers: u64,
    pub(crate) voter: bool,
    /// Whether this node is waiting to be promoted to voter, or is not a member.
    pub(crate) pending: bool,
    /// The last commit index received from a leader; `None` until one is received after the node was opened.
    pub(crate) cluster_committed: Option<u64>,
    /// Why Raft has stopped, if it has.
    pub(crate) exit_reason: Option<String>,
}

/// The part of a [`View`] that shows whether leader or membership changed. Cheap to get, because Raft's metrics change
/// with every entry.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct LeaderState {
    pub(crate) term: u64,
    pub(crate) leader: Option<u64>,
    pub(crate) leads: bool,
    pub(crate) membership_index: Option<u64>,
}

/// Waits for changes of the [`View`].
pub(crate) struct StateChanges {
    metrics: WatchReceiverOf<TypeConfig, RaftMetrics<TypeConfig>>,
    /// Signals that contact with the leader has resumed. That changes the view, but not Raft's metrics.
    leader_contact: watch::Receiver<u64>,
}

impl Consensus {
    /// Starts Raft over a log and a state machine.
    ///
    /// # Errors
    /// The timeouts contradict each other, or the log does not match the state machine.
    pub(crate) async fn start(
        connector: Connector,
        health: Arc<Health>,
        timing: &Timing,
        mut log: LogStore,
        machine: StateMachine,
    ) -> Result<Self, OpenError> {
        let (config, timeouts) = timing::configure(timing).map_err(OpenError::Raft)?;
        let raft_id = connector.raft_id();
        let connector = connector.with_lease(timeouts.lease);
        let refusals = Arc::clone(&connector.refusals);
        let deliveries = Arc::clone(&connector.deliveries);
        let links = Arc::clone(&connector.links);
        let latencies = connector.latencies();
        let (leads, acknowledged) = (connector.leads(), connector.acknowledged());
        log.purge_stale_tail().await.map_err(|error| OpenError::Raft(error.to_string()))?;
        let raft = Raft::new(raft_id, Arc::new(config), connector, log, machine)
            .await
            .map_err(|fatal| OpenError::Raft(fatal.to_string()))?;
        let metrics = raft.metrics();
        // Capture the metrics, not a handle to Raft: Raft owns the connector, so it would keep itself alive.
        links.metrics.get_or_init(|| metrics.clone());
        let lease_metrics = metrics.clone();
        drop(
            leads.set(Box::new(move || leads_by(&lease_metrics.borrow_watched(), timeouts.lease))),
        );
        // Wait for Raft's first response, after which the metrics contain the members. Before that, this node would
        // appear to have no peers, and would reject requests instead of letting them wait for a leader.
        let responded = raft.with_raft_state(|_| ()).await;
        responded.map_err(|fatal| OpenError::Raft(fatal.to_string()))?;
        Ok(Self {
            raft,
            metrics,
            raft_id,
            timeouts,
            latencies,
            elections_enabled: Arc::new(AtomicBool::new(true)),
            transferred_term: Arc::default(),
            progress: Arc::clone(&health.progress),
            health,
            acknowledged,
            refusals,
            deliveries,
            links,
            change: Arc::default(),
        })
    }

    /// The timeouts derived from the flags.
    pub(crate) fn timeouts(&self) -> &Timeouts {
        &self.timeouts
    }

    /// The measured latencies of the other members.
    pub(crate) fn latencies(&self) -> &Arc<Latencies> {
        &self.latencies
    }

    /// The duration of `count` round trips to the most distant voter. Callers add it to timeouts that suit a LAN.
    pub(crate) fn round_trips(&self, count: u32) -> Duration {
        self.latencies.voter_round_trip() * count
    }

    /// Whether Raft holds a vote, a log or a membership: whether this node has ever been a member.
    ///
    /// # Errors
    /// Raft has stopped or is stopping.
    pub(crate) async fn is_initialized(&self) -> Result<bool, Error> {
        // openraft would also log an error.
        if self.health.is_stopping() {
            return Err(Error::ShuttingDown);
        }
        let response = self.raft.is_initialized().await;
        response.map_err(|fatal| Error::Stopped(fatal.to_string()))
    }

    /// Bootstraps a cluster with these voters, which must include this node.
    ///
    /// # Errors
    /// Raft has stopped, or this node is already a member.
    pub(crate) async fn bootstrap(&self, members: BTreeMap<u64, Peer>) -> Result<(), Error> {
        let initialized = self.raft.initialize(members).await;
        initialized.map_err(|error| Error::Membership(error.to_string()))
    }

    /// Starts an election immediately if this node is the only voter.
    ///
    /// # Errors
    /// Raft has stopped.
    pub(crate) async fn elect_if_alone(&self) -> Result<(), Error> {
        let voters: BTreeSet<u64> = self.raft.voter_ids().collect();
        if voters.len() == 1 && voters.contains(&self.raft_id) {
            let elected = self.raft.trigger().elect(false).await;
            elected.map_err(|fatal| Error::Stopped(fatal.to_string()))?;
        }
        Ok(())
    }

    /// Starts a pre-vote if this node is a voter that still follows another leader. openraft ignores the request while
    /// that leader's lease is valid. Returns whether a pre-vote was requested.
    pub(crate) async fn challenge_leader(&self) -> bool {
        let follows = {
            let metrics = self.metrics.borrow_watched();
            metrics.state.is_follower() && metrics.current_leader.is_some()
        };
        let is_challenger = follows && self.elections_enabled.load(Ordering::Relaxed);
        if is_challenger {
            // This fails only if Raft has stopped, which is reported elsewhere.
            drop(self.raft.trigger().elect(true).await);
        }
        is_challenger
    }

    /// How long the leader must have been silent before an early election. It is at least the leader's window in
    /// [`Self::leads_unchallenged`]: no voter is more than twice as far from the leader as the farthest is from here.
    pub(crate) fn early_election_delay(&self) -> Duration {
        self.timeouts.early_election + self.round_trips(4)
    }

    /// The current term, if this node is a voter whose leader has been silent for long enough for an early election.
    pub(crate) fn silent_term(&self) -> Option<u64> {
        let since_contact = self.progress.time_since_leader_contact()?;
        let metrics = self.metrics.borrow_watched();
        // Before an entry of this term is applied, the silence may be that of the previous leader.
        let follows = metrics.state.is_follower()
            && metrics.current_leader.is_some()
            && self.progress.applied().term == metrics.current_term;
        (follows && since_contact >= self.early_election_delay()).then_some(metrics.current_term)
    }

    /// Starts an election in which the voters disregard the lease of the leader of `term`, as if that leader had
    /// transferred leadership to this node. Does nothing in any other term.
    pub(crate) async fn elect_early(&self, term: u64) {
        let vote = self.metrics.borrow_watched().vote;
        if vote.leader_id.term == term && self.elections_enabled.load(Ordering::Relaxed) {
            let request = TransferLeaderRequest::new(vote, self.raft_id, None);
            // If this fails, the regular election follows.
            drop(self.raft.handle_transfer_leader(request).await);
        }
    }

    /// Like [`Self::leads`], but waits while the last response of a quorum is so old that an early election may have
    /// taken place. That ends with the next response, or with the lease.
    pub(crate) async fn leads_unchallenged(&self) -> bool {
        while self.leads() {
            let window = self.timeouts.early_election + self.round_trips(2);
            if holds_lease(&self.metrics.borrow_watched(), window) {
                return true;
            }
            tokio::time::sleep(ACKNOWLEDGEMENT_POLL).await;
        }
        false
    }

    /// Creates the handler for Raft requests of other members.
    pub(crate) fn handler(&self, cluster: Arc<LocalIdentity>, log: Log) -> RaftHandler {
        RaftHandler::new(self.raft.clone(), cluster, Arc::clone(&self.health), log)
    }

    /// Creates the installer for snapshots from other members.
    pub(crate) fn installer(
        &self,
        cluster: Arc<LocalIdentity>,
        parking: Arc<Parking>,
    ) -> SnapshotInstaller {
        SnapshotInstaller::new(self.raft.clone(), cluster, Arc::clone(&self.health), parking)
    }

    pub(super) fn raft(&self) -> &Raft {
        &self.raft
    }

    pub(super) fn metrics(&self) -> &WatchReceiverOf<TypeConfig, RaftMetrics<TypeConfig>> {
        &self.metrics
    }

    pub(super) fn change_lock(&self) -> &tokio::sync::Mutex<()> {
        &self.change
    }

    /// Proposes an entry, and returns once Raft has queued it. `on_commit` runs when a quorum has stored the entry.
    /// With `term`, the entry is rejected unless this node is the leader of that term.
    pub(crate) async fn propose(
        &self,
        payload: Payload,
        term: Option<u64>,
        on_commit: impl FnOnce() + Send + 'static,
    ) -> ProposalResult {
        let (sender, receiver) = tokio::sync::oneshot::channel();
        let reply = ProposalResponder::new(on_commit, move |result: WriteResult| {
            let result = result.map(|response| (response.data, response.log_id.index()));
            drop(sender.send(result.map_err(refusal)));
        });
        let mut write = self.raft.write(payload).responder(reply);
        if let Some(term) = term {
            write = write.with_leader(CommittedLeaderId::new(term));
        }
        if let Err(fatal) = handoff::scoped(write.into_future()).await {
            tracing::debug!(component = "raft", "proposal refused: {fatal}");
        }
        receiver
    }

    /// Confirms leadership with a quorum (ReadIndex), and returns the index that a linearizable read must wait for.
    ///
    /// # Errors
    /// This node is not the leader, or no quorum responds.
    pub(crate) async fn confirm(&self) -> Result<u64, Error> {
        let round = self.raft.get_read_log_id(ReadPolicy::ReadIndex);
        match tokio::time::timeout(CONFIRMATION_TIMEOUT, round).await {
            Ok(Ok((read, _applied))) => Ok(read.log_id().index()),
            Ok(Err(RaftError::Fatal(fatal))) => Err(Error::Stopped(fatal.to_string())),
            Ok(Err(RaftError::APIError(_))) | Err(_) => Err(Error::LeaderNotFound),
        }
    }

    /// Writes an empty entry to the log, waits until it is applied here, and returns its index.
    ///
    /// # Errors
    /// This node is not the leader.
    pub(crate) async fn barrier(&self) -> Result<u64, Error> {
        let lost = async {
            while !self.has_lost_leadership().await {
                tokio::time::sleep(LEADERSHIP_INTERVAL).await;
            }
        };
        let written = tokio::select! {
            biased;
            written = tokio::time::timeout(BARRIER_TIMEOUT, self.raft.write_blank()) => written,
            // On a partitioned leader, the write would not finish until the partition heals.
            () = lost => return Err(Error::LeaderNotFound),
        };
        match written {
            Ok(Ok(response)) => Ok(response.log_id.index()),
            Ok(Err(RaftError::Fatal(fatal))) => Err(Error::Stopped(fatal.to_string())),
            Ok(Err(RaftError::APIError(error))) => Err(refusal(error)),
            // Not an unknown outcome: the entry changes nothing, even if it is committed later.
            Err(_) => Err(Error::DeadlineExceeded),
        }
    }

    /// Makes the state machine durable, waits until Raft has recorded that, and returns the index reached.
    ///
    /// # Errors
    /// The sync failed, or Raft has stopped.
    pub(crate) async fn snapshot(&self, at_least: u64) -> Result<u64, Error> {
        self.raft.trigger().snapshot().await.map_err(|fatal| Error::Stopped(fatal.to_string()))?;
        let has_snapshot = |metrics: &RaftMetrics<TypeConfig>| {
            metrics.snapshot.is_some_and(|id| id.index() >= at_least)
        };
        let metrics = self
            .raft
            .wait(Some(SNAPSHOT_REPORT_TIMEOUT))
            .metrics(has_snapshot, "a snapshot of the applied entries")
            .await
            .map_err(|error| Error::internal(error.to_string()))?;
        Ok(metrics.snapshot.map_or(0, |id| id.index()))
    }

    /// Purges the log up to an index that a snapshot covers.
    ///
    /// # Errors
    /// Raft has stopped.
    pub(crate) async fn purge(&self, upto: u64) -> Result<(), Error> {
        let purged = self.raft.trigger().purge_log(upto).await;
        purged.map_err(|fatal| Error::Stopped(fatal.to_string()))
    }

    /// The error for a request that only the leader can handle.
    pub(crate) fn not_leader(&self, own: &LocalIdentity) -> Error {
        match self.leader() {
            // Raft reports this node as the leader, but its lease is unconfirmed or it has just lost leadership.
            Some(leader) if leader.id == own.name => Error::LeaderNotFound,
            leader @ Some(_) => Error::NotLeader { leader },
            None => Error::LeaderNotFound,
        }
    }

    /// Whether this node is the leader and a quorum has responded within the lease.
    pub(crate) fn leads(&self) -> bool {
        let metrics = self.metrics.borrow_watched();
        leads_by(&metrics, self.timeouts.lease) && !self.has_transferred(&metrics)
    }

    /// Records that this node has transferred leadership in this term. openraft proposes nothing after a transfer, but
    /// remains the leader until it has stored its vote for the successor. On a hung disk that never happens, and
    /// clients would keep waiting.
    pub(crate) fn mark_transferred(&self, term: u64) {
        self.transferred_term.fetch_max(term, Ordering::Relaxed);
    }

    /// Whether [`Self::mark_transferred`] was called for the current term.
    pub(crate) fn is_stuck_after_transfer(&self) -> bool {
        self.has_transferred(&self.metrics.borrow_watched())
    }

    fn has_transferred(&self, metrics: &RaftMetrics<TypeConfig>) -> bool {
        self.transferred_term.load(Ordering::Relaxed) == metrics.current_term
    }

    /// True if leadership is lost. Checks twice, as a lease may be briefly unconfirmed.
    pub(crate) async fn has_lost_leadership(&self) -> bool {
        if self.leads() {
            return false;
        }
        if self.is_stuck_after_transfer() {
            return true;
        }
        tokio::time::sleep(LEADERSHIP_INTERVAL).await;
        !self.leads()
    }

    /// How long ago a quorum last responded; `None` unless openraft considers this node the leader.
    pub(crate) fn since_quorum_ack(&self) -> Option<Duration> {
        self.metrics.borrow_watched().last_quorum_acked.as_ref().map(|at| at.elapsed())
    }

    /// The last committed entry that a member has acknowledged, if this node is the leader. That entry can never be
    /// replaced.
    pub(crate) fn acknowledged(&self, member: u64) -> Option<u64> {
        let metrics = self.metrics.borrow_watched();
        let committed = metrics.local_committed.map_or(0, |id| id.index());
        let leads = metrics.state.is_leader();
        let upto = self.acknowledged.last_index(member, metrics.current_term).filter(|_| leads)?;
        Some(upto.min(committed))
    }

    /// The commit index, if this node is the leader and the only voter. It needs no confirmation then, because no other
    /// node can be elected or know of later entries.
    pub(crate) fn committed_by_only_voter(&self) -> Option<u64> {
        let metrics = self.metrics.borrow_watched();
        (metrics.state.is_leader() && is_only_voter(&metrics))
            .then(|| metrics.local_committed.map_or(0, |id| id.index()))
    }

    /// The apply rules of the next entry; see [`membership::rules`].
    pub(crate) fn rules(&self) -> u32 {
        membership::rules(self.metrics.borrow_watched().membership_config.membership())
    }

    /// Whether this node has no other members to forward a request to.
    pub(crate) fn is_alone(&self) -> bool {
        let metrics = self.metrics.borrow_watched();
        metrics.membership_config.membership().nodes().nth(1).is_none()
    }

    /// Whether this node is a voter.
    pub(crate) fn is_voter(&self) -> bool {
        let metrics = self.metrics.borrow_watched();
        metrics.membership_config.membership().voter_ids().any(|id| id == metrics.id)
    }

    /// Enables or disables elections started by this node.
    pub(crate) fn set_elections_enabled(&self, enabled: bool) {
        self.elections_enabled.store(enabled, Ordering::Relaxed);
        self.raft.runtime_config().elect(enabled);
    }

    /// The current term.
    pub(crate) fn term(&self) -> u64 {
        self.metrics.borrow_watched().current_term
    }

    /// The leader, if known.
    pub(crate) fn leader(&self) -> Option<Member> {
        let metrics = self.metrics.borrow_watched();
        self.leader_of(&metrics)
    }

    fn leader_of(&self, metrics: &RaftMetrics<TypeConfig>) -> Option<Member> {
        if self.is_lost(metrics.current_leader?, metrics) { None } else { leader(metrics) }
    }

    /// Whether openraft's leader no longer counts. Another node no longer counts once its heartbeats have been missing
    /// for longer than an election takes. This node no longer counts once it has lost its lease or stopped its Raft.
    fn is_lost(&self, leader: u64, metrics: &RaftMetrics<TypeConfig>) -> bool {
        if leader == self.raft_id {
            return !holds_lease(metrics, self.timeouts.lease)
                || self.has_transferred(metrics)
                || metrics.running_state.is_err();
        }
        let since_contact = self.progress.time_since_leader_contact();
        since_contact.is_none_or(|since_contact| {
            since_contact > self.timeouts.leader_contact_max + self.round_trips(1)
        })
    }

    /// The current leader, term and membership.
    pub(crate) fn leader_state(&self) -> LeaderState {
        let metrics = self.metrics.borrow_watched();
        let leader = metrics.current_leader.filter(|leader| !self.is_lost(*leader, &metrics));
        LeaderState {
            term: metrics.current_term,
            leader,
            leads: metrics.state.is_leader() && leader.is_some(),
            membership_index: metrics.membership_config.log_id().as_ref().map(|id| id.index),
        }
    }

    /// The current state of Raft.
    pub(crate) fn view(&self) -> View {
        let metrics = self.metrics.borrow_watched();
        let mut view = view(&metrics, self.raft_id);
        view.leader = self.leader_of(&metrics);
        view.leads &= view.leader.is_some();
        if view.role == Role::Leader && !view.leads {
            view.role = Role::Follower;
        }
        view
    }

    /// Whether Raft has stopped.
    pub(crate) fn has_ended(&self) -> bool {
        self.metrics.borrow_watched().running_state.is_err()
    }

    /// Subscribes to changes of the view.
    pub(crate) fn changes(&self) -> StateChanges {
        StateChanges {
            metrics: self.metrics.clone(),
            leader_contact: self.progress.watch_leader_contact(),
        }
    }

    /// Stops Raft: nothing is proposed, appended or applied any more.
    pub(crate) async fn shutdown(&self) {
        if let Err(error) = self.raft.try_shutdown().await {
            tracing::warn!(component = "raft", "raft did not stop cleanly: {error}");
        }
    }
}

impl StateChanges {
    /// Waits for the next change; false once Raft is gone.
    pub(crate) async fn next(&mut self) -> bool {
        tokio::select! {
            biased;
            changed = self.metrics.changed() => changed.is_ok(),
            Ok(()) = self.leader_contact.changed() => true,
        }
    }

    /// Waits for the next change, and returns false if `deadline` passes first or Raft is gone.
    pub(crate) async fn next_before(&mut self, deadline: tokio::time::Instant) -> bool {
        tokio::time::Instant::now() < deadline
            && tokio::time::timeout_at(deadline, self.next()).await == Ok(true)
    }

    /// Like [`Self::next`], but returns after [`THROTTLE_INTERVAL`] at the earliest; no change is missed. Background
    /// tasks use this because each entry changes the metrics several times, and waking them each time would slow writes
    /// down.
    pub(crate) async fn next_throttled(&mut self) -> bool {
        tokio::time::sleep(THROTTLE_INTERVAL).await;
        self.next().await
    }
}

fn leads_by(metrics: &RaftMetrics<TypeConfig>, lease: Duration) -> bool {
    metrics.state.is_leader() && holds_lease(metrics, lease)
}

/// Whether a leader's lease is still valid. openraft itself keeps a leader in its role without a quorum.
fn holds_lease(metrics: &RaftMetrics<TypeConfig>, lease: Duration) -> bool {
    let has_quorum_contact =
        || metrics.last_quorum_acked.as_ref().is_some_and(|at| at.elapsed() <= lease);
    // An only voter is its own quorum.
    is_only_voter(metrics) || has_quorum_contact()
}

/// Whether this node is the only voter, in the current membership and in the one being changed to.
fn is_only_voter(metrics: &RaftMetrics<TypeConfig>) -> bool {
    let voters = metrics.membership_config.membership().get_joint_config();
    voters.iter().all(|voters| voters.len() == 1 && voters.contains(&metrics.id))
}

type WriteResult = Result<ClientWriteResponse<TypeConfig>, ClientWriteError<TypeConfig>>;

pub(super) fn refusal(error: ClientWriteError<TypeConfig>) -> Error {
    match error {
        // openraft guarantees that such an entry was not appended.
        ClientWriteError::ForwardToLeader(forward) => match forward.leader_node {
            Some(peer) => Error::NotLeader { leader: Some(member(&peer, true)) },
            None => Error::LeaderNotFound,
        },
        other => Error::OutcomeUnknown(other.to_string()),
    }
}

fn view(metrics: &RaftMetrics<TypeConfig>, raft_id: u64) -> View {
    let membership = metrics.membership_config.membership();
    let votes = |id: u64| membership.voter_ids().any(|voter| voter == id);
    let mut members: Vec<Member> =
        membership.nodes().map(|(id, peer)| member(peer, votes(*id))).collect();
    members.sort_by(|left, right| left.id.cmp(&right.id));
    let role = match metrics.state {
        _ if metrics.running_state.is_err() => Role::Shutdown,
        ServerState::Leader => Role::Leader,
        ServerState::Candidate => Role::Candidate,
        ServerState::Follower | ServerState::Learner => Role::Follower,
        ServerState::Shutdown => Role::Shutdown,
    };
    View {
        role,
        term: metrics.current_term,
        commit_index: metrics.local_committed.map_or(0, |id| id.index()),
        snapshot: metrics.snapshot.as_ref().map(entry_id).unwrap_or_default(),
        leader: leader(metrics),
        leads: role == Role::Leader,
        membership_index: metrics.membership_config.log_id().map_or(0, |id| id.index()),
        peers: membership.nodes().filter(|(id, _)| **id != raft_id).count() as u64,
        voter: votes(raft_id),
        // In joint consensus, a node is a full voter only if it is in both the old and the new set.
        pending: !membership.get_joint_config().iter().all(|voters| voters.contains(&raft_id))
            && membership.get_node(&raft_id).is_none_or(|own| !own.replica),
        cluster_committed: metrics.cluster_committed.map(|id| id.index()),
        members,
        exit_reason: metrics.running_state.as_ref().err().map(ToString::to_string),
    }
}

fn leader(metrics: &RaftMetrics<TypeConfig>) -> Option<Member> {
    let leader = metrics.current_leader?;
    metrics.membership_config.membership().get_node(&leader).map(|peer| member(peer, true))
}

pub(crate) fn member(peer: &Peer, voter: bool) -> Member {
    Member {
        id: peer.name.clone(),
        raft_addr: peer.raft_addr.clone(),
        api_url: peer.api_url.clone(),
        voter,
    }
}
