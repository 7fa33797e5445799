//! Statements that could stop every node, or store different values on each, get an ordinary result instead.

use std::sync::Arc;

use rq_sql::{End, Outcome, Value};
use rq_sqlite::{ApplyError, RULES_11, SESSIONS};

use crate::{
    changes::RecordingListener,
    harness::{Engine, Item, execute, transaction, unified},
};

/// The error of the last statement.
#[track_caller]
fn error_of(engine: &mut Engine, statements: &[&str]) -> String {
    match engine.run(execute(statements)).pop().unwrap() {
        Outcome::Error(error) => error.message,
        other => panic!("{other:?}"),
    }
}

/// The first value that the last statement returns under these rules.
fn value_of(rules: u32, statements: &[&str]) -> Value {
    let mut applied =
        Engine::new().apply(&Item { rules, ..Item::requests(vec![unified(statements)]) });
    match applied.requests[0].results.pop().unwrap().outcome {
        Outcome::Rows(rows) => rows.rows[0][0].clone(),
        other => panic!("{statements:?}: {other:?}"),
    }
}

/// Replaces a text in the whole schema by the value of an expression, which gives what a loaded file may contain.
fn edit_schema(engine: &mut Engine, text: &str, expression: &str) {
    let set = ["name", "tbl_name", "sql"]
        .map(|it| format!("{it} = replace({it}, '{text}', {expression})"));
    engine.execute(&[
        "PRAGMA writable_schema=ON",
        &format!("UPDATE sqlite_schema SET {}", set.join(", ")),
    ]);
    engine.reopen();
}

#[test]
fn names_need_not_be_utf8() {
    let mut engine = Engine::new();
    engine.execute(&[
        "CREATE TABLE t (id INTEGER PRIMARY KEY, straQe)",
        "CREATE TABLE logQ (x)",
        "CREATE TRIGGER rQ AFTER INSERT ON t BEGIN INSERT INTO logQ VALUES (1); END",
        "CREATE VIEW vQ AS SELECT * FROM t",
        "CREATE VIRTUAL TABLE fQ USING fts5 (x)",
    ]);
    edit_schema(&mut engine, "Q", "CAST(x'df' AS TEXT)");
    let computed = "SELECT cid, name FROM pragma_table_info(CAST(x'ff' AS TEXT))";
    engine.execute(&[
        &format!("INSERT INTO t {computed}"),
        "INSERT INTO t VALUES (1, 2) ON CONFLICT DO UPDATE SET id = 3",
        "CREATE TABLE copy AS SELECT * FROM t",
    ]);
    assert_eq!(engine.read(&[computed, "SELECT * FROM t"]), [End::Rows, End::Rows]);
}

#[test]
fn a_reference_to_a_shadow_table_fails_at_most_the_statement() {
    for parent in ["f_docsize (rowid)", "f_data (missing)", "f_data"] {
        let mut engine = Engine::new();
        engine.execute(&[
            "CREATE VIRTUAL TABLE f USING fts5 (x)",
            &format!("CREATE TABLE c (d REFERENCES {parent})"),
        ]);
        let mut item = Item::requests(vec![execute(&[
            "REPLACE INTO f VALUES ('hello'), (hex(randomblob(900)))",
            "ANALYZE",
        ])]);
        item.settings.foreign_keys = true;
        let code = engine.apply(&item).requests[0].results[0].code();
        assert!(code != 0 || !parent.contains('('), "{parent}");
        engine.execute(&["DROP TABLE c", "INSERT INTO f VALUES ('hello')"]);
    }
}

#[test]
fn a_function_that_cannot_open_its_savepoint_fails_the_statement() {
    let mut engine = Engine::new();
    engine.execute(&["CREATE VIRTUAL TABLE f USING fts4 (x)", "INSERT INTO f VALUES ('word')"]);
    assert_eq!(
        error_of(&mut engine, &["CREATE TABLE t AS SELECT optimize(f) FROM f"]),
        "database is locked"
    );
}

/// Applies each request to a long-lived engine, and to one that records changes and is restarted before each.
#[track_caller]
fn assert_history_is_invisible(requests: &[&[&str]]) {
    let mut engines = [Engine::new(), Engine::new()];
    for statements in requests {
        engines[1].tell(Arc::new(RecordingListener::default()));
        for engine in &mut engines {
            engine.run(transaction(statements));
        }
        assert_eq!(
            engines[0].image().differing_pages(&engines[1].image()),
            [0; 0],
            "{statements:?}"
        );
    }
}

#[test]
fn recording_changes_does_not_move_a_replaced_row() {
    assert_history_is_invisible(&[
        &[
            "CREATE TABLE t (a INTEGER PRIMARY KEY, b, c)",
            "INSERT INTO t VALUES (1, zeroblob(5000), 2)",
        ],
        &["REPLACE INTO t VALUES (1, zeroblob(5000), 3)"],
        &["UPDATE t SET b = randomblob(5000), c = 4 WHERE a = 1"],
    ]);
}

#[test]
fn the_temporary_database_of_an_earlier_entry_leaves_no_trace() {
    assert_history_is_invisible(&[
        &["CREATE TABLE t (a)", "CREATE TEMP TABLE u (a)"],
        &["INSERT INTO t VALUES (1)", "PRAGMA temp.incremental_vacuum"],
        &["PRAGMA temp.user_version = 7"],
        &["INSERT INTO t SELECT count(*) FROM pragma_table_list"],
    ]);
}

#[test]
fn the_segment_limit_of_a_full_text_index_fails_only_its_statement() {
    let mut engine = Engine::new();
    let old =
        |statements: &[&str]| Item { rules: SESSIONS, ..Item::requests(vec![execute(statements)]) };
    engine.apply(&old(&[
        "CREATE TABLE t (x)",
        "CREATE VIRTUAL TABLE f USING fts5 (x)",
        "INSERT INTO f (f, rank) VALUES ('automerge', 0), ('crisismerge', 2000)",
    ]));
    let (word, other) = ("INSERT INTO f VALUES ('word')", "INSERT INTO t VALUES (1)");
    let failure = (0..7000).find_map(|_| engine.try_apply(&old(&[word]), false).err());
    assert!(matches!(failure, Some(ApplyError::Persistent(_))), "{failure:?}");
    for (pages, last) in [(0, execute(&[other])), (1000, transaction(&[other]))] {
        let mut item = Item::requests(vec![execute(&[other, word]), last]);
        item.settings.budget.pages = pages;
        let requests = engine.apply(&item).requests;
        let outcomes: Vec<_> =
            requests.iter().flat_map(|it| &it.results).map(|it| &it.outcome).collect();
        let [Outcome::Done { .. }, Outcome::Error(error), Outcome::Done { .. }] = outcomes[..]
        else {
            panic!("{requests:?}");
        };
        assert!(error.message.contains("too many segments"), "{error:?}");
    }
    engine.execute(&[
        "INSERT INTO f (f, rank) VALUES ('automerge', 4)",
        "INSERT INTO f (f) VALUES ('rebuild')",
        word,
    ]);
}

fn joined(count: usize, separator: &str, item: impl Fn(usize) -> String) -> String {
    (1..=count).map(item).collect::<Vec<_>>().join(separator)
}

/// A test's thread has the default stack, like the threads of reads.
#[test]
fn nesting_through_the_schema_does_not_overflow_the_stack() {
    let sum = "+1".repeat(900);
    let (open, close) = ("SELECT x FROM (".repeat(100), ")".repeat(100));
    let views = |count, body: &dyn Fn(usize) -> String| {
        let views = joined(count, ";", |n| format!("CREATE VIEW v{n} AS {}", body(n - 1)));
        format!("{views}; CREATE VIEW deep AS SELECT x FROM v{count}")
    };
    let generated = joined(100, ",", |n| format!("c{n} AS (c{}{sum})", n - 1));
    let indexes = joined(600, ";", |n| {
        format!("CREATE VIRTUAL TABLE v{n} USING fts4 (x, content=v{})", n - 1)
    });
    for schema in [
        views(100, &|n| format!("{open}SELECT x FROM v{n}{close}")),
        views(100, &|n| format!("SELECT (SELECT x FROM v{n}){sum} AS x")),
        views(20, &|n| format!("SELECT x{sum} AS x FROM v{n}")),
        format!("CREATE TABLE deep (c0, x AS (c100), {generated})"),
        format!("{indexes}; CREATE VIEW deep AS SELECT x FROM v600"),
    ] {
        let mut engine = Engine::new();
        engine.execute(&["CREATE TABLE v0 (x)", "INSERT INTO v0 VALUES (1)"]);
        let created = engine.run(execute(&[&schema])).remove(0);
        let message = match created {
            Outcome::Error(error) => error.message,
            _ => error_of(&mut engine, &["INSERT INTO v0 SELECT x FROM deep"]),
        };
        assert!(message.contains("nested too deep"), "{schema:.80}: {message}");
        assert!(
            matches!(engine.read(&["SELECT x FROM deep"])[..], [End::Error(_)]),
            "{schema:.80}"
        );
    }
}

#[test]
fn a_long_chain_of_triggers_does_not_overflow_the_stack() {
    let mut engine = Engine::new();
    let link = |n| {
        format!(
            "CREATE TABLE t{n} (x); CREATE TRIGGER r{n} AFTER INSERT ON t{n} BEGIN UPDATE t0 SET x = 1; INSERT INTO t{} VALUES (1); END",
            n - 1
        )
    };
    engine.execute(&[
        "CREATE TABLE t0 (x)",
        &joined(1100, ";", link),
        "INSERT INTO t900 VALUES (1)",
    ]);
    let message = error_of(&mut engine, &["INSERT INTO t1100 VALUES (1)"]);
    assert!(message.contains("too deep"), "{message}");
}

#[test]
fn the_work_of_compiling_is_limited_and_charged() {
    let chain = |count| {
        let tables = joined(count, ",", |n| format!("c{n} AS (SELECT x FROM c{})", n - 1));
        format!("WITH c0 AS (SELECT 1 AS x), {tables} SELECT x FROM c1")
    };
    let mut engine = Engine::new();
    assert!(error_of(&mut engine, &[&chain(30_000)]).contains("takes too long to compile"));
    let mut item = Item::requests(vec![execute(&[chain(3000).as_str(); 5])]);
    item.settings.budget.steps = 5_000_000;
    let results = engine.apply(&item).requests.remove(0).results;
    assert!(!matches!(results[0].outcome, Outcome::Error(_)), "{results:?}");
    assert!(
        matches!(&results[4].outcome, Outcome::Error(error) if error.message.contains("compiling"))
    );
}

/// SQLite's own limit counts only the views whose columns the connection has not computed yet.
#[test]
fn the_nesting_limit_does_not_depend_on_earlier_statements() {
    let mut engine = Engine::new();
    let views = joined(1020, ";", |n| format!("CREATE VIEW v{n} AS SELECT x FROM v{}", n - 1));
    engine.execute(&["CREATE TABLE v0 (x)", &views]);
    engine.execute(&["SELECT x FROM v50"]);
    let warm = error_of(&mut engine, &["INSERT INTO v0 SELECT x FROM v1020"]);
    engine.reopen();
    assert_eq!(warm, error_of(&mut engine, &["INSERT INTO v0 SELECT x FROM v1020"]));
}

#[test]
fn tables_of_one_node_are_refused_however_they_are_reached() {
    let mut engine = Engine::new();
    engine.execute(&["CREATE TABLE t (file)", "CREATE VIRTUAL TABLE pages USING fts4aux (main)"]);
    edit_schema(&mut engine, "fts4aux", "'dbstat'");
    for source in [
        "pragma_max_page_count",
        "pragma_journal_size_limit",
        "pragma_collation_list",
        "t NATURAL JOIN pragma_database_list",
        "pages",
    ] {
        let message =
            error_of(&mut engine, &[&format!("INSERT INTO t SELECT count(*) FROM {source}")]);
        assert!(message.ends_with("its content would be that of one node"), "{source}: {message}");
    }
    engine.execute(&["INSERT INTO t SELECT * FROM pragma_user_version"]);
    assert_eq!(
        value_of(SESSIONS, &["SELECT count(*) FROM pragma_max_page_count"]),
        Value::Integer(1)
    );
}

#[test]
fn denied_functions_do_not_run_from_the_schema() {
    for schema in [
        "CREATE TABLE t (a, b DEFAULT (pi()))",
        "CREATE TABLE t (a CHECK (a <> pi()))",
        "CREATE TABLE t (a, b AS (pi()) STORED)",
        "CREATE TABLE t (a); CREATE INDEX i ON t (a || pi())",
        "CREATE TABLE t (a); CREATE INDEX i ON t (a) WHERE a <> pi()",
    ] {
        let mut engine = Engine::new();
        engine.execute(&[schema]);
        edit_schema(&mut engine, "pi(", "'fts5_source_id('");
        let message = error_of(&mut engine, &["INSERT INTO t (a) VALUES (1)"]);
        assert!(
            message.starts_with("not authorized: function fts5_source_id()"),
            "{schema}: {message}"
        );
    }
}

/// The old values are those of release 0.2.0.
#[test]
fn older_rules_store_the_values_of_their_sqlite() {
    for (expression, old, new) in [
        ("sqlite_version()", "'3.54.1'", "'3.55.0'"),
        ("CAST('Inf' AS REAL)", "0", "9.0e+999"),
        ("round(0.49999999999999994)", "1", "0"),
        ("atan2(round(-0.001, 2), -1) > 0", "0", "1"),
        ("atan2(abs(0.0 * -1), -1) > 0", "0", "1"),
        // Rules 12 store the integer again; see `fixes/values.sql`.
        ("0.0 * -1", "0", "0.0"),
    ] {
        let insert = format!("INSERT INTO t VALUES ({expression})");
        for (rules, expected) in [(SESSIONS, old), (RULES_11, new)] {
            let stored =
                value_of(rules, &["CREATE TABLE t (a NUMERIC)", &insert, "SELECT quote(a) FROM t"]);
            assert_eq!(stored, Value::Text(expected.into()), "{expression} under rules {rules}");
        }
    }
}

#[test]
fn older_rules_do_not_alter_columns() {
    let statements =
        ["CREATE TABLE t AS SELECT 1 AS a", "ALTER TABLE t ALTER a TO a TEXT", "SELECT a FROM t"];
    assert_eq!(value_of(rq_sqlite::RULES_8, &statements), Value::Integer(1));
    assert_eq!(value_of(rq_sqlite::RULES_9, &statements), Value::Text("1".into()));
}
