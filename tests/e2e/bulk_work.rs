//! Counts the requests and the writes of bulk work, and checks that saving them changes no result.

use std::{fmt::Write as _, fs};

use rq_tests::{Node, Random};
use serde_json::{Value, json};

use crate::desk::Desk;

fn start(flags: &[&str], schema: &str) -> (Node, Desk) {
    let node = Node::builder().flags(flags.iter().copied()).start();
    let mut desk = Desk::new();
    desk.connect(&node);
    node.execute(&json!([schema]).to_string());
    (node, desk)
}

/// A counter of the namespace `http` in `/debug/vars`.
fn counter(node: &Node, name: &str) -> u64 {
    let variables: Value = serde_json::from_slice(&node.get("/debug/vars").body).unwrap();
    variables["http"][name].as_u64().unwrap()
}

/// A CSV file with a header, and a line for each number.
fn csv(header: &str, rows: u32, mut line: impl FnMut(u32) -> String) -> String {
    (0..rows).fold(format!("{header}\n"), |text, number| text + &line(number) + "\n")
}

#[cfg(target_os = "linux")]
#[test]
fn an_import_into_text_keys_does_not_write_its_journal_again_and_again() {
    let (mut node, desk) = start(&[], "CREATE TABLE t (id TEXT PRIMARY KEY, email TEXT UNIQUE)");
    let (mut random, seed) = Random::from_environment(1);
    let mut key = || format!("{:016x}", random.below(u64::MAX));
    let rows = csv("id,email", 30_000, |_| format!("{}{},{}@example.org", key(), key(), key()));
    fs::write(desk.path("t.csv"), rows).unwrap();

    desk.ok("rqctl load t.csv --table t --batch 10000");
    let io = fs::read_to_string(format!("/proc/{}/io", node.process().id())).unwrap();
    let written: u64 =
        io.lines().find_map(|line| line.strip_prefix("wchar: ")).unwrap().parse().unwrap();
    let size = node.value("SELECT page_count * page_size FROM pragma_page_count, pragma_page_size");
    assert!(written < 12 * size.as_u64().unwrap(), "seed {seed}: {written} bytes for {size}");
}

#[test]
fn a_rollback_reads_a_journal_that_exceeds_its_memory() {
    let (node, _) = start(
        &[],
        "CREATE TABLE t (id INTEGER PRIMARY KEY, v CHECK (v NOT NULL));
         INSERT INTO t WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT 5000)
         SELECT i, format('%.3000d', i) FROM n",
    );
    let writes = ["UPDATE t SET v = 'a' || v", "UPDATE t SET v = iif(id < 5000, 'b' || v, NULL)"];
    let response = node.post("/db/execute?transaction", json!(writes).to_string()).text();
    assert!(response.contains("CHECK"), "{response}");
    assert_eq!(node.value("SELECT count(*) FROM t WHERE v = format('%.3000d', id)"), 5000);
}

/// Wide rows make a batch smaller than the first request, so that several share it whatever the speed of the node.
#[test]
fn batches_that_share_a_request_have_the_effect_of_single_ones() {
    let padding = "x".repeat(2000);
    let rows = |duplicate| {
        csv("k,v", 900, |number| {
            format!("{},{padding}", if number == duplicate { 0 } else { number })
        })
    };
    let (node, desk) = start(&[], "CREATE TABLE t (k INTEGER PRIMARY KEY, v)");
    fs::write(desk.path("t.csv"), rows(0)).unwrap();
    let before = counter(&node, "executions");
    desk.ok("rqctl load t.csv --table t");
    assert_eq!(counter(&node, "executions") - before, 1);

    // An error keeps the batches before its own, and the advice resumes after those.
    node.execute(r#"["DELETE FROM t"]"#);
    fs::write(desk.path("t.csv"), rows(700)).unwrap();
    let (code, output) = desk.run("rqctl load t.csv --table t");
    let kept = node.value("SELECT count(*) FROM t").as_u64().unwrap();
    assert!(code != 0 && output.contains("t.csv:702: UNIQUE"), "{output}");
    assert!(kept > 600 && output.contains(&format!("--skip-rows {kept}")), "{kept}: {output}");
    desk.run(&format!("rqctl load t.csv --table t --skip-rows {kept} --rejects r.csv"));
    assert_eq!(node.value("SELECT count(*) FROM t"), 899);

    // A limit that only the shared request exceeds does not fail the import.
    let (node, desk) =
        start(&["-limit-write-steps", "60000"], "CREATE TABLE t (k INTEGER PRIMARY KEY, v)");
    fs::write(desk.path("t.csv"), rows(0)).unwrap();
    desk.ok("rqctl load t.csv --table t");
    assert_eq!(node.value("SELECT count(*) FROM t"), 900);
    assert!(counter(&node, "executions") > 3);
}

#[test]
fn a_missing_key_of_json_gets_its_default_and_overwrites_nothing() {
    let (node, desk) =
        start(&[], "CREATE TABLE t (id INTEGER PRIMARY KEY, a, b, c DEFAULT 'none')");
    let state = || node.value("SELECT group_concat(json_array(id, a, b, c), ' ') FROM t");
    let objects =
        r#"[{"id":1,"a":1}, {"b":2,"id":2}, {}, {"c":null,"id":4}, {"id":5,"c":5,"a":5}]"#;
    fs::write(desk.path("t.json"), objects).unwrap();

    let history = desk.ok("rqctl load t.json --table t && rqctl history -o json");
    assert!(history.contains("VALUES (?,?,?),(?,?,?)"), "{history}");
    assert_eq!(
        state(),
        r#"[1,1,null,"none"] [2,null,2,"none"] [3,null,null,"none"] [4,null,null,null] [5,5,null,5]"#
    );

    fs::write(desk.path("t.json"), r#"[{"id":1,"b":7}, {"a":8,"id":2}, {"id":5,"b":9}]"#).unwrap();
    desk.ok("rqctl load t.json --table t --existing update");
    assert_eq!(
        state(),
        r#"[1,1,7,"none"] [2,8,2,"none"] [3,null,null,"none"] [4,null,null,null] [5,5,9,5]"#
    );
}

#[test]
fn a_migration_does_not_read_the_schema_after_each_statement() {
    let (node, desk) = start(&[], "CREATE TABLE p (id INTEGER PRIMARY KEY); CREATE TABLE c (a)");
    let mut script = String::new();
    for number in 0..200 {
        writeln!(script, "ALTER TABLE c ADD COLUMN c{number};").unwrap();
    }
    script += "ALTER TABLE c ADD COLUMN p REFERENCES p;\nINSERT INTO c (p) VALUES (7);";
    fs::write(desk.path("m.sql"), script).unwrap();

    // The shell still knows the foreign key that the migration has added.
    let before = counter(&node, "queries");
    let (code, output) = desk.run("rqsh -f m.sql");
    assert!(code != 0 && output.contains("m.sql:202: FOREIGN KEY"), "{output}");
    assert!(counter(&node, "queries") - before < 100);

    // It does not believe a statement that has failed.
    let script = "ALTER TABLE c DROP COLUMN p, nonsense;\nDROP TABLE c nonsense;\nINSERT INTO c (p) VALUES (7);";
    fs::write(desk.path("m.sql"), script).unwrap();
    desk.run("rqsh --keep-going -y -f m.sql");
    assert_eq!(node.value("SELECT count(*) FROM c"), 0);
}

/// The index of the last entry in the node's log.
fn last_index(node: &Node) -> u64 {
    let response = node.post("/db/execute?raft_index", r#"["DELETE FROM t WHERE 0"]"#);
    response.json()["raft_index"].as_u64().unwrap()
}

#[test]
fn an_undo_without_a_trial_is_repeated_with_one_if_it_fails() {
    let (node, desk) = start(
        &["-limit-write-steps", "100000"],
        "CREATE TABLE t (id INTEGER PRIMARY KEY, size CHECK (length(hex(zeroblob(size))) >= 0), name);
         CREATE UNIQUE INDEX names ON t (lower(name));
         INSERT INTO t VALUES (1, 0, 'a'), (2, 0, 'b')",
    );
    let write = |sql: &str| {
        node.post("/db/execute", json!([sql]).to_string()).header("X-Rq-Write").unwrap().to_owned()
    };
    let entries_of_undo = |id: &str| {
        let before = last_index(&node);
        desk.ok(&format!("rqctl undo --yes {id}"));
        last_index(&node) - before - 1
    };
    assert_eq!(entries_of_undo(&write("UPDATE t SET name = name || id")), 1);

    // Only SQLite sees this conflict, and the trial names its row.
    let id = write("UPDATE t SET name = 'c' || id");
    write("INSERT INTO t VALUES (3, 0, 'B')");
    let (code, output) = desk.run(&format!("rqctl undo --yes {id}"));
    assert!(code != 0 && output.contains("UNIQUE"), "{output}");
    assert_eq!(node.value("SELECT group_concat(name) FROM t WHERE id > 0"), "c1,c2,B");

    // The constraint costs more than the budget of an untried entry.
    node.execute(r#"["PRAGMA ignore_check_constraints = ON", "UPDATE t SET size = 5000000"]"#);
    assert_eq!(entries_of_undo(&write("UPDATE t SET size = 0")), 2);
    assert_eq!(node.value("SELECT min(size) FROM t"), 5_000_000);
}

#[test]
fn a_batch_names_a_range_of_rows_if_most_of_them_match() {
    let (node, desk) = start(
        &[],
        "CREATE TABLE t (id INTEGER PRIMARY KEY, n);
         INSERT INTO t WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT 3000)
         SELECT i, 0 FROM n WHERE i % 10",
    );
    let matches = "iif(id <= 2000, id % 7, id % 7 = 0)";
    desk.ok(&format!("rqctl batch --yes --max-rows 100 'UPDATE t SET n = n + 1 WHERE {matches}'"));
    assert_eq!(node.value(&format!("SELECT count(*) FROM t WHERE n <> ({matches} > 0)")), 0);

    let history = desk.ok("rqctl history --limit 100 -o json");
    assert!(history.contains("BETWEEN ?3 AND ?4") && history.contains(") IN (SELECT"), "{history}");
    desk.ok("rqctl undo --yes --like $(rqctl history --limit 1 -o name)");
    assert_eq!(node.value("SELECT max(n) FROM t"), 0);
}

#[test]
fn the_history_follows_a_schema_that_changes_between_inserts() {
    let (node, desk) = start(&[], "CREATE TABLE t (id INTEGER PRIMARY KEY)");
    let script = "BEGIN; SAVEPOINT s; ALTER TABLE t ADD COLUMN a; INSERT INTO t VALUES (1, 'a'); ROLLBACK TO s;
        INSERT INTO t VALUES (2); ALTER TABLE t ADD COLUMN later; INSERT INTO t VALUES (3, 'three'); COMMIT";
    node.execute(&json!([script]).to_string());

    let shown = desk.ok("rqctl history show $(rqctl history --limit 1 -o name) -o json");
    let rows: String = shown.split_whitespace().collect();
    assert!(rows.contains(r#"{"id":2}"#) && rows.contains(r#""later":"three""#), "{shown}");
}

#[test]
fn the_history_follows_a_schema_that_is_edited_directly_between_inserts() {
    let (node, desk) = start(&[], "CREATE TABLE other (id INTEGER PRIMARY KEY)");
    let script =
        "BEGIN; CREATE TABLE t (id INTEGER PRIMARY KEY, early); INSERT INTO t VALUES (1, 'one');
        PRAGMA writable_schema=ON;
        UPDATE sqlite_schema SET sql = replace(sql, 'early', 'later') WHERE name = 't';
        PRAGMA writable_schema=RESET; INSERT INTO t VALUES (2, 'two'); COMMIT";
    node.execute(&json!([script]).to_string());

    let shown = desk.ok("rqctl history show $(rqctl history --limit 1 -o name) -o json");
    let rows: String = shown.split_whitespace().collect();
    assert!(rows.contains(r#""later":"two""#), "{shown}");
}
