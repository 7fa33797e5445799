//! Sessions of libSQL's remote protocol on a three-node cluster: forwarding to their owner, and losing it.

use std::fs;

use rq_tests::{Node, Request};
use rustix::process::Signal;
use serde_json::{Value, json};

use crate::members::{three, wait};

/// A client of one stream, which may send each request to another node.
#[derive(Clone)]
pub(crate) struct Stream {
    baton: Value,
    token: &'static str,
    /// The options at the start of each path, such as `/lock/hold`.
    pub(crate) options: &'static str,
}

impl Stream {
    pub(crate) fn new(token: &'static str) -> Self {
        Self { baton: Value::Null, token, options: "" }
    }

    fn request(&self, path: &str, mut body: Value) -> Request {
        body["baton"] = self.baton.clone();
        Request::post(&format!("{}{path}", self.options), body.to_string())
            .header("Authorization", &format!("Bearer {}", self.token))
    }

    /// Runs a statement, and returns its first value, `ok` if it has none, or the code of its error.
    pub(crate) fn run(&mut self, node: &Node, sql: &str) -> String {
        let body = json!({ "requests": [{ "type": "execute", "stmt": { "sql": sql } }] });
        let response = node.request(&self.request("/v2/pipeline", body));
        let body = response.json();
        if response.status != 200 {
            return format!("{} {}", response.status, body["code"].as_str().unwrap());
        }
        self.baton = body["baton"].clone();
        let result = &body["results"][0];
        let value = result["response"]["result"]["rows"][0][0]["value"].as_str();
        value.or(result["error"]["code"].as_str()).unwrap_or("ok").to_owned()
    }

    #[track_caller]
    pub(crate) fn all(&mut self, node: &Node, statements: &[&str]) {
        for sql in statements {
            assert_eq!(self.run(node, sql), "ok", "{sql}");
        }
    }
}

#[test]
fn any_node_continues_a_transaction_for_its_user() {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("auth.json");
    let users = json!([
        { "username": "*", "perms": ["join", "status", "ready"] },
        { "username": "bob", "password": "pwd", "perms": ["query", "execute"] },
        { "username": "eve", "password": "pwd", "perms": ["query"] },
    ]);
    fs::write(&path, users.to_string()).unwrap();
    let nodes = three(&[&format!("-auth={}", path.display())]);
    let (mut bob, mut eve) = (Stream::new("bob:pwd"), Stream::new("eve:pwd"));
    bob.all(&nodes[1], &["CREATE TABLE t (a)", "BEGIN"]);
    let mut replay = bob.clone();
    for node in &nodes {
        let mut stranger = Stream { token: "eve:pwd", ..bob.clone() };
        bob.all(node, &["INSERT INTO t VALUES (zeroblob(40000))"]);
        assert_eq!(stranger.run(node, "ROLLBACK"), "400 BATON_INVALID");
    }
    assert_eq!(replay.run(&nodes[2], "COMMIT"), "OUTCOME_UNKNOWN");
    assert_eq!(
        Stream { token: "eve:pwd", ..bob.clone() }.run(&nodes[2], "COMMIT"),
        "400 BATON_INVALID"
    );

    let cursor = json!({ "batch": { "steps": [{ "stmt": { "sql": "SELECT a FROM t" } }] } });
    let text = nodes[0].request(&bob.request("/v3/cursor", cursor)).text();
    assert_eq!(text.matches(r#""type":"row""#).count(), 3);
    bob.baton =
        serde_json::from_str::<Value>(text.lines().next().unwrap()).unwrap()["baton"].take();

    eve.all(&nodes[2], &["BEGIN"]);
    assert_eq!(eve.run(&nodes[0], "SELECT count(*) FROM t"), "0");
    assert_eq!(eve.run(&nodes[0], "DELETE FROM t"), "SQLITE_AUTH");
    bob.all(&nodes[2], &["COMMIT"]);
    assert_eq!(eve.run(&nodes[1], "SELECT count(*) FROM t"), "0");
    eve.all(&nodes[1], &["COMMIT"]);
    assert_eq!(eve.run(&nodes[1], "SELECT count(*) FROM t"), "3");
}

#[test]
fn a_transaction_whose_owner_is_gone_continues_in_the_aborted_state() {
    let mut nodes = three(&[]);
    let mut plain = Stream::new("");
    plain.all(&nodes[2], &["CREATE TABLE t (a)", "INSERT INTO t VALUES (1)"]);
    let [mut frozen, mut killed, mut restarted, mut restarted_directly] = [(); 4].map(|()| {
        let mut stream = Stream::new("");
        stream.all(&nodes[2], &["PRAGMA foreign_keys = off", "BEGIN"]);
        stream
    });
    killed.all(&nodes[2], &["DELETE FROM t"]);
    frozen.all(&nodes[0], &["SAVEPOINT a"]);

    nodes[2].process().signal(Signal::STOP);
    assert_eq!(frozen.run(&nodes[0], "COMMIT"), "OUTCOME_UNKNOWN");
    assert_eq!(frozen.run(&nodes[1], "INSERT INTO t VALUES (2)"), "SQLITE_ABORT");

    nodes[2].kill();
    assert_eq!(killed.run(&nodes[0], "INSERT INTO t VALUES (3)"), "SQLITE_ABORT");
    assert_eq!(killed.run(&nodes[1], "COMMIT"), "OUTCOME_UNKNOWN");
    assert_eq!(killed.run(&nodes[1], "ROLLBACK"), "ok");
    assert_eq!(killed.run(&nodes[1], "PRAGMA foreign_keys"), "0");
    assert_eq!(plain.run(&nodes[0], "SELECT last_insert_rowid()"), "1");

    nodes[2].launch_again();
    nodes[2].wait_ready();
    assert_eq!(restarted.run(&nodes[0], "INSERT INTO t VALUES (4)"), "SQLITE_ABORT");
    assert_eq!(restarted_directly.run(&nodes[2], "INSERT INTO t VALUES (5)"), "SQLITE_ABORT");
    restarted.all(&nodes[2], &["ROLLBACK"]);
    assert_eq!(restarted.run(&nodes[2], "SELECT group_concat(a) FROM t"), "1");
}

#[test]
fn writes_that_wait_for_the_lock_leave_room_for_its_holder_and_for_reads() {
    // More than the calls that one connection between two nodes carries.
    const REQUESTS: usize = 360;
    let limit = format!("-limit-concurrent-requests={REQUESTS}");
    let nodes = three(&[&limit, "-limit-lock-idle=0", "-limit-lock-hold=0"]);
    Stream::new("").all(&nodes[0], &["CREATE TABLE t (a)"]);
    for node in &nodes[..2] {
        let mut holder = Stream::new("");
        holder.all(node, &["BEGIN", "DELETE FROM t"]);
        let mut waiters: Vec<_> = (0..REQUESTS).map(|_| node.connect()).collect();
        for waiter in &mut waiters {
            waiter.send(&Request::post("/db/execute", r#"["INSERT INTO t VALUES (1)"]"#)).unwrap();
        }
        wait("the writes do not wait", || {
            let requests = node.get("/status?key=http.load.requests").json().as_u64().unwrap();
            usize::try_from(requests).unwrap() >= REQUESTS / 4 * 3
        });
        wait("a read is not served", || node.get("/db/query?q=SELECT%201").status == 200);
        holder.all(node, &["COMMIT"]);
        let responses = waiters.iter_mut().map(|waiter| waiter.receive().unwrap());
        let written =
            responses.filter(|response| response.text().contains("rows_affected")).count();
        assert!(written >= REQUESTS / 4 * 3, "{written}");
        assert_eq!(holder.run(node, "SELECT count(*) FROM t"), written.to_string());
    }
}

#[test]
fn a_forwarded_response_counts_against_the_memory_for_responses() {
    let nodes = three(&["-limit-all-results-bytes=32MiB"]);
    let large = "SELECT printf('%.12000000c', 'x')";
    let [mut first, mut second] = [(); 2].map(|()| Stream::new(""));
    first.all(&nodes[1], &["BEGIN"]);
    second.all(&nodes[1], &["BEGIN"]);
    let mut unread = nodes[2].connect();
    let cursor = json!({ "batch": { "steps": [{ "stmt": { "sql": large } }] } });
    unread.send(&first.request("/v3/cursor", cursor)).unwrap();
    let in_use = || nodes[2].get("/status?key=http.load.answer_bytes").json().as_u64().unwrap();
    wait("the response is not counted", || in_use() >= 12_000_000);
    assert_eq!(second.run(&nodes[2], large), "RESPONSE_TOO_LARGE");
    second.all(&nodes[2], &["COMMIT"]);
    drop(unread);
    wait("the memory is not released", || in_use() == 0);
}

#[test]
fn a_write_after_a_cursor_that_ended_its_transaction_is_never_reported_as_aborted() {
    let mut nodes = three(&["-limit-lock-idle=0", "-limit-lock-hold=0"]);
    let [mut stream, mut holder, mut open] = [(); 3].map(|()| Stream::new(""));
    holder.all(&nodes[0], &["CREATE TABLE t (a)", "BEGIN IMMEDIATE"]);
    open.all(&nodes[2], &["BEGIN"]);
    // The baton of a large cursor is sent before its COMMIT runs.
    let steps =
        ["BEGIN", "SELECT zeroblob(100000)", "COMMIT"].map(|sql| json!({ "stmt": { "sql": sql } }));
    let text = nodes[2]
        .request(&stream.request("/v3/cursor", json!({ "batch": { "steps": steps } })))
        .text();
    stream.baton =
        serde_json::from_str::<Value>(text.lines().next().unwrap()).unwrap()["baton"].take();

    let insert = "INSERT INTO t VALUES (1)";
    let mut client = nodes[1].connect();
    let body = json!({ "requests": [{ "type": "execute", "stmt": { "sql": insert } }] });
    client.send(&stream.request("/v2/pipeline", body)).unwrap();
    wait("the write does not reach the leader", || {
        nodes.iter().any(|node| node.get("/db/transactions").json()["waiting_writes"] == 1)
    });
    nodes[2].process().signal(Signal::STOP);
    holder.all(&nodes[0], &["ROLLBACK"]);
    assert_eq!(client.receive().unwrap().json()["results"][0]["error"]["code"], "OUTCOME_UNKNOWN");
    // A write that is certainly in a transaction cannot have been committed.
    assert_eq!(open.run(&nodes[1], insert), "SQLITE_ABORT");

    nodes[2].kill();
    assert_eq!(stream.run(&nodes[1], insert), "OUTCOME_UNKNOWN", "the request may be a repetition");
}

#[test]
fn compiled_patterns_take_no_memory_for_each_transaction() {
    let node = Node::start();
    let tests: Vec<_> =
        (1..=8).map(|least| format!(r"('ann' REGEXP '^\w{{{least},32}}$')")).collect();
    let open = || {
        let mut stream = Stream::new("");
        stream.all(&node, &["BEGIN"]);
        assert_eq!(stream.run(&node, &format!("SELECT {}", tests.join(" + "))), "3");
    };
    open();
    let before = node.resident_bytes();
    (0..24).for_each(|_| open());
    assert!(node.resident_bytes() < before + (100 << 20));
}
