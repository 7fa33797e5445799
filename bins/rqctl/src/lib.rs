//! The operator's tool: what a person or a script at a terminal sees of a cluster.
//!
//! [`cli`] parses the command line and [`commands`] dispatches it. A command prints a report on standard output, or fails with a
//! message on standard error and an exit code. The commands for the cluster and its backups are in `crates/tools`, which the shell
//! uses too. Those for applications are in `rq-app`.

pub mod cli;

pub mod commands;

pub mod complete;

pub mod manual;

pub mod setup;

mod data_directory;
mod jq;

use std::{ffi::OsString, process::ExitCode};

use rq_command::{Context, cli::LogFormat, store_timeout};
use rq_terminal::{
    failure::{Exit, Failure},
    report::{Format, versioned},
    terminal,
};
use serde_json::json;

use crate::cli::Cli;

/// Runs the program with these command-line arguments, and returns its exit code.
pub fn run(words: impl IntoIterator<Item = OsString>) -> ExitCode {
    let words: Vec<_> = words.into_iter().collect();
    #[cfg(target_os = "linux")]
    if let Some(code) = rq_supervisor::run_helper(&words)
        .or_else(|| rq_mount::run_helper(&words))
        .or_else(|| rq_directory_host::run_helper(&words))
    {
        return code;
    }
    let parsed = match complete::handle_request(&words) {
        Ok(true) => return ExitCode::SUCCESS,
        Ok(false) => cli::parse(words.clone()),
        Err(error) => Err(error),
    };
    let cli = match parsed {
        Ok(cli) => cli,
        Err(error) if error.use_stderr() && cli::asks_for_json(&words) => {
            return fail(&Failure::new(Exit::Usage, rq_command::cli::reason(&error)), true);
        }
        Err(error) => {
            // A closed stream leaves nowhere to report the error.
            drop(error.print());
            return ExitCode::from(u8::try_from(error.exit_code()).unwrap_or(Exit::Usage as u8));
        }
    };
    let logs_json = cli.global.log_format == LogFormat::Json;
    if logs_json {
        terminal::say_all_as_json();
    }
    let as_json = logs_json || matches!(cli.global.output, Format::Json | Format::Ndjson);
    match start(cli) {
        Ok(code) => ExitCode::from(code),
        Err(Failure { exit: exit @ Exit::WouldChange, .. }) => ExitCode::from(exit as u8),
        Err(failure) => fail(&failure, as_json),
    }
}

/// Reports a failure, and returns its exit code.
fn fail(failure: &Failure, as_json: bool) -> ExitCode {
    let code = failure.exit as u8;
    if as_json {
        terminal::say_json(&versioned(json!({ "error": failure.message, "exit_code": code })));
    } else {
        terminal::say(&format!("error: {}", failure.message));
    }
    ExitCode::from(code)
}

fn start(cli: Cli) -> Result<u8, Failure> {
    let Some(command) = cli.command else {
        return terminal::print(cli::overview().render_help().to_string().as_bytes()).map(|()| 0);
    };
    let context = Context::new(cli.global);
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    let runtime = runtime.map_err(|error| Failure::new(Exit::Failed, error.to_string()))?;
    let running = Box::pin(commands::run(&context, command));
    let ended = runtime.block_on(store_timeout::run(&context, running));
    // Do not wait for cancelled work that may still be reading a file.
    runtime.shutdown_background();
    ended.map_err(|failure| {
        let is_named = context.settings().map_or(true, |settings| !settings.hosts.is_empty());
        let advice = match (failure.exit, rq_terminal::profile::sudo_advice()) {
            _ if is_named => return failure,
            (Exit::Unreachable | Exit::Unauthorized, Some(advice)) => advice,
            (Exit::Unreachable, None) => {
                "choose the cluster with --host, RQ_HOST or a profile".to_owned()
            }
            _ => return failure,
        };
        let message = format!("{}; {advice}", failure.message);
        Failure { message, ..failure }
    })
}
