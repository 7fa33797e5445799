//! Decides which tests run at the same time.
//!
//! A Compose scenario runs three nodes and two Docker engines. Several at once starve a small
//! machine until clusters lose their quorum, so they run one at a time, beside the other tests.
//! Each scenario waits on an additional thread, so it keeps no other test from running.

use std::{
    sync::{Condvar, Mutex},
    thread::available_parallelism,
};

use libtest_mimic::Arguments;

use crate::Suite;

static COMPOSE_SCENARIOS: Queue = Queue::new();
static OTHER_TESTS: Queue = Queue::new();

/// Admits a limited number of tests, in the order of their arrival.
struct Queue {
    tickets: Mutex<Tickets>,
    changed: Condvar,
}

struct Tickets {
    /// The number of tests that have arrived.
    issued: usize,
    /// The number of tests that may have started.
    admitted: usize,
}

impl Queue {
    const fn new() -> Self {
        Self { tickets: Mutex::new(Tickets { issued: 0, admitted: 0 }), changed: Condvar::new() }
    }

    fn admit(&self, tests: usize) {
        self.tickets.lock().unwrap().admitted += tests;
        self.changed.notify_all();
    }
}

/// Admits the next test when dropped, also after a failure.
pub(crate) struct Turn(&'static Queue);

impl Drop for Turn {
    fn drop(&mut self) {
        self.0.admit(1);
    }
}

fn is_compose(suite: &Suite) -> bool {
    suite.name.starts_with("app::compose::")
}

/// Moves the Compose scenarios to the front, and adds a thread for each. `--test-threads` limits
/// the other tests. With one thread, all tests run one after the other.
pub(crate) fn arrange(suites: &mut [Suite], arguments: &mut Arguments) {
    let threads =
        arguments.test_threads.unwrap_or_else(|| available_parallelism().map_or(1, usize::from));
    COMPOSE_SCENARIOS.admit(1);
    OTHER_TESTS.admit(threads);
    suites.sort_by_key(|suite| !is_compose(suite));
    if threads > 1 {
        arguments.test_threads = Some(threads + suites.partition_point(is_compose));
    }
}

/// Waits until a test may run. Keep the result until the test ends.
pub(crate) fn wait_for_turn(suite: &Suite) -> Turn {
    let queue = if is_compose(suite) { &COMPOSE_SCENARIOS } else { &OTHER_TESTS };
    let mut tickets = queue.tickets.lock().unwrap();
    tickets.issued += 1;
    let ticket = tickets.issued;
    drop(queue.changed.wait_while(tickets, |tickets| tickets.admitted < ticket).unwrap());
    Turn(queue)
}
