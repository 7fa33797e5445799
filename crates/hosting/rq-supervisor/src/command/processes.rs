//! Starts copies of this program, signals processes, and interprets their exits.

use std::{os::unix::process::CommandExt as _, process::Command, time::Duration};

use rustix::process::{Pid, Signal, WaitOptions, WaitStatus, kill_process, wait};

use crate::procfs;

/// The signals that are forwarded to the command. Apache's container images stop with SIGWINCH.
const FORWARDED: [Signal; 7] = [
    Signal::TERM,
    Signal::INT,
    Signal::QUIT,
    Signal::HUP,
    Signal::USR1,
    Signal::USR2,
    Signal::WINCH,
];
/// The signals that request an exit.
pub const STOP_SIGNALS: [Signal; 3] = [Signal::TERM, Signal::INT, Signal::QUIT];
/// How long a stop may take by default.
pub const STOP_TIMEOUT: Duration = Duration::from_secs(30);

/// The signals that need a handler. One that is ignored, as under `nohup`, gets none, so the command ignores it too.
pub(crate) fn forwarded_signals() -> impl Iterator<Item = Signal> {
    let ignored = procfs::ignored_signals();
    FORWARDED.into_iter().filter(move |signal| ignored & (1 << (signal.as_raw() - 1)) == 0)
}

/// Collects one child that has exited, without waiting.
pub(crate) fn collect_child() -> Option<(u32, WaitStatus)> {
    let (process, status) = wait(WaitOptions::NOHANG).ok()??;
    Some((process.as_raw_pid().unsigned_abs(), status))
}

/// Sends a signal; false if that is not possible.
pub fn send_signal(process: u32, signal: Signal) -> bool {
    process
        .try_into()
        .ok()
        .and_then(Pid::from_raw)
        .is_some_and(|it| kill_process(it, signal).is_ok())
}

/// A command that runs this very program in a role, even if its file has been replaced by an upgrade.
pub fn this_program(role: &str) -> Command {
    let mut command = Command::new("/proc/self/exe");
    command.arg0(std::env::args_os().next().unwrap_or_default()).arg(role);
    command
}

/// The exit code as a shell reports it.
pub(super) fn exit_code(status: WaitStatus) -> u8 {
    let code = status.exit_status().or(status.terminating_signal().map(|signal| 128 + signal));
    code.and_then(|code| code.try_into().ok()).unwrap_or(1)
}
