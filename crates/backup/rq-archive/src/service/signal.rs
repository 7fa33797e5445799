//! Lets threads wait for a condition on atomic variables without polling.

use std::{
    sync::{Condvar, Mutex, PoisonError},
    time::Duration,
};

use rq_sync::lock;

/// A condition variable for state that is kept in atomics.
#[derive(Debug, Default)]
pub(super) struct Signal {
    mutex: Mutex<()>,
    condvar: Condvar,
}

impl Signal {
    /// Wakes all waiters. Call it after changing the state.
    pub(super) fn notify(&self) {
        // Taking the lock keeps the change from falling between a waiter's check and its wait.
        let _guard = lock(&self.mutex);
        self.condvar.notify_all();
    }

    /// Waits until `condition` holds. Returns false if the timeout expires first.
    pub(super) fn wait_until(&self, timeout: Duration, condition: impl Fn() -> bool) -> bool {
        let waited = self.condvar.wait_timeout_while(lock(&self.mutex), timeout, |()| !condition());
        !waited.unwrap_or_else(PoisonError::into_inner).1.timed_out()
    }
}

#[cfg(test)]
mod tests {
    use std::{
        sync::atomic::{AtomicBool, Ordering::Relaxed},
        thread,
    };

    use super::*;

    #[test]
    fn a_waiter_wakes_on_a_change_or_times_out() {
        let (signal, flag) = (Signal::default(), AtomicBool::new(false));
        assert!(!signal.wait_until(Duration::ZERO, || flag.load(Relaxed)));
        thread::scope(|scope| {
            let waiter = scope.spawn(|| signal.wait_until(Duration::MAX, || flag.load(Relaxed)));
            flag.store(true, Relaxed);
            signal.notify();
            assert!(waiter.join().unwrap());
        });
    }
}
