//! A transaction stores what its client has seen, and is aborted only if that has changed.

use std::{thread, time::Duration};

use serde_json::{Value, json};

use super::{Stream, execute, streams::with_limits, with_table};
use crate::harness::{Fixture, eventually};

#[test]
fn an_error_does_not_change_what_earlier_statements_store() {
    for (module, function, expected) in
        [("fts4", "last_insert_rowid()", "42"), ("fts5", "changes()", "3")]
    {
        let fixture = with_table(|_| {});
        let mut stream = Stream::new(&fixture);
        stream.all(&[&format!("CREATE VIRTUAL TABLE search USING {module}(v)"), "CREATE TABLE child (n INT) STRICT",
"CREATE TRIGGER g AFTER INSERT ON t BEGIN INSERT INTO search (rowid, v) VALUES (new.id, new.v); END"]);
        let parents = "INSERT INTO t VALUES (40, 'a'), (41, 'b'), (42, 'c')";
        let child = format!("INSERT INTO child VALUES ({function})");
        let invalid = "INSERT INTO child VALUES ('text')";
        stream.all(&["BEGIN", parents, &child]);
        assert_eq!(stream.run("SELECT * FROM child"), expected);
        assert_eq!(stream.run(invalid), "SQLITE_CONSTRAINT");
        stream.all(&["COMMIT"]);
        for request in
            [json!(["BEGIN", parents, child, invalid, "COMMIT"]), json!([parents, child, invalid])]
        {
            stream.all(&["DELETE FROM t", "DELETE FROM search"]);
            fixture.post("/db/request", &request.to_string());
        }
        assert_eq!(stream.run("SELECT * FROM child"), [expected; 3].join(","), "{module}");
    }
}

#[test]
fn rows_that_a_cursor_sent_before_an_error_are_revalidated() {
    let fixture = with_table(|_| {});
    let mut other = Stream::new(&fixture);
    other.all(&["INSERT INTO t VALUES (1, '[1]'), (2, 'not JSON')"]);
    for (write, expected) in [
        ("INSERT INTO t VALUES (3, '[3]')", "ok"),
        ("UPDATE t SET v = '[100]' WHERE id = 1", "SQLITE_BUSY"),
    ] {
        let mut stream = Stream::new(&fixture);
        stream.all(&["BEGIN"]);
        let batch =
            json!({ "steps": [{ "stmt": { "sql": "SELECT v ->> 0 FROM t ORDER BY id" } }] });
        let response = fixture.send(stream.request("/v3/cursor", "batch", &batch));
        let lines: Vec<Value> = response.text().lines().map(|line| line.parse().unwrap()).collect();
        assert_eq!([&lines[2]["type"], &lines[3]["type"]], ["row", "step_error"]);
        stream.baton = lines[0]["baton"].clone();
        other.all(&[write]);
        assert_eq!(stream.run("UPDATE t SET v = '[2]' WHERE id = 1"), expected);
        stream.all(&["ROLLBACK"]);
    }
}

#[test]
fn statements_about_the_connection_cause_no_conflict() {
    let fixture = with_table(|_| {});
    let mut stream = Stream::new(&fixture);
    let pragmas = stream.run("SELECT 'PRAGMA ' || name FROM pragma_pragma_list WHERE name NOT IN ('optimize', 'incremental_vacuum')");
    for sql in pragmas.split(',').chain([
        "EXPLAIN SELECT * FROM t",
        "SELECT name FROM pragma_database_list",
        "SELECT * FROM pragma_synchronous",
        "SELECT * FROM pragma_collation_list",
        "SELECT sqlite_compileoption_used('ENABLE_FTS5')",
        "SELECT total_changes(), * FROM pragma_foreign_keys",
    ]) {
        stream.all(&["BEGIN"]);
        stream.run(sql);
        Stream::new(&fixture).all(&["REPLACE INTO t VALUES (1, 'a')"]);
        assert_eq!(stream.run("REPLACE INTO t VALUES (2, 'b')"), "ok", "after {sql}");
        stream.all(&["COMMIT"]);
    }
}

#[test]
fn a_statement_reads_the_clock_after_it_has_got_the_lock() {
    let fixture = with_limits(|limits| {
        limits.lock_idle = Duration::from_secs(60);
    });
    let insert = "INSERT INTO t VALUES (unixepoch('subsec'))";
    let mut holder = Stream::new(&fixture);
    holder.all(&["BEGIN IMMEDIATE"]);
    thread::scope(|scope| {
        scope.spawn(|| Stream::new(&fixture).all(&["BEGIN", insert, "COMMIT"]));
        eventually("the other transaction waits", || {
            fixture.get("/db/transactions").text().contains(r#""waiting""#)
        });
        thread::sleep(Duration::from_millis(5));
        holder.all(&[insert, "COMMIT"]);
    });
    assert_eq!(holder.run("SELECT rowid FROM t ORDER BY id, rowid"), "1,2");
}

#[test]
fn a_changed_rowid_aborts_only_a_transaction_that_can_depend_on_it() {
    let fixture = with_limits(|limits| limits.lock_idle = Duration::from_millis(1));
    let mut other = Stream::new(&fixture);
    for (columns, next, commits) in [
        ("a TEXT PRIMARY KEY", "SELECT a FROM t", true),
        ("a", "SELECT a FROM t", true),
        ("a", "DELETE FROM t WHERE rowid = 1", false),
        ("id INTEGER PRIMARY KEY, a", "SELECT 1", false),
    ] {
        other.all(&["DROP TABLE t", &format!("CREATE TABLE t ({columns})")]);
        let mut stream = Stream::new(&fixture);
        stream.all(&["BEGIN IMMEDIATE", "INSERT INTO t (a) VALUES ('mine')"]);
        other.all(&["INSERT INTO t (a) VALUES ('other')"]);
        let result = stream.one(execute(next));
        assert_eq!(
            result.to_string().contains("changed the rowid"),
            !commits,
            "{columns}: {result}"
        );
        stream.run("COMMIT");
        assert_eq!(
            other.run("SELECT a FROM t ORDER BY a"),
            if commits { "mine,other" } else { "other" }
        );
    }
}

#[test]
fn a_session_has_its_own_total_changes_and_settings() {
    let fixture = Fixture::start(|_| {});
    let mut stream = Stream::new(&fixture);
    let state = "SELECT total_changes(), * FROM pragma_foreign_keys";
    for (sql, expected) in [
        ("CREATE TABLE t (a)", "0,1"),
        ("INSERT INTO t VALUES (1), (2)", "2,1"),
        ("BEGIN", "2,1"),
        ("INSERT INTO t VALUES (total_changes())", "3,1"),
        ("COMMIT", "3,1"),
        ("PRAGMA foreign_keys = 0", "3,0"),
        ("PRAGMA foreign_keys = 0x1", "3,1"),
    ] {
        stream.all(&[sql]);
        assert_eq!(stream.run(state), expected, "after {sql}");
    }
    assert_eq!(stream.run("SELECT a FROM t"), "1,2,2");
    assert!(fixture.post("/db/query", &json!([state]).to_string()).text().contains("[[0,0]]"));
    assert_eq!(stream.run("PRAGMA query_only"), "0");
    assert!(stream.one(execute("PRAGMA query_only = 1")).to_string().contains("BEGIN READONLY"));
}

#[test]
fn a_pragma_with_a_syntax_error_has_no_effect_on_any_connection() {
    let fixture = with_table(|_| {});
    let [mut stream, mut other] = [(); 2].map(|()| Stream::new(&fixture));
    stream.all(&[
        "CREATE TABLE r (n)",
        "CREATE TRIGGER g AFTER INSERT ON r WHEN new.n < 5 BEGIN INSERT INTO r VALUES (new.n + 1); END",
    ]);
    for begin in ["BEGIN", "BEGIN IMMEDIATE"] {
        for form in ["PRAGMA {} = 1 oops", "PRAGMA {}(1))", "EXPLAIN PRAGMA {} = 1, 2"] {
            stream.all(&["DELETE FROM r", begin]);
            for name in ["recursive_triggers", "case_sensitive_like"] {
                assert_eq!(stream.run(&form.replace("{}", name)), "SQLITE_ERROR");
            }
            assert_eq!(stream.run("SELECT 'a' LIKE 'A'"), "1", "{form}");
            if begin == "BEGIN" {
                other.all(&["REPLACE INTO t (v) VALUES ('causes a revalidation')"]);
            }
            for sql in ["INSERT INTO r VALUES (1)", "COMMIT"] {
                stream.all(&[sql]);
                assert_eq!(stream.run("SELECT count(*) FROM r"), "2", "{begin}; {form}; {sql}");
            }
        }
    }
}
