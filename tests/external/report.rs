//! `rqctl report` after faults of disks, links and clocks, and with members of the previous release.

use std::{fs, thread, time::Duration};

use rq_tests::{
    Node, Request, SHORT_ELECTION_TIMEOUT, binaries,
    cluster::{Caller, Cluster, Disk, FakeClock, Forming, Network},
    wait_until,
};

use crate::{Suite, desk::Desk, nemesis::need_network, releases::previous_rqd};

const DISK_BYTES: u64 = 256 << 20;

/// The tests of this module.
pub(crate) fn suites() -> Vec<Suite> {
    macro_rules! suite {
        ($test:ident, $need:expr) => {
            Suite { name: concat!("report::", stringify!($test)), need: $need, run: $test }
        };
    }
    let need_disk = || Disk::create(DISK_BYTES).and_then(|disk| disk.freeze().map(drop));
    let need_clock = || FakeClock::create(&Desk::new().path(""), "clock").map(drop);
    let need_previous_release = || previous_rqd().map(drop);
    vec![
        suite!(an_election_is_explained_by_the_stalled_disk_of_the_leader, need_disk),
        suite!(a_write_that_waits_for_a_stalled_disk_is_not_blamed, need_disk),
        suite!(the_files_take_at_most_one_percent_of_the_disk, need_disk),
        suite!(a_full_disk_is_reported_with_its_start_and_end, need_disk),
        suite!(a_broken_link_is_reported_with_its_start_and_end, need_network),
        suite!(a_step_of_the_clock_is_no_incident, need_clock),
        suite!(skew_between_members_is_mentioned, need_clock),
        suite!(a_member_of_the_previous_release_is_a_gap, need_previous_release),
    ]
}

/// Waits until the report of a node passes a check, and prints and returns it.
fn report(node: &Node, is_expected: impl Fn(&str) -> bool) -> String {
    let mut desk = Desk::new();
    desk.connect(node);
    let mut report = String::new();
    wait_until("the report is as expected", || {
        let latest = desk.ok("rqctl report --since 30m");
        if latest.lines().count() != report.lines().count() {
            println!("{latest}\n");
        }
        report = latest;
        is_expected(&report)
    });
    report
}

fn an_election_is_explained_by_the_stalled_disk_of_the_leader() {
    let disks = [(); 3].map(|()| Disk::create(DISK_BYTES).unwrap());
    let directories = disks.iter().map(|disk| disk.path().join("data")).collect();
    let builder = Cluster::builder(3).directories(directories).flags([SHORT_ELECTION_TIMEOUT]);
    let mut cluster = builder.errors_expected().start();
    // A disk that stalls while a change of the membership is being stored blocks the whole node.
    cluster.node(0).execute(r#"["CREATE TABLE settled (a)"]"#);
    cluster.wait_settled();
    let leader = cluster.wait_leader();
    let cause = format!("because the disk of {} stalled", Cluster::id(leader));

    // The old leader reports from its memory while its disk still hangs.
    let frozen = disks[leader].freeze().unwrap();
    let mut client =
        Caller::new(vec![cluster.http_addr(leader).to_owned()], 0, Duration::from_secs(1));
    let others = [(leader + 1) % 3, (leader + 2) % 3];
    wait_until("another node leads", || {
        // A strong read needs the log, whose write then stalls.
        client.call(&Request::post("/db/query?level=strong", r#"["SELECT 1"]"#));
        cluster.leader_among(&others).is_some()
    });
    let other = cluster.node(others[0]);
    report(other, |it| it.contains(&cause) && it.contains("completed no write to the log"));

    drop(frozen);
    report(other, |it| it.contains(&cause) && !it.contains("Since "));
}

fn a_write_that_waits_for_a_stalled_disk_is_not_blamed() {
    let disk = Disk::create(DISK_BYTES).unwrap();
    let builder = Node::builder().directory(&disk.path().join("data"));
    let node = builder.flags(["-limit-write-steps", "0"]).errors_expected().start();
    node.execute(r#"["CREATE TABLE t (a)"]"#);
    let mut desk = Desk::new();
    desk.connect(&node);

    // The victim counts for long enough that the disk freezes between its log entry and its commit.
    let count =
        "WITH n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT 1e7) SELECT count(*) FROM n";
    let mut victim = node.connect();
    victim.send(&Request::post("/db/execute", format!(r#"["INSERT INTO t {count}"]"#))).unwrap();
    wait_until("the write is listed", || !desk.ok("rqctl query list -o name").is_empty());
    let frozen = disk.freeze().unwrap();
    wait_until("the stall is recorded", || {
        node.get("/recorder?timeout=1s").text().contains("write_waits_for_disk")
    });

    let mut waiting = node.connect();
    waiting.send(&Request::post("/db/execute", r#"["INSERT INTO t VALUES (1)"]"#)).unwrap();
    thread::sleep(Duration::from_secs(7));
    drop(frozen);
    victim.receive().unwrap();
    waiting.receive().unwrap();

    let report = report(&node, |it| it.contains("for the leader's disk") && !it.contains("Since "));
    assert!(report.contains("stalled while a write was applied"), "{report}");
    assert!(report.contains("Next: check the disk of"), "{report}");
    assert!(
        !report.contains("a long write") && !node.log().contains("for a long write"),
        "{report}"
    );
}

fn the_files_take_at_most_one_percent_of_the_disk() {
    let disk = Disk::create(DISK_BYTES).unwrap();
    let mut node = Node::builder().directory(&disk.path().join("data")).start();
    assert_eq!(node.stop(), 0);
    let directory = node.directory().join("recorder");
    for sequence in 2..40 {
        fs::write(directory.join(format!("{sequence:010}.samples")), vec![0; 256 << 10]).unwrap();
    }

    node.restart();
    wait_until("a new file is begun", || directory.join("0000000040.samples").exists());
    let files = fs::read_dir(&directory).unwrap();
    let bytes: u64 = files.map(|file| file.unwrap().metadata().unwrap().len()).sum();
    assert!((DISK_BYTES / 200..DISK_BYTES / 100).contains(&bytes), "{bytes}");
}

fn a_full_disk_is_reported_with_its_start_and_end() {
    let disk = Disk::create(DISK_BYTES).unwrap();
    let mut node = Node::builder().directory(&disk.path().join("data")).errors_expected().start();
    node.execute(r#"["CREATE TABLE t (a)"]"#);
    disk.fill(0);
    report(&node, |it| it.contains("Since ") && it.contains("had a full disk"));

    // What the recorder has kept in memory meanwhile reaches the disk.
    disk.release();
    report(&node, |it| !it.contains("Since "));
    assert_eq!(node.stop(), 0);
    node.restart();
    let report = report(&node, |it| it.contains("had a full disk"));
    assert!(!report.contains("abruptly"), "{report}");
}

fn a_broken_link_is_reported_with_its_start_and_end() {
    let builder =
        Cluster::builder(3).forming(Forming::Expect).network(Network::create(3, 1).unwrap());
    let cluster = builder.errors_expected().start();
    let leader = cluster.wait_leader();
    let isolated = cluster.a_follower();
    let link = format!("{} could not reach {}", Cluster::id(leader), Cluster::id(isolated));

    cluster.network().unwrap().isolate(&[isolated]);

    // A link counts as broken only after 4.5 s, and is dated back to when it stopped working.
    let span = cluster.wait("the broken link is recorded", || {
        let recording = cluster.node(leader).get("/recorder").json();
        let mut spans = recording["spans"].as_array()?.iter();
        spans.find(|span| span["condition"]["type"] == "link_broken").cloned()
    });
    assert!(span["duration_ms"].as_u64() > Some(4000), "{span}");

    let missing = format!("The records of {} are missing", Cluster::id(isolated));
    report(cluster.node(leader), |it| {
        it.contains(&link) && it.contains(&missing) && it.contains("Since ")
    });
    cluster.network().unwrap().heal();
    report(cluster.node(leader), |it| {
        it.contains(&link) && !it.contains(&missing) && !it.contains("Since ")
    });
}

fn a_step_of_the_clock_is_no_incident() {
    let desk = Desk::new();
    let clock = FakeClock::create(&desk.path(""), "clock").unwrap();
    let mut builder = Node::builder();
    for (name, value) in clock.variables() {
        builder = builder.variable(&name, &value);
    }
    let node = builder.start();

    clock.set(-600);
    report(&node, |it| it.contains("was set back by 10 min"));
    clock.set(0);
    let report = report(&node, |it| it.contains("was set forward by 10 min"));
    assert!(report.starts_with("No incident"), "{report}");
}

fn skew_between_members_is_mentioned() {
    let desk = Desk::new();
    let clock = FakeClock::create(&desk.path(""), "clock").unwrap();
    let leader = Node::builder().flags(["-node-id", "a"]).start();
    let mut builder = Node::builder().flags(["-node-id", "b", "-join", leader.raft_addr()]);
    for (name, value) in clock.variables() {
        builder = builder.variable(&name, &value);
    }
    let _follower = builder.start();

    clock.set(-3);
    let skew = "the clocks of a and b differed by more than a second";
    let report = report(&leader, |it| it.contains(skew));
    assert!(report.starts_with("No incident"), "{report}");
}

fn a_member_of_the_previous_release_is_a_gap() {
    let previous = previous_rqd().unwrap();
    let first = Node::builder().flags(["-node-id", "a", "-stay-compatible=0.12"]).start();
    let join = ["-node-id", "b", "-join", first.raft_addr(), "-raft-non-voter"];
    let mut second = Node::builder().flags(join).flags(["-stay-compatible=0.12"]).start();
    assert_eq!(second.stop(), 0);
    let flags = second.flags().to_vec();
    let mut previous_flags = flags.clone();
    previous_flags.retain(|flag| !flag.starts_with("-stay-compatible"));
    second.reconfigure(None, &previous_flags);
    second.use_program(&previous);
    second.restart();

    // The given host has no recorder, so another member makes the report.
    report(&second, |it| it.contains("b is missing: it runs a release without a recorder"));
    let gap = "b has no records: it ran without leaving any";
    let mut desk = Desk::new();
    desk.connect(&first);
    desk.expect(&format!("rqctl report --dir {}", second.directory().display()), 0, gap);

    assert_eq!(second.stop(), 0);
    second.reconfigure(None, &flags);
    second.use_program(binaries::rqd());
    second.restart();
    let report = report(&first, |it| it.contains(gap));
    assert!(report.starts_with("No incident") && !report.contains("it was shut down"), "{report}");
}
