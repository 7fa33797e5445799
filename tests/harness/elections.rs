//! The election timeout of the nodes that the harness starts.
//!
//! With the default of `rqd`, a stall of the test machine can cost a leader its lease, and so fail any test. Nodes
//! therefore get a longer timeout, as their first flag. The last occurrence of a flag wins, so a test can override it.

use std::sync::atomic::{AtomicBool, Ordering};

/// The default in tests.
pub const LONG_ELECTION_TIMEOUT: &str = "-raft-election-timeout=3s";

/// The default of `rqd`. For tests of that default, and for those whose short faults must cause elections.
pub const SHORT_ELECTION_TIMEOUT: &str = "-raft-election-timeout=1s";

static USES_PROGRAM_DEFAULT: AtomicBool = AtomicBool::new(false);

/// Leaves the timeout of all later nodes at their program's default, as benchmarks must.
pub fn use_default_election_timeout() {
    USES_PROGRAM_DEFAULT.store(true, Ordering::Relaxed);
}

/// The flag that precedes a test's own flags.
pub(crate) fn timeout_flag() -> Option<&'static str> {
    (!USES_PROGRAM_DEFAULT.load(Ordering::Relaxed)).then_some(LONG_ELECTION_TIMEOUT)
}
