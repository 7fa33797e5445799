//! The ways in which migrations and backups by libSQL's clients could lose data.

use super::{Stream, transaction, with_table};
use crate::harness::Fixture;

fn with_children() -> Fixture {
    let fixture = with_table(|_| {});
    Stream::new(&fixture).all(&[
        "CREATE TABLE child (parent REFERENCES t ON DELETE CASCADE)",
        "INSERT INTO t VALUES (1, 'a')",
        "INSERT INTO child VALUES (1)",
    ]);
    fixture
}

#[test]
fn a_rebuild_keeps_child_rows_although_its_pragma_was_lost() {
    let fixture = with_children();
    let rebuild = [
        "CREATE TABLE new (id INTEGER PRIMARY KEY, v)",
        "INSERT INTO new SELECT * FROM t",
        "/* old */ drop table t",
        "ALTER TABLE new RENAME TO t",
    ];
    for sql in ["PRAGMA foreign_keys=OFF"].iter().chain(&rebuild) {
        Stream::new(&fixture).all(&[sql]);
    }
    let mut stream = Stream::new(&fixture);
    assert_eq!(stream.batch(&transaction(0, "BEGIN", &rebuild))[5], "ok");
    stream.all(&["BEGIN", "PRAGMA foreign_keys=OFF"]);
    stream.all(&rebuild);
    assert_eq!(stream.run("INSERT INTO child VALUES (2)"), "SQLITE_CONSTRAINT");
    stream.all(&["COMMIT"]);
    assert_eq!(stream.run("SELECT count(*) FROM child"), "1");

    stream.all(&["PRAGMA foreign_keys=ON", "DROP TABLE t"]);
    assert_eq!(
        stream.run("SELECT count(*) FROM child"),
        "0",
        "the client has asked for the cascade"
    );
}

#[test]
fn a_missing_quoted_column_is_rejected_only_in_the_text_of_an_insert_select() {
    let fixture = with_children();
    let mut stream = Stream::new(&fixture);
    stream.all(&[
r#"CREATE TABLE copy ("a`""b")"#, "CREATE TABLE log (text)",
r#"CREATE VIEW old AS SELECT "from view" AS text"#,
r#"CREATE TRIGGER note AFTER INSERT ON copy BEGIN INSERT INTO log SELECT "from trigger"; END"#,
r#"INSERT INTO "copy" ("a`""b") SELECT "old"."text" FROM "old""#,
r#"INSERT INTO copy VALUES ("value")"#,
]);
    let sql = r#"INSERT INTO copy SELECT "caption" FROM t"#;
    for _ in 0..2 {
        assert_eq!(stream.one(super::execute(sql))["message"], "no such column: caption");
        fixture.post("/db/execute", &serde_json::json!([sql]).to_string());
    }
    stream.all(&["BEGIN"]);
    assert_eq!(
        stream.run(r#"WITH c AS (SELECT "caption" FROM t) REPLACE INTO copy SELECT * FROM c"#),
        "SQLITE_ERROR"
    );
    stream.all(&["COMMIT"]);
    assert_eq!(stream.run("SELECT * FROM copy"), "from view,value,caption,caption");
}

#[test]
fn a_batch_commits_only_if_all_its_results_are_delivered() {
    let fixture = with_table(|options| options.limits.result_bytes_max = 200_000);
    let mut stream = Stream::new(&fixture);
    let insert = "INSERT INTO t VALUES (NULL, NULL)";
    for large in ["SELECT zeroblob(200000)", &format!("{insert} RETURNING zeroblob(200000)")] {
        let steps = transaction(0, "BEGIN", &[insert, large, insert]);
        assert_eq!(stream.batch(&steps), ["ok", "ok", "RESPONSE_TOO_LARGE", "-", "-", "ok"]);
    }
    assert_eq!(stream.run("SELECT count(*) FROM t"), "0");
    // The first result is too large for group commit. The second exceeds the limit only as JSON.
    for result in ["SELECT zeroblob(100000)", "SELECT printf('%.50000c', char(1))"] {
        assert_eq!(stream.batch(&transaction(0, "BEGIN", &[insert, result]))[3], "ok");
    }
    assert_eq!(stream.run("SELECT count(*) FROM t"), "2");
}

#[test]
fn the_dump_is_the_sql_backup_and_an_unknown_path_says_so() {
    let fixture = with_children();
    let dump = fixture.get("/dump");
    assert!(dump.text().contains("CREATE TABLE child"), "{}", dump.text());
    assert_eq!(dump.text(), fixture.get("/db/backup?fmt=sql").text());
    fixture.get("/dumps").expect(404, "no such endpoint\n");
}
