//! Keeps leadership from moving back and forth, because each transfer delays writes.

use std::{collections::BTreeMap, time::Duration};

use tokio::time::Instant;

/// The minimum time between two forced transfers. Short, because leadership may return to a node whose disk hangs
/// again a moment later.
const TRANSFER_PAUSE: Duration = Duration::from_secs(1);
/// The pause doubles with each transfer, up to this. Otherwise two nodes whose disks hang in turn would keep passing
/// leadership back and forth, and each election delays writes too.
const TRANSFER_PAUSE_MAX: Duration = Duration::from_secs(10);
/// If this much time has passed since the last pause ended, the next one is short again.
const TRANSFER_BACKOFF_RESET: Duration = Duration::from_secs(5);
/// How long a voter must be healthy before leadership is transferred to it.
const PROBATION: Duration = Duration::from_secs(10);
/// The probation after repeated transfers.
const PROBATION_MAX: Duration = Duration::from_secs(320);
/// After this long without a transfer, the probation is short again.
const PROBATION_RESET: Duration = Duration::from_secs(600);

/// The rate limit of forced transfers.
#[derive(Default)]
pub(super) struct TransferBackoff {
    last: Option<Instant>,
    /// The minimum time from the last transfer to the next.
    pause: Duration,
}

impl TransferBackoff {
    pub(super) fn is_due(&self, now: Instant) -> bool {
        self.last.is_none_or(|last| now >= last + self.pause)
    }

    /// Records a transfer.
    pub(super) fn record(&mut self, now: Instant) {
        let forgotten = |last| now >= last + self.pause + TRANSFER_BACKOFF_RESET;
        self.pause = if self.last.is_none_or(forgotten) {
            TRANSFER_PAUSE
        } else {
            (self.pause * 2).min(TRANSFER_PAUSE_MAX)
        };
        self.last = Some(now);
    }
}

/// Delays a transfer to a higher priority until that voter has been healthy in every probe for
/// [`PROBATION`], without a restart. The time doubles with each transfer that this node makes.
#[derive(Debug, Default)]
pub(super) struct Probation {
    /// Since when each voter has been healthy, by its process.
    healthy_since: BTreeMap<u64, Instant>,
    /// The time of the last transfer, and the probation that follows it.
    backoff: Option<(Instant, Duration)>,
}

impl Probation {
    /// Records the processes that a round of probes has found healthy.
    pub(super) fn observe(&mut self, processes: impl Iterator<Item = u64>, now: Instant) {
        let since = |process| (process, self.healthy_since.get(&process).copied().unwrap_or(now));
        self.healthy_since = processes.map(since).collect();
    }

    /// Returns whether this process has passed its probation, and if so, records a transfer.
    pub(super) fn admit(&mut self, process: u64, now: Instant) -> bool {
        let backoff = self.backoff.filter(|(last, _)| now < *last + PROBATION_RESET);
        let probation = backoff.map_or(PROBATION, |(_, probation)| probation);
        if self.healthy_since.get(&process).is_none_or(|since| now < *since + probation) {
            return false;
        }

        self.healthy_since.clear();
        self.backoff = Some((now, (probation * 2).min(PROBATION_MAX)));
        true
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The seconds at which leadership is transferred, if `process` says which process is preferred at each.
    fn transfers(until: u64, process: impl Fn(u64) -> Option<u64>) -> Vec<u64> {
        let mut probation = Probation::default();
        let begin = Instant::now();
        let is_due = |second: &u64| {
            let now = begin + Duration::from_secs(*second);
            probation.observe(process(*second).into_iter(), now);
            process(*second).is_some_and(|process| probation.admit(process, now))
        };
        (0..until).filter(is_due).collect()
    }

    #[test]
    fn a_failed_probe_or_a_restart_begins_the_probation_again() {
        assert_eq!(transfers(20, |at| (at != 5).then_some(1)), [16]);
        assert_eq!(transfers(100, |at| Some(at / 8)), Vec::<u64>::new());
    }

    #[test]
    fn repeated_transfers_back_off_until_a_quiet_period() {
        assert_eq!(transfers(1000, |_| Some(1)), [10, 31, 72, 153, 314, 635, 956]);
        assert_eq!(transfers(720, |at| (!(40..700).contains(&at)).then_some(1)), [10, 31, 710]);
    }

    /// The times, in seconds, at which a node that always wants to transfer leadership does so.
    fn handovers(handovers: &mut TransferBackoff, begin: Instant, until: u64) -> Vec<u64> {
        let due = (0..until).filter(|second| {
            let now = begin + Duration::from_secs(*second);
            let is_due = handovers.is_due(now);
            if is_due {
                handovers.record(now);
            }
            is_due
        });
        due.collect()
    }

    #[test]
    fn leadership_transfers_back_off_until_a_quiet_period() {
        let (mut history, begin) = (TransferBackoff::default(), Instant::now());
        assert_eq!(handovers(&mut history, begin, 40), [0, 1, 3, 7, 15, 25, 35]);
        let later = begin + Duration::from_secs(35) + TRANSFER_PAUSE_MAX + TRANSFER_BACKOFF_RESET;
        assert_eq!(handovers(&mut history, later, 4), [0, 1, 3]);
    }

    #[test]
    fn a_node_that_regains_leadership_transfers_it_again_at_once() {
        let (mut history, begin) = (TransferBackoff::default(), Instant::now());
        for second in (0..100).step_by(7) {
            let now = begin + Duration::from_secs(second);
            assert!(history.is_due(now), "after {second} s");
            history.record(now);
        }
    }
}
