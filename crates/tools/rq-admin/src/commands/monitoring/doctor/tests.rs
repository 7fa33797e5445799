//! Each check, on a cluster that differs from a flawless one in one respect.

use std::time::Duration;

use jiff::SignedDuration;
use rq_api::nodes::{Contact, Node};
use rq_health::{Member, MemberStatus, problems};
use serde_json::Value;

use super::*;

fn hours(hours: i64) -> Value {
    json!(Timestamp::now() + SignedDuration::from_hours(hours))
}

/// The `/status` of a node that passes every check.
fn flawless() -> Value {
    let tls = json!({ "enabled": "true", "client_auth": "RequireAndVerifyClientCert", "expires": hours(2000) });
    json!({
        "build": { "rq": env!("CARGO_PKG_VERSION") },
        "node": { "start_time": hours(-100) },
        "http": { "auth": "enabled", "bind_addr": "10.0.0.1:4001", "tls": tls, "users": { "digest": "a" } },
        "mux": { "tls": tls },
        "archive": { "url": "s3://b/p", "proof": { "time": hours(-90), "ended": hours(-1) } },
        "store": {
            "dir_free": 10_000_000_000_u64,
            "sqlite3": { "db_size": 1_000_000_000 },
            "db_conf": { "fk_constraints": false },
            "fsm_update_time": hours(-50),
        },
    })
}

/// The findings that are not `ok`, for `voters` nodes of which the first `changed` have these values in their status.
fn review(voters: usize, changed: usize, changes: &[(&str, Value)]) -> Vec<String> {
    let member = |index: usize| {
        let mut status = flawless();
        for (path, value) in changes.iter().filter(|_| index < changed) {
            *path.split('.').fold(&mut status, |part, key| &mut part[key]) = value.clone();
        }
        let (api_url, version, elapsed) = (String::new(), String::new(), Duration::ZERO);
        let contact = Contact::Reached { api_url, version, is_leader: index == 0, elapsed };
        let (id, address, warning) =
            ((index + 1).to_string(), format!("db{index}:4002"), String::new());
        let node = Node { id, address, is_voter: true, contact, warning };
        Member { node, error_codes: None, state: Ok(MemberStatus::read(&status)) }
    };
    let cluster = Cluster { members: (0..voters).map(member).collect() };
    let max_age = Duration::from_secs(26 * 3600);
    let args = Doctor { fail_on: Severity::Warning, max_age, backups: None, skip: Vec::new() };
    let findings = findings(&cluster, problems(&cluster), &args, Timestamp::now());
    let findings = findings.into_iter().filter(|finding| finding.severity != Severity::Ok);
    let line = |it: Problem| {
        assert!(!it.advice.is_empty(), "{it:?}");
        format!("{} {}: {}", name(&it.severity), name(&it.check), it.what)
    };
    findings.map(line).collect()
}

#[track_caller]
fn assert_only(findings: &[String], expected: &str) {
    assert!(matches!(findings, [only] if only.starts_with(expected)), "{expected}: {findings:?}");
}

#[test]
fn the_number_of_voters_is_rated() {
    assert_eq!(review(3, 0, &[]), [""; 0]);
    assert_only(&review(0, 0, &[]), "critical health: this node has not joined");
    assert_only(&review(1, 0, &[]), "warning voters: a single voter");
    assert_only(&review(2, 0, &[]), "warning voters: a two-voter");
    assert_only(&review(4, 0, &[]), "note voters: 4 voters tolerate 1 failure");
}

#[test]
fn only_a_broken_link_between_responding_voters_is_blamed() {
    let blames_link_to = |id: &str| {
        let links = json!({ "1": [{ "to": id, "traffic": "entries", "cause": "refused" }] });
        let path = "mux.broken_links".to_owned();
        review(3, 1, &[(&path, links)]).concat().contains("with their broken links")
    };
    assert!(blames_link_to("2"));
    assert!(!blames_link_to("9"));
}

#[test]
fn a_disk_without_space_for_a_copy_endangers_repairs_and_snapshots() {
    let findings = review(3, 1, &[("store.dir_free", json!(900_000_000))]);
    assert_only(&findings[..1], "critical disk: node 1 has 900 MB free, and a repair");
    assert_only(&findings[1..], "warning disk: node 1 could not catch up after an outage");
}

#[test]
fn a_flaw_of_one_node_is_one_finding() {
    for (path, value, expected) in [
        ("http.auth", json!("disabled"), "critical auth: clients need no password (on 1)"),
        ("history.limited_by_size", json!(true), "note disk: the size limit makes the history"),
        ("http.users.digest", json!("b"), "warning auth: the nodes have different users"),
        ("http.users.passwords_exposed", json!(true), "warning auth: the users file is world"),
        ("http.tls.enabled", json!("false"), "warning tls: clients connect without TLS"),
        ("mux.tls.client_auth", json!("NoClientCert"), "critical tls: anybody who can reach"),
        (
            "http.tls.expires",
            hours(20 * 24 + 1),
            "note certificates: the first certificate expires in 20",
        ),
        ("archive.behind_since", hours(-1), "critical backups: the archive fell behind 1h ago"),
        ("archive.url", json!("s3://other"), "warning backups: archiving to"),
        (
            "store.dir_free",
            json!(2_000_000_000),
            "warning disk: node 1 has 2.0 GB free, and a restore",
        ),
        (
            "build.rq",
            json!(rq_api::status::Release::PREVIOUS.to_string()),
            "warning versions: versions differ: ",
        ),
        (
            "store.db_conf.fk_constraints",
            json!(true),
            "warning settings: -fk differs: false on 2, 3; true on 1",
        ),
    ] {
        assert_only(&review(3, 1, &[(path, value)]), expected);
    }
}

#[test]
fn backups_must_be_recent_and_verified() {
    let backups = |made, verified: Option<i64>| {
        (
            "auto_backups",
            json!({ "last_upload_time": hours(made), "last_verified_time": verified.map(hours) }),
        )
    };
    let (no_archive, untested) = (|| ("archive", Value::Null), || ("archive.proof", json!({})));
    for (changes, expected) in [
        (
            vec![("archive.proof.ended", hours(-30))],
            "warning backups: the archive's last restore test",
        ),
        (vec![untested()], "warning backups: the archive has not passed"),
        (
            vec![untested(), ("node.start_time", hours(-1))],
            "note backups: the archive's first restore test is pending",
        ),
        (vec![no_archive()], "critical backups: there is no archive"),
        (vec![no_archive(), ("last_backup_time", hours(-2))], "note backups: there is no archive"),
        (vec![backups(-60, Some(-60))], "warning backups: the last automatic backup was 2d ago"),
        (vec![backups(-1, None)], "warning backups: automatic backups are not verified"),
    ] {
        assert_only(&review(3, 3, &changes), expected);
    }
    // Only an election has followed the backup.
    let indexes = [("auto_backups.last_index", json!("7")), ("store.last_change_index", json!(7))];
    assert_eq!(review(3, 3, &[&[backups(-60, Some(-60))], &indexes[..]].concat()), [""; 0]);
    // The database has not changed since.
    assert_eq!(review(3, 3, &[no_archive(), backups(-40, Some(-40))]), [""; 0]);
}

#[test]
fn the_settings_for_forming_must_describe_the_present_voters() {
    let forming = |expect: usize, hosts: &[u8]| {
        let join: Vec<_> = hosts.iter().map(|host| format!("db{host}:4002")).collect();
        ("setup.forming", json!({ "join": join, "bootstrap-expect": expect }))
    };
    for current in [forming(3, &[0, 1, 2]), forming(3, &[1, 2])] {
        assert_eq!(review(3, 1, &[current]), [""; 0]);
    }
    let lone_founder = [forming(0, &[]), ("last_backup_time", hours(-1))];
    assert_only(&review(1, 1, &lone_founder), "warning voters: a single voter");

    for outdated in [
        forming(3, &[0, 1, 9]),
        forming(3, &[0, 1, 2, 9]),
        forming(3, &[0, 1]),
        forming(0, &[1, 2]),
        forming(5, &[0, 1, 2]),
    ] {
        assert_eq!(review(3, 1, &[outdated.clone(), ("disco", json!({}))]), [""; 0]);
        assert_only(&review(3, 1, &[outdated]), "note voters: join and bootstrap-expect");
    }
}
