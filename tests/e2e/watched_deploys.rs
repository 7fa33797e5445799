//! `archive watch` on stale and shared volumes.

use rq_tests::Process;
use rusqlite::Connection;
use rustix::process::Signal;

use crate::{
    desk::{Desk, after},
    members::wait,
    watcher::{SQLITE, WATCH, archived, create, start, stop, wait_for},
};

fn insert(value: &str) -> String {
    format!("{SQLITE} data/a.db \"INSERT INTO t VALUES ('{value}')\"")
}

/// A volume with a commit in its WAL that was never archived, and an archive that has moved on.
fn stale_volume() -> Desk {
    let desk = Desk::new();
    create(&desk, &["a.db"]);
    desk.ok(&format!(
        "{WATCH} --once; {} -cmd '.dbconfig no_ckpt_on_close on'; mv data first",
        insert("unarchived")
    ));
    let output = desk.ok(&format!("{WATCH} -- {}; rm -r data; mv first data", insert("newer")));
    assert!(!output.contains("stale"), "{output}");
    desk
}

#[test]
fn a_stale_volume_gets_a_warning_whose_command_restores_the_newer_point() {
    for flags in [format!("-- {}", insert("later")), "--once".to_owned()] {
        let desk = stale_volume();
        let output = desk.expect(&format!("{WATCH} --quiet {flags}"), 0, "warning: ");
        assert_eq!(output.matches("is stale").count(), 1, "{output}");
        assert!(archived(&desk, "a.db").starts_with("a.db,unarchived"));
        desk.ok(output.split("is pruned: ").nth(1).unwrap().lines().next().unwrap());
        assert_eq!(desk.ok("sqlite3 tx*-a.db 'SELECT group_concat(v) FROM t'"), "a.db,newer");
    }
}

#[test]
fn a_stale_volume_that_is_only_read_adds_no_point() {
    let desk = stale_volume();
    for _ in 0..2 {
        desk.expect(&format!("{WATCH} -- true"), 0, "is stale");
        assert_eq!(archived(&desk, "a.db"), "a.db,newer");
    }
}

#[test]
fn if_stale_fail_starts_nothing_until_the_archive_is_released() {
    let desk = stale_volume();
    let line = format!("{WATCH} --if-stale fail -- touch started");
    desk.expect(&line, 11, "the command was not started");
    let output = desk.expect(&line, 11, "is stale");
    assert!(!desk.path("started").exists());
    desk.ok(&format!("{} --yes; {line}", output.split("with the file: ").nth(1).unwrap()));
    assert_eq!(archived(&desk, "a.db"), "a.db,unarchived");
}

#[test]
fn if_stale_restore_replaces_an_unused_file_that_is_only_behind() {
    let desk = Desk::new();
    create(&desk, &["a.db"]);
    desk.ok(&format!(
        "{WATCH} --once; mv data first; {WATCH} -- {}; rm -r data; mv first data",
        insert("newer")
    ));
    let line = format!("{WATCH} --if-stale restore -- {}", insert("later"));
    desk.expect(&format!("exec 7<data/a.db; {line}"), 11, "another process has it open");
    desk.expect(&line, 0, "archived 1 database");
    assert_eq!(archived(&desk, "a.db"), "a.db,newer,later");
    assert_eq!(desk.ok("sqlite3 data/*.rq-stale 'SELECT group_concat(v) FROM t'"), "a.db");
}

#[test]
fn if_stale_restore_lets_the_operator_choose_if_both_sides_have_commits() {
    for (side, rows) in [("archive", "a.db,newer,later"), ("file", "a.db,unarchived,later")] {
        let desk = stale_volume();
        let line = format!("{WATCH} --if-stale restore -- {}", insert("later"));
        let refusal = desk.expect(&line, 11, "the command was not started");
        desk.expect(after(&refusal, "To compare them: "), 0, "unarchived");
        let choice = after(&refusal, &format!("with the {side}: "));
        if side == "archive" {
            desk.expect(
                &format!("{choice}; sqlite3 data/*.rq-stale 'SELECT v FROM t'"),
                0,
                "unarchived",
            );
        } else {
            desk.ok(&format!("{choice} --yes"));
        }
        desk.ok(&line);
        assert_eq!(archived(&desk, "a.db"), rows);
    }
}

#[test]
fn if_stale_restore_keeps_a_file_whose_archived_commits_were_superseded() {
    let desk = Desk::new();
    create(&desk, &["a.db"]);
    desk.ok(&format!(
        "{WATCH} --once; cp -a data job; cp -a data common; {WATCH} -- {}",
        insert("order")
    ));
    desk.ok(&format!("mv data serving; mv job data; {WATCH} -- {}", insert("migration")));
    let line = format!("{WATCH} --if-stale restore -- true");
    desk.expect(&format!("rm -r data; mv serving data; {line}"), 11, "may also have commits");
    desk.expect(&format!("rm -r data; mv common data; {line}"), 0, "was renamed");
}

#[test]
fn commits_without_a_watcher_are_not_stale_but_a_rollback_is() {
    let desk = Desk::new();
    create(&desk, &["a.db"]);
    let watch = format!("{WATCH} --if-stale fail -- true");
    desk.ok(&format!("cp -p data/a.db snapshot; {watch}; {}; {watch}", insert("offline")));
    assert_eq!(archived(&desk, "a.db"), "a.db,offline");
    desk.expect(&format!("cp -p snapshot data/a.db; {watch}"), 11, "is stale");

    let flags = rustix::fs::XattrFlags::empty();
    if rustix::fs::setxattr(desk.path("snapshot"), "user.test", b"1", flags).is_ok() {
        desk.ok(&format!(
            "rm -r data; rqctl restore run vault --to data/; {}; {watch}",
            insert("restored")
        ));
    }
}

fn start_container(desk: &Desk) -> Process {
    let script = "trap 'exit 0' TERM; echo serving >&2; while kill -0 $PPID; do sleep 0.05; done";
    let container = start(desk, &["--overlap", "--", "sh", "-c", script]);
    wait_for(&container, "serving");
    container
}

#[test]
fn overlapping_containers_take_turns_on_one_volume() {
    let desk = Desk::new();
    create(&desk, &["a.db"]);
    let application = Connection::open(desk.path("data/a.db")).unwrap();
    application.busy_timeout(std::time::Duration::from_secs(60)).unwrap();
    let mut serving = start_container(&desk);
    desk.expect(&format!("{WATCH} -- true"), 10, "--overlap");
    desk.expect(&format!("{WATCH} --overlap -- sh -c 'exit 42'"), 42, "another watcher");
    stop(start_container(&desk), 0);
    for (number, signal) in [(1, Signal::TERM), (2, Signal::KILL)] {
        let successor = start_container(&desk);
        serving.signal(signal);
        wait_for(&successor, "archiving 1 database");
        application.execute("UPDATE t SET v = ?1", [number]).unwrap();
        wait("the successor does not archive", || archived(&desk, "a.db") == number.to_string());
        assert!(!successor.stderr().concat().contains("stale"));
        serving = successor;
    }
    stop(serving, 0);
}
