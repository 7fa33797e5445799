//! Runs one of the operator's shell commands as a child of the supervisor, with a timeout.

use std::{
    process::Command,
    time::{Duration, Instant},
};

use rustix::process::{Pid, Signal, WaitStatus, kill_process_group};

use super::processes::exit_code;

/// One run of a shell command. Dropping this kills its process group.
pub(crate) struct Job {
    /// `None` if the process could not be started.
    process: Option<u32>,
    start: Instant,
    timeout: Duration,
    result: Option<Result<(), String>>,
}

impl Job {
    /// Starts a command of [`launcher::shell`](super::launcher::shell).
    pub(crate) fn start(command: &mut Command, timeout: Duration) -> Self {
        let (process, result) = match command.spawn() {
            Ok(child) => (Some(child.id()), None),
            Err(error) => (None, Some(Err(format!("cannot be started: {error}")))),
        };
        Self { process, start: Instant::now(), timeout, result }
    }

    /// Takes note of a child that the caller has collected.
    pub(crate) fn record_exit(&mut self, process: u32, status: WaitStatus) {
        if self.process == Some(process) {
            self.result = Some(match exit_code(status) {
                0 => Ok(()),
                code => Err(format!("exits with code {code}")),
            });
        }
    }

    /// The result, once there is one. A failure continues a sentence whose subject is the command.
    pub(crate) fn result(&self) -> Option<Result<(), String>> {
        let is_late = self.start.elapsed() >= self.timeout;
        self.result
            .clone()
            .or_else(|| is_late.then(|| Err(format!("takes longer than {:?}", self.timeout))))
    }
}

impl Drop for Job {
    fn drop(&mut self) {
        if let Some(group) = self.process.and_then(|id| Pid::from_raw(id.cast_signed())) {
            kill_process_group(group, Signal::KILL).ok();
        }
    }
}
