//! A seeded pseudorandom number generator that gives the same sequence on every machine.
//!
//! It is not cryptographically secure.

use std::env;

/// A `SplitMix64` generator.
#[derive(Clone, Debug)]
pub struct Random {
    state: u64,
}

impl Random {
    /// A generator with this seed.
    pub fn new(seed: u64) -> Self {
        Self { state: seed }
    }

    /// Creates a generator seeded by `RQ_SEED`, or by `default` if that is not set. Also returns the seed, for the
    /// caller to print.
    pub fn from_environment(default: u64) -> (Self, u64) {
        let seed = env::var("RQ_SEED").map_or(default, |text| {
            text.parse().unwrap_or_else(|_| panic!("RQ_SEED is not a number: {text}"))
        });
        (Self::new(seed), seed)
    }

    /// The next 64 bits.
    pub fn number(&mut self) -> u64 {
        self.state = self.state.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mut mixed = self.state;
        mixed = (mixed ^ (mixed >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        mixed ^ (mixed >> 31)
    }

    /// A number below `bound`, which must not be 0.
    pub fn below(&mut self, bound: u64) -> u64 {
        assert!(bound > 0, "a bound of 0 leaves no number");
        self.number() % bound
    }

    /// An index into something of this length, which must not be 0.
    pub fn index(&mut self, length: usize) -> usize {
        usize::try_from(self.below(length as u64)).expect("below a usize")
    }

    /// Picks a random element.
    pub fn pick<'a, T>(&mut self, choices: &'a [T]) -> &'a T {
        &choices[self.index(choices.len())]
    }

    /// Random bytes.
    pub fn bytes(&mut self, length: usize) -> Vec<u8> {
        (0..length).map(|_| self.number().to_le_bytes()[0]).collect()
    }

    /// Random text that compresses no better than Base64, and needs no escaping in SQL or JSON. Long texts repeat after
    /// a distance that is too large for the compressor of a node.
    pub fn text(&mut self, length: usize) -> String {
        const ALPHABET: &[u8] = b"ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";
        const PERIOD: usize = 4 << 20;
        let period: String =
            (0..length.min(PERIOD)).map(|_| char::from(*self.pick(ALPHABET))).collect();
        let mut text = period.repeat(length.div_ceil(PERIOD));
        text.truncate(length);
        text
    }
}
