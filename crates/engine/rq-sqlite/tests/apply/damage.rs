//! What counts as lost or broken after a migration.

use std::fs;

use rq_sqlite::{Comparison, Damage};
use rusqlite::Connection;

use crate::harness::Engine;

const LIBRARY: &str = "PRAGMA foreign_keys = OFF; CREATE TABLE author (id INTEGER PRIMARY KEY, name);
        CREATE TABLE book (author REFERENCES author ON DELETE CASCADE); INSERT INTO author VALUES (1, 'Ada'), (2, 'Grace');
        INSERT INTO book (rowid, author) VALUES (5, 1), (7, 2), (9, 99);
        CREATE TABLE version (name PRIMARY KEY); INSERT INTO version VALUES ('a');
        CREATE TABLE fan (idol REFERENCES author ON DELETE SET NULL); INSERT INTO fan VALUES (2)";

/// Runs a migration on a copy of a database, and compares the two databases.
fn damage_of(schema: &str, script: &str) -> Damage {
    // The first use of SQLite in this process must be an engine's.
    drop(Engine::new());
    let directory = tempfile::tempdir().unwrap();
    let [before, after] = ["before", "after"].map(|name| directory.path().join(name));
    Connection::open(&before).unwrap().execute_batch(schema).unwrap();
    fs::copy(&before, &after).unwrap();
    let script = format!("PRAGMA foreign_keys = ON; {script}");
    Connection::open(&after).unwrap().execute_batch(&script).unwrap();
    let comparison = Comparison::open((&before, "before"), (&after, "after"), &[]).unwrap();
    comparison.damage(&comparison.compare(None).unwrap()).unwrap()
}

#[test]
fn only_rows_that_are_gone_count_as_lost() {
    let rebuild = |table: &str, columns: &str, values: &str| {
        format!(
            "CREATE TABLE new ({columns}); INSERT INTO new SELECT {values} FROM {table}; DROP TABLE {table}; ALTER TABLE new RENAME TO {table};"
        )
    };
    let author = rebuild("author", "id TEXT PRIMARY KEY, name", "id, upper(name)");
    for (script, lost, orphans) in [
        (author.as_str(), Some(("book", 2)), None),
        (
            "UPDATE version SET name = 'b'; ALTER TABLE book RENAME TO old; CREATE TABLE book (title)",
            None,
            None,
        ),
        (
            "CREATE TABLE saved AS SELECT * FROM book; DELETE FROM book WHERE author = 1; ALTER TABLE book ADD title; INSERT INTO book VALUES (2, '')",
            Some(("book", 1)),
            None,
        ),
        (
            &format!(
                "PRAGMA foreign_keys = OFF; {author} {}",
                rebuild("book", "writer", "-author")
            ),
            None,
            None,
        ),
        (
            "ALTER TABLE book RENAME TO work; ALTER TABLE author RENAME TO person; ALTER TABLE person RENAME name TO label",
            None,
            None,
        ),
        (
            "DELETE FROM book WHERE author = 1; ALTER TABLE book RENAME TO work",
            Some(("book", 1)),
            None,
        ),
        (
            "DROP TABLE book; CREATE TABLE tag (text); INSERT INTO tag VALUES ('a'), ('b'), ('c')",
            Some(("book", 3)),
            None,
        ),
        (
            "PRAGMA foreign_keys = OFF; DELETE FROM author WHERE id = 1; INSERT INTO author VALUES (3, 'Edsger')",
            Some(("author", 1)),
            Some(1),
        ),
    ] {
        let damage = damage_of(LIBRARY, script);
        let found: Vec<_> =
            damage.lost_rows.iter().map(|(table, rows)| (table.as_str(), *rows)).collect();
        assert_eq!(found, lost.as_slice(), "{script}");
        assert_eq!(damage.violations.first().map(|violation| violation.rows), orphans, "{script}");
    }
}

/// All findings in a short form.
fn findings(schema: &str, script: &str) -> String {
    let damage = damage_of(schema, script);
    let mut found = Vec::new();
    for (table, rows) in damage.lost_rows {
        found.push(format!("{rows} of {table}"));
    }
    for loss in damage.lost_values {
        found.push(format!("{} {:?} {}", loss.column, loss.change, loss.rows));
    }
    for object in damage.lost_objects {
        found.push(object.name.unwrap_or(object.definition));
    }
    for object in damage.broken_objects {
        found.push(format!("broken {}", object.name));
    }
    for counter in damage.lowered_counters {
        found.push(format!("counter {} to {}", counter.before, counter.after));
    }
    found.join("; ")
}

/// A script that rebuilds the table `t`.
fn rebuild(columns: &str, query: &str) -> String {
    format!(
        "CREATE TABLE new ({columns}); INSERT INTO new SELECT {query};
         DROP TABLE t; ALTER TABLE new RENAME TO t;"
    )
}

#[test]
fn values_are_followed_through_rebuilds_and_renames() {
    for key in ["INTEGER PRIMARY KEY", "TEXT PRIMARY KEY", ""] {
        let schema = format!("CREATE TABLE t (id {key}, a, b, unused);
             INSERT INTO t (id, a, b) VALUES (1, 'x', '01'), (2, '', ''), (3, 'y', '02'), (4, 'z', NULL);
             DELETE FROM t WHERE a = ''");
        let copy = |columns, query| rebuild(&format!("id {key}, {columns}"), query);
        for (script, expected) in [
            (&*copy("b, a", "id, b, a FROM t ORDER BY a DESC"), ""),
            (&copy("c, d", "id, b, a FROM t"), ""),
            (&copy("a, b", "id, a, NULL FROM t"), "b Emptied 2"),
            (&copy("b, a", "id, a, b FROM t"), "a Emptied 1; a Changed 2; b Changed 2"),
            (&copy("a, b INT", "id, a, b FROM t"), "b Converted 2"),
            (&copy("a, c", "id, a, nullif(b, '01') FROM t"), "b Dropped 2"),
            (&copy("a, b", "row_number() OVER (), a, b FROM t"), "id Changed 2"),
            (&copy("a, b", "id, a, b FROM t WHERE a > 'x'"), "1 of t"),
            ("ALTER TABLE t DROP b; ALTER TABLE t ADD c", "b Dropped 2"),
            ("ALTER TABLE t RENAME b TO c; ALTER TABLE t RENAME a TO b", ""),
            ("ALTER TABLE t RENAME id TO number; ALTER TABLE t RENAME TO u", ""),
            ("ALTER TABLE t RENAME TO u; UPDATE u SET b = NULL", "b Emptied 2"),
            ("ALTER TABLE t ADD c; UPDATE t SET c = upper(a), b = ifnull(b, '')", ""),
            ("DELETE FROM t WHERE a = 'x'; UPDATE t SET a = 'q'", "1 of t; a Changed 2"),
        ] {
            assert_eq!(findings(&schema, script), expected, "id {key}: {script}");
        }
    }
}

#[test]
fn a_constraint_is_lost_unless_it_has_an_equivalent() {
    let columns = "id INTEGER PRIMARY KEY AUTOINCREMENT, a NOT NULL UNIQUE COLLATE NOCASE,
        b DEFAULT 1 CHECK (b > 0) REFERENCES p ON DELETE CASCADE";
    let schema = format!(
        "CREATE TABLE p (id PRIMARY KEY); INSERT INTO p VALUES (7);
         CREATE TABLE t ({columns}); INSERT INTO t VALUES (1, 'x', 7)"
    );
    for (omitted, expected) in [
        ("AUTOINCREMENT", "AUTOINCREMENT"),
        ("NOT NULL", "a NOT NULL"),
        ("UNIQUE", "UNIQUE (a)"),
        ("COLLATE NOCASE", "a COLLATE NOCASE"),
        ("DEFAULT 1", "b DEFAULT 1"),
        ("CHECK (b > 0)", "CHECK (b > 0)"),
        ("ON DELETE CASCADE", "FOREIGN KEY (b) REFERENCES p ON DELETE CASCADE"),
    ] {
        assert_eq!(
            findings(&schema, &rebuild(&columns.replace(omitted, ""), "* FROM t")),
            expected
        );
    }
    let respelled = "`id` integer, name COLLATE nocase NOT NULL, c DEFAULT (1), PRIMARY KEY (id AUTOINCREMENT),
        CONSTRAINT positive CHECK([c]>0), FOREIGN KEY (c) REFERENCES P (id) ON UPDATE no action ON DELETE cascade";
    let script = rebuild(respelled, "* FROM t")
        + "CREATE UNIQUE INDEX once ON t (name); ALTER TABLE p RENAME TO parent";
    assert_eq!(findings(&schema, &script), "");
    assert_eq!(findings(&schema, "ALTER TABLE t ADD old; UPDATE t SET old = a, a = 1"), "");
    let used = schema + "; UPDATE sqlite_sequence SET seq = 9";
    assert_eq!(findings(&used, &rebuild(columns, "* FROM t")), "counter 9 to 1");
}

#[test]
fn lost_and_broken_objects_are_found() {
    let schema = "CREATE TABLE t (a, b); CREATE UNIQUE INDEX i ON t (lower(a)) WHERE b; CREATE TABLE log (a);
        CREATE TRIGGER audit AFTER INSERT ON t BEGIN INSERT INTO log VALUES (1); END;
        CREATE VIEW v AS SELECT a FROM log; CREATE TABLE p (id PRIMARY KEY); CREATE TABLE child (id REFERENCES p);
        CREATE TABLE note (body); CREATE VIRTUAL TABLE search USING fts5 (body, content=note);
        CREATE TABLE schema_migrations AS SELECT 1 AS version";
    for (script, expected) in [
        (&*rebuild("a, b", "* FROM t"), "i; audit"),
        ("ALTER TABLE t RENAME TO old; CREATE TABLE t (a, b)", "i; audit"),
        ("DROP INDEX i; CREATE INDEX i ON t (lower(a)) WHERE b", "i"),
        ("DROP INDEX i; CREATE UNIQUE INDEX j ON t (LOWER([a]))", ""),
        ("ALTER TABLE t RENAME a TO c; ALTER TABLE log RENAME TO events", ""),
        ("DROP VIEW v; DROP TABLE search", "v; search"),
        ("DROP TABLE log", "broken audit; broken v"),
        ("ALTER TABLE log ADD b", "broken audit"),
        ("CREATE VIEW w AS SELECT missing FROM t", "broken w"),
        ("CREATE TRIGGER idle AFTER UPDATE OF a, gone ON t BEGIN SELECT 1; END", "broken idle"),
        ("CREATE TRIGGER busy AFTER UPDATE OF a, [b] ON t BEGIN SELECT 1; END", ""),
        ("DROP TABLE p", "broken child"),
        ("ALTER TABLE note RENAME body TO text", "broken search"),
        ("UPDATE schema_migrations SET version = 2", ""),
        ("DELETE FROM schema_migrations", ""),
    ] {
        assert_eq!(findings(schema, script), expected, "{script}");
    }
    assert_eq!(findings("CREATE VIEW v AS SELECT * FROM missing", "CREATE TABLE t (a)"), "");
    let generated = "CREATE TABLE t (a, twice AS (a * 2))";
    assert!(findings(generated, "ALTER TABLE t DROP twice").starts_with("twice AS"));
    assert_eq!(findings(generated, "ALTER TABLE t RENAME twice TO double"), "");
}

#[test]
fn renumbering_the_content_breaks_a_search_index() {
    let reindex = "INSERT INTO search (search) VALUES ('rebuild')";
    let schema = format!(
        "CREATE TABLE t (a TEXT PRIMARY KEY); INSERT INTO t (rowid, a) VALUES (5, 'x');
         CREATE VIRTUAL TABLE search USING fts5 (a, content=t); {reindex}"
    );
    let script = rebuild("a TEXT PRIMARY KEY", "a FROM t");
    assert_eq!(findings(&schema, &script), "broken search");
    assert_eq!(findings(&schema, &(script + reindex)), "");
}
