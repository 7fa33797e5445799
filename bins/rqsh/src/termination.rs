//! Ends the shell at SIGTERM or SIGHUP, and first reports a write whose outcome is unknown.

use std::{
    sync::{
        Arc, Once,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use rq_admin::signals::is_hangup_fatal;
use rq_terminal::terminal::say;
use signal_hook::{
    consts::{SIGHUP, SIGTERM},
    low_level::emulate_default_handler,
};
use tokio::{
    runtime::Runtime,
    signal::unix::{SignalKind, signal},
};

/// How long a command may still run after the second signal.
const REPORT_TIME: Duration = Duration::from_secs(5);

/// What the shell is doing, as far as that concerns these signals.
pub(crate) struct Termination {
    installation: Once,
    has_pending_write: Arc<AtomicBool>,
    is_in_command: Arc<AtomicBool>,
}

/// Clears a flag when it is dropped.
pub(crate) struct Activity<'a>(&'a AtomicBool);

impl Activity<'_> {
    /// Leaves the flag set.
    #[expect(clippy::mem_forget, reason = "the guard owns nothing")]
    pub(crate) fn keep_until_exit(self) {
        std::mem::forget(self);
    }
}

impl Drop for Activity<'_> {
    fn drop(&mut self) {
        self.0.store(false, Ordering::SeqCst);
    }
}

impl Termination {
    pub(crate) fn new() -> Self {
        Self {
            installation: Once::new(),
            has_pending_write: Arc::default(),
            is_in_command: Arc::default(),
        }
    }

    /// Marks the wait for the response to a write.
    pub(crate) fn during_write(&self, runtime: &Runtime) -> Activity<'_> {
        self.begin(runtime, &self.has_pending_write)
    }

    /// Marks a command of `rq-admin`, which handles the signals itself. Its handlers can never be
    /// removed, so afterwards the signals would have no effect without those of this module.
    pub(crate) fn during_command(&self, runtime: &Runtime) -> Activity<'_> {
        self.begin(runtime, &self.is_in_command)
    }

    fn begin<'a>(&self, runtime: &Runtime, flag: &'a AtomicBool) -> Activity<'a> {
        self.installation.call_once(|| {
            if is_hangup_fatal() {
                self.handle(runtime, SIGHUP);
            }
            self.handle(runtime, SIGTERM);
        });
        flag.store(true, Ordering::SeqCst);
        Activity(flag)
    }

    fn handle(&self, runtime: &Runtime, number: i32) {
        let _runtime = runtime.enter();
        // Without a handler, the signal keeps its default action.
        let Ok(mut signals) = signal(SignalKind::from_raw(number)) else { return };
        let has_pending_write = Arc::clone(&self.has_pending_write);
        let is_in_command = Arc::clone(&self.is_in_command);
        runtime.spawn(async move {
            let mut was_left_to_command = false;
            while signals.recv().await.is_some() {
                if is_in_command.load(Ordering::SeqCst) {
                    if !std::mem::replace(&mut was_left_to_command, true) {
                        continue;
                    }
                    // The command may be blocked, as on a pipe. Give it a moment for its report.
                    tokio::time::sleep(REPORT_TIME).await;
                }
                if has_pending_write.load(Ordering::SeqCst) {
                    say("terminated after a write was sent; it may still be applied, even later: check \
                         the data before you retry, at level strong");
                }
                drop(emulate_default_handler(number));
            }
        });
    }
}
