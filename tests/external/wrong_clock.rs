//! What a wrong clock does to certificates and to restore points, and what the tools say about it.

use std::{process::Command, thread, time::Duration};

use jiff::Timestamp;
use rq_archive::{Archive, At, Error};
use rq_tests::{Authority, Node, cluster::FakeClock, wait_until};

use crate::{Suite, mount::rqctl};

pub(super) fn suites() -> Vec<Suite> {
    let need = || FakeClock::create(tempfile::tempdir().unwrap().path(), "clock").map(drop);
    vec![
        Suite { name: "wrong_clock::status_points_to_the_clock", need, run },
        Suite {
            name: "wrong_clock::a_restore_by_time_is_right_or_refused",
            need,
            run: restore_by_time,
        },
    ]
}

fn run() {
    let authority = Authority::create();
    authority.issue("node", "node");
    let member = |id: &str| {
        let files = [("cert", "node.pem"), ("key", "node.key"), ("ca-cert", "ca.pem")];
        Node::builder()
            .flags(["-node-id", id, "-node-verify-client"])
            .flags(files.map(|(flag, file)| format!("-node-{flag}={}", authority.path(file))))
            .errors_expected()
    };
    let directory = tempfile::tempdir().unwrap();
    let clock = FakeClock::create(directory.path(), "clock").unwrap();
    let mut leader = member("1").start();
    let replica = member("2").flags(["-raft-non-voter", "-join", leader.raft_addr()]);
    let _replica = clock
        .variables()
        .iter()
        .fold(replica, |node, (name, value)| node.variable(name, value))
        .start();
    // Like a machine without a battery for its clock, the node is in 1971.
    clock.set(400 * 86_400 - std::time::UNIX_EPOCH.elapsed().unwrap().as_secs().cast_signed());
    leader.kill();
    leader.restart();
    let status =
        || rqctl(&[leader.http_addr().to_owned()], &["status"]).unwrap_or_else(|output| output);
    wait_until("status advises a comparison of the clocks", || {
        status().contains("compare the clocks")
    });
    assert!(!status().to_lowercase().contains("expired"), "{}", status());
    clock.set(0);
    wait_until("the node returns without a restart", || !status().contains("unreachable"));
}

fn restore_by_time() {
    for offset in [20, -3600] {
        let directory = tempfile::tempdir().unwrap();
        let clock = FakeClock::create(directory.path(), "clock").unwrap();
        let location = directory.path().join("archive").display().to_string();
        let node = Node::builder().flags(["-archive", &location]);
        let mut node = clock
            .variables()
            .iter()
            .fold(node, |node, (name, value)| node.variable(name, value))
            .start();

        // Returns the txid of a new restore point, and a time between that point and the next.
        let write = || {
            let sql = r#"["CREATE TABLE IF NOT EXISTS t (a)", "INSERT INTO t VALUES (1)"]"#;
            assert_eq!(node.post("/db/execute?archived", sql).status, 200);
            thread::sleep(Duration::from_millis(10));
            (node.get("/status").json()["archive"]["txid"].as_u64().unwrap(), Timestamp::now())
        };
        let plan = |archive: &str, at| Archive::open(archive).unwrap().catalog().unwrap().plan(at);
        let before = write();
        write();
        clock.set(offset);
        let wrong = write();
        clock.set(0);
        let corrected = write();

        // The refusal must outlast the moment at which real time passes the wrong one.
        let misdated = plan(&location, At::Latest).unwrap().point.time;
        wait_until("the clock has caught up", || Timestamp::now() > misdated);
        let after = write();
        write();

        // The files of a copy have new modification times.
        node.kill();
        let copy = format!("{location}-copy");
        assert!(Command::new("cp").args(["-R", &location, &copy]).status().unwrap().success());

        for archive in [&location, &copy] {
            for (txid, time) in [before, after] {
                assert_eq!(plan(archive, At::Time(time)).unwrap().point.txid, txid, "{offset}");
            }
            for (txid, time) in [wrong, corrected] {
                match plan(archive, At::Time(time)) {
                    Err(Error::Misdated(_)) => {}
                    found => assert_eq!(found.unwrap().point.txid, txid, "{archive}, {offset}"),
                }
                assert_eq!(plan(archive, At::Txid(txid)).unwrap().point.txid, txid);
            }
        }
    }
}
