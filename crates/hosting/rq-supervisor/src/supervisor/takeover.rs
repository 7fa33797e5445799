//! Runs the takeover command until it succeeds.

use std::{
    process::Command,
    time::{Duration, Instant},
};

use super::standing::{LeaderView, host_name};
use crate::{
    CommandOptions,
    command::{Job, launcher},
};

/// How long one attempt may take.
const TIMEOUT: Duration = Duration::from_secs(60);
/// The pause after a failure doubles within these limits.
const FIRST_PAUSE: Duration = Duration::from_secs(1);
const PAUSE_MAX: Duration = Duration::from_secs(60);

/// The takeover command of one epoch. Dropping this kills an attempt in progress.
pub(super) struct TakeoverCommand {
    command: Command,
    /// The attempt in progress.
    pub(super) job: Option<Job>,
    /// `None` once an attempt has succeeded.
    next_attempt: Option<Instant>,
    pause: Duration,
    /// How the last attempt has failed.
    pub(super) problem: Option<String>,
}

impl TakeoverCommand {
    pub(super) fn new(options: &CommandOptions, view: &LeaderView) -> Option<Self> {
        let user = options.run_as.as_deref().unwrap_or_default();
        let mut command = launcher::shell(options.takeover_command.as_ref()?, user.as_ref());
        command.envs([
            ("RQ_APP", options.application.as_deref().unwrap_or_default()),
            ("RQ_APP_HOST", &host_name()),
            ("RQ_APP_PREVIOUS_HOST", &view.previous_host),
            ("RQ_APP_REASON", &view.last_end),
        ]);
        Some(Self {
            command,
            job: None,
            next_attempt: Some(Instant::now()),
            pause: FIRST_PAUSE,
            problem: None,
        })
    }

    /// Starts or finishes an attempt, if that is due. Returns the problem if an attempt has just failed.
    pub(super) fn poll(&mut self) -> Option<String> {
        self.next_attempt.filter(|time| *time <= Instant::now())?;
        let result =
            self.job.get_or_insert_with(|| Job::start(&mut self.command, TIMEOUT)).result()?;
        self.job = None;
        self.next_attempt = result.is_err().then(|| Instant::now() + self.pause);
        self.pause = PAUSE_MAX.min(self.pause * 2);
        self.problem =
            result.err().map(|failure| format!("--takeover-command {failure}, and is retried"));
        self.problem.clone()
    }
}
