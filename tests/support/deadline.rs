//! Makes the tests of the programs fail at a deadline instead of hanging.

use std::{
    ffi::OsStr,
    os::unix::process::CommandExt as _,
    process::Command,
    thread,
    time::{Duration, Instant},
};

/// How long a program may run, and a test may wait for a condition. Only a hang takes that long.
const DEADLINE_SECONDS: u32 = 180;

/// Prepares a program that SIGALRM ends at the deadline, so that every wait for it returns.
#[expect(unsafe_code, reason = "sets an alarm between fork and exec")]
pub(crate) fn command(program: impl AsRef<OsStr>) -> Command {
    let set_alarm = || {
        // SAFETY: the call has no preconditions.
        unsafe { libc::alarm(DEADLINE_SECONDS) };
        Ok(())
    };
    let mut command = Command::new(program);
    // SAFETY: `alarm` is async-signal-safe, and the closure does nothing else.
    unsafe { command.pre_exec(set_alarm) };
    command
}

/// Polls until `condition` holds, and panics at the deadline.
#[track_caller]
#[allow(dead_code, reason = "not every test binary waits for a condition")]
pub(crate) fn wait_until(mut condition: impl FnMut() -> bool) {
    let deadline = Instant::now() + Duration::from_secs(DEADLINE_SECONDS.into());
    while !condition() {
        assert!(Instant::now() < deadline, "still waiting after {DEADLINE_SECONDS} s");
        thread::sleep(Duration::from_millis(2));
    }
}
