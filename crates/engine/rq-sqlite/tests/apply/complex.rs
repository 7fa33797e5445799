//! Tests for statements that would use up all memory before their first step.

use rq_sql::{End, ErrorKind, Outcome, Value};

use crate::harness::{Engine, execute, unified};

fn with_table() -> Engine {
    let mut engine = Engine::new();
    engine.execute(&["CREATE TABLE t (a)"]);
    engine
}

fn error(outcome: &Outcome) -> (ErrorKind, &str) {
    let Outcome::Error(error) = outcome else { panic!("{outcome:?}") };
    (error.kind, &error.message)
}

/// A subquery whose columns are each referenced twice by the enclosing query.
fn doubled(levels: usize) -> String {
    (0..levels).fold("SELECT a AS x FROM t".to_owned(), |inner, _| {
        format!("SELECT x + x AS x FROM ({inner})")
    })
}

const TOO_COMPLEX: &str =
    "statement too complex: compiling it takes more memory than a statement may take";

/// Each level doubles the memory for compiling: with SQLite's own limits, thirty levels use up all memory.
#[test]
fn tier2_nested_subqueries_stay_within_the_memory_limit() {
    let mut engine = with_table();
    engine.execute(&["INSERT INTO t VALUES (1)"]);
    let small = engine.run(execute(&[&format!("INSERT INTO t {}", doubled(10))]));
    assert!(matches!(small[0], Outcome::Done { rows_affected: Some(1), .. }), "{small:?}");
    let large = format!("INSERT INTO t {}", doubled(40));
    // Also when the expression comes from a schema object, and within a transaction.
    let view = format!("CREATE VIEW v AS {}", doubled(40));
    engine.execute(&[&view, "CREATE TABLE u (a)"]);
    engine
        .execute(&["CREATE TRIGGER r AFTER INSERT ON u BEGIN INSERT INTO t SELECT x FROM v; END"]);
    for sql in [large.as_str(), "INSERT INTO t SELECT x FROM v", "INSERT INTO u VALUES (1)"] {
        let outcomes = engine.run(execute(&["DELETE FROM t WHERE a > 5000", sql]));
        assert_eq!(error(&outcomes[1]), (ErrorKind::TooBig, TOO_COMPLEX), "{sql}");
        let outcomes = engine.run(execute(&["BEGIN", "INSERT INTO t VALUES (7)", sql, "ROLLBACK"]));
        assert_eq!(error(&outcomes[2]), (ErrorKind::TooBig, TOO_COMPLEX), "{sql}");
    }
    let rows = &engine.run(unified(&["SELECT count(*) FROM t"]))[0];
    assert!(matches!(rows, Outcome::Rows(rows) if rows.rows == [[Value::Integer(2)]]), "{rows:?}");
    reads_end_as_well(&mut engine, &[&doubled(40), "SELECT * FROM v", "EXPLAIN SELECT * FROM v"]);
}

fn reads_end_as_well(engine: &mut Engine, texts: &[&str]) {
    let ends = engine.read(texts);
    assert_eq!(ends.len(), texts.len());
    for (end, sql) in ends.iter().zip(texts) {
        let End::Error(error) = end else { panic!("{sql}: {end:?}") };
        assert_eq!((error.kind, error.message.as_str()), (ErrorKind::TooBig, TOO_COMPLEX), "{sql}");
    }
}

/// Value lists may take many times their length in memory.
#[test]
fn lists_of_values_may_be_long() {
    let mut engine = with_table();
    let list =
        |count: i32, item: fn(i32) -> String| (0..count).map(item).collect::<Vec<_>>().join(",");
    let rows = list(600_000, |number| format!("({number})"));
    let numbers = list(600_000, |number| number.to_string());
    let outcomes = engine.run(execute(&[
        &format!("INSERT INTO t VALUES {rows}"),
        &format!("DELETE FROM t WHERE a IN ({numbers})"),
    ]));
    for outcome in &outcomes {
        assert!(
            matches!(outcome, Outcome::Done { rows_affected: Some(600_000), .. }),
            "{outcome:?}"
        );
    }
}
