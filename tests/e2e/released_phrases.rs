//! The nodes and tools of 0.9.0 match some messages as text, and a transaction's digest includes the
//! errors of its statements. In a mixed cluster, those messages must keep their wording.

use rq_api::messages::{RelayFailure, Removal, UnknownParameter};
use rq_node::Error;
use rq_sql::messages::{LoggedError, NotAuthorized, SpaceExceeded, StepsExceeded};
use rq_tests::Node;
use serde_json::json;

#[test]
fn messages_that_released_programs_match_keep_their_phrases() {
    let cause = "a long write (entry 5) has been running".to_owned();
    for (message, phrase) in [
        (NotAuthorized("a reason").to_string(), "not authorized: a reason"),
        (
            StepsExceeded(5).to_string(),
            "statement stopped: its request needs more than 5 steps, the limit of one request's work",
        ),
        (
            SpaceExceeded { node: "1", free: 3000, budget: 1000 }.to_string(),
            "database or disk is full: the request would write more than 1 kB, its limit while node 1 \
             has 3 kB free; split it, for example with rqctl batch",
        ),
        (LoggedError("no such table: t").to_string(), "statement failed: no such table: t"),
        (LoggedError::WRITE_STEPS.to_owned(), "limit_write_steps"),
        (LoggedError::LOCK_HOLD.to_owned(), "limit_lock_hold"),
        (RelayFailure { id: "2" }.to_string(), "cannot relay to node"),
        (Removal { time: "noon" }.to_string(), "removed from the cluster at noon"),
        (UnknownParameter("a").to_string(), "unknown parameter"),
        (Error::NotOpen.to_string(), "store not open"),
        (Error::NotReady.to_string(), "store not ready"),
        (Error::LeaderNotFound.to_string(), "leader not found"),
        (Error::NotLeader { leader: None }.to_string(), "not leader"),
        (Error::StaleRead.to_string(), "stale read"),
        (Error::EnqueueTimeout.to_string(), "timed out enqueuing operation"),
        (
            Error::BehindLongWrite { is_node_limit: true, cause }.to_string(),
            "timed out enqueuing operation: not done, because a long write",
        ),
    ] {
        assert!(message.starts_with(phrase), "{message:?} must begin with {phrase:?}");
    }
}

#[test]
fn errors_that_released_programs_hash_or_parse_keep_their_wording() {
    let node = Node::start();
    node.execute(r#"["CREATE TABLE t (a)"]"#);
    for (path, sql, message) in [
        ("/db/query", "DELETE FROM t", "attempt to change database via query operation"),
        (
            "/db/execute",
            "INSERT INTO t VALUES (?)",
            "not enough args to execute query: want 1 got 0",
        ),
        ("/db/execute", "SELECT 'a' REGEXP '('", "invalid REGEXP pattern: unclosed group"),
        (
            "/db/execute",
            "PRAGMA page_size = 512",
            "not authorized: PRAGMA page_size: the page size of a database is chosen when it is made",
        ),
        (
            "/db/execute",
            "SELECT load_extension('x')",
            "not authorized: function load_extension(): loads code of this node",
        ),
        (
            "/db/execute",
            "SELECT * FROM sqlite_dbpage",
            "not authorized: table sqlite_dbpage: its content would be that of one node",
        ),
        (
            "/db/execute",
            "CREATE VIRTUAL TABLE s USING dbstat",
            "not authorized: virtual tables of module dbstat",
        ),
    ] {
        let response = node.post(path, json!([sql]).to_string()).json();
        assert_eq!(response["results"][0]["error"], message, "{sql}");
    }

    let load = node.post("/db/load", "CREATE TABLE u (a); SELECT nope;").text();
    assert!(load.contains(r#""error":"line 1: no such column: nope"#), "{load}");
    let undo = node.post("/db/undo", r#"{"writes": {"tables": ["t"]}, "dry_run": true}"#).json();
    let refusal = &undo["refusal"];
    let ending = format!(" cannot be undone, because {}", refusal["obstacle"].as_str().unwrap());
    assert!(refusal["message"].as_str().unwrap().ends_with(&ending), "{undo}");
}
