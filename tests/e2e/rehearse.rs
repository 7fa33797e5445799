//! `rqctl rehearse`: how a loss is reported, and that the copy is like the cluster but never reaches it.

use std::fs;

use rq_tests::{Node, wait_until};
use serde_json::{Value, json};

use crate::desk::Desk;

fn library() -> (Node, Desk) {
    let (node, mut desk) =
        (Node::builder().flags(["-fk", "-limit-write-steps", "1000000"]).start(), Desk::new());
    desk.connect(&node);
    let schema = "PRAGMA foreign_keys = OFF; CREATE TABLE author (id INTEGER PRIMARY KEY, name);
        CREATE TABLE book (author REFERENCES author ON DELETE CASCADE); INSERT INTO author VALUES (1, 'Ada'), (2, 'Grace');
        INSERT INTO book (rowid, author) VALUES (5, 1), (7, 2), (9, 99);
        CREATE TABLE version (name PRIMARY KEY); INSERT INTO version VALUES ('a');
        CREATE TABLE fan (idol REFERENCES author ON DELETE SET NULL); INSERT INTO fan VALUES (2)";
    node.execute(&json!([schema]).to_string());
    (node, desk)
}

/// The tests of `rq-sqlite` cover which rows count as lost.
#[test]
fn lost_rows_and_errors_fail_a_rehearsal() {
    let (node, desk) = library();
    for (script, lost, orphans) in [
        ("ALTER TABLE book RENAME TO work", json!({}), None),
        (
            "PRAGMA foreign_keys = OFF; DELETE FROM author WHERE id = 1; INSERT INTO author VALUES (3, 'Edsger')",
            json!({ "author": 1 }),
            Some(1),
        ),
    ] {
        fs::write(desk.path("migration.sql"), script).unwrap();
        let code = if lost == json!({}) { 0 } else { 8 };
        let report: Value = serde_json::from_str(&desk.expect(
            "rqctl rehearse migration.sql -o json 2>/dev/null",
            code,
            "wait_seconds",
        ))
        .unwrap();
        assert_eq!(
            (&report["lost_rows"], report["foreign_key_violations"][0]["rows"].as_u64()),
            (&lost, orphans),
            "{script}"
        );
    }
    desk.expect("rqctl rehearse migration.sql --allow-loss Author", 0, "author lost 1 row");
    desk.expect("rqctl load migration.sql --dry-run", 0, "rqctl rehearse migration.sql");
    desk.expect("echo 'DELETE FROM author' | rqctl rehearse -", 8, "fan.idol became NULL in 1 row");
    let expensive = "CREATE TABLE many AS WITH n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 500000) SELECT max(i) FROM n";
    desk.expect(&format!("rqctl rehearse -- rqsh -c '{expensive}'"), 3, "steps");
    desk.expect("echo 'DROP TABLE missing;' | rqctl rehearse -", 3, "line 1");
    assert_eq!(node.value("SELECT count(*) FROM book"), 3);
}

#[test]
fn a_command_reaches_only_the_copy_which_is_removed_even_after_a_kill() {
    let (node, desk) = library();
    desk.ok("rqctl profile set real --host $RQ_HOST");
    let output = desk.expect("RQ_PROFILE=real RQ_PASSWORD=secret MY_DB=http://$RQ_HOST rqctl rehearse -- sh -c 'env; rqctl status --profile real'", 3, "unknown profile");
    assert!(!output.contains(node.http_addr()) && !output.contains("secret"), "{output}");
    desk.expect(
        "rqctl rehearse -- env -u RQ_USER rqsh {url} -c 'DELETE FROM book'",
        8,
        "book lost 3 rows",
    );
    desk.expect("rqctl rehearse -- env -u RQ_USER rqsh {host} -c 'SELECT 1'", 3, "--user");
    desk.expect(
        "rqctl rehearse -- rqsh $RQ_HOST -c 'DELETE FROM book'",
        11,
        "names the real cluster",
    );
    let kill = "rqctl rehearse -- sh -c 'kill -9 $PPID $(rqctl api GET /status --jq \".os | .ppid, .pid\")' || true";
    let has_leftovers = || desk.ok("ls").contains("rqctl-scratch");
    desk.ok(kill);
    assert!(has_leftovers());
    desk.expect("echo 'DELETE FROM book;' | rqctl rehearse", 8, "book lost 3 rows");
    wait_until("the files are removed", || {
        desk.ok("find . -path './rqctl-scratch*' -type f").is_empty()
    });
    assert_eq!(node.value("SELECT count(*) FROM book"), 3);
}
