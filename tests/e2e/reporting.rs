//! The tools exit with code 0 only after success, name the cause of a failure, and say what they have skipped.

use std::fs;

use rq_tests::Node;
use serde_json::json;

use crate::desk::Desk;

fn start() -> (Desk, Node) {
    let (mut desk, node) = (Desk::new(), Node::builder().flags(["-node-id=1"]).start());
    desk.connect(&node);
    (desk, node)
}

#[test]
fn a_mistyped_flag_is_not_a_request_for_help() {
    let (desk, _node) = start();
    desk.ok("ln -s rqsh bin/rqlite");
    for command in [
        "rqctl -host $RQ_HOST status",
        "rqctl backup create copy -host=$RQ_HOST",
        "rqctl -h $RQ_HOST status",
        "rqsh -host $RQ_HOST -c 'SELECT 1'",
        "rqsh -h $RQ_HOST -c 'SELECT 1'",
        "rqsh -Verbose",
        "rqsh -c '.import -header in.csv t'",
        "rqlite -host $RQ_HOST",
    ] {
        desk.expect(command, 2, "--host");
    }
    for command in [
        "rqctl -h",
        "rqctl -help",
        "rqctl -h status",
        "rqctl help load",
        "rqsh -h",
        "rqsh -c '.import -h'",
    ] {
        desk.expect(command, 0, "Usage");
    }
}

#[test]
fn the_shell_rejects_a_failed_dump() {
    let (desk, _node) = start();
    fs::write(
        desk.path("dump.sql"),
        "BEGIN;\r\nCREATE TABLE t (a);\r\nROLLBACK; -- due to errors\r\n",
    )
    .unwrap();
    for command in
        ["rqsh < dump.sql", "rqsh -q --keep-going -f dump.sql", "rqsh -c '.read dump.sql'"]
    {
        desk.expect(command, 8, ":3: the dump ends with ROLLBACK");
    }
    desk.ok("sed 's/--.*//' dump.sql | rqsh");
}

#[test]
fn a_dump_that_breaks_off_names_its_cause() {
    let (desk, node) = start();
    let schema = "CREATE TABLE ballast AS SELECT randomblob(1500000);
        CREATE TABLE field (a, b, name COLLATE nocase, config, PRIMARY KEY (a, b)) WITHOUT ROWID;
        CREATE UNIQUE INDEX names ON field (name, a);
        PRAGMA writable_schema = ON; UPDATE sqlite_schema SET sql = replace(sql, 'nocase', 'custom');";
    rusqlite::Connection::open(desk.path("app.db")).unwrap().execute_batch(schema).unwrap();
    desk.ok("rqctl boot app.db");
    for command in [
        "rqctl backup create out.sql --format sql",
        "rqctl backup create out.sql.gz --format sql",
        "rqctl backup create out.sql.zst --format sql --tables field",
        "rqsh -c '.once out.sql' -c .dump",
    ] {
        desk.expect(command, 1, "reading table \"field\"");
        assert_eq!(desk.ok("find . -name '*out.sql*'"), "");
    }
    let second = Node::builder().flags(["-raft-non-voter", "-join", node.raft_addr()]).start();
    let relayed = format!(
        "! curl -s '{}/relay/1/db/backup?fmt=sql' > relayed && tail -n 1 relayed",
        second.http_addr()
    );
    desk.expect(&relayed, 0, "reading table \"field\"");
}

#[test]
fn an_m_that_could_mean_months_removes_nothing() {
    let (desk, _node) = start();
    desk.ok("rqsh -c 'CREATE TABLE t (a)'; mkdir b; rqctl backup create b/old.db; rqctl backup create b/new.db");
    let path = desk.path("b/old.db.manifest.json");
    let mut manifest: serde_json::Value =
        serde_json::from_slice(&fs::read(&path).unwrap()).unwrap();
    manifest["time"] = desk.ok("date -u -d '100 days ago' +%FT%TZ").into();
    fs::write(path, manifest.to_string()).unwrap();
    let prune = "rqctl backup prune b --quiet --yes --keep-within";
    assert_eq!(desk.ok(&format!("{prune} 4mo; test -e b/old.db")), "");
    desk.expect(&format!("{prune} 4m"), 2, "Write 4mo for months");
    assert_eq!(desk.ok(&format!("{prune} 4min; {prune} 1h30m")), "");
    desk.ok("test -e b/old.db");

    // A watcher starts its command all the same.
    desk.ok("rqctl archive watch b/new.db archive --once");
    desk.expect("rqctl archive prune archive -q --keep 1m,3m,6m", 2, "Write 1mo for months");
    let watch = "rqctl archive watch b/new.db archive --keep 1d,7d,6m -- touch started";
    desk.expect(&format!("{watch}; test -e started"), 0, "Write 6mo for months");
}

#[test]
fn a_node_starts_with_an_ambiguous_retention_and_reports_it() {
    let mut desk = Desk::new();
    let flags = |unit: &str| {
        let config = json!({
            "type": "file", "interval": "1s", "timestamp": true, "keep": 1, "keep_within": format!("6{unit}"),
            "sub": { "dir": desk.path("b"), "name": "db" },
        });
        fs::write(desk.path("backup.json"), config.to_string()).unwrap();
        [
            format!("-auto-backup={}", desk.name("backup.json")),
            format!("-archive={}", desk.name("own")),
            format!("-archive-keep=1{unit},3{unit},6{unit}"),
            format!("-history-keep=2{unit}"),
        ]
    };
    let check = |unit| desk.run(&format!("rqd -check {} data", flags(unit).join(" ")));
    assert_eq!(check("mo").0, 0);
    let (code, checked) = check("m");
    assert_eq!(code, 1);

    // No rule removes a backup, not even `keep`.
    fs::create_dir_all(desk.path("b")).unwrap();
    let old = ["b/20200101000000_db", "b/20200102000000_db", "b/20200102000001_db"];
    old.iter().for_each(|name| fs::write(desk.path(name), "").unwrap());
    let node = Node::builder().flags(flags("m")).start();
    desk.connect(&node);
    for count in [4, 5] {
        node.execute(&json!([format!("CREATE TABLE t{count} (a)")]).to_string());
        rq_tests::wait_until("a backup is added", || {
            fs::read_dir(desk.path("b")).unwrap().count() >= count
        });
    }
    assert!(old.iter().all(|name| desk.path(name).exists()));
    assert!(node.get("/status?key=history.keep_seconds").json().as_u64() > Some(86_400 * 365));

    let status = desk.ok("rqctl status");
    for problem in
        ["keep_within: the m in 6m", "-archive-keep: the m in 1m", "-history-keep: the m in 2m"]
    {
        assert!(checked.contains(problem) && status.contains(problem), "{checked}\n{status}");
    }
}

#[test]
fn an_automatic_backup_is_not_named_as_if_it_were_encrypted() {
    let desk = Desk::new();
    let sub = json!({ "dir": desk.path("b"), "name": "db.gz.age" });
    let config = json!({ "type": "file", "interval": "5m", "sub": sub });
    fs::write(desk.path("backup.json"), config.to_string()).unwrap();
    desk.expect("rqd -check -auto-backup backup.json data", 1, "set -encrypt-to");
    desk.ok("rqctl backup keygen key > key.pub; rqd -check -auto-backup backup.json -encrypt-to key.pub data");
    desk.expect("rqd -check -archive vault.age/ -identity key data", 1, "set -encrypt-to");
    desk.ok("rqd -check -archive vault.age/ -identity key -encrypt-to key.pub data");
}

#[test]
fn skipped_work_is_reported() {
    let (desk, _node) = start();
    desk.expect("mkdir empty; rqctl backup prune empty -q --keep-last 1", 0, "warning: no backups");
    desk.ok("rqctl backup create blank.db; rqctl archive watch blank.db archive --once");
    desk.expect("rqctl backup drill archive -q", 0, "is an empty database");
    desk.ok(r#"rm -r archive/ltx; sed -i 's/"txid":[0-9]*/"txid":0/' archive/rq/head.json"#);
    desk.expect("rqctl archive verify archive", 9, "nothing was verified");

    desk.ok("rqctl tls create-ca --dir ca; rqctl tls issue one --dir ca; rqctl tls issue two --dir ca; rm ca/two.key");
    desk.expect("rqctl tls renew --dir ca", 0, "two.pem is not renewed");

    fs::write(desk.path("print.sql"), format!(".print {}\n", "x".repeat(100_000))).unwrap();
    desk.expect("rqsh -c '.output /dev/full' -f print.sql", 1, "cannot be written");
}
