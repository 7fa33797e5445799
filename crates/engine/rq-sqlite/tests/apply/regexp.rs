//! The `REGEXP` operator.

use rq_sql::{End, Outcome, Value};
use rq_sqlite::SESSIONS;

use crate::harness::{Engine, Item, execute, unified};

#[test]
fn patterns_match_in_linear_time_or_are_rejected() {
    let mut engine = Engine::new();
    for (expression, expected) in [
        ("'abc' REGEXP '^a'", Ok(Value::Integer(1))),
        (r"'Émile' REGEXP '(?i)^é\w{2,30}$'", Ok(Value::Integer(1))),
        ("x'ff0061' REGEXP 'a'", Ok(Value::Integer(1))),
        ("12 REGEXP 3", Ok(Value::Integer(0))),
        ("NULL REGEXP ''", Ok(Value::Null)),
        ("printf('%.20000c', 'a') REGEXP '^(a+)+b'", Ok(Value::Integer(0))),
        (r"'aa' REGEXP '(a)\1'", Err("invalid REGEXP pattern: backreferences")),
        ("'a' REGEXP '(a'", Err("invalid REGEXP pattern: unclosed group")),
        ("'a' REGEXP printf('%.4097c', 'a')", Err("REGEXP pattern too long")),
        (r"'a' REGEXP '(?-u)^[\w.-]{1,255}$'", Ok(Value::Integer(1))),
        ("'a' REGEXP x'ff'", Err("invalid REGEXP")),
        ("'a' REGEXP '(a{1000}){1000}'", Err("REGEXP pattern too complex")),
        // These fit only because the common repetition is compiled once. `regex-syntax` 0.8.12 compiles it twice.
        (r"'x.jpg' REGEXP '^(\w{1,64}\.jpg|\w{1,64}\.png)$'", Ok(Value::Integer(1))),
        (r"'x@b.org' REGEXP '^\w{1,64}@a\.com$|^\w{1,64}@b\.org$'", Ok(Value::Integer(1))),
    ] {
        match (&engine.run(unified(&[&format!("SELECT {expression}")]))[0], expected) {
            (Outcome::Rows(rows), Ok(value)) => assert_eq!(rows.rows, [[value]], "{expression}"),
            (Outcome::Error(error), Err(start)) => {
                assert!(error.message.starts_with(start), "{error:?}");
            }
            (outcome, _) => panic!("{expression}: {outcome:?}"),
        }
    }
}

#[test]
fn a_schema_can_use_it_from_rules_5_on() {
    let mut engine = Engine::new();
    let create = "CREATE TABLE t (a CHECK (a REGEXP '^a'), b AS (a REGEXP 'b$'))";
    let applied =
        engine.apply(&Item { rules: SESSIONS, ..Item::requests(vec![execute(&[create])]) });
    assert!(format!("{applied:?}").contains("no such function"), "{applied:?}");
    engine.execute(&[create, "CREATE INDEX i ON t (a) WHERE a REGEXP 'b'"]);
    engine.reopen();
    engine.execute(&["INSERT INTO t VALUES ('ab')"]);
    assert!(matches!(engine.run(execute(&["INSERT INTO t VALUES ('b')"]))[0], Outcome::Error(_)));
    assert_eq!(engine.read(&["SELECT b FROM t WHERE a REGEXP 'b'"]), [End::Rows]);
}
