//! A node that has bootstrapped a cluster in the place of a surviving one stops accepting writes, and keeps its data.

use std::fs;

use rq_tests::Node;
use rustix::process::Signal;
use serde_json::Value;

use crate::{
    desk::Desk,
    members::{three, wait},
};

const INSERT: &str = r#"["CREATE TABLE IF NOT EXISTS t (x)", "INSERT INTO t VALUES (1)"]"#;

fn voter_and_replica() -> [Node; 2] {
    let voter = Node::builder().flags(["-node-id=1"]).errors_expected().start();
    let flags = ["-node-id=2", "-raft-non-voter", "-join", voter.raft_addr()];
    let replica = Node::builder().flags(flags).errors_expected().start();
    [voter, replica]
}

/// Suspends the survivor, and restarts the founder without its data.
fn bootstrap_unnoticed(founder: &mut Node, survivor: &mut Node) {
    survivor.process().signal(Signal::STOP);
    founder.kill();
    fs::remove_dir_all(founder.directory()).unwrap();
    founder.restart();
    founder.execute(INSERT);
}

/// Restarts a node as if it had bootstrapped long ago.
fn restart_much_later(node: &mut Node) {
    node.kill();
    let file = node.directory().join("node.json");
    let mut identity: Value = serde_json::from_slice(&fs::read(&file).unwrap()).unwrap();
    identity["founded_ms"] = 1.into();
    fs::write(file, identity.to_string()).unwrap();
    node.launch_again();
}

fn assert_yields(founder: &mut Node, survivor: &mut Node) {
    let advice = "rqctl runbook two-clusters";
    bootstrap_unnoticed(founder, survivor);
    survivor.process().signal(Signal::CONT);
    wait("the founder does not yield", || founder.log().contains(advice));
    let refusal = founder.post("/db/execute", INSERT);
    assert!(refusal.text().contains(advice), "{}", refusal.text());
    let mut desk = Desk::new();
    desk.connect(founder);
    desk.expect("rqctl status", 6, advice);

    restart_much_later(founder);
    wait("the founder does not yield again", || founder.log().contains(advice));
    survivor.kill();
    founder.kill();
    founder.restart();
    founder.execute(INSERT);
    assert_eq!(founder.value("SELECT count(*) FROM t"), 2);
}

#[test]
fn a_founder_yields_to_a_read_replica() {
    let [mut voter, mut replica] = voter_and_replica();
    assert_yields(&mut voter, &mut replica);
}

#[test]
fn a_founder_yields_to_a_voter_without_a_quorum() {
    let [mut first, mut second, mut third] = three(&[]).try_into().unwrap();
    wait("a node does not vote", || {
        second.get("/nodes").text().matches(r#""voter":true"#).count() == 3
    });
    third.kill();
    assert_yields(&mut first, &mut second);
}

#[test]
fn a_forgotten_member_does_not_stop_an_established_cluster() {
    let [mut voter, mut replica] = voter_and_replica();
    bootstrap_unnoticed(&mut voter, &mut replica);
    restart_much_later(&mut voter);
    voter.wait_ready();
    replica.process().signal(Signal::CONT);
    wait("the replica does not call", || voter.log().contains("rejected a request from member"));
    voter.execute(INSERT);
}
