//! The limits of the history, restarts, and lost files.

use std::{fs, path::PathBuf};

use rq_tests::Node;
use serde_json::json;

use super::{contents, listed, numbers, undo, undo_with, write};
use crate::members::wait;

fn files(node: &Node, extension: &str) -> Vec<PathBuf> {
    let paths =
        fs::read_dir(node.directory().join("history")).unwrap().map(|entry| entry.unwrap().path());
    paths.filter(|path| path.extension().is_some_and(|found| found == extension)).collect()
}

fn insert_kilobytes(node: &Node, count: u32) -> String {
    write(node, &format!("{} INSERT INTO large SELECT randomblob(1000) FROM n", numbers(count)))
}

#[test]
fn a_killed_node_keeps_its_history_and_a_lost_file_is_a_gap() {
    let mut node = Node::start();
    write(&node, "CREATE TABLE t (a TEXT, b INT, PRIMARY KEY (b, a)); CREATE TABLE large (a)");
    let ids =
        [1, 2, 3].map(|number| write(&node, &format!("INSERT INTO t VALUES ('x', {number})")));
    node.kill();
    node.restart();
    wait("the journal is not sealed", || !files(&node, "segment").is_empty());
    // The write also changes `t`. Otherwise its segment's summary proves that its loss cannot affect an undo in `t`.
    let rows = format!("{} INSERT INTO large SELECT randomblob(1000) FROM n", numbers(1500));
    let large = write(&node, &format!("{rows}; INSERT INTO t VALUES ('x', 4)"));
    wait("the large write is not sealed", || files(&node, "segment").len() > 1);
    for (query, id) in
        [("table=T&row=2,x", &ids[1]), ("table=large&row=1400", &large), ("min_rows=2", &large)]
    {
        let found = node.get(&format!("/db/history?{query}")).json();
        assert!(
            found["writes"][0]["id"] == *id
                && found["writes"][1].is_null()
                && found["gaps"] == json!([]),
            "{found}"
        );
    }
    assert_eq!(node.get("/db/history?table=large&row=9999").json()["writes"], json!([]));

    node.kill();
    fs::write(&files(&node, "rows")[0], "").unwrap();
    node.restart();
    assert_eq!(node.get("/db/history").json()["gaps"].as_array().unwrap().len(), 1);
    assert_eq!(undo_with(&node, &[&large], json!({}))["outcome"], "refused");
    assert_eq!(undo_with(&node, &[&ids[0]], json!({}))["outcome"], "unconfirmed");
    assert_eq!(undo_with(&node, &[&ids[0]], json!({ "confirm": true }))["outcome"], "done");
}

#[test]
fn the_oldest_writes_go_first_and_an_oversized_one_evicts_nothing() {
    let mut node = Node::builder().flags(["-limit-history-bytes", "400KiB"]).start();
    write(&node, "CREATE TABLE t (a); CREATE TABLE large (a)");
    let small = write(&node, "INSERT INTO t VALUES (1)");
    let oversized = listed(&node, &insert_kilobytes(&node, 1000));
    assert!(
        oversized["tables"]["large"]["inserted"] == 1000
            && oversized["cannot_undo"].to_string().contains("too large")
    );
    assert!(files(&node, "rows").is_empty());
    undo(&node, &small);
    let newest = [100; 5].map(|count| insert_kilobytes(&node, count));
    wait("the limit is not enforced", || listed(&node, &newest[0]).is_null());
    assert!(listed(&node, &small).is_null() && listed(&node, &newest[4]).is_object());
    wait("the early removal is not reported", || {
        let history = node.get("/status?key=history").json();
        let list = node.get("/db/history").json();
        history["limited_by_size"] == true
            && history["oldest"] == list["writes"].as_array().unwrap().last().unwrap()["time"]
            && history["oldest"] == list["oldest"]
            && node.log().contains("has reached -limit-history-bytes")
    });
    assert!(node.get("/metrics").text().contains("rq_history_oldest_timestamp_seconds"));

    node.stop();
    node.restart_with(&["-history-keep", "1s"]);
    write(&node, "DELETE FROM large");
    wait("the records do not expire", || {
        ["journal", "segment", "rows"].iter().all(|kind| files(&node, kind).is_empty())
    });
    node.stop();
    node.restart_with(&["-history-keep", "0"]);
    assert!(!node.directory().join("history").exists());
}

#[test]
fn long_values_are_recorded_whole_unless_they_exceed_the_limit() {
    let node = Node::builder().flags(["-limit-history-bytes", "32MiB"]).start();
    write(&node, "CREATE TABLE t (a, b, c, d); CREATE TABLE u (a)");
    write(&node, "INSERT INTO t VALUES (1, randomblob(1500000), 'x', hex(randomblob(600000)))");
    let before = contents(&node);
    let oversized = "INSERT INTO u VALUES (randomblob(17000000))";
    for sql in [
        "UPDATE t SET b = d, c = 2, d = b",
        "INSERT INTO u VALUES (1); DELETE FROM t WHERE a = 1; INSERT INTO u VALUES (2)",
        &format!(
            "BEGIN; INSERT INTO u VALUES (1); SAVEPOINT s; {oversized}; ROLLBACK TO s; DELETE FROM t; COMMIT"
        ),
    ] {
        let id = write(&node, sql);
        assert!(contents(&node) != before, "{sql}");
        undo(&node, &id);
        assert!(contents(&node) == before, "{sql}");
    }
    let id = write(&node, oversized);
    assert!(listed(&node, &id)["cannot_undo"].to_string().contains("too large"));
}

#[test]
fn an_operators_files_survive_in_every_directory_that_a_node_cleans() {
    let mut node = Node::start();
    write(&node, "CREATE TABLE t AS SELECT 1 AS a");
    node.stop();
    fs::remove_dir_all(node.directory().join("history")).unwrap();
    let mut paths = Vec::new();
    for directory in ["history", "scratch", "incoming", "changes", "restoring", "rebuilt"] {
        for name in ["export.csv", "2026-11", "db.sqlite", "backup-202611/notes"] {
            let path = node.directory().join(directory).join(name);
            fs::create_dir_all(path.parent().unwrap()).unwrap();
            fs::write(&path, "mine").unwrap();
            paths.push(path);
        }
    }
    for keep in ["7d", "7d", "0"] {
        node.restart_with(&["-record-changes", "-history-keep", keep]);
        let id = write(&node, "UPDATE t SET a = a + 1");
        assert_eq!(listed(&node, &id).is_null(), keep == "0");
        node.stop();
        for path in &paths {
            assert!(fs::read(path).is_ok_and(|content| content == b"mine"), "{}", path.display());
        }
    }
    fs::write(node.directory().join("history/2026.journal"), "mine").unwrap();
    node.restart_with(&["-history-keep", "7d"]);
    let mut directories = fs::read_dir(node.directory()).unwrap().flatten();
    assert!(directories.any(|directory| directory.path().join("2026.journal").exists()));
}
