//! Benchmarks of three nodes on one machine: inserts, reads on the leader and a follower, failover time, other outages,
//! and the cost of a join.
//!
//! All nodes, the load generator and the null server share the CPUs and one disk, so the results are a lower bound for
//! three machines.

use std::{
    fs::{self, File},
    path::{Path, PathBuf},
    thread,
    time::{Duration, Instant},
};

use rq_tests::{
    Node, Request,
    cluster::{Caller, Cluster, ClusterBuilder, DelayProxy, RequestOutcome},
};

use super::{
    Bench, data,
    figures::Figure,
    outages,
    programs::{NullServer, Traffic},
    throughput::{EXECUTE, INSERT, READ_LINEARIZABLE, create_table},
};
use crate::{failure::Failure, output};

/// The numbers of connections with which inserts are measured.
const CONNECTIONS: [u32; 3] = [1, 16, 64];

/// How many connections reads use.
const READ_CONNECTIONS: u32 = 64;

/// How long a client waits for one response while there is no leader.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(30);

/// How long a client waits after a rejected request.
const PAUSE_AFTER_REFUSAL: Duration = Duration::from_millis(5);

/// What one statement adds to the large database.
const STATEMENT_BYTES: u64 = 10_000_000;

/// Inserts ten incompressible rows of one megabyte each.
const FILL: &str = r#"["INSERT INTO large(data) WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 10) SELECT randomblob(1000000) FROM n"]"#;

/// Measures rates, failovers, other outages and joins.
pub(super) fn measure(bench: &mut Bench) -> Result<(), Failure> {
    let null = bench.programs.null_server()?;
    let mut cluster = data::three(bench, "three").start();
    create_table(cluster.node(cluster.wait_leader()));
    let peers = bench.programs.peer.clone();
    let peers =
        peers.map(|program| data::three(bench, "peer").program(program).errors_expected().start());
    let peer = peers.as_ref().map(|peers| peers.node(peers.wait_leader()));
    peer.into_iter().for_each(create_table);
    for round in 1..=bench.scale.rounds {
        output::note(&format!("three nodes, round {round} of {}", bench.scale.rounds));
        measure_rates(bench, &null, &cluster, peer)?;
    }
    drop(peers);
    for member in 0..3 {
        let peak = cluster.node(member).peak_resident_bytes();
        bench.figures.note(Figure::ClusterPeakMemory, peak as f64);
    }
    for round in 1..=bench.scale.failovers {
        output::note(&format!("failover {round} of {}", bench.scale.failovers));
        measure_failover(bench, &mut cluster)?;
    }
    outages::measure_restarts(bench, &mut cluster);
    drop(cluster);
    outages::measure_hangs(bench)?;
    if bench.scale.large_bytes > 0 {
        measure_joins(bench)?;
    }
    Ok(())
}

/// Data directories for members of a cluster.
pub(super) fn directories(bench: &Bench, name: &str, count: usize) -> Vec<PathBuf> {
    (0..count).map(|member| bench.directory.join(format!("{name}-{member}"))).collect()
}

fn measure_rates(
    bench: &mut Bench,
    null: &NullServer,
    cluster: &Cluster,
    peer: Option<&Node>,
) -> Result<(), Failure> {
    let seconds = bench.scale.seconds;
    let leader = cluster.wait_leader();
    let follower = cluster.a_follower();
    for connections in CONNECTIONS {
        let body = Some(INSERT);
        let mut traffic =
            Traffic { address: null.address(), target: EXECUTE, body, connections, seconds };
        let report = bench.send("POST to the null server", traffic)?;
        bench.figures.note(Figure::NullPost(connections), report.rate);
        traffic.address = cluster.http_addr(leader);
        let report = bench.send("inserts on the leader", traffic)?;
        bench.figures.note(Figure::ClusterInsert(connections), report.rate);
        bench.send_to_peer(Figure::ClusterInsert(connections), peer, traffic)?;
    }
    let cases = [
        (Figure::NullGet, null.address(), "/"),
        (Figure::ClusterReadLeader, cluster.http_addr(leader), READ_LINEARIZABLE),
        (Figure::ClusterReadFollower, cluster.http_addr(follower), READ_LINEARIZABLE),
    ];
    for (figure, address, target) in cases {
        let connections = READ_CONNECTIONS;
        let traffic = Traffic { address, target, body: None, connections, seconds };
        let report = bench.send(target, traffic)?;
        bench.figures.note(figure, report.rate);
    }
    if cluster.leader() != Some(leader) {
        bench.warnings.push("leadership moved while rates were measured".to_owned());
    }
    Ok(())
}

/// Kills the leader, and measures the time until a write through another node is acknowledged. Then restarts the killed
/// node and waits until it has caught up.
fn measure_failover(bench: &mut Bench, cluster: &mut Cluster) -> Result<(), Failure> {
    cluster.wait_settled();
    let leader = cluster.wait_leader();
    let others: Vec<_> = (0..3)
        .filter(|member| *member != leader)
        .map(|member| cluster.http_addr(member).to_owned())
        .collect();
    let mut caller = Caller::new(others, 0, RESPONSE_TIMEOUT);
    let insert = Request::post(EXECUTE, INSERT);
    let begin = Instant::now();
    cluster.kill(leader);
    loop {
        match caller.call(&insert) {
            RequestOutcome::Done(_) => break,
            // The node may have forwarded the write to the killed leader.
            RequestOutcome::NotDone(_) | RequestOutcome::Unknown(_) => {
                thread::sleep(PAUSE_AFTER_REFUSAL);
            }
        }
        if begin.elapsed() > RESPONSE_TIMEOUT {
            return Err(Failure::program("rqd", "no write succeeds after the leader was killed"));
        }
    }
    bench.figures.note(Figure::Failover, begin.elapsed().as_secs_f64() * 1e6);
    cluster.launch_again(leader);
    cluster.wait_ready(leader);
    Ok(())
}

/// Alternately measures a plain copy of the large database, and a join that transfers it.
fn measure_joins(bench: &mut Bench) -> Result<(), Failure> {
    output::note(&format!("filling a database of {} MB", bench.scale.large_bytes / 1_000_000));
    let mut cluster = Cluster::builder(1)
        .replicas(1)
        .program(bench.programs.rqd.clone())
        .directories(directories(bench, "large", 2))
        .prepare();
    cluster.launch(0);
    cluster.wait_ready(0);
    cluster.node(0).execute(r#"["CREATE TABLE large (data BLOB)"]"#);
    for _ in 0..bench.scale.large_bytes.div_ceil(STATEMENT_BYTES) {
        cluster.node(0).execute(FILL);
    }
    // Checkpoint and purge the log, so that a new node needs a snapshot.
    let response = cluster.node(0).post("/snapshot?trailing_logs=1", "");
    if response.status != 200 {
        bench.warnings.push(format!("/snapshot returned {}", response.status));
    }
    for round in 1..=bench.scale.rounds {
        output::note(&format!("joins, round {round} of {}", bench.scale.rounds));
        measure_copy(bench, &cluster.directory(0).join("db.sqlite"))?;
        measure_join(bench, &mut cluster)?;
    }
    note_memory(bench, cluster.node(0));
    Ok(())
}

fn measure_copy(bench: &mut Bench, database: &Path) -> Result<(), Failure> {
    let copy = bench.directory.join("copy");
    let begin = Instant::now();
    let bytes = fs::copy(database, &copy)
        .and_then(|bytes| File::open(&copy)?.sync_all().map(|()| bytes))
        .map_err(Failure::system("copying the database"))?;
    bench.figures.note(Figure::CopyRate, bytes as f64 / begin.elapsed().as_secs_f64());
    fs::remove_file(&copy).map_err(Failure::system("removing the copy"))
}

fn measure_join(bench: &mut Bench, cluster: &mut Cluster) -> Result<(), Failure> {
    let begin = Instant::now();
    cluster.launch(1);
    cluster.wait_ready(1);
    let elapsed = begin.elapsed().as_secs_f64();
    let database = cluster.directory(1).join("db.sqlite");
    let bytes =
        fs::metadata(&database).map_err(Failure::system("the joined node's database"))?.len();
    bench.figures.note(Figure::JoinRate, bytes as f64 / elapsed);
    if bytes < bench.scale.large_bytes {
        bench.warnings.push(format!("the joined node holds {bytes} bytes only when it is ready"));
    }
    if !cluster.node(1).log().contains("received a snapshot") {
        bench.warnings.push("the joined node made its database from the log".to_owned());
    }
    note_memory(bench, cluster.node(1));
    cluster.kill(1);
    let id = Cluster::id(1);
    let request = Request::new("DELETE", "/remove", format!(r#"{{"id":"{id}"}}"#));
    let response = cluster.node(0).request(&request);
    if response.status != 200 {
        return Err(Failure::program("rqd", format!("/remove returned {}", response.text())));
    }
    fs::remove_dir_all(cluster.directory(1)).map_err(Failure::system("removing the joined node"))
}

fn note_memory(bench: &mut Bench, node: &Node) {
    bench.figures.note(Figure::JoinMemory, node.peak_resident_bytes() as f64);
}

/// Starts three nodes whose leader is this far from its clients. Returns the leader's proxy and address too.
pub(super) fn start_at_distance(
    builder: ClusterBuilder,
    round_trip: Duration,
) -> (Cluster, Option<DelayProxy>, String) {
    let mut cluster = builder.prepare();
    let proxy =
        (!round_trip.is_zero()).then(|| DelayProxy::start(cluster.http_addr(0), round_trip));
    let address = proxy.as_ref().map_or(cluster.http_addr(0), DelayProxy::address).to_owned();
    cluster.launch_with(0, &[cluster.flags(0), vec![format!("-http-adv-addr={address}")]].concat());
    cluster.wait_ready(0);
    (1..3).for_each(|member| cluster.launch(member));
    cluster.wait_all_ready();
    (cluster, proxy, address)
}
