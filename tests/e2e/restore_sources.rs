//! Every format of `backup create` is restored in every way, and data that rq cannot read is never taken for no data.

use std::time::Duration;

use axum::{
    Router,
    http::{StatusCode, Uri},
};
use rq_tests::Node;
use serde_json::json;
use tokio::{net::TcpListener, runtime::Runtime};

use crate::desk::{Desk, after};

/// Writes the file for `-auto-restore`, and returns its path.
fn auto_restore(desk: &Desk, directory: &str, name: &str) -> String {
    let config = json!({ "type": "file", "continue_on_failure": true, "sub": { "dir": desk.path(directory), "name": name } });
    std::fs::write(desk.path("restore.json"), config.to_string()).unwrap();
    desk.name("restore.json")
}

#[test]
fn every_format_is_restored_in_every_way() {
    let mut desk = Desk::new();
    let node = Node::builder().flags(["-node-id=1", "-fk"]).start();
    desk.connect(&node);
    desk.ok("rqsh -c 'CREATE TABLE t (id INTEGER PRIMARY KEY AUTOINCREMENT); INSERT INTO t VALUES (7); \
             CREATE VIRTUAL TABLE search USING fts5(word); INSERT INTO search VALUES (42)'; rqctl backup keygen key > public");
    let query = "SELECT sum(id) FROM t, search('42')";
    for (name, flags) in [
        ("plain", ""),
        ("vacuumed.gz", "--vacuum"),
        ("journal.zst.age", "--format delete --encrypt-to public"),
        ("dump", "--format sql"),
        ("dump.gz", "--format sql"),
        ("dump.zst.age", "--format sql --encrypt-to public"),
    ] {
        let backup = format!("{name}/{name} --identity key");
        desk.ok(&format!(
            "mkdir {name}; rqctl backup create {backup} {flags}; rqctl backup drill {backup}"
        ));
        desk.expect(&format!("rqctl restore plan {backup}"), 0, "would replace the whole database");
        for command in [
            format!("rqctl restore run {name}/ --identity key"),
            format!("cat {name}/{name} | rqctl restore run - --identity key"),
            format!("rqctl restore run {backup} --table t"),
            format!("rqctl restore run {backup} --to {name}.db; rqctl load {name}.db"),
            format!("rqctl boot {backup}"),
            format!("rqsh -c '.restore {backup}'"),
            format!("rqsh -c 'DROP TABLE t; DROP TABLE search'; rqctl load {backup}"),
        ] {
            desk.ok(&format!("rqsh -c 'DELETE FROM t'; {command} --confirm 1"));
            assert_eq!(node.value(query), 7, "{command}");
        }
        let flags =
            ["-auto-restore", &auto_restore(&desk, name, name), "-identity", &desk.name("key")];
        assert_eq!(Node::builder().flags(flags).start().value(query), 7, "{name}");
    }
}

#[test]
fn a_dump_with_the_statistics_of_another_build_is_restored() {
    let (mut desk, node) = (Desk::new(), Node::builder().flags(["-node-id=1"]).start());
    desk.connect(&node);
    let dump = "PRAGMA foreign_keys=OFF;\nBEGIN TRANSACTION;\nCREATE TABLE t(a);\n\
        INSERT INTO t VALUES(7);\nANALYZE sqlite_schema;\n\
        INSERT INTO sqlite_stat4 VALUES('t','i','1 1','0 0','0 0',x'030909');\nCOMMIT;\n";
    std::fs::write(desk.path("dump.sql"), dump).unwrap();
    for command in [
        "rqsh -f dump.sql",
        "rqctl load dump.sql --confirm 1",
        "rqctl restore run dump.sql --confirm 1",
    ] {
        desk.ok(command);
        assert_eq!(node.value("SELECT a FROM t"), 7, "{command}");
        node.execute(r#"["DROP TABLE t"]"#);
    }
}

#[test]
fn a_dump_may_set_a_counter_before_it_creates_the_table() {
    let (mut desk, node) = (Desk::new(), Node::builder().flags(["-node-id=1"]).start());
    desk.connect(&node);
    let dump = "PRAGMA foreign_keys=OFF;\nBEGIN TRANSACTION;\nDELETE FROM \"sqlite_sequence\";\n\
        INSERT INTO sqlite_sequence VALUES('users',4);\n\
        CREATE TABLE users(id INTEGER PRIMARY KEY AUTOINCREMENT);\nCOMMIT;\n";
    std::fs::write(desk.path("dump.sql"), dump).unwrap();
    desk.ok("rqctl backup verify dump.sql; rqctl restore run dump.sql --confirm 1");
    node.execute(r#"["INSERT INTO users DEFAULT VALUES"]"#);
    assert_eq!(node.value("SELECT id FROM users"), 5);
}

#[test]
fn only_a_complete_dump_replaces_the_database() {
    let (mut desk, node) = (Desk::new(), Node::builder().flags(["-node-id=1"]).start());
    desk.connect(&node);
    desk.ok("rqctl backup create empty.sql --format sql; rqsh -c 'CREATE TABLE t AS SELECT 7 AS a; CREATE TABLE other (a)'; \
             rqctl backup create part.sql --format sql --tables t; head -n 4 part.sql > cut.sql; rqsh -c 'DELETE FROM t'");
    desk.expect("rqctl restore run cut.sql --confirm 1", 8, "COMMIT is missing");
    desk.expect(
        r"(cat part.sql; printf 'DELETE FROM t\0 WHERE 0;') | rqctl restore run - --confirm 1",
        8,
        "NUL character",
    );
    desk.expect("rqctl load part.sql", 3, "rqctl restore run");
    let restore = "rqctl restore run part.sql --confirm 1";
    let refusal = desk.expect(restore, 11, "only some tables");
    desk.ok(&format!("{restore} {}", after(&refusal, "by adding ")));
    let output = desk.expect(
        "rqctl restore run empty.sql --confirm 1",
        0,
        "removes the tables that empty.sql lacks",
    );
    assert_eq!(node.value("SELECT count(*) FROM sqlite_schema"), 0);
    desk.ok(after(&output, "To undo: "));
    assert_eq!(node.value("SELECT t.a FROM t LEFT JOIN other"), 7);
}

#[test]
fn unreadable_data_is_neither_no_backup_nor_an_empty_start() {
    let desk = Desk::new();
    desk.ok("mkdir -p old/generations/0123456789abcdef/snapshots other/nested unused/lost+found; \
             echo data | tee old/generations/0123456789abcdef/snapshots/00000000.snapshot.lz4 other/nested/db.tar \
             unused/README.md unused/.keep; seq 999 | gzip | head -c 99 > cut.gz");
    let restore = "restore run --to app.db --if-missing --if-backup-exists";
    for command in
        [restore, "restore run --to app.db", "backup list", "backup verify --all", "archive show"]
    {
        desk.expect(&format!("rqctl {command} old"), 8, "Litestream 0.3");
    }
    desk.expect(&format!("rqctl {restore} other"), 8, "nested/db.tar");
    desk.expect(&format!("rqctl {restore} unused"), 0, "there is no backup");

    let expect_refusal = |flags: &[&str], text: &str| {
        let mut node = Node::builder().flags(flags.iter().copied()).errors_expected().spawn();
        assert_eq!(node.process().wait(Duration::from_secs(60)).code(), Some(1));
        assert!(node.log().contains(text), "{}", node.log());
    };
    // A refused start must leave nothing that permits the next one.
    for (name, text) in
        [("old", "Litestream 0.3"), ("old", "Litestream 0.3"), ("other", "nested/db.tar")]
    {
        expect_refusal(&["-restore-from", &desk.name(name), "-archive", &desk.name(name)], text);
    }
    expect_refusal(&["-auto-restore", &auto_restore(&desk, "old", "db")], "Litestream 0.3");
    expect_refusal(&["-auto-restore", &auto_restore(&desk, "", "old")], "Litestream 0.3");
    expect_refusal(&["-auto-restore", &auto_restore(&desk, "", "cut.gz")], "cannot be restored");
}

/// Responds as a bucket whose only object has a key that begins with `./`.
async fn serve_replica_at_the_root(uri: Uri) -> (StatusCode, String) {
    let query = uri.query().unwrap_or_default();
    if !query.contains("list-type=2") {
        return (StatusCode::NOT_FOUND, "<Error><Code>NoSuchKey</Code></Error>".to_owned());
    }
    let has_prefix = query.split('&').any(|pair| pair.len() > 7 && pair.starts_with("prefix="));
    let entries = if has_prefix || query.contains("delimiter") {
        ""
    } else {
        "<Contents><Key>./0009/0000000000000001-0000000000000001.ltx</Key><Size>400</Size>\
         <LastModified>2027-01-01T00:00:00Z</LastModified></Contents>"
    };
    (StatusCode::OK, format!("<ListBucketResult>{entries}</ListBucketResult>"))
}

#[test]
fn a_replica_of_litestream_at_the_root_of_a_bucket_is_not_taken_for_nothing() {
    let runtime = Runtime::new().unwrap();
    let listener = runtime.block_on(TcpListener::bind("127.0.0.1:0")).unwrap();
    let keys = format!(
        "AWS_ACCESS_KEY_ID=a AWS_SECRET_ACCESS_KEY=b AWS_REGION=us-east-1 AWS_ENDPOINT_URL=http://{}",
        listener.local_addr().unwrap()
    );
    let bucket = Router::new().fallback(serve_replica_at_the_root);
    runtime.spawn(async { axum::serve(listener, bucket).await });

    let desk = Desk::new();
    for command in [
        "rqctl restore run s3://replica --to app.db --if-backup-exists",
        "rqctl archive watch app.db s3://replica -- touch started",
    ] {
        let (code, output) = desk.run(&format!("{keys} {command}"));
        assert!(code != 0 && output.contains("litestream restore"), "{command}: {output}");
    }
    assert!(!desk.path("started").exists());
}

#[test]
fn a_database_with_an_unknown_collation_can_be_described() {
    let (node, mut desk) = (Node::start(), Desk::new());
    desk.connect(&node);
    // Only the sqlite3 program has this collation.
    desk.ok("sqlite3 app.db 'CREATE TABLE tag (name PRIMARY KEY COLLATE uint) WITHOUT ROWID'");
    desk.ok("rqctl boot app.db");
    for command in [".describe", ".describe tag"] {
        desk.expect(
            &format!("rqsh -c '{command}'"),
            0,
            "of tag: the server lacks the collation uint",
        );
    }
}
