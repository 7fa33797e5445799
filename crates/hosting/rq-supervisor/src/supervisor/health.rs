//! Runs the health command at intervals.

use std::{
    process::{Command, Stdio},
    time::{Duration, Instant},
};

use crate::{
    CommandOptions,
    command::{Job, launcher},
};

/// The pause between two checks, and how long one may take.
const INTERVAL: Duration = Duration::from_secs(2);
const TIMEOUT: Duration = Duration::from_secs(10);
/// The application is stopped after this many failures in a row.
const FAILURES_MAX: u32 = 3;

/// The checks of one run of the application. Dropping this kills a check in progress.
pub(super) struct HealthCheck {
    command: Command,
    start: Instant,
    /// For how long after the start failures are ignored; `None` once a check has succeeded.
    grace: Option<Duration>,
    /// The check in progress.
    pub(super) job: Option<Job>,
    next_check: Instant,
    failures: u32,
    /// How the last check that counts has failed.
    pub(super) problem: Option<String>,
}

impl HealthCheck {
    pub(super) fn new(options: &CommandOptions) -> Option<Self> {
        let user = options.run_as.as_deref().unwrap_or_default();
        let mut command = launcher::shell(options.health_command.as_ref()?, user.as_ref());
        command.stdout(Stdio::null());
        let start = Instant::now();
        Some(Self {
            command,
            start,
            grace: Some(options.health_grace),
            job: None,
            next_check: start,
            failures: 0,
            problem: None,
        })
    }

    pub(super) fn has_passed_once(&self) -> bool {
        self.grace.is_none()
    }

    /// Keeps the failures so far from stopping the application, because the cluster may have caused them.
    pub(super) fn excuse(&mut self) {
        self.failures = 0;
    }

    /// Starts or finishes a check, if that is due. Returns the problem once the application must be stopped.
    pub(super) fn poll(&mut self) -> Option<String> {
        if self.next_check > Instant::now() {
            return None;
        }
        let result =
            self.job.get_or_insert_with(|| Job::start(&mut self.command, TIMEOUT)).result()?;
        (self.job, self.next_check) = (None, Instant::now() + INTERVAL);
        match result {
            Ok(()) => (self.grace, self.failures, self.problem) = (None, 0, None),
            Err(_) if self.grace > Some(self.start.elapsed()) => {}
            Err(failure) => {
                let hint = self.grace.map(|grace| {
                    format!(" and has never passed (if the application needs more than {grace:?} to start, raise --health-grace)")
                });
                self.failures += 1;
                self.problem =
                    Some(format!("the health check {failure}{}", hint.unwrap_or_default()));
            }
        }
        self.problem.clone().filter(|_| self.failures >= FAILURES_MAX)
    }
}
