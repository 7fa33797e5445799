//! The checks that only `doctor` makes. Each returns its findings, or one of severity [`Severity::Ok`] that says what it saw.

use std::{collections::BTreeMap, time::Duration};

use jiff::Timestamp;
use rq_api::{
    duration::GoDuration,
    status::{VERIFIES_CLIENTS, friendly_bytes},
};
use rq_health::{
    Check, Cluster, FreePages, MemberStatus, Problem, Severity, details::Setup, latency,
};
use rq_text::counted;
use serde_json::json;

use crate::commands::{members::forming, monitoring::status::age};

/// The free space below which a node refuses writes, unless `-limit-free-space` is changed.
const FREE_BYTES_MIN: u64 = 64 << 20;

/// The number of days before its expiry from which a certificate gets a note.
const NOTICE_DAYS: i64 = 30;

/// Reads the value of a flag from a node's status.
type FlagReader = fn(&MemberStatus) -> Option<String>;

/// The flags that should be the same on all nodes. The verdict compares those that must be.
const SETTINGS: [(&str, FlagReader); 9] = [
    ("fk", |it| Some(it.document.store.as_ref()?.db_conf.fk_constraints.to_string())),
    ("extensions-path", |it| Some(json!(it.document.extensions.as_ref()?.names).to_string())),
    ("raft-heartbeat-timeout", |it| it.details.store.as_ref()?.heartbeat_timeout.clone()),
    ("raft-election-timeout", |it| it.details.store.as_ref()?.election_timeout.clone()),
    ("raft-reap-node-timeout", |it| it.details.store.as_ref()?.reap_timeout.clone()),
    ("raft-reap-read-only-node-timeout", |it| {
        it.details.store.as_ref()?.reap_read_only_timeout.clone()
    }),
    ("auto-vacuum-int", |it| it.details.store.as_ref()?.auto_vacuum.interval.clone()),
    ("auto-optimize-int", |it| it.details.store.as_ref()?.auto_optimize.interval.clone()),
    ("cdc-config", |it| Some(it.details.store.as_ref()?.cdc.enabled?.to_string())),
];

/// The members that reported their status, by node ID.
struct Reports<'a>(Vec<(&'a str, &'a MemberStatus)>);

impl Reports<'_> {
    /// A finding for the nodes that `applies` selects, if there are any.
    fn finding(
        &self,
        applies: impl Fn(&MemberStatus) -> bool,
        problem: Problem,
    ) -> Option<Problem> {
        let nodes: Vec<_> =
            self.0.iter().filter(|(_, it)| applies(it)).map(|(id, _)| *id).collect();
        let what = format!("{} (on {})", problem.what, nodes.join(", "));
        (!nodes.is_empty()).then_some(Problem { what, ..problem })
    }

    /// The latest of the times that `time` reads. Nodes report a zero time for "never".
    fn latest(&self, time: fn(&MemberStatus) -> Option<Timestamp>) -> Option<Timestamp> {
        let times = self.0.iter().filter_map(|(_, state)| time(state));
        times.filter(|at| *at > Timestamp::UNIX_EPOCH).max()
    }

    /// Lists each value with its nodes, if there is more than one.
    fn differences(&self, value: impl Fn(&MemberStatus) -> String) -> Option<String> {
        let mut groups = BTreeMap::<_, Vec<_>>::new();
        for (id, state) in &self.0 {
            groups.entry(value(state)).or_default().push(*id);
        }
        let parts = groups.iter().map(|(value, nodes)| format!("{value} on {}", nodes.join(", ")));
        (groups.len() > 1).then(|| parts.collect::<Vec<_>>().join("; "))
    }
}

/// Runs all checks. `max_age` limits the age of backups and restore tests.
pub(super) fn review(cluster: &Cluster, max_age: Duration, now: Timestamp) -> Vec<Problem> {
    let members = cluster.members.iter();
    let states = members.filter_map(|it| Some((it.node.id.as_str(), it.state.as_ref().ok()?)));
    let reports = Reports(states.collect());
    // `status` reports a node that has not joined a cluster yet.
    let mut findings = if cluster.members.is_empty() { Vec::new() } else { vec![voters(cluster)] };
    findings.extend(
        cluster
            .leader()
            .map(|leader| passed(Check::Health, format!("node {} is the leader", leader.node.id))),
    );
    // Without any status, nothing more is known to be right.
    if !reports.0.is_empty() {
        findings.extend(forming::review(cluster));
        findings.extend(authentication(&reports));
        findings.extend(encryption(&reports));
        findings.extend(certificates(&reports, now));
        findings.extend(backups(&reports, AgeLimit { now, max_age }));
        findings.extend(disk(&reports));
        findings.extend(FreePages::of(cluster).map(free_pages));
        findings.extend(history(&reports));
        findings.extend(network(cluster));
        findings.extend(uniformity(&reports));
    }
    findings
}

/// Reports a profile that could not find the archive once the cluster is lost.
pub(super) fn profile_without_store(
    cluster: &Cluster,
    settings: &rq_terminal::settings::Settings,
) -> Option<Problem> {
    let profile = settings.profile.as_deref().filter(|_| settings.store.is_none())?;
    let archive = cluster.leader()?.state.as_ref().ok()?.archive.as_ref()?;
    let advice =
        rq_text::command_line(&["rqctl", "profile", "set", profile, "--store", &archive.url]);
    Some(about_backups(
        format!("profile {profile} does not know where the archive is"),
        &advice,
        Severity::Note,
    ))
}

fn passed(check: Check, what: impl Into<String>) -> Problem {
    Problem::new(what, "").rated(check, Severity::Ok)
}

/// Notes a history that its size limit makes shorter than `-history-keep`.
fn history(reports: &Reports<'_>) -> Option<Problem> {
    let is_limited =
        |state: &MemberStatus| state.details.history.as_ref().is_some_and(|it| it.limited_by_size);
    let limited = reports.0.iter().filter(|(_, state)| is_limited(state));
    let reach = match limited.filter_map(|(_, state)| state.details.history.as_ref()?.oldest).min()
    {
        Some(oldest) => format!("its oldest write was {}", age(oldest)),
        None => "it is empty".to_owned(),
    };
    let problem = Problem::new(
        format!("the size limit makes the history shorter than -history-keep: {reach}"),
        "to undo older writes, raise -limit-history-bytes; the history also takes at most a tenth \
         of the disk, and half of the free space",
    );
    reports.finding(is_limited, problem.rated(Check::Disk, Severity::Note))
}

fn voters(cluster: &Cluster) -> Problem {
    let count = cluster.votes(None).voters;
    let tolerated = counted(count.saturating_sub(1) / 2, "failure");
    match count {
        0..=1 => {
            let advice = "add two more voters: rqctl init --add HOST HOST, or rqctl node add ID";
            Problem::new("a single voter cannot tolerate a failure", advice)
                .rated(Check::Voters, Severity::Warning)
        }
        3.. if has_broken_link_between_voters(cluster) => {
            let tolerated = counted(cluster.tolerated_failures(), "failure");
            let what = format!("with their broken links, {count} voters tolerate {tolerated}");
            Problem::new(what, "correct the problems that rqctl status reports")
                .rated(Check::Voters, Severity::Note)
        }
        // `status` reports two voters.
        4.. if count.is_multiple_of(2) => {
            let what = format!("{count} voters tolerate {tolerated}, no more than {}", count - 1);
            Problem::new(what, "add a voter, or make one a read replica: rqctl node demote ID")
                .rated(Check::Voters, Severity::Note)
        }
        _ => passed(Check::Voters, format!("{count} voters tolerate {tolerated}")),
    }
}

/// Only voters that respond count, because every link to a stopped node is broken.
fn has_broken_link_between_voters(cluster: &Cluster) -> bool {
    let voters =
        cluster.members.iter().filter(|member| member.node.is_voter && member.state.is_ok());
    let ids: Vec<_> = voters.map(|member| member.node.id.as_str()).collect();
    rq_health::links::Links::of(cluster).broken_among(&ids).is_some()
}

/// Critical if other machines can reach the address that `bind_address` reads on some node, otherwise a warning.
fn exposure(reports: &Reports<'_>, bind_address: fn(&MemberStatus) -> Option<&String>) -> Severity {
    let address = |state| bind_address(state)?.parse::<std::net::SocketAddr>().ok();
    let is_local =
        reports.0.iter().all(|(_, it)| address(it).is_some_and(|it| it.ip().is_loopback()));
    if is_local { Severity::Warning } else { Severity::Critical }
}

fn authentication(reports: &Reports<'_>) -> Vec<Problem> {
    let open = Problem::new(
        "clients need no password",
        "create users with rqctl user add, and set -auth on every node",
    );
    let exposed = Problem::new(
        "the users file is world-readable and holds plain passwords",
        "hash them with rqctl user passwd, or restrict the file with chmod 600",
    );
    let findings = [
        reports.finding(
            |state| state.document.http.auth != "enabled",
            open.rated(
                Check::Auth,
                exposure(reports, |it| it.details.http.as_ref()?.bind_addr.as_ref()),
            ),
        ),
        reports.finding(
            |state| state.details.users().is_some_and(|users| users.passwords_exposed),
            exposed.rated(Check::Auth, Severity::Warning),
        ),
        Some(passed(Check::Auth, "every node requires authentication")),
    ];
    findings.into_iter().flatten().collect()
}

fn encryption(reports: &Reports<'_>) -> Vec<Problem> {
    let plain_http = Problem::new(
        "clients connect without TLS",
        "issue certificates with rqctl tls issue, and set -http-cert and -http-key",
    );
    let plain_raft = Problem::new(
        "nodes connect to each other without TLS",
        "set -node-cert, -node-key, -node-ca-cert and -node-verify-client",
    );
    let anonymous = Problem::new(
        "anybody who can reach the Raft port can impersonate a node",
        "set -node-verify-client, or adopt -cluster-secret-file in three restarts: rqctl manual security",
    );
    let has_peers = reports.0.len() > 1;
    let verifies = |state: &MemberStatus| {
        state.document.mux.as_ref().is_some_and(|mux| {
            mux.secret || mux.tls.as_ref().is_some_and(|tls| tls.client_auth == VERIFIES_CLIENTS)
        })
    };
    let findings = [
        reports.finding(
            |state| state.document.http.tls.enabled != "true",
            plain_http.rated(Check::Tls, Severity::Warning),
        ),
        reports.finding(
            |state| has_peers && state.document.mux.as_ref().is_none_or(|mux| mux.tls.is_none()),
            plain_raft.rated(Check::Tls, Severity::Warning),
        ),
        reports.finding(
            |state| !verifies(state),
            anonymous.rated(
                Check::Tls,
                exposure(reports, |it| it.details.mux.as_ref()?.bind_addr.as_ref()),
            ),
        ),
        Some(passed(Check::Tls, "traffic is encrypted, and nodes authenticate each other")),
    ];
    findings.into_iter().flatten().collect()
}

/// `status` reports the certificates that expire within days.
fn certificates(reports: &Reports<'_>, now: Timestamp) -> Option<Problem> {
    let ends = reports
        .0
        .iter()
        .flat_map(|(_, state)| [state.document.http.tls.expires, state.internode_expiry]);
    let days = ends.flatten().min()?.duration_since(now).as_hours() / 24;
    let what = format!("the first certificate expires in {}", counted(days, "day"));
    if (i64::from(rq_health::certificates::EXPIRY_DAYS)..NOTICE_DAYS).contains(&days) {
        let advice = "renew it: rqctl runbook certificates";
        return Some(Problem::new(what, advice).rated(Check::Certificates, Severity::Note));
    }
    Some(passed(Check::Certificates, what))
}

/// The clock and the limit by which the age of backups is judged.
#[derive(Clone, Copy)]
struct AgeLimit {
    now: Timestamp,
    max_age: Duration,
}

impl AgeLimit {
    fn is_exceeded(self, at: Timestamp) -> bool {
        Duration::try_from(self.now.duration_since(at)).is_ok_and(|age| age > self.max_age)
    }

    /// The severity of something that has not happened yet: it is overdue only if the nodes have run for long enough.
    fn pending(self, reports: &Reports<'_>) -> Severity {
        let is_overdue = reports
            .latest(|it| it.details.node.as_ref()?.start_time.as_ref()?.parse().ok())
            .is_some_and(|at| self.is_exceeded(at));
        if is_overdue { Severity::Warning } else { Severity::Note }
    }
}

fn about_backups(what: impl Into<String>, advice: &str, severity: Severity) -> Problem {
    Problem::new(what, advice).rated(Check::Backups, severity)
}

/// Checks the archive and the automatic backups, or else backups that clients have taken.
fn backups(reports: &Reports<'_>, limit: AgeLimit) -> Vec<Problem> {
    let mut findings = archive(reports, limit);
    if reports.0.iter().any(|(_, state)| state.makes_backups) {
        findings.push(automatic_backups(reports, limit));
    }
    if findings.is_empty() {
        let advice =
            "set -archive URL on every node, for point-in-time recovery; or: rqctl manual backups";
        findings.push(match reports.latest(|it| it.details.last_backup_time) {
            Some(at) if !limit.is_exceeded(at) => {
                let what = format!("there is no archive; a client took a backup {}", age(at));
                about_backups(what, advice, Severity::Note)
            }
            _ => {
                let what = "there is no archive, and no recent backup is known";
                about_backups(what, advice, Severity::Critical)
            }
        });
    }
    findings
}

fn archive(reports: &Reports<'_>, limit: AgeLimit) -> Vec<Problem> {
    let archives = || reports.0.iter().filter_map(|(_, state)| state.archive.as_ref());
    let Some(archive) = archives().next() else { return Vec::new() };
    let lacks_space = archives().any(|archive| archive.checksums_verified.is_some());
    let remedy = if lacks_space {
        "only its checksums are compared, so free disk space for a copy of the database on one node"
            .to_owned()
    } else {
        format!("set -archive-proof-interval below {}", GoDuration::from(limit.max_age))
    };
    let url = rq_text::command_line(&[&archive.url]);
    let advice = format!("{remedy}; to test it now: rqctl backup drill {url}");
    let mut tested = reports.latest(|it| it.archive.as_ref()?.proved);
    if !lacks_space {
        tested = tested.and(reports.latest(|it| it.details.archive.as_ref()?.proof.ended));
    }
    let mut findings = vec![match tested {
        None if !lacks_space && limit.pending(reports) == Severity::Note => {
            let what = "the archive's first restore test is pending";
            about_backups(what, "check again later: it runs automatically", Severity::Note)
        }
        None => {
            let what = "the archive has not passed a restore test yet";
            about_backups(what, &advice, Severity::Warning)
        }
        Some(at) => {
            let what = format!("the archive's last restore test was {}", age(at));
            if limit.is_exceeded(at) {
                about_backups(what, &advice, Severity::Warning)
            } else {
                passed(Check::Backups, what)
            }
        }
    }];
    let encrypts: fn(&Setup) -> Option<bool> = |setup| setup.encrypt_to;
    let restores: fn(&Setup) -> Option<bool> = |setup| setup.restore_from;
    for (is_set, what, advice) in [
        (encrypts, "the archive is not encrypted", "see rqctl manual encryption"),
        (
            restores,
            "after losing all disks, the cluster would wait for a manual restore",
            "set -restore-from to the archive's URL on every node",
        ),
    ] {
        let is_unset = |state: &MemberStatus| {
            state.details.setup.as_ref().and_then(is_set) == Some(false) && state.archive.is_some()
        };
        findings.extend(reports.finding(is_unset, about_backups(what, advice, Severity::Note)));
    }
    let is_only_copy = reports
        .latest(|it| it.details.last_backup_time)
        .is_none_or(|at| limit.is_exceeded(at))
        && reports.0.iter().all(|(_, state)| !state.makes_backups && state.details.setup.is_some());
    if is_only_copy && limit.pending(reports) == Severity::Warning {
        findings.push(about_backups(
            "no recent backup exists beside the archive",
            "rqctl manual backups",
            Severity::Note,
        ));
    }
    let behind = archives().filter_map(|archive| archive.behind_since).min();
    if let Some(since) = behind.filter(|since| limit.now.duration_since(*since).as_mins() >= 1) {
        let what =
            format!("the archive fell behind {}: later writes have no restore point", age(since));
        let advice = "test the store with rqctl store check on the leader's machine";
        findings.push(about_backups(what, advice, Severity::Critical));
    }
    findings
}

/// Whether the last automatic backup that a member knows has all of its changes.
fn has_current_backup(state: &MemberStatus) -> bool {
    let backups = state.details.auto_backups.as_ref();
    let covered = backups.and_then(|backups| backups.last_index.as_ref()?.parse::<u64>().ok());
    covered.zip(state.details.last_change_index()).is_some_and(|(covered, last)| covered >= last)
}

fn automatic_backups(reports: &Reports<'_>, limit: AgeLimit) -> Problem {
    // An unchanged database is not backed up again.
    let changed = reports.latest(|it| it.details.store.as_ref()?.fsm_update_time);
    // An election applies an entry too, but changes nothing.
    let is_current = reports.0.iter().any(|(_, state)| has_current_backup(state));
    let is_stale =
        |at| limit.is_exceeded(at) && !is_current && changed.is_none_or(|changed| changed > at);
    let made = reports.0.iter().filter_map(|(_, state)| state.backup_at).max();
    let verified = reports.0.iter().filter_map(|(_, state)| state.verified_at).max();
    match (made, verified) {
        (None, _) => {
            let what = "no automatic backup has been made yet";
            about_backups(
                what,
                "wait for the interval of -auto-backup; an empty database is not backed up",
                limit.pending(reports),
            )
        }
        (Some(at), _) if is_stale(at) => {
            let advice = "shorten the interval of -auto-backup, or correct the failure that rqctl status reports";
            about_backups(
                format!("the last automatic backup was {}", age(at)),
                advice,
                Severity::Warning,
            )
        }
        (_, Some(at)) if !is_stale(at) => {
            passed(Check::Backups, format!("the last verified backup was {}", age(at)))
        }
        _ => {
            let advice = "set verify to true in -auto-backup";
            about_backups("automatic backups are not verified", advice, Severity::Warning)
        }
    }
}

/// A repair needs the size of the database, and a load three times that on the node that receives it.
fn disk(reports: &Reports<'_>) -> Vec<Problem> {
    let mut findings = Vec::new();
    for (id, state) in &reports.0 {
        let Some(free) = state.free_bytes else { continue };
        let needed = |copies: u64| {
            state.database_bytes.saturating_mul(copies).saturating_add(FREE_BYTES_MIN)
        };
        let needs = [
            ("a repair or a restore test", needed(1), Severity::Critical),
            ("a restore or load", needed(3), Severity::Warning),
        ];
        if let Some((task, bytes, severity)) = needs.into_iter().find(|(_, bytes, _)| free < *bytes)
        {
            let (free, bytes) = (friendly_bytes(free), friendly_bytes(bytes));
            let what = format!("node {id} has {free} free, and {task} needs {bytes}");
            let advice = "enlarge its disk or free space: rqctl runbook full-disk";
            findings.push(Problem::new(what, advice).rated(Check::Disk, severity));
        }
    }
    for (file_system, other_remedy) in [
        (
            "btrfs",
            ". Or give the node a new, empty data directory after chattr +C, which turns off btrfs's checksums there",
        ),
        ("ZFS", ", or reserve that much in an empty dataset"),
    ] {
        let what = format!(
            "deleting rows needs free space on {file_system}, so a purge may fail on a full disk"
        );
        let advice = format!(
            "keep a file of random data as large as the database on that disk, to delete before a purge{other_remedy}"
        );
        let note = Problem::new(what, advice).rated(Check::Disk, Severity::Note);
        let is_used =
            |state: &MemberStatus| state.disk.copy_on_write.as_deref() == Some(file_system);
        findings.extend(reports.finding(is_used, note));
    }
    let least = reports.0.iter().filter_map(|(_, state)| state.free_bytes).min();
    findings.extend(least.map(|free| {
        passed(
            Check::Disk,
            format!("at least {} free, enough for a backup and a load", friendly_bytes(free)),
        )
    }));
    findings
}

fn free_pages(free: FreePages) -> Problem {
    if free.is_worth_shrinking() {
        let advice = "to return that space to the disk: rqctl shrink";
        Problem::new(free.to_string(), advice).rated(Check::Disk, Severity::Note)
    } else {
        passed(Check::Disk, free.to_string())
    }
}

/// `status` reports the measurements that exceed their limits.
fn network(cluster: &Cluster) -> Vec<Problem> {
    let measured = || cluster.members.iter().filter_map(|member| latency::of(cluster, member));
    let rtt = measured().map(|it| it.rtt).reduce(f64::max).map(|seconds| {
        passed(Check::Latency, format!("round-trip times are at most {:.1} ms", seconds * 1000.0))
    });
    let skew =
        measured().filter_map(|it| Some(it.clock_skew?.abs())).reduce(f64::max).map(|seconds| {
            passed(Check::Clocks, format!("clocks differ by at most {:.0} ms", seconds * 1000.0))
        });
    rtt.into_iter().chain(skew).collect()
}

fn uniformity(reports: &Reports<'_>) -> Vec<Problem> {
    let mut findings = vec![match reports.differences(|state| state.version.clone()) {
        Some(versions) => Problem::new(
            format!("versions differ: {versions}"),
            "finish the upgrade: rqctl runbook upgrade",
        )
        .rated(Check::Versions, Severity::Warning),
        None => passed(Check::Versions, format!("all nodes run {}", reports.0[0].1.version)),
    }];
    for (flag, read) in SETTINGS {
        let value = |state: &MemberStatus| read(state).unwrap_or_else(|| "unset".to_owned());
        findings.extend(reports.differences(value).map(|values| {
            let advice = format!(
                "give all nodes the same -{flag}; rqd -print-config shows a node's settings"
            );
            Problem::new(format!("-{flag} differs: {values}"), advice)
                .rated(Check::Settings, Severity::Warning)
        }));
    }
    findings.push(passed(Check::Settings, "the nodes' settings agree"));
    findings
}
