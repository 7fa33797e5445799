//! Which rows count as lost after a migration.

use std::fs;

use rq_sqlite::{Comparison, Damage};
use rusqlite::Connection;

use crate::harness::Engine;

const LIBRARY: &str = "PRAGMA foreign_keys = OFF; CREATE TABLE author (id INTEGER PRIMARY KEY, name);
        CREATE TABLE book (author REFERENCES author ON DELETE CASCADE); INSERT INTO author VALUES (1, 'Ada'), (2, 'Grace');
        INSERT INTO book (rowid, author) VALUES (5, 1), (7, 2), (9, 99);
        CREATE TABLE version (name PRIMARY KEY); INSERT INTO version VALUES ('a');
        CREATE TABLE fan (idol REFERENCES author ON DELETE SET NULL); INSERT INTO fan VALUES (2)";

/// Runs a migration on a copy of [`LIBRARY`], and compares the two databases.
fn damage_of(script: &str) -> Damage {
    // The first use of SQLite in this process must be an engine's.
    drop(Engine::new());
    let directory = tempfile::tempdir().unwrap();
    let [before, after] = ["before", "after"].map(|name| directory.path().join(name));
    Connection::open(&before).unwrap().execute_batch(LIBRARY).unwrap();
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
        let damage = damage_of(script);
        let found: Vec<_> =
            damage.lost_rows.iter().map(|(table, rows)| (table.as_str(), *rows)).collect();
        assert_eq!(found, lost.as_slice(), "{script}");
        assert_eq!(damage.violations.first().map(|violation| violation.rows), orphans, "{script}");
    }
}
