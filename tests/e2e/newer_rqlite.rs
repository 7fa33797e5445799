//! The settings, permissions, routes and shell commands that rqlite has gained since 10.2, where they
//! need a cluster or flags. The scripts in `http/` cover the responses of a single node.

use std::fs;

use base64::{Engine as _, engine::general_purpose::STANDARD};
use rq_tests::{Node, Request, Response};
use serde_json::{Value, json};
use tempfile::TempDir;

use crate::{
    members::{three, wait},
    shell::rqsh,
};

fn is_voter(node: &Node, id: &str) -> bool {
    node.get("/nodes?nonvoters").json()[id]["voter"] == true
}

fn leader(node: &Node) -> Value {
    node.get("/status?key=store.leader.node_id").json()
}

/// Starts three nodes, and waits until all of them vote.
fn three_voters(flags: &[&str]) -> Vec<Node> {
    let nodes = three(flags);
    for node in &nodes {
        wait("not everybody votes", || ["1", "2", "3"].iter().all(|id| is_voter(node, id)));
    }
    nodes
}

/// The texts in the slow query log of a node, once it has a line with `last`.
fn logged_statements(node: &Node, last: &str) -> Vec<String> {
    wait("the statement was not logged", || node.log().contains(last));
    let log = node.log();
    let lines = log.lines().filter_map(|line| line.split_once("slow statement, "));
    lines.filter_map(|(_, rest)| Some(rest.split_once(": ")?.1.to_owned())).collect()
}

#[test]
fn flags_without_effect_are_accepted() {
    let flags = ["-write-queue-retry=0", "-http-pprof", "-node-max-request-size=1", "-cdc-as=x"];
    let node = Node::builder().flags(flags).start();
    let queued = node.post("/db/execute?queue&wait", r#"["CREATE TABLE t (a)"]"#);
    assert_eq!((queued.status, node.value("SELECT count(*) FROM t")), (200, json!(0)));
}

#[test]
fn the_query_log_shows_values_only_as_it_is_configured() {
    let directory = TempDir::new().unwrap();
    let file = directory.path().join("query-log.json");
    fs::write(&file, r#"{"min_duration": 0, "no_expanded_sql": true}"#).unwrap();
    let with_values = ["INSERT INTO t VALUES ('se''cret', 7)", "SELECT x'00ff' AS last"];
    let without_values = ["INSERT INTO t VALUES (?)", "SELECT ? AS last"];

    for (flags, expected) in [
        (&["-query-log", "stderr"][..], with_values),
        (&["-query-log", r#"{"min_duration": 1}"#], with_values),
        (&["-query-log", file.to_str().unwrap()], without_values),
        (&["-query-log", r#"{"min_duration": 3600000000000}"#, "-log-slow=1ns"], without_values),
    ] {
        let node = Node::builder().flags(flags.iter().copied()).start();
        node.execute(r#"["CREATE TABLE t (a, b)", ["INSERT INTO t VALUES (?, 7)", "se'cret"]]"#);
        node.post("/db/query", r#"[["SELECT ? AS last", [0, 255]]]"#);
        let logged = logged_statements(&node, "AS last");
        let is_logged = |text: &&str| logged.iter().any(|line| line == text);
        assert!(expected.iter().all(is_logged), "{flags:?}: {logged:?}");
        assert_eq!(node.log().contains("se''cret"), expected == with_values, "{flags:?}");
    }
}

#[test]
fn a_follower_forwards_the_codes_of_sqlite_but_no_optimize() {
    let nodes = three(&[]);
    nodes[1].execute(r#"["CREATE TABLE t (a UNIQUE)", "INSERT INTO t VALUES (1)"]"#);
    for (path, sql, codes) in [
        ("/db/execute?errors=v2", "INSERT INTO t VALUES (1)", [19, 2067]),
        ("/db/execute?errors=v2&queue&wait", "INSERT INTO t VALUES (1)", [19, 2067]),
        ("/db/request?errors=v2&transaction", "INSERT INTO t VALUES (1)", [19, 2067]),
        ("/db/query?errors=v2", "SELECT * FROM absent", [1, 1]),
    ] {
        let response = nodes[1].post(path, json!([sql]).to_string()).json();
        let result = &response["results"][0];
        let expected = json!({ "code": codes[0], "extended_code": codes[1] });
        assert_eq!(
            (&result["error_v2"]["sqlite"], result.get("error")),
            (&expected, None),
            "{path}"
        );
    }

    assert_eq!(nodes[1].post("/db/optimize", "").status, 503);
    let redirected = nodes[1].post("/db/optimize?redirect", "");
    let location = format!("http://{}/db/optimize?redirect", nodes[0].http_addr());
    assert_eq!((redirected.status, redirected.header("Location")), (301, Some(location.as_str())));
    assert_eq!(nodes[0].post("/db/optimize", "").json(), json!({ "tables_optimized": 1 }));
    let replicated = r#"["SELECT stat FROM sqlite_stat1"]"#;
    let read = nodes[2].post("/db/query?level=linearizable", replicated).json();
    assert_eq!(read["results"][0]["values"], json!([["1 1"]]));
}

/// Sends a request as the user who is named after its only permission.
fn post_as(node: &Node, user: &str, path: &str, body: &Value) -> Response {
    let credentials = format!("Basic {}", STANDARD.encode(format!("{user}:secret")));
    node.request(&Request::post(path, body.to_string()).header("Authorization", &credentials))
}

#[test]
fn each_permission_allows_its_route_and_the_leader_can_be_demoted() {
    let names = ["promote", "demote", "optimize", "remove", "cdc-hwm-update"];
    let user = |name| json!({ "username": name, "password": "secret", "perms": [name] });
    let mut users = names.map(user).to_vec();
    users.push(json!({ "username": "*", "perms": ["join", "status", "ready"] }));
    let directory = TempDir::new().unwrap();
    let file = directory.path().join("users.json");
    fs::write(&file, json!(users).to_string()).unwrap();
    let nodes = three_voters(&["-auth", file.to_str().unwrap()]);

    // These requests pass the checks, if at all, only to fail on their node ID or version.
    let absent = json!({ "id": "absent" });
    let change = |action| json!({ "id": "2", "action": action, "version": "outdated" });
    for (node, path, body, allowed, status) in [
        (1, "/promote", &absent, &["promote", "remove"][..], 404),
        (1, "/demote", &absent, &["demote", "remove"], 404),
        (0, "/members/change", &change("promote"), &["promote", "remove"], 409),
        (0, "/members/change", &change("demote"), &["demote", "remove"], 409),
        (0, "/members/change", &change("remove"), &["remove"], 409),
        (0, "/db/optimize", &absent, &["optimize"], 200),
    ] {
        for name in names {
            let expected = if allowed.contains(&name) { status } else { 401 };
            assert_eq!(
                post_as(&nodes[node], name, path, body).status,
                expected,
                "{name}: {path} {body}"
            );
        }
    }

    // The first request goes to the leader, and the second to a follower.
    for (via, path) in [(0, "/demote?redirect"), (0, "/demote")] {
        let id = leader(&nodes[via]);
        let demoted = post_as(&nodes[via], "demote", path, &json!({ "id": id }));
        assert_eq!((demoted.status, demoted.text()), (200, String::new()));
        wait("the leader still votes", || !is_voter(&nodes[via], id.as_str().unwrap()));
        assert_ne!(leader(&nodes[via]), id);
    }
    let last = leader(&nodes[0]);
    let refused = post_as(&nodes[0], "demote", "/demote", &json!({ "id": last }));
    let message = format!("node {} is the only voter", last.as_str().unwrap());
    assert_eq!((refused.status, refused.json()), (500, json!({ "error": message })));
    assert_eq!(post_as(&nodes[0], "promote", "/promote", &json!({ "id": "1" })).status, 200);
    wait("the node was not promoted", || is_voter(&nodes[0], "1"));
}

#[test]
fn the_shell_demotes_and_promotes() {
    let nodes = three_voters(&[]);
    let (code, _, stderr) = rqsh(&nodes, &["--yes"], ".demote 3 --confirm 3");
    assert_eq!((code, is_voter(&nodes[0], "3")), (0, false), "{stderr}");
    let (code, _, stderr) = rqsh(&nodes, &["--yes"], ".promote 3");
    assert_eq!((code, is_voter(&nodes[0], "3")), (0, true), "{stderr}");
    let (code, _, stderr) = rqsh(&nodes, &["--yes", "--read-only"], ".demote 3 --confirm 3");
    assert!(code != 0 && stderr.contains("read-only"), "{stderr}");
}
