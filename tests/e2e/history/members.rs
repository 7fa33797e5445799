//! Origins through any node, permissions, gaps, and failovers.

use std::fs;

use base64::{Engine as _, prelude::BASE64_STANDARD};
use rq_tests::{Node, Request, Response, cluster::Cluster};
use serde_json::{Value, json};

use super::{listed, numbers, undo, undo_with, write};

fn send(node: &Node, credentials: &str, request: Request) -> Response {
    let authorization = format!("Basic {}", BASE64_STANDARD.encode(credentials));
    node.request(&request.header("Authorization", &authorization).header("User-Agent", "shop"))
}

#[test]
fn every_way_to_write_is_attributed_and_survives_a_failover() {
    let mut cluster = Cluster::builder(3).errors_expected().start();
    let (leader, follower) = (cluster.wait_leader(), cluster.a_follower());
    let node = cluster.node(follower);
    write(node, "CREATE TABLE t (a)");
    let sql = "INSERT INTO t VALUES (1)";
    let pipeline = |baton: &Value, statements: &[&str]| {
        let requests: Vec<_> = statements
            .iter()
            .map(|sql| json!({ "type": "execute", "stmt": { "sql": sql } }))
            .collect();
        json!({ "baton": baton, "requests": requests }).to_string()
    };
    let begun = send(
        cluster.node(3 - leader - follower),
        "ada:x",
        Request::post("/v2/pipeline", pipeline(&Value::Null, &["BEGIN", sql])),
    );
    let ids = [
        ("/v2/pipeline", pipeline(&begun.json()["baton"], &["COMMIT"])),
        ("/v2/pipeline", pipeline(&Value::Null, &[sql])),
        ("/v3/cursor", json!({ "batch": { "steps": [{ "stmt": { "sql": sql } }] } }).to_string()),
        ("/db/execute", json!([sql]).to_string()),
        ("/db/request", json!([sql]).to_string()),
        ("/db/execute?queue&wait", json!([sql]).to_string()),
        ("/db/load", format!("{sql};")),
    ]
    .map(|(path, body)| {
        send(node, "ada:x", Request::post(path, body)).header("x-rq-write").expect(path).to_owned()
    });
    cluster.kill(leader);
    cluster.wait_leader_among(&[follower, 3 - leader - follower]);
    for id in &ids {
        let write = listed(cluster.node(follower), id);
        assert!(write["user"] == "ada" && write["client"] == "shop, 127.0.0.1", "{write}");
        assert!(
            write["statements"].to_string().contains(sql) && write["tables"]["t"]["inserted"] == 1,
            "{write}"
        );
        undo(cluster.node(follower), id);
    }
    assert_eq!(cluster.node(follower).value("SELECT count(*) FROM t"), 0);
    cluster.launch_again(leader);
    cluster.wait_all_ready();
    cluster.assert_equal_images();
}

#[test]
fn a_leader_without_records_uses_those_of_another_member() {
    let leader = Node::builder().flags(["-history-keep", "0"]).errors_expected().start();
    let mut replica = Node::builder()
        .flags(["-join", leader.raft_addr(), "-raft-non-voter"])
        .errors_expected()
        .start();
    write(
        &leader,
        &format!("CREATE TABLE t (a); {} INSERT INTO t SELECT zeroblob(9000) FROM n", numbers(300)),
    );
    let first = undo(&leader, &write(&leader, "DELETE FROM t"));
    assert_eq!(leader.value("SELECT count(*) FROM t"), 300);
    replica.kill();
    assert_eq!(leader.get("/db/history").json()["gaps"][0]["first"], 1);
    assert!(undo_with(&leader, &[&first], json!({})).to_string().contains("no reachable member"));
}

#[test]
fn users_without_further_permissions_have_only_their_own_writes() {
    let users = json!([
        { "username": "*", "perms": ["ready", "status", "query", "execute"] },
        { "username": "ada", "password": "x", "perms": [] },
        { "username": "bob", "password": "x", "perms": [] },
        { "username": "auditor", "password": "x", "perms": ["backup"] },
        { "username": "loader", "password": "x", "perms": ["load"] },
    ]);
    let file = tempfile::NamedTempFile::new().unwrap();
    fs::write(&file, users.to_string()).unwrap();
    let node = Node::builder().flags(["-auth", file.path().to_str().unwrap()]).start();
    write(&node, "CREATE TABLE t (a)");
    let insert = |credentials| {
        let request = Request::post("/db/execute", r#"["INSERT INTO t VALUES ('secret')"]"#);
        send(&node, credentials, request).header("x-rq-write").unwrap().to_owned()
    };
    let (own, forged) = (insert("ada:x"), insert("ada:wrong"));
    let list = |credentials| send(&node, credentials, Request::get("/db/history?rows=5"));
    let counts = ["ada:x", "bob:x", "auditor:x"]
        .map(|user| list(user).json()["writes"].as_array().unwrap().len());
    assert_eq!(counts, [1, 0, 3]);
    assert_eq!([list("ada:wrong").status, node.get("/db/history").status], [401, 401]);
    for (user, id, status) in [
        ("ada:wrong", &own, 401),
        ("bob:x", &own, 403),
        ("auditor:x", &own, 403),
        ("ada:x", &forged, 403),
        ("loader:x", &forged, 200),
        ("ada:x", &own, 200),
    ] {
        let response = send(
            &node,
            user,
            Request::post("/db/undo", json!({ "writes": { "ids": [id] } }).to_string()),
        );
        assert_eq!(response.status, status, "{user}");
        assert_eq!(response.text().contains("secret"), user == "ada:x" && status == 200, "{user}");
    }
    for (user, status) in [("ada:x", 401), ("auditor:x", 401), ("loader:x", 200)] {
        let request = Request::post("/db/history/forget", r#"{"until": "2020-01-01T00:00:00Z"}"#);
        assert_eq!(send(&node, user, request).status, status, "{user}");
    }
    assert!(!node.log().contains("secret") && !node.get("/status").text().contains("'secret'"));
}
