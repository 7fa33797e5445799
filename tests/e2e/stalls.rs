//! A store that hangs is reported by the nodes, and does not hold up a command beyond `--timeout`.
//!
//! A FIFO without a writer, or a lock that is never released, stands in for a hung network share.

use std::{
    fs::File,
    io::{self, BufRead as _, BufReader, Read as _, Write as _},
    net::{TcpListener, TcpStream},
    thread,
    time::Duration,
};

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
        thread::sleep(Duration::from_millis(500));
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

/// Responds to one request as an empty bucket would, and to a large upload only after `delay`.
fn respond_as_bucket(connection: TcpStream, delay: Duration) -> io::Result<()> {
    let mut reader = BufReader::new(connection);
    let mut head = String::new();
    while reader.read_line(&mut head)? > 2 {}
    let length = head.lines().find_map(|line| line.strip_prefix("content-length: "));
    let length = length.map_or(0, |length| length.parse().unwrap());
    reader.read_exact(&mut vec![0; length])?;
    if length > 10_000 {
        thread::sleep(delay);
    }

    let (status, body) = match head.split(' ').next() {
        Some("GET") if head.contains("list-type") => (200, "<ListBucketResult></ListBucketResult>"),
        Some("GET" | "HEAD") => (404, ""),
        _ => (200, ""),
    };
    let headers = format!("Connection: close\r\nETag: \"1\"\r\nContent-Length: {}", body.len());
    write!(reader.get_mut(), "HTTP/1.1 {status} X\r\n{headers}\r\n\r\n{body}")
}

#[test]
fn an_upload_may_take_as_long_as_its_size_needs_at_the_minimum_rate() {
    for (bytes, delay, code, message) in [
        (1_000_000, Duration::from_secs(6), 0, ""),
        (20_000, REPORT_TIMEOUT, 124, "has made no progress for 3s"),
    ] {
        let node = Node::start();
        node.execute(&json!([format!("CREATE TABLE t AS SELECT randomblob({bytes})")]).to_string());
        let store = TcpListener::bind("127.0.0.1:0").unwrap();
        let url =
            format!("s3://bucket/db?endpoint=http://{}&region=test", store.local_addr().unwrap());
        thread::spawn(move || {
            for connection in store.incoming().flatten() {
                thread::spawn(move || respond_as_bucket(connection, delay));
            }
        });

        let mut desk = Desk::new();
        desk.connect(&node);
        let keys = "AWS_ACCESS_KEY_ID=key AWS_SECRET_ACCESS_KEY=secret";
        desk.expect(&format!("{keys} rqctl backup create '{url}' --timeout 3s"), code, message);
    }
}
