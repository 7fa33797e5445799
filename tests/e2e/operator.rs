//! Routine operations and failure handling with `rqctl` and real nodes. Misbehaving servers are covered by the tests of
//! `rqctl`.

use std::{fs, process::Command};

use rq_tests::{Node, binaries};
use serde_json::{Value, json};
use tempfile::TempDir;

use crate::members::{three, wait};

/// Runs `rqctl` against the nodes, and returns its exit code, standard output and standard error.
pub(crate) fn rqctl(nodes: &[Node], words: &[&str]) -> (i32, String, String) {
    let home = TempDir::new().unwrap();
    let hosts: Vec<_> = nodes.iter().map(Node::http_addr).collect();
    let host = if hosts.is_empty() { vec![] } else { vec!["--host".to_owned(), hosts.join(",")] };
    let output = Command::new(binaries::rqctl())
        .args(host)
        .args(words)
        .env_clear()
        .env("HOME", home.path())
        .output()
        .unwrap();
    let text = |bytes| String::from_utf8(bytes).unwrap();
    (output.status.code().unwrap(), text(output.stdout), text(output.stderr))
}

/// Runs `rqctl`, asserts that it succeeds, and returns the data of its JSON output.
pub(crate) fn data(nodes: &[Node], words: &[&str]) -> Value {
    let (code, stdout, stderr) = rqctl(nodes, &[words, &["-o", "json"]].concat());
    assert_eq!(code, 0, "{words:?}: {stderr}");
    serde_json::from_str(&stdout).unwrap()
}

#[test]
fn a_cluster_is_inspected_and_changed() {
    let mut nodes = three(&[]);
    for name in ["2", "3"] {
        assert_eq!(rqctl(&nodes, &["node", "wait", name, "--for", "voter"]).0, 0);
    }
    let status = data(&nodes, &["status"]);
    assert_eq!((&status["leader"], &status["voters_reachable"]), (&json!("1"), &json!(3)));
    assert_eq!(status["problems"], json!([]));
    assert!(status["nodes"][2]["version"].as_str().unwrap().starts_with("rq "), "{status}");
    assert_eq!(rqctl(&nodes, &["health", "--all", "--sync"]).0, 0);
    assert_eq!(data(&nodes, &["leader", "transfer", "2", "--yes"])["leader"], "2");
    data(&nodes, &["snapshot", "create", "--node", "3"]);

    // A restore brings the backup's contents back on every node, whatever has changed since.
    let copy = TempDir::new().unwrap();
    let copy = copy.path().join("copy.sqlite");
    let copy = copy.to_str().unwrap();
    nodes[0].execute(r#"["CREATE TABLE t (a)", "INSERT INTO t VALUES (7)"]"#);
    data(&nodes, &["backup", "create", copy]);
    nodes[0].execute(r#"["UPDATE t SET a = 8"]"#);
    assert_eq!(rqctl(&nodes, &["restore", "run", copy, "--yes"]).0, 11);
    assert_eq!(data(&nodes, &["restore", "run", copy, "--confirm", "2"])["objects"], 1);
    for node in &nodes {
        let response = node.post("/db/query?level=none", r#"["SELECT a FROM t"]"#).json();
        assert_eq!(response["results"][0]["values"], json!([[7]]));
    }

    // The first host in the list crashes, and is removed through the others.
    nodes[0].kill();
    let (code, stdout, _) = rqctl(&nodes, &["status"]);
    assert!(code == 0 && stdout.contains("rqctl node remove 1"), "{code}: {stdout}");
    assert_eq!(data(&nodes, &["node", "remove", "1", "--yes"])["voters"], 2);
    assert_eq!(rqctl(&nodes, &["node", "list", "-o", "name"]).1, "2\n3\n");

    // Without a quorum, `rqctl` reports that and changes nothing.
    nodes[1].kill();
    let (code, _, stderr) = rqctl(&nodes, &["status"]);
    assert!(
        code == 6 && stderr.contains("1 of 2 voters reachable, and the quorum is 2"),
        "{code}: {stderr}"
    );
    assert_eq!(rqctl(&nodes, &["leader", "stepdown", "--yes"]).0, 6);
}

#[test]
fn permissions_are_probed_without_side_effects() {
    let place = TempDir::new().unwrap();
    let (users, password) = (place.path().join("users.json"), place.path().join("password"));
    fs::write(&users, r#"[{"username": "eve", "password": "a:b", "perms": ["query", "status"]}]"#)
        .unwrap();
    fs::write(&password, "a:b\n").unwrap();
    let node = Node::builder().flags(["-auth", users.to_str().unwrap()]).start();
    let nodes = [node];
    let words = ["auth", "check", "-o", "name", "-u", "eve", "--password-file"];
    let (code, stdout, stderr) =
        rqctl(&nodes, &[&words[..], &[password.to_str().unwrap()]].concat());
    assert_eq!((code, stdout.as_str()), (0, "status\nquery\n"), "{stderr}");
    assert_eq!(rqctl(&nodes, &["status"]).0, 4);
}

#[test]
fn rows_reach_every_node_and_a_missing_permission_to_check_that_is_reported() {
    let place = TempDir::new().unwrap();
    let file = |name: &str, text: &str| {
        fs::write(place.path().join(name), text).unwrap();
        place.path().join(name).to_str().unwrap().to_owned()
    };
    let (rows, script) = (file("rows.csv", "a,b\n1,x\n2,y\n"), file("more.sql", "SELECT 1;"));
    let nodes = three(&[]);
    let loaded = data(&nodes, &["load", &rows, "--table", "t", "--create"]);
    assert_eq!((&loaded["rows"], &loaded["nodes"]), (&json!(2), &json!(["1", "2", "3"])));
    for node in &nodes {
        let response = node.post("/db/query?level=none", r#"["SELECT count(*) FROM t"]"#).json();
        assert_eq!(response["results"][0]["values"], json!([[2]]));
    }

    let users = file(
        "users.json",
        r#"[{"username": "eve", "password": "x", "perms": ["query", "execute", "load"]}]"#,
    );
    let (node, password) =
        (Node::builder().flags(["-auth", &users]).start(), file("password", "x"));
    let nodes = [node];
    for words in [&["load", &rows, "--table", "t", "--create"][..], &["load", &script]] {
        let words = [words, &["-u", "eve", "--password-file", &password]].concat();
        let (code, _, stderr) = rqctl(&nodes, &words);
        assert_eq!(code, 0, "{stderr}");
        assert!(
            stderr.contains("in the cluster; listing the nodes requires the status"),
            "{stderr}"
        );
    }
}

#[test]
fn without_a_quorum_a_node_is_live_and_serves_its_local_data() {
    let mut nodes = three(&[]);
    for name in ["2", "3"] {
        assert_eq!(rqctl(&nodes, &["node", "wait", name, "--for", "voter"]).0, 0);
    }
    nodes[0].execute(r#"["CREATE TABLE t (a)", "INSERT INTO t VALUES (7)"]"#);
    assert_eq!(rqctl(&nodes, &["node", "wait", "2", "--for", "caught-up"]).0, 0);
    nodes[0].kill();
    nodes[2].kill();
    wait("it still has a leader", || rqctl(&nodes, &["health"]).0 == 6);
    assert_eq!(rqctl(&nodes, &["health", "--live"]).0, 0);
    let place = TempDir::new().unwrap();
    let copy = place.path().join("copy.sqlite");
    let create = ["backup", "create", copy.to_str().unwrap()];
    let (code, _, stderr) = rqctl(&nodes, &create);
    assert!(code == 6 && stderr.contains("may be out of date: --node 2"), "{code}: {stderr}");
    data(&nodes, &[&create[..], &["--node", "2"]].concat());
    assert_eq!(data(&nodes, &["backup", "show", create[2]])["manifest"]["node"], "2");
    let copy = rusqlite::Connection::open(copy).unwrap();
    assert_eq!(copy.query_row("SELECT a FROM t", (), |row| row.get(0)), Ok(7));
}

#[test]
fn no_node_is_drained_while_another_applies_nothing() {
    let nodes = three(&[]);
    let stalled = nodes
        .iter()
        .position(|node| node.get("/status?key=store.raft.state").text() == r#""Follower""#);
    let stalled = stalled.unwrap();
    let lock = rusqlite::Connection::open(nodes[stalled].directory().join("db.sqlite")).unwrap();
    lock.execute_batch("BEGIN IMMEDIATE").unwrap();
    nodes[0].execute(r#"["CREATE TABLE stalls (a)"]"#);
    wait("the node is still running", || {
        nodes[stalled].get("/status?key=store.impairments").text().contains("could not be applied")
    });
    let other = nodes[(stalled + 1) % 3].get("/status?key=store.node_id").json();
    let (code, _, stderr) = rqctl(&nodes, &["node", "drain", other.as_str().unwrap(), "--yes"]);
    assert!(code != 0 && stderr.contains("only 1 of 3 voters are healthy"), "{stderr}");
}

#[test]
fn a_node_that_formed_its_own_cluster_is_not_mistaken_for_the_leader() {
    let mut nodes = three(&[]);
    nodes.iter_mut().for_each(Node::kill);
    // Node 1 loses its disk while the others are down, and bootstraps a new cluster.
    fs::remove_dir_all(nodes[0].directory()).unwrap();
    nodes[0].restart();
    nodes[1..].iter_mut().for_each(Node::launch_again);
    wait("the node is still running alone", || {
        nodes[0].get("/status?key=store.impairments").text().contains("takes no part")
    });
    wait("it still says that it leads", || nodes[0].get("/nodes").json()["1"]["leader"] == false);
    let (code, stdout, stderr) = rqctl(&nodes[..1], &["status"]);
    assert!(code != 0 && stderr.contains("takes no part in its cluster"), "{stdout}{stderr}");
    assert!(!stdout.contains("an election takes"), "{stdout}");
    // With all three hosts, the others' cluster is shown.
    wait("the others' cluster is not shown", || {
        rqctl(&nodes, &["status"]).1.contains("2 of 3 voters reachable")
    });
}
