//! Makes simulations repeatable.

use std::sync::Mutex;

use rq_sync::lock;

use crate::{Clock, Entropy};

/// A wall clock that follows the simulated time, from this instant on.
#[derive(Debug)]
pub(crate) struct SteadyClock(pub(crate) tokio::time::Instant);

impl Clock for SteadyClock {
    fn now_ms(&self) -> i64 {
        1_700_000_000_000 + i64::try_from(self.0.elapsed().as_millis()).unwrap()
    }
}

/// Randomness and time from one seed, for simulations.
#[derive(Debug)]
pub(crate) struct Seeded {
    state: Mutex<u64>,
    start_ms: i64,
}

impl Seeded {
    /// Creates a deterministic source from `seed`. The clock starts at `start_ms` and advances slightly on each read.
    pub(crate) fn new(seed: u64, start_ms: i64) -> Self {
        Self { state: Mutex::new(seed), start_ms }
    }

    /// The next number (`SplitMix64`, Steele et al. 2014).
    pub(crate) fn next(&self) -> u64 {
        let mut state = lock(&self.state);
        *state = state.wrapping_add(0x9E37_79B9_7F4A_7C15);
        let mut mixed = *state;
        mixed = (mixed ^ (mixed >> 30)).wrapping_mul(0xBF58_476D_1CE4_E5B9);
        mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94D0_49BB_1331_11EB);
        mixed ^ (mixed >> 31)
    }
}

impl Entropy for Seeded {
    fn fill(&self, buffer: &mut [u8]) {
        for chunk in buffer.chunks_mut(8) {
            let bytes = self.next().to_le_bytes();
            chunk.copy_from_slice(&bytes[..chunk.len()]);
        }
    }
}

impl Clock for Seeded {
    fn now_ms(&self) -> i64 {
        // The clock jumps forward and backward, as a real one does when it is corrected.
        let wobble = i64::try_from(self.next() % 7_200_000).unwrap_or_default();
        self.start_ms + wobble
    }
}
