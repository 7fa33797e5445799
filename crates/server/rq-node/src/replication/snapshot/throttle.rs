//! Limits the bytes per second that all transfers together may send.

use std::{sync::Mutex, time::Duration};

use rq_sync::lock;
use tokio::time::Instant;

/// Unused bandwidth accumulates for at most this long.
const BURST: Duration = Duration::from_millis(100);

/// A rate limiter shared by all transfers.
#[derive(Debug)]
pub(super) struct Throttle {
    bytes_per_second: u64,
    /// When everything admitted so far will have been sent at the permitted rate.
    free_at: Mutex<Option<Instant>>,
}

impl Throttle {
    /// Creates a limiter; a rate of 0 means unlimited.
    pub(super) fn new(bytes_per_second: u64) -> Self {
        Self { bytes_per_second, free_at: Mutex::default() }
    }

    /// Waits until this many bytes may be sent.
    pub(super) async fn admit(&self, bytes: usize) {
        if self.bytes_per_second == 0 {
            return;
        }
        let nanoseconds = (bytes as u128 * 1_000_000_000) / u128::from(self.bytes_per_second);
        let takes = Duration::from_nanos(u64::try_from(nanoseconds).unwrap_or(u64::MAX));
        let begin = {
            let mut free_at = lock(&self.free_at);
            let now = Instant::now();
            let earliest = now.checked_sub(BURST).unwrap_or(now);
            let begin = free_at.map_or(earliest, |at| at.max(earliest));
            *free_at = Some(begin + takes);
            begin
        };
        tokio::time::sleep_until(begin).await;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn concurrent_transfers_share_the_bandwidth_limit() {
        let throttle = Throttle::new(1_000_000);
        let began = Instant::now();
        for _ in 0..10 {
            tokio::join!(throttle.admit(500_000), throttle.admit(500_000));
        }
        let took = began.elapsed();
        assert!((9.0..10.1).contains(&took.as_secs_f64()), "{took:?}");
        let unlimited = Throttle::new(0);
        unlimited.admit(usize::MAX).await;
        assert_eq!(began.elapsed(), took);
    }
}
