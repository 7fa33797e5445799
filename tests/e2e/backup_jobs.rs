//! Scheduled jobs report what has happened.

use std::{
    fs::{self, File},
    net::TcpListener,
};

use rq_tests::{Node, wait_until};
use serde_json::json;

use crate::{backup_choice::start, desk::Desk};

#[test]
fn a_failed_drill_is_neither_verified_nor_damaged() {
    let (desk, _node) = start();
    desk.ok("rqctl backup create b/; echo 'SELECT 0' > false.sql");
    let record = || {
        desk.ok("rqctl backup show b -o json | jq -c '[.verified_at, .drill_failed_at] | map(. != null)'")
    };
    assert_ne!(desk.run("rqctl backup drill b --rqd /bin/sh").0, 0);
    assert_eq!(record(), "[false,false]");
    desk.expect("rqctl backup drill b --check false.sql", 8, "1 of 1 check failed");
    desk.expect("rqctl backup verify b; rqctl backup list b", 0, "DRILL FAILED");
    assert_eq!(record(), "[false,true]");
    desk.ok("rqctl restore run b --confirm 1; rqctl backup drill b");
    assert_eq!(record(), "[true,false]");
}

#[test]
fn an_old_backup_fails_only_with_an_age_limit() {
    let (desk, _node) = start();
    desk.ok("rqctl backup create - > b/2020-01-01.db; cp b/2020-01-01.db 2099-01-01.db");
    for command in ["verify", "verify --all", "verify --sample 1", "drill"] {
        desk.expect(&format!("rqctl backup {command} b"), 0, "days old");
        let limited = format!("rqctl backup {command} b -q --fail-older-than 2d");
        desk.expect(&limited, 8, "exceeds --fail-older-than");
        desk.ok(&format!("rqctl backup create b/new.db; {limited}; rm b/new*"));
    }
    desk.expect("rqctl backup verify 2099-01-01.db --fail-older-than 2d", 8, "in the future");
}

#[test]
fn every_failure_runs_the_hook_and_writes_the_metrics() {
    let (desk, _node) = start();
    let job = "rqctl backup create --metrics m.prom --on-failure 'echo alert $RQ_EXIT_CODE'";
    for arguments in [
        "b/ --encrypt-to gone.pub",
        "b/ --tables t",
        "b/x.age",
        "gone/",
        "b/ --lock gone/lock",
        "b/ --profile gone",
    ] {
        let (code, output) = desk.run(&format!("{job} {arguments}"));
        assert!(code != 0 && output.contains(&format!("alert {code}")), "{arguments}: {output}");
        desk.ok("grep '^rq_backup_success.* 0$' m.prom; rm m.prom");
    }
}

#[test]
fn a_repeated_signal_does_not_skip_the_hook() {
    let (desk, _node) = start();
    desk.ok("rqctl backup create b/db; rm b/db.manifest.json; mkfifo b/db.manifest.json");
    // Opening the pipe waits until the command reads the manifest.
    desk.run(
        "rqctl backup create b/db --force --metrics m.prom --on-failure 'touch alerted' &
         exec 3> b/db.manifest.json
         for _ in $(seq 1000); do kill $!; done; wait",
    );
    wait_until("the hook has run", || desk.path("alerted").exists());
}

#[test]
fn only_the_temporary_files_of_killed_runs_are_removed() {
    let (desk, _node) = start();
    let files =
        ["b/.monday.db.a1B2c3.partial", "b/.running.db.a1B2c3.partial", "b/.notes.txt.partial"];
    desk.ok(&format!("echo data | tee {}", files.join(" ")));
    let running = File::open(desk.path(files[1])).unwrap();
    running.lock().unwrap();
    desk.ok("rqctl backup create b/tuesday.db");
    assert_eq!(files.map(|name| desk.path(name).exists()), [false, true, true]);
}

#[test]
fn comments_do_not_hide_a_dump() {
    let (desk, node) = start();
    let dump = desk.ok("rqctl backup create - --format sql -q");
    for comment in ["\n", "\u{feff}/* a\n b */ -- c\r\n", &"-- Nightly export\n".repeat(999)] {
        fs::write(desk.path("b/d.sql"), format!("{comment}DELETE FROM t;")).unwrap();
        desk.expect("rqctl restore run b/d.sql --confirm 1", 11, "not a dump");
        fs::write(desk.path("b/d.sql"), format!("{comment}{dump}")).unwrap();
        desk.ok("rqsh -c 'DELETE FROM t'; rqctl restore run b/d.sql --confirm 1");
        assert_eq!(node.value("SELECT v FROM t"), "early");
    }
    let config = json!({ "type": "file", "sub": { "dir": desk.path("b"), "name": "d.sql" } });
    fs::write(desk.path("restore.json"), config.to_string()).unwrap();
    let restored = Node::builder().flags(["-auto-restore", &desk.name("restore.json")]).start();
    assert_eq!(restored.value("SELECT v FROM t"), "early");
}

#[test]
fn an_archive_is_not_up_to_date_before_its_store_responds() {
    let store = TcpListener::bind("127.0.0.1:0").unwrap();
    let url = format!("webdav://{}/archive", store.local_addr().unwrap());
    let mut node = Node::builder().flags(["-archive", &url]).errors_expected().start();
    let mut desk = Desk::new();
    desk.connect(&node);
    let (_, output) = desk.run("rqctl status");
    assert!(output.contains("Archive ") && !output.contains("up to date"), "{output}");
    node.kill();
}
