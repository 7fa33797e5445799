//! The ownership of an archive across release 0.12.0, which sent heartbeats and stored pending claims.

use std::{fs, path::Path, process::Command};

use rq_tests::{Node, NodeBuilder, SHORT_POLL, binaries, wait_until};

use super::{
    address, assert_archive_continues, assert_recorded_results, restore, rolling::restart,
    start_with_flags,
};
use crate::{
    clients::tool,
    releases::{Release, previous_rqd},
};

/// A node that is restored from its archive.
fn rebuild(archive: &Path) -> NodeBuilder {
    let archive = archive.display().to_string();
    Node::builder().flags(["-archive", &archive, "-restore-from", &archive]).errors_expected()
}

/// Starts the stored node that was rebuilt from its archive, and has a write that waits for the takeover.
fn start_claimant(release: &Release, data: &Path) -> Node {
    rebuild(&data.join("archive"))
        .addresses(&address(release.port + 82), &address(release.port + 83))
        .flags(["-node-id=1"])
        .directory(&data.join("rebuilt"))
        .start()
}

fn is_archived(node: &Node, sql: &str) -> bool {
    let response = node.post("/db/execute?archived=1m", format!("[{sql:?}]"));
    response.status == 200 && !response.text().contains("error")
}

fn assert_claimant_archives(node: &Node, data: &Path) {
    wait_until("the node archives", || node.get("/status?key=archive.writing").json() == true);
    wait_until("a write is archived", || is_archived(node, "CREATE TABLE upgraded (a)"));
    assert_recorded_results(node, data, "rebuilt");
    assert_recorded_results(&restore(&data.join("archive")), data, "rebuilt");
}

pub(super) fn a_pending_claim_keeps_its_write(release: &Release) {
    let directory = release.data();
    let data = directory.path().join("rules");
    assert_claimant_archives(&start_claimant(release, &data), &data);
}

pub(super) fn an_overtaken_claim_needs_a_release(release: &Release) {
    let directory = release.data();
    let data = directory.path().join("rules");
    let heartbeat = data.join("archive/rq/alive.json");
    let later =
        fs::read_to_string(&heartbeat).unwrap().replace(r#""time":"2027"#, r#""time":"2028"#);
    fs::write(&heartbeat, &later).unwrap();

    let node = start_claimant(release, &data);
    let try_write = || node.post("/db/execute", r#"["SELECT 1"]"#).text();
    wait_until("writes are refused", || try_write().contains("rqctl archive release"));
    let mut command = Command::new(binaries::rqctl());
    tool(command.args(["archive", "release", "--yes"]).arg(data.join("archive"))).unwrap();
    assert_eq!(fs::read_to_string(&heartbeat).unwrap(), later, "the evidence stays in place");
    assert_claimant_archives(&node, &data);
}

pub(super) fn a_rebuild_respects_the_heartbeats_of_the_previous_release(_: &Release) {
    let directory = tempfile::tempdir().unwrap();
    let archive = directory.path().join("archive");
    let mut old = rebuild(&archive).program(&previous_rqd().unwrap()).start();
    assert!(is_archived(&old, "CREATE TABLE t AS SELECT 1 AS a"));

    let mut new = rebuild(&archive).spawn();
    wait_until("the heartbeat is noticed", || new.log().contains("passes the archive on"));
    old.execute(r#"["INSERT INTO t VALUES (2)"]"#);
    assert_eq!(old.stop(), 0);
    new.wait_ready();
    assert_eq!(new.value("SELECT sum(a) FROM t"), 3);
}

pub(super) fn an_owner_keeps_its_archive_through_an_upgrade_and_back(release: &Release) {
    let directory = release.data();
    let data = directory.path().join("three");
    let previous = previous_rqd().unwrap();
    let mut cluster = start_with_flags(release.port + 10, &data, &previous, &[]);
    for member in 0..3 {
        cluster.node_mut(member).set_variable(SHORT_POLL.0, "2s");
    }

    let programs = [(binaries::rqd(), &["-stay-compatible=0.12"][..]), (&previous, &[])];
    for (round, (program, flags)) in programs.into_iter().enumerate() {
        for member in 0..3 {
            restart(&mut cluster, member, program, flags);
            let leader = cluster.node(cluster.wait_leader());
            let sql = format!("CREATE TABLE IF NOT EXISTS step_{round}_{member} (a)");
            wait_until("a write is archived", || is_archived(leader, &sql));
        }

        // Whichever release leads, the cluster shows that it runs.
        let mut command = Command::new(binaries::rqctl());
        command.args(["archive", "release", "--yes"]).arg(data.join("archive"));
        assert_eq!(command.output().unwrap().status.code(), Some(11), "{}", cluster.logs());
    }
    assert_archive_continues(release, cluster.node(cluster.wait_leader()), &data);
}
