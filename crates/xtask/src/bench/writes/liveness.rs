//! What three nodes pay for detecting failures, beside the peer: the write rate, the pauses after a
//! killed and after a vanished leader, and the CPU time and traffic of an idle cluster.
//!
//! Only one cluster runs at a time. The traffic is that of the loopback interface, so nothing else
//! may use it.

use std::{fs, path::Path, thread, time::Duration};

use rq_tests::cluster::Cluster;

use super::{
    super::{Bench, samples::median, table::Table},
    MANY_CONNECTIONS, Setup, costs,
    failovers::{Loss, lose_leader},
    servers,
};
use crate::{failure::Failure, output};

/// How long the idle cluster is observed.
const IDLE_TIME: Duration = Duration::from_secs(5);
/// The pause before the cluster counts as idle, and after a former leader has returned.
const SETTLE_TIME: Duration = Duration::from_secs(2);

/// The names of the figures that [`measure_round`] returns.
const FIGURES: [&str; 5] = [
    "CPU time of an idle node (ms per s)",
    "traffic of the idle cluster (kB per s)",
    "inserts per second, 64 connections",
    "pause after a killed leader (ms)",
    "pause after a vanished leader (ms)",
];

/// Measures everything and prints the table.
pub(in crate::bench) fn measure(bench: &mut Bench) -> Result<(), Failure> {
    let programs = servers(bench);
    let mut rounds = vec![Vec::new(); programs.len()];
    for round in 1..=bench.scale.rounds {
        output::note(&format!("round {round} of {}", bench.scale.rounds));
        for (number, program) in programs.iter().enumerate() {
            rounds[number].push(measure_round(
                bench,
                program,
                &format!("liveness{round}-{number}"),
            )?);
        }
    }

    let mut table = Table::new(&["three nodes", "rqd", "peer", "ratio"]);
    for (position, name) in FIGURES.into_iter().enumerate() {
        let of_program =
            |rounds: &Vec<[f64; 5]>| median(rounds.iter().map(|round| round[position]));
        let medians: Vec<f64> = rounds.iter().map(of_program).collect();
        let mut row = vec![name.to_owned()];
        row.extend(medians.iter().map(|value| format!("{value:.1}")));
        if let [own, peer] = medians[..] {
            row.push(format!("{:.2}", own / peer));
        }
        table.push(row);
    }
    output::line(&table.render());
    Ok(())
}

fn measure_round(bench: &mut Bench, program: &Path, name: &str) -> Result<[f64; 5], Failure> {
    let mut cluster = Setup::THREE_NODES.start(bench, program.to_owned(), name);
    thread::sleep(SETTLE_TIME);

    let nanoseconds_before = cpu_nanoseconds(&mut cluster);
    let bytes_before = loopback_bytes();
    thread::sleep(IDLE_TIME);
    let seconds = IDLE_TIME.as_secs_f64();
    let cpu_ms = (cpu_nanoseconds(&mut cluster) - nanoseconds_before) / 1e6 / seconds / 3.0;
    let kilobytes = (loopback_bytes() - bytes_before) / 1e3 / seconds;

    let rate = costs::insert(bench, &mut cluster, Setup::THREE_NODES, MANY_CONNECTIONS)?.per_second;

    let [killed, vanished] = [Loss::Killed, Loss::Vanished].map(|loss| {
        let pause = lose_leader(&mut cluster, loss).pause;
        thread::sleep(SETTLE_TIME);
        pause.as_secs_f64() * 1e3
    });
    Ok([cpu_ms, kilobytes, rate, killed, vanished])
}

/// How long the current threads of all members have run; 0 without Linux's `/proc`.
fn cpu_nanoseconds(cluster: &mut Cluster) -> f64 {
    let mut total = 0.0;
    for member in 0..cluster.size() {
        let process = cluster.node_mut(member).process().id();
        for task in fs::read_dir(format!("/proc/{process}/task")).into_iter().flatten().flatten() {
            let statistics = fs::read_to_string(task.path().join("schedstat")).unwrap_or_default();
            total += first_number(&statistics);
        }
    }
    total
}

/// The bytes that have passed the loopback interface, headers included; 0 without Linux's `/proc`.
fn loopback_bytes() -> f64 {
    let interfaces = fs::read_to_string("/proc/net/dev").unwrap_or_default();
    let loopback = interfaces.lines().find_map(|line| line.trim_start().strip_prefix("lo:"));
    first_number(loopback.unwrap_or_default())
}

fn first_number(text: &str) -> f64 {
    text.split_whitespace().next().and_then(|word| word.parse().ok()).unwrap_or(0.0)
}
