//! The deepest statements fit the stack of every thread that runs them.

use rq_tests::{Node, Request};
use serde_json::json;

#[test]
fn nested_triggers_and_views_in_a_transaction_get_an_error() {
    const TRIGGERS: usize = 990;
    let node = Node::builder().start();
    let run = |sql: &str| {
        let body = json!({ "requests": [{ "type": "sequence", "sql": sql }, { "type": "close" }] });
        let request = Request::post("/v3/pipeline", body.to_string());
        node.connect().request(&request).unwrap().json()["results"][0].clone()
    };
    let mut schema = "BEGIN; CREATE VIEW deep AS WITH q0 AS (SELECT 1 AS x)".to_owned();
    schema.extend(
        (0..900)
            .map(|level| format!(", q{} AS (SELECT x FROM q{level} LIMIT 1 OFFSET 0)", level + 1)),
    );
    schema.push_str(" SELECT x FROM q900;");
    schema.extend((0..=TRIGGERS).map(|level| format!("CREATE TABLE t{level} (x UNIQUE);")));
    schema.extend((1..=TRIGGERS).map(|level| {
        let value = if level == TRIGGERS { "(SELECT x FROM deep)" } else { "1" };
        format!(
            "CREATE TRIGGER g{level} AFTER UPDATE ON t{} BEGIN \
             INSERT INTO t{level} VALUES ({value}) ON CONFLICT (x) DO UPDATE SET x = 2; END;",
            level - 1
        )
    }));
    assert_eq!(run(&(schema + "COMMIT"))["type"], "ok");
    for sql in ["UPDATE t0 SET x = 1", "BEGIN; UPDATE t0 SET x = 1"] {
        let result = run(sql).to_string();
        assert!(result.contains("too complex"), "{sql}: {result}");
    }
}
