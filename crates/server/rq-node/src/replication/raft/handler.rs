//! Receives Raft requests from other members, checks that they are meant for this node, and passes them to openraft.
//!
//! # Invariants
//! - openraft never gets a request from another cluster, or for another incarnation (Raft ID) of this node. Both occur
//!   in practice: an address may be reassigned to a new node, and a cluster may be recovered without a member that
//!   returns later.
//! - openraft never gets a request that conflicts with an applied entry (`divergence`), or any request after the node
//!   has stopped participating in the cluster.
//! - The body of a request is decoded only after its header is admitted.
//! - A node without a cluster durably adopts the first cluster that sends a request to its Raft ID, before it responds.
//!   This is safe because the Raft ID is random, and known only to nodes that this node has contacted.

use std::{
    sync::{Arc, OnceLock},
    time::Duration,
};

use bytes::Bytes;
use openraft::{
    EntryPayload,
    errors::{Infallible, RaftError},
    raft::{AppendEntriesRequest, AppendError, VoteRequest},
    rt::WatchReceiver as _,
    type_config::alias::EntryOf,
};
use rq_text::peer::{PeerError, PeerFailure};

use rq_storage::{Log, RECORD_HEADER_BYTES};

use super::{
    Raft, TypeConfig,
    acknowledged::exclusion_reason,
    divergence,
    wire::{AppendResponse, Header, RaftRequest, RaftResponse, RawRequest},
};
use crate::{
    base::{disk_state::DiskState, identity::LocalIdentity, log_limit::LogLimit},
    replication::raft::log_capacity::{has_capacity, is_refusing_records},
    state_machine::{health::Health, progress::Progress},
};

/// How often a delayed heartbeat checks whether the log has been written.
const HUNG_LOG_POLL: Duration = Duration::from_millis(50);

/// Handles the Raft requests of other members.
pub(crate) struct RaftHandler {
    raft: Raft,
    cluster: Arc<LocalIdentity>,
    progress: Arc<Progress>,
    health: Arc<Health>,
    log: Log,
    log_limit: LogLimit,
    /// The error that has made this handler stop the node.
    stop_cause: OnceLock<PeerError<'static>>,
}

impl RaftHandler {
    pub(crate) fn new(
        raft: Raft,
        cluster: Arc<LocalIdentity>,
        health: Arc<Health>,
        log: Log,
    ) -> Self {
        Self {
            raft,
            cluster,
            progress: Arc::clone(&health.progress),
            health,
            log,
            log_limit: LogLimit::default(),
            stop_cause: OnceLock::new(),
        }
    }

    /// Handles one request, and returns the encoded response.
    pub(crate) async fn handle(&self, request: Bytes) -> Bytes {
        let response = match RawRequest::decode(request) {
            Ok(raw) => match admit(&self.cluster, &raw.header) {
                Ok(()) => self.dispatch(raw).await,
                Err(reason) => {
                    self.detect_earlier_incarnation(&raw.header);
                    let from = raw.header.from;
                    self.log_limit.warn(
                        "raft",
                        &format!("rejected a request from member {from:016x}: {reason}"),
                    );
                    RaftResponse::Refused(reason)
                }
            },
            Err(reason) => self.reject_malformed(&reason),
        };
        response.encode()
    }

    fn reject_malformed(&self, reason: &str) -> RaftResponse {
        self.log_limit.warn("raft", &format!("received a malformed request: {reason}"));
        RaftResponse::Refused(format!("malformed request: {reason}").into())
    }

    async fn dispatch(&self, raw: RawRequest) -> RaftResponse {
        let Header { leads, acknowledged, .. } = raw.header;
        if let Some(reason) = self.health.stop_reason() {
            let text = format!("the node no longer participates in the cluster: {reason}");
            let kinds = self.stop_cause.get().map(|cause| cause.kinds()).unwrap_or_default();
            return RaftResponse::Refused(PeerFailure::new(text, kinds));
        }
        let request = match raw.open() {
            Ok(request) => request,
            Err(reason) => return self.reject_malformed(&reason),
        };
        match request {
            RaftRequest::Append(request) if self.is_diverged_from(&request) => {
                RaftResponse::Refused(PeerError::Diverged.into())
            }
            RaftRequest::Append(request) if self.has_lost_entries(&request, acknowledged) => {
                RaftResponse::Refused(PeerError::LostEntries.into())
            }
            RaftRequest::Append(request) if !self.can_store(&request).await => {
                self.health.record_rejected_entries(request.leader_commit.map(|id| id.index()));
                RaftResponse::Refused(PeerError::DiskFull.into())
            }
            RaftRequest::Append(request) => {
                let entries_last = request.entries.last().map(|entry| entry.log_id.index());
                let committed = request.leader_commit.map(|id| id.index());
                let response = self.raft.append_entries(request).await;
                let is_accepted = matches!(&response, Ok(response) if !matches!(response, Err(AppendError::HigherVote(_))));
                // A heartbeat from a leader that has lost its quorum does not count as contact with the cluster.
                if is_accepted && leads {
                    self.progress.record_leader_contact(entries_last, committed);
                }
                if entries_last.is_none() {
                    self.wait_while_log_hangs().await;
                }
                match response {
                    Ok(Ok(_)) if self.progress.demand.count_append() => {
                        RaftResponse::AppendedUnread
                    }
                    Ok(Ok(_)) => RaftResponse::Append(AppendResponse::Success),
                    Ok(Err(AppendError::Conflict { .. })) => {
                        RaftResponse::Append(AppendResponse::Conflict)
                    }
                    Ok(Err(AppendError::HigherVote(vote))) => {
                        RaftResponse::Append(AppendResponse::HigherVote(vote))
                    }
                    Err(error) => refusal_response(error),
                }
            }
            RaftRequest::Vote(request) => {
                self.raft.vote(request).await.map_or_else(refusal_response, RaftResponse::Vote)
            }
            RaftRequest::TransferVote(request) => self.transfer_vote(request).await,
            RaftRequest::PreVote(request) => {
                self.raft.pre_vote(request).await.map_or_else(refusal_response, RaftResponse::Vote)
            }
            RaftRequest::Transfer(request) => match self.raft.handle_transfer_leader(request).await
            {
                Ok(result) => RaftResponse::Transfer(result.map_err(|error| error.to_string())),
                Err(fatal) => raft_stopped(&fatal),
            },
        }
    }
}

impl RaftHandler {
    /// Whether the log has space for the entries of a request. A heartbeat never waits for that.
    async fn can_store(&self, request: &AppendEntriesRequest<TypeConfig>) -> bool {
        if request.entries.is_empty() {
            return !is_refusing_records(&self.log);
        }
        has_capacity(&self.log, client_bytes(request)).await
    }

    /// Delays the response to a heartbeat while a write to the log hangs. Otherwise this node would renew the lease of a
    /// leader that can commit nothing, and that leader's clients would wait without limit.
    async fn wait_while_log_hangs(&self) {
        let mut flushes = None;
        while self.health.disk() == DiskState::Stuck && !self.health.is_stopping() {
            let log = self.log.state();
            if log.unflushed_bytes == 0 || *flushes.get_or_insert(log.flushes) != log.flushes {
                return;
            }
            tokio::time::sleep(HUNG_LOG_POLL).await;
        }
    }

    /// Votes after a leadership transfer. The transferring leader is the one of the term before the candidate's, and only
    /// its lease is disregarded.
    async fn transfer_vote(&self, mut request: VoteRequest<TypeConfig>) -> RaftResponse {
        let own_vote = self.raft.metrics().borrow_watched().vote;
        let is_next_term = own_vote.leader_id.term + 1 == request.vote.leader_id.term;
        request.leadership_transfer_from = is_next_term.then_some(own_vote);
        self.raft.vote(request).await.map_or_else(refusal_response, RaftResponse::Vote)
    }

    /// Whether a current leader has a different entry at the last applied index. If so, stops the node and its Raft.
    fn is_diverged_from(&self, request: &AppendEntriesRequest<TypeConfig>) -> bool {
        let applied = self.progress.applied();
        if !divergence::contradicts(request, applied) || self.is_from_deposed_leader(request) {
            return false;
        }
        self.stop_cause.get_or_init(|| PeerError::Diverged);
        self.health.set_stopped(divergence::stop_reason(applied));
        self.stop_raft();
        true
    }

    /// Detects that this node has lost its data: a member addresses it by its node ID, but with the Raft ID of an
    /// earlier data directory. If this node has bootstrapped a cluster meanwhile, it stops accepting writes.
    fn detect_earlier_incarnation(&self, header: &Header) {
        let own = &self.cluster;
        if header.name != own.name || header.to == own.raft_id {
            return;
        }
        if own.is(&header.cluster) {
            return;
        }
        self.health.record_earlier_incarnation(&header.cluster);
        let members = self.raft.metrics().borrow_watched().membership_config.clone();
        let members: Vec<_> = members.membership().nodes().map(|(id, _)| *id).collect();
        let is_beside_leader = members == [own.raft_id] && header.leads;
        // A sender without a lease may have been left behind on purpose, so only a new founder yields to it.
        let is_beside_survivor = !members.is_empty() && own.has_displaced(&header.cluster);
        if !(is_beside_leader || is_beside_survivor) {
            return;
        }
        if is_beside_leader {
            self.health.reject_all_reads();
        }
        let reason = format!(
            "{}, and restart this node. Writes that this node has accepted stay in its data directory: rqctl runbook \
             two-clusters",
            earlier_incarnation(&own.name, &header.cluster)
        );
        if self.health.set_excluded(&reason) {
            self.stop_raft();
            if let Err(error) = own.record_displaced(&header.cluster) {
                tracing::warn!(component = "store", "cannot record the older cluster: {error}");
            }
        }
    }

    /// Whether this node lacks entries that it had `acknowledged` to the leader. If so, excludes the node from the
    /// cluster.
    fn has_lost_entries(
        &self,
        request: &AppendEntriesRequest<TypeConfig>,
        acknowledged: Option<u64>,
    ) -> bool {
        let Some(acknowledged) = acknowledged else { return false };
        let log = self.log.state();
        let last_indexes = [log.last, log.purged].map(|end| end.map_or(0, |end| end.index));
        // After a snapshot is installed, the database is briefly ahead of the log.
        let reach = last_indexes[0].max(last_indexes[1]).max(self.progress.applied().index);
        if reach >= acknowledged || self.is_from_deposed_leader(request) {
            return false;
        }
        self.stop_cause.get_or_init(|| PeerError::LostEntries);
        self.health.set_excluded(&exclusion_reason(reach, acknowledged));
        self.stop_raft();
        true
    }

    /// Whether the sender was deposed, so that its request proves nothing. Call this after comparing the entries, not
    /// before: this node's durable vote is never older than the term that committed an applied entry, and a new leader
    /// gets that vote before it replaces anything in the log here.
    fn is_from_deposed_leader(&self, request: &AppendEntriesRequest<TypeConfig>) -> bool {
        request.vote.leader_id.term < self.log.vote().map_or(0, |vote| vote.term)
    }

    fn stop_raft(&self) {
        let raft = self.raft.clone();
        tokio::spawn(async move { drop(raft.shutdown().await) });
    }
}

/// The message for a node whose node ID is a member of `cluster`, but whose data directory is new.
pub(crate) fn earlier_incarnation(name: &str, cluster: &str) -> String {
    format!(
        "node {name} is a member of cluster {cluster}, but its data directory is new: on its own it would become a \
         second, separate database. Move its data directory aside and start it with -join, so that it gets its data \
         from the other nodes; if they have no leader, follow rqctl runbook lost-quorum. For a separate database, remove \
         {name} from that cluster or stop that cluster's nodes"
    )
}

/// Checks that a request is meant for this node.
///
/// # Errors
/// The reason for rejecting the request.
pub(crate) fn admit(own: &LocalIdentity, header: &Header) -> Result<(), PeerFailure> {
    let Header { cluster, to, .. } = header;
    if *to != own.raft_id {
        let error = PeerError::WrongRaftId { name: &own.name, requested: *to, actual: own.raft_id };
        return Err(error.into());
    }
    // Make the cluster ID final first, because from here on Raft may vote or store entries for that cluster.
    if own.settle_if_matches(cluster) {
        return Ok(());
    }
    if cluster.is_empty() {
        return Err("the request has no valid cluster ID".into());
    }
    own.settle(cluster, false).map_err(|reason| {
        format!(
            "{reason}. Either one of the two nodes was recovered without the other, or their clusters are unrelated. Keep both \
             data directories, and follow the advice of rqctl status"
        )
    })?;
    tracing::info!(component = "store", "this node now belongs to cluster {cluster}");
    Ok(())
}

/// The bytes of client writes in a request. Raft's own entries are not counted, as they are small and always accepted.
fn client_bytes(request: &AppendEntriesRequest<TypeConfig>) -> u64 {
    let bytes = |entry: &EntryOf<TypeConfig>| match &entry.payload {
        EntryPayload::Normal(payload) => payload.bytes().len() + RECORD_HEADER_BYTES,
        EntryPayload::Blank | EntryPayload::Membership(_) => 0,
    };
    request.entries.iter().map(bytes).sum::<usize>() as u64
}

#[expect(clippy::needless_pass_by_value, reason = "used as a function on errors")]
fn refusal_response(error: RaftError<TypeConfig, Infallible>) -> RaftResponse {
    raft_stopped(&error)
}

fn raft_stopped(cause: &dyn std::fmt::Display) -> RaftResponse {
    let error = PeerError::RaftStopped;
    RaftResponse::Refused(PeerFailure::new(format!("{error}: {cause}"), error.kinds()))
}
