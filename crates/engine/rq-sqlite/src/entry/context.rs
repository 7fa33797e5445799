//! Provides the clock and the randomness that SQL on the writer sees, both taken from the entry.
//!
//! Each writer connection has one [`EntryContext`]. Its VFS reads the current time from it, `random()` and
//! `randomblob()` draw from it, `total_changes()` counts from it. Everything in it derives from the entry being applied
//! and the number of the request, never from this node; so two nodes that apply the same entry see the same values. It
//! must never read a real clock.
//!
//! The generator is `ChaCha` with 20 rounds (RFC 8439's block function), which is also what SQLite itself uses:
//! `random()` stays as hard to predict as the entry's seed, and only integer arithmetic on 32-bit words is used, so it
//! is the same on every CPU.

use std::{
    fmt,
    sync::{
        Arc, Mutex,
        atomic::{AtomicI64, Ordering},
    },
};

use rq_sync::lock;

use crate::prng;

/// The size in bytes of one block of the generator.
const BLOCK: usize = 64;

/// The position of the key in the state.
const KEY_WORDS: std::ops::Range<usize> = 4..12;

/// Fills the rest of the key after seed and request number, so that no other use of the seed yields the same stream.
const DOMAIN: [u32; 2] = [u32::from_le_bytes(*b"rq:r"), u32::from_le_bytes(*b"and1")];

/// The clock and randomness of one writer connection.
pub(crate) struct EntryContext {
    /// The entry's clock, in milliseconds since 1970. Relaxed ordering is enough: SQLite reads it on the thread that
    /// runs the statement, which is the one that set it.
    clock_ms: AtomicI64,
    /// The connection's `sqlite3_total_changes64` when the request began.
    total_changes_before: AtomicI64,
    generator: Mutex<Generator>,
}

impl EntryContext {
    /// Starts at 1970 with a zero seed, until the first entry begins.
    pub(crate) fn new() -> Arc<Self> {
        Arc::new(Self {
            clock_ms: AtomicI64::new(0),
            total_changes_before: AtomicI64::new(0),
            generator: Mutex::new(Generator::new([0; 16], 0)),
        })
    }

    /// Sets the clock and the seed of an entry. Its requests then begin with
    /// [`begin_request`](crate::functions::begin_request).
    pub(crate) fn begin_entry(&self, clock_ms: i64, seed: [u8; 16]) {
        self.clock_ms.store(clock_ms, Ordering::Relaxed);
        *self.generator() = Generator::new(seed, 0);
    }

    /// Restarts the randomness for request `number` of the entry. Running the request again after another call draws
    /// the same numbers.
    pub(crate) fn begin_request(&self, number: u64, total_changes: i64) {
        self.total_changes_before.store(total_changes, Ordering::Relaxed);
        let mut generator = self.generator();
        let seed = generator.seed;
        *generator = Generator::new(seed, number);
    }

    /// Sets the connection's total change count from which `total_changes()` counts.
    pub(crate) fn count_changes_from(&self, total_changes: i64) {
        self.total_changes_before.store(total_changes, Ordering::Relaxed);
    }

    /// The entry's clock in milliseconds since 1970.
    pub(crate) fn clock_ms(&self) -> i64 {
        self.clock_ms.load(Ordering::Relaxed)
    }

    /// The connection's total change count when the request started.
    pub(crate) fn total_changes_before(&self) -> i64 {
        self.total_changes_before.load(Ordering::Relaxed)
    }

    /// The key for SQLite's internal random numbers. Cheap; does not advance the request's generator.
    pub(crate) fn engine_key(&self) -> u64 {
        let generator = self.generator();
        let words = generator.state[KEY_WORDS].iter();
        words.fold(0, |sum, word| prng::mix(sum ^ u64::from(*word)))
    }

    /// Fills `bytes` from the request's generator.
    pub(crate) fn fill(&self, bytes: &mut [u8]) {
        self.generator().fill(bytes);
    }

    /// Locks the generator.
    fn generator(&self) -> std::sync::MutexGuard<'_, Generator> {
        lock(&self.generator)
    }
}

impl fmt::Debug for EntryContext {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("EntryContext").field("clock_ms", &self.clock_ms()).finish_non_exhaustive()
    }
}

/// The `ChaCha20` key stream of one request.
struct Generator {
    seed: [u8; 16],
    state: [u32; 16],
    block: [u8; BLOCK],
    used: usize,
}

impl Generator {
    /// Creates the generator without computing a block, because most requests need no random numbers.
    fn new(seed: [u8; 16], request: u64) -> Self {
        let mut key = [0; 8];
        for (word, bytes) in key.iter_mut().zip(seed.as_chunks::<4>().0) {
            *word = u32::from_le_bytes(*bytes);
        }
        let [a, b, c, d, e, f, g, h] = request.to_le_bytes();
        key[4] = u32::from_le_bytes([a, b, c, d]);
        key[5] = u32::from_le_bytes([e, f, g, h]);
        key[6] = DOMAIN[0];
        key[7] = DOMAIN[1];
        Self { seed, state: initial_state(key), block: [0; BLOCK], used: BLOCK }
    }

    fn fill(&mut self, mut bytes: &mut [u8]) {
        while !bytes.is_empty() {
            if self.used == BLOCK {
                self.block = block(&self.state);
                // The counter has two words, so a request would have to generate 2^70 bytes to wrap around.
                let (low, carried) = self.state[12].overflowing_add(1);
                self.state[12] = low;
                self.state[13] = self.state[13].wrapping_add(u32::from(carried));
                self.used = 0;
            }
            let count = bytes.len().min(BLOCK - self.used);
            let (now, rest) = bytes.split_at_mut(count);
            now.copy_from_slice(&self.block[self.used..self.used + count]);
            self.used += count;
            bytes = rest;
        }
    }
}

/// The constants of `ChaCha`, the key, a zero counter and a zero nonce.
fn initial_state(key: [u32; 8]) -> [u32; 16] {
    let mut state = [0; 16];
    state[..4].copy_from_slice(&[0x6170_7865, 0x3320_646e, 0x7962_2d32, 0x6b20_6574]);
    state[KEY_WORDS].copy_from_slice(&key);
    state
}

/// One block of the key stream.
fn block(state: &[u32; 16]) -> [u8; BLOCK] {
    let mut mixed = *state;
    for _ in 0..10 {
        quarter_round(&mut mixed, 0, 4, 8, 12);
        quarter_round(&mut mixed, 1, 5, 9, 13);
        quarter_round(&mut mixed, 2, 6, 10, 14);
        quarter_round(&mut mixed, 3, 7, 11, 15);
        quarter_round(&mut mixed, 0, 5, 10, 15);
        quarter_round(&mut mixed, 1, 6, 11, 12);
        quarter_round(&mut mixed, 2, 7, 8, 13);
        quarter_round(&mut mixed, 3, 4, 9, 14);
    }
    let mut bytes = [0; BLOCK];
    for ((chunk, mixed), before) in bytes.as_chunks_mut::<4>().0.iter_mut().zip(mixed).zip(state) {
        *chunk = mixed.wrapping_add(*before).to_le_bytes();
    }
    bytes
}

fn quarter_round(state: &mut [u32; 16], a: usize, b: usize, c: usize, d: usize) {
    for (left, right) in [(16, 12), (8, 7)] {
        state[a] = state[a].wrapping_add(state[b]);
        state[d] = (state[d] ^ state[a]).rotate_left(left);
        state[c] = state[c].wrapping_add(state[d]);
        state[b] = (state[b] ^ state[c]).rotate_left(right);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn block_function_equals_the_published_vector() {
        let first = block(&initial_state([0; 8]));
        let expected = [
            0x76, 0xb8, 0xe0, 0xad, 0xa0, 0xf1, 0x3d, 0x90, 0x40, 0x5d, 0x6a, 0xe5, 0x53, 0x86,
            0xbd, 0x28, 0xbd, 0xd2, 0x19, 0xb8, 0xa0, 0x8d, 0xed, 0x1a, 0xa8, 0x36, 0xef, 0xcc,
            0x8b, 0x77, 0x0d, 0xc7, 0xda, 0x41, 0x59, 0x7c, 0x51, 0x57, 0x48, 0x8d, 0x77, 0x24,
            0xe0, 0x3f, 0xb8, 0xd8, 0x4a, 0x37, 0x6a, 0x43, 0xb8, 0xf4, 0x15, 0x18, 0xa1, 0x1c,
            0xc3, 0x87, 0xb6, 0x69, 0xb2, 0xee, 0x65, 0x86,
        ];
        assert_eq!(first, expected);
    }

    fn draw(entry_context: &EntryContext, count: usize) -> Vec<u8> {
        let mut bytes = vec![0; count];
        entry_context.fill(&mut bytes);
        bytes
    }

    #[test]
    fn the_random_stream_does_not_depend_on_read_sizes() {
        let (left, right) = (EntryContext::new(), EntryContext::new());
        for entry_context in [&left, &right] {
            entry_context.begin_entry(7, [9; 16]);
            entry_context.begin_request(3, 0);
        }
        let whole = draw(&left, 300);
        let chunks: Vec<u8> = [1, 62, 2, 64, 171].iter().flat_map(|n| draw(&right, *n)).collect();
        assert_eq!(whole, chunks);
    }

    #[test]
    fn the_random_stream_depends_only_on_seed_and_request() {
        let entry_context = EntryContext::new();
        entry_context.begin_entry(0, [1; 16]);
        entry_context.begin_request(0, 0);
        let first = draw(&entry_context, 32);
        entry_context.begin_request(1, 0);
        assert_ne!(first, draw(&entry_context, 32));
        entry_context.begin_request(0, 0);
        assert_eq!(first, draw(&entry_context, 32));
        entry_context.begin_entry(0, [2; 16]);
        entry_context.begin_request(0, 0);
        assert_ne!(first, draw(&entry_context, 32));
    }
}
