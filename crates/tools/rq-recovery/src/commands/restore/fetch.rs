//! Fetches a database for the commands that read only a part of it.

use std::{ffi::OsString, path::PathBuf};

use rq_command::{Context, Location};
use rq_terminal::failure::Failure;

use super::source::RestoreSource;
use crate::{
    backup::{integrity::scratch, leftovers::ScratchDirectory},
    cli::RecoveryTarget,
    commands::{archive::store::location, backup::save_unchecked},
};

/// Writes a backup, a restore point or else the cluster's current database to a scratch directory. Also returns the path
/// of the database, and its name in messages.
///
/// # Errors
/// The source does not exist, or cannot be read.
#[crate::boxed(?Send)]
pub async fn fetch_database(
    context: &Context,
    from: Option<&Location>,
    at: Option<&RecoveryTarget>,
) -> Result<(ScratchDirectory, PathBuf, String), Failure> {
    let from = match (from, at) {
        (Some(from), _) => context.locate(from),
        (None, Some(_)) => location(context, None)
            .await
            .map(Location::of)
            .map_err(|it| Failure { message: format!("{} with --from", it.message), ..it })?,
        (None, None) => {
            let scratch = scratch()?;
            let directory = scratch.path().to_owned();
            let database =
                save_unchecked(context, &context.client()?, directory, Vec::new()).await?;
            return Ok((scratch, OsString::from(database).into(), "the cluster".to_owned()));
        }
    };
    let chosen = RestoreSource::choose(context, &from, at, at.is_some()).await?;
    chosen.confirm_shortfall(context)?;
    let fetched = chosen.fetch(context).await?;
    Ok((fetched.directory, fetched.path, fetched.description))
}
