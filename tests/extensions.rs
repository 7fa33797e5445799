//! SQLite extensions: on one node, and on members that do not all have them.

use std::{fs, path::Path, process::Command};

use rq_tests::{Node, cluster::Cluster};
use rusqlite::Connection;
use serde_json::json;
use tempfile::TempDir;

use crate::{layers::sqlite_source, members::wait, readme::block_with};

/// A function and a collation.
const SOURCE: &str = r#"
#include "sqlite3ext.h"
SQLITE_EXTENSION_INIT1
static void twice(sqlite3_context *context, int count, sqlite3_value **values){
  sqlite3_result_int64(context, 2 * sqlite3_value_int64(values[0]));
}
static int by_length(void *nothing, int a, const void *left, int b, const void *right){ return a - b; }
int sqlite3_twice_init(sqlite3 *db, char **error, const sqlite3_api_routines *api){
  SQLITE_EXTENSION_INIT2(api);
  sqlite3_create_collation(db, "by_length", SQLITE_UTF8, 0, by_length);
  return sqlite3_create_function(db, "twice", 1, SQLITE_UTF8 | SQLITE_DETERMINISTIC, 0, twice, 0, 0);
}
"#;

fn build(folder: &Path, text: &str) {
    let source = folder.join("twice.c");
    fs::write(&source, text).unwrap();
    let compiled = Command::new("cc")
        .args(["-shared", "-fPIC", "-o"])
        .arg(folder.join("twice.so"))
        .arg("-I")
        .arg(sqlite_source())
        .arg(&source)
        .status();
    assert!(compiled.unwrap().success());
    fs::remove_file(source).unwrap();
}

#[test]
fn functions_of_an_extension_work_in_reads_and_writes_whatever_happens_to_the_database() {
    let folder = TempDir::new().unwrap();
    build(folder.path(), SOURCE);
    let archive = folder.path().join("all.tar.gz");
    let packed = Command::new("tar")
        .args([
            "-czf",
            archive.to_str().unwrap(),
            "-C",
            folder.path().to_str().unwrap(),
            "twice.so",
        ])
        .status();
    assert!(packed.unwrap().success());
    let zip = folder.path().join("all.zip");
    let packed = Command::new("python3")
        .args(["-m", "zipfile", "-c"])
        .args([&zip, &folder.path().join("twice.so")])
        .status();
    assert!(packed.unwrap().success());
    for path in [folder.path().join("twice.so"), archive, zip, folder.path().to_owned()] {
        if path.is_dir() {
            fs::remove_file(path.join("all.tar.gz")).unwrap();
            fs::remove_file(path.join("all.zip")).unwrap();
        }
        let mut node = Node::builder().flags(["-extensions-path", path.to_str().unwrap()]).start();
        node.execute(
            r#"["CREATE TABLE t (a TEXT COLLATE by_length, b AS (twice(length(a))) STORED)", "CREATE INDEX i ON t (a)",
                "INSERT INTO t VALUES ('ccc'), ('a'), ('bb')"]"#,
        );
        let check = |node: &Node| {
            assert_eq!(
                node.rows("SELECT a, b FROM t ORDER BY a"),
                [json!(["a", 2]), json!(["bb", 4]), json!(["ccc", 6])]
            );
        };
        check(&node);
        node.restart();
        check(&node);
        node.execute(r#"["DELETE FROM t WHERE twice(b) = 12"]"#);
        assert_eq!(node.get("/status?key=extensions.names").json(), json!(["twice.so"]));
        let copy = node.get("/db/backup").body;
        assert_eq!(node.post("/db/load", copy).status, 200);
        assert_eq!(node.value("SELECT twice(count(*)) FROM t"), json!(4));
        let text = node.get("/db/backup?fmt=sql").text();
        assert!(text.contains("by_length"), "{text}");
    }
}

#[test]
fn a_member_without_the_extension_waits_for_it_and_says_so() {
    let folder = TempDir::new().unwrap();
    build(folder.path(), SOURCE);
    let mut cluster = Cluster::builder(3).errors_expected().start();
    cluster.node(0).execute(r#"["CREATE TABLE t (a)"]"#);
    let path = folder.path().to_str().unwrap();
    let with = |cluster: &Cluster, member| {
        [cluster.flags(member), vec!["-extensions-path".to_owned(), path.to_owned()]].concat()
    };
    let leads = |cluster: &Cluster, member| {
        cluster.node(member).get("/status?key=store.raft.state").text().contains("Leader")
    };
    // One after the other; the last one keeps what it had.
    for member in [0, 1] {
        let flags = with(&cluster, member);
        cluster.stop(member);
        cluster.launch_with(member, &flags);
        cluster.node_mut(member).wait_ready();
    }
    wait("no member with the extension leads", || {
        if leads(&cluster, 2) {
            cluster.node(2).post("/leader?wait", "");
        }
        leads(&cluster, 0) || leads(&cluster, 1)
    });
    cluster.node(0).execute(r#"["INSERT INTO t VALUES (twice(21))"]"#);
    wait("the member without it does not say what it lacks", || {
        cluster
            .node(2)
            .get("/status?key=store.impairments")
            .text()
            .contains("lacks the SQLite extension twice.so")
    });
    let flags = with(&cluster, 2);
    cluster.stop(2);
    cluster.launch_with(2, &flags);
    cluster.node_mut(2).wait_ready();
    wait("it does not catch up", || {
        cluster
            .node(2)
            .get("/db/query?level=none&q=SELECT%20a%20FROM%20t")
            .text()
            .contains("[[42]]")
    });
}

#[test]
fn what_is_no_extension_is_refused_at_the_start() {
    let folder = TempDir::new().unwrap();
    let path = folder.path().join("broken.so");
    Connection::open(&path).unwrap().execute_batch("CREATE TABLE t (a)").unwrap();
    let mut node = Node::builder()
        .flags(["-extensions-path", path.to_str().unwrap()])
        .errors_expected()
        .spawn();
    let ended = node.process().wait(std::time::Duration::from_secs(20));
    assert_eq!(ended.code(), Some(1));
    assert!(
        node.log().contains("the SQLite extension broken.so cannot be loaded"),
        "{}",
        node.log()
    );
}

#[test]
fn an_extension_that_writes_as_it_is_loaded_is_refused_at_the_start() {
    let folder = TempDir::new().unwrap();
    let writes = r#"(api); if (sqlite3_exec(db, "CREATE TABLE own(a)", 0, 0, 0)) return 1;"#;
    build(folder.path(), &SOURCE.replace("(api);", writes));
    let flags = ["-extensions-path", folder.path().to_str().unwrap()];
    let mut node = Node::builder().flags(flags).errors_expected().spawn();
    assert_eq!(node.process().wait(std::time::Duration::from_secs(20)).code(), Some(1));
    assert!(node.log().contains("it writes to the database as it is loaded"), "{}", node.log());
}

#[test]
fn an_extension_works_after_a_boot_and_on_a_member_that_is_sent_the_database() {
    let folder = TempDir::new().unwrap();
    build(folder.path(), SOURCE);
    let builder = || Node::builder().flags(["-extensions-path", folder.path().to_str().unwrap()]);
    let first = builder().start();
    first.execute(r#"["CREATE TABLE t (a)", "CREATE TABLE pad AS SELECT zeroblob(3000000)"]"#);
    assert_eq!(first.post("/boot", first.get("/db/backup").body).status, 200);
    let second = builder().flags(["-node-id", "second", "-join", first.raft_addr()]).start();
    wait("it is not sent the database", || second.log().contains("installed in"));
    first.execute(r#"["INSERT INTO t VALUES (twice(2))"]"#);
    let read = "/db/query?level=none&q=SELECT%20twice(a)%20FROM%20t";
    wait("it does not follow", || second.get(read).text().contains("[[8]]"));
}

#[test]
fn the_manuals_command_loads_an_extension() {
    let folder = TempDir::new().unwrap();
    build(folder.path(), SOURCE);
    let line = block_with("sql", "sh", "-extensions-path").concat().replace("vec0.so", "twice.so");
    let (http, raft) = rq_tests::free_addresses();
    let mut command = Command::new(rq_tests::binaries::rqd());
    command.args(["-http-addr", &http, "-raft-addr", &raft]).args(line.split(' ').skip(1));
    command.current_dir(&folder);
    let _node = rq_tests::Process::start_command(command);
    let request = rq_tests::Request::get("/db/query?q=SELECT+twice(21)");
    wait("the function is missing", || {
        let answer = rq_tests::Connection::open(&http).and_then(|mut it| it.request(&request));
        answer.is_ok_and(|answer| answer.text().contains("[[42]]"))
    });
}
