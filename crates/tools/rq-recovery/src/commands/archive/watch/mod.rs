//! `archive watch`: archives SQLite files that other programs write, and optionally runs such a program.

mod child;
mod metrics;
mod monitor;
mod restore;
mod scratch;
mod stale;
mod target;

use std::{collections::BTreeMap, env, future::pending, ops::ControlFlow, time::Duration};

use rq_archive::{Archive, FileProgress, Selection, WatchOptions, Watcher};
use rq_command::{Context, blocking::in_thread, refuse_scp_syntax};
use rq_outbound::Heartbeat;
use rq_terminal::{
    failure::{Exit, Failure},
    interruption::{self, stopped, unless_stopped},
    terminal,
};
use rq_text::counted;
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
use serde_json::json;
use tokio::{net::TcpListener, time::timeout};

use self::{
    child::Child,
    monitor::{Monitor, WatchState},
    scratch::Scratch,
};
use super::store::{blocking, location, open_at};
use crate::{backup::encryptor::chosen_recipients, cli::ArchiveWatch};

/// The time limit for archiving the last changes at shutdown.
const FLUSH_TIMEOUT: Duration = Duration::from_secs(30);

/// What a signal leaves behind once archiving has begun.
const UNFINISHED: &str = "the last changes may not be archived";

const HEARTBEAT_VARIABLE: &str = "RQ_HEARTBEAT_URL";

/// A watcher that has locked its directory, and started its command.
struct StartedWatch {
    scratch: Scratch,
    watcher: Watcher,
    /// The listener for metrics.
    listener: Option<TcpListener>,
    child: Option<Child>,
}

/// `archive watch`. Returns the exit code.
pub(super) async fn watch(context: &Context, args: &ArchiveWatch) -> Result<u8, Failure> {
    let (archive, heartbeat) = (open(context, args).await?, heartbeat(args)?);
    let not_started = |failure: Failure| match args.command.is_empty() {
        true => failure,
        false => Failure {
            message: format!("the command was not started: {}", failure.message),
            ..failure
        },
    };
    let options = target::resolve(args, &archive, context.global.identity.clone())
        .await
        .map_err(not_started)?;
    target::refuse_linked_databases(&options).await.map_err(not_started)?;
    // Fail at once on a wrong bucket or key. Later outages of the store are tolerated.
    blocking(&archive, Archive::proof).await.map_err(not_started)?;
    if let Some(problem) = &args.keep.problem {
        terminal::warn(problem);
    }
    let route = format!("{} to {archive}", args.path.display());
    if !context.agree(&format!("This archives {route}"), None, &[])? {
        return Ok(0);
    }
    interruption::set_remainder("nothing was archived");
    let scratch = if args.overlap {
        Scratch::take_if_vacant(&options.settings.scratch).await?
    } else {
        Some(Scratch::take(&options.settings.scratch)?)
    };
    let started = if let Some(scratch) = scratch {
        let listener = metrics::bind(args.metrics_addr).await?;
        let watcher = prepare(context, args, &archive, &options).await.map_err(not_started)?;
        announce(context, args, &options, &watcher, &route);
        let child = Child::start(&args.command, HEARTBEAT_VARIABLE)?;
        StartedWatch { scratch, watcher, listener, child }
    } else {
        context.say("another watcher is running; archiving starts when it has exited");
        let mut child = Child::start(&args.command, HEARTBEAT_VARIABLE)?;
        let scratch = match wait_for_turn(&options, child.as_mut()).await? {
            ControlFlow::Continue(scratch) => scratch,
            ControlFlow::Break(code) => return Ok(code),
        };
        // The application is running, and must not end for lack of metrics.
        let listener = metrics::bind(args.metrics_addr).await;
        let listener = listener.inspect_err(|failure| terminal::warn(&failure.message));
        let watcher = Watcher::new(archive.clone(), options.clone(), BTreeMap::new());
        announce(context, args, &options, &watcher, &route);
        StartedWatch { scratch, watcher, listener: listener.unwrap_or_default(), child }
    };
    run(context, args, &archive, &options, started, heartbeat).await
}

/// Handles stale and missing databases before the application starts, and creates the watcher.
async fn prepare(
    context: &Context,
    args: &ArchiveWatch,
    archive: &Archive,
    options: &WatchOptions,
) -> Result<Watcher, Failure> {
    let mut origins = BTreeMap::new();
    if let Some(action) = args.stale_action() {
        origins =
            stale::check(archive, options, action, context.global.identity.as_deref()).await?;
    }
    if args.restores() {
        origins.extend(
            restore::restore_missing(context, archive, options, !args.command.is_empty()).await?,
        );
    }
    let (archive, options) = (archive.clone(), options.clone());
    interruption::set_remainder("nothing was archived");
    in_thread(move |_| Watcher::new(archive, options, origins)).await
}

/// Waits until the other watcher has gone. Breaks with the exit code if this one ends first, and
/// can leave its commits to the other.
async fn wait_for_turn(
    options: &WatchOptions,
    child: Option<&mut Child>,
) -> Result<ControlFlow<u8, Scratch>, Failure> {
    let path = &options.settings.scratch;
    let Some(child) = child else {
        let inherited = unless_stopped(async { Ok(Scratch::inherit(path).await) }).await;
        return Ok(inherited.map_or(ControlFlow::Break(0), ControlFlow::Continue));
    };
    let code = tokio::select! {
        scratch = Scratch::inherit(path) => return Ok(ControlFlow::Continue(scratch)),
        code = child.wait() => code?,
    };
    interruption::set_remainder(UNFINISHED);
    let scratch = Scratch::take_if_vacant(path).await?;
    Ok(scratch.map_or(ControlFlow::Break(code), ControlFlow::Continue))
}

fn announce(
    context: &Context,
    args: &ArchiveWatch,
    options: &WatchOptions,
    watcher: &Watcher,
    route: &str,
) {
    if !args.once {
        let advice = if args.command.is_empty() { "; press Ctrl-C to stop" } else { "" };
        let count = match options.selection {
            Selection::File => String::new(),
            Selection::Directory(_) => {
                format!("{} in ", counted(watcher.status().len(), "database"))
            }
        };
        context.say(&format!("archiving {count}{route}{advice}"));
    }
}

/// Archives until the command exits or a signal arrives. Returns the exit code.
async fn run(
    context: &Context,
    args: &ArchiveWatch,
    archive: &Archive,
    options: &WatchOptions,
    started: StartedWatch,
    heartbeat: Option<Heartbeat>,
) -> Result<u8, Failure> {
    let StartedWatch { scratch, watcher, listener, child } = started;
    scratch.announce_started();
    // From here on, an outage of the store is reported and waited out.
    rq_blob::timeout::set(None);
    // Each open database takes several descriptors. The command keeps the original limit.
    let files = getrlimit(Resource::Nofile);
    // macOS reports no hard limit, yet can refuse more than 10,240 files.
    let current = files.maximum.or(files.current.map(|limit| limit.max(10_240)));
    setrlimit(Resource::Nofile, Rlimit { current, ..files }).unwrap_or_default();
    let monitor = Monitor::start(watcher, context.global.quiet, args.once);
    let code = tokio::select! {
        code = until_end(args, options, child, &monitor) => code?,
        never = serve(args, &monitor, listener, heartbeat.as_ref()) => match never {},
    };
    scratch.announce_stopping();
    match finish(context, args, archive, &monitor).await {
        Err(failure) if code != 0 => terminal::warn(&failure.message),
        finished => finished?,
    }
    if let Some(heartbeat) = heartbeat.filter(|_| args.once && is_well(args, &monitor)) {
        heartbeat.send().await.unwrap_or_else(|message| terminal::warn(&message));
    }
    Ok(code)
}

async fn open(context: &Context, args: &ArchiveWatch) -> Result<Archive, Failure> {
    refuse_scp_syntax(&args.url)?;
    let (recipients, profile) = chosen_recipients(context, &args.encrypt_to, args.no_encrypt)?;
    if recipients.is_empty() && rq_blob::encryption::is_named_as_encrypted(&args.url) {
        return Err(Failure::new(
            Exit::Usage,
            "the name ends in .age, but there is no --encrypt-to",
        ));
    }

    let archive = open_at(context, &location(context, Some(&args.url)).await?)?;
    let archive = archive.with_keys(recipients, context.identities()?);
    if !archive.can_read_own_files() {
        let need = "needs --identity with the private key of one of the recipients, to continue the archive and to test restores";
        let message = match profile {
            None => format!("--encrypt-to {need}"),
            Some(profile) => format!(
                "the encryption of the profile {profile} {need}; for an archive in plain text, use --no-encrypt"
            ),
        };
        return Err(Failure::new(Exit::Usage, message));
    }
    if let Some(profile) = profile {
        context
            .say(&format!("the archive is encrypted to the recipients of the profile {profile}"));
    }
    Ok(archive)
}

fn heartbeat(args: &ArchiveWatch) -> Result<Option<Heartbeat>, Failure> {
    let url = args
        .heartbeat_url
        .clone()
        .or_else(|| env::var(HEARTBEAT_VARIABLE).ok().filter(|url| !url.is_empty()));
    url.as_deref()
        .map(Heartbeat::new)
        .transpose()
        .map_err(|reason| Failure::new(Exit::Usage, format!("the heartbeat URL: {reason}")))
}

/// Waits until the command exits, or else for a signal. Returns the exit code.
async fn until_end(
    args: &ArchiveWatch,
    options: &WatchOptions,
    child: Option<Child>,
    monitor: &Monitor,
) -> Result<u8, Failure> {
    if let Some(mut child) = child {
        return child.wait().await;
    }
    if !args.once {
        let is_refused = |state: &WatchState| {
            state.files.values().any(|file| file.progress == FileProgress::Refused)
        };
        tokio::select! {
            _ = stopped() => {}
            () = monitor.wait_until(is_refused), if matches!(options.selection, Selection::File) => check_complete(args, &monitor.state())?,
        }
    }
    Ok(0)
}

/// Whether a heartbeat may report that all is well.
fn is_well(args: &ArchiveWatch, monitor: &Monitor) -> bool {
    args.keep.problem.is_none() && monitor.state().is_well()
}

/// Serves the metrics and sends heartbeats.
async fn serve(
    args: &ArchiveWatch,
    monitor: &Monitor,
    listener: Option<TcpListener>,
    heartbeat: Option<&Heartbeat>,
) -> ! {
    let heartbeats = async {
        let Some(heartbeat) = heartbeat else { return pending().await };
        heartbeat.run(|| async { is_well(args, monitor) }, terminal::warn).await
    };
    tokio::select! {
        never = heartbeats => never,
        never = metrics::serve(listener, monitor, &args.path) => never,
    }
}

/// Archives the last commits, and reports the result.
async fn finish(
    context: &Context,
    args: &ArchiveWatch,
    archive: &Archive,
    monitor: &Monitor,
) -> Result<(), Failure> {
    let is_settled = |state: &WatchState| {
        state.is_closing
            && state.files.values().all(|file| match file.progress {
                FileProgress::Starting | FileProgress::Running => false,
                FileProgress::StoreFails => args.once,
                FileProgress::DatabaseFails
                | FileProgress::Refused
                | FileProgress::Displaced
                | FileProgress::Complete => true,
            })
    };
    monitor.close();
    let limit = context.timeout_or(None, if args.once { Duration::MAX } else { FLUSH_TIMEOUT });
    let settling = async { Ok(timeout(limit, monitor.wait_until(is_settled)).await.is_ok()) };
    interruption::set_remainder(UNFINISHED);
    unless_stopped(settling).await?;
    let (state, name, url) =
        (monitor.state(), args.path.display().to_string(), archive.to_string());
    check_complete(args, &state)?;
    if state.files.is_empty() && args.once && !args.restore {
        return Err(Failure::new(
            Exit::NotFound,
            format!("no SQLite database was found in {name}"),
        ));
    }
    let describe = |name: &str, status: &rq_archive::Status| json!({ "file": name, "url": status.url, "txid": status.txid, "files": status.files, "bytes": status.bytes });
    if let Some(file) = state.files.get("") {
        return context.done(
            &format!("{name} is archived up to tx{}", file.archive.txid),
            &name,
            describe(&name, &file.archive),
        );
    }
    let databases: Vec<_> =
        state.files.iter().map(|(name, file)| describe(name, &file.archive)).collect();
    let text = format!("archived {} in {name}", counted(databases.len(), "database"));
    context.done(&text, &name, json!({ "url": url, "databases": databases }))
}

/// Fails if the last commits of any database are not archived.
fn check_complete(args: &ArchiveWatch, state: &WatchState) -> Result<(), Failure> {
    let (mut exit, mut messages) = (Exit::Failed, state.search_errors.clone());
    for (name, file) in &state.files {
        exit = match file.progress {
            FileProgress::Complete => continue,
            FileProgress::Refused | FileProgress::Displaced => Exit::Refused,
            FileProgress::StoreFails | FileProgress::DatabaseFails if args.once => Exit::Failed,
            FileProgress::DatabaseFails if !name.is_empty() => Exit::Failed,
            _ => Exit::TimedOut,
        };
        let path = if name.is_empty() { args.path.clone() } else { args.path.join(name) };
        let cause =
            file.archive.error.as_ref().map(|error| format!(": {error}")).unwrap_or_default();
        messages.push(format!(
            "the last changes to {} were not archived to {}{cause}",
            path.display(),
            file.archive.url
        ));
    }
    if messages.is_empty() { Ok(()) } else { Err(Failure::new(exit, messages.join("\n"))) }
}
