//! Chooses the delay before a retry, and how long a job waits.

use std::time::{Duration, Instant};

use rq_terminal::failure::{Exit, Failure};

/// The default of `--max-lag`.
pub(crate) const DEFAULT_LAG_MAX: Duration = Duration::from_secs(1);
/// How long a job waits for a cluster that is unavailable.
pub(crate) const FAILOVER_TIMEOUT: Duration = Duration::from_secs(60);

const FAILOVER_POLL_INTERVAL: Duration = Duration::from_millis(250);
const RETRY_DELAY_MAX: Duration = Duration::from_secs(300);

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
