//! Latency histograms.

use std::{
    sync::atomic::{AtomicU64, Ordering},
    time::Duration,
};

/// The upper bounds of the buckets in microseconds.
const BUCKET_BOUNDS_US: [u64; 15] = [
    250, 500, 1_000, 2_500, 5_000, 10_000, 25_000, 50_000, 100_000, 250_000, 500_000, 1_000_000,
    2_500_000, 5_000_000, 10_000_000,
];

/// A histogram of durations.
#[derive(Debug, Default)]
pub struct Histogram {
    /// The count of each bucket. The last bucket counts durations above the highest bound.
    counts: [AtomicU64; BUCKET_BOUNDS_US.len() + 1],
    sum_us: AtomicU64,
}

/// A snapshot of a histogram.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Times {
    /// The upper bounds of the buckets in seconds, each with its cumulative count.
    pub buckets: Vec<(f64, u64)>,
    /// The number of observations.
    pub count: u64,
    /// The sum of all durations, in seconds.
    pub sum: f64,
}

impl Histogram {
    /// Records a duration.
    pub fn observe(&self, time: Duration) {
        let time = u64::try_from(time.as_micros()).unwrap_or(u64::MAX);
        let bucket = BUCKET_BOUNDS_US.partition_point(|end| *end < time);
        self.counts[bucket].fetch_add(1, Ordering::Relaxed);
        self.sum_us.fetch_add(time, Ordering::Relaxed);
    }

    /// Returns a snapshot of the counts.
    pub fn read(&self) -> Times {
        let seconds = |us| Duration::from_micros(us).as_secs_f64();
        let mut times =
            Times { sum: seconds(self.sum_us.load(Ordering::Relaxed)), ..Times::default() };
        for (bucket, counted) in self.counts.iter().enumerate() {
            times.count += counted.load(Ordering::Relaxed);
            if let Some(end) = BUCKET_BOUNDS_US.get(bucket) {
                times.buckets.push((seconds(*end), times.count));
            }
        }
        times
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn times_fall_into_their_buckets() {
        let histogram = Histogram::default();
        for us in [0, 250, 251, 1_000_000, 60_000_000] {
            histogram.observe(Duration::from_micros(us));
        }
        let times = histogram.read();
        assert_eq!((times.count, times.sum), (5, 61.000_501));
        let upto = |end: f64| times.buckets.iter().find(|(bucket, _)| *bucket >= end).unwrap().1;
        assert_eq!(
            [upto(0.00025), upto(0.0005), upto(0.5), upto(1.0), upto(10.0)],
            [2, 3, 3, 4, 4]
        );
    }
}
