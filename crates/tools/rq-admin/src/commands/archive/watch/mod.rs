//! `archive watch`: archives SQLite files that other programs write, and optionally runs such a program.

mod child;
mod metrics;
mod monitor;
mod restore;
mod scratch;
mod target;

use std::{convert::Infallible, env, future::pending, time::Duration};

use rq_archive::{Archive, FileProgress, Selection, WatchOptions, Watcher};
use rq_outbound::Heartbeat;
use rq_terminal::{
    failure::{Exit, Failure},
    terminal,
};
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
use serde_json::json;
use tokio::{net::TcpListener, time::timeout};

use self::{
    child::Child,
    monitor::{Monitor, WatchState},
    scratch::Scratch,
};
use super::store::{blocking, location, open_at};
use crate::{
    Context,
    backup::{encryptor::recipients, spool::in_thread},
    cli::ArchiveWatch,
    counted,
    signals::{stopped, unless_stopped},
};

/// The time limit for archiving the last changes at shutdown.
const FLUSH_TIMEOUT: Duration = Duration::from_secs(30);
const HEARTBEAT_VARIABLE: &str = "RQ_HEARTBEAT_URL";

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
    let options = target::resolve(args, &archive).await.map_err(not_started)?;
    // Fail at once on a wrong bucket or key. Later outages of the store are tolerated.
    blocking(&archive, Archive::proof).await.map_err(not_started)?;
    let asks = !args.once && args.keep.warn_if_ambiguous() && terminal::can_ask();
    let route = format!("{} to {archive}", args.path.display());
    if !context.agree(
        &format!("This archives {route}"),
        asks.then_some(&terminal::Danger::Moderate),
        &[],
    )? {
        return Ok(0);
    }
    let listener = metrics::bind(args.metrics_addr).await?;
    let _scratch = Scratch::take(&options.settings.scratch)?;
    if args.restores() {
        restore::restore_missing(context, &archive, &options).await.map_err(not_started)?;
    }
    let (watched, location) = (options.clone(), archive.clone());
    let watcher =
        unless_stopped(in_thread(move |_| Watcher::new(location, watched)), "nothing was archived")
            .await?;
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
    let child = Child::start(&args.command, HEARTBEAT_VARIABLE)?;
    // Each open database takes several descriptors. The command keeps the original limit.
    let files = getrlimit(Resource::Nofile);
    setrlimit(Resource::Nofile, Rlimit { current: files.maximum, ..files }).unwrap_or_default();
    let monitor = Monitor::start(watcher, args.path.clone(), context.global.quiet, args.once);
    let code = tokio::select! {
        code = until_end(args, &options, child, &monitor) => code?,
        never = serve(args, &monitor, listener, heartbeat.as_ref()) => match never {},
    };
    match finish(context, args, &archive, &monitor).await {
        Err(failure) if code != 0 => terminal::warn(&failure.message),
        finished => finished?,
    }
    if let Some(heartbeat) =
        heartbeat.filter(|_| args.once && monitor.state().is_well(args.interval))
    {
        heartbeat.send().await.unwrap_or_else(|message| terminal::warn(&message));
    }
    Ok(code)
}

async fn open(context: &Context, args: &ArchiveWatch) -> Result<Archive, Failure> {
    if args.url.split_once(':').is_some_and(|(host, _)| host.contains('@') && !host.contains('/')) {
        let advice = "for another host, use sftp://USER@HOST/PATH";
        terminal::warn(&format!("{} is a local directory; {advice}", args.url));
    }
    let archive = open_at(context, &location(context, Some(&args.url)).await?)?;
    let archive = archive.with_keys(recipients(&args.encrypt_to)?, context.identities()?);
    if !archive.can_read_own_files() {
        let message = "--encrypt-to needs --identity with the private key of one of the recipients, to continue the archive and to test restores";
        return Err(Failure::new(Exit::Usage, message));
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
    if let Some(child) = child {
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

/// Serves the metrics and sends heartbeats.
async fn serve(
    args: &ArchiveWatch,
    monitor: &Monitor,
    listener: Option<TcpListener>,
    heartbeat: Option<&Heartbeat>,
) -> Infallible {
    let heartbeats = async {
        let Some(heartbeat) = heartbeat else { return pending().await };
        heartbeat.run(|| async { monitor.state().is_well(args.interval) }, terminal::warn).await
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
                FileProgress::DatabaseFails | FileProgress::Refused | FileProgress::Complete => {
                    true
                }
            })
    };
    monitor.close();
    let limit = context.timeout_or(None, if args.once { Duration::MAX } else { FLUSH_TIMEOUT });
    let settling = async { Ok(timeout(limit, monitor.wait_until(is_settled)).await.is_ok()) };
    unless_stopped(settling, "the last changes may not be archived").await?;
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
            FileProgress::Refused => Exit::Refused,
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
