//! Operations on a large database read no more of it than they need, and show their progress.

use std::fs;

use rq_tests::{Node, cluster::Cluster, wait_until};

use crate::desk::Desk;

/// The size of the rows that [`fill`] writes.
const DATABASE_BYTES: u64 = 8_000_000;

fn fill(node: &Node) {
    node.execute(r#"["CREATE TABLE small (x)", "CREATE TABLE files (body)"]"#);
    node.execute(
        r#"["WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 80) INSERT INTO files SELECT randomblob(100000) FROM n"]"#,
    );
}

/// The bytes that the archive's recorder has read. The consistency checks read on other threads.
fn bytes_read_by_recorder(node: &mut Node) -> u64 {
    bytes_read_by_thread(node, "rq-arch-record")
}

fn bytes_read_by_thread(node: &mut Node, thread_name: &str) -> u64 {
    let threads = fs::read_dir(format!("/proc/{}/task", node.process().id())).unwrap();
    for thread in threads {
        let directory = thread.unwrap().path();
        let name = fs::read_to_string(directory.join("comm")).unwrap_or_default();
        if name.contains(thread_name) {
            let counters = fs::read_to_string(directory.join("io")).unwrap();
            let bytes = counters.lines().find_map(|line| line.strip_prefix("rchar: ")).unwrap();
            return bytes.parse().unwrap();
        }
    }
    panic!("the node has no thread {thread_name}: {}", node.log());
}

fn archive_a_write(cluster: &Cluster, member: usize) {
    let response =
        cluster.node(member).post("/db/execute?archived=2m", r#"["INSERT INTO small VALUES (1)"]"#);
    assert_eq!(response.status, 200, "{}", cluster.logs());
}

#[test]
fn a_new_leader_resumes_the_archive_without_reading_its_database() {
    let mut desk = Desk::new();
    let archive = desk.name("archive");
    let flags = ["-archive", &archive, "-archive-proof-interval=0", "-check-interval=200ms"];
    let mut cluster = Cluster::builder(3).flags(flags).start();
    let (leader, successor) = (cluster.wait_leader(), cluster.a_follower());
    desk.connect(cluster.node(leader));
    fill(cluster.node(leader));
    archive_a_write(&cluster, leader);
    cluster.wait_settled();

    // The third check from now is the first that is certain to begin after one with all the rows.
    let checks = || {
        let counters = cluster.node(successor).get("/debug/vars").json();
        counters["store"]["num_checks"].as_u64().unwrap()
    };
    let awaited_checks = checks() + 3;
    cluster.wait("the successor makes no checks", || (checks() >= awaited_checks).then_some(()));

    // The successor has to notice this write, although its checksums may be older.
    cluster.node(leader).execute(r#"["UPDATE files SET body = 'changed' WHERE rowid = 40"]"#);
    let before = bytes_read_by_recorder(cluster.node_mut(successor));
    desk.ok(&format!("rqctl --yes leader transfer {}", Cluster::id(successor)));
    archive_a_write(&cluster, successor);
    let bytes = bytes_read_by_recorder(cluster.node_mut(successor)) - before;
    assert!(bytes < DATABASE_BYTES / 2, "{bytes} bytes were read: {}", cluster.logs());

    desk.ok("rqctl restore run archive --to restored.sqlite");
    let query = "SELECT count(*) FROM small; SELECT body FROM files WHERE rowid = 40";
    assert_eq!(desk.ok(&format!("sqlite3 restored.sqlite '{query}'")), "2\nchanged");
}

#[test]
fn status_and_wait_show_how_much_a_joining_node_has_received() {
    // At this rate the transfer takes over six minutes, and so outlasts the test.
    let (leader, mut desk) =
        (Node::builder().flags(["-limit-transfer-rate=20kB"]).start(), Desk::new());
    desk.connect(&leader);
    fill(&leader);
    assert!(leader.post("/snapshot?trailing_logs=1", "").status < 300);
    let _joining = Node::builder().flags(["-node-id", "2", "-join", leader.raft_addr()]).spawn();

    let mut status = String::new();
    wait_until("the status shows an amount", || {
        status = desk.run("rqctl status").1;
        status.contains("node 2 is receiving the database: ") && status.contains(" kB of 8.")
    });
    assert!(!status.contains("should shrink") && !status.contains("database yet"), "{status}");
    desk.expect("rqctl node wait 2 --for voter --within 3s", 124, "is receiving the database: ");
}

#[test]
fn a_rehearsal_compares_its_copy_without_a_backup_of_it() {
    let (node, mut desk) = (Node::start(), Desk::new());
    desk.connect(&node);
    fill(&node);
    // The rows do not fit into a pipe, so the rehearsal waits in the middle of its comparison
    // while the reader of the pipe lists the large temporary files.
    fs::write(desk.path("migration.sql"), "INSERT INTO small WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 20000) SELECT i FROM n").unwrap();
    let list = "find rqctl-scratch-* -name '*.sqlite' -size +4000k > files.txt";
    let output = desk.ok(&format!(
        "rqctl rehearse --rows migration.sql | (read -r first; {list} || true; tail -n 8)"
    ));
    assert!(output.contains("Undo could revert") && output.contains("Verdict: passed"), "{output}");
    let files = fs::read_to_string(desk.path("files.txt")).unwrap();
    let backups = files.lines().filter(|path| !path.contains("/data/")).count();
    assert!(files.contains("/data/db.sqlite") && backups == 1, "{files}");
}

#[test]
fn dropping_a_not_null_constraint_reads_no_row() {
    let mut node = Node::start();
    fill(&node);
    node.execute(r#"["ALTER TABLE files ALTER body SET NOT NULL"]"#);
    // The restart empties the writer's cache.
    node.stop();
    node.restart_with(&[]);
    node.execute(r#"["INSERT INTO small VALUES (1)"]"#);

    let before = bytes_read_by_thread(&mut node, "applier");
    node.execute(r#"["ALTER TABLE files ALTER COLUMN body DROP NOT NULL"]"#);
    let read = bytes_read_by_thread(&mut node, "applier") - before;
    assert!(read < DATABASE_BYTES / 10, "{read} bytes were read");
}
