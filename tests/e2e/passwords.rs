//! Bursts of clients whose passwords must be hashed, on every kind of route.

use std::{collections::BTreeSet, fs};

use rq_tests::{Connection, Node, Request};
use serde_json::json;

use crate::{desk::Desk, members::three};

/// More than the distinct passwords that may wait for one name.
const CLIENTS: usize = 200;

/// The Basic credentials of the user `app`.
const RIGHT_PASSWORD: &str = "Basic YXBwOnRoZSBuZXcgcGFzc3dvcmQ=";
const OLD_PASSWORD: &str = "Basic YXBwOnRoZSBvbGQgcGFzc3dvcmQ=";

/// Writes a users file in which `app` has a hashed password, and returns the flag for it.
fn write_users(desk: &Desk) -> String {
    let users = json!([
        { "username": "*", "perms": ["status", "ready"] },
        { "username": "node", "password": "pw", "perms": ["all"] },
    ]);
    fs::write(desk.path("users.json"), users.to_string()).unwrap();
    desk.ok("echo 'the new password' | rqctl user add app --grant all --password-from - --file users.json");
    format!("-auth={}", desk.path("users.json").display())
}

/// Sends requests to all these routes in turn, without reading the responses.
fn send_burst(node: &Node, authorization: &str) -> Vec<Connection> {
    let execute =
        json!({ "type": "execute", "stmt": { "sql": "CREATE TABLE IF NOT EXISTS t (a)" } });
    let pipeline = json!({ "requests": [execute, { "type": "close" }] });
    let requests = [
        Request::post("/db/execute", r#"["CREATE TABLE IF NOT EXISTS t (a)"]"#),
        Request::post("/db/query?level=strong", r#"["SELECT 1"]"#),
        Request::post("/v2/pipeline", pipeline.to_string()),
        Request::get("/db/history"),
    ];
    let requests = requests.map(|request| request.header("Authorization", authorization));

    let mut clients: Vec<_> = (0..CLIENTS).map(|_| node.connect()).collect();
    for (client, request) in clients.iter_mut().zip(requests.iter().cycle()) {
        client.send(request).unwrap();
    }
    clients
}

fn statuses(clients: Vec<Connection>) -> BTreeSet<u16> {
    clients.into_iter().map(|mut client| client.receive().unwrap().status).collect()
}

/// The leader verifies the password of a forwarded request again.
#[test]
fn all_clients_with_the_right_password_are_served_beside_those_with_an_old_one() {
    let desk = Desk::new();
    let nodes = three(&[&write_users(&desk), "-join-as=node"]);
    let outdated = send_burst(&nodes[1], OLD_PASSWORD);
    let current = send_burst(&nodes[1], RIGHT_PASSWORD);
    assert_eq!(statuses(outdated), [401].into());
    assert_eq!(statuses(current), [200].into());
}

#[test]
fn requests_that_wait_for_a_hash_do_not_use_up_the_limit_of_requests() {
    let desk = Desk::new();
    let flags = [write_users(&desk), "-limit-concurrent-requests=100".to_owned()];
    let node = Node::builder().flags(flags).start();
    assert_eq!(statuses(send_burst(&node, OLD_PASSWORD)), [401].into());
}
