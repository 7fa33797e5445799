//! The operator's tool: what a person or a script at a terminal sees of a cluster.
//!
//! One run goes: words → [`cli`] → `settings` (flags, environment, profile) → one file of `commands` → a report on
//! standard output, or a failure on standard error and its exit code. What is not about clusters stands in `rq-terminal`. The shell runs the same
//! commands on a connection of its own: [`Context::of_program`]. It has no use for those that look into copies with SQLite, and
//! leaves them out with the feature `examine`.

#![cfg_attr(
    not(feature = "examine"),
    allow(dead_code, reason = "some of what commands share serves those alone that are left out")
)]

pub mod cli;

pub mod commands;

pub mod complete;

mod cloud;
mod cluster;
mod copies;
mod data_directory;
#[cfg(feature = "examine")]
mod examine;
mod inspect;
#[cfg(feature = "jq")]
mod jq;
mod problems;
mod signals;
mod source;
mod spare;
mod spool;
mod target;
#[cfg(feature = "examine")]
mod throwaway;
mod tree;

use std::{ffi::OsString, process::ExitCode, time::Duration};

use rq_client::{Client, Statement, TimeLimits};
use rq_terminal::{
    failure::{Exit, Failure},
    profile,
    progress::Shown,
    report::{Format, Report, versioned},
    settings::Settings,
    terminal::{self, Consent, Danger},
};
use serde_json::{Value, json};

use crate::cli::{Cli, Common, LogFormat};

/// How long a server may be silent.
const SILENCE_MAX: Duration = Duration::from_secs(60);

/// How long an answer may take in all unless `--timeout` says otherwise. Copies of databases have no such limit.
const ANSWER_MAX: Duration = Duration::from_secs(120);

/// What every command works with.
pub struct Context {
    common: Common,
    consent: Consent,
    /// The client of a program that runs commands itself.
    client: Option<Client>,
    /// The name that the user of such a program must type to confirm running unreviewed SQL.
    production: Option<String>,
    /// The PRAGMAs that the user of such a program has set. They are sent before each batch of rows.
    pragmas: Vec<Statement>,
}

impl Context {
    fn new(common: Common) -> Self {
        let consent = Consent { yes: common.yes, confirm: common.confirm.clone() };
        Self { common, consent, client: None, production: None, pragmas: Vec::new() }
    }

    /// Gives what commands work with in another program, which has a connection already. `production` is the name of its
    /// profile, if the data there matters.
    pub fn of_program(
        common: Common,
        client: Client,
        production: Option<String>,
        pragmas: Vec<Statement>,
    ) -> Self {
        Self { client: Some(client), production, pragmas, ..Self::new(common) }
    }

    /// Gives a client for the cluster that the flags, the environment or a profile name.
    fn client(&self) -> Result<Client, Failure> {
        let client = match &self.client {
            Some(client) => client.clone(),
            None => Client::new(self.settings()?.options(self.limits())?)?,
        };
        Ok(client.with_trace(self.common.verbose.then_some(terminal::say)))
    }

    fn limits(&self) -> TimeLimits {
        TimeLimits {
            connect: self.common.connect_timeout,
            silence: SILENCE_MAX,
            total: self.common.timeout.or(Some(ANSWER_MAX)),
        }
    }

    /// How to reach the cluster, as the flags, the environment or a profile say.
    fn settings(&self) -> Result<Settings, Failure> {
        let flags = &self.common.settings;
        let profile = match &self.common.profile {
            Some(name) => Some(name.clone()),
            None => profile::of_environment(flags)?,
        };
        Settings::resolve(flags, profile.as_deref())
    }

    /// Gives the same client for what takes as long as it takes, unless `--timeout` limits it.
    fn patient(&self, client: &Client) -> Client {
        client.with_total_limit(self.common.timeout)
    }

    /// Prints what was asked for.
    fn print(&self, report: &Report) -> Result<(), Failure> {
        let report = Report { data: versioned(report.data.clone()), ..report.clone() };
        match self.common.fields.as_slice() {
            [] => report.print(self.common.output),
            fields => report.only(fields)?.print(self.common.output),
        }
    }

    /// Prints a report, unless `--quiet` is set and the output format is the default table.
    fn print_unless_quiet(&self, report: &Report) -> Result<(), Failure> {
        if self.common.quiet && self.common.output == Format::Table {
            return Ok(());
        }
        self.print(report)
    }

    /// Asks for confirmation if the change needs it. With `--dry-run`, prints the change and its requests and returns
    /// `false`.
    ///
    /// # Errors
    /// The user did not confirm.
    fn agree(
        &self,
        change: &str,
        danger: Option<&Danger>,
        requests: &[String],
    ) -> Result<bool, Failure> {
        if !self.common.dry_run {
            return danger.map_or(Ok(()), |danger| self.consent.ask(change, danger)).map(|()| true);
        }
        let consent = match danger {
            None => None,
            Some(Danger::Moderate) => Some("--yes".to_owned()),
            Some(Danger::Severe(name)) => Some(command_line(&[format!("--confirm={name}")])),
        };
        let mut text = format!("{change}\n");
        for request in requests {
            text.push_str(&format!("  {request}\n"));
        }
        text.push_str("Nothing was changed");
        if let Some(consent) = &consent {
            text.push_str(&format!("; to do it, say {consent} in place of --dry-run"));
        }
        text.push('\n');
        let data =
            json!({ "dry_run": true, "change": change, "requests": requests, "consent": consent });
        self.print_unless_quiet(&Report { data, names: Vec::new(), text })?;
        self.end_dry_run(true).map(|()| false)
    }

    /// Ends a dry run that has said what it found.
    ///
    /// # Errors
    /// Something would be changed, and the exit code is to say so.
    fn end_dry_run(&self, would_change: bool) -> Result<(), Failure> {
        if would_change && self.common.exit_code {
            return Err(Failure::new(Exit::WouldChange, "something would be changed"));
        }
        Ok(())
    }

    /// How long to wait for something: as its own flag says, or `--timeout`, or as long as it usually may take.
    fn patience(&self, named: Option<Duration>, usual: Duration) -> Duration {
        named.or(self.common.timeout).unwrap_or(usual)
    }

    /// How progress is shown. `--quiet` does without, unless a form was asked for.
    fn progress(&self) -> Shown {
        match self.common.progress {
            Shown::Auto if self.common.quiet => Shown::None,
            Shown::Auto if self.common.log_format == LogFormat::Json => Shown::Json,
            shown => shown,
        }
    }

    /// Prints a progress message, unless `--quiet` is set.
    fn say(&self, text: &str) {
        if !self.common.quiet {
            terminal::say(text);
        }
    }

    /// Whether another program runs the command, whose standard output is for the data of its own.
    fn is_of_program(&self) -> bool {
        self.client.is_some()
    }

    /// Writes another command for the same cluster.
    fn command(&self, words: &[&str]) -> String {
        let flags = &self.common.settings;
        let mut settings = flags.clone().spelled_out().unwrap_or_else(|_| flags.clone());
        settings.level = None;
        if let Some(client) = &self.client {
            settings.hosts = vec![client.preferred_host().to_string()];
        }
        let mut line: Vec<_> =
            ["rqctl"].iter().chain(words).map(|word| (*word).to_owned()).collect();
        line.extend(self.common.profile.iter().map(|name| format!("--profile={name}")));
        line.extend(settings.flags());
        command_line(&line)
    }

    /// Reports a change like [`Self::done`], with the command that takes it back.
    fn changed(&self, text: &str, name: &str, mut data: Value, undo: &str) -> Result<(), Failure> {
        data["undo"] = json!(undo);
        self.done(&format!("{text}\nTo undo it: {undo}"), name, data)
    }

    /// Says of a change of data how to take it back. A shell goes on as after any statement.
    fn say_only_a_backup_undoes(&self) {
        if self.common.output == Format::Table && !self.common.dry_run && !self.is_of_program() {
            self.say("To undo it, restore an earlier backup, or point of an archive");
        }
    }

    /// Reports a change as text or as data, by output format. `name` names the changed object.
    fn done(&self, text: &str, name: &str, data: Value) -> Result<(), Failure> {
        if self.common.output == Format::Table {
            self.say(text);
            return Ok(());
        }
        self.print_change(&Report { data, names: vec![name.to_owned()], text: String::new() })
    }

    /// Prints what was changed. The exit code of a wrong command line would say that nothing was.
    fn print_change(&self, report: &Report) -> Result<(), Failure> {
        self.print_unless_quiet(report).map_err(|failure| match failure.exit {
            Exit::Usage => Failure::new(Exit::Sql, format!("it is done, but {}", failure.message)),
            _ => failure,
        })
    }
}

/// Runs the program on the words it was called with, and gives its exit code.
pub fn run(words: impl IntoIterator<Item = OsString>) -> ExitCode {
    let words: Vec<_> = words.into_iter().collect();
    let parsed = match complete::answer(&words) {
        Ok(true) => return ExitCode::SUCCESS,
        Ok(false) => cli::parse(words.clone()),
        Err(error) => Err(error),
    };
    let cli = match parsed {
        Ok(cli) => cli,
        Err(error) if error.use_stderr() && cli::asks_for_json(&words) => {
            return fail(&Failure::new(Exit::Usage, cli::reason(&error)), true);
        }
        Err(error) => {
            // A closed stream leaves nowhere to report the error.
            drop(error.print());
            return ExitCode::from(u8::try_from(error.exit_code()).unwrap_or(Exit::Usage as u8));
        }
    };
    let logs_json = cli.common.log_format == LogFormat::Json;
    if logs_json {
        terminal::say_all_as_json();
    }
    let as_json = logs_json || matches!(cli.common.output, Format::Json | Format::Ndjson);
    match start(cli) {
        Ok(()) => ExitCode::SUCCESS,
        Err(Failure { exit: exit @ Exit::WouldChange, .. }) => ExitCode::from(exit as u8),
        Err(failure) => fail(&failure, as_json),
    }
}

/// Tells of a failure, and gives its exit code.
fn fail(failure: &Failure, as_json: bool) -> ExitCode {
    let code = failure.exit as u8;
    if as_json {
        terminal::say_json(&versioned(json!({ "error": failure.message, "exit_code": code })));
    } else {
        terminal::say(&format!("error: {}", failure.message));
    }
    ExitCode::from(code)
}

/// Writes words as a shell takes them.
fn command_line<W: AsRef<str>>(words: &[W]) -> String {
    let is_plain = |c: char| c.is_ascii_alphanumeric() || "-_./:,=@%+".contains(c);
    let quoted = words.iter().map(|word| match word.as_ref() {
        word if !word.is_empty() && word.chars().all(is_plain) => word.to_owned(),
        word => format!("'{}'", word.replace('\'', r"'\''")),
    });
    quoted.collect::<Vec<_>>().join(" ")
}

fn start(cli: Cli) -> Result<(), Failure> {
    let Some(command) = cli.command else {
        return terminal::print(cli::command().render_help().to_string().as_bytes());
    };
    let context = Context::new(cli.common);
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    let runtime = runtime.map_err(|error| Failure::new(Exit::Failed, error.to_string()))?;
    let ended = runtime.block_on(commands::run(&context, command));
    // Do not wait for cancelled work that may still be reading a file.
    runtime.shutdown_background();
    ended.map_err(|failure| {
        let is_named = context.settings().map_or(true, |settings| !settings.hosts.is_empty());
        if failure.exit != Exit::Unreachable || is_named {
            return failure;
        }
        let message =
            format!("{}; --host, RQ_HOST or a profile names the cluster", failure.message);
        Failure { message, ..failure }
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_copy_may_take_as_long_as_it_takes_unless_a_limit_is_given() {
        for (flags, answer, copy) in [
            (&[][..], "total: Some(120s)", "total: None"),
            (&["--timeout=9s"], "total: Some(9s)", "total: Some(9s)"),
        ] {
            let words = ["rqctl", "status", "--host=db1"].iter().chain(flags);
            let context = Context::new(cli::parse(words.map(OsString::from)).unwrap().common);
            let client = context.client().unwrap();
            for (client, limit) in [(&client, answer), (&context.patient(&client), copy)] {
                assert!(format!("{client:?}").contains(limit), "{client:?}");
            }
        }
    }
}
