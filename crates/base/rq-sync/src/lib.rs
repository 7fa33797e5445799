//! Mutex locking that ignores poisoning.
//!
//! Release builds abort on a panic, so a mutex is only ever poisoned in a test. There, a second panic in another
//! thread or in a destructor would hide the first one, which is the one to report.

use std::sync::{Mutex, MutexGuard, PoisonError};

/// Locks `mutex`, even if a thread panicked while holding it.
pub fn lock<T: ?Sized>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

#[cfg(test)]
mod tests {
    use std::{panic, sync::Mutex};

    #[test]
    fn a_poisoned_mutex_keeps_its_value() {
        let mutex = Mutex::new(1);
        let panicked = panic::catch_unwind(|| {
            let mut value = super::lock(&mutex);
            *value = 2;
            panic!("while holding the lock");
        });
        assert!(panicked.is_err() && mutex.is_poisoned());
        assert_eq!(*super::lock(&mutex), 2);
    }
}
