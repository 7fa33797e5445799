//! `rqctl history`, `rqctl undo`, `.writes` and `.undo`.

use std::fs;

use rq_tests::Node;
use serde_json::{Value, json};

use super::{numbers, write};
use crate::desk::{Desk, after};

fn shop() -> (Node, Desk) {
    let (node, mut desk) = (Node::start(), Desk::new());
    desk.connect(&node);
    write(&node, "CREATE TABLE orders (id INTEGER PRIMARY KEY, status, updated_at)");
    write(&node, &format!("{} INSERT INTO orders SELECT i, 'new', 0 FROM n", numbers(1200)));
    (node, desk)
}

#[test]
fn a_mistake_is_found_and_undone_beside_later_writes() {
    let (node, desk) = shop();
    desk.ok("rqsh -c \"UPDATE orders SET status = 'paid\x1b[2J', updated_at = 1\"");
    write(&node, "UPDATE orders SET updated_at = 2 WHERE id < 4");
    let later = write(&node, "UPDATE orders SET status = 'shipped', updated_at = 3 WHERE id = 7");
    let list: Value =
        serde_json::from_str(&desk.ok("rqctl history --since '1 hour ago' --min-rows 100 -o json"))
            .unwrap();
    assert!(
        ["id", "time", "user", "client", "statements", "tables"]
            .iter()
            .all(|key| list[0].get(key).is_some())
    );
    let id = list[0]["id"].as_str().unwrap();
    assert_eq!(desk.ok(&format!("rqctl history --like {id} -o name")), id);
    for (line, code, text) in [
        ("rqctl history", 0, "orders: 1,200 updated"),
        ("rqctl history --limit 1", 0, &format!("--before {later}")),
        ("rqctl history --table orders --row 7", 0, "status: 'new' -> 'paid"),
        ("rqsh -c '.writes orders 7'", 0, "rqsh, 127.0.0.1"),
        ("rqctl history --by nobody", 0, "No recorded write"),
        ("rqctl history --row 7", 2, "--table"),
        ("rqctl history show 999.1", 9, "not in the history"),
        (&format!("rqctl history show {id}"), 0, &format!("rqctl undo {id}")),
        ("rqctl undo --table orders --yes", 2, "name the writes"),
        ("rqctl undo 12", 2, "5012.3"),
        ("rqctl undo 999.1 --yes", 11, "no write 999.1"),
        (&format!("rqctl undo {id} --yes"), 11, "--keep-column updated_at"),
        (&format!("rqctl undo {id} --yes --keep-column nope"), 11, "no column nope"),
        (
            &format!("rqctl undo {id} --yes --keep-column updated_at"),
            11,
            &format!("id 7: write {later} later set status"),
        ),
        (&format!("rqctl undo {id} --skip-conflicts"), 11, "--yes"),
        (
            &format!("rqctl undo {id} --skip-conflicts --yes --dry-run"),
            0,
            "1,196 rows of orders can be reverted",
        ),
    ] {
        assert!(!desk.expect(line, code, text).contains('\x1b'), "{line}");
    }
    let new_orders = || node.value("SELECT count(*) FROM orders WHERE status = 'new'");
    assert_eq!(new_orders(), 0);
    let output = desk.expect(
        &format!("rqctl undo {id} --yes --keep-column updated_at --skip-conflicts"),
        0,
        "transfer",
    );
    assert_eq!(
        (new_orders(), node.value("SELECT updated_at FROM orders WHERE id = 1")),
        (json!(1199), json!(2))
    );
    let skipped: Value =
        serde_json::from_slice(&fs::read(after(&output, "skipped row in ")).unwrap()).unwrap();
    assert_eq!(
        ["before", "after", "now"].map(|version| skipped[version]["status"].clone()),
        ["new", "paid\x1b[2J", "shipped"]
    );
    desk.ok(&format!("{} --yes", after(&output, "To undo: ")));
    assert_eq!(new_orders(), 0);
}

#[test]
fn the_writes_of_a_bad_release_are_undone_together() {
    let (node, desk) = shop();
    let ids = [1, 2, 1].map(|id| {
        write(&node, &format!("UPDATE orders SET status = status || {id} WHERE id = {id}"))
    });
    let rename = write(
        &node,
        "ALTER TABLE orders RENAME TO o; DELETE FROM o WHERE id = 3; ALTER TABLE o RENAME TO orders",
    );
    desk.expect(&format!("rqctl undo {rename} --dry-run"), 0, "1 row of orders can be reverted");
    let line = format!("rqctl undo --like {} --since '5 minutes ago'", ids[1]);
    let refusal = desk.expect(&format!("{line} --yes"), 11, "may be hidden");
    desk.expect(
        &format!("{line} --confirm={}", after(&refusal, "--confirm=")),
        0,
        "2 rows of 3 writes",
    );
    assert_eq!(node.value("SELECT count(*) FROM orders WHERE status = 'new'"), 1199);
}

#[test]
fn the_shell_undoes_its_own_writes_newest_first() {
    let (node, desk) = shop();
    fs::write(desk.path("more.csv"), "id,status,updated_at\n2001,new,0\n2002,new,0\n").unwrap();
    fs::write(
        desk.path("two.sql"),
        "DELETE FROM orders WHERE id = 1;\nDELETE FROM orders WHERE id = 2;\n",
    )
    .unwrap();
    let steps =
        ".undo\nSELECT 'count ' || count(*) AS n FROM orders WHERE status = 'new';\n".repeat(5);
    let script = ".import more.csv orders\nUPDATE orders SET status = 'paid' WHERE id > 1000;\n.read two.sql\n\
                  BEGIN;\nDELETE FROM orders WHERE id = 3;\nSELECT 1;\nDELETE FROM orders;\nCOMMIT;\nDELETE FROM orders;\n";
    fs::write(desk.path("session.sql"), format!("{script}{steps}")).unwrap();
    let output = desk.ok("rqsh --yes < session.sql");
    let counts: Vec<_> =
        output.lines().filter_map(|line| line.trim_matches('"').strip_prefix("count ")).collect();
    assert_eq!(counts, ["0", "998", "1000", "1202", "1200"], "{output}");
    desk.expect("rqsh --yes -c .undo", 11, "no write to undo");
    assert_ne!(desk.run("rqsh --yes -c 'DELETE FROM orders' -c .und").0, 0);
    assert_eq!(node.value("SELECT count(*) FROM orders"), 0);
}

#[test]
fn like_reverts_only_the_same_statement_and_names_transactions_with_it() {
    let (node, desk) = shop();
    let wrong = write(&node, "UPDATE orders SET updated_at = id + 1 * 2 WHERE id = 1");
    let mixed = write(
        &node,
        "UPDATE orders SET updated_at = id + 1 * 2 WHERE id = 2; DELETE FROM orders WHERE id = 9",
    );
    write(&node, "UPDATE orders SET updated_at = (id + 1) * 2 WHERE id = 3");
    for command in ["history", "undo --yes"] {
        desk.expect(
            &format!("rqctl {command} --like {wrong}"),
            0,
            &format!("different ones: {mixed}."),
        );
    }
    let values = || node.value("SELECT group_concat(updated_at) FROM orders WHERE id < 4");
    assert_eq!(values(), "0,4,8");
    desk.ok(&format!("rqctl undo {mixed} --yes"));
    assert_eq!(values(), "0,0,8");
}

#[test]
fn a_restore_is_advised_only_if_the_archive_has_its_point() {
    const BOXES: &str = "CREATE VIRTUAL TABLE boxes USING rtree (id, low, high); INSERT INTO boxes VALUES (1, 2, 3)";
    let (node, mut desk) = shop();
    write(&node, BOXES);
    let line = format!("rqctl undo {} --yes", write(&node, "DELETE FROM boxes"));
    assert!(!desk.expect(&line, 11, "rqctl runbook roll-back").contains("rqctl restore"));

    let node = Node::builder().flags(["-archive", &desk.name("archive")]).start();
    desk.connect(&node);
    write(&node, BOXES);
    let is_archived = || desk.run("rqctl diff archive --exit-code").0 == 0;
    rq_tests::wait_until("the write is archived", is_archived);
    let line = format!("rqctl undo {} --yes", write(&node, "DELETE FROM boxes"));
    let refusal = desk.expect(&line, 11, "rqctl restore run");
    let restore = after(&refusal, "later writes: ");
    let question = desk.expect(restore, 11, "--confirm=");
    desk.ok(&format!("{restore} --confirm={}", after(&question, "--confirm=")));
    assert_eq!(node.value("SELECT count(*) FROM boxes"), 1);
}
