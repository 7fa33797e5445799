//! The settings with which a cluster forms again after its voters have changed.

use std::fs;

use rq_tests::{Node, wait_until};

use crate::desk::{Desk, after};

#[test]
fn a_waiting_node_says_whom_it_waits_for() {
    let mut desk = Desk::new();
    let [(http, own), (_, absent)] = [rq_tests::free_addresses(), rq_tests::free_addresses()];
    let flags = ["-node-id=a", "-bootstrap-expect=2", &format!("-join={own},{absent}")];
    let mut node = Node::builder().addresses(&http, &own).flags(flags).spawn();
    desk.connect(&node);
    let expected = format!("present: a; not heard from: {absent}");
    wait_until("the log names the absent node", || node.log().contains(&expected));
    desk.expect("rqctl status", 6, &expected);
    node.kill();
}

#[test]
fn the_lines_that_are_printed_after_a_removal_form_the_cluster_again() {
    let mut desk = Desk::new();
    let mut first = Node::builder().errors_expected().start();
    desk.connect(&first);
    let join = |id: &str| {
        let flags = ["-node-id", id, "-join", first.raft_addr()];
        let node = Node::builder().flags(flags).errors_expected().start();
        desk.ok(&format!("rqctl node wait {id} --for voter"));
        node
    };
    let mut second = join("second");
    let mut removed = join("third");
    let output = desk.ok("rqctl node remove third --confirm third");
    let lines = output.split_once("rqd.toml:").unwrap().1;
    assert!(desk.run("rqctl doctor").1.contains(after(lines, "join = ")));
    fs::write(desk.path("rqd.toml"), lines).unwrap();
    removed.kill();

    let successors = [&mut first, &mut second].map(|lost| {
        lost.kill();
        (lost.http_addr().to_owned(), lost.raft_addr().to_owned())
    });
    let mut successors = successors.map(|(http, raft)| {
        let flags = ["-config", &desk.name("rqd.toml")];
        Node::builder().addresses(&http, &raft).flags(flags).errors_expected().spawn()
    });
    successors.iter_mut().for_each(Node::wait_ready);
    let report = desk.run("rqctl doctor").1;
    assert!(report.contains("two-voter") && !report.contains("bootstrap-expect"), "{report}");
}

#[test]
fn adding_a_host_prints_the_lines_for_all_voters() {
    let desk = Desk::new();
    desk.ok("rqctl init db1 db2");
    desk.ok("rqctl init --add cache && echo 'raft-non-voter = true' >> prod/cache/rqd.toml");
    let output = desk.expect("rqctl init --add db3", 0, "bootstrap-expect = 3");
    assert_eq!(after(&output, "join = "), r#"["db1:4002", "db2:4002", "db3:4002"]"#);
    assert!(!desk.ok("cat prod/db3/rqd.toml").contains("raft-non-voter"));
}
