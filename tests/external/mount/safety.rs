//! Nothing that happens on a mount's host damages the cluster's database, or goes unreported.

use std::{
    fs::{self, File, Permissions},
    os::unix::fs::{FileExt as _, PermissionsExt as _, chown},
    process::Command,
    thread,
};

use rq_tests::{Mount, Node, Process, signal_process, wait_until};
use rustix::process::Signal;

use super::{
    READ_LEASE, assert_fails, connect, hosts,
    libraries::{Application, Progress, TIMEOUT, Version},
    number, shell, text_of,
};

const ROWS: &str = "SELECT group_concat(x) FROM t";
const MAPPED: &str = "PRAGMA mmap_size = 1000000; SELECT * FROM t";

fn start() -> (Node, Mount) {
    let node = Node::start();
    node.execute(r#"["CREATE TABLE t (x)", "CREATE TABLE u (x)"]"#);
    let mount = Mount::start(&hosts(&node), &[]);
    (node, mount)
}

fn python(script: &str, mount: &Mount) -> Command {
    let mut command = Command::new("python3");
    command.arg(crate::clients::source("mount_python").join(script)).arg(mount.database());
    command
}

fn checkpoint(mount: &Mount) {
    assert_eq!(number(&connect(&mount.database()), "PRAGMA wal_checkpoint(FULL)"), 0);
}

pub(super) fn a_checkpoint_that_races_with_a_remote_commit_loses_nothing() {
    let (node, mount) = start();
    let mut application = Application::start(Version::LastWithRace, &mount.database());
    application.run(MAPPED);
    node.execute(r#"["INSERT INTO u VALUES (randomblob(50000))"]"#);
    checkpoint(&mount);
    // SQLite unmaps the file directly after it has read the header of the WAL index. The agent then restarts the WAL.
    application.run_until("PRAGMA wal_checkpoint", "munmap");
    node.execute(r#"["INSERT INTO u VALUES (1)"]"#);
    application.run("continue");
    node.execute(r#"["INSERT INTO t VALUES ('remote')"]"#);
    application.run("INSERT INTO t VALUES ('local')");
    assert_eq!(node.value(ROWS), "remote,local");
}

pub(super) fn a_checkpoint_through_a_mapping_loses_nothing() {
    let (node, mount) = start();
    let mut application = Application::start(Version::Oldest, &mount.database());
    application.run(&format!("PRAGMA synchronous = OFF; {MAPPED}; INSERT INTO t VALUES ('old')"));
    // A complete checkpoint would truncate the file, and so write the mapped pages back.
    let reader = connect(&mount.database());
    reader.execute_batch("BEGIN; SELECT * FROM u").unwrap();
    application.run("INSERT INTO u VALUES (1); PRAGMA wal_checkpoint");
    drop((application, reader));
    shell(&mount.database(), "INSERT INTO t VALUES ('new')").unwrap();
    assert_eq!(node.value(ROWS), "old,new");
    assert!(!mount.log().contains("rejected"));
}

pub(super) fn a_transaction_that_spills_without_a_lease_commits_whole() {
    let (node, mount) = start();
    node.execute(r#"["CREATE INDEX i ON t (length(x))"]"#);
    checkpoint(&mount);
    let mut application = Application::start(Version::System, &mount.database());
    application.run("PRAGMA cache_size = 1; BEGIN IMMEDIATE");
    application.run_until("INSERT INTO t VALUES (zeroblob(90000))", "fcntl");
    signal_process(mount.agent(), Signal::STOP);
    thread::sleep(READ_LEASE);
    application.run("hurry");
    signal_process(mount.agent(), Signal::CONT);
    application.run("COMMIT");
    assert_eq!(node.value("SELECT length(x) FROM t"), 90000);
    assert_eq!(node.value("PRAGMA integrity_check"), "ok");
}

pub(super) fn what_was_read_from_a_rejected_write_is_never_committed() {
    let (node, mount) = start();
    node.execute(r#"["INSERT INTO u VALUES ('genuine')"]"#);
    checkpoint(&mount);
    let overwrite = |old, new| {
        let mut command = python("overwrite.py", &mount);
        command.args([old, new]);
        let process = Process::start_command(command);
        wait_until("the page is changed", || !process.stdout().is_empty());
        process
    };
    let copy = "INSERT INTO t SELECT x FROM u";
    let [idle, reader, writer] = [(); 3].map(|()| connect(&mount.database()));
    reader.execute_batch("BEGIN").unwrap();
    writer.execute_batch("BEGIN IMMEDIATE").unwrap();
    let foreign = overwrite("genuine", "foreign");
    for connection in [&idle, &reader, &writer] {
        number(connection, "SELECT x = 'foreign' FROM u");
    }
    drop(foreign);
    mount.wait_for("wrote directly to app.db");
    assert_fails(writer.execute_batch(&format!("{copy}; COMMIT")), "disk I/O error");
    assert_fails(reader.execute_batch(copy), "database is locked");
    idle.execute_batch(copy).unwrap();
    assert_eq!(node.value(ROWS), "genuine");
    drop(reader);

    // The agent reads the first page, and writes it with every remote commit.
    node.execute(r#"["DELETE FROM t"]"#);
    idle.execute_batch(copy).unwrap();
    checkpoint(&mount);
    let foreign = overwrite("TABLE u (x)", "TABLE u (y)");
    node.execute(&format!("[{copy:?}]"));
    drop(foreign);
    shell(&mount.database(), copy).unwrap();

    // What cp and dd write never reaches the kernel's cache, and so fails no transaction.
    writer.execute_batch(&format!("BEGIN IMMEDIATE; {copy}")).unwrap();
    for name in ["mnt/app.db", "mnt/app.db-wal", "mnt/app.db-shm"] {
        let file = File::options().write(true).open(mount.path(name)).unwrap();
        assert_fails(file.write_at(&[0; 16384], 0), "not permitted");
    }
    writer.execute_batch("COMMIT").unwrap();
    assert_eq!(node.value(ROWS), ["genuine"; 4].join(","));
}

pub(super) fn a_copy_under_the_write_lock_is_complete_or_reported() {
    let (_node, mount) = start();
    let [writer, reader] = [(); 2].map(|()| connect(&mount.database()));
    let insert_and_copy = || {
        writer.execute_batch("INSERT INTO t VALUES (1); BEGIN IMMEDIATE").unwrap();
        fs::copy(mount.database(), mount.path("copy.db")).unwrap();
        writer.execute_batch("COMMIT").unwrap();
        number(&connect(&mount.path("copy.db")), "SELECT count(*) FROM t")
    };
    assert_eq!([(); 3].map(|()| insert_and_copy()), [1, 2, 3]);
    assert!(!mount.log().contains("the copy lacks"));
    reader.execute_batch("BEGIN; SELECT * FROM u").unwrap();
    assert_eq!(insert_and_copy(), 3);
    mount.wait_for("the copy lacks the newest commits");
}

pub(super) fn a_failed_commit_that_may_appear_is_logged() {
    let (mut node, mut mount) = start();
    let mut application = Application::start(Version::System, &mount.database());
    // While the WAL is pinned, the first sync of a transaction is the one after its commit frame.
    let reader = connect(&mount.database());
    reader.execute_batch("BEGIN; SELECT * FROM u").unwrap();
    application.run("PRAGMA synchronous = FULL; INSERT INTO t VALUES (1)");
    application.run_until("INSERT INTO t VALUES (2)", "fsync");
    application.send("fail");
    assert!(matches!(application.progress(TIMEOUT), Progress::Done(it) if !it.is_ok));
    mount.wait_for("but the cluster has that commit");
    assert_eq!(node.value(ROWS), "1,2");
    drop(reader);

    application.run("BEGIN IMMEDIATE; INSERT INTO t VALUES (3)");
    node.process().signal(Signal::STOP);
    application.send("COMMIT");
    mount.wait_for("cannot be killed until the commit ends");
    mount.process().signal(Signal::TERM);
    assert!(matches!(application.progress(TIMEOUT), Progress::Done(it) if !it.is_ok));
    node.process().signal(Signal::CONT);
    assert_eq!(mount.wait(), Some(0));
    mount.wait_for("its outcome is unknown");
}

pub(super) fn a_forked_child_writes() {
    let (node, mount) = start();
    text_of(&python("forking.py", &mount).output().unwrap()).unwrap();
    assert_eq!(node.value(ROWS), "parent,child,parent");
}

pub(super) fn ignored_attributes_are_logged() {
    let (_node, mount) = start();
    shell(&mount.database(), "INSERT INTO t VALUES (1); PRAGMA wal_checkpoint(TRUNCATE)").unwrap();
    assert!(!mount.log().contains("has no effect"), "SQLite's own calls are not logged");
    chown(mount.database(), Some(1000), None).unwrap();
    mount.wait_for("use --owner");
    fs::set_permissions(mount.database(), Permissions::from_mode(0o777)).unwrap();
    mount.wait_for("use --mode");
    text_of(&Command::new("touch").arg(mount.database()).output().unwrap()).unwrap();
    mount.wait_for("modification time");
}
