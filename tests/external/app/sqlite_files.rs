//! SQLite's files when they are renamed, encrypted, exported, or taken over under another path.

use std::{fs, os::unix::fs::MetadataExt as _, path::Path, process::Command};

use rq_tests::app;

use super::files::{IDLE, export, remount, sh, start};
use crate::{
    clients::tool,
    mount::{
        connect, hosts,
        libraries::{Application, Progress, TIMEOUT, Version},
        need_fuse, number, rqctl, shell,
    },
};

pub(super) fn need_sqlcipher() -> Result<(), String> {
    need_fuse().and_then(|()| tool(Command::new("sqlcipher").arg("-version")))
}

pub(super) fn a_wal_has_a_new_time_and_its_index_can_be_renamed() {
    let (node, mut host) = start(&[]);
    let (directory, database) = (host.path("mnt"), connect(&host.database()));
    database.execute_batch("PRAGMA journal_mode = WAL; CREATE TABLE t AS SELECT zeroblob(90000) AS x; PRAGMA wal_checkpoint(RESTART)").unwrap();
    let stamp = |directory: &Path| {
        let metadata = directory.join("app.db-wal").metadata().unwrap();
        (metadata.size(), metadata.modified().unwrap())
    };
    sh(&directory, "echo upload > upload-wal; touch -d @1000 upload-wal");
    let [first, second] = ["first", "second"].map(|name| {
        database.execute_batch("INSERT INTO t VALUES (1)").unwrap();
        export(&node, &host.path(name));
        assert_eq!(
            sh(&host.path(name), "stat -c %Y upload-wal; ls"),
            "1000\napp.db\napp.db-wal\nupload-wal"
        );
        stamp(&host.path(name))
    });
    assert!(first.0 == second.0 && first.1 < second.1);
    database.execute_batch("INSERT INTO t VALUES (1)").unwrap();
    database
        .set_db_config(rusqlite::config::DbConfig::SQLITE_DBCONFIG_NO_CKPT_ON_CLOSE, true)
        .unwrap();
    drop(database);

    let index = fs::read(directory.join("app.db-shm")).unwrap();
    fs::rename(directory.join("app.db-shm"), directory.join("old.db-shm")).unwrap();
    fs::rename(directory.join("old.db-shm"), directory.join("index")).unwrap();
    fs::hard_link(directory.join("index"), directory.join("link")).unwrap();
    remount(&mut host);
    assert!(stamp(&directory).1 > second.1);
    assert!(fs::read(directory.join("link")).unwrap() == index);
    assert_eq!(shell(&host.database(), "SELECT count(*) FROM t").unwrap(), "4");
}

pub(super) fn an_encrypted_database_can_delete_rows_in_a_full_directory() {
    let (_node, host) = start(&["--size=2MiB"]);
    sh(
        &host.path("mnt"),
        r#"sql() { echo "PRAGMA key = 'k'; PRAGMA kdf_iter = 2; $2;" | sqlcipher -bail $1; }
        for mode in WAL DELETE; do sql $mode "PRAGMA journal_mode = $mode; CREATE TABLE t AS SELECT randomblob(99999)"; done
        : > filler; truncate -s $(($(stat -f -c %a .) * 4096)) filler
        for mode in WAL DELETE; do sql $mode 'DELETE FROM t'; done"#,
    );
    assert!(!host.log().contains("shared mapping"));
}

pub(super) fn attached_databases_can_delete_rows_in_a_full_directory() {
    let (_node, host) = start(&["--size=1MiB", "--local=cache"]);
    let remaining = sh(
        &host.path("mnt"),
        r#"for name in a b; do sqlite3 $name 'CREATE TABLE t AS VALUES (1), (2), (3), (4)'; done
        sqlite3 main 'CREATE TABLE t (x)'; : > empty
        : > filler; truncate -s $(($(stat -f -c %a .) * 4096)) filler
        for main in main empty cache; do
            sqlite3 $main "ATTACH 'a' AS a; ATTACH 'b' AS b; BEGIN;
                DELETE FROM a.t WHERE rowid = (SELECT max(rowid) FROM a.t);
                DELETE FROM b.t WHERE rowid = (SELECT max(rowid) FROM b.t); COMMIT"
        done
        for name in a b; do sqlite3 $name 'SELECT count(*) FROM t'; done"#,
    );
    assert_eq!(remaining, "1\n1");
}

/// Kills a transaction over three databases before its system call with this number. Returns false if it finished first.
fn interrupt_transaction(directory: &Path, main: &str, call: u64) -> bool {
    sh(directory, "mkdir -p cache/nested; cp ../empty a; cp ../empty b");
    fs::copy(directory.join("a"), directory.join(main)).unwrap();
    let mut application = Application::start(Version::Bundled, &directory.join(main));
    let path = directory.display();
    application.run(&format!(
        "ATTACH '{path}/a' AS a; ATTACH '{path}/b' AS b; BEGIN; INSERT INTO main.t VALUES (1); \
         INSERT INTO a.t VALUES (1); INSERT INTO b.t VALUES (1)"
    ));
    application.run(&format!("STOP {call}"));
    application.send("COMMIT");
    matches!(application.progress(TIMEOUT), Progress::Stopped(_))
}

pub(super) fn a_transaction_over_attached_databases_is_never_torn() {
    let (node, mut host) = start(&["--local=cache*"]);
    let (directory, mut cases) = (host.path("mnt"), Vec::new());
    shell(&directory.join("empty"), "CREATE TABLE t (x)").unwrap();
    for main in ["main", "cache.db", "cache/nested/main"] {
        for call in (1..).step_by(3) {
            let name = cases.len().to_string();
            fs::create_dir(directory.join(&name)).unwrap();
            let is_interrupted = interrupt_transaction(&directory.join(&name), main, call);
            cases.push((name, is_interrupted));
            if !is_interrupted {
                break;
            }
        }
    }
    assert!(sh(&directory, "find . -name '*-mj*'").lines().count() > 9);
    host.stop();
    let check = |root: &Path| {
        for (name, is_interrupted) in &cases {
            let count =
                |file| number(&connect(&root.join(name).join(file)), "SELECT count(*) FROM t");
            assert_eq!(count("a"), count("b"), "{}/{name}", root.display());
            assert!(*is_interrupted || count("a") == 1);
        }
        assert_eq!(sh(root, "find . -name '.rq-*'"), "");
    };
    export(&node, &host.path("export"));
    check(&host.path("export"));
    let backup = host.path("backup").display().to_string();
    fs::write(&backup, node.get("/db/backup").body).unwrap();
    rqctl(&hosts(&node), &["app", "restore", "files", "--from", &backup, "--as", "copy"]).unwrap();
    for name in ["files", "copy"] {
        let mut successor = app::host(&hosts(&node), name, &IDLE);
        successor.launch().wait_for("Mounted");
        check(&successor.path("mnt"));
    }
}
