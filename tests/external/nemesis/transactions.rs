//! Checks that interactive transactions are strictly serializable under faults, loads and snapshot installs.

use std::{
    sync::atomic::{AtomicBool, AtomicU64, Ordering},
    thread,
    time::Duration,
};

use rq_tests::{
    Random, Request,
    cluster::{
        Caller, Cluster, Done, Environment, Fault, Forming, Nemesis, Network, RequestOutcome,
        StopClientsOnDrop, Transactions, Workload as _, assert_progress, run, wait_for_progress,
    },
};

use super::{CLIENTS, RESPONSE_TIMEOUT, seconds, seed};

/// The transactions that each client must commit, however slow the machine is.
const MIN_TRANSACTIONS: Done = Done { reads: 10, writes: 10 };

/// How long a stalled client pauses. It is longer than `-limit-lock-idle`.
const STALL: Duration = Duration::from_millis(300);

/// The pause between two loads.
const LOAD_INTERVAL: Duration = Duration::from_secs(2);

/// Clients use all nodes, so each fault hits nodes that own sessions.
const FAULTS: [Fault; 8] = [
    Fault::Partition,
    Fault::LeaderIsolated,
    Fault::LeaderMute,
    Fault::Bridge,
    Fault::Pause,
    Fault::Kill,
    Fault::Restart,
    Fault::LossyLinks,
];

pub(super) fn strictly_serializable() {
    let seed = seed();
    let builder = Cluster::builder(3)
        .flags([rq_tests::SHORT_ELECTION_TIMEOUT])
        .forming(Forming::Expect)
        .errors_expected();
    let builder = builder.network(Network::create(3, seed).unwrap());
    let mut cluster = builder.flags(["-limit-lock-idle=100ms", "-limit-read-snapshots=2"]).start();
    let (workload, addresses) = (Transactions::new(STALL), cluster.http_addrs());
    let caller = || Caller::new(addresses.clone(), 0, RESPONSE_TIMEOUT);
    workload.prepare(&mut caller());
    let (ended, loads) = (AtomicBool::new(false), AtomicU64::new(0));
    thread::scope(|scope| {
        let _ending = StopClientsOnDrop(&ended);
        scope.spawn(|| run(&workload, &addresses, CLIENTS, RESPONSE_TIMEOUT, seed, &ended));
        for _ in 0..2 {
            kill_the_leader_until_it_needs_a_snapshot(&mut cluster);
        }
        scope.spawn(|| {
            let (mut caller, mut random) = (caller(), Random::new(seed));
            while !ended.load(Ordering::Relaxed) {
                loads.fetch_add(workload.load(&mut caller, &mut random).into(), Ordering::Relaxed);
                thread::sleep(LOAD_INTERVAL);
            }
        });
        let duration = Duration::from_secs(seconds(15));
        Nemesis::new(seed, 3).only(&FAULTS).run(&mut cluster, &Environment::default(), duration);
        wait_for_progress(&workload, CLIENTS, MIN_TRANSACTIONS);
        cluster.wait("no load succeeds", || (loads.load(Ordering::Relaxed) > 0).then_some(()));
    });
    cluster.wait_all_ready();
    workload.read_all(&mut caller());
    println!("{loads:?} loads; {}", workload.summary());
    workload.verdict().assert_linearizable("transactions");
    assert_progress(&workload, CLIENTS, MIN_TRANSACTIONS);
    cluster.assert_equal_images();
}

/// Kills the leader, and restarts it after the others have deleted the entries that it lacks.
fn kill_the_leader_until_it_needs_a_snapshot(cluster: &mut Cluster) {
    let killed = cluster.wait_leader();
    cluster.kill(killed);
    let applied = |member| cluster.status(member).map(|status| status.applied_index);
    let successor = cluster.wait_leader();
    let enough = cluster.wait("the new leader is unreachable", || applied(successor)) + 30;
    for member in (0..3).filter(|member| *member != killed) {
        let mut caller =
            Caller::new(vec![cluster.http_addr(member).to_owned()], 0, RESPONSE_TIMEOUT);
        cluster.wait("no snapshot is taken", || {
            let snapshot = Request::post("/snapshot?trailing_logs=1", "");
            applied(member).filter(|index| *index >= enough)?;
            matches!(caller.call(&snapshot), RequestOutcome::Done(_)).then_some(())
        });
    }
    cluster.launch_again(killed);
    cluster.wait_ready(killed);
    cluster.wait("no snapshot is installed", || {
        let counters = cluster.node(killed).get("/debug/vars").json();
        (counters["store"]["num_restores"].as_u64() > Some(0)).then_some(())
    });
}
