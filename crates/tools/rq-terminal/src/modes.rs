//! Puts the terminal's modes back after a prompt, also if a signal ends the process during it.

use std::{
    io,
    sync::{Mutex, PoisonError},
};

use rustix::{
    process::getpgrp,
    termios::{OptionalActions, Termios, tcgetattr, tcgetpgrp, tcsetattr},
};

/// The modes before the current prompt, and the text that resets what else the prompt changes.
static SAVED: Mutex<Option<(Termios, &'static str)>> = Mutex::new(None);

/// Exists while a prompt may have changed the modes of the terminal on standard input.
#[must_use]
pub struct PromptGuard(());

impl PromptGuard {
    /// Saves the modes. If a signal ends the process, `reset` is also written to standard output.
    pub fn begin(reset: &'static str) -> Self {
        let modes = tcgetattr(io::stdin()).ok();
        *SAVED.lock().unwrap_or_else(PoisonError::into_inner) = modes.map(|modes| (modes, reset));
        Self(())
    }
}

impl Drop for PromptGuard {
    fn drop(&mut self) {
        *SAVED.lock().unwrap_or_else(PoisonError::into_inner) = None;
    }
}

/// Undoes the changes of the current prompt, if there is one.
pub(crate) fn restore() {
    let saved = SAVED.lock().unwrap_or_else(PoisonError::into_inner).take();
    let Some((modes, reset)) = saved else { return };

    // The terminal belongs to the foreground job. An attempt to change it would stop this process.
    if tcgetpgrp(io::stdin()).is_ok_and(|foreground| foreground != getpgrp()) {
        return;
    }

    // The terminal may be gone. The prompt's thread may hold the lock of standard output.
    tcsetattr(io::stdin(), OptionalActions::Flush, &modes).ok();
    if rustix::termios::isatty(io::stdout()) {
        rustix::io::write(io::stdout(), reset.as_bytes()).ok();
    }
}
