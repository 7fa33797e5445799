//! Sends openraft's requests to the other members over the node's [`Network`].
//!
//! Log entries have their own lane, with several requests in flight and responses in order. Heartbeats and votes use
//! another lane, so that neither delays the other. Snapshots are sent by `snapshot`.
//!
//! openraft's own timeout for an append is one heartbeat interval, which a large entry on a slow link would always
//! exceed. Here an append may take [`APPEND_TIMEOUT`] plus the time that its bytes need on a slow link. Heartbeats
//! detect a follower that has failed, and `links` detects a link on which only heartbeats arrive.

use std::{
    collections::VecDeque,
    io,
    sync::{
        Arc, OnceLock,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use futures_util::{
    Stream, StreamExt as _,
    future::{BoxFuture, join},
    stream::{BoxStream, FuturesOrdered},
};
use openraft::{
    EntryPayload, RaftNetworkFactory, RaftNetworkV2,
    errors::{NetworkError, RPCError, ReplicationClosed, StreamingError, Unreachable},
    network::RPCOption,
    raft::{
        AppendEntriesRequest, AppendError, AppendResult, SnapshotResponse, TransferLeaderRequest,
        TransferLeaderResponse, VoteRequest, VoteResponse,
    },
    type_config::alias::{EntryOf, SnapshotOf, VoteOf},
};
use rq_text::peer::PeerErrorKind;

use rq_sqlite::WalSize;
use rq_transport::{Call, CallError, Lane, Network};

use super::{
    Peer, TypeConfig,
    acknowledged::Acknowledgements,
    commit_notices::CommitNotices,
    deliveries::{CallEnd, Deliveries},
    latency::Latencies,
    links::Links,
    refusals::Refusals,
    state_machine::DurableFile,
    wire::{AppendResponse, Header, RaftRequest, RaftResponse, decode_vote, encode_vote},
};
use crate::{
    base::{identity::LocalIdentity, log_limit::LogLimit},
    replication::snapshot::{Refusal, SnapshotSource, TransferError, Transfers},
    state_machine::apply::incoming_loads::IncomingLoads,
};

/// The timeout of an append, excluding the transfer time of its bytes.
const APPEND_TIMEOUT: Duration = Duration::from_secs(5);
/// The slowest link supported, in bytes per second. An append may take as long as this link needs for all bytes in
/// flight.
const SLOWEST_LINK: u64 = 256 * 1024;
/// The pause before a snapshot is offered again to a node that rejected it. It is long because an operator must
/// intervene.
const REFUSED_PAUSE: Duration = Duration::from_secs(3);
/// The pause before a snapshot is retried while a database load is in progress.
const LOADING_PAUSE: Duration = Duration::from_millis(500);
/// Append requests in flight to one follower. The bytes of each are bounded by the log's reader.
const APPENDS_IN_FLIGHT: usize = 8;
/// No further request is sent while this much is in flight, because one entry can exceed that bound.
const BYTES_IN_FLIGHT_MAX: u64 = 32 << 20;
/// The limit instead of [`APPENDS_IN_FLIGHT`] while the requests in flight have less than [`SMALL_APPENDS_BYTES`]
/// together. Each entry of a full write pipeline can take two requests: one carries it, and one reports its commit.
const SMALL_APPENDS_IN_FLIGHT: usize = 32;
const SMALL_APPENDS_BYTES: u64 = 1024 * 1024;

/// Creates connections to members.
#[derive(Clone)]
pub(crate) struct Connector {
    network: Arc<dyn Network>,
    cluster: Arc<LocalIdentity>,
    /// The leader lease. It is also the timeout for votes, because an election is over by then.
    lease: Duration,
    latencies: Arc<Latencies>,
    transfers: Arc<Transfers>,
    wal: WalSize,
    incoming_loads: Arc<IncomingLoads>,
    log_limit: Arc<LogLimit>,
    acknowledged: Arc<Acknowledgements>,
    pub(super) refusals: Arc<Refusals>,
    pub(super) deliveries: Arc<Deliveries>,
    pub(super) links: Arc<Links>,
    /// Returns whether this node is the leader with a valid lease; set once Raft runs.
    leads: Arc<OnceLock<LeadershipCheck>>,
}

/// Returns whether this node is the leader with a valid lease.
pub(super) type LeadershipCheck = Box<dyn Fn() -> bool + Send + Sync>;

impl std::fmt::Debug for Connector {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Connector").field("cluster", &self.cluster).finish_non_exhaustive()
    }
}

/// A connection to one member.
#[derive(Clone, Debug)]
pub(crate) struct Connection {
    connector: Connector,
    to: u64,
    peer: Peer,
    /// The lane for append requests: the ordered lane for log entries, or the control lane for heartbeats.
    append_lane: Lane,
    /// Whether the member has reported that nobody reads from it.
    is_unread: Arc<AtomicBool>,
}

impl Connector {
    pub(crate) fn new(
        network: Arc<dyn Network>,
        cluster: Arc<LocalIdentity>,
        transfers: Arc<Transfers>,
        wal: WalSize,
        incoming_loads: Arc<IncomingLoads>,
        next_index: u64,
        election_timeout: Duration,
    ) -> Self {
        let latencies = Arc::default();
        let links = Links::new(
            Arc::clone(&network),
            Arc::clone(&cluster),
            Arc::clone(&latencies),
            election_timeout,
        );
        Self {
            network,
            cluster,
            lease: Duration::from_secs(1),
            latencies,
            transfers,
            wal,
            incoming_loads,
            log_limit: Arc::default(),
            acknowledged: Arc::default(),
            refusals: Arc::default(),
            deliveries: Arc::new(Deliveries::new(next_index)),
            links: Arc::new(links),
            leads: Arc::default(),
        }
    }

    /// The cell for the function that returns whether this node is the leader. Until it is set, the result is false.
    pub(super) fn leads(&self) -> Arc<OnceLock<LeadershipCheck>> {
        Arc::clone(&self.leads)
    }

    /// What the members have acknowledged to this node.
    pub(super) fn acknowledged(&self) -> Arc<Acknowledgements> {
        Arc::clone(&self.acknowledged)
    }

    /// The measured latencies of the members.
    pub(super) fn latencies(&self) -> Arc<Latencies> {
        Arc::clone(&self.latencies)
    }

    /// Sets the leader lease, from which the timeouts for heartbeats and votes are derived.
    pub(super) fn with_lease(self, lease: Duration) -> Self {
        Self { lease, ..self }
    }

    /// This node's Raft id.
    pub(super) fn raft_id(&self) -> u64 {
        self.cluster.raft_id
    }
}

impl RaftNetworkFactory<TypeConfig> for Connector {
    type Network = Connection;

    async fn new_client(&mut self, target: u64, node: &Peer) -> Connection {
        let (connector, peer) = (self.clone(), node.clone());
        Connection {
            connector,
            to: target,
            peer,
            append_lane: Lane::Append,
            is_unread: Arc::default(),
        }
    }

    async fn new_heartbeat_client(&mut self, target: u64, node: &Peer) -> Connection {
        let client = self.new_client(target, node).await;
        Connection { append_lane: Lane::Control, ..client }
    }
}

impl Connection {
    /// The address to dial, which changes if the member has moved.
    fn address(&self) -> String {
        self.connector.cluster.address(self.to, &self.peer.raft_addr)
    }

    fn header(&self) -> Header {
        Header {
            cluster: self.connector.cluster.id().unwrap_or_default(),
            to: self.to,
            name: self.peer.name.clone(),
            from: self.connector.raft_id(),
            leads: self.connector.leads.get().is_some_and(|leads| leads()),
            acknowledged: None,
        }
    }

    /// The last entry that this member has acknowledged to this node as the leader of `term`.
    fn acknowledged(&self, term: u64) -> Option<u64> {
        self.connector.acknowledged.last_index(self.to, term)
    }

    /// How long to wait for the response to a heartbeat. The next heartbeat is sent only afterwards, so this must be
    /// shorter than the lease, or a follower with a slow disk would start an election. A member that is farther away
    /// gets more time, so that it is not considered unreachable.
    fn heartbeat_timeout(&self) -> Duration {
        let latency = self.connector.latencies.of(&self.peer.name, 1);
        let round_trip = latency.map_or(Duration::ZERO, |latency| latency.round_trip);
        (self.connector.lease / 2).max(round_trip * 2)
    }

    /// Sends a request and returns the decoded response.
    #[expect(clippy::result_large_err, reason = "openraft defines the error type")]
    fn call(
        &self,
        lane: Lane,
        request: RaftRequest,
        timeout: Duration,
    ) -> impl Future<Output = Result<RaftResponse, RPCError<TypeConfig>>> + Send + use<> {
        let (peer, log_limit) = (self.peer.clone(), Arc::clone(&self.connector.log_limit));
        let (acknowledged, last_entry) = match &request {
            RaftRequest::Append(request) => {
                (self.acknowledged(request.vote.leader_id.term), request.entries.last())
            }
            _ => (None, None),
        };
        let last_index = last_entry.map_or(0, |entry| entry.log_id.index());
        let delivery = self.connector.deliveries.begin(self.to, last_index);
        let header = Header { acknowledged, ..self.header() };
        let (to, request) = (self.address(), request.encode(header));
        let call = Call { to, lane, request, timeout, revocable: false };
        let response = self.connector.network.call(call);
        let (member, refusals) = (self.to, Arc::clone(&self.connector.refusals));
        async move {
            let response = response.await.map(RaftResponse::decode);
            delivery.finish(match &response {
                Err(CallError::NotSent(_)) => CallEnd::NotSent,
                Err(_) | Ok(Err(_) | Ok(RaftResponse::Refused(_))) => CallEnd::Failed,
                Ok(Ok(_)) => CallEnd::Accepted,
            });
            match &response {
                // A member says this during every shutdown, also one that an earlier refusal has caused.
                Ok(Ok(RaftResponse::Refused(reason))) if reason.is(PeerErrorKind::RaftStopped) => {}
                Ok(Ok(RaftResponse::Refused(reason))) => refusals.record(member, reason),
                Ok(Ok(
                    RaftResponse::AppendedUnread | RaftResponse::Append(AppendResponse::Success),
                )) => refusals.clear(member),
                _ => {}
            }
            convert_response(&peer, response, &log_limit)
        }
    }
}

/// Converts a response or a network error to openraft's result.
#[expect(clippy::result_large_err, reason = "openraft defines the error type")]
fn convert_response(
    peer: &Peer,
    response: Result<Result<RaftResponse, String>, CallError>,
    log_limit: &LogLimit,
) -> Result<RaftResponse, RPCError<TypeConfig>> {
    let unreachable = |reason: &str| {
        RPCError::Unreachable(Unreachable::new(&io::Error::other(format!(
            "{}: {reason}",
            peer.name
        ))))
    };
    match response {
        Ok(Ok(RaftResponse::Refused(reason))) => {
            log_limit.warn("raft", &format!("{peer} rejected this node's request: {reason}"));
            Err(unreachable(&reason.text))
        }
        Ok(Ok(response)) => Ok(response),
        Ok(Err(error)) => Err(unreachable(&format!("malformed response: {error}"))),
        Err(CallError::NotSent(reason)) => Err(unreachable(&reason.text)),
        Err(CallError::NoResponse(reason)) => Err(RPCError::Network(NetworkError::new(
            &io::Error::other(format!("{}: {reason}", peer.name)),
        ))),
    }
}

/// The error after which openraft pauses before its next request to the member.
fn unreachable_error(reason: &str) -> RPCError<TypeConfig> {
    RPCError::Unreachable(Unreachable::new(&io::Error::other(reason)))
}

/// The error for a response of the wrong type.
fn mismatch(peer: &Peer) -> RPCError<TypeConfig> {
    unreachable_error(&format!("{peer} sent a response of the wrong type"))
}

impl RaftNetworkV2<TypeConfig> for Connection {
    type SnapshotData = DurableFile;

    async fn append_entries(
        &mut self,
        request: AppendEntriesRequest<TypeConfig>,
        _option: RPCOption,
    ) -> Result<AppendResult<TypeConfig>, RPCError<TypeConfig>> {
        let bytes = request.entries.iter().map(size).sum();
        append(self, request, bytes).await
    }

    fn stream_append<'s, S>(
        &'s mut self,
        input: S,
        _option: RPCOption,
    ) -> BoxFuture<'s, Result<AppendStream<'s>, RPCError<TypeConfig>>>
    where
        S: Stream<Item = AppendEntriesRequest<TypeConfig>> + Send + Unpin + 'static,
    {
        let pipeline = Pipeline {
            connection: self,
            input: input.fuse(),
            in_flight: FuturesOrdered::new(),
            bytes: VecDeque::new(),
            notices: CommitNotices::new(),
            confirmed_index: None,
            has_ended: false,
        };
        let responses: AppendStream<'s> =
            Box::pin(futures_util::stream::unfold(pipeline, |mut pipeline| async move {
                pipeline.next().await.map(|response| (response, pipeline))
            }));
        Box::pin(std::future::ready(Ok(responses)))
    }

    async fn vote(
        &mut self,
        request: VoteRequest<TypeConfig>,
        _option: RPCOption,
    ) -> Result<VoteResponse<TypeConfig>, RPCError<TypeConfig>> {
        let timeout = self.connector.lease;
        self.connector.refusals.clear_all();
        let request = match request.leadership_transfer_from {
            Some(_) => RaftRequest::TransferVote(request),
            None => RaftRequest::Vote(request),
        };
        match self.call(Lane::Control, request, timeout).await? {
            RaftResponse::Vote(response) => Ok(response),
            _ => Err(mismatch(&self.peer)),
        }
    }

    // Overridden because the default grants every pre-vote, even for an unreachable peer.
    async fn pre_vote(
        &mut self,
        request: VoteRequest<TypeConfig>,
        _option: RPCOption,
    ) -> Result<VoteResponse<TypeConfig>, RPCError<TypeConfig>> {
        let timeout = self.connector.lease;
        let links = &self.connector.links;
        let term = request.vote.leader_id.term;
        let pre_vote = self.call(Lane::Control, RaftRequest::PreVote(request), timeout);
        let (response, is_proven) = join(pre_vote, links.prove_majority(timeout)).await;
        let RaftResponse::Vote(response) = response? else { return Err(mismatch(&self.peer)) };

        if response.vote_granted && !links.record_grant(term, self.to) && !is_proven {
            return Err(unreachable_error("this node cannot send entries to a majority"));
        }
        Ok(response)
    }

    async fn full_snapshot(
        &mut self,
        vote: VoteOf<TypeConfig>,
        snapshot: SnapshotOf<TypeConfig, DurableFile>,
        cancel: impl Future<Output = ReplicationClosed> + Send + 'static,
        _option: RPCOption,
    ) -> Result<SnapshotResponse<TypeConfig>, StreamingError<TypeConfig>> {
        let unreachable = |reason: &str| {
            let error = io::Error::other(format!("{}: {reason}", self.peer.name));
            StreamingError::Unreachable(Unreachable::new(&error))
        };
        let DurableFile::Own(readers) = snapshot.snapshot else {
            return Err(unreachable("only the current database can be sent"));
        };
        let connector = &self.connector;
        if connector.incoming_loads.needed_from().is_some() {
            let reason = format!(
                "the snapshot for {} is postponed until the current load has finished",
                self.peer
            );
            connector.log_limit.log_info("snapshot", &reason);
            tokio::time::sleep(LOADING_PAUSE).await;
            return Err(unreachable(&reason));
        }
        let snapshot_source = SnapshotSource {
            readers,
            wal: connector.wal.clone(),
            incoming_loads: Arc::clone(&connector.incoming_loads),
            header: self.header().encode(),
            term: vote.leader_id.term,
            closing: encode_vote(&vote),
        };
        let sending = format!("sending a snapshot to {}", self.peer);
        connector.log_limit.log_info("snapshot", &sending);
        let to = self.address();
        let mut cancel = std::pin::pin!(cancel);
        let sent =
            connector.transfers.send(&connector.network, &to, snapshot_source, &mut cancel).await;
        match sent {
            Ok(sent) => {
                tracing::info!(
                    component = "snapshot",
                    "sent a snapshot to {} up to index {}: {} of {} pages, rounds: {}",
                    self.peer,
                    sent.applied.index,
                    sent.pages_sent,
                    sent.page_count,
                    sent.rounds
                );
                let vote = decode_vote(&sent.response).map_err(|error| unreachable(&error))?;
                Ok(SnapshotResponse::new(vote))
            }
            Err(TransferError::Cancelled) => Err(ReplicationClosed::new("cancelled").into()),
            Err(TransferError::Refused { refusal: Refusal::NotAdmitted, reason }) => {
                let name = &self.peer.name;
                let refused = format!("node {name} rejected the snapshot, retrying: {reason}");
                connector.log_limit.warn("snapshot", &refused);
                tokio::select! {
                    biased;
                    closed = &mut cancel => Err(closed.into()),
                    () = tokio::time::sleep(REFUSED_PAUSE) => Err(unreachable(&reason)),
                }
            }
            Err(error) => {
                tracing::warn!(
                    component = "snapshot",
                    "sending a snapshot to {} failed, will resume later: {error}",
                    self.peer.name
                );
                Err(unreachable(&error.to_string()))
            }
        }
    }

    async fn transfer_leader(
        &mut self,
        request: TransferLeaderRequest<TypeConfig>,
        _option: RPCOption,
    ) -> Result<TransferLeaderResponse<TypeConfig>, RPCError<TypeConfig>> {
        let timeout = self.connector.lease;
        match self.call(Lane::Control, RaftRequest::Transfer(request), timeout).await? {
            RaftResponse::Transfer(Ok(())) => Ok(Ok(())),
            RaftResponse::Transfer(Err(reason)) => {
                let error = io::Error::other(format!("{}: {reason}", self.peer));
                Err(RPCError::Network(NetworkError::new(&error)))
            }
            _ => Err(mismatch(&self.peer)),
        }
    }
}

type AppendStream<'s> = BoxStream<'s, Result<AppendResult<TypeConfig>, RPCError<TypeConfig>>>;

fn append_timeout(bytes_in_flight: u64) -> Duration {
    APPEND_TIMEOUT + Duration::from_secs(bytes_in_flight / SLOWEST_LINK)
}

/// Sends one append request.
#[expect(clippy::result_large_err, reason = "openraft defines the error type")]
fn append(
    connection: &Connection,
    request: AppendEntriesRequest<TypeConfig>,
    bytes_in_flight: u64,
) -> impl Future<Output = Result<AppendResult<TypeConfig>, RPCError<TypeConfig>>> + Send + use<> {
    let lane = connection.append_lane;
    let peer = connection.peer.clone();
    let timeout = match lane {
        Lane::Control => connection.heartbeat_timeout(),
        _ => append_timeout(bytes_in_flight),
    };
    let term = request.vote.leader_id.term;
    let previous = request.prev_log_id;
    let last = request.entries.last().map(|entry| entry.log_id).or(previous);
    // Read before the request is sent: the member must still have what it had acknowledged by then.
    let acknowledged_index = connection
        .acknowledged(term)
        .filter(|acknowledged_index| previous.is_some_and(|id| id.index() <= *acknowledged_index));
    let (to, connector) = (connection.to, connection.connector.clone());
    let is_unread = Arc::clone(&connection.is_unread);
    let may_apply = request.entries.is_empty() || connector.incoming_loads.unlogged.permits(to);
    let is_silent = connector.links.is_silent(term);
    let response = (may_apply && !is_silent)
        .then(|| connection.call(lane, RaftRequest::Append(request), timeout));
    async move {
        if is_silent {
            return Err(unreachable_error("this leader has suspended its appends"));
        }
        let Some(response) = response else {
            let reason = format!(
                "{peer} lacks the chunks of a load, and will get a snapshot after the load"
            );
            connector.log_limit.log_info("snapshot", &reason);
            return Err(unreachable_error(&reason));
        };
        let response = response.await?;
        is_unread.store(matches!(response, RaftResponse::AppendedUnread), Ordering::Relaxed);
        let response = match response {
            RaftResponse::Append(response) => response,
            RaftResponse::AppendedUnread => AppendResponse::Success,
            _ => return Err(mismatch(&peer)),
        };
        let result = match response {
            AppendResponse::Success => Ok(last),
            AppendResponse::PartialSuccess(matched) => Ok(matched),
            AppendResponse::Conflict if let Some(acknowledged_index) = acknowledged_index => {
                return Err(lost_entries_error(&peer, acknowledged_index, &connector.log_limit));
            }
            AppendResponse::Conflict => {
                let log_id = previous.ok_or_else(|| mismatch(&peer))?;
                Err(AppendError::Conflict { log_id, hint: None })
            }
            AppendResponse::HigherVote(vote) => Err(AppendError::HigherVote(vote)),
        };
        if let Ok(Some(confirmed)) = &result {
            connector.acknowledged.record(to, term, confirmed.index());
        }
        Ok(result)
    }
}

/// The error for a member that lacks entries it had acknowledged, and runs an older version that does not detect this.
/// The member is reported to openraft as unreachable. Otherwise openraft would resend the same entries in a tight loop,
/// and count the member's heartbeat responses.
fn lost_entries_error(
    peer: &Peer,
    acknowledged_index: u64,
    log_limit: &LogLimit,
) -> RPCError<TypeConfig> {
    let reason = format!(
        "{peer} has lost entries that it had acknowledged, up to index {acknowledged_index}, and does not count towards the quorum: \
         stop it, move its data directory aside, and start it with -join"
    );
    log_limit.warn("raft", &reason);
    unreachable_error(&reason)
}

/// The approximate size of an entry on the wire.
fn size(entry: &EntryOf<TypeConfig>) -> u64 {
    match &entry.payload {
        EntryPayload::Normal(payload) => payload.bytes().len() as u64 + 16,
        EntryPayload::Blank | EntryPayload::Membership(_) => 256,
    }
}

/// The append requests in flight to one follower.
struct Pipeline<'s, S> {
    connection: &'s mut Connection,
    input: futures_util::stream::Fuse<S>,
    in_flight:
        FuturesOrdered<BoxFuture<'static, Result<AppendResult<TypeConfig>, RPCError<TypeConfig>>>>,
    /// The bytes of each request in flight.
    bytes: VecDeque<u64>,
    notices: CommitNotices<AppendEntriesRequest<TypeConfig>>,
    /// The last entry that the follower has confirmed.
    confirmed_index: Option<u64>,
    /// Set after any response other than success: nothing more is sent, and the stream ends.
    has_ended: bool,
}

impl<S> Pipeline<'_, S>
where
    S: Stream<Item = AppendEntriesRequest<TypeConfig>> + Send + Unpin,
{
    /// Sends requests while the pipeline has capacity, and returns the next response.
    async fn next(&mut self) -> Option<Result<AppendResult<TypeConfig>, RPCError<TypeConfig>>> {
        if self.has_ended {
            return None;
        }
        loop {
            let bytes: u64 = self.bytes.iter().sum();
            let are_small = bytes < SMALL_APPENDS_BYTES;
            let limit = if are_small { SMALL_APPENDS_IN_FLIGHT } else { APPENDS_IN_FLIGHT };
            let has_capacity = self.in_flight.len() < limit
                && bytes < BYTES_IN_FLIGHT_MAX
                && !self.input.is_done();
            if self.in_flight.is_empty() && !has_capacity {
                return None;
            }
            tokio::select! {
                biased;
                Some(response) = self.in_flight.next(), if !self.in_flight.is_empty() => {
                    self.bytes.pop_front();
                    self.has_ended = !matches!(response, Ok(Ok(_)));
                    return Some(self.in_order(response));
                }
                request = self.input.next(), if has_capacity => {
                    if let Some(request) = self.unless_held(request) {
                        if let Some(probe) = self.probe_before(&request)
                            && let Err(error) = probe.await
                        {
                            self.has_ended = true;
                            return Some(Err(error));
                        }
                        self.send(request);
                    }
                }
                Some(notice) = self.notices.due() => self.send(notice),
            }
        }
    }

    /// Sends the request without its entries if the member was unreachable. Entries that are sent
    /// to a frozen or partitioned member may arrive at any time, so no read could pass them.
    fn probe_before(
        &self,
        request: &AppendEntriesRequest<TypeConfig>,
    ) -> Option<BoxFuture<'static, Result<RaftResponse, RPCError<TypeConfig>>>> {
        let connection = &*self.connection;
        if request.entries.is_empty()
            || connection.connector.links.is_silent(request.vote.leader_id.term)
            || !connection.connector.deliveries.is_unreachable(connection.to)
        {
            return None;
        }
        let probe = RaftRequest::Append(AppendEntriesRequest { entries: Vec::new(), ..*request });
        let timeout = append_timeout(self.bytes.iter().sum());
        Some(Box::pin(connection.call(connection.append_lane, probe, timeout)))
    }

    /// What to send now, given openraft's next request or the end of its requests.
    fn unless_held(
        &mut self,
        request: Option<AppendEntriesRequest<TypeConfig>>,
    ) -> Option<AppendEntriesRequest<TypeConfig>> {
        let Some(request) = request else { return self.notices.take() };
        if request.entries.is_empty() {
            return self.notices.offer(request, self.connection.is_unread.load(Ordering::Relaxed));
        }
        self.notices.record_entry();
        Some(request)
    }

    /// Handles a request that overtook an earlier one. The follower reports a gap, which is filled by the time the
    /// response is read. Unchanged, that response would tell openraft that the follower has lost entries.
    #[expect(clippy::result_large_err, reason = "openraft defines the error type")]
    fn in_order(
        &mut self,
        response: Result<AppendResult<TypeConfig>, RPCError<TypeConfig>>,
    ) -> Result<AppendResult<TypeConfig>, RPCError<TypeConfig>> {
        match &response {
            Ok(Ok(Some(id))) => self.confirmed_index = self.confirmed_index.max(Some(id.index())),
            Ok(Err(AppendError::Conflict { log_id, .. }))
                if self.confirmed_index >= Some(log_id.index()) =>
            {
                let reason = format!("{}: requests arrived out of order", self.connection.peer);
                return Err(unreachable_error(&reason));
            }
            _ => {}
        }
        response
    }

    fn send(&mut self, request: AppendEntriesRequest<TypeConfig>) {
        self.bytes.push_back(request.entries.iter().map(size).sum());
        let response = append(self.connection, request, self.bytes.iter().sum());
        self.in_flight.push_back(Box::pin(response));
    }
}
