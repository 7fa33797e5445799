//! Chooses the size of each write of a job, so that other writes wait only briefly.

use std::time::Duration;

/// The default of `--batch-time`.
pub const DEFAULT_BATCH_TIME: Duration = Duration::from_millis(50);

const FIRST_ROWS: u32 = 10;
/// A batch is at most this many times as large as the previous one.
const GROWTH_MAX: u128 = 4;
/// For how many batches the time of a single row is remembered.
const PROOF_BATCHES: u32 = 200;
/// The intended maximum size of a batch's keys.
const KEY_BYTES_MAX: u128 = 1 << 20;

/// Adapts the number of rows in a batch, or of pages in a step of a shrink, to a target time.
#[derive(Clone, Copy, Debug)]
pub struct BatchSize {
    /// The size of the next batch.
    pub rows: u32,
    rows_max: u32,
    target: Duration,
    /// The time that even one row takes, while that exceeds the target.
    unavoidable: Option<Duration>,
    /// The number of batches since the last one that had one row.
    age: u32,
}

/// What a committed batch has cost.
#[derive(Clone, Copy, Debug)]
pub struct BatchCost {
    /// The size of the batch.
    pub rows: u64,
    /// The size of the keys or values that were sent.
    pub key_bytes: usize,
    /// The time for which the node ran the batch. The network and the wait for other writes do not
    /// count, because fewer rows would not shorten them.
    pub run_time: Duration,
}

impl BatchCost {
    /// The default of `--pause`.
    pub fn pause(self) -> Duration {
        self.run_time / 2
    }
}

impl BatchSize {
    /// Starts with a small batch.
    pub fn new(rows_max: u32, target: Duration) -> Self {
        Self { rows: FIRST_ROWS.min(rows_max), rows_max, target, unavoidable: None, age: 0 }
    }

    /// The size that follows a committed batch.
    #[must_use]
    pub fn after(self, cost: BatchCost) -> Self {
        // Only a batch of one row proves that the target cannot be met, as when every batch repeats
        // a slow subquery. The job then aims at twice that time, so that it still ends.
        let unavoidable = if cost.rows == 1 {
            Some(cost.run_time)
        } else {
            self.unavoidable.map(|time| time.min(cost.run_time))
        };
        // The costs may change, so that proof expires.
        let age = if cost.rows == 1 { 0 } else { self.age.saturating_add(1) };
        let unavoidable = unavoidable.filter(|time| *time > self.target && age < PROOF_BATCHES);
        let target = unavoidable.map_or(self.target, |time| time * 2);

        let rows = u128::from(cost.rows);
        let mut by_time = rows * target.as_nanos() / cost.run_time.as_nanos().max(1);
        if cost.run_time < target {
            // Rounding down must not keep a small batch from growing.
            by_time = by_time.max(rows + 1);
        }
        let by_size = rows * KEY_BYTES_MAX / cost.key_bytes.max(1) as u128;
        let next = by_time.min(by_size).min(rows * GROWTH_MAX);
        let rows = u32::try_from(next).unwrap_or(u32::MAX).clamp(1, self.rows_max);
        Self { rows, unavoidable, age, ..self }
    }

    /// Halves the maximum after a batch has exceeded a limit of the node. Returns `false` if the
    /// batch had only one row.
    pub fn shrink(&mut self) -> bool {
        if self.rows == 1 {
            return false;
        }
        self.rows /= 2;
        self.rows_max = self.rows;
        true
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const TARGET: Duration = Duration::from_millis(50);
    const ROWS_MAX: u32 = 20_000;

    /// The costs of a statement on a node.
    #[derive(Clone, Copy, Debug)]
    struct Workload {
        per_batch: Duration,
        per_row: Duration,
    }

    impl Workload {
        fn random(random: &mut fastrand::Rng) -> Self {
            let mut time = |exponent_max| {
                Duration::from_nanos(random.u64(100..1000) * 10_u64.pow(random.u32(..exponent_max)))
            };
            Self { per_batch: time(8), per_row: time(7) }
        }

        fn cost(self, rows: u32) -> BatchCost {
            let run_time = self.per_batch + self.per_row * rows;
            BatchCost { rows: rows.into(), key_bytes: 0, run_time }
        }
    }

    #[test]
    fn the_size_settles_at_the_first_limit() {
        for (batch_ms, row_us, key_bytes, expected) in [
            (0, 10, 8, 5000..=5000),
            (0, 1, 8, 20_000..=20_000),
            (0, 1, 1024, 1024..=1024),
            (0, 25_000, 8, 2..=2),
            (100, 10, 8, 9000..=11_000),
        ] {
            let per_batch = Duration::from_millis(batch_ms);
            let workload = Workload { per_batch, per_row: Duration::from_micros(row_us) };
            let mut size = BatchSize::new(ROWS_MAX, TARGET);
            for _ in 0..40 {
                let key_bytes = size.rows as usize * key_bytes;
                size = size.after(BatchCost { key_bytes, ..workload.cost(size.rows) });
            }
            assert!(expected.contains(&size.rows), "{} is not in {expected:?}", size.rows);
        }
    }

    /// Each case begins with other costs, and with stalls of the node that look like slow rows.
    #[test]
    fn batches_become_neither_long_nor_needlessly_small_after_any_past() {
        let seed = std::env::var("RQ_SEED").map_or(1, |seed| seed.parse().unwrap());
        let mut random = fastrand::Rng::with_seed(seed);
        for case in 0..1000 {
            let (past, workload) = (Workload::random(&mut random), Workload::random(&mut random));
            let mut size = BatchSize::new(ROWS_MAX, TARGET);
            for _ in 0..random.u32(..30) {
                let mut cost = past.cost(size.rows);
                if random.u32(..4) == 0 {
                    cost.run_time += Duration::from_millis(random.u64(..5000));
                }
                size = size.after(cost);
            }
            for _ in 0..1000 {
                size = size.after(workload.cost(size.rows));
            }
            let description = format!("seed {seed}, case {case}: {workload:?}, {size:?}");
            let one_row = workload.cost(1).run_time;
            let allowed = if one_row > TARGET { one_row * 2 } else { TARGET };
            let fitting = (1..ROWS_MAX).find(|rows| workload.cost(rows + 1).run_time > allowed);
            let mut largest = 0;
            for _ in 0..2 * PROOF_BATCHES {
                let cost = workload.cost(size.rows);
                assert!(cost.run_time <= allowed + workload.per_row, "too long: {description}");
                largest = largest.max(size.rows);
                size = size.after(cost);
            }
            assert!(largest >= fitting.unwrap_or(ROWS_MAX) / 2, "too small: {description}");
        }
    }
}
