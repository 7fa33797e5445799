//! Blocks the cluster's writes from before the current data is kept until it is replaced.
//!
//! A hold expires unless it is renewed, so a killed command blocks writes only for seconds. The replacement carries the
//! hold's *mark*, and the leader refuses it if a write has slipped through.

use std::{
    hash::{BuildHasher as _, RandomState},
    time::Duration,
};

use rq_api::paths;
use rq_client::{Client, Effect, Request};
use rq_terminal::failure::{Exit, Failure};
use serde_json::Value;
use tokio::{
    task::JoinHandle,
    time::{sleep, timeout},
};

use crate::cluster::Cluster;

/// The pause between renewals. The leader ends a hold eight seconds after the last one.
const RENEWAL_INTERVAL: Duration = Duration::from_secs(1);
/// How long a renewal or a release waits for its response. Both take effect as soon as they reach the leader.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(2);

/// Whether no member is known to run rqlite, or a release that would ignore the mark.
pub(super) fn is_supported(cluster: &Cluster) -> bool {
    let mut states = cluster.members.iter().flat_map(|member| &member.state);
    states.all(|state| state.release >= Some(rq_api::status::Release::new(0, 5)))
}

/// A hold on writes, which is renewed until it is released or dropped.
pub(super) struct WriteHold {
    client: Client,
    /// The path and query of a renewal.
    pub(super) target: String,
    renewals: JoinHandle<()>,
}

impl WriteHold {
    /// Starts the renewals. Writes are certain to be blocked once [`Self::mark`] has returned.
    pub(super) fn new(client: &Client) -> Self {
        let target = format!("{}?id={}", paths::HOLD, RandomState::new().hash_one(0_u8).max(1));
        let renewals = tokio::spawn(renew(client.clone(), target.clone()));
        Self { client: client.clone(), target, renewals }
    }

    /// Waits for the writes in progress, and returns the mark; `None` if the node cannot hold writes.
    pub(super) async fn mark(&self) -> Result<Option<u64>, Failure> {
        let body = match post(&self.client, &self.target).await.map_err(Failure::from) {
            Err(Failure { exit: Exit::NotFound, .. }) => return Ok(None),
            body => body?,
        };
        let body: Value = serde_json::from_slice(&body).unwrap_or_default();
        let mark = body["mark"].as_str().and_then(|mark| mark.parse().ok());
        mark.map(Some).ok_or_else(|| {
            Failure::new(
                Exit::Failed,
                format!("the response of {} has no mark; nothing was changed", paths::HOLD),
            )
        })
    }

    /// Lets writes continue. If the request fails, the hold expires.
    pub(super) async fn release(self) {
        self.renewals.abort();
        let target = format!("{}&release", self.target);
        drop(timeout(RESPONSE_TIMEOUT, post(&self.client, &target)).await);
    }
}

impl Drop for WriteHold {
    fn drop(&mut self) {
        self.renewals.abort();
    }
}

async fn renew(client: Client, target: String) {
    loop {
        sleep(RENEWAL_INTERVAL).await;
        drop(timeout(RESPONSE_TIMEOUT, post(&client, &target)).await);
    }
}

async fn post(client: &Client, target: &str) -> Result<Vec<u8>, rq_client::Error> {
    // Like a read, the request may be repeated on another node.
    let request = Request { effect: Effect::Read, ..Request::post(target, String::new().into()) };
    client.send(request).await?.accept().await?.bytes().await
}
