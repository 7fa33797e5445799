//! A disk that fills up and is freed again: writes are rejected, reads continue, and writes resume automatically.
//! Acknowledged writes survive, even if the node is killed.

use std::{
    fs::{self, File},
    io::Write as _,
    path::{Path, PathBuf},
    process::Command,
    thread,
    time::{Duration, Instant},
};

use rq_tests::{Node, NodeBuilder, Response};
use serde_json::{Value, json};
use tempfile::TempDir;

use crate::{Suite, desk::Desk};

/// The size of the file system.
const SIZE: u64 = 256 << 20;

/// The minimum free space, for tests that configure one.
const MIN_FREE_BYTES: u64 = 32 << 20;

/// How long a client waits for the response to a write before the outcome counts as unknown.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(3);

/// The timeout of every wait. Only a hang reaches it.
const TIMEOUT: Duration = Duration::from_secs(60);

/// The tests of this module.
pub(crate) fn suites() -> Vec<Suite> {
    vec![
        Suite {
            name: "full_disk::below_the_minimum_free_space",
            need: need_mount,
            run: below_the_minimum_free_space,
        },
        Suite { name: "full_disk::the_history_survives", need: need_mount, run: history_survives },
        Suite {
            name: "full_disk::an_idle_reader_stops_no_write",
            need: need_mount,
            run: idle_reader,
        },
        Suite {
            name: "full_disk::an_outside_reader_is_named",
            need: need_mount,
            run: outside_reader,
        },
        Suite {
            name: "full_disk::a_failed_checkpoint_is_named",
            need: need_mount,
            run: failed_checkpoint,
        },
        Suite {
            name: "full_disk::preallocated_blocks_belong_to_the_node",
            need: need_mount,
            run: preallocated_blocks,
        },
        Suite {
            name: "full_disk::a_copy_gives_way_to_its_upload",
            need: need_mount,
            run: copy_gives_way,
        },
        Suite {
            name: "full_disk::a_kept_wal_is_no_space_for_a_vacuum",
            need: need_mount,
            run: kept_wal,
        },
        Suite { name: "full_disk::no_byte_left", need: need_mount, run: no_byte_left },
        Suite { name: "full_disk::filled_by_its_own_writes", need: need_mount, run: own_writes },
        Suite {
            name: "full_disk::a_write_larger_than_the_disk",
            need: need_mount,
            run: large_write,
        },
        Suite { name: "full_disk::killed_while_full", need: need_mount, run: killed_while_full },
        Suite { name: "full_disk::started_while_full", need: need_mount, run: started_while_full },
        Suite {
            name: "full_disk::restarted_with_no_byte_left",
            need: need_mount,
            run: restarted_with_no_byte_left,
        },
        Suite { name: "full_disk::a_sort_larger_than_the_disk", need: need_mount, run: large_sort },
        Suite { name: "full_disk::no_space_for_a_backup", need: need_mount, run: full_backups },
        Suite { name: "full_disk::backups_need_no_space", need: need_mount, run: streamed_backups },
        Suite { name: "full_disk::a_slow_backup_is_cancelled", need: need_mount, run: slow_backup },
    ]
}

pub(crate) fn need_mount() -> Result<(), String> {
    Disk::mount().map(drop)
}

/// A small file system in memory, unmounted when dropped.
pub(crate) struct Disk {
    place: TempDir,
}

impl Disk {
    pub(crate) fn mount() -> Result<Self, String> {
        Self::with_size(SIZE)
    }

    /// With zero, the file system has no limit, and reports no size.
    pub(crate) fn with_size(bytes: u64) -> Result<Self, String> {
        let place = TempDir::with_prefix("rq-disk-").map_err(|error| error.to_string())?;
        let output = Command::new("mount")
            .args(["-t", "tmpfs", "-o", &format!("size={bytes}"), "tmpfs"])
            .arg(place.path())
            .output()
            .map_err(|error| format!("mount: {error}"))?;
        if output.status.success() {
            return Ok(Self { place });
        }
        let message = String::from_utf8_lossy(&output.stderr).trim().to_owned();
        Err(format!("a file system cannot be mounted (root is needed): {message}"))
    }

    pub(crate) fn path(&self) -> &Path {
        self.place.path()
    }

    fn filler(&self) -> PathBuf {
        self.path().join("filler")
    }

    pub(crate) fn free(&self) -> u64 {
        let space = rustix::fs::statvfs(self.path()).unwrap();
        space.f_bavail * space.f_frsize
    }

    /// Fills the disk until only `left` bytes are free.
    pub(crate) fn fill(&self, left: u64) {
        let mut file = File::options().create(true).append(true).open(self.filler()).unwrap();
        let chunk = vec![0; 64 << 10];
        while self.free() > left {
            let wanted = usize::try_from((self.free() - left).min(chunk.len() as u64)).unwrap();
            if file.write(&chunk[..wanted]).is_err() {
                break;
            }
        }
    }

    pub(crate) fn release(&self) {
        fs::remove_file(self.filler()).unwrap();
    }

    /// Starts a node on this disk and creates a table. The node may log errors.
    fn node(&self, flags: &[&str]) -> Node {
        let node = self.builder(flags).start();
        node.execute(r#"["CREATE TABLE t(n INTEGER, pad BLOB)"]"#);
        node
    }

    pub(crate) fn builder(&self, flags: &[&str]) -> NodeBuilder {
        Node::builder()
            .directory(&self.path().join("data"))
            .flags(flags.iter().copied())
            .errors_expected()
    }
}

impl Drop for Disk {
    fn drop(&mut self) {
        let status = Command::new("umount").arg("-l").arg(self.path()).status();
        assert!(status.is_ok_and(|status| status.success()), "umount {}", self.path().display());
    }
}

/// Inserts numbered rows, and tracks which were acknowledged.
#[derive(Default)]
struct Rows {
    next: u64,
    acknowledged: Vec<u64>,
    unknown: Vec<u64>,
}

impl Rows {
    /// Inserts one row with this much padding.
    fn insert(&mut self, node: &Node, pad: u64) -> Option<Response> {
        self.next += 1;
        let body = json!([["INSERT INTO t VALUES(?, randomblob(?))", self.next, pad]]);
        let request = rq_tests::Request::post("/db/execute", body.to_string());
        // A write that runs out of space while being applied is already in the log. Its response waits until space is
        // free, so the client times out first.
        let response = node.try_connect().and_then(|mut connection| {
            connection.set_read_timeout(RESPONSE_TIMEOUT)?;
            connection.request(&request)
        });
        let Ok(response) = response else {
            self.unknown.push(self.next);
            return None;
        };
        if response.status == 200 && !response.text().contains("error") {
            self.acknowledged.push(self.next);
        } else if !response.header("x-rq-error").unwrap_or_default().contains("outcome=not-done") {
            self.unknown.push(self.next);
        }
        Some(response)
    }

    /// Checks that each acknowledged row exists once, that any other row had an unknown outcome, and that the file is
    /// intact.
    fn check(&self, node: &Node) {
        let mut unseen = self.acknowledged.clone();
        for row in node.rows("SELECT n, count(*) FROM t GROUP BY n") {
            let n = row[0].as_u64().unwrap();
            assert_eq!(row[1], 1, "row {n} is there more than once");
            match unseen.iter().position(|expected| *expected == n) {
                Some(place) => drop(unseen.swap_remove(place)),
                None => assert!(self.unknown.contains(&n), "row {n} was refused and is there"),
            }
        }
        assert!(unseen.is_empty(), "acknowledged rows are missing: {unseen:?}");
        assert_eq!(node.value("PRAGMA integrity_check"), "ok");
    }

    /// Writes until a write is refused, and returns that response.
    fn until_refused(&mut self, node: &Node, pad: u64) -> Response {
        let start = Instant::now();
        loop {
            let response = self.insert(node, pad);
            if let Some(response) = response.filter(|response| response.status != 200) {
                return response;
            }
            assert!(start.elapsed() < TIMEOUT, "no write was refused");
        }
    }

    /// Writes until a write succeeds again.
    fn until_accepted(&mut self, node: &Node) {
        let start = Instant::now();
        while self.insert(node, 10).is_none_or(|response| response.status != 200) {
            assert!(start.elapsed() < TIMEOUT, "writes do not resume:\n{}", node.log());
            thread::sleep(Duration::from_millis(50));
        }
    }
}

fn assert_507(response: &Response) {
    assert_eq!(response.status, 507, "{response:?}");
    assert!(response.header("retry-after").is_some(), "{response:?}");
    let code = response.header("x-rq-error").unwrap_or_default();
    assert!(code.contains("outcome=not-done"), "{response:?}");
}

/// Asserts that reads succeed. While an entry is blocked, only levels that do not wait for it can.
fn assert_reads(node: &Node, levels: &[&str]) {
    for level in levels {
        let response =
            node.post(&format!("/db/query?level={level}"), r#"["SELECT count(*) FROM t"]"#);
        assert!(response.json()["results"][0]["values"][0][0].is_u64(), "{level}: {response:?}");
    }
    assert_eq!(node.get("/status").status, 200);
}

fn below_the_minimum_free_space() {
    let disk = Disk::mount().unwrap();
    let mut node = disk.node(&[&format!("-limit-free-space={MIN_FREE_BYTES}")]);
    let mut rows = Rows::default();
    for _ in 0..20 {
        rows.insert(&node, 100);
    }
    for _ in 0..3 {
        disk.fill(MIN_FREE_BYTES / 2);
        assert_507(&rows.until_refused(&node, 100));
        assert_reads(&node, &["none", "weak", "linearizable"]);
        // Every write endpoint returns the same error.
        assert_507(&node.post("/db/request", r#"["INSERT INTO t VALUES(0, 0)"]"#));
        rows.check(&node);
        disk.release();
        rows.until_accepted(&node);
    }
    rows.check(&node);
    assert_eq!(node.stop(), 0);
    node.restart();
    rows.check(&node);
    assert_eq!(node.stop(), 0);
}

fn no_byte_left() {
    let disk = Disk::mount().unwrap();
    let mut node = disk.node(&["-limit-free-space=0", "-raft-snap-int=100ms"]);
    let mut rows = Rows::default();
    for round in 0..3 {
        for _ in 0..20 {
            rows.insert(&node, 1000);
        }
        disk.fill(0);
        // Preallocated space may still serve a few writes.
        let refused = rows.until_refused(&node, 300_000);
        assert!(matches!(refused.status, 503 | 507), "{refused:?}");
        assert!(
            node.process().try_wait().is_none(),
            "round {round}: the node died:\n{}",
            node.log()
        );
        assert_reads(&node, &["none", "weak"]);
        disk.release();
        rows.until_accepted(&node);
        rows.check(&node);
    }
    node.kill();
    node.restart();
    rows.check(&node);
    assert_eq!(node.stop(), 0);
}

fn own_writes() {
    let disk = Disk::mount().unwrap();
    let mut node = disk.node(&[&format!("-limit-free-space={MIN_FREE_BYTES}")]);
    let mut rows = Rows::default();
    disk.fill(MIN_FREE_BYTES + (8 << 20));
    let refused = rows.until_refused(&node, 500_000);
    assert_507(&refused);
    assert_reads(&node, &["none", "weak", "linearizable"]);
    disk.release();
    rows.until_accepted(&node);
    rows.check(&node);
    assert_eq!(node.stop(), 0);
}

/// The page budget is far larger than the disk. The statement must fail at the available space, and leave the node able
/// to continue.
fn large_write() {
    let disk = Disk::mount().unwrap();
    let mut node = disk.node(&["-limit-free-space=0"]);
    let mut rows = Rows::default();
    rows.insert(&node, 1000);
    let large = "WITH RECURSIVE c(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM c WHERE i < 100) \
                 INSERT INTO t SELECT NULL, zeroblob(10000000) FROM c";
    let request = rq_tests::Request::post("/db/execute", json!([large]).to_string());
    let response = node.try_connect().unwrap().request(&request).unwrap();
    let text = response.text();
    assert!(
        response.status == 200 && text.contains("would write more than"),
        "{} {text}",
        response.status
    );
    // A script that commits an open savepoint runs on a copy of the database.
    let response = node.post("/db/load", format!("BEGIN; SAVEPOINT s; {large}; COMMIT;"));
    assert!(response.status == 507 && response.text().contains("disk became full"), "{response:?}");
    rows.until_accepted(&node);
    rows.check(&node);
    node.kill();
    node.restart();
    rows.insert(&node, 1000);
    rows.check(&node);
    assert_eq!(node.stop(), 0);
}

fn killed_while_full() {
    let disk = Disk::mount().unwrap();
    let mut node = disk.node(&["-limit-free-space=0", "-raft-snap-int=100ms"]);
    let mut rows = Rows::default();
    for _ in 0..20 {
        rows.insert(&node, 1000);
    }
    disk.fill(0);
    rows.until_refused(&node, 300_000);
    node.kill();
    disk.release();
    node.restart();
    rows.check(&node);
    rows.until_accepted(&node);
    rows.check(&node);
    assert_eq!(node.stop(), 0);
}

fn restarted_with_no_byte_left() {
    let disk = Disk::mount().unwrap();
    let mut node = disk.node(&[]);
    let mut rows = Rows::default();
    rows.insert(&node, 1000);
    for is_killed in [true, false, true] {
        if is_killed {
            node.kill();
        } else {
            assert_eq!(node.stop(), 0);
        }
        disk.fill(0);
        node.restart();
        assert_reads(&node, &["none", "weak", "linearizable"]);
    }
    disk.release();
    rows.until_accepted(&node);
    rows.check(&node);
    assert_eq!(node.stop(), 0);
}

fn started_while_full() {
    let disk = Disk::mount().unwrap();
    let mut node = disk.node(&[&format!("-limit-free-space={MIN_FREE_BYTES}")]);
    let mut rows = Rows::default();
    for _ in 0..20 {
        rows.insert(&node, 1000);
    }
    node.kill();
    disk.fill(1 << 20);
    // The node starts and serves reads, and reports that it cannot write.
    let mut node = disk.builder(&[&format!("-limit-free-space={MIN_FREE_BYTES}")]).spawn();
    let start = Instant::now();
    while !node.try_connect().is_ok_and(|mut connection| {
        let read = rq_tests::Request::post("/db/query?level=none", r#"["SELECT count(*) FROM t"]"#);
        connection.request(&read).is_ok_and(|response| {
            response.status == 200 && response.text().contains(r#""values":[[20]]"#)
        })
    }) {
        let ended = node.process().try_wait();
        assert!(ended.is_none(), "the node ended with {ended:?}:\n{}", node.log());
        assert!(start.elapsed() < TIMEOUT, "no read is served:\n{}", node.log());
        thread::sleep(Duration::from_millis(50));
    }
    disk.release();
    rows.until_accepted(&node);
    rows.check(&node);
    assert_eq!(node.stop(), 0);
}

fn large_sort() {
    // Temporary files count against a request's budget. Otherwise one statement could be impossible to apply on any
    // node, and would block all later writes.
    let disk = Disk::mount().unwrap();
    let mut node = disk.node(&["-limit-write-pages=10000", "-limit-request-time=20s"]);
    let mut rows = Rows::default();
    rows.insert(&node, 100);
    let sql = "CREATE TABLE u AS WITH c(x) AS (VALUES(1) UNION ALL SELECT x + 1 FROM c) \
               SELECT hex(zeroblob(1000)) AS v FROM c ORDER BY random()";
    let response = node.post("/db/execute", json!([sql]).to_string());
    assert_eq!(response.status, 200, "{response:?}\n{}", node.log());
    assert!(response.json()["results"][0]["error"].is_string(), "{response:?}");
    rows.until_accepted(&node);
    rows.check(&node);
    assert_eq!(node.stop(), 0);
}

/// When the directory for automatic backups is full, the last backup is kept, the cause is reported, and backups resume
/// once space is free.
fn full_backups() {
    let disk = Disk::mount().unwrap();
    let home = TempDir::new().unwrap();
    let config = home.path().join("backup.json");
    let sub = json!({ "dir": disk.path(), "name": "db" });
    let keys = json!({ "type": "file", "interval": "50ms", "no_compress": true, "sub": sub });
    fs::write(&config, keys.to_string()).unwrap();
    let node = Node::builder().flags(["-auto-backup", config.to_str().unwrap()]).start();
    let wait = |what: &str, reached: &dyn Fn(&Value) -> bool| {
        let start = Instant::now();
        loop {
            let status = node.get("/status?key=auto_backups").json();
            if reached(&status) {
                return;
            }
            assert!(start.elapsed() < TIMEOUT, "{what}: {status}");
            thread::sleep(Duration::from_millis(20));
        }
    };
    let first = |status: &Value| status["last_index"] != "0";
    node.execute(r#"["CREATE TABLE t(n INTEGER, pad BLOB)"]"#);
    wait("no first backup", &first);
    let kept = fs::read(disk.path().join("db")).unwrap();
    disk.fill(1 << 20);
    node.execute(r#"["INSERT INTO t VALUES(1, randomblob(5000000))"]"#);
    let is_told = |status: &Value| {
        status["last_error"].as_str().is_some_and(|error| error.contains("No space left"))
    };
    wait("nothing is told", &is_told);
    assert_eq!(fs::read(disk.path().join("db")).unwrap(), kept);
    disk.release();
    wait("no backup", &|status| status.get("last_error").is_none());
    assert!(fs::metadata(disk.path().join("db")).unwrap().len() > 5_000_000);
}

/// Counts the rows of a backup, after checking its integrity.
fn rows_in(backup: &Path) -> i64 {
    let database = rusqlite::Connection::open(backup).unwrap();
    let check: String = database.query_row("PRAGMA integrity_check", [], |row| row.get(0)).unwrap();
    assert_eq!(check, "ok");
    database.query_row("SELECT count(*) FROM t", [], |row| row.get(0)).unwrap()
}

/// Every way to take a backup works without a byte of free space, even while an entry waits to be applied.
fn streamed_backups() {
    let disk = Disk::mount().unwrap();
    let home = TempDir::new().unwrap();
    let (config, automatic) = (home.path().join("backup.json"), home.path().join("auto"));
    let sub = json!({ "dir": home.path(), "name": "auto" });
    let keys = json!({ "type": "file", "interval": "200ms", "no_compress": true, "sub": sub });
    fs::write(&config, keys.to_string()).unwrap();
    let mut node = disk.node(&["-limit-free-space=0"]);
    let mut rows = Rows::default();
    for _ in 0..20 {
        rows.insert(&node, 100_000);
    }
    let dump = node.get("/db/backup?fmt=sql").body;
    let file = node.get("/db/backup");
    disk.fill(0);
    let streamed = node.get("/db/backup");
    assert!(streamed.body == file.body, "status {}", streamed.status);
    assert_eq!(streamed.header("x-rq-sha256"), file.header("x-rq-sha256"));
    assert!(node.get("/db/backup?fmt=sql").body == dump);
    let vacuumed = node.get("/db/backup?vacuum");
    assert!(vacuumed.status == 507 && vacuumed.text().contains("without vacuum"), "{vacuumed:?}");

    rows.until_refused(&node, 300_000);
    let manual = home.path().join("manual.sqlite");
    let mut create = Command::new(rq_tests::binaries::rqctl());
    let created = create.args(["--host", node.http_addr(), "backup", "create"]).arg(&manual);
    let created = created.output().unwrap();
    assert!(created.status.success(), "{created:?}");
    assert_eq!(rows_in(&manual), i64::try_from(rows.acknowledged.len()).unwrap());

    disk.release();
    rows.until_accepted(&node);
    node.stop();
    let flags = [format!("-limit-free-space={SIZE}"), format!("-auto-backup={}", config.display())];
    node.reconfigure(None, &flags);
    node.launch_again();
    let start = Instant::now();
    while !automatic.exists() {
        assert!(start.elapsed() < TIMEOUT, "no automatic backup:\n{}", node.log());
        thread::sleep(Duration::from_millis(20));
    }
    assert_eq!(node.value("SELECT count(*) FROM t"), rows_in(&automatic));
}

/// A client that stops reading a backup from the live database must not make the WAL fill the disk.
fn slow_backup() {
    let disk = Disk::mount().unwrap();
    let node = disk.node(&["-limit-free-space=0"]);
    let mut rows = Rows::default();
    for _ in 0..12 {
        rows.insert(&node, 4_000_000);
        node.post("/snapshot", "");
    }
    disk.fill(30 << 20);
    let mut client = node.connect();
    client.send(&rq_tests::Request::get("/db/backup")).unwrap();
    // The node first reads the database for its checksum. A cancellation then is an error response.
    rq_tests::wait_until("the response begins", || {
        node.get("/debug/vars").json()["store"]["num_backups"] == 1
    });
    let start = Instant::now();
    while !node.log().contains("a backup was cancelled") {
        assert!(start.elapsed() < TIMEOUT, "the backup is not cancelled:\n{}", node.log());
        node.execute(r#"["CREATE TABLE small AS SELECT zeroblob(1000000)", "DROP TABLE small"]"#);
        thread::sleep(Duration::from_millis(20));
    }
    assert!(client.receive().is_err(), "the response must not look complete");
    rows.until_accepted(&node);
}

/// Removing the history would not make writes possible, so it stays.
fn history_survives() {
    let disk = Disk::mount().unwrap();
    let node = Node::builder().directory(&disk.path().join("data")).errors_expected().start();
    node.execute(r#"["CREATE TABLE t AS SELECT 1 AS a"]"#);
    let mistake = node.post("/db/execute", r#"["DELETE FROM t"]"#);
    let status = || node.post("/db/execute", r#"["CREATE TABLE IF NOT EXISTS u (a)"]"#).status;
    disk.fill(10 << 20);
    rq_tests::wait_until("writes are refused", || status() == 507);
    disk.release();
    rq_tests::wait_until("writes resume", || status() == 200);
    let undo = json!({ "writes": { "ids": [mistake.header("x-rq-write")] } });
    assert_eq!(node.post("/db/undo", undo.to_string()).json()["outcome"], "done");
}

/// Opens a session that reads a table in a transaction, and then stays idle.
pub(crate) fn begin_idle_read(node: &Node, table: &str) {
    let statements = ["BEGIN".to_owned(), format!("SELECT count(*) FROM {table}")];
    let requests = statements.map(|sql| json!({ "type": "execute", "stmt": { "sql": sql } }));
    let response = node.post("/v2/pipeline", json!({ "requests": requests }).to_string());
    assert!(response.json()["baton"].is_string(), "{response:?}");
}

/// Adds 2 MB to the WAL, and nothing to the database.
const REWRITE: &str = r#"["REPLACE INTO t (rowid, pad) VALUES (1, randomblob(2000000))"]"#;

fn idle_reader() {
    let disk = Disk::mount().unwrap();
    let node = disk.node(&[]);
    node.execute(REWRITE);
    begin_idle_read(&node, "t");
    for _ in 0..200 {
        node.execute(REWRITE);
    }
}

/// The node cannot cancel the read of another program, so that WAL does not count as free.
fn outside_reader() {
    let disk = Disk::mount().unwrap();
    let node = disk.node(&[]);
    node.execute(REWRITE);
    let reader = rusqlite::Connection::open(node.directory().join("db.sqlite")).unwrap();
    reader.execute_batch("BEGIN; SELECT count(*) FROM t").unwrap();

    let mut desk = Desk::new();
    desk.connect(&node);
    let user = format!("for the WAL, while process {} has the database open", std::process::id());
    rq_tests::wait_until("status names the process", || {
        node.post("/db/execute", REWRITE).status == 507
            && desk.run("rqctl status").1.contains(&user)
    });
    node.execute(r#"["DELETE FROM t"]"#);
    reader.execute_batch("COMMIT").unwrap();
    Rows::default().until_accepted(&node);
}

/// The WAL holds new pages for which the database file has no space.
fn failed_checkpoint() {
    let disk = Disk::mount().unwrap();
    let node = disk.node(&["-history-keep=0"]);
    let reader = rusqlite::Connection::open(node.directory().join("db.sqlite")).unwrap();
    reader.execute_batch("BEGIN; SELECT count(*) FROM t").unwrap();
    let mut rows = Rows::default();
    for _ in 0..10 {
        rows.insert(&node, 8_000_000);
    }
    disk.fill(1 << 20);
    drop(reader);

    let mut desk = Desk::new();
    desk.connect(&node);
    rq_tests::wait_until("status names the checkpoint", || {
        // The node may have released other space meanwhile.
        disk.fill(1 << 20);
        desk.run("rqctl status").1.contains("the WAL, whose checkpoint fails")
    });
    disk.release();
    rows.until_accepted(&node);
}

/// XFS allocates such blocks beyond the end of a growing file.
fn preallocated_blocks() {
    let disk = Disk::mount().unwrap();
    let node = disk.node(&["-limit-free-space=100MiB"]);
    Rows::default().insert(&node, 2_000_000);
    let mut desk = Desk::new();
    desk.connect(&node);
    let database = node.directory().join("db.sqlite");
    desk.ok(&format!("fallocate --keep-size --length 170MiB {}", database.display()));

    let mut status = String::new();
    rq_tests::wait_until("status names the users of the disk", || {
        status = desk.run("rqctl status").1;
        status.contains("of its disk for")
    });
    assert!(!status.contains("other files"), "{status}");
}

/// The disk has space for the database's copy, or for its backup, but not for both.
fn copy_gives_way() {
    let disk = Disk::mount().unwrap();
    let flags = ["-limit-free-space=32MiB".to_owned(), "-history-keep=0".to_owned()];
    let mut node = disk.node(&flags.each_ref().map(String::as_str));
    let mut rows = Rows::default();
    for _ in 0..10 {
        rows.insert(&node, 4_000_000);
    }
    node.stop();
    let database = rusqlite::Connection::open(node.directory().join("db.sqlite")).unwrap();
    database.execute_batch("PRAGMA wal_checkpoint(TRUNCATE)").unwrap();
    drop(database);
    disk.fill(MIN_FREE_BYTES + (55 << 20));
    let location = json!({ "dir": disk.path(), "name": "backup" });
    let backup =
        json!({ "type": "file", "interval": "200ms", "no_compress": true, "sub": location });
    node.reconfigure(None, &[&flags[..], &[format!("-auto-backup={backup}")]].concat());
    node.restart();
    rq_tests::wait_until("the backup is stored", || disk.path().join("backup").exists());
    assert_eq!(rows_in(&disk.path().join("backup")), 10);
}

fn kept_wal() {
    let disk = Disk::mount().unwrap();
    let node = disk.node(&["-limit-free-space=4MiB", "-history-keep=0"]);
    node.execute(r#"["INSERT INTO t (rowid, pad) VALUES (2, zeroblob(30000000))"]"#);
    let reader = rusqlite::Connection::open(node.directory().join("db.sqlite")).unwrap();
    reader.execute_batch("BEGIN; SELECT count(*) FROM t").unwrap();
    for _ in 0..25 {
        node.execute(REWRITE);
    }
    disk.fill(40 << 20);
    assert_507(&node.post("/db/execute", r#"["VACUUM"]"#));
    node.execute(REWRITE);
}
