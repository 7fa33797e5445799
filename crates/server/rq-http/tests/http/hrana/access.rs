//! Tokens, permissions, paths and headers.

use std::{fs, sync::Arc};

use rq_security::Users;

use super::{Stream, execute, metric, rejection, transaction};
use crate::harness::{Fixture, eventually};

fn with_header<'a>(fixture: &'a Fixture, header: &str) -> Stream<'a> {
    Stream { headers: format!("{header}\r\n"), ..Stream::new(fixture) }
}

#[test]
fn a_token_names_a_user_whose_permissions_and_batons_are_their_own() {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("auth.json");
    let users = r#"[{"username":"bob","password":"pwd","perms":["query","execute"]},
                    {"username":"eve","password":"pwd","perms":["query"]}]"#;
    fs::write(&path, users).unwrap();
    let fixture = Fixture::start(|options| options.users = Arc::new(Users::open(&path).unwrap()));
    let user = |token: &str| with_header(&fixture, &format!("Authorization: {token}"));
    for token in ["Bearer", "Bearer bob:wrong"] {
        let message = rejection(&user(token).send(&[]), 401, "UNAUTHORIZED");
        assert!(message.contains("user:password"), "{message}");
    }
    user("Bearer Ym9iOnB3ZA").all(&["CREATE TABLE t (a)"]);
    user("Basic Ym9iOnB3ZA==").all(&["INSERT INTO t VALUES (1)"]);

    let (mut bob, mut eve) = (user("Bearer bob:pwd"), user("Bearer eve:pwd"));
    assert_eq!(eve.run("DELETE FROM t"), "SQLITE_AUTH");
    let batch = transaction(0, "BEGIN IMMEDIATE", &["SELECT a FROM t", "DELETE FROM t"]);
    assert_eq!(eve.batch(&batch), ["ok", "1", "SQLITE_AUTH", "-", "ok"]);
    bob.all(&["BEGIN", "DELETE FROM t"]);
    eve.baton = bob.baton.clone();
    assert!(
        rejection(&eve.send(&[execute("COMMIT")]), 400, "BATON_INVALID").contains("another user")
    );
    bob.all(&["COMMIT"]);

    assert_eq!(fixture.get("/v3").status, 200);
    let query =
        "GET /db/query?q=SELECT+1 HTTP/1.1\r\nHost: x\r\nAuthorization: Bearer bob:pwd\r\n\r\n";
    assert_eq!(fixture.send(query).status, 401);
}

#[test]
fn probes_succeed_and_unsupported_transports_are_named() {
    let fixture =
        Fixture::start_without_node(|options| options.limits.opening_time_max = Default::default());
    for path in ["/v2", "/v3", "/health", "/level/none/v3"] {
        fixture.get(path).expect(200, "");
    }
    fixture.get("/version").expect(200, "rqd 0.1.0");
    assert_eq!(fixture.get("/v3-protobuf").status, 404);
    rejection(&fixture.get("/v2/pipeline"), 405, "METHOD_NOT_ALLOWED");
    rejection(&Stream::new(&fixture).send(&[]), 503, "STORE_NOT_OPEN");
    assert!(
        rejection(&fixture.post("/level/v2/pipeline", "{}"), 404, "NOT_FOUND")
            .contains("final slash")
    );
    for path in ["/", "/level/none/"] {
        let upgrade = format!(
            "GET {path} HTTP/1.1\r\nHost: x\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\r\n"
        );
        assert!(rejection(&fixture.send(upgrade), 400, "INVALID_REQUEST").contains("WebSocket"));
    }
    let preflight = fixture.send("OPTIONS /v3/pipeline HTTP/1.1\r\nHost: x\r\n\r\n");
    assert!(
        preflight
            .header("Access-Control-Allow-Headers")
            .unwrap()
            .contains("Authorization, X-Rq-Level")
    );
}

#[test]
fn headers_and_the_path_choose_how_statements_run() {
    let fixture = Fixture::start(|_| {});
    assert_eq!(with_header(&fixture, "X-Rq-Foreign-Keys: node").run("PRAGMA foreign_keys"), "0");
    for header in [
        "X-Rq-Level: fast",
        "X-Rq-Release-Lock: yes",
        "X-Rq-Foreign-Keys: off",
        "X-Namespace: other",
        "X-Turso-Encryption-Key: k",
    ] {
        rejection(&with_header(&fixture, header).send(&[]), 400, "INVALID_REQUEST");
    }

    // Only a strong read appends an entry.
    let entries = || metric(&fixture, "rq_raft_last_log_index");
    Stream::new(&fixture).all(&["CREATE TABLE t (a)"]);
    let (before, body) =
        (entries(), r#"{"requests":[{"type":"execute","stmt":{"sql":"SELECT 1"}}]}"#);
    assert_eq!(fixture.post("/v2/pipeline", body).status, 200);
    assert_eq!(fixture.post("/level/strong/v2/pipeline", body).status, 200);
    assert_eq!(with_header(&fixture, "X-Rq-Level: strong").run("SELECT 1"), "1");
    eventually("two entries are appended", || entries() == before + 2);
    rejection(&fixture.post("/level/fast/v2/pipeline", body), 400, "INVALID_REQUEST");

    let mut person = with_header(&fixture, "X-Rq-Release-Lock: 1");
    person.all(&["BEGIN"]);
    assert!(person.one(execute("INSERT INTO t VALUES (1)"))["last_insert_rowid"].is_null());
    assert_eq!(metric(&fixture, r#"rq_http_requests_total{endpoint="hrana",status="4xx"}"#), 6);
}

#[test]
fn a_reader_gets_neither_the_pages_nor_the_last_sessions() {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("auth.json");
    let users = r#"[{"username":"bob","password":"pwd","perms":["query","execute","backup"]},
                    {"username":"*","perms":["query"]}]"#;
    fs::write(&path, users).unwrap();
    let users = Arc::new(Users::open(&path).unwrap());
    let fixture = Fixture::start_without_node(|options| options.users = Arc::clone(&users));
    fixture.open_node_with(|options| {
        options.users = users;
        options.transactions.sessions = 4;
    });
    let token = "Authorization: Bearer bob:pwd";
    let mut bob = with_header(&fixture, token);
    let pages = "SELECT length(data) FROM 'SQLITE_dbpage' LIMIT 1";
    assert_eq!(bob.run(pages), "4096");
    bob.all(&[&format!("CREATE VIEW pages AS {pages}")]);
    let response = fixture.post("/db/query", &serde_json::json!([pages]).to_string());
    assert!(response.text().contains("needs the permission backup"), "{}", response.text());
    rejection(&fixture.get("/dump"), 401, "UNAUTHORIZED");
    assert_eq!(
        fixture.send(format!("GET /dump HTTP/1.1\r\nHost: x\r\n{token}\r\n\r\n")).status,
        200
    );
    for _ in 0..3 {
        let mut reader = Stream::new(&fixture);
        assert_eq!(reader.run(pages), "SQLITE_AUTH");
        assert_eq!(reader.run("SELECT * FROM pages"), "SQLITE_ERROR");
        reader.all(&["BEGIN"]);
        assert_eq!(reader.run(pages), "SQLITE_AUTH");
    }
    rejection(&Stream::new(&fixture).send(&[execute("BEGIN")]), 503, "TOO_MANY_SESSIONS");
    bob.all(&["BEGIN"]);
}
