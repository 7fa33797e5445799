//! Looks up the hold that `--at` names.

use rq_archive::{At, Catalog, Hold};
use rq_command::{Context, Location, store_timeout};
use rq_terminal::failure::{Exit, Failure};

use super::store::{list, with};
use crate::cli::{ArchiveUrl, RecoveryTarget};

/// Resolves a target in an archive.
pub(super) async fn resolve(catalog: &Catalog, target: &RecoveryTarget) -> Result<At, Failure> {
    if let RecoveryTarget::Point(at) = target {
        return Ok(*at);
    }
    resolve_among(&with(catalog, |catalog| catalog.archive.holds()).await?, target)
}

/// Resolves a target at a location that may have backups instead of an archive.
pub(in crate::commands) async fn resolve_in(
    context: &Context,
    location: &Location,
    target: &RecoveryTarget,
) -> Result<At, Failure> {
    if matches!(target, RecoveryTarget::Point(_))
        || location.local().is_some_and(store_timeout::is_file)
    {
        return resolve_among(&[], target);
    }
    match list(context, &ArchiveUrl { url: Some(location.to_string()) }).await {
        Err(Failure { exit: Exit::NotFound, .. }) => {
            resolve_among(&[], target).map_err(|failure| {
                let message = format!("{}. There is no archive at {location}", failure.message);
                Failure { message, ..failure }
            })
        }
        catalog => resolve(&catalog?, target).await,
    }
}

fn resolve_among(holds: &[Hold], target: &RecoveryTarget) -> Result<At, Failure> {
    let (name, advice) = match target {
        RecoveryTarget::Point(at) => return Ok(*at),
        RecoveryTarget::Hold { name, advice } => (name, advice),
    };
    if let Some(hold) = holds.iter().find(|hold| hold.name == *name) {
        // A hold on all restore points means the time at which it was placed.
        return Ok(hold.txid.map_or(At::Time(hold.placed), At::Txid));
    }
    let mut message = format!("--at: {name} is neither a hold nor a restore point: {advice}");
    if !holds.is_empty() {
        let names: Vec<_> = holds.iter().map(|hold| hold.name.as_str()).collect();
        message = format!("{message}. The holds are: {}", names.join(", "));
    }
    Err(Failure::new(Exit::Usage, message))
}
