//! Automatic backups of a running node, and automatic restore into a new cluster.

use std::{fs, thread, time::Duration};

use rq_tests::{
    Node, Request,
    cluster::{Cluster, Forming},
};
use rusqlite::Connection;
use serde_json::{Value, json};
use tempfile::TempDir;
use tokio::runtime::Runtime;

use crate::{
    buckets::s3_server::{Fault, KEY_ID, SECRET, Server},
    members::wait,
};

/// Waits until the node has skipped a backup because nothing changed, and returns the number of backups that it has
/// made.
fn made(node: &Node) -> u64 {
    let count = |key: &str| node.get("/debug/vars").json()["uploader"][key].as_u64().unwrap();
    let before = count("num_uploads_skipped");
    for _ in 0..600 {
        // The first of these rounds may have started before this call.
        if count("num_uploads_skipped") > before + 1 {
            return count("num_uploads_ok");
        }
        thread::sleep(Duration::from_millis(50));
    }
    panic!("no end of backups: {}", node.log());
}

#[test]
fn each_change_is_backed_up_once_also_after_a_restart() {
    let folder = TempDir::new().unwrap();
    let backup = folder.path().join("backups/db.sqlite");
    let config = folder.path().join("backup.json");
    let sub = json!({ "dir": "$BACKUPS", "name": "db.sqlite" });
    let keys = json!({ "type": "file", "interval": "50ms", "no_compress": true, "sub": sub });
    fs::write(&config, keys.to_string()).unwrap();
    let mut node = Node::builder()
        .flags(["-auto-backup", config.to_str().unwrap()])
        .variable("BACKUPS", backup.parent().unwrap().to_str().unwrap())
        .start();
    let rows = |count: i64| {
        let connection = Connection::open(&backup).unwrap();
        let found = connection.query_row("SELECT count(*) FROM t", [], |row| row.get::<_, i64>(0));
        assert_eq!(found.unwrap(), count);
    };
    node.execute(r#"["CREATE TABLE t (a)", "INSERT INTO t VALUES (1)"]"#);
    made(&node);
    rows(1);
    node.execute(r#"["INSERT INTO t VALUES (2)"]"#);
    made(&node);
    rows(2);
    let status = node.get("/status").json()["auto_backups"].clone();
    assert_eq!(status["upload_interval"], "50ms");
    for _ in 0..3 {
        node.restart();
        assert_eq!(made(&node), 0, "{status} {}", node.get("/status").json()["auto_backups"]);
    }
    node.execute(r#"["INSERT INTO t VALUES (3)"]"#);
    assert_eq!(made(&node), 1);
    rows(3);
}

#[test]
fn backup_names_compression_and_metadata_match_rqlite() {
    // The expected magic bytes of the file, and the read and write versions in SQLite's header.
    for (more, is_stamped, start, versions) in [
        (json!({}), false, &b"\x1f\x8b"[..], None),
        (json!({ "no_compress": true }), false, b"SQLite format 3\0", Some([2, 2])),
        (json!({ "no_compress": true, "vacuum": true }), false, b"SQLite", Some([1, 1])),
        (json!({ "timestamp": true }), true, b"\x1f\x8b", None),
    ] {
        let folder = TempDir::new().unwrap();
        let made_in = folder.path().join("backups");
        let mut keys = json!({
            "version": 1, "type": "file", "interval": "50ms", "sub": { "dir": made_in, "name": "db" }
        });
        keys.as_object_mut().unwrap().extend(more.as_object().unwrap().clone());
        let config = folder.path().join("backup.json");
        fs::write(&config, keys.to_string()).unwrap();
        let node = Node::builder().flags(["-auto-backup", config.to_str().unwrap()]).start();
        assert_eq!(made(&node), 0, "an empty database is no backup");
        let done = node.execute(r#"["CREATE TABLE t (a)"]"#);
        assert_eq!(made(&node), 1, "{done}");
        let metadata = fs::read(made_in.join("METADATA.json")).unwrap();
        let metadata: Value = serde_json::from_slice(&metadata).unwrap();
        let path = metadata["name"].as_str().unwrap();
        let name = path.strip_prefix(made_in.to_str().unwrap()).unwrap();
        assert_eq!(is_stamped, name.len() == "/20260102030405_db".len(), "{metadata}");
        assert!(name.ends_with("db"), "{metadata}");
        let status = node.get("/status").json()["auto_backups"].clone();
        assert_eq!(metadata["id"], status["last_index"]);
        let content = fs::read(path).unwrap();
        assert!(content.starts_with(start), "{more}");
        assert!(versions.is_none_or(|versions| content[18..20] == versions), "{more}");
        assert_eq!(fs::read_dir(&made_in).unwrap().count(), 2, "{more}");
    }
}

/// Writes the configuration file for backups to a bucket and restores from it.
fn bucket(folder: &TempDir, server: &Server) -> String {
    let sub = json!({
        "access_key_id": KEY_ID, "secret_access_key": SECRET, "region": "eu-west-1",
        "endpoint": server.address, "bucket": "backups", "path": "daily/db.gz", "force_path_style": true,
    });
    let config = folder.path().join("bucket.json");
    let keys = json!({ "version": 1, "type": "s3", "interval": "50ms", "sub": sub });
    fs::write(&config, keys.to_string()).unwrap();
    config.to_str().unwrap().to_owned()
}

#[test]
fn keys_come_from_the_environment_a_file_or_the_role_of_the_machine() {
    let runtime = Runtime::new().unwrap();
    let server = runtime.block_on(Server::start());
    let listener = runtime.block_on(tokio::net::TcpListener::bind("127.0.0.1:0")).unwrap();
    let roles = format!("http://{}", listener.local_addr().unwrap());
    let keys = json!({ "AccessKeyId": KEY_ID, "SecretAccessKey": SECRET, "Token": "t", "Expiration": "2999-01-01T00:00:00Z" });
    let text = |text: String| axum::routing::any(move || std::future::ready(text));
    let router = axum::Router::new()
        .route("/role/latest/api/token", text("token".to_owned()))
        .route("/role/latest/meta-data/iam/security-credentials/", text("rq".to_owned()))
        .route("/role/latest/meta-data/iam/security-credentials/rq", text(keys.to_string()));
    runtime.spawn(async move { axum::serve(listener, router).await });
    let folder = TempDir::new().unwrap();
    let (config, file) = (bucket(&folder, &server), folder.path().join("credentials"));
    fs::write(
        &config,
        fs::read_to_string(&config).unwrap().replace(&format!(":\"{SECRET}\""), ":\"\""),
    )
    .unwrap();
    fs::write(
        &file,
        format!("[default]\naws_access_key_id={KEY_ID}\naws_secret_access_key={SECRET}"),
    )
    .unwrap();
    for variables in [
        &[("AWS_ACCESS_KEY_ID", KEY_ID), ("AWS_SECRET_ACCESS_KEY", SECRET)][..],
        &[("AWS_SHARED_CREDENTIALS_FILE", file.to_str().unwrap())],
        &[("AWS_METADATA_ENDPOINT", &format!("{roles}/role"))],
    ] {
        let mut builder = Node::builder().flags(["-auto-backup", &config]);
        // Never use the developer's credentials or the machine's instance role.
        for (name, value) in
            [("HOME", "/no/home"), ("AWS_METADATA_ENDPOINT", &roles)].iter().chain(variables)
        {
            builder = builder.variable(name, value);
        }
        let node = builder.start();
        node.execute(r#"["CREATE TABLE t (a)"]"#);
        assert_eq!(made(&node), 1, "{variables:?}");
    }
}

#[test]
fn the_endpoint_may_come_from_the_environment_and_is_shown() {
    let runtime = Runtime::new().unwrap();
    let server = runtime.block_on(Server::start());
    let place = json!({ "bucket": "backups", "path": "daily/db", "access_key_id": KEY_ID, "secret_access_key": SECRET, "sse_kms_key_id": "mine" });
    let config = json!({ "type": "s3", "interval": "50ms", "sub": place }).to_string();
    let node = Node::builder()
        .flags(["-auto-backup", &config])
        .variable("AWS_ENDPOINT_URL", &server.address)
        .start();
    node.execute(r#"["CREATE TABLE t (a)"]"#);
    assert_eq!(made(&node), 1);
    assert!(server.object("daily/db").exists() && server.has_seen("PUT", "aws:kms"));
    let shown = node.get("/status?key=auto_backups.upload_destination").json();
    assert_eq!(shown, format!("{}/backups/daily/db", server.address));
}

#[test]
fn backups_outlive_their_leader_and_their_cluster() {
    let runtime = Runtime::new().unwrap();
    let server = runtime.block_on(Server::start());
    let folder = TempDir::new().unwrap();
    let config = bucket(&folder, &server);
    let mut cluster =
        Cluster::builder(3).flags(["-auto-backup", &config]).errors_expected().start();
    let first = cluster.wait_leader();
    cluster.node(first).execute(r#"["CREATE TABLE t (a)", "INSERT INTO t VALUES (1)"]"#);
    assert!(made(cluster.node(first)) > 0);

    let next = cluster.a_follower();
    let body = json!({ "id": Cluster::id(next) }).to_string();
    let hand_over = Request::post("/leader?wait", body).header("Content-Type", "application/json");
    let handed_over = cluster.node(first).request(&hand_over);
    assert_eq!(handed_over.status, 200, "{}", handed_over.text());
    cluster.wait("another node leads", || (cluster.leader() == Some(next)).then_some(()));
    assert_eq!(made(cluster.node(next)), 0, "the last leader has stored this change");
    cluster.node(next).execute(r#"["INSERT INTO t VALUES (2)"]"#);
    assert_eq!(made(cluster.node(next)), 1);
    for member in 0..3 {
        cluster.kill(member);
    }

    let flags = ["-auto-restore", &config, "-auto-backup", &config];
    let cluster = Cluster::builder(3).forming(Forming::Expect).flags(flags).start();
    cluster.wait("the backup is not there", || {
        let rows = cluster.node(0).get("/db/query?q=SELECT%20count(*)%20FROM%20t").json();
        (rows["results"][0]["values"] == json!([[2]])).then_some(())
    });
}

#[test]
fn the_reason_for_a_missing_backup_is_reported() {
    let runtime = Runtime::new().unwrap();
    let server = runtime.block_on(Server::start());
    let folder = TempDir::new().unwrap();
    server.plan(&[("PUT", "", Fault::Says(400, "ExpiredToken")); 1000]);
    let node = Node::builder().flags(["-auto-backup", &bucket(&folder, &server)]).start();
    node.execute(r#"["CREATE TABLE t (a)"]"#);
    let failure = loop {
        let status = node.get("/status?key=auto_backups").json();
        if let Some(failure) = status["last_error"].as_str() {
            break failure.to_owned();
        }
        thread::sleep(Duration::from_millis(20));
    };
    assert!(failure.starts_with("the credentials have expired; renew them"), "{failure}");
    wait("the log does not say why", || {
        node.log().contains("daily/db.gz: the credentials have expired")
    });
    server.clear_faults();
    assert_eq!(made(&node), 1);
    assert_eq!(node.get("/status?key=auto_backups.last_error").json(), json!({}));
}

/// Writes an `-auto-restore` configuration that names a local file.
fn restore_from(folder: &TempDir, name: &str, more: &Value) -> String {
    let mut keys = json!({ "type": "file", "sub": { "dir": folder.path(), "name": name } });
    keys.as_object_mut().unwrap().extend(more.as_object().unwrap().clone());
    let config = folder.path().join("restore.json");
    fs::write(&config, keys.to_string()).unwrap();
    config.to_str().unwrap().to_owned()
}

#[test]
fn only_a_new_cluster_is_restored_automatically() {
    let folder = TempDir::new().unwrap();
    let connection = Connection::open(folder.path().join("backup.db")).unwrap();
    connection.execute_batch("CREATE TABLE t (a); INSERT INTO t VALUES (1), (2)").unwrap();
    drop(connection);
    let config = restore_from(&folder, "backup.db", &json!({}));
    let mut cluster = Cluster::builder(3)
        .forming(Forming::Expect)
        .flags(["-auto-restore", &config])
        .errors_expected()
        .start();
    cluster.wait_all_ready();
    for member in 0..3 {
        cluster.wait("the backup is not there", || {
            let rows = cluster.node(member).get("/db/query?q=SELECT%20count(*)%20FROM%20t").json();
            (rows["results"][0]["values"] == json!([[2]])).then_some(())
        });
    }
    let leader = cluster.wait_leader();
    let counted = |group: &str, key: &str| -> u64 {
        let counts = (0..3).map(|member| cluster.node(member).get("/debug/vars").json());
        counts.filter_map(|counts| counts[group][key].as_u64()).sum()
    };
    assert_eq!(counted("store", "num_auto_restores"), 1);
    // Any node that finds no cluster downloads the backup, even if another node then bootstraps the cluster.
    assert!((1..=3).contains(&counted("downloader", "num_downloads_ok")));
    cluster.node(leader).execute(r#"["DROP TABLE t"]"#);
    cluster.assert_equal_images();
    for member in 0..3 {
        cluster.launch_again(member);
    }
    cluster.wait_all_ready();
    let rows = cluster.node(leader).rows("SELECT name FROM sqlite_schema");
    assert!(rows.is_empty(), "a cluster that was used is not restored: {rows:?}");
}

#[test]
fn an_empty_database_never_overwrites_a_backup() {
    let folder = TempDir::new().unwrap();
    fs::write(
        folder.path().join("damaged.db"),
        [b"SQLite format 3\0".as_slice(), &[1; 5000]].concat(),
    )
    .unwrap();
    for (name, more, expected) in [
        ("missing.db", json!({}), "failed to download auto-restore file: "),
        ("restore.json", json!({}), "is not a valid SQLite file"),
        ("damaged.db", json!({}), "auto-restore failed: "),
    ] {
        let config = restore_from(&folder, name, &more);
        let mut node = Node::builder().flags(["-auto-restore", &config]).errors_expected().spawn();
        let code = node.process().wait(Duration::from_secs(20));
        assert_eq!(code.code(), Some(1), "{name}: {}", node.log());
        assert!(node.log().contains(expected), "{name}: {}", node.log());
    }
    let config = restore_from(&folder, "missing.db", &json!({ "continue_on_failure": true }));
    let node = Node::builder().flags(["-auto-restore", &config]).start();
    node.execute(r#"["CREATE TABLE t (a)"]"#);
    assert!(node.log().contains("continuing with node startup anyway"));
}

#[test]
fn auto_restore_refuses_a_newest_backup_that_would_hide_data() {
    for (files, timestamp, alternative) in [
        (["db.of-lost", "db"], false, "db.of-lost"),
        (["20260101000000_db", "20260102000000_db"], true, "20260101000000_db"),
    ] {
        let folder = TempDir::new().unwrap();
        let newest = if timestamp { "PRAGMA user_version = 1" } else { "CREATE TABLE t (a)" };
        for (name, sql) in files.into_iter().zip(["CREATE TABLE t AS SELECT 1", newest]) {
            Connection::open(folder.path().join(name)).unwrap().execute_batch(sql).unwrap();
        }
        let more = json!({ "timestamp": timestamp, "continue_on_failure": true });
        let config = restore_from(&folder, "db", &more);
        let mut node = Node::builder().flags(["-auto-restore", &config]).errors_expected().spawn();
        assert_eq!(node.process().wait(Duration::from_secs(60)).code(), Some(1), "{}", node.log());
        assert!(node.log().contains(alternative), "{}", node.log());

        // A replacement node needs no restore, so it must still be able to join.
        let leader = Node::builder().start();
        leader.execute(r#"["CREATE TABLE live (a)"]"#);
        let join = ["-join", leader.raft_addr(), "-bootstrap-expect", "2"];
        let joined = Node::builder().flags(["-auto-restore", &config]).flags(join).start();
        wait("the restore is not skipped", || joined.log().contains("auto-restore is skipped"));
    }
}

#[test]
fn maintenance_does_not_trigger_a_backup_of_an_empty_database() {
    let folder = TempDir::new().unwrap();
    let config = folder.path().join("backup.json");
    let sub = json!({ "dir": folder.path(), "name": "db.gz" });
    fs::write(&config, json!({ "type": "file", "interval": "50ms", "sub": sub }).to_string())
        .unwrap();
    let node = Node::builder().flags(["-auto-backup", config.to_str().unwrap()]).start();
    node.execute(r#"["VACUUM"]"#);
    node.execute(r#"["ANALYZE"]"#);
    assert_eq!(made(&node), 0);
    node.execute(r#"["CREATE TABLE t (a)"]"#);

    // A backup that begins during that commit has the previous index, and is repeated.
    assert!(made(&node) > 0);
}

#[test]
fn automatic_vacuums_do_not_count_as_writes_to_a_new_database() {
    let node = Node::builder().flags(["-auto-vacuum-int=10ms", "-auto-optimize-int=10ms"]).start();
    wait("no upkeep", || node.log().matches("database optimized").count() > 1);
    assert_eq!(node.value("PRAGMA schema_version"), 0);
    node.execute(r#"["CREATE TABLE t (a)"]"#);
    wait("no vacuum", || node.log().contains("database vacuumed"));
}

#[test]
fn a_backup_is_preserved_unless_the_new_cluster_has_restored_its_data() {
    for (source, is_preserved) in
        [("old file", true), ("backup", false), ("old point", true), ("archive", false)]
    {
        let folder = TempDir::new().unwrap();
        let path = |name: &str| folder.path().join(name).to_str().unwrap().to_owned();
        let sub = json!({ "dir": folder.path(), "name": "db" });
        let keys = json!({ "type": "file", "interval": "50ms", "sub": sub });
        fs::write(path("backup.json"), keys.to_string()).unwrap();
        let backs_up = ["-auto-backup".to_owned(), path("backup.json")];

        let mut lost =
            Node::builder().flags(&backs_up).flags(["-archive", &path("archive")]).start();
        let write = |sql| assert_eq!(lost.post("/db/execute?archived", sql).status, 200);
        write(r#"["CREATE TABLE t (a)"]"#);
        made(&lost);
        fs::copy(path("db"), path("old")).unwrap();
        let old_point = format!("tx{}", lost.get("/status").json()["archive"]["txid"]);
        write(r#"["INSERT INTO t VALUES (1)"]"#);
        made(&lost);
        assert_eq!(lost.stop(), 0);

        let restores = match source {
            "old file" => {
                vec![format!("-auto-restore={}", restore_from(&folder, "old", &json!({})))]
            }
            "backup" => vec![format!("-auto-restore={}", path("backup.json"))],
            "old point" => {
                vec![
                    format!("-restore-from={}", path("archive")),
                    format!("-archive-at={old_point}"),
                ]
            }
            _ => vec![format!("-restore-from={}", path("archive"))],
        };
        let successor = Node::builder().flags(&backs_up).flags(restores).start();
        assert_eq!(successor.value("SELECT count(*) FROM t"), u8::from(!is_preserved), "{source}");
        wait("the successor makes no backup", || made(&successor) > 0);
        let mut names =
            fs::read_dir(folder.path()).unwrap().map(|entry| entry.unwrap().file_name());
        let has_copy = names.any(|name| name.to_string_lossy().starts_with("db.of-"));
        assert_eq!(has_copy, is_preserved, "{source}: {}", successor.log());
    }
}
