//! Jobs whose condition depends on their earlier batches.

use rq_tests::Node;

use super::{KEYED, ONE_BATCH, continuation, create_table, execute};
use crate::desk::after;

#[test]
fn the_refusal_of_an_ordinary_purge_names_the_flag_that_runs_it() {
    let node = Node::builder().flags(["-fk"]).start();
    for (definition, setup, condition, rows_left) in [
        (
            "(id INTEGER PRIMARY KEY, n, parent REFERENCES t ON DELETE CASCADE)",
            "UPDATE t SET parent = id - 20 WHERE id > 20",
            "id <= 15",
            10,
        ),
        (
            KEYED,
            "CREATE TABLE child (id REFERENCES t ON DELETE CASCADE); INSERT INTO child VALUES (7)",
            "NOT EXISTS (SELECT 1 FROM child WHERE child.id = t.id)",
            1,
        ),
        (
            KEYED,
            "CREATE TRIGGER c AFTER DELETE ON t BEGIN UPDATE t SET n = 1 WHERE id = 1; END",
            "n = 0 AND id > 2",
            2,
        ),
    ] {
        let desk = create_table(&node, definition, 40);
        execute(&node, setup);
        let command = format!("rqctl batch --yes 'DELETE FROM t WHERE {condition}'");
        desk.expect(&command, 11, "--as-it-runs");
        desk.expect(&format!("{command} --as-it-runs"), 0, "changes at most");
        assert_eq!(node.value("SELECT count(*) FROM t"), rows_left, "{condition}");
    }
}

#[test]
fn the_flag_is_not_suggested_where_it_does_not_help() {
    let node = Node::start();
    let desk = create_table(&node, KEYED, 40);
    for sql in [
        "DELETE FROM t WHERE id IN (SELECT id FROM t LIMIT 5)",
        "DELETE FROM t WHERE id NOT IN (SELECT max(id) FROM t GROUP BY n)",
        "UPDATE t SET n = (SELECT n + 1 FROM t AS p WHERE p.id = t.id - 1)",
    ] {
        for flag in ["", "--as-it-runs"] {
            let output = desk.expect(&format!("rqctl batch -y '{sql}' {flag}"), 11, "primary key");
            assert!(!output.contains("--as-it-runs"), "{output}");
        }
    }
}

/// Each deletion in the first batch makes another row match.
#[test]
fn a_job_stops_at_the_count_of_its_plan_also_in_a_later_run() {
    let node = Node::start();
    let desk = create_table(&node, KEYED, 40);
    execute(&node, "UPDATE t SET n = id + 20 WHERE id <= 10");
    let leaves = "DELETE FROM t WHERE id NOT IN (SELECT n FROM t)";
    let command = format!("rqctl batch -y '{leaves}' --as-it-runs {ONE_BATCH}");
    let first = desk.expect(&command, 0, "at most 30 rows");
    let second = desk.expect(&continuation(&first), 11, "more rows match than the plan");
    assert!(!second.contains("To continue") && second.contains("To undo"), "{second}");
    assert_eq!(node.value("SELECT count(*) FROM t"), 10);
}

#[test]
fn a_purge_that_reaches_parents_first_is_told_to_delete_the_leaves() {
    let node = Node::builder().flags(["-fk"]).start();
    let desk = create_table(&node, "(id INTEGER PRIMARY KEY, n, parent REFERENCES t)", 40);
    execute(&node, "UPDATE t SET parent = id - 20 WHERE id > 20");
    let purge = |more: &str| {
        format!("rqctl batch -y --as-it-runs --max-rows 5 'DELETE FROM t WHERE n = 0 {more}'")
    };
    let output = desk.expect(&purge(""), 3, "repeat it");
    let purge_of_leaves = purge(after(&output, "add to its condition: "));
    for rows_left in [20, 0] {
        desk.ok(&purge_of_leaves);
        assert_eq!(node.value("SELECT count(*) FROM t"), rows_left);
    }
}
