//! Reads: first the node is chosen (`routing`), then the consistency level is established, and then
//! the query runs on a reader connection.
//!
//! | level | what must hold before the query runs |
//! |---|---|
//! | none | nothing (on a node that does not lead: the freshness bound) |
//! | weak | this node believes it leads, and has applied an entry of its own term or may pass a long one |
//! | linearizable | this node has applied everything up to a read index (see below) |
//! | strong | the writes that have arrived before are applied or dropped, and an entry written for this purpose has gone through the log; all waiting reads share it. As linearizable while a transaction holds the write lock |
//! | auto | as weak on a voter, and as none elsewhere; see `routing` for the exception |
//!
//! The read index comes from the leader, which first confirms by a quorum that it is still the leader
//! (`Router::read_index`). Other nodes ask the leader for it. All reads waiting on a node share one such round
//! (`rounds`). While a long entry runs, a linearizable read need not wait for it (`passing`).
//!
//! # Where a query runs
//! Most reads take microseconds, so a read starts on the async worker that received it, with an
//! allowance of [`PERMIT_STEPS`] VM steps. If it needs more, its partial results are discarded and it
//! starts over on a blocking thread (`long`), once it is admitted (`admission`). A read that is known
//! to be costly goes there at once. Dropping the future cancels a running read.

pub(crate) mod archive;
pub(crate) mod gather;
pub(crate) mod long;
pub(crate) mod passing;
pub(crate) mod rounds;
pub(crate) mod routing;
pub(crate) mod running;
mod settling;
pub(crate) mod snapshot;

use std::{
    sync::Arc,
    time::{Duration, Instant},
};

use rq_api::error::Code;
use rq_sql::sqlite_messages::is_syntax_error;
use rq_sql::{
    Outcome, ResultSink, Rights, Statement,
    classify::{Kind, kind},
    grants::TableGrants,
};
use rq_sqlite::{CancelFlag, CheckedText, Query, QueryEnd, QueryError, ReadOrWrite, Readers};
use rq_storage::Execution;
use tokio::sync::SemaphorePermit;

use crate::{
    Error, Level, Member, Request, RequestKind, ServiceReport, TimedOutcome,
    base::{
        BaseLayer,
        memory::decoded_bytes,
        observe::shapes::{CountingSink, Shapes},
        worker_permits::PERMIT_STEPS,
    },
    replication::ReplicationLayer,
    serving::admission::{Admission, CHEAP_COST},
    serving::read::{
        archive::ArchiveReaders, gather::ResultCollector, long::LongRead, passing::Passing,
        rounds::Rounds, running::RunningReads,
    },
    state_machine::{
        StateLayer,
        backup::{CopyError, CopyForm, DatabaseCopy},
    },
};

/// Default timeout for a leadership confirmation or a barrier. It equals rqlite's timeout for other nodes.
pub(crate) const ROUND_TIMEOUT: Duration = Duration::from_secs(30);
/// How long a weak read waits for a new leader to apply its first entry.
const NEW_LEADER_TIMEOUT: Duration = Duration::from_secs(5);
/// How often a read that waits for this node to catch up checks whether it still can.
const ISOLATION_POLL_INTERVAL: Duration = Duration::from_millis(250);

/// What a linearizable read does while a long entry runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum LongEntryPolicy {
    /// The read waits for the entry.
    Wait,
    /// The read passes the entry until any node has applied it.
    Pass,
    /// Like `Pass`. Afterwards, the read is redirected to a node that has applied the entry.
    PassOrRedirect,
}

/// Where a read meets its consistency level.
pub(crate) enum ReadLocation {
    Here(ServiceReport),
    /// This member has finished a long entry, which still runs here.
    Elsewhere(Member),
}

/// Serves reads on this node.
pub(crate) struct Reads {
    /// Rounds that confirm leadership and return the index a linearizable read must see; see `Router::read_index`.
    pub(crate) confirmations: Rounds<u64>,
    /// Rounds that write an empty entry to the log and return its index, for strong reads.
    pub(crate) barriers: Rounds<u64>,
    pub(crate) passing: Arc<Passing>,
    pub(crate) archive_readers: Option<ArchiveReaders>,
    /// The reads that take long.
    pub(crate) running: Arc<RunningReads>,

    /// Whether a transaction or a hold keeps writes waiting.
    pub(crate) are_writes_blocked: Box<dyn Fn() -> bool + Send + Sync>,

    pub(crate) admission: Arc<Admission>,
    pub(crate) shapes: Arc<Shapes>,

    pub(crate) base: Arc<BaseLayer>,
    pub(crate) state: Arc<StateLayer>,
    pub(crate) replication: Arc<ReplicationLayer>,
}

impl Reads {
    /// See [`crate::Node::check`].
    pub(crate) async fn check(&self, sql: &str) -> Result<Option<String>, Error> {
        let explained = match kind(sql) {
            Kind::Explain => sql.to_owned(),
            _ => format!("EXPLAIN {sql}"),
        };
        let read =
            Request::query(vec![Statement::new(explained)], Level::None, Rights::Unrestricted);
        let message =
            self.collect(read).await?.into_iter().find_map(|result| match result.outcome {
                Outcome::Error(error) => Some(error.message),
                Outcome::Empty | Outcome::Done { .. } | Outcome::Rows(_) => None,
            });
        Ok(message.filter(|message| is_syntax_error(message)))
    }

    /// Whether every statement may run on a reader. SQLite decides this on a reader connection: on this worker if one
    /// is free, otherwise on a blocking thread that waits for one.
    pub(crate) async fn are_all_reads(&self, read: Request) -> Result<(bool, Request), Error> {
        if self.archive_readers.is_some() {
            // The connections of an archive follower reject writes.
            return Ok((true, read));
        }
        match classify(&self.state.engine.readers, &read, Some(Instant::now())) {
            Err(QueryError::NoConnectionInTime) => {}
            are_all_reads => return Ok((are_all_reads.map_err(read_error)?, read)),
        }
        let deadline = self.deadline(&read);
        let readers = self.state.engine.readers.clone();
        let work = move || classify(&readers, &read, deadline).map(|are_all| (are_all, read));
        let task = self.admission.read(None, deadline, || work).await?;
        task.await.map_err(|_| Error::ShuttingDown)?.map_err(read_error)
    }

    /// Checks statements on this node's current schema, on a thread that may block.
    pub(crate) async fn check_grants(
        &self,
        statements: &[Statement],
        grants: &Arc<TableGrants>,
    ) -> Result<(), Error> {
        let readers = self.state.engine.readers.clone();
        let grants = Arc::clone(grants);
        // The parameters may be large, and only their lengths matter.
        let texts = statements.iter().map(CheckedText::from);
        let texts: Vec<_> = texts.map(|it| (it.sql.to_owned(), it.parameter_bytes_max)).collect();
        let work = move || {
            let texts =
                texts.iter().map(|(sql, bytes)| CheckedText { sql, parameter_bytes_max: *bytes });
            readers.check(&grants, None, texts)
        };

        let task = self.admission.read(None, None, || work).await?;
        task.await.map_err(|_| Error::ShuttingDown)?.map_err(read_error)
    }

    fn deadline(&self, read: &Request) -> Option<Instant> {
        let own_limit =
            Some(self.base.options.limits.query_time_max).filter(|limit| !limit.is_zero());
        let limit = match (read.timeout, own_limit) {
            (Some(client_limit), Some(own)) => Some(client_limit.min(own)),
            (client_limit, own) => client_limit.or(own),
        };
        limit.map(|limit| Instant::now() + limit)
    }

    /// Waits until a read on this node meets its consistency level. Finding the read index for a linearizable read may
    /// take up to `wait_timeout`; for a query, up to its own `linearizable_timeout`.
    pub(crate) async fn establish(
        &self,
        read: &Request,
        wait_timeout: Duration,
    ) -> Result<ServiceReport, Error> {
        match self.locate(read, wait_timeout, LongEntryPolicy::Pass).await? {
            ReadLocation::Here(served) => Ok(served),
            ReadLocation::Elsewhere(_) => unreachable!("this policy never redirects"),
        }
    }

    /// Like [`Self::establish`], with a choice of what happens during a long entry.
    pub(crate) async fn locate(
        &self,
        read: &Request,
        wait_timeout: Duration,
        policy: LongEntryPolicy,
    ) -> Result<ReadLocation, Error> {
        if read.level == Level::Linearizable && self.state.health.lacks_initial_database() {
            Box::pin(self.wait_for_initial_database(wait_timeout)).await;
        }
        self.state.health.admit_read()?;
        // The query of `/readyz` and of other health checks reads no data.
        if !matches!(&read.statements[..], [only] if only.sql == "SELECT 1") {
            self.state.progress.demand.record();
        }
        if let Some(archive_readers) = &self.archive_readers {
            return Box::pin(archive_readers.establish(read)).await.map(ReadLocation::Here);
        }
        if read.level != Level::None && self.state.health.is_outvoted() {
            return Err(self.replication.consensus.not_leader(&self.base.identity));
        }
        let mut served = ServiceReport { level: read.level, index: None, served_by: None };
        match read.level {
            Level::None => {
                self.check_freshness(read)?;
            }
            // Only the leader sees `auto`, in a request that was not routed as a read.
            Level::Weak | Level::Auto => {
                served.level = Level::Weak;
                if !self.replication.consensus.leads_unchallenged().await {
                    return Err(self.replication.consensus.not_leader(&self.base.identity));
                }
                // The first entry of a new leader may wait behind a long one. The round is boxed
                // only once it is needed, to keep every other read cheap.
                let passed = async { Box::pin(self.passing.wait(false)).await };
                tokio::select! {
                    biased;
                    applied = self.wait_for_own_term() => applied?,
                    _ = passed, if policy != LongEntryPolicy::Wait => {}
                }
            }
            // A node that no longer participates never catches up, or has diverged.
            Level::Linearizable if self.state.health.stop_reason().is_some() => {
                return Err(self.replication.consensus.not_leader(&self.base.identity));
            }
            Level::Linearizable => {
                let (index, time_left) = self.read_index(read, wait_timeout).await?;
                // Boxed, to keep the future of every read small.
                if self.state.progress.applied().index < index
                    && let Some(member) =
                        Box::pin(self.catch_up_or_pass(index, time_left, policy)).await?
                {
                    return Ok(ReadLocation::Elsewhere(member));
                }
            }
            Level::Strong => {
                if !self.replication.consensus.leads() {
                    return Err(self.replication.consensus.not_leader(&self.base.identity));
                }
                let wait = read.timeout.unwrap_or(ROUND_TIMEOUT);
                served.index = Some(
                    wait_for_round(read, wait, Box::pin(self.settle_and_pass_barrier(wait)))
                        .await?,
                );
            }
        }
        if let Some(index) = read.min_index {
            self.state.progress.wait_applied(index, read.linearizable_timeout).await?;
        }
        Ok(ReadLocation::Here(served))
    }

    /// Establishes the level strong, and returns the index that the read sees at least.
    async fn settle_and_pass_barrier(&self, wait: Duration) -> Result<u64, Error> {
        let (index, ()) = tokio::try_join!(self.pass_barrier(wait), self.settle_here())?;
        Ok(index.max(self.state.progress.last_change()))
    }

    /// Joins a round of strong reads. Behind a long write a round times out, so a read that may
    /// `wait` for longer joins the next one.
    async fn pass_barrier(&self, wait: Duration) -> Result<u64, Error> {
        loop {
            match self.barriers.join().await {
                Err(Error::DeadlineExceeded | Error::WaitTimeout { .. })
                    if wait > ROUND_TIMEOUT => {}
                result => return result,
            }
        }
    }

    /// Lets a joining node catch up, because a transaction cannot be forwarded as a query can.
    async fn wait_for_initial_database(&self, timeout: Duration) {
        // Another node grants no read index while its own restore is pending.
        let consensus = &self.replication.consensus;
        if !consensus.leads() && self.sync(timeout).await.is_ok() && !consensus.leads() {
            self.state.health.set_lacks_initial_database(false);
        }
    }

    /// Waits until a new leader has applied everything its predecessor acknowledged.
    async fn wait_for_own_term(&self) -> Result<(), Error> {
        let timeout =
            if self.state.health.awaits_copy() { ROUND_TIMEOUT } else { NEW_LEADER_TIMEOUT };
        let applied = self.state.progress.wait_term(self.replication.consensus.term(), timeout);
        match applied.await {
            Err(Error::NotReady) if !self.replication.consensus.leads() => {
                Err(self.replication.consensus.not_leader(&self.base.identity))
            }
            applied => applied,
        }
    }

    /// Obtains the read index. Also returns how long the read may wait for that index.
    async fn read_index(
        &self,
        read: &Request,
        wait_timeout: Duration,
    ) -> Result<(u64, Duration), Error> {
        // A sole voter knows the commit index without a round.
        if let Some(committed) = self.replication.consensus.committed_by_only_voter() {
            self.wait_for_own_term().await?;
            return Ok((committed, read.linearizable_timeout));
        }
        let wait_timeout = match read.kind {
            RequestKind::Query if self.replication.consensus.leads() => read.linearizable_timeout,
            RequestKind::Query => read.linearizable_timeout.min(wait_timeout),
            RequestKind::Execute | RequestKind::Unified => wait_timeout,
        };
        // On the leader the client's timeout is meant for the state machine, so the round gets a minimum time of its
        // own: it takes about a heartbeat if there is a quorum.
        let least = if self.replication.consensus.leads() {
            self.base.options.leader_response_timeout()
        } else {
            Duration::ZERO
        };
        let limit = wait_timeout.max(least);
        let began = tokio::time::Instant::now();
        // The round runs `Router::read_index`.
        let index = wait_for_round(read, limit, self.confirmations.join()).await;
        let index = match index {
            Err(Error::DeadlineExceeded) if self.replication.consensus.leader().is_none() => {
                return Err(Error::LeaderNotFound);
            }
            index => index?,
        };
        Ok((index, limit.saturating_sub(began.elapsed()).min(read.linearizable_timeout)))
    }

    /// Waits until this node has applied a read index, or the read may pass the running entry.
    /// Returns a member if the policy redirects the read to that member instead.
    pub(crate) async fn catch_up_or_pass(
        &self,
        index: u64,
        time_left: Duration,
        policy: LongEntryPolicy,
    ) -> Result<Option<Member>, Error> {
        let passed = self.passing.wait(policy == LongEntryPolicy::PassOrRedirect);
        tokio::select! {
            biased;
            caught_up = self.catch_up(index, time_left) => caught_up.map(|()| None),
            member = passed, if policy != LongEntryPolicy::Wait => Ok(member),
        }
    }

    /// Waits until this node has applied everything up to a read index.
    async fn catch_up(&self, index: u64, time_left: Duration) -> Result<(), Error> {
        let deadline = tokio::time::Instant::now() + time_left;
        loop {
            let time_left = deadline.saturating_duration_since(tokio::time::Instant::now());
            let applied = self
                .state
                .progress
                .wait_applied(index, time_left.min(ISOLATION_POLL_INTERVAL))
                .await;
            match applied {
                Err(Error::WaitTimeout { .. }) if time_left > ISOLATION_POLL_INTERVAL => {}
                end => return end,
            }
            if self.is_isolated() {
                return Err(self.replication.consensus.not_leader(&self.base.identity));
            }
        }
    }

    /// Whether this node no longer learns of commits: it was removed, or the leader cannot reach it.
    fn is_isolated(&self) -> bool {
        let since_contact = self.state.progress.time_since_leader_contact();
        !self.replication.consensus.leads()
            && since_contact.is_none_or(|since_contact| {
                since_contact > self.base.options.leader_response_timeout()
            })
    }

    /// Rejects the read if this node cannot apply entries, or is not the leader and has not heard from it recently.
    fn check_freshness(&self, read: &Request) -> Result<(), Error> {
        let Some(freshness) = read.freshness.filter(|freshness| !freshness.is_zero()) else {
            return Ok(());
        };
        let is_leader = self.replication.consensus.leads();
        if self.state.health.falls_behind(is_leader) {
            return Err(Error::StaleRead);
        }
        if is_leader {
            return Ok(());
        }
        let fresh = self
            .state
            .progress
            .time_since_leader_contact()
            .is_some_and(|since_contact| since_contact <= freshness);
        if fresh && !(read.freshness_strict && self.state.progress.lags_by_more_than(freshness)) {
            return Ok(());
        }
        tracing::debug!(component = "store", "no contact within {freshness:?}: stale read");
        Err(Error::StaleRead)
    }

    /// Runs the query on a reader connection to its end, and returns its results.
    pub(crate) async fn collect(&self, read: Request) -> Result<Vec<TimedOutcome>, Error> {
        let mut gather = ResultCollector::new(&self.base.options.limits)
            .within(self.base.memory.results.reservation());
        if let Some(long) = self.start(read, &mut gather).await? {
            gather = long.finish(gather).await?;
        }
        Ok(gather.outcomes)
    }

    /// Runs the query on a reader connection. Returns the read instead if it takes too long for an async worker.
    pub(crate) async fn start(
        &self,
        read: Request,
        sink: &mut (dyn ResultSink + Send),
    ) -> Result<Option<LongRead>, Error> {
        let deadline = self.deadline(&read);
        let cancel = CancelFlag::new();
        // An archive's pages may come over the network, and an async worker must not wait for that.
        let archive_readers = self.archive_readers.as_ref().map(|it| it.readers()).transpose()?;
        let mut counting = CountingSink::new(&self.shapes, &read.statements, sink);

        if archive_readers.is_none()
            && counting.known_cost() < CHEAP_COST
            && let Some((_permit, allowance)) = self.take_worker().await
        {
            let query = query(&read, deadline, &cancel, allowance);
            match self.state.engine.readers.query(&query, &mut counting).map_err(read_error)? {
                QueryEnd::Done => {
                    counting.finish_short();
                    return Ok(None);
                }
                QueryEnd::Yielded => sink.reset(),
            }
        }
        self.long_read(read).map(Some)
    }

    /// Returns the permit and the allowance of steps for a read on this async worker; `None` if the
    /// read must go to a thread. A simulation has neither, because they depend on the real time.
    async fn take_worker(&self) -> Option<(Option<SemaphorePermit<'_>>, Option<u64>)> {
        match self.base.environment.execution {
            Execution::Inline => Some((None, None)),
            Execution::Threads => {
                let permit = self.state.engine.permits.take().await?;
                Some((Some(permit), Some(PERMIT_STEPS)))
            }
        }
    }

    /// Prepares the query for a thread that may block.
    pub(crate) fn long_read(&self, read: Request) -> Result<LongRead, Error> {
        let archive_readers = self.archive_readers.as_ref().map(|it| it.readers()).transpose()?;
        Ok(LongRead {
            readers: archive_readers.unwrap_or(&self.state.engine.readers).clone(),
            deadline: self.deadline(&read),
            cancel: CancelFlag::new(),
            is_remote: archive_readers.is_some(),
            shapes: Arc::clone(&self.shapes),
            admission: Arc::clone(&self.admission),
            running: Arc::clone(&self.running),
            _memory: self.base.memory.admit_waiting_read(decoded_bytes(&read.statements))?,
            read,
        })
    }

    /// See [`crate::Node::sync`].
    pub(crate) async fn sync(&self, timeout: Duration) -> Result<(), Error> {
        self.state.health.check_open()?;
        let began = Instant::now();
        let index = tokio::time::timeout(timeout, self.confirmations.join())
            .await
            .map_err(|_| Error::DeadlineExceeded)??;
        self.state.progress.wait_applied(index, timeout.saturating_sub(began.elapsed())).await
    }

    /// See [`crate::Node::copy_database`].
    pub(crate) async fn copy_database(
        &self,
        form: CopyForm,
        own: bool,
        wait_timeout: Duration,
    ) -> Result<DatabaseCopy, CopyError> {
        self.prepare_copy(own, wait_timeout).await?;
        let copier = self.state.copier.clone();
        if self.base.environment.execution == Execution::Inline {
            return copier.make(form);
        }
        copier.make_in_background(form, &self.state.health).await
    }

    /// Checks that the database may be copied. Unless the node's `own` data is wanted, waits until
    /// the database has all acknowledged writes.
    pub(crate) async fn prepare_copy(
        &self,
        own: bool,
        wait_timeout: Duration,
    ) -> Result<(), Error> {
        self.state.health.check_open()?;
        self.state.health.check_has_initial_database()?;
        self.base.options.check_own_database()?;
        if !own && self.state.health.is_outvoted() {
            return Err(Error::NotReady);
        }
        if !own {
            self.sync(wait_timeout).await?;
        }
        Ok(())
    }
}

/// Waits for a round, for as long as the read's timeout and `limit` allow. The round itself continues for others.
async fn wait_for_round(
    read: &Request,
    limit: Duration,
    round: impl Future<Output = Result<u64, Error>>,
) -> Result<u64, Error> {
    let wait_timeout = read.timeout.map_or(limit, |timeout| timeout.min(limit));
    tokio::time::timeout(wait_timeout, round).await.map_err(|_| Error::DeadlineExceeded)?
}

fn classify(
    readers: &Readers,
    read: &Request,
    deadline: Option<Instant>,
) -> Result<bool, QueryError> {
    for statement in &read.statements {
        match readers.classify(statement, deadline)? {
            ReadOrWrite::Read => {}
            ReadOrWrite::Write => return Ok(false),
        }
    }
    Ok(true)
}

fn query<'a>(
    read: &'a Request,
    deadline: Option<Instant>,
    cancel: &CancelFlag,
    step_allowance: Option<u64>,
) -> Query<'a> {
    Query {
        statements: &read.statements,
        rights: &read.rights,
        transaction: read.transaction,
        deadline,
        cancel: Some(cancel.clone()),
        step_allowance,
        session: read.session,
        describes: read.describes,
    }
}

pub(crate) fn read_error(error: QueryError) -> Error {
    match error {
        QueryError::NoConnectionInTime => Error::DeadlineExceeded,
        QueryError::Closed => Error::NotOpen,
        QueryError::TransactionOver => Error::ReadTransactionExpired,
        QueryError::Cancelled | QueryError::SnapshotClosed | QueryError::Yielded => {
            Error::Request(Code::Cancelled, error.to_string())
        }
        QueryError::Transaction(message) => Error::Request(Code::SqliteFailure, message),
        QueryError::TransactionEnded(message) => Error::Request(Code::TransactionMisuse, message),
        QueryError::Refused(error) => Error::Request(error.kind.into(), error.message),
        QueryError::Local(fault) => Error::local(&fault),
    }
}
