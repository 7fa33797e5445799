//! Decides which node serves a read: this one, the leader, or a member that has finished a long
//! entry.

use std::time::Duration;

use prost::Message as _;
use rq_api::error::Code;
use rq_sql::{ErrorKind, Outcome};

use super::{LongEntryPolicy, ReadLocation, Reads};
use crate::{
    Error, Level, Member, Request, RequestKind, ServiceReport, TimedOutcome,
    base::{memory::Reservation, request::refuse_disallowed},
    replication::rpc::{
        client::decode_results,
        forward::{Attempt, Route},
        message::RpcResponse,
        statements::EncodedRequest,
    },
    state_machine::current_entry::LONG_ENTRY,
};

/// A follower forwards linearizable reads once a committed entry has waited for this long.
const LAG_MAX: Duration = Duration::from_millis(300);

/// The memory that the results of another member take until they are encoded, as a multiple of their size.
const FORWARDED_RESULT_COPIES: usize = 4;

/// The results of a read that another member has run.
pub(crate) struct ForwardedResults {
    pub(crate) results: Vec<TimedOutcome>,
    pub(crate) served: ServiceReport,
    pub(crate) memory: Reservation,
}

/// What [`Reads::try_read`] has done with a request.
pub(crate) enum RoutedRequest {
    /// The read meets its consistency level on this node, and has not run yet.
    ReadHere(Request, ServiceReport),
    /// Another member has run the read.
    ReadElsewhere(ForwardedResults),
    /// The request goes to the leader, even if that is this node. The leader checks the request.
    ToLeader(Request),
}

impl Reads {
    /// Accepts a read that does not have to go to the leader. Hands any other request back.
    pub(crate) async fn try_read(
        &self,
        mut request: Request,
        route: &Route,
    ) -> Result<RoutedRequest, Error> {
        // Find out whether the request only reads, unless the leader will do that anyway.
        let consensus = &self.replication.consensus;
        let is_unified_on_follower = request.kind == RequestKind::Unified && !consensus.leads();
        if !is_unified_on_follower && self.skips_routing(&request) {
            return Ok(RoutedRequest::ToLeader(request));
        }
        refuse_disallowed(&request.statements)?;
        if request.kind == RequestKind::Unified {
            let only_reads;
            (only_reads, request) = self.are_all_reads(request).await?;
            if !only_reads {
                return Ok(RoutedRequest::ToLeader(request));
            }
        }

        // Decide whether this node may serve the level.
        self.resolve_auto(&mut request);
        if is_unified_on_follower {
            let is_local = request.level == Level::None
                || (request.level == Level::Linearizable && route.forward);
            if !is_local {
                return Ok(RoutedRequest::ToLeader(request));
            }
        } else if request.kind == RequestKind::Query
            && request.level == Level::Linearizable
            && !route.forward
            && !consensus.leads()
        {
            // With `redirect` the client is sent to the leader, although a follower could serve
            // this read.
            return Err(consensus.not_leader(&self.base.identity));
        }
        if self.must_forward(request.level)? {
            return Ok(RoutedRequest::ToLeader(request));
        }
        if self.would_wait_for_lag(&request, route)
            && let Some(routed) = Box::pin(self.read_on_leader(&request, route)).await?
        {
            return Ok(routed);
        }

        // Establish the level.
        request.count_in(&self.base.metrics);
        let policy =
            if route.forward { LongEntryPolicy::PassOrRedirect } else { LongEntryPolicy::Pass };
        let established = match self.locate(&request, route.timeout, policy).await {
            Ok(ReadLocation::Here(served)) => Ok(served),
            // The other member may fail, so the read also keeps waiting for this node.
            Ok(ReadLocation::Elsewhere(member)) => tokio::select! {
                biased;
                Some(routed) = Box::pin(self.read_on(&member, &request, route)) => return Ok(routed),
                served = Box::pin(self.establish(&request, route.timeout)) => served,
            },
            Err(error) => Err(error),
        };
        match established {
            Ok(served) => Ok(RoutedRequest::ReadHere(request, served)),
            // The read needs the leader, and this node is not (or no longer) the leader.
            Err(error) if self.should_forward(&request, &error) => {
                Ok(RoutedRequest::ToLeader(request))
            }
            Err(error) => Err(error),
        }
    }

    /// Sends a query to another member, and returns that member's results.
    pub(crate) async fn forward(
        &self,
        read: &Request,
        member: &Member,
        attempt: &Attempt<'_>,
    ) -> Result<ForwardedResults, Error> {
        self.base.memory.check_forwardable(&read.statements)?;
        let router = &self.replication.router;
        let call = router.call_leader(member, EncodedRequest::new(read).into(), attempt);

        // A read may be repeated, so it does not wait for a leader that has been replaced.
        let timeout = self.base.options.leader_response_timeout();
        let response = router.unless_replaced(timeout, call).await?;

        // The other member may have more memory, and send large results faster than they are encoded here.
        let mut memory = self.base.memory.results.reservation();
        if let RpcResponse::Results(results) = &response
            && !memory.grow_to_hold_result(results.encoded_len() * FORWARDED_RESULT_COPIES)
        {
            let message =
                "too much memory is in use for other responses or a large write; try again later";
            return Err(Error::Refused(Code::Overloaded, message.to_owned()));
        }
        let (results, served) = decode_results(&member.raft_addr, response)?;
        Ok(ForwardedResults { results, served, memory })
    }

    /// Whether a request goes to the leader unclassified. A unified request does if this node is
    /// the leader, except during a long entry, when even the leader may have to forward a read.
    fn skips_routing(&self, request: &Request) -> bool {
        match request.kind {
            RequestKind::Execute => true,
            RequestKind::Query => false,
            RequestKind::Unified => {
                request.level != Level::Linearizable
                    || self.state.progress.entry_running_for(LONG_ENTRY).is_none()
            }
        }
    }

    /// Replaces the level `auto` of a read by the level that applies on this node.
    ///
    /// A request that reaches the leader unresolved is served as `weak`, as on any voter.
    fn resolve_auto(&self, read: &mut Request) {
        if read.level != Level::Auto {
            return;
        }

        if read.kind == RequestKind::Unified {
            // Only a follower gets here. rqlite serves such a request from the follower's own data.
            read.level = Level::None;
            read.freshness = None;
        } else if self.replication.consensus.view().voter {
            read.level = Level::Weak;
        } else {
            read.level = Level::None;
        }
    }

    /// Whether this node's own data cannot serve a read at `level`, as while the node joins.
    ///
    /// # Errors
    /// The node has neither data nor another member to ask.
    fn must_forward(&self, level: Level) -> Result<bool, Error> {
        if level == Level::Linearizable && self.depends_on_copies() {
            return Ok(true);
        }

        let consensus = &self.replication.consensus;
        let is_joining = self.state.health.lacks_initial_database() && !consensus.leads();
        if level == Level::None || !is_joining {
            return Ok(false);
        }
        if consensus.is_alone() { Err(consensus.not_leader(&self.base.identity)) } else { Ok(true) }
    }

    /// Whether this follower applies entries so late that the leader serves a read sooner. A read
    /// passes a single long entry instead.
    fn would_wait_for_lag(&self, read: &Request, route: &Route) -> bool {
        let progress = &self.state.progress;
        read.level == Level::Linearizable
            && route.forward
            && progress.has_backlog(LAG_MAX)
            && !self.replication.consensus.leads()
    }

    /// Like [`Self::read_on`], on the leader, and only once the read may be forwarded.
    async fn read_on_leader(
        &self,
        read: &Request,
        route: &Route,
    ) -> Result<Option<RoutedRequest>, Error> {
        let Some(leader) = self.replication.consensus.leader() else { return Ok(None) };
        let demand = self.shapes.demand(&read.statements);
        let _turn = self.admission.forward(&demand, false, route.timeout).await?;
        Ok(self.read_on(&leader, read, route).await)
    }

    /// Runs a read on a member that is ahead of this node; `None` if the read must run here.
    async fn read_on(
        &self,
        member: &Member,
        read: &Request,
        route: &Route,
    ) -> Option<RoutedRequest> {
        let read = Request { kind: RequestKind::Query, ..read.clone() };
        let attempt = self.replication.router.attempt(route);
        let forwarded = self.forward(&read, member, &attempt).await.ok()?;

        // This node may be able to stream a result that is too large to be forwarded.
        let is_too_large = |result: &TimedOutcome| match &result.outcome {
            Outcome::Error(error) => error.kind == ErrorKind::ResultTooLarge,
            Outcome::Empty | Outcome::Done { .. } | Outcome::Rows(_) => false,
        };
        if forwarded.results.iter().any(is_too_large) {
            return None;
        }
        Some(RoutedRequest::ReadElsewhere(forwarded))
    }

    /// Whether to forward a read that failed here to the leader. Not a linearizable read if there is no leader: it has
    /// already waited for one as long as allowed.
    fn should_forward(&self, read: &Request, error: &Error) -> bool {
        let waited_for_leader =
            read.level == Level::Linearizable && self.replication.consensus.leader().is_none();
        error.leader_is_elsewhere() && !waited_for_leader
    }

    /// Whether this node gets the effects of SQL by copying databases, so that the leader serves a fresh read sooner.
    fn depends_on_copies(&self) -> bool {
        self.state.health.awaits_copy()
            || self.replication.consensus.leader_differs_from(self.base.environment.sqlite())
    }
}
