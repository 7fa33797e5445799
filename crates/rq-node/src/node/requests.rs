//! Entry points for writes and reads: runs them on this node (`write`, `read`) or on the leader (`forward`).

use rq_sql::ResultSink;

use crate::{
    Error, Level, Node, Read, RunningRead, Served, Write, Written,
    forward::{Leader, Route},
    read::{ROUND_PATIENCE, RequestKind, long::StartedRead},
    request::refuse_disallowed,
    service::{
        client::unexpected,
        message::{Answer, Ask},
    },
};

impl Node {
    /// Runs a write (`/db/execute`), here or on the leader.
    ///
    /// # Errors
    /// See [`Error`]; a failing statement is a result, not an error. [`Error::OutcomeUnknown`] if the leader's answer
    /// was lost. Dropping the future does not undo a write that is under way.
    pub async fn execute(&self, write: Write, route: &Route) -> Result<Written, Error> {
        let inner = self.open_inner()?;
        if inner.consensus.is_alone() {
            return inner.writes.execute_here(write).await;
        }
        let mut attempt = inner.router.attempt(route);
        loop {
            let result = match inner.router.find_leader(&mut attempt).await? {
                Leader::Here => inner.writes.execute_here(write.clone()).await,
                Leader::There(leader) => {
                    inner.metrics.remote_executions.add(1);
                    let asked = inner
                        .router
                        .ask_leader(&leader, Ask::Execute(write.clone()), &attempt)
                        .await;
                    asked.and_then(|answer| match answer {
                        Answer::Results { results, index, level: _ } => Ok(Written {
                            results,
                            index: index.unwrap_or_default(),
                            served_by: Some(leader.raft_addr.clone()),
                        }),
                        other => Err(unexpected(&leader.raft_addr, &other)),
                    })
                }
            };
            let error = match result {
                Ok(written) => return Ok(written),
                Err(error) => error,
            };
            if !inner.router.wait_to_retry(&mut attempt, &error).await {
                if attempt.forwarded {
                    inner.metrics.remote_executions_failed.add(1);
                }
                return Err(error);
            }
        }
    }

    /// Runs reads (`/db/query`), here or on the leader, depending on their level. Passes the results to `sink` and
    /// returns it.
    ///
    /// # Errors
    /// See [`Error`]; a failing statement is a result, not an error.
    pub async fn query<S>(&self, read: Read, sink: S, route: &Route) -> Result<(S, Served), Error>
    where
        S: ResultSink + Send + 'static,
    {
        let (progress, served) = self.start_query(read, sink, route).await?;
        Ok((progress.finish().await?, served))
    }

    /// As [`Self::query`], but leaves a read that takes long to the caller.
    ///
    /// # Errors
    /// The same.
    pub async fn start_query<S: ResultSink>(
        &self,
        mut read: Read,
        sink: S,
        route: &Route,
    ) -> Result<(StartedRead<S>, Served), Error> {
        refuse_disallowed(&read.statements)?;
        let inner = self.open_inner()?;
        inner.metrics.queries.add(1);
        if read.transaction {
            inner.metrics.query_transactions.add(1);
        }
        read.level = inner.reads.resolve(read.level);
        // With `redirect` the client is sent to the leader, although a follower could serve this read.
        if read.level == Level::Linearizable && !route.forward && !inner.consensus.leads() {
            return Err(inner.consensus.not_leader(&inner.cluster));
        }
        let mut patience = read.linearizable_timeout;
        if !inner.consensus.leads() {
            patience = patience.min(route.timeout);
        }
        match inner.reads.establish(&read, patience).await {
            Ok(served) => Ok((inner.reads.start(read, sink).await?, served)),
            // The read needs the leader, and this node does not lead (any more).
            Err(error) if inner.reads.should_forward(&read, &error) => {
                self.run_on_leader(read, sink, route, RequestKind::Query).await
            }
            Err(error) => Err(error),
        }
    }

    /// Runs mixed statements (`/db/request`), here or on the leader. If all of them read, they run on a reader
    /// connection; otherwise they go through the log.
    ///
    /// # Errors
    /// See [`Error`], and [`Error::OutcomeUnknown`] if the leader's answer was lost.
    pub async fn request<S>(&self, read: Read, sink: S, route: &Route) -> Result<(S, Served), Error>
    where
        S: ResultSink + Send + 'static,
    {
        let (progress, served) = self.start_request(read, sink, route).await?;
        Ok((progress.finish().await?, served))
    }

    /// As [`Self::request`], but leaves reads that take long to the caller.
    ///
    /// # Errors
    /// The same.
    pub async fn start_request<S: ResultSink>(
        &self,
        mut read: Read,
        sink: S,
        route: &Route,
    ) -> Result<(StartedRead<S>, Served), Error> {
        let inner = self.open_inner()?;
        if inner.consensus.leads() {
            if inner.consensus.is_alone() {
                let begun = inner.reads.begin_request(read, ROUND_PATIENCE).await?;
                return inner.reads.finish_request(begun, sink).await;
            }
            return match inner.reads.begin_request(read.clone(), route.timeout).await {
                Ok(begun) => inner.reads.finish_request(begun, sink).await,
                Err(error) if error.leader_is_elsewhere() => {
                    self.run_on_leader(read, sink, route, RequestKind::Unified).await
                }
                Err(error) => Err(error),
            };
        }
        refuse_disallowed(&read.statements)?;
        let (read_only, same) = inner.reads.all_read(read).await?;
        read = same;
        let local = match read.level {
            Level::None | Level::Auto => true,
            Level::Linearizable => route.forward,
            Level::Weak | Level::Strong => false,
        };
        if !(read_only && local) {
            return self.run_on_leader(read, sink, route, RequestKind::Unified).await;
        }
        // For compatibility: rqlite answers `auto` from any node's own data here, without asking the leader.
        if read.level == Level::Auto {
            read.level = Level::None;
            read.freshness = None;
        }
        inner.reads.count_request(&read);
        match inner.reads.establish(&read, route.timeout).await {
            Ok(served) => Ok((inner.reads.start(read, sink).await?, served)),
            Err(error) if inner.reads.should_forward(&read, &error) => {
                self.run_on_leader(read, sink, route, RequestKind::Unified).await
            }
            Err(error) => Err(error),
        }
    }

    async fn run_on_leader<S: ResultSink>(
        &self,
        read: Read,
        mut sink: S,
        route: &Route,
        kind: RequestKind,
    ) -> Result<(StartedRead<S>, Served), Error> {
        let inner = self.open_inner()?;
        let mut attempt = inner.router.attempt(route);
        loop {
            let result = match inner.router.find_leader(&mut attempt).await? {
                Leader::Here => match inner.reads.begin(kind, &read, route.timeout).await {
                    Ok(begun) => return inner.reads.finish_request(begun, sink).await,
                    Err(error) => Err(error),
                },
                Leader::There(leader) => {
                    let ask = match kind {
                        RequestKind::Query => {
                            inner.metrics.remote_queries.add(1);
                            Ask::Query(read.clone())
                        }
                        RequestKind::Unified => {
                            inner.metrics.remote_requests.add(1);
                            Ask::Unified(read.clone())
                        }
                    };
                    let asked = inner.router.ask_leader(&leader, ask, &attempt);
                    let asked = match kind {
                        RequestKind::Query => {
                            inner
                                .router
                                .unless_replaced(inner.options.leader_answer_timeout(), asked)
                                .await
                        }
                        RequestKind::Unified => asked.await,
                    };
                    asked.and_then(|answer| match answer {
                        Answer::Results { results, level, index } => {
                            for result in &results {
                                result.outcome.replay(result.elapsed, &mut sink);
                            }
                            let served_by = Some(leader.raft_addr.clone());
                            Ok(Served { level, index, served_by })
                        }
                        other => Err(unexpected(&leader.raft_addr, &other)),
                    })
                }
            };
            let error = match result {
                Ok(served) => return Ok((StartedRead::Done(sink), served)),
                Err(error) => error,
            };
            if !inner.router.wait_to_retry(&mut attempt, &error).await {
                match kind {
                    RequestKind::Query => inner.metrics.remote_queries_failed.add(1),
                    RequestKind::Unified => inner.metrics.remote_requests_failed.add(1),
                }
                return Err(error);
            }
        }
    }

    /// The reads that take long on this node.
    pub fn running_reads(&self) -> Vec<RunningRead> {
        self.inner().reads.running.list()
    }

    /// Cancels a read that takes long; `false` if it does not run any more.
    pub fn cancel_read(&self, id: u64) -> bool {
        self.inner().reads.running.cancel(id)
    }

    /// Checks the syntax of SQL without running it; returns SQLite's message if it is wrong.
    ///
    /// # Errors
    /// There is no connection to ask.
    pub async fn check(&self, sql: &str) -> Result<Option<String>, Error> {
        self.open_inner()?.reads.check(sql).await
    }
}
