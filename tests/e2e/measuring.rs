//! `rqctl bench` with real nodes: each workload does what it claims and cleans up. Servers that stall, reject or
//! disappear are covered by the tests of `rqctl`.

use std::{fs, process::Command};

use rq_tests::{Authority, Node, binaries};
use serde_json::{Value, json};
use tempfile::TempDir;

use crate::operator::{data, rqctl};

/// Runs a workload for one second, and asserts that no request failed.
fn bench(nodes: &[Node], words: &[&str]) -> Value {
    let result = data(nodes, &[&["bench", "--warmup", "0", "--duration", "1s"], words].concat());
    assert!(result["done"].as_u64().unwrap() > 0, "{result}");
    assert_eq!(result["first_failure"], Value::Null);
    result
}

#[test]
fn every_workload_runs_and_cleans_up() {
    let place = TempDir::new().unwrap();
    let nodes = [Node::start()];
    for words in [
        &["--workload", "insert", "--threads", "2"][..],
        &["--workload", "read", "--level", "linearizable"],
        &["--workload", "mixed", "--level", "none", "--rate", "200"],
        &["--queue", "--batch", "3"],
        &["--hrana", "--workload", "mixed", "--level", "none"],
    ] {
        let result = bench(&nodes, words);
        assert!(result["environment"]["server_versions"][0].as_str().unwrap().starts_with("rq "));
        assert_eq!(result["environment"]["nodes"], 1);
        assert_eq!(nodes[0].value("SELECT count(*) FROM sqlite_schema"), 0);
    }

    // Each request counted as successful added one row per statement.
    nodes[0].execute(r#"["CREATE TABLE t (id INTEGER, name TEXT)"]"#);
    let (write, read) = (place.path().join("write.sql"), place.path().join("read.sql"));
    fs::write(
        &write,
        "\\set id random(5, 8)\n\\set name text(3)\nINSERT INTO t VALUES (:id, :name); INSERT INTO t VALUES (0, :name)",
    )
    .unwrap();
    fs::write(&read, "\\level strong\nSELECT count(*) FROM t").unwrap();
    let write = format!("{}@3", write.display());
    let result = bench(
        &nodes,
        &["--batch", "2", "--transaction", "-f", &write, "-f", read.to_str().unwrap()],
    );
    let writes = result["scripts"][0]["done"].as_u64().unwrap();
    assert_eq!(nodes[0].value("SELECT count(*) FROM t"), writes * 4);
    let values = "SELECT count(DISTINCT id) || ' ' || min(length(name)) FROM t";
    assert_eq!(nodes[0].value(values), "5 3");

    let (code, stdout, stderr) = rqctl(&nodes, &["bench", "check"]);
    // The result depends on the speed of the disk, so accept both exit codes.
    assert!(code == 0 || code == 8, "{code}: {stderr}");
    assert!(stdout.lines().count() == 1 && stdout.contains("a durable insert takes"), "{stdout}");
    assert_eq!(nodes[0].value("SELECT count(*) FROM sqlite_schema"), 1);
}

#[test]
fn transactions_over_hrana_commit_what_they_count() {
    let nodes = [Node::start()];
    for (words, suffix, rows) in [
        (&["--hrana", "--transaction", "--batch", "3"][..], "", 3),
        (&["--interactive", "--batch", "2"], "", 2),
        (&["--workload", "tpcb"], "_history", 1),
    ] {
        let result = bench(&nodes, &[words, &["--keep", "-c", "4", "--timeout", "1m"]].concat());
        let newest = nodes[0].value("SELECT name FROM sqlite_schema ORDER BY rowid DESC LIMIT 1");
        let name = newest.as_str().unwrap().strip_suffix(suffix).unwrap();
        let count = nodes[0].value(&format!("SELECT count(*) FROM {name}{suffix}"));
        assert_eq!(count, result["done"].as_u64().unwrap() * rows, "{words:?}");
        if suffix.is_empty() {
            continue;
        }
        let moved = nodes[0].value(&format!("SELECT sum(delta) FROM {name}_history"));
        for (table, count) in [("accounts", 100_000), ("tellers", 10), ("branches", 1)] {
            let sql = format!("SELECT count(*), sum({}balance) FROM {name}_{table}", &table[..1]);
            assert_eq!(nodes[0].rows(&sql), [json!([count, moved])], "{table}");
        }
    }

    let place = TempDir::new().unwrap();
    let script = place.path().join("failing.sql");
    fs::write(&script, "CREATE TABLE made (a); DELETE FROM missing;").unwrap();
    let words = ["bench", "--interactive", "--warmup", "0", "-f", script.to_str().unwrap()];
    let (code, _, stderr) = rqctl(&nodes, &words);
    assert!(code == 3 && stderr.contains("no such table: missing"), "{code}: {stderr}");
    assert_eq!(nodes[0].value("SELECT count(*) FROM sqlite_schema WHERE name = 'made'"), 0);
    assert_eq!(rqctl(&nodes, &["bench", "--scale", "2"]).0, 2);
}

#[test]
fn pausing_transactions_use_the_ids_that_they_were_given() {
    let (nodes, directory) = ([Node::start()], TempDir::new().unwrap());
    nodes[0]
        .execute(r#"["CREATE TABLE orders (id INTEGER PRIMARY KEY)", "CREATE TABLE lines (id)"]"#);
    let script = directory.path().join("order.sql");
    let line = "\\set id returned()\nINSERT INTO lines VALUES (:id);";
    fs::write(&script, format!("INSERT INTO orders VALUES (NULL) RETURNING id;\n{line}")).unwrap();
    let flags = ["--pause=5ms", "-c4", "--timeout=1m", "-f", script.to_str().unwrap()];
    let result = bench(&nodes, &flags);
    // A slow machine cannot shorten the two pauses.
    assert!(result["latency_ms"]["p50"].as_f64().unwrap() >= 10.0, "{result}");
    let matched = nodes[0].value("SELECT count(DISTINCT id) FROM orders JOIN lines USING (id)");
    assert_eq!(matched, result["done"]);

    fs::write(&script, line).unwrap();
    let (code, _, stderr) = rqctl(&nodes, &[&["bench", "--warmup=0"], &flags[..]].concat());
    assert!(code == 3 && stderr.contains("returned() has no value"), "{code}: {stderr}");
}

#[test]
fn a_benchmark_can_use_tls_and_credentials() {
    let authority = Authority::create();
    authority.issue("server", "localhost");
    let users = authority.path("users.json");
    fs::write(&users, r#"[{"username": "bob", "password": "secret", "perms": ["all"]}]"#).unwrap();
    let password = authority.path("password");
    fs::write(&password, "secret").unwrap();
    let ca = authority.path("ca.pem");
    let [certificate, key] = ["server.pem", "server.key"].map(|name| authority.path(name));
    let plain = Node::builder().flags(["-auth", &users]);
    let encrypted = plain.clone().flags(["-http-cert", &certificate, "-http-key", &key]);
    for (node, scheme) in [(plain.spawn(), "http"), (encrypted.spawn(), "https")] {
        let host = format!("{scheme}://{}", node.http_addr());
        let run = |words: &[&str]| {
            let mut all =
                [words, &["--host", &host, "-u", "bob", "--password-file", &password]].concat();
            if scheme == "https" {
                all.extend(["--ca", &ca]);
            }
            rqctl(&[], &all)
        };
        let waited = run(&["node", "wait", node.raft_addr(), "--within", "1m"]);
        assert_eq!(waited.0, 0, "{waited:?}");
        let (code, stdout, stderr) =
            run(&["bench", "--warmup", "0", "--duration", "1s", "-o", "json"]);
        assert_eq!(code, 0, "{stderr}");
        let result: Value = serde_json::from_str(&stdout).unwrap();
        assert!(result["done"].as_u64() > Some(0), "{result}");
        assert_eq!(result["refused"], json!(0));
    }
}

#[test]
fn the_commands_of_the_manual_run() {
    let page = include_str!("../../man/performance.md");
    let (place, node) = (TempDir::new().unwrap(), Node::start());
    // The first is `bench check`, which the test above runs.
    for line in &rq_tests::manual::blocks(page, "sh").concat()[1..] {
        let short =
            line.replace("rqctl bench", r#""$0" bench --warmup 0 --duration 1s --host "$1""#);
        let mut shell = Command::new("sh");
        shell.args(["-c", &short]).arg(binaries::rqctl()).arg(node.http_addr());
        let output = shell.current_dir(&place).output().unwrap();
        assert!(output.status.success(), "{line}: {output:?}");
    }
}
