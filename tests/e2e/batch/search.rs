//! Compares jobs with their single statements, on random tables, keys, collations, triggers and
//! foreign keys. `RQ_BATCH_CASES` sets the number of cases.

use std::{env, fs};

use rq_tests::{Node, Random};
use serde_json::{Value, json};

use super::execute;
use crate::desk::Desk;

const TYPES: &[&str] = &["", "INTEGER", "INT", "TEXT", "REAL", "BLOB", "DATETIME", "BOOLEAN"];
const COLLATIONS: &[&str] = &["", "", "COLLATE NOCASE", "COLLATE RTRIM", "COLLATE BINARY"];

/// Keys that are easily confused, or changed on their way.
const KEYS: &str = "NULL;1;1.0;'1';x'31';'01';-0.0;0.1 + 0.2;9e999;-9e999;5e-324;'a';'A';'a ';'b';'B';'';x'';\
    9223372036854775807;-9223372036854775808;9007199254740993;9007199254740992.0;'x''00''';'ü\"\\';\
    CAST(x'ff' AS TEXT);CAST(x'fe' AS TEXT);CAST(x'610062' AS TEXT);char(13, 10);'2026-01-01 10:00:00'";

/// The triggers' own effects do not depend on the order of the rows, which SQLite leaves open.
const OBJECTS: &[&str] = &[
    "CREATE INDEX by_a ON t (a)",
    "CREATE INDEX by_k ON t (k COLLATE NOCASE, j)",
    "CREATE TRIGGER t1 AFTER DELETE ON t BEGIN INSERT INTO log VALUES (old.u, old.k); END",
    "CREATE TRIGGER t2 AFTER UPDATE OF a ON t BEGIN INSERT INTO log VALUES (old.a, new.a); END",
    "CREATE TRIGGER t3 AFTER UPDATE OF a ON t BEGIN UPDATE t SET b = b + 1 WHERE u = new.u; END",
    "CREATE TRIGGER t4 BEFORE DELETE ON t WHEN old.b = 1 BEGIN SELECT raise(IGNORE); END",
    "CREATE TRIGGER t5 AFTER DELETE ON t BEGIN UPDATE t SET b = b + 1; END",
    "CREATE TRIGGER t6 AFTER INSERT ON log BEGIN UPDATE other SET y = y + 1; END",
    "CREATE TRIGGER t7 AFTER DELETE ON child BEGIN DELETE FROM other WHERE x = old.y; END",
];

const CONDITIONS: &[&str] = &[
    "a < 3",
    "b % 2 = 0",
    "g > 2",
    "u % 13 = 0",
    "k > 'a' OR k < 5",
    "parent IS NOT NULL",
    "a IS DISTINCT FROM b -- comment\n",
    "a IN (SELECT y FROM other)",
    "b IN chosen",
    "a IN (SELECT y FROM child)",
    "NOT EXISTS (SELECT 1 FROM child WHERE x = u)",
    "a >= (SELECT mean FROM summary)",
];

const STATEMENTS: &[&str] = &[
    "DELETE FROM t WHERE",
    "DELETE FROM main.[T] AS r NOT INDEXED WHERE",
    "UPDATE t SET a = a + 1 WHERE",
    "UPDATE t AS r SET (a, b) = (r.b, r.a + 1) WHERE",
    "UPDATE t SET u = u + 1000 WHERE",
    "UPDATE t SET a = (SELECT count(*) FROM log) WHERE",
    "UPDATE t SET a = a + o.y FROM other AS o WHERE o.x = t.b AND",
    "UPDATE t SET a = o.i FROM (WITH c(i) AS (SELECT 0 UNION SELECT i + 2 FROM c LIMIT 25) SELECT i FROM c) AS o WHERE t.u = o.i + 0 AND",
    "UPDATE t SET a = o.n FROM (SELECT x, sum(y) AS n FROM other GROUP BY x) AS o WHERE o.x = t.b AND",
];

fn key_value(random: &mut Random, is_rowid: bool) -> String {
    match random.below(6) {
        0 => random.number().cast_signed().to_string(),
        kind if kind == 1 || is_rowid => format!("{} - 20", random.below(40)),
        2 => format!("{}e{} / 7", random.number(), random.below(600).cast_signed() - 320),
        _ => (*random.pick(&KEYS.split(';').collect::<Vec<_>>())).to_owned(),
    }
}

fn database(random: &mut Random) -> String {
    let [k, j] = ["k", "j"].map(|name| {
        let nullability = random.pick(&["", "NOT NULL", "NOT NULL"]);
        format!("{name} {} {} {nullability}", random.pick(TYPES), random.pick(COLLATIONS))
    });
    let terms = ["k", "j"]
        .map(|name| format!("{name} {} {}", random.pick(COLLATIONS), random.pick(&["", "DESC"])));
    let key = match *random.pick(&[0, 1, 1, 2, 2]) {
        0 => ", rowid DEFAULT 1)".to_owned(),
        length => format!(
            ", PRIMARY KEY ({})) {}",
            terms[..length].join(", "),
            random.pick(&["", "WITHOUT ROWID"])
        ),
    };
    let [own_key, child_key] = [(); 2].map(|()| {
        let action = random.pick(&["CASCADE", "CASCADE", "SET NULL", "SET NULL", "NO ACTION"]);
        format!("REFERENCES t (u) ON DELETE {action} ON UPDATE {action}")
    });
    let own_key = if random.below(4) == 0 { &own_key } else { "" };
    let mut sql =
        ["t", "child", "other", "log"].map(|name| format!("DROP TABLE IF EXISTS {name};")).concat();
    sql += &format!(
        "CREATE TABLE t ({k}, {j}, u UNIQUE, a, b, g AS (b * 2), parent {own_key}{key};
         CREATE TABLE child (x {child_key}, y); CREATE TABLE log (x, y); CREATE TABLE other (x UNIQUE, y);
         CREATE VIEW IF NOT EXISTS summary AS SELECT avg(a) AS mean FROM t;
         INSERT INTO other VALUES (0, 1), (1, 2), (3, 4);\n"
    );
    for number in 0..random.below(60) {
        sql += &format!(
            "INSERT OR IGNORE INTO t (k, j, u, a, b, parent) SELECT {}, {}, {number}, {}, {}, max(u) FROM t;\n",
            key_value(random, k.contains("INTEGER")),
            key_value(random, false),
            random.below(5),
            random.below(5),
        );
    }
    sql += "INSERT INTO child SELECT u, b FROM t WHERE u % 4 = 0;\n";
    sql.extend(
        OBJECTS.iter().filter(|_| random.below(3) == 0).map(|object| format!("{object};\n")),
    );
    sql
}

fn contents(node: &Node) -> [Vec<Value>; 4] {
    [
        "SELECT hex(k), quote(k), hex(j), u, a, b, parent FROM t ORDER BY u",
        "SELECT * FROM child ORDER BY rowid",
        "SELECT * FROM other ORDER BY x",
        "SELECT x, hex(y) FROM log ORDER BY 1, 2",
    ]
    .map(|sql| node.rows(sql))
}

#[test]
fn a_job_has_the_result_of_its_statement_or_is_refused() {
    let (mut random, seed) = Random::from_environment(1);
    let cases = env::var("RQ_BATCH_CASES").map_or(100, |count| count.parse().unwrap());
    let (node, mut desk) = (Node::start(), Desk::new());
    desk.connect(&node);
    let mut compared = 0;
    for case in 0..cases {
        let setup = database(&mut random);
        let sql = format!(
            "WITH chosen AS (SELECT x FROM other) {} ({} {} {});",
            random.pick(STATEMENTS),
            random.pick(CONDITIONS),
            random.pick(&["AND", "OR", "OR"]),
            random.pick(CONDITIONS)
        );
        let (enforces_keys, rows) = (random.below(4) > 0, random.pick(&[1, 2, 5, 100]));
        execute(&node, &setup);
        let before = contents(&node);
        let request = json!([format!("PRAGMA foreign_keys = {enforces_keys}"), sql]);
        let single = node.post("/db/execute", request.to_string()).text();
        let expected = contents(&node);

        execute(&node, &setup);
        fs::write(desk.path("sql"), &sql).unwrap();
        let flags = format!("--yes --max-rows {rows} --fk={enforces_keys}");
        let (code, output) = desk.run(&format!("rqctl batch \"$(cat sql)\" {flags}"));
        let description =
            format!("seed {seed}, case {case}:\n{setup}{sql} {flags}\n{single}\n{output}");
        if code == 11 {
            assert_eq!(contents(&node), before, "{description}");
        } else if single.contains("FOREIGN KEY constraint failed") {
            assert_eq!(code, 3, "{description}");
        } else {
            assert_eq!((code, &contents(&node)), (0, &expected), "{description}");
            compared += u32::from(expected != before);
        }
    }
    println!("seed {seed}: {compared} of {cases} jobs changed rows");
    assert!(compared > cases / 3);
}
