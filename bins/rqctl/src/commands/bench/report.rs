//! Formats the report of a measurement, which is also the baseline for later comparisons.

use std::{collections::BTreeSet, thread};

use jiff::Timestamp;
use rq_client::Client;
use rq_command::survey::survey;
use rq_terminal::{
    failure::{Exit, Failure},
    report::{Report, table},
};
use serde_json::{Value, json};

use super::{
    compare::Baseline,
    measure::Measurement,
    outcome::Outcome,
    script::{Delivery, Script},
};
use crate::cli::{BenchLoad, Metric, Workload};

/// Above this CPU utilization, a sender thread is considered the bottleneck.
const BUSY_MAX: f64 = 0.9;

/// Describes the client and the cluster. Details that the server does not report stay empty.
///
/// # Errors
/// No host can be reached.
pub(super) async fn environment(client: &Client) -> Result<Value, Failure> {
    let cluster = match survey(client).await {
        Err(failure) if failure.exit == Exit::Unreachable => return Err(failure),
        other => other.ok(),
    };
    let members = cluster.iter().flat_map(|cluster| &cluster.members);
    let versions: BTreeSet<_> = members
        .filter_map(|member| member.state.as_ref().ok())
        .map(|state| &state.version)
        .collect();
    Ok(json!({
        "date": Timestamp::now().to_string(),
        "client_version": concat!("rqctl ", env!("CARGO_PKG_VERSION")),
        "client_cores": thread::available_parallelism().map_or(0, usize::from),
        "server_versions": versions,
        "nodes": cluster.as_ref().map(|cluster| cluster.members.len()),
    }))
}

/// The settings that must match for two results to be comparable.
pub(super) fn settings(args: &BenchLoad, scripts: &[Script]) -> Value {
    let names = scripts.iter().map(|script| format!("{}@{}", script.name, script.weight));
    json!({
        "scripts": names.collect::<Vec<_>>(),
        "targets": scripts.iter().map(|script| &script.target).collect::<Vec<_>>(),
        "connections": args.connections,
        "rate": args.rate,
        "duration_s": args.duration.as_secs_f64(),
        "batch": args.batch,
        // Null where it does not apply, as in the results of earlier versions.
        "hrana": Delivery::of(args).hrana_name(),
        "concurrent": args.concurrent.then_some(true),
        "pause_s": args.pause.map(|pause| pause.as_secs_f64()),
        "scale": (args.workload == Workload::Tpcb).then(|| args.scale.unwrap_or(1)),
    })
}

/// Builds the report.
pub(super) fn report(
    measured: &Measurement,
    settings: &Value,
    environment: &Value,
    baseline: Option<&Baseline>,
) -> Report {
    let mut data = measured.total.data(measured.elapsed);
    data.insert("elapsed_s".to_owned(), json!(measured.elapsed.as_secs_f64()));
    let mut scripts = Vec::new();
    for (name, weight, tally) in &measured.scripts {
        let mut script = tally.data(measured.elapsed);
        script.insert("name".to_owned(), json!(name));
        script.insert("weight".to_owned(), json!(weight));
        scripts.push(Value::Object(script));
    }
    data.insert("scripts".to_owned(), json!(scripts));
    let first = measured.first_failure.as_ref().map(|failure| &failure.message);
    data.insert("first_failure".to_owned(), json!(first));
    data.insert("client_busy".to_owned(), json!((measured.busy * 100.0).round() / 100.0));
    data.insert("settings".to_owned(), settings.clone());
    data.insert("environment".to_owned(), environment.clone());
    let mut data = Value::Object(data);
    if let Some(baseline) = baseline {
        data["comparison"] = baseline.verdict(&data);
    }
    let text = text(measured, &data, &scripts, baseline);
    Report { names: vec![Metric::PerSecond.show(&data)], text, data }
}

fn text(
    measured: &Measurement,
    data: &Value,
    scripts: &[Value],
    baseline: Option<&Baseline>,
) -> String {
    let row = |name: &str, cell: &dyn Fn(Metric) -> String| {
        [name.to_owned()].into_iter().chain(Metric::all().map(cell)).collect::<Vec<_>>()
    };
    let mut rows = Vec::new();
    if scripts.len() > 1 {
        for script in scripts {
            let name = script["name"].as_str().unwrap_or_default();
            rows.push(row(name, &|figure| figure.show(script)));
        }
    }
    rows.push(row("all", &|figure| figure.show(data)));
    if let Some(baseline) = baseline {
        rows.push(row("before", &|figure| figure.show(&baseline.data)));
        let growth = |figure| baseline.growth(figure, data);
        rows.push(row("change", &|figure| {
            growth(figure).map_or_else(|| "-".to_owned(), |growth| format!("{growth:+.1} %"))
        }));
    }
    let header: Vec<_> = Metric::all().map(|figure| figure.name().to_uppercase()).collect();
    let header: Vec<_> = [""].into_iter().chain(header.iter().map(String::as_str)).collect();
    let counts = Outcome::ALL.into_iter().filter_map(|outcome| {
        let count = measured.total.count(outcome);
        (count > 0).then(|| format!("{count} {}", outcome.words()))
    });
    let counts = counts.collect::<Vec<_>>().join(", ");
    let seconds = measured.elapsed.as_secs_f64();
    let connections = &data["settings"]["connections"];
    let mut text = table(&header, rows);
    text.push_str(&format!("\n{counts} in {seconds:.1} s; connections: {connections}"));
    if let Some(rate) = data["settings"]["rate"].as_f64() {
        text.push_str(&format!("; target rate: {rate} per second"));
    }
    let environment = &data["environment"];
    let versions = environment["server_versions"].as_array().into_iter().flatten();
    let versions: Vec<_> = versions.filter_map(Value::as_str).collect();
    if let (Some(nodes), false) = (environment["nodes"].as_u64(), versions.is_empty()) {
        let noun = if nodes == 1 { "node" } else { "nodes" };
        text.push_str(&format!("; {}, {nodes} {noun}", versions.join(" and ")));
    }
    text.push('\n');
    if measured.busy > BUSY_MAX {
        text.push_str("rqctl was the bottleneck: raise --threads to send more.\n");
    }
    text
}
