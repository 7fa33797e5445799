//! Keeps the Compose scenarios apart.
//!
//! Each of them runs three nodes and two Docker engines. Several at once starve a small machine until clusters lose
//! their quorum, so they run one at a time, beside the other tests.

use std::sync::{Mutex, MutexGuard, PoisonError};

use crate::Suite;

static COMPOSE: Mutex<()> = Mutex::new(());

fn is_compose(suite: &Suite) -> bool {
    suite.name.starts_with("app::compose::")
}

/// Distributes the Compose scenarios evenly among the other tests, so that few threads wait for their turn.
pub(crate) fn interleave(suites: impl Iterator<Item = Suite>) -> Vec<Suite> {
    let (scenarios, others): (Vec<_>, Vec<_>) = suites.partition(is_compose);
    let distance = others.len() / scenarios.len().max(1);
    let mut others = others.into_iter();
    let mut ordered = Vec::new();
    for scenario in scenarios {
        ordered.push(scenario);
        ordered.extend(others.by_ref().take(distance));
    }
    ordered.extend(others);
    ordered
}

/// Waits until a test may run. Keep the result until the test ends.
pub(crate) fn wait_for_turn(suite: &Suite) -> Option<MutexGuard<'static, ()>> {
    // A failed scenario must not fail the next one.
    is_compose(suite).then(|| COMPOSE.lock().unwrap_or_else(PoisonError::into_inner))
}
