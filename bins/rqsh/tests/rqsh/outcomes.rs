//! What the shell reports about the outcome of a write must be true, on rq and on rqlite.

use std::sync::{Arc, Mutex};

use serde_json::{Value, json};

use crate::{
    home, run, sent,
    server::{Server, http_response},
};

/// A mock of rqlite's transaction handling, and the INSERTs that it has committed.
///
/// A statement that names `nope` does not compile. One that names `dropped` compiles only on `/db/execute`, as if another client
/// dropped the table after the shell's validation. One that names `duplicate` fails at run time, also only on `/db/request`.
fn rqlite() -> (Server, Arc<Mutex<Vec<String>>>) {
    let committed = Arc::new(Mutex::new(Vec::new()));
    let database = Arc::clone(&committed);
    let server = Server::start(move |seen| {
        if seen.line.starts_with("POST /v3/") {
            return http_response("404 Not Found", "");
        }
        let is_request = seen.line.starts_with("POST /db/request");
        if !is_request && !seen.line.starts_with("POST /db/execute") {
            return http_response("200 OK", r#"{"results":[]}"#);
        }
        let (mut results, mut inserts) = (Vec::<Value>::new(), Vec::new());
        for sql in serde_json::from_slice::<Vec<String>>(&seen.body).unwrap() {
            let (error, aborts) = if sql.contains("nope") || is_request && sql.contains("dropped") {
                ("no such table: x", !is_request)
            } else if is_request && sql.contains("duplicate") {
                ("UNIQUE constraint failed: t.x", true)
            } else if sql.contains("abs(") {
                ("integer overflow", true)
            } else if is_request && sql.starts_with("SELECT") {
                results.push(json!({ "columns": ["n"], "types": ["integer"], "values": [[1]] }));
                continue;
            } else {
                results.push(json!({ "last_insert_id": 1, "rows_affected": 1 }));
                inserts.extend(sql.starts_with("INSERT").then_some(sql));
                continue;
            };
            results.push(json!({ "error": error }));
            if aborts {
                inserts.clear();
                break;
            }
        }
        database.lock().unwrap().extend(inserts);
        http_response("200 OK", json!({ "results": results }).to_string())
    });
    (server, committed)
}

#[test]
fn the_reported_outcome_of_a_transaction_on_rqlite_is_true() {
    for (rest, code, commits, message) in [
        ("SELECT 1;", 0, 1, ""),
        ("SELECT * FROM nope;", 3, 0, "The transaction was rolled back"),
        ("DELETE FROM nope; SELECT 1;", 3, 0, "statement 2 of the transaction"),
        ("PRAGMA nope;", 3, 0, "The transaction was rolled back"),
        ("DELETE FROM nope;", 3, 0, "The transaction was rolled back"),
        ("SELECT 1; INSERT INTO duplicate VALUES (1);", 3, 0, "was rolled back"),
        ("INSERT INTO duplicate VALUES (1); SELECT 1;", 3, 0, "was rolled back"),
        ("SELECT * FROM dropped; SELECT 1;", 7, 1, "COMMITTED the others"),
        ("SELECT * FROM dropped;", 7, 1, "may have been committed"),
    ] {
        let (server, committed) = rqlite();
        let script = format!("BEGIN; INSERT INTO t VALUES (1); {rest} COMMIT;");
        let ended = run(&home(), &[&server.address], &script);
        assert_eq!(ended.code, Some(code), "{rest}: {ended:?}");
        assert!(ended.stderr.contains(message), "{rest}: {ended:?}");
        assert_eq!(committed.lock().unwrap().len(), commits, "{rest}: {ended:?}");
        assert_eq!(ended.stdout, if code == 0 { "n\n1\n" } else { "" }, "{rest}");
    }
}

#[test]
fn ddl_does_not_report_the_row_count_that_rqlite_repeats() {
    let (home, (server, _)) = (home(), rqlite());
    let ended = run(&home, &[&server.address], ".log log\nCREATE TABLE t(x);\nDELETE FROM t;");
    assert_eq!(ended.code, Some(0), "{ended:?}");
    let log = std::fs::read_to_string(home.path().join("log")).unwrap();
    assert!(log.contains(": done\nCREATE") && log.contains(": 1 row affected\nDELETE"), "{log}");
}

#[test]
fn an_error_after_the_commit_is_not_reported_as_a_rollback() {
    let results = r#"{"results":[{},{"error":"too many rows","code":"result_too_large"}]}"#;
    let server = Server::start(move |_| {
        http_response(concat!("200 OK\nServer: rqd/", env!("CARGO_PKG_VERSION")), results)
    });
    let ended = run(&home(), &[&server.address], "BEGIN; DELETE FROM t; SELECT 1; COMMIT;");
    assert_eq!(ended.code, Some(7), "{ended:?}");
    assert!(ended.stderr.contains("may have been committed"), "{ended:?}");
}

#[test]
fn an_rqlite_error_for_the_whole_request_states_the_outcome() {
    for (status, body, code, message) in [
        ("200 OK", r#"{"results":[],"error":"FOREIGN KEY constraint failed"}"#, 3, "rolled back"),
        ("500 Internal Server Error", "json: unsupported value: +Inf", 7, "may have been applied"),
    ] {
        let server = Server::start(move |_| http_response(status, body));
        let ended = run(&home(), &[&server.address], "BEGIN; DELETE FROM t; COMMIT;");
        assert!(ended.code == Some(code) && ended.stderr.contains(message), "{ended:?}");
    }
}

#[test]
fn a_transaction_that_a_session_pragma_aborts_is_not_reported_as_committed() {
    let server = Server::start(|seen| match seen.line.starts_with("POST /db/execute") {
        true => http_response("200 OK", r#"{"results":[{"error":"not authorized"}]}"#),
        false => http_response("200 OK", r#"{"results":[{}]}"#),
    });
    let script = "PRAGMA foreign_keys = ON; BEGIN; DELETE FROM t; COMMIT;";
    let ended = run(&home(), &[&server.address], script);
    assert_eq!(ended.code, Some(3), "{ended:?}");
    assert!(ended.stderr.contains("not authorized; nothing was executed"), "{ended:?}");
}

#[test]
fn an_output_error_does_not_hide_the_commit() {
    let (server, committed) = rqlite();
    let script =
        ".once '|cat >/dev/null; exit 1'\nBEGIN; INSERT INTO t VALUES (1); SELECT 1; COMMIT;";
    let ended = run(&home(), &[&server.address], script);
    assert!(ended.stderr.contains("the transaction was committed, but"), "{ended:?}");
    assert_eq!((ended.code, committed.lock().unwrap().len()), (Some(1), 1));
}

#[test]
fn a_rejected_savepoint_fails_its_transaction() {
    let (server, _) = rqlite();
    let script = "BEGIN; SAVEPOINT a; DELETE FROM t; ROLLBACK TO a; COMMIT;";
    let ended = run(&home(), &[&server.address, "--keep-going"], script);
    assert!(ended.stderr.contains("savepoints are not supported"), "{ended:?}");
    let probe = ("GET /readyz".to_owned(), String::new());
    assert_eq!((ended.code, sent(&server)), (Some(2), vec![probe]), "{ended:?}");
}

#[test]
fn a_script_that_needs_an_open_transaction_is_refused_on_rqlite() {
    let (server, committed) = rqlite();
    for (script, code) in [
        ("BEGIN; INSERT INTO t VALUES (1); SELECT 1; ROLLBACK;", 12),
        ("BEGIN;\n.output a\nSELECT 1;\n.output stdout\nINSERT INTO t VALUES (1); COMMIT;", 12),
        ("BEGIN; INSERT INTO t VALUES (1);\n.import a.csv t\nCOMMIT;", 12),
        ("BEGIN; DELETE FROM nope; ROLLBACK;", 3),
        ("BEGIN; INSERT INTO t VALUES (1); ROLLBACK;", 0),
    ] {
        let ended = run(&home(), &[&server.address, "--keep-going"], script);
        assert_eq!((ended.code, committed.lock().unwrap().len()), (Some(code), 0), "{ended:?}");
    }
    let script = "BEGIN; INSERT INTO t VALUES (1);\n.print a\n.once a\nSELECT 1; COMMIT;";
    assert_eq!(run(&home(), &[&server.address], script).code, Some(0));
}

#[test]
fn text_that_looks_like_a_blob_is_marked_as_text() {
    let results =
        r#"{"results":[{"columns":["t","b"],"types":["text","blob"],"values":[["x'41'",[65]]]}]}"#;
    let server = Server::start(move |_| http_response("200 OK", results));
    for (mode, expected) in [("csv", "\"x'41'\",x'41'\n"), ("tsv", "x\\'41'\tx'41'\n")] {
        let ended = run(&home(), &[&server.address, "-o", mode, "--no-header"], "SELECT 1;");
        assert_eq!(ended.stdout, expected, "{ended:?}");
    }
}
