//! `/metrics`, and its consumers: the alert rules, the dashboard and the manual.

use std::{
    collections::{BTreeMap, BTreeSet},
    fs,
    sync::{Arc, Mutex},
    thread,
};

use rq_tests::{Authority, Node, Request, binaries::workspace_root};
use serde_json::json;
use tempfile::TempDir;

use crate::{
    desk::{Desk, after},
    members::wait,
};

/// Parses the exposition format into the type of each metric, and the samples by name and labels. Panics on a malformed
/// line.
fn read(page: &str) -> (BTreeMap<&str, &str>, BTreeMap<&str, f64>) {
    let (mut kinds, mut samples) = (BTreeMap::new(), BTreeMap::new());
    let mut explained = "";
    for line in page.lines() {
        if let Some(rest) = line.strip_prefix("# HELP ") {
            explained = rest.split_once(' ').unwrap().0;
        } else if let Some(rest) = line.strip_prefix("# TYPE ") {
            let (name, kind) = rest.split_once(' ').unwrap();
            assert_eq!(name, explained);
            assert!(kinds.insert(name, kind).is_none(), "{name} is there twice");
            assert_eq!(kind == "counter", name.ends_with("_total"), "{name}");
        } else {
            let (sample, value) = line.rsplit_once(' ').unwrap();
            assert!(sample.starts_with(explained), "{line}");
            assert!(samples.insert(sample, value.parse().unwrap()).is_none(), "{line}");
        }
    }
    (kinds, samples)
}

/// The names of metrics in a text.
fn names(text: &str) -> BTreeSet<&str> {
    let words = text.split(|c: char| !c.is_ascii_alphanumeric() && c != '_');
    let is_name = |word: &&str| {
        ["rq_", "process_"].iter().any(|start| word.len() > start.len() && word.starts_with(start))
    };
    words.filter(is_name).collect()
}

#[test]
fn a_slow_read_can_be_listed_and_canceled() {
    let node = Node::start();
    let list = || node.get("/db/running").json();
    assert_eq!(list(), json!({ "reads": [], "writes": [] }));
    let endless =
        "WITH RECURSIVE c(x) AS (SELECT 1 UNION ALL SELECT x + 1 FROM c) SELECT count(*) FROM c";
    thread::scope(|scope| {
        let read = scope.spawn(|| node.post("/db/query", json!([endless]).to_string()));
        wait("the read is not listed", || list()["reads"][0]["sql"] == endless);
        let listed = &list()["reads"][0];
        assert!(listed["seconds"].as_f64().unwrap() > 0.0 && listed["level"] == "weak", "{listed}");
        let end = |id: &str| {
            node.request(&Request::new("DELETE", &format!("/db/running/{id}"), "")).status
        };
        assert_eq!((end("x"), end("999"), end(&listed["id"].to_string())), (400, 404, 200));
        let response = read.join().unwrap();
        assert!(response.text().contains("cancel"), "{}", response.text());
    });
    wait("it is still listed", || list()["reads"] == json!([]));
}

#[test]
fn statements_are_counted_by_their_text_without_values() {
    let node = Node::builder().flags(["-log-slow", "1ns"]).start();
    node.execute(
        r#"["CREATE TABLE t(a)", "INSERT INTO t VALUES (1), (2)", "INSERT INTO t VALUES (3)"]"#,
    );
    for number in 0..3 {
        node.get(&format!("/db/query?q=SELECT%20a%20FROM%20t%20WHERE%20a%20%3E%20{number}"));
    }
    let list = node.get("/db/statements").json();
    let find = |sql: &str| {
        let found =
            list["statements"].as_array().unwrap().iter().find(|counts| counts["sql"] == sql);
        let counts = found.unwrap_or_else(|| panic!("{sql} is missing in {list}"));
        assert!(
            counts["total_seconds"].as_f64().unwrap()
                >= counts["longest_seconds"].as_f64().unwrap()
        );
        [&counts["runs"], &counts["errors"], &counts["rows"]].map(|count| count.as_u64().unwrap())
    };
    assert_eq!(find("INSERT INTO t VALUES (?), (?)"), [1, 0, 2]);
    assert_eq!(find("INSERT INTO t VALUES (?)"), [1, 0, 1]);
    assert_eq!(find("SELECT a FROM t WHERE a > ?"), [3, 0, 6]);
    wait("it is not logged", || node.log().contains("SELECT a FROM t WHERE a > ?"));
    assert_eq!(node.request(&Request::new("DELETE", "/db/statements", "")).status, 200);
    assert_eq!(node.get("/db/statements").json(), json!({ "statements": [] }));
}

/// Whether a single node has this metric. The others need a mount, an application or another
/// member, so the external tier checks them.
fn is_permanent(name: &str) -> bool {
    let conditional =
        ["rq_mount_lag_entries", "rq_mount_holds_lock", "rq_mount_slow", "rq_link_broken"];
    !conditional.contains(&name) && !name.starts_with("rq_app_")
}

#[test]
fn every_metric_in_the_alerts_dashboard_and_manual_exists() {
    let folder = TempDir::new().unwrap();
    let config = folder.path().join("backup.json");
    let backups = json!({ "type": "file", "interval": "50ms", "verify": true, "sub": { "dir": folder.path(), "name": "db" } });
    fs::write(&config, backups.to_string()).unwrap();
    let authority = Authority::create();
    authority.issue("node", "localhost");
    let [certificate, key] = ["node.pem", "node.key"].map(|name| authority.path(name));
    let node = Node::builder()
        .flags(["-auto-backup", config.to_str().unwrap()])
        .flags(["-node-cert", &certificate, "-node-key", &key])
        .flags(["-cdc-config", "stdout"])
        .flags(["-archive", folder.path().join("archive").to_str().unwrap()])
        .start();
    node.post("/db/execute", r#"["CREATE TABLE t(a)", "INSERT INTO missing VALUES(1)"]"#);
    node.get("/db/query?q=");
    wait("no backup is counted", || {
        node.get("/metrics").text().contains("\nrq_auto_backups_total 1\n")
    });
    let response = node.get("/metrics");
    assert_eq!(response.header("content-type"), Some("text/plain; version=0.0.4; charset=utf-8"));
    let text = response.text();
    let (mut kinds, samples) = read(&text);
    for (sample, least) in [
        ("rq_ready", 1.0),
        ("rq_auto_backup_verified_timestamp_seconds", 1e9),
        ("rq_leader", 1.0),
        ("rq_raft_applied_index", 2.0),
        ("rq_write_statement_errors_total", 1.0),
        ("rq_write_duration_seconds_count{phase=\"queue\"}", 1.0),
        ("rq_write_duration_seconds_count{phase=\"log\"}", 1.0),
        ("rq_write_duration_seconds_bucket{phase=\"replicate\",le=\"+Inf\"}", 1.0),
        ("rq_write_duration_seconds_sum{phase=\"apply\"}", 1e-6),
        ("rq_http_requests_total{endpoint=\"execute\",status=\"2xx\"}", 1.0),
        ("rq_http_requests_total{endpoint=\"query\",status=\"4xx\"}", 1.0),
        ("rq_certificate_expiry_timestamp_seconds{use=\"internode\"}", 1.7e9),
        ("process_resident_memory_bytes", 1e6),
        ("process_start_time_seconds", 1.7e9),
    ] {
        assert!(samples.get(sample).is_some_and(|value| *value >= least), "{sample}: {text}");
    }
    assert_eq!(samples["rq_impaired{kind=\"disk_full\"}"], 0.0);

    let archive = folder.path().join("archive");
    wait("nothing is archived", || {
        !node.get("/metrics").text().contains("\nrq_archive_files_total 0\n")
    });
    let follower = Node::builder().flags(["-follow-archive", archive.to_str().unwrap()]).start();
    let followers_text = follower.get("/metrics").text();
    let (followers_kinds, _) = read(&followers_text);
    assert!(
        !followers_kinds.contains_key("rq_leader"),
        "it would be counted as the cluster's leader"
    );
    kinds.extend(followers_kinds);

    let root = workspace_root();
    for file in [
        "man/monitoring/prometheus-alerts.yml",
        "man/monitoring/grafana-dashboard.json",
        "man/monitoring.md",
    ] {
        let text = fs::read_to_string(root.join(file)).unwrap();
        let asked = names(&text);
        assert!(asked.len() > 5, "{file}");
        for name in asked.into_iter().filter(|name| is_permanent(name)) {
            let family =
                ["_bucket", "_sum", "_count"].iter().find_map(|end| name.strip_suffix(end));
            assert!(kinds.contains_key(family.unwrap_or(name)), "{file} asks for {name}");
        }
    }
}

#[test]
fn a_collector_gets_the_counters_at_the_interval_and_at_the_stop() {
    let runtime = tokio::runtime::Runtime::new().unwrap();
    let received: Arc<Mutex<Vec<Vec<u8>>>> = Arc::default();
    let listener = runtime.block_on(tokio::net::TcpListener::bind("127.0.0.1:0")).unwrap();
    let address = listener.local_addr().unwrap().to_string();
    let place = Arc::clone(&received);
    let export = move |headers: http::HeaderMap, body: axum::body::Bytes| {
        assert_eq!(headers["authorization"], "Bearer key");
        place.lock().unwrap().push(body.to_vec());
        // An empty protobuf response.
        std::future::ready([("content-type", "application/grpc"), ("grpc-status", "0")])
    };
    let path = "/opentelemetry.proto.collector.metrics.v1.MetricsService/Export";
    let collector = axum::Router::new().route(path, axum::routing::post(export));
    runtime.spawn(async move { axum::serve(listener, collector).await });
    let mut node = Node::builder()
        .flags(["-otlp-endpoint", &address, "-otlp-insecure", "-otlp-interval", "100ms"])
        .variable("OTEL_EXPORTER_OTLP_HEADERS", "Authorization=Bearer%20key")
        .variable("OTEL_RESOURCE_ATTRIBUTES", "deployment.environment=staging")
        .start();
    assert_eq!(node.get("/status?key=otlp_metrics.interval").json(), "100ms");
    let count = || received.lock().unwrap().len();
    wait("nothing is sent", || count() > 1);
    let page = node.get("/metrics").text();
    node.stop();
    let last = received.lock().unwrap().pop().unwrap();
    let (start, message) = last.split_at(5);
    assert_eq!(start, [&[0][..], &u32::try_from(message.len()).unwrap().to_be_bytes()].concat());
    for text in ["rqlite.store.num_snapshots", "rqlite.http.executions", "service.instance.id"] {
        assert!(message.windows(text.len()).any(|part| part == text.as_bytes()), "{text}");
    }
    let contains = |text: &str| message.windows(text.len()).any(|part| part == text.as_bytes());
    assert!(contains("deployment.environment") && contains("staging"));
    for definition in page.lines().filter_map(|line| line.strip_prefix("# HELP ")) {
        let (name, help) = definition.split_once(' ').unwrap();
        assert!(contains(name) && contains(help), "{name} is not exported");
    }
    assert!(!node.log().contains("error exporting metrics"), "{}", node.log());
}

#[test]
fn a_program_that_pins_the_wal_is_named_until_it_releases_it() {
    let node = Node::builder().flags(["-limit-wal-bytes=16777216"]).start();
    node.execute(r#"["CREATE TABLE t (a)"]"#);
    let reader = rusqlite::Connection::open(node.directory().join("db.sqlite")).unwrap();
    reader.execute_batch("BEGIN").unwrap();
    reader.query_row("SELECT count(*) FROM t", [], |_| Ok(())).unwrap();
    node.execute(r#"["INSERT INTO t VALUES (zeroblob(17000000))"]"#);
    let process = format!("process {} has the database open", std::process::id());
    let is_named = || node.get("/status?key=store.impairments").text().contains(&process);
    wait("it is not named", || is_named() && node.log().contains(&process));
    assert!(node.get("/metrics").text().contains(r#"rq_impaired{kind="wal_held"} 1"#));
    assert_eq!(node.get("/status?key=store.impairment_details").json()[0]["kind"], "wal_held");
    reader.execute_batch("COMMIT").unwrap();
    wait("it is still named", || !is_named());
}

#[test]
fn status_names_the_client_and_the_statement_of_a_slow_write() {
    let mut node = Node::builder().flags(["-limit-write-steps=0"]).start();
    let endless = "WITH RECURSIVE n (i) AS (SELECT 'secret' UNION ALL SELECT i FROM n) \
                   INSERT INTO t SELECT count(*) FROM n";
    let body = format!(r#"["CREATE TABLE t (a)", "SELECT 1; {endless}; SELECT 2"]"#);
    let mut client = node.connect();
    client.send(&Request::post("/db/execute", body)).unwrap();
    let impairments = || node.get("/status?key=store.impairments").text();
    wait("the write is not reported", || impairments().contains("has been running"));
    drop(client);
    let report = impairments();
    node.kill();
    assert!(report.contains("from a client at 127."), "{report}");
    assert!(report.contains(&format!("({})", endless.replace("'secret'", "?"))), "{report}");
}

#[test]
fn status_names_a_transaction_with_a_slow_statement_until_it_is_aborted() {
    let (mut desk, node) = (Desk::new(), Node::builder().flags(["-limit-write-steps=0"]).start());
    desk.connect(&node);
    node.execute(r#"["CREATE TABLE t (a)"]"#);
    let endless = "WITH RECURSIVE n (i) AS (SELECT 'secret' UNION ALL SELECT i FROM n) \
                   INSERT INTO t SELECT count(*) FROM n";
    let steps = ["BEGIN", endless].map(|sql| json!({ "type": "execute", "stmt": { "sql": sql } }));
    let mut client = node.connect();
    client.send(&Request::post("/v2/pipeline", json!({ "requests": steps }).to_string())).unwrap();
    let status = || desk.run("rqctl status").1;
    wait("the statement is not reported", || status().contains("Writes are blocked"));
    let report = status();
    assert!(report.contains(&endless.replace("'secret'", "?")), "{report}");
    assert!(report.contains("rqctl transaction abort"), "{report}");
    desk.ok(&format!("rqctl transaction abort --yes {}", &after(&report, "transaction ")[..16]));
    node.execute(r#"["INSERT INTO t VALUES (1)"]"#);
    desk.expect("rqctl status", 0, "All is well");
}
