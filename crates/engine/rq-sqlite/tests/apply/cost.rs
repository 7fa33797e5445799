//! The budget of steps also limits the work within steps, alike on all nodes.

use std::sync::Arc;

use rq_sql::Outcome;
use rq_sqlite::{NEWEST_RULES, RULES_5};

use crate::{
    changes::RecordingListener,
    harness::{Engine, Item, execute, transaction},
};

const SCHEMA: &str = "
    CREATE TABLE log (a);
    CREATE VIEW numbers AS WITH RECURSIVE n (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n) SELECT i FROM n;
    CREATE TABLE long AS SELECT
        printf('%.200000c', 'a') AS letters,
        printf('%.200000c', '0') AS digits,
        replace(printf('%.15000c', 'a'), 'a', 'one two three ') AS words,
        (SELECT json_group_array(i) FROM (SELECT i FROM numbers LIMIT 50000)) AS list,
        (SELECT json_group_object('w' || i, i) FROM (SELECT i FROM numbers LIMIT 1000)) AS object;
    CREATE TABLE pieces AS SELECT letters || i AS body, i + 1 AS last FROM long, (SELECT i FROM numbers LIMIT 5);
    CREATE VIRTUAL TABLE text5 USING fts5 (body);
    CREATE VIRTUAL TABLE text4 USING fts4 (body);
    INSERT INTO text5 SELECT words || object FROM long;
    INSERT INTO text4 SELECT words || object FROM long";

fn engine(rules: u32) -> Engine {
    let mut engine = Engine::new();
    engine.apply(&Item { rules, ..Item::requests(vec![execute(&[SCHEMA])]) });
    engine
}

/// Whether the statements complete within a budget, under the rules of the engine. They are rolled back.
fn fits(engine: &mut Engine, sql: &str, steps: u64) -> bool {
    let mut item = Item { rules: RULES_5, ..Item::requests(vec![transaction(&[sql, "fail"])]) };
    item.settings.budget.steps = steps;
    let Outcome::Error(error) = &engine.apply(&item).requests[0].results[0].outcome else {
        return true;
    };
    assert!(error.kind.is_budget(), "{sql}: {error:?}");
    false
}

fn in_loop(expression: &str, count: u32) -> String {
    format!(
        "INSERT INTO log SELECT count({expression}) \
         FROM long CROSS JOIN (SELECT i - i AS zero FROM numbers LIMIT {count})"
    )
}

fn runaways() -> impl Iterator<Item = &'static str> {
    include_str!("runaways.sql").lines().filter(|line| !line.starts_with("--"))
}

#[test]
fn a_recursion_that_copies_a_growing_text_is_stopped_from_rules_6_on() {
    let sql = "WITH RECURSIVE tree (path) AS (SELECT 'docs' UNION ALL SELECT path || '/work' FROM tree LIMIT 3000) \
               INSERT INTO log SELECT min(path) FROM tree";
    assert!(fits(&mut engine(RULES_5), sql, 200_000));
    assert!(!fits(&mut engine(NEWEST_RULES), sql, 200_000));
}

#[test]
fn loops_over_long_values_are_stopped() {
    let mut engine = engine(NEWEST_RULES);
    let uncharged: Vec<_> =
        runaways().filter(|it| fits(&mut engine, &in_loop(it, 200), 200_000)).collect();
    assert!(uncharged.is_empty(), "{uncharged:#?}");
}

#[test]
fn reading_a_short_part_of_a_long_value_is_cheap() {
    let mut engine = engine(NEWEST_RULES);
    for expression in [
        "substr(words, 2, 3)",
        "instr(words, 'two')",
        "words LIKE 'one%'",
        "octet_length(words)",
        "list ->> 0",
    ] {
        assert!(fits(&mut engine, &in_loop(expression, 200), 200_000), "{expression}");
    }
}

/// The default budget is one step for each byte of a table of 2 GB.
#[test]
fn rebuilding_or_indexing_a_table_takes_less_than_a_step_for_each_byte() {
    let mut engine = engine(NEWEST_RULES);
    for width in [100, 900, 20_000] {
        engine.execute(&[&format!(
            "DROP TABLE IF EXISTS t; CREATE TABLE t AS \
             SELECT i, json_array(i, substr(words, 1, {width})) AS body FROM long, numbers LIMIT 1000000 / {width}"
        )]);
        for sql in [
            "CREATE TABLE new (i INTEGER PRIMARY KEY, body, c); INSERT INTO new SELECT *, 0 FROM t; DROP TABLE t",
            "CREATE INDEX x ON t (body)",
            "CREATE INDEX x ON t (body ->> 0)",
            "UPDATE t SET body = replace(lower(body), 'one', 'six')",
            "ALTER TABLE t DROP i",
            "DELETE FROM t WHERE body REGEXP '[a-z0-9._]{1,64}@[a-z0-9.-]{1,255}'",
            "INSERT INTO text5 SELECT body FROM t",
        ] {
            assert!(fits(&mut engine, sql, 1_000_000), "{sql}, with rows of {width} bytes");
        }
    }
}

fn charge(engine: &mut Engine, sql: &str) -> u64 {
    assert!(fits(engine, sql, 1 << 30));
    engine.parts().writer.last_cost()
}

#[test]
fn charges_depend_neither_on_caches_nor_on_change_capture() {
    let (mut warm, mut cold) = (engine(NEWEST_RULES), engine(NEWEST_RULES));
    cold.tell(Arc::new(RecordingListener::default()));
    let writes = [
        "UPDATE pieces SET last = last + 1 RETURNING body",
        "REPLACE INTO pieces (rowid, body, last) SELECT 1, words, zeroblob(90000) FROM long",
        "DELETE FROM pieces WHERE last > 2",
        "UPDATE text5 SET body = body || ' more'",
    ];
    for sql in runaways().map(|it| in_loop(it, 2)).chain(writes.map(str::to_owned)) {
        cold.reopen();
        assert_eq!(charge(&mut cold, &sql), charge(&mut warm, &sql), "{sql}");
    }
}

#[test]
fn a_pattern_is_charged_once_for_each_request_whether_or_not_it_is_cached() {
    let mut engine = engine(NEWEST_RULES);
    let sql = r"INSERT INTO log VALUES ('a' REGEXP 'only here \w{3}');";
    for _ in 0..2 {
        assert!(!fits(&mut engine, sql, 50_000));
        assert!(fits(&mut engine, &sql.repeat(100), 300_000));
    }
}

#[test]
fn eight_large_patterns_are_charged_once() {
    let tests: Vec<_> =
        (73..=80).map(|length| format!(r"(zero REGEXP '^\w{{1,{length}}}$')")).collect();
    assert!(fits(&mut engine(NEWEST_RULES), &in_loop(&tests.join(" + "), 3), 40_000_000));
}

#[test]
fn a_failed_temporary_table_does_not_change_later_charges() {
    let mut engine = engine(NEWEST_RULES);
    let sql = "CREATE TEMP TRIGGER g AFTER DELETE ON log BEGIN SELECT 1; END";
    let expected = charge(&mut engine, sql);
    engine.run(execute(&["CREATE TEMP TABLE t AS SELECT * FROM text5('')"]));
    assert_eq!(charge(&mut engine, sql), expected);
}
