//! Fault injection while clients run: partitions, slow links, full and hung disks, pauses and clock jumps. Each member
//! has its own network namespace, disk and clock, which needs root.
//!
//! `cargo xtask soak cluster nemesis` runs it for longer, by setting `RQ_SEED` and `RQ_CLUSTER_SECONDS`.

mod shrinking;
mod transactions;

use std::{
    env, fs,
    sync::{LazyLock, atomic::AtomicBool},
    thread,
    time::{Duration, Instant},
};

use rq_tests::{
    Connection, Node, Request,
    cluster::{
        Accounts, Caller, Cluster, Counter, Disk, Done, Environment, FakeClock, Fault, Forming,
        Link, Lists, Nemesis, Network, Registers, RequestOutcome, StopClientsOnDrop, Workload,
        assert_progress, has_progressed, run, wait_for_progress,
    },
    linearizability::RegisterCall,
};

use tempfile::TempDir;

use crate::Suite;

/// The requests that each client must complete, however slow the machine is.
const MIN_REQUESTS: Done = Done { reads: 20, writes: 10 };

/// The number of clients per workload.
const CLIENTS: usize = 5;

/// How long a client waits for a response before the outcome counts as unknown.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(5);

/// The timeout for requests that are expected to time out.
const SHORT_TIMEOUT: Duration = Duration::from_millis(700);

/// The tests of this module.
pub(crate) fn suites() -> Vec<Suite> {
    let suite = |name, run| Suite { name, need: need_network, run };
    vec![
        suite("nemesis::links", links),
        Suite { name: "nemesis::disks", need: need_disk, run: disks },
        Suite { name: "nemesis::clocks", need: need_clock, run: clocks },
        suite("nemesis::a_blackholed_follower", black_hole),
        suite("nemesis::an_isolated_leader", cut_off_leader),
        suite("nemesis::new_addresses_under_stable_names", new_addresses),
        suite("nemesis::stale_where_staleness_is_allowed", stale),
        suite("nemesis::a_replica_is_stale_only_within_its_freshness", old_replica),
        suite("nemesis::weak_reads_on_a_deposed_leader", replaced_leader),
        suite("nemesis::increments_through_followers_under_loss", increments),
        suite("nemesis::failures_under_steady_latency", steady_latency),
        suite("nemesis::strictly_serializable_transactions", transactions::strictly_serializable),
        suite("nemesis::shrinking", shrinking::keeps_rows_and_replicas),
        suite("nemesis::everything_linearizable", || everything("linearizable", seed())),
        // Use a different order of faults than the previous test.
        suite("nemesis::everything_strong", || everything("strong", seed() + 1)),
    ]
}

pub(crate) fn need_network() -> Result<(), String> {
    static FOUND: LazyLock<Result<(), String>> = LazyLock::new(|| Network::create(1, 0).map(drop));
    FOUND.clone()
}

fn need_disk() -> Result<(), String> {
    Disk::create(16 << 20).map(drop)
}

fn need_clock() -> Result<(), String> {
    let directory = TempDir::new().map_err(|error| error.to_string())?;
    FakeClock::create(directory.path(), "clock").map(drop)
}

/// Prints and returns the seed.
fn seed() -> u64 {
    let seed = env::var("RQ_SEED").map_or(1, |text| text.parse().unwrap());
    println!("RQ_SEED={seed}");
    seed
}

/// A cluster of three voters in a network of their own.
fn three(seed: u64) -> Cluster {
    let network = Network::create(3, seed).unwrap();
    Cluster::builder(3).forming(Forming::Expect).network(network).errors_expected().start()
}

/// Tests the simulated links themselves, on which the other tests depend.
fn links() {
    let network = Network::create(2, 1).unwrap();
    let nodes: Vec<_> = (0..2)
        .map(|member| {
            let address = network.address(member);
            Node::builder()
                .addresses(&format!("{address}:4001"), &format!("{address}:4002"))
                .namespace(&network.namespace(member))
                .start()
        })
        .collect();
    let ask_within = |member: usize, time: Duration| {
        let mut connection = Connection::open_within(nodes[member].http_addr(), time)?;
        connection.request(&Request::get("/readyz")).map(|response| response.status)
    };
    let ask = |member: usize| ask_within(member, RESPONSE_TIMEOUT);
    assert_eq!(ask(0).unwrap(), 200);
    network.set_client_side(0, Link::CUT);
    assert!(ask_within(0, SHORT_TIMEOUT).is_err(), "a cut link delivered a response");
    assert_eq!(ask(1).unwrap(), 200, "another link was cut, too");
    network.heal();
    assert_eq!(ask(0).unwrap(), 200);

    // One direction: the request arrives, the response does not.
    let mut connection = Connection::open_within(nodes[1].http_addr(), SHORT_TIMEOUT).unwrap();
    network.set(1, 2, Link::CUT);
    let body = r#"["CREATE TABLE t(x)"]"#;
    connection.request(&Request::post("/db/execute", body)).unwrap_err();
    network.heal();
    assert_eq!(nodes[1].value("SELECT count(*) FROM sqlite_schema WHERE name = 't'"), 1);

    let delay = Duration::from_millis(60);
    network.set_client_side(0, Link { delay, ..Link::default() });
    let begin = Instant::now();
    assert_eq!(ask(0).unwrap(), 200);
    assert!(begin.elapsed() >= 4 * delay, "connecting and asking took {:?}", begin.elapsed());
    network.heal();

    let before = network.lost_packets();
    network.set_client_side(0, Link { loss_permille: 300, ..Link::default() });
    for _ in 0..50 {
        if network.lost_packets() > before {
            break;
        }
        // The request may fail, since packets are being dropped.
        let _lost = ask_within(0, SHORT_TIMEOUT);
    }
    assert!(network.lost_packets() > before, "nothing was lost");
    network.heal();

    // 200,000 bytes a second, and a response of 100,000.
    network.set_client_side(0, Link { bytes_per_second: 200_000, ..Link::default() });
    let begin = Instant::now();
    let query = r#"["SELECT hex(zeroblob(50000))"]"#;
    assert_eq!(nodes[0].post("/db/query?level=none", query).status, 200);
    assert!(begin.elapsed() >= Duration::from_millis(300), "{:?}", begin.elapsed());
}

/// Tests that the disks fill up, hang and recover on command.
fn disks() {
    let disk = Disk::create(256 << 20).unwrap();
    let node = Node::builder().directory(&disk.path().join("data")).errors_expected().start();
    node.execute(r#"["CREATE TABLE t(x)"]"#);
    let mut client = Caller::new(vec![node.http_addr().to_owned()], 0, SHORT_TIMEOUT);
    let insert = Request::post("/db/execute", r#"["INSERT INTO t VALUES(1)"]"#);
    let frozen = disk.freeze().unwrap();
    match client.call(&insert) {
        RequestOutcome::Unknown(_) => {}
        fate => panic!("written to a disk that hangs: {fate:?}"),
    }
    drop(frozen);
    node.execute(r#"["INSERT INTO t VALUES(2)"]"#);
    disk.fill(0);
    let begin = Instant::now();
    while matches!(client.call(&insert), RequestOutcome::Done(_)) {
        assert!(begin.elapsed() < Duration::from_secs(30), "a full disk takes everything");
    }
    disk.release();
    let begin = Instant::now();
    while !matches!(client.call(&insert), RequestOutcome::Done(_)) {
        assert!(begin.elapsed() < Duration::from_secs(60), "space is back, and nothing is written");
        thread::sleep(Duration::from_millis(50));
    }
}

/// Tests that a node's wall clock jumps on command.
fn clocks() {
    let directory = TempDir::new().unwrap();
    let clock = FakeClock::create(directory.path(), "clock").unwrap();
    let builder = clock
        .variables()
        .iter()
        .fold(Node::builder(), |builder, (name, value)| builder.variable(name, value));
    let node = builder.start();
    node.execute(r#"["CREATE TABLE t(at)"]"#);
    let mut written = Vec::new();
    for seconds in [0, 3600, -3600, 0] {
        clock.set(seconds);
        node.execute(r#"["INSERT INTO t VALUES(unixepoch('now'))"]"#);
        written.push(node.value("SELECT at FROM t ORDER BY rowid DESC LIMIT 1").as_i64().unwrap());
    }
    let jumps: Vec<_> = written.windows(2).map(|pair| pair[1] - pair[0]).collect();
    for (jump, expected) in jumps.iter().zip([3600, -7200, 3600]) {
        assert!((jump - expected).abs() < 60, "{jumps:?}");
    }
}

/// A member whose packets are all dropped does not affect requests that do not need it.
fn black_hole() {
    let cluster = three(seed());
    let leader = cluster.wait_leader();
    let hole = (leader + 1) % 3;
    let other = (leader + 2) % 3;
    cluster.node(leader).execute(r#"["CREATE TABLE t(x)"]"#);
    cluster.network().unwrap().isolate(&[hole]);
    for member in [leader, other] {
        let begin = Instant::now();
        for _ in 0..20 {
            cluster.node(member).execute(r#"["INSERT INTO t VALUES(1)"]"#);
            let target = "/db/query?level=linearizable";
            let response = cluster.node(member).post(target, r#"["SELECT count(*) FROM t"]"#);
            assert_eq!(response.header("x-rq-error"), None, "{}", response.text());
        }
        println!("20 writes and reads through {} took {:?}", Cluster::id(member), begin.elapsed());
    }
    assert_eq!(cluster.leader_among(&[leader, other]), Some(leader), "leadership moved");
    let nodes = cluster.node(leader).get("/nodes?ver=2&timeout=1s").json();
    let reachable: Vec<_> =
        nodes["nodes"].as_array().unwrap().iter().map(|node| node["reachable"].clone()).collect();
    assert_eq!(reachable[hole], false, "{nodes}");
    assert_eq!(reachable[other], true, "{nodes}");
    cluster.network().unwrap().heal();
    let mut cluster = cluster;
    cluster.wait_ready(hole);
    cluster.assert_equal_images();
}

/// An isolated leader steps down, rejects requests whose guarantees it cannot meet, and loses no data.
fn cut_off_leader() {
    let mut cluster = three(seed());
    let leader = cluster.wait_leader();
    let others: Vec<_> = (0..3).filter(|member| *member != leader).collect();
    cluster.node(leader).execute(r#"["CREATE TABLE t(x)", "INSERT INTO t VALUES('before')"]"#);
    cluster.wait_settled();
    cluster.network().unwrap().isolate(&[leader]);
    let long_timeout = Duration::from_secs(40);
    let mut cut_off = Caller::new(vec![cluster.http_addr(leader).to_owned()], 0, long_timeout);
    let begin = Instant::now();
    let insert = Request::post("/db/execute?timeout=3s", r#"["INSERT INTO t VALUES('lost?')"]"#);
    let fate = cut_off.call(&insert);
    assert!(
        !matches!(fate, RequestOutcome::Done(_)),
        "a leader without a majority wrote: {fate:?}"
    );
    println!("a write through the cut-off leader, after {:?}: {fate:?}", begin.elapsed());
    assert!(!format!("{fate:?}").contains("no response"), "the client timed out first");
    let new = cluster.wait_leader_among(&others);
    cluster.node(new).execute(r#"["INSERT INTO t VALUES('after')"]"#);
    cluster.wait("the cut-off leader still leads", || {
        cluster.status(leader).filter(|status| status.state != "Leader")
    });
    for level in ["weak", "linearizable", "strong"] {
        let target = format!("/db/query?timeout=2s&level={level}");
        let read = Request::post(&target, r#"["SELECT x FROM t"]"#);
        match cut_off.call(&read) {
            RequestOutcome::NotDone(_) => {}
            fate => panic!("{level} through a cut-off node: {fate:?}"),
        }
    }
    cluster.network().unwrap().heal();
    cluster.wait_all_ready();
    cluster.wait_settled();
    let rows = cluster.node(leader).rows("SELECT x FROM t WHERE x != 'lost?'");
    assert_eq!(rows.len(), 2, "{rows:?}");
    if matches!(fate, RequestOutcome::NotDone(_)) {
        assert_eq!(cluster.node(leader).value("SELECT count(*) FROM t WHERE x = 'lost?'"), 0);
    }
    cluster.assert_equal_images();
}

/// All members are killed, and restart at new IP addresses under the same host names.
fn new_addresses() {
    let network = Network::create(6, 1).unwrap();
    let scratch = TempDir::new().unwrap();
    let hosts = scratch.path().join("hosts");
    let tell = |first_place: usize| {
        let lines: Vec<_> = (0..3)
            .map(|member| format!("{} n{member}.test\n", network.address(first_place + member)))
            .collect();
        fs::write(&hosts, lines.concat()).unwrap();
    };
    let start = |member: usize, place: usize| {
        let address = network.address(place);
        let all: Vec<_> = (0..3).map(|member| format!("n{member}.test:4002")).collect();
        Node::builder()
            .namespace(&network.namespace(place))
            .hosts(&hosts)
            .addresses(&format!("{address}:4001"), &format!("{address}:4002"))
            .directory(&scratch.path().join(format!("n{member}")))
            .flags([
                format!("-node-id=n{member}"),
                format!("-http-adv-addr=n{member}.test:4001"),
                format!("-raft-adv-addr=n{member}.test:4002"),
                format!("-join={}", all.join(",")),
                "-bootstrap-expect=3".to_owned(),
            ])
            .spawn()
    };
    tell(0);
    let mut nodes: Vec<_> = (0..3).map(|member| start(member, member)).collect();
    nodes.iter_mut().for_each(Node::wait_ready);
    nodes[0].execute(r#"["CREATE TABLE t(x)", "INSERT INTO t VALUES('before')"]"#);
    nodes.iter_mut().for_each(Node::kill);
    tell(3);
    let mut nodes: Vec<_> = (0..3).map(|member| start(member, 3 + member)).collect();
    nodes.iter_mut().for_each(Node::wait_ready);
    for (member, node) in nodes.iter().enumerate() {
        node.execute(&format!(r#"["INSERT INTO t VALUES('{member}')"]"#));
    }
    for node in &nodes {
        let target = "/db/query?level=linearizable";
        let response = node.post(target, r#"["SELECT count(*) FROM t"]"#).json();
        assert_eq!(response["results"][0]["values"][0][0], 4, "{response}");
        let members = node.get("/nodes?ver=2").json();
        let members = members["nodes"].as_array().unwrap();
        assert_eq!(members.len(), 3, "{members:?}");
        assert!(members.iter().all(|member| member["reachable"] == true), "{members:?}");
    }
}

/// An isolated follower serves stale data at level `none`, which the checker detects. At the stronger levels it serves
/// nothing.
fn stale() {
    for (level, is_stale) in [
        ("none", true),
        ("auto", false),
        ("weak", false),
        ("linearizable", false),
        ("strong", false),
    ] {
        let cluster = three(seed());
        let leader = cluster.wait_leader();
        let isolated = (leader + 1) % 3;
        let of = |member: usize| {
            Caller::new(vec![cluster.http_addr(member).to_owned()], 0, RESPONSE_TIMEOUT)
        };
        let (mut writer, mut reader) = (of(leader), of(isolated));
        let registers = Registers::new(level, 1);
        registers.prepare(&mut writer);
        assert!(registers.call(&mut writer, 0, 0, RegisterCall::Write(1)));
        cluster.wait("the follower does not follow", || {
            let status = cluster.status(isolated)?;
            (status.applied_index == cluster.status(leader)?.applied_index).then_some(())
        });
        assert!(registers.call(&mut reader, 1, 0, RegisterCall::Read));
        assert!(!registers.verdict().is_violation(), "level {level}, before");
        cluster.network().unwrap().isolate(&[isolated]);
        assert!(registers.call(&mut writer, 0, 0, RegisterCall::Write(2)));
        let responses = registers.call(&mut reader, 1, 0, RegisterCall::Read);
        let verdict = registers.verdict();
        println!("level {level}: {responses} responses, {verdict:?}");
        assert_eq!(responses, is_stale, "level {level}");
        assert_eq!(verdict.is_violation(), is_stale, "level {level}: {verdict:?}");
    }
}

/// The maximum number of leadership transfers that are tried to provoke a stale weak read.
const MAX_TRANSFERS: u64 = 20;

/// A deposed leader that has not noticed yet serves stale weak reads, which the checker detects.
///
/// Pausing the leader does not provoke this: its lease expires during the pause, before another node can be elected, so
/// it serves no local reads when it resumes. A leadership transfer does, because it does not wait for the lease.
fn replaced_leader() {
    let network = Network::create(3, seed()).unwrap();
    let builder = Cluster::builder(3).forming(Forming::Expect).network(network);
    // A leader serves weak reads for 3/10 of the election timeout without a quorum. That must outlast the steps below.
    let flags = ["-raft-heartbeat-timeout=1s", "-raft-election-timeout=6s"];
    let mut cluster = builder.flags(flags).errors_expected().start();
    let of = |cluster: &Cluster, member: usize| {
        Caller::new(vec![cluster.http_addr(member).to_owned()], 0, RESPONSE_TIMEOUT)
    };
    let registers = Registers::new("weak", 1);
    let leader = cluster.wait_leader();
    registers.prepare(&mut of(&cluster, leader));
    assert!(registers.call(&mut of(&cluster, leader), 0, 0, RegisterCall::Write(1)));

    cluster.pause(leader);
    let next = cluster.wait_leader_among(&[(leader + 1) % 3, (leader + 2) % 3]);
    assert!(registers.call(&mut of(&cluster, next), 0, 0, RegisterCall::Write(2)));
    let mut reader = of(&cluster, leader);
    let responses = thread::scope(|scope| {
        let read = scope.spawn(|| registers.call(&mut reader, 1, 0, RegisterCall::Read));
        // Send the read just before the node resumes.
        thread::sleep(Duration::from_millis(50));
        cluster.resume(leader);
        read.join().unwrap()
    });
    let verdict = registers.verdict();
    println!("paused: {responses} responses, {verdict:?}");
    assert!(!verdict.is_violation(), "its lease is over: {verdict:?}");

    let seen = (0..MAX_TRANSFERS).find(|round| {
        transfer_with_delay(&mut cluster, &registers, 3 + 2 * round);
        let verdict = registers.verdict();
        println!("handover {round}: {verdict:?}");
        verdict.is_violation()
    });
    assert!(seen.is_some(), "an old value passes for the newest");
}

/// Transfers leadership while packets to the old leader are delayed, then writes to the new leader and reads from the
/// old one.
fn transfer_with_delay(cluster: &mut Cluster, registers: &Registers, value: u64) {
    cluster.wait_settled();
    let network = cluster.network().unwrap();
    let old = cluster.wait_leader();
    let others = [(old + 1) % 3, (old + 2) % 3];
    let of = |member: usize| {
        Caller::new(vec![cluster.http_addr(member).to_owned()], 0, RESPONSE_TIMEOUT)
    };
    if !registers.call(&mut of(old), 0, 0, RegisterCall::Write(value)) {
        return;
    }
    for other in others {
        let delay = Duration::from_millis(700);
        network.set(other, old, Link { delay, ..Link::default() });
    }
    let body = format!(r#"{{"id":"{}"}}"#, Cluster::id(others[0]));
    if !matches!(of(old).call(&Request::post("/leader", &body)), RequestOutcome::Done(_)) {
        network.heal();
        return;
    }
    let begin = Instant::now();
    while cluster.leader_among(&others).is_none() && begin.elapsed() < RESPONSE_TIMEOUT {}
    if let Some(new) = cluster.leader_among(&others)
        && registers.call(&mut of(new), 0, 0, RegisterCall::Write(value + 1))
    {
        registers.call(&mut of(old), 1, 0, RegisterCall::Read);
    }
    network.heal();
}

/// At level `auto`, an isolated read replica serves stale data within the requested freshness, which the checker
/// detects. Once the freshness has expired, it serves nothing.
fn old_replica() {
    let network = Network::create(4, seed()).unwrap();
    let builder = Cluster::builder(3).replicas(1).forming(Forming::Expect);
    let mut cluster = builder.network(network).errors_expected().start();
    let replica = 3;
    cluster.wait_ready(replica);
    let leader = cluster.wait_leader();
    let of = |member: usize| {
        Caller::new(vec![cluster.http_addr(member).to_owned()], 0, RESPONSE_TIMEOUT)
    };
    let (mut writer, mut reader) = (of(leader), of(replica));
    let registers = Registers::new("auto&freshness=60s", 1);
    registers.prepare(&mut writer);
    assert!(registers.call(&mut writer, 0, 0, RegisterCall::Write(1)));
    cluster.wait("the replica does not follow", || {
        let status = cluster.status(replica)?;
        (status.applied_index == cluster.status(leader)?.applied_index).then_some(())
    });
    cluster.network().unwrap().isolate(&[replica]);
    assert!(registers.call(&mut writer, 0, 0, RegisterCall::Write(2)));
    assert!(registers.call(&mut reader, 1, 0, RegisterCall::Read), "the read got no response");
    let verdict = registers.verdict();
    assert!(verdict.is_violation(), "an old value passes for the newest: {verdict:?}");
    let read = Request::post("/db/query?level=auto&freshness=1s", r#"["SELECT 1"]"#);
    cluster.wait("it believes itself to be fresh", || match reader.call(&read) {
        RequestOutcome::NotDone(text) => text.contains("stale read").then_some(()),
        RequestOutcome::Done(_) => None,
        RequestOutcome::Unknown(text) => panic!("{text}"),
    });
}

/// Increments a counter through followers, with 20% packet loss between the nodes.
fn increments() {
    let seed = seed();
    let builder =
        Cluster::builder(3).forming(Forming::Expect).flags([rq_tests::SHORT_ELECTION_TIMEOUT]);
    let cluster = builder.network(Network::create(3, seed).unwrap()).errors_expected().start();
    let counter = Counter::default();
    let leader = cluster.wait_leader();
    counter.prepare(&mut Caller::new(cluster.http_addrs(), leader, RESPONSE_TIMEOUT));
    let followers: Vec<_> = (0..3)
        .filter(|member| *member != leader)
        .map(|member| cluster.http_addr(member).to_owned())
        .collect();
    cluster.network().unwrap().set_all(Link { loss_permille: 200, ..Link::default() });
    let ended = AtomicBool::new(false);
    thread::scope(|scope| {
        let ending = StopClientsOnDrop(&ended);
        scope.spawn(|| run(&counter, &followers, 8, RESPONSE_TIMEOUT, seed, &ended));
        thread::sleep(Duration::from_secs(seconds(8)));
        // A single request may take seconds here: wait until each client has done something.
        wait_for_progress(&counter, 8, Done { reads: 0, writes: 3 });
        drop(ending);
    });
    println!("{} packets lost", cluster.network().unwrap().lost_packets());
    cluster.network().unwrap().heal();
    let mut cluster = cluster;
    cluster.wait_all_ready();
    counter.read_all(&mut Caller::new(cluster.http_addrs(), 0, RESPONSE_TIMEOUT));
    println!("{}", counter.summary());
    counter.verdict().assert_linearizable("the counter");
    assert_progress(&counter, 8, Done { reads: 0, writes: 3 });
    cluster.assert_equal_images();
}

/// The nodes are 300 ms apart throughout, while they are paused, killed and restarted.
fn steady_latency() {
    let seed = seed();
    let network = Network::create(3, seed).unwrap();
    network.set_all(Link { delay: Duration::from_millis(150), ..Link::default() });
    let builder = Cluster::builder(3).forming(Forming::Expect).network(network);
    let mut cluster = builder.flags([rq_tests::SHORT_ELECTION_TIMEOUT]).errors_expected().start();
    let registers = Registers::new("linearizable", 8);
    let addresses = cluster.http_addrs();
    registers.prepare(&mut Caller::new(addresses.clone(), 0, RESPONSE_TIMEOUT));
    let least = Done { reads: 3, writes: 3 };
    let ended = AtomicBool::new(false);
    thread::scope(|scope| {
        let ending = StopClientsOnDrop(&ended);
        scope.spawn(|| run(&registers, &addresses, CLIENTS, RESPONSE_TIMEOUT, seed, &ended));
        wait_for_progress(&registers, CLIENTS, least);
        let mut nemesis = Nemesis::new(seed, 3).only(&[Fault::Pause, Fault::Kill, Fault::Restart]);
        nemesis.run(&mut cluster, &Environment::default(), Duration::from_secs(seconds(15)));
        drop(ending);
    });
    cluster.wait_all_ready();
    registers.read_all(&mut Caller::new(addresses, 0, RESPONSE_TIMEOUT));
    registers.verdict().assert_linearizable(&registers.summary());
    cluster.assert_equal_images();
}

fn seconds(default: u64) -> u64 {
    env::var("RQ_CLUSTER_SECONDS").map_or(default, |text| text.parse().unwrap())
}

/// Injects every fault while the register, list and account workloads run on all nodes.
fn everything(level: &'static str, seed: u64) {
    let mut environment = Environment::prepare(4, seed).unwrap();
    let builder = Cluster::builder(3).replicas(1).forming(Forming::Expect).flags([
        rq_tests::SHORT_ELECTION_TIMEOUT,
        "-raft-snap=500",
        "-raft-snap-int=200ms",
    ]);
    let mut cluster = environment.equip(builder).start();
    let workloads: [Box<dyn Workload>; 3] = [
        Box::new(Registers::new(level, 8)),
        Box::new(Lists::new(level, 8)),
        Box::new(Accounts::new(level, 5)),
    ];
    for workload in &workloads {
        workload.prepare(&mut Caller::new(cluster.http_addrs(), 0, RESPONSE_TIMEOUT));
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
        let duration = Duration::from_secs(seconds(15));
        let mut nemesis = Nemesis::new(seed, 3);
        // On a busy machine, the clients need several rounds to complete enough requests.
        for _ in 0..4 {
            let done = nemesis.run(&mut cluster, &environment, duration);
            println!("{} faults: {done:?}", done.len());
            thread::sleep(Duration::from_secs(2));
            if workloads.iter().all(|workload| has_progressed(&**workload, CLIENTS, MIN_REQUESTS)) {
                break;
            }
        }
        drop(ending);
    });
    cluster.wait_all_ready();
    for (place, workload) in workloads.iter().enumerate() {
        workload.read_all(&mut Caller::new(cluster.http_addrs(), place, RESPONSE_TIMEOUT));
        println!("{}", workload.summary());
    }
    for workload in &workloads {
        assert_progress(&**workload, CLIENTS, MIN_REQUESTS);
        workload.verdict().assert_linearizable(&workload.summary());
    }
    cluster.assert_equal_images();
}
