//! The plan warns of tables that every batch would read in full, and its advice ends the warning.

use rq_tests::Node;

use super::{KEYED, create_table, execute};
use crate::desk::after;

const TABLES: &str = "
    CREATE TABLE old AS SELECT id FROM t;
    CREATE TABLE orders AS SELECT id AS user_id, 1 AS total FROM t;
    CREATE VIEW sales AS SELECT * FROM orders AS o;
    CREATE TABLE small AS SELECT id FROM t LIMIT 10;
    CREATE TABLE runs (id INTEGER PRIMARY KEY, owner INTEGER UNIQUE REFERENCES t ON DELETE CASCADE);
    INSERT INTO runs SELECT id, id FROM t;
    CREATE TABLE lines (run INTEGER REFERENCES runs ON DELETE CASCADE);
    INSERT INTO lines SELECT id FROM t;
    CREATE TABLE codes (id INTEGER PRIMARY KEY, code INTEGER UNIQUE);
    INSERT INTO codes SELECT id, id FROM t;
    CREATE TABLE uses (code INTEGER REFERENCES codes (code) ON UPDATE CASCADE);
    INSERT INTO uses SELECT id FROM t";

#[test]
fn the_named_index_avoids_the_scan() {
    let node = Node::start();
    let desk = create_table(&node, KEYED, 1000);
    execute(&node, TABLES);
    for (arguments, index) in [
        ("'DELETE FROM t WHERE id IN (SELECT id FROM old)'", "old_by_id"),
        ("'DELETE FROM t WHERE id NOT IN old OR n = 0'", "old_by_id"),
        (
            "'UPDATE t SET n = (SELECT sum(total) FROM orders x WHERE x.user_id = t.id)'",
            "orders_by_user_id",
        ),
        ("'UPDATE t SET n = total FROM orders WHERE user_id = t.id'", "orders_by_user_id"),
        (
            "'DELETE FROM t WHERE EXISTS (SELECT 1 FROM sales WHERE user_id = t.id)'",
            "orders_by_user_id",
        ),
        (
            "'UPDATE t SET n = (SELECT max(total) FROM orders WHERE user_id = t.id)'",
            "orders_by_user_id",
        ),
        ("'UPDATE codes SET code = -code' --fk", "uses_by_code"),
        ("'DELETE FROM runs' --fk", "lines_by_run"),
        ("'DELETE FROM t' --fk", "lines_by_run"),
    ] {
        let plan = format!("RQ_FK=false rqctl batch --dry-run {arguments}");
        let output = desk.expect(&plan, 0, index);
        assert_eq!(output.matches("To avoid that").count(), 1, "{output}");
        execute(&node, after(&output, "To avoid that: "));
        let output = desk.ok(&plan);
        assert!(!output.contains("To avoid that"), "{arguments}: {output}");
        execute(&node, &format!("DROP INDEX {index}"));
    }
    for sql in ["DELETE FROM t", "DELETE FROM t WHERE id IN small"] {
        let output = desk.ok(&format!("rqctl batch --dry-run --fk=false '{sql}'"));
        assert!(!output.contains("To avoid that"), "{sql}: {output}");
    }
}

#[test]
fn a_grouped_subquery_is_to_be_stored_with_a_key() {
    let node = Node::start();
    let desk = create_table(&node, KEYED, 1000);
    execute(&node, TABLES);
    let sums = "SELECT user_id, sum(total) AS total FROM orders GROUP BY user_id";
    let update = |source: &str| {
        let sql = format!("UPDATE t SET n = s.total FROM {source} AS s WHERE s.user_id = t.id");
        desk.ok(&format!("rqctl batch --yes --quiet '{sql}'"))
    };
    let output = update(&format!("({sums})"));
    assert!(
        output.contains("all of orders") && output.contains("primary key (user_id)"),
        "{output}"
    );
    execute(
        &node,
        &format!("CREATE TABLE sums (user_id INTEGER PRIMARY KEY, total); INSERT INTO sums {sums}"),
    );
    assert_eq!(update("sums"), "");
}
