//! Runs the health command at intervals.

use std::{
    ffi::OsString,
    process::Stdio,
    time::{Duration, Instant},
};

use rustix::process::{Pid, Signal, WaitStatus, kill_process_group};

use crate::{
    CommandOptions,
    command::{exit_code, launcher},
};

/// The pause between two checks, and how long one may take.
const INTERVAL: Duration = Duration::from_secs(2);
const TIMEOUT: Duration = Duration::from_secs(10);
/// The application is stopped after this many failures in a row.
const FAILURES_MAX: u32 = 3;

/// The checks of one run of the application. Dropping this kills a check in progress.
pub(super) struct HealthCheck {
    script: String,
    user: OsString,
    /// Failures are ignored until this time; `None` once a check has succeeded.
    grace_end: Option<Instant>,
    process: Option<u32>,
    /// When the check in progress times out, or the next one starts.
    due: Instant,
    failures: u32,
    /// How the last check that counts has failed; empty if it has succeeded.
    pub(super) problem: String,
}

impl HealthCheck {
    pub(super) fn new(options: &CommandOptions) -> Option<Self> {
        Some(Self {
            script: options.health_command.clone()?,
            user: options.run_as.clone().unwrap_or_default().into(),
            grace_end: Some(Instant::now() + options.health_grace),
            process: None,
            due: Instant::now(),
            failures: 0,
            problem: String::new(),
        })
    }

    pub(super) fn has_passed_once(&self) -> bool {
        self.grace_end.is_none()
    }

    pub(super) fn has_given_up(&self) -> bool {
        self.failures >= FAILURES_MAX
    }

    /// Keeps the failures so far from stopping the application, because the cluster may have caused them.
    pub(super) fn excuse(&mut self) {
        self.failures = 0;
    }

    /// Starts or times out a check, if that is due.
    pub(super) fn poll(&mut self) {
        if Instant::now() < self.due {
            return;
        }
        if self.process.is_some() {
            return self.finish(Some(format!("takes longer than {TIMEOUT:?}")));
        }
        self.due = Instant::now() + TIMEOUT;
        match launcher::shell(&self.script, &self.user).stdout(Stdio::null()).spawn() {
            Ok(child) => self.process = Some(child.id()),
            Err(error) => self.finish(Some(format!("cannot be started: {error}"))),
        }
    }

    pub(super) fn record_exit(&mut self, process: u32, status: WaitStatus) {
        if self.process == Some(process) {
            let code = exit_code(status);
            self.finish((code != 0).then(|| format!("exits with code {code}")));
        }
    }

    fn finish(&mut self, failure: Option<String>) {
        self.kill();
        self.due = Instant::now() + INTERVAL;
        match failure {
            None => (self.grace_end, self.failures, self.problem) = (None, 0, String::new()),
            Some(_) if self.grace_end > Some(Instant::now()) => {}
            Some(failure) => {
                self.failures += 1;
                self.problem = format!("the health check {failure}");
            }
        }
    }

    fn kill(&mut self) {
        if let Some(group) = self.process.take().and_then(|it| Pid::from_raw(it.cast_signed())) {
            kill_process_group(group, Signal::KILL).ok();
        }
    }
}

impl Drop for HealthCheck {
    fn drop(&mut self) {
        self.kill();
    }
}
