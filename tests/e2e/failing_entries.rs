//! Log entries that fail on every node, or crash it, are skipped.

use std::{
    fs, slice, thread,
    time::{Duration, Instant},
};

use rq_tests::{Node, Request, cluster::Cluster};
use tempfile::TempDir;

use crate::{extensions, operator::rqctl};

/// Gives table `broken` the root page of an index, so that each insert finds corruption.
const DAMAGE: &str = r#"["CREATE TABLE t (a UNIQUE)", "INSERT INTO t VALUES (1)", "CREATE TABLE broken (a)", "PRAGMA writable_schema=ON",
    "UPDATE sqlite_schema SET rootpage = (SELECT rootpage FROM sqlite_schema WHERE type = 'index') WHERE name = 'broken'"]"#;
const FAILING: &str = r#"["INSERT INTO broken VALUES (1)"]"#;

/// The body of the response to a write; empty if the node is down, crashes or does not respond.
fn try_write(node: &Node, body: &str) -> String {
    let request = Request::post("/db/execute?timeout=2s", body);
    let response = node.try_connect().and_then(|mut connection| {
        // A write that is already in the log waits for the skip, for which the test may have to restart a node.
        connection.set_read_timeout(Duration::from_secs(10))?;
        connection.request(&request)
    });
    response.map(|response| response.text()).unwrap_or_default()
}

fn wait_for_one_skip(cluster: &Cluster, member: usize) {
    cluster.wait("the entry is not skipped", || {
        cluster
            .node(member)
            .get("/metrics")
            .text()
            .contains("\nrq_entries_skipped_total 1\n")
            .then_some(())
    });
}

#[test]
fn writes_resume_after_an_entry_has_crashed_all_three_nodes() {
    let folder = TempDir::new().unwrap();
    let crashing =
        extensions::SOURCE.replace("sqlite3_result_int64", "raise(SIGKILL); sqlite3_result_int64");
    extensions::build(folder.path(), &format!("#include <signal.h>{crashing}"));
    let flags = ["-extensions-path", folder.path().to_str().unwrap()];
    let mut cluster = Cluster::builder(3).flags(flags).errors_expected().start();
    cluster.node(0).execute(r#"["CREATE TABLE t (a UNIQUE)", "INSERT INTO t VALUES (1)"]"#);
    let response = try_write(
        cluster.node(0),
        r#"["INSERT INTO t VALUES (7)", "INSERT INTO t VALUES (twice(4))"]"#,
    );
    assert!(!response.contains("rows_affected"), "{response}");

    let mut crashes = [0; 3];
    let deadline = Instant::now() + Duration::from_secs(180);
    while !try_write(cluster.node(0), r#"["REPLACE INTO t VALUES (2)"]"#).contains("rows_affected")
    {
        assert!(Instant::now() < deadline, "after {crashes:?} crashes: {}", cluster.logs());
        for (member, crashes) in crashes.iter_mut().enumerate() {
            if !cluster.is_running(member) {
                *crashes += 1;
                cluster.launch_again(member);
            }
        }
        thread::sleep(Duration::from_millis(100));
    }
    assert_eq!(crashes, [3; 3]);
    cluster.wait_all_ready();
    (0..3).for_each(|member| wait_for_one_skip(&cluster, member));
    assert_eq!(cluster.node(1).value("SELECT group_concat(a) FROM t"), "1,2");
    cluster.assert_equal_images();
}

#[test]
fn with_a_member_down_the_status_names_the_command_that_skips() {
    let mut cluster = Cluster::builder(3).errors_expected().start();
    cluster.node(0).execute(DAMAGE);
    let index = (cluster.wait_settled() + 1).to_string();
    let down = cluster.a_follower();
    cluster.kill(down);
    let up = (down + 1) % 3;
    assert!(!try_write(cluster.node(up), FAILING).contains("rows_affected"));
    // A node that starts in this state serves too.
    cluster.kill(up);
    cluster.launch_again(up);
    let node = cluster.node(up);
    let run = |words: &[&str]| rqctl(slice::from_ref(node), words);
    cluster.wait("the status has no advice", || {
        let (_, stdout, stderr) = run(&["status"]);
        ((stdout + &stderr).matches(&format!("rqctl recover skip {index}")).count() >= 2)
            .then_some(())
    });
    assert!(node.get("/db/query?level=none&q=SELECT+a+FROM+t").text().contains("[[1]]"));
    assert!(node.get("/db/backup?noleader").body.starts_with(b"SQLite format 3"));

    let refused = node.post("/recover/apply", format!(r#"{{"index": {index}}}"#));
    assert!(refused.text().contains("of another SQLite version"), "{}", refused.text());
    assert_eq!(node.post("/recover/skip", "{}").status, 400);
    assert_ne!(run(&["recover", "skip", &index]).0, 0, "it needs a confirmation");
    assert!(
        run(&["recover", "skip", "1", "--confirm", "1"]).2.contains("is not stopped at entry 1")
    );
    let (code, _, stderr) = run(&["recover", "skip", &index, "--confirm", &index]);
    assert_eq!(code, 0, "{stderr}");
    cluster.wait("writes do not resume", || {
        try_write(node, r#"["REPLACE INTO t VALUES (2)"]"#).contains("rows_affected").then_some(())
    });
    cluster.launch_again(down);
    cluster.wait_all_ready();
    (0..3).for_each(|member| wait_for_one_skip(&cluster, member));
}

#[test]
fn a_single_node_skips_and_reports_possible_damage() {
    let node = Node::builder().errors_expected().start();
    node.execute(DAMAGE);
    let response = node.post("/db/execute", FAILING).text();
    assert!(response.contains("not done") && response.contains("skipped"), "{response}");
    node.execute(r#"["INSERT INTO t VALUES (2)"]"#);
    // The node's own check soon confirms the damage, and replaces the first report.
    let report = node.get("/status?key=store.impairments").text();
    assert!(report.contains("may be damaged") || report.contains("is damaged"), "{report}");
}

#[test]
fn a_node_whose_own_file_is_damaged_is_repaired() {
    let mut cluster = Cluster::builder(3).flags(["-check-interval=0s"]).errors_expected().start();
    cluster.node(0).execute(r#"["CREATE TABLE t (a)", "INSERT INTO t VALUES (1)"]"#);
    cluster.wait_settled();
    let member = cluster.a_follower();
    cluster.stop(member);
    let path = cluster.directory(member).join("db.sqlite");
    rusqlite::Connection::open(&path)
        .unwrap()
        .execute_batch("PRAGMA wal_checkpoint(TRUNCATE)")
        .unwrap();
    let mut file = fs::read(&path).unwrap();
    file[4096..].fill(0xff);
    fs::write(&path, file).unwrap();
    cluster.launch_again(member);
    cluster.wait_ready(member);
    cluster.node(member).execute(r#"["INSERT INTO t VALUES (2)"]"#);
    cluster.wait("the node is not repaired", || {
        cluster.node(member).log().contains("was repaired").then_some(())
    });
    cluster.assert_equal_images();
}
