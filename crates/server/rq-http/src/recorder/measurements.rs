//! Measures all series of a sample: the metrics, the counters of `/debug/vars`, and Linux's pressure
//! totals. `rq_recorder::series` describes their names.

use std::{collections::BTreeMap, fs};

use rq_api::metrics::{Family, MetricKind, SampleValue};
use rq_node::Node;
use rq_recorder::series::{DATABASE_BYTES, FOLLOWER_LAG, Measurement};

use crate::{
    observe::{collect::collect_with, debug},
    server::service::Service,
};

/// A key of `/debug/vars` that contains one of these words is a gauge.
const GAUGE_WORDS: [&str; 5] = ["duration", "size", "last_", "_max", "_ratio"];

/// Measures all series, without running SQL.
pub(super) fn take(service: &Service, node: &Node) -> Vec<Measurement> {
    let status = node.status_without_sql();
    let matched = status.followers.values().map(|follower| follower.matched_index);
    let lag = matched.min().map_or(0, |index| status.raft.last_log_index.saturating_sub(index));
    let size = node.database_bytes().max(status.database.file_bytes);
    let gauge = |name: &str, value: u64| Measurement {
        name: name.to_owned(),
        is_counter: false,
        value: value as f64,
    };
    let mut measurements = vec![gauge(FOLLOWER_LAG, lag), gauge(DATABASE_BYTES, size)];

    for family in collect_with(service, Some(status)) {
        add_family(&mut measurements, family);
    }
    for (map, values) in variables(service) {
        measurements.extend(values.into_iter().map(|(key, value)| Measurement {
            name: format!("{map}/{key}"),
            is_counter: is_counter(&key),
            value,
        }));
    }
    for resource in ["cpu", "io", "memory"] {
        add_pressure(&mut measurements, resource);
    }
    measurements
}

/// The numbers of `/debug/vars`, by map and key.
pub(crate) fn variables(service: &Service) -> BTreeMap<&'static str, BTreeMap<String, f64>> {
    let mut maps = BTreeMap::<_, BTreeMap<_, _>>::new();
    for (map, counters) in debug::counters(service) {
        let values = counters.into_iter().map(|(key, value)| (key.to_owned(), value as f64));
        maps.insert(map, values.collect());
    }

    let slot = &service.slot;
    for (map, status) in [("uploader", slot.backups()), ("cdc.service", slot.changes())] {
        let counts = status.as_ref().and_then(|status| status.counts.as_object());
        for (key, value) in counts.into_iter().flatten() {
            maps.entry(map).or_default().extend(value.as_f64().map(|value| (key.clone(), value)));
        }
    }
    maps
}

/// Whether a key of `/debug/vars` is a total, as opposed to a last observation.
pub(crate) fn is_counter(key: &str) -> bool {
    !GAUGE_WORDS.iter().any(|word| key.contains(word))
}

fn add_family(measurements: &mut Vec<Measurement>, family: Family) {
    let is_counter = family.metric.kind != MetricKind::Gauge;
    for sample in family.samples {
        // The host of a mount is a client's address.
        if sample.labels.iter().any(|(label, _)| *label == "host") {
            continue;
        }
        let labels = sample.labels.iter().map(|(label, text)| format!("{label}={text:?}"));
        let labels: Vec<_> = labels.collect();
        let mut add = |suffix: &str, bound: Option<String>, value: f64| {
            let all: Vec<_> = labels.iter().chain(&bound).map(String::as_str).collect();
            let mut name = format!("{}{suffix}", family.metric.name);
            if !all.is_empty() {
                name = format!("{name}{{{}}}", all.join(","));
            }
            measurements.push(Measurement { name, is_counter, value });
        };

        match sample.value {
            SampleValue::Number(value) => add("", None, value),
            SampleValue::Histogram { count: 0, .. } => {}
            SampleValue::Histogram { buckets, count, sum } => {
                add("_sum", None, sum);
                // With cumulative counts, one request would change many series.
                let mut below = 0;
                for (bound, up_to) in buckets.into_iter().chain([(f64::INFINITY, count)]) {
                    let within = up_to.saturating_sub(std::mem::replace(&mut below, up_to));
                    add("_range", Some(format!("le=\"{bound}\"")), within as f64);
                }
            }
        }
    }
}

/// Adds the time for which some or all tasks of the host have waited for a resource.
fn add_pressure(measurements: &mut Vec<Measurement>, resource: &str) {
    let text = fs::read_to_string(format!("/proc/pressure/{resource}")).unwrap_or_default();
    for line in text.lines() {
        if let Some((tasks, _)) = line.split_once(' ')
            && let Some((_, total)) = line.rsplit_once("total=")
            && let Ok(microseconds) = total.parse::<f64>()
        {
            let name =
                format!("host_pressure_seconds_total{{resource={resource:?},tasks={tasks:?}}}");
            measurements.push(Measurement { name, is_counter: true, value: microseconds / 1e6 });
        }
    }
}
