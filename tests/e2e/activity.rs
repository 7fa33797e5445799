//! `rqctl query`, and `rqctl top` without a terminal. `external/deployments/one-address.sh` presses its keys.

use std::thread;

use rq_tests::{Node, Request, cluster::Cluster, wait_until};
use serde_json::Value;

use crate::desk::Desk;

#[test]
fn scans_stand_out_and_a_forwarded_read_is_attributed_and_cancelled() {
    let (cluster, mut desk) = (Cluster::builder(2).start(), Desk::new());
    let follower = cluster.node(cluster.a_follower());
    desk.connect(follower);
    desk.ok("rqsh -c 'CREATE TABLE t AS WITH n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 50000) SELECT i FROM n;
        DELETE FROM t WHERE i = 0'");
    // Beside a long write, a follower may run a read on two nodes.
    assert_eq!(follower.get("/readyz?sync").status, 200);
    desk.ok("rqsh -c 'SELECT i FROM t WHERE i = 1; SELECT i FROM t WHERE rowid = 1'
        rqsh --level linearizable -c 'SELECT i FROM t WHERE i = 2'");
    let statistics: Vec<Value> =
        serde_json::from_str(&desk.ok("rqctl query stats --sort scanned -o json")).unwrap();
    assert_eq!(statistics[0]["runs"], 2);
    for (sql, rows) in [
        ("SELECT i FROM t WHERE i = ?", 100_000),
        ("DELETE FROM t WHERE i = ?", 50_000),
        ("SELECT i FROM t WHERE rowid = ?", 0),
    ] {
        assert_eq!(
            statistics.iter().find(|counts| counts["sql"] == sql).unwrap()["scanned_rows"],
            rows,
            "{sql}"
        );
    }

    let endless = r#"["/* \u001b[2J */ WITH n(i) AS (SELECT 1 UNION ALL SELECT i FROM n) SELECT count(*) FROM n"]"#;
    // The user is "ada".
    let request = Request::post("/db/query", endless)
        .header("Authorization", "Basic YWRhOg==")
        .header("User-Agent", "shop");
    let mut connection = follower.connect();
    let read = thread::spawn(move || connection.request(&request).unwrap().text());
    wait_until("the read is listed", || {
        desk.ok("rqctl query list -o name --fields user,client") == "ada\tshop, 127.0.0.1"
    });
    desk.expect("rqctl top --once", 0, r"shop, 127.0.0.1  /* \u001b[2J */");
    desk.expect("rqctl top", 2, "rqctl query stats");
    let cancel = format!("rqctl query cancel {}", desk.ok("rqctl query list -o name"));
    desk.expect(&cancel, 11, "--yes");
    desk.ok(&format!("{cancel} --yes"));
    assert!(read.join().unwrap().contains("query cancelled"));
    desk.expect(&cancel, 9, "no read");
}

#[test]
fn top_shows_the_write_that_blocks_the_others() {
    let (mut node, mut desk) =
        (Node::builder().flags(["-limit-write-steps", "0"]).start(), Desk::new());
    desk.connect(&node);
    let endless = r#"["CREATE TABLE t AS WITH n(i) AS (SELECT 1 UNION ALL SELECT i FROM n) SELECT count(*) FROM n"]"#;
    let mut connection = node.connect();
    let write =
        thread::spawn(move || drop(connection.request(&Request::post("/db/execute", endless))));
    wait_until("the write is listed", || {
        let screen = desk.ok("rqctl top --once");
        screen.lines().any(|line| line.contains("  write  ") && line.contains("CREATE TABLE t"))
    });
    node.kill();
    write.join().unwrap();
}
