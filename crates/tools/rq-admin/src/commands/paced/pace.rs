//! Chooses the size of each batch, and the delay before a retry.

use std::time::{Duration, Instant};

use rq_terminal::failure::{Exit, Failure};

/// The default of `--batch-time`.
pub(crate) const DEFAULT_BATCH_TIME: Duration = Duration::from_millis(50);
/// The default of `--max-lag`.
pub(crate) const DEFAULT_LAG_MAX: Duration = Duration::from_secs(1);
/// How long a job waits for a cluster that is unavailable.
pub(crate) const FAILOVER_TIMEOUT: Duration = Duration::from_secs(60);

const FIRST_ROWS: u32 = 10;
/// A batch is at most this many times as large as the previous one.
const GROWTH_MAX: u128 = 4;
/// The intended maximum size of a batch's keys.
const KEY_BYTES_MAX: u128 = 1 << 20;

const FAILOVER_POLL_INTERVAL: Duration = Duration::from_millis(250);
const RETRY_DELAY_MAX: Duration = Duration::from_secs(300);

/// Adapts the number of rows in a batch, or of pages in a step of a shrink, to a target time.
pub(crate) struct BatchSize {
    pub(crate) rows: u32,
    rows_max: u32,
    target: Duration,
    /// The time of the fastest batch, as an estimate of the cost that fewer rows would not lower.
    shortest: Duration,
}

impl BatchSize {
    pub(crate) fn new(rows_max: u32, target: Duration) -> Self {
        Self { rows: FIRST_ROWS.min(rows_max), rows_max, target, shortest: Duration::MAX }
    }

    /// Learns from a committed batch.
    pub(crate) fn record(&mut self, rows: usize, key_bytes: usize, elapsed: Duration) {
        self.shortest = self.shortest.min(elapsed);
        // Over a slow network, even one row misses the target. Batches must not shrink to that.
        let target = self.target.max(self.shortest * 2);
        let rows = rows as u128;
        let by_time = rows * target.as_micros() / elapsed.as_micros().max(1);
        let by_size = rows * KEY_BYTES_MAX / key_bytes.max(1) as u128;
        let next = by_time.min(by_size).min(rows * GROWTH_MAX);
        self.rows = u32::try_from(next).unwrap_or(u32::MAX).clamp(1, self.rows_max);
    }

    /// Halves the maximum after a batch has exceeded a limit of the node. Returns `false` if the
    /// batch had only one row.
    pub(crate) fn shrink(&mut self) -> bool {
        if self.rows == 1 {
            return false;
        }
        self.rows /= 2;
        self.rows_max = self.rows;
        true
    }
}

/// Counts consecutive failures.
pub(crate) struct Retries {
    /// How long failures are retried quickly, before those of `--retries` begin.
    grace: Duration,
    allowed: u32,
    used: u32,
    failing_since: Option<Instant>,
}

impl Retries {
    pub(crate) fn new(grace: Duration, allowed: u32) -> Self {
        Self { grace, allowed, used: 0, failing_since: None }
    }

    pub(crate) fn reset(&mut self) {
        *self = Self::new(self.grace, self.allowed);
    }

    /// The delay before the next attempt; `None` if the failure is final.
    pub(crate) fn delay_after(&mut self, failure: &Failure) -> Option<Duration> {
        if !matches!(
            failure.exit,
            Exit::Failed
                | Exit::Unreachable
                | Exit::NotReady
                | Exit::OutcomeUnknown
                | Exit::TimedOut
        ) {
            return None;
        }
        if self.failing_since.get_or_insert_with(Instant::now).elapsed() < self.grace {
            return Some(FAILOVER_POLL_INTERVAL);
        }
        let delay = Duration::from_secs(2_u64.saturating_pow(self.used)).min(RETRY_DELAY_MAX);
        self.used += 1;
        (self.used <= self.allowed).then_some(delay)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_size_settles_at_the_first_limit() {
        for (latency_ms, row_us, key_bytes, expected) in [
            (0, 10, 8, 5000..=5000),
            (0, 1, 8, 20_000..=20_000),
            (0, 1, 1024, 1024..=1024),
            (100, 10, 8, 9000..=11_000),
        ] {
            let mut size = BatchSize::new(20_000, Duration::from_millis(50));
            for _ in 0..30 {
                let elapsed =
                    Duration::from_millis(latency_ms) + Duration::from_micros(row_us) * size.rows;
                size.record(size.rows as usize, size.rows as usize * key_bytes, elapsed);
            }
            assert!(expected.contains(&size.rows), "{} is not in {expected:?}", size.rows);
        }
    }
}
