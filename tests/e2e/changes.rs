//! Change data capture (CDC): the change stream, and delivery to an endpoint.

use std::{
    collections::BTreeSet,
    fs,
    io::{BufRead as _, BufReader, Read as _, Write as _},
    net::{TcpListener, TcpStream},
    sync::{Arc, Mutex},
    thread,
    time::Duration,
};

use rq_tests::{Node, Process, Request, binaries, cluster::Cluster};
use rusqlite::Connection;
use serde_json::{Value, json};
use tempfile::TempDir;

use crate::{desk::Desk, members::wait};

/// Reads the change stream line by line.
struct Lines(BufReader<TcpStream>);

impl Lines {
    fn follow(address: &str, query: &str, accept: &str) -> Self {
        let mut stream = TcpStream::connect(address).unwrap();
        stream.set_read_timeout(Some(Duration::from_secs(30))).unwrap();
        // HTTP/1.0 avoids chunked encoding.
        let request = format!("GET /db/changes{query} HTTP/1.0\r\nAccept: {accept}\r\n\r\n");
        stream.write_all(request.as_bytes()).unwrap();
        let mut lines = Self(BufReader::new(stream));
        assert!(lines.next().contains(" 200 "));
        while !lines.next().is_empty() {}
        lines
    }

    fn next(&mut self) -> String {
        let mut line = String::new();
        self.0.read_line(&mut line).unwrap();
        line.trim_end().to_owned()
    }

    /// The next message that is not a heartbeat.
    fn told(&mut self) -> Value {
        loop {
            let line = self.next();
            if !line.is_empty() {
                return serde_json::from_str(&line).unwrap();
            }
        }
    }
}

/// Summarizes the row changes of a message.
fn rows(told: &Value) -> Vec<String> {
    let events = told["events"].as_array().unwrap_or_else(|| panic!("{told}"));
    let row = |event: &Value| {
        let (before, after) = (&event["before"]["a"], &event["after"]["a"]);
        format!("{} {} {before}>{after}", event["op"].as_str().unwrap(), event["table"])
    };
    events.iter().map(row).collect()
}

const LINES: &str = "application/x-ndjson";

#[test]
fn changes_are_followed_and_resumed_after_the_node_was_killed() {
    let mut node = Node::start();
    node.execute(r#"["CREATE TABLE t (a)", "CREATE TABLE u (a)", "INSERT INTO t VALUES (0)"]"#);
    let mut lines = Lines::follow(node.http_addr(), "", LINES);
    assert_eq!(lines.next(), "", "it begins with a sign of life");
    let mut of_one_table = Lines::follow(node.http_addr(), "?tables=u", LINES);
    node.execute(r#"["INSERT INTO t VALUES (1)"]"#);
    node.execute(r#"["BEGIN; UPDATE t SET a = a + 1; INSERT INTO u VALUES (5); COMMIT"]"#);
    assert_eq!(rows(&lines.told()), ["INSERT \"t\" null>1"]);
    let last = lines.told();
    assert_eq!(rows(&last), ["UPDATE \"t\" 0>1", "UPDATE \"t\" 1>2", "INSERT \"u\" null>5"]);
    assert_eq!(rows(&of_one_table.told()), ["INSERT \"u\" null>5"]);
    node.kill();
    node.launch_again();
    node.wait_ready();
    node.execute(r#"["DELETE FROM t"]"#);
    let index = last["index"].as_u64().unwrap();
    let mut again = Lines::follow(node.http_addr(), &format!("?since={index}"), LINES);
    assert_eq!(rows(&again.told()), ["DELETE \"t\" 1>null", "DELETE \"t\" 2>null"]);
    // Server-sent events, as browsers use them.
    let resumed = format!("text/event-stream\r\nLast-Event-ID: {index}");
    let mut events = Lines::follow(node.http_addr(), "?since=0", &resumed);
    assert_eq!(events.next(), ":");
    assert_eq!(events.next(), "");
    let id = events.next();
    let (next, cluster) = id.strip_prefix("id: ").unwrap().split_once('@').unwrap();
    assert!(next.parse::<u64>().unwrap() > index);
    assert_eq!(Some(cluster), node.get("/nodes").header("x-rq-cluster"));
    assert!(events.next().starts_with("data: {\"index\":"));
}

#[test]
fn gaps_are_reported() {
    let node = Node::start();
    node.execute(r#"["CREATE TABLE t (a)", "INSERT INTO t VALUES (0)"]"#);
    let mut lines = Lines::follow(node.http_addr(), "?since=0", LINES);
    // The gap is reported without waiting for another write.
    let gap = lines.told();
    node.execute(r#"["INSERT INTO t VALUES (1)"]"#);
    assert_eq!(gap["gap"], "older changes are not kept", "{gap}");
    let next = lines.told();
    assert_eq!(rows(&next), ["INSERT \"t\" null>1"]);
    assert_eq!(next["index"].as_u64(), gap["index"].as_u64().map(|index| index + 1));
    // A load replaces the whole database.
    let folder = TempDir::new().unwrap();
    let path = folder.path().join("other.sqlite");
    Connection::open(&path)
        .unwrap()
        .execute_batch("CREATE TABLE t (a); INSERT INTO t VALUES (7)")
        .unwrap();
    assert_eq!(node.post("/db/load", fs::read(&path).unwrap()).status, 200);
    assert_eq!(lines.told()["gap"], "the database was replaced as a whole");
    node.execute(r#"["DELETE FROM t"]"#);
    assert_eq!(rows(&lines.told()), ["DELETE \"t\" 7>null"]);
    for (query, said) in
        [("?since=x", "not \"x\""), ("?since=99999", "has not reached entry 99999")]
    {
        let response = node.get(&format!("/db/changes{query}"));
        assert!(
            response.status == 400 && response.text().contains(said),
            "{query}: {}",
            response.text()
        );
    }
}

/// An endpoint that accepts most messages and rejects some.
fn endpoint(received: &Arc<Mutex<Vec<Value>>>) -> String {
    endpoint_at("127.0.0.1:0", received)
}

fn endpoint_at(address: &str, received: &Arc<Mutex<Vec<Value>>>) -> String {
    let listener = TcpListener::bind(address).unwrap();
    let address = listener.local_addr().unwrap();
    let received = Arc::clone(received);
    thread::spawn(move || {
        for (number, stream) in listener.incoming().enumerate() {
            let mut reader = BufReader::new(stream.unwrap());
            let (mut length, mut line) = (0, String::new());
            while reader.read_line(&mut line).unwrap_or_default() > 2 {
                if let Some(value) = line.to_ascii_lowercase().strip_prefix("content-length:") {
                    length = value.trim().parse().unwrap();
                }
                line.clear();
            }
            let mut body = vec![0; length];
            // The sending node was killed.
            if length == 0 || reader.read_exact(&mut body).is_err() {
                continue;
            }
            let status = if number % 5 == 4 { "503 Busy" } else { "200 OK" };
            if status.starts_with("200") {
                received.lock().unwrap().push(serde_json::from_slice(&body).unwrap());
            }
            let response =
                format!("HTTP/1.1 {status}\r\nConnection: close\r\nContent-Length: 0\r\n\r\n");
            drop(reader.into_inner().write_all(response.as_bytes()));
        }
    });
    format!("http://{address}/changes")
}

#[test]
fn all_changes_are_delivered_although_leaders_die_and_the_endpoint_refuses() {
    let received = Arc::new(Mutex::new(Vec::new()));
    let folder = TempDir::new().unwrap();
    let config = folder.path().join("cdc.json");
    let keys = json!({
        "endpoint": endpoint(&received), "service_id": "tests", "table_filter": "^t$",
        "max_batch_delay": "20ms", "transmit_min_backoff": "10ms", "high_watermark_interval": "100ms"
    });
    fs::write(&config, keys.to_string()).unwrap();
    let mut cluster = Cluster::builder(3).flags(["-cdc-config", config.to_str().unwrap()]).start();
    let addresses = cluster.http_addrs();
    let mut client = rq_tests::cluster::Caller::new(addresses, 0, Duration::from_secs(10));
    let mut execute = |sql: String| {
        let body = json!([sql]).to_string();
        while !matches!(
            client.call(&Request::post("/db/execute", &body)),
            rq_tests::cluster::RequestOutcome::Done(_)
        ) {
            client.turn();
            thread::sleep(Duration::from_millis(20));
        }
    };
    execute("CREATE TABLE t (a PRIMARY KEY)".to_owned());
    execute("CREATE TABLE other (a)".to_owned());
    for number in 0..60 {
        execute(format!("INSERT OR IGNORE INTO t VALUES ({number}); INSERT INTO other VALUES (1)"));
        if number % 20 == 19 {
            let leader = cluster.wait_leader();
            cluster.kill(leader);
            cluster.launch_again(leader);
        }
    }
    let arrived = || {
        let received = received.lock().unwrap();
        let entries =
            received.iter().flat_map(|message: &Value| message["payload"].as_array().unwrap());
        let events = entries.flat_map(|entry| entry["events"].as_array().unwrap());
        events
            .map(|event| {
                assert_eq!(event["table"], "t");
                event["after"]["a"].as_i64().unwrap()
            })
            .collect::<BTreeSet<_>>()
    };
    wait("changes are missing", || arrived().len() == 60);
    for message in received.lock().unwrap().iter() {
        assert_eq!(message["service_id"], "tests");
        let indexes: Vec<_> =
            message["payload"].as_array().unwrap().iter().map(|e| e["index"].as_u64()).collect();
        assert!(indexes.is_sorted() && indexes[0] > Some(0), "{message}");
    }
}

#[test]
fn a_leader_that_installed_a_snapshot_fetches_undelivered_changes() {
    fetch_undelivered(false);
}

#[test]
fn a_leader_waits_for_the_member_with_undelivered_changes() {
    fetch_undelivered(true);
}

/// Only the first node has the changes. It either transfers leadership, or crashes and restarts.
fn fetch_undelivered(dies: bool) {
    let (address, _) = rq_tests::free_addresses();
    let folder = TempDir::new().unwrap();
    let config = folder.path().join("cdc.json");
    let keys = json!({ "endpoint": format!("http://{address}/"), "transmit_min_backoff": "50ms", "max_batch_size": 3 });
    fs::write(&config, keys.to_string()).unwrap();
    let builder = Node::builder().flags(["-cdc-config", config.to_str().unwrap()]);
    let mut first = builder.clone().flags(["-node-id=first"]).start();
    let insert =
        |number| first.execute(&json!([format!("INSERT INTO t VALUES ({number})")]).to_string());
    first.execute(r#"["CREATE TABLE t (a)"]"#);
    (0..8).for_each(|number| drop(insert(number)));
    assert_eq!(first.post("/snapshot?trailing_logs=1", "").status, 200);
    let others = ["second", "third"]
        .map(|id| builder.clone().flags(["-node-id", id, "-join", first.raft_addr()]).start());
    insert(8);
    let has =
        |node: &Node, line: &str| node.get("/metrics").text().contains(&format!("\n{line}\n"));
    wait("they do not learn where to begin", || {
        others.iter().all(|node| node.directory().join("changes/delivered").exists())
    });
    wait("they do not vote", || first.get("/nodes").text().matches(r#""voter":true"#).count() == 3);
    if dies {
        first.kill();
    }
    wait("none of them leads", || {
        if !dies {
            first.post("/leader?wait", r#"{"id":"second"}"#);
        }
        others.iter().any(|node| has(node, "rq_leader 1"))
    });
    let received = Arc::new(Mutex::new(Vec::new()));
    if dies {
        endpoint_at(&address, &received);
        // A leader that does not wait for the changes would deliver within this time.
        thread::sleep(Duration::from_secs(2));
        first.restart();
    } else {
        wait("changes wait on a node that does not lead", || has(&first, "rq_changes_waiting 0"));
        endpoint_at(&address, &received);
    }
    let arrived = || {
        let received = received.lock().unwrap();
        let entries =
            received.iter().flat_map(|message: &Value| message["payload"].as_array().unwrap());
        entries.map(|entry| entry["events"][0]["after"]["a"].as_i64().unwrap()).collect::<Vec<_>>()
    };
    wait("the last change is missing", || arrived().contains(&8));
    assert_eq!(arrived(), (0..9).collect::<Vec<_>>());
    assert!(others.iter().all(|node| has(node, "rq_changes_gaps_total 0")));
}

#[test]
fn changes_are_retained_beyond_their_limit_while_the_endpoint_is_down() {
    let (address, _) = rq_tests::free_addresses();
    let folder = TempDir::new().unwrap();
    let config = folder.path().join("cdc.json");
    let keys = json!({ "endpoint": format!("http://{address}/"), "transmit_min_backoff": "50ms" });
    fs::write(&config, keys.to_string()).unwrap();
    let flags = ["-cdc-config", config.to_str().unwrap(), "-limit-changes-bytes", "1"];
    let node = Node::builder().flags(flags).start();
    node.execute(r#"["CREATE TABLE t (a, b)"]"#);
    // Write enough changes to fill four files.
    for number in 0..60 {
        node.execute(
            &json!([format!(
                "INSERT INTO t VALUES ({number}, replace(hex(zeroblob(500000)), '0', 'a'))"
            )])
            .to_string(),
        );
    }
    let received = Arc::new(Mutex::new(Vec::new()));
    endpoint_at(&address, &received);
    let arrived = || {
        let received = received.lock().unwrap();
        let entries =
            received.iter().flat_map(|message: &Value| message["payload"].as_array().unwrap());
        let rows = entries.map(|entry| entry["events"][0]["after"]["a"].as_i64());
        rows.collect::<BTreeSet<_>>().len()
    };
    wait("changes are missing", || arrived() == 60);
    assert!(node.get("/metrics").text().contains("\nrq_changes_gaps_total 0\n"));
    // Delivered changes are deleted.
    let bytes = || {
        let files = fs::read_dir(node.directory().join("changes")).unwrap();
        files.map(|file| file.unwrap().metadata().unwrap().len()).sum::<u64>()
    };
    wait("delivered changes are kept", || {
        node.execute(r#"["INSERT INTO t VALUES (99, NULL)"]"#);
        bytes() < 34_000_000
    });
}

#[test]
fn status_warns_of_a_gap_and_of_a_dropped_message() {
    let warning = "has left a gap in the changes for the webhook";
    let mut desk = Desk::new();
    let address = endpoint(&Arc::default());
    let node = Node::builder().flags(["-cdc-config", &address]).errors_expected().start();
    desk.connect(&node);
    node.execute(r#"["CREATE TABLE t (a)", "INSERT INTO t VALUES (1)"]"#);
    wait("the row is delivered", || node.get("/status").json()["cdc"]["highwater_mark"] != 0);
    desk.expect("rqctl status", 0, "All is well");
    assert_eq!(node.post("/db/load", node.get("/db/backup").body).status, 200);
    wait("a load leaves a gap", || desk.run("rqctl status").1.contains(warning));

    let address = format!("http://{}/", rq_tests::free_addresses().0);
    let config = json!({ "endpoint": address, "transmit_max_retries": 1 }).to_string();
    let node = Node::builder().flags(["-cdc-config", &config]).errors_expected().start();
    desk.connect(&node);
    node.execute(r#"["CREATE TABLE t (a)", "INSERT INTO t VALUES (1)"]"#);
    wait("the message is dropped", || desk.run("rqctl status").1.contains(warning));
}

/// Waits for the row `last`, and returns the entries so far: the inserted value of each, or `gap`.
fn entries_until(received: &Mutex<Vec<Value>>, last: &str) -> Vec<String> {
    let summarize = |entry: &Value| {
        // Consumers that were written for rqlite rely on these keys.
        assert!(entry["index"].is_u64() && entry["commit_timestamp"].is_i64(), "{entry}");
        let event = entry["events"].as_array().unwrap().first();
        assert_eq!(event.is_none(), entry["gap"].is_string(), "{entry}");
        event.map_or("gap", |event| event["after"]["a"].as_str().unwrap()).to_owned()
    };
    let entries = || {
        let received = received.lock().unwrap();
        let entries = received.iter().flat_map(|message| message["payload"].as_array().unwrap());
        let mut entries: Vec<_> = entries.map(summarize).collect();
        entries.dedup();
        entries
    };
    wait("the row is not delivered", || entries().iter().any(|entry| entry == last));
    entries()
}

fn insert(node: &Node, text: &str) {
    let body = json!(["CREATE TABLE IF NOT EXISTS t (a)", ["INSERT INTO t VALUES (?)", text]]);
    node.execute(&body.to_string());
}

#[test]
fn a_webhook_learns_of_a_restore_a_recovery_and_a_rebuild() {
    let (desk, received) = (Desk::new(), Arc::default());
    let config = json!({ "endpoint": endpoint(&received), "table_filter": "^t$", "transmit_min_backoff": "10ms" });
    let archive = desk.name("archive");
    let builder = Node::builder().flags(["-node-id=1", "-cdc-config", &config.to_string()]);
    let mut node = builder.clone().flags(["-archive", &archive]).errors_expected().start();
    insert(&node, "first");
    node.stop();
    node.restart();
    insert(&node, "restarted");
    assert_eq!(node.post("/db/load", node.get("/db/backup").body).status, 200);
    insert(&node, "restored");
    assert_eq!(entries_until(&received, "restored"), ["first", "restarted", "gap", "restored"]);

    node.stop();
    let peers = json!([{ "id": "1", "address": node.raft_addr() }]);
    fs::write(node.directory().join("raft/peers.json"), peers.to_string()).unwrap();
    node.restart();
    insert(&node, "recovered");
    assert_eq!(entries_until(&received, "recovered")[4..], ["gap", "recovered"]);

    node.stop();
    received.lock().unwrap().clear();
    let rebuilt = builder.flags(["-restore-from", &archive]).errors_expected().start();
    insert(&rebuilt, "rebuilt");
    assert_eq!(entries_until(&received, "rebuilt"), ["gap", "rebuilt"]);
}

#[test]
fn a_webhook_learns_that_an_older_data_directory_was_put_back() {
    let desk = Desk::new();
    put_back_an_older_directory(&desk, &["-archive", &desk.name("archive")]);
}

#[test]
fn a_webhook_learns_of_an_older_data_directory_without_an_archive() {
    put_back_an_older_directory(&Desk::new(), &[]);
}

fn put_back_an_older_directory(desk: &Desk, archive_flags: &[&str]) {
    let received = Arc::default();
    let config = json!({ "endpoint": endpoint(&received), "transmit_min_backoff": "10ms" });
    let builder = Node::builder().flags(["-cdc-config", &config.to_string()]);
    let mut node = builder.flags(archive_flags.iter().copied()).errors_expected().start();
    let directory = node.directory().display().to_string();
    insert(&node, "kept");
    node.stop();
    desk.ok(&format!("cp -a {directory} older"));
    node.restart();
    for _ in 0..20 {
        insert(&node, "lost");
    }
    assert!(!entries_until(&received, "lost").contains(&"gap".to_owned()));

    node.stop();
    desk.ok(&format!("find {directory} -mindepth 1 -delete; cp -a older/. {directory}"));
    node.restart();
    entries_until(&received, "gap");
    insert(&node, "later");
    // The older directory may not know that the first row was delivered.
    let mut entries = entries_until(&received, "later");
    entries.retain(|entry| entry != "kept");
    assert_eq!(entries, ["lost", "gap", "later"]);

    // An ordinary restart sends no gap.
    node.stop();
    received.lock().unwrap().clear();
    node.restart();
    insert(&node, "restarted");
    assert!(!entries_until(&received, "restarted").contains(&"gap".to_owned()));
}

#[test]
fn a_webhook_learns_which_tables_vacuum_has_renumbered() {
    let received = Arc::default();
    let config = json!({ "endpoint": endpoint(&received) }).to_string();
    let node = Node::builder().flags(["-cdc-config", &config]).start();
    let tables = [
        ("renumbered", "rowid, a", 1),
        ("without_holes", "a", 3),
        ("keyed", "id INTEGER PRIMARY KEY, a", 1),
        ("indexed", "a UNIQUE", 1),
    ];
    for (table, columns, deleted) in tables {
        let statements = json!([
            format!("CREATE TABLE {table} ({columns})"),
            format!("INSERT INTO {table} (a) VALUES (1), (2), (3)"),
            format!("DELETE FROM {table} WHERE a = {deleted}"),
        ]);
        node.execute(&statements.to_string());
    }

    // The second VACUUM has nothing to renumber.
    node.execute(r#"["VACUUM"]"#);
    node.execute(r#"["VACUUM"]"#);
    insert(&node, "last");
    let events = || -> Vec<Value> {
        let received = received.lock().unwrap();
        let entries = received.iter().flat_map(|message| message["payload"].as_array().unwrap());
        entries.flat_map(|entry| entry["events"].as_array().unwrap().clone()).collect()
    };
    wait("the row is not delivered", || events().iter().any(|event| event["table"] == "t"));

    let mut notices = events();
    notices.retain(|event| event["error"].is_string());
    assert_eq!(notices.len(), 1, "{notices:?}");
    assert_eq!(notices[0]["table"], "renumbered");
}

#[test]
fn a_webhook_learns_of_unrecorded_and_of_dropped_changes() {
    let (address, _) = rq_tests::free_addresses();
    let config = json!({
        "endpoint": format!("http://{address}/"), "transmit_max_retries": 2, "transmit_min_backoff": "10ms",
    });
    let flags = ["-cdc-config", &config.to_string()];

    // The notice of the dropped message waits for the endpoint.
    let node = Node::builder().flags(flags).errors_expected().start();
    insert(&node, "dropped");
    wait("nothing is dropped", || node.log().contains("dropped a batch"));
    let received = Arc::default();
    endpoint_at(&address, &received);
    insert(&node, "delivered");
    assert_eq!(entries_until(&received, "delivered"), ["gap", "delivered"]);
    drop(node);

    received.lock().unwrap().clear();
    let mut node = Node::builder().errors_expected().start();
    insert(&node, "unrecorded");
    node.stop();
    node.restart_with(&flags);
    insert(&node, "recorded");
    assert_eq!(entries_until(&received, "recorded"), ["gap", "recorded"]);
}

#[test]
fn a_subscriber_that_resumes_on_another_cluster_gets_a_gap() {
    let node = Node::builder().flags(["-record-changes"]).start();
    let first = node.post("/db/execute?raft_index", r#"["CREATE TABLE t (a)"]"#);
    let query = format!("?since={}", first.json()["raft_index"]);
    insert(&node, "row");
    let resume = |cluster: &str| {
        Lines::follow(node.http_addr(), &query, &format!("{LINES}\r\nX-Rq-Cluster: {cluster}"))
            .told()
    };
    assert!(resume("lost")["gap"].as_str().unwrap().contains("rebuilt"));
    assert_eq!(rows(&resume(node.get("/nodes").header("x-rq-cluster").unwrap())).len(), 1);
}

#[test]
fn a_bare_index_gets_a_gap_only_where_it_could_be_that_of_a_lost_cluster() {
    let desk = Desk::new();
    let archive = desk.name("archive");
    let builder = Node::builder().flags(["-node-id=1", "-record-changes"]).errors_expected();
    let write = |node: &Node| {
        let response =
            node.post("/db/execute?raft_index", r#"["CREATE TABLE IF NOT EXISTS t (a)"]"#);
        insert(node, "row");
        response.json()["raft_index"].to_string()
    };
    let gap = |node: &Node, since: &str| {
        let first = Lines::follow(node.http_addr(), &format!("?since={since}"), LINES).told();
        first["gap"].as_str().map(str::to_owned)
    };
    let check = |node: &Node, index: &str| {
        assert!(gap(node, index).unwrap().contains("X-Rq-Cluster"));
        let nodes = node.get("/nodes");
        assert_eq!(gap(node, &format!("{index}@{}", nodes.header("x-rq-cluster").unwrap())), None);
        assert!(gap(node, &format!("{index}@lost")).unwrap().contains("other indexes"));
    };

    let mut node = builder.clone().flags(["-archive", &archive]).start();
    let early = write(&node);
    assert_eq!(gap(&node, &early), None);

    node.stop();
    let peers = json!([{ "id": "1", "address": node.raft_addr() }]);
    fs::write(node.directory().join("raft/peers.json"), peers.to_string()).unwrap();
    node.restart();
    check(&node, &write(&node));
    assert!(!gap(&node, &early).is_some_and(|reason| reason.contains("X-Rq-Cluster")));

    node.stop();
    let mut rebuilt = builder.flags(["-restore-from", &archive]).start();
    check(&rebuilt, &write(&rebuilt));
    rebuilt.stop();
    rebuilt.restart();
    check(&rebuilt, &write(&rebuilt));
}

#[test]
fn a_subscriber_learns_that_renames_have_swapped_its_table() {
    let node = Node::builder().flags(["-record-changes"]).start();
    node.execute(r#"["CREATE TABLE t AS SELECT 1 AS a", "CREATE TABLE new AS SELECT 2 AS a"]"#);
    let mut lines = Lines::follow(node.http_addr(), "?tables=t", LINES);
    node.execute(r#"["ALTER TABLE t ADD b", "ALTER TABLE t RENAME a TO c"]"#);
    node.execute(r#"["ALTER TABLE t RENAME TO old", "ALTER TABLE new RENAME TO t"]"#);

    let entry = lines.told();
    let events = entry["events"].as_array().unwrap();
    let operations: Vec<_> = events.iter().map(|event| &event["op"]).collect();
    assert_eq!(operations, ["DELETE", "INSERT"]);
    assert!(events.iter().all(|event| event["error"].as_str().unwrap().contains("not listed")));
}

#[test]
fn changes_may_go_to_standard_output() {
    let directory = TempDir::new().unwrap();
    let (http, raft) = rq_tests::free_addresses();
    let flags = ["-http-addr", &http, "-raft-addr", &raft, "-cdc-config", "stdout"];
    let arguments: Vec<_> = flags.into_iter().chain([directory.path().to_str().unwrap()]).collect();
    let process = Process::start(binaries::rqd(), &arguments);
    let execute = |sql: &str| {
        let mut connection = rq_tests::Connection::open(&http).ok()?;
        connection.request(&Request::post("/db/execute", json!([sql]).to_string())).ok()
    };
    wait("no node", || {
        execute("CREATE TABLE t (a)").is_some_and(|response| response.text().contains("[{}]"))
    });
    execute("INSERT INTO t VALUES (1)");
    wait("nothing is printed", || !process.stdout().is_empty());
    let printed: Value = serde_json::from_str(&process.stdout()[0]).unwrap();
    assert_eq!(rows(&printed["payload"][0]), ["INSERT \"t\" null>1"]);

    let mut connection = rq_tests::Connection::open(&http).unwrap();
    let backup = connection.request(&Request::get("/db/backup")).unwrap().body;
    connection.request(&Request::post("/db/load", backup)).unwrap();
    wait("the gap is not printed", || process.stdout().iter().any(|line| line.contains("\"gap\"")));
}

#[test]
fn a_redirect_that_drops_the_message_is_no_delivery() {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let url = format!("http://{}/old", listener.local_addr().unwrap());
    let node = Node::builder().flags(["-cdc-config", &url]).start();
    node.execute(r#"["CREATE TABLE t (a)", "INSERT INTO t VALUES (1)"]"#);
    for (expected, status) in [("POST /old", 301), ("POST /old", 307), ("POST /new", 200)] {
        let mut reader = BufReader::new(listener.accept().unwrap().0);
        let mut request = Vec::new();
        while !request.ends_with(b"}]}]}") {
            assert!(reader.read_until(b'}', &mut request).unwrap() > 0, "no message: {request:?}");
        }
        assert!(request.starts_with(expected.as_bytes()), "{}", String::from_utf8_lossy(&request));
        let head = "Location: /new\r\nContent-Length: 0\r\nConnection: close";
        write!(reader.get_mut(), "HTTP/1.1 {status} X\r\n{head}\r\n\r\n").unwrap();
    }
}

/// The tests of `rq-http` cover the other rules for heartbeats, with a shorter interval.
#[test]
fn a_stream_ends_when_its_node_is_isolated() {
    let mut cluster = Cluster::builder(2).errors_expected().start();
    cluster.kill(1);
    wait("the node is still ready", || cluster.node(0).get("/readyz").status == 503);
    let mut lines = Lines::follow(cluster.node(0).http_addr(), "?tables=other", LINES);
    assert_eq!(lines.next(), "");
    assert!(lines.0.lines().take(5).map(Result::unwrap).count() < 5, "the stream is still open");
}

#[test]
fn a_stream_ends_when_its_user_is_removed() {
    let folder = TempDir::new().unwrap();
    let users = folder.path().join("users.json");
    let allow = |perms| fs::write(&users, json!([{ "username": "*", "perms": perms }]).to_string());
    allow(["all"].as_slice()).unwrap();
    let node = Node::builder().flags(["-auth", users.to_str().unwrap()]).errors_expected().start();
    let mut lines = Lines::follow(node.http_addr(), "", LINES);
    allow(&["execute"]).unwrap();
    wait("the file is not read", || node.get("/db/query?q=SELECT+1").status == 401);
    node.execute(r#"["CREATE TABLE t (a)", "INSERT INTO t VALUES (1)"]"#);
    let mut rest = String::new();
    lines.0.read_to_string(&mut rest).unwrap();
    assert_eq!(rest.trim(), "");
}

#[test]
fn streams_beyond_the_limit_are_refused_and_block_no_other_request() {
    use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
    let files = getrlimit(Resource::Nofile);
    setrlimit(Resource::Nofile, Rlimit { current: files.maximum, ..files }).unwrap();
    let node = Node::start();
    let mut streams: Vec<_> =
        (0..1024).map(|_| Lines::follow(node.http_addr(), "", LINES)).collect();
    let refused = node.get("/db/changes");
    assert_eq!(refused.status, 503);
    assert!(refused.text().contains("1024 change streams"), "{}", refused.text());
    node.execute(r#"["CREATE TABLE t (a)", "INSERT INTO t VALUES (1)"]"#);
    assert_eq!(node.value("SELECT count(*) FROM t"), 1);
    for stream in &mut streams {
        assert_eq!(rows(&stream.told()).len(), 1);
    }
}
