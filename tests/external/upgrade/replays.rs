//! Stored log entries of every release are applied again, and members start at different times.
//!
//! The stored nodes have applied their whole logs. A node without its WAL, as after a power cut,
//! has not. Nor has a node that joins.

use std::{fs, path::Path};

use rq_tests::{Node, binaries, cluster::Cluster};

use super::{address, assert_recorded_results, assert_rows, launch, prepare};
use crate::releases::Release;

const FREQUENT_CHECKS: &str = "-check-interval=200ms";

fn remove_wal(node_directory: &Path) {
    fs::remove_file(node_directory.join("db.sqlite-wal")).unwrap();
}

pub(super) fn a_single_node_replays_its_log(release: &Release) {
    let directory = release.data();
    let data = directory.path().join("single");
    remove_wal(&data.join("node-1"));

    let node = Node::builder()
        .addresses(&address(release.port), &address(release.port + 1))
        .flags(["-node-id=1"])
        .directory(&data.join("node-1"))
        .start();
    assert_rows(release, &node, &data.join("expected.json"));
    node.execute(r#"["CREATE TABLE new (x)"]"#);
}

/// The entries ran in the time zone of Berlin, and stored results that SQLite 3.55.0 gets wrong.
pub(super) fn local_times_and_wrong_results_are_replayed(release: &Release) {
    let directory = release.data();
    let data = directory.path().join("rules");
    remove_wal(&data.join("node-1"));

    let node = Node::builder()
        .addresses(&address(release.port + 80), &address(release.port + 81))
        .flags(["-node-id=1"])
        .variable("TZ", "JST-9")
        .directory(&data.join("node-1"))
        .start();
    assert_recorded_results(&node, &data, "node-1");
}

pub(super) fn two_members_write_before_the_third_starts(release: &Release) {
    let directory = release.data();
    let data = directory.path().join("three");
    let mut cluster = prepare(3, release.port + 10, &data, binaries::rqd());
    for member in 0..2 {
        launch(&mut cluster, member, &data, &[FREQUENT_CHECKS]);
    }
    for member in 0..2 {
        cluster.wait_ready(member);
        cluster.node(member).execute(
            r#"["CREATE TABLE IF NOT EXISTS new (x)", "INSERT INTO new VALUES (random())"]"#,
        );
    }

    launch(&mut cluster, 2, &data, &[FREQUENT_CHECKS]);
    cluster.wait_ready(2);
    assert_eq!(cluster.node(2).value("SELECT count(*) FROM new"), 2);
    assert_members_agree(release, &mut cluster, &data);
}

pub(super) fn a_new_node_joins(release: &Release) {
    let directory = release.data();
    let data = directory.path().join("three");
    let mut cluster = prepare(4, release.port + 10, &data, binaries::rqd());
    for member in 0..3 {
        launch(&mut cluster, member, &data, &[FREQUENT_CHECKS]);
    }
    (0..3).for_each(|member| cluster.wait_ready(member));

    launch(&mut cluster, 3, &data, &[FREQUENT_CHECKS]);
    cluster.wait_ready(3);
    cluster.node(3).execute(r#"["CREATE TABLE new AS SELECT random()"]"#);
    assert_members_agree(release, &mut cluster, &data);
}

/// The only member that has the effects of the stored entries is started last.
pub(super) fn entries_of_another_sqlite_wait_for_every_member(release: &Release) {
    let directory = release.data();
    let data = directory.path().join("three");
    let mut cluster = prepare(3, release.port + 10, &data, binaries::rqd());
    for member in 0..2 {
        remove_wal(&cluster.directory(member));
        launch(&mut cluster, member, &data, &[FREQUENT_CHECKS]);
    }
    for member in 0..2 {
        cluster.wait("/readyz does not name the missing member", || {
            cluster.node(member).try_connect().ok()?;
            let readiness = cluster.node(member).get("/readyz");
            assert_eq!(readiness.status, 503);
            readiness.text().contains("start node 3").then_some(())
        });
    }

    launch(&mut cluster, 2, &data, &[FREQUENT_CHECKS]);
    cluster.wait_all_ready();
    cluster.node(0).execute(r#"["CREATE TABLE new (x)"]"#);
    assert_members_agree(release, &mut cluster, &data);
}

/// Checks that the members have the stored rows and equal checksums, without any repair.
fn assert_members_agree(release: &Release, cluster: &mut Cluster, data: &Path) {
    cluster.wait_settled();
    for node in (0..cluster.size()).map(|member| cluster.node(member)) {
        assert_rows(release, node, &data.join("expected.json"));
        let checks = || node.get("/debug/vars").json()["store"]["num_checks"].as_u64();
        let enough = checks().unwrap() + 2;
        cluster.wait("no checksums are compared", || (checks() >= Some(enough)).then_some(()));
    }

    let logs = cluster.logs();
    assert!(!logs.contains("differs") && !logs.contains("different databases"), "{logs}");
    cluster.assert_equal_images();
}
