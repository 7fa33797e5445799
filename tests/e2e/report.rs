//! Provokes incidents, and checks that `rqctl report` names their causes. `external/report.rs` has
//! those that need root.

use std::{
    fs,
    path::{Path, PathBuf},
    sync::atomic::{AtomicBool, Ordering},
    thread,
    time::Duration,
};

use rq_tests::{
    Node, Request,
    cluster::{Caller, Cluster, Stream},
    wait_until,
};
use rustix::process::Signal;
use serde_json::{Value, json};

use crate::desk::Desk;

/// The user "ada" without a password, and the user "monitor" with the password "secret".
const ADA: &str = "Basic YWRhOg==";
const MONITOR: &str = "Basic bW9uaXRvcjpzZWNyZXQ=";

fn desk_at(node: &Node) -> Desk {
    let mut desk = Desk::new();
    desk.connect(node);
    desk
}

/// Waits until the report has all these texts, and returns it.
fn report_with(desk: &Desk, texts: &[&str]) -> String {
    let mut report = String::new();
    wait_until(&format!("the report has {texts:?}"), || {
        let latest = desk.ok("rqctl report --since 30m");
        if latest.lines().count() != report.lines().count() {
            println!("{latest}\n");
        }
        report = latest;
        texts.iter().all(|text| report.contains(text))
    });
    report
}

fn files(directory: &Path, extension: &str) -> Vec<PathBuf> {
    let entries = fs::read_dir(directory.join("recorder")).into_iter().flatten();
    let paths = entries.map(|entry| entry.unwrap().path());
    paths.filter(|path| path.extension().is_some_and(|it| it == extension)).collect()
}

/// The contents of a node's files, as far as they are text.
fn stored(node: &Node, extension: &str) -> String {
    let contents = files(node.directory(), extension).into_iter().flat_map(fs::read).flatten();
    String::from_utf8_lossy(&contents.collect::<Vec<_>>()).into_owned()
}

/// Waits until this many processes have recorded their start on disk.
fn wait_for_starts(node: &Node, count: usize) {
    wait_until("the start is on disk", || {
        stored(node, "samples").matches(r#""start""#).count() >= count
    });
}

#[test]
fn a_dropped_index_is_named_with_the_statement_that_overloads_the_node() {
    let node = Node::builder().errors_expected().start();
    let desk = desk_at(&node);
    desk.ok("rqsh -c 'CREATE TABLE orders AS WITH n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 300000)
        SELECT i AS customer FROM n; CREATE INDEX by_customer ON orders (customer)'");
    let lookup = Request::post("/db/query", r#"["SELECT * FROM orders WHERE customer = 4711"]"#);
    for _ in 0..20 {
        node.request(&lookup);
    }
    wait_until("the cheap runs are recorded", || {
        // A schema change ends an interval early. Otherwise this would take a minute.
        node.execute(r#"["CREATE TABLE other (a)", "DROP TABLE other"]"#);
        thread::sleep(Duration::from_millis(300));
        stored(&node, "texts").contains("WHERE customer = ?")
    });
    node.execute(r#"["DROP INDEX by_customer"]"#);

    // Add clients until they overload the node, however fast the machine is.
    let is_done = AtomicBool::new(false);
    thread::scope(|scope| {
        for _ in 0..200 {
            for _ in 0..10 {
                scope.spawn(|| {
                    while !is_done.load(Ordering::Relaxed) {
                        node.request(&lookup);
                    }
                });
            }
            thread::sleep(Duration::from_millis(200));
            if stored(&node, "samples").contains("overloaded\"") {
                break;
            }
        }
        is_done.store(true, Ordering::Relaxed);
    });

    let summary = "was overloaded, after entry";
    let report = report_with(&desk, &[summary, "dropped the index by_customer of orders"]);
    assert!(report.contains("of the time:\n    SELECT * FROM orders WHERE customer = ?\n"));
    let report: Value = serde_json::from_str(&desk.ok("rqctl report -o json")).unwrap();
    let slowdown = &report["incidents"][0]["statement"]["slowdown"];
    let steps = |when: &str| {
        slowdown[when]["steps"].as_u64().unwrap() / slowdown[when]["runs"].as_u64().unwrap()
    };
    assert!(steps("before") < 100 && steps("after") > 300_000, "{slowdown}");
    assert!(!stored(&node, "texts").contains("4711"));
    desk.expect(
        "rqctl query stats --sort steps -o name --fields sql | head -1",
        0,
        "FROM orders WHERE",
    );
}

#[test]
fn a_transaction_that_holds_the_write_lock_is_named_and_logged() {
    let node = Node::builder().flags(["-limit-lock-hold", "6s", "-limit-lock-idle", "1m"]).start();
    node.execute(r#"["CREATE TABLE tenants (n)", "CREATE TABLE tickets (subject)"]"#);
    let statements = [
        "BEGIN IMMEDIATE",
        "UPDATE tenants SET n = 'first secret'",
        "DELETE FROM tenants WHERE n = 7",
    ];
    let requests = statements.map(|sql| json!({ "type": "execute", "stmt": { "sql": sql } }));
    let job = Request::post("/v2/pipeline", json!({ "requests": requests }).to_string());
    assert_eq!(node.request(&job.header("Authorization", ADA)).status, 200);
    node.execute(r#"["INSERT INTO tickets VALUES ('help')"]"#);

    let desk = desk_at(&node);
    let facts = [
        "for a transaction of user ada",
        "of which it was idle for",
        "aborted at -limit-lock-hold",
        "at least 1 write waited",
        "first statement: UPDATE tenants SET n = ?",
        "last statement: DELETE FROM tenants WHERE n = ?",
    ];
    let report = report_with(&desk, &facts);
    assert!(!report.starts_with("No incident") && report.contains("writes waited up to"));
    wait_until("the wait is logged", || facts.iter().all(|fact| node.log().contains(fact)));
    assert!(!node.log().contains("secret") && !stored(&node, "texts").contains("secret"));

    desk.expect("rqsh -c .report", 0, facts[0]);
    wait_until("status mentions the incident", || {
        let status = desk.ok("rqctl status");
        status.starts_with("All is well") && status.contains("Last incident, at ")
    });
}

#[test]
fn a_long_write_and_a_hold_that_keep_writes_waiting_are_recorded() {
    let node = Node::builder().flags(["-limit-write-steps", "0"]).errors_expected().start();
    let desk = desk_at(&node);
    node.execute(r#"["CREATE TABLE t (a)"]"#);
    let insert = Request::post("/db/execute", r#"["INSERT INTO t VALUES (1)"]"#);
    let wait_behind = |end_blocker: &dyn Fn()| {
        let mut waiting = node.connect();
        waiting.send(&insert).unwrap();
        thread::sleep(Duration::from_millis(2500));
        end_blocker();
        waiting.receive().unwrap();
    };

    let endless = r#"["INSERT INTO t WITH n(i) AS (SELECT 1 UNION ALL SELECT i FROM n) SELECT count(*) FROM n"]"#;
    let mut long = node.connect();
    long.send(&Request::post("/db/execute", endless).header("Authorization", ADA)).unwrap();
    wait_until("the write is listed", || !desk.ok("rqctl query list -o name").is_empty());
    wait_behind(&|| drop(desk.ok("rqctl query cancel $(rqctl query list -o name) --yes")));
    report_with(&desk, &["for a long write of user ada", "statement: INSERT INTO t WITH n(i)"]);

    assert_eq!(node.post("/db/hold?id=7", "").status, 200);
    wait_behind(&|| drop(node.post("/db/hold?id=7&release", "")));
    report_with(&desk, &["for a restore or load"]);
}

#[test]
fn a_killed_leader_and_a_crash_loop_are_reported_also_from_a_directory_and_a_bundle() {
    let mut cluster = Cluster::builder(3).errors_expected().start();
    let killed = cluster.wait_leader();
    let [witness, looping] = [1, 2].map(|offset| (killed + offset) % 3);
    let [killed_id, looping_id] = [killed, looping].map(Cluster::id);
    let desk = desk_at(cluster.node(witness));

    // While the old leader is down, only its directory can tell what happened to it.
    wait_for_starts(cluster.node(killed), 1);
    cluster.kill(killed);
    cluster.wait_leader_among(&[witness, looping]);
    report_with(&desk, &["cause unknown", &format!("{killed_id} is missing")]);
    let with_directory = format!("rqctl report --dir {}", cluster.directory(killed).display());
    let report = desk.expect(&with_directory, 0, &format!("after {killed_id} ended abruptly"));
    assert!(!report.contains("is missing"), "{report}");

    cluster.launch_again(killed);
    cluster.wait_all_ready();
    for starts in 1..=5 {
        wait_for_starts(cluster.node(looping), starts);
        cluster.kill(looping);
        cluster.launch_again(looping);
        cluster.wait_ready(looping);
    }
    let summary = format!("{killed_id} ended abruptly; {looping_id} ended abruptly (5 times)");
    report_with(&desk, &[&summary, "it had run for", "(2 more times)"]);

    // Neither a bundle nor a directory needs a cluster.
    desk.ok("rqctl diag bundle bundle.tar.zst; rqctl diag bundle bundle.json.gz");
    for member in 0..3 {
        cluster.kill(member);
    }
    for bundle in ["bundle.tar.zst", "bundle.json.gz"] {
        let report = desk.expect(&format!("rqctl report --dir {bundle}"), 0, &summary);
        assert!(!report.contains("unless it is still running"), "{report}");
    }
    desk.expect(&with_directory, 0, &format!("{looping_id} is missing"));
    desk.expect("rqctl report", 5, "");
    desk.expect("rqctl report --dir nowhere", 9, "does not exist");
    desk.expect("rqctl report --dir .", 9, "no readable records");
    desk.expect("echo nonsense > file; rqctl report --dir file", 8, "or a bundle");
}

#[test]
fn a_failing_store_is_reported_with_its_start_and_end() {
    let mut desk = Desk::new();
    let store = desk.path("store");
    let config =
        json!({ "type": "file", "interval": "200ms", "sub": { "dir": store, "name": "db" } });
    fs::write(desk.path("backup.json"), config.to_string()).unwrap();
    let node = Node::builder()
        .flags(["-auto-backup", &desk.name("backup.json")])
        .errors_expected()
        .start();
    desk.connect(&node);
    node.execute(r#"["CREATE TABLE t (a)"]"#);
    wait_until("a backup is stored", || store.join("METADATA.json").exists());

    // A file in the place of the directory fails for root too.
    fs::rename(&store, desk.path("away")).unwrap();
    fs::write(&store, "").unwrap();
    node.execute(r#"["INSERT INTO t VALUES (1)"]"#);
    report_with(&desk, &["Since ", "the automatic backup was failing on"]);

    fs::remove_file(&store).unwrap();
    fs::rename(desk.path("away"), &store).unwrap();
    wait_until("the incident has ended", || !desk.ok("rqctl report").contains("Since "));
    report_with(&desk, &["the automatic backup was failing on", "Routine: "]);
}

#[test]
fn a_rolling_restart_is_no_incident() {
    let mut cluster = Cluster::start(3);
    cluster.node(0).execute(r#"["CREATE TABLE t (a)"]"#);
    for member in 0..3 {
        cluster.wait_leader();
        cluster.stop(member);
        // The first member stays down until the others have noticed.
        if member == 0 {
            wait_until("a link is broken", || {
                stored(cluster.node(1), "samples").contains("member_stopped")
            });
        }
        cluster.launch_again(member);
        cluster.wait_all_ready();
    }

    let desk = desk_at(cluster.node(0));
    let report = report_with(&desk, &["was asked to step down or to stop", "created the table t"]);
    assert!(report.starts_with("No incident"), "{report}");
    assert_eq!(report.matches("has no records: it was shut down").count(), 3, "{report}");
    assert!(!report.contains("an election"), "{report}");
    assert_eq!(report.matches("created the table t").count(), 1, "{report}");
}

#[test]
fn a_leader_that_is_stopped_on_request_is_no_incident_while_its_records_are_missing() {
    let mut cluster = Cluster::start(3);
    cluster.node(0).execute(r#"["CREATE TABLE t (a)"]"#);
    let stopped = cluster.wait_leader();
    let [witness, other] = [1, 2].map(|offset| (stopped + offset) % 3);
    cluster.stop(stopped);

    let desk = desk_at(cluster.node(witness));
    let missed = format!("could not reach {}, which had shut down", Cluster::id(stopped));
    let requested = "was asked to step down or to stop";
    let report = report_with(&desk, &[&missed, requested, "is missing"]);
    assert!(report.starts_with("No incident"), "{report}");

    // The directory of any one member says the same.
    wait_until("the link is on disk", || {
        stored(cluster.node(witness), "samples").contains("member_stopped")
    });
    cluster.stop(witness);
    cluster.stop(other);
    let line = format!("rqctl report --dir {}", cluster.directory(witness).display());
    let report = desk.expect(&line, 0, requested);
    assert!(report.contains("No incident"), "{report}");
}

#[test]
fn a_quiet_node_has_no_incident_until_its_process_is_paused() {
    let mut node = Node::start();
    node.execute(r#"["CREATE TABLE t (a)"]"#);
    let desk = desk_at(&node);
    let report = report_with(&desk, &["No incident", "CREATE TABLE t …"]);
    assert!(!report.contains("(a)"), "{report}");

    node.process().signal(Signal::STOP);
    thread::sleep(Duration::from_secs(7));
    node.process().signal(Signal::CONT);
    report_with(&desk, &["1 incident", "did not run for", "was suspended"]);
}

#[test]
fn a_statement_that_a_migration_has_broken_is_listed_with_its_errors() {
    let node = Node::start();
    node.execute(r#"["CREATE TABLE t (note)"]"#);
    let insert = r#"["INSERT INTO t (note) VALUES (1)"]"#;
    node.execute(insert);
    node.execute(r#"["ALTER TABLE t RENAME COLUMN note TO remark"]"#);
    for _ in 0..2 {
        node.post("/db/execute", insert);
    }
    report_with(&desk_at(&node), &["Statements that failed:", "2 of 3 runs: INSERT INTO t (note)"]);
}

#[test]
fn an_application_with_an_outdated_password_is_reported() {
    let mut desk = Desk::new();
    let users = json!([
        { "username": "*", "perms": ["status", "ready"] },
        { "username": "monitor", "password": "changed", "perms": ["query"] },
    ]);
    fs::write(desk.path("users.json"), users.to_string()).unwrap();
    let node = Node::builder().flags(["-auth", &desk.name("users.json")]).start();
    desk.connect(&node);

    let query = Request::get("/db/query?q=SELECT+1").header("Authorization", MONITOR);
    for _ in 0..12 {
        assert_eq!(node.request(&query).status, 401);
    }
    report_with(&desk, &["refused 12 requests with a wrong user name or password"]);
}

#[test]
fn texts_need_the_permission_query_and_are_neither_bundled_nor_kept_after_forget() {
    let mut desk = Desk::new();
    let users = json!([
        { "username": "*", "perms": ["join", "ready"] },
        { "username": "monitor", "password": "secret", "perms": ["status"] },
        { "username": "admin", "password": "secret", "perms": ["all"] },
    ]);
    fs::write(desk.path("users.json"), users.to_string()).unwrap();
    let auth = ["-auth", &desk.name("users.json")];
    let mut leader = Node::builder().flags(auth).flags(["-node-id", "a"]).start();
    let mut follower =
        Node::builder().flags(auth).flags(["-node-id", "b", "-join", leader.raft_addr()]).start();
    desk.connect(&follower);
    let admin =
        |line: &str| desk.run(&format!("export RQ_USER=admin RQ_PASSWORD=secret; {line}")).1;
    admin("rqsh -c 'SELECT my password is swordfish'");
    admin(r#"rqsh -c "CREATE TABLE patients (name); SELECT * FROM patients WHERE name = 'Alice'""#);

    let report = admin("rqctl report -o json");
    assert!(
        report.contains("FROM patients WHERE name = ?") && report.contains("of user admin"),
        "{report}"
    );
    assert!(!report.contains("Alice") && !report.contains("swordfish"));
    assert_eq!(follower.get("/recorder").status, 401);
    let limited =
        follower.request(&Request::get("/recorder?members").header("Authorization", MONITOR));
    assert!(limited.text().contains("created a table") && !limited.text().contains("is missing"));
    assert!(!limited.text().contains("patients") && !limited.text().contains("admin"));

    admin("rqctl diag bundle bundle.tar");
    for node in [&leader, &follower] {
        wait_until("the name is stored", || stored(node, "texts").contains("patients"));
        assert!(!stored(node, "samples").contains("patients"));
    }
    admin("rqctl history forget --until now --confirm history");
    for node in [&leader, &follower] {
        wait_until("the name is erased", || !stored(node, "texts").contains(r#""patients""#));
    }

    leader.kill();
    follower.kill();
    let bundled = desk.expect("rqctl report --dir bundle.tar", 0, "created a table");
    assert!(!bundled.contains("patients"), "{bundled}");
}

#[test]
fn damaged_missing_and_unwritable_files_harm_no_node_and_the_limit_holds() {
    let mut node = Node::builder().flags(["-limit-recorder-bytes", "100KiB"]).start();
    let desk = desk_at(&node);
    let directory = node.directory().join("recorder");
    assert_eq!(node.stop(), 0);
    for sequence in 2..10 {
        fs::write(directory.join(format!("{sequence:010}.samples")), [0xff; 30_000]).unwrap();
    }
    node.restart();
    wait_until("old files are removed", || files(node.directory(), "samples").len() == 3);

    // The current file is written again as a whole.
    fs::remove_dir_all(&directory).unwrap();
    node.execute(r#"["CREATE TABLE t (a)"]"#);
    wait_for_starts(&node, 1);

    // Without a directory, the node warns once and reports from memory.
    assert_eq!(node.stop(), 0);
    fs::remove_dir_all(&directory).unwrap();
    fs::write(&directory, "").unwrap();
    node.restart();
    node.execute(r#"["DROP TABLE t"]"#);
    report_with(&desk, &["dropped the table t", "not written, not readable or removed"]);
    desk.expect("rqctl status", 0, "All is well");
    assert_eq!(node.log().matches("rqctl report may have a gap").count(), 1);
}

#[test]
fn a_limit_of_zero_turns_the_recorder_off() {
    let mut node = Node::start();
    wait_for_starts(&node, 1);
    assert_eq!(node.stop(), 0);
    node.restart_with(&["-limit-recorder-bytes", "0"]);
    wait_until("the files are deleted", || !node.directory().join("recorder").exists());
    assert_eq!(node.get("/recorder").status, 501);
    desk_at(&node).expect("rqctl report", 0, "the recorder is turned off");
}

#[test]
fn the_samples_have_the_format_of_rqlite_and_survive_a_kill() {
    let mut node = Node::start();
    let mut caller = Caller::new(vec![node.http_addr().to_owned()], 0, Duration::from_secs(60));
    Stream::default().execute(&mut caller, "SELECT 1").unwrap();
    node.execute(r#"["CREATE TABLE t (a)"]"#);
    wait_until("a sample is on disk", || stored(&node, "samples").contains("http/executions"));
    node.kill();
    node.restart();

    let samples = node.get("/metrics/samples").json();
    assert_eq!(
        (&samples["collection_interval"], &samples["cdc_enabled"]),
        (&json!("10s"), &json!(false))
    );
    let values = samples["values"].as_array().unwrap();
    let sample = values.iter().find(|sample| sample["values"]["http"]["executions"] == 1).unwrap();
    assert!(sample["values"]["raft"]["term"].as_u64() > Some(0));
    let at = format!("/metrics/samples?at={}", sample["timestamp"].as_str().unwrap());
    assert_eq!(node.get(&at).json()["values"], json!([sample]));
    assert_eq!(node.get("/metrics/metadata").json()["http"]["executions"]["type"], "counter");

    for (target, status) in [
        ("/metrics/samples?at=2020-01-01T00:00:00Z", 404),
        ("/metrics/samples?at=2020-01-01T00:00:00Z&since=2020-01-01T00:00:00Z", 400),
        ("/metrics/samples?since=yesterday", 400),
        ("/recorder?since=9999-01-01T00:00:00Z", 400),
        ("/recorder?sinse=2020-01-01T00:00:00Z", 400),
        ("/recorder?members&since=-009000-01-01T00:00:00Z&until=9999-01-01T00:00:00Z", 200),
    ] {
        assert_eq!(node.get(target).status, status, "{target}");
    }
}
