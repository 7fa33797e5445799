//! What every command runs with: the connection, the output format, confirmations and dry runs.

use std::{
    path::PathBuf,
    sync::{
        OnceLock,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use rq_blob::{encryption::Identities, split_query};
use rq_client::{Client, Statement, TimeLimits};
use rq_terminal::{
    failure::{Exit, Failure},
    interruption, long_write, profile,
    progress::ProgressMode,
    report::{Format, Report, versioned},
    settings::{ForeignKeysFlag, Settings},
    status_line::StatusLine,
    terminal::{self, Consent, Danger},
};
use rq_text::command_line;
use serde_json::{Value, json};

use crate::{
    Location,
    cli::{GlobalOptions, LogFormat},
};

/// How long a request may go without any data being transferred.
const IDLE_TIMEOUT: Duration = Duration::from_secs(60);

/// The default total timeout for a request. Backups and restores have none.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(120);

/// The connection, output and confirmation settings with which a command runs.
pub struct Context {
    /// The options that every command accepts.
    pub global: GlobalOptions,
    /// The confirmations given in advance.
    pub consent: Consent,
    /// The shell's client, if the shell runs the command.
    client: Option<Client>,
    /// The first client that the command has used.
    used_client: OnceLock<Client>,
    /// Whether the command has used a client without the default timeout.
    may_wait_long: AtomicBool,
    /// See [`ShellSession::production`].
    pub production: Option<String>,
    /// See [`ShellSession::pragmas`].
    pub pragmas: Vec<Statement>,
}

/// The state of a running shell that affects a command.
#[derive(Clone, Debug)]
pub struct ShellSession {
    /// The shell's connection to the cluster.
    pub client: Client,
    /// The name of the profile, if it is marked as production. The user must type it before a SQL script runs.
    pub production: Option<String>,
    /// The PRAGMAs that the user has set. They are sent before each batch of imported rows.
    pub pragmas: Vec<Statement>,
}

impl Context {
    /// Creates a context that connects as the flags, the environment or a profile specify.
    pub fn new(global: GlobalOptions) -> Self {
        let consent = Consent { yes: global.yes, confirm: global.confirm.clone() };
        Self {
            global,
            consent,
            client: None,
            used_client: OnceLock::new(),
            may_wait_long: AtomicBool::new(false),
            production: None,
            pragmas: Vec::new(),
        }
    }

    /// Creates a context that uses the shell's connection. Advice in messages then names dot commands.
    pub fn for_shell(global: GlobalOptions, session: ShellSession) -> Self {
        let ShellSession { client, production, pragmas } = session;
        Self { client: Some(client), production, pragmas, ..Self::new(global) }
    }

    /// The command that loads a SQLite file or runs a SQL script, as this user would type it.
    pub fn load_command(&self) -> &'static str {
        if self.is_in_shell() { ".load" } else { "rqctl load" }
    }

    /// How this user names the table into which rows are imported.
    pub fn import_syntax(&self) -> &'static str {
        if self.is_in_shell() { "as in .import FILE TABLE" } else { "with --table" }
    }

    /// Returns a client for the cluster chosen by the flags, the environment or a profile.
    pub fn client(&self) -> Result<Client, Failure> {
        let client = match &self.client {
            Some(client) => client.clone(),
            None => Client::new(self.settings()?.options(self.limits())?)?
                .with_header("user-agent", "rqctl"),
        };
        let client = match self.global.timeout {
            Some(timeout) => client.with_server_timeout(timeout),
            None => client,
        };
        self.used_client.get_or_init(|| client.clone());
        Ok(client.with_trace(self.global.verbose.then_some(terminal::say)))
    }

    /// Runs a command. If that takes long while a long write runs, says so, also in a failure that
    /// the write may have caused. Also says when a long wait is for a cluster without a leader,
    /// and when a node runs an unsupported release.
    ///
    /// # Errors
    /// The command fails.
    pub async fn explain_waits<T>(
        &self,
        command: impl Future<Output = Result<T, Failure>>,
    ) -> Result<T, Failure> {
        let (mut current, mut last_index) = (None, None);
        let watching = long_write::watch(
            || self.used_client.get(),
            |write| {
                if let Some(write) = &write
                    && last_index.replace(write.index) != Some(write.index)
                {
                    self.say(&long_write::describe(write));
                }
                current = write;
            },
        );
        let waiting_client = || {
            if self.may_wait_long.load(Ordering::Relaxed) { self.used_client.get() } else { None }
        };
        let reporting = long_write::report_lost_leader(waiting_client, |text| self.say(text));
        let result = tokio::select! {
            biased;
            result = command => result,
            never = Box::pin(reporting) => match never {},
            never = Box::pin(watching) => match never {},
        };

        // A command that surveys the cluster has refused such a node. Any other must at least say so.
        let release = self.used_client.get().and_then(Client::unsupported_release);
        if let Some(release) = release
            && let Some(mismatch) = release.node_mismatch("a node")
            && !result.as_ref().is_err_and(|it| it.message.contains(&release.advice_for_node()))
        {
            self.say(&format!("Note: {mismatch}"));
        }

        result.map_err(|mut failure| {
            let may_be_blocked =
                matches!(failure.exit, Exit::NotReady | Exit::OutcomeUnknown | Exit::TimedOut);
            if may_be_blocked
                && let Some(note) = current.as_ref().map(long_write::describe)
                && !failure.message.contains(&note)
            {
                failure.message += &format!("\nNote: {note}");
            }
            failure
        })
    }

    /// The timeouts for ordinary requests.
    pub fn limits(&self) -> TimeLimits {
        TimeLimits {
            connect: self.global.connect_timeout,
            silence: IDLE_TIMEOUT,
            total: self.global.timeout.or(Some(RESPONSE_TIMEOUT)),
        }
    }

    /// Resolves the connection settings from the flags, the environment and the profile.
    pub fn settings(&self) -> Result<Settings, Failure> {
        let flags = &self.global.settings;
        let profile = match &self.global.profile {
            Some(name) => Some(name.clone()),
            None => profile::from_environment(flags)?,
        };
        Settings::resolve(flags, profile.as_deref())
    }

    /// Whether to enforce foreign keys, if the flag, the profile or the environment says so.
    pub fn foreign_keys(&self, flag: ForeignKeysFlag) -> Result<Option<bool>, Failure> {
        Ok(flag.choice.or(self.settings()?.fk))
    }

    /// Whether `--profile` or `RQ_PROFILE` selects a profile.
    pub fn names_profile(&self) -> bool {
        self.global.profile.is_some()
            || std::env::var_os("RQ_PROFILE").is_some_and(|name| !name.is_empty())
    }

    /// The identity file: from `--identity`, the profile or the environment.
    pub fn identity_file(&self) -> Option<PathBuf> {
        self.global.identity.clone().or_else(|| self.settings().ok()?.identity)
    }

    /// The private keys for encrypted backups and archives.
    pub fn identities(&self) -> Result<Identities, Failure> {
        let read = self.identity_file().map(|path| Identities::read(&path)).transpose();
        Ok(read
            .map_err(|error| Failure::new(Exit::Usage, format!("--identity: {error}")))?
            .unwrap_or_default())
    }

    /// Adds the parameters of the profile's store to a URL in the same bucket that has none.
    pub fn locate(&self, location: &Location) -> Location {
        let bucket = |url: &str| {
            let (scheme, rest) = url.split_once("://")?;
            Some(format!("{scheme}://{}", rest.split(['/', '?']).next()?))
        };
        if let Location::Url(url) = location
            && split_query(url).1.is_empty()
            && let Some(store) = self.settings().ok().and_then(|settings| settings.store)
            && bucket(&store) == bucket(url)
        {
            return Location::Url(format!("{url}{}", split_query(&store).1));
        }
        location.clone()
    }

    /// The name of the profile in use, unless `--host` points somewhere else.
    pub fn profile_name(&self) -> Option<String> {
        if self.is_in_shell() {
            return self.production.clone();
        }
        let settings = self.settings().ok()?;
        let own =
            Settings::resolve(&Settings::default(), Some(settings.profile.as_deref()?)).ok()?;
        settings.profile.filter(|_| settings.hosts.iter().all(|host| own.hosts.contains(host)))
    }

    /// Returns a client for long operations: it has no total timeout unless `--timeout` sets one.
    pub fn without_default_timeout(&self, client: &Client) -> Client {
        self.may_wait_long.store(true, Ordering::Relaxed);
        long_write::waiting_client(client, self.global.timeout)
    }

    /// Prints a report in the chosen format, limited to `--fields`.
    pub fn print(&self, report: &Report) -> Result<(), Failure> {
        let report = Report { data: versioned(report.data.clone()), ..report.clone() };
        match self.global.fields.as_slice() {
            [] => report.print(self.global.output),
            fields => report.only(fields)?.print(self.global.output),
        }
    }

    /// Prints a report, unless `--quiet` is set and the output format is the default table.
    pub fn print_unless_quiet(&self, report: &Report) -> Result<(), Failure> {
        if self.global.quiet && self.global.output == Format::Table {
            return Ok(());
        }
        self.print(report)
    }

    /// Like [`Self::agree`], for a command that already has connections to the cluster.
    #[crate::boxed(?Send)]
    pub async fn agree_connected(
        &self,
        change: &str,
        danger: Option<&Danger>,
        requests: &[String],
    ) -> Result<bool, Failure> {
        let is_agreed = self.agree(change, danger, requests)?;
        // The prompt blocks the runtime, so a connection that a node has closed meanwhile is still
        // in the pool. The runtime polls the sockets in one turn, and runs their tasks in the next.
        for _ in 0..2 {
            tokio::time::sleep(Duration::from_millis(1)).await;
        }
        Ok(is_agreed)
    }

    /// Asks for confirmation if the change needs it. With `--dry-run`, prints the change and its requests and returns
    /// `false`.
    ///
    /// # Errors
    /// The user did not confirm.
    pub fn agree(
        &self,
        change: &str,
        danger: Option<&Danger>,
        requests: &[String],
    ) -> Result<bool, Failure> {
        if !self.global.dry_run {
            if let Some(danger) = danger {
                self.consent.ask(change, danger)?;
            }
            return self.begin_change().map(|()| true);
        }
        let consent = match danger {
            None => None,
            Some(Danger::Moderate) => Some("--yes".to_owned()),
            Some(Danger::Severe(name) | Danger::SevereAnyOf { name, .. }) => {
                Some(command_line(&[format!("--confirm={name}")]))
            }
        };
        let mut text = format!("{change}\n");
        for request in requests {
            text.push_str(&format!("  {request}\n"));
        }
        text.push_str("Nothing was changed");
        if let Some(consent) = &consent {
            text.push_str(&format!("; to apply it, use {consent} instead of --dry-run"));
        }
        text.push('\n');
        let data =
            json!({ "dry_run": true, "change": change, "requests": requests, "consent": consent });
        self.print_unless_quiet(&Report { data, names: Vec::new(), text })?;
        self.end_dry_run(true).map(|()| false)
    }

    /// Marks the point after which a signal leaves the outcome open. [`Self::agree`] calls this.
    ///
    /// # Errors
    /// A signal has already arrived.
    pub fn begin_change(&self) -> Result<(), Failure> {
        interruption::check()?;
        interruption::set_default_remainder(if self.is_in_shell() {
            "the change may still take effect, see .status. If rqctl query list shows a write, \
             rqctl query cancel stops it"
        } else {
            "the change may still take effect"
        });
        Ok(())
    }

    /// Finishes a dry run after its report has been printed.
    ///
    /// # Errors
    /// Something would be changed, and `--exit-code` is set.
    pub fn end_dry_run(&self, would_change: bool) -> Result<(), Failure> {
        if would_change && self.global.exit_code {
            return Err(Failure::new(Exit::WouldChange, "something would be changed"));
        }
        Ok(())
    }

    /// Chooses a timeout: the command's own flag, else `--timeout`, else the default.
    pub fn timeout_or(&self, named: Option<Duration>, usual: Duration) -> Duration {
        named.or(self.global.timeout).unwrap_or(usual)
    }

    /// How to show progress. `--quiet` hides it, unless `--progress` is set.
    pub fn progress(&self) -> ProgressMode {
        match self.global.progress {
            ProgressMode::Auto if self.global.quiet => ProgressMode::None,
            ProgressMode::Auto if self.global.log_format == LogFormat::Json => ProgressMode::Json,
            shown => shown,
        }
    }

    /// Keeps a command that does `activity` from being silent on a terminal, until the result is dropped.
    pub fn status_line(&self, activity: &'static str) -> Option<StatusLine> {
        if self.progress() == ProgressMode::Auto { StatusLine::start(activity) } else { None }
    }

    /// Prints a progress message, unless `--quiet` is set.
    pub fn say(&self, text: &str) {
        if !self.global.quiet {
            terminal::say(text);
        }
    }

    /// Prints a message that must reach a script's log despite `--quiet`. Quiet output for programs stays free of
    /// messages, because scripts may merge both streams.
    pub fn say_despite_quiet(&self, text: &str) {
        if !self.global.quiet || self.global.output == Format::Table {
            terminal::say(text);
        }
    }

    /// Whether the command runs inside another program, which owns standard output.
    pub fn is_in_shell(&self) -> bool {
        self.client.is_some()
    }

    /// Formats another `rqctl` command line with the same connection flags.
    pub fn command(&self, words: &[&str]) -> String {
        self.command_with_hosts(words, None)
    }

    /// Like [`Self::command`], with other hosts if any are given.
    pub fn command_with_hosts(&self, words: &[&str], hosts: Option<Vec<String>>) -> String {
        let flags = &self.global.settings;
        let mut settings = flags.clone().expand_url().unwrap_or_else(|_| flags.clone());
        (settings.level, settings.store) = (None, None);
        settings.fk = None;
        settings.encrypt_to.clear();
        if let Some(client) = &self.client {
            settings.hosts = vec![client.preferred_host().to_string()];
        }
        settings.hosts = hosts.unwrap_or(settings.hosts);
        let mut line: Vec<_> =
            ["rqctl"].iter().chain(words).map(|word| (*word).to_owned()).collect();
        line.extend(self.global.profile.iter().map(|name| format!("--profile={name}")));
        settings.identity = self.global.identity.clone().or(settings.identity);
        line.extend(settings.flags());
        command_line(&line)
    }

    /// Ends a report whose advice has commands with the `--profile` that they need. Without that
    /// flag, they would act on the cluster of another profile.
    pub fn with_profile_reminder(&self, mut report: Report) -> Report {
        if let Some(name) = &self.global.profile
            && report.text.lines().any(|line| line.contains('→') && line.contains("rqctl "))
        {
            let flag = command_line(&["--profile", name]);
            report.text.push_str(&format!("\nAdd {flag} to these commands.\n"));
        }
        report
    }

    /// Reports a change like [`Self::done`], with the command that undoes it.
    pub fn changed(
        &self,
        text: &str,
        name: &str,
        mut data: Value,
        undo: &str,
    ) -> Result<(), Failure> {
        data["undo"] = json!(undo);
        self.done(&format!("{text}\nTo undo: {undo}"), name, data)
    }

    /// Tells the user how to undo a script or an import. The shell omits this, as for any statement.
    pub fn print_undo_hint(&self) {
        if self.global.output == Format::Table && !self.global.dry_run && !self.is_in_shell() {
            self.say("To undo, find the writes with rqctl history, or restore an earlier backup");
        }
    }

    /// Reports a change as text or as data, by output format. `name` names the changed object.
    pub fn done(&self, text: &str, name: &str, data: Value) -> Result<(), Failure> {
        if self.global.output == Format::Table {
            self.say(text);
            return Ok(());
        }
        self.print_change(&Report { data, names: vec![name.to_owned()], text: String::new() })
    }

    /// Prints the report of a change. An output error must not exit with the usage code, which implies that nothing
    /// changed.
    pub fn print_change(&self, report: &Report) -> Result<(), Failure> {
        self.print_unless_quiet(report).map_err(|failure| match failure.exit {
            Exit::Usage => {
                Failure::new(Exit::Sql, format!("the change was made, but {}", failure.message))
            }
            _ => failure,
        })
    }
}

#[cfg(test)]
mod tests {
    use clap::{Args as _, FromArgMatches as _};

    use super::*;

    #[test]
    fn backups_have_no_timeout_unless_one_is_given() {
        for (flags, response, copy) in [
            (&[][..], "total: Some(120s)", "total: None"),
            (&["--timeout=9s"], "total: Some(9s)", "total: Some(9s)"),
        ] {
            let words = ["rqctl", "--host=db1"].iter().chain(flags);
            let matches =
                GlobalOptions::augment_args(clap::Command::new("rqctl")).get_matches_from(words);
            let context = Context::new(GlobalOptions::from_arg_matches(&matches).unwrap());
            let client = context.client().unwrap();
            for (client, limit) in
                [(&client, response), (&context.without_default_timeout(&client), copy)]
            {
                assert!(format!("{client:?}").contains(limit), "{client:?}");
            }
        }
    }
}
