//! Dispatches a parsed command. Those that only `rqctl` has are implemented here, one file each; the rest are in `rq-admin`,
//! `rq-recovery`, `rq-import` and `rq-app`.

mod api;
mod auth;
mod bench;
mod certificates;
mod demo;
mod init;
mod manual;
mod profile;
mod recover;
mod top;
mod user;
mod version;
mod void;

use rq_admin::{
    cli::{History, HistoryCommand, Leader, Node, Query, Snapshot, Transaction},
    commands::{
        activity::query,
        batch,
        comparison::{diff, rehearse},
        history,
        maintenance::{snapshot, transaction},
        members::{leader, node},
        monitoring::{diag, doctor, health, report, status, tls},
        shrink,
    },
};
use rq_app::cli::App;
use rq_command::Context;
use rq_recovery::{
    cli::{Archive, Restore},
    commands::{
        archive,
        backup::{self, store},
        restore::{plan, replace},
    },
};
use rq_terminal::{failure::Failure, interruption, signals, terminal};

use crate::{
    cli::{self, Command, Recover},
    complete,
};

/// Runs a command, and returns its exit code. Only an application that rqctl runs has codes of its own.
///
/// # Errors
/// The command failed, or its check did not pass.
pub async fn run(context: &Context, command: Command) -> Result<u8, Failure> {
    // A host passes signals on to its application, and has handlers of its own.
    let is_host = matches!(command, Command::Mount(_) | Command::App(App::Run(_) | App::Exec(_)));
    if is_host {
        return Box::pin(dispatch(context, command)).await;
    }

    signals::install()?;
    if let Some(remainder) = remainder(context, &command) {
        interruption::set_remainder(remainder);
    }
    let running = async {
        let _status_line = activity(&command).and_then(|activity| context.status_line(activity));
        let is_continuous = is_continuous(&command);
        let dispatched = Box::pin(dispatch(context, command));
        if is_continuous { dispatched.await } else { context.explain_waits(dispatched).await }
    };
    interruption::run(Box::pin(running)).await
}

/// Whether a command may run indefinitely, so that its duration is no sign of a wait.
fn is_continuous(command: &Command) -> bool {
    match command {
        Command::Status(args) => args.watch,
        Command::Archive(command) => matches!(command, Archive::Serve(_) | Archive::Watch(_)),
        Command::App(_) | Command::Demo(_) | Command::Mount(_) | Command::Top { .. } => true,
        _ => false,
    }
}

/// What the status line says of a command, outside the phases that have their own names. A command
/// that runs indefinitely has no such line.
fn activity(command: &Command) -> Option<&'static str> {
    Some(match command {
        Command::App(App::Data(_)) => "working on the application's data",
        Command::App(_) => "waiting for the cluster",
        command if is_continuous(command) => return None,
        Command::Archive(_) => "working on the archive",
        Command::Backup(_) => "working on the backup",
        Command::Bench(_) => "measuring",
        Command::Boot(_) | Command::Restore(_) => "preparing the restore",
        Command::Diff(_) => "comparing",
        Command::Doctor(_) => "checking the cluster",
        Command::History(_) => "reading the history",
        Command::Load(_) => "loading",
        Command::Recover(_) => "recovering",
        Command::Rehearse(_) => "rehearsing",
        Command::Report(_) => "reading the records",
        Command::Store(_) => "checking the store",
        _ => "waiting for the cluster",
    })
}

/// What a signal leaves of a command, if there is advice on how to check its outcome.
fn remainder(context: &Context, command: &Command) -> Option<String> {
    let check: &[&str] = match command {
        _ if context.global.dry_run => return None,
        Command::Node(Node::Drain { node, hold: Some(_), .. }) => {
            let resume = context.command(&["node", "resume", node]);
            return Some(format!("the drain may still take effect; to end it: {resume}"));
        }
        Command::Api(args) if !args.method.eq_ignore_ascii_case("GET") => {
            return Some("the request may still take effect".to_owned());
        }
        Command::Node(
            Node::Demote { .. }
            | Node::Drain { .. }
            | Node::Promote { .. }
            | Node::Remove { .. }
            | Node::Resume { .. },
        )
        | Command::Leader(Leader::Stepdown | Leader::Transfer { .. })
        | Command::Recover(Recover::Apply { .. } | Recover::Repair { .. } | Recover::Skip { .. }) => {
            &["status"]
        }
        Command::Undo(_)
        | Command::History(History { command: Some(HistoryCommand::Forget { .. }), .. }) => {
            &["history"]
        }
        Command::Query(Query::Cancel { .. }) => &["query", "list"],
        Command::Transaction(Transaction::Abort { .. }) => &["transaction", "list"],
        Command::Archive(Archive::Hold { .. } | Archive::Release(_) | Archive::Unhold { .. }) => {
            &["archive", "show"]
        }
        _ => return None,
    };
    Some(format!("the change may still take effect; see {}", context.command(check)))
}

async fn dispatch(context: &Context, command: Command) -> Result<u8, Failure> {
    let result = match command {
        #[cfg(target_os = "linux")]
        Command::Mount(args) => return rq_app::mount(context, args).await,
        #[cfg(target_os = "linux")]
        Command::Handover { to } => rq_app::hand_over(context, None, to.as_deref()).await,
        #[cfg(not(target_os = "linux"))]
        Command::Mount(_) | Command::Handover { .. } => {
            Err(Failure::new(rq_terminal::failure::Exit::Incompatible, "mounts need Linux"))
        }
        Command::App(command) => return Box::pin(rq_app::run(context, command)).await,
        Command::Status(args) => status::run(context, &args).await,
        Command::Health(args) => health::run(context, &args).await,
        Command::Doctor(args) => doctor::run(context, &args).await,
        Command::Report(args) => report::run(context, &args).await,
        Command::Demo(args) => demo::run(context, &args).await,
        Command::Init(args) => init::run(context, args),
        Command::Node(command) => node::run(context, &command).await,
        Command::Leader(command) => leader::run(context, &command).await,
        Command::Snapshot(Snapshot::Create { node }) => {
            snapshot::create(context, node.as_deref()).await
        }
        Command::Snapshot(Snapshot::Reap { node }) => {
            snapshot::reap(context, node.as_deref()).await
        }
        Command::Transaction(command) => transaction::run(context, &command).await,
        Command::Shrink(args) => shrink::run(context, &args).await,
        Command::Batch(args) => batch::run(context, &args).await,
        Command::History(args) => history::run(context, &args).await,
        Command::Undo(args) => {
            history::undo(context, &args).await.map(drop).map_err(|error| error.failure)
        }
        Command::Diff(args) => diff::run(context, &args).await,
        Command::Rehearse(args) => Box::pin(rehearse::run(context, &args)).await,
        Command::Top { once } => Box::pin(top::run(context, once)).await,
        Command::Query(command) => query::run(context, &command).await,
        Command::Api(args) => api::run(context, &args).await,
        Command::Backup(command) => backup::run(context, &command).await,
        Command::Restore(Restore::Plan(from)) => plan::plan(context, &from).await,
        Command::Restore(Restore::Run(from)) => replace::restore(context, &from).await,
        Command::Archive(command) => return Box::pin(archive::run(context, command)).await,
        Command::Store(command) => store::run(context, &command).await,
        Command::Boot(args) => replace::boot(context, &args).await,
        Command::Recover(command) => recover::run(context, &command).await,
        Command::Bench(args) => bench::run(context, &args).await,
        Command::Tls(command) => run_tls(context, command).await,
        Command::User(args) => user::run(context, &args),
        Command::Diag(cli::Diag::Bundle { file, force }) => {
            diag::bundle(context, &file, force).await
        }
        Command::Load(args) => match &args.table {
            Some(table) => rq_import::load(context, &args.file, table, &args.rows).await,
            None => replace::load(context, &args.file, args.rows.fk).await,
        },
        Command::Runbook { name } => manual::runbook(context, name.as_deref()),
        Command::Manual { words } => manual::manual(context, &words),
        Command::Profile(command) => profile::run(context, command),
        Command::Auth(cli::Auth::Check) => auth::check(context).await,
        Command::Auth(cli::Auth::Login) => auth::login(context).await,
        Command::Auth(cli::Auth::Logout) => auth::logout(context),
        Command::Version => version::show(context).await,
        Command::Completion { shell } => {
            terminal::print(complete::script(shell, &complete::program()).as_bytes())
        }
    };
    result.map(|()| 0)
}

async fn run_tls(context: &Context, command: cli::Tls) -> Result<(), Failure> {
    match command {
        cli::Tls::Show { min_days } => tls::show(context, min_days).await,
        cli::Tls::CreateCa { dir, name, days } => {
            certificates::create_ca(context, &dir, &name, days)
        }
        cli::Tls::Issue { names, name, signing } => {
            certificates::issue(context, &names, name.as_deref(), &signing)
        }
        cli::Tls::Renew { files, new_key, signing } => {
            certificates::renew(context, files, new_key, &signing)
        }
    }
}
