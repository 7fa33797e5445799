//! What a write is charged for `REGEXP`.
//!
//! The contents of the cache differ between nodes, and the size of a compiled pattern differs between CPUs. So costs
//! are estimated from the syntax, and each request is charged as if it had a cache of its own that is empty at first.

use std::{cell::RefCell, collections::BTreeSet};

use regex_syntax::hir::{Class, Hir, HirKind, Look};
use twox_hash::XxHash3_128;

use crate::limits::cost;

/// The capacity of a request's imaginary cache: any eight patterns, as a connection of 0.3.0 had. The real cache is
/// larger, so uncharged compilations are rare.
const REQUEST_BYTES_MAX: u64 = 8 * ESTIMATE_BYTES_MAX;
/// The estimated size of a compiled pattern: a fixed part, and a part for each range of characters.
const FIXED_BYTES: u64 = 8 << 10;
const BYTES_PER_RANGE: u64 = 80;
/// Compiling is abandoned at about this size.
const ESTIMATE_BYTES_MAX: u64 = 8 << 20;
/// The cost of compiling, for each byte of the estimated size.
const COMPILE_UNITS: u64 = 48;
/// The cost of a call, and the least cost of searching one byte.
const CALL_UNITS: u64 = 512;
const SEARCH_UNITS: u64 = 12;
/// Most patterns run as an automaton, whose speed does not depend on the number of states.
const CHARGED_STATES_MAX: u64 = 24;

thread_local! {
    /// The patterns of the request whose statement this thread is running under a budget.
    static CURRENT: RefCell<Option<ChargedPatterns>> = const { RefCell::new(None) };
}

/// The patterns for whose compilation a request has been charged.
#[derive(Debug, Default)]
pub(crate) struct ChargedPatterns {
    hashes: BTreeSet<u128>,
    bytes: u64,
}

impl ChargedPatterns {
    /// Charges this thread's calls to the request, until [`Self::leave`].
    pub(crate) fn enter(self) {
        CURRENT.set(Some(self));
    }

    /// Stops charging, and returns the patterns for the request's next statement.
    pub(crate) fn leave() -> Self {
        CURRENT.take().unwrap_or_default()
    }

    /// Records a pattern, and returns whether it is new.
    fn insert(&mut self, hash: u128, bytes: u64) -> bool {
        if self.hashes.contains(&hash) {
            return false;
        }
        if self.bytes + bytes > REQUEST_BYTES_MAX {
            *self = Self::default();
        }
        self.bytes += bytes;
        self.hashes.insert(hash)
    }
}

/// The estimated costs of a pattern.
#[derive(Clone, Copy)]
pub(super) struct Estimate {
    hash: u128,
    compiled_bytes: u64,
    units_per_byte: u64,
    /// How much of a text a search can read.
    text_bytes_max: usize,
}

impl Estimate {
    pub(super) fn of(pattern: &[u8], syntax: &Hir) -> Self {
        let (ranges, states) = size(syntax);
        let bytes = FIXED_BYTES + BYTES_PER_RANGE * (ranges + pattern.len() as u64);
        let properties = syntax.properties();
        let is_anchored = properties.look_set_prefix().contains(Look::Start);
        Self {
            hash: XxHash3_128::oneshot(pattern),
            compiled_bytes: bytes.min(ESTIMATE_BYTES_MAX),
            units_per_byte: SEARCH_UNITS + states.min(CHARGED_STATES_MAX),
            text_bytes_max: properties.maximum_len().filter(|_| is_anchored).unwrap_or(usize::MAX),
        }
    }

    /// Charges for a compilation that has failed. Failures are not cached, so every node repeats them.
    pub(super) fn charge_failure(self) {
        let _ = cost::charge(self.compiled_bytes * COMPILE_UNITS);
    }

    /// Charges for a call; see [`cost::charge`].
    pub(super) fn charge_call(self, text: &[u8]) -> bool {
        CURRENT.with_borrow_mut(|patterns| {
            let Some(patterns) = patterns else { return true };
            let is_new = patterns.insert(self.hash, self.compiled_bytes);
            let compiling = if is_new { self.compiled_bytes * COMPILE_UNITS } else { 0 };
            let searching = text.len().min(self.text_bytes_max) as u64 * self.units_per_byte;
            cost::charge(CALL_UNITS + compiling + searching)
        })
    }
}

/// The number of character ranges, and of literals and classes, after repetitions are expanded. The parser limits the
/// depth of the recursion.
fn size(syntax: &Hir) -> (u64, u64) {
    let (ranges, states) = match syntax.kind() {
        HirKind::Empty | HirKind::Look(_) => (1, 1),
        HirKind::Literal(literal) => (literal.0.len() as u64, 1),
        HirKind::Class(Class::Unicode(class)) => (class.ranges().len() as u64, 1),
        HirKind::Class(Class::Bytes(class)) => (class.ranges().len() as u64, 1),
        HirKind::Capture(capture) => size(&capture.sub),
        HirKind::Repetition(repetition) => {
            let copies = u64::from(repetition.max.unwrap_or(repetition.min).max(1));
            let (ranges, states) = size(&repetition.sub);
            (ranges * copies, states * copies)
        }
        HirKind::Concat(parts) | HirKind::Alternation(parts) => {
            parts.iter().map(size).fold((0, 0), |sum, part| (sum.0 + part.0, sum.1 + part.1))
        }
    };
    (ranges.min(ESTIMATE_BYTES_MAX), states.min(ESTIMATE_BYTES_MAX))
}
