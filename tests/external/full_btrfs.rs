//! What is different when a disk with btrfs fills up: mapped pages need new space, and subvolumes
//! share it.

use std::{path::Path, process::Command, thread, time::Duration};

use rq_tests::{Node, cluster::Disk, wait_until};
use rustix::process::Signal;
use serde_json::json;

use crate::{Suite, desk::Desk};

const MB: u64 = 1_000_000;
const INSERT: &str = r#"["INSERT INTO t VALUES (1)"]"#;

/// The tests of this module.
pub(crate) fn suites() -> Vec<Suite> {
    let suite = |name, run| Suite { name, need: need_btrfs, run };
    vec![
        suite("full_btrfs::the_last_byte_kills_no_node", || take_last_byte(false)),
        suite("full_btrfs::the_last_byte_kills_no_node_with_a_foreign_index", || {
            take_last_byte(true);
        }),
        suite("full_btrfs::the_space_of_the_wal_returns_without_a_periodic_commit", release_wal),
        suite("full_btrfs::a_used_up_quota_kills_no_node", use_up_quota),
        suite("full_btrfs::uploads_to_another_subvolume_refuse_no_write", uploads_stop),
    ]
}

pub(crate) fn need_btrfs() -> Result<(), String> {
    Disk::create_btrfs(200 * MB).map(drop)
}

fn is_copied_on_write(file: &Path) -> bool {
    let output = Command::new("lsattr").arg(file).output().unwrap();
    let listing = String::from_utf8(output.stdout).unwrap();
    !listing.split(' ').next().unwrap().contains('C')
}

/// With `is_index_foreign`, another program has created the `-shm` file, so it is copied on write.
fn take_last_byte(is_index_foreign: bool) {
    let disk = Disk::create_btrfs(300 * MB).unwrap();
    let directory = disk.path().join("data");
    let mut node = Node::builder()
        .directory(&directory)
        .flags(["-limit-free-space=0"])
        .errors_expected()
        .start();
    node.execute(r#"["CREATE TABLE t (x)"]"#);
    let mut other_program = None;
    if is_index_foreign {
        node.kill();
        std::fs::remove_file(directory.join("db.sqlite-shm")).unwrap();
        let mut shell = Command::new("sqlite3");
        shell
            .args(["-readonly", "-cmd", "SELECT count(*) FROM t"])
            .arg(directory.join("db.sqlite"));
        other_program = Some(shell.stdin(std::process::Stdio::piped()).spawn().unwrap());
        wait_until("the index exists", || {
            directory.join("db.sqlite-shm").metadata().is_ok_and(|file| file.len() > 3)
        });
        node.restart();
    }
    node.execute(INSERT);
    assert_eq!(is_copied_on_write(&directory.join("db.sqlite-shm")), is_index_foreign);
    assert!(is_copied_on_write(&directory.join("db.sqlite")), "durable files keep their checksums");

    // After a sync, the next change of a mapped page needs a new block. A checkpoint makes one.
    thread::scope(|scope| {
        for _ in 0..3 {
            disk.sync();
            disk.fill(0);
        }
        for (target, body) in [("/db/query", r#"["SELECT count(*) FROM t"]"#), ("/snapshot", "")] {
            let node = &node;
            scope.spawn(move || node.post(target, body));
        }
        thread::sleep(Duration::from_secs(8));
        disk.release();
        disk.sync();
    });
    assert!(node.process().try_wait().is_none(), "the node has died:\n{}", node.log());
    wait_until("writes resume", || node.post("/db/execute", INSERT).status == 200);
    assert_eq!(node.value("PRAGMA integrity_check"), "ok");
    if let Some(mut program) = other_program {
        program.wait().unwrap();
    }
}

/// The node empties its WAL to stay above its limit, and nothing else makes btrfs commit.
fn release_wal() {
    const LIMIT: u64 = 8 * MB;

    let disk = Disk::create_btrfs(300 * MB).unwrap();
    let directory = disk.path().join("data");
    let desk = Desk::new();
    desk.ok(&format!("mount -o remount,commit=3600 {}", disk.path().display()));
    desk.ok(&format!("mkdir {0} && chattr +C {0}", directory.display()));
    let flags = [format!("-limit-free-space={LIMIT}"), "-history-keep=0".to_owned()];
    let mut node = Node::builder().directory(&directory).flags(flags).errors_expected().start();

    // The file of the WAL keeps its size after the checkpoint that these rows cause.
    let rows =
        "CREATE TABLE files AS WITH c(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM c LIMIT 20)
        SELECT zeroblob(1000000) FROM c";
    node.execute(&json!(["CREATE TABLE t (x)", rows]).to_string());
    let file_bytes = |name| directory.join(name).metadata().unwrap().len();
    let wal_bytes = || file_bytes("db.sqlite-wal");
    wait_until("the WAL is checkpointed", || file_bytes("db.sqlite") > 20 * MB);
    assert!(wal_bytes() > LIMIT, "{}", wal_bytes());

    // The node must not act before the disk is filled, because filling it syncs.
    node.process().signal(Signal::STOP);
    disk.allocate_all_but(2 * MB);
    node.process().signal(Signal::CONT);

    wait_until("the WAL is emptied", || wal_bytes() < MB);
    wait_until("its space is free", || {
        let space = rustix::fs::statvfs(&directory).unwrap();
        space.f_bavail * space.f_frsize > LIMIT
    });
    wait_until("writes are accepted", || node.post("/db/execute", INSERT).status == 200);
}

/// The quota of a subvolume is used up, while the disk reports plenty of free space.
fn use_up_quota() {
    let disk = Disk::create_btrfs(1000 * MB).unwrap();
    let volume = disk.path().join("volume");
    let desk = Desk::new();
    let btrfs = |words: &str| desk.ok(&format!("btrfs {words} {}", volume.display()));
    btrfs("subvolume create");
    btrfs("quota enable");
    let mut node = Node::builder().directory(&volume.join("data")).errors_expected().start();
    node.execute(r#"["CREATE TABLE t (x)"]"#);
    node.execute(INSERT);

    // After a sync, the next change of a mapped page needs space. A checkpoint makes one.
    disk.sync();
    btrfs("qgroup limit 4K");
    thread::scope(|scope| {
        for (target, body) in [("/db/query", r#"["SELECT count(*) FROM t"]"#), ("/snapshot", "")] {
            let node = &node;
            scope.spawn(move || node.post(target, body));
        }
        thread::sleep(Duration::from_secs(10));
        btrfs("qgroup limit none");
    });
    assert!(node.process().try_wait().is_none(), "the node has died:\n{}", node.log());
    wait_until("writes resume", || node.post("/db/execute", INSERT).status == 200);
    assert_eq!(node.value("PRAGMA integrity_check"), "ok");
}

fn uploads_stop() {
    let disk = Disk::create_btrfs(600 * MB).unwrap();
    let [data, stores] = ["data", "stores"].map(|name| disk.path().join(name));
    let desk = Desk::new();
    desk.ok(&format!(
        "btrfs subvolume create {}; btrfs subvolume create {}",
        data.display(),
        stores.display()
    ));
    let limit = "-limit-free-space=24MB";
    let mut node = Node::builder()
        .directory(&data.join("node"))
        .flags([limit, "-history-keep=0"])
        .errors_expected()
        .start();
    let rows =
        "CREATE TABLE files AS WITH c(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM c LIMIT 80)
        SELECT randomblob(1000000) FROM c";
    node.execute(&json!(["CREATE TABLE t (x)", rows]).to_string());
    node.stop();
    disk.allocate_all_but(70 * MB);

    let backup = json!({ "type": "file", "interval": "1s", "no_compress": true, "sub": { "dir": stores, "name": "db" } });
    let flags = [
        limit.to_owned(),
        format!("-archive={}/archive", stores.display()),
        format!("-auto-backup={backup}"),
    ];
    node.reconfigure(None, &flags);
    node.restart();
    let mut has_failed = [false; 2];
    wait_until("both uploads have stopped", || {
        node.execute(INSERT);
        let status = node.get("/status").json();
        let errors = [&status["archive"]["error"], &status["auto_backups"]["last_error"]];
        for (has_failed, error) in has_failed.iter_mut().zip(errors) {
            *has_failed |= error.to_string().contains("move the directory to another disk");
        }
        has_failed == [true; 2]
    });

    disk.release();
    disk.sync();
    wait_until("both uploads succeed", || {
        stores.join("db").exists() && node.get("/status").json()["archive"]["snapshots"] != 0
    });
}
