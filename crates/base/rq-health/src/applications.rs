//! The applications that the leader reports, and their problems.

use rq_api::status::friendly_bytes;
use rq_mount_protocol::MissingWrites;
pub use rq_mount_protocol::{ApplicationState, ApplicationStatus};
use rq_text::command_line;

use crate::{Check, Cluster, Problem, Severity};

/// A directory is reported when it uses this many percent of its size limit.
const NEARLY_FULL_PERCENT: u64 = 90;

/// Precedes the advice to restore an archive, because a restore also decides against the caches.
const MOUNTS_FIRST: &str =
    "start the mounts and check again, because a cache may be newer. Otherwise, ";

/// The applications of the cluster; empty without a leader.
pub fn list(cluster: &Cluster) -> Vec<ApplicationStatus> {
    cluster.leader_details().and_then(|details| details.applications.clone()).unwrap_or_default()
}

/// The subcommand of `rqctl app` that makes a machine like this one a host: `enable` under systemd, and otherwise `run`.
pub fn host_subcommand() -> &'static str {
    if std::path::Path::new("/run/systemd/system").exists() { "enable" } else { "run" }
}

pub(crate) fn problems(cluster: &Cluster) -> Vec<Problem> {
    let mut problems = Vec::new();
    let applications = list(cluster);
    let are_all_waiting = applications.iter().all(|it| it.state == ApplicationState::Waiting);
    for application in applications {
        problems.extend(older_data(&application, are_all_waiting));
        problems.extend(outage(&application));
        problems.extend(risks(&application));
    }
    if let Some(warning) =
        cluster.leader_details().and_then(|it| it.directory_space_warning.as_ref())
    {
        let (what, advice) = warning.split_once("; ").unwrap_or((warning, "see rqctl app list"));
        problems.push(Problem::new(what, advice).rated(Check::Disk, Severity::Warning));
    }
    problems
}

fn subject(application: &ApplicationStatus) -> String {
    match application.name.as_str() {
        "" => "the application of the exclusive mounts".to_owned(),
        name => format!("application {name}"),
    }
}

fn command(application: &ApplicationStatus, verb: &str) -> String {
    format!("rqctl app {verb} {}", application.name).trim_end().to_owned()
}

fn host_command(application: &ApplicationStatus) -> String {
    if application.name.is_empty() {
        "rqctl mount --exclusive".to_owned()
    } else {
        command(application, host_subcommand())
    }
}

fn outage(application: &ApplicationStatus) -> Option<Problem> {
    let start = format!(
        "start {} on a host, or check its log and password if it runs. If the application is no longer needed: {}",
        host_command(application),
        command(application, "forget")
    );
    let repair = "correct the cause; the host's log has the command's output".to_owned();
    let wait = "check again; if this lasts, read the log of its host".to_owned();
    let (what, advice, severity) = match application.state {
        ApplicationState::Running
        | ApplicationState::Disabled
        | ApplicationState::Forgotten
        | ApplicationState::Waiting => return None,
        ApplicationState::Starting => {
            ("is starting", format!("{wait}, and try its health command there"), Severity::Note)
        }
        ApplicationState::Stopping => ("is stopping", wait, Severity::Note),
        ApplicationState::Stopped => ("is stopped", start, Severity::Warning),
        ApplicationState::Restoring => {
            let advice =
                "wait for the restore. If it was interrupted, the application resumes after 20 s";
            ("is stopped for a restore", advice.to_owned(), Severity::Warning)
        }
        ApplicationState::Down if application.standbys.is_empty() => {
            ("runs nowhere", start, Severity::Critical)
        }
        ApplicationState::Down => (
            "runs nowhere",
            "wait: a standby takes over when the lease ends".to_owned(),
            Severity::Critical,
        ),
        ApplicationState::Restarting => ("restarts in a loop", repair, Severity::Critical),
        ApplicationState::Failing | ApplicationState::Unknown => {
            ("does not work", repair, Severity::Critical)
        }
    };
    let separator = if application.cause.is_empty() { "" } else { ": " };
    let what = format!("{} {what}{separator}{}", subject(application), application.cause);
    Some(Problem::new(what, advice).rated(Check::Health, severity))
}

/// A restore of the whole cluster is advised only if no other application can have continued.
fn older_data(application: &ApplicationStatus, are_all_waiting: bool) -> Option<Problem> {
    let MissingWrites { host, source, txid, unrelated_since_ms, .. } = application
        .missing_writes
        .as_ref()
        .filter(|_| application.state != ApplicationState::Forgotten)?;
    let source = source.replace(char::is_control, "?");
    let restore = if application.name.is_empty() || are_all_waiting {
        command_line(&["rqctl", "restore", "run", &source])
    } else {
        command_line(&["rqctl", "app", "restore", &application.name, "--from", &source])
    };
    let first = if application.name.is_empty() { MOUNTS_FIRST } else { "" };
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
    let is_running = application.active.is_some()
        && ![ApplicationState::Down, ApplicationState::Starting].contains(&application.state);
    let state = if is_running { "runs, but will not start again" } else { "waits" };
    let caution = match (&application.active, unrelated_since_ms) {
        (Some(_), _) => "a restore discards any newer writes, so compare first; ",
        (None, Some(_)) => {
            "these writes are from another cluster and may be outdated, so compare first; "
        }
        (None, None) => "",
    };
    let what =
        format!("{} {state}, because {place} writes that the cluster lacks", subject(application));
    let advice = format!(
        "{caution}{remedy}. To continue without them: {} --accept-loss",
        command(application, "start")
    );
    Some(Problem::new(what, advice).rated(Check::Health, Severity::Critical))
}

fn risks(application: &ApplicationStatus) -> Vec<Problem> {
    let subject = subject(application);
    let fault = |(host, fault): &(String, String)| {
        Problem::new(
            format!("{host} is no standby for {subject}: {fault}"),
            format!("correct that on {host}"),
        )
    };
    let mut problems: Vec<_> = application.faults.iter().map(fault).collect();
    if application.state == ApplicationState::Running
        && application.standbys.is_empty()
        && problems.is_empty()
    {
        let advice = format!("run the same {} on another host", host_command(application));
        problems.push(Problem::new(format!("{subject} has no standby"), advice));
    }
    problems.extend(application.warnings.iter().map(|(what, advice)| {
        Problem::new(format!("{subject}: {what}"), advice.clone())
            .rated(Check::Health, Severity::Warning)
    }));
    if let Some((used, limit)) = application.used_bytes.zip(application.limit_bytes)
        && used >= limit / 100 * NEARLY_FULL_PERCENT
    {
        let what =
            format!("{subject} uses {} of its {}", friendly_bytes(used), friendly_bytes(limit));
        let size = used.max(limit).div_ceil(1_000_000) * 2;
        let advice = format!(
            "delete files, or raise the limit: {} {size}MB",
            command(application, "resize")
        );
        problems.push(Problem::new(what, advice).rated(Check::Disk, Severity::Warning));
    }
    problems
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_state_of_a_later_release_is_an_outage() {
        let reported = serde_json::json!({ "name": "shop", "state": "migrating" });
        let application: ApplicationStatus = serde_json::from_value(reported).unwrap();
        assert_eq!(application.state.to_string(), "unknown");
        assert_eq!(outage(&application).unwrap().what, "application shop does not work");
    }

    #[test]
    fn the_advised_restore_spares_other_applications_and_newer_caches() {
        let advice = |name: &str, are_all_waiting| {
            let missing = MissingWrites {
                source: "/a".to_owned(),
                txid: Some(7),
                ..MissingWrites::default()
            };
            let application = ApplicationStatus {
                name: name.to_owned(),
                missing_writes: Some(missing),
                ..ApplicationStatus::default()
            };
            older_data(&application, are_all_waiting).unwrap().advice
        };
        assert!(advice("shop", true).contains("not archived yet: rqctl restore run /a --at tx7"));
        assert!(advice("shop", false).contains("rqctl app restore shop --from /a --at tx7"));
        assert!(advice("", true).starts_with(MOUNTS_FIRST));
    }
}
