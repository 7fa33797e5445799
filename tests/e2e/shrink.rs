//! `rqctl shrink` and `.shrink` on real nodes. `rq-sqlite` has the search of the steps themselves.

use std::{fs, os::unix::fs::FileExt as _, process::Command, time::Duration};

use rq_tests::{Node, Process, binaries, cluster::Cluster, wait_until};
use rusqlite::{Connection, OpenFlags};
use rustix::process::Signal;
use serde_json::{Value, json};

use crate::desk::{Desk, after};

const TIMEOUT: Duration = Duration::from_secs(120);
/// With these flags, a job takes hundreds of steps.
const SLOWLY: [&str; 2] = ["--max-pages=1", "--pause=20ms"];
/// A summary of the rows and their IDs.
const DIGEST: &str = "SELECT (SELECT sum(rowid * length(note) + unicode(note)) FROM events) || ' ' || \
                      (SELECT group_concat(rowid || name) FROM late)";

fn execute(node: &Node, sql: &str) {
    node.execute(&json!([sql]).to_string());
}

/// Creates a database of about 8 MB, whose first four fifths are free, and whose last page is a root.
fn fill_and_purge(node: &Node) -> Desk {
    let mut desk = Desk::new();
    desk.connect(node);
    // Unlike inserts, a load puts the pages into the database file at once.
    let seed = "CREATE TABLE events (note);
        WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT 4000)
        INSERT INTO events SELECT hex(randomblob(iif(i % 20, 500, 8000))) FROM n;
        CREATE TABLE late (id INTEGER PRIMARY KEY, name); INSERT INTO late VALUES (7, 'a')";
    Connection::open(desk.path("seed.db")).unwrap().execute_batch(seed).unwrap();
    desk.ok("rqctl load seed.db --yes");
    execute(node, "DELETE FROM events WHERE rowid <= 3200");
    assert!(file_bytes(node) > 5_000_000);
    desk
}

fn file_bytes(node: &Node) -> u64 {
    fs::metadata(node.directory().join("db.sqlite")).unwrap().len()
}

fn number(node: &Node, sql: &str) -> u64 {
    node.value(sql).as_u64().unwrap()
}

/// The number of pages in use at the start of the file, which the first moves raise.
fn low_pages_in_use(node: &Node) -> Value {
    node.value("SELECT count(*) FROM dbstat WHERE pageno < 100")
}

fn start_job(host: &str, arguments: &[&str]) -> Process {
    let mut command = Command::new(binaries::rqctl());
    command.env_clear().args(["shrink", "--yes", "--host", host]).args(arguments);
    Process::start_command(command)
}

/// Starts a slow job, and waits until it has moved a page.
fn start_slow_job(node: &Node) -> Process {
    let before = low_pages_in_use(node);
    let job = start_job(node.http_addr(), &SLOWLY);
    wait_until("the job has moved a page", || low_pages_in_use(node) != before);
    job
}

#[track_caller]
fn finish(mut job: Process, code: i32) -> String {
    let status = job.wait(TIMEOUT);
    let output = job.stderr().join("\n");
    assert_eq!(status.code(), Some(code), "{output}");
    output
}

#[test]
fn a_plan_and_a_mistake_change_nothing_and_a_job_returns_all_free_pages() {
    let node = Node::start();
    let desk = fill_and_purge(&node);
    let (pages, rows) = (number(&node, "PRAGMA page_count"), node.value(DIGEST));
    let used_bytes = 4096 * (pages - number(&node, "PRAGMA freelist_count"));
    for (command, code, text) in [
        ("rqctl shrink --dry-run", 0, "are free. This moves"),
        ("rqctl shrink --dry-run --exit-code -o json", 13, "\"moved_bytes\""),
        ("rqctl shrink", 11, "not done without --yes"),
        ("rqctl shrink --yes --max-pages 0", 2, "--max-pages"),
        ("rqsh -c '.shrink --dry-run'", 0, "Nothing was changed"),
        ("rqsh --read-only -c '.shrink --yes'", 2, "read-only"),
        ("rqsh -c BEGIN -c '.shrink --yes'", 2, "part of a transaction"),
    ] {
        desk.expect(command, code, text);
    }
    assert_eq!(node.post("/db/shrink?dry_run", "{}").status, 400);
    assert_eq!(number(&node, "PRAGMA page_count"), pages);

    let stopped = desk.expect("rqctl shrink --yes --for 2s --pause 1h", 0, "is not complete");
    let cron =
        "--lock lock --metrics shrink.prom --on-success 'echo $RQ_RETURNED_BYTES > returned'";
    let command = format!("{} --yes --quiet -o json {cron}", after(&stopped, "To continue: "));
    let report: Value = serde_json::from_str(&desk.ok(&command)).unwrap();
    assert_eq!((&report["complete"], &report["free_bytes"]), (&json!(true), &json!(0)));
    assert_eq!((file_bytes(&node), &report["database_bytes"]), (used_bytes, &json!(used_bytes)));
    desk.expect("cat returned", 0, &(pages * 4096 - used_bytes).to_string());
    desk.expect("cat shrink.prom", 0, "rq_shrink_complete{profile=\"default\"} 1");
    assert_eq!((node.value(DIGEST), node.value("PRAGMA integrity_check")), (rows, json!("ok")));
    desk.expect("rqctl shrink", 0, "nothing to shrink");
    desk.expect("rqctl shrink --dry-run --exit-code", 0, "nothing to shrink");

    // The node's own checkpoints ignore a gain as small as this one.
    execute(&node, "DELETE FROM events WHERE rowid <= 3260");
    desk.expect("rqsh -c '.shrink --yes'", 0, "has shrunk from");
    assert_eq!(file_bytes(&node), 4096 * number(&node, "PRAGMA page_count"));
}

#[test]
fn a_job_needs_the_permission_of_vacuum() {
    let files = Desk::new();
    let users = json!([
        {"username": "*", "perms": ["ready"]},
        {"username": "reader", "password": "p", "perms": ["query", "status"]},
        {"username": "writer", "password": "p", "perms": ["execute"]},
    ]);
    fs::write(files.path("users.json"), users.to_string()).unwrap();
    let mut node = Node::start();
    let desk = fill_and_purge(&node);
    node.stop();
    node.reconfigure(None, &["-auth".to_owned(), files.name("users.json")]);
    node.restart();
    desk.expect("RQ_USER=reader RQ_PASSWORD=p rqctl shrink --yes", 4, "permission execute");
    desk.ok("RQ_USER=writer RQ_PASSWORD=p rqctl shrink --yes");
    assert!(file_bytes(&node) < 2_000_000);
}

#[test]
fn steps_leave_no_trace_in_the_history_or_the_change_stream_and_are_archived() {
    let files = Desk::new();
    let archive = files.name("archive");
    let node = Node::builder().flags(["-archive", &archive, "-record-changes"]).start();
    let desk = fill_and_purge(&node);
    let rows = node.value(DIGEST);
    let last_write = || desk.ok("rqctl history --limit 1 -o name 2>/dev/null");
    execute(&node, "DELETE FROM events WHERE rowid > 3990");
    let deletion = last_write();
    execute(&node, "ALTER TABLE late RENAME TO renamed");
    let migration = last_write();
    let (index, _) = migration.split_once('.').unwrap_or((&migration, ""));
    let mut curl = Command::new("curl");
    curl.args(["-sN", &format!("http://{}/db/changes?since={index}", node.http_addr())]);
    let changes = Process::start_command(curl);

    desk.expect("rqctl shrink --yes", 0, "has shrunk from");
    assert_eq!(last_write(), migration);
    desk.ok(&format!("rqctl undo {migration} --yes; rqctl undo {deletion} --yes"));
    assert_eq!(node.value(DIGEST), rows);
    wait_until("the restored rows are streamed", || changes.stdout().concat().contains("INSERT"));
    let before_undo = changes.stdout().into_iter().take_while(|line| !line.contains("INSERT"));
    assert!(before_undo.filter(|line| line.contains("gap")).count() <= 1, "only the undone rename");

    let restored = format!(
        "rm -f restored.db; rqctl restore run {archive} --at latest --to restored.db --quiet; \
         sqlite3 restored.db \"PRAGMA integrity_check; {DIGEST}\""
    );
    let expected = format!("ok\n{}", rows.as_str().unwrap());
    // A point from before the deletion has the same rows, in a large file.
    wait_until("the archive has the last write and the small file", || {
        desk.run(&restored).1.ends_with(&expected)
            && fs::metadata(desk.path("restored.db")).unwrap().len() < 2_000_000
    });
}

#[test]
fn open_transactions_commit_after_steps() {
    let node = Node::start();
    let _desk = fill_and_purge(&node);
    let run = |baton: &Value, sql: &str| {
        let body = json!({"baton": baton, "requests": [{"type": "execute", "stmt": {"sql": sql}}]});
        let response = node.post("/v2/pipeline", body.to_string()).json();
        assert_eq!(response["results"][0]["type"], "ok", "{sql}: {response}");
        response["baton"].clone()
    };
    let job = start_slow_job(&node);
    for begin in ["BEGIN CONCURRENT", "BEGIN", "BEGIN IMMEDIATE"] {
        let mut baton = run(&Value::Null, begin);
        for sql in ["SELECT count(*) FROM events", "INSERT INTO late (name) VALUES ('b')", "COMMIT"]
        {
            // Only a transaction without the write lock lets steps pass.
            if begin == "BEGIN CONCURRENT" {
                let applied =
                    || node.get("/status").json()["store"]["raft"]["applied_index"].clone();
                let before = applied();
                wait_until("a step has passed", || applied() != before);
            }
            baton = run(&baton, sql);
        }
    }
    finish(job, 0);
    assert_eq!(node.value("SELECT group_concat(id) FROM late"), "7,8,9,10");
}

#[test]
fn a_job_waits_for_a_reader_of_the_old_pages_and_stops_at_ctrl_c() {
    let node = Node::builder().errors_expected().start();
    let desk = fill_and_purge(&node);
    let job = start_slow_job(&node);
    job.signal(Signal::INT);
    assert!(finish(job, 130).contains("To continue: rqctl"));

    let path = node.directory().join("db.sqlite");
    let reader = Connection::open_with_flags(path, OpenFlags::SQLITE_OPEN_READ_ONLY).unwrap();
    let digest = || reader.query_row(DIGEST, [], |row| row.get::<_, String>(0)).unwrap();
    reader.execute_batch("BEGIN").unwrap();
    let rows = digest();
    let job = start_job(node.http_addr(), &[]);
    wait_until("the job says why it waits", || job.stderr().concat().contains("a long read"));
    assert_eq!(digest(), rows);
    // A second run has nothing to move, and must not succeed while the file is large.
    let output = desk.expect("rqctl shrink --yes --timeout 3s", 124, "still not truncated");
    assert!(output.contains("This waits until the file is truncated"), "{output}");
    drop(reader);
    finish(job, 0);
    assert!(file_bytes(&node) < 2_000_000);
}

#[test]
fn a_job_continues_through_a_failover_and_beside_a_backup_and_a_joining_node() {
    let mut cluster = Cluster::builder(3).errors_expected().start();
    cluster.wait_all_ready();
    let leader = cluster.wait_leader();
    let mut desk = fill_and_purge(cluster.node(leader));
    let rows = cluster.node(leader).value(DIGEST);
    let job = start_slow_job(cluster.node(leader));
    cluster.kill(leader);

    let successor = cluster.wait_leader();
    desk.connect(cluster.node(successor));
    // Without the old entries, the new node needs a copy of the database.
    desk.ok("rqctl backup create during.db; rqsh -c '.snapshot 1'");
    let joiner = Node::builder()
        .flags(["-node-id", "late", "-raft-non-voter", "-join", cluster.raft_addr(successor)])
        .errors_expected()
        .start();
    let output = finish(job, 0);
    assert!(output.contains(&format!("No response from node {}", Cluster::id(leader))), "{output}");
    for member in (0..3).filter(|member| *member != leader) {
        assert!(file_bytes(cluster.node(member)) < 2_000_000, "{output}");
    }
    desk.expect(&format!("sqlite3 during.db \"{DIGEST}\""), 0, rows.as_str().unwrap());

    cluster.launch_again(leader);
    cluster.wait_all_ready();
    for node in [cluster.node(leader), &joiner] {
        wait_until("the file shrinks", || file_bytes(node) < 2_000_000);
        desk.connect(node);
        desk.expect(
            &format!("rqsh --level linearizable -c \"{DIGEST}\""),
            0,
            rows.as_str().unwrap(),
        );
    }
    cluster.assert_equal_images();
}

#[test]
fn a_backup_and_a_restore_remove_auto_vacuum_as_the_refusal_advises() {
    let mut node = Node::builder().errors_expected().start();
    let desk = fill_and_purge(&node);
    node.stop();
    // Only release 0.1 could enable the setting, so the test changes the stopped node's file.
    desk.ok(&format!(
        "sqlite3 {}/db.sqlite 'PRAGMA auto_vacuum = incremental; VACUUM'",
        node.directory().display()
    ));
    node.restart();
    desk.expect("rqctl shrink --yes", 11, "the database uses auto_vacuum");
    let id = node.get("/status?key=store.node_id").json();
    desk.ok(&format!("rqctl backup create old.db; rqctl restore run old.db --confirm {id}"));
    execute(&node, "DELETE FROM events WHERE rowid <= 3800");
    desk.expect("rqctl shrink --yes", 0, "has shrunk from");
}

#[test]
fn a_damaged_database_is_refused() {
    let mut node = Node::builder().errors_expected().start();
    let desk = fill_and_purge(&node);
    let page =
        number(&node, "SELECT max(pageno) FROM dbstat WHERE pagetype = 'leaf' AND name = 'events'");
    let pages = number(&node, "PRAGMA page_count");
    node.stop();
    let path = node.directory().join("db.sqlite");
    Connection::open(&path).unwrap().execute_batch("PRAGMA wal_checkpoint(TRUNCATE)").unwrap();
    let file = fs::File::options().write(true).open(&path).unwrap();
    file.write_all_at(&[0; 8], (page - 1) * 4096).unwrap();
    node.restart();
    let output = desk.expect("rqctl shrink --yes", 11, &format!("page {page} is malformed"));
    assert!(!output.contains("To continue"), "{output}");
    desk.ok(&format!("rqctl runbook {}", after(&output, "See rqctl runbook ")));
    assert_eq!(number(&node, "PRAGMA page_count"), pages);
}
