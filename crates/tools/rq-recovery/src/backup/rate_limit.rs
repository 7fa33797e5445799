//! Limits the average rate of a transfer.

use std::time::{Duration, Instant};

/// How much unused time a transfer may make up for, as after waiting for a part to be uploaded.
const CREDIT_MAX: Duration = Duration::from_secs(1);

/// Delays the chunks of a transfer.
pub(crate) struct RateLimit {
    bytes_per_second: u64,
    /// The time at which the admitted bytes are within the limit.
    admitted_until: Instant,
}

impl RateLimit {
    pub(crate) fn new(bytes_per_second: u64) -> Self {
        Self { bytes_per_second, admitted_until: Instant::now() }
    }

    /// Waits until this many more bytes may be sent.
    pub(crate) async fn admit(&mut self, bytes: u64) {
        let delay = self.delay(bytes, Instant::now());
        if !delay.is_zero() {
            tokio::time::sleep(delay).await;
        }
    }

    fn delay(&mut self, bytes: u64, now: Instant) -> Duration {
        self.admitted_until += now.duration_since(self.admitted_until).saturating_sub(CREDIT_MAX);
        self.admitted_until += Duration::from_secs_f64(bytes as f64 / self.bytes_per_second as f64);
        self.admitted_until.duration_since(now)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_stall_earns_only_a_second() {
        let mut limit = RateLimit::new(100);
        let start = limit.admitted_until;
        for (second, bytes, delay) in [(0, 200, 2), (2, 100, 1), (60, 100, 0), (60, 300, 3)] {
            assert_eq!(
                limit.delay(bytes, start + Duration::from_secs(second)),
                Duration::from_secs(delay)
            );
        }
    }
}
