//! The free pages in `status`, `doctor`, `batch` and the metrics.

use rq_tests::Node;

use crate::desk::Desk;

const FILL: &str = "rqsh -c 'CREATE TABLE t (id INTEGER PRIMARY KEY, data); \
    WITH RECURSIVE c(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM c LIMIT 200) \
    INSERT INTO t SELECT i, zeroblob(100000) FROM c'";

#[test]
fn free_pages_are_shown_and_many_get_a_remark() {
    let (node, mut desk) = (Node::start(), Desk::new());
    desk.connect(&node);
    desk.ok(FILL);
    assert!(!desk.ok("rqctl status").contains("free pages"));

    let few = desk.ok("rqctl batch 'DELETE FROM t WHERE id <= 20' --yes; rqctl status");
    assert!(few.contains("2.0 MB of the database's 20 MB are free pages"), "{few}");
    assert!(!few.contains("shrink"), "{few}");
    let review = || desk.run("rqctl doctor -o json | jq -r '.[] | \"\\(.severity) \\(.what)\"'").1;
    assert!(review().contains("ok 2.0 MB of the database's"), "{}", review());

    desk.expect("rqctl batch 'DELETE FROM t WHERE id <= 160' --yes", 0, "disk: rqctl shrink");
    let status = desk.expect("rqctl status", 0, "disk: rqctl shrink");
    assert!(status.contains("All is well"), "{status}");
    assert!(review().contains("note 16 MB of the database's"), "{}", review());

    let bytes = node.value("PRAGMA freelist_count").as_u64().unwrap() * 4096;
    let data = desk.ok("rqctl status -o json | jq -c '[.nodes[0].free_page_bytes, .problems]'");
    assert_eq!(data, format!("[{bytes},[]]"));
    let metric = format!("rq_database_free_bytes {bytes}");
    assert!(node.get("/metrics").text().lines().any(|line| line == metric));
}
