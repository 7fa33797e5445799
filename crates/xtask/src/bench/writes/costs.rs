//! A round of inserts, and what each costs the nodes. CPU time and wake-ups vary far less than rates.

use std::fs;

use rq_tests::cluster::Cluster;

use super::{
    super::{
        Bench,
        programs::Traffic,
        throughput::{EXECUTE, INSERT},
    },
    Setup,
    report::Rate,
};
use crate::failure::Failure;

/// Runs one round on the leader.
pub(super) fn insert(
    bench: &mut Bench,
    cluster: &mut Cluster,
    setup: Setup,
    connections: u32,
) -> Result<Rate, Failure> {
    let processes: Vec<u32> =
        (0..setup.nodes).map(|member| cluster.node_mut(member).process().id()).collect();
    let (address, seconds) = (cluster.http_addr(cluster.wait_leader()), bench.scale.seconds);
    let before = usage(&processes);
    let report = bench.send(
        &format!("{setup:?}"),
        Traffic { address, target: EXECUTE, body: Some(INSERT), connections, seconds },
    )?;
    let after = usage(&processes);
    let per_insert = |kind: usize| (after[kind] - before[kind]) / report.requests as f64;
    Ok(Rate {
        per_second: report.rate,
        median_ms: report.median_us / 1000.0,
        cpu_us: per_insert(0) / 1000.0,
        wake_ups: per_insert(1),
    })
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
