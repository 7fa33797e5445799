//! Compares a cluster or a data directory with an archive, and protects the restore points that would otherwise be lost.

use std::{fs, path::Path, time::Duration};

use rq_archive::{Catalog, Error, Hold, OwnerPosition, Restoration};
use rq_client::Client;
use rq_command::{Context, survey::survey};
pub use rq_health::history::{Comparison, History, LogPosition};
use rq_terminal::{
    failure::{Exit, Failure},
    interruption::Cleanup,
    terminal::warn,
};
use rq_text::command_line;

use super::store::{list, reachable_url, with};
use crate::{backup::catalog::now, cli::ArchiveUrl};

/// How long a restore waits for the leader to read its record, and how often it asks.
const NOTICE_TIMEOUT: Duration = Duration::from_secs(10);
const NOTICE_POLL: Duration = Duration::from_millis(200);

/// The position of a restore point in the log of the archive's owner, if that is a cluster.
pub(super) fn position(catalog: &Catalog, txid: u64) -> Option<LogPosition> {
    let OwnerPosition { cluster, index, term } = catalog.head.as_ref()?.position(txid)?;
    Some(LogPosition { cluster, index, term })
}

/// The history of a cluster, if its leader reports one.
pub(crate) async fn history(client: &Client) -> Option<History> {
    History::of(&survey(client).await.ok()?)
}

/// Records in an archive that a cluster was restored from the point `txid`, so that neither `status`
/// nor `archive release` reports missing writes any longer.
#[crate::boxed(?Send)]
pub(crate) async fn record_restoration(client: &Client, catalog: &Catalog, txid: u64) {
    let Some(own) = history(client).await.and_then(|it| it.logs.into_iter().next()) else { return };
    let restoration = Restoration { txid, cluster: own.cluster, index: own.index };
    let recording = with(catalog, move |catalog| catalog.archive.record_restoration(&restoration));
    if let Err(failure) = recording.await {
        return warn(&format!(
            "the restore is not recorded in the archive, so rqctl status may still report missing writes: {}",
            failure.message
        ));
    }

    let leader_knows = async {
        while history(client).await.is_some_and(|it| it.restored_from.is_none()) {
            tokio::time::sleep(NOTICE_POLL).await;
        }
    };
    drop(tokio::time::timeout(NOTICE_TIMEOUT, leader_knows).await);
}

/// Compares a stopped node with its archive. Returns the archive's URL too.
#[crate::boxed(?Send)]
pub async fn with_directory(
    context: &Context,
    directory: &Path,
    history: &History,
) -> Option<(String, Comparison)> {
    let url = match fs::read_to_string(directory.join("raft/archive.url")) {
        Ok(url) => reachable_url(context, &url),
        Err(_) => context.settings().ok()?.store?,
    };
    let catalog = list(context, &ArchiveUrl { url: Some(url.clone()) }).await;
    let catalog = catalog
        .inspect_err(|it| {
            warn(&format!(
                "the archive may have newer writes, and was not compared: {}",
                it.message
            ));
        })
        .ok()?;
    Some((
        url,
        history.compare(&position(&catalog, catalog.highest())?, "this node", "the archive"),
    ))
}

/// A restore point that a command has exempted from retention.
#[derive(Clone)]
pub(crate) struct HeldPoint {
    /// The name of the hold, which no other command shares.
    pub(crate) name: String,
    /// The point's name and the command that ends the hold.
    pub(crate) description: String,
}

/// Exempts a restore point from retention.
pub(crate) async fn hold_point(
    catalog: &Catalog,
    purpose: &str,
    txid: u64,
) -> Result<HeldPoint, Failure> {
    let mut hold =
        Hold { name: format!("before-{purpose}-tx{txid}"), txid: Some(txid), placed: now() };
    let url = catalog.archive.to_string();
    let unhold = |name: &str| command_line(&["rqctl", "archive", "unhold", &url, name]);

    // A request that a signal abandons may still arrive, even after one that removes the hold.
    let mut notice =
        Cleanup::new(format!("a hold may be left, which {} removes", unhold(&hold.name)), async {
            Err(Failure::new(Exit::OutcomeUnknown, "the store has not responded yet"))
        });
    let placing = with(catalog, move |catalog| match catalog.archive.hold(&hold) {
        // Another run holds the same point, and removes its hold if it fails.
        Err(Error::Fenced) => {
            hold.name = format!("{}-{:x}", hold.name, fastrand::u32(..));
            catalog.archive.hold(&hold).map(|()| hold.name)
        }
        result => result.map(|()| hold.name),
    });
    let placed = placing.await;
    notice.dismiss();

    let name = placed?;
    let description = format!("restore point tx{txid}, until you run {}", unhold(&name));
    Ok(HeldPoint { name, description })
}
