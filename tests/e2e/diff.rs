//! `rqctl diff`: what it counts and prints, and that its script turns one database into the other.

use std::fs;

use rq_tests::{Node, Random, wait_until};
use rusqlite::Connection;
use serde_json::{Value, json};

use crate::desk::{Desk, after};

const DEFINITIONS: [&str; 8] = [
    "TABLE @ (a INTEGER PRIMARY KEY AUTOINCREMENT, b, c REAL)",
    "TABLE @ (a PRIMARY KEY, b UNIQUE ON CONFLICT REPLACE, c TEXT COLLATE NOCASE)",
    "TABLE @ (a, b TEXT, c, PRIMARY KEY (b COLLATE NOCASE DESC, a)) WITHOUT ROWID",
    "TABLE @ (a, b COLLATE RTRIM, c NUMERIC, rowid)",
    "TABLE @ (a TEXT NOT NULL PRIMARY KEY, g AS (hex(b)) UNIQUE, b, c)",
    "TABLE @ (c NOT NULL PRIMARY KEY, a, b REFERENCES t0 ON DELETE CASCADE)",
    "VIRTUAL TABLE @ USING fts5 (a, b, c)",
    "VIRTUAL TABLE @ USING rtree (a, b, c)",
];

#[rustfmt::skip]
const VALUES: [&str; 16] = [
    "NULL", "1", "2", "3", "1.0", "0.1", "'1'", "'a'", "'A'", "'a '", "x'61'", "9007199254740993", "9007199254740992.0",
    "CAST(x'ff00' AS TEXT)", "'it''s;' || char(13, 10)", "''",
];

fn open(desk: &Desk, file: &str) -> Connection {
    let connection = Connection::open(desk.path(file)).unwrap();
    connection.execute_batch("PRAGMA foreign_keys = OFF; PRAGMA synchronous = OFF").unwrap();
    connection
}

/// Creates the files `a` and `b`.
fn pair(desk: &Desk, first: &str, change: &str) {
    fs::write(desk.path("a"), "").unwrap();
    open(desk, "a").execute_batch(first).unwrap();
    fs::copy(desk.path("a"), desk.path("b")).unwrap();
    open(desk, "b").execute_batch(change).unwrap();
}

fn mutate(connection: &Connection, random: &mut Random, count: usize) {
    for _ in 0..count {
        let [a, b, c] = [(); 3].map(|()| *random.pick(&VALUES));
        let column = random.pick(&["a", "b", "c"]);
        let sql = match random.below(60) {
            0 => "DROP TABLE @".to_owned(),
            1 => "ALTER TABLE @ ADD extra DEFAULT 7".to_owned(),
            2 => format!(
                "DROP INDEX IF EXISTS i@; CREATE UNIQUE INDEX i@ ON @ ({column}) WHERE c > 1"
            ),
            3 => format!("DROP VIEW IF EXISTS v; CREATE VIEW v AS SELECT {a} -- comment"),
            4 => "PRAGMA user_version = 5".to_owned(),
            5..8 => format!(
                "CREATE TRIGGER {column}@ AFTER {} ON @ BEGIN INSERT INTO log VALUES (1); END",
                random.pick(&["INSERT", "UPDATE", "DELETE"])
            ),
            8..16 => format!("CREATE {}", random.pick(&DEFINITIONS)),
            16..20 => format!("DELETE FROM @ WHERE {column} IS {a}"),
            20..35 => format!("UPDATE OR IGNORE @ SET {column} = {a} WHERE b > {b}"),
            _ => format!("REPLACE INTO @ (a, b, c) VALUES ({a}, {b}, {c})"),
        };
        // Many random statements are invalid for their table.
        drop(connection.execute_batch(&sql.replace('@', &format!("t{}", random.below(4)))));
    }
}

/// The schema and all values with their types, read without the code under test.
fn contents(desk: &Desk, file: &str) -> Vec<String> {
    let connection = open(desk, file);
    let texts = |sql: &str| -> Vec<String> {
        connection
            .prepare(sql)
            .unwrap()
            .query_map([], |row| row.get(0))
            .unwrap()
            .map(Result::unwrap)
            .collect()
    };
    let mut contents = texts(
        "SELECT sql FROM sqlite_schema WHERE name NOT LIKE 'sqlite%' UNION SELECT user_version || '' FROM pragma_user_version",
    );
    for query in texts(
        "SELECT printf('SELECT %Q || %s FROM %s ORDER BY 1', t.name, group_concat(printf('typeof(%s) || hex(%s)', c.name, c.name), '||'), t.name)
         FROM pragma_table_list t, pragma_table_info(t.name) c
         WHERE t.type IN ('table', 'virtual') AND t.name NOT LIKE 'sqlite%' GROUP BY t.name",
    ) {
        contents.extend(texts(&query));
    }
    contents
}

#[test]
fn for_random_pairs_the_script_turns_the_first_into_the_second() {
    let ((mut random, seed), node, mut desk) =
        (Random::from_environment(77), Node::start(), Desk::new());
    desk.connect(&node);
    for round in 0..60 {
        pair(&desk, "CREATE TABLE log (event)", "");
        mutate(&open(&desk, "a"), &mut random, 200);
        fs::copy(desk.path("a"), desk.path("b")).unwrap();
        mutate(&open(&desk, "b"), &mut random, round);
        let script = desk.ok("rqctl diff a b --sql --quiet | tee script.sql");
        let case = format!("RQ_SEED={seed}, round {round}: {script}");
        if round % 10 == 9 {
            assert_eq!(node.post("/boot", fs::read(desk.path("a")).unwrap()).status, 200);
            desk.ok("rqctl load script.sql && rqctl diff b --exit-code");
        }
        open(&desk, "a").execute_batch(&script).expect(&case);
        assert_eq!(contents(&desk, "a"), contents(&desk, "b"), "{case}");
    }
}

#[test]
fn the_script_fails_whole_even_if_its_errors_are_ignored() {
    let desk = Desk::new();
    for later in [
        "UPDATE t SET b = 'X' WHERE id = 2",
        "UPDATE t SET a = 1.0 WHERE id = 1",
        "DELETE FROM t WHERE id = 2",
        "INSERT INTO t (id) VALUES (3)",
        "INSERT INTO gone VALUES (1)",
        "ALTER TABLE t ADD c",
        "CREATE TRIGGER late AFTER UPDATE ON t BEGIN SELECT 1; END",
    ] {
        pair(
            &desk,
            "CREATE TABLE t (id INTEGER PRIMARY KEY, a, b COLLATE NOCASE); INSERT INTO t VALUES (1, 1, 'x'), (2, 1, 'x'); CREATE TABLE gone (a)",
            "UPDATE t SET id = 3 WHERE id = 1; UPDATE t SET a = 5; DROP TABLE gone",
        );
        let (script, connection) = (desk.ok("rqctl diff a b --sql --quiet"), open(&desk, "a"));
        connection.execute_batch(later).unwrap();
        let before = contents(&desk, "a");
        let errors: Vec<_> = rq_sql::split::statements(&script)
            .filter_map(|span| connection.execute_batch(span.text).err())
            .collect();
        assert!(
            format!("{errors:?}").contains("changed since the comparison"),
            "{later}: {errors:?}"
        );
        assert_eq!(contents(&desk, "a"), before, "{later}");
    }
}

#[test]
fn types_and_bytes_decide_and_virtual_tables_are_compared_or_named() {
    let desk = Desk::new();
    for encoding in ["UTF-8", "UTF-16le"] {
        pair(&desk,
            &format!("PRAGMA encoding = '{encoding}'; CREATE TABLE t (k TEXT PRIMARY KEY, v COLLATE NOCASE);
                INSERT INTO t VALUES ('a', 1), ('b', 1), ('c', 'word'), ('d', 1), ('Ā', 1);
                CREATE VIRTUAL TABLE own USING fts5 (v); CREATE VIRTUAL TABLE search USING fts5 (v, content=t)"),
            "UPDATE t SET v = CASE k WHEN 'a' THEN 1.0 WHEN 'b' THEN '1' ELSE 'WORD' END WHERE k < 'd' AND k >= 'a';
             DELETE FROM t WHERE k = 'Ā'; INSERT INTO own VALUES (char(27) || '[2J'); CREATE INDEX i ON t (v);
             INSERT INTO search (rowid, v) VALUES (3, 'WORD')");
        let report: Value =
            serde_json::from_str(&desk.expect("rqctl diff a b --rows -o json --exit-code", 13, ""))
                .unwrap();
        assert_eq!(report["tables"]["t"], json!({ "inserted": 0, "updated": 3, "deleted": 1 }));
        assert_eq!(
            report["rows"][2],
            json!({ "table": "t", "key": { "k": "b" }, "before": { "v": 1 }, "after": { "v": "1" } })
        );
        assert!(
            report["not_compared"]["search"].is_string() && report["schema"][0]["name"] == "i",
            "{report}"
        );
    }
    assert!(
        !desk
            .expect("rqctl diff a b --rows --table OWN", 0, r"inserted v '\u001b[2J'")
            .contains("index")
    );
    desk.expect("rqctl diff a b --table missing", 9, "neither side has a table missing");
    desk.expect("head -c 5000 b >short; rqctl diff a short", 8, "short is damaged");
    let connection = open(&desk, "a");
    connection.execute_batch(&desk.ok("rqctl diff a b --sql 2>/dev/null")).unwrap();
    let indexed: String = connection
        .query_row("SELECT group_concat(rowid) FROM search('word OR 1')", [], |row| row.get(0))
        .unwrap();
    assert_eq!(indexed, "3");
}

#[test]
fn the_cluster_is_compared_with_its_archive_as_a_restore_advises() {
    let mut desk = Desk::new();
    let node = Node::builder().flags(["-archive", &desk.name("archive")]).start();
    desk.connect(&node);
    let write = |sql: &str| {
        node.execute(&json!([sql]).to_string());
        wait_until("the write is archived", || desk.run("rqctl diff --exit-code").0 == 0);
    };
    write("CREATE TABLE t AS SELECT 'old' AS v");
    desk.ok("rqctl archive hold archive early --at latest; rqctl backup create early.sqlite");
    write("UPDATE t SET v = 'new'");
    desk.expect("rqctl diff --at early --rows", 0, "'old' -> 'new'");
    desk.expect("rqctl diff archive --to-at early --rows", 0, "'new' -> 'old'");
    for command in [
        "plan archive --at early",
        "plan early.sqlite",
        "plan early.sqlite --table t",
        "run archive --at early",
        "run early.sqlite --table t",
    ] {
        let (_, output) = desk.run(&format!("rqctl restore {command}"));
        desk.expect(
            &format!("{} --rows", after(&output, "To see what would be lost: ")),
            0,
            "'new' -> 'old'",
        );
    }
    desk.expect("rqctl rehearse --at early -- rqsh -c 'SELECT v FROM t'", 0, "v\nold");
}

#[test]
fn only_the_changed_part_of_a_long_value_or_definition_is_shown() {
    let desk = Desk::new();
    pair(
        &desk,
        "CREATE TABLE t AS SELECT printf('%.200c', 'é') || 'premium' AS plan",
        "UPDATE t SET plan = replace(plan, 'premium', 'expired'); ALTER TABLE t ADD seats INT",
    );
    let output =
        desk.expect("rqctl diff a b --rows", 0, "table t changed\n  added column seats INT\n\n");
    assert!(output.contains("épremium' -> …é") && output.contains("éexpired'"), "{output}");
}
