//! An empty cluster that is restored from its archive serves only once it owns that archive.

use std::{fs, io::Write as _, net::TcpStream, thread, time::Duration};

use rq_tests::{
    Node,
    cluster::{Cluster, ClusterBuilder, Forming},
};
use rustix::process::Signal;

use super::{
    NOTES, archive_note, flags, follow_release_advice, newest_notes, node, node_polling, read_json,
    remove_signs_of_life, status, try_write, wait_for_status,
};
use crate::{desk::Desk, members::wait};

const WAITS: &str = "takes the archive over within";
const OVERLAPS: &str = "still runs on host";
const WAS_ANSWERED: &str = "since this cluster started";
const HAS_RIVAL: &str = "has tried to take the archive over";

/// Starts a node, and archives a note.
fn owner(desk: &Desk, interval: &str) -> Node {
    let owner = node_polling(desk, interval).start();
    archive_note(&owner, "old");
    owner
}

/// Three nodes with the flags that `rqctl init` writes.
fn three_nodes(desk: &Desk) -> ClusterBuilder {
    Cluster::builder(3).forming(Forming::Expect).flags(flags(desk)).errors_expected()
}

#[track_caller]
fn assert_serves_nothing(node: &Node) {
    assert_eq!(node.get("/readyz?noleader").status, 200);
    assert_eq!(node.get("/readyz").status, 503);
    for target in ["/db/query?level=none", "/db/execute"] {
        let response = node.post(target, r#"["SELECT 1"]"#).text();
        assert!(response.contains("store not ready"), "{target}: {response}");
    }
}

#[test]
fn a_successor_serves_only_once_it_can_archive() {
    let desk = Desk::new();
    owner(&desk, "2s").kill();

    // A container that crashes during its wait leaves nothing in the way of the next.
    let mut first = node(&desk).spawn();
    wait_for_status(&desk, &first, WAITS);
    assert_serves_nothing(&first);
    first.kill();

    let mut second = node(&desk).start();
    assert_eq!(read_json(&desk, "archive/rq/head.json")["poll_ms"], 500);
    second.execute(r#"["INSERT INTO notes VALUES ('new')"]"#);
    assert_eq!(second.stop(), 0);
    assert_eq!(node(&desk).start().value(NOTES), "old new");
}

#[test]
fn an_owner_that_has_crashed_before_its_first_restore_point_is_succeeded() {
    let desk = Desk::new();
    owner(&desk, "500ms").kill();
    let mut head = read_json(&desk, "archive/rq/head.json");
    head["txid"] = 0.into();
    head["recent"] = serde_json::json!([]);
    desk.ok("rm -r archive/ltx archive/rq/*.json archive/rq/sums");
    fs::write(desk.path("archive/rq/head.json"), head.to_string()).unwrap();

    archive_note(&node(&desk).start(), "new");
    assert_eq!(newest_notes(&desk), "new");
}

#[test]
fn a_single_node_that_has_stopped_passes_its_archive_on_at_once() {
    let desk = Desk::new();
    assert_eq!(owner(&desk, "1h").stop(), 0);
    let mut rebuilt = node_polling(&desk, "1h").start();
    archive_note(&rebuilt, "new");

    // A restart voids the announcement.
    assert_eq!(rebuilt.stop(), 0);
    rebuilt.restart();
    archive_note(&rebuilt, "restarted");
    wait_for_status(&desk, &node(&desk).spawn(), WAITS);
    assert_eq!(newest_notes(&desk), "old new restarted");
}

#[test]
fn a_container_that_overlaps_its_predecessor_gets_the_last_writes() {
    let desk = Desk::new();
    let mut old = owner(&desk, "2s");
    let mut new = node(&desk).spawn();
    wait_for_status(&desk, &new, OVERLAPS);
    assert_serves_nothing(&new);

    // This request never ends, and so takes all the time that a shutdown has for requests.
    let mut unfinished = TcpStream::connect(old.http_addr()).unwrap();
    write!(unfinished, "POST /db/query HTTP/1.1\r\nHost: localhost\r\nContent-Length: 9\r\n\r\n[")
        .unwrap();
    archive_note(&old, "later");
    old.execute(r#"["INSERT INTO notes VALUES ('last')"]"#);
    assert_eq!(old.stop(), 0);
    new.wait_ready();
    archive_note(&new, "new");
    assert_eq!(newest_notes(&desk), "old later last new");
    assert!(!status(&desk, &new).contains(HAS_RIVAL));
}

#[test]
fn a_test_cluster_never_takes_the_archive_even_while_production_restarts() {
    let desk = Desk::new();
    let mut production = owner(&desk, "1s");
    let mut staging = node(&desk).spawn();
    wait_for_status(&desk, &staging, OVERLAPS);
    wait_for_status(&desk, &production, HAS_RIVAL);
    desk.expect("rqctl archive release archive --yes", 11, OVERLAPS);

    // One test node remembers the answer, and one without a disk finds the mark.
    staging.kill();
    assert_eq!(production.stop(), 0);
    staging.launch_again();
    let container = node(&desk).spawn();
    assert!(wait_for_status(&desk, &staging, WAS_ANSWERED).contains("Writes are refused"));
    wait_for_status(&desk, &container, "has recently tried");
    assert_serves_nothing(&container);

    // The record suffices without the mark.
    drop(container);
    staging.kill();
    let mut stop = read_json(&desk, "archive/rq/alive.json");
    stop["mark"].take();
    fs::write(desk.path("archive/rq/alive.json"), stop.to_string()).unwrap();
    staging.launch_again();
    wait_for_status(&desk, &staging, WAS_ANSWERED);
    production.restart();
    archive_note(&production, "later");

    // The other remedy is an archive of its own.
    staging.stop();
    staging.restart_with(&["-archive", &desk.name("own"), "-restore-from", &desk.name("archive")]);
    archive_note(&staging, "test");
    assert_eq!(newest_notes(&desk), "old later");
}

#[test]
fn a_cluster_that_was_answered_needs_a_release_even_after_a_failover() {
    let desk = Desk::new();
    let mut old = owner(&desk, "1s");
    let mut rebuilt = three_nodes(&desk).prepare();
    (0..3).for_each(|member| rebuilt.launch(member));
    wait_for_status(&desk, rebuilt.node(0), OVERLAPS);
    (0..3).for_each(|member| assert_serves_nothing(rebuilt.node(member)));

    old.kill();
    let leader = rebuilt.wait_leader();
    rebuilt.kill(leader);
    let survivor = (leader + 1) % 3;
    let released = follow_release_advice(&desk, rebuilt.node(survivor));
    assert!(released.contains(HAS_RIVAL), "{released}");
    rebuilt.wait_ready(survivor);
    archive_note(rebuilt.node(survivor), "new");
    assert_eq!(newest_notes(&desk), "old new");
    desk.expect("rqctl archive show archive", 0, "continues timeline 1");
}

#[test]
fn voters_without_a_leader_keep_the_archive() {
    let desk = Desk::new();
    let slow = vec![vec![(rq_tests::SHORT_POLL.0.to_owned(), "1s".to_owned())]; 3];
    let mut cluster = three_nodes(&desk).variables(slow).start();
    let leader = cluster.wait_leader();
    archive_note(cluster.node(leader), "old");
    cluster.kill(leader);
    cluster.kill((leader + 1) % 3);
    let survivor = cluster.node((leader + 2) % 3);
    wait("the survivor stays ready", || survivor.get("/status?key=store.ready").json() == false);

    wait_for_status(&desk, &node(&desk).spawn(), OVERLAPS);
}

#[test]
fn a_read_replica_that_outlives_its_cluster_does_not_keep_the_archive() {
    let desk = Desk::new();
    let mut old = owner(&desk, "500ms");
    let _replica = node(&desk).flags(["-raft-non-voter", "-join", old.raft_addr()]).start();
    old.kill();

    archive_note(&node(&desk).start(), "new");
    assert_eq!(newest_notes(&desk), "old new");
}

#[test]
fn a_displaced_single_node_refuses_writes() {
    let desk = Desk::new();
    let mut old = owner(&desk, "500ms");
    old.process().signal(Signal::STOP);
    let mut new = node(&desk).start();
    archive_note(&new, "new");
    old.process().signal(Signal::CONT);
    wait("writes are accepted", || try_write(&old).contains("a rebuild would lose them"));
    assert_eq!(old.value(NOTES), "old");

    // The refusal does not depend on the store.
    assert_eq!(new.stop(), 0);
    old.kill();
    desk.ok("mv archive away; touch archive");
    old.restart();
    assert_eq!(old.post("/db/execute?queue", r#"["DELETE FROM notes"]"#).status, 409);
    desk.ok("rm archive; mv -T away archive");

    follow_release_advice(&desk, &old);
    wait("writes are still refused", || !try_write(&old).contains("refused"));
    archive_note(&old, "again");
    assert_eq!(newest_notes(&desk), "old again");
}

#[test]
fn an_owner_without_signs_of_life_passes_its_archive_on_only_by_a_release() {
    let desk = Desk::new();
    owner(&desk, "500ms").kill();
    remove_signs_of_life(&desk);

    let mut rebuilt = node(&desk).spawn();
    wait_for_status(&desk, &rebuilt, "does not show whether it runs");
    follow_release_advice(&desk, &rebuilt);
    rebuilt.wait_ready();
    archive_note(&rebuilt, "new");
    assert_eq!(newest_notes(&desk), "old new");
}

#[test]
fn an_idle_owner_uploads_nothing_and_reports_that_it_cannot_answer() {
    let desk = Desk::new();
    let owner = owner(&desk, "200ms");
    thread::sleep(Duration::from_secs(2));
    assert!(!desk.path("archive/rq/alive.json").exists());

    desk.ok("mkdir archive/rq/alive.json");
    assert!(wait_for_status(&desk, &owner, "cannot show that it runs").contains("alive.json"));
    desk.ok("rmdir archive/rq/alive.json");
    wait("the problem stays", || !status(&desk, &owner).contains("cannot show that it runs"));
}

#[test]
fn status_and_release_know_of_the_restore_that_status_has_advised() {
    let desk = Desk::new();
    let mut cluster = three_nodes(&desk).start();
    let leader = cluster.wait_leader();
    let member = (leader + 1) % 3;
    archive_note(cluster.node(leader), "old");
    cluster.wait_settled();
    cluster.kill(member);
    archive_note(cluster.node(leader), "last");
    cluster.kill(leader);
    cluster.kill((leader + 2) % 3);

    let (id, directory) = (Cluster::id(member), cluster.directory(member));
    desk.ok(&format!("rqctl recover run --data-dir {} --confirm {id}", directory.display()));
    cluster.launch_again(member);
    cluster.wait_ready(member);
    let survivor = cluster.node(member);
    let host = format!("--host {}", survivor.http_addr());
    wait_for_status(&desk, survivor, "lacks acknowledged writes");
    desk.ok(&format!("rqctl restore run archive --confirm {id} {host}"));

    let shown = status(&desk, survivor);
    assert!(
        shown.contains("lacks none of its writes") && !shown.contains("restore run"),
        "{shown}"
    );
    let released =
        desk.expect(&format!("rqctl archive release archive --yes {host}"), 0, "lacks none");
    assert!(!released.contains("is kept as"), "{released}");
    archive_note(survivor, "new");
    assert_eq!(newest_notes(&desk), "old last new");
}
