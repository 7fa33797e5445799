//! Writes at a distance, with slow syncs, and during failovers, each beside the peer.
//!
//! A proxy in front of each internode port adds the round-trip time. strace delays the syncs, which works for any
//! program. No durable write can be faster than one round trip plus one sync, so that sum is shown as the limit.

mod baseline;
mod costs;
mod failovers;
pub(super) mod liveness;
pub(super) mod pausing;
mod pausing_workloads;
mod report;
mod tpcb;
mod tpcc;

use std::{
    fs,
    os::unix::fs::{PermissionsExt as _, symlink},
    path::{Path, PathBuf},
    process::Command,
    thread,
    time::{Duration, Instant},
};

use rq_tests::{Request, cluster::Cluster};

use self::{
    baseline::Baseline,
    report::{Rate, Results, Row},
};
use super::{
    Bench,
    cluster::directories,
    disk::Disk,
    programs::run,
    samples::{Samples, median},
    throughput::{EXECUTE, INSERT, create_table},
};
use crate::{failure::Failure, output};

/// How much longer a slow sync takes.
const SYNC_DELAY_MS: u32 = 2;
/// The round-trip times between the three nodes.
const ROUND_TRIPS_MS: [u32; 3] = [0, 20, 80];
/// The number of connections that is measured at every round-trip time.
const MANY_CONNECTIONS: u32 = 64;

/// A kind of cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Setup {
    nodes: usize,
    round_trip_ms: u32,
    slow_syncs: bool,
}

impl Setup {
    const ONE_NODE: Self = Self { nodes: 1, round_trip_ms: 0, slow_syncs: false };
    const THREE_NODES: Self = Self { nodes: 3, ..Self::ONE_NODE };

    fn all() -> impl Iterator<Item = Self> {
        let clusters = [false, true].map(|slow_syncs| {
            ROUND_TRIPS_MS.map(|round_trip_ms| Self { nodes: 3, round_trip_ms, slow_syncs })
        });
        [Self::ONE_NODE].into_iter().chain(clusters.into_iter().flatten())
    }

    fn has_delays(self) -> bool {
        self.round_trip_ms > 0 || self.slow_syncs
    }

    fn connections(self) -> &'static [u32] {
        if self.round_trip_ms == 0 { &[1, MANY_CONNECTIONS] } else { &[MANY_CONNECTIONS] }
    }

    /// Starts a cluster with the table for inserts, in directories that begin with `name`.
    fn start(self, bench: &Bench, program: PathBuf, name: &str) -> Cluster {
        let Self { nodes, round_trip_ms, slow_syncs } = self;
        let name = format!("{name}-{nodes}-{round_trip_ms}-{slow_syncs}");
        let mut builder = Cluster::builder(nodes)
            .program(program)
            .directories(directories(bench, &name, nodes))
            .errors_expected();
        if round_trip_ms > 0 {
            builder = builder.round_trip(Duration::from_millis(round_trip_ms.into()));
        }
        let cluster = builder.start();
        create_table(cluster.node(cluster.wait_leader()));
        cluster
    }
}

/// Measures everything and prints the tables.
pub(super) fn measure(bench: &mut Bench) -> Result<(), Failure> {
    let programs = servers(bench);
    let strace = format!(
        "strace -D -f --seccomp-bpf -qq -o /dev/null -e signal=none -e trace=fsync,fdatasync \
         -e inject=fsync,fdatasync:delay_exit={}",
        SYNC_DELAY_MS * 1000
    );
    // Fail now rather than after minutes if a tool is missing.
    run(Command::new("sh").args(["-c", &format!("{strace} true && taskset --version")]))?;
    let slow = wrap(bench, &programs, "slow", &strace)?;
    let sync = Disk::prepare(&bench.directory.join("zeros"))
        .and_then(|disk| disk.measure(Duration::from_secs(1), Duration::ZERO))
        .map_err(Failure::system("overwriting a file"))?;
    let mut rows = Vec::new();
    for setup in Setup::all() {
        output::note(&format!("inserts: {setup:?}"));
        rows.extend(measure_rates(bench, setup, if setup.slow_syncs { &slow } else { &programs })?);
    }
    let results = Results {
        peer: bench.programs.peer.as_deref().map(peer_name),
        sync_ms: sync.median_us / 1000.0,
        rows,
        tails: measure_tails(bench, &programs)?,
        failovers: failovers::measure(bench, &programs),
        rounds: bench.scale.rounds,
        seconds: bench.scale.seconds,
    };
    output::line(&results.tables());
    Ok(())
}

/// Compares interactive transactions with those of Postgres, and prints the table.
pub(super) fn measure_tpcb(bench: &mut Bench) -> Result<(), Failure> {
    let Some(table) = tpcb::measure(bench)? else {
        bench.warnings.push("PostgreSQL is not installed, so TPC-B was not measured".to_owned());
        return Ok(());
    };
    output::line(&format!("{table}\n"));
    Ok(())
}

/// `rqd`, and the peer if there is one.
fn servers(bench: &Bench) -> Vec<PathBuf> {
    [&bench.programs.rqd].into_iter().chain(&bench.programs.peer).cloned().collect()
}

fn peer_name(program: &Path) -> String {
    let name = program.file_name().unwrap_or_default().to_string_lossy();
    if name == "rqd" { "other rqd".to_owned() } else { name.into_owned() }
}

/// For each program, writes a script that runs it under `command`, in the same process.
fn wrap(
    bench: &Bench,
    programs: &[PathBuf],
    name: &str,
    command: &str,
) -> Result<Vec<PathBuf>, Failure> {
    let scripts = programs.iter().enumerate().map(|(number, program)| {
        let script = bench.directory.join(format!("{name}-{number}"));
        // A link, so that the program's path needs no quoting.
        symlink(fs::canonicalize(program)?, script.with_extension("program"))?;
        fs::write(&script, format!("#!/bin/sh\nexec {command} \"$0.program\" \"$@\"\n"))?;
        fs::set_permissions(&script, fs::Permissions::from_mode(0o755)).map(|()| script)
    });
    scripts.collect::<Result<_, _>>().map_err(Failure::system("writing a script"))
}

/// Sends inserts to the leader of each program's cluster and to Postgres, in alternating rounds.
fn measure_rates(
    bench: &mut Bench,
    setup: Setup,
    programs: &[PathBuf],
) -> Result<Vec<Row>, Failure> {
    let start = |(number, program): (usize, &PathBuf)| {
        setup.start(bench, program.clone(), &format!("rates{number}"))
    };
    let mut clusters: Vec<Cluster> = programs.iter().enumerate().map(start).collect();
    let baseline = Baseline::start(bench, setup)?;
    let mut rows = Vec::new();
    for &connections in setup.connections() {
        let mut rounds = vec![Vec::new(); clusters.len()];
        let mut baseline_rounds = Vec::new();
        for _ in 0..bench.scale.rounds {
            for (cluster, rounds) in clusters.iter_mut().zip(&mut rounds) {
                rounds.push(costs::insert(bench, cluster, setup, connections)?);
            }
            if let Some(baseline) = &baseline {
                baseline_rounds.push(baseline.insert(connections, bench.scale.seconds)?);
            }
        }
        let rates = rounds.iter().map(|rounds| Rate {
            per_second: median(rounds.iter().map(|round| round.per_second)),
            median_ms: median(rounds.iter().map(|round| round.median_ms)),
            cpu_us: median(rounds.iter().map(|round| round.cpu_us)),
            wake_ups: median(rounds.iter().map(|round| round.wake_ups)),
        });
        let postgres = baseline.is_some().then(|| median(baseline_rounds));
        rows.push(Row { setup, connections, rates: rates.collect(), postgres });
    }
    Ok(rows)
}

/// The latencies of one client, in milliseconds, for each program. Client and node share one core: with all cores
/// busy, a virtual machine stalls any program for milliseconds.
fn measure_tails(bench: &Bench, programs: &[PathBuf]) -> Result<Vec<Samples>, Failure> {
    output::note("one client, on one core with the node");
    let core = first_core()
        .ok_or_else(|| Failure::program("taskset", "no CPU is listed in /proc/self/status"))?;
    let pinned = wrap(bench, programs, "pinned", &format!("taskset -c {core}"))?;
    let duration = Duration::from_secs(bench.scale.seconds * u64::from(bench.scale.rounds));
    let tails = pinned.into_iter().enumerate().map(|(number, program)| {
        let cluster = Setup::ONE_NODE.start(bench, program, &format!("tail{number}"));
        let mut connection = cluster.node(0).connect();
        let client = thread::spawn(move || {
            let thread = fs::read_link("/proc/thread-self")
                .map_err(Failure::system("finding this thread"))?;
            run(Command::new("taskset").args(["-pc", &core.to_string()]).args(thread.file_name()))?;
            let (insert, began, mut latencies) =
                (Request::post(EXECUTE, INSERT), Instant::now(), Vec::new());
            while began.elapsed() < duration {
                let sent = Instant::now();
                let response = connection.request(&insert).map_err(Failure::system("an insert"))?;
                latencies.push(sent.elapsed().as_secs_f64() * 1000.0);
                if response.status != 200 {
                    return Err(Failure::program("an insert", response.text()));
                }
            }
            Ok(latencies.into_iter().collect::<Samples>())
        });
        client.join().expect("the client does not panic")
    });
    tails.collect()
}

/// The first CPU that this process may use.
fn first_core() -> Option<u32> {
    let status = fs::read_to_string("/proc/self/status").ok()?;
    let list = status.lines().find_map(|line| line.strip_prefix("Cpus_allowed_list:"))?;
    list.trim().split([',', '-']).next()?.parse().ok()
}
