//! More requests than a cluster can run: what waits, what passes, and what is dropped.

use std::{thread, time::Duration};

use rq_tests::{Connection, Node, Request, cluster::Cluster, wait_until};
use serde_json::json;

use crate::{desk::Desk, hrana::Stream};

/// A subquery that takes about a tenth of a second.
const COSTLY: &str = "(WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 300000) \
                      SELECT count(*) FROM n)";

const CLIENTS: usize = 100;

fn costly_write() -> Request {
    Request::post(
        "/db/execute?timeout=5m",
        json!([format!("INSERT INTO t SELECT {COSTLY}")]).to_string(),
    )
}

fn start() -> Cluster {
    let cluster =
        Cluster::builder(3).flags(["-limit-lock-idle", "1m", "-limit-lock-hold", "1m"]).start();
    cluster.node(0).execute(r#"["CREATE TABLE t (a)", "CREATE TABLE cheap (a)"]"#);
    cluster
}

/// Sends the request from many clients, which do not read their responses yet.
fn send_burst(node: &Node, request: &Request) -> Vec<Connection> {
    let send = |_| {
        let mut connection = node.connect();
        connection.set_read_timeout(Duration::from_secs(300)).unwrap();
        connection.send(request).unwrap();
        connection
    };
    (0..CLIENTS).map(send).collect()
}

fn waiting(node: &Node, kind: &str) -> usize {
    let prefix = format!("rq_admission_waiting{{kind=\"{kind}\"}} ");
    let metrics = node.get("/metrics").text();
    metrics.lines().find_map(|line| line.strip_prefix(&prefix)).unwrap().parse().unwrap()
}

fn strong_count(node: &Node) -> u64 {
    let target = "/db/query?level=strong&timeout=5m&db_timeout=5m";
    let response = node.post(target, r#"["SELECT count(*) FROM t"]"#).json();
    response["results"][0]["values"][0][0].as_u64().unwrap_or_else(|| panic!("{response}"))
}

fn assert_all_succeed(clients: Vec<Connection>) {
    for mut client in clients {
        let response = client.receive().unwrap();
        assert!(
            response.status == 200 && !response.text().contains("error"),
            "{}",
            response.text()
        );
    }
}

#[test]
fn cheap_writes_pass_costly_ones_and_patient_clients_are_all_served() {
    let cluster = start();
    let leader = cluster.node(cluster.wait_leader());
    let follower = cluster.node(cluster.a_follower());
    let clients = send_burst(follower, &costly_write());
    wait_until("the writes wait", || waiting(leader, "write") > CLIENTS / 2);

    follower.execute(r#"["INSERT INTO cheap VALUES (1)"]"#);
    assert!(waiting(leader, "write") > 0);

    // A strong read waits for all of them.
    assert_eq!(strong_count(follower), CLIENTS as u64);
    assert_all_succeed(clients);
}

#[test]
fn cheap_reads_pass_costly_ones_and_the_tools_name_the_statement() {
    let mut desk = Desk::new();
    let node = Node::start();
    desk.connect(&node);
    let read = Request::post("/db/query", json!([format!("SELECT 3 * {COSTLY}")]).to_string());
    let mut clients = Vec::new();
    wait_until("the node is overloaded", || {
        if waiting(&node, "read") < CLIENTS {
            clients.extend(send_burst(&node, &read));
        }
        node.get("/status").text().contains("overloaded")
    });

    assert_eq!(node.value("SELECT 7"), 7);
    assert_eq!(Stream::new("").run(&node, "SELECT 8"), "8");
    assert_eq!(node.get("/readyz").status, 200);
    desk.expect("rqctl status", 0, "overloaded by: SELECT ? * (WITH RECURSIVE");
    for target in ["/status", "/metrics"] {
        assert!(!node.get(target).text().contains("WITH RECURSIVE"));
    }
    assert!(waiting(&node, "read") > 0);

    drop(clients);
    wait_until("the overload ends", || desk.run("rqctl status").1.contains("All is well"));
}

#[test]
fn large_writes_wait_on_their_follower_and_all_succeed() {
    let cluster =
        Cluster::builder(3).flags(["-limit-lock-idle", "1m", "-limit-lock-hold", "1m"]).start();
    let follower = cluster.node(cluster.a_follower());
    follower.execute(r#"["CREATE TABLE t (a)"]"#);
    let body = json!([["INSERT INTO t VALUES (length(?))", "x".repeat(500_000)]]).to_string();
    let large = Request::post("/db/execute?timeout=5m", body);

    // While the lock is held, the forwarded writes cannot end.
    let mut holder = Stream::new("");
    holder.all(follower, &["BEGIN IMMEDIATE"]);
    let mut clients: Vec<_> = (0..20).map(|_| follower.connect()).collect();
    for client in &mut clients {
        client.send(&large).unwrap();
    }
    wait_until("the writes wait", || waiting(follower, "forwarded") >= 10);
    holder.all(follower, &["COMMIT"]);

    assert_all_succeed(clients);
    assert_eq!(strong_count(follower), 20);
}

#[test]
fn a_long_queue_of_short_transactions_is_reported() {
    let node = Node::start();
    node.execute(r#"["CREATE TABLE t (a)"]"#);
    let steps = ["BEGIN IMMEDIATE", &format!("INSERT INTO t SELECT {COSTLY}"), "COMMIT"];
    let steps = steps.map(|sql| json!({ "type": "execute", "stmt": { "sql": sql } }));
    let request = Request::post("/v3/pipeline", json!({ "requests": steps }).to_string());

    let mut clients = Vec::new();
    wait_until("the node is overloaded", || {
        if node.get("/db/transactions").json()["transactions"].as_array().unwrap().len() < 2 {
            clients.extend(send_burst(&node, &request));
        }
        node.get("/status").text().contains("overloaded:")
    });
}

#[test]
fn abandoned_writes_are_dropped_and_a_strong_read_settles_their_outcome() {
    let cluster = start();
    let leader = cluster.node(cluster.wait_leader());
    let follower = cluster.node(cluster.a_follower());

    // The leader learns the cost of the statement.
    leader.request(&costly_write());
    let mut before = strong_count(leader);

    for node in [leader, follower] {
        // The read settles only the writes that have arrived. While the lock is held, they can be counted.
        let mut holder = Stream::new("");
        holder.all(leader, &["BEGIN IMMEDIATE"]);
        let clients = send_burst(node, &costly_write());
        wait_until("all writes have arrived", || {
            let admitted = leader.get("/db/transactions").json()["waiting_writes"].as_u64();
            admitted.unwrap() + waiting(leader, "write") as u64 == CLIENTS as u64
        });
        holder.all(leader, &["COMMIT"]);
        drop(clients);

        let settled = strong_count(node);
        assert!(settled - before < CLIENTS as u64, "all abandoned writes have run");
        assert_eq!(waiting(leader, "write"), 0);
        node.execute(r#"["INSERT INTO cheap VALUES (1)"]"#);
        assert_eq!(strong_count(node), settled);
        before = settled;
    }
}

#[test]
fn a_write_behind_the_lock_is_settled_by_a_strong_read_and_by_a_strong_transaction() {
    let cluster =
        Cluster::builder(3).flags(["-limit-lock-idle", "1m", "-limit-lock-hold", "1m"]).start();
    let leader = cluster.node(cluster.wait_leader());
    let follower = cluster.node(cluster.a_follower());
    leader.execute(r#"["CREATE TABLE t (a)"]"#);

    for in_transaction in [false, true] {
        let mut holder = Stream::new("");
        holder.all(leader, &["BEGIN IMMEDIATE"]);
        let mut client = follower.connect();
        client.send(&Request::post("/db/execute", r#"["INSERT INTO t VALUES (1)"]"#)).unwrap();
        wait_until("the write waits", || {
            leader.get("/db/transactions").json()["waiting_writes"] == 1
        });
        drop(client);

        if in_transaction {
            let mut reader = Stream::new("");
            reader.options = "/level/strong";
            reader.all(follower, &["BEGIN"]);
            assert_eq!(reader.run(follower, "SELECT count(*) FROM t"), "0");
        } else {
            assert_eq!(strong_count(follower), 0);
        }
        holder.all(leader, &["COMMIT"]);
        assert_eq!(strong_count(leader), 0);
    }
}

#[test]
fn a_write_that_has_waited_for_a_leader_is_not_sent_after_its_input_has_ended() {
    let mut cluster = Cluster::builder(3).errors_expected().start();
    let leader = cluster.wait_leader();
    let follower = cluster.a_follower();
    cluster.node(leader).execute(r#"["CREATE TABLE t (a)"]"#);
    let send_half_closed = |node: &Node| {
        let mut client = node.connect();
        client.send(&Request::post("/db/execute", r#"["INSERT INTO t VALUES (1)"]"#)).unwrap();
        client.close_sending().unwrap();
        client.receive().map(|response| response.text()).unwrap_or_default()
    };

    // A write that need not wait is sent.
    assert!(send_half_closed(cluster.node(follower)).contains("rows_affected"));

    cluster.kill(leader);
    thread::sleep(Duration::from_millis(100));
    let response = send_half_closed(cluster.node(follower));
    assert!(response.contains("was not sent"), "{response}");
    cluster.wait_leader();
    assert_eq!(strong_count(cluster.node(follower)), 1);
}

#[test]
fn no_later_write_of_an_abandoned_pipeline_commits_after_a_strong_read() {
    let cluster = start();
    let execute = |sql: &str| json!({ "type": "execute", "stmt": { "sql": sql } });
    let requests = [execute(&format!("SELECT {COSTLY}")), execute("INSERT INTO t VALUES (1)")];
    let pipeline = Request::post("/v3/pipeline", json!({ "requests": requests }).to_string());

    for member in [cluster.wait_leader(), cluster.a_follower()] {
        let node = cluster.node(member);
        let mut client = node.connect();
        client.send(&pipeline).unwrap();
        client.close_sending().unwrap();
        thread::sleep(Duration::from_millis(50));

        let settled = strong_count(node);
        client.receive_to_end().unwrap();
        assert_eq!(strong_count(node), settled);
    }
}

#[test]
fn waiting_writes_do_not_lock_out_a_commit_or_a_cheap_read() {
    let flags =
        ["-limit-concurrent-requests", "40", "-limit-lock-idle", "1m", "-limit-lock-hold", "1m"];
    let node = Node::builder().flags(flags).start();
    node.execute(r#"["CREATE TABLE t (a)"]"#);
    node.request(&costly_write());
    let mut holder = Stream::new("");
    holder.all(&node, &["BEGIN IMMEDIATE", "INSERT INTO t VALUES (1)"]);

    let mut clients = send_burst(&node, &costly_write());
    wait_until("the waiting room is full", || waiting(&node, "write") >= 40);
    let refusal = clients.pop().unwrap().receive().unwrap();
    assert!(refusal.status == 503 && refusal.header("Retry-After").is_some(), "{}", refusal.text());
    wait_until("a cheap read is served", || node.get("/db/query?q=SELECT+7").status == 200);
    holder.all(&node, &["COMMIT"]);
}

#[test]
fn a_strong_transaction_waits_for_the_next_leader() {
    let mut cluster = Cluster::builder(3).errors_expected().start();
    let leader = cluster.wait_leader();
    let follower = cluster.a_follower();
    cluster.kill(leader);

    let mut reader = Stream::new("");
    reader.options = "/level/strong";
    reader.all(cluster.node(follower), &["BEGIN"]);
    assert_eq!(reader.run(cluster.node(follower), "SELECT count(*) FROM sqlite_schema"), "0");
}
