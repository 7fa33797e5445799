//! Tests for the row changes that a listener receives.

use std::{
    mem,
    sync::{Arc, Mutex},
};

use rq_sql::{RowChange, Value};
use rq_sqlite::{ChangeListener, EntryId, EntryRequest, Mode};

use crate::harness::{Engine, Item, execute, transaction};

/// A listener that records what it receives.
#[derive(Debug, Default)]
pub(crate) struct RecordingListener {
    told: Mutex<Vec<String>>,
    committed: Mutex<u64>,
}

impl ChangeListener for RecordingListener {
    fn listens(&self, _: EntryId) -> bool {
        true
    }

    fn changes(&self, _: EntryId, _: i64, changes: Result<Vec<RowChange>, &str>) {
        *self.told.lock().unwrap() = match changes {
            Ok(changes) => changes.iter().map(describe).collect(),
            Err(reason) => vec![reason.to_owned()],
        };
    }

    fn committed(&self, entry: EntryId) {
        *self.committed.lock().unwrap() = entry.index;
    }
}

fn describe(change: &RowChange) -> String {
    let value = |value: &Value| match value {
        Value::Null => "NULL".to_owned(),
        Value::Integer(integer) => integer.to_string(),
        Value::Real(real) => format!("{real:?}"),
        Value::Text(text) => format!("'{}'", String::from_utf8_lossy(text)),
        Value::Blob(blob) => format!("x{}", blob.len()),
    };
    let row = |values: &[Value]| values.iter().map(value).collect::<Vec<_>>().join(",");
    let RowChange { table, kind, old_rowid, new_rowid, before, after, error } = change;
    let columns = table.columns.join(",");
    let what = format!("{kind:?} {}({columns}) {old_rowid}>{new_rowid}", table.name);
    let error = error.as_ref().map(|error| format!(": {error}")).unwrap_or_default();
    format!("{what} [{}] [{}]{error}", row(before), row(after))
}

/// The changes made by one entry with the given requests, after the setup requests, each in its own entry.
fn changes(before: &[&str], requests: Vec<EntryRequest>) -> Vec<String> {
    let (mut engine, heard) = (Engine::new(), Arc::new(RecordingListener::default()));
    engine.tell(Arc::clone(&heard) as _);
    for sql in before {
        engine.execute(&[sql]);
    }
    heard.told.lock().unwrap().clear();
    engine.apply(&Item::requests(requests));
    assert_eq!(*heard.committed.lock().unwrap(), engine.next_index - 1);
    mem::take(&mut *heard.told.lock().unwrap())
}

const TABLE: &str = "CREATE TABLE t (id INTEGER PRIMARY KEY, name TEXT, price REAL)";
const ROWS: &str = "INSERT INTO t VALUES (1, 'a', 1), (2, 'b', 2.5), (7, NULL, NULL)";

#[test]
fn each_kind_of_change_is_reported_with_its_values() {
    let cases: &[(&[&str], &[&str])] = &[
        (&["INSERT INTO t (name) VALUES ('x')"], &["Insert t(id,name,price) 0>8 [] [8,'x',NULL]"]),
        (
            &["UPDATE t SET price = 3 WHERE id < 3"],
            &[
                "Update t(id,name,price) 1>1 [1,'a',1.0] [1,'a',3.0]",
                "Update t(id,name,price) 2>2 [2,'b',2.5] [2,'b',3.0]",
            ],
        ),
        (
            &["UPDATE t SET id = 9 WHERE id = 7"],
            &["Update t(id,name,price) 7>9 [7,NULL,NULL] [9,NULL,NULL]"],
        ),
        (&["DELETE FROM t WHERE id = 2"], &["Delete t(id,name,price) 2>0 [2,'b',2.5] []"]),
        (
            &["REPLACE INTO t VALUES (1, 'n', 0)"],
            &[
                "Delete t(id,name,price) 1>0 [1,'a',1.0] []",
                "Insert t(id,name,price) 0>1 [] [1,'n',0.0]",
            ],
        ),
        // SQLite does not visit the rows.
        (
            &["DELETE FROM t"],
            &[
                "Delete t(id,name,price) 1>0 [1,'a',1.0] []",
                "Delete t(id,name,price) 2>0 [2,'b',2.5] []",
                "Delete t(id,name,price) 7>0 [7,NULL,NULL] []",
            ],
        ),
        (&["SELECT * FROM t", "CREATE TABLE u (a)", "DROP TABLE u"], &[]),
    ];
    for (statements, expected) in cases {
        assert_eq!(changes(&[TABLE, ROWS], vec![execute(statements)]), *expected, "{statements:?}");
    }
}

#[test]
fn rows_that_a_schema_change_affects_are_reported_by_their_table() {
    let dropped =
        "Delete t(id,name,price) 0>0 [] []: the table was dropped; its rows are not listed";
    let filled =
        "Insert u(id) 0>0 [] []: the table was created from a SELECT; its rows are not listed";
    let converted = "Update t(id,name,price) 0>0 [] []: a column was altered; the converted values are not listed";
    let cases: &[(&[&str], &[&str])] = &[
        (&["DROP TABLE T"], &[dropped]),
        (&["CREATE TABLE u AS SELECT id FROM t", "DROP TABLE t"], &[filled, dropped]),
        (&["ALTER TABLE t ALTER COLUMN price TO price TEXT"], &[converted]),
        // The rows of the main database stay as they were.
        (&["BEGIN", "DROP TABLE t", "ROLLBACK"], &[]),
        (&["CREATE TABLE u AS SELECT id FROM t WHERE id < 0"], &[]),
        (&["CREATE TABLE u AS SELECT abs(-9223372036854775807 - id) FROM t"], &[]),
        (&["CREATE TABLE IF NOT EXISTS t AS SELECT 1"], &[]),
        (&["CREATE TEMP TABLE t AS SELECT 1", "DROP TABLE t"], &[]),
        (&["CREATE VIEW v AS SELECT * FROM t", "DROP VIEW v"], &[]),
        (&["CREATE VIRTUAL TABLE f USING fts5(a)", "DROP TABLE f"], &[]),
        (&["ALTER TABLE t ALTER COLUMN name TO name TEXT NOT NULL"], &[]),
    ];
    for (statements, expected) in cases {
        assert_eq!(changes(&[TABLE, ROWS], vec![execute(statements)]), *expected, "{statements:?}");
    }
}

#[test]
fn rolled_back_changes_are_not_reported() {
    let one = "INSERT INTO t (id) VALUES (10)";
    let kept = &["Insert t(id,name,price) 0>10 [] [10,NULL,NULL]"];
    let many = "INSERT OR FAIL INTO t (id) VALUES (10), (1), (11)";
    let cases: Vec<(EntryRequest, &[&str])> = vec![
        (execute(&["INSERT INTO t (id) VALUES (20), (1)", one]), kept),
        (execute(&[many]), kept),
        (transaction(&[one, "INSERT INTO t (id) VALUES (1)"]), &[]),
        (execute(&["BEGIN", "DELETE FROM t", "ROLLBACK", one]), kept),
        (execute(&["BEGIN; DELETE FROM t; SAVEPOINT a; ROLLBACK TO a; ROLLBACK", one]), kept),
        (
            execute(&[
                "SAVEPOINT a",
                one,
                "SAVEPOINT b",
                "DELETE FROM t",
                "ROLLBACK TO b",
                "RELEASE a",
            ]),
            kept,
        ),
        // This ends the transaction of the whole entry, which is run again without it.
        (execute(&[one, "INSERT OR ROLLBACK INTO t (id) VALUES (11), (1)"]), kept),
    ];
    for (request, expected) in cases {
        let text = format!("{request:?}");
        assert_eq!(changes(&[TABLE, ROWS], vec![request]), expected, "{text}");
    }
}

#[test]
fn requests_of_one_entry_are_reported_together_in_order() {
    let requests = vec![
        execute(&["INSERT INTO t (id) VALUES (10)"]),
        execute(&["ALTER TABLE t ADD COLUMN extra DEFAULT 5"]),
        execute(&["UPDATE t SET price = 1 WHERE id = 10"]),
    ];
    let expected = [
        "Insert t(id,name,price) 0>10 [] [10,NULL,NULL]",
        "Update t(id,name,price,extra) 10>10 [10,NULL,NULL,5] [10,NULL,1.0,5]",
    ];
    assert_eq!(changes(&[TABLE], requests), expected);
}

#[test]
fn changes_are_reported_for_all_kinds_of_tables() {
    let cases: &[(&[&str], &str, &[&str])] = &[
        (
            &[
                "CREATE TABLE w (a TEXT, b, PRIMARY KEY (a)) WITHOUT ROWID",
                "INSERT INTO w VALUES ('k', 1)",
            ],
            "DELETE FROM w",
            &["Delete w(a,b) 0>0 ['k',1] []"],
        ),
        // Virtual generated columns are not part of the row.
        (
            &["CREATE TABLE g (a, v AS (a * 2), s AS (a * 3) STORED)"],
            "INSERT INTO g VALUES (5)",
            &["Insert g(a,s) 0>1 [] [5,15]"],
        ),
        (
            &[
                "CREATE TABLE \"a \"\"b\" (\"c \"\"d\", rowid)",
                "INSERT INTO \"a \"\"b\" VALUES (1, 2)",
            ],
            "DELETE FROM \"a \"\"b\"",
            &["Delete a \"b(c \"d,rowid) 1>0 [1,2] []"],
        ),
        (
            &["CREATE TABLE z (a, b BLOB)"],
            "INSERT INTO z VALUES (1, zeroblob(10))",
            &["Insert z(a,b) 0>1 [] []: the row ends in a zeroblob(); its values are not listed"],
        ),
        (&["CREATE TEMP TABLE x (a)"], "CREATE TEMP TABLE y (a); INSERT INTO y VALUES (1)", &[]),
        (
            &["CREATE TABLE n (a INTEGER PRIMARY KEY AUTOINCREMENT)"],
            "INSERT INTO n VALUES (NULL)",
            &["Insert n(a) 0>1 [] [1]"],
        ),
    ];
    for (before, sql, expected) in cases {
        assert_eq!(changes(before, vec![execute(&[sql])]), *expected, "{sql}");
    }
}

#[test]
fn trigger_and_foreign_key_changes_are_reported_but_shadow_tables_are_not() {
    let log = "CREATE TABLE log (a)";
    let trigger = |does: &str| format!("CREATE TRIGGER r AFTER INSERT ON t BEGIN {does}; END");
    let insert = "INSERT INTO t (id) VALUES (1)";
    let inserted = "Insert t(id,name,price) 0>1 [] [1,NULL,NULL]";
    let logged = changes(
        &[TABLE, log, &trigger("INSERT INTO log VALUES (new.id)")],
        vec![execute(&[insert])],
    );
    assert_eq!(logged, [inserted, "Insert log(a) 0>1 [] [1]"]);
    // The rows are deleted before they could be read.
    let emptied = changes(
        &[TABLE, log, "INSERT INTO log VALUES (1), (2)", &trigger("DELETE FROM log")],
        vec![execute(&[insert])],
    );
    let unlisted = "Delete log(a) 0>0 [] []: a trigger deleted all rows of the table at once; they are not listed";
    assert_eq!(emptied, [inserted, unlisted]);
    // A trigger's changes from before it rejected the row remain.
    let refused = "CREATE TRIGGER r BEFORE INSERT ON t BEGIN INSERT INTO log VALUES (new.id); SELECT RAISE(FAIL, 'no'); END";
    let kept = changes(&[TABLE, log, refused], vec![execute(&[insert])]);
    assert_eq!(kept, ["Insert log(a) 0>1 [] [1]"]);
    let index = "CREATE VIRTUAL TABLE words USING fts5(name)";
    let indexed = changes(
        &[TABLE, index, &trigger("INSERT INTO words (rowid, name) VALUES (new.id, 'x')")],
        vec![execute(&[
            insert,
            "INSERT INTO words (words) VALUES ('delete-all')",
            "DELETE FROM t",
        ])],
    );
    assert_eq!(indexed[..1], [inserted]);
    assert_eq!(indexed.last().unwrap(), "Delete t(id,name,price) 1>0 [1,NULL,NULL] []");
    assert!(indexed.iter().all(|change| change.contains(" t(")), "{indexed:?}");
}

#[test]
fn rows_that_cannot_be_read_do_not_stop_the_statement() {
    let columns: Vec<String> = (0..2000).map(|number| format!("c{number}")).collect();
    let table = format!("CREATE TABLE wide ({})", columns.join(", "));
    let told = changes(
        &[&table, "INSERT INTO wide (c0) VALUES (1)"],
        vec![execute(&["DELETE FROM wide"])],
    );
    assert_eq!(told, ["a table was emptied whose rows cannot be listed"]);
}

#[test]
fn tier2_an_entry_with_too_many_changes_reports_the_reason() {
    let many = "WITH n(i) AS (VALUES (1) UNION ALL SELECT i + 1 FROM n WHERE i < 70) \
                INSERT INTO t (name) SELECT hex(randomblob(500000)) FROM n";
    let told = changes(&[TABLE], vec![execute(&[many])]);
    assert_eq!(told, ["the entry changed more rows than are recorded for one entry"]);
}

#[test]
fn remaining_rows_are_not_reported_as_deleted() {
    let explained = ["EXPLAIN DELETE FROM t", "EXPLAIN QUERY PLAN DELETE FROM t"];
    assert_eq!(changes(&[TABLE, ROWS], vec![execute(&explained)]), [""; 0]);
    for protected in [
        "CREATE TABLE kept AS SELECT 1; CREATE TRIGGER k BEFORE DELETE ON kept BEGIN SELECT RAISE(IGNORE); END",
        "CREATE VIEW kept AS SELECT 1; CREATE TRIGGER k INSTEAD OF DELETE ON kept BEGIN SELECT 1; END",
    ] {
        let trigger = "CREATE TRIGGER r AFTER INSERT ON t BEGIN DELETE FROM kept; END";
        let told = changes(
            &[TABLE, protected, trigger],
            vec![execute(&["INSERT INTO t (id) VALUES (1)"])],
        );
        assert_eq!(told, ["Insert t(id,name,price) 0>1 [] [1,NULL,NULL]"], "{protected}");
    }
}

#[test]
fn altering_a_column_reports_no_copied_rows() {
    let request = execute(&[
        "DELETE FROM t WHERE id = 1",
        "ALTER TABLE t ALTER price TO price TEXT",
        "DELETE FROM t WHERE id = 2",
    ]);
    assert_eq!(
        changes(&[TABLE, ROWS], vec![request]),
        [
            "Delete t(id,name,price) 1>0 [1,'a',1.0] []",
            "Update t(id,name,price) 0>0 [] []: a column was altered; the converted values are not listed",
            "Delete t(id,name,price) 2>0 [2,'b','2.5'] []"
        ]
    );
}

#[test]
fn tier2_each_write_of_a_chain_may_have_as_many_changes_as_an_entry() {
    let fill = "WITH n(i) AS (VALUES (1) UNION ALL SELECT i + 1 FROM n WHERE i < 35) \
                INSERT INTO t (name) SELECT randomblob(1000000) FROM n";
    let deletions = execute(&["DELETE FROM t WHERE id <= 12", "DELETE FROM t WHERE id > 12"]);
    let chain = EntryRequest { mode: Mode::Chain { settings: 0 }, ..deletions };
    assert_eq!(changes(&[TABLE, fill, fill], vec![chain]).len(), 70);
}
