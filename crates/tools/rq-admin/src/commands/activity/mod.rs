//! What the cluster is doing: its statements, running reads and open transactions. `query` prints them for scripts, and
//! `sample` collects them for the screen of `top`.

pub mod query;
mod running;
pub mod sample;
pub mod statements;

use futures_util::future::join_all;
use rq_client::{Client, Request};
use rq_command::survey::{MEMBER_TIMEOUT, MemberRequests as _};
use rq_health::Cluster;
use rq_terminal::failure::{Exit, Failure};
use serde::de::DeserializeOwned;

/// What one member has reported.
pub(crate) struct MemberReport<T> {
    pub(crate) node: String,
    pub(crate) client: Client,
    pub(crate) body: T,
}

/// The responses of all members to one request.
pub(crate) struct Reports<T> {
    received: Vec<MemberReport<T>>,
    failures: Vec<(String, Failure)>,
}

impl<T> Reports<T> {
    pub(crate) async fn of_json(client: &Client, cluster: &Cluster, path: &str) -> Self
    where
        T: DeserializeOwned,
    {
        Self::collect(client, cluster, path, |body| serde_json::from_slice(body).ok()).await
    }

    async fn collect(
        client: &Client,
        cluster: &Cluster,
        path: &str,
        decode: fn(&[u8]) -> Option<T>,
    ) -> Self {
        let requests = cluster.members.iter().map(async |member| {
            let (node, client) = (member.node.id.clone(), member.client(client)?);
            let response =
                client.with_silence_limit(MEMBER_TIMEOUT).send(Request::get(path)).await?;
            let body = if response.status().as_u16() == 404 {
                None
            } else {
                decode(&response.accept().await?.bytes().await?)
            };
            let body = body.ok_or_else(|| {
                Failure::new(
                    Exit::Incompatible,
                    format!("node {node} runs a version without {path}"),
                )
            })?;
            Ok(MemberReport { node, client, body })
        });
        let mut reports = Self { received: Vec::new(), failures: Vec::new() };
        for (member, result) in cluster.members.iter().zip(join_all(requests).await) {
            match result {
                Ok(report) => reports.received.push(report),
                Err::<_, Failure>(mut failure) => {
                    if failure.exit == Exit::Unauthorized {
                        failure.message = format!(
                            "this needs the permissions query and status: {}",
                            failure.message
                        );
                    }
                    reports.failures.push((member.node.id.clone(), failure));
                }
            }
        }
        reports
    }

    /// Warns of the members that have not reported their `subject`, and fails if none has.
    pub(crate) fn require_any(mut self, subject: &str) -> Result<Vec<MemberReport<T>>, Failure> {
        if self.received.is_empty() && !self.failures.is_empty() {
            return Err(self.failures.swap_remove(0).1);
        }
        for (node, failure) in self.failures {
            rq_terminal::terminal::warn(&format!(
                "the {subject} of node {node} are missing: {}",
                failure.message
            ));
        }
        Ok(self.received)
    }
}

/// Formats a duration for a narrow column.
pub fn format_seconds(seconds: f64) -> String {
    match seconds {
        ..0.001 => format!("{:.0}µs", seconds * 1e6),
        0.001..0.01 => format!("{:.1}ms", seconds * 1e3),
        0.01..1.0 => format!("{:.0}ms", seconds * 1e3),
        1.0..1000.0 => format!("{seconds:.1}s"),
        1000.0..60_000.0 => format!("{:.0}min", seconds / 60.0),
        _ => format!("{:.0}h", seconds / 3600.0),
    }
}

/// Formats a count for a narrow column.
pub(crate) fn format_count(count: u64) -> String {
    match count {
        ..100_000 => count.to_string(),
        100_000..10_000_000 => format!("{}k", count / 1000),
        10_000_000..10_000_000_000 => format!("{}M", count / 1_000_000),
        _ => format!("{}G", count / 1_000_000_000),
    }
}
