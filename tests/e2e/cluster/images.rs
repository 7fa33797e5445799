//! All members have the same database image at the same index, whatever the requests and faults were.

use std::{fs, thread, time::Duration};

use rq_tests::{
    Node, Random, Request,
    cluster::{Caller, Cluster, Forming, Image, RequestOutcome},
};
use serde_json::json;

use super::{caller, corpus, number, seed};

/// The number of requests per run.
const REQUESTS: u64 = 400;

/// A fault is injected about once in this many requests.
const FAULT_ONE_IN: u64 = 40;

#[test]
fn an_image_contains_exactly_the_committed_data() {
    let mut node = Node::start();
    node.execute(r#"["CREATE TABLE t(x)", "INSERT INTO t VALUES(1)"]"#);
    let path = node.directory().join("db.sqlite");
    node.kill();
    let first = Image::read(&path).unwrap();
    assert!(first.pages() > 1);
    node.restart();
    // A graceful shutdown checkpoints the WAL, which does not change the image.
    assert_eq!(node.stop(), 0);
    let folded = Image::read(&path).unwrap();
    node.restart();
    node.execute(r#"["INSERT INTO t VALUES(2)"]"#);
    node.kill();
    let third = Image::read(&path).unwrap();
    // One page changes: it stores the index of the entry that the node appended when it became leader again.
    assert!(first.differing_pages(&folded).len() <= 1, "{:?}", first.differing_pages(&folded));
    assert_eq!(first.pages(), folded.pages());
    assert!(folded.differing_pages(&third).len() >= 2, "an insert is not seen");
}

#[test]
fn hostile_requests_leave_equal_images() {
    let (_, seed) = seed();
    for run in 0..number("RQ_CLUSTER_RUNS", 1) {
        println!("run {run}: RQ_SEED={}", seed + run);
        hostile_run(&mut Random::new(seed + run));
    }
}

/// `.ci/run arm64` runs this test with one member that is built for another processor.
#[test]
fn each_member_leads_and_receives_a_snapshot() {
    let mut cluster = Cluster::builder(3).forming(Forming::Expect).start();
    cluster.node(0).execute(&json!(corpus::MACHINE_SCHEMA).to_string());

    for member in 0..3 {
        // Every member applies the entries of this leader. The images are compared before a
        // snapshot can hide a difference.
        hand_leadership_to(&cluster, member);
        write_machine_dependent_values(&cluster, member);
        cluster.assert_equal_images();

        // The same member returns without its data, once the others have purged their logs.
        fs::remove_dir_all(cluster.directory(member)).unwrap();
        let others = Vec::from_iter((0..3).filter(|other| *other != member));
        others.iter().for_each(|other| cluster.launch_again(*other));
        others.iter().for_each(|other| cluster.wait_ready(*other));
        for other in others {
            cluster.wait("the log is not purged", || {
                let response = cluster.node(other).post("/snapshot?trailing_logs=1", "");
                matches!(response.status, 200 | 204).then_some(())
            });
        }
        cluster.launch_again(member);
        cluster.wait_ready(member);
        cluster.wait("no snapshot is received", || {
            cluster.node(member).log().contains("received a snapshot").then_some(())
        });
    }
    write_machine_dependent_values(&cluster, 0);
    cluster.assert_equal_images();
}

fn hand_leadership_to(cluster: &Cluster, member: usize) {
    let target = json!({ "id": Cluster::id(member) }).to_string();
    cluster.wait("the member does not lead", || {
        if cluster.leader() == Some(member) {
            return Some(());
        }
        cluster.node(member).post("/leader?wait", &target);
        None
    });
}

fn write_machine_dependent_values(cluster: &Cluster, member: usize) {
    for statement in corpus::MACHINE_DEPENDENT {
        cluster.node(member).execute(&json!([statement]).to_string());
    }
}

fn hostile_run(random: &mut Random) {
    // Use small thresholds, so that a member that was down needs a snapshot.
    let mut cluster = Cluster::builder(3)
        .forming(Forming::Expect)
        .flags(["-raft-snap=30", "-raft-snap-int=50ms", "-raft-snap-wal-size=65536"])
        .start();
    let mut client = caller(&cluster, 0);
    for statement in corpus::SCHEMA {
        send(&mut client, &corpus::single(statement));
    }
    let mut away: Option<usize> = None;
    for request in 0..REQUESTS {
        send(&mut client, &corpus::request(random));
        if random.below(FAULT_ONE_IN) == 0 {
            away = inject_fault(&mut cluster, random, away);
        }
        if request % 100 == 99 {
            println!("after {} requests: {:?}", request + 1, cluster.status(0));
        }
    }
    if let Some(member) = away {
        cluster.launch_again(member);
    }
    cluster.wait_all_ready();
    cluster.assert_equal_images();
    // Later entries must be applied on top of the installed or replayed state.
    (0..3).for_each(|member| cluster.launch_again(member));
    cluster.wait_all_ready();
    let mut client = caller(&cluster, 1);
    for _ in 0..20 {
        send(&mut client, &corpus::request(random));
    }
    cluster.assert_equal_images();
}

/// Retries a request until a node accepts it. Its statements may still fail.
fn send(client: &mut Caller, request: &Request) {
    for _ in 0..2000 {
        match client.call(request) {
            // A statement error is a regular result.
            RequestOutcome::NotDone(text)
                if text.starts_with("200 ") && !text.contains("leader") =>
            {
                return;
            }
            RequestOutcome::NotDone(text) if text.starts_with("400 ") => return,
            RequestOutcome::Done(_) | RequestOutcome::Unknown(_) => return,
            RequestOutcome::NotDone(_) => thread::sleep(Duration::from_millis(20)),
        }
    }
    panic!("no node takes a request");
}

/// Stops a member, brings the stopped one back (possibly without its data), or restarts one. A majority always stays
/// up.
fn inject_fault(cluster: &mut Cluster, random: &mut Random, away: Option<usize>) -> Option<usize> {
    if let Some(member) = away {
        if random.below(2) == 0 {
            println!("{} comes back empty", Cluster::id(member));
            fs::remove_dir_all(cluster.directory(member)).unwrap();
        } else {
            println!("{} comes back", Cluster::id(member));
        }
        cluster.launch_again(member);
        cluster.wait_ready(member);
        return None;
    }
    let member = random.index(3);
    if random.below(3) == 0 {
        println!("{} is restarted", Cluster::id(member));
        cluster.stop(member);
        cluster.launch_again(member);
        cluster.wait_ready(member);
        return None;
    }
    println!("{} is killed", Cluster::id(member));
    cluster.kill(member);
    Some(member)
}
