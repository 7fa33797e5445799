//! A smoke test of the three real programs together. The end-to-end tier tests them in depth.

use std::path::Path;

use rq_tests::{
    Node,
    binaries::{rqctl, rqsh},
    cluster::Cluster,
};
use tempfile::TempDir;

use crate::deadline;

/// Runs `rqsh` or `rqctl` against a node, without the developer's profiles, and returns its standard output.
fn run(program: &Path, node: &Node, arguments: &[&str]) -> String {
    let home = TempDir::new().unwrap();
    let mut command = deadline::command(program);
    command.env_clear().env("HOME", home.path()).env("TMPDIR", home.path());
    let output = command.args(["--host", node.http_addr()]).args(arguments).output().unwrap();
    assert!(output.status.success(), "{arguments:?}: {}", String::from_utf8_lossy(&output.stderr));
    String::from_utf8(output.stdout).unwrap()
}

#[test]
fn a_write_survives_a_crash_and_a_backup_restores_it() {
    let mut node = Node::start();
    run(rqsh(), &node, &["-c", "CREATE TABLE t (x); INSERT INTO t VALUES (42)"]);
    node.kill();
    node.restart();
    assert_eq!(run(rqsh(), &node, &["-c", "SELECT x FROM t"]), "x\n42\n");

    let directory = TempDir::new().unwrap();
    let backup = directory.path().join("backup.sqlite");
    let backup = backup.to_str().unwrap();
    run(rqctl(), &node, &["backup", "create", backup]);
    let restored = Node::builder().flags(["-node-id=1"]).start();
    run(rqctl(), &restored, &["restore", "run", backup, "--confirm", "1"]);
    assert_eq!(restored.value("SELECT x FROM t"), 42);
    assert_eq!(node.stop(), 0);
}

#[test]
fn a_cluster_survives_the_loss_of_its_leader() {
    let mut cluster = Cluster::start(3);
    let leader = cluster.wait_leader();
    cluster.wait("not all members vote", || {
        cluster.status(leader)?.members.iter().all(|(_, votes)| *votes).then_some(())
    });
    let followers = [(leader + 1) % 3, (leader + 2) % 3];
    cluster
        .node(followers[0])
        .execute(r#"["CREATE TABLE t (x)", "INSERT INTO t VALUES (random())"]"#);
    cluster.kill(leader);
    let successor = cluster.wait_leader_among(&followers);
    cluster.node(successor).execute(r#"["INSERT INTO t VALUES (random())"]"#);
    cluster.launch_again(leader);
    cluster.wait_all_ready();
    assert_eq!(cluster.node(leader).value("SELECT count(*) FROM t"), 2);
    cluster.assert_equal_images();
}
