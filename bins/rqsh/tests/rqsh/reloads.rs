//! A script that needs a transaction never runs without it, whatever fails while the shell plans it.

use std::sync::atomic::{AtomicUsize, Ordering};

use crate::{
    RunOutput, home, play, run,
    server::{Server, http_response},
};

const NAME: &str = concat!("X-Rq-Server: rqd/", env!("CARGO_PKG_VERSION"));
const RELOAD: &str = "DELETE FROM docs;\nDELETE FROM users;\nINSERT INTO users VALUES (1);\n";
const SCHEMA: &str = r#"{"results":[
    {"columns":["v"],"types":[""],"values":[[1]]},
    {"columns":["fk"],"types":[""],"values":[[0]]},
    {"columns":["sql"],"types":["text"],"values":[
        ["CREATE TABLE users (id INTEGER PRIMARY KEY)"],
        ["CREATE TABLE docs (owner REFERENCES users)"]]}]}"#;

/// Runs [`RELOAD`] behind a proxy that blocks these requests, on a node whose first queries of the
/// schema fail. Returns the lines of the requests that contain the first statement.
fn reload(blocked: &'static [&str], failed_queries: usize) -> (RunOutput, Vec<String>) {
    let queries = AtomicUsize::new(0);
    let server = Server::start_with_schema(move |seen| {
        let asks_for_schema = String::from_utf8_lossy(&seen.body).contains("FROM sqlite_schema");
        match seen.line.split('?').next().unwrap() {
            request if blocked.contains(&request) => {
                http_response("404 Not Found\nContent-Type: text/html", "<html>Not Found</html>")
            }
            "GET /db/query" => http_response(&format!("400 Bad Request\n{NAME}"), ""),
            _ if !asks_for_schema => play(seen),
            _ if queries.fetch_add(1, Ordering::Relaxed) < failed_queries => {
                http_response("500 Internal Server Error", "the disk has failed")
            }
            _ => http_response(&format!("200 OK\n{NAME}"), SCHEMA),
        }
    });
    let output = run(&home(), &["--host", &server.address], RELOAD);
    let mut requests = server.seen();
    requests.retain(|seen| String::from_utf8_lossy(&seen.body).contains("DELETE FROM docs"));
    (output, requests.into_iter().map(|seen| seen.line).collect())
}

#[test]
fn a_reload_fails_if_its_plan_lacks_the_schema() {
    let (output, writes) = reload(&[], 1);
    assert!(output.stderr.contains("the disk has failed"), "{output:?}");
    assert_eq!(writes, [""; 0]);
}

#[test]
fn a_reload_is_one_transaction_behind_a_proxy_that_passes_on_only_sql() {
    let (output, writes) = reload(&["GET /readyz"], 0);
    assert!(writes[0].starts_with("POST /db/execute?transaction"), "{writes:?}: {output:?}");
}

#[test]
fn a_reload_fails_if_no_node_identifies_itself() {
    let (output, writes) = reload(&["GET /readyz", "GET /db/query"], 0);
    assert!(output.stderr.contains("no node has responded"), "{output:?}");
    assert_eq!(writes, [""; 0]);
}
