//! The entry point for writes and reads: runs a request on this node (`write`, `read`) or on the leader (`forward`).

use std::{fmt, sync::atomic::Ordering, time::Duration};

use rq_api::error::Code;
use rq_security::Permission;
use rq_sql::{ResultSink, Rights, Statement, messages::NotAuthorized};

use crate::{
    ClientScope, Error, Level, LongRead, Member, Node, Request, RequestKind, RunningRead,
    ServiceReport, TimedOutcome,
    api::node::Inner,
    base::{
        command::tag::Tag,
        memory::{Reservation, decoded_bytes},
        observe::cost::Demand,
        request::{reads_pages, refuse_disallowed, refuse_unlisted_functions},
    },
    replication::rpc::{
        client::decode_results,
        forward::{Attempt, Leader, Route},
        message::{RpcRequest, TaggedWrite},
        statements::EncodedRequest,
    },
    serving::{
        admission::lock_queue::LockOrder,
        read::{
            ROUND_TIMEOUT, Reads, read_error,
            routing::{ForwardedResults, RoutedRequest},
        },
    },
};

/// A request that no longer depends on the leader. Only its own statements can still fail.
pub struct AcceptedRequest<'a> {
    /// How the request was served.
    pub served: ServiceReport,
    stage: Stage<'a>,
}

enum Stage<'a> {
    /// The request went through the log, or the leader has run it. One result for each statement string, and
    /// the memory of a forwarded read.
    Done(Vec<TimedOutcome>, Option<Reservation>),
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
        Self { served, stage: Stage::Done(results, None) }
    }

    fn from_forwarded(ForwardedResults { results, served, memory }: ForwardedResults) -> Self {
        Self { served, stage: Stage::Done(results, Some(memory)) }
    }

    /// If the last string of a write has failed, the offset in it after the statements that succeeded.
    /// A VACUUM in that string makes the offset meaningless.
    pub fn failed_at(&self) -> Option<usize> {
        let Stage::Done(results, _) = &self.stage else { return None };
        let last = results.last()?;
        matches!(last.outcome, rq_sql::Outcome::Error(_)).then_some(last.failed_at)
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
            Stage::Done(results, _memory) => {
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
            Stage::Done(..) => self.write_results(sink).await,
        }
    }

    /// Returns the read, to be run on a blocking thread; or the results, if they are already known.
    pub(crate) fn into_read(self) -> Result<ResultSource, Error> {
        match self.stage {
            Stage::ToRead(reads, request) => {
                reads.long_read(request).map(|read| ResultSource::Read(Box::new(read)))
            }
            Stage::Done(results, _) => Ok(ResultSource::Known(results)),
        }
    }

    /// Returns all results at once, within the node's limits for a result.
    ///
    /// # Errors
    /// As [`Self::write_results`].
    pub async fn collect(self) -> Result<(Vec<TimedOutcome>, ServiceReport), Error> {
        let results = match self.stage {
            Stage::ToRead(reads, request) => reads.collect(request).await?,
            Stage::Done(results, _) => results,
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
        request.count_in(&self.base.metrics);
        let (only_reads, request) = match request.kind {
            RequestKind::Execute => (false, request),
            RequestKind::Query => (true, request),
            RequestKind::Unified => self.serving.reads.are_all_reads(request).await?,
        };
        if only_reads {
            if self.serving.writes.awaits_zone() {
                Box::pin(self.serving.writes.wait_for_handover(Some(wait_timeout))).await;
            }
            let served = self.serving.reads.establish(&request, wait_timeout).await?;
            return Ok(AcceptedRequest {
                served,
                stage: Stage::ToRead(&self.serving.reads, request),
            });
        }
        refuse_unlisted_functions(&request.statements)?;
        if let (RequestKind::Unified, Some(index)) = (request.kind, request.min_index) {
            // The request's own SELECTs see at least everything applied before it is proposed.
            self.state.progress.wait_applied(index, request.linearizable_timeout).await?;
        }
        let proposed = self.serving.writes.propose(request, tag).await;
        let proposed =
            proposed.map_err(|error| self.serving.transactions.explain_timeout(error))?;
        Ok(AcceptedRequest::from_write(proposed.outcome.results, proposed.index, None))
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
        attempt.may_write = request.kind != RequestKind::Query;
        loop {
            let leader = self.replication.router.find_leader(&mut attempt).await?;
            forwarded.add(matches!(leader, Leader::Remote(_)).into());
            let result = if Self::can_tag(request) {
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
        let Reads { admission, shapes, .. } = &*self.serving.reads;
        let demand = shapes.demand(&request.statements);
        let turn = admission.forward(&demand, attempt.may_write, attempt.time_left()).await?;
        if attempt.may_write && turn.as_ref().is_some_and(|turn| turn.waited.is_some()) {
            ClientScope::current().check_delayed_write()?;
        }

        let (results, served, memory) = if request.kind == RequestKind::Query {
            let read = self.serving.reads.forward(request, leader, attempt).await?;
            (read.results, read.served, Some(read.memory))
        } else {
            let (results, served) =
                self.forward_write(request, &demand, tag, leader, attempt).await?;
            (results, served, None)
        };

        if turn.is_some() {
            ClientScope::current().mark_admitted();
        }
        for (shape, result) in demand.shapes().iter().zip(&results) {
            shapes.record_cost(shape, result.elapsed);
        }
        Ok(AcceptedRequest { served, stage: Stage::Done(results, memory) })
    }

    async fn forward_write(
        &self,
        request: &Request,
        demand: &Demand,
        tag: Option<Tag>,
        leader: &Member,
        attempt: &Attempt<'_>,
    ) -> Result<(Vec<TimedOutcome>, ServiceReport), Error> {
        self.base.memory.check_forwardable(&request.statements)?;
        let admission = &self.serving.writes.admission;
        let turn =
            admission.forward_to_lock(demand, LockOrder::KeepsTurn, attempt.time_left()).await;
        let _turn = turn.map_err(|error| self.serving.transactions.explain_timeout(error))?;

        let encoded = EncodedRequest::new(request);
        let unified = request.kind == RequestKind::Unified;
        let operation = match tag {
            Some(tag) => RpcRequest::Tagged(TaggedWrite { tag, unified, request: encoded.bytes }),
            None => encoded.into(),
        };
        let response = self.replication.router.call_leader(leader, operation, attempt).await?;
        decode_results(&leader.raft_addr, response)
    }

    /// Refuses what no grant can allow, before anything else refuses it in other words.
    pub(crate) fn screen(&self, sql: &str, rights: &Rights) -> Result<(), Error> {
        if rights.grants().is_none() {
            return Ok(());
        }
        self.state.engine.readers.screen(sql).map_err(read_error)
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
        mut request: Request,
        route: &Route,
    ) -> Result<AcceptedRequest<'a>, Error> {
        let inner = self.open_inner()?;
        if request.is_chain && inner.replication.consensus.rules() < rq_sqlite::RULES_12 {
            request.keep_first_write();
        }
        for statement in &request.statements {
            inner.screen(&statement.sql, &request.rights)?;
        }

        // Once another node leads, that node decides whether a restore is still pending.
        if inner.serving.writes.awaits_initial_database.load(Ordering::Relaxed)
            && inner.replication.consensus.leader().is_none_or(|leader| leader.id == self.id())
        {
            inner.state.health.check_has_initial_database()?;
        }
        if request.statements.iter().any(|statement| reads_pages(&statement.sql, request.kind)) {
            Box::pin(inner.permit_pages(route)).await?;
        }
        let reads = &inner.serving.reads;
        let request = match reads.try_read(request, route).await? {
            RoutedRequest::ReadHere(read, served) => {
                return Ok(AcceptedRequest { served, stage: Stage::ToRead(reads, read) });
            }
            RoutedRequest::ReadElsewhere(read) => return Ok(AcceptedRequest::from_forwarded(read)),
            RoutedRequest::ToLeader(request) => request,
        };
        let (memory, consensus) = (&inner.base.memory, &inner.replication.consensus);
        let bytes = decoded_bytes(&request.statements);
        let leads = consensus.leads();
        let _reservation = memory.admit(if leads { bytes } else { 2 * bytes })?;
        if consensus.is_alone() || (leads && memory.check_forwardable(&request.statements).is_err())
        {
            // No second attempt is possible, so the request need not be copied.
            let can_tag = Inner::can_tag(&request);
            let scope = ClientScope::current();
            if request.kind != RequestKind::Query
                && inner.replication.router.may_have_been_checked(&Leader::Local)
            {
                scope.check_delayed_write()?;
            }
            if can_tag && scope.origin().is_some_and(|origin| origin.queued_requests > 0) {
                return Box::pin(inner.run_queued_batch(request, route)).await;
            }
            let tag = can_tag.then(|| inner.tag_for_status(route));
            return inner.run_here(request, tag, ROUND_TIMEOUT).await;
        }
        inner.run_on_leader(&request, route).await
    }

    /// Checks statements against the caller's grants now. They are checked again when they run.
    ///
    /// # Errors
    /// A statement is not allowed, or cannot be compiled.
    #[crate::boxed]
    pub async fn check_rights(
        &self,
        statements: &[Statement],
        rights: &Rights,
        timeout: Duration,
    ) -> Result<(), Error> {
        let Some(grants) = rights.grants() else { return Ok(()) };
        let reads = &self.open_inner()?.serving.reads;
        match reads.check_grants(statements, grants).await {
            // This node may not have applied the creation of a table yet.
            Err(Error::Request(..)) if reads.sync(timeout).await.is_ok() => {
                reads.check_grants(statements, grants).await
            }
            verdict => verdict,
        }
    }

    /// The size of the largest request that this node has the memory to forward to the leader.
    pub fn forwarded_bytes_max(&self) -> usize {
        self.inner().base.memory.forwarded_bytes_max()
    }

    /// Checks that every voter has the memory for a write of these statements.
    ///
    /// # Errors
    /// [`Error::TooLarge`], which the leader would return for the write.
    pub fn check_write_size(&self, statements: &[Statement]) -> Result<(), Error> {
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
        inner.base.memory.admit_backup(bytes)
    }

    /// How reads, writes and forwarded requests wait for admission, with the name of each kind.
    pub fn admission_status(&self) -> [(&'static str, crate::GateStatus); 3] {
        self.inner().serving.reads.admission.status()
    }

    /// The number of requests that wait for admission. They hold almost no resources.
    pub fn waiting_requests(&self) -> usize {
        self.inner().serving.reads.admission.waiting()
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
