//! The applications that the leader reports, and their problems.

use rq_api::status::friendly_bytes;
use rq_text::command_line;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::{Check, Cluster, Problem, Severity};

/// A directory is reported when it uses this many percent of its size limit.
const NEARLY_FULL_PERCENT: u64 = 90;

/// Precedes the advice to restore an archive, because a restore also decides against the caches.
const MOUNTS_FIRST: &str =
    "start the mounts and check again, because a cache may be newer. Otherwise, ";

/// An application, as in the leader's `/status`.
#[derive(Clone, Debug, Default, Deserialize, Serialize)]
#[serde(default)]
pub struct Application {
    /// The name of the directory; empty for the application of the exclusive mounts.
    pub name: String,
    /// `running`, `starting`, `stopping`, `failing`, `restarting`, `down`, `waiting`, `restoring`, `stopped`,
    /// `disabled` or `forgotten`.
    pub state: String,
    /// Why the application does not work.
    pub cause: String,
    /// The host that holds the lease.
    pub active: Option<String>,
    /// The hosts that can take over.
    pub standbys: Vec<String>,
    /// The other hosts that report a fault, each with its fault.
    pub faults: Vec<(String, String)>,
    /// The time of the last takeover, in milliseconds since 1970.
    pub last_takeover_ms: Option<i64>,
    /// The floating IP addresses.
    pub addresses: Vec<String>,
    /// Problems that do not stop the application, each with its remedy.
    pub warnings: Vec<(String, String)>,
    /// The time of the last takeover that no operator had requested, in milliseconds since 1970.
    pub last_failover_ms: Option<i64>,
    /// Why the lease last ended.
    pub reason: String,
    /// The writes about which the operator must decide before the next start.
    pub missing_writes: Option<MissingWrites>,
    /// The space that the directory uses.
    pub used_bytes: Option<u64>,
    /// The size limit of the directory.
    pub limit_bytes: Option<u64>,
}

/// Acknowledged writes that the cluster may lack.
#[derive(Clone, Debug, Default, Deserialize, Serialize)]
#[serde(default)]
pub struct MissingWrites {
    /// The host that has seen the writes; empty for the archive.
    pub host: String,
    /// The path of the host's copy, or the URL of the archive; empty if the host keeps no copy.
    pub source: String,
    /// The archive's restore point.
    pub txid: Option<u64>,
    /// If the writes are from a cluster that is not known to precede this one, when their term began.
    pub unrelated_since_ms: Option<i64>,
}

/// The applications of the cluster; empty without a leader.
pub fn list(cluster: &Cluster) -> Vec<Application> {
    from_leader(cluster, "applications")
        .and_then(|it| Vec::deserialize(it).ok())
        .unwrap_or_default()
}

fn from_leader<'a>(cluster: &'a Cluster, key: &str) -> Option<&'a Value> {
    cluster.leader()?.state.as_ref().ok()?.document.get(key)
}

pub(crate) fn problems(cluster: &Cluster) -> Vec<Problem> {
    let mut problems = Vec::new();
    let applications = list(cluster);
    let are_all_waiting = applications.iter().all(|it| it.state == "waiting");
    for application in applications {
        problems.extend(application.older_data(are_all_waiting));
        problems.extend(application.outage());
        problems.extend(application.risks());
    }
    problems.extend(from_leader(cluster, "directory_space_warning").and_then(Value::as_str).map(
        |warning| {
            let (what, advice) =
                warning.split_once("; ").unwrap_or((warning, "see rqctl app list"));
            Problem::new(what, advice).rated(Check::Disk, Severity::Warning)
        },
    ));
    problems
}

impl Application {
    fn subject(&self) -> String {
        match self.name.as_str() {
            "" => "the application of the exclusive mounts".to_owned(),
            name => format!("application {name}"),
        }
    }

    fn command(&self, verb: &str) -> String {
        format!("rqctl app {verb} {}", self.name).trim_end().to_owned()
    }

    fn host_command(&self) -> String {
        if self.name.is_empty() {
            "rqctl mount --exclusive".to_owned()
        } else {
            self.command("run")
        }
    }

    fn outage(&self) -> Option<Problem> {
        let start = format!(
            "start {} on a host, or check its log and password if it runs. If the application is no longer needed: {}",
            self.host_command(),
            self.command("forget")
        );
        let repair = "correct the cause; the host's log has the command's output".to_owned();
        let wait = "check again; if this lasts, read the log of its host".to_owned();
        let (what, advice, severity) = match self.state.as_str() {
            "running" | "disabled" | "forgotten" | "waiting" => return None,
            "starting" => {
                ("is starting", format!("{wait}, and try its health command there"), Severity::Note)
            }
            "stopping" => ("is stopping", wait, Severity::Note),
            "stopped" => ("is stopped", start, Severity::Warning),
            "restoring" => {
                let advice = format!(
                    "wait for the restore. If it was interrupted: {}",
                    self.command("start")
                );
                ("is stopped for a restore", advice, Severity::Warning)
            }
            "down" if self.standbys.is_empty() => ("runs nowhere", start, Severity::Critical),
            "down" => (
                "runs nowhere",
                "wait: a standby takes over when the lease ends".to_owned(),
                Severity::Critical,
            ),
            "restarting" => ("restarts in a loop", repair, Severity::Critical),
            _ => ("does not work", repair, Severity::Critical),
        };
        let separator = if self.cause.is_empty() { "" } else { ": " };
        let what = format!("{} {what}{separator}{}", self.subject(), self.cause);
        Some(Problem::new(what, advice).rated(Check::Health, severity))
    }

    /// A restore of the whole cluster is advised only if no other application can have continued.
    fn older_data(&self, are_all_waiting: bool) -> Option<Problem> {
        let MissingWrites { host, source, txid, unrelated_since_ms } =
            self.missing_writes.as_ref().filter(|_| self.state != "forgotten")?;
        let source = source.replace(char::is_control, "?");
        let restore = if self.name.is_empty() || are_all_waiting {
            command_line(&["rqctl", "restore", "run", &source])
        } else {
            command_line(&["rqctl", "app", "restore", &self.name, "--from", &source])
        };
        let first = if self.name.is_empty() { MOUNTS_FIRST } else { "" };
        let (place, remedy) = match txid {
            Some(txid) => (
                format!("the archive {source} has"),
                format!(
                    "{first}to take them back, except those that were not archived yet: {restore} --at tx{txid}"
                ),
            ),
            None if source.is_empty() => (
                format!("the host {host} has seen"),
                "hosts keep no copy, so restore a newer backup if there is one".to_owned(),
            ),
            None => (
                format!("the cache {source} on {host} may have"),
                format!("to take them back, on {host} with the administrator's profile: {restore}"),
            ),
        };
        let is_running = self.active.is_some() && !["down", "starting"].contains(&&*self.state);
        let state = if is_running { "runs, but will not start again" } else { "waits" };
        let caution = match (&self.active, unrelated_since_ms) {
            (Some(_), _) => "a restore discards any newer writes, so compare first; ",
            (None, Some(_)) => {
                "these writes are from another cluster and may be outdated, so compare first; "
            }
            (None, None) => "",
        };
        let what =
            format!("{} {state}, because {place} writes that the cluster lacks", self.subject());
        let advice = format!(
            "{caution}{remedy}. To continue without them: {} --accept-loss",
            self.command("start")
        );
        Some(Problem::new(what, advice).rated(Check::Health, Severity::Critical))
    }

    fn risks(&self) -> Vec<Problem> {
        let subject = self.subject();
        let fault = |(host, fault): &(String, String)| {
            Problem::new(
                format!("{host} is no standby for {subject}: {fault}"),
                format!("correct that on {host}"),
            )
        };
        let mut problems: Vec<_> = self.faults.iter().map(fault).collect();
        if self.state == "running" && self.standbys.is_empty() && problems.is_empty() {
            let advice = format!("run the same {} on another host", self.host_command());
            problems.push(Problem::new(format!("{subject} has no standby"), advice));
        }
        problems.extend(self.warnings.iter().map(|(what, advice)| {
            Problem::new(format!("{subject}: {what}"), advice.clone())
                .rated(Check::Health, Severity::Warning)
        }));
        if let Some((used, limit)) = self.used_bytes.zip(self.limit_bytes)
            && used >= limit / 100 * NEARLY_FULL_PERCENT
        {
            let what =
                format!("{subject} uses {} of its {}", friendly_bytes(used), friendly_bytes(limit));
            let size = used.max(limit).div_ceil(1_000_000) * 2;
            let advice =
                format!("delete files, or raise the limit: {} {size}MB", self.command("resize"));
            problems.push(Problem::new(what, advice).rated(Check::Disk, Severity::Warning));
        }
        problems
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_advised_restore_spares_other_applications_and_newer_caches() {
        let advice = |name: &str, are_all_waiting| {
            let missing = MissingWrites {
                source: "/a".to_owned(),
                txid: Some(7),
                ..MissingWrites::default()
            };
            let application = Application {
                name: name.to_owned(),
                missing_writes: Some(missing),
                ..Application::default()
            };
            application.older_data(are_all_waiting).unwrap().advice
        };
        assert!(advice("shop", true).contains("not archived yet: rqctl restore run /a --at tx7"));
        assert!(advice("shop", false).contains("rqctl app restore shop --from /a --at tx7"));
        assert!(advice("", true).starts_with(MOUNTS_FIRST));
    }
}
