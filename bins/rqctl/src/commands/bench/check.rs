//! `bench check`: summarizes the disk's sync latency and the node's insert throughput in one line.
//!
//! Nodes do not report their disk's speed. But an acknowledged insert has been synced, and one connection has only one
//! in flight, so its latency is little more than one sync. A run with many connections then shows how many inserts
//! share a sync.

use std::time::Duration;

use rq_command::Context;
use rq_terminal::{
    failure::{Exit, Failure},
    report::Report,
};
use serde_json::{Value, json};

use super::{
    measure::{Measurement, measure},
    tally::milliseconds,
    workload::Table,
};
use crate::cli::{BenchLoad, Metric, Workload};

/// The duration of each of the two runs.
const DURATION: Duration = Duration::from_secs(3);

/// The number of connections in the second run.
const CONNECTIONS: u32 = 64;

/// A disk is good if a single client's p99 insert latency is at most this many milliseconds.
const GOOD_MAX: f64 = 10.0;

/// Above this p99, in milliseconds, the slowest syncs approach the election timeout.
const FAIR_MAX: f64 = 100.0;

/// `bench check`.
pub(super) async fn run(context: &Context, defaults: &BenchLoad) -> Result<(), Failure> {
    let client = context.client()?;
    let table = Table::new(&client, Workload::Insert, 1);
    let load = |connections| BenchLoad { connections, duration: DURATION, ..defaults.clone() };
    let (one, many) = (load(1), load(CONNECTIONS));
    let scripts = table.scripts(&one)?;
    let both = async {
        let one = measure(context, &client, scripts.clone(), &one, false).await?;
        let many = measure(context, &client, scripts, &many, false).await?;
        Ok((one, many))
    };
    let (one, many) = table.during(false, both).await?;
    let data = |measured: &Measurement| Value::Object(measured.total.data(measured.elapsed));
    let report = report(&data(&one), &data(&many));
    context.print(&report)?;
    if report.data["verdict"] == "slow" {
        return Err(Failure::new(
            Exit::Invalid,
            "the disk is too slow: move the data directory to a disk that syncs within 10 ms",
        ));
    }
    Ok(())
}

fn report(one: &Value, many: &Value) -> Report {
    let figure = |figure: Metric, data| figure.find(data).unwrap_or_default();
    let (median, p99) = (figure(Metric::P50, one), figure(Metric::P99, one));
    let rates = [one, many].map(|data| figure(Metric::PerSecond, data));
    let verdict = match p99 {
        ..=GOOD_MAX => "good",
        ..=FAIR_MAX => "fair",
        _ => "slow",
    };
    let text = format!(
        "{verdict}: a durable insert takes {} (p99 {}), so the disk sustains about {:.0} syncs per second; with \
         {CONNECTIONS} clients the node commits {:.0} inserts per second\n",
        milliseconds(median),
        milliseconds(p99),
        rates[0],
        rates[1],
    );
    Report {
        names: vec![verdict.to_owned()],
        data: json!({ "verdict": verdict, "one_client": one, "many_clients": many, "clients": CONNECTIONS }),
        text,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_verdict_depends_on_p99_latency() {
        let result = |rate: f64, p99: f64| json!({ "per_second": rate, "latency_ms": { "p50": 0.4, "p99": p99 } });
        for (p99, verdict) in [(9.0, "good"), (11.0, "fair"), (200.0, "slow")] {
            let report = report(&result(2000.0, p99), &result(30_000.0, 5.0));
            assert!(report.text.starts_with(verdict), "{}", report.text);
            assert!(report.text.contains("commits 30000 inserts"), "{}", report.text);
            assert_eq!(
                (report.text.lines().count(), &report.data["verdict"]),
                (1, &json!(verdict))
            );
        }
    }
}
