//! Statements, scripts and batches.

use serde_json::{Value, json};

use super::{Stream, execute, not, ok, rejection, step, transaction, with_table};

#[test]
fn values_of_every_type_round_trip() {
    let fixture = with_table(|_| {});
    let mut args = json!([
        { "type": "null" },
        { "type": "integer", "value": "-9223372036854775808" },
        { "type": "float", "value": 1 },
        { "type": "text", "value": "é\"\n\u{0}😀" },
        { "type": "blob", "base64": "AP8=" },
    ]);
    let stmt = json!({ "sql": "SELECT ?, ?, ?, ?, ?;", "args": args, "unknown": [] });
    let result = Stream::new(&fixture).one(json!({ "type": "execute", "stmt": stmt }));
    (args[2]["value"], args[4]["base64"]) = (json!(1.0), json!("AP8"));
    assert_eq!(result["rows"], json!([args]));
    let infinite = json!([execute("SELECT -9e999")]);
    for (path, headers, value) in [
        ("/v2/pipeline", "", "-9e999"),
        ("/v3/pipeline", "", "null"),
        ("/v3/pipeline", "X-Rq-Level: none\r\n", "-9e999"),
    ] {
        let stream = Stream { headers: headers.to_owned(), ..Stream::new(&fixture) };
        let response = fixture.send(stream.request(path, "requests", &infinite));
        let expected = format!(r#"[[{{"type":"float","value":{value}}}]]"#);
        assert!(response.text().contains(&expected), "{}", response.text());
    }
}

#[test]
fn a_write_has_rows_counters_and_extended_codes() {
    let fixture = with_table(|_| {});
    let mut stream = Stream::new(&fixture);
    let result = stream.one(execute("INSERT INTO t VALUES (7, 'a') RETURNING id"));
    assert_eq!(super::summary(&result), "7");
    assert_eq!(
        (&result["affected_row_count"], &result["last_insert_rowid"]),
        (&json!(1), &json!("7"))
    );
    assert_eq!(stream.run("SELECT last_insert_rowid(), changes()"), "7,1");
    let result = stream.one(execute("SELECT v, 1 AS one FROM t"));
    let columns = json!([{ "name": "v", "decltype": "TEXT" }, { "name": "one", "decltype": null }]);
    assert_eq!((&result["cols"], result.get("last_insert_rowid")), (&columns, Some(&Value::Null)));
    assert_eq!(
        stream.one(execute("INSERT INTO t VALUES (8, 'a')")),
        json!({
            "message": "UNIQUE constraint failed: t.v",
            "code": "SQLITE_CONSTRAINT",
            "extended_code": "SQLITE_CONSTRAINT_UNIQUE",
        })
    );
    for (sql, code) in [
        (" ; -- nothing", "SQL_NO_STATEMENT"),
        ("SELECT 1; SELECT 2", "SQL_MANY_STATEMENTS"),
        ("SELECT ?", "ARGS_INVALID"),
        ("SELEC", "SQLITE_ERROR"),
        ("ATTACH 'x' AS x", "SQLITE_AUTH"),
    ] {
        assert_eq!(stream.run(sql), code, "{sql}");
    }
}

#[test]
fn describe_sees_the_open_transaction() {
    let fixture = with_table(|_| {});
    let mut stream = Stream::new(&fixture);
    stream.all(&["BEGIN", "CREATE TABLE u (a DateTime)"]);
    let sql = "INSERT INTO u VALUES (:a), (?) RETURNING a";
    let described = stream.one(json!({ "type": "describe", "sql": sql }));
    assert_eq!(described["params"], json!([{ "name": ":a" }, { "name": null }]));
    assert_eq!(described["cols"][0]["name"], "a");
    assert_eq!([&described["is_explain"], &described["is_readonly"]], [false, false]);
    assert_eq!(stream.run("SELECT count(*) FROM u"), "0");
    stream.pipeline(&[json!({ "type": "close" })]);
    assert_eq!(stream.baton, Value::Null);
    assert_eq!(stream.run("SELECT * FROM u"), "SQLITE_ERROR");
}

#[test]
fn a_sequence_stops_at_its_first_error_and_may_leave_a_transaction_open() {
    let fixture = with_table(|_| {});
    let mut stream = Stream::new(&fixture);
    let sql = "INSERT INTO t VALUES (1, 'a;'); SELECT 1; BEGIN; INSERT INTO t VALUES (2, 'b'); oops; COMMIT";
    assert_eq!(stream.one(json!({ "type": "sequence", "sql": sql }))["code"], "SQLITE_ERROR");
    assert!(!stream.is_autocommit());
    assert_eq!(Stream::new(&fixture).run("SELECT v FROM t"), "a;");
    stream.all(&["COMMIT"]);
    assert_eq!(Stream::new(&fixture).run("SELECT v FROM t"), "a;,b");
}

#[test]
fn conditions_decide_which_steps_run() {
    let fixture = with_table(|_| {});
    let error = |step: usize| json!({ "type": "error", "step": step });
    let steps = [
        step("oops", &Value::Null),
        step("SELECT 1", &ok(0)),
        step("SELECT 2", &error(1)),
        step("SELECT 3", &json!({ "type": "and", "conds": [ok(2), not(&error(0))] })),
        step("BEGIN", &json!({ "type": "or", "conds": [ok(0), { "type": "is_autocommit" }] })),
        step("SELECT 5", &json!({ "type": "is_autocommit" })),
    ];
    assert_eq!(Stream::new(&fixture).batch(&steps), ["SQLITE_ERROR", "-", "2", "-", "ok", "-"]);
}

#[test]
fn an_atomic_batch_has_the_results_of_its_steps_without_an_interactive_transaction() {
    let fixture = with_table(|_| {});
    let mut stream = Stream::new(&fixture);
    stream.all(&["CREATE TABLE child (id REFERENCES t DEFERRABLE INITIALLY DEFERRED)"]);
    let (insert, count) = ("INSERT INTO t VALUES (1, 'a')", "SELECT count(*) FROM t");
    let counters = fixture.slot.get().unwrap().transaction_counters();
    for (statements, expected) in [
        (&[insert, insert, count][..], &["ok", "ok", "SQLITE_CONSTRAINT", "-", "-", "ok"][..]),
        (&[count, "SELECT nope", insert], &["ok", "0", "SQLITE_ERROR", "-", "-", "ok"]),
        (&["INSERT INTO child VALUES (9)"], &["ok", "ok", "SQLITE_CONSTRAINT", "ok"]),
        (&[insert, count, "DELETE FROM t"], &["ok", "ok", "1", "ok", "ok", "-"]),
    ] {
        let mut steps = transaction(0, "BEGIN IMMEDIATE", statements);
        let before = counters.committed.get() + counters.rolled_back.get();
        assert_eq!(stream.batch(&steps), expected);
        assert_eq!(counters.committed.get() + counters.rolled_back.get(), before);
        // An equivalent condition that is not recognized makes the steps run one by one.
        steps[1]["condition"] = not(&not(&ok(0)));
        assert_eq!(stream.batch(&steps), expected);
        assert_eq!(counters.committed.get() + counters.rolled_back.get(), before + 1);
    }
    // Without a write, only the lock makes BEGIN IMMEDIATE wait for a write that is still running.
    for (begin, transactions) in [("BEGIN", 0), ("BEGIN IMMEDIATE", 1)] {
        let before = counters.committed.get() + counters.rolled_back.get();
        assert_eq!(stream.batch(&transaction(0, begin, &[count])), ["ok", "0", "ok", "-"]);
        assert_eq!(counters.committed.get() + counters.rolled_back.get(), before + transactions);
    }
    let failing = transaction(0, "BEGIN", &[count, "SELECT nope", count]);
    assert_eq!(stream.batch(&failing), ["ok", "0", "SQLITE_ERROR", "-", "-", "ok"]);
    let readonly = transaction(0, "BEGIN TRANSACTION READONLY", &[insert]);
    assert_eq!(stream.batch(&readonly), ["ok", "SQLITE_READONLY", "-", "ok"]);

    let committed = counters.committed.get();
    let mut migration = vec![step("PRAGMA foreign_keys=off", &Value::Null)];
    migration.extend(transaction(1, "BEGIN DEFERRED", &["INSERT INTO child VALUES (9)"]));
    migration.push(step("PRAGMA foreign_keys=on", &Value::Null));
    assert_eq!(stream.batch(&migration), ["ok", "ok", "ok", "ok", "-", "ok"]);
    assert_eq!(
        (counters.committed.get(), stream.run("SELECT * FROM child")),
        (committed, "9".into())
    );
}

#[test]
fn a_malformed_request_changes_nothing_and_keeps_its_baton() {
    let fixture = with_table(|options| options.limits.statements_max = 4);
    let mut stream = Stream::new(&fixture);
    stream.all(&["BEGIN"]);
    let batch = |steps: &[Value]| json!({ "type": "batch", "batch": { "steps": steps } });
    let with =
        |arg: Value| json!({ "type": "execute", "stmt": { "sql": "SELECT ?", "args": [arg] } });
    let deep = (0..40).fold(json!({ "type": "is_autocommit" }), |inner, _| not(&inner));
    for (request, problem) in [
        (json!({ "type": "dance" }), "requests[1]: unknown type of request \"dance\""),
        (json!({ "type": "execute", "stmt": {} }), "exactly one of `sql` and `sql_id`"),
        (json!({ "type": "close" }), "`close` must be the last request"),
        (batch(&[step("SELECT 1", &ok(0))]), "steps[0]: the condition names step 0"),
        (batch(&[step("SELECT 1", &deep)]), "nested more than 32 deep"),
        (batch(&vec![step("SELECT 1", &Value::Null); 3]), "more than 4 statements"),
        (with(json!({ "type": "integer", "value": "1.5" })), "args[0]: an integer must be"),
        (with(json!({ "type": "blob", "base64": "?" })), "invalid base64"),
        (with(json!(1)), "expected a value with a type"),
    ] {
        let response =
            stream.send(&[execute("INSERT INTO t VALUES (1, 'a')"), request, execute("COMMIT")]);
        let message = rejection(&response, 400, "INVALID_REQUEST");
        assert!(message.contains(problem), "{message}");
    }
    rejection(&fixture.post("/v2/pipeline", "{"), 400, "INVALID_REQUEST");
    assert_eq!(stream.run("SELECT count(*) FROM t"), "0");
    assert!(!stream.is_autocommit());
}

#[test]
fn a_small_cursor_has_a_line_for_each_event() {
    let fixture = with_table(|_| {});
    let mut stream = Stream::new(&fixture);
    let steps = [
        step("BEGIN", &Value::Null),
        step("INSERT INTO t VALUES (4, 'a') RETURNING v", &Value::Null),
        step("oops", &Value::Null),
        step("SELECT 1", &ok(2)),
        step("SELECT id FROM t", &Value::Null),
    ];
    let response = fixture.send(stream.request("/v3/cursor", "batch", &json!({ "steps": steps })));
    let lines: Vec<Value> =
        response.text().lines().map(|it| serde_json::from_str(it).unwrap()).collect();
    let events: Vec<_> = lines[1..].iter().map(|line| line["type"].as_str().unwrap()).collect();
    assert_eq!(
        events.join(" "),
        "step_begin step_end step_begin row step_end step_error step_begin row step_end"
    );
    assert_eq!((&lines[5]["last_insert_rowid"], &lines[7]["step"]), (&json!("4"), &json!(4)));
    assert_eq!(lines[8]["row"], json!([{ "type": "integer", "value": "4" }]));
    stream.baton = lines[0]["baton"].clone();
    stream.all(&["COMMIT"]);
}

#[test]
fn the_older_form_runs_its_statements_as_one_transaction() {
    let fixture = with_table(|_| {});
    let post = |statements: Value| -> Value {
        let response = fixture.post("/", &json!({ "statements": statements }).to_string());
        serde_json::from_slice(&response.body).unwrap()
    };
    let insert = json!({ "q": "INSERT INTO t VALUES (:id, :v)", "params": { "id": 1, ":v": "a" } });
    let select =
        json!({ "q": "SELECT *, ? AS x, ? AS y FROM t", "params": [1.5, { "base64": "AP8" }] });
    let failed = post(json!([insert, "oops", select]));
    assert_eq!(failed[1], json!({ "error": "near \"oops\": syntax error" }));
    assert_eq!(failed[2], json!({ "error": "not run, because an earlier statement failed" }));
    let left_open = post(json!(["BEGIN", insert]));
    assert!(left_open[1]["error"].as_str().unwrap().contains("rolled back"));
    let results = &post(json!([insert, select]))[1]["results"];
    assert_eq!(results["columns"], json!(["id", "v", "x", "y"]));
    assert_eq!(results["rows"], json!([[1, "a", 1.5, { "base64": "AP8" }]]));
    assert_eq!(fixture.post("/", "").status, 302);
}
