//! What a node does with the archive if its data directory is a copy, or was moved.

use rq_tests::Node;

use super::{
    RELEASE, archive_note, newest_notes, node, node_polling, remove_signs_of_life, status,
    wait_for_status,
};
use crate::{desk::Desk, members::wait};

/// Starts a node with the same settings on a copy of a data directory.
fn start_copy(desk: &Desk, name: &str) -> Node {
    node_polling(desk, "1s").flags(["-node-id", "1"]).directory(&desk.path(name)).start()
}

/// Starts a single node, archives a note, and copies its data directory after a crash.
fn original_and_copy(desk: &Desk, interval: &str) -> Node {
    let builder = node_polling(desk, interval).flags(["-node-id", "1"]);
    let mut original = builder.start();
    archive_note(&original, "old");
    original.kill();
    desk.ok(&format!("cp -a {} copy", original.directory().display()));
    original
}

/// Adds ten notes, which take the node's log past the archive's newest point.
fn add_unarchived_notes(node: &Node) {
    for _ in 0..10 {
        node.execute(r#"["INSERT INTO notes VALUES ('test')"]"#);
    }
}

fn has_hold(desk: &Desk) -> bool {
    desk.ok("rqctl archive show archive").contains("before-rollback")
}

#[test]
fn a_copy_of_the_disk_never_takes_the_archive_of_a_running_node() {
    let desk = Desk::new();
    let mut original = original_and_copy(&desk, "1s");
    original.restart();
    archive_note(&original, "real");

    // The copy gets further in its log than the original, and still leaves the archive alone.
    let mut copy = start_copy(&desk, "copy");
    add_unarchived_notes(&copy);
    wait("the original is not noticed", || status(&desk, &copy).contains(RELEASE));
    assert!(copy.log().contains(RELEASE), "{}", copy.log());
    archive_note(&original, "later");
    assert_eq!(newest_notes(&desk), "old real later");
    assert!(!original.log().contains("taken the archive over"), "{}", original.log());

    // The copy remembers the original when both have stopped.
    assert_eq!(original.stop(), 0);
    copy.kill();
    copy.restart();
    wait("the original is forgotten", || status(&desk, &copy).contains(RELEASE));
    assert_eq!(newest_notes(&desk), "old real later");

    // The advice for a copy that replaces the original keeps the writes that the copy lacks.
    desk.expect("rqctl archive release archive --yes", 0, "was released");
    archive_note(&copy, "new");
    assert_eq!(newest_notes(&desk), format!("old {}new", "test ".repeat(10)));
    assert!(has_hold(&desk));

    // The takeover has ended the suspicion.
    copy.kill();
    copy.restart();
    archive_note(&copy, "newer");
    assert!(!status(&desk, &copy).contains("rolled back"));
}

#[test]
fn a_release_returns_the_archive_from_a_copy_that_started_first() {
    let desk = Desk::new();
    let mut original = original_and_copy(&desk, "1s");
    let mut copy = start_copy(&desk, "copy");
    archive_note(&copy, "test");
    original.restart();
    wait("the copy is not noticed", || status(&desk, &original).contains(RELEASE));

    assert_eq!(copy.stop(), 0);
    desk.expect("rqctl archive release archive --yes", 0, "was released");
    archive_note(&original, "real");
    assert_eq!(newest_notes(&desk), "old real");
}

#[test]
fn a_restart_during_the_wait_does_not_hide_a_rollback() {
    let desk = Desk::new();
    let mut original = original_and_copy(&desk, "2s");
    original.restart();
    archive_note(&original, "lost");
    original.kill();

    let mut copy = start_copy(&desk, "copy");
    wait("the copy does not wait", || copy.log().contains("takes the archive over within"));
    add_unarchived_notes(&copy);
    copy.kill();
    copy.restart();
    archive_note(&copy, "new");
    assert!(has_hold(&desk));
    assert!(status(&desk, &copy).contains("was rolled back"));
}

#[test]
fn writes_before_the_store_is_reachable_do_not_hide_a_rollback() {
    let desk = Desk::new();
    let mut original = original_and_copy(&desk, "1s");
    original.restart();
    archive_note(&original, "lost");
    assert_eq!(original.stop(), 0);

    desk.ok("mv archive away; touch archive");
    let copy = start_copy(&desk, "copy");
    add_unarchived_notes(&copy);
    desk.ok("rm archive; mv -T away archive");
    archive_note(&copy, "new");
    assert!(has_hold(&desk));
    assert!(status(&desk, &copy).contains("was rolled back"));
}

#[test]
fn an_outdated_copy_needs_a_release_if_the_writer_shows_no_signs() {
    let desk = Desk::new();
    let mut original = original_and_copy(&desk, "1s");
    original.restart();
    archive_note(&original, "real");
    assert_eq!(original.stop(), 0);
    remove_signs_of_life(&desk);

    let copy = start_copy(&desk, "copy");
    wait("the copy names no release", || status(&desk, &copy).contains(RELEASE));
    assert_eq!(newest_notes(&desk), "old real");

    // An upgraded node lacks nothing, and continues at once.
    original.restart();
    archive_note(&original, "upgraded");
    assert_eq!(newest_notes(&desk), "old real upgraded");
}

#[test]
fn a_copy_of_an_earlier_term_names_the_release_at_once() {
    let desk = Desk::new();
    let mut original = original_and_copy(&desk, "1h");
    for _ in 0..3 {
        original.restart();
        archive_note(&original, "real");
        original.kill();
    }

    let copy = start_copy(&desk, "copy");
    wait("the copy names no release", || status(&desk, &copy).contains("rqctl archive release"));
    assert!(!copy.log().contains("takes the archive over within"), "{}", copy.log());
}

/// Restarts a node twice, and archives a note in each term.
fn advance_two_terms(node: &mut Node) {
    for _ in 0..2 {
        node.restart();
        archive_note(node, "lost");
        node.kill();
    }
}

#[test]
fn a_rollback_by_several_terms_in_the_same_directory_needs_no_release() {
    let desk = Desk::new();
    let mut original = original_and_copy(&desk, "1h");
    advance_two_terms(&mut original);

    let directory = original.directory().display().to_string();
    desk.ok(&format!("find {directory} -mindepth 1 -delete; cp -a copy/. {directory}"));
    original.restart();
    archive_note(&original, "new");
    assert_eq!(newest_notes(&desk), "old new");
    assert!(has_hold(&desk));
    assert!(status(&desk, &original).contains("was rolled back"));
}

#[test]
fn a_larger_cluster_of_an_earlier_term_places_the_hold_before_an_election_can_hide_it() {
    let desk = Desk::new();
    let mut original = original_and_copy(&desk, "1s");
    original.restart();
    node(&desk).flags(["-raft-non-voter", "-join", original.raft_addr()]).start().kill();
    original.kill();
    desk.ok(&format!("cp -a {} two-members", original.directory().display()));
    advance_two_terms(&mut original);

    let copy = start_copy(&desk, "two-members");
    wait("no hold is placed", || has_hold(&desk));
    wait("the rollback is not reported", || status(&desk, &copy).contains("was rolled back"));
    assert!(status(&desk, &copy).contains("rqctl archive release"));
    assert_eq!(newest_notes(&desk), "old lost lost");

    desk.expect("rqctl archive release archive --yes", 0, "was released");
    archive_note(&copy, "new");
    assert_eq!(newest_notes(&desk), "old new");
}

#[test]
fn an_outdated_copy_of_a_larger_cluster_waits_for_the_writer() {
    let desk = Desk::new();
    let mut original = original_and_copy(&desk, "1h");
    original.restart();
    node(&desk).flags(["-raft-non-voter", "-join", original.raft_addr()]).start().kill();
    original.kill();
    desk.ok(&format!("cp -a {} two-members", original.directory().display()));
    original.restart();
    (0..5).for_each(|_| archive_note(&original, "real"));

    // A copy that can reach its original refuses to run. To one that cannot, the original looks dead.
    original.kill();
    let copy = start_copy(&desk, "two-members");
    wait("the copy does not wait", || copy.log().contains("takes the archive over within"));
    assert!(status(&desk, &copy).contains("was rolled back"));
    assert!(has_hold(&desk), "a failover could hide the rollback");
    assert_eq!(newest_notes(&desk), format!("old{}", " real".repeat(5)));
}

#[test]
fn a_moved_disk_waits_only_for_a_writer_that_may_still_run() {
    // After a crash, the same directory continues at once, and so does another after a clean stop.
    let desk = Desk::new();
    let mut original = original_and_copy(&desk, "1h");
    original.restart();
    archive_note(&original, "restarted");
    assert_eq!(original.stop(), 0);
    desk.ok(&format!("cp -a {} moved", original.directory().display()));
    archive_note(&start_copy(&desk, "moved"), "moved");
    assert_eq!(newest_notes(&desk), "old restarted moved");

    // After a crash, another directory continues without the operator.
    let desk = Desk::new();
    drop(original_and_copy(&desk, "1s"));
    let copy = start_copy(&desk, "copy");
    archive_note(&copy, "new");
    assert_eq!(newest_notes(&desk), "old new");
    assert!(!has_hold(&desk));
}

#[test]
fn a_takeover_that_the_store_has_interrupted_does_not_make_a_node_its_own_copy() {
    let desk = Desk::new();
    let mut original = original_and_copy(&desk, "500ms");
    original.restart();
    archive_note(&original, "real");
    assert_eq!(original.stop(), 0);

    // Each move changes the site, as a reboot does. The first claim fails after it has rewritten the head.
    desk.ok(&format!("cp -a {} first", original.directory().display()));
    desk.ok("mv archive/rq/sums sums; mkdir archive/rq/sums");
    let mut first = start_copy(&desk, "first");
    wait("the claim does not fail", || first.log().contains("rq/sums"));
    first.kill();
    desk.ok("rmdir archive/rq/sums; mv sums archive/rq/sums; cp -a first second");

    archive_note(&start_copy(&desk, "second"), "resumed");
    assert_eq!(newest_notes(&desk), "old real resumed");
}

#[test]
fn a_test_node_that_keeps_restarting_does_not_keep_a_moved_node_from_archiving() {
    let desk = Desk::new();
    drop(original_and_copy(&desk, "1s"));
    let moved = start_copy(&desk, "copy");
    wait("the node does not wait", || moved.log().contains("takes the archive over within"));

    wait("the moved node does not archive", || {
        wait_for_status(&desk, &node(&desk).spawn(), RELEASE);
        moved.get("/status?key=archive.writing").json() == true
    });
    assert_eq!(newest_notes(&desk), "old");
}
