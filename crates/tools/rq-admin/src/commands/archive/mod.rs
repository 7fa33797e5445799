//! `archive`: commands for the continuous archive.

pub mod compare;
mod find;
pub(super) mod restore;
mod retention;
mod serve;
mod shortfall;
mod show;
pub(super) mod store;
pub(super) mod target;
mod watch;

use rq_terminal::failure::Failure;

use self::store::list;
use crate::{Context, cli};

/// `archive`.
pub async fn run(context: &Context, command: cli::Archive) -> Result<(), Failure> {
    use cli::Archive as Command;
    match command {
        Command::Show(archive) => show::show(context, list(context, &archive).await?).await,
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
        Command::Verify { archive, quick } => {
            show::verify(context, list(context, &archive).await?, quick).await
        }
        Command::Prune { archive, keep } => {
            keep.warn_if_ambiguous();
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
        Command::Release(archive) => {
            retention::release(context, list(context, &archive).await?).await
        }
        Command::Serve(args) => serve::serve(context, &args).await,
        Command::Watch(args) => watch::watch(context, &args).await,
    }
}
