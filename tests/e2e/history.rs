//! The history of writes, and undo, on real nodes.

mod commands;
mod differential;
mod forgetting;
mod members;
mod migrations;
mod reassignments;
mod retention;
mod rules;

use rq_tests::Node;
use serde_json::{Value, json};

/// Runs a script as one request, and returns the ID of its write unless the request has failed whole.
fn try_write(node: &Node, sql: &str) -> Option<String> {
    node.post("/db/execute", json!([sql]).to_string()).header("x-rq-write").map(str::to_owned)
}

#[track_caller]
fn write(node: &Node, sql: &str) -> String {
    let response = node.post("/db/execute", json!([sql]).to_string());
    assert!(response.header("x-rq-error").is_none(), "{sql}: {}", response.text());
    response.header("x-rq-write").expect("a write has an ID").to_owned()
}

/// Returns the report of an undo. `request` has the options.
#[track_caller]
fn undo_with(node: &Node, ids: &[&str], mut request: Value) -> Value {
    request["writes"]["ids"] = json!(ids);
    let text = node.post("/db/undo", request.to_string()).text();
    serde_json::from_str(text.lines().next().unwrap()).expect(&text)
}

/// Undoes a write that has no conflict, and returns the ID of the undo.
#[track_caller]
fn undo(node: &Node, id: &str) -> String {
    let report = undo_with(node, &[id], json!({}));
    assert_eq!(report["outcome"], "done", "{report}");
    report["id"].as_str().unwrap().to_owned()
}

#[track_caller]
fn listed(node: &Node, id: &str) -> Value {
    node.get(&format!("/db/history?id={id}")).json()["writes"][0].clone()
}

/// The start of a statement that has the numbers from 1 to `count` in `n(i)`.
fn numbers(count: u32) -> String {
    format!("WITH n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < {count})")
}

/// The schema, and all rows with their row IDs, types and bytes.
fn contents(node: &Node) -> Vec<Value> {
    let mut contents = node.rows("SELECT sql FROM sqlite_schema ORDER BY name");
    let queries = node.rows(
        r#"SELECT printf('SELECT %Q, %s, %s FROM "%w"', t.name, iif(wr, 'NULL', '_rowid_'),
               group_concat(printf('quote("%w") || hex("%w")', c.name, c.name)), t.name)
           FROM pragma_table_list t, pragma_table_xinfo(t.name) c
           WHERE t.type IN ('table', 'virtual') AND t.name NOT LIKE 'sqlite%' AND hidden <> 1 GROUP BY t.name"#,
    );
    for query in queries {
        let mut rows = node.rows(query[0].as_str().unwrap());
        rows.sort_by_cached_key(Value::to_string);
        contents.append(&mut rows);
    }
    contents
}
