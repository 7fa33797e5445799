//! The mounts that the leader reports, and their problems.

use serde::{Deserialize, Serialize};

use crate::{Check, Cluster, Problem, Severity};

/// A mount, as in the leader's `/status`.
#[derive(Clone, Debug, Default, Deserialize, Serialize)]
#[serde(default)]
pub struct Mount {
    /// Its random ID, in hexadecimal.
    pub id: String,
    /// The name of its host.
    pub host: String,
    /// The path of the database on that host.
    pub path: String,
    /// Which leases it has: `shared`, `stale-reads`, `active`, `standby`, `catching-up` or `unreachable`.
    pub role: String,
    /// How many log entries its copy lags behind.
    pub lag: u64,
    /// Whether it holds the write lock.
    pub holds_lock: bool,
    /// Whether it has delayed a recent write noticeably.
    pub is_slow: bool,
    /// Whether it has been catching up for a long time.
    pub is_behind: bool,
    /// A problem that it reports.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub warning: Option<String>,
    /// Its release, if the nodes do not support that. It could not start again.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub unsupported_release: Option<String>,
}

/// The mounts of the cluster; empty without a leader.
pub fn list(cluster: &Cluster) -> Vec<Mount> {
    cluster.leader_details().and_then(|details| details.mounts.clone()).unwrap_or_default()
}

pub(crate) fn problems(cluster: &Cluster) -> Vec<Problem> {
    let mounts = list(cluster);
    let mut problems = Vec::new();
    for Mount { host, path, role, is_slow, is_behind, warning, unsupported_release, .. } in mounts {
        let name = format!("the mount of {path} on {host}");
        if let Some(warning) = warning {
            let advice = "correct the container, then restart the mount: rqctl runbook stuck-mount";
            problems.push(Problem::new(format!("{name} reports: {warning}"), advice));
        }
        if is_slow && role != "unreachable" {
            let advice = "check that host for a long write transaction, overload or a slow link, or mount it with \
                          --stale-reads: rqctl runbook stuck-mount";
            problems.push(Problem::new(format!("{name} is slow, and delays every write"), advice));
        }
        if is_behind && role != "unreachable" {
            let advice = "unless it is downloading a large database, read its log: rqctl runbook stuck-mount";
            problems
                .push(Problem::new(format!("{name} has not caught up with the cluster"), advice));
        }
        if let Some(release) = unsupported_release {
            let what = format!("{name} runs rq {release}, which the nodes do not support");
            let advice = "install the nodes' release of rqctl there, and restart the mount";
            problems.push(Problem::new(what, advice));
        }
    }
    problems.into_iter().map(|it| it.rated(Check::Health, Severity::Warning)).collect()
}
