//! A cluster of the previous release is upgraded one node at a time.

use std::{fs, path::Path, process::Command, thread, time::Duration};

use rq_tests::{
    Node, Process, Request, binaries,
    cluster::{Cluster, NaiveLoad},
};
use serde_json::Value;

use super::{NEWEST_RULES, assert_archive_continues, assert_rows, start, start_with_flags};
use crate::releases::{Release, previous_rqd};

/// The pause between the restarts of a rolling upgrade.
const RESTART_INTERVAL: Duration = Duration::from_secs(1);

/// A member announces its apply rules within this time after its start.
pub(super) const ANNOUNCEMENT_DELAY: Duration = Duration::from_secs(7);

pub(super) fn rolling_upgrade_under_load(release: &Release) {
    let directory = release.data();
    let data = directory.path().join("three");
    let mut cluster = start(release, &data, &previous_rqd().unwrap());
    cluster.node(0).execute(NaiveLoad::SCHEMA);
    let load = NaiveLoad::new(cluster.http_addrs(), Duration::from_secs(20));
    let ((), seen) = load.during(|| {
        for member in 0..3 {
            thread::sleep(RESTART_INTERVAL);
            assert!(stored_rules(&cluster.directory(0)) < NEWEST_RULES, "{member} are upgraded");
            cluster.stop(member);
            cluster.node_mut(member).use_program(binaries::rqd());
            cluster.launch_again(member);
            cluster.wait_ready(member);
        }
        wait_for_the_switch(&cluster);
    });
    for (what, failed) in [("reads", &seen.failed_reads), ("writes", &seen.failed_writes)] {
        assert!(failed.is_empty(), "{} {what} failed: {failed:#?}", failed.len());
    }
    let logs = cluster.logs();
    assert!(!logs.contains("differs from that"), "{logs}");
    assert!(!logs.contains("installed in"), "nothing is copied: {logs}");
    assert!(seen.writes > 10, "only {} writes succeeded", seen.writes);
    let rows = cluster.node(0).value(NaiveLoad::COUNT).as_u64().unwrap();
    assert_eq!(rows, seen.writes, "rows of the acknowledged writes");

    // Crash recovery must handle logs that contain both old and new entries.
    for member in 0..3 {
        cluster.node_mut(member).kill();
    }
    for member in 0..3 {
        cluster.launch_again(member);
    }
    cluster.wait_all_ready();
    assert_eq!(cluster.node(0).value(NaiveLoad::COUNT), rows, "rows after all were killed");
    cluster.wait_settled();
    for member in 0..3 {
        assert_rows(release, cluster.node(member), &data.join("expected.json"));
    }
    assert_archive_continues(release, cluster.node(cluster.wait_leader()), &data);
    cluster.assert_equal_images();
}

/// Every node serves reads and writes among old and new members, also after a downgrade.
pub(super) fn mixed_versions_interoperate(release: &Release) {
    let directory = release.data();
    let data = directory.path().join("three");
    let (old, new) = (previous_rqd().unwrap(), binaries::rqd());
    let mut cluster = start(release, &data, &old);
    cluster.node(0).execute(r#"["CREATE TABLE mixed (x)"]"#);
    let mut rows = 0;
    for (restarted, program) in [(0, new), (1, new), (0, old.as_path())] {
        restart(&mut cluster, restarted, program, &[]);
        for node in (0..3).map(|member| cluster.node(member)) {
            node.execute(r#"["INSERT INTO mixed VALUES (random() || datetime('subsec'))"]"#);
            rows += 1;
            assert_eq!(node.value("SELECT count(*) FROM mixed"), rows);
            assert_rows(release, node, &data.join("expected.json"));
        }
    }
    // Only the second member is upgraded now.
    let members = cluster.node(1).get("/status?members&key=members").json();
    let statuses = members.as_object().unwrap();
    assert!(statuses.values().all(|status| status["error"].is_null()), "{members}");
    assert_archive_continues(release, cluster.node(cluster.wait_leader()), &data);
    cluster.assert_equal_images();
}

/// An error of the leader reaches the client of a follower that runs the other release.
pub(super) fn errors_cross_between_the_releases(release: &Release) {
    let directory = release.data();
    let old = previous_rqd().unwrap();
    let flags = ["-limit-write-steps=100000"];
    let mut cluster =
        start_with_flags(release.port + 10, &directory.path().join("three"), &old, &flags);
    cluster.node(0).execute(r#"["CREATE TABLE mixed (x UNIQUE)"]"#);
    let endless = "INSERT INTO mixed WITH n(i) AS (SELECT 1 UNION ALL SELECT i FROM n) SELECT count(*) FROM n";
    let future = r#"{"until": "2999-01-01T00:00:00Z"}"#;

    // The first member stays the leader. So it is old in the first round, and new in the second.
    for member in [1, 0] {
        restart(&mut cluster, member, binaries::rqd(), &flags);
        cluster.wait_settled();
        for node in (0..3).map(|member| cluster.node(member)) {
            for (path, body, status, code) in [
                ("/db/execute", serde_json::json!([endless]).to_string(), 200, "budget_exceeded"),
                (
                    "/db/execute",
                    serde_json::json!(["ATTACH 'a' AS a"]).to_string(),
                    200,
                    "not_authorized_statement",
                ),
                (
                    "/db/execute",
                    serde_json::json!(["INSERT INTO mixed VALUES (1), (1)"]).to_string(),
                    200,
                    "constraint_violation",
                ),
                ("/db/history/forget", future.to_owned(), 400, "invalid_request"),
            ] {
                let response = node.post(path, body);
                let expected = format!("{code}; outcome=not-done");
                assert_eq!(
                    (response.status, response.header("x-rq-error")),
                    (status, Some(&*expected))
                );
            }
        }
    }
}

pub(super) fn one_command_upgrades_the_cluster(release: &Release) {
    let directory = release.data();
    let mut cluster = start(release, &directory.path().join("three"), &previous_rqd().unwrap());
    let hosts = [0, 1, 2].map(|position| cluster.http_addr(position)).join(",");
    let rqctl = |line: &str| {
        let mut command = Command::new(binaries::rqctl());
        command.args(["--host", &hosts, "--yes"]).args(line.split(' '));
        command
    };
    // The stored cluster had a mount, whose lease would otherwise expire during the roll.
    cluster.wait("the lease has expired", || {
        let status = rqctl("status").output().unwrap().stdout;
        String::from_utf8_lossy(&status).contains("runs nowhere").then_some(())
    });
    let mut roll =
        Process::start_command(rqctl("node roll --settle 0 --accept settings -- echo {id}"));
    for turn in 0..3 {
        let id: usize = cluster.wait("the next command", || {
            roll.stderr().iter().filter_map(|line| line.parse().ok()).nth(turn)
        });
        upgrade(&mut cluster, id - 1);
    }
    assert!(roll.wait(Duration::from_secs(120)).success(), "{:?}", roll.stderr());
    wait_for_the_switch(&cluster);
}

/// Every member has announced the new rules once, but one runs the previous release again.
pub(super) fn a_downgraded_member_delays_the_new_rules(release: &Release) {
    let directory = release.data();
    let old = previous_rqd().unwrap();
    let mut cluster = start(release, &directory.path().join("three"), &old);
    upgrade(&mut cluster, 1);
    upgrade(&mut cluster, 2);
    restart(&mut cluster, 1, &old, &[]);
    upgrade(&mut cluster, 0);

    // The old member still applies what the new leader writes.
    thread::sleep(ANNOUNCEMENT_DELAY);
    assert!(!has_switched(cluster.node(0), &cluster.directory(0)));
    cluster.wait_settled();

    upgrade(&mut cluster, 1);
    wait_for_the_switch(&cluster);
    cluster.assert_equal_images();
}

/// The previous release cannot apply the new rules, so it must exit without touching the data.
pub(super) fn the_previous_release_refuses_the_new_rules(release: &Release) {
    let directory = release.data();
    let mut cluster = start(release, &directory.path().join("three"), binaries::rqd());
    wait_for_the_switch(&cluster);
    cluster.wait_settled();
    cluster.stop(1);

    let mut command = Command::new(previous_rqd().unwrap());
    command.args(["-http-addr", cluster.http_addr(1), "-raft-addr", cluster.raft_addr(1)]);
    command.args(cluster.node(1).flags()).arg(cluster.directory(1));
    let mut refusing = Process::start_command(command);
    let status = refusing.wait(Duration::from_secs(60));
    let log = refusing.stderr().join("\n");
    assert!(!status.success() && log.contains(&format!("rules {NEWEST_RULES}")), "{status}: {log}");

    // The attempt has not damaged the member.
    cluster.launch_again(1);
    cluster.wait_ready(1);
    cluster.assert_equal_images();
}

/// The cluster runs the previous release, but has kept the apply rules of an older one.
pub(super) fn an_incomplete_upgrade_is_finished_first(release: &Release) {
    let directory = release.data();
    let data = directory.path().join("three");
    let old = previous_rqd().unwrap();
    let mut cluster = start_with_flags(release.port + 10, &data, &old, &["-stay-compatible=0.11"]);

    // The upgraded node does not become ready, and says why. The others keep serving.
    replace_program(&mut cluster, 2, binaries::rqd(), &[]);
    let advice = "run 0.12 without -stay-compatible on all members first";
    cluster
        .wait("the node gives no advice", || cluster.node(2).log().contains(advice).then_some(()));
    assert_eq!(cluster.node(2).get("/readyz").status, 503);
    cluster.node(0).execute(r#"["CREATE TABLE meanwhile AS SELECT 1"]"#);

    // Follow the advice, and then upgrade.
    for member in [2, 1, 0] {
        restart(&mut cluster, member, &old, &[]);
    }
    cluster.wait("the upgrade to the previous release is incomplete", || {
        has_switched(cluster.node(0), &cluster.directory(0));
        (stored_rules(&cluster.directory(0)) == NEWEST_RULES - 1).then_some(())
    });
    for member in [2, 1, 0] {
        upgrade(&mut cluster, member);
    }
    wait_for_the_switch(&cluster);
    assert_eq!(cluster.node(2).value("SELECT count(*) FROM meanwhile"), 1);
    assert_rows(release, cluster.node(2), &data.join("expected.json"));
    cluster.assert_equal_images();
}

/// Writes through a node, and returns whether its database then has the newest apply rules.
pub(super) fn has_switched(node: &Node, directory: &Path) -> bool {
    node.execute(r#"["CREATE TABLE IF NOT EXISTS switch (x)"]"#);
    stored_rules(directory) == NEWEST_RULES
}

pub(super) fn wait_for_the_switch(cluster: &Cluster) {
    cluster.wait("all nodes are upgraded, but the old rules are in force", || {
        has_switched(cluster.node(0), &cluster.directory(0)).then_some(())
    });
}

/// The apply rules with which the database in a node's directory was last written.
fn stored_rules(directory: &Path) -> u64 {
    let metadata = fs::read(directory.join("raft/database.json")).unwrap();
    let metadata: Value = serde_json::from_slice(&metadata).unwrap();
    metadata["stretches"].as_array().unwrap().last().unwrap()["rules"].as_u64().unwrap()
}

/// Starts a member with the given binary. Without `-join`, a node sends no join request at startup.
fn replace_program(cluster: &mut Cluster, member: usize, program: &Path, more: &[&str]) {
    cluster.stop(member);
    let mut flags = cluster.node(member).flags().to_vec();
    let replaced = ["-join", "-bootstrap-expect", "-check-interval", "-stay-compatible"];
    flags.retain(|flag| !replaced.iter().any(|name| flag.starts_with(name)));
    flags.extend(more.iter().map(|flag| (*flag).to_owned()));
    cluster.node_mut(member).reconfigure(None, &flags);
    cluster.node_mut(member).use_program(program);
    cluster.launch_again(member);
}

/// Like [`replace_program`], and waits until the member is ready.
pub(super) fn relaunch(cluster: &mut Cluster, member: usize, program: &Path, more: &[&str]) {
    replace_program(cluster, member, program, more);
    cluster.wait_ready(member);
}

/// Like [`relaunch`], and makes the first member the leader.
pub(super) fn restart(cluster: &mut Cluster, member: usize, program: &Path, more: &[&str]) {
    relaunch(cluster, member, program, more);
    let transfer = Request::post("/leader?wait=true", r#"{"id":"1"}"#)
        .header("content-type", "application/json");
    cluster.wait("the first node does not lead", || {
        let leader = cluster.leader()?;
        (leader != 0).then(|| cluster.node(leader).request(&transfer));
        (leader == 0).then_some(())
    });
}

pub(super) fn upgrade(cluster: &mut Cluster, member: usize) {
    restart(cluster, member, binaries::rqd(), &["-check-interval=200ms"]);
}
