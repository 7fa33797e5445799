//! With `-stay-compatible`, an earlier release can take over the data of this version.

use std::{path::Path, process::Command, thread, time::Duration};

use rq_tests::{Node, Request, binaries, wait_until};
use serde_json::json;

use super::{
    NEWEST_RULES, address, archive_flag, assert_archive_continues, relaunch, restart,
    start_with_flags, stored_rules, upgrade,
};
use crate::releases::Release;

const NO_STEP_LIMIT: &str = "-limit-write-steps=0";

/// The name of a release as a value of the flag.
fn name_of(release: &Release) -> &'static str {
    match release.directory {
        "format-8" => "0.7",
        "format-9" => "0.8",
        "format-10" => "0.9",
        "format-10-0.10.0" => "0.10",
        other => panic!("-stay-compatible does not take the release of {other}"),
    }
}

fn stay_compatible(release: &Release) -> String {
    format!("-stay-compatible={}", name_of(release))
}

/// Writes through a node, and returns whether its database then has the newest apply rules.
fn has_switched(node: &Node, directory: &Path) -> bool {
    node.execute(r#"["UPDATE trial SET x = x"]"#);
    stored_rules(directory) == NEWEST_RULES
}

/// Starts a write that runs until it is cancelled, and cancels it.
fn cancel_a_write(node: &Node) {
    let endless = "INSERT INTO trial WITH n(i) AS (SELECT 1 UNION ALL SELECT i FROM n) \
                   SELECT count(*) FROM n";
    thread::scope(|scope| {
        let write = scope.spawn(|| node.post("/db/execute", json!([endless]).to_string()).text());
        wait_until("the write is cancelled", || {
            let index = &node.get("/db/running").json()["writes"][0]["index"];
            let path = format!("/db/running/writes/{index}");
            node.request(&Request::new("DELETE", &path, "")).status == 200
        });
        assert!(write.join().unwrap().contains("cancelled"));
    });
}

/// Whether a statement succeeds that needs newer apply rules than those of 0.7.
fn alters_columns(node: &Node) -> bool {
    let response = node.post("/db/execute", r#"["ALTER TABLE trial ALTER COLUMN x TO x INT"]"#);
    response.status == 200 && !response.text().contains("error")
}

/// Writes with the new version, while `-stay-compatible` is set on the nodes with these IDs.
fn try_new_version(release: &Release, node: &Node, directory: &Path, ids: &str) {
    let rqctl = |arguments: &[&str]| {
        let mut command = Command::new(binaries::rqctl());
        let output =
            command.args(["--yes", "--host", node.http_addr()]).args(arguments).output().unwrap();
        assert!(output.status.success(), "{output:?}");
        String::from_utf8(output.stdout).unwrap()
    };
    node.execute(r#"["CREATE TABLE trial (x)", "INSERT INTO trial VALUES (1)"]"#);
    // Without the flag, the members would announce the new rules within this time.
    thread::sleep(Duration::from_secs(7));
    assert_eq!(has_switched(node, directory), release.format >= 10);
    // The features of 0.8 are held back only for 0.7.
    assert_eq!(alters_columns(node), release.format >= 9);
    if release.format >= 9 {
        cancel_a_write(node);
    }
    let deletion = node.post("/db/execute", r#"["DELETE FROM trial"]"#);
    rqctl(&["undo", deletion.header("x-rq-write").unwrap()]);
    let requests = ["BEGIN CONCURRENT", "INSERT INTO trial VALUES (2)", "COMMIT"]
        .map(|sql| json!({ "type": "execute", "stmt": { "sql": sql } }));
    node.post("/v3/pipeline", json!({ "requests": requests }).to_string());
    node.post("/db/execute?archived=1m", r#"["INSERT INTO trial VALUES (4)"]"#);
    let status = rqctl(&["status"]);
    let remark = format!("{} remains possible (-stay-compatible on {ids})", name_of(release));
    assert!(status.contains(&remark), "{status}");
}

pub(super) fn a_compatible_node_is_downgraded(release: &Release) {
    let directory = release.data();
    let data = directory.path().join("single");
    let (archive, compatible) = (archive_flag(&data).unwrap(), stay_compatible(release));
    let flags = ["-node-id=1", NO_STEP_LIMIT, &archive, &compatible];
    let mut node = Node::builder()
        .addresses(&address(release.port), &address(release.port + 1))
        .flags(flags)
        .directory(&data.join("node-1"))
        .errors_expected()
        .start();
    try_new_version(release, &node, &data.join("node-1"), "1");
    node.kill();
    node.use_program(&release.rqd().unwrap());
    node.restart_with(&flags[..3]);
    assert_eq!(node.value("SELECT sum(x) FROM trial"), 7);
    assert!(node.get("/db/history").text().contains("DELETE FROM trial"));
    assert_archive_continues(release, &node, &data);

    // Without the flag, the node switches, and then refuses the flag.
    node.kill();
    node.use_program(binaries::rqd());
    node.restart();
    wait_until("the node has switched", || has_switched(&node, &data.join("node-1")));
    node.kill();
    node.reconfigure(None, &flags.map(str::to_owned));
    node.launch_again();
    assert_eq!(node.process().wait(Duration::from_secs(60)).code(), Some(1));
    assert!(node.log().contains("Start this node without that flag"), "{}", node.log());
    node.restart_with(&flags[..3]);
    assert_eq!(node.value("SELECT sum(x) FROM trial"), 7);
}

/// The node's own data cannot show that the cluster has switched while the node was down.
pub(super) fn a_compatible_node_stops_after_a_missed_switch(release: &Release) {
    let directory = release.data();
    let data = directory.path().join("three");
    let compatible = stay_compatible(release);
    let mut cluster = start_with_flags(release.port + 10, &data, binaries::rqd(), &[&compatible]);
    cluster.node(0).execute(r#"["CREATE TABLE trial (x)"]"#);
    upgrade(&mut cluster, 2);
    cluster.wait("the third node announces the new rules", || {
        let mut logs = (0..2).map(|member| cluster.node(member).log());
        logs.any(|log| log.contains("node 3 now runs a different version")).then_some(())
    });
    upgrade(&mut cluster, 1);
    cluster.stop(2);
    relaunch(&mut cluster, 0, binaries::rqd(), &[]);
    wait_until("the cluster has switched", || has_switched(cluster.node(0), &cluster.directory(0)));

    let mut node = Node::builder()
        .addresses(cluster.http_addr(2), &address(release.port + 15))
        .flags(["-node-id=3", &compatible])
        .directory(&data.join("node-3"))
        .errors_expected()
        .spawn();
    assert_eq!(node.process().wait(Duration::from_secs(60)).code(), Some(1));
    assert!(node.log().contains("Start this node without that flag"), "{}", node.log());
    node.restart_with(&["-node-id=3"]);
    assert!(alters_columns(&node));
}

pub(super) fn a_compatible_cluster_is_downgraded(release: &Release) {
    let directory = release.data();
    let data = directory.path().join("three");
    let flags = [NO_STEP_LIMIT, &stay_compatible(release)];
    let mut cluster = start_with_flags(release.port + 10, &data, binaries::rqd(), &flags);
    let leader = cluster.wait_leader();
    try_new_version(release, cluster.node(leader), &cluster.directory(leader), "1, 2, 3");
    for member in 0..3 {
        restart(&mut cluster, member, &release.rqd().unwrap(), &[]);
        assert_eq!(cluster.node(member).value("SELECT sum(x) FROM trial"), 7);
    }
    assert_archive_continues(release, cluster.node(cluster.wait_leader()), &data);
    cluster.assert_equal_images();
}

/// A release with today's apply rules and formats needs no `-stay-compatible`.
pub(super) fn a_cluster_is_downgraded_without_the_flag(release: &Release) {
    let directory = release.data();
    let data = directory.path().join("three");
    let mut cluster = start_with_flags(release.port + 10, &data, binaries::rqd(), &[]);
    cluster.node(0).execute(r#"["CREATE TABLE trial (x)"]"#);

    // Each member returns to the old release, and then to this one again.
    let mut rows = 0;
    for program in [release.rqd().unwrap().as_path(), binaries::rqd()] {
        for member in 0..3 {
            restart(&mut cluster, member, program, &[]);
            cluster.node(member).execute(r#"["INSERT INTO trial VALUES (1)"]"#);
            rows += 1;
            assert_eq!(cluster.node(member).value("SELECT count(*) FROM trial"), rows);
        }
    }
    cluster.assert_equal_images();
}
