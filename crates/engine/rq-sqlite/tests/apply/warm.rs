//! A writer that keeps its parsed schema behaves like one that has just been opened.

use std::env;

use rq_sql::{Outcome, Statement};
use rq_sqlite::{CancelFlag, NEWEST_RULES, RULES_10, SessionState, TransactionStep, Transcript};

use crate::{
    determinism::without_times,
    harness::{Engine, Item, UNLIMITED, execute, transaction, unified},
    hostile::Rng,
};

const SCHEMA: &[&str] = &[
    "CREATE TABLE t0 (id INTEGER PRIMARY KEY, a, b)",
    "CREATE VIRTUAL TABLE f0 USING fts5 (a)",
    "CREATE VIRTUAL TABLE f1 USING fts4 (a)",
    "CREATE VIRTUAL TABLE boxes USING rtree (id, low, high)",
    "CREATE TRIGGER search AFTER INSERT ON t0 BEGIN INSERT INTO f0 VALUES (new.a); END",
];

/// Statements in which `#` and `@` stand for two numbers, and `%` for 0 or 1.
const ADDITIONS: &[&str] = &[
    "CREATE TABLE t# (id INTEGER PRIMARY KEY, a, b)",
    "CREATE TABLE IF NOT EXISTS t# (id, a UNIQUE ON CONFLICT REPLACE, b REFERENCES t@ (id))",
    "CREATE TABLE t# (id INTEGER PRIMARY KEY AUTOINCREMENT, a, b)",
    "CREATE TABLE t# AS SELECT * FROM t@",
    "CREATE INDEX i#_@ ON t# (a)",
    "CREATE UNIQUE INDEX i#_@ ON t# (b, a)",
    "CREATE UNIQUE INDEX i#_@ ON t# (a)",
    "CREATE INDEX i#_@ ON t# (b) USING BTREE",
    "EXPLAIN QUERY PLAN CREATE INDEX i#_@ ON t# (b)",
    "CREATE VIEW v# AS SELECT * FROM t@",
    "CREATE TRIGGER r#_@ AFTER UPDATE ON t# BEGIN INSERT INTO f% VALUES (new.a || ' @'); END",
];

const USES: &[&str] = &[
    "INSERT INTO t# (a, b) SELECT 'word' || (key & 7), random() FROM json_each('[0,0,0,0,0,0,0,0,0]')",
    "UPDATE t# SET b = b + 1 WHERE a = 'word@'",
    "INSERT INTO f% VALUES ('word# word@')",
    "DELETE FROM f% WHERE a MATCH 'word#'",
    "SELECT count(*) FROM f% WHERE a MATCH 'word*'",
    "INSERT INTO f0 (f0, rank) VALUES ('automerge', #)",
    "INSERT INTO f% (f%) VALUES ('optimize')",
    "INSERT INTO boxes (low, high) VALUES (#, # + @)",
    "SELECT count(*) FROM boxes JOIN t# USING (id) WHERE low > @",
    "SELECT * FROM v# LIMIT 1",
    "PRAGMA table_info(v#)",
    "PRAGMA foreign_keys = %",
    "PRAGMA user_version = #",
];

const DISRUPTIONS: &[&str] = &[
    "DROP TABLE t#",
    "DROP INDEX i#_@",
    "DROP VIEW v#",
    "ALTER TABLE t# RENAME TO t@",
    "ANALYZE",
    "ANALYZE",
    "ANALYZE t#",
    "INSERT INTO sqlite_stat1 VALUES ('t#', 'i#_@', '1000000 100000'), ('t@', NULL, '3')",
    "DELETE FROM sqlite_stat1 WHERE tbl = 't#'",
    "CREATE TEMP TABLE t# (id, a, b)",
    "SAVEPOINT s",
    "ROLLBACK TO s",
    "nonsense",
];

/// These show the plans, and the order of the schema's hash tables.
const PROBES: &[&str] = &[
    "EXPLAIN QUERY PLAN SELECT * FROM t# x, t@ y WHERE x.a = y.a AND x.b = 1",
    "EXPLAIN QUERY PLAN UPDATE t# SET a = 1 WHERE a = 2 AND b > 3",
    "SELECT group_concat(name) FROM pragma_index_list('t#')",
    "SELECT group_concat(tbl || ifnull(idx, '')) FROM sqlite_stat1",
];

fn statement(dice: &mut Rng, choices: &[&str]) -> String {
    let mut sql = dice.pick(choices).to_owned();
    for (mark, bound) in [('#', 12), ('@', 12), ('%', 2)] {
        sql = sql.replace(mark, &dice.below(bound).to_string());
    }
    sql
}

fn statements(dice: &mut Rng) -> Vec<String> {
    let kinds = [ADDITIONS, ADDITIONS, USES, USES, USES, USES, PROBES, DISRUPTIONS];
    let one = |_| {
        let kind = dice.pick(&kinds);
        statement(dice, kind)
    };
    (0..3).map(one).collect()
}

fn random_item(dice: &mut Rng) -> Item {
    let mut requests = Vec::new();
    for _ in 0..=dice.below(2) {
        let texts = statements(dice);
        let texts: Vec<&str> = texts.iter().map(String::as_str).collect();
        requests.push(if dice.chance(20) { transaction(&texts) } else { unified(&texts) });
    }

    // A budget that is often exhausted shows a difference in the steps.
    let mut item = Item::requests(requests);
    item.settings.budget.steps = if dice.chance(20) { 1 + dice.below(5000) } else { 10_000_000 };
    item
}

/// Runs statements in a transaction that is rolled back.
fn dry_run(engine: &mut Engine, statements: Vec<String>) {
    let writer = &mut engine.parts().writer;
    let cancel = CancelFlag::default();
    let transcript = Transcript::new(1, SessionState::default(), false);
    writer.begin_dry_run(transcript, None, UNLIMITED, &cancel).unwrap();
    for sql in statements {
        let statement = Statement::new(sql);
        let step = TransactionStep { statement, clock_ms: 0, seed: [0; 16], ids: Vec::new() };
        if writer.dry_run_step(step, &cancel).is_err() {
            break;
        }
    }
    writer.end_dry_run().unwrap();
}

fn engine() -> Engine {
    let mut engine = Engine::new();
    engine.execute(SCHEMA);
    engine
}

#[test]
fn a_warm_writer_has_the_pages_costs_and_plans_of_a_reopened_one() {
    let first = env::var("RQ_SEED").map_or(1, |seed| seed.parse().unwrap());
    let count = if env::var_os("RQ_SOAK").is_some() { 300 } else { 6 };
    for seed in first..first + count {
        println!("seed {seed}");
        let dice = &mut Rng::new(seed);
        let mut warm = engine();
        let mut reopened = engine();

        for number in 0..150 {
            if dice.chance(10) {
                dry_run(&mut warm, statements(dice));
            }
            if dice.chance(70) {
                reopened.reopen();
            }

            let item = random_item(dice);
            let [expected, actual] = [&mut reopened, &mut warm].map(|engine| {
                (without_times(engine.apply(&item)), engine.parts().writer.last_cost())
            });
            assert_eq!(actual, expected, "entry {number}: {item:?}");
            if number % 10 == 9 {
                let differing = warm.image().differing_pages(&reopened.image());
                assert!(differing.is_empty(), "pages {differing:?} after entry {number}");
            }
        }
    }
}

/// How often the schema is parsed for each statement, in an entry of its own.
fn parses(engine: &mut Engine, rules: u32, sql: &str) -> u64 {
    let mut apply = |sql| {
        let applied = engine.apply(&Item { rules, ..Item::requests(vec![execute(&[sql])]) });
        let outcome = &applied.requests[0].results[0].outcome;
        assert!(!matches!(outcome, Outcome::Error(_)), "{sql}: {outcome:?}");
        engine.parts().writer.schema_parses()
    };
    let before = apply("DELETE FROM t0 WHERE 0");
    apply(sql);
    apply("DELETE FROM t0 WHERE 0") - before
}

#[test]
fn only_older_rules_parse_the_schema_after_a_virtual_table_or_a_new_object() {
    for rules in [RULES_10, NEWEST_RULES] {
        let mut engine = Engine::new();
        engine.apply(&Item { rules, ..Item::requests(vec![execute(SCHEMA)]) });
        for sql in [
            "INSERT INTO t0 (a) VALUES ('word')",
            "INSERT INTO boxes VALUES (1, 2, 3)",
            "PRAGMA user_version = 1",
            "CREATE TABLE t1 (a UNIQUE)",
            "CREATE INDEX i0 ON t0 (a)",
            "CREATE VIEW v0 AS SELECT * FROM t0",
            "CREATE TRIGGER r0 AFTER DELETE ON t1 BEGIN SELECT 1; END",
        ] {
            assert_eq!(parses(&mut engine, rules, sql), u64::from(rules == RULES_10), "{sql}");
        }
        for sql in [
            "CREATE TABLE t2 (id INTEGER PRIMARY KEY AUTOINCREMENT)",
            "CREATE TABLE json_each (a)",
            "DROP VIEW v0",
            "ANALYZE",
            "CREATE INDEX i1 ON t0 (b)",
        ] {
            assert_eq!(parses(&mut engine, rules, sql), 1, "{sql}");
        }
    }
}

#[test]
fn an_index_that_is_only_compiled_changes_no_plan() {
    let plan = "EXPLAIN QUERY PLAN SELECT * FROM few, more WHERE few.a = more.a";
    let mut engine = Engine::new();
    engine.execute(&[
        "CREATE TABLE few (a); CREATE TABLE more (a); INSERT INTO few VALUES (1), (1); ANALYZE",
        "INSERT INTO sqlite_stat1 VALUES ('more', NULL, '100')",
    ]);
    let expected = engine.run(unified(&[plan]));

    let failing = "CREATE UNIQUE INDEX duplicates ON few (a)";
    for sql in [failing, "CREATE INDEX malformed ON few (a) USING BTREE"] {
        engine.run(execute(&[sql]));
        assert_eq!(engine.run(unified(&[plan])), expected, "{sql}");
    }

    let writer = &mut engine.parts().writer;
    let cancel = CancelFlag::default();
    let transcript = Transcript::new(1, SessionState::default(), false);
    writer.begin_dry_run(transcript, None, UNLIMITED, &cancel).unwrap();
    writer.dry_run_describe(failing, &cancel).unwrap();
    assert_eq!(engine.run(unified(&[plan])), expected);
}

#[test]
fn a_rollback_after_another_request_has_added_a_table_leaves_virtual_tables_connected() {
    let mut engine = engine();
    let failing = transaction(&["DELETE FROM t0", "nonsense"]);
    engine.apply(&Item::requests(vec![execute(&["CREATE TABLE t1 (a)"]), failing]));

    // A table that is connected late makes its own statements count as the client's.
    let query = || execute(&["SELECT count(*) FROM boxes"]);
    let outcome = engine.run(query());
    engine.reopen();
    assert_eq!(outcome, engine.run(query()));
}
