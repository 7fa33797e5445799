//! `rqctl` with real nodes: changing roles, draining and adding a node, and recovering from a permanently lost quorum.

use std::{fs, path::PathBuf, thread, time::Duration};

use rq_tests::{Authority, Node, binaries};
use serde_json::{Value, json};
use tempfile::TempDir;

use crate::{
    members::three,
    operator::{data, rqctl},
};

fn flags<'a>(id: &'a str, more: &[&'a str]) -> Vec<&'a str> {
    [&["-node-id", id], more].concat()
}

#[test]
fn a_lost_quorum_is_recovered_from_the_best_directory() {
    let mut nodes = three(&[]);
    assert_eq!(rqctl(&nodes, &["node", "wait", "3", "--for", "voter"]).0, 0);
    nodes[0].execute(r#"["CREATE TABLE t (a)", "INSERT INTO t VALUES (7)"]"#);
    nodes[2].kill();
    nodes[0].execute(r#"["INSERT INTO t VALUES (8)"]"#);
    let rqd = ["--rqd", binaries::rqd().to_str().unwrap()];
    let path = |node: &Node| node.directory().to_str().unwrap().to_owned();
    let second = path(&nodes[1]);
    let run = ["recover", "run", "--data-dir", &second, rqd[0], rqd[1]];
    let (code, _, stderr) = rqctl(&nodes, &[&run[..], &["--confirm", "2"]].concat());
    assert!(code == 11 && stderr.contains("is in use by process"), "{code}: {stderr}");
    nodes[1].kill();
    nodes[0].kill();

    // The first node is lost. Unrelated and invalid directories among the arguments do not confuse the command.
    let place = TempDir::new().unwrap();
    let foreign = place.path().join("foreign");
    fs::create_dir(&foreign).unwrap();
    fs::write(foreign.join("PG_VERSION"), "17").unwrap();
    let (foreign, none) = (foreign.to_str().unwrap(), place.path().join("none"));
    let third = path(&nodes[2]);
    let words =
        ["recover", "inspect", foreign, none.to_str().unwrap(), &third, &second, rqd[0], rqd[1]];
    let found = data(&nodes, &words);
    let best: Vec<_> = found.as_array().unwrap().iter().map(|found| &found["best"]).collect();
    assert_eq!(best, [&json!(false), &json!(false), &json!(false), &json!(true)], "{found}");
    assert!(found[0]["error"].as_str().unwrap().contains("PostgreSQL"), "{found}");
    assert_eq!(found[3]["members"].as_array().unwrap().len(), 3, "{found}");
    assert!(found[3]["last_log_index"].as_u64() > found[2]["last_log_index"].as_u64(), "{found}");
    assert!(found[3]["last_write_at"].as_str().unwrap().starts_with("20"), "{found}");

    let (code, _, stderr) = rqctl(&nodes, &[&run[..], &["--yes"]].concat());
    assert!(code == 11 && stderr.contains("--confirm=2"), "{code}: {stderr}");
    let file = nodes[1].directory().join("raft/peers.json");
    assert!(!file.exists());
    let (code, _, stderr) = rqctl(&nodes, &[&run[..], &["--confirm", "2"]].concat());
    assert!(code == 0 && stderr.contains("-join"), "{code}: {stderr}");
    assert!(file.exists());
    let (_, stdout, _) = rqctl(&nodes, &["recover", "inspect", &second, &third, rqd[0], rqd[1]]);
    assert!(
        stdout.contains("peers.json is pending") && stdout.contains("remove that file, start"),
        "{stdout}"
    );
    let copy = format!("{second}.before-recovery");
    assert!(!fs::exists(format!("{copy}/raft/peers.json")).unwrap());
    let kept = data(&nodes, &["recover", "inspect", &copy, rqd[0], rqd[1]]);
    assert_eq!(kept[0]["last_log_index"], found[3]["last_log_index"]);
    // An existing file is not overwritten.
    let (code, _, stderr) = rqctl(&nodes, &[&run[..], &["--confirm", "2"]].concat());
    assert!(code == 11 && stderr.contains("already prepared"), "{code}: {stderr}");
    fs::remove_dir_all(copy).unwrap();
    nodes[1].restart_with(&flags("2", &[]));
    assert_eq!(nodes[1].value("SELECT sum(a) FROM t"), 15);

    // An excluded member that returns with its old data is told what to do.
    nodes[0].reconfigure(None, &["-node-id", "1"].map(str::to_owned));
    nodes[0].launch_again();
    let said = (0..100).map(|_| rqctl(&nodes[..1], &["status"])).find(|(_, stdout, _)| {
        thread::sleep(Duration::from_millis(300));
        stdout.contains("now belongs to another cluster")
    });
    let (code, stdout, _) = said.expect("it says why it has no leader");
    let join = format!(
        "aside, and start each with an empty data directory and -join {}",
        nodes[1].raft_addr()
    );
    assert!(code == 6 && stdout.contains(&join), "{code}: {stdout}");
    // When both are queried, the recovered cluster is reported.
    assert_eq!(data(&nodes[..2], &["status"])["leader"], "2");
    let alone = [nodes.swap_remove(1)];
    let status = data(&alone, &["status"]);
    assert_eq!((&status["leader"], &status["voters"]), (&json!("2"), &json!(1)));
}

#[test]
fn an_entry_that_crashes_every_start_can_be_skipped() {
    let mut node = Node::builder().errors_expected().start();
    node.execute(r#"["CREATE TABLE t (a)", "INSERT INTO t VALUES (1)"]"#);
    assert_eq!(node.stop(), 0);
    let directory = node.directory().to_owned();
    let files = || {
        let entries = fs::read_dir(&directory).unwrap().map(|entry| entry.unwrap().path());
        let is_part = |path: &PathBuf| path.to_str().unwrap().contains("db.sqlite");
        entries.filter(is_part).chain([directory.join("raft/database.json")]).collect::<Vec<_>>()
    };
    let before: Vec<_> = files().into_iter().map(|path| (fs::read(&path).unwrap(), path)).collect();
    node.restart();
    node.execute(r#"["INSERT INTO t VALUES (7)"]"#);
    node.execute(r#"["INSERT INTO t VALUES (8)"]"#);
    let path = directory.to_str().unwrap();
    let rqd = ["--rqd", binaries::rqd().to_str().unwrap()];
    let void = ["recover", "void", "--data-dir", path, rqd[0], rqd[1]];
    let (code, _, stderr) = rqctl(&[], &void);
    assert!(code == 11 && stderr.contains("is in use by process"), "{code}: {stderr}");
    node.kill();
    assert_eq!(rqctl(&[], &void).0, 9, "everything is applied");

    // Simulate that the next entry crashed the node before it was applied.
    files().iter().for_each(|path| fs::remove_file(path).unwrap());
    before.iter().for_each(|(bytes, path)| fs::write(path, bytes).unwrap());
    let (code, _, stderr) = rqctl(&[], &void);
    assert!(code == 11 && stderr.contains("(INSERT INTO t VALUES (?))"), "{code}: {stderr}");
    let found = data(&[], &["recover", "inspect", path, rqd[0], rqd[1]]);
    let entry = found[0]["next_entry"]["id"].as_str().unwrap();
    let done = data(&[], &[&void[..], &["--entry", entry, "--confirm", entry]].concat());
    assert_eq!(done["entry"], entry);
    node.restart();
    assert_eq!(node.value("SELECT sum(a) FROM t"), 9);
    assert!(node.log().contains("will be skipped, because it is listed in"), "{}", node.log());

    // An invalid file is not ignored.
    assert_eq!(node.stop(), 0);
    fs::write(directory.join("raft/void.json"), r#"[{"index": 5}]"#).unwrap();
    node.launch_again();
    assert_eq!(node.process().wait(Duration::from_secs(60)).code(), Some(1), "{}", node.log());
    assert!(node.log().contains("void.json: missing field `term`"), "{}", node.log());
}

#[test]
fn voter_changes_persist() {
    let mut nodes = three(&[]);
    assert_eq!(rqctl(&nodes, &["node", "wait", "3", "--for", "voter"]).0, 0);
    assert_eq!(data(&nodes, &["node", "demote", "3", "--confirm", "3"])["voter"], false);
    let votes = |nodes: &[Node]| data(nodes, &["node", "show", "3"])["voter"].clone();
    nodes[2].stop();
    nodes[2].restart();
    assert_eq!(rqctl(&nodes, &["node", "wait", "3", "--for", "caught-up"]).0, 0);
    assert_eq!(votes(&nodes), false, "its flags say that it votes");
    assert_eq!(data(&nodes, &["node", "promote", "3", "--yes"])["voter"], true);
    let join = nodes[0].raft_addr().to_owned();
    nodes[2].stop();
    nodes[2].restart_with(&flags("3", &["-join", &join, "-raft-non-voter"]));
    assert_eq!(rqctl(&nodes, &["node", "wait", "3", "--for", "caught-up"]).0, 0);
    assert_eq!(votes(&nodes), true, "its flags say that it does not");

    // The leader transfers leadership first.
    assert_eq!(data(&nodes, &["node", "demote", "1", "--confirm", "1"])["voter"], false);
    let status = data(&nodes, &["status"]);
    assert_eq!((&status["nodes"][0]["role"], &status["voters"]), (&json!("replica"), &json!(2)));
    nodes[0].execute(r#"["CREATE TABLE t (a)"]"#);
    let response = nodes[1].post("/demote", r#"{"id":"9"}"#);
    assert_eq!((response.status, response.text().contains("not found in cluster")), (404, true));
    assert_eq!(nodes[1].post("/demote", "3").status, 400);
}

#[test]
fn a_node_is_drained_and_another_one_added() {
    let mut nodes = three(&[]);
    for name in ["2", "3"] {
        assert_eq!(rqctl(&nodes, &["node", "wait", name, "--for", "voter"]).0, 0);
    }
    let drained = data(&nodes, &["node", "drain", "1", "--yes"]);
    assert_ne!(drained["leader"], "1");
    assert_eq!(nodes[0].stop(), 0);
    assert_eq!(rqctl(&nodes, &["node", "drain", "2", "--yes"]).0, 11);
    nodes[0].restart();

    let join = nodes[1].raft_addr().to_owned();
    let (code, stdout, stderr) = rqctl(&nodes, &["node", "add", "4", "--within", "1ms"]);
    assert!(code == 124 && stderr.contains("waiting for node 4 to join"), "{code}: {stderr}");
    assert!(stdout.contains("rqd -node-id 4") && stdout.contains(&join), "{stdout}");
    let fourth = Node::builder().flags(["-node-id", "4", "-join", &join]);
    let fourth = fourth.errors_expected().start();
    let (code, _, stderr) = rqctl(&nodes, &["node", "add", "4", "--within", "1m"]);
    assert!(code == 0 && stderr.contains("caught up and votes"), "{code}: {stderr}");
    drop(fourth);

    let place = TempDir::new().unwrap();
    let bundle = place.path().join("bundle.gz");
    let (code, _, stderr) = rqctl(&nodes, &["diag", "bundle", bundle.to_str().unwrap()]);
    assert!(code == 3 && stderr.contains("the first is /status from node 4"), "{code}: {stderr}");
    assert!(fs::metadata(bundle).unwrap().len() > 1000);

    assert_eq!(data(&nodes, &["node", "remove", "4", "--yes"])["removed"], "4");
    // Remove a node through its own API. It does not learn of its removal.
    assert_eq!(data(&nodes[2..], &["node", "remove", "3", "--confirm", "3"])["removed"], "3");
    assert_eq!(rqctl(&nodes, &["node", "list", "-o", "name"]).1, "1\n2\n");
}

#[test]
fn certificates_are_shown_before_they_expire() {
    let authority = Authority::create();
    authority.issue("server", "localhost");
    let [certificate, key] = ["server.pem", "server.key"].map(|name| authority.path(name));
    let node = Node::builder().flags(["-http-cert", &certificate, "-http-key", &key]).spawn();
    let (host, ca) = (format!("https://{}", node.http_addr()), authority.path("ca.pem"));
    let run = |words: &[&str]| {
        let all = [words, &["--host", &host, "--ca", &ca]].concat();
        rqctl(&[], &all)
    };
    let waited = run(&["node", "wait", node.raft_addr(), "--within", "1m"]);
    assert_eq!(waited.0, 0, "{waited:?}");
    let (code, stdout, stderr) = run(&["tls", "show", "-o", "json"]);
    assert_eq!(code, 0, "{stderr}");
    let shown: Value = serde_json::from_str(&stdout).unwrap();
    assert_eq!(shown[0]["chain"][0]["names"], json!(["localhost", "127.0.0.1"]), "{shown}");
    assert_eq!(run(&["tls", "show", "--min-days", "1000000"]).0, 8);
    let (code, stdout, stderr) = run(&["status"]);
    assert!(code == 0 && stdout.contains("All is well"), "{stdout}{stderr}");
    // A client that does not trust the certificate can still display it.
    let (code, stdout, stderr) = rqctl(&[], &["tls", "show", "--host", &host]);
    assert!(code == 5 && stdout.contains("127.0.0.1"), "{code}: {stdout}{stderr}");
}
