//! What the undo of a migration gives back, and what it refuses.

use rq_history::{Note, NoteKind};

use super::{oracle::Subject as _, recorded::RecordedEngine};

const SCHEMA: &str = r#"
    CREATE TABLE users (id INTEGER PRIMARY KEY AUTOINCREMENT, name TEXT NOT NULL CHECK ("users".name <> "nobody"), phone TEXT, zip INT);
    CREATE TABLE posts (id INTEGER PRIMARY KEY, author REFERENCES users ON DELETE CASCADE, title DEFAULT 'untitled', size AS (1) STORED);
    CREATE TABLE tags (post NOT NULL, tag NOT NULL, note); CREATE UNIQUE INDEX tagged ON tags (post, tag);
    CREATE INDEX by_title ON posts (id) WHERE posts.id > 1;
    CREATE TABLE log (line, level); CREATE TABLE alembic_version (version_num PRIMARY KEY);
    CREATE VIEW lines AS SELECT 1 AS line; CREATE TRIGGER ignored INSTEAD OF INSERT ON lines BEGIN SELECT 1; END;
    CREATE TRIGGER greet AFTER INSERT ON users BEGIN SELECT new.name; END;
    INSERT INTO users VALUES (1, 'ada', '111', 10), (2, 'bob', '222', 20), (9, 'gone', NULL, NULL); DELETE FROM users WHERE id = 9;
    INSERT INTO posts VALUES (1, 1, 'first'), (2, 2, NULL); INSERT INTO tags (rowid, post, tag, note) VALUES (5, 1, 'a', 'x'), (7, 2, 'a', 'y');
    INSERT INTO log VALUES ('same', 1), ('same', 1), ('other', 2); INSERT INTO alembic_version VALUES ('one')"#;

fn engine() -> RecordedEngine {
    let mut engine = RecordedEngine::new();
    engine.write(SCHEMA);
    engine
}

/// The four statements of a rebuild.
fn rebuild(table: &str, columns: &str, values: &str) -> String {
    format!(
        "CREATE TABLE copied ({columns}); INSERT INTO copied SELECT {values} FROM {table}; \
         DROP TABLE {table}; ALTER TABLE copied RENAME TO {table}"
    )
}

/// A rebuild of `users` that does not cascade.
fn new_users(columns: &str, values: &str) -> String {
    format!(
        "PRAGMA foreign_keys = OFF; {}",
        rebuild("users", &format!("id INTEGER PRIMARY KEY, {columns}"), values)
    )
}

#[test]
#[expect(clippy::too_many_lines, reason = "a table of cases")]
fn every_kind_of_change_is_undone_and_redone() {
    let mut engine = engine();
    engine
        .write("CREATE VIRTUAL TABLE search USING fts5 (body); INSERT INTO search VALUES ('fox')");
    let before = engine.contents();
    for (sql, logs_rows) in [
        ("ALTER TABLE users ADD born INT CHECK (born > 0); UPDATE users SET born = id", false),
        ("ALTER TABLE posts ADD twice AS (id * 2)", false),
        ("ALTER TABLE posts DROP size", false),
        ("ALTER TABLE users ALTER phone TO phone INTEGER DEFAULT 0", true),
        ("ALTER TABLE users RENAME TO \"a \"\"b' c\"", false),
        ("ALTER TABLE users RENAME id TO ID", false),
        (
            "ALTER TABLE tags RENAME post TO t; ALTER TABLE tags RENAME tag TO post; ALTER TABLE tags RENAME t TO tag",
            false,
        ),
        (
            "ALTER TABLE users RENAME TO t; ALTER TABLE posts RENAME TO users; ALTER TABLE t RENAME TO posts",
            false,
        ),
        (
            "ALTER TABLE users ALTER phone SET NOT NULL; ALTER TABLE users ALTER name DROP NOT NULL",
            false,
        ),
        ("ALTER TABLE users ADD CONSTRAINT positive CHECK (zip > 0)", false),
        ("ALTER TABLE search RENAME TO searched", false),
        (
            "CREATE INDEX by_zip ON users (zip); DROP INDEX tagged; DROP TRIGGER greet; PRAGMA user_version = -3",
            false,
        ),
        ("DROP VIEW lines; CREATE TABLE lines AS SELECT * FROM log", false),
        ("ALTER TABLE users ADD x; CREATE VIEW broken AS SELECT * FROM nowhere", false),
        (&new_users("zip INT, mobile TEXT, name TEXT", "id, zip, phone, name"), false),
        (
            "ALTER TABLE posts DROP title; ALTER TABLE posts DROP author; ALTER TABLE log DROP level",
            true,
        ),
        ("ALTER TABLE users DROP phone; ALTER TABLE users ADD phone DEFAULT '111'", true),
        ("DELETE FROM posts; UPDATE users SET id = id + 5; ALTER TABLE users DROP phone", true),
        ("ALTER TABLE users DROP phone; DROP TABLE users; CREATE VIEW users AS SELECT 1", true),
        (
            "SAVEPOINT s; ALTER TABLE users DROP zip; ROLLBACK TO s; RELEASE s; ALTER TABLE users DROP phone",
            true,
        ),
        (
            "CREATE TEMP TABLE t AS SELECT * FROM users; DROP TABLE users; CREATE TABLE users AS SELECT id FROM t",
            true,
        ),
        (
            "ALTER TABLE users RENAME TO old; CREATE TABLE users (id INTEGER PRIMARY KEY); INSERT INTO users SELECT id FROM old; DROP TABLE old",
            true,
        ),
        (&rebuild("users", "id TEXT PRIMARY KEY, name", "id, phone"), true),
        (&rebuild("tags", "post, tag, PRIMARY KEY (tag, post)", "post, tag"), true),
        (&rebuild("log", "line", "DISTINCT line"), true),
    ] {
        let id = engine.write(&format!("{sql}; UPDATE alembic_version SET version_num = 'two'"));
        let after = engine.contents();
        let undone = engine.undo(&id);
        assert_eq!(engine.contents(), before, "{sql}: {undone:?}");
        assert_eq!(engine.logged_bytes > 20, logs_rows, "{sql}: {} bytes", engine.logged_bytes);
        assert!(
            !undone.text.contains("copied") && undone.text.contains(r#""warnings":[]"#),
            "{sql}: {undone:?}"
        );
        assert!(engine.undo(&id).text.contains("already undone"));
        let redone = engine.undo(&undone.id.unwrap());
        assert_eq!(engine.contents(), after, "{sql}: {redone:?}");
        let again = engine.undo(&id);
        assert_eq!(engine.contents(), before, "{sql}: {again:?}");
        let hidden = "SELECT (SELECT group_concat(rowid) FROM tags) || ' ' || seq || ' ' || body FROM sqlite_sequence, search('fox')";
        assert_eq!(engine.texts(hidden), ["5,7 9 fox"], "{sql}");
        assert_eq!(engine.texts("PRAGMA integrity_check"), ["ok"], "{sql}");
    }
}

/// Checks the report of an undo after a later write, and its advice. `M` and `L` stand for the IDs.
#[track_caller]
fn check(migration: &str, later: &str, words: &str, advice: &[&str]) -> RecordedEngine {
    let mut engine = engine();
    let (migration, later) = (engine.write(migration), engine.write(later));
    let result = engine.undo(&migration);
    let with_letters =
        |text: &String| text.replace(&migration, "M").replace(&later, "L").trim().to_owned();
    assert!(with_letters(&result.text).contains(words), "{result:?}");
    assert_eq!(result.advice.iter().map(with_letters).collect::<Vec<_>>(), advice, "{result:?}");
    engine
}

const DONE: &str = r#""outcome":"done""#;
const COPY: &str = "M --table users --as users_lost";

#[test]
fn later_changes_to_additions_are_conflicts_that_can_be_set_aside() {
    let insert = "INSERT INTO users (name) VALUES ('eve')";
    check("ALTER TABLE users ADD paid BOOLEAN DEFAULT false", insert, DONE, &[]);
    let stamped = new_users("name, phone, zip, at DEFAULT CURRENT_TIMESTAMP", "*, NULL");
    check(&stamped, insert, "write L later changed users.at", &["M --set-aside"]);
    check("CREATE TABLE t AS SELECT 1", "DELETE FROM t", "the table t", &["M --set-aside"]);
    let filled = "ALTER TABLE users ADD x; UPDATE users SET x = name";
    let mut engine =
        check(filled, "UPDATE users SET x = NULL WHERE id = 1", "users.x", &["M --set-aside"]);
    assert!(engine.undo("2.1 --skip-conflicts").id.is_none());
    assert!(engine.undo("2.1 --set-aside").text.contains("users_set_aside"));
    assert_eq!(engine.texts("SELECT id || quote(x) FROM users_set_aside"), ["1NULL", "2'bob'"]);
}

#[test]
fn later_rows_must_fit_the_old_definition() {
    let loose = new_users("name, phone, zip", "*");
    for (later, words) in [
        (
            "INSERT INTO users (id) VALUES (3)",
            "row 3 of users does not fit the old definition after write L: NOT NULL",
        ),
        ("UPDATE users SET name = 'nobody'", "CHECK"),
        ("INSERT INTO users VALUES (3, 'eve', NULL, '007')", "the old type of zip would change"),
        (
            "INSERT INTO users VALUES (3, 'eve', NULL, '7')",
            "greet comes back, but has missed the later write L",
        ),
    ] {
        check(&loose, later, words, &[]);
    }
    let mut engine = check(
        &new_users("phone, zip", "id, phone, zip"),
        "INSERT INTO users (id) VALUES (3)",
        "--fill users.name=VALUE",
        &["M --fill users.name=", COPY],
    );
    let added = engine.write("ALTER TABLE users ADD name");
    engine.write("UPDATE users SET name = 'eve' WHERE id = 3");
    engine.undo(&format!("2.1 {added}"));
    assert_eq!(engine.texts("SELECT name FROM users"), ["ada", "bob", "eve"]);
    let unlinked = rebuild("posts", "id INTEGER PRIMARY KEY, author, title", "id, author, title");
    check(&unlinked, "DELETE FROM users", "missing row of users", &[]);
    let mut engine = check(
        "DROP INDEX tagged",
        "INSERT INTO tags VALUES (1, 'a', 'z')",
        "after write L: UNIQUE",
        &[],
    );
    engine.write("UPDATE tags SET tag = 'b' WHERE note = 'z'");
    assert!(engine.undo("2.1").id.is_some());
}

#[test]
fn the_rules_for_rows_apply_to_net_changes() {
    let emptied = new_users("name, phone, zip", "id, name, NULL, zip");
    let skip = "M --skip-conflicts";
    check(&emptied, "UPDATE users SET name = 'eve'; DELETE FROM users WHERE id = 2", DONE, &[]);
    check(
        &emptied,
        "UPDATE users SET phone = '3' WHERE id = 1",
        "later set phone (now '3')",
        &[skip, COPY],
    );
    let mut engine = check(
        "ALTER TABLE users DROP phone",
        "REPLACE INTO users VALUES (2, 'eve', 0)",
        "replaced 1 row",
        &[],
    );
    assert_eq!(engine.texts("SELECT quote(phone) FROM users"), ["'111'", "NULL"]);
    let copy = "M --table posts --as posts_lost";
    let reuse = "DELETE FROM users WHERE id = 2; INSERT INTO users (id, name) VALUES (2, 'eve')";
    check("ALTER TABLE posts DROP author", reuse, "row's parent", &[skip, copy]);
    let saved = "CREATE TABLE t AS SELECT id, author, title FROM posts; DELETE FROM posts; INSERT INTO posts SELECT * FROM t";
    check(saved, "UPDATE posts SET title = 'later'", DONE, &[]);
    let converted = new_users("name, phone, zip", "id, name, phone, zip * 100");
    check(
        &converted,
        "INSERT INTO users (name, zip) VALUES ('eve', 300)",
        "converted the values of users.zip",
        &[],
    );
    let mut engine = self::engine();
    let id = engine.write(&converted);
    engine.write("INSERT INTO users (name) VALUES ('eve')");
    assert!(!engine.undo(&id).text.contains("converted"));
    let renamed = new_users("name, mobile, zip", "*");
    let mut engine = check(
        &renamed,
        "UPDATE users SET mobile = '3' WHERE id = 1",
        "renamed column mobile to phone",
        &[],
    );
    assert_eq!(engine.texts("SELECT phone FROM users"), ["3", "222"]);
}

#[test]
fn rows_without_a_common_key_tolerate_no_later_change() {
    let unmatched = "cannot be matched";
    check(&rebuild("log", "line, level", "*"), "INSERT INTO log VALUES (1, 1)", unmatched, &[]);
    for id in ["3 - id", "id + 1"] {
        let renumbered = new_users("name, phone, zip", &format!("{id}, name, NULL, zip * 2"));
        check(&renumbered, "INSERT INTO posts (author) VALUES (2)", unmatched, &[COPY]);
        check(&renumbered, "UPDATE posts SET title = 'other'", DONE, &[]);
    }
    let joined = rebuild("tags", "post NOT NULL, tag NOT NULL", "post, tag")
        + "; CREATE UNIQUE INDEX tagged ON tags (post, tag)";
    check(&joined, "INSERT INTO tags VALUES (1, 'b')", DONE, &[]);
}

#[test]
fn later_changes_of_the_schema_come_first_if_they_depend_on_the_migration() {
    check(
        "ALTER TABLE users ADD x",
        "CREATE VIEW v AS SELECT x FROM users",
        "first or together: L",
        &["M L"],
    );
    check(
        "DROP INDEX tagged",
        "ALTER TABLE tags RENAME tag TO label",
        "first or together: L",
        &["M L"],
    );
    check("ALTER TABLE users DROP phone", "CREATE INDEX by_line ON log (line); ANALYZE", DONE, &[]);
    check(
        "DELETE FROM posts; CREATE VIRTUAL TABLE search USING fts5 (a)",
        "DELETE FROM log",
        "virtual table",
        &["M --table posts", "M --table posts --as posts_lost"],
    );
    assert!(engine().undo("--min-rows 1").text.contains("named by their IDs"));
}

#[test]
fn the_statements_of_a_rebuild_are_undone_only_together() {
    let mut engine = engine();
    let before = engine.contents();
    let script = rebuild("users", "id INTEGER PRIMARY KEY, name, zip", "id, name, NULL")
        + "; CREATE INDEX by_name ON users (name); UPDATE alembic_version SET version_num = 'two'";
    let ids: Vec<_> = script
        .split("; ")
        .map(|sql| engine.write(&format!("PRAGMA foreign_keys = ON; {sql}")))
        .collect();
    for id in &ids[..4] {
        let result = engine.undo(id);
        assert!(result.text.contains("a part of a completed rebuild"), "{result:?}");
        assert_eq!(result.advice[0].trim(), ids.join(" "), "{result:?}");
    }
    assert!(
        engine.undo(&format!("{} --dry-run", ids[4])).text.contains(&format!("\"{}\"]", ids[5]))
    );
    let listed = engine.list_migrations(2).writes;
    let lost = [
        "2 values of users.phone",
        "2 values of users.zip",
        "2 rows of posts",
        r#"CHECK ("users".name <> "nobody") of users"#,
        "the old definition (name TEXT) in users",
        "name NOT NULL of users",
        "the old definition (zip INT) in users",
        "AUTOINCREMENT of users",
        "trigger greet",
    ];
    assert_eq!((listed[0].lost.as_deref(), listed[1].migration.len()), (Some(&[][..]), 4));
    assert_eq!(listed[1].lost.as_deref().unwrap(), lost);
    engine.undo(&ids.join(" "));
    assert_eq!(engine.contents(), before);
}

#[test]
fn lost_values_come_back_into_todays_schema_or_into_a_copy() {
    let mut engine = engine();
    let script = rebuild(
        "users",
        "id INTEGER PRIMARY KEY, name, zip, extra",
        "id, name, nullif(zip, 10), 'new'",
    );
    let id = engine
        .write(&format!("{script}; DROP TABLE tags; ALTER TABLE log ADD x; UPDATE log SET x = 1"));
    engine.write("UPDATE users SET name = 'eve' WHERE id = 1; ALTER TABLE users ADD phone");
    engine.undo(&format!("{id} --table users --as saved"));
    assert_eq!(
        engine.texts("SELECT concat_ws(' ', id, phone, zip, lost_columns) FROM saved"),
        ["1 111 10 phone,zip", "2 222 20 phone"]
    );
    assert_eq!(
        engine.undo(&format!("{id} --table posts --as saved")).advice,
        [format!("{id} --table posts --as saved_2")]
    );
    let result = engine.undo(&format!("{id} --table users --table posts --table tags --table log"));
    assert_eq!(
        engine.texts("SELECT concat_ws(' ', name, zip, extra, phone) FROM users"),
        ["eve 10 new 111", "bob 20 new 222"],
        "{result:?}"
    );
    assert_eq!(engine.texts("SELECT count(*) || ' ' || count(x) FROM posts, tags, log"), ["12 0"]);

    let deleted = engine.write("DELETE FROM posts WHERE id = 2");
    engine.write("INSERT INTO posts (author) VALUES (1)");
    let advice = engine.undo(&deleted).advice;
    engine.undo(&advice[0]);
    assert_eq!(
        engine.texts("SELECT id || author || lost_columns FROM posts_lost"),
        ["22id,author,title"]
    );
}

#[test]
fn a_record_without_definitions_is_undone_only_by_table() {
    let mut engine = engine();
    let id = engine.write(
        &(rebuild("users", "id INTEGER PRIMARY KEY", "id") + "; DELETE FROM alembic_version"),
    );
    engine.writes.last_mut().unwrap().schema_events.clear();
    let advice = engine.undo(&id).advice;
    let expected = ["posts", "posts --as posts_lost", "users --as users_lost"];
    assert_eq!(advice, expected.map(|options| format!("{id} --table {options}")));
}

#[test]
fn the_only_assigned_column_is_never_kept() {
    let mut engine = engine();
    engine.write("CREATE TRIGGER touch AFTER UPDATE ON users BEGIN UPDATE users SET phone = phone + 1 WHERE id = new.id; END");
    let id = engine.write("UPDATE users SET zip = 0");
    engine.write("UPDATE users SET zip = 9 WHERE id = 1");
    assert_eq!(engine.undo(&id).advice[0], format!("{id} --keep-column phone --skip-conflicts"));
}

#[test]
fn a_plan_and_its_undo_have_the_same_limits() {
    for (memory_bytes, entry_bytes, words) in
        [(1 << 20, 1 << 30, "half of the leader's memory"), (1 << 30, 1 << 20, "limit of 1 MiB")]
    {
        for sql in ["DELETE FROM posts", "ALTER TABLE posts DROP title"] {
            let mut engine = engine();
            engine.write("WITH n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 600) INSERT INTO posts (title) SELECT zeroblob(2000) FROM n");
            let id = engine.write(sql);
            let limits = std::mem::replace(
                &mut engine.limits,
                rq_undo::plan::UndoLimits { memory_bytes, entry_bytes },
            );
            for options in ["--dry-run", "", "--table posts --as saved"] {
                let result = engine.undo(&format!("{id} {options}"));
                assert!(
                    result.text.contains(words) && result.advice.is_empty(),
                    "{sql} {options}: {result:?}"
                );
            }
            engine.limits = limits;
            assert!(engine.undo(&id).id.is_some());
        }
    }
}

#[test]
fn values_that_prove_nothing_match_no_column_and_no_row() {
    let mut engine = engine();
    engine.write("UPDATE users SET zip = 0");
    let id = engine
        .write("ALTER TABLE users DROP zip; ALTER TABLE users ADD paid; UPDATE users SET paid = 0");
    engine.write("UPDATE users SET paid = 1");
    assert!(engine.undo(&id).text.contains("users.paid, which the migration added"));
    let converted = new_users("name", "3 - id, upper(name)");
    check(
        &converted,
        "DELETE FROM users WHERE name = 'ADA'",
        "later deleted the row",
        &["M --skip-conflicts", COPY],
    );
}

#[test]
fn a_conversion_is_reported_where_it_stays() {
    let converted = "ALTER TABLE posts RENAME title TO caps; UPDATE posts SET caps = upper(caps)";
    check(converted, "UPDATE posts SET caps = 'LATER' WHERE id = 2", "converted the values", &[]);
    let mut engine = engine();
    let id = engine.write(&new_users("name, phone, zip TEXT", "*"));
    assert!(engine.undo(&format!("{id} --table users")).text.contains("nothing_to_undo"));
}

#[test]
fn no_advice_leaves_the_journal_wrong() {
    let [first, second] = [("ALTER TABLE users DROP zip", 2), ("CREATE TABLE t (x)", 3)]
        .map(|(sql, version)| format!("{sql}; UPDATE alembic_version SET version_num = {version}"));
    check(&first, &second, "write L later changed the journal", &["M L", COPY]);
}

#[test]
fn fill_gives_a_value_only_to_later_rows() {
    for (columns, options) in [
        ("id INTEGER PRIMARY KEY", "STRICT"),
        ("id INT PRIMARY KEY", "WITHOUT ROWID"),
        ("id, twice AS (id * 2)", ""),
    ] {
        let mut engine = engine();
        engine.write(&format!(
            "CREATE TABLE t ({columns}, hash TEXT NOT NULL, level REAL NOT NULL, note ANY) {options};
             CREATE VIEW ids AS SELECT id FROM t"
        ));
        let inserted = engine.write("INSERT INTO t VALUES (1, 'h', 1, NULL)");
        let id = engine
            .write("ALTER TABLE t DROP hash; ALTER TABLE t DROP level; ALTER TABLE t DROP note");
        engine.write("INSERT INTO t VALUES (2)");
        let migrated = engine.contents();
        assert_eq!(engine.undo(&id).advice[0], format!("{id} --fill t.hash= --fill t.level=0"));
        let fill = format!("{id} --fill T.Hash=007 --fill t.level=-2 --fill t.note='it''s'");
        let rows = "SELECT concat_ws(' ', hash, level, note) FROM t";
        let undone = engine.undo(&fill);
        assert!(undone.id.is_some(), "{undone:?}");
        assert_eq!(engine.texts(rows), ["h 1.0", "007 -2.0 it's"]);
        let redone = engine.undo(&undone.id.unwrap());
        assert_eq!(engine.contents(), migrated, "{redone:?}");
        let again = engine.undo(&fill);
        assert_eq!(engine.texts(rows), ["h 1.0", "007 -2.0 it's"], "{again:?}");
        let earlier = engine.undo(&inserted);
        assert_eq!(engine.texts(rows), ["007 -2.0 it's"], "{earlier:?}");
    }
}

#[test]
fn a_wrong_fill_changes_nothing() {
    let mut engine = engine();
    engine.write("CREATE TABLE t (id INTEGER PRIMARY KEY, owner INT NOT NULL CHECK (owner > 0) REFERENCES users); INSERT INTO t VALUES (1, 1)");
    let id = engine.write("ALTER TABLE t DROP owner");
    let later = engine.write("INSERT INTO t VALUES (2)");
    let migrated = engine.contents();
    for (fill, words) in [
        ("t.id=1", "the dropped columns are: t.owner"),
        ("t.owner=random()", "must be a constant"),
        ("t.owner='1';DROP", "must be a constant"),
        ("t.owner=NULL", "NOT NULL"),
        ("t.owner=0", "CHECK"),
        ("t.owner=7", "missing row of users"),
        ("t.owner=1 --fill t.OWNER=2", "filled twice"),
    ] {
        let result = engine.undo(&format!("{id} --fill {fill}"));
        assert!(result.text.contains(words), "{fill}: {result:?}");
        assert_eq!(engine.contents(), migrated);
    }
    assert!(engine.undo(&format!("{later} --fill t.owner=2")).text.contains("are: none"));
    let result = engine.undo(&format!("{id} --fill t.owner=2"));
    assert_eq!(engine.texts("SELECT id || owner FROM t"), ["11", "22"], "{result:?}");
}

#[test]
fn a_table_that_was_renamed_by_copying_keeps_its_later_writes() {
    let script = "CREATE TABLE notes (id INTEGER PRIMARY KEY, author, title, size); INSERT INTO notes SELECT * FROM posts; DROP TABLE posts";
    let rows = "SELECT id || ifnull(title, '') FROM posts";
    for statements in [vec![script], script.split("; ").collect()] {
        let mut engine = engine();
        let ids: Vec<_> = statements.iter().map(|sql| engine.write(sql)).collect();
        let ids = ids.join(" ");
        engine.write("DELETE FROM notes WHERE id = 2; UPDATE notes SET title = 'later'; INSERT INTO notes (id) VALUES (3)");
        let migrated = engine.contents();
        for (options, expected) in [
            ("", ["1later", "3"]),
            ("--set-aside", ["1later", "3"]),
            ("--table posts", ["1first", "2"]),
        ] {
            let undone = engine.undo(&format!("{ids} {options}"));
            assert!(undone.id.is_some(), "{options}: {undone:?}");
            assert_eq!(engine.texts(rows), expected, "{undone:?}");
            let redone = engine.undo(&undone.id.unwrap());
            assert_eq!(engine.contents(), migrated, "{redone:?}");
        }
    }
}

#[test]
fn setting_aside_warns_if_deleted_data_may_come_back() {
    let table = "CREATE TABLE phones AS SELECT id, phone FROM users";
    let moved = format!("{table}; ALTER TABLE users DROP phone");
    for (migration, later, warns) in [
        (&*moved, "DELETE FROM phones", true),
        (&moved, "INSERT INTO phones VALUES (3, 3)", false),
        (table, "DELETE FROM phones", false),
        ("CREATE TABLE t AS SELECT * FROM log; DROP TABLE log", "UPDATE t SET line = ''", true),
        (
            "ALTER TABLE users ADD x; UPDATE users SET x = phone, phone = NULL",
            "UPDATE users SET x = NULL",
            true,
        ),
    ] {
        let mut engine = engine();
        let id = engine.write(migration);
        engine.write(later);
        let result = engine.undo(&format!("{id} --set-aside"));
        assert!(result.id.is_some(), "{result:?}");
        assert_eq!(result.text.contains("old values come back"), warns, "{migration}: {result:?}");
    }
}

#[test]
fn a_table_that_was_created_again_joins_no_migrations() {
    let mut engine = engine();
    for sql in ["DROP TABLE log", "CREATE TABLE log (line)", "INSERT INTO log VALUES (1)"] {
        engine.write(sql);
    }
    let id =
        engine.write(&format!("ALTER TABLE users DROP phone; {}", rebuild("log", "line", "*")));
    let listed = engine.list_migrations(1).writes.remove(0);
    assert_eq!(listed.migration, []);
    assert_eq!(listed.lost.unwrap(), ["2 values of users.phone"]);
    assert!(engine.undo(&id).id.is_some());
}

#[test]
fn the_list_of_migrations_mentions_the_commits_of_mounts_in_its_range() {
    let mut engine = engine();
    engine.write("DELETE FROM log");
    let note = Note { kind: NoteKind::Mount.into(), ..Note::default() };
    engine.writes.last_mut().unwrap().notes.push(note);
    assert!(engine.list_migrations(1).warnings[0].contains("commits on a mount"));
    engine.write("DROP TABLE log");
    assert!(engine.list_migrations(1).warnings.is_empty());
}
