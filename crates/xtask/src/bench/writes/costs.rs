//! Inserts beside Postgres, and what each costs the nodes. CPU time and wake-ups vary far less than rates.

use std::{fs, path::PathBuf, time::Duration};

use rq_tests::cluster::Cluster;

use super::{
    super::{
        Bench,
        figures::thousands,
        postgres::Postgres,
        programs::Traffic,
        samples::median,
        table::Table,
        throughput::{EXECUTE, INSERT},
    },
    Setup, peer_name,
};
use crate::{failure::Failure, output};

/// Measures each program and Postgres in alternating rounds, and returns the table with its explanation.
pub(super) fn measure(bench: &mut Bench, programs: &[PathBuf]) -> Result<String, Failure> {
    let Some(postgres) = Postgres::start(&bench.directory.join("postgres"))? else {
        return Err(Failure::program("PostgreSQL", "it is not installed"));
    };
    postgres.execute("CREATE TABLE foo (id bigserial PRIMARY KEY, name text)")?;
    let script = bench.directory.join("insert.sql");
    fs::write(&script, "INSERT INTO foo(name) VALUES('fiona');")
        .map_err(Failure::system("writing a script"))?;
    let mut table = Table::new(&[
        "Server",
        "Nodes",
        "Connections",
        "PostgreSQL, inserts/s",
        "Ratio",
        "CPU, µs",
        "Wake-ups",
    ]);
    for setup in [Setup::ONE_NODE, Setup::THREE_NODES] {
        output::note(&format!("beside PostgreSQL: {setup:?}"));
        let standby = |number| {
            postgres.add_standby(&bench.directory.join(format!("standby{number}")), Duration::ZERO)
        };
        let _standbys = (1..setup.nodes).map(standby).collect::<Result<Vec<_>, _>>()?;
        let start = |(number, program): (usize, &PathBuf)| {
            setup.start(bench, program.clone(), &format!("costs{number}"))
        };
        let mut clusters: Vec<Cluster> = programs.iter().enumerate().map(start).collect();
        for connections in [1, 64] {
            let flags = ["-n", "-c", &connections.to_string(), "-f", &script.to_string_lossy()];
            let (mut baselines, mut rounds) = (Vec::new(), vec![Vec::new(); clusters.len()]);
            for _ in 0..bench.scale.rounds {
                let baseline = postgres.pgbench(&flags, bench.scale.seconds)?;
                baselines.push(baseline);
                for (cluster, rounds) in clusters.iter_mut().zip(&mut rounds) {
                    let [rate, cpu, wake_ups] = insert(bench, cluster, setup, connections)?;
                    rounds.push([rate / baseline, cpu, wake_ups]);
                }
            }
            let names =
                ["rqd".to_owned()].into_iter().chain(programs.get(1).map(|peer| peer_name(peer)));
            for (name, rounds) in names.zip(rounds) {
                let [ratio, cpu, wake_ups] =
                    [0, 1, 2].map(|column| median(rounds.iter().map(|round| round[column])));
                table.push(vec![
                    name,
                    setup.nodes.to_string(),
                    connections.to_string(),
                    thousands(median(baselines.clone())),
                    format!("{ratio:.2}"),
                    thousands(cpu),
                    format!("{wake_ups:.1}"),
                ]);
            }
        }
    }
    let version = postgres.execute("SELECT current_setting('server_version_num')::int / 10000")?;
    Ok(format!(
        "{}\n\nThe ratio is the server's throughput divided by that of PostgreSQL {version} under `pgbench`. With three\n\
         nodes, PostgreSQL waits for one of two standbys. CPU time and thread wake-ups are per insert, summed\n\
         over all nodes.",
        table.render()
    ))
}

/// Runs one round, and returns its rate, and the CPU microseconds and wake-ups per insert.
fn insert(
    bench: &mut Bench,
    cluster: &mut Cluster,
    setup: Setup,
    connections: u32,
) -> Result<[f64; 3], Failure> {
    let processes: Vec<u32> =
        (0..setup.nodes).map(|member| cluster.node_mut(member).process().id()).collect();
    let (address, seconds) = (cluster.http_addr(cluster.wait_leader()), bench.scale.seconds);
    let before = usage(&processes);
    let report = bench.send(
        "inserts",
        Traffic { address, target: EXECUTE, body: Some(INSERT), connections, seconds },
    )?;
    let after = usage(&processes);
    let per_insert = |kind: usize| (after[kind] - before[kind]) / report.requests as f64;
    Ok([report.rate, per_insert(0) / 1000.0, per_insert(1)])
}

/// The CPU nanoseconds and the wake-ups of the threads of these processes.
fn usage(processes: &[u32]) -> [f64; 2] {
    [("schedstat", ""), ("status", "voluntary_ctxt_switches:")].map(|(file, key)| {
        let threads =
            processes.iter().flat_map(|id| fs::read_dir(format!("/proc/{id}/task"))).flatten();
        let counts = threads.filter_map(|thread| {
            let text = fs::read_to_string(thread.ok()?.path().join(file)).ok()?;
            text.lines()
                .find_map(|line| line.strip_prefix(key))?
                .split_whitespace()
                .next()?
                .parse::<f64>()
                .ok()
        });
        counts.sum()
    })
}
