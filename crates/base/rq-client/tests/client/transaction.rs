//! Transactions against servers that lose requests and sessions. The end-to-end tests use real nodes.

use crate::server::{
    Server, Step,
    hrana::{reply, statement},
    http_response,
};
use rq_api::error::Outcome;
use rq_client::{Client, Options, Statement, TransactionError};

/// A client with two hosts, both of which respond to `sql` with `steps` and accept every other statement.
fn cluster(sql: &'static str, steps: Vec<Step>) -> (Client, Server) {
    let server = Server::start(move |seen| match statement(seen) {
        Some(sent) if sent == sql => steps.clone(),
        _ => reply(Some("b"), ""),
    });
    let hosts = vec![server.address.parse().unwrap(); 2];
    (Client::new(Options { hosts, ..Options::default() }).unwrap(), server)
}

fn count(server: &Server, sql: &str) -> usize {
    server.seen().iter().filter(|seen| statement(seen).as_deref() == Some(sql)).count()
}

#[tokio::test]
async fn a_commit_is_sent_once_and_its_error_states_the_outcome() {
    for (steps, expected) in [
        (Vec::new(), Outcome::Unknown),
        (http_response("200 OK", "{}"), Outcome::Unknown),
        (http_response("502 Bad Gateway\nContent-Type: text/html", "<p>"), Outcome::Unknown),
        (reply(None, "OUTCOME_UNKNOWN"), Outcome::Unknown),
        (reply(None, "A_NEW_CODE"), Outcome::Unknown),
        (reply(None, "SQLITE_ABORT"), Outcome::NotDone),
        (http_response("400 Bad Request", r#"{"message":"invalid baton"}"#), Outcome::NotDone),
    ] {
        let (client, server) = cluster("COMMIT", steps);
        let mut transaction = client.transaction().await.unwrap();
        for _ in 0..2 {
            let error = transaction.try_commit().await.unwrap_err();
            assert_eq!(error.outcome(), expected, "{error}");
            assert!(!error.to_string().contains('{'), "{error}");
        }
        assert_eq!(count(&server, "COMMIT"), 1);
    }
}

#[tokio::test]
async fn nothing_is_sent_after_the_session_is_lost() {
    for steps in [Vec::new(), reply(None, ""), reply(None, "SQLITE_ERROR")] {
        let (client, server) = cluster("first", steps);
        let mut transaction = client.transaction().await.unwrap();
        for sql in ["first", "second"] {
            let error = transaction.execute(Statement::new(sql)).await.unwrap_err();
            assert_eq!((error.outcome(), transaction.is_open()), (Outcome::NotDone, false));
            assert!(!error.to_string().contains("unknown"), "{error}");
        }
        assert_eq!(transaction.commit().await.unwrap_err().outcome(), Outcome::NotDone);
        assert_eq!(["first", "second", "COMMIT"].map(|sql| count(&server, sql)), [1, 0, 0]);
    }
}

#[tokio::test]
async fn a_server_without_transactions_is_recognized() {
    let steps = http_response("404 Not Found", "");
    let error = cluster("BEGIN IMMEDIATE", steps).0.transaction().await.unwrap_err();
    assert!(matches!(error, TransactionError::Unsupported(_)), "{error}");
}
