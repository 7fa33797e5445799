//! Transactions whose clients pause after each statement: locking and concurrent ones beside
//! Postgres, and their effect on the latency of plain writes.

use std::{fs, path::PathBuf, process::Command, thread, time::Duration};

use rq_tests::{Node, cluster::Cluster};
use serde_json::{Value, json};

use super::{Setup, pausing_workloads::PAUSE_MS};
use crate::{
    bench::{
        Bench,
        figures::thousands,
        postgres::Postgres,
        samples::median,
        table::Table,
        transactions::{load, load_command},
    },
    cli::{BenchArguments, PausingWorkload, TransactionKind, TransactionPart},
    failure::Failure,
    output,
};

/// The size of the tables, as pgbench counts it.
const SCALE: u32 = 10;
/// The number of clients beside which a plain write is timed.
const NEIGHBORS: u32 = 16;
const PLAIN_WRITE: &str = "INSERT INTO foo (name) VALUES ('fiona')";

/// Measures the selected rows in alternating rounds, and prints their tables.
pub(in crate::bench) fn measure(bench: &Bench, arguments: &BenchArguments) -> Result<(), Failure> {
    let rows = &arguments.transactions;
    let mut rates = Table::new(&[
        "Commits per second",
        "Nodes",
        "Clients",
        "Locking",
        "Concurrent",
        "PostgreSQL",
        "Other rqd",
        "÷ locking",
        "÷ PostgreSQL",
        "÷ other rqd",
        "Aborts, %",
    ]);
    let mut latencies = Table::new(&[
        "p50 of a plain write beside 16 clients, ms",
        "Nodes",
        "Alone",
        "Locking",
        "Concurrent",
        "Ratio",
    ]);
    for &nodes in &rows.nodes {
        let mut servers = Servers::start(bench, arguments, nodes.into())?;
        for &workload in &rows.workloads {
            servers.prepare(workload, if arguments.quick { 1 } else { SCALE })?;
            let labels = vec![workload.label().to_owned(), nodes.to_string()];
            let add_row = |table: &mut Table, cells| {
                let row = [labels.clone(), cells].concat();
                output::note(&row.join(" | "));
                table.push(row);
            };
            if rows.parts.contains(&TransactionPart::Pausing) {
                for &clients in &rows.clients {
                    add_row(&mut rates, servers.measure_rates(clients)?);
                }
            }
            if rows.parts.contains(&TransactionPart::Neighbor) && !workload.has_hot_rows() {
                add_row(&mut latencies, servers.measure_plain_writes()?);
            }
        }
    }
    let tables = [rates, latencies].into_iter().filter(|table| !table.is_empty());
    let text = tables.map(|table| table.render()).collect::<Vec<_>>().join("\n\n");
    output::line(&format!("{text}\n"));
    Ok(())
}

/// A cluster, and as many Postgres servers.
struct Servers<'a> {
    bench: &'a Bench,
    kinds: &'a [TransactionKind],
    rqctl: PathBuf,
    cluster: Cluster,
    /// The primary and its standbys; empty if Postgres is not selected, or not installed.
    postgres: Vec<Postgres>,
    /// A cluster of the version that `--peer` names, which runs concurrent transactions.
    peer: Option<Cluster>,
    /// The flags that name the scripts of the current workload.
    rqctl_scripts: Vec<String>,
    pgbench_scripts: Vec<String>,
}

impl<'a> Servers<'a> {
    fn start(
        bench: &'a Bench,
        arguments: &'a BenchArguments,
        nodes: usize,
    ) -> Result<Self, Failure> {
        let rows = &arguments.transactions;
        let directory = |member| bench.directory.join(format!("pausing-postgres-{nodes}-{member}"));
        let mut postgres = Vec::new();
        if rows.kinds.contains(&TransactionKind::Postgres)
            && rows.parts.contains(&TransactionPart::Pausing)
            && let Some(primary) = Postgres::start(&directory(0))?
        {
            postgres.push(primary);
            for member in 1..nodes {
                postgres.push(postgres[0].add_standby(&directory(member), Duration::ZERO)?);
            }
        }
        let setup = Setup { nodes, ..Setup::ONE_NODE };
        Ok(Self {
            bench,
            kinds: &rows.kinds,
            rqctl: bench.programs.rqctl()?,
            cluster: setup.start(bench, bench.programs.rqd.clone(), "pausing"),
            postgres,
            peer: arguments.peer.clone().map(|program| setup.start(bench, program, "pausing-peer")),
            rqctl_scripts: Vec::new(),
            pgbench_scripts: Vec::new(),
        })
    }

    /// Writes scripts into files, and returns the flags that name those.
    fn write_scripts(&self, name: &str, scripts: &[String]) -> Result<Vec<String>, Failure> {
        let mut flags = Vec::new();
        for (number, script) in scripts.iter().enumerate() {
            let path = self.bench.directory.join(format!("{name}-{number}.sql"));
            fs::write(&path, script).map_err(Failure::system("writing a script"))?;
            flags.push(format!("--file={}", path.display()));
        }
        Ok(flags)
    }

    /// Fills the tables, and writes the scripts of the following measurements.
    fn prepare(&mut self, workload: PausingWorkload, scale: u32) -> Result<(), Failure> {
        for cluster in [&mut self.cluster].into_iter().chain(&mut self.peer) {
            for sql in workload.setup(scale, "INTEGER") {
                leader_of(cluster).execute(&json!([sql]).to_string());
            }
            cluster.wait_settled();
        }
        if let Some(primary) = self.postgres.first() {
            primary.execute(&workload.setup(scale, "SERIAL").join(";"))?;
            primary.execute("VACUUM ANALYZE")?;
        }
        self.rqctl_scripts = self.write_scripts("rqctl", &workload.rqctl_scripts(scale))?;
        self.pgbench_scripts = self.write_scripts("pgbench", &workload.pgbench_scripts(scale))?;
        Ok(())
    }

    /// The command that runs transactions on rq; `None` if their kind is not selected.
    fn transactions(
        &self,
        cluster: &Cluster,
        kind: TransactionKind,
        clients: u32,
        seconds: u64,
    ) -> Option<Command> {
        let mut command = load_command(&self.rqctl, leader_of(cluster), seconds);
        command.args(["--warmup=0", "-c", &clients.to_string()]).args(&self.rqctl_scripts);
        command.arg(format!("--pause={PAUSE_MS}ms"));
        if kind == TransactionKind::Concurrent {
            command.arg("--concurrent");
        }
        self.kinds.contains(&kind).then_some(command)
    }

    fn measure_rates(&self, clients: u32) -> Result<Vec<String>, Failure> {
        let seconds = self.bench.scale.seconds;
        let measure_rq = |cluster, kind| match self.transactions(cluster, kind, clients, seconds) {
            Some(command) => run_transactions(command),
            None => Ok((f64::NAN, f64::NAN)),
        };
        let connections = clients.to_string();
        // Postgres repeats a transaction after a serialization failure, which keeps TPC-C's mix.
        let mut flags = vec!["--no-vacuum", "--max-tries=0", "-c", &connections];
        flags.extend(self.pgbench_scripts.iter().map(String::as_str));
        let [rates @ .., to_locking, to_postgres, to_peer, aborts] = self.medians(|| {
            let (locking, _) = measure_rq(&self.cluster, TransactionKind::Locking)?;
            let (concurrent, aborts) = measure_rq(&self.cluster, TransactionKind::Concurrent)?;
            let peer = match &self.peer {
                Some(peer) => measure_rq(peer, TransactionKind::Concurrent)?.0,
                None => f64::NAN,
            };
            let postgres = match self.postgres.first() {
                Some(primary) => primary.pgbench(&flags, seconds)?,
                None => f64::NAN,
            };
            let [to_locking, to_postgres, to_peer] =
                [locking, postgres, peer].map(|baseline| concurrent / baseline);
            Ok([locking, concurrent, postgres, peer, to_locking, to_postgres, to_peer, aborts])
        })?;
        let mut cells = vec![clients.to_string()];
        cells.extend(rates.map(|rate| rate.map(thousands).unwrap_or_default()));
        cells.extend([to_locking, to_postgres, to_peer, aborts].map(two_decimals));
        Ok(cells)
    }

    fn measure_plain_writes(&self) -> Result<Vec<String>, Failure> {
        let scripts = self.write_scripts("plain", &[PLAIN_WRITE.to_owned()])?;
        // The transactions start during the warm-up, and outlast the plain writes.
        let flags = ["--warmup=300ms", "-c1", &scripts[0]];
        let latency = || load(&self.rqctl, leader_of(&self.cluster), &flags, 1, "/latency_ms/p50");
        let latency_beside = |kind| {
            let Some(command) = self.transactions(&self.cluster, kind, NEIGHBORS, 2) else {
                return Ok(f64::NAN);
            };
            let neighbors = thread::spawn(move || run_transactions(command));
            let latency = latency();
            neighbors.join().expect("waiting for a program does not panic").and(latency)
        };
        let medians = self.medians(|| {
            let alone = latency()?;
            let locking = latency_beside(TransactionKind::Locking)?;
            let concurrent = latency_beside(TransactionKind::Concurrent)?;
            Ok([alone, locking, concurrent, alone / concurrent])
        })?;
        Ok(medians.map(two_decimals).to_vec())
    }

    /// Runs all rounds, and returns the median of each figure. A round gives NaN for what it skips.
    fn medians<const N: usize>(
        &self,
        round: impl Fn() -> Result<[f64; N], Failure>,
    ) -> Result<[Option<f64>; N], Failure> {
        let rounds: Vec<_> =
            (0..self.bench.scale.rounds).map(|_| round()).collect::<Result<_, _>>()?;
        Ok(std::array::from_fn(|column| {
            let figure = median(rounds.iter().map(|round| round[column]));
            (!figure.is_nan()).then_some(figure)
        }))
    }
}

fn leader_of(cluster: &Cluster) -> &Node {
    cluster.node(cluster.wait_leader())
}

/// Returns the commits per second, and the percentage of aborts. Any other failure is an error.
fn run_transactions(mut command: Command) -> Result<(f64, f64), Failure> {
    let printed = command.output().map_err(Failure::system("rqctl bench"))?;
    let errors = String::from_utf8_lossy(&printed.stderr).trim().to_owned();
    let result: Value = serde_json::from_slice(&printed.stdout).unwrap_or_default();
    if ["sql_errors", "unknown", "timed_out"].iter().any(|key| result[key] != 0) {
        return Err(Failure::program("rqctl bench", errors));
    }
    if !errors.is_empty() {
        output::note(&errors);
    }
    let [rate, done, aborted] =
        ["per_second", "done", "refused"].map(|key| result[key].as_f64().unwrap_or(f64::NAN));
    Ok((rate, 100.0 * aborted / (done + aborted)))
}

fn two_decimals(figure: Option<f64>) -> String {
    figure.map(|figure| format!("{figure:.2}")).unwrap_or_default()
}
