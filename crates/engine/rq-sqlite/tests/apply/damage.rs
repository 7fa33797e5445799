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
    for (_, column) in damage.filled_with_name {
        found.push(format!("{column} has its name"));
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
        let schema = format!("CREATE TABLE t (id {key}, a, b);
             INSERT INTO t (id, a, b) VALUES (1, 'x', '01'), (2, '', ''), (3, 'y', '02'), (4, 'z', NULL);
             DELETE FROM t WHERE a = ''");
        let copy = |columns, query| rebuild(&format!("id {key}, {columns}"), query);
        for (script, expected) in [
            (&*copy("b, a", "id, b, a FROM t ORDER BY a DESC"), ""),
            (&copy("c, d", "id, b, a FROM t"), ""),
            (&copy("c, a, b", "id, NULL, a, b FROM t"), ""),
            (&copy("c, a, b", "*, NULL FROM t"), "a Emptied 1; a Changed 2; b Emptied 2"),
            (&copy("c, a", "* FROM t"), "a Emptied 1; a Changed 2; b Dropped 2"),
            (&copy("a, b, c", "*, 'c' FROM t"), "c has its name"),
            (&copy("a, b, c DEFAULT 'c'", "*, 'c' FROM t"), ""),
            (&copy("a, b", "id, a, NULL FROM t"), "b Emptied 2"),
            (&copy("b, a", "id, a, b FROM t"), "a Emptied 1; a Changed 2; b Changed 2"),
            (&copy("a, b INT", "id, a, b FROM t"), "b Converted 2; b (no type)"),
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
    assert_eq!(
        findings(&schema, "ALTER TABLE t ADD old; UPDATE t SET old = a, a = 1"),
        "a Converted 1"
    );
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
        ("DROP VIEW v; CREATE VIEW v AS SELECT a FROM log WHERE a", "v"),
        ("ALTER TABLE t RENAME a TO c; ALTER TABLE t RENAME TO u", ""),
        ("DROP VIEW v; CREATE TABLE v (a)", "v"),
        ("DROP VIEW v; CREATE VIEW v AS select [a] from LOG", ""),
        (
            "DROP TRIGGER audit; CREATE TRIGGER audit AFTER DELETE ON t BEGIN INSERT INTO log VALUES (1); END",
            "audit",
        ),
        (
            "DROP TRIGGER audit; CREATE TRIGGER other AFTER INSERT ON t FOR EACH ROW BEGIN INSERT INTO log VALUES (1); END",
            "",
        ),
        (
            "DROP TABLE search; CREATE VIRTUAL TABLE search USING fts5 (body, content=note, tokenize=porter)",
            "search",
        ),
        ("DROP INDEX i; CREATE UNIQUE INDEX i ON t (lower(a)) WHERE NOT b", "i"),
        ("DROP INDEX i; ALTER TABLE t DROP b", "b"),
        ("DROP VIEW v; DROP TABLE search", "v; search"),
        ("DROP TABLE log", "log; broken audit; broken v"),
        ("ALTER TABLE log ADD b", "broken audit"),
        ("CREATE VIEW w AS SELECT missing FROM t", "broken w"),
        ("CREATE TRIGGER idle AFTER UPDATE OF a, gone ON t BEGIN SELECT 1; END", "broken idle"),
        ("CREATE TRIGGER busy AFTER UPDATE OF a, [b] ON t BEGIN SELECT 1; END", ""),
        ("DROP TABLE p", "p; broken child"),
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

/// A table with every kind of clause.
const EVERY_CLAUSE: &str = "CREATE TABLE t (
    id INTEGER PRIMARY KEY ON CONFLICT FAIL AUTOINCREMENT,
    a VARCHAR(9) NOT NULL ON CONFLICT IGNORE DEFAULT 'x' COLLATE NOCASE,
    b DATETIME UNIQUE DEFAULT CURRENT_TIMESTAMP,
    c INT DEFAULT 0 CHECK (c <> 5) REFERENCES p (id) ON DELETE CASCADE DEFERRABLE INITIALLY DEFERRED,
    d REAL GENERATED ALWAYS AS (c * 2) STORED,
    e TEXT, spare BLOB,
    UNIQUE (a COLLATE RTRIM, c) ON CONFLICT REPLACE, UNIQUE (c, e DESC),
    CHECK (a IN ('x', 'y')), FOREIGN KEY (e) REFERENCES p (code) ON UPDATE SET NULL)";

/// The labels of what is lost if a part of an empty table's definition is replaced.
fn mutation(definition: &str, old: &str, new: &str) -> String {
    assert_eq!(definition.matches(old).count(), 1, "{old}");
    let parents = "CREATE TABLE p (id PRIMARY KEY, code UNIQUE); CREATE TABLE q (id PRIMARY KEY)";
    let damage = damage_of(
        &format!("{parents}; {definition}"),
        &format!("DROP TABLE t; {}", definition.replace(old, new)),
    );
    damage.lost_objects.iter().map(|object| object.part.label()).collect::<Vec<_>>().join(" ")
}

#[test]
fn each_clause_that_is_gone_or_different_is_a_finding() {
    for (clause, replacements, label) in [
        ("ON CONFLICT FAIL", &["", "ON CONFLICT REPLACE"][..], "primary-key"),
        ("AUTOINCREMENT", &[""], "autoincrement"),
        ("VARCHAR(9)", &["", "INT", "STRING"], "type"),
        ("DATETIME", &["TEXT", "BOOLEAN", "INTEGER"], "type"),
        ("NOT NULL ON CONFLICT IGNORE", &[""], "not-null clause"),
        ("ON CONFLICT IGNORE", &["", "ON CONFLICT REPLACE"], "clause"),
        ("DEFAULT 'x'", &["", "DEFAULT 'X'", "DEFAULT NULL"], "default"),
        (
            "CURRENT_TIMESTAMP",
            &["CURRENT_DATE", "'CURRENT_TIMESTAMP'", "\"CURRENT_TIMESTAMP\""],
            "default",
        ),
        ("COLLATE NOCASE", &["", "COLLATE RTRIM"], "collation"),
        ("e TEXT", &["e TEXT COLLATE NOCASE"], "collation"),
        ("UNIQUE DEFAULT", &["DEFAULT", "UNIQUE ON CONFLICT REPLACE DEFAULT"], "unique"),
        ("CHECK (c <> 5)", &["", "CHECK (c <> 6)"], "check"),
        ("'y'", &["'Y'", "'y', 'z'"], "check"),
        ("p (id)", &["q (id)", "p (code)"], "foreign-key"),
        ("ON DELETE CASCADE", &["", "ON DELETE SET NULL", "ON UPDATE CASCADE"], "foreign-key"),
        ("ON UPDATE SET NULL", &["", "ON UPDATE SET NULL ON DELETE CASCADE"], "foreign-key"),
        ("DEFERRABLE", &["NOT DEFERRABLE"], "foreign-key"),
        ("INITIALLY DEFERRED", &["", "INITIALLY IMMEDIATE"], "foreign-key"),
        (
            "GENERATED ALWAYS AS (c * 2) STORED",
            &["", "AS (c * 3) STORED", "AS (c * 2)"],
            "generated",
        ),
        ("spare BLOB", &["spare BLOB AS (1)"], "generated"),
        ("spare BLOB,", &[""], "column"),
        ("COLLATE RTRIM", &["", "COLLATE BINARY"], "unique"),
        ("ON CONFLICT REPLACE", &["", "ON CONFLICT IGNORE"], "unique"),
        ("(c, e DESC)", &["(c)", "(c, e)", "(e DESC, c)", "(c, e DESC, a)"], "unique"),
    ] {
        for replacement in replacements {
            assert_eq!(
                mutation(EVERY_CLAUSE, clause, replacement),
                label,
                "{clause} -> {replacement}"
            );
        }
    }
    let keyed = "CREATE TABLE t (id INTEGER PRIMARY KEY, a INT) STRICT";
    assert_eq!(mutation(keyed, "STRICT", ""), "strict");
    assert_eq!(mutation(keyed, "INTEGER", "INT"), "rowid");
    assert_eq!(mutation(keyed, "KEY", "KEY DESC"), "rowid");
    assert_eq!(mutation(keyed, "PRIMARY KEY, a INT", "UNIQUE, a INT PRIMARY KEY"), "primary-key");
    assert_eq!(mutation("CREATE TABLE t (id PRIMARY KEY)", ")", ") WITHOUT ROWID"), "rowid");
    assert_eq!(
        mutation(&format!("{keyed}, WITHOUT ROWID"), ", WITHOUT ROWID", ""),
        "without-rowid"
    );
}

#[test]
fn equivalent_clauses_and_additions_are_no_findings() {
    for (clause, replacement) in [
        ("VARCHAR(9)", "text"),
        ("c INT", "[c] BIGINT NULL"),
        ("DEFAULT 0", "DEFAULT ('0')"),
        ("DEFAULT 0", "DEFAULT false"),
        ("CURRENT_TIMESTAMP", "(current_timestamp)"),
        ("UNIQUE DEFAULT", "CONSTRAINT once UNIQUE ON CONFLICT ABORT DEFAULT"),
        ("(c <> 5)", "((t.\"c\" != 5))"),
        ("p (id)", "P MATCH SIMPLE ON UPDATE NO ACTION"),
        ("SET NULL", "SET NULL ON DELETE RESTRICT NOT DEFERRABLE INITIALLY IMMEDIATE"),
        ("GENERATED ALWAYS", ""),
        ("(c, e DESC)", "(c DESC, e COLLATE BINARY ASC)"),
        (
            "e TEXT",
            "added, e TEXT NOT NULL UNIQUE DEFAULT '' CHECK (e > '') COLLATE BINARY REFERENCES q",
        ),
    ] {
        assert_eq!(mutation(EVERY_CLAUSE, clause, replacement), "", "{clause} -> {replacement}");
    }
}

#[test]
fn a_constant_column_is_renamed_only_in_place() {
    let schema = "CREATE TABLE t (id INTEGER PRIMARY KEY, a, admin); INSERT INTO t VALUES (1, 5, 0), (2, 6, 0)";
    assert_eq!(findings(schema, "ALTER TABLE t RENAME admin TO root"), "");
    assert_eq!(
        findings(schema, "ALTER TABLE t DROP a; ALTER TABLE t RENAME admin TO root"),
        "a Dropped 2"
    );
    let script = rebuild("id INTEGER PRIMARY KEY, a, deleted", "id, a, 0 FROM t");
    assert_eq!(findings(schema, &script), "admin Dropped 2");
}
