//! Histories at the strong consistency levels are linearizable while processes are killed and paused. Each test runs
//! for `RQ_CLUSTER_SECONDS`. Network faults are in `external/nemesis.rs`.

use std::{sync::atomic::AtomicBool, thread, time::Duration};

use rq_tests::cluster::{
    Accounts, Cluster, Done, Environment, Fault, Forming, Lists, Nemesis, Registers,
    StopClientsOnDrop, Workload, assert_progress, has_progressed, run, wait_for_progress,
};

use super::{caller, number, seed};

/// The requests that each client must complete, however slow the machine is.
const MIN_REQUESTS: Done = Done { reads: 20, writes: 10 };

/// The number of clients per workload.
const CLIENTS: usize = 5;

/// How long a client waits for a response before the outcome counts as unknown.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(5);

#[test]
fn linearizable() {
    histories("linearizable", 3, 1);
}

#[test]
fn strong() {
    histories("strong", 3, 1);
}

/// On a single node no other leader can exist, so weak reads are linearizable.
#[test]
fn weak_on_one_node() {
    histories("weak", 1, 0);
}

/// Runs clients against every node while voters are killed and paused.
fn histories(level: &'static str, voters: usize, replicas: usize) {
    let (_, seed) = seed();
    let seconds = number("RQ_CLUSTER_SECONDS", 10);
    let mut cluster = Cluster::builder(voters)
        .replicas(replicas)
        .forming(if voters > 1 { Forming::Expect } else { Forming::Join })
        .flags([rq_tests::SHORT_ELECTION_TIMEOUT, "-raft-snap=200", "-raft-snap-int=100ms"])
        .errors_expected()
        .start();
    let workloads: [Box<dyn Workload>; 3] = [
        Box::new(Registers::new(level, 6)),
        Box::new(Lists::new(level, 6)),
        Box::new(Accounts::new(level, 5)),
    ];
    for workload in &workloads {
        workload.prepare(&mut caller(&cluster, 0));
    }
    let ended = AtomicBool::new(false);
    let addresses = cluster.http_addrs();
    thread::scope(|scope| {
        let ending = StopClientsOnDrop(&ended);
        for workload in &workloads {
            let (addresses, ended) = (&addresses, &ended);
            scope
                .spawn(move || run(&**workload, addresses, CLIENTS, RESPONSE_TIMEOUT, seed, ended));
        }
        let mut nemesis = Nemesis::new(seed, voters).only(&[
            Fault::Pause,
            Fault::Kill,
            Fault::KillAll,
            Fault::Restart,
        ]);
        // On a busy machine, the clients need several rounds to complete enough requests.
        for _ in 0..8 {
            let done =
                nemesis.run(&mut cluster, &Environment::default(), Duration::from_secs(seconds));
            println!("{} harms", done.len());
            cluster.wait_all_ready();
            thread::sleep(Duration::from_secs(1));
            if workloads.iter().all(|workload| has_progressed(&**workload, CLIENTS, MIN_REQUESTS)) {
                break;
            }
        }
        for workload in &workloads {
            wait_for_progress(&**workload, CLIENTS, MIN_REQUESTS);
        }
        drop(ending);
    });
    cluster.wait_all_ready();
    for (place, workload) in workloads.iter().enumerate() {
        workload.read_all(&mut caller(&cluster, place));
        println!("{}", workload.summary());
    }
    for workload in &workloads {
        assert_progress(&**workload, CLIENTS, MIN_REQUESTS);
        workload.verdict().assert_linearizable(&workload.summary());
    }
    cluster.assert_equal_images();
}
