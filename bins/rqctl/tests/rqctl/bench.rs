//! `bench`: how outcomes are counted, when latencies start, and which tables are left behind.

use std::{
    fs,
    process::{Command, Stdio},
    sync::{
        OnceLock,
        atomic::{AtomicUsize, Ordering},
    },
    thread,
    time::{Duration, Instant},
};

use serde_json::{Value, json};

use crate::{
    Outcome, deadline, home, program, run,
    server::{Seen, Server, Step, http_response},
};

/// The response to a successful write.
const DONE: &str = r#"{"results":[{"last_insert_id":1,"rows_affected":1}]}"#;

/// A mock node that responds to benchmark requests with `script`, and accepts all other writes.
fn node(script: impl Fn() -> Vec<Step> + Send + Sync + 'static) -> Server {
    Server::start(move |seen| match seen.line.split(' ').next() {
        // It has no status or member list.
        Some("GET") => http_response("404 Not Found", ""),
        _ if is_load(seen) => script(),
        _ => http_response("200 OK", DONE),
    })
}

fn is_load(seen: &Seen) -> bool {
    String::from_utf8_lossy(&seen.body).contains("VALUES (:")
}

/// Runs a benchmark, and returns its result and the process output.
fn bench(node: &Server, words: &[&str]) -> (Value, Outcome) {
    let all = ["bench", "-o", "json", "--host", &node.address];
    let ended = run(&home(), &[&all, words].concat());
    (serde_json::from_str(&ended.stdout).unwrap_or_default(), ended)
}

/// The CREATE TABLE and DROP TABLE statements that the node received.
fn tables(node: &Server) -> Vec<String> {
    let bodies = node.seen().into_iter().map(|seen| String::from_utf8(seen.body).unwrap());
    bodies.filter(|body| body.contains(" TABLE ")).collect()
}

#[test]
fn each_response_is_counted_by_its_outcome() {
    let number = AtomicUsize::new(0);
    let node = node(move || match number.fetch_add(1, Ordering::SeqCst) % 5 {
        0 => http_response("200 OK", DONE),
        1 => http_response("200 OK", r#"{"results":[{"error":"no such table: t"}]}"#),
        2 => http_response("503 Service Unavailable", "leader not found"),
        3 => vec![],
        _ => vec![Step::Hold],
    });
    let words = ["--warmup", "0", "--duration", "3s", "--timeout", "1s", "-c", "1"];
    let (result, ended) = bench(&node, &words);
    assert_eq!(ended.code, Some(3), "{ended:?}");
    let sent = node.seen().iter().filter(|seen| is_load(seen)).count();
    let names = ["done", "sql_errors", "refused", "unknown", "timed_out"];
    let counts = names.map(|name| result[name].as_u64().unwrap());
    assert_eq!(counts.iter().sum::<u64>(), sent as u64, "{result}");
    assert!(counts.iter().max().unwrap() - counts.iter().min().unwrap() <= 1, "{result}");
    let said = format!("{} of {sent} requests failed; the first error: ", sent as u64 - counts[0]);
    assert!(ended.stderr.contains(&said) && ended.stderr.contains("no such table"), "{ended:?}");
}

#[test]
fn a_run_without_any_success_fails_with_the_first_error() {
    for (head, body, code, said) in [
        ("200 OK", r#"{"results":[{"error":"near \"x\": syntax error"}]}"#, 3, "syntax error"),
        ("401 Unauthorized", "", 4, "requires authentication"),
        ("503 Service Unavailable", "leader not found", 6, "leader not found"),
    ] {
        let node = node(move || http_response(head, body));
        let (result, ended) =
            bench(&node, &["--warmup", "0", "--duration", "200ms", "--rate", "100"]);
        assert_eq!((ended.code, result), (Some(code), Value::Null), "{ended:?}");
        assert!(
            ended.stderr.contains("no request succeeded") && ended.stderr.contains(said),
            "{ended:?}"
        );
        assert_eq!(tables(&node).len(), 2, "the table is left behind");
    }
    let node = node(|| http_response("200 OK", DONE));
    let (_, ended) = bench(&node, &["--duration", "200ms", "--warmup", "100ms", "--rate", "1"]);
    assert!(
        ended.code == Some(1) && ended.stderr.contains("no request was scheduled"),
        "{ended:?}"
    );
}

#[test]
fn a_stall_affects_every_request_scheduled_during_it() {
    const STALL: Duration = Duration::from_millis(500);
    let (first, number) = (OnceLock::new(), AtomicUsize::new(0));
    let node = node(move || {
        // The first hundred responses are fast, and then the server stalls for half a second.
        if number.fetch_add(1, Ordering::SeqCst) >= 100 {
            let stalled_at = first.get_or_init(Instant::now);
            thread::sleep(STALL.saturating_sub(stalled_at.elapsed()));
        }
        http_response("200 OK", DONE)
    });
    let words = ["--warmup", "0", "--duration", "1s", "--rate", "400", "-c", "4"];
    let (result, ended) = bench(&node, &words);
    assert_eq!(ended.code, Some(0), "{ended:?}");
    assert_eq!((&result["done"], &result["settings"]["rate"]), (&json!(400), &json!(400.0)));
    // 200 of the 400 requests were scheduled during the stall, although four connections could send only four of them.
    let p90 = result["latency_ms"]["p90"].as_f64().unwrap();
    assert!(p90 >= 250.0, "{result}");
}

#[test]
fn an_invalid_script_is_rejected_before_any_request() {
    let (home, node) = (home(), node(|| http_response("200 OK", DONE)));
    fs::write(home.path().join("bad.sql"), "SELECT 1;\nSELECT :id;\n").unwrap();
    fs::write(home.path().join("good.sql"), "\\set id random(1, 9)\nSELECT * FROM (VALUES (:id))")
        .unwrap();
    let bench = |words: &[&str]| {
        run(&home, &[&["bench", "--host", &node.address, "--duration", "1s"], words].concat())
    };
    for (words, code, said) in [
        (&["-f", "good.sql", "-f", "bad.sql@3"][..], 2, "bad.sql:2: :id has no value"),
        (&["-f", "none.sql"], 9, "none.sql"),
        (&["-f", "good.sql@0"], 2, "the weight must be"),
        (&["-f", "good.sql", "--queue"], 2, "--queue requires a script that only writes"),
        (&["-f", "good.sql", "--workload", "read"], 2, "--workload"),
        (&["-c", "0"], 2, "--connections"),
        (&["--rate", "0"], 2, "--rate"),
        (&["check", "-c", "4"], 2, "--connections"),
        (&["--compare", "good.sql"], 2, "good.sql is not a benchmark result"),
    ] {
        let ended = bench(words);
        assert_eq!(ended.code, Some(code), "{words:?}: {ended:?}");
        assert!(ended.stderr.contains(said), "{words:?}: {ended:?}");
    }
    assert_eq!(node.lines(), [""; 0]);
    let ended = bench(&["-f", "good.sql@2", "--level", "none", "--warmup", "0"]);
    assert_eq!((ended.code, tables(&node).len()), (Some(0), 0), "{ended:?}");
    assert!(node.lines().contains(&"POST /db/query?level=none".to_owned()));
}

#[test]
fn a_result_is_compared_with_a_baseline() {
    let (home, node) = (home(), node(|| http_response("200 OK", DONE)));
    let file = home.path().join("before.json");
    let bench = |words: &[&str]| {
        let all = ["bench", "--warmup", "0", "--duration", "1s", "--host", &node.address];
        run(&home, &[&all, words].concat())
    };
    let before = bench(&["-o", "json"]);
    let mut data: Value = serde_json::from_str(&before.stdout).unwrap();
    for (rate, code) in [(0.001, 0), (1e9, 8)] {
        data["per_second"] = json!(rate);
        fs::write(&file, data.to_string()).unwrap();
        let ended = bench(&["--compare", "before.json"]);
        assert_eq!(ended.code, Some(code), "{ended:?}");
        assert!(ended.stdout.contains("before ") && ended.stdout.contains("change "), "{ended:?}");
        assert_eq!(ended.stderr.contains("per second regressed"), code == 8, "{ended:?}");
    }
    let ended = bench(&["--compare", "before.json", "--tolerance", "100", "-c", "2", "-o", "json"]);
    assert_eq!(ended.code, Some(0), "{ended:?}");
    assert!(
        ended.stderr.contains("different settings: connections was 16, and is now 2"),
        "{ended:?}"
    );
    let data: Value = serde_json::from_str(&ended.stdout).unwrap();
    assert_eq!(data["comparison"]["is_worse"], false);
}

#[test]
fn ndjson_prints_a_line_per_second_and_then_the_result() {
    let (home, node) = (home(), node(|| http_response("200 OK", DONE)));
    let words = ["bench", "--warmup", "0", "--duration", "1900ms", "-o", "ndjson"];
    let ended = run(&home, &[&words[..], &["--host", &node.address]].concat());
    assert_eq!(ended.code, Some(0), "{ended:?}");
    let lines: Vec<Value> =
        ended.stdout.lines().map(|line| serde_json::from_str(line).unwrap()).collect();
    let (result, seconds) = lines.split_last().unwrap();
    assert_eq!((&seconds[0]["second"], &seconds[1]["second"]), (&json!(1), &json!(2)));
    let done = |data: &Value| data["done"].as_u64().unwrap();
    assert_eq!(seconds.iter().map(done).sum::<u64>(), done(result));
}

#[test]
fn the_table_is_dropped_unless_keep_is_set() {
    let home = home();
    for (words, signal, dropped) in [
        (&["--duration", "1s"][..], None, true),
        (&["--duration", "1s", "--keep"], None, false),
        (&["--duration", "1h"], Some("INT"), true),
    ] {
        let node = node(|| http_response("200 OK", DONE));
        let all = ["bench", "--workload", "mixed", "--warmup", "0", "--host", &node.address];
        let mut command = program(home.path(), &[&all, words].concat());
        let child = command.stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
        if let Some(signal) = signal {
            deadline::wait_until(|| node.seen().iter().any(is_load));
            let kill = Command::new("kill").args(["-s", signal, &child.id().to_string()]).status();
            assert!(kill.unwrap().success());
        }
        let ended = Outcome::from(child.wait_with_output().unwrap());
        assert_eq!(ended.code, Some(if signal.is_some() { 130 } else { 0 }), "{ended:?}");
        let tables = tables(&node);
        let name = tables[0].split_whitespace().nth(2).unwrap();
        assert!(name.starts_with("rqctl_bench_"), "{tables:?}");
        if dropped {
            assert!(tables[1].contains(&format!("DROP TABLE {name}\"")), "{tables:?}");
        } else {
            assert!(tables.len() == 1 && ended.stderr.contains(&format!("table {name} was kept")));
        }
    }
}
