//! TPC-B-like interactive transactions beside Postgres, on one node and on three.

use std::time::Duration;

use super::{
    super::{
        Bench, figures::thousands, postgres::Postgres, samples::median, table::Table,
        transactions::load,
    },
    Setup,
};
use crate::{failure::Failure, output};

const SETUPS: [(&str, Setup); 3] = [
    ("One node", Setup::ONE_NODE),
    ("Three nodes", Setup::THREE_NODES),
    ("Three nodes, 1 ms apart", Setup { round_trip_ms: 1, ..Setup::THREE_NODES }),
];

const CLIENTS: [&str; 3] = ["1", "16", "64"];

/// Measures rq and Postgres in alternating rounds, and returns the table; `None` if Postgres is not installed.
pub(super) fn measure(bench: &Bench) -> Result<Option<String>, Failure> {
    let (rqctl, seconds) = (bench.programs.rqctl()?, bench.scale.seconds);
    let mut table = Table::new(&["Cluster", "Clients", "rq, per second", "PostgreSQL", "Ratio"]);
    for (number, (label, setup)) in SETUPS.into_iter().enumerate() {
        output::note(&format!("TPC-B: {label}"));
        let directory = |member| bench.directory.join(format!("postgres-{number}-{member}"));
        let Some(postgres) = Postgres::start(&directory(0))? else { return Ok(None) };
        let round_trip = Duration::from_millis(setup.round_trip_ms.into());
        let _standbys = (1..setup.nodes)
            .map(|member| postgres.add_standby(&directory(member), round_trip))
            .collect::<Result<Vec<_>, _>>()?;
        let cluster = setup.start(bench, bench.programs.rqd.clone(), "tpcb");
        for clients in CLIENTS {
            let flags = ["--workload", "tpcb", "-c", clients, "--warmup", "0"];
            let mut rounds = Vec::new();
            for _ in 0..bench.scale.rounds {
                let leader = cluster.node(cluster.wait_leader());
                let rate = load(&rqctl, leader, &flags, seconds, "/per_second")?;
                let baseline = postgres.tpcb(clients, seconds)?;
                rounds.push([rate, baseline, rate / baseline]);
            }
            let [rate, baseline, ratio] =
                [0, 1, 2].map(|column| median(rounds.iter().map(|round| round[column])));
            table.push(vec![
                label.to_owned(),
                clients.to_owned(),
                thousands(rate),
                thousands(baseline),
                format!("{ratio:.2}"),
            ]);
        }
    }
    Ok(Some(table.render()))
}
