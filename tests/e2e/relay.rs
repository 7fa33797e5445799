//! `/relay/ID/PATH`, and the route that the tools choose. `external/deployments` runs all commands through one address.

use std::fs;

use rq_tests::{Node, Request, wait_until};

use crate::desk::Desk;

/// Starts the leader `entry`, and a read replica with this node ID and these flags.
fn start_pair(id: &str, flags: &[&str]) -> (Node, Node) {
    let entry = Node::builder().flags(["-node-id", "entry"]).errors_expected().start();
    let member = Node::builder()
        .flags(["-node-id", id, "-raft-non-voter", "-join", entry.raft_addr()])
        .flags(flags.iter().copied())
        .start();
    (entry, member)
}

#[test]
fn only_a_node_id_of_this_cluster_chooses_the_recipient() {
    let (entry, mut member) = start_pair("b/é?", &[]);
    let status = "/relay/b%2F%C3%A9%3F/status?key=store.node_id";
    for node in [&entry, &member] {
        let response = node.get(status);
        assert_eq!(response.json(), "b/é?");
        assert_eq!(response.header("x-rq-node"), Some("b%2F%C3%A9%3F"));
        assert_eq!(response.header("x-rq-relay-failed"), None);
        assert_eq!(node.request(&Request::get(status).header("x-rq-cluster", "other")).status, 421);
    }
    for (target, expected) in [
        (format!("/relay/{}/status", entry.raft_addr()).as_str(), 421),
        (&format!("/relay/{}/status", entry.http_addr()), 421),
        ("/relay//status", 421),
        ("/relay/entry", 404),
        ("/relay/%FF/status", 404),
        ("/relay/entry/relay/entry/status", 404),
        ("/relay/entry/db/execute", 405),
        ("/relay/entry/db/changes", 400),
    ] {
        let response = member.get(target);
        assert_eq!((response.status, response.header("x-rq-node")), (expected, None), "{target}");
    }
    member.kill();
    let failure = entry.get(status);
    assert_eq!(failure.header("x-rq-error"), Some("forward_failed; outcome=not-done"));
    assert_eq!(failure.header("x-rq-relay-failed"), Some("1"));
}

#[test]
fn both_nodes_check_the_callers_permissions() {
    let mut desk = Desk::new();
    let users = r#"[{"username": "*", "perms": ["ready"]}, {"username": "ada", "password": "pw", "perms": ["status"]}]"#;
    fs::write(desk.path("users.json"), users).unwrap();
    fs::write(desk.path("password"), "pw").unwrap();
    let (entry, member) = start_pair("member", &["-auth", &desk.name("users.json")]);
    for (node, recipient) in [(&entry, "member"), (&member, "entry")] {
        assert_eq!(node.get(&format!("/relay/{recipient}/status")).status, 401);
        desk.connect(node);
        let get = |path| {
            format!("rqctl --user ada --password-file password api GET /relay/{recipient}/{path}")
        };
        desk.expect(&get("status --jq .store.node_id"), 0, recipient);
        assert!(desk.run(&get("db/backup")).1.contains("rejected user"));
    }
    assert_eq!(member.get("/relay/entry/health").status, 401);
}

#[test]
fn long_responses_arrive_whole_or_fail() {
    let (mut entry, member) = start_pair("member", &[]);
    entry.execute(r#"["CREATE TABLE t AS SELECT randomblob(2500000) AS b"]"#);
    for path in ["/db/backup", "/db/query?q=SELECT+b+FROM+t"] {
        let (direct, relayed) = (entry.get(path), member.get(&format!("/relay/entry{path}")));
        assert!(direct.body.len() > 2_500_000 && direct.body == relayed.body, "{path}");
        assert_eq!(direct.header("x-rq-sha256"), relayed.header("x-rq-sha256"));
    }
    let desk = Desk::new();
    let url = format!("http://{}/relay/entry", member.http_addr());
    let curl = "curl --silent --noproxy '*'";
    desk.expect(
        &format!("{curl} --raw -H 'TE: trailers' '{url}/db/backup?fmt=sql' | tail -n 2"),
        0,
        "X-Rq-Sha256",
    );

    // The member dies after the first byte of a response that no buffer can hold.
    entry.execute(r#"["INSERT INTO t VALUES (zeroblob(24000000))"]"#);
    wait_until("the replica has caught up", || member.get("/readyz?sync").status == 200);
    let process = entry.process().id();
    let reader = format!("head -c 1; kill -KILL {process}; cat >/dev/null");
    desk.expect(
        &format!("({curl} {url}/db/backup || echo truncated >&2) | ({reader})"),
        0,
        "truncated",
    );
}

#[test]
fn an_address_that_leads_to_another_cluster_is_not_used() {
    let stranger = Node::builder().flags(["-node-id", "member"]).start();
    stranger.execute(r#"["CREATE TABLE strange (x)"]"#);
    let (entry, _member) = start_pair("member", &["-http-adv-addr", stranger.http_addr()]);
    entry.execute(r#"["CREATE TABLE own (x)"]"#);
    let mut desk = Desk::new();
    desk.connect(&entry);
    desk.ok("rqctl node wait member --for caught-up");
    wait_until("the member's table is dumped", || {
        let dump = desk.ok("rqctl backup create - --node member --format sql");
        assert!(!dump.contains("strange"), "{dump}");
        dump.contains("CREATE TABLE own")
    });
}

#[test]
fn a_direct_connection_is_preferred() {
    let (entry, member) = start_pair("member", &[]);
    let mut desk = Desk::new();
    desk.connect(&entry);
    // On a busy machine, the relay may win the race.
    wait_until("the request goes to the member's address", || {
        desk.ok("rqctl snapshot reap --node member --verbose")
            .contains(&format!("POST http://{}/", member.http_addr()))
    });
}
