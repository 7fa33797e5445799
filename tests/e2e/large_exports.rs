//! Exports that exceed the limits of a response, into fast and slow pipes.

use std::{
    io::{self, Read as _},
    process::{Child, Command, Stdio},
    thread,
    time::Duration,
};

use rq_tests::{Node, Request, binaries, wait_until};
use serde_json::json;

use crate::desk::Desk;

const SMALL_LIMITS: [&str; 3] =
    ["-limit-result-bytes=256KiB", "-limit-all-results-bytes=8MiB", "-limit-result-rows=500"];

/// A query for `count` lines of `bytes` each, with the line feed. It holds a snapshot.
fn lines(count: u64, bytes: u64) -> String {
    format!(
        "WITH RECURSIVE n(i) AS (SELECT count(*) FROM sqlite_schema UNION ALL SELECT i FROM n LIMIT {count}) \
         SELECT printf('%.*c', {bytes} - 1, 'z') AS a FROM n"
    )
}

/// Starts an export, and reads only its header.
fn start_export(node: &Node, sql: &str) -> Child {
    let mut command = Command::new(binaries::rqsh());
    command.env_clear().args([node.http_addr(), "-o", "csv", "-c", sql]);
    let mut shell = command.stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
    shell.stdout.as_mut().unwrap().read_exact(&mut [0; 2]).unwrap();
    shell
}

fn wait_until_no_query_runs(node: &Node) {
    wait_until("the export has ended", || !node.get("/db/running").text().contains("RECURSIVE"));
}

#[test]
fn every_format_exceeds_the_limits_on_any_node_and_at_any_level() {
    let leader = Node::builder().flags(SMALL_LIMITS).start();
    let joining = ["-node-id", "replica", "-raft-non-voter", "-join", leader.raft_addr()];
    let replica = Node::builder().flags(SMALL_LIMITS).flags(joining).start();
    let (mut desk, sql) = (Desk::new(), lines(2000, 1000));
    let count = |desk: &Desk, flags: &str, sql: &str| {
        desk.ok(&format!("rqsh {flags} -c \"{sql}\" > rows; grep -c zzz rows"))
    };
    desk.connect(&leader);
    for format in ["csv", "tsv", "json", "ndjson", "insert", "quote", "html", "list"] {
        assert_eq!(count(&desk, &format!("-o {format}"), &sql), "2000", "{format}");
    }
    assert_eq!(count(&desk, "", &lines(3, 100_000)), "3", "a query of few steps");
    desk.expect(&format!("rqsh -c \"{}\"", lines(1, 2_000_000)), 3, "result too large");
    desk.connect(&replica);
    for level in ["none", "weak", "linearizable", "strong"] {
        assert_eq!(count(&desk, &format!("--level {level}"), &sql), "2000", "{level}");
    }
    let ordinary = leader.post("/db/query", json!([sql]).to_string());
    assert!(ordinary.text().contains("result too large"));
}

#[test]
fn a_follower_streams_an_export_before_the_query_has_ended() {
    let leader = Node::start();
    let joining = ["-node-id", "replica", "-raft-non-voter", "-join", leader.raft_addr()];
    let replica = Node::builder().flags(joining).start();
    let endless = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n) \
                   SELECT hex(zeroblob(500)) FROM n WHERE i < 3000";
    let mut shell = start_export(&replica, endless);
    shell.stdout.as_mut().unwrap().read_exact(&mut vec![0; 500_000]).unwrap();
    assert!(!leader.get("/db/running").text().contains("RECURSIVE"));
    shell.kill().unwrap();
    shell.wait().unwrap();
    wait_until_no_query_runs(&replica);
}

#[test]
fn a_slow_pipe_exhausts_neither_the_memory_nor_the_timeout() {
    let node = Node::builder().flags(SMALL_LIMITS).flags(["-limit-query-time=3s"]).start();
    let mut shell = start_export(&node, &lines(6000, 10_000));
    thread::sleep(Duration::from_secs(4));
    node.execute(r#"["CREATE TABLE written_meanwhile (a)"]"#);
    assert_eq!(io::copy(shell.stdout.as_mut().unwrap(), &mut io::sink()).unwrap(), 60_000_000);
    assert!(shell.wait().unwrap().success());

    // The timeout still ends a query that stops producing rows.
    let endless = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n) \
                   SELECT hex(zeroblob(500)) FROM n WHERE i < 2000";
    let request = Request::post("/db/query", json!([endless]).to_string());
    let response = node.request(&request.header("X-Rq-Export", "1")).json();
    assert_eq!(response["results"][0]["error"], "query timeout");
}

#[test]
fn a_stalled_export_ends_with_its_client_and_yields_to_a_restore() {
    let (node, mut desk) = (Node::start(), Desk::new());
    desk.connect(&node);
    desk.ok("rqsh -c 'CREATE TABLE t (a)'; rqctl backup create t.sqlite");
    let endless = lines(1 << 60, 10_000);
    let mut shell = start_export(&node, &endless);
    wait_until("the export is listed", || node.get("/db/running").text().contains("RECURSIVE"));
    shell.kill().unwrap();
    shell.wait().unwrap();
    wait_until_no_query_runs(&node);

    let shell = start_export(&node, &endless);
    assert_eq!(node.post("/db/load", std::fs::read(desk.path("t.sqlite")).unwrap()).status, 200);
    wait_until_no_query_runs(&node);
    let output = shell.wait_with_output().unwrap();
    assert_eq!(output.status.code(), Some(3));
    assert!(String::from_utf8_lossy(&output.stderr).contains("cancelled by the server"));
}
