//! Merges the members' reports of running reads and writes, and gives each an ID in the cluster.

use rq_api::{bodies::Running, paths};
use rq_client::Client;
use serde::Serialize;

use super::MemberReport;

/// A running read or write.
#[derive(Serialize)]
pub(super) struct RunningQuery {
    pub(super) id: String,
    pub(super) seconds: f64,
    pub(super) level: String,
    pub(super) sql: String,
    pub(super) user: Option<String>,
    pub(super) client: Option<String>,
    pub(super) node: String,
    /// `read`, `write`, or `transaction` for a statement that holds the write lock.
    pub(super) kind: &'static str,
    /// The member that cancels the query.
    #[serde(skip)]
    pub(super) member: Client,
    /// The path at which that member cancels the query.
    #[serde(skip)]
    pub(super) path: String,
}

/// The level that nodes report for every write.
const WRITE_LEVEL: &str = "strong";

/// All running queries. A write is first, because it blocks other writes.
pub(super) fn all(reports: &[MemberReport<Running>]) -> Vec<RunningQuery> {
    write(reports).into_iter().chain(dry_run(reports)).chain(reads(reports)).collect()
}

/// The reads of all members, longest first.
pub(super) fn reads(reports: &[MemberReport<Running>]) -> Vec<RunningQuery> {
    let mut reads = Vec::new();
    for report in reports {
        reads.extend(report.body.reads.iter().map(|read| RunningQuery {
            id: format!("{}/{}", report.node, read.id),
            seconds: read.seconds,
            level: read.level.clone(),
            sql: read.sql.clone(),
            user: read.user.clone(),
            client: read.client.clone(),
            node: report.node.clone(),
            kind: "read",
            member: report.client.clone(),
            path: format!("{}/{}", paths::RUNNING, read.id),
        }));
    }
    reads.sort_by(|left, right| right.seconds.total_cmp(&left.seconds));
    reads
}

/// The newest running write. Every node applies it, but only one knows its client.
pub(super) fn write(reports: &[MemberReport<Running>]) -> Option<RunningQuery> {
    let writes = reports.iter().filter_map(|report| Some((report, report.body.writes.first()?)));
    let (report, write) = writes
        .max_by_key(|(_, write)| (write.index, write.client.is_some(), write.sql.is_some()))?;
    Some(RunningQuery {
        id: write.index.to_string(),
        seconds: write.seconds as f64,
        level: WRITE_LEVEL.to_owned(),
        sql: write.sql.clone().unwrap_or_else(|| format!("(log entry {})", write.index)),
        user: write.user.clone(),
        client: write.client.clone(),
        node: report.node.clone(),
        kind: "write",
        member: report.client.clone(),
        path: format!("{}/{}", paths::RUNNING_WRITES, write.index),
    })
}

/// The statement of an open transaction that runs on the leader. Aborting the transaction ends it.
fn dry_run(reports: &[MemberReport<Running>]) -> Option<RunningQuery> {
    let (report, statement) =
        reports.iter().find_map(|report| Some((report, report.body.dry_run.as_ref()?)))?;
    Some(RunningQuery {
        id: statement.transaction.clone(),
        seconds: statement.seconds as f64,
        level: WRITE_LEVEL.to_owned(),
        sql: statement.sql.clone().unwrap_or_else(|| "(earlier statements)".to_owned()),
        user: statement.user.clone(),
        client: None,
        node: report.node.clone(),
        kind: "transaction",
        member: report.client.clone(),
        path: format!("{}/{}", paths::TRANSACTIONS, statement.transaction),
    })
}
