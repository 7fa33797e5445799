//! The tables of the write benchmark.

use std::thread;

use super::{
    super::{figures::thousands, samples::Samples, table::Table},
    SYNC_DELAY_MS, Setup,
    failovers::{CLIENTS, KILLS, Outage},
};

/// All results. Each list of figures has that of `rqd`, then that of the peer if there is one.
pub(super) struct Results {
    /// The name of the peer.
    pub(super) peer: Option<String>,
    /// How long a sync of the disk takes.
    pub(super) sync_ms: f64,
    pub(super) rows: Vec<Row>,
    /// The latencies of one client, in milliseconds.
    pub(super) tails: Vec<Samples>,
    pub(super) failovers: Vec<Outage>,
    pub(super) rounds: u32,
    pub(super) seconds: u64,
}

/// The inserts of one kind of cluster, at one number of connections.
pub(super) struct Row {
    pub(super) setup: Setup,
    pub(super) connections: u32,
    pub(super) rates: Vec<Rate>,
    /// The inserts per second of Postgres, if it was measured.
    pub(super) postgres: Option<f64>,
}

/// Throughput, median latency, and the cost of an insert on all nodes together.
#[derive(Clone)]
pub(super) struct Rate {
    pub(super) per_second: f64,
    pub(super) median_ms: f64,
    pub(super) cpu_us: f64,
    pub(super) wake_ups: f64,
}

impl Results {
    /// The tables and their explanation, as Markdown.
    pub(super) fn tables(&self) -> String {
        let cores = thread::available_parallelism().map_or(0, usize::from);
        format!(
            "{}\n\nMedians of {} × {} s on {cores} cores. A sync takes {} ms, and a slow one {SYNC_DELAY_MS} ms more.\n\n{}",
            self.rates(),
            self.rounds,
            self.seconds,
            milliseconds(self.sync_ms),
            self.tails_and_failovers()
        )
    }

    fn names(&self) -> impl Iterator<Item = &str> {
        ["rqd"].into_iter().chain(self.peer.as_deref())
    }

    /// One round trip plus one sync.
    fn limit_ms(&self, setup: Setup) -> f64 {
        let delay_ms = if setup.slow_syncs { SYNC_DELAY_MS } else { 0 };
        self.sync_ms + f64::from(setup.round_trip_ms + delay_ms)
    }

    fn rates(&self) -> String {
        let columns: Vec<_> = self
            .names()
            .flat_map(|name| [format!("{name}, inserts/s"), "p50, ms".to_owned()])
            .collect();
        let mut heading = vec!["Cluster", "Connections"];
        heading.extend(columns.iter().map(String::as_str));
        heading.extend(["Limit, ms", "PostgreSQL, inserts/s", "CPU, µs", "Wake-ups"]);
        let mut table = Table::new(&heading);
        for Row { setup, connections, rates, postgres } in &self.rows {
            let mut cells = vec![describe(*setup), connections.to_string()];
            cells.extend(
                rates
                    .iter()
                    .flat_map(|rate| [thousands(rate.per_second), milliseconds(rate.median_ms)]),
            );
            cells.push(milliseconds(self.limit_ms(*setup)));
            cells.push(postgres.map(thousands).unwrap_or_default());
            // Added delays would distort the costs.
            if !setup.has_delays() {
                cells.extend([thousands(rates[0].cpu_us), format!("{:.1}", rates[0].wake_ups)]);
            }
            table.push(cells);
        }
        table.render()
    }

    fn tails_and_failovers(&self) -> String {
        let mut table =
            Table::new(&["Measurement"].into_iter().chain(self.names()).collect::<Vec<_>>());
        let mut push = |name: String, cells: Vec<String>| table.push([vec![name], cells].concat());
        for (name, thousandths) in [("p50", 500), ("p99.9", 999)] {
            let latencies =
                self.tails.iter().map(|tail| tail.permille(thousandths).unwrap_or(f64::NAN));
            let cells = latencies.map(|latency| milliseconds(latency) + " ms");
            push(format!("One client, on one core with the node: {name}"), cells.collect());
        }
        push(
            format!("Errors seen by {CLIENTS} clients of the followers in {KILLS} leader kills"),
            self.failovers.iter().map(|outage| thousands(outage.errors as f64)).collect(),
        );
        push(
            "Their longest time without a successful write".to_owned(),
            self.failovers
                .iter()
                .map(|outage| format!("{:.2} s", outage.pause.as_secs_f64()))
                .collect(),
        );
        table.render()
    }
}

fn describe(setup: Setup) -> String {
    let nodes = if setup.nodes == 1 { "One node" } else { "Three nodes" };
    let distance = (setup.round_trip_ms > 0).then(|| format!(", {} ms apart", setup.round_trip_ms));
    let syncs = if setup.slow_syncs { ", slow syncs" } else { "" };
    format!("{nodes}{}{syncs}", distance.unwrap_or_default())
}

fn milliseconds(value: f64) -> String {
    let decimals = usize::from(value < 100.0) + usize::from(value < 1.0);
    format!("{value:.decimals$}")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn results() -> Results {
        let row = |round_trip_ms, median_ms| Row {
            setup: Setup { round_trip_ms, slow_syncs: true, ..Setup::THREE_NODES },
            connections: 64,
            rates: vec![Rate { per_second: 1234.4, median_ms, cpu_us: 207.0, wake_ups: 1.0 }],
            postgres: None,
        };
        Results {
            peer: None,
            sync_ms: 0.5,
            rows: vec![
                row(0, 0.456),
                row(160, 170.2),
                Row { setup: Setup::ONE_NODE, postgres: Some(2544.0), ..row(0, 4.4) },
            ],
            tails: vec![[1.0, 2.0].into_iter().collect()],
            failovers: vec![Outage::default()],
            rounds: 1,
            seconds: 2,
        }
    }

    #[test]
    fn the_tables_have_a_row_for_each_setup() {
        let words = results().tables().split_whitespace().collect::<Vec<_>>().join(" ");
        assert!(words.contains("| Three nodes, slow syncs | 64 | 1,234 | 0.46 | 2.5 |"), "{words}");
        assert!(words.contains("| One node | 64 | 1,234 | 4.4 | 0.50 | 2,544 | 207 | 1.0 |"));
    }
}
