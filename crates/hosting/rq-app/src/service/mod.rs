//! `app enable` and `app disable`: make this machine a host of an application under systemd, and end that.

mod own_flags;
mod unit;

use std::{env, ffi::OsString, path::PathBuf, time::Duration};

use clap::{Args as _, Command, Subcommand as _};
use rq_client::Client;
use rq_command::{Context, cli::GlobalOptions, files, survey::survey};
use rq_health::applications::{self, ApplicationState, ApplicationStatus};
use rq_supervisor::ErrorKind;
use rq_terminal::{
    failure::{Exit, Failure},
    terminal::Danger,
};
use serde_json::json;
use tokio::time::{Instant, sleep};

use self::unit::{Unit, UnitSettings};
use super::{lease, mount};
use crate::cli::{App, AppRun};

/// How long a new service may take to appear among the application's hosts.
const START_TIMEOUT: Duration = Duration::from_secs(60);
/// How long the service must keep its role. A wrong command usually exits within this time.
const SETTLING_TIME: Duration = Duration::from_secs(2);
const POLL_INTERVAL: Duration = Duration::from_millis(250);

/// What this machine does for an application.
#[derive(Clone, PartialEq, Eq)]
enum Role {
    Active,
    /// Standing by, with a sentence about where the application runs or why it does not.
    Standby(String),
    /// Connected, but unable to take over for this reason.
    Faulty(String),
}

/// `app enable`. If the service does not start, its previous state is restored.
pub(super) async fn enable(context: &Context, args: AppRun) -> Result<(), Failure> {
    let (name, unit) = (args.name.clone(), Unit::of(&args.name)?);
    let previous = unit.generated_text();
    if previous.is_none() {
        files::refuse_existing(
            &unit.path,
            "rqctl has not written that unit, so move it away first",
        )?;
    }
    let (was_enabled, was_running) = (unit.is_enabled(), unit.process().is_some());
    let (text, client) = check_and_describe(context, args, was_running).await?;
    let verb = if was_running { "restarts" } else { "starts" };
    if !context.agree(
        &format!("This writes {}, and {verb} that service", unit.path.display()),
        None,
        &[],
    )? {
        return Ok(());
    }
    let is_changed = previous.as_ref() != Some(&text);
    unit.install(Some(&text))?;
    let starting = async {
        unit.control("reenable")?;
        start(context, &client, &unit, &name, if is_changed { "restart" } else { "start" }).await
    };
    let role = match starting.await {
        Ok(role) => role,
        Err(failure) if !is_changed || failure.exit == Exit::TimedOut => return Err(failure),
        Err(failure) => {
            unit.control("stop")?;
            unit.control("disable")?;
            unit.install(previous.as_deref())?;
            for (was, command) in [(was_enabled, "enable"), (was_running, "start")] {
                was.then(|| unit.control(command)).transpose()?;
            }
            let outcome = if was_enabled || was_running {
                "has its previous settings again"
            } else {
                "is not enabled"
            };
            return Err(Failure::new(
                failure.exit,
                format!("{}\nThe service {outcome}", failure.message),
            ));
        }
    };
    let (role, sentence) = match role {
        Role::Active => ("active", format!("{name} is active on this host")),
        Role::Standby(detail) => ("standby", format!("This host is standing by; {name} {detail}")),
        Role::Faulty(fault) if rq_compose::host::is_still_pulling(&fault) => {
            ("preparing", format!("This host will stand by for {name}, but {fault}"))
        }
        Role::Faulty(fault) => {
            let message =
                format!("{} is enabled, but this host cannot take over: {fault}", unit.name);
            return Err(Failure::new(Exit::NotReady, message));
        }
    };
    let text = format!("{sentence}. Its log: journalctl -u rq-app@{name}");
    context.done(&text, &name, json!({ "name": name, "unit": unit.name, "role": role }))
}

/// Checks that the service would start. Returns the text of its unit, and a client with its settings.
async fn check_and_describe(
    context: &Context,
    mut args: AppRun,
    is_running: bool,
) -> Result<(String, Client), Failure> {
    let default_cache =
        args.cache_dir.is_none().then(|| PathBuf::from("/var/lib/rq-app").join(&args.name));
    let arguments = run_arguments(&own_flags::remove(env::args_os()), default_cache.clone());
    args.cache_dir = args.cache_dir.or(default_cache);
    let options = mount::host_options(context, args)?;
    let text = UnitSettings {
        arguments: &arguments,
        cache: options.cache.as_deref().expect("there is a default"),
        profile: context.settings()?.profile.as_deref(),
        stop_timeout: options.command.stop_timeout.unwrap_or_default(),
    }
    .text()?;
    if options.connection.credentials.is_some() && options.password_source.is_none() {
        let message = "a service must be able to read its password at every start; use --password-file, or a profile that has one";
        return Err(Failure::new(Exit::Usage, message));
    }
    match rq_directory_host::check_host(&options).await {
        // The running service has the mount point and the cache.
        Err(error) if error.kind == ErrorKind::InUse && is_running => {}
        checked => checked.map_err(mount::failure)?,
    }
    Ok((text, Client::new(options.connection)?))
}

/// Converts the command line of `app enable` to the arguments of `app run`. A flag's value may be the word `enable` too.
fn run_arguments(words: &[OsString], default_cache: Option<PathBuf>) -> Vec<OsString> {
    let cache_flag = default_cache.map(|path| [OsString::from("--cache-dir"), path.into()]);
    let replacement: Vec<OsString> =
        ["run".into()].into_iter().chain(cache_flag.into_iter().flatten()).collect();
    let positions = (1..words.len()).filter(|position| words[*position] == "enable");
    let mut candidates = positions
        .map(|position| [&words[..position], &replacement, &words[position + 1..]].concat());
    let program = GlobalOptions::augment_args(Command::new("rqctl"))
        .subcommand(App::augment_subcommands(Command::new("app")));
    let is_run = |words: &Vec<OsString>| {
        let parsed = program.clone().try_get_matches_from(words);
        parsed.is_ok_and(|parsed| {
            parsed.subcommand().is_some_and(|(_, app)| app.subcommand_name() == Some("run"))
        })
    };
    candidates.find(is_run).expect("both commands have the same arguments").split_off(1)
}

/// Starts or restarts the service, and waits until the cluster reports a lasting role for it.
async fn start(
    context: &Context,
    client: &Client,
    unit: &Unit,
    name: &str,
    command: &str,
) -> Result<Role, Failure> {
    let began = jiff::Timestamp::now();
    unit.control(command)?;
    let process = unit.process();
    let deadline = Instant::now() + context.timeout_or(None, START_TIMEOUT);
    let (mut role, mut since) = (None, Instant::now());
    while Instant::now() < deadline {
        sleep(POLL_INTERVAL).await;
        let current = find_application(client, name).await.as_ref().and_then(own_role);
        if process.is_none() || unit.process() != process {
            return Err(Failure::new(
                Exit::Failed,
                format!("{} has exited:\n{}", unit.name, unit.log_since(began)),
            ));
        }
        if current != role {
            (role, since) = (current, Instant::now());
        } else if let Some(role) = current.filter(|_| since.elapsed() >= SETTLING_TIME) {
            return Ok(role);
        }
    }
    let message = format!(
        "{} is enabled, but {name} does not work on this host yet; check rqctl status\n{}",
        unit.name,
        unit.log_since(began)
    );
    Err(Failure::new(Exit::TimedOut, message))
}

/// `app disable`. Also works for a service that `app-NAME.env` configures, and without a cluster.
pub(super) async fn disable(context: &Context, name: &str) -> Result<(), Failure> {
    let unit = Unit::of(name)?;
    let (is_generated, is_running) = (unit.generated_text().is_some(), unit.process().is_some());
    if !is_generated && !is_running && !unit.is_enabled() {
        return Err(Failure::new(
            Exit::NotFound,
            format!("{name} is not enabled on this host; see rqctl app list"),
        ));
    }
    let client = context.client()?;
    let application = find_application(&client, name).await;
    let (consequence, danger, hands_over) = match &application {
        _ if !is_running => ("", None, false),
        None => (
            ". The cluster cannot be asked whether another host takes over",
            Some(Danger::Moderate),
            false,
        ),
        Some(application)
            if application.active != Some(host_name())
                || application.state == ApplicationState::Disabled =>
        {
            ("", None, false)
        }
        Some(application) if application.standbys.is_empty() => {
            (". There is no standby, so the application stops", Some(Danger::Moderate), false)
        }
        Some(_) => (", after a handover", None, true),
    };
    if !context.agree(
        &format!("This stops and disables {}{consequence}", unit.name),
        danger.as_ref(),
        &[],
    )? {
        return Ok(());
    }
    let mut text = format!("This machine is no longer a host of {name}");
    if hands_over {
        let successor =
            lease::move_to_standby(context, &client, name).await.map_err(|failure| {
                Failure::new(
                    failure.exit,
                    format!("{}. The service stays enabled", failure.message),
                )
            })?;
        text = format!("{text}, which is active on {successor} now");
    }
    unit.control("stop")?;
    unit.control("disable")?;
    if is_generated {
        unit.install(None)?;
    }
    context.done(&text, name, json!({ "name": name, "unit": unit.name }))
}

/// The application as the leader reports it; `None` without a leader.
async fn find_application(client: &Client, name: &str) -> Option<ApplicationStatus> {
    let cluster = survey(client).await.ok()?;
    applications::list(&cluster).into_iter().find(|application| application.name == name)
}

fn host_name() -> String {
    rustix::system::uname().nodename().to_string_lossy().into_owned()
}

/// This machine's role; `None` while it is not listed, or while the application is about to work here.
fn own_role(application: &ApplicationStatus) -> Option<Role> {
    let host = host_name();
    if let Some((_, fault)) = application.faults.iter().find(|(name, _)| *name == host) {
        return Some(Role::Faulty(fault.clone()));
    }
    let detail = match (&application.active, application.state) {
        (_, ApplicationState::Disabled) => "is stopped until rqctl app start".to_owned(),
        (Some(active), ApplicationState::Running) if *active == host => return Some(Role::Active),
        (Some(active), _) if *active == host => return None,
        (Some(active), _) => format!("is active on {active}"),
        (None, state @ (ApplicationState::Waiting | ApplicationState::Restoring)) => {
            format!("is {state} (see rqctl status)")
        }
        (None, _) => return None,
    };
    application.standbys.contains(&host).then_some(Role::Standby(detail))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_subcommand_is_replaced() {
        let words = |line: &str| line.split(' ').map(OsString::from).collect::<Vec<_>>();
        assert_eq!(
            run_arguments(
                &words("rqctl app --profile enable enable enable d -- app enable"),
                Some("c".into())
            ),
            words("app --profile enable run --cache-dir c enable d -- app enable")
        );
    }
}
