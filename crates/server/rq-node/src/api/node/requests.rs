//! The entry point for writes and reads: runs a request on this node (`write`, `read`) or on the leader (`forward`).

use std::{fmt, ops::ControlFlow, sync::atomic::Ordering, time::Duration};

use rq_api::error::Code;
use rq_security::Permission;
use rq_sql::{ErrorKind, Outcome, ResultSink, messages::NotAuthorized};

use crate::{
    ClientScope, Error, Level, LongRead, Member, Node, Request, RequestKind, RunningRead,
    ServiceReport, TimedOutcome,
    api::node::Inner,
    base::{
        command::tag::Tag,
        memory::decoded_bytes,
        request::{reads_pages, refuse_disallowed},
    },
    replication::rpc::{
        client::unexpected,
        forward::{Attempt, Leader, Route},
        message::{RpcRequest, RpcResponse, TaggedWrite},
        statements::EncodedRequest,
    },
    serving::read::{LongEntryPolicy, ROUND_TIMEOUT, ReadLocation, Reads},
    state_machine::current_entry::LONG_ENTRY,
};

/// A request that no longer depends on the leader. Only its own statements can still fail.
pub struct AcceptedRequest<'a> {
    /// How the request was served.
    pub served: ServiceReport,
    stage: Stage<'a>,
}

enum Stage<'a> {
    /// The request went through the log, or the leader has run it. One result for each statement string.
    Done(Vec<TimedOutcome>),
    /// The consistency level is met, and the read has not run yet.
    ToRead(&'a Reads, Request),
}

/// Where the results of an accepted request come from.
pub(crate) enum ResultSource {
    Read(Box<LongRead>),
    Known(Vec<TimedOutcome>),
}

impl AcceptedRequest<'_> {
    /// Wraps the results of a write that went through the log.
    pub(super) fn from_write(
        results: Vec<TimedOutcome>,
        index: u64,
        served_by: Option<String>,
    ) -> Self {
        let served = ServiceReport { level: Level::Strong, index: Some(index), served_by };
        Self { served, stage: Stage::Done(results) }
    }

    /// Writes the results to `sink`. Those of a write are already known; a read runs now. If a read takes long, leaves
    /// `sink` empty and returns the read, to be run on a blocking thread.
    ///
    /// # Errors
    /// No connection to the database was free in time, or the node closes.
    pub async fn write_results(
        self,
        sink: &mut (dyn ResultSink + Send),
    ) -> Result<Option<LongRead>, Error> {
        match self.stage {
            Stage::ToRead(reads, request) => reads.start(request, sink).await,
            Stage::Done(results) => {
                for result in &results {
                    result.outcome.replay(result.elapsed, sink);
                }
                Ok(None)
            }
        }
    }

    /// Like [`Self::write_results`], but also returns a read that is short.
    ///
    /// # Errors
    /// As [`Self::write_results`].
    pub async fn write_known_results(
        self,
        sink: &mut (dyn ResultSink + Send),
    ) -> Result<Option<LongRead>, Error> {
        match self.stage {
            Stage::ToRead(reads, request) => reads.long_read(request).map(Some),
            Stage::Done(_) => self.write_results(sink).await,
        }
    }

    /// Returns the read, to be run on a blocking thread; or the results, if they are already known.
    pub(crate) fn into_read(self) -> Result<ResultSource, Error> {
        match self.stage {
            Stage::ToRead(reads, request) => {
                reads.long_read(request).map(|read| ResultSource::Read(Box::new(read)))
            }
            Stage::Done(results) => Ok(ResultSource::Known(results)),
        }
    }

    /// Returns all results at once, within the node's limits for a result.
    ///
    /// # Errors
    /// As [`Self::write_results`].
    pub async fn collect(self) -> Result<(Vec<TimedOutcome>, ServiceReport), Error> {
        let results = match self.stage {
            Stage::ToRead(reads, request) => reads.collect(request).await?,
            Stage::Done(results) => results,
        };
        Ok((results, self.served))
    }
}

impl fmt::Debug for AcceptedRequest<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("AcceptedRequest").field("served", &self.served).finish_non_exhaustive()
    }
}

impl Inner {
    /// Accepts a read that this node can serve without forwarding it. Hands any other request back, unchecked: it goes
    /// to the leader, where [`Self::run_here`] takes it, even if that is this node.
    async fn try_read(
        &self,
        mut request: Request,
        route: &Route,
    ) -> Result<ControlFlow<AcceptedRequest<'_>, Request>, Error> {
        match request.kind {
            RequestKind::Query => {
                refuse_disallowed(&request.statements)?;
                request.level = self.serving.reads.resolve(request.level);
                // With `redirect` the client is sent to the leader, although a follower could serve this read.
                if request.level == Level::Linearizable
                    && !route.forward
                    && !self.replication.consensus.leads()
                {
                    return Err(self.replication.consensus.not_leader(&self.base.identity));
                }
            }
            RequestKind::Unified if !self.replication.consensus.leads() => {
                refuse_disallowed(&request.statements)?;
                let only_reads;
                (only_reads, request) = self.serving.reads.are_all_reads(request).await?;
                match request.level {
                    Level::None if only_reads => {}
                    Level::Linearizable if only_reads && route.forward => {}
                    // For compatibility: rqlite serves `auto` from any node's own data here.
                    Level::Auto if only_reads => {
                        (request.level, request.freshness) = (Level::None, None);
                    }
                    _ => return Ok(ControlFlow::Continue(request)),
                }
            }
            // During a long entry, even the leader may have to forward a read.
            RequestKind::Unified
                if request.level == Level::Linearizable
                    && self.state.progress.entry_running_for(LONG_ENTRY).is_some() =>
            {
                refuse_disallowed(&request.statements)?;
                let only_reads;
                (only_reads, request) = self.serving.reads.are_all_reads(request).await?;
                if !only_reads {
                    return Ok(ControlFlow::Continue(request));
                }
            }
            RequestKind::Unified | RequestKind::Execute => {
                return Ok(ControlFlow::Continue(request));
            }
        }
        if self.must_forward(request.level)? {
            return Ok(ControlFlow::Continue(request));
        }
        self.count(&request);
        let policy =
            if route.forward { LongEntryPolicy::PassOrRedirect } else { LongEntryPolicy::Pass };
        let established = match self.serving.reads.locate(&request, route.timeout, policy).await {
            Ok(ReadLocation::Here(served)) => Ok(served),
            // The other member may fail, so the read also keeps waiting for this node.
            Ok(ReadLocation::Elsewhere(member)) => tokio::select! {
                biased;
                Some(accepted) = Box::pin(self.read_on(&member, &request, route)) => {
                    return Ok(ControlFlow::Break(accepted));
                }
                served = Box::pin(self.serving.reads.establish(&request, route.timeout)) => served,
            },
            Err(error) => Err(error),
        };
        match established {
            Ok(served) => Ok(ControlFlow::Break(AcceptedRequest {
                served,
                stage: Stage::ToRead(&self.serving.reads, request),
            })),
            // The read needs the leader, and this node is not (or no longer) the leader.
            Err(error) if self.serving.reads.should_forward(&request, &error) => {
                Ok(ControlFlow::Continue(request))
            }
            Err(error) => Err(error),
        }
    }

    /// Runs a read on a member that has finished a long entry; `None` if the read must run here.
    async fn read_on(
        &self,
        member: &Member,
        read: &Request,
        route: &Route,
    ) -> Option<AcceptedRequest<'_>> {
        let read = Request { kind: RequestKind::Query, ..read.clone() };
        let attempt = self.replication.router.attempt(route);
        let accepted = self.forward(&read, None, member, &attempt).await.ok()?;
        // This node may be able to stream a result that is too large to be forwarded.
        let is_too_large = |result: &TimedOutcome| matches!(&result.outcome, Outcome::Error(error) if error.kind == ErrorKind::ResultTooLarge);
        match &accepted.stage {
            Stage::Done(results) if results.iter().any(is_too_large) => None,
            _ => Some(accepted),
        }
    }

    /// Runs a request on this node and never forwards it. If it fails because this node is not the leader, nothing was
    /// done. See [`Reads::establish`] for `wait_timeout`.
    /// If the request writes, `tag` goes into the log with it.
    pub(crate) async fn run_here(
        &self,
        request: Request,
        tag: Option<Tag>,
        wait_timeout: Duration,
    ) -> Result<AcceptedRequest<'_>, Error> {
        self.state.health.check_open()?;
        refuse_disallowed(&request.statements)?;
        self.count(&request);
        let (only_reads, request) = match request.kind {
            RequestKind::Execute => (false, request),
            RequestKind::Query => (true, request),
            RequestKind::Unified => self.serving.reads.are_all_reads(request).await?,
        };
        if only_reads {
            let served = self.serving.reads.establish(&request, wait_timeout).await?;
            return Ok(AcceptedRequest {
                served,
                stage: Stage::ToRead(&self.serving.reads, request),
            });
        }
        if let (RequestKind::Unified, Some(index)) = (request.kind, request.min_index) {
            // The request's own SELECTs see at least everything applied before it is proposed.
            self.state.progress.wait_applied(index, request.linearizable_timeout).await?;
        }
        let proposed = self.serving.writes.propose(request, tag).await;
        let proposed =
            proposed.map_err(|error| self.serving.transactions.explain_timeout(error))?;
        Ok(AcceptedRequest::from_write(proposed.outcome.results, proposed.index, None))
    }

    /// Whether this node's own data cannot serve a read at `level`, as while the node joins.
    ///
    /// # Errors
    /// The node has neither data nor another member to ask.
    fn must_forward(&self, level: Level) -> Result<bool, Error> {
        if level == Level::Linearizable && self.serving.reads.depends_on_copies() {
            return Ok(true);
        }

        let consensus = &self.replication.consensus;
        let is_joining = self.state.health.lacks_initial_database() && !consensus.leads();
        if level == Level::None || !is_joining {
            return Ok(false);
        }
        if consensus.is_alone() { Err(consensus.not_leader(&self.base.identity)) } else { Ok(true) }
    }

    /// Runs a request wherever the leader is. Tries again as long as it was certainly not done, and there is time.
    async fn run_on_leader(
        &self,
        request: &Request,
        route: &Route,
    ) -> Result<AcceptedRequest<'_>, Error> {
        let metrics = &self.base.metrics;
        let (forwarded, failed) = match request.kind {
            RequestKind::Execute => (&metrics.remote_executions, &metrics.remote_executions_failed),
            RequestKind::Query => (&metrics.remote_queries, &metrics.remote_queries_failed),
            RequestKind::Unified => (&metrics.remote_requests, &metrics.remote_requests_failed),
        };
        let mut attempt = self.replication.router.attempt(route);
        loop {
            let leader = self.replication.router.find_leader(&mut attempt).await?;
            forwarded.add(matches!(leader, Leader::Remote(_)).into());
            let result = if self.can_tag(request) {
                self.send_tagged(request, &leader, route, &mut attempt).await
            } else {
                self.send(request, None, &leader, route, &attempt).await
            };
            let Err(error) = &result else { return result };
            if !self.replication.router.wait_to_retry(&mut attempt, error).await {
                failed.add(attempt.forwarded.into());
                return result;
            }
        }
    }

    /// Makes one attempt to run a request on the leader.
    pub(super) async fn send(
        &self,
        request: &Request,
        tag: Option<Tag>,
        leader: &Leader,
        route: &Route,
        attempt: &Attempt<'_>,
    ) -> Result<AcceptedRequest<'_>, Error> {
        match leader {
            Leader::Local => self.run_here(request.clone(), tag, route.timeout).await,
            Leader::Remote(leader) => self.forward(request, tag, leader, attempt).await,
        }
    }

    async fn forward(
        &self,
        request: &Request,
        tag: Option<Tag>,
        leader: &Member,
        attempt: &Attempt<'_>,
    ) -> Result<AcceptedRequest<'_>, Error> {
        self.base.memory.check_forwardable(&request.statements)?;
        let encoded = EncodedRequest::new(request);
        let unified = request.kind == RequestKind::Unified;
        let operation = match tag {
            Some(tag) => RpcRequest::Tagged(TaggedWrite { tag, unified, request: encoded.bytes }),
            None => encoded.into(),
        };
        let call = self.replication.router.call_leader(leader, operation, attempt);
        let response = if request.kind == RequestKind::Query {
            // A read may be repeated, so it does not wait for a leader that has been replaced.
            self.replication
                .router
                .unless_replaced(self.base.options.leader_response_timeout(), call)
                .await?
        } else {
            let slot = self.replication.router.write_slots.acquire(attempt.time_left()).await;
            let _slot = slot.map_err(|error| self.serving.transactions.explain_timeout(error))?;
            call.await?
        };
        let RpcResponse::Results(results) = response else {
            return Err(unexpected(&leader.raft_addr, &response));
        };
        let (results, level, index) = results.into_parts().map_err(|reason| {
            Error::OutcomeUnknown(format!("{}: malformed response: {reason}", leader.raft_addr))
        })?;
        let served = ServiceReport { level, index, served_by: Some(leader.raft_addr.clone()) };
        Ok(AcceptedRequest { served, stage: Stage::Done(results) })
    }

    /// Checks that the caller may read raw pages, which hold the whole database and its deleted rows.
    pub(crate) async fn permit_pages(&self, route: &Route) -> Result<(), Error> {
        match self.permit(route.credentials.as_ref(), Permission::Backup, "").await {
            Err(Error::Unauthorized(_)) => Err(Error::Refused(
                Code::NotAuthorizedStatement,
                NotAuthorized("sqlite_dbpage needs the permission backup").to_string(),
            )),
            result => result,
        }
    }

    fn count(&self, request: &Request) {
        let metrics = &self.base.metrics;
        let (requests, transactions) = match request.kind {
            RequestKind::Execute => (&metrics.executions, &metrics.execute_transactions),
            RequestKind::Query => (&metrics.queries, &metrics.query_transactions),
            RequestKind::Unified => (&metrics.requests, &metrics.request_transactions),
        };
        requests.add(1);
        if request.transaction {
            transactions.add(1);
        }
    }
}

impl Node {
    /// Runs a request, here or on the leader, as its statements and its level require.
    ///
    /// # Errors
    /// See [`Error`]; a failing statement is a result, not an error. [`Error::OutcomeUnknown`] if the leader's response
    /// to a write was lost, and this node could not find out the outcome within the route's timeout. Dropping the
    /// future does not undo a write that is in progress.
    #[crate::boxed]
    pub async fn run<'a>(
        &'a self,
        request: Request,
        route: &Route,
    ) -> Result<AcceptedRequest<'a>, Error> {
        let inner = self.open_inner()?;
        // Once another node leads, that node decides whether a restore is still pending.
        if inner.serving.writes.awaits_initial_database.load(Ordering::Relaxed)
            && inner.replication.consensus.leader().is_none_or(|leader| leader.id == self.id())
        {
            inner.state.health.check_has_initial_database()?;
        }
        if request.statements.iter().any(|statement| reads_pages(&statement.sql, request.kind)) {
            Box::pin(inner.permit_pages(route)).await?;
        }
        let request = match inner.try_read(request, route).await? {
            ControlFlow::Break(accepted) => return Ok(accepted),
            ControlFlow::Continue(request) => request,
        };
        let (memory, consensus) = (&inner.base.memory, &inner.replication.consensus);
        let bytes = decoded_bytes(&request.statements);
        let leads = consensus.leads();
        let _reservation = memory.admit(if leads { bytes } else { 2 * bytes })?;
        if consensus.is_alone() || (leads && memory.check_forwardable(&request.statements).is_err())
        {
            // No second attempt is possible, so the request need not be copied.
            let can_tag = inner.can_tag(&request);
            let scope = ClientScope::current();
            if can_tag && scope.origin().is_some_and(|origin| origin.queued_requests > 0) {
                return Box::pin(inner.run_queued_batch(request, route)).await;
            }
            let tag = can_tag.then(|| inner.tag_for_status(route));
            return inner.run_here(request, tag, ROUND_TIMEOUT).await;
        }
        inner.run_on_leader(&request, route).await
    }

    /// The size of the largest request that this node has the memory to forward to the leader.
    pub fn forwarded_bytes_max(&self) -> usize {
        self.inner().base.memory.forwarded_bytes_max()
    }

    /// Checks that every voter has the memory for a write of these statements.
    ///
    /// # Errors
    /// [`Error::TooLarge`], which the leader would return for the write.
    pub fn check_write_size(&self, statements: &[rq_sql::Statement]) -> Result<(), Error> {
        let bytes = crate::base::command::estimate(statements);
        Ok(self.inner().base.write_limits.check(statements, bytes)?)
    }

    /// The size of the largest write for which every voter has the memory.
    pub fn write_bytes_max(&self) -> usize {
        self.inner().base.write_limits.request_bytes_max()
    }

    /// Reserves the memory to decompress an upload with zstd; `None` while other uploads hold it.
    pub fn admit_zstd_upload(&self) -> Option<tokio::sync::OwnedSemaphorePermit> {
        std::sync::Arc::clone(&self.inner().base.memory.zstd_permits).try_acquire_owned().ok()
    }

    /// Reserves the memory for a backup until the result is dropped; `None` while others hold it.
    pub fn admit_backup(&self) -> Option<impl Send + Sync + use<>> {
        let inner = self.inner();
        let bytes =
            usize::try_from(inner.state.engine.readers.schema_bytes()).unwrap_or(usize::MAX);
        let mut reservation = inner.base.memory.backups.reservation();
        reservation.grow_to_at_most_all(bytes).then_some(reservation)
    }

    /// The long-running reads on this node.
    pub fn running_reads(&self) -> Vec<RunningRead> {
        self.inner().serving.reads.running.list()
    }

    /// Cancels a long-running read; `false` if it has already finished.
    pub fn cancel_read(&self, id: u64) -> bool {
        self.inner().serving.reads.running.cancel(id)
    }

    /// Checks the syntax of SQL without running it; returns SQLite's message if it is wrong.
    ///
    /// # Errors
    /// No connection is available.
    #[crate::boxed]
    pub async fn check(&self, sql: &str) -> Result<Option<String>, Error> {
        self.open_inner()?.serving.reads.check(sql).await
    }
}
