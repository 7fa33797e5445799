//! Converts a node's metrics to OTLP messages.

use rq_api::metrics::{Family, MetricKind, Sample, SampleValue};

use crate::proto::{Attribute, DataPoint, Gauge, Histogram, HistogramPoint, Metric, Sum};

/// The aggregation temporality of counters and histograms: totals since the process started.
const CUMULATIVE: i32 = 2;

/// The time span that the values cover, in nanoseconds since the Unix epoch.
#[derive(Clone, Copy)]
pub(crate) struct Period {
    pub(crate) started: u64,
    pub(crate) time: u64,
}

/// Converts a metric of `/metrics`, keeping its name, type and description.
pub(crate) fn family(
    Family { metric, samples }: &Family,
    Period { started, time }: Period,
) -> Metric {
    let (mut numbers, mut points) = (Vec::new(), Vec::new());
    for Sample { labels, value } in samples {
        let attributes = labels.iter().map(|(name, text)| Attribute::new(name, text)).collect();
        match value {
            SampleValue::Number(value) => {
                numbers.push(DataPoint {
                    started,
                    time,
                    float: Some(*value),
                    integer: None,
                    attributes,
                });
            }
            SampleValue::Histogram { buckets, count, sum } => {
                // OTLP counts each bucket separately, and has a last one without an upper bound.
                let totals = buckets.iter().map(|(_, total)| *total).chain([*count]);
                let mut below = 0;
                let bucket_counts =
                    totals.map(|total| total - std::mem::replace(&mut below, total)).collect();
                let bounds = buckets.iter().map(|(bound, _)| *bound).collect();
                let (count, sum) = (*count, Some(*sum));
                points.push(HistogramPoint {
                    started,
                    time,
                    count,
                    sum,
                    bucket_counts,
                    bounds,
                    attributes,
                });
            }
        }
    }
    let named = Metric {
        name: metric.name.to_owned(),
        description: metric.help.to_owned(),
        ..Metric::default()
    };
    match metric.kind {
        MetricKind::Gauge => Metric { gauge: Some(Gauge { points: numbers }), ..named },
        MetricKind::Counter => Metric { sum: Some(monotonic(numbers)), ..named },
        MetricKind::Histogram => {
            Metric { histogram: Some(Histogram { points, temporality: CUMULATIVE }), ..named }
        }
    }
}

/// Converts a counter of `/debug/vars`, with the name, type and unit that rqlite gives it.
pub(crate) fn rqlite_counter(
    map: &str,
    key: &str,
    value: i64,
    Period { started, time }: Period,
) -> Metric {
    let points = vec![DataPoint { started, time, integer: Some(value), ..DataPoint::default() }];
    let named = Metric {
        name: format!("rqlite.{map}.{key}"),
        unit: unit(key).to_owned(),
        ..Metric::default()
    };
    if is_gauge(map, key) {
        Metric { gauge: Some(Gauge { points }), ..named }
    } else {
        Metric { sum: Some(monotonic(points)), ..named }
    }
}

fn monotonic(points: Vec<DataPoint>) -> Sum {
    Sum { points, temporality: CUMULATIVE, is_monotonic: true }
}

/// Whether the metric is a gauge rather than a monotonic counter.
fn is_gauge(map: &str, key: &str) -> bool {
    key.contains("duration")
        || key.ends_with("_size")
        || key.ends_with("_ratio")
        || key.starts_with("last_")
        || (map == "snapshot" && ["reap_snapshots", "reap_wals"].contains(&key))
}

fn unit(key: &str) -> &'static str {
    match key {
        _ if key.contains("duration") => {
            if key.ends_with("_us") {
                "us"
            } else {
                "ms"
            }
        }
        "precompact_wal_size" | "compacted_wal_size" | "persist_size" => "By",
        _ if key.ends_with("_bytes") => "By",
        _ if key.ends_with("_ratio") => "1",
        _ => "",
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn convert(kind: MetricKind, value: SampleValue) -> Metric {
        let metric = rq_api::metrics::Metric { name: "m", kind, help: "Help." };
        let samples = vec![Sample { labels: vec![("phase", "log".to_owned())], value }];
        family(&Family { metric, samples }, Period { started: 1, time: 2 })
    }

    #[test]
    fn a_metric_keeps_its_name_type_help_and_labels() {
        let counter = convert(MetricKind::Counter, SampleValue::Number(1.5));
        assert_eq!((counter.name.as_str(), counter.description.as_str()), ("m", "Help."));
        let point = &counter.sum.unwrap().points[0];
        assert_eq!(
            (point.float, &point.attributes),
            (Some(1.5), &vec![Attribute::new("phase", "log")])
        );
        let gauge = convert(MetricKind::Gauge, SampleValue::Number(0.0));
        assert!(gauge.gauge.is_some() && gauge.sum.is_none());
    }

    #[test]
    fn cumulative_buckets_become_separate_counts() {
        let value =
            SampleValue::Histogram { buckets: vec![(0.5, 1), (1.0, 4)], count: 6, sum: 9.0 };
        let point = &convert(MetricKind::Histogram, value).histogram.unwrap().points[0];
        assert_eq!((&point.bucket_counts, &point.bounds), (&vec![1, 3, 2], &vec![0.5, 1.0]));
    }
}
