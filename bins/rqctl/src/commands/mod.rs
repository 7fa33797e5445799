//! The commands, one file each.

mod add;
mod api;
#[cfg(feature = "examine")]
mod archive;
mod auth;
mod backup;
mod bench;
mod diag;
mod drain;
mod health;
mod leader;
mod manual;
mod node;
#[cfg(feature = "examine")]
mod plan;
mod profile;
mod recover;
mod replace;
mod rows;
mod runbook;
mod snapshot;
mod spread;
mod status;
mod tls;
mod version;
mod void;
mod vote;

pub use backup::find_tables;
pub use manual::PAGES;
pub use runbook::RUNBOOKS;

use rq_terminal::{failure::Failure, terminal};

use crate::{
    Context,
    cli::{self, Command},
    complete,
};

/// Runs a command.
///
/// # Errors
/// What was to be done was not, or what was asked about is not as it should be.
pub async fn run(context: &Context, command: Command) -> Result<(), Failure> {
    match command {
        Command::Status(args) => status::run(context, &args).await,
        Command::Health(args) => health::run(context, &args).await,
        Command::Node(command) => node::run(context, &command).await,
        Command::Leader(command) => leader::run(context, &command).await,
        Command::Snapshot(cli::Snapshot::Create { node }) => {
            snapshot::create(context, node.as_deref()).await
        }
        Command::Snapshot(cli::Snapshot::Reap { node }) => {
            snapshot::reap(context, node.as_deref()).await
        }
        Command::Api(args) => api::run(context, &args).await,
        Command::Backup(command) => backup::run(context, &command).await,
        #[cfg(feature = "examine")]
        Command::Restore(cli::Restore::Plan(from)) => plan::plan(context, &from).await,
        Command::Restore(cli::Restore::Run(from)) => replace::restore(context, &from).await,
        #[cfg(feature = "examine")]
        Command::Archive(command) => archive::run(context, command).await,
        Command::Boot(args) => replace::boot(context, &args.file).await,
        Command::Recover(command) => recover::run(context, &command),
        Command::Bench(args) => bench::run(context, &args).await,
        Command::Tls(cli::Tls::Show { min_days }) => tls::show(context, min_days).await,
        Command::Diag(cli::Diag::Bundle { file, force }) => {
            diag::bundle(context, &file, force).await
        }
        Command::Load(args) => match &args.table {
            Some(table) => rows::load(context, &args.file, table, &args.rows).await,
            None => replace::load(context, &args.file).await,
        },
        Command::Runbook { name } => runbook::show(context, &RUNBOOKS, name.as_deref()),
        Command::Manual { page } => runbook::show(context, &PAGES, page.as_deref()),
        Command::Profile(command) => profile::run(context, command),
        Command::Auth(cli::Auth::Check) => auth::check(context).await,
        Command::Auth(cli::Auth::Login) => auth::login(context).await,
        Command::Auth(cli::Auth::Logout) => auth::logout(context),
        Command::Version => version::show(context).await,
        Command::Completion { shell } => {
            terminal::print(complete::script(shell, &complete::program()).as_bytes())
        }
    }
}
