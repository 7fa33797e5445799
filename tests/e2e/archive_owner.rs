//! How an archive passes to a rebuilt cluster, and when it must not.

mod copies;

use std::{fs, time::Duration};

use rq_tests::{Node, NodeBuilder, SHORT_HEARTBEAT, cluster::Cluster};
use serde_json::{Value, json};

use crate::{
    desk::{Desk, after},
    members::wait,
};

const NOTES: &str = "SELECT group_concat(text, ' ') FROM notes";
const IS_ALIVE: &str = "which gives signs of life. Remove or change -archive";
const RELEASE: &str = "run: rqctl archive release";
const GIVE_UP: &str = "RQ_ARCHIVE_GIVE_UP";

/// The flags that `rqctl init` writes.
fn flags(desk: &Desk) -> [String; 2] {
    ["archive", "restore-from"].map(|flag| format!("-{flag}={}", desk.name("archive")))
}

fn node(desk: &Desk) -> NodeBuilder {
    Node::builder().flags(flags(desk)).errors_expected()
}

/// Starts a node whose heartbeat interval is longer than any test.
fn node_with_hourly_heartbeat(desk: &Desk) -> Node {
    node(desk).variable(SHORT_HEARTBEAT.0, "1h").start()
}

/// Adds a note, and waits until it is archived.
#[track_caller]
fn archive_note(node: &Node, text: &str) {
    let body =
        json!(["CREATE TABLE IF NOT EXISTS notes (text)", ["INSERT INTO notes VALUES (?)", text]]);
    let response = node.post("/db/execute?archived=1m", body.to_string());
    assert!(
        response.status == 200 && !response.text().contains("error"),
        "{}\n{}",
        response.text(),
        node.log()
    );
}

/// The response to a write that changes no note.
fn try_write(node: &Node) -> String {
    node.post("/db/execute", r#"["UPDATE notes SET text = text"]"#).text()
}

fn newest_notes(desk: &Desk) -> String {
    desk.ok(&format!(
        "rm -f copy.db; rqctl restore run archive --to copy.db -q; sqlite3 copy.db \"{NOTES}\""
    ))
}

/// Changes the head as release 0.11.0 does when it claims the archive. The last heartbeat stays in place.
fn remove_signs_of_life(desk: &Desk) {
    let path = desk.path("archive/rq/head.json");
    let mut head: Value = serde_json::from_slice(&fs::read(&path).unwrap()).unwrap();
    for field in ["heartbeat_ms", "site"] {
        head.as_object_mut().unwrap().remove(field).unwrap();
    }
    fs::write(path, head.to_string()).unwrap();
}

/// Runs the command that ends the refusal of `node`, and waits until the node accepts writes.
fn follow_release_advice(desk: &Desk, node: &Node) {
    wait("the refusal names no release", || try_write(node).contains(RELEASE));
    let response: Value = serde_json::from_str(&try_write(node)).unwrap();
    let command = after(response["error"].as_str().unwrap(), "run: ");
    desk.expect(&format!("{command} --yes"), 0, "was released");
    wait("writes are still refused", || !try_write(node).contains("refused"));
}

#[test]
fn a_copy_of_the_settings_never_takes_the_archive_of_a_running_cluster() {
    let desk = Desk::new();
    let production = node(&desk).variable(SHORT_HEARTBEAT.0, "3s").start();
    archive_note(&production, "real");

    let mut staging = node(&desk).start();
    wait("the idle owner is not noticed", || try_write(&staging).contains(IS_ALIVE));
    assert!(!try_write(&staging).contains("release"));
    assert_eq!(staging.value(NOTES), "real");
    for (target, body) in [
        ("/db/execute?queue", br#"["DELETE FROM notes"]"#.to_vec()),
        ("/db/load", staging.get("/db/backup").body),
    ] {
        let response = staging.post(target, body);
        assert!(response.text().contains(IS_ALIVE), "{target}: {}", response.text());
        assert_eq!(response.status, 409, "{target}");
    }
    let status = format!("rqctl status --host {}", staging.http_addr());
    wait("the status lacks the refusal", || desk.ok(&status).contains(IS_ALIVE));
    desk.expect(&status, 0, "Writes are refused");
    desk.expect("rqctl archive release archive --yes", 11, "still runs");
    archive_note(&production, "later");

    // The refusal does not depend on the store.
    staging.kill();
    desk.ok("mv archive/rq/claims claims; touch archive/rq/claims");
    staging.restart();
    assert!(try_write(&staging).contains("writes are refused"));

    staging.stop();
    staging.restart_with(&["-archive", &desk.name("own"), "-restore-from", &desk.name("archive")]);
    archive_note(&staging, "test");
    assert_eq!(newest_notes(&desk), "real later");
}

#[test]
fn a_cluster_that_has_seen_the_owner_needs_a_release_even_after_a_failover() {
    let desk = Desk::new();
    let mut owner = node(&desk).variable(SHORT_HEARTBEAT.0, "2s").start();
    archive_note(&owner, "old");
    let mut rebuilt = Cluster::builder(3).flags(flags(&desk)).errors_expected().start();
    wait("the owner is not noticed", || try_write(rebuilt.node(0)).contains(IS_ALIVE));

    owner.kill();
    let leader = rebuilt.wait_leader();
    rebuilt.kill(leader);
    let survivor = rebuilt.node((leader + 1) % 3);
    follow_release_advice(&desk, survivor);
    archive_note(survivor, "new");
    assert_eq!(newest_notes(&desk), "old new");
    desk.expect("rqctl archive show archive", 0, "continues timeline 1");
}

#[test]
fn the_claim_to_a_dead_owners_archive_survives_a_restart_and_admits_no_other_cluster() {
    let desk = Desk::new();
    let mut owner = node(&desk).variable(SHORT_HEARTBEAT.0, "2s").start();
    archive_note(&owner, "old");
    owner.kill();

    let mut rebuilt = node(&desk).start();
    rebuilt.execute(r#"["INSERT INTO notes VALUES ('at once')"]"#);
    rebuilt.kill();
    let stranger = Node::builder().flags(["-archive", &desk.name("archive")]).spawn();
    wait("the stranger is admitted", || stranger.log().contains("writes are refused until"));
    rebuilt.restart();
    archive_note(&rebuilt, "new");
    assert_eq!(newest_notes(&desk), "old at once new");
}

#[test]
fn a_rebuilt_node_that_is_stopped_first_archives_its_writes() {
    let desk = Desk::new();
    let mut owner = node(&desk).variable(SHORT_HEARTBEAT.0, "3s").start();
    archive_note(&owner, "old");
    owner.kill();

    let mut rebuilt = node(&desk).start();
    rebuilt.execute(r#"["INSERT INTO notes VALUES ('new')"]"#);
    let status = format!("rqctl status --host {}", rebuilt.http_addr());
    wait("the status lacks the wait", || desk.ok(&status).contains("wait for the takeover"));
    assert_eq!(rebuilt.stop(), 0);
    assert_eq!(newest_notes(&desk), "old new", "{}", rebuilt.log());
}

#[test]
fn a_read_replica_that_outlives_its_cluster_does_not_keep_the_archive() {
    let desk = Desk::new();
    let mut owner = node(&desk).start();
    let _replica = node(&desk).flags(["-raft-non-voter", "-join", owner.raft_addr()]).start();
    archive_note(&owner, "old");
    owner.kill();

    archive_note(&node(&desk).start(), "new");
    assert_eq!(newest_notes(&desk), "old new");
}

#[test]
fn a_single_node_that_has_stopped_passes_its_archive_on_at_once() {
    let desk = Desk::new();
    let mut owner = node_with_hourly_heartbeat(&desk);
    archive_note(&owner, "old");
    assert_eq!(owner.stop(), 0);
    let mut rebuilt = node_with_hourly_heartbeat(&desk);
    archive_note(&rebuilt, "new");

    // A restart voids the announcement.
    assert_eq!(rebuilt.stop(), 0);
    rebuilt.restart();
    archive_note(&rebuilt, "restarted");
    let copy = node(&desk).start();

    // The copy waits for a sign of life, or has already seen one.
    let status = format!("rqctl status --host {}", copy.http_addr());
    wait("the copy does not wait", || desk.ok(&status).contains(" of life"));
    archive_note(&rebuilt, "last");
    assert_eq!(rebuilt.stop(), 0);
    wait("the copy accepts writes", || try_write(&copy).contains(RELEASE));
    assert_eq!(newest_notes(&desk), "old new restarted last");
}

#[test]
fn an_owner_without_heartbeats_passes_its_archive_on_only_by_a_release() {
    let desk = Desk::new();
    let mut owner = node(&desk).start();
    archive_note(&owner, "old");
    owner.stop();

    remove_signs_of_life(&desk);

    let rebuilt = node(&desk).start();
    assert!(try_write(&rebuilt).contains(RELEASE));
    assert_eq!(rebuilt.value(NOTES), "old");
    follow_release_advice(&desk, &rebuilt);
    archive_note(&rebuilt, "new");
    assert_eq!(newest_notes(&desk), "old new");
}

/// Starts a node that must refuse its `-archive-at`, and returns the value that would confirm it.
fn refused_point(builder: NodeBuilder, reason: &str) -> String {
    let mut node = builder.spawn();
    assert_eq!(node.process().wait(Duration::from_secs(60)).code(), Some(1));
    let log = node.log();
    assert!(log.contains(reason), "{log}");
    after(&log, &format!("set {GIVE_UP}=")).split(' ').next().unwrap().to_owned()
}

#[test]
fn a_forgotten_restore_point_needs_a_confirmation_that_holds_once() {
    let desk = Desk::new();
    let rebuild = |builder: NodeBuilder, note: &str| {
        let mut node = builder.start();
        archive_note(&node, note);
        assert_eq!(node.stop(), 0);
        desk.ok("rqctl archive points archive -o name -q | tail -1")
    };
    let at = |target: &str| node(&desk).flags(["-archive-at", target]);
    let good = rebuild(node(&desk), "good");
    let bad = rebuild(node(&desk).flags(["-archive-at", "latest"]), "bad");

    // This target is new, but gives up the rebuild that has written "bad".
    let check = format!("rqd -check {} -archive-at {good} new", flags(&desk).join(" "));
    desk.expect(&check, 1, GIVE_UP);
    assert_eq!(refused_point(at(&good), "precedes an earlier rebuild"), bad);
    desk.ok(&format!("{GIVE_UP}={bad} {check}"));
    let since = rebuild(at(&good).variable(GIVE_UP, &bad), "since");
    assert_eq!(newest_notes(&desk), "good since");
    assert_eq!(refused_point(at(&good).variable(GIVE_UP, &bad), "already used"), since);

    // A copy that writes elsewhere, the newest point, and the removal of the flag give up nothing.
    let copy =
        Node::builder().flags(["-restore-from", &desk.name("archive"), "-archive-at", &good]);
    assert_eq!(copy.start().value(NOTES), "good");
    rebuild(at("latest"), "latest");
    rebuild(node(&desk), "last");
    assert_eq!(newest_notes(&desk), "good since latest last");
}

#[test]
fn a_forgotten_raft_index_is_refused_although_it_selects_a_point_of_the_new_timeline() {
    let desk = Desk::new();
    let mut first = node(&desk).start();
    (0..12).for_each(|_| archive_note(&first, "old"));
    first.stop();
    let at_index = || node(&desk).flags(["-archive-at", "12"]);
    let mut second = at_index().start();
    (0..12).for_each(|_| archive_note(&second, "new"));
    second.stop();
    refused_point(at_index(), "already used");

    // A rebuild with 0.11.0 leaves no record of its target. A restore point cannot be left over from it.
    desk.ok("rm archive/rq/rebuilds.json");
    refused_point(at_index(), "is not recorded");
    let point = desk.ok("rqctl archive points archive -o name -q | tail -2 | head -1");
    node(&desk).flags(["-archive-at", &point]).start();
}

#[test]
fn an_invalid_heartbeat_interval_is_refused() {
    let desk = Desk::new();
    for value in ["0", "20", "10ms", "2h", "soon"] {
        desk.expect(&format!("{}={value} rqd -check data", SHORT_HEARTBEAT.0), 1, "from 1s to 1h");
    }
}
