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
pub(crate) fn stale_volume() -> Desk {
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
fn if_stale_warn_prints_the_command_that_restores_the_newer_point() {
    for flags in [format!("-- {}", insert("later")), "--once".to_owned()] {
        let desk = stale_volume();
        let output =
            desk.expect(&format!("{WATCH} --if-stale warn --quiet {flags}"), 0, "warning: ");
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
        desk.expect(&format!("{WATCH} --if-stale warn -- true"), 0, "is stale");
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
fn an_unused_file_that_is_only_behind_is_restored_before_the_command() {
    let desk = Desk::new();
    create(&desk, &["a.db"]);
    desk.ok(&format!(
        "{WATCH} --once; mv data first; {WATCH} -- {}; rm -r data; mv first data",
        insert("newer")
    ));
    let line = format!("{WATCH} -- {}", insert("later"));
    desk.expect(&format!("exec 7<data/a.db; {line}"), 11, "another process has it open");
    desk.expect(&line, 0, "archived 1 database");
    assert_eq!(archived(&desk, "a.db"), "a.db,newer,later");
    assert_eq!(desk.ok("sqlite3 data/*.rq-stale 'SELECT group_concat(v) FROM t'"), "a.db");
}

#[test]
fn the_operator_chooses_if_both_sides_have_commits() {
    for (side, rows) in [("archive", "a.db,newer,later"), ("file", "a.db,unarchived,later")] {
        let desk = stale_volume();
        let line = format!("{WATCH} -- {}", insert("later"));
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
    desk.ok(&format!(
        "mv data serving; mv job data; {WATCH} --if-stale warn -- {}",
        insert("migration")
    ));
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

#[test]
fn without_a_command_a_stale_database_is_skipped_and_the_others_are_archived() {
    let desk = stale_volume();
    create(&desk, &["b.db"]);
    let refusal = desk.expect(&format!("{WATCH} --once --yes"), 11, "is stale");
    assert_eq!(["a.db", "b.db"].map(|name| archived(&desk, name)), ["a.db,newer", "b.db"]);
    desk.expect("rqctl archive watch data/a.db vault/a.db", 11, "is stale");

    desk.ok(&format!("{} --yes; {WATCH} --once", after(&refusal, "with the file: ")));
    assert_eq!(archived(&desk, "a.db"), "a.db,unarchived");
}

#[test]
fn removing_a_stale_file_does_not_mark_its_archive_as_deleted() {
    let desk = stale_volume();
    create(&desk, &["b.db"]);
    let watcher = start(&desk, &[]);
    wait_for(&watcher, "is stale");
    desk.ok("rm data/a.db*");
    wait_for(&watcher, "a.db was deleted");
    stop(watcher, 0);
    desk.expect(&format!("{WATCH} --once --if-stale restore"), 0, "archived 2 databases");
    assert_eq!(archived(&desk, "a.db"), "a.db,newer");
}

#[test]
fn a_refused_rollback_stays_stale_after_more_commits() {
    let desk = Desk::new();
    create(&desk, &["a.db"]);
    let once = format!("{WATCH} --once");
    desk.ok(&format!("cp -p data/a.db snapshot; {}; {once}", insert("newer")));
    let refusal = desk.expect(&format!("cp -p snapshot data/a.db; {once}"), 11, "is stale");

    let flags = rustix::fs::XattrFlags::empty();
    if rustix::fs::setxattr(desk.path("snapshot"), "user.test", b"1", flags).is_ok() {
        desk.expect(&format!("{}; {once}", insert("later")), 11, "is stale");
    }
    desk.ok(&format!("{} --yes; {once}", after(&refusal, "with the file: ")));
    desk.ok(&format!("{}; {once}", insert("last")));
    assert!(archived(&desk, "a.db").ends_with(",last"));
}

#[test]
fn a_database_that_is_deleted_and_created_again_is_not_refused() {
    let desk = Desk::new();
    create(&desk, &["a.db"]);
    let watcher = start(&desk, &[]);
    wait("the first file is not archived", || archived(&desk, "a.db") == "a.db");
    desk.ok("rm data/a.db*");
    wait_for(&watcher, "a.db was deleted");
    desk.ok("sqlite3 new.db 'PRAGMA journal_mode = WAL; CREATE TABLE t AS SELECT 2 AS v'; mv new.db data/a.db");
    wait("the second file is not archived", || archived(&desk, "a.db") == "2");
    stop(watcher, 0);
}

#[test]
fn a_link_to_a_database_is_refused_until_it_is_skipped() {
    let desk = Desk::new();
    create(&desk, &["a.db", "../disk/tenants/b.db"]);
    desk.ok("mkdir hop; ln -s ../disk hop/next");
    for (target, link) in
        [("disk", "tenants"), ("disk/tenants/b.db", "b.db"), ("hop", "c [1]"), (".", "parent")]
    {
        desk.ok(&format!("ln -s ../{target} 'data/{link}'"));
        desk.expect(&format!("{WATCH} --yes -- touch started"), 11, "was not started");
        let refusal =
            desk.expect(&format!("{WATCH} --once"), 11, &format!("{link} is a symbolic link"));
        assert!(!desk.path("vault").exists() && !desk.path("started").exists());

        for decision in [after(&refusal, "and add "), "--pattern /a.db"] {
            desk.expect(&format!("{WATCH} --once {decision}"), 0, "archived 1 database");
        }
        desk.ok(&format!("rm -r vault 'data/{link}'"));
    }
}

#[test]
fn only_links_to_unarchived_databases_count() {
    let desk = Desk::new();
    create(&desk, &["v2/a.db"]);
    desk.ok("mkdir uploads; seq 999 > uploads/text.db; ln -s . uploads/loop; ln -s ../data uploads/back; cd data
        ln -s ../uploads .; ln -s ../uploads/text.db .; ln -s v2 current; ln -s v2/a.db .; ln -s .. parent
        ln -s missing dangling; ln -s self self; ln -s /dev/null log");
    desk.expect(&format!("{WATCH} --once"), 0, "archived 1 database");
    desk.expect(&format!("{WATCH} --once --pattern /a.db"), 11, "a.db is a symbolic link");

    // A database can also appear behind a link later.
    let watcher = start(&desk, &["--skip-link", "parent"]);
    wait_for(&watcher, "archiving 1 database");
    create(&desk, &["../uploads/new.db"]);
    wait_for(&watcher, "uploads is a symbolic link");
    stop(watcher, 1);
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
