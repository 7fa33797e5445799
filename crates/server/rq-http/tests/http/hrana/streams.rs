//! Batons, and what happens to a stream that is idle, interrupted or one too many.

use std::time::Duration;

use serde_json::{Value, json};

use super::{ENDLESS, Stream, execute, metric, rejection, transaction, with_table};
use crate::harness::{Fixture, eventually};

fn store(id: i32, sql: &str) -> Value {
    json!({ "type": "store_sql", "sql_id": id, "sql": sql })
}

fn stored(id: i32) -> Value {
    json!({ "type": "execute", "stmt": { "sql_id": id } })
}

pub(super) fn with_limits(adjust: impl FnOnce(&mut rq_node::TransactionLimits)) -> Fixture {
    let fixture = Fixture::start_without_node(|_| {});
    fixture.open_node_with(|options| adjust(&mut options.transactions));
    Stream::new(&fixture).all(&["CREATE TABLE t (id)"]);
    fixture
}

#[test]
fn settings_and_counters_travel_in_the_baton_to_any_node() {
    let (first, second) = (with_table(|_| {}), with_table(|_| {}));
    let mut stream = Stream::new(&first);
    assert_eq!(stream.run("PRAGMA foreign_keys"), "1");
    stream.all(&["PRAGMA foreign_keys = off", "PRAGMA case_sensitive_like = on"]);
    stream.all(&["INSERT INTO t VALUES (42, 'a')"]);
    assert_eq!(metric(&first, "rq_sessions"), 0);
    stream.fixture = &second;
    assert_eq!(stream.run("SELECT 'a' LIKE 'A', last_insert_rowid()"), "0,42");
    assert_eq!(stream.run("PRAGMA foreign_keys"), "0");
    assert_eq!(Stream::new(&second).run("SELECT 'a' LIKE 'A', last_insert_rowid()"), "1,0");
}

#[test]
fn the_baton_of_a_transaction_is_valid_once() {
    let fixture = with_table(|_| {});
    let mut stream = Stream::new(&fixture);
    stream.all(&["BEGIN"]);
    let first = stream.clone();
    stream.all(&["INSERT INTO t VALUES (1, 'a')"]);
    rejection(&first.send(&[execute("SELECT 1")]), 400, "BATON_INVALID");
    let last = stream.clone();
    assert_eq!(metric(&fixture, "rq_sessions"), 1);
    stream.all(&["COMMIT"]);
    assert_eq!(metric(&fixture, "rq_sessions"), 0);
    // A repeated COMMIT must not be told that nothing was committed.
    assert_eq!(last.clone().run("COMMIT"), "OUTCOME_UNKNOWN");
    let results = last.clone().pipeline(&[execute("DELETE FROM t"), store(1, "END"), stored(1)]);
    assert_eq!(
        [&results[0]["error"]["code"], &results[2]["error"]["code"]],
        ["OUTCOME_UNKNOWN"; 2]
    );
    // Another process knows nothing about the transaction, also after it has responded to other requests.
    let other = with_table(|_| {});
    let mut moved = Stream { fixture: &other, ..last };
    assert_eq!(moved.run("SELECT 1"), "SQLITE_ABORT");
    assert_eq!(moved.run("COMMIT"), "OUTCOME_UNKNOWN");
    moved.all(&["ROLLBACK"]);
    assert_eq!(stream.run("SELECT v FROM t"), "a");
    stream.baton = json!("made-up");
    rejection(&stream.send(&[]), 400, "BATON_INVALID");
}

#[test]
fn a_rollback_may_have_the_previous_baton_of_the_same_transaction() {
    let fixture = with_table(|_| {});
    for (statements, is_accepted) in [
        (&["INSERT INTO t VALUES (1, 'b')"][..], true),
        (&["INSERT OR ROLLBACK INTO t VALUES (1, 'b')"], true),
        (&["ROLLBACK", "BEGIN"], false),
        (&["COMMIT"], false),
    ] {
        let mut stream = Stream::new(&fixture);
        stream.all(&["BEGIN"]);
        let older = stream.clone();
        stream.all(&["INSERT INTO t VALUES (1, 'a')"]);
        let previous = stream.clone();
        stream.pipeline(&statements.iter().map(|sql| execute(sql)).collect::<Vec<_>>());
        rejection(&older.send(&[execute("ROLLBACK")]), 400, "BATON_INVALID");
        if is_accepted {
            let mut driver = previous.clone();
            driver.all(&["ROLLBACK"]);
            assert_eq!(driver.run("SELECT count(*) FROM t"), "0");
            assert_eq!(metric(&fixture, "rq_sessions"), 0);
        }
        rejection(&previous.send(&[execute("ROLLBACK")]), 400, "BATON_INVALID");
    }
}

#[test]
fn a_failed_commit_may_be_followed_by_one_rollback() {
    let fixture = with_table(|_| {});
    let mut stream = Stream::new(&fixture);
    stream.all(&["BEGIN CONCURRENT", "INSERT INTO t VALUES (1, 'a')"]);
    Stream::new(&fixture).all(&["INSERT INTO t VALUES (1, 'b')"]);
    let mut previous = stream.clone();
    assert_eq!(stream.run("COMMIT"), "SQLITE_BUSY");
    assert!(stream.is_autocommit());
    stream.clone().all(&["BEGIN", "ROLLBACK"]);
    previous.all(&["ROLLBACK"]);
    stream.all(&["ROLLBACK"]);
    assert_eq!(stream.run("ROLLBACK"), "SQLITE_ERROR");
}

#[test]
fn a_request_with_a_begin_that_only_sessions_know_is_refused_whole() {
    let fixture = with_table(|_| {});
    let mut stream = Stream::new(&fixture);
    let insert = "INSERT INTO t (v) VALUES ('; begin concurrent')";
    for path in ["/db/execute", "/db/request", "/db/execute?queue&wait"] {
        for begin in ["BEGIN CONCURRENT", "SELECT 1; begin /* now */ readonly;"] {
            let response = fixture.post(path, &json!([begin, insert, "ROLLBACK"]).to_string());
            assert!(response.text().contains("use BEGIN"), "{path}: {}", response.text());
        }
    }
    assert_eq!(stream.run("SELECT count(*) FROM t"), "0");
    fixture.post("/db/execute", &json!(["BEGIN", insert, "COMMIT"]).to_string());
    assert_eq!(stream.run("SELECT count(*) FROM t"), "1");
}

#[test]
fn stored_texts_can_be_replaced_and_closed_within_their_limits() {
    let fixture = with_table(|_| {});
    let mut stream = Stream::new(&fixture);
    stream.pipeline(&[store(-1, "SELECT 1"), store(-1, "SELECT 2")]);
    assert_eq!(super::summary(&stream.one(stored(-1))), "2");
    assert_eq!(stream.one(store(-1, &" ".repeat(1 << 20)))["code"], "SQL_STORE_TOO_LARGE");
    assert_eq!(stream.one(stored(-1))["code"], "SQL_NOT_STORED");
    let results = stream.pipeline(&(0..151).map(|id| store(id, "SELECT 1")).collect::<Vec<_>>());
    assert_eq!(results[149]["type"], "ok");
    assert_eq!(results[150]["error"]["code"], "SQL_STORE_TOO_MANY");
    let close = |id: i32| json!({ "type": "close_sql", "sql_id": id });
    let results = stream.pipeline(&(0..151).map(close).collect::<Vec<_>>());
    assert!(results.iter().all(|result| result["type"] == "ok"));
    assert_eq!(metric(&fixture, "rq_sessions"), 0);
}

#[test]
fn an_idle_transaction_is_aborted_and_never_commits_in_part() {
    let fixture = with_limits(|limits| limits.idle = Duration::from_millis(200));
    let [mut open, mut texts, mut plain] = [(); 3].map(|()| Stream::new(&fixture));
    let setting = execute("PRAGMA case_sensitive_like = on");
    open.pipeline(&[setting, execute("BEGIN"), execute("INSERT INTO t VALUES (1)")]);
    texts.pipeline(&[store(1, "SELECT 1")]);
    plain.all(&["INSERT INTO t VALUES (2)"]);
    eventually("both expire", || metric(&fixture, "rq_sessions_expired_total") == 2);

    let error = open.one(execute("INSERT INTO t VALUES (3)"));
    assert_eq!(error["code"], "SQLITE_ABORT");
    assert!(error["message"].as_str().unwrap().contains("-limit-transaction-idle"), "{error}");
    assert!(!open.is_autocommit());
    assert_eq!(metric(&fixture, "rq_sessions"), 0);
    assert_eq!(open.run("COMMIT"), "SQLITE_ABORT");
    assert_eq!(open.run("SELECT id, 'a' LIKE 'A' FROM t"), "2,0");
    assert_eq!(texts.one(stored(1))["code"], "SQL_NOT_STORED");
    assert_eq!(plain.run("SELECT changes()"), "1");
}

#[test]
fn at_the_limit_only_requests_that_need_a_new_session_are_rejected() {
    let fixture = with_limits(|limits| limits.sessions = 1);
    let (mut first, mut second) = (Stream::new(&fixture), Stream::new(&fixture));
    first.all(&["BEGIN"]);
    for request in [execute("BEGIN"), store(1, "SELECT 1")] {
        let response = second.send(&[execute("INSERT INTO t VALUES (1)"), request]);
        assert!(rejection(&response, 503, "TOO_MANY_SESSIONS").contains("-limit-sessions"));
        assert_eq!(response.header("Retry-After"), Some("1"));
    }
    let steps = transaction(0, "BEGIN", &["INSERT INTO t VALUES (2)"]);
    second.pipeline(&[
        json!({ "type": "batch", "batch": { "steps": steps } }),
        json!({ "type": "close" }),
    ]);
    assert_eq!(second.run("SELECT * FROM t"), "2");
    first.all(&["COMMIT"]);
    second.all(&["BEGIN"]);
    assert_eq!(metric(&fixture, "rq_sessions_rejected_total"), 2);
}

#[test]
fn a_dropped_connection_cancels_the_read_and_aborts_the_transaction() {
    let fixture = with_table(|_| {});
    for path in ["/v3/pipeline", "/v3/cursor"] {
        let mut stream = Stream::new(&fixture);
        stream.all(&["BEGIN"]);
        let mut client = fixture.connect();
        client.send(match path {
            "/v3/cursor" => {
                stream.request(path, "batch", &json!({ "steps": [{ "stmt": { "sql": ENDLESS } }] }))
            }
            _ => stream.request(path, "requests", &json!([execute(ENDLESS)])),
        });
        let is_running = || fixture.get("/db/running").text().contains("RECURSIVE");
        eventually("the read runs", is_running);
        drop(client);
        assert_eq!(stream.run("INSERT INTO t VALUES (1, 'a')"), "SQLITE_ABORT");
        eventually("the read ends", || !is_running());
        stream.all(&["ROLLBACK"]);
        assert_eq!(stream.run("SELECT count(*) FROM t"), "0");
    }
}

#[test]
fn the_time_limit_of_a_request_is_reported_with_a_baton() {
    let fixture =
        Fixture::start(|options| options.limits.request_time_max = Duration::from_secs(4));
    let mut stream = Stream::new(&fixture);
    let results = stream.pipeline(&[execute("BEGIN"), execute(ENDLESS), execute("COMMIT")]);
    let codes = [&results[1]["error"]["code"], &results[2]["error"]["code"]];
    assert_eq!(codes, ["SQLITE_INTERRUPT"; 2]);
    assert_eq!(stream.run("SELECT 1"), "SQLITE_ABORT");
}

#[test]
fn a_result_beyond_the_limit_fails_alone() {
    let fixture = with_table(|options| options.limits.result_bytes_max = 2000);
    let mut stream = Stream::new(&fixture);
    let large = "SELECT zeroblob(2000)";
    let unwanted = json!({ "type": "execute", "stmt": { "sql": large, "want_rows": false } });
    let results = stream.pipeline(&[execute(large), unwanted]);
    assert_eq!(results[0]["error"]["code"], "RESPONSE_TOO_LARGE");
    assert_eq!(results[1]["response"]["result"]["rows"], json!([]));
}

#[test]
fn a_commit_in_an_interrupted_request_is_not_reported_as_aborted() {
    let fixture = with_table(|_| {});
    let mut stream = Stream::new(&fixture);
    stream.all(&["BEGIN", "INSERT INTO t VALUES (1, 'a')"]);
    let mut client = fixture.connect();
    let requests = ["COMMIT", "BEGIN", ENDLESS].map(execute);
    client.send(stream.request("/v3/pipeline", "requests", &json!(requests)));
    eventually("the read runs", || fixture.get("/db/running").text().contains("RECURSIVE"));
    drop(client);
    assert_eq!(stream.run("COMMIT"), "OUTCOME_UNKNOWN");
    assert_eq!(Stream::new(&fixture).run("SELECT v FROM t"), "a");
}

#[test]
fn a_write_before_an_interrupted_transaction_is_not_reported_as_aborted() {
    let fixture = with_table(|_| {});
    let mut stream = Stream::new(&fixture);
    stream.pipeline(&[store(1, "SELECT 1")]);
    let mut client = fixture.connect();
    let requests = ["INSERT INTO t VALUES (1, 'a')", "BEGIN", ENDLESS].map(execute);
    client.send(stream.request("/v3/pipeline", "requests", &json!(requests)));
    eventually("the read runs", || fixture.get("/db/running").text().contains("RECURSIVE"));
    drop(client);
    assert_eq!(stream.pipeline(&requests)[0]["error"]["code"], "OUTCOME_UNKNOWN");
    assert_eq!(Stream::new(&fixture).run("SELECT v FROM t"), "a");
}

#[test]
fn transcripts_and_stored_texts_share_the_budget_for_responses() {
    let fixture = with_table(|options| options.limits.results_bytes_max = 1 << 20);
    let in_use = |key: &str| -> usize {
        fixture.get(&format!("/status?key=http.load.{key}")).text().trim().parse().unwrap()
    };
    let text = store(1, &format!("SELECT length('{}') AS n", "x".repeat(100_000)));
    let [mut first, mut second, mut third] = [(); 3].map(|()| Stream::new(&fixture));
    first.pipeline(&[text.clone(), execute("BEGIN READONLY"), stored(1), stored(1)]);
    assert_eq!(
        [in_use("session_bytes"), in_use("answer_bytes")].map(|bytes| bytes / 100_000),
        [3, 3]
    );
    second.pipeline(&[text.clone(), execute("BEGIN"), stored(1)]);
    assert_eq!(third.one(text)["code"], "UNAVAILABLE");
    let error = second.one(stored(1));
    assert!(error.to_string().contains("-limit-all-results-bytes"), "{error}");
    assert_eq!(second.run("COMMIT"), "SQLITE_ABORT");
    first.all(&["COMMIT"]);
    for mut stream in [first, second] {
        stream.pipeline(&[json!({ "type": "close" })]);
    }
    assert_eq!([in_use("session_bytes"), in_use("answer_bytes")], [0, 0]);
}
