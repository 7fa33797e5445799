//! Real threads on the paused clock, for tests in which the applier, the flusher or a reader must block.

use std::{cell::Cell, thread, time::Duration};

use crate::{Environment, testing::simulator::node::simulated};

/// The real time that the threads get between two steps of the clock.
const PAUSE: Duration = Duration::from_millis(1);
const STEP: Duration = Duration::from_millis(3);

thread_local! {
    static USES_THREADS: Cell<bool> = const { Cell::new(false) };
}

/// Gives the nodes of this test threads, and advances the clock in small steps instead of jumping to the next timer.
/// A stall of the machine stops the clock too, and so causes no timeout or election.
pub(crate) fn use_threads() {
    USES_THREADS.set(true);
    tokio::spawn(async {
        // A paused clock does not advance automatically while a blocking task runs.
        while tokio::task::spawn_blocking(|| thread::sleep(PAUSE)).await.is_ok() {
            tokio::time::advance(STEP).await;
        }
    });
}

/// The simulation, or the machine's own environment after [`use_threads`].
pub(crate) fn environment(seed: u64) -> Environment {
    if USES_THREADS.get() { Environment::real() } else { simulated(seed) }
}
