//! `archive`: commands for the continuous archive.

pub mod compare;
mod find;
pub(super) mod restore;
mod retention;
mod serve;
mod shortfall;
mod show;
pub mod store;
pub(super) mod target;
mod tree;
pub(super) mod tree_restore;
mod watch;

use rq_command::Context;
use rq_terminal::failure::Failure;

use self::{store::list, tree::Archives};
use crate::cli;

/// `archive`. Returns the exit code, which is that of the command under `archive watch`.
#[crate::boxed(?Send)]
pub async fn run(context: &Context, command: cli::Archive) -> Result<u8, Failure> {
    use cli::Archive as Command;
    let result = match command {
        Command::Show { archive, at: Some(at) } => {
            tree_restore::inspect(context, &archive, &at, false).await
        }
        Command::Verify { archive, at: Some(at), .. } => {
            tree_restore::inspect(context, &archive, &at, true).await
        }
        Command::Show { archive, at: None } => match tree::find(context, &archive).await? {
            Archives::One(catalog) => show::show(context, *catalog).await,
            Archives::Many(tree) => tree.show(context).await,
        },
        Command::Points { archive, at, limit } => {
            let catalog = list(context, &archive).await?;
            let at = target::resolve(&catalog, &at).await?;
            show::points(context, catalog, at, limit).await
        }
        Command::Find { archive, until, at } => {
            let catalog = list(context, &archive).await?;
            let at = target::resolve(&catalog, &at).await?;
            find::find(context, catalog, until, at).await
        }
        Command::Verify { archive, quick, at: None } => {
            match tree::find(context, &archive).await? {
                Archives::One(catalog) => show::verify(context, *catalog, quick).await,
                Archives::Many(tree) => tree.verify(context, quick).await,
            }
        }
        Command::Prune { archive, keep } => {
            keep.check()?;
            retention::prune(context, list(context, &archive).await?, keep.period).await
        }
        Command::Hold { archive, name, at } => {
            let catalog = list(context, &archive).await?;
            let at = match at {
                Some(at) => Some(target::resolve(&catalog, &at).await?),
                None => None,
            };
            retention::hold(context, catalog, name, at).await
        }
        Command::Unhold { archive, name } => {
            retention::unhold(context, list(context, &archive).await?, name).await
        }
        Command::Release(archive) => match tree::find(context, &archive).await? {
            Archives::One(catalog) => retention::release(context, *catalog).await,
            Archives::Many(tree) => tree.release(context).await,
        },
        Command::Serve(args) => serve::serve(context, &args).await,
        Command::Watch(args) => return watch::watch(context, &args).await,
    };
    result.map(|()| 0)
}
