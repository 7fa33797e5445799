//! What an undo gives back, what is in conflict, and what is refused.

use rq_tests::Node;
use serde_json::json;

use super::{contents, listed, numbers, try_write, undo, undo_with, write};

const SCHEMA: &str = r#"
    CREATE TABLE typed (id INTEGER PRIMARY KEY AUTOINCREMENT, v AS (r * 2), a, r REAL, t TEXT UNIQUE, s AS (r + 1) STORED, b BLOB);
    INSERT INTO typed (a, r, t, b) VALUES (9223372036854775807, 1, CAST(x'ff00fe' AS TEXT), x''), (-0.0, 9e999, '', x'00'),
        (1.0, 0.1, 1, NULL), ('1', 1e18, 'z', zeroblob(9000));
    CREATE INDEX by_real ON typed (r);
    CREATE TABLE "no ""key" (rowid, b); INSERT INTO "no ""key" (_rowid_, rowid, b) VALUES (7, 1, 1), (9, 1, 1);
    ALTER TABLE "no ""key" ADD added DEFAULT 'old';
    CREATE TABLE pair (v REAL, b TEXT, g AS (a), a INT, PRIMARY KEY (a, b COLLATE NOCASE)) WITHOUT ROWID;
    CREATE INDEX by_value ON pair (v); INSERT INTO pair VALUES (1, 'x', 1), (2, 'y', 1), (3, 'x', 2);
    CREATE TABLE named (name TEXT PRIMARY KEY, v); INSERT INTO named VALUES ('b', 1), (NULL, 2), (NULL, 3), ('a', 4);
    CREATE TABLE strict (r REAL, i INT, x ANY) STRICT; INSERT INTO strict VALUES (1, 2, '3');
    CREATE TABLE child (parent REFERENCES typed ON DELETE CASCADE ON UPDATE CASCADE); INSERT INTO child VALUES (1), (2);
    CREATE TABLE audit (event); INSERT INTO audit VALUES ('first');
    CREATE TRIGGER log AFTER DELETE ON typed BEGIN INSERT INTO audit VALUES (old.id); END;
    CREATE TRIGGER clear AFTER UPDATE ON named BEGIN DELETE FROM audit; DELETE FROM pair; END;
    CREATE VIRTUAL TABLE five USING fts5 (title, body UNINDEXED); INSERT INTO five VALUES ('red fox', 1), ('blue hen', 2.0);
    CREATE VIRTUAL TABLE four USING fts4 (title); INSERT INTO four VALUES ('red fox'), ('blue hen');
    CREATE TABLE post (slug TEXT PRIMARY KEY, body, public); CREATE VIRTUAL TABLE search USING fts5 (body, content='post');
    CREATE TRIGGER added AFTER INSERT ON post WHEN new.public BEGIN INSERT INTO search (rowid, body) VALUES (new.rowid, new.body); END;
    CREATE TRIGGER gone AFTER DELETE ON post WHEN old.public BEGIN INSERT INTO search (search, rowid, body) VALUES ('delete', old.rowid, old.body); END;
    CREATE TRIGGER edited AFTER UPDATE ON post BEGIN
        INSERT INTO search (search, rowid, body) SELECT 'delete', old.rowid, old.body WHERE old.public;
        INSERT INTO search (rowid, body) SELECT new.rowid, new.body WHERE new.public; END;
    INSERT INTO post VALUES ('a', 'red draft', 0), ('b', 'red fox', 1);
    CREATE VIRTUAL TABLE words USING fts5vocab (search, instance); CREATE VIRTUAL TABLE terms USING fts5vocab (five, instance)"#;

#[test]
fn undoing_the_last_write_gives_back_exactly_the_data_before_it() {
    // The low limit makes chunks small.
    let node = Node::builder().flags(["-fk", "-limit-history-bytes", "1MiB"]).start();
    write(&node, SCHEMA);
    let many = format!("{} INSERT INTO audit SELECT printf('%.500c', 'x') FROM n", numbers(400));
    for sql in [
        "UPDATE typed SET a = 1, r = 2, t = id + 10, b = zeroblob(3)",
        "UPDATE typed SET a = 0.0, r = '7'",
        "UPDATE typed SET id = id - 1",
        "DELETE FROM typed",
        "REPLACE INTO typed (id, t, b) VALUES (1, 'z', zeroblob(70000))",
        "INSERT INTO typed (t) VALUES ('z'), ('new') ON CONFLICT (t) DO UPDATE SET r = 5",
        "INSERT OR FAIL INTO typed (t) VALUES ('kept'), ('z')",
        "INSERT INTO audit VALUES (1); INSERT INTO typed (t) VALUES ('undone'), ('z')",
        r#"UPDATE "no ""key" SET b = 2, _rowid_ = _rowid_ + 10"#,
        r#"DELETE FROM "no ""key""#,
        "UPDATE pair SET b = upper(b), v = 4",
        "UPDATE OR REPLACE pair SET a = '1'",
        "REPLACE INTO pair VALUES (8, 'X', 2)",
        "DELETE FROM pair",
        "REINDEX pair; INSERT INTO audit SELECT * FROM child",
        "UPDATE strict SET r = 5, i = '6', x = 3",
        "UPDATE named SET name = iif(name IS NULL, v, NULL)",
        "DELETE FROM named",
        "UPDATE five SET title = 'grey owl' WHERE rowid = 1; INSERT INTO five VALUES ('new', 3)",
        "DELETE FROM five; DELETE FROM four",
        "UPDATE post SET public = NOT public, body = 'grey owl'",
        "UPDATE post SET body = 'grey owl'; INSERT INTO post VALUES ('c', 'new', 1)",
        "DELETE FROM post",
        "DROP TABLE typed",
        "DROP TABLE pair; DROP TABLE named; DROP TABLE child",
        &format!(
            "BEGIN; {many}; SAVEPOINT s; {many}; DROP TABLE pair; ROLLBACK TO s; DELETE FROM named; {many}; COMMIT"
        ),
    ] {
        let before = contents(&node);
        let id = try_write(&node, sql).expect(sql);
        let after = contents(&node);
        assert_ne!(before, after, "{sql}");
        let first = undo(&node, &id);
        assert_eq!(contents(&node), before, "{sql}");
        undo(&node, &first);
        assert_eq!(contents(&node), after, "the undo of the undo of {sql}");
        undo(&node, &id);
        assert_eq!(contents(&node), before, "the second undo of {sql}");
        assert_eq!(node.value("PRAGMA integrity_check"), "ok", "{sql}");
    }
    assert!(
        node.value("SELECT seq FROM sqlite_sequence").as_u64() > Some(4),
        "the counter never decreases"
    );

    let deleted = write(&node, "DELETE FROM post WHERE slug = 'b'");
    write(&node, "INSERT INTO post VALUES ('c', 'takes the row ID', 1)");
    undo(&node, &deleted);
    for (word, slug) in [("red", "b"), ("takes", "c")] {
        let found = node.rows(&format!(
            "SELECT slug FROM post WHERE rowid IN (SELECT rowid FROM search('{word}'))"
        ));
        assert_eq!(found, [json!([slug])]);
    }
}

/// Each case is a mistake, a later write, the outcome of the undo, and words of its report. Foreign keys are not enforced.
#[rustfmt::skip]
const CASES: &[[&str; 4]] = &[
    ["UPDATE p SET a = 5", "UPDATE p SET b = 6", "done", ""],
    ["UPDATE p SET a = 5", "UPDATE p SET a = 6; UPDATE p SET a = 5", "conflicts", "later set a (now 5)"],
    ["INSERT INTO p (id) VALUES (3)", "UPDATE p SET b = 6", "conflicts", "would delete"],
    ["DELETE FROM p WHERE id = 2", "INSERT INTO p (a) VALUES (1)", "conflicts", "gave the key to another row"],
    ["DELETE FROM c", "DELETE FROM p WHERE id = 2; INSERT INTO p (a) VALUES (1)", "conflicts", "row's parent"],
    ["DELETE FROM c", "UPDATE p SET mail = 'z' WHERE id = 1; UPDATE p SET mail = 'x' WHERE id = 2", "conflicts", "row's parent"],
    ["INSERT INTO p (id) VALUES (3)", "INSERT INTO c (parent) VALUES (3)", "conflicts", "refer to this one"],
    ["DELETE FROM c", "DELETE FROM p WHERE id = 2", "conflicts", "missing row of p"],
    ["DELETE FROM c WHERE parent = 99", "DELETE FROM p", "done", ""],
    ["DELETE FROM p WHERE id = 1", "INSERT INTO p (mail) VALUES ('x')", "conflicts", "UNIQUE constraint"],
    ["UPDATE p SET a = 5", "DELETE FROM p", "conflicts", "deleted the row"],
    ["DELETE FROM p", "ALTER TABLE p ADD extra", "done", ""],
    ["UPDATE p SET a = 5", "ALTER TABLE p DROP a", "refused", "p.a, which no longer exists"],
    ["UPDATE p SET a = 5", "DROP TABLE p", "refused", "no longer exists"],
    ["UPDATE p SET a = 5", "ALTER TABLE p RENAME TO q; ALTER TABLE q RENAME TO p", "unconfirmed", "renamed"],
    ["UPDATE k SET a = 5", "ALTER TABLE k RENAME a TO z; ALTER TABLE k ADD a DEFAULT 5", "unconfirmed", "column k.a"],
    ["DROP TABLE k", "CREATE TABLE k (z)", "refused", "already exists"],
    ["UPDATE k SET a = 5", "CREATE TABLE n AS SELECT * FROM k; DROP TABLE k; ALTER TABLE n RENAME TO k", "unconfirmed", "dropped"],
    ["UPDATE k SET a = 5", "ALTER TABLE k RENAME TO o; CREATE TABLE k (a); INSERT INTO k SELECT * FROM o; DROP TABLE o", "unconfirmed", "renamed"],
    ["UPDATE k SET a = 5", "DROP TABLE k; CREATE TABLE k (a); INSERT INTO k VALUES (6)", "conflicts", "no longer has the value"],
    ["UPDATE p SET a = 5", "VACUUM", "done", ""],
    ["UPDATE k SET a = 5", "VACUUM", "refused", "renumbered"],
    ["DELETE FROM c; CREATE INDEX i ON k (a)", "UPDATE p SET b = 6", "done", "index i: dropped"],
    ["DELETE FROM c; CREATE VIRTUAL TABLE v USING fts5 (a)", "DROP TABLE v", "refused", r#""undoable_tables":["c"]"#],
    ["INSERT INTO box VALUES (1, 2, 3)", "UPDATE p SET b = 6", "refused", "box, whose rows cannot"],
    ["INSERT INTO bare (rowid, a) VALUES (1, 'x')", "UPDATE p SET b = 6", "refused", "bare, whose rows cannot"],
];

const TABLES: &str = "DROP TABLE IF EXISTS c; DROP TABLE IF EXISTS p; DROP TABLE IF EXISTS k;
    CREATE TABLE p (id INTEGER PRIMARY KEY, mail TEXT COLLATE NOCASE UNIQUE ON CONFLICT REPLACE, a, b);
    CREATE TABLE c (id INTEGER PRIMARY KEY, parent TEXT REFERENCES p ON DELETE CASCADE, mail REFERENCES p (mail) ON DELETE CASCADE);
    CREATE TABLE k (a); INSERT INTO k VALUES (1);
    INSERT INTO p VALUES (1, 'x', 0, 0), (2, 'y', 0, 0); INSERT INTO c VALUES (1, 2, NULL), (2, NULL, 'X'), (3, 99, NULL)";

#[test]
fn later_writes_decide_the_outcome() {
    let node = Node::start();
    write(
        &node,
        "CREATE VIRTUAL TABLE box USING rtree (id, low, high); CREATE VIRTUAL TABLE bare USING fts5 (a, content='')",
    );
    for [mistake, later, outcome, words] in CASES {
        write(&node, TABLES);
        let id = write(&node, mistake);
        write(&node, later);
        let before = contents(&node);
        let report = undo_with(&node, &[&id], json!({}));
        assert!(
            report["outcome"] == *outcome && report.to_string().contains(words),
            "{mistake}; {later}: {report}"
        );
        assert_eq!(contents(&node) != before, *outcome == "done", "{mistake}; {later}");
    }
}

#[test]
fn the_children_that_a_rebuild_deleted_come_back_alone() {
    let node = Node::start();
    write(&node, TABLES);
    let rebuild = write(
        &node,
        "PRAGMA foreign_keys = ON; BEGIN; CREATE TABLE new (id INTEGER PRIMARY KEY, mail TEXT COLLATE NOCASE UNIQUE);
         INSERT INTO new SELECT id, mail FROM p; DROP TABLE p; ALTER TABLE new RENAME TO p; COMMIT",
    );
    assert_eq!(listed(&node, &rebuild)["cannot_undo"], json!(null));
    let report = undo_with(&node, &[&rebuild], json!({ "writes": { "tables": ["C"] } }));
    assert!(
        report["outcome"] == "done" && report["warnings"].to_string().contains("changes to p stay"),
        "{report}"
    );
    assert_eq!(node.value("SELECT count(*) FROM c"), 3);

    // Changes that are left out stay, and keep their parent.
    let both = write(&node, "INSERT INTO c (parent) VALUES (7); INSERT INTO p (id) VALUES (7)");
    assert_eq!(
        undo_with(&node, &[&both], json!({ "writes": { "tables": ["p"] } }))["outcome"],
        "conflicts"
    );
}

#[test]
fn an_undo_happens_once_and_never_across_a_restore() {
    let node = Node::start();
    write(&node, TABLES);
    let (older, id) = (write(&node, "DELETE FROM c"), write(&node, "DELETE FROM k"));
    assert_eq!(
        node.post("/db/undo?dry_run", json!({ "writes": { "ids": [id] } }).to_string()).status,
        400
    );
    let first = undo_with(&node, &[&id], json!({ "token": "once" }));
    assert_eq!(undo_with(&node, &[&id], json!({ "token": "once" }))["id"], first["id"]);
    assert_eq!(listed(&node, &id)["undone_by"], first["id"]);
    assert!(undo_with(&node, &[&id], json!({})).to_string().contains("already undone"));
    let restore = node.post("/db/load", node.get("/db/backup").body);
    assert_eq!(
        listed(&node, restore.header("x-rq-write").unwrap())["notes"][0],
        "restored the whole database"
    );
    assert!(
        undo_with(&node, &[&older], json!({ "confirm": true }))
            .to_string()
            .contains("precedes the restore")
    );
    for body in [
        "",
        "{}",
        r#"{"writes":{"tables":["k"]}}"#,
        r#"{"writes":{"ids":["0.0"]}}"#,
        r#"{"writes":{"by":"a"},"dryrun":true}"#,
    ] {
        assert_eq!(node.post("/db/undo", body).status, 400, "{body}");
    }
}

#[test]
fn a_newer_index_gets_restored_rows_unless_its_text_is_computed() {
    for (text, outcome) in [("new.body", "done"), ("replace(new.body, '-', '')", "unconfirmed")] {
        let node = Node::start();
        write(
            &node,
            "CREATE TABLE post (id INTEGER PRIMARY KEY, body); INSERT INTO post VALUES (1, 'red-fox')",
        );
        let id = write(&node, "DELETE FROM post");
        write(&node, &format!("CREATE VIRTUAL TABLE search USING fts5 (body, content=post, content_rowid=id);
                 CREATE TRIGGER added AFTER INSERT ON post BEGIN INSERT INTO search (rowid, body) VALUES (new.id, {text}); END"));
        assert_eq!(undo_with(&node, &[&id], json!({}))["outcome"], outcome);
        assert_eq!(node.value("SELECT count(*) FROM search('fox')"), u8::from(outcome == "done"));
    }
}

#[test]
fn the_advice_leads_past_a_partial_undo_and_a_recreated_table() {
    let node = Node::start();
    write(&node, TABLES);
    let [first, second] =
        [1, 2].map(|value| write(&node, &format!("UPDATE p SET a = {value}, b = {value}")));
    let keeping = |ids: &[&str]| undo_with(&node, ids, json!({ "keep_columns": ["b"] }));
    keeping(&[&second]);
    assert!(keeping(&[&second])["advice"].to_string().contains("already reverted"));
    let report = keeping(&[&first]);
    let more = crate::desk::after(report["advice"].as_str().unwrap(), "add: ");
    keeping(&more.split(' ').chain([first.as_str()]).collect::<Vec<_>>());
    assert_eq!(node.rows("SELECT DISTINCT a, b FROM p"), [json!([0, 2])]);

    let dropped = write(&node, "DROP TABLE k");
    write(&node, "CREATE TABLE k (a); INSERT INTO k VALUES ('later')");
    write(&node, "ALTER TABLE k RENAME TO newer");
    undo_with(&node, &[&dropped], json!({ "confirm": true }));
    assert_eq!(node.rows("SELECT * FROM k, newer"), [json!([1, "later"])]);
}
