//! Periodic background threads, and joining a thread with a timeout.

use std::{
    sync::mpsc::{Receiver, RecvTimeoutError, Sender, channel},
    thread::{self, JoinHandle},
    time::Duration,
};

/// Work that a dedicated thread repeats until it is stopped.
pub(crate) struct PeriodicThread {
    stop: Sender<()>,
    thread: JoinHandle<()>,
}

impl PeriodicThread {
    /// Starts the thread, which waits for `interval` before each run.
    ///
    /// # Errors
    /// The thread could not be started.
    pub(crate) fn start(
        name: &str,
        interval: Duration,
        mut work: impl FnMut() + Send + 'static,
    ) -> std::io::Result<Self> {
        let (stop, stopped): (_, Receiver<()>) = channel();
        let thread = thread::Builder::new().name(name.to_owned()).spawn(move || {
            while let Err(RecvTimeoutError::Timeout) = stopped.recv_timeout(interval) {
                work();
            }
        })?;
        Ok(Self { stop, thread })
    }

    /// Stops the thread after its current run. Returns false if that takes longer than `wait_timeout`.
    pub(crate) fn close(self, wait_timeout: Duration) -> bool {
        drop(self.stop);
        join_within(self.thread, wait_timeout)
    }
}

/// Joins a thread; false if it is still running after the timeout. Such a thread is detached, because the process is
/// about to exit.
pub(crate) fn join_within(thread: JoinHandle<()>, timeout: Duration) -> bool {
    // The standard library has no timed join, so another thread joins and reports.
    let (joined, waiting) = channel();
    let join = move || {
        // A panic in the thread has already aborted the process, through the program's panic hook.
        drop(thread.join());
        joined.send(()).ok();
    };
    thread::Builder::new().spawn(join).is_ok() && waiting.recv_timeout(timeout).is_ok()
}
