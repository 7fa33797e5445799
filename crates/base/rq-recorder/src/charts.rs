//! Merges the series of all members into the charts of the cluster.

use serde::{Deserialize, Serialize};

use crate::{
    Period, Recording,
    series::{DATABASE_BYTES, FOLLOWER_LAG, Requests, WAL_BYTES},
};

/// The points of the cluster's charts. A point for which no member has a sample is `None`.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct Charts {
    /// The time that each point covers, from the beginning of the period on.
    pub step_ms: i64,
    /// The SQL requests per second.
    pub requests: Vec<Option<f64>>,
    /// The SQL requests with a 5xx status per second.
    pub failures: Vec<Option<f64>>,
    /// The upper bound of the bucket with the median latency, in seconds.
    pub p50: Vec<Option<f64>>,
    /// The upper bound of the bucket with the 99th percentile, or the highest bound, in seconds.
    pub p99: Vec<Option<f64>>,
    /// The entries by which the slowest follower lagged.
    pub lag: Vec<Option<f64>>,
    /// The largest database, in bytes.
    pub database: Vec<Option<f64>>,
    /// The largest WAL, in bytes.
    pub wal: Vec<Option<f64>>,
}

/// The highest bound of the latency histograms, in seconds.
const HIGHEST_BOUND: f64 = 10.0;

/// The sums of all members at one point.
#[derive(Clone, Default)]
struct Point {
    is_sampled: bool,
    requests: f64,
    failures: f64,
    /// The upper bound and the count of each latency bucket.
    latencies: Vec<(f64, f64)>,
    lag: f64,
    database: f64,
    wal: f64,
}

impl Charts {
    /// Merges recordings of the same period.
    pub(crate) fn new<'a>(period: Period, recordings: impl Iterator<Item = &'a Recording>) -> Self {
        let mut points = vec![Point::default(); period.points()];
        for recording in recordings {
            for (point, seconds) in points.iter_mut().zip(&recording.seconds) {
                point.is_sampled |= *seconds > 0.0;
            }
            for (name, values) in &recording.series {
                let requests = Requests::of(name);
                for ((point, value), seconds) in
                    points.iter_mut().zip(values).zip(&recording.seconds)
                {
                    if *seconds > 0.0 && *value > 0.0 {
                        point.add(name, requests, *value, *seconds);
                    }
                }
            }
        }
        for point in &mut points {
            point.latencies.sort_by(|a, b| a.0.total_cmp(&b.0));
        }

        let chart = |value: fn(&Point) -> Option<f64>| {
            points.iter().map(|point| if point.is_sampled { value(point) } else { None }).collect()
        };
        Self {
            step_ms: period.step_ms(),
            requests: chart(|point| Some(point.requests)),
            failures: chart(|point| Some(point.failures)),
            p50: chart(|point| point.quantile(0.5)),
            p99: chart(|point| point.quantile(0.99)),
            lag: chart(|point| Some(point.lag)),
            database: chart(|point| Some(point.database)),
            wal: chart(|point| Some(point.wal)),
        }
    }
}

impl Point {
    fn add(&mut self, series: &str, requests: Option<Requests>, value: f64, seconds: f64) {
        // The last sample of a running node can be too short for a meaningful rate.
        let rate = value / seconds.max(1.0);
        match requests {
            Some(Requests::Served) => self.requests += rate,
            Some(Requests::Failed) => {
                self.requests += rate;
                self.failures += rate;
            }
            Some(Requests::UpTo(bound)) => self.latencies.push((bound.min(HIGHEST_BOUND), value)),
            None if series == FOLLOWER_LAG => self.lag = self.lag.max(value),
            None if series == DATABASE_BYTES => self.database = self.database.max(value),
            None if series == WAL_BYTES => self.wal = self.wal.max(value),
            None => {}
        }
    }

    fn quantile(&self, share: f64) -> Option<f64> {
        let mut remaining = share * self.latencies.iter().map(|(_, count)| count).sum::<f64>();
        self.latencies.iter().find_map(|(bound, count)| {
            remaining -= count;
            (remaining <= 0.0).then_some(*bound)
        })
    }
}
