//! A response neither loses data nor reports success for what has not happened.

use rq_tests::{Node, cluster::Cluster};
use serde_json::{Value, json};

/// The first result of a request.
fn first(node: &Node, target: &str, body: &Value) -> Value {
    node.post(target, body.to_string()).json()["results"][0].clone()
}

/// The error of the first result, where client libraries look for it; empty if there is none.
fn error(node: &Node, target: &str, body: &Value) -> String {
    first(node, target, body)["error"].as_str().unwrap_or_default().to_owned()
}

#[test]
fn a_column_becomes_a_blob_whichever_row_has_the_invalid_bytes() {
    let node = Node::start();
    node.execute(
        r#"["CREATE TABLE t (b BLOB, note TEXT)",
            "INSERT INTO t VALUES (x'225c', 'a\",[:'), (NULL, 'b'), ('é', 'c'), (7, 'd'), (x'ff', 'e'), (x'61', 'f')"]"#,
    );
    let select = json!(["SELECT note, b AS declared, +b AS a FROM t"]);
    let column = |rows: &Value, key: &dyn Fn(&Value) -> Value| -> Value {
        rows.as_array().unwrap().iter().map(key).collect()
    };

    let result = first(&node, "/db/query", &select);
    let encoded = json!(["Ilw=", null, "w6k=", 7, "/w==", "YQ=="]);
    assert_eq!(result["types"], json!(["text", "blob", "blob"]));
    assert_eq!(column(&result["values"], &|row| row[2].clone()), encoded);
    assert_eq!(result["values"][0][0], "a\",[:");

    let result = first(&node, "/db/query?associative&blob_array", &select);
    assert_eq!(result["types"], json!({ "a": "blob", "declared": "blob", "note": "text" }));
    let arrays = json!([[34, 92], null, [195, 169], 7, [255], [97]]);
    assert_eq!(column(&result["rows"], &|row| row["a"].clone()), arrays);
    assert_eq!(result["rows"][0]["note"], "a\",[:");

    // Concatenation gives a text, RETURNING takes another path, and valid UTF-8 stays text.
    let result = first(
        &node,
        "/db/request",
        &json!(["DELETE FROM t WHERE note = 'e' RETURNING b || x'00', x'61'"]),
    );
    assert_eq!(result["types"], json!(["blob", "text"]));
    assert_eq!(result["values"], json!([["/wA=", "a"]]));
}

#[test]
fn invalid_bytes_after_streamed_rows_fail_and_name_exact() {
    let node = Node::start();
    let select =
        json!(["WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT 200000) \
                         SELECT iif(i < 200000, CAST(printf('%050d', i) AS BLOB), x'ff') FROM n"]);
    assert!(error(&node, "/db/query", &select).contains("parameter exact"));
    assert_eq!(first(&node, "/db/query?exact", &select)["values"][199_999], json!([[255]]));
}

#[test]
fn a_parameter_without_a_value_changes_nothing_on_any_path() {
    let cluster = Cluster::builder(3).start();
    cluster.node(0).execute(r#"["CREATE TABLE t (a)", "INSERT INTO t VALUES ('old')"]"#);
    let misspelled = json!([["UPDATE t SET a = :a", { "A": "new" }]]);
    for node in [0, 1, 2].map(|member| cluster.node(member)) {
        for target in
            ["/db/execute", "/db/request?transaction", "/db/execute?queue&wait", "/db/query"]
        {
            assert!(
                error(node, target, &misspelled).contains("no value for parameter :a"),
                "{target}"
            );
        }
        assert_eq!(node.post("/db/execute?queue", misspelled.to_string()).status, 400);
    }

    let node = cluster.node(0);
    let twice =
        |second| json!([["UPDATE t SET a = :a; SELECT :a", { "a": "old" }, { "a": second }]]);
    assert!(error(node, "/db/execute", &twice("new")).contains("different values"));
    assert_eq!(error(node, "/db/execute", &twice("old")), "");
    assert_eq!(node.value("SELECT a FROM t"), "old");
    node.execute(r#"[["UPDATE t SET a = :a", {"a": null, "unused": 1}]]"#);
    assert_eq!(node.value("SELECT a FROM t"), Value::Null);
}

#[test]
fn a_request_that_asks_for_atomicity_gets_it_and_learns_of_its_failure() {
    let node = Node::start();
    node.execute(r#"["CREATE TABLE t (a CHECK (a > 0))"]"#);
    let half = json!(["INSERT INTO t VALUES (1)", "INSERT INTO t VALUES (0)"]).to_string();
    for query in [
        "queue&wait&transaction",
        "queue=true&wait=true&transaction=true",
        "atomic=true",
        "queue&wait&atomic=true",
    ] {
        let response = node.post(&format!("/db/execute?{query}"), &half);
        assert!(response.json()["results"][1]["error"].is_string(), "{query}: {}", response.text());
        assert_eq!(node.value("SELECT count(*) FROM t"), 0, "{query}");
    }

    // One statement can be committed in part, too.
    let partial = json!(["INSERT OR FAIL INTO t VALUES (1), (0)"]);
    assert!(error(&node, "/db/execute?queue&wait&transaction", &partial).contains("CHECK"));
    assert!(error(&node, "/db/execute?queue&wait", &json!(["ATTACH 'x' AS x"])).contains("ATTACH"));
    assert_eq!(node.value("SELECT count(*) FROM t"), 0);

    for query in ["queue&wait", "atomic=false"] {
        let response = node.post(&format!("/db/execute?{query}"), &half).json();
        assert!(response["results"][1]["error"].is_string(), "{query}: {response}");
    }
    assert_eq!(node.value("SELECT count(*) FROM t"), 2);
}

#[test]
fn a_failure_in_a_shared_batch_affects_only_its_own_request() {
    let flags = ["-write-queue-batch-size", "7", "-write-queue-timeout", "1h"];
    let node = Node::builder().flags(flags).start();
    node.execute(r#"["CREATE TABLE t (a CHECK (a > 0))"]"#);
    let insert = |values: [i32; 2]| {
        json!(values.map(|value| format!("INSERT INTO t VALUES ({value})"))).to_string()
    };
    for (flag, values) in [
        ("transaction", [1, 0]),
        ("transaction", [2, 3]),
        ("", [4, 0]),
        ("", [0, 5]),
        ("transaction", [6, 0]),
        ("", [7, 8]),
    ] {
        assert_eq!(node.post(&format!("/db/execute?queue&{flag}"), insert(values)).status, 200);
    }

    let last = node.post("/db/execute?queue&wait&transaction", insert([9, 10])).json();
    assert_eq!(last["results"], json!([]), "{last}");
    assert_eq!(node.value("SELECT group_concat(a) FROM t"), "2,3,4,5,7,8,9,10");
}

#[test]
fn a_request_whose_only_effect_would_be_forgotten_is_refused() {
    let mut node = Node::start();
    for target in [
        "/db/execute?transaction",
        "/db/query",
        "/db/request",
        "/db/request?exact",
        "/db/execute?queue&wait",
    ] {
        for sql in [
            "PRAGMA foreign_keys = ON",
            "pragma main.\"Recursive_Triggers\"('yes');",
            "PRAGMA journal_mode = WAL; PRAGMA case_sensitive_like = 1; PRAGMA busy_timeout = 5000",
            "BEGIN; PRAGMA defer_foreign_keys = true; COMMIT",
        ] {
            assert!(
                error(&node, target, &json!([sql])).contains("in one request"),
                "{target} {sql}"
            );
        }
        for sql in [
            "PRAGMA foreign_keys = OFF",
            "PRAGMA foreign_keys",
            "PRAGMA synchronous = NORMAL; PRAGMA cache_size = -2000; PRAGMA analysis_limit = 400",
            "PRAGMA foreign_keys = ON; SELECT 1",
            "PRAGMA secure_delete = OFF",
        ] {
            assert_eq!(error(&node, target, &json!([sql])), "", "{target} {sql}");
        }
    }
    for sql in [
        "CREATE TEMP TABLE t (a)",
        "CREATE TABLE IF NOT EXISTS \"Temp\".t (a)",
        "CREATE TEMPORARY VIEW v AS SELECT 1",
        "CREATE TEMP TABLE t (a); CREATE UNIQUE INDEX i ON [T] (a)",
    ] {
        assert!(error(&node, "/db/execute", &json!([sql])).contains("in one request"), "{sql}");
    }
    node.execute(r#"["CREATE TABLE temp (a)"]"#);
    node.execute(r#"["CREATE TEMP TABLE t (a)", "CREATE INDEX t_a ON temp (a)"]"#);
    node.execute(r#"["CREATE TEMP TABLE t AS SELECT 1", "INSERT INTO main.temp SELECT * FROM t"]"#);

    // rqsh tests a setting with `exact`. The advice of the refusal works for everybody else.
    let enable = json!(["PRAGMA foreign_keys = ON"]);
    assert_eq!(error(&node, "/db/query?exact", &enable), "");
    assert!(error(&node, "/db/execute", &enable).contains("rqd -fk"));
    node.restart_with(&["-fk"]);
    assert_eq!(error(&node, "/db/execute", &enable), "");
    assert!(
        error(&node, "/db/execute", &json!(["PRAGMA foreign_keys = 0"])).contains("in one request")
    );
}

#[test]
fn secure_delete_is_refused_and_its_advice_erases_the_rows() {
    let node = Node::start();
    node.execute(
        r#"["CREATE TABLE t (a)",
            "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT 999) INSERT INTO t SELECT 'CONFIDENTIAL' FROM n"]"#,
    );
    for value in ["= ON", "(1)", "= 'fast'"] {
        let pragma = format!("PRAGMA main.secure_delete {value}");
        for target in ["/db/execute", "/db/query?exact", "/db/request"] {
            assert!(
                error(&node, target, &json!([pragma, "DELETE FROM t"])).contains("VACUUM"),
                "{pragma}"
            );
        }
        // The second script runs on a copy of the database.
        for script in
            [format!("{pragma}; DELETE FROM t"), format!("{pragma}; VACUUM; DELETE FROM t")]
        {
            assert!(node.post("/db/load", &script).text().contains("history forget"), "{script}");
        }
        let pipeline = json!({ "requests": [{ "type": "execute", "stmt": { "sql": pragma } }] });
        assert!(node.post("/v2/pipeline", pipeline.to_string()).text().contains("history forget"));
    }
    assert_eq!(node.value("SELECT count(*) FROM t"), 999);

    node.execute(r#"["DELETE FROM t"]"#);
    node.execute(r#"["VACUUM"]"#);
    assert!(!String::from_utf8_lossy(&node.get("/db/backup").body).contains("CONFIDENTIAL"));
}

#[test]
fn a_misspelled_choice_gets_status_400() {
    let node = Node::start();
    node.execute(r#"["CREATE TABLE notes (a)", "CREATE VIEW v AS SELECT 1"]"#);
    for (target, status) in [
        ("/db/query?q=SELECT%201&level=linearisable", 400),
        ("/db/query?q=SELECT%201&level=", 200),
        ("/db/backup?fmt=slq", 400),
        ("/db/backup?fmt=sql&tables=notes,typo", 400),
        ("/db/backup?fmt=sql&tables=typo&extract", 400),
        ("/db/backup?fmt=sql&tables=v", 400),
        ("/db/backup?tables=notes", 400),
        ("/db/backup?fmt=sql&tables=NOTES", 200),
    ] {
        assert_eq!(node.get(target).status, status, "{target}");
    }
}

#[test]
fn a_cursor_has_no_line_separator_within_a_line() {
    let node = Node::start();
    let text = "a\u{2028}b\u{2029}c\u{85}d\u{b}\u{c}\u{1c}é";
    let steps = [format!("SELECT '{text}' AS \"{text}\""), format!("SELECT * FROM \"{text}\"")];
    let steps = steps.map(|sql| json!({ "stmt": { "sql": sql } }));
    let body = node.post("/v3/cursor", json!({ "batch": { "steps": steps } }).to_string()).text();

    assert!(
        !body.contains(['\u{2028}', '\u{2029}', '\u{85}', '\u{b}', '\u{c}', '\u{1c}']),
        "{body}"
    );
    let mut entries = body.lines().map(|line| serde_json::from_str::<Value>(line).unwrap());
    assert_eq!(entries.find(|entry| entry["type"] == "row").unwrap()["row"][0]["value"], text);
}
