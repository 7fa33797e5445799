//! A later write that assigns a column is a conflict, even if it changes nothing.

use rq_tests::Node;
use serde_json::json;

use super::{undo, undo_with, write};
use crate::desk::Desk;

/// Starts a node with three orders, and marks all as paid. Returns the ID of that write.
fn start_with_mistake() -> (Node, String) {
    let node = Node::start();
    write(
        &node,
        "CREATE TABLE orders (id INTEGER PRIMARY KEY, status, paid_at); CREATE TABLE payments (id)",
    );
    write(&node, "INSERT INTO orders (status) VALUES ('new'), ('new'), ('new')");
    let mistake = write(&node, "UPDATE orders SET status = 'paid'");
    (node, mistake)
}

fn statuses(node: &Node) -> String {
    node.value("SELECT group_concat(status) FROM orders").as_str().unwrap().to_owned()
}

#[test]
fn every_kind_of_assignment_is_a_conflict() {
    for payment in [
        "UPDATE orders SET STATUS = 'paid', paid_at = '10:00' WHERE id = 2",
        "UPDATE orders SET status = 'paid' WHERE id = 2",
        "INSERT INTO orders (id) VALUES (2) ON CONFLICT DO UPDATE SET status = 'paid'",
        "CREATE TRIGGER pay INSERT ON payments BEGIN UPDATE orders SET status = 'paid' WHERE id = new.id; END;
         INSERT INTO payments VALUES (2)",
    ] {
        let (node, mistake) = start_with_mistake();
        let later = write(&node, payment);
        write(&node, "UPDATE orders SET paid_at = NULL WHERE id = 3");

        let report = undo_with(&node, &[&mistake], json!({}));
        assert_eq!(report["outcome"], "conflicts", "{payment}: {report}");
        assert_eq!(report["conflicts"][0]["write"], *later, "{payment}");
        let plan = &report["tables"]["orders"];
        assert_eq!([&plan["rows"], &plan["conflicts"], &plan["reassigned"]], [2, 1, 1], "{payment}");

        undo_with(&node, &[&mistake], json!({ "skip_conflicts": true }));
        assert_eq!(statuses(&node), "new,paid,new", "{payment}");
    }
}

#[test]
fn an_assignment_in_a_full_text_table_is_a_conflict() {
    for module in ["fts4", "fts5"] {
        let node = Node::start();
        write(&node, &format!("CREATE VIRTUAL TABLE orders USING {module} (status, note)"));
        write(&node, "INSERT INTO orders (status) VALUES ('new'), ('new'), ('new')");
        let mistake = write(&node, "UPDATE orders SET status = 'paid'");
        write(&node, "UPDATE orders SET status = 'paid' WHERE rowid = 2");
        write(&node, "UPDATE orders SET note = 'urgent' WHERE rowid = 3");

        let report = undo_with(&node, &[&mistake], json!({}));
        let plan = &report["tables"]["orders"];
        assert_eq!([&plan["rows"], &plan["conflicts"], &plan["reassigned"]], [2, 1, 1], "{report}");

        undo_with(&node, &[&mistake], json!({ "ignore_reassignments": true }));
        assert_eq!(statuses(&node), "new,new,new", "{module}");
    }
}

#[test]
fn the_printed_flag_reverts_reassigned_values_but_no_changed_ones() {
    let (node, mistake) = start_with_mistake();
    let mut desk = Desk::new();
    desk.connect(&node);
    write(&node, "UPDATE orders SET status = 'paid', paid_at = '10:00' WHERE id = 2");
    write(&node, "UPDATE orders SET status = 'sent', paid_at = NULL WHERE id = 3");

    let advice = "add --ignore-reassignments --skip-conflicts";
    let output = desk.expect(&format!("rqctl undo -y {mistake}"), 11, advice);
    assert!(output.contains("In 1 row, later writes only set the same values again"), "{output}");
    desk.run(&format!("rqctl undo -y {mistake} --ignore-reassignments --skip-conflicts"));
    assert_eq!(statuses(&node), "new,new,sent");
}

#[test]
fn a_write_that_is_undone_causes_no_conflict() {
    let payment = "UPDATE orders SET status = 'paid', paid_at = '10:00' WHERE id = 2";
    let (node, mistake) = start_with_mistake();
    let later = write(&node, payment);
    assert_eq!(undo_with(&node, &[&mistake, &later], json!({}))["outcome"], "done");
    assert_eq!(statuses(&node), "new,new,new");

    let mistake = write(&node, "UPDATE orders SET status = 'paid'");
    undo(&node, &write(&node, payment));
    undo(&node, &mistake);
    assert_eq!(statuses(&node), "new,new,new");
}

#[test]
fn the_values_that_a_rebuild_has_converted_are_protected_too() {
    let (node, _) = start_with_mistake();
    let migration = write(
        &node,
        "BEGIN; CREATE TABLE new (id INTEGER PRIMARY KEY, status TEXT, paid_at);
         INSERT INTO new SELECT id, 'sent', paid_at FROM orders;
         DROP TABLE orders; ALTER TABLE new RENAME TO orders; COMMIT",
    );
    write(&node, "UPDATE orders SET status = 'sent' WHERE id = 2");
    let report = undo_with(&node, &[&migration], json!({ "skip_conflicts": true }));
    assert_eq!(statuses(&node), "paid,sent,paid", "{report}");
}
