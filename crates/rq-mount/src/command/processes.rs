//! Starts copies of this program, signals processes, and interprets their exits.

use std::{os::unix::process::CommandExt as _, process::Command, time::Duration};

use rustix::process::{Pid, Signal, WaitStatus, kill_process};

/// The signals that are forwarded to the command. Apache's container images stop with SIGWINCH.
pub(crate) const FORWARDED: [Signal; 7] = [
    Signal::TERM,
    Signal::INT,
    Signal::QUIT,
    Signal::HUP,
    Signal::USR1,
    Signal::USR2,
    Signal::WINCH,
];
/// The signals that request an exit.
pub(crate) const STOP_SIGNALS: [Signal; 3] = [Signal::TERM, Signal::INT, Signal::QUIT];
/// How long a stop may take by default.
pub(crate) const STOP_TIMEOUT: Duration = Duration::from_secs(30);

/// Sends a signal; false if that is not possible.
pub(crate) fn send_signal(process: u32, signal: Signal) -> bool {
    process
        .try_into()
        .ok()
        .and_then(Pid::from_raw)
        .is_some_and(|it| kill_process(it, signal).is_ok())
}

/// A command that runs this very program in a role, even if its file has been replaced by an upgrade.
pub(crate) fn this_program(role: &str) -> Command {
    let mut command = Command::new("/proc/self/exe");
    command.arg0(std::env::args_os().next().unwrap_or_default()).arg(role);
    command
}

/// The exit code as a shell reports it.
pub(crate) fn exit_code(status: WaitStatus) -> u8 {
    let code = status.exit_status().or(status.terminating_signal().map(|signal| 128 + signal));
    code.and_then(|code| code.try_into().ok()).unwrap_or(1)
}
