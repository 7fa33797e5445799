//! `rqctl report` after a stalled disk, a full disk, a broken link and a step of the clock.

use std::time::Duration;

use rq_tests::{
    Node, Request, SHORT_ELECTION_TIMEOUT,
    cluster::{Caller, Cluster, Disk, FakeClock, Forming, Network},
    wait_until,
};

use crate::{Suite, desk::Desk, nemesis::need_network};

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
    vec![
        suite!(an_election_is_explained_by_the_stalled_disk_of_the_leader, need_disk),
        suite!(a_full_disk_is_reported_with_its_start_and_end, need_disk),
        suite!(a_broken_link_is_reported_with_its_start_and_end, need_network),
        suite!(a_step_of_the_clock_is_no_incident, need_clock),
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
