//! Three nodes on three small file systems: no write stalls them, and the operator can delete.

use std::{
    os::unix::fs::MetadataExt as _,
    process::Command,
    sync::atomic::{AtomicBool, AtomicU64, Ordering},
    thread,
    time::Duration,
};

use rq_tests::{
    Node, Response,
    cluster::StopClientsOnDrop,
    manual::{blocks, read},
    wait_until,
};
use serde_json::json;

use crate::{Suite, desk::Desk, full_disk::Disk, isolation::on_own_machine};

const MB: u64 = 1_000_000;
/// The rows of `events` take 57 MB, and every page has one of each kind.
const EVENTS: &str = "WITH RECURSIVE c(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM c LIMIT 56000)
    INSERT INTO events (at, kind, payload)
    SELECT date('now', ((i - 56000) / 100) || ' days'), i % 4, zeroblob(900) FROM c";
const SCATTERED_DELETE: &str = "DELETE FROM events WHERE kind = 1";
const SMALL_INSERT: &str = "INSERT INTO small VALUES (1)";

/// Defines the tests of this module, each of which has its own mounts.
macro_rules! isolated_suites {
    ($($test:ident),* $(,)?) => {
        vec![$(Suite {
            name: concat!("full_cluster::", stringify!($test)),
            need: || Disk::mount().map(drop),
            run: || on_own_machine(concat!("full_cluster::", stringify!($test)), $test),
        }),*]
    };
}

/// The tests of this module.
pub(crate) fn suites() -> Vec<Suite> {
    isolated_suites![
        a_delete_that_does_not_fit_fails_and_runs_in_batches,
        a_request_that_does_not_fit_has_an_error_in_its_results,
        a_vacuum_needs_the_space_on_every_member,
        a_drain_warns_if_a_majority_would_need_a_full_voter,
        a_full_follower_stops_neither_a_batch_nor_a_shrink_and_joins_again,
        the_runbook_frees_disks_that_the_application_has_filled,
        status_names_the_cancel_when_another_program_takes_the_space,
    ]
}

/// A cluster whose first node is the leader. The nodes are dropped before their disks.
struct SmallCluster {
    nodes: Vec<Node>,
    disks: Vec<Disk>,
    desk: Desk,
}

impl SmallCluster {
    fn start(free_space_limit: &str) -> Self {
        Self::start_with(&["-limit-free-space", free_space_limit])
    }

    fn start_with(settings: &[&str]) -> Self {
        let disks = Vec::from_iter((0..3).map(|_| Disk::mount().unwrap()));
        let mut nodes: Vec<Node> = Vec::new();
        for (id, disk) in ["n1", "n2", "n3"].into_iter().zip(&disks) {
            assert!(try_resize(disk, 600 * MB));
            let mut flags = [&["-node-id", id], settings].concat();
            flags.extend(nodes.first().into_iter().flat_map(|first| ["-join", first.raft_addr()]));
            let node = disk.builder(&flags).start();
            nodes.push(node);
        }
        let mut desk = Desk::new();
        desk.connect(&nodes[0]);
        desk.ok("rqctl node wait n2 --for voter; rqctl node wait n3 --for voter");
        let events = "CREATE TABLE events (id INTEGER PRIMARY KEY, at, kind, payload)";
        nodes[0].execute(&json!(["CREATE TABLE small (x)", events, EVENTS]).to_string());
        let cluster = Self { nodes, disks, desk };
        cluster.await_write_on_every_node();

        // A checkpoint could never finish on a disk that is shrunk before the file has its full size.
        let query = "SELECT page_count * page_size FROM pragma_page_count, pragma_page_size";
        let database_bytes = cluster.nodes[0].value(query).as_u64().unwrap();
        for node in &cluster.nodes {
            let file_bytes = || node.directory().join("db.sqlite").metadata().unwrap().len();
            wait_until("the rows are checkpointed", || file_bytes() >= database_bytes);
        }
        cluster
    }

    fn write(&self, sql: &str) -> Response {
        self.nodes[0].post("/db/execute", json!([sql]).to_string())
    }

    /// Resizes a disk so that this much is free beside the WAL, which the node can empty.
    fn leave_free(&self, number: usize, free: u64) {
        let (disk, wal) =
            (&self.disks[number], self.nodes[number].directory().join("db.sqlite-wal"));
        // A node truncates its WAL when it is short of space. The length changes before the blocks
        // are freed.
        wait_until("the WAL is truncated", || {
            try_resize(disk, used_bytes(disk) + MB) && wal.metadata().unwrap().blocks() * 512 < MB
        });
        wait_until("the disk is resized", || try_resize(disk, used_bytes(disk) + free));
        wait_until("the node has measured its disk", || {
            let reported = self.nodes[number].get("/status?key=store.dir_free").json();
            reported.as_u64().is_some_and(|reported| reported.abs_diff(disk.free()) < MB)
        });
    }

    /// Writes a row once that is admitted, and waits until every node has applied it.
    fn await_write_on_every_node(&self) {
        wait_until("a write is admitted", || self.write(SMALL_INSERT).status == 200);
        let rows = self.nodes[0].value("SELECT count(*) FROM small");
        for node in &self.nodes {
            wait_until("every node applies the write", || {
                let response =
                    node.post("/db/query?level=none", r#"["SELECT count(*) FROM small"]"#);
                response.json()["results"][0]["values"][0][0] == rows
            });
        }
    }
}

fn used_bytes(disk: &Disk) -> u64 {
    let space = rustix::fs::statvfs(disk.path()).unwrap();
    (space.f_blocks - space.f_bfree) * space.f_frsize
}

/// Resizes a disk. That fails if the files have just grown beyond the new size.
fn try_resize(disk: &Disk, bytes: u64) -> bool {
    let mut mount = Command::new("mount");
    mount.args(["-o", &format!("remount,size={bytes}")]).arg(disk.path());
    mount.output().unwrap().status.success()
}

fn a_delete_that_does_not_fit_fails_and_runs_in_batches() {
    // A node that gave up its history while its disk was resized would be fuller than the others.
    let cluster = SmallCluster::start_with(&["-limit-free-space=4MiB", "-history-keep=0"]);
    (0..3).for_each(|number| cluster.leave_free(number, 30 * MB));
    cluster.await_write_on_every_node();
    let text = cluster.write(SCATTERED_DELETE).text();
    assert!(text.contains("while node n") && text.contains("rqctl batch"), "{text}");
    cluster.await_write_on_every_node();
    // A batch of 10,240 rows changes 42 MB of pages, so the job must halve its batches.
    let batch = format!("rqctl batch '{SCATTERED_DELETE}' --yes --batch-time 1h --pause 1ms");
    cluster.desk.expect(&batch, 0, "14,000 rows of events deleted");
    cluster.await_write_on_every_node();
}

/// Some clients read only the results, and would take an empty list for success.
fn a_request_that_does_not_fit_has_an_error_in_its_results() {
    let cluster = SmallCluster::start("4MiB");
    (0..3).for_each(|number| cluster.leave_free(number, 30 * MB));
    cluster.await_write_on_every_node();
    let body = json!([["INSERT INTO small VALUES (?)", "x".repeat(20_000_000)]]).to_string();
    for node in &cluster.nodes[..2] {
        let response = node.post("/db/execute", body.clone());
        assert_eq!(response.header("x-rq-error"), Some("budget_exceeded; outcome=not-done"));
        let error = response.json()["results"][0]["error"].to_string();
        assert!(error.contains("the request would write more than"), "{}", response.text());
    }
    cluster.await_write_on_every_node();
}

fn a_vacuum_needs_the_space_on_every_member() {
    let cluster = SmallCluster::start("4MiB");
    cluster.leave_free(2, 30 * MB);
    let assert_refusal = |remedy| {
        let refusal = cluster.write("VACUUM");
        let text = refusal.text();
        assert!(
            refusal.status == 507 && text.contains("node n3") && text.contains(remedy),
            "{text}"
        );
    };
    assert_refusal("enlarge its disk");

    cluster.desk.ok("rqctl node demote n3 --yes --confirm n3");
    cluster.desk.ok("rqctl batch 'DELETE FROM events WHERE id < 20000' --yes");
    assert_refusal("rqctl shrink returns");
    cluster.await_write_on_every_node();
}

fn a_drain_warns_if_a_majority_would_need_a_full_voter() {
    let cluster = SmallCluster::start("200MiB");
    let drain =
        |node| cluster.desk.expect(&format!("rqctl node drain {node}"), 0, "can be stopped");
    let warning = "writes will be refused while node";
    assert!(!drain("n2").contains(warning));
    cluster.leave_free(2, 10 * MB);
    wait_until("n3 is below its limit", || {
        cluster.desk.run("rqctl status").1.contains("node n3 uses")
    });
    assert!(drain("n2").contains(warning));
    assert!(!drain("n3").contains(warning));

    // The leader can be drained even if no other voter is above its limit.
    cluster.leave_free(1, 10 * MB);
    wait_until("n2 is below its limit", || {
        cluster.desk.run("rqctl status").1.contains("node n2 uses")
    });
    assert!(drain("n1 --hold 10m --yes").contains(warning));
}

fn a_full_follower_stops_neither_a_batch_nor_a_shrink_and_joins_again() {
    let mut cluster = SmallCluster::start("4MiB");
    cluster.leave_free(2, MB);
    let text = cluster.write("INSERT INTO events (payload) VALUES (randomblob(60000000))").text();
    assert!(text.contains("rows_affected"), "{text}");
    let desk = &cluster.desk;
    wait_until("n3 is stalled", || desk.run("rqctl status").1.contains("could not be applied"));
    let batch = "timeout 100 rqctl batch 'DELETE FROM events WHERE id > 5000' --yes --max-lag 1ms";
    desk.expect(batch, 0, "51,001 rows of events deleted");
    // The second run has nothing to move, and must still name the node.
    for _ in 0..2 {
        desk.expect("timeout 100 rqctl shrink --yes", 6, "still large on node n3");
    }

    let mut stuck = cluster.nodes.pop().unwrap();
    stuck.kill();
    std::fs::remove_dir_all(stuck.directory()).unwrap();
    let leader = cluster.desk.ok("rqctl leader show | grep -o 'http://[0-9.:]*'");
    cluster.desk.ok(&format!("rqsh --host {} -c '.snapshot 1'", leader.trim()));
    let flags =
        ["-node-id", "n3", "-limit-free-space", "4MiB", "-join", cluster.nodes[0].raft_addr()];
    let replacement = cluster.disks[2].builder(&flags).start();
    cluster.nodes.push(replacement);
    cluster.await_write_on_every_node();
}

/// The commands of the runbook `full-disk` without its practice section.
pub(crate) fn runbook_commands() -> Vec<String> {
    let text = read("man/runbooks/full-disk.md");
    let (steps, _) = text.split_once("\n## Practice").unwrap();
    let lines = blocks(steps, "console").into_iter().flatten();
    lines.filter_map(|line| line.strip_prefix("$ ").map(str::to_owned)).collect()
}

fn the_runbook_frees_disks_that_the_application_has_filled() {
    let cluster = SmallCluster::start("4MiB");
    for disk in &cluster.disks {
        // The database and the log take about 95 MB.
        wait_until("the disk is resized", || try_resize(disk, used_bytes(disk).max(110 * MB)));
    }
    for disk in &cluster.disks {
        // A node keeps its WAL if it has just freed other space, so its disk must keep shrinking.
        wait_until("the disks are equal", || {
            let used = used_bytes(disk);
            try_resize(disk, used.max(110 * MB)) && used <= 110 * MB
        });
    }
    let has_ended = AtomicBool::new(false);
    let (stored, refused) = (AtomicU64::new(0), AtomicU64::new(0));
    let insert = r#"["INSERT INTO events (at, payload) VALUES (date(), zeroblob(50000))"]"#;
    thread::scope(|scope| {
        let _ending = StopClientsOnDrop(&has_ended);
        scope.spawn(|| {
            while !has_ended.load(Ordering::Relaxed) {
                let response = cluster.nodes[1].post("/db/execute", insert);
                if response.text().contains("rows_affected") {
                    stored.fetch_add(1, Ordering::Relaxed);
                } else {
                    assert_eq!(response.status, 507, "{}", response.text());
                    refused.fetch_add(1, Ordering::Relaxed);
                }
                thread::sleep(Duration::from_millis(20));
            }
        });
        wait_until("the disks stay full", || refused.load(Ordering::Relaxed) > 100);
        let commands = runbook_commands();
        let outputs = Vec::from_iter(commands.iter().map(|command| cluster.desk.ok(command)));
        let expected = ["rqctl runbook full-disk", "SHA-256", "cannot be undone", "has shrunk"];
        assert_eq!(outputs.len(), expected.len(), "{commands:?}");
        for (output, text) in outputs.iter().zip(expected) {
            assert!(output.contains(text), "no {text:?} in {output}");
        }
        let stored_before = stored.load(Ordering::Relaxed);
        wait_until("writes resume", || stored.load(Ordering::Relaxed) > stored_before + 20);
    });
    cluster.await_write_on_every_node();
    wait_until("all is well", || cluster.desk.run("rqctl status").1.contains("All is well"));
    let new_rows = cluster.nodes[0].value("SELECT count(*) FROM events WHERE kind IS NULL");
    assert_eq!(new_rows, stored.into_inner());
    for node in &cluster.nodes {
        assert!(node.directory().join("db.sqlite").metadata().unwrap().len() < 40 * MB);
    }
    assert_eq!(cluster.nodes[0].value("PRAGMA integrity_check"), "ok");
}

fn status_names_the_cancel_when_another_program_takes_the_space() {
    let cluster = SmallCluster::start("4MiB");
    (0..3).for_each(|number| cluster.leave_free(number, 300 * MB));
    cluster.await_write_on_every_node();
    // The entry has its budget before the disks fill. It then runs until it has written too much.
    let slow = "WITH RECURSIVE c(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM c LIMIT 8000000)
        INSERT INTO small SELECT zeroblob(50000000) FROM c WHERE i = 8000000";
    thread::scope(|scope| {
        // The nodes report their disks every few seconds.
        thread::sleep(Duration::from_secs(3));
        let write = scope.spawn(|| cluster.write(slow));
        wait_until("the write runs", || cluster.desk.ok("rqctl query list").contains("RECURSIVE"));
        // Filling the disks with files could take longer than the write.
        for disk in &cluster.disks {
            assert!(try_resize(disk, used_bytes(disk) + 20 * MB));
        }
        let mut status = String::new();
        wait_until("status names the command", || {
            status = cluster.desk.run("rqctl status").1;
            status.contains("this cancels it: ")
        });
        cluster.desk.ok(&format!("{} --yes", crate::desk::after(&status, "this cancels it: ")));
        assert!(!write.join().unwrap().text().contains("rows_affected"));
    });
    cluster.await_write_on_every_node();
}
