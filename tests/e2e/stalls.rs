//! A store that hangs is reported by the nodes, and does not hold up a command beyond `--timeout`.
//!
//! A FIFO without a writer, or a lock that is never released, stands in for a hung network share.

use std::{fs::File, net::TcpListener, time::Duration};

use rq_tests::{Node, wait_until};
use serde_json::json;

use crate::{backup_choice::start, desk::Desk};

/// The jobs are reported after a minute. This timeout is reached only if they never are.
const REPORT_TIMEOUT: Duration = Duration::from_secs(300);

#[test]
fn every_job_that_hangs_is_reported_until_it_continues() {
    let mut desk = Desk::new();
    let endpoint = TcpListener::bind("127.0.0.1:0").unwrap();
    let location = json!({ "dir": desk.path("backups"), "name": "db" });
    let flags = [
        format!("-archive={}", desk.name("archive")),
        "-archive-proof-interval=1s".to_owned(),
        format!("-auto-backup={}", json!({ "type": "file", "interval": "100ms", "sub": location })),
        format!("-cdc-config=http://{}/", endpoint.local_addr().unwrap()),
    ];
    let mut node = Node::builder().flags(flags).errors_expected().start();
    desk.connect(&node);
    let count = |value: u8| {
        let metrics = node.get("/metrics").text();
        let samples = metrics.lines().filter(|line| line.starts_with("rq_job_stalled{"));
        samples.filter(|line| line.ends_with(&format!(" {value}"))).count()
    };
    wait_until("the archive is written", || desk.path("archive/rq/proof.json").exists());
    assert_eq!(count(0), 4);

    desk.ok("sqlite3 app.db 'PRAGMA journal_mode = WAL; CREATE TABLE t (x)'");
    desk.ok("rqctl archive watch app.db followed --once");
    let following = ["-follow-archive", &desk.name("followed")];
    let mut follower = Node::builder().flags(following).errors_expected().start();
    desk.ok("mkfifo hung; mv hung followed/rq/head.json");

    let lock = File::open(desk.path("archive/rq/.lock")).unwrap();
    lock.lock().unwrap();
    // After the write, a restore test would wait for the archive instead of the store.
    wait_until("a restore test waits", || desk.run("grep began archive/rq/.upload-*").0 == 0);
    desk.ok("mkfifo backups/METADATA.json");
    node.execute(r#"["CREATE TABLE t (v)", "INSERT INTO t VALUES (1)"]"#);
    let began = std::time::Instant::now();
    while count(1) < 4 {
        assert!(began.elapsed() < REPORT_TIMEOUT, "{}", node.get("/metrics").text());
        std::thread::sleep(Duration::from_millis(500));
    }
    let status = desk.expect("rqctl status", 0, "Available, with problems");
    for job in ["archiving", "test of the archive", "automatic backup", "delivery of changes"] {
        assert!(status.contains(&format!("{job} is stalled")), "{status}");
    }
    assert_eq!(node.get("/readyz").status, 200);
    wait_until("the stall is logged", || node.log().contains("the automatic backup is stalled"));
    desk.ok("rqctl store check backups --timeout 10s");

    let follower_status = format!("rqctl status --host {}", follower.http_addr());
    wait_until("the follower reports its store", || {
        desk.run(&follower_status).1.contains("following the archive is failing")
    });
    follower.kill();

    // Only the endpoint of the changes still hangs.
    drop(lock);
    desk.ok("mv backups/METADATA.json pipe; echo > pipe");
    wait_until("the jobs continue", || count(0) == 3);
    node.kill();
}

#[test]
fn the_timeout_ends_a_command_whose_system_call_never_returns() {
    let (desk, _node) = start();
    desk.ok("rqctl backup create b/db.sqlite; mkdir -p archive/rq");
    desk.ok("rm b/*.manifest.json; mkfifo b/db.sqlite.manifest.json archive/rq/head.json");
    for command in [
        "backup create b/db.sqlite --force --on-failure 'touch failed' --metrics job.prom",
        "backup verify b/db.sqlite",
        "archive show archive",
        "restore plan archive",
    ] {
        desk.expect(&format!("rqctl {command} --timeout 2s"), 124, "has made no progress for 2s");
    }
    desk.ok("test -e failed; grep 'rq_backup_success.* 0' job.prom");
}

#[test]
fn the_timeout_ends_a_command_whose_object_store_does_not_respond() {
    let store = TcpListener::bind("127.0.0.1:0").unwrap();
    let url = format!("s3://bucket/b/?endpoint=http://{}&region=test", store.local_addr().unwrap());
    let keys = "AWS_ACCESS_KEY_ID=key AWS_SECRET_ACCESS_KEY=secret";
    let command = format!("{keys} rqctl backup list '{url}' --timeout 1s");
    Desk::new().expect(&command, 124, "has made no progress for 1s");
}
