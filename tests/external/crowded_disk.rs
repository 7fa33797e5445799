//! Work that still fits succeeds, although another program fills the node's disk, or the disk
//! reports no size.

use std::{fs, thread, time::Duration};

use rq_tests::{Node, Request, free_addresses, wait_until};
use serde_json::json;

use crate::{
    Suite,
    desk::Desk,
    full_disk::{Disk, need_mount},
};

const MIB: u64 = 1 << 20;
const TO_STANDARD_OUTPUT: &str = r#"-cdc-config={"endpoint": "stdout"}"#;

/// The tests of this module.
pub(crate) fn suites() -> Vec<Suite> {
    let suite = |name, run| Suite { name, need: need_mount, run };
    vec![
        suite("crowded_disk::small_changes_are_delivered", small_changes),
        suite("crowded_disk::a_purge_runs_while_the_webhook_is_down", purge_without_webhook),
        suite("crowded_disk::a_backup_goes_to_another_disk", backup_to_another_disk),
        suite("crowded_disk::a_backup_and_a_write_both_succeed", backup_beside_write),
        suite("crowded_disk::a_disk_without_a_size_is_not_full", disk_without_size),
    ]
}

/// Starts a node without a history, and gives it a table with this many thousand rows of 1 kB.
fn start(disk: &Disk, flags: &[&str], thousands: usize) -> Node {
    let node = disk.builder(flags).flags(["-history-keep=0"]).start();
    node.execute(r#"["CREATE TABLE t (id INTEGER PRIMARY KEY, v)"]"#);
    let insert = "WITH c(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM c LIMIT 1000)
        INSERT INTO t (v) SELECT randomblob(1000) FROM c";
    for _ in 0..thousands {
        node.execute(&json!([insert]).to_string());
    }
    node
}

fn count_events(node: &mut Node, operation: &str) -> usize {
    node.process().stdout().concat().matches(&format!(r#""op":"{operation}""#)).count()
}

/// The last file of change records is large, but all of it has been delivered.
fn small_changes() {
    let disk = Disk::mount().unwrap();
    let mut node = start(&disk, &[TO_STANDARD_OUTPUT], 10);
    wait_until("the rows are delivered", || count_events(&mut node, "INSERT") == 10_000);
    for id in 1..=50 {
        disk.fill(12 * MIB);
        node.execute(&json!([["DELETE FROM t WHERE id = ?", id]]).to_string());
    }
    wait_until("the deletions are delivered", || count_events(&mut node, "DELETE") == 50);
}

/// The changes of the purge exceed the free space, which is below half of the limit from the start.
fn purge_without_webhook() {
    let disk = Disk::mount().unwrap();
    let mut node = start(&disk, &[], 40);
    node.stop();
    let webhook = format!("-cdc-config=http://{}/", free_addresses().0);
    node.reconfigure(None, &[webhook, "-history-keep=0".to_owned()]);
    node.restart();
    disk.fill(20 * MIB);

    // Small deletions let the queue grow as far as it may.
    for last in (100..=30_000).step_by(100) {
        node.execute(&json!([["DELETE FROM t WHERE id <= ?", last]]).to_string());
    }
    let mut desk = Desk::new();
    desk.connect(&node);
    desk.ok("rqctl batch --yes --confirm t 'DELETE FROM t WHERE id > 0'; rqctl shrink --yes");
    assert_eq!(node.value("SELECT count(*) FROM t"), 0);

    // The changes that did fit are delivered later, and the others are reported.
    node.stop();
    node.reconfigure(None, &[TO_STANDARD_OUTPUT.to_owned()]);
    node.restart();
    wait_until("status warns", || desk.run("rqctl status").1.contains("has left a gap"));
    wait_until("the first deletions arrive", || count_events(&mut node, "DELETE") > 5000);
}

fn backup_to_another_disk() {
    let disk = Disk::with_size(1024 * MIB).unwrap();
    let other_disk = Disk::with_size(2048 * MIB).unwrap();
    let mut node = start(&disk, &[], 30);
    node.stop();
    let location = json!({ "dir": other_disk.path(), "name": "db" });
    let backup = json!({ "type": "file", "interval": "100ms", "sub": location });
    node.reconfigure(
        None,
        &["-limit-free-space=1GiB".to_owned(), format!("-auto-backup={backup}")],
    );
    node.restart();

    wait_until("the backup is stored", || {
        disk.fill(disk.free().saturating_sub(2 * MIB).max(600 * MIB));
        other_disk.path().join("db").exists()
    });
    assert!(!node.log().contains("not enough free disk space"), "{}", node.log());
}

/// The node would be above its limit without the WAL that the backup keeps.
fn backup_beside_write() {
    let disk = Disk::mount().unwrap();
    let node = start(&disk, &[], 50);
    disk.fill(100 * MIB);
    node.execute(r#"["UPDATE t SET v = randomblob(1000) WHERE id <= 8000"]"#);
    let mut client = node.connect();
    client.send(&Request::get("/db/backup")).unwrap();
    wait_until("the response begins", || {
        node.get("/debug/vars").json()["store"]["num_backups"] == 1
    });

    // The node checks its WAL every second, and cancels other reads at the second check.
    for _ in 0..5 {
        disk.fill(62 * MIB);
        thread::sleep(Duration::from_secs(1));
    }
    node.execute(r#"["INSERT INTO t (v) VALUES (1)"]"#);
    assert!(client.receive().unwrap().body.len() > 50_000_000);
}

fn disk_without_size() {
    let disk = Disk::with_size(0).unwrap();
    let node = start(&disk, &[], 1);
    // This entry is larger than a segment of the log.
    node.execute(&json!([["INSERT INTO t (v) VALUES (?)", "x".repeat(20_000_000)]]).to_string());
    node.execute(r#"["VACUUM"]"#);

    let mut desk = Desk::new();
    desk.connect(&node);
    let home = disk.path().join("home");
    fs::create_dir(&home).unwrap();
    let output = desk.ok(&format!(
        "cd {}; export HOME=$PWD TMPDIR=$PWD
        rqctl status; rqctl backup create backup.sqlite
        rqctl restore run backup.sqlite --confirm {}
        sqlite3 plain.db 'PRAGMA journal_mode = WAL; CREATE TABLE t AS SELECT randomblob(9000000)'
        rqctl archive watch plain.db archive --once",
        home.display(),
        node.get("/status").json()["store"]["cluster_id"].as_str().unwrap()
    ));
    assert!(output.contains("All is well") && !output.contains("space"), "{output}");
    assert_eq!(node.value("SELECT count(*) FROM t"), 1001);
}
