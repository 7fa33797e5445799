//! Collects everything that `top` shows, from all members at one moment.

use std::{collections::BTreeMap, time::Instant};

use rq_api::{
    bodies::{OpenTransactions, Running, StatementCounts, Statements},
    paths,
};
use rq_client::Client;
use rq_health::Cluster;
pub use rq_health::{Tone, Verdict};
use rq_terminal::failure::Failure;

use super::{
    MemberReport, Reports, query,
    running::{self, RunningQuery},
};
use crate::commands::{maintenance::transaction, monitoring::status};

/// The labels of the metrics of requests that run SQL.
const SQL_ENDPOINTS: [&str; 4] = ["\"execute\"", "\"query\"", "\"request\"", "\"hrana\""];

/// The state of the cluster. The counters are by node, and lack the nodes that have not responded.
pub struct Sample {
    /// The client through which the sample was taken.
    pub client: Client,
    /// The members.
    pub cluster: Cluster,
    /// The verdict of `status`.
    pub verdict: Verdict,
    /// The requests of clients since each node started.
    pub traffic: BTreeMap<String, Traffic>,
    /// The statistics since each node started.
    pub statements: BTreeMap<String, Vec<StatementCounts>>,
    /// The running reads and writes and the open transactions. A write is first, because it blocks
    /// other writes; the others follow by descending age.
    pub operations: Vec<Operation>,
    /// Why no member has reported its statements.
    pub statements_error: Option<Failure>,
}

/// The totals of the requests with SQL that a node has received.
#[derive(Clone, Copy, Debug)]
pub struct Traffic {
    /// When the totals were read.
    pub time: Instant,
    /// The number of requests.
    pub requests: f64,
    /// The sum of their latencies.
    pub seconds: f64,
}

/// A running read or write, or an open transaction.
#[derive(Clone, Debug)]
pub struct Operation {
    /// The kind and the ID, such as `read db1/7`.
    pub name: String,
    /// The node that serves the operation.
    pub node: String,
    /// What the operation is doing.
    pub state: String,
    /// The age.
    pub seconds: f64,
    /// The user, if known.
    pub user: Option<String>,
    /// The client's name and address, if known.
    pub client: Option<String>,
    /// The running or the last statement.
    pub sql: String,
    member: Client,
    /// The path at which the operation is cancelled.
    path: String,
}

impl Sample {
    /// Queries all members. Fails only if no host responds.
    #[crate::boxed(?Send)]
    pub async fn take(client: &Client) -> Result<Self, Failure> {
        let (cluster, verdict) = status::collect(client).await?;
        let (traffic, statements, running, open) = tokio::join!(
            Reports::collect(client, &cluster, "/metrics", Traffic::parse),
            Reports::<Statements>::of_json(client, &cluster, paths::STATEMENTS),
            Reports::of_json(client, &cluster, paths::RUNNING),
            Reports::of_json(client, &cluster, paths::TRANSACTIONS),
        );
        let failure =
            statements.failures.into_iter().next().filter(|_| statements.received.is_empty());
        Ok(Self {
            client: client.clone(),
            cluster,
            verdict,
            traffic: traffic
                .received
                .into_iter()
                .map(|report| (report.node, report.body))
                .collect(),
            statements: statements
                .received
                .into_iter()
                .map(|report| (report.node, report.body.statements))
                .collect(),
            operations: operations(&running.received, &open.received),
            statements_error: failure.map(|(_, failure)| failure),
        })
    }
}

impl Traffic {
    fn parse(metrics: &[u8]) -> Option<Self> {
        let metrics = str::from_utf8(metrics).ok()?;
        let [requests, seconds] = ["count", "sum"].map(|series| {
            let prefix = format!("rq_http_request_duration_seconds_{series}{{");
            let lines = metrics.lines().filter(|line| {
                line.starts_with(&prefix) && SQL_ENDPOINTS.iter().any(|label| line.contains(label))
            });
            lines.filter_map(|line| line.rsplit(' ').next()?.parse::<f64>().ok()).sum()
        });
        Some(Self { time: Instant::now(), requests, seconds })
    }
}

impl Operation {
    /// Cancels the read or the write, or rolls the transaction back.
    #[crate::boxed(?Send)]
    pub async fn cancel(&self) -> Result<(), Failure> {
        query::delete(&self.member, &self.path).await
    }
}

fn operations(
    running: &[MemberReport<Running>],
    open: &[MemberReport<OpenTransactions>],
) -> Vec<Operation> {
    let listed = |query: RunningQuery| Operation {
        name: format!("{} {}", query.kind, query.id),
        node: query.node,
        state: query.kind.to_owned(),
        seconds: query.seconds,
        user: query.user,
        client: query.client,
        sql: query.sql,
        member: query.member,
        path: query.path,
    };
    let reads = running::reads(running).into_iter().map(listed);
    let transactions = transaction::merge(open).into_iter().filter_map(|transaction| {
        let listing = open.iter().filter(|report| {
            report.body.transactions.iter().any(|listed| listed.id == transaction.id)
        });
        Some(Operation {
            member: listing.max_by_key(|report| report.node == transaction.node)?.client.clone(),
            name: format!("transaction {}", transaction.id),
            path: format!("{}/{}", paths::TRANSACTIONS, transaction.id),
            state: format!(
                "tx {}",
                if transaction.holds_lock { "has lock" } else { &transaction.state }
            ),
            node: transaction.node,
            seconds: transaction.age,
            user: transaction.user,
            client: transaction.client,
            sql: transaction.sql,
        })
    });
    let mut operations: Vec<_> = reads.chain(transactions).collect();
    operations.sort_by(|left, right| right.seconds.total_cmp(&left.seconds));
    running::write(running).map(listed).into_iter().chain(operations).collect()
}
