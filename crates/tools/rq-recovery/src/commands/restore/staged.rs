//! Uploads the file of a restore while writes continue, and replaces the database with it later.
//!
//! The members keep a staged file only while it is renewed, so that a killed command leaves nothing
//! behind for long.

use std::time::Duration;

use rq_api::paths;
use rq_client::{Client, Effect, Error, Request, Upload};
use rq_health::Cluster;
use rq_terminal::{failure::Failure, interruption::Cleanup};
use serde::Deserialize;
use tokio::{task::JoinHandle, time::sleep};

use super::undo::UndoPlan;

/// The pause between renewals. The leader removes a file 30 seconds after the last one at the earliest.
const RENEWAL_INTERVAL: Duration = Duration::from_secs(5);
/// How long a renewal or a release waits for its response.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(2);
/// How long the cluster may take to check or install a file.
const WORK_TIMEOUT: Duration = Duration::from_secs(60 * 60);

/// Whether the file can be on the members before the current data is kept.
pub(super) fn is_possible(cluster: &Cluster, undo_plan: &UndoPlan) -> bool {
    cluster.leader().is_some_and(|leader| leader.state.is_ok())
        && !cluster.runs_rqlite()
        && undo_plan.fits_beside_staged_file()
}

/// The requests that a dry run shows.
pub(super) fn requests() -> Vec<String> {
    let hold = format!("POST {}?id=ID", paths::HOLD);
    vec![
        format!("POST {}", paths::STAGE),
        hold.clone(),
        format!("POST {}?token=TOKEN&commit&unless_changed=MARK", paths::STAGE),
        format!("{hold}&release"),
    ]
}

/// The response to an upload.
#[derive(Deserialize)]
struct Receipt {
    token: String,
    warnings: Vec<String>,
}

/// A file that the cluster has checked and stored. It is renewed until it is dropped.
pub(super) struct StagedFile {
    client: Client,
    /// The path and query of a renewal.
    target: String,
    renewals: JoinHandle<()>,
    /// Removes the file, unless it has replaced the database.
    removal: Cleanup,
    /// What the check of the file could not verify.
    pub(super) warnings: Vec<String>,
}

impl StagedFile {
    /// Sends a SQLite file, and waits until all members have it. The database does not change.
    pub(super) async fn upload(client: Client, file: Upload) -> Result<Self, Error> {
        let request = Request {
            effect: Effect::Read,
            patience: Some(WORK_TIMEOUT),
            content_type: Some("application/octet-stream".to_owned()),
            ..Request::post(paths::STAGE, file)
        };
        let mut response = client.send(request).await?.accept().await?;
        let body = response.bytes().await?;
        let Receipt { token, warnings } = serde_json::from_slice(&body)
            .map_err(|error| response.lost(format!("invalid response: {error}")))?;
        let target = format!("{}?token={token}", paths::STAGE);
        let renewals = tokio::spawn(renew(client.clone(), target.clone()));
        let removing = notify(client.clone(), format!("{target}&release"));
        let removal = Cleanup::new("the uploaded file stays until it expires", removing);
        Ok(Self { client, target, renewals, removal, warnings })
    }

    /// Replaces the database with the file, unless anything was written since the hold returned `mark`.
    pub(super) async fn commit(&mut self, mark: Option<u64>) -> Result<(), Error> {
        let condition = mark.map_or_else(String::new, |mark| format!("&unless_changed={mark}"));
        let target = format!("{}&commit{condition}", self.target);
        let request =
            Request { patience: Some(WORK_TIMEOUT), ..Request::post(target, Upload::empty()) };
        self.client.send(request).await?.accept().await?;
        self.removal.dismiss();
        Ok(())
    }
}

impl Drop for StagedFile {
    fn drop(&mut self) {
        self.renewals.abort();
    }
}

async fn renew(client: Client, target: String) {
    loop {
        sleep(RENEWAL_INTERVAL).await;
        drop(notify(client.clone(), target.clone()).await);
    }
}

/// Sends a request whose failure only lets the file expire.
async fn notify(client: Client, target: String) -> Result<(), Failure> {
    // Like a read, the request may be repeated on another node.
    let request = Request { effect: Effect::Read, ..Request::post(target, Upload::empty()) };
    client.with_total_limit(Some(RESPONSE_TIMEOUT)).send(request).await?;
    Ok(())
}
