//! How an archive passes to a rebuilt cluster, and when it must not.

mod copies;
mod rebuilds;

use std::{fs, time::Duration};

use rq_tests::{Node, NodeBuilder, SHORT_POLL};
use serde_json::{Value, json};

use crate::{
    desk::{Desk, after},
    members::wait,
};

const NOTES: &str = "SELECT group_concat(text, ' ') FROM notes";
const RELEASE: &str = "run: rqctl archive release";
const GIVE_UP: &str = "RQ_ARCHIVE_GIVE_UP";

/// The flags that `rqctl init` writes.
fn flags(desk: &Desk) -> [String; 2] {
    ["archive", "restore-from"].map(|flag| format!("-{flag}={}", desk.name("archive")))
}

fn node(desk: &Desk) -> NodeBuilder {
    Node::builder().flags(flags(desk)).errors_expected()
}

/// A node that looks for challenges at this interval. A longer one lets it answer in time on a busy machine.
fn node_polling(desk: &Desk, interval: &str) -> NodeBuilder {
    node(desk).variable(SHORT_POLL.0, interval)
}

fn status(desk: &Desk, node: &Node) -> String {
    desk.run(&format!("rqctl status --host {}", node.http_addr())).1
}

/// Waits until the status has this text, and returns the status.
#[track_caller]
fn wait_for_status(desk: &Desk, node: &Node, text: &str) -> String {
    wait(&format!("the status lacks {text:?}"), || status(desk, node).contains(text));
    status(desk, node)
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

fn read_json(desk: &Desk, name: &str) -> Value {
    serde_json::from_slice(&fs::read(desk.path(name)).unwrap()).unwrap()
}

/// Changes the head as release 0.11.0 does when it claims the archive.
fn remove_signs_of_life(desk: &Desk) {
    let mut head = read_json(desk, "archive/rq/head.json");
    for field in ["poll_ms", "writer_site"] {
        head.as_object_mut().unwrap().remove(field).unwrap();
    }
    fs::write(desk.path("archive/rq/head.json"), head.to_string()).unwrap();
}

/// Runs the release that the status of `node` advises, and returns its output.
fn follow_release_advice(desk: &Desk, node: &Node) -> String {
    let status = wait_for_status(desk, node, RELEASE);
    desk.expect(&format!("{} --yes", after(&status, "run: ")), 0, "was released")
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
fn an_invalid_interval_is_refused() {
    let desk = Desk::new();
    for value in ["0", "20", "10ms", "2h", "soon"] {
        desk.expect(&format!("{}={value} rqd -check data", SHORT_POLL.0), 1, "from 200ms to 1h");
    }
}
