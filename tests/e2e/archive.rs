//! The continuous archive of real nodes. `RQ_SEED` seeds the randomized test, and `RQ_ARCHIVE_POINTS` sets its number
//! of restore points.

use std::{
    env, fs,
    os::unix::fs::{DirBuilderExt as _, FileExt as _},
    panic::{AssertUnwindSafe, catch_unwind},
    path::Path,
    process::Command,
    thread,
    time::{Duration, Instant},
};

use rq_archive::{Archive, At, Pace};
use rq_tests::{
    Node, NodeBuilder, Process, Random, Request, binaries, cluster::Cluster, free_addresses,
};
use rusqlite::Connection;
use rustix::process::Signal;
use serde_json::{Value, json};
use tempfile::TempDir;
use tokio::runtime::Runtime;

use crate::buckets::{
    self,
    s3_server::{Fault, SECRET, Server},
};

const TIMEOUT: Duration = Duration::from_secs(120);
const SCHEMA: &str = "CREATE TABLE t (id INTEGER PRIMARY KEY, v); CREATE INDEX i ON t (v); CREATE TABLE done (n INTEGER PRIMARY KEY)";

#[track_caller]
fn wait(mut holds: impl FnMut() -> bool) {
    let began = Instant::now();
    while !holds() {
        assert!(began.elapsed() < TIMEOUT, "it does not come");
        thread::sleep(Duration::from_millis(20));
    }
}

fn status(node: &Node) -> Value {
    node.get("/status?key=archive").json()
}

/// Writes, waits for the archive, and returns the index.
fn write(node: &Node, sql: &str) -> u64 {
    let response = node.post("/db/execute?archived=1m&raft_index", json!([sql]).to_string());
    assert_eq!(
        (response.status, response.header("x-rq-error")),
        (200, None),
        "{}\n{}",
        response.text(),
        node.log()
    );
    response.json()["raft_index"].as_u64().unwrap()
}

fn archiving(url: &str) -> NodeBuilder {
    Node::builder().flags(["-node-id", "1", "-archive", url])
}

/// Runs `rqctl`, and checks its exit code and a part of its output.
#[track_caller]
fn rqctl(line: &str, code: i32, part: &str) {
    let output = Command::new(binaries::rqctl()).args(line.split(' ')).output().unwrap();
    let said = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
    assert!(
        output.status.code() == Some(code) && said.contains(part),
        "{line}: {}: {said}",
        output.status
    );
}

fn rows(database: &Connection) -> String {
    database
        .query_row(
            "SELECT ifnull(group_concat(id || ':' || v ORDER BY id), '') FROM t",
            [],
            |row| row.get(0),
        )
        .unwrap()
}

#[test]
fn every_restore_point_is_correct_despite_failovers_and_store_faults() {
    let (mut random, seed) = Random::from_environment(18);
    println!("RQ_SEED={seed}");
    let wanted: usize = env::var("RQ_ARCHIVE_POINTS").map_or(200, |count| count.parse().unwrap());
    let runtime = Runtime::new().unwrap();
    let server = runtime.block_on(Server::start());
    let keys = buckets::aws_variables(&server, SECRET)
        .map(|(name, value)| (name.to_owned(), value.to_owned()));
    let flags = "-archive s3://backups/db -archive-interval 30ms -archive-levels 500ms,3s,1h -check-interval 300ms -archive-proof-interval 0";
    let mut cluster =
        Cluster::builder(3).flags(flags.split(' ')).variables(vec![keys.to_vec(); 3]).start();
    write(cluster.node(0), SCHEMA);
    // Each statement sent, with the index of its log entry if a response arrived.
    let mut log: Vec<(String, Option<u64>)> = Vec::new();
    let files =
        |level| fs::read_dir(server.object(&format!("db/000{level}"))).map_or(0, Iterator::count);
    let stored = || files(0);
    let (mut kills, began) = (0, Instant::now());
    // Higher levels are compacted on a timer, and any one run may fall into a period without a leader.
    while stored() <= wanted || files(2) < 2 || files(3) < 2 {
        assert!(
            began.elapsed() < TIMEOUT + Duration::from_secs(wanted as u64),
            "{}",
            cluster.logs()
        );
        let (n, id, length) = (log.len(), random.below(60), random.below(5000));
        let sql = match random.below(5) {
            0 => format!("DELETE FROM t WHERE id % 7 = {}", id % 7),
            1 => {
                format!("UPDATE t SET v = '{n}' || substr(v, 9) WHERE id BETWEEN {id} AND {id} + 5")
            }
            _ => format!("REPLACE INTO t VALUES ({id}, '{n}' || printf('%.{length}c', 'x'))"),
        };
        let body = json!([sql, format!("INSERT INTO done VALUES ({n})")]).to_string();
        let mut connection = cluster.node(random.index(3)).connect();
        connection.send(&Request::post("/db/execute?transaction&raft_index", body)).unwrap();
        if stored().min(wanted) / 45 > kills {
            let leader = cluster.wait_leader();
            cluster.kill(leader);
            cluster.launch_again(leader);
            cluster.wait_all_ready();
            cluster.node(leader).post("/db/execute", r#"["VACUUM"]"#);
            kills += 1;
        }
        let response = connection.receive().ok().filter(|response| response.status == 200);
        log.push((sql, response.and_then(|response| response.json()["raft_index"].as_u64())));
        if random.below(40) == 0 && server.planned() < 3 {
            let fault = *random.pick(&[Fault::Fails, Fault::Cut, Fault::Says(403, "ExpiredToken")]);
            server.plan(&[(
                *random.pick(&["PUT", "PUT", "GET"]),
                *random.pick(&[".ltx", "head"]),
                fault,
            )]);
        }
        thread::sleep(Duration::from_millis(10));
    }
    let last = write(cluster.node(cluster.a_follower()), "CREATE TABLE last (a)");
    let done: Vec<_> =
        cluster.node(0).rows("SELECT n FROM done").iter().map(|row| row[0].clone()).collect();
    assert!(!cluster.logs().contains("differ"), "{}", cluster.logs());
    (0..3).for_each(|member| cluster.kill(member));
    compare_all(&server.object("db"), &log, &done, last);

    server.clear_faults();
    let node = Node::start();
    let (code, said) =
        buckets::rqctl(&node, &server, SECRET, &["restore", "run", "s3://backups/db/"]);
    assert_eq!(code, 0, "{said}");
    assert_eq!(node.value("SELECT count(*) FROM done, (SELECT count(*) FROM last)"), done.len());
}

/// Restores each restore point by its time, and compares it with a database built from the writes committed up to it.
fn compare_all(place: &Path, log: &[(String, Option<u64>)], done: &[Value], last: u64) {
    let (model, folder) = (Connection::open_in_memory().unwrap(), TempDir::new().unwrap());
    model.execute_batch(SCHEMA).unwrap();
    let mut catalog = Archive::open(place.to_str().unwrap()).unwrap().catalog().unwrap();
    let count = |level| catalog.files.iter().filter(|file| file.level == level).count();
    assert!(count(2) > 0 && count(3) > 0, "a level is missing");
    assert_eq!(count(9), 1, "a new leader writes no snapshot");
    assert_eq!((catalog.losses().unwrap(), catalog.highest()), (vec![], last));
    let (file, mut applied) = (folder.path().join("restored.db"), 0);
    for point in catalog.points(&catalog.txids()[1..]).unwrap() {
        assert_eq!(catalog.plan(At::Time(point.time)).unwrap().point, point);
        catalog.restore(point.txid, &file, Pace::Fast, &mut drop).unwrap();
        let restored = Connection::open(&file).unwrap();
        let reach: u32 = restored
            .query_row("SELECT ifnull(max(n) + 1, 0) FROM done", [], |row| row.get(0))
            .unwrap();
        for (n, (sql, index)) in log.iter().enumerate() {
            assert!(
                index.is_none() || (*index <= point.raft_index) == (n < reach as usize),
                "write {n} and {point}"
            );
            if (applied..reach as usize).contains(&n) && done.contains(&json!(n)) {
                model.execute_batch(sql).unwrap();
            }
        }
        applied = reach as usize;
        assert!(rows(&restored) == rows(&model), "{point}");
        assert_eq!(
            restored
                .query_row("PRAGMA integrity_check", [], |row| row.get::<_, String>(0))
                .unwrap(),
            "ok"
        );
    }
}

#[test]
fn a_restored_cluster_continues_the_archive_and_no_other_does() {
    let folder = TempDir::new().unwrap();
    let url = folder.path().to_str().unwrap();
    let mut first = archiving(url).flags(["-restore-from", url, "-archive-interval", "1h"]).start();
    let good = write(&first, "CREATE TABLE t (a); INSERT INTO t VALUES ('good')");
    // A graceful shutdown archives the last writes.
    first.execute(r#"["UPDATE t SET a = 'bad'"]"#);
    assert_eq!(first.stop(), 0);

    let mut second =
        archiving(url).flags(["-restore-from", url, "-archive-at", &good.to_string()]).start();
    assert_eq!(second.value("SELECT a FROM t"), "good");
    let better = write(&second, "UPDATE t SET a = 'better'");
    assert_eq!(status(&second)["snapshots"], 0);
    let host = format!("--host {}", second.http_addr());
    rqctl(&format!("restore run {url} {host}"), 11, "--confirm");
    rqctl(&format!("restore run {url} --at 1 {host}"), 9, "earlier cluster");
    rqctl(&format!("restore run {url} --at 20261224 {host}"), 9, "the archive ends at entry");
    for (at, value) in [(format!("tx{}", good + 1), "bad"), (better.to_string(), "better")] {
        rqctl(&format!("restore run {url} --at {at} --confirm 1 {host}"), 0, "was replaced");
        assert_eq!(second.value("SELECT a FROM t"), value);
    }
    write(&second, "UPDATE t SET a = 'best'");
    second.kill();
    second.restart();
    assert_eq!(second.value("SELECT a FROM t"), "best");
    second.kill();

    // Without -restore-from, no rebuild would lose the writes of this node, so it accepts them.
    first.restart_with(&["-node-id", "1", "-archive", url]);
    wait(|| status(&first)["error"].is_string());
    rqctl(
        &format!("status --host {}", first.http_addr()),
        0,
        "archiving is failing: it is the archive of cluster",
    );
    let late = first.post("/db/request?archived=50ms", r#"["UPDATE t SET a = 'late'"]"#);
    assert_eq!(
        (late.status, late.header("x-rq-error")),
        (202, Some("not_archived; outcome=unknown"))
    );
    rqctl(&format!("archive release {url} --yes"), 0, "released");
    write(&first, "SELECT 1");
    assert_eq!(
        Node::builder().flags(["-restore-from", url]).start().value("SELECT a FROM t"),
        "late"
    );
    rqctl(&format!("archive verify {url}"), 0, "is valid");
}

#[test]
fn an_empty_node_that_took_over_the_archive_does_not_hide_the_data() {
    let folder = TempDir::new().unwrap();
    let [url, to] = ["archive", "to.db"].map(|name| folder.path().join(name).display().to_string());
    let mut lost = archiving(&url).start();
    let good = write(&lost, "CREATE TABLE t AS SELECT 'good' AS a");
    lost.kill();
    let mut empty = archiving(&url).spawn();
    wait(|| empty.log().contains("writes are refused until"));
    rqctl(&format!("status --host {}", empty.http_addr()), 0, "restore the data first");
    rqctl(&format!("archive release {url} --yes"), 0, "released");
    empty.wait_ready();
    write(&empty, "PRAGMA user_version = 1");
    empty.kill();

    let alternative = format!("The last restore point with data is tx{good} ");
    rqctl(&format!("restore run {url} --to {to}"), 11, &alternative);
    let mut refusing = Node::builder().flags(["-restore-from", &url]).errors_expected().spawn();
    assert_eq!(refusing.process().wait(Duration::from_secs(60)).code(), Some(1));
    assert!(refusing.log().contains(&alternative), "{}", refusing.log());
    let restored =
        Node::builder().flags(["-restore-from", &url, "-archive-at", &format!("tx{good}")]);
    assert_eq!(restored.start().value("SELECT a FROM t"), "good");
}

#[test]
fn a_follower_verifies_the_archive_and_the_leader_repairs_and_prunes_it() {
    let folder = TempDir::new().unwrap();
    let url = folder.path().to_str().unwrap();
    let flags = [
        "-archive",
        url,
        "-archive-proof-interval",
        "1s",
        "-archive-levels",
        "200ms,500ms,1h",
        "-archive-keep",
        "1s,1s,1s",
    ];
    let cluster = Cluster::builder(3).flags(flags).start();
    let index = write(cluster.node(0), SCHEMA);
    let proved = |index| {
        (0..3).all(|member| status(cluster.node(member))["proof"]["txid"].as_u64() >= Some(index))
    };
    wait(|| proved(index));
    wait(|| {
        (0..3).any(|member| {
            Some(member) != cluster.leader()
                && cluster.node(member).log().contains("restore test passed")
        })
    });
    assert!(
        !cluster.node(0).get("/metrics").text().contains("rq_archive_proved_timestamp_seconds 0")
    );
    rqctl(&format!("status --host {}", cluster.http_addr(0)), 0, ", verified ");

    write(cluster.node(0), "INSERT INTO done VALUES (1)");
    fs::remove_dir_all(folder.path().join("ltx/9")).unwrap();
    let index = write(cluster.node(0), "INSERT INTO done VALUES (2)");
    wait(|| proved(index));
    assert!((0..3).any(|member| cluster.node(member).log().contains("nothing can be restored")));
    wait(|| Archive::open(url).unwrap().catalog().unwrap().files.len() <= 2);
    rqctl(
        &format!("backup drill {url} --rqd {}", binaries::rqd().display()),
        0,
        "is valid and was restored",
    );
}

#[test]
fn an_idle_node_detects_external_changes_to_its_file_and_archive() {
    let folder = TempDir::new().unwrap();
    let url = folder.path().to_str().unwrap();
    let node = archiving(url)
        .flags(["-archive-proof-interval", "300ms", "-archive-interval", "50ms"])
        .start();
    let index = write(&node, "CREATE TABLE t (a); CREATE TABLE u (a)");
    let other = Connection::open(node.directory().join("db.sqlite")).unwrap();
    other.execute_batch("INSERT INTO t VALUES (randomblob(2000000))").unwrap();
    wait(|| status(&node)["proof"]["txid"].as_u64() > Some(index));
    write(&node, "INSERT INTO u VALUES (1)");

    let copy = Node::builder().flags(["-restore-from", url]).start();
    assert_eq!(copy.value("SELECT length(t.a) FROM t, u"), 2_000_000);
}

#[test]
fn google_and_azure_keep_archives_and_fence_former_writers() {
    buckets::with_google_and_azure(|bucket, environment| {
        let url = &format!("{bucket}/db");
        let start = |builder: NodeBuilder| {
            environment
                .iter()
                .fold(builder, |builder, (name, value)| builder.variable(name, value))
                .start()
        };
        let mut first = start(archiving(url));
        // Large enough for a multipart upload.
        write(&first, "CREATE TABLE t (a, b); INSERT INTO t VALUES (0, randomblob(9000000))");
        write(&first, "CREATE TABLE u AS SELECT 'first' AS a");
        // A frozen owner does not answer.
        first.process().signal(Signal::STOP);
        let second =
            start(archiving(url).flags(["-restore-from", url, "-archive-proof-interval", "2s"]));
        let index = write(&second, "UPDATE u SET a = a || ', second'");
        first.process().signal(Signal::CONT);
        first.execute(r#"["UPDATE u SET a = 'fenced'"]"#);
        wait(|| status(&first)["error"].to_string().contains("it is the archive of cluster"));
        wait(|| status(&second)["proof"]["txid"].as_u64() >= Some(1_000_000_000 + index));
        let far = start(Node::builder().flags(["-follow-archive", url]));
        assert_eq!(
            far.rows("SELECT u.a, length(b) FROM u, t"),
            [json!(["first, second", 9_000_000])]
        );
    });
}

#[test]
fn interrupted_restores_into_a_node_or_a_cluster_resume() {
    let (folder, temporary) = (TempDir::new().unwrap(), TempDir::new().unwrap());
    let url = folder.path().to_str().unwrap();
    let mut source = Node::start();
    source.execute(r#"["CREATE TABLE t AS SELECT zeroblob(72000000) AS a"]"#);
    source.restart_with(&["-archive", url]);
    write(&source, "CREATE TABLE u (a)");
    source.stop();
    let (mut new, running) = (Node::start(), Node::builder().flags(["-node-id=1"]).start());
    let mut catalog = Archive::open(url).unwrap().catalog().unwrap();
    let plan = catalog.plan(At::Latest).unwrap();
    let (txid, time) = (plan.point.txid, plan.point.time.as_millisecond());
    let places = [
        new.directory().join("restoring"),
        temporary.path().join(format!("rqctl-tx{txid}-{time}")),
    ];
    for place in &places {
        fs::DirBuilder::new().mode(0o700).create(place).unwrap();
        let interrupt = &mut |_| assert!(!place.join("database.rq.partial.json").exists());
        let restore = || catalog.restore(txid, &place.join("database"), Pace::Fast, interrupt);
        catch_unwind(AssertUnwindSafe(restore)).unwrap_err();
    }
    // A restore that started from scratch would hit this corruption.
    let snapshot = fs::File::options().write(true).open(folder.path().join(&plan.files[0].name));
    let snapshot = snapshot.unwrap();
    let stored = snapshot.metadata().unwrap().modified().unwrap();
    snapshot.write_all_at(&[7; 100], 5000).and_then(|()| snapshot.set_modified(stored)).unwrap();
    rqctl(&format!("archive verify {url}"), 8, "");

    new.restart_with(&["-restore-from", url]);
    let mut command = Command::new(binaries::rqctl());
    command.args(["restore", "run", url, "--confirm=1", "--host", running.http_addr()]);
    let output = command.env("TMPDIR", temporary.path()).output().unwrap();
    assert!(output.status.success(), "{output:?}");
    for (node, place) in [&new, &running].into_iter().zip(&places) {
        assert_eq!(node.value("SELECT length(a) FROM t"), 72_000_000);
        assert!(!place.exists());
    }
    fs::create_dir(&places[0]).unwrap();
    new.restart_with(&[]);
    wait(|| !places[0].exists());
}

#[test]
fn nodes_serve_reads_from_the_archive_alone() {
    let folder = TempDir::new().unwrap();
    let place = folder.path().join("archive");
    let url = place.to_str().unwrap();
    let node = archiving(url).start();
    let first = write(&node, "CREATE TABLE t (a); INSERT INTO t VALUES (1)");
    // The restore point may also include a later entry that the new leader wrote by itself.
    let at = Archive::open(url).unwrap().catalog().unwrap().highest().to_string();
    let mut follower =
        Node::builder().flags(["-follow-archive", url, "-archive-interval", "20ms"]).start();
    assert_eq!(follower.value("SELECT a FROM t"), 1);
    let index = write(&node, "DROP TABLE t; CREATE TABLE u (b); INSERT INTO u VALUES (2)");
    let read = follower
        .post(&format!("/db/request?min_index={first}&freshness=1h"), r#"["CREATE TABLE x (a)"]"#);
    assert!(read.text().contains("error"), "{}", read.text());
    let read = follower
        .get(&format!("/db/query?min_index={index}&linearizable_timeout=1m&q=SELECT+b+FROM+u"));
    assert_eq!(read.json()["results"][0]["values"], json!([[2]]));
    let posts = ["/db/execute", "/db/execute?queue", "/db/load", "/boot", "/db/query?level=strong"];
    let posts = posts.map(|target| follower.post(target, r#"["SELECT 1"]"#));
    for response in
        posts.into_iter().chain(["/db/backup", "/db/changes"].map(|target| follower.get(target)))
    {
        assert!(
            response.status == 403 && response.text().contains("only serves reads"),
            "{}",
            response.text()
        );
    }

    let address = free_addresses().0;
    let words = [
        "archive",
        "serve",
        url,
        "--at",
        &at,
        "--listen",
        &address,
        "--rqd",
        binaries::rqd().to_str().unwrap(),
    ];
    let mut past = Process::start(binaries::rqctl(), &words);
    wait(|| !past.stderr().is_empty());
    let announcement = past.stderr().concat();
    let password = crate::desk::after(&announcement, "RQ_PASSWORD=").split(' ').next().unwrap();
    let shell = Command::new(binaries::rqsh())
        .env("RQ_PASSWORD", password)
        .args(["--host", &address, "--user", "reader", "-c", "SELECT a FROM t"])
        .output()
        .unwrap();
    assert_eq!(shell.stdout, b"a\n1\n", "{shell:?} {:?}", past.stderr());
    past.signal(Signal::TERM);
    assert!(past.wait(TIMEOUT).success());
    assert!(!past.stderr().concat().contains("secret"), "{:?}", past.stderr());

    // The node starts while the store is unreachable, and reports that its data may be stale.
    drop(node);
    fs::remove_dir_all(&place).unwrap();
    follower.kill();
    follower.restart();
    assert_eq!(follower.value("SELECT b FROM u"), 2);
    assert!(
        follower.get("/db/query?level=none&freshness=1h&q=SELECT+1").text().contains("stale read")
    );
}

#[test]
fn a_dry_run_prunes_nothing() {
    let folder = TempDir::new().unwrap();
    let url = folder.path().to_str().unwrap();
    let mut node = archiving(url).flags(["-archive-levels", "100ms,1h,2h"]).start();
    let files = || Archive::open(url).unwrap().catalog().unwrap().files.len();
    write(&node, "CREATE TABLE t (a)");
    wait(|| {
        // These writes do not wait for the archive.
        node.execute(r#"["INSERT INTO t VALUES (1)"]"#);
        fs::read_dir(folder.path().join("ltx/2")).is_ok_and(|level| level.count() > 2)
    });
    node.stop();
    thread::sleep(Duration::from_secs(1));
    let before = files();
    rqctl(&format!("archive prune {url} --keep 1s,1s,1s --dry-run"), 0, "");
    assert_eq!(files(), before);
    rqctl(&format!("archive prune {url} --keep 1s,1s,1s --yes"), 0, "");
    assert!(files() < before);
    rqctl(&format!("archive verify {url}"), 0, "");
}

#[test]
fn invalid_commands_get_specific_errors() {
    let folder = TempDir::new().unwrap();
    let here = folder.path().to_str().unwrap();
    Connection::open(folder.path().join("app.db"))
        .unwrap()
        .execute_batch("PRAGMA journal_mode = WAL; CREATE TABLE t (a)")
        .unwrap();
    for (line, code, part) in [
        ("archive show @/a", 9, "nothing is archived there"),
        ("archive show ftp://a/b", 2, "s3://"),
        ("archive watch @/none.db @/a", 9, "none.db"),
        ("archive watch @/app.db @/app.db/a", 1, "Not a directory"),
        ("archive watch @/app.db @/a --once", 0, "is archived up to tx1"),
        ("restore plan @/a --at 2001-01-01T00:00Z", 9, "the oldest restore point is tx1 of"),
        ("restore plan @/a --at 2999-01-01T00:00Z", 9, "time zone"),
        ("restore plan @/a --at 2026-01-01T10:00", 2, "10:00Z"),
        ("restore plan @/a --at tx9", 9, "the archive ends at tx1"),
        ("restore run @/app.db --at 7", 2, "is not an archive"),
        ("restore run @/app.db --to @/c.db", 0, "c.db was restored"),
        ("restore run @/a --to @/app.db", 11, "exists"),
        ("restore run @/a --to @/b.db --dry-run", 0, "Nothing was changed"),
        ("restore run @/a --to @/b.db", 0, "passed the integrity check"),
        ("archive watch @/b.db @/a", 11, "rqctl archive release"),
        ("archive hold @/a ../x", 2, "letters"),
        ("archive hold @/a x", 0, "keeps all restore points"),
        ("archive hold @/a x", 11, "already"),
        ("archive prune @/a --keep 1s,1s,1s", 0, "hold x keeps all"),
        ("archive unhold @/a y --yes", 9, "no hold named y"),
    ] {
        rqctl(&line.replace('@', here), code, part);
    }
    for (flags, part) in [
        ("-archive ftp://a", "s3://"),
        ("-archive-keep 30d", "three durations"),
        ("-archive-at 5", "needs -restore-from"),
        ("-follow-archive @/a -archive @/b", "cannot be combined"),
        ("-follow-archive @/none", "nothing is archived there"),
        ("-restore-from @/none", "nothing is archived there"),
    ] {
        let mut node =
            Node::builder().flags(flags.replace('@', here).split(' ')).errors_expected().spawn();
        assert_eq!(node.process().wait(TIMEOUT).code(), Some(1), "{flags}");
        assert!(node.log().contains(part), "{}", node.log());
    }
    let node = Node::start();
    for (query, part) in
        [("archived", "-archive"), ("archived&queue", "queue"), ("archived=soon", "archived")]
    {
        let response = node.post(&format!("/db/execute?{query}"), r#"["CREATE TABLE t (a)"]"#);
        assert!(response.status == 400 && response.text().contains(part), "{}", response.text());
    }
    assert_eq!(node.value("SELECT count(*) FROM sqlite_schema"), 0);
}

#[test]
fn no_change_is_lost_when_the_wal_restarts_between_restore_points() {
    let folder = TempDir::new().unwrap();
    let (archive, file) = (folder.path().join("archive"), folder.path().join("restored"));
    let node = archiving(archive.to_str().unwrap())
        .flags(["-archive-interval=1h", "-archive-proof-interval=0"])
        .start();
    write(&node, SCHEMA);
    // The salt in the WAL header changes whenever the WAL restarts.
    let salt = || {
        fs::read(node.directory().join("db.sqlite-wal")).unwrap().get(16..24).map(<[u8]>::to_vec)
    };
    let (mut salts, mut count, point) = (vec![salt()], 0, status(&node)["txid"].clone());
    wait(|| {
        count += 1;
        node.execute(
            &json!([["INSERT INTO t VALUES (?, randomblob(2000000))", count]]).to_string(),
        );
        salts.push(salt());
        salts.dedup();
        node.post("/snapshot", "");
        salts.len() > 1
    });
    assert_eq!(status(&node)["txid"], point, "no point was made meanwhile");
    write(&node, "INSERT INTO done VALUES (1)");
    rqctl(&format!("restore run {} --to {}", archive.display(), file.display()), 0, "");
    let restored = Connection::open(file).unwrap();
    assert_eq!(
        restored.query_row("SELECT count(*) FROM t", [], |row| row.get::<_, i64>(0)).unwrap(),
        count
    );
}

#[test]
fn an_older_data_directory_is_noticed_and_a_backup_does_not_hide_the_archive() {
    let folder = TempDir::new().unwrap();
    let [url, old, to] =
        ["archive", "old", "to.db"].map(|name| folder.path().join(name).display().to_string());
    let mut node = archiving(&url).start();
    write(&node, "CREATE TABLE t (id INTEGER PRIMARY KEY, v)");
    rqctl(&format!("--host {} backup create {url}/", node.http_addr()), 0, "SHA-256");
    node.kill();
    assert!(
        Command::new("cp").arg("-a").arg(node.directory()).arg(&old).status().unwrap().success()
    );
    node.restart();
    (0..5).for_each(|_| _ = write(&node, "INSERT INTO t (v) VALUES (1)"));
    rqctl(&format!("restore plan {url}/"), 0, "using the archive, which is newer");
    rqctl(&format!("restore run {url}/ --to {to}"), 0, "was restored");
    assert_eq!(
        Connection::open(&to).unwrap().query_row("SELECT count(*) FROM t", [], |row| row.get(0)),
        Ok(5)
    );
    assert!(status(&node)["went_back"].is_null());
    node.kill();
    fs::remove_dir_all(node.directory()).unwrap();
    fs::rename(&old, node.directory()).unwrap();
    node.restart();
    wait(|| status(&node)["went_back"].is_string());
    rqctl(&format!("--host {} status", node.http_addr()), 0, "the cluster was rolled back");
}

#[test]
fn backups_of_different_clusters_are_kept_apart() {
    let folder = TempDir::new().unwrap();
    let place = folder.path().display();
    for (name, node) in [("a", Node::start()), ("b", Node::start())] {
        let create = format!("--host {} backup create", node.http_addr());
        rqctl(&format!("{create} {place}/ --max-age 1h --dry-run"), 0, "This backs up");
        rqctl(&format!("{create} {place}/{name}.sqlite"), 0, "SHA-256");
        rqctl(&format!("{create} {place}/ --max-age 1h"), 0, "nothing to do");
        let link = format!("{place}/link-{name}");
        std::os::unix::fs::symlink(format!("{name}.sqlite"), &link).unwrap();
        rqctl(&format!("{create} {link} --force"), 11, "is a symbolic link");
    }
    rqctl(&format!("backup prune {place}/ --keep-last 1 --yes"), 0, "nothing to remove");
}

#[test]
fn the_archive_starts_without_space_for_a_snapshot_or_a_restore_test() {
    let runtime = Runtime::new().unwrap();
    let server = runtime.block_on(Server::start());
    let mut builder = Node::builder().flags(["-node-id", "1"]);
    for (name, value) in buckets::aws_variables(&server, SECRET) {
        builder = builder.variable(name, value);
    }
    let mut node = builder.start();
    node.execute(r#"["CREATE TABLE t (v)", "INSERT INTO t VALUES (randomblob(9000000))"]"#);
    // The first attempt fails in its second part, and must leave nothing behind.
    server.plan(&[("PUT", "partNumber=2", Fault::Says(403, "AccessDenied"))]);
    // No disk has this much free space, so no temporary file is allowed.
    let flags = "-node-id 1 -archive s3://backups/db -limit-free-space 1000000000000000";
    node.restart_with(&Vec::from_iter(flags.split(' ')));
    wait(|| status(&node)["proof"]["checksums_only"].is_object());
    let archive = status(&node);
    assert_eq!((&archive["snapshots"], &archive["error"]), (&json!(1), &Value::Null));
    assert!(server.planned() == 0 && server.has_seen("DELETE", "uploadId"));
    assert!(node.get("/metrics").text().contains("\nrq_archive_proved_timestamp_seconds 0\n"));

    let run = |words: &[&str]| buckets::rqctl(&node, &server, SECRET, words).1;
    let shown = run(&["status"]);
    assert!(shown.contains("not verified yet. The disk has no space for a restore"), "{shown}");
    assert!(run(&["doctor"]).contains("the archive has not passed a restore test"));
    assert!(run(&["archive", "show", "s3://backups/db"]).contains("only the checksums of tx"));
    let folder = TempDir::new().unwrap();
    let file = folder.path().join("restored.sqlite");
    let restored = run(&["restore", "run", "s3://backups/db/", "--to", file.to_str().unwrap()]);
    assert!(restored.contains("passed the integrity check"), "{restored}");
    assert!(file.metadata().unwrap().len() > 9_000_000);
}
