//! With `-stay-compatible`, the previous release can take over the data of this version.

use std::{path::Path, process::Command, thread, time::Duration};

use rq_tests::{Node, Request, binaries, wait_until};
use serde_json::json;

use super::{
    address, archive_flag, assert_archive_continues,
    rolling::{ANNOUNCEMENT_DELAY, has_switched, relaunch, restart, upgrade, wait_for_the_switch},
    start_with_flags,
};
use crate::releases::{Release, previous_rqd};

const STAY_COMPATIBLE: &str = "-stay-compatible=0.12";
const NO_STEP_LIMIT: &str = "-limit-write-steps=0";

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

/// Writes with the new version, while `-stay-compatible` is set on the nodes with these IDs.
fn try_new_version(node: &Node, directory: &Path, ids: &str) {
    let rqctl = |arguments: &[&str]| {
        let mut command = Command::new(binaries::rqctl());
        let output =
            command.args(["--yes", "--host", node.http_addr()]).args(arguments).output().unwrap();
        assert!(output.status.success(), "{output:?}");
        String::from_utf8(output.stdout).unwrap()
    };
    node.execute(r#"["CREATE TABLE trial (x)", "INSERT INTO trial VALUES (1)"]"#);
    thread::sleep(ANNOUNCEMENT_DELAY);
    assert!(!has_switched(node, directory));
    cancel_a_write(node);
    let deletion = node.post("/db/execute", r#"["DELETE FROM trial"]"#);
    rqctl(&["undo", deletion.header("x-rq-write").unwrap()]);
    let requests = ["BEGIN CONCURRENT", "INSERT INTO trial VALUES (2)", "COMMIT"]
        .map(|sql| json!({ "type": "execute", "stmt": { "sql": sql } }));
    node.post("/v3/pipeline", json!({ "requests": requests }).to_string());
    node.post("/db/execute?archived=1m", r#"["INSERT INTO trial VALUES (4)"]"#);
    let status = rqctl(&["status"]);
    let remark = format!("0.12 remains possible (-stay-compatible on {ids})");
    assert!(status.contains(&remark), "{status}");
}

pub(super) fn a_compatible_node_is_downgraded(release: &Release) {
    let directory = release.data();
    let data = directory.path().join("single");
    let archive = archive_flag(&data).unwrap();
    let flags = ["-node-id=1", NO_STEP_LIMIT, &archive, STAY_COMPATIBLE];
    let mut node = Node::builder()
        .addresses(&address(release.port), &address(release.port + 1))
        .flags(flags)
        .directory(&data.join("node-1"))
        .errors_expected()
        .start();
    try_new_version(&node, &data.join("node-1"), "1");
    node.kill();
    node.use_program(&previous_rqd().unwrap());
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
    let mut cluster =
        start_with_flags(release.port + 10, &data, binaries::rqd(), &[STAY_COMPATIBLE]);
    cluster.node(0).execute(r#"["CREATE TABLE trial (x)"]"#);
    upgrade(&mut cluster, 2);
    cluster.wait("the third node announces the new rules", || {
        let mut logs = (0..2).map(|member| cluster.node(member).log());
        logs.any(|log| log.contains("node 3 now runs a different version")).then_some(())
    });
    upgrade(&mut cluster, 1);
    cluster.stop(2);
    relaunch(&mut cluster, 0, binaries::rqd(), &[]);
    wait_for_the_switch(&cluster);

    let mut node = Node::builder()
        .addresses(cluster.http_addr(2), &address(release.port + 15))
        .flags(["-node-id=3", STAY_COMPATIBLE])
        .directory(&data.join("node-3"))
        .errors_expected()
        .spawn();
    assert_eq!(node.process().wait(Duration::from_secs(60)).code(), Some(1));
    assert!(node.log().contains("Start this node without that flag"), "{}", node.log());
    node.restart_with(&["-node-id=3"]);
    assert_eq!(node.value("SELECT count(*) FROM trial"), 0);
}

pub(super) fn a_compatible_cluster_is_downgraded(release: &Release) {
    let directory = release.data();
    let data = directory.path().join("three");
    let flags = [NO_STEP_LIMIT, STAY_COMPATIBLE];
    let mut cluster = start_with_flags(release.port + 10, &data, binaries::rqd(), &flags);
    let leader = cluster.wait_leader();
    try_new_version(cluster.node(leader), &cluster.directory(leader), "1, 2, 3");
    for member in 0..3 {
        restart(&mut cluster, member, &previous_rqd().unwrap(), &[]);
        assert_eq!(cluster.node(member).value("SELECT sum(x) FROM trial"), 7);
    }
    assert_archive_continues(release, cluster.node(cluster.wait_leader()), &data);
    cluster.assert_equal_images();
}
