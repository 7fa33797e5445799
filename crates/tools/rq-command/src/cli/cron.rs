//! The flags of commands that run unattended.

use std::{path::PathBuf, time::Duration};

use clap::{Args, ValueHint};
use rq_terminal::settings::duration;

/// The lock, the metrics and the hooks of a scheduled job.
#[derive(Args, Clone, Debug, Default)]
pub struct CronOptions {
    /// Lock file, created if missing; exits with code 10 if another run holds it
    #[arg(long, value_name = "FILE", value_hint = ValueHint::FilePath)]
    pub lock: Option<PathBuf>,
    /// Wait this long for the lock, like flock -w
    #[arg(long, value_name = "TIME", value_parser = duration, requires = "lock")]
    pub lock_wait: Option<Duration>,
    /// Write the result to this file as Prometheus metrics
    #[arg(long, value_name = "FILE", value_hint = ValueHint::FilePath)]
    pub metrics: Option<PathBuf>,
    /// First sleep for a random time up to this, so that machines with the same crontab do not start together
    #[arg(long, value_name = "TIME", value_parser = duration)]
    pub jitter: Option<Duration>,
    /// Shell command to run after a success; exits with code 3 if it fails
    #[arg(long, value_name = "COMMAND", value_hint = ValueHint::CommandString)]
    pub on_success: Option<String>,
    /// Shell command to run after a failure, with the reason in `RQ_ERROR` and `RQ_EXIT_CODE`
    #[arg(long, value_name = "COMMAND", value_hint = ValueHint::CommandString)]
    pub on_failure: Option<String>,
}
