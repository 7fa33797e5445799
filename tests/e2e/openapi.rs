//! Calls every operation of `/openapi.json` on a real node.

mod checker;
mod schema;

use std::{
    fs,
    io::{BufRead as _, BufReader, Write as _},
    net::TcpStream,
};

use rq_tests::{Node, Request, Response, wait_until};
use serde_json::json;
use tempfile::TempDir;

use self::checker::Checker;

#[test]
fn every_operation_matches_its_description() {
    // Without automatic snapshots, `/snapshot` always has something to do.
    let flags = ["-node-id", "1", "-record-changes", "-raft-snap-int", "1h"];
    let node = Node::builder().flags(flags).errors_expected().start();
    let mut checker = Checker::new(&node);
    load_a_backup(&mut checker);
    let flags = ["-node-id", "2", "-raft-non-voter", "-join", node.raft_addr()];
    let _replica = Node::builder().flags(flags).errors_expected().start();

    let lines = include_str!("openapi/requests.txt").lines();
    for line in lines.filter(|line| !line.is_empty() && !line.starts_with('#')) {
        let mut fields = line.splitn(4, ' ');
        let [status, method, target, body] = [(); 4].map(|()| fields.next().unwrap_or_default());
        let request = Request::new(method, target, body).header("Content-Type", "application/json");
        checker.send(&request, status.parse().unwrap());
    }
    checker.send(&Request::post("/db/query", r#"["nonsense"]"#).header("X-Rq-Strict", "1"), 200);
    read_the_change_stream(&node, &mut checker);
    cancel_a_read(&node, &mut checker);
    abort_a_transaction(&mut checker);
    assert!(checker.uncalled.is_empty(), "add requests for {:?}", checker.uncalled);
}

#[test]
fn the_description_has_the_version_and_needs_no_password() {
    let directory = TempDir::new().unwrap();
    let users = directory.path().join("users.json");
    fs::write(&users, r#"[{"username": "*", "perms": ["ready"]}]"#).unwrap();
    let node = Node::builder().flags(["-auth", users.to_str().unwrap()]).start();
    assert_eq!(node.get("/openapi.json").json()["info"]["version"], env!("CARGO_PKG_VERSION"));
    let mut checker = Checker::new(&node);
    checker.send(&Request::get("/status"), 401);
    checker.send(&Request::post("/v3/pipeline", r#"{"requests": []}"#), 401);
}

fn load_a_backup(checker: &mut Checker<'_>) {
    checker.send(&Request::post("/db/execute", r#"["CREATE TABLE saved (a)"]"#), 200);
    let backup = checker.send(&Request::get("/db/backup"), 200).body;
    checker.send(&Request::post("/boot", &backup), 200);
    checker.send(&Request::post("/db/load", &backup), 200);
    let staged = checker.send(&Request::post("/db/stage", &backup), 200).json();
    let target = format!("/db/stage?token={}&commit", staged["token"].as_str().unwrap());
    checker.send(&Request::post(&target, ""), 200);
    checker.send(&Request::post("/db/load", &backup).header("Accept", "application/x-ndjson"), 200);
}

/// The stream is endless, so this reads it only up to the first deletion.
fn read_the_change_stream(node: &Node, checker: &mut Checker<'_>) {
    let request = Request::get("/db/changes?since=1");
    let mut stream = TcpStream::connect(node.http_addr()).unwrap();
    stream.write_all(&request.encode()).unwrap();
    let mut lines = BufReader::new(stream).lines().map(Result::unwrap);
    assert_eq!(lines.next().unwrap(), "HTTP/1.1 200 OK");
    let mut response = Response { status: 200, headers: Vec::new(), body: Vec::new() };
    // The limit ends the loop if only keep-alive lines arrive.
    for line in lines.take(100) {
        if line.starts_with('{') {
            writeln!(response.body, "{line}").unwrap();
        } else if let Some((name, value)) = line.split_once(": ") {
            response.headers.push((name.to_owned(), value.to_owned()));
        }
        if line.contains(r#""op":"DELETE""#) {
            return checker.check(&request, &response);
        }
    }
    panic!("the deletion is missing from {}", response.text());
}

fn cancel_a_read(node: &Node, checker: &mut Checker<'_>) {
    let endless =
        "WITH RECURSIVE c(x) AS (SELECT 1 UNION ALL SELECT x FROM c) SELECT max(x) FROM c";
    let request = Request::post("/db/query", json!([endless]).to_string());
    let mut connection = node.connect();
    connection.send(&request).unwrap();
    let list = Request::get("/db/running");
    wait_until("the read is listed", || node.request(&list).json()["reads"] != json!([]));
    let running = checker.send(&list, 200).json();
    let target = format!("/db/running/{}", running["reads"][0]["id"]);
    checker.send(&Request::new("DELETE", &target, ""), 200);
    checker.check(&request, &connection.receive().unwrap());
}

fn abort_a_transaction(checker: &mut Checker<'_>) {
    let begin = r#"{"requests": [{"type": "execute", "stmt": {"sql": "BEGIN IMMEDIATE"}}]}"#;
    checker.send(&Request::post("/v3/pipeline", begin), 200);
    let open = checker.send(&Request::get("/db/transactions"), 200).json();
    let target = format!("/db/transactions/{}", open["transactions"][0]["id"].as_str().unwrap());
    checker.send(&Request::new("DELETE", &target, ""), 200);
}
