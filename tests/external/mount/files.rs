//! A mount behaves like a local SQLite file, and says why where it cannot.

use std::{fs, os::unix::fs::FileExt as _, path::Path, process::Command, time::Duration};

use rq_mount_protocol::{Action, CALL_PATH, Commit, Message as _, MountCall, Renewal};
use rq_tests::{Mount, Node, Process, cluster::Cluster, signal_process, wait_until};
use rusqlite::functions::FunctionFlags;
use rustix::process::Signal;

use super::{assert_fails, connect, hosts, number, rqctl, shell, wait_for_output};

const FILL: &str = "WITH n (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT 500) \
                    INSERT INTO t SELECT randomblob(900) FROM n";
const COUNT: &str = "SELECT count(*) FROM t";

pub(super) fn every_read_sees_every_acknowledged_write() {
    let cluster = Cluster::start(3);
    let follower = cluster.node(cluster.a_follower());
    let mounts = [(); 2].map(|()| Mount::start(&hosts(follower), &[]));
    let connections = mounts.each_ref().map(|mount| connect(&mount.database()));
    connections[0].execute_batch("CREATE TABLE t (x)").unwrap();
    connections[1].pragma_update(None, "mmap_size", 1 << 30).unwrap();
    let snapshot = connect(&mounts[1].database());
    snapshot.execute_batch("BEGIN").unwrap();
    assert_eq!(number(&snapshot, COUNT), 0);
    for count in 1..=100 {
        if count % 21 == 0 {
            drop(rqctl(&hosts(follower), &["leader", "stepdown", "--yes"]));
        }
        let insert = format!("INSERT OR IGNORE INTO t (rowid) VALUES ({count})");
        let steps = ["BEGIN", &insert, "COMMIT"]
            .map(|sql| format!(r#"{{"type": "execute", "stmt": {{"sql": "{sql}"}}}}"#));
        // During an election these requests may fail, and say so.
        let post = |target: &str, body: String| {
            wait_until("the write is acknowledged", || {
                let response = follower.post(target, body.clone());
                response.status == 200 && !response.text().contains(r#""error""#)
            });
        };
        match count % 5 {
            0 => connections[0].execute_batch(&insert).unwrap(),
            1 => connections[1].execute_batch(&insert).unwrap(),
            2 => post("/db/execute", format!("[{insert:?}]")),
            3 => post("/db/execute?queue&wait", format!("[{insert:?}]")),
            _ => post("/v2/pipeline", format!(r#"{{"requests": [{}]}}"#, steps.join(","))),
        }
        assert_eq!(connections.each_ref().map(|it| number(it, COUNT)), [count; 2]);
        assert_eq!(follower.value(COUNT), count);
    }
    assert_eq!(number(&snapshot, COUNT), 0, "an open reader keeps its snapshot");

    connections[1].busy_timeout(Duration::ZERO).unwrap();
    // A new leader knows neither the mounts nor the lock's holder at first.
    wait_until("the leader shows which mount holds the lock", || {
        let leader = cluster.node(cluster.wait_leader());
        connections[0].execute_batch("BEGIN IMMEDIATE").unwrap();
        let second_writer = connections[1].execute_batch("BEGIN IMMEDIATE; ROLLBACK");
        let listed = leader.get("/status").json()["mounts"].as_array().cloned().unwrap_or_default();
        let metrics = leader.get("/metrics").text();
        connections[0].execute_batch("ROLLBACK").unwrap();
        let samples =
            ["rq_mounts 2", "rq_mount_lag_entries{", "rq_mount_holds_lock{", "rq_mount_slow{"];
        second_writer.is_err_and(|error| error.to_string().contains("database is locked"))
            && samples.iter().all(|sample| metrics.contains(sample))
            && listed.len() == 2
            && listed.iter().all(|it| {
                it["lag"] == 0
                    && it["holds_lock"] == (it["path"].as_str() == mounts[0].database().to_str())
            })
    });
    wait_for_output(&hosts(follower), &["status"], mounts[1].database().to_str().unwrap());
}

/// Versions of SQLite differ in the order of their writes, so this uses both the system's and the bundled one.
pub(super) fn transactions_of_every_shape_are_replicated() {
    replicate_every_shape(|path, sql| drop(shell(path, sql).unwrap()));
    replicate_every_shape(|path, sql| match sql.starts_with('.') {
        true => drop(shell(path, sql).unwrap()),
        false => connect(path).execute_batch(sql).unwrap(),
    });
}

fn replicate_every_shape(run: impl Fn(&Path, &str)) {
    let node = Node::start();
    let [one, other] = [(); 2].map(|()| Mount::start(&hosts(&node), &[]));
    let summary = "SELECT count(*) || hex(max(x)) FROM t";
    // Without `psow`, SQLite pads each commit with copies of its last frame.
    let padded = format!("file:{}?psow=0", one.database().display());
    let backup = one.path("backup.db").display().to_string();
    for sql in [
        &format!("PRAGMA journal_mode = WAL; CREATE TABLE t (x); CREATE INDEX i ON t (x); {FILL}"),
        &format!("PRAGMA cache_size = 5; BEGIN; {FILL}; UPDATE t SET x = randomblob(900); COMMIT"),
        &format!(
            "PRAGMA cache_size = 5; BEGIN; {FILL}; SAVEPOINT s; {FILL}; ROLLBACK TO s; COMMIT"
        ),
        &format!("PRAGMA cache_size = 5; BEGIN; {FILL}; ROLLBACK; INSERT INTO t VALUES (1)"),
        "PRAGMA synchronous = OFF; CREATE VIRTUAL TABLE f USING fts5 (x); INSERT INTO f VALUES ('word')",
        &format!(".backup {backup}"),
        "PRAGMA journal_size_limit = 0; DELETE FROM t WHERE rowid > 9; VACUUM",
        &format!(".restore {backup}"),
    ] {
        run(padded.as_ref(), sql);
        let expected = shell(&one.database(), summary).unwrap();
        assert_eq!(shell(&other.database(), summary).unwrap(), expected, "{sql}");
        assert_eq!(node.value(summary), expected, "{sql}");
        assert_eq!(node.value("PRAGMA integrity_check"), "ok", "{sql}");
    }
    assert_eq!(node.value(COUNT), 1501);
    assert!(!one.log().contains("reject") && !one.log().contains("refused"), "{}", one.log());
}

pub(super) fn rejected_operations_log_their_cause() {
    let node = Node::builder().flags(["-limit-mount-commit=100KiB"]).start();
    node.execute(r#"["CREATE TABLE t (x)"]"#);
    for (sql, error, cause) in [
        (FILL, "disk is full", "-limit-mount-commit"),
        ("PRAGMA journal_mode = DELETE", "locked", "journal_mode other than WAL"),
        ("PRAGMA locking_mode = EXCLUSIVE; SELECT * FROM t", "locked", "locking_mode=EXCLUSIVE"),
        ("PRAGMA auto_vacuum = FULL; VACUUM", "disk I/O error", "rqsh -c VACUUM"),
        ("ATTACH 'MOUNT/second.db' AS s", "unable to open", "creating \"second.db\""),
        (
            "PRAGMA writable_schema = ON; UPDATE sqlite_schema SET sql = 'CREATE TABLE t ('",
            "disk I/O error",
            "cannot read the new schema",
        ),
    ] {
        let mut mount = Mount::start(&hosts(&node), &[]);
        for _ in 0..3 {
            let connection = connect(&mount.database());
            connection.busy_timeout(Duration::from_millis(100)).unwrap();
            assert_fails(
                connection
                    .execute_batch(&sql.replace("MOUNT", mount.path("mnt").to_str().unwrap())),
                error,
            );
        }
        assert_eq!(
            shell(&mount.database(), "INSERT INTO t VALUES (1); DELETE FROM t RETURNING x")
                .unwrap(),
            "1"
        );
        assert_eq!(mount.stop(), Some(0));
        assert!((1..3).contains(&mount.log().matches(cause).count()), "{sql}");
        assert!(!mount.log().contains("without app.db-wal"));
    }
    let mount = Mount::start(&hosts(&node), &[]);
    for path in ["mnt/app.db", "mnt/app.db-wal", "mnt/app.db-shm"].map(|name| mount.path(name)) {
        assert_fails(fs::remove_file(&path), "not permitted");
        assert_fails(fs::rename(&path, mount.path("mnt/old.db")), "not permitted");
        assert_fails(fs::write(&path, "text"), "not permitted");
        assert_fails(
            fs::File::options().write(true).open(&path).unwrap().write_at(&[1; 4096], 0),
            "not permitted",
        );
    }
    mount.wait_for("use rqctl load");
    assert_eq!(
        shell(&mount.database(), "INSERT INTO t VALUES (1); PRAGMA integrity_check").unwrap(),
        "ok"
    );
    let reader = Mount::start(&hosts(&node), &["--read-only", "--name", "other.db"]);
    assert_fails(shell(&reader.path("mnt/other.db"), "DELETE FROM t"), "readonly database");
    assert_eq!(shell(&reader.path("mnt/other.db"), COUNT).unwrap(), "1");
}

pub(super) fn a_user_with_mount_read_only_cannot_write() {
    let files = tempfile::tempdir().unwrap();
    let users = files.path().join("users.json");
    let perms = r#"["query", "execute", "ready", "status", "mount-read-only"]"#;
    fs::write(&users, format!(r#"[{{"username": "*", "perms": {perms}}}]"#)).unwrap();
    let node = Node::builder().flags([format!("-auth={}", users.display())]).start();
    node.execute(r#"["CREATE TABLE t (x)"]"#);

    let reader = Mount::start(&hosts(&node), &["--read-only"]);
    node.execute(r#"["INSERT INTO t VALUES (1)"]"#);
    assert_eq!(shell(&reader.database(), COUNT).unwrap(), "1");

    Mount::new(&hosts(&node), &[]).launch().wait_for("requires authentication");
    let writing = [
        Action::Lock(0),
        Action::Commit(Commit::default()),
        Action::Renew(Renewal { holds_lock: true, ..Renewal::default() }),
        Action::Renew(Renewal { exclusive_ms: 5000, ..Renewal::default() }),
        Action::HandOver(String::new()),
    ];
    for action in writing {
        let call = MountCall { action: Some(action), ..MountCall::default() };
        assert_eq!(node.post(CALL_PATH, call.encode_to_vec()).status, 401);
    }
}

pub(super) fn checkpoints_complete_the_file_without_rejected_commits() {
    let node = Node::start();
    let mount = Mount::start(&hosts(&node), &[]);
    let connection = connect(&mount.database());
    connection.execute_batch("CREATE TABLE t (x)").unwrap();
    let rows_in_file = || {
        fs::copy(mount.database(), mount.path("copy.db")).unwrap();
        shell(&mount.path("copy.db"), COUNT)
    };
    for (mode, round) in ["PASSIVE", "FULL", "RESTART", "TRUNCATE"].into_iter().zip(1..) {
        connection.execute_batch(FILL).unwrap();
        assert_fails(
            connect(&mount.database())
                .execute_batch("BEGIN; DELETE FROM t; PRAGMA schema_version = 0; COMMIT"),
            "disk I/O error",
        );
        assert_eq!(
            number(&connection, &format!("PRAGMA wal_checkpoint({mode})")),
            0,
            "{mode} is not busy"
        );
        assert_eq!(rows_in_file(), Ok((round * 500).to_string()), "{mode}");
    }
    node.execute(r#"["INSERT INTO t VALUES (1)"]"#);
    wait_until("an idle mount checkpoints", || rows_in_file().is_ok_and(|count| count == "2001"));

    // A backup of the directory opens and closes the WAL index, which must not release the reader's lock.
    connection.execute_batch("BEGIN; SELECT 1 FROM sqlite_schema; PRAGMA shrink_memory").unwrap();
    fs::read(mount.path("mnt/app.db-shm")).unwrap();
    shell(&mount.database(), "DELETE FROM t; PRAGMA wal_checkpoint").unwrap();
    assert_eq!(number(&connection, COUNT), 2001);
}

pub(super) fn truncating_the_wal_fails_no_transaction() {
    let node = Node::start();
    let mount = Mount::start(&hosts(&node), &["--stale-reads"]);
    let connection = connect(&mount.database());
    // This reader keeps the WAL from being truncated directly after the commit.
    let reader = connect(&mount.database());
    reader.execute_batch("BEGIN").unwrap();
    assert_eq!(number(&reader, "SELECT count(*) FROM sqlite_schema"), 0);
    connection.execute_batch("CREATE TABLE t AS SELECT zeroblob(17 << 20) AS x").unwrap();
    drop(reader);
    number(&connection, "PRAGMA wal_checkpoint");
    connection.execute_batch("BEGIN").unwrap();
    assert_eq!(number(&connection, COUNT), 1);
    // A new agent stores its position and checkpoints, as an idle one does.
    let position = mount.path("cache/rq-copy/position");
    fs::remove_file(&position).unwrap();
    signal_process(mount.agent(), Signal::KILL);
    wait_until("the agent checkpoints", || position.exists());
    connection.execute_batch("INSERT INTO t VALUES (1); COMMIT").unwrap();
    wait_until("the WAL is truncated", || {
        mount.path("mnt/app.db-wal").metadata().unwrap().len() < 1 << 20
    });
}

pub(super) fn a_load_or_vacuum_reaches_open_connections() {
    let node = Node::start();
    let mount = Mount::start(&hosts(&node), &[]);
    let connection = connect(&mount.database());
    connection
        .execute_batch("CREATE TABLE t (x); CREATE TABLE u (x); INSERT INTO t VALUES (1)")
        .unwrap();
    // The file has the same schema cookie, and the tables have each other's root pages.
    let file = mount.path("swapped.db");
    shell(&file, &format!("CREATE TABLE u (x); CREATE TABLE t (x); {FILL}")).unwrap();
    assert_eq!(node.post("/db/load", fs::read(file).unwrap()).status, 200);
    assert_eq!(number(&connection, COUNT), 500);
    connection.execute_batch("DELETE FROM t WHERE rowid > 1").unwrap();
    node.execute(r#"["VACUUM"]"#);
    assert_eq!((number(&connection, "PRAGMA page_count"), number(&connection, COUNT)), (3, 1));
    wait_until("the file shrinks", || mount.database().metadata().unwrap().len() == 3 * 4096);
}

pub(super) fn a_shrink_reaches_open_connections() {
    let node = Node::start();
    let mount = Mount::start(&hosts(&node), &[]);
    let [writer, snapshot] = [(); 2].map(|()| connect(&mount.database()));
    let setup = format!(
        "CREATE TABLE t (x); {FILL}; {FILL}; {FILL}; {FILL}; CREATE TABLE late (n); \
         DELETE FROM t WHERE rowid <= 1500"
    );
    writer.execute_batch(&setup).unwrap();
    let (pages, bytes) = (number(&writer, "PRAGMA page_count"), "SELECT sum(length(x)) FROM t");
    snapshot.execute_batch("BEGIN").unwrap();
    assert_eq!(number(&snapshot, "SELECT count(*) FROM late"), 0);
    let (hosts, mut commits) = (hosts(&node), 0);
    let mut desk = crate::desk::Desk::new();
    desk.connect(&node);
    desk.expect("rqctl shrink --dry-run", 0, "use BEGIN IMMEDIATE");
    std::thread::scope(|scope| {
        let job = scope.spawn(|| rqctl(&hosts, &["shrink", "--yes", "--max-pages=4"]).unwrap());
        while !job.is_finished() {
            writer.execute_batch("INSERT INTO late VALUES (1)").unwrap();
            commits += 1;
        }
    });
    // The snapshot still reads the pages at their old places.
    assert_eq!(number(&snapshot, bytes), 500 * 900);
    snapshot.execute_batch("COMMIT").unwrap();
    assert_eq!(number(&snapshot, "SELECT count(*) FROM late"), commits);
    assert_eq!(shell(&mount.database(), "PRAGMA integrity_check").unwrap().trim(), "ok");
    assert_eq!(node.value("PRAGMA integrity_check"), "ok");
    let limit = u64::try_from(pages * 4096 / 3).unwrap();
    wait_until("the file shrinks", || mount.database().metadata().unwrap().len() < limit);
}

pub(super) fn backups_and_the_archive_have_the_commits() {
    let directory = tempfile::tempdir().unwrap();
    let [archive, backup, restored] = ["archive", "backup.sqlite", "restored.sqlite"]
        .map(|name| directory.path().join(name).display().to_string());
    let mut node = Node::builder().flags(["-archive", &archive, "-record-changes"]).start();
    let mount = Mount::start(&hosts(&node), &[]);
    let connection = connect(&mount.database());
    // The cluster lacks the one function, and computes the other differently.
    for name in ["own", "abs"] {
        connection
            .create_scalar_function(name, 1, FunctionFlags::SQLITE_DETERMINISTIC, |_| Ok(7))
            .unwrap();
    }
    connection
        .execute_batch(&format!(
            "CREATE TABLE t (x); CREATE INDEX by_own ON t (own(x)); {FILL};
         CREATE TABLE u (x); CREATE INDEX by_abs ON u (abs(x)); INSERT INTO u VALUES (1)"
        ))
        .unwrap();
    // The shell has this collation and this module.
    shell(&mount.database(), "CREATE TABLE c (x COLLATE uint UNIQUE); INSERT INTO c VALUES ('a1'); CREATE VIRTUAL TABLE z USING zipfile('z.zip')").unwrap();
    let mut curl = Command::new("curl");
    curl.args(["-sN", &format!("http://{}/db/changes?since=1", node.http_addr())]);
    let changes = Process::start_command(curl);
    wait_until("subscribers get a gap", || {
        changes.stdout().concat().contains("committed on a mount")
    });

    rqctl(&hosts(&node), &["backup", "create", &backup]).unwrap();
    rqctl(&hosts(&node), &["backup", "verify", &backup]).unwrap();
    assert_eq!(node.stop(), 0);
    rqctl(&hosts(&node), &["restore", "run", &archive, "--to", &restored]).unwrap();
    assert_eq!(shell(restored.as_ref(), "SELECT x FROM c").unwrap(), "a1");
    node.restart();
    let new = Node::start();
    rqctl(&hosts(&new), &["boot", &backup, "--yes"]).unwrap();
    assert_eq!((new.value(COUNT), node.value(COUNT)), (500.into(), 500.into()));
}
