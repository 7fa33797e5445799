//! Stores the measured round-trip time and clock skew of the other members.
//!
//! `control::probes` takes the samples. Timeouts that depend on the network read them here.

use std::{
    collections::{BTreeMap, VecDeque},
    sync::{
        Mutex,
        atomic::{AtomicU64, Ordering},
    },
    time::Duration,
};

use rq_sync::lock;

/// Samples kept per member. The round-trip time is their minimum, which ignores queueing and scheduling delays.
const SAMPLES_MAX: usize = 5;

/// The network latency and clock skew between this node and another member.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Latency {
    /// The shortest round-trip time among the recent samples.
    pub round_trip: Duration,
    /// How many milliseconds the member's clock is ahead of this node's; negative if it is behind. `None` if the member
    /// runs a version that does not report its clock.
    pub clock_skew_ms: Option<i64>,
}

/// One measurement of round-trip time and clock skew.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Sample {
    pub(crate) round_trip: Duration,
    pub(crate) clock_skew_ms: Option<i64>,
}

/// The recent samples of each member, by node ID.
#[derive(Debug, Default)]
pub(crate) struct Latencies {
    samples: Mutex<BTreeMap<String, VecDeque<Sample>>>,
    /// The largest round-trip time to a voter, in microseconds. Cached because every request reads it.
    voter_round_trip_us: AtomicU64,
}

impl Latencies {
    /// Adds a sample, and drops the member's oldest if there are too many.
    pub(crate) fn record(&self, node_id: &str, sample: Sample) {
        let mut all = lock(&self.samples);
        let samples = all.entry(node_id.to_owned()).or_default();
        if samples.len() == SAMPLES_MAX {
            samples.pop_front();
        }
        samples.push_back(sample);
    }

    /// Forgets the members for which `keep` returns false.
    pub(crate) fn retain(&self, keep: impl Fn(&str) -> bool) {
        lock(&self.samples).retain(|node_id, _| keep(node_id));
    }

    /// The latency of a member, if at least `samples_min` samples exist.
    pub(crate) fn of(&self, node_id: &str, samples_min: usize) -> Option<Latency> {
        let all = lock(&self.samples);
        let samples = all.get(node_id).filter(|samples| samples.len() >= samples_min)?;
        let round_trip = samples.iter().map(|sample| sample.round_trip).min()?;
        // A delayed sample misjudges the skew by up to half its delay, so use the newest one that was not delayed.
        let limit = round_trip * 2 + Duration::from_millis(20);
        let newest = samples.iter().rev().find(|sample| sample.round_trip <= limit)?;
        Some(Latency { round_trip, clock_skew_ms: newest.clock_skew_ms })
    }

    /// The largest round-trip time to a voter; zero until it is measured.
    pub(crate) fn voter_round_trip(&self) -> Duration {
        Duration::from_micros(self.voter_round_trip_us.load(Ordering::Relaxed))
    }

    /// Sets the value that [`Self::voter_round_trip`] returns.
    pub(crate) fn set_voter_round_trip(&self, round_trip: Duration) {
        let microseconds = u64::try_from(round_trip.as_micros()).unwrap_or(u64::MAX);
        self.voter_round_trip_us.store(microseconds, Ordering::Relaxed);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn delayed_samples_are_ignored_until_the_delay_persists() {
        let latencies = Latencies::default();
        let record = |ms, skew| {
            let round_trip = Duration::from_millis(ms);
            latencies.record("a", Sample { round_trip, clock_skew_ms: Some(skew) });
            let latency = latencies.of("a", 1).unwrap();
            (latency.round_trip.as_millis(), latency.clock_skew_ms.unwrap())
        };
        assert_eq!(record(10, 1), (10, 1));
        assert_eq!(latencies.of("a", 2), None);
        assert_eq!(record(12, 5000), (10, 5000), "a clock step shows at once");
        for _ in 0..3 {
            assert_eq!(record(900, 7), (10, 5000));
        }
        assert_eq!(record(900, 7), (12, 5000));
        assert_eq!(record(900, 7), (900, 7));
        latencies.retain(|node_id| node_id != "a");
        assert_eq!(latencies.of("a", 1), None);
    }
}
