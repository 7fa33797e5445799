//! Interactive transactions in our own tools, with real nodes: `rq-client`, `rqsh`, and what an operator sees.

use std::fs;

use rq_client::{
    Client, Options, Statement, Transaction, TransactionError, TransactionMode, TransactionOptions,
    Value,
};
use rq_tests::{Node, Request};
use serde_json::json;
use tempfile::TempDir;
use tokio::runtime::Runtime;

use crate::{
    members::{three, wait},
    operator::{data, rqctl},
    shell::{converse, rqsh},
};

const TABLES: &str = r#"["CREATE TABLE t (id INTEGER PRIMARY KEY, n)", "INSERT INTO t VALUES (1, 10)",
    "CREATE TABLE child (id REFERENCES t DEFERRABLE INITIALLY DEFERRED)"]"#;

fn client(node: &Node) -> Client {
    let hosts = vec![node.http_addr().parse().unwrap()];
    Client::new(Options { hosts, ..Options::default() }).unwrap()
}

async fn run(transaction: &mut Transaction, sql: &str) -> Result<Vec<Value>, TransactionError> {
    Ok(transaction.execute(Statement::new(sql)).await?.rows.concat())
}

/// Types lines at the prompt, and returns the screen with its whitespace normalized.
fn screen(node: &Node, typed: &[(&str, &str)]) -> String {
    let shown = converse(node, typed.iter().map(|(prompt, line)| ((*prompt).to_owned(), *line)));
    String::from_utf8(shown).unwrap().split_whitespace().collect::<Vec<_>>().join(" ")
}

fn assert_in_order(shown: &str, expected: &[&str]) {
    expected.iter().fold(shown, |rest, text| {
        rest.split_once(text).unwrap_or_else(|| panic!("{text} is missing in {shown}")).1
    });
}

#[test]
fn a_client_transaction_sees_its_own_writes_and_survives_errors() {
    let node = Node::start();
    node.execute(TABLES);
    Runtime::new().unwrap().block_on(async {
        let mut options = TransactionOptions::default();
        options.settings = vec![Statement::new("PRAGMA foreign_keys = ON")];
        let mut open = client(&node).transaction_with(options).await.unwrap();
        let values = [
            Value::Null,
            Value::Integer(i64::MIN),
            Value::Real(2.0),
            Value::text("x'41' \"漢\""),
            Value::Blob(vec![0, 255]),
        ];
        let echo = Statement::with("SELECT ?, ?, ?, ?, ?, -1e999", values.clone());
        let expected = [&values[..], &[Value::Real(f64::NEG_INFINITY)]].concat();
        assert_eq!(open.execute(echo).await.unwrap().rows, [expected]);

        let batch =
            ["INSERT INTO t VALUES (2, 20)", "INSERT INTO t VALUES (1, 0)", "DELETE FROM t"];
        let (executed, ended) = open.execute_all(&batch.map(Statement::new)).await;
        let counts: Vec<_> =
            executed.iter().map(|it| (it.rows_affected, it.last_insert_id)).collect();
        assert_eq!(counts, [(1, Some(2))]);
        let Err(TransactionError::Statement { code, .. }) = ended else { panic!("{ended:?}") };
        assert_eq!(code, "SQLITE_CONSTRAINT_PRIMARYKEY");
        assert!(run(&mut open, "COMMIT").await.is_err());
        assert_eq!(run(&mut open, "SELECT sum(n) FROM t").await.unwrap(), [Value::Integer(30)]);
        assert_eq!(node.value("SELECT sum(n) FROM t"), 10);

        run(&mut open, "INSERT INTO child VALUES (3)").await.unwrap();
        assert!(matches!(open.try_commit().await, Err(TransactionError::Statement { .. })));
        run(&mut open, "INSERT INTO t VALUES (3, 30)").await.unwrap();
        open.commit().await.unwrap();
    });
    assert_eq!(node.value("SELECT sum(n) FROM t"), 60);
}

#[test]
fn a_client_transaction_ends_by_a_conflict_an_abort_or_a_drop() {
    let (node, runtime) = (Node::start(), Runtime::new().unwrap());
    node.execute(TABLES);
    runtime.block_on(async {
        let (client, mut options) = (client(&node), TransactionOptions::default());
        options.mode = TransactionMode::Deferred;
        let mut open = client.transaction_with(options).await.unwrap();
        run(&mut open, "SELECT n FROM t").await.unwrap();
        node.execute(r#"["UPDATE t SET n = 11"]"#);
        let error = run(&mut open, "UPDATE t SET n = 0").await.unwrap_err();
        assert!(matches!(error, TransactionError::Conflict(_)) && !open.is_open(), "{error:?}");

        let mut open = client.transaction().await.unwrap();
        run(&mut open, "UPDATE t SET n = 0").await.unwrap();
        let error = run(&mut open, "INSERT OR ROLLBACK INTO t VALUES (1, 0)").await.unwrap_err();
        assert!(matches!(error, TransactionError::Aborted { .. }), "{error:?}");
        assert!(open.commit().await.is_err());

        run(&mut client.transaction().await.unwrap(), "UPDATE t SET n = 0").await.unwrap();
    });
    let listed = || node.get("/db/transactions").json();
    wait("one is still open", || listed() == json!({ "transactions": [], "waiting_writes": 0 }));
    assert_eq!(node.value("SELECT n FROM t"), 11);
}

#[test]
fn the_client_the_shell_and_the_benchmark_begin_concurrent_transactions() {
    let nodes = [Node::builder().flags(["-limit-lock-idle=10m", "-limit-lock-hold=10m"]).start()];
    let (node, runtime) = (&nodes[0], Runtime::new().unwrap());
    node.execute(TABLES);
    let insert = "INSERT INTO t (n) VALUES (0) RETURNING id + 100;";
    let begin = |sql| {
        let mut options = TransactionOptions::default();
        options.mode = TransactionMode::Concurrent;
        let mut open = runtime.block_on(client(node).transaction_with(options)).unwrap();
        runtime.block_on(run(&mut open, sql)).unwrap();
        open
    };
    let inserting = begin(insert);
    let counting = begin("UPDATE t SET n = 1 WHERE id = 1 RETURNING (SELECT count(*) FROM t)");

    // After a plain BEGIN, the other write would take the ID that the shell has shown.
    let other = format!(r#".shell curl -sf {}/db/execute -d '["{insert}"]'"#, node.http_addr());
    let typed = [
        ("weak> ", &*format!("BEGIN CONCURRENT; {insert}")),
        ("tx(1)> ", &other),
        ("tx(1)> ", "COMMIT;"),
        ("weak> ", ".exit"),
    ];
    assert_in_order(&screen(node, &typed), &[" 103 │", "committed: 1 statement"]);
    runtime.block_on(inserting.commit()).unwrap();
    let error = runtime.block_on(counting.commit()).unwrap_err();
    assert!(matches!(error, TransactionError::Conflict(_)), "{error:?}");
    assert_eq!(rqsh(&nodes, &[], &format!("BEGIN CONCURRENT; {insert} COMMIT;")).0, 0);
    assert_eq!(node.value("SELECT count(*) FROM t"), 5);

    let result = data(
        &nodes,
        &["bench", "--concurrent", "--pause=2ms", "--warmup=0", "--duration=500ms", "--timeout=1m"],
    );
    assert_eq!(result["refused"], 0);
}

#[test]
fn a_concurrent_insert_never_leaves_a_driver_with_an_earlier_rowid() {
    let (node, runtime) = (Node::start(), Runtime::new().unwrap());
    node.execute(
        r#"["CREATE TABLE a (id INTEGER PRIMARY KEY)", "CREATE TABLE b (k PRIMARY KEY)"]"#,
    );
    let insert = "INSERT INTO b VALUES (random())";
    let requests = ["BEGIN", "INSERT INTO a DEFAULT VALUES", insert, "COMMIT"]
        .map(|sql| json!({ "type": "execute", "stmt": { "sql": sql } }));
    let body = json!({ "requests": requests }).to_string();
    let results = &node.post("/begin/concurrent/v2/pipeline", body).json()["results"];
    let rowid = |index: usize| &results[index]["response"]["result"]["last_insert_rowid"];
    assert_eq!([rowid(1), rowid(2)], ["1", "0"]);
    assert_eq!(node.value("SELECT count(*) FROM b"), 1);

    let mut options = TransactionOptions::default();
    options.mode = TransactionMode::Concurrent;
    let mut open = runtime.block_on(client(&node).transaction_with(options)).unwrap();
    let executed = runtime.block_on(open.execute(Statement::new(insert))).unwrap();
    assert_eq!(executed.last_insert_id, None);
}

#[test]
fn an_operator_lists_and_aborts_the_transactions_of_all_nodes() {
    let nodes = three(&["-limit-lock-idle=10m", "-limit-lock-hold=10m", "-limit-lock-wait=50s"]);
    nodes[0].execute(TABLES);
    let runtime = Runtime::new().unwrap();
    let mut holder = runtime.block_on(client(&nodes[1]).transaction()).unwrap();
    runtime.block_on(run(&mut holder, "UPDATE t SET n = 'secret'")).unwrap();
    let second = client(&nodes[2]);
    let waiter = runtime.spawn(async move { second.transaction().await?.commit().await });
    let list = || data(&nodes[2..], &["transaction", "list"]);
    wait("none waits", || list()[1]["state"] == "waiting");
    let listed = list();
    let fields = |index: usize| json!(["node", "holds_lock", "sql"].map(|it| &listed[index][it]));
    assert_eq!(fields(0), json!(["2", true, "UPDATE t SET n = 'secret'"]));
    assert_eq!((fields(1), listed.get(2)), (json!(["3", false, "BEGIN IMMEDIATE"]), None));
    let id = listed[0]["id"].as_str().unwrap();
    let table = rqctl(&nodes, &["transaction", "list"]).1;
    assert_in_order(&table, &["LOCK", id, "writing", "held", "UPDATE t", "waiting"]);

    let status = nodes[1].get("/status?key=transactions").json();
    assert_eq!((&status["open"], &status["oldest"][0]["id"]), (&json!(1), &json!(id)));
    assert!(!nodes[1].get("/status").text().contains("'secret'"));
    let has =
        |node: &Node, sample: &str| node.get("/metrics").text().lines().any(|it| it == sample);
    assert!(
        has(&nodes[0], "rq_transactions_open 0") && has(&nodes[0], "rq_transactions_waiting 1")
    );
    assert!(has(&nodes[1], "rq_transactions_open 1"));

    let (code, _, said) = rqctl(&nodes, &["node", "drain", "2"]);
    assert!(code == 0 && said.contains("node 2 still has 1 open transaction,"), "{code}: {said}");

    let abort = |words: &[&str]| rqctl(&nodes, &[&["transaction", "abort"], words].concat()).0;
    assert_eq!([abort(&["7"]), abort(&["0000000000000007"]), abort(&[id])], [2, 9, 11]);
    assert_eq!((abort(&[id, "--dry-run"]), &list()[0]["holds_lock"]), (0, &json!(true)));
    assert_eq!(abort(&[id, "--yes"]), 0);
    runtime.block_on(waiter).unwrap().unwrap();
    let error = runtime.block_on(holder.commit()).unwrap_err();
    assert!(error.to_string().contains("aborted by an operator"), "{error}");
    assert_eq!(nodes[0].value("SELECT n FROM t"), 10);
    assert!(has(&nodes[1], "rq_transactions_aborted_total 1"));
    assert!(has(&nodes[2], "rq_transactions_committed_total 1"));
    assert_eq!(data(&nodes, &["node", "drain", "2"])["open_transactions"], 0);
}

#[test]
fn listing_and_aborting_need_their_permissions() {
    let place = TempDir::new().unwrap();
    let users = place.path().join("users.json");
    let user = |name, perms: &[&str]| json!({ "username": name, "password": "p", "perms": perms });
    let all = [user("*", &["status", "ready"]), user("q", &["query"]), user("a", &["all"])];
    fs::write(&users, json!(all).to_string()).unwrap();
    let node = Node::builder().flags(["-auth", users.to_str().unwrap()]).start();
    let (query, admin) = ("Basic cTpw", "Basic YTpw");
    for (method, id, user, status) in [
        ("GET", "", "", 401),
        ("GET", "", query, 200),
        ("DELETE", "/0000000000000007", query, 401),
        ("DELETE", "/0000000000000007", admin, 404),
        ("DELETE", "/+000000000000007", admin, 400),
        ("DELETE", "", admin, 400),
        ("POST", "", admin, 405),
    ] {
        let request = Request::new(method, &format!("/db/transactions{id}"), "");
        let response = node.request(&request.header("Authorization", user));
        assert_eq!(response.status, status, "{method} {id} {user}");
    }
}

#[test]
fn the_prompt_shows_the_effects_of_a_transaction_before_its_commit() {
    let (node, place) = (Node::start(), TempDir::new().unwrap());
    node.execute(TABLES);
    let script = place.path().join("rows.sql");
    fs::write(&script, "INSERT INTO u VALUES (1);\n".repeat(1500)).unwrap();
    let read = format!(".read {}", script.display());
    let typed = [
        ("weak> ", "BEGIN; UPDATE t SET n = 77 WHERE id = 1; SELECT n FROM t; ROLLBACK;"),
        ("weak> ", ".param set v 5"),
        ("weak> ", "BEGIN; INSERT INTO t (n) VALUES (:v); SELECT last_insert_rowid() + 100;"),
        ("tx(2)> ", "CREATE TEMP TABLE kept AS SELECT * FROM t; CREATE TABLE u (a);"),
        ("tx(4)> ", "SAVEPOINT a; DELETE FROM t WHERE n > 0; ROLLBACK TO a;"),
        ("tx(7)> ", ".schema u"),
        ("tx(7)> ", ".at weak SELECT sum(n) + 200 FROM t;"),
        ("tx(7)> ", "SELECT sum(n) + 200 FROM kept;"),
        ("tx(8)> ", ".tx try"),
        ("tx(8)> ", &read),
        ("tx(1508)> ", "COMMIT;"),
        ("weak> ", "SAVEPOINT s; INSERT INTO u VALUES (500); RELEASE s;"),
        ("weak> ", "BEGIN; DELETE FROM u WHERE a;"),
        ("tx(1)> ", ".exit"),
    ];
    assert_in_order(
        &screen(&node, &typed),
        &[
            "│ 77 │",
            "rolled back: 2 statements",
            " 102 │",
            "2 rows affected",
            "CREATE TABLE u (a)",
            " 210 │",
            " 215 │",
            "rows affected: 1, -, -, -, -, 2, -, -",
            "1500 rows affected",
            "committed: 1508 statements",
            "committed: 2 statements",
            "was rolled back",
        ],
    );
    assert_eq!(node.value("SELECT sum(n) || ' ' || (SELECT sum(a) FROM u) FROM t"), "15 2000");
    assert_eq!(node.get("/db/transactions").json()["transactions"], json!([]));
}

#[test]
fn a_person_blocks_nobody_and_can_retry_after_a_conflict() {
    // If the shell kept the write lock, the other write would fail.
    let flags = ["-limit-lock-idle=10m", "-limit-lock-hold=10m"];
    let node = Node::builder().flags(flags).start();
    node.execute(TABLES);
    let other =
        |sql: &str| format!(r#".shell curl -sf {}/db/execute -d '["{sql}"]'"#, node.http_addr());
    let (unrelated, conflicting) =
        (other("INSERT INTO t VALUES (9, 0)"), other("UPDATE t SET n = 20"));
    let typed = [
        ("weak> ", "BEGIN; UPDATE t SET n = n + 1 WHERE id = 1 RETURNING n;"),
        ("tx(1)> ", &unrelated),
        ("tx(1)> ", "INSERT INTO child VALUES (404);"),
        ("tx(2)> ", &conflicting),
        ("tx(2)> ", "COMMIT;"),
        ("tx(2) aborted> ", "SELECT 1;"),
        ("tx(2) aborted> ", ".tx retry"),
        ("tx(2)> ", ".tx drop 2"),
        ("tx(1)> ", "COMMIT;"),
        ("weak> ", ".exit"),
    ];
    let expected = [
        "│ 11 │",
        "another write changed data",
        ".tx retry runs its statements again",
        "the statement was not run",
        "│ 21 │",
        "committed: 1 statement",
    ];
    assert_in_order(&screen(&node, &typed), &expected);
    let rows = "SELECT group_concat(n) || ' ' || (SELECT count(*) FROM child) FROM t";
    assert_eq!(node.value(rows), "21,20 0");
}

#[test]
fn a_script_has_savepoints_and_shows_its_rows_before_a_rollback() {
    let nodes = [Node::start()];
    nodes[0].execute(TABLES);
    let run = |script: &str| rqsh(&nodes, &["--no-header"], script);
    let script = "BEGIN; UPDATE t SET n = 77; SELECT n FROM t; ROLLBACK; SELECT n FROM t;";
    assert_eq!(run(script), (0, "77\n10\n".to_owned(), String::new()));
    let (code, printed, said) = run("BEGIN; DELETE FROM nope; SELECT 1; ROLLBACK;");
    assert_eq!((code, printed.as_str()), (3, ""), "{said}");
    assert!(said.contains("statement 1 of the transaction: no such table: nope"), "{said}");
    let script =
        "SAVEPOINT a; UPDATE t SET n = 11; SAVEPOINT a; DELETE FROM t; ROLLBACK TO a; RELEASE a;
                  SELECT n FROM t; RELEASE a;";
    assert_eq!(run(script), (0, "11\n".to_owned(), String::new()));
    assert_eq!(run("BEGIN; DELETE FROM t; RELEASE nope; COMMIT;").0, 3);
    assert_eq!(nodes[0].value("SELECT n FROM t"), 11);
    // The transactions that commit were atomic requests, not sessions.
    assert!(nodes[0].get("/metrics").text().contains("\nrq_transactions_committed_total 0\n"));
}
