//! A node with a wrong clock rejects valid certificates, and `status` points to the clock.

use rq_tests::{Authority, Node, cluster::FakeClock, wait_until};

use crate::{Suite, mount::rqctl};

pub(super) fn suites() -> Vec<Suite> {
    let need = || FakeClock::create(tempfile::tempdir().unwrap().path(), "clock").map(drop);
    vec![Suite { name: "wrong_clock::status_points_to_the_clock", need, run }]
}

fn run() {
    let authority = Authority::create();
    authority.issue("node", "node");
    let member = |id: &str| {
        let files = [("cert", "node.pem"), ("key", "node.key"), ("ca-cert", "ca.pem")];
        Node::builder()
            .flags(["-node-id", id, "-node-verify-client"])
            .flags(files.map(|(flag, file)| format!("-node-{flag}={}", authority.path(file))))
            .errors_expected()
    };
    let directory = tempfile::tempdir().unwrap();
    let clock = FakeClock::create(directory.path(), "clock").unwrap();
    let mut leader = member("1").start();
    let replica = member("2").flags(["-raft-non-voter", "-join", leader.raft_addr()]);
    let _replica = clock
        .variables()
        .iter()
        .fold(replica, |node, (name, value)| node.variable(name, value))
        .start();
    // Like a machine without a battery for its clock, the node is in 1971.
    clock.set(400 * 86_400 - std::time::UNIX_EPOCH.elapsed().unwrap().as_secs().cast_signed());
    leader.kill();
    leader.restart();
    let status =
        || rqctl(&[leader.http_addr().to_owned()], &["status"]).unwrap_or_else(|output| output);
    wait_until("status advises a comparison of the clocks", || {
        status().contains("compare the clocks")
    });
    assert!(!status().to_lowercase().contains("expired"), "{}", status());
    clock.set(0);
    wait_until("the node returns without a restart", || !status().contains("unreachable"));
}
