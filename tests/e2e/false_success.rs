//! A command reports success only for what it has checked.

use rq_tests::{Node, free_addresses};

use crate::{
    desk::Desk,
    members::{three, wait},
};

#[test]
fn no_command_passes_on_an_empty_list_of_members() {
    let flags = ["-bootstrap-expect=3", "-join", &free_addresses().1];
    let node = Node::builder().flags(flags).errors_expected().spawn();
    let mut desk = Desk::new();
    desk.connect(&node);
    wait("the store does not open", || desk.run("rqctl status").1.contains("has not joined"));
    for command in [
        "health --all",
        "health --all --live",
        "node list",
        "transaction list",
        "diag bundle nodes.tar",
    ] {
        desk.expect(&format!("rqctl {command}"), 6, "has not joined a cluster");
    }
    for command in
        ["node wait 2 --for gone --timeout 1s", "doctor", "tls show", "app list", "leader show"]
    {
        let (code, output) = desk.run(&format!("rqctl {command}"));
        assert!(![0, 2].contains(&code), "{command}: {code} {output}");
    }
}

#[test]
fn checks_without_a_permission_are_reported_as_skipped() {
    let mut desk = Desk::new();
    let users = r#"[{"username": "*", "perms": ["ready"]}, {"username": "eve", "password": "secret", "perms": ["status"]}]"#;
    std::fs::write(desk.path("users.json"), users).unwrap();
    let node = Node::builder().flags(["-auth", &desk.name("users.json")]).start();
    desk.connect(&node);
    desk.expect("rqctl health", 0, "whether the leader accepts writes was not checked");
    let (_, output) = desk.run("RQ_USER=eve RQ_PASSWORD=secret rqctl doctor");
    assert!(output.contains("the schema was not checked"), "{output}");
}

#[test]
fn status_names_a_hold_and_its_owner() {
    let nodes = three(&[]);
    let mut desk = Desk::new();
    desk.connect(&nodes[2]);
    for (id, node) in (1..).zip(&nodes[..2]) {
        let hold = format!("curl -sf -u bob:secret -X POST {}/db/hold?id={id}", node.http_addr());
        let status = desk.expect(&format!("{hold}; rqctl status"), 0, "Writes are blocked");
        assert!(status.contains("user bob at 127.0.0.1:"), "{status}");
        assert!(status.contains(&format!("through node {id}")), "{status}");
        assert_eq!(nodes[0].get("/readyz").status, 200);
        assert_eq!(nodes[0].get("/status?key=store.impairments").text().trim(), "[]");
        assert_eq!(node.post(&format!("/db/hold?id={id}&release"), "").status, 200);
        assert!(!desk.ok("rqctl status").contains("Writes are blocked"));
    }
}

#[test]
fn a_write_that_times_out_behind_a_transaction_has_an_error_in_each_result() {
    let node = Node::start();
    node.execute(r#"["CREATE TABLE t (x)"]"#);
    let begin = r#"{"requests": [{"type": "execute", "stmt": {"sql": "BEGIN IMMEDIATE"}}]}"#;
    assert!(node.post("/lock/hold/v2/pipeline", begin).json()["baton"].is_string());

    for endpoint in ["/db/execute", "/db/request"] {
        let writes = r#"["INSERT INTO t VALUES (1)", "INSERT INTO t VALUES (2)"]"#;
        let response = node.post(&format!("{endpoint}?db_timeout=100ms"), writes);
        let body = response.json();
        assert_eq!((response.status, &body["error"]), (200, &"context deadline exceeded".into()));
        assert_eq!(
            [&body["results"][0]["error"], &body["results"][1]["error"]],
            [&body["error"]; 2]
        );
    }
}
