//! Options, environments and requests for a node under test.

use std::{path::Path, sync::Arc, time::Duration};

use rq_sql::{Outcome, Parameter, ResultSink, Rights, Statement, Value};
use rq_sqlite::Budget;
use rq_storage::{LogOptions, Salts};

use crate::{
    AcceptedRequest, Environment, Error, Level, Limits, Node, Options, Request, RequestKind, Route,
    ServiceReport, Snapshots, TimedOutcome, Timing,
    base::free_space::DiskGauge,
    serving::read::{ROUND_TIMEOUT, gather::ValueCollector},
    state_machine::history::History,
    testing::simulator::seeded::Seeded,
};

/// The start time of the simulated clock.
pub(crate) const START_MS: i64 = 1_700_000_000_000;
/// Timeout for any operation of a simulated node.
pub(crate) const TEST_TIMEOUT: Duration = Duration::from_secs(120);

/// Injects a fault at each operation in turn, and returns the number of operations.
pub(crate) fn at_operations(mut happens: impl FnMut(u64) -> bool) -> u64 {
    (0..).find(|after| !happens(*after)).unwrap_or_default()
}

/// Small limits, so that tests reach them.
pub(crate) fn limits() -> Limits {
    Limits {
        statements_max: 10_000,
        request_bytes_max: 512 << 20,
        parameters_max: 40_000,
        result_rows_max: 10_000,
        result_bytes_max: 1 << 20,
        query_time_max: Duration::ZERO,
        query_memory_max: 2 << 30,
        memory_bytes: u64::MAX,
        explicit: crate::ExplicitLimits::default(),
        backlog_bytes_max: 64 << 20,
        write_wait_max: None,
        enqueue_timeout: Duration::from_secs(10),
        free_bytes_min: 1,
        wal_bytes_max: 1 << 30,
    }
}

/// Options with small limits, so that tests reach them.
pub(crate) fn options(directory: &Path) -> Options {
    Options {
        directory: directory.to_owned(),
        node_id: None,
        raft_addr: "127.0.0.1:4002".to_owned(),
        api_url: "http://127.0.0.1:4001".to_owned(),
        api_version: "v10.2.7".to_owned(),
        replica: false,
        leader_priority: 0,
        users: Arc::new(rq_security::Users::unrestricted()),
        reap: crate::Reap::default(),
        sending: crate::Sending::default(),
        recording: crate::Recording::default(),
        slow_log: crate::SlowLog::default(),
        transactions: crate::TransactionLimits::default(),
        listen_before_founding: Duration::ZERO,
        foreign_keys: false,
        readers_max: None,
        budget: Budget { steps: 30_000_000, pages: 10_000, memory: 0 },
        limits: limits(),
        snapshots: Snapshots {
            entries: 1 << 40,
            wal_bytes: 0,
            interval: Duration::from_secs(3600),
            trailing_entries: 100,
            log_bytes_max: 1 << 40,
        },
        log: LogOptions {
            segment_bytes: 1 << 20,
            cache_bytes: 1 << 20,
            salts: Salts::Random,
            ..LogOptions::default()
        },
        timing: Timing {
            heartbeat_timeout: Duration::from_secs(1),
            election_timeout: Duration::from_secs(1),
            lease_timeout: Duration::from_millis(500),
            commit_timeout: Duration::from_millis(50),
        },
        auto_vacuum_interval: Duration::ZERO,
        auto_optimize_interval: Duration::ZERO,
        check_interval: Duration::ZERO,
        serves_archive: false,
        compatible_with: None,
    }
}

/// What a simulated statement costs if it contains the word `costly`. All others are cheap.
pub(crate) const COSTLY: Duration = Duration::from_millis(60);

fn fixed_cost(shape: &str) -> Duration {
    if shape.contains("costly") { COSTLY } else { Duration::from_micros(50) }
}

/// An environment with seeded time and randomness, fixed costs, and inline execution.
pub(crate) fn simulated(seed: u64) -> Environment {
    let seeded = Arc::new(Seeded::new(seed, START_MS));
    Environment {
        clock: Arc::clone(&seeded) as _,
        entropy: seeded,
        execution: rq_storage::Execution::Inline,
        cores: 2,
        fixed_costs: Some(fixed_cost),
        zone: rq_sqlite::Zone::default(),
        is_zone_unknown: false,
        ..Environment::real()
    }
}

/// The parking state of an applier without a node, which is a decider of every entry.
pub(crate) fn parking(
    directory: &Path,
    writer: &rq_sqlite::Writer,
) -> Arc<crate::state_machine::parking::Parking> {
    Arc::new(
        crate::state_machine::parking::Parking::open(
            &simulated(1),
            directory,
            writer,
            Box::new(|_| true),
        )
        .unwrap(),
    )
}

/// A single-threaded runtime whose clock advances only when all tasks are idle.
pub(crate) fn simulated_runtime() -> tokio::runtime::Runtime {
    tokio::runtime::Builder::new_current_thread().enable_time().start_paused(true).build().unwrap()
}

/// Opens a single node and waits until it is ready.
pub(crate) async fn open(options: Options) -> Node {
    let node = Node::open_alone(options, super::threads::environment(1)).await.unwrap();
    wait_ready(&node).await;
    node
}

/// Waits until the node is ready.
pub(crate) async fn wait_ready(node: &Node) {
    let ready = async {
        while !node.is_ready() {
            tokio::time::sleep(Duration::from_millis(2)).await;
        }
    };
    tokio::time::timeout(TEST_TIMEOUT, ready).await.expect("the node becomes ready");
}

/// A write of statements without parameters.
pub(crate) fn write(statements: &[&str]) -> Request {
    let statements = statements.iter().copied().map(Statement::new).collect();
    Request::execute(statements, Rights::Unrestricted)
}

/// A write that runs as one transaction.
pub(crate) fn transaction(statements: &[&str]) -> Request {
    Request { transaction: true, ..write(statements) }
}

/// A statement with positional parameters.
pub(crate) fn with_parameters(sql: &str, values: Vec<Value>) -> Statement {
    let parameters = values.into_iter().map(|value| Parameter { name: None, value }).collect();
    Statement { parameters, ..Statement::new(sql) }
}

/// Runs a write of which every statement must succeed.
pub(crate) async fn done(node: &Node, statements: &[&str]) -> Written {
    let written = node.execute_here(write(statements)).await.unwrap();
    for result in &written.results {
        assert!(!matches!(result.outcome, Outcome::Error(_)), "{statements:?}: {result:?}");
    }
    written
}

/// A read of one statement.
pub(crate) fn reading(sql: &str, level: Level) -> Request {
    Request {
        statements: vec![Statement::new(sql)],
        level,
        linearizable_timeout: Duration::from_secs(10),
        ..Request::query(Vec::new(), Level::default(), Rights::Unrestricted)
    }
}

/// The values of a read, row after row.
pub(crate) async fn values(node: &Node, sql: &str, level: Level) -> Result<Vec<Value>, Error> {
    let (collected, _) = node.query_here(reading(sql, level), ValueCollector::default()).await?;
    assert_eq!(collected.error, None, "{sql}");
    Ok(collected.values)
}

/// Runs a read that returns one number.
pub(crate) async fn number(node: &Node, sql: &str) -> i64 {
    match values(node, sql, Level::Strong).await.unwrap().as_slice() {
        [Value::Integer(number)] => *number,
        other => panic!("{sql}: {other:?}"),
    }
}

/// A change recorder that is disabled.
pub(crate) fn no_changes() -> Arc<crate::state_machine::cdc::Changes> {
    let files = Arc::new(rq_storage::RealFiles);
    let nowhere = Path::new("/nonexistent").to_owned();
    Arc::new(crate::state_machine::cdc::Changes::new(
        files,
        nowhere,
        crate::Recording::default(),
        DiskGauge::unlimited(),
    ))
}

/// An `IncomingLoads` store that receives no loads.
pub(crate) fn no_incoming_loads() -> Arc<crate::state_machine::apply::incoming_loads::IncomingLoads>
{
    let files = Arc::new(rq_storage::RealFiles);
    let nowhere = Path::new("/nonexistent");
    Arc::new(
        crate::state_machine::apply::incoming_loads::IncomingLoads::open(files, nowhere).unwrap(),
    )
}

/// The results of a write, and its log entry.
#[derive(Debug, PartialEq)]
pub(crate) struct Written {
    pub(crate) results: Vec<TimedOutcome>,
    pub(crate) index: u64,
    pub(crate) served_by: Option<String>,
}

pub(crate) async fn written(accepted: AcceptedRequest<'_>) -> Result<Written, Error> {
    let (results, ServiceReport { index, served_by, .. }) = accepted.collect().await?;
    Ok(Written { results, index: index.expect("a write has an entry"), served_by })
}

pub(crate) async fn read_into<S>(
    accepted: AcceptedRequest<'_>,
    mut sink: S,
) -> Result<(S, ServiceReport), Error>
where
    S: ResultSink + Send + 'static,
{
    let served = accepted.served.clone();
    if let Some(long) = accepted.write_results(&mut sink).await? {
        sink = long.finish(sink).await?;
    }
    Ok((sink, served))
}

pub(crate) fn mixed(request: Request) -> Request {
    Request { kind: RequestKind::Unified, ..request }
}

impl Node {
    /// Opens a single-node cluster, and waits briefly for the node to become the leader.
    pub(crate) async fn open_alone(
        options: Options,
        environment: Environment,
    ) -> Result<Self, crate::OpenError> {
        let node = Self::open(options, environment).await?;
        node.form(&crate::Formation::Alone).await.map_err(crate::OpenError::Raft)?;
        // An eligible node is elected within milliseconds. One that is not eligible is returned anyway.
        let led = node.inner().control.membership.leader_known();
        drop(tokio::time::timeout(Duration::from_secs(2), led).await);
        Ok(node)
    }
}

/// Shorthands that run a request to completion. Those ending in `_here` are never forwarded.
impl Node {
    pub(crate) async fn execute(&self, write: Request, route: &Route) -> Result<Written, Error> {
        written(self.run(write, route).await?).await
    }

    pub(crate) async fn execute_here(&self, write: Request) -> Result<Written, Error> {
        written(self.inner().run_here(write, None, ROUND_TIMEOUT).await?).await
    }

    pub(crate) async fn query<S>(
        &self,
        read: Request,
        sink: S,
        route: &Route,
    ) -> Result<(S, ServiceReport), Error>
    where
        S: ResultSink + Send + 'static,
    {
        read_into(self.run(read, route).await?, sink).await
    }

    pub(crate) async fn query_here<S>(
        &self,
        read: Request,
        sink: S,
    ) -> Result<(S, ServiceReport), Error>
    where
        S: ResultSink + Send + 'static,
    {
        read_into(self.inner().run_here(read, None, ROUND_TIMEOUT).await?, sink).await
    }

    pub(crate) async fn request(
        &self,
        request: Request,
        sink: ValueCollector,
        route: &Route,
    ) -> Result<(ValueCollector, ServiceReport), Error> {
        self.query(mixed(request), sink, route).await
    }

    pub(crate) async fn request_here(
        &self,
        request: Request,
        sink: ValueCollector,
    ) -> Result<(ValueCollector, ServiceReport), Error> {
        self.query_here(mixed(request), sink).await
    }
}

/// A history that is turned off.
pub(crate) fn no_history() -> Arc<History> {
    Arc::new(History::new(
        Arc::new(rq_storage::RealFiles),
        "nowhere".as_ref(),
        crate::Recording::default(),
        DiskGauge::unlimited(),
    ))
}
