//! Getting data back as an operator does: encrypted backups and archives, stores named by URL, and restores in scripts.

use std::fs;

use rq_tests::Node;
use serde_json::json;
use tokio::runtime::Runtime;

use crate::{
    buckets::s3_server::{Dialect, Fault, KEY_ID, SECRET, Server},
    setup::workstation::{TIMEOUT, Workstation, eventually},
};

/// A workstation with the key pairs `a`, `b` and `c`, and the credentials of the mock store.
fn workstation() -> Workstation {
    let home = Workstation::new();
    home.run(
        "for key in a b c; do rqctl backup keygen $key.key > $key.pub; done; mkdir .aws backups",
    );
    let keys =
        format!("[default]\naws_access_key_id = {KEY_ID}\naws_secret_access_key = {SECRET}\n");
    fs::write(home.path(".aws/credentials"), keys).unwrap();
    home
}

fn path(home: &Workstation, name: &str) -> String {
    home.path(name).display().to_string()
}

/// Makes `node` the workstation's default cluster.
fn connect(home: &Workstation, node: &Node) {
    home.run(&format!("rqctl profile set p --host {} && rqctl profile use p", node.http_addr()));
}

fn archived(node: &Node, sql: &str) {
    let response = node.post("/db/execute?archived=1m", json!([sql]).to_string());
    assert_eq!(response.status, 200, "{}", node.log());
}

fn value(home: &Workstation, file: &str, sql: &str) -> String {
    rusqlite::Connection::open(home.path(file))
        .unwrap()
        .query_row(sql, [], |row| row.get(0))
        .unwrap()
}

#[test]
fn an_encrypted_backup_is_read_with_any_of_its_keys() {
    let (home, node) = (workstation(), Node::start());
    connect(&home, &node);
    node.execute(r#"["CREATE TABLE t AS SELECT 'confidential' AS a, randomblob(300000) AS b"]"#);
    for (number, flags) in
        ["", "--compress=zstd", "--format sql --compress"].into_iter().enumerate()
    {
        let name = home.run(&format!("rqctl backup create backups/ -o name --encrypt-to a.pub --encrypt-to $(cat b.pub) {flags}"));
        assert!(fs::read(home.path(&name)).unwrap().starts_with(b"age-encryption.org/v1\n"));
        home.run(&format!("rqctl restore run backups/ --identity b.key --to {number}.db"));
        assert_eq!(value(&home, &format!("{number}.db"), "SELECT a FROM t"), "confidential");
    }
    home.assert_fails("grep -r confidential backups", 1, "");
    for command in ["backup verify", "backup drill", "restore plan", "restore run", "boot"] {
        home.assert_fails(
            &format!("rqctl {command} backups/"),
            4,
            "it is encrypted, and no key was given",
        );
        home.assert_fails(
            &format!("rqctl {command} backups/ --identity c.key"),
            4,
            "to another key than age1",
        );
    }
    assert!(!home.run("rqctl backup list backups/").contains("damaged"));
    home.run("RQ_IDENTITY=a.key rqctl backup verify backups/ --sample 3");
    home.run("rqctl profile set p --identity a.key && cd backups && rqctl backup drill .");

    home.run("rqctl backup create - --encrypt-to a.pub > piped");
    node.execute(r#"["DELETE FROM t"]"#);
    home.run("head -c 200000 piped > cut");
    home.assert_fails("rqctl restore run cut --to cut.db", 8, "is damaged");
    assert!(!home.path("cut.db").exists());
    let id = node.get("/status?key=store.node_id").json();
    assert_ne!(home.attempt(&format!("rqctl restore run cut --confirm {id}")).0, 0);
    assert_eq!(node.value("SELECT count(*) FROM t"), 0);
    home.run(&format!("rqctl restore run - --confirm {id} < piped"));
    assert_eq!(node.value("SELECT a FROM t"), "confidential");

    home.assert_fails("rqctl backup create x.age", 2, "there is no --encrypt-to");
    home.assert_fails("rqctl backup create x.age --encrypt-to a.key", 2, "this is a private key");
    home.assert_fails("rqctl backup keygen a.key", 11, "never replaced");
}

#[test]
fn automatic_backups_need_only_the_public_key() {
    let home = workstation();
    let config =
        json!({ "type": "file", "interval": "50ms", "verify": true, "continue_on_failure": true,
        "sub": { "dir": path(&home, "backups"), "name": "db.sqlite.gz" } })
        .to_string();
    let mut node = Node::builder().flags(["-auto-backup", &config]).start();
    node.execute(r#"["CREATE TABLE t AS SELECT 7 AS a"]"#);
    home.retry("test -e backups/METADATA.json");
    // The unencrypted backup is replaced although the database has not changed.
    node.stop();
    node.restart_with(&["-auto-backup", &config, "-encrypt-to", &home.read("a.pub")]);
    home.retry(
        "grep -q age-encryption backups/db.sqlite.gz && rqctl backup verify backups/ --identity a.key",
    );
    let restoring =
        |key| Node::builder().flags(["-auto-restore", &config, "-identity", &path(&home, key)]);
    assert_eq!(restoring("a.key").start().value("SELECT a FROM t"), 7);
    let mut refused = restoring("b.key").errors_expected().spawn();
    assert_eq!(refused.process().wait(TIMEOUT).code(), Some(1));
    assert!(refused.log().contains("encrypted to another key"), "{}", refused.log());
    home.assert_fails(
        "rqd -check -archive x -encrypt-to a.pub -identity b.key d",
        1,
        "one of the recipients",
    );
    home.assert_fails("rqd -check -encrypt-to a.pub d", 1, "needs -archive or -auto-backup");
}

#[test]
fn an_encrypted_archive_is_searched_served_and_forked() {
    let (home, runtime) = (workstation(), Runtime::new().unwrap());
    let server = runtime.block_on(Server::start_as(Dialect::Ceph));
    let store = json!({ "url": "s3://backups/db", "endpoint": server.address, "access_key_id": KEY_ID, "secret_access_key": SECRET }).to_string();
    let identity = path(&home, "a.key");
    let archiving = || {
        Node::builder().flags([
            "-archive",
            &store,
            "-encrypt-to",
            &home.read("a.pub"),
            "-identity",
            &identity,
        ])
    };
    let node = archiving().start();
    connect(&home, &node);
    for sql in [
        "CREATE TABLE other (a)",
        "CREATE TABLE t (a)",
        "INSERT INTO t VALUES ('good')",
        "DROP TABLE t",
        "DROP TABLE other",
    ] {
        archived(&node, sql);
    }
    let follower =
        Node::builder().flags(["-follow-archive", &store, "-identity", &identity]).start();
    archived(&node, "CREATE TABLE last (a)");
    eventually("the follower is current", || {
        follower.value("SELECT count(*) FROM sqlite_schema") == 1
    });
    eventually("a restore test has passed", || {
        node.get("/status?key=archive.proof.time").json().is_string()
    });
    assert!(!node.get("/status").text().contains(SECRET) && !node.log().contains(SECRET));

    // Without a location, the commands use the cluster's archive.
    assert!(home.run("rqctl archive show").contains(&home.read("a.pub")));
    home.run("rqctl archive hold everything && rqctl archive unhold everything --yes && rqctl store check");
    let find = |sql| format!("rqctl archive find -q -o name --identity a.key --until \"{sql}\"");
    let point = home.run(&find("SELECT count(*) FROM t"));
    home.assert_fails(&find("SELECT count(*) FROM typo"), 9, "no such table: typo");
    home.assert_fails(&find("SELECT name FROM sqlite_schema"), 3, "must return one number");
    home.assert_fails(&find("DROP TABLE last"), 3, "--until");
    home.assert_fails("rqctl restore run . --identity a.pub", 2, "this is a public key");
    home.assert_fails("rqctl archive verify", 4, "no key was given");
    home.assert_fails("rqctl archive find --until 'SELECT 1' --identity b.key", 4, "another key");

    // After the loss of the cluster, the profile knows the store.
    home.run(&format!(
        "rqctl profile set p --identity a.key --store 's3://backups/db?endpoint={}'",
        server.address
    ));
    drop(node);
    home.run("rqctl archive verify && rqctl restore plan s3://backups/db/");
    home.run(&format!("rqctl restore run s3://backups/db --at {point} --to then.db"));
    assert_eq!(value(&home, "then.db", "SELECT a FROM t"), "good");
    let empty = Node::start();
    home.run(&format!(
        "rqctl --profile p --host {} boot s3://backups/db --at {point}",
        empty.http_addr()
    ));
    assert_eq!(empty.value("SELECT a FROM t"), "good");

    let next = archiving().flags(["-restore-from", &store, "-archive-at", &point]).start();
    archived(&next, "INSERT INTO t VALUES ('better')");
    let shown = home.run("rqctl archive show s3://backups/db");
    assert!(
        shown.contains(&format!("forked from timeline 1 at {point}, without its later")),
        "{shown}"
    );
}

#[test]
fn a_wrong_key_for_the_archive_shows_in_the_status() {
    let (home, runtime) = (workstation(), Runtime::new().unwrap());
    let server = runtime.block_on(Server::start());
    let store = json!({ "url": "s3://backups/db", "endpoint": server.address, "access_key_id": KEY_ID, "secret_access_key": "wrong" });
    let node = Node::builder().flags(["-archive", &store.to_string()]).start();
    connect(&home, &node);
    let mistyped = r#"'{"url": "s3://backups/db", "key": "hidden"}'"#;
    let (_, said) = home.attempt(&format!("rqd -check -archive {mistyped} d"));
    assert!(said.contains("secret-access-key") && !said.contains("hidden"), "{said}");
    home.retry("rqctl status | grep 'archiving is failing.*rejected the'");
}

#[test]
fn the_parameters_of_a_url_apply_to_every_file_below_it() {
    let (home, runtime, node) = (workstation(), Runtime::new().unwrap(), Node::start());
    let server = runtime.block_on(Server::start());
    connect(&home, &node);
    node.execute(r#"["CREATE TABLE t AS SELECT 'old' AS a"]"#);
    let url = |name| format!("'s3://backups/{name}?endpoint={}&region=eu-west-1'", server.address);
    let (directory, file) = (url("daily/"), url("db.gz"));
    home.run(&format!("rqctl backup create {directory} && rqctl backup create {directory}"));
    home.run(&format!("rqctl backup prune {directory} --keep-last 1 --yes"));
    home.run(&format!("rqctl backup verify \"$(rqctl backup list {directory} -o name)\""));

    // Whichever step of a replacement fails, the manifest describes the backup that is there.
    let manifest = || home.run(&format!("rqctl backup verify {file} && rqctl backup show {file}"));
    home.run(&format!("rqctl backup create {file}"));
    let before = manifest();
    assert!(before.contains("matches its manifest") && before.contains("gzip"), "{before}");
    node.execute(r#"["UPDATE t SET a = 'new'"]"#);
    let announcement = ("PUT", ".manifest", Fault::Passes);
    server.plan(&[announcement, ("PUT", "db.gz", Fault::Says(403, "AccessDenied"))]);
    home.assert_fails(&format!("rqctl backup create {file} --force"), 4, "");
    assert_eq!(manifest().split("matches its").next(), before.split("matches its").next());
    let denied = Fault::Says(403, "AccessDenied");
    server.plan(&[("HEAD", "db.gz", denied), ("PUT", "db.gz", denied)]);
    home.assert_fails(&format!("rqctl backup create {file} --force"), 4, "");
    assert!(manifest().contains("matches its manifest"));
    server.plan(&[
        ("PUT", ".manifest", Fault::Passes),
        ("PUT", ".manifest", Fault::Says(403, "AccessDenied")),
    ]);
    home.assert_fails(&format!("rqctl backup create {file} --force"), 4, "");
    assert!(manifest().contains("matches its manifest"));
    home.run(&format!("rqctl restore run {file} --to new.db"));
    assert_eq!(value(&home, "new.db", "SELECT a FROM t"), "new");
}

#[test]
fn a_start_up_script_restores_only_what_is_missing_and_exists() {
    let (home, runtime, node) = (workstation(), Runtime::new().unwrap(), Node::start());
    let server = runtime.block_on(Server::start());
    connect(&home, &node);
    let restore = |source: &str, flags: &str| {
        format!("rqctl restore run '{source}' --if-missing --if-backup-exists {flags}")
    };
    let bucket = |name| format!("s3://{name}?endpoint={}", server.address);
    for source in ["backups/", "nowhere/", "none.db", &bucket("backups/db"), &bucket("backups/")] {
        assert!(
            home.run(&restore(source, "--to app.db")).contains("there is no backup"),
            "{source}"
        );
    }
    let snapshots = server.object("old/generations/0123456789abcdef/snapshots");
    fs::create_dir_all(&snapshots).unwrap();
    fs::write(snapshots.join("00000000.snapshot.lz4"), "data").unwrap();
    home.assert_fails(&restore(&bucket("backups/old/"), "--to app.db"), 8, "Litestream 0.3");
    home.assert_fails(&restore(&bucket("typo/db"), "--to app.db"), 9, "no such bucket");

    node.execute(r#"["CREATE TABLE t AS SELECT 'good' AS a"]"#);
    home.run("rqctl backup create backups/");
    home.assert_fails(
        &restore("backups/", "--to app.db --at '10 minutes ago'"),
        9,
        "the oldest backup",
    );
    home.assert_fails(
        &restore("backups/", "--to app.db --at '2999-01-01 00:00:00 UTC'"),
        9,
        "in the future",
    );
    home.assert_fails("rqctl boot backups/ --at '2026-01-01 10:00'", 2, "the time zone is missing");
    assert!(home.run(&restore("backups/", "--to app.db")).contains("app.db was restored"));
    assert!(home.run(&restore("backups/", "--to app.db")).contains("nothing to do: app.db exists"));
    assert!(home.run(&restore("backups/", "")).contains("nothing to do: the database has data"));
    node.execute(r#"["DROP TABLE t"]"#);
    home.run(&restore("backups/", ""));
    assert_eq!(node.value("SELECT a FROM t"), "good");
}
