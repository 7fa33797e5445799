//! `rqctl history forget`, and the warnings before a part of the history is lost.

use std::fs;

use rq_tests::{Node, wait_until};

use super::{listed, numbers, undo, write};
use crate::desk::Desk;

fn replica_of(leader: &Node) -> Node {
    let flags = ["-join", leader.raft_addr(), "-raft-non-voter"];
    Node::builder().flags(flags).errors_expected().start()
}

fn index_of(name: &str) -> Option<u64> {
    name.split('.').next()?.parse().ok()
}

/// Whether a node has a file that can hold this write or an earlier one.
fn has_files_up_to(node: &Node, id: &str) -> bool {
    fs::read_dir(node.directory().join("history")).unwrap().flatten().any(|file| {
        index_of(&file.file_name().to_string_lossy())
            .is_some_and(|first| Some(first) <= index_of(id))
    })
}

fn serves_secret(node: &Node) -> bool {
    node.get("/db/history?rows=5").text().contains("secret")
}

#[test]
fn all_members_forget_even_those_that_are_down_or_join_later() {
    let mut leader = Node::builder().errors_expected().start();
    let [running, mut replaying, mut copying] = [(); 3].map(|()| replica_of(&leader));
    let mut desk = Desk::new();
    desk.connect(&running);
    write(&leader, "CREATE TABLE t (a, b)");
    write(
        &leader,
        &format!("{} INSERT INTO t SELECT 'secret', zeroblob(9000) FROM n", numbers(200)),
    );
    write(&leader, "DELETE FROM t WHERE rowid > 1");
    let last = write(&leader, "DELETE FROM t");
    for node in [&mut replaying, &mut copying] {
        wait_until("the replica has the write", || listed(node, &last).is_object());
        node.kill();
    }
    let later = write(&leader, "INSERT INTO t VALUES ('kept', 0)");
    let time = listed(&leader, &last)["time"].as_str().unwrap().to_owned();
    // A time without a fraction would include its whole second.
    let time = if time.contains('.') { time } else { time.replace('Z', ".0001Z") };
    let forget = format!("rqctl history forget --until {time}");
    desk.expect(&format!("{forget} --dry-run"), 0, "--confirm=history");
    assert_ne!(desk.run(&format!("{forget} --yes")).0, 0);
    desk.expect("rqctl history forget --until 2999-01-01T00:00Z --confirm history", 2, "future");
    desk.expect(
        "rqctl history --by ada forget --until now --confirm history",
        2,
        "no other filter",
    );
    for body in [r#"{"until": "2999-01-01T00:00:00Z"}"#, r#"{"until": 1}"#, "{}", ""] {
        assert_eq!(running.post("/db/history/forget", body).status, 400, "{body}");
    }
    assert!(serves_secret(&leader));

    desk.expect(&format!("{forget} --confirm history"), 0, "free pages");
    assert!(!serves_secret(&leader));
    replaying.restart();
    let joining = replica_of(&leader);
    for node in [&leader, &running, &replaying] {
        wait_until("the records are erased", || !has_files_up_to(node, &last));
    }
    assert!(!serves_secret(&joining));
    wait_until("the new member has caught up", || !has_files_up_to(&joining, &last));
    desk.expect("rqctl history", 0, "have expired, were forgotten");

    // The last replica gets a snapshot in place of the entry.
    leader.kill();
    leader.restart();
    undo(&leader, &later);
    write(&leader, "CREATE TABLE u (a)");
    assert_eq!(leader.post("/snapshot?trailing_logs=1", "").status, 200);
    copying.restart();
    wait_until("the records are erased", || !has_files_up_to(&copying, &last));
    assert!(!serves_secret(&copying));
    desk.ok("rqctl history forget --until now --confirm history");
    assert!(listed(&leader, &later).is_null());
}

#[test]
fn a_new_member_does_not_record_earlier_writes_and_the_last_copy_is_named() {
    let mut first = Node::builder().flags(["-node-id", "1"]).errors_expected().start();
    write(&first, "CREATE TABLE t AS SELECT 'secret' AS a");
    let second = Node::builder()
        .flags(["-node-id", "2", "-join", first.raft_addr()])
        .errors_expected()
        .start();
    let mut desk = Desk::new();
    desk.connect(&second);
    desk.ok("rqctl node wait 2 --for voter");
    desk.expect("rqctl history", 0, "the history reaches back to");
    desk.expect("rqctl node remove 1 --dry-run", 0, "last known copy");
    assert!(!desk.ok("rqctl node remove 2 --dry-run").contains("history"));
    first.stop();
    first.restart_with(&["-node-id", "1", "-history-keep", "0"]);
    assert!(!serves_secret(&second));
}
