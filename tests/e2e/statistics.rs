//! The planner's statistics on real nodes, and in the tools.

use rq_tests::Node;
use serde_json::{Value, json};

use crate::desk::{Desk, after};

fn execute(node: &Node, sql: &str) {
    node.execute(&json!([sql]).to_string());
}

fn create_jobs(node: &Node) {
    execute(
        node,
        "CREATE TABLE jobs (id INTEGER PRIMARY KEY, owner, ticket);
         CREATE INDEX by_owner ON jobs (owner); CREATE INDEX by_ticket ON jobs (ticket)",
    );
}

/// Adds jobs whose owner and ticket are `values`, two expressions of the counter `i`.
fn add_jobs(node: &Node, count: u32, values: &str) {
    execute(
        node,
        &format!(
            "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT {count})
             INSERT INTO jobs (owner, ticket) SELECT {values} FROM n"
        ),
    );
}

fn plan(node: &Node) -> String {
    let rows = node.rows("EXPLAIN QUERY PLAN SELECT id FROM jobs WHERE owner = 1 AND ticket = 777");
    rows[0][3].to_string()
}

#[test]
fn the_next_read_after_analyze_uses_the_new_statistics() {
    let node = Node::start();
    create_jobs(&node);
    add_jobs(&node, 200, "i, 1");
    execute(&node, "ANALYZE");
    add_jobs(&node, 20_000, "1, i");
    assert!(plan(&node).contains("by_owner"), "{}", plan(&node));
    execute(&node, "ANALYZE");
    assert!(plan(&node).contains("by_ticket"), "{}", plan(&node));
}

#[test]
fn the_shell_runs_pragma_optimize_as_a_write() {
    let (mut desk, node) = (Desk::new(), Node::start());
    desk.connect(&node);
    create_jobs(&node);
    add_jobs(&node, 1000, "1, i");
    desk.expect("rqsh --read-only -c 'PRAGMA optimize'", 3, "nothing was changed");
    for script in ["PRAGMA optimize", "PRAGMA optimize(0x10002)", "BEGIN; PRAGMA optimize; COMMIT"]
    {
        execute(&node, "DROP TABLE IF EXISTS sqlite_stat1");
        desk.ok(&format!("rqsh -c '{script}'"));
        assert_eq!(node.value("SELECT count(*) FROM sqlite_stat1"), 2, "{script}");
    }
}

/// The output of `doctor`, which also reports that the node is not fit for production.
fn doctor(desk: &Desk) -> String {
    let (_, output) = desk.run("rqctl doctor");
    assert!(!output.contains("not checked"), "{output}");
    output
}

#[test]
fn lint_and_doctor_name_large_tables_that_need_analyze() {
    let (mut desk, node) = (Desk::new(), Node::start());
    desk.connect(&node);
    create_jobs(&node);
    add_jobs(&node, 200, "i, 1");
    assert_eq!(desk.ok("rqsh -c .lint"), "", "a small table needs no statistics");

    add_jobs(&node, 19_800, "1, i");
    let missing = r#"table "jobs" is large, and has an index without statistics"#;
    let output = desk.expect("rqsh -c .lint", 8, missing);
    assert!(doctor(&desk).contains(&format!("note      schema        {missing}")));
    desk.ok(&format!("rqsh -c '{}'", after(&output, "statistics\n")));
    assert_eq!(desk.ok("rqsh -c .lint"), "");

    execute(&node, "DELETE FROM jobs WHERE id > 200");
    let outdated = r#"table "jobs" has 200 rows, but its statistics say 20000 rows"#;
    desk.expect("rqsh -c .lint", 8, outdated);
    let output = doctor(&desk);
    let (_, advice) = output.split_once(&format!("warning   schema        {outdated}")).unwrap();
    desk.ok(after(advice, "→ "));
    assert!(!doctor(&desk).contains("jobs"));

    add_jobs(&node, 19_800, "1, i");
    desk.expect("rqsh -c .lint", 8, "has 20000 rows, but its statistics say 200 rows");
    execute(&node, "ANALYZE; CREATE INDEX by_both ON jobs (owner, ticket)");
    desk.expect("rqsh -c .lint", 8, missing);
}

/// Many tables are surveyed in one scan of their pages.
#[test]
fn a_large_table_is_found_among_many_small_ones() {
    let (mut desk, node) = (Desk::new(), Node::start());
    desk.connect(&node);
    let tables: String = (0..150).map(|n| format!("CREATE TABLE small{n} (a UNIQUE);")).collect();
    execute(&node, &format!("BEGIN; {tables} COMMIT"));
    execute(&node, "CREATE TABLE Jobs (owner, ticket); CREATE INDEX By_Owner ON Jobs (owner)");
    add_jobs(&node, 10_000, "i, 1");
    desk.expect("rqsh -c .lint", 8, r#"table "Jobs" is large"#);
    execute(&node, "ANALYZE");
    assert_eq!(desk.ok("rqsh -c .lint"), "");
    execute(&node, "DELETE FROM jobs WHERE owner > 5");
    assert!(doctor(&desk).contains("has 5 rows, but its statistics say 10000 rows"));

    let queries = || {
        let variables: Value = serde_json::from_slice(&node.get("/debug/vars").body).unwrap();
        variables["http"]["queries"].as_u64().unwrap()
    };
    let before = queries();
    let overview = desk.ok("rqsh -c .describe | tr -s ' '");
    assert_eq!(queries() - before, 3);
    for line in ["Jobs table 5 4.1 kB, indexes 4.1 kB", "small149 table 0 4.1 kB, indexes 4.1 kB"] {
        assert!(overview.contains(line), "{overview}");
    }
}
