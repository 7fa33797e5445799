//! A restore continues only after the current data is kept.

use std::{
    fs,
    io::{self, Read as _, Write as _},
    net::{Shutdown, TcpListener, TcpStream},
    path::{Path, PathBuf},
    thread,
};

use rq_tests::{Node, wait_until};

use crate::desk::{Desk, after};

/// Starts a relay to the node, and returns its address. The relay creates the file `pause` at each request that keeps the
/// current data, and forwards the request when that file is gone.
fn start_relay(node: &Node, pause: PathBuf) -> String {
    start_relay_at(node, pause, |bytes| {
        let awaits_archive =
            bytes.starts_with(b"POST /db/") && bytes.windows(8).any(|word| word == b"archived");
        bytes.starts_with(b"GET /db/backup") || awaits_archive
    })
}

/// Like [`start_relay`], for the requests that `pauses` selects.
fn start_relay_at(node: &Node, pause: PathBuf, pauses: fn(&[u8]) -> bool) -> String {
    let (listener, target) =
        (TcpListener::bind("127.0.0.1:0").unwrap(), node.http_addr().to_owned());
    let address = listener.local_addr().unwrap().to_string();
    thread::spawn(move || {
        for client in listener.incoming().flatten() {
            let (server, pause) = (TcpStream::connect(&target).unwrap(), pause.clone());
            thread::spawn(move || {
                thread::scope(|scope| {
                    scope.spawn(|| io::copy(&mut &server, &mut &client));
                    drop(forward_requests(&client, &server, &pause, pauses));
                    drop(server.shutdown(Shutdown::Both));
                });
            });
        }
    });
    address
}

fn forward_requests(
    mut client: &TcpStream,
    mut server: &TcpStream,
    pause: &Path,
    pauses: fn(&[u8]) -> bool,
) -> io::Result<()> {
    let mut buffer = [0; 8192];
    while let length @ 1.. = client.read(&mut buffer)? {
        let bytes = &buffer[..length];
        if pauses(bytes) {
            fs::write(pause, "")?;
            wait_until("the test ends the pause", || !pause.exists());
        }
        server.write_all(bytes)?;
    }
    Ok(())
}

/// A script that runs a command through the relay, and runs `action` while the current data is being kept.
fn paused(relay: &str, command: &str, action: &str) -> String {
    // A background job would ignore SIGINT.
    format!(
        "env --default-signal {command} --host {relay} & until test -e pause; do kill -0 $!; sleep 0.05; done; {action}"
    )
}

#[test]
fn a_signal_while_the_current_data_is_kept_ends_the_restore() {
    for has_archive in [false, true] {
        let mut desk = Desk::new();
        let node = start_with_backup(&mut desk, has_archive);
        let relay = start_relay(&node, desk.path("pause"));
        for (command, signal, code) in [
            ("rqctl restore run old.db --confirm 1", "TERM", 143),
            ("rqctl restore run old.db --confirm 1 --table t", "TERM", 143),
            ("rqctl restore run old.db --confirm 1 --table t", "INT", 130),
            ("rqsh -c '.restore old.db --confirm 1'", "INT", 130),
            ("rqsh -c '.restore old.db --confirm 1'", "TERM", 143),
            ("rqsh -c '.restore old.db --confirm 1'", "HUP", 129),
        ] {
            let script = paused(&relay, command, &format!("kill -{signal} $!; wait $!"));
            desk.expect(&script, code, "nothing was changed");
            // A write freeze that was not released would outlast this timeout.
            let write = node.post("/db/execute?timeout=5s", r#"["DELETE FROM t WHERE 0"]"#).text();
            assert!(!write.contains("error"), "{command}: {write}");
            desk.ok("rm pause");
            let incoming = node.directory().join("incoming");
            wait_until("the staged file is removed", || {
                fs::read_dir(&incoming).into_iter().flatten().next().is_none()
            });
            assert_eq!(node.value("SELECT count(*) FROM t"), 1);
        }
    }
}

#[test]
fn an_application_is_restored_only_with_a_way_back_and_despite_a_hangup() {
    let mut desk = Desk::new();
    let users = r#"[{"username": "*", "perms": ["ready", "status", "app"]}, {"username": "admin", "password": "p", "perms": ["all"]}]"#;
    fs::write(desk.path("users.json"), users).unwrap();
    let flags = ["-auth", &desk.name("users.json"), "-limit-log-bytes", "32MiB"];
    let node = Node::builder().flags(flags).start();
    desk.connect(&node);
    let admin = "export RQ_USER=admin RQ_PASSWORD=p";
    desk.ok(&format!("{admin}; rqctl app create x; rqctl backup create old.db"));
    let identity = || {
        desk.ok(&format!("{admin}; rqsh -c 'SELECT id FROM directory WHERE state = \"active\"'"))
    };
    let (before, restore) = (identity(), "app restore x --from old.db --confirm x");

    desk.expect(&format!("rqctl {restore}"), 4, "use the administrator's profile");
    desk.expect(
        &format!("{admin}; XDG_STATE_HOME=old.db rqctl {restore}"),
        2,
        "nothing was restored",
    );
    assert_eq!(identity(), before);
    assert!(!desk.run("rqctl app list").1.contains("restoring"));

    let relay = start_relay(&node, desk.path("pause"));
    let script = paused(&relay, &format!("rqctl {restore}"), "kill -HUP $!; rm pause; wait $!");
    desk.expect(&format!("{admin}; {script}"), 0, "To undo: ");
    assert_ne!(identity(), before);
}

/// Starts node 1 with the table `t`, whose backup `old.db` lacks the row that permits [`INSERT`].
fn start_with_backup(desk: &mut Desk, has_archive: bool) -> Node {
    let archive = has_archive.then(|| format!("-archive={}", desk.name("archive")));
    let node = Node::builder().flags(["-node-id", "1"]).flags(archive).start();
    desk.connect(&node);
    desk.ok("rqsh -c 'CREATE TABLE t (a)'; rqctl backup create old.db; rqsh -c 'INSERT INTO t VALUES (1)'");
    if has_archive {
        let response = node.post("/db/execute?archived=60s", r#"["SELECT 1"]"#);
        assert!(!response.text().contains("error"), "{}", response.text());
    }
    node
}

const INSERT: &str = r#"["INSERT INTO t SELECT a FROM t LIMIT 1"]"#;
const COUNT: &str = "SELECT count(*) FROM t";

#[test]
fn an_undo_returns_every_acknowledged_write() {
    for has_archive in [false, true] {
        let mut desk = Desk::new();
        let node = start_with_backup(&mut desk, has_archive);
        let (mut acknowledged, mut replica) = (1, None);
        for command in ["boot", "restore run", "load", "restore run --table t"] {
            let output = thread::scope(|scope| {
                let restore =
                    scope.spawn(|| desk.ok(&format!("rqctl {command} old.db --confirm 1")));
                while !restore.is_finished() {
                    let response = node.post("/db/execute", INSERT);
                    acknowledged += u64::from(response.text().contains(r#""rows_affected":1"#));
                }
                restore.join().unwrap()
            });
            assert_eq!(node.value(COUNT), 0);
            desk.ok(&format!("{} --confirm 1", after(&output, "To undo: ")));
            assert_eq!(node.value(COUNT), acknowledged, "{command}");
            // The other commands are forwarded to the leader.
            let archive = has_archive.then(|| format!("-archive={}", desk.name("archive")));
            let flags = ["-node-id", "2", "-raft-non-voter", "-join", node.raft_addr()];
            desk.connect(
                replica.get_or_insert_with(|| Node::builder().flags(flags).flags(archive).start()),
            );
        }
    }
}

#[test]
fn writes_continue_during_the_upload_and_the_undo_has_them() {
    let mut desk = Desk::new();
    let node = start_with_backup(&mut desk, false);
    // The relay holds back the content of the file, whichever request carries it.
    let relay = start_relay_at(&node, desk.path("pause"), |bytes| {
        bytes.windows(15).any(|word| word == b"SQLite format 3")
    });
    let action =
        format!(r#"curl -s "$RQ_HOST/db/execute?db_timeout=5s" -d '{INSERT}'; rm pause; wait $!"#);
    let script = paused(&relay, "rqctl restore run old.db --confirm 1", &action);
    let output = desk.expect(&script, 0, r#""rows_affected":1"#);
    assert_eq!(node.value(COUNT), 0);
    desk.ok(&format!("rqctl restore run {} --confirm 1", after(&output, "is kept in ")));
    assert_eq!(node.value(COUNT), 2);
}

#[test]
fn a_damaged_file_is_refused_before_writes_are_blocked() {
    let mut desk = Desk::new();
    let node = start_with_backup(&mut desk, false);
    let mut damaged = fs::read(desk.path("old.db")).unwrap();
    damaged[4096..].fill(0xff);
    fs::write(desk.path("damaged.db"), damaged).unwrap();
    let output = desk.expect("rqctl restore run damaged.db --confirm 1 --verbose", 8, "damaged");
    assert!(output.contains("/db/stage") && !output.contains("/db/hold"), "{output}");
    assert_eq!(node.value(COUNT), 1);
}

#[test]
fn a_staged_file_is_committed_only_with_its_token_and_a_current_mark() {
    let mut desk = Desk::new();
    let node = start_with_backup(&mut desk, false);
    let flags = ["-node-id", "2", "-raft-non-voter", "-join", node.raft_addr()];
    let replica = Node::builder().flags(flags).start();
    let file = fs::read(desk.path("old.db")).unwrap();
    let stage = || node.post("/db/stage", &file).json()["token"].as_str().unwrap().to_owned();
    let (token, released) = (stage(), stage());
    assert_eq!(node.post(&format!("/db/stage?token={released}&release"), "").status, 200);
    let mark = node.post("/db/hold?id=7", "").json()["mark"].as_str().unwrap().to_owned();
    node.post("/db/hold?id=7&release", "");
    node.execute(INSERT);
    let (without_sum, _) = token.rsplit_once('-').unwrap();
    for (query, expected) in [
        (format!("token={token}&commit&unless_changed={mark}"), "was interrupted"),
        (format!("token={token}1&commit"), "no file is staged"),
        (format!("token={without_sum}-0&commit"), "no file is staged"),
        (format!("token={released}&commit"), "no file is staged"),
        (format!("token={token}&commit&release"), "cannot be combined"),
        ("token=x".to_owned(), "token must be"),
        ("commit".to_owned(), "token must be"),
        (String::new(), "only a SQLite file"),
    ] {
        for recipient in [&node, &replica] {
            let response = recipient.post(&format!("/db/stage?{query}"), "").text();
            assert!(response.contains(expected), "{query}: {response}");
        }
    }
    assert_eq!(node.value(COUNT), 2);
    for query in ["", "&commit"] {
        let response = replica.post(&format!("/db/stage?token={token}{query}"), "");
        assert_eq!(response.status, 200, "{}", response.text());
    }
    assert_eq!(node.value(COUNT), 0);
}

#[test]
fn writes_resume_after_a_killed_restore() {
    let mut desk = Desk::new();
    let node = start_with_backup(&mut desk, false);
    let relay = start_relay(&node, desk.path("pause"));
    let action = r#"curl -s "$RQ_HOST/db/execute?db_timeout=100ms" -d '["DELETE FROM t"]'; kill -KILL $!; rm pause"#;
    desk.expect(
        &paused(&relay, "rqctl restore run old.db --confirm 1", action),
        0,
        "blocked during a restore",
    );
    wait_until("writes resume", || {
        node.post("/db/execute", INSERT).text().contains("rows_affected")
    });
    assert_eq!(node.value(COUNT), 2);
}

#[test]
fn a_load_with_a_stale_mark_changes_nothing() {
    let mut desk = Desk::new();
    let node = start_with_backup(&mut desk, false);
    assert!(node.post("/db/hold?id=0", "").text().contains("id must be"));
    let mark = node.post("/db/hold?id=7", "").json()["mark"].as_str().unwrap().to_owned();
    node.post("/db/hold?id=7&release", "");
    node.execute(INSERT);
    let file = fs::read(desk.path("old.db")).unwrap();
    for (path, body) in [
        ("/boot", &file[..]),
        ("/db/load", &file),
        ("/db/load", b"DELETE FROM t"),
        ("/db/load", b"VACUUM; DELETE FROM t"),
    ] {
        for (mark, expected) in [(mark.as_str(), "was interrupted"), ("x", "must be the mark")] {
            let response = node.post(&format!("{path}?unless_changed={mark}"), body);
            assert!(response.text().contains(expected), "{}", response.text());
        }
    }
    assert_eq!(node.value(COUNT), 2);
}

#[test]
fn the_question_names_a_writable_place_and_a_broken_promise_stops_the_restore() {
    let mut desk = Desk::new();
    let node = start_with_backup(&mut desk, false);
    desk.expect("XDG_STATE_HOME=old.db rqctl restore run old.db", 11, "CANNOT BE UNDONE");
    desk.expect(
        "touch .local; rqctl restore run old.db",
        11,
        &format!("first backed up to {}", desk.name("rq-undo-")),
    );
    let output = desk.ok("rqctl restore run old.db --confirm 1");
    desk.ok(&format!("{} --confirm 1", after(&output, "To undo: ")));

    let relay = start_relay(&node, desk.path("pause"));
    let failing = |flag: &str| {
        paused(
            &relay,
            &format!("rqctl restore run old.db {flag}"),
            "rm -r rq-undo-* pause; wait $!",
        )
    };
    let output = desk.expect(&failing("--confirm 1"), 11, "nothing was restored");
    assert_eq!(node.value(COUNT), 1);
    desk.expect(&failing(after(&output, "discard the data with ")), 0, "CANNOT BE UNDONE");
    assert_eq!(node.value(COUNT), 0);
}

#[test]
fn a_time_that_the_archive_has_not_reached_needs_confirmation() {
    let mut desk = Desk::new();
    let mut node = start_with_backup(&mut desk, true);
    let restore = "rqctl restore run archive --at $(date -u +%FT%T.%NZ) --confirm 1";
    assert!(!desk.ok(&format!("{restore} --to new.db")).contains("warning"));
    node.stop();
    node.reconfigure(None, &["-node-id=1".to_owned()]);
    node.restart();
    node.execute(INSERT);
    for flags in ["", "--table t", "--to other.db"] {
        desk.expect(&format!("{restore} {flags}"), 11, "the archive has not reached");
    }
    assert_eq!(node.value(COUNT), 2);
    desk.expect(&format!("{restore} --yes"), 0, "the archive has not reached");
    assert_eq!(node.value(COUNT), 1);

    let mut second =
        Node::builder().flags(["-node-id=2", "-join", node.raft_addr()]).errors_expected().start();
    desk.ok("rqctl node wait 2 --for voter; rqctl node wait 2 --for caught-up");
    node.kill();
    desk.connect(&second);
    crate::members::wait("there is still a leader", || desk.run("rqctl status").0 == 6);
    desk.expect(&format!("{restore} --to other.db"), 11, "the archive has not reached");
    second.kill();
}

#[test]
fn every_command_takes_the_name_of_a_hold() {
    let mut desk = Desk::new();
    let node = Node::builder().flags(["-node-id=1"]).start();
    desk.connect(&node);
    let database = rusqlite::Connection::open(desk.path("app.db")).unwrap();
    database.execute_batch("PRAGMA journal_mode = WAL; CREATE TABLE t AS SELECT 1 AS x").unwrap();
    desk.ok(
        "rqctl archive watch app.db archive --once; rqctl archive hold archive good --at latest",
    );
    database.execute_batch("UPDATE t SET x = 2").unwrap();
    desk.ok("rqctl archive watch app.db archive --once");

    for command in ["boot archive", "restore run archive", "restore run archive --table t"] {
        desk.ok(&format!("rqctl {command} --at good --confirm 1"));
        assert_eq!(node.value("SELECT x FROM t"), 1, "{command}");
        desk.ok("rqsh -c 'UPDATE t SET x = 3'");
    }
    for command in [
        "restore plan archive",
        "restore run archive --to copy.db",
        "backup drill archive",
        "archive points archive --limit 1",
        "archive find archive --until 'SELECT 1'",
        "archive hold archive second",
        "archive serve archive --listen 127.0.0.1:0 --dry-run",
    ] {
        desk.expect(&format!("rqctl {command} --at good"), 0, "tx1");
        desk.expect(&format!("rqctl {command} --at god"), 2, "The holds are: ");
    }
    desk.expect("rqctl restore run archive --at 2026-11-20", 2, "time zone");
    desk.expect("rqctl restore run copy.db --at good", 2, "neither a hold");
    desk.expect("rqctl restore run missing --at good", 2, "no archive at missing");
    desk.expect("rqctl archive hold archive 20261120", 0, "will not select this hold");
}

#[test]
fn a_restore_into_an_empty_database_never_erases_what_arrives_meanwhile() {
    let mut desk = Desk::new();
    let node = start_with_backup(&mut desk, false);
    desk.ok("rqctl backup create old.sql --format sql");
    let before_load = start_relay_at(&node, desk.path("pause"), |bytes| {
        bytes.starts_with(b"POST /db/load") || bytes.starts_with(b"POST /boot")
    });
    let before_hold =
        start_relay_at(&node, desk.path("pause"), |bytes| bytes.starts_with(b"POST /db/hold"));
    let overtake = "rqctl restore run old.db --if-missing; rqsh -c 'INSERT INTO t VALUES (7)'; \
                    while kill -0 $! 2>/dev/null; do rm -f pause; sleep 0.05; done; rm -f pause; wait $!";
    for (relay, command, code, text) in [
        (&before_load, "restore run old.db --if-missing --confirm 1", 0, "nothing to do"),
        (&before_load, "restore run old.sql --if-missing", 0, "nothing to do"),
        (&before_load, "boot old.db", 11, "another client"),
        (&before_load, "load old.db", 11, "another client"),
        (&before_load, "restore run old.db --table t", 11, "nothing was loaded"),
        (&before_hold, "load old.db", 11, "another client"),
        (&before_hold, "restore run old.db --table t", 11, "another client"),
    ] {
        desk.ok("rqsh -c 'DROP TABLE t'");
        desk.expect(&paused(relay, &format!("rqctl {command}"), overtake), code, text);
        assert_eq!(node.value("SELECT sum(a) FROM t"), 7, "{command}");
    }
}

#[test]
fn without_a_place_for_the_undo_only_the_explicit_confirmation_proceeds() {
    let mut desk = Desk::new();
    let node = start_with_backup(&mut desk, false);
    for command in ["restore run", "boot", "load", "restore run --table t"] {
        let restore = format!("XDG_STATE_HOME=old.db rqctl {command} old.db");
        desk.expect(&format!("{restore} --dry-run"), 0, "-without-undo");
        desk.expect(&format!("{restore} --confirm 2-without-undo"), 11, "nothing was changed");
        let output = desk.expect(&format!("{restore} --yes --confirm 1"), 11, "XDG_STATE_HOME");
        assert_eq!(node.value(COUNT), 1);
        desk.ok(&format!("{restore} {}", after(&output, "discard the data with ")));
        assert_eq!(node.value(COUNT), 0);
        desk.ok("rqsh -c 'INSERT INTO t VALUES (1)'");
    }
}

#[test]
fn a_failed_restore_leaves_and_prints_no_undo() {
    for has_archive in [false, true] {
        let mut desk = Desk::new();
        let node = start_with_backup(&mut desk, has_archive);
        let mut damaged = fs::read(desk.path("old.db")).unwrap();
        damaged[4096..].fill(0xff);
        fs::write(desk.path("damaged.db"), damaged).unwrap();
        for flags in ["", "--quiet"] {
            let output = desk.expect(
                &format!("rqctl restore run damaged.db --confirm 1 {flags}"),
                8,
                "damaged",
            );
            assert!(!output.contains("undo") && !output.contains("is kept"), "{output}");
            assert_eq!(desk.ok("find . -path '*/undo/*' -o -name 'before-restore*'"), "");
        }
        assert_eq!(node.value(COUNT), 1);
    }
}
