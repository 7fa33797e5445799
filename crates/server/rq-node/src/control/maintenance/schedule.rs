//! Decides when an automatic `VACUUM` or `PRAGMA optimize` is due.
//!
//! The schedule belongs to the cluster. Every node stores the leader's clock from the entry of the
//! last run ([`rq_sqlite::MaintenanceTimes`]), and snapshots carry that time. So neither a failover
//! nor a restart moves the next run, and the log needs no further entries.

use std::time::Duration;

use crate::base::environment::Clock;

/// A new leader postpones an overdue run by a tenth of the interval, but at most by this time.
/// Otherwise writes would pause again right after a failover, or during a rolling restart.
const SETTLING_TIME_MAX: Duration = Duration::from_secs(600);

/// The schedule of one kind of maintenance, as this node follows it.
pub(super) struct Schedule {
    /// Zero means never.
    interval: Duration,
    /// When this node first asked. The interval counts from then while the cluster has no time.
    first_check_ms: Option<i64>,
    /// When this node last began a run. A run that is refused has no entry.
    last_attempt_ms: Option<i64>,
}

impl Schedule {
    pub(super) fn new(interval: Duration) -> Self {
        Self { interval, first_check_ms: None, last_attempt_ms: None }
    }

    /// Whether a node that has been the leader for `tenure` must begin a run now. If so, the run
    /// counts as attempted. `last_run_ms` is the cluster's time of the last run.
    pub(super) fn take_due(
        &mut self,
        last_run_ms: Option<i64>,
        tenure: Duration,
        clock: &dyn Clock,
    ) -> bool {
        let interval = self.interval;
        if interval.is_zero() {
            return false;
        }
        let now_ms = clock.now_ms();
        let first_check_ms = *self.first_check_ms.get_or_insert(now_ms);
        // A time far in the future comes from a wrong clock, and must not suspend the schedule.
        let has_expired =
            |time_ms: i64| Duration::from_millis(now_ms.abs_diff(time_ms)) >= interval;
        let is_due = tenure >= (interval / 10).min(SETTLING_TIME_MAX)
            && has_expired(last_run_ms.unwrap_or(first_check_ms))
            && self.last_attempt_ms.is_none_or(has_expired);
        if is_due {
            self.last_attempt_ms = Some(now_ms);
        }
        is_due
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const HOUR: Duration = Duration::from_secs(3600);
    const HOUR_MS: i64 = 3_600_000;

    #[derive(Debug)]
    struct FixedClock(i64);

    impl Clock for FixedClock {
        fn now_ms(&self) -> i64 {
            self.0
        }
    }

    #[test]
    fn a_run_is_due_one_interval_after_the_last_one_of_any_leader() {
        for (interval, last_run_ms, tenure, expected) in [
            (HOUR, Some(1 - HOUR_MS), HOUR, false),
            (HOUR, Some(-HOUR_MS), HOUR, true),
            (HOUR, None, HOUR, false),
            (Duration::ZERO, Some(-HOUR_MS), HOUR, false),
            // The previous leader's clock was a little ahead, or far ahead.
            (HOUR, Some(5000), HOUR, false),
            (HOUR, Some(i64::MAX), HOUR, true),
            // A new leader settles first.
            (HOUR, Some(-HOUR_MS), HOUR / 11, false),
            (HOUR, Some(-HOUR_MS), HOUR / 10, true),
            (HOUR * 24, Some(-24 * HOUR_MS), SETTLING_TIME_MAX, true),
        ] {
            let is_due = Schedule::new(interval).take_due(last_run_ms, tenure, &FixedClock(0));
            assert_eq!(is_due, expected, "{interval:?}, {last_run_ms:?}, {tenure:?}");
        }
    }

    #[test]
    fn a_run_without_an_entry_is_repeated_only_after_an_interval() {
        let mut schedule = Schedule::new(HOUR);
        let results = [0, HOUR_MS, HOUR_MS + 500, 2 * HOUR_MS]
            .map(|now_ms| schedule.take_due(None, HOUR, &FixedClock(now_ms)));
        assert_eq!(results, [false, true, false, true]);
    }
}
